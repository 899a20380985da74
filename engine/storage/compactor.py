"""The event loop's side of compaction: plan rounds, run them in a worker, and swap in the files while reads
continue.

Logs are divided into size classes. Each class has a task that compacts one log at a time, and the classes
alternate at the worker step by step, so a small log never waits for a large one. Each step's output is
swapped in and checkpointed at once; see `swaps`.
"""

import asyncio
import logging
from collections.abc import Awaitable, Callable, Iterable
from contextlib import suppress
from functools import partial
from typing import Any

from engine.base.clock import expiry_ms
from engine.base.conditions import Kind
from engine.base.os_conditions import os_condition
from engine.base.survey import Survey
from engine.base.worker import Worker, WorkerFailed
from engine.storage.checkpointer import Checkpointer
from engine.storage.compaction import (
    CompactionJob,
    CompactionResult,
    CompactionRounds,
    SegmentInput,
    recheck_ms,
    remove_outputs,
)
from engine.storage.compaction_plan import (
    SIZE_CLASSES,
    CompactionSegment,
    dirty_ratio,
    due_ms,
    group_segments,
    round_length,
    size_class,
)
from engine.storage.compaction_worker import handle_request
from engine.storage.context import StorageContext
from engine.storage.errors import StorageError
from engine.storage.log import Log
from engine.storage.log_lifecycle import State
from engine.storage.removal import Removal, RemovalLimits
from engine.storage.retention import newest_record_ms
from engine.storage.scrubber import Scrubber
from engine.storage.segment import Segment
from engine.storage.swaps import Swap, Swapper, replacement_of

logger = logging.getLogger(__name__)

_STEP_TIMEOUT_S = 1800.0
"""The timeout for one step, which only a hung worker reaches."""

Confirm = Callable[[], Awaitable[bool]]
"""Returns whether the topic configs of this broker are current (ADR 66)."""

COMPACTION_FAILED = Kind(
    name="compaction_failed",
    area="retention",
    summary="compaction of topic {subject} fails, so the topic keeps growing",
    fix="the broker tries again every log_compaction_interval_ms; if the worker process was killed, "
    "see dmesg for a lack of memory",
    logger=logger,
    resource="topic",
)
TOMBSTONES_KEPT = Kind(
    name="tombstones_await_replica",
    area="retention",
    summary="compaction keeps expired tombstones of topic {subject} for a replica that is down or behind",
    fix="start the broker that rpk cluster health reports as down or behind, or decommission it",
    logger=logger,
    resource="topic",
    after_s=600.0,
    expires_s=120.0,
)


def _plan_segments(log: Log) -> list[CompactionSegment]:
    return [
        CompactionSegment(
            segment.base_offset,
            segment.next_offset,
            segment.size,
            newest_record_ms(log.segments, number),
            segment is not log.active and segment.base_offset < log.durable_segment.base_offset,
        )
        for number, segment in enumerate(log.segments)
    ]


def compaction_due_ms(log: Log) -> int | None:
    """Return the earliest time at which the log may need compaction if it does not change, or None for never."""
    config = log.config
    if not config.compacted or len(log.segments) < 2:
        return None
    return due_ms(
        _plan_segments(log)[:-1],
        cleaned_offset=max(log.cleaned_offset, log.local_start_offset),
        max_lag_ms=config.max_compaction_lag_ms,
        min_dirty_ratio=config.min_cleanable_dirty_ratio,
        horizon_ms=0 if _has_remote_copy(log) else log.horizon_ms,
    )


def note_expired_producers(log: Log) -> None:
    """Schedule a round that drops the empty batches of expired producers, even if the log gets no more writes."""
    if log.config.compacted:
        log.horizon_ms = min(log.horizon_ms or _recheck_ms(log), _recheck_ms(log))
        log.context.changed(log)


def _recheck_ms(log: Log) -> int:
    return recheck_ms(expiry_ms(log.context.clock), log.config.delete_retention_ms)


def _live_producers(log: Log) -> list[int] | None:
    return None if log.transactions is None else log.transactions.live_producers()


def _has_remote_copy(log: Log) -> bool:
    """Return whether object storage has or will get a copy of the log. Paused uploads count, since they may resume."""
    return log.config.remote_write or log.has_archive


class Compactor:
    """The compaction scheduler of one storage. Loop thread only."""

    def __init__(
        self,
        context: StorageContext,
        checkpointer: Checkpointer,
        scrubber: Scrubber,
        swapper: Swapper,
        limits: RemovalLimits,
    ) -> None:
        self._limits = limits
        self._context = context
        self._checkpointer = checkpointer
        self._scrubber = scrubber
        self._swapper = swapper
        self._worker = Worker("engine.storage.compaction_worker", idle_s=None)
        self._rounds = CompactionRounds(context.disk)
        """The in-process compaction state, used instead of the worker process if compaction runs in a thread."""
        self._worker_lock = asyncio.Lock()
        self._tasks: dict[int, asyncio.Task[int]] = {}
        """The running task of each size class."""
        self._assigned_logs: set[Log] = set()
        """The logs that those tasks have yet to finish."""
        self._abandoned: dict[Log, None] = {}
        """The logs whose last round may have left files. They get no other round until those are removed."""
        self._stopped = False
        self.damaged: dict[int, str] = {}
        """The reason, by log id, for each log that is not compacted until the next start because of a
        checksum mismatch.
        """
        self._failures: dict[Log, tuple[str, str | None]] = {}
        """The cause and fix for each log whose last round failed."""
        self._survey = Survey(COMPACTION_FAILED)

    def start(self, logs: Iterable[Log], confirm: Confirm | None = None) -> list[asyncio.Task[int]]:
        """Start a task for each idle size class, for those of `logs` that are due, dirtiest first. Each task
        returns the number of logs that it compacted. `confirm` is awaited before each swap.
        """
        if self._stopped:
            return []
        config = self._context.config
        due = [
            (ratio, log)
            for log in logs
            if log not in self._assigned_logs and (ratio := self._due(log)) is not None
        ]
        self._report_failures({log for _, log in due})
        classes: dict[int, list[Log]] = {}
        for _, log in sorted(due, key=lambda entry: -entry[0]):
            size = sum(segment.size for segment in log.segments if segment is not log.active)
            classes.setdefault(size_class(size, config.compaction_small_log_bytes), []).append(log)
        started = []
        for number in sorted(classes.keys() - self._tasks.keys()):
            chosen = classes[number][: config.compaction_logs_per_tick_max]
            self._assigned_logs.update(chosen)
            self._tasks[number] = asyncio.create_task(
                self._compact_all(number, chosen, confirm), name="compaction"
            )
            started.append(self._tasks[number])
        return started

    async def stop(self) -> None:
        """End the rounds in progress and the worker. A swap is completed first."""
        self._stopped = True
        self._worker.kill()
        if self._tasks:
            await asyncio.wait(list(self._tasks.values()))
        await self._worker.close()

    async def _compact_all(self, number: int, logs: list[Log], confirm: Confirm | None) -> int:
        count = 0
        current = logs[0]
        try:
            # Only segments that no write-ahead frame touches any more take part.
            await self._checkpointer.run()
            for current in logs:
                count += await self._compact(current, confirm)
        except (OSError, StorageError) as error:
            self._failed(current, str(error), error.errno if isinstance(error, OSError) else None)
        finally:
            self._assigned_logs.difference_update(logs)
            for log in logs:
                log.context.changed(log)
            del self._tasks[number]
            if not self._tasks:
                await self._worker.close()  # frees its memory
        return count

    async def _compact(self, log: Log, confirm: Confirm | None) -> bool:
        """Run one round and return whether it completed. Raises `OSError` or `StorageError`."""
        config = log.config
        replicated_below = await self._replicated_below(log) if self._may_compact(log) else 0
        segments = self._segments(log) if self._may_compact(log) else []
        if not segments or log in self._swapper.unfinished or log in self._abandoned:
            return False
        generation = log.generation
        inputs = {segment.base_offset: segment for segment in segments}
        planned = self._job(log, segments, replicated_below)
        job: dict[str, object] | None = planned.to_json()
        if log.has_cached_records and log.recovery_offset < log.durable_offset:
            # The job acts on transaction markers beyond its segments, which a power cut must not take back.
            await self._checkpointer.run()
        try:
            while (result := await self._step(log, job)) is not None:
                job = None
                if result.groups and confirm is not None and not await confirm():
                    break
                async with self._context.files_lock:
                    valid = self._may_compact(log) and log.generation == generation and log.config == config
                    if not valid or not await self._swap(log, inputs, result):
                        break
                if result.done:
                    self._failures.pop(log, None)
                    if set(planned.producers or ()).difference(_live_producers(log) or ()):
                        note_expired_producers(log)  # during the round, whose result replaced the horizon
                    return True
        except OSError, StorageError:
            await self._abandon(log)
            raise
        await self._abandon(log)
        return False

    # --- failures ---

    def _failed(self, log: Log, reason: str, errno: int | None = None, *, fix: str | None = None) -> None:
        """Report a failed round until the log is compacted or no longer due."""
        if errno is not None and (kind := os_condition(OSError(errno, reason, log.directory))):
            fix = kind.fix
        cause = f"compaction of log {log.log_id} (partition {log.partition.partition}) failed: {reason}"
        self._failures[log] = cause, fix
        self._survey.report(log.partition.topic, cause, fix=fix)

    def _report_failures(self, due: set[Log]) -> None:
        for log, (cause, fix) in list(self._failures.items()):
            is_excluded = log.log_id in self.damaged and log.config.compacted
            if log.state is not State.DELETED and (is_excluded or log in due or log in self._assigned_logs):
                self._survey.report(log.partition.topic, cause, fix=fix)
            else:
                del self._failures[log]
        self._survey.end_pass()

    # --- planning ---

    def _may_compact(self, log: Log) -> bool:
        if self._stopped or not log.config.compacted or log.log_id in self.damaged:
            return False
        return log.state is State.OPEN and not log.damage

    def _due(self, log: Log) -> float | None:
        if len(log.segments) < 2 or not self._may_compact(log):
            return None
        limit = self._limits.removable_below(log, Removal.COMPACTION)
        config = log.config
        return dirty_ratio(
            _plan_segments(log),
            cleaned_offset=max(log.cleaned_offset, log.local_start_offset),
            limit=limit,
            now_ms=expiry_ms(self._context.clock),
            min_lag_ms=config.min_compaction_lag_ms,
            max_lag_ms=config.max_compaction_lag_ms,
            min_dirty_ratio=config.min_cleanable_dirty_ratio,
            horizon_ms=0 if _has_remote_copy(log) else log.horizon_ms,
        )

    async def _replicated_below(self, log: Log) -> int:
        """Return an offset below which every replica has the log. They are queried only once the horizon has passed.

        A replica that misses a marker or tombstone would resurrect the records that it deletes. One that
        misses a producer's last batch would expect the wrong sequence number.
        """
        if log.copies is None:
            return log.end_offset
        # Only in the clean part: a replica that joins during the round must not copy a record and then miss its tombstone.
        offset = min(self._limits.removable_below(log, Removal.COMPACTION), log.cleaned_offset)
        is_due = 0 < log.horizon_ms <= expiry_ms(self._context.clock)
        if not is_due:
            return 0
        topic, index = log.partition
        if await log.copies.all_have_log_below(offset):
            return offset
        if not _has_remote_copy(log):
            TOMBSTONES_KEPT.report(topic, f"a replica of partition {index} has not confirmed offset {offset}")
        return 0

    def _segments(self, log: Log) -> list[Segment]:
        limit = self._limits.removable_below(log, Removal.COMPACTION)
        now_ms = expiry_ms(self._context.clock)
        lag = log.config.min_compaction_lag_ms
        selected: list[Segment] = []
        for number, segment in enumerate(log.segments):
            too_recent = lag > 0 and newest_record_ms(log.segments, number) > now_ms - lag
            if segment.base_offset >= log.recovery_base or segment.next_offset > limit or too_recent:
                break
            selected.append(segment)
        sizes = [(segment.next_offset, segment.size) for segment in selected]
        return selected[
            : round_length(sizes, log.cleaned_offset, self._context.config.compaction_round_bytes)
        ]

    def _job(self, log: Log, selected: list[Segment], replicated_below: int) -> CompactionJob:
        config = self._context.config
        end = log.segments[len(selected)].base_offset
        first_dirty = max(log.cleaned_offset, log.local_start_offset)
        transactions = log.transactions
        now_ms = expiry_ms(self._context.clock)
        return CompactionJob(
            directory=log.directory,
            segments=[
                SegmentInput(path=s.path, base_offset=s.base_offset, next_offset=s.next_offset, size=s.size)
                for s in selected
            ],
            groups=group_segments([(s.base_offset, s.size) for s in selected], end, log.config.segment_bytes),
            first_dirty_offset=first_dirty,
            # Also below the log start: those records return if the checkpoint is lost.
            aborted=None
            if transactions is None
            else [tuple(transaction) for transaction in transactions.all_aborted(log.cleaned_offset, end)],
            now_ms=now_ms,
            delete_retention_ms=log.config.delete_retention_ms,
            map_bytes_max=config.compaction_map_bytes_max // SIZE_CLASSES,
            step_bytes=config.compaction_step_bytes,
            # Earlier copies of segments in object storage still have the records that these delete.
            removes_below=0 if _has_remote_copy(log) else replicated_below,
            producers=_live_producers(log),
            replicated_below=replicated_below,
            # Frequent rounds must not postpone the horizon for ever.
            recheck_ms=log.horizon_ms if log.horizon_ms > now_ms else _recheck_ms(log),
        )

    # --- working ---

    async def _call_worker(self, request: dict[str, object]) -> dict[str, Any]:
        async with self._worker_lock:  # first come, first served: the size classes alternate
            if self._stopped:
                return {"error": "the storage is closed"}
            if not self._context.config.compaction_in_process:
                return await asyncio.to_thread(handle_request, self._rounds, request)
            try:
                return (await self._worker.send_request(request, timeout_s=_STEP_TIMEOUT_S)).head
            except WorkerFailed as error:
                return {"error": str(error)}

    async def _step(self, log: Log, job: dict[str, object] | None) -> CompactionResult | None:
        """Run one step in the worker. Return None if it failed."""
        response = await self._call_worker({"log_id": log.log_id, "job": job})
        if "damaged" not in response and "error" not in response:
            return CompactionResult.from_json(response)
        if self._stopped or log.state is State.DELETED:
            return None
        if "damaged" in response:
            self._exclude_corrupt(log, response["damaged"])
        else:
            self._failed(log, response["error"], response.get("errno"))
        return None

    async def _abandon(self, log: Log) -> None:
        await self._call_worker({"log_id": log.log_id, "abandon": True})
        self._abandoned[log] = None
        with suppress(OSError):
            await self._context.background.attempt(self._remove_outputs)

    async def _remove_outputs(self) -> None:
        for log in list(self._abandoned):
            if log in self._abandoned and log.state is not State.DELETED:
                self._abandoned[log] = self._abandoned.pop(log)  # if it fails again, the others go first
                await self._context.background.run(partial(remove_outputs, self._context.disk, log.directory))
            self._abandoned.pop(log, None)

    def _exclude_corrupt(self, log: Log, reason: str) -> None:
        """Exclude a damaged log from compaction, which would drop the damaged data or give it a valid checksum."""
        self.damaged[log.log_id] = reason
        if log.state is not State.DELETED:
            for segment in log.segments:
                self._scrubber.check_soon(log, segment)
            self._failed(
                log,
                f"{reason}; it will not be compacted until the next start",
                fix="restart the broker once rpk cluster health lists no damaged replica of the partition",
            )

    # --- swapping ---

    async def _swap(self, log: Log, inputs: dict[int, Segment], result: CompactionResult) -> bool:
        """Swap in the output of one step, and return whether the round can continue. `inputs` maps base
        offsets to its segments.
        """
        if lost := [base for base in result.missing if log.segment_at(base) is inputs[base]]:
            self._failed(log, f"{inputs[lost[0]].path} is missing", fix="rpk cluster health shows the damage")
            return False
        swaps = []
        cleaned_offset, complete = result.cleaned_offset, True
        for group in result.groups:
            old = [segment for base, segment in inputs.items() if group.base_offset <= base < group.next_base]
            if any(log.segment_at(segment.base_offset) is not segment for segment in old):
                # Retention or a repair came first. Later groups may drop tombstones and markers whose records are still in this one.
                cleaned_offset, complete = min(cleaned_offset, group.base_offset), False
                break
            if group.path is not None:
                new = replacement_of(old, group.path, group.size)
                new.max_timestamp, new.max_timestamp_offset = group.max_timestamp, group.max_timestamp_offset
                swaps.append(
                    Swap(old, new, group.next_base, is_compacted=True, index_entries=group.index_entries)
                )
        if swaps:
            self._limits.report_overrun(log, Removal.COMPACTION, swaps[-1].old[-1].next_offset)
            await self._swapper.stage(log, swaps)
        log.cleaned_offset = max(log.cleaned_offset, cleaned_offset)
        if result.done and complete:
            log.horizon_ms = result.horizon_ms
        elif result.horizon_ms:
            log.horizon_ms = min(log.horizon_ms or result.horizon_ms, result.horizon_ms)
        if swaps:
            await self._swapper.finish(log)
        elif result.groups:
            self._checkpointer.request()
        return complete
