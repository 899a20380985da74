"""The archiver's settings and per-partition state, shared by its steps."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from typing import NamedTuple
from uuid import UUID

from engine.base.clock import Clock
from engine.objectstore.errors import ObjectMissing
from engine.objectstore.names import RemotePartition, SpilloverName
from engine.objectstore.store import ObjectStore
from engine.storage.log import Log
from engine.storage.removal import RemovalLimits
from engine.tiered.manifest import PartitionManifest, Segment, Spillover, TopicManifest, decode_segments
from engine.tiered.owners import Owners
from engine.tiered.upload.segment import Range

CONCURRENT_PARTITIONS = 4
"""Concurrent jobs; each upload holds a few parts in memory."""
CONCURRENT_BACKGROUND_UPLOADS = CONCURRENT_PARTITIONS - 1
"""Concurrent throttled uploads; one slot stays free for urgent uploads and manifests."""
GRACE_S = 60.0
"""How long replaced objects are kept for readers that use an earlier manifest."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ArchiverSettings:
    """Values of the cluster properties `cloud_storage_…`."""

    segment_interval_s: float | None
    """How often the active segment is uploaded; None: only once it is sealed."""
    shared_interval_s: float = 60.0
    """How often a cloud topic's placeholders are rewritten into a segment."""
    manifest_interval_s: float
    """The minimum time between two manifests of a partition."""
    segment_timeout_s: float
    manifest_timeout_s: float
    housekeeping_s: float
    """How often retention is applied."""
    merges: bool = False
    reuploads_compacted: bool = False
    """Whether compacted segments are uploaded again."""
    size_target: int | None = None
    """The maximum size of a merged object; None: `segment.bytes`."""
    size_min: int | None = None
    """Objects of this size are not merged; None: half the target."""
    scrub_enabled: bool = False


class RecordedManifest(NamedTuple):
    """The manifest and offsets that the controller has recorded for a partition."""

    manifest: str
    start_offset: int
    end_offset: int


@dataclass(frozen=True, slots=True, kw_only=True)
class LeaderPartition:
    """A snapshot of a partition that this broker leads."""

    partition: RemotePartition
    log: Log
    limits: RemovalLimits
    term: int
    stable_offset: int
    aborted: Callable[[int, int], Sequence[tuple[int, int, int]]]
    """Returns the aborted transactions that overlap [start, end)."""
    topic: TopicManifest | None
    """Set for partition 0, whose leader uploads it."""
    shared_folder: str = ""
    """For a cloud topic, the key prefix of the shared objects; otherwise empty."""
    inherited_end: int = 0
    """For a recovered compacted topic, the offset after the previous owner's records."""
    topic_id: UUID | None = None
    """The topic's id in this cluster; None: the id in its object names."""


class ManifestChange(NamedTuple):
    """A request to record a newer manifest."""

    partition: RemotePartition
    log_id: int
    replaces: str
    known: RecordedManifest


class ManifestRecorder(NamedTuple):
    """Access to the controller's record of manifests."""

    known: Callable[[int], RecordedManifest | None]
    """Returns the recorded manifest of a log ID, or None if there is none or this broker is not the leader.
    May lag `record`.
    """
    record: Callable[[ManifestChange], Awaitable[None]]
    """Records a manifest. Raises `OperatingError` if the outcome is unknown."""
    confirm: Callable[[], Awaitable[bool]] | None = None
    """Returns whether this broker's metadata is current (ADR 66). None without a cluster."""


Upload = Callable[[ObjectStore, RemotePartition, Range, float], Awaitable[Segment]]
"""The signature of `engine.tiered.upload.segment.upload`."""


@dataclass(slots=True)
class ArchiverContext:
    """Dependencies and counters that all jobs share."""

    recorder: ManifestRecorder
    settings: Callable[[], ArchiverSettings]
    clock: Clock
    upload: Upload
    background_uploads: int = 0
    """Running uploads that are not urgent."""
    uploaded_bytes: int = 0
    uploaded_segments: int = 0
    deleted_objects: int = 0


@dataclass(slots=True)
class ArchiveState:
    """The state of one partition during one leader term. Times are monotonic."""

    term: int
    manifest: PartitionManifest | None = None
    """The recorded manifest plus later changes; None until it is loaded."""
    name: str = ""
    """The name of the recorded manifest."""
    attempted: str = ""
    """A manifest whose upload or commit has an unknown outcome."""
    number: int = 0
    written_start: int = 0
    """The start offset in the recorded manifest."""
    required_end: int = 0
    """A manifest that ends below this offset is not written: it would hide records that the bucket has."""
    loaded_start: int = 0
    """The start of the local log when the manifest was loaded."""
    is_changed: bool = False
    uploaded_s: float = 0.0
    """When uploads last caught up."""
    behind_s: float = float("inf")
    """Since when the backlog has exceeded one object."""
    segment_uploaded_s: float = float("-inf")
    """When the last segment was uploaded."""
    manifest_written_s: float = float("-inf")
    """When the last manifest was recorded."""
    retention_s: float = float("-inf")
    retry_s: float = float("-inf")
    failures: int = 0
    error: str = ""
    """Why the last job failed; empty if it succeeded."""
    is_taken_over: bool = False
    topic: bytes = b""
    """The topic manifest as last written."""
    topic_checked_s: float = 0.0
    """When the bucket was last known to have it."""
    task: asyncio.Task[None] | None = None
    spilled: dict[SpilloverName, tuple[Segment, ...]] = field(default_factory=dict)
    """The segments of the spillover manifest that was read last."""
    scrub_s: float = 0.0
    """When the next scrub is due."""
    replaced: tuple[str, ...] = ()
    """The objects that the recorded manifest lists as replaced."""
    deletable: tuple[str, ...] = ()
    """The replaced objects to delete at `delete_s`."""
    delete_s: float = 0.0
    merged_s: float = float("inf")
    """When the oldest merged object that is not recorded yet was uploaded."""
    may_merge: bool = False
    owners: Owners = field(default_factory=Owners)
    ownership_checked_s: float = float("-inf")
    """When ownership was last confirmed."""
    inherited_manifest: str = ""
    """The previous owner's manifest: that cluster may still read it, or get the topic back."""

    def reset(self) -> None:
        """Discard the in-memory manifest, so that the next job reloads the recorded one."""
        self.manifest, self.attempted, self.is_changed = None, "", False
        self.replaced = self.deletable = ()
        self.retention_s = float("-inf")
        self.merged_s = float("inf")

    def is_write_due(self, before_s: float) -> bool:
        """Return whether the manifest has changes and was last written by `before_s`."""
        manifest = self.manifest
        has_changes = (
            self.is_changed
            and manifest is not None
            and manifest.end_offset >= max(manifest.single_replica_end, self.required_end)
        )
        return has_changes and self.manifest_written_s <= before_s

    def delete_later(self) -> None:
        """Schedule the deletion of replaced objects for `GRACE_S` after the manifest was recorded."""
        if not self.deletable:
            self.deletable, self.delete_s = self.replaced, self.manifest_written_s + GRACE_S


class Job(NamedTuple):
    """One run of the archiver for one partition."""

    context: ArchiverContext
    store: ObjectStore
    archive: ArchiveState
    led: LeaderPartition

    def recorded_start(self) -> int:
        """Return the controller's start offset, which DeleteRecords raises ahead of the manifest's."""
        known = self.context.recorder.known(self.led.log.log_id)
        return 0 if known is None else known.start_offset

    def is_trimmed(self) -> bool:
        """Return whether the controller has recorded a trim that is yet to be applied to the manifest."""
        archive = self.archive
        if archive.manifest is None:
            return False
        # A new manifest takes its start from the log, which is trimmed first, so it may match but is still unwritten.
        is_new = not archive.name and not archive.is_changed
        return self.recorded_start() > (0 if is_new else archive.manifest.start_offset)

    async def start_at(self, manifest: PartitionManifest, offset: int) -> PartitionManifest:
        """Return `manifest` without the segments below `offset`, including spilled ones."""
        listed: list[Segment] = []
        for spillover in manifest.spillovers:
            if spillover.base_offset < offset:
                with suppress(ObjectMissing):  # it is lost, or an interim owner's retention deleted it
                    listed += await self.spilled_segments(manifest, spillover)
        return manifest.start_at(offset, listed)

    async def spilled_segments(
        self, manifest: PartitionManifest, spillover: Spillover
    ) -> tuple[Segment, ...]:
        """Return the segments that a spillover manifest lists."""
        name = spillover.name
        if name not in self.archive.spilled:
            key = manifest.partition.spillover_key(name)
            data = await self.store.get(key, timeout_s=self.context.settings().manifest_timeout_s)
            self.archive.spilled = {name: decode_segments(data, name)}
        return self.archive.spilled[name]
