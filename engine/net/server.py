"""The listeners of one shard: accepts connections within the limits, closes idle ones, drains and closes."""

import asyncio
import contextlib
from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from functools import partial

from engine.net import conditions
from engine.net.acceptor import Acceptor, ListenerTls, system_reason
from engine.net.connection import ConnectionOwner, FrameConnection, protocol_for
from engine.net.shared import TICK_S, NetShared

BACKLOG = 4096
DRAIN_TIMEOUT_S = 5.0
"""Time that a connection closed by `end_plain` has to complete its requests."""
CHURN_WINDOW_S = 5
CHURN_PER_SECOND = 20
"""Connections that are both opened and closed at this rate are reported."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Listener:
    """An address to listen on. With port 0 the system chooses, and `Server.addresses` has the result."""

    name: str
    host: str
    port: int
    tls: ListenerTls = field(default_factory=ListenerTls)


ConnectionFactory = Callable[[str, NetShared, ConnectionOwner], FrameConnection]
"""A function that creates a connection for the named listener."""


class Server:
    """All listeners and connections of a shard. Loop thread only."""

    def __init__(self, shared: NetShared, factory: ConnectionFactory) -> None:
        self._shared = shared
        self.turns = shared.turns
        self._factory = factory
        self._acceptors: list[Acceptor] = []
        self._by_ip: Counter[str] = Counter()
        self._opened: Counter[str] = Counter()
        """Connections opened in the current `CHURN_WINDOW_S`, by address."""
        self._closed_count = 0
        self._connections_summary = ""
        """The result of `describe_connections` during this tick; refusals may be too frequent to compute it for each."""
        self._sweep_timer: asyncio.TimerHandle | None = None
        self._drained: asyncio.Event | None = None
        self.connections: set[FrameConnection] = set()
        self.addresses: dict[str, tuple[str, int]] = {}
        """Listener name → bound host and port."""
        self.refused_total = 0
        self._limits_seen = shared.limits

    async def start(self, listeners: Sequence[Listener]) -> None:
        """Open all `listeners` or none. Raises `OSError` naming the listener that failed."""
        try:
            for listener in listeners:
                await self._open(listener)
        except OSError:
            await self._stop_listening()
            raise
        self._schedule_sweep()

    async def drain(self, timeout_s: float) -> None:
        """Stop accepting connections, answer all requests in flight, then close; at most `timeout_s`."""
        await self._stop_listening()
        if self.connections:
            self._drained = asyncio.Event()
            for connection in tuple(self.connections):
                connection.drain()
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(timeout_s):
                    await self._drained.wait()
        await self.close()

    async def close(self) -> None:
        """Close listeners and connections now."""
        await self._stop_listening()
        if self._sweep_timer is not None:
            self._sweep_timer.cancel()
            self._sweep_timer = None
        for connection in tuple(self.connections):
            connection.abort()
        await asyncio.sleep(0)

    def hold(self, held: bool) -> None:  # noqa: FBT001  # on or off is all there is to say
        """Start or end a simulated network partition of all client connections (fault injection).

        No errors are signalled: requests stay unread, and responses stay queued, also on new connections.
        Traffic resumes afterwards, unless `NetLimits.stall_ms` has closed the connection.
        """
        self._shared.held = held
        for connection in tuple(self.connections):
            if held:
                connection.hold()
            else:
                connection.release()

    def end_plain(self) -> int:
        """Drain and close all plaintext connections, and return their number."""
        plaintext = [candidate for candidate in self.connections if not candidate.encrypted]
        for connection in plaintext:
            connection.drain("the listener requires TLS now")
            self._shared.loop.call_later(DRAIN_TIMEOUT_S, connection.abort)
        return len(plaintext)

    def describe_connections(self) -> str:
        """Return the number of connections and the address that has most of them, for messages."""
        text = f"{len(self.connections)} Kafka connections"
        for ip, count in self._by_ip.most_common(1):
            text += f" ({count} from {ip})"
        return text

    def describe_memory(self) -> str:
        """Return the client whose connections hold most of the memory budget, for messages."""
        by_client: Counter[str] = Counter()
        for connection in self.connections:
            if connection.memory_bytes:
                by_client[connection.describe()] += connection.memory_bytes
        text = "requests and responses"
        for client, size in by_client.most_common(1):
            text += f", of which {client} holds the most ({size / 2**20:.1f} MiB)"
        return text

    @property
    def memory_bytes(self) -> int:
        """The memory of all requests and unsent responses."""
        return self._shared.budget.used_bytes + self._shared.budget.incoming_bytes

    # `ConnectionOwner` callbacks.

    def admit(self, connection: FrameConnection) -> str | None:
        """Register a new connection, or return the limit that it exceeds."""
        limits = self._shared.limits
        if limits.connections_max is not None and len(self.connections) >= limits.connections_max:
            self.refused_total += 1
            self._connections_summary = self._connections_summary or self.describe_connections()
            conditions.CONNECTION_LIMIT.report(
                "", f"the broker has {self._connections_summary}, and the limit is {limits.connections_max}"
            )
            return f"connection limit reached ({limits.connections_max}, kafka_connections_max)"
        ip = connection.peer_host
        if limits.connections_per_ip_max is not None and self._by_ip[ip] >= limits.connections_per_ip_max:
            self.refused_total += 1
            conditions.ADDRESS_CONNECTION_LIMIT.report(
                ip,
                f"{ip} has {self._by_ip[ip]} connections, and the limit is {limits.connections_per_ip_max}",
            )
            return f"connection limit of its address reached ({limits.connections_per_ip_max}, kafka_connections_max_per_ip)"
        self._by_ip[ip] += 1
        self._opened[ip] += 1
        self.connections.add(connection)
        return None

    def forget(self, connection: FrameConnection) -> None:
        if connection not in self.connections:
            return
        self.connections.remove(connection)
        self._closed_count += 1
        ip = connection.peer_host
        self._by_ip[ip] -= 1
        if not self._by_ip[ip]:
            del self._by_ip[ip]
        if self._drained is not None and not self.connections:
            self._drained.set()

    async def _open(self, listener: Listener) -> None:
        def factory() -> asyncio.BaseProtocol:
            return protocol_for(self._shared.loop, self._factory(listener.name, self._shared, self))

        refused = partial(self._shared.close_log.closed, listener.name)
        acceptor = Acceptor(self._shared.loop, factory, listener.tls, refused, turns=self._shared.turns)
        try:
            self.addresses[listener.name] = await acceptor.listen(listener.host, listener.port, BACKLOG)
        except OSError as error:
            reason = system_reason(error)
            message = (
                f"listener {listener.name or 'plain'} cannot open {listener.host}:{listener.port}: {reason}"
            )
            raise OSError(error.errno, message) from error
        self._acceptors.append(acceptor)

    async def _stop_listening(self) -> None:
        acceptors, self._acceptors = self._acceptors, []
        for acceptor in acceptors:
            acceptor.close()

    def _schedule_sweep(self) -> None:
        self._sweep_timer = self._shared.loop.call_later(TICK_S, self._tick)

    def _tick(self) -> None:
        self._schedule_sweep()
        shared = self._shared
        shared.tick += 1
        shared.close_log.tick()
        for connection in tuple(self.connections):
            connection.check(shared.tick)
        self._update_conditions()

    def _update_conditions(self) -> None:
        shared = self._shared
        self._connections_summary = ""
        before, limits = self._limits_seen, shared.limits
        self._limits_seen = limits
        if limits.connections_max != before.connections_max:
            conditions.CONNECTION_LIMIT.clear()
        if limits.connections_per_ip_max != before.connections_per_ip_max:
            conditions.ADDRESS_CONNECTION_LIMIT.clear()
        if limits.request_bytes_max != before.request_bytes_max:
            conditions.REQUEST_TOO_LARGE.clear()
        if shared.budget.under_pressure:
            conditions.REQUEST_MEMORY_FULL.report(
                "",
                f"{self.describe_connections()} use {self.memory_bytes >> 20} of "
                f"{shared.budget.limit_bytes >> 20} MiB for {self.describe_memory()}",
            )
        if shared.tick % CHURN_WINDOW_S == 0:
            rate = min(self._opened.total(), self._closed_count) // CHURN_WINDOW_S
            if rate >= CHURN_PER_SECOND:
                busiest = self._opened.most_common(1)[0][0]
                conditions.CONNECTION_CHURN.report(
                    busiest, f"{rate} connections a second are opened and closed"
                )
            self._opened.clear()
            self._closed_count = 0
