"""`rpk topic trim-prefix`."""

import time
from typing import Annotated

from typer import Argument, Option

from rpk.client.kafka.client import KafkaClient, connect
from rpk.client.kafka.configs import TOPIC
from rpk.client.kafka.errors import broker_error
from rpk.client.kafka.model import EARLIEST, LATEST, TopicPartition
from rpk.config.future_time import future_time_error
from rpk.config.lists import comma_separated
from rpk.config.parameters import Filter
from rpk.config.row_file import partition_offsets
from rpk.config.run import current
from rpk.out.errors import AuthError, NotFound, OperationFailed, RpkError, UsageError, result_or_raise
from rpk.out.output import ITEM_FIELDS, ItemResult, results_table
from rpk.out.tables import ADDED, REMOVED, Column
from rpk.topic.offsets import Position, parse_offset_range
from rpk.topic.selection import select_partitions

DESTRUCTIVE = True
EXAMPLES = (
    ("rpk topic trim-prefix orders -o 1000 -p 0", "delete the records before offset 1000 in partition 0"),
    ("rpk topic trim-prefix orders -o end", "delete every record"),
    ("rpk topic trim-prefix orders -o @-24h --dry-run", "preview deleting the records older than one day"),
)
OUTPUT = {
    **ITEM_FIELDS,
    "topic": "string",
    "partition": "integer",
    "prior_start_offset": "integer or null",
    "new_start_offset": "integer or null",
}

DONE = (
    Column("TOPIC", "topic"),
    Column("PARTITION", "partition"),
    Column("NEW-START-OFFSET", "new_start_offset"),
    Column("ERROR", "error"),
)
PLAN = (
    *DONE[:2],
    Column("PRIOR-START-OFFSET", "prior_start_offset", diff=REMOVED),
    Column("NEW-START-OFFSET", "new_start_offset", diff=ADDED),
    *DONE[3:],
)


def command(
    topic: Annotated[str | None, Argument(help="Topic name; optional if the file names the topics.")] = None,
    offset: Annotated[
        str | None,
        Option("--offset", "-o", help="First offset to keep: N, end, or a time such as @-1h."),
    ] = None,
    partitions: Annotated[
        list[str] | None,
        Option("--partitions", "-p", metavar="LIST", help="Trim only these partitions."),
        Filter("partition"),
    ] = None,
    from_file: Annotated[
        str | None,
        Option(
            "--from-file",
            "-f",
            help="File with rows of topic, partition and offset, or of partition and offset.",
        ),
    ] = None,
    no_confirm: Annotated[bool, Option("--no-confirm", help="Do not ask for confirmation.")] = False,
    dry_run: Annotated[
        bool, Option("--dry-run", "--dry", help="Show the plan without deleting records.")
    ] = False,
) -> None:
    """Delete the oldest records of partitions.

    Prints the plan and asks for confirmation, unless --no-confirm or --yes is given. The offset `end` deletes all
    records. A time deletes the records written before it, and must not be in the future. The topic's
    cleanup.policy must include delete.
    """
    run = current()
    with connect(run) as client:
        targets = requested_offsets(client, topic, offset, partitions, from_file)
        before, plan = planned(client, targets)
        if dry_run:
            run.out.results("partition", results(before, plan), PLAN)
            return
        if not (no_confirm or run.options.yes):
            run.out.preview(results_table(PLAN, results(before, plan)))
            if not run.out.confirm("Delete the records before these offsets?", flag="--no-confirm"):
                raise OperationFailed("nothing was deleted", name="CANCELED")
            client.renew(run.timeout_s())  # the prompt may have outlasted the deadline
        responses = client.topics.delete_records(targets)
        _explain_refusals(client, responses)
    after = {key: responses.get(key, missing_response(*key)) for key in before}
    run.out.results("partition", results(before, after), DONE)


def require_trimmable(client: KafkaClient, name: str, action: str) -> None:
    """Raise OperationFailed if the topic's configs rule out DeleteRecords."""
    configs = client.configs.describe(TOPIC, [name])[name]
    if isinstance(configs, AuthError):
        return  # deleting records does not require the permission to describe configs
    values = {each.name: each.value or "" for each in result_or_raise(configs)}
    if values.get("redpanda.remote.readreplica"):
        raise OperationFailed(action, cause="it is a read replica", name="POLICY_VIOLATION")
    if "delete" not in values.get("cleanup.policy", "delete"):
        raise OperationFailed(
            action,
            cause="the topic is compacted, and records can be deleted only if cleanup.policy includes delete",
            hint="set cleanup.policy=compact,delete first, which also applies the retention limits",
            name="POLICY_VIOLATION",
        )


def _explain_refusals(client: KafkaClient, responses: dict[TopicPartition, int | RpkError]) -> None:
    """Add the cause to each policy violation, because DeleteRecords responses have no error message."""
    refused: dict[str, list[RpkError]] = {}
    for (topic, _), response in responses.items():
        if isinstance(response, RpkError) and response.name == "POLICY_VIOLATION":
            refused.setdefault(topic, []).append(response)
    for topic, errors in refused.items():
        try:
            require_trimmable(client, topic, errors[0].message)
        except RpkError as reason:
            if reason.name == "POLICY_VIOLATION":  # otherwise the configs are unavailable
                for error in errors:
                    error.cause, error.hint = f"{error.name}: {reason.cause}", reason.hint or error.hint


def planned(
    client: KafkaClient, targets: dict[TopicPartition, int]
) -> tuple[dict[TopicPartition, int | None], dict[TopicPartition, int | RpkError]]:
    """Return each partition's current log start offset, and the predicted result of DeleteRecords (KIP-107)."""
    first = client.offsets.list(dict.fromkeys(targets, EARLIEST))
    last = client.offsets.list(dict.fromkeys(targets, LATEST))
    before: dict[TopicPartition, int | None] = {}
    after: dict[TopicPartition, int | RpkError] = {}
    for key, offset in targets.items():
        start, end = first[key], last[key]
        before[key] = None if isinstance(start, RpkError) else start.offset
        if isinstance(start, RpkError):
            after[key] = start
        elif isinstance(end, RpkError):
            after[key] = end
        elif offset > end.offset:
            text = f"the partition ends at {end.offset}"
            after[key] = broker_error(1, f"cannot delete records of {key[0]}/{key[1]}", text)
        else:
            after[key] = end.offset if offset == -1 else max(offset, start.offset)
    return before, after


def results(
    before: dict[TopicPartition, int | None], after: dict[TopicPartition, int | RpkError]
) -> list[ItemResult]:
    """Return a result row per partition."""
    return [
        ItemResult(
            f"{key[0]}/{key[1]}",
            result if isinstance(result := after[key], RpkError) else None,
            topic=key[0],
            partition=key[1],
            prior_start_offset=prior,
            new_start_offset=None if isinstance(result, RpkError) else result,
        )
        for key, prior in sorted(before.items())
    ]


def missing_response(topic: str, index: int) -> RpkError:
    """Return the error for a partition that is missing from the responses."""
    return OperationFailed(f"no broker responded for {topic}/{index}")


def requested_offsets(
    client: KafkaClient,
    topic: str | None,
    offset: str | None,
    partitions: list[str] | None,
    from_file: str | None,
) -> dict[TopicPartition, int]:
    """Return each partition's first offset to keep, or -1 for the high watermark. Raises UsageError and NotFound."""
    if (offset is None) == (from_file is None):
        raise UsageError("specify either --offset or --from-file", hint="for example: -o 1000")
    if from_file is not None:
        if partitions:
            raise UsageError("--from-file cannot be combined with --partitions")
        return partition_offsets(from_file, topic=topic)
    if topic is None or offset is None:
        raise UsageError("which topic?", hint="rpk topic trim-prefix TOPIC -o OFFSET")
    position = first_kept(offset)
    targets = numbers(partitions or [])
    (described,) = client.named_topics([topic])
    try:
        chosen = select_partitions(described, targets)
    except NotFound as error:
        error.name = NotFound.default_name  # scripts know this command's error by that name
        raise
    return resolve(client, chosen, position)


def first_kept(offset: str) -> Position:
    """Parse --offset as a single position. Raises UsageError for a range or an invalid value."""
    now_ms = int(time.time() * 1000)
    offset_range = parse_offset_range(offset, now_ms)
    position = offset_range.start
    if (
        offset_range.end is not None
        or position.kind == "start"
        or (position.kind == "end" and position.number)
    ):
        raise UsageError(
            f"--offset {offset}: expected a single offset", hint="use N, end, or a time such as @-1h"
        )
    if position.kind == "timestamp" and (
        error := future_time_error("-o", offset, position.number, now_ms, effect="delete every record")
    ):
        if not current().out.compatible:
            raise error
        current().out.warning(error.message)
    return position


def resolve(client: KafkaClient, keys: list[TopicPartition], position: Position) -> dict[TopicPartition, int]:
    """Resolve the position to an offset for each partition."""
    if position.kind == "end":
        return dict.fromkeys(keys, -1)
    if position.kind == "offset":
        return dict.fromkeys(keys, position.number)
    listed = client.offsets.list(dict.fromkeys(keys, position.number))
    # An offset of -1 means that no record is newer, so all are deleted.
    return {key: result_or_raise(each).offset for key, each in listed.items()}


def numbers(texts: list[str]) -> list[int]:
    """Parse the values of --partitions, such as `0,1`."""
    words = comma_separated(texts)
    for word in words:
        if not word.isdecimal():
            raise UsageError(f"--partitions: {word!r} is not a partition number")
    return [int(word) for word in words]
