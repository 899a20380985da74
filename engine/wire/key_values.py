"""Fast reading and building of key-value batches for the broker's state machines, without creating `Record`
objects.

See `records` for the record layout.
"""

import struct
from collections.abc import Sequence

from crc32c import crc32c

# Import modules, not names: when compiled, their .pxd files bind the same calls to C.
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
_CRC = struct.Struct(">I")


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
    batch = bytearray(HEADER_BYTES)
    count = 0
    for key, value in records:
        key_bytes = -1 if key is None else len(key)
        value_bytes = -1 if value is None else len(value)
        # The attributes, the timestamp delta and the header count take one byte each.
        length = 3 + _varint_bytes(count) + _varint_bytes(key_bytes) + _varint_bytes(value_bytes)
        varint.write_varint(batch, length + max(key_bytes, 0) + max(value_bytes, 0))
        batch.append(0)
        batch.append(0)
        varint.write_varint(batch, count)
        varint.write_varint(batch, key_bytes)
        if key is not None:
            batch += key
        varint.write_varint(batch, value_bytes)
        if value is not None:
            batch += value
        batch.append(0)
        count += 1
    length = len(batch) - LOG_OVERHEAD_BYTES
    _HEADER.pack_into(
        batch, 0, 0, length, -1, MAGIC, 0, 0, count - 1, timestamp_ms, timestamp_ms, -1, -1, -1, count
    )
    _CRC.pack_into(batch, CRC_AT, crc32c(memoryview(batch)[ATTRIBUTES_AT:]))
    return batch


def _varint_bytes(value: int) -> int:
    """Return the varint size of a length or delta, which must be at least -1."""
    size = 1
    value >>= 6
    while value > 0:
        size += 1
        value >>= 7
    return size
