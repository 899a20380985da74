"""The transaction coordinator of one partition of `__transaction_state`, as a sans-IO state machine.

Its inputs are requests, each with a token; the outcomes of writes and markers; and timers. Its outputs are
responses, records, and the markers of prepared transactions.

A transaction changes only when its record is committed and replayed. Until then its id is pending, and
further requests are held or get CONCURRENT_TRANSACTIONS, so each id has at most one write in flight.

The exception is completion, which follows from the stored decision: a transaction is complete once its
markers are committed. Its record is written together with the id's next one, or after `completion_delay_ms`.
A coordinator that takes over before then writes the markers again and arrives at the same state.
Every request waits for that delayed write as for its own, because its producer may already have seen the completion.
"""

from collections.abc import Collection, Iterator

from msgspec import Struct

from engine.base.clock import Clock, expiry_ms, stamp_ms
from engine.coordinator.outbox import Outbox
from engine.coordinator.shard import ExpiringShard
from engine.coordinator.timers import Timers
from engine.coordinator.transactions import conditions, decisions
from engine.coordinator.transactions.config import TransactionConfig
from engine.coordinator.transactions.messages import (
    AddRequest,
    EndRequest,
    InitRequest,
    MarkerOutcome,
    MarkersWritten,
    ProducerResponse,
    Response,
    TransactionView,
    WriteMarkers,
)
from engine.coordinator.transactions.records import (
    ID_BYTES_MAX,
    Transaction,
    transaction_key,
    transaction_value,
)
from engine.coordinator.transactions.states import IDLE, PREPARED, TransactionState
from engine.coordinator.transactions.table import TransactionTable
from engine.model.ids import TopicPartition
from engine.wire.error_codes import ErrorCode

HELD_PER_ID_MAX = 100
"""The maximum number of held requests per transactional id. Further ones get CONCURRENT_TRANSACTIONS."""
PENDING_RETRY_S = 1.0
"""The delay before rechecking a timer that expired while its transaction had a write in flight."""
EXPIRED_PER_STEP_MAX = 1_000
"""The maximum number of ids expired in one step. The rest follow shortly."""

# A timer's key is one of these kinds and a transactional id.
_PROGRESS = 0
"""The timeout of an ongoing transaction, or the next attempt to write markers."""
_COMPLETION = 1
"""The time to write the record of a completed transaction."""
_HOLD = 2
"""The time to reject the held requests."""
_EXPIRY = 3
"""The next search for unused ids. Its key has an empty id."""

_Request = InitRequest | AddRequest | EndRequest


class _Change(Struct, frozen=True):
    """The context of a write in flight: its transactional id and the request that waits for it."""

    transactional_id: str
    token: int | None
    response: Response
    """The response to send once the write is committed."""


class _PendingMarkers:
    """The partitions of a prepared transaction that still lack a marker, and the number of attempts."""

    __slots__ = ("attempts", "partitions")

    def __init__(self, partitions: Collection[TopicPartition]) -> None:
        self.partitions = set(partitions)
        self.attempts = 0


class TransactionShard(ExpiringShard):
    """The coordinator state machine of one `__transaction_state` partition. It requests markers with
    `WriteMarkers` effects, and gets their outcomes through `marked`.
    """

    def __init__(self, config: TransactionConfig, clock: Clock) -> None:
        super().__init__()
        self.table = TransactionTable()
        self.replay = self.table.replay
        self._config = config
        self._clock = clock
        self._outbox = Outbox(clock)
        self.take_ready = self._outbox.take_ready
        self._pending: set[str] = set()
        """Ids whose record is being written."""
        self._pending_markers: dict[str, _PendingMarkers] = {}
        """The outstanding markers of each transaction in PrepareCommit or PrepareAbort."""
        self._completed: dict[str, Transaction] = {}
        """Completed transactions whose record is not committed yet, and which the table still has as prepared."""
        self._storing: set[str] = set()
        """Pending ids whose write holds only such a record."""
        self._held: dict[str, list[tuple[int, _Request]]] = {}
        """The requests, with their tokens, that wait for each id's write or markers."""
        self._timers: Timers[tuple[int, str]] = Timers()
        self._metadata_grace_deadline = 0.0
        """The monotonic time after which an unknown partition counts as deleted."""
        self.timeouts = 0
        """The number of transactions that timed out since the shard was loaded."""

    def loaded(self) -> None:
        """Finish loading: complete prepared transactions, and resume the timeouts of ongoing ones."""
        self._set_timer(_EXPIRY, "", self._config.expiry_interval_ms)
        self._metadata_grace_deadline = self._clock.monotonic() + self._config.metadata_grace_ms / 1000
        for transactional_id in self.table.transactions:
            self._advance(transactional_id)

    def configure(self, config: TransactionConfig) -> None:
        """Apply a new configuration."""
        self._config = config

    def _current(self, transactional_id: str) -> Transaction | None:
        """Return the state of an id, or None if it is unknown."""
        return self._completed.get(transactional_id) or self.table.transactions.get(transactional_id)

    # --- requests ------------------------------------------------------------------------------------------------

    def init(self, token: int, request: InitRequest) -> None:
        """Process an InitProducerId. The response is a `ProducerResponse`."""
        if request.transactional_id in self._storing:
            self._hold(token, request)
            return
        rejection = self._unavailable_error(request.transactional_id)
        if not 0 < request.timeout_ms <= self._config.timeout_max_ms:
            rejection = ErrorCode.INVALID_TRANSACTION_TIMEOUT
            conditions.TIMEOUT_REJECTED.report(
                request.transactional_id,
                f"transaction.timeout.ms is {request.timeout_ms}; "
                f"transaction_max_timeout_ms is {self._config.timeout_max_ms}",
            )
        if len(request.transactional_id.encode()) > ID_BYTES_MAX:
            rejection = ErrorCode.INVALID_REQUEST
        if rejection is not ErrorCode.NONE:
            self._outbox.reply(token, ProducerResponse(error=rejection))
            return
        transaction = self._current(request.transactional_id)
        if transaction is None and len(self.table.transactions) + len(self._pending) >= self._config.ids_max:
            conditions.TOO_MANY_IDS.report(
                "", f"a partition has reached its limit of {self._config.ids_max} ids"
            )
            self._outbox.reply(token, ProducerResponse(error=ErrorCode.COORDINATOR_NOT_AVAILABLE))
            return
        after, response = decisions.initialize(transaction, request, stamp_ms(self._clock))
        self._report_rejection(request, response.error)
        self._respond(token, request.transactional_id, after, response)

    def add(self, token: int, request: AddRequest) -> None:
        """Process an AddPartitionsToTxn or AddOffsetsToTxn. The response is one `ErrorCode` for all partitions.

        While the id has a write or markers in flight, the request is held for up to `hold_ms`, because
        clients back off for 20 ms or more after CONCURRENT_TRANSACTIONS.
        """
        transactional_id = request.transactional_id
        after, response = None, self._unavailable_error(transactional_id)
        if not response:
            after, response = decisions.add(self._current(transactional_id), request, stamp_ms(self._clock))
        if after is None:
            if response is ErrorCode.CONCURRENT_TRANSACTIONS:
                self._hold(token, request)
            else:
                self._report_rejection(request, response)
                self._outbox.reply(token, response)
            return
        config, value = self._config, transaction_value(after)
        if len(after.partitions) > config.partitions_max or len(value) > config.record_bytes_max:
            conditions.TOO_LARGE.report(
                transactional_id,
                f"it would have {len(after.partitions)} partitions; the limits are "
                f"{config.partitions_max} partitions and {config.record_bytes_max} bytes of state",
            )
            self._outbox.reply(token, ErrorCode.INVALID_REQUEST)
        else:
            self._write(_Change(transactional_id, token, response), value)

    def _hold(self, token: int, request: _Request) -> None:
        held = self._held.setdefault(request.transactional_id, [])
        if len(held) >= HELD_PER_ID_MAX:
            self._reject_as_concurrent(token, request)
            return
        held.append((token, request))
        if (_HOLD, request.transactional_id) not in self._timers:
            is_storing = request.transactional_id in self._storing
            hold_ms = self._config.write_timeout_ms if is_storing else self._config.hold_ms
            self._set_timer(_HOLD, request.transactional_id, hold_ms)

    def _reject_as_concurrent(self, token: int, request: _Request) -> None:
        error = ErrorCode.CONCURRENT_TRANSACTIONS
        self._outbox.reply(token, error if isinstance(request, AddRequest) else ProducerResponse(error=error))

    def _retry_held(self, transactional_id: str) -> None:
        """Process an id's held requests in order. Those that are held again keep their deadline."""
        if transactional_id not in self._held:
            return
        for token, request in self._held.pop(transactional_id):
            if isinstance(request, AddRequest):
                self.add(token, request)
            elif isinstance(request, EndRequest):
                self.end(token, request)
            else:
                self.init(token, request)
        if transactional_id not in self._held:
            self._timers.cancel((_HOLD, transactional_id))

    def end(self, token: int, request: EndRequest) -> None:
        """Process an EndTxn. Respond with a `ProducerResponse` once the decision is committed, before the
        markers are written.
        """
        if request.transactional_id in self._storing:
            self._hold(token, request)
            return
        transaction = self._current(request.transactional_id)
        rejection = ErrorCode.NONE
        if not request.bumps_epoch:
            rejection = decisions.owner_error(transaction, request.producer_id, request.producer_epoch)
        if rejection is ErrorCode.NONE:
            rejection = self._unavailable_error(request.transactional_id)
        if rejection is not ErrorCode.NONE:
            self._report_rejection(request, rejection)
            self._outbox.reply(token, ProducerResponse(error=rejection))
            return
        after, response = decisions.end(transaction, request, stamp_ms(self._clock))
        self._report_rejection(request, response.error)
        self._respond(token, request.transactional_id, after, response)

    def verify(self, request: AddRequest) -> dict[TopicPartition, ErrorCode]:
        """Check which partitions are in the producer's ongoing transaction, before their leaders accept its records."""
        codes = decisions.verify(self._current(request.transactional_id), request)
        if code := next(iter(codes.values()), ErrorCode.NONE):
            self._report_rejection(request, code)
        return codes

    def _report_rejection(self, request: _Request, code: ErrorCode) -> None:
        """Raise a condition if `code` tells the producer that it does not own its transactional id."""
        if not code:
            return
        transaction = self._current(request.transactional_id)
        if transaction is None:
            if code is ErrorCode.INVALID_PRODUCER_ID_MAPPING:
                conditions.ID_UNKNOWN.report(
                    request.transactional_id,
                    f"producer {request.producer_id} gets {code.name}; "
                    f"transactional_id_expiration_ms is {self._config.id_expiration_ms}",
                )
        elif code is ErrorCode.PRODUCER_FENCED and decisions.was_replaced(
            transaction, request.producer_id, request.producer_epoch
        ):
            conditions.FENCED.report(
                request.transactional_id,
                f"producer {request.producer_id} used epoch {request.producer_epoch}; "
                f"the current epoch is {transaction.producer_epoch}",
            )

    def _unavailable_error(self, transactional_id: str) -> ErrorCode:
        """Return the error code if the id cannot be changed now, else NONE."""
        if transactional_id in self._pending:
            return ErrorCode.CONCURRENT_TRANSACTIONS
        if self._outbox.open_writes >= self._config.queued_writes_max:
            return ErrorCode.COORDINATOR_NOT_AVAILABLE
        return ErrorCode.NONE

    # --- the log -------------------------------------------------------------------------------------------------

    def _respond(
        self, token: int, transactional_id: str, after: Transaction | None, response: Response
    ) -> None:
        """Send a response, after storing the new state `after` if there is one."""
        if after is None:
            self._outbox.reply(token, response)
        else:
            self._write(_Change(transactional_id, token, response), transaction_value(after))

    def _write(self, change: _Change, *values: bytes | None) -> None:
        """Write records of an id, preceded by that of its completed transaction if it is not stored yet."""
        transactional_id = change.transactional_id
        self._pending.add(transactional_id)
        if (completed := self._completed.get(transactional_id)) is not None:
            self._timers.cancel((_COMPLETION, transactional_id))
            values = (transaction_value(completed), *values)
        key = transaction_key(transactional_id)
        self._outbox.write([(key, value) for value in values], change, self._config.write_timeout_ms)

    def _store_completion(self, transactional_id: str) -> None:
        if transactional_id not in self._pending:  # a write in flight already has the record
            self._storing.add(transactional_id)
            self._write(_Change(transactional_id, None, ErrorCode.NONE))

    def store_completions(self) -> None:
        """Write the records of all completed transactions now, so that the next coordinator repeats no markers."""
        for transactional_id in self._completed:
            self._store_completion(transactional_id)

    def written(self, number: int) -> None:
        change, is_overdue = self._outbox.settle(number)
        self._pending.discard(change.transactional_id)
        self._storing.discard(change.transactional_id)
        self._completed.pop(change.transactional_id, None)
        self._advance(change.transactional_id)
        if not is_overdue:
            self._outbox.reply(change.token, change.response)
        self._retry_held(change.transactional_id)

    def write_failed(self, number: int, error: ErrorCode) -> None:
        change, is_overdue = self._outbox.settle(number)
        self._pending.discard(change.transactional_id)
        self._storing.discard(change.transactional_id)
        if change.transactional_id in self._completed:
            self._set_timer(_COMPLETION, change.transactional_id, PENDING_RETRY_S * 1000)
        else:
            self._advance(change.transactional_id)
        if not is_overdue:
            self._fail(change, error)
        self._retry_held(change.transactional_id)

    def _fail(self, change: _Change, error: ErrorCode) -> None:
        expects_producer_response = isinstance(change.response, ProducerResponse)
        self._outbox.reply(
            change.token, ProducerResponse(error=error) if expects_producer_response else error
        )

    # --- timeouts and markers ------------------------------------------------------------------------------------

    def _advance(self, transactional_id: str) -> None:
        """Act on a transaction's stored state: set its timeout, or write its markers. The id must have no
        write in flight.
        """
        transaction = self.table.transactions.get(transactional_id)
        if transaction is None or transaction.state in IDLE:
            self._timers.cancel((_PROGRESS, transactional_id))
        elif transaction.state not in PREPARED:
            age_ms = expiry_ms(self._clock) - transaction.started_ms
            left_ms = min(max(transaction.timeout_ms - age_ms, 0), transaction.timeout_ms)
            self._set_timer(_PROGRESS, transactional_id, left_ms)
        elif transactional_id not in self._pending_markers:
            self._timers.cancel((_PROGRESS, transactional_id))  # the transaction timeout
            self._pending_markers[transactional_id] = _PendingMarkers(transaction.partitions)
            self._mark(transactional_id, transaction)

    def _mark(self, transactional_id: str, stored: Transaction) -> None:
        """Request the outstanding markers, or complete the transaction if there are none."""
        pending_markers = self._pending_markers[transactional_id]
        if not pending_markers.partitions:
            del self._pending_markers[transactional_id]
            self._completed[transactional_id] = decisions.complete(stored, stamp_ms(self._clock))
            self._set_timer(_COMPLETION, transactional_id, self._config.completion_delay_ms)
            self._retry_held(transactional_id)
            return
        self._outbox.effect(
            WriteMarkers(
                transactional_id=transactional_id,
                producer_id=stored.producer_id,
                producer_epoch=stored.producer_epoch,
                committed=stored.state is TransactionState.PREPARE_COMMIT,
                partitions=tuple(sorted(pending_markers.partitions)),
                transaction_version=max(stored.transaction_version, 1),
            )
        )

    def marked(self, written: MarkersWritten) -> None:
        """Process the outcomes of markers, and retry failed ones after a backoff."""
        transactional_id = written.request.transactional_id
        pending_markers, transaction = (
            self._pending_markers[transactional_id],
            self.table.transactions[transactional_id],
        )
        for partition, outcome in written.outcomes.items():
            if outcome is MarkerOutcome.DONE or (
                outcome is MarkerOutcome.MISSING and self._clock.monotonic() >= self._metadata_grace_deadline
            ):
                pending_markers.partitions.discard(partition)
        if pending_markers.partitions:
            cause = f"the marker cannot be written to {len(pending_markers.partitions)} of its partitions"
            conditions.MARKERS_PENDING.report(transactional_id, cause)
            self._set_timer(_PROGRESS, transactional_id, self._retry_ms(pending_markers))
        else:
            conditions.MARKERS_PENDING.clear(transactional_id)
            self._mark(transactional_id, transaction)

    def _retry_ms(self, pending_markers: _PendingMarkers) -> int:
        pending_markers.attempts += 1
        doubled = self._config.marker_retry_ms << min(pending_markers.attempts - 1, 20)
        return min(doubled, self._config.marker_retry_max_ms)

    # --- time ----------------------------------------------------------------------------------------------------

    def _set_timer(self, kind: int, transactional_id: str, after_ms: float) -> None:
        self._timers.set((kind, transactional_id), self._clock.monotonic() + after_ms / 1000)

    def next_deadline(self) -> float | None:
        timer, write = self._timers.next_deadline(), self._outbox.next_deadline()
        if timer is None or write is None:
            return write if timer is None else timer
        return min(timer, write)

    def run_timers(self) -> None:
        while (change := self._outbox.take_overdue()) is not None:
            self._fail(change, ErrorCode.COORDINATOR_NOT_AVAILABLE)
        while (key := self._timers.pop_due(self._clock.monotonic())) is not None:
            kind, transactional_id = key
            if kind == _PROGRESS:
                self._time_out_or_mark(transactional_id)
            elif kind == _COMPLETION:
                self._store_completion(transactional_id)
            elif kind == _HOLD:
                for token, request in self._held.pop(transactional_id):
                    self._reject_as_concurrent(token, request)
            else:
                self._set_timer(_EXPIRY, "", self._config.expiry_interval_ms)
                self.on_expiry_due(expiry_ms(self._clock))

    def _time_out_or_mark(self, transactional_id: str) -> None:
        """Abort an ongoing transaction, or retry the markers of a prepared one."""
        transaction = self._current(transactional_id)
        if transaction is None:
            return
        if transactional_id in self._pending:
            self._set_timer(_PROGRESS, transactional_id, PENDING_RETRY_S * 1000)
        elif transaction.state in PREPARED:
            self._mark(transactional_id, transaction)
        elif transaction.state is TransactionState.ONGOING:
            self.timeouts += 1
            conditions.TIMED_OUT.report(
                transactional_id,
                f"producer {transaction.producer_id} did not end it within "
                f"transaction.timeout.ms ({transaction.timeout_ms})",
            )
            after = decisions.time_out(transaction, stamp_ms(self._clock))
            self._write(_Change(transactional_id, None, ErrorCode.NONE), transaction_value(after))

    def expire(self, now_ms: int) -> None:
        """Delete the transactional ids that had been idle for `id_expiration_ms` at `now_ms`."""
        forgotten = 0
        for transactional_id, transaction in self.table.transactions.items():
            if transactional_id in self._pending:
                continue
            if decisions.is_expired(transaction, now_ms, self._config.id_expiration_ms):
                self._write(_Change(transactional_id, None, ErrorCode.NONE), None)
                forgotten += 1
                if forgotten == EXPIRED_PER_STEP_MAX:
                    self._set_timer(_EXPIRY, "", PENDING_RETRY_S * 1000)
                    break

    # --- reading -------------------------------------------------------------------------------------------------

    def view(self, transactional_id: str) -> TransactionView | None:
        """Return the DescribeTransactions result for an id, or None if it is unknown."""
        transaction = self._current(transactional_id)
        return None if transaction is None else self._view(transactional_id, transaction)

    def views(self) -> Iterator[TransactionView]:
        """Iterate over the views of all transactional ids."""
        return (
            self._view(transactional_id, self._completed.get(transactional_id, stored))
            for transactional_id, stored in self.table.transactions.items()
        )

    def states(self) -> Iterator[TransactionState]:
        """Iterate over the states of all transactional ids."""
        return (
            self._completed.get(transactional_id, stored).state
            for transactional_id, stored in self.table.transactions.items()
        )

    def _view(self, transactional_id: str, stored: Transaction) -> TransactionView:
        pending_markers = self._pending_markers.get(transactional_id)
        return TransactionView(
            transactional_id=transactional_id,
            state=stored.state,
            producer_id=stored.producer_id,
            producer_epoch=stored.producer_epoch,
            timeout_ms=stored.timeout_ms,
            started_ms=stored.started_ms,
            partitions=stored.partitions
            if pending_markers is None
            else frozenset(pending_markers.partitions),
        )
