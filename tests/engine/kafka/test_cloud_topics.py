"""Produce and Fetch on cloud topics, whose records are stored in object storage."""

import asyncio

import pytest

from engine.base.clock import SystemClock
from engine.client.leader import PartitionLeaders
from engine.model.topic_config import TopicConfig
from engine.objectstore.cache import CacheLimits, ObjectCache
from engine.objectstore.errors import StoreError
from engine.partition.errors import PartitionError
from engine.rpc.messages import ReadRequest
from engine.storage.disk import HostDisk
from engine.storage.lookup import TimestampOffset
from engine.tiered.cloud_topics.produce import CloudProduce
from engine.tiered.cloud_topics.reader import SharedReader
from engine.tiered.cloud_topics.uploader import Uploader, UploadSettings
from engine.tiered.read.remote_reads import ArchivedReads, ArchiveLocation, BucketReader
from engine.wire.api_keys import ApiKey
from engine.wire.batch_header import stamp
from engine.wire.error_codes import ErrorCode
from engine.wire.records import build_batch
from tests.engine.kafka.data_path import fetch, fetched, produce, produced
from tests.support.fakes.bucket import MemoryBucket
from tests.support.waiting import until

LIMITS = CacheLimits(bytes_max=1 << 30, files_max=10_000, free_bytes_min=0)
SETTINGS = UploadSettings(
    interval_s=0.02, size_threshold=1 << 20, partition_threshold=100, append_timeout_s=60
)
CLOUD = TopicConfig(in_cloud=True, remote_write=True, remote_read=True)


class Bucket(MemoryBucket):
    """Bucket whose uploads fail while `is_available` is false."""

    is_available = True

    async def put(self, key, data, *, timeout_s):
        if not self.is_available:
            raise StoreError("no answer")
        self.objects[key] = bytes(data)


async def attach_bucket(bucket, engine):
    """Attach the uploader and readers of a broker with object storage to `engine`."""
    uploader = Uploader(
        store=lambda: bucket, folder=lambda: "L/shared/", settings=lambda: SETTINGS, clock=SystemClock()
    )
    cache = ObjectCache(str(engine.directory / "cache"), HostDisk(), lambda: LIMITS, lambda: 1e9)
    shared = SharedReader(cache, bucket.download, lambda: "L/shared/")
    partitions = engine.services.partitions
    partitions.archived = ArchivedReads(lambda _partition: None, shared)
    partitions.uploads = uploader
    engine.services.set_cloud_upload(CloudProduce(partitions.uploads))


def batch(number, **fields):
    values = [(b"k", b"%05d" % number * 100, (), 1000 * number + at) for at in range(3)]
    return build_batch(values, codec=number % 5, **fields)


async def read_all(client, end, index=0, **fields):
    """Fetch up to offset `end` and return the concatenated batches."""
    batches, offset = b"", 0
    while offset < end:
        body = fetch([(index, offset, {})], max_wait_ms=10_000, **fields)
        response = fetched(await client.request(ApiKey.FETCH, 12, body))[index]
        assert (response.error_code, response.high_watermark) == (0, end)
        data = bytes(response.records or b"")
        batches += data
        while data:
            size = int.from_bytes(data[8:12], "big") + 12
            offset = int.from_bytes(data[:8], "big") + int.from_bytes(data[23:27], "big") + 1
            data = data[size:]
    return batches


def test_fetch_returns_the_same_bytes_as_a_local_log(with_engine):
    async def scenario(engine, connect):
        bucket, count = Bucket(), 20
        await attach_bucket(bucket, engine)
        await engine.topic("t", 2, CLOUD)
        await engine.topic("ordinary")
        client = await connect()
        expected = b""
        for number in range(count):  # pipelined, and interleaved with batches for an ordinary topic
            client.send(ApiKey.PRODUCE, 9, produce([(0, bytes(batch(number))), (1, bytes(batch(7)))]))
            client.send(ApiKey.PRODUCE, 9, produce([(0, bytes(batch(number)))], topic="ordinary"))
            written = batch(number)
            stamp(written, 0, 3 * number, 0)
            expected += written
        for number in range(count):
            assert produced((await client.receive())[1]) == [(0, 0, 3 * number), (1, 0, 3 * number)]
            assert produced((await client.receive())[1]) == [(0, 0, 3 * number)]
        assert len(bucket.objects) < count, "batches must share uploads"
        partition = engine.services.partitions.get("t", 0)
        assert partition.log.size_bytes == 95 * count
        assert partition.counters.produced_bytes == len(expected)
        extent = await engine.services.partitions.archived.extent(partition)
        assert extent == ("", len(expected), 0, 0, 3 * count, 0)
        assert await read_all(client, 3 * count) == expected
        assert await read_all(client, 3 * count, isolation_level=1, max_bytes=1) == expected

        for timestamp, offset in ((0, 0), (7001, 22), (7003, 24), (19_002, 59), (-3, 59), (20_000, -1)):
            requested = {"partition_index": 0, "current_leader_epoch": -1, "timestamp": timestamp}
            body = {
                "replica_id": -1,
                "isolation_level": 0,
                "topics": [{"name": "t", "partitions": [requested]}],
            }
            result = (await client.request(ApiKey.LIST_OFFSETS, 7, body)).topics[0].partitions[0]
            assert (result.error_code, result.offset) == (0, offset), timestamp

    with_engine(scenario)


def test_internal_client_appends_and_reads_cloud_topics(with_engine):
    """Transforms, tables and the HTTP Proxy use this path."""

    async def scenario(engine, _connect):
        bucket = Bucket()
        await attach_bucket(bucket, engine)
        await engine.topic("t", 1, CLOUD)
        partition = engine.services.partitions.get("t", 0)
        leaders = PartitionLeaders(None, engine.services.partitions, None)
        expected = b""
        for number in range(3):
            response = await leaders._append_locally(partition, batch(number), 10_000)
            assert (response.code, response.base_offset) == (0, 3 * number)
            written = batch(number)
            stamp(written, 0, 3 * number, 0)
            expected += written
        assert partition.log.size_bytes == 95 * 3
        result = await leaders._read_locally(partition, ReadRequest(partition.log.log_id, 0, 1 << 20, 0))
        assert (result.code, result.next_offset, bytes(result.data)) == (0, 9, expected)
        result = await leaders._read_locally(partition, ReadRequest(partition.log.log_id, 9, 1 << 20, 0))
        assert (result.code, result.next_offset, bytes(result.data)) == (0, 9, b"")

    with_engine(scenario)


def test_produce_fails_during_a_store_outage_and_retries_in_order(with_engine):
    async def scenario(engine, connect):
        bucket = Bucket()
        await attach_bucket(bucket, engine)
        await engine.topic("t", 1, CLOUD)
        client = await connect()

        def send(sequence):
            data = bytes(batch(sequence, producer_id=5, producer_epoch=0, base_sequence=3 * sequence))
            client.send(ApiKey.PRODUCE, 9, produce([(0, data)], timeout_ms=300))

        async def received():
            return produced((await asyncio.wait_for(client.receive(), 60))[1])[0][1:]

        send(0)
        assert await received() == (0, 0)
        bucket.is_available = False
        send(1)
        send(2)
        assert [await received(), await received()] == [(ErrorCode.NOT_ENOUGH_REPLICAS, -1)] * 2
        bucket.is_available = True
        for sequence in (1, 2, 1):
            send(sequence)
        assert [await received() for _ in range(3)] == [(0, 3), (0, 6), (0, 3)], (
            "each batch is appended once, in order"
        )
        partition = engine.services.partitions.get("t", 0)
        assert partition.end_offset == 9

        engine.services.set_cloud_upload(None)
        send(3)
        assert (await received())[0] == ErrorCode.NOT_ENOUGH_REPLICAS, "object storage was switched off"

    with_engine(scenario)


def test_pending_upload_is_not_appended_to_a_recreated_topic(with_engine):
    async def scenario(engine, connect):
        bucket = Bucket()
        bucket.is_available = False
        await attach_bucket(bucket, engine)
        partitions = engine.services.partitions
        for successor in (TopicConfig(), CLOUD):
            await engine.topic("t", 1, CLOUD)
            client = await connect()
            client.send(ApiKey.PRODUCE, 9, produce([(0, bytes(batch(0)))]))
            await until(lambda: partitions.uploads.held_bytes, "the batch waits for the store")
            await partitions.delete("t", 0, partitions.get("t", 0).log.log_id)
            await engine.topic("t", 1, successor)
            bucket.is_available = True
            response = produced((await asyncio.wait_for(client.receive(), 60))[1])
            assert response == [(0, ErrorCode.NOT_LEADER_OR_FOLLOWER, -1)]
            assert partitions.get("t", 0).end_offset == 0
            await partitions.delete("t", 0, partitions.get("t", 0).log.log_id)
            bucket.is_available = False

    with_engine(scenario)


def test_timestamp_lookup_uses_the_archive_when_shared_objects_are_gone(with_engine):
    """A new leader is briefly in this state."""

    class Segments:
        async def get(self, _partition, _manifest):
            return self

        async def first_record_at_timestamp(self, _manifest, timestamp, start_offset):
            assert (timestamp, start_offset) == (1001, 3)
            return TimestampOffset(4, 1001, 0)

    async def scenario(engine, connect):
        bucket = Bucket()
        await attach_bucket(bucket, engine)
        await engine.topic("t", 1, CLOUD)
        client = await connect()
        for number in range(3):
            await client.request(ApiKey.PRODUCE, 9, produce([(0, bytes(batch(number)))]))
        partition = engine.services.partitions.get("t", 0)
        location = ArchiveLocation(BucketReader("", Segments(), Segments()), None, "manifest", 6)
        reads = ArchivedReads(lambda _partition: location, engine.services.partitions.archived._shared)
        bucket.objects.clear()

        async def at(timestamp):
            return await reads.list_offset(partition, timestamp, 0, None)

        with pytest.raises(PartitionError):
            await at(1001)
        partition.log.set_archive(0, 6)
        assert await at(1001) == (4, 1001, 0)
        with pytest.raises(PartitionError):
            await at(2001)

    with_engine(scenario)
