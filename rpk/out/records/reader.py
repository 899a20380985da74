"""Incremental parsing of records from a byte stream, according to an input layout (a `-f` format string)."""

import re
from collections.abc import Callable
from typing import cast

from rpk.out.records.errors import InputError
from rpk.out.records.incoming import RECORD_BYTES_MAX, InputRecord
from rpk.out.records.layout_in import InputLayout, compile_input
from rpk.out.records.steps import Cursor, NeedMore

Splitter = Callable[[bytes], tuple[list[InputRecord], int]]
_DELIMITER_BYTES_MAX = 1024


class LayoutReader:
    """A `Reader` that parses a stream with an input layout. Raises LayoutError if the layout is invalid.

    strict: treat a last record without its final delimiter as an error. lines: see `InputLayout.by_line`.
    """

    def __init__(self, layout: str, *, strict: bool = False, lines: bool = False) -> None:
        self.layout = compile_input(layout, lines=lines)
        self.fields = self.layout.fields
        self.error: InputError | None = None
        self._strict = strict
        self._split = _splitter(self.layout) if self.layout.columns else None
        self._pending = bytearray()
        self._waiting = NeedMore()
        self._records = 0
        self._has_ended = False
        self._invalid: bytes | None = None
        """After an error that `resume` can skip, the input from the start of the invalid record."""
        self._is_skipping = False

    def feed(self, data: bytes) -> list[InputRecord]:
        if self.error is not None:
            return []
        if self._is_skipping and not (data := self._after_invalid_record(data)):
            return []
        if self._pending:
            self._pending += data
            if not self._may_complete_record(data):
                return []
            data = bytes(self._pending)
            self._pending.clear()
        if self._split is not None:
            records, used = self._split(data)
            is_irregular = self.layout.by_line and used != data.rfind(b"\n") + 1  # a blank or malformed line
            if is_irregular or not used:  # the steps know which delimiter a long record waits for
                return self._parse(data, at_end=False)
            self._records += len(records)
            self._keep(data, used)
            self._waiting = NeedMore(delimiter=self.layout.delimiters[-1], scanned=0)
            return records
        return self._parse(data, at_end=False)

    def finish(self) -> list[InputRecord]:
        """Return the final record, if the stream ended without a delimiter."""
        self._has_ended = True
        if self.error is not None or self._is_skipping or not self._pending:
            return []
        data = bytes(self._pending)
        self._pending.clear()
        return [] if self.layout.has_json and data.isspace() else self._parse(data, at_end=True)

    def resume(self) -> list[InputRecord] | None:
        """Continue after the next delimiter that ends a record."""
        data, self._invalid = self._invalid, None
        if data is None or self.layout.record_end is None:
            return None
        self.error, self._is_skipping = None, True
        self._records += 1
        return self.feed(data) + (self.finish() if self._has_ended else [])

    def _after_invalid_record(self, data: bytes) -> bytes:
        """Return the bytes after the record that is being skipped, if it ends within `data`."""
        data = bytes(self._pending) + data
        self._pending.clear()
        if self.layout.record_end and (found := self.layout.record_end.search(data)):
            self._is_skipping = False
            return data[found.end() :]
        self._pending += data[-_DELIMITER_BYTES_MAX:]  # a delimiter may span two chunks
        return b""

    def _may_complete_record(self, new: bytes) -> bool:
        """Return whether the new bytes could complete the pending record. This keeps parsing of huge records linear."""
        waiting, size = self._waiting, len(self._pending)
        if size < waiting.size:
            return False
        if waiting.delimiter and self._pending.find(waiting.delimiter, waiting.scanned) < 0:
            waiting.scanned = max(0, size - len(waiting.delimiter) + 1)
            self._check_size(size)
            return False
        if waiting.find_end and waiting.find_end(new) < 0:
            self._check_size(size)
            return False
        return True

    def _check_size(self, size: int) -> None:
        if size > RECORD_BYTES_MAX:
            self.error = InputError(f"the record exceeds {RECORD_BYTES_MAX} bytes", self._records + 1)

    def _keep(self, data: bytes, used: int) -> None:
        self._pending += memoryview(data)[used:]
        self._check_size(len(self._pending))

    def _parse(self, data: bytes, *, at_end: bool) -> list[InputRecord]:
        records: list[InputRecord] = []
        steps, presets = self.layout.steps, self.layout.presets
        skips_blank_lines = self.layout.by_line or self.layout.ends_with_json
        at = 0
        while at < len(data):
            if skips_blank_lines and data.startswith((b"\n", b"\r\n"), at):
                at = data.index(b"\n", at) + 1
                continue
            cursor = Cursor(at_end=at_end, lenient_end=not self._strict)
            position = at
            try:
                for preset in presets:
                    preset(cursor)
                for step in steps:
                    position = step(data, position, cursor)
                if position == at:
                    raise InputError("the format reads nothing from the input here")
            except NeedMore as need:
                # The pending buffer starts at this record, so positions shift by `at`. If the missing size is
                # unknown, wait for an eighth more, so that a record of any size is parsed a bounded number of
                # times.
                size = need.size - at if need.size else 0
                if not (need.size or need.delimiter or need.find_end) and len(data) - at > 1 << 16:
                    size = min((len(data) - at) * 9 // 8, RECORD_BYTES_MAX + 1)
                self._waiting = NeedMore(size, need.delimiter, max(0, need.scanned - at), need.find_end)
                self._keep(data, at)
                return records
            except InputError as error:
                error_type = type(error)
                self.error = error_type(error.reason, self._records + 1, hint=error.hint)
                self._invalid = data[at:]
                return records
            at = position
            self._records += 1
            records.append(cursor.record)
        return records


def _splitter(layout: InputLayout) -> Splitter:
    """Return a function that splits all complete records from a chunk, returning them and the bytes consumed."""
    columns, delimiters = layout.columns, layout.delimiters
    last = delimiters[-1]
    is_topic = tuple(column == "topic" for column in columns)
    if len(columns) == 1 and not is_topic[0]:
        only = columns[0]

        def cut_one(data: bytes) -> tuple[list[InputRecord], int]:
            fields = data.split(last)
            rest = fields.pop()
            return cast("list[InputRecord]", [{only: field} for field in fields]), len(data) - len(rest)

        return cut_one

    # Fields are found lazily, one literal after the other, exactly as the steps do it.
    if layout.by_line:
        fields = (_until_within_line(delimiter) for delimiter in delimiters)
        expression = re.compile(b"^" + b"".join(fields), re.MULTILINE)
    else:
        # An incomplete record matches as a row of empty fields, or the search would restart at each of its bytes.
        expression = re.compile(b"".join(map(_until, delimiters)) + b"|.+", re.DOTALL)
    empty_record = b"".join(delimiters)
    overhead = len(empty_record)

    def cut(data: bytes) -> tuple[list[InputRecord], int]:
        rows = expression.findall(data)
        if len(columns) == 1:
            rows = [(row,) for row in rows]
        used = len(rows) * overhead + sum([len(field) for row in rows for field in row])
        if not layout.by_line and rows and not any(rows[-1]) and data[used - overhead :] != empty_record:
            rows.pop()
            used -= overhead
        if any(is_topic):
            rows = [
                tuple(
                    field.decode("utf-8", "surrogateescape") if text else field
                    for field, text in zip(row, is_topic, strict=True)
                )
                for row in rows
            ]
        if len(columns) == 2:
            first, second = columns
            return cast("list[InputRecord]", [{first: a, second: b} for a, b in rows]), used
        return cast("list[InputRecord]", [dict(zip(columns, row, strict=True)) for row in rows]), used

    return cut


def _until_within_line(delimiter: bytes) -> bytes:
    """Match a field without backtracking, so that a line which lacks a delimiter is scanned only once."""
    if len(delimiter) == 1:
        byte = b"\\x%02x" % delimiter[0]
        return b"([^\\n" + byte + b"]*+)" + byte
    return b"(?>(.*?)" + re.escape(delimiter) + b")"


def _until(delimiter: bytes) -> bytes:
    if len(delimiter) == 1:
        byte = b"\\x%02x" % delimiter[0]
        return b"([^" + byte + b"]*+)" + byte
    return b"(?>(.*?)" + re.escape(delimiter) + b")"
