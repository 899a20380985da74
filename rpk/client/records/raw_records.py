"""Moves records from batch to batch without decoding their keys, values and headers, so that no byte of them can change.

kafka-python's reader and builder cannot do that: both take header names as UTF-8 text, and neither takes an encoded payload.

record   length varint | attributes 1 | timestamp delta varlong | offset delta varint | payload
payload  key length varint, key | value length varint, value | header count varint, headers
"""

from typing import TYPE_CHECKING

from kafka.record.default_records import DefaultRecordBatchBuilder
from kafka.record.util import calc_crc32c, decode_varint, encode_varint

from rpk.client.net.broken_connection import WireError
from rpk.client.records.compression import GZIP, NONE, ZSTD, compress, decompress

if TYPE_CHECKING:
    import struct
    from collections.abc import Iterator, Sequence

    from rpk.client.records.batch_producer import ProducerFields
    from rpk.client.records.batches import BatchHeader

RawRecord = tuple[int, int, bytes]
"""Offset, timestamp and payload."""

HEADER: struct.Struct = DefaultRecordBatchBuilder.HEADER_STRUCT
HEADER_BYTES = HEADER.size
LENGTH_END: int = DefaultRecordBatchBuilder.AFTER_LEN_OFFSET
"""The position from which a batch's length field counts."""
_CRC_AT: int = DefaultRecordBatchBuilder.CRC_OFFSET
_FRAME_BYTES_MAX: int = DefaultRecordBatchBuilder.MAX_RECORD_OVERHEAD
"""The maximum size of a record without its payload."""


def raw_records(header: BatchHeader, body: bytes) -> Iterator[RawRecord]:
    """Yield the records of a batch, with the timestamps that a consumer sees. Raises WireError."""
    data = decompress(header.compression_type, body)
    append_time = header.max_timestamp if header.timestamp_type else None
    base_offset, base_timestamp, size, end = header.base_offset, header.first_timestamp, len(data), 0
    for _ in range(header.records_count):
        try:
            length, at = decode_varint(data, end)
            end = at + length
            time_delta, at = decode_varint(data, at + 1)
            offset_delta, at = decode_varint(data, at)
        except IndexError, ValueError:
            raise WireError("a record is truncated") from None
        if not at < end <= size:
            raise WireError("a record is truncated")
        yield (
            base_offset + offset_delta,
            base_timestamp + time_delta if append_time is None else append_time,
            data[at:end],
        )
    if end != size:
        raise WireError("the batch has data after its last record")


def encode_payload(
    key: bytes | None, value: bytes | None, headers: Sequence[tuple[str, bytes | None]]
) -> bytes:
    """Encode a key, a value and headers; the inverse of `payload_fields`."""
    payload = bytearray()

    def put(data: bytes | None) -> None:
        encode_varint(-1 if data is None else len(data), payload.append)
        payload.extend(data or b"")

    put(key)
    put(value)
    encode_varint(len(headers), payload.append)
    for name, data in headers:
        put(name.encode("utf-8", "surrogateescape"))
        put(data)
    return bytes(payload)


def payload_fields(payload: bytes) -> tuple[bytes | None, bytes | None, list[tuple[str, bytes | None]]]:
    """Decode the key, value and headers, with surrogate escapes in names that are not UTF-8. Raises WireError."""
    at = 0

    def take() -> bytes | None:
        nonlocal at
        size, start = decode_varint(payload, at)
        at = start + max(size, 0)
        if at > len(payload):
            raise IndexError(at)
        return None if size < 0 else payload[start:at]

    try:
        key, value = take(), take()
        count, at = decode_varint(payload, at)
        return (
            key,
            value,
            [((take() or b"").decode("utf-8", "surrogateescape"), take()) for _ in range(count)],
        )
    except IndexError, ValueError:
        raise WireError("a record is truncated") from None


def key_and_value(payload: bytes, limit: int) -> tuple[bytes, bytes]:
    """Return the first `limit` bytes of the key and of the value; empty for null. Raises IndexError or
    ValueError if malformed.
    """
    size, at = decode_varint(payload, 0)
    size = max(size, 0)
    key = payload[at : at + min(size, limit)]
    size, at = decode_varint(payload, at + size)
    return key, payload[at : at + min(max(size, 0), limit)]


def split(records: Sequence[RawRecord], batch_bytes: int) -> Iterator[Sequence[RawRecord]]:
    """Split records into runs that fit `batch_bytes` uncompressed. A larger record gets a run of its own."""
    first, size = 0, HEADER_BYTES
    for at, record in enumerate(records):
        needed = len(record[2]) + _FRAME_BYTES_MAX
        if size + needed > batch_bytes and at > first:
            yield records[first:at]
            first, size = at, HEADER_BYTES
        size += needed
    if records:
        yield records[first:]


def build_batch(
    records: Sequence[RawRecord], producer_fields: ProducerFields, codec: int, bytes_max: int
) -> bytes:
    """Encode a batch, compressed with `codec` if that helps, and with a stronger codec if it exceeds
    `bytes_max`.

    The result may still exceed `bytes_max`.
    """
    base_timestamp = records[0][1]
    encoded = bytearray()
    for at, (_, timestamp, payload) in enumerate(records):
        frame = bytearray(1)  # attributes
        encode_varint(timestamp - base_timestamp, frame.append)
        encode_varint(at, frame.append)
        encode_varint(len(frame) + len(payload), encoded.append)
        encoded += frame
        encoded += payload
    plain = bytes(encoded)
    used, body = NONE, plain
    for candidate in dict.fromkeys((codec, GZIP, ZSTD)):
        packed = compress(candidate, plain)
        if len(packed) < len(body):
            used, body = candidate, packed
        if HEADER_BYTES + len(body) <= bytes_max:
            break
    length, count = HEADER_BYTES - LENGTH_END + len(body), len(records)
    max_timestamp = max(record[1] for record in records)
    header = HEADER.pack(
        0, length, -1, 2, 0, used, count - 1, base_timestamp, max_timestamp, *producer_fields, count
    )
    checked = header[_CRC_AT + 4 :] + body
    crc: int = calc_crc32c(checked)
    return header[:_CRC_AT] + crc.to_bytes(4, "big") + checked
