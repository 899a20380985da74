"""The diff between a record and its edited copy."""

import difflib

from rpk.client.records.producer import OutgoingRecord
from rpk.console.records.fields import Decoder, as_text, indented

COMPARED_LINES_MAX = 2000
"""Bounds the changed region of a field, because the cost of a comparison is at least quadratic."""
SHOWN_LINES_MAX = 200
LINE_CHARS_MAX = 2000
_CONTEXT_LINES = 3
_HEX_LINE_BYTES = 16


def edit_diff(
    old: OutgoingRecord, new: OutgoingRecord, old_decoder: Decoder, new_decoder: Decoder
) -> list[str]:
    """Return unified diff lines for the key, value and headers that differ. Each hunk is titled with its part."""
    lines = []
    for side in ("key", "value"):
        if old[side] != new[side]:
            before, after = _display_lines(old, side, old_decoder), _display_lines(new, side, new_decoder)
            if before == after:  # only the whitespace or the encoding differs
                before, after = _hex_lines(old[side]), _hex_lines(new[side])
            lines += _hunks(side, before, after)
    return lines + _hunks("headers", _header_lines(old), _header_lines(new))


def _display_lines(record: OutgoingRecord, side: str, decoder: Decoder) -> list[str]:
    if record[side] is None:
        return ["(null)"]
    text = as_text(decoder.field(record[side], record["headers"], side).shown)
    return _hex_lines(record[side]) if text is None else (indented(text) or text).split("\n")


def _hex_lines(data: bytes | None) -> list[str]:
    if data is None:
        return []
    return [data[at : at + _HEX_LINE_BYTES].hex(" ") for at in range(0, len(data), _HEX_LINE_BYTES)]


def _header_lines(record: OutgoingRecord) -> list[str]:
    def shown(data: bytes | None) -> str:
        if data is None:
            return "(null)"
        text = as_text(data)
        return data.hex(" ") if text is None else repr(text)

    return [
        f"{name if name.isprintable() else repr(name)}: {shown(data)}" for name, data in record["headers"]
    ]


def _common_prefix(before: list[str], after: list[str]) -> int:
    differences = (at for at, (old, new) in enumerate(zip(before, after, strict=False)) if old != new)
    return next(differences, min(len(before), len(after)))


def _hunks(title: str, before: list[str], after: list[str]) -> list[str]:
    start = max(0, _common_prefix(before, after) - _CONTEXT_LINES)
    before, after = before[start:], after[start:]
    end = max(0, _common_prefix(before[::-1], after[::-1]) - _CONTEXT_LINES)
    before, after = before[: len(before) - end], after[: len(after) - end]
    if max(len(before), len(after)) > COMPARED_LINES_MAX:
        return [f"@@ {title}: the changes span too many lines to compare @@"]
    diff = list(difflib.unified_diff(before, after, n=_CONTEXT_LINES, lineterm=""))[2:]
    lines = [
        f"@@ {title} @@" if line.startswith("@@") else _shortened(line) for line in diff[:SHOWN_LINES_MAX]
    ]
    omitted = len(diff) - len(lines)
    return [*lines, f"@@ {omitted:,} more lines are not shown @@"] if omitted else lines


def _shortened(line: str) -> str:
    return line if len(line) <= LINE_CHARS_MAX else f"{line[:LINE_CHARS_MAX]}…"
