"""The output queue of one connection: parts in memory or slices of files, sent in order.

`DirectOutput` writes to the socket itself (``writev``, ``sendfile``) and never through the transport, whose
buffer therefore stays empty and cannot interleave; when the socket is full it waits for it on a duplicate
descriptor, since the event loop refuses to watch a descriptor its transport owns. `TransportOutput` goes
through the transport (TLS). Neither waits for the disk: sending pauses while an evicted file slice is loaded.
"""

import asyncio
import contextlib
import os
from collections import deque
from collections.abc import Callable, Hashable, Iterable
from typing import Protocol


class FilePart(Protocol):
    """`length` bytes of an open file; holding it keeps the file open. Each `offset` is relative to the slice."""

    @property
    def length(self) -> int:
        """The size of the slice in bytes; always positive."""
        ...

    def read_cached(self, offset: int, count: int) -> bytes | None:
        """Return up to `count` bytes, or None if they must be loaded first."""
        ...

    def send_cached(self, socket: int, offset: int, count: int) -> int | None:
        """Send up to `count` bytes and return their number, or None if they must be loaded first."""
        ...

    def load(self, client: Hashable, offset: int, count: int) -> "asyncio.Future[None]":
        """Read `count` bytes into the page cache, in the turn of `client`."""
        ...


Part = bytes | bytearray | memoryview | FilePart
"""The `isinstance` checks below list the memory types literally, so that they compile to C type checks."""

INLINE_BYTES_MAX = 16 * 1024
"""File slices up to this size are read into memory and sent with adjacent parts, which saves a system call."""
GATHER_PARTS_MAX = 512
GATHER_BYTES_MAX = 512 * 1024
JOIN_BYTES_MAX = 32 * 1024
"""Parts up to this total size are concatenated, which is cheaper than a vectored write."""
ITERATION_BYTES_MAX = 2 * 1024 * 1024
"""Maximum number of bytes that one connection sends in a turn."""
TRANSPORT_CHUNK_BYTES = 256 * 1024
TRANSPORT_WRITE_BYTES_MAX = TRANSPORT_CHUNK_BYTES + JOIN_BYTES_MAX
"""A chunk and the small parts around it. The TLS layer keeps a buffer as large as a connection's largest write."""

_JOIN_BYTES_MAX = JOIN_BYTES_MAX  # a C number when compiled


class Output:
    """Base class of output queues. Subclasses implement `flush`."""

    __slots__ = (
        "_file_sent",
        "_has_files",
        "_loading",
        "_queue",
        "_resumed",
        "blocked",
        "progress_bytes",
        "queued_bytes",
    )

    def __init__(self, resumed: Callable[[], None] | None = None) -> None:
        """`resumed` is called when `flush` can continue."""
        self._resumed = resumed
        self._loading: asyncio.Future[None] | None = None
        self._queue: deque[Part] = deque()
        self._file_sent = 0
        self.queued_bytes = 0
        """Bytes of queued in-memory parts; file slices are not counted."""
        self._has_files = False
        self.progress_bytes = 0
        """Bytes handed to the kernel or the transport so far."""
        self.blocked = False
        """Whether the peer must read before more can be sent."""

    def write(self, parts: Iterable[Part]) -> None:
        """Queue `parts`; `flush` sends them."""
        if self._has_files and not self._queue:
            self._has_files = False
        for part in parts:
            if isinstance(part, (bytes, bytearray, memoryview)):
                self.queued_bytes += len(part)
            else:
                self._has_files = True
            self._queue.append(part)

    def __len__(self) -> int:
        return len(self._queue)

    @property
    def empty(self) -> bool:
        return not self._queue

    def has_parts(self) -> bool:
        """Return whether anything is queued. Unlike the property `empty`, this is a C call when compiled."""
        return len(self._queue) > 0

    def is_waiting(self) -> bool:
        """Return whether sending waits for the peer or the disk."""
        return self.blocked or (self._loading is not None and not self._loading.done())

    def is_large(self) -> bool:
        """Return whether sending the queue may cost much more than one small write."""
        return self.queued_bytes > _JOIN_BYTES_MAX or (self._has_files and len(self._queue) > 0)

    def flush(self, bytes_max: int = ITERATION_BYTES_MAX) -> bool:
        """Send up to about `bytes_max` without blocking, and return whether only that limit held back the rest.

        Raises `OSError` if the connection is broken or a file cannot be read.
        """
        raise NotImplementedError

    def close(self) -> None:
        """Drop the queue and stop waiting for the socket."""
        self._queue.clear()
        self.queued_bytes = 0
        self.blocked = False
        self._resumed = None
        if self._loading is not None:
            self._loading.cancel()
            self._loading = None

    def _load(self, part: FilePart) -> None:
        """Pause until the next bytes of `part`, the first in the queue, are in the page cache."""
        self._loading = part.load(
            self, self._file_sent, min(part.length - self._file_sent, ITERATION_BYTES_MAX)
        )
        self._loading.add_done_callback(self._resume)

    def _resume(self, _load: object = None) -> None:
        if self._resumed is not None:
            self._resumed()

    def _is_loading(self) -> bool:
        """Return whether a load is in progress. Raises `OSError` if it failed."""
        if self._loading is None:
            return False
        if not self._loading.done():
            return True
        error, self._loading = self._loading.exception(), None
        if error is not None:
            raise OSError(f"cannot read the records of a response: {error}") from error
        return False


class HeldOutput(Output):
    """An output that queues everything and sends nothing, for fault injection. It wraps the real output."""

    __slots__ = ("wrapped",)

    def __init__(self, wrapped: Output) -> None:
        super().__init__()
        self.wrapped = wrapped
        self.blocked = True

    def flush(self, bytes_max: int = ITERATION_BYTES_MAX) -> bool:
        """Keep everything queued."""
        return False

    def release(self) -> Output:
        """Move the queue to the real output, and return that."""
        self.wrapped.write(self._queue)
        self._queue.clear()
        if isinstance(self.wrapped, TransportOutput):
            self.wrapped.blocked = (
                False  # the transport may accept data again; otherwise it reports that it is full
            )
        return self.wrapped

    def close(self) -> None:
        """Drop the queue, and close the real output."""
        super().close()
        self.wrapped.close()


class DirectOutput(Output):
    """Output that writes directly to the socket `fd`. `resumed` is called when it is no longer blocked."""

    __slots__ = ("_duplicate_fd", "_fd", "_loop")

    def __init__(self, loop: asyncio.AbstractEventLoop, fd: int, resumed: Callable[[], None]) -> None:
        super().__init__(resumed)
        self._loop = loop
        self._fd = fd
        self._duplicate_fd = -1

    def flush(self, bytes_max: int = ITERATION_BYTES_MAX) -> bool:
        """Send until the queue is empty, the socket is full, or `bytes_max` have been sent."""
        bytes_limit = self.progress_bytes + bytes_max
        try:
            while self._queue and not self.blocked and not self._is_loading():
                if self.progress_bytes >= bytes_limit:
                    return True
                sent_all = self._send_gathered() if self._file_head() is None else self._send_file(bytes_max)
                if not sent_all:
                    self._wait_writable()
        except BlockingIOError:
            self._wait_writable()
        return False

    def _file_head(self) -> FilePart | None:
        """Return the first queued part if it is a file slice large enough for ``sendfile``."""
        part = self._queue[0]
        if isinstance(part, (bytes, bytearray, memoryview)):
            return None
        return part if self._file_sent or part.length > INLINE_BYTES_MAX else None

    def _send_file(self, bytes_max: int) -> bool:
        part = self._queue[0]
        assert not isinstance(part, (bytes, bytearray, memoryview))
        count = min(part.length - self._file_sent, bytes_max)
        sent = part.send_cached(self._fd, self._file_sent, count)
        if sent is None:
            self._load(part)
            return True
        if not sent:
            raise OSError(f"the segment file is {part.length - self._file_sent} bytes shorter than expected")
        self.progress_bytes += sent
        self._file_sent += sent
        if self._file_sent == part.length:
            self._queue.popleft()
            self._file_sent = 0
        return sent == count

    def _send_gathered(self) -> bool:
        queue = self._queue
        part = queue[0]
        if len(queue) == 1 and isinstance(part, (bytes, bytearray, memoryview)):
            sent = os.write(self._fd, part)
            self.queued_bytes -= sent
            self.progress_bytes += sent
            if sent == len(part):
                queue.pop()
                return True
            queue[0] = memoryview(part)[sent:]
            return False
        return self._send_vector()

    def _send_vector(self) -> bool:
        queue = self._queue
        vector: list[bytes | bytearray | memoryview] = []
        size = 0
        while queue and len(vector) < GATHER_PARTS_MAX and size < GATHER_BYTES_MAX:
            part = queue[0]
            if isinstance(part, (bytes, bytearray, memoryview)):
                memory: bytes | bytearray | memoryview = part
            elif part.length <= INLINE_BYTES_MAX:
                data = _read(part, 0, part.length)
                if data is None:
                    self._load(part)
                    break
                memory = data
                self.queued_bytes += len(memory)
            else:
                break
            queue.popleft()
            vector.append(memory)
            size += len(memory)
        if size <= JOIN_BYTES_MAX:
            vector = [b"".join(vector)]
        sent = 0
        try:
            sent = os.writev(self._fd, vector)
        finally:
            self.queued_bytes -= sent
            self.progress_bytes += sent
            if sent < size:
                self._requeue_unsent(vector, sent)
        return sent == size

    def _requeue_unsent(self, vector: list[bytes | bytearray | memoryview], sent: int) -> None:
        """Return the unsent end of `vector` to the front of the queue."""
        while sent >= len(vector[0]):
            sent -= len(vector.pop(0))
        if sent:
            vector[0] = memoryview(vector[0])[sent:]
        self._queue.extendleft(reversed(vector))

    def _wait_writable(self) -> None:
        if self._duplicate_fd < 0:
            self._duplicate_fd = os.dup(self._fd)
        self.blocked = True
        self._loop.add_writer(self._duplicate_fd, self._writable)

    def _writable(self) -> None:
        self._loop.remove_writer(self._duplicate_fd)
        self.blocked = False
        self._resume()

    def close(self) -> None:
        """Drop the queue, stop watching the socket, close the duplicate."""
        super().close()
        if self._duplicate_fd >= 0:
            with contextlib.suppress(OSError):
                self._loop.remove_writer(self._duplicate_fd)
            os.close(self._duplicate_fd)
            self._duplicate_fd = -1


class TransportOutput(Output):
    """Output that writes through the transport, reading file slices in chunks until the transport's buffer is full."""

    __slots__ = ("_transport",)

    def __init__(self, transport: asyncio.WriteTransport, resumed: Callable[[], None] | None = None) -> None:
        super().__init__(resumed)
        self._transport = transport

    def flush(self, bytes_max: int = ITERATION_BYTES_MAX) -> bool:
        """Write until the transport says it is full (its protocol then sets and clears `blocked`)."""
        bytes_limit = self.progress_bytes + bytes_max
        while self._queue and not self.blocked and not self._is_loading():
            if self.progress_bytes >= bytes_limit:
                return True
            data = self._take_joined(JOIN_BYTES_MAX)
            if self._queue:
                self._write_with_following(data)
            else:
                self.progress_bytes += len(data)
                self._transport.write(data)
        return False

    def _write_with_following(self, first: bytes | bytearray | memoryview) -> None:
        """Write `first` and the parts after it together: each write costs a system call, and wakes the peer."""
        vector = [first]
        size = len(first)
        while self._next_fits(TRANSPORT_WRITE_BYTES_MAX - size):
            data = self._take_joined(min(JOIN_BYTES_MAX, TRANSPORT_WRITE_BYTES_MAX - size))
            vector.append(data)
            size += len(data)
        self.progress_bytes += size
        self._transport.writelines(vector)

    def _take_joined(self, bytes_max: int) -> bytes | bytearray | memoryview:
        """Like `_take`, but concatenate small parts up to `bytes_max`, because each buffer costs a TLS record."""
        data = self._take()
        size = len(data)
        if not self._next_fits(bytes_max - size):
            return data
        joined = [data]
        while self._next_fits(bytes_max - size):
            data = self._take()
            joined.append(data)
            size += len(data)
        return b"".join(joined)

    def _next_fits(self, room: int) -> bool:
        """Return whether `_take` may be called, and would return at most `room` bytes."""
        if not self._queue or self._loading is not None:
            return False
        part = self._queue[0]
        size = (
            len(part) if isinstance(part, (bytes, bytearray, memoryview)) else part.length - self._file_sent
        )
        return size <= room or room >= TRANSPORT_CHUNK_BYTES

    def _take(self) -> bytes | bytearray | memoryview:
        """Remove the first part from the queue, or the next chunk of a large one. An uncached file slice is empty."""
        queue = self._queue
        part = queue[0]
        if isinstance(part, (bytes, bytearray, memoryview)):
            queue.popleft()
            if len(part) > TRANSPORT_CHUNK_BYTES:
                view = memoryview(part)
                queue.appendleft(view[TRANSPORT_CHUNK_BYTES:])
                part = view[:TRANSPORT_CHUNK_BYTES]
            self.queued_bytes -= len(part)
            return part
        data = _read(part, self._file_sent, min(part.length - self._file_sent, TRANSPORT_CHUNK_BYTES))
        if data is None:
            self._load(part)
            return b""
        self._file_sent += len(data)
        if self._file_sent == part.length:
            queue.popleft()
            self._file_sent = 0
        return data


def _read(part: FilePart, offset: int, count: int) -> bytes | None:
    data = part.read_cached(offset, count)
    if data is not None and len(data) < count:
        raise OSError(f"the segment file is {count - len(data)} bytes shorter than expected")
    return data
