"""Disabling partitions, and unsafe recovery of partitions that permanently lost their majority."""

from uuid import UUID

import pytest

from engine.controller.balancer.plans import plan_moves
from engine.controller.decisions.commands import (
    CreateTopics,
    DisablePartitions,
    FinishMove,
    ForceRecovery,
    MoveReplicas,
    NewTopic,
    ReplicaMove,
    SetDecommission,
)
from engine.controller.decisions.force_recovery import lost_majority
from engine.controller.tables.features import ClusterVersionSet
from engine.controller.tables.versions import BASELINE, SUPPORTED
from tests.engine.controller.helpers import execute_and_verify

TOPIC = UUID(int=77)


def with_topic(brokers, count, assignments, **more):
    state = brokers(count)
    state.replay(ClusterVersionSet(version=SUPPORTED.latest, original=BASELINE))
    for name, placed in {"t": assignments, **more}.items():
        topic_id = TOPIC if name == "t" else UUID(int=ord(name))
        topic = NewTopic(name=name, topic_id=topic_id, assignments=tuple(enumerate(placed)))
        (outcome,) = execute_and_verify(state, CreateTopics(topics=(topic,))).topics
        assert outcome.ok, outcome
    return state


def partitions(state, name="t"):
    return state.topics.by_name[name].partitions


def disable(state, partition, *, disabled=True, topic="t"):
    return execute_and_verify(state, DisablePartitions(topic=topic, partition=partition, disabled=disabled))


# ---- disabling


def test_disable_applies_to_one_partition_or_the_whole_topic(brokers):
    state = with_topic(brokers, 3, [(0, 1, 2), (1, 2, 0), (2, 0, 1)])
    assert disable(state, 1).refusal is None
    assert [partition.disabled for partition in partitions(state)] == [False, True, False]
    assert disable(state, 1).records == []
    disable(state, None)
    assert [partition.disabled for partition in partitions(state)] == [True, True, True]
    disable(state, 0, disabled=False)
    assert [partition.disabled for partition in partitions(state)] == [False, True, True]
    disable(state, None, disabled=False)
    assert not any(partition.disabled for partition in partitions(state))


def test_unknown_internal_and_moving_partitions_cannot_be_disabled(brokers):
    state = with_topic(brokers, 3, [(0, 1)])
    assert disable(state, 5).unknown
    assert disable(state, None, topic="nope").unknown
    internal = NewTopic(name="__consumer_offsets", topic_id=UUID(int=5), partitions=1)
    execute_and_verify(state, CreateTopics(topics=(internal,), internal=True))
    assert "is an internal topic" in disable(state, None, topic="__consumer_offsets").refusal
    execute_and_verify(state, MoveReplicas(moves=(ReplicaMove(topic="t", partition=0, replicas=(1, 2)),)))
    assert "is being moved" in disable(state, 0).refusal


def test_disabled_partition_is_not_moved(brokers):
    state = with_topic(brokers, 4, [(0, 1, 2), (0, 1, 2)])
    disable(state, 0)
    move = ReplicaMove(topic="t", partition=0, replicas=(1, 2, 3))
    (outcome,) = execute_and_verify(state, MoveReplicas(moves=(move,))).moves
    assert "enable it first" in outcome.message
    execute_and_verify(state, SetDecommission(node_id=0, enabled=True))
    plan = plan_moves(state, range(4), even=True)
    assert [(move.topic, move.partition) for move in plan.moves] == [("t", 1)]
    assert plan.stuck == (("t", 0),)


# ---- unsafe recovery


def force(state, *indexes, dead, alive, terms=None):
    command = ForceRecovery(
        partitions=tuple(("t", index) for index in indexes),
        terms=terms or (7,) * len(indexes),
        dead=dead,
        alive=alive,
    )
    return execute_and_verify(state, command).moves


def test_lost_majority_lists_partitions_without_a_quorum(brokers):
    state = with_topic(brokers, 5, [(0, 1, 2), (2, 3, 4)], u=[(3, 4)], v=[(1,)])
    lost = {
        (lost.topic.name, lost.partition.index, lost.dead, lost.survivors)
        for lost in lost_majority(state, {3, 4})
    }
    assert lost == {("t", 1, (3, 4), (2,)), ("u", 0, (3, 4), ())}
    assert [lost.topic.name for lost in lost_majority(state, {4})] == ["u"], "one of two is no majority"
    assert list(lost_majority(state, {0})) == []


def test_targets_of_an_unfinished_move_are_survivors(brokers):
    """They may have copied all of the only replica before it died."""
    state = with_topic(brokers, 3, [(2,)])
    execute_and_verify(state, MoveReplicas(moves=(ReplicaMove(topic="t", partition=0, replicas=(2, 0, 1)),)))
    (lost,) = lost_majority(state, {2})
    assert (lost.members, lost.dead, lost.survivors) == ((2, 0, 1), (2,), (0, 1))


def test_recovery_of_a_cancelled_move_keeps_the_source_and_waits_for_it(brokers):
    state = with_topic(brokers, 3, [(2,)])
    for replicas in ((1,), None):
        execute_and_verify(
            state, MoveReplicas(moves=(ReplicaMove(topic="t", partition=0, replicas=replicas),))
        )
    force(state, 0, dead=(1,), alive=(0,))
    assert partitions(state)[0].forced == ()
    force(state, 0, dead=(1,), alive=(0, 2))
    (partition,) = partitions(state)
    assert (partition.log_id, partition.forced, partition.replicas) == (1, (2,), (2,))


def test_recovery_keeps_survivors_and_restores_the_replica_count(brokers):
    state = with_topic(brokers, 5, [(2, 3, 4)])
    (outcome,) = force(state, 0, dead=(3, 4), alive=(0, 1, 2))
    assert outcome.error == 0
    (partition,) = partitions(state)
    assert partition.replicas[0] == 2
    assert set(partition.replicas) == {0, 1, 2}
    assert (partition.previous, partition.forced) == ((2,), (2,))
    assert partition.holders == partition.replicas
    assert partition.given_up == (3, 4)
    (outcome,) = execute_and_verify(
        state, MoveReplicas(moves=(ReplicaMove(topic="t", partition=0, replicas=None),))
    ).moves
    assert "unsafe recovery of the partition" in outcome.message
    execute_and_verify(state, FinishMove(topic_id=TOPIC, partition=0, replicas=partition.replicas))
    (partition,) = partitions(state)
    assert (partition.previous, partition.forced) == ((), ())
    move = ReplicaMove(topic="t", partition=0, replicas=(0, 1, 3))
    execute_and_verify(state, MoveReplicas(moves=(move,)))
    assert partitions(state)[0].given_up == (4,), "broker 3 is welcome again, with a new replica"


def test_recovery_without_spare_brokers_keeps_only_survivors(brokers):
    state = with_topic(brokers, 3, [(0, 1, 2)])
    force(state, 0, dead=(0, 1), alive=(2,))
    (partition,) = partitions(state)
    assert (partition.replicas, partition.previous, partition.forced) == ((2,), (2,), (2,))
    execute_and_verify(state, FinishMove(topic_id=TOPIC, partition=0, replicas=(2,)))
    assert partitions(state)[0].forced == ()
    assert state.topics.replicas_by_node == {2: 1}


def test_recovery_without_survivors_assigns_a_new_log_id_and_epoch(brokers):
    state = with_topic(brokers, 3, [(1,), (0,)])
    before = partitions(state)[0]
    force(state, 0, dead=(1,), alive=(0, 2), terms=(9,))
    partition = partitions(state)[0]
    assert partition.log_id == 3
    assert state.topics.next_log_id == 4
    assert partition.log_id != before.log_id
    assert partition.leader_epoch == 10, "clients have heard of 9"
    assert (partition.replicas, partition.previous, partition.forced) == ((2,), (), ())


@pytest.mark.parametrize(
    ("index", "dead", "alive", "message_part"),
    [
        (0, (0,), (1, 2), "has not lost the majority"),
        (9, (0, 1), (2,), "there is no partition"),
        (0, (0, 1, 2), (), "no broker is available"),
    ],
)
def test_invalid_recovery_requests_are_rejected(brokers, index, dead, alive, message_part):
    state = with_topic(brokers, 3, [(0, 1, 2)])
    (outcome,) = force(state, index, dead=dead, alive=alive)
    assert message_part in outcome.message
    assert partitions(state)[0].forced == ()


def test_recovery_avoids_decommissioning_brokers(brokers):
    state = with_topic(brokers, 4, [(0, 1)])
    execute_and_verify(state, SetDecommission(node_id=2, enabled=True))
    force(state, 0, dead=(0,), alive=(1, 2, 3))
    assert partitions(state)[0].replicas == (1, 3)


def test_second_recovery_after_the_survivor_dies_keeps_what_was_copied(brokers):
    state = with_topic(brokers, 5, [(2, 3, 4)])
    force(state, 0, dead=(3, 4), alive=(0, 1, 2))
    force(state, 0, dead=(2,), alive=(0, 1))
    (partition,) = partitions(state)
    assert set(partition.replicas) <= {0, 1}
    assert (partition.log_id, partition.forced) == (1, (0, 1))
