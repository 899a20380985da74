"""`rpk topic delete`."""

from typing import Annotated

from typer import Argument, Option

from rpk.client.kafka.client import KafkaClient, connect
from rpk.client.kafka.model import Topic
from rpk.config.run import Run, current
from rpk.config.shared_flags import Regex
from rpk.out.errors import OperationFailed, RpkError
from rpk.out.output import ITEM_FIELDS, ItemResult
from rpk.out.tables import REMOVED
from rpk.topic.selection import matching_topics

DESTRUCTIVE = True
EXAMPLES = (
    ("rpk topic delete orders", "delete one topic without confirmation"),
    ("rpk topic delete -r 'test-.*'", "list the matching topics, then ask for confirmation"),
    ("rpk topic delete -r 'test-.*' --dry-run", "list the matching topics without deleting them"),
)
OUTPUT = {
    **ITEM_FIELDS,
    "topic": "string, the topic name",
    "status": "string, OK or the error",
    "records_max": "integer, with --dry-run: upper bound of the records; null if a partition is unavailable",
    "groups": "list of strings, with --dry-run: the groups that read the topic; null if not all could be checked",
}
NAMED_MAX = 10


def command(
    topics: Annotated[list[str], Argument(help="Topic names, or regular expressions with -r.")],
    regex: Regex = False,
    allow_internal: Annotated[
        bool, Option("--allow-internal", help="Allow deleting internal topics.")
    ] = False,
    dry_run: Annotated[
        bool,
        Option(
            "--dry-run",
            "--dry",
            help="List the topics, their records and their groups without deleting them.",
        ),
    ] = False,
) -> None:
    """Delete topics.

    Up to ten topics given by name are deleted without confirmation. With regular expressions or more than ten
    names, rpk lists the topics and asks you to type their number, unless --yes is given. Internal topics are
    deleted only with --allow-internal.
    """
    run = current()
    with connect(run) as client:
        if regex:
            matched = matching_topics(client, topics, internal=allow_internal)
            selected: dict[str, Topic | RpkError] = {topic.name: topic for topic in matched}
            if not selected:
                run.out.notice("no topic matches")
        else:
            selected = client.find_topics(topics)
        names = list(selected)
        refused: dict[str, RpkError] = {}
        for name, topic in selected.items():
            if isinstance(topic, RpkError):
                refused[name] = topic
            elif topic.internal and not allow_internal:
                refused[name] = OperationFailed(
                    f"topic {name} is an internal topic", hint="add --allow-internal", name="INTERNAL_TOPIC"
                )
        deletable = [name for name in names if name not in refused]
        fields: dict[str, dict[str, object]] = {}
        if dry_run:
            errors: dict[str, RpkError | None] = dict.fromkeys(deletable)
            planned = [each for each in selected.values() if isinstance(each, Topic) and each.name in errors]
            fields = preview(run, client, planned)
        else:
            confirm(run, deletable, many=regex or len(names) > NAMED_MAX)
            errors = delete(client, deletable)
    run.out.results(
        "topic",
        [ItemResult(name, refused.get(name, errors.get(name)), **fields.get(name, {})) for name in names],
        sign=REMOVED if dry_run else "",
    )


def preview(run: Run, client: KafkaClient, topics: list[Topic]) -> dict[str, dict[str, object]]:
    """Print what each topic holds and which groups read it. Return the same as fields of the results."""
    from rpk.topic.usage import usage_of  # a deletion does not need the groups

    fields: dict[str, dict[str, object]] = {}
    for name, usage in usage_of(client, topics, run.timeout_s()).items():
        run.out.notice("; ".join([f"topic {name}: {usage.contents}", *usage.readers]))
        fields[name] = {"records_max": usage.records_max, "groups": None if usage.problem else usage.groups}
    return fields


def confirm(run: Run, names: list[str], *, many: bool) -> None:
    """With `many`, require the user to type the number of topics. Raises OperationFailed if it does not match."""
    if not many or not names or run.options.yes:
        return
    for name in names:
        run.out.notice(f"  {name}")
    noun = "topic" if len(names) == 1 else "topics"
    if not run.out.confirm_count(f"This deletes {len(names)} {noun} and all their records.", len(names)):
        raise OperationFailed("the number does not match; nothing was deleted", name="CANCELED")


def delete(client: KafkaClient, names: list[str]) -> dict[str, RpkError | None]:
    """Delete the topics, sending no request for an empty list."""
    return client.topics.delete(names) if names else {}
