"""Gets the plan of a statement, with the type of each expression.

DuckDB serializes no plan that reads a file, has a PIVOT without IN, or is prepared. Such a statement is rewritten to
one with the same types, which is planned and never run.
"""

import json
from contextlib import suppress
from pathlib import PurePath
from typing import Any

from rpk.topic.query_text import Statement, quoted

Node = dict[str, Any]
"""An operator, an expression or a type in DuckDB's serialized plan."""
Columns = dict[str, str]
"""Types by name."""

_NOT_SERIALIZED = ("not implemented", "invalid input")
"""The error types of valid statements. Invalid ones can have them too."""
_RUN_SQL = ("query", "query_table", "json_execute_serialized_sql")
_VIRTUAL_COLUMNS = {"filename": "VARCHAR", "file_index": "UBIGINT", "file_row_number": "BIGINT"}


class Planner:
    """Plans one statement."""

    def __init__(self, database: Any) -> None:  # noqa: ANN401 - DuckDB's connection
        self._database = database
        self.files: dict[str, Columns] = {}
        """The SQL of each table that was left out of the plans, and its columns."""

    def plans(self, sql: str) -> list[Node] | None:
        """Return the plans of the statement and of the views left out of it, or None if there are none to be had.

        The list is empty if the statement is invalid or evaluates no query. Raises duckdb.Error.
        """
        statement = Statement(sql)
        first = statement.word(0)
        is_secret = first == "create" and "secret" in map(statement.word, range(5))
        if first == "execute" or (first == "copy" and statement.after("from")):
            return []
        if first in ("prepare", "explain"):
            body = statement.after("as" if first == "prepare" else "analyze")
            return [] if body is None else self.plans(body.text())
        plan = self._serialize(sql)
        if is_secret or not _is_withheld(plan):
            return [] if plan["error"] else [plan]
        if pivots := list(statement.open_pivots()):
            statement = self._close_pivots(statement, pivots)
        return self._without_files(Statement(_without_parameters(statement)))

    def _serialize(self, sql: str) -> Node:
        plan: Node = json.loads(self._rows("select json_serialize_plan($1::varchar)", sql)[0][0])
        return plan

    def _rows(self, sql: str, *parameters: object) -> list[Any]:
        rows: list[Any] = self._database.execute(sql, parameters).fetchall()
        return rows

    def _close_pivots(self, statement: Statement, pivots: list[tuple[range, range]]) -> Statement:
        """Give each PIVOT its IN. DuckDB casts the values to text and stores them in an enum, even for EXPLAIN."""
        enums = "select type_name from duckdb_types() where database_name = 'temp' and not internal order by type_oid"
        known = self._rows(enums)
        self._rows(f"explain {statement.text()}")
        created = [row[0] for row in self._rows(enums) if row not in known]
        lists = [
            (range(on.start, values.stop), f"(({statement.text(on)})::varchar) in {quoted(name)}")
            for (on, values), name in zip(pivots, created, strict=False)
        ]
        return Statement(statement.text(replacements=lists))

    def _without_files(self, statement: Statement) -> list[Node] | None:
        """Plan the statement with a row of nulls for each table that DuckDB cannot serialize."""
        import duckdb

        plans: list[Node] = []
        replacements: list[tuple[range, str]] = []
        views = dict(self._rows("select lower(view_name), sql from duckdb_views() where not internal"))
        mentioned = {each.word for each in statement.tokens}
        for span in statement.tables():
            table = statement.text(span)
            words = [each.word for each in statement.tokens[span.start : span.stop]]
            name = words[words.index("(") - 1 if "(" in words else -1].strip("\"'")
            if not _is_withheld(self._serialize(f"from {table}")):
                continue
            if name in _RUN_SQL or name in self.macros():
                return None
            columns = {row[0]: row[1] for row in self._rows(f"describe from {table}")}
            if name in views and (body := Statement(views[name]).after("as")):
                if (inner := self.plans(body.text())) is None:
                    return None
                plans += inner
            else:
                self.files[table] = dict(columns)
                columns |= {
                    each: kind
                    for each, kind in _VIRTUAL_COLUMNS.items()
                    if each in mentioned and each not in columns
                }
                name = PurePath(name).name.partition(".")[0] or name
            row = ", ".join(f"null::{kind} as {quoted(each)}" for each, kind in columns.items())
            stand_in = f"(select {row})"
            with suppress(duckdb.ParserException):  # if it has an alias already
                named = f"{stand_in} as {quoted(name)}"
                self._database.extract_statements(statement.text(replacements=[(span, named)]))
                stand_in = named
            replacements.append((span, stand_in))
        plan = self._serialize(statement.text(replacements=replacements))
        return None if plan["error"] else [*plans, plan]

    def macros(self) -> set[str]:
        """Return the names of the user's macros, in lower case."""
        rows = self._rows("select lower(function_name) from duckdb_functions() where not internal")
        return {name for (name,) in rows if name != "->>"}


def _is_withheld(plan: Node) -> bool:
    return plan.get("error_type") in _NOT_SERIALIZED


def _without_parameters(statement: Statement) -> str:
    sizes = {"?": 1, "$": 2}
    nulls = [
        (range(at, at + sizes[token.word]), "null")
        for at, token in enumerate(statement.tokens)
        if token.word in sizes
    ]
    return statement.text(replacements=nulls)
