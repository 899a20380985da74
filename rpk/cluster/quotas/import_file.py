"""`rpk cluster quotas import`."""

from typing import Annotated

from typer import Option

from rpk.client.kafka.client import connect
from rpk.cluster.quotas import texts as quota_texts
from rpk.config.run import current
from rpk.out.errors import OperationFailed, UsageError
from rpk.out.output import ItemResult, items_failed
from rpk.out.tables import ADDED, REMOVED, Column, Table

EXAMPLES = (
    ("rpk cluster quotas import --from quotas.json --dry-run", "preview the changes"),
    ("rpk cluster quotas import --from quotas.json --no-confirm", "skip the confirmation prompt"),
)
OUTPUT = {
    "entity": "string",
    "quota-type": "string",
    "old-value": "string",
    "new-value": "string",
}
COLUMNS = (
    Column("ENTITY", "entity"),
    Column("QUOTA-TYPE", "quota-type"),
    Column("OLD-VALUE", "old-value", diff=REMOVED),
    Column("NEW-VALUE", "new-value", diff=ADDED),
)


def command(
    source: Annotated[str, Option("--from", metavar="FILE", help="File name, or inline JSON or YAML.")] = "",
    no_confirm: Annotated[bool, Option("--no-confirm", help="Skip the confirmation prompt.")] = False,
    dry_run: Annotated[
        bool, Option("--dry-run", "--dry", help="Show the changes without applying them.")
    ] = False,
) -> None:
    """Replace all quotas with those in a file.

    The format is the output of `rpk cluster quotas describe --format json` (or yaml). Quotas missing from the
    file are removed. The differences are shown first, and only they are applied.
    """
    run = current()
    if not source:
        raise UsageError("missing --from", hint="rpk cluster quotas import --from FILE")
    text, where = source, "--from"
    if not source.lstrip().startswith("{") and "\n" not in source:
        from rpk.system import files

        text, where = files.read_required(source), source
    desired = quota_texts.parse_quotas(text, where)
    with connect(run) as client:
        before = client.quotas.describe()
        changes = quota_texts.difference(before, desired)
        rows = [
            {
                "entity": quota_texts.entity_text(entity),
                "quota-type": key,
                "old-value": _text(before.get(entity, {}).get(key)),
                "new-value": _text(value),
            }
            for entity, limits in changes.items()
            for key, value in limits.items()
        ]
        run.out.emit(rows, Table(COLUMNS, rows))
        if not rows:
            run.out.notice("the cluster already has these quotas")
            return
        if not dry_run and not run.out.confirm(
            "Apply these quota changes?", flag="--no-confirm", assume_yes=no_confirm
        ):
            raise OperationFailed("nothing was changed", name="CANCELED")
        errors = client.quotas.alter(changes, validate_only=dry_run)
    results = [ItemResult(quota_texts.entity_text(entity), error) for entity, error in errors.items()]
    failed = [result for result in results if not result.ok]
    for result in failed:
        run.out.warning(f"{result.name}: {result.status}")
    if failed:
        raise items_failed("quota", failed, len(results))


def _text(value: float | None) -> str:
    return "-" if value is None else quota_texts.number_text(value)
