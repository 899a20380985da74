"""Gossip of liveness, health reports and leaderships between two brokers, including restarts."""

import asyncio

import pytest

from engine.base.clock import SystemClock
from engine.base.conditions import TABLE
from engine.controller.leaders import Leaders
from engine.controller.members.gossip import DrainReport, Gossip, Report
from engine.rpc import messages
from engine.rpc.errors import RemoteError
from engine.rpc.hello import Identity
from engine.rpc.methods import Method
from engine.rpc.network import RpcNetwork


class GossipBroker:
    """One broker's network and gossip."""

    def __init__(self, node_id):
        self.node_id = node_id
        self.report = Report(version=f"v{node_id}")

    async def start(self, port=0):
        self.network = RpcNetwork(asyncio.get_running_loop(), identity=Identity(node_id=self.node_id))
        await self.network.start("127.0.0.1", port)
        self.leaders = Leaders(lambda: None)
        self.gossip = Gossip(
            self.network,
            SystemClock(),
            node_id=self.node_id,
            leaders=self.leaders,
            report=lambda: self.report,
            changed=lambda: None,
            address=self.network.address,
            found=self.network.set_peer,
        )
        self.gossip.start()
        return self

    def connect_to(self, other):
        self.network.set_peer(other.node_id, *other.network.address)
        self.gossip.set_others([other.node_id])

    async def stop(self):
        await self.gossip.close()
        await self.network.close()


async def until(condition):
    async with asyncio.timeout(10):
        while not condition():  # noqa: ASYNC110 - what is awaited has no event of its own
            await asyncio.sleep(0.01)


async def test_leaderships_and_reports_propagate_and_are_resent_after_a_restart():
    broker1, broker2 = await GossipBroker(1).start(), await GossipBroker(2).start()
    assert not broker1.gossip.alive(2)
    for log_id in range(5_000):
        broker1.gossip.lead(log_id, 1, (1,))
    broker1.connect_to(broker2)
    broker2.connect_to(broker1)
    await until(lambda: broker1.gossip.alive(2) and broker2.gossip.alive(1) and len(broker2.leaders) == 5_000)
    assert broker2.gossip.report_of(1).version == "v1"
    broker1.gossip.lead(7, 3, (1, 2))
    await until(lambda: broker2.leaders.get(7) == (1, 3, (1, 2)))
    broker1.gossip.stopped_leading(7, 3)
    broker2.gossip.lead(7, 4, (2,))
    await until(lambda: broker1.leaders.get(7).node_id == 2)
    broker1.report = Report(version="v1", drain=DrainReport(draining=True, partitions=3))
    broker1.gossip.send_soon()
    await until(lambda: broker2.gossip.report_of(1).drain.partitions == 3)

    port = broker2.network.address[1]
    await broker2.stop()
    await until(lambda: not broker1.gossip.alive(2))
    again = await GossipBroker(2).start(port)
    again.connect_to(broker1)
    await until(lambda: broker1.gossip.alive(2) and len(again.leaders) >= 5_000 - 1)
    assert again.leaders.get(8).node_id == 1
    await again.stop()
    await broker1.stop()


async def test_restarted_broker_announces_its_new_address():
    broker1, broker2 = await GossipBroker(1).start(), await GossipBroker(2).start()
    broker1.connect_to(broker2)
    broker2.connect_to(broker1)
    await until(lambda: broker1.gossip.alive(2))
    await broker2.stop()
    again = await GossipBroker(2).start()
    assert again.network.address != broker2.network.address
    again.connect_to(broker1)  # it knows its peer's address, but the peer does not know its new one
    await until(lambda: broker1.gossip.alive(2) and broker1.network.is_up(2))
    await again.stop()
    await broker1.stop()


async def test_malformed_gossip_is_rejected_and_mistyped_report_fields_are_ignored():
    broker1, broker2 = await GossipBroker(1).start(), await GossipBroker(2).start()
    broker1.connect_to(broker2)
    broker2.connect_to(broker1)
    for payload in (
        b"",
        b"{}",
        b"[1]",
        b'{"node":"x"}',
        b'{"node":1,"incarnation":1,"since":0,"upto":"a"}',
        b'{"node":1,"incarnation":1,"since":0,"upto":1,"leaders":[],"report":{},"at":["h",0]}',
        b'{"node":1,"incarnation":1,"since":0,"upto":1,"leaders":[],"report":{},"at":"h:1"}',
    ):
        with pytest.raises(RemoteError):
            await broker1.network.call(2, Method.GOSSIP.number, (payload,), timeout_ms=2_000)
    mistyped = b'{"node":1,"incarnation":9,"since":0,"upto":1,"leaders":[[4,1,2,[1]]],"report":{"cores":"x","drain":3}}'
    await broker1.network.call(2, Method.GOSSIP.number, (mistyped,), timeout_ms=2_000)
    assert broker2.leaders.get(4).term == 2
    assert broker2.gossip.report_of(1) == Report()
    await broker1.stop()
    await broker2.stop()


@pytest.mark.parametrize(
    ("reason", "code", "kind"),
    [
        ("host:1: in other words", "EMFILE", "peer_open_file_limit"),
        ("host:1: Too many open files", "", "advertised_rpc_address_unreachable"),
    ],
)
async def test_a_peer_without_file_descriptors_is_recognized_by_its_errno(monkeypatch, reason, code, kind):
    TABLE.reset()
    broker1, broker2 = await GossipBroker(1).start(), await GossipBroker(2).start()
    monkeypatch.setattr("engine.controller.members.gossip.UNREACHABLE_S", 0.0)
    monkeypatch.setattr(broker2.network, "unreachable", lambda *_: reason)
    monkeypatch.setattr(broker2.network, "connect_errno", lambda _: code)
    broker1.connect_to(broker2)
    broker2.connect_to(broker1)
    try:
        await until(lambda: broker1.gossip.unreached_by)
        assert [each.kind.name for each in TABLE.active()] == [kind]
    finally:
        await broker1.stop()
        await broker2.stop()


async def test_a_peer_that_returns_from_a_pause_is_not_yet_reported_as_unreachable(monkeypatch):
    receiver, peer = await GossipBroker(1).start(), await GossipBroker(2).start()
    await peer.gossip.close()
    receiver.gossip.set_others([2])
    await receiver.gossip.close()  # its timer would take a step of the clock for a pause of its own
    peer.network.set_peer(1, *receiver.network.address)
    monkeypatch.setattr(receiver.network, "unreachable", lambda *_: "no response to the handshake")
    message = messages.Gossip(node=2, incarnation=1, since=0, upto=0, leaders=(), report={})
    reported = []
    try:
        for now in (100, 101, 113, 115, 117):
            monkeypatch.setattr(SystemClock, "monotonic", lambda _, now=now: now)
            if (await Method.GOSSIP.call(peer.network, 1, message, timeout_ms=60_000)).unreached:
                reported.append(now)
    finally:
        await receiver.stop()
        await peer.network.close()
    assert reported == [117]


async def test_a_failed_connection_keeps_its_errno():
    broker1, broker2 = await GossipBroker(1).start(), await GossipBroker(2).start()
    broker1.connect_to(broker2)
    await broker2.stop()
    await until(lambda: broker1.network.connect_errno(2) == "ECONNREFUSED")
    await broker1.stop()
