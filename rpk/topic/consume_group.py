"""A consume session whose partitions are assigned by a consumer group, and whose delivered records are committed."""

from __future__ import annotations

import time
from collections.abc import Collection, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING

from rpk.client.kafka.model import EARLIEST, LATEST
from rpk.client.records.consumer import BATCH
from rpk.client.records.group_consumer import POLL_INTERVAL_S
from rpk.config.run import current
from rpk.out.errors import RpkError, TransientError
from rpk.out.wording import counted
from rpk.topic.bounds import PartitionBounds
from rpk.topic.consume_offsets import READER_IDLE_MAX_S, DeliveredOffsets
from rpk.topic.consume_session import ConsumeSession, Record, Selection
from rpk.topic.record_streams import GRACE_S

if TYPE_CHECKING:
    from rpk.client.kafka.model import TopicPartition
    from rpk.client.records.group_consumer import GroupConsumer
    from rpk.out.output import Output
    from rpk.out.records.view import RecordView
    from rpk.topic.record_streams import OutputStream

COMMIT_INTERVAL_S = 1.0
JOIN_POLL_S = 0.005
"""The poll timeout during the first `QUICK_JOIN_S` of a rebalance, because an assignment does not end a poll."""
QUICK_JOIN_S = 1.0
JOIN_NOTICE_S = 10.0
JOIN_MAX_S = 330.0
"""Longer than the default rebalance timeout of Kafka's clients, for which one member can hold up the group."""
OTHERS_NOTICE_S = 60.0
HANDOVER_S = 60.0
"""The time for a member's last commit, or for its session to expire and its partitions to be reassigned."""
OTHERS_MAX_S = max(READER_IDLE_MAX_S, POLL_INTERVAL_S) + HANDOVER_S
"""How long a drain waits for other members whose offsets do not advance. A healthy member may hold them while
it waits for the reader of its pipe, or between two polls.
"""
BATCH_S = 0.5
"""The time that delivering one batch should take: a member takes part in rebalances only between batches."""


class GroupSession(ConsumeSession):
    """Joins the group on construction. The caller must call `finish` when it stops iterating."""

    def __init__(
        self,
        source: GroupConsumer,
        selection: Selection,
        partitions: Sequence[TopicPartition],
        out: Output,
        output: OutputStream,
        *,
        group: str,
        drain: bool,
        commit_each: bool,
    ) -> None:
        """drain: stop at the current end offsets. commit_each: deliver and commit records one by one."""
        super().__init__(source, selection, {})
        self._member = source
        self._partitions = partitions
        self._out = out
        self._output = output
        self._group = group
        self._commit_each = commit_each
        self._has_end_offsets = drain
        self._needs_bounds_check = drain or bool(selection.per_partition)
        self._end_offsets = source.offsets_at(partitions, LATEST) if drain else {}
        if not drain:
            source.find_read_replicas(partitions)
            # A member keeps its fetch wait, and every other offset may be a transaction marker.
            source.prepare_to_wait(lambda: selection.exceeds([lag // 2 for lag in source.lags(partitions)]))
        earliest = source.offsets_at(self._end_offsets, EARLIEST)
        self._undrained = {
            key: earliest[key] for key, end in self._end_offsets.items() if earliest[key] < end
        }
        """The last known committed offset of each partition that the group has not read to its end offset."""
        self._assigned: set[TopicPartition] = set()
        self._offsets = DeliveredOffsets(output)
        self._acknowledged = 0
        """The number of records of the current batch that have been written."""
        self._is_finishing = False
        self._last_commit_error: RpkError | None = None
        """The failure of a commit for partitions that were revoked after the read had ended."""
        self._rebalancing = True
        self._announced = self._others_announced = False
        self._rebalanced_s = self._committed_s = self._others_advanced_s = time.monotonic()
        self._others_checked_s = 0.0
        self._unowned: dict[TopicPartition, int] = {}
        """The oldest offset of each new partition that no member is known to have been assigned."""
        source.initial_partitions = frozenset(partitions)
        source.batch_records = 1
        source.subscribe(
            sorted({topic for topic, _ in partitions}),
            self._on_assign,
            self._on_revoke,
            cancelled=selection.cancelled,
            timed_out=lambda: time.monotonic() >= self.end_s,
        )

    def acknowledge(self, records: Sequence[RecordView]) -> None:
        """Mark the next records of the current batch as completely written, so that they may be committed."""
        self._advance(records)
        self._acknowledged += len(records)
        if self._commit_each:
            self._commit(wait=False)
        else:
            self._commit_if_due()

    def finish(self) -> None:
        """Wait for the reader of a pipe, and commit. Raises RpkError unless the offsets are stored.

        A signal leaves a grace period, because it may be ending the reader too.
        """
        self._is_finishing = True
        end_s = max(self.end_s, time.monotonic() + GRACE_S)
        polled_s = time.monotonic()
        for _ in self._offsets.wait_for_reader():
            now_s = time.monotonic()
            if self._selection.cancelled():
                end_s = min(end_s, now_s + GRACE_S)
            if now_s >= end_s or self._offsets.is_reader_overdue():
                break
            if now_s - polled_s >= COMMIT_INTERVAL_S:
                polled_s = now_s
                self._commit(wait=False)
                self._stay_in_group()
        self._release()
        self._commit(wait=True)
        if self._last_commit_error is not None:
            raise self._last_commit_error

    def report_unread(self) -> None:
        """Warn if `finish` left records uncommitted."""
        if self._offsets.has_unread:
            self._out.warning(
                f"the last records were not read from the pipe, so group {self._group} has not committed them; "
                "the next run prints them again"
            )

    def _release(self) -> None:
        """Let the next commit include the records in an open pipe.

        The warning precedes the commit, which a second signal can cut short. It includes earlier releases that are
        still unread, so that its seek does not undo that of an earlier warning.
        """
        if not (self._offsets.release() and (unread := set(self._output.unread_records()))):
            return
        from rpk.topic.consume_exec import seek_command

        oldest = {(topic, partition): offset for topic, partition, offset in sorted(unread, reverse=True)}
        self._out.warning(
            f"group {self._group} is committing {counted(len(unread), 'record')} not yet read from the pipe; "
            "if the reader does not finish, undo that once the group has no members: "
            + seek_command(current(), self._group, oldest)
        )

    def _stay_in_group(self) -> None:
        """Poll without reading further, since a member that does not poll is removed."""
        self._member.finish(sorted(self._assigned))
        # An error concerns records that are no longer wanted; a lost membership fails the last commit.
        with suppress(RpkError):
            self._member.fetch(0)

    def _commit(self, *, wait: bool) -> None:
        self._member.commit(self._offsets.read(), wait=wait)
        self._committed_s = time.monotonic()

    def _commit_if_due(self) -> None:
        if time.monotonic() - self._committed_s >= COMMIT_INTERVAL_S:
            self._commit(wait=False)

    def _advance(self, records: Sequence[Record]) -> None:
        offsets = {}
        for key, last in {(each.topic(), each.partition()): each for each in records}.items():
            offsets[key] = last.offset() + 1
            self._member.note_delivered(key, offsets[key], last.leader_epoch())
        self._offsets.advance(offsets)

    def _skip_to(self, key: TopicPartition, offset: int) -> None:
        """Advance past offsets that hold no record to deliver."""
        if offset != self._offsets.written.get(key):
            self._member.note_delivered(key, offset, None)
        self._offsets.advance({key: offset})

    def _on_truncation(self, key: TopicPartition, lost: range) -> None:
        if key in self._assigned:
            self._offsets.rewind(key, lost.start)
        super()._on_truncation(key, lost)

    def _on_assign(self, starts: dict[TopicPartition, int]) -> None:
        self._rebalancing = False
        self._rebalanced_s = self._others_advanced_s = self._idle_since_s = time.monotonic()
        self._assigned |= starts.keys()
        self.progress.deleted = self._member.deleted
        limit = self._selection.per_partition
        finished = set()
        for key, start in starts.items():
            # A partition that was added after the start has no records within the range.
            end = self._end_offsets.get(key, 0) if self._has_end_offsets else None
            self._unfinished[key] = PartitionBounds(start=start, floor=start, end=end)
            if start >= 0 and (self._member.starts_at_end or key in self._member.committed):
                # Otherwise a rerun with -o end would skip a first record that was not delivered.
                self._offsets.start(key, start)
            if (end is not None and max(start, 0) >= end) or 0 < limit <= self.progress.by_partition.get(
                key, 0
            ):
                finished.add(key)
        self._close(finished)

    def _on_revoke(self, keys: list[TopicPartition]) -> None:
        # A longer wait would hold up the whole group.
        end_s = time.monotonic() + GRACE_S
        for _ in self._offsets.wait_for_reader():
            if time.monotonic() >= end_s:
                break
        self._release()
        try:
            self._commit(wait=True)
        except RpkError as error:
            if self._is_finishing:
                self._last_commit_error = error
            else:
                self._out.warning(f"{error.message}: {error.cause}; they may be printed again")
        self._rebalancing = True
        self._rebalanced_s = time.monotonic()
        self._assigned.difference_update(keys)
        for key in keys:
            self._unfinished.pop(key, None)
        self._offsets.forget(keys)

    def _delivered(self, records: Sequence[Record], elapsed_s: float) -> None:
        if len(records) > self._acknowledged:  # some were filtered out
            self._advance(records)
        self._acknowledged = 0
        if not self._commit_each:
            size = self._member.batch_records
            fitting = int(len(records) * BATCH_S / max(elapsed_s, 1e-6)) if records else size
            self._member.batch_records = max(1, min(fitting, 2 * size, BATCH))

    def _range_ended(self, key: TopicPartition, end: int) -> None:
        # The last offsets may be transaction markers, which would otherwise remain as lag.
        self._skip_to(key, max(end, self._offsets.written.get(key, 0)))
        self._committed_s = 0.0

    def _advance_past_markers(self) -> None:
        """Include trailing transaction markers in the next commit: a member that drains the group waits for them."""
        for key, offset in self._member.reached.items():
            bounds = self._unfinished.get(key)
            if (
                bounds
                and bounds.end is None
                and offset > self._offsets.written.get(key, max(bounds.start, 0))
            ):
                self._skip_to(key, offset)

    def _follow(self, starts: dict[TopicPartition, int]) -> None:
        self._unowned |= starts
        self._member.add(starts)

    def _drop(self, topic: str) -> None:
        self._unowned = {key: start for key, start in self._unowned.items() if key[0] != topic}
        super()._drop(topic)

    def _expected_positions(self) -> dict[TopicPartition, int]:
        if self._unowned:
            owned = self._assigned
            if not self._unowned.keys() <= owned:
                owned = owned | self._member.owned_partitions()
            self._unowned = {key: start for key, start in self._unowned.items() if key not in owned}
        return super()._expected_positions() | self._unowned

    def _has_reached_ends(self) -> bool:
        return False  # a new client would cause a rebalance

    def _watched(self) -> Collection[TopicPartition]:
        return self._unfinished or self._partitions

    def _wait_s(self, end_s: float) -> float:
        wait_s = super()._wait_s(end_s)
        is_joining = self._rebalancing and time.monotonic() - self._rebalanced_s < QUICK_JOIN_S
        return min(wait_s, JOIN_POLL_S) if is_joining else wait_s

    def _is_waiting(self) -> bool:
        waited_s = time.monotonic() - self._rebalanced_s
        if not self._rebalancing:
            # A cooperative rebalance assigns a new member its partitions only in a second round.
            return not self._assigned and waited_s < 3 * self._member.heartbeat_s
        if waited_s >= max(JOIN_MAX_S, self._selection.total_s):
            raise self._not_assigned(f"the rebalance has not completed in {waited_s:.0f}s")
        if waited_s >= JOIN_NOTICE_S and not self._announced:
            self._announced = True
            self._out.notice(
                f"waiting for group {self._group} to rebalance; a member that was killed delays this until its session expires"
            )
        return True

    def _on_timeout(self) -> None:
        super()._on_timeout()
        if self._rebalancing:
            raise self._not_assigned("--timeout expired during a rebalance")

    def _not_assigned(self, cause: str) -> RpkError:
        return TransientError(
            f"group {self._group} has not assigned partitions to this consumer",
            cause=cause,
            hint=f"list its members with rpk group describe {self._group}",
            name="REBALANCE_IN_PROGRESS",
        )

    def _is_incomplete(self) -> bool:
        return self._selection.records > self.progress.shown or self._has_end_offsets

    def _done(self) -> bool:
        is_done = super()._done()
        if self._has_all_records():
            return True
        self._advance_past_markers()
        self._commit_if_due()
        if not is_done or self._rebalancing:
            return False
        if self._selection.per_partition and self._assigned:
            return True
        if not self._has_end_offsets:
            return False
        # This member's read has ended, and the members that it waits for may be waiting for its commit.
        if self._offsets.is_reader_overdue():
            self._release()
        return self._others_are_drained()

    def _others_are_drained(self) -> bool:
        """Whether other members have committed their partitions up to the end offsets. Raises RpkError if they stall."""
        others = self._undrained.keys() - self._assigned
        now_s = time.monotonic()
        if not others or now_s - self._others_checked_s < COMMIT_INTERVAL_S:
            return not others
        if not self._others_checked_s:
            self._others_advanced_s = now_s
        self._others_checked_s = now_s
        try:
            committed = self._member.committed_offsets(others)
        except TransientError:
            committed = {}  # retried at the next check, until the deadline below
        for key, offset in committed.items():
            if offset > self._undrained[key]:
                self._undrained[key], self._others_advanced_s = offset, now_s
            if offset >= self._end_offsets[key]:
                del self._undrained[key]
                others.remove(key)
        if others:
            self._check_stall(min(others), now_s - self._others_advanced_s)
        return not others

    def _check_stall(self, key: TopicPartition, stalled_s: float) -> None:
        limit_s = max(OTHERS_MAX_S, self._selection.total_s)
        cause = f"{key[0]}/{key[1]} is assigned to another member, whose offsets have not advanced for {stalled_s:.0f}s"
        if stalled_s >= limit_s:
            raise TransientError(
                f"group {self._group} is not drained",
                cause=cause,
                hint=f"find the cause with rpk group why {self._group}, or wait longer with --timeout",
                name="TIMED_OUT",
            )
        if stalled_s >= OTHERS_NOTICE_S and not self._others_announced:
            self._others_announced = True
            self._out.notice(
                f"still waiting for group {self._group}: {cause}; see rpk group why {self._group}"
            )
