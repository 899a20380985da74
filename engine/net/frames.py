"""Splits a byte stream into frames: an i32 length followed by that many bytes (Kafka protocol guide,
"Network").

Each frame is returned as its own `bytearray` and copied at most once. Small frames are copied from the shared
receive buffer, and the rest of a large one is received in place. `FrameConnection` does the I/O.
"""

from collections.abc import Callable

# Import modules, not names: when compiled, their .pxd files bind the same calls to C.
import engine.net.allocation as allocation
import engine.wire.buffers as buffers
from engine.base.errors import OperatingError

FRAME_BYTES_MIN = 8
"""The minimum size of a request header: API key, version and correlation id."""
PREALLOCATED_BYTES_MAX = 1 << 20
"""Larger frames are allocated incrementally as data arrives. A peer can announce 100 MiB with four bytes, and
zeroing that much blocks the event loop for 25 ms.
"""


class FrameError(OperatingError):
    """Invalid frame length: the peer uses another protocol."""

    def __init__(self, size: int, first_bytes: bytes, limit_bytes: int) -> None:
        self.size = size
        self.limit_bytes = limit_bytes
        guess = self.protocol = _guess_protocol(first_bytes)
        super().__init__(
            f"it looks like {guess}, not the Kafka protocol"
            if guess
            else f"a frame of {size} bytes is outside {FRAME_BYTES_MIN}…{limit_bytes}"
        )


def _guess_protocol(first_bytes: bytes) -> str | None:
    """Guess the peer's protocol from its first four bytes, for the error message."""
    if first_bytes in {b"GET ", b"POST", b"HEAD", b"PUT ", b"OPTI", b"DELE", b"PATC", b"CONN", b"PRI "}:
        return "HTTP"
    if first_bytes[:2] == b"\x16\x03":
        return "TLS"
    return "SSH" if first_bytes == b"SSH-" else None


class FrameSplitter:
    """The framing state of one stream, with at most one incomplete frame.

    `admit(size)` is called before a frame is allocated. If it returns False, splitting stops before that
    frame, and the caller keeps the remaining bytes for later.
    """

    __slots__ = ("_admit", "_limit_bytes", "_preallocated_bytes_max", "_size", "filled", "frame")

    def __init__(self, admit: Callable[[int], bool], limit_bytes: int) -> None:
        self._admit = admit
        self._limit_bytes = limit_bytes
        self._preallocated_bytes_max = PREALLOCATED_BYTES_MAX
        self.frame: bytearray | None = None
        """The buffer of the incomplete frame, which may still have to grow; None between frames."""
        self._size = 0
        self.filled = 0
        """Bytes of `frame` that have arrived. The rest is uninitialized, and must not be read."""

    def limit(self, limit_bytes: int, preallocated_bytes_max: int, admit: Callable[[int], bool]) -> None:
        """Set the size limit, the maximum allocation ahead of data, and the admission callback for later frames."""
        self._limit_bytes = limit_bytes
        self._preallocated_bytes_max = preallocated_bytes_max
        self._admit = admit

    def close(self) -> None:
        """Drop the incomplete frame, and the callback, which refers to the connection."""
        self.frame = None
        self._admit = lambda _size: False

    @property
    def missing(self) -> int:
        """The number of bytes missing from the incomplete frame; 0 between frames."""
        return 0 if self.frame is None else self._size - self.filled

    def tail(self) -> memoryview:
        """Return a buffer within the incomplete frame to receive into. Call `tail_filled` afterwards."""
        assert self.frame is not None
        if self.filled == len(self.frame):
            self._grow(self.filled + 1)
        return memoryview(self.frame)[self.filled :]

    def tail_filled(self, count: int, out: list[bytearray]) -> None:
        """Record that `count` bytes were received into `tail()`, and append the frame to `out` if it is complete."""
        frame = self.frame
        assert frame is not None
        self.filled += count
        if self.filled == self._size:
            self.frame = None
            out.append(frame)

    def _grow(self, min_size: int) -> None:
        """Grow the buffer to at least `min_size` bytes: twice its size, but no more than the frame."""
        frame = self.frame
        assert frame is not None
        more = bytes(min(max(min_size, 2 * len(frame)), self._size) - len(frame))
        try:
            frame.extend(more)
        except BufferError:  # a view returned by `tail` is still alive
            self.frame = frame + more

    def cut(self, data: memoryview, end: int, out: list[bytearray]) -> int:
        """Split ``data[:end]`` into frames, append the complete ones to `out`, and return the bytes consumed.

        The remainder is shorter than a length prefix, or starts with a frame that was not admitted. Raises
        `FrameError` for an invalid length.
        """
        at = 0
        if self.frame is not None:
            at = min(self._size - self.filled, end)
            if self.filled + at > len(self.frame):
                self._grow(self.filled + at)
            # Through a view: assignment to a slice of a bytearray first copies the source.
            memoryview(self.frame)[self.filled : self.filled + at] = data[:at]
            self.tail_filled(at, out)
        while end - at >= 4:
            size = buffers.read_i32(data, at)
            if size < FRAME_BYTES_MIN or size > self._limit_bytes:
                raise FrameError(size, bytes(data[at : at + 4]), self._limit_bytes)
            if not self._admit(size):
                return at
            body = at + 4
            if body + size <= end:
                at = body + size
                out.append(buffers.copy(data, body, at))
            else:
                self.filled = end - body
                self._size = size
                frame = allocation.uninitialized(max(min(size, self._preallocated_bytes_max), self.filled))
                memoryview(frame)[: self.filled] = data[body:end]
                self.frame = frame
                return end
        return at
