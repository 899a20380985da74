"""Applies trims and retention to the manifest, and deletes the objects that it no longer lists."""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace

from engine.base.clock import expiry_ms
from engine.objectstore.errors import ObjectMissing
from engine.storage.removal import Removal
from engine.tiered.manifest import Segment, may_hide_timestamps
from engine.tiered.upload.ownership import check_owner
from engine.tiered.upload.plan import start_after_retention
from engine.tiered.upload.state import Job

OWNERSHIP_CHECK_AGE_S = 5.0
"""The maximum age of the ownership check that precedes a deletion."""


async def apply_trim(job: Job) -> None:
    """Drop the records that DeleteRecords removed, uploaded or not."""
    archive = job.archive
    if archive.manifest is not None and job.is_trimmed():
        start = job.recorded_start()
        archive.manifest = await job.start_at(archive.manifest, start)
        archive.is_changed = True


async def apply_retention(job: Job) -> None:
    """Drop the segments that are past the topic's retention, if its config is confirmed as current (ADR 66)."""
    archive, led = job.archive, job.led
    manifest, log = archive.manifest, led.log
    assert manifest is not None
    start = manifest.start_offset
    config = log.config
    if config.deletes and (config.retention_ms is not None or config.retention_bytes is not None):
        oldest: Sequence[Segment] = manifest.segments
        if manifest.spillovers:
            oldest = await job.spilled_segments(manifest, manifest.spillovers[0])
        tail_bytes = sum(
            segment.size for segment in log.segments if segment.base_offset >= manifest.end_offset
        )
        local_start = min(log.local_start_offset, led.limits.removable_below(log, Removal.REMOTE_RETENTION))
        segments = [segment for segment in oldest if segment.next_offset > start]
        if config.retention_ms is not None:
            await _date_by_upload(
                job, segments, local_start, expiry_ms(job.context.clock) - config.retention_ms
            )
        start = start_after_retention(
            segments,
            start=start,
            local_start=local_start,
            total_bytes=manifest.size_bytes + tail_bytes,
            retention_ms=config.retention_ms,
            retention_bytes=config.retention_bytes,
            now_ms=expiry_ms(job.context.clock),
        )
    if start <= manifest.start_offset:
        return
    confirm = job.context.recorder.confirm
    is_confirmed = (confirm is None or await confirm()) and log.config == config
    # The confirmation may have revealed a new transform.
    if is_confirmed and start <= led.limits.removable_below(log, Removal.REMOTE_RETENTION):
        led.limits.report_overrun(log, Removal.REMOTE_RETENTION, start)
        archive.manifest = await job.start_at(manifest, start)
        archive.is_changed = True


async def _date_by_upload(
    job: Job, segments: list[Segment], local_start: int, expired_before_ms: int
) -> None:
    """Let the oldest segments age from their upload if they seem expired but `may_hide_timestamps`."""
    timeout_s = job.context.settings().segment_timeout_s
    for at, segment in enumerate(segments):
        if segment.next_offset > local_start or segment.max_timestamp >= expired_before_ms:
            return
        if may_hide_timestamps(segments, at):
            with suppress(ObjectMissing):
                key = job.led.partition.segment_key(segment.name)
                uploaded_ms = await job.store.modified_ms(key, timeout_s=timeout_s)
                if uploaded_ms >= expired_before_ms:
                    segments[at] = segment._replace(max_timestamp=uploaded_ms)
                    return


async def delete_replaced(job: Job) -> None:
    """Delete the objects that the recorded manifest lists as replaced; the next manifest omits them."""
    archive, context = job.archive, job.context
    if context.clock.monotonic() > archive.ownership_checked_s + OWNERSHIP_CHECK_AGE_S:
        await check_owner(job)
    names = archive.deletable
    keys = [job.led.partition.key(name) for name in names]
    await job.store.delete(keys, timeout_s=context.settings().segment_timeout_s)
    context.deleted_objects += len(keys)
    deleted = set(names)
    archive.deletable = ()
    archive.replaced = tuple(name for name in archive.replaced if name not in deleted)
    archive.delete_later()
    if archive.manifest is not None:
        left = tuple(name for name in archive.manifest.replaced if name not in deleted)
        archive.manifest = replace(archive.manifest, replaced=left)
