"""The schedule of housekeeping rounds on brokers that start together."""

import asyncio
from itertools import pairwise
from types import SimpleNamespace

import pytest

from engine.config.cluster_config import ClusterConfig
from engine.node.housekeeping import Housekeeping
from tests.support.virtual_time import run_virtually


def round_times(node_id):
    """Return the times at which a broker starts the rounds of its first minute. Each round takes a second."""

    async def main(loop):
        async def housekeep(wait_for_compaction, authority):
            times.append(loop.time() - began)
            await asyncio.sleep(1)

        began, clock = loop.time(), SimpleNamespace(wall_ms=lambda: int(loop.time() * 1000))
        housekeeping = Housekeeping(
            storage=SimpleNamespace(
                node_id=node_id, housekeep=housekeep, context=SimpleNamespace(clock=clock)
            ),
            partitions=SimpleNamespace(
                producers=SimpleNamespace(expire_confirmed=lambda *_: asyncio.sleep(0))
            ),
            cluster_config=ClusterConfig(),
        )
        housekeeping.start()
        await asyncio.sleep(60)
        await housekeeping.stop()

    times = []
    run_virtually(main)
    return times


@pytest.mark.parametrize("node_ids", [(0, 1, 2), (1, 2, 3), (100, 101, 102, 103, 104)])
def test_brokers_take_turns_once_per_interval(node_ids):
    rounds = [round_times(node_id) for node_id in node_ids]
    for first, *later in rounds:
        assert first == pytest.approx(10)
        assert [b - a for a, b in pairwise(later)][:2] == pytest.approx([10, 10], abs=0.01)
    assert min(b - a for a, b in pairwise(sorted(time for each in rounds for time in each[1:]))) > 1.4
