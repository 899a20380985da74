"""Tests that a three-broker cluster under load loses no records through kills, pauses, restarts and decommissioning."""

import signal
import subprocess
import sys
import time

import pytest
from confluent_kafka import OFFSET_END, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from tests.chaos.compacted import FAST_COMPACTION, CompactedLoad
from tests.chaos.history import Load, check_load
from tests.support.brokers.cluster import ClusterProcesses

PARTITIONS = 6
FAILOVER_SECONDS_MAX = 20.0
"""Timeout that detects a hang; not a performance target."""

pytestmark = [pytest.mark.chaos, pytest.mark.xdist_group("chaos"), pytest.mark.timeout(240)]


@pytest.fixture
def cluster(tmp_path):
    processes = ClusterProcesses(
        tmp_path, cluster={**FAST_COMPACTION, "transaction_coordinator_partitions": 3}
    )
    try:
        yield processes.start()
    finally:
        processes.stop()


def topic(cluster, name="load"):
    client = AdminClient({"bootstrap.servers": cluster.bootstrap})
    client.create_topics([NewTopic(name, PARTITIONS, 3)])[name].result(20)
    return name


def verify(cluster, load):
    check_load(cluster.bootstrap, load)
    for broker in cluster.brokers:
        assert "Traceback" not in broker.log_path.read_text(errors="replace")


def test_killing_each_broker_in_turn_loses_nothing(cluster):
    def outage(at, meanwhile=lambda: None):
        load.wait_for_progress(200)
        cluster.brokers[at].kill()
        load.wait_for_progress(200, FAILOVER_SECONDS_MAX)
        meanwhile()
        cluster.brokers[at].start()
        cluster.wait_healthy(at=at)

    with Load(cluster.bootstrap, topic(cluster), PARTITIONS) as load:
        outage(0)
        # Only one outage has transactions, because their failover takes seconds.
        with CompactedLoad(cluster) as compacted:
            compacted.wait_for_commits()
            outage(1, compacted.outlast_compaction)
            compacted.wait_for_purged_tombstones()
            assert compacted.finish() == {}
        outage(2)
        load.wait_for_progress(100)
    verify(cluster, load)


@pytest.mark.soak
def test_cluster_fails_over_from_a_paused_broker_which_then_rejoins(cluster):
    other = topic(cluster, "other")
    with Load(cluster.bootstrap, topic(cluster), PARTITIONS) as load:
        load.wait_for_progress(200)
        cluster.brokers[0].signal(signal.SIGSTOP)
        time.sleep(6)
        # Use a new producer: the load's clients may wait on the paused broker until their requests time out.
        acked = []
        producer = Producer({"bootstrap.servers": cluster.bootstrap, "log_level": 0})
        for partition in range(PARTITIONS):
            producer.produce(
                other, b"x", partition=partition, on_delivery=lambda error, _: acked.append(error)
            )
        producer.flush(FAILOVER_SECONDS_MAX)
        assert acked == [None] * PARTITIONS
        cluster.brokers[0].signal(signal.SIGCONT)
        load.wait_for_progress(200)
        cluster.wait_healthy(at=0)
    verify(cluster, load)


def test_rolling_restart_in_maintenance_mode(cluster):
    with Load(cluster.bootstrap, topic(cluster), PARTITIONS) as load:
        for at, broker in enumerate(cluster.brokers):
            load.wait_for_progress(100)
            other = (at + 1) % 3
            cluster.admin(f"/v1/brokers/{at}/maintenance", at=other, method="PUT")
            deadline = time.monotonic() + 20
            while not drained(cluster, at, via=other):
                assert time.monotonic() < deadline
                time.sleep(0.05)
            assert broker.stop() == 0
            load.wait_for_progress(100, FAILOVER_SECONDS_MAX)
            broker.start()
            cluster.admin(f"/v1/brokers/{at}/maintenance", at=other, method="DELETE")
            cluster.wait_healthy(at=other)
    verify(cluster, load)


def drained(cluster, node_id, *, via):
    brokers = cluster.admin("/v1/brokers", at=via)
    (matching,) = [broker["maintenance_status"] for broker in brokers if broker["node_id"] == node_id]
    return matching.get("finished", False)


def test_a_broker_joins_and_another_leaves(cluster):
    with Load(cluster.bootstrap, topic(cluster), PARTITIONS) as load:
        load.wait_for_progress(200)
        cluster.add()
        cluster.wait_healthy(at=3, brokers=4)
        cluster.admin("/v1/brokers/0/decommission", at=3, method="PUT")
        deadline = time.monotonic() + 60
        while len(cluster.admin("/v1/brokers", at=3)) == 4:
            assert time.monotonic() < deadline, cluster.admin("/v1/brokers/0/decommission", at=3)
            time.sleep(0.2)
        load.wait_for_progress(100)
        cluster.wait_healthy(at=3, brokers=3)
        assert cluster.admin("/v1/brokers/0/decommission", at=3)["finished"] is True
        for item in cluster.admin("/v1/cluster/partitions", at=3):
            assert 0 not in [replica["node_id"] for replica in item["replicas"]]
        cluster.brokers[0].stop()
        load.wait_for_progress(100)
    verify(cluster, load)


def test_a_decommission_names_the_disabled_partition_it_waits_for(cluster):
    topic(cluster)
    path = "/v1/cluster/partitions/kafka/load/2"
    cluster.admin(path, method="POST", body={"disabled": True})
    cluster.add()
    cluster.wait_healthy(at=3, brokers=4)
    cluster.admin("/v1/brokers/0/decommission", at=3, method="PUT")
    status = wait_for_decommission(cluster, lambda found: found["replicas_left"] == 1)
    assert status["disabled_partitions"] == ["kafka/load/2"]
    assert status["allocation_failures"] == []
    hosts = f"admin.hosts={cluster.brokers[3].admin_url.removeprefix('http://')}"
    args = ("redpanda", "admin", "brokers", "decommission-status", "0", "-X", hosts)
    output = subprocess.run(
        [sys.executable, "-m", "rpk.cli.main", *args], capture_output=True, text=True, check=True
    ).stdout
    assert "DISABLED PARTITIONS" in output
    assert "kafka/load/2" in output
    cluster.admin(path, at=3, method="POST", body={"disabled": False})
    wait_for_decommission(cluster, lambda found: found["finished"])


def wait_for_decommission(cluster, reached):
    deadline = time.monotonic() + 60
    while True:
        status = cluster.admin("/v1/brokers/0/decommission", at=3)
        if reached(status):
            return status
        assert time.monotonic() < deadline, status
        time.sleep(0.2)


def test_trims_fail_no_produce_request(cluster):
    name, reports = topic(cluster), []
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap})
    producer = Producer({"bootstrap.servers": cluster.bootstrap, "retries": 0, "linger.ms": 0})
    for _ in range(20):
        (trim,) = admin.delete_records([TopicPartition(name, 0, OFFSET_END)]).values()
        while not trim.done():
            producer.produce(
                name,
                b"x",
                partition=0,
                on_delivery=lambda error, sent: reports.append(error or sent.offset()),
            )
            producer.poll(0.001)
        assert producer.flush(30) == 0
    assert trim.result().low_watermark > 0
    assert reports == list(range(len(reports)))
