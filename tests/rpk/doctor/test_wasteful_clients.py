"""Doctor names real clients that waste a broker's resources, and none that are merely busy or idle."""

import os
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager

import pytest
import requests
from confluent_kafka import Consumer, Producer, TopicPartition

from tests.support.brokers.local_cluster import LocalCluster
from tests.support.external import apache_kafka
from tests.support.external.java_process import java, running
from tests.support.waiting import WAIT_SECONDS_MAX

pytestmark = pytest.mark.timeout(600)

RECORDS = 20_000
DETECTION_S_MAX = 180
OBSERVED_S = 30


@pytest.fixture
def cluster(tmp_path):
    """One broker with 20 MB in the topic `full`, and the topic `empty`."""
    local = LocalCluster(tmp_path)
    try:
        local.start(1)
        local.rpk("topic", "create", "full", "-p", "1")
        local.rpk("topic", "create", "empty", "-p", "30")
        (local.broker,) = local.brokers()
        producer = Producer(settings(local, "loader"))
        for _ in range(RECORDS):
            producer.produce("full", os.urandom(1000))
        assert producer.flush(WAIT_SECONDS_MAX) == 0
        del producer
        yield local
    finally:
        local.purge()


def settings(cluster, client_id):
    return {"bootstrap.servers": cluster.broker["kafka_address"], "client.id": client_id, "log_level": 0}


def consumer(cluster, client_id, overrides=()):
    own = {"group.id": client_id, "auto.offset.reset": "earliest", **dict(overrides)}
    return closing(Consumer(settings(cluster, client_id) | own))


@contextmanager
def staged(cluster, *applications):
    """Run each application in a thread until the block ends."""
    stopping = threading.Event()
    with ThreadPoolExecutor(len(applications)) as pool:
        futures = [pool.submit(each, cluster, stopping) for each in applications]
        try:
            yield
        finally:
            stopping.set()
            for each in futures:
                each.result()


def fetch_without_waiting(cluster, stopping):
    with consumer(cluster, "suspect", {"fetch.wait.max.ms": 0}) as client:
        client.subscribe(["empty"])
        while not stopping.is_set():
            client.poll(0.1)


def flood_with_offset_requests(cluster, stopping):
    with consumer(cluster, "suspect") as client:
        while not stopping.wait(0.002):
            client.get_watermark_offsets(TopicPartition("full", 0), WAIT_SECONDS_MAX)


def request_all_metadata(cluster, stopping):
    client, due_s = Producer(settings(cluster, "suspect")), time.monotonic()
    while not stopping.wait(due_s - time.monotonic()):
        client.list_topics(timeout=WAIT_SECONDS_MAX)
        due_s += 1 / 48


def register_for_each_record(cluster, stopping):
    client = Producer(settings(cluster, "producer"))
    url = f"http://{cluster.broker['schema_registry_address']}/subjects/empty-value/versions"
    while not stopping.wait(0.002):
        response = requests.post(
            url, json={"schema": '"null"'}, headers={"User-Agent": "suspect"}, timeout=WAIT_SECONDS_MAX
        )
        client.produce("empty", response.json()["id"].to_bytes(5))
    assert client.flush(WAIT_SECONDS_MAX) == 0


def discard_fetched_records(cluster, stopping):
    small_queue = {"queued.max.messages.kbytes": 1000, "fetch.queue.backoff.ms": 10}
    with consumer(cluster, "suspect", small_queue) as client:
        client.subscribe(["full"])
        while not stopping.wait(0.05):
            if record := client.poll(1):
                client.seek(TopicPartition("full", 0, record.offset() + 1))


@pytest.mark.parametrize(
    ("application", "remedy"),
    [
        pytest.param(fetch_without_waiting, "fetch.wait.max.ms", marks=pytest.mark.integration),
        pytest.param(flood_with_offset_requests, "cached=True", marks=pytest.mark.soak),
        pytest.param(request_all_metadata, "metadata.max.age.ms", marks=pytest.mark.soak),
        pytest.param(register_for_each_record, "serializer", marks=pytest.mark.soak),
        pytest.param(discard_fetched_records, "max.partition.fetch.bytes", marks=pytest.mark.soak),
    ],
)
def test_wasteful_client_is_named(cluster, application, remedy):
    deadline_s = time.monotonic() + DETECTION_S_MAX
    with staged(cluster, application):
        while not (advice := cluster.json("doctor")["advice"]):
            assert time.monotonic() < deadline_s, "doctor gave no advice"
            time.sleep(5)
    (entry,) = advice
    assert "suspect" in entry["finding"]
    assert "%" in entry["evidence"]
    assert remedy in entry["fix"]


@pytest.mark.soak
@pytest.mark.parametrize("mode", ["produce", "end-to-end"])
def test_benchmark_gets_no_advice(cluster, mode):
    cluster.rpk("benchmark", mode, "--warmup", "0", "--duration", "10s")
    assert cluster.json("doctor")["advice"] == []


def read_all(client):
    remaining = RECORDS
    while remaining:
        records = client.consume(remaining, WAIT_SECONDS_MAX)
        assert records
        remaining -= len(records)


@pytest.mark.soak
def test_replays_get_no_advice(cluster):
    with consumer(cluster, "replay") as client:
        for _ in range(8):
            client.assign([TopicPartition("full", 0, 0)])
            read_all(client)
        assert cluster.json("doctor")["advice"] == []


def assert_no_advice_for_a_while(cluster):
    until_s = time.monotonic() + OBSERVED_S
    while time.monotonic() < until_s:
        time.sleep(10)
        assert cluster.json("doctor")["advice"] == []


@pytest.mark.soak
def test_many_groups_with_one_client_id_get_no_advice(cluster):
    with ExitStack() as stack:
        for index in range(40):
            client = stack.enter_context(consumer(cluster, "rdkafka", {"group.id": f"group-{index}"}))
            client.subscribe(["full"])
            read_all(client)
        assert_no_advice_for_a_while(cluster)


@pytest.mark.soak
def test_idle_consumers_get_no_advice(cluster, tmp_path):
    if reason := apache_kafka.missing():
        pytest.skip(reason)

    def idle(cluster, stopping):
        with consumer(cluster, "rdkafka") as client:
            client.subscribe(["empty"])
            while not stopping.is_set():
                client.poll(0.1)

    cluster.rpk("topic", "produce", "empty", stdin="first-record\n")
    command = java(
        apache_kafka.tools_class_path(),
        "org.apache.kafka.tools.consumer.ConsoleConsumer",
        *("--bootstrap-server", cluster.broker["kafka_address"], "--topic", "empty", "--from-beginning"),
    )
    with running(command, tmp_path / "java.log") as jvm, staged(cluster, *[idle] * 30):
        jvm.wait_until(lambda: "first-record" in jvm.log(), "the first record")
        assert_no_advice_for_a_while(cluster)
