"""Regression tests as short scripted schedules on the simulated cluster; `cluster/script.py` has the steps."""

import asyncio

import pytest

from tests.simulation.cluster.script import run_script, schedule

pytestmark = pytest.mark.integration


@schedule(shards=(1, 1, 1, 1, 1))
async def test_a_move_cancelled_while_source_and_target_are_down_keeps_the_records(cluster):
    await cluster.create_topic((3,))
    await cluster.produce(10)
    cluster.kill(3, 4)
    await cluster.move(4)
    await cluster.cancel()
    await cluster.start(3, 4)
    await cluster.settle()
    assert len(await cluster.consume()) == 10


@schedule()
async def test_a_move_cancelled_while_the_source_is_down_leaves_a_leader(cluster):
    await cluster.create_topic((2,))
    await cluster.produce(10)
    cluster.kill(2)
    await cluster.move(1)
    await asyncio.sleep(2)
    await cluster.cancel()
    await cluster.start(2)
    assert len(await cluster.consume()) == 10


@schedule(seeds=range(8))
async def test_a_replica_that_missed_a_trim_does_not_bring_the_records_back(cluster):
    await cluster.create_topic((0, 1, 2))
    await cluster.produce(10)
    await cluster.settle()
    cluster.kill(2)
    await cluster.trim(10)
    cluster.kill(0, 1)
    await cluster.start(1, 2)
    assert await cluster.consume() == {}


@pytest.mark.parametrize("kind", ["log", "wal", "checkpoint", "metadata"])
def test_a_replica_that_lost_files_is_refilled(kind):
    async def body(cluster):
        await cluster.create_topic((0, 1, 2))
        await cluster.produce(10)
        cluster.kill(2)
        cluster.lose_files(2, kind)
        await cluster.start(2)
        await cluster.settle()
        await cluster.transfer(2)
        assert len(await cluster.consume()) == 10

    run_script(body)


@schedule(shards=(1, 1, 1, 1, 1))
async def test_a_restored_backup_does_not_elect_a_lagging_replica(cluster):
    await cluster.create_topic((2, 3, 4))
    await cluster.back_up(3)
    cluster.cut([4])
    await cluster.produce(10)
    cluster.power_cut(2)
    cluster.restore(3)
    cluster.reconnect()
    await cluster.start(3)
    await asyncio.sleep(5)
    assert cluster.history.leaders() == []


@schedule(shards=(1, 1, 2))
async def test_unsafe_recovery_keeps_the_records_of_the_surviving_replica(cluster):
    await cluster.create_topic((3, 1))
    await cluster.produce(10)
    cluster.lose_host(2)
    await asyncio.sleep(5)
    await cluster.unsafe_recover(2, 3)
    assert len(await cluster.consume()) == 10


def test_a_trim_writes_a_mark():
    async def body(cluster):
        await cluster.create_topic((0, 1, 2))
        await cluster.produce(5)
        await cluster.settle()
        log = cluster.replica(2).group.core.log
        before = log.end.marks
        await cluster.trim(3)
        await cluster.until(lambda: cluster.replica(2).log_start_offset == 3)
        assert log.end.marks == before + 1

    run_script(body)


@schedule(shards=(1, 1, 1, 1, 1), seeds=[0])
async def test_failed_starts_do_not_hide_that_a_log_was_lost_without_a_trace(cluster):
    await cluster.create_topic((2, 3, 4))
    cluster.cut([4])
    await cluster.produce(3)
    cluster.kill(2)
    for kind in ("checkpoint", "wal", "log"):
        cluster.lose_files(3, kind)
    cluster.cut([3])
    for _ in range(3):
        cluster.world.shards[3].start()
        await asyncio.sleep(1)
        cluster.kill(3)
    cluster.reconnect()
    await cluster.start(3)
    await asyncio.sleep(5)
    assert cluster.history.leaders() == []
