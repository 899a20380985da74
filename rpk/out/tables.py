"""Views (tables, key-value pairs and text), and their plain layout for pipes, which never wraps or truncates.

Scripts parse this layout, so it matches rpk's since 2021: cells are left-aligned, two spaces apart and at
least six wide including padding, the last cell is unpadded, a missing value is `-`, and lists print as `[0 1
2]`.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence

from rpk.out.escape import one_line

CELL_WIDTH_MIN = 6
PADDING = 2
ADDED, REMOVED, UNCHANGED, FAILED = "+", "-", " ", "!"
"""The markers of diff lines."""


class Column:
    """One column: its header, the key of the row it shows, and whether only `--format wide` has it.

    diff: REMOVED on the column of old values and ADDED on that of new ones make a terminal show the table as a diff.
    blank: an empty cell stays empty instead of showing a dash; only for a last column.
    note: a terminal that is too narrow for the table shows the cell below its row; only for a last column.
    """

    __slots__ = ("blank", "diff", "header", "key", "note", "wide")

    def __init__(
        self,
        header: str,
        key: str,
        *,
        wide: bool = False,
        diff: str = "",
        blank: bool = False,
        note: bool = False,
    ) -> None:
        self.blank = blank
        self.diff = diff
        self.header = header
        self.key = key
        self.note = note
        self.wide = wide

    def text(self, row: Mapping[str, object]) -> str:
        """Return the cell of `row` in this column."""
        value = row.get(self.key)
        return "" if self.blank and not value else cell(value)


REDPANDA_ERROR = Column("ERROR", "error", blank=True)
"""The last column of many of Redpanda's tables, present even when nothing failed."""


def cell(value: object) -> str:
    """Return one value as the text of a cell."""
    if value is None:
        return "-"
    if value is True:
        return "true"
    if value is False:
        return "false"
    if isinstance(value, (list, tuple)):
        return "[" + " ".join(cell(item) for item in value) + "]"
    text = one_line(str(value))
    return text if text else "-"


def align(lines: Sequence[Sequence[str]]) -> Iterable[str]:
    """Yield rows of cells as aligned lines, without newlines."""
    widths: list[int] = []
    for line in lines:
        for at, text in enumerate(line[:-1]):
            width = max(len(text) + PADDING, CELL_WIDTH_MIN)
            if at == len(widths):
                widths.append(width)
            elif width > widths[at]:
                widths[at] = width
    for line in lines:
        padded = [text.ljust(width) for text, width in zip(line[:-1], widths, strict=False)]
        yield "".join(padded) + (line[-1] if line else "")


class Table:
    """A table of rows (mappings), rendered with `columns`.

    sign: returns the diff sign that a terminal shows before a row of a plan. caption: a line above the table.
    indent: the table's indentation below the caption. about: extra columns that identify the table's subject,
    which CSV repeats in every row.
    """

    def __init__(
        self,
        columns: Sequence[Column],
        rows: Iterable[Mapping[str, object]],
        *,
        title: str | None = None,
        sign: Callable[[Mapping[str, object]], str] | None = None,
        caption: str | None = None,
        indent: int = 0,
        about: Mapping[str, object] | None = None,
    ) -> None:
        self.columns = columns
        self.rows = rows
        self.title = title
        self.sign = sign
        self.caption = caption
        self.indent = indent
        self.about = about or {}

    def shown(self, *, wide: bool) -> list[Column]:
        """Return the columns of the text format, or of the wide one."""
        return [column for column in self.columns if wide or not column.wide]

    def lines(self, *, wide: bool = False, headers: bool = True) -> Iterable[str]:
        """Yield the table's lines. The header appears even without rows, unless `headers` is false."""
        columns = self.shown(wide=wide)
        grid = [[column.header for column in columns]] if headers else []
        grid.extend([column.text(row) for column in columns] for row in self.rows)
        if self.caption is not None:
            yield one_line(self.caption)
        for line in align(grid):
            yield " " * self.indent + line


class Pairs:
    """A vertical summary with one `KEY  value` line per pair."""

    def __init__(self, pairs: Sequence[tuple[str, object]], *, title: str | None = None) -> None:
        self.pairs = pairs
        self.title = title

    def lines(self, *, wide: bool = False, headers: bool = True) -> Iterable[str]:
        del wide, headers
        return align([[key, cell(value)] for key, value in self.pairs])


class Text:
    """Lines of plain text, with control characters escaped."""

    def __init__(self, *lines: str, title: str | None = None) -> None:
        self._lines = lines
        self.title = title

    def lines(self, *, wide: bool = False, headers: bool = True) -> Iterable[str]:
        del wide, headers
        return [one_line(line) for line in self._lines]


View = Table | Pairs | Text
