"""The condition for an address that leads to the wrong broker, with real clients and the default intervals."""

import os
import signal
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager

import pytest
import yaml
from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicPartition

from engine.kafka.conditions.wrong_broker import LASTING_S, WRONG_BROKER
from engine.wire.error_codes import ErrorCode
from rpk.client.kafka.client import connect
from rpk.config.run import Run
from tests.support.brokers.cluster import ClusterProcesses
from tests.support.brokers.local_cluster import LocalCluster
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.interop, pytest.mark.soak, pytest.mark.timeout(400), pytest.mark.provokes]

PARTITIONS = 12


def produce(settings, stopping):
    producer = Producer(settings)
    while not stopping.wait(0.1):
        for index in range(PARTITIONS):
            producer.produce("orders", b"x", partition=index)
        producer.poll(0)
    producer.purge()


def consumer_from(offset):
    def consume(settings, stopping):
        with closing(Consumer({**settings, "group.id": "g", "enable.auto.commit": False})) as consumer:
            consumer.assign([TopicPartition("orders", index, offset) for index in range(PARTITIONS)])
            while not stopping.is_set():
                consumer.consume(1000, 0.2)

    return consume


CLIENTS = {"produce": produce, "fetch": consumer_from(0), "list-offsets": consumer_from(OFFSET_BEGINNING)}


@contextmanager
def running(bootstrap, names):
    stopping = threading.Event()
    with ThreadPoolExecutor(len(names)) as pool:
        settings = {"bootstrap.servers": bootstrap, "log_level": 0}
        clients = [pool.submit(CLIENTS[name], {**settings, "client.id": name}, stopping) for name in names]
        try:
            yield
        finally:
            stopping.set()
    for each in clients:
        each.result()


@pytest.fixture
def misdirected(tmp_path):
    """A cluster whose broker 1 advertises the address of broker 0."""
    cluster = ClusterProcesses(tmp_path)
    first, second, _ = cluster.brokers
    document = yaml.safe_load(second.config_path.read_text())
    host, port = first.bootstrap.split(":")
    document["redpanda"]["advertised_kafka_api"] = [{"address": host, "port": int(port)}]
    second.config_path.write_text(yaml.safe_dump(document))
    with cluster:
        create = ["topic", "create", "orders", "-p", str(PARTITIONS), "-X", f"brokers={first.bootstrap}"]
        LocalCluster(tmp_path).rpk(*create)
        yield cluster


def reported_cause(cluster):
    def causes():
        listed = cluster.admin("/v1/cluster/conditions")["conditions"]
        return [each["cause"] for each in listed if each["kind"] == WRONG_BROKER.name]

    wait_until(causes, "the condition is active")
    (cause,) = causes()
    return cause


@pytest.mark.parametrize("client", CLIENTS)
def test_an_address_that_leads_to_another_broker_is_reported(misdirected, client):
    bootstrap = misdirected.brokers[0].bootstrap
    with running(bootstrap, [client]):
        cause = reported_cause(misdirected)
    assert f"client '{client}'" in cause
    assert f"although broker 1 at {bootstrap} has led orders/" in cause


def test_a_fetch_counts_only_with_a_leader_epoch(misdirected):
    """A monitor may fetch every partition from every broker, without an epoch."""

    def is_reported_after_fetch(epoch):
        partitions = [{"partition": index, "current_leader_epoch": epoch} for index in range(PARTITIONS)]
        topics = [{"topic": "orders", "partitions": partitions}]
        response = connection.call("Fetch", 11, replica_id=-1, topics=topics)
        assert ErrorCode.NOT_LEADER_OR_FOLLOWER in {
            each.error_code for each in response.responses[0].partitions
        }
        listed = misdirected.admin("/v1/cluster/conditions")["conditions"]
        return WRONG_BROKER.name in {each["kind"] for each in listed}

    run = Run()
    run.options.overrides = [f"brokers={misdirected.brokers[0].bootstrap}"]
    with connect(run, timeout_s=300) as client:
        connection = client.node(0)
        end_s = time.monotonic() + LASTING_S + 10
        while time.monotonic() < end_s:
            assert not is_reported_after_fetch(-1)
            time.sleep(0.5)
        wait_until(lambda: is_reported_after_fetch(0), "the condition is active")


def test_a_java_client_that_names_the_expected_broker_is_reported(misdirected, java_client):
    bootstrap = misdirected.brokers[0].bootstrap
    with subprocess.Popen([*java_client, "JavaClient", bootstrap, "clicks"]) as client:
        try:
            cause = reported_cause(misdirected)
        finally:
            client.kill()
    assert f"although it connects to broker 1 at {bootstrap}" in cause


def try_move(local, index):
    """Request a partition's move. Return False if the rebalance that follows a restart is already moving it."""
    run = local.rpk("cluster", "partitions", "move", "orders", "-p", f"{index}:1,2,3", expected=None)
    assert run.returncode == 0 or "is being moved already" in run.stderr, (run.stdout, run.stderr)
    return run.returncode == 0


def test_elections_moves_and_a_rolling_restart_are_not_reported(tmp_path):
    local = LocalCluster(tmp_path)
    try:
        local.start(4)
        local.rpk("topic", "create", "orders", "-p", str(PARTITIONS), "-r", "3")
        with running(local.addresses(0, 1, 2, 3), list(CLIENTS)):
            local.rpk("container", "kill", "1")
            time.sleep(LASTING_S + 5)
            local.rpk("container", "start")
            local.wait_until_healthy("after the kill")
            for index in range(PARTITIONS):
                wait_until(lambda index=index: try_move(local, index), "the move begins")
            local.wait_until_healthy("after the moves")
            time.sleep(LASTING_S + 5)
            for broker in local.brokers():
                os.kill(broker["pid"], signal.SIGTERM)
                wait_until(lambda: any(not each["pid"] for each in local.brokers()), "the broker has stopped")
                local.rpk("container", "start")
                local.wait_until_healthy("after the restart")
            time.sleep(LASTING_S + 5)
        logs = [path.read_text() for path in local.state.rglob("broker.log")]
    finally:
        local.purge()
    assert len(logs) == 4
    assert [line for each in logs for line in each.splitlines() if WRONG_BROKER.name in line] == []
