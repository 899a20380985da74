"""Unbuffered byte streams for stdin and stdout that handle signals and detect a closed pipe."""

import contextlib
import os
import select
import stat
import sys
import time
from typing import TYPE_CHECKING, TextIO

from rpk.out.errors import OperationFailed, output_lost
from rpk.out.output import Output
from rpk.system.platform import IS_MACOS, wait_writable

if TYPE_CHECKING:
    from collections.abc import Iterator

    from rpk.topic.interrupt import Interrupt

CHUNK_BYTES = 1 << 20
GRACE_S = 2.0
"""How long a write that has begun may continue after a signal."""
_PIPE_BYTES = 1 << 20
_F_SETPIPE_SZ = 1031
_POLL_S = 0.1
_TERMINAL_LINE_BYTES = 1023 if IS_MACOS else 4095
"""The longest line that a terminal in canonical mode holds. Linux silently drops the rest."""


class InputStream:
    """Bytes from a file descriptor, as they arrive."""

    def __init__(self, stream: TextIO, wake_fd: int) -> None:
        self._buffer = stream.buffer
        self._wake_fd = wake_fd
        self.fd = -1
        self.is_file = True
        """Whether the input is a regular file, which has an end."""
        self.is_terminal = False
        self._size_bytes = self._read_bytes = 0
        with contextlib.suppress(OSError, ValueError):
            # A stream without a descriptor is read like a file: it never waits.
            self.fd = stream.fileno()
            self.is_file = stat.S_ISREG(os.fstat(self.fd).st_mode)
            self.is_terminal = os.isatty(self.fd)
            _widen_pipe(self.fd)
            if self.is_file:
                self._size_bytes = os.fstat(self.fd).st_size - os.lseek(self.fd, 0, os.SEEK_CUR)

    @property
    def share_read(self) -> float | None:
        """How much of a file has been read, from 0 to 1; None for a pipe or a terminal."""
        return min(self._read_bytes / self._size_bytes, 1.0) if self._size_bytes > 0 else None

    def read(self, wait_s: float | None, size_bytes: int = CHUNK_BYTES) -> bytes | None:
        """Return the available bytes: b"" at end of input, or None on a signal or after `wait_s` (None: no timeout).

        Raises OperationFailed for a line that the terminal may have truncated.
        """
        if not self.is_file:
            ready, _, _ = select.select([self.fd, self._wake_fd], [], [], wait_s)
            if self.fd not in ready:
                return None
        if self.is_terminal:
            return self._read_line()
        size_bytes = min(size_bytes, CHUNK_BYTES)
        chunk = os.read(self.fd, size_bytes) if self.fd >= 0 else self._buffer.read(size_bytes)
        self._read_bytes += len(chunk)
        return chunk

    def preview(self) -> Iterator[bytes]:
        """Yield the rest of a regular file without consuming it."""
        at = os.lseek(self.fd, 0, os.SEEK_CUR)
        while chunk := os.pread(self.fd, CHUNK_BYTES, at):
            yield chunk
            at += len(chunk)

    def _read_line(self) -> bytes:
        import termios

        line = os.read(self.fd, CHUNK_BYTES)
        is_full = len(line.removesuffix(b"\n")) >= _TERMINAL_LINE_BYTES
        if is_full and termios.tcgetattr(self.fd)[3] & termios.ICANON:
            termios.tcflush(self.fd, termios.TCIFLUSH)  # otherwise the shell runs the rest of the paste
            raise OperationFailed(
                "the line is too long for the terminal, and was not produced",
                cause=f"a terminal truncates lines at {_TERMINAL_LINE_BYTES} bytes",
                hint="save the input in a file and redirect it, as in rpk topic produce TOPIC < FILE",
                name="LINE_TOO_LONG",
            )
        return line


class OutputStream:
    """A writer for stdout. Raises BrokenPipeError if the reader has exited, and OperationFailed for other
    write errors.
    """

    def __init__(self, out: Output, interrupt: Interrupt | None = None, *, widen: bool = True) -> None:
        """widen: enlarge stdout if it is a pipe."""
        self._out = out
        self._interrupt = interrupt
        self._fd = -1
        self._poll = select.poll()
        self._is_pipe = False
        self.piped_bytes = 0
        """The number of bytes written, if stdout is a pipe; otherwise 0."""
        with contextlib.suppress(OSError, ValueError):
            self._fd = out.stdout.fileno()
            self._poll.register(self._fd, select.POLLOUT if IS_MACOS else 0)  # errors are always reported
            self._is_pipe = not IS_MACOS and stat.S_ISFIFO(os.fstat(self._fd).st_mode)
            if widen:
                _widen_pipe(self._fd)

    def write(self, data: bytes) -> None:
        """Write all of `data`, however long that takes."""
        self._write(data, None)

    def write_unless_interrupted(self, data: bytes) -> bool:
        """Write `data`. Return False if a signal arrived and the write is incomplete."""
        return self._write(data, self._interrupt)

    def _write(self, data: bytes, interrupt: Interrupt | None) -> bool:
        self._out.streaming = True
        try:
            self._out.stdout.flush()
            if self._fd >= 0:
                return self._write_to_descriptor(memoryview(data), interrupt)
            self._out.stdout.buffer.write(data)
            self._out.stdout.buffer.flush()
        except BrokenPipeError:
            raise
        except OSError as error:
            raise output_lost(error) from error
        return True

    def _write_to_descriptor(self, data: memoryview, interrupt: Interrupt | None) -> bool:
        """Bypass Python's buffer, which hides short writes or restarts interrupted ones, depending on its mode."""
        written = 0
        deadline_s = None
        while written < len(data):
            # A write that starts on a writable descriptor returns its count when a signal interrupts it.
            is_writable = wait_writable(self._fd, _POLL_S)
            end = len(data)
            if interrupt is not None and interrupt.signal_number:
                deadline_s = deadline_s or time.monotonic() + GRACE_S
                if not written or time.monotonic() >= deadline_s:
                    return False
                end = written + select.PIPE_BUF  # at most PIPE_BUF bytes, which cannot block
            if is_writable:
                try:
                    count = os.write(self._fd, data[written:end])
                except BlockingIOError:
                    continue  # another process made the descriptor non-blocking
                written += count
                if self._is_pipe:
                    self.piped_bytes += count
        return True

    def read_bytes(self) -> int:
        """Return how many of `piped_bytes` the reader has taken; fewer if the pipe has other writers."""
        if not self.piped_bytes:
            return 0
        import fcntl
        import termios

        unread = int.from_bytes(fcntl.ioctl(self._fd, termios.FIONREAD, bytes(4)), sys.byteorder)
        return max(self.piped_bytes - unread, 0)

    def has_reader(self, wait_s: float = 0.0) -> bool:
        """Return False if the reader has closed the pipe, or does so within `wait_s`."""
        closed = select.POLLERR | select.POLLHUP * IS_MACOS
        return not any(event & closed for _, event in self._poll.poll(wait_s * 1000))

    def check_reader(self) -> None:
        """Raise BrokenPipeError if the reader has closed the pipe, without writing anything."""
        if not self.has_reader():
            raise BrokenPipeError


def goes_to_a_file(stream: TextIO) -> bool:
    """Return whether the stream is a file or a device such as /dev/null, rather than a terminal or a pipe."""
    try:
        mode = os.fstat(stream.fileno()).st_mode
    except OSError, ValueError:
        return False
    return stat.S_ISREG(mode) or (stat.S_ISCHR(mode) and not stream.isatty())


def _widen_pipe(fd: int) -> None:
    """Enlarge a pipe's buffer, for fewer and larger reads and writes. Best effort, and Linux only."""
    if sys.platform != "linux":
        return
    import fcntl

    with contextlib.suppress(OSError):
        if stat.S_ISFIFO(os.fstat(fd).st_mode):
            fcntl.fcntl(fd, _F_SETPIPE_SZ, _PIPE_BYTES)
