"""The broker's interface to one transform's worker process. Loop thread only.

Record batches go to the worker as stored and come back ready to append, so the broker creates no per-record
objects. If the code loops, crashes or is killed, the result is a `Failure` and the next `run` starts a new
process. The worker always exits with its broker.
"""

import asyncio
from collections.abc import Sequence
from dataclasses import asdict

import msgspec

from engine.base import platform
from engine.transforms.code import Code, Language, Limits, Problem, TransformError, language_of
from engine.transforms.compiled import cache_compiled, compiled
from engine.transforms.fork_client import ForkClient
from engine.transforms.results import Failure, LogLine, Output, Result
from engine.transforms.worker_process import GRACE_S, RegistryCall, WorkerDied, WorkerProcess, no_registry

__all__ = [
    "Code",
    "Failure",
    "Language",
    "LeaveOut",
    "Limits",
    "LogLine",
    "Output",
    "Problem",
    "Result",
    "Runner",
    "TransformError",
    "language_of",
]

START_SECONDS_MAX = 30.0
"""Timeout for the process to start, in addition to the time limit of the user's code."""
COMPILE_BYTES_PER_S = 50_000
"""The slowest expected compilation of a WebAssembly module."""
WORKER_DEATHS_MAX = 3
"""Worker deaths after which a request is abandoned without progress."""
OFFSET_MAX = 2**63 - 1
LeaveOut = tuple[str, str]
"""The partition name and the action to log for a skipped record, such as ("in/0", "is skipped")."""


class _OutputHead(msgspec.Struct, gc=False):
    topic: int
    record_count: int
    size: int


class _ResultHead(msgspec.Struct):
    next_offset: int
    outputs: list[_OutputHead]
    logs: list[LogLine]
    failure: Failure | None
    spent_us: int
    memory_bytes: int
    left_out: list[Failure] = []


class _Started(msgspec.Struct):
    gaps: list[str]
    input_topics: list[str]
    logs: list[LogLine]
    failure: Failure | None


class Runner:
    """Sends requests to a transform's worker process and restarts it as needed. Create with `start`, end with
    `stop`.
    """

    def __init__(
        self, code: Code, limits: Limits, fork_client: ForkClient | None, registry: RegistryCall = no_registry
    ) -> None:
        self._registry = registry
        self._fork_client = fork_client or ForkClient()
        self._owns_fork_client = fork_client is None
        self._code = code
        self._limits = limits
        self._timeout_s = limits.record_ms / 1000 + GRACE_S
        self._lock = asyncio.Lock()
        self._worker: WorkerProcess | None = None
        self._logs: list[LogLine] = []
        self._is_stopped = False
        self._has_succeeded = False
        """Whether a request has succeeded since the last failure."""
        self.isolation_gaps: Sequence[str] = ()
        """One line for each sandbox restriction that this kernel cannot enforce."""
        self.input_topics: Sequence[str] = ()
        """The input topics that a script for the 2021 API declares; empty for other scripts."""

    @classmethod
    async def start(
        cls,
        code: Code,
        limits: Limits,
        fork_client: ForkClient | None = None,
        registry: RegistryCall = no_registry,
    ) -> Runner:
        """Start a worker and load the code, using a private fork server if none is given.

        Raises `TransformError`, with the line number, if the code does not load.
        """
        if refusal := platform.linux_only("the sandbox of data transforms"):
            raise TransformError(refusal)
        runner = cls(code, limits, fork_client, registry)
        try:
            async with runner._lock:
                await runner._start_worker()
        except BaseException:
            await runner.stop()
            raise
        return runner

    @property
    def process_id(self) -> int | None:
        """The worker's process ID, or None if no worker is running."""
        return None if self._worker is None else self._worker.process_id

    async def _start_worker(self) -> WorkerProcess:
        code, limits = self._code, self._limits
        worker = WorkerProcess(limits, self._fork_client, self._registry)
        try:
            await worker.start(code.language)
        except OSError as error:
            raise TransformError(f"no process for the transform {code.name}: {error.strerror}") from error
        self._worker = worker
        cached = compiled(code.source) if code.language is Language.WEBASSEMBLY else None
        head = {
            "language": code.language,
            "name": code.name,
            "input_topic": code.input_topic,
            "output_topics": code.output_topics,
            "environment": dict(code.environment),
            "codec": code.codec,
            "compacted_topics": code.compacted_topics,
            "allowed_hosts": code.allowed_hosts,
            "limits": asdict(limits),
            "is_compiled": cached is not None,
        }
        try:
            response, machine_code = await worker.send_request(
                head,
                code.source if cached is None else cached,
                START_SECONDS_MAX + self._timeout_s + len(code.source) / COMPILE_BYTES_PER_S,
                is_trial=not self._has_succeeded,
            )
            started = msgspec.json.decode(response, type=_Started)
        except (WorkerDied, msgspec.DecodeError) as error:
            problem = error.problem if isinstance(error, WorkerDied) else Problem.LOAD
            self._logs += worker.last_lines()
            raise await self._load_error(worker, TransformError(str(error), problem=problem)) from None
        except BaseException:
            await self._end_worker()
            raise
        self.isolation_gaps, self.input_topics = started.gaps, started.input_topics
        self._logs += started.logs
        if (failure := started.failure) is not None:
            load_error = TransformError(failure.message, problem=failure.problem, line=failure.line)
            raise await self._load_error(worker, load_error)
        if machine_code:
            cache_compiled(code.source, machine_code)
        return worker

    async def _load_error(self, worker: WorkerProcess, error: TransformError) -> TransformError:
        error.ran_s = worker.ran_s()
        error.printed = [line.text for line in self._logs]
        await self._end_worker()
        return error

    async def _end_worker(self) -> None:
        worker, self._worker = self._worker, None
        if worker is not None:
            await worker.end()

    async def run(
        self,
        batches: bytes,
        start_offset: int,
        end_offset: int = OFFSET_MAX,
        *,
        leave_out: LeaveOut | None = None,
        measure: bool = False,
    ) -> Result:
        """Transform the records from `start_offset` up to `end_offset`.

        `batches` holds v2 batches as stored; the last may be truncated. To return within about a second, the
        result may cover only part of the input: continue from its `next_offset`.

        With `leave_out`, records that raise an error are skipped, but not those that end the process or
        exceed the time or memory limit. `measure` also reports memory usage, which is slow. Calls are
        serialized. Raises `TransformError` only after `stop`, and `OperatingError` during a registry outage.
        """
        async with self._lock:
            result = await self._run(batches, start_offset, end_offset, leave_out, measure=measure)
            failure = result.failure
            # A worker's death loses the output of the records before the fatal one, so run those again.
            for _ in range(WORKER_DEATHS_MAX):
                failure, died = result.failure, result
                if failure is None or failure.offset is None or failure.offset <= result.next_offset:
                    return result
                result = await self._run(batches, result.next_offset, failure.offset, leave_out)
                if result.failure is None and result.next_offset >= failure.offset:
                    return msgspec.structs.replace(
                        died,
                        next_offset=failure.offset,
                        outputs=result.outputs,
                        logs=[*died.logs, *result.logs],
                        left_out=result.left_out,
                    )
            # The worker died at an earlier offset each time, so no single record is the cause.
            if result.failure is not None and result.failure.offset != result.next_offset:
                without_offset = msgspec.structs.replace(result.failure, offset=None)
                return msgspec.structs.replace(result, failure=without_offset)
            return result

    async def _run(
        self,
        batches: bytes,
        start_offset: int,
        end_offset: int,
        leave_out: LeaveOut | None,
        *,
        measure: bool = False,
    ) -> Result:
        """Send one request. If the worker dies, the failure has the offset of the record that it was processing."""
        self._raise_if_stopped()
        try:
            worker = self._worker or await self._start_worker()
        except TransformError as error:
            self._raise_if_stopped()
            failure = Failure(problem=error.problem, message=str(error), line=error.line)
            return Result(
                next_offset=start_offset, failure=failure, logs=self._take_logs(), ran_s=error.ran_s
            )
        worker.begin()
        before_s = worker.ran_s()
        try:
            request = {
                "start_offset": start_offset,
                "end_offset": end_offset,
                "leave_out": leave_out,
                "measure": measure,
            }
            is_trial, self._has_succeeded = not self._has_succeeded, False
            response, body = await worker.send_request(request, batches, self._timeout_s, is_trial=is_trial)
            result = self._result(response, body, start_offset)
            self._has_succeeded = result.failure is None
            if result.failure is None:
                return result
            result = self._with_cpu_time(result, worker.ran_s() - before_s)
            if result.failure is not None and result.failure.problem is Problem.MEMORY:
                await self._end_worker()  # frees whatever the code retained from earlier records
            return result
        except (WorkerDied, msgspec.DecodeError) as error:
            offset, ran_s, last_lines = worker.offset, worker.ran_s() - before_s, worker.last_lines()
            await self._end_worker()
            self._raise_if_stopped()
            failure = Failure(
                problem=error.problem if isinstance(error, WorkerDied) else Problem.ERROR,
                message=str(error),
                offset=offset if start_offset <= offset < end_offset else None,
            )
            died = Result(
                next_offset=start_offset, failure=failure, logs=self._take_logs(), last_lines=last_lines
            )
            return self._with_cpu_time(died, ran_s)
        except BaseException:
            # Cancelled with a response in flight, so the connection cannot be reused.
            await self._end_worker()
            raise

    def _with_cpu_time(self, failed: Result, ran_s: float) -> Result:
        is_time = failed.failure is not None and failed.failure.problem is Problem.TIME
        stalled = is_time and ran_s < self._limits.record_ms / 1000 / 2
        return msgspec.structs.replace(failed, ran_s=ran_s, stalled=stalled)

    def _raise_if_stopped(self) -> None:
        if self._is_stopped:
            raise TransformError(f"the transform {self._code.name} is stopped", problem=Problem.EXIT)

    def _take_logs(self) -> list[LogLine]:
        logs, self._logs = self._logs, []
        return logs

    def _result(self, response: bytes, body: bytes, start_offset: int) -> Result:
        head = msgspec.json.decode(response, type=_ResultHead)
        if not all(
            each.offset is not None and start_offset <= each.offset < head.next_offset
            for each in head.left_out
        ):
            raise WorkerDied(Problem.ERROR, "the worker process reported invalid skipped records")
        outputs = []
        at = 0
        for each in head.outputs:
            if not (0 <= each.topic < len(self._code.output_topics) and 0 < each.size <= len(body) - at):
                raise WorkerDied(Problem.ERROR, "the worker process sent invalid outputs")
            outputs.append(
                Output(topic=each.topic, record_count=each.record_count, records=body[at : at + each.size])
            )
            at += each.size
        return Result(
            next_offset=head.next_offset,
            outputs=outputs,
            logs=self._take_logs() + head.logs,
            failure=head.failure,
            left_out=head.left_out,
            spent_us=head.spent_us,
            memory_bytes=head.memory_bytes,
        )

    async def stop(self) -> None:
        """Kill the worker process, even in the middle of a record."""
        self._is_stopped = True
        if self._worker is not None:
            self._worker.kill()
        async with self._lock:
            await self._end_worker()
        if self._owns_fork_client:
            await self._fork_client.close()
