"""The swept operations. Each prepares its logs, yields, and then runs under the fault.

After a second `yield`, the fault has ended, and the operation is repeated if the broker would do that.
"""

import asyncio
import errno
from dataclasses import replace

from engine.storage.segment_rewrite import SegmentRewrite
from tests.engine.storage.faulty_disk import Fault
from tests.engine.storage.sweep.owners import HELD_BYTES, LARGE_BYTES
from tests.engine.storage.sweep.shard import TOPICS, reported_errors

OPERATIONS = {}


def operation(*topics):
    def register(function):
        OPERATIONS[function.__name__] = function, topics
        return function

    return register


async def write_segments(shard, count):
    for _ in range(count):
        await shard.write_some()
        for owner in shard.owners.values():
            owner.log.roll()
    await shard.storage.checkpointer.run()


async def leave_tails(shard):
    """Write until every log has records that are not in its segment."""
    await shard.write_some()
    while written := [owner for owner in shard.owners.values() if not owner.log.tail.has_unwritten]:
        for owner in written:
            owner.write()
        await asyncio.sleep(0.05)


@operation("plain", "follower")
async def append(shard, *_owners):
    await shard.write_some()
    yield
    await shard.write_some(2)


@operation("plain", "follower")
async def write_behind(shard, *_owners):
    await leave_tails(shard)
    yield
    shard.storage._write_behind.start()
    await shard.write_some()


@operation("plain")
async def exhausted_tail_budget(shard, _owner):
    await leave_tails(shard)
    yield
    shard.storage.tails.bytes_max = 0
    await shard.write_some(2)


@operation("plain", "follower")
async def large_append(shard, *owners):
    await leave_tails(shard)
    yield
    for owner in owners:
        owner.write(size=LARGE_BYTES)


@operation("cached")
async def cached_append(shard, _owner):
    await shard.write_some()
    yield
    await shard.write_some(2)


@operation("cached", "plain")
async def syncs_after_cached_frames(shard, cached, plain):
    cached.partition.configure(replace(TOPICS["cached"], flush_ms=90, segment_bytes=100_000))
    await shard.write_some()
    yield
    for owner, size in ((cached, 20), (plain, 20), (cached, 20), (cached, LARGE_BYTES), (cached, 20)):
        owner.write(size=size)
        await asyncio.sleep(0.01)
    with reported_errors:
        await shard.storage.checkpointer.run()


@operation("cached")
async def end_of_write_caching(shard, owner):
    owner.partition.configure(replace(TOPICS["cached"], flush_ms=60_000))
    await shard.write_some(3)
    yield
    owner.partition.configure(TOPICS["plain"])
    await shard.write_some()


@operation("cached", "plain")
async def held_chunks(shard, cached, plain):
    cached.partition.configure(replace(TOPICS["cached"], flush_ms=45, segment_bytes=100_000))
    await shard.write_some()
    yield
    for size in (HELD_BYTES, 20, HELD_BYTES, HELD_BYTES, HELD_BYTES, 20, 100):  # beyond their budget
        cached.write(size=size)
        plain.write(size=20)
        await asyncio.sleep(0.01)
    with reported_errors:
        await shard.storage.checkpointer.run()


@operation("cached")
async def durable_chunks_after_held_ones(shard, owner):
    owner.partition.configure(replace(TOPICS["cached"], flush_ms=60_000))
    await shard.write_some()
    yield
    for _ in range(4):  # across a roll
        owner.write(size=HELD_BYTES)
        await asyncio.sleep(0.01)
    owner.partition.configure(TOPICS["plain"])
    await shard.write_some()


async def write_after_cached(cached, plain, cached_sizes, size):
    """Write cached records, then a durable one. Once that is acknowledged, a power cut must keep them all."""
    for each in cached_sizes:
        cached.write(size=each)
        await asyncio.sleep(0.02)
    end, before = cached.log.durable_offset, plain.model.acknowledged
    plain.write(size=size)
    await asyncio.sleep(0.02)
    if plain.model.acknowledged > before and cached.log.error is None:
        cached.model.synced_below = end


async def begin_segments(cached, plain):
    cached.partition.configure(replace(TOPICS["cached"], flush_ms=60_000, segment_bytes=100_000))
    await write_after_cached(cached, plain, [20], 20)


@operation("cached", "plain")
async def frames_for_held_chunks(_shard, cached, plain):
    await begin_segments(cached, plain)
    yield
    await write_after_cached(cached, plain, [HELD_BYTES, 20, HELD_BYTES], 20)


@operation("cached", "plain")
async def frames_for_held_chunks_in_the_next_file(shard, cached, plain):
    await begin_segments(cached, plain)
    shard.storage.key_value.put(99, {0: bytes(1_000)})
    yield
    await write_after_cached(cached, plain, [HELD_BYTES, 20, HELD_BYTES], 20)


@operation("cached", "plain")
async def no_room_for_held_chunks(shard, cached, plain):
    shard.storage._preparing = True  # no spare file is created
    await begin_segments(cached, plain)
    shard.storage.key_value.put(99, {0: bytes(700)})  # only the durable chunk's frame still fits
    yield
    await write_after_cached(cached, plain, [HELD_BYTES, 20, HELD_BYTES], 20)
    shard.storage._preparing = False


@operation("cached", "plain")
async def direct_chunk_after_cached_ones(_shard, cached, plain):
    await begin_segments(cached, plain)
    yield
    await write_after_cached(cached, plain, [HELD_BYTES, 20], LARGE_BYTES)


@operation("cached", "plain")
async def framed_chunk_after_cached_ones(shard, cached, plain):
    await begin_segments(cached, plain)
    shard.storage.tails.bytes_max = 0
    yield
    await write_after_cached(cached, plain, [HELD_BYTES, 20], 20)


@operation("plain")
async def roll(shard, owner):
    await leave_tails(shard)
    yield
    for size in (20, 1_000, 150, 1_000, 20):  # several segments in one flush
        owner.write(size=size, producer=1)


@operation()
async def create_log(shard):
    yield
    with reported_errors:
        await shard.create("plain")
    await shard.write_some()
    yield
    if not shard.owners:
        await shard.create("plain")


@operation("plain", "follower")
async def checkpoint(shard, *_owners):
    await leave_tails(shard)
    yield
    running = shard.storage.context.background.spawn(shard.storage.checkpointer.run)
    await asyncio.sleep(0.001)
    await shard.write_some()
    await running


@operation("plain")
async def resumption(shard, owner):
    """Each fault is the second one: it meets the rollback and the rewrite after a failed sync."""
    await leave_tails(shard)
    shard.disk.inject(Fault(errno.ENOSPC, evicts=True))
    async with shard.storage.context.files_lock:
        owner.write(size=LARGE_BYTES)
        await asyncio.sleep(0.1)
        assert owner.log.state.is_changing
        yield


@operation("plain")
async def delayed_resumption(shard, _owner):
    """Write-ahead files are recycled while a log waits for its rewrite, which needs the lock."""
    await leave_tails(shard)
    async with shard.storage.context.files_lock:
        yield
        for _ in range(2):
            shard.storage.key_value.put(99, {0: bytes(3_800)})
            await asyncio.sleep(0.1)


@operation("follower")
async def wal_recycling(shard, _owner):
    await shard.write_some(4)
    yield
    await shard.write_some(2)
    for _ in range(2):  # each fills a file
        shard.storage.key_value.put(99, {0: bytes(3_000)})
        await shard.write_some()


@operation("compacted")
async def compaction(shard, _owner):
    await write_segments(shard, 4)
    yield
    with reported_errors:
        await shard.storage.housekeep()


@operation("plain")
async def retention(shard, owner):
    owner.write(producer=3)  # only a snapshot will know this producer
    await write_segments(shard, 3)
    owner.model.start_max = start = owner.log.bases[2]
    size = owner.log.segments[2].size
    yield
    owner.partition.configure(replace(TOPICS["plain"], retention_bytes=size))
    with reported_errors:
        await shard.storage.housekeep()
        owner.model.start_min = start
    owner.partition.configure(TOPICS["plain"])


@operation("plain")
async def trim(shard, owner):
    await write_segments(shard, 1)
    await leave_tails(shard)
    yield
    owner.model.may_lack_snapshot = True
    for offset in (7, owner.log.end_offset):
        owner.model.start_max = offset
        with reported_errors:
            await owner.partition.trim_prefix(offset)
            owner.model.start_min = offset
    yield
    owner.model.may_lack_snapshot = False


@operation("follower")
async def truncation(shard, owner):
    await write_segments(shard, 2)
    await leave_tails(shard)
    yield
    owner.write()
    owner.truncate(2)


@operation("plain")
async def producer_snapshot(shard, owner):
    await write_segments(shard, 2)
    owner.write(producer=3, is_transactional=True)
    await shard.write_some()
    yield
    owner.log.save_snapshot()


@operation("follower")
async def leader_snapshot(shard, owner):
    await leave_tails(shard)
    yield
    owner.reset(100, b"state")


@operation("follower")
async def repair(shard, owner):
    await write_segments(shard, 2)
    log = owner.log
    file = shard.disk.tree[log.segments[0].path]
    intact = bytes(file.data)
    del file.data[100:], file.synced[100:]
    await shard.storage.scrubber.check(log, log.segments[0])
    await shard.storage.checkpointer.run()
    owner.model.may_be_damaged = True
    for _ in range(2):
        yield
        with reported_errors:
            if log.damage:
                rewrite = await SegmentRewrite.begin(shard.storage, log, log.segments[0])
                await rewrite.copy(0, log.damage[0].position)
                await rewrite.add(intact[log.damage[0].position :])
                owner.model.may_be_damaged = not await rewrite.finish()
    assert not log.damage
    await shard.storage.checkpointer.run()
    owner.model.may_be_damaged = False


@operation("plain", "follower")
async def delete_log(shard, _other, owner):
    await write_segments(shard, 1)
    await leave_tails(shard)
    yield
    await shard.owners.pop("follower").close()
    owner.model.must_exist = False
    with reported_errors:
        await shard.storage.delete_log(owner.log)
        owner.model.may_exist = False
    yield
    await shard.create("follower")  # the partition moves back


@operation("plain", "follower")
async def shutdown(shard, *_owners):
    await leave_tails(shard)
    yield
    await shard.stop()
    yield
    await shard.start()


@operation("compacted", "follower")
async def recovery(shard, *owners):
    await write_segments(shard, 2)
    disk, crashes = shard.disk.disk, []
    unlink = disk.unlink

    def crash_during_the_swap(path):
        if path.endswith(".log"):
            crashes.append(shard.after_kill())
        unlink(path)

    async def write_and_tear_the_last_batch():
        await shard.write_some()
        owners[1].log.tail.write()
        disk.tree[owners[1].log.active.path].data += b"torn"

    disk.unlink = crash_during_the_swap
    shard.storage.checkpointer.before_write = write_and_tear_the_last_batch
    await shard.storage.housekeep()
    await shard.stop()
    vars(shard).update(vars(crashes[0]))
    yield
    with reported_errors:
        await shard.start()
    yield
    if shard.storage is None:
        await shard.start()
