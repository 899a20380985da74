"""Scripted schedules with compacted topics. Where one ends without an assertion, the final checks find the fault."""

import asyncio
import errno
from dataclasses import replace

import pytest

from engine.storage.errors import StorageSuspended
from tests.simulation.cluster.model import Batch
from tests.simulation.cluster.script import run_script, schedule
from tests.simulation.cluster.world import SMALL_FILES

pytestmark = pytest.mark.integration

COMPACTED = {
    "cleanup.policy": "compact",
    "segment.ms": 500,
    "delete.retention.ms": 100,
    "min.cleanable.dirty.ratio": 0.01,
}
OFTEN = replace(SMALL_FILES, checkpoint_interval_ms=500)


async def write(cluster, *records):
    for record in records:
        await cluster.send(Batch((record,)))


@schedule(shards=(1, 1, 1), seeds=[0])
async def test_merged_segments_do_not_return_if_only_the_rename_reaches_the_disk(cluster):
    await cluster.create_topic((0,), {"cleanup.policy": "delete", "segment.bytes": 200})
    for number in range(10):
        await cluster.send(Batch(((b"key%d" % max(number, 1), b"value"),)))
    shard = cluster.world.shards[0]
    disk, rename = shard.disk, shard.disk.rename

    def rename_then_lose_power(source, target):
        rename(source, target)
        if source.endswith(".swap"):
            disk.synced_tree[target] = disk.synced_tree.pop(source)
            cluster.power_cut(0)

    disk.rename = rename_then_lose_power
    await cluster.admin.set_config("segment.bytes", 4_000)
    await asyncio.sleep(12)  # a checkpoint seals the segments
    await cluster.admin.set_config("cleanup.policy", "compact")
    await cluster.until(lambda: shard.cluster is None)
    await cluster.start(0)
    segments = cluster.replica(0).log.segments
    assert [each.next_offset for each in segments[:-1]] == [each.base_offset for each in segments[1:]]


@schedule(seeds=[0], storage=OFTEN, driver_limits={"recent_group_bytes_max": 1})
async def test_a_follower_catches_up_on_batches_that_were_compacted_since_their_proposal(cluster):
    await cluster.create_topic((0, 1, 2), COMPACTED)
    await cluster.settle()
    cluster.cut([2])
    await write(cluster, *[(b"key", b"value")] * 6)
    await asyncio.sleep(3)


@schedule(seeds=[0], storage=OFTEN)
async def test_a_log_with_gaps_moves_after_compaction_was_turned_off(cluster):
    await cluster.create_topic((0,), COMPACTED)
    await write(cluster, (b"a", b"1"), (b"b", b"1"), (b"b", b"2"))
    await asyncio.sleep(3)
    await cluster.admin.set_config("cleanup.policy", "delete")
    for node in (1, 2):
        await cluster.move(node)
        await cluster.settle()
    assert list(await cluster.consume()) == [0, 2]


@schedule(seeds=[0], storage=OFTEN)
async def test_a_consumer_reaches_the_end_after_the_last_tombstone_expired(cluster):
    await cluster.create_topic((0,), COMPACTED)
    await write(cluster, (b"a", b"1"), (b"b", b"1"), (b"b", None))
    await asyncio.sleep(5)
    assert list(await cluster.consume()) == [0]


@schedule(seeds=[0], storage=OFTEN)
async def test_a_replica_that_was_no_member_when_a_tombstone_expired_drops_its_key(cluster):
    await cluster.create_topic((0, 1, 2), COMPACTED)
    await write(cluster, (b"a", b"1"))
    await cluster.settle()
    await cluster.stop(2)
    await cluster.move(0, 1)
    await cluster.settle()
    await write(cluster, (b"a", None), (b"b", b"1"))
    await asyncio.sleep(5)
    await cluster.move(0, 1, 2)


@pytest.mark.parametrize("policy", ["delete", "compact,delete"])
def test_trimmed_records_of_an_aborted_transaction_stay_aborted_after_a_lost_checkpoint(policy):
    async def body(cluster):
        await cluster.create_topic((2,), COMPACTED | {"cleanup.policy": policy, "segment.ms": 2_000})
        await cluster.send(Batch(((b"aborted", b"1"),), 7, 0, transactional=True))
        await cluster.send(Batch(producer_id=7, commits=False))
        await write(cluster, (b"a", b"1"), (b"a", b"2"), (b"a", b"3"))
        await cluster.trim(3)
        await asyncio.sleep(5)
        await cluster.stop(2)
        cluster.lose_files(2, "checkpoint")
        await cluster.start(2)
        assert 0 not in await cluster.consume()

    run_script(body, storage=OFTEN)


@schedule(shards=(1, 1, 1, 1), seeds=[0], storage=OFTEN)
async def test_a_replica_that_is_added_again_in_the_same_term_drops_a_deleted_key(cluster):
    await cluster.create_topic((0, 1, 3), COMPACTED)
    await write(cluster, (b"a", b"1"))
    await cluster.settle()
    cluster.cut([3], [0, 1])
    await write(cluster, (b"a", None), (b"b", b"1"))
    await cluster.move(0, 1)
    await asyncio.sleep(6)
    await cluster.move(0, 1, 3)
    cluster.reconnect()
    await cluster.settle()
    await cluster.transfer(3)
    assert list((await cluster.consume()).values()) == [(b"b", b"1")]


@schedule(seeds=[0], storage=OFTEN)
async def test_a_closed_replica_keeps_the_tombstones_that_another_one_lacks(cluster):
    await cluster.create_topic((0, 1, 2), COMPACTED)
    await write(cluster, (b"a", b"1"))
    await cluster.settle()
    await cluster.stop(2)
    await write(cluster, (b"a", None), (b"b", b"1"))
    await asyncio.sleep(1)
    for node in (0, 1):  # as in a slow shutdown, in which the storage outlives the groups
        await cluster.world.shards[node].cluster.groups.close_group(cluster.history.log_id)
    await asyncio.sleep(4)
    await cluster.stop(0, 1)
    await cluster.start(0, 1, 2)
    await cluster.settle()
    await cluster.transfer(2)
    assert dict((await cluster.consume()).values()).get(b"a") is None


@schedule(seeds=[0], storage=replace(SMALL_FILES, checkpoint_interval_ms=600_000))
async def test_a_write_cached_marker_is_synced_before_compaction_acts_on_it(cluster):
    await cluster.create_topic((0,), COMPACTED | {"write.caching": True, "flush.ms": 600_000})
    await cluster.produce(1)
    compactor = cluster.world.shards[0].storage._housekeeper.compactor
    compact, swap, resume = compactor._compact, compactor._swap, asyncio.Event()

    async def compact_later(*arguments):
        await resume.wait()
        return await compact(*arguments)

    async def swap_and_lose_power(*arguments):
        await swap(*arguments)
        cluster.world.loop.call_soon(cluster.power_cut, 0)
        await asyncio.sleep(1)

    compactor._compact, compactor._swap = compact_later, swap_and_lose_power
    await asyncio.sleep(3)
    await cluster.send(Batch(((b"a", b"aborted"),), 7, 0, transactional=True))
    shard, log = cluster.world.shards[0], cluster.replica(0).log
    shard.process.run(log.roll)
    await cluster.produce(1)
    await shard.process.run(asyncio.create_task, shard.storage.checkpointer.run())
    await cluster.send(Batch(producer_id=7, commits=False))
    resume.set()
    await cluster.until(lambda: shard.cluster is None)
    await cluster.start(0)
    assert cluster.replica(0).end_offset == 4


@pytest.mark.parametrize("is_killed", [True, False])
def test_a_failed_checkpoint_after_a_swap_causes_no_damage(is_killed):
    async def script(cluster):
        await cluster.create_topic((0,), {"cleanup.policy": "delete", "segment.bytes": 200})
        await write(cluster, *((b"key%d" % max(number, 1), b"value") for number in range(10)))
        await cluster.admin.set_config("segment.bytes", 4_000)
        await asyncio.sleep(12)  # a checkpoint seals the segments
        disk = cluster.world.shards[0].disk
        rename, suffixes = disk.rename, set()

        def fail_checkpoints_after_a_swap(source, target):
            if "cleaned" in suffixes and "checkpoint" in target:
                raise OSError(errno.ENOSPC, "no space")
            rename(source, target)
            suffixes.add(source.rpartition(".")[2])

        disk.rename = fail_checkpoints_after_a_swap
        await cluster.admin.set_config("cleanup.policy", "compact")
        await cluster.until(lambda: "cleaned" in suffixes)
        await asyncio.sleep(3)
        del disk.rename
        if is_killed:
            cluster.kill(0)
            await cluster.start(0)
        await write(cluster, (b"key", b"last"))
        await cluster.until(
            lambda: not any(path.endswith(".swap") for path in cluster.world.shards[0].disk.tree)
        )

    run_script(script)


@schedule(seeds=[0])
async def test_a_rollback_during_a_swap_keeps_the_compacted_segment(cluster):
    await cluster.create_topic((0,), {"cleanup.policy": "delete", "segment.bytes": 200})
    await write(cluster, *((b"key%d" % number, b"value") for number in range(10)))
    shard, log = cluster.world.shards[0], cluster.replica(0).log
    first = log.segments[0]
    final, first.path = first.path, f"{first.path}.swap"  # the file has its final name already
    shard.process.run(shard.storage.fail, log, StorageSuspended("no descriptors"))
    await cluster.until(lambda: not log.state.is_changing)
    first.path = final
    assert final in shard.disk.tree
