"""Local clusters secured with `rpk container start --secure` or later with `rpk security enable`."""

import socket
from pathlib import Path

import pytest

from tests.support.brokers.local_cluster import LocalCluster

pytestmark = [pytest.mark.integration, pytest.mark.timeout(300), pytest.mark.usefixtures("forked_commands")]


def test_secure_start_requires_tls_and_authentication(tmp_path):
    local = LocalCluster(tmp_path)
    try:
        started = local.json("container", "start", "--secure", "-n", "3", "--any-port")
        assert Path(started["ca_file"]).is_file()
        state = local.json("security", "status")
        assert (state["kafka_login"], state["admin_login"], state["acls_in_force"]) == ("required",) * 2 + (
            True,
        )
        for broker in state["brokers"]:
            assert {broker[f"{api}_tls"] for api in ("kafka", "admin", "rpc")} == {"required"}
        assert local.rpk("topic", "list", "-X", "tls.enabled=false", expected=None).returncode
        assert local.rpk("topic", "list", RPK_PASS="wrong", expected=None).returncode == 4
        local.rpk("topic", "create", "orders")
        assert "nothing was changed" in local.json("security", "enable")["message"]
        assert "at its first start" in local.rpk("security", "disable", expected=5).stderr

        local.rpk("container", "slow-disk", "1", "--delay", "1ms")
        assert [broker["faults"] for broker in local.brokers()] == [[], ["disk 1 ms slower"], []]
        local.rpk("container", "heal")

        password = tmp_path / "password"
        password.write_text("changed\n")
        user = ("admin", "--password-file", str(password), "--mechanism", "SCRAM-SHA-512")
        assert "rpk profile set" in local.rpk("security", "user", "update", *user).stderr
        assert "refused user admin" in local.rpk("container", "start", expected=4).stderr
        local.rpk("profile", "set", "sasl.mechanism=SCRAM-SHA-512", "--password-file", str(password))
        local.rpk("container", "stop")
        local.rpk("container", "start")
        assert "orders" in local.rpk("topic", "list").stdout
    finally:
        local.purge()
    assert local.json("profile", "list") == []


def test_cluster_secured_later_can_be_restarted_and_purged(tmp_path):
    local = LocalCluster(tmp_path)
    try:
        local.start(1)
        assert "nothing was changed" in local.rpk("security", "disable").stdout
        local.rpk("topic", "create", "orders")
        local.rpk("topic", "produce", "orders", stdin="x\n")
        host, port = local.addresses(0).split(":")
        socket.create_connection((host, int(port))).close()  # like a load balancer's health check
        enabled = local.rpk("security", "enable")
        assert "will be rejected" not in enabled.stderr  # rpk was the only client
        refused = local.rpk("security", "user", "list", "-X", "admin.tls.enabled=false", expected=2)
        assert "requires TLS" in refused.stderr
        local.rpk("container", "stop")
        local.rpk("container", "start")
        local.rpk("topic", "list")
        refused = local.rpk("container", "start", "--secure", expected=1)
        assert "rpk security enable" in refused.stderr
    finally:
        local.purge()
    assert local.json("profile", "list") == []
    assert not list(Path(tmp_path, ".config", "rpk", "security").glob("*-*"))
