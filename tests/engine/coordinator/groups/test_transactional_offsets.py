"""Transactional offsets under any order of commits, markers, failed writes, restarts and compaction.

Kafka's rule: of a partition's committed offsets, the one that was *written* last wins, whenever its
transaction ended.
"""

from itertools import count

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st
from msgspec.structs import replace

from engine.coordinator.groups.messages import (
    OffsetToCommit,
    PartitionErrors,
    TransactionalCommitRequest,
)
from engine.coordinator.groups.purposes import OffsetsChange, StagedOffsets, TransactionEnd
from engine.coordinator.groups.records import parse_key
from engine.wire.error_codes import ErrorCode
from tests.engine.coordinator.groups.transactional_driver import PARTITIONS, STEPS, World
from tests.support.properties import examples


@given(STEPS, st.booleans())
@example(  # the later offset is committed last
    [
        (step, producer_number, PARTITIONS[0])
        for step, producer_number in zip(
            ("stage", "stage", "write", "write", "commit", "write", "commit"),
            (1, 2, 1, 1, 1, 1, 2),
            strict=True,
        )
    ],
    False,  # as hypothesis passes it
)
@settings(max_examples=examples(400))
def test_offset_written_last_wins_in_any_event_order(steps, compacts):
    world = World()
    staged, committed = {}, {}  # (producer, partition) → (position, offset), and partition → the same
    ends = {}
    positions = count()  # not the length of the log, which compaction reduces

    def commit_write():
        write = world.writes[0]
        if isinstance(write.purpose, TransactionEnd):
            is_commit = ends[write.purpose.token]
            for key in {parse_key(key) for key, value in write.records if value is None}:
                position, offset = staged.pop((key.producer_id, key.partition))
                if is_commit and position > committed.get(key.partition, (-1,))[0]:
                    committed[key.partition] = (position, offset)
        elif isinstance(write.purpose, StagedOffsets):
            (key,) = write.purpose.keys
            staged[key.producer_id, key.partition] = (next(positions), numbers[write.purpose.token])
        elif isinstance(write.purpose, OffsetsChange):
            (partition,) = write.purpose.partitions
            committed[partition] = (next(positions), numbers[write.purpose.token])
        world.commit_write()

    numbers = {}
    for number, (step, producer, partition) in enumerate(steps):
        if step == "stage":
            numbers[world.stage(producer, partition, number)] = number
        elif step == "plain":
            numbers[world.commit(partition, number)] = number
        elif step in {"commit", "abort"}:
            is_commit = step == "commit"
            ends[next(world.tokens) + 1] = is_commit
            world.end(producer, commit=is_commit)
        elif step == "write" and world.writes:
            commit_write()
        elif step == "fail" and world.writes:
            write = world.writes.pop(0)
            world.shard.write_failed(write.number, ErrorCode.COORDINATOR_NOT_AVAILABLE)
            world.drain()
        elif step == "restart":
            before = world.load_shard().table
            if compacts:
                world.compact()
            assert world.load_shard().table == before
            world.restart()
        assert world.offsets() == {
            topic_partition: offset for topic_partition, (_, offset) in committed.items()
        }
        assert {topic_partition for _, topic_partition in staged} <= world.shard.fetch("g", None).unstable
    while world.writes:
        commit_write()
    assert world.offsets() == {topic_partition: offset for topic_partition, (_, offset) in committed.items()}
    assert world.shard.fetch("g", None).unstable == {topic_partition for _, topic_partition in staged}
    for token in ends:  # every marker gets a response
        assert token in world.responses or any(step == "restart" for step, _, _ in steps)


def test_plain_commit_between_staging_and_marker_wins(tmp_path):
    world = World()
    first, second = PARTITIONS
    world.stage(1, first, 10)
    world.stage(1, second, 20)
    world.commit_writes()
    assert world.offsets() == {}
    assert world.shard.fetch("g", [first]).unstable == {first, second}
    world.commit(first, 5)
    token = world.end(1, commit=True)
    assert token not in world.responses  # the plain commit is in flight
    world.commit_writes()
    assert world.responses[token] is ErrorCode.NONE
    assert world.offsets() == {first: 5, second: 20}
    world.restart()
    assert world.offsets() == {first: 5, second: 20}
    assert not world.shard.fetch("g", None).unstable


def test_commit_verified_before_a_marker_is_rejected_after_it():
    world = World()
    guard, next_transaction_guard = world.shard.guard(1, 0), world.shard.guard(1, 1)
    assert world.responses[world.end(1, commit=False)] is ErrorCode.NONE
    request = TransactionalCommitRequest(
        group_id="g",
        offsets=(OffsetToCommit(partition=PARTITIONS[0], offset=1),),
        producer_id=1,
        producer_epoch=0,
    )
    token = world.call(world.shard.commit_in_transaction, request, guard)
    assert world.responses[token] == PartitionErrors(error=ErrorCode.INVALID_TXN_STATE)
    assert not world.writes
    world.call(world.shard.commit_in_transaction, replace(request, producer_epoch=1), next_transaction_guard)
    assert world.writes


def test_a_marker_ends_only_transactions_of_earlier_epochs():
    world = World()
    world.stage(1, PARTITIONS[0], 7, epoch=3)
    world.commit_writes()
    assert world.responses[world.end(1, commit=False, epoch_end=3)] is ErrorCode.NONE
    assert world.shard.fetch("g", None).unstable
    world.end(1, commit=True, epoch_end=4)
    world.commit_writes()
    assert world.offsets() == {PARTITIONS[0]: 7}


def test_generation_is_validated_only_if_the_request_has_one():
    world = World()
    assert world.responses[
        world.stage(1, PARTITIONS[0], 7, generation=3, supports_new_error_codes=False)
    ] == (PartitionErrors(error=ErrorCode.ILLEGAL_GENERATION))
    token = world.stage(1, PARTITIONS[0], 7)
    world.commit_writes()
    assert world.responses[token] == PartitionErrors(partitions={PARTITIONS[0]: ErrorCode.NONE})


def test_offsets_in_a_transaction_do_not_expire_and_keep_their_group():
    world = World(offset_retention_ms=1_000, offset_expiry_interval_ms=1_000)
    world.commit(PARTITIONS[0], 1)
    world.stage(1, PARTITIONS[0], 2)
    world.commit_writes()
    world.clock.advance(10)
    world.shard.run_timers()
    world.drain()
    assert not world.writes
    world.end(1, commit=True)
    world.commit_writes()
    assert world.offsets() == {PARTITIONS[0]: 2}


def test_deleting_a_topic_or_group_removes_its_staged_offsets():
    for delete in (
        lambda world: world.shard.topics_deleted(["t"]),
        lambda world: world.shard.delete_group(99, "g"),
    ):
        world = World()
        world.stage(1, PARTITIONS[0], 2)
        world.commit_writes()
        delete(world)
        world.drain()
        world.commit_writes()
        world.compact()
        assert not [key for key, _ in world.log if type(parse_key(key)).__name__ != "GroupKey"]
        assert not world.shard.fetch("g", None).unstable


@pytest.mark.parametrize("gone", ["group", "topic"])
def test_commit_marker_does_not_resurrect_offsets_being_deleted(gone):
    """A resurrected offset would make consumers skip the first records of a recreated topic."""
    world = World()
    world.stage(1, PARTITIONS[0], 5)
    world.commit_writes()
    if gone == "group":
        world.call(world.shard.delete_group, "g")
    else:
        world.shard.topics_deleted(["t"])
        world.drain()
    ended = world.end(1, commit=True)
    world.commit_writes()
    assert world.responses[ended] is ErrorCode.NONE
    assert world.offsets() == {}
    world.restart()
    assert world.offsets() == {}
