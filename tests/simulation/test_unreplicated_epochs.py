"""Scripted schedules in which a partition's only replica loses its end, and never repeats a leader epoch."""

import asyncio

import pytest

from tests.simulation.cluster.script import run_script

pytestmark = pytest.mark.integration

CACHED = {"write.caching": "true", "flush.ms": "60000"}
SHARDS = pytest.mark.parametrize("shards", [(1, 1, 1), (2, 2, 2)])


async def announced_epoch(cluster):
    """Return the leader's epoch, once all brokers report it to clients."""
    epoch = cluster.replica(await cluster.leader()).leader_epoch
    views = [shard.cluster.controller.leaders for shard in cluster.world.ready()]
    await cluster.until(lambda: all(view.get(cluster.history.log_id).term == epoch for view in views))
    return epoch


async def cut_power(cluster):
    cluster.power_cut(0)
    await cluster.start(*(shard.node for shard in cluster.world.on_host(0)))
    return await announced_epoch(cluster)


@SHARDS
@pytest.mark.parametrize("is_down", [False, True])
def test_added_replicas_continue_above_epochs_without_records(shards, is_down):
    async def body(cluster):
        await cluster.create_topic((0,), CACHED)
        await cluster.produce(5)
        await asyncio.sleep(70)
        assert [await cut_power(cluster) for _ in range(3)] == [1, 2, 3]
        if is_down:
            cluster.power_cut(0)
            await asyncio.sleep(10)
        await cluster.move(*(cluster.world.on_host(host)[0].node for host in range(3)))
        if is_down:
            await cluster.start(*(shard.node for shard in cluster.world.on_host(0)))
        await cluster.leader()
        assert cluster.replica(0).leader_epoch > 3
        await cluster.settle()
        await cluster.produce(5)
        assert len(await cluster.consume()) == 10

    run_script(body, shards=shards)


@SHARDS
def test_restored_directory_continues_above_the_epochs_that_it_missed(shards):
    async def body(cluster):
        await cluster.create_topic((0,), CACHED)
        await cluster.produce(5)
        await asyncio.sleep(70)
        await cluster.back_up(0)
        served = [await cut_power(cluster) for _ in range(3)][-1]
        cluster.restore(0)
        await cluster.start(0)
        assert cluster.replica(await cluster.leader()).leader_epoch > served

    run_script(body, shards=shards)
