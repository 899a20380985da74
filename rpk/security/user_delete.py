"""`rpk security user delete`."""

from typing import Annotated

from typer import Argument, Option

from rpk.client.users import Users
from rpk.config.run import current
from rpk.out.output import DONE_FIELDS

DESTRUCTIVE = True
EXAMPLES = (
    ("rpk security user delete alice", "also closes the user's connections"),
    ("rpk security user delete alice --dry-run", "preview the change"),
)
OUTPUT = {**DONE_FIELDS, "user": "string"}
DRY_RUN = True


def command(
    name: Annotated[str | None, Argument(metavar="USER", help="User name.")] = None,
    old_user: Annotated[str | None, Option("--delete-username", hidden=True)] = None,
) -> None:
    """Delete a user and close the user's connections.

    The user's roles and superuser status end too. ACLs belong to the name, and stay. The last user cannot be deleted while enable_sasl is true, because no client could authenticate. Deleting a nonexistent user
    is not an error.
    """
    run = current()
    name = name or old_user or ""
    was_there = Users(run).delete(name)
    run.out.done(f'Deleted user "{name}".' if was_there else f'User "{name}" does not exist.', user=name)
