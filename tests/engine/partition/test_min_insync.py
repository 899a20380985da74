"""Produce requests with acks=all when too few replicas are in sync or have free disk space."""

import asyncio
from dataclasses import replace
from types import SimpleNamespace

import pytest

from engine.base.clock import SystemClock
from engine.model.topic_config import TopicConfig
from engine.partition.follower_room import FollowerRoom
from engine.partition.min_insync import MinInsyncWaiters
from engine.wire.error_codes import ErrorCode
from engine.wire.errors import RecordError
from engine.wire.records import build_batch
from tests.engine.partition.full_disks import report_full_disks
from tests.support.brokers.replicas import batch, outcome
from tests.support.waiting import until

ALL_THREE = TopicConfig(min_insync_replicas=3)


def in_sync(node):
    return set(node.partition.group.followers.in_sync())


async def acknowledged(node, sequence):
    """Append a batch and return its next offset once acknowledged. Retry if a slow follower drops out of the ISR."""
    while True:
        await until(lambda: node.partition.waiters.min_insync.shortage() is None)
        end = node.partition.append(batch(producer_id=9, sequence=sequence)).next_offset
        code = await outcome(node.partition.waiters.min_insync.add, end)
        if code is ErrorCode.NONE:
            return end
        assert code is ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND


def test_min_insync_of_a_majority_needs_no_extra_waiters(with_cluster):
    async def scenario(cluster):
        cluster.config = TopicConfig(min_insync_replicas=2)
        leader, *_ = await cluster.start()
        assert leader.partition.waiters.min_insync is None

    with_cluster(scenario)


def test_min_insync_of_three_rejects_acks_all_with_a_replica_down(with_cluster):
    async def scenario(cluster):
        cluster.config = ALL_THREE
        leader, second, third = await cluster.start()
        waiters = leader.partition.waiters.min_insync
        assert waiters.required() == 3
        end = await acknowledged(leader, 0)
        assert all(node.partition.log.durable_offset >= end for node in (leader, second, third))

        cluster.cut_off(third)
        end = leader.partition.append(batch(producer_id=9, sequence=1), acks=1).next_offset
        waiting = asyncio.ensure_future(outcome(waiters.add, end))
        assert await outcome(leader.partition.when_committed, end) is ErrorCode.NONE
        assert await waiting is ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND
        assert "of 3 replicas are in sync; min.insync.replicas requires 3" in waiters.shortage()
        await until(lambda: in_sync(leader) == {leader.node_id, second.node_id})
        refused = leader.partition.counters.refused_batches
        with pytest.raises(RecordError, match="NOT_ENOUGH_REPLICAS: 2 of 3"):
            leader.partition.append(batch(producer_id=9, sequence=2), acks=-1)
        assert leader.partition.counters.refused_batches == refused + 1

        cluster.hub.heal()
        assert await acknowledged(leader, 1) == end, "the next try is a duplicate"
        assert third.partition.log.durable_offset >= end
        assert leader.partition.group.on_follower_progress is None, "nobody waits: nothing is counted"

    with_cluster(scenario)


def test_acks_all_fails_while_both_follower_disks_are_full(with_cluster):
    async def scenario(cluster):
        leader, second, third = await cluster.start()
        first = leader.partition.append(batch(producer_id=9, sequence=0)).next_offset
        assert await outcome(leader.partition.when_committed, first) is ErrorCode.NONE
        # A majority has committed it; the leader may not have heard from the last replica yet.
        await until(lambda: len(leader.partition.group.followers.holding(first)) == 3)
        no_room = FollowerRoom(SystemClock(), leader.groups.groups, lambda _node: None)
        second.disk.full = third.disk.full = True
        end = leader.partition.append(batch(producer_id=9, sequence=1)).next_offset
        waiting = asyncio.ensure_future(outcome(leader.partition.when_committed, end))
        await until(lambda: second.disk.failed_writes and third.disk.failed_writes)
        report_full_disks(leader, {second.node_id}, no_room)
        assert leader.partition.waiters.min_insync.shortage_of_space() is None, "the third may have room"

        def both_report():
            # Brokers report periodically; a single report may come before the producer waits.
            report_full_disks(leader, {second.node_id, third.node_id}, no_room)
            return waiting.done()

        await until(both_report)
        assert await waiting is ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND
        with pytest.raises(
            RecordError, match=r"KAFKA_STORAGE_ERROR: the disks of brokers . and . are full: 1 of 3"
        ):
            leader.partition.append(batch(producer_id=9, sequence=2))
        with pytest.raises(RecordError, match="KAFKA_STORAGE_ERROR"):
            leader.partition.append(batch(), acks=1)

        second.disk.full = False
        report_full_disks(leader, {third.node_id}, no_room)
        duplicate = leader.partition.append(batch(producer_id=9, sequence=1))
        assert duplicate.next_offset == end, "the next try is a duplicate"
        assert await outcome(leader.partition.when_committed, end) is ErrorCode.NONE
        assert leader.partition.append(batch(producer_id=9, sequence=2)).base_offset == end

    with_cluster(scenario)


def test_lowering_min_insync_acknowledges_pending_appends(with_cluster):
    async def scenario(cluster):
        cluster.config = ALL_THREE
        leader, _, third = await cluster.start()
        cluster.hub.cut({third.node_id}, {leader.node_id})
        followers = leader.partition.group.followers
        leader.partition.group.followers = SimpleNamespace(
            in_sync=lambda: (1, 2, 3),  # the partition is not yet detected
            offset_on_replicas=followers.offset_on_replicas,
            with_full_disks=followers.with_full_disks,
        )
        end = leader.partition.append(batch()).next_offset
        waiting = asyncio.ensure_future(outcome(leader.partition.waiters.min_insync.add, end))
        assert await outcome(leader.partition.when_committed, end) is ErrorCode.NONE
        leader.partition.configure(replace(ALL_THREE, min_insync_replicas=1))
        assert await waiting is ErrorCode.NONE
        assert leader.partition.waiters.min_insync.required() == 0

    with_cluster(scenario)


def test_isolated_leader_fails_waiters_with_not_enough_replicas(with_cluster):
    async def scenario(cluster):
        cluster.config = ALL_THREE
        leader, *_ = await cluster.start()
        leader.partition.waiters.min_insync._waiting.add(99, lambda code: codes.append(code))
        codes = []
        cluster.cut_off(leader)
        await until(lambda: codes)
        assert codes == [ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND]

    with_cluster(scenario)


def test_min_insync_is_capped_at_the_replica_count(with_local_broker):
    async def scenario(broker):
        partition = await broker.partition(TopicConfig(min_insync_replicas=3))
        waiters = partition.waiters.min_insync
        assert isinstance(waiters, MinInsyncWaiters)
        assert waiters.required() == 0
        assert waiters.shortage() is None
        stamped = build_batch([(None, b"v")], timestamp_ms=broker.clock.wall_ms())
        end = partition.append(stamped).next_offset
        assert await outcome(waiters.add, end) is ErrorCode.NONE

    with_local_broker(scenario)


def test_follower_rejoins_the_isr_after_catching_up(with_cluster):
    async def scenario(cluster):
        leader, second, third = await cluster.start()
        all_replicas = {1, 2, 3}
        await until(lambda: in_sync(leader) == all_replicas)
        cluster.cut_off(third)
        await until(lambda: in_sync(leader) == {leader.node_id, second.node_id})
        for _ in range(50):
            end = leader.partition.append(batch(b"x" * 1000)).next_offset
        await outcome(leader.partition.when_committed, end)
        cluster.hub.heal()
        await until(lambda: in_sync(leader) == all_replicas)
        assert in_sync(second) == {second.node_id}, "only a leader knows"

    with_cluster(scenario)
