"""Scripted schedules in which a broker starts from a backup while the others disagree about the metadata."""

import asyncio

import pytest

from engine.base.conditions import TABLE
from engine.base.startup import StartFailed
from tests.simulation.cluster import lost_majority
from tests.simulation.cluster.script import NO_BALANCERS, Script, run_script, schedule
from tests.simulation.cluster.world import Settings, World

pytestmark = pytest.mark.integration

RESTORED, COMPLETE, LAGGING = 0, 1, 2
SHARDS = pytest.mark.parametrize("shards", [(1, 1, 1), (2, 2, 2)])


def hosts(cluster, *numbers):
    return [shard for number in numbers for shard in cluster.world.on_host(number)]


def start(cluster, *numbers):
    for shard in hosts(cluster, *numbers):
        shard.start()


async def lose_the_newest_topic(cluster, *, is_noticed):
    """Stop all brokers, so that only `COMPLETE` has the topic. `LAGGING` may know that `RESTORED` runs on a backup."""
    restored = hosts(cluster, RESTORED)
    if is_noticed:
        for shard in restored:
            await cluster.back_up(shard.node)
        await asyncio.sleep(1)
    else:
        cluster.world.faults.backups |= {
            shard: (shard.storage.age, shard.disk.snapshot()) for shard in restored
        }
    cluster.kill(*(shard.node for shard in hosts(cluster, LAGGING)))
    await asyncio.sleep(5)
    await cluster.create_topic((0, 1, 2) if is_noticed else (COMPLETE,))
    await cluster.produce(10)
    await asyncio.sleep(1)
    cluster.kill(*(shard.node for shard in hosts(cluster, COMPLETE)))
    for shard in restored:
        cluster.restore(shard.node)


@SHARDS
@pytest.mark.parametrize("seed", range(2))
def test_restored_broker_elects_no_controller_with_a_peer_that_knows_its_age(shards, seed):
    async def body(cluster):
        await lose_the_newest_topic(cluster, is_noticed=True)
        start(cluster, RESTORED, LAGGING)
        await asyncio.sleep(20)
        assert not cluster.world.ready()
        await cluster.start(*range(len(cluster.world.shards)))
        assert len(await cluster.consume()) == 10

    run_script(body, seed, shards=shards)


def run_without_final_checks(body, seed, shards):
    """The final checks expect every broker to start, and the metadata never to roll back."""
    world = World(seed, Settings(shards=shards, properties=NO_BALANCERS), traced=True)
    world.run(lambda: body(Script(world)))


@pytest.mark.parametrize("seed", range(4))
def test_no_candidate_wins_without_metadata_that_a_reachable_broker_has_committed(seed):
    async def body(cluster):
        await lose_the_newest_topic(cluster, is_noticed=False)
        start(cluster, COMPLETE)
        await asyncio.sleep(0.5)
        await cluster.start(COMPLETE, RESTORED, LAGGING)
        assert len(await cluster.consume()) == 10

    run_script(body, seed)


@SHARDS
@pytest.mark.parametrize("seed", range(2))
def test_broker_with_newer_metadata_stops_and_keeps_its_data(shards, seed):
    async def body(cluster):
        await lose_the_newest_topic(cluster, is_noticed=False)
        await cluster.start(*(shard.node for shard in hosts(cluster, RESTORED, LAGGING)))
        complete = cluster.world.shards[COMPLETE]
        for _ in range(2):
            complete.refusal = None
            complete.expects_refusal = True
            complete.start()
            await cluster.until(lambda: complete.refusal)
            assert isinstance(complete.refusal, StartFailed)
            assert "may hold the only copy" in str(complete.refusal)
        assert complete.disk.list_directory("/simulated/kafka/t")
        assert [each.subject for each in TABLE.active() if each.kind.name == "metadata_conflict"] == [
            str(COMPLETE)
        ]

    run_without_final_checks(body, seed, shards)


@schedule()
async def test_a_starting_broker_accepts_the_log_start_of_a_trimmed_controller_log(cluster):
    await cluster.create_topic((0, 1, 2))
    assert await cluster.admin.snapshot_controller()
    await cluster.until(
        lambda: all(each.cluster.log.partition.log.start_offset for each in cluster.world.shards)
    )
    cluster.kill(2)
    await cluster.produce(1)
    assert await cluster.admin.set_config("retention.ms", 600_000)
    await cluster.start(2)


@schedule(shards=(2, 2, 2))
async def test_a_survivor_that_learns_of_its_restore_during_the_forced_election_votes(cluster):
    """A learner of the controller's group queries no peer until one requests its vote."""
    await asyncio.sleep(5)
    await cluster.back_up(3)
    await cluster.create_topic((0, 1, 2))
    await cluster.produce(5)
    await cluster.settle()
    await asyncio.sleep(1)
    for host in (1, 2):
        cluster.lose_host(host)
    await asyncio.sleep(5)  # node 0 stops leading, and sends nothing more to learners
    cluster.restore(3)
    await lost_majority.recover(cluster.world, cluster.world.shards[0])
    assert len(await cluster.consume()) == 5


@schedule(seeds=[0])
async def test_leader_whose_entries_wait_for_a_truncation_reports_no_conflict(cluster):
    await asyncio.sleep(3)
    leader = cluster.world.shards[0].cluster.controller.controller_id
    waiting, restarted = (shard for shard in cluster.world.shards if shard.node != leader)
    group, truncated = waiting.cluster.log.partition.group, asyncio.Event()
    waiting.process.run(group.store._queue_truncation, group.core.log.end, truncated.wait)

    async def change(shard):
        await shard.cluster.controller.set_cluster_config({"log_retention_ms": 60_000})

    assert await cluster.admin.request("change a property", change, [restarted])
    await asyncio.sleep(1)
    cluster.kill(leader, restarted.node)
    await asyncio.sleep(3)
    restarted.start()
    await cluster.until(lambda: group.core.leading or waiting.process.run(group.campaign))
    await asyncio.sleep(1)
    assert group.log.end_offset < group.core.log.end.offset
    truncated.set()
    await cluster.until(lambda: restarted.cluster)
