"""Reads a text file through a layout, without the marks of the program that saved it."""

import codecs
import re

from rpk.out.decoding import ENCODED_MARKS, HEAD_BYTES, MARK, encoding_of
from rpk.out.records.errors import InputError
from rpk.out.records.incoming import InputRecord, Reader

_BYTES_HINT = r"to take the bytes of each line as they are, end the layout with \x0a, as in -f '%v\x0a'"
_MARK_STARTS = (b"\xef", b"\xfe", b"\xff", b"\0")
_CONTROL = re.compile(rb"[\0-\x08\n-\x1a\x1c-\x1f]")
"""A line break, or a byte that text lacks. Tabs and the escapes of colors are text."""
_BARE_LF = re.compile(rb"(?<!\r)\n")
_OPEN_JSON = rb'\s*(\[|(\[\s*)?\{(\s*"[^"\n]*"\s*:[^\n]*[,\[{])?)[ \t\r]*\n'
"""A first line that opens a JSON document without closing it."""
_HEAD_BYTES = 4096


class TextReader:
    """A `Reader` that passes UTF-8 without a byte order mark to a layout's reader.

    The start of the input decides what changes: without a mark, and without a first line of text that ends with CRLF,
    no byte does. Unmarked text that mixes LF and CRLF stops the load, because its CRs may belong to the values.
    """

    def __init__(
        self, reader: Reader, *, converts_line_ends: bool, splits_lines: bool, splits_json: bool
    ) -> None:
        """converts_line_ends: the layout expects LF. splits_lines: only a line's end delimits its last field.
        splits_json: it would cut a JSON document into lines.
        """
        self.fields = reader.fields
        self.error: InputError | None = None
        self._reader, self._splits_lines = reader, splits_lines
        self._start: bytes | None = b""
        """The first bytes, until they show whether there is a mark."""
        self._decoder: codecs.IncrementalDecoder | None = None
        self._is_line_start = True
        self._line_end: bytes | None = None if converts_line_ends else b""
        """The first control byte of the input or CRLF, once it has been seen."""
        self._held_cr = b""
        self._lf_count = 0
        self._has_lf_byte = False
        """Whether the input has the byte 0x0A, which in UTF-16 and UTF-32 may be part of any character."""
        self._is_past_bare_lf = False
        self._first_line = b"" if splits_json else None
        self._mixed_ends: InputError | None = None

    def feed(self, data: bytes) -> list[InputRecord]:
        """Parse more input, and return the records that it completes."""
        return self._parse(data, at_end=False)

    def finish(self) -> list[InputRecord]:
        """Return the remaining records at the end of the input."""
        return self._parse(b"", at_end=True)

    def resume(self) -> list[InputRecord] | None:
        """Skip a record that does not match the layout. The other errors concern the whole input."""
        if self.error is not self._reader.error or (records := self._reader.resume()) is None:
            return None
        self.error = self._reader.error or self._mixed_ends
        return records

    def _parse(self, data: bytes, *, at_end: bool) -> list[InputRecord]:
        if self.error is not None:
            return []
        try:
            self._has_lf_byte = self._has_lf_byte or b"\n" in data
            data, is_mixed = self._with_lf(self._decoded(data, at_end=at_end), at_end=at_end)
            self._lf_count += data.count(b"\n")
            if at_end and not self._lf_count:
                self._check_only_line()
            self._check_first_line(data)
        except UnicodeDecodeError as error:
            self.error = InputError(
                f"the input begins with a {error.encoding.upper()} byte order mark, but is not such text: {error.reason}",
                hint=_BYTES_HINT,
            )
            return []
        except InputError as error:
            self.error = error
            return []
        records = self._reader.feed(data) if data else []
        if at_end and not is_mixed:
            records += self._reader.finish()
        if is_mixed:
            self._mixed_ends = InputError(
                "the lines end with both LF and CRLF, so a carriage return may be part of a value",
                line=self._lf_count + 1,
                hint=rf"to drop the carriage returns, pipe the input through sed 's/\r$//'; {_BYTES_HINT}",
            )
        self.error = self._reader.error or self._mixed_ends
        return records

    def _decoded(self, data: bytes, *, at_end: bool) -> bytes:
        if self._start is not None:
            data = self._start + data
            if len(data) < HEAD_BYTES and data[:1] in (b"", *_MARK_STARTS) and not (at_end or b"\n" in data):
                self._start = data
                return b""
            self._start = None
            if data.startswith(ENCODED_MARKS):
                encoding = encoding_of(data)
                errors = "surrogateescape" if encoding == "utf-8" else "strict"
                self._decoder = codecs.getincrementaldecoder(encoding)(errors)
        if self._decoder is None:
            return data
        if not (text := self._decoder.decode(data, at_end)):
            return b""
        unmarked = text.removeprefix(MARK) if self._is_line_start else text
        self._is_line_start = text.endswith("\n")
        # Concatenated files have a mark each.
        return unmarked.replace(f"\n{MARK}", "\n").encode("utf-8", "surrogateescape")

    def _with_lf(self, data: bytes, *, at_end: bool) -> tuple[bytes, bool]:
        """Return the data with LF for CRLF, and whether it is cut short because the line ends are mixed."""
        data = self._held_cr + data
        self._held_cr = b"\r" if data.endswith(b"\r") and not at_end and self._line_end != b"" else b""
        data = data.removesuffix(self._held_cr)
        if self._line_end is None and (found := _CONTROL.search(data)):
            self._line_end = b"\r\n" if data.startswith(b"\r\n", found.start()) else found[0]
        if self._line_end not in (b"\n", b"\r\n"):
            return data, False
        end = len(data) if self._decoder or not self._splits_lines else self._unmixed_size(data)
        text = data[:end].replace(b"\r\n", b"\n")
        if at_end and self._line_end == b"\r\n":
            text = text.removesuffix(b"\r")  # the shell's $(…) drops only the LF
        return text, end < len(data)

    def _unmixed_size(self, data: bytes) -> int:
        """Return how many bytes agree with the first line's end.

        The last line of CRLF text may end with LF, which tools like grep add if it has no end.
        """
        if self._line_end == b"\n":
            return len(data.partition(b"\r\n")[0])
        start = 0
        if not self._is_past_bare_lf:
            if data.count(b"\n") == data.count(b"\r\n") or not (found := _BARE_LF.search(data)):
                return len(data)
            self._is_past_bare_lf, start = True, found.end()
        return len(data) - len(data[start:].lstrip(b"\n"))

    def _check_only_line(self) -> None:
        """Refuse text without a line feed that is several lines in another reading."""
        if self._has_lf_byte and self._splits_lines:
            raise InputError(
                "the input may be one line of UTF-16 or UTF-32 text, or binary lines that begin like a byte order mark",
                hint=f"convert text to UTF-8 with iconv; {_BYTES_HINT}",
            )
        if self._line_end == b"\r":
            raise InputError(
                "the input has carriage returns but no line feed, so all its lines would become one record",
                hint=r"end the layout with \r, as in -f '%v\r'; for a single record, use -f %v",
            )

    def _check_first_line(self, data: bytes) -> None:
        if self._first_line is None:
            return
        head = self._first_line + data[:_HEAD_BYTES]
        self._first_line = None if b"\n" in head.lstrip() or len(head) >= _HEAD_BYTES else head
        if head.lstrip().startswith((b"[", b"{")) and re.match(_OPEN_JSON, head):
            raise InputError(
                "the input is JSON that spans several lines, but each line would become a record",
                hint="produce each document with -f '%v{json}', or each item of an array with jq -c '.[]'; "
                + _BYTES_HINT,
            )
