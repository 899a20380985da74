"""Brokers do not report rpk's own probes as the faults of clients."""

import socket
from types import SimpleNamespace

import pytest
import requests

from engine.kafka.conditions import access
from engine.security.acls import Operation, Resource
from rpk.client.deadline import Deadline
from rpk.client.kafka import diagnose
from rpk.client.kafka.client import KafkaClient
from rpk.cluster.health.finding import NOT_CHECKED
from rpk.config.settings import Settings, Value
from rpk.container import cluster
from rpk.doctor import http_checks
from tests.support.active_conditions import active_conditions
from tests.support.brokers.broker import BrokerProcess
from tests.support.waiting import WAIT_SECONDS_MAX


def connection_to(address, tls="false"):
    settings = Settings({"brokers": Value(address, "-X"), "tls.enabled": Value(tls, "-X")})
    return KafkaClient(settings, Deadline(WAIT_SECONDS_MAX)).new_connection(address)


@pytest.mark.integration
@pytest.mark.parametrize("has_sasl", [False, True])
def test_sasl_probe_is_not_a_failed_login(tmp_path, has_sasl):
    with BrokerProcess(tmp_path, cluster={"enable_sasl": has_sasl}) as broker:
        for _ in range(4):
            assert connection_to(broker.bootstrap).requires_sasl() == has_sasl
        listed = requests.get(f"{broker.admin_url}/v1/cluster/conditions", timeout=WAIT_SECONDS_MAX).json()
    kinds = {each["kind"] for each in listed["conditions"]}
    assert not kinds & {access.SASL_DISABLED.name, access.MECHANISM_DISABLED.name}


@pytest.mark.parametrize("error", [TimeoutError(), ConnectionResetError()])
@pytest.mark.parametrize(("tls", "first_byte"), [("false", b"\0"), ("true", b"\x16")])
def test_busy_broker_receives_only_the_configured_protocol(monkeypatch, error, tls, first_byte):
    monkeypatch.setattr(diagnose, "PROBE_TIMEOUT_S", 0.05)
    with socket.create_server(("127.0.0.1", 0)) as listener:
        connection = connection_to(f"127.0.0.1:{listener.getsockname()[1]}", tls)
        connection.dialing = False
        assert diagnose.connection_error(connection, error).retryable
        socket.create_connection(listener.getsockname()).close()  # marks the end of the backlog
        received = None
        while received != b"":
            with listener.accept()[0] as probe:
                received = probe.recv(1)
            assert received in (first_byte, b"")


@pytest.mark.parametrize(("topic", "is_reported"), [("__consumer_offsets", False), ("orders", True)])
def test_denied_lookup_of_the_offsets_topic_is_not_reported(topic, is_reported):
    access.denied("User:monitor", "a client", Operation.DESCRIBE, Resource.TOPIC, topic, None)
    assert (access.DENIED.name in active_conditions()) == is_reported


def test_proxy_of_a_cluster_secured_later_gets_no_anonymous_request(monkeypatch, home):
    node = SimpleNamespace(ports=SimpleNamespace(kafka=1, proxy=2))
    monkeypatch.setattr(cluster, "load", lambda _: SimpleNamespace(password="", nodes=[node]))
    monkeypatch.setattr(http_checks, "proxy_problem", lambda *_: "a request was sent")
    broker = SimpleNamespace(node_id=0, port=1, address="127.0.0.1:1")
    (finding,) = http_checks.check_proxies([broker], 1, is_secured=True)
    assert finding.severity == NOT_CHECKED
