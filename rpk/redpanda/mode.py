"""`rpk redpanda mode`."""

import os
from typing import Annotated

from typer import Argument, Option

from rpk.config.node_file import NodeFile
from rpk.config.run import current
from rpk.out.errors import UsageError
from rpk.out.output import DONE_FIELDS, Output
from rpk.redpanda.copied_config import warn_if_outdated
from rpk.system import files, paths
from rpk.tune.tuners.table import TUNERS

EXAMPLES = (
    ("rpk redpanda mode prod", "enable production settings; then run rpk redpanda tune all"),
    ("rpk redpanda mode prod --smp auto", "also run one shard per physical core"),
    ("rpk redpanda mode dev --dry-run", "preview the old and new value of each key"),
)
OUTPUT = {**DONE_FIELDS, "mode": "string", "changes": "list of {key, old, new}"}
MODES = ("development", "production", "recovery")
COMPLETIONS = {"mode": lambda: MODES}
DROPPED_IN_DEV = ("rpk.enable_memory_locking", "rpk.smp", "rpk.well_known_io")


def command(
    mode: Annotated[str, Argument(help="development, production or recovery, or a prefix of one.")],
    dry_run: Annotated[
        bool, Option("--dry-run", "--dry", help="Show the changes without writing them.")
    ] = False,
    smp: Annotated[
        str | None,
        Option("--smp", metavar="auto|N", help="Number of shards to save as rpk.smp; production mode only."),
    ] = None,
) -> None:
    """Switch redpanda.yaml to a mode.

    production: disables developer_mode and overprovisioned and enables the tuners (fstrim is disabled;
    transparent_hugepages, coredump and cpu_latency are unchanged). development: disables all tuners and
    enables developer_mode and overprovisioned. recovery: sets recovery_mode_enabled only.

    The next start in production mode resets the cluster properties that start --mode dev-container or
    RPK_COMPAT=rpk chose, such as write caching and an open Admin API, unless you have changed them since.

    --smp auto saves one shard per physical core that is not reserved for interrupts, limited by the CPU quota,
    by 512 MiB of memory per shard, and to 128. A host that already has rpk.smp or data keeps its count.

    Comments, unknown keys and the owner are preserved. The file is written only if it changes.
    """
    run = current()
    name = mode_named(mode)
    if smp is not None and name != "production":
        raise UsageError(f"--smp does not apply to {name} mode", hint="use it with production")
    file = NodeFile.load(run.options.config or paths.redpanda_yaml(run.environment))
    changes = apply(file, name)
    if smp is not None:
        changes += set_shards(run.out, file, smp)
    if changes and not dry_run:
        # World-readable, because the broker runs as another user.
        files.make_directory(os.path.dirname(os.path.abspath(file.path)))
        file.save()
        warn_if_outdated(run.out, file.path)
    if not changes:
        sentence = f"{file.path} is already in {name} mode ({mode})."
    else:
        sentence = f"{'Would write' if dry_run else 'Wrote'} mode {mode!r} to {file.path}."
    if smp is not None:
        sentence += f" Shards (rpk.smp): {file.get('rpk.smp')}."
    run.out.changes(changes)
    run.out.done(sentence, mode=name, changes=changes)


def mode_named(text: str) -> str:
    """Return the mode that starts with `text`; an empty prefix means development. Raises UsageError."""
    for mode in MODES:
        if mode.startswith(text.lower()):
            return mode
    raise UsageError(f"unknown mode {text!r}", hint="use development, production or recovery")


def set_shards(out: Output, file: NodeFile, requested: str) -> list[dict[str, object]]:
    """Set rpk.smp from `auto` or a number, and return the change as {key, old, new}, if any."""
    from rpk.redpanda.shard_count import shard_count

    old, new = file.get("rpk.smp"), shard_count(out, file, requested)
    if old == new:
        return []
    file.set("rpk.smp", new)
    return [{"key": "rpk.smp", "old": old, "new": new}]


def apply(file: NodeFile, mode: str) -> list[dict[str, object]]:
    """Apply the mode to the file and return the changes as {key, old, new}. False keys in the `rpk` section
    are removed.
    """
    changes: list[dict[str, object]] = []

    def put(key: str, value: bool, *, is_explicit: bool = False) -> None:
        old = file.get(key)
        if bool(old) == value and (old is not None or not is_explicit):
            return
        if value or key.startswith("redpanda."):
            file.set(key, value)
        else:
            file.remove(key)
        changes.append({"key": key, "old": old, "new": value})

    if mode == "recovery":
        put("redpanda.recovery_mode_enabled", True)
        return changes
    production = mode == "production"
    # An explicit false makes the broker reset the cluster properties that development mode chose.
    put("redpanda.developer_mode", not production, is_explicit=True)
    put("redpanda.recovery_mode_enabled", False)
    put("rpk.overprovisioned", not production)
    for tuner in TUNERS.values():
        if not production:
            put(f"rpk.{tuner.key}", False)
        elif tuner.prod != "keep":
            put(f"rpk.{tuner.key}", tuner.prod == "on")
    if not production:
        for key in DROPPED_IN_DEV:
            old = file.get(key)
            if file.remove(key):
                changes.append({"key": key, "old": old, "new": None})
    return changes
