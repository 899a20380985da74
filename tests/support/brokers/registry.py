"""A plain HTTP client for the Schema Registry, and a builder of small Avro schemas."""

import http.client
import json
import urllib.error
import urllib.request
from base64 import b64encode
from typing import Any

CONTENT_TYPE = "application/vnd.schemaregistry.v1+json"


def ask(
    url: str,
    method: str,
    path: str,
    body: object = None,
    *,
    headers: dict[str, str] | None = None,
    login: tuple[str, str] | None = None,
    timeout_s: float = 60,
) -> tuple[int, Any]:
    """Send a request and return (status, body), with the body parsed as JSON if possible.

    Raises OSError if the server is unreachable or closes the connection before the response is complete.
    """
    sent = {"Content-Type": CONTENT_TYPE} if body is not None else {}
    if login is not None:
        sent["Authorization"] = "Basic " + b64encode(":".join(login).encode()).decode()
    data = body if isinstance(body, bytes) else None if body is None else json.dumps(body).encode()
    request = urllib.request.Request(
        url + path, data=data, method=method, headers={**sent, **(headers or {})}
    )
    try:
        response = urllib.request.urlopen(request, timeout=timeout_s)
    except urllib.error.HTTPError as error:
        response = error
    with response:
        try:
            status, text = response.status, response.read()
        except http.client.IncompleteRead as error:
            raise ConnectionError(f"{method} {request.full_url}: the response is truncated") from error
    try:
        return status, json.loads(text)
    except ValueError:
        return status, text.decode()


def record(*fields: str, name: str = "R", **more: object) -> dict[str, object]:
    """Return a request body with an Avro record schema. ``x`` declares an int field, and ``x=`` one with a default."""
    listed = [
        {"name": field.rstrip("="), "type": "int", **({"default": 0} if field.endswith("=") else {})}
        for field in fields
    ]
    return {"schema": json.dumps({"type": "record", "name": name, "fields": listed}), **more}
