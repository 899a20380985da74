"""Safety and termination of the plans that move replicas off full and unavailable brokers."""

from collections import Counter
from dataclasses import replace
from uuid import UUID

from hypothesis import given
from hypothesis import strategies as st

from engine.controller.balancer.continuous_plans import (
    DiskUse,
    over_limit,
    plan_disk_moves,
    plan_replacements,
)
from engine.controller.decisions.commands import CreateTopics, FinishMove, MoveReplicas, NewTopic
from engine.controller.tables.brokers import Broker, BrokerRegistered, BrokerStateSet, ShardPlace
from engine.controller.tables.state import ClusterState
from engine.model.ids import NodeId
from engine.wire.error_codes import ErrorCode
from tests.engine.controller.helpers import execute

LIMIT = 80
TOTAL = 1000


def cluster(hosts, partitions, factor, racks=None):
    """Build a cluster with one topic. `hosts` lists each host's shard count; node ids are consecutive."""
    state = ClusterState()
    for host, shards in enumerate(hosts):
        for index in range(shards):
            node = len(state.brokers.by_id)
            place = ShardPlace(index=index, host_id=UUID(int=host + 1)) if shards > 1 else None
            broker = Broker(
                node_id=NodeId(node), host_uuid=UUID(int=100 + node), host=f"h{host}", endpoints=(), place=place,
                rack=None if racks is None else racks[host % len(racks)],
            )  # fmt: skip
            state.replay(BrokerRegistered(broker=broker))
    topic = NewTopic(name="t", topic_id=UUID(int=7), partitions=partitions, replication_factor=factor)
    (outcome,) = execute(state, CreateTopics(topics=(topic,))).topics
    assert outcome.error is ErrorCode.NONE
    return state


def finish(state, moves):
    """Start and finish the moves."""
    assert all(
        outcome.error is ErrorCode.NONE for outcome in execute(state, MoveReplicas(moves=tuple(moves))).moves
    )
    topic = state.topics.by_name["t"]
    for move in moves:
        execute(state, FinishMove(topic_id=topic.topic_id, partition=move.partition, replicas=move.replicas))


def spread_of(state, replicas):
    brokers = [state.brokers.by_id[NodeId(node)] for node in replicas]
    return len({broker.rack for broker in brokers}), len({broker.host_key for broker in brokers})


def disks_of(state, sizes, other_bytes):
    """Return the brokers' disk usage: their replicas plus unrelated `other_bytes`."""
    used = Counter(dict(other_bytes))
    for partition in state.topics.by_name["t"].partitions:
        for node in partition.replicas:
            used[node] += sizes[partition.log_id]
    return {int(node): DiskUse(used_bytes=used[node], total_bytes=TOTAL) for node in state.brokers.by_id}


layouts = st.sampled_from([(1, 1), (1, 1, 1), (1, 1, 1, 1, 1), (2, 2), (2, 2, 2), (1, 2, 3)])


@given(layouts, st.data())
def test_disk_moves_terminate_and_preserve_replica_count_and_spread(hosts, data):
    factor = data.draw(st.integers(1, min(3, len(hosts))))
    racks = data.draw(st.none() | st.just(("a", "b")))
    state = cluster(hosts, 8, factor, racks)
    sizes = {
        partition.log_id: data.draw(st.integers(0, 250)) for partition in state.topics.by_name["t"].partitions
    }
    other = {int(node): data.draw(st.integers(0, 900)) for node in state.brokers.by_id}
    alive = set(state.brokers.by_id)
    at_most = data.draw(st.integers(1, 4))
    for _ in range(100):
        before = {partition.index: partition.replicas for partition in state.topics.by_name["t"].partitions}
        disks = disks_of(state, sizes, other)
        full = over_limit(disks, LIMIT)
        plans = [
            plan_disk_moves(state, alive, disks, sizes, full=node, percent=LIMIT, at_most=at_most)
            for node in full
        ]
        moves = next((plan for plan in plans if plan), [])
        if not moves:
            break
        assert len(moves) <= at_most
        for move in moves:
            previous = before[move.partition]
            assert len(set(move.replicas)) == len(previous)
            assert len(set(move.replicas) - set(previous)) == 1
            assert all(
                now >= then
                for now, then in zip(spread_of(state, move.replicas), spread_of(state, previous), strict=True)
            )
        finish(state, moves)
        after = disks_of(state, sizes, other)
        # No move pushes its destination over the limit.
        assert set(over_limit(after, LIMIT)) <= set(full)
    else:
        raise AssertionError("the plans never end")


def test_the_largest_replicas_go_first_to_the_emptiest_broker():
    state = cluster((1, 1, 1), 3, 1)
    holder = {partition.replicas[0]: partition for partition in state.topics.by_name["t"].partitions}
    sizes = {replicas.log_id: 200 for replicas in holder.values()}
    disks = {0: DiskUse(used_bytes=900, total_bytes=TOTAL), 1: DiskUse(used_bytes=500, total_bytes=TOTAL),
             2: DiskUse(used_bytes=100, total_bytes=TOTAL)}  # fmt: skip
    (move,) = plan_disk_moves(state, {0, 1, 2}, disks, sizes, full=0, percent=LIMIT, at_most=50)
    assert (move.partition, move.replicas) == (holder[0].index, (2,))
    assert not plan_disk_moves(
        state, {0, 1}, disks, {**sizes, holder[0].log_id: 400}, full=0, percent=LIMIT, at_most=50
    )
    assert not plan_disk_moves(state, {0, 1, 2}, disks, {}, full=0, percent=LIMIT, at_most=50)
    assert not plan_disk_moves(state, {0}, disks, sizes, full=0, percent=LIMIT, at_most=50)


def test_the_shards_of_a_host_share_its_disk():
    state = cluster((2, 1), 6, 1)
    disks = {node: DiskUse(used_bytes=900 if node < 2 else 100, total_bytes=TOTAL) for node in range(3)}
    sizes = {partition.log_id: 10 for partition in state.topics.by_name["t"].partitions}
    moves = plan_disk_moves(state, {0, 1, 2}, disks, sizes, full=0, percent=LIMIT, at_most=50)
    assert moves
    assert {move.replicas for move in moves} == {(2,)}


def test_broker_without_a_disk_report_is_neither_source_nor_destination():
    state = cluster((1, 1), 4, 1)
    disks = {0: DiskUse(used_bytes=900, total_bytes=TOTAL), 1: DiskUse(used_bytes=0, total_bytes=0)}
    assert over_limit(disks, LIMIT) == (0,)
    sizes = {partition.log_id: 10 for partition in state.topics.by_name["t"].partitions}
    assert not plan_disk_moves(state, {0, 1}, disks, sizes, full=0, percent=LIMIT, at_most=9)


@given(layouts, st.data())
def test_lost_replicas_are_replaced_or_reported_as_stuck(hosts, data):
    factor = data.draw(st.integers(1, min(3, len(hosts))))
    state = cluster(hosts, 8, factor)
    nodes = sorted(state.brokers.by_id)
    lost = data.draw(st.sets(st.sampled_from(nodes), min_size=1, max_size=len(nodes) - 1))
    draining = data.draw(st.none() | st.sampled_from(nodes))
    if draining is not None:
        state.replay(BrokerStateSet(node_id=draining, draining=True, maintenance=False))
    alive = set(nodes) - lost
    at_most = data.draw(st.integers(1, 10))
    for _ in range(200):
        before = {partition.index: partition.replicas for partition in state.topics.by_name["t"].partitions}
        plan = plan_replacements(state, alive, lost, at_most=at_most)
        assert len(plan.moves) <= at_most
        if not plan.moves:
            break
        for move in plan.moves:
            previous = before[move.partition]
            assert len(set(move.replicas)) == len(previous)
            (added,) = set(move.replicas) - set(previous)
            assert added in alive
            assert added != draining
            assert set(previous) - set(move.replicas) <= lost
            assert 2 * len(set(previous) & alive) > len(previous)
            assert spread_of(state, move.replicas) >= spread_of(state, previous)
        finish(state, plan.moves)
    else:
        raise AssertionError("the plans never end")
    left = {(("t"), index) for index, replicas in before.items() if set(replicas) & lost}
    assert set(plan.stuck) == left


def test_moving_and_disabled_partitions_are_left_alone():
    state = cluster((1, 1, 1, 1), 4, 3)
    topic = state.topics.by_name["t"]
    assert [partition for partition in topic.partitions if 0 in partition.replicas]
    alive = {1, 2, 3}
    first = plan_replacements(state, alive, {0}, at_most=1)
    execute(state, MoveReplicas(moves=first.moves))
    second = plan_replacements(state, alive, {0}, at_most=50)
    assert {move.partition for move in second.moves}.isdisjoint({first.moves[0].partition})
    assert replace(DiskUse(used_bytes=1, total_bytes=2), used_bytes=2).above(99)
