"""Every generated alert fires for its fault on real brokers, without unrelated pages, and then clears."""

import os
import shutil
import signal
import subprocess
import sys
import time
from pathlib import Path

import pytest
import yaml
from confluent_kafka import ConsumerGroupTopicPartitions, Producer, TopicPartition
from confluent_kafka.admin import AdminClient

from rpk.generate.alerts import ALERTS
from tests.support.alert_replay import Recording
from tests.support.brokers.broker import BrokerProcess
from tests.support.brokers.cluster import ClusterProcesses, create_topic
from tests.support.brokers.preallocation import wait_until_preallocated
from tests.support.data.authority import DAY, SERVER, Authority
from tests.support.prometheus import find_promtool
from tests.support.waiting import wait_until

MIB = 1 << 20
FAULTS = "/v1/debug/faults"
LEADERLESS = "redpanda_cluster_unavailable_partitions"
BEHIND = "redpanda_kafka_under_replicated_replicas"
COVERED = set()


def fires(*alerts):
    """Mark a soak test whose recording must show each of `alerts` silent, firing, and silent again."""
    COVERED.update(alerts)
    parametrize = pytest.mark.parametrize("alerts", [alerts], ids=["+".join(alerts)])
    return lambda test: pytest.mark.soak(pytest.mark.integration(parametrize(test)))


def test_every_alert_has_a_fault():
    assert {alert.name for alert in ALERTS} == COVERED


@pytest.fixture
def record(alerts, invoke, tmp_path):
    """A function that starts a recording of healthy brokers."""
    promtool, rules = find_promtool(), tmp_path / "rules.yaml"
    rules.write_text(invoke("generate", "alert-rules").stdout)
    return lambda *brokers: Recording(brokers, alerts, promtool, rules)


@pytest.fixture
def rpk(invoke):
    def run(broker, *args):
        admin = f"admin.hosts={broker.address}:{broker.admin_port}"
        result = invoke(*args, "-X", f"brokers={broker.bootstrap}", "-X", admin)
        assert result.status == 0, result

    return run


def developer_cluster(directory, count, **properties):
    cluster = ClusterProcesses(directory, count, cluster=properties)
    for broker in cluster.brokers:
        document = yaml.safe_load(broker.config_path.read_text())
        document["redpanda"]["developer_mode"] = True
        broker.config_path.write_text(yaml.safe_dump(document))
    return cluster


@pytest.fixture
def cluster(tmp_path):
    with developer_cluster(tmp_path, 3, aggregate_metrics=True, enable_leader_balancer=False) as cluster:
        create_topic(cluster, "t", 6, {})
        wait_healthy(cluster)
        yield cluster


@pytest.fixture
def broker(tmp_path, rpk):
    with BrokerProcess(tmp_path / "broker") as broker:
        rpk(broker, "topic", "create", "t")
        yield broker


def wait_healthy(cluster):
    for at in range(len(cluster.brokers)):
        cluster.wait_healthy(at=at)


def produce(producer, count=1):
    for _ in range(count):
        producer.produce("t", b"v")
    assert producer.flush(60) == 0


@fires("ReplicasBehind", "LastingCondition", "NoController")
def test_network_partition(cluster, record):
    recording = record(*cluster.brokers)
    cluster.admin(f"{FAULTS}/partition", at=2, method="PUT", body={})
    wait_until(lambda: recording.values(LEADERLESS) == [0] and sum(recording.values(BEHIND)[:2]) == 6)
    recording.expect("ReplicasBehind", "LastingCondition")
    cluster.admin(f"{FAULTS}/partition", at=1, method="PUT", body={})
    wait_until(lambda: recording.values(LEADERLESS) == [])
    recording.expect("ReplicasBehind", "LastingCondition", "NoController")
    for at in (1, 2):
        cluster.admin(f"{FAULTS}/partition", at=at, method="DELETE")
    wait_healthy(cluster)
    wait_until(lambda: not any(recording.values("redpanda_active_conditions") + recording.values(BEHIND)))
    recording.assert_cleared()


@fires("BrokerDown", "ReplicasBehind", "NoController")
def test_killed_brokers(cluster, record):
    recording = record(*cluster.brokers)
    cluster.brokers[2].kill()
    wait_until(lambda: sum(recording.values(BEHIND)) == 6 and recording.values(LEADERLESS) == [0])
    recording.expect("BrokerDown", "ReplicasBehind")
    cluster.brokers[1].kill()
    wait_until(lambda: recording.values(LEADERLESS) == [])
    recording.expect("BrokerDown", "ReplicasBehind", "NoController")
    for broker in cluster.brokers[1:]:
        broker.start()
    wait_healthy(cluster)
    wait_until(lambda: not any(recording.values(BEHIND)))
    recording.assert_cleared()


@fires("PartitionsWithoutLeader")
def test_killed_only_replica(cluster, record, rpk):
    rpk(cluster.brokers[0], "topic", "create", "single", "-p", "3", "-r", "1")
    wait_healthy(cluster)
    recording = record(*cluster.brokers)
    cluster.brokers[2].kill()
    wait_until(lambda: recording.values(LEADERLESS) == [1] and sum(recording.values(BEHIND)) >= 6)
    recording.expect("BrokerDown", "ReplicasBehind", "PartitionsWithoutLeader")
    cluster.brokers[2].start()
    wait_healthy(cluster)
    wait_until(lambda: not any(recording.values(BEHIND) + recording.values(LEADERLESS)))
    recording.assert_cleared()


@fires("ShardDown")
def test_frozen_shard(tmp_path, record):
    with ClusterProcesses(tmp_path, 1, shards=2) as cluster:
        cluster.wait_healthy(brokers=2)
        (host,) = cluster.brokers
        recording = record(host)
        shard = int(Path(f"/proc/{host.pid}/task/{host.pid}/children").read_text().split()[-1])
        os.kill(shard, signal.SIGSTOP)
        try:
            recording.expect("ShardDown", scrapes=1)
        finally:
            os.kill(shard, signal.SIGCONT)
        cluster.wait_healthy(brokers=2)
        recording.assert_cleared()


@fires("BrokerRestarts")
def test_crash_loop(broker, record):
    recording = record(broker)
    for _ in range(3):
        # A restart is visible only if the uptime was above that of a broker that has just started.
        (at_start,) = recording.values("redpanda_application_uptime_seconds_total")
        time.sleep(at_start + 1)
        recording.scrape()
        broker.kill()
        broker.start()
        recording.scrape()
    recording.expect("BrokerRestarts", scrapes=1)
    recording.assert_cleared(scrapes=11)


@fires("TransactionHangs")
def test_transaction_beyond_the_maximum_timeout(tmp_path, record, rpk):
    """Staged: the maximum timeout is lowered under an open transaction, and the five-minute margin is removed."""
    without_margin = (
        "import runpy, sys, engine.admin.services.samples as samples; samples.HANGING_AFTER_MS = 0; "
        "del sys.argv[1:4]; runpy.run_module('engine.node', run_name='__main__')"
    )
    with BrokerProcess(tmp_path / "broker", prefix=(sys.executable, "-c", without_margin)) as broker:
        producer = Producer({"bootstrap.servers": broker.bootstrap, "transactional.id": "old"})
        producer.init_transactions(60)
        producer.begin_transaction()
        produce(producer)
        recording = record(broker)
        rpk(broker, "cluster", "config", "set", "transaction_max_timeout_ms", "1000")
        wait_until(lambda: recording.values("redpanda_kafka_hanging_transactions") == [1])
        recording.expect("TransactionHangs")
        producer.abort_transaction(60)
        recording.assert_cleared()


@pytest.fixture
def small_disk(tmp_path):
    disk = tmp_path / "disk"
    disk.mkdir()
    if subprocess.run(["mount", "-t", "tmpfs", "-o", "size=400m", "tmpfs", disk], check=False).returncode:
        pytest.skip("mounts a small tmpfs, which needs root")
    yield disk
    subprocess.run(["umount", "--lazy", disk], check=True)


@fires("DiskFullTomorrow", "DiskLow", "DiskFull", "CriticalCondition")
def test_filling_disk(small_disk, record):
    with BrokerProcess(small_disk) as broker, (small_disk / "filler").open("wb") as filler:
        wait_until_preallocated(broker.data_directory)
        recording = record(broker)

        def leave_free(mib):
            size = os.fstat(filler.fileno()).st_size + shutil.disk_usage(small_disk).free - mib * MIB
            filler.truncate(size)
            os.posix_fallocate(filler.fileno(), 0, size)
            wait_until(lambda: round(recording.values("redpanda_storage_disk_free_bytes")[0] / MIB) == mib)

        leave_free(100)
        recording.expect("DiskFullTomorrow", minutes=15)
        leave_free(15)
        recording.expect("DiskFullTomorrow", "DiskLow")
        leave_free(5)
        recording.expect("DiskFullTomorrow", "DiskFull", "CriticalCondition")
        leave_free(200)
        recording.assert_cleared(minutes=15)


@fires("CertificateEnds", "CertificateEndsNow")
def test_expiring_certificate(tmp_path, record):
    authority = Authority()

    def issue(days):
        return authority.issue(tmp_path, "CN=broker", "localhost", usages=(SERVER,), valid_for=days * DAY)

    def restart_with(days):
        broker.stop()
        issue(days)
        broker.start()

    certificate, key = issue(365)
    tls = {"enabled": True, "cert_file": str(certificate), "key_file": str(key)}
    with BrokerProcess(tmp_path / "broker", node={"kafka_api_tls": [tls]}) as broker:
        recording = record(broker)
        restart_with(10)
        recording.expect("CertificateEnds", minutes=15)
        restart_with(1)
        recording.expect("CertificateEnds", "CertificateEndsNow")
        restart_with(365)
        recording.assert_cleared()


@fires("GroupFallsBehind")
def test_stopped_consumer(broker, record, rpk):
    producer = Producer({"bootstrap.servers": broker.bootstrap})
    produce(producer)
    rpk(broker, "topic", "consume", "t", "-g", "g", "-n", "1")
    recording = record(broker)
    recording.expect("GroupFallsBehind", load=lambda: produce(producer, 2000))
    rpk(broker, "group", "seek", "g", "--to", "end", "--yes")
    recording.assert_cleared()


@fires("SlowDisk", "SlowProduce")
def test_slow_disk(tmp_path, record):
    with developer_cluster(tmp_path, 1) as cluster:
        producer = Producer({"bootstrap.servers": cluster.bootstrap})
        produce(producer)
        recording = record(*cluster.brokers)
        cluster.admin(f"{FAULTS}/slow_disk", method="PUT", body={"delay_ms": 1100})
        recording.expect("SlowDisk", "SlowProduce", scrapes=4, load=lambda: produce(producer))
        cluster.admin(f"{FAULTS}/slow_disk", method="DELETE")
        recording.assert_cleared(load=lambda: produce(producer))


@fires("BrokerStalls")
def test_cpu_starvation(broker, record):
    def starve():
        broker.signal(signal.SIGSTOP)
        time.sleep(0.6)
        broker.signal(signal.SIGCONT)

    recording = record(broker)
    recording.expect("BrokerStalls", load=starve)
    recording.assert_cleared()


@fires("MemoryLow")
def test_too_little_memory(tmp_path, record, rpk):
    """The broker restarts with a limit too low for its groups' offset metadata."""

    def restart_with(mib):
        broker.stop()
        broker.arguments = (f"--memory={mib}M",)
        broker.start()
        wait_until(lambda: len(recording.values("redpanda_kafka_consumer_group_topics")) == groups)

    groups = 130
    properties = {"enable_consumer_group_metrics": ["group"], "aggregate_metrics": True}
    with BrokerProcess(tmp_path / "broker", cluster=properties, forkable=False) as broker:
        rpk(broker, "topic", "create", "t", "-p", "100")
        recording = record(broker)
        admin = AdminClient({"bootstrap.servers": broker.bootstrap})
        offsets = [TopicPartition("t", index, 0, metadata="m" * 4000) for index in range(100)]
        for group in map(str, range(groups)):
            admin.alter_consumer_group_offsets([ConsumerGroupTopicPartitions(group, offsets)])[group].result(
                60
            )
        restart_with(128)
        recording.expect("MemoryLow")
        restart_with(1024)
        recording.assert_cleared()


@fires("TransformFails")
def test_failing_transform(broker, record, rpk, tmp_path):
    def deploy(statement):
        script = tmp_path / "mask.py"
        script.write_text(f"def transform(record):\n    {statement}\n")
        rpk(broker, "transform", "deploy", str(script), "-i", "t", "-o", "out")

    rpk(broker, "topic", "create", "out")
    deploy("raise ValueError")
    recording = record(broker)
    wait_until(lambda: recording.values("redpanda_transform_failures") == [0])
    recording.scrape()
    produce(Producer({"bootstrap.servers": broker.bootstrap}))
    wait_until(lambda: any(recording.values("redpanda_transform_failures")))
    recording.expect("TransformFails", scrapes=3)
    deploy("return record")
    wait_until(lambda: any(recording.values("redpanda_transform_write_bytes")))
    recording.assert_cleared()
