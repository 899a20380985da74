"""Peer requests are executed on the broker that they concern, whether local or remote."""

import asyncio
from types import SimpleNamespace

from engine.controller.peers.balancer_requests import BalancerRequests
from engine.controller.peers.requests import PeerRequests
from engine.controller.peers.unsafe_recovery import UnsafeRecovery
from engine.raft.ports import Assignment
from tests.support.fakes.memory_network import MemoryHub


class Broker:
    """Broker `node_id` of two; broker 0 leads the controller and all partitions."""

    def __init__(self, hub, node_id):
        network = hub.node(node_id)
        controller = SimpleNamespace(node_id=node_id, controller_id=0, is_running=lambda _node: True)
        self.muted, self.transferred, self.accepted = asyncio.Queue(), [], []
        self.leader_tasks = SimpleNamespace(
            mute_leader_balancer=self.muted.put_nowait, rebalance_requested=False
        )
        log = SimpleNamespace(partition=SimpleNamespace(group=None))
        partition = SimpleNamespace(
            log=SimpleNamespace(log_id=7, size_bytes=100 + node_id),
            log_start_offset=1,
            high_watermark=5,
            leads=node_id == 0,
        )
        groups = SimpleNamespace(
            groups={7: SimpleNamespace(log=None, accept_loss=lambda: self.accepted.append(node_id))},
            assignment=lambda _log: Assignment((0, 1)),
        )
        self.requests = PeerRequests(
            network, None, controller, log, [partition], SimpleNamespace(transfer=self._transfer)
        )
        self.balancer = BalancerRequests(network, controller, self.leader_tasks)
        self.recovery = UnsafeRecovery(network, controller, log, groups, gossip=None)
        for each in (self.requests, self.balancer, self.recovery):
            each.serve()

    def _transfer(self, log_id, target):
        self.transferred.append((log_id, target))
        return None if target is None else "no replica there"


def run_on_two_brokers(scenario):
    async def run():
        hub = MemoryHub()
        leader, other = Broker(hub, 0), Broker(hub, 1)
        for requester in (leader, other):
            await scenario(requester, leader, other)

    asyncio.run(run())


def test_leadership_transfer_runs_on_the_current_leader():
    async def scenario(requester, leader, _other):
        leader.transferred.clear()
        assert await requester.requests.transfer(7, 0, None) is None
        assert await requester.requests.transfer(7, 0, 3) == "no replica there"
        assert leader.transferred == [(7, None), (7, 3)]

    run_on_two_brokers(scenario)


def test_sizes_and_offsets_come_from_the_requested_broker():
    async def scenario(requester, _leader, _other):
        assert await requester.requests.replica_sizes(0) == {7: 100}
        assert await requester.requests.replica_sizes(1) == {7: 101}
        assert await requester.requests.ends(0, [7, 8]) == {7: (1, 5)}
        assert await requester.requests.ends(1, [7]) == {}

    run_on_two_brokers(scenario)


def test_balancer_requests_run_on_the_controller_leader():
    async def scenario(requester, leader, other):
        leader.leader_tasks.rebalance_requested = False
        assert await requester.balancer.rebalance() is None
        assert leader.leader_tasks.rebalance_requested
        assert not other.leader_tasks.rebalance_requested
        requester.balancer.mute_leader_balancer(7)
        assert await leader.muted.get() == 7
        assert other.muted.empty()

    run_on_two_brokers(scenario)


def test_accepting_data_loss_runs_on_the_broker_that_lost_the_log():
    async def scenario(requester, _leader, other):
        other.accepted.clear()
        assert await requester.recovery.accept_loss(1, [7, 8]) is None
        assert other.accepted == [1]
        refusal = await requester.recovery.force_controller([1])
        assert refusal == "the controller's Raft group still has its majority"

    run_on_two_brokers(scenario)
