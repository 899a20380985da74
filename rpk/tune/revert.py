"""`rpk redpanda tune revert`."""

import os
from dataclasses import replace
from typing import Annotated

from typer import Argument, Option

from rpk.config.run import Run, current
from rpk.out.errors import AuthError, OperationFailed, UsageError
from rpk.out.output import ItemResult, items_failed
from rpk.out.tables import ADDED, REMOVED, Column, Text
from rpk.system.host_writer import HostWriter
from rpk.tune import config_copy, persist, root_program, summary
from rpk.tune.executors import revert as undo
from rpk.tune.executors.boot import in_this_boot
from rpk.tune.intent import Intent, Tuning
from rpk.tune.intent_file import boot_id_of, read_intent, write_intent
from rpk.tune.journal import Journal, read_entries
from rpk.tune.parameters import INTENT_FILE
from rpk.tune.session import broker_service_tunes, split
from rpk.tune.tuners.table import TUNERS
from rpk.tune.verify import read_back

LINUX_ONLY = True
EXAMPLES = (
    ("rpk redpanda tune revert", "revert all tuners"),
    ("rpk redpanda tune revert net disk_irq --dry-run", "preview reverting two tuners"),
)
OUTPUT = {
    "schema_version": "integer",
    "changes": "list of {name, ok, error, tuner, state, found, before, after, reason}",
}
COLUMNS = (
    Column("TUNER", "tuner"),
    Column("PATH", "name"),
    Column("FOUND", "found"),
    Column("BEFORE-TUNING", "before"),
    Column("AFTER", "after"),
    Column("STATE", "state"),
    Column("REASON", "reason", wide=True),
)
PLAN_COLUMNS = (
    *COLUMNS[:2],
    Column("FOUND", "found", diff=REMOVED),
    Column("BEFORE-TUNING", "before", diff=ADDED),
    *COLUMNS[4:],
)
COMPLETIONS = {"tuners": lambda: TUNERS}
COMMAND_S = 60.0


def command(
    tuners: Annotated[
        list[str] | None, Argument(metavar="TUNER", help="Tuners to revert (default: all).")
    ] = None,
    force: Annotated[
        bool, Option("--force", help="Also revert values that were changed after tuning.")
    ] = False,
    dry_run: Annotated[
        bool, Option("--dry-run", "--dry", help="Show the values that would be restored.")
    ] = False,
    root: Annotated[str, Option("--root", metavar="DIR", help="Same as for rpk redpanda tune.")] = "",
) -> None:
    """Restore the values from before tuning, newest change first.

    A value that something else changed after tuning is left unchanged and the command exits 1, unless --force is given.
    The tuners are also removed from the boot files of --persist.
    """
    run = current()
    names = split(tuners)
    for name in names:
        if name not in TUNERS and name not in ("all", "persist"):
            raise UsageError(
                f"unknown tuner {name!r}",
                hint="rpk redpanda tune status lists the changes that can be reverted",
            )
    requested = None if not names or "all" in names else frozenset(names)
    host = HostWriter(root or "/")
    boot_id = boot_id_of(host)
    journaled = in_this_boot(host, read_entries(host), boot_id)
    intent = _stored_intent(run, host)
    edits, selected = undo.plan_revert(host, journaled, requested, intent or Intent())
    entries = [*edits, *selected]
    if not entries and (dry_run or intent is None):
        run.out.document({"changes": []}, Text("Nothing to revert."))
        return
    if dry_run:
        planned: list[dict[str, object]] = []
        for entry in entries:
            other = undo.externally_changed_value(host, entry)
            lost = entry.lost(boot_id)
            state = undo.LOST if lost else "refused" if other is not None and not force else "revert"
            current_value = read_back(host, entry.action).shown
            planned.append(
                {
                    "name": entry.action.target, "tuner": entry.tuner, "state": state, "found": current_value,
                    "before": entry.action.before, "after": None, "reason": "",
                }
            )  # fmt: skip
        run.out.document(
            {"dry_run": True, "changes": planned},
            *summary.tables(run, PLAN_COLUMNS, planned, change=("found", "before")),
        )
        return
    if host.is_machine and os.geteuid() != 0:
        raise AuthError("reverting requires root; nothing was changed", hint="sudo rpk redpanda tune revert")
    with Journal(host) as journal:
        intent = intent and read_intent(host)  # again, under the journal's lock
        timeout_s = run.timeout_s(COMMAND_S)
        undone = undo.revert(
            host, journal, boot_id, names=requested, forced=force, timeout_s=timeout_s, intent=intent
        )
        if intent is not None:
            intent = intent.without(requested or TUNERS)
            if persist.NAME in names:
                intent = replace(intent, persisted=Tuning())
            write_intent(host, intent, journal.entries())
        if not journal.entries():
            journal.forget_managed()
    results = [_item(each) for each in undone]
    rows = [{**item.fields, "name": item.name} for item in results]
    run.out.document(
        {"changes": [item.as_json() for item in results]},
        *(
            summary.tables(run, COLUMNS, rows, change=("found", "after"))
            if rows
            else [Text("Nothing to revert.")]
        ),
    )
    if broker_service_tunes(host):
        again = " and repeat rpk redpanda service install" if host.exists(config_copy.OF_SERVICE) else ""
        run.out.notice(
            "redpanda.service runs the enabled tuners at every start; "
            f"to keep one reverted, disable it in redpanda.yaml{again}"
        )
    failed = [item for item in results if not item.ok]
    if failed:
        raise items_failed("change", failed, len(results))
    if host.is_machine:
        root_program.remove_unused()  # last, because this process may run from the copy


def _stored_intent(run: Run, host: HostWriter) -> Intent | None:
    """Return the stored intent, if there is a valid one. The journal suffices to restore the host."""
    try:
        return read_intent(host) if host.exists(INTENT_FILE) else None
    except OperationFailed as error:
        run.out.warning(f"{error.message}, and is left unchanged")
        return None


def _item(each: undo.RevertResult) -> ItemResult:
    error = None
    if each.state in (undo.REFUSED, undo.FAILED):
        error = OperationFailed(
            f"{each.entry.action.target}: {each.reason}",
            cause=each.reason,
            hint="add --force to restore the original value" if each.state == undo.REFUSED else None,
            name=each.state.upper(),
        )
    return ItemResult(
        each.entry.action.target,
        error,
        tuner=each.entry.tuner,
        state=each.state,
        found=each.now,
        before=each.entry.action.before,
        after=each.after,
        reason=each.reason,
    )
