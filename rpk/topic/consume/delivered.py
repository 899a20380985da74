"""Holds back a group's offsets while the reader of stdout may still close the pipe without reading their records."""

import time
from collections import deque
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from rpk.client.kafka.model import TopicPartition
    from rpk.client.records.leader_epochs import Position
    from rpk.topic.record_streams import OutputStream

READER_IDLE_MAX_S = 300.0
"""How long a reader may take nothing, once the read has ended."""
_CHECK_MIN_S = 0.001
_CHECK_MAX_S = 0.1


class DeliveredOffsets:
    """The next position of each partition. Output other than a pipe counts as read once it is written."""

    def __init__(self, output: OutputStream) -> None:
        self._output = output
        self.written: dict[TopicPartition, Position] = {}
        self._read: dict[TopicPartition, Position] = {}
        self._unread: deque[tuple[int, dict[TopicPartition, Position]]] = deque()
        """Offsets, each with the byte position at which their records end. The pipe's capacity bounds them."""
        self._position = 0
        """The furthest known byte position of the reader."""
        self._idle_since_s: float | None = None

    def start(self, key: TopicPartition, start: Position) -> None:
        """Set the offset at which a partition begins, which depends on no output."""
        self.written[key] = self._read[key] = start

    def advance(self, offsets: dict[TopicPartition, Position]) -> None:
        """Note that all records before these offsets have been written or filtered out."""
        self.written |= offsets
        position = self._output.piped_bytes
        self._idle_since_s = None
        if self._unread and self._unread[-1][0] == position:
            self._unread[-1][1].update(offsets)
        else:
            self._unread.append((position, offsets))

    def rewind(self, key: TopicPartition, end: Position) -> None:
        """Limit a partition's offsets to the end of its truncated log."""
        for offsets in (self.written, self._read, *(each for _, each in self._unread)):
            if key in offsets and offsets[key].offset > end.offset:
                offsets[key] = end

    def forget(self, keys: Iterable[TopicPartition]) -> None:
        """Drop partitions that are no longer assigned."""
        for key in keys:
            for offsets in (self.written, self._read, *(each for _, each in self._unread)):
                offsets.pop(key, None)

    def read(self) -> dict[TopicPartition, Position]:
        """Return the offsets that may be committed."""
        position = self._output.read_bytes()
        if position > self._position:
            self._position, self._idle_since_s = position, None
        while self._unread and self._unread[0][0] <= position:
            self._read |= self._unread.popleft()[1]
        return self._read

    def idle_s(self) -> float:
        """Return how long the reader has left offsets held back without reading. The first call starts that time."""
        if not self.unread():
            return 0.0
        if self._idle_since_s is None:
            self._idle_since_s = time.monotonic()
        return time.monotonic() - self._idle_since_s

    def unread(self) -> set[TopicPartition]:
        """Return the assigned partitions whose offsets are held back."""
        read = self.read()
        return {key for key, position in self.written.items() if read.get(key) != position}

    def wait_for_reader(self) -> Iterator[None]:
        """Wait until no offsets are held back or the reader has exited, and yield regularly.

        The kernel has no event for an empty pipe, so this checks at growing intervals.
        """
        wait_s = _CHECK_MIN_S
        while self.unread() and self._output.has_reader(wait_s):
            wait_s = min(2 * wait_s, _CHECK_MAX_S)
            yield
