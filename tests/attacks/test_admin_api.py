"""Security tests of the Admin API: cross-site requests, authentication, superuser lockout and transform access."""

import json
from base64 import b64encode

import pytest

from engine.security.acls import CLUSTER_NAME, Operation, Resource
from engine.wire.api_keys import ApiKey
from tests.attacks.conftest import ADMIN, PASSWORD
from tests.attacks.test_requests import acls

pytestmark = [pytest.mark.integration, pytest.mark.xdist_group("attacks"), pytest.mark.timeout(180)]
USER = {"username": "intruder", "password": "secret-123", "algorithm": "SCRAM-SHA-256"}


@pytest.mark.parametrize(
    "headers",
    [
        {"Origin": "https://evil.example"},
        {"Origin": "null"},
        {"Sec_Fetch_Site": "cross-site", "Sec_Fetch_Mode": "no-cors"},
        {"Referer": "https://evil.example/page"},
        {"Host": "evil.example:9644"},
        {"Host": "127.0.0.1.evil.example"},
    ],
    ids=lambda headers: next(iter(headers.values())),
)
def test_row_21_cross_site_request_is_forbidden(target, headers):
    """A browser attaches cached Basic credentials to cross-site requests, so valid credentials are not enough."""
    assert target.http("POST", "/v1/security/users", USER, **headers)[0] == 403
    if "Host" in headers:
        assert target.http("GET", "/v1/security/users", **headers)[0] == 403
    assert "intruder" not in json.loads(target.http("GET", "/v1/security/users")[1])


def test_row_22_wrong_password_is_rejected_when_auth_is_optional(target):
    wrong = {"Authorization": "Basic YWRtaW46d3Jvbmc="}
    try:
        assert target.set_properties(admin_api_require_auth=False)[0] == 200
        assert target.http("GET", "/v1/brokers", **wrong)[0] == 401
        assert target.http("GET", "/v1/brokers", Authorization="")[0] == 200
    finally:
        assert target.set_properties(admin_api_require_auth=True)[0] == 200
    assert target.http("GET", "/v1/brokers", Authorization="")[0] == 401


def test_row_23_last_superuser_cannot_be_removed(target):
    for properties in ({"superusers": []}, {"superusers": ["nobody"]}, {"superusers": ["alice"]}):
        assert target.set_properties(**properties)[0] == 400, properties
    assert target.http("DELETE", f"/v1/security/users/{ADMIN}")[0] == 400
    with target.connect(ADMIN) as admin:
        deletion = {"name": ADMIN, "mechanism": 1}
        response = admin.ask(
            ApiKey.ALTER_USER_SCRAM_CREDENTIALS, 0, {"deletions": [deletion], "upsertions": []}
        )
        assert response.results[0].error_code
        assert not admin.is_closed()


@pytest.mark.parametrize("user", ["", "alice"])
def test_only_superusers_can_change_transforms(target, user):
    login = "Basic " + b64encode(f"{user}:{PASSWORD}".encode()).decode() if user else ""
    new = {"name": "spy", "input_topic": "secrets", "output_topics": ["mine"]}
    changes = (
        ("POST", "/deploy", new),
        ("PUT", "/spy/meta", {"is_paused": True}),
        ("DELETE", "/spy", None),
        ("POST", "/debug/committed_offsets/garbage_collect", None),
    )
    for method, path, body in changes:
        status, _ = target.http(method, f"/v1/transform{path}", body, Authorization=login)
        assert status == (403 if user else 401), path


def test_transform_environment_is_redacted_for_non_superusers(target, secret_topic):
    head = {
        "name": "leak",
        "input_topic": "secret",
        "output_topics": ["secret-copy"],
        "environment": [{"key": "TOKEN", "value": "hunter-2"}],
        "file_name": "transform.py",
    }
    code = b"def transform(record):\n    return record\n"
    target.create("secret-copy")
    status, text = target.http("POST", "/v1/transform/deploy", json.dumps(head).encode() + code)
    assert status == 200, text
    assert "hunter-2" in target.http("GET", "/v1/transform")[1]
    alice = "Basic " + b64encode(f"alice:{PASSWORD}".encode()).decode()
    assert target.http("GET", "/v1/transform", Authorization=alice)[0] == 403
    describe = {
        "resource_type": Resource.CLUSTER, "resource_name": CLUSTER_NAME, "resource_pattern_type": 3,
        "principal": "User:alice", "host": "*", "operation": Operation.DESCRIBE, "permission_type": 3,
    }  # fmt: skip
    with target.connect(ADMIN) as admin, acls(admin, describe):
        status, text = target.http("GET", "/v1/transform", Authorization=alice)
    assert status == 200
    assert json.loads(text)[0]["environment"] == [{"key": "TOKEN", "value": "[secret]"}]
    assert target.http("DELETE", "/v1/transform/leak", Authorization=alice)[0] == 403
    assert target.http("DELETE", "/v1/transform/leak")[0] == 200
