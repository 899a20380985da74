"""Merges small segments in the bucket, and replaces those that compaction has shrunk."""

import asyncio
from collections.abc import Sequence

from engine.storage.log import Log
from engine.tiered.manifest import Segment
from engine.tiered.upload.plan import merge_start, next_merge
from engine.tiered.upload.state import CONCURRENT_BACKGROUND_UPLOADS, Job
from engine.tiered.upload.transfer import local_reads, upload_range


async def merge_segments(job: Job) -> bool:
    """Upload one run of small or outdated segments again as one object; return whether there may be more."""
    archive, led, context = job.archive, job.led, job.context
    manifest, log, settings = archive.manifest, led.log, context.settings()
    assert manifest is not None
    if led.shared_folder:
        return False  # the log has placeholders for objects that may be gone by now
    size_max = settings.size_target or log.config.segment_bytes
    size_min = size_max // 2 if settings.size_min is None else settings.size_min
    run = next_merge(
        manifest.segments,
        await local_sizes(log, manifest.segments),
        start=merge_start(manifest, log.local_start_offset, led.term),
        size_min=size_min if settings.merges else 0,
        size_max=size_max,
        boundary=led.inherited_end,
        reuploads_compacted=settings.reuploads_compacted,
    )
    if run is None:
        return False
    if context.background_uploads >= CONCURRENT_BACKGROUND_UPLOADS:
        return True
    small, began_s = manifest.segments[slice(*run)], context.clock.monotonic()
    merged = await upload_range(job, small[0].base_offset, small[-1].next_offset)
    archive.manifest = manifest.merge(merged)
    archive.merged_s = min(archive.merged_s, began_s)
    archive.is_changed = True
    return True


async def local_sizes(log: Log, segments: Sequence[Segment]) -> list[int]:
    """Return each segment's size in the local log, which compaction may have reduced."""
    if not log.config.compacted:
        return [segment.size_bytes for segment in segments]
    sizes = []
    for segment in segments:
        size = segment.size_bytes
        if segment.base_offset >= log.local_start_offset:
            size = sum(
                read.bytes for _, read in await local_reads(log, segment.base_offset, segment.next_offset)
            )
            await asyncio.sleep(0)
        sizes.append(size)
    return sizes
