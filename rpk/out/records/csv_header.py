"""Tells a CSV header from a row of data."""

import re

_VALUE = re.compile(
    r"(?P<date>(\d{4}[-/]\d\d?[-/]\d\d?|\d\d?[-/.]\d\d?[-/.]\d{2,4})([T ]\d\d?:\d\d.*)?)"
    r"|(?P<number>[-+]?[$€£]?\d[\d.,]*(e[-+]?\d+)?)"
    r"|(?P<uuid>[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12})"
    r"|(?P<email>[\w.+-]+@[\w-]+\.[\w.-]+)"
    r"|(?P<boolean>true|false)",
    re.IGNORECASE,
)
_YEAR = re.compile(r"(1[89]|2[01])\d\d")


def name_like_data(names: list[str], row: list[str]) -> str | None:
    """Return a name that is the same kind of value as the cell below it. `row` is the next row, or the header
    itself if there is none.

    Wide tables have years, dates or sequence numbers as names, above values of another kind or after a label.
    """
    numbers = [name for name in names if _kind(name) == "number"]
    is_labelled = _kind(names[0]) is None
    is_numbered = len(numbers) > 1 and any(
        numbers == [str(start + at) for at in range(len(numbers))]
        for start in ((0, 1) if is_labelled else (0,))
    )
    for name, cell in zip(names, map(str.strip, row), strict=False):
        if _YEAR.fullmatch(name) and (is_labelled or not _YEAR.fullmatch(cell)):
            continue
        kind = _kind(name)
        if kind is not None and kind == _kind(cell) and not (is_numbered and kind == "number"):
            return name
    return None


def _kind(text: str) -> str | None:
    match = _VALUE.fullmatch(text)
    return match.lastgroup if match else None


def in_order_of(cells: list[str], names: list[str]) -> list[str] | None:
    """Return the `names` in the order of `cells`, if those spell them apart from case, spaces and punctuation."""
    spellings = {_letters(name): name for name in names}
    found = [cell if cell in names else spellings.get(_letters(cell), cell) for cell in cells]
    return found if sorted(found) == sorted(names) else None


def has_same_names(names: list[str], cells: list[str]) -> bool:
    """Return whether `cells` are the `names` in any order and case."""
    return sorted(map(str.casefold, names)) == sorted(map(str.casefold, cells))


def resembles(names: list[str], cells: list[str]) -> bool:
    """Return whether `cells` hold more of the `names` than of values, such as numbers and dates. Years are neither."""
    shared = set(map(_letters, names)).intersection(map(_letters, cells)) - {""}
    others = (cell for cell in cells if _letters(cell) not in shared and not _YEAR.fullmatch(cell))
    return len(shared) > sum(_kind(cell) is not None for cell in others)


def _letters(text: str) -> str:
    return "".join(filter(str.isalnum, text.casefold())) or text
