"""The diagnosis of one group, as `rpk group why` and the console report it. Prints nothing."""

import re
from typing import TYPE_CHECKING, NamedTuple

from rpk.client.conditions import rough_duration
from rpk.client.kafka.open_transactions import find_open
from rpk.group import lag_causes
from rpk.group.history import RESTARTING, GroupHistory, Recorded, Throttling
from rpk.group.lag_causes import Kind, named
from rpk.group.sampler import Sampler, description_error, discount_markers
from rpk.out.errors import NotFound, RpkError
from rpk.out.wording import counted

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from rpk.client.kafka.client import KafkaClient
    from rpk.client.kafka.groups import GroupDescription, Member
    from rpk.config.run import Run

FATAL, WARNING = "fatal", "warning"
_REPORTED = {
    Kind.HELD_OFFSETS: ("open_transaction", FATAL),
    Kind.OPEN_TRANSACTION: ("open_transaction", FATAL),
    Kind.NO_MEMBERS: ("no_members", FATAL),
    Kind.RESTART_LOOP: ("rebalancing", FATAL),
    Kind.REBALANCING: ("rebalancing", FATAL),
    Kind.UNFINISHED_REBALANCE: ("rebalancing", FATAL),
    Kind.THROTTLED: ("throttled", FATAL),
    Kind.NO_COMMITS: ("no_commits", FATAL),
    Kind.TOO_SLOW: ("too_slow", FATAL),
    Kind.THROTTLED_CATCHING_UP: ("throttled", WARNING),
    Kind.SOME_CONSUMERS_STOPPED: ("unread_partitions", WARNING),
    Kind.STUCK_PARTITION: ("unread_partitions", WARNING),
    Kind.UNASSIGNED: ("unread_partitions", WARNING),
    Kind.HOT_PARTITION: ("hot_partition", WARNING),
}
"""Each cause's identifier and severity: FATAL if the lag never clears or keeps growing."""
ADMIN_SECONDS_MAX = 3.0
"""The Admin API timeout. It is short because the metrics only show whether quotas contribute to the lag."""
RECENT_S = 45.0
"""A group without members and offsets is sampled if it was active within this time, or within the sampling period."""
_THROTTLED = re.compile(
    r"^redpanda_kafka_quotas_client_quota_throttle_time_sum\{[^}]*fetch[^}]*\} (\S+)$", re.M
)
REFUSALS_SECONDS_MAX = 1.0
"""The wait for an Admin API that can only add a reason."""
_DOCTOR_HINT = "rpk doctor shows denied ACLs, failed logins and addresses that lead to the wrong broker"


class Cause(NamedTuple):
    """A cause of lag, with the fields of the JSON output."""

    cause: str
    severity: str
    finding: str
    evidence: str
    fix: str


def diagnose(run: Run, client: KafkaClient, name: str, seconds: float) -> tuple[GroupHistory, list[Cause]]:
    """Sample a group for `seconds` if it lags, and return its history and the causes. Raises RpkError if it cannot
    be described.

    `run` supplies the settings for two further connections: to read transaction markers, and the quota metrics.
    """
    sampler = Sampler(client)
    groups = sampler.start([name])
    if any(each.lag or each.unassigned for each in groups):
        sampler.watch(groups, seconds, lambda _: True)
    elif any(each.is_unknown and not _is_abandoned(run, client, each, seconds) for each in groups):
        # The group may be idle after all, so a short --timeout shortens the sample instead of failing.
        sampler.watch(groups, min(seconds, run.timeout_s(2 * seconds) / 2), lambda _: True)
    if name in sampler.group_errors:
        raise with_refusal(run, name, sampler.group_errors[name])
    (group,) = groups
    if group.seconds:
        # Members that have only just started have had no time to commit.
        if group.is_unknown and (group.has_lost_members or group.last.committed):
            sampler.count_subscriptions(group)
        group.late = group.overdue = {key: group.before[key].end for key in group.counted}
        discount_markers(run, group, group.counted)
        client.renew(run.timeout_s())
        blocked = [
            key
            for key in group.counted
            if group.position(key)
            == group.before[key].stable
            == group.after[key].stable
            < group.after[key].end
        ]
        group.blockers = find_open(client, blocked).blocking
        if members := group.last.members:
            group.throttling = throttling(run, client, members)
    # Even a group whose members keep up may be refusing others. A restart loop changes the verdict, unlike a refusal.
    may_restart = group.seconds and not all(each.members for each in group.samples)
    group.recorded = _recorded(run, name, ADMIN_SECONDS_MAX if may_restart else REFUSALS_SECONDS_MAX)
    return group, causes(group)


def with_refusal(run: Run, name: str, error: RpkError) -> RpkError:
    """Explain a group that does not exist, if the brokers have refused its consumers."""
    if not isinstance(error, NotFound):
        return error
    if refused := lag_causes.refusals(_recorded(run, name, REFUSALS_SECONDS_MAX)):
        message = f"group {name} does not exist, and the brokers have refused its consumers"
        return NotFound(
            message, cause=refused[0].evidence, hint=refused[0].fix, name=error.name, code=error.code
        )
    hint = f"{error.hint}; if its consumers are running, {_DOCTOR_HINT}"
    return NotFound(error.message, cause=error.cause or "", hint=hint, name=error.name, code=error.code)


def _is_abandoned(run: Run, client: KafkaClient, group: GroupHistory, seconds: float) -> bool:
    """Return whether the group is known to have had no member lately, so that a sample is unlikely to see one."""
    from rpk.group.activity import is_idle  # other groups do not need the consumer

    return (
        group.first.state == "Empty"
        and is_idle(run, client, group, max(RECENT_S, seconds))
        # Unlike the timestamps of the log, this evidence does not depend on the local clock.
        and all(each.kind != RESTARTING for each in _recorded(run, group.name, ADMIN_SECONDS_MAX))
    )


def causes(group: GroupHistory) -> list[Cause]:
    """Return the causes of the lag, most severe first; empty if there is no lag or nothing is wrong."""
    # Unlike doctor, this output has no other place for a refusal that explains none of the causes.
    also = "".join(f"; also, {each.evidence}" for each in lag_causes.refusals(group.recorded))
    found = [
        Cause(
            *_REPORTED[kind],
            finding[0].upper() + finding[1:],
            evidence + ("" if is_recorded else also),
            f"{fix}; {_DOCTOR_HINT}" if kind in lag_causes.UNCOMMITTED and not is_recorded else fix,
        )
        for kind, finding, evidence, fix, is_recorded in lag_causes.causes(group, "the group")
        if kind in _REPORTED and (group.lag or kind is Kind.UNASSIGNED or not group.counted)
    ]
    return sorted(found, key=lambda each: each.severity != FATAL)


def refusals(group: GroupHistory) -> list[Cause]:
    """Return the recorded refusals of the group's consumers, whether or not they explain any lag."""
    return [
        Cause(each.kind, WARNING, each.summary[0].upper() + each.summary[1:], each.cause, each.fix)
        for each in lag_causes.refusals(group.recorded)
    ]


def catch_up(group: GroupHistory) -> str:
    """Describe how long the group needs to clear its backlog; empty if it has none, or it does not shrink."""
    if not (seconds := group.catch_up_s):
        return ""
    return f"At the sampled rates, it catches up in about {rough_duration(round(seconds))}."


def healthy_summary(group: GroupHistory) -> str:
    """Describe a group for which `diagnose` found no cause."""
    if group.lag:
        written, read = group.rates
        estimate = catch_up(group)
        text = (
            f"The group is {'catching' if estimate else 'keeping'} up: "
            f"{written:.0f} records written and {read:.0f} committed per second. {estimate}"
        ).rstrip()
        if group.self_assigned:
            text += " Its consumers assign their own partitions and commit without joining."
    elif group.is_unknown and group.last.members:
        text = "The lag is unknown: the group has only just started."
    else:
        text = "There is no lag."
        if group.empty_until:
            text += (
                " The lag shown by rpk group describe consists of transaction markers and aborted records."
            )
        if not group.last.committed:
            text += " The group has no committed offsets."
    return " ".join([text, *_outside_log(group)])


def _outside_log(group: GroupHistory) -> Iterator[str]:
    """Describe the committed offsets that are outside the log, which the lag does not show."""
    outside, bounds = group.outside_log, group.before
    if deleted := {key: bounds[key].start - at for key, at in outside.items() if at < bounds[key].start}:
        yield (
            f"Records were deleted before the group consumed them ({counted(sum(deleted.values()), 'offset')} in "
            f"{named(deleted)}){lag_causes.skipped_by_reset(group, deleted)}; rpk doctor --since 24h names the cause."
        )
    if ahead := outside.keys() - deleted.keys():
        yield f"The group has committed offsets beyond the end of {named(ahead)}; rpk doctor shows the fix."


def describe(client: KafkaClient, name: str) -> GroupDescription:
    """Describe one group. Raises RpkError if that fails or the group does not exist."""
    (description,) = client.groups.describe([name])
    if error := description_error(description):
        raise error
    return description


def _recorded(run: Run, name: str, timeout_s: float) -> list[Recorded]:
    """Return the brokers' conditions of the group; empty without an Admin API."""
    from rpk.client import admin
    from rpk.group.recorded import recorded_by_group

    try:
        with admin.connect(run, timeout_s=timeout_s) as client:
            return recorded_by_group(client.cluster.conditions()["conditions"]).get(name, [])
    except RpkError:
        return []


def throttling(run: Run, client: KafkaClient, members: Iterable[Member]) -> Throttling | None:
    """Find the quotas that throttle these members; None if there are none, or the metrics cannot be read."""
    quota_limits = limits(client, members)
    seconds = throttled_seconds(run) if quota_limits else 0.0
    return Throttling(seconds, quota_limits) if seconds else None


def throttled_seconds(run: Run) -> float:
    """Sum the fetch throttle time in the metrics of the brokers that respond; 0 if none does."""
    from rpk.client import admin
    from rpk.client.members import call_members, members

    try:
        with admin.connect(run, timeout_s=ADMIN_SECONDS_MAX) as client:
            texts, _ = call_members(
                members(client, probe_down_brokers=False),
                lambda member: client.diagnostics.metrics(address=member.address),
            )
    except RpkError:
        return 0.0
    return sum(float(value) for text in texts.values() for value in _THROTTLED.findall(text))


def limits(client: KafkaClient, members: Iterable[Member]) -> list[str]:
    """Describe the consumer quotas that apply to these members' client IDs."""
    ids = {member.client_id for member in members}
    try:
        quotas = client.quotas.describe()
    except RpkError:
        return []
    return [
        f"{kind} {name or 'default'} is limited to {values['consumer_byte_rate']:.0f} bytes per second"
        for entity, values in quotas.items()
        if "consumer_byte_rate" in values
        for kind, name in entity
        if kind == "client-id" and (name is None or name in ids)
    ]
