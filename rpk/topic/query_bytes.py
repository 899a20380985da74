r"""Keeps DuckDB from mistaking keys and values, which are bytes, for text.

DuckDB converts bytes to text or JSON wherever a statement needs it, but not by decoding them: `{"a": 1}` becomes the
string `{\x22a\x22: 1}`, which has no fields and matches no pattern. The types in the statement's plan show each such conversion.
"""

import json
import re
from collections.abc import Iterator
from typing import Any

from rpk.out.errors import UsageError
from rpk.topic.query_plan import Columns, Node, Planner
from rpk.topic.query_text import Statement, quoted

FIELD_OPERATOR = """create temp macro "->>"
    (document blob, path) as system.main."->>"(decode(document), path),
    (document, path) as system.main."->>"(document, path)"""
"""Makes `->>` decode bytes. DuckDB does not allow the same for `->`."""
_VALUES, _KEYS, _HEADERS = "value", "redpanda.key", "unnest(redpanda.headers).value"
_ALL = (_VALUES, _KEYS, _HEADERS)
_BYTES_COLUMNS = """select database_name, schema_name, table_name, column_name, data_type
    from duckdb_columns() semi join duckdb_tables() using (database_name, schema_name, table_name)
    where contains(data_type, 'BLOB')"""
_EXTRACTS = ("struct_extract", "struct_extract_at", "map_extract_value")


def refuse_escaped_bytes(database: Any, sql: str) -> None:  # noqa: ANN401 - DuckDB's connection
    """Raise UsageError if the statement would use escaped bytes in place of their text. Raises duckdb.Error.

    The bytes of tables and files may be converted if none of them needs an escape.
    """
    (syntax,) = database.execute("select json_serialize_sql($1::varchar)", [sql]).fetchone()
    if any(node.get("show_type") == "SUMMARY" for node in _nodes(json.loads(syntax))):
        return  # SUMMARIZE shows the extremes of every column as text
    planner = Planner(database)
    plans = planner.plans(sql)
    if plans is None:
        _refuse_unchecked(database, sql, planner)
        return
    origins: set[str] = set()
    for node in _nodes(plans):
        for operand, is_json in _converted(node):
            if is_json and _type(operand)["id"] == "BLOB":
                raise _refusal("as JSON", "they would be one JSON string, without fields")
            origins.update(_origins(operand))
    if not origins:
        return
    tables = planner.files.copy()
    for *name, column, kind in database.execute(_BYTES_COLUMNS).fetchall():
        tables.setdefault(".".join(map(quoted, name)), {})[column] = kind
    sources = [
        f"select {each} as bytes from {table}"
        for table, columns in tables.items()
        for each in _bytes_of(columns, origins)
    ]
    escaped = r"select 1 from ({}) where contains(bytes::varchar, '\x') limit 1"
    if (
        not sources
        or (_VALUES in origins and any(map(_makes_bytes, _nodes(plans))))
        or any(database.execute(escaped.format(each)).fetchall() for each in sources)
    ):
        raise _refusal("as text", r"quotes and characters outside ASCII would become escapes such as \x22")


def _bytes_of(columns: Columns, origins: set[str]) -> Iterator[str]:
    """Yield an expression for each of the origins that a table has. All bytes outside `redpanda` count as values."""
    for name, kind in columns.items():
        if name == "redpanda" and "timestamp_type" in kind:
            yield from sorted(origins - {_VALUES})
        elif "BLOB" in kind and _VALUES in origins:
            yield quoted(name)


def _refuse_unchecked(database: Any, sql: str, planner: Planner) -> None:  # noqa: ANN401 - DuckDB's connection
    """Raise UsageError if a statement without a plan may read a table that has bytes."""
    names = {row[2] for row in database.execute(_BYTES_COLUMNS).fetchall()}
    if names:
        views = database.execute("select view_name from duckdb_views() where not internal").fetchall()
        names |= planner.macros() | {name for (name,) in views}
    if any(re.search(rf"(?<!\w){re.escape(name)}(?!\w)", sql, re.IGNORECASE) for name in names):
        if Statement(sql).word(0) not in ("prepare", "explain"):
            database.execute(f"explain {sql}")  # an invalid statement gets its own error
        raise UsageError(
            "cannot check whether the SQL statement uses bytes as text",
            cause="DuckDB does not give the types of every statement, such as one with a macro or query() that reads a file",
            hint="store that part first: create table part as from 'FILE'; select … from part",
            name="INVALID_SQL",
        )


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
        if _count(result, "VARCHAR"):
            kept = _count(result, "BLOB")
            found = [
                (each, _is_json(result)) for each in _operands(node) if _count(_type(each), "BLOB") > kept
            ]
    elif (
        node.get("expression_class") == "BOUND_FUNCTION"
        and _is_json(result)
        and _function(node) not in _EXTRACTS
    ):
        found = [(each, False) for each in _operands(node)]
    return [(each, is_json) for each, is_json in found if _has_bytes(_type(each))]


def _projected(operator: Node) -> list[Node]:
    """Return the expressions of an operator's input, if that is a projection."""
    projections = (each for each in operator["children"] if each["type"] == "LOGICAL_PROJECTION")
    return [expression for each in projections for expression in each["expressions"]]


def _origins(operand: Node) -> tuple[str, ...]:
    """Return the columns of a topic that the operand's bytes may come from."""
    if _function(operand) in _EXTRACTS:
        parent = _operands(operand)[0]
        fields = [each["first"] for each in (_type(parent).get("type_info") or {}).get("child_types", ())]
        if "timestamp_type" in fields:
            return (_KEYS,) if _type(operand)["id"] == "BLOB" else (_HEADERS,)
    return _ALL


def _makes_bytes(node: Node) -> bool:
    """Return whether the node is a function such as from_base64, whose bytes no table holds."""
    return (
        node.get("expression_class") == "BOUND_FUNCTION"
        and node.get("type") != "OPERATOR_CAST"
        and _type(node)["id"] == "BLOB"
        and not any(_has_bytes(_type(each)) for each in _operands(node))
    )


def _function(expression: Node) -> str | None:
    name: str | None = expression["qname"]["path"][-1] if "qname" in expression else expression.get("name")
    return name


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
    return _count(kind, "BLOB") > 0


def _count(kind: Node, name: str) -> int:
    """Return how often a type occurs in another."""
    return sum(each.get("id") == name for each in _nodes(kind))
