"""Acceptor: plaintext and TLS on one port, over loopback sockets, on both asyncio and uvloop."""

import asyncio
import socket
import ssl
from contextlib import suppress

import pytest
import uvloop

from engine.base.conditions import TABLE
from engine.net import acceptor as module
from engine.net.acceptor import Acceptor, ListenerTls, TlsMode
from engine.net.conditions import TLS_HANDSHAKE_FAILED, TLS_HANDSHAKE_SLOW, report_closed
from tests.support.data.authority import SERVER, Authority
from tests.support.tls_objects import tls_objects
from tests.support.waiting import WAIT_SECONDS_MAX, until


class Echo(asyncio.Protocol):
    def connection_made(self, transport):
        self.transport = transport

    def data_received(self, data):
        self.transport.write(data)


class EchoServer:
    """An echo server, a CA, and clients that trust it."""

    def __init__(self, directory):
        self.directory = directory
        self.ca = Authority()
        self.client = ssl.create_default_context(cadata=self.ca.certificate)
        self.refused = []

    def context(self):
        server_context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        server_context.load_cert_chain(
            *self.ca.issue(self.directory, "CN=server", "localhost", usages=[SERVER])
        )
        return server_context

    async def start(self, mode, **options):
        loop = asyncio.get_running_loop()
        self.tls = ListenerTls(mode=mode, context=None if mode is TlsMode.PLAINTEXT_ONLY else self.context())
        self.acceptor = Acceptor(
            loop, Echo, self.tls, lambda _peer, reason: self.refused.append(reason), **options
        )
        self.address = await self.acceptor.listen("127.0.0.1", 0, 16)

    async def exchange(self, *, tls, data=b"\0\0\0\x01", first_after_s=0.0):
        """Send `data` on a new connection and return the reply, or b"" if the server closes it."""
        reader, writer = await asyncio.open_connection(
            *self.address, ssl=self.client if tls else None, server_hostname="localhost" if tls else None
        )
        try:
            await asyncio.sleep(first_after_s)
            writer.write(data)
            return await reader.read(1000)
        except ConnectionError:
            return b""
        finally:
            writer.close()


@pytest.fixture(params=["uvloop", "asyncio"])
def run(request, tmp_path):
    def runner(scenario):
        async def main():
            rig = EchoServer(tmp_path)
            try:
                await asyncio.wait_for(scenario(rig), WAIT_SECONDS_MAX)
            finally:
                rig.acceptor.close()
                await asyncio.sleep(0.01)

        factory = uvloop.new_event_loop if request.param == "uvloop" else None
        with asyncio.Runner(loop_factory=factory) as loop_runner:
            loop_runner.run(main())

    return runner


def test_tls_mode_changes_apply_to_new_connections(run):
    async def scenario(rig):
        await rig.start(TlsMode.BOTH)
        assert await rig.exchange(tls=False) == await rig.exchange(tls=True) == b"\0\0\0\x01"
        assert await rig.exchange(tls=False, first_after_s=0.05) == b"\0\0\0\x01"
        assert await rig.exchange(tls=False, data=b"GET / HTTP/1.1\r\n\r\n") == b"GET / HTTP/1.1\r\n\r\n"
        rig.tls.mode = TlsMode.TLS_ONLY
        assert await rig.exchange(tls=True) == b"\0\0\0\x01"
        assert await rig.exchange(tls=False) == b""
        assert rig.refused == ["the listener requires TLS, and the client did not use it"]
        rig.tls.mode = TlsMode.PLAINTEXT_ONLY
        assert await rig.exchange(tls=False) == b"\0\0\0\x01"

    run(scenario)


def test_plain_http_on_a_tls_port_gets_an_error_message(run):
    async def scenario(rig):
        await rig.start(TlsMode.TLS_ONLY, tls_required_response=b"use https")
        assert await rig.exchange(tls=False, data=b"GET / HTTP/1.1\r\n\r\n") == b"use https"

    run(scenario)


def test_replacing_the_certificate_invalidates_tls_sessions(run):
    async def scenario(rig):
        await rig.start(TlsMode.TLS_ONLY)
        rig.client.maximum_version = (
            ssl.TLSVersion.TLSv1_2
        )  # TLS 1.2 sessions are available right after the handshake

        def resumed(session):
            with (
                socket.create_connection(rig.address) as plain,
                rig.client.wrap_socket(plain, server_hostname="localhost", session=session) as secure,
            ):
                return secure.session_reused, secure.session

        _, session = await asyncio.to_thread(resumed, None)
        assert (await asyncio.to_thread(resumed, session))[0]
        rig.tls.context = rig.context()
        assert not (await asyncio.to_thread(resumed, session))[0]

    run(scenario)


def test_failed_handshake_is_reported_with_a_reason(run, monkeypatch):
    async def scenario(rig):
        await rig.start(TlsMode.BOTH)
        rig.client = ssl.create_default_context()  # does not trust the test CA
        with pytest.raises(ssl.SSLError):
            await rig.exchange(tls=True)
        await until(lambda: rig.refused)
        assert rig.refused[0].startswith("TLS handshake failed: ")
        rig.tls.mode = TlsMode.TLS_ONLY
        await rig.exchange(tls=False)
        await until(lambda: len(rig.refused) == 2)
        for now in (0.0, 2.0):
            monkeypatch.setattr(TABLE, "_monotonic", lambda now=now: now)
            for reason in rig.refused:
                report_closed("Admin API", "10.0.0.7:4000", reason)
        assert {each.kind.name for each in TABLE.active()} == {
            "tls_handshake_failed",
            "plaintext_client_on_tls_listener",
        }

    run(scenario)


def test_silent_connections_are_bounded_in_number_and_time(run, monkeypatch):
    monkeypatch.setattr(module, "WAITING_MAX", 3)

    async def scenario(rig):
        await rig.start(TlsMode.BOTH)
        silent = [await asyncio.open_connection(*rig.address) for _ in range(4)]
        assert await silent[0][0].read() == b""  # the oldest
        silent[1][1].write(b"\0")
        assert await silent[1][0].read(1) == b"\0"
        monkeypatch.setattr(module, "WAITING_S", 0.01)
        late = await asyncio.open_connection(*rig.address)
        assert await late[0].read() == b""
        assert len(rig.refused) == 2
        for _, writer in [*silent, late]:
            writer.close()

    run(scenario)


def test_stalled_handshakes_do_not_block_new_clients(run, monkeypatch):
    monkeypatch.setattr(module, "HANDSHAKES_MAX", 3)
    monkeypatch.setattr(module, "STALLED_S", 0.2)

    async def scenario(rig):
        await rig.start(TlsMode.TLS_ONLY)
        stuck = [await asyncio.open_connection(*rig.address) for _ in range(4)]
        for _, writer in stuck:
            writer.write(b"\x16\x03")
            await asyncio.sleep(0.05)  # fixes the order in which they are accepted
        assert await stuck[0][0].read() == b""  # the oldest
        assert await rig.exchange(tls=True) == b"\0\0\0\x01"
        assert await stuck[1][0].read() == b""
        for _, writer in stuck:
            writer.close()

    run(scenario)


def test_clients_beyond_the_handshake_limit_wait_and_are_admitted(run, monkeypatch):
    monkeypatch.setattr(module, "HANDSHAKES_MAX", 2)

    async def scenario(rig):
        await rig.start(TlsMode.TLS_ONLY)
        replies = await asyncio.gather(*(rig.exchange(tls=True, data=b"x") for _ in range(12)))
        assert (replies, rig.refused) == ([b"x"] * 12, [])

    run(scenario)


class ManualTurns:
    def __init__(self):
        self.jobs, self.charges = [], []
        self.enqueue, self.charge = self.jobs.append, self.charges.append


def test_handshakes_take_turns_and_are_charged(run):
    async def scenario(rig):
        turns = ManualTurns()
        await rig.start(TlsMode.BOTH, turns=turns)
        replies = asyncio.gather(*(rig.exchange(tls=True, data=b"x") for _ in range(10)))
        await until(lambda: len(turns.jobs) >= module.STARTS_MAX)
        assert await rig.exchange(tls=False)
        for _ in range(10):
            await until(lambda: turns.jobs)
            assert len(turns.jobs) <= module.STARTS_MAX
            turns.jobs.pop().take_turn()
        assert await replies == [b"x"] * 10
        assert turns.charges == [module.HANDSHAKE_COST_S] * 10

    run(scenario)


@pytest.mark.parametrize("ending", ["timeout", "client leaves", "client leaves the queue"])
def test_a_slow_handshake_is_not_reported_as_a_problem_of_trust(run, monkeypatch, ending):
    if ending == "timeout":
        monkeypatch.setattr(module, "HANDSHAKE_S", 0.01)
    else:
        monkeypatch.setattr(module, "SLOW_S", 0)

    async def scenario(rig):
        turns = ManualTurns()
        await rig.start(TlsMode.TLS_ONLY, turns=turns)
        with socket.create_connection(rig.address) as client:
            client.send(b"\x16\x03")
            if ending == "client leaves the queue":
                client.close()
            await until(lambda: turns.jobs)
            turns.jobs.pop().take_turn()
            if ending == "client leaves":
                client.close()
            await until(lambda: rig.refused)
        assert [reason.kind for reason in rig.refused] == [TLS_HANDSHAKE_SLOW]

    run(scenario)


@pytest.mark.parametrize("run", ["uvloop"], indirect=True)
@pytest.mark.parametrize("ending", ["invalid", "disconnect", "timeout", "cancelled"])
def test_a_failed_handshake_is_freed_without_the_collector(run, monkeypatch, ending):
    if ending == "timeout":
        monkeypatch.setattr(module, "HANDSHAKE_S", 0.01)

    async def scenario(rig):
        await rig.start(TlsMode.TLS_ONLY)
        with tls_objects(rig.tls.context) as objects, socket.create_connection(rig.address) as client:
            client.send(b"\x16\x03")
            await until(lambda: objects.created)
            if ending == "invalid":
                client.send(b"\xff" * 100)
            elif ending == "disconnect":
                client.close()
            elif ending == "cancelled":
                rig.acceptor.close()
            await until(lambda: not objects.alive)

    run(scenario)


def test_a_close_without_an_alert_is_reported_only_without_a_recent_success(run, monkeypatch):
    monkeypatch.setattr(module, "SLOW_S", WAIT_SECONDS_MAX)

    async def scenario(rig):
        async def condition_after(last_bytes):
            with tls_objects(rig.tls.context) as objects, socket.create_connection(rig.address) as client:
                client.send(b"\x16\x03")
                await until(lambda: objects.created)
                client.send(last_bytes)
            await until(lambda: rig.refused)
            return rig.refused.pop().kind

        await rig.start(TlsMode.TLS_ONLY)
        assert await condition_after(b"") is TLS_HANDSHAKE_FAILED
        assert await rig.exchange(tls=True)
        assert await condition_after(b"") is None
        assert await condition_after(b"\xff" * 100) is TLS_HANDSHAKE_FAILED
        monkeypatch.setattr(module, "RECENT_S", 0)
        assert await condition_after(b"") is TLS_HANDSHAKE_FAILED

    run(scenario)


def test_a_client_that_leaves_the_queue_at_once_is_not_reported(run, monkeypatch):
    monkeypatch.setattr(module, "SLOW_S", WAIT_SECONDS_MAX)

    async def scenario(rig):
        await rig.start(TlsMode.TLS_ONLY)
        with socket.create_connection(rig.address) as client:
            client.send(b"\x16\x03")
        await until(lambda: rig.refused)
        assert rig.refused[0].kind is None

    run(scenario)


@pytest.mark.parametrize("iterations", range(8))
def test_close_releases_a_connection_at_each_step_of_its_setup(run, iterations):
    async def scenario(rig):
        await rig.start(TlsMode.TLS_ONLY)
        with socket.create_connection(rig.address) as client:
            client.send(b"\x16\x03")
            client.settimeout(0)
            for _ in range(iterations):
                await asyncio.sleep(0)
            rig.acceptor.close()
            with suppress(ConnectionResetError):
                assert await asyncio.get_running_loop().sock_recv(client, 1) == b""

    run(scenario)


@pytest.mark.parametrize("iterations", range(8))
def test_no_plaintext_connection_is_handed_over_after_close(run, iterations, monkeypatch):
    transports = []
    monkeypatch.setattr(Echo, "connection_made", lambda _self, transport: transports.append(transport))

    async def scenario(rig):
        await rig.start(TlsMode.PLAINTEXT_ONLY)
        with socket.create_connection(rig.address):
            for _ in range(iterations):
                await asyncio.sleep(0)
            rig.acceptor.close()
            while transports:
                transports.pop().abort()
            for _ in range(8):
                await asyncio.sleep(0)
            assert transports == []

    run(scenario)
