"""Starts, monitors and stops one worker process, and exchanges messages with it.

Messages are `engine.base.frames` frames, each with a JSON head and a body:

    broker → worker   START    {limits, code without source}; body: source or cached machine code
                      RUN      {start_offset, end_offset, leave_out, measure}; body: record batches
    worker → broker   STARTED  {gaps, input_topics, logs, failure}; body: new machine code
                      RESULT   {next_offset, outputs, logs, failure, left_out, spent_us, memory_bytes};
                               body: the concatenated output records
                      "registry"; body: a Schema Registry request, whose response precedes STARTED or RESULT

User code may have compromised the worker, so the broker checks the types and lengths in every response.
"""

import asyncio
import math
import mmap
import os
import socket
import sys
import time
from collections.abc import Awaitable, Callable
from typing import Any

from engine.base import platform
from engine.base.frames import LENGTHS, pack
from engine.transforms.code import Language, Limits, Problem
from engine.transforms.fork_client import Child, ForkClient
from engine.transforms.last_lines import LastLines, last_lines_bytes
from engine.transforms.pace import SlowRecordPolicy
from engine.transforms.results import LogLine
from engine.transforms.running_time import RunningTime

FRAME_BYTES_MAX = 256 << 20
"""Input is bounded by the broker's read size and the largest batch, output by `Limits.output_bytes`."""
GRACE_S = 2.0
"""Extra time before the broker kills the worker. The worker normally enforces the limit and reports the line."""
POSITION_BYTES = 4096
POLL_S = 0.25
"""Interval between progress checks of a request in flight."""
SLOW_SHARE = 1 / 6
"""Fraction of the time limit after which a record runs at the lowest priority."""
_NO_OFFSET = -1
_OUT_OF_MEMORY = ("MemoryError", "memory allocation of ")
"""Out-of-memory messages of Python and Rust on stderr."""


RegistryCall = Callable[[bytes], Awaitable[bytes]]
"""Returns the response to a worker's Schema Registry request. Raises `OperatingError` during an outage."""


async def no_registry(_request: bytes) -> bytes:
    """Respond to a worker that runs without a cluster."""
    return b'{"error": "the Schema Registry is available only to a deployed transform"}'


class WorkerDied(Exception):
    """The worker process died or sent an invalid response."""

    def __init__(self, problem: Problem, message: str) -> None:
        super().__init__(message)
        self.problem = problem


class WorkerProcess:
    """A worker process, its socket, and the shared memory that holds its current offset and log lines."""

    def __init__(self, limits: Limits, fork_client: ForkClient, registry: RegistryCall = no_registry) -> None:
        self._registry = registry
        self._registry_s = 0.0
        """The time spent on completed registry requests, which the time limit excludes."""
        self._is_in_registry = False
        self._limits = limits
        self._fork_client = fork_client
        self._process: Child
        self._time: RunningTime
        self._reader: asyncio.StreamReader
        self._writer: asyncio.StreamWriter
        self._slow_s = math.inf
        self._errors = platform.memory_file("transform-errors")
        page = platform.memory_file("transform-position")
        os.truncate(page, POSITION_BYTES + last_lines_bytes(limits))
        self._page = mmap.mmap(page, 0)
        self._page_descriptor = page

    async def start(self, language: Language) -> None:
        """Start a process for `language`. Raises `OSError`, after which `end` must not be called."""
        ours, theirs = socket.socketpair()
        try:
            with theirs:
                files = [theirs.fileno(), self._page_descriptor, self._errors]
                self._process = await self._fork_client.start(language, files)
            ours.setblocking(False)  # noqa: FBT003 - the socket module takes it so
            self._reader, self._writer = await asyncio.open_unix_connection(sock=ours, limit=1 << 20)
            self._time = RunningTime(self._process.process_id)
        except BaseException:
            # If the process was started, it exits when its connection closes.
            ours.close()
            self._close()
            raise
        finally:
            os.close(self._page_descriptor)

    @property
    def process_id(self) -> int:
        return self._process.process_id

    def ran_s(self) -> float:
        """Return the process's CPU time in seconds."""
        return self._time.ran_s()

    @property
    def offset(self) -> int:
        """Offset of the record being processed, or -1 before the first."""
        return int.from_bytes(self._page[:8], sys.byteorder, signed=True)

    @property
    def progress(self) -> bytes:
        """An opaque value that changes whenever the worker makes progress."""
        return self._page[:16]

    def last_lines(self) -> list[LogLine]:
        """Return the lines printed for the current record. Call this after the process has died."""
        with memoryview(self._page) as page, page[POSITION_BYTES:] as memory:
            return [LogLine(*line) for line in LastLines(memory).read(self._limits)]

    def begin(self) -> None:
        """Prepare for a RUN request by clearing the previous request's offset."""
        self._slow_s = self._limits.record_ms / 1000 * SLOW_SHARE
        self._page[:8] = _NO_OFFSET.to_bytes(8, sys.byteorder, signed=True)

    async def send_request(
        self, head: dict[str, Any], body: bytes, timeout_s: float, *, is_trial: bool = False
    ) -> tuple[bytes, bytes]:
        """Send a request and return the response's head and body. Raises `WorkerDied`.

        The timeout `timeout_s` applies to each record, and excludes time spent waiting for a CPU. A trial
        request (code that has not succeeded since its last failure) starts at the lowest priority, if the
        kernel allows raising it again.
        """
        is_trial = is_trial and self._process.can_rise
        self._process.set_priority(is_low=is_trial)
        response = asyncio.ensure_future(self._exchange(head, body))
        try:
            now, ran = time.monotonic(), self._time.ran_s()
            pace = SlowRecordPolicy(timeout_s, self._slow_s, is_trial=is_trial, now=now, ran=ran)
            while not (await asyncio.wait({response}, timeout=POLL_S))[0]:
                if self._is_in_registry:
                    continue
                in_time = pace.update(
                    self.progress,
                    clock=self._time.clock() - self._registry_s,
                    now=time.monotonic(),
                    ran=self._time.ran_s(),
                )
                if not in_time:
                    raise WorkerDied(
                        Problem.TIME, f"the code was still running after {self._limits.record_ms} ms"
                    )
                self._process.set_priority(is_low=pace.is_low)
            self._process.set_priority(is_low=False)
            return response.result()
        except OSError, EOFError:
            raise await self._exit_error() from None
        finally:
            response.cancel()

    async def _exchange(self, head: dict[str, Any], body: bytes) -> tuple[bytes, bytes]:
        response, body = await self._round_trip(head, body)
        while response == b'"registry"':
            self._is_in_registry, began_s = True, self._time.clock()
            body = await self._registry(body)
            self._is_in_registry = False
            self._registry_s += self._time.clock() - began_s
            response, body = await self._round_trip({}, body)
        return response, body

    async def _round_trip(self, head: dict[str, Any], body: bytes) -> tuple[bytes, bytes]:
        self._writer.writelines(pack(head, body))
        await self._writer.drain()
        size, head_size = LENGTHS.unpack(await self._reader.readexactly(LENGTHS.size))
        if not head_size <= size <= FRAME_BYTES_MAX:
            raise WorkerDied(Problem.ERROR, f"the worker process sent a message of {size} bytes")
        return await self._reader.readexactly(head_size), await self._reader.readexactly(size - head_size)

    async def _exit_error(self) -> WorkerDied:
        """Return an error that explains why the process died."""
        try:
            async with asyncio.timeout(GRACE_S):
                status = await self._process.wait()
        except TimeoutError:
            return WorkerDied(Problem.EXIT, "the code closed the worker process's connection")
        stderr_tail = self._stderr_tail()
        if any(marker in stderr_tail for marker in _OUT_OF_MEMORY):
            message = f"the code needs more than {self._limits.memory_bytes} bytes of memory"
            return WorkerDied(Problem.MEMORY, message)
        if status < 0:
            return WorkerDied(Problem.EXIT, f"the worker process was killed by signal {-status}{stderr_tail}")
        return WorkerDied(Problem.EXIT, f"the code ended its process with status {status}{stderr_tail}")

    def _stderr_tail(self) -> str:
        """Return the last line of stderr, formatted as a message suffix."""
        text = os.pread(self._errors, 64 << 10, 0).decode(errors="replace")
        lines = [line for line in text.splitlines() if line.strip() and not line.startswith("note: ")]
        return f": {lines[-1][:1000]}" if lines else ""

    def kill(self) -> None:
        """Kill the process without waiting for it to exit."""
        self._process.kill()

    async def end(self) -> None:
        """Kill the process, wait for it to exit, and release its resources."""
        self.kill()
        self._writer.close()
        self._time.close()
        await self._process.wait()
        self._close()

    def _close(self) -> None:
        self._page.close()
        os.close(self._errors)
