"""`rpk topic create`."""

import os
from typing import TYPE_CHECKING, Annotated

from typer import Argument, Option

from rpk.client.kafka.client import connect
from rpk.client.kafka.config_changes import pairs
from rpk.client.kafka.errors import TOPIC_ALREADY_EXISTS
from rpk.config.known_names import topic_settings
from rpk.config.run import current
from rpk.out.errors import RpkError, result_or_raise
from rpk.out.output import ITEM_FIELDS, ItemResult
from rpk.out.tables import ADDED, Column
from rpk.topic.selection import without_repeats

if TYPE_CHECKING:
    from rpk.client.kafka.client import KafkaClient
    from rpk.client.kafka.topics import CreatedTopic, NewTopic

EXAMPLES = (
    (
        "rpk topic create orders -p 12 -c retention.ms=3600000",
        "create twelve partitions with one hour of retention",
    ),
    (
        "rpk topic create clicks users --if-not-exists",
        "create only the missing topics, and report differences in existing ones",
    ),
    ("rpk topic create orders -p 12 --dry-run", "validate the topic without creating it"),
    (
        "rpk topic create views -c redpanda.storage.mode=cloud",
        "create a cloud topic, whose records are stored in object storage",
    ),
)
OUTPUT = {
    **ITEM_FIELDS,
    "created": "boolean",
    "topic_id": "string or null",
    "partitions": "integer or null",
    "replicas": "integer or null",
    "drift": "list of {key, wanted, current}",
}
PLAN = (
    Column("TOPIC", "name"),
    Column("STATUS", "status"),
    Column("PARTITIONS", "partitions"),
    Column("REPLICAS", "replicas"),
)
COMPLETIONS = {"topic_config": topic_settings}


def command(
    topics: Annotated[list[str], Argument(help="Topic names.")],
    partitions: Annotated[
        int, Option("--partitions", "-p", help="Number of partitions; -1 uses the cluster default.")
    ] = -1,
    replicas: Annotated[
        int, Option("--replicas", "-r", help="Replication factor; -1 uses the cluster default.")
    ] = -1,
    topic_config: Annotated[
        list[str] | None,
        Option("--topic-config", "-c", metavar="KEY=VALUE", help="Set a topic config (repeatable)."),
    ] = None,
    if_not_exists: Annotated[
        bool,
        Option("--if-not-exists", help="Succeed if a topic already exists, and report any differences."),
    ] = False,
    dry_run: Annotated[
        bool, Option("--dry-run", "--dry", "-d", help="Validate the topics without creating them.")
    ] = False,
    compact: Annotated[bool, Option("--compact", hidden=True)] = False,
    config: Annotated[list[str] | None, Option("--config", hidden=True)] = None,
) -> None:
    """Create topics.

    Prints one row per topic, and fails if any topic could not be created. With --if-not-exists, an existing topic
    is left unchanged; if its partitions or configs differ from the request, the differences and the commands that
    resolve them are printed to stderr.
    """
    run = current()
    # --config normally names a settings file, but here it is also accepted as in --config retention.ms=1000.
    files = [each for each in config or () if "=" not in each or os.path.exists(each)]
    run.options.config = files[-1] if files else run.options.config
    given = [each for each in config or () if each not in files]
    configs = pairs([*(topic_config or ()), *given], "-c")
    if compact:
        run.out.warning("--compact is deprecated: use -c cleanup.policy=compact")
        configs.setdefault("cleanup.policy", "compact")
    with connect(run) as client:
        from rpk.client.kafka.topics import NewTopic

        new_topics = [
            NewTopic(name=name, partitions=partitions, replicas=replicas, configs=configs)
            for name in without_repeats(topics)
        ]
        results, existing = [], set()
        for requested, outcome in zip(
            new_topics, client.topics.create(new_topics, validate_only=dry_run), strict=True
        ):
            exists = outcome.error is not None and outcome.error.code == TOPIC_ALREADY_EXISTS
            if exists and if_not_exists:
                existing.add(outcome.name)
                drift = differences(client, requested)
                results.append(result(outcome, None, created=False, drift=drift))
                for line in advice(requested, drift):
                    run.out.warning(line)
            else:
                created = outcome.error is None and not dry_run
                results.append(result(outcome, outcome.error, created=created, drift=[]))
    for line in client.broker_warnings:
        run.out.notice(line)
    run.out.results(
        "topic", results, PLAN if dry_run else None, sign=ADDED if dry_run else "", unchanged=existing
    )


def result(
    outcome: CreatedTopic, error: RpkError | None, *, created: bool, drift: list[dict[str, str]]
) -> ItemResult:
    """Return the result row of one topic."""
    return ItemResult(
        outcome.name,
        error,
        created=created,
        topic_id=outcome.topic_id or None,
        partitions=outcome.partitions if outcome.partitions > 0 else None,
        replicas=outcome.replicas if outcome.replicas > 0 else None,
        drift=drift,
    )


def differences(client: KafkaClient, requested: NewTopic) -> list[dict[str, str]]:
    """Return a {key, wanted, current} entry for each difference between the existing topic and the request."""
    drift: list[dict[str, str]] = []
    topic = client.metadata([requested.name]).topic(requested.name)
    if topic is not None and topic.error is None:
        for key, desired, current_value in (
            ("partitions", requested.partitions, len(topic.partitions)),
            ("replicas", requested.replicas, topic.replication_factor),
        ):
            if desired not in (-1, current_value):
                drift.append({"key": key, "wanted": str(desired), "current": str(current_value)})
    if requested.configs:
        from rpk.client.kafka.configs import TOPIC

        described = client.configs.describe(TOPIC, [requested.name]).get(requested.name, [])
        values = {config.name: config.value for config in result_or_raise(described)}
        for key, value in requested.configs.items():
            if values.get(key) != value:
                drift.append({"key": key, "wanted": value, "current": str(values.get(key))})
    return drift


def advice(requested: NewTopic, drift: list[dict[str, str]]) -> list[str]:
    """Describe each difference, with the command that resolves it."""
    lines = []
    for each in drift:
        key, desired, current_value = each["key"], each["wanted"], each["current"]
        line = f"topic {requested.name} exists with {key} {current_value}, not {desired}"
        if key == "partitions":
            grow = int(desired) > int(current_value)
            fix = (
                f"rpk topic set-partitions {requested.name} -n {desired}"
                if grow
                else "partitions cannot be removed"
            )
        elif key == "replicas":
            fix = "change the replicas by moving partitions"
        else:
            fix = f"rpk topic alter-config {requested.name} --set {key}={desired}"
        lines.append(f"{line}; {fix}")
    return lines
