"""`rpk redpanda tune status`."""

import os
from collections import Counter
from collections.abc import Collection, Sequence
from typing import Annotated

from typer import Option

from rpk.config.run import current
from rpk.out.errors import AuthError, DifferencesFound, UsageError
from rpk.out.tables import Column, Text
from rpk.system.host_writer import HostWriter
from rpk.tune import drift, layout_view, summary, unit_inputs
from rpk.tune.executors.boot import in_this_boot, set_by_boot_files
from rpk.tune.intent_file import intent_of_boot_unit, read_intent
from rpk.tune.journal import read_entries, readable_entries
from rpk.tune.parameters import INTENT_FILE
from rpk.tune.persist import FILES
from rpk.tune.persist import NAME as PERSIST
from rpk.tune.session import Session, TuneFlags, broker_service_tunes, open_session, stored_sessions
from rpk.tune.tuners.table import IRQ_TUNERS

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
    "failed": "integer, the values in drifted that cannot be tuned",
    "unknown": "integer",
    "layout": f"{layout_view.OUTPUT} or no IRQ tuner is applied",
    "changes": "list of {tuner, path, before, wanted, now, state, reason, survives_reboot, undo_ids}",
    "config_copies": "list of {unit, path, original, state}, if a service tunes from a copy; the state of the "
    "original is current, changed, missing or unreadable",
}
PRIVILEGED = "with sudo, or as a member of the group that may read that path"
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

    Plans the stored tuning again, and reports every difference. It needs no root, except to show BEFORE.

    States: in-force (the tuned value), drifted (another value), reverted (the value from before tuning), lost (reset by a
    reboot), failed (the tuner cannot run), unknown (not readable by this user; --exit-code then exits 4). SURVIVES-REBOOT
    is true for files and for values covered by --persist or by the broker's service.

    If a service tunes from a copy of redpanda.yaml, a later change of the original's tuning settings counts as drift.
    """
    run = current()
    if root and not os.path.isdir(root):
        raise UsageError(f"--root {root} is not a directory")
    host = HostWriter(root or "/")
    intent = read_intent(host)
    # Until its next run, a host that an earlier release tuned has only the journal.
    sessions = stored_sessions(host, intent) if host.exists(INTENT_FILE) else []
    entries = readable_entries(host) if sessions else read_entries(host)
    values = drift.compare(host, intent, sessions, entries and in_this_boot(host, entries, intent.boot_id))
    enabled = frozenset(name for each in sessions for name in each.parameters.enabled)
    at_start: frozenset[str] = frozenset()
    if broker_service_tunes(host):
        at_start = enabled if sessions else open_session(run, TuneFlags(root=root)).parameters.enabled
    covered = at_start | intent_of_boot_unit(host).persisted.tuners
    if summary.is_text_on_terminal(run):
        values.sort(key=lambda value: (value.state != drift.FAILED, value.state == drift.IN_FORCE))
    rows = [_row(host, value, covered) for value in values]
    states = Counter(value.state for value in values)
    drifted, lost = states[drift.DRIFTED] + states[drift.REVERTED] + states[drift.FAILED], states[drift.LOST]
    tuned = _is_active(values, {each.tuner for each in intent.in_effect()} & enabled)
    persistent = any(value.tuner in at_start for value in values) or any(host.exists(path) for path in FILES)
    layout = _layout(sessions)
    layout_views = layout_view.views(run, layout)
    disabled = intent.applied.tuners - enabled if sessions else ()
    verdict = _verdict(values, disabled, tuned=tuned, persistent=persistent)
    copies = unit_inputs.copy_states(host)
    outdated = [step for step, state in copies if state == unit_inputs.CHANGED]
    notes = [_copy_note(step, state) for step, state in copies if state != unit_inputs.CURRENT]
    copy_rows = [
        {"unit": step.unit, "path": step.command.config, "original": step.original, "state": state}
        for step, state in copies
    ]
    run.out.document(
        {
            "tuned": tuned,
            "persistent": persistent,
            "drifted": drifted,
            "lost": lost,
            "failed": states[drift.FAILED],
            "unknown": states[drift.UNKNOWN],
            "layout": layout,
            "changes": rows,
            **({"config_copies": copy_rows} if copy_rows else {}),
        },
        *([verdict, *layout_views] if drifted or lost else [*layout_views, verdict]),
        *([Text(*notes)] if notes else []),
        *(
            summary.tables(run, COLUMNS, rows, change=("now", "wanted"), heading="NOW -> WANTED")
            if rows
            else []
        ),
    )
    if exit_code and (drifted or lost):
        raise DifferencesFound(f"{drifted + lost} of {len(rows)} tuned values drifted or were reset")
    if exit_code and outdated:
        raise DifferencesFound(
            f"{outdated[0].original} has changed since it was copied for root", hint=outdated[0].repeat
        )
    if exit_code and (unknown := next((each for each in values if each.state == drift.UNKNOWN), None)):
        raise AuthError(
            f"cannot verify tuner {unknown.tuner}", cause=unknown.reason, hint=f"run the command {PRIVILEGED}"
        )


def _copy_note(step: unit_inputs.RootStep, state: str) -> str:
    """Describe a copy that is not known to match its original."""
    uses = f"{os.path.basename(step.unit)} tunes from its copy, {step.command.config}"
    if state == unit_inputs.CHANGED:
        return f"{step.original} has changed, but {uses}. Review the change, then run {step.repeat}"
    return f"{step.original} is {state}; {uses}."


def _is_active(values: Sequence[drift.Value], in_effect: Collection[str]) -> bool:
    """Return whether any tuning is in force. `in_effect` names the tuners that ran in this boot or are persisted."""
    if not values:
        return bool(in_effect)
    in_force = [each for each in values if each.state == drift.IN_FORCE and each.tuner != PERSIST]
    if any(each.state == drift.LOST for each in values):
        # Values that the kernel has by default do not make a rebooted host tuned.
        return any(each.entry or each.tuner in in_effect for each in in_force)
    return bool(in_force)


def _layout(sessions: Sequence[Session]) -> layout_view.Layout | None:
    """Return the CPU layout of the IRQ tuners that are in effect, if there are any."""
    for session in reversed(sessions):
        applied = session.parameters.enabled & {each.tuner for each in session.intent.in_effect()}
        if applied & IRQ_TUNERS:
            return layout_view.describe_selections(session, session.intent.in_effect())
    return None


def _verdict(
    values: Sequence[drift.Value], disabled: Collection[str], *, tuned: bool, persistent: bool
) -> Text:
    """Return the summary of the values, with the next step for each kind of problem."""
    states = Counter(value.state for value in values)
    lines = ["Tuning is active." if tuned else "Tuning is not active."]
    if states[drift.UNKNOWN] and not tuned:
        lines = ["Tuning cannot be verified."]
    if lost := states[drift.LOST]:
        subject = f"{lost} of {len(values)} values" if tuned else "it"
        lines.append(
            f"A reboot reset {subject}: run rpk redpanda tune all, with --persist to reapply it at every boot."
        )
    if changed := [value.tuner for value in values if value.state in (drift.DRIFTED, drift.REVERTED)]:
        fix = "rpk redpanda tune all" + (" --persist" if PERSIST in changed else "")
        lines.append(
            f"{len(changed)} of {len(values)} values have changed since tuning: run {fix} to reapply them."
        )
    for value in values:
        if value.state == drift.FAILED:
            lines.append(
                f"{value.tuner} failed: {value.reason}. Correct that, or run rpk redpanda tune revert {value.tuner}."
            )
        elif value.state == drift.UNKNOWN:
            lines.append(f"{value.tuner} is not verified: {value.reason}. Run the command {PRIVILEGED}.")
    if off := sorted(
        {each.tuner for each in values if each.state != drift.IN_FORCE and each.tuner in disabled}
    ):
        lines.append(
            f"redpanda.yaml no longer enables {', '.join(off)}: correct that, or run rpk redpanda tune revert {' '.join(off)}."
        )
    if tuned and not persistent:
        lines.append("To keep it after a reboot, run rpk redpanda tune all --persist.")
    return Text(*dict.fromkeys(lines))


def _row(host: HostWriter, value: drift.Value, covered: Collection[str]) -> dict[str, object]:
    entry = value.entry
    return {
        "tuner": value.tuner,
        "path": value.path,
        "before": entry.action.before if entry else "unrecorded",
        "wanted": value.wanted,
        "now": value.now,
        "state": value.state,
        "reason": value.reason,
        "survives_reboot": value.is_durable
        or value.tuner in covered
        or bool(entry and set_by_boot_files(host, entry)),
        "undo_ids": list(entry.ids) if entry else [],
    }
