"""The header of a version 2 record batch, the unit that producers send, the log stores and consumers fetch.

     0 base_offset i64            not covered by the CRC; set by the broker
     8 batch_length i32           bytes after this field, so the batch size is 12 + batch_length
    12 partition_leader_epoch i32 not covered by the CRC; set by the broker
    16 magic i8                   2
    17 crc u32                    CRC-32C from byte 21 to the end
    21 attributes i16             bits 0-2 codec, 3 log append time, 4 transactional, 5 control
    23 last_offset_delta i32
    27 base_timestamp i64         ms
    35 max_timestamp i64          ms
    43 producer_id i64            -1 if none
    51 producer_epoch i16
    53 base_sequence i32
    57 record_count i32
    61 records                    one compressed blob if a codec is set

The fetch path reads only these 61 bytes. `records.py` validates, reads and builds the records. Positions and
sizes are in bytes.
"""

import struct
from collections.abc import Iterator

import engine.wire.buffers as buffers
import engine.wire.checksum as checksum
from engine.wire.error_codes import ErrorCode
from engine.wire.errors import DecodeError, RecordError

Buffer = bytes | bytearray | memoryview

HEADER_BYTES = 61
LENGTH_AT = 8
LEADER_EPOCH_AT = 12
MAGIC_AT = 16
CRC_AT = 17
ATTRIBUTES_AT = 21
LAST_OFFSET_DELTA_AT = 23
MAX_TIMESTAMP_AT = 35
LOG_OVERHEAD_BYTES = 12
"""The size of the base_offset and batch_length fields, which batch_length does not include."""

MAGIC = 2
CODEC_MASK = 0x07
LOG_APPEND_TIME = 0x08
TRANSACTIONAL = 0x10
CONTROL = 0x20
DELETE_HORIZON = 0x40

CODEC_MAX = 4
ZSTD = 4
ZSTD_PRODUCE_VERSION = 7
"""The first Produce version that may carry zstd (KIP-110)."""

_HEADER = struct.Struct(">qiiBIhiqqqhii")
_ATTRIBUTES = struct.Struct(">h")
_OFFSET_MAX = 2**63 - 1

# Compiled, thirteen numbers are read one by one into C fields; interpreted, one call unpacks them all.
_COMPILED = not __file__.endswith(".py")
# C numbers when compiled. The public names must stay Python objects, so that other modules can import them.
_HEADER_BYTES = HEADER_BYTES
_OVERHEAD_BYTES = LOG_OVERHEAD_BYTES
_MAGIC = MAGIC
_CODEC_MASK = CODEC_MASK
_LOG_APPEND_TIME = LOG_APPEND_TIME
_TRANSACTIONAL = TRANSACTIONAL
_CONTROL = CONTROL
_CRC_MASK = 0xFFFFFFFF
_ATTRIBUTES_AT = ATTRIBUTES_AT


class BatchHeader:
    """The parsed 61-byte header of a record batch. Treat it as immutable."""

    __slots__ = (
        "attributes",
        "base_offset",
        "base_sequence",
        "base_timestamp",
        "batch_length",
        "crc",
        "last_offset_delta",
        "leader_epoch",
        "magic",
        "max_timestamp",
        "producer_epoch",
        "producer_id",
        "record_count",
    )

    def __init__(
        self,
        base_offset: int,
        batch_length: int,
        leader_epoch: int,
        magic: int,
        crc: int,
        attributes: int,
        last_offset_delta: int,
        base_timestamp: int,
        max_timestamp: int,
        producer_id: int,
        producer_epoch: int,
        base_sequence: int,
        record_count: int,
    ) -> None:
        self.base_offset = base_offset
        self.batch_length = batch_length
        self.leader_epoch = leader_epoch
        self.magic = magic
        self.crc = crc
        self.attributes = attributes
        self.last_offset_delta = last_offset_delta
        self.base_timestamp = base_timestamp
        self.max_timestamp = max_timestamp
        self.producer_id = producer_id
        self.producer_epoch = producer_epoch
        self.base_sequence = base_sequence
        self.record_count = record_count

    @property
    def total_bytes(self) -> int:
        """The size of the batch, including its header."""
        return self.batch_length + _OVERHEAD_BYTES

    @property
    def last_offset(self) -> int:
        """The batch's last offset, even if compaction has removed that record."""
        return self.base_offset + self.last_offset_delta

    @property
    def next_offset(self) -> int:
        """The offset after this batch."""
        return self.base_offset + self.last_offset_delta + 1

    @property
    def last_sequence(self) -> int:
        """The last record's sequence number, which wraps from 2^31-1 to 0; -1 without a producer."""
        if self.base_sequence < 0:
            return -1
        return (self.base_sequence + self.last_offset_delta) & 0x7FFFFFFF

    @property
    def codec(self) -> int:
        """The compression codec: 0 none, 1 gzip, 2 snappy, 3 lz4, 4 zstd; 5 … 7 are invalid."""
        return self.attributes & _CODEC_MASK

    @property
    def lacks_max_timestamp(self) -> bool:
        """Whether the producer left `max_timestamp` unset, as Sarama did before 1.45.1.

        Produce fills it in, but releases up to cluster version 23 stored such batches unchanged.
        """
        return (
            self.max_timestamp <= 0 < self.base_timestamp
            and self.record_count > 0
            and not self.attributes & (LOG_APPEND_TIME | DELETE_HORIZON)
        )

    @property
    def log_append_time(self) -> bool:
        """Whether the timestamp type is LogAppendTime, so that max_timestamp applies to all records."""
        return self.attributes & _LOG_APPEND_TIME != 0

    @property
    def is_transactional(self) -> bool:
        return self.attributes & _TRANSACTIONAL != 0

    @property
    def is_control(self) -> bool:
        """Whether this is a control batch, such as a transaction marker."""
        return self.attributes & _CONTROL != 0

    def __eq__(self, other: object) -> bool:
        if not isinstance(other, BatchHeader):
            return NotImplemented
        return all(getattr(self, name) == getattr(other, name) for name in BatchHeader.__slots__)

    def __hash__(self) -> int:
        return hash((self.base_offset, self.crc))

    def __repr__(self) -> str:
        fields = ", ".join(f"{name}={getattr(self, name)}" for name in BatchHeader.__slots__)
        return f"BatchHeader({fields})"


def parse_header(buf: Buffer, at: int = 0) -> BatchHeader:
    """Parse the header at `at` without validating its fields. Raises `DecodeError` if it is truncated."""
    if at < 0 or len(buf) - at < _HEADER_BYTES:
        raise DecodeError(f"a batch header needs 61 bytes, {max(0, len(buf) - at)} are there")
    if not _COMPILED:
        return BatchHeader(*_HEADER.unpack_from(buf, at))
    header = BatchHeader.__new__(BatchHeader)
    fields = buffers.span(buf, at, _HEADER_BYTES)
    header.base_offset = buffers.span_i64(fields, 0)
    header.batch_length = buffers.span_i32(fields, 8)
    header.leader_epoch = buffers.span_i32(fields, 12)
    header.magic = fields[16]
    header.crc = buffers.span_i32(fields, 17) & _CRC_MASK
    header.attributes = buffers.span_i16(fields, 21)
    header.last_offset_delta = buffers.span_i32(fields, 23)
    header.base_timestamp = buffers.span_i64(fields, 27)
    header.max_timestamp = buffers.span_i64(fields, 35)
    header.producer_id = buffers.span_i64(fields, 43)
    header.producer_epoch = buffers.span_i16(fields, 51)
    header.base_sequence = buffers.span_i32(fields, 53)
    header.record_count = buffers.span_i32(fields, 57)
    return header


def scan_headers(buf: Buffer, at: int, offset: int, offset_end: int) -> tuple[int, int, bool]:
    """Scan the complete batch headers in `buf`, and return (position of the next header, its minimum offset,
    whether a batch has no records).

    The position is -1 if a header is invalid: batches must be in order, start at or after `offset`, and end
    by `offset_end`. This checks the fields that the CRC does not cover, without reading records.
    """
    # Literals instead of module constants: when compiled, each header then takes a few nanoseconds.
    last = len(buf) - 61
    has_empty = False
    while at <= last:
        fields = buffers.span(buf, at, 61)
        base_offset = buffers.span_i64(fields, 0)
        length = buffers.span_i32(fields, 8)
        delta = buffers.span_i32(fields, 23)
        if (
            base_offset < offset
            or delta < 0
            or base_offset >= offset_end - delta
            or length < 49
            or fields[16] != 2
        ):
            return -1, base_offset, has_empty
        if buffers.span_i32(fields, 57) == 0:
            has_empty = True
        offset = base_offset + delta + 1
        at += length + 12
    return at, offset, has_empty


def crc_matches(buf: Buffer, at: int, header: BatchHeader) -> bool:
    """Return whether the batch at `at` is complete and matches its CRC."""
    end = at + header.batch_length + _OVERHEAD_BYTES
    if header.batch_length < _HEADER_BYTES - _OVERHEAD_BYTES or end > len(buf):
        return False
    return checksum.of_range(buf, at + _ATTRIBUTES_AT, end, 0) == header.crc


def check_produce_batch(records: Buffer | None, max_bytes: int, produce_version: int = 13) -> BatchHeader:
    """Validate a producer's data for one partition, which must be exactly one complete, intact, non-control
    batch.

    `max_bytes` is the topic's max.message.bytes. Raises `RecordError` with the same code as Kafka:
    MESSAGE_TOO_LARGE, CORRUPT_MESSAGE, UNSUPPORTED_COMPRESSION_TYPE, INVALID_TIMESTAMP or INVALID_RECORD. The
    records themselves are validated by `records.check_body`.
    """
    if records is None or len(records) == 0:
        raise RecordError(
            ErrorCode.INVALID_RECORD, "a produce request needs exactly one record batch, none came"
        )
    size = len(records)
    if size < _HEADER_BYTES:
        if size > MAGIC_AT and records[MAGIC_AT] != MAGIC:
            raise _bad_magic(records[MAGIC_AT])
        raise RecordError(ErrorCode.CORRUPT_MESSAGE, f"{size} bytes are too few for a record batch")
    header = parse_header(records)
    if header.magic != _MAGIC:
        raise _bad_magic(header.magic)
    total = header.batch_length + _OVERHEAD_BYTES
    if total < _HEADER_BYTES or total > size:
        raise RecordError(
            ErrorCode.CORRUPT_MESSAGE,
            f"batch length {header.batch_length} does not fit the {size} bytes sent",
        )
    if total > max_bytes:
        raise RecordError(
            ErrorCode.MESSAGE_TOO_LARGE, f"batch of {total} bytes, max.message.bytes is {max_bytes}"
        )
    if total < size:
        raise RecordError(
            ErrorCode.INVALID_RECORD, f"exactly one record batch is allowed, {size - total} bytes follow it"
        )
    if checksum.of_range(records, _ATTRIBUTES_AT, size, 0) != header.crc:
        raise RecordError(ErrorCode.CORRUPT_MESSAGE, "the record batch does not match its CRC")
    _check_fields(header, produce_version)
    return header


def _bad_magic(magic: int) -> RecordError:
    return RecordError(ErrorCode.INVALID_RECORD, f"record format {magic} is not supported, only {MAGIC}")


def _check_fields(header: BatchHeader, produce_version: int) -> None:
    attributes = header.attributes
    codec = attributes & _CODEC_MASK
    if codec:
        if codec > CODEC_MAX:
            raise RecordError(ErrorCode.INVALID_RECORD, f"no compression codec {codec}")
        if codec == ZSTD and produce_version < ZSTD_PRODUCE_VERSION:
            raise RecordError(
                ErrorCode.UNSUPPORTED_COMPRESSION_TYPE, f"zstd needs Produce version {ZSTD_PRODUCE_VERSION}"
            )
    if header.record_count <= 0 or header.last_offset_delta != header.record_count - 1:
        raise RecordError(
            ErrorCode.INVALID_RECORD,
            f"{header.record_count} records with last offset delta {header.last_offset_delta}",
        )
    if attributes & _CONTROL:
        raise RecordError(ErrorCode.INVALID_RECORD, "clients may not write control records")
    if attributes & _LOG_APPEND_TIME:
        raise RecordError(ErrorCode.INVALID_TIMESTAMP, "clients may not set log append time")
    if header.producer_id >= 0:
        if header.producer_epoch < 0 or header.base_sequence < 0:
            raise RecordError(
                ErrorCode.INVALID_RECORD,
                f"producer epoch {header.producer_epoch}, sequence {header.base_sequence}",
            )
    elif attributes & _TRANSACTIONAL:
        raise RecordError(ErrorCode.INVALID_RECORD, "a transactional batch without a producer id")


def stamp(buf: bytearray | memoryview, at: int, base_offset: int, leader_epoch: int) -> None:
    """Set the base offset and leader epoch of the batch at `at`. The CRC does not cover them."""
    buffers.write_i64(buf, at, base_offset)
    buffers.write_i32(buf, at + 12, leader_epoch)


def stamp_append_time(buf: bytearray | memoryview, at: int, timestamp_ms: int) -> None:
    """Set the batch's timestamp type to LogAppendTime and its time to `timestamp_ms`, and recompute the CRC."""
    attributes = _ATTRIBUTES.unpack_from(buf, at + ATTRIBUTES_AT)[0] | LOG_APPEND_TIME
    _ATTRIBUTES.pack_into(buf, at + ATTRIBUTES_AT, attributes)
    stamp_max_timestamp(buf, at, timestamp_ms)


def stamp_max_timestamp(buf: bytearray | memoryview, at: int, timestamp_ms: int) -> None:
    """Set the max timestamp of the batch at `at`, and recompute its CRC."""
    end = at + buffers.read_i32(buf, at + LENGTH_AT) + _OVERHEAD_BYTES
    buffers.write_i64(buf, at + MAX_TIMESTAMP_AT, timestamp_ms)
    buffers.write_u32(buf, at + CRC_AT, checksum.of_range(buf, at + _ATTRIBUTES_AT, end, 0))


def iter_headers(buf: Buffer, at: int = 0) -> Iterator[tuple[int, BatchHeader]]:
    """Yield (position, header) for each complete batch, ignoring a truncated last one (KIP-74).

    Raises `DecodeError` for an invalid magic byte, length or offset. CRCs are not checked.
    """
    size = len(buf)
    while size - at >= HEADER_BYTES:
        header = parse_header(buf, at)
        total = header.batch_length + LOG_OVERHEAD_BYTES
        if header.magic != MAGIC or total < HEADER_BYTES:
            raise DecodeError(f"no record batch at byte {at}")
        if (
            header.base_offset < 0
            or not 0 <= header.last_offset_delta <= _OFFSET_MAX - header.base_offset - 1
        ):
            raise DecodeError(f"impossible offsets in the record batch at byte {at}")
        if at + total > size:
            return
        yield at, header
        at += total
