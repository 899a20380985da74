"""Fetches of records that are not in the page cache."""

import asyncio
import socket
from types import SimpleNamespace

import pytest

from engine.net.output import DirectOutput, TransportOutput
from engine.wire.api_keys import ApiKey
from engine.wire.error_codes import ErrorCode
from tests.engine.kafka.data_path import fetch, fetched, produce, records, values
from tests.support.fakes.cold_disk import ColdDisk
from tests.support.waiting import until


@pytest.fixture
def disk(monkeypatch):
    disk = ColdDisk()
    monkeypatch.setattr("engine.storage.storage.HostDisk", lambda: disk)
    return disk


async def filled(engine, connect, size):
    await engine.topic("t", 2)
    client = await connect()
    for _ in range(3):
        await client.request(
            ApiKey.PRODUCE, 9, produce([(index, records(b"v" * size)) for index in range(2)])
        )
    await engine.storage.checkpointer.run()
    return client, engine.services.partitions.get("t", 0).log


async def fetch_from(client, partitions, offset=0, **limits):
    body = fetch([(index, offset, limits) for index in partitions], max_wait_ms=0)
    return fetched(await client.request(ApiKey.FETCH, 12, body))


@pytest.mark.parametrize("size", [100, 100_000])
def test_cached_partitions_do_not_wait_for_the_disk(with_engine, disk, size):
    async def scenario(engine, connect):
        client, log = await filled(engine, connect, size)
        disk.evict_log(log)
        disk.ready.clear()
        result = await fetch_from(client, (0, 1))
        assert [(each.error_code, len(values(each))) for each in result.values()] == [(0, 0), (0, 3)]
        disk.ready.set()
        assert len(values((await fetch_from(client, (0,)))[0])) == 3
        # A load that finds its pages evicted again takes the page cache for unobservable.
        await until(lambda: not log.context.files.readers.running, "the loads have ended")
        disk.evict_log(log)
        assert len(values((await fetch_from(client, (0,)))[0])) == 3, "max_wait_ms=0 still waits for the disk"

    with_engine(scenario)


def test_the_next_records_are_read_ahead(with_engine, disk):
    async def scenario(engine, connect):
        client, log = await filled(engine, connect, 900_000)
        disk.evict_log(log)
        assert len(values((await fetch_from(client, (0,), partition_max_bytes=1))[0])) == 1
        file = log.context.files.get(log.active.path)
        await until(lambda: file.is_cached(1_800_000, 0), "the second batch is loaded")

    with_engine(scenario)


def test_a_backlog_that_is_partly_cached_does_not_wait_for_min_bytes(with_engine, disk):
    async def scenario(engine, connect):
        client, log = await filled(engine, connect, 900_000)
        disk.evict_log(log)
        await asyncio.to_thread(log.context.files.get(log.active.path).load, 2 << 20, 0)
        body = fetch(
            [(0, 0, {"partition_max_bytes": 8 << 20})],
            min_bytes=2_500_000,
            max_bytes=8 << 20,
            max_wait_ms=300_000,
        )
        assert len(values(fetched(await client.request(ApiKey.FETCH, 12, body))[0])) == 2

    with_engine(scenario)


def test_the_only_replica_reports_an_unreadable_batch_and_serves_the_others(with_engine, disk, monkeypatch):
    async def scenario(engine, connect):
        client, log = await filled(engine, connect, 100_000)
        disk.break_block(log.active.path, 150_000)
        assert (await fetch_from(client, (0,), 1))[0].error_code
        await until(lambda: log.damage, "the damage is found")
        assert (await fetch_from(client, (0,), 1))[0].error_code == ErrorCode.KAFKA_STORAGE_ERROR
        monkeypatch.setattr("engine.storage.scrubber.UNREADABLE_WAIT_S", 0)
        results = [(await fetch_from(client, (0,), offset))[0] for offset in range(3)]
        assert [each.error_code for each in results] == [0, ErrorCode.CORRUPT_MESSAGE, 0]
        assert [len(values(each)) for each in results] == [1, 0, 1]

    with_engine(scenario)


@pytest.mark.parametrize("size", [100, 10_000])
@pytest.mark.parametrize("tls", [False, True])
def test_a_response_pauses_while_its_evicted_records_are_loaded(with_engine, disk, size, tls):
    async def scenario(engine, connect):
        _, log = await filled(engine, connect, size)
        read = log.read(0, 1 << 20, 3)
        expected = read.read() + b"tail"
        disk.evict_log(log)
        ours, theirs = socket.socketpair()
        with ours, theirs:

            def resume():
                output.flush()

            if tls:
                output = TransportOutput(SimpleNamespace(write=ours.sendall, writelines=ours.sendmsg), resume)
            else:
                output = DirectOutput(asyncio.get_running_loop(), ours.fileno(), resume)
            output.write([b"head", *read.slices, b"tail"])
            output.flush()
            assert theirs.recv(1 << 20) == b"head"
            await until(lambda: output.empty, "the response is sent")
            assert theirs.recv(len(expected), socket.MSG_WAITALL) == expected

    with_engine(scenario)
