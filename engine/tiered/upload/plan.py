"""Decides which segments to upload, merge and delete. No I/O."""

from bisect import bisect_right
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from engine.objectstore.names import ManifestName, SegmentName, SpilloverName
from engine.tiered.manifest import PartitionManifest, Segment

MERGED_MIN = 32
"""The number of consecutive small segments at which they are merged even if the result is still small."""


class LocalSegment(NamedTuple):
    """The offset range of a local log segment."""

    base_offset: int
    next_offset: int
    is_sealed: bool


def next_upload(
    segments: Sequence[LocalSegment], *, end: int, limit: int, is_due: bool
) -> tuple[int, int] | None:
    """Return the offsets [start, end) of the next object, or None if nothing is ready.

    `end` is the end offset in the bucket, and `limit` the last stable offset. A sealed segment is uploaded
    once it is entirely below the limit; with `is_due`, any records below the limit are. An object never spans
    segments.
    """
    for segment in segments:
        upto = min(segment.next_offset, limit)
        if upto <= max(end, segment.base_offset):
            continue
        if is_due or (segment.is_sealed and upto == segment.next_offset):
            return end, upto
        return None
    return None


def merge_start(manifest: PartitionManifest, local_start: int, term: int) -> int:
    """Return the lowest offset that the leader of `term` may merge, which uploads it again from the local log.
    That is `local_start`, the start of that log, but at least `manifest.single_replica_end` if another term
    uploaded a segment below that offset.
    """
    is_mixed = any(
        segment.base_offset < manifest.single_replica_end and segment.name.archiver_term != term
        for segment in manifest.segments
    )
    return max(local_start, manifest.single_replica_end) if is_mixed else local_start


def next_merge(
    segments: Sequence[Segment],
    sizes: Sequence[int],
    *,
    start: int,
    size_min: int,
    size_max: int,
    reuploads_compacted: bool = False,
    boundary: int = 0,
) -> tuple[int, int] | None:
    """Return the next index range [first, last) of `segments` to re-upload as one object, or None.

    The merged object holds at most `size_max` bytes. It does not span the offset `boundary`, so that a previous owner
    can take back its records without this cluster's.

    Segments below `size_min` are merged once they reach it together. On a quiet partition, a run of
    `MERGED_MIN` is merged earlier if none has more than half of the bytes, so each record is re-uploaded only
    a few times. Segments that begin before `start` (see `merge_start`) are left alone.

    `sizes` holds each segment's current size in the leader's log. With `reuploads_compacted`, segments that compaction has
    shrunk by a quarter are re-uploaded with their small neighbours. A segment that is larger locally than in
    the bucket is left alone.
    """
    for first, segment in enumerate(segments):
        if segment.base_offset < start:
            continue
        total = largest = 0
        last = first
        is_renewed = False
        for listed_segment, size in zip(segments[first:], sizes[first:], strict=True):
            has_shrunk = (
                reuploads_compacted
                and size < listed_segment.size_bytes
                and 4 * (listed_segment.size_bytes - size) >= listed_segment.size_bytes
            )
            is_chosen = has_shrunk or size < size_min
            if (
                not is_chosen
                or size > listed_segment.size_bytes
                or (last > first and (total + size > size_max or listed_segment.base_offset == boundary))
            ):
                break
            is_renewed = is_renewed or has_shrunk
            total += size
            largest = max(largest, size)
            last += 1
        count = last - first
        is_large = total >= size_min or (count >= MERGED_MIN and total >= 2 * largest)
        if is_renewed or (count > 1 and is_large):
            return first, last
    return None


def start_after_retention(
    segments: Sequence[Segment],
    *,
    start: int,
    local_start: int,
    total_bytes: int,
    retention_ms: int | None,
    retention_bytes: int | None,
    now_ms: int,
) -> int:
    """Return the bucket's start offset after retention, or `start` if nothing expires.

    `segments` are the oldest remote segments, and `total_bytes` is the partition's size across both tiers.
    Segments that are still on the leader's disk (from `local_start` on) are kept, because local retention
    must remove them first.
    """
    for segment in segments:
        if segment.next_offset > local_start:
            break
        is_old = retention_ms is not None and now_ms - segment.max_timestamp > retention_ms
        is_over_size = retention_bytes is not None and total_bytes - segment.size_bytes >= retention_bytes
        if not is_old and not is_over_size:
            break
        total_bytes -= segment.size_bytes
        start = max(start, segment.next_offset)
    return start


def orphaned_objects(
    names: Iterable[str], manifest: PartitionManifest, segments: Sequence[Segment], recorded: ManifestName
) -> list[str]:
    """Return a partition's orphaned objects: unrecorded uploads and manifests, and the remains of replaced
    ones.

    `segments` holds all segments of `manifest`, including spilled ones. The manifest may be stale, so
    anything that a later one could reference is kept: segments beyond its end, and spillover manifests
    (objects that list older segments) for segments that `manifest` itself still lists.
    Unrecognized names are kept too. A merged object that is not yet recorded
    looks like an orphan, so delete only old objects.
    """
    needed = {
        *(str(segment.name) for segment in segments),
        *(str(spillover.name) for spillover in manifest.spillovers),
    }
    listed_end = manifest.segments[0].base_offset if manifest.segments else manifest.end_offset
    orphans = []
    for name in names:
        stem = name.removesuffix(".index").removesuffix(".tx")
        segment, spillover, written = (
            SegmentName.parse(stem),
            SpilloverName.parse(name),
            ManifestName.parse(name),
        )
        if stem not in needed and (
            (segment is not None and segment.last_offset < manifest.end_offset)
            or (spillover is not None and spillover.last_offset < listed_end)
            or (written is not None and written.number <= recorded.number and written != recorded)
        ):
            orphans.append(name)
    return orphans


def widest_cover(
    preferred: Sequence[Segment], others: Sequence[Segment], *, start: int, end: int
) -> list[Segment]:
    """Return the disjoint segments that cover most of [start, end), in order. Ties go to `preferred`.

    This is weighted interval scheduling.
    """

    def width(segment: Segment) -> int:
        return min(segment.next_offset, end) - max(segment.base_offset, start)

    favored = set(preferred)
    segments = [each for each in dict.fromkeys((*preferred, *others)) if width(each) > 0]
    segments.sort(key=lambda each: each.next_offset)
    ends = [each.next_offset for each in segments]
    best = [(0, 0)]  # for the first n segments: the offsets covered, and those of them in preferred segments
    for segment in segments:
        covered, in_favored = best[bisect_right(ends, segment.base_offset)]
        best.append(
            max(best[-1], (covered + width(segment), in_favored + width(segment) * (segment in favored)))
        )
    chosen, count = [], len(segments)
    while count:
        if best[count] == best[count - 1]:
            count -= 1
        else:
            chosen.append(segments[count - 1])
            count = bisect_right(ends, chosen[-1].base_offset)
    return chosen[::-1]
