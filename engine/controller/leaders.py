"""The leader of each partition as this broker knows it, from the leaders' gossip; not replicated.

A newly elected leader announces itself to every broker (`members.gossip`); a higher term wins, so messages may arrive late
or twice. A restarted broker receives all leaderships again. A partition that no broker has announced has no leader.
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Iterator
from typing import NamedTuple

from engine.model.ids import NO_NODE


class Leader(NamedTuple):
    """The leader of one group."""

    node_id: int
    """-1: the last leader stepped down and no other has announced itself."""
    term: int
    in_sync: tuple[int, ...] = ()
    """The members that have all committed records, including the leader, as reported by the leader."""

    @property
    def has_failed(self) -> bool:
        """Whether the leader's replica has failed, which it announces by omitting itself from `in_sync`."""
        return self.node_id != NO_NODE and self.node_id not in self.in_sync


NO_LEADER = Leader(NO_NODE, -1)
"""No broker has announced anything. An equal but distinct value is an announcement that there is no leader."""


class Leaders:
    """The known partition leaders, by log id. Event loop thread only."""

    def __init__(self, changed: Callable[[], None]) -> None:
        """`changed` is called after each change of a leader, a term or the in-sync members."""
        self._known: dict[int, Leader] = {}
        self.overruled: defaultdict[int, set[int]] = defaultdict(set)
        """By broker, the groups whose announcement was ignored or replaced; `peers.stale_terms` consumes them."""
        self._changed = changed
        self.on_leader: list[Callable[[int, Leader], None]] = []
        """Called with (log id, leader) after each change."""

    def get(self, log_id: int) -> Leader:
        """Return the group's leader, or `NO_LEADER`."""
        return self._known.get(log_id, NO_LEADER)

    def learn(self, log_id: int, announced: Leader) -> bool:
        """Record an announced leader, unless a later term is known. Return whether anything changed."""
        known = self._known.get(log_id, NO_LEADER)
        if announced == self._known.get(log_id):
            return False
        is_second_leader = len({announced.node_id, known.node_id} - {NO_NODE}) == 2
        if announced.term < known.term or (announced.term == known.term and is_second_leader):
            self._overrule(log_id, announced)
            return False
        if announced.node_id != known.node_id:
            self._overrule(log_id, known)
        self._known[log_id] = announced
        self._changed()
        for listener in self.on_leader:
            listener(log_id, announced)
        return True

    def _overrule(self, log_id: int, leader: Leader) -> None:
        if leader.node_id != NO_NODE:
            self.overruled[leader.node_id].add(log_id)

    def withdraw(self, log_id: int, node_id: int) -> None:
        """End the leadership of a broker that has restarted, if it is still recorded."""
        known = self.get(log_id)
        if known.node_id == node_id:
            self.learn(log_id, Leader(NO_NODE, known.term))

    def forget(self, log_id: int) -> None:
        """Remove the entry of a deleted group."""
        self._known.pop(log_id, None)
        for log_ids in self.overruled.values():
            log_ids.discard(log_id)

    def counts(self) -> Counter[int]:
        """Return the number of groups that each broker leads."""
        return Counter(leader.node_id for leader in self._known.values())

    def __iter__(self) -> Iterator[int]:
        return iter(self._known)

    def __len__(self) -> int:
        return len(self._known)
