"""The cluster simulation checks every log and partition after each step: a planted inconsistency ends the run."""

import asyncio

import pytest

from engine.base.errors import InvariantError
from tests.simulation.cluster.script import run_script

pytestmark = pytest.mark.integration

FAULTS = {
    "durable ≤ end": lambda partition: setattr(partition.log, "durable_offset", partition.end_offset + 1),
    "base offset of each segment": lambda partition: partition.log.bases.append(100),
    "high watermark ≤ log end": lambda partition: setattr(partition, "high_watermark", 100),
    "its epoch is the term": lambda partition: setattr(partition, "leader_epoch", 100),
    "current producer state": lambda partition: setattr(partition.log, "take_snapshot", bytes),
}


@pytest.mark.parametrize("invariant", FAULTS)
def test_a_planted_inconsistency_is_detected(invariant):
    async def body(cluster):
        await cluster.create_topic((0, 1, 2))
        await cluster.produce(1)
        FAULTS[invariant](cluster.replica(await cluster.leader()))
        await asyncio.sleep(1)

    with pytest.raises(InvariantError, match=f"violates: .*{invariant}"):
        run_script(body)
