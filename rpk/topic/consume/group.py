"""A consume session whose partitions are assigned by a consumer group, and whose delivered records are committed."""

import math
import time
from contextlib import suppress
from typing import TYPE_CHECKING

from rpk.client.kafka.model import EARLIEST, LATEST
from rpk.client.records.consumer import BATCH
from rpk.client.records.group_consumer import POLL_INTERVAL_S
from rpk.client.records.leader_epochs import Position
from rpk.client.records.source import Start
from rpk.out.errors import RpkError, TransientError, result_or_raise
from rpk.topic.bounds import PartitionBounds
from rpk.topic.consume.delivered import READER_IDLE_MAX_S, DeliveredOffsets
from rpk.topic.consume.monitor import reason
from rpk.topic.consume.probe import Wanted
from rpk.topic.consume.session import Session
from rpk.topic.offsets import END, OffsetRange
from rpk.topic.record_streams import GRACE_S

if TYPE_CHECKING:
    from collections.abc import Collection, Sequence

    from rpk.client.kafka.model import TopicPartition
    from rpk.client.records.group_consumer import GroupConsumer
    from rpk.client.records.source import Event, Record
    from rpk.topic.consume.probe import Report
    from rpk.topic.consume.session import Context, Selection
    from rpk.topic.record_streams import OutputStream

COMMIT_INTERVAL_S = 1.0
JOIN_POLL_S = 0.005
"""The poll timeout during the first `QUICK_JOIN_S` of a rebalance, because an assignment does not end a poll."""
QUICK_JOIN_S = 1.0
JOIN_NOTICE_S = 10.0
READER_NOTICE_S = 10.0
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


class GroupSession(Session):
    """Joins the group on construction. The caller must call `finish` when it stops iterating."""

    def __init__(
        self,
        context: Context,
        source: GroupConsumer,
        partitions: Sequence[TopicPartition],
        selection: Selection,
        output: OutputStream,
        *,
        offsets: OffsetRange,
        commit_each: bool,
    ) -> None:
        """offsets: where partitions without a commit start, and whether to drain the group up to the current ends.

        commit_each: deliver and commit records one by one.
        """
        super().__init__(context, source, {}, selection)
        self._member, self._group, self._partitions, self._output = source, source.group, partitions, output
        self._commit_each = commit_each
        self._has_end = offsets.end is not None
        self._at_end = frozenset(partitions if offsets.start == END else ())
        """A partition that appears later has only new records."""
        cluster = self._monitor.cluster
        ends = cluster.all_offsets(partitions if self._has_end else (), LATEST)
        earliest = cluster.all_offsets(ends, EARLIEST)
        self._end_offsets = {key: end.offset for key, end in ends.items()}
        self._undrained = {key: at.offset for key, at in earliest.items() if at.offset < ends[key].offset}
        """The last known committed offset of each partition that the group has not read to its end offset."""
        self._assigned: set[TopicPartition] = set()
        self._offsets = DeliveredOffsets(output)
        self._acknowledged = 0
        """The number of records of the current batch that have been written."""
        self._is_finishing = False
        self._last_commit_error: RpkError | None = None
        """The failure of a commit for partitions that were revoked after the read had ended."""
        self._rebalancing = True
        self._announced: set[str] = set()
        self._rebalanced_s = self._committed_s = self._others_advanced_s = time.monotonic()
        self._others_checked_s = 0.0
        self._unowned: set[TopicPartition] = set()
        """The new partitions that no member is known to have been assigned."""
        if not self._has_end:
            # A member keeps its fetch wait, and every other offset may be a transaction marker.
            source.prepare_to_wait(lambda: selection.exceeds([lag // 2 for lag in self._lags()]))
        self._dropped: set[TopicPartition] = set()
        """The partitions of dropped topics that are still assigned."""
        source.batch_records = 1
        source.subscribe(
            {topic for topic, _ in partitions},
            self._on_assign,
            self._on_revoke,
            at_end=self._at_end,
            cancelled=self._cancelled,
            timed_out=lambda: time.monotonic() >= self.end_s,
        )

    def _lags(self) -> list[int]:
        """Return about how many offsets the group has yet to read in each partition; 0 if one attempt does not tell."""
        cluster, keys = self._monitor.cluster, self._partitions
        try:
            ends = {key: result_or_raise(end) for key, end in cluster.offsets(keys, LATEST).items()}
            starts = ends if self._at_end else cluster.all_offsets(keys, EARLIEST)
            starts = starts | self._member.fetch_commits(keys)
        except RpkError:
            return [0] * len(keys)
        return [max(0, ends[key].offset - starts[key].offset) for key in keys]

    def acknowledge(self, records: Sequence[Record]) -> None:
        """Mark the next records of the current batch as completely written, so that they may be committed."""
        self._advance(records)
        self._acknowledged += len(records)
        self._commit_if_due(0.0 if self._commit_each else COMMIT_INTERVAL_S)

    def finish(self) -> None:
        """Wait for the reader of a pipe, and commit what it has read. Raises RpkError unless the offsets are stored.

        A signal leaves a grace period, because it may be ending the reader too.
        """
        self._is_finishing = True
        end_s = max(self.end_s, time.monotonic() + GRACE_S)
        polled_s = time.monotonic()
        for _ in self._offsets.wait_for_reader():
            now_s = time.monotonic()
            if self._cancelled():
                end_s = min(end_s, now_s + GRACE_S)
            if now_s >= end_s or self._is_reader_overdue():
                break
            if now_s - polled_s >= COMMIT_INTERVAL_S:
                polled_s = now_s
                self._commit(wait=False)
                self._stay_in_group()
        self._commit(wait=True)
        if self._last_commit_error is not None:
            raise self._last_commit_error

    def report_unread(self) -> None:
        """Tell of records that `finish` left uncommitted. Raises RpkError if the reader may still get them."""
        if not self._offsets.unread():
            return
        message = (
            f"the last records were not read from the pipe, so group {self._group} has not committed them"
        )
        if self._output.has_reader() and not self._cancelled():
            hint = "the next run prints them again; read the pipe while rpk runs, or redirect the output to a file"
            raise TransientError(message, hint=hint, name="TIMED_OUT")
        self._out.warning(f"{message}; the next run prints them again")

    def _is_reader_overdue(self) -> bool:
        """Call this only once this member's read has ended."""
        idle_s = self._offsets.idle_s()
        if idle_s >= READER_NOTICE_S:
            self._announce(
                "reader",
                f"waiting for the reader of the pipe: group {self._group} commits only what was read",
            )
        return idle_s >= max(READER_IDLE_MAX_S, self.selection.total_s)

    def _announce(self, subject: str, text: str) -> None:
        if subject not in self._announced:
            self._announced.add(subject)
            self._out.notice(text)

    def _stay_in_group(self) -> None:
        """Poll without reading further, since a member that does not poll is removed."""
        self._member.finish(self._assigned)
        # An error concerns records that are no longer wanted; a lost membership fails the last commit.
        with suppress(RpkError):
            self._member.fetch(0)

    def _commit(self, *, wait: bool) -> None:
        """With `wait`, this is the last commit of some partitions, which must not apply to another log."""
        if wait and self._offsets.written:
            for topic, is_recreated in self._monitor.lost_topics(self._monitor.cluster.current_ids()).items():
                self._void(topic, is_recreated=is_recreated)
        self._member.commit(self._offsets.read(), wait=wait)
        self._committed_s = time.monotonic()

    def _commit_if_due(self, interval_s: float = COMMIT_INTERVAL_S) -> None:
        if time.monotonic() - self._committed_s >= interval_s:
            self._commit(wait=False)

    def _void(self, topic: str, *, is_recreated: bool) -> None:
        """Discard the offsets of a lost topic. A recreated one may have got some of them, so commit its start."""
        keys = [key for key in self._offsets.written if key[0] == topic]
        self._offsets.forget(keys)
        for key in keys if is_recreated else ():
            self._offsets.start(key, Position(0))

    def _on_lost(self, topic: str, *, is_recreated: bool) -> None:
        self._void(topic, is_recreated=is_recreated)
        super()._on_lost(topic, is_recreated=is_recreated)

    def _advance(self, records: Sequence[Record]) -> None:
        lasts = {(each.topic(), each.partition()): each for each in records}
        self._offsets.advance(
            {key: Position.of(last.offset() + 1, last.leader_epoch()) for key, last in lasts.items()}
        )

    def _passed(self, key: TopicPartition, position: Position) -> None:
        # Trailing markers would otherwise remain as lag, for which a member that drains the group waits.
        written = self._offsets.written.get(key, Position(self._unfinished[key].start))
        if position.offset > written.offset:
            self._offsets.advance({key: position})

    def _handle(self, event: Event) -> None:
        if isinstance(event, Start) and (bounds := self._unfinished.get(event.key)) and bounds.start < 0:
            key, start = event
            self._unfinished[key] = bounds._replace(start=start.offset)
            if key in self._at_end or key in self._member.committed:
                # Otherwise a rerun with -o end would skip a first record that was not delivered.
                self._offsets.start(key, start)
        super()._handle(event)

    def _on_truncation(self, key: TopicPartition, lost: range) -> None:
        self._offsets.rewind(key, Position(lost.start))
        super()._on_truncation(key, lost)

    def _on_assign(self, keys: list[TopicPartition]) -> None:
        self._rebalancing = False
        self._rebalanced_s = self._others_advanced_s = self._idle_since_s = time.monotonic()
        self._assigned.update(keys)
        self._unowned.difference_update(keys)
        limit, counts = self.selection.per_partition, self.progress.by_partition
        for key in keys:
            # A partition that was added after the start has no records within the range.
            end = self._end_offsets.get(key, 0) if self._has_end else None
            self._unfinished[key] = PartitionBounds(start=-1, floor=-1, end=end)
        self._dropped.update(key for key in keys if key[0] not in self._monitor.cluster.topic_ids)
        self._close([key for key in keys if key in self._dropped or 0 < limit <= counts.get(key, 0)])

    def _on_revoke(self, keys: list[TopicPartition]) -> None:
        # A longer wait would hold up the whole group.
        end_s = time.monotonic() + GRACE_S
        for _ in self._offsets.wait_for_reader():
            if time.monotonic() >= end_s:
                break
        try:
            self._commit(wait=True)
        except RpkError as error:
            if self._is_finishing:
                self._last_commit_error = error
            else:
                self._out.warning(f"{reason(error)}; they may be printed again")
        if self._offsets.unread().intersection(keys):
            self._out.warning(
                f"group {self._group} is rebalancing before the last records were read from the pipe; "
                "they are not committed, and may be printed again"
            )
        self._rebalancing = True
        self._rebalanced_s = time.monotonic()
        self._assigned.difference_update(keys)
        self._dropped.difference_update(keys)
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

    def _follow(self, keys: Sequence[TopicPartition]) -> None:
        self._unowned.update(key for key in keys if key not in self._assigned)
        # The topic was recreated before the group took its old partitions away.
        super()._follow([key for key in keys if key in self._dropped])
        self._dropped.difference_update(keys)
        self._member.resubscribe(self._monitor.cluster.topic_ids)

    def _drop(self, topic: str, *, is_denied: bool) -> None:
        self._unowned = {key for key in self._unowned if key[0] != topic}
        self._dropped.update(key for key in self._assigned if key[0] == topic)
        super()._drop(topic, is_denied=is_denied)
        self._member.resubscribe(self._monitor.cluster.topic_ids)

    def _wanted(self) -> dict[TopicPartition, Wanted]:
        """A member that has nothing to read watches the partitions that it waits for, or else all of them."""
        wanted = super()._wanted() | dict.fromkeys(self._unowned, Wanted(-1, None))
        others = () if wanted or self._rebalancing else self._undrained.keys() - self._assigned
        wanted |= {key: Wanted(self._undrained[key], self._end_offsets[key]) for key in others}
        return wanted or dict.fromkeys(self._partitions, Wanted(-1, None))

    def _on_exhausted(self, keys: Collection[TopicPartition]) -> None:
        self._undrained = {
            key: at for key, at in self._undrained.items() if key not in keys or key in self._assigned
        }
        super()._on_exhausted(keys)

    def _behind(self, report: Report) -> list[TopicPartition]:
        if self._unowned:
            self._unowned -= self._member.owned_partitions()
        return super()._behind(report) + [key for key in self._unowned if report.ends.get(key, 1)]

    def _has_reached_ends(self) -> bool:
        return False  # a new client would cause a rebalance

    def _wait_s(self) -> float:
        is_joining = self._rebalancing and time.monotonic() - self._rebalanced_s < QUICK_JOIN_S
        return min(super()._wait_s(), JOIN_POLL_S if is_joining else math.inf)

    def _is_waiting(self) -> bool:
        waited_s = time.monotonic() - self._rebalanced_s
        if not self._rebalancing:
            # A cooperative rebalance assigns a new member its partitions only in a second round.
            return not self._assigned and waited_s < 3 * self._member.heartbeat_s
        if waited_s >= max(JOIN_MAX_S, self.selection.total_s):
            raise self._not_assigned(f"the rebalance has not completed in {waited_s:.0f}s")
        if waited_s >= JOIN_NOTICE_S:
            self._announce(
                "rebalance",
                f"waiting for group {self._group} to rebalance; a member that was killed delays this until its session expires",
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
        return self.selection.records > self.progress.shown or self._has_end

    def _done(self) -> bool:
        if self._has_all_records():
            return True
        self._commit_if_due()
        if self._unfinished or self._rebalancing:
            return False
        if self.selection.per_partition and self._assigned:
            return True
        if not self._has_end:
            return False
        # The members that this one waits for may be waiting for its commit.
        self._commit_if_due(0.0)
        return self._others_are_drained() or self._is_reader_overdue()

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
            committed = self._member.fetch_commits(others)
        except TransientError:
            committed = {}  # retried at the next check, until the deadline below
        for key, (offset, _) in committed.items():
            if offset > self._undrained[key]:
                self._undrained[key], self._others_advanced_s = offset, now_s
            if offset >= self._end_offsets[key]:
                del self._undrained[key]
                others.remove(key)
        if others:
            self._check_stall(min(others), now_s - self._others_advanced_s)
        return not others

    def _check_stall(self, key: TopicPartition, stalled_s: float) -> None:
        limit_s = max(OTHERS_MAX_S, self.selection.total_s)
        cause = f"{key[0]}/{key[1]} is assigned to another member, whose offsets have not advanced for {stalled_s:.0f}s"
        if stalled_s >= limit_s:
            raise TransientError(
                f"group {self._group} is not drained",
                cause=cause,
                hint=f"find the cause with rpk group why {self._group}, or wait longer with --timeout",
                name="TIMED_OUT",
            )
        if stalled_s >= OTHERS_NOTICE_S:
            self._announce(
                "others", f"still waiting for group {self._group}: {cause}; see rpk group why {self._group}"
            )
