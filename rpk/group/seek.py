"""`rpk group seek`."""

import re
import time
from typing import TYPE_CHECKING, Annotated

from typer import Argument, Option

from rpk.client.kafka.client import connect
from rpk.client.kafka.errors import GROUP_ID_NOT_FOUND, NON_EMPTY_GROUP
from rpk.client.kafka.leaders import find_leaders, missing_partitions
from rpk.client.kafka.model import EARLIEST, LATEST
from rpk.config.future_time import future_time_error
from rpk.config.lists import comma_separated
from rpk.config.moments import POSITION_SYNONYMS, parse_time
from rpk.config.row_file import partition_offsets
from rpk.config.run import current
from rpk.config.topic_text import parse_selection
from rpk.group.lag import position
from rpk.out.errors import (
    AuthError,
    NotFound,
    OperationFailed,
    RpkError,
    TransientError,
    UsageError,
    result_or_raise,
)
from rpk.out.output import ITEM_FIELDS, ItemResult
from rpk.out.tables import ADDED, REMOVED, Column
from rpk.out.wording import plural

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable

    from rpk.client.kafka.client import KafkaClient
    from rpk.client.kafka.groups import Committed
    from rpk.client.kafka.model import TopicPartition
    from rpk.config.run import Run

DESTRUCTIVE = True
EXAMPLES = (
    ("rpk group seek billing --to start", "consume everything again"),
    ("rpk group seek billing --to @-1h --topics orders --dry-run", "preview rewinding one topic by an hour"),
    ("rpk group seek billing --to-group audit", "copy another group's offsets"),
    ("rpk group seek billing --shift-by 1 --topics orders:0", "skip one record of partition 0"),
)
OUTPUT = {
    **ITEM_FIELDS,
    "topic": "string",
    "partition": "integer",
    "prior_offset": "integer, -1 without a commit",
    "current_offset": "integer, -1 without a commit",
}
COLUMNS = (
    Column("TOPIC", "topic"),
    Column("PARTITION", "partition"),
    Column("PRIOR-OFFSET", "prior_offset", diff=REMOVED),
    Column("CURRENT-OFFSET", "current_offset", diff=ADDED),
    Column("ERROR", "error"),
)
OFFSET_MAX = (1 << 63) - 1
DIGITS_TO_MS = {10: (1000, 1), 13: (1, 1), 19: (1, 1_000_000)}
"""Digit count of a Unix timestamp → (factor, divisor) that converts it to milliseconds."""


def command(
    group: Annotated[str, Argument(help="Group name; the group must be empty.")],
    to: Annotated[
        str | None,
        Option(
            "--to",
            help="Seek to start, end, a time such as @-1h or @2026-01-31, or a Unix timestamp of 10 (s), 13 (ms) or 19 (ns) digits.",
        ),
    ] = None,
    to_group: Annotated[str | None, Option("--to-group", help="Seek to the offsets of this group.")] = None,
    to_file: Annotated[
        str | None,
        Option("--to-file", help="Seek to the offsets in this file: rows of topic, partition and offset."),
    ] = None,
    topics: Annotated[
        list[str] | None,
        Option(
            "--topics",
            metavar="LIST",
            help="Seek only in these topics, or in partitions such as orders:0,1,clicks:0.",
        ),
    ] = None,
    allow_new_topics: Annotated[
        bool, Option("--allow-new-topics", help="Allow topics for which the group has no committed offsets.")
    ] = False,
    dry_run: Annotated[
        bool, Option("--dry-run", "--dry", help="Show the plan without changing offsets.")
    ] = False,
    to_offset: Annotated[
        list[str] | None,
        Option("--to-offset", metavar="LIST", help="Seek partitions to offsets, such as orders/0=42."),
    ] = None,
    shift_by: Annotated[
        int | None,
        Option("--shift-by", metavar="N", help="Move each committed offset by N; a negative N rewinds."),
    ] = None,
) -> None:
    """Reset the committed offsets of an empty group.

    A group with members is rejected, because its consumers would overwrite the new offsets. A time selects the
    first record written at or after it, or the end of the partition if there is no such record. A time in the
    future is refused, and so is an offset past the end, unless the partition has never had records. An offset
    before the start is replaced by the start, with a warning. On a terminal and with --dry-run, rpk states how
    many records the group will skip or consume again.
    """
    run = current()
    if sum(each is not None for each in (to, to_group, to_file, to_offset, shift_by)) != 1:
        raise UsageError(
            "specify exactly one of --to, --to-group, --to-file, --to-offset and --shift-by",
            hint="for example: --to start, or else --to-offset orders/0=42",
        )
    timestamp = None if to is None else timestamp_of(to, allow_future=run.out.compatible)
    given = dict(map(_partition_offset, comma_separated(to_offset) or to_offset)) if to_offset else {}
    selection = list(dict.fromkeys(parse_selection("--topics", topics or ())))
    whole = [topic for topic, index in selection if index is None]
    partitions = [(topic, index) for topic, index in selection if index is not None]
    with connect(run) as client:
        names = list(dict.fromkeys([*whole, *(topic for topic, _ in partitions)]))

        def selected(offsets: dict[TopicPartition, int]) -> dict[TopicPartition, int]:
            return {
                key: at for key, at in offsets.items() if not names or key[0] in whole or key in partitions
            }

        exists = check_empty(client, group)
        committed = {
            key: item for key, item in client.groups.offsets(group).items() if not isinstance(item, RpkError)
        }
        refuse_hidden_topics(client, set(names) - {topic for topic, _ in committed})
        for error in missing_partitions(client, partitions).values() if partitions else ():
            raise error
        if timestamp is not None:
            targets = selected(
                offsets_by_time(client, group, committed, timestamp, names, allow_new=allow_new_topics)
            )
        elif shift_by is not None:
            _require_commits(group, committed, whole, partitions)
            shifted = selected({key: each.offset + shift_by for key, each in committed.items()})
            targets = _checked(run, client, committed, shifted, is_shift=True)
            _warn_of_empty_shifts(run, committed, targets)
            client.renew(run.timeout_s())
        else:
            offsets = given or (
                partition_offsets(to_file, commits=True)
                if to_file is not None
                else offsets_of_group(client, str(to_group))
            )
            targets = selected(offsets)
            refuse_new_topics(group, committed, targets, allow_new=allow_new_topics)
            targets = _checked(run, client, committed, targets, is_shift=False)
        if not targets:
            if timestamp is None and shift_by is None:
                source = "--to-offset" if given else to_file if to_file is not None else f"group {to_group}"
                raise NotFound(
                    f"{source} has no offsets"
                    + (f" for {', '.join([*whole, *map(position, partitions)])}" if names else ""),
                    hint="check --topics" if names else "check the source, or use --to",
                )
            raise _no_offsets(client, group, exists=exists)
        if dry_run or run.out.is_attended:
            for effect in effects(client, committed, targets):
                run.out.warning(effect)
            client.renew(run.timeout_s())  # the count may have waited for a dead broker
        errors = predict_errors(client, targets) if dry_run else client.groups.commit(group, targets)
    report(run, committed, targets, errors)


def effects(
    client: KafkaClient, committed: dict[TopicPartition, Committed], targets: dict[TopicPartition, int]
) -> list[str]:
    """Return the statements of how many records a reset skips and repeats.

    As in the lag, all records of a partition without a commit are unread, and deleted records do not count.
    """
    skipped = repeated = 0
    for key, bounds in _bounds(client, targets).items():
        if isinstance(bounds, NotFound):
            continue  # the commit is refused
        start, end = (0, OFFSET_MAX) if isinstance(bounds, RpkError) else bounds
        prior = committed[key].offset if key in committed else start
        move = min(max(targets[key], start), end) - min(max(prior, start), end)
        skipped, repeated = skipped + max(move, 0), repeated + max(-move, 0)
    counts = ((skipped, "skip up to {}"), (repeated, "consume up to {} again"))
    return [
        "the group will " + text.format(f"{count:,} {plural(count, 'record')}")
        for count, text in counts
        if count
    ]


def _require_commits(
    group: str,
    committed: dict[TopicPartition, Committed],
    topics: list[str],
    partitions: list[TopicPartition],
) -> None:
    """Raise NotFound for a named topic or partition that has no offset to shift."""
    missing = [f"topic {name}" for name in sorted(set(topics) - {topic for topic, _ in committed})]
    missing += [position(key) for key in partitions if key not in committed]
    if missing:
        raise NotFound(
            f"group {group} has no committed offset to shift for {', '.join(missing)}",
            hint="--topics takes TOPIC or TOPIC:PARTITION; set a first offset with --to-offset TOPIC/PARTITION=OFFSET",
        )


def _warn_of_empty_shifts(
    run: Run, committed: dict[TopicPartition, Committed], targets: dict[TopicPartition, int]
) -> None:
    """Warn of partitions whose consumers would resume at the same record as before."""
    from rpk.group.empty_ranges import without_records  # only a shift needs the consumer

    ranges = {key: range(*sorted((committed[key].offset, offset))) for key, offset in targets.items()}
    if empty := sorted(without_records(run, ranges)):
        run.out.warning(
            f"the shift passes no record of {', '.join(map(position, empty))}, only transaction markers or "
            "aborted or removed records; shift further, or name the next offset to consume with --to-offset"
        )


def _checked(
    run: Run,
    client: KafkaClient,
    committed: dict[TopicPartition, Committed],
    targets: dict[TopicPartition, int],
    *,
    is_shift: bool,
) -> dict[TopicPartition, int]:
    """Return the offsets to commit. Raises RpkError for one that is, or may be, past the end of its partition."""
    valid = {key: min(max(offset, 0), OFFSET_MAX) for key, offset in targets.items()}
    prior = {key: each.offset for key, each in committed.items()}
    replaced = []
    for key, bounds in _bounds(client, targets).items():
        if isinstance(bounds, RpkError):
            # A commit needs only the group's coordinator, so a rewind works without the partition's leader.
            if bounds.retryable and valid[key] > max(prior.get(key, 0), 0) and not run.out.compatible:
                raise TransientError(
                    f"cannot check offset {targets[key]} against the end of {position(key)}",
                    cause=bounds.message,
                    hint="try again when the partition is available, or select the others with --topics",
                    name=bounds.name,
                )
            continue
        if bounds == (0, 0) and not is_shift:
            continue  # a restore may load the records after the offsets
        if (error := range_error(key, targets[key], bounds)) is None:
            continue
        start, end = bounds
        is_caught_up = is_shift and prior[key] == end
        if targets[key] > end and not (is_caught_up or run.out.compatible):
            raise error
        valid[key] = min(max(targets[key], start), end)
        replaced.append(f"{error.message}; using {valid[key]}")
    for message in replaced:
        run.out.warning(message)
    client.renew(run.timeout_s())  # the check may have waited for a dead broker
    return valid


def _bounds(
    client: KafkaClient, keys: Collection[TopicPartition]
) -> dict[TopicPartition, tuple[int, int] | RpkError]:
    """Return each partition's start and end offset, or its error, without waiting for an election."""
    if not keys:
        return {}
    leaders = find_leaders(client, keys)
    led = [key for group in leaders.grouped.values() for key in group]
    bounds = {**leaders.errors, **(client.offsets.bounds(led) if led else {})}
    return {key: bounds[key] for key in sorted(bounds)}


def _partition_offset(text: str) -> tuple[TopicPartition, int]:
    match = re.fullmatch(r"(\S+)/(\d{1,9})=(\d{1,18})", text.strip(), re.ASCII)
    if match is None:
        raise UsageError(f"--to-offset {text} is not TOPIC/PARTITION=OFFSET", hint="for example: orders/0=42")
    return (match[1], int(match[2])), int(match[3])


def range_error(key: TopicPartition, offset: int, bounds: tuple[int, int]) -> UsageError | None:
    """Return the error if the offset is outside `bounds`, the partition's start and end offset."""
    start, end = bounds
    if start <= offset <= end:
        return None
    return UsageError(
        f"offset {offset} is {'past the end' if offset > end else 'before the start'} of {position(key)}",
        cause="consumers would ignore it and start according to auto.offset.reset",
        hint=f"use an offset from {start} to {end}",
        name="OFFSET_OUT_OF_RANGE",
    )


def report(
    run: Run,
    committed: dict[TopicPartition, Committed],
    targets: dict[TopicPartition, int],
    errors: dict[TopicPartition, RpkError | None],
) -> None:
    """Print each partition's prior and current offset, or its error."""
    results = []
    for key in sorted(targets):
        prior = committed[key].offset if key in committed else -1
        error = errors.get(key)
        now = targets[key] if error is None else prior
        results.append(
            ItemResult(
                position(key), error, topic=key[0], partition=key[1], prior_offset=prior, current_offset=now
            )
        )
    run.out.results("partition", results, COLUMNS)


def predict_errors(
    client: KafkaClient, keys: Iterable[TopicPartition]
) -> dict[TopicPartition, RpkError | None]:
    """Predict each partition's commit error for a dry run: partitions that do not exist are rejected."""
    targets = dict.fromkeys(keys)
    errors = missing_partitions(client, targets)
    return {key: errors.get(key) for key in targets}


def _no_offsets(client: KafkaClient, group: str, *, exists: bool) -> NotFound:
    remedy = "name topics with --topics and add --allow-new-topics"
    if not exists:
        return NotFound(
            f"group {group} does not exist",
            hint=f"rpk group list shows the groups; to create this one, {remedy}",
        )
    return NotFound(
        f"group {group} has no committed offsets to move",
        cause=f"it has none, or only for topics that {client.principal} is not authorized to describe",
        hint=remedy,
    )


def check_empty(client: KafkaClient, group: str) -> bool:
    """Return whether the group exists. Raises OperationFailed if it has members."""
    (described,) = client.groups.describe([group])
    if described.error is not None and described.error.code != GROUP_ID_NOT_FOUND:
        raise described.error
    if described.members:
        raise OperationFailed(
            f"group {group} has {len(described.members)} members",
            hint="stop its consumers first: they would overwrite the new offsets; "
            "a crashed or static member remains until its session times out",
            name="NON_EMPTY_GROUP",
            code=NON_EMPTY_GROUP,
        )
    return described.error is None and described.state != "Dead"


def timestamp_of(to: str, *, allow_future: bool = False) -> int:
    """Parse `--to` into EARLIEST, LATEST or a time in milliseconds. Raises UsageError."""
    if to in ("start", "end"):
        return EARLIEST if to == "start" else LATEST
    if to in POSITION_SYNONYMS:
        position = POSITION_SYNONYMS[to]
        raise UsageError(f"--to {to}: use {position} instead of {to}", hint=f"use --to {position}")
    now_ms = int(time.time() * 1000)
    time_ms = _time_ms(to, now_ms)
    error = future_time_error("--to", to, time_ms, now_ms, effect="skip every unread record")
    if error and not allow_future:
        raise error
    return time_ms


def _time_ms(to: str, now_ms: int) -> int:
    if to.startswith("@") or to[4:5] == "-":  # a date needs no @
        return max(parse_time(to, now_ms, option_name="--to"), 0)
    if not to.isdecimal() or len(to) not in DIGITS_TO_MS:
        raise UsageError(
            f"--to {to}: expected start, end or a time",
            hint="use a time such as @-1h or @2026-01-31, or a Unix timestamp of 10, 13 or 19 digits",
        )
    factor, divisor = DIGITS_TO_MS[len(to)]
    return int(to) * factor // divisor


def offsets_by_time(
    client: KafkaClient,
    group: str,
    committed: dict[TopicPartition, Committed],
    timestamp: int,
    names: list[str],
    *,
    allow_new: bool,
) -> dict[TopicPartition, int]:
    """Resolve a time in milliseconds, EARLIEST or LATEST to an offset for every partition of the topics."""
    committed_topics = {topic for topic, _ in committed}
    new = [name for name in names if name not in committed_topics]
    if new and not allow_new:
        raise new_topic(group, new[0])
    keys = [
        (topic.name, partition.index)
        for topic in client.named_topics(names or sorted(committed_topics))
        for partition in topic.partitions
    ]
    at = offsets_at(client, keys, timestamp)
    if timestamp < 0:
        return at
    newer = [key for key, offset in at.items() if offset < 0]
    return {**at, **(offsets_at(client, newer, LATEST) if newer else {})}


def offsets_at(client: KafkaClient, keys: list[TopicPartition], timestamp: int) -> dict[TopicPartition, int]:
    """Return the partitions' offsets at a timestamp, EARLIEST or LATEST. Raises the first error."""
    listed = client.offsets.list(dict.fromkeys(keys, timestamp)) if keys else {}
    return {key: result_or_raise(each).offset for key, each in listed.items()}


def offsets_of_group(client: KafkaClient, group: str) -> dict[TopicPartition, int]:
    """Return the committed offsets of another group."""
    client.groups.describe([group])  # so that the client recognizes a share group
    resolved = {key: result_or_raise(each).offset for key, each in client.groups.offsets(group).items()}
    if not resolved:
        raise NotFound(f"group {group} has no committed offsets")
    return resolved


def refuse_hidden_topics(client: KafkaClient, names: set[str]) -> None:
    """Raise AuthError for a topic that the user may not describe, since its committed offsets would be hidden."""
    for result in client.find_topics(sorted(names)).values() if names else ():
        error = result if isinstance(result, RpkError) else result.error
        if isinstance(error, AuthError):
            raise error


def refuse_new_topics(
    group: str,
    committed: dict[TopicPartition, Committed],
    targets: dict[TopicPartition, int],
    *,
    allow_new: bool,
) -> None:
    """Raise OperationFailed for a topic without committed offsets, unless --allow-new-topics was given."""
    committed_topics = {topic for topic, _ in committed}
    for topic, _ in targets:
        if topic not in committed_topics and not allow_new:
            raise new_topic(group, topic)


def new_topic(group: str, topic: str) -> RpkError:
    """Return the error for a topic for which the group has no committed offsets."""
    return OperationFailed(
        f"group {group} has no committed offsets for topic {topic}", hint="add --allow-new-topics"
    )
