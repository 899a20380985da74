"""Transactions on a real log, read as Kafka's clients read it: through compaction, retention, segments and restarts."""

import asyncio
from functools import partial
from pathlib import Path
from types import SimpleNamespace

import pytest
from hypothesis import HealthCheck, example, given, settings
from hypothesis import strategies as st

from engine.model.topic_config import TopicConfig
from engine.partition.partition import READ_COMMITTED, Partition
from engine.partition.recovery import restore_producers
from engine.partition.verification import Verification
from engine.storage.damage import Damage
from engine.storage.errors import StorageSuspended
from engine.wire.batch_header import TRANSACTIONAL
from engine.wire.error_codes import ErrorCode
from engine.wire.errors import RecordError
from engine.wire.records import build_batch
from tests.engine.partition.conftest import LocalBroker, committed
from tests.engine.partition.transactional_producer import COMPACTED, Producer
from tests.support.clients.read_committed import committed_records
from tests.support.properties import examples
from tests.support.waiting import WAIT_SECONDS_MAX, until

UNCOMPACTED = TopicConfig(segment_bytes=300)


STEPS = st.lists(
    st.tuples(
        st.sampled_from(("send", "send", "send", "plain", "commit", "abort", "compact", "restart", "scan")),
        st.integers(0, 2),
        st.sampled_from((b"a", b"b", b"c")),
    ),
    max_size=40,
)


@pytest.mark.integration
@pytest.mark.parametrize("config", [COMPACTED, UNCOMPACTED], ids=["compacted", "kept"])
@settings(
    max_examples=examples(20), deadline=None, suppress_health_check=[HealthCheck.function_scoped_fixture]
)
@given(steps=STEPS)
@example([("plain", 0, b"a"), ("send", 1, b"a"), ("abort", 1, b""), ("compact", 0, b"")])
@example(  # compaction removes an abort marker before the same producer commits more records
    [("send", 1, b"a"), ("abort", 1, b""), *[("compact", 0, b"")] * 3, ("send", 1, b"a"), ("commit", 1, b"")]
)
@example(  # the data in one segment, its marker in a later one
    [
        ("plain", 0, b"a"),
        ("send", 1, b"a"),
        ("compact", 0, b""),
        ("abort", 1, b""),
        *[("compact", 0, b"")] * 2,
    ]
)
def test_consumers_see_what_was_committed_and_nothing_else(tmp_path_factory, config, steps):
    async def scenario(broker):
        partition = await broker.partition(config)
        producers = {number: Producer(number) for number in range(3)}
        sent, is_open = {}, {0: [], 1: [], 2: []}  # offset → (key, value) of what is or may be committed
        for number, (step, producer_index, key) in enumerate(steps):
            value = None if step == "send" and number % 5 == 4 else b"%d" % number
            if step == "send":
                is_open[producer_index].append(
                    (producers[producer_index].send(partition, [(key, value)]).base_offset, key, value)
                )
            elif step == "plain":
                offset = partition.append(build_batch([(key, value)])).base_offset
                sent[offset] = (key, value)
            elif step in {"commit", "abort"}:
                producers[producer_index].end(partition, commit=step == "commit")
                if step == "commit":
                    sent |= {offset: (name, payload) for offset, name, payload in is_open[producer_index]}
                is_open[producer_index] = []
            else:
                await committed(partition, partition.end_offset)
                if step == "compact":
                    if partition.log.active.size:  # as in the engine, an empty segment is never rolled
                        partition.log.roll()
                    broker.clock.advance(1)
                    await broker.storage.housekeep()
                else:
                    await broker.close()
                    if step == "scan":  # simulates a log whose snapshots were lost or never written
                        forget_snapshots(partition)
                    await broker.open()
                    partition = await broker.partition(config)
            await committed(partition, partition.end_offset)
            first_open = [entries[0][0] for entries in is_open.values() if entries]
            stable = min([partition.end_offset, *first_open])
            assert partition.last_stable_offset == stable
            visible = {offset: record for offset, record in sent.items() if offset < stable}
            for start in {0, stable // 2}:
                for max_bytes in (1, 1 << 20):
                    consumed = {
                        fetched.offset: (fetched.key, fetched.value)
                        for fetched in committed_records(partition, start, max_bytes)
                    }
                    expected = {offset: record for offset, record in visible.items() if offset >= start}
                    assert consumed.items() <= expected.items()
                    if config is UNCOMPACTED:
                        assert consumed == expected
                    else:
                        assert latest(consumed) == latest(expected)

    def latest(records):
        last = {key: value for _, (key, value) in sorted(records.items())}
        return {key: value for key, value in last.items() if value is not None}

    async def main():
        async with LocalBroker(tmp_path_factory.mktemp("log")) as broker:
            await asyncio.wait_for(scenario(broker), WAIT_SECONDS_MAX)

    asyncio.run(main())


def forget_snapshots(partition):
    for path in Path(partition.log.directory).glob("*.snapshot"):
        path.unlink()


def refused(code, call, *arguments, **named):
    with pytest.raises(RecordError) as refusal:
        call(*arguments, **named)
    assert refusal.value.code is code


def test_first_transactional_batch_requires_verification(with_local_broker):
    async def scenario(broker):
        partition = await broker.partition()
        producer = Producer(7)
        batch = build_batch(
            [(b"k", b"v")], attributes=TRANSACTIONAL, producer_id=7, producer_epoch=0, base_sequence=0
        )
        refused(ErrorCode.INVALID_TXN_STATE, partition.append, bytearray(batch))
        late = partition.verifications[7] = Verification(0)
        producer.end(partition, commit=False)  # the marker arrives before the verification response
        late.confirmed = True
        refused(ErrorCode.INVALID_TXN_STATE, partition.append, bytearray(batch))
        producer.send(partition, [(b"k", b"v")])
        assert partition.has_open_transaction(7, 0)
        refused(ErrorCode.INVALID_TXN_STATE, producer.send, partition, [(b"k", b"v")], 0)
        first = producer.send(partition, [(b"k", b"v")])
        end = producer.end(partition, commit=True)
        # A retry after the transaction ended is a duplicate and needs no verification.
        again = build_batch(
            [(b"k", b"v")], attributes=TRANSACTIONAL, producer_id=7, producer_epoch=0, base_sequence=1
        )
        assert partition.append(again) == first
        assert partition.end_offset == end

    with_local_broker(scenario)


def test_markers_are_fenced(with_local_broker):
    async def scenario(broker):
        partition = await broker.partition()
        producer = Producer(7, epoch=3)
        producer.send(partition, [(b"k", b"v")])
        producer.end(partition, commit=True, coordinator_epoch=5)
        refused(
            ErrorCode.TRANSACTION_COORDINATOR_FENCED,
            producer.end,
            partition,
            commit=True,
            coordinator_epoch=4,
        )
        await committed(partition, partition.end_offset)
        await broker.reopen()
        partition = await broker.partition()
        refused(
            ErrorCode.TRANSACTION_COORDINATOR_FENCED,
            producer.end,
            partition,
            commit=True,
            coordinator_epoch=4,
        )
        refused(
            ErrorCode.INVALID_PRODUCER_EPOCH,
            Producer(7, epoch=2).end,
            partition,
            commit=True,
            coordinator_epoch=5,
        )
        # An epoch bump fences the producer and ends its open transaction.
        producer.send(partition, [(b"k", b"w")])
        Producer(7, epoch=4).end(partition, commit=False, coordinator_epoch=5)
        refused(ErrorCode.INVALID_PRODUCER_EPOCH, producer.send, partition, [(b"k", b"v")])
        await committed(partition, partition.end_offset)
        assert [record.value for record in committed_records(partition)] == [b"v"]

    with_local_broker(scenario)


def test_repeated_v2_marker_does_not_end_the_next_transaction(with_local_broker):
    async def scenario(broker):
        partition = await broker.partition()
        producer = Producer(7)
        producer.send(partition, [(b"k", b"v")])
        producer.epoch = 1
        for _ in range(2):
            producer.end(partition, commit=True, transaction_version=2)
        producer.sequence = 0
        verification = partition.verifications[7] = Verification(1)
        producer.end(partition, commit=True, transaction_version=2)
        assert partition.verifications[7] is verification
        producer.send(partition, [(b"k", b"w")])
        refused(ErrorCode.INVALID_PRODUCER_EPOCH, producer.end, partition, commit=True, transaction_version=2)
        assert partition.has_open_transaction(7, 1)

    with_local_broker(scenario)


def test_a_marker_that_was_lost_can_be_written_again(with_local_broker):
    async def scenario(broker):
        partition = await broker.partition()
        producer = Producer(7)
        producer.send(partition, [(b"k", b"v")])
        await committed(partition, 1)
        producer.epoch = 1
        end = partial(producer.end, partition, commit=True, transaction_version=2)
        await until(lambda: broker.storage.flusher.idle)
        end()
        broker.storage.fail(partition.log, StorageSuspended("no descriptors"))
        # The lost marker raised the epoch, which must not cause a final error.
        refused(ErrorCode.KAFKA_STORAGE_ERROR, end)
        refused(ErrorCode.KAFKA_STORAGE_ERROR, Producer(7).send, partition, [(b"k", b"v")])
        await until(lambda: not partition.log.state.is_changing)
        assert partition.has_open_transaction(7, 0)
        assert partition.last_stable_offset == 0
        end()
        assert not partition.has_open_transaction(7, 0)

    with_local_broker(scenario)


def test_v2_transaction_must_start_at_sequence_zero(with_local_broker):
    async def scenario(broker):
        partition = await broker.partition()
        producer = Producer(7, epoch=3)
        producer.sequence = 1
        refused(ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER, producer.send, partition, [(b"k", b"v")])
        producer.sequence = 0
        for _ in range(2):
            producer.send(partition, [(b"k", b"v")])
        producer.epoch = 4
        producer.end(partition, commit=True, transaction_version=2)
        assert producer.sequence == 2
        refused(ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER, producer.send, partition, [(b"k", b"w")])
        producer.sequence = 0
        producer.send(partition, [(b"k", b"w")])

    with_local_broker(scenario)


def test_producers_with_open_transactions_are_remembered(with_local_broker):
    async def scenario(broker):
        partition = await broker.partition()
        Producer(1).send(partition, [(b"k", b"v")])
        other = Producer(2)
        other.send(partition, [(b"k", b"v")])
        other.end(partition, commit=True)
        assert partition.hanging_transactions(10_000) == 0
        broker.clock.advance(1_000)
        assert partition.expire_producers(10_000) == 1
        assert partition.has_open_transaction(1, 0)
        assert partition.hanging_transactions(10_000) == 1

    with_local_broker(scenario)


def test_a_transaction_whose_marker_was_deleted_is_not_open_after_a_restart(with_local_broker):
    """The producer snapshot is older than the log start offset."""

    async def scenario(broker):
        partition = await broker.partition()
        producer = Producer(1)
        producer.send(partition, [(b"k", b"v")])
        partition.log.roll()
        end = producer.end(partition, commit=True)
        partition.append(build_batch([(b"k", b"v")]))
        await committed(partition, end + 1)
        await partition.delete_records(end)
        partition.log.take_snapshot = None  # a crash
        await broker.reopen()
        partition = await broker.partition()
        assert partition.log_start_offset == end
        assert partition.last_stable_offset == partition.high_watermark == end + 1

    with_local_broker(scenario)


def test_corruption_holds_back_a_followers_lso_until_repaired(with_local_broker):
    """The corrupt range may contain a transaction marker."""

    async def scenario(broker):
        partition = await broker.partition()
        Producer(1).send(partition, [(b"k", b"v")])
        Producer(1).end(partition, commit=True)
        end = partition.append(build_batch([(b"k", b"v")])).next_offset
        await committed(partition, end)
        log = partition.log
        log.damage = (Damage(1, 2, 0, 1),)
        follower = Partition(
            partition.topic_partition,
            partition.topic_id,
            log,
            partition.config,
            leader_epoch=0,
            clock=broker.clock,
            producers=restore_producers(log, broker.clock),
            replicated=True,
        )
        follower.group = SimpleNamespace(unrecoverable=False)
        follower.group_committed(end)
        assert (follower.high_watermark, follower.last_stable_offset) == (end, 0)
        follower.expire_producers(10**9)
        assert follower.last_stable_offset == 0
        log.damage = ()
        follower.expire_producers(10**9)
        assert follower.last_stable_offset == end

    with_local_broker(scenario)


def test_retention_deletes_past_an_open_transaction(with_local_broker):
    async def scenario(broker):
        partition = await broker.partition(TopicConfig(segment_bytes=200, retention_ms=60_000))
        Producer(1).send(partition, [(b"k", b"v")])
        for _ in range(8):
            partition.append(build_batch([(b"k", b"v" * 50)], timestamp_ms=broker.clock.wall_ms()))
        await committed(partition, partition.end_offset)
        broker.clock.advance(600)
        await broker.storage.housekeep()
        assert partition.log_start_offset > 0
        assert partition.last_stable_offset == partition.log_start_offset
        assert partition.read(partition.log_start_offset, 1, READ_COMMITTED) is None

    with_local_broker(scenario)


def test_a_clean_stop_saves_the_producer_state(with_local_broker):
    async def scenario(broker):
        partition = await broker.partition()
        Producer(1).send(partition, [(b"k", bytes(10_000))])
        await broker.reopen()
        partition = await broker.partition()
        assert partition.log.snapshot.offset == partition.end_offset == 1
        assert partition.has_open_transaction(1, 0)

    with_local_broker(scenario)


def test_aborted_transactions_are_forgotten_after_their_producers_expired(with_local_broker):
    async def scenario(broker):
        partition = await broker.partition()
        producer = Producer(1)
        producer.send(partition, [(b"k", b"v")])
        end = producer.end(partition, commit=False)
        await committed(partition, end)
        broker.clock.advance(1_000)
        assert partition.expire_producers(10_000) == 1
        assert partition.all_aborted(0, end)
        await partition.delete_records(end)
        partition.expire_producers(10_000)
        assert not partition.all_aborted(0, end)

    with_local_broker(scenario)
