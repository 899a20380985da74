"""The clients of this broker's Kafka API."""

import asyncio
import time
from collections import Counter
from collections.abc import Sequence
from typing import TYPE_CHECKING, NamedTuple

from engine.base.bounded import BoundedDict
from engine.kafka.connection import KafkaConnection
from engine.security.session import ANONYMOUS

if TYPE_CHECKING:
    from engine.kafka.context import Services
    from engine.net.server import Server

CONNECTIONS_PER_YIELD = 1_000
"""Connections examined before yielding to the event loop."""
DISCONNECTED_MAX = 1_000
"""Maximum number of disconnected `ClientView`s to remember; the oldest are evicted."""
DISCONNECTED_RETENTION_S = 3600.0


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

    def __init__(self, server: "Server", services: "Services") -> None:
        self._server = server
        self._disconnected_at: dict[ClientView, float] = BoundedDict(DISCONNECTED_MAX)
        """Monotonic time of the last disconnect of each `ClientView`, oldest first."""
        services.connection_lost = self._disconnected

    async def connected(self) -> Sequence[tuple[ClientView, int, int]]:
        """Return each `ClientView` with its connection count and, if that is 0, the seconds since it disconnected."""
        counts: Counter[ClientView] = Counter()
        for at, connection in enumerate(tuple(self._server.connections), start=1):
            if isinstance(connection, KafkaConnection) and _is_admitted(connection) and not connection.closed:
                counts[_view(connection)] += 1
            if not at % CONNECTIONS_PER_YIELD:
                await asyncio.sleep(0)
        now = time.monotonic()
        disconnected = [
            (client, 0, int(now - disconnected_s))
            for client, disconnected_s in self._disconnected_at.items()
            if client not in counts and now - disconnected_s < DISCONNECTED_RETENTION_S
        ]
        return [*((client, connections, 0) for client, connections in sorted(counts.items())), *disconnected]

    def _disconnected(self, connection: KafkaConnection) -> None:
        if not _is_admitted(connection) or not connection.has_responded:
            return
        client = _view(connection)
        self._disconnected_at.pop(client, None)
        self._disconnected_at[client] = time.monotonic()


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
