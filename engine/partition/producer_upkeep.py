"""Counts and expires the producer state of a shard's replicas, visiting only those that changed or are due."""

from collections.abc import Awaitable, Callable
from typing import TYPE_CHECKING

from engine.base.agenda import Agenda
from engine.base.clock import Clock, expiry_ms
from engine.partition.open_transactions import OpenTransactions
from engine.storage.compactor import note_expired_producers

if TYPE_CHECKING:
    from engine.partition.partition import Partition
    from engine.storage.log import Log
    from engine.storage.storage import Storage

EVERY_ROUND = -(2**63)
FOREVER_MS = 2**62


class ProducerUpkeep:
    """The number of producer entries of each replica, and the last use of its oldest one. Loop thread only."""

    def __init__(
        self, storage: Storage, clock: Clock, replica: Callable[[str, int], Partition | None]
    ) -> None:
        """`replica` looks up an open replica by topic and index."""
        self._logs = storage.logs
        self._backlog = storage.new_backlog()
        self._clock = clock
        self._replica = replica
        self._counts: dict[int, int] = {}
        """The number of entries by log id, for the replicas that have any."""
        self._total = 0
        self._last_uses = Agenda()
        self._open_transactions = OpenTransactions()

    def count(self, limit: int) -> int:
        """Return the number of entries. Up to half of `limit`, it may lack the changes that are still in the backlog.

        Above `limit` all replicas are counted again, as eviction changes no log.
        """
        self._note_changes(self._backlog.take_round())
        if 2 * self._total > limit:
            self._note_changes(self._backlog.take_all())
        if self._total > limit:
            for log_id in tuple(self._counts):
                self._recount(log_id)
        return self._total

    def expire(self, older_than_ms: int) -> int:
        """Forget idempotent producers idle for `older_than_ms`, and return their number.

        Producers with an open transaction never expire, so those that block consumers are reported.
        """
        self._note_changes(self._backlog.take_all())
        due = self._last_uses.take_due(expiry_ms(self._clock) - older_than_ms)
        partitions = [partition for log_id in due if (partition := self._partition(log_id)) is not None]
        self._open_transactions.check(partitions, self._clock.monotonic())
        expired = 0
        for partition in partitions:
            if count := partition.expire_producers(older_than_ms):
                expired += count
                note_expired_producers(partition.log)
            log_id = partition.log.log_id
            self._recount(log_id)
            # An open transaction may have to be reported, and the state is reloaded after a repair.
            if partition.producers.transactions or partition.log.damage:
                self._last_uses.schedule(log_id, EVERY_ROUND)
            elif last_uses := partition.producers.idle_since():
                self._last_uses.schedule(log_id, min(last_uses))
        return expired

    async def expire_confirmed(
        self, expiration_ms: Callable[[], int], confirm: Callable[[], Awaitable[bool]]
    ) -> int:
        """Like `expire`, but keep all producers unless `confirm` finds the setting current (ADR 66)."""
        decided_ms = expiry_ms(self._clock)
        if self._has_idle(decided_ms - expiration_ms()) and await confirm():
            return self.expire(min(expiration_ms() + expiry_ms(self._clock) - decided_ms, FOREVER_MS))
        return self.expire(FOREVER_MS)

    def _has_idle(self, before_ms: int) -> bool:
        self._note_changes(self._backlog.take_all())
        due = self._last_uses.take_due(before_ms)
        for log_id in due:
            self._last_uses.schedule(log_id, EVERY_ROUND)
        return any(
            min(partition.producers.idle_since(), default=FOREVER_MS) <= before_ms
            for partition in map(self._partition, due)
            if partition is not None
        )

    def _note_changes(self, logs: list[Log]) -> None:
        for log in logs:
            self._recount(log.log_id)
            self._last_uses.schedule(log.log_id, EVERY_ROUND)

    def _recount(self, log_id: int) -> None:
        self._total -= self._counts.pop(log_id, 0)
        partition = self._partition(log_id)
        if partition is not None and (count := len(partition.producers)):
            self._counts[log_id] = count
            self._total += count

    def _partition(self, log_id: int) -> Partition | None:
        log = self._logs.get(log_id)
        partition = None if log is None else self._replica(*log.partition)
        return partition if partition is not None and partition.log is log else None
