"""Reads from several partitions round-robin, and waits for new records if there are none."""

import asyncio
from collections.abc import Collection, Iterable, Mapping
from contextlib import suppress
from typing import Any, NamedTuple, TypeAlias

from engine.client.errors import ClientError, ReadRefused
from engine.proxy.budget import Reservation
from engine.proxy.errors import BAD_PARAMETER, KAFKA_ERROR, ProxyError, kafka_error
from engine.proxy.ports import Client, Cluster, KafkaRequest, not_allowed
from engine.security.acls import Operation, Resource
from engine.wire.api_keys import ApiKey
from engine.wire.error_codes import ErrorCode
from engine.wire.records import Record

TopicPartition: TypeAlias = tuple[str, int]

EARLIEST, LATEST = -2, -1
"""The ListOffsets timestamps for the start and the end of a partition."""
LIST_OFFSETS = 5
READ_COMMITTED = 1
READ_TIMEOUT_MS = 10_000
LONG_POLL_PARTITIONS_MAX = 16
"""Maximum number of partitions to long-poll at once. With more, the reader polls all of them periodically."""
POLL_INTERVAL_MS, POLL_MS_PER_PARTITION = 250, 10
"""The minimum polling interval, and the interval per partition; each check costs the broker about 20 µs."""
FIRST_READ_BYTES = 256 << 10
"""Size of the first read from a partition, before it is known how much is available."""
WAIT_MS_MAX = 1_000
"""Maximum long-poll time, which bounds how long a remote leader keeps waiting after a cancellation."""


class Fetched(NamedTuple):
    """The records read from one partition."""

    tp: TopicPartition
    records: list[Record]


class Reader:
    """Reads from a set of partition positions. `read` returns the next positions, and the caller applies them."""

    def __init__(self, cluster: Cluster, client: Client, reset: int | None) -> None:
        """`reset` is the ListOffsets timestamp for a missing or out-of-range position; None makes the latter
        an error.
        """
        self._cluster = cluster
        self._client = client
        self._reset = reset
        self._rotation = 0
        self.positions: dict[TopicPartition, int | None] = {}
        """The next offset of each partition; None to use `reset`."""

    async def read(
        self, client: Client, reservation: Reservation, *, max_bytes: int, min_bytes: int, timeout_ms: int
    ) -> tuple[list[Fetched], dict[TopicPartition, int]]:
        """Return records and the positions after them; no records if none arrive within `timeout_ms`.

        Raises `ProxyError`, also if the client's authentication or permission is revoked during the wait.
        """
        loop = asyncio.get_running_loop()
        until = loop.time() + timeout_ms / 1000
        fetched: list[Fetched] = []
        after: dict[TopicPartition, int] = {}
        size = 0
        quotas = self._cluster.quotas
        while True:
            delay_s, allowed = quotas.read_allowance(self._client)
            if delay_s > 0:
                await asyncio.sleep(max(min(delay_s, until - loop.time()), 0))
                if loop.time() >= until:
                    return fetched, after
                continue
            max_bytes = min(max_bytes, size + allowed)
            for tp in self._rotated():
                offset = after.get(tp)
                if offset is None:
                    offset = await self._position(tp)
                records, after[tp] = await self._read_available(reservation, tp, offset, max_bytes - size)
                if records:
                    fetched.append(Fetched(tp, records))
                    read_bytes = _bytes(records)
                    quotas.charge_read(self._client, read_bytes)
                    size += read_bytes
                    if size >= max_bytes:
                        break
            self._check(client)  # after the read, so that no record written since a revocation is delivered
            left_s = until - loop.time()
            if size >= min(min_bytes, max_bytes) or (fetched and min_bytes <= 1) or left_s <= 0:
                return fetched, after
            await self._wait(after, left_s)

    def _check(self, client: Client) -> None:
        self._cluster.require_current_access()
        client.login.check()
        for topic in {tp[0] for tp in self.positions}:
            if not self._cluster.may(client, Operation.READ, Resource.TOPIC, topic):
                raise not_allowed(client, Operation.READ, topic)

    def _rotated(self) -> list[TopicPartition]:
        """Return all partitions, rotated on each call so that a busy one cannot starve the others."""
        topic_partitions = sorted(self.positions)
        if not topic_partitions:
            return []
        self._rotation = (self._rotation + 1) % len(topic_partitions)
        return topic_partitions[self._rotation :] + topic_partitions[: self._rotation]

    async def _position(self, tp: TopicPartition) -> int:
        offset = self.positions[tp]
        if offset is None:
            reset = EARLIEST if self._reset is None else self._reset
            offset = self.positions[tp] = await offset_at(self._cluster, self._client, tp, reset)
        return offset

    async def _read_available(
        self, reservation: Reservation, tp: TopicPartition, offset: int, max_bytes: int
    ) -> tuple[list[Record], int]:
        """Return the available records and the next offset. Reads beyond `FIRST_READ_BYTES` only if the budget allows."""
        records, next_offset, at_end = await self._read(tp, offset, min(max_bytes, FIRST_READ_BYTES))
        size = _bytes(records)
        reservation.add(size)
        rest = max_bytes - size
        if not at_end and rest > 0 and size >= FIRST_READ_BYTES and reservation.has_capacity:
            with reservation.reserved(rest):
                more, next_offset, _ = await self._read(tp, next_offset, rest)
            reservation.keep(_bytes(more))
            records = records + more
        return records, next_offset

    async def _read(self, tp: TopicPartition, offset: int, max_bytes: int) -> tuple[list[Record], int, bool]:
        """Return (records, next offset, whether the end was reached)."""
        try:
            records, next_offset, end = await self._cluster.read(
                *tp, offset, max_bytes=max(max_bytes, 1), wait_ms=0, timeout_ms=READ_TIMEOUT_MS
            )
        except ReadRefused as error:
            if error.code is not ErrorCode.OFFSET_OUT_OF_RANGE or self._reset is None:
                raise read_failed(error, tp) from None
            return [], await offset_at(self._cluster, self._client, tp, self._reset), True
        except ClientError as error:
            raise read_failed(error, tp) from None
        return records, next_offset, next_offset >= end

    async def _wait(self, after: Mapping[TopicPartition, int], left_s: float) -> None:
        """Wait until a partition may have new records, for at most `left_s`."""
        topic_partitions = self._rotated()
        waited = topic_partitions[:LONG_POLL_PARTITIONS_MAX]
        wait_ms = WAIT_MS_MAX
        if len(waited) < len(topic_partitions):
            wait_ms = min(max(POLL_INTERVAL_MS, POLL_MS_PER_PARTITION * len(topic_partitions)), WAIT_MS_MAX)
        wait_ms = max(int(min(left_s * 1000, wait_ms)), 1)
        if not waited:
            await asyncio.sleep(min(left_s, POLL_INTERVAL_MS / 1000))
            return
        tasks = [
            asyncio.ensure_future(
                self._cluster.read(*tp, after[tp], max_bytes=1, wait_ms=wait_ms, timeout_ms=wait_ms)
            )
            for tp in waited
        ]
        try:
            await asyncio.wait(tasks, timeout=left_s, return_when=asyncio.FIRST_COMPLETED)
        finally:
            await cancel_reads(tasks)


def _bytes(records: Iterable[Record]) -> int:
    return sum(len(record.key or b"") + len(record.value or b"") for record in records)


async def cancel_reads(tasks: Collection[asyncio.Future[Any]]) -> None:
    """Cancel the tasks and wait for them."""
    for task in tasks:
        task.cancel()
    for task in tasks:
        with suppress(asyncio.CancelledError, ClientError):
            await task


def read_failed(error: ClientError, tp: TopicPartition) -> ProxyError:
    """Convert a read error to a `ProxyError`."""
    mapped = kafka_error(error.code, f"cannot read {tp[0]}-{tp[1]}")
    return ProxyError(mapped.code, str(error) if mapped.code == BAD_PARAMETER else mapped.message)


async def offset_at(cluster: Cluster, client: Client, tp: TopicPartition, time_ms: int) -> int:
    """Look up the offset for a timestamp, `EARLIEST` or `LATEST`; the end offset if none matches. Raises
    `ProxyError`.
    """
    for timestamp in (time_ms, LATEST):
        partition = {"partition_index": tp[1], "current_leader_epoch": -1, "timestamp": timestamp}
        body = {
            "replica_id": -1,
            "isolation_level": READ_COMMITTED,
            "topics": [{"name": tp[0], "partitions": [partition]}],
        }
        request = KafkaRequest(ApiKey.LIST_OFFSETS, LIST_OFFSETS, body)
        response = await cluster.send_to_leader(client, *tp, request, timeout_ms=READ_TIMEOUT_MS)
        listed = response.topics[0].partitions[0]
        if listed.error_code:
            code = ErrorCode.of(listed.error_code)
            raise kafka_error(code, f"{client.name} cannot list offsets of {tp[0]}-{tp[1]}")
        if listed.offset >= 0:
            return int(listed.offset)
    raise ProxyError(KAFKA_ERROR, f"{tp[0]}-{tp[1]} has no end offset")


def partition_entries(topics: Iterable[Any]) -> Iterable[tuple[TopicPartition, Any]]:
    """Yield ((topic, partition), entry) for each partition of a response that is grouped by topic."""
    for topic in topics:
        for partition in topic.partitions:
            yield (topic.name, partition.partition_index), partition
