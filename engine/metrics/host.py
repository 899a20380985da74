"""Collects the metrics of all shards of a host for one scrape.

Each shard renders its own series and serves them on an abstract Unix socket, to processes of the same user only. This
needs no certificates and no working cluster, and the collecting shard only concatenates text.
"""

import asyncio
import logging
import os
import socket
import struct
from collections.abc import Awaitable, Callable, Iterable, Sequence
from contextlib import closing, suppress
from typing import Literal, TypeAlias

from msgspec import DecodeError, msgpack

from engine.base.tasks import TaskSet
from engine.metrics.exposition import Sections, join_sections, render_sections
from engine.metrics.family import Family, shard_status

logger = logging.getLogger(__name__)

Prefix: TypeAlias = Literal["redpanda", "vectorized"]
"""Identifies an endpoint by the prefix of its metric names."""

RESPONSE_S = 5.0
"""Half of Prometheus' default scrape timeout."""
HOST_FAMILIES = frozenset(
    {
        "redpanda_application_build",
        "redpanda_cluster_view_current",
        "redpanda_kafka_partitions",
        "redpanda_kafka_replicas",
        "redpanda_storage_disk_free_bytes",
        "redpanda_storage_disk_free_space_alert",
        "redpanda_storage_disk_total_bytes",
    }
)
"""Families that describe the machine or the cluster. They appear once, without a `shard` label."""
_PREFIXES: tuple[Prefix, ...] = ("redpanda", "vectorized")
_SIZE = struct.Struct(">Q")
_CREDENTIALS = struct.Struct("iII")


class HostMetrics:
    """Serves this shard's series to the other shards, and collects theirs. Loop thread only."""

    def __init__(
        self,
        sample: Callable[[Prefix], Awaitable[list[Family]]],
        *,
        host: str,
        index: int,
        shards: Sequence[int],
        bytes_max: int,
    ) -> None:
        """`host` is unique on the machine. `bytes_max` bounds the text collected from other shards in one scrape."""
        self.is_first = index == shards[0]
        self._sample = sample
        self._host = host
        self._index = index
        self._others = [each for each in shards if each != index]
        self._bytes_max = bytes_max
        self._server: asyncio.Server | None = None
        self._tasks = TaskSet()

    async def start(self) -> None:
        """Listen for the other shards. A failure does not stop the broker."""
        try:
            self._server = await asyncio.start_unix_server(self._accept, self._address(self._index))
        except OSError as error:
            logger.error("the metrics of this host will omit this shard: %s", error)

    async def close(self) -> None:
        if self._server is not None:
            self._server.close()
        await self._tasks.stop()

    async def scrape(self, prefix: Prefix) -> bytes:
        """Return the series of all shards that respond in time."""
        remaining = self._bytes_max

        def reserve(size: int) -> bool:
            nonlocal remaining
            if size > remaining:
                return False
            remaining -= size
            return True

        own, others = await asyncio.gather(
            self._own(prefix),
            asyncio.gather(*(self._fetch(index, prefix, reserve) for index in self._others)),
        )
        missing = {index: False for index, each in zip(self._others, others, strict=True) if not each}
        down = await render_sections([shard_status(missing)] if prefix == "redpanda" else [], prefix=prefix)
        return join_sections([*own, *others, down])

    async def _own(self, prefix: Prefix) -> list[Sections]:
        families = await self._sample(prefix)
        shared = await render_sections(
            (each for each in families if each.name in HOST_FAMILIES), prefix=prefix
        )
        return [shared, await self._labelled(families, prefix)]

    async def _labelled(self, families: Iterable[Family], prefix: Prefix) -> Sections:
        own = (each for each in families if each.name not in HOST_FAMILIES)
        return await render_sections(own, prefix=prefix, shard=self._index)

    async def _fetch(self, index: int, prefix: Prefix, reserve: Callable[[int], bool]) -> Sections:
        try:
            async with asyncio.timeout(RESPONSE_S):
                reader, writer = await asyncio.open_unix_connection(sock=_connect(self._address(index)))
                with closing(writer):
                    _require_same_user(writer)
                    writer.write(bytes([_PREFIXES.index(prefix)]))
                    (size,) = _SIZE.unpack(await reader.readexactly(_SIZE.size))
                    if reserve(size):
                        return msgpack.decode(await reader.readexactly(size), type=Sections)
            logger.warning("the metrics of shard %d do not fit in memory: set aggregate_metrics", index)
        except (OSError, EOFError, DecodeError) as error:
            logger.debug("shard %d did not return its metrics: %r", index, error)
        return {}

    def _accept(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._tasks.spawn(self._respond(reader, writer))

    async def _respond(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            with suppress(OSError, EOFError):  # the collecting shard reports this one as down
                _require_same_user(writer)
                async with asyncio.timeout(RESPONSE_S):
                    prefix = _PREFIXES[ord(await reader.readexactly(1))]
                    body = msgpack.encode(await self._labelled(await self._sample(prefix), prefix))
                    if not writer.is_closing():
                        writer.writelines((_SIZE.pack(len(body)), body))
                        await reader.read(1)  # the peer closes when it has read everything
        finally:
            writer.transport.abort()

    def _address(self, index: int) -> str:
        return f"\0rpk-metrics-{self._host}-{index}"


def _connect(address: str) -> socket.socket:
    """Connect without waiting; uvloop cannot connect to an abstract address itself. Raises OSError."""
    connection = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM | socket.SOCK_NONBLOCK)
    try:
        connection.connect(address)
    except OSError:
        connection.close()
        raise
    return connection


def _require_same_user(writer: asyncio.StreamWriter) -> None:
    """Raise PermissionError for another user's process: an abstract socket has no file permissions."""
    peer = writer.get_extra_info("socket").getsockopt(
        socket.SOL_SOCKET, socket.SO_PEERCRED, _CREDENTIALS.size
    )
    if _CREDENTIALS.unpack(peer)[1] != os.geteuid():
        raise PermissionError("the peer belongs to another user")
