"""`rpk security role delete`."""

from typing import Annotated

from typer import Argument, Option

from rpk.client import admin
from rpk.client.kafka.client import connect
from rpk.config.run import current
from rpk.out.errors import OperationFailed
from rpk.out.output import DONE_FIELDS
from rpk.security.role_describe import read, views

DESTRUCTIVE = True
EXAMPLES = (
    ("rpk security role delete operators --dry-run", "show its ACLs and members without deleting it"),
    ("rpk security role delete operators --no-confirm", "skip the confirmation prompt"),
)
OUTPUT = {
    **DONE_FIELDS,
    "role": "string",
    "permissions[]": "object, the deleted ACLs",
    "members[]": "object, the former members",
}
DRY_RUN = True


def command(
    role: Annotated[str, Argument(metavar="ROLE", help="Role name.")],
    no_confirm: Annotated[bool, Option("--no-confirm", help="Skip the confirmation prompt.")] = False,
) -> None:
    """Delete a role and its ACLs.

    Lists the ACLs and members, and asks for confirmation. The users themselves are not deleted.
    """
    run = current()
    with admin.connect(run) as api, connect(run) as client:
        details = read(api, client, role)
        if not run.out.structured:
            run.out.emit(details, *views(details))
        if not run.out.confirm(f"Delete role {role}?", flag="--no-confirm", assume_yes=no_confirm):
            raise OperationFailed("nothing was deleted", name="CANCELED")
        api.security.delete_role(role)
    run.out.done(
        f'Deleted role "{role}".', role=role, permissions=details["permissions"], members=details["members"]
    )
