"""Records with fields that librdkafka does not expose: the batch's producer and attributes, and the
partition's watermarks.
"""

from dataclasses import dataclass
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from rpk.client.records.batches import BatchHeader, Fields
    from rpk.out.records.view import Headers


@dataclass(frozen=True, slots=True, kw_only=True)
class Watermarks:
    """A partition's offsets at the time of a fetch."""

    log_start: int
    last_stable: int
    high: int


class RecordFields:
    """The accessors of librdkafka's messages, for records that did not pass through it. Subclasses set the fields."""

    __slots__ = ("_headers", "_key", "_offset", "_partition", "_topic", "_value")
    _topic: str
    _partition: int
    _offset: int
    _key: bytes | None
    _value: bytes | None
    _headers: Headers | None

    def topic(self) -> str:
        return self._topic

    def partition(self) -> int:
        return self._partition

    def offset(self) -> int:
        """Return the offset, or -1 if unknown."""
        return self._offset

    def key(self) -> bytes | None:
        return self._key

    def value(self) -> bytes | None:
        return self._value

    def headers(self) -> Headers | None:
        return self._headers


class BatchRecord(RecordFields):
    """A record with its batch header and its partition's watermarks."""

    __slots__ = ("_batch", "_timestamp", "_watermarks")

    def __init__(
        self,
        topic: str,
        partition: int,
        batch: BatchHeader,
        watermarks: Watermarks,
        fields: Fields,
    ) -> None:
        self._topic = topic
        self._partition = partition
        self._batch = batch
        self._watermarks = watermarks
        self._offset, self._timestamp, self._key, self._value, self._headers = fields

    def timestamp(self) -> tuple[int, int]:
        """Return the timestamp type (1: create time, 2: log append time) and the timestamp in milliseconds."""
        return (2 if self._batch.attributes & 8 else 1, self._timestamp)

    def leader_epoch(self) -> int:
        return self._batch.leader_epoch

    def attributes(self) -> int:
        return self._batch.attributes

    def producer_id(self) -> int:
        """Return the producer id, or -1 without one."""
        return self._batch.producer_id

    def producer_epoch(self) -> int:
        """Return the producer epoch, or -1 without one."""
        return self._batch.producer_epoch

    def log_start(self) -> int:
        return self._watermarks.log_start

    def last_stable(self) -> int:
        return self._watermarks.last_stable

    def high_watermark(self) -> int:
        return self._watermarks.high
