"""Translates a topic's records into table rows, and separates out the invalid records."""

import threading
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import lru_cache, partial
from typing import NamedTuple

import pyarrow as pa

from engine.lakehouse.errors import InvalidRecordError
from engine.lakehouse.mode import BY_ID, KEY_VALUE, LATEST, Mode
from engine.lakehouse.rows import SYSTEM, SYSTEM_FIELD, Row, system_column, table
from engine.lakehouse.worker.reasons import invalid_reason
from engine.lakehouse.worker.values import Fields, ValueDecoder
from engine.model.schema_tag import split_tag
from engine.schemas.source import Reference, Source

SchemaKey = int | str
"""A schema's id, or its GUID."""
SCHEMAS_MAX = 1_000
"""Number of compiled schemas cached between commits."""
SCHEMA_MISSING = "schema not found"
DATA = "data"
"""The subfield of the `redpanda` column that holds a value's own field named `redpanda`."""
_TOMBSTONE = Fields(pa.struct([]), {})
_compiling = threading.Lock()
"""protoc and the warning filters are not thread-safe."""


class SchemaText(NamedTuple):
    """A schema's type, text and references, as stored in the Schema Registry."""

    type: str
    text: str
    references: tuple[tuple[str, str], ...]


class UnknownSchemas(Exception):
    """These schemas must be requested from the broker first."""

    def __init__(self, schema_keys: set[SchemaKey]) -> None:
        super().__init__(schema_keys)
        self.schema_keys = schema_keys


class InvalidRecord(NamedTuple):
    """A record that cannot be converted to a row, and the reason."""

    row: Row
    reason: str


class Translation(NamedTuple):
    """The result of translating some records of one partition."""

    tables: Sequence[pa.Table]
    """One Arrow table per distinct set of columns."""
    invalid_records: Sequence[InvalidRecord]


class Schemas:
    """The decoders of the schemas received from the broker, by ID or GUID."""

    def __init__(self) -> None:
        self._decoders: dict[SchemaKey, ValueDecoder | str] = {}

    def add(self, number: SchemaKey, schema: SchemaText | None) -> None:
        """Compile and store a schema; None records that it does not exist."""
        self._decoders[number] = SCHEMA_MISSING if schema is None else _loaded(schema, None, bare=False)

    def missing(self, schema_keys: set[SchemaKey]) -> set[SchemaKey]:
        """Return the keys among `schema_keys` that have not been added yet."""
        return schema_keys - self._decoders.keys()

    def get(self, number: SchemaKey) -> ValueDecoder:
        """Return a schema's decoder. Raises `ValueError` if the schema is missing or invalid."""
        decoder = self._decoders[number]
        if isinstance(decoder, str):
            raise InvalidRecordError(f"schema {number}: {decoder}")
        return decoder


def _loaded(schema: SchemaText, message: str | None, *, bare: bool) -> ValueDecoder | str:
    source = Source(schema.text, tuple(Reference(*each) for each in schema.references))
    with _compiling:
        return _compiled(schema.type, source, message, bare=bare)


@lru_cache(SCHEMAS_MAX)
def _compiled(kind: str, source: Source, message: str | None, *, bare: bool) -> ValueDecoder | str:
    try:
        return value_decoder(kind, source, message, bare=bare)
    except ValueError as error:
        return str(error)


def avro_columns(schemas: Iterable[SchemaText]) -> list[pa.Schema]:
    """Return the Arrow schema of the rows for each Avro schema."""
    from engine.lakehouse.worker.avro_values import AvroValues

    loaded = (_loaded(each, None, bare=False) for each in schemas)
    return [_table(0, each.type, []).schema for each in loaded if isinstance(each, AvroValues)]


class Translator:
    """Translates one topic's records according to its Iceberg mode."""

    def __init__(self, mode: Mode, schemas: Schemas, latest: SchemaText | None) -> None:
        """`latest` is the schema of all values in `value_schema_latest` mode. Raises `ValueError` if it is invalid."""
        self._mode = mode
        self._schemas = schemas
        self._latest: ValueDecoder | None = None
        if mode.kind == LATEST and latest is not None:
            decoder = _loaded(latest, mode.message, bare=True)
            if isinstance(decoder, str):
                raise ValueError(f"the schema of the topic's values: {decoder}")
            self._latest = decoder

    def translate(self, partition: int, rows: Sequence[Row]) -> Translation:
        """Translate one partition's records. Raises `UnknownSchemas`."""
        if self._mode.kind == KEY_VALUE:
            return Translation([table(partition, rows)], [])
        if self._mode.kind == BY_ID:
            schema_keys = {tagged[0] for row in rows if (tagged := _split_schema_id(row))}
            if missing := self._schemas.missing(schema_keys):
                raise UnknownSchemas(missing)
        invalid_records: list[InvalidRecord] = []
        # By identity: Arrow's equality ignores the metadata that tells the branches of two unions apart.
        by_columns: dict[int, tuple[pa.StructType, list[tuple[Row, Mapping[str, object]]]]] = {}
        for row in rows:
            try:
                fields = self._fields(row)
            except (ValueError, RecursionError, OverflowError) as error:
                invalid_records.append(InvalidRecord(row, invalid_reason(error)))
            else:
                by_columns.setdefault(id(fields.type), (fields.type, []))[1].append((row, fields.values))
        tables = []
        for kind, items in by_columns.values():
            converted, rejected = _convert_bisecting(items, partial(_table, partition, kind))
            tables += converted
            invalid_records += [InvalidRecord(row, reason) for (row, _), reason in rejected]
        return Translation(tables, invalid_records)

    def _fields(self, row: Row) -> Fields:
        if row.value is None:  # a tombstone becomes a row with only the key
            return _TOMBSTONE
        if self._latest is not None:
            return self._latest.read(row.value)
        tagged = _split_schema_id(row)
        if tagged is None:
            raise InvalidRecordError("the value does not begin with a schema id")
        return self._schemas.get(tagged[0]).read(tagged[1])


def _split_schema_id(row: Row) -> tuple[SchemaKey, bytes] | None:
    """Return the schema key from the value's prefix or header, and the payload; None if there is no key."""
    tag = None if row.value is None else split_tag(row.value, row.headers)
    if tag is None:
        return None
    schema, payload = tag
    return schema if isinstance(schema, int) else str(schema), payload


def _table(
    partition: int, kind: pa.StructType, items: Sequence[tuple[Row, Mapping[str, object]]]
) -> pa.Table:
    system = system_column(partition, [row for row, _ in items])
    fields, arrays = [SYSTEM_FIELD], [system]
    for field in kind:
        array = pa.array([values[field.name] for _, values in items], field.type)
        if field.name == SYSTEM:
            inner = [*SYSTEM_FIELD.type, pa.field(DATA, field.type)]
            arrays[0] = pa.StructArray.from_arrays([*system.flatten(), array], fields=inner)
            fields[0] = pa.field(SYSTEM, pa.struct(inner), nullable=False)
        else:
            fields.append(field)
            arrays.append(array)
    return pa.Table.from_arrays(arrays, schema=pa.schema(fields))


def _convert_bisecting[Item](
    items: Sequence[Item], make: Callable[[Sequence[Item]], pa.Table]
) -> tuple[list[pa.Table], list[tuple[Item, str]]]:
    """Convert items to tables, bisecting on errors such as an overflow. Return the tables and (item, reason) pairs."""
    try:
        return [make(items)], []
    except (pa.ArrowException, ValueError, TypeError, OverflowError) as error:
        if len(items) == 1:
            return [], [(items[0], invalid_reason(error))]
    half = len(items) // 2
    tables, rejected = _convert_bisecting(items[:half], make)
    later_tables, later_rejected = _convert_bisecting(items[half:], make)
    return tables + later_tables, rejected + later_rejected


def value_decoder(kind: str, source: Source, message: str | None, *, bare: bool) -> ValueDecoder:
    """Return a schema's decoder, importing its libraries on first use. Raises `ValueError` if it is invalid.

    `bare` means that values have no schema ID prefix and no Protobuf message indexes; `message` then names
    their Protobuf type.
    """
    if kind == "PROTOBUF":
        from engine.lakehouse.worker.protobuf_values import ProtobufValues

        return ProtobufValues(source, message, bare=bare)
    if kind == "JSON":
        from engine.lakehouse.worker.json_values import JsonValues

        return JsonValues(source)
    from engine.lakehouse.worker.avro_values import AvroValues

    return AvroValues(source)
