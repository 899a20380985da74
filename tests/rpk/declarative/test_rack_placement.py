"""`placement.racks` on real brokers: where the replicas and their records end up."""

from pathlib import Path

import pytest
import yaml
from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient

from tests.support.brokers.broker import BrokerFailed
from tests.support.brokers.cluster import ClusterProcesses
from tests.support.data.topic_contents import values
from tests.support.waiting import wait_until

pytestmark = pytest.mark.soak
RACKS = ("fra-1", "fra-2", "fra-2", "nyc")


@pytest.fixture
def cluster(tmp_path):
    processes = ClusterProcesses(tmp_path / "cluster", len(RACKS), racks=RACKS)
    try:
        processes.start().wait_healthy()
        yield processes
    finally:
        processes.stop()


def restart(broker, rack):
    broker.kill()
    document = yaml.safe_load(broker.config_path.read_text())
    document["redpanda"]["rack"] = rack
    broker.config_path.write_text(yaml.safe_dump(document))
    broker.start()


def test_replicas_move_into_their_racks_and_stay_there(cluster, invoke, monkeypatch):
    monkeypatch.setenv("RPK_BROKERS", cluster.bootstrap)
    monkeypatch.setenv("RPK_ADMIN_HOSTS", ",".join(broker.admin_url for broker in cluster.brokers))
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap})

    def rpk(line, status=0):
        result = invoke(*line.split(), "--yes", "--timeout", "60s")
        assert result.status == status, result
        return result.stdout + result.stderr

    def is_only_on(topic, nodes):
        partitions = admin.list_topics(timeout=60).topics[topic].partitions.values()
        stored = {
            node
            for node, broker in enumerate(cluster.brokers)
            if any(broker.data_directory.glob(f"kafka/{topic}/*"))
        }
        return stored == nodes == {node for each in partitions for node in each.replicas}

    assert "which has 1" in rpk("topic create pinned -r 3 -c placement.racks=nyc", status=1)
    rpk("topic create pinned -p 2 -r 1 -c placement.racks=fra-1")
    rpk("topic create moved -p 4 -r 1")
    wait_until(lambda: is_only_on("pinned", {0}) and is_only_on("moved", {0, 1, 2, 3}))
    records = [b"record %03d" % at for at in range(200)]
    producer = Producer({"bootstrap.servers": cluster.bootstrap, "enable.idempotence": True})
    for at, record in enumerate(records):
        producer.produce("moved", record, partition=at % 4)
    assert producer.flush(60) == 0

    assert "still have replicas outside" in rpk("topic alter-config moved --set placement.racks=nyc")
    wait_until(lambda: is_only_on("moved", {3}))
    Path("cluster.yaml").write_text("topics: [{name: moved, configs: {placement.racks: [fra-2]}}]")
    assert "replicas outside the racks" in rpk("cluster plan -f cluster.yaml")
    rpk("cluster apply -f cluster.yaml")
    rpk("cluster plan -f cluster.yaml --exit-code")
    wait_until(lambda: is_only_on("moved", {1, 2}))

    assert "placement.racks=fra-1" in rpk("cluster partitions move pinned -p 0:3", status=1)
    assert "cannot leave" in rpk("redpanda admin brokers decommission 0", status=1)
    rpk("redpanda admin brokers decommission 2")
    wait_until(lambda: len(cluster.admin("/v1/brokers")) == 3)
    with pytest.raises(BrokerFailed, match="cannot leave rack fra-2"):
        restart(cluster.brokers[1], "nyc")
    restart(cluster.brokers[1], "fra-2")
    wait_until(lambda: is_only_on("moved", {1}) and is_only_on("pinned", {0}))
    assert sorted(values(cluster.bootstrap, "moved")) == records
