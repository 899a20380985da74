"""`rpk topic set-partitions`, and the code that it shares with add-partitions."""

from collections.abc import Callable
from typing import Annotated

from typer import Argument, Option

from rpk.client.kafka.client import connect
from rpk.config.run import Run, current
from rpk.out.errors import OperationFailed, RpkError
from rpk.out.output import ITEM_FIELDS, ItemResult
from rpk.out.tables import ADDED, REMOVED, Column

EXAMPLES = (
    ("rpk topic set-partitions orders -n 12", "ensure twelve partitions; safe to repeat"),
    ("rpk topic set-partitions orders -n 12 --dry-run", "validate the change without applying it"),
)
OUTPUT = {**ITEM_FIELDS, "before": "integer", "after": "integer"}
PLAN = (
    Column("TOPIC", "name"),
    Column("BEFORE", "before", diff=REMOVED),
    Column("AFTER", "after", diff=ADDED),
    Column("STATUS", "status"),
)
PROTECTED_TOPICS = ("__consumer_offsets", "_schemas", "__transaction_state", "coprocessor_internal_topic")


Topics = Annotated[list[str], Argument(help="Topic names.")]
Force = Annotated[bool, Option("--force", "-f", help="Allow changing internal topics.")]
DryRun = Annotated[
    bool,
    Option("--dry-run", "--dry", help="Validate and show the change without applying it."),
]


def command(
    topics: Topics,
    num: Annotated[int, Option("--num", "-n", min=1, help="Total number of partitions for each topic.")],
    force: Force = False,
    dry_run: DryRun = False,
) -> None:
    """Increase the partition count of topics to a given total.

    A topic that already has that many partitions is left unchanged. A topic that has more is an error, because
    partitions cannot be removed.
    """
    grow(current(), topics, lambda _: num, force=force, dry_run=dry_run)


def grow(run: Run, topics: list[str], total: Callable[[int], int], *, force: bool, dry_run: bool) -> None:
    """Grow each topic to `total(current partition count)` partitions, and print a row per topic."""
    totals: dict[str, int] = {}
    results: dict[str, RpkError | None] = {}
    with connect(run) as client:
        described = client.find_topics(topics)
        counts = {
            name: 0 if isinstance(topic, RpkError) else len(topic.partitions)
            for name, topic in described.items()
        }
        for name, topic in described.items():
            if isinstance(topic, RpkError):
                results[name] = topic
            elif name in PROTECTED_TOPICS and not force:
                results[name] = OperationFailed(
                    f"topic {name} is an internal topic", hint="add --force", name="INTERNAL_TOPIC"
                )
            elif total(counts[name]) == counts[name]:
                results[name] = None
            else:
                totals[name] = total(counts[name])
        if totals:
            results.update(client.topics.set_partitions(totals, validate_only=dry_run))
    items = []
    for name, before in counts.items():
        error = results.get(name)
        after = before if error is not None else totals.get(name, before)
        items.append(ItemResult(name, error, before=before, after=after))
    run.out.results("topic", items, PLAN if dry_run else None)
