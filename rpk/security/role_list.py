"""`rpk security role list`."""

from typing import Annotated

from typer import Option

from rpk.client import admin
from rpk.config.run import current
from rpk.out.tables import Column, Table
from rpk.security.roles import members_of

EXAMPLES = (
    ("rpk security role list", "list all roles"),
    ("rpk security role list --principal alice", "roles of one user"),
)
OUTPUT = {"schema_version": "integer", "roles": "list of strings"}


def command(
    prefix: Annotated[str, Option("--prefix", help="Only roles with this name prefix.")] = "",
    principal: Annotated[
        str | None, Option("--principal", metavar="USER", help="Only the roles of this user.")
    ] = None,
) -> None:
    """List the roles."""
    run = current()
    member = None if principal is None else members_of([principal])[0]
    with admin.connect(run) as client:
        names = sorted(client.security.roles(prefix, member))
    run.out.document({"roles": names}, Table((Column("NAME", "name"),), [{"name": name} for name in names]))
