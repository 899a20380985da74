"""The Produce payload for a topic in import mode: consecutive batches that keep their offsets.

The first batch has `IMPORT_MAGIC` instead of its magic byte. An ordinary producer cannot send that by accident,
and every topic that is not being imported rejects it.
"""

from collections.abc import Sequence

from engine.wire.batch_header import (
    MAGIC,
    MAGIC_AT,
    BatchHeader,
    crc_matches,
    iter_headers,
    stamp_max_timestamp,
)
from engine.wire.compression import TooLarge
from engine.wire.errors import DecodeError
from engine.wire.records import Decompressor, check_stored

IMPORT_MAGIC = 0x49
BATCHES_MAX = 500
"""The limit on the batches of one run, which are appended without yielding the event loop."""
OFFSET_MAX = 2**62


def encode_run(batches: Sequence[bytearray]) -> bytes:
    """Join batches into a marked run."""
    return b"".join((batches[0][:MAGIC_AT], bytes((IMPORT_MAGIC,)), batches[0][MAGIC_AT + 1 :], *batches[1:]))


def is_run(records: memoryview | bytearray) -> bool:
    """Return whether a Produce payload is marked as an import."""
    return len(records) > MAGIC_AT and records[MAGIC_AT] == IMPORT_MAGIC


def decode_run(records: memoryview | bytearray, decompress: Decompressor) -> list[bytearray]:
    """Validate a run and return its batches, which may be empty or have gaps between records. Raises `DecodeError`."""
    data = bytearray(records)
    data[MAGIC_AT] = MAGIC
    batches: list[bytearray] = []
    next_offset = -1
    for at, header in iter_headers(data):
        if len(batches) == BATCHES_MAX:
            raise DecodeError(f"the run has more than {BATCHES_MAX} batches")
        if batches and header.base_offset != next_offset:
            raise DecodeError(f"a batch starts at offset {header.base_offset} instead of {next_offset}")
        batches.append(data[at : at + header.total_bytes])
        _check_batch(header, batches[-1], decompress)
        next_offset = header.next_offset
    if sum(map(len, batches)) != len(data):
        raise DecodeError("the last batch is incomplete")
    return batches


def _check_batch(header: BatchHeader, batch: bytearray, decompress: Decompressor) -> None:
    where = f"the batch at offset {header.base_offset}"
    if header.magic != MAGIC or not crc_matches(batch, 0, header):
        raise DecodeError(f"{where} does not match its CRC")
    if header.producer_id >= 0 or header.is_transactional or header.is_control:
        raise DecodeError(f"{where} has the producer state of another cluster")
    if not 0 <= header.base_offset < OFFSET_MAX or header.last_offset_delta < 0 or header.record_count < 0:
        raise DecodeError(f"{where} has an invalid offset range")
    try:
        newest = check_stored(batch, decompress)
    except TooLarge:
        raise
    except DecodeError:
        raise DecodeError(f"{where} has malformed or unordered records") from None
    if header.record_count and newest != header.max_timestamp:
        stamp_max_timestamp(batch, 0, newest)
