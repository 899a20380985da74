"""Runs JavaScript with QuickJS: `export default (record) => record | [records] | null`.

The context has no files, network, timers or modules other than the user's. QuickJS limits its memory and the
duration of each call, and can interrupt a call at any point.
"""

import json
import re
from base64 import b64decode, b64encode
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

# The import starts an idle thread, so it must precede the fork: a worker's sandbox covers only the thread that enters it.
import quickjs

from engine.transforms.code import Code, Limits, Problem, TransformError
from engine.transforms.worker.logs import Logs
from engine.transforms.worker.outputs import Headers, OutputRecord, payload
from engine.transforms.worker.registry import Registry
from engine.transforms.worker.script import NEVER, CallResult, PendingRecord
from engine.wire.records import Record

if TYPE_CHECKING:
    from engine.transforms.worker.calls import Calls

Value = Any
"""A JavaScript value, as returned by the binding or decoded from JSON."""
LOG_RESERVE_BYTES = 8 << 20
"""Extra memory allowed for retrieving the log lines of a script that has reached its limit."""
STACK_BYTES = 1 << 20
_PRELUDE = Path(__file__).with_name("prelude.js").read_text(encoding="utf-8")
_INTERNAL_LINE_OFFSET = 100_000
"""QuickJS gives all evaluated text the same file name, so our own code is shifted to start at this line."""
_SCRIPT_2021, _SCRIPT_SDK, _SCRIPT_SCHEMAS = (
    "\n" * _INTERNAL_LINE_OFFSET + Path(__file__).with_name(name).read_text(encoding="utf-8")
    for name in ("script_2021.js", "script_sdk.js", "script_schemas.js")
)
_IMPORT = r"""\bimport\s*(?:\*\s*as\s+(?P<all>[\w$]+)|(?P<some>\{[^}]*\}))\s*from\s*(["'])"""
_SDK = re.compile(rf"{_IMPORT}@redpanda-data/transform-sdk\3")
"""Matches an import of Redpanda's SDK. There is no module to load, so it becomes a declaration on the same line."""
_SCHEMAS = re.compile(rf"{_IMPORT}(?:@redpanda-data/transform-sdk-sr|rpk-transform/schemas)\3")
# The user's module has this name in QuickJS, so a second module can import what the first one exports.
_EXPORTS = 'import * as exported from "<input>"; globalThis.$exported = exported'
_DELETE_INTERNAL_GLOBALS = "for (const name of ['$own', '$exported', '$evaluated', '$module', '$require', '$sdk', '$schemas', '$registry', '$transformOfSdk']) delete globalThis[name]"
_FRAME = re.compile(r"at (?!\$)[^\n(]*\(<input>:(\d+)")
_PARSE_ERROR_LINE = re.compile(r"at <input>:(\d+)")
"""Matches a parse error's line: in the user's file if no function was running, else in the input of JSON.parse."""
_MISSING_MODULE = re.compile(r"could not load module '([^']*)'")
_UNDEFINED_NAME = re.compile(r"ReferenceError: (\w+) is not defined")
_HINTS = {
    "Buffer": "use Uint8Array, TextEncoder, TextDecoder, atob and btoa",
    "setTimeout": "timers are not supported",
    "setInterval": "timers are not supported",
    "URL": "use strings for URLs",
}
"""Hints for commonly used Node.js and browser globals that are unavailable."""
_COMMON_JS = re.compile(r"\bmodule\s*\.\s*exports\b|\bexports\s*\.\s*\w|\brequire\s*\(")
_MAY_START_JOBS = re.compile(r"\b(async|await|Promise|then|queueMicrotask)\b")
"""Matches scripts that may leave pending jobs. Checking for jobs costs one system call per record."""
_EXPORT = re.compile(r"^\s*export\b", re.MULTILINE)
_ENCODE = json.JSONEncoder(ensure_ascii=False, check_circular=False, separators=(",", ":")).encode


def _error(error: Exception, limits: Limits) -> TransformError:
    """Convert a QuickJS exception to a `TransformError` with a message and line for the user."""
    text = str(error).strip()
    message = text.split("\n    at ", 1)[0].removesuffix("\nundefined").strip()
    if message.startswith("(Failed obtaining"):  # the binding's placeholder message
        message = "the script threw something that cannot be shown as text"
    frames = (int(match[1]) for match in _FRAME.finditer(text))
    line = next((frame for frame in frames if frame < _INTERNAL_LINE_OFFSET), None)
    if line is None and (location := _PARSE_ERROR_LINE.search(text)) is not None:
        line = int(location[1])
    if isinstance(error, UnicodeDecodeError):
        return TransformError("the transform returned text with a lone surrogate")
    if message in ("null", "") or "out of memory" in message:
        return TransformError(
            f"the script needs more than {limits.memory_bytes} bytes of memory",
            problem=Problem.MEMORY,
            line=line,
        )
    if "InternalError: interrupted" in message:
        return TransformError(
            f"the script was still running after {limits.record_ms} ms", problem=Problem.TIME, line=line
        )
    if isinstance(error, quickjs.StackOverflow) or "stack size exceeded" in message:
        return TransformError(
            "stack overflow: the script recurses too deeply", problem=Problem.MEMORY, line=line
        )
    match = _MISSING_MODULE.search(message)
    if match:
        return TransformError(
            f"import of {match[1]!r}: a script is one file without imports; bundle it, "
            "for example esbuild --bundle --format=esm",
            problem=Problem.REFUSED,
            line=line,
        )
    missing = _UNDEFINED_NAME.match(message)
    if missing and missing[1] in _HINTS:
        message += f": {_HINTS[missing[1]]}"
    return TransformError(message, line=line)


def _declaration(module: str, match: re.Match[str]) -> str:
    names = match["all"] or re.sub(r"\bas\b", ":", match["some"])
    return f"const {names} = {module}"


def _call_registry(registry: Registry, function: str, data: str, subject: str = "", message: str = "") -> str:
    """Serve `script_schemas.js`. An error is returned after an exclamation mark, since the binding hides exceptions."""
    try:
        if function == "decode":
            return registry.codecs.decode(b64decode(data), subject).decode()
        if function == "encode":
            return b64encode(registry.codecs.encode(subject, data.encode(), message)).decode()
        return json.dumps(registry.request(**json.loads(data)))
    except ValueError as error:
        return f"!{error}"


def _decoded(value: Value) -> bytes | None:
    if value is None:
        return None
    if isinstance(value, dict):
        return b64decode(value["base64"])
    try:
        return str(value).encode()
    except UnicodeEncodeError:
        raise TransformError("the transform returned text with a lone surrogate") from None


class JavaScript:
    """A script and its QuickJS context, which is recreated after running out of memory or an endless Promise chain."""

    def __init__(
        self,
        code: Code,
        limits: Limits,
        logs: Logs,
        clock: Callable[[], float],
        calls: Calls | None = None,
        registry: Registry | None = None,
    ) -> None:
        """Evaluate the script. Raises `TransformError`.

        `clock` is `RunningTime.clock`. `calls` is None unless the transform has allowed hosts.
        """
        self._clock = clock
        self._registry = registry
        self._calls = calls
        self._code = code
        self._limits = limits
        self._logs = logs
        try:
            self._source = code.source.removeprefix(b"\xef\xbb\xbf").decode()
        except UnicodeDecodeError as error:
            raise TransformError(
                f"the script is not UTF-8 text: byte {error.start}", problem=Problem.LOAD
            ) from None
        self._may_start_jobs = _MAY_START_JOBS.search(self._source) is not None
        self._load()

    def _load(self) -> None:
        code, limits = self._code, self._limits
        context = self._context = quickjs.Context()
        context.set_max_stack_size(STACK_BYTES)
        environment = dict(code.environment)
        prelude = context.eval(_PRELUDE)
        own = prelude(
            context.parse_json(json.dumps(environment)),
            context.parse_json(json.dumps(code.output_topics)),
            limits.log_lines,
            self._calls is not None,
        )
        context.set("$own", own)
        self._take = context.eval("$own.take")
        self._execute_job = context.execute_pending_job
        self._rejection = context.eval("$own.rejection")
        self._resolve = context.eval("$own.resolve")
        self._waiting: dict[int, PendingRecord] = {}
        """Pending records, by Promise number."""
        self._call_numbers: dict[int, int] = {}
        """The context's number for each HTTP call, by call ID."""
        # Exclude the runtime's own objects from the user's memory limit.
        del prelude, own
        context.gc()
        self._own_bytes = context.memory()["malloc_size"]
        context.set_memory_limit(self._own_bytes + limits.memory_bytes)
        context.set_time_limit(limits.record_ms / 1000)
        self._needs_reload = False
        self.input_topics: tuple[str, ...] = ()
        """The input topics that a script for the 2021 API declares."""
        try:
            self._transform = self._evaluate()
            context.eval(_DELETE_INTERNAL_GLOBALS)
        except (quickjs.JSException, UnicodeDecodeError) as error:
            raise _error(error, limits) from None
        finally:
            self._take_logs()
        if self._transform is None:
            raise TransformError(
                "the script exports no function: it needs `export default function (record) { … }`",
                problem=Problem.LOAD,
            )

    def _format(self, exported: str) -> None:
        """Read from the script's exports whether it expects text or bytes."""
        text_format = self._context.eval(f"{exported}.format ?? 'text'")
        if text_format not in ("text", "bytes"):
            raise TransformError(
                'the script\'s format is neither "text" nor "bytes": export const format = "bytes"',
                problem=Problem.LOAD,
            )
        self._is_bytes = text_format == "bytes"

    def _evaluate(self) -> Value:
        context = self._context
        self._is_bytes = False
        if _COMMON_JS.search(self._source) and not _EXPORT.search(self._source):
            return self._evaluate_common_js()
        source, uses_sdk = _SDK.subn(partial(_declaration, "$sdk"), self._source)
        source, uses_schemas = _SCHEMAS.subn(partial(_declaration, "$schemas"), source)
        if uses_schemas and self._registry is not None:
            # The binding cannot call Python under a time limit, so only the broker's limit remains.
            context.set_time_limit(-1)
            context.add_callable("$registry", partial(_call_registry, self._registry))
            context.eval(_SCRIPT_SCHEMAS)
        if uses_sdk:
            context.eval(_SCRIPT_SDK)
        evaluated = context.module(source)
        context.set("$evaluated", evaluated)
        loaded = self._track_promise(context.eval("$own.wait($evaluated)"))
        while not loaded.is_done:
            if not self._calls:
                raise TransformError(NEVER)
            self.on_response(self._calls.next_response())
        loaded.result()
        context.module(_EXPORTS)
        self._format("$exported")
        if uses_sdk:
            self._is_bytes = True
            return context.eval("$own.prepare($transformOfSdk())")
        return context.eval("$own.prepare($exported.default)")

    def _evaluate_common_js(self) -> Value:
        """Evaluate a CommonJS module that exports either a function or a script for the 2021 API."""
        context, code = self._context, self._code
        context.eval(_SCRIPT_2021)
        context.eval(
            f"(function (module, exports, require) {{{self._source}\n}})($module, $module.exports, $require)"
        )
        if context.eval("typeof ($module.exports?.default ?? $module.exports) === 'function'"):
            self._format("$module.exports")
            return context.eval("$own.prepare($module.exports.default ?? $module.exports)")
        self._is_bytes = True
        self.input_topics = tuple(json.loads(context.eval("$topicsOf2021($module.exports)")))
        topics = json.dumps([code.input_topic, code.output_topics])
        return context.eval(f"$own.prepare($transformOf2021($module.exports, ...{topics}))")

    def _track_promise(self, number: int) -> PendingRecord:
        """Track a Promise, and run jobs until it settles or waits for an HTTP response."""
        waiting = self._waiting[number] = PendingRecord()
        self._run_jobs()
        return waiting

    def _run_jobs(self) -> None:
        """Run pending jobs until all remaining work waits for HTTP responses."""
        deadline = self._clock() + self._limits.record_ms / 1000
        is_more = True
        while is_more:
            while self._execute_job():
                if self._clock() > deadline:
                    raise TransformError(
                        f"the script was still running after {self._limits.record_ms} ms",
                        problem=Problem.TIME,
                    )
            is_more = self._drain_context()[1]

    def _take_logs(self) -> list[Any]:
        """Collect the last call's log lines and return the records that it wrote."""
        return self._drain_context()[0]

    def _drain_context(self) -> tuple[list[Any], bool]:
        """Handle the context's log lines, HTTP calls and settled Promises.

        Returns the records that the last call wrote, and whether there are more jobs to run.
        """
        try:
            written, lines, settled, requests = json.loads(self._take())
        except quickjs.JSException, UnicodeDecodeError:
            self._needs_reload = True  # the context is out of memory
            self._take_last_lines()
            return [], False
        for severity, text in lines:
            self._logs.add(severity, text)
        for number, outputs in settled:
            self._settle(number, outputs)
        refused = [request for request in requests if self._submit_call(*request)]
        return written, bool(refused)

    def _take_last_lines(self) -> None:
        self._context.set_memory_limit(self._own_bytes + self._limits.memory_bytes + LOG_RESERVE_BYTES)
        with suppress(quickjs.JSException, UnicodeDecodeError):
            for severity, text in json.loads(self._take())[1]:
                self._logs.add(severity, text)

    def _settle(self, number: int, outputs: list[Any] | None) -> None:
        """Complete the record that waits for Promise `number`; `outputs` is None if the Promise was rejected."""
        error = None
        written: list[OutputRecord] = []
        try:
            if outputs is None:
                self._rejection(number)
            else:
                written = [self._output_record(*output) for output in outputs]
        except TransformError as failure:
            error = failure
        except (quickjs.JSException, UnicodeDecodeError) as thrown:
            error = _error(thrown, self._limits)
        waiting = self._waiting.pop(number, None)
        if waiting is not None:
            waiting.end(written, error)

    def _submit_call(
        self, number: int, url: str, method: str, headers: Value, body: Value, timeout_ms: Value
    ) -> bool:
        """Start an HTTP call. Return True if it was rejected immediately and the script was notified."""
        if self._calls is None:
            return False
        try:
            call_id = self._calls.submit(url, method, headers, _decoded(body) or b"", timeout_ms)
        except TransformError as error:
            self._resolve(json.dumps([number, str(error), 0, [], None]))
            return True
        self._call_numbers[call_id] = number
        return False

    def on_response(self, response: CallResult) -> None:
        number = self._call_numbers.pop(response.call_id, None)
        if number is None or self._needs_reload:
            return  # the call belongs to a discarded context
        text = json.dumps(
            [number, response.error, response.status, response.headers, _text_or_bytes(response.body)]
        )
        try:
            self._resolve(text)
            self._run_jobs()
        except (quickjs.JSException, UnicodeDecodeError, TransformError) as error:
            self._needs_reload = True  # its pending jobs must not run during other records
            raise error if isinstance(error, TransformError) else _error(error, self._limits) from None

    def restart(self) -> None:
        self._needs_reload = True

    def transform(self, record: Record) -> list[OutputRecord] | PendingRecord | None:
        if self._needs_reload:
            self._load()
        try:
            result = self._call(record)
            if isinstance(result, int) and result < 0:
                promised = self._track_promise(result)
                if self._calls is None and not promised.is_done:
                    raise TransformError(NEVER)
                return promised.result() if promised.is_done else promised
            if result is None:
                outputs = None
            elif isinstance(result, str):
                outputs = [OutputRecord(0, payload(record.key, result.encode(), []))]
            else:
                outputs = [self._output_record(*each) for each in self._take_logs()]
            if self._may_start_jobs and self._execute_job():  # jobs that the script does not await
                self._run_jobs()
            return outputs
        except TransformError as error:
            # An endless job would otherwise resume during the next record.
            self._needs_reload |= error.problem is Problem.TIME and self._calls is None
            raise
        except (quickjs.JSException, UnicodeDecodeError) as error:
            failure = _error(error, self._limits)
            self._needs_reload = failure.problem is Problem.MEMORY
            self._take_logs()
            raise failure from None

    def memory_bytes(self) -> int:
        return max(int(self._context.memory()["malloc_size"]) - self._own_bytes, 0)

    def _output_record(self, topic: int, key: Value, value: Value, headers: list[Any]) -> OutputRecord:
        pairs: Headers = [(name, _decoded(content)) for name, content in headers]
        return OutputRecord(topic, payload(_decoded(key), _decoded(value), pairs))

    def _call(self, record: Record) -> Value:
        key, value = record.key, record.value
        if not self._is_bytes:
            try:
                text = None if value is None else value.decode()
            except UnicodeDecodeError:
                raise TransformError(
                    'the record\'s value is not UTF-8 text; with `export const format = "bytes"` the script gets a Uint8Array'
                ) from None
            key_text = _text_or_bytes(key)
            if not record.headers and not isinstance(key_text, dict):
                return self._transform(key_text, text, record.timestamp, record.offset)
            rest: dict[str, Any] = {}
        else:
            text = key_text = None
            rest = {} if value is None else {"value": _bytes(value)}
        rest["headers"] = [
            (name.encode("utf-8", "surrogateescape").decode("utf-8", "replace"), _text_or_bytes(content))
            for name, content in record.headers
        ]
        if key is not None:
            rest["key"] = _bytes(key) if self._is_bytes else key_text
        return self._transform(None, text, record.timestamp, record.offset, _ENCODE(rest))


def _bytes(value: bytes) -> dict[str, str]:
    return {"base64": b64encode(value).decode()}


def _text_or_bytes(value: bytes | None) -> str | dict[str, str] | None:
    """Decode a key or header as text, or encode it for a Uint8Array so that binary data passes through."""
    try:
        return None if value is None else value.decode()
    except UnicodeDecodeError:
        return _bytes(value or b"")
