"""Periodic work: rolling segments by age, retention, compaction, scrubbing. The node calls `Storage.housekeep` every
`log_compaction_interval_ms`.

A round visits the logs that changed since the last one, and those whose time has come. Each visit computes when the log
needs the next one if it stays idle. A log with overdue work, such as expired segments that await their upload, is visited
in every round, so nothing that holds work back has to report its end.

A round plans its deletions, has the configs confirmed as current, and then executes the plans whose config is
unchanged (ADR 66). A round with nothing to delete needs no confirmation.
"""

import asyncio
from bisect import bisect_right
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from engine.base.agenda import Agenda, ChangeFeed
from engine.base.clock import expiry_ms
from engine.base.pace import paced
from engine.base.tasks import shielded
from engine.model.topic_config import TopicConfig
from engine.storage.checkpointer import Checkpointer
from engine.storage.compactor import Compactor, compaction_due_ms
from engine.storage.context import StorageContext
from engine.storage.held_back import HeldBackLogs
from engine.storage.log import Log
from engine.storage.log_lifecycle import State
from engine.storage.removal import READERS, Hold, Removal, RemovalLimits
from engine.storage.retention import RetentionSegment, expired_count, expires_ms, newest_record_ms
from engine.storage.scrubber import Scrubber
from engine.storage.segment import Segment
from engine.storage.set_aside import SetAside
from engine.storage.swaps import Swapper
from engine.storage.truncation import Truncator

LOGS_PER_ITERATION = 500
"""Logs checked per event loop iteration."""
EVERY_ROUND = 0


class HousekeepingReport(NamedTuple):
    """The counts of one housekeeping round."""

    rolled: int
    segments_removed: int
    compacted: int


class DeletionAuthority:
    """Authorizes the deletions of a storage. This base class is for a storage outside any cluster, which decides alone."""

    def leads(self, log: Log) -> bool:
        """Return whether this replica decides where the log starts."""
        return True

    def has_full_replica(self, log: Log) -> bool:
        """Return whether the disk of another replica of the log is full."""
        return False

    async def confirm(self) -> bool:
        """Return whether the configs include every change that was acknowledged before this call."""
        return True


STANDALONE = DeletionAuthority()


class _Plan(NamedTuple):
    """The local start offset that retention has chosen for a log, and the config that it used."""

    start: int
    config: TopicConfig


class Housekeeper:
    """Segment rolling, retention, compaction and scrubbing for one storage. Loop thread only, one round at a time."""

    def __init__(
        self,
        context: StorageContext,
        logs: Mapping[int, Log],
        changes: ChangeFeed[Log],
        checkpointer: Checkpointer,
        truncator: Truncator,
        scrubber: Scrubber,
        set_aside: SetAside,
        swapper: Swapper,
        limits: RemovalLimits,
    ) -> None:
        self._context = context
        self._logs = logs
        self._checkpointer = checkpointer
        self._truncator = truncator
        self._scrubber = scrubber
        self._set_aside = set_aside
        self._limits = limits
        self.kept_for_tables: dict[int, int] = {}
        """Expired bytes that are kept only because the Iceberg table lacks them, by log id."""
        self._held_back = HeldBackLogs(context.clock)
        self._take_changed = changes.subscribe()
        self._agenda = Agenda()
        self.compactor = Compactor(context, checkpointer, scrubber, swapper, limits)

    async def run(
        self, *, wait_for_compaction: bool, authority: DeletionAuthority = STANDALONE
    ) -> HousekeepingReport:
        """Run one round. Compaction continues in the background unless awaited. Raises
        `OSError` or `StorageError`.
        """
        logs = self._take_due()
        rolled = 0
        plans: dict[Log, _Plan] = {}
        is_compaction_due = False
        try:
            async for log in paced(logs, LOGS_PER_ITERATION):
                rolled += self._roll_by_age(log)
                if log.config.compacted:
                    self._held_back.check_compaction(log)
                    due_ms = compaction_due_ms(log)
                    is_compaction_due |= due_ms is not None and due_ms <= expiry_ms(self._context.clock)
                if (plan := self._plan(log, authority)) is not None:
                    plans[log] = plan
            is_current = (bool(plans) or is_compaction_due) and await authority.confirm()
            if is_current:
                async for log in paced(plans, LOGS_PER_ITERATION):
                    self._advance_start(log, plans[log], authority)
            self._held_back.end_round()
            removed = await self._remove_trimmed(logs)
            async for log in paced(logs, LOGS_PER_ITERATION):
                if log.state is not State.DELETED and (due_ms := self._due_ms(log)) is not None:
                    self._agenda.schedule(log.log_id, due_ms)
        except BaseException:
            for log in logs:
                self._agenda.schedule(log.log_id, EVERY_ROUND)
            raise
        compacting = self.compactor.start(logs if is_current else (), authority.confirm)
        compacted = sum(await shielded(asyncio.gather(*compacting))) if wait_for_compaction else 0
        await self._scrubber.scrub()
        await self._set_aside.expire(expiry_ms(self._context.clock), authority.confirm)
        return HousekeepingReport(rolled, removed, compacted)

    def _take_due(self) -> list[Log]:
        log_ids = dict.fromkeys(log.log_id for log in self._take_changed())
        for log_id in log_ids:
            self._agenda.cancel(log_id)
            if log_id not in self._logs:
                self.kept_for_tables.pop(log_id, None)
                self.compactor.damaged.pop(log_id, None)
        log_ids |= dict.fromkeys(self._agenda.take_due(expiry_ms(self._context.clock)))
        return [self._logs[log_id] for log_id in log_ids if log_id in self._logs]

    def _due_ms(self, log: Log) -> int | None:
        """Return the earliest time at which the log may have work if it does not change, or None for never."""
        if not _writable(log) or _has_leftover(log) or self._held_back.has_future_timestamp(log):
            return EVERY_ROUND
        times = (_roll_ms(log), _retention_due_ms(log), compaction_due_ms(log))
        return min((time for time in times if time is not None), default=None)

    def _roll_by_age(self, log: Log) -> bool:
        roll_ms = _roll_ms(log)
        if roll_ms is None or not _writable(log) or expiry_ms(self._context.clock) < roll_ms:
            return False
        log.roll()
        return True

    async def _remove_trimmed(self, logs: Sequence[Log]) -> int:
        """Delete the segments below each log's local start offset, and return their number."""
        shortened = [
            log async for log in paced(logs, LOGS_PER_ITERATION) if _may_trim(log) and _has_leftover(log)
        ]
        if not shortened:
            return 0
        await self._checkpointer.run()
        removed = 0
        for log in shortened:
            before = len(log.segments)
            await self._truncator.drop_trimmed(log)
            removed += before - len(log.segments)
        return removed

    def _plan(self, log: Log, authority: DeletionAuthority) -> _Plan | None:
        """Plan the deletion of the log's expired segments, and seal the active one if it is among them."""
        count = self._deletable(log, authority)
        if count == len(log.segments):
            log.roll()
        return (
            _Plan(log.bases[count], log.config)
            if count and log.bases[count] > log.local_start_offset
            else None
        )

    def _advance_start(self, log: Log, plan: _Plan, authority: DeletionAuthority) -> None:
        """Execute as much of a confirmed plan as is still valid. Segments that expired since are not confirmed."""
        if log.config == plan.config:
            count = min(self._deletable(log, authority), bisect_right(log.bases, plan.start) - 1)
            if count > 0 and log.bases[count] > log.local_start_offset:
                self._limits.report_overrun(log, Removal.LOCAL_RETENTION, log.bases[count])
                # Without remote reads the limits are the topic's own, so the archived copies have expired too.
                remove_before = log.drop_before if log.config.remote_read else log.delete_before
                remove_before(log.bases[count])

    def _deletable(self, log: Log, authority: DeletionAuthority) -> int:
        """Return how many expired segments this replica may delete without a trim from its leader."""
        if not _may_trim(log) or not log.config.deletes:
            return 0
        count = self._expired(log)
        if log.state.is_changing:
            count = min(count, log.segment_number(log.recovery_base))
        # Deleting the local copy of records that are readable from the bucket does not move the log's start.
        stays_readable = log.config.remote_read and log.has_archive
        return count if count and (stays_readable or authority.leads(log)) else 0

    def _expired(self, log: Log) -> int:
        """Return how many of the oldest segments may be deleted locally, and note what holds others back."""
        retention_ms, retention_bytes = log.config.local_retention
        if retention_ms is None and retention_bytes is None:
            return 0
        aged = [_aged(log.segments, number) for number in range(len(log.segments))]
        now_ms = expiry_ms(self._context.clock)

        def expired(ignored: Hold) -> int:
            limit = self._limits.removable_below(log, Removal.LOCAL_RETENTION, ignored)
            return expired_count(
                aged, retention_ms=retention_ms, retention_bytes=retention_bytes, now_ms=now_ms, limit=limit
            )

        due = expired(Hold.UPLOAD | READERS)
        uploaded = due and expired(READERS)
        in_table = uploaded and expired(Hold.TRANSFORM)
        count = in_table and expired(Hold.NONE)
        self._held_back.check_retention(log, uploaded)
        # The active segment is left out, because its upload may not be due yet.
        if kept := log.segments[uploaded : min(due, len(aged) - 1)]:
            self._held_back.awaits_upload(log, sum(segment.size for segment in kept))
        self.kept_for_tables.pop(log.log_id, None)
        if kept := log.segments[in_table:uploaded]:
            self.kept_for_tables[log.log_id] = sum(segment.size for segment in kept)
        if kept := log.segments[count:in_table]:
            offset = self._limits.removable_below(log, Removal.LOCAL_RETENTION)
            self._held_back.awaits_transform(log, offset, sum(segment.size for segment in kept))
        return count


def _roll_ms(log: Log) -> int | None:
    """Return the time at which the active segment is sealed because of its age, or None for never."""
    segment_ms = log.config.segment_ms
    if log.config.compacted:
        # Records must be in a sealed segment by the maximum compaction lag (KIP-354).
        lag_ms = log.config.max_compaction_lag_ms
        segment_ms = lag_ms if segment_ms is None else min(segment_ms, lag_ms)
    return None if segment_ms is None or not log.active.size else log.active.created_ms + segment_ms


def _retention_due_ms(log: Log) -> int | None:
    """Return the time at which the oldest segment expires, whatever holds it back, or None for never."""
    oldest = log.segments[0]
    if not log.config.deletes or (oldest is log.active and not oldest.size):
        return None
    retention_ms, retention_bytes = log.config.local_retention
    later_bytes = sum(segment.size for segment in log.segments) - oldest.size
    if retention_bytes is not None and oldest is not log.active and later_bytes >= retention_bytes:
        return EVERY_ROUND
    return None if retention_ms is None else expires_ms(_aged(log.segments, 0), retention_ms)


def _aged(segments: Sequence[Segment], number: int) -> RetentionSegment:
    segment, timestamp = segments[number], newest_record_ms(segments, number)
    return RetentionSegment(segment.next_offset, segment.size, timestamp, segment.created_ms)


def _has_leftover(log: Log) -> bool:
    """Return whether a segment below the local start offset has not been deleted yet."""
    return len(log.segments) > 1 and log.bases[1] <= log.local_start_offset


def _may_trim(log: Log) -> bool:
    """Return whether retention applies. A log that waits for a rewrite may need the space of its expired segments."""
    return _writable(log) or (log.state is State.SUSPENDED and log.needs_rewrite)


def _writable(log: Log) -> bool:
    return log.state is State.OPEN
