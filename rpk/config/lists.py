"""Parsing of lists on the command line. A line break separates items, as in `"$(cat topics.txt)"`."""

import io
from collections.abc import Iterable


def comma_separated(values: Iterable[str] | None) -> list[str]:
    """Split each value at commas and line breaks. As in CSV, an item in double quotes may contain both."""
    return [item for value in values or () for row in _rows(value) for part in row if (item := part.strip())]


def line_separated(values: Iterable[str]) -> list[str]:
    """Split each value that has line breaks, except at those in double quotes.

    A blank value is kept, because a list without items often means everything.
    """
    items: list[str] = []
    for value in values:
        # No argument can contain NUL, so each row has at most one field.
        rows = _rows(value, "\0") if "\n" in value else ()
        items += [item for row in rows for part in row if (item := part.strip())] or [value]
    return items


def _rows(value: str, delimiter: str = ",") -> Iterable[list[str]]:
    # cat passes on the byte order mark of a file.
    lines = io.StringIO(value.removeprefix("\ufeff"), newline="")
    if '"' not in value:
        return (line.split(delimiter) for line in lines)
    import csv

    # A reader for each value, so that an open quote cannot swallow the next one.
    return csv.reader(lines, delimiter=delimiter, skipinitialspace=True)
