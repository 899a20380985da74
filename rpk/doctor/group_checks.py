"""Doctor's checks of consumer groups. The sampler and the lag rules are those of `rpk group why`.

The Kafka API does not tell when a group last committed, and a short sample cannot tell a stuck consumer from one
that commits infrequently. A consumer is therefore suspected only if its pending records are also older than the
usual commit intervals.
"""

import time
from functools import cache, partial
from shlex import quote
from typing import TYPE_CHECKING, NamedTuple

from rpk.cluster.health.finding import WARNING, Finding, Loss
from rpk.config.run import Run
from rpk.doctor.survey import PARTITIONS_MAX, capped, integer, named, named_partitions, not_checked
from rpk.doctor.transaction_checks import transaction_kind
from rpk.group import lag_causes
from rpk.group.history import RESTARTING, count_rebalances
from rpk.group.lag_causes import Kind
from rpk.group.lag_trends import Trend
from rpk.group.sampler import Sampler, discount_markers
from rpk.out.wording import counted

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence

    from rpk.client.kafka.model import TopicPartition
    from rpk.doctor.survey import Survey
    from rpk.group.history import GroupHistory, Recorded

AREA = "groups"
GROUPS_MAX = 500
"""The most groups that are examined. As many groups without members are reported as abandoned."""
WATCH_S = 11.0
"""How long a suspicious group is sampled: more than two of the clients' default commit intervals."""
OVERDUE_S = 60.0
"""The age of pending records from which a consumer is suspected. Kafka Connect commits at this interval."""
LATE_S = 15.0
"""The age of pending records from which a group is listed as undecided."""
SETTLED_SAMPLES = 6
"""The number of samples without a rebalance that clears a group that was seen rebalancing."""
_REBALANCING = ("group_keeps_rebalancing",)
"""The brokers' kind of condition for the same problem."""
_REPORTED = {
    Kind.HELD_OFFSETS: "cannot fetch their offsets",
    Kind.UNASSIGNED: "have unassigned partitions",
    Kind.RESTART_LOOP: "are rebalancing",
    Kind.REBALANCING: "are rebalancing",
    Kind.UNFINISHED_REBALANCE: "are rebalancing",
    Kind.NO_COMMITS: "are not committing",
    Kind.SOME_CONSUMERS_STOPPED: "are not committing",
    Kind.STUCK_PARTITION: "are falling behind",
    Kind.TOO_SLOW: "are falling behind",
    Kind.COMMITS_EVERY_RECORD: "commit after every record",
}
"""The causes that doctor reports, all as warnings, and how it sums up further groups that have them."""
_RULED_OUT = {
    Kind.NO_COMMITS: "--for 60s rules out infrequent commits and quotas",
    Kind.SOME_CONSUMERS_STOPPED: "--for 60s rules out infrequent commits and quotas",
    Kind.TOO_SLOW: "rules out quotas",
}
"""The other causes that `rpk group why` can rule out, for each cause that doctor reports."""


class Retention(NamedTuple):
    """A topic's retention limits and the size of one partition. None: unlimited or unknown."""

    time_ms: int | None
    size_max: int | None
    size: int | None


def check_groups(survey: Survey, recorded: Mapping[str, Sequence[Recorded]]) -> Iterator[Finding]:
    """Sample the groups and report their problems. Takes up to WATCH_S, but only while a group is suspicious.

    recorded: the brokers' conditions of each group.
    """
    listings, errors = survey.client.groups.list()
    survey.omit_errors(AREA, "consumer groups", errors)
    known = [each for each in listings if each.type.lower() in ("", "classic", "consumer")]
    if others := len(listings) - len(known):
        survey.omit(AREA, f"share and streams groups ({others})", "check each with rpk group why")
    restarts = {name for name, each in recorded.items() if any(one.kind == RESTARTING for one in each)}
    empty = {each.name for each in known if each.state == "Empty" and each.name not in restarts}
    names = sorted({each.name for each in known}, key=lambda name: (name in empty, name))
    sampler = Sampler(survey.client)
    groups = sampler.start(survey.limit(AREA, "groups", names, GROUPS_MAX))
    for each in groups:
        each.recorded = recorded.get(each.name, ())
    busy = _date_records(survey, sampler, groups)
    _discount(survey, groups, _waiting)
    # Consumers may have committed since the first sample, which was taken before the logs' start offsets.
    sampler.sample([each for each in groups if each.outside_log])
    sampler.watch(groups, WATCH_S, lambda each: each.name in busy or is_suspicious(each))
    groups = [each for each in groups if each.name not in sampler.group_errors]
    for each in groups:  # only records that arrived meanwhile prove that a first commit is due
        each.overdue = {
            key: at for key, at in each.overdue.items() if key in each.first.committed or each.written(key)
        }
    _discount(survey, groups, lambda each: each.stalled_by_restarts)
    survey.omit_errors(AREA, "some consumer groups", sampler.group_errors)
    survey.omit_errors(AREA, "the lag in some partitions", sampler.partition_errors)
    yield from group_findings(groups, cache(partial(_retention, survey)))
    if len(empty) >= GROUPS_MAX:
        yield Finding(
            AREA,
            WARNING,
            f"{len(empty)} groups have no members, and may be abandoned",
            f"{named(sorted(empty))}; their coordinators keep them in memory until their offsets expire",
            "give an application that creates a group on each start a fixed group.id; "
            "rpk group list --states Empty lists the groups, and rpk group delete removes them",
        )


def _date_records(survey: Survey, sampler: Sampler, groups: Sequence[GroupHistory]) -> set[str]:
    """Set the offsets that each group should have reached. Return the groups that may commit after every record."""
    bounds = groups[0].before if groups else {}

    def first_younger(keys: Iterable[TopicPartition], age_s: float) -> dict[TopicPartition, int]:
        # Records behind an open transaction are not pending: the transaction has its own finding.
        offsets = sampler.offsets(keys, int((time.time() - age_s) * 1000))
        return {
            key: bounds[key].stable if at < 0 else min(at, bounds[key].stable) for key, at in offsets.items()
        }

    logs = {each.name: each.commit_logs for each in groups if each.first.members}
    recent = first_younger((key for each in logs.values() for key in each), LATE_S)
    # An upper bound, which only selects the groups to watch: a commit writes one entry per partition.
    commits = {
        name: max((bounds[key].stable - recent[key] for key in each if key in recent), default=0)
        for name, each in logs.items()
    }
    busy = {name for name, count in commits.items() if count >= lag_causes.COMMITS_PER_S_MIN * LATE_S}
    keys = {key: None for each in groups for key in _judged(each) if each.lag_in(key) or each.name in busy}
    dated = survey.limit(AREA, "partitions with committed offsets", list(keys), PARTITIONS_MAX)
    late, overdue = first_younger(dated, LATE_S), first_younger(dated, OVERDUE_S)
    for each in groups:
        # Without a commit, the group may have started at the end, so only a partition with new records counts.
        judged = [
            key
            for key in _judged(each)
            if key in late
            and key in overdue
            and (key in each.first.committed or overdue[key] < bounds[key].stable)
        ]
        # Applications that commit the last offset instead of the next one always lag by one.
        each.late, each.overdue = ({key: below[key] - 1 for key in judged} for below in (late, overdue))
        records = sum(max(0, each.position(key) - late[key]) for key in judged)
        if not lag_causes.is_commit_per_record(commits.get(each.name, 0), records, LATE_S):
            busy.discard(each.name)
    return busy


def _judged(group: GroupHistory) -> list[TopicPartition]:
    """Return the partitions that the group is known to read, from its commits and its assignment."""
    first, topics = group.first, group.first.topics
    return [
        key
        for key in {**first.committed, **first.owners}
        if key in group.counted and (key[0] in topics or not first.members)
    ]


def _waiting(group: GroupHistory) -> set[TopicPartition]:
    """Return the partitions with late records whose member has not been seen to commit."""
    return group.trends(group.late)[Trend.STOPPED] if group.first.members and group.last.members else set()


def _discount(
    survey: Survey,
    groups: Sequence[GroupHistory],
    select: Callable[[GroupHistory], Collection[TopicPartition]],
) -> None:
    run = Run()
    run.settings = survey.client.settings
    until_s = time.monotonic() + WATCH_S
    for each in groups:
        if not (keys := select(each)):
            continue
        if time.monotonic() < until_s:
            discount_markers(run, each, keys)
        else:
            reason = "there was no time to tell records from transaction markers"
            survey.omit(AREA, "the lag of some groups", reason)
            each.counted.difference_update(keys)


def is_suspicious(group: GroupHistory) -> bool:
    """Return whether further samples are needed."""
    return bool(
        count_rebalances(group.samples[-SETTLED_SAMPLES:])
        or (group.last.members and group.behind(group.overdue))
        or group.held
        or group.unassigned
        or group.stalled_by_restarts
    )


def group_findings(
    groups: Sequence[GroupHistory], retention_of: Callable[[TopicPartition], Retention | None]
) -> Iterator[Finding]:
    """Report the groups' problems, and name the groups that only their owner can judge."""
    found: dict[str, list[Finding]] = {summary: [] for summary in _REPORTED.values()}
    undecided, gone = [], []
    for group in groups:
        causes = [each for each in lag_causes.causes(group, f"group {group.name}") if each.kind in _REPORTED]
        for each in causes:
            found[_REPORTED[each.kind]].append(_finding(group, each))
        if not causes and _waiting(group):
            undecided.append(group.name)
        elif not causes and _is_deserted(group):
            gone.append(group)
    found["have offsets outside the log"] = [
        finding for each in groups for finding in _outside_log(each, retention_of)
    ]
    for summary, findings in found.items():
        yield from capped(findings, f"groups {summary}")
    if undecided:
        yield not_checked(
            AREA,
            f"whether the consumers of group {named(undecided)} are stuck",
            f"records have been pending for more than {LATE_S:.0f} s, which infrequent commits also cause; "
            f"run rpk group why {quote(undecided[0])} --for 60s",
        )
    if gone:
        gone.sort(key=lambda each: each.lag)  # the most recently active ones first
        yield not_checked(
            AREA,
            f"whether group {named(each.name for each in gone)} should have consumers",
            f"{gone[0].name} has no members while records keep arriving: {gone[0].lag} are pending, the oldest for "
            f"more than {OVERDUE_S:.0f} s. A batch job between runs looks the same; "
            f"run rpk group why {quote(gone[0].name)}",
        )


def _is_deserted(group: GroupHistory) -> bool:
    """Return whether the group has no members, and overdue records in a partition that also has newer ones."""
    keys = () if group.last.members or group.advanced else group.behind(group.overdue)
    # A single newer offset may be a transaction marker.
    return any(group.overdue[key] + 2 < group.before[key].stable for key in keys)


def _finding(group: GroupHistory, cause: lag_causes.Cause) -> Finding:
    finding = Finding(AREA, WARNING, cause.finding, cause.evidence, cause.fix)
    if cause.kind in _RULED_OUT:
        return finding._replace(
            evidence=f"{cause.evidence}; records have waited for more than {OVERDUE_S:.0f} s",
            fix=f"{cause.fix}; rpk group why {quote(group.name)} {_RULED_OUT[cause.kind]}",
        )
    if cause.kind is Kind.HELD_OFFSETS and len(group.holders) == 1:
        return finding._replace(explains=(transaction_kind(group.holders[0]),))
    if cause.kind is Kind.RESTART_LOOP:
        return finding._replace(explains=(*_REBALANCING, RESTARTING))
    if cause.kind is Kind.REBALANCING:
        return finding._replace(kinds=_REBALANCING, explains=_REBALANCING)
    return finding


def _retention(survey: Survey, key: TopicPartition) -> Retention | None:
    topic, index = key
    configs = survey.configs([topic], ("retention.ms", "retention.bytes")).get(topic)
    directories = survey.client.log_dirs.describe(
        brokers=[survey.partitions[key].leader], topics={topic: [index]}
    )
    size = next((one.size_bytes for each in directories for one in each.replicas), None)
    limits = integer(configs, "retention.ms"), integer(configs, "retention.bytes")
    return None if configs is None else Retention(*limits, size)


def _deleting_limit(topic: str, retention: Retention | None) -> tuple[str, str]:
    """Return what deleted a partition's records, and how to keep more of them."""
    alter = f"rpk topic alter-config {topic} --set"
    time_ms, size_max, size = retention or (None, None, None)
    # Retention by size leaves at least retention.bytes.
    if size_max is not None and size is not None and size >= size_max:
        return f"retention.bytes ({size_max})", f"keep more records: {alter} retention.bytes=BYTES"
    if retention is None or size_max is not None:
        return "retention or trimming", f"raise retention.ms or retention.bytes of {topic}"
    if time_ms is not None:
        return f"retention.ms ({time_ms}) or a trim", f"keep records longer: {alter} retention.ms=MS"
    return "a trim", f"trim {topic} only up to the group's offsets"


def _outside_log(
    group: GroupHistory, retention_of: Callable[[TopicPartition], Retention | None]
) -> Iterator[Finding]:
    outside, bounds, name = group.outside_log, group.before, quote(group.name)
    if behind := [key for key, offset in outside.items() if offset < bounds[key].start]:
        key = min(behind)
        deleted = sum(bounds[each].start - outside[each] for each in behind)
        retention = retention_of(key)
        limit, keep = _deleting_limit(key[0], retention)
        yield Finding(
            AREA,
            WARNING,
            f"{limit} deleted records before group {group.name} consumed them",
            f"{counted(deleted, 'offset')} in {named_partitions(behind)}; {key[0]}/{key[1]} starts at "
            f"{bounds[key].start}, but the group is at {outside[key]}"
            + lag_causes.skipped_by_reset(group, behind),
            f"speed up its consumers, or {keep}; with auto.offset.reset=earliest they read what is left; "
            f"if the group is unused: rpk group delete {name}",
            explains=("fetch_below_log_start",),
            loss=Loss(group.name, key[0], *retention[:2]) if retention else None,
        )
    if ahead := outside.keys() - behind:
        key = min(ahead)
        yield Finding(
            AREA,
            WARNING,
            f"group {group.name} has committed offsets beyond the end of the log",
            f"in {named_partitions(ahead)}; {key[0]}/{key[1]} ends at {bounds[key].end}, but the group is at "
            f"{outside[key]}: the log was truncated or recreated, or the offsets come from another cluster"
            + lag_causes.skipped_by_reset(group, ahead),
            f"stop its consumers, then rpk group seek {name} --to start --topics {key[0]} (or --to end to skip the records)",
        )
