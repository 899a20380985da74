"""The start of a group's Raft log, which is always at a batch boundary.

Records can be deleted up to any offset, but data is replicated in whole batches. The Raft log therefore
starts with the batch that contains the log start offset. A follower whose log is reset receives that whole
batch, and then the exact offset in a `Trim` message.
"""

import logging
from typing import TYPE_CHECKING

from engine.raft.durable_records import StoredGroup
from engine.raft.entries import Mark, Position
from engine.raft.membership import Configuration
from engine.storage.errors import CorruptFile, OffsetOutOfRange
from engine.storage.read_plan import LogRead

if TYPE_CHECKING:
    from engine.storage.log import Log

logger = logging.getLogger("engine.raft")


def first_batch_offset(log: Log) -> int:
    """Return the base offset of the batch that contains the log start offset, or that offset if no batch does."""
    start = log.local_start_offset
    return start if log.segment_at(start) else first_batch_range(log).start  # retention needs no read


def first_batch_range(log: Log) -> range:
    """Return the offsets of the batch that contains the log start offset; an empty range there if no batch does.

    Raises `OSError` or `StorageSuspended` if the batch may be readable later: a Raft log that starts inside a batch cannot be copied.
    """
    start = log.local_start_offset
    try:
        read = log.read(start, 1, log.durable_offset)
    except (OffsetOutOfRange, CorruptFile) as error:
        log.raise_if_transient(error)
        logger.error("%s: no batch found at the log start offset %d: %s", log.partition, start, error)
        return range(start, start)
    if not read.bytes or read.first_base_offset > start:
        return range(start, start)
    return range(read.first_base_offset, read.next_offset)


def read_from(log: Log, offset: int, bytes_max: int, upto: int) -> LogRead:
    """As `Log.read_cached`, but also returns the first batch if it starts before the log start offset."""
    return log.read_cached(max(offset, log.local_start_offset), bytes_max, upto)


def initial_state(log: Log, configuration: Configuration) -> StoredGroup:
    """The metadata of a new group for this log, which is empty or was not replicated before.

    Each epoch of the data gets a term mark.
    """
    start_offset = first_batch_offset(log)
    stored = StoredGroup(configuration=configuration, start=Position(start_offset, 0))
    if log.cleaned_offset > log.local_start_offset:
        stored.purged_offset = log.cleaned_offset
    for epoch, first_offset in log.epochs.entries():
        offset = first_offset if first_offset > log.local_start_offset else start_offset
        stored.marks.append(Mark(epoch, len(stored.marks), offset))
        stored.term = epoch
    return stored
