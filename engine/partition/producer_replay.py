"""Rebuilds a replica's producer state after its log was truncated, lost appends or was repaired. Loop thread only."""

from typing import TYPE_CHECKING

from engine.base.clock import Clock
from engine.partition.errors import PartitionError
from engine.partition.recovery import load_producers, restore_producers
from engine.storage.damage import is_unreadable
from engine.storage.snapshots import Snapshot
from engine.wire.error_codes import ErrorCode

if TYPE_CHECKING:
    from engine.partition.producer_state import ProducerStates
    from engine.storage.log import Log


def rebuild(log: "Log", current: "ProducerStates", clock: Clock) -> "ProducerStates":
    """Return a new state from the newest snapshot and the log. Raises `StorageError` or `OSError`."""
    log.reload_snapshot()
    _keep_deleted_producers(log, current)
    return restore_producers(log, clock)


async def reload(log: "Log", current: "ProducerStates", clock: Clock) -> "ProducerStates | None":
    """Like `rebuild`, but awaits the disk. Return None if the log's start or end moved meanwhile."""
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


def has_regained_records(log: "Log", producers: "ProducerStates") -> bool:
    """Whether the state was loaded during read errors that have ended since."""
    return producers.omits_unreadable and not is_unreadable(log.damage)


def require_aborted_known(log: "Log", producers: "ProducerStates") -> None:
    """Raise a retriable `PartitionError` until returned records are replayed, since they may be aborted."""
    if has_regained_records(log, producers):
        raise PartitionError(
            ErrorCode.KAFKA_STORAGE_ERROR, f"{log.partition} is about to reload its transactions"
        )


def has_unknown_transactions(producers: "ProducerStates") -> bool:
    """Whether the transaction state is incomplete because part of the log was corrupt when it was replayed."""
    transactions = producers.transactions
    return transactions is not None and transactions.has_unreadable
