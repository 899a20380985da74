"""Coordinators expire state only by a config that is confirmed as current."""

import asyncio

from engine.coordinator.groups.config import GroupConfig
from engine.coordinator.groups.coordinator import GroupCoordinator
from engine.coordinator.groups.messages import OffsetCommitRequest, OffsetToCommit
from engine.coordinator.transactions.config import TransactionConfig
from engine.coordinator.transactions.coordinator import TransactionCoordinator
from engine.coordinator.transactions.messages import InitRequest
from engine.model.ids import TopicPartition
from tests.support.fakes.internal_topic import FakeTopic
from tests.support.virtual_time import VirtualClock, run_virtually


async def check_expiry(confirmations, exists):
    await asyncio.sleep(10)
    # The first confirmation was requested before the state expired.
    for is_current, remains in ((True, True), (False, True), (True, False)):
        confirmations.put_nowait(is_current)
        await asyncio.sleep(2)
        assert bool(exists()) == remains


def test_offsets_expire_only_after_a_confirmation():
    async def scenario(loop):
        confirmations = asyncio.Queue()
        groups = GroupCoordinator(
            topic=FakeTopic(partitions=1),
            config=GroupConfig(offset_retention_ms=5_000, offset_expiry_interval_ms=1_000),
            clock=VirtualClock(loop),
            confirm_metadata=confirmations.get,
        )
        groups.start()
        offset = OffsetToCommit(partition=TopicPartition("orders", 0), offset=1)
        await groups.commit_offsets(OffsetCommitRequest(group_id="g", offsets=(offset,)))
        await check_expiry(confirmations, lambda: groups.runtime.partitions[0].shard.table.offsets("g"))
        await groups.close()

    run_virtually(scenario)


def test_transactional_ids_expire_only_after_a_confirmation():
    async def scenario(loop):
        confirmations = asyncio.Queue()
        coordinator = TransactionCoordinator(
            topic=FakeTopic(partitions=1),
            config=TransactionConfig(id_expiration_ms=5_000, expiry_interval_ms=1_000),
            clock=VirtualClock(loop),
            next_producer_id=lambda: asyncio.sleep(0, 7),
            write_markers=None,
            confirm_metadata=confirmations.get,
        )
        coordinator.start()
        await coordinator.init(InitRequest(transactional_id="t", timeout_ms=60_000))
        await check_expiry(confirmations, lambda: coordinator.runtime.partitions[0].shard.view("t"))
        await coordinator.close()

    run_virtually(scenario)
