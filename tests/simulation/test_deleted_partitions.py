"""Brokers do not accumulate the leaders of deleted partitions."""

import asyncio

import pytest

from engine.controller.leaders import NO_LEADER, Leader
from tests.simulation.cluster.script import Script, schedule

pytestmark = pytest.mark.integration


async def create_and_delete(cluster: Script) -> None:
    await cluster.create_topic((0, 1))
    await cluster.settle()
    assert await cluster.admin.delete_topic()
    await asyncio.sleep(2)


@schedule(seeds=[0])
async def test_the_leaders_of_deleted_partitions_are_forgotten(cluster: Script) -> None:
    # A leader steps down after the deletion, and that announcement stays until the next one.
    for _ in range(4):
        await create_and_delete(cluster)
    for node in range(3):
        leaders = cluster.world.shards[node].cluster.controller.leaders
        assert [leaders.get(log_id) for log_id in (1, 2, 3)] == [NO_LEADER] * 3
    await cluster.create_topic((0, 1))


@schedule(seeds=[0])
async def test_a_deletion_drops_late_announcements_and_keeps_early_ones(cluster: Script) -> None:
    leaders = cluster.world.shards[2].cluster.controller.leaders
    await create_and_delete(cluster)
    deleted, not_yet_created, announced = 1, 100, Leader(0, 9, (0, 1))
    leaders.learn(deleted, announced)
    leaders.learn(not_yet_created, announced)
    await create_and_delete(cluster)
    assert leaders.get(deleted) is NO_LEADER
    assert leaders.get(not_yet_created) == announced
    await cluster.create_topic((0, 1))
