"""A plan as JSON and as a table, and the flags that `plan` and `apply` share."""

from collections import Counter
from collections.abc import Sequence
from typing import Annotated, Any, TypeAlias

from typer import Option

from rpk.declarative.steps import CREATE, DELETE, RESET, UPDATE, Plan, Step
from rpk.out.output import Output
from rpk.out.tables import ADDED, REMOVED, Column, Table

Prune: TypeAlias = Annotated[
    bool,
    Option(
        "--prune",
        help="Also delete what the file's prune and absent sections select, and reset undeclared settings. Needs one of them.",
    ),
]
UpdateSecrets: TypeAlias = Annotated[
    bool,
    Option(
        "--update-secrets/--no-update-secrets",
        help="Set the secrets that cannot be compared with the cluster's.",
    ),
]
OUTPUT = {
    "schema_version": "integer",
    "cluster_id": "string",
    "steps": "list of {action, kind, name, changes: list of {key, old, new}, warning, irreversible, diff}",
    "withheld": "list of the same; the steps that --prune would add",
    "notes": "list of strings",
    "unchecked": "list of strings: what was not compared or validated, for lack of a permission or a secret",
}
WARNINGS_MAX = 20
DIFF_LINES_MAX = 200
_COLUMNS = (
    Column("ACTION", "action"),
    Column("KIND", "kind"),
    Column("NAME", "name"),
    Column("KEY", "key"),
    Column("OLD", "old", diff=REMOVED),
    Column("NEW", "new", diff=ADDED),
)


def as_data(plan: Plan, cluster_id: str) -> dict[str, Any]:
    """Return the fields of `OUTPUT`."""
    steps, withheld = ([_step(step) for step in each] for each in (plan.steps, plan.withheld))
    return {
        "cluster_id": cluster_id,
        "steps": steps,
        "withheld": withheld,
        "notes": plan.notes,
        "unchecked": plan.unchecked,
    }


def _step(step: Step) -> dict[str, Any]:
    return {
        "action": step.action,
        "kind": step.kind,
        "name": step.name,
        "changes": [change._asdict() for change in step.changes],
        "warning": step.warning,
        "irreversible": step.irreversible,
        "diff": step.diff,
    }


def table(steps: Sequence[Step]) -> Table:
    """Return a row for each changed setting, and for each line of a schema's diff."""
    rows = [
        {"action": step.action, "kind": step.kind, "name": step.name, **change}
        for step in steps
        for change in [*(each._asdict() for each in step.changes), *_diff_rows(step.diff)]
        or [{"key": "", "old": "", "new": ""}]
    ]
    return Table(_COLUMNS, rows)


def _diff_rows(diff: str) -> list[dict[str, str]]:
    lines = diff.split("\n")[3:]  # without the file names and the first hunk header
    rows = []
    for line in lines[:DIFF_LINES_MAX]:
        sign, text = (" ", "...") if line.startswith("@@") else (line[0], line[1:])
        key = f"schema {sign}".rstrip()
        rows.append({"key": key, "old": "" if sign == "+" else text, "new": "" if sign == "-" else text})
    if len(lines) > DIFF_LINES_MAX:
        rest = f"{len(lines) - DIFF_LINES_MAX} more lines in --format json"
        rows.append({"key": "schema", "old": "", "new": rest})
    return rows


def summary(steps: Sequence[Step]) -> str:
    """Return a phrase such as `2 to create, 1 to delete`."""
    counts = Counter(step.action for step in steps)
    return ", ".join(
        f"{counts[action]} to {action}" for action in (CREATE, UPDATE, RESET, DELETE) if counts[action]
    )


def print_warnings(out: Output, plan: Plan) -> None:
    """Print the warnings, what cannot be reverted, and what is left out, on stderr."""
    warnings = [
        f"{step.kind} {step.name}: {step.warning or step.irreversible}; this cannot be reverted"
        for step in plan.steps
        if step.warning or step.irreversible
    ]
    for warning in warnings[:WARNINGS_MAX]:
        out.warning(warning)
    if len(warnings) > WARNINGS_MAX:
        out.warning(
            f"{len(warnings) - WARNINGS_MAX} more changes cannot be reverted; --format json lists them"
        )
    mistakes = set(plan.mistakes)
    for note in plan.notes:
        (out.warning if note in mistakes else out.notice)(note)
    for each in plan.unchecked[:WARNINGS_MAX]:
        out.warning(f"not checked: {each}")
    if len(plan.unchecked) > WARNINGS_MAX:
        out.warning(
            f"{len(plan.unchecked) - WARNINGS_MAX} more parts were not checked; --format json lists them"
        )
    if plan.withheld:
        out.notice(f"--prune would add: {summary(plan.withheld)}")
