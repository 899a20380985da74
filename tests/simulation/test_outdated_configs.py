"""No broker deletes by an outdated config, and retention still frees full disks (ADR 66)."""

import asyncio
from dataclasses import replace

import pytest

from engine.base.conditions import TABLE
from engine.controller import freshness
from engine.controller.decisions.commands import ConfigChange, ConfigOperation, TopicConfigChanges
from engine.storage.errors import StorageFull
from engine.storage.log_lifecycle import Event
from tests.simulation.cluster.history import TOPIC
from tests.simulation.cluster.model import Batch
from tests.simulation.cluster.script import run_script, schedule

pytestmark = pytest.mark.integration

SHORT = {"retention.ms": 4_000}
EXPIRED_S = 6


def broker(cluster, node):
    return cluster.world.shards[node].cluster


def roles(cluster):
    """Return the controller leader, and then the first shards of the other two hosts."""
    leader = broker(cluster, 0).controller.controller_id
    return leader, *(node for node in range(3) if node != leader)


async def fill(cluster, replicas, configs=SHORT):
    await cluster.create_topic(replicas, configs)
    if await cluster.leader() != replicas[0]:
        await cluster.transfer(replicas[0])
    await cluster.produce(5)
    await cluster.settle()


async def set_config(cluster, node, name, value):
    async def alter(shard):
        change = ConfigChange(name=name, operation=ConfigOperation.SET, value=str(value))
        changes = TopicConfigChanges(name=TOPIC, changes=(change,))
        (outcome,) = await shard.cluster.controller.alter_topic_configs([changes])
        assert not outcome.error

    assert await cluster.admin.request(f"set {name}={value}", alter, [cluster.world.shards[node]])


def frozen_metadata(cluster, node):
    return broker(cluster, node).controller._applier.lock


def starts(cluster, nodes):
    return {cluster.replica(node).log.start_offset for node in nodes}


async def until_freed(cluster, nodes):
    await cluster.until(lambda: not any(cluster.replica(node).log.size_bytes for node in nodes))


def set_minimum_free(cluster, nodes, size):
    for node in nodes:
        storage = cluster.world.shards[node].storage
        storage.config = replace(storage.config, min_free_bytes=size)
        storage.space.update()


@schedule(seeds=[0])
async def test_follower_with_a_hung_disk_keeps_records_after_retention_is_raised(cluster):
    leader, _, lagging = nodes = roles(cluster)
    await fill(cluster, nodes)
    cluster.stall(lagging)
    await set_config(cluster, leader, "retention.ms", -1)
    await asyncio.sleep(EXPIRED_S)
    cluster.resume(lagging)
    await asyncio.sleep(1)
    await cluster.transfer(lagging)
    assert len(await cluster.consume()) == 5


@schedule(seeds=[0], shards=(2, 1, 1))
async def test_lagging_leader_on_a_second_shard_keeps_records(cluster):
    await fill(cluster, (3, 1, 2))
    async with frozen_metadata(cluster, 3):
        await set_config(cluster, 1, "retention.ms", -1)
        await asyncio.sleep(EXPIRED_S)
    await asyncio.sleep(1)  # the confirmation succeeds now, but its plan is outdated
    assert starts(cluster, (3, 1, 2)) == {0}
    await set_config(cluster, 1, "retention.ms", 1_000)
    await until_freed(cluster, (3, 1, 2))


@schedule(seeds=[0])
async def test_followers_with_current_metadata_wait_for_the_leaders_trim(cluster):
    controller, leader, other = roles(cluster)
    await fill(cluster, (leader, controller, other), {})
    async with frozen_metadata(cluster, leader):
        await set_config(cluster, controller, "retention.ms", 500)
        await asyncio.sleep(3)
        assert starts(cluster, range(3)) == {0}
    await until_freed(cluster, range(3))


@schedule(seeds=[0])
async def test_lagging_replica_does_not_compact_after_compaction_is_turned_off(cluster):
    leader, _, lagging = nodes = roles(cluster)
    await cluster.create_topic(nodes, {"cleanup.policy": "compact", "segment.bytes": 100})
    await cluster.settle()
    async with frozen_metadata(cluster, lagging):
        await set_config(cluster, leader, "cleanup.policy", "delete")
        for number in range(6):
            await cluster.send(Batch(((b"key", b"%d" % number),)))
        await asyncio.sleep(7)
    await cluster.transfer(lagging)
    assert len(await cluster.consume()) == 6


@schedule(seeds=[0])
async def test_controller_leader_without_a_majority_is_not_current(cluster):
    shard = cluster.world.shards[roles(cluster)[0]]
    await cluster.create_topic((0, 1, 2))
    cluster.cut([shard.node])
    controller = shard.cluster.controller
    assert controller.leading
    assert not await shard.process.run(cluster.world.loop.create_task, controller.freshness.confirm())


@schedule(seeds=[0])
async def test_restarted_broker_keeps_records_if_retention_was_raised_while_it_was_down(cluster):
    controller, node, _ = roles(cluster)
    await fill(cluster, (node,))
    cluster.kill(node)
    await set_config(cluster, controller, "retention.ms", -1)
    await asyncio.sleep(EXPIRED_S)
    await cluster.start(node)
    await asyncio.sleep(2)
    assert len(await cluster.consume()) == 5


def test_held_back_deletions_are_reported_until_they_resume(monkeypatch):
    def is_reported():
        return any(each.kind is freshness.DELETIONS_HELD_BACK for each in TABLE.active())

    async def body(cluster):
        await fill(cluster, (0,))
        cluster.kill(1, 2)
        await cluster.until(is_reported)
        assert starts(cluster, [0]) == {0}
        await cluster.start(1, 2)
        await until_freed(cluster, [0])
        await cluster.until(lambda: not is_reported())

    monkeypatch.setattr(freshness, "REPORT_AFTER_S", 1)
    run_script(body)


def test_lost_trim_of_an_idle_partition_is_repeated():
    async def body(cluster):
        await fill(cluster, (0, 1, 2))
        await cluster.until(lambda: cluster.replica(0).group.core.is_quiet)
        cluster.world.hub.loss = 1.0
        log = cluster.replica(0).log
        cluster.history.requested_trim = 5
        cluster.world.shards[0].process.run(log.drop_before, 5)
        await asyncio.sleep(0.2)
        cluster.world.hub.loss = 0.0
        assert starts(cluster, (1, 2)) == {0}
        await until_freed(cluster, (1, 2))

    run_script(body)


@pytest.mark.parametrize(("hosts", "full"), [(1, [0]), (3, [2]), (3, [0, 1, 2])])
def test_retention_frees_full_disks_that_refuse_even_the_controller_log(hosts, full):
    async def body(cluster):
        await fill(cluster, tuple(range(hosts)))
        set_minimum_free(cluster, full, 1 << 50)
        refused = StorageFull("the disk is full")
        for node in full:
            broker(cluster, node).log.partition.log.transition(Event.SUSPEND, refused)
            broker(cluster, node).controller.writer.broken = str(refused)
        await until_freed(cluster, range(hosts))
        for node in full:
            broker(cluster, node).log.partition.log.transition(Event.RESUME)
            broker(cluster, node).controller.writer.broken = None
        set_minimum_free(cluster, full, 0)

    run_script(body, shards=(1,) * hosts)


@schedule(seeds=[0])
async def test_leader_that_full_followers_keep_from_committing_frees_their_disks(cluster):
    await fill(cluster, (0, 1), SHORT | {"segment.bytes": 100})
    follower = cluster.world.shards[1]
    follower.disk.space = follower.storage.space.free_bytes = 8 << 20  # below the floor for required batches
    set_minimum_free(cluster, [1], 1 << 50)
    write = cluster.world.spawn(cluster.send(Batch(((b"key", b"value"),), producer_id=1, sequence=0)))
    group = cluster.replica(0).group
    await cluster.until(lambda: group.log.end_offset > 5)
    cluster.world.shards[0].process.run(group.campaign_after, group.term)
    await cluster.until(lambda: cluster.replica(1).log.start_offset > 0)
    assert not group.leads
    set_minimum_free(cluster, [1], 0)
    await write


def test_log_starts_agree_once_a_leader_that_was_replaced_during_retention_leads_again():
    async def body(cluster):
        await fill(cluster, (2, 3, 4))
        await cluster.world.until(lambda: starts(cluster, [2]) == {5}, "no retention", poll_s=0.001)
        cluster.kill(3, 4)
        await set_config(cluster, 0, "retention.ms", -1)
        await cluster.stop(2)
        await cluster.start(3, 4)
        await cluster.leader()
        await cluster.produce()
        await cluster.start(2)
        assert starts(cluster, [3, 4]) == {0}

    assert run_script(body, shards=(1,) * 5).counts["expired ahead of the leader"]
