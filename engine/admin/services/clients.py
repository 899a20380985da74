"""The clients of this broker's Kafka API, and the traffic of all its APIs."""

import asyncio
import time
from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING, NamedTuple

from engine.base.bounded import BoundedDict
from engine.kafka.connection import KafkaConnection
from engine.kafka.traffic import Statistics
from engine.security.session import ANONYMOUS

if TYPE_CHECKING:
    from engine.kafka.context import Services
    from engine.net.server import Server

CONNECTIONS_PER_YIELD = 1_000
"""Connections examined before yielding to the event loop."""
DISCONNECTED_MAX = 1_000
"""Maximum number of disconnected `ClientView`s to remember; the oldest are evicted."""
DISCONNECTED_RETENTION_S = 3600.0
STATISTICS = ("request_count", "produce_bytes", "produce_batch_count", "fetch_bytes")
"""The fields of Redpanda's `recent_request_statistics`."""
_ROW_FIELDS = (
    "host",
    "software",
    "connection_count",
    *STATISTICS,
    "request_bytes",
    "response_bytes",
    "record_count",
    "empty_fetch_count",
    "refetch_bytes",
    "rewind_count",
)


class ClientView(NamedTuple):
    """The attributes by which Kafka connections are grouped."""

    listener: str
    principal: str
    """Such as ``User:alice``; ``User:ANONYMOUS`` without authentication."""
    mechanism: str
    """The authentication mechanism, or empty."""
    tls: bool
    host: str
    client_id: str
    software: str
    """The client library and its version, if reported."""


class KafkaClients:
    """Tracks connected clients and, because some connect only briefly, those of the last hour."""

    def __init__(self, server: Server, services: Services) -> None:
        self._server = server
        self._table = server.turns.traffic
        self._closed: dict[ClientView, tuple[float, list[Statistics]]] = BoundedDict(DISCONNECTED_MAX)
        """Monotonic time of each `ClientView`'s last disconnect, oldest first, and its closed connections' requests."""
        services.connection_lost = self._disconnected

    async def connected(self) -> Sequence[tuple[ClientView, int, int, dict[str, int]]]:
        """Return each `ClientView` with its connection count, the seconds since it disconnected if that is 0, and
        its recent requests.
        """
        counts: Counter[ClientView] = Counter()
        # Copied first, so that a connection that closes meanwhile is not counted twice.
        periods = defaultdict(list, {client: list(closed) for client, (_, closed) in self._closed.items()})
        for at, connection in enumerate(tuple(self._server.connections), start=1):
            if isinstance(connection, KafkaConnection) and _is_admitted(connection) and not connection.closed:
                client = _view(connection)
                counts[client] += 1
                periods[client] += connection.traffic.periods
            if not at % CONNECTIONS_PER_YIELD:
                await asyncio.sleep(0)
        now = time.monotonic()
        disconnected = [
            (client, 0, int(now - disconnected_s))
            for client, (disconnected_s, _) in self._closed.items()
            if client not in counts and now - disconnected_s < DISCONNECTED_RETENTION_S
        ]
        connected = [(client, connections, 0) for client, connections in sorted(counts.items())]
        listed = []
        for at, (client, connections, seconds) in enumerate(connected + disconnected, start=1):
            total = _sum(self._recent(periods[client]))
            listed.append((client, connections, seconds, {name: getattr(total, name) for name in STATISTICS}))
            if not at % CONNECTIONS_PER_YIELD:
                await asyncio.sleep(0)
        return listed

    def traffic(self) -> dict[str, object]:
        """Return the traffic table. Durations are at least a second, because readers divide by them."""
        now = self._table.now()
        rows = [
            {
                "service": service,
                "api": api,
                "principal": principal,
                "client_id": client_id,
                **{name: getattr(usage, name) for name in _ROW_FIELDS},
                "loop_seconds": round(usage.loop_seconds, 6),
                "active_seconds": round(max(now - usage.first_s, 1.0), 3),
            }
            for (service, api, principal, client_id), usage in self._table.recent(now)
        ]
        return {"window_seconds": round(max(self._table.window_seconds(now), 1.0), 3), "rows": rows}

    def _recent(self, periods: Iterable[Statistics]) -> list[Statistics]:
        now = self._table.now()
        return [each for each in periods if self._table.is_recent(each.ends_s, now)]

    def _disconnected(self, connection: KafkaConnection) -> None:
        if not _is_admitted(connection) or not connection.has_responded:
            return
        client = _view(connection)
        _, earlier = self._closed.pop(client, (0.0, []))
        by_end = {each.ends_s: each for each in earlier}
        for each in connection.traffic.periods:
            by_end[each.ends_s] = (
                _sum((by_end[each.ends_s], each), each.ends_s) if each.ends_s in by_end else each
            )
        self._closed[client] = (time.monotonic(), self._recent(by_end.values()))


def _sum(periods: Iterable[Statistics], ends_s: float = 0.0) -> Statistics:
    total = Statistics(ends_s)
    for each in periods:
        total.request_count += each.request_count
        total.produce_bytes += each.produce_bytes
        total.produce_batch_count += each.produce_batch_count
        total.fetch_bytes += each.fetch_bytes
    return total


def _is_admitted(connection: KafkaConnection) -> bool:
    """Return whether the connection is authenticated or does not need to be."""
    return not connection.login_required


def _view(connection: KafkaConnection) -> ClientView:
    session, login = connection.session, connection.login
    mechanism = "" if login is None else login.mechanism
    if login is None and session.principal != ANONYMOUS:
        mechanism = "mTLS"
    return ClientView(
        listener=session.listener,
        principal=str(session.principal),
        mechanism=mechanism,
        tls=session.tls,
        host=session.host,
        client_id=session.client_id,
        software=f"{session.software_name} {session.software_version}".strip(),
    )
