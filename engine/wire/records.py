"""Parsing and validation of the records in a batch, and building of batches.

    record   length varint | attributes i8 (0) | timestamp_delta varlong | offset_delta varint
             | key length varint (-1 null), key | value length varint (-1 null: tombstone), value
             | header count varint, headers
    header   key length varint, key (UTF-8, not checked) | value length varint (-1 null), value

`check_body` is on the produce path; the rest serves internal topics, compaction, timestamp lookups and markers.
"""

import struct
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import NamedTuple

from crc32c import crc32c

# Import modules, not names: when compiled, their .pxd files bind the same calls to C.
import engine.wire.varint as varint
import engine.wire.walk as walk
from engine.wire.batch_header import (
    ATTRIBUTES_AT,
    CODEC_MASK,
    CONTROL,
    CRC_AT,
    HEADER_BYTES,
    LOG_APPEND_TIME,
    LOG_OVERHEAD_BYTES,
    MAGIC,
    TRANSACTIONAL,
    BatchHeader,
    Buffer,
    parse_header,
)
from engine.wire.compression import TooLarge, compress, decompress
from engine.wire.error_codes import ErrorCode
from engine.wire.errors import DecodeError, RecordCause, RecordError

_HEADER = struct.Struct(">qiibIhiqqqhii")
_CRC = struct.Struct(">I")
_CONTROL_KEY = struct.Struct(">hh")
_CONTROL_VALUE = struct.Struct(">hi")
_MARKER_RECORD = struct.Struct(">5shhchix")
"""A marker's record: `_MARKER_HEAD`, the control key, the value's length, the control value, and no headers."""
_MARKER_HEAD = b"\x20\x00\x00\x00\x08"
"""Length 16, no attributes, timestamp and offset deltas of 0, and key length 4."""
_MARKER_VALUE_LENGTH = b"\x0c"

# length, attributes, two deltas, key, value and header count: one byte each at least.
_RECORD_BYTES_MIN = 7
_RECORD_HEADER_BYTES_MIN = 2
_LONG_MAX = 2**63 - 1
_DENSE, _NO_KEY = walk.DENSE, walk.NO_KEY  # C numbers when compiled

ABORT = 0
COMMIT = 1

RECORD_ERRORS_MAX = 1_000
"""Maximum number of null-key records listed in one error. A batch may contain millions."""

RecordHeaders = Sequence[tuple[str, bytes | None]]
Decompressor = Callable[[int, Buffer], Buffer]
"""A function that takes a codec and compressed records and behaves like `compression.decompress`, the default."""


class Record(NamedTuple):
    """One stored record. `timestamp` is in ms; a value of None is a tombstone."""

    offset: int
    timestamp: int
    key: bytes | None
    value: bytes | None
    headers: tuple[tuple[str, bytes | None], ...] = ()
    attributes: int = 0


class NewRecord(NamedTuple):
    """The input of `build_batch` for one record. A plain tuple of the first two to four fields also works."""

    key: bytes | None
    value: bytes | None
    headers: RecordHeaders = ()
    timestamp_ms: int | None = None


def iter_records(batch: Buffer, at: int = 0) -> Iterator[Record]:
    """Yield the records of the batch at `at`, subject to the decompression limit.

    Raises `DecodeError` for a malformed batch. The CRC is not checked.
    """
    header = parse_header(batch, at)
    body = decompress(header.attributes & CODEC_MASK, _records_section(batch, at, header))
    count = header.record_count
    if not 0 <= count <= len(body) // _RECORD_BYTES_MIN:
        raise DecodeError(f"{count} records in {len(body)} bytes")
    append_time = header.max_timestamp if header.attributes & LOG_APPEND_TIME else None
    position = 0
    for _ in range(count):
        record, position = _read_record(body, position, header, append_time)
        yield record
    if position != len(body):
        raise DecodeError(f"{len(body) - position} bytes follow the last record")


def _records_section(batch: Buffer, at: int, header: BatchHeader) -> memoryview:
    """Return the batch's records section, without decompressing it."""
    end = at + header.batch_length + LOG_OVERHEAD_BYTES
    if header.magic != MAGIC or header.batch_length < HEADER_BYTES - LOG_OVERHEAD_BYTES or end > len(batch):
        raise DecodeError(f"no whole record batch at byte {at}")
    return memoryview(batch)[at + HEADER_BYTES : end]


def _read_record(body: bytes, at: int, header: BatchHeader, append_time: int | None) -> tuple[Record, int]:
    raw = body  # typed in the .pxd: indexing it is C
    length, at = varint.read_varint(raw, at)
    end = at + length
    if length < _RECORD_BYTES_MIN - 1 or end > len(body):
        raise DecodeError(f"a record of {length} bytes, {len(body) - at} are left")
    attributes = raw[at]
    timestamp_delta, at = varint.read_varlong(raw, at + 1)
    offset_delta, at = varint.read_varint(raw, at)
    if not 0 <= offset_delta <= header.last_offset_delta:
        raise DecodeError(f"offset delta {offset_delta} of at most {header.last_offset_delta}")
    key, at = _read_bytes(body, at, end)
    value, at = _read_bytes(body, at, end)
    count, at = varint.read_varint(raw, at)
    headers: tuple[tuple[str, bytes | None], ...] = ()
    if count:
        if not 0 <= count <= (end - at) // _RECORD_HEADER_BYTES_MIN:
            raise DecodeError(f"{count} record headers in {end - at} bytes")
        headers, at = _read_headers(body, at, end, count)
    if at != end:
        raise DecodeError("a record does not end where its length says")
    base_timestamp: int = header.base_timestamp
    timestamp = base_timestamp + timestamp_delta if append_time is None else append_time
    return Record(header.base_offset + offset_delta, timestamp, key, value, headers, attributes), end


def _read_bytes(body: bytes, at: int, end: int) -> tuple[bytes | None, int]:
    raw = body
    length, at = varint.read_varint(raw, at)
    if length < 0:
        if length != -1:
            raise DecodeError(f"a key or value of {length} bytes")
        return None, at
    stop = at + length
    if stop > end:
        raise DecodeError("a key or value runs past its record")
    return body[at:stop], stop


def _read_headers(
    body: bytes, at: int, end: int, count: int
) -> tuple[tuple[tuple[str, bytes | None], ...], int]:
    headers: list[tuple[str, bytes | None]] = []
    for _ in range(count):
        name, at = _read_bytes(body, at, end)
        if name is None:
            raise DecodeError("a record header without a key")
        value, at = _read_bytes(body, at, end)
        # Kafka accepts any bytes as a header name, so preserve invalid UTF-8.
        headers.append((name.decode("utf-8", "surrogateescape"), value))
    return tuple(headers), at


def decompressed_records(
    batch: Buffer, header: BatchHeader, decompressor: Decompressor = decompress
) -> Buffer:
    """Return the records of a produced batch whose header has passed `check_produce_batch`.

    Raises `RecordError`: MESSAGE_TOO_LARGE if they exceed the decompression limit, otherwise INVALID_RECORD.
    """
    try:
        return _body(batch, header, decompressor)
    except TooLarge as error:
        raise RecordError(
            ErrorCode.MESSAGE_TOO_LARGE, str(error), cause=RecordCause.DECOMPRESSION_LIMIT
        ) from None
    except DecodeError as error:
        raise RecordError(ErrorCode.INVALID_RECORD, str(error)) from None


def _body(batch: Buffer, header: BatchHeader, decompressor: Decompressor) -> Buffer:
    packed = _records_section(batch, 0, header)
    return decompressor(header.codec, packed) if header.codec else packed


def check_body(
    body: Buffer, at: int, count: int, base_timestamp: int, key_required: str | None
) -> tuple[int, int]:
    """Check that `body` holds exactly `count` records from byte `at`, with offset deltas 0, 1, 2 …

    Returns their oldest and newest timestamp, as `walk` does. Raises `RecordError` with INVALID_RECORD. For
    compacted topics, `key_required` is the error message for null keys; those records are then rejected too, and
    listed in `record_errors`.
    """
    flags = _DENSE if key_required is None else _DENSE | walk.KEYS
    errors: list[tuple[int, str | None]] = []
    index = 0
    offset = -1
    while True:
        status, at, index, offset, oldest, newest = walk.walk(
            body, at, index, offset, count, flags, base_timestamp, 0
        )
        if status != _NO_KEY or len(errors) >= RECORD_ERRORS_MAX:
            break
        errors.append((index, key_required))
        index += 1
    if status < 0:
        problem = f"has offset delta {offset}" if status == walk.BAD_OFFSET else "is malformed"
        message = f"record {index} of {count} {problem}"
        raise RecordError(ErrorCode.INVALID_RECORD, message, [(index, message)])
    if errors:
        raise RecordError(ErrorCode.INVALID_RECORD, key_required or "", errors, cause=RecordCause.KEYLESS)
    if at != len(body):
        message = f"{len(body) - at} bytes follow the last of {count} records"
        raise RecordError(ErrorCode.INVALID_RECORD, message)
    return oldest, newest


def check_stored(batch: Buffer, decompressor: Decompressor = decompress) -> int:
    """Check that all records of a stored batch decode, with ascending offsets inside the batch's range, so that
    `iter_records` cannot fail midway. Returns their newest timestamp, or -1. Raises `DecodeError`.
    """
    header = parse_header(batch)
    body = _body(batch, header, decompressor)
    status, at, index, offset, _, newest = walk.walk(
        body, 0, 0, -1, header.record_count, 0, header.base_timestamp, 0
    )
    if status != walk.DONE or at != len(body) or offset > header.last_offset_delta:
        raise DecodeError(f"the records are damaged from number {index} on")
    result: int = header.max_timestamp if header.log_append_time else newest
    return result


def newest_timestamp(batch: Buffer, header: BatchHeader) -> int:
    """Return the largest timestamp of a stored batch, from its records if its header `lacks_max_timestamp`."""
    if not header.lacks_max_timestamp:
        return header.max_timestamp
    try:
        return check_stored(batch)
    except DecodeError:  # also the placeholder of a cloud topic, whose records are in a bucket
        return header.base_timestamp


def first_record_at_timestamp(batch: Buffer, timestamp: int, start_offset: int) -> tuple[int, int] | None:
    """Return (offset, timestamp) of the first record at or after both `start_offset` and `timestamp` (ms, not
    negative), or None.

    Raises `DecodeError` for a malformed batch.
    """
    header = parse_header(batch)
    body = _body(batch, header, decompress)
    if header.log_append_time and header.max_timestamp < timestamp:
        return None
    since = -_LONG_MAX if header.log_append_time else timestamp
    at = index = 0
    offset = -1
    while True:
        status, at, index, offset, _, time = walk.walk(
            body, at, index, offset, header.record_count, walk.TIMES, header.base_timestamp, since
        )
        if status < 0:
            raise DecodeError(f"record {index} is damaged")
        if status == walk.DONE:
            return None
        if header.base_offset + offset >= start_offset:
            return header.base_offset + offset, header.max_timestamp if header.log_append_time else time
        index += 1


def repack(header: BatchHeader, body: Buffer, codec: int) -> bytearray:
    """Return the batch recompressed with `codec`. `body` holds its uncompressed records."""
    return _finish_batch(
        body,
        header.record_count,
        base_offset=header.base_offset,
        leader_epoch=header.leader_epoch,
        attributes=header.attributes & ~CODEC_MASK | codec,
        last_offset_delta=header.last_offset_delta,
        base_timestamp=header.base_timestamp,
        max_timestamp=header.max_timestamp,
        producer=(header.producer_id, header.producer_epoch, header.base_sequence),
    )


def build_batch(
    records: Iterable[Sequence[object]],
    *,
    base_offset: int = 0,
    leader_epoch: int = -1,
    codec: int = 0,
    timestamp_ms: int = 0,
    attributes: int = 0,
    producer_id: int = -1,
    producer_epoch: int = -1,
    base_sequence: int = -1,
) -> bytearray:
    """Build a batch from one or more `NewRecord`s or (key, value[, headers[, timestamp_ms]]) tuples.

    `timestamp_ms` is the default record timestamp. `attributes` holds the flag bits (LOG_APPEND_TIME,
    TRANSACTIONAL, CONTROL), without the codec.
    """
    stored: list[Record] = []
    for index, new in enumerate(records):
        record = NewRecord(*new)  # type: ignore[arg-type]  # members are checked by use
        stored.append(
            Record(
                base_offset + index,
                timestamp_ms if record.timestamp_ms is None else record.timestamp_ms,
                record.key,
                record.value,
                tuple(record.headers),
            )
        )
    if not stored:
        raise ValueError("a batch has at least one record")
    flags = attributes & ~CODEC_MASK | codec
    max_timestamp = max(record.timestamp for record in stored)
    if flags & LOG_APPEND_TIME:
        max_timestamp = timestamp_ms
    body, count, _ = _write_records(stored, base_offset, stored[0].timestamp)
    return _finish_batch(
        body,
        count,
        base_offset=base_offset,
        leader_epoch=leader_epoch,
        attributes=flags,
        last_offset_delta=len(stored) - 1,
        base_timestamp=stored[0].timestamp,
        max_timestamp=max_timestamp,
        producer=(producer_id, producer_epoch, base_sequence),
    )


def rebuild_batch(header: BatchHeader, records: Iterable[Record]) -> bytearray:
    """Rebuild a batch with a subset of its records, for compaction. Offsets, producer fields and codec are
    preserved.

    An empty batch is valid: it retains the producer's last sequence number and the offset range.
    """
    body, count, newest = _write_records(records, header.base_offset, header.base_timestamp)
    return _finish_batch(
        body,
        count,
        base_offset=header.base_offset,
        leader_epoch=header.leader_epoch,
        attributes=header.attributes,
        last_offset_delta=header.last_offset_delta,
        base_timestamp=header.base_timestamp,
        max_timestamp=newest if count and not header.log_append_time else header.max_timestamp,
        producer=(header.producer_id, header.producer_epoch, header.base_sequence),
    )


def _write_records(
    records: Iterable[Record], base_offset: int, base_timestamp: int
) -> tuple[bytearray, int, int]:
    """Encode the records, and return (bytes, count, maximum timestamp)."""
    body = bytearray()
    count = 0
    newest = -1
    for record in records:
        _write_record(body, record, record.offset - base_offset, record.timestamp - base_timestamp)
        count += 1
        newest = max(newest, record.timestamp)
    return body, count, newest


def _finish_batch(
    body: Buffer,
    record_count: int,
    *,
    base_offset: int,
    leader_epoch: int,
    attributes: int,
    last_offset_delta: int,
    base_timestamp: int,
    max_timestamp: int,
    producer: tuple[int, int, int],
) -> bytearray:
    """Compress the encoded records with the codec in `attributes`, and prepend the batch header."""
    codec = attributes & CODEC_MASK
    packed = compress(codec, body) if codec else body
    length = HEADER_BYTES - LOG_OVERHEAD_BYTES + len(packed)
    batch = bytearray(
        _HEADER.pack(
            base_offset,
            length,
            leader_epoch,
            MAGIC,
            0,
            attributes,
            last_offset_delta,
            base_timestamp,
            max_timestamp,
            *producer,
            record_count,
        )
    )
    batch += packed
    _CRC.pack_into(batch, CRC_AT, crc32c(memoryview(batch)[ATTRIBUTES_AT:]))
    return batch


def _write_record(out: bytearray, record: Record, offset_delta: int, timestamp_delta: int) -> None:
    body = bytearray()
    body.append(record.attributes)
    varint.write_varint(body, timestamp_delta)
    varint.write_varint(body, offset_delta)
    _write_bytes(body, record.key)
    _write_bytes(body, record.value)
    varint.write_varint(body, len(record.headers))
    for name, value in record.headers:
        _write_bytes(body, name.encode("utf-8", "surrogateescape"))
        _write_bytes(body, value)
    varint.write_varint(out, len(body))
    out += body


def _write_bytes(out: bytearray, value: bytes | None) -> None:
    if value is None:
        varint.write_varint(out, -1)
        return
    varint.write_varint(out, len(value))
    out += value


def build_control_batch(
    control: int,
    *,
    producer_id: int,
    producer_epoch: int,
    coordinator_epoch: int,
    timestamp_ms: int,
    base_offset: int = 0,
    leader_epoch: int = -1,
) -> bytearray:
    """Build the marker that ends a transaction: `control` is ABORT or COMMIT."""
    return _finish_batch(
        _MARKER_RECORD.pack(_MARKER_HEAD, 0, control, _MARKER_VALUE_LENGTH, 0, coordinator_epoch),
        1,
        base_offset=base_offset,
        leader_epoch=leader_epoch,
        attributes=TRANSACTIONAL | CONTROL,
        last_offset_delta=0,
        base_timestamp=timestamp_ms,
        max_timestamp=timestamp_ms,
        producer=(producer_id, producer_epoch, -1),
    )


def read_marker(batch: Buffer) -> tuple[int, int]:
    """Return a transaction marker's type (ABORT or COMMIT) and coordinator epoch. Raises `DecodeError`."""
    for record in iter_records(batch):
        key, value = record.key or b"", record.value or b""
        if len(key) >= _CONTROL_KEY.size and len(value) >= _CONTROL_VALUE.size:
            return _CONTROL_KEY.unpack_from(key)[1], _CONTROL_VALUE.unpack_from(value)[1]
        break
    raise DecodeError("a transaction marker without its record")
