"""`rpk redpanda check`."""

import os
from dataclasses import replace
from typing import TYPE_CHECKING, Annotated

from typer import Option

from rpk.config.run import current
from rpk.out.errors import Unhealthy
from rpk.out.tables import Column, Table, Text
from rpk.out.wording import counted
from rpk.tune.session import Session, TuneFlags, open_session
from rpk.tune.summary import on_terminal

if TYPE_CHECKING:
    from rpk.out.tables import View
    from rpk.tune.checks.row import Row

LINUX_ONLY = True
EXAMPLES = (
    ("rpk redpanda check", "show all checks and how to fix the failures"),
    ("rpk redpanda check --strict --format json", "for CI: fail on warnings too"),
)
OUTPUT = {
    "schema_version": "integer",
    "ok": "boolean",
    "checks": "list of {name, condition, required, current, severity, passed, fix}",
}
COLUMNS = (
    Column("CONDITION", "condition"),
    Column("REQUIRED", "required"),
    Column("CURRENT", "current"),
    Column("SEVERITY", "severity"),
    Column("PASSED", "passed"),
    Column("FIX", "fix", wide=True),
)
TERMINAL_COLUMNS = (*COLUMNS[:3], Column("RESULT", "result"))
"""These show a severity only for a failed check."""


def command(
    strict: Annotated[bool, Option("--strict", help="Fail on warnings too.")] = False,
    root: Annotated[
        str, Option("--root", metavar="DIR", help="Check the tree below DIR instead of this host.")
    ] = "",
) -> None:
    """Check this host and redpanda.yaml.

    The checks write nothing and do not require systemd or a time service. A value
    that cannot be determined is shown as unknown and counts as passed.

    Exits 10 if a fatal check fails, or on warnings with --strict.
    """
    run = current()
    session = open_session(run, TuneFlags(root=root))
    rows = sorted(check_rows(session), key=lambda row: row.condition.lower())
    failed = [row for row in rows if row.passed is False]
    bad = [row for row in failed if strict or row.severity == "fatal"]
    columns = TERMINAL_COLUMNS if on_terminal(run) else COLUMNS
    views: list[View] = [Table(columns, [_text(row) for row in rows])]
    if failed:
        lines = [f"{row.finding}: {row.fix}" for row in failed if row.fix]
        views.append(Text(*lines, title="HOW TO FIX"))
    run.out.document({"ok": not bad, "checks": [row.as_data() for row in rows]}, *views)
    if bad:
        fatal = [row for row in bad if row.severity == "fatal"]
        noun = "fatal finding" if fatal else "warning"
        first, *others = fatal or bad
        raise Unhealthy(
            f"{counted(len(others) + 1, noun)}: {first.finding}",
            cause=first.current,
            hint=first.fix,
        )


def check_rows(session: Session) -> list[Row]:
    """Run every check of this host."""
    from rpk.tune.checks.config_file import check_config
    from rpk.tune.checks.kernel import check_kernel
    from rpk.tune.checks.memory import check_memory
    from rpk.tune.checks.pending import Pending
    from rpk.tune.checks.shards import check_shards
    from rpk.tune.checks.storage import check_storage, probe_data_directory
    from rpk.tune.checks.tuning import check_tuning
    from rpk.tune.host_plan import plan_for, with_unreadable
    from rpk.tune.planner import make_plan
    from rpk.tune.tuners.table import TUNERS

    facts = session.facts()
    directory = session.request.directories[0] if session.request.directories else "/"
    io_config = os.path.join(os.path.dirname(os.path.abspath(session.config_path)), "io-config.yaml")
    data = probe_data_directory(session.host, facts, directory, io_config)
    parameters = session.parameters
    # Disabled tuners are planned separately, so that they cannot affect the plans of the enabled ones.
    disabled = sorted(TUNERS.keys() - parameters.enabled)
    advice = [
        with_unreadable(session, tuner, session.selections(disabled))
        for tuner in make_plan(facts, replace(parameters, enabled=frozenset(TUNERS)), disabled)
    ]
    pending = Pending(plan_for(session, sorted(parameters.enabled)), advice, session.intent.applied.tuners)
    config = session.config if session.has_config_file else None
    return [
        *check_config(config, session.config_path),
        *check_storage(facts, data, bundled_engine=parameters.bundled_engine),
        *check_memory(facts, parameters),
        *check_shards(facts, parameters, config),
        *check_kernel(facts),
        *check_tuning(facts, pending, bundled_engine=parameters.bundled_engine),
    ]


def _text(row: Row) -> dict[str, object]:
    """Return the row for text output, in which an undetermined PASSED is `unknown`. Scripts look for a
    trailing true or false.
    """
    result = {True: "ok", False: row.severity, None: "unknown"}[row.passed]
    return {**row.as_data(), "result": result, "passed": "unknown" if row.passed is None else row.passed}
