"""RpcNetwork over loopback sockets: calls, reconnection, authentication and resource limits."""

import asyncio
import contextlib
import socket
import time
from dataclasses import replace
from uuid import UUID

import pytest
import uvloop

from engine.base.conditions import TABLE
from engine.base.errors import OperatingError
from engine.rpc.config import RpcConfig
from engine.rpc.errors import (
    CallRefused,
    CallTimeout,
    HelloRefused,
    PeerUnknown,
    PeerUnreachable,
    Refusal,
    RemoteError,
)
from engine.rpc.frame import Kind, encode_frame
from engine.rpc.hello import Identity
from engine.rpc.network import RpcNetwork
from tests.support.waiting import WAIT_SECONDS_MAX, until

CLUSTER = UUID(int=77)
FAST = RpcConfig(backoff_min_ms=1, backoff_max_ms=20, ping_ms=50)
SHORT_TIMEOUTS = replace(FAST, handshake_timeout_ms=600, idle_timeout_ms=600)


class Cluster:
    def __init__(self):
        self.nodes = {}

    async def add(self, node_id, *, config=FAST, cluster=CLUSTER, port=0, admit=None):
        loop = asyncio.get_running_loop()
        node = RpcNetwork(
            loop, identity=Identity(node_id=node_id, cluster_uuid=cluster), config=config, admit=admit
        )
        await node.start("127.0.0.1", port)
        self.nodes[node_id] = node
        return node

    async def pair(self, **kwargs):
        node1, node2 = await self.add(1, **kwargs), await self.add(2, **kwargs)
        node1.set_peer(2, *node2.address)
        return node1, node2

    async def close(self):
        for node in self.nodes.values():
            await node.close()


def used(network, node_id=2):
    """Return the peer after requesting a connection to it."""
    peer = network.peers()[node_id]
    peer.connect()
    return peer


def run(scenario, loop_factory=None):
    async def main():
        cluster = Cluster()
        try:
            await asyncio.wait_for(scenario(cluster), WAIT_SECONDS_MAX)
        finally:
            await cluster.close()

    with asyncio.Runner(loop_factory=loop_factory) as runner:
        runner.run(main())


def test_served_requests_and_their_errors_are_counted():
    async def respond(_node_id, payload):
        if payload == b"bad":
            raise OperatingError("refused")
        return (b"done",)

    async def scenario(cluster):
        node1, node2 = await cluster.pair()
        node2.on_request(7, respond)
        await until(lambda: used(node1).up)
        await node1.call(2, 7, (b"good",), timeout_ms=20_000)
        for method in (7, 8):
            with pytest.raises(RemoteError):
                await node1.call(2, method, (b"bad",), timeout_ms=20_000)
        assert (node2.metrics.latency.count, node2.metrics.errors, len(node2.metrics.connections)) == (
            3,
            2,
            1,
        )

    run(scenario)


def test_send_now_writes_at_once_and_in_order():
    async def scenario(cluster):
        node1, node2 = await cluster.pair()
        messages = []
        node2.on_message(5, lambda node, payload: messages.append(bytes(payload)))
        await until(lambda: used(node1).up)
        link = node1._peers[2]._link
        assert node1.send(2, 5, (b"first",))
        assert link.queued_bytes > 0
        assert node1.send_now(2, 5, (b"second",))
        assert link.queued_bytes == 0
        assert node1.send(2, 5, (b"third",))
        await until(lambda: len(messages) == 3)
        assert messages == [b"first", b"second", b"third"]
        assert not node1.send_now(3, 5, (b"to an unknown node",))

    run(scenario)


def test_one_way_messages_and_calls_are_delivered():
    async def scenario(cluster):
        node1, node2 = await cluster.pair()
        messages = []
        node2.on_message(5, lambda node, payload: messages.append((node, bytes(payload))))

        async def double(node, payload):
            return (payload, payload)

        node2.on_request(6, double)
        assert bytes(await node1.call(2, 6, (b"ab", b"c"), timeout_ms=20_000)) == b"abcabc"
        assert all(node1.send(2, 5, (b"m%d" % number,)) for number in range(300))
        assert node1.send(2, 99, (b"of a later release",))
        await until(lambda: len(messages) == 300)
        assert messages == [(1, b"m%d" % number) for number in range(300)]
        big = bytes(3 << 20)
        assert len(await node1.call(2, 6, (big,), timeout_ms=60_000)) == 6 << 20

    run(scenario)


def test_responses_may_arrive_out_of_order():
    async def scenario(cluster):
        node1, node2 = await cluster.pair()
        gate = asyncio.Event()

        async def wait(node, payload):
            if bytes(payload) == b"slow":
                await gate.wait()
            return (payload,)

        node2.on_request(6, wait)
        slow = asyncio.ensure_future(node1.call(2, 6, (b"slow",), timeout_ms=60_000))
        assert bytes(await node1.call(2, 6, (b"fast",), timeout_ms=60_000)) == b"fast"
        gate.set()
        assert bytes(await slow) == b"slow"

    run(scenario)


def test_a_second_process_of_a_node_is_refused_while_the_first_is_connected():
    async def scenario(cluster):
        first, other = await cluster.pair()
        await until(lambda: used(first).up)
        copy = await cluster.add(1)
        copy.set_peer(2, *other.address)
        await until(lambda: isinstance(used(copy).refused, HelloRefused))
        refused = copy.peers()[2].refused
        assert refused.code == Refusal.RUNNING
        assert "broker 1 is already running on 127.0.0.1" in str(refused)
        assert first.is_up(2)
        await first.close()
        await until(lambda: used(copy).up)

    run(scenario)


def test_a_closed_network_makes_no_connections():
    async def scenario(cluster):
        first, other = await cluster.pair()
        await until(lambda: used(first).up)
        await first.close()
        first.set_peer(2, *other.address)  # as a request still in flight might do
        assert not first.peers()
        again = await cluster.add(1)
        again.set_peer(2, *other.address)
        await until(lambda: used(again).up)

    run(scenario)


def test_failed_calls_raise_specific_errors():
    async def scenario(cluster):
        node1, node2 = await cluster.pair()

        async def fail(node, payload):
            raise OperatingError("the disk is full")

        async def never(node, payload):
            await asyncio.sleep(60)
            return ()

        node2.on_request(6, fail)
        node2.on_request(7, never)
        with pytest.raises(RemoteError, match="the disk is full"):
            await node1.call(2, 6, (), timeout_ms=20_000)
        with pytest.raises(RemoteError, match="unknown method 8"):
            await node1.call(2, 8, (), timeout_ms=20_000)
        with pytest.raises(CallTimeout):
            await node1.call(2, 7, (), timeout_ms=20)
        with pytest.raises(PeerUnknown):
            await node1.call(9, 7, (), timeout_ms=20)
        waiting = asyncio.ensure_future(node1.call(2, 7, (), timeout_ms=60_000))
        await asyncio.sleep(0.01)
        await node2.close()
        with pytest.raises(PeerUnreachable):
            await waiting

    run(scenario)


def test_handler_exception_returns_an_internal_error_and_is_reported():
    async def scenario(cluster):
        node1, node2 = await cluster.pair()
        errors = []
        asyncio.get_running_loop().set_exception_handler(lambda loop, context: errors.append(context))

        async def defect(node, payload):
            raise ZeroDivisionError

        node2.on_request(6, defect)
        with pytest.raises(RemoteError, match="internal error"):
            await node1.call(2, 6, (), timeout_ms=20_000)
        import gc

        gc.collect()
        await until(lambda: errors)

    run(scenario)


def test_client_connects_to_a_late_peer_and_reconnects_after_restart():
    async def scenario(cluster):
        node1 = await cluster.add(1)
        with socket.socket() as held:
            held.bind(("127.0.0.1", 0))
            port = held.getsockname()[1]
        ups, downs = [], []
        node1.on_up.append(ups.append)
        node1.on_down.append(downs.append)
        node1.set_peer(2, "127.0.0.1", port)
        node1.send(2, 5, (b"dropped",))
        await until(lambda: node1.peers()[2].dropped == 1)

        async def echo(node, payload):
            return (payload,)

        early = asyncio.ensure_future(node1.call(2, 6, (b"early",), timeout_ms=60_000))
        await asyncio.sleep(0.05)
        node2 = await cluster.add(2, port=port)
        node2.on_request(6, echo)
        assert bytes(await early) == b"early"
        await node2.close()
        await until(lambda: downs == [2])
        node2 = await cluster.add(2, port=port)
        node2.on_request(6, echo)
        assert bytes(await node1.call(2, 6, (b"again",), timeout_ms=60_000)) == b"again"
        assert ups == [2, 2]
        node1.remove_peer(2)
        assert not node1.is_up(2)
        with pytest.raises(PeerUnknown):
            await node1.call(2, 6, (), timeout_ms=100)

    run(scenario)


def test_handshake_rejections_are_raised_to_the_caller():
    async def scenario(cluster):
        node1 = await cluster.add(1)
        other = await cluster.add(3, cluster=UUID(int=5))
        closed = await cluster.add(
            4,
            admit=lambda hello: HelloRefused(
                Refusal.DECOMMISSIONED, f"node {hello.identity.node_id} was decommissioned"
            ),
        )
        node1.set_peer(3, *other.address)
        with pytest.raises(HelloRefused, match="belongs to cluster") as caught:
            await node1.call(3, 6, (), timeout_ms=20_000)
        assert caught.value.code == Refusal.CLUSTER
        node1.set_peer(2, *closed.address)
        with pytest.raises(HelloRefused, match="which is node 4"):
            await node1.call(2, 6, (), timeout_ms=20_000)
        with pytest.raises(HelloRefused, match="node 1 was decommissioned"):
            await node1.call_address(*closed.address, 6, (), timeout_ms=20_000)

    run(scenario)


def test_lasting_handshake_rejection_is_a_condition_until_the_peers_connect(monkeypatch):
    now = [0.0]
    monkeypatch.setattr(TABLE, "_monotonic", lambda: now[0])

    def both_sides_report():
        now[0] += 0.1
        return {each.kind.name for each in TABLE.active()} == {"rpc_handshake_refused", "rpc_caller_refused"}

    async def scenario(cluster):
        refusal = [HelloRefused(Refusal.RUNNING, "already running")]
        node1, node2 = await cluster.add(1), await cluster.add(2, admit=lambda _hello: refusal[0])
        node1.set_peer(2, *node2.address)
        with pytest.raises(HelloRefused):
            await node1.call(2, 6, (), timeout_ms=20_000)
        await until(lambda: used(node1).refused and both_sides_report())
        assert all("copy of the data directory" in each.fix for each in TABLE.active())
        refusal[0] = None
        await until(lambda: used(node1).up)
        assert TABLE.active() == []

    run(scenario)


def test_broker_without_a_node_id_calls_by_address():
    async def scenario(cluster):
        node2 = await cluster.add(2)

        async def who(node, payload):
            return (b"%d" % node,)

        node2.on_request(100, who)
        joiner = RpcNetwork(asyncio.get_running_loop(), identity=Identity(), config=FAST)
        assert bytes(await joiner.call_address(*node2.address, 100, (), timeout_ms=20_000)) == b"-1"
        with pytest.raises(CallTimeout, match=r"Connect call failed|refused"):
            await joiner.call_address("127.0.0.1", 1, 100, (), timeout_ms=1000)
        await joiner.close()

    run(scenario)


def test_handshake_with_a_silent_peer_times_out():
    async def scenario(cluster):
        node1 = await cluster.add(1, config=SHORT_TIMEOUTS)
        hello, finished = asyncio.Event(), asyncio.Event()

        async def mute(reader, writer):
            await reader.read(10)
            hello.set()
            await finished.wait()
            writer.close()

        server = await asyncio.start_server(mute, "127.0.0.1", 0)
        node1.set_peer(2, *server.sockets[0].getsockname())
        used(node1)
        await hello.wait()
        await until(lambda: node1.peers()[2].refused is not None)
        assert "no response to the handshake" in str(node1.peers()[2].refused)
        finished.set()
        server.close()
        await asyncio.sleep(0.01)

    run(scenario)


@pytest.mark.parametrize("turns", range(8))
@pytest.mark.parametrize("loop_factory", [asyncio.new_event_loop, uvloop.new_event_loop])
def test_connection_succeeds_after_the_event_loop_stalls(loop_factory, turns):
    """A connection that completes and times out in the same loop iteration is retried."""
    config = replace(FAST, connect_timeout_ms=50, handshake_timeout_ms=50)

    async def scenario(cluster):
        node1, node2 = await cluster.add(1, config=config), await cluster.add(2)
        node1.set_peer(2, *node2.address)
        used(node1)
        for _ in range(turns):
            await asyncio.sleep(0)
        time.sleep(0.1)  # noqa: ASYNC251  # the loop stands still
        await until(lambda: used(node1).up)

    run(scenario, loop_factory)


def test_idle_connections_stay_open():
    async def scenario(cluster):
        node1, _node2 = await cluster.pair(config=SHORT_TIMEOUTS)
        await until(lambda: used(node1).up)
        downs = []
        node1.on_down.append(downs.append)
        await asyncio.sleep(1.5)
        assert node1.is_up(2)
        assert not downs

    run(scenario)


@pytest.mark.parametrize(
    "data",
    [
        b"GET / HTTP/1.1\r\n\r\n",
        bytes(30),
        b"".join(encode_frame(Kind.MESSAGE, 5, 0, (b"no hello",))),
        b"".join(encode_frame(Kind.HELLO, 0, 0, (b"short",))),
        b"\x7f\xff\xff\xff" + bytes(30),
    ],
)
def test_invalid_first_frame_closes_the_connection(data):
    async def scenario(cluster):
        node2 = await cluster.add(2)
        reader, writer = await asyncio.open_connection(*node2.address)
        writer.write(data)
        with contextlib.suppress(ConnectionError):
            assert await reader.read() == b""
        writer.close()

    run(scenario)


def test_queues_are_bounded():
    async def scenario(cluster):
        small = RpcConfig(queued_bytes_max=100_000, calls_max=3)
        node1, node2 = await cluster.pair(config=small)

        async def never(node, payload):
            await asyncio.sleep(60)
            return ()

        node2.on_request(7, never)
        await until(lambda: used(node1).up)
        sent = [
            node1.send(2, 5, (bytes(60_000),)) for _ in range(4)
        ]  # nothing is flushed within one loop iteration
        assert sent == [True, True, False, False]
        assert node1.peers()[2].dropped == 2
        await asyncio.sleep(0.05)
        calls = [asyncio.ensure_future(node1.call(2, 7, (), timeout_ms=3000)) for _ in range(3)]
        await asyncio.sleep(0)
        with pytest.raises(CallRefused):
            await node1.call(2, 7, (), timeout_ms=100)
        for call in calls:
            call.cancel()
        await asyncio.gather(*calls, return_exceptions=True)

    run(scenario)


async def trusted(cluster, node_id, **kwargs):
    """Add a broker that has the cluster secret and requires it of its peers."""
    node = await cluster.add(node_id, **kwargs)
    node.secrets.cluster, node.secrets.required = b"s" * 32, True
    return node


async def echo(node, payload):
    return (b"%d " % node, payload)


def test_members_have_full_access_and_guests_are_restricted():
    async def scenario(cluster):
        node1, node2 = await trusted(cluster, 1), await trusted(cluster, 2)
        node1.set_peer(2, *node2.address)
        node2.on_request(6, echo)
        node2.on_request(7, echo, for_guests=True)
        assert bytes(await node1.call(2, 6, (b"x",), timeout_ms=20_000)) == b"1 x"
        guest = RpcNetwork(asyncio.get_running_loop(), identity=Identity(), config=FAST)
        assert bytes(await guest.call_address(*node2.address, 7, (b"x",), timeout_ms=20_000)) == b"-1 x"
        with pytest.raises(RemoteError, match="only members"):
            await guest.call_address(*node2.address, 6, (b"x",), timeout_ms=20_000)
        with pytest.raises((CallTimeout, PeerUnreachable)):
            await guest.call_address(*node2.address, 7, (bytes(100_000),), timeout_ms=300)
        await guest.close()
        non_member = await cluster.add(3)
        non_member.set_peer(2, *node2.address)
        with pytest.raises(HelloRefused, match="does not have"):
            await non_member.call(2, 6, (), timeout_ms=20_000)

    run(scenario)


def test_joining_peer_is_reconnected_without_waiting_for_backoff():
    async def scenario(cluster):
        slow = replace(FAST, backoff_min_ms=60_000, backoff_max_ms=60_000)
        node1, node2 = await trusted(cluster, 1, config=slow), await trusted(cluster, 2)
        node2.secrets.cluster = b""
        node2.on_request(6, echo)
        node1.set_peer(2, *node2.address)
        call = asyncio.ensure_future(node1.call(2, 6, (b"x",), timeout_ms=60_000))
        await until(lambda: node1.peers()[2].refused is not None)
        assert not call.done()
        node2.secrets.cluster = b"s" * 32
        node2.set_peer(1, *node1.address)
        used(node2, 1)
        assert bytes(await call) == b"1 x"

    run(scenario)


def test_unauthenticated_connections_are_bounded_in_number_and_time():
    async def scenario(cluster):
        config = replace(FAST, unauthenticated_per_address_max=3, handshake_timeout_ms=300)
        node2 = await trusted(cluster, 2, config=config)
        streams = [await asyncio.open_connection(*node2.address) for _ in range(5)]
        hello = b"".join(encode_frame(Kind.HELLO, 0, 0, (bytes(50),)))
        # Send only part of each frame. Connections over the per-address limit are closed.
        for _, writer in streams:
            writer.write(hello[:30])
        reads = [asyncio.ensure_future(reader.read()) for reader, _ in streams]
        done, _ = await asyncio.wait(reads, return_when=asyncio.FIRST_COMPLETED)
        assert len(done) <= 2
        # Connections that never finish the handshake are closed without a response.
        received = await asyncio.gather(*reads, return_exceptions=True)
        assert all(each == b"" or isinstance(each, ConnectionError) for each in received)
        for _, writer in streams:
            writer.close()

    run(scenario)


def test_large_frames_of_all_peers_share_a_budget():
    async def scenario(cluster):
        config = RpcConfig(frames_bytes_max=5 << 20)
        node2 = await trusted(cluster, 2, config=config)
        node2.on_request(6, echo)
        callers = [await trusted(cluster, node_id, config=RpcConfig()) for node_id in (3, 4, 5, 6)]
        for node1 in callers:
            node1.set_peer(2, *node2.address)
        big = bytes(3 << 20)
        responses = await asyncio.gather(
            *(node1.call(2, 6, (big,), timeout_ms=60_000) for node1 in callers for _ in range(4))
        )
        assert {len(respond) for respond in responses} == {len(big) + 2}

    run(scenario)


def test_first_message_connects_and_an_idle_link_is_not_watched():
    async def scenario(cluster):
        node1, node2 = await cluster.pair()
        messages = []
        node2.on_message(5, lambda _node, payload: messages.append(bytes(payload)))
        await asyncio.sleep(0.05)
        assert not node2.metrics.connections
        assert node1.send(2, 5, (b"first",))
        await until(lambda: messages == [b"first"])
        await until(lambda: not node1._shared.watched and not node2._shared.watched)
        assert node1.is_up(2)

    run(scenario)


def test_the_error_of_an_unused_peer_is_forgotten():
    async def scenario(cluster):
        node1, node2 = await cluster.pair(config=replace(FAST, forget_ms=100))
        await node2.close()
        assert not await node1.reach(2)
        assert node1.unreachable(2, 0)
        await until(lambda: node1.unreachable(2, 0) is None)

    run(scenario)


def test_a_silent_link_does_not_make_a_rebooted_broker_a_duplicate():
    async def scenario(cluster):
        first, other = await cluster.pair()
        other.on_request(6, echo)
        await until(lambda: used(first).up)
        first.peers()[2]._link.mute = True
        rebooted = await cluster.add(1)
        rebooted.set_peer(2, *other.address)
        try:
            assert bytes(await rebooted.call(2, 6, (b"x",), timeout_ms=60_000)) == b"1 x"
        finally:
            await first.close()

    run(scenario)


def test_hung_peers_do_not_starve_other_handshakes():
    async def scenario(cluster):
        node1, node2 = await cluster.pair(config=replace(FAST, handshake_timeout_ms=600_000))
        node2.on_request(6, echo)
        with socket.create_server(("127.0.0.1", 0)) as hung:
            for node_id in range(10, 30):
                node1.set_peer(node_id, *hung.getsockname())
                used(node1, node_id)
            assert bytes(await node1.call(2, 6, (b"x",), timeout_ms=60_000)) == b"1 x"

    run(scenario)
