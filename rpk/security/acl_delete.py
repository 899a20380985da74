"""`rpk security acl delete`."""

from typing import Annotated

from typer import Option

from rpk.config.run import current
from rpk.out.errors import OperationFailed, RpkError
from rpk.out.output import ITEM_FIELDS, ItemResult, items_failed
from rpk.out.tables import REMOVED, Table
from rpk.security import acl_selection
from rpk.security.acl_selection import (
    COLUMNS,
    FIELDS,
    RESULT_COLUMNS,
    Selection,
    filter_rows,
    label,
    row,
    with_selection_flags,
)
from rpk.security.acl_subsystems import Subsystems

DESTRUCTIVE = True
EXAMPLES = (
    ("rpk security acl delete --allow-principal app --dry-run", "list the ACLs without deleting them"),
    (
        "rpk security acl delete --allow-principal app --topic orders --no-confirm",
        "skip the confirmation prompt",
    ),
)
OUTPUT = {**ITEM_FIELDS, **FIELDS}


@with_selection_flags
def command(
    selection: Selection,
    print_filters: acl_selection.PrintFilters = False,
    no_confirm: Annotated[bool, Option("--no-confirm", help="Skip the confirmation prompt.")] = False,
    dry_run: Annotated[
        bool, Option("--dry-run", "--dry", "-d", help="Show the ACLs without deleting them.")
    ] = False,
) -> None:
    """Delete the ACLs that match the flags, or all ACLs if no flag is given.

    Lists the matching ACLs, asks for confirmation, and deletes only those listed. An empty filter, as from an
    unset variable, is refused.
    """
    run = current()
    filters = selection.filters()
    with Subsystems(run) as subsystems:
        acls = subsystems.describe(filters)
        errors: list[RpkError | None] = [None] * len(acls)
        if not acls:
            run.out.notice("no ACL matches")
        elif not dry_run:
            if not (no_confirm or run.options.yes):
                for acl in acls:
                    run.out.notice(f"  {label(acl)}")
            noun = "this ACL" if len(acls) == 1 else f"these {len(acls)} ACLs"
            if not run.out.confirm(f"Delete {noun}?", flag="--no-confirm", assume_yes=no_confirm):
                raise OperationFailed("nothing was deleted", name="CANCELED")
            errors = subsystems.change("delete", acls)
    results = [ItemResult(label(acl), error, **row(acl)) for acl, error in zip(acls, errors, strict=True)]
    shown_filters = filter_rows(filters)
    if not (run.out.compatible and run.out.format in ("json", "yaml")):
        shown = Table(COLUMNS, shown_filters, title="FILTERS") if print_filters else None
        run.out.results("ACL", results, RESULT_COLUMNS, plan=shown, sign=REMOVED if dry_run else "")
        return
    deletions = [{**each.fields, "message": "" if each.ok else each.status} for each in results]
    run.out.document({**({"filters": shown_filters} if print_filters else {}), "deletions": deletions})
    if failed := [each for each in results if not each.ok]:
        raise items_failed("ACL", failed, len(results))
