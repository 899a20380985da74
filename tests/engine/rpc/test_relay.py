"""Calls around a broken link, on real sockets. Node 1 calls node 2, and node 3 relays."""

import asyncio
from uuid import UUID

import pytest

from engine.base.errors import OperatingError
from engine.rpc import relay
from engine.rpc.config import RpcConfig
from engine.rpc.errors import (
    CallRefused,
    CallTimeout,
    HelloRefused,
    PeerUnreachable,
    Refusal,
    RemoteError,
    UnknownMethod,
)
from engine.rpc.hello import Identity
from engine.rpc.messages import RelayedRequest
from engine.rpc.methods import METHODS, Method
from engine.rpc.network import RpcNetwork
from engine.rpc.stubs import Call
from tests.support.waiting import WAIT_SECONDS_MAX, until

CONFIG = RpcConfig(connect_timeout_ms=100, backoff_min_ms=1, backoff_max_ms=20)
MARKERS = Method.WRITE_MARKERS.number


class Nodes:
    """Four networks. The handler of node 2 records its calls, and responds once `release` is set."""

    def __init__(self):
        loop = asyncio.get_running_loop()
        self.rejected, self.served, self.release = set(), [], asyncio.Event()
        self.all = [
            RpcNetwork(
                loop,
                identity=Identity(node_id=node_id, cluster_uuid=UUID(int=7)),
                config=CONFIG,
                admit=self._admit if node_id == 2 else None,
            )
            for node_id in (1, 2, 3, 4)
        ]
        self.origin, self.target, self.third, self.fourth = self.all
        self.release.set()

    def _admit(self, hello):
        return HelloRefused(Refusal.DECOMMISSIONED, "no") if hello.identity.node_id in self.rejected else None

    async def handle(self, sender, payload):
        self.served.append((sender, bytes(payload)))
        await self.release.wait()
        if payload == b"bad":
            raise OperatingError("a bad request")
        return (b"re: ", payload)

    async def call(self, data=b"x", method=MARKERS, timeout_ms=10_000):
        return bytes(await self.origin.call(2, method, (data,), timeout_ms=timeout_ms))


def on_nodes(scenario):
    async def main():
        nodes = Nodes()
        try:
            for node in nodes.all:
                await node.start("127.0.0.1", 0)
                node.relay.candidates = lambda _target: (3, 4)
            for node in nodes.all:
                for other in set(nodes.all) - {node}:
                    node.set_peer(other.identity.node_id, *other.address)
            nodes.target.on_request(MARKERS, nodes.handle)
            nodes.origin.cut_off([2])
            nodes.fourth.cut_off([2])
            await until_connected(nodes.origin, 3)
            await until_connected(nodes.third, 2)
            await asyncio.wait_for(scenario(nodes), WAIT_SECONDS_MAX)
        finally:
            for node in nodes.all:
                await node.close()
            await asyncio.sleep(0.05)  # let connections that a peer has just accepted close too

    return lambda: asyncio.run(main())


async def until_connected(network, node_id):
    await until(lambda: network.peers()[node_id].connect() or network.is_up(node_id))


@on_nodes
async def test_a_relayed_call_keeps_its_origin_and_the_direct_link_is_used_again(nodes):
    assert await nodes.call() == b"re: x"
    assert await nodes.origin.has_route(2)
    assert not await nodes.origin.reach(2)
    nodes.origin.cut_off([3])
    await until_connected(nodes.origin, 2)
    assert await nodes.call(b"y") == b"re: y"
    assert nodes.served == [(1, b"x"), (1, b"y")]


@on_nodes
async def test_errors_of_the_target_keep_their_types(nodes):
    with pytest.raises(RemoteError, match="a bad request"):
        await nodes.call(b"bad")
    with pytest.raises(UnknownMethod):
        await nodes.call(method=Method.CATCH_UP.number)
    nodes.release.clear()
    with pytest.raises(CallTimeout):
        await nodes.call(timeout_ms=50)


@on_nodes
async def test_a_request_whose_outcome_is_unknown_is_not_sent_again(nodes):
    nodes.release.clear()
    call = asyncio.ensure_future(nodes.call())
    await until(lambda: nodes.served)
    nodes.fourth.cut_off([])
    nodes.third.peers()[2].drop("reset")
    with pytest.raises(PeerUnreachable):
        await call
    nodes.release.set()
    assert await nodes.call(b"y") == b"re: y"
    assert nodes.served == [(1, b"x"), (1, b"y")]


@on_nodes
async def test_a_relay_takes_one_hop(nodes):
    nodes.origin.relay.candidates = lambda _target: (4,)
    assert await nodes.fourth.has_route(2)
    assert not await nodes.origin.has_route(2)


@on_nodes
async def test_a_full_relay_refuses_requests_without_sending_them(nodes):
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(relay, "CALLS_MAX", 1)
        nodes.release.clear()
        first = asyncio.ensure_future(nodes.call())
        await until(lambda: nodes.served)
        with pytest.raises(CallRefused):
            await nodes.call(b"y")
        nodes.release.set()
        await first
        assert await nodes.call(b"z") == b"re: z"
    assert nodes.served == [(1, b"x"), (1, b"z")]


@on_nodes
async def test_direct_methods_are_refused_at_both_ends(nodes):
    secret = Method.SET_SECRET.number
    nodes.target.on_request(secret, nodes.handle)
    assert await nodes.origin.has_route(2)
    with pytest.raises(CallTimeout):
        await nodes.call(method=secret, timeout_ms=100)
    with pytest.raises(RemoteError, match="only on a direct connection"):
        await Method.RELAYED.call(nodes.third, 2, RelayedRequest(1, secret, b"x"), timeout_ms=10_000)
    assert not nodes.served


@on_nodes
async def test_a_rejected_broker_is_not_relayed(nodes):
    nodes.rejected.add(1)
    nodes.origin.cut_off([])
    await until(lambda: nodes.origin.peers()[2].connect() or nodes.origin.is_rejected(2))
    with pytest.raises(HelloRefused):
        await nodes.call()
    assert not nodes.served


def test_raft_link_checks_and_secrets_stay_direct():
    named = {Method.GOSSIP, Method.COMPARE_METADATA, Method.SELF_TEST, Method.COUNT_BYTES, Method.SET_SECRET}
    for method in METHODS.values():
        if isinstance(method, Call) and (method.number < 100 or method.for_guests or method in named):
            assert method.direct, method.name
