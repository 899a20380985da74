"""Selection of the reader or writer for `-f`: a named format or a layout. Only the selected one is imported."""

import re
from typing import TYPE_CHECKING

from rpk.out.errors import UsageError

if TYPE_CHECKING:
    from collections.abc import Callable

    from rpk.out.records.formatter import Formatter
    from rpk.out.records.incoming import InputRecord, Reader
    from rpk.out.records.view import Render

VALUE_LAYOUT = r"%v\n"
JSON_WORDS = ("json", "ndjson", "kcat")
WORDS = (*JSON_WORDS, "value")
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


def reader_for(format: str, *, strict: bool, lines: bool = True) -> Reader:
    """Return the reader for a produce format. Raises UsageError.

    lines: False to read a layout's input as a stream of bytes, as Redpanda's rpk does, rather than as lines of text.
    """
    reject_unknown_format("--format", format, (*WORDS, "csv", "tsv"))
    if format in JSON_WORDS:
        from rpk.out.records.json_reader import JsonReader, from_envelope, from_kcat

        return JsonReader(from_kcat if format == "kcat" else from_envelope)
    from rpk.out.records.reader import LayoutReader

    layout = VALUE_LAYOUT if format == "value" else format
    reader = LayoutReader(layout, strict=strict, lines=lines)
    is_lines = layout.endswith((r"\n", "\n"))  # as opposed to \x0a
    if not (lines and reader.layout.is_text and (is_lines or reader.layout.ends_with_json)):
        return reader
    from rpk.out.records.text_reader import TextReader

    return TextReader(
        reader,
        converts_line_ends=is_lines and not any(each in layout for each in (r"\r", r"\x0d", "\r")),
        splits_lines=is_lines and not layout.endswith((r"{json}\n", "{json}\n")),
        splits_json=reader.layout.columns == ("value",),
    )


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
