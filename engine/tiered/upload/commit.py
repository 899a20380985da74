"""Loads a partition's manifest and commits new versions through the controller."""

from dataclasses import replace
from functools import partial

from engine.objectstore.errors import ManifestError, ObjectMissing, StoreError
from engine.objectstore.names import ManifestName
from engine.storage.epochs import common_end
from engine.tiered.conditions import ARCHIVE_AHEAD
from engine.tiered.find_topic import newest_manifest, newest_name
from engine.tiered.manifest import PartitionManifest
from engine.tiered.upload.divergence import without_diverged
from engine.tiered.upload.ownership import begin_as_owner, check_owner
from engine.tiered.upload.state import GRACE_S, Job, LeaderPartition, ManifestChange, RecordedManifest

MISSING_MANIFEST_HINT = "uploads of this partition are paused until the manifest is restored; if it is permanently lost, run rpk cluster storage reset-archive --dry-run"
MERGE_COMMIT_TIMEOUT_S = 6 * 3600.0
"""A merged object that is not recorded by then is abandoned: a later leader may delete it as an orphan."""
SEGMENTS_MAX = 512
"""A longer manifest moves its older half to a spillover manifest."""


async def load_manifest(job: Job) -> None:
    """Load the recorded manifest or, if the controller has none, the newest one in the bucket."""
    store, archive, led, context = job.store, job.archive, job.led, job.context
    await check_owner(job)
    timeout_s = context.settings().manifest_timeout_s
    log, known = led.log, context.recorder.known(led.log.log_id)
    single_replica_end = log.active.base_offset if log.config.compacted else 0
    empty = partial(PartitionManifest.empty, led.partition, single_replica_end=single_replica_end)
    manifest = empty(log.start_offset)
    name, archive.required_end, archive.loaded_start = None, 0, log.local_start_offset
    if known is not None and not known.manifest:
        # An operator reset its archive, or it was trimmed before the first manifest: other manifests are stale.
        newest = await newest_name(store, led.partition)
        archive.name = ""
        archive.number = max(0 if newest is None else newest.number, archive.owners.number)
        archive.manifest = empty(log.local_start_offset)
        archive.written_start, archive.is_changed = 0, known.start_offset > 0
        return
    if known is None or known.end_offset < log.local_start_offset:
        # The controller's log may have been lost, or an operator forced a recovery without some replicas.
        loaded = await newest_manifest(store, led.partition)
        if loaded is not None:
            name, manifest = loaded
    else:
        name = ManifestName.parse(known.manifest)
        if name is None:
            raise ManifestError(f"{known.manifest} is not a valid manifest name")
        try:
            data = await store.get(led.partition.manifest_key(name), timeout_s=timeout_s)
        except ObjectMissing as error:
            raise ObjectMissing(f"{error}; {MISSING_MANIFEST_HINT}") from error
        manifest = PartitionManifest.decode(data, name)
    is_recorded = known is not None and str(name) == known.manifest
    uploaded_end = manifest.end_offset
    if name is not None and not (log.config.compacted and is_recorded):
        end = _shared_end(led, manifest, is_recorded=is_recorded)
        if end < manifest.end_offset:
            ARCHIVE_AHEAD.report(
                log.partition.topic, f"{log.partition}: object storage diverges from this log at offset {end}"
            )
            if log.config.compacted and log.local_start_offset <= manifest.start_offset:
                manifest = empty(log.start_offset)
            else:
                manifest = await without_diverged(job, manifest, end)
    written_start = manifest.start_offset
    if known is not None and known.start_offset > manifest.start_offset:
        manifest = await job.start_at(manifest, known.start_offset)
    archive.name = "" if known is None else known.manifest
    archive.written_start = written_start if is_recorded else 0
    archive.number = 0 if name is None else name.number
    archive.is_changed = name is not None and (
        str(name) != archive.name or manifest.start_offset != written_start
    )
    if archive.number < archive.owners.number:
        manifest = await begin_as_owner(job, manifest, empty(log.start_offset))
    archive.required_end = _required_end(led, manifest, uploaded_end, known)
    archive.manifest = manifest
    if name is not None and str(name) == archive.name:
        archive.replaced = archive.deletable = manifest.replaced
        archive.delete_s = context.clock.monotonic() + GRACE_S


def _required_end(
    led: LeaderPartition, manifest: PartitionManifest, uploaded_end: int, known: RecordedManifest | None
) -> int:
    """Return the offset up to which the log must be uploaded again before `manifest` is written, or 0."""
    log = led.log
    end = min(uploaded_end, log.end_offset)
    if end <= max(manifest.end_offset, log.local_start_offset):
        return 0
    # Records that only the bucket has are not served until a manifest is recorded, so that must not wait
    # for uploads: a transaction whose marker was lost stops them indefinitely.
    served_end = max(manifest.start_offset, 0 if known is None else known.end_offset)
    if served_end < min(manifest.end_offset, log.local_start_offset):
        return 0
    return end if log.config.remote_write or log.config.compacted else 0


def _shared_end(led: LeaderPartition, manifest: PartitionManifest, *, is_recorded: bool) -> int:
    """Return the offset up to which the manifest and the log have the same records.

    Records that were rehydrated from the bucket (ADR 40) have later epochs in the log, whatever its present cleanup policy.
    """
    log, end = led.log, manifest.end_offset
    compare_from = partial(common_end, manifest.epochs, end, log.epochs.entries(), local_end=log.end_offset)
    start = max(log.local_start_offset, led.inherited_end)
    # Within one Raft history, a match at the last offset implies all earlier ones. A forced recovery may reuse an epoch.
    if is_recorded and compare_from(max(start, end - 1)) == end:
        return end
    return compare_from(start)


async def commit_manifest(job: Job) -> None:
    """Upload the manifest and have the controller record it."""
    store, archive, led, context = job.store, job.archive, job.led, job.context
    manifest, log_id = archive.manifest, led.log.log_id
    assert manifest is not None
    timeout_s = context.settings().manifest_timeout_s
    if context.clock.monotonic() > archive.merged_s + MERGE_COMMIT_TIMEOUT_S:
        archive.reset()
        raise StoreError("merged objects were not recorded in time")
    if archive.name:
        await _check_bucket(job, timeout_s)
    while len(manifest.segments) > SEGMENTS_MAX:
        manifest, spillover, data = manifest.spill(SEGMENTS_MAX // 2)
        await store.put(led.partition.spillover_key(spillover), data, timeout_s=timeout_s)
    manifest = _replacing(manifest, archive.name, archive.inherited_manifest)
    name, data = manifest.encode(term=led.term, number=archive.number + 1)
    if archive.attempted not in {"", str(name)}:
        # Even a failed upload may be in the bucket, where readers must tell it from this one.
        manifest = _replacing(manifest, archive.attempted, archive.inherited_manifest)
        name, data = manifest.encode(term=led.term, number=archive.number + 1)
    archive.manifest, archive.attempted = manifest, str(name)
    await store.put(led.partition.manifest_key(name), data, timeout_s=timeout_s)
    # Check after the put, so that any later owner finds this manifest. If there is a new owner, it may use it: keep it.
    await check_owner(job)
    new_record = RecordedManifest(str(name), manifest.start_offset, manifest.end_offset)
    await context.recorder.record(ManifestChange(led.partition, log_id, archive.name, new_record))
    known = context.recorder.known(log_id)
    if known is None or known.manifest == archive.name:
        # This broker lost the leadership, or has not yet replayed the change that it forwarded.
        raise StoreError(f"the controller has not confirmed the manifest {name} yet")
    if known.manifest != archive.attempted:
        # The controller rejected it: a recovery from the bucket must not take it for the newest.
        archive.reset()
        await check_owner(job)  # a new owner may have found it
        await store.delete([led.partition.manifest_key(name)], timeout_s=timeout_s)
        return
    archive.name, archive.number, archive.attempted = archive.attempted, name.number, ""
    archive.is_changed, archive.written_start = False, manifest.start_offset
    archive.merged_s = float("inf")
    archive.manifest_written_s = context.clock.monotonic()
    archive.replaced = manifest.replaced
    archive.delete_later()


def _replacing(manifest: PartitionManifest, name: str, inherited: str) -> PartitionManifest:
    """Return `manifest` with the manifest `name` listed as replaced, unless that is the previous owner's."""
    if name in {"", inherited, *manifest.replaced}:
        return manifest
    return replace(manifest, replaced=(*manifest.replaced, name))


async def _check_bucket(job: Job, timeout_s: float) -> None:
    """Raise `StoreError` if the bucket was emptied, or is a directory that is no longer mounted."""
    recorded = ManifestName.parse(job.archive.name)
    assert recorded is not None
    try:
        await job.store.size(job.led.partition.manifest_key(recorded), timeout_s=timeout_s)
    except ObjectMissing as error:
        job.archive.reset()  # what was uploaded since then may be gone as well
        raise ObjectMissing(f"{error}; {MISSING_MANIFEST_HINT}") from error
