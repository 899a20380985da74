"""Turns the record batches of one topic into rows, and commits them to its table."""

import logging
from collections.abc import Iterator
from typing import Any

import pyarrow as pa
import pyarrow.compute as pc

from engine.lakehouse.mode import KEY_VALUE, Mode
from engine.lakehouse.rows import SCHEMA, SYSTEM, SYSTEM_FIELD, Row, table
from engine.lakehouse.settings import TableSettings
from engine.lakehouse.worker.bucket import Bucket
from engine.lakehouse.worker.catalogs import shared_catalog
from engine.lakehouse.worker.drops import drop_table, earlier_ids
from engine.lakehouse.worker.reasons import REASON_CHARS_MAX
from engine.lakehouse.worker.table import TopicTable
from engine.lakehouse.worker.translation import (
    InvalidRecord,
    Schemas,
    SchemaText,
    Translator,
    UnknownSchemas,
    avro_columns,
)
from engine.wire.batch_header import LOG_APPEND_TIME, Buffer, iter_headers
from engine.wire.errors import DecodeError
from engine.wire.records import iter_records

logger = logging.getLogger(__name__)

INVALID_RECORD_BYTES = 200
"""Approximate memory overhead of an invalid record, beyond its value."""
SYSTEM_SCHEMA = pa.schema([SYSTEM_FIELD])


class Writer:
    """The state of one session. Its public methods handle the requests listed in `__main__`. One thread at a time."""

    def __init__(self, settings: TableSettings) -> None:
        self._catalog = shared_catalog(settings)
        self._store = settings.store
        self._history: list[pa.Schema] = []
        self._schemas = Schemas()
        self._topic = ""
        self._topic_id = ""
        self._dead_letter_table: str | None = None
        self._translator: Translator
        self._table: TopicTable | None = None
        self._tables: list[pa.Table] = []
        """Uncommitted rows."""
        self._invalid: list[tuple[int, InvalidRecord]] = []
        """Uncommitted invalid records, each with its partition."""

    def _discard_rows(self) -> None:
        self._tables.clear()
        self._invalid.clear()
        self._table = None

    def open(self, head: dict[str, Any], _body: Buffer) -> dict[str, Any]:
        """Load or create the topic's table and return its offsets."""
        self._discard_rows()
        self._topic, self._topic_id, self._dead_letter_table = (
            head["topic"],
            head["topic_id"],
            head["misfits"],
        )
        mode = Mode.parse(head["mode"])
        latest = head["schema"]
        self._translator = Translator(mode, self._schemas, None if latest is None else SchemaText(*latest))
        schema = SCHEMA if mode.kind == KEY_VALUE else SYSTEM_SCHEMA
        first_offsets = {int(index): offset for index, offset in head["first_offsets"].items()}
        restored = head["origin"], first_offsets
        self._table = TopicTable(
            self._catalog,
            self._topic,
            self._topic_id,
            schema,
            head["spec"],
            restored,
            is_read_replica=head.get("is_read_replica", False),
            archived_ends={int(index): end for index, end in head.get("archived_ends", {}).items()},
        )
        flags = {"needs_history": True} if self._table.needs_history else {}
        return {"offsets": self._table.progress.offsets, **flags}

    def history(self, head: dict[str, Any], _body: Buffer) -> dict[str, Any]:
        """Remember Avro schemas that the table's earlier rows may have had."""
        self._history += avro_columns(SchemaText(*each) for each in head["schemas"])
        return {}

    def schema(self, head: dict[str, Any], _body: Buffer) -> dict[str, Any]:
        text = head["schema"]
        self._schemas.add(head["number"], None if text is None else SchemaText(*text))
        return {}

    def add(self, head: dict[str, Any], body: Buffer) -> dict[str, Any]:
        """Translate and buffer the batches' records from offset `start` on."""
        assert self._table is not None
        partition = head["partition"]
        try:
            translation = self._translator.translate(partition, list(_rows(body, head["start"])))
        except UnknownSchemas as unknown:
            return {"unknown": sorted(unknown.schema_keys, key=lambda each: (isinstance(each, str), each))}
        invalid_records = list(translation.invalid_records)

        def leave_out(rows: pa.Table, reason: str) -> None:
            offsets = set(rows[SYSTEM].combine_chunks().field("offset").to_pylist())
            invalid_records.extend(
                InvalidRecord(row, reason) for row in _rows(body, head["start"]) if row.offset in offsets
            )

        for translated in translation.tables:
            each = self._table.fit(translated, self._history)
            if isinstance(each, str):
                leave_out(translated, each)
                continue
            each, not_utf8 = self._table.with_column_types(each)
            if not_utf8.num_rows:
                leave_out(not_utf8, "a value for a string column is not valid UTF-8")
            has_partition = self._table.has_partition(each)
            if has_partition.false_count:
                leave_out(
                    each.filter(pc.invert(has_partition)),
                    "a partition value of redpanda.iceberg.partition.spec is too long, NaN or -0.0",
                )
                each = each.filter(has_partition)
            self._tables.append(each)
        self._invalid += [(partition, invalid) for invalid in invalid_records]
        waiting = sum(each.nbytes for each in self._tables)
        waiting += sum(len(invalid.row.value or b"") + INVALID_RECORD_BYTES for _, invalid in self._invalid)
        return {"bytes": waiting}

    def commit(self, head: dict[str, Any], _body: Buffer) -> dict[str, Any]:
        """Commit all buffered rows atomically."""
        assert self._table is not None
        offsets = {int(name): offset for name, offset in head["offsets"].items()}
        if self._invalid and self._dead_letter_table is not None:
            self._write_dead_letters(self._table, offsets, self._dead_letter_table)
        self._table.append(self._tables, offsets)
        committed = {
            "rows": sum(each.num_rows for each in self._tables),
            "misfits": len(self._invalid),
            "reason": self._latest_reason(),
        }
        self._tables.clear()
        self._invalid.clear()
        self._table.expire_snapshots()
        return committed

    def _latest_reason(self) -> str:
        """Describe the latest invalid record, or return an empty string if there is none."""
        if not self._invalid:
            return ""
        partition, (row, reason) = max(self._invalid, key=lambda each: each[1].row.timestamp_ms)
        return f"offset {row.offset} of partition {partition}: {reason}"[:REASON_CHARS_MAX]

    def _write_dead_letters(self, rows: TopicTable, offsets: dict[int, int], name: str) -> None:
        """Write the invalid records to the dead-letter table.

        This precedes the main commit, so skip records that an attempt which crashed in between has already
        written.
        """
        kept = rows.dead_letters(name)
        done = rows.progress.offsets
        existing: set[tuple[int, int]] = set()
        if any(offset > done.get(partition, 0) for partition, offset in kept.progress.offsets.items()):
            existing = kept.rows_from(done)
        new = [(at, invalid.row) for at, invalid in self._invalid if (at, invalid.row.offset) not in existing]
        kept.append(
            [
                table(partition, [row for at, row in new if at == partition])
                for partition in {at for at, _ in new}
            ],
            offsets,
        )
        kept.expire_snapshots()

    def drop(self, head: dict[str, Any], _body: Buffer) -> dict[str, Any]:
        """Drop a topic's table and dead-letter table, if they exist."""
        self._discard_rows()
        topic_id, mounts = head["topic_id"], head.get("mounts")
        earlier = () if mounts is None else earlier_ids(Bucket(self._store), mounts, topic_id)
        for name in (head["topic"], head["misfits"]):
            drop_table(self._catalog, name, topic_id, earlier)
        return {}


def _rows(batches: Buffer, start: int) -> Iterator[Row]:
    for at, header in iter_headers(batches):
        if header.is_control:
            continue
        kind = int(bool(header.attributes & LOG_APPEND_TIME))
        try:
            records = list(iter_records(batches, at))
        except DecodeError:
            # The checksum is valid, so the batch was produced this way and no replica has a better copy.
            logger.error(
                "skipping offsets %d-%d: their batch cannot be decoded",
                header.base_offset,
                header.last_offset,
            )
            continue
        for record in records:
            if record.offset >= start:
                yield Row(record.offset, record.timestamp, kind, record.key, record.value, record.headers)
