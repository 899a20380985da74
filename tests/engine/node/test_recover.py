"""A broker that lost its cluster metadata but not its records refuses to start, and recovery restores everything."""

import json
import shutil
import subprocess
import sys
import time

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, ConfigResource, NewTopic

from tests.support.data.files import flip
from tests.support.waiting import WAIT_SECONDS_MAX

pytestmark = pytest.mark.integration


def recover(broker, mode):
    return subprocess.run(
        [sys.executable, "-m", "engine.node", "--redpanda-cfg", str(broker.file), "--recover", mode],
        capture_output=True,
        text=True,
        timeout=60,
        check=False,
    )


def produce(broker, topic, values):
    producer = Producer({"bootstrap.servers": broker.bootstrap})
    for value in values:
        producer.produce(topic, str(value))
    assert producer.flush(30) == 0


def consumer(broker, group):
    return Consumer(
        {
            "bootstrap.servers": broker.bootstrap,
            "group.id": group,
            "auto.offset.reset": "earliest",
            "enable.auto.commit": False,
        }
    )


def values(broker, topic, partitions, count):
    reader = consumer(broker, "reader")
    reader.assign([TopicPartition(topic, partition, 0) for partition in range(partitions)])
    result = [message.value() for message in reader.consume(count, 30)]
    reader.close()
    return sorted(int(value) for value in result)


def failed_start(broker):
    assert broker.run().wait(60) == 1
    line = broker.text().splitlines()[-1]
    assert "rpk redpanda recover --config" in line, line
    return line


@pytest.fixture
def filled(broker):
    """Create two topics with two partitions and 100 records each, a committed offset and a non-default config."""
    broker.start()
    admin = AdminClient({"bootstrap.servers": broker.bootstrap})
    topics = [NewTopic("a", 2, 1, config={"retention.ms": "-1"}), NewTopic("b", 2, 1)]
    for future in admin.create_topics(topics).values():
        future.result(30)
    for topic in ("a", "b"):
        produce(broker, topic, range(100))
    reader = consumer(broker, "g")
    reader.commit(offsets=[TopicPartition("a", 0, 7)], asynchronous=False)
    reader.close()
    copy = broker.directory / "data" / "cluster_metadata"
    deadline = time.monotonic() + WAIT_SECONDS_MAX
    while not copy.exists() or b"__consumer_offsets" not in copy.read_bytes():
        assert time.monotonic() < deadline
        time.sleep(0.05)
    return broker


@pytest.mark.parametrize("with_copy", [True, False])
def test_recovery_restores_topics_records_and_offsets(filled, with_copy):
    broker = filled
    uuid = broker.admin("GET", "/v1/cluster/uuid")
    broker.process.kill()
    broker.process.wait()
    data = broker.directory / "data"
    shutil.rmtree(data / "redpanda")
    if not with_copy:
        (data / "cluster_metadata").unlink()
    assert "topics __consumer_offsets, a, b" in failed_start(broker)
    failed_start(broker)

    plan = json.loads(recover(broker, "plan").stdout)
    configs = {topic["name"]: topic["configs"] for topic in plan["topics"]}
    assert configs == dict.fromkeys(("__consumer_offsets", "a", "b"), "known" if with_copy else "lost")
    assert plan["copy"] is with_copy
    failed_start(broker)  # a dry run changes nothing
    completed = recover(broker, "apply")
    assert json.loads(completed.stdout) == plan, completed.stderr

    broker.start()
    assert broker.admin("GET", "/v1/cluster/uuid") == uuid
    for topic in ("a", "b"):
        assert values(broker, topic, 2, 100) == list(range(100))
    reader = consumer(broker, "g")
    (committed,) = reader.committed([TopicPartition("a", 0)], 30)
    reader.close()
    assert committed.offset == 7
    admin = AdminClient({"bootstrap.servers": broker.bootstrap})
    for topic, kept in (("a", "-1"), ("b", "604800000" if with_copy else "-1")):
        resource = ConfigResource(ConfigResource.Type.TOPIC, topic)
        result = admin.describe_configs([resource])[resource].result(30)
        assert result["retention.ms"].value == kept
    produce(broker, "a", [100])
    assert broker.stop() == 0

    again = recover(broker, "apply")
    assert again.returncode == 1
    assert "nothing to recover" in again.stderr


def test_recovery_does_not_touch_a_running_broker(filled):
    completed = recover(filled, "apply")
    assert completed.returncode == 1
    assert "redpanda: " in completed.stderr
    assert filled.process.poll() is None


def test_corrupt_controller_log_is_rebuilt(filled):
    broker = filled
    assert broker.stop() == 0
    (path,) = (broker.directory / "data").glob("redpanda/controller/0_0/*.log")
    flip(path, path.stat().st_size // 2)
    assert "cannot be read" in failed_start(broker)
    assert {topic["configs"] for topic in json.loads(recover(broker, "apply").stdout)["topics"]} == {"known"}
    assert (broker.directory / "data" / "set_aside" / "1" / "redpanda" / "controller" / "0_0").is_dir()
    broker.start()
    assert values(broker, "a", 2, 100) == list(range(100))


def test_corrupt_offset_commit_batch_loses_only_its_own_offsets(filled):
    """One of several groups' commits is corrupt, and the others survive."""
    broker = filled
    groups = [f"g{number}" for number in range(12)]
    for group in groups:
        reader = consumer(broker, group)
        reader.commit(offsets=[TopicPartition("a", 0, 5)], asynchronous=False)
        reader.close()
    assert broker.stop() == 0
    logs = (broker.directory / "data").glob("kafka/__consumer_offsets/*/*.log")
    path = max(logs, key=lambda log: log.stat().st_size)
    data = path.read_bytes()
    first = int.from_bytes(data[8:12]) + 12
    flip(path, first + 70)  # in the second batch of at least four
    broker.start()
    result = []
    for group in groups:
        reader = consumer(broker, group)
        result += [offset.offset for offset in reader.committed([TopicPartition("a", 0)], 60)]
        reader.close()
    assert result.count(5) == len(groups) - 1, (result, broker.text()[-3000:])
