"""Serves remote reads: the records between a partition's start and the start of its local log.

A fetch never blocks the event loop on the store, nor waits beyond its client's limit. `take` starts a read or
returns a finished one, and waiting fetches are woken when it completes. If the fetch has ended by then, the
next fetch of the same offset gets the result. Readers inside the broker use `read`.

Concurrency is limited so that remote reads do not slow down fetches of recent data; further reads are queued.
"""

import asyncio
import logging
from collections.abc import Awaitable, Callable
from dataclasses import replace
from functools import partial
from typing import NamedTuple

from engine.objectstore.errors import ManifestError, ObjectMissing, StoreError, TieredError
from engine.objectstore.names import RemotePartition
from engine.partition.delayed_fetch import DelayedFetch
from engine.partition.errors import PartitionError
from engine.partition.manager import archived_upto
from engine.partition.partition import READ_COMMITTED, Partition
from engine.partition.remote import ArchivedRead, Extent
from engine.partition.timestamps import (
    EARLIEST,
    EARLIEST_PENDING_UPLOAD,
    LATEST_TIERED,
    MAX_TIMESTAMP,
    ListedOffset,
    require_local_search,
)
from engine.storage.epochs import EpochCache
from engine.storage.errors import CorruptFile, StorageError
from engine.storage.lookup import BatchSearch, Found
from engine.tiered.cloud_topics.placeholder import stored_bytes
from engine.tiered.cloud_topics.reader import SharedReader
from engine.tiered.manifest import PartitionManifest
from engine.tiered.read.manifest_cache import Manifests
from engine.tiered.read.reader import ArchiveReader
from engine.wire.batch_header import parse_header
from engine.wire.error_codes import ErrorCode
from engine.wire.errors import DecodeError
from engine.wire.records import first_record_at_timestamp

READS_MAX = 16
"""Maximum number of concurrent reads."""
TRACKED_READS_MAX = 256
"""Maximum number of reads that are in flight or hold an unclaimed result."""
PLACEHOLDER_RESULTS_MAX = 32
"""Maximum number of unclaimed results for cloud topic placeholders, which are held in memory."""
PLACEHOLDER_READ_BYTES_MAX = 1 << 20
"""Size limit of one placeholder read, unless its first batch is larger."""
PLACEHOLDER_SCAN_BYTES = 64 << 10
"""Log bytes scanned for one placeholder read."""
SIZE_SCAN_BYTES = 1 << 20
"""Log bytes scanned at a time when summing the sizes that placeholders reference."""
RESULT_TTL_S = 10.0
"""How long an unclaimed result is kept for the next fetch."""
TIMEOUT_S = 60.0
"""Timeout of a remote read. Fetches get a response much sooner."""
WARN_EVERY_S = 10.0
STUCK_REPORT_S = 300.0
"""How long a failed read is reported to operators. A consumer that needs the records retries much sooner."""


_logger = logging.getLogger("engine.partition")


class BucketReader(NamedTuple):
    """Reads from one bucket."""

    name: str
    manifests: Manifests
    records: ArchiveReader


class ArchiveLocation(NamedTuple):
    """The bucket, manifest and end offset of a partition's uploaded records."""

    bucket: BucketReader
    partition: RemotePartition
    manifest: str
    """The name of the manifest that the controller has recorded."""
    end_offset: int


class StuckRead(NamedTuple):
    """A partition's latest failed read."""

    offset: int
    reason: str
    failed_s: float


class _Read:
    """One read, shared by all fetches of its offset."""

    __slots__ = ("bytes_max", "error", "expiry", "is_done", "local_start", "result", "task", "waiting")

    def __init__(self, bytes_max: int, local_start: int) -> None:
        self.bytes_max = bytes_max
        self.local_start = local_start
        """The start of the local log when the read began."""
        self.waiting: dict[DelayedFetch, None] = {}
        self.task: asyncio.Task[None] | None = None
        self.is_done = False
        self.result: ArchivedRead | None = None
        self.error: PartitionError | None = None
        self.expiry: asyncio.TimerHandle | None = None

    def is_outdated(self, offset: int, local_start: int) -> bool:
        """Return whether the result's placeholders have left the log, and their aborted transactions with them."""
        is_recent = self.result is not None and self.result.is_recent
        return is_recent and local_start > max(offset, self.local_start)


class ArchivedReads:
    """The shard's remote reader; implements `engine.partition.remote.RemoteReader`."""

    def __init__(
        self,
        locate_archive: Callable[[Partition], ArchiveLocation | None],
        shared: SharedReader | None = None,
        own_bucket: Callable[[], str] = lambda: "",
    ) -> None:
        """`locate_archive` returns a partition's archive location, or None if it has nothing in object storage.

        `shared` resolves cloud topic placeholders in the cluster's `own_bucket`.
        """
        self._shared = shared
        self.replica_opened = asyncio.Event()
        """Set when a read replica partition is opened; it cannot serve clients until its manifest is read."""
        self._locate_archive = locate_archive
        self._own_bucket = own_bucket
        self._reads: dict[tuple[int, int], _Read] = {}
        """The reads by (log ID, offset), oldest first."""
        self._slots = asyncio.Semaphore(READS_MAX)
        self._stuck: dict[Partition, StuckRead] = {}
        self._warned_s = -WARN_EVERY_S
        self.read_bytes = 0
        self.failures = 0

    def take(
        self,
        partition: Partition,
        offset: int,
        bytes_max: int,
        fetch: DelayedFetch,
        isolation: int = READ_COMMITTED,
    ) -> ArchivedRead | None:
        """Return the records at `offset`, or start reading them and wake `fetch` later. Raises
        `PartitionError`.

        Empty batches are omitted. A result without batches means that the bucket has nothing more: the local
        log continues, at the result's `next_offset` if it `is_recent`.
        """
        key = (partition.log.log_id, offset)
        read, local_start = self._reads.get(key), partition.log.local_start_offset
        if read is not None and read.is_outdated(offset, local_start):
            self._forget(key, read)
            read = None
        if read is None:
            if len(self._reads) >= TRACKED_READS_MAX and not self._drop_oldest():
                return None
            read = self._reads[key] = _Read(bytes_max, local_start)
            read.task = asyncio.ensure_future(self._run_read(key, read, partition))
        if not read.is_done:
            read.waiting[fetch] = None
            return None
        # Keep the result until the next loop iteration, for other fetches waiting on it.
        asyncio.get_running_loop().call_soon(self._forget, key, read)
        if read.error is not None:
            raise PartitionError(read.error.code, read.error.message)
        return None if read.result is None else _readable(partition, offset, read.result, isolation)

    async def read(
        self, partition: Partition, offset: int, bytes_max: int, isolation: int = READ_COMMITTED
    ) -> ArchivedRead | None:
        """Wait for the records at `offset`. Raises `PartitionError`."""
        result = await self._read_tracking_failure(partition, offset, bytes_max)
        return _readable(partition, offset, result, isolation)

    async def list_offset(
        self,
        partition: Partition,
        timestamp: int,
        isolation: int,
        run: Callable[[BatchSearch], Awaitable[Found]] | None,
    ) -> ListedOffset:
        """Extend `Partition.list_offset` to remote records. Raises `PartitionError`."""
        result = await self._list_offset(partition, timestamp, isolation, run)
        log = partition.log
        is_time = timestamp >= 0 or timestamp == MAX_TIMESTAMP
        if not is_time or not log.config.in_cloud or result.offset < max(log.local_start_offset, 0):
            return result
        # The placeholder identifies only the batch; read the batch to find the record.
        since = timestamp if timestamp >= 0 else result.timestamp
        return await self._with_limits(partition, lambda: self._locate_in_batch(partition, result, since))

    async def _locate_in_batch(self, partition: Partition, result: ListedOffset, since: int) -> ListedOffset:
        try:
            recent = (await self._read_placeholders(partition, result.offset, 1)).batches
        except ObjectMissing:
            if result.offset >= partition.log.archived_offset:
                raise
            # The shared object was deleted after the batch moved to a segment; see `_read`.
            manifest = await self.manifest(partition)
            records = self._location(partition).bucket.records
            archived = await records.first_record_at_timestamp(manifest, since, result.offset)
            return result if archived is None else ListedOffset(*archived)
        batch = recent.within(1).read()
        if parse_header(batch).log_append_time:
            return result
        try:
            exact = await asyncio.to_thread(first_record_at_timestamp, batch, since, result.offset)
        except DecodeError:
            return result
        return result if exact is None else ListedOffset(*exact, result.leader_epoch)

    async def _list_offset(
        self,
        partition: Partition,
        timestamp: int,
        isolation: int,
        run: Callable[[BatchSearch], Awaitable[Found]] | None,
    ) -> ListedOffset:
        location = self._locate_archive(partition)
        if location is None or not location.manifest:  # an empty partition of a read replica has none
            require_local_search(partition, timestamp)
            return await partition.list_offset(timestamp, isolation, run=run)
        if timestamp in {LATEST_TIERED, EARLIEST_PENDING_UPLOAD}:
            offset = location.end_offset - (timestamp == LATEST_TIERED)
            return ListedOffset(offset, -1, await self._epoch_at(partition, offset))
        log = partition.log
        if log.start_offset >= log.local_start_offset:
            return await partition.list_offset(timestamp, isolation, run=run)
        if timestamp == EARLIEST:
            return ListedOffset(log.start_offset, -1, await self._epoch_at(partition, log.start_offset))
        if timestamp >= 0:
            result = await self._with_limits(partition, lambda: self._first_since(partition, timestamp))
            if result is not None:
                return result
        local = await partition.list_offset(timestamp, isolation, run=run)
        if timestamp == MAX_TIMESTAMP:
            return (
                await self._with_limits(partition, lambda: self._max_timestamp_record(partition, local))
                or local
            )
        return local

    async def epoch_end_offset(self, partition: Partition, epoch: int) -> tuple[int, int]:
        """Extend `Partition.epoch_end_offset` to remote records. Raises `PartitionError`."""
        log = partition.log
        known = log.epochs.entries()
        if log.start_offset >= log.local_start_offset or epoch < 0 or (known and epoch >= known[0][0]):
            return partition.epoch_end_offset(epoch)
        manifest = await self._with_limits(partition, lambda: self.manifest(partition))
        epochs = EpochCache([*manifest.epochs, *known])
        return epochs.end_offset(epoch, partition.end_offset)

    async def _epoch_at(self, partition: Partition, offset: int) -> int:
        epoch = partition.log.epochs.epoch_at(offset)
        if epoch < 0:
            manifest = await self._with_limits(partition, lambda: self.manifest(partition))
            epoch = EpochCache(list(manifest.epochs)).epoch_at(offset)
        return epoch if epoch >= 0 else partition.leader_epoch

    async def _first_since(self, partition: Partition, timestamp: int) -> ListedOffset | None:
        """Return the first record before the local log with a timestamp of at least `timestamp`."""
        log = partition.log
        location = self._location(partition)
        manifest = await location.bucket.manifests.get(location.partition, location.manifest)
        result = await location.bucket.records.first_record_at_timestamp(
            manifest, timestamp, log.start_offset
        )
        return None if result is None or result.offset >= log.local_start_offset else ListedOffset(*result)

    async def _max_timestamp_record(self, partition: Partition, local: ListedOffset) -> ListedOffset | None:
        """Return the record with the maximum timestamp if it precedes the local log, whose own candidate is `local`."""
        manifest = await self.manifest(partition)
        records = self._location(partition).bucket.records
        newest = await records.max_timestamp(manifest, partition.log.start_offset)
        return None if newest < max(local.timestamp, 0) else await self._first_since(partition, newest)

    async def extent(self, partition: Partition) -> Extent | None:
        """Return the partition's size and offsets in the bucket, or None if it has nothing there. Raises `PartitionError`."""
        location, in_cloud = self._locate_archive(partition), partition.log.config.in_cloud
        if not in_cloud and (location is None or not location.manifest):
            return None

        async def measure() -> Extent:
            result = Extent(self._own_bucket(), 0, 0, partition.log_start_offset, 0)
            if location is not None and location.manifest:
                manifest = await location.bucket.manifests.get(location.partition, location.manifest)
                records = location.bucket.records
                segments = await records.count_segments(manifest)
                remote_only = await records.bytes_below(manifest, partition.log.local_start_offset)
                ends = manifest.start_offset, manifest.end_offset
                result = Extent(location.bucket.name, manifest.size_bytes, segments, *ends, remote_only)
            if not in_cloud:
                return result
            size, end = await self._placeholder_extent(partition, result.end_offset)
            return result._replace(size_bytes=result.size_bytes + size, end_offset=end)

        return await self._with_limits(partition, measure)

    async def _placeholder_extent(self, partition: Partition, offset: int) -> tuple[int, int]:
        """Return the total size and end offset of the batches that placeholders reference from `offset` on."""
        log, upto, size = partition.log, partition.high_watermark, 0
        offset = max(offset, log.local_start_offset)
        while offset < upto:
            try:
                read = log.with_unsynced(
                    await log.load(self, offset, SIZE_SCAN_BYTES, upto), SIZE_SCAN_BYTES, upto
                )
            except StorageError as error:
                raise StoreError(str(error)) from error
            if not read.bytes:
                break
            size += await asyncio.to_thread(stored_bytes, read)
            offset = read.next_offset
        return size, offset

    async def manifest(self, partition: Partition) -> PartitionManifest:
        """Return the partition's recorded manifest. Raises `TieredError`."""
        location = self._location(partition)
        return await location.bucket.manifests.get(location.partition, location.manifest)

    def _location(self, partition: Partition) -> ArchiveLocation:
        location = self._locate_archive(partition)
        if location is None:
            raise ManifestError("the partition has no records in object storage")
        return location

    async def close(self) -> None:
        """Cancel all reads; their fetches complete without records."""
        tasks = [read.task for read in self._reads.values() if read.task is not None]
        for task in tasks:
            task.cancel()
        if tasks:
            await asyncio.wait(tasks)
        for key, read in tuple(self._reads.items()):
            self._forget(key, read)

    async def _run_read(self, key: tuple[int, int], read: _Read, partition: Partition) -> None:
        try:
            read.result = await self._read_without_empty(partition, key[1], read.bytes_max)
        except PartitionError as error:
            read.error = error
        except Exception:  # a bug; without this, fetches of this offset would hang until a restart
            _logger.exception("%s-%d cannot be read from object storage", *partition.topic_partition)
            read.error = PartitionError(ErrorCode.UNKNOWN_SERVER_ERROR, "reading from object storage failed")
        read.is_done = True
        kept = [
            item for item in self._reads.items() if item[1].result is not None and item[1].result.is_recent
        ]
        if len(kept) > PLACEHOLDER_RESULTS_MAX:
            self._forget(*kept[0])
        read.expiry = asyncio.get_running_loop().call_later(RESULT_TTL_S, self._forget, key, read)
        for fetch in read.waiting:
            fetch.wake()
        read.waiting.clear()

    async def _read_without_empty(self, partition: Partition, offset: int, bytes_max: int) -> ArchivedRead:
        """Read the first batches with records from `offset` on, if there are any. Raises `PartitionError`."""
        while True:
            result = await self._read_tracking_failure(partition, offset, bytes_max)
            if not result.batches.has_empty:
                return result
            batches = await self._with_limits(
                partition, partial(asyncio.to_thread, result.batches.without_empty)
            )
            offset = batches.next_offset
            if batches.bytes or offset >= min(archived_upto(partition), partition.high_watermark):
                return replace(result, batches=batches)

    async def _read_placeholders(self, partition: Partition, offset: int, bytes_max: int) -> ArchivedRead:
        """Read the batches that the local log's placeholders reference."""
        if self._shared is None:
            raise StoreError("object storage is disabled")
        try:
            read = await partition.log.load(self, offset, PLACEHOLDER_SCAN_BYTES, partition.high_watermark)
        except StorageError as error:
            raise StoreError(str(error)) from error
        read = partition.log.with_unsynced(read, PLACEHOLDER_SCAN_BYTES, partition.high_watermark)
        batches = await self._shared.read(read, offset, min(bytes_max, PLACEHOLDER_READ_BYTES_MAX))
        self.read_bytes += batches.bytes
        return ArchivedRead(batches=batches, is_recent=True)

    async def _read(self, partition: Partition, offset: int, bytes_max: int) -> ArchivedRead:
        log = partition.log
        if log.config.in_cloud and offset >= log.local_start_offset:
            try:
                recent = await self._read_placeholders(partition, offset, bytes_max)
                # If the placeholders were removed meanwhile, only the segment lists the aborted transactions.
                if offset >= log.local_start_offset:
                    return recent
            except ObjectMissing:
                if offset >= log.archived_offset:
                    raise
                # The shared object was collected, but this replica still has its placeholders: read the
                # segment instead.
        location = self._location(partition)
        manifest = await location.bucket.manifests.get(location.partition, location.manifest)
        result = await location.bucket.records.read(manifest, offset, bytes_max)
        if not result.batches.bytes and result.batches.next_offset < partition.log.local_start_offset:
            raise ManifestError(
                f"the manifest ends at offset {manifest.end_offset}, the local log begins at {partition.log.local_start_offset}"
            )
        self.read_bytes += result.batches.bytes
        return result

    def stuck(self) -> dict[Partition, StuckRead]:
        """Return the partitions with a recent failed read, unless it was trimmed or the topic deleted since."""
        now_s = asyncio.get_running_loop().time()
        self._stuck = {
            at: failure
            for at, failure in self._stuck.items()
            if now_s < failure.failed_s + STUCK_REPORT_S
            and not at.failed
            and failure.offset >= at.log_start_offset
        }
        return self._stuck

    def forget_failure(self, partition: Partition) -> None:
        """Remove the partition from `stuck`, because its reader has moved on."""
        self._stuck.pop(partition, None)

    async def _read_tracking_failure(self, partition: Partition, offset: int, bytes_max: int) -> ArchivedRead:
        """Read, and record a failure for `stuck`. Raises `PartitionError`."""
        try:
            result = await self._with_limits(partition, lambda: self._read(partition, offset, bytes_max))
        except PartitionError as error:
            failed_s = asyncio.get_running_loop().time()
            self._stuck[partition] = StuckRead(offset, error.message, failed_s)
            raise
        if partition in self._stuck and self._stuck[partition].offset == offset:
            del self._stuck[partition]
        return result

    async def _with_limits[T](self, partition: Partition, work: Callable[[], Awaitable[T]]) -> T:
        """Run `work` within the concurrency limit and timeout. Failures raise a retriable `PartitionError`."""
        try:
            async with asyncio.timeout(TIMEOUT_S), self._slots:
                return await work()
        except (TimeoutError, TieredError, CorruptFile, OSError) as error:
            self.failures += 1
            reason = str(error) or f"timed out after {TIMEOUT_S:.0f} s"
            now_s = asyncio.get_running_loop().time()
            if now_s - self._warned_s >= WARN_EVERY_S:
                self._warned_s = now_s
                _logger.warning(
                    "%s-%d cannot be read from object storage: %s", *partition.topic_partition, reason
                )
            is_corrupt = isinstance(error, CorruptFile)
            code = ErrorCode.CORRUPT_MESSAGE if is_corrupt else ErrorCode.KAFKA_STORAGE_ERROR
            raise PartitionError(code, reason) from error

    def _drop_oldest(self) -> bool:
        for key, read in self._reads.items():
            if read.is_done:
                self._forget(key, read)
                return True
        return False

    def _forget(self, key: tuple[int, int], read: _Read) -> None:
        if read.expiry is not None:
            read.expiry.cancel()
        if self._reads.get(key) is read:
            del self._reads[key]


def _readable(partition: Partition, offset: int, result: ArchivedRead, isolation: int) -> ArchivedRead | None:
    """Return the part of `result` that this isolation level may see, or None."""
    if not result.is_recent:
        return result
    upto = partition.readable_upto(isolation)
    if offset >= upto:
        return None
    batches = result.batches.below(upto)
    aborted = partition.aborted_transactions(offset, batches.next_offset)
    return ArchivedRead(batches=batches, aborted=tuple(aborted), is_recent=True)
