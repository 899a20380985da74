"""`rpk redpanda tune status`."""

from __future__ import annotations

from typing import Annotated

from typer import Option

from rpk.config.run import current
from rpk.out.errors import DifferencesFound
from rpk.out.tables import Column, Text
from rpk.system.host_writer import HostWriter
from rpk.tune import summary
from rpk.tune.boot_unit import BootCommand, commands_of
from rpk.tune.executors.boot import in_this_boot, set_by_boot_files
from rpk.tune.executors.revert import externally_changed_value
from rpk.tune.journal import Entry, read_entries
from rpk.tune.persist import FILES, UNIT
from rpk.tune.persist import NAME as PERSIST
from rpk.tune.session import TuneFlags, broker_service_tunes, open_session
from rpk.tune.verify import read_back

LINUX_ONLY = True
EXAMPLES = (
    ("rpk redpanda tune status", "show tuned values, drift and persistence"),
    ("rpk redpanda tune status --exit-code", "exit 11 on drift, for monitoring"),
)
OUTPUT = {
    "schema_version": "integer",
    "tuned": "boolean",
    "persistent": "boolean",
    "drifted": "integer",
    "lost": "integer",
    "changes": "list of {tuner, path, before, wanted, now, state, survives_reboot, undo_ids}",
}
COLUMNS = (
    Column("TUNER", "tuner"),
    Column("PATH", "path"),
    Column("BEFORE", "before"),
    Column("WANTED", "wanted"),
    Column("NOW", "now"),
    Column("STATE", "state"),
    Column("SURVIVES-REBOOT", "survives_reboot"),
)


def command(
    exit_code: Annotated[
        bool, Option("--exit-code", help="Exit 11 if any value differs from its tuned value.")
    ] = False,
    root: Annotated[str, Option("--root", metavar="DIR", help="Same as for rpk redpanda tune.")] = "",
) -> None:
    """Show the applied tuning and any drift.

    States: in-force (the tuned value), drifted (changed by something else), reverted (the value from before tuning), lost
    (reset by a reboot). SURVIVES-REBOOT is true for files and for values covered by --persist or by the broker's service.
    """
    run = current()
    host = HostWriter(root or "/")
    boot_id = host.read("/proc/sys/kernel/random/boot_id") or ""
    entries = in_this_boot(host, read_entries(host), boot_id)
    commands = commands_of(host.read(UNIT) or "")
    covered = {name for each in commands if isinstance(each, BootCommand) for name in each.tuners}
    at_start = (
        open_session(run, TuneFlags(root=root or "")).parameters.enabled
        if broker_service_tunes(host)
        else frozenset()
    )
    covered |= at_start
    rows = [_row(host, entry, boot_id, covered) for entry in entries]
    drifted = sum(1 for row in rows if row["state"] in ("drifted", "reverted"))
    lost = sum(1 for row in rows if row["state"] == "lost")
    tuned = any(row["state"] == "in-force" and row["tuner"] != PERSIST for row in rows)
    persistent = any(entry.tuner in at_start for entry in entries) or any(host.exists(path) for path in FILES)
    lines = ["Tuning is active." if tuned else "Tuning is not active."]
    if lost and not tuned:
        lines.append(
            "A reboot reset it: run rpk redpanda tune all, with --persist to reapply it at every boot."
        )
    if drifted:
        lines.append(
            f"{drifted} of {len(rows)} values have changed since tuning: run rpk redpanda tune all to reapply them."
        )
    if tuned and not persistent:
        lines.append("To keep it after a reboot, run rpk redpanda tune all --persist.")
    run.out.document(
        {"tuned": tuned, "persistent": persistent, "drifted": drifted, "lost": lost, "changes": rows},
        Text(*lines),
        *(summary.tables(run, COLUMNS, rows, change=("before", "now")) if rows else []),
    )
    if exit_code and (drifted or lost):
        raise DifferencesFound(f"{drifted + lost} of {len(rows)} tuned values drifted or were reset")


def _row(host: HostWriter, entry: Entry, boot_id: str, covered: set[str]) -> dict[str, object]:
    action = entry.action
    reading = read_back(host, action)
    if entry.lost(boot_id):
        state = "lost"
    elif reading.is_new:
        state = "in-force"
    else:
        state = "drifted" if externally_changed_value(host, entry) is not None else "reverted"
    survives = action.survives_reboot or entry.tuner in covered or set_by_boot_files(host, entry)
    return {
        "tuner": entry.tuner,
        "path": action.target,
        "before": action.before,
        "wanted": action.desired,
        "now": reading.shown,
        "state": state,
        "survives_reboot": survives,
        "undo_ids": list(entry.ids),
    }
