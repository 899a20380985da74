"""Reads CSV or TSV rows as records whose values are JSON objects of strings."""

import csv
import io
import json
import re
from collections import Counter
from collections.abc import Iterator

from rpk.out.decoding import MARK, StreamDecoder
from rpk.out.errors import UsageError
from rpk.out.records.csv_header import has_same_names, in_order_of, name_like_data, resembles
from rpk.out.records.errors import InputError
from rpk.out.records.incoming import InputRecord

ROW_CHARS_MAX = 8 << 20
SEPARATORS = ",;\t|"
"""The separators that are detected."""
_SEPARATOR_HINT = re.compile(r'"?sep=([^"\n])"?')
"""The optional first line that Excel understands."""
_QUOTED = re.compile(r'"[^"]*"')
_BRACKETED = re.compile(r"\([^()\t]*\)|\[[^][\t]*]")
_OPEN_QUOTE = re.compile(rf'(?:^|[{SEPARATORS}] ?)"')
_UNDECODED = re.compile("[\0\udc80-\udcff]")
_HEADER_HINT = "the first row must name every column: remove titles and totals, and quote cells that contain the separator; without a header, pass --columns"
_COLUMNS_HINT = "name every column in --columns, and quote cells that contain the separator"
_TITLE_HINT = "remove a title above the header; for a single column, pass --separator ,"
_ENCODING_HINT = 'save it as "CSV UTF-8", or convert it with iconv -f WINDOWS-1252 -t UTF-8'
_encode = json.JSONEncoder(ensure_ascii=False, separators=(",", ":")).encode


class _Incomplete(Exception):
    """The row continues in input that has not arrived."""


class CsvReader:
    """A `Reader` of rows. Without `separator`, it takes the one in the header that fits the first row.

    Where the input allows two readings, it stops before the row in doubt.
    """

    def __init__(
        self,
        format: str,
        *,
        separator: str | None = None,
        key_column: str | None = None,
        columns: list[str] | None = None,
        requires_names: bool = False,
    ) -> None:
        """format: csv or tsv. columns: the names, for input without a header. requires_names: a schema follows, so
        no field can be called "". Raises UsageError.
        """
        if columns is not None:
            _check_columns(columns, key_column)
        self._columns, self._requires_names = columns, requires_names
        separator = "\t" if separator in ("tab", r"\t") else separator
        if separator is not None and (len(separator) != 1 or separator in '"\r\n'):
            raise UsageError(
                f"invalid --separator {separator!r}", hint="use one character other than a quote, or tab"
            )
        self.fields = frozenset({"value"} if key_column is None else {"key", "value"})
        self.error: InputError | None = None
        self._is_tsv, self._key_column = format == "tsv", key_column
        self._declared = separator
        """The separator that the flag or the file names."""
        self._decoder = StreamDecoder("surrogateescape")
        self._newlines = io.IncrementalNewlineDecoder(
            None, translate=False
        )  # holds back a CR that may begin a CRLF
        self._pending = ""
        self._quoted_chars = 0
        """The length of a prefix of the pending text that ends within a quoted cell, or 0."""
        self._line = 1
        """The number of the first pending line."""
        self._separator = ","
        self._spaced: set[str] = set()
        """The separators that a space always follows in the header."""
        self._row_count = 0
        self._keeps_unnamed = False
        """Whether the first column has no name, and values other than row numbers."""
        self._doubtful: tuple[InputRecord, int] | None = None
        """A single column's row with its number of bars, until the next row shows that it is no header."""
        self._names: list[str] = []
        self._header: list[str] = []
        """The names as the input spells them; empty if it has no header."""
        self._watched_names: frozenset[str] = frozenset()
        """The case-folded names, with one of which a later header begins."""
        self._has_ended = False
        self._has_invalid_row = False
        """Whether the pending text begins with a row that caused an error, and that later rows do not depend on."""
        csv.field_size_limit(ROW_CHARS_MAX)

    def feed(self, data: bytes) -> list[InputRecord]:
        """Parse more input, and return the records that it completes."""
        return self._parse(data, at_end=False)

    def finish(self) -> list[InputRecord]:
        """Return the remaining records at the end of the input."""
        self._has_ended = True
        return self._parse(b"", at_end=True)

    def resume(self) -> list[InputRecord] | None:
        """Skip an invalid row. An error in the header or the dialect concerns all rows."""
        if not self._has_invalid_row:
            return None
        self.error = None
        return self._parse(b"", at_end=self._has_ended, is_resuming=True)

    def _parse(self, data: bytes, *, at_end: bool, is_resuming: bool = False) -> list[InputRecord]:
        records: list[InputRecord] = []
        try:
            text = self._newlines.decode(self._decoder.decode(data, final=at_end), at_end)
            self._pending += text + "\n" * at_end
            ends_a_line = "\n" in text or "\r" in text
            if at_end or is_resuming or (ends_a_line and not self._is_still_quoted()):
                self._quoted_chars = 0
                records.extend(self._records(at_end=at_end))
            if len(self._pending) > (0 if at_end else ROW_CHARS_MAX):
                problem = "has a quote that is not closed" if at_end else f"exceeds {ROW_CHARS_MAX >> 20} MiB"
                self.error = self._error(f"the row {problem}", "check for a missing quote")
                self._has_invalid_row = False
            elif at_end and self._names and not self._row_count:
                self._check_header(self._names)
        except UnicodeError:
            self.error = self._error("the input is not Unicode text", _ENCODING_HINT)
            self._has_invalid_row = False
        except InputError as error:
            self.error = error
        if self._doubtful and (at_end or self.error):
            records.append(self._doubtful[0])
            self._doubtful = None
        return records

    def _is_still_quoted(self) -> bool:
        """Return whether no new line can close an open quote, so that its row need not be parsed again."""
        if not self._quoted_chars:
            return False
        # A final quote may be the first of an escaped pair.
        new = self._pending[self._quoted_chars :].rstrip('"')
        self._quoted_chars += len(new)
        return '"' not in new.replace('""', "")

    def _records(self, *, at_end: bool) -> Iterator[InputRecord]:
        lines = io.StringIO(self._pending, newline="").readlines()
        rest = lines.pop() if lines and not lines[-1].endswith(("\n", "\r")) else ""
        first = self._line
        try:
            if not self._names:
                self._skip_preamble(lines)
                self._choose_dialect(lines[self._line - first :], at_end=at_end)
            if self._has_invalid_row:
                self._skip_row(lines)
            start = self._line
            for cells, line_count in self._rows(lines[start - first :], self._separator):
                if any(map(str.strip, cells)) and (record := self._record(cells)):
                    yield from self._undoubted(record, cells, lines[self._line - first])
                self._line = start + line_count
        except _Incomplete:
            pass
        except csv.Error as error:
            hint = 'within a quoted cell, write a quote as ""; for another separator, pass --separator'
            raise self._row_error(str(error), hint) from None
        finally:
            self._pending = "".join([*lines[self._line - first :], rest])
        if self._names:
            self._quoted_chars = len(self._pending) - len(rest)

    def _skip_row(self, lines: list[str]) -> None:
        """Advance past the row that the lines begin with. Raises `_Incomplete` if it continues after them."""

        def available() -> Iterator[str]:
            yield from lines
            raise _Incomplete

        rows = csv.reader(
            available(), delimiter=self._separator, skipinitialspace=self._separator in self._spaced
        )
        try:
            next(rows)
        except csv.Error as error:  # a cell above the size limit
            self._has_invalid_row = False
            raise self._error(str(error), "check for a missing quote") from None
        self._has_invalid_row = False
        self._line += rows.line_num
        self._row_count += 1

    def _rows(self, lines: list[str], separator: str) -> Iterator[tuple[list[str], int]]:
        """Yield each row with the number of lines read so far, then raise `_Incomplete`."""
        rows = csv.reader(
            self._checked(lines), delimiter=separator, skipinitialspace=separator in self._spaced, strict=True
        )
        return ((cells, rows.line_num) for cells in rows)

    def _checked(self, lines: list[str]) -> Iterator[str]:
        for line in lines:
            if found := _UNDECODED.search(line):
                problem = "has a NUL byte, so it is not text" if found[0] == "\0" else "is not UTF-8 text"
                raise self._row_error(f"the input {problem}", _ENCODING_HINT)
            yield line
        raise _Incomplete

    def _skip_preamble(self, lines: list[str]) -> None:
        """Advance to the header. Raises `_Incomplete` if it is not among the lines."""
        for at, line in enumerate(lines):
            lines[at] = line.removeprefix(MARK)
            if hint := _SEPARATOR_HINT.fullmatch(lines[at].rstrip("\r\n")):
                self._declared = self._declared or hint[1]
            elif lines[at].strip(f' "\r\n{self._declared or SEPARATORS}'):
                return
            self._line += 1
        raise _Incomplete

    def _choose_dialect(self, lines: list[str], *, at_end: bool) -> None:
        """Take the dialect from lines that begin with the header. Raises `_Incomplete` if it needs more."""
        unquoted = _without_quoted(lines)
        if unquoted is None:
            self._quoted_chars = sum(map(len, lines))
            raise _Incomplete
        bare = _BRACKETED.sub("_", unquoted)
        found = sorted((each for each in SEPARATORS if each in bare), key=bare.count, reverse=True)
        self._spaced = {
            each
            for each in self._declared or SEPARATORS
            if 0 < unquoted.count(each) == unquoted.count(f"{each} ")
        }
        if self._declared:
            found = [self._declared]
        elif self._columns:
            found = ["\t"] if self._is_tsv else self._fitting_columns(lines, found, at_end=at_end)
        elif self._is_tsv:
            for each in () if "\t" in found else found:
                if each not in self._spaced and self._first_row(lines, each, at_end=at_end):
                    hint = "use -f csv; for a single column, pass --separator tab"
                    raise self._error(f"the header has {_shown(each)}, but no tab", hint)
            found = ["\t"]
        elif len(found) > 1:
            rows = {each: row for each in found if (row := self._first_row(lines, each, at_end=at_end))}
            found = list(rows) or found
            if rivals := [
                each for each in list(rows)[1:] if not self._is_text(each, found[0], rows[found[0]])
            ]:
                raise self._ambiguity([found[0], *rivals])
        self._separator = found[0] if found else ","

    def _fitting_columns(self, lines: list[str], found: list[str], *, at_end: bool) -> list[str]:
        """Narrow the separators of the first row to the one that splits it into the given columns."""
        if len(self._columns or ()) == 1:
            return []  # exporters quote only their own separator, so the others are text
        fitting = [each for each in found if self._first_row(lines, each, at_end=at_end)]
        if "\t" in fitting:
            return ["\t"]
        if len(fitting) > 1:
            raise self._ambiguity(fitting)
        return fitting or found

    def _ambiguity(self, separators: list[str]) -> InputError:
        names = [_shown(each) for each in SEPARATORS if each in separators]
        return self._error(
            f"the separator is ambiguous: it may be {' or '.join(names)}",
            f"name it, as in --separator {names[-1]}",
        )

    def _first_row(self, lines: list[str], separator: str, *, at_end: bool) -> list[str] | None:
        """Return the cells of the first row, if the separator makes it fit the header."""
        rows = (cells for cells, _ in self._rows(lines, separator) if "".join(cells).strip(f" {SEPARATORS}"))
        try:
            names, cells = self._columns or _column_names(next(rows)), next(rows)
        except csv.Error:
            return None
        except _Incomplete:
            if at_end:
                return None
            raise
        return cells if _fits(cells, names) else None

    def _is_text(self, other: str, chosen: str, cells: list[str]) -> bool:
        """Return whether `other` is clearly no separator, given the first row's `cells` as split at `chosen`."""
        if chosen == "\t":
            return True  # names do not contain tabs
        # Punctuation in the header and a decimal mark below it, as in "Price, net" and "2,50".
        return other == "," and other in self._spaced and not any(", " in each for each in cells)

    def _record(self, cells: list[str]) -> InputRecord | None:
        if not self._names:
            names = self._names_of_header(_column_names(cells), is_lone=len(cells) == 1)
            self._read_header(names or self._columns or cells)
            self._header = _column_names(cells) if names else []
            self._watched_names = frozenset(map(str.casefold, (*self._names, *self._header)))
            if names:
                return None
        names = self._names
        if not _fits(cells, names):
            source, hint = ("--columns", _COLUMNS_HINT) if self._columns else ("the header", _HEADER_HINT)
            found = "1 cell" if len(cells) == 1 else f"{len(cells)} cells"
            raise self._row_error(f"the row has {found}, but {source} names {len(names)}", hint)
        if not self._row_count:
            self._check_header(cells)
        if len(names) > 1 and cells[0].removeprefix(MARK).strip().casefold() in self._watched_names:
            self._check_later_header(_column_names([cells[0].removeprefix(MARK), *cells[1:]]))
        row = dict(zip(names, cells, strict=False))
        if "" in row:
            self._check_unnamed(cells)
            if self._keeps_unnamed:
                row[""] = cells[0]
            else:
                del row[""]
        self._row_count += 1
        record: InputRecord = {"value": _encode(row).encode(), "line": self._line}
        if self._key_column is not None:
            record["key"] = row[self._key_column].encode() or None
        return record

    def _names_of_header(self, cells: list[str], *, is_lone: bool) -> list[str] | None:
        """Return the names of the columns if the first row is a header, and None if it is data."""
        columns = self._columns
        if not columns:
            return cells
        if not is_lone:  # one cell may as well be a value
            unnamed = next(at for at, cell in enumerate(cells) if cell)
            for leading, wanted in ((cells[:unnamed], columns), (columns[:unnamed], columns[unnamed:])):
                if names := in_order_of(cells[unnamed:], wanted):
                    return [*leading, *names]
        if resembles(columns, cells):
            raise self._error(
                "the row has a name from --columns, so it may be a header or data",
                "if it is a header, omit --columns, or remove the row to use the names of --columns; "
                "if it is data, put a header above it and omit --columns",
            )
        return None

    def _check_header(self, row: list[str]) -> None:
        if not self._columns and (name := name_like_data(self._names, row)):
            raise InputError(
                f"the first row must name the columns, but {name[:100]!r} looks like data",
                hint="name the columns with --columns; a first row of several such names is skipped as a header",
            )

    def _check_later_header(self, cells: list[str]) -> None:
        if cells == self._names or has_same_names(self._header, cells):
            raise self._row_error(
                "the header is repeated" if cells == self._header else "the row looks like another header",
                "remove any title, and produce each file separately; if the row is data, remove the first header "
                "and pass --columns",
            )

    def _undoubted(self, record: InputRecord, cells: list[str], first_line: str) -> tuple[InputRecord, ...]:
        """Return the records that are now certain, and refuse a table below a title, which reads as one column.

        Bars are common in text, so they count as separators only if consecutive rows have equally many.
        """
        if len(self._names) > 1 or self._declared or self._is_tsv or self._columns:
            return (record,)
        if any(each in cells[0] for each in ";\t"):
            raise self._error("the row has a separator, but the header has none", _TITLE_HINT)
        previous, self._doubtful = self._doubtful, None
        bars = 0 if first_line.startswith('"') else cells[0].count("|")
        if previous and previous[1] == bars:
            raise InputError(
                "the rows have the separator '|', but the header has none",
                line=previous[0]["line"],
                hint=_TITLE_HINT,
            )
        certain = (previous[0],) if previous else ()
        if not bars:
            return (*certain, record)
        self._doubtful = record, bars
        return certain

    def _check_unnamed(self, cells: list[str]) -> None:
        """Refuse to drop values that have no name. The row numbers of pandas and R are not values."""
        for at, name in enumerate(self._names):
            cell = cells[at].strip()
            if name or not cell or self._columns or (at == 0 and self._keeps_unnamed):
                continue
            if any(self._names[:at]):
                raise self._row_error(f"column {at + 1} has a value, but no name", _HEADER_HINT)
            if cell in (str(self._row_count), str(self._row_count + 1)):
                continue
            if at or self._row_count or self._requires_names:
                raise self._error(
                    f"column {at + 1} has no name, and its value {cell[:100]!r} is not the row's number",
                    "name every column with --columns, or only the named ones to skip this column",
                )
            self._keeps_unnamed = True

    def _read_header(self, cells: list[str]) -> None:
        names = self._names = _column_names(cells)
        if repeated := [name for name, count in Counter(filter(None, names)).items() if count > 1]:
            raise self._error(f"several columns are named {repeated[0]!r}", _HEADER_HINT)
        if self._key_column is not None and self._key_column not in filter(None, names):
            raise self._error(
                f"there is no column {self._key_column!r}",
                f"the header has {', '.join(names)[:500]}; without a header, pass --columns",
            )

    def _row_error(self, problem: str, hint: str) -> InputError:
        """Return an error that concerns only the current row, unless that is the header."""
        self._has_invalid_row = bool(self._names)
        return self._error(problem, hint)

    def _error(self, problem: str, hint: str) -> InputError:
        return InputError(problem, line=self._line, hint=hint)


def _check_columns(columns: list[str], key_column: str | None) -> None:
    if not columns or len(set(columns)) < len(columns):
        raise UsageError(
            "--columns requires a distinct name for each column", hint="for example: --columns id,total"
        )
    if key_column is not None and key_column not in columns:
        raise UsageError(
            f"--key-column {key_column} is not in --columns", hint=f"use one of {', '.join(columns)}"
        )


def _without_quoted(lines: list[str]) -> str | None:
    """Return the first row without its quoted parts, or None if a quote is still open after the last line."""
    parts: list[str] = []
    carried = ""
    for line in lines:
        text = _QUOTED.sub("", carried + line)
        if (opening := _OPEN_QUOTE.search(text)) is None:
            return "".join([*parts, text])
        parts.append(text[: opening.start()])
        carried = opening[0]
    return None


def _column_names(header: list[str]) -> list[str]:
    names = [cell.strip() for cell in header]
    while names and not names[-1]:
        names.pop()
    return names


def _fits(cells: list[str], names: list[str]) -> bool:
    return len(cells) >= len(names) and not any(map(str.strip, cells[len(names) :]))


def _shown(separator: str) -> str:
    return "tab" if separator == "\t" else f"'{separator}'"
