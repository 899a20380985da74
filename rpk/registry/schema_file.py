"""Reading of schema files, with their type and references from the command line."""

import os
import re
from typing import Annotated, Any, TypeAlias

from typer import Option

from rpk.config.lists import comma_separated
from rpk.out.errors import UsageError
from rpk.system import files

_URL = r"[A-Za-z][A-Za-z0-9+.-]*://[^/:]*+(?::[0-9]+(?=/))?[^:]*+"
_REFERENCE = re.compile(rf"(?P<name>{_URL}|[^:]+):(?P<subject>.+):(?P<version>[0-9]+)", re.DOTALL)
"""A subject may contain colons, so a name ends at its first, except in the URL that a JSON Schema refers to."""

SchemaType: TypeAlias = Annotated[
    str | None, Option("--type", help="avro, protobuf or json. Default: by file extension.")
]
References: TypeAlias = Annotated[
    str | None,
    Option(
        "--references", metavar="NAME:SUBJECT:VERSION,…", help="Schema references, or a file that lists them."
    ),
]

TYPES = {".avsc": "AVRO", ".avro": "AVRO", ".proto": "PROTOBUF", ".protobuf": "PROTOBUF", ".json": "JSON"}


def schema_body(path: str, kind: str | None, references: str | None) -> dict[str, Any]:
    """Read a schema file and return the request body for the registry."""
    text = files.require_unicode(files.read_required(path), path)
    return {"schema": text, "schemaType": schema_type(path, kind), "references": parse_references(references)}


def schema_type(path: str, kind: str | None) -> str:
    """Return the schema type given with --type, or else the one that the file extension implies."""
    if kind:
        if kind.upper() not in TYPES.values():
            raise UsageError(f"unknown --type {kind}", hint="use avro, protobuf or json")
        return kind.upper()
    inferred = TYPES.get(os.path.splitext(path)[1].lower())
    if inferred is None:
        raise UsageError(
            f"{path}: cannot infer the schema type from the file extension",
            hint="add --type avro, protobuf or json, or name it .avsc, .proto or .json",
        )
    return inferred


def parse_references(text: str | None) -> list[dict[str, Any]]:
    """Parse ``name:subject:version,…``, or read a file of such rows."""
    if not text:
        return []
    if ":" not in text:
        from rpk.config import row_file

        rows = row_file.read(text, ("name", "subject", "version"))
        return [{**row, "version": row.number("version")} for row in rows]
    parsed = []
    for each in comma_separated([text]):
        if (match := _REFERENCE.fullmatch(each.strip())) is None:
            raise UsageError(
                f"--references {each}: not name:subject:version", hint="for example Address:address-value:1"
            )
        parsed.append({"name": match["name"], "subject": match["subject"], "version": int(match["version"])})
    return parsed


def version_text(text: str) -> str:
    """Validate a --schema-version value and return it. Raises UsageError."""
    if text not in ("latest", "-1") and not (text.isascii() and text.isdecimal() and int(text) > 0):
        raise UsageError(f"--schema-version {text}: not a version", hint="use a number from 1, or latest")
    return text
