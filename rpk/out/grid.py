"""Fits a grid of cells to a terminal without cutting a cell or breaking a word.

rich measures the cells. Its `Table` is not used: it folds or cuts a word that is wider than its column, and is too
slow for tens of thousands of rows.
"""

import re
from collections.abc import Iterator, Sequence
from itertools import accumulate, count, product, zip_longest

from rpk.out.tables import CELL_WIDTH_MIN, PADDING
from rpk.out.wrapping import cells, pad, widest_word, wrap, wrap_list

WRAPPED_WIDTH_MIN = 20
"""The minimum width of a column of wrapped sentences."""
FITTING_FRACTION = 0.8
"""The fraction of a column's cells that must fit its width. A wider cell pushes the rest of its row to the
next line.
"""
Row = Sequence[str]


class Grid:
    """A table layout with fixed column widths, for a terminal of `width` cells."""

    def __init__(self, widths: Sequence[int], width: int) -> None:
        self._widths = widths
        self._starts = [0, *accumulate(each + PADDING for each in widths)]
        self._width = width

    def header(self, names: Row) -> list[str]:
        """Return the header; a name that is wider than its column is stacked at its hyphens."""
        stacks = [
            [name] if cells(name) <= width else _stack(name, width)
            for name, width in zip(names, self._widths, strict=True)
        ]
        return [self._line(line) for line in zip_longest(*map(reversed, stacks), fillvalue="")][::-1]

    def row(self, row: Row) -> list[str]:
        """Return the lines of one row."""
        if all(cells(text) <= width for text, width in zip(row, self._widths, strict=True)):
            return [self._line(row)]
        return [line for line in self._wrapped(row) if line]

    def _wrapped(self, row: Row) -> Iterator[str]:
        wrapped_cells: list[list[str]] = []
        for at, (text, width) in enumerate(zip(row, self._widths, strict=True)):
            needed, remaining_width = widest_word(text), self._width - self._starts[at]
            if needed <= width:
                wrapped_cells.append(wrap(text, width))
                continue
            if needed <= remaining_width or not at:
                yield from map(
                    self._line, zip_longest(*wrapped_cells, wrap(text, remaining_width), fillvalue="")
                )
            else:
                yield from map(self._line, zip_longest(*wrapped_cells, fillvalue=""))
                yield from indented(text, PADDING, self._width)
            wrapped_cells = [[] for _ in range(at + 1)]
        yield from map(self._line, zip_longest(*wrapped_cells, fillvalue=""))

    def _line(self, row: Row) -> str:
        return (" " * PADDING).join(map(pad, row, self._widths, strict=False)).rstrip(" ")


def unwrapped(names: Row, rows: Sequence[Row], width: int) -> Grid | None:
    """Return the grid with one line for each row, if that fits."""
    widths = _padded([max(map(cells, column)) for column in zip(names, *rows, strict=True)])
    return Grid(widths, width) if _total(widths) <= width else None


def fit(names: Row, rows: Sequence[Row], width: int) -> Grid | None:
    """Return the grid that fits with the least wrapping; None if the words of most rows do not fit side by side."""
    if grid := unwrapped(names, rows, width):
        return grid
    columns = list(zip(*rows, strict=True)) or [("",)] * len(names)
    min_widths = [sorted(map(_min_width, column)) for column in columns]
    one_line_headers = [cells(name) for name in names]
    stacked = [max(map(cells, _stack(name, 1))) for name in names]
    two_line_headers = [next(at for at in count(1) if len(_stack(name, at)) <= 2) for name in names]
    two_line_headers = list(map(max, two_line_headers, stacked, strict=False))
    for share, headers in product((1.0, FITTING_FRACTION), (one_line_headers, two_line_headers, stacked)):
        widths = _padded(
            [
                max(need[int(share * (len(need) - 1))], header)
                for need, header in zip(min_widths, headers, strict=True)
            ]
        )
        if _total(widths) <= width:
            _widen(widths, [need[-1] for need in min_widths], width)
            _widen(widths, one_line_headers, width)
            sentences = [max((cells(text) for text in each if " " in text), default=0) for each in columns]
            _widen(widths, sentences, width, partly=True)
            return Grid(widths, width)
    return None


def indented(text: str, indent: int, width: int) -> list[str]:
    """Wrap and indent `text`, reducing the indentation of lines that would not fit."""
    lines = [part for line in wrap(text, width - indent) for part in wrap_list(line, width, width - indent)]
    return [" " * max(0, min(indent, width - cells(line))) + line for line in lines]


def _widen(widths: list[int], desired: Sequence[int], width: int, *, partly: bool = False) -> None:
    """Distribute spare width to the columns that need the least. With `partly`, share it even if it is not enough."""
    deficits = sorted((each - widths[at], at) for at, each in enumerate(desired) if each > widths[at])
    for served, (deficit, at) in enumerate(deficits):
        spare = width - _total(widths)
        if partly:
            widths[at] += min(deficit, spare // (len(deficits) - served))
        elif deficit <= spare:
            widths[at] += deficit


def _min_width(text: str) -> int:
    return max(widest_word(text), min(cells(text), WRAPPED_WIDTH_MIN))


def _stack(name: str, width: int) -> list[str]:
    lines: list[str] = []
    for part in re.findall(r"[^- ]+[- ]*|[- ]+", name):
        if lines and cells(lines[-1] + part) <= width:
            lines[-1] += part
        else:
            lines.append(part)
    return lines or [""]


def _padded(widths: Sequence[int]) -> list[int]:
    return [*(max(each, CELL_WIDTH_MIN - PADDING) for each in widths[:-1]), *widths[-1:]]


def _total(widths: Sequence[int]) -> int:
    return sum(widths) + PADDING * (len(widths) - 1)
