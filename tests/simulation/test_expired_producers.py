"""Compaction drops the empty batches of expired producers, and no replica is left with an outdated sequence."""

import asyncio

import pytest

from tests.simulation.cluster.model import Batch
from tests.simulation.cluster.script import run_script, schedule
from tests.simulation.test_compaction_schedules import COMPACTED, OFTEN, write

pytestmark = pytest.mark.integration

NODES = (0, 1, 2)


async def overwrite(cluster, producer_id, sequences=range(7)):
    for sequence in sequences:
        await cluster.send(Batch(((b"key", b"value"),), producer_id, sequence))


async def end_writes(cluster):
    await write(cluster, (b"key", b"last"))
    await asyncio.sleep(5)


async def expire(cluster, *nodes):
    for node in nodes:
        shard = cluster.world.shards[node]
        shard.process.run(shard.cluster.partitions.expire_producers, 0)
    cluster.history.sequences_lost_below = cluster.replica(await cluster.leader()).high_watermark
    await asyncio.sleep(5)


def sequences(cluster, node, producer_id):
    log = cluster.replica(node).log
    headers = [header for header, _ in log.batches(log.start_offset, log.end_offset)]
    return [header.base_sequence for header in headers if header.producer_id == producer_id]


@pytest.mark.parametrize("nodes", [(0,), NODES])
def test_a_clean_log_without_writes_loses_the_batches(nodes):
    async def body(cluster):
        await cluster.create_topic(nodes, COMPACTED)
        await overwrite(cluster, 7)
        await end_writes(cluster)
        assert all(sequences(cluster, node, 7) == [2, 3, 4, 5, 6] for node in nodes)
        await expire(cluster, *nodes)
        assert all(sequences(cluster, node, 7) == [] for node in nodes)

    run_script(body, storage=OFTEN)


@schedule(seeds=[0], storage=OFTEN)
async def test_a_live_producer_keeps_its_batches_through_restarts_and_a_move(cluster):
    """The final checks retry them."""
    await cluster.create_topic((0,), COMPACTED)
    await overwrite(cluster, 7)
    await end_writes(cluster)
    await expire(cluster, 0)
    await overwrite(cluster, 8)
    cluster.kill(0)
    await cluster.start(0)
    await end_writes(cluster)
    await cluster.move(1)
    await cluster.settle()
    await end_writes(cluster)
    assert (sequences(cluster, 1, 7), sequences(cluster, 1, 8)) == ([], [2, 3, 4, 5, 6])


@schedule(seeds=[0], storage=OFTEN)
async def test_a_new_replica_accepts_the_next_batch_of_a_producer_with_an_earlier_record(cluster):
    await cluster.create_topic((0,), COMPACTED)
    await cluster.send(Batch(((b"kept", b"value"),), 7, 0))
    await overwrite(cluster, 7, range(1, 7))
    await end_writes(cluster)
    await expire(cluster, 0)
    assert sequences(cluster, 0, 7) == [0, 6]
    await cluster.move(1)
    await cluster.settle()
    await overwrite(cluster, 7, [7])


@schedule(seeds=[0], storage=OFTEN)
async def test_the_last_batch_waits_for_a_replica_that_has_only_earlier_ones(cluster):
    await cluster.create_topic(NODES, COMPACTED)
    await overwrite(cluster, 7, range(2))
    await cluster.settle()
    await cluster.stop(2)
    await overwrite(cluster, 7, range(2, 7))
    await end_writes(cluster)
    await expire(cluster, 0, 1)
    assert sequences(cluster, 0, 7) == sequences(cluster, 1, 7) == [6]
    await cluster.start(2)
    await cluster.settle()
    await asyncio.sleep(8)
    assert sequences(cluster, 0, 7) == sequences(cluster, 1, 7) == []
    await cluster.transfer(2)
    await overwrite(cluster, 7, [7])


@schedule(seeds=[0], storage=OFTEN)
async def test_an_aborted_transaction_leaves_nothing(cluster):
    await cluster.create_topic(NODES, COMPACTED)
    await cluster.send(Batch(((b"aborted", b"value"),), 7, 0, transactional=True))
    await cluster.send(Batch(producer_id=7, commits=False))
    await end_writes(cluster)
    await expire(cluster, *NODES)
    assert all(sequences(cluster, node, 7) == [] for node in NODES)


@pytest.mark.parametrize("nodes", [(0,), NODES])
def test_the_last_batch_outlasts_the_earlier_ones_by_a_round(nodes):
    """A replica that joins during a round could otherwise copy an earlier batch, and then miss the last."""

    async def body(cluster):
        await cluster.create_topic(nodes, COMPACTED)
        await overwrite(cluster, 7)
        await end_writes(cluster)
        expiry, seen = asyncio.ensure_future(expire(cluster, *nodes)), {}
        while not expiry.done():
            seen[tuple(sequences(cluster, 0, 7))] = None
            await asyncio.sleep(0.01)
        assert list(seen) == [(2, 3, 4, 5, 6), (6,), ()]

    run_script(body, storage=OFTEN)
