"""The steps an input layout compiles to, each reading one verb or literal at a position of the buffer.

A step is called with the buffer, the position and the record being built; it returns the position after what it
read. It raises NeedMore when the buffer ends too early, and ValueError or UnexpectedEnd when the data is wrong.
"""

import base64
import binascii
import re
from collections.abc import Callable

from rpk.out.records.errors import InputError, UnexpectedEnd
from rpk.out.records.incoming import RECORD_BYTES_MAX, InputRecord
from rpk.out.records.numbers import NumberReader

Decode = Callable[[bytes], bytes]


class NeedMore(Exception):  # a signal between reader and steps, not an error
    """The buffer ends inside a record.

    Parsing is worth retrying only once the buffer holds `size` bytes (0 if unknown), or `delimiter` appears
    at or after position `scanned`, or `find_end`, which takes each further piece of input, returns a position.
    """

    def __init__(
        self,
        size: int = 0,
        delimiter: bytes = b"",
        scanned: int = 0,
        find_end: Callable[[bytes], int] | None = None,
    ) -> None:
        self.size = size
        self.delimiter = delimiter
        self.scanned = scanned
        self.find_end = find_end


class Cursor:
    """The parser state of one record: the sizes and fields read so far, and whether the input has ended."""

    __slots__ = ("at_end", "count", "header", "lenient_end", "record", "sizes")

    def __init__(self, *, at_end: bool, lenient_end: bool) -> None:
        self.at_end = at_end
        self.lenient_end = lenient_end
        self.sizes: dict[str, int] = {}
        self.count = 0
        self.record: InputRecord = {}
        self.header: list[bytes] = [b"", b""]


Step = Callable[[bytes, int, Cursor], int]
Setter = Callable[[Cursor, bytes], None]


def quoted(data: bytes) -> str:
    """Return a short piece of input for a message."""
    return repr(data[:40].decode("utf-8", "backslashreplace")) + ("…" if len(data) > 40 else "")


def literal(expected: bytes, *, last: bool) -> Step:
    """Return a step that matches exact bytes. A layout's last literal may be missing at the end of the input."""

    def step(data: bytes, at: int, cursor: Cursor) -> int:
        end = at + len(expected)
        actual = data[at:end]
        if actual == expected:
            return end
        if expected.startswith(actual):
            if not cursor.at_end:
                raise NeedMore(size=end)
            if last and cursor.lenient_end and not actual:
                return at
            raise UnexpectedEnd(f"expected {quoted(expected)}, found the end of the input")
        raise InputError(f"expected {quoted(expected)}, found {quoted(data[at : at + 20])}")

    return step


def number(reader: NumberReader, setter: Callable[[Cursor, int], None]) -> Step:
    """Return a step that reads a number in the format of `reader`."""
    digits = re.compile(rb"[0-9]*")

    def step(data: bytes, at: int, cursor: Cursor) -> int:
        if reader.is_boolean:
            for word, value in ((b"true", 1), (b"false", 0)):
                if data.startswith(word, at):
                    setter(cursor, value)
                    return at + len(word)
                if word.startswith(data[at : at + len(word)]) and not cursor.at_end:
                    raise NeedMore(size=at + len(word))
            raise InputError(f"expected true or false for %{reader.verb}, found {quoted(data[at : at + 20])}")
        if reader.width is not None:
            end = at + reader.width
            if end > len(data):
                if cursor.at_end:
                    raise UnexpectedEnd(f"the input ends inside %{reader.verb}")
                raise NeedMore(size=end)
        else:
            match = digits.match(data, at)
            end = match.end() if match else at
            if end == len(data) and not cursor.at_end and end - at < 20:
                raise NeedMore
        try:
            if end == at or (reader.width is None and end - at > 19):
                raise ValueError
            value = reader.parse(data[at:end])
        except ValueError:
            actual = quoted(data[at : max(end, at + 20)])
            raise InputError(f"expected an unsigned number for %{reader.verb}, found {actual}") from None
        setter(cursor, value)
        return end

    return step


def sized(letter: str, size_verb: str, setter: Setter) -> Step:
    """Return a step that reads a field whose length `size_verb` supplied."""

    def step(data: bytes, at: int, cursor: Cursor) -> int:
        size = cursor.sizes[size_verb]
        end = at + size
        if size > RECORD_BYTES_MAX:
            raise InputError(
                f"%{size_verb} is {size} bytes, which exceeds the record limit of {RECORD_BYTES_MAX}"
            )
        if end > len(data):
            if cursor.at_end:
                raise UnexpectedEnd(f"the input ends inside %{letter}: read {len(data) - at} of {size} bytes")
            raise NeedMore(size=end)
        setter(cursor, data[at:end])
        return end

    return step


def until(letter: str, delimiter: bytes, setter: Setter, *, last: bool) -> Step:
    """Return a step that reads a field and its delimiter, or the rest of the input if `delimiter` is empty."""

    def step(data: bytes, at: int, cursor: Cursor) -> int:
        end = data.find(delimiter, at) if delimiter else -1
        if end >= 0:
            setter(cursor, data[at:end])
            return end + len(delimiter)
        if not cursor.at_end:
            raise NeedMore(delimiter=delimiter, scanned=max(at, len(data) - len(delimiter) + 1))
        if delimiter and not (last and cursor.lenient_end):
            raise UnexpectedEnd(f"the input ends inside %{letter}: missing delimiter {quoted(delimiter)}")
        setter(cursor, data[at:])
        return len(data)

    return step


def until_within_line(letter: str, delimiter: bytes, setter: Setter) -> Step:
    """Return a step that reads a field and its delimiter, which must be on the same line."""

    def step(data: bytes, at: int, cursor: Cursor) -> int:
        line_end = data.find(b"\n", at)
        if line_end < 0:
            if not cursor.at_end:
                raise NeedMore(delimiter=b"\n", scanned=len(data))
            line_end = len(data)
        end = data.find(delimiter, at, line_end)
        if end < 0:
            line = data[data.rfind(b"\n", 0, at) + 1 : line_end]
            raise InputError(
                f"the line {quoted(line)} has no {quoted(delimiter)} after %{letter}",
                hint=f"correct the line or --format; a field with line breaks needs %{letter}{{base64}} or -f json",
            )
        setter(cursor, data[at:end])
        return end + len(delimiter)

    return step


def json_value(letter: str, setter: Setter) -> Step:
    """Return a step that reads one JSON value and strips its whitespace."""
    from rpk.out.records import json_text

    def step(data: bytes, at: int, cursor: Cursor) -> int:
        at = json_text.value_start(data, at)
        find_end = json_text.Extent().end if data.startswith((b"{", b"[", b'"'), at) else None
        try:
            end = find_end(data, at) if find_end else json_text.scalar_end(data, at, at_end=cursor.at_end)
            if end >= 0:
                setter(cursor, json_text.compact(data[at:end]))
                return end
        except ValueError as error:
            raise InputError(f"expected one JSON value for %{letter}: {error}") from None
        if cursor.at_end:
            raise UnexpectedEnd(f"the input ends inside the JSON value of %{letter}")
        raise NeedMore(find_end=find_end)

    return step


def blanks(characters: bytes) -> Step:
    """Return a step that skips any run of these characters. A step that waits for more input must follow it."""

    def step(data: bytes, at: int, _cursor: Cursor) -> int:
        while at < len(data) and data[at] in characters:
            at += 1
        return at

    return step


def pattern(letter: str, expression: re.Pattern[bytes], setter: Setter) -> Step:
    """Return a step that reads the match of a regular expression at the current position."""

    def step(data: bytes, at: int, cursor: Cursor) -> int:
        match = expression.match(data, at)
        if (match is None or match.end() == len(data)) and not cursor.at_end:
            raise NeedMore
        if match is None:
            raise InputError(f"%{letter}{{re}} does not match {quoted(data[at : at + 40])}")
        setter(cursor, match[0])
        return match.end()

    return step


def headers(inner: list[Step]) -> Step:
    """Return a step that reads the number of headers given by `%H`."""

    def step(data: bytes, at: int, cursor: Cursor) -> int:
        parsed: list[tuple[str, bytes | None]] = []
        outer_sizes, cursor.sizes = cursor.sizes, {}
        for index in range(cursor.count):
            cursor.header = [b"", b""]
            start = at
            for inner_step in inner:
                at = inner_step(data, at, cursor)
            if at == start:
                raise InputError(f"%h{{}} reads nothing for header {index + 1}")
            parsed.append((cursor.header[0].decode("utf-8", "surrogateescape"), cursor.header[1]))
        cursor.sizes = outer_sizes
        cursor.record["headers"] = parsed
        return at

    return step


def decode_hex(field: bytes) -> bytes:
    """Decode hexadecimal text. Raises InputError."""
    try:
        return binascii.unhexlify(field)
    except binascii.Error:
        raise InputError(f"{quoted(field)} is not hexadecimal") from None


def decode_base64(field: bytes) -> bytes:
    """Decode padded base64 text. Raises InputError."""
    try:
        return base64.b64decode(field, validate=True)
    except binascii.Error:
        raise InputError(f"{quoted(field)} is not base64") from None
