"""The checks of the cluster simulation detect planted faults, and accept documented losses."""

import asyncio
from dataclasses import replace

from engine.wire.error_codes import ErrorCode
from tests.simulation.cluster.model import Batch
from tests.simulation.cluster.script import schedule
from tests.simulation.cluster.world import SMALL_FILES

COMPACTED = {"cleanup.policy": "compact", "segment.ms": 500, "min.cleanable.dirty.ratio": 0.01}
FREQUENT_CHECKPOINTS = replace(SMALL_FILES, checkpoint_interval_ms=500)


@schedule(
    seeds=[0], storage=FREQUENT_CHECKPOINTS, raft_limits={"append_bytes_max": 1}, network_delay_max_s=0.03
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
