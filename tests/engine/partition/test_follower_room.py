"""Records with acks=0 or 1 while a majority needs followers whose disks are full."""

from types import SimpleNamespace

import pytest

from engine.base.clock import ManualClock
from engine.kafka.conditions.records import batch_rejected
from engine.partition.follower_room import MEASURE_S, REPORT_AGE_S, FollowerRoom, Room
from engine.security.session import ANONYMOUS
from engine.wire.error_codes import ErrorCode
from engine.wire.errors import RecordError
from tests.engine.partition.full_disks import report_full_disks
from tests.support.active_conditions import active_conditions
from tests.support.brokers.replicas import batch, outcome
from tests.support.waiting import until

VALUE = bytes(5000)  # above the index interval, so that backlogs are exact
SIZE = len(batch(VALUE))


def report_full(leader, followers, batches):
    """Report the followers as full, with room for that many batches; None is no report. Return the clock."""
    clock = ManualClock()
    rooms = {
        node.node_id: None if count is None else Room(node.node_id, count * SIZE)
        for node, count in zip(followers, batches, strict=True)
    }
    report_full_disks(leader, rooms, FollowerRoom(clock, leader.groups.groups, rooms.get))
    return clock


def count_accepted(partition, acks=1):
    """Append until a batch is rejected."""
    for count in range(20):
        try:
            partition.append(batch(VALUE), acks=acks)
        except RecordError as error:
            assert error.code is ErrorCode.KAFKA_STORAGE_ERROR
            return count
    raise AssertionError("no batch was rejected")


async def replicated(partition):
    await until(lambda: len(partition.group.followers.holding(partition.end_offset)) == 3)


@pytest.mark.parametrize(
    ("acks", "rooms", "accepted"),
    [
        (0, (3, 3), 3),
        (1, (0, 4), 4),
        (1, (None, 2), 2),
        (1, (None, None), 0),
        (1, (0, 0), 0),
        (-1, (3, 3), 0),
    ],
)
def test_the_leader_accepts_what_a_majority_has_room_for(with_cluster, acks, rooms, accepted):
    async def scenario(cluster):
        leader, *followers = await cluster.start()
        await replicated(leader.partition)  # the election's batch would count against a late follower's room
        report_full(leader, followers, rooms)
        assert count_accepted(leader.partition, acks) == accepted
        assert await outcome(leader.partition.when_committed, accepted) is ErrorCode.NONE

    with_cluster(scenario)


def test_stored_records_count_until_a_report_must_include_them(with_cluster):
    async def scenario(cluster):
        leader, *followers = await cluster.start()
        clock = report_full(leader, followers, (3, 3))
        assert count_accepted(leader.partition) == 3
        await replicated(leader.partition)
        clock.advance(REPORT_AGE_S)
        assert count_accepted(leader.partition) == 0
        clock.advance(REPORT_AGE_S)
        assert count_accepted(leader.partition) == 3

    with_cluster(scenario)


def test_what_a_follower_lacks_counts_against_its_room(with_cluster):
    async def scenario(cluster):
        leader, second, third = await cluster.start()
        leader.partition.append(batch(VALUE))
        await replicated(leader.partition)
        third.disk.full = True
        for _ in range(4):
            end = leader.partition.append(batch(VALUE)).next_offset
        assert await outcome(leader.partition.when_committed, end) is ErrorCode.NONE
        clock = report_full(leader, (second, third), (0, 6))
        assert count_accepted(leader.partition) == 2
        clock.advance(2 * REPORT_AGE_S + MEASURE_S)
        assert count_accepted(leader.partition) == 0
        third.disk.full = False

    with_cluster(scenario)


def test_a_rejection_raises_a_condition(with_cluster):
    async def scenario(cluster):
        leader, *followers = await cluster.start()
        report_full(leader, followers, (0, 0))
        with pytest.raises(RecordError) as rejected:
            leader.partition.append(batch(), acks=0)
        call = SimpleNamespace(client_id="logs", session=SimpleNamespace(principal=ANONYMOUS, host="h"))
        batch_rejected(call, leader.partition, rejected.value, None)
        condition = active_conditions()["followers_full"]
        assert condition.subject == "t"
        assert "client 'logs' at h: the disks of brokers" in condition.cause

    with_cluster(scenario)
