"""`rpk topic list`."""

from typing import Annotated

from typer import Argument, Option

from rpk.client.kafka.client import KafkaClient, connect
from rpk.client.kafka.model import Topic
from rpk.client.kafka.topic_view import TOPIC_COLUMNS, detailed_views, partition_rows, topic_row
from rpk.config.run import current
from rpk.config.shared_flags import Regex
from rpk.out.errors import RpkError, UsageError
from rpk.out.tables import Table
from rpk.topic.selection import matching_topics

EXAMPLES = (
    ("rpk topic list", "list all topics except internal ones"),
    ("rpk topic list 'orders-.*' -r", "list the topics whose whole name matches"),
    ("rpk topic list --format json", "for scripts"),
)
OUTPUT = {
    "name": "string",
    "partitions": "integer",
    "replicas": "integer",
    "partition_list": "list of {partition, leader, epoch, replicas, offline_replicas, load_error}, with -d",
}


def command(
    topics: Annotated[list[str] | None, Argument(help="Only these.")] = None,
    detailed: Annotated[bool, Option("--detailed", "-d", help="Show every partition.")] = False,
    internal: Annotated[bool, Option("--internal", "-i", help="Include internal topics.")] = False,
    regex: Regex = False,
) -> None:
    """List topics.

    A named topic that does not exist is shown without partitions, and the exit status is 5. A regular expression
    that matches nothing prints an empty list.
    """
    run = current()
    if regex and not topics:
        raise UsageError(
            "-r requires a regular expression", hint="for example: rpk topic list 'orders-.*' -r"
        )
    missing: RpkError | None = None
    with connect(run) as client:
        if topics and not regex:
            listed, missing = named(client, topics)
        elif regex:
            listed = matching_topics(client, topics or [], internal=internal)
        else:
            listed = [topic for topic in client.metadata().topics if internal or not topic.internal]
    rows = [topic_row(topic) for topic in listed]
    if detailed:
        data = [{**topic_row(topic), "partition_list": partition_rows(topic)} for topic in listed]
        run.out.emit(data, *(view for topic in listed for view in detailed_views(topic)))
    else:
        run.out.emit(rows, Table(TOPIC_COLUMNS, rows))
    if missing is not None:
        raise missing


def named(client: KafkaClient, names: list[str]) -> tuple[list[Topic], RpkError | None]:
    """Return the named topics, sorted, and the first error. A missing topic is returned without partitions."""
    listed = client.find_topics(names)
    errors = [item for item in listed.values() if isinstance(item, RpkError)]
    topics = [
        Topic(name=name, topic_id="", internal=False, partitions=()) if isinstance(item, RpkError) else item
        for name, item in sorted(listed.items())
    ]
    return topics, errors[0] if errors else None
