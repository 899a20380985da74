"""`--format csv`: flattens a command's output to one table, escaping cells that a spreadsheet would run as formulas."""

import csv
import io
import json
import re
from collections.abc import Callable, Iterable, Mapping, Sequence

from rpk.out.tables import Pairs, Table, View, cell

SECTION = "SECTION"
_FORMULA = re.compile(r"[\t\r\n]|[\s\x00]*[-=+@－＝＋＠]")
_HARMLESS = re.compile(r"-|[-+]?([0-9]+\.?[0-9]*|\.[0-9]+)([eE][-+]?[0-9]+)?")
Sheet = tuple[list[str], list[list[object]]]
"""A header and its rows."""


def sheet(data: object, views: Sequence[View]) -> Sheet:
    """Return the tables and summaries among `views` as one table; without any, the fields of `data`."""
    parts = [view for view in views if isinstance(view, Table | Pairs)]
    # Labels such as "Nodes down (2):" are for people; the JSON fields make a stable header.
    if all(isinstance(part, Pairs) and not all(key.isupper() for key, _ in part.pairs) for part in parts):
        return _of_data(data)
    if len(parts) == 1 and isinstance(table := parts[0], Table) and not table.about:
        rows = [[row.get(column.key) for column in table.columns] for row in table.rows]
        return [column.header for column in table.columns], rows
    names: dict[str, None] = {}
    records: list[dict[str, object]] = []
    subject: dict[str, object] = {}
    for part in parts:
        if isinstance(part, Pairs):
            # The first pair names what the following tables describe, such as the group.
            subject = dict(part.pairs[:1])
            section = {SECTION: part.title or "SUMMARY"} if len(parts) > 1 else {}
            records.append({**section, **dict(part.pairs)})
            names.update(dict.fromkeys(records[-1]))
            continue
        is_alike = all(isinstance(each, Table) and each.about for each in parts)
        shared = {**({} if is_alike else {SECTION: part.title or "ROWS"}), **subject, **part.about}
        names.update(dict.fromkeys([*shared, *(column.header for column in part.columns)]))
        records += [
            {**shared, **{each.header: row.get(each.key) for each in part.columns}} for row in part.rows
        ]
    return list(names), [[record.get(name) for name in names] for record in records]


def text(rows: Iterable[Sequence[object]], on_escape: Callable[[], None] = lambda: None) -> str:
    """Return the rows as RFC 4180 records that end in a line feed. `on_escape` is called for each escaped cell."""
    buffer = io.StringIO()
    # With its default terminator, CRLF, the writer quotes cells that contain either character.
    writer = csv.writer(buffer)
    for row in rows:
        writer.writerow([_field(value, on_escape) for value in row])
        buffer.seek(buffer.tell() - len("\r\n"))
        buffer.write("\n")
    buffer.truncate()
    return buffer.getvalue()


def _of_data(data: object) -> Sheet:
    items = data if isinstance(data, list) else [data]
    records = [item if isinstance(item, Mapping) else {"value": item} for item in items]
    keys = [key for key in dict.fromkeys(key for each in records for key in each) if key != "schema_version"]
    names = [str(key).upper().replace("_", "-") for key in keys]
    return names, [[record.get(key) for key in keys] for record in records]


def _field(value: object, on_escape: Callable[[], None]) -> str:
    if value is None:
        return ""
    if isinstance(value, str):
        content = value
    elif isinstance(value, Mapping) or (
        isinstance(value, list | tuple) and any(isinstance(each, Mapping) for each in value)
    ):
        content = json.dumps(value, ensure_ascii=False, separators=(",", ":"), default=str)
    else:
        content = cell(value)
    if _FORMULA.match(content) and not _HARMLESS.fullmatch(content):
        on_escape()
        return f"'{content}"
    return content
