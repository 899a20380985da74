"""Converts JSON values to columns according to their JSON Schema.

| JSON Schema | column |
|---|---|
| boolean, integer, number, string | boolean, long, double, string |
| string with the format date-time, date, time | timestamp with zone, date, time in UTC |
| array with `items` | list |
| object with `properties` | struct |
| object with a schema for `additionalProperties` | map |
| one of these or null | the same |
| `enum` or `const` of strings | string |
| anything else | JSON text |

A `$ref` is resolved to its target. If an object's schema explicitly allows properties beyond `properties`,
they go to the column `_other` as one JSON object; otherwise they are omitted.
"""

import json
import math
from collections.abc import Callable, Iterable, Iterator, Mapping
from datetime import UTC, date, datetime, time
from decimal import Decimal
from typing import Any, NamedTuple
from urllib.parse import unquote

import pyarrow as pa
from pyiceberg.schema import Schema, sanitize_column_names
from pyiceberg.types import NestedField, StringType

from engine.lakehouse.errors import InvalidRecordError
from engine.lakehouse.worker.nesting import Nesting, expanded
from engine.lakehouse.worker.values import JSON_TEXT, ROOT, Fields, json_text
from engine.schemas.source import Source

OTHER = "_other"
_MORE_PROPERTIES = (
    *("additionalProperties", "patternProperties", "unevaluatedProperties"),
    *("allOf", "anyOf", "oneOf", "then", "else", "dependencies", "dependentSchemas"),
)
"""Keywords that can describe properties which `properties` does not name."""
_LONG_MAX = 2**63 - 1
Convert = Callable[[Any], object]
Column = tuple[pa.DataType, Convert]


def _checked(expected: type | tuple[type, ...], name: str) -> Callable[[Any], Any]:
    def convert(value: object) -> object:
        if not isinstance(value, expected) or (isinstance(value, bool) and expected is not bool):
            raise InvalidRecordError(f"expected JSON of the type {name}")
        return value

    return convert


def _integer(value: object) -> object:
    if isinstance(value, Decimal) and value.copy_abs() <= _LONG_MAX and value == value.to_integral_value():
        return int(value)
    return _checked(int, "integer")(value)


def _number(value: object) -> object:
    if not isinstance(value, Decimal):
        return _checked((int, float), "number")(value)
    converted = float(value)
    if math.isinf(converted):
        raise InvalidRecordError("a number is out of the range of a double")
    return converted


def _time(text: str) -> time:
    converted = time.fromisoformat(str.upper(text))  # RFC 3339 allows "t" and "z"
    return (
        converted
        if converted.tzinfo is None
        else datetime.combine(date(2000, 1, 1), converted).astimezone(UTC).time()
    )


def _timestamp(text: str) -> datetime:
    converted = datetime.fromisoformat(str.upper(text))
    if converted.tzinfo is None:
        raise InvalidRecordError("a date-time has no time zone")
    return converted.astimezone(UTC)


class _PropertyMismatch(InvalidRecordError):
    """A mismatch whose message already names the innermost schema path."""


def _nullable(convert: Convert, path: str) -> Convert:
    def checked(value: object) -> object:
        try:
            return None if value is None else convert(value)
        except _PropertyMismatch:
            raise
        except InvalidRecordError as error:
            raise _PropertyMismatch(f"{path}: {error}") from None
        except ValueError, TypeError:  # a date or time parse error, whose message quotes the value
            raise _PropertyMismatch(f"{path}: the value does not have the required format") from None

    return checked


_TYPES: dict[str, Column] = {
    "boolean": (pa.bool_(), _checked(bool, "boolean")),
    "integer": (pa.int64(), _integer),
    "number": (pa.float64(), _number),
    "string": (pa.string(), _checked(str, "string")),
}
_FORMATS: dict[str, Column] = {
    "date-time": (pa.timestamp("us", tz="UTC"), _timestamp),
    "date": (pa.date32(), date.fromisoformat),
    "time": (pa.time64("us"), _time),
}
_JSON: Column = (JSON_TEXT, json_text)
_JSON_ROOT = pa.struct([pa.field(ROOT, JSON_TEXT)])


class _Location(NamedTuple):
    """The location of a subschema."""

    path: str
    """The path shown in error messages."""
    document: object
    """The document that ``#`` refers to."""
    nesting: Nesting
    has_extra_properties: bool = False
    """Whether a referring schema describes further properties of the same value."""
    is_root: bool = False

    def child(self, name: str) -> _Location:
        return _Location(f"{self.path}/{name}", self.document, self.nesting.child())


class JsonValues:
    """Decodes the JSON values of one schema into columns."""

    def __init__(self, source: Source) -> None:
        """Compile the schema. Raises `ValueError` if it is invalid."""
        root = json.loads(source.text)
        self._documents = {each.name: json.loads(each.text) for each in source.references}
        self._only_objects = False
        self._type, self._convert = expanded(
            lambda nesting: self._column(root, _Location("the schema", root, nesting, is_root=True))
        )
        self._is_record = pa.types.is_struct(self._type)
        if not self._is_record:
            self._type = pa.struct([pa.field(ROOT, self._type)])

    def read(self, data: bytes) -> Fields:
        try:
            # A float would round an integer that is written with a fraction or an exponent.
            parsed = json.loads(data, parse_float=Decimal)
        except ValueError, ArithmeticError:
            raise InvalidRecordError("the value is not JSON") from None
        if self._is_record and not self._only_objects and not isinstance(parsed, dict):
            return Fields(_JSON_ROOT, {ROOT: json_text(parsed)})
        value: Any = self._convert(parsed)
        if self._is_record and value is None:
            raise InvalidRecordError("the value is null, expected a record")
        return Fields(self._type, value if self._is_record else {ROOT: value})

    def _column(self, schema: object, location: _Location) -> Column:
        if not isinstance(schema, Mapping) or location.nesting.contains(id(schema)):
            return _JSON
        location = location._replace(nesting=location.nesting.inside(id(schema)))
        if (column := self._delegated(schema, location)) is not _JSON:
            return column
        kind = _single_type(schema)
        if location.is_root and kind is None and "properties" in schema:
            kind = "object"  # `read` has another column for values of other types
        if kind == "string":
            column = _FORMATS.get(str(schema.get("format")), _TYPES[kind])
        elif kind in _TYPES:
            column = _TYPES[kind]
        elif location.nesting.levels_left > 0 and kind == "array":
            column = self._list(schema, location)
        elif location.nesting.levels_left > 0 and kind == "object":
            self._only_objects |= location.is_root and schema.get("type") == "object"
            column = (
                self._struct(schema, location) if schema.get("properties") else self._map(schema, location)
            )
        return column if column is _JSON else (column[0], _nullable(column[1], location.path))

    def _delegated(self, schema: Mapping[str, Any], location: _Location) -> Column:
        """Return the column of the single schema that `schema` delegates to, or JSON text if there is none."""
        property_keywords = [keyword for keyword in ("properties", *_MORE_PROPERTIES) if schema.get(keyword)]
        if "$ref" in schema:
            name, _, pointer = str(schema["$ref"]).partition("#")
            document = self._documents.get(name) if name else location.document
            location = location._replace(
                document=document,
                has_extra_properties=location.has_extra_properties or bool(property_keywords),
            )
            return self._column(_resolve_pointer(document, pointer), location)
        for keyword in ("anyOf", "oneOf", "allOf"):
            non_null = [each for each in schema.get(keyword, ()) if not _is_null(each)]
            if len(non_null) == 1 and not (keyword == "allOf" and "properties" in schema):
                return self._column(
                    non_null[0],
                    location._replace(
                        has_extra_properties=location.has_extra_properties or property_keywords != [keyword]
                    ),
                )
        return _JSON

    def _common(self, schema: object, others: Iterable[object], location: _Location) -> Column:
        """Return the column of `schema` if all `others` map to the same type, else JSON text."""
        column = self._column(schema, location)
        return column if all(self._column(each, location)[0] == column[0] for each in others) else _JSON

    def _list(self, schema: Mapping[str, Any], location: _Location) -> Column:
        first = schema.get("prefixItems")
        first = first if isinstance(first, list) else []  # older drafts do not constrain the keyword
        kind, each = self._common(schema.get("items"), first, location.child("items"))
        if kind == JSON_TEXT:
            return _JSON
        check = _checked(list, "array")
        return pa.list_(kind), lambda value: [each(item) for item in check(value)]

    def _map(self, schema: Mapping[str, Any], location: _Location) -> Column:
        keyword = "additionalProperties"
        patterns = schema.get("patternProperties", {}).values()
        kind, each = self._common(schema.get(keyword), patterns, location.child(keyword))
        if kind == JSON_TEXT:
            return _JSON
        check = _checked(dict, "object")
        return pa.map_(pa.string(), kind), lambda value: [
            (name, each(item)) for name, item in check(value).items()
        ]

    def _struct(self, schema: Mapping[str, Any], location: _Location) -> Column:
        columns = {
            name: self._column(each, location.child(name)) for name, each in schema["properties"].items()
        }
        fields = [pa.field(name, column[0]) for name, column in columns.items()]
        if not _are_column_names(fields):
            return _JSON
        steps = {name: column[1] for name, column in columns.items()}
        other = None
        if (
            location.has_extra_properties
            or "$ref" in schema
            or any(schema.get(keyword, False) is not False for keyword in _MORE_PROPERTIES)
        ):
            other = OTHER
            while other in steps:
                other = f"_{other}"
            fields.append(pa.field(other, JSON_TEXT))
        check = _checked(dict, "object")

        def convert(value: Any) -> object:  # noqa: ANN401 - any JSON
            check(value)
            converted = {name: step(value[name]) if name in value else None for name, step in steps.items()}
            if other is not None:
                rest = {name: each for name, each in value.items() if name not in steps}
                converted[other] = json_text(rest) if rest else None
            return converted

        return pa.struct(fields), convert


def _is_null(schema: object) -> bool:
    return isinstance(schema, Mapping) and schema.get("type") == "null"


def _single_type(schema: Mapping[str, Any]) -> str | None:
    """Return the type shared by all of the schema's non-null values, or None."""
    kinds = schema.get("type")
    if kinds is None:
        values = [schema["const"]] if "const" in schema else schema.get("enum", ())
        kinds = ["string" if isinstance(each, str) else "" for each in values if each is not None]
    types = {str(each) for each in (kinds if isinstance(kinds, list) else [kinds])} - {"null"}
    return types.pop() if len(types) == 1 else None


def _resolve_pointer(document: object, pointer: str) -> object:
    """Resolve a JSON pointer. Return None for an anchor or a missing target."""
    first, *steps = unquote(pointer).split("/")
    target = None if first else document
    for step in steps:
        if isinstance(target, list):
            target = {str(at): each for at, each in enumerate(target)}
        target = target.get(step.replace("~1", "/").replace("~0", "~")) if isinstance(target, dict) else None
    return target


def _are_column_names(fields: list[pa.Field]) -> bool:
    """Return whether Iceberg can distinguish these fields: it joins nested names with dots and escapes them
    in Parquet.
    """
    if all(field.name.isascii() and field.name.isidentifier() for field in fields):
        return True
    paths = [path for field in fields for path in _paths(field.name, field.type)]
    if "" in paths or len(set(paths)) < len(paths):
        return False
    try:
        sanitize_column_names(
            Schema(*(NestedField(at, field.name, StringType()) for at, field in enumerate(fields, 1)))
        )
    except ValueError:
        return False
    return True


def _paths(path: str, kind: pa.DataType) -> Iterator[str]:
    yield path
    if pa.types.is_struct(kind):
        for field in kind:
            yield from _paths(f"{path}.{field.name}", field.type)
    elif pa.types.is_map(kind):
        yield f"{path}.key"
        yield from _paths(f"{path}.value", kind.item_type)
    elif pa.types.is_list(kind):
        yield from _paths(f"{path}.element", kind.value_type)
