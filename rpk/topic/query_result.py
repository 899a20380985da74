"""Prints the result of `rpk topic query`. Only text tables, whose columns are aligned, are held in memory."""

from __future__ import annotations

import math
from collections.abc import Iterator
from itertools import chain
from typing import Any

from rpk.config.run import Run
from rpk.out.tables import Column, Table

FETCH_ROWS = 512
Rows = list[dict[str, object]]
_BASE64_NOTE = "bytes that are not UTF-8 are printed as base64; select base64(COLUMN) to encode every row"


def print_result(run: Run, connection: Any) -> None:  # noqa: ANN401 - DuckDB's connection
    """Print the connection's pending result. Raises duckdb.Error, possibly after some rows."""
    out, names = run.out, _unique_names(connection.description or ())
    notes: set[str] = set()

    def fetch() -> Rows:
        rows = connection.fetchmany(FETCH_ROWS)
        return [{name: _plain(each, notes) for name, each in zip(names, row, strict=True)} for row in rows]

    def table(rows: Rows) -> Table:
        columns = [Column(name if out.structured else name.upper(), name) for name in names]
        return Table(columns, ({name: _cell(value) for name, value in row.items()} for row in rows))

    chunks: Iterator[Rows] = iter(fetch, [])
    with run.waiting("the result"):
        first = fetch() if out.structured else list(chain.from_iterable(chunks))
    out.stream(chain([first], chunks), table)
    for note in sorted(notes):
        out.warning(note)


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


def _plain(value: object, notes: set[str]) -> object:
    """Convert a DuckDB value to a JSON value, adding to `notes` if that changes its bytes."""
    if isinstance(value, float) and not math.isfinite(value):
        return "NaN" if math.isnan(value) else "Infinity" if value > 0 else "-Infinity"
    if value is None or isinstance(value, (bool, int, float, str)):
        return value
    if isinstance(value, bytes):
        try:
            return value.decode()
        except UnicodeDecodeError:
            from base64 import b64encode

            notes.add(_BASE64_NOTE)
            return b64encode(value).decode()
    if isinstance(value, dict):
        return {str(name): _plain(each, notes) for name, each in value.items()}
    if isinstance(value, (list, tuple)):
        return [_plain(each, notes) for each in value]
    isoformat = getattr(value, "isoformat", None)
    return str(value) if isoformat is None else isoformat()


def _cell(value: object) -> object:
    if not isinstance(value, (dict, list)):
        return value
    import json

    return json.dumps(value, ensure_ascii=False)
