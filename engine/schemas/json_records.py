"""Validates JSON records against a JSON Schema."""

import json
from functools import cached_property
from itertools import pairwise
from typing import Any

import jsonschema_rs

from engine.base.nesting import RECORD_DEPTH_MAX, parse_json
from engine.schemas.cell_types import WHOLE, ColumnTypes
from engine.schemas.json_text import read_record
from engine.schemas.json_validators import validator
from engine.schemas.source import Source

_TIME_FORMATS = {"date": "date", "date-time": "timestamp"}
_NONEMPTY_FORMATS = (*_TIME_FORMATS, "time", "duration", "email", "hostname", "ipv4", "ipv6", "uri", "uuid")
_VALUE_TYPES = {str: "string", int: "integer", float: "number", bool: "boolean", type(None): "null"}


class JsonRecords:
    """The record codec of one JSON Schema."""

    def __init__(self, source: Source) -> None:
        """Compile the schema. Raises ValueError."""
        self._schema = validator(source)
        self._text = source.text

    @cached_property
    def column_types(self) -> ColumnTypes:
        """The types of the top-level fields."""
        root = json.loads(self._text)
        columns: dict[str, set[str]] = {}
        for part in _alternatives(root, root):
            for name, field in part.get("properties", {}).items():
                columns[name] = columns.get(name, set()) | _types(root, field)
        own = _types(root, root)
        return columns if columns or not own or "object" in own else {WHOLE: own}

    def encode(self, text: bytes) -> bytes:
        """Validate a record as strict JSON and against the schema, and return it unchanged. Raises ValueError."""
        self._validate(read_record(text))
        return text

    def decode(self, data: bytes) -> bytes:
        """Validate a record and return it unchanged. Raises ValueError."""
        self._validate(_parsed(data))
        return data

    def display(self, data: bytes, *, bare: bool = False) -> bytes:
        """Validate a record and return it unchanged. Raises ValueError."""
        return self.decode(data)

    def is_lossless(self, data: bytes) -> bool:
        """Return whether `encode` accepts a record that `decode` accepts; it is stricter about JSON."""
        try:
            self.encode(data)
        except ValueError:
            return False
        return True

    def read(self, data: bytes) -> bytes:
        """Validate a record for the broker. Errors may be logged, so they quote the schema and never the record."""
        try:
            self._schema.validate(_parsed(data))
        except jsonschema_rs.ValidationError as error:
            steps = [str(each) for each in error.schema_path]
            fields = [name for before, name in pairwise(steps) if before == "properties"]
            missing = ""
            if isinstance(error.kind, jsonschema_rs.ValidationErrorKind.Required):
                missing = f": {error.kind.property!r} is missing"
            raise ValueError(
                f"{'/'.join(fields) or 'the record'}: it violates #/{'/'.join(steps)}{missing}"
            ) from None
        return data

    def _validate(self, value: object) -> None:
        try:
            self._schema.validate(value)
        except jsonschema_rs.ValidationError as error:
            path = "/".join(map(str, error.instance_path))
            raise ValueError(f"{path or 'the record'}: {error.message}") from None


def _parsed(data: bytes) -> Any:  # noqa: ANN401 - any JSON value
    """Parse a record. The validator recurses without a limit, and a stack overflow would end the process."""
    return parse_json(data, depth_max=RECORD_DEPTH_MAX)


def _alternatives(root: object, schema: object) -> list[dict[str, Any]]:
    """Return a schema, its allOf, anyOf and oneOf parts, and the targets of its references within the document."""
    found: dict[int, dict[str, Any]] = {}
    pending = [schema]
    while pending:
        part = pending.pop()
        if isinstance(part, dict) and id(part) not in found:
            found[id(part)] = part
            pending += [each for key in ("allOf", "anyOf", "oneOf") for each in part.get(key, ())]
            if (reference := part.get("$ref", "")).startswith("#/"):
                target = root
                for name in reference.split("/")[1:]:
                    target = target.get(name) if isinstance(target, dict) else None
                pending.append(target)
    return list(found.values())


def _types(root: object, schema: object) -> set[str]:
    parts = _alternatives(root, schema)
    return {each for part in parts for each in _own_types(part)}


def _own_types(part: dict[str, Any]) -> set[str]:
    symbols = [part["const"]] if "const" in part else part.get("enum", [])
    named = part.get("type") or [_VALUE_TYPES.get(type(each), "object") for each in symbols]
    types = {named} if isinstance(named, str) else set(named)
    form = part.get("format")
    if "string" in types and (
        form in _NONEMPTY_FORMATS or part.get("minLength") or (symbols and "" not in symbols)
    ):
        return types - {"string"} | {"token", _TIME_FORMATS.get(str(form), "token")}
    return types
