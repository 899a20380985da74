"""Delays the first assignment of an empty group, so that instances that start together report their state first."""

from collections.abc import Callable

from engine.base.clock import Clock


class InitialDelays:
    """The running delays of one shard. They are not stored: a new coordinator assigns at once."""

    def __init__(self, clock: Clock, delay_ms: Callable[[str], int]) -> None:
        self._clock = clock
        self._delay_ms = delay_ms
        self._joins: dict[str, tuple[float, float]] = {}
        """For each delayed group, the times of its first join and of the last join that extended the delay."""

    def __contains__(self, group_id: str) -> bool:
        return group_id in self._joins

    def start(self, group_id: str) -> None:
        now = self._clock.monotonic()
        self._joins[group_id] = now, now

    def extend(self, group_id: str, rebalance_timeout_ms: int) -> None:
        """Restart a running delay for a new member, unless it would then exceed the rebalance timeout."""
        if group_id in self._joins:
            first, now = self._joins[group_id][0], self._clock.monotonic()
            if (now - first) * 1000 + self._delay_ms(group_id) <= rebalance_timeout_ms:
                self._joins[group_id] = first, now

    def end_if_due(self, group_id: str) -> None:
        joins = self._joins.get(group_id)
        if joins is not None and (self._clock.monotonic() - joins[1]) * 1000 >= self._delay_ms(group_id):
            self.end(group_id)

    def end(self, group_id: str) -> None:
        self._joins.pop(group_id, None)
