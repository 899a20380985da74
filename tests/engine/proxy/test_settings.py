"""Non-default proxy settings, and proxy shutdown."""

import subprocess
import sys
import time
from pathlib import Path

import pytest

from tests.support.brokers.broker import BrokerProcess
from tests.support.brokers.http_proxy import EventStream, Proxy
from tests.support.waiting import wait_until

pytestmark = pytest.mark.integration

RPK = str(Path(sys.executable).with_name("rpk"))


def test_anonymous_clients_act_as_the_configured_scram_user(tmp_path):
    broker = BrokerProcess(
        tmp_path,
        proxy={
            "advertised_pandaproxy_api": {"address": "proxy.example.com", "port": 443},
            "consumer_instance_timeout_ms": 1000,
        },
        proxy_client={"scram_username": "web", "scram_password": "web-secret"},
        cluster={"enable_sasl": True, "superusers": ["admin"]},
        environment={"RP_BOOTSTRAP_USER": "admin:admin-secret"},
    )
    file = broker.config_path
    listener = f"- address: {broker.address}\n    port: {broker.proxy_port}"
    text = file.read_text()
    assert listener in text
    file.write_text(text.replace(listener, f"{listener}\n    authentication_method: none"))
    with broker:
        proxy = Proxy(broker.proxy_url)
        status, response = proxy.ask("GET", "/topics")
        assert (status, response["error_code"]) == (401, 40101)
        assert "pandaproxy_client.scram_username: 'web'" in response["message"]
        deadline = time.monotonic() + 30
        while "[proxy_user_invalid]" not in broker.log():
            assert time.monotonic() < deadline
            time.sleep(0.05)

        access = [
            "-X",
            f"brokers={broker.bootstrap}",
            "-X",
            f"admin.hosts={broker.admin_url}",
            "-X",
            "user=admin",
        ]
        for argv in (
            ("topic", "create", "orders", "secrets"),
            ("security", "user", "create", "web", "-p", "web-secret"),
            ("security", "acl", "create", "--allow-principal", "web", "--operation", "read", "--topic", "orders"),
            ("security", "acl", "create", "--allow-principal", "web", "--operation", "read", "--group", "*"),
        ):  # fmt: skip
            subprocess.run(
                [RPK, *argv, *access, "-X", "pass=admin-secret"], check=True, stdout=subprocess.DEVNULL
            )
        assert proxy.ask("GET", "/topics") == (200, ["orders"])
        status, created = proxy.ask("POST", "/consumers/g", {"name": "one"})
        assert (status, created["base_uri"]) == (
            200,
            "http://proxy.example.com:443/consumers/g/instances/one",
        )
        own = f"{broker.proxy_url}/consumers/g/instances/one"
        assert proxy.ask("POST", f"{own}/subscription", {"topics": ["orders"]})[0] == 204

        while proxy.ask("GET", f"{own}/subscription")[0] == 200:
            time.sleep(1.5)
        wait_until(lambda: "removed the consumer one of the group g" in broker.log())
        assert proxy.ask("POST", "/consumers/g", {"name": "one"})[0] == 200

        # Shutdown ends streams and consumers immediately and cleanly.
        stream = EventStream(broker.proxy_url, "/topics/orders/stream")
        assert stream.answer.status == 200
        assert broker.stop() == 0
        assert list(stream) == []
        stream.close()
        assert "ERROR" not in broker.log()
