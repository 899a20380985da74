"""Record batches with valid checksums but malformed contents, and decompression bombs."""

import struct
import time

from crc32c import crc32c

from engine.wire.batch_header import ATTRIBUTES_AT, CRC_AT, HEADER_BYTES, stamp_max_timestamp
from engine.wire.compression import compress
from engine.wire.records import build_batch

INT_MAX = 2**31 - 1


def with_valid_crc(header: bytes, packed: bytes, *, codec: int = 0, count: int = 1) -> bytes:
    """Return a batch with `header`, the body `packed`, a declared record count of `count`, and a valid checksum."""
    batch = bytearray(header[:HEADER_BYTES]) + packed
    struct.pack_into(">i", batch, 8, len(batch) - 12)
    struct.pack_into(">hi", batch, ATTRIBUTES_AT, codec, count - 1)
    struct.pack_into(">i", batch, 57, count)
    struct.pack_into(">I", batch, CRC_AT, crc32c(bytes(batch[ATTRIBUTES_AT:])))
    return bytes(batch)


def valid_batch(*values: bytes, codec: int = 0) -> bytes:
    """Return a well-formed batch."""
    return bytes(
        build_batch([(b"k", value) for value in values], codec=codec, timestamp_ms=int(time.time() * 1000))
    )


def without_max_timestamp(batch: bytearray) -> bytearray:
    """Return the batch as Sarama before 1.45.1 sends it."""
    stamp_max_timestamp(batch, 0, -1)
    return batch


def malformed_batches(codec: int) -> dict[str, bytes]:
    """Return malformed batches by description. The broker must reject each with INVALID_RECORD."""
    plain = valid_batch(b"one", b"two", b"three")
    body = plain[HEADER_BYTES:]

    def packed(records: bytes, count: int) -> bytes:
        return with_valid_crc(plain, compress(codec, records), codec=codec, count=count)

    return {
        "two billion records that are not there": packed(body, INT_MAX),
        "a record too many": packed(body, 4),
        "a record too few": packed(body, 2),
        "no bytes": packed(b"", 1),
        "a record longer than the batch": packed(b"\x7e" + body[1:], 3),
        "a value longer than its record": packed(body.replace(b"\x06two", b"\x7etwo"), 3),
        "the same offset twice": packed(body[: len(body) // 3] * 2, 2),
        "bytes that are no compressed data": with_valid_crc(plain, b"\xff" * 40, codec=codec, count=3),
    }


def bomb(codec: int, decompressed_bytes: int) -> bytes:
    """Return a small batch that decompresses to `decompressed_bytes` zeros. Over the limit, the broker responds
    with MESSAGE_TOO_LARGE.
    """
    return with_valid_crc(
        valid_batch(b""),
        compress(codec, bytes(decompressed_bytes)),
        codec=codec,
        count=decompressed_bytes // 7,
    )


def crowd(codec: int, records: int) -> bytes:
    """Return a valid, highly compressible batch of minimal records."""
    template = valid_batch(b"")
    body = bytearray()
    for index in range(records):
        delta = bytearray()
        rest = 2 * index
        while rest > 0x7F:
            delta.append(rest & 0x7F | 0x80)
            rest >>= 7
        delta.append(rest)
        body += bytes((2 * (5 + len(delta)), 0, 0)) + delta + b"\1\1\0"
    return with_valid_crc(template, compress(codec, bytes(body)), codec=codec, count=records)
