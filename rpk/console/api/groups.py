"""Consumer groups: lag, members, diagnosis, offset resets and deletion."""

import shlex
import time
from typing import Annotated, TypedDict

import msgspec

from rpk.client.kafka import client as kafka
from rpk.client.kafka.groups import GroupDescription, GroupListing
from rpk.client.kafka.model import LATEST, TopicPartition
from rpk.client.kafka.permissions import require_group_permission, require_permission
from rpk.console.call import (
    POLL_S,
    Call,
    Int32,
    Json,
    Name,
    Offset,
    Params,
    Plan,
    Step,
    advice,
    as_json_string,
    pluralize,
    sentence,
)
from rpk.group import diagnosis
from rpk.group.lag import PartitionLag, lags, lags_of, position, readers_of
from rpk.group.offset_delete import predict_errors
from rpk.group.seek import check_empty, effects, offsets_at, offsets_by_time, range_error, timestamp_of
from rpk.out.errors import NotFound, RpkError, UsageError, result_or_raise

SAMPLING_S = 6.0
GroupId = Annotated[str, msgspec.Meta(max_length=4096)]


class GroupParams(Params, frozen=True):
    group: Name


class GroupsParams(Params, frozen=True):
    """The groups on one page of the list, or None for all groups.

    An ID may be empty, because brokers accept commits with an empty group ID.
    """

    groups: Annotated[tuple[GroupId, ...], msgspec.Meta(max_length=100)] | None = None


class TopicParams(Params, frozen=True):
    topic: Name


class SeekParams(Params, frozen=True):
    """An offset reset of all of a group's topics, of one `topic`, or of one `partition` of it.

    The target is either `to`, in the syntax of `rpk group seek --to`, or the `offset` of one partition.
    """

    group: Name
    to: Name | None = None
    topic: str = ""
    partition: Int32 | None = None
    offset: Offset | None = None


class DeleteOffsetsParams(Params, frozen=True):
    group: Name
    topic: Name


class ListedGroup(TypedDict):
    name: str
    state: str
    type: str


class ListingProblem(TypedDict):
    name: str
    message: str
    cause: str | None
    hint: str | None


class GroupList(TypedDict):
    groups: list[ListedGroup]
    problems: list[ListingProblem]
    """Why groups may be missing."""


class GroupSummary(TypedDict):
    """A row of a group table. With an `error`, the members, topics and lag are unknown."""

    name: str
    state: str
    members: int | None
    topics: list[str]
    lag: str | None
    error: str | None


class GroupSummaries(TypedDict):
    time: float
    groups: list[GroupSummary]


class TopicGroups(TypedDict):
    groups: list[GroupSummary]
    problems: list[str]
    """Why groups may be missing."""


class MemberRow(TypedDict):
    id: str
    client_id: str
    host: str
    assigned: list[str]


class PartitionRow(TypedDict):
    topic: str
    partition: int
    committed: str | None
    start: str | None
    end: str | None
    lag: str | None
    client_id: str | None
    error: str | None


class GroupDetails(TypedDict):
    time: float
    state: str
    assignor: str
    coordinator: int
    lag: str | None
    members: list[MemberRow]
    partitions: list[PartitionRow]


class LagCause(TypedDict):
    cause: str
    severity: str
    finding: str
    evidence: str
    fix: str


class Diagnosis(TypedDict):
    findings: list[LagCause]
    summary: str


def names(call: Call, _params: Params) -> GroupList:
    """List all groups; `details` adds their lag."""
    with kafka.connect(call.run, timeout_s=POLL_S) as client:
        listings, errors = _list(client)
    return {
        "groups": [{"name": each.name, "state": each.state, "type": each.type} for each in listings],
        "problems": [
            {
                "name": each.name,
                "message": each.message,
                "cause": each.cause,
                "hint": call.run.for_cluster(advice(each.fix)) or None,
            }
            for each in errors
        ],
    }


def _list(client: kafka.KafkaClient) -> tuple[list[GroupListing], list[RpkError]]:
    """Return the groups and the errors of brokers that failed. Raises RpkError if failures hide all groups."""
    listings, errors = client.groups.list()
    if errors and not listings:
        raise next(iter(errors.values()))
    # While a coordinator moves, two brokers may list a group.
    return list({each.name: each for each in listings}.values()), list(errors.values())


def details(call: Call, params: GroupsParams) -> GroupSummaries:
    """Return the members, topics and total lag of each group."""
    with kafka.connect(call.run) as client:
        requested = params.groups
        if requested is None:
            requested = tuple(each.name for each in _list(client)[0])
            client.renew(call.run.timeout_s())  # listing may have waited for a dead broker
        described = client.groups.describe(requested)
        results = lags_of(client, described)
    return {"time": time.time(), "groups": [_summary(group, results[group.name]) for group in described]}


def of_topic(call: Call, params: TopicParams) -> TopicGroups:
    """Return the groups that subscribe to a topic or have committed offsets for it, with their lag in it."""
    with kafka.connect(call.run) as client:
        listings, listing_errors = _list(client)
        problems = [each.message for each in listing_errors]
        if problems:
            client.renew(call.run.timeout_s())  # listing has waited for a dead broker
        readers, unchecked = readers_of(client, [each.name for each in listings], params.topic)
    rows, errors = [_summary(*each) for each in readers], list(unchecked.values())
    if errors:
        problems.append(f"{pluralize(len(errors), 'group')} could not be checked: {errors[0].message}")
    return {"groups": rows, "problems": problems}


def _summary(group: GroupDescription, result: list[PartitionLag] | RpkError) -> GroupSummary:
    if group.state == "Dead":
        result = NotFound(f"group {group.name} does not exist")
    if isinstance(result, RpkError):
        return GroupSummary(
            name=group.name, state=group.state, members=None, topics=[], lag=None, error=result.message
        )
    return GroupSummary(
        name=group.name,
        state=group.state,
        members=len(group.members),
        topics=sorted({each.topic for each in result}),
        lag=_total(result),
        error=None,
    )


def _total(partitions: list[PartitionLag]) -> str | None:
    """Return the total lag, or None if a partition is unavailable, since the sum would understate it."""
    known = [each for each in partitions if each.error != "UNKNOWN_TOPIC_OR_PARTITION"]
    return None if any(each.error for each in known) else str(sum(each.lag or 0 for each in known))


def describe(call: Call, params: GroupParams) -> GroupDetails:
    """Return a group with its members and the lag of each partition."""
    with kafka.connect(call.run, timeout_s=POLL_S) as client:
        try:
            group = diagnosis.describe(client, params.group)
        except NotFound as error:
            raise diagnosis.with_refusal(call.run, params.group, error) from error
        partition_lags = lags(client, group)
    return {
        "time": time.time(),
        "state": group.state,
        "assignor": group.protocol,
        "coordinator": group.coordinator,
        "lag": _total(partition_lags),
        "members": [
            {
                "id": each.member_id,
                "client_id": each.client_id,
                "host": each.host,
                "assigned": [position(key) for key in each.assigned],
            }
            for each in group.members
        ],
        "partitions": [
            {
                "topic": each.topic,
                "partition": each.partition,
                "committed": as_json_string(each.current_offset),
                "start": as_json_string(each.log_start_offset),
                "end": as_json_string(each.log_end_offset),
                "lag": as_json_string(each.lag),
                "client_id": each.member.client_id if each.member else None,
                "error": each.error,
            }
            for each in partition_lags
        ],
    }


def why(call: Call, params: GroupParams) -> Diagnosis:
    """Return the diagnosis of `rpk group why`."""
    with kafka.connect(call.run, timeout_s=call.run.timeout_s() + SAMPLING_S) as client:
        seen, causes = diagnosis.diagnose(call.run, client, params.group, SAMPLING_S)
    return {
        "findings": [
            LagCause(
                cause=each.cause,
                severity=each.severity,
                finding=each.finding,
                evidence=each.evidence,
                fix=call.run.for_cluster(each.fix),
            )
            for each in causes or diagnosis.refusals(seen)
        ],
        "summary": diagnosis.catch_up(seen) if causes else diagnosis.healthy_summary(seen),
    }


def seek(call: Call, params: SeekParams) -> Plan:
    """Plan an offset reset. The previewed offsets are the ones committed, even if the topics have grown since."""
    name, topics = params.group, [params.topic] if params.topic else []
    _check_selection(params)
    timestamp = LATEST if params.to is None else timestamp_of(params.to)
    with kafka.connect(call.run) as client:
        check_empty(client, name)
        committed = {key: result_or_raise(each) for key, each in client.groups.offsets(name).items()}
        if params.topic and all(topic != params.topic for topic, _ in committed):
            raise _no_offsets(name, params.topic)
        if params.partition is None:
            targets = offsets_by_time(client, name, committed, timestamp, topics, allow_new=False)
        else:
            key = (params.topic, params.partition)
            targets = {key: _partition_target(client, key, timestamp, params.offset)}
        if not targets:
            raise NotFound(f"group {name} has no committed offsets to reset")
        action = f"cannot reset the offsets of group {name}"
        require_group_permission(client, name, "read", action)
        for topic in sorted({topic for topic, _ in targets}):
            require_permission(client, topic, "read", action)
        warnings = list(map(sentence, effects(client, committed, targets)))

    def apply(call: Call) -> Json:
        with kafka.connect(call.run) as client:
            check_empty(client, name)
            errors = [error for error in client.groups.commit(name, targets).values() if error]
        if errors:
            errors[0].message = f"{len(errors)} of {len(targets)} offsets were not reset: {errors[0].message}"
            raise errors[0]
        return {"message": f"Reset {pluralize(len(targets), 'offset')} of {name}."}

    before: dict[TopicPartition, int] = {key: each.offset for key, each in committed.items()}
    return Plan(
        summary=f"Reset the offsets of {name}",
        steps=[
            Step(position(key), as_json_string(before.get(key)), str(targets[key])) for key in sorted(targets)
        ],
        warnings=warnings,
        command=_seek_command(call, params, targets),
        apply=apply,
    )


def _check_selection(params: SeekParams) -> None:
    if (params.to is None) == (params.offset is None):
        raise UsageError("an offset reset needs exactly one of to and offset")
    if params.offset is not None and params.partition is None:
        raise UsageError("an offset applies to one partition", hint="specify the topic and the partition")
    if params.partition is not None and not params.topic:
        raise UsageError(f"partition {params.partition} has no topic", hint="specify the topic")


def _partition_target(
    client: kafka.KafkaClient, key: TopicPartition, timestamp: int, offset: str | None
) -> int:
    """Return `offset` if it is within the partition; without one, the offset at `timestamp`."""
    if offset is None:
        at_time = offsets_at(client, [key], timestamp)[key]
        return offsets_at(client, [key], LATEST)[key] if at_time < 0 else at_time
    if error := range_error(key, int(offset), result_or_raise(client.offsets.bounds([key])[key])):
        raise error
    return int(offset)


def _seek_command(call: Call, params: SeekParams, targets: dict[TopicPartition, int]) -> str:
    if params.partition is None and params.to is not None:
        topics = ["--topics", params.topic] if params.topic else []
        return call.command("group seek", [params.group], "--to", params.to, *topics)
    row = f"{params.topic} {params.partition} {next(iter(targets.values()))}"
    return (
        f"echo {shlex.quote(row)} | {call.command('group seek', [params.group], '--to-file', '/dev/stdin')}"
    )


def _no_offsets(group: str, topic: str) -> NotFound:
    return NotFound(f"group {group} has no committed offsets for topic {topic}")


def delete_offsets(call: Call, params: DeleteOffsetsParams) -> Plan:
    """Plan the deletion of a group's offsets for one topic, to which none of its members may subscribe."""
    name, topic = params.group, params.topic
    with kafka.connect(call.run) as client:
        group = diagnosis.describe(client, name)
        if group.protocol_type not in ("consumer", "streams"):
            check_empty(client, name)  # brokers know the subscriptions only of these types
        committed = client.groups.offsets(name)
        offsets = {key: result_or_raise(each).offset for key, each in committed.items() if key[0] == topic}
        if not offsets:
            raise _no_offsets(name, topic)
        action = f"cannot delete offsets of group {name}"
        require_group_permission(client, name, "delete", action)
        require_permission(client, topic, "read", action)
        for error in predict_errors(client, name, list(offsets)).values():
            result_or_raise(error)

    def apply(call: Call) -> Json:
        with kafka.connect(call.run) as client:
            diagnosis.describe(client, name)  # so that the client recognizes a share group
            errors = [error for error in client.groups.delete_offsets(name, offsets).values() if error]
        if errors:
            errors[
                0
            ].message = f"{len(errors)} of {len(offsets)} offsets were not deleted: {errors[0].message}"
            raise errors[0]
        return {"message": f"Deleted {pluralize(len(offsets), 'offset')} of {name}."}

    warnings = [f"If the group reads {topic} again, it will start according to auto.offset.reset."]
    if len(offsets) == len(committed) and not group.members:
        warnings.append("These are the group's last offsets, so the broker may remove the group.")
    return Plan(
        summary=f"Delete the offsets of {name} for {topic}",
        steps=[Step(position(key), str(offsets[key]), None) for key in sorted(offsets)],
        warnings=warnings,
        command=call.command("group offset-delete", [name], "--topic", topic),
        apply=apply,
    )


def delete(call: Call, params: GroupParams) -> Plan:
    """Plan the deletion of an empty group."""
    name = params.group
    with kafka.connect(call.run) as client:
        diagnosis.describe(client, name)
        require_group_permission(client, name, "delete", f"cannot delete group {name}")
        check_empty(client, name)
        offsets = client.groups.offsets(name)

    def apply(call: Call) -> Json:
        with kafka.connect(call.run) as client:
            result_or_raise(client.groups.delete([name])[name])
        return {"message": f"Deleted group {name}."}

    return Plan(
        summary=f"Delete group {name}",
        steps=[
            Step(position(key), str(result_or_raise(offsets[key]).offset), None) for key in sorted(offsets)
        ],
        warnings=[
            "Its committed offsets are deleted, so its consumers will start according to auto.offset.reset."
        ],
        command=call.command("group delete", [name]),
        apply=apply,
    )
