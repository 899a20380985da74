"""A broker whose data directory and bucket can be moved, and the clients that tests of stored data need."""

import os
import time
from pathlib import Path

import requests
from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition
from confluent_kafka.admin import AdminClient

from tests.support.brokers.broker import ROOT, BrokerProcess
from tests.support.clients.raw_kafka import RawKafka, plain
from tests.support.ports import free_port
from tests.support.waiting import WAIT_SECONDS_MAX

BUCKET = "file:///proc/self/cwd/proc/bucket"
"""Iceberg metadata holds absolute locations. This one means `bucket` in the broker's directory, wherever that is.

The broker's workers start in `/`, so a `sitecustomize` module moves them to that directory. The second `proc` is a link
to it: a worker that stayed in `/` fails, instead of creating `/bucket`.
"""
PASSWORD = "a-long-password"
OBJECT_STORAGE = {"cloud_storage_enabled": True, "cloud_storage_bucket": BUCKET}


class StoredBroker(BrokerProcess):
    """A broker with `data` and `bucket` in `directory`. With `sasl`, a second listener requires authentication."""

    def __init__(self, directory: Path, cluster=None, *, checkout: Path = ROOT, sasl: bool = True) -> None:
        environment = {"PYTHONPATH": f"{checkout.resolve()}{os.pathsep}{directory / 'site'}"}
        if sasl:  # applies only to a new cluster; an upgraded one requires a login
            cluster = {"admin_api_require_auth": False, **(cluster or {})}
        super().__init__(directory, cluster=cluster, environment=environment, registry={})
        self.checkout = checkout
        self.bucket = directory / "bucket"
        self.bucket.mkdir(exist_ok=True)
        (directory / "proc").symlink_to(".")
        (directory / "site").mkdir()
        (directory / "site/sitecustomize.py").write_text(f"import os\nos.chdir({str(directory)!r})\n")
        self.sasl_port = free_port()
        if sasl:
            self.add_listener("sasl", self.sasl_port, "sasl")
            self.open_registry()

    def client_config(self, **more):
        """Return a librdkafka config; `_` in a keyword stands for a dot."""
        named = {name.replace("_", "."): value for name, value in more.items()}
        return {"bootstrap.servers": self.bootstrap, "log_level": 0, **named}

    def rpk_flags(self):
        return (
            "-X",
            f"brokers={self.bootstrap}",
            "-X",
            f"admin.hosts={self.address}:{self.admin_port}",
            "--timeout",
            "60s",
        )

    def admin_client(self) -> AdminClient:
        return AdminClient(self.client_config())

    def admin(self, method, path, **options):
        return _http_json(method, self.admin_url + path, **options)

    def registry(self, method, path, **options):
        return _http_json(method, self.registry_url + path, **options)

    def kafka_request(self, key, version, body):
        """Send a raw Kafka request, for APIs that librdkafka lacks."""
        with RawKafka(self.bootstrap, seconds=WAIT_SECONDS_MAX) as connection:
            return plain(connection.ask(key, version, body))

    def produce(self, topic, *records):
        """Write (key, value) pairs to partition 0, one batch per pair."""
        producer, errors = Producer(self.client_config(enable_idempotence=True, linger_ms=0)), []
        producer.list_topics(topic, WAIT_SECONDS_MAX)
        for key, value in records:
            producer.produce(
                topic, value, key, partition=0, on_delivery=lambda error, _: errors.append(error)
            )
            producer.flush(WAIT_SECONDS_MAX)
        assert errors == [None] * len(records)

    def read(self, *partitions):
        """Return all committed records, by (topic, partition)."""
        config = self.client_config(
            group_id="reader", enable_auto_commit=False, enable_partition_eof=True, fetch_wait_max_ms=10
        )
        consumer = Consumer(config | {"check.crcs": True, "isolation.level": "read_committed"})
        messages, unfinished = {name: [] for name in partitions}, set(partitions)
        deadline = time.monotonic() + WAIT_SECONDS_MAX
        try:
            consumer.assign([TopicPartition(*name, -2) for name in partitions])
            while unfinished:
                assert time.monotonic() < deadline, f"the end of {unfinished} was not reached"
                if (message := consumer.poll(0.1)) is None:
                    continue
                name = (message.topic(), message.partition())
                if message.error() is None:
                    messages[name].append(message)
                else:
                    assert message.error().code() == KafkaError._PARTITION_EOF, message.error()
                    unfinished.discard(name)
        finally:
            consumer.close()
        return messages

    def values(self, topic):
        """Return the record values of partition 0."""
        return [message.value() for message in self.read((topic, 0))[topic, 0]]


def results(futures):
    """Wait for the futures of an AdminClient call, and return their results."""
    return {name: future.result(WAIT_SECONDS_MAX) for name, future in futures.items()}


def _http_json(method, url, **options):
    response = requests.request(method, url, timeout=WAIT_SECONDS_MAX, **options)
    if response.status_code == 401:  # the SASL listener closes the Admin API too
        response = requests.request(
            method, url, timeout=WAIT_SECONDS_MAX, auth=("alice", PASSWORD), **options
        )
    assert response.ok, (method, url, response.status_code, response.text)
    return response.json() if response.content else None
