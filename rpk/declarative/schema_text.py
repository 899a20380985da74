"""Compares the texts of schemas, ignoring their formatting. Pure."""

import difflib
import json
import re
from collections.abc import Iterator
from contextlib import suppress
from decimal import Decimal

from rpk.declarative.state import Schema

_PROTOBUF_TOKEN = re.compile(
    r"""//[^\n]*|/\*.*?(?:\*/|\Z)|("(?:\\.|[^"\\\n])*"?|'(?:\\.|[^'\\\n])*'?|[\w.+-]+|\S)""", re.DOTALL
)
_INDENT_MAX = 32


def schema_diff(old: Schema, new: Schema) -> str:
    """Return the unified diff from a subject's latest schema to a declared one. Formatting and key order appear
    only if nothing else differs.
    """
    new = _inheriting(new, old)
    before, after = _lines(old, _formatted(old)), _lines(new, _formatted(new))
    if before == after:
        before, after = _lines(old, old.text), _lines(new, new.text)
    return "\n".join(difflib.unified_diff(before, after, "cluster", "file", lineterm=""))


def is_same_json_schema(stored: Schema, declared: Schema) -> bool:
    """Whether both are the same JSON Schema apart from key order, which a registry treats as a difference."""

    def content(schema: Schema) -> str:
        body = schema.body() | {"schema": json.loads(schema.text, parse_float=Decimal)}
        return json.dumps(body, sort_keys=True, default=repr)

    try:
        return stored.type == "JSON" and content(stored) == content(_inheriting(declared, stored))
    except ValueError, ArithmeticError, RecursionError:
        return False


def _inheriting(schema: Schema, latest: Schema) -> Schema:
    """Add the metadata and rules that a registered schema inherits. An imported one inherits nothing."""
    if schema.id:
        return schema
    return schema._replace(
        metadata=schema.metadata or latest.metadata, rule_set=schema.rule_set or latest.rule_set
    )


def _lines(schema: Schema, text: str) -> list[str]:
    return [
        f"type: {schema.type}",
        *(f"reference: {name} = {subject} version {number}" for name, subject, number in schema.references),
        *([f"metadata: {_sorted_json(schema.metadata)}"] if schema.metadata else []),
        *([f"rules: {_sorted_json(schema.rule_set)}"] if schema.rule_set else []),
        *(line.rstrip() for line in text.splitlines() if line.strip()),
    ]


def _formatted(schema: Schema) -> str:
    if schema.type == "PROTOBUF":
        return "\n".join(_protobuf_lines(schema.text))
    return _sorted_json(schema.text, indent=2)


def _sorted_json(text: str, indent: int | None = None) -> str:
    with suppress(ValueError, RecursionError):
        return json.dumps(json.loads(text), indent=indent, sort_keys=True, ensure_ascii=False)
    return text


def _protobuf_lines(text: str) -> Iterator[str]:
    """Yield one statement per line, without comments. Compiling the text would require its references."""
    depth, line = 0, ""
    for token in filter(None, _PROTOBUF_TOKEN.findall(text)):
        if token == "}":
            yield line
            depth, line = max(depth - 1, 0), ""
        if not line:
            line = "  " * min(depth, _INDENT_MAX)
        elif token not in ";,)]<>" and line[-1] not in "([<":
            line += " "
        line += token
        if token in ("{", "}", ";"):
            yield line
            depth, line = depth + (token == "{"), ""
    yield line
