"""Tests of how `rpk doctor` and `rpk cluster health` report object storage faults and their recovery."""

import json

import pytest
from confluent_kafka.admin import AdminClient, NewTopic

from tests.engine.tiered.uploads import produce
from tests.support.brokers.cluster import ClusterProcesses
from tests.support.data.folder_bucket import FolderBucket
from tests.support.waiting import wait_until

pytestmark = pytest.mark.integration

pytest.importorskip("obstore")


def test_doctor_and_health_report_bucket_faults_until_fixed(tmp_path, invoke):
    """The bucket is first a separate directory per broker, then a shared one that fails in several ways."""
    bucket = FolderBucket(tmp_path / "bucket")
    # Each broker has its own working directory, so this URL resolves differently on each.
    properties = {
        **bucket.properties,
        "cloud_storage_bucket": "file:///proc/self/cwd/bucket",
        "default_topic_replications": 1,
    }
    cluster = ClusterProcesses(tmp_path, 2, cluster=properties)
    try:
        cluster.start()
        hosts = ",".join(broker.admin_url.removeprefix("http://") for broker in cluster.brokers)
        at = ("-X", f"brokers={cluster.bootstrap}", "-X", f"admin.hosts={hosts}")

        def doctor():
            result = invoke("doctor", "--format", "json", *at)
            findings = json.loads(result.stdout)["findings"]
            return [each for each in findings if each["area"] == "object storage"]

        wait_until(lambda: cluster.admin("/v1/cluster/health_overview")["is_healthy"], "both are there")
        (findings,) = doctor()
        assert "sees a different directory as the bucket" in findings["finding"]
        assert "mount the same shared directory" in findings["fix"]

        changed = invoke(
            "cluster", "config", "set", "cloud_storage_bucket", f"file://{bucket.directory}", *at
        )
        assert changed.status == 0, changed
        wait_until(lambda: not doctor(), "one folder is fine")
        admin = AdminClient({"bootstrap.servers": cluster.bootstrap})
        admin.create_topics([NewTopic("t", 1, 1, config={"redpanda.remote.write": "true"})])["t"].result(30)
        produce(cluster, "t", range(100))
        wait_until(lambda: bucket.end("t") == 100, "all are uploaded")

        away = bucket.directory.rename(tmp_path / "away")
        bucket.directory.touch()  # replace the mount point with a regular file
        produce(cluster, "t", range(100))
        wait_until(lambda: len(doctor()) == 2, "an answer from before is no longer repeated")
        folder, waiting = doctor()
        assert "the bucket directory is not usable" in folder["finding"]
        assert "1 partition pending upload" in waiting["finding"]
        assert "t/0" in waiting["evidence"]
        health = invoke("cluster", "health", *at)
        assert health.status == 0
        assert "cannot be used" in health.stdout
        assert "mount the directory" in health.stderr

        bucket.directory.unlink()
        away.rename(bucket.directory)
        wait_until(lambda: not doctor(), "it is mounted again, and nothing of the fault is left")
        for path in bucket.directory.glob("*/meta/kafka/t/0_*/manifest.json.*"):
            path.unlink()
        wait_until(
            lambda: [each["evidence"] for each in doctor() if "manifests" in each["finding"]] == ["t/0"]
        )
    finally:
        cluster.stop()
