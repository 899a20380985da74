"""Consumers of a single write-cached replica receive every record that is produced after a power cut.

A copy of a shard's directory, taken while its host is stopped, is what a power cut leaves if nothing is synced later.
"""

import shutil
import signal
from contextlib import closing, suppress

import psutil
import pytest
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from engine.node.shards.directories import shard_directory
from tests.support.brokers.cluster import ClusterProcesses
from tests.support.data.snapshots import snapshot
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.integration, pytest.mark.timeout(240)]

TOPIC = "cached"


class Host:
    """One host, whose last shard has the only replica of the topic."""

    def __init__(self, broker, shards):
        self.broker = broker
        self.directory = shard_directory(broker.data_directory, shards - 1)
        self.image = broker.directory / "image"
        admin = AdminClient({"bootstrap.servers": broker.bootstrap})
        wait_until(lambda: len(admin.list_topics(timeout=20).brokers) == shards, "all shards")
        node = max(admin.list_topics(timeout=20).brokers)
        topic = NewTopic(TOPIC, 1, replica_assignment=[[node]], config={"write.caching": "true"})
        admin.create_topics([topic])[TOPIC].result(30)

    def freeze(self):
        process = psutil.Process(self.broker.pid)
        processes = [process, *process.children(recursive=True)]
        send(processes, signal.SIGSTOP)  # each further shard has a process group of its own
        wait_until(lambda: all(map(is_frozen, processes)), "stopped")
        return processes

    def stop_syncing(self):
        """Choose the state that the next power cut leaves."""
        processes = self.freeze()
        snapshot(self.directory, self.image, ignore=shutil.ignore_patterns("*.sock"))
        send(processes, signal.SIGCONT)

    def cut_power(self):
        processes = self.freeze()
        send(processes, signal.SIGKILL)
        self.broker.kill()
        wait_until(lambda: not any(map(is_alive, processes)), "killed")
        shutil.rmtree(self.directory)
        self.image.rename(self.directory)
        self.broker.start()

    def produce(self, prefix, count):
        values, errors = [b"%s%d" % (prefix, number) for number in range(count)], []
        producer = Producer({"bootstrap.servers": self.broker.bootstrap})
        for value in values:
            producer.produce(TOPIC, value, on_delivery=lambda error, _: errors.append(error))
        assert (producer.flush(60), errors) == (0, [None] * count)
        return values

    def consumer(self, group="readers"):
        settings = {"group.id": group, "enable.auto.commit": False, "auto.offset.reset": "earliest"}
        return closing(Consumer({"bootstrap.servers": self.broker.bootstrap, **settings}))


def send(processes, number):
    for process in processes:
        with suppress(psutil.NoSuchProcess):
            process.send_signal(number)


def is_alive(process):
    try:
        return process.status() != psutil.STATUS_ZOMBIE
    except psutil.NoSuchProcess:
        return False


def is_frozen(process):
    """Return whether no thread can change a file: each stops only when its system call returns."""
    try:
        states = {psutil.Process(thread.id).status() for thread in process.threads()}
    except psutil.NoSuchProcess:
        return not is_alive(process)
    return states <= {psutil.STATUS_STOPPED, psutil.STATUS_ZOMBIE}


def read_until(consumer, last):
    values = []

    def has_last():
        messages = consumer.consume(100, 0.1)
        values.extend(message.value() for message in messages if not message.error())
        return last in values

    wait_until(has_last, f"{last} received")
    return values


@pytest.fixture
def start_host(tmp_path):
    clusters = []

    def start(shards):
        clusters.append(ClusterProcesses(tmp_path, 1, shards=shards))
        return Host(clusters[0].start().brokers[0], shards)

    yield start
    for cluster in clusters:
        cluster.stop()


@pytest.mark.parametrize("shards", [1, 2])
def test_running_consumer_resumes_at_each_truncation(start_host, shards):
    host = start_host(shards)
    stored = host.produce(b"kept", 3)
    partitions = [TopicPartition(TOPIC, 0, 0)]
    with host.consumer() as consumer:
        consumer.assign(partitions)
        assert read_until(consumer, stored[-1]) == stored
        for prefix in (b"first", b"second"):
            host.stop_syncing()
            lost = host.produce(b"lost", 10)
            assert read_until(consumer, lost[-1]) == lost
            consumer.pause(partitions)  # so that it never sees the shorter log
            host.cut_power()
            new = host.produce(prefix, 20)
            consumer.resume(partitions)
            assert read_until(consumer, new[-1]) == new
            stored += new
    with host.consumer() as consumer:
        consumer.assign(partitions)
        assert read_until(consumer, stored[-1]) == stored


def test_commit_that_outlives_its_records_leads_to_the_truncation(start_host):
    host = start_host(2)
    admin = AdminClient({"bootstrap.servers": host.broker.bootstrap})
    groups = admin.describe_consumer_groups([f"readers-{number}" for number in range(8)])
    group = next(name for name, described in groups.items() if described.result(30).coordinator.id == 0)
    kept = host.produce(b"kept", 3)
    host.stop_syncing()
    lost = host.produce(b"lost", 10)
    with host.consumer(group) as consumer:
        consumer.subscribe([TOPIC])
        assert read_until(consumer, lost[-1]) == kept + lost
        consumer.commit(asynchronous=False)
    host.cut_power()
    new = host.produce(b"new", 20)
    with host.consumer(group) as consumer:
        (commit,) = consumer.committed([TopicPartition(TOPIC, 0)], 30)
        assert (commit.offset, commit.leader_epoch) == (13, 0)
        # librdkafka checks the epoch of a seek, but not that of the offset at which an assignment starts.
        consumer.assign([TopicPartition(TOPIC, 0, 0)])
        assert read_until(consumer, new[-1]) == kept + new
        consumer.seek(commit)
        assert read_until(consumer, new[-1]) == new
