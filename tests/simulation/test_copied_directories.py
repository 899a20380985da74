"""Scripted schedules in which brokers start from copies of their files (ADR 73)."""

import asyncio

import pytest

from tests.simulation.cluster.script import run_script, schedule

pytestmark = pytest.mark.integration

NODES = (0, 1, 2)


def copy_files(cluster, *nodes):
    for node in nodes:
        cluster.world.faults.copy_files(cluster.world.shards[node])


def move_disks(cluster, *nodes):
    for node in nodes:
        cluster.world.faults.move_disk(cluster.world.shards[node])


def launch(cluster, *nodes):
    for node in nodes:
        cluster.world.shards[node].start()


def set_aside(cluster):
    return [shard.node for shard in cluster.world.shards if shard.disk.list_directory("/simulated/set_aside")]


@pytest.mark.parametrize("is_stopped", [False, True])
@pytest.mark.parametrize("seed", range(2))
def test_a_copy_elects_no_leader_with_a_replica_that_is_behind(is_stopped, seed):
    async def body(cluster):
        await cluster.create_topic(NODES)
        await cluster.produce(2)
        await cluster.settle()
        cluster.kill(2)
        if is_stopped:
            await cluster.stop(1)
        copy_files(cluster, 1)
        await cluster.start(1)
        await cluster.produce(10)
        cluster.kill(0)
        cluster.restore(1)
        launch(cluster, 1, 2)
        await asyncio.sleep(20)
        assert not cluster.history.leaders()
        await cluster.start(*NODES)
        assert len(await cluster.consume()) == 12

    run_script(body, seed)


@schedule(shards=(1, 1, 1, 1, 1))
async def test_a_copied_partition_waits_although_the_controller_has_a_leader(cluster):
    await cluster.create_topic(NODES)
    await cluster.produce(2)
    await cluster.settle()
    copy_files(cluster, 1)
    cluster.kill(2)
    await cluster.produce(10)
    cluster.kill(0)
    cluster.restore(1)
    await cluster.start(1, 2)
    await asyncio.sleep(20)
    assert not cluster.history.leaders()
    await cluster.start(0)
    assert len(await cluster.consume()) == 12


@pytest.mark.parametrize("replicas", [(0,), (0, 1), NODES])
@pytest.mark.parametrize("stopped", [(), (2,), NODES])
def test_moved_disks_continue_from_the_longest_log_without_a_refill(replicas, stopped):
    async def body(cluster):
        await cluster.create_topic(replicas)
        await cluster.produce(2)
        for nodes in ((2,), (0, 1)):
            await cluster.stop(*set(nodes).intersection(stopped))
            cluster.kill(*set(nodes).difference(stopped))
            if nodes == (2,):
                await cluster.produce(10)
        move_disks(cluster, *NODES)
        launch(cluster, 2, 1)
        await asyncio.sleep(10)
        assert not cluster.history.leaders()
        await cluster.start(*NODES)
        assert len(await cluster.consume()) == 12
        await cluster.settle()
        assert not set_aside(cluster)

    run_script(body)


@schedule()
async def test_two_disks_that_move_after_a_clean_shutdown_need_no_refill(cluster):
    await cluster.create_topic(NODES)
    await cluster.produce(5)
    await cluster.stop(*NODES)
    move_disks(cluster, 0, 1)
    await cluster.start(*NODES)
    assert len(await cluster.consume()) == 5
    await cluster.settle()
    assert not set_aside(cluster)


@schedule()
async def test_two_outdated_copies_and_an_original_wait_for_the_operator(cluster):
    await cluster.create_topic(NODES)
    await cluster.produce(2)
    await cluster.settle()
    copy_files(cluster, 0, 1)
    await cluster.produce(5)
    await cluster.settle()
    cluster.kill(*NODES)
    cluster.restore(0)
    cluster.restore(1)
    await cluster.start(*NODES)
    await asyncio.sleep(20)
    assert not cluster.history.leaders()
    await cluster.unsafe_recover(0, 1)
    assert len(await cluster.consume()) == 7


@schedule(seeds=[0])
async def test_a_copy_with_outdated_members_does_not_elect_itself(cluster):
    await cluster.create_topic(NODES, {"write.caching": "true"})
    await cluster.produce(2)
    await cluster.move(0)
    await cluster.settle()
    await asyncio.sleep(2)
    copy_files(cluster, 0)
    await cluster.move(*NODES)
    await cluster.settle()
    await cluster.produce(10)
    await cluster.settle()
    cluster.kill(*NODES)
    cluster.restore(0)
    await cluster.start(*NODES)
    assert len(await cluster.consume()) == 12


@schedule(seeds=[0])
async def test_copies_do_not_outvote_a_longer_log_that_lost_its_checkpoint(cluster):
    await cluster.create_topic(NODES)
    await cluster.produce(2)
    await cluster.settle()
    copy_files(cluster, 0, 1)
    await cluster.produce(10)
    await cluster.settle()
    cluster.kill(*NODES)
    cluster.lose_files(2, "checkpoint")
    cluster.restore(0)
    cluster.restore(1)
    await cluster.start(*NODES)
    await asyncio.sleep(10)
    assert not cluster.history.leaders()
    await cluster.unsafe_recover(*NODES)
    assert len(await cluster.consume()) == 12


@schedule(seeds=[0])
async def test_backups_from_different_runs_continue_from_the_newest(cluster):
    for node in (0, 1):
        await cluster.stop(node)
        copy_files(cluster, node)
        await cluster.start(node)
    await cluster.create_topic(NODES)
    await cluster.produce(5)
    await cluster.settle()
    await asyncio.sleep(2)
    copy_files(cluster, 2)
    for node in NODES:
        cluster.restore(node)
    await cluster.start(*NODES)
    assert len(await cluster.consume()) == 5


@schedule()
async def test_a_power_cut_is_no_copy(cluster):
    await cluster.create_topic(NODES)
    await cluster.produce(5)
    cluster.power_cut(*NODES)
    await cluster.start(0, 1)
    assert len(await cluster.consume()) == 5


@pytest.mark.parametrize(("shards", "replicas"), [((2,), 1), ((2, 2), 1), ((1, 1, 1), 3), ((2, 1, 1, 1), 3)])
def test_the_default_replication_factor_follows_the_hosts(shards, replicas):
    async def body(cluster):
        assert await cluster.admin.create_topic({})
        assert len(cluster.history.metadata.replicas) == replicas

    run_script(body, shards=shards)
