"""A small fetch reads the disk once, and a large response copies only its first records into memory."""

import os
from functools import partial

import pytest

from engine.kafka.handlers.fetch import COPIED_BYTES_MAX
from engine.storage.disk import HostDisk
from engine.wire.api_keys import ApiKey
from engine.wire.error_codes import ErrorCode
from tests.engine.kafka.data_path import fetch, fetched, produce, records, values

VALUES = [bytes([number]) * 700 for number in range(6)]
BATCH_BYTES = len(records(VALUES[0]))


@pytest.fixture
def reads(monkeypatch):
    """Record the file position of every successful read."""
    positions, disk = [], HostDisk()

    def counted(read, handle, length, position):
        if data := read(handle, length, position):
            positions.append(position)
        return data

    disk.read, disk.read_cached = partial(counted, disk.read), partial(counted, disk.read_cached)
    monkeypatch.setattr("engine.storage.storage.HostDisk", lambda: disk)
    return positions


async def filled(engine, connect, partitions=1, *, is_checkpointed):
    await engine.topic("t", partitions)
    client = await connect()
    for value in VALUES:
        await client.request(
            ApiKey.PRODUCE, 9, produce([(index, records(value)) for index in range(partitions)])
        )
    for partition in engine.services.partitions:
        partition.log.tail.write()
        partition.log.recovery_offset = len(VALUES) if is_checkpointed else 0
    return client


@pytest.mark.parametrize("version", [4, 11, 12])
@pytest.mark.parametrize("is_checkpointed", [False, True])
def test_a_small_fetch_reads_the_segment_once(with_engine, reads, version, is_checkpointed):
    async def scenario(engine, connect):
        client = await filled(engine, connect, is_checkpointed=is_checkpointed)
        for offset in (0, 2, 4):
            reads.clear()
            requested = [(0, offset, {"partition_max_bytes": 2 * BATCH_BYTES + 10})]
            response = await client.request(ApiKey.FETCH, version, fetch(requested))
            assert values(fetched(response)[0]) == VALUES[offset : offset + 2]
            assert reads == [offset * BATCH_BYTES]

    with_engine(scenario)


def test_only_the_beginning_of_a_large_response_is_kept_in_memory(with_engine, reads):
    partitions = 10

    async def scenario(engine, connect):
        client = await filled(engine, connect, partitions, is_checkpointed=True)
        reads.clear()
        response = await client.request(
            ApiKey.FETCH, 12, fetch([(index, 0, {}) for index in range(partitions)])
        )
        assert [values(result) for result in fetched(response).values()] == [VALUES] * partitions
        copied = COPIED_BYTES_MAX // (len(VALUES) * BATCH_BYTES)
        assert 0 < copied < partitions
        assert len(reads) == copied + 2 * (partitions - copied)

    with_engine(scenario)


@pytest.mark.parametrize("max_bytes", [2 * BATCH_BYTES, 1 << 20])
def test_corrupt_batch_header_returns_a_storage_error(with_engine, max_bytes):
    async def scenario(engine, connect):
        client = await filled(engine, connect, is_checkpointed=True)
        log = engine.services.partitions.get("t", 0).log
        segment = log.context.files.get(log.active.path)
        os.pwrite(segment.fileno(), bytes(8), BATCH_BYTES)  # the second batch's base offset
        response = await client.request(ApiKey.FETCH, 12, fetch([(0, 0, {"partition_max_bytes": max_bytes})]))
        assert fetched(response)[0].error_code == ErrorCode.KAFKA_STORAGE_ERROR
        assert values(fetched(response)[0]) == []

    with_engine(scenario)
