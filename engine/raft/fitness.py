"""The decision that a broker is unfit to lead, and the choice of its successors (ADR 63). Pure."""

from collections.abc import Collection, Mapping, Sequence, Set
from dataclasses import dataclass, field
from enum import StrEnum
from statistics import median_high

from engine.model.ids import NodeId
from engine.storage.disk_probe import SLOW_MS
from engine.storage.sync_monitor import SyncTimes

OVERDUE_MS = 2_000
SLOWER_FACTOR = 8
"""The ratio of two `rounded_ms` latencies from which one is far slower. The exact ones differ by over half of it."""
REPORTED_MIN_MS = 25


class Unfit(StrEnum):
    """The reason why a broker should not lead, most severe first. The first that applies is gossiped."""

    SYNC_OVERDUE = "sync_overdue"
    DISK_FAILING = "disk_failing"
    STARTING = "starting"
    FENCED = "fenced"
    DISK_FULL = "disk_full"
    SYNCS_SLOW = "syncs_slow"


CANNOT_WRITE = (Unfit.SYNC_OVERDUE, Unfit.DISK_FAILING)
_STORING = {Unfit.STARTING, Unfit.FENCED, Unfit.SYNCS_SLOW}
_SERVICE: Mapping[str, int] = {Unfit.SYNCS_SLOW: 3, Unfit.DISK_FULL: 2, Unfit.FENCED: 1}
"""How much a leader still serves; 0 for other causes. Unlike a fenced one, a full one deletes records and applies revocations."""


def most_severe(causes: Set[str]) -> Unfit | None:
    """Return the cause that a broker gossips, or None if it is fit."""
    return next((cause for cause in Unfit if cause in causes), None)


def rounded_ms(sync_ms: int) -> int:
    """Round a latency down to 0, 25, 50, 100 and so on, because hubs forward every report that changes."""
    return (
        0 if sync_ms < REPORTED_MIN_MS else REPORTED_MIN_MS << ((sync_ms // REPORTED_MIN_MS).bit_length() - 1)
    )


def judge(
    times: SyncTimes, peers_ms: Collection[int], *, is_full: bool, is_failing: bool = False
) -> Unfit | None:
    """Return why a broker is unfit, or None. `peers_ms` has the latencies that brokers on other hosts report."""
    if times.waiting_ms >= OVERDUE_MS:
        return Unfit.SYNC_OVERDUE
    if is_failing:
        return Unfit.DISK_FAILING
    if is_full:
        return Unfit.DISK_FULL
    if peers_ms and times.fastest_ms >= max(SLOW_MS, SLOWER_FACTOR * median_high(peers_ms)):
        return Unfit.SYNCS_SLOW
    return None


@dataclass(slots=True, kw_only=True)
class Fitness:
    """The fitness of the running brokers, as `node` sees it. Before `LEADER_FITNESS`, it has only peers' full disks."""

    node: int = -1
    unfit: Mapping[int, Set[str]] = field(default_factory=dict)
    """The causes of each unfit broker: values of `Unfit`, or ones from a later release. Set it with `update`."""
    full_nodes: frozenset[int] = frozenset()
    """The other brokers whose causes include a full disk."""
    fitter_nodes: Collection[int] = ()
    """While `node` is unfit to lead: the brokers that get a head start of one election timeout."""
    sync_ms: Mapping[int, int] = field(default_factory=dict)
    recovering: Collection[int] = ()
    """Brokers that have not completed their healthy period; see `relapses`."""

    def update(self, unfit: Mapping[int, Set[str]]) -> None:
        """Replace the causes of all brokers."""
        self.unfit = {node: causes for node, causes in unfit.items() if causes}
        self.full_nodes = frozenset(node for node in unfit if Unfit.DISK_FULL in unfit[node]) - {self.node}

    def serves(self, node: int) -> bool:
        """Return whether the broker would open a new partition, and serve its producers and consumers."""
        return self._causes(node) <= {Unfit.SYNCS_SLOW}

    def stores_records(self, node: int) -> bool:
        """Return whether a leader can count on the broker to store new records, even if it serves no clients."""
        return self._causes(node) <= _STORING

    def is_starting(self, node: int) -> bool:
        """Return whether the broker has a working disk, but has yet to accept Kafka clients."""
        return Unfit.STARTING in self._causes(node) and self.can_vote(node)

    def can_relieve(self, leader: int, successor: int) -> bool:
        """Return whether an unfit leader gains from handing over to `successor`.

        Disks that stall together are not overdue at the same moment, so the successor must also be far faster.
        """
        if self._service(successor) <= self._service(leader) or successor not in self.sync_ms:
            return False
        return most_severe(self.unfit[leader]) not in (Unfit.SYNC_OVERDUE, Unfit.SYNCS_SLOW) or (
            self.serves(successor) and SLOWER_FACTOR * self.sync_ms[successor] <= self.sync_ms[leader]
        )

    def can_vote(self, node: int) -> bool:
        """Return whether the broker's disk would store a vote."""
        return self._causes(node).isdisjoint(CANNOT_WRITE)

    def fittest(self, nodes: Sequence[NodeId]) -> list[NodeId]:
        """Return the best class of `nodes`: healthy, recovering, slow, full, fenced, starting, or unable to store a vote."""
        best = min(map(self._rank, nodes), default=None)
        return [node for node in nodes if self._rank(node) == best]

    def _causes(self, node: int) -> Set[str]:
        return self.unfit.get(node, frozenset())

    def _rank(self, node: int) -> tuple[int, ...]:
        return not self.can_vote(node), -self._service(node), node in self.recovering

    def _service(self, node: int) -> int:
        return min((_SERVICE.get(cause, 0) for cause in self._causes(node)), default=len(_SERVICE) + 1)
