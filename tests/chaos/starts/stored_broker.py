"""A single broker with every kind of stored state, which can be started from the same files again and again."""

import errno
import json
import shutil
import subprocess
import sys
import time
from contextlib import closing, suppress
from pathlib import Path
from typing import NamedTuple

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from engine.base.exit_codes import ExitCode
from tests.support.brokers.broker import BrokerFailed, BrokerProcess
from tests.support.brokers.registry import ask, record
from tests.support.data.snapshots import forget_origins
from tests.support.waiting import wait_until

PARTITIONS, COMMITTED, ARCHIVED = 4, 40, 60
FAULT_S = 2.0
"""How long a fault lasts once the broker is ready. Its loaders retry every second."""
TIERED = {
    "redpanda.remote.write": "true",
    "redpanda.remote.read": "true",
    "segment.bytes": "20000",
    "retention.local.target.bytes": "1",
}


class Fault(NamedTuple):
    point: str
    """A regular expression for the call and its path, in which N replaces each number."""
    kind: str = "lasting"
    """once: for each file, as the kernel reports a failed write-back; lasting; or all: every call from there on."""
    errno: int = errno.EIO

    @property
    def is_latent(self):
        """Whether it is a write-back error, which outlasts its cause until a sync reports it, even in a later process."""
        return self.kind == "once" and self.point.startswith("sync")


class StoredBroker:
    def __init__(self, directory, *, is_killed, environment=None):
        self._control, self._saved = directory / "control", directory / "saved"
        self._control.mkdir()
        self.bucket = directory / "broker" / "bucket"
        cluster = {
            "cloud_storage_enabled": True,
            "cloud_storage_bucket": f"file://{self.bucket}",
            "cloud_storage_segment_max_upload_interval_sec": 1,
            "cloud_storage_manifest_max_upload_interval_sec": 1,
            "log_compaction_interval_ms": 500,
            "group_topic_partitions": 1,
            "transaction_coordinator_partitions": 1,
        }
        self.process = BrokerProcess(
            directory / "broker",
            cluster=cluster,
            node={"crash_loop_limit": 5},
            registry={},
            environment=environment,
            prefix=(sys.executable, str(Path(__file__).with_name("failing_disk.py")), str(self._control)),
        )
        self._client = {"bootstrap.servers": self.process.bootstrap, "log_level": 0}
        with self.process:
            self._fill()
            if not is_killed:
                assert self.process.stop() == 0
        shutil.rmtree(self.process.data_directory / "cloud_storage_cache", ignore_errors=True)
        subprocess.run(["cp", "-a", "--sparse=always", self.process.directory, self._saved], check=True)
        forget_origins(self._saved)

    def _fill(self):
        admin = AdminClient(self._client)
        topics = [NewTopic("events", PARTITIONS), NewTopic("decided", 1), NewTopic("old", 1, config=TIERED)]
        for created in admin.create_topics(topics).values():
            created.result(60)
        self._produce("old", [bytes(1000)] * ARCHIVED, {"batch.size": 4000})
        wait_until(lambda: not any(self.process.data_directory.glob(f"kafka/old/*/{'0' * 20}.log")))
        assert ask(self.process.registry_url, "POST", "/subjects/s/versions", record("a"))[0] == 200
        producer = self._transactional()
        for value, end in (b"aborted", producer.abort_transaction), (b"open", lambda _timeout: None):
            producer.begin_transaction()
            producer.produce("decided", value)
            assert producer.flush(60) == 0
            end(60)
        self._produce("decided", [b"kept"])
        with closing(self._consumer()) as consumer:
            consumer.commit(offsets=[TopicPartition("events", 0, COMMITTED)], asynchronous=False)
        for partition in range(PARTITIONS):
            self._produce("events", [b"%d" % partition], partition=partition)

    def points(self):
        """Return the calls of an undisturbed start and its first use."""
        self.restore()
        with self.process:
            self.require_full_service()
        return sorted(set((self._control / "calls").read_text().splitlines()))

    def restore(self):
        for directory in self.process.directory, self._control:
            shutil.rmtree(directory)
        self._control.mkdir()
        subprocess.run(["cp", "-a", "--sparse=always", self._saved, self.process.directory], check=True)

    def inject(self, fault):
        """Restore the files, and return the one that keeps the fault active."""
        self.restore()
        switch = self._control / "fault"
        switch.write_text(json.dumps(fault._asdict()))
        return switch

    def start_with(self, fault):
        """Start under the fault, end it, and allow one more start. Return whether a call failed."""
        switch = self.inject(fault)
        try:
            self.start_and_use()
            if not fault.is_latent:
                switch.unlink()
            if (status := self.process.process.poll()) is not None:
                assert status == ExitCode.FAILED, (
                    "the service manager does not restart it, or it reports a bug"
                )
                self.process.start()
            if fault.is_latent:
                switch.unlink()
            self.require_full_service()
        finally:
            self.process.kill()
        return bool((self._control / "failed").read_text())

    def start_and_use(self):
        """Start the broker, which may exit or wait, and require that it returns no wrong result."""
        self.process.spawn()
        with suppress(BrokerFailed):
            self.process.wait_ready(20)
            deadline = time.monotonic() + FAULT_S
            ask(self.process.registry_url, "GET", "/mode", timeout_s=60)
            with closing(self._consumer()) as consumer:
                while time.monotonic() < deadline:
                    with suppress(KafkaException):
                        (found,) = consumer.committed([TopicPartition("events", 0)], 0.5)
                        assert found.error or found.offset == COMMITTED
                    consumer.poll(0.2)

    def require_full_service(self):
        self.process.wait_ready(60)
        # Before any request for a key, which would load its coordinator.
        wait_until(lambda: "transaction coordinator 0: loaded" in self.process.log(), "the transactions")
        assert self.committed() == COMMITTED
        for partition in range(PARTITIONS):
            self._produce("events", [b"new"], partition=partition)
        stored = [b"%d" % partition for partition in range(PARTITIONS)] + [b"new"] * PARTITIONS
        assert sorted(self._read("events", PARTITIONS, len(stored))) == stored
        self._transactional()  # aborts the open transaction, if the coordinator knows it
        assert self._read("decided", 1, 1) == [b"kept"]
        assert ask(self.process.registry_url, "GET", "/subjects") == (200, ["s"])
        assert len(self._read("old", 1, ARCHIVED)) == ARCHIVED
        before = set(self.bucket.rglob("*.log.*"))
        self._produce("old", [bytes(1000)] * 25, {"batch.size": 4000})
        wait_until(lambda: set(self.bucket.rglob("*.log.*")) - before, "an upload")
        wait_until(lambda: self.health()["is_healthy"], "health")

    def committed(self, timeout_s=60):
        with closing(self._consumer()) as consumer:
            return consumer.committed([TopicPartition("events", 0)], timeout_s)[0].offset

    def health(self):
        return ask(self.process.admin_url, "GET", "/v1/cluster/health_overview")[1]

    def _consumer(self):
        return Consumer(
            {**self._client, "group.id": "g", "enable.auto.commit": False, "fetch.wait.max.ms": 50}
        )

    def _transactional(self):
        producer = Producer({**self._client, "transactional.id": "t", "transaction.timeout.ms": 900_000})
        producer.init_transactions(60)
        return producer

    def _produce(self, topic, values, settings=None, partition=0):
        producer, errors = Producer({**self._client, "linger.ms": 0, **(settings or {})}), []
        for value in values:
            producer.produce(
                topic, value, partition=partition, on_delivery=lambda error, _: errors.append(error)
            )
        producer.flush(60)
        assert errors == [None] * len(values)

    def _read(self, topic, partitions, count):
        with closing(self._consumer()) as consumer:
            consumer.assign([TopicPartition(topic, index, 0) for index in range(partitions)])
            return [each.value() for each in consumer.consume(count, 60)]
