"""The time for which a host has two votes while a replica moves between its shards."""

import asyncio

import pytest

from tests.simulation.cluster.script import run_script

pytestmark = pytest.mark.integration


@pytest.mark.parametrize("leader", [0, 1], ids=["the leader moves", "a follower moves"])
def test_the_old_replica_loses_its_vote_right_after_the_promotion(leader):
    async def body(cluster):
        await cluster.create_topic((0, 1, 2))
        await cluster.settle()
        if await cluster.leader() != leader:
            await cluster.transfer(leader)
        await cluster.produce(5)
        await asyncio.sleep(cluster.world.random.random())
        await cluster.move(3, 1, 2)
        seconds = 0.0
        for _ in range(1000):
            await asyncio.sleep(0.005)
            groups = [replica.group for node in range(4) if (replica := cluster.replica(node))]
            seconds += 0.005 * any(
                group and group.node != 0 and {0, 3} <= set(group.configuration.voters) for group in groups
            )
        assert not cluster.history.metadata.previous
        windows.append(round(seconds, 3))

    windows = []
    for seed in range(3):
        run_script(body, seed, shards=(2, 1, 1))
    print("seconds of virtual time with two votes:", windows)
    assert 0 < min(windows) <= max(windows) < 0.15
