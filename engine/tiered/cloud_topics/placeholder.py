"""Placeholders: log entries with the header and location of a batch that is in object storage. No I/O.

A placeholder has the offsets, timestamps, producer, sequence and transaction flag of the real batch.
Everything that reads only headers works unchanged: replication, idempotence, transactions, retention and the
index. In place of records it has 34 bytes:

     0 mark i8            1, which decodes as the record length -1 and so starts no valid client batch
     1 version i8         1
     2 object 16 bytes    the object ID (see `objects`)
    18 object_bytes u32   size of the whole object
    22 position u32       position of the batch in the object
    26 size u32           size of the batch
    30 crc u32            checksum of the batch, to verify that it is the right one

The object holds the batch as the producer sent it. The offset and leader epoch, which no checksum covers, are
in the placeholder's header, as is the timestamp with message.timestamp.type=LogAppendTime.
"""

import struct
from collections.abc import Iterator
from typing import TYPE_CHECKING, NamedTuple

from crc32c import crc32c

from engine.storage.errors import CorruptFile
from engine.wire.batch_header import (
    ATTRIBUTES_AT,
    CODEC_MASK,
    CRC_AT,
    HEADER_BYTES,
    LENGTH_AT,
    LOG_OVERHEAD_BYTES,
    BatchHeader,
    Buffer,
    crc_matches,
    parse_header,
    stamp,
    stamp_append_time,
)

if TYPE_CHECKING:
    from engine.storage.read_plan import LogRead

_MARK = 1
_VERSION = 1
_BODY = struct.Struct(">bb16sIIII")
_LENGTH = struct.Struct(">i")
_ATTRIBUTES = struct.Struct(">h")
_CRC = struct.Struct(">I")
PLACEHOLDER_BYTES = HEADER_BYTES + _BODY.size


class Reference(NamedTuple):
    """The location of a batch in a shared object."""

    object_id: bytes
    object_bytes: int
    position: int
    size: int
    crc: int


def placeholder(batch: Buffer, object_id: bytes, object_bytes: int, position: int) -> bytearray:
    """Build the placeholder for `batch`, which is at `position` in the object."""
    entry = bytearray(memoryview(batch)[:HEADER_BYTES])
    crc = _CRC.unpack_from(entry, CRC_AT)[0]
    entry += _BODY.pack(_MARK, _VERSION, object_id, object_bytes, position, len(batch), crc)
    _LENGTH.pack_into(entry, LENGTH_AT, len(entry) - LOG_OVERHEAD_BYTES)
    attributes = _ATTRIBUTES.unpack_from(entry, ATTRIBUTES_AT)[0]
    _ATTRIBUTES.pack_into(entry, ATTRIBUTES_AT, attributes & ~CODEC_MASK)
    _CRC.pack_into(entry, CRC_AT, crc32c(memoryview(entry)[ATTRIBUTES_AT:]))
    return entry


def reference(batch: Buffer, header: BatchHeader) -> Reference | None:
    """Return the location that a placeholder refers to, or None for a real batch such as a transaction marker.

    Raises `CorruptFile` for one that a later release wrote.
    """
    if header.is_control or header.codec or header.total_bytes != PLACEHOLDER_BYTES:
        return None
    mark, version, object_id, object_bytes, position, size, crc = _BODY.unpack_from(batch, HEADER_BYTES)
    if mark != _MARK:
        return None
    if version != _VERSION:
        raise CorruptFile(f"offset {header.base_offset} has a placeholder of unsupported version {version}")
    return Reference(object_id, object_bytes, position, size, crc)


def restored(batch: bytearray, ref: Reference, header: BatchHeader) -> bytearray:
    """Stamp `batch` in place with the offset, epoch and time of its placeholder's `header`, and return it.

    Raises `CorruptFile` if `batch` is not the batch that the placeholder references.
    """
    actual = parse_header(batch) if len(batch) == ref.size >= HEADER_BYTES else None
    if (
        actual is None
        or actual.crc != ref.crc
        or actual.total_bytes != ref.size
        or not crc_matches(batch, 0, actual)
    ):
        raise CorruptFile(
            f"{ref.object_id.hex()}: the batch at byte {ref.position} does not match the placeholder at offset {header.base_offset}"
        )
    if header.log_append_time:
        stamp_append_time(batch, 0, header.max_timestamp)
    stamp(batch, 0, header.base_offset, header.leader_epoch)
    return batch


def references_in(read: LogRead) -> Iterator[Reference]:
    for header, batch in batches_in(read.checked()):
        location = reference(batch, header)
        if location is not None:
            yield location


def stored_bytes(read: LogRead) -> int:
    """Return the size in object storage of the batches in `read`."""
    return sum(location.size for location in references_in(read))


def batches_in(data: Buffer) -> Iterator[tuple[BatchHeader, memoryview]]:
    """Yield the header and bytes of each batch in `data`."""
    view, at = memoryview(data), 0
    while at < len(view):
        header = parse_header(view, at)
        yield header, view[at : at + header.total_bytes]
        at += header.total_bytes
