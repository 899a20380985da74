"""Transactions on three replicas stay undecided until their marker is committed, even across failovers."""

import asyncio
from random import Random

import pytest

from engine.partition.partition import READ_COMMITTED
from engine.partition.verification import Verification
from engine.wire.batch_header import TRANSACTIONAL
from engine.wire.error_codes import ErrorCode
from engine.wire.errors import RecordError
from engine.wire.records import build_batch
from tests.support.brokers.replicas import batch, outcome
from tests.support.clients.read_committed import committed_records
from tests.support.waiting import until


def send(partition, producer_id, sequence, value):
    """Append a verified transactional record and return the next offset."""
    if not partition.has_open_transaction(producer_id, 0):
        verification = partition.verifications[producer_id] = Verification(0)
        verification.confirmed = True
    records = build_batch(
        [(None, value)],
        attributes=TRANSACTIONAL,
        producer_id=producer_id,
        producer_epoch=0,
        base_sequence=sequence,
    )
    try:
        return partition.append(records).next_offset
    finally:
        partition.verifications.pop(producer_id, None)


def end(partition, producer_id, *, commit):
    return partition.append_marker(producer_id, 0, committed=commit, coordinator_epoch=0)


def values(partition):
    return [record.value for record in committed_records(partition)]


def test_a_marker_that_is_not_committed_decides_nothing(with_cluster):
    async def scenario(cluster):
        leader, *others = await cluster.start()
        await outcome(leader.partition.when_committed, send(leader.partition, 7, 0, b"mine"))
        cluster.cut_off(leader)
        marker = end(leader.partition, 7, commit=False)
        assert await outcome(leader.partition.when_durable, marker) is ErrorCode.NONE
        assert (leader.partition.last_stable_offset, leader.partition.high_watermark) == (0, 1)
        second = await cluster.leader(among=others)
        assert second.partition.has_open_transaction(7, 0)
        await outcome(second.partition.when_committed, end(second.partition, 7, commit=True))
        cluster.hub.heal()
        for node in cluster.nodes:
            await until(lambda node=node: node.partition.last_stable_offset == 2)
            assert values(node.partition) == [b"mine"]

    with_cluster(scenario)


def test_followers_filter_aborted_transactions(with_cluster):
    async def scenario(cluster):
        leader, *others = await cluster.start()
        send(leader.partition, 7, 0, b"aborted")
        send(leader.partition, 8, 0, b"committed")
        end(leader.partition, 7, commit=False)
        end(leader.partition, 8, commit=True)
        last = send(leader.partition, 9, 0, b"open")
        leader.partition.append(batch(b"behind"))
        for node in (leader, *others):
            await until(lambda node=node: node.partition.high_watermark == last + 1)
            assert node.partition.last_stable_offset == last - 1
            assert values(node.partition) == [b"committed"]

    with_cluster(scenario)


def test_reset_replica_keeps_an_open_transaction(with_cluster):
    """The replica is offline while the transaction starts and its first records are deleted."""

    async def scenario(cluster):
        leader, _, offline = await cluster.start()
        cluster.cut_off(offline)
        send(leader.partition, 7, 0, b"deleted")
        end(leader.partition, 8, commit=True)
        committed = leader.partition.append(batch(b"seen")).next_offset
        assert await outcome(leader.partition.when_committed, committed) is ErrorCode.NONE
        await leader.partition.delete_records(2)
        leader.partition.group.recent.clear()
        cluster.hub.heal()
        await until(lambda: offline.partition.high_watermark == committed)
        for node in (leader, offline):
            assert node.partition.log_start_offset == node.partition.last_stable_offset == 2
            assert node.partition.has_open_transaction(7, 0)
        leader.partition.group.transfer_leadership(offline.node_id)
        await cluster.leader(among=[offline])
        ended = end(offline.partition, 7, commit=False)
        assert await outcome(offline.partition.when_committed, ended) is ErrorCode.NONE
        assert values(offline.partition) == [b"seen"]

    with_cluster(scenario)


@pytest.mark.parametrize("seed", range(3))
def test_readers_never_see_half_of_a_transaction(with_cluster, seed):
    """Leaders are isolated at random; producers and the coordinator retry unacknowledged writes."""
    random = Random(seed)

    async def scenario(cluster):
        await cluster.start()
        outcomes, seen = {}, {}
        sequences = dict.fromkeys(range(3), 0)

        async def acknowledged(attempt):
            """Retry `attempt` until it is committed, occasionally isolating the leader."""
            while True:
                leader = await cluster.leader(among=reachable())
                try:
                    offset = attempt(leader.partition)
                except RecordError as refusal:
                    assert refusal.code.retriable, refusal
                    await asyncio.sleep(0.02)
                    continue
                if random.random() < 0.08:
                    cluster.hub.heal()
                    cluster.cut_off(leader)
                    cut.clear()
                    cut.append(leader)
                if await outcome(leader.partition.when_committed, offset) is ErrorCode.NONE:
                    return

        def reachable():
            return [node for node in cluster.nodes if node not in cut]

        cut = []
        for number in range(12):
            producer = random.randrange(3)
            for part in range(random.randint(1, 3)):
                value = b"%d.%d" % (number, part)
                sequence = sequences[producer]
                await acknowledged(lambda partition: send(partition, producer, sequence, value))  # noqa: B023  # awaited here
                sequences[producer] += 1
                outcomes.setdefault(number, []).append(value)
            commit = random.random() < 0.6
            await acknowledged(lambda partition: end(partition, producer, commit=commit))  # noqa: B023  # awaited here
            if not commit:
                del outcomes[number]
            for node in cluster.nodes:
                consumed = values(node.partition)
                before = seen.get(node.node_id, [])
                assert consumed[: len(before)] == before  # nothing that was seen goes away
                seen[node.node_id] = consumed
                whole = [
                    [value for parts in list(outcomes.values())[:count] for value in parts]
                    for count in range(len(outcomes) + 1)
                ]
                assert consumed in whole
        cluster.hub.heal()
        for node in cluster.nodes:
            expected = [value for parts in outcomes.values() for value in parts]
            await until(lambda node=node: values(node.partition) == expected)  # noqa: B023  # awaited here
            partition = node.partition  # the last marker, if it aborts, may not be committed everywhere yet
            await until(
                lambda replica=partition: replica.readable_upto(READ_COMMITTED) == replica.high_watermark
            )  # awaited here

    with_cluster(scenario)
