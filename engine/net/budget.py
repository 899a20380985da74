"""The memory budget for the requests of all connections of a shard. While it is used up, connections are not read."""

from collections import deque
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Protocol

WAKE_BATCH = 16
SMALL_BYTES = 64 * 1024
"""Frames up to this size may use a reserve: large requests cannot block heartbeats, fetches and metadata."""
RESERVE_SHARE = 8
"""The reserve is 1/8 of the limit, in addition to it."""
LARGE_SHARE = 8
"""A frame is large if it exceeds 1/8 of the limit."""
# C numbers when compiled. The public names must stay Python objects, so that other modules can import them.
_SMALL_BYTES, _RESERVE_SHARE, _LARGE_SHARE = SMALL_BYTES, RESERVE_SHARE, LARGE_SHARE


class Waiter(Protocol):
    """A connection that is waiting for the memory budget."""

    def budget_freed(self) -> None:
        """Handle memory becoming available. Called once for each `MemoryBudget.wait`."""
        ...


class MemoryBudget:
    """Counts reserved bytes and wakes waiting connections in order. Loop thread only.

    The whole size of a frame is reserved when it starts to arrive, so that it can always be completed. To prevent slow senders of
    huge frames from blocking everyone else, incomplete large frames (`is_large`) count for at most half of the limit, and only
    one of them may exceed that half.
    """

    __slots__ = ("_waiters", "_waiting_responses", "incoming_bytes", "limit_bytes", "used_bytes")

    def __init__(self, limit_bytes: int) -> None:
        self.limit_bytes = limit_bytes
        self.used_bytes = 0
        """Reserved bytes, excluding `incoming_bytes`."""
        self.incoming_bytes = 0
        """Total size of the incomplete large frames."""
        self._waiters: deque[Waiter] = deque()
        self._waiting_responses: list[Callable[[object], bool]] = []

    def is_large(self, size: int) -> bool:
        """Whether a frame of `size` bytes is large; call `large_frame_done` when it is complete."""
        return size * _LARGE_SHARE > self.limit_bytes and size > _SMALL_BYTES

    def try_take(self, size: int) -> bool:
        """Reserve `size` bytes if they fit, or if nothing else is reserved, so that every valid frame is accepted eventually.

        Small frames may use the reserve.
        """
        if self.incoming_bytes or size * _LARGE_SHARE > self.limit_bytes:
            return self._try_take_with_large_frames(size)
        used = self.used_bytes
        limit = self.limit_bytes
        if size <= _SMALL_BYTES:
            limit += limit // _RESERVE_SHARE
        if used + size > limit and used:
            return False
        self.used_bytes = used + size
        return True

    def _try_take_with_large_frames(self, size: int) -> bool:
        used, incoming, limit = self.used_bytes, self.incoming_bytes, self.limit_bytes
        half = limit // 2
        if self.is_large(size):
            fits = used + min(incoming + size, half) <= limit and (not incoming or incoming + size <= half)
            if fits or not (used or incoming):
                self.incoming_bytes = incoming + size
                return True
            return False
        if size <= SMALL_BYTES:
            limit += limit // RESERVE_SHARE
        reserved = used + min(incoming, half)
        if reserved + size > limit and reserved:
            return False
        self.used_bytes = used + size
        return True

    def large_frame_done(self, size: int) -> None:
        """Record that a large frame was fully received or aborted. It counts in full until it is released."""
        self.incoming_bytes -= size
        self.used_bytes += size
        self._wake()

    def take(self, size: int) -> None:
        """Reserve `size` bytes even beyond the limit, for memory already in use such as a response."""
        self.used_bytes += size

    def release_bytes(self, size: int) -> None:
        """Release `size` bytes; when a quarter of the limit is free, wake some of the waiting connections.

        They either reserve memory, and release it later, or wait again, so the queue always makes progress.
        """
        self.used_bytes -= size
        if self._waiters:
            self._wake()

    def _wake(self) -> None:
        reserved = self.used_bytes + min(self.incoming_bytes, self.limit_bytes // 2)
        if reserved * 4 <= self.limit_bytes * 3:
            for _ in range(min(len(self._waiters), WAKE_BATCH)):
                self._waiters.popleft().budget_freed()

    def wait(self, waiter: Waiter) -> None:
        """Queue `waiter`; at most once for each connection, which bounds the queue."""
        self._waiters.append(waiter)

    def forget(self, waiter: Waiter) -> None:
        if waiter in self._waiters:
            self._waiters.remove(waiter)

    @contextmanager
    def waiting_to_respond(self, waits_for: Callable[[object], bool]) -> Iterator[None]:
        """Put memory pressure on the connections that a response `waits_for` to read earlier ones."""
        self._waiting_responses.append(waits_for)
        try:
            yield
        finally:
            self._waiting_responses.remove(waits_for)

    def needs_memory_of(self, connection: object) -> bool:
        """Whether a request or response is waiting for memory that closing `connection` would free."""
        return bool(self._waiters) or any(waits_for(connection) for waits_for in self._waiting_responses)

    @property
    def under_pressure(self) -> bool:
        """Whether any connection is waiting for memory."""
        return bool(self._waiters or self._waiting_responses)
