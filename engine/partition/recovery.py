"""Recovery of producer state from the newest snapshot and the batches after it."""

import logging
from functools import partial
from typing import TYPE_CHECKING

from engine.base.clock import Clock, stamp_ms
from engine.partition.producer_state import ProducerStates, SnapshotError
from engine.storage.damage import is_unreadable
from engine.storage.errors import CorruptFile, StorageSuspended
from engine.storage.replay import replay

if TYPE_CHECKING:
    from engine.storage.log import Log
    from engine.wire.batch_header import BatchHeader, Buffer

_logger = logging.getLogger("engine.partition")


def decode_producer_state(state: bytes, log: Log) -> ProducerStates:
    """Decode another replica's `ProducerStates.before` snapshot. Return an empty state if it is invalid."""
    try:
        return ProducerStates.from_bytes(state) if state else ProducerStates()
    except SnapshotError as error:
        _logger.warning("%s: cannot read the producer state that the leader sent: %s", log.partition, error)
        return ProducerStates()


def record_batch(states: ProducerStates, header: BatchHeader, batch: Buffer, now_ms: int) -> None:
    states.record(header, header.max_timestamp if header.log_append_time else -1, now_ms)
    if header.is_transactional:
        states.record_transactional(header, batch)


def restore_producers(log: Log, clock: Clock) -> ProducerStates:
    """Like `load_producers`, but blocks on the disk, and includes the write queue."""
    scan = _ProducerScan(log, clock)
    while scan.offset < log.durable_offset:
        try:
            for header, batch in log.stored_batches(scan.offset):
                scan.add(header, batch)
            break
        except CorruptFile as error:
            scan.skip_damage(error)
    for header, batch in log.tail.unsynced_batches(scan.offset, log.end_offset):
        scan.add(header, batch)
    return scan.states


async def load_producers(log: Log, clock: Clock, *, skip_damage: bool = True) -> ProducerStates:
    """Rebuild a partition's producer state from its log, to which nothing is appended meanwhile.

    An invalid snapshot only causes a longer scan. By default damage is skipped, up to the end of the segment if its extent is
    unknown. The partition is still served, without the producers and transactions that appear only there. Raises
    `StorageError` or `OSError` if the log cannot be read.
    """
    scan = _ProducerScan(log, clock)
    while scan.offset < log.durable_offset:
        try:
            async with log.context.files.readers.scans:
                async for header, batch in replay(log, scan.offset, partial(log.stored_batches, wait=False)):
                    scan.add(header, batch)
            break
        except CorruptFile as error:
            if not skip_damage:
                raise
            scan.skip_damage(error)
    return scan.states


async def load_only_copy(log: Log, clock: Clock) -> ProducerStates:
    """Like `load_producers`, but raise `StorageSuspended` instead of skipping records that the disk may return soon."""
    scrubber = log.context.scrubber
    if log.damage:
        await scrubber.retry_unreadable(log)
    try:
        return await load_producers(log, clock, skip_damage=False)
    except CorruptFile as error:
        log.raise_if_transient(error)
        if scrubber.expects_recovery(log):
            raise StorageSuspended(f"{log.partition} waits for its read errors to pass: {error}") from error
    return await load_producers(log, clock)


class _ProducerScan:
    """The producer state of a log below `offset`, starting from its snapshot."""

    def __init__(self, log: Log, clock: Clock) -> None:
        self._log = log
        self._now_ms = stamp_ms(clock)
        self.states = ProducerStates()
        # The first segment may have deleted records below the start offset, whose producers no snapshot has yet.
        self.offset = min(log.bases[0], log.local_start_offset)
        snapshot = log.snapshot
        if snapshot is None or snapshot.offset > log.end_offset:
            return
        try:
            self.states = ProducerStates.from_bytes(snapshot.blob)
        except SnapshotError as error:
            _logger.warning(
                "%s: the producer snapshot cannot be read, scanning the whole log instead: %s",
                log.partition,
                error,
            )
            return
        if snapshot.offset < self.offset:
            self.states.forget_transactions()
        self.offset = max(self.offset, snapshot.offset)

    def add(self, header: BatchHeader, batch: Buffer) -> None:
        if header.producer_id >= 0 and header.base_offset >= self.offset:
            record_batch(self.states, header, batch, self._now_ms)
        self.offset = header.next_offset

    def skip_damage(self, error: CorruptFile) -> None:
        log = self._log
        log.raise_if_transient(error)
        _logger.error("%s: producers in a damaged part of the log are unknown: %s", log.partition, error)
        self.states.omits_unreadable = is_unreadable(log.damage)
        if self.offset < log.local_start_offset:
            self.states.forget_transactions()
            self.offset = log.local_start_offset
        else:
            self.offset = _next_readable_offset(log, self.offset)


def _next_readable_offset(log: Log, offset: int) -> int:
    """Return the next readable offset after an unreadable `offset`: the end of the known damage, or the next
    segment.
    """
    for damage in log.damage:
        if damage.start <= offset < damage.end:
            return damage.end
    return next((base for base in log.bases if base > offset), log.durable_offset)
