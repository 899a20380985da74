"""`rpk security role assign`."""

from typing import Annotated

from typer import Argument, Option

from rpk.config.run import current
from rpk.security.roles import change_members

EXAMPLES = (
    ("rpk security role assign operators --principal alice,bob", "separate users with commas"),
    ("rpk security role assign operators --principal alice --dry-run", "preview the change"),
)
OUTPUT = {"[].name": "string, as specified", "[].principal_type": "string"}
DRY_RUN = True


def command(
    role: Annotated[str, Argument(metavar="ROLE", help="Role name.")],
    principal: Annotated[
        list[str], Option("--principal", metavar="USER", help="Users to assign the role to.")
    ],
) -> None:
    """Assign a role to users.

    The change takes effect immediately, including for connected clients.
    """
    change_members(current(), role, principal, assign=True)
