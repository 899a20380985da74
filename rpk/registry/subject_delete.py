"""`rpk registry subject delete`."""

from typing import Annotated

from typer import Argument, Option

from rpk.client.registry import SUBJECT_DELETED, RegistryClient, connect
from rpk.config.run import current
from rpk.out.errors import NotFound, RpkError
from rpk.out.output import ItemResult
from rpk.out.tables import Column

DESTRUCTIVE = True
EXAMPLES = (
    ("rpk registry subject delete orders-value", "soft delete: records can still be decoded"),
    ("rpk registry subject delete orders-value --permanent", "permanently"),
)
OUTPUT = {
    "name": "string, the subject",
    "ok": "boolean",
    "error": "object or null",
    "subject": "string",
    "versions_deleted": "list of integers",
}
DRY_RUN = True


def command(
    subjects: Annotated[list[str], Argument(help="Subjects.")],
    permanent: Annotated[
        bool,
        Option("--permanent", help="Delete permanently: records with their ids can no longer be decoded."),
    ] = False,
) -> None:
    """Delete subjects with all their versions.

    A soft delete hides the subjects, but records with their ids can still be decoded. --permanent performs a soft and then a hard delete.
    """
    run = current()
    results = []
    with connect(run) as registry:
        for subject in subjects:
            try:
                results.append(
                    ItemResult(subject, versions_deleted=_deleted(registry, subject, permanent=permanent))
                )
            except RpkError as error:
                results.append(ItemResult(subject, error, versions_deleted=[]))
    columns = (
        Column("SUBJECT", "name"),
        Column("VERSIONS-DELETED", "versions_deleted"),
        Column("ERROR", "error"),
    )
    run.out.results("subject", results, columns)


def _deleted(registry: RegistryClient, subject: str, *, permanent: bool) -> list[int]:
    if registry.dry_run:
        return registry.versions(subject, deleted=permanent)
    versions: list[int] = []
    try:
        versions = registry.delete_subject(subject)
    except NotFound as error:
        if not permanent or error.code != SUBJECT_DELETED:
            raise
    return registry.delete_subject(subject, permanent=True) if permanent else versions
