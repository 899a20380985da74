"""Tests of `rpk security reset-admin`, which restores superuser access from a broker's host."""

import json

import pytest

from engine.admin.services.reset_admin import FILE, read_request
from tests.support.brokers.broker import BrokerProcess

CLOSED = {"enable_sasl": True, "admin_api_require_auth": True, "superusers": ["boss"]}

VALID_REQUEST = {
    "user": "admin",
    "mechanism": "SCRAM-SHA-256",
    "iterations": 4096,
    "salt": "00",
    "stored_key": "00",
    "server_key": "00",
}


@pytest.mark.integration
def test_a_lost_password_is_replaced(invoke, home, monkeypatch, tmp_path):
    environment = {"RP_BOOTSTRAP_USER": "boss:forgotten-long-ago"}
    with BrokerProcess(tmp_path / "broker", cluster=CLOSED, environment=environment) as broker:
        config = ("--config", str(broker.config_path))
        assert invoke("security", "reset-admin", "--dry-run", *config).status == 0
        credentials = json.loads(invoke("security", "reset-admin", *config, "--format", "json").stdout)
        assert credentials["user"] == "admin"
        assert not (broker.data_directory / FILE).exists()
        monkeypatch.setenv("RPK_BROKERS", broker.bootstrap)
        monkeypatch.setenv("RPK_ADMIN_HOSTS", broker.admin_url.removeprefix("http://"))
        monkeypatch.setenv("RPK_USER", "admin")
        monkeypatch.setenv("RPK_PASS", credentials["password"])
        assert invoke("topic", "list").status == 0
        assert invoke("security", "user", "delete", "boss").status == 0  # requires a superuser
        assert credentials["password"] not in broker.log()


def test_reset_admin_times_out_if_the_broker_is_not_running(invoke, home, tmp_path):
    config = tmp_path / "redpanda.yaml"
    config.write_text(f"redpanda: {{data_directory: {tmp_path}}}\n")
    result = invoke("security", "reset-admin", "--config", str(config), "--timeout", "200ms")
    assert result.status == 3
    assert "did not apply the new password" in result.stderr
    assert result.stdout == ""
    assert sorted(path.name for path in tmp_path.iterdir() if path.name != "home") == ["redpanda.yaml"]


@pytest.mark.parametrize(
    ("text", "mode", "reason"),
    [
        ("{}", 0o600, "malformed"),
        ("nonsense", 0o600, "Expecting value"),
        ("[" * 4096, 0o600, "nested too deeply"),
        (json.dumps({**VALID_REQUEST, "user": 5}), 0o600, "no valid user"),
        ("{}", 0o622, "writable by other users"),
    ],
)
def test_malformed_or_insecure_request_file_is_rejected(tmp_path, text, mode, reason):
    path = tmp_path / FILE
    path.write_text(text)
    path.chmod(mode)
    with pytest.raises(ValueError, match=reason):
        read_request(path)


def test_links_are_not_followed(tmp_path):
    (tmp_path / "other").write_text("{}")
    (tmp_path / FILE).symlink_to(tmp_path / "other")
    with pytest.raises(OSError, match="symbolic"):
        read_request(tmp_path / FILE)
    assert read_request(tmp_path / "nothing") is None
