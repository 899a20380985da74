"""`rpk group offset-delete`."""

from typing import Annotated

from typer import Argument, Option

from rpk.client.kafka.client import KafkaClient, connect
from rpk.client.kafka.errors import GROUP_ID_NOT_FOUND, GROUP_SUBSCRIBED_TO_TOPIC, broker_error
from rpk.client.kafka.leaders import missing_partitions
from rpk.client.kafka.model import SHARE, TopicPartition
from rpk.config import row_file
from rpk.config.parameters import NAMES
from rpk.config.run import current
from rpk.config.topic_text import parse_selection
from rpk.group.lag import position
from rpk.out.errors import NotFound, RpkError, UsageError
from rpk.out.output import ITEM_FIELDS, ItemResult
from rpk.out.tables import REMOVED, Column

DESTRUCTIVE = True
EXAMPLES = (
    ("rpk group offset-delete billing -t orders:0,1", "delete the offsets of two partitions"),
    ("rpk group offset-delete billing -t orders", "delete the offsets of a whole topic"),
)
OUTPUT = {**ITEM_FIELDS, "topic": "string", "partition": "integer"}


def command(
    group: Annotated[str, Argument(help="The group.")],
    topic: Annotated[
        list[str] | None,
        Option("--topic", "-t", metavar="TOPIC[:LIST]", help="Topic, optionally with a list of partitions."),
        NAMES,
    ] = None,
    from_file: Annotated[
        str | None, Option("--from-file", "-f", help="File with rows of topic and partition.")
    ] = None,
    dry_run: Annotated[
        bool, Option("--dry-run", "--dry", help="List the offsets without deleting them.")
    ] = False,
) -> None:
    """Delete a group's committed offsets.

    The broker refuses to delete the offsets of a topic that a member subscribes to (GROUP_SUBSCRIBED_TO_TOPIC). For
    a share group, only the offsets of whole topics can be deleted, and only while the group is empty.
    """
    run = current()
    if bool(topic) == bool(from_file):
        raise UsageError("specify either --topic or --from-file", hint="for example: -t orders:0,1")
    selection = [each for text in topic or () for each in _parse_topic_flag(text)]
    with connect(run) as client:
        keys = read_partitions(from_file) if from_file is not None else _expand(client, selection)
        check_whole_topics(client, group, keys)
        errors: dict[TopicPartition, RpkError | None] = (
            predict_errors(client, group, keys) if dry_run else client.groups.delete_offsets(group, keys)
        )
    results = [ItemResult(position(key), errors.get(key), topic=key[0], partition=key[1]) for key in keys]
    columns = (Column("TOPIC", "topic"), Column("PARTITION", "partition"), Column("STATUS", "status"))
    run.out.results("offset", results, columns, sign=REMOVED if dry_run else "")


def check_whole_topics(client: KafkaClient, group: str, keys: list[TopicPartition]) -> None:
    """Raise UsageError if only some partitions of a share group's topic are selected, since all would be deleted."""
    (described,) = client.groups.describe([group])
    if described.protocol_type != SHARE:
        return
    for topic in client.named_topics(sorted({topic for topic, _ in keys})):
        if any((topic.name, partition.index) not in keys for partition in topic.partitions):
            raise UsageError(
                f"{group} is a share group, whose offsets can be deleted only for whole topics: name all partitions of {topic.name}",
                hint=f"-t {topic.name}",
            )


def predict_errors(
    client: KafkaClient, group: str, keys: list[TopicPartition]
) -> dict[TopicPartition, RpkError | None]:
    """Predict each partition's error for a dry run: it may not exist, or a member may subscribe to its topic."""
    (described,) = client.groups.describe([group])
    if described.error is not None:
        raise described.error
    if described.state == "Dead" and not client.groups.offsets(group):
        raise NotFound(f"group {group} does not exist", name="GROUP_ID_NOT_FOUND", code=GROUP_ID_NOT_FOUND)
    subscribed = {topic for member in described.members for topic in member.topics}
    errors = missing_partitions(client, keys)
    for topic, index in keys:
        if topic in subscribed:
            errors[topic, index] = broker_error(
                GROUP_SUBSCRIBED_TO_TOPIC, f"cannot delete the offset of {topic}/{index}"
            )
    return {key: errors.get(key) for key in keys}


def _parse_topic_flag(text: str) -> list[tuple[str, int | None]]:
    if selection := parse_selection("--topic", [text]):
        return selection
    raise UsageError(f"--topic {text}: expected TOPIC or TOPIC:0,1")


def _expand(client: KafkaClient, selection: list[tuple[str, int | None]]) -> list[TopicPartition]:
    """Return the selected partitions, with all those of a whole topic, in order and without duplicates."""
    keys: list[TopicPartition] = []
    for name, index in selection:
        if index is None:
            (metadata,) = client.named_topics([name])
            keys += [(name, partition.index) for partition in metadata.partitions]
        else:
            keys.append((name, index))
    return list(dict.fromkeys(keys))


def read_partitions(path: str) -> list[TopicPartition]:
    """Read the distinct partitions from a file of topic and partition rows."""
    rows = row_file.read(path, ("topic", "partition"))
    return list(dict.fromkeys((row["topic"], row.number("partition")) for row in rows))
