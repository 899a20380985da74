"""Finds the end of a JSON value in a byte stream, and strips its whitespace without re-encoding it."""

import json
import re
from array import array
from itertools import accumulate

SPACE = b" \t\r\n"
BLOCK_BYTES = 16 << 10
_SPACES = re.compile(rb"[ \t\r\n]*")
_STRUCTURE = re.compile(rb'["\\{}\[\]]')
_STRING_STRUCTURE = re.compile(rb'["\\]')
_SCALAR = re.compile(rb"[-+.0-9A-Za-z]+")
_TEXT = bytes(set(range(256)) - set(b'"{}[]'))
_DEPTH_CHANGES = bytes.maketrans(b"{[}]", b"\x01\x01\xff\xff")

NEXT_DOCUMENT = r"\n(?=[^\s}\]])"
"""A pattern for the end of an invalid document: its own further lines are indented, or close it."""


class Extent:
    """Finds the end of an object, array or string that arrives in pieces, without parsing or checking it."""

    def __init__(self) -> None:
        self._depth = 0
        self._in_string = False
        self._escaped = False
        """Whether the next byte follows a backslash."""

    def end(self, data: bytes, at: int = 0) -> int:
        """Scan the next piece from `at`. Return the position after the value, or -1 if it continues."""
        for start in range(at, len(data), BLOCK_BYTES):
            stop = min(start + BLOCK_BYTES, len(data))
            first, has_begun = start + self._escaped, self._depth or self._in_string
            if has_begun and self._skip(data[first:stop]):
                continue
            if (end := self._walk(data, first, stop)) >= 0:
                return end
        return -1

    def _skip(self, block: bytes) -> bool:
        """Pass over a block with bulk operations only. Return False, and change nothing, if the value ends in it."""
        if b"\\" in block:
            block = block.replace(b"\\\\", b"").replace(b'\\"', b"")
        marks = block.translate(_DEPTH_CHANGES, _TEXT)
        if not self._depth and b'"' in marks:
            return False
        parts = marks.replace(b'""', b"").split(b'"')
        changes = array("b", b"".join(parts[self._in_string :: 2]))
        depths = list(accumulate(changes, initial=self._depth))
        if self._depth and 0 in depths:
            return False
        self._depth = depths[-1]
        self._in_string ^= len(parts) % 2 == 0
        self._escaped = block.endswith(b"\\")
        return True

    def _walk(self, data: bytes, at: int, stop: int) -> int:
        depth, in_string = self._depth, self._in_string
        while token := (_STRING_STRUCTURE if in_string else _STRUCTURE).search(data, at, stop):
            mark, at = token[0], token.end()
            if mark == b'"':
                in_string = not in_string
            elif mark == b"\\":
                at += 1
            else:
                depth += 1 if mark in b"{[" else -1
            if not depth and not in_string:
                return at
        self._depth, self._in_string, self._escaped = depth, in_string, at > stop
        return -1


def value_start(data: bytes, at: int) -> int:
    """Return the first position from `at` that is not whitespace."""
    match = _SPACES.match(data, at)
    return match.end() if match else at


def scalar_end(data: bytes, at: int, *, at_end: bool) -> int:
    """Return the position after the number or word starting at `at`, or -1 when more data is needed.

    Only the extent is found; `compact` checks the value. Raises ValueError where no value can start.
    """
    if at >= len(data):
        return -1
    match = _SCALAR.match(data, at)
    if match is None:
        raise ValueError(f"no JSON value starts with {data[at : at + 1]!r}")
    return -1 if match.end() == len(data) and not at_end else match.end()


def _reject_constant(name: str) -> object:
    raise ValueError(f"{name} is not JSON")


def compact(value: bytes) -> bytes:
    """Return `value` without spaces outside of strings. Raises ValueError when it is not one JSON value."""
    try:
        json.loads(value, parse_constant=_reject_constant)
    except RecursionError:
        raise ValueError("the value is nested too deeply") from None
    # Valid JSON has no control characters, so two of them can stand for the escapes that hide a string's end.
    parts = value.replace(b"\\\\", b"\0").replace(b'\\"', b"\1").split(b'"')
    parts[::2] = b'"'.join(parts[::2]).translate(None, SPACE).split(b'"')
    return b'"'.join(parts).replace(b"\1", b'\\"').replace(b"\0", b"\\\\")
