"""The delivery state machine of one share-partition (KIP-932), without I/O.

    available ──acquire──▶ acquired ──acknowledge──▶ settling ──stored──▶ done, or available again
        ▲                     │  ▲                      │
        └──── lock expired ───┘  └──── not stored ──────┘

Records are tracked in runs, ranges of offsets with the same state, so that a batch costs no more than a
record. An acknowledgement takes effect once it is stored; until then no other member can acquire the records.
A record is done after `deliveries_max` failed deliveries. Times are in seconds of the caller's clock.
"""

from bisect import bisect_left
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from enum import Enum, IntEnum, auto
from operator import attrgetter
from typing import NamedTuple

from engine.coordinator.groups.share.state import Run, RunState
from engine.wire.error_codes import ErrorCode


@dataclass(frozen=True, slots=True, kw_only=True)
class DeliveryLimits:
    """The delivery settings of a share group."""

    deliveries_max: int = 5
    locks_max: int = 2_000
    """No new records are acquired while this many of the partition's records are in flight or await redelivery."""
    lock_seconds: float = 30.0
    """The duration of an acquisition lock."""


IN_FLIGHT_RECORDS_MAX = 10_000
"""The hard limit of in-flight records, which whole batches may take beyond `locks_max`. Each record may need
its own stored run.
"""


class Acknowledgement(IntEnum):
    """An acknowledgement type, with its value on the wire."""

    GAP = 0
    """The offset has no record."""
    ACCEPT = 1
    RELEASE = 2
    """Make the record available for redelivery."""
    REJECT = 3
    RENEW = 4
    """Extend the acquisition lock."""


class AcknowledgementBatch(NamedTuple):
    """An acknowledgement batch, with one type for the whole range or one per offset."""

    first: int
    last: int
    types: Sequence[int]


class LogBatchRange(NamedTuple):
    """A batch that was read from the partition."""

    first: int
    last: int
    is_data: bool = True
    """False for a transaction marker, or for aborted records that the group must not see."""


class AcquiredRange(NamedTuple):
    """A range of acquired records. `deliveries` includes this delivery."""

    first: int
    last: int
    deliveries: int


class DeadLetter(NamedTuple):
    """A range of records that a member rejected or that reached the delivery limit."""

    first: int
    last: int
    deliveries: int
    is_rejected: bool


class _State(Enum):
    AVAILABLE = auto()
    ACQUIRED = auto()
    SETTLING = auto()
    DONE = auto()


class _Run:
    __slots__ = ("count", "deadline", "delivery_size", "first", "last", "member", "state", "target", "write")

    def __init__(self, first: int, last: int, state: _State, count: int = 0) -> None:
        self.first = first
        self.last = last
        self.state = state
        self.count = count
        self.member = ""
        self.deadline = 0.0
        self.target = _State.AVAILABLE
        """The state that follows `SETTLING`."""
        self.write = 0
        """The number of the write that stores the acknowledgement, or 0 for the next write."""
        self.delivery_size = last - first + 1
        """The size of the last delivery that included these records."""

    def split(self, at: int) -> _Run:
        """Split the run at offset `at`, and return the upper part."""
        rest = _Run(at, self.last, self.state, self.count)
        rest.member, rest.deadline, rest.target, rest.write = (
            self.member,
            self.deadline,
            self.target,
            self.write,
        )
        rest.delivery_size = self.delivery_size
        self.last = at - 1
        return rest

    @property
    def size(self) -> int:
        return self.last - self.first + 1


_FIRST = attrgetter("first")
_NEVER = float("inf")


class Delivery:
    """The in-flight state of one share-partition, on the broker that leads the partition."""

    def __init__(self, start: int, runs: Iterable[Run] = (), limits: DeliveryLimits | None = None) -> None:
        """Resume from the stored `start` offset and `runs`."""
        self.limits = limits or DeliveryLimits()
        self.start = start
        """The share-partition start offset: all records below it are done."""
        self.end = start
        """The share-partition end offset: no record from here on has been delivered."""
        self._log_start_offset = 0
        """The log start offset. Acknowledgements below it are ignored."""
        self._runs: list[_Run] = []
        for run in runs:
            state = _State.DONE if run.state == RunState.DONE else _State.AVAILABLE
            self._runs.append(_Run(run.first, run.last, state, run.deliveries))
            self.end = run.last + 1
        self._earliest_deadline = _NEVER
        """A lower bound of the lock deadlines."""
        self._writes = 0
        self._capacity = 0
        """During `acquire`, the number of records that may still be acquired for the first time."""
        self._locks_left = 0
        """During `acquire`, the number of records until `locks_max`. Negative once a batch has exceeded it."""
        self._acquired_runs: list[_Run] = []
        """During `acquire`, the runs acquired so far."""
        self._throttle_left = 0
        """During `acquire`, the number of records that still fit in a throttled redelivery."""
        self.has_unstored_changes = False
        """Whether there are changes to store."""
        self.new_dead_letters: list[DeadLetter] = []
        """New dead letters, which the caller must take and write before it stores the state."""

    # --- acquisition ---------------------------------------------------------------------------------------------

    def next_offset(self) -> int | None:
        """Return the offset from which to read for the next acquisition, or None while too many records are
        in flight.
        """
        for run in self._runs:
            if run.state is _State.AVAILABLE:
                return run.first
        return self.end if self._in_flight_count() < self.limits.locks_max else None

    def _in_flight_count(self) -> int:
        return sum(run.size for run in self._runs if run.state is not _State.DONE)

    def acquire(
        self,
        member: str,
        read_from: int,
        batches: Iterable[LogBatchRange],
        records_max: int,
        now: float,
        *,
        read_upto: int = 0,
        is_strict: bool = False,
    ) -> list[AcquiredRange]:
        """Acquire the available records of `batches` for a member, consuming only as many batches as needed.

        With `is_strict`, neither `records_max` nor `locks_max` is exceeded. Otherwise the batch that reaches
        either limit is acquired whole, since the member receives all its bytes anyway.

        The batches were read in order from offset `read_from`. Offsets missing between them, or after them up
        to `read_upto`, are gaps and count as done.
        """
        in_flight = self._in_flight_count()
        self._locks_left = self.limits.locks_max - in_flight
        self._capacity = self._locks_left if is_strict else IN_FLIGHT_RECORDS_MAX - in_flight
        self._acquired_runs, self._throttle_left = [], 0
        acquired: list[AcquiredRange] = []
        left = records_max
        position = read_from
        for batch in batches:
            if left <= 0:
                break
            first = max(batch.first, position)
            self._mark_gap(position, first - 1)
            position = max(batch.last + 1, position)
            if not batch.is_data:
                self._mark_gap(first, batch.last)
                continue
            records_limit = left if is_strict else max(left, batch.last - first + 1)
            new_ranges, is_complete = self._acquire_range(
                member, first, batch.last, records_limit, now, is_first_acquisition=not acquired
            )
            acquired += new_ranges
            left -= sum(acquired_range.last - acquired_range.first + 1 for acquired_range in new_ranges)
            if is_complete:
                break
        else:
            self._mark_gap(position, read_upto - 1)
        delivery_size = sum(run.size for run in self._acquired_runs)
        for run in self._acquired_runs:
            run.delivery_size = delivery_size
        self._trim()
        return _merge_acquired(acquired)

    def _acquire_range(
        self, member: str, first: int, last: int, records_max: int, now: float, *, is_first_acquisition: bool
    ) -> tuple[list[AcquiredRange], bool]:
        """Acquire available records in an offset range. Return them, and whether this acquisition is
        complete.

        `is_first_acquisition` means that the member has acquired nothing from earlier batches.
        """
        acquired: list[AcquiredRange] = []
        left = records_max
        at = self._split_at(first)
        while at < len(self._runs) and self._runs[at].first <= last and left > 0:
            run = self._runs[at]
            at += 1
            if run.state is not _State.AVAILABLE:
                continue
            throttle_size = self._throttle_size(run)
            if self._throttle_left:
                before = self._acquired_runs[-1]
                if (run.count + 1, run.delivery_size) != (before.count, before.delivery_size):
                    return acquired, True
                throttle_size = self._throttle_left
            elif throttle_size and (acquired or not is_first_acquisition):
                return acquired, True
            size = min(run.size, last - run.first + 1, left, throttle_size or left)
            if size < run.size:
                self._runs.insert(at, run.split(run.first + size))
            acquired.append(self._lock(run, member, now))
            left -= size
            if throttle_size:
                self._throttle_left = throttle_size - size
                if not self._throttle_left:
                    return acquired, True
        if self._throttle_left and self.end <= last:
            return acquired, True
        size = min(last - self.end + 1, left, self._capacity) if first <= self.end else 0
        if size > 0 and self._locks_left > 0:
            self._capacity -= size
            self._locks_left -= size
            run = _Run(self.end, self.end + size - 1, _State.AVAILABLE)
            self._runs.append(run)
            self.end += size
            acquired.append(self._lock(run, member, now))
            left -= size
        return acquired, left <= 0 or self.end <= last

    def _throttle_size(self, run: _Run) -> int:
        """Return the size limit for redelivering repeatedly failed records apart from others, or 0 if they
        are not throttled.

        One bad record fails all records that are delivered with it. After half of the allowed attempts, each
        delivery is therefore half the size of the previous one, and the last attempt delivers a single
        record.
        """
        limit = self.limits.deliveries_max
        if run.count < max(2, (limit + 1) // 2):
            return 0
        return 1 if run.count + 1 >= limit else max(run.delivery_size // 2, 1)

    def _lock(self, run: _Run, member: str, now: float) -> AcquiredRange:
        run.state = _State.ACQUIRED
        run.count += 1
        run.member = member
        run.deadline = now + self.limits.lock_seconds
        self._earliest_deadline = min(self._earliest_deadline, run.deadline)
        self._acquired_runs.append(run)
        return AcquiredRange(run.first, run.last, run.count)

    # --- acknowledgement -----------------------------------------------------------------------------------------

    def acknowledge(
        self, member: str, batches: Sequence[AcknowledgementBatch], now: float, *, may_renew: bool = False
    ) -> ErrorCode:
        """Apply a member's acknowledgements, either all or none.

        Returns INVALID_REQUEST if they are malformed or cover records that were never delivered, and
        INVALID_RECORD_STATE if the member does not hold the lock of a record.
        """
        parts = _split_by_type(batches, RENEWABLE if may_renew else FINAL)
        if parts is None:
            return ErrorCode.INVALID_REQUEST
        self.expire(now)
        parts = [
            (max(first, self._log_start_offset), last, kind)
            for first, last, kind in parts
            if last >= self._log_start_offset
        ]
        for first, last, _ in parts:
            if last >= self.end:
                return ErrorCode.INVALID_REQUEST
            if first < self.start:
                return ErrorCode.INVALID_RECORD_STATE
            at = max(bisect_left(self._runs, first + 1, key=_FIRST) - 1, 0)
            while at < len(self._runs) and self._runs[at].first <= last:
                run = self._runs[at]
                if run.last >= first and (run.state is not _State.ACQUIRED or run.member != member):
                    return ErrorCode.INVALID_RECORD_STATE
                at += 1
        for first, last, kind in parts:
            for run in self._runs_in_range(first, last):
                if kind == Acknowledgement.RENEW:
                    run.deadline = now + self.limits.lock_seconds
                else:
                    if kind == Acknowledgement.REJECT:
                        self.new_dead_letters.append(
                            DeadLetter(run.first, run.last, run.count, is_rejected=True)
                        )
                    self._settle(run, is_done=kind != Acknowledgement.RELEASE)
        return ErrorCode.NONE

    def release(self, member: str) -> None:
        """Release all records that a departed member has acquired."""
        for run in self._runs:
            if run.state is _State.ACQUIRED and run.member == member:
                self._settle(run, is_done=False)

    def _settle(self, run: _Run, *, is_done: bool) -> None:
        run.state = _State.SETTLING
        run.target = _State.DONE if is_done else self._state_after_failure(run)
        run.write = 0
        self.has_unstored_changes = True

    def _state_after_failure(self, run: _Run) -> _State:
        if run.count < self.limits.deliveries_max:
            return _State.AVAILABLE
        self.new_dead_letters.append(DeadLetter(run.first, run.last, run.count, is_rejected=False))
        return _State.DONE

    # --- time and the log ----------------------------------------------------------------------------------------

    def next_deadline(self) -> float | None:
        """Return a lower bound of the next lock expiry, or None if there is none."""
        return None if self._earliest_deadline == _NEVER else self._earliest_deadline

    def expire(self, now: float) -> bool:
        """Release the records whose locks have expired, and return whether there were any."""
        if now < self._earliest_deadline:
            return False
        self._earliest_deadline = _NEVER
        is_changed = False
        for run in self._runs:
            if run.state is not _State.ACQUIRED:
                continue
            if run.deadline <= now:
                run.state = self._state_after_failure(run)
                self.has_unstored_changes = is_changed = True
            else:
                self._earliest_deadline = min(self._earliest_deadline, run.deadline)
        self._trim()
        return is_changed

    def advance_log_start(self, offset: int) -> None:
        """Discard the state below the partition's log start offset."""
        self._log_start_offset = offset
        if offset <= self.start:
            return
        del self._runs[: self._split_at(offset)]
        self.start = offset
        self.end = max(self.end, offset)
        self.has_unstored_changes = True
        self._trim()

    # --- storing -------------------------------------------------------------------------------------------------

    def begin_write(self) -> tuple[int, tuple[Run, ...]]:
        """Return the (start, runs) to store. Report the outcome with `end_write` before starting another write."""
        self._writes += 1
        self.has_unstored_changes = False
        runs: list[Run] = []
        for run in self._runs:
            state, count = run.state, run.count
            if state is _State.SETTLING:
                run.write = run.write or self._writes
                state = run.target
            elif state is _State.ACQUIRED:
                count -= 1  # the next leader cannot know whether this delivery failed
            if state is _State.DONE:
                runs.append(Run(run.first, run.last, RunState.DONE, 0))
            else:
                runs.append(Run(run.first, run.last, RunState.AVAILABLE, count))
        while runs and runs[-1].state == RunState.AVAILABLE and not runs[-1].deliveries:
            runs.pop()
        start = self.start
        joined = _merge_runs(runs)
        if joined and joined[0].state == RunState.DONE:
            start = joined.pop(0).last + 1
        return start, tuple(joined)

    def end_write(self, now: float, *, is_stored: bool) -> None:
        """Finish a write. If it failed or its outcome is unknown, the acknowledged records revert to acquired."""
        for run in self._runs:
            if run.state is not _State.SETTLING or run.write != self._writes:
                continue
            if is_stored:
                run.state = run.target
            else:
                run.state = _State.ACQUIRED
                self._earliest_deadline = min(self._earliest_deadline, run.deadline)
        self._trim()
        if not is_stored:
            self.expire(now)

    # --- runs ----------------------------------------------------------------------------------------------------

    def _split_at(self, offset: int) -> int:
        """Split the run that contains `offset`, and return the index of the first run that starts there or later."""
        at = bisect_left(self._runs, offset, key=_FIRST)
        if at and self._runs[at - 1].last >= offset:
            self._runs.insert(at, self._runs[at - 1].split(offset))
        return at

    def _runs_in_range(self, first: int, last: int) -> list[_Run]:
        start = self._split_at(first)
        return self._runs[start : self._split_at(last + 1)]

    def _mark_gap(self, first: int, last: int) -> None:
        """Mark as done an offset range that has no records for the group."""
        if last < first:
            return
        for run in self._runs_in_range(first, last):
            if run.state is _State.AVAILABLE:
                run.state = _State.DONE
                self.has_unstored_changes = True
        if last >= self.end:
            self._runs.append(_Run(self.end, last, _State.DONE))
            self.end = last + 1
            self.has_unstored_changes = True

    def _trim(self) -> None:
        """Merge adjacent done runs, and advance `start` past the leading ones."""
        runs: list[_Run] = []
        for run in self._runs:
            if run.state is _State.DONE:
                if not runs and run.first == self.start:
                    self.start = run.last + 1
                    continue
                if runs and runs[-1].state is _State.DONE:
                    runs[-1].last = run.last
                    continue
            runs.append(run)
        self._runs = runs


FINAL = frozenset(
    {Acknowledgement.GAP, Acknowledgement.ACCEPT, Acknowledgement.RELEASE, Acknowledgement.REJECT}
)
RENEWABLE = FINAL | {Acknowledgement.RENEW}


def _split_by_type(
    batches: Sequence[AcknowledgementBatch], allowed: frozenset[int]
) -> list[tuple[int, int, int]] | None:
    """Return acknowledgements as (first, last, type) ranges of a single type, or None if they are malformed."""
    parts: list[tuple[int, int, int]] = []
    min_first = 0
    for first, last, types in batches:
        size = last - first + 1
        if first < min_first or size < 1 or len(types) not in {1, size} or not allowed.issuperset(types):
            return None
        min_first = last + 1
        if len(types) == 1:
            parts.append((first, last, types[0]))
            continue
        for offset, kind in enumerate(types, first):
            if parts and parts[-1][2] == kind and parts[-1][1] == offset - 1:
                parts[-1] = (parts[-1][0], offset, kind)
            else:
                parts.append((offset, offset, kind))
    return parts


def _merge_acquired(acquired: list[AcquiredRange]) -> list[AcquiredRange]:
    joined: list[AcquiredRange] = []
    for acquired_range in acquired:
        if (
            joined
            and joined[-1].last + 1 == acquired_range.first
            and joined[-1].deliveries == acquired_range.deliveries
        ):
            joined[-1] = joined[-1]._replace(last=acquired_range.last)
        else:
            joined.append(acquired_range)
    return joined


def _merge_runs(runs: list[Run]) -> list[Run]:
    merged: list[Run] = []
    for run in runs:
        if merged and merged[-1].state == run.state and merged[-1].deliveries == run.deliveries:
            merged[-1] = merged[-1]._replace(last=run.last)
        else:
            merged.append(run)
    return merged
