"""Unsafe recovery of the controller on hosts with shards. Hosts 0 to 2 run the nodes 0 and 3, 1 and 4, and 2 and 5."""

import asyncio

from engine.base.errors import ChangeRefused
from tests.simulation.cluster.script import schedule

SHARDS = (2, 2, 2)


async def recover(cluster, *nodes, at=0):
    """Run the whole plan of `unsafe-recover` on one broker, and return its errors."""
    errors = []

    async def handle(shard):
        plan = [view[:3] for view in shard.operations.majority_lost(nodes)]
        try:
            results = await shard.operations.force_recover(nodes, plan)
        except ChangeRefused as refusal:
            errors.append(str(refusal))
        else:
            errors.extend(result.error for result in results if result.error)

    assert await cluster.admin.request("unsafe-recover", handle, [cluster.world.shards[at]])
    return errors


async def lose(cluster, *hosts):
    for host in hosts:
        cluster.lose_host(host)
    await asyncio.sleep(10)


def members(cluster, node=0):
    return cluster.world.shards[node].cluster.log.partition.group.configuration


@schedule(shards=SHARDS)
async def test_the_other_shard_of_the_surviving_host_serves_its_partition(cluster):
    await cluster.create_topic((3, 1, 2))
    await cluster.produce(5)
    await cluster.settle()
    await lose(cluster, 1, 2)
    assert await recover(cluster, 1, 2, 4, 5) == []
    assert len(await cluster.consume()) == 5
    await cluster.until(lambda: members(cluster).voters == (0,) and 3 in members(cluster).learners)
    assert await recover(cluster, 1, 2, 4, 5) == []


@schedule(shards=SHARDS)
async def test_metadata_that_only_a_learner_has_survives(cluster):
    await asyncio.sleep(5)
    cluster.cut([0])
    await asyncio.sleep(10)
    others = cluster.world.shards[1:]
    cluster.world.ready, ready = lambda: others, cluster.world.ready
    await cluster.create_topic((3, 1, 2))
    cluster.world.ready = ready
    await cluster.produce(5)
    await asyncio.sleep(1)
    await lose(cluster, 1, 2)
    cluster.reconnect()
    await asyncio.sleep(5)
    assert not cluster.world.shards[0].cluster.controller.topics
    assert await recover(cluster, 1, 2, 4, 5) == []
    await cluster.until(lambda: cluster.world.shards[0].cluster.controller.topics)
    assert await recover(cluster, 1, 2, 4, 5) == []
    assert len(await cluster.consume()) == 5


@schedule(shards=(1,) * 6)
async def test_a_learner_continues_when_every_voter_is_lost(cluster):
    await asyncio.sleep(5)
    voters, (learner,) = members(cluster).voters, members(cluster).learners
    await cluster.create_topic((learner, *voters[:2]))
    await cluster.produce(5)
    await cluster.settle()
    await lose(cluster, *voters)
    assert await recover(cluster, *voters, at=learner) == []
    assert len(await cluster.consume()) == 5


@schedule(shards=SHARDS, seeds=[0])
async def test_naming_only_some_lost_shards_is_refused_with_the_whole_list(cluster):
    await cluster.create_topic((3, 1, 2))
    await lose(cluster, 1, 2)
    for named in ((1, 2), (1, 4)):
        (error,) = await recover(cluster, *named)
        assert error.endswith("--from-nodes 1,2,4,5")
        assert members(cluster).voters == (0, 1, 2)
    assert await recover(cluster, 1, 2, 4, 5, at=3) == []


@schedule(shards=SHARDS)
async def test_a_survivor_that_is_refilling_its_metadata_votes(cluster):
    await cluster.create_topic((0, 1, 2))
    await cluster.produce(5)
    await cluster.settle()
    await lose(cluster, 1, 2)
    shard = cluster.world.shards[3]
    shard.process.run(shard.cluster.log.partition.group.core.lose_log)
    assert await recover(cluster, 1, 2, 4, 5) == []
    assert len(await cluster.consume()) == 5
