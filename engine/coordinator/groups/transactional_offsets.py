"""Transactional offset commits: TxnOffsetCommit, and the markers that end transactions.

An offset in an open transaction is staged as a separate record type (`records.StagedKey`). When the marker
arrives, one write removes it and, on commit, stores it as a committed offset. Tools that read
`__consumer_offsets` therefore see only committed offsets.

Log order decides which offset of a partition is the latest. A marker therefore waits until no other write for
its partitions is in flight, and rewrites the offsets that other transactions staged later, so that they still
come after its own.
"""

from collections import deque
from typing import NamedTuple

from engine.coordinator.groups.messages import PartitionErrors, TransactionalCommitRequest
from engine.coordinator.groups.offset_rules import OffsetRules
from engine.coordinator.groups.purposes import StagedOffsets, TransactionEnd
from engine.coordinator.groups.records import (
    StagedKey,
    StagedOffset,
    offset_key,
    offset_value,
    staged_key,
    staged_value,
)
from engine.coordinator.groups.shard_state import ShardState
from engine.coordinator.shard import Record
from engine.wire.error_codes import ErrorCode


class VerificationGuard:
    """A verification guard (KIP-890): a marker that arrives while a transaction is being verified invalidates it."""

    __slots__ = ("epoch",)

    def __init__(self, epoch: int) -> None:
        self.epoch = epoch
        """The producer epoch."""


class _Marker(NamedTuple):
    """A received transaction marker."""

    token: int
    producer_id: int
    epoch_end: int
    """The marker ends the transactions of all epochs before this one."""
    is_commit: bool


class TransactionalOffsets:
    """The rules for the transactional offsets of one shard. The table changes only when the resulting records
    are committed.
    """

    def __init__(self, state: ShardState, offsets: OffsetRules) -> None:
        self._state = state
        self._offsets = offsets
        self._guards: dict[int, set[VerificationGuard]] = {}
        self._queued_markers: deque[_Marker] = deque()
        self._marker_writes_in_flight: dict[int, int] = {}
        """The number of writes still in flight for each marker, by token."""

    # --- TxnOffsetCommit -----------------------------------------------------------------------------------------

    def guard(self, producer_id: int, epoch: int) -> VerificationGuard:
        """Create a guard before verifying a transaction with its coordinator. The caller must `release` it."""
        guard = VerificationGuard(epoch)
        self._guards.setdefault(producer_id, set()).add(guard)
        return guard

    def release(self, producer_id: int, guard: VerificationGuard) -> None:
        """Discard the guard of a finished request."""
        guards = self._guards.get(producer_id)
        if guards is not None:
            guards.discard(guard)
            if not guards:
                del self._guards[producer_id]

    def commit(self, token: int, request: TransactionalCommitRequest, guard: VerificationGuard) -> None:
        """Process a TxnOffsetCommit, and respond once its records are committed. The transaction was verified
        after `guard` was created.
        """
        state, producer_id = self._state, request.producer_id
        if guard not in self._guards.get(producer_id, ()):
            state.reply(token, PartitionErrors(error=ErrorCode.INVALID_TXN_STATE))
            return
        accepted, result = self._offsets.check(request)
        if not accepted:
            state.reply(token, result)
            return
        staged = {
            StagedKey(producer_id, request.group_id, partition): StagedOffset(request.producer_epoch, offset)
            for partition, offset in accepted.items()
        }
        state.staging.begin(staged)
        state.write(
            StagedOffsets(token=token, group_id=request.group_id, keys=tuple(staged), response=result),
            [(staged_key(key), staged_value(value)) for key, value in staged.items()],
        )

    def staged(self, purpose: StagedOffsets, error: ErrorCode) -> None:
        """Respond to a TxnOffsetCommit whose write was committed or failed with `error`."""
        response = purpose.response if error is ErrorCode.NONE else PartitionErrors(error=error)
        self._state.reply(purpose.token, response)

    # --- markers -------------------------------------------------------------------------------------------------

    def end(self, token: int, producer_id: int, *, epoch_end: int, is_commit: bool) -> None:
        """End the producer's transactions of epochs before `epoch_end`, and respond NONE once the result is
        committed.
        """
        # The next transaction may have begun already, under the next epoch.
        for guard in [entry for entry in self._guards.get(producer_id, ()) if entry.epoch < epoch_end]:
            self.release(producer_id, guard)
        self._queued_markers.append(_Marker(token, producer_id, epoch_end, is_commit))
        self.apply_ready_markers()

    def apply_ready_markers(self) -> None:
        """Apply the queued markers that no longer conflict with a write in flight."""
        if not self._queued_markers:
            return
        for _ in range(len(self._queued_markers)):
            end = self._queued_markers.popleft()
            if self._must_wait(end):
                self._queued_markers.append(end)
            else:
                self._apply_marker(end)

    def _staged_offsets_of(self, end: _Marker) -> dict[str, dict[StagedKey, StagedOffset]]:
        """Return the staged offsets that the marker ends, by group."""
        by_group = {
            group_id: {key: entry for key, entry in staged.items() if entry.producer_epoch < end.epoch_end}
            for group_id, staged in self._state.table.staged.of_producer(end.producer_id).items()
        }
        return {group_id: staged for group_id, staged in by_group.items() if staged}

    def _must_wait(self, end: _Marker) -> bool:
        state = self._state
        if state.staging.has_producer(end.producer_id):
            return True
        for group_id, staged in self._staged_offsets_of(end).items():
            in_flight = state.offsets_in_flight(group_id) | state.staging.partitions(group_id)
            if not in_flight.isdisjoint(key.partition for key in staged):
                return True
        return False

    def _apply_marker(self, end: _Marker) -> None:
        state = self._state
        ending = self._staged_offsets_of(end)
        for group_id, staged in ending.items():
            records: list[Record] = []
            for key, entry in staged.items():
                if end.is_commit and not state.table.is_outdated(key):
                    records.append((offset_key(group_id, key.partition), offset_value(entry.offset)))
                    records += self._restage_later_offsets(key)
                records.append((staged_key(key), None))
            partitions = tuple(key.partition for key in staged)
            state.write(TransactionEnd(token=end.token, group_id=group_id, partitions=partitions), records)
        if ending:
            self._marker_writes_in_flight[end.token] = len(ending)
        else:
            state.reply(end.token, ErrorCode.NONE)

    def _restage_later_offsets(self, committing_key: StagedKey) -> list[Record]:
        """Return records that restage the partition's offsets staged after `committing_key`, so that committing `committing_key`
        does not supersede them.
        """
        restaged: list[Record] = []
        is_later = False
        table = self._state.table
        for key, staged in table.staged.for_partition(
            committing_key.group_id, committing_key.partition
        ).items():
            if is_later and not table.is_outdated(key):
                restaged.append((staged_key(key), staged_value(staged)))
            is_later = is_later or key == committing_key
        return restaged

    def ended(self, purpose: TransactionEnd, error: ErrorCode) -> None:
        """Handle the result of one of a marker's writes. After an error, the transaction coordinator resends
        the marker.
        """
        left = self._marker_writes_in_flight.pop(purpose.token, 0) - 1
        if error is not ErrorCode.NONE:
            self._state.reply(purpose.token, error)
        elif left > 0:
            self._marker_writes_in_flight[purpose.token] = left
        elif left == 0:
            self._state.reply(purpose.token, ErrorCode.NONE)
