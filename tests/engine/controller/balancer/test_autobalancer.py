"""Continuous balancing: which violations it detects, and when it plans moves."""

import asyncio
from uuid import UUID

import pytest

from engine.controller.balancer import autobalancer
from engine.controller.balancer.autobalancer import Autobalancer
from engine.controller.decisions.commands import CreateTopics, NewTopic
from engine.controller.decisions.decide import decide
from engine.controller.decisions.limits import Limits
from engine.controller.members.gossip import Report


class FakeGossip:
    """A fake gossip whose reports and liveness the test sets."""

    def __init__(self, state):
        self.reports = {
            int(node): Report(disk_free_bytes=900, disk_total_bytes=1000) for node in state.brokers.by_id
        }
        self.silent = {}

    def alive(self, node):
        return node not in self.silent

    def is_relayed(self, _node):
        return False

    def silent_s(self, node):
        return self.silent.get(node, 0.0)

    def report_of(self, node):
        return self.reports.get(node)

    def fill(self, node, percent):
        self.reports[node] = Report(disk_free_bytes=1000 - percent * 10, disk_total_bytes=1000)


class FakeCluster:
    """A cluster with one topic of `factor` replicas, and an autobalancer for it."""

    def __init__(self, state, factor=1):
        topic = NewTopic(name="t", topic_id=UUID(int=7), partitions=6, replication_factor=factor)
        for record in decide(state, CreateTopics(topics=(topic,)), Limits()).records:
            state.replay(record)
        self.state = state
        self.brokers = state.brokers.by_id
        self.gossip = FakeGossip(state)
        self.properties = {"partition_autobalancing_mode": "continuous"}
        self.size_requests = []
        self.balancer = Autobalancer(self, self.gossip, lambda: self.properties, self.sizes)

    async def sizes(self, node):
        self.size_requests.append(node)
        return {partition.log_id: 50 for partition in self.state.topics.by_name["t"].partitions}

    def step(self):
        return asyncio.run(self.balancer.next_step())


def test_healthy_cluster_plans_no_moves(brokers):
    cluster = FakeCluster(brokers(3))
    assert not cluster.step()
    assert not cluster.balancer.has_violations()
    assert not cluster.balancer.stalled
    assert not cluster.size_requests


@pytest.mark.parametrize("mode", ["off", "node_add"])
def test_other_modes_ignore_a_full_disk(brokers, mode):
    cluster = FakeCluster(brokers(3))
    cluster.properties["partition_autobalancing_mode"] = mode
    cluster.gossip.fill(0, 95)
    assert not cluster.step()
    assert not cluster.balancer.has_violations()
    assert cluster.balancer.over_disk_limit() == (0,)
    assert cluster.balancer.excluded() == ()


def test_replicas_move_off_a_full_disk_until_it_is_below_the_limit(brokers):
    cluster = FakeCluster(brokers(3))
    cluster.gossip.fill(1, 84)
    assert cluster.balancer.has_violations()
    assert cluster.balancer.excluded() == (1,)
    (move,) = cluster.step()
    assert 1 not in move.replicas
    assert cluster.size_requests == [1]
    cluster.properties["partition_autobalancing_max_disk_usage_percent"] = 90
    assert not cluster.step()


def test_balancer_reports_stalled_when_all_disks_are_full(brokers):
    cluster = FakeCluster(brokers(3))
    for node in range(3):
        cluster.gossip.fill(node, 95)
    assert not cluster.step()
    assert cluster.balancer.stalled
    cluster.gossip.fill(2, 10)
    assert cluster.step()
    cluster.gossip.fill(0, 10)
    cluster.gossip.fill(1, 10)
    assert not cluster.step()
    assert not cluster.balancer.stalled


def test_unavailable_broker_is_replaced_only_after_the_timeout(brokers):
    cluster = FakeCluster(brokers(4), factor=3)
    cluster.gossip.silent[3] = 899
    assert not cluster.step()
    cluster.gossip.silent[3] = 900
    assert cluster.balancer.unavailable() == (3,)
    moves = cluster.step()
    assert moves
    assert all(3 not in move.replicas for move in moves)
    cluster.properties["partition_autobalancing_concurrent_moves"] = 1
    assert len(cluster.step()) == 1


def test_balancer_stalls_without_a_spare_broker(brokers):
    cluster = FakeCluster(brokers(3), factor=3)
    cluster.gossip.silent[1] = 1e6
    assert not cluster.step()
    assert cluster.balancer.stalled
    assert cluster.balancer.has_violations()


def test_planning_pauses_after_moves_start(brokers, monkeypatch):
    cluster = FakeCluster(brokers(3))
    cluster.gossip.fill(1, 84)

    async def scenario():
        cluster.balancer.moves_started()
        assert not await cluster.balancer.next_step()
        monkeypatch.setattr(autobalancer, "QUIET_S", 0.0)
        assert await cluster.balancer.next_step()

    asyncio.run(scenario())
