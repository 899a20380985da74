"""Schemas as rows of a table."""

from typing import Any

from rpk.out.tables import Column

COLUMNS = (
    Column("SUBJECT", "subject"),
    Column("VERSION", "version"),
    Column("ID", "id"),
    Column("TYPE", "type"),
)
OUTPUT = {
    "subject": "string",
    "version": "integer",
    "id": "integer",
    "type": "string, AVRO, PROTOBUF or JSON",
}
GLOBAL = "{GLOBAL}"
"""The subject name shown for the global setting."""


def row(schema: dict[str, Any]) -> dict[str, Any]:
    """Convert a subject version from the registry to a table row."""
    return {
        "subject": schema["subject"],
        "version": schema["version"],
        "id": schema["id"],
        "type": schema.get("schemaType") or "AVRO",
    }
