"""On-write transforms on real brokers: only results are stored, and every failure rejects the batch."""

import json
import random
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress

import psutil
import pytest
import requests
from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition

from tests.support.brokers.broker import BrokerProcess
from tests.support.brokers.cluster import ClusterProcesses, create_topic
from tests.support.brokers.transforms import IDENTITY, Transforms
from tests.support.waiting import wait_until

pytestmark = pytest.mark.integration

SECRET = "078-05-1120"
MASK = """export default (record) => {
  console.log(record.value)
  const user = JSON.parse(record.value)
  if (user.id === "throw") throw new Error(record.value)
  if (user.id === "drop") return null
  return { key: user.id === "rekey" ? "x" : record.key, value: `${user.id}:***`, headers: [["masked", "1"]] }
}
"""


def user(name):
    return json.dumps({"id": name, "ssn": SECRET})


def attach(transforms, topic, **fields):
    return transforms.deploy(topic, MASK, topic, topic=topic, on_write=True, offset=None, **fields)


def files_with(directory, text):
    return [each for each in directory.rglob("*") if each.is_file() and text.encode() in each.read_bytes()]


def send(producer, topic, value, **fields):
    errors = []
    producer.produce(topic, value, on_delivery=lambda error, _: errors.append(error), **fields)
    assert producer.flush(30) == 0
    return errors[0]


def test_every_way_to_write_stores_only_the_result(tmp_path):
    with BrokerProcess(tmp_path, proxy={}) as broker:
        transforms = Transforms(broker)
        transforms.create("users", "upstream")
        assert "cycle" in transforms.deploy("users", MASK, "users", topic="users")[1]["message"]
        assert "remove --on-error" in attach(transforms, "users", on_error="skip")[1]["message"]
        assert attach(transforms, "users")[0] == 200
        assert transforms.call("PUT", "/users/meta", {"is_paused": True})[0] == 400
        broker.kill()
        broker.start()
        producer = Producer({"bootstrap.servers": broker.bootstrap, "compression.type": "zstd"})
        assert (
            send(producer, "users", user("kafka") + " " * 999, key="k", timestamp=1_700_000_000_000) is None
        )
        for name in ("throw", "drop", "rekey"):
            assert send(producer, "users", user(name)).code() == KafkaError.INVALID_RECORD
        for name in ("http", "throw"):
            response = requests.post(
                f"{broker.proxy_url}/topics/users",
                json={"records": [{"value": json.loads(user(name))}]},
                headers={"Content-Type": "application/vnd.kafka.json.v2+json"},
                timeout=30,
            )
            assert SECRET not in response.text
        assert "line 4" in response.text
        transforms.deploy("upstream", IDENTITY, "users", topic="upstream")
        transforms.produce("upstream", ['{"id": "chained"}'])
        first, *_ = stored = transforms.messages("users", 3)
        assert [each.value() for each in stored] == [b"kafka:***", b"http:***", b"chained:***"]
        assert (first.key(), first.timestamp()[1], first.headers()) == (
            b"k",
            1_700_000_000_000,
            [("masked", b"1")],
        )
        assert (
            "on_write_rejected" in requests.get(f"{broker.admin_url}/v1/cluster/conditions", timeout=30).text
        )
        transforms.call("DELETE", "/users")
        assert send(producer, "users", "unmasked") is None
    assert files_with(tmp_path, "unmasked")
    assert files_with(tmp_path, SECRET) == []


def test_a_result_may_exceed_max_message_bytes_up_to_its_ceiling(tmp_path):
    grow = "export default (record) => ({ ...record, value: 'x'.repeat(parseInt(record.value)) })"
    size = 8 << 20
    with ClusterProcesses(tmp_path) as cluster:
        create_topic(cluster, "users", 1, {"max.message.bytes": "10000"})
        transforms = Transforms(*cluster.brokers)
        assert transforms.deploy("grow", grow, "users", topic="users", on_write=True, offset=None)[0] == 200
        producer = Producer({"bootstrap.servers": cluster.bootstrap, "linger.ms": 60_000})
        assert send(producer, "users", "1" + " " * 10_000).code() == KafkaError.MSG_SIZE_TOO_LARGE
        assert send(producer, "users", str(size)) is None
        assert send(producer, "users", str(size + 10_000)).code() == KafkaError.INVALID_RECORD
        producer.produce("users", str(size // 2))
        assert send(producer, "users", str(size // 2 + 10_000)).code() == KafkaError.MSG_SIZE_TOO_LARGE
        cluster.brokers[producer.list_topics("users", 30).topics["users"].partitions[0].leader].kill()
        assert [len(each) for each in transforms.values("users", 1)] == [size]


def test_the_http_proxy_writes_and_reads_a_result_above_max_message_bytes(tmp_path):
    grow = "export default (record) => ({ ...record, value: JSON.stringify('x'.repeat(2 << 20)) })"
    kind = "application/vnd.kafka.json.v2+json"
    with BrokerProcess(tmp_path, proxy={}) as broker:
        transforms, url = Transforms(broker), f"{broker.proxy_url}/topics/users"
        transforms.create("users")
        transforms.deploy("grow", grow, "users", topic="users", on_write=True, offset=None)
        body = {"records": [{"value": 1}] * 3}
        requests.post(url, json=body, headers={"Content-Type": kind}, timeout=30).raise_for_status()
        read = requests.get(
            f"{url}/partitions/0/records?offset=2&timeout=1000&max_bytes=1000",
            headers={"Accept": kind},
            timeout=30,
        )
        assert [len(each["value"]) for each in read.json()] == [2 << 20]


def kill_workers(broker):
    for each in psutil.Process(broker.pid).children(recursive=True):
        with suppress(psutil.Error):
            if "engine.transforms.worker" in each.cmdline() and each.ppid() != broker.pid:
                each.kill()


@pytest.mark.timeout(600)
@pytest.mark.parametrize("kills", [1, pytest.param(8, marks=pytest.mark.soak)])
def test_transactions_are_stored_once_and_masked_while_workers_and_leaders_die(tmp_path, kills):
    (bucket := tmp_path / "bucket").mkdir()
    properties = {
        "cloud_storage_enabled": True,
        "cloud_storage_bucket": f"file://{bucket}",
        "cloud_storage_segment_max_upload_interval_sec": 1,
    }
    committed, done, randomness = [], threading.Event(), random.Random(kills)

    def produce(bootstrap):
        producer = Producer({"bootstrap.servers": bootstrap, "transactional.id": "app", "log_level": 0})
        producer.init_transactions(60)
        number = 0
        while not done.is_set():
            producer.begin_transaction()
            for each in (ids := range(number, number := number + 30)):
                producer.produce("users", user(each), partition=each % 3)
            producer.flush(60)
            if number % 120:
                producer.commit_transaction(60)
                committed.extend(ids)
            else:
                producer.abort_transaction(60)

    with ClusterProcesses(tmp_path, cluster=properties) as cluster, ThreadPoolExecutor() as pool:
        create_topic(cluster, "users", 3, {"redpanda.storage.mode": "tiered"})
        assert attach(Transforms(cluster.brokers[0]), "users")[0] == 200
        producing = pool.submit(produce, cluster.bootstrap)

        def progress():
            before = len(committed)
            wait_until(lambda: producing.done() or len(committed) > before + 100, "transactions commit")

        try:
            for _ in range(kills):
                progress()
                for broker in cluster.brokers:
                    kill_workers(broker)
                progress()
                (victim := randomness.choice(cluster.brokers)).kill()
                progress()
                victim.start()
        finally:
            done.set()
        producing.result()
        read = []
        with closing(Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": "g"})) as consumer:
            consumer.assign([TopicPartition("users", index, 0) for index in range(3)])
            while (message := consumer.poll(30 if len(read) < len(committed) else 1)) is not None:
                read.append((message.partition(), message.value().decode()))
        assert sorted(read, key=lambda each: each[0]) == [
            (each % 3, f"{each}:***") for each in sorted(committed, key=lambda each: each % 3)
        ]
        wait_until(lambda: any(bucket.rglob("*.log*")), "a segment is uploaded")
        cluster.brokers[2].kill()
        assert "broker 2 has not confirmed" in attach(Transforms(cluster.brokers[0]), "users")[1]["message"]
    assert files_with(bucket, ":***")
    assert files_with(tmp_path, SECRET) == []
