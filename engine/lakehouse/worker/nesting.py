"""Limits how far a schema is expanded into columns. Anything beyond the limit is stored as JSON text.

Types that refer to each other can expand a schema of a few lines into millions of columns.
"""

import sys
from collections.abc import Callable, Hashable, Iterator
from dataclasses import dataclass, replace

DEPTH_MAX = 32
"""Maximum nesting depth of structs, lists and maps."""
COLUMNS_MAX = 10_000
"""A schema with more columns is expanded only to the deepest level that has at most `TRUNCATED_COLUMNS_MAX`."""
TRUNCATED_COLUMNS_MAX = 1_000


class _TooWide(Exception):
    """The expansion exceeded its column limit."""


@dataclass(frozen=True, slots=True)
class Nesting:
    """A position in the expansion of a schema."""

    levels_left: int
    _columns: Iterator[int]
    """The remaining column budget, one item per column, shared by all positions."""
    _types: frozenset[Hashable] = frozenset()

    def contains(self, name: Hashable) -> bool:
        """Return whether this position is inside the type `name`, which would make that type recursive."""
        return name in self._types

    def inside(self, name: Hashable) -> Nesting:
        """Return this position, marked as inside the type `name`."""
        return replace(self, _types=self._types | {name})

    def child(self) -> Nesting:
        """Return the position of a nested field, item or branch, consuming one column."""
        if next(self._columns, None) is None:
            raise _TooWide
        return replace(self, levels_left=self.levels_left - 1)


def expanded[T](columns: Callable[[Nesting], T]) -> T:
    """Return the result of `columns` for the deepest expansion within the limits. The top level is always expanded."""

    def attempt(levels: int, count: int) -> T | None:
        try:
            return columns(Nesting(levels, iter(range(count))))
        except _TooWide:
            return None

    if (full_expansion := attempt(DEPTH_MAX, COLUMNS_MAX)) is not None:
        return full_expansion
    deepest = columns(Nesting(1, iter(range(sys.maxsize))))
    for levels in range(2, DEPTH_MAX):
        if (deeper := attempt(levels, TRUNCATED_COLUMNS_MAX)) is None:
            break
        deepest = deeper
    return deepest
