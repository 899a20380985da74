"""Helpers that deploy transforms on real brokers through the Admin API, and produce to and consume from their
topics.
"""

import json
import time
import urllib.error
import urllib.request
from contextlib import closing, suppress
from pathlib import Path

from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition
from confluent_kafka.admin import (
    AdminClient,
    AlterConfigOpType,
    ConfigEntry,
    ConfigResource,
    NewPartitions,
    NewTopic,
)

from tests.support.waiting import WAIT_SECONDS_MAX

IDENTITY = "export default (record) => record\n"


class Transforms:
    """A transform test client for a cluster of `BrokerProcess` brokers."""

    def __init__(self, *brokers):
        self.brokers = brokers
        self.bootstrap = ",".join(broker.bootstrap for broker in brokers)
        self._admin = AdminClient({"bootstrap.servers": self.bootstrap})

    def create(self, *topics, partitions=1, replicas=1, **configs):
        """Create topics."""
        new = [
            NewTopic(
                topic,
                partitions,
                replicas,
                config={key.replace("_", "."): str(value) for key, value in configs.items()},
            )
            for topic in topics
        ]
        for future in self._admin.create_topics(new).values():
            future.result()

    def grow(self, topic, partitions):
        """Raise a topic's partition count to `partitions`."""
        self._admin.create_partitions([NewPartitions(topic, partitions)])[topic].result()

    def configure(self, topic, **configs):
        """Change configs of a topic."""
        entries = [
            ConfigEntry(key.replace("_", "."), str(value), incremental_operation=AlterConfigOpType.SET)
            for key, value in configs.items()
        ]
        resource = ConfigResource(ConfigResource.Type.TOPIC, topic, incremental_configs=entries)
        for future in self._admin.incremental_alter_configs([resource]).values():
            future.result()

    def call(self, method, path="", body=None, at=0):
        """Send a request under /v1/transform to broker `at` and return (status, body)."""
        data = body if isinstance(body, bytes | None) else json.dumps(body).encode()
        request = urllib.request.Request(
            f"{self.brokers[at].admin_url}/v1/transform{path}", method=method, data=data
        )
        try:
            with urllib.request.urlopen(request, timeout=WAIT_SECONDS_MAX) as response:
                status, text = response.status, response.read()
        except urllib.error.HTTPError as error:
            status, text = error.code, error.read()
        return status, json.loads(text) if text else None

    def deploy(self, name, source=IDENTITY, *outputs, topic="in", at=0, **fields):
        """Deploy a transform that reads from the start of `topic`, and return (status, body). The code is
        JavaScript unless `file_name` is given.
        """
        head = {
            "name": name,
            "input_topic": topic,
            "output_topics": list(outputs) or ["out"],
            "offset": {"format": "from_start", "value": 0},
            "file_name": "code.js",
            **fields,
        }
        code = source if isinstance(source, bytes) else source.encode()
        return self.call("POST", "/deploy", json.dumps(head).encode() + code, at)

    def listed(self, name, at=0):
        """Return the transform's entry in the list of transforms, or None."""
        return next((each for each in self.call("GET", at=at)[1] if each["name"] == name), None)

    def produce(self, topic, values, partition=0, **more):
        """Produce values to one partition and wait for their acknowledgement."""
        producer = Producer({"bootstrap.servers": self.bootstrap, "enable.idempotence": True, "linger.ms": 5})
        failures = []
        for value in values:
            producer.produce(
                topic,
                value,
                partition=partition,
                on_delivery=lambda error, _: failures.append(error) if error else None,
                **more,
            )
            producer.poll(0)
        assert not producer.flush(WAIT_SECONDS_MAX)
        assert not failures, failures[:3]

    def messages(self, topic, count, partition=0):
        """Return the first `count` messages of a partition, or fewer on timeout."""
        consumer = Consumer(
            {"bootstrap.servers": self.bootstrap, "group.id": "unused", "enable.auto.commit": False}
        )
        try:
            consumer.assign([TopicPartition(topic, partition, 0)])
            received = []
            deadline = time.monotonic() + WAIT_SECONDS_MAX
            while len(received) < count and time.monotonic() < deadline:
                received += [
                    each for each in consumer.consume(count - len(received), 0.2) if each.error() is None
                ]
            return received
        finally:
            consumer.close()

    def all_messages(self, topic):
        """Return the messages that the topic's first partition holds now; none if the topic does not exist yet."""
        settings = {"group.id": "unused", "enable.auto.commit": False, "enable.partition.eof": True}
        with closing(Consumer({"bootstrap.servers": self.bootstrap, **settings})) as consumer:
            if topic not in consumer.list_topics(timeout=WAIT_SECONDS_MAX).topics:
                return []
            consumer.assign([TopicPartition(topic, 0, 0)])
            received = []
            while (message := consumer.poll(WAIT_SECONDS_MAX)).error() is None:
                received.append(message)
            assert message.error().code() == KafkaError._PARTITION_EOF
            return received

    def values(self, topic, count, partition=0):
        """Return the decoded values of the first `count` messages of a partition."""
        return [each.value().decode() for each in self.messages(topic, count, partition)]

    def wait(self, condition, description):
        """Poll `condition()` and return its first true result."""
        deadline = time.monotonic() + WAIT_SECONDS_MAX
        while not (result := condition()):
            assert time.monotonic() < deadline, description
            time.sleep(0.05)
        return result


def worker_processes(*brokers):
    """Return the PIDs of the brokers' transform workers, and those of the processes that fork them."""
    parents = {}
    for entry in Path("/proc").iterdir():
        with suppress(OSError, ValueError):
            if entry.name.isdigit() and b"engine.transforms.worker" in (entry / "cmdline").read_bytes():
                parent = int((entry / "stat").read_text().rpartition(")")[2].split()[1])
                parents[int(entry.name)] = parent
    fork_servers = {each for each, parent in parents.items() if parent in {broker.pid for broker in brokers}}
    return {each for each, parent in parents.items() if parent in fork_servers}, fork_servers
