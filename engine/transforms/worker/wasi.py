"""The subset of WASI preview 1 available to transforms: arguments, environment, clocks, and output to the
logs.

All other functions return ENOSYS. Clocks depend only on the input; random bytes come from the operating system.
"""

import os
import struct
from collections import deque
from collections.abc import Callable, Mapping
from itertools import pairwise
from typing import Protocol

from engine.transforms.code import Code, Problem, TransformError
from engine.transforms.worker.logs import ERR, OUT

SUCCESS, BAD_DESCRIPTOR, INVALID, NO_SYSTEM_CALL = 0, 8, 28, 52
_REALTIME = 0
_LINE_BYTES_MAX = 64 << 10
_ERROR_LINES_KEPT = 50

FUNCTIONS = frozenset(
    {
        "args_get",
        "args_sizes_get",
        "clock_res_get",
        "clock_time_get",
        "environ_get",
        "environ_sizes_get",
        "fd_advise",
        "fd_allocate",
        "fd_close",
        "fd_datasync",
        "fd_fdstat_get",
        "fd_fdstat_set_flags",
        "fd_fdstat_set_rights",
        "fd_filestat_get",
        "fd_filestat_set_size",
        "fd_filestat_set_times",
        "fd_pread",
        "fd_prestat_dir_name",
        "fd_prestat_get",
        "fd_pwrite",
        "fd_read",
        "fd_readdir",
        "fd_renumber",
        "fd_seek",
        "fd_sync",
        "fd_tell",
        "fd_write",
        "path_create_directory",
        "path_filestat_get",
        "path_filestat_set_times",
        "path_link",
        "path_open",
        "path_readlink",
        "path_remove_directory",
        "path_rename",
        "path_symlink",
        "path_unlink_file",
        "poll_oneoff",
        "proc_exit",
        "proc_raise",
        "random_get",
        "sched_yield",
        "sock_accept",
        "sock_recv",
        "sock_send",
        "sock_shutdown",
    }
)


class Memory(Protocol):
    """The module's linear memory. Out-of-bounds access raises `TransformError`."""

    def read(self, at: int, size: int) -> bytes: ...

    def write(self, at: int, data: bytes) -> None: ...


class Wasi:
    """The WASI host functions of one module instance."""

    def __init__(
        self, code: Code, log: Callable[[int, str], None], memory: Memory, timestamp_ms: Callable[[], int]
    ) -> None:
        self._arguments = [code.name.encode() + b"\0"]
        self._variables = _variables(code.environment)
        self._log = log
        self._memory = memory
        self._timestamp_ms = timestamp_ms
        self._ticks_ms = 0
        self._unfinished = {1: b"", 2: b""}
        self._errors: deque[str] = deque(maxlen=_ERROR_LINES_KEPT)
        self._functions: dict[str, Callable[..., int | None]] = {
            "args_get": self._args_get,
            "args_sizes_get": self._args_sizes_get,
            "environ_get": self._environ_get,
            "environ_sizes_get": self._environ_sizes_get,
            "clock_res_get": self._clock_res_get,
            "clock_time_get": self._clock_time_get,
            "fd_write": self._fd_write,
            "fd_prestat_get": self._fd_prestat_get,
            "poll_oneoff": self._poll_oneoff,
            "random_get": self._random_get,
            "sched_yield": self._sched_yield,
            "proc_exit": self._proc_exit,
        }

    def function(self, name: str) -> Callable[..., int | None]:
        """Return the host function for the import `name`."""
        return self._functions.get(name, _missing)

    def _u32(self, at: int, *values: int) -> None:
        self._memory.write(at, struct.pack(f"<{len(values)}I", *(value & 0xFFFFFFFF for value in values)))

    def _texts(self, texts: list[bytes], pointers: int, data: int) -> int:
        addresses = []
        at = data & 0xFFFFFFFF
        for text in texts:
            addresses.append(at)
            at += len(text)
        self._u32(pointers, *addresses)
        self._memory.write(data, b"".join(texts))
        return SUCCESS

    def _args_get(self, pointers: int, data: int) -> int:
        return self._texts(self._arguments, pointers, data)

    def _args_sizes_get(self, count: int, size: int) -> int:
        return self._sizes(self._arguments, count, size)

    def _environ_get(self, pointers: int, data: int) -> int:
        return self._texts(self._variables, pointers, data)

    def _environ_sizes_get(self, count: int, size: int) -> int:
        return self._sizes(self._variables, count, size)

    def _sizes(self, texts: list[bytes], count: int, size: int) -> int:
        self._u32(count, len(texts))
        self._u32(size, sum(map(len, texts)))
        return SUCCESS

    def _clock_res_get(self, _clock: int, result: int) -> int:
        self._memory.write(result, struct.pack("<Q", 1_000_000))
        return SUCCESS

    def _clock_time_get(self, clock: int, _precision: int, result: int) -> int:
        """Store the record's timestamp (realtime clock), or a counter that advances 1 ms per call (other clocks)."""
        if clock == _REALTIME:
            now_ms = self._timestamp_ms()
        else:
            self._ticks_ms += 1
            now_ms = self._ticks_ms
        self._memory.write(result, struct.pack("<Q", max(now_ms, 0) * 1_000_000 & (1 << 64) - 1))
        return SUCCESS

    def _fd_write(self, descriptor: int, vectors: int, count: int, written: int) -> int:
        if descriptor not in self._unfinished:
            return BAD_DESCRIPTOR
        if not 0 <= count <= 1024:
            return INVALID
        total = 0
        text = self._unfinished[descriptor]
        for at, size in struct.iter_unpack("<II", self._memory.read(vectors, 8 * count)):
            total += size
            text += self._memory.read(at, min(size, max(_LINE_BYTES_MAX - len(text), 0)))
        *lines, rest = text.split(b"\n")
        if len(rest) >= _LINE_BYTES_MAX:
            lines, rest = [*lines, rest], b""
        self._unfinished[descriptor] = rest
        for line in lines:
            text_line = line.decode(errors="backslashreplace")
            if descriptor == 2 and text_line:
                self._errors.append(text_line)
            self._log(OUT if descriptor == 1 else ERR, text_line)
        self._u32(written, total)
        return SUCCESS

    def flush(self) -> None:
        """Log any unterminated output lines after the module has ended."""
        for descriptor, rest in self._unfinished.items():
            if rest:
                self._log(OUT if descriptor == 1 else ERR, rest.decode(errors="backslashreplace"))

    def failure_reason(self) -> str:
        """Return the failure reason from stderr: a Rust or Go panic message, or else the last line."""
        lines = [*self._errors, self._unfinished[2].decode(errors="backslashreplace")]
        lines = [line for line in lines if line and not line.startswith("note: ")]
        reason = lines[-1] if lines else ""
        for line, following in pairwise([*lines, ""]):
            if line.startswith("panic: "):
                reason = line
            elif line.startswith("thread ") and " panicked at " in line:
                reason = following or line
        return reason

    def _fd_prestat_get(self, descriptor: int, _result: int) -> int:
        return NO_SYSTEM_CALL if 0 <= descriptor <= 2 else BAD_DESCRIPTOR

    def _poll_oneoff(self, subscriptions: int, events: int, count: int, result: int) -> int:
        """Complete every clock subscription immediately."""
        if not 0 < count <= 1024:
            return INVALID
        data = self._memory.read(subscriptions, 48 * count)
        completions = b""
        for at in range(0, len(data), 48):
            kind = data[at + 8]
            completions += data[at : at + 8] + struct.pack(
                "<HB21x", NO_SYSTEM_CALL if kind else SUCCESS, kind
            )
        self._memory.write(events, completions)
        self._u32(result, count)
        return SUCCESS

    def _random_get(self, at: int, size: int) -> int:
        size &= 0xFFFFFFFF
        for done in range(0, size, 1 << 16):
            self._memory.write(at + done, os.urandom(min(1 << 16, size - done)))
        return SUCCESS

    def _sched_yield(self) -> int:
        return SUCCESS

    def _proc_exit(self, status: int) -> None:
        reason = self.failure_reason()
        raise TransformError(
            f"the module exited with status {status}{f': {reason}' if reason else ''}", problem=Problem.EXIT
        )


def _missing(*_arguments: int) -> int:
    return NO_SYSTEM_CALL


def _variables(environment: Mapping[str, str]) -> list[bytes]:
    return [f"{name}={value}\0".encode() for name, value in environment.items()]
