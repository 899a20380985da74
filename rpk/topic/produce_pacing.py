"""Paces the input of `rpk topic produce` by acknowledgements, so that no record waits long in the client. Pure."""

from collections import deque
from typing import NamedTuple

TARGET_S = 2.0
"""The intended time from reading a record to its acknowledgement; well below the socket timeout."""
INITIAL_BYTES = 64 << 10
WINDOW_BYTES_MIN, WINDOW_BYTES_MAX = 4 << 10, 32 << 20


class _Chunk(NamedTuple):
    last_record: int
    size_bytes: int
    ahead_bytes: int
    """The input in flight when the chunk was read, including the chunk."""
    read_s: float


class Pacer:
    """A window of unacknowledged input. It doubles with each round trip, up to what drains within `TARGET_S`."""

    def __init__(self) -> None:
        self._chunks: deque[_Chunk] = deque()
        self._bytes = 0
        self._window_bytes = INITIAL_BYTES
        self._resume_s = 0.0
        self.slowest_s = 0.0
        """The longest wait for an acknowledgement so far."""

    def sent(self, last_record: int, size_bytes: int, now_s: float) -> None:
        """Record a chunk of input, after which `last_record` records have been read."""
        self._bytes += size_bytes
        self._chunks.append(_Chunk(last_record, size_bytes, self._bytes, now_s))

    def completed(self, records: int, now_s: float) -> None:
        """Record that this many records have been acknowledged or have failed."""
        while self._chunks and self._chunks[0].last_record <= records:
            chunk = self._chunks.popleft()
            self._bytes -= chunk.size_bytes
            elapsed_s = max(now_s - chunk.read_s, 1e-6)
            self.slowest_s = max(self.slowest_s, elapsed_s)
            drained = int(chunk.ahead_bytes * TARGET_S / elapsed_s)
            self._window_bytes = max(
                min(self._window_bytes + chunk.size_bytes, drained, WINDOW_BYTES_MAX), WINDOW_BYTES_MIN
            )

    def throttled(self, delay_s: float, now_s: float) -> None:
        """Pause for a broker's throttle delay. A quota's burst allowance has inflated the window, so it is halved."""
        self._resume_s = max(self._resume_s, now_s + delay_s)
        if delay_s > TARGET_S:
            self._window_bytes = max(self._window_bytes // 2, WINDOW_BYTES_MIN)

    def allowed_bytes(self, now_s: float) -> int:
        """Return how much input may be read now; 0 rather than a small part of the window."""
        free = self._window_bytes - self._bytes
        return free if now_s >= self._resume_s and 8 * free >= self._window_bytes else 0

    def waited_s(self, now_s: float) -> float:
        """Return the age of the oldest unacknowledged input."""
        return now_s - self._chunks[0].read_s if self._chunks else TARGET_S
