"""Samples a consumer group and diagnoses its lag. Prints nothing; the rules are in `lag_causes`."""

from __future__ import annotations

import re
import time
from typing import TYPE_CHECKING, NamedTuple

from rpk.client.kafka.groups import OFFSETS_TOPIC
from rpk.client.kafka.model import EARLIEST, LATEST
from rpk.group.empty_ranges import without_records
from rpk.group.lag import lags
from rpk.group.lag_causes import Cause, GroupSamples, OpenTransaction, PartitionOffsets, Throttling, causes
from rpk.group.stalls import offset_holders, restarting_groups
from rpk.out.errors import NotFound, RpkError

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from rpk.client.kafka.client import KafkaClient
    from rpk.client.kafka.groups import GroupDescription, Member
    from rpk.client.kafka.model import TopicPartition
    from rpk.config.run import Run

SAMPLES = 6
EMPTY_INTERVAL_S = 0.125
"""How often an empty group is described: a consumer that fails at once is a member only briefly."""
ADMIN_SECONDS_MAX = 3.0
"""The Admin API timeout. It is short because the metrics only show whether quotas contribute to the lag."""
_THROTTLED = re.compile(
    r"^redpanda_kafka_quotas_client_quota_throttle_time_sum\{[^}]*fetch[^}]*\} (\S+)$", re.M
)


class Diagnosis(NamedTuple):
    """The measurements of a group, and the causes of its lag, most severe first."""

    measured: GroupSamples
    causes: list[Cause]


def diagnose(run: Run, client: KafkaClient, group: str, seconds: float) -> Diagnosis:
    """Sample a group for `seconds` if it lags, and return the causes. Raises RpkError if it cannot be described.

    `run` supplies the settings for two further connections: to read transaction markers, and the quota metrics.
    """
    measured = measure(run, client, group, seconds)
    return Diagnosis(measured, causes(measured))


def healthy_summary(samples: GroupSamples) -> str:
    """Describe a group for which `diagnose` found no cause."""
    if samples.lag:
        written, read = samples.rate("end"), samples.rate("committed")
        text = f"The group is keeping up: {written:.0f} records written and {read:.0f} committed per second."
        if samples.self_assigned:
            text += " Its consumers assign their own partitions and commit without joining."
        return text
    text = "There is no lag."
    if any(offsets.empty for offsets in samples.after.values()):
        text += " The lag shown by rpk group describe consists of transaction markers and aborted records."
    return text


def measure(run: Run, client: KafkaClient, name: str, seconds: float) -> GroupSamples:
    """Read the group's offsets; if it lags, sample its state for `seconds` and read them again."""
    described = describe(client, name)
    began = time.monotonic()
    before = after = read_offsets(client, described)
    states, members, changes = [described.state], [len(described.members)], 0
    known = {member.member_id for member in described.members}
    elapsed = 0.0
    initial, joined = known, set[str]()
    held: frozenset[TopicPartition] = frozenset()
    unassigned = _unassigned(client, described, before)
    if unassigned or any(offsets.lag for offsets in before.values()):
        held = _held(client, described)
        for _ in range(SAMPLES):
            due = time.monotonic() + seconds / SAMPLES
            while not all(members) and due - time.monotonic() > EMPTY_INTERVAL_S:
                time.sleep(EMPTY_INTERVAL_S)
                joined |= {member.member_id for member in describe(client, name).members} - initial
            time.sleep(max(0.0, due - time.monotonic()))
            described = describe(client, name)
            now = {member.member_id for member in described.members}
            joined |= now - initial
            changes += now != known
            known = now
            states.append(described.state)
            members.append(len(now))
        after = read_offsets(client, described)
        elapsed = time.monotonic() - began
        if held:
            held &= _held(client, described)
        if unassigned:
            unassigned = {
                key: count
                for key, count in _unassigned(client, described, after).items()
                if key in unassigned
            }
        after = mark_empty_ranges(run, after)
        client.renew(run.timeout_s())
    return GroupSamples(
        seconds=elapsed,
        states=states,
        members=members,
        changes=changes,
        before=before,
        after=after,
        transactions=transactions(client, before, after) if elapsed else {},
        throttling=throttling(run, client, described.members) if elapsed and known else None,
        group=name,
        rejoins=len(joined) if joined - known else 0,
        restarts=_restarts(run, name) if elapsed and not all(members) else "",
        held=held,
        holders=_holders(client, name) if held else (),
        unassigned=unassigned,
        owners={key: member.member_id for member in described.members for key in member.assigned},
    )


def _restarts(run: Run, name: str) -> str:
    """Return the brokers' evidence that the group's consumers keep restarting; empty without an Admin API."""
    from rpk.client import admin

    try:
        with admin.connect(run, timeout_s=ADMIN_SECONDS_MAX) as client:
            return restarting_groups(client.cluster.conditions()["conditions"]).get(name, "")
    except RpkError:
        return ""


def _held(client: KafkaClient, group: GroupDescription) -> frozenset[TopicPartition]:
    """Return the partitions whose committed offsets have a successor pending in a transaction."""
    offsets = client.groups.offsets(group.name, require_stable=True) if group.members else {}
    return frozenset(
        key
        for key, each in offsets.items()
        if isinstance(each, RpkError) and each.name == "UNSTABLE_OFFSET_COMMIT"
    )


def _holders(client: KafkaClient, name: str) -> list[str]:
    ids = [each.transactional_id for each in client.transactions.list()[0] if each.state == "Ongoing"]
    count = sum(len(topic.partitions) for topic in client.metadata([OFFSETS_TOPIC]).topics)
    return offset_holders(name, client.transactions.describe(ids), count)


def _unassigned(
    client: KafkaClient, group: GroupDescription, offsets: Mapping[TopicPartition, PartitionOffsets]
) -> dict[TopicPartition, int]:
    """Count the unread records in each partition of a subscribed topic that a stable group assigns to no member."""
    assigned = {key for member in group.members for key in member.assigned}
    names = sorted({topic for member in group.members for topic in member.topics})
    if group.state != "Stable" or group.protocol_type != "consumer" or not assigned or not names:
        return {}
    keys = {
        (topic.name, each.index) for topic in client.metadata(names).topics for each in topic.partitions
    } - assigned
    if not keys:
        return {}
    starts, ends = (client.offsets.list(dict.fromkeys(keys, at), partial=True) for at in (EARLIEST, LATEST))
    unread = {}
    for key in keys:
        start, end = starts[key], ends[key]
        if not isinstance(start, RpkError) and not isinstance(end, RpkError):
            unread[key] = end.offset - (offsets[key].position if key in offsets else start.offset)
    return {key: count for key, count in unread.items() if count > 0}


def describe(client: KafkaClient, name: str) -> GroupDescription:
    """Describe one group. Raises RpkError if that fails or the group does not exist."""
    (description,) = client.groups.describe([name])
    if description.error is not None:
        raise description.error
    if description.state == "Dead":
        raise NotFound(
            f"group {name} does not exist",
            hint="list the groups with rpk group list",
            name="GROUP_ID_NOT_FOUND",
        )
    return description


def read_offsets(client: KafkaClient, group: GroupDescription) -> dict[TopicPartition, PartitionOffsets]:
    """Return the group's committed offset and the log's bounds for each of its partitions."""
    partition_lags = lags(client, group)
    keys = [(each.topic, each.partition) for each in partition_lags]
    stable = (
        client.offsets.list(dict.fromkeys(keys, LATEST), read_committed=True, partial=True) if keys else {}
    )
    ends = {key: None if isinstance(item, RpkError) else item.offset for key, item in stable.items()}
    return {
        key: PartitionOffsets(each.current_offset, each.log_start_offset, each.log_end_offset, ends.get(key))
        for key, each in zip(keys, partition_lags, strict=True)
    }


def mark_empty_ranges(
    run: Run, offsets_by_key: Mapping[TopicPartition, PartitionOffsets]
) -> dict[TopicPartition, PartitionOffsets]:
    """Set `empty` on the partitions that have no committed record left to read."""
    ranges = {
        key: range(offsets.position, offsets.stable or 0)
        for key, offsets in offsets_by_key.items()
        if offsets.lag
    }
    empty = without_records(run, ranges)
    return {
        key: offsets._replace(empty=len(ranges[key])) if key in empty else offsets
        for key, offsets in offsets_by_key.items()
    }


def transactions(
    client: KafkaClient,
    before: Mapping[TopicPartition, PartitionOffsets],
    after: Mapping[TopicPartition, PartitionOffsets],
) -> dict[TopicPartition, OpenTransaction]:
    """Find the open transactions that blocked the group during the whole sampling period."""
    waiting = [
        key
        for key, offsets in after.items()
        if offsets.lag
        and offsets.stable is not None
        and offsets.stable == before.get(key, offsets).stable
        and offsets.stable != offsets.end
        and offsets.position == offsets.stable
    ]
    if not waiting:
        return {}
    owners = {entry.producer_id: entry.transactional_id for entry in client.transactions.list()[0]}
    blocking = {}
    for key, producers in client.transactions.producers(waiting).items():
        opened = (
            []
            if isinstance(producers, RpkError)
            else [entry for entry in producers if entry.transaction_start >= 0]
        )
        if opened:
            first = min(opened, key=lambda entry: entry.transaction_start)
            silent = max(0.0, time.time() - first.last_timestamp_ms / 1000)
            blocking[key] = OpenTransaction(first.producer_id, owners.get(first.producer_id), silent)
    return blocking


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
