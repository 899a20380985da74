"""A broker on a completely full file system rejects produced records with the reason, and otherwise keeps working."""

import errno
import os
import signal
import subprocess
import time
from contextlib import suppress

import pytest
from confluent_kafka import Consumer, TopicPartition
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, NewTopic

from engine.storage.reserve import RESERVE_BYTES
from engine.wire.api_keys import ApiKey
from engine.wire.error_codes import ErrorCode
from engine.wire.records import build_batch
from tests.support.brokers.cluster import ClusterProcesses, create_topic
from tests.support.brokers.preallocation import wait_until_preallocated
from tests.support.clients.raw_kafka import RawKafka
from tests.support.waiting import wait_until

pytestmark = pytest.mark.integration

DISK_BYTES = 160 << 20
SECONDS = 60


@pytest.fixture
def small_disk(tmp_path):
    """Provide a small, separate file system."""
    path = tmp_path / "disk"
    path.mkdir()
    mounted = subprocess.run(
        ["mount", "-t", "tmpfs", "-o", f"size={DISK_BYTES}", "tmpfs", str(path)],
        capture_output=True,
        text=True,
        check=False,
    )
    if mounted.returncode:
        pytest.skip(f"file systems cannot be mounted here: {mounted.stderr.strip()}")
    yield path
    subprocess.run(["umount", "-l", str(path)], check=True)


def fill(path):
    """Fill the file system completely."""
    handle = os.open(path / "filler", os.O_WRONLY | os.O_CREAT | os.O_APPEND)
    size = 1 << 20
    while size:
        try:
            os.write(handle, bytes(size))
        except OSError as error:
            assert error.errno == errno.ENOSPC
            size //= 2
    os.close(handle)


def produce(bootstrap, topic, value):
    """Produce one record and return (error code, message)."""
    with RawKafka(bootstrap) as kafka:
        records = build_batch([(b"k", value)], timestamp_ms=int(time.time() * 1000))
        body = {
            "transactional_id": None,
            "acks": -1,
            "timeout_ms": 10_000,
            "topic_data": [{"name": topic, "partition_data": [{"index": 0, "records": bytes(records)}]}],
        }
        (answer,) = kafka.ask(ApiKey.PRODUCE, 9, body).responses[0].partition_responses
    return ErrorCode(answer.error_code), answer.error_message


def commit(broker, offset, times=1):
    """Commit an offset repeatedly, each time with the maximum metadata size."""
    consumer = Consumer({"log_level": 0, "bootstrap.servers": broker.bootstrap, "group.id": "g"})
    for _ in range(times):
        consumer.commit(offsets=[TopicPartition("kept", 0, offset, "x" * 4000)], asynchronous=False)
    consumer.close()


def committed(broker):
    consumer = Consumer({"log_level": 0, "bootstrap.servers": broker.bootstrap, "group.id": "g"})
    (results,) = consumer.committed([TopicPartition("kept", 0)], SECONDS)
    consumer.close()
    return results.offset


def set_config(admin, topic, name, value):
    entry = ConfigEntry(name, value, incremental_operation=AlterConfigOpType.SET)
    resource = ConfigResource(ConfigResource.Type.TOPIC, topic, incremental_configs=[entry])
    admin.incremental_alter_configs([resource])[resource].result(SECONDS)


def test_full_disk_rejects_only_produced_records(broker, small_disk):
    broker.settings["data_directory"] = str(small_disk / "data")
    broker.start()
    admin = AdminClient({"log_level": 0, "bootstrap.servers": broker.bootstrap})
    for topic in ("kept", "deleted"):
        admin.create_topics([NewTopic(topic, 1, 1)])[topic].result(SECONDS)
        assert produce(broker.bootstrap, topic, b"before") == (ErrorCode.NONE, None)
    commit(broker, 0)
    reserve = small_disk / "data" / "reserve"
    wait_until_preallocated(small_disk / "data")

    fill(small_disk)
    wait_until(lambda: "produce requests are rejected" in broker.text())
    code, message = produce(broker.bootstrap, "kept", b"refused")
    assert code is ErrorCode.KAFKA_STORAGE_ERROR
    assert "the broker's disk is full" in message
    commit(
        broker, 1, times=600
    )  # more than the first write-ahead file holds, which forces a second file and a checkpoint
    admin.create_topics([NewTopic("made", 1, 1)])["made"].result(SECONDS)
    admin.delete_topics(["deleted"])["deleted"].result(SECONDS)
    set_config(admin, "kept", "retention.ms", "86400000")
    mistyped = {"storage_min_free_bytes": 10**15}
    broker.admin("PUT", "/v1/cluster_config", {"upsert": mistyped, "remove": []})
    assert reserve.stat().st_size < RESERVE_BYTES

    broker.process.send_signal(signal.SIGKILL)
    broker.process.wait(SECONDS)
    fill(small_disk)
    logged = broker.text().count("produce requests are rejected")
    broker.start()
    wait_until(lambda: broker.text().count("produce requests are rejected") == logged + 1)
    admin = AdminClient({"log_level": 0, "bootstrap.servers": broker.bootstrap})
    assert {"kept", "made"} == set(admin.list_topics(timeout=SECONDS).topics) - {"__consumer_offsets"}
    assert committed(broker) == 1
    commit(broker, 0)
    assert broker.admin("GET", "/v1/cluster_config?key=storage_min_free_bytes") == mistyped
    assert produce(broker.bootstrap, "kept", b"refused")[0] is ErrorCode.KAFKA_STORAGE_ERROR

    (small_disk / "filler").unlink()
    assert produce(broker.bootstrap, "kept", b"refused")[0] is ErrorCode.KAFKA_STORAGE_ERROR
    broker.admin("PUT", "/v1/cluster_config", {"upsert": {"storage_min_free_bytes": 10 << 20}, "remove": []})
    wait_until(lambda: produce(broker.bootstrap, "kept", b"after") == (ErrorCode.NONE, None))
    wait_until(lambda: reserve.stat().st_size == RESERVE_BYTES)
    consumer = Consumer({"log_level": 0, "bootstrap.servers": broker.bootstrap, "group.id": "reader"})
    consumer.assign([TopicPartition("kept", 0, 0)])
    results = []
    wait_until(lambda: results.extend(consumer.consume(10, 0.2)) or len(results) >= 2)
    consumer.close()
    assert [message.value() for message in results] == [b"before", b"after"]
    assert broker.stop() == 0
    assert "Traceback" not in broker.text()


def test_producer_error_reports_full_follower_disks(tmp_path, small_disk):
    for name in ("node-1", "node-2"):
        (small_disk / name).mkdir()
        (tmp_path / name).symlink_to(small_disk / name)
    cluster = ClusterProcesses(tmp_path)
    leader = cluster.brokers[0]
    try:
        cluster.start()
        admin = AdminClient({"log_level": 0, "bootstrap.servers": cluster.bootstrap})
        admin.create_topics([NewTopic("kept", 1, 3)])["kept"].result(SECONDS)
        for follower in cluster.brokers[1:]:
            wait_until_preallocated(follower.data_directory)
        fill(small_disk)
        logged = []

        def gets_disk_full_error():  # first the leadership moves off the full disk
            code, message = produce(leader.bootstrap, "kept", b"refused")
            logged.append(message)
            return code is ErrorCode.KAFKA_STORAGE_ERROR

        wait_until(gets_disk_full_error)
        assert "the disks of brokers 1 and 2 are full: 1 of 3 replicas can accept records" in logged[-1]
        wait_until(lambda: "brokers with full disks: 1, 2" in leader.log())
        assert cluster.admin("/v1/cluster/health_overview")["high_disk_usage_nodes"] == [1, 2]
        (small_disk / "filler").unlink()
        wait_until(lambda: produce(leader.bootstrap, "kept", b"after") == (ErrorCode.NONE, None))
    finally:
        cluster.stop()


def test_shorter_retention_frees_every_replica_while_all_disks_are_full(tmp_path, small_disk):
    def stored_bytes():
        with suppress(FileNotFoundError):
            return sum(file.stat().st_size for file in small_disk.glob("**/kafka/expired/*/*.log"))

    subprocess.run(["mount", "-o", f"remount,size={3 * DISK_BYTES}", str(small_disk)], check=True)
    for name in ("node-0", "node-1", "node-2"):
        (small_disk / name).mkdir()
        (tmp_path / name).symlink_to(small_disk / name)
    with ClusterProcesses(tmp_path) as cluster:
        interval = {"upsert": {"log_compaction_interval_ms": 200}, "remove": []}
        cluster.admin("/v1/cluster_config", method="PUT", body=interval)
        create_topic(cluster, "expired", 1, {})
        brokers, value = cluster.brokers, bytes(500_000)
        wait_until(lambda: any(not produce(each.bootstrap, "expired", value)[0] for each in brokers))
        wait_until(lambda: stored_bytes() > 3 * len(value))
        wait_until(
            lambda: sum(file.stat().st_size for file in small_disk.glob("**/reserve")) == 3 * RESERVE_BYTES
        )
        wait_until(
            lambda: fill(small_disk) or all("produce requests are rejected" in each.log() for each in brokers)
        )
        admin = AdminClient({"log_level": 0, "bootstrap.servers": cluster.bootstrap})
        set_config(admin, "expired", "retention.ms", "1")
        wait_until(lambda: stored_bytes() == 0)
