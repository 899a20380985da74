"""Decides which records of a log may be removed, from the positions of everything that still needs them (ADR 71)."""

import logging
from collections.abc import Callable, Mapping
from enum import Enum, Flag, auto

from engine.base.clock import Clock
from engine.base.conditions import Kind
from engine.storage.log import Log

logger = logging.getLogger(__name__)

TABLE_WAIT_S_MAX = 7 * 24 * 3600.0
"""A table that stays behind at one offset for this long no longer holds records back."""

TABLE_OVERRUN = Kind(
    name="iceberg_wait_abandoned",
    area="iceberg",
    summary="records of {subject} were removed without waiting for its table, which may lack rows",
    fix="free the disk or repair the table, then compare the table's offsets as in docs/iceberg-tables.md",
    logger=logger,
    resource="topic",
    expires_s=24 * 3600.0,
)
TRANSFORM_OVERRUN = Kind(
    name="transform_wait_abandoned",
    area="transforms",
    summary="records of {subject} were removed without waiting for a transform, whose output may lack them",
    fix="free the disk; rpk transform list then shows whether the transform has stopped at deleted records",
    logger=logger,
    resource="topic",
    expires_s=24 * 3600.0,
)


class Hold(Flag):
    """A component that still needs the records at and after its position."""

    NONE = 0
    RAFT = auto()
    TRANSACTIONS = auto()
    UPLOAD = auto()
    TABLE = auto()
    TRANSFORM = auto()


READERS = Hold.TABLE | Hold.TRANSFORM
"""The holds of the brokers' own readers. They can read from object storage, and yield to a full disk."""
_OVERRUNS = {Hold.TABLE: TABLE_OVERRUN, Hold.TRANSFORM: TRANSFORM_OVERRUN}


class Removal(Enum):
    """A way in which records leave a topic."""

    LOCAL_RETENTION = "retention"
    REMOTE_RETENTION = "retention in object storage"
    COMPACTION = "compaction"
    UNMOUNT = "an unmount"


_HOLDS = {
    # As in Apache Kafka, an open transaction does not delay retention.
    Removal.LOCAL_RETENTION: Hold.RAFT | Hold.UPLOAD | READERS,
    # The bucket needs only the latest value of each key.
    Removal.COMPACTION: Hold.RAFT | Hold.TRANSACTIONS | READERS,
    # These two act on uploaded records, which are committed and stable.
    Removal.REMOTE_RETENTION: READERS,
    Removal.UNMOUNT: Hold.TABLE,  # a transform's topics cannot be unmounted
}
_FREES_DISK = (Removal.LOCAL_RETENTION, Removal.COMPACTION)


def _holds(log: Log, removal: Removal) -> Hold:
    """Return the holds of a removal that apply with the log's config."""
    config, holds = log.config, _HOLDS[removal]
    if not (config.remote_write or (config.remote_read and log.has_archive)):
        holds &= ~Hold.UPLOAD
    if removal is Removal.LOCAL_RETENTION and config.remote_write and config.remote_read:
        holds &= ~READERS  # the records stay readable
    return holds if config.has_table else holds & ~Hold.TABLE


class RemovalLimits:
    """The limits of retention, compaction and unmounts for the logs of one storage. Loop thread only."""

    def __init__(self, clock: Clock, has_full_disk: Callable[[Log], bool]) -> None:
        """`has_full_disk` returns whether the disk of any replica of a log is full."""
        self._has_full_disk = has_full_disk
        self._clock = clock
        self._table_offsets: Mapping[int, int] = {}
        self._behind_since_s: dict[int, float] = {}
        """When each log was first seen with records beyond its table's present offset, by log ID."""
        self.transform_offset: Callable[[Log], int | None] = lambda _log: None
        """Returns the first offset that a transform of the log still needs, or None if it has no transform."""

    def set_table_offsets(self, offsets: Mapping[int, int]) -> None:
        """Set the offset up to which each log's table has its records, by log ID. An omitted log waits without limit."""
        self._behind_since_s = {
            log_id: since_s
            for log_id, since_s in self._behind_since_s.items()
            if offsets.get(log_id) == self._table_offsets[log_id]
        }
        self._table_offsets = offsets

    def removable_below(self, log: Log, removal: Removal, ignored: Hold = Hold.NONE) -> int:
        """Return the offset below which `removal` may act. `ignored` shows what the limit would be without a hold."""
        holds, limit = _holds(log, removal) & ~ignored, log.durable_offset
        if Hold.RAFT in holds and log.delete_limit is not None:
            limit = min(limit, log.delete_limit)
        if Hold.TRANSACTIONS in holds and log.transactions is not None:
            limit = min(limit, log.transactions.last_stable_offset)
        if Hold.UPLOAD in holds:
            limit = min(limit, log.archived_offset)
        for reader in holds & READERS:
            first = self._needed_from(log, reader)
            if first is not None and first < limit and not self._escape(log, removal, reader):
                limit = first
        return limit

    def report_overrun(self, log: Log, removal: Removal, end: int) -> None:
        """Raise a condition for each reader that may lack records below `end`. Call it just before they are removed."""
        for reader, kind in _OVERRUNS.items():
            if cause := self.overrun(log, removal, end, reader):
                kind.report(log.partition.topic, cause)

    def overrun(self, log: Log, removal: Removal, end: int, reader: Hold = Hold.TABLE) -> str:
        """Describe the records below `end` that `reader` may lack, or return an empty string."""
        first = self._needed_from(log, reader) if reader in _holds(log, removal) else None
        if first is None or first >= end:
            return ""
        _, index = log.partition
        reason = self._escape(log, removal, reader) or "it had already begun"
        return f"{removal.value} passed offsets {first} to {end - 1} of partition {index}, because {reason}"

    def _needed_from(self, log: Log, reader: Hold) -> int | None:
        """Return the first remaining offset that `reader` needs, or None if the log has no such reader."""
        offset = (
            self._table_offsets.get(log.log_id, 0) if reader is Hold.TABLE else self.transform_offset(log)
        )
        return None if offset is None else max(offset, log.bounds.deleted_below)

    def _escape(self, log: Log, removal: Removal, reader: Hold) -> str:
        """Return why a reader that is behind is not awaited, or an empty string."""
        if removal in _FREES_DISK and self._has_full_disk(log):
            return "a replica's disk is full"
        # A transform has no such limit: a week after it stopped, the default retention would just begin to wait.
        if reader is Hold.TABLE and log.log_id in self._table_offsets:
            now_s = self._clock.monotonic()
            if now_s > self._behind_since_s.setdefault(log.log_id, now_s) + TABLE_WAIT_S_MAX:
                return "the table has made no progress for a week"
        return ""
