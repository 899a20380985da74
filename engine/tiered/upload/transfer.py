"""Chooses the next range of a log and uploads it."""

import os
from bisect import bisect_left, bisect_right
from collections.abc import Iterator

from engine.model.topic_name import SCHEMAS, TRANSFORM_CODE
from engine.objectstore.errors import StoreError
from engine.storage.errors import CorruptFile
from engine.storage.log import Log
from engine.storage.read_plan import LogRead
from engine.storage.retention import last_write_ms
from engine.storage.segment import Segment as LocalFile
from engine.tiered.manifest import Segment
from engine.tiered.upload.plan import LocalSegment, next_upload
from engine.tiered.upload.segment import Part, Range
from engine.tiered.upload.state import CONCURRENT_BACKGROUND_UPLOADS, Job, LeaderPartition

METADATA_TOPICS = frozenset({SCHEMAS, TRANSFORM_CODE})
METADATA_INTERVAL_S = 10.0
"""Maximum upload interval of `METADATA_TOPICS`: restored records and transforms need their schemas and code."""
URGENT_MS = 60_000
"""A full segment that has waited longer is uploaded even at the expense of producers."""


def next_range(job: Job, now_s: float) -> tuple[int, int] | None:
    """Return the offsets to upload next, or None."""
    archive, led = job.archive, job.led
    log = led.log
    if archive.manifest is None or not log.config.remote_write:
        return None
    end = archive.manifest.end_offset
    if end >= led.stable_offset or job.is_trimmed():
        return None
    if led.stable_offset <= log.local_start_offset and not log.config.compacted:
        return None  # everything was deleted, and the controller is about to record that
    settings = job.context.settings()
    interval_s = settings.shared_interval_s if led.shared_folder else settings.segment_interval_s
    # Records between the bucket's end and the local start are lost; the next object covers the gap.
    is_due = (
        end < max(log.local_start_offset, archive.required_end)
        or not log.config.takes_records
        or (interval_s is not None and now_s >= archive.uploaded_s + interval_s)
        or now_s >= archive.uploaded_s + interval_max_s(led)
    )
    first = max(bisect_right(log.bases, end) - 1, 0)
    segments = [
        LocalSegment(segment.base_offset, segment.next_offset, segment is not log.active)
        for segment in log.segments[first : first + 2]
    ]
    offsets = next_upload(segments, end=end, limit=led.stable_offset, is_due=is_due)
    if (
        offsets is None
        or job.context.background_uploads < CONCURRENT_BACKGROUND_UPLOADS
        or _is_urgent(job, offsets[1])
    ):
        return offsets
    return None


async def upload_next(job: Job, offsets: tuple[int, int]) -> None:
    """Upload `offsets` and add it to the manifest in memory."""
    archive, context = job.archive, job.context
    manifest, log = archive.manifest, job.led.log
    assert manifest is not None
    await log.make_durable(offsets[1])
    segment = await upload_range(job, *offsets, is_urgent=_is_urgent(job, offsets[1]))
    if offsets[0] < archive.required_end and log.local_start_offset > max(offsets[0], archive.loaded_start):
        archive.reset()  # the recorded manifest still lists the records that this upload may lack
        raise StoreError(
            "records left the disk before they were uploaded again; the manifest will be reloaded"
        )
    archive.manifest = manifest.add(segment, log.epochs.entries())
    archive.is_changed = True
    now_s = context.clock.monotonic()
    if segment.next_offset < offsets[1]:
        archive.behind_s = min(archive.behind_s, now_s)
    else:
        archive.uploaded_s, archive.behind_s = now_s, float("inf")
    archive.segment_uploaded_s = now_s
    archive.failures = 0  # progress resets the backoff
    context.uploaded_segments += 1
    context.uploaded_bytes += segment.size_bytes


def _is_urgent(job: Job, end: int) -> bool:
    """Return whether the records below `end` are overdue, or the topic is being unmounted."""
    log = job.led.log
    if not log.config.takes_records:
        return True
    following = bisect_left(log.bases, end)
    if following == len(log.bases):
        return (
            job.archive.failures > 0
            or job.context.clock.monotonic() > job.archive.behind_s + URGENT_MS / 1000
        )
    return job.context.clock.wall_ms() - log.segments[following].created_ms > URGENT_MS


async def upload_range(job: Job, start: int, end: int, *, is_urgent: bool = False) -> Segment:
    """Upload [start, end) as one object; a first upload may end earlier, at local corruption."""
    led, context = job.led, job.context
    log, is_compacted = led.log, led.log.config.compacted
    first = max(start, log.local_start_offset)
    parts, written_ms, next_offset, first_offset = [], 0, first, -1
    held = []  # keep the files open so that their inodes are not reused
    for local, read in await local_reads(log, first, await log.write_segments(end)):
        next_offset = read.next_offset
        for part in read.slices:
            if isinstance(part, bytes):
                raise StoreError(
                    "too many segment files are open; raise the broker's open-file limit if this persists"
                )
            inode = os.fstat(part.fileno()).st_ino
            parts.append(Part(local.path, inode, part.position, part.length))
            held.append(part.file)
            first_offset = read.first_base_offset if first_offset < 0 else first_offset
        written_ms = max(written_ms, last_write_ms(log.segments, log.segment_number(local.base_offset)))
    # A range may have no batches under any cleanup policy: the topic may have been compacted before.
    if next_offset <= (start if is_compacted else first):
        raise StoreError(f"cannot read offsets {first} to {end} from the local log")
    log_range = Range(
        start=min(start, first_offset) if parts else start,  # a trim may have ended inside the batch
        end=next_offset,
        first_offset=first_offset,
        parts=tuple(parts),
        written_ms=written_ms,
        aborted=led.aborted(start, next_offset),
        archiver_term=led.term,
        is_compacted=is_compacted,
        shared_folder=led.shared_folder,
        is_urgent=is_urgent,
    )
    context.background_uploads += not is_urgent
    try:
        return await context.upload(job.store, led.partition, log_range, context.settings().segment_timeout_s)
    except CorruptFile:
        log.check_soon(first)  # it is repaired from other replicas
        raise
    finally:
        context.background_uploads -= not is_urgent
        held.clear()


async def upload_empty(job: Job, start: int, end: int, timestamp: int) -> Segment:
    """Upload a segment without records for the lost offsets [start, end), so that readers continue after them."""
    led, context = job.led, job.context
    log_range = Range(start, end, start, parts=(), written_ms=timestamp, aborted=(), archiver_term=led.term)
    return await context.upload(job.store, led.partition, log_range, context.settings().segment_timeout_s)


def interval_max_s(led: LeaderPartition) -> float:
    """Return the upper bound on the partition's upload intervals."""
    return METADATA_INTERVAL_S if led.log.partition.topic in METADATA_TOPICS else float("inf")


async def local_reads(log: Log, start: int, end: int) -> list[tuple[LocalFile, LogRead]]:
    """Locate [start, end) file by file, stopping at corruption."""
    return await log.context.files.readers.when_cached(
        "uploads", lambda: list(_cached_reads(log, start, end))
    )


def _cached_reads(log: Log, start: int, end: int) -> Iterator[tuple[LocalFile, LogRead]]:
    for local in log.segments[max(bisect_right(log.bases, start) - 1, 0) :]:
        if local.base_offset >= end:
            return
        upto = min(end, local.next_offset)
        read = log.read_cached(max(start, local.base_offset), local.size, upto)
        yield local, read
        if read.next_offset < upto:
            return
