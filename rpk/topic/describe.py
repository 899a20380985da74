"""`rpk topic describe`."""

from typing import TYPE_CHECKING, Annotated

from typer import Argument, Option

from rpk.client.kafka.client import connect
from rpk.client.kafka.errors import UNKNOWN_TOPIC_OR_PARTITION
from rpk.client.kafka.leaders import first_unavailable
from rpk.client.kafka.model import Topic
from rpk.client.kafka.topic_view import partition_columns, partition_rows, summary_pairs
from rpk.config.run import current
from rpk.config.shared_flags import Regex
from rpk.out.errors import RpkError
from rpk.out.output import ItemResult, items_failed
from rpk.out.tables import Column, Pairs, Table
from rpk.topic.listed_configs import listed_configs
from rpk.topic.selection import matching_topics

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from rpk.client.kafka.client import KafkaClient
    from rpk.client.kafka.configs import Config
    from rpk.client.kafka.model import Topic, TopicPartition
    from rpk.client.kafka.offsets import ListedOffset
    from rpk.out.tables import View

    Listed = Mapping[TopicPartition, ListedOffset | RpkError]

EXAMPLES = (
    ("rpk topic describe orders", "show the summary and configs"),
    ("rpk topic describe orders -p", "show partitions with their leaders and offsets"),
    (
        "rpk topic describe 'orders-.*' -r -a --format json",
        "print all sections of the matching topics as JSON",
    ),
)
OUTPUT = {
    "summary": "{name, internal, partitions, replicas, error}",
    "configs": "list of {key, value, source}, with no_effect (the reason) if the topic sets a config that has no effect",
    "partitions": "list of {partition, leader, epoch, replicas, log_start_offset, last_stable_offset, high_watermark}",
}


def command(
    topics: Annotated[list[str], Argument(help="Topic names, or regular expressions with -r.")],
    print_summary: Annotated[bool, Option("--print-summary", "-s", help="Print the summary.")] = False,
    print_configs: Annotated[bool, Option("--print-configs", "-c", help="Print the configs.")] = False,
    print_partitions: Annotated[
        bool, Option("--print-partitions", "-p", help="Print the partitions.")
    ] = False,
    print_all: Annotated[bool, Option("--print-all", "-a", help="Print everything.")] = False,
    regex: Regex = False,
    internal: Annotated[bool, Option("--internal", "-i", help="With -r, include internal topics.")] = False,
    stable: Annotated[bool, Option("--stable", help="Also show the last stable offset.")] = False,
    page: Annotated[int, Option("--page", hidden=True)] = -1,
    page_size: Annotated[int, Option("--page-size", hidden=True)] = 20,
    watermarks: Annotated[bool, Option("--watermarks", hidden=True)] = True,
    detailed: Annotated[bool, Option("--detailed", hidden=True)] = False,
) -> None:
    """Show the summary, configs and partitions of topics.

    Prints the summary and configs by default, and all sections for several topics or for JSON and YAML. A topic
    that does not exist is shown with its error, and the exit status is 5 (1 if other topics were shown). A NOTE
    column marks configs that the topic sets but that have no effect in the bundled broker. While unset, such
    configs and aliases appear only in JSON, YAML and CSV.
    """
    del page, page_size, watermarks, detailed  # accepted for old scripts; all offsets are always shown
    run = current()
    with connect(run) as client:
        if regex:
            chosen = matching_topics(client, topics, internal=internal)
            if not chosen:
                run.out.notice("no topic matches")
        else:
            chosen = [
                placeholder_topic(name, topic) if isinstance(topic, RpkError) else topic
                for name, topic in client.find_topics(topics).items()
            ]
        is_structured = run.out.format in ("json", "yaml")
        if not (print_summary or print_configs or print_partitions or print_all):
            everything = len(chosen) > 1 or is_structured
            print_summary, print_configs, print_all = True, True, everything
        if print_all or is_structured:
            print_summary = print_configs = print_partitions = True
        described = describe(
            client, chosen, configs=print_configs, partitions=print_partitions, stable=stable
        )
    data = [sections(each, stable=stable) for each in described]
    all_configs = run.out.structured
    shown = [
        view
        for each in described
        for view in views(
            each,
            summary=print_summary,
            configs=print_configs,
            partitions=print_partitions,
            stable=stable,
            all_configs=all_configs,
        )
    ]
    if len(described) > 1 and not print_summary:
        shown = named_sections(
            described,
            configs=print_configs,
            partitions=print_partitions,
            stable=stable,
            all_configs=all_configs,
        )
    run.out.emit(data, *shown)
    for each in described:
        if each.error is None and (error := first_unavailable(each.first, each.last, each.stable)):
            run.out.warning(f"some offsets of topic {each.topic.name} are unknown: {error.message}")
    failed = [each for each in described if each.error is not None]
    if failed:
        first = failed[0].error
        if len(described) == 1 and first is not None:
            raise first
        results = [ItemResult(each.topic.name, each.error) for each in failed]
        raise items_failed("topic", results, len(described))


def placeholder_topic(name: str, error: RpkError) -> Topic:
    """Return a placeholder for a topic that could not be described."""
    return Topic(name=name, topic_id="", internal=False, partitions=(), error=error)


class TopicReport:
    """A topic with its configs, offsets and any error."""

    __slots__ = ("configs", "error", "first", "last", "stable", "topic")

    def __init__(self, topic: Topic) -> None:
        self.topic = topic
        self.error: RpkError | None = topic.error
        self.configs: Sequence[Config] = ()
        self.first: Listed = {}
        self.last: Listed = {}
        self.stable: Listed = {}


def describe(
    client: KafkaClient, topics: Sequence[Topic], *, configs: bool, partitions: bool, stable: bool
) -> list[TopicReport]:
    """Fetch the configs and offsets that the requested sections need."""
    described = [TopicReport(topic) for topic in topics]
    existing = [each for each in described if each.error is None]
    if configs and existing:
        from rpk.client.kafka.configs import TOPIC

        responses = client.configs.describe(TOPIC, [each.topic.name for each in existing], documentation=True)
        for each in existing:
            result = responses.get(each.topic.name, [])
            if isinstance(result, RpkError):
                each.error = result
            else:
                each.configs = result
    if partitions and existing:
        from rpk.client.kafka.model import EARLIEST, LATEST

        keys = [
            (each.topic.name, partition.index) for each in existing for partition in each.topic.partitions
        ]
        first = client.offsets.list(dict.fromkeys(keys, EARLIEST), partial=True)
        last = client.offsets.list(dict.fromkeys(keys, LATEST), partial=True)
        last_stable = (
            client.offsets.list(dict.fromkeys(keys, LATEST), read_committed=True, partial=True)
            if stable
            else {}
        )
        for each in existing:
            each.first, each.last, each.stable = first, last, last_stable
            each.error = each.error or deleted_error(each.topic, first)
    return described


def deleted_error(topic: Topic, offsets: Listed) -> RpkError | None:
    """Return an error if the leaders no longer know the topic, because the metadata came from a broker that
    missed its deletion.
    """
    responses = [offsets.get((topic.name, partition.index)) for partition in topic.partitions]
    errors = [
        each for each in responses if isinstance(each, RpkError) and each.code == UNKNOWN_TOPIC_OR_PARTITION
    ]
    return errors[0] if errors and len(errors) == len(responses) else None


def sections(each: TopicReport, *, stable: bool) -> dict[str, object]:
    """Return a topic's JSON output."""
    topic = each.topic
    return {
        "summary": {
            "name": topic.name,
            "internal": topic.internal,
            "partitions": len(topic.partitions),
            "replicas": topic.replication_factor,
            "error": each.error.as_json() if each.error is not None else None,
        },
        "configs": [config_row(config) for config in each.configs],
        "partitions": offsets_rows(each, stable=stable) if each.error is None else [],
    }


def config_row(config: Config) -> dict[str, object]:
    """Return a config's row. The bundled engine uses a config's documentation to explain why it has no effect."""
    row: dict[str, object] = {"key": config.name, "value": config.value, "source": config.source}
    if not config.is_default:
        from engine.model.topic_properties import WITHOUT_EFFECT

        if reason := (config.documentation or "").partition(WITHOUT_EFFECT)[2]:
            row["no_effect"] = reason.removesuffix(".")
    return row


def config_table(configs: Sequence[Config], *, titled: bool, all_configs: bool = False) -> Table:
    """Return the config table, with a NOTE column if a config has no effect."""
    rows = [config_row(config) for config in (configs if all_configs else listed_configs(configs))]
    columns = [Column("KEY", "key"), Column("VALUE", "value"), Column("SOURCE", "source")]
    if any("no_effect" in row for row in rows):
        columns.append(Column("NOTE", "note"))
        for row in rows:
            row["note"] = f"no effect: {row['no_effect']}" if "no_effect" in row else ""
    return Table(columns, rows, title="CONFIGS" if titled else None)


def offsets_rows(each: TopicReport, *, stable: bool) -> list[dict[str, object]]:
    """Return the partition rows with their offsets. An unavailable offset is None, with its error in `load_error`."""
    rows = partition_rows(each.topic)
    for row in rows:
        key = (each.topic.name, int(str(row["partition"])))
        columns = [("log_start_offset", each.first), ("high_watermark", each.last)]
        if stable:
            columns.insert(1, ("last_stable_offset", each.stable))
        for name, listed in columns:
            result = listed.get(key)
            if isinstance(result, RpkError):
                row["load_error"] = row["load_error"] or result.name
            row[name] = None if result is None or isinstance(result, RpkError) else result.offset
    return rows


def views(
    each: TopicReport,
    *,
    summary: bool,
    configs: bool,
    partitions: bool,
    stable: bool,
    all_configs: bool = False,
) -> list[View]:
    """Return the text sections of one topic."""
    topic = each.topic
    shown: list[View] = []
    several = summary + configs + partitions > 1
    if summary:
        pairs = summary_pairs(topic)
        if each.error is not None:
            pairs.append(("ERROR", ItemResult(topic.name, each.error).status))
        shown.append(Pairs(pairs, title="SUMMARY" if several else None))
    if each.error is not None:
        return shown
    if configs:
        shown.append(config_table(each.configs, titled=several, all_configs=all_configs))
    if partitions:
        shown.append(partition_table(offsets_rows(each, stable=stable), titled=several, stable=stable))
    return shown


def named_sections(
    described: Sequence[TopicReport],
    *,
    configs: bool,
    partitions: bool,
    stable: bool,
    all_configs: bool = False,
) -> list[View]:
    """Return the sections of several topics without their summaries, each preceded by the topic's name."""
    shown: list[View] = []
    for each in described:
        sections = views(
            each,
            summary=each.error is not None,
            configs=configs,
            partitions=partitions,
            stable=stable,
            all_configs=all_configs,
        )
        shown += sections if each.error is not None else [Pairs([("NAME", each.topic.name)]), *sections]
    return shown


def partition_table(rows: Sequence[Mapping[str, object]], *, titled: bool, stable: bool) -> Table:
    columns = partition_columns(rows)
    columns.append(Column("LOG-START-OFFSET", "log_start_offset"))
    if stable:
        columns.append(Column("LAST-STABLE-OFFSET", "last_stable_offset"))
    columns.append(Column("HIGH-WATERMARK", "high_watermark"))
    return Table(columns, rows, title="PARTITIONS" if titled else None)
