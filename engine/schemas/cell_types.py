"""Converts the text of table cells to JSON with the types that a schema gives their columns."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping, Set

ColumnTypes = Mapping[str, Set[str]]
"""The types that each top-level field accepts, by JSON Schema's names, and "time" for ISO 8601 text."""
WHOLE = ""
"""The name under which a schema that has no fields lists its own types."""
_NUMBER = re.compile(r"(?:\+|(-))?0*((?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][-+]?\d+)?)", re.ASCII)


def typed_row(row: Mapping[str, str], columns: ColumnTypes) -> bytes:
    """Return a row as JSON. An empty cell is null, empty text or omitted, in that order. Raises ValueError."""
    if WHOLE in columns and len(row) == 1:
        ((name, text),) = row.items()
        return (_typed(name, text, columns[WHOLE]) or "null").encode()
    values = ((name, _typed(name, text, columns.get(name) or {"string"})) for name, text in row.items())
    return f"{{{','.join(f'{_quoted(name)}:{value}' for name, value in values if value)}}}".encode()


def _typed(name: str, text: str, types: Set[str]) -> str:
    if "string" in types and (text or "null" not in types):
        return _quoted(text)
    text = text.strip()
    if not text:
        return "null" if "null" in types else ""
    # Numbers stay in their decimal form, which a float would round.
    if types & {"number", "integer"} and (number := _NUMBER.fullmatch(text)):
        return f"{number[1] or ''}{number[2]}"
    if "boolean" in types and text.lower() in ("true", "false"):
        return text.lower()
    if types & {"object", "array"} and _is_json(text):
        return text
    if "time" in types:
        return _quoted(text)
    expected = " or ".join(sorted(types - {"null"})) or "null"
    raise ValueError(f"column {name} has {text[:80]!r}, which is not a JSON {expected}")


def _is_json(text: str) -> bool:
    try:
        json.loads(text)
    except (ValueError, RecursionError):
        return False
    return True


def _quoted(text: str) -> str:
    return json.dumps(text, ensure_ascii=False)
