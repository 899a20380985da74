"""Tests a rolling migration of a live group from the classic to the consumer protocol and back.

No partition may have two owners at once, and every record must be consumed exactly once.
"""

import subprocess
import threading
import time
from collections import Counter

import pytest
from confluent_kafka import Consumer, ConsumerGroupTopicPartitions, Producer
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, NewTopic

PARTITIONS = 6
TIMEOUT_SECONDS = 60
CLASSIC = {"heartbeat.interval.ms": 500, "session.timeout.ms": 10_000}

pytestmark = [pytest.mark.interop, pytest.mark.timeout(300)]


class OwnershipTracker:
    """The current owner of each partition, the records consumed, and any double assignments."""

    def __init__(self):
        self.owners = {}
        self.read = Counter()
        self.violations = []
        self._lock = threading.Lock()

    def assigned(self, name, partition):
        with self._lock:
            if (owner := self.owners.get(partition)) is not None:
                self.violations.append(f"{partition} was given to {name} while {owner} had it")
            self.owners[partition] = name

    def revoked(self, name, partition):
        with self._lock:
            if self.owners.get(partition) == name:
                del self.owners[partition]

    def assignment_sizes(self):
        return sorted(Counter(self.owners.values()).values())


class LibrdkafkaMember(threading.Thread):
    """A group member that uses librdkafka."""

    def __init__(self, tracker, name, bootstrap, topic, protocol):
        super().__init__(daemon=True)
        self.tracker, self.name = tracker, name
        self.ended = threading.Event()
        self.consumer = Consumer(
            {
                "bootstrap.servers": bootstrap,
                "group.id": topic,
                "group.protocol": protocol,
                "auto.offset.reset": "earliest",
                "auto.commit.interval.ms": 500,
                **(CLASSIC if protocol == "classic" else {}),
            }
        )
        self.consumer.subscribe(
            [topic], on_assign=self.on_assign, on_revoke=self.on_revoke, on_lost=self.on_revoke
        )
        self.start()

    def on_assign(self, _consumer, partitions):
        for item in partitions:
            self.tracker.assigned(self.name, item.partition)

    def on_revoke(self, _consumer, partitions):
        for item in partitions:
            self.tracker.revoked(self.name, item.partition)

    def run(self):
        while not self.ended.is_set():
            message = self.consumer.poll(0.1)
            if message is not None and message.error() is None:
                self.tracker.read[message.value().decode()] += 1
        self.consumer.close()

    def stop(self):
        self.ended.set()
        self.join(TIMEOUT_SECONDS)


class JavaMember(threading.Thread):
    """A group member that runs the Java client in a subprocess."""

    def __init__(self, tracker, name, bootstrap, topic, protocol, java):
        super().__init__(daemon=True)
        self.tracker, self.name = tracker, name
        settings = [f"group.protocol={protocol}"]
        if protocol == "classic":
            settings += [f"{name}={value}" for name, value in CLASSIC.items()]
        self.process = subprocess.Popen(
            [*java, "GroupMember", bootstrap, topic, topic, *settings],
            stdout=subprocess.PIPE,
            text=True,
        )
        self.start()

    def run(self):
        for line in self.process.stdout:
            event, _, value = line.strip().partition(" ")
            if event == "read":
                self.tracker.read[value] += 1
            elif event == "given":
                self.tracker.assigned(self.name, int(value))
            elif event in ("back", "lost"):
                self.tracker.revoked(self.name, int(value))

    def stop(self):
        self.process.terminate()
        self.process.wait(TIMEOUT_SECONDS)
        self.join(TIMEOUT_SECONDS)
        self.process.stdout.close()


def test_rolling_protocol_upgrade_and_downgrade_keep_exclusive_ownership(
    bundled_bootstrap, topic, java_client
):
    bootstrap = bundled_bootstrap
    admin = AdminClient({"bootstrap.servers": bootstrap, "log_level": 0})
    admin.create_topics([NewTopic(topic, PARTITIONS, 1)])[topic].result(30)
    fast_heartbeat = ConfigEntry(
        "consumer.heartbeat.interval.ms", "500", incremental_operation=AlterConfigOpType.SET
    )
    group = ConfigResource(ConfigResource.Type.GROUP, topic, incremental_configs=[fast_heartbeat])
    admin.incremental_alter_configs([group])[group].result(30)
    producer = Producer({"bootstrap.servers": bootstrap, "enable.idempotence": True})
    tracker, sent = OwnershipTracker(), 0

    def member(kind, number, protocol):
        name = f"{kind.__name__} {number} {protocol}"
        more = (java_client,) if kind is JavaMember else ()
        return kind(tracker, name, bootstrap, topic, protocol, *more)

    def settled():
        nonlocal sent
        deadline = time.monotonic() + TIMEOUT_SECONDS
        while tracker.assignment_sizes() != [3, 3]:
            assert time.monotonic() < deadline, (tracker.owners, tracker.violations)
            time.sleep(0.05)
        for number in range(sent, sent + 60):
            producer.produce(topic, str(number), partition=number % PARTITIONS)
        sent += 60
        assert producer.flush(30) == 0
        while len(tracker.read) < sent or committed() < sent:
            assert time.monotonic() < deadline, (len(tracker.read), sent, tracker.owners)
            time.sleep(0.05)

    def committed():
        request = ConsumerGroupTopicPartitions(topic)
        offsets = admin.list_consumer_group_offsets([request])[topic].result(30)
        return sum(max(item.offset, 0) for item in offsets.topic_partitions)

    def type_of_group():
        return {item.group_id: item.type.name for item in admin.list_consumer_groups().result(30).valid}[
            topic
        ]

    kinds = (LibrdkafkaMember, JavaMember)
    members = [member(kind, at, "classic") for at, kind in enumerate(kinds)]
    try:
        settled()
        assert type_of_group() == "CLASSIC"
        for protocol in ("consumer", "classic"):
            for at, kind in enumerate(kinds):
                members[at].stop()
                members[at] = member(kind, at, protocol)
                settled()
            assert type_of_group() == protocol.upper()
    finally:
        for item in members:
            item.stop()
    assert tracker.violations == []
    assert set(tracker.read) == set(map(str, range(sent)))
    assert tracker.read.total() == sent, "offsets were committed and kept"
