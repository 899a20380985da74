"""A key-value record log over one partition, for the broker's own state machines (controller, coordinators).

Calls of `append` in one event loop iteration are combined into one batch; `start_append` writes its own at once.
"""

import asyncio
import logging
from collections.abc import AsyncIterator, Callable, Iterator, Sequence
from functools import partial

from engine.base.clock import Clock
from engine.base.errors import OperatingError
from engine.partition.partition import Partition
from engine.storage.damage import Unreadable
from engine.storage.replay import replay
from engine.wire.batch_header import BatchHeader
from engine.wire.error_codes import ErrorCode
from engine.wire.errors import DecodeError, RecordError
from engine.wire.key_values import Entry, build_entries, read_entries

_logger = logging.getLogger("engine.partition")

BATCH_BYTES_MAX = 512 * 1024
"""A batch is closed once its keys and values reach this; one append is never split."""
WAITING_BYTES_MAX = 64 * 1024 * 1024
"""Appends beyond this are refused instead of queued."""

KeyValue = tuple[bytes | None, bytes | None]


class AppendFailed(OperatingError):
    """The records are not known to be committed; `code` is the partition's reason."""

    def __init__(self, code: ErrorCode, message: str) -> None:
        super().__init__(f"{code.name}: {message}")
        self.code = code


class AppendRefused(AppendFailed):
    """The records were not written at all; the same append may be tried again."""


ApplyRecord = Callable[[int, bytes | None, bytes | None, int], None]
"""A callback that receives a record's offset, key, value and timestamp in ms."""


class _Subscriber:
    """A subscriber that applies committed records to a state machine."""

    __slots__ = ("_apply", "_next_offset", "_partition", "_reset")

    def __init__(self, partition: Partition, apply: ApplyRecord, reset: Callable[[], None]) -> None:
        self._partition = partition
        self._apply = apply
        self._reset = reset
        self._next_offset = partition.log_start_offset

    def committed(self, high_watermark: int) -> None:
        """Apply the new records below `high_watermark`."""
        partition = self._partition
        if high_watermark <= self._next_offset:
            return
        start = max(self._next_offset, partition.log_start_offset)
        self._next_offset = high_watermark
        for header, batch in partition.log.all_batches(start, high_watermark):
            for entry in _entries(partition, header, batch, start):
                self._apply(*entry)

    def reset(self, start_offset: int) -> None:
        """Reset the state machine, because the log was emptied and continues at `start_offset`."""
        self._next_offset = start_offset
        self._reset()


def _entries(partition: Partition, header: BatchHeader, batch: memoryview, start: int) -> list[Entry]:
    """Return a batch's records from offset `start` on. A transaction marker has none.

    A batch with a valid checksum but undecodable records was written that way; it is logged and skipped.
    """
    if header.is_control:
        return []
    try:
        entries = read_entries(header, batch)
    except DecodeError as error:
        _logger.error(
            "%s: skipping offsets %d-%d, their records cannot be decoded: %s",
            partition.topic_partition,
            header.base_offset,
            header.last_offset,
            error,
        )
        return []
    return entries if header.base_offset >= start else [entry for entry in entries if entry[0] >= start]


class _Append:
    __slots__ = ("done", "records", "size")

    def __init__(self, records: Sequence[KeyValue], done: asyncio.Future[int]) -> None:
        self.records = records
        self.done = done
        self.size = sum(len(key or b"") + len(value or b"") for key, value in records)


class RecordLog:
    """Appends and replays the records of one partition. Loop thread only."""

    def __init__(self, partition: Partition, clock: Clock, loop: asyncio.AbstractEventLoop) -> None:
        self.leader_epoch = int(partition.leader_epoch)
        """The partition's leader epoch at construction. A writer bound to one epoch creates its own `RecordLog`."""
        self._partition = partition
        self._clock = clock
        self._loop = loop
        self._waiting: list[_Append] = []
        self._waiting_bytes = 0

    async def append(self, records: Sequence[KeyValue]) -> int:
        """Append `records` (at least one) together; return the offset of the last once they are committed.

        Raises `AppendRefused` when none of them was written, `AppendFailed` when they are not known to be committed.
        """
        if not records:
            raise ValueError("nothing to append")
        if self._waiting_bytes > WAITING_BYTES_MAX:
            raise AppendRefused(ErrorCode.KAFKA_STORAGE_ERROR, "too many records are waiting to be appended")
        append = _Append(records, self._loop.create_future())
        self._waiting_bytes += append.size
        if not self._waiting:
            self._loop.call_soon(self._flush)
        self._waiting.append(append)
        return await append.done

    def start_append(self, records: Sequence[KeyValue], done: Callable[[AppendFailed | None], None]) -> None:
        """Append `records` (at least one) as one batch now, and call `done` once, possibly before returning.

        It gets None if they are committed, or else the error that `append` would raise.
        """
        try:
            end = self._partition.append_internal(build_entries(records, self._clock.wall_ms()))
        except RecordError as error:
            done(AppendRefused(error.code, error.message))
            return

        def committed(code: ErrorCode) -> None:
            done(AppendFailed(code, f"offset {end - 1} was not committed") if code else None)

        self._partition.when_committed_while_leading(end, committed)

    async def replay(self) -> AsyncIterator[list[Entry]]:
        """Yield the (offset, key, value, timestamp in ms) of every committed record, batch by batch.

        Corrupt records that are `Partition.unrecoverable` are skipped. Unreadable ones are not, because they may
        return. Raises `engine.storage.errors.StorageError`, `DecodeError` or `OSError` if the log cannot be
        read; newly found damage is recorded shortly afterwards.
        """
        log = self._partition.log
        if log.damage:
            await log.context.scrubber.retry_unreadable(log)
        for start, upto in self._intact_ranges():
            async for header, batch in replay(log, start, partial(log.all_batches, upto=upto, wait=False)):
                yield _entries(self._partition, header, batch, start)

    def _intact_ranges(self) -> Iterator[tuple[int, int]]:
        partition = self._partition
        start, upto = partition.log_start_offset, partition.high_watermark
        if partition.unrecoverable:
            for damage in partition.log.damage:
                if isinstance(damage, Unreadable) or damage.end <= start or damage.start >= upto:
                    continue
                _logger.error(
                    "%s: skipping offsets %d to %d, they are damaged on disk and no replica has an intact copy",
                    partition.topic_partition,
                    damage.start,
                    damage.end,
                )
                if damage.start > start:
                    yield start, damage.start
                start = damage.end
        if start < upto:
            yield start, upto

    def follow(self, apply: ApplyRecord, reset: Callable[[], None]) -> None:
        """Call `apply` once for each existing and future committed record, in order.

        `reset` is called if this replica fell too far behind and its log was emptied: the applied state is
        void, and `apply` restarts at the log start. On a leader, a record is applied before its `append`
        returns. An exception from `apply` is a bug and stops the shard.
        """
        follower = _Subscriber(self._partition, apply, reset)
        self._partition.waiters.listen(follower.committed, follower.reset)
        follower.committed(self._partition.high_watermark)

    @property
    def committed_offset(self) -> int:
        return self._partition.high_watermark

    @property
    def leads(self) -> bool:
        """Whether `append` may be called here."""
        return self._partition.leads

    async def trim_prefix(self, offset: int) -> None:
        """Durably delete the records below `offset`. Raises `PartitionError`."""
        await self._partition.trim_prefix(offset)

    def _flush(self) -> None:
        waiting, self._waiting = self._waiting, []
        self._waiting_bytes = 0
        group: list[_Append] = []
        size = 0
        for append in waiting:
            if append.done.done():  # cancelled before it was appended
                continue
            if group and size + append.size > BATCH_BYTES_MAX:
                self._append_group(group)
                group, size = [], 0
            group.append(append)
            size += append.size
        if group:
            self._append_group(group)

    def _append_group(self, group: list[_Append]) -> None:
        base_offset = self._partition.end_offset

        def done(failure: AppendFailed | None) -> None:
            offset = base_offset
            for append in group:
                offset += len(append.records)
                if append.done.done():
                    continue
                if failure is None:
                    append.done.set_result(offset - 1)
                else:
                    append.done.set_exception(failure)

        self.start_append([record for append in group for record in append.records], done)
