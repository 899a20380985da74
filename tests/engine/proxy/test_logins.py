"""On a secured broker, HTTP clients have the same permissions as Kafka clients, including for forwarded requests."""

import subprocess
import sys
import time
from pathlib import Path

import pytest

from tests.support.brokers.broker import BrokerProcess
from tests.support.brokers.http_proxy import CONTROL, JSON, Proxy
from tests.support.brokers.registry import ask
from tests.support.waiting import TIMER_SLACK_S, wait_until

pytestmark = pytest.mark.integration

RPK = str(Path(sys.executable).with_name("rpk"))

AS_JSON = {"Content-Type": "application/json"}
ADMIN, ALICE, SLOW = ("admin", "admin-secret"), ("alice", "alice-secret"), ("slow", "slow-secret")
THROTTLE_MS = 400
"""The maximum throttle time."""


@pytest.fixture(scope="module")
def broker(tmp_path_factory):
    process = BrokerProcess(
        tmp_path_factory.mktemp("closed"),
        proxy={},
        cluster={
            "enable_sasl": True,
            "superusers": ["admin", "slow"],
            "max_kafka_throttle_delay_ms": THROTTLE_MS,
        },
        environment={"RP_BOOTSTRAP_USER": ":".join(ADMIN)},
    ).start()

    def rpk(*words):
        access = [
            "-X", f"brokers={process.bootstrap}", "-X", f"admin.hosts={process.admin_url}",
            "-X", f"user={ADMIN[0]}", "-X", f"pass={ADMIN[1]}",
        ]  # fmt: skip
        subprocess.run([RPK, *words, *access], check=True, stdout=subprocess.DEVNULL)

    rpk("topic", "create", "orders", "secrets", "limited", "-c", "retention.ms=86400000")
    rpk("security", "user", "create", ALICE[0], "-p", ALICE[1])
    rpk("security", "user", "create", SLOW[0], "-p", SLOW[1])
    quotas = "producer_byte_rate=1", "consumer_byte_rate=1"
    rpk("cluster", "quotas", "alter", "--name", "user=slow", *(f"--add={quota}" for quota in quotas))
    rpk(
        "security",
        "acl",
        "create",
        "--allow-principal",
        "alice",
        "--operation",
        "read,write",
        "--topic",
        "orders",
    )
    rpk("security", "acl", "create", "--allow-principal", "alice", "--operation", "read", "--group", "hers")
    yield process
    process.kill()


def test_proxy_operations_are_audited(broker):
    """`produce` and `consume` are audited as for Kafka clients."""
    admin, alice = Proxy(broker.proxy_url, ADMIN), Proxy(broker.proxy_url, ALICE)
    url = f"{broker.admin_url}/v1/cluster_config"
    kinds = {"audit_enabled": True, "audit_enabled_event_types": ["produce", "consume"]}
    assert ask(url, "PUT", "", {"upsert": kinds, "remove": []}, login=ADMIN, headers=AS_JSON)[0] == 200
    reading = "/topics/orders/partitions/0/records?offset=0&timeout=1&max_bytes=1"

    def recorded():
        alice.produce("orders", {"value": 3})
        alice.ask("GET", reading, accept=JSON)
        alice.ask("POST", "/topics/secrets", {"records": [{"value": 1}]}, kind=JSON)
        events = set()
        for partition in range(12):
            path = f"/topics/_redpanda.audit_log/partitions/{partition}/records?offset=0&timeout=1&max_bytes=1000000"
            status, records = admin.ask("GET", path, accept=JSON)
            for event in (each["value"] for each in (records if status == 200 else ())):
                if event["class_uid"] == 6003 and event["actor"]["user"]["name"] == "alice":
                    name = event["resources"][0]["name"]
                    events.add((event["api"]["operation"], name, event["status_id"]))
        return events >= {("produce", "orders", 1), ("fetch", "orders", 1), ("produce", "secrets", 2)}

    try:
        wait_until(recorded)
    finally:
        ask(url, "PUT", "", {"upsert": {"audit_enabled": False}, "remove": []}, login=ADMIN, headers=AS_JSON)


def test_unauthenticated_requests_are_rejected(broker):
    for login, message in ((None, "authentication is required"), (("alice", "wrong"), "wrong password")):
        status, response = Proxy(broker.proxy_url, login).ask("GET", "/topics")
        assert (status, response["error_code"]) == (401, 40101)
        assert message in response["message"]
    assert Proxy(broker.proxy_url).ask("GET", "/status/ready")[0] == 200


def test_quotas_throttle_proxy_clients(broker):
    """A client that exceeds its quota gets delayed responses, and no records for a while."""
    slow, admin = Proxy(broker.proxy_url, SLOW), Proxy(broker.proxy_url, ADMIN)
    began = time.monotonic()
    (written,) = slow.produce("limited", {"value": "x" * 1000})
    assert time.monotonic() - began >= THROTTLE_MS / 1000 - TIMER_SLACK_S
    path = f"/topics/limited/partitions/0/records?offset={written['offset']}&timeout=1&max_bytes=10000"
    assert len(slow.ask("GET", path, accept=JSON)[1]) == 1
    assert slow.ask("GET", path, accept=JSON) == (200, [])
    assert len(admin.ask("GET", path, accept=JSON)[1]) == 1


def test_acls_apply_to_proxy_clients(broker):
    alice, admin = Proxy(broker.proxy_url, ALICE), Proxy(broker.proxy_url, ADMIN)
    assert alice.ask("GET", "/topics") == (200, ["orders"])
    assert admin.ask("GET", "/topics/orders")[1]["configs"] == {"retention.ms": "86400000"}
    assert alice.ask("GET", "/topics/orders")[1]["configs"] == {}  # configs need another permission
    alice.produce("orders", {"value": 1})
    admin.produce("secrets", {"value": 2})
    consumer = alice.consumer("hers", "orders", name="one")
    assert 1 in [each["value"] for each in alice.records(consumer)]
    assert alice.ask("POST", f"{consumer}/offsets")[0] == 204
    reading = "/topics/secrets/partitions/0/records?offset=0&timeout=1&max_bytes=1"
    refused = [
        ("POST", "/topics/secrets", {"records": [{"value": 1}]}, JSON, CONTROL),
        ("GET", reading, None, CONTROL, JSON),
        ("GET", "/topics/secrets", None, CONTROL, CONTROL),
        ("GET", "/topics/none", None, CONTROL, CONTROL),  # nor can she discover which topics exist
        ("GET", "/topics/secrets/stream", None, CONTROL, CONTROL),
        ("POST", "/consumers/others", {"name": "one"}, CONTROL, CONTROL),
        ("POST", f"{consumer}/subscription", {"topics": ["secrets"]}, CONTROL, CONTROL),
    ]
    for method, path, body, kind, accept in refused:
        status, response = alice.ask(method, path, body, kind=kind, accept=accept)
        assert (status, response["error_code"]) == (403, 40301), path
        assert "User:alice may not" in response["message"]
    headers = {"X-Forwarded-For": "10.9.9.9"}  # ACLs may be restricted to an address
    rejection = ask(broker.proxy_url, "GET", "/topics/secrets", headers=headers, login=ALICE)[1]
    assert "(from 127.0.0.1)" in rejection["message"]
    assert alice.ask("POST", f"{consumer}/subscription", {"topic_pattern": ".*"})[0] == 204
    assert alice.ask("GET", f"{consumer}/subscription") == (200, {"topics": ["orders"]})
    # A consumer belongs to the user that created it.
    assert admin.ask("DELETE", consumer)[0] == 404
    assert alice.ask("DELETE", consumer)[0] == 204
