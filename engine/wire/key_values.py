"""Fast reading and building of key-value batches for the broker's state machines, without creating `Record`
objects.

See `records` for the record layout.
"""

import struct
from collections.abc import Sequence

# Import modules, not names: when compiled, their .pxd files bind the same calls to C.
import engine.wire.buffers as buffers
import engine.wire.checksum as checksum
import engine.wire.varint as varint
import engine.wire.walk as walk
from engine.wire.batch_header import (
    ATTRIBUTES_AT,
    CODEC_MASK,
    CRC_AT,
    HEADER_BYTES,
    LOG_APPEND_TIME,
    LOG_OVERHEAD_BYTES,
    MAGIC,
    BatchHeader,
    Buffer,
)
from engine.wire.records import iter_records

Entry = tuple[int, bytes | None, bytes | None, int]
"""Offset, key, value, timestamp in ms."""

_HEADER = struct.Struct(">qiibIhiqqqhii")


def read_entries(header: BatchHeader, batch: Buffer) -> list[Entry]:
    """Return the records of a complete batch. Raises `DecodeError` if any is malformed. The CRC is not checked."""
    body = bytes(batch)
    count = header.record_count
    if not header.attributes & (CODEC_MASK | LOG_APPEND_TIME) and count >= 0:
        status, at, _, last_delta, _, _ = walk.walk(body, HEADER_BYTES, 0, -1, count, 0, 0, 0)
        if status == walk.DONE and at == len(body) and last_delta <= header.last_offset_delta:
            return _read_checked(body, count, header.base_offset, header.base_timestamp)
    return [(record.offset, record.key, record.value, record.timestamp) for record in iter_records(body)]


def _read_checked(body: bytes, count: int, base_offset: int, base_timestamp: int) -> list[Entry]:
    raw = body  # typed in the .pxd
    entries: list[Entry] = []
    end = HEADER_BYTES
    for _ in range(count):
        length, at = varint.read_varint(raw, end)
        end = at + length
        time_delta, at = varint.read_varlong(raw, at + 1)
        offset_delta, at = varint.read_varint(raw, at)
        key = value = None
        length, at = varint.read_varint(raw, at)
        if length >= 0:
            key = body[at : at + length]
            at += length
        length, at = varint.read_varint(raw, at)
        if length >= 0:
            value = body[at : at + length]
        timestamp = base_timestamp + time_delta if time_delta else base_timestamp
        entries.append((base_offset + offset_delta, key, value, timestamp))
    return entries


def build_entries(records: Sequence[tuple[bytes | None, bytes | None]], timestamp_ms: int) -> bytearray:
    """Build the same batch as `records.build_batch` from at least one (key, value) pair."""
    if not records:
        raise ValueError("a batch has at least one record")
    size, count = HEADER_BYTES, 0
    for key, value in records:
        length = _record_length(count, key, value)
        size += _varint_bytes(length) + length
        count += 1
    batch = bytearray(size)
    length = size - LOG_OVERHEAD_BYTES
    _HEADER.pack_into(
        batch, 0, 0, length, -1, MAGIC, 0, 0, count - 1, timestamp_ms, timestamp_ms, -1, -1, -1, count
    )
    at = HEADER_BYTES
    for delta, (key, value) in enumerate(records):
        at = _write_varint(batch, at, _record_length(delta, key, value))
        at = _write_varint(batch, at + 2, delta)
        at = _write_field(batch, at, key)
        at = _write_field(batch, at, value) + 1
    buffers.write_u32(batch, CRC_AT, checksum.of_range(batch, ATTRIBUTES_AT, size, 0))
    return batch


def _record_length(offset_delta: int, key: bytes | None, value: bytes | None) -> int:
    # The attributes, the timestamp delta and the header count are one zero byte each.
    return 3 + _varint_bytes(offset_delta) + _field_bytes(key) + _field_bytes(value)


def _field_bytes(field: bytes | None) -> int:
    return 1 if field is None else _varint_bytes(len(field)) + len(field)


def _write_field(batch: bytearray, at: int, field: bytes | None) -> int:
    """Write a key or value with its length, and return the position after it."""
    if field is None:
        return _write_varint(batch, at, -1)
    return buffers.write_bytes(batch, _write_varint(batch, at, len(field)), field)


def _write_varint(batch: bytearray, at: int, value: int) -> int:
    """Write a length or delta, which must be at least -1, and return the position after it."""
    value = 1 if value < 0 else value << 1
    while value > 0x7F:
        batch[at] = value & 0x7F | 0x80
        value >>= 7
        at += 1
    batch[at] = value
    return at + 1


def _varint_bytes(value: int) -> int:
    """Return the varint size of a length or delta, which must be at least -1."""
    size = 1
    value >>= 6
    while value > 0:
        size += 1
        value >>= 7
    return size
