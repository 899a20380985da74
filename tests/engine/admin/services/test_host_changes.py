"""Maintenance mode and decommission of whole hosts, against the controller's real decisions."""

import asyncio
from dataclasses import fields
from uuid import UUID

import pytest

from engine.admin.services.operations import ClusterOperations
from engine.base.errors import ChangeRefused
from engine.controller.decisions.commands import CreateTopics, NewTopic, SetDecommission
from engine.controller.decisions.decide import decide
from engine.controller.decisions.limits import Limits
from engine.controller.errors import CommandRefused, ControllerTimeout
from engine.controller.tables.brokers import Broker, BrokerRegistered, ShardPlace
from engine.controller.tables.state import ClusterState


class Controller:
    """Decides and applies commands at once. Those for which `fails` is true time out."""

    controller_id = 0

    def __init__(self, *shard_counts):
        self.state, self.written, self.fails = ClusterState(), [], lambda _command: False
        self.brokers, self.topics = self.state.brokers.by_id, self.state.topics.by_name
        places = [
            ShardPlace(index=index, host_id=UUID(int=host))
            for host, count in enumerate(shard_counts)
            for index in range(count)
        ]
        for node, place in enumerate(places):
            broker = Broker(
                node_id=node, host_uuid=UUID(int=node), host="box", rack=None, endpoints=(), place=place
            )
            self.state.replay(BrokerRegistered(broker=broker))
        self.operations = ClusterOperations(
            **{each.name: None for each in fields(ClusterOperations)} | {"controller": self}
        )

    async def execute(self, command, _timeout_ms=0):
        if self.fails(command):
            raise ControllerTimeout("no controller")
        decision = decide(self.state, command, Limits())
        if decision.refusal:
            raise CommandRefused(decision.refusal, unknown=decision.unknown)
        for record in decision.records:
            self.state.replay(record)
            self.written.append(record)

    def nodes(self, state):
        return [node for node, broker in self.brokers.items() if getattr(broker, state)]

    def decommission(self, host, enabled=True):
        asyncio.run(self.operations.set_host_decommission(UUID(int=host), enabled=enabled))


def test_maintenance_covers_one_whole_host():
    cluster = Controller(96, 96, 96)
    asyncio.run(cluster.operations.set_maintenance(100, enabled=True))
    with pytest.raises(CommandRefused, match="at a time"):
        asyncio.run(cluster.operations.set_maintenance(0, enabled=True))
    assert cluster.nodes("maintenance") == list(range(96, 192))
    asyncio.run(cluster.operations.set_maintenance(191, enabled=False))
    assert cluster.nodes("maintenance") == []


def test_host_is_decommissioned_and_recommissioned():
    cluster = Controller(2, 3, 2)
    cluster.decommission(1)
    assert cluster.nodes("draining") == [2, 3, 4]
    cluster.decommission(1, enabled=False)
    assert cluster.nodes("draining") == []
    with pytest.raises(ChangeRefused, match="not found"):
        cluster.decommission(7)


def test_nothing_is_written_for_a_host_that_cannot_leave():
    cluster = Controller(1, 1, 4)
    topic = NewTopic(name="t", topic_id=UUID(int=7), partitions=1, replication_factor=3)
    asyncio.run(cluster.execute(CreateTopics(topics=(topic,))))
    cluster.written.clear()
    with pytest.raises(CommandRefused, match="cannot leave"):
        cluster.decommission(2)
    assert cluster.written == []


def test_failure_restores_the_previous_state():
    cluster = Controller(4, 1)
    asyncio.run(cluster.execute(SetDecommission(node_id=1, enabled=True)))
    cluster.fails = lambda command: command.node_id == 2 and command.enabled
    with pytest.raises(ControllerTimeout):
        cluster.decommission(0)
    assert cluster.nodes("draining") == [1]


def test_failed_revert_is_reported():
    cluster = Controller(4, 1)
    cluster.fails = lambda _command: bool(cluster.written)
    with pytest.raises(ChangeRefused, match="only some shards"):
        cluster.decommission(0)
