"""A real broker uploads its records unchanged to a directory bucket before deleting them locally."""

import json
import re
import subprocess
import sys
import urllib.request
from pathlib import Path

import pytest
from confluent_kafka import TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic, OffsetSpec

from tests.engine.tiered.broker_clients import value
from tests.engine.tiered.uploads import produce
from tests.support.brokers.broker import BrokerProcess
from tests.support.data.folder_bucket import FolderBucket
from tests.support.waiting import wait_until

pytestmark = pytest.mark.integration

pytest.importorskip("obstore")


def earliest(admin, topic):
    specs = {TopicPartition(topic, 0): OffsetSpec.earliest()}
    return next(iter(admin.list_offsets(specs).values())).result(30).offset


def test_records_are_in_the_bucket_before_they_leave_the_disk(tmp_path):
    bucket = FolderBucket(tmp_path / "bucket")
    with BrokerProcess(tmp_path / "broker", cluster=bucket.properties) as broker:
        admin = AdminClient({"bootstrap.servers": broker.bootstrap})
        config = {"redpanda.remote.write": "true", "segment.bytes": "10000", "retention.bytes": "30000"}
        admin.create_topics([NewTopic("t", 1, 1, config=config)])["t"].result(30)
        produce(broker, "t", range(1000))
        wait_until(lambda: bucket.end("t") == 1000, "all records are uploaded")
        wait_until(lambda: earliest(admin, "t") > 0, "old segments are deleted locally")
        wait_until(lambda: bucket.manifest("t").start_offset > 0, "old segments are deleted from the bucket")
        manifest = bucket.manifest("t")
        start = manifest.start_offset
        assert bucket.records(manifest) == {number: value(number) for number in range(start, 1000)}
        assert manifest.size_bytes >= 30_000

        with urllib.request.urlopen(f"{broker.admin_url}/public_metrics", timeout=60) as response:
            metrics = response.read().decode()
        uploaded = re.search(r"^redpanda_cloud_storage_uploaded_bytes\S* (\S+)$", metrics, re.MULTILINE)
        assert float(uploaded[1]) >= 100_000

        broker.kill()
        broker.start()
        produce(broker, "t", range(1000, 1500))
        wait_until(lambda: bucket.end("t") == 1500, "uploads resume after a crash")
        manifest = bucket.manifest("t")
        records = bucket.records(manifest)
        assert records == {number: value(number) for number in range(manifest.start_offset, 1500)}

        # The controller records a trim before the client gets its response.
        deleted = admin.delete_records([TopicPartition("t", 0, 1400)])
        assert next(iter(deleted.values())).result(30).low_watermark == 1400
        wait_until(lambda: bucket.manifest("t").start_offset == 1400, "the bucket's records begin there too")

        admin.delete_topics(["t"])["t"].result(30)
        left = lambda: [path for path in bucket.directory.glob("**/kafka/t/**/*") if path.is_file()]  # noqa: E731
        wait_until(lambda: not left(), "the deleted topic's objects are purged")

        # A compacted topic is uploaded, and uploaded again after compaction shrinks it.
        compacted = {
            "redpanda.remote.write": "true",
            "cleanup.policy": "compact",
            "segment.bytes": "10000",
            "min.cleanable.dirty.ratio": "0.1",
        }
        admin.create_topics([NewTopic("c", 1, 1, config=compacted)])["c"].result(30)
        produce(broker, "c", range(1000), keys=5)
        wait_until(
            lambda: bucket.end("c") == 1000 and bucket.manifest("c").size_bytes < 30_000,
            "compacted segments are uploaded again",
        )
        records = bucket.records(bucket.manifest("c"))
        assert {offset: records[offset] for offset in range(995, 1000)} == {
            number: value(number) for number in range(995, 1000)
        }

        # The objects are lost, and an operator resets the archive.
        command = [
            Path(sys.executable).with_name("rpk"),
            "cluster",
            "storage",
            "reset-archive",
            "--no-confirm",
        ]
        command += [
            "-X",
            f"admin.hosts={broker.admin_url.removeprefix('http://')}",
            "--format",
            "json",
            "c/0",
        ]

        given_up = []

        def is_reset():
            for path in bucket.directory.glob("**/kafka/c/**/*"):
                if path.is_file():  # an upload may have been in flight
                    path.unlink(missing_ok=True)
            actual = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)
            if actual.returncode == 0:
                given_up.extend(json.loads(actual.stdout)["partitions"])
            return given_up

        wait_until(is_reset, "the archive is reset")
        assert given_up == [{"topic": "c", "partition": 0, "lost_from": 0, "lost_upto": 0}]
        wait_until(lambda: bucket.end("c") == 1000, "the log is uploaded again")
