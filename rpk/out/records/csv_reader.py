"""Reads CSV or TSV with a header row as records whose values are JSON objects of strings."""

from __future__ import annotations

import csv
import io
import json
import re
from collections import Counter
from collections.abc import Iterator

from rpk.out.byte_order_mark import MARK, TextDecoder
from rpk.out.records.errors import InputError
from rpk.out.records.incoming import InputRecord

ROW_CHARS_MAX = 8 << 20
_SEPARATOR_HINT = re.compile(r'"?sep=([^"\n])"?')
"""The optional first line that Excel understands."""
_UNDECODED = re.compile("[\0\udc80-\udcff]")
_HEADER_HINT = "the first row must name every column: remove titles and totals, and quote cells that contain the separator"
_ENCODING_HINT = 'save it as "CSV UTF-8", or convert it with iconv -f WINDOWS-1252 -t UTF-8'
_encode = json.JSONEncoder(ensure_ascii=False, separators=(",", ":")).encode


class _Incomplete(Exception):
    """The row continues in input that has not arrived."""


class CsvReader:
    """A `Reader` of rows. The separator is the one of `separators` that the header uses most."""

    def __init__(self, separators: str, key_column: str | None) -> None:
        self.fields = frozenset({"value"} if key_column is None else {"key", "value"})
        self.error: InputError | None = None
        self._separators, self._key_column = separators, key_column
        self._decoder = TextDecoder("surrogateescape")
        self._newlines = io.IncrementalNewlineDecoder(None, translate=True)
        self._pending = ""
        self._line = 1
        """The number of the first pending line."""
        self._separator = ""
        self._skips_spaces = False
        self._names: list[str] = []
        csv.field_size_limit(ROW_CHARS_MAX)

    def feed(self, data: bytes) -> list[InputRecord]:
        """Parse more input, and return the records that it completes."""
        return self._parse(data, at_end=False)

    def finish(self) -> list[InputRecord]:
        """Return the remaining records at the end of the input."""
        return self._parse(b"", at_end=True)

    def _parse(self, data: bytes, *, at_end: bool) -> list[InputRecord]:
        records: list[InputRecord] = []
        try:
            text = self._newlines.decode(self._decoder.decode(data, final=at_end), at_end)
            self._pending += text + "\n" * at_end
            records.extend(self._records())
            if len(self._pending) > (0 if at_end else ROW_CHARS_MAX):
                problem = "has a quote that is not closed" if at_end else f"exceeds {ROW_CHARS_MAX >> 20} MiB"
                self.error = self._error(f"the row {problem}", "check for a missing quote")
        except csv.Error as error:
            self.error = self._error(str(error), 'within a quoted cell, write a quote as ""')
        except UnicodeError:
            self.error = self._error("the input is not Unicode text", _ENCODING_HINT)
        except InputError as error:
            self.error = error
        return records

    def _records(self) -> Iterator[InputRecord]:
        *lines, rest = self._pending.split("\n")
        first = self._line
        while not self._names and self._line - first < len(lines):
            at = self._line - first
            lines[at] = lines[at].removeprefix(MARK)
            if not self._is_preamble(lines[at]):
                break
            self._line += 1
        start = self._line
        rows = csv.reader(
            self._checked(lines[start - first :]),
            delimiter=self._separator or ",",
            skipinitialspace=self._skips_spaces,
            strict=True,
        )
        try:
            for cells in rows:
                if any(map(str.strip, cells)) and (record := self._record(cells)):
                    yield record
                self._line = start + rows.line_num
        except _Incomplete:
            self._pending = "\n".join([*lines[self._line - first :], rest])

    def _checked(self, lines: list[str]) -> Iterator[str]:
        for line in lines:
            if _UNDECODED.search(line):
                raise self._error("the input is not UTF-8 text", _ENCODING_HINT)
            yield f"{line}\n"
        raise _Incomplete

    def _is_preamble(self, line: str) -> bool:
        """Return whether the line precedes the header; otherwise take the dialect from it."""
        if hint := _SEPARATOR_HINT.fullmatch(line):
            self._separators = hint[1]
        if hint or not line.strip(f' "{self._separators}'):
            return True
        unquoted = re.sub(r'"[^"]*"', "", line)
        self._separator = max(self._separators, key=unquoted.count)
        self._skips_spaces = 0 < unquoted.count(self._separator) == unquoted.count(f"{self._separator} ")
        return False

    def _record(self, cells: list[str]) -> InputRecord | None:
        names = self._names
        if not names:
            self._read_header(cells)
            return None
        if len(cells) < len(names) or any(map(str.strip, cells[len(names) :])):
            raise self._error(
                f"the row has {len(cells)} cells, but the header names {len(names)}", _HEADER_HINT
            )
        if len(names) == 1 and any(each in cells[0] for each in self._separators[1:]):
            hint = f"remove a title above the header; for a single column, add a first line sep={self._separator}"
            raise self._error("the row has a separator, but the header has none", hint)
        if len(names) > 1 and [cells[0].removeprefix(MARK), *cells[1 : len(names)]] == names:
            raise self._error("the header is repeated", "produce each file separately")
        row = dict(zip(names, cells, strict=False))
        if row.pop("", "").strip():
            raise self._error(f"column {names.index('') + 1} has a value, but no name", _HEADER_HINT)
        record: InputRecord = {"value": _encode(row).encode()}
        if self._key_column is not None:
            record["key"] = row[self._key_column].encode() or None
        return record

    def _read_header(self, cells: list[str]) -> None:
        names = self._names = [cell.strip() for cell in cells]
        while not names[-1]:
            names.pop()
        if repeated := [name for name, count in Counter(names).items() if count > 1]:
            raise self._error(f"several columns are named {repeated[0]!r}", _HEADER_HINT)
        if self._key_column is not None and self._key_column not in filter(None, names):
            raise self._error(
                f"there is no column {self._key_column!r}", f"the header has {', '.join(names)[:500]}"
            )

    def _error(self, problem: str, hint: str) -> InputError:
        return InputError(f"line {self._line} of the input: {problem}", hint=hint)
