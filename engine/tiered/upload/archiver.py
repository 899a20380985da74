"""Schedules the tiered storage work of the partitions that this broker leads.

A job uploads stable segments, applies retention, commits a manifest, deletes the objects that the manifest replaced, scrubs and
merges. Nothing leaves a disk or the bucket before the controller has recorded the manifest (ADR 38). A failed job is retried;
producers and consumers never wait for it.
"""

import asyncio
import logging
from collections.abc import Callable, Iterable
from contextlib import suppress
from typing import NamedTuple

from engine.base.clock import Clock
from engine.base.errors import OperatingError
from engine.objectstore.errors import TakenOver
from engine.objectstore.store import ObjectStore
from engine.tiered.upload.commit import commit_manifest, load_manifest
from engine.tiered.upload.merge import merge_segments
from engine.tiered.upload.retention import apply_retention, apply_trim, delete_replaced
from engine.tiered.upload.scrub import scrub
from engine.tiered.upload.segment import upload
from engine.tiered.upload.state import (
    CONCURRENT_BACKGROUND_UPLOADS,
    CONCURRENT_PARTITIONS,
    ArchiverContext,
    ArchiverSettings,
    ArchiveState,
    Job,
    LeaderPartition,
    ManifestRecorder,
    Upload,
)
from engine.tiered.upload.topic_manifest import upload_topic_manifest
from engine.tiered.upload.transfer import interval_max_s, next_range, upload_next

logger = logging.getLogger(__name__)

TAKEOVER_HINT = (
    "this cluster no longer uploads or deletes its objects, and new records stay on local disks; "
    "delete the topic in the cluster that should not own it or, if the other cluster is gone, run rpk cluster storage reclaim"
)
POLL_S = 1.0
TRIM_WAIT_S = 5.0
"""How long DeleteRecords waits for the manifest with the new start offset."""
TRIM_POLL_S = 0.05
TIME_SLICE_S = 10.0
"""How long a job uploads before it yields to other partitions."""
RETRY_S = 1.0
RETRY_S_MAX = 60.0
WARN_EVERY_S = 60.0
WARNED_MAX = 5
"""Partitions warned about per `WARN_EVERY_S`."""
FIRST_SCRUB_S = 3600.0
SCRUB_EVERY_S = 24 * 3600.0


class LastUploads(NamedTuple):
    """Seconds since this broker's last uploads of a partition; None if there was none."""

    segment_s: float | None
    manifest_s: float | None
    is_behind: bool
    """Whether the manifest has unwritten changes."""


class Archiver:
    """Runs at most one job at a time for each partition, with backoff after failures."""

    def __init__(
        self,
        *,
        store: Callable[[], ObjectStore | None],
        led: Callable[[], Iterable[LeaderPartition]],
        recorder: ManifestRecorder,
        settings: Callable[[], ArchiverSettings],
        clock: Clock,
        upload: Upload = upload,
    ) -> None:
        """`store` returns None while object storage is disabled; `led` lists the partitions to archive."""
        self._store = store
        self._leader_partitions = led
        self._clock = clock
        self.context = ArchiverContext(recorder, settings, clock, upload)
        self._archives: dict[int, ArchiveState] = {}
        self._bucket: ObjectStore | None = None
        """The bucket that `_archives` describe."""
        self._slots = asyncio.Semaphore(CONCURRENT_PARTITIONS)
        self._warned_s = float("-inf")
        self._warned: set[int] = set()
        """Ids of the logs warned about since `_warned_s`."""
        self._takeovers: dict[str, str] = {}
        """The takeover last logged for each topic."""
        self.errors = 0
        """Number of failed jobs; each is retried."""
        self._task: asyncio.Task[None] | None = None
        self._wake = asyncio.Event()

    def start(self) -> None:
        self._task = asyncio.get_running_loop().create_task(self._run(), name="archiver")

    async def close(self) -> None:
        """Cancel all jobs; the next leader repeats them."""
        tasks = [state.task for state in self._archives.values() if state.task is not None]
        if self._task is not None:
            tasks.append(self._task)
        for task in tasks:
            task.cancel()
        if tasks:
            await asyncio.wait(tasks)

    def current_errors(self) -> dict[int, str]:
        """Return the error of each failed job, by log id."""
        return {log_id: state.error for log_id, state in self._archives.items() if state.error}

    def taken_over(self) -> dict[int, str]:
        """Return the takeover error of each partition that another cluster owns, by log id."""
        return {log_id: state.error for log_id, state in self._archives.items() if state.is_taken_over}

    def last_uploads(self, log_id: int) -> LastUploads | None:
        """Return the age of a log's last uploads, or None if this broker does not upload it."""
        archive, now_s = self._archives.get(log_id), self._clock.monotonic()
        if archive is None:
            return None
        segment_s, manifest_s = (
            None if when_s == float("-inf") else now_s - when_s
            for when_s in (archive.segment_uploaded_s, archive.manifest_written_s)
        )
        return LastUploads(segment_s, manifest_s, archive.is_changed)

    async def retry_failed(self, timeout_s: float) -> None:
        """Retry failed jobs now, and wait for them."""
        store = self._store()
        failed = [state for state in self._archives.values() if state.error]
        if store is None or not failed:
            return
        for state in failed:
            state.retry_s = float("-inf")
        self.schedule(store)
        tasks = [state.task for state in failed if state.task is not None]
        if tasks:
            await asyncio.wait(tasks, timeout=timeout_s)

    async def wait_for_trim(self, log_id: int, offset: int) -> None:
        """Wait until the manifest starts at `offset`, an upload fails, or `TRIM_WAIT_S` has passed."""
        self._wake.set()
        with suppress(TimeoutError):
            async with asyncio.timeout(TRIM_WAIT_S):
                while self._store() is not None and self.context.recorder.known(log_id) is not None:
                    archive = self._archives.get(log_id)
                    if archive is not None and (archive.error or archive.written_start >= offset):
                        return
                    await asyncio.sleep(TRIM_POLL_S)

    async def _run(self) -> None:
        while True:
            with suppress(TimeoutError):
                async with asyncio.timeout(POLL_S):
                    await self._wake.wait()
            self._wake.clear()
            store = self._store()
            if store is not None:
                self.schedule(store)

    def schedule(self, store: ObjectStore) -> None:
        """Start a job for each partition that has work to do."""
        now_s = self._clock.monotonic()
        if store is not self._bucket:
            # A new bucket has only the objects that were copied there, so every manifest is reloaded.
            for state in self._archives.values():
                if state.task is not None:
                    state.task.cancel()
            self._archives, self._bucket = {}, store
        current, topics = {}, set()
        for led in self._leader_partitions():
            log_id = led.log.log_id
            archive = self._archives.get(log_id)
            if archive is None or archive.term != led.term:
                if archive is not None and archive.task is not None:
                    archive.task.cancel()
                archive = ArchiveState(led.term, uploaded_s=now_s, scrub_s=now_s + FIRST_SCRUB_S)
            current[log_id] = archive
            topics.add(led.log.partition.topic)
            job = Job(self.context, store, archive, led)
            if archive.task is None and now_s >= archive.retry_s and _has_work(job, now_s):
                archive.task = asyncio.ensure_future(self._run_with_backoff(job))
        for log_id, archive in self._archives.items():
            if current.get(log_id) is not archive and archive.task is not None:
                archive.task.cancel()
        self._archives = current
        self._takeovers = {topic: error for topic, error in self._takeovers.items() if topic in topics}

    async def _run_with_backoff(self, job: Job) -> None:
        archive, led = job.archive, job.led
        try:
            async with self._slots:
                await _run_steps(job)
            archive.failures, archive.error, archive.is_taken_over = 0, "", False
            self._takeovers.pop(led.log.partition.topic, None)
            if job.is_trimmed():
                self._wake.set()
        except Exception as error:
            if not isinstance(error, OperatingError | OSError | ValueError):  # a bug, possibly transient
                logger.exception("%s: upload failed", led.log.partition)
            pause_s = min(RETRY_S * 2**archive.failures, RETRY_S_MAX)
            archive.retry_s = self._clock.monotonic() + pause_s
            archive.failures += 1
            archive.error, archive.is_taken_over = str(error), isinstance(error, TakenOver)
            self.errors += 1
            now_s = self._clock.monotonic()
            if now_s >= self._warned_s + WARN_EVERY_S:
                self._warned_s = now_s
                self._warned.clear()
            level = logging.DEBUG
            if isinstance(error, TakenOver):
                self._log_takeover(led.log.partition.topic, error)
            elif led.log.log_id not in self._warned and len(self._warned) < WARNED_MAX:
                level = logging.WARNING
                self._warned.add(led.log.log_id)
            logger.log(level, "%s: object storage: %s; retrying in %.0f s", led.log.partition, error, pause_s)
        finally:
            archive.task = None

    def _log_takeover(self, topic: str, error: TakenOver) -> None:
        """Log a takeover once per topic."""
        if self._takeovers.get(topic) != str(error):
            self._takeovers[topic] = str(error)
            logger.error("%s: %s: %s", topic, error, TAKEOVER_HINT)


def _has_work(job: Job, now_s: float) -> bool:
    archive = job.archive
    settings = job.context.settings()
    if now_s >= archive.retention_s + settings.housekeeping_s:
        return True
    if job.is_trimmed() or archive.is_write_due(now_s - _manifest_interval_s(job)):
        return True
    if archive.deletable and now_s >= archive.delete_s:
        return True
    if archive.may_merge and job.context.background_uploads < CONCURRENT_BACKGROUND_UPLOADS:
        return True
    if settings.scrub_enabled and now_s >= archive.scrub_s:
        return True
    return next_range(job, now_s) is not None


def _manifest_interval_s(job: Job) -> float:
    """Return the minimum time between two manifests; trims and unmounts do not wait."""
    if not job.led.log.config.takes_records or job.recorded_start() > job.archive.written_start:
        return 0.0
    return min(job.context.settings().manifest_interval_s, interval_max_s(job.led))


async def _run_steps(job: Job) -> None:
    """Run the steps that are due, in the order that keeps the invariants of README.md."""
    archive, led, context = job.archive, job.led, job.context
    settings = context.settings()
    known = context.recorder.known(led.log.log_id)
    recorded = "" if known is None else known.manifest
    if recorded and recorded != archive.name and recorded == archive.attempted:
        archive.name = recorded  # the controller's response was lost
        archive.number += 1
    if recorded != archive.name:
        archive.reset()  # another leader has recorded a newer manifest
    if archive.manifest is None:
        await load_manifest(job)
    await upload_topic_manifest(job)
    await apply_trim(job)
    began_s = now_s = context.clock.monotonic()
    if job.recorded_start() > archive.written_start and archive.is_write_due(now_s):
        await commit_manifest(job)  # before any upload: DeleteRecords waits for it
        if archive.manifest is None:
            return
    while now_s < began_s + TIME_SLICE_S and (offsets := next_range(job, now_s)) is not None:
        await upload_next(job, offsets)
        now_s = context.clock.monotonic()
    if now_s >= archive.retention_s + settings.housekeeping_s:
        await apply_retention(job)
        archive.retention_s = now_s
        archive.may_merge = settings.merges or (settings.reuploads_compacted and led.log.config.compacted)
    await apply_trim(job)
    if archive.is_write_due(now_s - _manifest_interval_s(job)):
        await commit_manifest(job)
    if archive.deletable and now_s >= archive.delete_s:
        await delete_replaced(job)
    is_recorded = archive.manifest is not None and archive.name and not archive.is_changed
    if settings.scrub_enabled and now_s >= archive.scrub_s and is_recorded:
        await scrub(job)
        archive.scrub_s = now_s + SCRUB_EVERY_S
    if archive.may_merge and archive.manifest is not None:  # a write may have reset the state
        archive.may_merge = False  # a failed merge waits for the next housekeeping
        archive.may_merge = await merge_segments(job)
