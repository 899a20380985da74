"""Finds the records that a manifest lists but the bucket lacks, with one listing per partition. Read-only."""

import asyncio
from collections.abc import Sequence
from typing import NamedTuple

from engine.objectstore.errors import ManifestError, ObjectMissing
from engine.objectstore.store import ObjectStore
from engine.tiered.find_topic import TIMEOUT_S
from engine.tiered.manifest import PartitionManifest, Segment, decode_segments


class Gap(NamedTuple):
    """Offsets that cannot be read, because the object `key` is missing or corrupt."""

    partition: int
    base_offset: int
    next_offset: int
    key: str


class Inspection(NamedTuple):
    """A manifest's intact segments and its gaps, both in offset order."""

    intact: list[Segment]
    gaps: list[Gap]


async def gaps_of(store: ObjectStore, manifest: PartitionManifest) -> list[Gap]:
    """Return a partition's gaps in offset order. Indexes and segment contents are not checked. Raises `StoreError`."""
    if manifest.start_offset == manifest.end_offset:
        return []
    return (await inspect_objects(store, manifest)).gaps


async def inspect_objects(store: ObjectStore, manifest: PartitionManifest) -> Inspection:
    """Divide a manifest's readable segments into those that the bucket has and gaps. Raises `StoreError`."""
    remote, result = manifest.partition, Inspection([], [])
    sizes = {
        info.key: info.size_bytes
        async for page in store.list(remote.segments_folder, timeout_s=TIMEOUT_S)
        for info in page
    }

    def check(segments: Sequence[Segment]) -> None:
        for segment in segments:
            if segment.next_offset <= manifest.start_offset:
                continue
            needed = {remote.segment_key(segment.name): segment.size_bytes}
            if segment.aborted_bytes:
                needed[remote.aborted_key(segment.name)] = segment.aborted_bytes
            lost = [key for key, size in needed.items() if sizes.get(key) != size]
            result.gaps.extend(
                Gap(remote.number, segment.base_offset, segment.next_offset, key) for key in lost
            )
            if not lost:
                result.intact.append(segment)

    for spillover in manifest.spillovers:
        key = remote.spillover_key(spillover.name)
        try:
            data = await store.get(key, timeout_s=TIMEOUT_S)
            check(await asyncio.to_thread(decode_segments, data, spillover.name))
        except ManifestError, ObjectMissing:
            result.gaps.append(Gap(remote.number, spillover.base_offset, spillover.next_offset, key))
    check(manifest.segments)
    return result


def gaps_detail(gaps: Sequence[Gap], *, can_trim: bool) -> str:
    """Describe the gaps and their remedy for operators. `gaps` must be sorted and not empty."""
    first = gaps[0]
    message = (
        f"offsets {first.base_offset}-{first.next_offset - 1} of partition {first.partition} cannot be read: "
        f"the object {first.key} is missing or damaged"
    )
    if len(gaps) > 1:
        message += f" (and {len(gaps) - 1} more)"
    if not can_trim:
        return f"{message}; restore the object, or run rpk doctor for a way to continue without it"
    end = max(gap.next_offset for gap in gaps if gap.partition == first.partition)
    return (
        f"{message}; restore the object, or discard the records below offset {end}: "
        f"rpk topic trim-prefix --partitions {first.partition} --offset {end}"
    )
