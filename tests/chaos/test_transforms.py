"""Tests that transforms deliver at least once and in partition order while brokers and worker processes are killed."""

import os
import random
import signal
import time
from contextlib import suppress
from pathlib import Path

import pytest
from confluent_kafka import Consumer, KafkaException, TopicPartition

from tests.chaos.history import Load, refresh_leaders
from tests.support.brokers.cluster import ClusterProcesses
from tests.support.brokers.transforms import IDENTITY, Transforms, worker_processes
from tests.support.seeds import FIRST_SEED
from tests.support.waiting import WAIT_SECONDS_MAX

THROWING_TRANSFORM = """export default (record) => {
  if (/7[.]*$/.test(record.value)) throw new Error("not this one")
  return record
}
"""
START_SECONDS_MAX = 120.0
"""Thirty worker processes start at the same time on a small machine."""

pytestmark = [pytest.mark.chaos, pytest.mark.xdist_group("chaos"), pytest.mark.timeout(1200)]


@pytest.fixture
def cluster(tmp_path):
    processes = ClusterProcesses(tmp_path, cluster={"data_transforms_commit_interval_ms": 500})
    try:
        yield processes.start()
    finally:
        processes.stop()


def throws_on(value):
    """Return whether `THROWING_TRANSFORM` throws on this value."""
    return value.rstrip(b".").endswith(b"7")


def is_running(process):
    with suppress(OSError):
        return bool(Path(f"/proc/{process}/cmdline").read_bytes())  # empty once it has ended
    return False


def kill_random_process(cluster, rng):
    """Kill and restart a broker, or kill two worker processes, or kill the process that forks the workers."""
    if rng.random() < 0.4:
        broker = rng.choice(cluster.brokers)
        broker.signal(signal.SIGKILL)
        broker.process.wait()
        time.sleep(rng.random())
        broker.start(START_SECONDS_MAX)
        return
    workers, fork_servers = map(sorted, worker_processes(*cluster.brokers))
    running = fork_servers if rng.random() < 0.2 else workers
    for worker in rng.sample(running, min(2 if running is workers else 1, len(running))):
        with suppress(ProcessLookupError):
            os.kill(worker, signal.SIGKILL)
    time.sleep(rng.random())


def all_values(bootstrap, topic, partitions):
    """Return the list of values of each partition."""
    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": "unused", "enable.auto.commit": False})
    try:
        topic_partitions = [TopicPartition(topic, partition, 0) for partition in range(partitions)]
        left = {
            topic_partition.partition: end
            for topic_partition in topic_partitions
            if (end := high_watermark(consumer, topic_partition))
        }
        consumer.assign(topic_partitions)
        values = [[] for _ in topic_partitions]
        deadline = time.monotonic() + WAIT_SECONDS_MAX
        while left:
            assert time.monotonic() < deadline, (topic, left)
            for each in consumer.consume(10_000, 0.5):
                if each.error() is None:
                    values[each.partition()].append(each.value())
                    if each.offset() + 1 >= left.get(each.partition(), 0):
                        left.pop(each.partition(), None)
        return values
    finally:
        consumer.close()


def high_watermark(consumer, topic_partition):
    """Return the partition's high watermark, retrying until the client finds the leader."""
    deadline = time.monotonic() + WAIT_SECONDS_MAX
    while True:
        try:
            return consumer.get_watermark_offsets(topic_partition, 10)[1]
        except KafkaException as error:
            assert time.monotonic() < deadline, error
            time.sleep(0.2)
            refresh_leaders(consumer, topic_partition.topic)


def run(cluster, *, transforms, partitions, kills):
    """Run transforms under load and random kills, then compare their output with the input."""
    rng = random.Random(FIRST_SEED)
    client = Transforms(*cluster.brokers)
    outputs = [f"out-{at}" for at in range(transforms - 1)]
    client.create("load", *outputs, "picky", "letters", partitions=partitions, replicas=3)
    for output in outputs:
        assert client.deploy(output, IDENTITY, output, topic="load")[0] == 200
    more = {"on_error": "dead-letter", "dead_letter_topic": "letters"}
    assert client.deploy("picky", THROWING_TRANSFORM, "picky", topic="load", **more)[0] == 200
    with Load(cluster.bootstrap, "load", partitions, pause_seconds=0.02) as load:
        for _ in range(kills):
            load.wait_for_progress(50, WAIT_SECONDS_MAX)
            kill_random_process(cluster, rng)
    assert load.history.errors == []

    def is_done():
        states = [state for each in client.call("GET")[1] for state in each["status"]]
        return len(states) == transforms * partitions and all(
            state["status"] == "running" and state["lag"] == 0 for state in states
        )

    client.wait(is_done, "the lag returns to zero")
    inputs = all_values(cluster.bootstrap, "load", partitions)
    assert all(inputs)
    for output in outputs:
        # Keep only first occurrences, because a kill may cause duplicates.
        first = [list(dict.fromkeys(each)) for each in all_values(cluster.bootstrap, output, partitions)]
        assert first == inputs, output
    refused = [[value for value in values if throws_on(value)] for values in inputs]
    kept = [[value for value in values if not throws_on(value)] for values in inputs]
    assert any(refused)  # numbers that end in 7 are never in an even partition of twelve
    for topic, expected in (("letters", refused), ("picky", kept)):
        assert [
            list(dict.fromkeys(each)) for each in all_values(cluster.bootstrap, topic, partitions)
        ] == expected
    client.produce("load", [b"wake"])  # idle workers stop after a minute, which the comparison may take
    client.wait(lambda: worker_processes(*cluster.brokers)[0], "a worker runs")
    workers, fork_servers = worker_processes(*cluster.brokers)
    cluster.stop()  # with SIGKILL
    client.wait(lambda: not any(map(is_running, workers | fork_servers)), "no process outlives its broker")


def test_delivery_is_at_least_once_under_broker_and_worker_kills(cluster):
    run(cluster, transforms=2, partitions=3, kills=8)


@pytest.mark.soak
def test_fifty_kills_while_ten_transforms_run(cluster):
    run(cluster, transforms=10, partitions=12, kills=50)
