"""Delays the first assignment of an empty group, so that instances that start together report their state first."""

from collections.abc import Callable
from typing import NamedTuple

from engine.base.clock import Clock


class _Joins(NamedTuple):
    first: float
    last: float
    """The time of the last join that extended the delay."""
    has_state: bool


class InitialDelays:
    """The running delays of one shard. They are not stored: a new coordinator assigns at once."""

    def __init__(self, clock: Clock, delay_ms: Callable[[str, bool], int]) -> None:
        """`delay_ms` returns a group's delay, given its id and whether its first member reported local state."""
        self._clock = clock
        self._delay_ms = delay_ms
        self._joins: dict[str, _Joins] = {}

    def __contains__(self, group_id: str) -> bool:
        return group_id in self._joins

    def start(self, group_id: str, *, has_state: bool) -> None:
        now = self._clock.monotonic()
        self._joins[group_id] = _Joins(now, now, has_state)

    def extend(self, group_id: str, rebalance_timeout_ms: int) -> None:
        """Restart a running delay for a new member, unless it would then exceed the rebalance timeout."""
        if group_id in self._joins:
            joins, now = self._joins[group_id], self._clock.monotonic()
            if (now - joins.first) * 1000 + self._delay_ms(group_id, joins.has_state) <= rebalance_timeout_ms:
                self._joins[group_id] = joins._replace(last=now)

    def end_if_due(self, group_id: str) -> None:
        joins, now = self._joins.get(group_id), self._clock.monotonic()
        if joins is not None and (now - joins.last) * 1000 >= self._delay_ms(group_id, joins.has_state):
            self.end(group_id)

    def end(self, group_id: str) -> None:
        self._joins.pop(group_id, None)
