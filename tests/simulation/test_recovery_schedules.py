"""Scripted schedules in which replicas lose files or their page cache."""

import asyncio

import pytest

from engine.controller.leaders import Leader
from engine.model.ids import NO_NODE
from engine.raft.durable_records import load, mark_key
from engine.raft.integrity import Integrity
from engine.storage.layout import STAGED_SNAPSHOT
from engine.storage.snapshots import has_staged_snapshot
from tests.simulation.cluster.model import Batch
from tests.simulation.cluster.script import run_script, schedule

pytestmark = pytest.mark.integration

FIVE_HOSTS = (1, 1, 1, 1, 1)
CACHED = {"write.caching": True, "flush.ms": 600_000}


def set_aside(cluster, node):
    return [log.partition.topic for log in cluster.world.shards[node].storage.set_aside.logs]


async def produce_idempotently(cluster):
    for producer_id in (7, 8):
        for sequence in range(4):
            await cluster.send(Batch(((b"key", b"v" * 100),), producer_id, sequence))


@pytest.mark.parametrize("replicas", [(0, 1, 2), (1, 2)])
@pytest.mark.parametrize("kind", ["wal", "checkpoint"])
def test_an_untrusted_log_is_set_aside_and_copied_with_its_start_and_producers(kind, replicas):
    async def body(cluster):
        await cluster.create_topic(replicas, {"segment.bytes": 400})
        await produce_idempotently(cluster)
        await cluster.transfer(2)
        await cluster.trim(5)
        await asyncio.sleep(1)
        cluster.lose_files(2, kind)
        await cluster.start(2)
        await cluster.settle()
        assert sorted(set_aside(cluster, 2)) == ["redpanda/controller", "t"]

    run_script(body)


@pytest.mark.parametrize(("replicas", "is_kept"), [((0, 1, 2), False), ((1, 2), True)])
def test_only_a_log_that_is_proven_redundant_is_deleted_to_make_room(replicas, is_kept):
    async def body(cluster):
        await cluster.create_topic(replicas)
        await cluster.send(Batch(((b"key", b"v" * 200_000),)))
        await cluster.settle()
        cluster.lose_files(2, "checkpoint")
        free = cluster.world.settings.storage.min_free_bytes + 300_000
        cluster.world.shards[2].disk.free_bytes = lambda _path: free
        await cluster.start(2)
        await cluster.settle()
        assert ("t" in set_aside(cluster, 2)) == is_kept

    run_script(body)


@schedule(shards=FIVE_HOSTS)
async def test_repeated_unsafe_recovery_elects_the_untrusted_log_that_has_the_records(cluster):
    await cluster.create_topic((2, 3, 4))
    await cluster.produce(10)
    await cluster.settle()
    cluster.kill(2, 3, 4)
    for node, kind in ((2, "checkpoint"), (3, "log"), (4, "log")):
        cluster.lose_files(node, kind)
    await cluster.start(2, 3, 4)
    for _ in range(24):
        await asyncio.sleep(0.5)
        await cluster.admin.unsafe_recover(cluster.history, (2, 3, 4))
    assert [shard.node for shard in cluster.history.leaders()] == [2]
    assert len(await cluster.consume()) == 10


@schedule(shards=FIVE_HOSTS, seeds=[0])
async def test_a_log_that_was_lost_without_a_trace_does_not_vote(cluster):
    cluster.kill(4)
    await cluster.create_topic((2, 3, 4))
    await cluster.produce(3)
    cluster.kill(2)
    cluster.lose_files(3, "wal")
    cluster.lose_files(3, "log")
    await cluster.start(3, 4)
    await asyncio.sleep(4)
    assert cluster.history.leaders() == []


@schedule(shards=FIVE_HOSTS, seeds=[0])
async def test_a_replica_that_lost_its_cache_does_not_elect_a_lagging_one(cluster):
    await cluster.create_topic((2, 3, 4), CACHED)
    await cluster.settle()
    await cluster.stop(4)
    await cluster.produce(5)
    await cluster.stop(2)
    cluster.power_cut(3)
    await cluster.start(3, 4)
    await asyncio.sleep(4)
    assert cluster.history.leaders() == []


@pytest.mark.parametrize("kind", ["log", "checkpoint"])
def test_the_only_replica_continues_without_its_former_members(kind):
    async def body(cluster):
        await cluster.create_topic((1,))
        await cluster.produce(3)
        await cluster.move(2)
        await cluster.settle()
        await cluster.stop(2)
        cluster.lose_files(2, kind)
        await cluster.start(2)
        await cluster.produce()
        assert max(await cluster.consume()) == 3

    run_script(body)


@schedule(seeds=[0])
async def test_the_only_replica_keeps_the_records_after_a_lost_mark(cluster):
    await cluster.create_topic((1,))
    await cluster.move(2)
    await cluster.settle()
    await cluster.produce(3)
    storage, log_id = cluster.world.shards[2].storage, cluster.history.log_id
    cluster.world.shards[2].process.run(storage.key_value.put, log_id, {mark_key(1): None})
    storage.lost.mark_suspect([log_id])
    await cluster.stop(2)
    await cluster.start(2)
    assert len(await cluster.consume()) == 3


@schedule(seeds=[0])
async def test_a_trim_of_cached_records_survives_a_power_cut_of_all_followers(cluster):
    await cluster.create_topic((0, 1, 2), CACHED)
    await cluster.produce(5)
    await cluster.settle()
    leader = cluster.replica(0).group
    cluster.world.spawn(cluster.admin.trim(cluster.history, 3))
    while not leader.core.log.trimmed_offset(leader.core.commit):  # noqa: ASYNC110  # virtual time
        await asyncio.sleep(0.0001)
    cluster.power_cut(0, 1, 2)
    await cluster.start(0, 1, 2)
    assert list(await cluster.consume()) == [3, 4]


@schedule(shards=(1, 1, 1, 1), seeds=[0])
async def test_health_reports_a_replaced_log_during_a_move_but_not_an_added_one(cluster):
    await cluster.create_topic((0, 1, 2))
    await cluster.produce(3)
    await cluster.stop(2)
    cluster.lose_files(2, "log")
    cluster.cut([3], [0])
    await cluster.move(0, 1, 3)
    await cluster.start(2)

    def refilling(node):
        return cluster.world.shards[node].cluster.gossip.report_of(node).refilling

    await cluster.until(
        lambda: cluster.replica(2) and cluster.replica(2).group.core.integrity is Integrity.LEARNING
    )
    assert refilling(2) == [cluster.history.log_id]
    cluster.reconnect()
    await cluster.until(lambda: cluster.replica(3))
    assert (cluster.replica(3).group.core.integrity, refilling(3)) == (Integrity.LEARNING, [])


@schedule(seeds=[0])
async def test_cached_records_that_a_follower_confirmed_for_compaction_survive_a_power_cut(cluster):
    await cluster.create_topic((0, 1, 2), CACHED)
    await cluster.produce(5)
    await cluster.settle()
    confirm = cluster.replica(0).group.all_have_log_below
    assert await cluster.admin.request("confirm", lambda _shard: confirm(5), cluster.history.leaders())
    cluster.power_cut(0, 1, 2)
    await cluster.start(0, 1, 2)
    assert len(await cluster.consume()) == 5


@schedule(seeds=[0])
async def test_a_power_cut_does_not_leave_a_cached_log_short_of_its_stored_start(cluster):
    await cluster.create_topic((0, 1, 2), CACHED)
    await produce_idempotently(cluster)
    await cluster.settle()
    # Retention, before the checkpoint that would sync the records.
    cluster.world.shards[2].process.run(cluster.replica(2).log.delete_before, 6)
    cluster.history.requested_trim = 6
    await asyncio.sleep(0.1)
    cluster.power_cut(2)


@pytest.mark.parametrize("route", [(1,), (2, 0, 1)], ids=["same term", "earlier term"])
def test_a_leader_that_knows_no_earlier_term_is_advertised_after_unsafe_recovery(route):
    async def body(cluster):
        await cluster.create_topic(route[:1])
        for node in route:
            await cluster.move(node)
            await cluster.settle()
        await asyncio.sleep(1)
        leaders = cluster.world.shards[0].cluster.controller.leaders
        last_term = leaders.get(cluster.history.log_id).term
        cluster.lose_host(1)
        await asyncio.sleep(5)
        await cluster.stop(3)
        await cluster.start(3)
        await cluster.move(3)
        await asyncio.sleep(1)
        await cluster.unsafe_recover(1)
        await cluster.until(lambda: leaders.get(cluster.history.log_id).node_id == 3)
        assert leaders.get(cluster.history.log_id).term > last_term

    run_script(body, shards=FIVE_HOSTS)


@schedule(shards=FIVE_HOSTS)
async def test_unsafe_recovery_in_a_move_does_not_elect_a_stale_former_member(cluster):
    await cluster.create_topic((1, 2, 3))
    await cluster.produce(3)
    await cluster.settle()
    cluster.kill(3, 4)
    await cluster.move(1, 2, 4)
    await cluster.produce(5)
    await cluster.start(4)
    core = cluster.replica(await cluster.leader()).group.core
    while core.configuration.voters != (1, 2, 4) or core.commit < core.log.end:  # noqa: ASYNC110  # virtual time
        await asyncio.sleep(0.001)
    cluster.kill(1, 2)
    for node in (1, 2):
        cluster.lose_files(node, "log")
    await cluster.start(1, 2, 3)
    await asyncio.sleep(2)
    assert cluster.history.metadata.previous
    await cluster.unsafe_recover(1, 2)
    assert len(await cluster.consume()) == 8


@schedule()
async def test_an_unreplicated_partition_that_lost_its_term_is_advertised(cluster):
    await cluster.create_topic((0,))
    await cluster.produce(3)
    leaders = cluster.world.shards[1].cluster.controller.leaders
    log_id = cluster.history.log_id
    leaders.learn(log_id, Leader(NO_NODE, 7))
    await cluster.stop(0)
    await cluster.start(0)
    await cluster.until(lambda: leaders.get(log_id).node_id == 0)
    assert leaders.get(log_id).term == 8


@schedule(shards=FIVE_HOSTS)
async def test_a_diverged_replica_counts_for_the_leader_that_it_elected(cluster):
    await cluster.create_topic((2, 3, 4))
    await cluster.produce(3)
    await cluster.settle()
    cluster.lose_files(4, "checkpoint")
    await cluster.transfer(3)  # commits a mark that only node 2 will keep
    await asyncio.sleep(1)
    cluster.kill(3)
    cluster.lose_files(3, "log")
    await cluster.start(3, 4)
    await asyncio.sleep(5)
    cluster.cut([2])
    await asyncio.sleep(5)
    await recover_through_node_0(cluster, 2, 3, 4)
    await cluster.produce(1)
    cluster.kill(3)
    await asyncio.sleep(5)
    cluster.reconnect()
    await cluster.produce(1)
    assert len(await cluster.consume()) == 5


async def leave_the_only_copy_on_node_2(cluster):
    await cluster.create_topic((2, 3, 4))
    await cluster.produce(3)
    await cluster.settle()
    cluster.kill(3, 4)
    for node in (3, 4):
        cluster.lose_files(node, "log")
    await cluster.start(3, 4)


@schedule(shards=FIVE_HOSTS)
async def test_unsafe_recovery_is_refused_while_the_link_to_a_survivor_is_broken(cluster):
    await leave_the_only_copy_on_node_2(cluster)
    cluster.cut([2], [3, 4])
    await asyncio.sleep(10)
    assert not await cluster.admin.unsafe_recover(cluster.history, (3, 4))
    await asyncio.sleep(20)
    cluster.reconnect()
    await asyncio.sleep(5)
    await cluster.unsafe_recover(3, 4)
    assert len(await cluster.consume()) == 3


@schedule(shards=FIVE_HOSTS)
async def test_unsafe_recovery_is_refused_while_a_survivor_is_down(cluster):
    await leave_the_only_copy_on_node_2(cluster)
    cluster.kill(2)
    await asyncio.sleep(10)
    assert not await cluster.admin.unsafe_recover(cluster.history, (3, 4))
    await asyncio.sleep(20)
    await cluster.start(2)
    await asyncio.sleep(5)
    await cluster.unsafe_recover(3, 4)
    assert len(await cluster.consume()) == 3


@schedule(shards=FIVE_HOSTS)
async def test_unsafe_recovery_continues_without_a_survivor_that_is_declared_lost(cluster):
    await leave_the_only_copy_on_node_2(cluster)
    cluster.kill(2)
    cluster.lose_files(2, "log")
    await asyncio.sleep(10)
    await cluster.unsafe_recover(2, 3, 4)
    await cluster.produce(1)
    assert len(await cluster.consume()) == 1


async def recover_through_node_0(cluster, *lost):
    """Run unsafe recovery on node 0, because brokers with broken links disagree on which ones are up."""
    results = await cluster.world.shards[0].process.run(
        asyncio.create_task, cluster.world.shards[0].operations.force_recover(lost, [("kafka", "t", 0)])
    )
    assert {result.error for result in results} == {None}


async def lose_node_4_in_a_move(cluster, *, has_caught_up):
    """Leave the last of four records on node 2 alone, which is cut off from node 1 and the new replica, node 3."""

    def is_complete(replica):
        return replica and replica.group and not replica.group.core.needs_refill

    await cluster.create_topic((4, 1, 2))
    await cluster.produce(3)
    await cluster.settle()
    if not has_caught_up:
        cluster.cut([4], [3])
    await cluster.move(1, 2, 3)
    while has_caught_up and not is_complete(cluster.replica(3)):  # noqa: ASYNC110  # virtual time
        await asyncio.sleep(0.001)
    cluster.cut([4, 2], [1, 3])
    await cluster.produce(1)
    cluster.lose_host(4)
    await asyncio.sleep(10)


@pytest.mark.parametrize("has_caught_up", [False, True], ids=["empty new replica", "stale new replica"])
def test_unsafe_recovery_in_a_move_waits_for_the_survivor_with_the_longest_log(has_caught_up):
    async def body(cluster):
        await lose_node_4_in_a_move(cluster, has_caught_up=has_caught_up)
        await recover_through_node_0(cluster, 4)
        await asyncio.sleep(20)
        assert cluster.history.leaders() == []
        cluster.reconnect()
        assert len(await cluster.consume()) == 4

    run_script(body, shards=FIVE_HOSTS)


@schedule(shards=FIVE_HOSTS, seeds=range(4))
async def test_unsafe_recovery_in_a_move_elects_an_untrusted_survivor_with_the_longest_log(cluster):
    await lose_node_4_in_a_move(cluster, has_caught_up=True)
    cluster.lose_files(2, "checkpoint")
    cluster.reconnect()
    await cluster.start(2)
    await asyncio.sleep(5)
    await recover_through_node_0(cluster, 4)
    assert len(await cluster.consume()) == 4


@schedule(shards=FIVE_HOSTS, seeds=[0])
async def test_a_survivor_votes_for_another_one_after_its_first_leader_has_failed(cluster):
    await lose_node_4_in_a_move(cluster, has_caught_up=False)
    await recover_through_node_0(cluster, 4)
    await asyncio.sleep(1)
    cluster.replica(3).group.core.waive(
        [1]
    )  # as after a message from node 1, before a crash cut its log short
    cluster.reconnect()
    assert len(await cluster.consume()) == 4


@schedule(shards=FIVE_HOSTS)
async def test_a_survivor_that_lost_its_log_does_not_elect_a_lagging_one_in_unsafe_recovery(cluster):
    await cluster.create_topic((2, 3, 4))
    await cluster.produce(3)
    await cluster.settle()
    cluster.cut([2], [3])
    await cluster.produce(1)
    cluster.cut([2], [4])
    cluster.kill(4)
    cluster.lose_files(4, "log")
    await cluster.start(4)
    await asyncio.sleep(5)
    await cluster.move(1, 3, 4)
    cluster.lose_host(1)
    await asyncio.sleep(10)
    await recover_through_node_0(cluster, 1)
    await asyncio.sleep(20)
    assert cluster.history.leaders() == []
    cluster.reconnect()
    assert len(await cluster.consume()) == 4


@schedule()
async def test_a_late_frame_of_an_unknown_earlier_process_does_not_silence_its_node(cluster):
    await cluster.create_topic((0, 1, 2))
    await cluster.produce(1)
    await cluster.settle()
    groups = cluster.world.shards[0].cluster.groups
    groups.nodes.record_frame(2, groups.nodes.incarnation(2) ^ 1, groups.clock.now)
    await asyncio.sleep(5)
    assert groups.nodes.alive(2)


@pytest.mark.parametrize("also", [(), ("wal",), ("checkpoint",), ("wal", "checkpoint")], ids="+".join)
def test_a_broker_that_lost_its_metadata_does_not_elect_an_outdated_controller(also):
    async def body(cluster):
        shards = cluster.world.shards
        await cluster.stop(0)
        await cluster.create_topic((1, 2))
        await cluster.produce(10)
        await cluster.stop(2, 1)
        for kind in ("metadata", *also):
            cluster.lose_files(2, kind)
        for _ in range(2):  # the second start finds the empty log of the first
            cluster.kill(0, 2)
            shards[0].start()
            shards[2].start()
            await asyncio.sleep(5)
            assert cluster.world.ready() == []
        await cluster.start(1)
        assert len(await cluster.consume()) == 10

    run_script(body)


@pytest.mark.parametrize("also", [(), ("wal",), ("checkpoint",), ("wal", "checkpoint")], ids="+".join)
def test_a_broker_that_lost_a_log_does_not_elect_an_outdated_replica(also):
    async def body(cluster):
        await cluster.create_topic((2, 3, 4))
        await cluster.settle()
        await cluster.stop(2)
        await cluster.produce(10)
        await cluster.stop(3, 4)
        for kind in ("log", *also):
            cluster.lose_files(3, kind)
        await cluster.start(2, 3)
        await asyncio.sleep(5)
        assert cluster.history.leaders() == []
        await cluster.start(4)
        assert len(await cluster.consume()) == 10

    run_script(body, shards=FIVE_HOSTS)


async def cut_power_during_reset(cluster):
    await cluster.create_topic((0, 1))
    await cluster.send(Batch(((b"key", b"value"),), producer_id=7, sequence=0))
    await cluster.produce(5)
    await cluster.trim(5)
    storage = cluster.world.shards[2].storage
    async with storage.context.files_lock:  # stops the reset after it has recorded the new start
        await cluster.move(0, 1, 2)
        await asyncio.sleep(1)
        stored = load(storage.key_value.items(cluster.history.log_id))
        assert (stored.start.offset, cluster.replica(2).end_offset) == (5, 0)
        directory = cluster.replica(2).log.directory
        cluster.power_cut(2)
    return directory


@schedule()
async def test_a_replica_that_lost_its_directory_during_a_reset_gets_the_producer_state(cluster):
    await cut_power_during_reset(cluster)
    cluster.lose_files(2, "log")
    await cluster.start(2)
    await cluster.settle()
    assert len(cluster.replica(2).producers) == 1


@schedule(seeds=[0])
async def test_an_interrupted_reset_without_a_staged_snapshot_is_refilled(cluster):
    """Cluster version 22 can leave these files, because it stages no empty snapshot."""
    directory = await cut_power_during_reset(cluster)
    disk = cluster.world.shards[2].disk
    assert has_staged_snapshot(disk, directory)
    disk.unlink(f"{directory}/{STAGED_SNAPSHOT}")
    await cluster.start(2)
    await cluster.settle()
    replica = cluster.replica(2)
    assert not replica.group.core.needs_refill
    assert (replica.end_offset, len(replica.producers)) == (6, 1)


@schedule()
async def test_a_controller_log_whose_reset_was_interrupted_still_votes(cluster):
    await cluster.create_topic((0, 1, 2))
    await cluster.produce(10)
    await cluster.settle()
    cluster.cut([2])
    operations = cluster.world.admin
    for _ in range(20):  # a request may go to the isolated broker
        if await operations.set_config("retention.ms", 600_000) and await operations.snapshot_controller():
            break
    else:
        pytest.fail("no request reached the controller")
    await asyncio.sleep(2)
    shard = cluster.world.shards[2]
    cluster.reconnect()
    for _ in range(20_000):
        await asyncio.sleep(0.0001)
        if shard.storage.logs[0].end_offset == 0 < load(shard.storage.key_value.items(0)).start.offset:
            break
    assert shard.storage.logs[0].end_offset == 0
    cluster.kill(2)
    cluster.lose_host(0)
    await cluster.start(2)
    assert len(await cluster.consume()) == 10
