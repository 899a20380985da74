"""Consumer groups: lag, members, diagnosis, offset resets and deletion."""

from __future__ import annotations

import time
from typing import Annotated

import msgspec

from rpk.client.kafka import client as kafka
from rpk.client.kafka.model import EARLIEST, TopicPartition
from rpk.console.call import (
    POLL_S,
    Call,
    Json,
    Name,
    Params,
    Plan,
    Step,
    as_json_string,
    error_json,
    pluralize,
    result_or_raise,
)
from rpk.group import diagnosis
from rpk.group.lag import PartitionLag, lags, position
from rpk.group.seek import check_empty, offsets_by_time, timestamp_of
from rpk.out.errors import NotFound, RpkError

SAMPLING_S = 6.0


class GroupParams(Params, frozen=True):
    group: Name


class GroupsParams(Params, frozen=True):
    """The groups on one page of the list. An ID may be empty, because brokers accept commits with an empty group ID."""

    groups: Annotated[tuple[Annotated[str, msgspec.Meta(max_length=4096)], ...], msgspec.Meta(max_length=100)]


class SeekParams(Params, frozen=True):
    """An offset reset. `to` has the syntax of `rpk group seek --to`; without `topic`, all of the group's
    topics are reset.
    """

    group: Name
    to: Name
    topic: str = ""


def names(call: Call, _params: Params) -> Json:
    """List all groups; `details` adds the lag of the visible ones."""
    with kafka.connect(call.run, timeout_s=POLL_S) as client:
        listings, errors = client.groups.list()
    if errors and not listings:
        raise next(iter(errors.values()))
    return {
        "groups": [{"name": each.name, "state": each.state, "type": each.type} for each in listings],
        "problems": [error_json(error) for error in errors.values()],
    }


def details(call: Call, params: GroupsParams) -> Json:
    """Return the members, topics and total lag of each group that can be described in time."""
    rows: list[Json] = []
    with kafka.connect(call.run) as client:
        for name in params.groups:
            if client.deadline.is_expired:
                break
            try:
                group = diagnosis.describe(client, name)
                partition_lags = lags(client, group)
            except RpkError as error:
                rows.append({"name": name, "error": error.message})
                continue
            topics = sorted({each.topic for each in partition_lags})
            rows.append(
                {"name": name, "members": len(group.members), "topics": topics, "lag": _total(partition_lags)}
            )
    return {"time": time.time(), "groups": rows}


def reading(call: Call, topic: str) -> list[str]:
    """Return the sorted names of the visible groups that subscribe to a topic or have committed offsets for it."""
    with kafka.connect(call.run) as client:
        listings, _ = client.groups.list()
        return [
            group.name
            for group in client.groups.describe([each.name for each in listings])
            if any(topic in member.topics for member in group.members)
            or any(name == topic for name, _ in client.groups.offsets(group.name))
        ]


def _total(partitions: list[PartitionLag]) -> str | None:
    """Return the total lag, or None if a partition is unavailable, since the sum would understate it."""
    known = [each for each in partitions if each.error != "UNKNOWN_TOPIC_OR_PARTITION"]
    return None if any(each.error for each in known) else str(sum(each.lag or 0 for each in known))


def describe(call: Call, params: GroupParams) -> Json:
    """Return a group with its members and the lag of each partition."""
    with kafka.connect(call.run, timeout_s=POLL_S) as client:
        group = diagnosis.describe(client, params.group)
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
                "end": as_json_string(each.log_end_offset),
                "lag": as_json_string(each.lag),
                "client_id": each.member.client_id if each.member else None,
                "error": each.error,
            }
            for each in partition_lags
        ],
    }


def why(call: Call, params: GroupParams) -> Json:
    """Return the diagnosis of `rpk group why`."""
    with kafka.connect(call.run, timeout_s=call.run.timeout_s() + SAMPLING_S) as client:
        seen, causes = diagnosis.diagnose(call.run, client, params.group, SAMPLING_S)
    return {
        "findings": [each._asdict() for each in causes],
        "summary": "" if causes else diagnosis.healthy_summary(seen),
    }


def seek(call: Call, params: SeekParams) -> Plan:
    """Plan an offset reset. The previewed offsets are the ones committed, even if the topics have grown since."""
    name, timestamp = params.group, timestamp_of(params.to)
    topics = [params.topic] if params.topic else []
    with kafka.connect(call.run) as client:
        check_empty(client, name)
        committed = {key: result_or_raise(each) for key, each in client.groups.offsets(name).items()}
        targets = offsets_by_time(client, name, committed, timestamp, topics, allow_new=False)
        starts = offsets_by_time(client, name, committed, EARLIEST, topics, allow_new=False)
    if not targets:
        raise NotFound(f"group {name} has no committed offsets to reset")

    def apply(call: Call) -> Json:
        with kafka.connect(call.run) as client:
            check_empty(client, name)
            errors = [error for error in client.groups.commit(name, targets).values() if error]
        if errors:
            errors[0].message = f"{len(errors)} of {len(targets)} offsets were not reset: {errors[0].message}"
            raise errors[0]
        return {"message": f"Reset {pluralize(len(targets), 'offset')} of {name}."}

    before: dict[TopicPartition, int] = {key: each.offset for key, each in committed.items()}
    # Records that retention has deleted are not skipped by the reset.
    moves = [
        offset - max(before[key], starts.get(key, 0)) for key, offset in targets.items() if key in before
    ]
    skipped, repeated = sum(max(0, each) for each in moves), sum(max(0, -each) for each in moves)
    return Plan(
        summary=f"Reset the offsets of {name}",
        steps=[
            Step(position(key), as_json_string(before.get(key)), str(targets[key])) for key in sorted(targets)
        ],
        warnings=[
            *([f"The group will skip up to {pluralize(skipped, 'record')}."] if skipped else []),
            *([f"The group will consume up to {pluralize(repeated, 'record')} again."] if repeated else []),
        ],
        command=call.command(
            "group seek", [name], "--to", params.to, *(["--topics", params.topic] if topics else [])
        ),
        apply=apply,
    )


def delete(call: Call, params: GroupParams) -> Plan:
    """Plan the deletion of an empty group."""
    name = params.group
    with kafka.connect(call.run) as client:
        diagnosis.describe(client, name)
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
