"""Shared code of `rpk cluster partitions enable` and `disable`."""

from collections.abc import Sequence
from typing import Annotated, TypeAlias

from typer import Option

from rpk.client import admin
from rpk.cluster.partitions.names import parse_topic
from rpk.config.lists import comma_separated
from rpk.config.run import current
from rpk.config.topic_text import split_by_topic
from rpk.out.errors import RpkError, UsageError
from rpk.out.output import ITEM_FIELDS, ItemResult

Partitions: TypeAlias = Annotated[
    list[str] | None,
    Option("--partitions", "-p", metavar="[[NS/]TOPIC/]P,...", help="Partitions, as N or TOPIC/N."),
]

OUTPUT = {**ITEM_FIELDS, "partition": "string, the name", "status": "string, OK or the error"}

Target = tuple[str, str, int | None]
"""A (namespace, topic, partition) tuple. The partition None selects all partitions of the topic."""


def set_disabled(topic: str | None, partitions: Sequence[str], *, everything: bool, disabled: bool) -> None:
    """Enable or disable the selected partitions, and print a row for each. Raises UsageError for an invalid
    selection.
    """
    run = current()
    selected = targets(topic, partitions, everything=everything)
    results = []
    with admin.connect(run) as client:
        for namespace, name, partition in selected:
            error: RpkError | None = None
            try:
                if client.dry_run:
                    client.partitions.of_topic(namespace, name)
                client.partitions.set_disabled(namespace, name, partition, disabled=disabled)
            except RpkError as failure:
                error = failure
            shown = f"{namespace}/{name}"
            results.append(ItemResult(shown if partition is None else f"{shown}/{partition}", error))
    run.out.results("partition", results)


def targets(topic: str | None, partitions: Sequence[str], *, everything: bool) -> list[Target]:
    """Parse `TOPIC --all`, or `--partitions` values of the form `[[ns/]topic/]P,P,…`."""
    if everything and partitions:
        raise UsageError("--all cannot be combined with --partitions", hint="remove one of the flags")
    if everything:
        if topic is None:
            raise UsageError("--all requires a topic", hint="for example: orders --all")
        return [(*parse_topic(topic), None)]
    if not partitions:
        raise UsageError(
            "no partitions specified", hint="use -p 0,1 for specific partitions, or --all for the whole topic"
        )
    selected: dict[Target, None] = {}
    for text in split_by_topic(partitions):
        name, slash, numbers = text.rpartition("/")
        if not slash and topic is None:
            raise UsageError(f"{text}: missing topic", hint="specify a topic, or use TOPIC/PARTITION")
        for word in comma_separated([numbers]) or [numbers]:
            if not word.isascii() or not word.isdigit():
                raise UsageError(f"{text}: {word!r} is not a partition", hint="for example orders/0,1,2")
            selected[(*parse_topic(name if slash else topic or ""), int(word))] = None
    return list(selected)
