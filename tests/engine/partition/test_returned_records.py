"""State that was loaded without unreadable records notices their return."""

import asyncio

import pytest

from engine.partition.errors import PartitionError
from engine.partition.partition import READ_COMMITTED
from engine.partition.record_log import RecordLog
from engine.storage.damage import Damage, Unreadable
from engine.wire.records import build_batch
from tests.engine.partition.conftest import committed


@pytest.mark.parametrize(("still_damaged", "is_regained"), [((0, 6), False), ((0, 1), True), ((6, 8), True)])
def test_a_part_of_a_skipped_range_counts_as_regained(with_local_broker, still_damaged, is_regained):
    async def scenario(broker):
        partition = await broker.partition()
        log = RecordLog(partition, broker.clock, asyncio.get_running_loop())
        log.skipped = [Unreadable(0, 6, 0, 600), Damage(9, 9, 900, 910)]
        partition.log.damage = (Damage(*still_damaged, 0, 1),)
        assert log.has_regained_records() is is_regained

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
