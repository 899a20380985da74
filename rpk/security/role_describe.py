"""`rpk security role describe`."""

from typing import Annotated, Any

from typer import Argument, Option

from engine.security.roles import ROLE_TYPE
from rpk.client import admin
from rpk.client.admin import AdminClient
from rpk.client.kafka.acls import EVERY_ACL
from rpk.client.kafka.client import KafkaClient, connect
from rpk.config.run import current
from rpk.out.tables import REDPANDA_ERROR, Table
from rpk.security.acl_selection import COLUMNS, row
from rpk.security.roles import MEMBER_COLUMNS

EXAMPLES = (
    ("rpk security role describe operators", "show its ACLs and members"),
    ("rpk security role describe operators --print-members --format json", "members only"),
)
OUTPUT = {
    "schema_version": "integer",
    "permissions[]": "object with the columns of acl list as keys",
    "members[]": "object: name, principal_type",
}


def command(
    role: Annotated[str, Argument(metavar="ROLE", help="Role name.")],
    permissions: Annotated[
        bool, Option("--print-permissions", "-p", help="Show only the role's ACLs.")
    ] = False,
    members: Annotated[bool, Option("--print-members", "-m", help="Show only the role's members.")] = False,
    everything: Annotated[
        bool, Option("--print-all", "-a", help="Show ACLs and members (the default).")
    ] = False,
) -> None:
    """Show a role's ACLs and members."""
    run = current()
    with admin.connect(run) as api, connect(run) as client:
        details = read(api, client, role)
    if (permissions or members) and not everything:
        details = {
            name: part
            for name, part in details.items()
            if (permissions and name == "permissions") or (members and name == "members")
        }
    run.out.document(details, *views(details))


def read(api: AdminClient, client: KafkaClient, role: str) -> dict[str, list[Any]]:
    """Return a role's permissions and members. Raises `NotFound` for an unknown role."""
    members = api.security.role_members(role)
    principal = f"{ROLE_TYPE}:{role.removeprefix(f'{ROLE_TYPE}:')}"
    acls = client.acls.describe([EVERY_ACL._replace(principal=principal)])
    return {"permissions": list(map(row, acls)), "members": members}


def views(details: dict[str, list[Any]]) -> list[Table]:
    """Return a table for each section of a role."""
    permissions = (*COLUMNS, REDPANDA_ERROR) if current().out.compatible else COLUMNS
    titles = {"permissions": ("PERMISSIONS", permissions), "members": ("PRINCIPALS", MEMBER_COLUMNS)}
    return [
        Table(titles[name][1], part, title=f"{titles[name][0]} ({len(part)})")
        for name, part in details.items()
    ]
