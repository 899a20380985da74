"""A disk below `storage_min_free_bytes` still stores the batches that reads and deletions wait for."""

import asyncio
from dataclasses import replace
from functools import partial

import pytest

from engine.wire.error_codes import ErrorCode
from tests.simulation.cluster.disk import FREE_BYTES
from tests.simulation.cluster.model import Batch
from tests.simulation.cluster.script import run_script, schedule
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


@pytest.mark.parametrize(
    ("shards", "full", "replicas"),
    [
        ((1, 1, 1), (1, 2), [(0, 1, 2)] * 3),
        ((1, 1, 1), (2,), [(0, 2), (1, 2), (0, 2)]),
        ((1, 1, 2), (2, 3), [(0, 2), (0, 3), (1, 3)]),
    ],
    ids=["one leader", "two leaders", "two shards"],
)
def test_acks_1_uses_the_room_of_full_followers_and_trims_still_commit(shards, full, replicas):
    minimum, floor, value = 8 << 20, 2 << 20, bytes(50_000)

    async def body(cluster):
        world = cluster.world
        assert await cluster.admin.create_topic({}, assignments=tuple(enumerate(replicas)))
        histories = list(world.histories.values())
        await cluster.until(lambda: all(each.leaders() for each in histories))

        def free_bytes(node, _path):
            sharing = [each for each in world.shards if each.host == world.shards[node].host]
            stored = (history.replica(shard) for history in histories for shard in sharing)
            return 3 * floor - sum(each.log.size_bytes for each in stored if each is not None)

        for node in full:
            world.shards[node].disk.free_bytes = partial(free_bytes, node)
        await asyncio.sleep(10)
        for _ in range(3):
            for _ in range(40):
                sends = [each.producers.send(Batch(((b"key", value),)), acks=1) for each in histories]
                codes = await asyncio.gather(*map(world.spawn, sends))
            assert set(codes) == {ErrorCode.KAFKA_STORAGE_ERROR}
            await asyncio.sleep(10)
        assert all(floor < free_bytes(node, "") < 2 * floor for node in full)
        for history in histories:
            partition = history.replica(history.leaders()[0])
            assert partition.high_watermark == partition.end_offset > 0
            assert await cluster.admin.trim(history, partition.end_offset)
        for node in full:
            del world.shards[node].disk.free_bytes

    run_script(
        body, shards=shards, storage=replace(SMALL_FILES, min_free_bytes=minimum, wal_file_bytes=1 << 20)
    )
