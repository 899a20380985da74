"""Holds back a group's offsets while the reader of stdout may still close the pipe without reading their records."""

from __future__ import annotations

import time
from collections import deque
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from rpk.client.kafka.model import TopicPartition
    from rpk.topic.record_streams import OutputStream

READER_START_MAX_S = 10.0
"""How long a reader has to begin reading. One that has not may be waiting for this process to exit."""
READER_IDLE_MAX_S = 300.0
"""How long a reader that has begun may take nothing, once the read has ended."""
_CHECK_MIN_S = 0.001
_CHECK_MAX_S = 0.1


class DeliveredOffsets:
    """The next offset of each partition. Output other than a pipe counts as read once it is written."""

    def __init__(self, output: OutputStream) -> None:
        self._output = output
        self.written: dict[TopicPartition, int] = {}
        self._read: dict[TopicPartition, int] = {}
        self._unread: deque[tuple[int, dict[TopicPartition, int]]] = deque()
        """Offsets, each with the byte position at which their records end. The pipe's capacity bounds them."""
        self._position = 0
        """The furthest known byte position of the reader."""
        self._first_write_s: float | None = None
        self._idle_since_s: float | None = None

    def start(self, key: TopicPartition, offset: int) -> None:
        """Set the offset at which a partition begins, which depends on no output."""
        self.written[key] = self._read[key] = offset

    def advance(self, offsets: dict[TopicPartition, int]) -> None:
        """Note that all records before these offsets have been written or filtered out."""
        self.written |= offsets
        position = self._output.piped_bytes
        if position and self._first_write_s is None:
            self._first_write_s = time.monotonic()
        self._idle_since_s = None
        if self._unread and self._unread[-1][0] == position:
            self._unread[-1][1].update(offsets)
        else:
            self._unread.append((position, offsets))

    def rewind(self, key: TopicPartition, offset: int) -> None:
        """Limit a partition's offsets to the end of its truncated log."""
        for offsets in (self.written, self._read, *(each for _, each in self._unread)):
            if offsets.get(key, -1) > offset:
                offsets[key] = offset

    def forget(self, keys: Iterable[TopicPartition]) -> None:
        """Drop partitions that are no longer assigned."""
        for key in keys:
            for offsets in (self.written, self._read, *(each for _, each in self._unread)):
                offsets.pop(key, None)

    def read(self) -> dict[TopicPartition, int]:
        """Return the offsets that may be committed."""
        position = self._output.read_bytes()
        if position > self._position:
            self._position, self._idle_since_s = position, None
        while self._unread and self._unread[0][0] <= position:
            self._read |= self._unread.popleft()[1]
        return self._read

    def is_reader_overdue(self) -> bool:
        """Whether the reader's time is up. Call this only once the read has ended: the first call starts the idle time."""
        if not self.has_unread or self._first_write_s is None:
            return False
        now_s = time.monotonic()
        if not self._position:
            return now_s - self._first_write_s >= READER_START_MAX_S
        if self._idle_since_s is None:
            self._idle_since_s = now_s
        return now_s - self._idle_since_s >= READER_IDLE_MAX_S

    def release(self) -> bool:
        """Count everything written as read, unless the pipe is closed: a reader that is only slow will still get it.

        Return whether that released any offsets.
        """
        if not (self.has_unread and self._output.has_reader()):
            return False
        self._read |= self.written
        self._unread.clear()
        return True

    @property
    def has_unread(self) -> bool:
        """Whether offsets of assigned partitions are held back."""
        return self.read() != self.written

    def wait_for_reader(self) -> Iterator[None]:
        """Wait until no offsets are held back or the reader has exited, and yield regularly.

        The kernel has no event for an empty pipe, so this checks at growing intervals.
        """
        wait_s = _CHECK_MIN_S
        while self.has_unread and self._output.has_reader(wait_s):
            wait_s = min(2 * wait_s, _CHECK_MAX_S)
            yield
