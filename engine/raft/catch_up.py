"""Reads batches from the log for followers that are far behind: in a thread, throttled, one group after the other.

Live followers are served from memory, so a follower that catches up does not slow them down. Damaged data is never sent: checksums
are verified, and offsets and terms, which they do not cover, are compared with the group's log.
"""

import asyncio
import logging
from collections import deque
from functools import partial
from typing import TYPE_CHECKING

from engine.base.os_conditions import report_cause
from engine.raft.batches import Buffer, split, starting_at
from engine.raft.entries import Run
from engine.raft.log_start import read_from
from engine.raft.ready import ReadRequest
from engine.storage.errors import CorruptFile, OffsetOutOfRange, StorageError
from engine.storage.read_plan import LogRead
from engine.wire.batch_header import parse_header
from engine.wire.empty_batches import empty_batches

if TYPE_CHECKING:
    from engine.raft.interfaces import ReadingGroup
    from engine.storage.log import Log
    from engine.storage.storage import Storage

logger = logging.getLogger("engine.raft")


class Recovery:
    """The throttled log reader for a shard's lagging followers. Loop thread only; reads run on the storage's
    reader threads.
    """

    def __init__(
        self,
        storage: Storage,
        loop: asyncio.AbstractEventLoop,
        *,
        bytes_per_second: int,
        reads_max: int,
    ) -> None:
        self._bytes_per_second = bytes_per_second
        self.read_bytes = 0
        """Bytes read for followers since the start."""
        self._storage = storage
        self._loop = loop
        self._reads_max = reads_max
        self._waiting: deque[tuple[ReadingGroup, ReadRequest]] = deque()
        self._tasks: set[asyncio.Task[None]] = set()
        self._throttled_until = 0.0
        self._timer: asyncio.TimerHandle | None = None
        self._closed = False

    def __len__(self) -> int:
        """Queued requests: at most one for each group and follower."""
        return len(self._waiting)

    @property
    def bytes_per_second(self) -> int:
        """The rate limit; a change applies to the current delay too."""
        return self._bytes_per_second

    @bytes_per_second.setter
    def bytes_per_second(self, rate: int) -> None:
        now = self._loop.time()
        self._throttled_until = now + max(self._throttled_until - now, 0.0) * self._bytes_per_second / rate
        self._bytes_per_second = rate
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
            self._schedule_next_read()

    @property
    def is_throttled(self) -> bool:
        """Whether a queued read is waiting for the rate limit."""
        return bool(self._waiting) and self._throttled_until > self._loop.time()

    def request(self, group: ReadingGroup, request: ReadRequest) -> None:
        """Queue `request`; the result goes to `Group.read_done`."""
        self._waiting.append((group, request))
        self._schedule_next_read()

    async def close(self) -> None:
        """Drop queued requests, complete reads in progress."""
        self._closed = True
        self._waiting.clear()
        if self._timer is not None:
            self._timer.cancel()
        if self._tasks:
            await asyncio.wait(self._tasks)

    def _schedule_next_read(self) -> None:
        if self._timer is None and not self._closed and len(self._tasks) < self._reads_max and self._waiting:
            delay = max(self._throttled_until - self._loop.time(), 0.0)
            self._timer = self._loop.call_later(delay, self._start_next_read)

    def _start_next_read(self) -> None:
        self._timer = None
        if self._waiting and len(self._tasks) < self._reads_max:
            group, request = self._waiting.popleft()
            cached = group.recent.from_offset(request.offset, request.upto, request.bytes_max)
            if cached is not None:
                next_offset, batches = cached
                self._deliver(group, request, next_offset, list(batches))
            else:
                task = self._loop.create_task(self._read(group, request))
                self._tasks.add(task)
                task.add_done_callback(self._read_ended)
        self._schedule_next_read()

    def _read_ended(self, task: asyncio.Task[None]) -> None:
        self._tasks.discard(task)
        error = None if task.cancelled() else task.exception()
        if error is not None:
            self._loop.call_exception_handler({"message": "a read for a follower failed", "exception": error})
        self._schedule_next_read()

    async def _read(self, group: ReadingGroup, request: ReadRequest) -> None:
        log = group.log
        generation = log.generation
        limit = min(request.upto, log.durable_offset)
        try:
            read = await self._locate(log, request.offset, request.bytes_max, limit)
            data = await self._storage.read_in_background(read.checked) if read.bytes else b""
            # A corrupt header can make a read skip the rest of the log.
            has_more = read.next_offset < limit or await self._has_batch(
                log, _end_of(data, request.offset), limit
            )
        except CorruptFile as error:
            group.read_done(request.peer, request.offset, None, [])
            group.damaged(request.offset, str(error))
            return
        except (OffsetOutOfRange, StorageError, OSError) as error:
            report_cause(error, f"reading {log.partition} for a follower")
            group.note_stall(request.peer, f"offset {request.offset} cannot be read: {error}")
            group.read_done(request.peer, request.offset, None, [])
            return
        self.spend(len(data))
        # The group's start, not the log's: compaction may have removed a first batch that spanned the log's start.
        has_left = request.offset < group.core.log.start.offset
        if log.generation != generation or has_left:  # the requested data was removed during the read
            group.read_done(request.peer, request.offset, None, [])
            return
        self._verify_and_deliver(group, request, read, limit, data, has_more=has_more)

    async def _locate(self, log: Log, offset: int, bytes_max: int, limit: int) -> LogRead:
        read = partial(read_from, log, offset, bytes_max, limit)
        return await log.context.files.readers.when_cached(self, read)

    async def _has_batch(self, log: Log, offset: int, limit: int) -> bool:
        """Return whether the log may have a batch in [offset, limit)."""
        try:
            read = await self._locate(log, offset, 1, limit)
        except StorageError, OSError:
            return True
        return read.bytes > 0

    def _verify_and_deliver(
        self,
        group: ReadingGroup,
        request: ReadRequest,
        read: LogRead,
        limit: int,
        data: bytes,
        *,
        has_more: bool,
    ) -> None:
        mismatch = group.find_mismatch(memoryview(data), request.offset, read.next_offset)
        batches = split(memoryview(data), 0, checked=True)
        if mismatch is not None and _starts_within_a_batch(data, request.offset):
            # The follower's log ends inside one of this log's batches, which does not mean that this log is damaged.
            group.read_done(request.peer, request.offset, None, [])
            group.log.check_soon(request.offset)
            group.note_stall(
                request.peer, f"its log ends inside a batch of the leader, at offset {request.offset}"
            )
            logger.error(
                "%s: node %d requested offset %d, which is inside a batch: its log does not belong to this group",
                group.log.partition,
                request.peer,
                request.offset,
            )
            return
        if batches is None or mismatch is not None:
            group.read_done(request.peer, request.offset, None, [])
            if mismatch is not None:
                group.log.mark_damaged(*mismatch)
            group.damaged(request.offset, "the batch on disk differs from the one written")
            return
        parts: list[Buffer] = [data] if data else []
        if batches and batches[0][0].base_offset < request.offset:
            batches = starting_at(batches, request.offset)
            parts = [batch for _, batch in batches]
        end = batches[-1][0].next_offset if batches else request.offset
        if end < limit and not has_more:
            # Compaction removed the records after these, but the follower's log must have the same end offset.
            term = batches[-1][0].leader_epoch if batches else group.term_at(request.offset)
            parts.extend(empty_batches(end, limit, term))
            end = limit
        if end == request.offset:
            group.note_stall(
                request.peer, f"the leader's log has no durable batch at offset {request.offset}"
            )
            group.read_done(request.peer, request.offset, None, [])
        else:
            self._deliver(group, request, end, parts)

    def _deliver(self, group: ReadingGroup, request: ReadRequest, end: int, parts: list[Buffer]) -> None:
        run = Run(request.offset, end, group.term_at(request.offset), sum(map(len, parts)))
        group.read_done(request.peer, request.offset, run, parts)

    async def wait_for_quota(self, bytes_max: int) -> int:
        """Wait until the rate limit allows another read, and return its maximum size in bytes."""
        while (  # noqa: ASYNC110  # it ends with time, sooner if the rate is raised
            delay := self._throttled_until - self._loop.time()
        ) > 0:
            await asyncio.sleep(min(delay, 1.0))
        return max(min(bytes_max, self._bytes_per_second), 1)

    def spend(self, size: int) -> None:
        self.read_bytes += size
        self._throttled_until = max(self._throttled_until, self._loop.time()) + size / self._bytes_per_second


def _starts_within_a_batch(data: bytes, offset: int) -> bool:
    header = parse_header(data)
    return header.base_offset < offset < header.next_offset


def _end_of(data: bytes, offset: int) -> int:
    """Return the offset after the batches in `data`, or `offset` if there are none."""
    batches = split(memoryview(data), 0, checked=True)
    return batches[-1][0].next_offset if batches else offset
