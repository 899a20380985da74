"""Rebuilds a replica's producer state after its log was truncated, lost appends or was repaired. Loop thread only."""

from typing import TYPE_CHECKING

from engine.base.clock import Clock, stamp_ms
from engine.partition.recovery import load_producers, record_batch, restore_producers
from engine.storage.snapshots import Snapshot

if TYPE_CHECKING:
    from engine.partition.producer_state import ProducerStates
    from engine.storage.log import Log
    from engine.wire.batch_header import BatchHeader, Buffer


class ProducerReplay:
    """Tracks whether a partition's producer state is stale, and keeps the batches that a rebuild cannot read."""

    __slots__ = ("is_stale", "unsynced")

    def __init__(self) -> None:
        self.is_stale = False
        """Whether the state must be rebuilt before the replica leads or takes a snapshot."""
        self.unsynced: list[tuple[BatchHeader, Buffer]] = []
        """While the state is stale: the producers' batches that cannot be read from the log yet."""

    def forget_durable(self, durable_offset: int) -> None:
        """Drop the batches that can now be read from the log."""
        self.unsynced = [entry for entry in self.unsynced if entry[0].next_offset > durable_offset]

    def truncate(self, end_offset: int) -> None:
        """Drop the batches that end after `end_offset`."""
        self.unsynced = [entry for entry in self.unsynced if entry[0].next_offset <= end_offset]

    def reset(self) -> None:
        """Note that the partition's producer state matches its log again."""
        self.is_stale = False
        self.unsynced = []

    def rebuild(self, log: "Log", current: "ProducerStates", clock: Clock) -> "ProducerStates":
        """Return a new state from the newest snapshot, the log and the unsynced batches.

        Raises `StorageError` or `OSError`.
        """
        log.reload_snapshot()
        _keep_deleted_producers(log, current)
        producers = restore_producers(log, clock)
        for header, batch in self.unsynced:
            if header.next_offset > log.durable_offset:
                record_batch(producers, header, batch, stamp_ms(clock))
        return producers


async def reload(log: "Log", current: "ProducerStates", clock: Clock) -> "ProducerStates | None":
    """Like `ProducerReplay.rebuild`, but awaits the disk. Return None if the log's start or end moved meanwhile."""
    if log.durable_offset < log.end_offset:
        await log.context.flusher.run(lambda: None)
    before = log.generation, log.bases[0], log.durable_offset
    log.snapshot = await log.context.snapshots.newest(log.directory, log.end_offset)
    _keep_deleted_producers(log, current)
    producers = await load_producers(log, clock, skip_damage=False)
    return producers if (log.generation, log.bases[0], log.end_offset) == before else None


def _keep_deleted_producers(log: "Log", current: "ProducerStates") -> None:
    first = log.bases[0]
    if (log.snapshot.offset if log.snapshot else 0) < first and not has_unknown_transactions(current):
        # A truncation removed the snapshots, so the producers of deleted segments are only in memory.
        state = current.before(first)
        log.snapshot = Snapshot(first, state) if state else log.snapshot


def has_unknown_transactions(producers: "ProducerStates") -> bool:
    """Whether the transaction state is incomplete because part of the log was corrupt when it was replayed."""
    transactions = producers.transactions
    return transactions is not None and transactions.has_unreadable
