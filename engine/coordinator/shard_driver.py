"""Runs the shard of one partition on the event loop: pending requests, ordered writes, timers. Compiled.

There is one append at a time, with the writes queued since the last one. It starts at the end of a loop iteration, so
that requests that arrive together share it. Its commit runs the next step from the log's callback, so no task is involved.
"""

import asyncio
import logging
from collections.abc import Callable, Sequence
from enum import Enum, auto
from typing import Any, Concatenate, ParamSpec, TypeVar

# The module, not its names: its .pxd binds the same names to C when compiled.
import engine.coordinator.outbox as outbox
from engine.base.clock import Clock
from engine.base.errors import EngineError, InvariantError, OperatingError, invariant
from engine.base.tasks import OwnedFuture, settle
from engine.coordinator.conditions import CANNOT_LOAD, CANNOT_WRITE
from engine.coordinator.errors import CoordinatorError, append_error
from engine.coordinator.ports import RecordLog
from engine.coordinator.shard import Record, StateMachine
from engine.wire.error_codes import ErrorCode

_log = logging.getLogger(__name__)

WAITING_REQUESTS_MAX = 100_000
"""The maximum number of pending requests per shard. Further requests get COORDINATOR_NOT_AVAILABLE."""
RECORD_OVERHEAD_BYTES = 16
TIMER_SECONDS_MIN = 0.001
TIMER_SECONDS_MAX = 3_600.0
CLOSE_SECONDS_MAX = 10.0
"""How long `close` waits for pending writes."""

ResponseT = TypeVar("ResponseT")
RequestP = ParamSpec("RequestP")


class Phase(Enum):
    """The state of a runtime."""

    LOADING = auto()
    SERVING = auto()
    CLOSING = auto()
    """Accepts no requests; pending writes are completed."""
    STOPPED = auto()
    """Leadership was lost, an invariant is broken, or the runtime is closed."""


_SERVING, _STOPPED = Phase.SERVING, Phase.STOPPED
"""Cached, because every step compares them, and an enum lookup is slow."""


class _WritePart:
    """The part of a write that goes into one append."""

    __slots__ = ("is_last", "records", "size_bytes", "write")

    def __init__(self, write: outbox.Write, records: Sequence[Record], size_bytes: int) -> None:
        self.write = write
        self.records = records
        self.size_bytes = size_bytes
        self.is_last = False


class ShardDriver:
    """Runs the steps of a shard, and carries out their output. Use it only from the event loop's thread."""

    __slots__ = (
        "_append_bytes_max",
        "_appending",
        "_clock",
        "_drained",
        "_has_write_failed",
        "_is_writing",
        "_last_token",
        "_loop",
        "_name",
        "_on_effect",
        "_on_failure",
        "_queue",
        "_timer",
        "_timer_at",
        "_waiting",
        "log",
        "phase",
        "shard",
    )

    def __init__(
        self,
        *,
        name: str,
        log: RecordLog,
        shard: StateMachine,
        clock: Clock,
        append_bytes_max: int,
        on_failure: Callable[[Exception], None],
        on_effect: Callable[[Any, object], None] | None = None,
    ) -> None:
        """`on_failure` is called on a broken invariant. `on_effect` performs the shard's `Ready.effects`."""
        self.shard = shard
        self.phase = Phase.LOADING
        self.log = log
        self._name = name
        self._clock = clock
        self._append_bytes_max = append_bytes_max
        self._on_failure = on_failure
        self._on_effect = on_effect
        self._waiting: dict[int, asyncio.Future[object]] = {}
        self._last_token = 0
        self._queue: list[_WritePart] = []
        self._loop = asyncio.get_running_loop()
        self._is_writing = False
        """Whether an append is in flight or scheduled."""
        self._has_write_failed = False
        """Whether `CANNOT_WRITE` is reported."""
        self._appending: list[_WritePart] = []
        self._drained: asyncio.Future[None] | None = None
        """Set while `close` waits for the pending writes."""
        self._timer: asyncio.TimerHandle | None = None
        self._timer_at = 0.0

    # --- lifecycle -----------------------------------------------------------------------------------------------

    def stop(self, code: ErrorCode = ErrorCode.NOT_COORDINATOR, reason: str = "") -> None:
        """Stop at once: fail pending requests with `code`, and drop pending writes.

        Another leader continues from the log, so nothing more may be appended here.
        """
        self._reject_requests(Phase.STOPPED, CoordinatorError(code, reason))
        self._queue.clear()

    async def close(self) -> None:
        """Stop gracefully: fail pending requests with NOT_COORDINATOR, and complete pending writes."""
        if self.phase is not _STOPPED:
            self._reject_requests(
                Phase.CLOSING, CoordinatorError(ErrorCode.NOT_COORDINATOR, "the coordinator is closing")
            )
        if self._is_writing:
            self._drained = self._drained or self._loop.create_future()
            await asyncio.wait({self._drained}, timeout=CLOSE_SECONDS_MAX)
        self.phase = Phase.STOPPED
        self._queue.clear()

    def _reject_requests(self, phase: Phase, error: CoordinatorError) -> None:
        self.phase = phase
        CANNOT_LOAD.clear(self._name)
        CANNOT_WRITE.clear(self._name)
        self._cancel_timer()
        for token in tuple(self._waiting):
            self._fail_request(token, error)

    def _fail(self, failure: InvariantError) -> None:
        _log.critical("%s stops: %s", self._name, failure, exc_info=failure)
        self.stop(ErrorCode.UNKNOWN_SERVER_ERROR, str(failure))
        self._on_failure(failure)

    # --- requests ------------------------------------------------------------------------------------------------

    async def request(
        self,
        kind: type[ResponseT],
        step: Callable[Concatenate[int, RequestP], None],
        *request: RequestP.args,
        **options: RequestP.kwargs,
    ) -> ResponseT:
        """Run `step` with a new token and the request, and wait for the response, which is a `kind`.

        The shard bounds the time: by the deadlines of its writes and by its timers.
        Raises `CoordinatorError`.
        """
        if self.phase is not _SERVING:
            raise self.unavailable()
        if len(self._waiting) >= WAITING_REQUESTS_MAX:
            raise CoordinatorError(ErrorCode.COORDINATOR_NOT_AVAILABLE, "too many requests are waiting")
        self._last_token = token = self._last_token + 1
        future: asyncio.Future[object] = OwnedFuture(loop=self._loop)
        self._waiting[token] = future
        try:
            self._step(step, (token, *request), options)
            result = await future
        finally:
            # If the client disconnected, its response is dropped.
            self._waiting.pop(token, None)
        if not isinstance(result, kind):
            raise InvariantError(f"expected a response of type {kind.__name__}, got {result!r}")
        return result

    def step(
        self, step: Callable[RequestP, None], /, *args: RequestP.args, **options: RequestP.kwargs
    ) -> None:
        """Run one step of the shard and process its responses and writes; does nothing once stopped."""
        self._step(step, args, options)

    def _step(self, step: Callable[..., None], args: tuple[object, ...], options: dict[str, Any]) -> None:
        if self.phase is _STOPPED:
            return
        try:
            step(*args, **options)
            self._process_ready()
        except InvariantError as failure:
            self._fail(failure)

    def _process_ready(self) -> None:
        ready = self.shard.take_ready()
        for token, response in ready.replies:
            future = self._waiting.pop(token, None)
            if future is not None and not future.done():
                future.set_result(response)
        for write in ready.writes:
            self._enqueue(write)
        for effect in ready.effects:
            invariant(self._on_effect is not None, f"no handler for effect {effect!r}")
            if self._on_effect is not None:
                self._on_effect(self, effect)
        if self._queue and not self._is_writing:
            self._is_writing = True
            self._loop.call_soon(self._append)
        if self.phase is _SERVING:
            deadline = self.shard.next_deadline()
            if deadline is not None and (self._timer is None or deadline < self._timer_at):
                self._arm_timer(deadline)

    def _fail_request(self, token: int, error: EngineError) -> None:
        future = self._waiting.pop(token, None)
        if future is not None and not future.done():
            future.set_exception(error)

    # --- the log -------------------------------------------------------------------------------------------------

    def _enqueue(self, write: outbox.Write) -> None:
        """Queue a write, split into parts if it exceeds the maximum append size."""
        records = write.records
        part_start = part_size = 0
        for at, (key, value) in enumerate(records):
            size = len(key or b"") + len(value or b"") + RECORD_OVERHEAD_BYTES
            if at > part_start and part_size + size > self._append_bytes_max:
                self._queue.append(_WritePart(write, records[part_start:at], part_size))
                part_start, part_size = at, 0
            part_size += size
        last = _WritePart(write, records[part_start:] if part_start else records, part_size)
        last.is_last = True
        self._queue.append(last)

    def _append(self) -> None:
        """Start the next append, or end the writing if nothing is queued."""
        if not self._queue:
            self._end_writing()
            return
        self._appending = self._take_parts()
        try:
            self.log.start_append(_records_of(self._appending), self._append_ended)
        except Exception as failure:  # noqa: BLE001 — whatever the log raises; `_fail` reports it with its traceback
            self._fail_append(failure)
            self._end_writing()

    def _append_ended(self, failure: Exception | None) -> None:
        if failure is None:
            self._appended(None)
        else:
            # A partition fails its appends before it announces a step-down, and the next leader may commit them.
            # The runtime must stop first, or the shard would serve waiting requests as if they were not written.
            self._loop.call_soon(self._appended, failure)

    def _appended(self, failure: Exception | None) -> None:
        """Pass the outcome of the append in flight to the shard."""
        parts, self._appending = self._appending, []
        try:
            if failure is None:
                if self._has_write_failed:
                    self._has_write_failed = False
                    CANNOT_WRITE.clear(self._name)
                self._step(self._written, (parts,), {})
            elif isinstance(failure, OperatingError):
                if self.phase is not _STOPPED:
                    self._has_write_failed = True
                    count = len(_records_of(parts))
                    CANNOT_WRITE.report(self._name, f"{count} records were not written: {failure}")
                self.step(self._failed, parts, append_error(failure))
            else:
                self._fail_append(failure)
        except Exception as bug:  # noqa: BLE001 — it must not reach the log, which has other waiters to notify
            self._fail_append(bug)
        if self._queue:
            self._loop.call_soon(self._append)  # not from here: the log may be changing its own state
        else:
            self._end_writing()

    def _fail_append(self, cause: Exception) -> None:
        # It is unknown whether the records are in the log and applied, so the shard's state may be wrong.
        broken = InvariantError(f"an append raised {cause!r}")
        broken.__cause__ = cause
        self._fail(broken)

    def _end_writing(self) -> None:
        self._is_writing = False
        if self._drained is not None:
            settle(self._drained, None)

    def _take_parts(self) -> list[_WritePart]:
        """Dequeue the write parts for the next append: at least one."""
        count = size = 0
        for part in self._queue:
            size += part.size_bytes
            if count and size > self._append_bytes_max:
                break
            count += 1
        parts, self._queue = self._queue[:count], self._queue[count:]
        return parts

    def _written(self, parts: list[_WritePart]) -> None:
        shard = self.shard
        for part in parts:
            write = part.write
            if write.apply is not None and len(part.records) == len(write.records):
                write.apply()
            else:
                for key, value in part.records:
                    shard.replay(key, value)
            if part.is_last:
                shard.written(write.number)

    def _failed(self, parts: list[_WritePart], error: ErrorCode) -> None:
        last = parts[-1]
        while not last.is_last:  # drop the remaining parts of the failed write
            last = self._queue.pop(0)
        for part in parts:
            self.shard.write_failed(part.write.number, error)

    # --- time ----------------------------------------------------------------------------------------------------

    def _arm_timer(self, deadline: float) -> None:
        self._cancel_timer()
        seconds = min(max(deadline - self._clock.monotonic(), TIMER_SECONDS_MIN), TIMER_SECONDS_MAX)
        self._timer_at = deadline
        self._timer = self._loop.call_later(seconds, self._run_timers)

    def _cancel_timer(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None

    def _run_timers(self) -> None:
        self._cancel_timer()
        if self.phase is _SERVING:
            self.step(self.shard.run_timers)

    def unavailable(self) -> CoordinatorError:
        """Return the error for a request that arrives in any phase but SERVING."""
        is_loading = self.phase is Phase.LOADING
        return CoordinatorError(
            ErrorCode.COORDINATOR_LOAD_IN_PROGRESS if is_loading else ErrorCode.NOT_COORDINATOR
        )


def _records_of(parts: list[_WritePart]) -> list[Record]:
    records: list[Record] = []
    for part in parts:
        records.extend(part.records)
    return records
