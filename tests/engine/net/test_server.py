"""Frame server over loopback sockets, on both asyncio and uvloop: ordering, limits, slow peers and draining."""

import asyncio
import gc
import os
import shutil
import socket
import ssl
import struct
import subprocess
import tempfile
import weakref
from collections import Counter
from dataclasses import replace

import pytest
import uvloop

from engine.base.clock import ManualClock
from engine.base.conditions import TABLE
from engine.net import turns
from engine.net.acceptor import ListenerTls, TlsMode
from engine.net.connection import FrameConnection
from engine.net.exchange import ANY_REQUEST, NO_REQUEST, Exchange
from engine.net.life_cycle import State
from engine.net.limits import NetLimits
from engine.net.output import TransportOutput
from engine.net.server import Listener, Server
from engine.net.shared import NetShared
from tests.engine.net.file_slice import Slice
from tests.support.data.authority import SERVER, Authority
from tests.support.waiting import WAIT_SECONDS_MAX, until


def framed(body):
    return struct.pack(">i", len(body)) + body


class Echo(FrameConnection):
    """Echo server connection. A frame's first byte can select another action: h holds the response, s sends
    none, f sends a file slice, x closes.
    """

    held: list[Exchange]
    file: object
    next_allowed = ANY_REQUEST

    def frame_received(self, frame):
        exchange = Exchange(self, len(frame))
        exchange.next_allowed = self.next_allowed
        self.expect(exchange)
        kind = frame[:1]
        if kind == b"h":
            self.held.append((exchange, frame))
        elif kind == b"s":
            exchange.respond_nothing()
        elif kind == b"f":
            size = os.fstat(self.file.fileno()).st_size
            exchange.respond((struct.pack(">i", size), Slice(self.file, 0, size)))
        elif kind == b"x":
            exchange.close("asked to")
        else:
            exchange.respond((framed(bytes(frame)),))


class ServerHarness:
    def __init__(self, limits):
        self.limits = limits
        self.held = []

    async def __aenter__(self):
        self.file = tempfile.TemporaryFile()  # noqa: SIM115  # closed in __aexit__
        self.connection_type = connection_type = type("Echo", (Echo,), {"held": self.held, "file": self.file})
        self.clock = ManualClock()
        self.shared = NetShared(asyncio.get_running_loop(), self.limits, self.clock)
        self.server = Server(self.shared, connection_type)
        await self.server.start([Listener(name="l", host="127.0.0.1", port=0)])
        self.clients = []
        return self

    async def __aexit__(self, *exc):
        for _, writer in self.clients:
            writer.close()
        await self.server.close()
        await asyncio.sleep(0.01)
        self.file.close()

    async def connect(self, receive_buffer=None):
        sock = socket.socket()
        if receive_buffer:
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, receive_buffer)
        sock.setblocking(False)
        await asyncio.get_running_loop().sock_connect(sock, self.server.addresses["l"])
        pair = await asyncio.open_connection(sock=sock, limit=1 << 20)
        self.clients.append(pair)
        return pair

    def seconds_pass(self, seconds):
        for _ in range(seconds):
            self.server._tick()
            self.server._sweep_timer.cancel()


async def read_frame(reader):
    size = struct.unpack(">i", await reader.readexactly(4))[0]
    return await reader.readexactly(size)


async def closed(reader):
    try:
        while await asyncio.wait_for(reader.read(1 << 16), WAIT_SECONDS_MAX):
            pass
    except ConnectionError:
        pass
    return True


@pytest.fixture(params=["uvloop", "asyncio"])
def run(request):
    def runner(scenario, **limits):
        async def main():
            async with ServerHarness(NetLimits(**limits)) as rig:
                await asyncio.wait_for(scenario(rig), WAIT_SECONDS_MAX)

        if request.param == "uvloop":
            uvloop.run(main())
        else:
            asyncio.run(main())

    return runner


def test_pipelined_responses_are_sent_in_request_order(run):
    async def scenario(rig):
        reader, writer = await rig.connect()
        writer.write(b"".join(framed(body) for body in [b"h" * 8, b"1" * 9, b"s" * 9, b"h" * 10, b"2" * 11]))
        await until(lambda: len(rig.held) == 2)
        second, first = rig.held[1], rig.held[0]
        for exchange, frame in (second, first):
            exchange.respond((framed(bytes(frame)),))
        assert [await read_frame(reader) for _ in range(4)] == [b"h" * 8, b"1" * 9, b"h" * 10, b"2" * 11]
        assert rig.shared.budget.used_bytes == 0

    run(scenario)


def test_connection_gets_a_bounded_time_slice_per_loop_iteration(run):
    """Pipelining cannot starve other connections. Each request advances the clock by a quarter of the time slice."""
    requests, per_slice = 3_000, 4

    async def scenario(rig):
        clock = rig.clock
        iterations = [0]
        handled = Counter()

        class Slow(FrameConnection):
            def frame_received(self, frame):
                handled[iterations[-1]] += 1
                clock.advance(turns.TIME_SLICE_S / per_slice)
                exchange = Exchange(self, len(frame))
                self.expect(exchange)
                exchange.respond((framed(bytes(frame)),))

        def turn():
            iterations.append(iterations[-1] + 1)
            next_iteration[0] = asyncio.get_running_loop().call_soon(turn)

        next_iteration = [asyncio.get_running_loop().call_soon(turn)]
        rig.server._factory = Slow
        reader, writer = await rig.connect()
        writer.write(b"".join(framed(b"%08d" % number) for number in range(requests)))
        assert [await read_frame(reader) for _ in range(requests)] == [
            b"%08d" % number for number in range(requests)
        ]
        next_iteration[0].cancel()
        assert handled.total() == requests
        # One slice for previously buffered requests and one for those read in the same callback.
        assert max(handled.values()) <= 2 * per_slice + 1
        assert rig.shared.budget.used_bytes == 0

    run(scenario)


def test_request_starts_only_when_earlier_requests_allow_it(run):
    async def scenario(rig):
        class Strict(Echo):
            held = rig.held
            next_allowed = NO_REQUEST

        rig.server._factory = Strict
        reader, writer = await rig.connect()
        bodies = [b"h1 first", b"h1 again", b"h2 other", b"-3 last.", b"-3 last!"]
        writer.write(b"".join(map(framed, bodies)))
        await until(lambda: len(rig.held) == 1)
        await asyncio.sleep(0.01)
        assert len(rig.held) == 1
        rig.held[0][0].allow_next(int.from_bytes(b"h1"))
        await until(lambda: len(rig.held) == 2)
        rig.held[1][0].allow_next(int.from_bytes(b"h1"))
        for exchange, frame in rig.held[1::-1]:
            assert len(rig.held) == 2
            exchange.respond((framed(bytes(frame)),))
        await until(lambda: len(rig.held) == 3)
        rig.held[2][0].respond((framed(bodies[2]),))
        assert [await read_frame(reader) for _ in bodies] == bodies
        assert rig.shared.budget.used_bytes == 0

    run(scenario)


def test_large_frames_arrive_whole(run):
    async def scenario(rig):
        reader, writer = await rig.connect()
        bodies = [b"a" + os.urandom(size) for size in (1 << 20, 300_000, 8, 70_000)]
        writer.write(b"".join(map(framed, bodies)))
        assert [await read_frame(reader) for _ in bodies] == bodies

    run(scenario)


def test_files_and_memory_never_interleave_for_a_slow_reader(run):
    async def scenario(rig):
        content = os.urandom(9_000_000)
        rig.file.write(content)
        rig.file.flush()
        reader, writer = await rig.connect(receive_buffer=8192)
        bodies = [b"f" * 8, b"1" * 50_000, b"f" * 8, b"2" * 9, b"3" * 9]
        writer.write(b"".join(map(framed, bodies)))
        await asyncio.sleep(0.1)
        received = [await read_frame(reader) for _ in bodies]
        assert received == [content, bodies[1], content, bodies[3], bodies[4]]

    run(scenario)


class FakeTlsTransport:
    """Plaintext transport that reports a TLS context."""

    def __init__(self, transport):
        self.transport = transport

    def __getattr__(self, name):
        return getattr(self.transport, name)

    def set_read_buffer_limits(self, high, low):
        pass

    def get_extra_info(self, name):
        return object() if name == "sslcontext" else self.transport.get_extra_info(name)


def test_transport_output_sends_the_same_bytes(run):
    """Exercise the output path of TLS connections without encryption."""

    class ThroughTransport(Echo):
        def connection_made(self, transport):
            super().connection_made(FakeTlsTransport(transport))
            assert isinstance(self._output, TransportOutput)

    async def scenario(rig):
        rig.connection_type.__bases__ = (ThroughTransport,)
        content = os.urandom(5_000_000)
        rig.file.write(content)
        rig.file.flush()
        reader, writer = await rig.connect(receive_buffer=8192)
        bodies = [b"f" * 8, b"1" * 500_000, b"f" * 8, b"2" * 9]
        writer.write(b"".join(map(framed, bodies)))
        await asyncio.sleep(0.1)
        assert [await read_frame(reader) for _ in bodies] == [content, bodies[1], content, bodies[3]]

    run(scenario)


@pytest.mark.integration
def test_file_and_memory_responses_over_tls(run, tmp_path):
    openssl = shutil.which("openssl")
    if openssl is None:
        pytest.skip("no openssl to make a certificate with")
    pem = tmp_path / "server.pem"
    arguments = ["req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes"]
    arguments += [
        "-subj",
        "/CN=localhost",
        "-days",
        "2",
        "-keyout",
        str(pem),
        "-out",
        str(tmp_path / "cert.pem"),
    ]
    subprocess.run([openssl, *arguments], check=True, capture_output=True)
    pem.write_text(pem.read_text() + (tmp_path / "cert.pem").read_text())
    server_side = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    server_side.load_cert_chain(pem)
    client_side = ssl.create_default_context(cafile=str(tmp_path / "cert.pem"))
    client_side.check_hostname = False

    async def scenario(rig):
        content = os.urandom(3_000_000)
        rig.file.write(content)
        rig.file.flush()
        listener = Listener(
            name="tls", host="127.0.0.1", port=0, tls=ListenerTls(mode=TlsMode.TLS_ONLY, context=server_side)
        )
        await rig.server.start([listener])
        reader, writer = await asyncio.open_connection(*rig.server.addresses["tls"], ssl=client_side)
        rig.clients.append((reader, writer))
        bodies = [b"f" * 8, b"1" * 200_000, b"f" * 8, b"2" * 9]
        writer.write(b"".join(map(framed, bodies)))
        assert [await read_frame(reader) for _ in bodies] == [content, bodies[1], content, bodies[3]]

    run(scenario)


def test_requests_beyond_the_in_flight_bound_wait_unread(run):
    async def scenario(rig):
        reader, writer = await rig.connect()
        writer.write(b"".join(framed(b"h%07d" % number) for number in range(50)))
        await until(lambda: len(rig.held) >= 8)
        await asyncio.sleep(0.05)
        assert len(rig.held) == 8
        while len(rig.held) < 50:
            for exchange, frame in rig.held:
                exchange.respond((framed(bytes(frame)),))
            await asyncio.sleep(0.001)
        for exchange, frame in rig.held:
            exchange.respond((framed(bytes(frame)),))
        assert [await read_frame(reader) for _ in range(50)] == [b"h%07d" % number for number in range(50)]

    run(scenario, in_flight_max=8)


def test_connection_resumes_when_shared_memory_is_released(run):
    async def scenario(rig):
        first, first_writer = await rig.connect()
        second, second_writer = await rig.connect()
        first_writer.write(framed(b"h" * 90_000))
        await until(lambda: rig.held)
        second_writer.write(framed(b"2" * 50_000))
        await until(lambda: rig.shared.budget.under_pressure)
        exchange, frame = rig.held[0]
        exchange.respond((framed(bytes(frame)),))
        assert len(await read_frame(first)) == 90_000
        assert len(await read_frame(second)) == 50_000

    run(scenario, memory_bytes_max=100_000, request_bytes_max=95_000)


def test_stalled_partial_frame_is_evicted_under_memory_pressure(run):
    async def scenario(rig):
        slow, slow_writer = await rig.connect()
        slow_writer.write(struct.pack(">i", 90_000) + b"x" * 10)
        await until(lambda: rig.shared.budget.incoming_bytes == 90_000)
        reader, writer = await rig.connect()
        writer.write(framed(b"2" * 70_000))
        await until(lambda: rig.shared.budget.under_pressure)
        rig.seconds_pass(6)
        assert await closed(slow)
        assert len(await read_frame(reader)) == 70_000

    run(scenario, memory_bytes_max=100_000, request_bytes_max=95_000)


@pytest.mark.parametrize(
    "sent", [struct.pack(">i", 1 << 30), b"\xff" * 64, b"GET / HTTP/1.1\r\n\r\n", struct.pack(">i", 0) * 4]
)
def test_invalid_frame_length_closes_the_connection(run, sent):
    async def scenario(rig):
        reader, writer = await rig.connect()
        writer.write(framed(b"1" * 8) + sent)
        assert await read_frame(reader) == b"1" * 8
        assert await closed(reader)
        assert rig.shared.close_log.closed_by_broker == 1
        assert rig.shared.budget.used_bytes == 0

    run(scenario)


def test_disconnect_during_a_frame_releases_its_memory(run):
    async def scenario(rig):
        _, writer = await rig.connect()
        writer.write(framed(b"h" * 8) + struct.pack(">i", 1000) + b"half")
        await until(lambda: rig.held)
        assert rig.shared.budget.used_bytes == 1008
        writer.close()
        await until(lambda: not rig.server.connections)
        assert rig.shared.budget.used_bytes == 0
        rig.held[0][0].respond((b"late",))

    run(scenario)


def test_client_that_stops_reading_is_closed_without_blocking_others(run):
    async def scenario(rig):
        content = os.urandom(20_000_000)
        rig.file.write(content)
        rig.file.flush()
        _, stalled_writer = await rig.connect(receive_buffer=4096)
        stalled_writer.write(framed(b"f" * 8) * 20)
        reader, writer = await rig.connect()
        writer.write(framed(b"1" * 8))
        assert await read_frame(reader) == b"1" * 8
        await until(lambda: any(connection._output.blocked for connection in rig.server.connections))
        rig.seconds_pass(61)
        await until(lambda: len(rig.server.connections) == 1)
        writer.write(framed(b"2" * 8))
        assert await read_frame(reader) == b"2" * 8

    run(scenario)


def test_idle_connections_are_closed_and_busy_ones_are_not(run):
    async def scenario(rig):
        idle, _ = await rig.connect()
        busy, busy_writer = await rig.connect()
        busy_writer.write(framed(b"h" * 8))
        await until(lambda: rig.held)
        rig.seconds_pass(601)
        assert await closed(idle)
        rig.held[0][0].respond((framed(b"late"),))
        assert await read_frame(busy) == b"late"

    run(scenario)


def test_slow_senders_of_huge_frames_do_not_block_other_clients(run):
    async def scenario(rig):
        for _ in range(2):
            _, slow = await rig.connect()
            slow.write(struct.pack(">i", 8_000_000) + b"x" * 10)
        await until(lambda: rig.shared.budget.under_pressure)
        reader, writer = await rig.connect()
        for _ in range(20):
            writer.write(framed(b"1" * 500_000))
            assert len(await read_frame(reader)) == 500_000
        assert rig.shared.budget.used_bytes == 0
        # This rate suffices for a small frame, but not for one that holds memory that others need.
        slow.write(b"x" * 200_000)
        rig.seconds_pass(2)
        await until(lambda: not rig.shared.budget.under_pressure)

    run(scenario, memory_bytes_max=8_000_000, request_bytes_max=8_000_000)


def test_per_ip_connection_limit_is_enforced(run):
    async def scenario(rig):
        first, first_writer = await rig.connect()
        first_writer.write(framed(b"1" * 8))
        assert await read_frame(first) == b"1" * 8
        second, _ = await rig.connect()
        assert await closed(second)
        assert rig.server.refused_total == 1
        assert [(each.kind.name, each.subject) for each in TABLE.active()] == [
            ("address_connection_limit", "127.0.0.1")
        ]
        rig.shared.limits = replace(rig.limits, connections_per_ip_max=None, connections_max=1)
        rig.seconds_pass(1)
        assert await closed((await rig.connect())[0])
        (condition,) = TABLE.active()
        assert condition.cause == "the broker has 1 Kafka connections (1 from 127.0.0.1), and the limit is 1"

    run(scenario, connections_per_ip_max=1)


@pytest.mark.parametrize(
    ("sent", "kind"),
    [
        (struct.pack(">i", 5_000), "request_too_large"),
        (b"GET / HTTP/1.1\r\n\r\n", "not_kafka_protocol"),
        (b"stats\r\n", "not_kafka_protocol"),
        (b"\x16\x03\x01\x02\x00", "tls_client_on_plaintext_listener"),
    ],
)
def test_repeated_invalid_frames_are_reported_by_their_cause(run, monkeypatch, sent, kind):
    async def scenario(rig):
        for now in (0.0, 15.0):
            monkeypatch.setattr(TABLE, "_monotonic", lambda now=now: now)
            reader, writer = await rig.connect()
            writer.write(sent)
            assert await closed(reader)
        assert [each.kind.name for each in TABLE.active()] == [kind]

    run(scenario, request_bytes_max=1_000)


def test_lasting_connection_churn_is_reported(run, monkeypatch):
    monkeypatch.setattr("engine.net.server.CHURN_PER_SECOND", 1)
    monkeypatch.setattr("engine.net.server.TICK_S", 3_600)

    async def scenario(rig):
        for now, expected in ((0.0, []), (5.0, ["connection_churn"])):
            monkeypatch.setattr(TABLE, "_monotonic", lambda now=now: now)
            for _ in range(5):
                reader, writer = await rig.connect()
                writer.write(framed(b"x" * 8))
                assert await closed(reader)
            await until(lambda: not rig.server.connections)
            rig.seconds_pass(5)
            assert [each.kind.name for each in TABLE.active()] == expected

    run(scenario)


def test_drain_completes_in_flight_requests(run):
    async def scenario(rig):
        reader, writer = await rig.connect()
        idle, _ = await rig.connect()
        writer.write(framed(b"h" * 8))
        await until(lambda: rig.held)
        draining = asyncio.ensure_future(rig.server.drain(5))
        assert await closed(idle)
        rig.held[0][0].respond((framed(b"done"),))
        assert await read_frame(reader) == b"done"
        assert await closed(reader)
        await draining
        with pytest.raises(OSError, match=r".*"):
            await asyncio.open_connection(*rig.server.addresses["l"])

    run(scenario)


def test_drain_completes_queued_requests(run):
    async def scenario(rig):
        class Strict(Echo):
            held = rig.held
            next_allowed = NO_REQUEST

        rig.server._factory = Strict
        reader, writer = await rig.connect()
        writer.write(framed(b"h first.") + framed(b"h second"))
        await until(lambda: rig.held)
        draining = asyncio.ensure_future(rig.server.drain(5))
        await asyncio.sleep(0)
        rig.held[0][0].respond((framed(b"1"),))
        await until(lambda: len(rig.held) == 2)
        rig.held[1][0].respond((framed(b"2"),))
        assert [await read_frame(reader), await read_frame(reader)] == [b"1", b"2"]
        assert await closed(reader)
        await draining

    run(scenario)


def test_bind_error_names_the_listener(run):
    async def scenario(rig):
        port = rig.server.addresses["l"][1]
        other = Server(rig.shared, Echo)
        with pytest.raises(OSError, match=rf"listener outside cannot open 127.0.0.1:{port}"):
            await other.start([Listener(name="outside", host="127.0.0.1", port=port)])

    run(scenario)


def test_held_server_sends_nothing_and_resumes_on_release(run):
    async def scenario(rig):
        reader, writer = await rig.connect()
        writer.write(framed(b"h-answered-late"))
        await until(lambda: rig.held)
        rig.server.hold(True)
        exchange, frame = rig.held.pop()
        exchange.respond((framed(bytes(frame)),))
        writer.write(framed(b"unread-so-far"))
        other, other_writer = await rig.connect()
        other_writer.write(framed(b"new-client"))
        for silent in (reader, other):
            with pytest.raises(TimeoutError):
                await asyncio.wait_for(silent.read(1), 0.1)
        rig.server.hold(False)
        assert [await read_frame(reader) for _ in range(2)] == [b"h-answered-late", b"unread-so-far"]
        assert await read_frame(other) == b"new-client"
        writer.write(framed(b"and-again"))
        assert await read_frame(reader) == b"and-again"

    run(scenario)


def test_held_connection_times_out_and_releases_its_memory(run):
    async def scenario(rig):
        reader, writer = await rig.connect()
        writer.write(framed(b"h" * 100_000))
        await until(lambda: rig.held)
        rig.server.hold(True)
        rig.held[0][0].respond((framed(bytes(rig.held[0][1])),))
        rig.seconds_pass(3)
        assert await closed(reader)
        await until(lambda: not rig.server.connections)
        assert rig.shared.budget.used_bytes == 0
        rig.server.hold(False)

    run(scenario, stall_ms=2_000)


def receive(connection, data):
    """Deliver `data` as the event loop does."""
    connection.get_buffer(-1)[: len(data)] = data
    connection.buffer_updated(len(data))


async def connected(rig, count):
    """Open `count` connections and return (server connection, client reader) pairs."""
    pairs = []
    for _ in range(count):
        known = set(rig.server.connections)
        reader, _ = await rig.connect()
        await until(lambda known=known: rig.server.connections - known)
        pairs.append(((rig.server.connections - known).pop(), reader))
    return pairs


@pytest.fixture
def batched(monkeypatch):
    """Force every read to be batched."""
    monkeypatch.setattr(turns, "PROBE_INTERVAL_READS", 0)


def test_requests_are_batched_only_while_several_connections_are_active(run):
    async def scenario(rig):
        pairs = await connected(rig, turns.BATCH_CONNECTIONS_MIN)

        async def served_at_once(active):
            before = len(rig.held)
            for connection, _ in active:
                receive(connection, framed(b"h" * 8))
            count = len(rig.held) - before
            await asyncio.sleep(0)
            assert len(rig.held) - before == len(active)
            return count

        for _ in range(turns.PROBE_INTERVAL_READS):
            assert await served_at_once(pairs[:1]) == 1
        assert [await served_at_once(pairs) for _ in range(3)] == [0, 0, 0]
        assert [await served_at_once(pairs[:1]) for _ in range(3)] == [0, 1, 1]

    run(scenario)


@pytest.mark.usefixtures("batched")
@pytest.mark.parametrize("ending", ["end of input", "invalid frame", "drain"])
def test_batched_requests_complete_before_the_connection_closes(run, ending):
    async def scenario(rig):
        [(connection, reader)] = await connected(rig, 1)
        receive(connection, framed(b"request-1") + (b"GET " if ending == "invalid frame" else b""))
        if ending == "end of input":
            connection.eof_received()
            connection.abort()
        elif ending == "drain":
            connection.drain()
        assert await read_frame(reader) == b"request-1"
        assert await closed(reader)

    run(scenario)


@pytest.mark.usefixtures("batched")
def test_exception_on_one_connection_does_not_stop_its_batch(run):
    async def scenario(rig):
        errors = []
        asyncio.get_running_loop().set_exception_handler(
            lambda _, context: errors.append(context["exception"])
        )
        (broken, broken_reader), (other, reader) = await connected(rig, 2)
        broken.held = None
        receive(broken, framed(b"h" * 8))
        receive(other, framed(b"request-1"))
        assert await read_frame(reader) == b"request-1"
        assert await closed(broken_reader)
        assert [type(error) for error in errors] == [AttributeError]

    run(scenario)


def test_response_is_sent_in_the_iteration_that_completes_the_write(run):
    async def scenario(rig):
        [(connection, _)] = await connected(rig, 1)

        def frame_received(self, frame):
            exchange = Exchange(self, len(frame))
            exchange.next_allowed = 0
            self.expect(exchange)
            rig.shared.loop.call_soon(exchange.respond, (framed(b"written"),))

        rig.connection_type.frame_received = frame_received
        receive(connection, framed(bytes(8)))
        await asyncio.sleep(0)
        assert connection.has_responded

    run(scenario)


@pytest.mark.parametrize("slices", [0.4, 1.2])
def test_work_of_earlier_iterations_does_not_defer_a_request(run, slices):
    async def scenario(rig):
        pairs = await connected(rig, 2)
        handle = rig.connection_type.frame_received

        def slow(connection, frame):
            rig.clock.advance(slices * turns.TIME_SLICE_S)
            handle(connection, frame)

        rig.connection_type.frame_received = slow
        for iteration in range(1, 11):
            for connection, _ in pairs:
                receive(connection, framed(b"h" * 8))
            assert len(rig.held) == 2 * iteration
            await asyncio.sleep(0)

    run(scenario)


def test_all_connections_share_one_time_budget_and_new_requests_go_first(run):
    async def scenario(rig):
        *greedy, (other, reader) = await connected(rig, 41)
        handle = rig.connection_type.frame_received

        def slow(connection, frame):
            rig.clock.advance(turns.TIME_SLICE_S)
            handle(connection, frame)

        rig.connection_type.frame_received = slow
        for connection, _ in greedy:
            connection.usage = rig.shared.turns.traffic.row("kafka", "FETCH", "User:a", "greedy")
            receive(connection, framed(b"h" * 8) * 10)
        before = 0.0
        while len(rig.held) < 400:
            assert rig.clock.monotonic() - before <= 3 * (turns.BUDGET_S + turns.TIME_SLICE_S)
            before = rig.clock.monotonic()
            is_asking = len(rig.held) > 200 and not other.has_responded
            if is_asking:
                receive(other, framed(b"request-1"))
            await asyncio.sleep(0)
            assert other.has_responded or not is_asking
        assert await read_frame(reader) == b"request-1"
        assert "for client 'greedy'" in rig.shared.turns.traffic.take_costliest()
        assert not rig.shared.turns.traffic.take_costliest()

    run(scenario)


@pytest.mark.parametrize("size", [10, 70_000])
@pytest.mark.parametrize("ending", ["plaintext", "tls", "tls with close_notify"])
def test_received_requests_start_after_the_peer_closes_and_leave_no_cycle(run, tmp_path, ending, size):
    ca, context = Authority(), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(*ca.issue(tmp_path, "CN=server", "localhost", usages=[SERVER]))
    context.num_tickets = 0  # closing with an unread ticket would reset the connection
    bodies = [b"h%03d" % number + bytes(size) for number in range(30)]

    def send_and_exit(address):
        sock = socket.create_connection(address)
        if ending != "plaintext":
            sock = ssl.create_default_context(cadata=ca.certificate).wrap_socket(
                sock, server_hostname="localhost"
            )
        with sock:
            sock.sendall(b"".join(map(framed, bodies)))
            if ending == "tls with close_notify":
                sock.unwrap()

    async def scenario(rig):
        rig.connection_type.next_allowed = NO_REQUEST
        tls = ListenerTls(mode=TlsMode.BOTH, context=context)
        await rig.server.start([Listener(name="both", host="127.0.0.1", port=0, tls=tls)])
        client = asyncio.ensure_future(asyncio.to_thread(send_and_exit, rig.server.addresses["both"]))
        await until(lambda: rig.held)
        connection = weakref.ref(rig.held[0][0].connection)
        for body in bodies:
            await until(lambda: rig.held or not rig.server.connections)
            await asyncio.sleep(0.001)
            assert rig.held[0][1] == body
            rig.held.pop()[0].respond_nothing()
        await client
        await until(lambda: connection() is None, "the connection is freed")
        assert rig.shared.budget.used_bytes == 0

    gc.disable()
    try:
        run(scenario, in_flight_max=4)
    finally:
        gc.enable()


def test_requests_of_a_closed_peer_have_a_deadline(run):
    async def scenario(rig):
        rig.connection_type.next_allowed = NO_REQUEST
        [(connection, _)] = await connected(rig, 1)
        receive(connection, framed(b"h" * 8) * 2)
        rig.clients[0][1].close()
        await until(lambda: connection.state is State.PEER_CLOSED)
        rig.seconds_pass(61)
        await until(lambda: connection.state is State.CLOSED)
        assert (connection.close_reason, len(rig.held), rig.shared.budget.used_bytes) == (
            "closed by the peer",
            1,
            0,
        )

    run(scenario)
