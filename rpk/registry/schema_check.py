"""`rpk registry schema check`."""

import os
from typing import Annotated, Any

from typer import Argument, Option

from rpk.client.registry import SUBJECT_UNKNOWN, RegistryClient, connect
from rpk.config.run import current
from rpk.out.errors import DifferencesFound, NotFound, OperationFailed, RpkError, UsageError
from rpk.out.tables import Column, Table, Text
from rpk.registry.schema_file import References, SchemaType, schema_body

EXAMPLES = (
    ("rpk registry schema check schemas/*.avsc", "each file is named after its subject: orders-value.avsc"),
    ("rpk registry schema check order.avsc --subject orders-value", "name the subject explicitly"),
)
OUTPUT = {
    "file": "string",
    "subject": "string",
    "status": "string: compatible, new, incompatible or invalid",
    "messages": "list of strings",
}
COLUMNS = (Column("FILE", "file"), Column("SUBJECT", "subject"), Column("STATUS", "status"))
INVALID_SCHEMA = 42201


def command(
    files: Annotated[list[str], Argument(metavar="FILE", help="Schemas.")],
    subject: Annotated[
        str | None, Option("--subject", help="The subject. Default: the file name without its extension.")
    ] = None,
    type: SchemaType = None,
    references: References = None,
) -> None:
    """Check whether schema files are valid and compatible, for example in CI.

    Nothing is registered. A subject that does not exist yet accepts any valid schema. Exit 11 if a schema breaks the compatibility
    level of its subject, 1 if one is invalid.
    """
    run = current()
    if subject is not None and len(files) > 1:
        raise UsageError(
            "--subject can only be used with a single file",
            hint="to check several files, name each after its subject",
        )
    bodies = [(path, schema_body(path, type, references)) for path in files]
    results = []
    with connect(run) as registry:
        for path, body in bodies:
            name = subject or os.path.splitext(os.path.basename(path))[0]
            status, messages = checked(registry, name, body)
            results.append({"file": path, "subject": name, "status": status, "messages": messages})
    views: list[Table | Text] = [Table(COLUMNS, results)]
    views += [
        Text(*map(str, each["messages"]), title=str(each["file"])) for each in results if each["messages"]
    ]
    run.out.emit(results, *views)
    statuses = [each["status"] for each in results]
    if "invalid" in statuses:
        raise OperationFailed(
            f"{statuses.count('invalid')} of {len(results)} schemas are invalid", name="INVALID_SCHEMA"
        )
    if "incompatible" in statuses:
        raise DifferencesFound(
            f"{statuses.count('incompatible')} of {len(results)} schemas are incompatible with their subjects",
            hint="give new fields a default, or see rpk registry compatibility-level get SUBJECT",
            name="SCHEMA_INCOMPATIBLE",
        )


def checked(registry: RegistryClient, subject: str, body: dict[str, Any]) -> tuple[str, list[str]]:
    """Check a schema against the subject's compatibility level, and return (status, messages)."""
    try:
        try:
            compatible, messages = registry.is_compatible(subject, body)
        except NotFound as error:
            if error.code == SUBJECT_UNKNOWN:
                return "new", []
            if error.code != 404:
                raise
            # Some registries can only compare with a single version.
            compatible, messages = registry.is_compatible(subject, body, "latest")
    except NotFound as error:
        if error.code == SUBJECT_UNKNOWN:
            return "new", []
        raise
    except RpkError as error:
        if error.code == INVALID_SCHEMA:
            return "invalid", [error.message]
        raise
    return ("compatible" if compatible else "incompatible"), messages
