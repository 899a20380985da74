"""Hosts with many shards: idle traffic, and failover through hubs (ADR 58)."""

import asyncio
from unittest.mock import patch

import pytest

from tests.simulation.cluster.script import NO_BALANCERS, Script, run_script, schedule
from tests.simulation.cluster.world import Settings, World

pytestmark = pytest.mark.integration

SHARDS = (3, 3, 3)
"""Hosts 0, 1 and 2 have the nodes (0, 3, 4), (1, 5, 6) and (2, 7, 8)."""


def idle_messages_per_shard(count):
    """Return the messages that an average shard sends in a second, with one replicated partition per shard."""
    world, rates = World(0, Settings(shards=(count,) * 3, properties=NO_BALANCERS)), []

    async def main():
        assert await world.admin.create_topic({}, partitions=3 * count, replication_factor=3)
        await Script(world).until(
            lambda: all(
                group.core.is_quiet
                for shard in world.shards
                for group in shard.cluster.groups.groups.values()
            )
        )
        await asyncio.sleep(4)
        with patch.object(world.hub, "transmit", wraps=world.hub.transmit) as transmit:
            await asyncio.sleep(3)
        assert all(shard.cluster.gossip.alive(other.node) for shard in world.shards for other in world.shards)
        rates.append(transmit.call_count / 3 / len(world.shards))

    world.run(main)
    print(f"3 x {count}: {rates[0]:.1f} messages per shard and second")
    return rates[0]


# Startup is cubic in the shards: in one process, every shard saves all addresses after each registration.
@pytest.mark.parametrize("count", [8, pytest.param(96, marks=[pytest.mark.soak, pytest.mark.timeout(7200)])])
def test_idle_messages_per_shard_do_not_grow_with_the_shards(count):
    assert idle_messages_per_shard(count) <= idle_messages_per_shard(2)


@schedule(shards=(2, 1, 1), seeds=[0])
async def test_a_hub_without_other_shards_does_not_gossip_for_each_controller_record(cluster):
    await cluster.create_topic((0,))
    await asyncio.sleep(4)
    lone = next(each.cluster for each in cluster.world.shards[1:3] if not each.cluster.controller.leading)
    before, records = lone.gossip.metrics.sent, 20
    for index in range(records):
        assert await cluster.admin.set_config("retention.ms", 600_000 + index)
        await asyncio.sleep(0.02)
    assert lone.gossip.metrics.sent - before < records


async def quiet_partition(cluster, replicas):
    await cluster.create_topic(replicas)
    await cluster.settle()
    if await cluster.leader() != replicas[0]:
        await cluster.transfer(replicas[0])
    await asyncio.sleep(4)
    assert cluster.replica(replicas[0]).group.core.is_quiet


def advertised(cluster, nodes):
    """Return the running leaders that these brokers know for the partition; None for a broker that knows none."""
    controllers = [cluster.world.shards[node].cluster.controller for node in nodes]
    leaders = [(each, each.leader_of(cluster.history.metadata).node_id) for each in controllers]
    return {leader if each.is_running(leader) else None for each, leader in leaders}


def fail(cluster, node, how):
    if how == "kill":
        cluster.kill(node)
    elif how == "hang":
        cluster.cut([node])
    else:
        cluster.power_cut(cluster.world.shards[node].host)


@pytest.mark.parametrize("leader", [1, 6], ids=["hub", "other shard"])
@pytest.mark.parametrize(("how", "virtual_s"), [("kill", 0.6), ("hang", 1.5), ("power cut", 1.5)])
def test_a_quiet_partition_fails_over_within_the_election_timeout(leader, how, virtual_s):
    async def body(cluster):
        await quiet_partition(cluster, (leader, 4, 8))
        fail(cluster, leader, how)
        await asyncio.sleep(virtual_s)
        assert advertised(cluster, (0, 2, 3, 4, 7, 8)) in ({4}, {8})
        await asyncio.sleep(3)
        assert not cluster.world.shards[3].cluster.controller.is_running(leader)

    run_script(body, shards=SHARDS)


@pytest.mark.parametrize("how", ["kill", "hang"])
def test_a_hub_that_fails_and_returns_hides_no_other_leader(how):
    async def body(cluster):
        await quiet_partition(cluster, (6, 4, 8))
        term = cluster.replica(6).leader_epoch
        fail(cluster, 1, how)
        for step in range(200):
            await asyncio.sleep(0.05)
            assert advertised(cluster, (0, 3, 5, 6, 7)) == {6}
            if step == 100:
                cluster.reconnect()
                cluster.world.shards[1].start()
        assert cluster.replica(6).leader_epoch == term

    run_script(body, shards=SHARDS)


@schedule(shards=SHARDS, seeds=[0])
async def test_hosts_find_each_other_without_their_first_shards(cluster):
    await quiet_partition(cluster, (6, 4, 8))
    cluster.kill(0, 1, 2)
    await asyncio.sleep(6)
    assert advertised(cluster, range(3, 9)) == {6}


@schedule(shards=SHARDS, seeds=[0])
async def test_a_broken_link_between_two_hosts_hides_no_leader(cluster):
    await quiet_partition(cluster, (8, 6, 4))
    cluster.cut((0, 3, 4), (1, 5, 6))
    await asyncio.sleep(5)
    cluster.world.shards[8].process.run(
        cluster.world.shards[8].cluster.reconciler.transfer, cluster.history.log_id, 6
    )
    await asyncio.sleep(1)
    assert advertised(cluster, range(9)) == {6}
    assert not cluster.world.shards[3].cluster.controller.alive(6)


@schedule(shards=SHARDS, seeds=[0])
async def test_a_leader_that_reaches_its_hub_but_not_its_followers_is_replaced(cluster):
    await quiet_partition(cluster, (6, 4, 8))
    cluster.world.hub.cuts |= {(6, 4), (6, 8)}  # silently: the followers' connections stay open
    await cluster.produce()
    assert await cluster.leader() != 6


@schedule(shards=(2, 2, 2), seeds=[0])
async def test_the_voting_shard_of_a_dead_host_is_decommissioned(cluster):
    cluster.lose_host(2)
    await asyncio.sleep(4)
    assert await cluster.admin.set_decommission(2, enabled=True)
    await cluster.until(lambda: 2 in cluster.world.shards[0].cluster.controller.state.brokers.removed)
    assert cluster.world.shards[0].cluster.log.partition.group.configuration.voters == (0, 1)
