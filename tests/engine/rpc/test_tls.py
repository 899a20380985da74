"""Inter-broker TLS over loopback sockets: certificate validation and mode changes without lost connections."""

import asyncio
import logging
from uuid import UUID

import pytest
import uvloop

from engine.net.acceptor import ListenerTls, TlsMode
from engine.rpc.config import RpcConfig
from engine.rpc.errors import RpcError
from engine.rpc.hello import Identity
from engine.rpc.network import RpcNetwork
from engine.rpc.tls import RpcTls
from engine.security.certificates import new_key, new_request
from engine.security.contexts import peer_contexts
from engine.security.node_uri import node_uri
from tests.support.data.authority import DAY, Authority
from tests.support.tls_objects import tls_objects
from tests.support.waiting import WAIT_SECONDS_MAX, until

CLUSTER = UUID(int=77)
FAST = RpcConfig(backoff_min_ms=1, backoff_max_ms=20)


class Cluster:
    def __init__(self, directory):
        self.directory = directory
        self.authority = Authority()
        self.nodes = {}
        self.downs = []

    def tls(self, node_id, mode, *, issued_to=None, authority=None, cluster=CLUSTER, **options):
        """Return TLS settings with a certificate issued to node `issued_to` (default: `node_id`)."""
        signer = authority or self.authority
        key = new_key()
        uri = node_uri(cluster, UUID(int=issued_to or node_id))
        file, trusted = self.directory / f"{node_id}.pem", self.directory / "ca.pem"
        file.write_text(key + signer.sign(new_request(key, ["localhost"], uri), **options))
        trusted.write_text(self.authority.certificate)
        server_context, client_context = peer_contexts(file, None, trusted)
        return RpcTls(listener=ListenerTls(mode=mode, context=server_context), client=client_context)

    async def add(self, node_id, tls=None, config=FAST):
        identity = Identity(node_id=node_id, cluster_uuid=CLUSTER, host_uuid=UUID(int=node_id))
        node = RpcNetwork(asyncio.get_running_loop(), identity=identity, config=config)
        node.tls = tls or RpcTls()

        async def echo(_node_id, payload):
            return (payload,)

        node.on_request(6, echo)
        node.on_down.append(lambda down: self.downs.append((node_id, down)))
        await node.start("127.0.0.1", 0)
        for other_id, other in self.nodes.items():
            node.set_peer(other_id, *other.address)
            other.set_peer(node_id, *node.address)
        self.nodes[node_id] = node
        return node

    def change(self, node_id, tls, mode=None):
        """Replace a node's TLS settings as `BrokerTls` does."""
        node = self.nodes[node_id]
        node.tls.listener.context, node.tls.client = tls.listener.context, tls.client
        node.tls.listener.mode = mode or tls.listener.mode
        node.renew()

    def encrypted(self):
        """Return the (source, destination) node IDs of the connections that use TLS."""
        return {
            (node_id, peer_id)
            for node_id, node in self.nodes.items()
            for peer_id, peer in node.peers().items()
            if peer.up and peer.encrypted
        }

    async def close(self):
        for node in self.nodes.values():
            await node.close()
        await asyncio.sleep(0.01)


@pytest.fixture(params=["uvloop", "asyncio"])
def run(request, tmp_path):
    def runner(scenario):
        async def main():
            cluster = Cluster(tmp_path)
            try:
                await asyncio.wait_for(scenario(cluster), WAIT_SECONDS_MAX)
            finally:
                await cluster.close()

        factory = uvloop.new_event_loop if request.param == "uvloop" else None
        with asyncio.Runner(loop_factory=factory) as loop_runner:
            loop_runner.run(main())

    return runner


async def echo_succeeds(node, other):
    return bytes(await node.call(other, 6, (b"x" * 100_000,), timeout_ms=5000)) == b"x" * 100_000


def test_an_idle_connection_is_closed_instead_of_renewed(run):
    async def scenario(cluster):
        node1 = await cluster.add(1, config=RpcConfig(forget_ms=50))
        await cluster.add(2, cluster.tls(2, TlsMode.BOTH))
        assert await echo_succeeds(node1, 2)
        old = node1.peers()[2]
        await until(lambda: old.is_idle)
        cluster.change(1, cluster.tls(1, TlsMode.BOTH))
        await until(lambda: not old.up)
        assert not node1.peers()[2].up
        assert await echo_succeeds(node1, 2)
        assert (cluster.encrypted(), cluster.downs) == ({(1, 2)}, [])

    run(scenario)


def test_switch_from_plaintext_to_required_tls_loses_no_connection(run):
    async def scenario(cluster):
        node1, node2 = await cluster.add(1), await cluster.add(2)
        assert await echo_succeeds(node1, 2)
        assert await echo_succeeds(node2, 1)
        # In both directions, because an idle connection is closed instead of renewed.
        traffic = asyncio.gather(keep_calling(node1, 2), keep_calling(node2, 1))
        certificates = {node_id: cluster.tls(node_id, TlsMode.BOTH) for node_id in (1, 2)}
        cluster.change(1, certificates[1])
        await asyncio.sleep(0.05)
        assert cluster.encrypted() == set()  # node 2 has no TLS yet
        cluster.change(2, certificates[2])
        await until(lambda: cluster.encrypted() == {(1, 2), (2, 1)})  # node 1 has switched to TLS too
        for node_id in (1, 2):
            cluster.change(node_id, certificates[node_id], TlsMode.TLS_ONLY)
            server = cluster.nodes[node_id]._server
            await until(lambda server=server: all(caller.encrypted for caller in server.callers))
            assert cluster.nodes[node_id].end_plain() == 0
        assert cluster.encrypted() == {(1, 2), (2, 1)}
        assert cluster.downs == []
        traffic.cancel()
        with pytest.raises(asyncio.CancelledError):
            await traffic

    async def keep_calling(node, other):
        while True:
            assert await echo_succeeds(node, other)

    run(scenario)


@pytest.mark.parametrize(
    ("options", "expected_reason"),
    [
        ({"valid_for": -DAY}, "certificate has expired"),
        ({"authority": Authority("another")}, "unable to get local issuer certificate"),
        ({"issued_to": 9}, "its certificate does not match the broker identity that it claims"),
        ({"cluster": UUID(int=78)}, "its certificate does not match the broker identity that it claims"),
        ({"names": False}, "its certificate does not match the broker identity that it claims"),
    ],
    ids=["expired", "foreign", "another broker's", "another cluster's", "a client's"],
)
def test_invalid_certificate_is_rejected_and_reported(run, caplog, options, expected_reason):
    caplog.set_level(logging.INFO)

    async def scenario(cluster):
        good = await cluster.add(1, cluster.tls(1, TlsMode.TLS_ONLY))
        bad = await cluster.add(2, cluster.tls(2, TlsMode.TLS_ONLY, **options))
        for node, other in ((good, 2), (bad, 1)):
            with pytest.raises(RpcError):
                await node.call(other, 6, (b"x",), timeout_ms=500)
        await until(lambda: good.handshake_error_of(2) and expected_reason in good.handshake_error_of(2))
        await until(lambda: expected_reason in (good.tls_fault_of(2) or ""))
        await until(lambda: bad.handshake_error_of(1))
        assert "node 2" in caplog.text
        # When plaintext is allowed, the nodes fall back to it and still report the TLS error.
        for node in (good, bad):
            node.tls.listener.mode = TlsMode.BOTH
        await until(lambda: good.send(2, 5, ()) and good.is_up(2))
        await until(lambda: bad.send(1, 5, ()) and bad.is_up(1))
        assert cluster.encrypted() == set()
        assert good.tls_fault_of(2)

    run(scenario)


def test_plain_brokers_are_refused_where_tls_is_required(run):
    async def scenario(cluster):
        closed = await cluster.add(1, cluster.tls(1, TlsMode.TLS_ONLY))
        plain = await cluster.add(2)
        for node, other in ((closed, 2), (plain, 1)):
            with pytest.raises(RpcError):
                await node.call(other, 6, (b"x",), timeout_ms=300)
        assert "TLS is required" in closed.unreachable(2, 0)

    run(scenario)


def test_a_new_broker_with_a_certificate_may_call_from_a_public_address(run, monkeypatch):
    monkeypatch.setattr("engine.rpc.server.is_private", lambda _host: False)

    async def scenario(cluster):
        member = await cluster.add(1, cluster.tls(1, TlsMode.BOTH))
        member.secrets.cluster, member.secrets.required = b"s" * 32, True
        member.handlers.for_guests.add(6)
        new = await cluster.add(2, cluster.tls(2, TlsMode.TLS_ONLY))
        call_options = {"timeout_ms": 5_000, "as_guest": True}
        assert bytes(await new.call_address(*member.address, 6, (b"x",), **call_options)) == b"x"
        new.tls = RpcTls()
        with pytest.raises(RpcError, match="public address"):
            await new.call_address(*member.address, 6, (b"x",), **call_options)

    run(scenario)


def test_a_handshake_timeout_is_not_a_certificate_fault(run):
    async def scenario(cluster):
        caller = await cluster.add(1, cluster.tls(1, TlsMode.TLS_ONLY))
        caller._shared.config = RpcConfig(handshake_timeout_ms=300)
        silent = await cluster.add(2, cluster.tls(2, TlsMode.TLS_ONLY))
        silent.cut_off([1])
        caller.send(2, 5, ())
        await until(lambda: caller.unreachable(2, 0))
        assert (caller.tls_fault_of(2), caller.handshake_error_of(2)) == (None, None)

    run(scenario)


@pytest.mark.parametrize("run", ["uvloop"], indirect=True)
@pytest.mark.parametrize("untrusted", [None, 1, 2])
def test_closed_links_are_freed_without_the_collector(run, untrusted):
    async def scenario(cluster):
        caller, callee = (
            cluster.tls(node_id, TlsMode.TLS_ONLY, authority=Authority() if node_id == untrusted else None)
            for node_id in (1, 2)
        )
        with tls_objects(caller.client, callee.listener.context) as objects:
            # No retry is in flight at the close: uvloop keeps a handshake that is cancelled as it starts.
            one_attempt = RpcConfig(backoff_min_ms=600_000, backoff_max_ms=600_000)
            node1, node2 = await cluster.add(1, caller, one_attempt), await cluster.add(2, callee)
            if untrusted is None:
                assert await echo_succeeds(node1, 2)
            else:
                node1.send(2, 5, ())
                await until(lambda: node1.tls_fault_of(2))
            assert objects.created == 2
            await node1.close()
            await node2.close()
            await until(lambda: not objects.alive)

    run(scenario)
