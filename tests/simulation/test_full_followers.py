"""A disk below `storage_min_free_bytes` still stores the batches that reads and deletions wait for."""

import asyncio
from dataclasses import replace

import pytest

from tests.simulation.cluster.disk import FREE_BYTES
from tests.simulation.cluster.model import Batch
from tests.simulation.cluster.script import schedule
from tests.simulation.cluster.world import SMALL_FILES

pytestmark = pytest.mark.integration

MINIMUM = 100 << 20
STORAGE = replace(SMALL_FILES, min_free_bytes=MINIMUM)


async def leave_free(cluster, node, free_bytes):
    cluster.world.shards[node].disk.space = free_bytes
    await asyncio.sleep(6)


@schedule(seeds=[0], storage=STORAGE)
async def test_a_full_follower_catches_up_only_if_a_majority_needs_it_and_above_its_floor(cluster):
    await cluster.create_topic((0, 1, 2))
    await cluster.transfer(0)
    await leave_free(cluster, 2, MINIMUM // 2)
    await cluster.produce(3)
    await leave_free(cluster, 2, MINIMUM // 8)
    assert cluster.replica(2).log.end_offset == 0
    cluster.kill(1)
    await asyncio.sleep(6)
    assert cluster.replica(2).log.end_offset == 0
    await leave_free(cluster, 2, MINIMUM // 2)
    await cluster.trim(2)
    assert list(await cluster.consume()) == [2]
    await leave_free(cluster, 2, FREE_BYTES)
    await cluster.start(1)


@schedule(seeds=[0], storage=STORAGE)
async def test_a_transaction_ends_while_every_disk_is_full(cluster):
    await cluster.create_topic((0, 1, 2))
    await cluster.send(Batch(((b"key", b"value"),), producer_id=7, sequence=0, transactional=True))
    for node in range(3):
        await leave_free(cluster, node, MINIMUM // 2)
    await cluster.send(Batch(producer_id=7, transactional=True, commits=True))
    assert list(await cluster.consume()) == [0]
    for node in range(3):
        await leave_free(cluster, node, FREE_BYTES)
