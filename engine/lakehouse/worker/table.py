"""A topic's Iceberg table, which commits rows and their Kafka offsets atomically.

Each snapshot's summary records the next offset of every partition. A commit succeeds only if its parent is
still the table's latest snapshot. After any failure, the next writer therefore resumes at exactly those
offsets. `commits` handles the files of failed commits.
"""

import json
import logging
import re
from base64 import b64encode
from collections.abc import Mapping, Sequence
from typing import NamedTuple
from urllib.parse import quote_plus

import pyarrow as pa
import pyarrow.compute as pc
from pyiceberg.exceptions import CommitFailedException, NoSuchTableError, ValidationError
from pyiceberg.schema import sanitize_column_names
from pyiceberg.table import Table, TableProperties
from pyiceberg.table.metadata import TableMetadata
from pyiceberg.table.snapshots import Operation, Snapshot
from pyiceberg.transforms import parse_transform

from engine.lakehouse.errors import TableError
from engine.lakehouse.rows import SCHEMA, SYSTEM, SYSTEM_FIELD
from engine.lakehouse.worker.catalogs import TableCatalog
from engine.lakehouse.worker.format_versions import check_writable
from engine.lakehouse.worker.json_columns import json_labels, with_json_columns
from engine.lakehouse.worker.reasons import storage_error_reason
from engine.lakehouse.worker.snapshot_retention import SNAPSHOT_AGE_MS, ancestry
from engine.lakehouse.worker.table_files import without_history
from engine.lakehouse.worker.text_columns import with_column_types
from engine.lakehouse.worker.union_columns import UnionColumns, has_unlabelled_branches, labels_of
from engine.lakehouse.worker.values import JSON_TEXT

logger = logging.getLogger(__name__)

PROGRESS = "redpanda.topic-offsets"
"""The snapshot summary key for the offsets.

The latest value is also a table property, in case other engines expire those snapshots. It is also kept per
topic, as PROGRESS.ID, because clusters that share a bucket may write topics of the same name to one table.
"""
CREATOR = "redpanda.created-by"
"""The table property that names the table's creator until the first commit: a `Progress` without offsets."""
ATTEMPTS_MAX = 10
"""Attempts per commit while other writers commit to the same table."""
NO_ROWS = pa.schema([SYSTEM_FIELD]).empty_table()
PROPERTIES = {
    TableProperties.MANIFEST_MERGE_ENABLED: "true",
    TableProperties.METADATA_DELETE_AFTER_COMMIT_ENABLED: "true",
    TableProperties.MAX_SNAPSHOT_AGE_MS: str(SNAPSHOT_AGE_MS),
}
"""Initial properties of new tables; users' later changes are kept."""
NAME_MAX = 200
"""Maximum length of a partition value in a path, since directory names are limited to 255 characters."""

_FIELD = re.compile(r"(?:(\w+)\((?:(\d+)\s*,\s*)?)?([\w.]+)\)?")


def partition_fields(spec: str) -> tuple[tuple[str, str], ...]:
    """Parse a spec such as ``(hour(redpanda.timestamp), bucket(16, city))`` into (column, Iceberg transform) pairs."""
    fields = []
    for transform, number, column in _FIELD.findall(spec.strip()[1:-1]):
        name = transform or "identity"
        fields.append((column, f"{name}[{number}]" if number else name))
    return tuple(fields)


def partition_name(column: str, transform: str) -> str:
    """Return a partition field's name, such as ``redpanda_timestamp_hour``."""
    suffix = "" if transform == "identity" else "_" + transform.partition("[")[0]
    return column.replace(".", "_") + suffix


def _column(rows: pa.Table, name: str) -> pa.Array | None:
    """Return the column with the dotted `name`, or None if the rows have no such column."""
    first, *inner = name.split(".")
    if first not in rows.column_names:
        return None
    column = rows[first].combine_chunks()
    for each in inner:
        if not pa.types.is_struct(column.type) or column.type.get_field_index(each) < 0:
            return None
        column = pc.struct_field(column, each)
    return column


def _has_unnamed_field(field: pa.Field) -> bool:
    kind, inner = field.type, []
    if pa.types.is_struct(kind):
        inner = list(kind)
    elif pa.types.is_map(kind):
        inner = [kind.item_field]
    elif pa.types.is_list(kind):
        inner = [kind.value_field]
    return not field.name or any(map(_has_unnamed_field, inner))


def _name_length(value: str | bytes, transform: str) -> int:
    length = None if transform == "identity" else int(transform.removeprefix("truncate[")[:-1])
    text_value = value[:length]
    return len(quote_plus(text_value if isinstance(text_value, str) else b64encode(text_value)))


class OffsetsChanged(Exception):
    """Another broker committed records of the topic to the table, so its offsets must be reloaded."""


class Progress(NamedTuple):
    """The offsets up to which a topic is in its table."""

    topic_id: str
    """The topic's ID; a recreated topic starts from the beginning."""
    offsets: Mapping[int, int]
    """The first offset not yet in the table, by partition."""
    origin: str = ""
    """The ID of the topic that this one was restored from, or its own ID."""
    is_read_replica: bool = False
    restored_ends: Mapping[int, int] | None = None
    """The offsets below which the topic's records came from its origin's archive."""

    def text(self) -> str:
        """Serialize as JSON for the table's metadata."""
        fields = self._asdict()
        if not self.is_read_replica:
            del fields["is_read_replica"]
        if not self.restored_ends:
            del fields["restored_ends"]
        return json.dumps(fields, separators=(",", ":"))

    @classmethod
    def parse(cls, text: str) -> Progress:
        fields = json.loads(text)
        offsets = {int(name): offset for name, offset in fields["offsets"].items()}
        origin = fields.get("origin", fields["topic_id"])
        ends = {int(name): end for name, end in fields.get("restored_ends", {}).items()}
        return cls(fields["topic_id"], offsets, origin, fields.get("is_read_replica", False), ends or None)


def _capped(offsets: Mapping[int, int], ends: Mapping[int, int]) -> dict[int, int]:
    return {index: min(offset, ends.get(index, 0)) for index, offset in offsets.items()}


def progress_of(metadata: TableMetadata, topic_id: str | None = None) -> Progress | None:
    """Return the latest progress that a broker committed, optionally only for `topic_id`."""
    for snapshot in ancestry(
        {each.snapshot_id: each for each in metadata.snapshots}, metadata.current_snapshot_id
    ):
        text = None if snapshot.summary is None else snapshot.summary.get(PROGRESS)
        if text and (progress := Progress.parse(text)).topic_id == (topic_id or progress.topic_id):
            return progress
    text = metadata.properties.get(PROGRESS if topic_id is None else f"{PROGRESS}.{topic_id}")
    return None if text is None else Progress.parse(text)


def writers_of(metadata: TableMetadata) -> list[Progress]:
    """Return the progress of each topic that has committed to the table, or else that of its creator."""
    properties = metadata.properties
    names = [name for name in properties if name.startswith(f"{PROGRESS}.")]
    return [Progress.parse(properties[name]) for name in names or properties.keys() & {CREATOR}]


def _is_own_append(snapshot: Snapshot) -> bool:
    summary = snapshot.summary
    return summary is not None and summary.operation == Operation.APPEND and bool(summary.get(PROGRESS))


class TopicTable:
    """A topic's table, created if it is missing. Errors of pyiceberg and the object store propagate."""

    def __init__(
        self,
        catalog: TableCatalog,
        topic: str,
        topic_id: str,
        schema: pa.Schema = SCHEMA,
        spec: str | None = None,
        restored: tuple[str, Mapping[int, int]] | None = None,
        *,
        is_read_replica: bool = False,
        archived_ends: Mapping[int, int] | None = None,
    ) -> None:
        """`schema` is used for a new table, and `spec` is its partition spec (see `partition_fields`).

        For a topic restored from object storage, `restored` holds its origin and the offsets at which its
        partitions resumed. Below `archived_ends`, another cluster may have recovered the topic's records.
        """
        self._archived_ends = archived_ends or {}
        self._origin, self._first_offsets = restored or (topic_id, {})
        self._partitions = partition_fields(spec or catalog.default_spec(topic))
        self._schema = schema
        self._catalog = catalog
        self._topic = topic
        self._topic_id = topic_id
        self._is_read_replica = is_read_replica
        self._accepted_schemas: list[pa.Schema] = []
        catalog.check_commits()
        self._appender = catalog.appender(topic)
        self._appender.settle()
        self._table = self._load_or_create()
        check_writable(self._table.metadata)
        self.progress = self._read_progress()

    def _load_or_create(self) -> Table:
        try:
            return self._catalog.load(self._topic)
        except NoSuchTableError:
            properties = {**PROPERTIES, CREATOR: self._progress_at({}).text()}
            return self._catalog.create(self._topic, self._schema, properties)

    def _progress_at(self, offsets: Mapping[int, int]) -> Progress:
        ends = {index: end for index, end in self._first_offsets.items() if end}
        return Progress(self._topic_id, offsets, self._origin, self._is_read_replica, ends or None)

    def _read_progress(self) -> Progress:
        """Return where the topic continues. Raises `TableError` for a read replica in its source's table."""
        metadata = self._table.metadata
        related = [each for each in writers_of(metadata) if each.origin == self._origin]
        if self._is_read_replica and any(
            each.topic_id != self._topic_id and not each.is_read_replica for each in related
        ):
            raise TableError(
                "the table belongs to the source of this read replica: "
                f"run rpk topic alter-config {self._topic} --set redpanda.iceberg.mode=disabled"
            )
        latest = progress_of(metadata)
        if latest is None or latest.origin != self._origin:  # an unrelated topic has had the name since
            latest = max(related, key=lambda each: sum(each.offsets.values()), default=None)
            latest = None if latest is None else progress_of(metadata, latest.topic_id)
        if latest is not None and (latest.topic_id == self._topic_id or latest.is_read_replica):
            return self._progress_at(latest.offsets)  # a read replica has the offsets of its source
        # The table already has the restored records. Later offsets are reused for new records, so resume
        # no later than the restore point.
        offsets = _capped({} if latest is None else latest.offsets, self._first_offsets)
        for topic_id in {self._topic_id, *(each.topic_id for each in related)}:
            if (progress := progress_of(metadata, topic_id)) is None:
                continue
            written = progress.offsets
            if topic_id != self._topic_id:  # a recovered copy writes the archived records too
                written = _capped(_capped(written, progress.restored_ends or {}), self._archived_ends)
            offsets |= {index: max(offset, offsets.get(index, 0)) for index, offset in written.items()}
        return self._progress_at(offsets)

    def dead_letters(self, name: str) -> TopicTable:
        """Load or create the topic's dead-letter table."""
        return TopicTable(
            self._catalog,
            name,
            self._topic_id,
            restored=(self._origin, {}),
            is_read_replica=self._is_read_replica,
        )

    @property
    def needs_history(self) -> bool:
        """Whether the table has union columns without a branch label."""
        return has_unlabelled_branches(self._table.metadata)

    def fit(self, rows: pa.Table, history: Sequence[pa.Schema] = ()) -> pa.Table | str:
        """Add or widen columns to hold `rows`. Return the rows under the table's column names, or why they are incompatible.

        `history` holds the columns of schemas that earlier rows may have had.
        """
        if any(map(_has_unnamed_field, rows.schema)):
            return "a field has no name"  # such a column would make the table unwritable
        unions = UnionColumns(self._table.metadata)
        rows = with_json_columns(unions.renamed(rows, history), self._table.metadata)
        if unions.inferred or rows.schema not in self._accepted_schemas:
            table, base = self._table, without_history(self._table.metadata)
            changed = Table(
                table.name(), base, table.metadata_location, table.io, table.catalog, table.config
            )
            transaction = changed.transaction()
            try:
                with transaction.update_schema() as update:
                    update.union_by_name(rows.schema)
            except ValidationError, ValueError:
                return "its column types differ from the table's"
            try:
                sanitize_column_names(transaction.table_metadata.schema())
            except ValueError:  # such as "a-b" and "a_x2Db", which would make the table unwritable
                return "two of its columns would have the same name in Parquet files"
            schema = transaction.table_metadata.schema()
            labels = unions.inferred | labels_of(rows.schema, schema) | json_labels(rows.schema, schema)
            if added := {name: labels[name] for name in labels.keys() - self._table.properties.keys()}:
                transaction.set_properties(added)
            transaction.commit_transaction()
            if changed.metadata is not base:
                table.metadata, table.metadata_location = changed.metadata, changed.metadata_location
            self._accepted_schemas.append(rows.schema)
        return rows

    def with_column_types(self, rows: pa.Table) -> tuple[pa.Table, pa.Table]:
        """Cast the result of `fit` to the table's string and binary types. Return the valid rows and the
        non-UTF-8 rows.
        """
        return with_column_types(rows, self._table.schema())

    def has_partition(self, rows: pa.Table) -> pa.BooleanArray:
        """Return a mask of the rows with usable partition values. A single unusable value would fail the
        whole commit.
        """
        usable = pa.repeat(pa.scalar(value=True), rows.num_rows)
        for name, transform in self._partitions:
            column = _column(rows, name)
            if column is None:
                continue
            if pa.types.is_floating(column.type):
                # The library groups rows by equality, but NaN equals nothing and -0.0 equals 0.0.
                is_minus_zero = pc.and_(pc.equal(column, 0.0), pc.less(pc.divide(1.0, column), 0.0))
                is_unusable = pc.fill_null(pc.or_(pc.is_nan(column), is_minus_zero), fill_value=False)
                usable = pc.and_(usable, pc.invert(is_unusable))
            elif transform.startswith(("identity", "truncate")) and (
                column.type in (pa.string(), pa.binary(), JSON_TEXT)
            ):
                values = [each for each in pc.unique(column).to_pylist() if each is not None]
                long = [each for each in values if _name_length(each, transform) > NAME_MAX]
                usable = pc.and_(usable, pc.invert(pc.is_in(column, pa.array(long, column.type))))
        return usable

    def rows_from(self, offsets: Mapping[int, int]) -> set[tuple[int, int]]:
        """Return (partition, offset) of the table's rows at or after `offsets`."""
        system = self._table.scan(selected_fields=(SYSTEM,)).to_arrow()[SYSTEM].combine_chunks()
        positions = zip(
            system.field("partition").to_pylist(), system.field("offset").to_pylist(), strict=True
        )
        return {(partition, offset) for partition, offset in positions if offset >= offsets.get(partition, 0)}

    def append(self, tables: Sequence[pa.Table], offsets: Mapping[int, int]) -> None:
        """Commit rows together with the new `offsets`. Raises `OffsetsChanged` if the table's offsets no longer match
        `progress`.
        """
        new_progress = self._progress_at({**self.progress.offsets, **offsets})
        by_schema: dict[pa.Schema, list[pa.Table]] = {}
        for each in tables:
            by_schema.setdefault(each.schema, []).append(each)
        rows = [pa.concat_tables(group) for group in by_schema.values()] or [NO_ROWS]
        summary, own = {PROGRESS: new_progress.text()}, f"{PROGRESS}.{self._topic_id}"
        for _ in range(ATTEMPTS_MAX):
            properties = {**summary, own: new_progress.text()}
            if self._partition() and self._appender.append(self._table, rows, summary, properties, own):
                self.progress = new_progress
                return
            before, self._table = self._table, self._catalog.load(self._topic)
            if self._table.metadata.table_uuid != before.metadata.table_uuid:
                raise TableError("the table was dropped and created again during a commit")
            check_writable(self._table.metadata)
            if self._read_progress() != self.progress:
                raise OffsetsChanged
        raise TableError(f"other writers committed to the table first, {ATTEMPTS_MAX} times in a row")

    def _partition(self) -> bool:
        """Update the partition spec for new files if it differs. Return False if another commit came first."""
        schema, spec = self._table.schema(), self._table.spec()
        existing = {
            (schema.find_column_name(field.source_id) or "", str(field.transform)): field.name
            for field in spec.fields
            if str(field.transform) != "void"
        }
        if existing.keys() == set(self._partitions):
            return True
        columns = schema.column_names
        for column, _ in self._partitions:
            if column not in columns:
                headers = f"{SYSTEM}.headers"
                known = ", ".join(name for name in columns if name != SYSTEM and not name.startswith(headers))
                raise ValueError(
                    f"redpanda.iceberg.partition.spec names the unknown column {column}; the columns are {known}"
                )
        update = self._table.update_spec()
        for field, name in existing.items():
            if field not in self._partitions:
                update.remove_field(name)
        for column, transform in self._partitions:
            if (column, transform) not in existing:
                update.add_field(column, parse_transform(transform), partition_name(column, transform))
        try:
            update.commit()
        except CommitFailedException:
            return False
        return True

    def expire_snapshots(self) -> None:
        """Expire old snapshots and delete their files. A failure is logged, and the next call retries."""
        try:
            self._catalog.expiry(self._topic).run(self._table, _is_own_append)
        except CommitFailedException:
            pass  # another commit came first
        except Exception as error:  # noqa: BLE001 - the rows are committed, whatever the libraries raise here
            logger.error(
                "snapshot expiry of the table %s failed: %s", self._topic, storage_error_reason(error)
            )
