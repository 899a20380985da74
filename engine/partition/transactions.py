"""The open, ended and aborted transactions of one partition. Uses no clock and no I/O.

A transaction starts with its first batch and ends with its marker. The last stable offset passes it only once
the marker is committed, because a new leader may lack an uncommitted marker. Until then the transaction is
*undecided*, and truncating the marker reopens it. The state thus stays correct across elections without
rereading the log. `AbortedTransactions` lists the aborted ones for consumers.

Snapshot layout, big-endian: open count u32, then ``producer_id i64, first_offset i64`` each; ended count u32,
then ``producer_id, first_offset, marker_offset i64, aborted u8``; aborted count u32, then four columns of
i64.
"""

import struct
import sys
from array import array
from bisect import bisect_left
from collections import deque
from collections.abc import KeysView
from typing import NamedTuple

_COUNT = struct.Struct(">I")
_OPEN = struct.Struct(">qq")
_ENDED = struct.Struct(">qqqB")


_UNKNOWN = -1
"""The placeholder producer id for records that cannot be read."""


class AbortedTransaction(NamedTuple):
    """An aborted transaction, as reported to consumers and compaction."""

    producer_id: int
    first_offset: int
    marker_offset: int


class _Ended(NamedTuple):
    producer_id: int
    first_offset: int
    marker_offset: int
    aborted: bool


class AbortedTransactions:
    """The index of aborted transactions, ordered by marker offset, at 32 bytes per entry."""

    __slots__ = ("_firsts", "_markers", "_producers", "_undecided")

    def __init__(self) -> None:
        self._producers = array("q")
        self._firsts = array("q")
        self._markers = array("q")
        self._undecided = array("q")
        """For each entry, a lower bound on the first offset of all transactions with later markers."""

    def __len__(self) -> int:
        return len(self._markers)

    def add(self, transaction: AbortedTransaction, undecided: int) -> None:
        """Append an entry with the latest marker. Transactions with later markers start at or after `undecided`."""
        self._producers.append(transaction.producer_id)
        self._firsts.append(transaction.first_offset)
        self._markers.append(transaction.marker_offset)
        self._undecided.append(undecided)

    def between(self, start: int, end: int) -> list[AbortedTransaction]:
        """Return the transactions that overlap [start, end), ordered by first offset."""
        overlapping = []
        for at in range(bisect_left(self._markers, start), len(self._markers)):
            if self._firsts[at] < end:
                overlapping.append(
                    AbortedTransaction(self._producers[at], self._firsts[at], self._markers[at])
                )
            if self._undecided[at] >= end:
                break
        overlapping.sort(key=lambda aborted: aborted.first_offset)
        return overlapping

    def forget_below(self, offset: int) -> None:
        count = bisect_left(self._markers, offset)
        if count:
            for column in self._columns():
                del column[:count]

    def take_from(self, offset: int) -> list[AbortedTransaction]:
        """Remove and return the entries whose markers are at or after `offset`."""
        at = bisect_left(self._markers, offset)
        taken = list(
            map(AbortedTransaction, self._producers[at:], self._firsts[at:], self._markers[at:], strict=False)
        )
        for column in self._columns():
            del column[at:]
        return taken

    def _columns(self) -> tuple[array[int], ...]:
        return self._producers, self._firsts, self._markers, self._undecided

    def to_bytes(self) -> bytes:
        return _COUNT.pack(len(self)) + b"".join(_big_endian(column).tobytes() for column in self._columns())

    def read(self, data: memoryview, at: int) -> int:
        """Load the output of `to_bytes` from position `at` and return its end position. Raises `struct.error`."""
        (count,) = _COUNT.unpack_from(data, at)
        at += _COUNT.size
        if len(data) - at < count * 32:
            raise struct.error("the list of aborted transactions is truncated")
        for column in self._columns():
            column.frombytes(data[at : at + count * 8])
            if sys.byteorder == "little":
                column.byteswap()
            at += count * 8
        return at


def _big_endian(column: array[int]) -> array[int]:
    if sys.byteorder == "little":
        column = column[:]
        column.byteswap()
    return column


class Transactions:
    """The open, undecided and aborted transactions of a partition, updated with each batch in log order."""

    __slots__ = ("_ended", "_open", "_undecided", "aborted")

    def __init__(self) -> None:
        self._open: dict[int, int] = {}
        self._undecided: dict[int, None] = {}
        self._ended: deque[_Ended] = deque()
        self.aborted = AbortedTransactions()

    def __len__(self) -> int:
        """Return the number of open transactions."""
        return len(self._open)

    def first_offset(self, producer_id: int) -> int:
        """Return the first offset of the producer's open transaction, or -1 if it has none."""
        return self._open.get(producer_id, -1)

    @property
    def producers(self) -> KeysView[int]:
        """A live view of the ids of producers with an open transaction."""
        return self._open.keys()

    def began(self, producer_id: int, offset: int) -> None:
        """Record a non-empty transactional batch at `offset`. The producer's first one opens the transaction."""
        if producer_id not in self._open:
            self._open[producer_id] = offset
            self._undecided[offset] = None

    def unreadable(self, offset: int) -> None:
        """Hold the last stable offset at damaged `offset`, where a transaction that is still open may have started."""
        self.began(_UNKNOWN, offset)
        self._sort()

    @property
    def has_unreadable(self) -> bool:
        """Whether the last stable offset is held back because part of the log was corrupt when it was replayed."""
        return _UNKNOWN in self._open

    def ended(self, producer_id: int, marker_offset: int, *, aborted: bool) -> None:
        """Record the producer's marker. It has no effect if no transaction is open."""
        first = self._open.pop(producer_id, -1)
        if first >= 0:
            self._ended.append(_Ended(producer_id, first, marker_offset, aborted))

    def committed(self, high_watermark: int) -> None:
        """Mark the transactions whose markers are below `high_watermark` as decided."""
        ended = self._ended
        while ended and ended[0].marker_offset < high_watermark:
            producer_id, first, marker, aborted = ended.popleft()
            self._undecided.pop(first, None)
            if aborted:
                undecided = next(iter(self._undecided), marker + 1)
                self.aborted.add(AbortedTransaction(producer_id, first, marker), undecided)

    def stable_offset(self, high_watermark: int) -> int:
        """Return the first offset of the earliest undecided transaction, capped at the high watermark."""
        for first in self._undecided:
            return min(first, high_watermark)
        return high_watermark

    def truncate(self, end_offset: int) -> None:
        """Undo the batches and markers at or after `end_offset`.

        Committed ones, which only this disk lost, will be appended again. A transaction that they committed stays
        decided, since it hides no records.
        """
        ended = self._ended
        while ended and ended[-1].marker_offset >= end_offset:
            last = ended.pop()
            # Any transaction that the producer started after this marker is truncated too.
            self._open[last.producer_id] = last.first_offset
        for aborted in reversed(self.aborted.take_from(end_offset)):
            self._open[aborted.producer_id] = aborted.first_offset
            self._undecided[aborted.first_offset] = None
        self._open = {producer: first for producer, first in self._open.items() if first < end_offset}
        self._undecided = {first: None for first in sorted(self._undecided) if first < end_offset}

    def to_bytes(self) -> bytes:
        return b"".join(
            [
                _COUNT.pack(len(self._open)),
                *(_OPEN.pack(*entry) for entry in self._open.items()),
                _COUNT.pack(len(self._ended)),
                *(_ENDED.pack(*entry) for entry in self._ended),
                self.aborted.to_bytes(),
            ]
        )

    def before(self, offset: int) -> Transactions:
        """Return the transactions that were open at `offset` (at most the high watermark), for a log that
        starts there.
        """
        transactions = Transactions()
        for producer_id, first, marker, _ in self._ended:
            if first < offset <= marker:
                transactions.began(producer_id, first)
        for producer_id, first in self._open.items():
            if first < offset:
                transactions.began(producer_id, first)
        transactions._sort()
        return transactions

    @classmethod
    def read(cls, data: memoryview, at: int) -> tuple[Transactions, int]:
        """Decode the output of `to_bytes` at position `at`; return it with its end position. Raises `struct.error`."""
        transactions = cls()
        (count,) = _COUNT.unpack_from(data, at)
        at += _COUNT.size
        for _ in range(count):
            transactions.began(*_OPEN.unpack_from(data, at))
            at += _OPEN.size
        (count,) = _COUNT.unpack_from(data, at)
        at += _COUNT.size
        for _ in range(count):
            producer_id, first, marker, aborted = _ENDED.unpack_from(data, at)
            transactions._ended.append(_Ended(producer_id, first, marker, bool(aborted)))
            transactions._undecided[first] = None
            at += _ENDED.size
        transactions._sort()
        return transactions, transactions.aborted.read(data, at)

    def _sort(self) -> None:
        self._undecided = dict.fromkeys(sorted(self._undecided))
