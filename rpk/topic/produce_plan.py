"""Validates the flags of `rpk topic produce`, and turns them into a plan. It contacts no broker."""

from typing import TYPE_CHECKING, NamedTuple

from rpk.client.records.partitioners import partitioner_named
from rpk.client.records.producer import COMPRESSIONS, DELIVERY_TIMEOUT_DEFAULT_MS, ProducerOptions
from rpk.config.durations import parse_duration
from rpk.config.lists import comma_separated
from rpk.out.colour import is_terminal
from rpk.out.errors import RpkError, UsageError
from rpk.out.records.formatter import Formatter
from rpk.topic.produce_session import RecordDefaults
from rpk.topic.produce_topics import TopicCheck
from rpk.topic.record_formats import (
    JSON_WORDS,
    partition_keeping_reader,
    reader_for,
    refuse_file_name,
    reject_unknown_format,
)

if TYPE_CHECKING:
    from rpk.config.run import Run
    from rpk.out.records.incoming import InputRecord, Reader
    from rpk.topic.produce_flags import ProduceFlags

TABLE_FORMATS = ("csv", "tsv")
PARTITION_MAX = 0x7FFF_FFFF
TRANSACTIONAL_ID_BYTES_MAX = 0x7FFF


class Plan(NamedTuple):
    """A validated command line. `formatter` prints the acknowledgements, if they are wanted.

    `preview` is a second reader, for a format with timestamps.
    """

    reader: Reader
    formatter: Formatter | None
    defaults: RecordDefaults
    topics: TopicCheck
    options: ProducerOptions
    dry_run: bool
    format: str
    preview: Reader | None


def plan(run: Run, flags: ProduceFlags) -> Plan:
    """Return the reader and the producer settings that the flags describe. Raises UsageError."""
    _check_flags(run, flags)
    defaults = RecordDefaults(
        topic=flags.topic,
        topic_wins=flags.format in JSON_WORDS,
        key=None if flags.key is None else flags.key.encode("utf-8", "surrogateescape"),
        partition=flags.partition,
        headers=tuple(map(_header, flags.header or ())),
        empty_is_null=flags.tombstone,
    )
    topics = TopicCheck(run, create=flags.allow_auto_topic_creation and not flags.dry_run)
    reader = _reader(run, flags, topics)
    formatter = _formatter(run, flags.output_format)
    if flags.topic is None and "topic" not in reader.fields:
        hint = r"name a topic, or read it from the input with %t, as in -f '%t %v\n'"
        if flags.timestamp:  # kcat's -t TOPIC is the deprecated --timestamp here
            hint = f"omit -t, as in rpk topic produce {flags.timestamp}"
        raise UsageError("missing topic", hint=hint)
    if any((flags.schema_id, flags.schema_key_id, flags.schema_type, flags.schema_key_type)):
        reader, defaults = _with_schemas(run, flags, reader, defaults)
    preview = _reader(run, flags, topics) if "timestamp" in reader.fields else None
    options = _producer_options(run, flags, formatter)
    return Plan(reader, formatter, defaults, topics, options, flags.dry_run, flags.format, preview)


def _check_flags(run: Run, flags: ProduceFlags) -> None:
    deprecated = {
        "--num": flags.num,
        "--timestamp": flags.timestamp,
        "--jvm-partitioner": flags.jvm_partitioner or None,
    }
    for flag, value in deprecated.items():
        if value is not None:
            run.out.warning(f"{flag} is deprecated and has no effect")
    schema_flags = {
        "--schema-id": flags.schema_id,
        "--schema-key-id": flags.schema_key_id,
        "--schema-type": flags.schema_type,
        "--schema-key-type": flags.schema_key_type,
    }
    for flag, text in schema_flags.items():
        if text == "" and not run.out.compatible:
            raise UsageError(f"{flag} is empty", hint="check for an unset variable, or omit the flag")
    if flags.compression not in COMPRESSIONS:
        raise UsageError(
            f"unknown --compression {flags.compression}", hint=f"use one of {', '.join(COMPRESSIONS)}"
        )
    if flags.transactional_id is not None and (flags.acks != -1 or not flags.transactional_id):
        raise UsageError("a transaction requires a transactional ID and --acks -1")
    if len((flags.transactional_id or "").encode()) > TRANSACTIONAL_ID_BYTES_MAX:
        raise UsageError(f"the transactional ID is longer than {TRANSACTIONAL_ID_BYTES_MAX} bytes")
    if flags.acks not in (-1, 0, 1):
        raise UsageError(f"invalid --acks {flags.acks}", hint="use -1, 0 or 1")
    if not -1 <= flags.partition <= PARTITION_MAX:
        raise UsageError(f"--partition {flags.partition} is not a partition number")
    if (size := flags.max_message_bytes) != -1 and not 1000 <= size <= 1_000_000_000:
        raise UsageError(f"--max-message-bytes must be between 1000 and 1000000000, got {size}")


def _header(text: str) -> tuple[str, bytes | None]:
    """Parse a `-H` header, splitting at the first `:` or `=`. Raises UsageError."""
    separators = [at for at in (text.find(":"), text.find("=")) if at >= 0]
    if not separators or min(separators) == 0:
        raise UsageError(f"invalid --header {text}", hint="use -H key:value or -H key=value")
    at = min(separators)
    return text[:at], text[at + 1 :].encode("utf-8", "surrogateescape")


def _reader(run: Run, flags: ProduceFlags, topics: TopicCheck) -> Reader:
    columns = comma_separated(flags.columns) if flags.columns else None
    if flags.format in TABLE_FORMATS and not flags.keep_partitions:
        from rpk.out.records.csv_reader import CsvReader

        return CsvReader(
            flags.format,
            separator=flags.separator,
            key_column=flags.key_column,
            columns=columns,
            requires_names=bool(flags.schema_id),
        )
    table_flags = {"--key-column": flags.key_column, "--separator": flags.separator, "--columns": columns}
    for flag, value in table_flags.items():
        if value is not None:
            raise UsageError(f"{flag} requires -f csv or -f tsv")
    if flags.keep_partitions:
        return _keeping_partitions(flags, topics)
    return reader_for(flags.format, strict=flags.strict, lines=not run.out.compatible)


def _keeping_partitions(flags: ProduceFlags, topics: TopicCheck) -> Reader:
    if flags.format not in JSON_WORDS:
        raise UsageError(
            "--keep-partitions requires JSON records", hint="add -f json, or read the partition with %p"
        )
    if flags.partition != -1:
        raise UsageError("--keep-partitions cannot be combined with --partition")

    def partition_count(record: InputRecord) -> int | None:
        name = flags.topic or record.get("topic")
        try:
            return None if name is None else len(topics(name).partitions)
        except RpkError:  # reported when the record is sent, after those before it
            return None

    return partition_keeping_reader(flags.format, partition_count)


def _with_schemas(
    run: Run, flags: ProduceFlags, reader: Reader, defaults: RecordDefaults
) -> tuple[Reader, RecordDefaults]:
    """Return an encoding reader and the defaults left to apply."""
    import json

    from rpk.topic.schemas import encoding_reader, selected_schema

    values = selected_schema("value", flags.schema_id, flags.schema_type)
    keys = selected_schema("key", flags.schema_key_id, flags.schema_key_type)
    if flags.format in TABLE_FORMATS:
        values = values and values._replace(to_row=json.loads, decimal_marks=set())
        if keys and (key_column := flags.key_column):
            keys = keys._replace(to_row=lambda cell: {key_column: cell.decode()})
    reader = encoding_reader(
        run,
        reader,
        (values, keys),
        defaults.topic_of,
        defaults.key,
        empty_is_null=defaults.empty_is_null,
        creates_topics=flags.allow_auto_topic_creation,
    )
    # With a key schema, the reader encodes and applies the default key.
    return reader, defaults if keys is None else defaults._replace(key=None)


def _formatter(run: Run, layout: str) -> Formatter | None:
    reject_unknown_format("--output-format", layout, ())
    refuse_file_name("--output-format", layout)
    return Formatter(layout, terminal=is_terminal(run.out.stdout)) if layout else None


def _producer_options(run: Run, flags: ProduceFlags, formatter: Formatter | None) -> ProducerOptions:
    return ProducerOptions(
        acks=flags.acks,
        compression=flags.compression,
        delivery_timeout_ms=_delivery_timeout_ms(run, flags.delivery_timeout),
        max_message_bytes=flags.max_message_bytes,
        reports=formatter is not None,
        keep_headers=formatter is not None
        and (formatter.needs_batches or not formatter.verbs.isdisjoint("hH")),
        transactional_id=flags.transactional_id,
        partitioner=partitioner_named(flags.partitioner),
    )


def _delivery_timeout_ms(run: Run, text: str) -> int:
    seconds = parse_duration(text, option_name="--delivery-timeout")
    if seconds == 0:
        seconds = min(max(run.timeout_s(DELIVERY_TIMEOUT_DEFAULT_MS / 1000), 1), 86400)
    if not 1 <= seconds <= 86400:
        raise UsageError(f"--delivery-timeout must be between 1s and 24h, got {text}")
    return int(seconds * 1000)
