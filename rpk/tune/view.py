"""Plans and results as rows: the same keys for text, JSON and YAML."""

from collections.abc import Sequence

from rpk.out.errors import OperationFailed
from rpk.out.output import ItemResult
from rpk.out.tables import ADDED, REMOVED, Column, Table
from rpk.tune.executors.results import State, TunerResult
from rpk.tune.plan import Plan, Step
from rpk.tune.tuners.table import TUNERS

PLAN_COLUMNS = (
    Column("TUNER", "tuner"),
    Column("PATH", "path"),
    Column("NOW", "now", diff=REMOVED),
    Column("WANTED", "wanted", diff=ADDED),
    Column("WHY", "why"),
)
CHANGE_COLUMNS = (
    Column("TUNER", "tuner"),
    Column("PATH", "path"),
    Column("BEFORE", "before"),
    Column("WANTED", "wanted"),
    Column("AFTER", "after"),
    Column("VERIFIED", "verified"),
    Column("STATE", "state", wide=True),
    Column("SURVIVES-REBOOT", "survives_reboot", wide=True),
    Column("UNDO-ID", "undo_id", wide=True),
    Column("REASON", "reason", wide=True),
)


def tuner_table(results: Sequence[ItemResult], *, narrow: bool) -> Table:
    """Return the result of each tuner, with an ERROR column if one failed. `narrow` keeps the enabled tuners' states."""
    rows = [
        {**item.fields, "name": item.name, "reason": "" if item.ok else item.fields["reason"]}
        for item in results
    ]
    columns = [Column("TUNER", "name"), Column("STATE", "state")]
    if narrow:
        rows = [row for row in rows if row["enabled"]] or rows
    else:
        columns[1:1] = (Column(key.upper(), key) for key in ("applied", "enabled", "supported"))
    if any(row["reason"] for row in rows):
        columns.append(Column("ERROR", "reason"))
    return Table(columns, rows)


def skip_reasons(results: Sequence[TunerResult], *, named: bool) -> list[str]:
    """Return the reasons that are not failures. A tuner for other platforms is mentioned only if it was `named`."""
    tuners: dict[str, list[str]] = {}
    for result in results:
        plan = result.plan
        elsewhere = plan.unsupported is not None and TUNERS[plan.name].is_optional
        if result.reason and not result.failed and (named or (plan.enabled and not elsewhere)):
            tuners.setdefault(result.reason, []).append(plan.name)
    return [f"{', '.join(names)}: {reason}" for reason, names in tuners.items()]


def step_row(step: Step) -> dict[str, object]:
    """Return the output row for a planned step."""
    action = step.action
    return {
        "tuner": step.tuner,
        "path": action.target,
        "now": action.before,
        "wanted": action.desired,
        "why": action.why,
        "survives_reboot": action.survives_reboot,
        "side_effects": [each.path for each in getattr(action, "companions", ())],
    }


def plan_rows(plan: Plan) -> list[dict[str, object]]:
    return [step_row(step) for step in plan.steps]


def plan_tuners(plan: Plan) -> list[dict[str, object]]:
    """Return one summary row per tuner, sorted by name."""
    rows = []
    for tuner in sorted(plan.tuners, key=lambda each: each.name):
        result = TunerResult(plan=tuner)
        state = "change" if tuner.steps else result.state.value
        rows.append(
            {
                "name": tuner.name,
                "enabled": tuner.enabled,
                "supported": tuner.unsupported is None,
                "state": state,
                "changes": len(tuner.steps),
                "reason": result.reason,
                "notes": [*tuner.notes, *tuner.warnings],
                "reboot_needed": tuner.reboot is not None,
            }
        )
    return rows


def change_rows(results: Sequence[TunerResult]) -> list[dict[str, object]]:
    """Return a row for each executed step and each refused value."""
    rows: list[dict[str, object]] = []
    for result in results:
        for each in result.steps:
            action = each.step.action
            rows.append(
                {
                    "tuner": each.step.tuner,
                    "path": action.target,
                    "before": action.before,
                    "wanted": action.desired,
                    "after": each.after,
                    "verified": each.verified,
                    "state": each.state.value,
                    "reason": each.reason,
                    "survives_reboot": action.survives_reboot,
                    "undo_id": each.undo_id,
                    "excused": each.excused,
                }
            )
        if result.plan.enabled:
            for refusal in result.plan.refused:
                rows.append(
                    {
                        "tuner": result.plan.name,
                        "path": refusal.target,
                        "before": refusal.now,
                        "wanted": refusal.desired,
                        "after": refusal.now,
                        "verified": False,
                        "state": State.REFUSED.value,
                        "reason": refusal.reason,
                        "survives_reboot": False,
                        "undo_id": None,
                        "excused": refusal.excused,
                    }
                )
    return rows


def items(results: Sequence[TunerResult]) -> list[ItemResult]:
    """Return one item result per tuner, sorted by name."""
    item_results = []
    for result in sorted(results, key=lambda each: each.plan.name):
        error = None
        if result.failed:
            error = OperationFailed(
                f"tuner {result.plan.name} {result.state.value}: {result.reason}",
                hint=f"rpk redpanda tune help {result.plan.name}",
                name=result.state.value.upper().replace("-", "_"),
            )
        item_results.append(
            ItemResult(
                result.plan.name,
                error,
                state=result.state.value,
                enabled=result.plan.enabled,
                supported=result.plan.unsupported is None,
                applied=result.state in (State.APPLIED, State.ALREADY_OK),
                reason=result.reason,
                notes=[*result.plan.notes, *result.plan.warnings],
            )
        )
    return item_results
