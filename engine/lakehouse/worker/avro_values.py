"""Converts Avro binary values to Arrow columns.

| Avro | column |
|---|---|
| boolean, int, long, float, double, string, bytes, fixed | the same |
| enum | string |
| record, array, map | struct, list, map |
| null and one other type | that type |
| one type with values, and records without fields | that type, and the name of the branch in `NAME_union_branch` |
| other unions | struct of `union_opt_N`, one of which is not null; N is the position of the branch until `union_columns` renames it |
| decimal, uuid, date, time-…, timestamp-…, local-timestamp-… | decimal, uuid, date, time, timestamp with and without zone |
| a record without fields | struct with the boolean `_empty` |
| a record inside itself; an array or map of null | JSON text |
| null | none |
"""

import warnings
from collections.abc import Callable, Iterator
from decimal import Context, Decimal
from functools import partial
from typing import Any, NamedTuple

import pyarrow as pa

from engine.lakehouse.errors import InvalidRecordError
from engine.lakehouse.worker.nesting import Nesting, expanded
from engine.lakehouse.worker.values import (
    BRANCH,
    BRANCH_COLUMN,
    BRANCH_NAME,
    DAY_US,
    DAYS,
    EMPTY,
    JSON_TEXT,
    ROOT,
    TIMES_US,
    Fields,
    check_time_range,
    json_text,
)
from engine.schemas.avro_binary import (
    PRIMITIVES,
    RECORDS,
    UNIONS,
    Input,
    MalformedAvro,
    Read,
    read_array,
    read_branch,
    read_json,
    read_long,
    read_map,
    read_symbol,
    take,
)
from engine.schemas.avro_schemas import load
from engine.schemas.source import Source

_DECIMAL_DIGITS_MAX = 38
_SHARED_COLUMNS = {"int": "int,long", "long": "long,int", "float": "float,double", "double": "double,float"}
"""Branches that share a column, which Iceberg widens, unless one union has both."""
_MICROSECONDS = {
    "time-millis": (pa.time64("us"), 1000, range(DAY_US)),
    "time-micros": (pa.time64("us"), 1, range(DAY_US)),
    "timestamp-millis": (pa.timestamp("us", tz="UTC"), 1000, TIMES_US),
    "timestamp-micros": (pa.timestamp("us", tz="UTC"), 1, TIMES_US),
    "local-timestamp-millis": (pa.timestamp("us"), 1000, TIMES_US),
    "local-timestamp-micros": (pa.timestamp("us"), 1, TIMES_US),
}


class _Column(NamedTuple):
    type: pa.DataType | None
    """The column type, or None if the value has no column and is only skipped."""
    read: Read
    is_blank: bool = False
    """Whether the type has no scalar values: it consists only of nulls and records without fields."""
    branches: tuple[str | None, ...] = ()
    """The names of a union's branches, if its column is null for a branch other than null."""


_TYPES = {
    "null": None,
    "boolean": pa.bool_(),
    "int": pa.int32(),
    "long": pa.int64(),
    "float": pa.float32(),
    "double": pa.float64(),
    "string": pa.string(),
    "bytes": pa.binary(),
}
_PRIMITIVES = {name: _Column(kind, PRIMITIVES[name], is_blank=kind is None) for name, kind in _TYPES.items()}


def _json(schema: Any, *, is_blank: bool = False) -> _Column:  # noqa: ANN401 - the library has no types
    return _Column(JSON_TEXT, lambda source: json_text(read_json(source, schema)), is_blank)


def _record(schema: Any, nesting: Nesting) -> _Column:  # noqa: ANN401
    if nesting.contains(schema.fullname) or nesting.levels_left <= 0:
        return _json(schema)
    nesting = nesting.inside(schema.fullname)
    return _struct([(field.name, _column(field.type, nesting.child())) for field in schema.fields])


def _with_branch_names(fields: list[tuple[str, _Column]]) -> Iterator[tuple[str, _Column]]:
    """Yield the fields, inserting a branch-name column before each union that needs one."""
    taken = {name for name, _ in fields}
    for name, column in fields:
        if column.branches:
            label = name + BRANCH_NAME
            while label in taken:
                label += BRANCH_NAME
            taken.add(label)
            yield label, _Column(pa.string(), partial(_peek_branch, column.branches))
        yield name, column


def _peek_branch(names: tuple[str | None, ...], source: Input) -> str | None:
    start = source.at
    name = names[read_branch(source, len(names))]
    source.at = start
    return name


def _struct(fields: list[tuple[str, _Column]]) -> _Column:
    fields = list(_with_branch_names(fields))
    visible = [pa.field(name, column.type) for name, column in fields if column.type is not None]
    steps = [(name, column.read) for name, column in fields]

    def read(source: Input) -> dict[str, object]:
        return {name: step(source) for name, step in steps}

    if not visible:
        kind = pa.struct([pa.field(EMPTY, pa.bool_())])
        return _Column(kind, lambda source: read(source) | {EMPTY: True}, is_blank=True)
    return _Column(pa.struct(visible), read, all(column.is_blank for _, column in fields))


def _union(schema: Any, nesting: Nesting) -> _Column:  # noqa: ANN401
    is_optional = sum(each.type != "null" for each in schema.schemas) <= 1
    if not is_optional and nesting.levels_left <= 0:
        return _json(schema)
    columns = [_column(each, nesting if is_optional else nesting.child()) for each in schema.schemas]
    with_values = [at for at, column in enumerate(columns) if not column.is_blank]
    visible = [at for at, column in enumerate(columns) if column.type is not None]
    if len(with_values) == 1:  # existing tables have a plain column for it, whatever the blank branches are
        visible = with_values

    def chosen(source: Input) -> int:
        return read_branch(source, len(columns))

    def read_plain(source: Input) -> object:
        at = chosen(source)
        value = columns[at].read(source)
        return value if at in visible else None

    if len(visible) <= 1:
        hides_branch = sum(column.type is not None for column in columns) > len(visible)
        names = tuple(_name(each) for each in schema.schemas) if hides_branch else ()
        return _Column(columns[visible[0]].type if visible else None, read_plain, not with_values, names)

    def read(source: Input) -> dict[str, object] | None:
        at = chosen(source)
        value = columns[at].read(source)
        return {f"{BRANCH_COLUMN}{at}": value} if at in visible else None

    fields = [
        pa.field(f"{BRANCH_COLUMN}{at}", columns[at].type, metadata={BRANCH: _branch(schema.schemas[at])})
        for at in visible
    ]
    return _Column(pa.struct(fields), read, not with_values)


def _name(schema: Any) -> str | None:  # noqa: ANN401
    """Return a branch's name in Avro's JSON encoding."""
    return None if schema.type == "null" else str(getattr(schema, "fullname", schema.type))


def _branch(schema: Any) -> str:  # noqa: ANN401
    """Return a branch's `BRANCH` metadata: its name, then the names of branches whose column it may reuse."""
    props = getattr(schema, "props", None) or {}
    if schema.type in ("record", "error", "enum", "fixed"):
        namespace = f"{schema.namespace}." if schema.namespace else ""
        aliases = props.get("aliases")
        names = [str(each) for each in aliases] if isinstance(aliases, list) else []
        return ",".join([schema.fullname, *(each if "." in each else namespace + each for each in names)])
    logical = props.get("logicalType")
    if logical in ("date", "decimal", *_MICROSECONDS):
        return f"{schema.type} ({logical})"
    return _SHARED_COLUMNS.get(schema.type, str(schema.type))


def _array(schema: Any, nesting: Nesting) -> _Column:  # noqa: ANN401
    if nesting.levels_left <= 0:
        return _json(schema)
    kind, read, is_blank, _ = _column(schema.items, nesting.child())
    if kind is None:
        return _json(schema, is_blank=True)
    return _Column(pa.list_(kind), lambda source: read_array(source, read), is_blank)


def _map(schema: Any, nesting: Nesting) -> _Column:  # noqa: ANN401
    if nesting.levels_left <= 0:
        return _json(schema)
    kind, read, is_blank, _ = _column(schema.values, nesting.child())
    if kind is None:
        return _json(schema, is_blank=True)
    return _Column(pa.map_(pa.string(), kind), lambda source: list(read_map(source, read).items()), is_blank)


def _enum(schema: Any, _nesting: Nesting) -> _Column:  # noqa: ANN401
    symbols, name = list(schema.symbols), schema.fullname
    return _Column(pa.string(), lambda source: read_symbol(source, symbols, name))


def _fixed(schema: Any, _nesting: Nesting) -> _Column:  # noqa: ANN401
    kind = pa.binary(schema.size) if schema.size else None  # Parquet has no zero-length fixed type
    return _Column(kind, lambda source: take(source, schema.size), is_blank=kind is None)


_KINDS: dict[str, Callable[[Any, Nesting], _Column]] = {
    **dict.fromkeys(RECORDS, _record),
    **dict.fromkeys(UNIONS, _union),
    "array": _array,
}
_KINDS |= {"map": _map, "enum": _enum, "fixed": _fixed}


def _column(schema: Any, nesting: Nesting) -> _Column:  # noqa: ANN401
    build = _KINDS.get(schema.type)
    plain = _PRIMITIVES[schema.type] if build is None else build(schema, nesting)
    logical = (getattr(schema, "props", None) or {}).get("logicalType")
    if logical == "date" and schema.type == "int":
        return _Column(pa.date32(), lambda source: check_time_range(plain.read(source), DAYS))
    if logical == "uuid" and schema.type == "string":
        return _Column(pa.string(), plain.read)
    if logical in _MICROSECONDS and schema.type in ("int", "long"):
        kind, factor, times = _MICROSECONDS[logical]
        return _Column(kind, lambda source: check_time_range(read_long(source) * factor, times))
    if logical == "decimal" and schema.type in ("bytes", "fixed"):
        precision, scale = schema.props.get("precision"), schema.props.get("scale", 0)
        if isinstance(precision, int) and 0 <= scale <= precision <= _DECIMAL_DIGITS_MAX:
            exact = Context(prec=_DECIMAL_DIGITS_MAX + 1)

            def read(source: Input) -> Decimal:
                return Decimal(int.from_bytes(plain.read(source), signed=True)).scaleb(-scale, exact)

            return _Column(pa.decimal128(precision, scale), read)
    return plain


class AvroValues:
    """Decodes the Avro values of one schema into columns."""

    def __init__(self, source: Source) -> None:
        """Compile the schema. Raises `ValueError` if it is invalid."""
        with warnings.catch_warnings(action="ignore"):  # the library warns about unknown logical types
            schema = load(source, lenient=True)
        column = expanded(partial(_column, schema))
        kind, self._read = column.type, column.read
        self._name = None
        if column.branches:
            kind, self._read, *_ = _struct([(ROOT, column)])
        elif schema.type not in RECORDS:
            self._name = getattr(schema, "name", None) or ROOT
            kind = pa.struct([] if kind is None else [pa.field(self._name, kind)])
        self.type: pa.StructType = kind

    def read(self, data: bytes) -> Fields:
        source = Input(data)
        try:
            value = self._read(source)
        except MalformedAvro as error:
            raise InvalidRecordError(error.summary) from None
        if source.at < len(data):
            raise InvalidRecordError(f"{len(data) - source.at} trailing bytes follow the last field")
        return Fields(self.type, value if self._name is None else {self._name: value})
