"""Unsafe recovery on hosts with shards. Hosts 0 to 2 run the nodes 0 and 3, 1 and 4, and 2 and 5."""

import asyncio

import pytest

from engine.base.errors import ChangeRefused
from tests.simulation.cluster.script import run_script, schedule

pytestmark = pytest.mark.integration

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


@schedule(shards=(1, 1, 1))
async def test_one_lost_host_costs_the_majority_if_another_has_lost_its_metadata(cluster):
    await cluster.create_topic((0, 2))
    await cluster.produce(5)
    await cluster.settle()
    cluster.lose_files(1, "metadata")
    cluster.world.shards[1].start()
    await lose(cluster, 2)
    (blocker,) = cluster.world.shards[0].operations.balancer().blockers
    assert blocker.fix.endswith("--from-nodes 2")
    assert await recover(cluster, 2) == []
    assert len(await cluster.consume()) == 5


@schedule(shards=(1, 1, 1))
async def test_the_broker_that_lost_its_metadata_may_be_named_with_the_lost_host(cluster):
    await cluster.create_topic((0, 2))
    await cluster.produce(5)
    await cluster.settle()
    cluster.lose_files(1, "metadata")
    cluster.world.shards[1].start()
    await lose(cluster, 2)
    assert await recover(cluster, 1, 2) == []
    assert len(await cluster.consume()) == 5


@schedule(shards=SHARDS, seeds=[0])
async def test_a_decommission_without_a_controller_names_the_recovery(cluster):
    await cluster.create_topic((0, 1, 2))
    await lose(cluster, 1, 2)

    async def handle(shard):
        with pytest.raises(ChangeRefused, match=r"--from-nodes 1,2,4,5$"):
            await shard.operations.set_host_decommission(cluster.world.brokers[2].host_key, enabled=True)

    assert await cluster.admin.request("decommission", handle)
    assert await recover(cluster, 1, 2, 4, 5) == []


@pytest.mark.parametrize("replicas", [(2,), (2, 0)])
def test_a_blocked_decommission_finishes_after_the_command_that_it_names(replicas):
    async def body(cluster):
        await cluster.create_topic(replicas)
        await cluster.settle()
        await lose(cluster, 2)
        for node in (2, 5):
            assert await cluster.admin.set_decommission(node, enabled=True)
        await cluster.until(lambda: 5 not in cluster.world.brokers and cluster.history.metadata.previous)
        await asyncio.sleep(1)
        balancer = cluster.world.shards[0].operations.balancer
        (blocker,) = balancer().blockers
        assert blocker.fix.endswith("unsafe-recover --from-nodes 2")
        assert await recover(cluster, 2, 5) == [], "shard 5 is already removed"
        await cluster.until(lambda: 2 not in cluster.world.brokers)
        assert balancer().blockers == ()

    run_script(body, shards=SHARDS)


@schedule(shards=SHARDS, seeds=[0])
async def test_a_blocked_move_names_all_shards_of_the_lost_host(cluster):
    await cluster.create_topic((2, 0))
    await cluster.settle()
    await lose(cluster, 2)
    await cluster.move(1, 0)
    await asyncio.sleep(1)
    (blocker,) = cluster.world.shards[0].operations.balancer().blockers
    assert blocker.fix.endswith("--from-nodes 2,5")
    assert await recover(cluster, 2, 5) == []


@schedule(shards=(2,) * 5)
async def test_the_controller_keeps_one_voter_on_each_remaining_host(cluster):
    await asyncio.sleep(5)
    await cluster.create_topic((0, 1, 2))
    await lose(cluster, 2, 3, 4)
    assert await recover(cluster, *sorted(cluster.world.gone())) == []
    await cluster.until(lambda: members(cluster).voters == (0, 1))
