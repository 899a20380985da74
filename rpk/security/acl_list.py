"""`rpk security acl list`."""

from itertools import product
from typing import Annotated

from typer import Option

from rpk.client.kafka.acls import Acl
from rpk.config.lists import comma_separated
from rpk.config.run import current
from rpk.out.errors import UsageError
from rpk.out.tables import Table
from rpk.security import acl_selection
from rpk.security.acl_selection import COLUMNS, Selection, filter_rows, row, with_selection_flags
from rpk.security.acl_subsystems import Subsystems

EXAMPLES = (
    ("rpk security acl list", "list all ACLs"),
    ("rpk security acl list --allow-principal app", "allow ACLs of one user"),
    (
        "rpk security acl list --topic orders --resource-pattern-type match",
        "all ACLs that apply to a topic, including prefixes and *",
    ),
)
OUTPUT = {
    "schema_version": "integer",
    "filters[]": "object with the columns as keys; only with --print-filters",
    "matches[]": "object with the columns as keys",
}


@with_selection_flags
def command(
    selection: Selection,
    subsystem: Annotated[
        list[str] | None,
        Option("--subsystem", metavar="NAME", help="kafka, registry, or both (the default)."),
    ] = None,
    print_filters: acl_selection.PrintFilters = False,
    old_permissions: Annotated[list[str] | None, Option("--permission", hidden=True)] = None,
    old_principals: Annotated[list[str] | None, Option("--principal", hidden=True)] = None,
    old_hosts: Annotated[list[str] | None, Option("--host", hidden=True)] = None,
) -> None:
    """List all ACLs, or those that match the flags.

    Schema Registry ACLs are included if registry.hosts is set, or if --subsystem or a --registry flag selects them.
    """
    run = current()
    if (old_permissions or old_principals or old_hosts) and any((*selection.allow, *selection.deny)):
        raise UsageError(
            "--permission, --principal and --host cannot be combined with --allow-* and --deny-* flags",
            hint="use only the --allow-* and --deny-* flags, which replace them",
        )
    filters = selection.filters()
    if old_permissions or old_principals or old_hosts:
        filters = _narrowed(filters, old_permissions, old_principals, old_hosts)
    with Subsystems(run) as subsystems:
        rows = [row(acl) for acl in subsystems.describe(filters, subsystem)]
    if not print_filters:
        run.out.document({"matches": rows}, Table(COLUMNS, rows))
        return
    shown_filters = filter_rows(filters)
    run.out.document(
        {"filters": shown_filters, "matches": rows},
        Table(COLUMNS, shown_filters, title="FILTERS"),
        Table(COLUMNS, rows, title="MATCHES"),
    )


def _narrowed(
    filters: list[Acl], permissions: list[str] | None, principals: list[str] | None, hosts: list[str] | None
) -> list[Acl]:
    """Apply the flags that Redpanda's rpk had before --allow-* and --deny-*."""
    kinds = [each.lower() for each in comma_separated(permissions)] or ["any"]
    for kind in kinds:
        if kind not in ("allow", "deny", "any"):
            raise UsageError(f"unknown --permission {kind}", hint="use allow, deny or any")
    selected_principals: list[str | None] = [*acl_selection.principals_of(principals)] or [None]
    selected_hosts: list[str | None] = [*comma_separated(hosts)] or [None]
    return [
        each._replace(permission=kind, principal=principal, host=host)
        for each, kind, principal, host in product(filters, kinds, selected_principals, selected_hosts)
    ]
