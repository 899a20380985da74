"""ListOffsets: what each timestamp, real or negative, means on one partition.

-1 latest (or last stable)   -2 earliest            -3 record with the largest timestamp (KIP-734)
-4 earliest local (KIP-405)  -5 latest tiered       -6 earliest not yet tiered (KIP-1023)
"""

from typing import TYPE_CHECKING, NamedTuple

from engine.partition.errors import PartitionError
from engine.storage.errors import StorageError
from engine.storage.lookup import find_max_timestamp, find_timestamp
from engine.wire.error_codes import ErrorCode

if TYPE_CHECKING:
    from engine.partition.partition import Partition
    from engine.storage.lookup import Run

LATEST = -1
EARLIEST = -2
MAX_TIMESTAMP = -3
EARLIEST_LOCAL = -4
LATEST_TIERED = -5
EARLIEST_PENDING_UPLOAD = -6


class ListedOffset(NamedTuple):
    """A ListOffsets result. All fields are -1 if no record matches."""

    offset: int
    timestamp: int
    leader_epoch: int


NO_MATCH = ListedOffset(-1, -1, -1)


def is_local_boundary(partition: Partition, timestamp: int) -> bool:
    """Return whether `boundary_offset` gives the whole result, with no search and no object storage."""
    if timestamp == EARLIEST:  # the epoch of an archived record may be known only to the archive
        return partition.log.start_offset >= partition.log.local_start_offset
    return timestamp == LATEST


def require_local_search(partition: Partition, timestamp: int) -> None:
    """Raise `PartitionError` for a search by time that would miss records because their archive is unavailable."""
    log = partition.log
    if (timestamp >= 0 or timestamp == MAX_TIMESTAMP) and log.start_offset < log.local_start_offset:
        raise PartitionError(
            ErrorCode.KAFKA_STORAGE_ERROR,
            f"the records before offset {log.local_start_offset} are in object storage, which is unavailable",
        )


def boundary_offset(partition: Partition, timestamp: int, isolation: int) -> ListedOffset:
    """Resolve LATEST, EARLIEST or EARLIEST_LOCAL."""
    if timestamp == LATEST:
        return ListedOffset(partition.readable_upto(isolation), -1, partition.leader_epoch)
    log = partition.log
    offset = log.start_offset if timestamp == EARLIEST else log.local_start_offset
    return ListedOffset(offset, -1, _epoch_at(partition, offset))


async def find_offset(partition: Partition, timestamp: int, isolation: int, run: Run) -> ListedOffset:
    """Find the first committed record at or after `timestamp` ms, or resolve a special negative timestamp.

    Raises `PartitionError`: UNSUPPORTED_VERSION for an unknown negative value, or KAFKA_STORAGE_ERROR.
    """
    if timestamp in {LATEST, EARLIEST, EARLIEST_LOCAL}:
        return boundary_offset(partition, timestamp, isolation)
    if timestamp in {LATEST_TIERED, EARLIEST_PENDING_UPLOAD}:
        return NO_MATCH
    if timestamp < MAX_TIMESTAMP:
        raise PartitionError(ErrorCode.UNSUPPORTED_VERSION, f"unknown special timestamp {timestamp}")
    upto = partition.readable_upto(isolation)
    try:
        if timestamp == MAX_TIMESTAMP:
            match = await find_max_timestamp(partition.log, upto, run)
        else:
            match = await find_timestamp(partition.log, timestamp, upto, run)
    except (StorageError, OSError) as error:
        raise PartitionError(ErrorCode.KAFKA_STORAGE_ERROR, str(error)) from error
    return NO_MATCH if match is None else ListedOffset(match.offset, match.timestamp, match.leader_epoch)


def _epoch_at(partition: Partition, offset: int) -> int:
    """The leader epoch of the record at `offset`; the current one where the log does not know."""
    epoch = partition.log.epochs.epoch_at(offset)
    return partition.leader_epoch if epoch < 0 else epoch
