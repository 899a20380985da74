"""`rpk topic query`: SQL over the current records of topics."""

import re
import time
from collections.abc import Callable, Iterator
from contextlib import closing
from functools import partial
from pathlib import Path
from typing import Annotated, Any

from typer import Argument, Option

from rpk.client.kafka.client import connect
from rpk.client.kafka.model import Topic
from rpk.config.run import Run, current
from rpk.out.errors import OperationFailed, UsageError
from rpk.out.records.view import headers_of
from rpk.topic.offsets import END, OffsetRange, parse_offset_range
from rpk.topic.query_result import print_result
from rpk.topic.query_tables import NEEDS_EXTENSION, TopicTables
from rpk.topic.query_text import quoted
from rpk.topic.read_replicas import replica_names, staleness

Decode = Callable[[Any], bytes | None]

EXAMPLES = (
    ("rpk topic query 'select count(*) from orders'", "count the records"),
    (
        "rpk topic query \"select decode(value)->>'$.city' as city, count(*) as n from clicks group by city\"",
        "group by a field of JSON values",
    ),
    ("rpk topic query 'select redpanda.key, value from orders' -o @-1h", "query only the last hour"),
)
OUTPUT = {"COLUMN": "each selected column, by name; bytes are text, or {base64} if they are not UTF-8"}
ROWS = 100_000
"""The number of rows passed to DuckDB at once."""
ROWS_BYTES = 64 << 20
FETCH_BYTES = 32 << 20
CHUNK = "rows:chunk"
"""The view of the rows being inserted. No topic name has a colon."""


def command(
    sql: Annotated[str, Argument(metavar="SQL", help="SQL statement; its table names are topics.")],
    offset: Annotated[
        str,
        Option(
            "-o",
            "--offset",
            metavar="RANGE",
            help="Range of records to query: start, +N, -N, N:M, @-1h, @T1:T2. Stops at the current end.",
        ),
    ] = "start",
    use_schema_registry: Annotated[
        bool, Option("--use-schema-registry", help="Decode values to JSON with the Schema Registry.")
    ] = False,
    full_scan: Annotated[
        bool,
        Option(
            "--full-scan/--no-full-scan", help="Search to the end of the log for the records of a time range."
        ),
    ] = True,
) -> None:
    """Query topics with SQL, using DuckDB on this machine.

    Reads the committed records (all, or the --offset range) into temporary files, which are deleted when the
    command exits. Put a topic name that is not a plain identifier in double quotes: from "my-orders".

    The columns are those of the topic's Iceberg table: value, and the struct redpanda with partition, offset,
    timestamp, timestamp_type, key and headers. Keys and values are bytes: decode(value) returns text, and
    value->>'$.name' returns a field of a JSON value. With --use-schema-registry, values that have a schema
    are JSON. `copy (select …) to 'orders.parquet'` writes a file.
    """
    run = current()
    offset_range = parse_offset_range(offset, int(time.time() * 1000))
    if offset_range.end is None:
        offset_range = OffsetRange(start=offset_range.start, end=END)
    try:
        import duckdb
        import pyarrow  # noqa: F401 - what is missing is said before anything is read
    except ImportError as error:
        from rpk.system.extras import install_fix

        raise OperationFailed(
            f"rpk topic query requires {error.name}", hint=install_fix("query"), name="MISSING_EXTRA"
        ) from error
    from tempfile import TemporaryDirectory

    with (
        TemporaryDirectory(prefix="rpk-query-") as directory,
        closing(duckdb.connect(f"{directory}/records")) as database,
    ):
        decode = _decoder(run) if use_schema_registry else None
        loaded: list[Topic] = []

        def load(topic: Topic) -> None:
            loaded.append(topic)
            _load(run, database, topic, offset_range, decode, full_scan=full_scan)

        tables = TopicTables(run, database, Path(directory), find=lambda name: _topic(run, name), load=load)
        try:
            tables.execute(sql)
            print_result(run, database)
        except duckdb.Error as error:
            cause = " ".join(str(error).split())
            raise UsageError(
                "the SQL statement failed", cause=cause, hint=_hint(cause), name="INVALID_SQL"
            ) from error
    if (stale := staleness(run, replica_names(loaded))) is not None:
        raise stale


def _hint(cause: str) -> str | None:
    """Return a hint for a common DuckDB error, or None."""
    if 'syntax error at or near "-"' in cause:
        return 'put a topic name with hyphens in double quotes: from "my-orders"'
    if "does not exist because schema" in cause or re.search(r'No files found .* "[\w.]+"', cause):
        return 'put a topic name with dots in double quotes: from "shop.orders"'
    if NEEDS_EXTENSION in cause:
        return 'put a topic name with dots in double quotes: from "orders.avro"; for a file, begin with: install EXTENSION;'
    if "Malformed JSON" in cause or "Failure in decode" in cause:
        return "some values are not JSON: skip them with where json_valid(try(decode(value)))"
    if "Referenced column" in cause:
        return "the columns are value and redpanda; select a JSON field with decode(value)->>'$.name'"
    return None


def _topic(run: Run, name: str) -> Topic:
    with connect(run) as client:
        return client.named_topics([name])[0]


def _decoder(run: Run) -> Decode:
    """Return a function that decodes a record's value to JSON with its schema."""
    from rpk.client.record_schemas import TopicSchemas
    from rpk.client.schema_contexts import TopicContexts

    schemas = TopicSchemas(TopicContexts(run))

    def decode(record: Any) -> bytes | None:  # noqa: ANN401 - a record of the client
        value: bytes | None = record.value()
        try:
            return None if value is None else schemas[record.topic()].decode(value, headers_of(record))
        except ValueError as error:
            where = f"{record.topic()}/{record.partition()} at offset {record.offset()}"
            raise OperationFailed(
                f"cannot decode the value of {where}",
                cause=str(error),
                hint="omit --use-schema-registry to query the raw values",
            ) from error

    return decode


def _load(
    run: Run,
    database: Any,  # noqa: ANN401 - DuckDB's connection
    topic: Topic,
    offset_range: OffsetRange,
    decode: Decode | None,
    *,
    full_scan: bool,
) -> None:
    """Create a table with the topic's records."""
    from engine.lakehouse.rows import table
    from rpk.out.progress import Progress

    name = quoted(topic.name)
    database.register(CHUNK, table(0, []))
    database.execute(f"create table {name} as from {quoted(CHUNK)}")
    with Progress(run.out, f"records of {topic.name} read") as progress:
        for partition, rows in _records(
            run, topic, offset_range, decode, progress.update, full_scan=full_scan
        ):
            database.register(CHUNK, table(partition, rows))
            database.execute(f"insert into {name} from {quoted(CHUNK)}")
    database.unregister(CHUNK)


def _records(
    run: Run,
    topic: Topic,
    offset_range: OffsetRange,
    decode: Decode | None,
    on_progress: Callable[[int], None],
    *,
    full_scan: bool,
) -> Iterator[tuple[int, list[Any]]]:
    """Yield (partition, rows) chunks. `on_progress` is called with the number of records read so far."""
    from engine.lakehouse.rows import Row
    from rpk.client.records.cluster import Cluster
    from rpk.client.records.consumer import RecordConsumer
    from rpk.client.records.header_names import text_header_names
    from rpk.client.records.librdkafka import SHORT_FETCH_WAIT_MS, ConsumerOptions
    from rpk.topic.consume.monitor import Monitor
    from rpk.topic.consume.ranges import read_range
    from rpk.topic.consume.session import Context, Selection

    options = ConsumerOptions(
        read_committed=True,
        fetch_max_wait_ms=SHORT_FETCH_WAIT_MS,
        fetch_max_bytes=FETCH_BYTES,
        fetch_max_partition_bytes=FETCH_BYTES // 4,
    )
    with (
        closing(Cluster(run)) as cluster,
        closing(RecordConsumer(run, cluster, options)) as source,
        text_header_names(),
    ):
        cluster.covering([topic])
        partitions = [(topic.name, each.index) for each in topic.partitions]
        monitor = Monitor(run, cluster, options, timeout_s=run.timeout_s(0.0))
        open_source = partial(RecordConsumer, run, cluster)
        session = read_range(
            Context(run.out, monitor),
            source,
            open_source,
            partitions,
            offset_range,
            Selection(),
            full_scan=full_scan,
        )
        rows: dict[int, list[Row]] = {index: [] for _, index in partitions}
        size_bytes = count = 0
        for records in session:
            on_progress(session.progress.fetched)
            for record in records:
                kind, timestamp_ms = record.timestamp()
                value = record.value() if decode is None else decode(record)
                row = Row(
                    record.offset(),
                    timestamp_ms,
                    max(kind - 1, 0),
                    record.key(),
                    value,
                    headers_of(record) or (),
                )
                rows[record.partition()].append(row)
                size_bytes += len(row.key or b"") + len(row.value or b"")
            count += len(records)
            if count >= ROWS or size_bytes >= ROWS_BYTES:
                yield from (each for each in rows.items() if each[1])
                rows, size_bytes, count = {index: [] for index in rows}, 0, 0
        session.check_topics()
        session.check_complete()
        yield from (each for each in rows.items() if each[1])
