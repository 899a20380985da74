"""Reads of the local log for consumers and the broker's own readers, from the page cache or from the disk."""

from collections.abc import Callable, Hashable
from functools import partial

from engine.partition.errors import PartitionError
from engine.partition.partition import Partition
from engine.storage.errors import StorageError
from engine.storage.read_plan import LogRead
from engine.storage.readers import NotCached
from engine.wire.empty_batches import FILTERED_BYTES_MAX, batches_with_records
from engine.wire.error_codes import ErrorCode
from engine.wire.errors import DecodeError

_WINDOW_BYTES_MIN = 16 * 1024
UNCACHED_BYTES_MAX = 2 << 20
"""The size limit of a read that needs the disk, which keeps each client's turn short."""


async def load_records(
    client: Hashable,
    partition: Partition,
    offset: int,
    max_bytes: int,
    isolation: int,
    read: Callable[[int, int, int], LogRead | None] | None = None,
) -> LogRead | None:
    """Like `Partition.read`, or the given variant of it, but await the disk in the turn of `client`."""
    read = read or partition.read
    try:
        return read(offset, max_bytes, isolation)
    except NotCached:
        attempt = partial(read, offset, min(max_bytes, UNCACHED_BYTES_MAX), isolation)
    try:
        return await partition.log.context.files.readers.when_cached(client, attempt)
    except (StorageError, OSError) as error:
        partition.log.check_soon(offset)
        raise PartitionError(ErrorCode.KAFKA_STORAGE_ERROR, str(error)) from error


def read_for_consumer(partition: Partition, offset: int, max_bytes: int, isolation: int) -> LogRead | None:
    """Like `Partition.read`, but without empty batches, which consumers never get (`engine.wire.empty_batches`)."""
    read = partition.read(offset, max_bytes, isolation)
    return read_without_empty(partition, offset, max_bytes, isolation) if read and read.has_empty else read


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
        except (OSError, StorageError, DecodeError) as error:
            partition.log.check_soon(offset)
            raise PartitionError(ErrorCode.KAFKA_STORAGE_ERROR, str(error)) from error
        if result.bytes:
            return result
        offset = read.next_offset
        skipped_bytes += read.bytes
    return LogRead((), 0, -1, offset)


def _filtered(read: LogRead, max_bytes: int) -> LogRead:
    """Return the batches of `read` that have records: as many as fit, and at least the first."""
    read.copy_cached()
    data = read.read()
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
