"""Runs Python transforms: `def transform(record)`.

Python cannot sandbox code within a process, so isolation comes entirely from the worker's process sandbox.
"""

import atexit
import builtins
import resource
import signal
import sys
import traceback
from collections.abc import Callable, Coroutine
from functools import partial
from types import FrameType, FunctionType, ModuleType
from typing import TYPE_CHECKING, Any

from engine.transforms.code import Code, Limits, Problem, TransformError
from engine.transforms.worker.logs import ERR, OUT, Logs
from engine.transforms.worker.outputs import OutputRecord, check_count, payload
from engine.transforms.worker.script import CallResult, PendingRecord
from engine.wire.records import Record as Stored
from rpk_transform import Call, FetchError, Record, Response

if TYPE_CHECKING:
    from engine.transforms.worker.calls import Calls

TICKS = 8
"""Number of timer ticks per record time limit."""


class _TimeLimitExceeded(BaseException):
    """Raised at the time limit. `except Exception` does not catch it; the broker kills code that suppresses it."""


class _Stream:
    """A replacement for stdout or stderr that sends complete lines to the logs."""

    encoding = "utf-8"

    def __init__(self, logs: Logs, severity: int) -> None:
        self._logs = logs
        self._severity = severity
        self._rest = ""

    def write(self, text: str) -> int:
        *lines, self._rest = (self._rest + text).split("\n")
        for line in lines:
            self._logs.add(self._severity, line)
        if len(self._rest) > 1 << 16:
            self.flush()
        return len(text)

    def flush(self) -> None:
        if self._rest:
            self._logs.add(self._severity, self._rest)
            self._rest = ""

    def isatty(self) -> bool:
        return False


class Python:
    """A loaded Python module and its `transform` function."""

    def __init__(
        self,
        code: Code,
        limits: Limits,
        logs: Logs,
        clock: Callable[[], float],
        calls: Calls | None = None,
    ) -> None:
        """Execute the file as a module. Raises `TransformError`.

        `clock` is `RunningTime.clock`. `calls` is None unless the transform has allowed hosts.
        """
        self._clock = clock
        self._calls = calls
        self._waiting: dict[int, tuple[Coroutine[Any, Any, Any], PendingRecord]] = {}
        """The suspended coroutine and pending record of each HTTP call, by call ID."""
        self._limits = limits
        self._logs = logs
        self._topics = {name: index for index, name in enumerate(code.output_topics)}
        self._file = f"{code.name}.py"
        self._streams = (_Stream(logs, OUT), _Stream(logs, ERR))
        self._began = self._seen = 0
        self._since_s = 0.0
        self.input_topics: tuple[str, ...] = ()
        sys.stdout, sys.stderr = self._streams
        vars(builtins).update(exit=sys.exit, quit=sys.exit)  # normally added by `site`, and scripts use them
        self._baseline_bytes = _peak_bytes()
        self._start_clock()
        self._function = self._call_with_limit(self._load, code.source)

    def _load(self, source: bytes) -> Callable[[Record], Any]:
        module = ModuleType("transform")
        module.__file__ = self._file
        sys.modules["transform"] = module
        exec(builtins.compile(source, self._file, "exec", dont_inherit=True), module.__dict__)
        function = module.__dict__.get("transform")
        if not callable(function):
            raise TransformError("the file has no function `def transform(record)`", problem=Problem.LOAD)
        if (
            getattr(getattr(function, "__code__", None), "co_flags", 0) & 0x220
        ):  # a generator or an async generator
            raise TransformError(
                "transform is a generator: it must return a record, a list or None, not yield them",
                problem=Problem.LOAD,
                line=function.__code__.co_firstlineno,
            )
        if isinstance(function, FunctionType) and not _takes_one_argument(function):
            raise TransformError(
                "transform is called with one argument, the record",
                problem=Problem.LOAD,
                line=function.__code__.co_firstlineno,
            )
        return function  # type: ignore[no-any-return]

    def _start_clock(self) -> None:
        """Start one periodic timer; a timer per record would cost more than many transforms do."""
        signal.signal(signal.SIGALRM, self._tick)
        seconds = self._limits.record_ms / 1000 / TICKS
        signal.setitimer(signal.ITIMER_REAL, seconds, seconds)
        atexit.register(
            signal.setitimer, signal.ITIMER_REAL, 0
        )  # otherwise SIGALRM could kill an exiting process and hide its reason

    def _tick(self, _signal: int, _frame: FrameType | None) -> None:
        if self._seen != self._began:
            self._seen, self._since_s = self._began, self._clock()
        elif self._began % 2 and self._clock() - self._since_s >= self._limits.record_ms / 1000:
            raise _TimeLimitExceeded

    def _call_with_limit(self, function: Callable[[Any], Any], argument: object) -> Any:  # noqa: ANN401 - what users' code returns
        """Call user code under the time limit, converting any exception to `TransformError`."""
        self._began = running = self._began + 1  # odd while user code runs
        try:
            try:
                return function(argument)
            finally:
                # Disarm the time limit first: the error handlers below may walk millions of frames.
                self._began = running + 1
        except TransformError:
            raise
        except _TimeLimitExceeded as error:
            raise TransformError(
                f"the code was still running after {self._limits.record_ms} ms",
                problem=Problem.TIME,
                line=self._line(error),
            ) from None
        except MemoryError as error:
            raise TransformError(
                f"the code needs more than {self._limits.memory_bytes} bytes of memory",
                problem=Problem.MEMORY,
                line=self._line(error),
            ) from None
        except SystemExit as error:
            raise TransformError(
                f"the code called exit({'' if error.code is None else error.code})",
                problem=Problem.EXIT,
                line=self._line(error),
            ) from None
        except PermissionError as error:
            raise TransformError(
                f"{error}: a transform has no files, no network and no processes",
                problem=Problem.REFUSED,
                line=self._line(error),
            ) from None
        except BaseException as error:  # noqa: BLE001 - whatever users' code raises is the answer
            raise TransformError(_message(error), line=self._line(error)) from None
        finally:
            self._began = running + 1
            for stream in self._streams:
                stream.flush()

    def _line(self, error: BaseException) -> int | None:
        """Return the innermost traceback line in the user's file."""
        if isinstance(error, SyntaxError) and error.filename == self._file:
            return error.lineno
        line = None
        frame = error.__traceback__
        while frame is not None:
            if frame.tb_frame.f_code.co_filename == self._file:
                line = frame.tb_lineno
            frame = frame.tb_next
        return line

    def transform(self, record: Stored) -> list[OutputRecord] | PendingRecord | None:
        argument_value = Record(
            record.value, record.key, record.headers, timestamp=record.timestamp, offset=record.offset
        )
        result = self._call_with_limit(self._function, argument_value)
        if isinstance(result, Coroutine):
            waiting = PendingRecord()
            self._resume(result, waiting, result.send, None)
            return waiting if not waiting.is_done else waiting.result()
        return self._output_records(result)

    def _resume(
        self,
        code: Coroutine[Any, Any, Any],
        waiting: PendingRecord,
        resume: Callable[[Any], Any],
        argument_value: object,
    ) -> None:
        """Resume a coroutine until it awaits an HTTP call or finishes."""
        try:
            while True:
                call = self._call_with_limit(partial(_step, resume), argument_value)
                if isinstance(call, _Returned):
                    waiting.end(self._output_records(call.value))
                    return
                if not isinstance(call, Call):
                    raise TransformError(
                        "the transform awaits something other than fetch() of rpk_transform: nothing else can be awaited"
                    )
                try:
                    self._waiting[self._submit_call(call)] = code, waiting
                    return
                except TransformError as error:
                    resume, argument_value = code.throw, FetchError(str(error))
        except TransformError as error:
            code.close()
            waiting.end(error=error)

    def _submit_call(self, call: Call) -> int:
        if self._calls is None:
            raise TransformError(
                f"fetch {call.url}: this transform may call no host: deploy it with --allow-host HOST:PORT"
            )
        timeout_ms = None if call.timeout_s is None else int(call.timeout_s * 1000)
        return self._calls.submit(call.url, call.method, list(call.headers.items()), call.body, timeout_ms)

    def on_response(self, response: CallResult) -> None:
        suspended = self._waiting.pop(response.call_id, None)
        if suspended is None:
            return
        code, waiting = suspended
        if response.error is None:
            self._resume(
                code, waiting, code.send, Response(response.status, dict(response.headers), response.body)
            )
        else:
            self._resume(code, waiting, code.throw, FetchError(response.error))

    def restart(self) -> None:
        self._waiting.clear()

    def _output_records(self, result: object) -> list[OutputRecord] | None:
        if result is None:
            return None
        if isinstance(result, Record):
            return [self._output_record(result)]
        if isinstance(result, list | tuple):
            check_count(len(result))
            return [self._output_record(each) for each in result]
        raise TransformError(
            f"transform returned {_describe_type(result)}: it must return a record, a list of records, or None"
        )

    def memory_bytes(self) -> int:
        """Return the code's peak memory usage; Python does not report the current usage."""
        return _peak_bytes() - self._baseline_bytes

    def _output_record(self, record: object) -> OutputRecord:
        if not isinstance(record, Record):
            raise TransformError(
                f"transform returned a list with {_describe_type(record)} in it: the list must contain only records"
            )
        topic = 0
        if record.topic is not None:
            index = self._topics.get(record.topic)
            if index is None:
                raise TransformError(
                    f"record.topic is {record.topic!r}, which is not an output topic; use one of: {', '.join(self._topics)}"
                )
            topic = index
        for name in ("key", "value"):
            value = getattr(record, name)
            if value is not None and not isinstance(value, bytes):
                help_text = "; text needs .encode()" if isinstance(value, str) else ""
                raise TransformError(
                    f"record.{name} is {_describe_type(value)}: it must be bytes or None{help_text}"
                )
        try:
            return OutputRecord(topic, payload(record.key, record.value, record.headers))
        except TypeError, ValueError, AttributeError:
            raise TransformError("record.headers is a list of (name, bytes or None)") from None


def _takes_one_argument(function: FunctionType) -> bool:
    code = function.__code__
    needed = code.co_argcount - len(function.__defaults__ or ())
    has_more, needs_names = code.co_flags & 0x04, code.co_kwonlyargcount > len(function.__kwdefaults__ or ())
    return needed <= 1 and (code.co_argcount > 0 or has_more > 0) and not needs_names


class _Returned:
    """The return value of a finished coroutine."""

    def __init__(self, value: object) -> None:
        self.value = value


def _step(resume: Callable[[Any], Any], argument_value: object) -> object:
    try:
        return resume(argument_value)
    except StopIteration as end:
        return _Returned(end.value)


def _peak_bytes() -> int:
    return resource.getrusage(resource.RUSAGE_SELF).ru_maxrss << 10


def _message(error: BaseException) -> str:
    """Format an exception's type and message on one line; validation libraries use several."""
    *where, last = traceback.format_exception_only(error)
    return " ".join((last if isinstance(error, SyntaxError) else "".join([*where, last])).split())


def _describe_type(value: object) -> str:
    return f"a value of type {type(value).__name__}"
