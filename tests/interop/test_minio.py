"""Tiered storage and a whole-cluster restore on a real MinIO server."""

import pytest

from tests.support.brokers.local_cluster import LocalCluster
from tests.support.brokers.registry import ask
from tests.support.external.minio import MINIO, minio_bucket

pytest.importorskip("obstore")
pytestmark = [
    pytest.mark.soak,
    pytest.mark.interop,
    pytest.mark.timeout(600),
    pytest.mark.skipif(MINIO is None, reason="MinIO is not installed"),
]

COUNT = 5000
RECORDS = [f"{number:0200d}" for number in range(COUNT)]
SHORT_INTERVALS = {
    "cloud_storage_segment_max_upload_interval_sec": 1,
    "cloud_storage_manifest_max_upload_interval_sec": 1,
    "log_compaction_interval_ms": 200,
    "cloud_storage_cluster_metadata_upload_interval_ms": 200,
}
TOPIC_CONFIG = (
    "redpanda.remote.write=true",
    "redpanda.remote.read=true",
    "segment.bytes=100000",
    "retention.local.target.bytes=100000",
)


@pytest.fixture
def start_cluster(tmp_path, request):
    """A function that starts a one-broker cluster. All of its clusters share one bucket."""

    def start(name):
        (tmp_path / name).mkdir()
        cluster = LocalCluster(tmp_path / name)
        request.addfinalizer(cluster.purge)
        settings = [f"{key}={value}" for key, value in (bucket | SHORT_INTERVALS).items()]
        cluster.start(1).rpk("cluster", "config", "set", *settings)
        return cluster

    with minio_bucket(tmp_path / "minio") as bucket:
        yield start


def consume(cluster):
    return cluster.rpk("topic", "consume", "events", "-o", ":end", "-f", "%v\n").stdout.split()


def test_tiered_topic_is_read_from_minio_and_restored_in_a_new_cluster(start_cluster):
    lost = start_cluster("lost")
    lost.rpk("security", "user", "create", "billing", "--password", "billing-secret")
    lost.rpk("topic", "create", "events", *(f"--topic-config={each}" for each in TOPIC_CONFIG))
    for half in (RECORDS[: COUNT // 2], RECORDS[COUNT // 2 :]):
        lost.rpk("topic", "produce", "events", "-z", "none", stdin="\n".join(half) + "\n")
    admin_url = f"http://{lost.admin(0)}"

    def is_tiered():
        _, status = ask(admin_url, "GET", "/v1/cloud_storage/status/events/0")
        return status.get("cloud_log_last_offset") == COUNT - 1 and status["local_log_start_offset"] > 0

    lost.wait(is_tiered, "all records are uploaded, and the oldest have left the disk")
    assert consume(lost) == RECORDS

    new = start_cluster("new")
    restore = ("cluster", "storage", "restore", "start")
    new.wait(lambda: "billing" in new.rpk(*restore, "--dry-run", expected=None).stdout, "the metadata backup")
    lost.rpk("container", "kill", "0")
    lost.purge()
    new.rpk(*restore, "--wait")
    assert "billing" in new.rpk("security", "user", "list").stdout
    new.rpk("topic", "produce", "events", stdin="after\n")
    assert consume(new) == [*RECORDS, "after"]
