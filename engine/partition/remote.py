"""The interface between partitions and tiered storage (`engine.tiered`), and the values that cross it."""

import asyncio
import builtins
from bisect import bisect_right
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass
from typing import NamedTuple, Protocol

from engine.partition.append_checks import CheckedBatch
from engine.partition.delayed_fetch import DelayedFetch
from engine.partition.partition import Partition
from engine.partition.timestamps import ListedOffset
from engine.storage.lookup import BatchSearch, Found
from engine.storage.read_plan import FileSlice
from engine.wire.aborted import AbortedTransactions
from engine.wire.empty_batches import FILTERED_BYTES_MAX, batches_with_records


@dataclass(frozen=True, slots=True)
class SegmentBatches:
    """Whole batches of one segment, as parts of a response."""

    parts: Sequence[FileSlice | memoryview]
    bytes: int
    next_offset: int
    """The offset at which the next read starts."""
    batch_ends: Sequence[int] = ()
    """The cumulative size in bytes at the end of each batch."""
    next_offsets: Sequence[int] = ()
    """The offset after each batch."""
    has_empty: bool = False
    """Whether a batch may have no records."""

    def within(self, bytes_max: int) -> SegmentBatches:
        """Return as many of the batches as fit, at least the first."""
        if self.bytes <= bytes_max:
            return self
        last = max(bisect_right(self.batch_ends, bytes_max) - 1, 0)
        left = size = self.batch_ends[last]
        parts: list[FileSlice | memoryview] = []
        for part in self.parts:
            length = min(left, part.length if isinstance(part, FileSlice) else len(part))
            if not length:
                break
            left -= length
            parts.append(
                FileSlice(part.file, part.position, length) if isinstance(part, FileSlice) else part[:length]
            )
        return SegmentBatches(
            parts,
            size,
            self.next_offsets[last],
            self.batch_ends[: last + 1],
            self.next_offsets[: last + 1],
            self.has_empty,
        )

    def without_empty(self) -> SegmentBatches:
        """Return a copy of the first batches without the empty ones, possibly none; blocks on the disk."""
        first = self.within(FILTERED_BYTES_MAX)
        kept = bytearray()
        ends, offsets = [], []
        for header, batch in batches_with_records(first.read()):
            kept += batch
            ends.append(len(kept))
            offsets.append(header.next_offset)
        next_offset = offsets[-1] if offsets else first.next_offset
        return SegmentBatches((memoryview(kept),), len(kept), next_offset, ends, offsets)

    def below(self, upto: int) -> SegmentBatches:
        """Return the batches that end at or before `upto`, possibly none."""
        count = bisect_right(self.next_offsets, upto)
        if count == len(self.next_offsets):
            return self
        return self.within(self.batch_ends[count - 1]) if count else SegmentBatches((), 0, upto)

    def read(self) -> builtins.bytes:
        """Read the bytes; blocks on the disk."""
        return b"".join(part.read() if isinstance(part, FileSlice) else part for part in self.parts)


@dataclass(frozen=True, slots=True, kw_only=True)
class ArchivedRead:
    """The result of a remote read. It is empty if the bucket has no records from the offset on."""

    batches: SegmentBatches
    aborted: tuple[tuple[int, int, int], ...] = ()
    """The aborted transactions that a read_committed consumer skips, as (producer id, first offset, marker offset)."""
    is_recent: bool = False
    """Whether the local log still has placeholders for these batches, and therefore their transaction state."""

    def committed(self) -> bytes:
        """Read the batches, omitting aborted transactions; blocks on the disk."""
        return AbortedTransactions(self.aborted).filter_out(self.batches.read())


class Extent(NamedTuple):
    """A partition's size and offsets in the bucket."""

    bucket: str
    size_bytes: int
    segments: int
    """The number of segments, excluding objects shared with other partitions."""
    start_offset: int
    end_offset: int
    """The offset after the last record in the bucket."""
    remote_only_bytes: int = 0
    """The part of `size_bytes` that precedes the local log."""


class RemoteReader(Protocol):
    """Reads records that are only in object storage. All methods raise `PartitionError`."""

    replica_opened: asyncio.Event
    """Set when a read replica's partition is opened, so that its manifest is fetched at once."""

    def take(
        self, partition: Partition, offset: int, bytes_max: int, fetch: DelayedFetch, isolation: int
    ) -> ArchivedRead | None:
        """Return the batches with records from `offset` on, or start reading them and wake `fetch` later."""

    async def read(
        self, partition: Partition, offset: int, bytes_max: int, isolation: int
    ) -> ArchivedRead | None:
        """Wait for the records at `offset`."""

    async def list_offset(
        self,
        partition: Partition,
        timestamp: int,
        isolation: int,
        run: Callable[[BatchSearch], Awaitable[Found]] | None,
    ) -> ListedOffset:
        """Look up the offset for a timestamp, including remote records."""

    async def epoch_end_offset(self, partition: Partition, epoch: int) -> tuple[int, int]:
        """Look up a leader epoch's end offset, including remote records."""

    async def extent(self, partition: Partition) -> Extent | None:
        """Return the partition's size and offsets in the bucket, or None if it has nothing there."""


class BatchUploader(Protocol):
    """Uploads the batches of cloud topics before they are appended."""

    async def store(self, log_id: int, checked: CheckedBatch, timeout_s: float) -> CheckedBatch:
        """Upload `checked`; return the placeholder to append, or a batch with a retriable error."""
