"""`rpk registry schema delete`."""

from typing import Annotated

from typer import Argument, Option

from rpk.client.registry import VERSION_DELETED, connect
from rpk.config.run import current
from rpk.out.errors import NotFound
from rpk.registry.schema_file import version_text

DESTRUCTIVE = True
EXAMPLES = (
    ("rpk registry schema delete orders-value --schema-version 2", "soft delete: the id still resolves"),
    ("rpk registry schema delete orders-value --schema-version 2 --permanent", "delete permanently"),
)
OUTPUT = {"ok": "boolean", "message": "string", "subject": "string", "version": "string"}
DRY_RUN = True


def command(
    subject: Annotated[str, Argument(help="The subject.")],
    schema_version: Annotated[str, Option("--schema-version", help="A number, or latest.")],
    permanent: Annotated[
        bool, Option("--permanent", help="Delete permanently: records with its id can no longer be decoded.")
    ] = False,
) -> None:
    """Delete one version of a subject.

    A soft delete hides the version, but records with its id can still be decoded. --permanent performs a soft and then a hard delete.
    """
    run = current()
    version = version_text(schema_version)
    with connect(run) as registry:
        if permanent and schema_version in ("latest", "-1"):
            version = str(registry.version(subject, version)["version"])
        try:
            registry.delete_version(subject, version)
        except NotFound as error:
            if not permanent or error.code != VERSION_DELETED:
                raise
        if permanent:
            registry.delete_version(subject, version, permanent=True)
    how = "permanently" if permanent else "(soft delete: its id still resolves)"
    run.out.done(
        f"Deleted version {schema_version} of {subject} {how}.", subject=subject, version=schema_version
    )
