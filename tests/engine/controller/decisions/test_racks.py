"""`placement.racks`: every operation that places a replica either obeys it or is rejected."""

from dataclasses import replace
from uuid import UUID

import pytest
from hypothesis import given
from hypothesis import strategies as st

from engine.controller.balancer.continuous_plans import DiskUse, plan_disk_moves, plan_replacements
from engine.controller.balancer.plans import plan_moves
from engine.controller.decisions.commands import (
    AlterTopicConfigs,
    ConfigChange,
    ConfigOperation,
    CreatePartitions,
    CreateTopics,
    FinishMove,
    ForceRecovery,
    MoveReplicas,
    NewPartitions,
    NewTopic,
    RegisterBroker,
    ReplicaMove,
    SetDecommission,
    TopicConfigChanges,
)
from engine.controller.tables.brokers import BrokerRegistered
from engine.controller.tables.features import ClusterVersionSet
from engine.controller.tables.versions import SUPPORTED
from engine.model.topic_name import CONSUMER_OFFSETS
from engine.wire.error_codes import ErrorCode
from tests.engine.controller.conftest import with_brokers
from tests.engine.controller.helpers import execute

RACKS = ("fra-1", "fra-1", "fra-2", "fra-2", "nyc", "nyc", None)
ALL_NODES = range(len(RACKS))
GERMANY = {0, 1, 2, 3}
TOPIC_ID = UUID(int=7)


def cluster():
    state = with_brokers(len(RACKS))
    state.replay(ClusterVersionSet(version=SUPPORTED.latest, original=SUPPORTED.latest))
    for broker, rack in zip(list(state.brokers.by_id.values()), RACKS, strict=True):
        state.replay(BrokerRegistered(broker=replace(broker, rack=rack)))
    return state


def create(state, racks="fra-1, fra-2", name="t", **fields):
    configs = (("placement.racks", racks),) if racks else ()
    topic = NewTopic(name=name, topic_id=TOPIC_ID, configs=configs, **fields)
    return execute(state, CreateTopics(topics=(topic,), internal=name != "t")).topics[0]


def alter(state, configs, name="t"):
    changes = tuple(
        ConfigChange(name=key, operation=ConfigOperation.SET, value=value) for key, value in configs.items()
    )
    return execute(state, AlterTopicConfigs(topics=(TopicConfigChanges(name=name, changes=changes),))).topics[
        0
    ]


def start(state, node, rack):
    broker = state.brokers.by_id[node]
    known = {name: getattr(broker, name) for name in ("host_uuid", "host", "endpoints", "node_id")}
    command = RegisterBroker(cluster_uuid=UUID(int=1), rack=rack, versions=SUPPORTED, **known)
    return execute(state, command).refusal


def holders(state):
    return {node for partition in state.topics.by_name["t"].partitions for node in partition.replicas}


def move(state, moves):
    outcomes = execute(state, MoveReplicas(moves=tuple(moves))).moves
    for partition in state.topics.by_name["t"].partitions:
        execute(state, FinishMove(topic_id=TOPIC_ID, partition=partition.index, replicas=partition.replicas))
    return outcomes


def run_balancer(state, alive=ALL_NODES):
    for _ in range(20):
        moves = plan_moves(state, alive, even=True).moves
        assert not any(outcome.error for outcome in move(state, moves))
        if not moves:
            return
    pytest.fail("the balancer does not settle")


@given(st.lists(st.tuples(st.integers(0, 6), st.sampled_from(ALL_NODES)), max_size=12))
def test_no_operation_takes_a_replica_out_of_the_racks(operations):
    state = cluster()
    assert create(state, partitions=4, replication_factor=3).ok
    for kind, node in operations:
        partitions = state.topics.by_name["t"].partitions
        others = [node_id for node_id in ALL_NODES if node_id != node]
        planned = ()
        if kind == 0:
            execute(state, CreatePartitions(topics=(NewPartitions(name="t", count=len(partitions) + 2),)))
        elif kind == 1:
            alter(state, {"replication.factor": str(node + 1)})
        elif kind == 2:
            move(state, [ReplicaMove(topic="t", partition=0, replicas=(node, *partitions[0].replicas[1:]))])
        elif kind == 3:
            execute(state, SetDecommission(node_id=node, enabled=True))
        elif kind == 4:
            planned = plan_replacements(state, others, [node], at_most=10).moves
        elif kind == 5:
            disks = {
                node_id: DiskUse(used_bytes=10 * (node_id in GERMANY), total_bytes=100)
                for node_id in ALL_NODES
            }
            disks[node] = DiskUse(used_bytes=99, total_bytes=100)
            sizes = {partition.log_id: 5 for partition in partitions}
            planned = plan_disk_moves(state, ALL_NODES, disks, sizes, full=node, percent=80, at_most=10)
        else:
            planned = plan_moves(state, others, even=True).moves
        assert not any(outcome.error for outcome in move(state, planned))
        assert holders(state) <= GERMANY
        run_balancer(state)
        assert holders(state) <= GERMANY - {
            broker.node_id for broker in state.brokers.by_id.values() if broker.draining
        }


@pytest.mark.parametrize(
    ("racks", "fields", "error", "message"),
    [
        ("fra-1", {"replication_factor": 3}, 38, "needs 3 host(s) in placement.racks=fra-1, which has 2"),
        ("fra1", {"replication_factor": 1}, 38, "which has 0: check the rack names"),
        (
            "fra-1",
            {"assignments": ((0, (0, 6)),)},
            39,
            "broker 6, but placement.racks=fra-1 has brokers [0, 1]",
        ),
        (",", {}, 40, "list of racks"),
    ],
)
def test_a_topic_that_does_not_fit_is_refused(racks, fields, error, message):
    outcome = create(cluster(), racks, **fields)
    assert outcome.error == error
    assert message in outcome.message


def test_an_existing_topic_moves_into_its_racks():
    state = cluster()
    create(state, None, partitions=7, replication_factor=3)
    assert alter(state, {"placement.racks": "nyc"}).error == ErrorCode.INVALID_REPLICATION_FACTOR
    assert "still have replicas outside" in alter(state, {"placement.racks": "fra-1,fra-2"}).message
    run_balancer(state)
    assert holders(state) == GERMANY
    assert alter(state, {"placement.racks": "fra-1,fra-2"}).message is None

    assert alter(state, {"placement.racks": "nyc", "replication.factor": "1"}).ok
    move(state, ())
    run_balancer(state)
    assert holders(state) == {4, 5}

    assert alter(state, {"placement.racks": ""}).ok
    run_balancer(state)
    assert holders(state) == set(ALL_NODES)


def test_broker_required_by_placement_cannot_be_decommissioned_or_change_rack():
    state = cluster()
    create(state, "fra-1", partitions=1, replication_factor=2)
    refusal = execute(state, SetDecommission(node_id=0, enabled=True)).refusal
    assert "1 host(s) would be left in placement.racks=fra-1" in refusal

    assert "cannot leave rack fra-1" in start(state, 0, None)
    assert start(state, 2, "nyc") is None
    alter(state, {"placement.racks": "fra-1,fra-a"})
    assert start(state, 0, "fra-a") is None


def test_target_broker_of_a_pending_move_cannot_change_rack():
    state = cluster()
    create(state, None, assignments=((0, (4, 5)),))
    assert alter(state, {"placement.racks": "fra-1"}).ok
    assert "1 host(s) would be left" in execute(state, SetDecommission(node_id=0, enabled=True)).refusal
    assert "1 host(s) would be left" in start(state, 0, "nyc")
    assert execute(state, SetDecommission(node_id=4, enabled=True)).refusal is None
    run_balancer(state)
    assert holders(state) == {0, 1}


def test_a_rack_without_brokers_is_accepted_with_a_warning():
    state = cluster()
    assert create(state, "fra-1,fra2", replication_factor=1).message.endswith("have no broker: fra2")
    assert alter(state, {"placement.racks": "fra-1,fra3"}).message.endswith("have no broker: fra3")


def test_unsafe_recovery_stays_in_the_racks():
    state = cluster()
    create(state, assignments=((0, (0, 1, 2)),))
    execute(state, ForceRecovery(partitions=(("t", 0),), terms=(1,), dead=(0, 1), alive=(2, 3, 4, 5, 6)))
    assert holders(state) == {2, 3}


def test_internal_topics_refuse_the_config():
    state = cluster()
    create(state, None, name=CONSUMER_OFFSETS, partitions=1, replication_factor=1)
    assert "internal topics" in alter(state, {"placement.racks": "nyc"}, CONSUMER_OFFSETS).message
