"""Downloads the records of recovered compacted partitions into their local logs (ADR 40).

Compaction must see all records of a key, so these partitions are not served from the bucket. The leader
re-appends the records at their original offsets before it serves clients, and a new leader resumes at the
log's end. Loaded when object storage is enabled.

A lost object may hold the latest value or the tombstone of a key, so the download waits for it while the topic
is compacted. The operator accepts the loss by changing the cleanup policy.
"""

import asyncio
import logging
from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING

from engine.base.errors import OperatingError
from engine.base.tasks import TaskSet, settle
from engine.controller.decisions.commands import ArchiveChange, ArchivePartitions
from engine.model.ids import TopicId
from engine.partition.errors import PartitionError
from engine.tiered.conditions import REHYDRATION_FAILED, REHYDRATION_SKIPPED
from engine.tiered.find_topic import newest_name
from engine.tiered.gaps import Gap, gaps_of
from engine.wire.error_codes import ErrorCode
from engine.wire.restored_batches import restored_batches

if TYPE_CHECKING:
    from engine.controller.runtime import Controller
    from engine.objectstore.store import ObjectStore
    from engine.partition.manager import PartitionManager
    from engine.partition.partition import Partition
    from engine.partition.remote import ArchivedRead
    from engine.tiered.read.remote_reads import ArchivedReads

POLL_S = 0.2
RETRY_S = 2.0
CONCURRENT_PARTITIONS = 4
READ_BYTES = 1 << 20

logger = logging.getLogger(__name__)


SKIP_HINT = (
    "restore the object from a backup or an earlier version; if it is lost, continue without its records: "
    "rpk topic alter-config {topic} --set cleanup.policy=delete --set retention.ms=-1 --set retention.bytes=-1 "
    "--set retention.local.target.ms=-1 --set retention.local.target.bytes=-1; "
    "once every partition is served, restore cleanup.policy, then the retention"
)


class _ObjectLost(OperatingError):
    """The download of a compacted topic has reached an object that the bucket lacks."""


class Rehydrator:
    """The background task that downloads the missing records of recovered compacted partitions."""

    def __init__(
        self,
        controller: Controller,
        partitions: PartitionManager,
        reads: ArchivedReads,
        store: Callable[[], ObjectStore],
    ) -> None:
        self._controller = controller
        self._store = store
        self._partitions = partitions
        self._reads = reads
        self._slots = asyncio.Semaphore(CONCURRENT_PARTITIONS)
        self._running: set[Partition] = set()
        self._tasks = TaskSet()

    def start(self) -> None:
        self._tasks.spawn(self._run(), name="returning records")

    async def close(self) -> None:
        """Cancel the task; the next start resumes it."""
        await self._tasks.stop()

    async def _run(self) -> None:
        while True:
            for partition in self._partitions.incomplete - self._running:
                self._running.add(partition)
                self._tasks.spawn(self._rehydrate_or_back_off(partition))
            await asyncio.sleep(POLL_S)

    async def _rehydrate_or_back_off(self, partition: Partition) -> None:
        try:
            async with self._slots:
                await self._rehydrate(partition)
        except (OperatingError, OSError) as error:
            topic, index = partition.topic_partition
            fix = SKIP_HINT.format(topic=topic) if isinstance(error, _ObjectLost) else None
            REHYDRATION_FAILED.report(topic, f"partition {index}: {error}", fix=fix)
            await asyncio.sleep(RETRY_S)
        else:
            REHYDRATION_FAILED.clear(partition.topic_partition.topic)
        finally:
            self._running.remove(partition)

    async def _rehydrate(self, partition: Partition) -> None:
        log = partition.log
        while partition in self._partitions.incomplete and log.end_offset < log.archived_offset:
            await self._reinstate_archive(partition)
            start = log.end_offset
            batches = await self._download(partition, start)
            if log.end_offset != start:
                continue
            for batch in batches:
                end = partition.append_internal(batch)
            await _wait_until_committed(partition, end)
        if partition in self._partitions.incomplete:
            logger.info(
                "%s-%d was downloaded from object storage up to offset %d",
                *partition.topic_partition,
                log.end_offset,
            )
            self._partitions.complete(partition)

    async def _reinstate_archive(self, partition: Partition) -> None:
        """Record the archive from before an unsafe recovery. A log that was never served cannot differ from it."""
        topic = self._controller.topic_by_id.get(TopicId(partition.topic_id))
        if topic is None:
            return
        log, metadata = partition.log, topic.partitions[partition.topic_partition.partition]
        if metadata.unverified_archive is not None and log.end_offset < metadata.returned_end:
            change = ArchiveChange(
                topic_id=topic.topic_id,
                partition=metadata.index,
                log_id=log.log_id,
                replaces="",
                archive=metadata.unverified_archive,
            )
            await self._controller.execute(ArchivePartitions(changes=(change,)))

    async def _download(self, partition: Partition, start: int) -> list[bytearray]:
        """Return the batches to append at `start`: empty ones for deleted records, or a lost object that may be skipped."""
        if start < partition.log.archive_start:  # an older copy of the log can end before a trim
            return restored_batches(b"", start, partition.log.archive_start)
        try:
            read = await self._reads.read(partition, start, READ_BYTES)
        except PartitionError as error:
            gap = await self._gap_at(partition, start)
            if gap is None:
                raise
            cause = f"offsets {start} to {gap.next_offset - 1} are in {gap.key}, which is missing or damaged"
            if partition.config.compacted:
                raise _ObjectLost(cause) from error
            topic, index = partition.topic_partition
            REHYDRATION_SKIPPED.report(topic, f"partition {index}: {cause}")
            self._reads.forget_failure(partition)
            return restored_batches(b"", start, gap.next_offset)
        assert read is not None  # only cloud topics return None, and they are not compacted
        return await asyncio.to_thread(_batches_to_append, read, start, partition.log.archived_offset)

    async def _gap_at(self, partition: Partition, offset: int) -> Gap | None:
        """Return the gap that contains `offset`, if the bucket proves that there is one. Raises `TieredError`."""
        store, manifest = self._store(), await self._reads.manifest(partition)
        gaps = [gap for gap in await gaps_of(store, manifest) if gap.base_offset <= offset < gap.next_offset]
        # A directory that is not mounted lacks the manifests too.
        return gaps[0] if gaps and await newest_name(store, manifest.partition) else None


def _batches_to_append(read: ArchivedRead, start: int, limit: int) -> list[bytearray]:
    return restored_batches(read.committed(), start, min(read.batches.next_offset, limit))


async def _wait_until_committed(partition: Partition, offset: int) -> None:
    done: asyncio.Future[ErrorCode] = asyncio.get_running_loop().create_future()
    partition.when_committed_while_leading(offset, partial(settle, done))
    code = await done
    if code:
        raise PartitionError(code, f"offset {offset - 1} was not committed")
