"""Fences the archiver when another cluster has taken a topic over (`engine.tiered.owners`)."""

from collections.abc import Sequence
from dataclasses import replace

from engine.objectstore.errors import StoreError
from engine.objectstore.names import MANIFEST_NUMBERS_PER_OWNER
from engine.tiered.conditions import ARCHIVE_NOT_RETURNED
from engine.tiered.find_topic import newest_manifest
from engine.tiered.gaps import inspect_objects
from engine.tiered.manifest import PartitionManifest, Segment
from engine.tiered.owners import read_ownership, takeover_error
from engine.tiered.upload.plan import widest_cover
from engine.tiered.upload.state import Job
from engine.tiered.upload.transfer import upload_empty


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
    job: Job, manifest: PartitionManifest, empty: PartitionManifest
) -> PartitionManifest:
    """Return the manifest to continue from after a change of owner. `empty` is one without records.

    The previous manifest and its objects are kept: its cluster may still read them, or get the topic back.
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
    # An interim owner applied retention. If the topic was compacted there, it may have replaced any object.
    interim = newest[1]
    manifest = await job.start_at(manifest, min(interim.start_offset, manifest.end_offset))
    own, theirs = [await inspect_objects(job.store, each) for each in (manifest, interim)]
    config = job.led.log.config
    if config.in_cloud or (not config.compacted and set(own.gaps) <= set(theirs.gaps)):
        return manifest
    # A segment beyond this cluster's uploads has records that the interim owner's producers wrote.
    usable = [each for each in theirs.intact if each.next_offset <= manifest.end_offset]
    # The interim owner's compaction may have removed records that a log without compaction must keep.
    preferred, others = (usable, own.intact) if config.compacted else (own.intact, usable)
    return await _from_intact(job, manifest, preferred, others, empty)


async def _from_intact(
    job: Job,
    manifest: PartitionManifest,
    preferred: Sequence[Segment],
    others: Sequence[Segment],
    empty: PartitionManifest,
) -> PartitionManifest:
    """Return `empty` with the records of `manifest` that are in intact segments of either owner.

    An empty segment takes the place of lost ones, unless the log has their records. A compacted log
    uploads everything again that it has on disk.
    """
    log = job.led.log
    start, needed_end = manifest.start_offset, min(log.local_start_offset, manifest.end_offset)
    end = needed_end if log.config.compacted else manifest.end_offset
    segments: list[Segment] = []
    lost, reached = [], start
    for segment in widest_cover(preferred, others, start=start, end=end):
        if reached < segment.base_offset:
            if segment.base_offset > needed_end:
                break
            lost.append((reached, segment.base_offset))
            if segments:
                segments.append(await upload_empty(job, *lost[-1], segments[-1].max_timestamp))
        segments.append(segment)
        reached = segment.next_offset
    if reached < needed_end:
        lost.append((reached, needed_end))  # the next upload covers these offsets
    if lost:
        topic, index = log.partition
        ranges = ", ".join(f"{first} to {after - 1}" for first, after in lost)
        ARCHIVE_NOT_RETURNED.report(topic, f"partition {index}: offsets {ranges}")
    if not segments:
        return empty.start_at(log.local_start_offset)
    start = max(start, segments[0].base_offset)
    return replace(
        empty,
        start_offset=start,
        end_offset=reached,
        segments=tuple(segments),
        epochs=tuple(pair for pair in manifest.start_at(start).epochs if pair[1] < reached),
        replaced=manifest.replaced,
    )
