"""The interfaces that the runtime uses: the log of one partition, and its internal topic."""

from collections.abc import AsyncIterator, Callable, Sequence
from typing import Protocol


class RecordLog(Protocol):
    """The log of one partition of an internal topic, on the broker that leads it."""

    @property
    def leader_epoch(self) -> int:
        """The leader epoch (the Raft term), which is higher than that of every earlier leader."""
        ...

    def start_append(
        self, records: Sequence[tuple[bytes | None, bytes | None]], done: Callable[[Exception | None], None]
    ) -> None:
        """Append (key, value) records atomically, and call `done` once, possibly before returning.

        It gets None if the records are committed, and otherwise an `OperatingError`, with the Kafka error in
        `code` if there is one.
        """
        ...

    def replay(self) -> AsyncIterator[list[tuple[int, bytes | None, bytes | None, int]]]:
        """Yield every retained record in order and batch by batch, as (offset, key, value, timestamp in ms)."""
        ...


class InternalTopic(Protocol):
    """The internal topic in which a coordinator stores its state."""

    @property
    def name(self) -> str: ...

    def partition_count(self) -> int | None:
        """Return the number of partitions, or None if the topic does not exist yet."""
        ...

    async def create(self) -> int:
        """Create the topic if necessary, and return its partition count. Raises `OperatingError`."""
        ...

    def open(self, partition: int) -> RecordLog | None:
        """Return the log of a partition, or None if this broker does not lead it."""
        ...

    def on_leadership(self, listener: Callable[[int], None]) -> None:
        """Call `listener` with a partition number whenever this broker gains or loses its leadership."""
        ...
