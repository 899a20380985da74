"""The benchmark's secured clusters and its keyed load, on the bundled broker and on Apache Kafka."""

import pytest

from benchmarks.comparison import clusters, generator, raw_loads
from benchmarks.comparison.topics import connect, temporary_topics
from engine.wire.api_keys import ApiKey

pytestmark = [pytest.mark.soak, pytest.mark.timeout(600), pytest.mark.usefixtures("java_installed")]
PARTITIONS = 99


def end_offset(topic, partition):
    topics = [{"name": topic.name, "partitions": [{"partition_index": partition, "timestamp": -1}]}]
    with connect(topic.leader_ports[partition]) as connection:
        response = connection.ask(ApiKey.LIST_OFFSETS, 2, {"replica_id": -1, "topics": topics})
    return response.topics[0].partitions[0].offset


@pytest.mark.parametrize("start", [clusters.bundled, clusters.apache])
def test_keyed_counts_the_stored_batches_and_needs_the_password(start, monkeypatch):
    with start(3) as cluster, temporary_topics(cluster, 1, PARTITIONS, 3, {}) as (topic,):
        assert len(set(topic.leader_ports)) == 3
        with raw_loads.keyed(topic, tls=True) as window:
            acknowledged = window(0.2).operations
        assert acknowledged >= 2 * PARTITIONS
        assert sum(end_offset(topic, partition) for partition in range(PARTITIONS)) == acknowledged
        monkeypatch.setattr(generator, "PASSWORD", "wrong")
        with pytest.raises(RuntimeError, match=r"error code 58$"), raw_loads.keyed(topic, tls=True):
            pass


@pytest.mark.parametrize("start", [clusters.bundled, clusters.apache])
def test_bulk_loads_count_mebibytes_of_values(start):
    with start(3) as cluster, temporary_topics(cluster, 1, 3, 3, {}) as (topic,):
        with raw_loads.bulk_produce(topic) as window:
            produced = window(0.2)
        records = sum(end_offset(topic, partition) for partition in range(3))
        assert produced.operations * 2**20 == records * 1000 > 0
        with raw_loads.bulk_consume(topic) as window:
            consumed = window(0.2)
        assert consumed.operations * 2**20 == len(consumed.latencies) * 1024 * 1000 > 0
