"""`rpk security role create`."""

from typing import Annotated

from typer import Argument

from rpk.client import admin
from rpk.config.run import current
from rpk.out.tables import Text

EXAMPLES = (
    ("rpk security role create operators", "then add ACLs and members"),
    ("rpk security role create operators --dry-run", "preview the change"),
)
OUTPUT = {"schema_version": "integer", "roles": "list of strings, the role's name"}
DRY_RUN = True


def command(role: Annotated[str, Argument(metavar="ROLE", help="Role name.")]) -> None:
    """Create a role: a named set of permissions shared by several users.

    Grant permissions with rpk security acl create --allow-role, and add members with rpk security role assign.
    """
    run = current()
    with admin.connect(run) as client:
        client.security.create_role(role)
    if run.options.dry_run:
        run.out.done(f'Created role "{role}".', roles=[role])
        return
    run.out.document({"roles": [role]}, Text(f'Created role "{role}".'))
    run.out.notice(
        f"to grant permissions: rpk security acl create --allow-role {role} --operation read --topic NAME"
    )
    run.out.notice(f"to add members: rpk security role assign {role} --principal NAME")
