"""`rpk security role unassign`."""

from typing import Annotated

from typer import Argument, Option

from rpk.config.run import current
from rpk.security.roles import change_members

EXAMPLES = (
    ("rpk security role unassign operators --principal alice,bob", "separate users with commas"),
    ("rpk security role unassign operators --principal alice --dry-run", "preview the change"),
)
OUTPUT = {"[].name": "string, as specified", "[].principal_type": "string"}
DRY_RUN = True


def command(
    role: Annotated[str, Argument(metavar="ROLE", help="Role name.")],
    principal: Annotated[
        list[str], Option("--principal", metavar="USER", help="Users to remove from the role.")
    ],
) -> None:
    """Remove users from a role.

    The change takes effect immediately, including for connected clients.
    """
    change_members(current(), role, principal, assign=False)
