"""Fences the archiver when another cluster has taken a topic over (`engine.tiered.owners`)."""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace

from engine.objectstore.errors import ObjectMissing, StoreError
from engine.objectstore.names import MANIFEST_NUMBERS_PER_OWNER
from engine.tiered.conditions import ARCHIVE_NOT_RETURNED
from engine.tiered.find_topic import newest_manifest
from engine.tiered.gaps import gaps_of
from engine.tiered.manifest import PartitionManifest, Segment, Spillover
from engine.tiered.owners import read_ownership, takeover_error
from engine.tiered.upload.state import Job


async def check_owner(job: Job) -> None:
    """Raise `TakenOver` if another cluster now owns the topic's objects."""
    archive, led = job.archive, job.led
    topic, timeout_s, before = led.partition.topic, job.context.settings().manifest_timeout_s, archive.owners
    archive.owners = await read_ownership(job.store, topic, before, timeout_s=timeout_s)
    other = archive.owners.owner_other_than(topic.revision if led.topic_id is None else led.topic_id)
    if other is not None:
        archive.reset()
        raise takeover_error(other)
    if archive.owners.since != before.since and archive.manifest is not None:
        archive.reset()
        raise StoreError("another cluster owned the topic temporarily; the manifest will be reloaded")
    archive.ownership_checked_s = job.context.clock.monotonic()


async def begin_as_owner(
    job: Job, manifest: PartitionManifest, empty: PartitionManifest | None
) -> PartitionManifest:
    """Return the manifest to continue from after a change of owner; it is written at once.

    The previous manifest and its objects are kept: its cluster may still read them, or get the topic back.
    `empty` is a manifest without records, given for a compacted log.
    """
    archive = job.archive
    if manifest.honors_takeovers:
        archive.inherited_manifest = archive.name
        manifest = replace(manifest, replaced=())
    before = archive.number // MANIFEST_NUMBERS_PER_OWNER
    archive.number, archive.is_changed = archive.owners.number, True
    archive.topic = b""
    newest = await newest_manifest(job.store, manifest.partition)
    if newest is None or newest[0].owners <= before:
        return manifest
    # An interim owner applied retention. If the log is compacted, it may have replaced any object.
    if empty is not None:
        return await _below_local_log(job, manifest, newest[1], empty)
    start = min(newest[1].start_offset, manifest.end_offset)
    return await job.start_at(manifest, start)


async def _below_local_log(
    job: Job, own: PartitionManifest, interim: PartitionManifest, empty: PartitionManifest
) -> PartitionManifest:
    """Return `empty` with the records that this compacted log lacks on disk.

    A log lacks some if it became compacted after local retention. The others are uploaded again.
    The interim owner's copy is used, unless that is incomplete and this cluster's objects still exist.
    """
    log = job.led.log
    needed_end = min(log.local_start_offset, own.end_offset)
    start = max(own.start_offset, interim.start_offset)
    kept = await _prefix(job, interim, needed_end, start=start, own_end=own.end_offset)
    if kept.end_offset < needed_end:
        with suppress(ObjectMissing):  # the interim owner may have deleted a spillover manifest too
            original = await _prefix(job, own, needed_end, start=start, own_end=own.end_offset)
            original = await job.start_at(original, start)
            if not await gaps_of(job.store, original):
                kept = original
    end = kept.end_offset
    if end < needed_end:
        topic, index = log.partition
        ARCHIVE_NOT_RETURNED.report(topic, f"offsets {end} to {needed_end - 1} of partition {index}")
    if start >= min(end, needed_end):
        return empty.start_at(log.local_start_offset)
    kept = replace(
        empty,
        start_offset=kept.start_offset,
        end_offset=end,
        segments=kept.segments,
        spillovers=kept.spillovers,
        epochs=tuple(pair for pair in own.start_at(start).epochs if pair[1] < end),
    )
    return await job.start_at(kept, start)


async def _prefix(
    job: Job, manifest: PartitionManifest, needed_end: int, *, start: int, own_end: int
) -> PartitionManifest:
    """Return `manifest` with only the objects that begin below `needed_end`. It ends at `start` or later."""
    segments: Sequence[Segment] = manifest.segments
    spillovers = tuple(each for each in manifest.spillovers if each.next_offset <= needed_end)
    if len(spillovers) < len(manifest.spillovers) and start < needed_end:
        segments = await job.spilled_segments(manifest, manifest.spillovers[len(spillovers)])
    # A segment beyond this cluster's uploads has records that the interim owner's producers wrote.
    segments = tuple(
        each
        for each in segments
        if each.base_offset < needed_end and manifest.start_offset < each.next_offset <= own_end
    )
    entries: tuple[Segment | Spillover, ...] = (*spillovers, *segments)
    end = max(start, entries[-1].next_offset) if entries else start
    return replace(manifest, end_offset=end, segments=segments, spillovers=spillovers)
