"""The diagnosis of a group's lag, for `rpk group why`, `rpk doctor` and the console.

Samples show what a group does, but seldom why. Where the brokers have recorded why, that replaces the guess.
Each command maps a `Kind` to its own identifier and severity. This module does no I/O.
"""

import time
from enum import Enum, auto
from itertools import pairwise
from shlex import quote
from typing import TYPE_CHECKING, NamedTuple

from rpk.group.history import count_rebalances
from rpk.group.lag import position
from rpk.group.lag_trends import Trend
from rpk.out.wording import counted, listed

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Iterator

    from rpk.client.kafka.groups import Member
    from rpk.client.kafka.model import TopicPartition
    from rpk.group.history import GroupHistory, Recorded

REBALANCES_MIN = 3
"""The number of rebalances in one sampling period that counts as repeated. One restart causes two."""
HOT_LAG_FRACTION = 0.8
"""The share of the total lag from which a single partition counts as hot."""
COMMITS_PER_S_MIN = 50
COMMITS_PER_RECORD_MIN = 0.8
"""Commits that are this frequent, both per second and per record, count as a commit after every record."""
NAMED_MAX = 3
_UNEXPLAINED = "offsets do not show why"
_SKEW_FIX = "spread the record keys more evenly; adding consumers does not help"
_COMMIT_FIX = "commit once per poll or every few seconds, or set enable.auto.commit=true"


class Kind(Enum):
    """A kind of cause."""

    HELD_OFFSETS = auto()
    RESTART_LOOP = auto()
    NO_MEMBERS = auto()
    REBALANCING = auto()
    UNFINISHED_REBALANCE = auto()
    OPEN_TRANSACTION = auto()
    THROTTLED = auto()
    THROTTLED_CATCHING_UP = auto()
    NO_COMMITS = auto()
    SOME_CONSUMERS_STOPPED = auto()
    STUCK_PARTITION = auto()
    TOO_SLOW = auto()
    COMMITS_EVERY_RECORD = auto()
    HOT_PARTITION = auto()
    UNASSIGNED = auto()


class Cause(NamedTuple):
    """A cause of lag, with its evidence and a suggested fix."""

    kind: Kind
    finding: str
    evidence: str
    fix: str
    is_recorded: bool = False
    """Whether the evidence and the fix are those of a refusal that the brokers have recorded."""


_ABSENT = frozenset({Kind.NO_MEMBERS})
UNCOMMITTED = frozenset({Kind.NO_COMMITS, Kind.SOME_CONSUMERS_STOPPED, Kind.STUCK_PARTITION})
_UNSTABLE = frozenset({Kind.RESTART_LOOP, Kind.REBALANCING, Kind.UNFINISHED_REBALANCE})
_REFUSALS: dict[str, frozenset[Kind]] = {
    "acl_denied": _ABSENT,
    "too_many_groups": _ABSENT,
    "session_timeout_rejected": _ABSENT,
    "incompatible_group_protocol": _ABSENT,
    "group_full": frozenset(),
    "group_state_too_large": _ABSENT | UNCOMMITTED | _UNSTABLE,
    "duplicate_group_instance_id": UNCOMMITTED | _UNSTABLE,
    "group_poll_timeouts": _ABSENT | UNCOMMITTED | _UNSTABLE,
    "group_session_timeouts": frozenset({Kind.REBALANCING}),
    "commit_by_removed_member": _ABSENT | UNCOMMITTED | _UNSTABLE,
    "commit_by_non_member": frozenset(),
    "offset_metadata_too_large": _ABSENT | UNCOMMITTED | {Kind.RESTART_LOOP},
}
"""The brokers' kinds of condition for a refused join or commit, or a removed member, and what each explains."""


def refusals(recorded: Iterable[Recorded]) -> list[Recorded]:
    """Return the conditions in which the brokers refuse or remove a group's consumers."""
    return [each for each in recorded if each.kind in _REFUSALS]


def causes(group: GroupHistory, subject: str) -> list[Cause]:
    """Return the causes of a watched group's lag. `subject` names the group in the findings."""
    return [_explained(each, group) for each in _inferred(group, subject)] if group.seconds else []


def _explained(cause: Cause, group: GroupHistory) -> Cause:
    for each in refusals(group.recorded):
        if cause.kind in _REFUSALS[each.kind]:
            # A consumer that exits on a refusal looks the same as one that has been corrected since.
            fix = f"{each.fix}; if that is already corrected: {cause.fix}"
            return cause._replace(evidence=f"{each.evidence}; {cause.evidence}", fix=fix, is_recorded=True)
    return cause


def _inferred(group: GroupHistory, subject: str) -> list[Cause]:
    rules = _Rules(group, subject)
    if stall := rules.held_offsets() or rules.restart_loop():
        return [stall]
    if not group.last.members and not group.self_assigned and group.lag:
        # An open transaction may be blocking a consumer that never joins.
        return [rules.no_members(), *rules.open_transactions()]
    if rebalancing := rules.rebalancing():
        return [rebalancing]
    return [*rules.open_transactions(), *rules.progress(), *rules.hot_partition(), *rules.unassigned()]


def is_commit_per_record(commits: int, records: int, seconds: float) -> bool:
    """Return whether this many commits suggest a commit per record."""
    return records >= COMMITS_PER_S_MIN * seconds and commits >= COMMITS_PER_RECORD_MIN * records


class _Rules:
    def __init__(self, group: GroupHistory, subject: str) -> None:
        self._group = group
        self._subject = subject
        self._period = f"{group.seconds:.0f} s"
        self._trends = group.trends(group.overdue)

    def held_offsets(self) -> Cause | None:
        if not (held := self._group.held):
            return None
        # Several groups share a partition of the offsets topic.
        if len(holders := self._group.holders) == 1:
            holder = f"transaction {holders[0]}"
            abort = f"if its producer is stuck or gone: rpk cluster txn abort {quote(holders[0])}"
        else:
            holder = "an open transaction"
            candidates = f"one of {listed(holders, 5)}" if holders else "see rpk cluster txn list"
            abort = f"find this application's transaction ({candidates}); if its producer is gone: rpk cluster txn abort ID"
        return Cause(
            Kind.HELD_OFFSETS,
            f"{self._subject} cannot fetch its offsets while {holder} holds them",
            f"UNSTABLE_OFFSET_COMMIT for at least {self._period} in {named(held)}; "
            "consumers that start or take over these partitions wait until the transaction ends",
            f"reuse the transactional.id across restarts, which ends such a transaction; {abort}",
        )

    def restart_loop(self) -> Cause | None:
        group = self._group
        members = group.rejoined
        rejoins = group.restarts or f"{_clients(members)} joined {len({m.member_id for m in members})} times"
        if group.is_unknown and not group.last.committed and (members or group.restarts):
            return Cause(
                Kind.RESTART_LOOP,
                f"consumers of {self._subject} keep rejoining, and leave before their first commit",
                rejoins,
                "the consumers' logs show why they exit",
            )
        if not (keys := group.stalled_by_restarts):
            return None
        key = max(sorted(keys), key=group.lag_in)
        offset = group.position(key)
        is_new = all(topic != key[0] for topic, _ in group.last.committed)
        return Cause(
            Kind.RESTART_LOOP,
            f"consumers of {self._subject} keep rejoining, and do not get past offset {offset} of {position(key)}",
            f"{rejoins}; no offset advanced in {self._period}; {self._pending(keys)}",
            f"the consumers' logs show why they exit, which may be at a later record; {self._next_record(key)}; "
            "if they fail on it, stop them and skip it: "
            f"echo '{key[0]} {key[1]} {offset + 1}' > skip.txt && rpk group seek {quote(group.name)} --to-file skip.txt"
            + (" --allow-new-topics" if is_new else ""),
        )

    def no_members(self) -> Cause:
        group = self._group
        lagging = list(filter(group.lag_in, group.counted))
        evidence = f"{counted(group.lag, 'record')} pending in {counted(len(lagging), 'partition')}"
        if written := group.rates[0]:
            evidence += f", growing by {written:.0f} per second"
        fix = "start the group's consumers"
        if not any(each.members for each in group.samples) and not group.advanced:
            evidence += f"; no offset advanced in {self._period}"
            fix += (
                "; if they assign their own partitions, as Flink does, sample for longer than their commit interval: "
                f"rpk group why {quote(group.name)} --for 60s"
            )
        return Cause(Kind.NO_MEMBERS, f"{self._subject} has no members", evidence, fix)

    def rebalancing(self) -> Cause | None:
        group, samples = self._group, self._group.samples
        if (count := count_rebalances(samples)) >= REBALANCES_MIN:
            lasting = set.intersection(*(each.member_ids for each in samples))
            changing = [one for each in samples for one in each.members if one.member_id not in lasting]
            return Cause(
                Kind.REBALANCING,
                f"{self._subject} keeps rebalancing",
                f"{count} rebalances in {self._period}"
                + (f"; members that joined or left: {_clients(changing)}" if changing else ""),
                "check the consumers' logs for restarts; if they are evicted for being slow, raise "
                "max.poll.interval.ms or session.timeout.ms, or lower max.poll.records",
            )
        unsettled = [each.state for each in samples if each.is_rebalancing]
        if 2 * len(unsettled) > len(samples) and (group.last.is_rebalancing or self._trends[Trend.STOPPED]):
            return Cause(
                Kind.UNFINISHED_REBALANCE,
                f"{self._subject} does not finish its rebalance in time",
                f"{unsettled[-1]} in {len(unsettled)} of {len(samples)} samples over {self._period}; "
                f"members: {_clients(group.last.members)}",
                "a rebalance waits for every member, up to its max.poll.interval.ms, or its session.timeout.ms if it has "
                "crashed: check the consumers' logs for restarts, or restart the consumer that has "
                f"stopped polling; rpk group describe {quote(group.name)} lists the members",
            )
        return None

    def open_transactions(self) -> Iterator[Cause]:
        for key, each in sorted(self._group.blockers.items()):
            owner = each.owner.transactional_id if each.owner else f"producer {each.producer.producer_id}"
            yield Cause(
                Kind.OPEN_TRANSACTION,
                f"an open transaction blocks read-committed consumers in {position(key)}",
                f"the transaction of {owner} has been idle for {each.idle_s(time.time()):.0f} s and blocks "
                f"{counted(self._group.lag_in(key), 'record')}",
                f"rpk cluster txn abort {quote(owner)}" if each.is_tracked else "rpk cluster txn hanging",
            )

    def progress(self) -> Iterator[Cause]:
        """Judge the consumers' speed, and the partitions in which they do not advance."""
        group, trends = self._group, self._trends
        written, read = group.rates
        is_throttled = group.throttling is not None and written >= read
        if group.throttling is not None and any(map(group.lag_in, group.counted - group.blockers.keys())):
            yield Cause(
                Kind.THROTTLED if is_throttled else Kind.THROTTLED_CATCHING_UP,
                "quotas are throttling the consumers",
                f"{', '.join(group.throttling.limits)}; consumers were throttled for {group.throttling.seconds:.0f} s "
                f"since the brokers started, and commit {read:.0f} records per second",
                "raise the quotas with rpk cluster quotas alter",
            )
        if trends[Trend.STOPPED] and (group.advanced or not is_throttled):
            yield self._stopped(trends[Trend.STOPPED])
        if keys := trends[Trend.STUCK]:
            yield self._stuck(keys)
        commits = self._commit_per_record()
        if (keys := trends[Trend.SKEWED] or trends[Trend.SLOW]) and not is_throttled:
            where = f" in {named(keys)}, which receives most records" if trends[Trend.SKEWED] else ""
            yield Cause(
                Kind.TOO_SLOW,
                f"{self._subject} is falling behind{where}"
                + (", and appears to commit after every record" if commits else ""),
                f"{written:.0f} records written and {read:.0f} committed per second; {self._pending(keys)}"
                + (f"; {commits}" if commits else ""),
                _COMMIT_FIX if commits else _SKEW_FIX if where else self._slow_fix(),
            )
        elif commits:
            finding = f"{self._subject} appears to commit after every record"
            yield Cause(Kind.COMMITS_EVERY_RECORD, finding, commits, _COMMIT_FIX)

    def _stuck(self, keys: Collection[TopicPartition]) -> Cause:
        key = min(keys)
        seen = (
            f"is stuck at offset {self._group.position(key)} of"
            if key in self._group.last.committed
            else "has never committed an offset for"
        )
        return Cause(
            Kind.STUCK_PARTITION,
            f"{self._subject} {seen} {position(key)}, while it commits other partitions",
            f"no offset advanced in {self._period}; {self._pending(keys)}",
            f"{_UNEXPLAINED}: read in the consumer's log whether it has paused the partition, fails on a record "
            f"or reads without committing; {self._next_record(key)}",
        )

    def _stopped(self, keys: Collection[TopicPartition]) -> Cause:
        group, owners = self._group, self._group.last.owners
        stopped = [owners[key] for key in keys if key in owners]
        evidence = f"no commit in {self._period}{f' by {_clients(stopped)}' if stopped else ''}; {self._pending(keys)}"
        if idle := sum(not each.assigned for each in group.last.members):
            evidence += f"; {idle} of {len(group.last.members)} members have no partition"
        if group.self_assigned:
            return Cause(
                Kind.SOME_CONSUMERS_STOPPED,
                f"consumers of {self._subject} assign their own partitions, and commit offsets for only some of them",
                evidence,
                "check that each partition is assigned to a consumer: the group does not distribute them",
            )
        kind = Kind.SOME_CONSUMERS_STOPPED if group.advanced else Kind.NO_COMMITS
        if stopped and all(each.has_left for each in stopped):
            return Cause(
                kind,
                f"static members have left {self._subject}, and keep their partitions until their sessions time out",
                evidence,
                "start them again with the same group.instance.id, or wait for the group's consumer.session.timeout.ms",
            )
        finding = (
            f"{'some ' if group.advanced else ''}consumers of {self._subject} are not committing offsets"
        )
        if outside := group.outside_log.keys() & keys:
            return Cause(
                kind,
                finding,
                f"{evidence}; the committed offset is outside the log of {named(outside)}"
                + skipped_by_reset(group, outside),
                "consumers that have reset commit only after their next record; to read the skipped records, stop them "
                f"and run rpk group seek {quote(group.name)} --to start --topics {min(outside)[0]}:{min(outside)[1]}; "
                "if their logs show no reset, they are stuck or too slow",
            )
        # A description does not show the last heartbeat, and classic static members stop without leaving.
        departure = "has stopped" if any(each.instance_id for each in stopped) else "has crashed"
        return Cause(
            kind,
            finding,
            evidence,
            f"{_UNEXPLAINED}, so check that they are running: a member that {departure} keeps its partitions until its session times out; "
            "if they are, their logs show whether they are stuck, fail on a record, or commit infrequently or never; "
            + self._next_record(min(keys)),
        )

    def _commit_per_record(self) -> str:
        """Return the evidence for a commit after every record, if any."""
        group = self._group
        # Other groups write to the same partition, so this group's offsets must also change between most samples.
        changes = sum(old.committed != new.committed for old, new in pairwise(group.samples))
        if not group.commit_logs or 2 * changes < len(group.samples):
            return ""
        log = max(group.commit_logs, key=group.written)
        commits, records = group.commits(log), sum(map(group.read, group.counted))
        if not is_commit_per_record(commits, records, group.seconds):
            return ""
        return f"{position(log)} received about {commits} commits while it consumed {records} records in {self._period}"

    def _slow_fix(self) -> str:
        members, partitions = len(self._group.last.members), len(self._group.counted)
        if not members:
            return "speed up the consumers or raise their parallelism: they assign their own partitions"
        if members < partitions:
            return f"start more consumers: the group has {counted(members, 'consumer')} for {partitions} partitions"
        return "speed up the consumers or add partitions: each partition already has its own consumer"

    def hot_partition(self) -> Iterator[Cause]:
        group = self._group
        unread = self._trends[Trend.STUCK] | self._trends[Trend.STOPPED]
        readers = [each for each in group.last.members if each.assigned and unread.isdisjoint(each.assigned)]
        # While other partitions are read, the lag of an unread one is no sign of skewed keys.
        if not group.advanced and not readers:
            unread = set()
        for key in group.behind(group.overdue) - unread - group.unassigned:
            if len(group.counted) > 1 and group.lag_in(key) >= HOT_LAG_FRACTION * group.lag:
                yield Cause(
                    Kind.HOT_PARTITION,
                    f"one partition has most of the lag: {position(key)}",
                    f"{counted(group.lag_in(key), 'record')} of {group.lag}, in one of {len(group.counted)} partitions",
                    _SKEW_FIX,
                )

    def unassigned(self) -> Iterator[Cause]:
        if keys := self._group.unassigned:
            yield Cause(
                Kind.UNASSIGNED,
                f"no member of {self._subject} is assigned {named(keys)}",
                f"{self._pending(keys)}, although the group is stable and subscribes to the topic",
                "restart the consumers, or wait until they refresh their metadata (metadata.max.age.ms or "
                "topic.metadata.refresh.interval.ms, 5 minutes by default); with auto.offset.reset=latest they skip the "
                "records of new partitions, so restart them with earliest; if that does not help, check their assignor",
            )

    def _pending(self, keys: Collection[TopicPartition]) -> str:
        return f"{counted(sum(map(self._group.lag_in, keys)), 'record')} pending in {named(keys)}"

    def _next_record(self, key: TopicPartition) -> str:
        return f"rpk topic consume {key[0]} -p {key[1]} -o {self._group.position(key)} -n 1 shows the next record"


def skipped_by_reset(group: GroupHistory, keys: Iterable[TopicPartition]) -> str:
    """Return a clause on what consumers skip if their offsets in `keys` are out of range; empty if nothing."""
    if not (count := group.retained(keys)):
        return ""
    return (
        "; with auto.offset.reset=latest, the usual default, its consumers also skip "
        f"{counted(count, 'offset')} that can still be read"
    )


def named(keys: Iterable[TopicPartition]) -> str:
    """Name the first few partitions."""
    return listed(map(position, sorted(keys)), NAMED_MAX)


def _clients(members: Iterable[Member]) -> str:
    return listed(sorted(set(map(_client, members))), NAMED_MAX)


def _client(member: Member) -> str:
    instance = f" (instance {member.instance_id})" if member.instance_id else ""
    return f"{member.client_id} at {member.host.lstrip('/')}{instance}"
