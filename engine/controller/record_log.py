"""The interface to the controller log, as records; `local_partitions` implements it over Raft group 0."""

from collections.abc import Callable, Iterator, Sequence
from typing import Protocol


class RecordLog(Protocol):
    """An ordered, durable log of (key, value) records that one broker at a time may append to."""

    on_change: Callable[[], None] | None
    """Called when the commit offset or the leader changed; set by the controller."""

    @property
    def start(self) -> int:
        """Offset of the first record."""
        ...

    @property
    def committed(self) -> int:
        """The high watermark: all records below it are committed and on this broker."""
        ...

    @property
    def end(self) -> int:
        """The log end offset: after the last record on this broker, committed or not."""
        ...

    @property
    def leading(self) -> bool:
        """Whether this broker may append."""
        ...

    @property
    def leader(self) -> int:
        """Node id of the leader; -1 while it is not known."""
        ...

    async def append(self, records: Sequence[tuple[bytes | None, bytes | None]]) -> int:
        """Append `records` atomically, wait for the commit, and return the offset of the last.

        Raises an `OperatingError` if they are not known to be committed.
        """
        ...

    async def read_index(self) -> int | None:
        """Return the committed offset once a majority has confirmed that this broker leads, or None if it does not.

        Nothing is written. The caller sets the deadline.
        """
        ...

    def read(self, offset: int) -> Iterator[tuple[int, bytes | None, bytes | None, int]]:
        """Yield (offset, key, value, timestamp in ms) for every committed record from `offset` on."""
        ...

    async def trim_prefix(self, offset: int) -> None:
        """Delete the records below `offset`, durably, on this broker."""
        ...
