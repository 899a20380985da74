"""`rpk group delete`."""

from typing import Annotated

from typer import Argument, Option

from rpk.client.kafka.client import connect
from rpk.client.kafka.errors import GROUP_ID_NOT_FOUND, NON_EMPTY_GROUP
from rpk.config.run import current
from rpk.out.errors import NotFound, OperationFailed, RpkError
from rpk.out.output import ITEM_FIELDS, ItemResult
from rpk.out.tables import REMOVED

DESTRUCTIVE = True
EXAMPLES = (
    ("rpk group delete billing", "delete a group and its committed offsets"),
    ("rpk group delete billing audit --dry-run", "check which groups can be deleted"),
)
OUTPUT = {**ITEM_FIELDS, "group": "string, the group name", "status": "string, OK or the error"}
MANY = 10


def command(
    groups: Annotated[list[str], Argument(help="Group names.")],
    dry_run: Annotated[
        bool, Option("--dry-run", "--dry", help="Check the groups without deleting them.")
    ] = False,
) -> None:
    """Delete empty groups.

    The broker refuses to delete a group that has members (NON_EMPTY_GROUP). With more than ten names, rpk asks you
    to type their number, unless --yes is given.
    """
    run = current()
    names = list(dict.fromkeys(groups))
    with connect(run) as client:
        if dry_run:
            errors: dict[str, RpkError | None] = {}
            for group in client.groups.describe(names):
                errors[group.name] = group.error
                absent = group.error.code == GROUP_ID_NOT_FOUND if group.error else group.state == "Dead"
                if absent:
                    errors[group.name] = NotFound(
                        f"group {group.name} does not exist",
                        hint="list the groups with rpk group list",
                        name="GROUP_ID_NOT_FOUND",
                        code=GROUP_ID_NOT_FOUND,
                    )
                elif group.error is None and group.members:
                    errors[group.name] = OperationFailed(
                        f"group {group.name} has {len(group.members)} members",
                        name="NON_EMPTY_GROUP",
                        code=NON_EMPTY_GROUP,
                    )
        else:
            if len(names) > MANY and not run.out.confirm_count(
                f"This deletes {len(names)} groups.", len(names)
            ):
                raise OperationFailed("the number does not match; nothing was deleted", name="CANCELED")
            errors = client.groups.delete(names)
    run.out.results(
        "group", [ItemResult(name, errors.get(name)) for name in names], sign=REMOVED if dry_run else ""
    )
