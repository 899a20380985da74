"""Reads of the local log without its empty batches, which consumers never get (`engine.wire.empty_batches`)."""

from engine.partition.errors import PartitionError
from engine.partition.partition import Partition
from engine.storage.read_plan import LogRead
from engine.wire.empty_batches import FILTERED_BYTES_MAX, batches_with_records
from engine.wire.error_codes import ErrorCode
from engine.wire.errors import DecodeError

_WINDOW_BYTES_MIN = 16 * 1024


def read_without_empty(partition: Partition, offset: int, max_bytes: int, isolation: int) -> LogRead:
    """Like `Partition.read`, but omit empty batches. Raises `PartitionError`.

    A result without bytes means that there are no records before its `next_offset`. That is the end of the
    readable log, unless the empty batches exceed `FILTERED_BYTES_MAX`.
    """
    window = min(max(max_bytes, _WINDOW_BYTES_MIN), FILTERED_BYTES_MAX)
    skipped_bytes = 0
    while skipped_bytes < FILTERED_BYTES_MAX:
        read = partition.read(offset, window, isolation)
        if read is None or not read.bytes:
            break
        try:
            result = _filtered(read, max_bytes)
        except (OSError, DecodeError) as error:
            partition.log.check_soon(offset)
            raise PartitionError(ErrorCode.KAFKA_STORAGE_ERROR, str(error)) from error
        if result.bytes:
            return result
        offset = read.next_offset
        skipped_bytes += read.bytes
    return LogRead((), 0, -1, offset)


def _filtered(read: LogRead, max_bytes: int) -> LogRead:
    """Return the batches of `read` that have records: as many as fit, and at least the first."""
    data = read.read()
    if len(data) != read.bytes:
        raise DecodeError(f"a segment ends within the read from offset {read.first_base_offset}")
    kept = bytearray()
    base_offset = next_offset = -1
    for header, batch in batches_with_records(data):
        if not kept:
            base_offset = header.base_offset
        elif len(kept) + len(batch) > max_bytes:
            break
        kept += batch
        next_offset = header.next_offset
    data = bytes(kept)
    return LogRead((data,), len(data), base_offset, next_offset, data)
