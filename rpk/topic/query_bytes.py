r"""Keeps DuckDB from mistaking keys and values, which are bytes, for text.

DuckDB converts bytes to text or JSON wherever a statement needs it, but not by decoding them: `{"a": 1}` becomes the
string `{\x22a\x22: 1}`, which has no fields and matches no pattern. The types in the statement's plan show each such conversion.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator
from typing import Any

from rpk.out.errors import UsageError

Node = dict[str, Any]
"""An operator, an expression or a type in DuckDB's serialized plan."""

FIELD_OPERATOR = """create temp macro "->>"
    (document blob, path) as system.main."->>"(decode(document), path),
    (document, path) as system.main."->>"(document, path)"""
"""Makes `->>` decode bytes. DuckDB does not allow the same for `->`."""
_VALUES, _KEYS, _HEADERS = "value", "redpanda.key", "unnest(redpanda.headers).value"
_ALL = (_VALUES, _KEYS, _HEADERS)


def refuse_escaped_bytes(database: Any, sql: str, tables: Iterable[str]) -> None:  # noqa: ANN401 - DuckDB's connection
    """Raise UsageError if the statement would use escaped bytes in place of their text.

    tables: the quoted names of the loaded topics. Their bytes may be converted if none of them needs an escape.
    A statement passes if DuckDB cannot serialize its plan: it is invalid, reads a file, or is a PIVOT without IN.
    """
    plan, syntax = map(
        json.loads,
        database.execute(
            "select json_serialize_plan($1::varchar), json_serialize_sql($1::varchar)", [sql]
        ).fetchone(),
    )
    if any(node.get("show_type") == "SUMMARY" for node in _nodes(syntax)):
        return  # SUMMARIZE shows the extremes of every column as text
    columns: set[str] = set()
    for node in _nodes(plan):
        for operand, is_json in _converted(node):
            if is_json and _type(operand)["id"] == "BLOB":
                raise _refusal("as JSON", "they would be one JSON string, without fields")
            columns.update(_origins(operand))
    if not columns:
        return
    sources = [f"select {column} as bytes from {table}" for table in tables for column in sorted(columns)]
    escaped = "select 1 from ({}) where bytes::varchar is distinct from try(decode(bytes)) limit 1"
    if not sources or any(database.execute(escaped.format(each)).fetchall() for each in sources):
        raise _refusal("as text", r"quotes and characters outside ASCII would become escapes such as \x22")


def _refusal(use: str, cause: str) -> UsageError:
    return UsageError(
        f"the SQL statement uses bytes {use}",
        cause=cause,
        hint="keys and values are bytes: use decode(value) or decode(redpanda.key) for text, and base64(value) for other data",
        name="INVALID_SQL",
    )


def _nodes(tree: object) -> Iterator[Node]:
    pending = [tree]
    while pending:
        item = pending.pop()
        if isinstance(item, dict):
            yield item
            pending += item.values()
        elif isinstance(item, list):
            pending += item


def _converted(node: Node) -> list[tuple[Node, bool]]:
    """Return the expressions whose bytes this node turns into text, and whether it takes that for a JSON document."""
    found: list[tuple[Node, bool]] = []
    result = _type(node)
    if node.get("type") == "LOGICAL_COPY_TO_FILE" and node["function_name"] == "csv":
        written = _projected(node) or [{"return_type": each} for each in node["expected_types"]]
        found = [(each, False) for each in written]
    elif node.get("type") == "LOGICAL_GET":  # a table function, such as json_each
        arguments = zip(_projected(node), node.get("input_table_types", ()), strict=False)
        found = [(each, True) for each, kind in arguments if _is_json(kind)]
    elif node.get("type") == "OPERATOR_CAST":
        if not _has_bytes(result) and any(each.get("id") == "VARCHAR" for each in _nodes(result)):
            found = [(each, _is_json(result)) for each in _operands(node)]
    elif node.get("expression_class") == "BOUND_FUNCTION" and _is_json(result):
        # A function that takes a JSON field out of a struct converts nothing.
        found = [(each, False) for each in _operands(node) if not any(map(_is_json, _nodes(_type(each))))]
    return [(each, is_json) for each, is_json in found if _has_bytes(_type(each))]


def _projected(operator: Node) -> list[Node]:
    """Return the expressions of an operator's input, if that is a projection."""
    projections = (each for each in operator["children"] if each["type"] == "LOGICAL_PROJECTION")
    return [expression for each in projections for expression in each["expressions"]]


def _origins(operand: Node) -> tuple[str, ...]:
    """Return the columns of a topic that the operand's bytes may come from."""
    for parent in _operands(operand)[:1]:
        fields = [each["first"] for each in (_type(parent).get("type_info") or {}).get("child_types", ())]
        if "timestamp_type" in fields:
            return (_KEYS,) if _type(operand)["id"] == "BLOB" else (_HEADERS,)
    return _ALL


def _operands(expression: Node) -> list[Node]:
    operands: list[Node] = [expression["child"]] if "child" in expression else expression.get("children", [])
    return operands


def _type(expression: Node) -> Node:
    """Return the type of an expression; empty for a constant."""
    found: Node = expression.get("return_type") or expression.get("target_type") or {}
    return found


def _is_json(kind: Node) -> bool:
    return (kind.get("type_info") or {}).get("alias") == "JSON"


def _has_bytes(kind: Node) -> bool:
    return any(each.get("id") == "BLOB" for each in _nodes(kind))
