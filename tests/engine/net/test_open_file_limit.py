"""A real broker with `ulimit -n 1024`, and more clients than fit."""

import json
import resource
import socket
import struct
from contextlib import ExitStack, closing
from http.client import HTTPConnection
from pathlib import Path

import pytest
import yaml
from confluent_kafka import Producer

from tests.engine.tiered.broker_clients import local_bytes, read_all, rpk, run_rpk
from tests.support.brokers.broker import BrokerProcess
from tests.support.waiting import wait_until

pytestmark = pytest.mark.integration

LIMIT = 1024
CONDITION = "open_file_connection_limit"
API_VERSIONS = struct.pack(">ihhih", 10, 18, 0, 1, -1)
HTTP_GET = b"GET /nothing HTTP/1.1\r\nHost: localhost\r\n\r\n"
PARTITIONS = 200
KEYS = 5


@pytest.fixture
def broker(tmp_path):
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft, 2 * LIMIT), hard))
    with BrokerProcess(
        tmp_path / "limited",
        prefix=("sh", "-c", f'ulimit -n {LIMIT}; exec "$@"', "-"),
        cluster={"log_compaction_interval_ms": 200, "partition_autobalancing_mode": "off"},
        registry={},
        proxy={},
    ) as process:
        yield process
    resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))


def connect(clients: ExitStack, port: int, request: bytes, count: int = LIMIT) -> int:
    """Open connections until one is refused, and return how many got a response."""
    for served in range(count):
        try:
            client = clients.enter_context(socket.create_connection(("127.0.0.1", port), 60))
            client.sendall(request)
            if not client.recv(65536):
                return served
        except ConnectionError:
            return served
    return count


def get(admin: HTTPConnection, path: str) -> str:
    admin.request("GET", path)
    return admin.getresponse().read().decode()


def produce(producer: Producer, topic: str, records: list[tuple[int, bytes, bytes]]) -> None:
    errors = []
    for partition, key, value in records:
        producer.produce(topic, value, key, partition, on_delivery=lambda error, _: errors.append(error))
    assert producer.flush(60) == 0
    assert not any(errors)


def joiner(directory: Path, seed: BrokerProcess) -> BrokerProcess:
    rpc = yaml.safe_load(seed.config_path.read_text())["redpanda"]["rpc_server"]
    return BrokerProcess(directory, node={"node_id": 1, "seed_servers": [{"host": rpc}]})


def test_storage_and_peers_work_while_clients_are_refused(broker, tmp_path):
    run_rpk(broker, "topic", "create", "wide", "-p", str(PARTITIONS))
    run_rpk(broker, "topic", "create", "keys", "-c", "cleanup.policy=compact", "-c", "segment.bytes=1000")
    producer = Producer({"bootstrap.servers": broker.bootstrap, "batch.num.messages": 1})
    everywhere = [(index, b"", b"v") for index in range(PARTITIONS)]
    produce(producer, "wide", everywhere)  # fills the cache of open files
    updates = [(0, b"%d" % (number % KEYS), b"%600d" % number) for number in range(150)]
    checkpoint = broker.data_directory / "checkpoint"
    listeners = {broker.kafka_port: API_VERSIONS, broker.proxy_port: HTTP_GET, broker.registry_port: HTTP_GET}

    with ExitStack() as stack, closing(HTTPConnection("127.0.0.1", broker.admin_port, timeout=60)) as admin:
        clients = stack.enter_context(ExitStack())
        assert [connect(clients, *listener, 290) for listener in listeners.items()] == [290] * 3
        assert sum(connect(clients, *listener) for listener in listeners.items()) < 50

        _, report, advice = rpk(broker, "health")
        assert "new connections are refused" in report + advice
        assert "LimitNOFILE" in report + advice
        assert CONDITION in get(admin, "/v1/cluster/conditions")
        assert connect(clients, broker.admin_port, HTTP_GET) < 50

        before = checkpoint.read_bytes()
        produce(producer, "wide", everywhere)
        produce(producer, "keys", updates)
        wait_until(lambda: local_bytes(broker, "keys") < 30_000, "compaction")
        wait_until(lambda: checkpoint.read_bytes() != before, "a checkpoint")
        stack.enter_context(joiner(tmp_path / "peer", broker))

        clients.close()
        wait_until(lambda: CONDITION not in get(admin, "/v1/cluster/conditions"), "the condition ends")
        wait_until(lambda: json.loads(get(admin, "/v1/cluster/health_overview"))["is_healthy"], "health")
        assert [connect(clients, *listener, 10) for listener in listeners.items()] == [10] * 3
        latest = read_all(broker, "keys", 0, len(updates))[-KEYS:]
        assert [value for _, value in latest] == [value for *_, value in updates[-KEYS:]]
        assert "Too many open files" not in broker.log()
