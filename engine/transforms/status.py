"""The processor states and per-transform counters reported in statuses and metrics."""

from enum import StrEnum
from typing import NamedTuple


class State(StrEnum):
    """The state of a transform on one partition, named as in Redpanda's Admin API."""

    RUNNING = "running"
    INACTIVE = "inactive"
    """Paused, or transforms are disabled."""
    ERRORED = "errored"
    UNKNOWN = "unknown"
    """The processor is starting, the partition has no leader, or the leader does not respond."""


class DeletedInput(NamedTuple):
    """Descriptions of the offsets that were deleted unread, and of the partitions that could not be checked."""

    gaps: list[str]
    unchecked: list[str]


class Counters:
    """The counters of one transform on this broker."""

    __slots__ = ("execution_errors", "failures", "read_bytes", "stopped", "write_bytes")

    def __init__(self) -> None:
        self.execution_errors = 0
        """Number of records on which the code failed."""
        self.failures = 0
        """Number of times that a processor stopped with an error."""
        self.stopped = 0
        """Number of processors currently waiting to retry."""
        self.read_bytes = 0
        self.write_bytes = 0
