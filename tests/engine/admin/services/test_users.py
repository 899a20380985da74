"""SCRAM users on a real broker: creation through the Admin and Kafka APIs, persistence, and the bootstrap user."""

import http.client
import json

import pytest

from engine.admin.services.users import NewUser, bootstrap_user
from engine.config.errors import ConfigError
from engine.wire.api_keys import ApiKey
from tests.support.brokers.broker import BrokerProcess
from tests.support.clients.raw_kafka import RawKafka, plain

PASSWORD = "correct-horse-battery"


def call(broker, method, path, body=None):
    connection = http.client.HTTPConnection(broker.address, broker.admin_port, timeout=20)
    try:
        data = None if body is None else json.dumps(body)
        connection.request(method, path, data, {"Content-Type": "application/json"})
        response = connection.getresponse()
        text = response.read()
        return response.status, json.loads(text) if text else None
    finally:
        connection.close()


@pytest.mark.integration
def test_users_survive_restart_and_passwords_are_not_stored(tmp_path):
    broker = BrokerProcess(tmp_path).start()
    users = "/v1/security/users"
    alice = {"username": "alice", "password": PASSWORD, "algorithm": "SCRAM-SHA-512"}
    try:
        assert call(broker, "POST", users, alice) == (200, None)
        assert call(broker, "POST", users, alice) == (200, None)
        status, reply = call(broker, "POST", users, {**alice, "password": "other"})
        assert status == 400
        assert reply["message"] == "Creating user: User already exists (user alice already exists)"
        assert call(broker, "POST", users, {**alice, "username": "a,b"})[0] == 400
        assert call(broker, "POST", users, {**alice, "username": "b", "algorithm": "MD5"})[0] == 400
        assert call(broker, "PUT", f"{users}/bob", {"password": "x"})[0] == 404
        status, reply = call(broker, "POST", users, {**alice, "username": "bob", "password": " x"})
        assert (status, "begins or ends with a space" in reply["message"]) == (400, True)
        assert call(broker, "DELETE", f"{users}/bob")[0] == 200
        with RawKafka(broker.bootstrap) as raw:
            new = {
                "name": "bob",
                "mechanism": 1,
                "iterations": 8192,
                "salt": b"s",
                "salted_password": b"p" * 32,
            }
            reply = raw.ask(ApiKey.ALTER_USER_SCRAM_CREDENTIALS, 0, {"deletions": [], "upsertions": [new]})
            assert [result.error_code for result in reply.results] == [0]
        broker.stop()
        broker.start()
        assert call(broker, "GET", users) == (200, ["alice", "bob"])
        with RawKafka(broker.bootstrap) as raw:
            described = plain(raw.ask(ApiKey.DESCRIBE_USER_SCRAM_CREDENTIALS, 0, {"users": None}))
        assert {each["user"]: each["credential_infos"] for each in described["results"]} == {
            "alice": [{"mechanism": 2, "iterations": 4096}],
            "bob": [{"mechanism": 1, "iterations": 8192}],
        }
    finally:
        broker.stop()
    for path in tmp_path.rglob("*"):
        assert not path.is_file() or PASSWORD.encode() not in path.read_bytes(), path


@pytest.mark.parametrize(
    ("text", "user"),
    [
        ("admin:secret", NewUser("admin", "secret", "SCRAM-SHA-256")),
        ("admin:se:cret:SCRAM-SHA-512", NewUser("admin", "se:cret", "SCRAM-SHA-512")),
        ("admin:secret:scram_sha_512", NewUser("admin", "secret", "SCRAM-SHA-512")),
        ("admin::x:", NewUser("admin", ":x:", "SCRAM-SHA-256")),
        ("", None),
    ],
)
def test_bootstrap_user_is_parsed_from_the_environment(text, user):
    assert bootstrap_user({"RP_BOOTSTRAP_USER": text}) == user


@pytest.mark.parametrize(
    "text", ["admin", "admin:", ":secret", "a b:secret", "admin:sec\nret", "admin:secret:SCRAM-SHA-1"]
)
def test_invalid_bootstrap_user_is_rejected_without_showing_the_password(text):
    with pytest.raises(ConfigError, match="RP_BOOTSTRAP_USER") as refusal:
        bootstrap_user({"RP_BOOTSTRAP_USER": text})
    assert "secret" not in str(refusal.value)
