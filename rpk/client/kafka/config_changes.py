"""Parsing, preview and reporting of config changes given as `--set KEY=VALUE`, `--delete KEY` and related flags."""

import re
import shlex
from typing import TYPE_CHECKING

from rpk.config.config_values import topic_config_value
from rpk.config.keys import suggestion
from rpk.out.errors import RpkError, UsageError
from rpk.out.output import ItemResult
from rpk.out.tables import ADDED, REMOVED, Column, Table

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence

    from rpk.client.kafka.configs import Change, Config
    from rpk.out.output import Output


def pair(text: str, flag: str) -> tuple[str, str]:
    """Split at the first `:` or `=` and trim both sides. Raises UsageError without a key or a separator.

    An empty value is valid: `cleanup.policy=` neither deletes nor compacts. Durations and sizes become plain
    numbers.
    """
    parts = re.split("[:=]", text, maxsplit=1)
    if len(parts) != 2 or not parts[0].strip():
        raise UsageError(
            f"{flag} {text}: expected key=value", hint=f"for example {flag} retention.ms=3600000"
        )
    key = parts[0].strip()
    return key, topic_config_value(key, parts[1].strip())


def pairs(texts: Iterable[str], flag: str) -> dict[str, str]:
    """Parse several key-value pairs. Raises UsageError for a repeated key."""
    values: dict[str, str] = {}
    for text in texts:
        key, value = pair(text, flag)
        if key in values:
            raise UsageError(f"{flag} {key} is given twice", hint="remove one of them")
        values[key] = value
    return values


def changes(
    set_: Sequence[str],
    delete: Sequence[str],
    append: Sequence[str],
    subtract: Sequence[str],
    *,
    names: Sequence[str] = (),
) -> list[Change]:
    """Return the requested operations on the topics or groups `names`. Raises UsageError for none, or for a
    repeated key.
    """
    from rpk.client.kafka.configs import APPEND, DELETE, SET, SUBTRACT, Change

    operations: list[Change] = []
    for texts, flag, operation in (
        (set_, "--set", SET),
        (append, "--append", APPEND),
        (subtract, "--subtract", SUBTRACT),
    ):
        for text in texts:
            key, value = pair(text, flag)
            operations.append(Change(name=key, operation=operation, value=value))
    operations += [Change(name=key.strip(), operation=DELETE) for key in delete]
    if not operations:
        if stray := [name for name in names if "=" in name]:
            raise UsageError(
                f"{stray[0]} needs --set before it",
                hint="use " + " ".join(f"--set {shlex.quote(each)}" for each in stray),
            )
        raise UsageError("no config change was given", hint="use --set KEY=VALUE or --delete KEY")
    keys = [change.name for change in operations]
    for key in keys:
        if keys.count(key) > 1:
            raise UsageError(f"config {key} is given twice", hint="specify each key once")
    return operations


def plan(configs: Sequence[Config], requested: Sequence[Change]) -> list[dict[str, str | None]]:
    """Return a {key, old, new} row for each change. `new` is None if the key reverts to its default."""
    from rpk.client.kafka.configs import APPEND, DELETE, SUBTRACT

    old: Mapping[str, str | None] = {config.name: config.value for config in configs}
    rows: list[dict[str, str | None]] = []
    for change in requested:
        before = old.get(change.name)
        items = [item for item in (before or "").split(",") if item]
        new = None if change.operation == DELETE else change.value
        if change.operation == APPEND and new is not None:
            new = ",".join([*items, *(item for item in new.split(",") if item not in items)])
        if change.operation == SUBTRACT and new is not None:
            removed = new.split(",")
            new = ",".join(item for item in items if item not in removed)
        rows.append({"key": change.name, "old": before, "new": new})
    return rows


def report(
    out: Output,
    noun: str,
    errors: Mapping[str, RpkError | None],
    before: Mapping[str, list[Config] | RpkError],
    requested: Sequence[Change],
    *,
    dry_run: bool,
) -> None:
    """Print the result for each topic or group in `errors`, preceded in a dry run by the old and new values."""
    results, rows = [], []
    for name, error in errors.items():
        configs = before.get(name, [])
        planned = [] if error or isinstance(configs, RpkError) else plan(configs, requested)
        if error is not None and isinstance(configs, list) and configs:
            _hint_unknown(error, configs, requested)
        results.append(ItemResult(name, error, changes=planned))
        rows += [{noun: name, **each} for each in planned]
    columns = (
        Column(noun.upper(), noun),
        Column("KEY", "key"),
        Column("OLD", "old", diff=REMOVED),
        Column("NEW", "new", diff=ADDED),
    )
    out.results(noun, results, plan=Table(columns, rows) if dry_run and rows else None)


def _hint_unknown(error: RpkError, configs: Sequence[Config], requested: Sequence[Change]) -> None:
    """Suggest the closest config name for an unknown key."""
    known = [config.name for config in configs]
    for change in requested:
        if change.name not in known and (near := suggestion(change.name, known)) is not None:
            error.hint = f"did you mean {near}?"
