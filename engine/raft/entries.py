"""The entries of a Raft log: runs of record batches, and marks that take no Kafka offset (ADR 6).

A **run** represents one or more whole record batches of one term; the core never sees their bytes. A **mark**
is a control entry that starts a term, changes the members or trims the log. It precedes the data at its offset:

    offset    0          10         10         25
    log       [T1] data  data       [T2] [C]   data        T: term mark, C: configuration mark
    marks     0  1       1          1    2 3   3

A **position** replaces Raft's log index. It lies between two entries, and is the pair (offset of the next
data, number of marks before it). Both parts only grow along a log, so positions are ordered as pairs. Two logs
with the same term at the same position are equal up to it, because a term has one leader, starts with its
term mark, and advances the position with each entry.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import NamedTuple

from engine.raft.membership import Configuration


@dataclass(order=True, unsafe_hash=True)
class Position:
    """A position in a log: before the data at `offset` and after the first `marks` marks. Treated as immutable."""

    offset: int
    marks: int

    def __iter__(self) -> Iterator[int]:
        return iter((self.offset, self.marks))

    def __str__(self) -> str:
        return f"{self.offset}+{self.marks}"


class Mark(NamedTuple):
    """A control entry that takes no offset. It changes the members if it has a `configuration`, deletes records if
    it has a `trim_offset`, and otherwise starts its term.
    """

    term: int
    ordinal: int
    """The mark's index among the group's marks, from 0."""
    offset: int
    """The offset of the data that follows the mark."""
    configuration: Configuration | None = None
    trim_offset: int = 0
    """The records below this offset are deleted."""

    @property
    def before(self) -> Position:
        return Position(self.offset, self.ordinal)

    @property
    def after(self) -> Position:
        return Position(self.offset, self.ordinal + 1)


@dataclass(unsafe_hash=True)
class Run:
    """Consecutive whole batches of one term, covering the offsets [base_offset, next_offset). Treated as immutable.

    After compaction the first batch may start later than `base_offset`, and there may be gaps inside.
    """

    base_offset: int
    next_offset: int
    term: int
    bytes: int
    """Total size of the batches."""


def new_position(offset: int, marks: int) -> Position:
    """Return a `Position`. When compiled, this avoids the boxing of a constructor call."""
    position = Position.__new__(Position)
    position.offset = offset
    position.marks = marks
    return position


def new_run(base_offset: int, next_offset: int, term: int, size: int) -> Run:
    """Return a `Run`; see `new_position`."""
    run = Run.__new__(Run)
    run.base_offset = base_offset
    run.next_offset = next_offset
    run.term = term
    run.bytes = size
    return run


ORIGIN = Position(0, 0)
"""The position at which a new group's log starts."""
