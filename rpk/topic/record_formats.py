"""Selection of the reader or writer for `-f`: a named format or a layout. Only the selected one is imported."""

from __future__ import annotations

import re
from codecs import BOM_UTF8
from typing import TYPE_CHECKING

from rpk.out.byte_order_mark import marked_encoding
from rpk.out.errors import UsageError

if TYPE_CHECKING:
    from collections.abc import Callable

    from rpk.out.records.formatter import Formatter
    from rpk.out.records.incoming import InputRecord, Reader
    from rpk.out.records.view import Render

VALUE_LAYOUT = r"%v\n"
JSON_WORDS = ("json", "ndjson", "kcat")
WORDS = (*JSON_WORDS, "value")
_OPEN_JSON = rb'\s*(\[|(\[\s*)?\{(\s*"[^"\n]*"\s*:[^\n]*[,\[{])?)[ \t\r]*\n'
"""A first line that opens a JSON document without closing it."""
_FILE_NAME = r"[^%\\\n]*\w\.[A-Za-z]\w*|[\w.~/-]*/[\w.-]+"
"""A name with an extension, or a path, that has no verb or escape."""


def reject_unknown_format(flag: str, text: str, names: tuple[str, ...] = WORDS) -> None:
    """Raise UsageError for an unknown format name, such as yaml, which as a layout would be printed for every
    record.
    """
    if text.isalpha() and text not in names:
        known = f"use {', '.join(names)}, or a" if names else "use a"
        raise UsageError(f"{flag}: unknown record format {text!r}", hint=rf"{known} layout such as '%k %v\n'")


def refuse_file_name(flag: str, layout: str) -> None:
    """Raise UsageError if an output layout is only a file name, which the same flag takes in other commands."""
    if re.fullmatch(_FILE_NAME, layout):
        raise UsageError(
            f"{flag} takes a layout, not a file",
            cause=f"the text {layout!r} would be printed in place of each record",
            hint=r"to write a file, redirect the output with >; to print this text, end it with \n",
        )


def reader_for(
    format: str,
    *,
    strict: bool,
    warn: Callable[[str], None] | None = None,
    lines: bool = True,
    keeps_cr: bool = True,
) -> Reader:
    """Return the reader for a produce format. Raises UsageError.

    lines: passed to `LayoutReader`. keeps_cr: False if a schema encodes the values, which drops carriage
    returns.
    """
    reject_unknown_format("--format", format, (*WORDS, "csv", "tsv"))
    if format in JSON_WORDS:
        from rpk.out.records.json_reader import JsonReader, from_envelope, from_kcat

        return JsonReader(from_kcat if format == "kcat" else from_envelope)
    from rpk.out.records.reader import LayoutReader

    reader = LayoutReader(VALUE_LAYOUT if format == "value" else format, strict=strict, lines=lines)
    if warn is None or not format.endswith(("value", r"\n")):
        return reader  # other layouts may be binary, where these bytes are ordinary data
    return MarkWarningReader(reader, warn, keeps_cr=keeps_cr and r"\r" not in format)


class MarkWarningReader:
    """Warns when input for a layout has a byte order mark or CR line endings. Records are bytes, so both are kept.

    Also warns when a JSON document would be split into lines.
    """

    def __init__(self, reader: Reader, warn: Callable[[str], None], *, keeps_cr: bool) -> None:
        self._keeps_cr = keeps_cr
        self.fields = reader.fields
        self.error = reader.error
        self._reader = reader
        self._warn = warn
        self._has_begun = False

    def feed(self, data: bytes) -> list[InputRecord]:
        """Parse more input, and return the records that it completes."""
        if not self._has_begun and (encoding := marked_encoding(data)):
            self._warn(
                f"the input begins with a {encoding.upper()} byte order mark, and its bytes are produced unchanged; "
                "save text as UTF-8 without the mark"
            )
        elif not self._has_begun and self._keeps_cr and data.partition(b"\n")[0].endswith(b"\r"):
            ending = r"\r\n" if b"\n" in data else r"\r"
            self._warn(
                "the first line ends with a carriage return, which is produced with the record; "
                f"to drop it, end the format with {ending}, as in -f '%v{ending}'"
            )
        if not self._has_begun and re.match(_OPEN_JSON, data[:4096].removeprefix(BOM_UTF8)):
            self._warn(
                "the input looks like JSON that spans several lines, but each line becomes a record; "
                "put each document on one line with jq -c . FILE, or each item of an array with jq -c '.[]' FILE"
            )
        self._has_begun = True
        records = self._reader.feed(data)
        self.error = self._reader.error
        return records

    def finish(self) -> list[InputRecord]:
        """Return the remaining records at the end of the input."""
        records = self._reader.finish()
        self.error = self._reader.error
        return records


def partition_keeping_reader(format: str, partition_count: Callable[[InputRecord], int | None]) -> Reader:
    """Return a reader for a JSON format that keeps each record's partition.

    partition_count: returns the partition count of a record's topic, or None if the topic does not exist.
    """
    from rpk.out.records.json_reader import JsonReader, from_envelope, from_kcat

    convert = from_kcat if format == "kcat" else from_envelope

    def with_partition(item: dict[str, object]) -> InputRecord:
        record, partition = convert(item), item.get("partition")
        if not isinstance(partition, int) or isinstance(partition, bool) or partition < 0:
            raise ValueError('--keep-partitions requires a non-negative "partition" in each record')
        count = partition_count(record)
        if count is not None and partition >= count:
            raise ValueError(
                f"partition {partition} requires a topic with at least {partition + 1} partitions, but this one has {count}; add more with rpk topic add-partitions"
            )
        record["partition"] = partition
        return record

    return JsonReader(with_partition)


def writer_for(
    format: str,
    *,
    pretty: bool,
    meta_only: bool,
    terminal: bool,
    value_errors: bool,
) -> tuple[Render, Formatter | None]:
    """Return the renderer for a consume format, and its `Formatter` if it is a layout. Raises UsageError."""
    reject_unknown_format("--format", format)
    if format in ("json", "ndjson"):
        from rpk.out.records.envelope import json_formatter

        return json_formatter(
            pretty=pretty and format == "json",
            meta_only=meta_only,
            terminal=terminal,
            value_errors=value_errors,
        ), None
    if format == "kcat":
        from rpk.out.records.kcat import kcat_formatter

        return kcat_formatter(terminal=terminal), None
    from rpk.out.records.formatter import Formatter

    formatter = Formatter(VALUE_LAYOUT if format == "value" else format, terminal=terminal)
    return formatter.render, formatter
