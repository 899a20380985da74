"""The arguments and flags of `rpk topic produce`."""

from dataclasses import dataclass
from typing import Annotated

from typer import Argument, Option

from rpk.config.flag_values import size_option
from rpk.config.parameters import VERBATIM

DEFAULT_OUTPUT = r"Produced to partition %p at offset %o with timestamp %d.\n"


@dataclass(kw_only=True)
class ProduceFlags:
    """The command line, before validation."""

    topic: Annotated[
        str | None, Argument(help="Topic name; optional if the format reads each record's topic with %t.")
    ] = None
    format: Annotated[
        str,
        Option(
            "-f",
            "--format",
            metavar="FORMAT",
            help="Input format: a layout, json, ndjson, kcat, value, csv or tsv.",
        ),
        VERBATIM,
    ] = r"%v\n"
    output_format: Annotated[
        str,
        Option(
            "-o",
            "--output-format",
            metavar="LAYOUT",
            help="Layout to print for each acknowledged record; '' prints nothing.",
        ),
        VERBATIM,
    ] = DEFAULT_OUTPUT
    compression: Annotated[
        str, Option("-z", "--compression", help="Compression codec: none, gzip, snappy, lz4 or zstd.")
    ] = "snappy"
    acks: Annotated[
        int,
        Option(
            "--acks", help="Required acknowledgements: -1 (all in-sync replicas), 1 (leader) or 0 (none)."
        ),
    ] = -1
    delivery_timeout: Annotated[
        str,
        Option(
            "--delivery-timeout",
            metavar="DURATION",
            help="Maximum time to deliver a record, at least 1s; 0 means --timeout if given, else 2m.",
        ),
    ] = "0"
    partition: Annotated[
        int, Option("-p", "--partition", help="Produce to this partition; -1 partitions by key.")
    ] = -1
    max_message_bytes: Annotated[
        int,
        Option(
            "--max-message-bytes",
            metavar="SIZE",
            parser=size_option("--max-message-bytes"),
            help="Maximum request size, such as 5MiB; -1 means about 1 MiB, as for a default topic.",
        ),
    ] = -1
    key: Annotated[str | None, Option("-k", "--key", help="Key for records that have none."), VERBATIM] = None
    header: Annotated[
        list[str] | None,
        Option("-H", "--header", metavar="KEY:VALUE", help="Header to add to every record (repeatable)."),
    ] = None
    tombstone: Annotated[
        bool,
        Option(
            "-Z",
            "--tombstone",
            help="Produce empty values as null (tombstones); --partitioner must match the key's producer.",
        ),
    ] = False
    allow_auto_topic_creation: Annotated[
        bool,
        Option("--allow-auto-topic-creation", help="Let the broker create the topic if it does not exist."),
    ] = False
    transactional_id: Annotated[
        str | None,
        Option(
            "--transactional-id",
            metavar="ID",
            help="Produce all records in one transaction with this transactional ID.",
        ),
    ] = None
    strict: Annotated[bool, Option("--strict", help="Fail if the last record lacks its final delimiter.")] = (
        False
    )
    dry_run: Annotated[
        bool, Option("--dry-run", help="Check the input against the topic's limits without producing it.")
    ] = False
    schema_id: Annotated[
        str | None,
        Option("--schema-id", help="Schema ID for values, or 'topic' for the topic's latest schema."),
        VERBATIM,
    ] = None
    schema_key_id: Annotated[
        str | None,
        Option("--schema-key-id", help="Schema ID for keys, or 'topic' for the topic's latest schema."),
        VERBATIM,
    ] = None
    schema_type: Annotated[
        str | None, Option("--schema-type", help="Protobuf message name for values."), VERBATIM
    ] = None
    schema_key_type: Annotated[
        str | None, Option("--schema-key-type", help="Protobuf message name for keys."), VERBATIM
    ] = None
    num: Annotated[int | None, Option("-n", "--num", hidden=True)] = None
    jvm_partitioner: Annotated[bool, Option("-j", "--jvm-partitioner", hidden=True)] = False
    timestamp: Annotated[str | None, Option("-t", "--timestamp", hidden=True)] = None
    keep_partitions: Annotated[
        bool,
        Option("--keep-partitions", help="Produce each JSON record to the partition in its partition field."),
    ] = False
    key_column: Annotated[
        str | None,
        Option("--key-column", metavar="NAME", help="Column of csv or tsv input to use as the key."),
    ] = None
    separator: Annotated[
        str | None,
        Option(
            "--separator",
            metavar="CHAR",
            help="Separator of csv input, such as ';' or tab; detected by default.",
        ),
    ] = None
    partitioner: Annotated[
        str,
        Option(
            "--partitioner",
            metavar="CLIENT",
            help="Hash keys as this client does: java (murmur2), librdkafka (crc32, as in kcat) or sarama (fnv1a).",
        ),
    ] = "java"
    columns: Annotated[
        list[str] | None,
        Option("--columns", metavar="LIST", help="Column names for csv or tsv input that has no header row."),
    ] = None
