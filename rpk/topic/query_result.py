"""Prints the result of `rpk topic query`. Only text tables, whose columns are aligned, are held in memory."""

import math
from collections.abc import Iterator
from itertools import chain
from typing import Any

from rpk.config.run import Run
from rpk.out.errors import OperationFailed
from rpk.out.tables import Column, Table

FETCH_ROWS = 512
Rows = list[dict[str, object]]


def print_result(run: Run, connection: Any) -> None:  # noqa: ANN401 - DuckDB's connection
    """Print the connection's pending result. Raises duckdb.Error and OperationFailed, possibly after some rows."""
    out, names = run.out, _unique_names(connection.description or ())
    can_mark = out.format != "csv"

    def fetch() -> Rows:
        rows = connection.fetchmany(FETCH_ROWS)
        return [
            {name: _plain(each, name, can_mark=can_mark) for name, each in zip(names, row, strict=True)}
            for row in rows
        ]

    def table(rows: Rows) -> Table:
        columns = [Column(name if out.structured else name.upper(), name) for name in names]
        return Table(columns, ({name: _cell(value) for name, value in row.items()} for row in rows))

    chunks: Iterator[Rows] = iter(fetch, [])
    with run.waiting("the result"):
        first = fetch() if out.structured else list(chain.from_iterable(chunks))
    out.stream(chain([first], chunks), table)


def _unique_names(description: list[tuple[Any, ...]] | tuple[()]) -> list[str]:
    names: list[str] = []
    for name, *_ in description:
        count = 1
        unique = name
        while unique in names:
            count += 1
            unique = f"{name}_{count}"
        names.append(unique)
    return names


def _plain(value: object, column: str, *, can_mark: bool) -> object:
    """Convert a DuckDB value to a JSON value. Bytes that are not text become {"base64": …}.

    Raises OperationFailed for such bytes unless `can_mark`: where every value is a string, the mark could be text too.
    """
    if isinstance(value, float) and not math.isfinite(value):
        return "NaN" if math.isnan(value) else "Infinity" if value > 0 else "-Infinity"
    if value is None or isinstance(value, (bool, int, float, str)):
        return value
    if isinstance(value, bytes):
        try:
            return value.decode()
        except UnicodeDecodeError:
            if not can_mark:
                raise OperationFailed(
                    f"column {column} has bytes that are not UTF-8 text",
                    hint="select them with base64() or hex(), as in base64(value)",
                ) from None
            from base64 import b64encode

            return {"base64": b64encode(value).decode()}
    if isinstance(value, dict):
        return {
            str(_plain(name, column, can_mark=False) if isinstance(name, bytes) else name): _plain(
                each, column, can_mark=can_mark
            )
            for name, each in value.items()
        }
    if isinstance(value, (list, tuple)):
        return [_plain(each, column, can_mark=can_mark) for each in value]
    isoformat = getattr(value, "isoformat", None)
    return str(value) if isoformat is None else isoformat()


def _cell(value: object) -> object:
    if not isinstance(value, (dict, list)):
        return value
    import json

    return json.dumps(value, ensure_ascii=False)
