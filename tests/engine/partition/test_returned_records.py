"""Unreadable records may return, so state is either not loaded without them or notices their return."""

import asyncio

import pytest

from engine.partition.errors import PartitionError
from engine.partition.partition import READ_COMMITTED
from engine.partition.record_log import RecordLog
from engine.storage.damage import Damage, Unreadable
from engine.storage.errors import DamagedRecords
from engine.storage.scrubber import UNREADABLE_WAIT_S
from engine.wire.records import build_batch
from tests.engine.partition.conftest import committed


def test_a_record_log_skips_corrupt_records_but_never_unreadable_ones(with_local_broker, monkeypatch):
    monkeypatch.setattr("engine.storage.scrubber._is_readable", lambda *_: False)

    async def scenario(broker):
        partition = await broker.partition()
        records = RecordLog(partition, broker.clock, asyncio.get_running_loop())
        for key in b"a", b"b", b"c":
            await records.append([(key, b"v")])
        log = partition.log
        second = (1, 2, log.size_bytes // 3, log.size_bytes * 2 // 3)

        async def keys():
            return [entry[1] async for entries in records.replay() for entry in entries]

        log.context.scrubber.note(log, Unreadable(*second))
        broker.clock.advance(2 * UNREADABLE_WAIT_S)
        with pytest.raises(DamagedRecords):
            await keys()
        log.context.scrubber.note(log, Damage(*second))
        assert await keys() == [b"a", b"c"]

    with_local_broker(scenario)


def test_returned_records_are_served_only_once_their_transactions_are_known(with_local_broker):
    async def scenario(broker):
        partition = await broker.partition()
        partition.append(build_batch([(None, b"v")]))
        await committed(partition, 1)
        partition.producers.omits_unreadable = True
        with pytest.raises(PartitionError, match="KAFKA_STORAGE_ERROR"):
            partition.read(0, 1000, READ_COMMITTED)
        partition.expire_producers(1000)
        assert partition.read(0, 1000, READ_COMMITTED).next_offset == 1

    with_local_broker(scenario)
