"""Scripted schedules in which replicas and brokers are added and removed."""

import asyncio
import errno
from dataclasses import replace
from unittest.mock import patch

import pytest

from engine.controller.tables.topics import PartitionMetadata
from engine.wire.error_codes import ErrorCode
from tests.engine.storage.faulty_disk import Fault
from tests.simulation.cluster.model import Batch
from tests.simulation.cluster.script import run_script, schedule

pytestmark = pytest.mark.integration

FIVE_HOSTS = (1, 1, 1, 1, 1)


@schedule(shards=FIVE_HOSTS, seeds=[0])
async def test_a_replica_that_is_added_again_does_not_elect_one_that_missed_its_removal(cluster):
    await cluster.create_topic((2, 3, 4))
    await cluster.settle()
    cluster.kill(4)
    await cluster.move(2, 1, 4)
    await cluster.until(lambda: cluster.replica(3) is None)
    await cluster.produce(5)
    cluster.cut([1, 2])
    await cluster.start(4)
    cluster.kill(1, 2)
    await cluster.move(3, 1, 4)
    await asyncio.sleep(4)
    assert cluster.history.leaders() == []


@schedule(seeds=[0], raft_limits={"append_bytes_max": 100}, network_delay_max_s=0.03)
async def test_a_partial_copy_that_names_its_node_as_the_only_voter_does_not_lead(cluster):
    await cluster.create_topic((1,))
    for node in (2, 1):
        await cluster.move(node)
        await cluster.settle()
        await cluster.produce(10)
    await cluster.move(2)
    await cluster.until(lambda: cluster.replica(2))
    group = cluster.replica(2).group
    while group.core.log.committed_members(group.core.log.durable)[0].members != (2,):  # noqa: ASYNC110
        await asyncio.sleep(0.0001)
    cluster.kill(1, 2)
    await cluster.start(2)
    await asyncio.sleep(4)
    assert cluster.history.leaders() == []


@schedule(seeds=[0])
async def test_a_delayed_report_does_not_end_a_later_move_to_the_same_target(cluster):
    await cluster.create_topic((1,))
    await cluster.produce(3)
    cluster.kill(2)
    await cluster.move(2)
    revision = cluster.history.metadata.revision
    await cluster.cancel()
    await cluster.settle()
    await cluster.move(2)

    async def report(shard):
        controller = shard.cluster.controller
        await controller.finish_move(controller.topics["t"].topic_id, 0, (2,), revision=revision)

    assert await cluster.admin.request("a delayed report", report)
    assert cluster.history.metadata.previous == (1,)


@schedule(shards=FIVE_HOSTS, seeds=[0])
async def test_a_leader_that_missed_a_cancellation_does_not_resume_the_move(cluster):
    await cluster.create_topic((1, 2, 3))
    cluster.kill(4)
    await cluster.move(1, 2, 4)
    await asyncio.sleep(1.5)
    cluster.cut([2], [0])
    await cluster.cancel()
    await cluster.settle()
    leader = cluster.world.shards[1]
    leader.process.run(leader.cluster.reconciler.transfer, cluster.history.log_id, 2)
    await asyncio.sleep(2)
    assert (await cluster.leader(), cluster.replica(2).group.configuration.members) == (2, (1, 2, 3))


@schedule(seeds=[0])
async def test_a_move_to_a_broker_in_maintenance_ends(cluster):
    await cluster.create_topic((1,))
    assert await cluster.admin.set_maintenance(2, enabled=True)
    await cluster.move(2)
    await cluster.settle()
    assert await cluster.leader() == 2


@schedule(shards=(1, 1, 1, 1), seeds=[0])
async def test_a_removed_broker_does_not_become_a_controller_voter_again(cluster):
    assert await cluster.admin.set_decommission(3, enabled=True)
    await cluster.until(cluster.world.gone)
    await asyncio.sleep(0.9)
    assert cluster.world.shards[0].cluster.log.partition.group.configuration.voters == (0, 1, 2)


@schedule(seeds=[0])
async def test_an_unreplicated_log_that_starts_inside_a_batch_moves(cluster):
    await cluster.create_topic((1,))
    await cluster.send(Batch(((b"key", b"value"),) * 4))
    await cluster.trim(2)
    await cluster.move(2)
    await cluster.settle()
    assert list(await cluster.consume()) == [2, 3]


@schedule(seeds=[0])
async def test_the_source_founds_a_cancelled_move_from_a_snapshot_of_cluster_version_22(cluster):
    await cluster.create_topic((2,))
    await cluster.produce(3)
    cluster.kill(2)
    await cluster.move(1)
    await cluster.cancel()
    to_json = PartitionMetadata.to_json
    with patch.object(
        PartitionMetadata, "to_json", lambda each: to_json(replace(each, founders=None, revision=0))
    ):
        assert await cluster.admin.snapshot_controller()
        await cluster.until(lambda: cluster.history.metadata.initial_voters is None)
    await cluster.start(2)
    assert len(await cluster.consume()) == 3


@schedule(shards=(2, 2, 1), seeds=[0])
async def test_a_leader_that_may_be_deposed_does_not_end_a_move(cluster):
    await cluster.create_topic((3, 4, 2))
    await cluster.settle()
    await cluster.move(3, 4)
    core = cluster.replica(await cluster.leader()).group.core
    while core.configuration.members != (3, 4) or core.commit < core.log.end:  # noqa: ASYNC110  # virtual time
        await asyncio.sleep(0.001)
    cluster.cut([3], [4])
    await asyncio.sleep(2)
    assert cluster.history.metadata.previous


@schedule(shards=(1, 2, 2))
async def test_the_controller_does_not_promote_a_shard_of_a_host_that_just_failed(cluster):
    await cluster.create_topic((0, 1))
    await cluster.settle()
    await asyncio.sleep(2)
    cluster.lose_host(2)
    await cluster.world.shards[0].operations.set_decommission(2, enabled=True)
    await asyncio.sleep(10)
    assert cluster.world.shards[0].cluster.groups.groups[0].configuration.voters == (0, 1)


@schedule()
async def test_a_write_in_flight_is_not_duplicated_when_its_partition_becomes_replicated(cluster):
    await cluster.create_topic((0,))
    await cluster.produce(1)

    async def produce_until_moved():
        while cluster.replica(0).group is None:
            await cluster.history.producers.deliver(Batch(((b"key", b"value"),)))

    producers = [cluster.world.spawn(produce_until_moved()) for _ in range(3)]
    await cluster.move(0, 1, 2)
    await cluster.until(lambda: all(task.done() for task in producers))
    assert len(await cluster.consume()) == len(cluster.history.model.acknowledged)


@schedule()
async def test_a_replica_added_on_a_broker_that_is_down_is_not_reported_as_stalled(cluster):
    await cluster.create_topic((0, 1))
    await cluster.produce(1)
    cluster.kill(2)
    await asyncio.sleep(2)
    await cluster.move(0, 1, 2)
    await asyncio.sleep(30)
    assert [shard.cluster.groups.stalls.total for shard in cluster.world.ready()] == [0, 0]


@schedule(shards=(1, 1, 1, 1), seeds=[0])
async def test_min_insync_replicas_holds_for_a_write_in_flight_when_the_majority_shrinks(cluster):
    await cluster.create_topic((0, 1, 2, 3), {"min.insync.replicas": 3})
    await cluster.produce()
    await cluster.settle()
    cluster.stall(2, 3)
    write = cluster.world.spawn(cluster.produce())
    await asyncio.sleep(0.1)
    group = cluster.replica(0).group
    cluster.world.shards[0].process.run(group.change_members, group.configuration.removing(3))
    await cluster.until(lambda: group.high_watermark == 2)
    assert not write.done()
    cluster.resume(2, 3)
    await cluster.move(0, 1, 2)
    await write


@pytest.mark.parametrize(("min_insync", "expected"), [(1, ErrorCode.NONE), (3, ErrorCode.REQUEST_TIMED_OUT)])
def test_a_write_in_flight_when_the_leader_loses_its_removal_of_a_voter(min_insync, expected):
    async def body(cluster):
        await cluster.create_topic((0, 1, 2, 3), {"min.insync.replicas": min_insync})
        await cluster.produce()
        await cluster.settle()
        cluster.cut([3])
        cluster.stall(0, 1, 2)
        cluster.world.spawn(cluster.history.producers.send(Batch(((b"key", b"value"),))))
        await asyncio.sleep(0.05)
        # The response may come after the timeout of the simulated producer.
        group, response = cluster.replica(0).group, cluster.world.loop.create_future()
        cluster.replica(0).when_acknowledged(2, -1, response.set_result)
        cluster.world.shards[0].process.run(group.change_members, group.configuration.removing(3))
        await asyncio.sleep(0.05)
        cluster.inject(0, Fault(errno.EROFS, is_lasting=True))
        cluster.resume(0)
        await cluster.until(lambda: len(group.configuration.voters) == 4)
        cluster.heal_disks()
        assert await response is expected
        cluster.reconnect()
        await asyncio.sleep(5)  # the controller's log recovers from the same fault
        await cluster.move(0, 1, 2)

    run_script(body, shards=(1, 1, 1, 1))


@schedule(shards=FIVE_HOSTS, seeds=[0])
async def test_a_write_that_only_the_leader_loses_is_acknowledged_by_three_of_five(cluster):
    await cluster.create_topic((0, 1, 2, 3, 4), {"min.insync.replicas": 3})
    await cluster.produce()
    await cluster.settle()
    cluster.stall(0, 1, 2, 3, 4)
    cluster.world.spawn(cluster.history.producers.send(Batch(((b"key", b"value"),))))
    await asyncio.sleep(0.05)
    response = cluster.world.loop.create_future()
    cluster.replica(0).when_acknowledged(2, -1, response.set_result)
    cluster.inject(0, Fault(errno.EROFS, is_lasting=True))
    cluster.resume(0)
    await cluster.until(lambda: cluster.replica(0).log.end_offset == 1)
    cluster.heal_disks()
    assert await response is ErrorCode.NONE
