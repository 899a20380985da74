"""A consumer instance created over HTTP: its group membership and fetch positions."""

import asyncio
from collections.abc import AsyncIterator, Collection, Mapping, Sequence
from contextlib import asynccontextmanager, suppress
from typing import TYPE_CHECKING, Any, NamedTuple
from uuid import UUID

from engine.proxy.errors import (
    BAD_PARAMETER,
    CONSUMER_UNKNOWN,
    KAFKA_RETRIABLE,
    PARTITION_UNKNOWN,
    ProxyError,
    kafka_error,
)
from engine.proxy.membership import NO_GENERATION, Membership
from engine.proxy.patterns import TopicPattern
from engine.proxy.ports import Client, Cluster, KafkaRequest
from engine.proxy.reading import (
    EARLIEST,
    LATEST,
    Fetched,
    Reader,
    TopicPartition,
    offset_at,
    partition_entries,
)
from engine.security.acls import Operation
from engine.wire.api_keys import ApiKey
from engine.wire.error_codes import ErrorCode

if TYPE_CHECKING:
    from engine.config.proxy_config import ProxyClientConfig
    from engine.proxy.budget import Reservation
    from engine.proxy.records import Format

COMMIT, FETCH = 7, 5
"""Versions of OffsetCommit and OffsetFetch."""
REQUEST_TIMEOUT_MS = 10_000
JOIN_WAIT_S = 10.0
"""How long subscribing waits for the rebalance; after that the consumer joins in the background."""
REBALANCE_CHECK_MS = 1_000
IDLE_AFTER_S = 15.0
"""After this long without a request, a consumer heartbeats as rarely as its timeouts allow."""


class Committed(NamedTuple):
    """A group's committed offset for one partition."""

    tp: TopicPartition
    offset: int
    metadata: str


class Options(NamedTuple):
    """The options that a client sets when it creates a consumer."""

    format: Format | None
    """The record format for requests that accept any."""
    reset: int
    """The position to use without a committed offset: `EARLIEST` or `LATEST`."""
    auto_commit: bool
    """Whether each poll commits the offsets of the records delivered before."""
    min_bytes: int
    request_timeout_ms: int


class Consumer:
    """A consumer that subscribes through a classic group or is assigned partitions manually. Loop thread only."""

    def __init__(
        self, cluster: Cluster, client: Client, group: str, options: Options, settings: ProxyClientConfig
    ) -> None:
        loop = asyncio.get_running_loop()
        self._cluster = cluster
        self.client = client
        self.group = group
        self.options = options
        self._settings = settings
        self._time = loop.time
        self.reading = asyncio.Lock()
        """Held from a read until `move`, because concurrent polls would return the same records."""
        self._reader = Reader(cluster, client, options.reset)
        self._positions_epoch: tuple[int, int] = (0, NO_GENERATION)
        """The (incarnation, generation) of the membership that the reader's positions belong to."""
        self._assigned: frozenset[TopicPartition] = frozenset()
        """Manually assigned partitions."""
        self._pattern: TopicPattern | None = None
        self._uncommitted: set[TopicPartition] = set()
        """Partitions with delivered but uncommitted records."""
        self._topic_ids: dict[TopicPartition, UUID | None] = {}
        """The topic id that each position refers to."""
        self.used_at = loop.time()
        self.requests_in_flight = 0
        """Requests in flight; the consumer is not idle while there are any."""
        self._is_closed = False
        self._member = Membership(
            cluster,
            client,
            group,
            session_ms=settings.consumer_session_timeout_ms,
            rebalance_ms=settings.consumer_rebalance_timeout_ms,
            heartbeat_s=self._heartbeat_s,
        )

    def _heartbeat_s(self) -> float:
        settings = self._settings
        seconds = settings.consumer_heartbeat_interval_ms / 1000
        if self.requests_in_flight or self._time() - self.used_at < IDLE_AFTER_S:
            return seconds
        slowest = min(settings.consumer_session_timeout_ms / 3, settings.consumer_rebalance_timeout_ms / 3)
        return max(seconds, slowest / 1000)

    @property
    def topics(self) -> Sequence[str]:
        """The subscribed topics."""
        return sorted(self._member.topics)

    @property
    def assigned(self) -> Sequence[TopicPartition]:
        """The manually assigned partitions."""
        return sorted(self._assigned)

    async def subscribe(self, topics: Collection[str]) -> None:
        """Subscribe to `topics`, or leave the group if there are none. Raises `ProxyError` if joining fails."""
        async with self.reading:
            self._assigned, self._pattern = frozenset(), None
            if topics:
                self._member.subscribe(frozenset(topics))
                await self._member.joined(JOIN_WAIT_S)
            else:
                await self._member.leave()
                self._reader.positions = {}

    async def subscribe_pattern(self, expression: str) -> None:
        """Subscribe to the matching topics, including those created later. Raises `ProxyError`."""
        pattern = TopicPattern(self._cluster, self.client, expression)
        await pattern.check()
        async with self.reading:
            topics = await pattern.topics()
            self._check_open()
            self._assigned, self._pattern = frozenset(), pattern
            self._member.subscribe(topics)
            await self._member.joined(JOIN_WAIT_S)

    async def _refresh_pattern(self) -> None:
        """Rejoin the group if other topics match now. As in Kafka's consumer, this happens during a poll."""
        if self._pattern is not None:
            topics = await self._pattern.topics()
            self._check_open()
            if topics != self._member.topics:
                self._member.subscribe(topics)

    def _check_open(self) -> None:
        if self._is_closed:
            raise ProxyError(CONSUMER_UNKNOWN, "the consumer instance was deleted; create it again")

    @property
    def _is_subscribed(self) -> bool:
        return self._pattern is not None or bool(self._member.topics)

    async def assign(self, topic_partitions: Collection[TopicPartition]) -> None:
        """Leave the group and assign these partitions manually."""
        async with self.reading:
            await self._member.leave()
            self._assigned, self._pattern = frozenset(topic_partitions), None
            self._reader.positions = {}
            await self._init_positions(self._assigned)

    async def close(self) -> None:
        """Auto-commit if enabled, and leave the group. Polls in flight fail."""
        self._is_closed = True
        if self.options.auto_commit and self._uncommitted and not self.client.login.revocation():
            with suppress(ProxyError):  # the next owner receives these records again
                await self._commit_positions()
        await self._member.leave()

    # ---- reading

    @asynccontextmanager
    async def poll_lock(self, timeout_s: float) -> AsyncIterator[float | None]:
        """Serialize polls. Yields the remaining seconds, or None if the lock was not acquired in time."""
        until = self._time() + timeout_s
        try:
            async with asyncio.timeout_at(until):
                await self.reading.acquire()
        except TimeoutError:
            yield None
            return
        try:
            yield max(until - self._time(), 0)
        finally:
            self.reading.release()

    async def read(
        self, client: Client, reservation: Reservation, *, max_bytes: int, timeout_ms: int
    ) -> tuple[list[Fetched], Mapping[TopicPartition, int]]:
        """Poll for records; also return the positions to pass to `move` after delivery. Raises `ProxyError`."""
        until = self._time() + timeout_ms / 1000
        min_bytes = self.options.min_bytes
        if self.options.auto_commit and self._uncommitted:
            await self._commit_positions()
        epoch = None
        while True:
            await self._refresh_pattern()
            if not await self._await_assignment(until - self._time()):
                return [], {}
            await self._init_positions(self._recreated())
            if epoch != self._positions_epoch:
                for topic in sorted({tp[0] for tp in self._reader.positions}):
                    await self._cluster.open_topic(client, Operation.READ, topic)
            epoch = self._positions_epoch
            left_ms = max(int((until - self._time()) * 1000), 0)
            # Wait in short steps, because a rebalance may revoke the partitions.
            wait_ms = left_ms if min_bytes > 1 else min(left_ms, REBALANCE_CHECK_MS)
            fetched, after = await self._reader.read(
                client, reservation, max_bytes=max_bytes, min_bytes=min_bytes, timeout_ms=wait_ms
            )
            is_current = (bool(self._assigned) or epoch == self._current_epoch()) and not self._recreated()
            if is_current and (fetched or wait_ms == left_ms):
                return fetched, after
            if is_current:
                self.move(after)  # skip offsets without records
            elif self._time() >= until:
                return [], {}

    def move(self, after: Mapping[TopicPartition, int]) -> None:
        """Advance the positions after the records before these offsets were delivered."""
        for tp, offset in after.items():
            if tp in self._reader.positions:
                if self._reader.positions[tp] != offset:
                    self._uncommitted.add(tp)
                self._reader.positions[tp] = offset

    def _current_epoch(self) -> tuple[int, int]:
        return self._member.incarnation, self._member.generation

    async def _await_assignment(self, timeout_s: float) -> bool:
        """Wait for the assignment and initialize its positions; return False if the rebalance did not finish
        in time.
        """
        self._check_open()
        if self._assigned:
            return True
        if not self._is_subscribed:
            raise ProxyError(BAD_PARAMETER, "the consumer is not subscribed to anything")
        if not await self._member.joined(max(timeout_s, 0)):
            return False
        current = self._current_epoch()
        if current != self._positions_epoch:
            partitions, incarnation = self._member.partitions, self._member.incarnation
            is_same_incarnation = incarnation == self._positions_epoch[0]
            known = self._reader.positions if is_same_incarnation else {}
            self._reader.positions = {tp: offset for tp, offset in known.items() if tp in partitions}
            self._uncommitted &= self._reader.positions.keys()
            await self._init_positions(partitions - self._reader.positions.keys())
            self._positions_epoch = current
        return True

    async def _init_positions(self, topic_partitions: Collection[TopicPartition]) -> None:
        """Set the positions of these partitions to the group's committed offsets."""
        if topic_partitions:
            topic_ids = {tp: self._cluster.topic_id(tp[0]) for tp in topic_partitions}
            offsets = {each.tp: each.offset for each in await self.committed(topic_partitions)}
            for tp in topic_partitions:
                offset = offsets.get(tp, -1)
                self._reader.positions[tp] = None if offset < 0 else offset
            self._uncommitted.difference_update(topic_partitions)
            topic_ids = self._topic_ids | topic_ids
            self._topic_ids = {tp: topic_ids.get(tp) for tp in self._reader.positions}

    def _recreated(self) -> set[TopicPartition]:
        """Return the partitions whose topic was deleted and recreated since their position was set."""
        return {
            tp
            for tp in self._reader.positions
            if self._cluster.topic_id(tp[0]) not in (None, self._topic_ids.get(tp))
        }

    # ---- positions

    async def seek(self, positions: Mapping[TopicPartition, int]) -> None:
        """Set the positions to these offsets, which may be `EARLIEST` or `LATEST`."""
        await self._await_assignment(JOIN_WAIT_S)
        await self._init_positions(self._recreated())
        for tp, offset in positions.items():
            if tp not in self._reader.positions:
                raise ProxyError(PARTITION_UNKNOWN, f"the consumer is not assigned {tp[0]}-{tp[1]}")
            if offset in (EARLIEST, LATEST):
                self._reader.positions[tp] = await offset_at(self._cluster, self.client, tp, offset)
            else:
                self._reader.positions[tp] = offset

    async def committed(self, topic_partitions: Collection[TopicPartition]) -> list[Committed]:
        """Fetch the group's committed offsets; -1 where there is none. Raises `ProxyError`."""
        by_topic: dict[str, list[int]] = {}
        for topic, partition in topic_partitions:
            by_topic.setdefault(topic, []).append(partition)
        topics = [{"name": topic, "partition_indexes": numbers} for topic, numbers in by_topic.items()]
        response = await self._send_to_coordinator(ApiKey.OFFSET_FETCH, FETCH, {"topics": topics})
        self._check(response.error_code, "read the offsets of")
        offsets = []
        for tp, partition in partition_entries(response.topics):
            self._check(partition.error_code, f"read the offset of {tp[0]}-{tp[1]} in")
            offsets.append(Committed(tp, partition.committed_offset, partition.metadata or ""))
        return offsets

    async def commit(self, offsets: Sequence[Committed] | None) -> None:
        """Commit `offsets`, or the current positions if None. Raises `ProxyError`."""
        if offsets is None:
            await self._commit_positions()
        elif offsets:
            await self._commit(offsets)

    async def _commit_positions(self) -> None:
        positions = self._reader.positions
        read = [
            Committed(tp, offset, "")
            for tp in self._uncommitted - self._recreated()
            if (offset := positions.get(tp)) is not None
        ]
        if read:
            await self._commit(read)
        self._uncommitted.clear()

    async def _commit(self, offsets: Sequence[Committed]) -> None:
        by_topic: dict[str, list[dict[str, object]]] = {}
        for (topic, partition), offset, metadata in offsets:
            entry = {
                "partition_index": partition,
                "committed_offset": offset,
                "committed_leader_epoch": -1,
                "committed_metadata": metadata,
            }
            by_topic.setdefault(topic, []).append(entry)
        is_member = not self._assigned and self._member.generation != NO_GENERATION
        if not is_member and self._is_subscribed:
            raise ProxyError(KAFKA_RETRIABLE, f"the group {self.group} is rebalancing: commit again")
        body = {
            "generation_id_or_member_epoch": self._member.generation if is_member else -1,
            "member_id": self._member.member_id if is_member else "",
            "group_instance_id": None,
            "topics": [{"name": topic, "partitions": entries} for topic, entries in by_topic.items()],
        }
        response = await self._send_to_coordinator(ApiKey.OFFSET_COMMIT, COMMIT, body)
        for tp, partition in partition_entries(response.topics):
            self._check(partition.error_code, f"commit an offset of {tp[0]}-{tp[1]} for")

    def _check(self, number: int, action: str) -> None:
        if number:
            code = ErrorCode.of(number)
            raise kafka_error(code, f"{self.client.name} cannot {action} the group {self.group}")

    async def _send_to_coordinator(self, key: ApiKey, version: int, body: Mapping[str, object]) -> Any:  # noqa: ANN401  # a decoded response
        request = KafkaRequest(key, version, {"group_id": self.group, **body})
        return await self._cluster.send_to_coordinator(
            self.client, self.group, request, timeout_ms=REQUEST_TIMEOUT_MS
        )
