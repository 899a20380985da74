"""Draws views and messages for a terminal: fitted to its width, plans as coloured diffs.

Loaded only when a terminal is written to. Text is never parsed as markup.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence

from rich.style import Style

from rpk.out import grid
from rpk.out.escape import one_line
from rpk.out.tables import (
    ADDED,
    CELL_WIDTH_MIN,
    FAILED,
    PADDING,
    REMOVED,
    UNCHANGED,
    Column,
    Pairs,
    Table,
    View,
    cell,
)
from rpk.out.wrapping import cells, pad, widest_word, wrap, wrap_message

_STYLES = {ADDED: "green", REMOVED: "red", FAILED: "yellow"}
_SIGN_WIDTH = 2


class Screen:
    """A terminal of `width` cells."""

    def __init__(self, width: int, *, colour: bool) -> None:
        self._width = width
        self._colour = colour

    def view(self, view: View, *, wide: bool = False, headers: bool = True) -> Iterator[str]:
        """Yield the lines of a view, with its title."""
        if view.title is not None:
            title = wrap(one_line(view.title), self._width)
            yield from (self._styled(line, "bold") for line in title)
            yield "=" * min(max(map(cells, title)), self._width)
        if isinstance(view, Table):
            yield from self._table(view, view.shown(wide=wide), headers=headers)
        elif isinstance(view, Pairs):
            yield from self._pairs([(one_line(key), cell(value)) for key, value in view.pairs])
        else:
            for line in view.lines():
                yield from self.message(line)

    def message(self, text: str, label: str = "", style: str = "", commands: Sequence[str] = ()) -> list[str]:
        """Wrap already escaped `text`, aligned after a label such as `error:` or at its own indentation."""
        bare = text if label else text.lstrip(" ")
        indent = len(label) + 1 if label else len(text) - len(bare)
        lines = wrap_message(bare, self._width - indent, commands)
        head = [f"{self._styled(label, style)} {lines.pop(0)}"] if label else []
        return head + [" " * max(0, min(indent, self._width - cells(line))) + line for line in lines]

    def _table(self, table: Table, columns: Sequence[Column], *, headers: bool) -> Iterator[str]:
        if table.caption is not None:
            yield from self.message(one_line(table.caption))
        if not columns:
            return
        rows = list(table.rows)
        inner = Screen(self._width - table.indent, colour=self._colour)
        if rows and any(column.diff for column in columns):
            lines = inner._diff(columns, rows, headers=headers)
        else:
            names = [one_line(column.header) for column in columns]
            texts = [[column.text(row) for column in columns] for row in rows]
            signs = [table.sign(row) for row in rows] if table.sign else []
            lines = inner._rows(names, texts, signs, headers=headers, has_notes=columns[-1].note)
        for line in lines:
            yield " " * table.indent + line if line else line

    def _rows(
        self,
        names: grid.Row,
        rows: Sequence[grid.Row],
        signs: Sequence[str],
        *,
        headers: bool,
        has_notes: bool = False,
    ) -> Iterator[str]:
        """Render a table, or one block per row if no table fits. `signs` is empty or has one sign per row."""
        margin = _SIGN_WIDTH if signs else 0
        notes: list[str] = []
        if has_notes and not grid.unwrapped(names, rows, self._width - margin):
            names, rows, notes = names[:-1], [row[:-1] for row in rows], [row[-1] for row in rows]
        fitted = grid.fit(names if headers else [""] * len(names), rows, self._width - margin)
        blocks = Screen(self._width - margin, colour=self._colour and not signs)
        if headers and (fitted or not rows):
            header = fitted.header(names) if fitted else wrap("  ".join(names), self._width)
            yield from (" " * margin + self._styled(line, "bold") for line in header)
        for at, row in enumerate(rows):
            if at and not fitted:
                yield ""
            lines = fitted.row(row) if fitted else blocks._pairs(list(zip(names, row, strict=True)))
            yield from self._signed(signs[at], lines) if signs else lines
            if notes and notes[at]:
                note = grid.indented(notes[at], margin + PADDING, self._width)
                yield from (self._styled(line, "dim") for line in note)

    def _pairs(self, pairs: Sequence[tuple[str, str]]) -> Iterator[str]:
        start = max([CELL_WIDTH_MIN, *(cells(key) + PADDING for key, _ in pairs)])
        value_width = self._width - start
        for key, text in pairs:
            if widest_word(text) > value_width:
                yield self._styled(key, "bold")
                yield from grid.indented(text, PADDING, self._width)
                continue
            first, *rest = wrap(text, value_width)
            yield self._styled(key, "bold") + " " * (start - cells(key)) + first
            yield from (" " * start + line for line in rest)

    def _diff(
        self, columns: Sequence[Column], rows: Sequence[Mapping[str, object]], *, headers: bool
    ) -> Iterator[str]:
        """Yield each row's old and new value on separate lines, as a table if it fits and otherwise under a heading."""
        old, new = (next(each for each in columns if each.diff == sign) for sign in (REMOVED, ADDED))
        first = min(columns.index(old), columns.index(new))
        subject, notes = columns[:first], [each for each in columns[first:] if not each.diff]
        noun = new.header.partition("-")[2]  # REPLICAS of OLD-REPLICAS and NEW-REPLICAS
        value_name = noun if noun and old.header.endswith(noun) else "VALUE"
        names = [*(each.header for each in subject), value_name, *(each.header for each in notes)]
        changes = [_change(row, old.key, new.key) for row in rows]
        lines = [
            [
                *(cell(row.get(each.key)) for each in subject),
                value,
                *(cell(row.get(each.key)) if at == len(change) else "" for each in notes),
            ]
            for row, change in zip(rows, changes, strict=True)
            for at, (_, value) in enumerate(change, 1)
        ]
        if grid.unwrapped(names, lines, self._width - _SIGN_WIDTH):
            yield from self._rows(
                names, lines, [sign for each in changes for sign, _ in each], headers=headers
            )
            return
        inner = Screen(self._width - _SIGN_WIDTH, colour=False)
        for row, change in zip(rows, changes, strict=True):
            heading = "  ".join(cell(row.get(each.key)) for each in subject)
            yield from (self._styled(line, "bold") for line in wrap(heading, self._width))
            for sign, value in change:
                yield from self._signed(sign, wrap(value, self._width - _SIGN_WIDTH))
            note_pairs = [
                (each.header, cell(row[each.key])) for each in notes if row.get(each.key) not in (None, "")
            ]
            yield from (" " * _SIGN_WIDTH + self._styled(line, "dim") for line in inner._pairs(note_pairs))

    def _signed(self, sign: str, lines: Iterable[str]) -> Iterator[str]:
        for at, line in enumerate(lines):
            yield self._styled(pad("" if at else sign, _SIGN_WIDTH) + line, _STYLES.get(sign, ""))

    def _styled(self, text: str, style: str) -> str:
        return Style.parse(style).render(text) if self._colour and style else text


def _change(row: Mapping[str, object], old_key: str, new_key: str) -> list[tuple[str, str]]:
    """Return the signs and values that show one row."""
    old, new = row.get(old_key), row.get(new_key)
    if row.get("error"):
        return [(FAILED, cell(new))]
    if cell(old) == cell(new):
        return [(UNCHANGED, cell(new))]
    return [
        (sign, cell(value)) for sign, value in ((REMOVED, old), (ADDED, new)) if cell(value) != cell(None)
    ]
