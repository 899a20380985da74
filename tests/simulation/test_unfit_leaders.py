"""Leadership leaves a broker that is unfit to lead, and returns after a healthy period."""

import asyncio
import errno
from unittest.mock import patch

import pytest

from engine.base.conditions import TABLE
from engine.controller.decisions.commands import NewTopic
from engine.node.cluster import Cluster
from tests.simulation.cluster.script import schedule

pytestmark = pytest.mark.integration

BALANCED = {"partition_autobalancing_mode": "off"}


async def led_by(cluster, node, configs=None):
    await cluster.create_topic((node, *(other for other in range(3) if other != node)), configs)
    await cluster.produce()
    await cluster.settle()
    await cluster.transfer(node)


def broker(cluster, node):
    return cluster.world.shards[node].cluster


def terms(cluster):
    return [group.term for node in range(3) for group in broker(cluster, node).groups.groups.values()]


def disk_conditions():
    return {(each.kind.name, each.subject) for each in TABLE.active() if each.kind.area == "disk"}


def delay_disk_jobs(cluster, node, delay_s):
    cluster.world.shards[node].process.run_job = lambda job: cluster.world.loop.call_later(delay_s, job)


@schedule(seeds=[0], properties=BALANCED)
async def test_hung_disk_hands_over_partitions_and_controller_until_it_recovers(cluster):
    node = broker(cluster, 0).controller.controller_id
    await led_by(cluster, node)
    cluster.stall(node)
    write = cluster.world.spawn(cluster.produce())
    await asyncio.sleep(4)
    assert await cluster.leader() != node
    assert broker(cluster, (node + 1) % 3).controller.controller_id not in {node, -1}
    assert ("disk_sync_overdue", str(node)) in disk_conditions()
    await write
    before = terms(cluster)
    await asyncio.sleep(12)
    assert terms(cluster) == before
    cluster.resume(node)
    await cluster.until(lambda: cluster.replica(node).leads)
    assert ("disk_sync_overdue", str(node)) not in disk_conditions()


@schedule(seeds=[0], properties=BALANCED)
async def test_slow_disk_hands_over_while_idle_and_gets_nothing_back(cluster):
    await led_by(cluster, 1, {"write.caching": "true"})
    delay_disk_jobs(cluster, 1, 0.3)
    await cluster.until(lambda: not cluster.replica(1).leads)
    await asyncio.sleep(1)
    assert ("disk_syncs_slow", "1") in disk_conditions()
    before = terms(cluster)
    await asyncio.sleep(12)
    assert terms(cluster) == before
    delay_disk_jobs(cluster, 1, 0)


@schedule(seeds=[0, 1])
async def test_nothing_moves_if_all_disks_hang_or_are_slow(cluster):
    await led_by(cluster, 1)
    await asyncio.sleep(3)
    before = terms(cluster)
    cluster.stall(0, 1, 2)
    await asyncio.sleep(15)
    assert len(broker(cluster, 1).fitness.unfit) == 3
    cluster.resume(0, 1, 2)
    for delay_s in (0, 0.3, 0):
        for node in range(3):
            delay_disk_jobs(cluster, node, delay_s)
        await cluster.produce()
        await asyncio.sleep(8)
    assert terms(cluster) == before


@schedule(seeds=[0], properties=BALANCED)
async def test_relapses_delay_the_return_even_under_a_new_controller(cluster):
    await led_by(cluster, 2)
    await asyncio.sleep(1)
    for _ in range(3):
        cluster.cut([2])
        await asyncio.sleep(4)
        cluster.reconnect()
        await asyncio.sleep(6)
    assert [broker(cluster, node).fitness.recovering for node in range(3)] == [{2}, {2}, set()]
    old = broker(cluster, 0).controller.controller_id
    assert broker(cluster, old).reconciler.transfer(0, None) is None
    await asyncio.sleep(11)
    assert broker(cluster, 1 - old).controller.leading
    assert not cluster.replica(2).leads
    await cluster.until(lambda: cluster.replica(2).leads)


@schedule(seeds=[0])
async def test_a_crash_is_a_relapse_and_a_planned_restart_is_not(cluster):
    await led_by(cluster, 2)
    for is_planned in (True, True, False):
        if is_planned:
            await cluster.stop(2)
        else:
            cluster.kill(2)
        await asyncio.sleep(2)
        await cluster.start(2)
        await asyncio.sleep(3)
        assert broker(cluster, 0).fitness.recovering == (set() if is_planned else {2})


@schedule(seeds=[0])
async def test_maintenance_mode_is_switched_through_a_broker_with_a_hung_disk(cluster):
    await led_by(cluster, 2)
    cluster.stall(2)
    shard = cluster.world.shards[2]
    for enabled in (True, False):
        request = shard.operations.set_maintenance(2, enabled=enabled)
        await shard.process.run(cluster.world.loop.create_task, request)
        await asyncio.sleep(1)
        assert broker(cluster, 0).gossip.report_of(2).drain.finished == enabled
    cluster.resume(2)


@schedule(seeds=[0])
async def test_a_hung_leader_stays_if_its_successor_would_need_its_vote(cluster):
    await led_by(cluster, 1)
    cluster.kill(2)
    await asyncio.sleep(4)
    cluster.stall(1)
    await asyncio.sleep(15)
    assert broker(cluster, 1).fitness.unfit == {1: {"sync_overdue"}}
    assert cluster.replica(1).leads
    cluster.resume(1)
    await cluster.start(2)


@schedule(seeds=[0])
async def test_a_broker_with_a_hung_disk_forwards_commands_and_the_controller_records_it(cluster):
    await led_by(cluster, 2)
    cluster.stall(2)
    await asyncio.sleep(6)
    controller = broker(cluster, 2).controller
    request = controller.create_topics([NewTopic(name="new")], timeout_ms=2000)
    (outcome,) = await cluster.world.shards[2].process.run(cluster.world.loop.create_task, request)
    assert outcome.ok
    assert "new" not in controller.topics
    assert controller.freshness.is_fenced
    # Simulated brokers share the table, in which broker 2's own report replaces the controller's.
    with patch.object(TABLE, "report", wraps=TABLE.report) as report:
        await cluster.until(lambda: any("broker 2 reports" in call.args[2] for call in report.mock_calls))
    cluster.resume(2)


@schedule(seeds=[0])
async def test_writes_resume_after_every_write_ahead_file_has_failed(cluster):
    await cluster.create_topic((0,))
    await cluster.produce()
    shard, errors = cluster.world.shards[0], []

    def fail(*_):
        raise OSError(errno.ENOSPC, "a copy-on-write file system is full")

    shard.errors.write_durable = fail
    for _ in range(4):
        shard.process.run(shard.storage.key_value.put, 999, {1: b"value"}, errors.append)
        await asyncio.sleep(0.1)
    assert all(errors)
    del shard.errors.write_durable
    await asyncio.sleep(2)
    await cluster.produce()


async def restart_without_serving(cluster, node):
    await cluster.stop(node)
    with patch.object(Cluster, "mark_serving", create=True):
        await cluster.start(node)
    await asyncio.sleep(3)


def serve(cluster, node):
    cluster.world.shards[node].process.run(broker(cluster, node).mark_serving)


async def placed(cluster, name, replicas):
    new = NewTopic(name=name, partitions=6, replication_factor=replicas)
    controller = broker(cluster, 0).controller
    request = controller.create_topics([new], timeout_ms=2000)
    (outcome,) = await cluster.world.shards[0].process.run(cluster.world.loop.create_task, request)
    return [each.replicas for each in controller.topics[outcome.name].partitions]


@schedule(seeds=[0], properties=BALANCED)
async def test_a_starting_broker_gets_no_leadership_until_it_serves(cluster):
    await cluster.create_topic((2, 0, 1))
    await cluster.produce()
    await restart_without_serving(cluster, 2)
    before = terms(cluster)
    await asyncio.sleep(15)
    leader = await cluster.leader()
    assert (leader != 2, terms(cluster)) == (True, before)
    assert "is starting" in broker(cluster, leader).reconciler.transfer(cluster.history.log_id, 2)
    serve(cluster, 2)
    await cluster.until(lambda: cluster.replica(2).leads)


@schedule(seeds=range(4))
async def test_a_starting_broker_lets_another_win_the_election(cluster):
    await led_by(cluster, 1)
    await restart_without_serving(cluster, 2)
    term = cluster.replica(1).leader_epoch
    cluster.kill(1)
    await asyncio.sleep(4)
    assert (await cluster.leader(), cluster.replica(0).leader_epoch) == (0, term + 1)
    serve(cluster, 2)
    await cluster.start(1)


@schedule(seeds=[0])
async def test_new_partitions_use_a_starting_broker_only_if_they_need_it(cluster):
    await led_by(cluster, 0)
    await restart_without_serving(cluster, 2)
    assert {node for each in await placed(cluster, "two", 2) for node in each} == {0, 1}
    assert {each[2] for each in await placed(cluster, "three", 3)} == {2}
    serve(cluster, 2)
