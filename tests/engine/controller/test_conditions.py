"""The checks of the cluster's metadata find each problem, and nothing in a sound cluster."""

from dataclasses import replace
from uuid import UUID

import pytest

from engine.base.conditions import TABLE
from engine.config.cluster_config import ClusterConfig
from engine.controller import conditions
from engine.controller.balancer.plans import plan_moves
from engine.controller.decisions.commands import CreateTopics, NewTopic
from engine.controller.decisions.decide import decide
from engine.controller.decisions.limits import Limits
from engine.controller.tables.brokers import Endpoint
from engine.controller.tables.topics import ReplicasSet
from engine.controller.tables.versions import SUPPORTED
from engine.node.cluster_monitor import ProblemSet, property_problems

ALL = {0, 1, 2}


@pytest.fixture
def cluster(brokers):
    """Three brokers, and a topic with three partitions on brokers 0 and 1."""
    state = brokers(3)
    topic = NewTopic(name="t", topic_id=UUID(int=7), assignments=tuple((index, (0, 1)) for index in range(3)))
    for record in decide(state, CreateTopics(topics=(topic,)), Limits()).records:
        state.replay(record)
    return state


def change(state, node, **fields):
    state.brokers.by_id[node] = replace(state.brokers.by_id[node], **fields)


def change_topic(state, **fields):
    state.topics.by_name["t"] = replace(state.topics.by_name["t"], **fields)


def names(problems):
    return [(problem.kind.name, problem.subject) for problem in problems]


def test_shared_address_is_reported_until_it_is_corrected(cluster):
    problems, own = ProblemSet(), cluster.brokers.by_id[2].endpoints
    change(cluster, 2, endpoints=cluster.brokers.by_id[0].endpoints)
    problems.replace(conditions.address_problems(cluster, ALL))
    (condition,) = TABLE.active()
    assert condition.kind.critical
    assert condition.cause == "brokers 0, 2 advertise localhost:9092 for listener kafka"
    change(cluster, 2, endpoints=own)
    problems.replace(conditions.address_problems(cluster, ALL))
    assert TABLE.active() == []


def test_dead_broker_whose_address_another_has_was_replaced(cluster):
    assert names(conditions.address_problems(cluster, {0, 2})) == []
    for node in (1, 2):
        change(cluster, node, rpc=Endpoint(name="", host="b", port=33145))
    assert names(conditions.address_problems(cluster, {0, 2})) == [("replaced_broker_still_registered", "1")]


def test_replaced_broker_is_reported_until_it_is_removed(cluster):
    for node in (1, 2):
        change(cluster, node, rpc=Endpoint(name="", host="b", port=33145))
    (problem,) = conditions.address_problems(cluster, {0, 2})
    assert problem.fix == "rpk cluster brokers decommission 1 --force --wait"
    change(cluster, 1, draining=True)
    (problem,) = conditions.address_problems(cluster, {0, 2})
    assert problem.fix.startswith("rpk cluster brokers decommission-status 1 ")


def test_decommission_is_blocked_while_its_only_destination_is_down(cluster):
    change(cluster, 1, draining=True)

    def problems(alive):
        return list(
            conditions.decommission_problems(cluster, alive, plan_moves(cluster, alive, even=False).stuck)
        )

    assert problems(ALL) == []
    (problem,) = problems({0, 1})
    assert (problem.subject, problem.cause.endswith("down: 2")) == ("1", True)


def test_move_is_blocked_while_its_destination_is_down(cluster):
    assert names(conditions.move_problems(cluster, {0, 1})) == []
    topic_id = cluster.topics.by_name["t"].topic_id
    cluster.replay(ReplicasSet(topic_id=topic_id, partitions=((0, (0, 2), (0, 1)),)))
    assert names(conditions.move_problems(cluster, ALL)) == []
    assert names(conditions.move_problems(cluster, {0, 1})) == [("partition_move_blocked", "2")]


@pytest.mark.parametrize("alive", [{1, 2}, {1}])
def test_cancelling_is_not_advised_while_the_source_of_a_move_is_down(cluster, alive):
    def assign(replicas, previous):
        topic_id = cluster.topics.by_name["t"].topic_id
        cluster.replay(ReplicasSet(topic_id=topic_id, partitions=((0, replicas, previous),)))
        return names(conditions.move_problems(cluster, alive))

    assign((0,), (0, 1))
    assert assign((0,), ()) == []
    assert assign((2,), (0,)) == [("partition_move_source_down", "0")]
    assert assign((0,), (2,)) == [("partition_move_source_down", "0")], "cancelled"


def test_unfinished_upgrades(cluster):
    same, held = dict.fromkeys(ALL, "1.10.0"), {"features_auto_enable": False}
    assert names(conditions.version_problems(cluster, same, held)) == []
    assert names(conditions.version_problems(cluster, same | {1: "1.9.0"}, {})) == [
        ("mixed_versions", "broker 1")
    ]
    for node in ALL:
        change(cluster, node, versions=SUPPORTED)
    cluster.features.version = SUPPORTED.earliest
    assert names(conditions.version_problems(cluster, same, held)) == [("cluster_version_held", "")]


@pytest.mark.parametrize(
    ("properties", "expected"),
    [
        ({}, []),
        ({"topic_partitions_per_shard": 2}, [("partitions_near_limit", "")]),
        ({"partition_autobalancing_mode": "off"}, [("broker_without_replicas", "2")]),
    ],
)
def test_capacity(cluster, properties, expected):
    assert names(conditions.capacity_problems(cluster, ALL, properties)) == expected


def test_only_a_large_share_of_misplaced_leaders_is_reported():
    assert names(conditions.leader_problems([0, 1, 2] * 10, 3)) == []
    assert names(conditions.leader_problems([0] * 9, 6)) == [("leader_balancer_off", "")]


def test_rack_placement(cluster):
    assert names(conditions.rack_problems(cluster)) == []
    for node, rack in enumerate("aab"):
        change(cluster, node, rack=rack)
    assert names(conditions.rack_problems(cluster)) == [("replicas_in_one_rack", "t")]
    change_topic(cluster, configs={"placement.racks": "a"})
    assert names(conditions.rack_problems(cluster)) == []
    change_topic(cluster, configs={"placement.racks": "b"})
    assert names(conditions.rack_problems(cluster)) == [("replicas_outside_racks", "t")]


def test_properties_that_are_invalid_or_wait_for_a_restart():
    config = ClusterConfig()
    assert names(property_problems(config)) == []
    config.replace({"tls_min_version": "v1.3", "fetch_max_bytes": "many"}, 1)
    assert names(property_problems(config)) == [
        ("restart_required", ""),
        ("invalid_cluster_property", "fetch_max_bytes"),
    ]
