"""Files of rows given on the command line: columns of text, or a list in JSON or YAML.

`.json`, `.yaml`, `.yml`: a list of objects with the columns as keys. Any other file: columns between spaces, tabs, commas or
semicolons, quoted as in CSV, under an optional header row that names them. Empty rows and lines starting with `//` or `#` are
skipped.
"""

import csv
import re
from collections.abc import Iterable, Iterator, Sequence

from rpk.config import yaml_file
from rpk.config.scalars import as_int, as_text
from rpk.out.errors import UsageError
from rpk.system import files

TopicPartition = tuple[str, int]
Layout = Sequence[str]
NUMBER_MAX = 2**63 - 1
SEPARATORS = ";,\t"
_CURRENT_OFFSET = re.compile(r"current[-_. ]offset")
_NO_COMMIT = ("", "-", "-1")


class Row(dict[str, str]):
    """One row's cells by column name. `where` is its file and line, for error messages."""

    def __init__(self, where: str, cells: Iterable[tuple[str, str]]) -> None:
        super().__init__(cells)
        self.where = where

    def number(self, column: str) -> int:
        """Return a cell as a non-negative integer, accepting `5.0` as data frames write it. Raises UsageError
        otherwise.
        """
        text = self[column].removesuffix(".0")
        value = int(text) if text.isascii() and text.isdecimal() and len(text) < 40 else as_int(text)
        if value is None or not 0 <= value <= NUMBER_MAX:
            raise UsageError(
                f"{self.where}: {column} {self[column]!r} is not a number",
                hint="use a non-negative integer without thousands separators or an exponent",
            )
        return value


def read(path: str, *layouts: Layout, commits: bool = False) -> list[Row]:
    """Read the rows of `path`, each in one of the `layouts` (column names). Raises a UsageError that names the line.

    commits: also accept the table of `rpk group describe`, and skip its rows without a committed offset.
    """
    text = files.read_required(path)
    is_listed = path.lower().endswith((".json", ".yaml", ".yml"))
    rows = list(_listed(path, text, layouts) if is_listed else _columns(path, text, layouts, commits=commits))
    if not rows:
        raise UsageError(f"{path} has no rows", hint=f"each row must be {_named(layouts)}")
    return rows


def partition_offsets(
    path: str, *, topic: str | None = None, commits: bool = False
) -> dict[TopicPartition, int]:
    """Read rows of topic, partition and offset. With a default `topic`, the first column is optional."""
    layouts: list[tuple[str, ...]] = [("topic", "partition", "offset")]
    if topic is not None:
        layouts.append(("partition", "offset"))
    offsets: dict[TopicPartition, int] = {}
    for row in read(path, *layouts, commits=commits):
        key, offset = (row.get("topic") or topic or "", row.number("partition")), row.number("offset")
        if offsets.setdefault(key, offset) != offset:
            raise UsageError(
                f"{row.where}: {key[0]}/{key[1]} has two offsets, {offsets[key]} and {offset}",
                hint="keep one row for each partition",
            )
    return offsets


def _columns(path: str, text: str, layouts: Sequence[Layout], *, commits: bool) -> Iterator[Row]:
    is_described = False
    by_count = {len(layout): layout for layout in layouts}
    header: list[str] = []
    separator = ""
    for number, line in enumerate(text.split("\n"), 1):
        where = f"{path}:{number}"
        if line.lstrip().startswith(("//", "#")) or line.strip() in ("sep=,", "sep=;"):  # Excel's hint
            continue
        cells = _cells_under_header(line, separator, len(header)) or _cells(line, where)
        while cells and not cells[-1] and len(cells) > len(header):
            cells.pop()
        if not any(cells):
            continue
        files.require_unicode(line, path, first_line=number)
        names = [cell.lower() for cell in cells]
        is_renamed = commits and "offset" not in names
        if is_renamed:
            names = ["offset" if _CURRENT_OFFSET.fullmatch(name) else name for name in names]
        if named := _layout_of(names, layouts):
            is_described = is_renamed
            header, by_count = names, {len(names): named}
            separator = next((each for each in SEPARATORS if _cells_under_header(line, each, len(cells))), "")
            continue
        if len(cells) not in by_count:
            raise UsageError(
                f"{where}: {len(cells)} columns",
                hint=f"the header has {len(header)}"
                if header
                else f"each row must be {_named(layouts)}, and a header must use these names; start a title or comment with #",
            )
        layout = by_count[len(cells)]
        row = Row(where, ((name, cells[(header or layout).index(name)]) for name in layout))
        if is_described and row["offset"] in _NO_COMMIT:
            continue
        if empty := [name for name, cell in row.items() if not cell]:
            raise UsageError(f"{where}: {empty[0]} is empty", hint=f"each row must be {_named(layouts)}")
        yield row


def _layout_of(names: Sequence[str], layouts: Sequence[Layout]) -> Layout | None:
    """Return the layout that a header row names, or None.

    Extra columns are allowed only with the first layout. With a shorter one, an extra column may be the
    omitted column under another name.
    """
    if all(names.count(name) == 1 for name in layouts[0]):
        return layouts[0]
    return next((layout for layout in layouts if sorted(layout) == sorted(names)), None)


def _cells_under_header(line: str, separator: str, width: int) -> list[str]:
    """Split a line at the header's separator only. Return no cells unless the result has the header's width."""
    if not separator:
        return []
    try:
        cells = _split(line, separator)
    except csv.Error:
        return []
    return cells if len(cells) >= width and not any(cells[width:]) else []


def _cells(line: str, where: str) -> list[str]:
    """Return the cells of a line, by the separator that it appears to use. The comma of `orders 0 1,000` separates nothing."""
    words = line.split()
    if len(words) > 1 and '"' not in line and _ends_in_a_number(words):
        return words
    separator = next((each for each in SEPARATORS if each in line.strip()), " ")
    try:
        return _split(line, separator)
    except csv.Error as error:
        raise UsageError(
            f"{where}: cannot split the row into columns", cause=str(error), hint="check the quoting"
        ) from error


def _split(line: str, separator: str) -> list[str]:
    reader = csv.reader([line.strip(" ")], delimiter=separator, skipinitialspace=True, strict=True)
    return [cell.strip() for cell in next(reader, [])]


def _ends_in_a_number(words: Sequence[str]) -> bool:
    """Return whether `words` look like a whitespace-separated row that ends in a number."""
    return words[-1][0].isdecimal() and not any({word[0], word[-1]} & {",", ";"} for word in words)


def _listed(path: str, text: str, layouts: Sequence[Layout]) -> Iterator[Row]:
    items = yaml_file.parse(text, path)  # JSON is YAML
    if not isinstance(items, list):
        raise UsageError(f"{path} is not a list", hint=f"expected a list of objects with {_named(layouts)}")
    for at, (item, line) in enumerate(zip(items, yaml_file.item_lines(text), strict=True), 1):
        layout = _layout_of(list(item), layouts) if isinstance(item, dict) else None
        if layout is None or any(item[name] is None for name in layout):
            raise UsageError(f"{path}:{line}: item {at} is not an object with {_named(layouts)}")
        yield Row(f"{path}:{line}", ((name, as_text(item[name])) for name in layout))


def _named(layouts: Sequence[Layout]) -> str:
    return " or ".join(", ".join(layout) for layout in layouts)
