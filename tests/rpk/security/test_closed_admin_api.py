"""Tests of rpk against a broker whose Admin API requires authentication."""

import shlex

import pytest

from tests.support.brokers.broker import BrokerProcess
from tests.support.waiting import wait_until

pytestmark = pytest.mark.integration

SWITCH = ("cluster", "config", "set", "admin_api_require_auth")


@pytest.fixture
def broker(home, monkeypatch, tmp_path):
    with BrokerProcess(tmp_path / "broker") as process:
        monkeypatch.setenv("RPK_BROKERS", process.bootstrap)
        monkeypatch.setenv("RPK_ADMIN_HOSTS", process.admin_url.removeprefix("http://"))
        yield process


def test_admin_api_authentication_can_be_enabled_and_disabled(invoke, broker, monkeypatch):
    refused = invoke(*SWITCH, "true")
    assert refused.status == 1
    assert "rpk security user create" in refused.stderr
    assert invoke("security", "user", "create", "admin", "--password", "sesame").status == 0
    refused = invoke(*SWITCH, "true")
    assert refused.status == 1
    assert "authenticate this request" in refused.stderr

    monkeypatch.setenv("RPK_USER", "admin")
    monkeypatch.setenv("RPK_PASS", "sesame")
    assert invoke(*SWITCH, "true").status == 0
    assert invoke("security", "user", "list", "--no-headers").stdout.split() == ["admin"]
    refused = invoke("security", "user", "delete", "admin")
    assert "the last user" in refused.stderr

    broker.stop()
    broker.start()
    monkeypatch.setenv("RPK_PASS", "wrong")
    refused = invoke("security", "user", "list")
    assert refused.status == 4
    assert "wrong user name or password" in refused.stderr
    monkeypatch.delenv("RPK_USER")
    refused = invoke("security", "user", "list")
    assert refused.status == 4
    assert "requires authentication" in refused.stderr
    assert invoke("cluster", "health").status == 4
    wait_until(lambda: "'admin' does not exist or the password is wrong" in broker.log())

    monkeypatch.setenv("RPK_USER", "admin")
    monkeypatch.setenv("RPK_PASS", "sesame")
    assert invoke(*SWITCH, "false").status == 0
    monkeypatch.delenv("RPK_USER")
    assert invoke("security", "user", "list").status == 0


def test_non_superuser_gets_a_hint_that_grants_access(invoke, broker, monkeypatch):
    for user in ("admin", "app"):
        assert invoke("security", "user", "create", user, "--password", "sesame").status == 0
    monkeypatch.setenv("RPK_PASS", "sesame")
    monkeypatch.setenv("RPK_USER", "admin")
    assert invoke("cluster", "config", "set", "superusers", "[admin]").status == 0
    assert invoke(*SWITCH, "true").status == 0
    change = ("cluster", "config", "set", "log_retention_ms", "86400000")
    monkeypatch.setenv("RPK_USER", "app")
    refused = invoke(*change)
    assert refused.status == 4
    assert "User:app is not a superuser" in refused.stderr
    (hint,) = (line[6:] for line in refused.stderr.splitlines() if line.startswith("hint: "))
    monkeypatch.setenv("RPK_USER", "admin")
    assert invoke(*shlex.split(hint)[1:]).status == 0
    monkeypatch.setenv("RPK_USER", "app")
    assert invoke(*change).status == 0
