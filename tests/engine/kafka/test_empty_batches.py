"""Fetch never returns a batch without records, wherever it is stored, and still advances consumers to the end."""

import time

import pytest
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, NewTopic

from engine.wire.api_keys import ApiKey
from engine.wire.batch_header import HEADER_BYTES, crc_matches, iter_headers, parse_header
from engine.wire.empty_batches import batches_with_records, empty_batches
from engine.wire.imported_runs import encode_run
from engine.wire.records import build_batch, iter_records, rebuild_batch
from tests.engine.kafka.data_path import fetch, fetched, produce, produced
from tests.support.brokers.broker import BrokerProcess
from tests.support.clients.raw_kafka import RawKafka
from tests.support.data.folder_bucket import FolderBucket
from tests.support.waiting import wait_until

RECORDS = (5, 6, 20, 10**6)
END = 10**6 + 50
IMPORTED = {"import.source": "elsewhere", "segment.bytes": "2000"}


@pytest.fixture(scope="module")
def bucket(tmp_path_factory):
    return FolderBucket(tmp_path_factory.mktemp("bucket"))


@pytest.fixture(scope="module")
def broker(tmp_path_factory, bucket):
    with BrokerProcess(tmp_path_factory.mktemp("broker"), cluster=bucket.properties) as broker:
        yield broker


def create(broker, topic, config):
    admin = AdminClient({"bootstrap.servers": broker.bootstrap})
    admin.create_topics([NewTopic(topic, 1, config=config)])[topic].result(60)


def record(offset, key=b"k", **fields):
    return build_batch(
        [(key, bytes(300))], base_offset=offset, timestamp_ms=int(time.time() * 1000), **fields
    )


def write(broker, topic, data):
    with RawKafka(broker.bootstrap) as connection:
        assert produced(connection.ask(ApiKey.PRODUCE, 9, produce([(0, data)], topic=topic)))[0][1] == 0


def import_with_gaps(broker, topic):
    """Store empty batches at the start and the end, compressed, and in a run that fills several segments."""
    batches = [
        *empty_batches(0, 5, 0),
        record(5),
        record(6),
        rebuild_batch(parse_header(record(7, codec=1)), []),
    ]
    batches += [*empty_batches(8, 20, 0), record(20)]
    batches += [empty_batches(offset, offset + 1, 0)[0] for offset in range(21, 400)]
    batches += [*empty_batches(400, 10**6, 0), record(10**6), *empty_batches(10**6 + 1, END, 0)]
    write(broker, topic, encode_run(batches))


def read(connection, topic, offset, bytes_max=1 << 20):
    request = fetch([(0, offset, {"partition_max_bytes": bytes_max})], topic=topic, max_wait_ms=30_000)
    result = fetched(connection.ask(ApiKey.FETCH, 11, {**request, "isolation_level": 1}))[0]
    assert result.error_code == 0
    data = bytes(result.records)
    batches = [(header, list(iter_records(data, at))) for at, header in iter_headers(data)]
    assert all(crc_matches(data, at, header) for at, header in iter_headers(data))
    assert len(batches) == 1 or 0 < len(data) <= bytes_max
    assert all(records for _, records in batches)
    return batches


def check_reads(broker, topic, records=RECORDS, end=END):
    """A consumer gets records from any offset before the last, and after it a marker that leads to the end."""
    with RawKafka(broker.bootstrap) as connection:
        for bytes_max in (1, 800, 1 << 20):
            for start in (0, 3, 6, 7, 10, 21, 399, 5000):
                offset, delivered = start, []
                while offset <= records[-1]:
                    batches = read(connection, topic, offset, bytes_max)
                    delivered += [each.offset for _, batch in batches for each in batch]
                    offset = batches[-1][0].next_offset
                assert delivered == [each for each in records if each >= start]
            for offset in (records[-1] + 1, end - 1) if records[-1] + 1 < end else ():
                ((header, (marker,)),) = read(connection, topic, offset, bytes_max)
                assert (header.is_control, marker.offset, header.next_offset) == (True, offset - 1, end)


def earliest_local(broker, topic):
    partitions = [{"partition_index": 0, "current_leader_epoch": -1, "timestamp": -4}]
    request = {"replica_id": -1, "isolation_level": 0, "topics": [{"name": topic, "partitions": partitions}]}
    with RawKafka(broker.bootstrap) as connection:
        return connection.ask(ApiKey.LIST_OFFSETS, 8, request).topics[0].partitions[0].offset


@pytest.mark.integration
def test_imported_gaps_before_and_after_a_restart(broker):
    create(broker, "local", IMPORTED)
    import_with_gaps(broker, "local")
    check_reads(broker, "local")
    broker.kill()
    broker.start()
    check_reads(broker, "local")


@pytest.mark.integration
def test_gaps_in_the_bucket_and_in_a_read_replica(broker, bucket, tmp_path):
    tiered = {
        "redpanda.remote.write": "true",
        "redpanda.remote.read": "true",
        "retention.local.target.ms": "1",
    }
    create(broker, "tiered", {**IMPORTED, **tiered})
    import_with_gaps(broker, "tiered")
    cutover = ConfigEntry("import.source", None, incremental_operation=AlterConfigOpType.DELETE)
    admin = AdminClient({"bootstrap.servers": broker.bootstrap})
    for result in admin.incremental_alter_configs(
        [ConfigResource("topic", "tiered", incremental_configs=[cutover])]
    ).values():
        result.result(60)
    wait_until(lambda: bucket.end("tiered") == END, "everything is uploaded")
    wait_until(lambda: earliest_local(broker, "tiered") > 21, "the first records have left the disk")
    check_reads(broker, "tiered")
    with BrokerProcess(tmp_path, cluster=FolderBucket(tmp_path / "bucket").properties) as other:
        create(other, "tiered", {"redpanda.remote.readreplica": bucket.properties["cloud_storage_bucket"]})
        wait_until(lambda: earliest_local(other, "tiered") >= 0, "the replica has read the manifest")
        check_reads(other, "tiered")


@pytest.mark.integration
def test_a_partition_without_any_record(broker):
    create(broker, "blank", IMPORTED)
    write(broker, "blank", encode_run(empty_batches(0, 9, 0)))
    with RawKafka(broker.bootstrap) as connection:
        ((header, _),) = read(connection, "blank", 0)
    assert (header.is_control, header.base_offset, header.next_offset) == (True, 0, 9)


@pytest.mark.integration
def test_batches_that_compaction_keeps_for_their_producers(broker):
    create(
        broker,
        "compacted",
        {"cleanup.policy": "compact", "segment.bytes": "500", "min.cleanable.dirty.ratio": "0"},
    )
    for producer_id in range(5):
        write(
            broker, "compacted", bytes(record(0, producer_id=producer_id, producer_epoch=0, base_sequence=0))
        )
    write(broker, "compacted", bytes(record(0, b"other")))
    with RawKafka(broker.bootstrap) as connection:
        wait_until(lambda: read(connection, "compacted", 0)[0][0].base_offset == 4, "the topic is compacted")
    check_reads(broker, "compacted", (4, 5), 6)


def test_a_corrupt_record_count_does_not_hide_a_batch():
    damaged = record(5)
    damaged[HEADER_BYTES - 4 : HEADER_BYTES] = bytes(4)
    data = bytes(empty_batches(0, 5, 0)[0] + damaged)
    assert [batch for _, batch in batches_with_records(data)] == [damaged]
