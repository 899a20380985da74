"""Producer state that differs from the log is neither saved nor installed."""

import asyncio
import errno
from pathlib import Path

import pytest

from tests.engine.partition.transactional_producer import Producer
from tests.support.brokers.replicas import batch, outcome
from tests.support.waiting import until


def fail_next_write(disk):
    def write(*_):
        del disk.write
        raise OSError(errno.ENOSPC, "the test's disk is full")

    disk.write = write


def corrupt(path, value):
    with Path(path).open("r+b") as file:
        file.seek(file.read().index(value))
        file.write(b"X")


async def overwrite_offset_3(cluster, old, others):
    new = await cluster.leader(among=others)
    await outcome(new.partition.when_committed, new.partition.append(batch(b"other")).next_offset)
    cluster.hub.heal()
    await until(lambda: old.partition.high_watermark == 4)


async def elect(cluster, node):
    leader = await cluster.leader()
    if leader is not node:
        await until(lambda: leader.partition.group.followers.durable_offset_of(node.node_id) == 4)
        leader.partition.group.transfer_leadership(node.node_id)
        await cluster.leader(among=[node])


@pytest.mark.parametrize("saved_by", ["checkpoint", "shutdown"])
def test_the_retry_of_a_batch_that_a_full_disk_lost_is_stored(with_cluster, saved_by):
    async def scenario(cluster):
        node, *others = await cluster.start()
        partition, log = node.partition, node.partition.log
        for sequence in range(3):
            partition.append(batch(bytes(500_000), producer_id=9, sequence=sequence))
        await until(lambda: all(each.partition.high_watermark == 3 for each in cluster.nodes))
        cluster.cut_off(node)
        lost = bytes(100_000)  # too large for the tail, so its flush writes the segment
        fail_next_write(node.disk)
        partition.append(batch(lost, producer_id=9, sequence=3))
        if saved_by == "shutdown":
            await node.groups.close()
        while log.end_offset > 3 or log.state.is_changing:  # noqa: ASYNC110  # it must precede the group's own poll
            await asyncio.sleep(0.001)
        if saved_by == "shutdown":
            await node.stop()
            await node.start()
        else:
            await node.storage.checkpointer.run()
        await overwrite_offset_3(cluster, node, others)
        await elect(cluster, node)
        assert node.partition.append(batch(lost, producer_id=9, sequence=3)).base_offset == 4
        assert node.partition.log.take_snapshot is not None

    with_cluster(scenario)


def test_a_truncation_keeps_the_aborted_transactions_that_follow_undetected_damage(with_cluster):
    async def scenario(cluster):
        node, *others = await cluster.start()
        partition, producer = node.partition, Producer(5)
        partition.append(batch(b"damaged"))
        producer.send(partition, [(b"k", b"v")])
        await outcome(partition.when_committed, producer.end(partition, commit=False))
        cluster.cut_off(node)
        await outcome(partition.when_durable, partition.append(batch()).next_offset)
        partition.log.tail.write()
        corrupt(partition.log.active.path, b"damaged")
        await overwrite_offset_3(cluster, node, others)
        await until(lambda: node.groups.repair.repaired)
        await elect(cluster, node)
        assert partition.all_aborted(0, 4) == [(5, 1, 2)]

    with_cluster(scenario)


def test_a_snapshot_that_found_the_disk_full_is_saved_later(with_cluster):
    async def scenario(cluster):
        node, *_ = await cluster.start()
        log = node.partition.log
        await outcome(
            node.partition.when_durable, node.partition.append(batch(producer_id=9, sequence=0)).next_offset
        )
        node.disk.full = True
        log.save_snapshot()
        await until(lambda: node.disk.failed_writes)
        node.disk.full = False
        await until(lambda: log.reload_snapshot() or log.snapshot, "the snapshot")
        assert log.snapshot.offset == 1

    with_cluster(scenario)
