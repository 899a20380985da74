"""The samples of a consumer group, and the measurements that follow from them. Pure."""

from dataclasses import dataclass, field
from itertools import pairwise
from typing import TYPE_CHECKING, NamedTuple

from rpk.group.lag_trends import Progress, Trend, classify

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence

    from rpk.client.kafka.groups import Member
    from rpk.client.kafka.model import TopicPartition
    from rpk.client.kafka.open_transactions import OpenTransaction

REJOINS_MIN = 2
"""The number of joins in one sampling period that counts as a restart loop, if one of these members left again."""
RESTARTING = "group_members_restarting"
"""The brokers' kind of condition for a restart loop, whose members may be too short-lived to sample."""


class Recorded(NamedTuple):
    """A problem that the brokers have recorded for a group."""

    kind: str
    summary: str
    cause: str
    fix: str

    @property
    def evidence(self) -> str:
        """The problem and its cause in one clause."""
        return f"{self.summary} ({self.cause})"


class Bounds(NamedTuple):
    """A partition's start, end and last stable offset."""

    start: int
    end: int
    stable: int


class Throttling(NamedTuple):
    """The consumer quotas of a group's clients, and the brokers' total throttle time. That is cumulative because a
    throttled client sends nothing to sample.
    """

    seconds: float
    limits: Sequence[str]


class GroupSample(NamedTuple):
    """A group at one moment."""

    state: str
    members: Sequence[Member]
    committed: Mapping[TopicPartition, int]
    unstable: frozenset[TopicPartition] = frozenset()
    """The partitions with an offset that is pending in a transaction."""

    @property
    def owners(self) -> dict[TopicPartition, Member]:
        """The member of each assigned partition."""
        return {key: each for each in self.members for key in each.assigned}

    @property
    def topics(self) -> set[str]:
        """The subscribed and assigned topics."""
        return {
            topic for each in self.members for topic in (*each.topics, *(key[0] for key in each.assigned))
        }

    @property
    def is_rebalancing(self) -> bool:
        """Whether a rebalance is in progress. A group is also Reconciling while a static member is away."""
        if self.state == "Reconciling" and any(each.has_left for each in self.members):
            return False
        return self.state not in ("Stable", "Empty", "Dead")

    @property
    def member_ids(self) -> set[str]:
        """The ids of the members."""
        return {each.member_id for each in self.members}


@dataclass
class GroupHistory:
    """The samples of a group over `seconds`, which is 0 unless it was watched."""

    name: str
    samples: list[GroupSample]
    counted: set[TopicPartition]
    """The partitions that count towards its lag."""
    before: Mapping[TopicPartition, Bounds]
    after: Mapping[TopicPartition, Bounds]
    """The bounds at the first and the last sample, of at least the partitions that this class names."""
    seconds: float = 0.0
    unowned: set[TopicPartition] = field(default_factory=set)
    """The subscribed partitions that had no member in the first sample, although the group was stable."""
    commit_logs: set[TopicPartition] = field(default_factory=set)
    """The partitions of the offsets topic that may be the group's, if this user may describe them."""
    entries_per_ms: Mapping[TopicPartition, int] = field(default_factory=dict)
    """The most entries seen with one timestamp in each busy commit log. A commit's entries share their timestamp."""
    overdue: Mapping[TopicPartition, int] = field(default_factory=dict)
    """The offset that a working consumer would have reached. The caller sets it."""
    late: Mapping[TopicPartition, int] = field(default_factory=dict)
    """The same, for a consumer that is also seen to restart."""
    empty_until: dict[TopicPartition, int] = field(default_factory=dict)
    """The offset up to which the lag consists of transaction markers and aborted records."""
    recorded: Sequence[Recorded] = ()
    """The brokers' active conditions of the group, causes before their effects."""
    holders: Sequence[str] = ()
    """The ids of the transactions that may hold the group's offsets."""
    blockers: Mapping[TopicPartition, OpenTransaction] = field(default_factory=dict)
    """The transactions at which the group waited during the whole period."""
    throttling: Throttling | None = None

    @property
    def first(self) -> GroupSample:
        """The first sample."""
        return self.samples[0]

    @property
    def last(self) -> GroupSample:
        """The last sample."""
        return self.samples[-1]

    @property
    def restarts(self) -> str:
        """The brokers' evidence that the consumers keep restarting."""
        return next((each.cause for each in self.recorded if each.kind == RESTARTING), "")

    def position(self, key: TopicPartition) -> int:
        """Return the offset of the next record to consume."""
        return max(self.after[key].start, self.last.committed.get(key, 0), self.empty_until.get(key, 0))

    def lag_in(self, key: TopicPartition) -> int:
        """Return the number of records not yet consumed."""
        return max(0, self.after[key].end - self.position(key))

    def written(self, key: TopicPartition) -> int:
        """Return how far the partition's end has moved."""
        return max(0, self.after[key].end - self.before[key].end)

    def commits(self, log: TopicPartition) -> int:
        """Return a low estimate of the commit requests in a commit log. Each writes one entry per partition."""
        assigned = (len(member.assigned) for each in self.samples for member in each.members)
        partitions = max(assigned, default=0) or len(self.counted) or 1
        return self.written(log) // min(partitions, self.entries_per_ms.get(log, partitions))

    def read(self, key: TopicPartition) -> int:
        """Return how far the committed offset has advanced. A first commit counts from the start of the log."""
        start = self.before[key].start
        return max(0, self.last.committed.get(key, start) - self.first.committed.get(key, start))

    def behind(self, reached: Mapping[TopicPartition, int]) -> set[TopicPartition]:
        """Return the partitions in which the group is below `reached`, unless a transaction blocks it there."""
        return {
            key for key in self.counted - self.blockers.keys() if self.position(key) < reached.get(key, 0)
        }

    @property
    def is_unknown(self) -> bool:
        """Whether nothing shows which partitions the group reads, as between consumers that have never committed."""
        return not self.counted and not self.first.committed and self.first.state != "Stable"

    @property
    def has_lost_members(self) -> bool:
        """Whether a member of any sample is missing from the last one."""
        return any(each.member_ids - self.last.member_ids for each in self.samples)

    @property
    def lag(self) -> int:
        """The total lag in the last sample."""
        return sum(map(self.lag_in, self.counted))

    @property
    def rates(self) -> tuple[float, float]:
        """The records written and committed per second."""
        if not self.seconds:
            return 0.0, 0.0
        written, read = sum(map(self.written, self.counted)), sum(map(self.read, self.counted))
        return written / self.seconds, read / self.seconds

    @property
    def catch_up_s(self) -> float | None:
        """The time until the last consumer has cleared its backlog; None if one of the backlogs does not shrink.

        Records that arrived during the sample are no backlog.
        """
        if self.blockers:
            return None
        owners = self.last.owners
        backlogs: dict[str, list[TopicPartition]] = {}
        for key in self.behind(self.overdue):
            backlogs.setdefault(owners[key].member_id if key in owners else str(key), []).append(key)
        longest_s = 0.0
        for keys in backlogs.values():
            gain = sum(self.read(key) - self.written(key) for key in keys)
            if gain <= 0:
                return None
            longest_s = max(longest_s, sum(map(self.lag_in, keys)) * self.seconds / gain)
        return longest_s

    @property
    def advanced(self) -> set[TopicPartition]:
        """The partitions whose committed offset grew, or was committed for the first time."""
        return {
            key for key, offset in self.last.committed.items() if offset > self.first.committed.get(key, -1)
        }

    @property
    def self_assigned(self) -> bool:
        """Whether consumers commit without joining the group, as those that call assign() do."""
        return not self.restarts and not any(each.members for each in self.samples) and bool(self.advanced)

    def trends(self, reached: Mapping[TopicPartition, int]) -> dict[Trend, set[TopicPartition]]:
        """Return the partitions that are behind and not catching up, by trend."""
        behind, owners = self.behind(reached), self.last.owners
        rewound = {key for key, at in self.first.committed.items() if self.last.committed.get(key, at) < at}
        return classify(
            {
                key: Progress(
                    owners[key].member_id if key in owners else str(key),
                    key in behind and key not in rewound,
                    self.written(key),
                    self.read(key),
                )
                for key in self.counted - self.unassigned - self.blockers.keys()
            }
        )

    @property
    def held(self) -> set[TopicPartition]:
        """The partitions whose offset was pending in a transaction in every sample, and never advanced."""
        return set(frozenset.intersection(*(each.unstable for each in self.samples))) - self.advanced

    @property
    def unassigned(self) -> set[TopicPartition]:
        """The partitions with unread records that had no member in any sample of a group that stayed stable."""
        if not self.unowned or any(each.state != "Stable" for each in self.samples):
            return set()
        return set(filter(self.lag_in, self.unowned.difference(*(each.owners for each in self.samples))))

    @property
    def outside_log(self) -> dict[TopicPartition, int]:
        """The committed offsets that are below the log's start or beyond its end, and have not changed."""
        return {
            key: offset
            for key, offset in self.first.committed.items()
            if key in self.counted
            and offset == self.last.committed.get(key)
            and not self.before[key].start <= offset <= self.before[key].end
        }

    def retained(self, keys: Iterable[TopicPartition]) -> int:
        """Return the number of offsets in these partitions, all of which a reset to their end skips."""
        return sum(self.before[key].end - self.before[key].start for key in keys)

    @property
    def rejoined(self) -> list[Member]:
        """Every sample of the members that joined, if enough did and one of them left again."""
        initial = self.first.member_ids
        joined = [
            member for each in self.samples for member in each.members if member.member_id not in initial
        ]
        ids = {each.member_id for each in joined}
        return joined if len(ids) >= REJOINS_MIN and ids - self.last.member_ids else []

    @property
    def stalled_by_restarts(self) -> set[TopicPartition]:
        """The partitions in which members that keep joining and leaving make no progress."""
        if not (members := self.rejoined) and not self.restarts:
            return set()
        stalled = self.behind(self.late) - self.advanced - self.outside_log.keys()
        # A member may leave before any sample shows its assignment.
        assigned = {key for each in members for key in each.assigned}
        return stalled & assigned if assigned else stalled


def count_rebalances(samples: Sequence[GroupSample]) -> int:
    """Return the number of rebalances seen. One that fits between two samples shows as a change of members."""
    return samples[0].is_rebalancing + sum(
        not old.is_rebalancing and (new.is_rebalancing or old.member_ids != new.member_ids)
        for old, new in pairwise(samples)
    )
