"""`rpk redpanda config set`."""

from collections.abc import Iterable
from typing import Annotated

from typer import Argument, Option

from rpk.config.known_names import node_keys
from rpk.config.node_check import check_edit
from rpk.config.node_file import NodeFile, parse_value
from rpk.config.parameters import VERBATIM
from rpk.config.redact import redact_changes
from rpk.config.run import current
from rpk.out.errors import UsageError
from rpk.out.output import DONE_FIELDS
from rpk.redpanda.copied_config import warn_if_outdated
from rpk.redpanda.default_addresses import in_container, set_key
from rpk.system import paths

RPK_KEYS = (
    "additional_start_flags",
    "ballast_file_path",
    "ballast_file_size",
    "enable_memory_locking",
    "engine",
    "keep_cpu_boost",
    "overprovisioned",
    "smp",
)
"""The commonly set keys of the `rpk` section, apart from the tuner switches."""


def known_keys() -> Iterable[str]:
    """Return the keys for shell completion."""
    from rpk.tune.tuners.table import TUNERS

    return (*node_keys(), *(f"rpk.{key}" for key in (*RPK_KEYS, *(each.key for each in TUNERS.values()))))


EXAMPLES = (
    ("rpk redpanda config set redpanda.rack a", "set one key, preserving comments and other keys"),
    ("rpk redpanda config set redpanda.kafka_api[0].port=19092 rpk.smp=2", "set several keys"),
)
OUTPUT = {**DONE_FIELDS, "changes": "list of {key, old, new}"}
COMPLETIONS = {"words": known_keys}


def command(
    words: Annotated[
        list[str], Argument(metavar="KEY VALUE | KEY=VALUE...", help="Dotted keys, [i] for lists."), VERBATIM
    ],
    dry_run: Annotated[
        bool, Option("--dry-run", "--dry", help="Show the changes without writing them.")
    ] = False,
) -> None:
    """Set keys in redpanda.yaml.

    Values are YAML, and invalid values are rejected. An incomplete file is saved with a warning. Changes take
    effect when the broker restarts. A file with a secret is closed to all users but its owner and the broker's.
    """
    run = current()
    file = NodeFile.load(run.options.config or paths.redpanda_yaml(run.environment))
    changes: list[dict[str, object]] = []
    edits = pairs(words)
    for key, raw in edits:
        value = parse_value(raw, key)
        changes.append({"key": key, "old": file.get(key), "new": value})
        set_key(file, key, value, is_container=in_container(run.environment))
    for remark in check_edit(file, [key for key, _ in edits]):
        run.out.warning(remark)
    changed = False if dry_run else file.save()
    if changed:
        warn_if_outdated(run.out, file.path)
    verb = "Would change" if dry_run else ("Changed" if changed else "Nothing to change in")
    changes = redact_changes(changes)
    if dry_run:
        run.out.changes(changes)
    run.out.done(f"{verb} {file.path}.", silent=True, changes=changes)


def pairs(args: list[str]) -> list[tuple[str, str]]:
    """Parse `KEY VALUE`, or any number of `KEY=VALUE`, into pairs."""
    if len(args) == 2 and "=" not in args[0]:
        return [(args[0], args[1])]
    edits = []
    for arg in args:
        key, equals, value = arg.partition("=")
        if not equals or not key:
            raise UsageError(
                f"{arg!r} is not KEY=VALUE", hint="use KEY VALUE, or one or more KEY=VALUE pairs"
            )
        edits.append((key, value))
    return edits
