"""Computes how many active tasks of each subtopology an owner (a process or a thread) gets.

An owner's share of each subtopology, and of all tasks, is proportional to its weight, rounded up or down.
Choosing the shares to round up is a bipartite matching problem that always has a solution (matrix rounding).
"""

from collections import Counter, deque
from collections.abc import Collection, Iterable, Mapping
from heapq import nlargest

from engine.coordinator.groups.streams.tasks import Task

Claim = tuple[str, Task]
"""An owner, and a task that it runs or has state for."""
_Share = tuple[str, str | None]
"""An owner and a subtopology. The subtopology None is padding that makes each owner's total an integer."""


def quotas(tasks: Collection[Task], weights: Mapping[str, int], claims: Iterable[Claim]) -> Counter[_Share]:
    """Return the task count by owner and subtopology, rounding in favor of the earlier claims."""
    rounding = _Rounding(tasks, weights)
    free = set(tasks)
    granted = Counter[_Share]()
    claimed: set[_Share] = set()
    for owner, task in claims:
        if task not in free:
            continue
        share = owner, task.subtopology
        if granted[share] == rounding.quotas[share]:
            claimed.add(share)
            if not rounding.try_round_up(*share):
                continue
        granted[share] += 1
        free.remove(task)
    rounding.complete(claimed)
    return rounding.quotas


class _Rounding:
    """Shares that start rounded down. Dicts serve as ordered sets, which keeps the result deterministic."""

    def __init__(self, tasks: Collection[Task], weights: Mapping[str, int]) -> None:
        total_weight = sum(weights.values())
        counts = Counter[str | None](task.subtopology for task in tasks)
        counts[None] = -len(tasks) % total_weight
        self.quotas = Counter[_Share]()
        self._remainders = dict(counts)
        self._room = {owner: counts.total() // total_weight * weight for owner, weight in weights.items()}
        self._rounded_up: dict[str, dict[str | None, None]] = {owner: {} for owner in weights}
        self._rounded_down: dict[str | None, dict[str, None]] = {name: {} for name in counts}
        for name, count in counts.items():
            for owner, weight in weights.items():
                whole, fraction = divmod(count * weight, total_weight)
                self.quotas[owner, name] = whole
                self._remainders[name] -= whole
                self._room[owner] -= whole
                if fraction:
                    self._rounded_down[name][owner] = None

    def try_round_up(self, owner: str, name: str | None) -> bool:
        if not (self._remainders[name] and self._room[owner] and owner in self._rounded_down[name]):
            return False
        self._rounded_up[owner][name] = self._rounded_down[name].pop(owner)
        self._add(owner, name, 1)
        return True

    def _round_down(self, owner: str, name: str | None) -> None:
        self._rounded_down[name][owner] = self._rounded_up[owner].pop(name)
        self._add(owner, name, -1)

    def _add(self, owner: str, name: str | None, count: int) -> None:
        self.quotas[owner, name] += count
        self._remainders[name] -= count
        self._room[owner] -= count

    def complete(self, claimed: Collection[_Share]) -> None:
        """Distribute all remainders, rounding a `claimed` share down only as a last resort."""
        for name, owners in self._rounded_down.items():
            for owner in nlargest(self._remainders[name], owners, key=self._room.__getitem__):
                self.try_round_up(owner, name)
        for protected in (claimed, ()):
            for name in self._remainders:
                while self._remainders[name] and self._augment(name, protected):
                    pass

    def _augment(self, start: str | None, protected: Collection[_Share]) -> bool:
        """Place one more task of `start` along a shortest augmenting path. Return whether there is one."""
        receivers = [owner for owner, room in self._room.items() if room]
        displaced_by: dict[str | None, _Share | None] = {start: None}
        visited: set[str] = set()
        queue = deque([start])
        while queue:
            name = queue.popleft()
            for owner in self._rounded_down[name]:
                if owner in visited:
                    continue
                visited.add(owner)
                for other in self._rounded_up[owner]:
                    if other in displaced_by or (owner, other) in protected:
                        continue
                    displaced_by[other] = owner, name
                    queue.append(other)
                    receiver = next(filter(self._rounded_down[other].__contains__, receivers), None)
                    if receiver is not None:
                        return self._shift(receiver, other, displaced_by)
        return False

    def _shift(self, owner: str, name: str | None, displaced_by: Mapping[str | None, _Share | None]) -> bool:
        while (previous := displaced_by[name]) is not None:
            self._round_down(previous[0], name)
            self.try_round_up(owner, name)
            owner, name = previous
        return self.try_round_up(owner, name)
