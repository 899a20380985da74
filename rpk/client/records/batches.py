"""Validation and decoding of the record batches (magic 2) in a Fetch response. kafka-python reads their headers."""

from collections.abc import Iterator
from typing import Protocol

from kafka.record.default_records import DefaultRecordBatch

from rpk.client.net.broken_connection import WireError
from rpk.client.records.raw_records import HEADER, HEADER_BYTES, LENGTH_END, payload_fields, raw_records

Fields = tuple[int, int, bytes | None, bytes | None, list[tuple[str, bytes | None]]]
"""Offset, timestamp, key, value and headers."""
_MAGIC_AT = 16


class CorruptBatch(WireError):
    """A batch is corrupt."""


class BatchHeader(Protocol):
    """The attributes of kafka-python's `DefaultRecordBatch` that rpk uses."""

    base_offset: int
    last_offset: int
    leader_epoch: int
    attributes: int
    compression_type: int
    is_transactional: bool
    is_control_batch: bool
    timestamp_type: int
    first_timestamp: int
    max_timestamp: int
    producer_id: int
    producer_epoch: int
    records_count: int


def batches(data: bytes) -> Iterator[tuple[BatchHeader, bytes]]:
    """Yield the header and the compressed records of each complete batch. A truncated last batch is skipped.

    Raises CorruptBatch on reaching a corrupt batch, and WireError for an older message format.
    """
    view = memoryview(data)
    at = next_offset = 0
    while at + _MAGIC_AT < len(data):
        magic = data[at + _MAGIC_AT]
        if magic < 2:
            raise WireError(f"record batch format {magic} is not supported, only format 2")
        if at + HEADER_BYTES > len(data):
            return
        if magic != 2:
            raise CorruptBatch(f"the batch has the unknown format {magic}")
        end = at + LENGTH_END + HEADER.unpack_from(data, at)[1]
        if end < at + HEADER_BYTES:
            raise CorruptBatch("the batch is shorter than its header")
        if end > len(data):
            return
        batch = DefaultRecordBatch(view[at:end])
        if not batch.validate_crc():
            raise CorruptBatch("the batch does not match its CRC-32C checksum")
        if batch.base_offset < next_offset:  # the CRC does not cover the base offset
            raise CorruptBatch(f"the batch claims offset {batch.base_offset}, which is out of order")
        next_offset = batch.next_offset
        yield batch, data[at + HEADER_BYTES : end]
        at = end


def records(header: BatchHeader, body: bytes) -> list[Fields]:
    """Decode the records of a batch. Raises WireError."""
    return [(offset, time, *payload_fields(payload)) for offset, time, payload in raw_records(header, body)]
