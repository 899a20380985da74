"""The record interface that formatters use.

It matches the accessor methods of a client library's message, so records are not copied between a fetch and
stdout.
"""

from collections.abc import Callable, Sequence
from operator import methodcaller
from typing import Protocol

Headers = Sequence[tuple[str, bytes | None]]
Render = Callable[[Sequence["RecordView"]], bytes]


class RecordView(Protocol):
    """A consumed record or a delivery report."""

    def topic(self) -> str | None:
        """Return the topic name."""

    def partition(self) -> int | None:
        """Return the partition number."""

    def offset(self) -> int | None:
        """Return the offset in the partition."""

    def key(self) -> bytes | None:
        """Return the key, or None when null."""

    def value(self) -> bytes | None:
        """Return the value, or None when null (a tombstone)."""

    def headers(self) -> Headers | None:
        """Return the headers in their order, duplicates kept."""

    def timestamp(self) -> tuple[int, int]:
        """Return the timestamp type (0 none, 1 create time, 2 log append time) and milliseconds since the epoch."""

    def leader_epoch(self) -> int | None:
        """Return the epoch of the leader that wrote the batch, or None where unknown."""


headers_of: Callable[[RecordView], Headers | None] = methodcaller("headers")
"""Calls `record.headers()`. For a name that is not UTF-8, librdkafka's client returns with its exception pending, which
a direct call stops noticing once the interpreter has specialized it."""


class BatchView(RecordView, Protocol):
    """A record with batch-level fields, needed only by layouts that print them."""

    def attributes(self) -> int:
        """Return the attribute bits of the batch (bits 0-2 codec, 3 timestamp type, 4 transactional, 5 control); -1 for
        none.
        """

    def producer_id(self) -> int:
        """Return the producer id, or -1 for none."""

    def producer_epoch(self) -> int:
        """Return the producer epoch, or -1 for none."""

    def log_start(self) -> int | None:
        """Return the first offset of the partition when fetched, or None outside a fetch."""

    def last_stable(self) -> int | None:
        """Return the last stable offset of the partition when fetched, or None outside a fetch."""

    def high_watermark(self) -> int | None:
        """Return the high watermark of the partition when fetched, or None outside a fetch."""


class RecordProxy:
    """A base for wrappers that override some fields of a record. The common accessors are bound once, for speed."""

    __slots__ = ("_record", "key", "leader_epoch", "offset", "partition", "timestamp", "topic")

    def __init__(self, record: RecordView) -> None:
        self._record = record
        self.topic = record.topic
        self.partition = record.partition
        self.offset = record.offset
        self.key = record.key
        self.timestamp = record.timestamp
        self.leader_epoch = record.leader_epoch
