"""The callers of the storage survive failed disk calls. Where a schedule asserts nothing, the final checks find the fault."""

import asyncio
import errno
from dataclasses import replace

import pytest

from engine.partition.errors import PartitionError
from engine.raft.fitness import Unfit
from engine.storage.damage import Unreadable
from engine.storage.errors import StorageFailed, StorageFull
from engine.storage.log_lifecycle import Event
from engine.wire.error_codes import ErrorCode
from tests.engine.storage.faulty_disk import Fault
from tests.simulation.cluster.model import Batch
from tests.simulation.cluster.script import run_script, schedule
from tests.simulation.cluster.world import SMALL_FILES

pytestmark = pytest.mark.integration

NO_DESCRIPTORS = Fault(errno.EMFILE, is_lasting=True)


def fail_calls(cluster, node, call, code, is_affected):
    """Fail a call of the running broker whenever `is_affected` accepts its first argument."""
    errors = cluster.world.shards[node].errors
    original = getattr(errors, call)

    def failing(target, *arguments, **options):
        if is_affected(target):
            errors.inject(Fault(code))
        return original(target, *arguments, **options)

    setattr(errors, call, failing)


def run_out_of_descriptors(cluster, node):
    storage = cluster.world.shards[node].storage
    storage.context.files.forget_under(storage.directory)
    cluster.inject(node, NO_DESCRIPTORS)


@pytest.mark.parametrize("replicas", [(2,), (0, 1, 2)])
def test_replicas_that_could_not_be_created_open_when_the_shortage_ends(replicas):
    async def body(cluster):
        is_full = True
        fail_calls(cluster, 2, "make_directory", errno.ENOSPC, lambda _path: is_full)
        await cluster.admin.create_topic({}, assignments=((0, replicas), (1, replicas)))
        await asyncio.sleep(2)
        assert cluster.replica(2) is None
        is_full = False

    run_script(body)


@schedule(seeds=[0])
async def test_a_broker_whose_controller_log_fails_during_its_start_waits_for_its_disk(cluster):
    shard = cluster.world.shards[2]
    shard.kill()
    shard.start()
    await cluster.world.until(lambda: 2 in cluster.world.hub.endpoints, "no recovery", poll_s=0.001)
    failing = [".log", ".wal"]
    fail_calls(cluster, 2, "write", errno.EIO, lambda fd: shard.disk.handles[fd].path[-4:] in failing)
    await asyncio.sleep(5)
    assert shard.errors.has_failed
    failing.clear()
    await cluster.until(lambda: shard.cluster)
    assert not cluster.world.counts["exits after disk errors"]


@pytest.mark.parametrize("code", [errno.EIO, errno.EROFS])
@pytest.mark.parametrize("hosts", [1, 3])
def test_records_and_metadata_are_written_again_after_every_disk_has_failed(hosts, code):
    async def body(cluster):
        await cluster.create_topic(tuple(range(hosts)))
        await cluster.produce(3)
        for node in range(hosts):
            cluster.inject(node, Fault(code, is_lasting=True))
        producing = cluster.world.spawn(cluster.produce(3))
        change = cluster.world.spawn(cluster.admin.move(cluster.history, (0,)))
        await asyncio.sleep(10)
        cluster.heal_disks()
        await asyncio.gather(producing, change)

    run_script(body, shards=(1,) * hosts)


@pytest.mark.parametrize("call", ["write", "sync"])
@pytest.mark.parametrize("path", ["/kafka/", "/controller/", "/wal/", "/"])
def test_a_broker_whose_disk_keeps_failing_stays_unfit_and_does_not_lead(path, call):
    async def body(cluster):
        await cluster.create_topic((0, 1, 2))
        await cluster.produce(3)
        shard, peer, is_failing = *cluster.world.shards[:2], True
        fail_calls(cluster, 0, call, errno.EIO, lambda fd: is_failing and path in shard.disk.handles[fd].path)
        for second in range(40):
            await cluster.produce()
            await asyncio.sleep(1)
            if second > 20:
                assert Unfit.DISK_FAILING in peer.cluster.fitness.unfit[0]
                assert await cluster.leader() != 0
                assert not shard.cluster.controller.leading
        is_failing = False
        await cluster.until(lambda: not peer.cluster.fitness.unfit)

    run_script(body, storage=replace(SMALL_FILES, checkpoint_interval_ms=2_000))


@schedule(seeds=[0])
async def test_a_log_that_starts_within_a_batch_gains_a_replica_despite_a_read_error(cluster):
    await cluster.create_topic((0,))
    await cluster.send(Batch(((b"a", b"1"), (b"b", b"2"), (b"c", b"3"))))
    await cluster.trim(1)
    shard = cluster.world.shards[0]

    def is_first_read(fd):
        path = shard.disk.handles[fd].path
        return "/kafka/" in path and path.endswith(".log") and not shard.errors.has_failed

    fail_calls(cluster, 0, "read", errno.EIO, is_first_read)
    await cluster.move(0, 1)
    await cluster.settle()
    assert shard.errors.has_failed


@schedule(seeds=[0])
async def test_metadata_that_could_not_be_read_is_applied_when_the_shortage_ends(cluster):
    shard = cluster.world.shards[2]
    controller, log = shard.cluster.controller, shard.cluster.log
    async with controller._applier.lock:
        cluster.world.spawn(cluster.admin.create_topic({}, assignments=((0, (0,)),)))
        await cluster.until(lambda: log.committed > controller.applied)
        run_out_of_descriptors(cluster, 2)
    await asyncio.sleep(1)
    assert not controller.topics


@schedule(seeds=[0])
async def test_a_leader_serves_only_once_it_can_read_its_producer_state(cluster):
    await cluster.create_topic((0, 1, 2))
    await cluster.send(Batch(((b"key", b"value"),), producer_id=1, sequence=0))
    await cluster.settle()
    cluster.replica(1).group_data_lost(1)  # as after a truncation whose reload failed
    run_out_of_descriptors(cluster, 1)
    await cluster.admin.transfer(cluster.history.log_id, 0, 1)
    await asyncio.sleep(1)
    assert cluster.replica(1).group.term > 0
    assert await cluster.leader() != 1


@pytest.mark.parametrize(("replicas", "cancels"), [((0,), False), ((0,), True), ((0, 1), False)])
def test_a_replica_is_added_after_a_trim_within_a_batch_that_could_not_be_read(replicas, cancels):
    async def body(cluster):
        await cluster.create_topic(replicas)
        await cluster.send(Batch(((b"key", b"value"),) * 4))
        await cluster.produce()
        await cluster.settle()
        is_short = True
        shard = cluster.world.shards[0]
        fail_calls(
            cluster,
            0,
            "open",
            errno.EMFILE,
            lambda path: is_short and path.endswith(".log") and "/t/" in path,
        )
        await shard.process.run(asyncio.ensure_future, shard.storage.checkpointer.run())
        shard.disk.is_cold = True
        shard.storage.context.files.forget_under(shard.storage.directory)
        await cluster.admin.trim(cluster.history, 2)
        shard.storage.context.files.forget_under(shard.storage.directory)
        await cluster.move(*replicas, 2)
        await asyncio.sleep(1)
        assert shard.errors.has_failed
        if cancels:
            await cluster.cancel()
        is_short = shard.disk.is_cold = False

    run_script(body)


@schedule(seeds=[0], storage=replace(SMALL_FILES, checkpoint_interval_ms=2_000))
async def test_evicted_pages_give_a_retriable_error_until_they_are_rewritten(cluster):
    await cluster.create_topic((0,))
    await cluster.send(Batch(((b"key", b"value" * 100),)))
    cluster.inject(0, Fault(errno.ENOSPC, is_lasting=True, evicts=True))
    await cluster.until(lambda: cluster.replica(0).log.state.is_changing)
    for _ in range(2):
        with pytest.raises(PartitionError) as raised:
            await cluster.consume()
        assert raised.value.code is ErrorCode.KAFKA_STORAGE_ERROR
        await asyncio.sleep(2)


@schedule(seeds=[0], shards=(1,))
async def test_a_single_broker_changes_metadata_again_when_the_shortage_ends(cluster):
    cluster.world.shards[0].storage.tails.bytes_max = 0  # so that the next append needs a descriptor
    run_out_of_descriptors(cluster, 0)
    assert not await cluster.admin.create_topic({}, assignments=((0, (0,)),))
    cluster.heal_disks()
    await asyncio.sleep(2)
    await cluster.create_topic((0,))
    await cluster.produce()


@schedule(seeds=[0])
async def test_a_starting_broker_waits_while_the_controller_leader_refuses_writes(cluster):
    log = cluster.world.shards[0].cluster.log.partition.log
    log.transition(Event.SUSPEND, StorageFull("no space"))  # like a failed sync, it deposes no leader
    cluster.kill(2)
    cluster.world.shards[2].start()
    await asyncio.sleep(2)
    assert cluster.world.shards[2].cluster is None
    log.transition(Event.RESUME)


@schedule(seeds=[0])
async def test_a_stopped_log_that_gains_a_replica_is_not_elected(cluster):
    # Its term would start before the failed append, which the next start may find on the disk.
    await cluster.create_topic((2,))
    await cluster.produce(1)
    shard, partition = cluster.world.shards[2], cluster.replica(2)
    shard.process.run(shard.storage.fail, partition.log, StorageFailed("injected"))
    await cluster.move(1)
    await asyncio.sleep(3)
    assert partition.group.error is not None
    assert partition.group.leader is None
    cluster.kill(2)
    await cluster.start(2)


@schedule(seeds=[0])
async def test_a_read_error_that_has_passed_needs_neither_a_replica_nor_housekeeping(cluster):
    # A starting broker has no housekeeping yet, and may have the only copy of the controller log's end.
    await cluster.create_topic((0, 1))
    await cluster.produce(1)
    await cluster.settle()
    await cluster.stop(1)
    shard, log = cluster.world.shards[0], cluster.replica(0).log
    async with shard.storage._housekeeping:
        shard.process.run(shard.storage.scrubber.note, log, Unreadable(0, 1, 0, log.segments[0].size))
        await cluster.until(lambda: not log.damage)


@pytest.mark.parametrize("code", [errno.EIO, errno.ENOSPC])
@pytest.mark.parametrize("replicas", [(0,), (0, 1), (0, 1, 2)])
def test_a_power_cut_after_failed_syncs_of_held_chunks_loses_only_cached_records(replicas, code):
    def fail_segment_syncs_and_frames(cluster, shard):
        handles = shard.disk.handles
        fail_calls(cluster, shard.node, "sync", code, lambda fd: "/kafka/" in handles[fd].path)
        fail_calls(cluster, shard.node, "write", code, lambda fd: handles[fd].path.endswith(".wal"))

    async def body(cluster):
        await cluster.create_topic(replicas, {"write.caching": True, "flush.ms": 600_000})
        await cluster.produce()
        await asyncio.sleep(1)
        await cluster.send(Batch(((b"held", b"value" * 40),), producer_id=1, sequence=0))
        for node in replicas:
            assert cluster.world.shards[node].storage.flusher.held.by_log
            fail_segment_syncs_and_frames(cluster, cluster.world.shards[node])
        await asyncio.sleep(3)
        cluster.power_cut(*replicas)
        await cluster.start(*replicas)
        assert await cluster.consume() == {0: (b"key0", b"value")}

    run_script(body, storage=replace(SMALL_FILES, checkpoint_interval_ms=500))
