"""Decisions and plans for registration, maintenance, decommissioning, replica moves and leader balancing."""

from dataclasses import replace
from uuid import UUID

import pytest

from engine.controller.balancer.plans import plan_leaders, plan_moves
from engine.controller.decisions.commands import (
    CreateTopics,
    FinishMove,
    MoveReplicas,
    NewTopic,
    RegisterBroker,
    RemoveBroker,
    ReplicaMove,
    SetDecommission,
    SetMaintenance,
)
from engine.controller.decisions.decide import decide
from engine.controller.decisions.limits import Limits
from engine.controller.tables.state import ClusterState
from engine.controller.tables.topics import TopicConfigsSet
from engine.wire.error_codes import ErrorCode
from tests.engine.controller.helpers import execute


def with_topic(brokers, count, partitions=6, factor=3):
    state = brokers(count)
    topic = NewTopic(
        name="t", topic_id=UUID(int=77), partitions=partitions, replication_factor=min(factor, count)
    )
    execute(state, CreateTopics(topics=(topic,)))
    return state


def test_only_one_broker_may_be_in_maintenance(brokers):
    assert "single node" in execute(brokers(1), SetMaintenance(node_id=0, enabled=True)).refusal
    state = brokers(3)
    assert execute(state, SetMaintenance(node_id=9, enabled=True)).unknown
    assert execute(state, SetMaintenance(node_id=1, enabled=True)).refusal is None
    assert state.brokers.by_id[1].maintenance
    assert execute(state, SetMaintenance(node_id=1, enabled=True)).records == []
    assert "one broker at a time" in execute(state, SetMaintenance(node_id=2, enabled=True)).refusal
    execute(state, SetMaintenance(node_id=1, enabled=False))
    assert execute(state, SetMaintenance(node_id=2, enabled=True)).refusal is None


def test_a_broker_that_registers_again_keeps_its_state(brokers):
    state = brokers(2)
    execute(state, SetMaintenance(node_id=1, enabled=True))
    known = state.brokers.by_id[1]
    again = RegisterBroker(
        host_uuid=known.host_uuid,
        node_id=None,
        host="elsewhere",
        rack=None,
        endpoints=known.endpoints,
        cluster_uuid=UUID(int=5),
    )
    assert execute(state, again).node_id == 1
    assert state.brokers.by_id[1].maintenance
    assert state.brokers.by_id[1].host == "elsewhere"


def test_a_decommissioned_broker_is_emptied_then_removed(brokers):
    state = with_topic(brokers, 4)
    execute(state, SetDecommission(node_id=0, enabled=True))
    assert "still holds" in execute(state, RemoveBroker(node_id=0)).refusal
    while state.topics.held_by(0):
        plan = plan_moves(state, {0, 1, 2, 3}, even=False)
        assert plan.moves
        assert not plan.stuck
        outcome = execute(state, MoveReplicas(moves=plan.moves))
        assert all(result.error is ErrorCode.NONE for result in outcome.moves)
        topic = state.topics.by_name["t"]
        for partition in topic.partitions:
            assert set(partition.holders) >= set(partition.replicas)
            execute(
                state,
                FinishMove(topic_id=topic.topic_id, partition=partition.index, replicas=partition.replicas),
            )
    for partition in state.topics.by_name["t"].partitions:
        assert sorted(partition.replicas) == [1, 2, 3]
    assert execute(state, RemoveBroker(node_id=0)).refusal is None
    assert 0 not in state.brokers.by_id
    taken = RegisterBroker(
        host_uuid=UUID(int=99), node_id=0, host="h", rack=None, endpoints=(), cluster_uuid=UUID(int=5)
    )
    assert "decommissioned" in execute(state, taken).refusal
    assert decide(state, RemoveBroker(node_id=1), Limits()).refusal == "broker 1 is not being decommissioned"


def test_two_brokers_can_be_decommissioned_concurrently(brokers):
    state = with_topic(brokers, 5)
    for node in (0, 1):
        execute(state, SetDecommission(node_id=node, enabled=True))
    topic = state.topics.by_name["t"]
    for _ in range(20):
        plan = plan_moves(state, {0, 1, 2, 3, 4}, even=False)
        outcome = execute(state, MoveReplicas(moves=plan.moves))
        assert all(result.error is ErrorCode.NONE for result in outcome.moves)
        for move in plan.moves:
            command = FinishMove(topic_id=topic.topic_id, partition=move.partition, replicas=move.replicas)
            execute(state, command)
    assert not state.topics.held_by(0)
    assert not state.topics.held_by(1)


def test_full_brokers_receive_no_replicas(brokers):
    state = with_topic(brokers, 5)
    execute(state, SetDecommission(node_id=0, enabled=True))
    plan = plan_moves(state, {0, 1, 2, 3, 4}, even=True, avoid={4})
    assert plan.moves
    before = state.topics.by_name["t"].partitions
    assert all(4 in before[move.partition].replicas or 4 not in move.replicas for move in plan.moves)


def test_decommission_without_a_destination_is_stuck(brokers):
    state = with_topic(brokers, 4)
    execute(state, SetDecommission(node_id=2, enabled=True))
    plan = plan_moves(state, {0, 1, 2}, even=True)  # broker 3 is down
    # Broker 3 is either the only destination, or has a replica, so that the partition is degraded.
    stuck = {(topic.name, partition.index) for topic, partition in state.topics.held_by(2)}
    assert stuck
    assert set(plan.stuck) == stuck
    execute(state, SetDecommission(node_id=2, enabled=False))
    assert not plan_moves(state, {0, 1, 2, 3}, even=False).stuck


def test_impossible_decommission_is_rejected_with_the_reason(brokers):
    state = with_topic(brokers, 3)
    refusal = execute(state, SetDecommission(node_id=2, enabled=True)).refusal
    assert refusal.startswith("broker 2 cannot leave: topic t has 3 replicas, and 2 broker(s) would be left")
    assert not state.brokers.by_id[2].draining


def test_last_broker_cannot_be_decommissioned(brokers):
    state = brokers(2)
    execute(state, SetDecommission(node_id=0, enabled=True))
    assert "last one" in execute(state, SetDecommission(node_id=1, enabled=True)).refusal


@pytest.mark.parametrize("cancel", [lambda _before: None, lambda before: before], ids=["cancel", "move"])
def test_move_stays_in_progress_until_finished_or_cancelled(brokers, cancel):
    state = with_topic(brokers, 4, partitions=1)
    topic = state.topics.by_name["t"]
    before = topic.partitions[0].replicas
    (new,) = {0, 1, 2, 3} - set(before)
    target = (new, *before[:2])

    def move(replicas):
        command = MoveReplicas(moves=(ReplicaMove(topic="t", partition=0, replicas=replicas),))
        return execute(state, command).moves[0].error

    assert move(None) is ErrorCode.NO_REASSIGNMENT_IN_PROGRESS
    assert move((0, 0)) is ErrorCode.INVALID_REPLICA_ASSIGNMENT
    assert move((0, 8)) is ErrorCode.INVALID_REPLICA_ASSIGNMENT
    assert move(target) is ErrorCode.NONE
    moving = state.topics.by_name["t"].partitions[0]
    assert (moving.replicas, moving.previous) == (target, before)
    assert move((before[0], new)) is ErrorCode.REASSIGNMENT_IN_PROGRESS
    stale = FinishMove(topic_id=topic.topic_id, partition=0, replicas=before)
    assert execute(state, stale).records == []
    assert move(cancel(before)) is ErrorCode.NONE
    back = state.topics.by_name["t"].partitions[0]
    assert (back.replicas, back.previous) == (before, target)
    execute(state, stale)
    assert state.topics.by_name["t"].partitions[0].previous == ()


@pytest.mark.parametrize("partitions", [1, 7, 24])
def test_a_new_broker_gets_its_share_of_replicas_and_leaders(brokers, partitions):
    state = with_topic(brokers, 3, partitions=partitions)
    for record in brokers(4).brokers.snapshot():
        state.replay(record)
    for _ in range(50):
        plan = plan_moves(state, {0, 1, 2, 3}, even=True)
        if not plan.moves:
            break
        execute(state, MoveReplicas(moves=plan.moves))
        for partition in state.topics.by_name["t"].partitions:
            command = FinishMove(
                topic_id=UUID(int=77), partition=partition.index, replicas=partition.replicas
            )
            execute(state, command)
    held = [state.topics.replicas_by_node.get(node, 0) for node in range(4)]
    assert max(held) - min(held) <= 1
    leads = [0] * 4
    for partition in state.topics.by_name["t"].partitions:
        leads[partition.replicas[0]] += 1
    assert max(leads) <= partitions // 4 + 3


def test_leaders_go_back_to_preferred_replicas_that_can_lead(brokers):
    state = with_topic(brokers, 3, partitions=3)
    partitions = state.topics.by_name["t"].partitions
    leaders = {partition.log_id: partition.replicas[1] for partition in partitions}
    in_sync = {partition.log_id: partition.replicas for partition in partitions}
    plan = plan_leaders(state, leaders, {0, 1, 2}, in_sync, at_most=9)
    assert [(move.log_id, move.target) for move in plan] == [
        (partition.log_id, partition.replicas[0]) for partition in partitions
    ]
    execute(state, SetMaintenance(node_id=partitions[0].replicas[0], enabled=True))
    dead = {0, 1, 2} - {partitions[1].replicas[0]}
    behind = {**in_sync, partitions[2].log_id: ()}
    assert plan_leaders(state, leaders, dead, behind, at_most=9) == []


def test_node_id_of_a_late_bootstrap_broker_is_reserved():
    state = ClusterState()

    def register(uuid, node_id=None, founders=()):
        command = RegisterBroker(
            host_uuid=UUID(int=uuid),
            node_id=node_id,
            host="h",
            rack=None,
            endpoints=(),
            cluster_uuid=UUID(int=9),
            founders=founders,
        )
        return execute(state, command)

    assert register(1, 1, (0, 1, 2)).node_id == 1
    assert register(7).node_id == 3
    assert register(2, 2, (0, 1, 2)).node_id == 2
    assert register(8).node_id == 4


def test_leaders_go_to_the_racks_their_topic_prefers(brokers):
    state = with_topic(brokers, 3, partitions=3)
    for node, broker in state.brokers.by_id.items():
        state.brokers.by_id[node] = replace(broker, rack=f"r{node}")
    topic = state.topics.by_name["t"]
    state.replay(
        TopicConfigsSet(topic_id=topic.topic_id, configs={"redpanda.leaders.preference": "racks:x,r2"})
    )
    leaders = {partition.log_id: partition.replicas[0] for partition in topic.partitions}
    in_sync = {partition.log_id: partition.replicas for partition in topic.partitions}
    plan = plan_leaders(state, leaders, {0, 1, 2}, in_sync, at_most=9)
    assert {move.log_id for move in plan} == {log_id for log_id, leader in leaders.items() if leader != 2}
    assert {move.target for move in plan} == {2}
    assert plan_leaders(state, dict.fromkeys(leaders, 2), {0, 1, 2}, in_sync, at_most=9) == []
    assert plan_leaders(state, leaders, {0, 1}, in_sync, at_most=9) == [], "without that rack as ever"
