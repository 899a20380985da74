"""One broker's leaderships as a versioned feed, which any broker that has a copy can pass on. Pure.

The origin numbers its changes. A copy keeps these numbers, so a reader can continue from its version with any source.
"""

from collections.abc import Iterable, Iterator, Set
from itertools import takewhile

from engine.controller.leaders import Leader

PAGE_SIZE = 2_000
"""A page ends at the first version that brings it to this many leaderships."""

Change = tuple[int, Leader]
"""A log id, and what the origin announced for it."""


class LeadershipFeed:
    """The latest announcement of one broker process for each partition."""

    def __init__(self, incarnation: int = -1) -> None:
        self.incarnation = incarnation
        """Identifies the origin's process. Versions start at 0 in each."""
        self.version = 0
        self._entries: dict[int, tuple[int, Leader]] = {}
        """Version and announcement by log id, in the order of versions."""

    def __iter__(self) -> Iterator[int]:
        return iter(self._entries)

    def get(self, log_id: int) -> Leader | None:
        """Return the latest announcement for a partition, or None."""
        entry = self._entries.get(log_id)
        return None if entry is None else entry[1]

    def append(self, changes: Iterable[Change], version: int) -> None:
        """Add the changes that lead from the current version to `version`."""
        self.version = version
        for log_id, leader in changes:
            self._entries.pop(log_id, None)
            self._entries[log_id] = (version, leader)

    def forget(self, log_ids: Set[int]) -> None:
        """Drop these partitions without telling readers."""
        for log_id in self._entries.keys() & log_ids:
            del self._entries[log_id]

    def page(self, since: int) -> tuple[list[Change], int]:
        """Return the oldest changes after version `since`, and the version that they lead to."""
        newer = list(takewhile(lambda item: item[1][0] > since, reversed(self._entries.items())))
        changes: list[Change] = []
        upto = since
        for log_id, (version, leader) in reversed(newer):
            if len(changes) >= PAGE_SIZE and version > upto:
                return changes, upto
            changes.append((log_id, leader))
            upto = version
        return changes, self.version
