"""Brokers and leaders reported in Metadata while brokers are down or leaders are not yet known."""

from types import SimpleNamespace
from uuid import UUID

import pytest

from engine.controller.leaders import Leader, Leaders
from engine.controller.standing import Standing
from engine.controller.tables.brokers import Broker, Endpoint
from engine.controller.tables.topics import PartitionMetadata
from engine.kafka.cluster_view import controller_of, live_brokers, partition_entries
from engine.model.ids import NodeId
from engine.wire.error_codes import ErrorCode


def view(*, brokers: int = 3, dead: tuple[int, ...] = (), node: int = 0):
    """Return a stub of the broker services that the cluster view reads."""
    registered = {
        NodeId(at): Broker(
            node_id=NodeId(at),
            host_uuid=UUID(int=at),
            host=f"h{at}",
            rack=None,
            endpoints=(Endpoint(name="out", host=f"h{at}", port=1000 + at),),
        )
        for at in range(brokers)
    }
    leaders = Leaders(lambda: None)

    def leader_of(partition):
        return leaders.get(partition.log_id)

    controller = SimpleNamespace(
        brokers=registered,
        is_running=lambda at: at not in dead,
        leaders=leaders,
        leader_of=leader_of,
        node_id=NodeId(node),
        standing=Standing.CURRENT,
    )
    return SimpleNamespace(controller=controller, node_id=NodeId(node), advertised={})


@pytest.mark.parametrize(
    ("brokers", "dead", "expected"),
    [
        (3, (), [0, 1, 2]),
        (3, (2,), [0, 1]),
        (3, (1, 2), [0, 1, 2]),  # without a majority, this broker is presumed to be the isolated one
        (5, (1, 2), [0, 3, 4]),
        (2, (1,), [0, 1]),
        (1, (), [0]),
    ],
)
def test_brokers_that_died_are_not_listed(brokers, dead, expected):
    services = view(brokers=brokers, dead=dead)
    assert [broker.node_id for broker in live_brokers(services, "out")] == expected


@pytest.mark.parametrize(("leader", "dead", "expected"), [(2, (), 2), (2, (2,), 0), (-1, (), 0), (0, (), 0)])
def test_reported_controller_is_a_live_broker(leader, dead, expected):
    services = view(dead=dead)
    services.controller.controller_id = leader
    assert controller_of(services) == expected


def entry(services):
    partition = PartitionMetadata(index=0, log_id=7, leader=1, replicas=(1, 2, 0), isr=(1, 2, 0))
    topic = SimpleNamespace(partitions=(partition,))
    reachable = frozenset(services.controller.brokers)
    (result,) = partition_entries(services.controller, topic, reachable)
    return result["leader_id"], result["leader_epoch"], result["error_code"]


def test_first_replica_is_reported_until_a_leader_is_known():
    assert entry(view()) == (1, -1, ErrorCode.NONE)


def test_no_leader_is_assumed_if_first_replica_is_dead_local_or_resigned():
    assert entry(view(dead=(1,))) == (-1, -1, ErrorCode.LEADER_NOT_AVAILABLE)
    assert entry(view(node=1)) == (-1, -1, ErrorCode.LEADER_NOT_AVAILABLE)
    services = view()
    services.controller.leaders.learn(7, Leader(NodeId(-1), 3))
    assert entry(services) == (-1, 3, ErrorCode.LEADER_NOT_AVAILABLE)


def test_announced_leader_is_reported():
    services = view()
    services.controller.leaders.learn(7, Leader(NodeId(2), 3, (2,)))
    assert entry(services) == (2, 3, ErrorCode.NONE)


def test_isolated_broker_reports_leaders_it_cannot_reach():
    services = view(dead=(1,))
    services.controller.leaders.learn(7, Leader(NodeId(1), 3, (1,)))
    assert entry(services) == (-1, 3, ErrorCode.LEADER_NOT_AVAILABLE)
    services.controller.standing = Standing.ISOLATED
    assert entry(services) == (1, 3, ErrorCode.NONE)
    assert len(live_brokers(services, "out")) == 3
