"""Scripted schedules in which a broker catches up from a snapshot of the controller log."""

import asyncio

import pytest

from tests.simulation.cluster.script import schedule

pytestmark = pytest.mark.integration


async def reconnect_after_snapshot(cluster):
    assert await cluster.admin.snapshot_controller()
    await asyncio.sleep(4)
    cluster.reconnect()


@schedule(seeds=[0])
async def test_a_running_broker_opens_a_replica_that_a_snapshot_assigns_to_it(cluster):
    await cluster.create_topic((0, 1))
    await cluster.produce(3)
    cluster.cut([2], [0])
    await cluster.move(1, 2)
    await reconnect_after_snapshot(cluster)
    await cluster.settle()
    assert cluster.replica(2).end_offset >= 3


@schedule(seeds=[0])
async def test_a_running_broker_closes_a_replica_whose_topic_was_recreated_before_a_snapshot(cluster):
    await cluster.create_topic((0, 1, 2))
    await cluster.settle()
    groups = cluster.world.shards[2].cluster.groups
    cluster.cut([2], [0])
    await asyncio.sleep(6)
    assert await cluster.admin.delete_topic()
    await cluster.create_topic((0, 1, 2))
    await reconnect_after_snapshot(cluster)
    await cluster.until(lambda: 2 in groups.groups)
    assert set(groups.groups) == set(groups.storage.logs) == {0, 2}


@schedule(seeds=[0])
async def test_skipped_records_count_as_applied_only_after_their_snapshot(cluster):
    controller = cluster.world.shards[2].cluster.controller
    cluster.cut([2], [0])
    await asyncio.sleep(6)
    await cluster.create_topic((0, 1))
    await reconnect_after_snapshot(cluster)
    await controller._applier.wait(controller.applied + 1)
    assert list(controller.topics) == ["t"]


@schedule(seeds=[0])
async def test_a_lagging_follower_trims_the_controller_log_only_at_a_snapshot(cluster):
    """A restart replays the log from its start, which needs a snapshot there."""
    await cluster.create_topic((0, 1))
    await cluster.settle()
    leader, follower = (cluster.world.shards[node].cluster.controller._log for node in (0, 2))
    assert leader.leading
    cluster.stall(2)
    assert await cluster.admin.snapshot_controller()
    await asyncio.sleep(1)
    assert 0 < follower.committed < leader.start
    assert follower.start == 0
    cluster.resume(2)
    await cluster.until(lambda: follower.start == leader.start)
