"""Rules that detect stuck or slow consumers, endless rebalances and committed offsets outside the log. Pure.

The Kafka API does not tell when a group last committed, and a short sample cannot tell a stuck consumer from one
that commits infrequently. A consumer is therefore suspected only if its pending records are also older than the
usual commit intervals.
"""

from __future__ import annotations

from itertools import pairwise
from shlex import quote
from types import MappingProxyType
from typing import TYPE_CHECKING, NamedTuple

from rpk.cluster.health.finding import WARNING, Finding, Loss
from rpk.doctor.survey import capped, counted, named, named_partitions, not_checked
from rpk.doctor.transaction_checks import transaction_kind
from rpk.group import stalls
from rpk.group.lag_trends import SKEW_FIX, Progress, Trend, classify, slow_fix

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

    from rpk.client.kafka.model import TopicPartition
    from rpk.group.lag_causes import PartitionOffsets

AREA = "groups"
OVERDUE_S = 60.0
"""The age of pending records from which a consumer is suspected. Kafka Connect commits at this interval."""
LATE_S = 15.0
"""The age of pending records from which a group is listed as undecided."""
REBALANCES_MIN = 3
"""The number of rebalances in one sampling period that counts as repeated."""
SETTLED_SAMPLES = 6
"""The number of samples without a rebalance that clears a group that was seen rebalancing."""
_SETTLED = ("Stable", "Empty", "Dead")
_REBALANCING = ("group_keeps_rebalancing",)
"""The brokers' kind of condition for the same problem."""


class GroupMember(NamedTuple):
    """A member, with its client id and host in `client`."""

    member_id: str
    client: str
    assigned: frozenset[TopicPartition]
    topics: frozenset[str] = frozenset()
    """The subscribed topics."""


class Retention(NamedTuple):
    """A topic's retention limits and the size of one partition. None: unlimited or unknown."""

    time_ms: int | None
    size_max: int | None
    size: int | None


class GroupSample(NamedTuple):
    """A group at one moment."""

    state: str
    members: Sequence[GroupMember]
    committed: Mapping[TopicPartition, int]
    unstable: frozenset[TopicPartition] = frozenset()
    """The assigned partitions with an offset that is pending in a transaction."""

    @property
    def assigned(self) -> set[TopicPartition]:
        """The partitions that have a member."""
        return {key for each in self.members for key in each.assigned}

    @property
    def is_rebalancing(self) -> bool:
        """Whether a rebalance is in progress."""
        return self.state not in _SETTLED

    @property
    def member_ids(self) -> set[str]:
        """The ids of the members."""
        return {each.member_id for each in self.members}


class GroupHistory(NamedTuple):
    """The samples of a group over `seconds`, and its partitions' offsets at the first one."""

    name: str
    samples: list[GroupSample]
    offsets: dict[TopicPartition, PartitionOffsets]
    late: Mapping[TopicPartition, int]
    """The offset below which a partition's records are older than LATE_S."""
    overdue: Mapping[TopicPartition, int]
    """The offset below which they are older than OVERDUE_S."""
    seconds: float = 0.0
    unread: Mapping[TopicPartition, int] = MappingProxyType({})
    """The number of unread records in each subscribed partition that had no member in the first sample."""
    restarts: str = ""
    """The brokers' evidence that the consumers keep restarting."""
    holders: Sequence[str] = ()
    """The ids of the transactions that may hold the group's offsets."""
    retention: Retention | None = None
    """The retention of the first partition in `overtaken`."""
    ends: Mapping[TopicPartition, int] = MappingProxyType({})
    """The partitions' end offsets after the last sample, if the group is behind."""

    def _is_unchanged(self, key: TopicPartition) -> bool:
        return self.samples[0].committed.get(key) == self.samples[-1].committed.get(key)

    @property
    def held(self) -> set[TopicPartition]:
        """The partitions whose offset was pending in a transaction in every sample, and never committed."""
        return set(
            filter(self._is_unchanged, frozenset.intersection(*(each.unstable for each in self.samples)))
        )

    @property
    def unassigned(self) -> set[TopicPartition]:
        """The partitions with unread records that had no member in any sample of a group that stayed stable."""
        if not self.unread or any(each.state != "Stable" for each in self.samples):
            return set()
        return set(self.unread).difference(*(each.assigned for each in self.samples))

    @property
    def stalled(self) -> set[TopicPartition]:
        """The partitions with old pending records whose offset has not changed, with or without a member."""
        return {
            key
            for key, each in self.offsets.items()
            if each.position + 1 < self.late.get(key, 0)
            and (each.committed or 0) >= (each.start or 0)
            and self._is_unchanged(key)
        }

    @property
    def short_lived(self) -> list[GroupMember]:
        """Every sample of the members that both joined and left between the first sample and the last."""
        lasting = self.samples[0].member_ids | self.samples[-1].member_ids
        return [member for each in self.samples for member in each.members if member.member_id not in lasting]

    @property
    def stalled_by_restarts(self) -> set[TopicPartition]:
        """The stalled partitions of members that keep joining and leaving."""
        members = self.short_lived
        if len({each.member_id for each in members}) < stalls.REJOINS_MIN and not self.restarts:
            return set()
        # A member may leave before any sample shows its assignment.
        assigned = {key for each in members for key in each.assigned}
        return self.stalled & assigned if assigned else self.stalled

    @property
    def overtaken(self) -> dict[TopicPartition, PartitionOffsets]:
        """The partitions whose committed offset is below the log's start, and has not changed."""
        return {
            key: each for key, each in self.outside_log.items() if (each.committed or 0) < (each.start or 0)
        }

    def progress(self, old_below: Mapping[TopicPartition, int]) -> dict[TopicPartition, Progress]:
        """Return the progress of each assigned partition. Records below `old_below` are old."""
        first, last = self.samples[0], self.samples[-1]
        progress = {}
        for member in last.members:
            for key in member.assigned:
                offsets, committed = self.offsets.get(key), last.committed.get(key, 0)
                progress[key] = Progress(
                    member=member.member_id,
                    # Applications that commit the last offset instead of the next one always lag by one.
                    is_behind=offsets is not None
                    and max(offsets.position, committed) + 1 < old_below.get(key, 0),
                    written=max(0, self.ends.get(key, 0) - (offsets.end or 0)) if offsets else 0,
                    read=abs(committed - first.committed.get(key, 0)),
                )
        return progress

    @property
    def is_behind(self) -> bool:
        """Whether an assigned partition has overdue records."""
        return any(each.is_behind for each in self.progress(self.overdue).values())

    def waiting(self, old_below: Mapping[TopicPartition, int]) -> dict[TopicPartition, GroupMember]:
        """Return the partitions with old pending records whose member has committed nothing since the first sample."""
        stopped = classify(self.progress(old_below))[Trend.STOPPED]
        return {key: member for member in self.samples[-1].members for key in member.assigned & stopped}

    @property
    def outside_log(self) -> dict[TopicPartition, PartitionOffsets]:
        """The partitions whose committed offset is below the log's start or beyond its end, and has not changed."""
        return {
            key: each
            for key, each in self.offsets.items()
            if each.committed == self.samples[-1].committed.get(key)
            and not (each.start or 0) <= (each.committed or 0) <= (each.end or 0)
        }

    @property
    def rebalances(self) -> int:
        """The number of rebalances seen. One that fits between two samples shows as a change of members."""
        return self.samples[0].is_rebalancing + sum(
            not old.is_rebalancing and (new.is_rebalancing or old.member_ids != new.member_ids)
            for old, new in pairwise(self.samples)
        )

    @property
    def is_suspicious(self) -> bool:
        """Whether further samples are needed."""
        recent = self._replace(samples=self.samples[-SETTLED_SAMPLES:])
        return bool(
            recent.rebalances or self.is_behind or self.held or self.unassigned or self.stalled_by_restarts
        )


def group_findings(histories: Sequence[GroupHistory]) -> Iterator[Finding]:
    """Report the groups' problems, and name the groups that may only commit infrequently."""
    held, rebalancing, stuck, behind, undecided = [], [], [], [], []
    for each in histories:
        if each.seconds and each.held:
            held.append(_held(each))
        elif finding := _restart_loop(each) or _rebalancing(each):
            rebalancing.append(finding)
        elif each.seconds and each.samples[0].members and each.waiting(each.overdue):
            stuck.append(_stuck(each))
        elif each.seconds and each.samples[0].members and (finding := _behind(each)):
            behind.append(finding)
        elif each.waiting(each.late):
            undecided.append(each.name)
    yield from capped(held, "groups cannot fetch their offsets")
    yield from capped(
        [_unassigned(each) for each in histories if each.seconds and each.unassigned],
        "groups have unassigned partitions",
    )
    yield from capped(rebalancing, "groups are rebalancing")
    yield from capped(stuck, "groups are not committing")
    yield from capped(behind, "groups are falling behind")
    yield from capped(
        [finding for each in histories for finding in _outside_log(each)],
        "groups have offsets outside the log",
    )
    if undecided:
        yield not_checked(
            AREA,
            f"whether the consumers of group {named(undecided)} are stuck",
            f"records have been pending for more than {LATE_S:.0f} s, which infrequent commits also cause; "
            f"run rpk group why {quote(undecided[0])} --for 60s",
        )


def _held(group: GroupHistory) -> Finding:
    holders = group.holders
    return Finding(
        AREA,
        WARNING,
        f"group {group.name} cannot fetch its offsets while {stalls.holder_name(holders)} holds them",
        f"UNSTABLE_OFFSET_COMMIT for at least {group.seconds:.0f} s in {named_partitions(group.held)}; "
        "consumers that start or take over these partitions wait until the transaction ends",
        stalls.release_fix(holders),
        explains=(transaction_kind(holders[0]),) if len(holders) == 1 else (),
    )


def _unassigned(group: GroupHistory) -> Finding:
    keys = group.unassigned
    return Finding(
        AREA,
        WARNING,
        f"no member of group {group.name} is assigned {named_partitions(keys)}",
        f"{counted(sum(group.unread[key] for key in keys), 'record')} unread, although the group is stable and "
        "subscribes to the topic; consumers miss added partitions until they refresh their metadata",
        stalls.UNASSIGNED_FIX,
    )


def _restart_loop(group: GroupHistory) -> Finding | None:
    if not group.seconds or not (keys := group.stalled_by_restarts):
        return None
    key = max(sorted(keys), key=lambda each: group.offsets[each].lag)
    offset, members = group.offsets[key].position, group.short_lived
    rejoins = group.restarts or (
        f"{named(sorted({each.client for each in members}))} joined and left "
        f"{len({each.member_id for each in members})} times"
    )
    return Finding(
        AREA,
        WARNING,
        f"consumers of group {group.name} keep rejoining, and do not get past offset {offset} of {key[0]}/{key[1]}",
        f"{rejoins}; no offset advanced for {group.seconds:.0f} s in "
        f"{named_partitions(keys)}, with {counted(sum(group.offsets[each].lag for each in keys), 'record')} pending",
        stalls.skip_fix(group.name, key, offset),
        explains=(*_REBALANCING, stalls.RESTARTING),
    )


def _rebalancing(group: GroupHistory) -> Finding | None:
    samples, name = group.samples, quote(group.name)
    if not group.seconds:
        return None
    if group.rebalances >= REBALANCES_MIN:
        lasting = set.intersection(*(each.member_ids for each in samples))
        changing = sorted(
            {member.client for each in samples for member in each.members if member.member_id not in lasting}
        )
        return Finding(
            AREA,
            WARNING,
            f"group {group.name} keeps rebalancing",
            f"{group.rebalances} rebalances in {group.seconds:.0f} s"
            + (f"; members that joined or left: {named(changing)}" if changing else ""),
            "check the consumers' logs for restarts; if they are evicted for being slow, raise max.poll.interval.ms "
            f"or session.timeout.ms, or lower max.poll.records; rpk group why {name} samples the group again",
            kinds=_REBALANCING,
            explains=_REBALANCING,
        )
    if all(each.is_rebalancing for each in samples):
        return Finding(
            AREA,
            WARNING,
            f"group {group.name} does not finish its rebalance",
            f"{samples[-1].state} for at least {group.seconds:.0f} s; members: {named(each.client for each in samples[-1].members)}",
            "a rebalance waits for every member, up to its max.poll.interval.ms: restart the consumer that has "
            f"stopped polling; rpk group describe {name} lists the members",
        )
    return None


def _stuck(group: GroupHistory) -> Finding:
    waiting, members = group.waiting(group.overdue), group.samples[-1].members
    key = min(waiting)
    evidence = (
        f"no commit in {group.seconds:.0f} s by {named(sorted({each.client for each in waiting.values()}))}; "
        f"{counted(sum(group.offsets[each].lag for each in waiting), 'record')} pending in {named_partitions(waiting)}, "
        f"the oldest for more than {OVERDUE_S:.0f} s"
    )
    if idle := sum(not each.assigned for each in members):
        evidence += f"; {idle} of {len(members)} members have no partition"
    return Finding(
        AREA,
        WARNING,
        f"consumers of group {group.name} are not committing offsets",
        evidence,
        "the brokers cannot tell why, so read the consumers' logs; "
        f"rpk topic consume {key[0]} -p {key[1]} -o {group.offsets[key].position} -n 1 shows their next record; "
        f"rpk group why {quote(group.name)} --for 60s rules out infrequent commits and quotas",
    )


def _behind(group: GroupHistory) -> Finding | None:
    progress = group.progress(group.overdue)
    trends = classify(progress)
    if keys := trends[Trend.STUCK]:
        topic, index = min(keys)
        offset = group.offsets[topic, index].position
        problem = f"group {group.name} is stuck at offset {offset} of {topic}/{index}, while it commits other partitions"
        fix = (
            "read the consumer's log: it has paused the partition or fails on a record; "
            f"rpk topic consume {topic} -p {index} -o {offset} -n 1 shows that record"
        )
    elif keys := trends[Trend.SKEWED]:
        problem = (
            f"group {group.name} is falling behind in {named_partitions(keys)}, which receives most records"
        )
        fix = SKEW_FIX
    elif keys := trends[Trend.SLOW]:
        problem = f"group {group.name} is falling behind"
        fix = f"{slow_fix(len(group.samples[-1].members), len(progress))}; rpk group why {quote(group.name)} rules out quotas"
    else:
        return None
    evidence = (
        f"{counted(sum(group.offsets[key].lag for key in keys), 'record')} pending in {named_partitions(keys)}, "
        f"the oldest for more than {OVERDUE_S:.0f} s; {sum(progress[key].written for key in keys)} written and "
        f"{sum(progress[key].read for key in keys)} committed there in {group.seconds:.0f} s"
    )
    return Finding(AREA, WARNING, problem, evidence, fix)


def _deleting_limit(topic: str, retention: Retention | None) -> tuple[str, str]:
    """Return what deleted a partition's records, and how to keep more of them."""
    alter = f"rpk topic alter-config {topic} --set"
    if retention is not None:
        time_ms, size_max, size = retention
        # Retention by size leaves at least retention.bytes.
        if size_max is not None and size is not None and size >= size_max:
            return f"retention.bytes ({size_max})", f"keep more records: {alter} retention.bytes=BYTES"
        if size_max is None and time_ms is not None:
            return f"retention.ms ({time_ms}) or a trim", f"keep records longer: {alter} retention.ms=MS"
        if size_max is None:
            return "a trim", f"trim {topic} only up to the group's offsets"
    return "retention or trimming", f"raise retention.ms or retention.bytes of {topic}"


def _outside_log(group: GroupHistory) -> Iterator[Finding]:
    outside, behind = group.outside_log, group.overtaken
    ahead = {key: each for key, each in outside.items() if key not in behind}
    name = quote(group.name)
    if behind:
        key = min(behind)
        deleted = sum((each.start or 0) - (each.committed or 0) for each in behind.values())
        limit, keep = _deleting_limit(key[0], group.retention)
        yield Finding(
            AREA,
            WARNING,
            f"{limit} deleted records before group {group.name} consumed them",
            f"{counted(deleted, 'offset')} in {named_partitions(behind)}; {key[0]}/{key[1]} starts at "
            f"{behind[key].start}, but the group is at {behind[key].committed}",
            f"speed up its consumers, or {keep}; with auto.offset.reset=earliest they read what is left; "
            f"if the group is unused: rpk group delete {name}",
            explains=("fetch_below_log_start",),
            loss=Loss(group.name, key[0], *group.retention[:2]) if group.retention else None,
        )
    if ahead:
        key = min(ahead)
        yield Finding(
            AREA,
            WARNING,
            f"group {group.name} has committed offsets beyond the end of the log",
            f"in {named_partitions(ahead)}; {key[0]}/{key[1]} ends at {ahead[key].end}, but the group is at "
            f"{ahead[key].committed}: the log was truncated or recreated, or the offsets come from another cluster",
            f"stop its consumers, then rpk group seek {name} --to start --topics {key[0]} (or --to end to skip the records)",
        )
