"""The record loop for scripts: decodes a request's batches, transforms each record, and packs the output."""

import time
from collections import deque
from typing import TYPE_CHECKING, Any

from engine.transforms.code import SKIPPABLE, Code, Limits, Problem, TransformError, record_location
from engine.transforms.worker.logs import ERR, Logs
from engine.transforms.worker.logs import RESPONSE_BYTES as LOG_BYTES
from engine.transforms.worker.outputs import RESPONSE_BYTES, OutputRecord, Outputs
from engine.transforms.worker.script import NEVER, WAIT_S_MAX, PendingRecord, Script
from engine.wire.batch_header import iter_headers
from engine.wire.errors import DecodeError
from engine.wire.records import Record, iter_records

if TYPE_CHECKING:
    from engine.transforms.worker.calls import Calls

MESSAGE_CHARACTERS_MAX = 4096
FAILURE_BYTES = 100
"""Size of a failure in a response, excluding its message."""
RESPONSE_S = 0.5
"""After this long no new record is started, and a response with the completed ones is sent."""
SKIPPED_BYTES_MAX = 256 << 10
"""A response is sent once the failures of skipped records reach this size."""
WAITING_MAX = 64
"""Maximum number of records waiting for HTTP responses at once."""


class SkippedRecords:
    """The failed records that were skipped during one request."""

    def __init__(self, leave_out: list[str] | None, logs: Logs) -> None:
        """`leave_out` is an `engine.transforms.runner.LeaveOut`, or None if failed records must not be skipped."""
        self._leave_out = leave_out
        self._logs = logs
        self.failures: list[dict[str, Any]] = []
        self._size = 0

    @property
    def is_full(self) -> bool:
        """Whether enough failures have accumulated to send a response."""
        return self._size > SKIPPED_BYTES_MAX

    def can_skip(self, error: TransformError) -> bool:
        """Return whether a record with this error can be skipped. The broker handles all other errors."""
        return self._leave_out is not None and error.problem in SKIPPABLE

    def add(self, offset: int, error: TransformError) -> bool:
        """Record and log the skipped record, or return False if it cannot be skipped."""
        if self._leave_out is None or not self.can_skip(error):
            return False
        failed = failure(error, offset)
        self.failures.append(failed)
        self._size += len(failed["message"]) + FAILURE_BYTES
        partition, action = self._leave_out
        self._logs.note(
            f"{record_location(partition, offset, error.line)}: {failed['message']}; the record {action}"
        )
        return True


def failure(error: TransformError, offset: int | None = None) -> dict[str, Any]:
    """Encode an error for a response. Its message may come from user code, so truncate it and make it valid UTF-8."""
    message = str(error)[:MESSAGE_CHARACTERS_MAX].encode("utf-8", "backslashreplace").decode()
    return {"problem": error.problem, "message": message, "offset": offset, "line": error.line}


def _with_tombstone_hint(error: TransformError, record: Record) -> TransformError:
    """Add a hint to the error if the record is a tombstone; code often forgets that values can be null."""
    if record.value is not None or error.problem is not Problem.ERROR:
        return error
    return TransformError(f"{error} (the record is a tombstone: it has no value)", line=error.line)


class _PendingResults:
    """A queue, in offset order, of started records whose results are not in the output yet."""

    def __init__(self) -> None:
        self.results: deque[tuple[int, list[OutputRecord] | PendingRecord | None]] = deque()
        """Pairs of (offset after the record, result)."""
        self.waiting = 0
        self.size = 0

    def append(self, next_offset: int, outcome: list[OutputRecord] | PendingRecord | None) -> None:
        self.results.append((next_offset, outcome))
        if isinstance(outcome, PendingRecord):
            self.waiting += 1
        elif outcome:
            self.size += sum(len(each.payload) for each in outcome)

    def popleft(self) -> None:
        outcome = self.results.popleft()[1]
        if isinstance(outcome, PendingRecord):
            self.waiting -= 1


class RecordLoop:
    """Serves requests with a JavaScript or Python script.

    A script that makes HTTP calls has several records in flight. Their results are output in offset order.
    """

    def __init__(
        self,
        script: Script,
        code: Code,
        limits: Limits,
        logs: Logs,
        position: memoryview,
        calls: Calls | None = None,
    ) -> None:
        """`position[0]` shows the broker the current record's offset, in case that record kills the process."""
        self._script = script
        self._code = code
        self._limits = limits
        self._logs = logs
        self._position = position
        self._calls = calls
        self._serial_until = -1
        """Records below this offset run one at a time, to isolate a failure."""

    def run(self, batches: memoryview, request: dict[str, Any]) -> tuple[dict[str, Any], list[bytes]]:
        """Process one request and return the response's head and bodies."""
        start_offset, end_offset = request["start_offset"], request["end_offset"]
        self._left_out = SkippedRecords(request["leave_out"], self._logs)
        self._outputs = outputs = Outputs(self._code, self._limits)
        self._next_offset = start_offset
        self._failure: dict[str, Any] | None = None
        self._pending = _PendingResults()
        started = time.monotonic()
        data = bytes(batches)
        self._until = 0.0
        while not self._run_all(data, end_offset):
            pass
        head = {
            "next_offset": self._next_offset,
            "outputs": outputs.finish(),
            "logs": self._logs.take(),
            "failure": self._failure,
            "left_out": self._left_out.failures,
            "spent_us": int((time.monotonic() - started) * 1e6),
            "memory_bytes": self._script.memory_bytes() if request["measure"] else 0,
        }
        return head, outputs.bodies

    def _run_all(self, data: bytes, end_offset: int) -> bool:
        """Process records until a response is due. Return False if they must be rerun one at a time."""
        start_offset, self._needs_rerun, self._pending = self._next_offset, False, _PendingResults()
        for at, header in iter_headers(data):
            if header.next_offset <= start_offset:
                continue
            if header.base_offset >= end_offset:
                break
            if not header.is_control:
                try:
                    if not self._run_batch(data, at, end_offset):
                        break
                except DecodeError as error:
                    # The checksum was valid, so the batch was produced this way and no replica has a better copy.
                    skipped = f"offsets up to {header.last_offset} are skipped: {error}"
                    self._logs.add(ERR, skipped)
            if not self._done(header.next_offset, None):
                break
        if self._failure is None and not self._needs_rerun:
            self._flush_results(0)
        return not self._needs_rerun

    def _run_batch(self, data: bytes, at: int, end_offset: int) -> bool:
        """Start a batch's records. Return whether all were started and the size and time limits allow more."""
        transform, position, logs, outputs = self._script.transform, self._position, self._logs, self._outputs
        clock = time.monotonic
        start_offset, until = self._next_offset, self._until
        for record in iter_records(data, at):
            offset = record.offset
            if offset < start_offset:
                continue
            if not until:  # start the timer here: skipping processed records could otherwise use all of it
                until = self._until = clock() + RESPONSE_S
            if offset >= end_offset:
                return False
            position[0] = offset
            logs.begin_record()
            try:
                written = transform(record)
                logs.check()
            except TransformError as error:
                hinted_error = _with_tombstone_hint(error, record)
                if not self._left_out.can_skip(error):
                    self._failed(offset, hinted_error)
                    return False
                written = PendingRecord()
                written.end(error=hinted_error)
            if not self._done(offset + 1, written):
                return False
            if (
                clock() > until
                or outputs.size + self._pending.size > RESPONSE_BYTES
                or logs.size > LOG_BYTES
                or self._left_out.is_full
            ):
                return False
        return True

    def _done(self, next_offset: int, outcome: list[OutputRecord] | PendingRecord | None) -> bool:
        """Output the result for the input below `next_offset`, preserving order. Return False after a failure."""
        pending = self._pending
        if pending.results or isinstance(outcome, PendingRecord):
            pending.append(next_offset, outcome)
            return self._flush_results(0 if next_offset <= self._serial_until else WAITING_MAX - 1)
        if outcome:
            try:
                self._outputs.add(outcome)
            except TransformError as error:
                if not self._skip_or_fail(next_offset - 1, error):
                    return False
        self._next_offset = next_offset
        return True

    def _skip_or_fail(self, offset: int, error: TransformError) -> bool:
        """Handle a failed record whose predecessors are complete. Return whether it was skipped."""
        if self._left_out.add(offset, error):
            return True
        self._next_offset, self._failure = offset, failure(error, offset)
        return False

    def _failed(self, offset: int, error: TransformError) -> None:
        """Handle a failed record, after completing the earlier records that are still in flight."""
        if error.problem is Problem.MEMORY and self._pending.waiting:
            # The records in flight shared the memory and lost their state, so rerun them one at a time.
            self._serial_until, self._needs_rerun = offset + 1, True
        elif self._flush_results(0):
            self._next_offset, self._failure = offset, failure(error, offset)

    def _flush_results(self, waiting_max: int) -> bool:
        """Output results in order until at most `waiting_max` records are waiting. Return False after a failure."""
        pending = self._pending
        while pending.results:
            next_offset, outcome = pending.results[0]
            try:
                if isinstance(outcome, PendingRecord):
                    if not outcome.is_done and pending.waiting <= waiting_max:
                        return True
                    if not self._wait(outcome):
                        return False
                    outcome = outcome.result()
                if outcome:
                    self._outputs.add(outcome)
            except TransformError as error:
                if not self._skip_or_fail(next_offset - 1, error):
                    return False
            pending.popleft()
            self._next_offset = next_offset
        return True

    def _wait(self, record: PendingRecord) -> bool:
        """Wait until `record` completes. Return False on a failure that another record may have caused.

        The records in flight are then rerun one at a time.
        """
        while not record.is_done:
            if not self._calls:
                raise TransformError(NEVER)
            if time.monotonic() > record.until:
                self._script.restart()
                raise TransformError(
                    f"the code was still calling services after {WAIT_S_MAX} s", problem=Problem.TIME
                )
            response = self._calls.next_response()
            self._logs.begin_record()
            try:
                self._script.on_response(response)
                self._logs.check()
            except TransformError:
                if self._pending.waiting == 1:
                    raise
                self._serial_until, self._needs_rerun = self._pending.results[-1][0], True
                return False
        return True
