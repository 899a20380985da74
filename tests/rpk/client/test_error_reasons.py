"""Admin API errors are classified by their reason header, and by their text only if it is missing."""

import pytest

from rpk.client.admin_errors import status_error
from rpk.client.http.messages import Response


@pytest.mark.parametrize(
    ("status", "reason", "text", "name"),
    [
        (400, "TLS_REQUIRED", "reworded", "PLAINTEXT_TO_TLS"),
        (403, "HOST_NOT_ALLOWED", "reworded", "HOST_NOT_ALLOWED"),
        (400, "", "role 'requires TLS' is invalid", "HTTP_400"),
        (400, "ALREADY_EXISTS", "role 'requires TLS' already exists", "HTTP_400"),
    ],
)
def test_the_reason_header_names_the_error(status, reason, text, name):
    response = Response(None, status, {"x-error-reason": reason} if reason else {}, text.encode(), None)
    assert status_error("GET /v1/brokers", "broker:9644", response, "").name == name
