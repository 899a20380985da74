"""Security tests of the Schema Registry, which uses the users and ACLs of the Kafka API."""

import time

import pytest

from engine.security.acls import Operation
from engine.wire.api_keys import ApiKey
from tests.attacks.conftest import ADMIN, PASSWORD
from tests.support.brokers.registry import ask, record

pytestmark = [pytest.mark.integration, pytest.mark.xdist_group("attacks"), pytest.mark.timeout(180)]
SUPERUSER = (ADMIN, PASSWORD)
ALICE = ("alice", PASSWORD)


@pytest.fixture
def secret(target):
    """The (topic, schema id) of a schema that only the superuser may read."""
    topic = f"secret{time.time_ns()}"
    path = f"/subjects/{topic}-value/versions"
    status, response = ask(target.registry_url, "POST", path, record("a", name=topic), login=SUPERUSER)
    assert status == 200, response
    return topic, response["id"]


def allow(target, topic, operation):
    acl = {
        "resource_type": 2, "resource_name": topic, "resource_pattern_type": 3, "principal": "User:alice", "host": "*",
        "operation": int(operation), "permission_type": 3,
    }  # fmt: skip
    with target.connect(ADMIN) as admin:
        assert not admin.ask(ApiKey.CREATE_ACLS, 3, {"creations": [acl]}).results[0].error_code


REQUESTS = [
    ("GET", "/subjects", None),
    ("GET", "/schemas/ids/1", None),
    ("POST", "/subjects/{}-value/versions", record("b")),
    ("DELETE", "/subjects/{}-value", None),
    ("PUT", "/config", {"compatibility": "NONE"}),
    ("PUT", "/mode", {"mode": "READONLY"}),
]


@pytest.mark.parametrize("login", [None, (ADMIN, "wrong"), ("nobody", PASSWORD)])
def test_missing_or_wrong_credentials_get_401(target, secret, login):
    for method, path, body in REQUESTS:
        status, response = ask(target.registry_url, method, path.format(secret[0]), body, login=login)
        assert (status, response["error_code"]) == (401, 401), path


def test_subject_access_requires_the_matching_topic_acl(target, secret):
    topic, number = secret

    def status(method, path, body=None):
        return ask(target.registry_url, method, path, body, login=ALICE)[0]

    list_status, subjects = ask(target.registry_url, "GET", "/subjects", login=ALICE)
    assert list_status == 200
    assert f"{topic}-value" not in subjects
    for method, path, body in (
        *REQUESTS[2:],
        ("GET", f"/schemas/ids/{number}", None),
        ("GET", f"/subjects/{topic}-value/versions/1", None),
        ("GET", f"/subjects/{topic}-none/versions/1", None),  # a missing subject gets the same status
        ("POST", f"/subjects/{topic}-value", record("a", name=topic)),
        ("PUT", f"/config/{topic}-value", {"compatibility": "NONE"}),
        ("DELETE", f"/subjects/{topic}-value?permanent=true", None),
    ):
        assert status(method, path.format(topic), body) == 403, path

    allow(target, topic, Operation.DESCRIBE)
    assert (
        status("GET", f"/schemas/ids/{number}") == status("GET", f"/subjects/{topic}-value/versions/1") == 200
    )
    assert status("POST", f"/subjects/{topic}-value/versions", record("a", "b=", name=topic)) == 403
    allow(target, topic, Operation.WRITE)
    assert status("POST", f"/subjects/{topic}-value/versions", record("a", "b=", name=topic)) == 200
    assert status("DELETE", f"/subjects/{topic}-value") == 403
    assert status("PUT", f"/mode/{topic}-value", {"mode": "READONLY"}) == 403


def test_schema_referenced_by_a_readable_schema_is_readable(target, secret):
    topic, number = secret
    referencing_schema = {
        "schema": f'{{"type": "record", "name": "Uses", "fields": [{{"name": "a", "type": "{topic}"}}]}}',
        "references": [{"name": topic, "subject": f"{topic}-value", "version": 1}],
    }
    readable_topic = f"shown{topic}"
    assert (
        ask(
            target.registry_url,
            "POST",
            f"/subjects/{readable_topic}-value/versions",
            referencing_schema,
            login=SUPERUSER,
        )[0]
        == 200
    )
    assert ask(target.registry_url, "GET", f"/schemas/ids/{number}", login=ALICE)[0] == 403
    allow(target, readable_topic, Operation.READ)
    assert ask(target.registry_url, "GET", f"/schemas/ids/{number}", login=ALICE)[0] == 200
    assert ask(target.registry_url, "GET", f"/subjects/{topic}-value/versions/1", login=ALICE)[0] == 200


def test_cross_site_request_is_forbidden(target):
    headers = {"Origin": "https://evil.example"}
    assert ask(target.registry_url, "PUT", "/config", {}, login=SUPERUSER, headers=headers)[0] == 403
