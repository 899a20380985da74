"""The checks of the cluster simulation detect planted faults, and accept documented losses."""

import asyncio
from dataclasses import replace

import pytest

from engine.storage.epochs import EpochCache
from engine.wire.batch_header import parse_header, stamp
from engine.wire.error_codes import ErrorCode
from engine.wire.records import build_batch
from tests.simulation.cluster.model import Batch, Violation
from tests.simulation.cluster.script import run_script, schedule
from tests.simulation.cluster.world import SMALL_FILES

pytestmark = pytest.mark.integration

COMPACTED = {"cleanup.policy": "compact", "segment.ms": 500, "min.cleanable.dirty.ratio": 0.01}
FREQUENT_CHECKPOINTS = replace(SMALL_FILES, checkpoint_interval_ms=500)


@schedule(
    seeds=[0],
    storage=FREQUENT_CHECKPOINTS,
    raft_limits={"append_bytes_max": 1, "inflight_messages_max": 1},
    network_delay_max_s=0.03,
)
async def test_an_unsafe_recovery_may_lose_a_key_that_was_overwritten_with_acks_1(cluster):
    await cluster.create_topic((0,), COMPACTED)
    await cluster.send(Batch(((b"key", b"old"), (b"other", b"kept"))))
    await cluster.produce(40)
    assert await cluster.history.producers.send(Batch(((b"key", b"new"),)), acks=1) is ErrorCode.NONE
    await cluster.until(lambda: cluster.replica(0).log.cleaned_offset == 43)
    await cluster.move(1)
    await cluster.world.until(
        lambda: cluster.replica(1) and cluster.replica(1).end_offset, "no copy", poll_s=0.001
    )
    cluster.lose_host(0)
    await asyncio.sleep(5)
    await cluster.unsafe_recover(0)
    values = dict((await cluster.consume()).values())
    assert (values.get(b"key"), values[b"other"]) == (None, b"kept")


def change_timestamp(shard, log):
    data = next(
        file.data for path, file in shard.disk.tree.items() if "/t/" in path and path.endswith(".log")
    )
    batch = build_batch([(b"key0", b"value")], timestamp_ms=1)
    stamp(batch, 0, 0, parse_header(data).leader_epoch)
    data[: len(batch)] = batch


def change_epoch(shard, log):
    log.epochs = EpochCache([(log.epochs.latest, 1)])


def move_start(shard, log):
    shard.world.histories[log.log_id].requested_trim = 1  # as after a request that failed
    shard.process.run(log.delete_before, 1)


@pytest.mark.parametrize("plant", [change_timestamp, change_epoch, move_start])
def test_a_follower_that_differs_from_its_leader_is_detected(plant):
    async def body(cluster):
        await cluster.create_topic((0, 1, 2))
        await cluster.produce(3)
        await cluster.settle()
        plant(cluster.world.shards[2], cluster.replica(2).log)

    with pytest.raises(Violation, match="replicas differ"):
        run_script(body)


@pytest.mark.parametrize(
    ("configs", "change", "check"),
    [
        ({"retention.ms": 1_000}, ("retention.ms", -1), "log start"),
        ({"retention.bytes": 1, "segment.bytes": 100}, ("retention.bytes", -1), "log start"),
        (COMPACTED, ("cleanup.policy", "delete"), "missing record"),
        (COMPACTED | {"delete.retention.ms": 100}, ("delete.retention.ms", 600_000), "missing record"),
    ],
)
def test_a_deletion_by_an_outdated_config_is_detected(configs, change, check):
    async def body(cluster):
        await cluster.create_topic((0,), configs)
        log = cluster.replica(await cluster.leader()).log
        outdated = log.config
        assert await cluster.admin.set_config(*change)
        await cluster.until(lambda: log.config != outdated)
        log.config = outdated
        for value in (b"old", b"new", None):
            await cluster.send(Batch(((b"key", value),)))
        await cluster.produce()
        await asyncio.sleep(3)

    with pytest.raises(Violation, match=check):
        run_script(body, storage=FREQUENT_CHECKPOINTS)


def test_a_vote_that_never_reached_the_disk_is_detected():
    async def body(cluster):
        await cluster.create_topic((0, 1, 2))
        await cluster.settle()
        cluster.world.shards[2].disk.sync = lambda _handle: None
        await cluster.transfer(2)
        cluster.power_cut(2)

    with pytest.raises(Violation, match="vote: node 2"):
        run_script(body)
