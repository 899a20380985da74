"""Holds back a group's offsets until the reader of stdout has taken their records out of the pipe."""

from __future__ import annotations

import time
from collections import deque
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from rpk.client.kafka.model import TopicPartition
    from rpk.topic.record_streams import OutputStream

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

    def start(self, key: TopicPartition, offset: int) -> None:
        """Set the offset at which a partition begins, which depends on no output."""
        self.written[key] = self._read[key] = offset

    def advance(self, offsets: dict[TopicPartition, int]) -> None:
        """Note that all records before these offsets have been written or filtered out."""
        self.written |= offsets
        position = self._output.piped_bytes
        if self._unread and self._unread[-1][0] == position:
            self._unread[-1][1].update(offsets)
        else:
            self._unread.append((position, offsets))

    def forget(self, keys: Iterable[TopicPartition]) -> None:
        """Drop partitions that are no longer assigned."""
        for key in keys:
            for offsets in (self.written, self._read, *(each for _, each in self._unread)):
                offsets.pop(key, None)

    def read(self) -> dict[TopicPartition, int]:
        """Return the offsets that may be committed."""
        position = self._output.read_bytes()
        while self._unread and self._unread[0][0] <= position:
            self._read |= self._unread.popleft()[1]
        return self._read

    @property
    def has_unread(self) -> bool:
        """Whether records of assigned partitions are still in the pipe."""
        return self.read() != self.written

    def wait_for_reader(self) -> Iterator[float]:
        """Wait until the reader has taken all records or exited, and yield regularly how long it has not read.

        The kernel has no event for an empty pipe, so this checks at growing intervals.
        """
        wait_s, position, advanced_s = _CHECK_MIN_S, 0, time.monotonic()
        while self.has_unread and self._output.has_reader(wait_s):
            wait_s = min(2 * wait_s, _CHECK_MAX_S)
            if (current := self._output.read_bytes()) > position:
                position, advanced_s = current, time.monotonic()
            yield time.monotonic() - advanced_s
