"""`rpk registry schema check-compatibility`."""

from typing import Annotated

from typer import Argument, Option

from rpk.client.registry import connect
from rpk.config.run import current
from rpk.out.tables import Text
from rpk.registry.schema_file import References, SchemaType, schema_body, version_text

EXAMPLES = (
    (
        "rpk registry schema check-compatibility orders-value --schema order.avsc --schema-version latest",
        "against the latest version",
    ),
    (
        "rpk registry schema check-compatibility orders-value --schema order.avsc --schema-version 1",
        "against version 1",
    ),
)
OUTPUT = {"compatible": "boolean", "messages": "list of strings"}


def command(
    subject: Annotated[str, Argument(help="The subject.")],
    schema: Annotated[str, Option("--schema", metavar="FILE", help="The schema.")],
    schema_version: Annotated[str, Option("--schema-version", help="A number, or latest.")],
    type: SchemaType = None,
    references: References = None,
) -> None:
    """Check a schema against a version of a subject, using the subject's compatibility level.

    Exits 0 for either result. To fail on an incompatible schema, use rpk registry schema check, which exits 11.
    """
    run = current()
    version = version_text(schema_version)
    with connect(run) as registry:
        compatible, messages = registry.is_compatible(subject, schema_body(schema, type, references), version)
    sentence = "Schema is compatible." if compatible else "Schema is not compatible."
    run.out.emit({"compatible": compatible, "messages": messages}, Text(sentence, *messages))
