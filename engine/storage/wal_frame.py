"""Layout of the write-ahead log: each file has a header, followed by frames.

File header                                 Frame header
    0   4  magic RPWL                           0   4  magic RPWF
    4   2  version                              4   2  version
    6   2  zero                                 6   2  zero
    8   8  sequence of the file                 8   8  sequence of the file (stale frames of a recycled file differ)
    16  8  end of the previous file's frames    16  8  log id
    24  8  sequence of the previous file        24  8  base offset of the segment
    32  4  CRC-32C of bytes 0 … 31              32  8  position in the segment
                                                40  8  offset of the first batch
                                                48  4  payload length
                                                52  4  CRC-32C of bytes 0 … 51 and the payload
                                                56     payload: whole batches, verbatim

A frame is a redo record: bytes and their position in a segment. Replaying it is idempotent.
A segment base of -1 marks key-value records of the log instead (`key_value.py`).
Frames of a new version are written only to files whose header has that version, so that an older release rejects
the header before it has changed anything.
A log sequence number (LSN) is `sequence << 40 | position in the file`.
"""

import struct
from collections.abc import Iterator
from typing import NamedTuple

from crc32c import crc32c

# Modules, not names: their .pxd files bind the same names to C when compiled.
import engine.wire.buffers as buffers
import engine.wire.checksum as checksum
from engine.storage.disk import Buffer
from engine.storage.errors import UnsupportedVersion

FILE_MAGIC = b"RPWL"
FRAME_MAGIC = b"RPWF"
VERSION = 1
POSITION_BITS = 40
KEY_VALUE_BASE = -1
"""Segment base of a frame that holds no batches but key-value records."""

_FILE = struct.Struct(">4sHHQQQ")
_FRAME = struct.Struct(">4sHHQQqQqI")
_CRC = struct.Struct(">I")
FILE_HEADER_BYTES = _FILE.size + _CRC.size
FRAME_HEADER_BYTES = _FRAME.size + _CRC.size
_BLANK_FRAME_HEADER = _FRAME.pack(FRAME_MAGIC, VERSION, 0, 0, 0, 0, 0, 0, 0) + _CRC.pack(0)

Entry = tuple[int, int, int, int, Buffer]
"""The content of a frame: log id, segment base offset, position in the segment, base offset and payload."""


class FileHeader(NamedTuple):
    """The header of a write-ahead file."""

    sequence: int
    previous_end: int
    previous_sequence: int


class Frame(NamedTuple):
    """One redo record; `payload` is whole batches."""

    lsn: int
    log_id: int
    segment_base: int
    position: int
    base_offset: int
    payload: memoryview


def lsn_of(sequence: int, position: int) -> int:
    """Return the log sequence number of a position in the write-ahead file `sequence`."""
    return sequence << POSITION_BITS | position


def encode_file_header(header: FileHeader) -> bytes:
    head = _FILE.pack(FILE_MAGIC, VERSION, 0, header.sequence, header.previous_end, header.previous_sequence)
    return head + _CRC.pack(crc32c(head))


def decode_file_header(data: Buffer, name: str) -> FileHeader | None:
    """The header, or None when there is none intact. Raises `UnsupportedVersion`."""
    if len(data) < FILE_HEADER_BYTES:
        return None
    magic, version, _, sequence, previous_end, previous_sequence = _FILE.unpack_from(data)
    if magic != FILE_MAGIC or crc32c(bytes(data[: _FILE.size])) != _CRC.unpack_from(data, _FILE.size)[0]:
        return None
    if version > VERSION:
        raise UnsupportedVersion(f"{name}: write-ahead log format {version}, this release reads {VERSION}")
    return FileHeader(sequence, previous_end, previous_sequence)


def encode_frame_header(
    sequence: int, log_id: int, segment_base: int, position: int, base_offset: int, payload: Buffer
) -> bytearray:
    header = buffers.copy(_BLANK_FRAME_HEADER, 0, 56)
    buffers.write_i64(header, 8, sequence)
    buffers.write_i64(header, 16, log_id)
    buffers.write_i64(header, 24, segment_base)
    buffers.write_i64(header, 32, position)
    buffers.write_i64(header, 40, base_offset)
    buffers.write_u32(header, 48, len(payload))
    buffers.write_u32(
        header, 52, checksum.of_range(payload, 0, len(payload), checksum.of_range(header, 0, 52, 0))
    )
    return header


def iter_frames(data: bytes, sequence: int) -> Iterator[Frame]:
    """Yield the intact frames of a whole file's bytes, up to the first that is torn, stale or absent."""
    view = memoryview(data)
    at = FILE_HEADER_BYTES
    while len(data) - at >= FRAME_HEADER_BYTES:
        magic, version, _, frame_sequence, log_id, base, position, offset, length = _FRAME.unpack_from(
            data, at
        )
        if magic != FRAME_MAGIC or version != VERSION or frame_sequence != sequence:
            return
        payload = view[at + FRAME_HEADER_BYTES : at + FRAME_HEADER_BYTES + length]
        crc = _CRC.unpack_from(data, at + _FRAME.size)[0]
        if len(payload) != length or crc32c(payload, crc32c(view[at : at + _FRAME.size])) != crc:
            return
        yield Frame(lsn_of(sequence, at), log_id, base, position, offset, payload)
        at += FRAME_HEADER_BYTES + length
