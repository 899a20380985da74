"""Avro schemas: validation, canonical text and schema resolution (Avro specification 1.12).

The `avro` package checks structure and resolution. Names follow Java's library, as in Confluent's registry:
letters and digits of any script, and any namespace. `_Writer` checks them while it formats the schema as that
library does. A field's default may have any type.
"""

import json
import math
import re
from collections.abc import Callable, Mapping, Sequence
from functools import cached_property, partial
from typing import Any

from avro.errors import AvroException
from avro.name import Names
from avro.schema import RecordSchema, Schema, make_avsc_object

from engine.schemas.avro_rules import incompatibilities
from engine.schemas.json_text import compact, read_json
from engine.schemas.loaded import SchemaCache
from engine.schemas.source import Incompatibility, InvalidSchema, Parsed, Source

# Cache this property, which the package recomputes for each field that it compares.
RecordSchema.fields_dict = cached_property(RecordSchema.fields_dict.fget)
RecordSchema.fields_dict.__set_name__(RecordSchema, "fields_dict")

PRIMITIVES = frozenset({"null", "boolean", "int", "long", "float", "double", "bytes", "string"})
_STRING_OR_COMMENT = re.compile(r"""("(?:[^"\\]|\\.)*+"?)|//[^\n]*|/\*.*?(?:\*/|\Z)""", re.DOTALL)
_NAMED = {"record": ("fields",), "error": ("fields",), "enum": ("symbols", "default"), "fixed": ("size",)}
"""The attributes of each named type, which are written after its name and doc."""
_RESERVED = frozenset(
    {"type", "name", "namespace", "doc", "aliases", "fields", "items", "values", "size", "symbols"}
)
"""Attributes that the specification defines; Java's library drops them from types to which they do not apply."""
_INT, _LONG = 2**31, 2**63


def parse(source: Source, *, normalize: bool = False) -> Parsed:
    """Validate a schema and return its canonical text. Raises `InvalidSchema`.

    `normalize` also sorts custom attributes and drops defaults of the wrong type.
    """
    load(source)
    writer = _Writer(normalize=normalize)
    for reference in source.references:
        writer.schema(read(reference.text), "")
    before = len(writer.defined)
    written = writer.schema(read(source.text), "")
    return Parsed(compact(written), tuple(writer.defined)[before:])


def inline_references(source: Source) -> str:
    """Return the schema with its references inlined, as sent by clients that do not support references."""
    used = _Writer()
    for reference in source.references:
        used.schema(read(reference.text), "")
    return compact(_Writer(inlined=used).schema(read(source.text), ""))


def lenient_canonical_text(source: Source) -> str:
    """Return the canonical text without validating names, for schemas that other registries accepted."""
    writer = _Writer(lenient=True)
    for reference in source.references:
        writer.schema(read(reference.text), "")
    return compact(writer.schema(read(source.text), ""))


def find_incompatibilities(reader: Source, writer: Source) -> list[Incompatibility]:
    """Return the reasons why `reader` cannot read data written with `writer`; empty if it can."""
    return incompatibilities(_loaded(reader), _loaded(writer))


def read(text: str) -> object:
    """Parse a schema's JSON, allowing comments as Java's library does. Raises `InvalidSchema`."""
    stripped = text.strip()
    if stripped in PRIMITIVES:
        return stripped
    try:
        return read_json(text)
    except InvalidSchema:
        # Replace comments with spaces, so that errors keep their line and column.
        return read_json(_STRING_OR_COMMENT.sub(lambda found: found[1] or re.sub(".", " ", found[0]), text))


def load(source: Source, *, lenient: bool = False) -> Schema:
    """Load a schema with the `avro` package; `lenient` skips name validation. Raises `InvalidSchema`."""
    names, writer = _FullNames(validate_names=False), _Writer(full=True, lenient=lenient)
    try:
        for text in (*(reference.text for reference in source.references), source.text):
            schema = make_avsc_object(writer.schema(read(text), ""), names, validate_names=False)
        for full, definition in writer.defined.items():
            if definition["type"] == "enum":
                for attribute in definition.keys() & _NAMED["enum"]:
                    names.names[full].set_prop(attribute, definition[attribute])
        return schema
    except InvalidSchema:
        raise
    except AvroException as error:
        raise InvalidSchema(str(error)) from None
    except (TypeError, AttributeError, KeyError, ValueError) as error:
        raise InvalidSchema(f"the schema has a value of the wrong type: {error}") from None


_loaded = SchemaCache(partial(load, lenient=True))


class _FullNames(Names):  # type: ignore[misc]  # the package has no types
    """A name table without a default namespace, which would hide types that have no namespace."""

    @property
    def default_namespace(self) -> None:
        """Always None, because all names are fully qualified."""

    @default_namespace.setter
    def default_namespace(self, _value: str | None) -> None:
        pass


class _Writer:
    """Formats schemas with the attribute order of Java's library, and with the shortest names unless `full`
    is set.

    The definitions of `inlined` are inlined at their first use. `lenient` skips name validation. `full` output
    is for the `avro` package, which accepts only ASCII symbols: enums get placeholders, which `load`
    replaces.
    """

    def __init__(
        self,
        *,
        normalize: bool = False,
        full: bool = False,
        inlined: _Writer | None = None,
        lenient: bool = False,
    ) -> None:
        self.defined: dict[str, Mapping[str, object]] = {}
        """Full name → definition."""
        self.namespaces: dict[str, str] = {}
        """Full name → the namespace that encloses the definition."""
        self._normalize = normalize
        self._full = full
        self._inlined = inlined
        self._lenient = lenient
        self._default_is_valid: dict[int, bool] = {}
        """id() of a field → whether its default is valid; False while that check is in progress."""

    def schema(self, schema: object, namespace: str) -> object:
        """Format a schema that appears inside `namespace`."""
        if isinstance(schema, str):
            if schema in PRIMITIVES:
                return schema
            full = self._resolve_name(schema, namespace)
            if full in self.defined or self._inlined is None:
                return self._relative_name(full, namespace)
            used = self._inlined.defined[full]
            return self._named(str(used["type"]), used, self._inlined.namespaces[full], namespace)
        if isinstance(schema, Sequence):
            branches = [self.schema(branch, namespace) for branch in schema]
            names = [name for branch in schema if (name := self._name(branch, namespace)) is not None]
            duplicate = (
                next((name for name in names if names.count(name) > 1), None) if len(names) > 1 else None
            )
            if duplicate is not None:
                raise InvalidSchema(f"a union has {duplicate} twice")
            return branches
        if not isinstance(schema, Mapping):
            raise InvalidSchema(f"{json.dumps(schema)[:100]} is not a schema")
        kind = schema.get("type")
        if isinstance(kind, str) and kind in _NAMED:
            return self._named(kind, schema, namespace, namespace)
        if kind in ("array", "map"):
            inner = "items" if kind == "array" else "values"
            if inner not in schema:
                raise InvalidSchema(f"a schema of type {kind} needs {inner!r}")
            return {
                "type": kind,
                inner: self.schema(schema[inner], namespace),
                **self._custom_attributes(schema, set()),
            }
        if not isinstance(kind, str):
            raise InvalidSchema(f"{json.dumps(schema)[:100]} needs the name of a type as 'type'")
        others = self._custom_attributes(schema, set())
        written = self.schema(kind, namespace)
        if not others or kind not in PRIMITIVES:
            return written
        return {"type": written, **others}

    def _named(self, kind: str, schema: Mapping[str, object], namespace: str, outer_namespace: str) -> object:
        """Format a named type that was defined in `namespace`, for output in `outer_namespace`."""
        full = self._full_name(schema, namespace)
        if full in self.defined:
            if self._inlined is not None and full in self._inlined.defined:
                return self._relative_name(full, outer_namespace)
            raise InvalidSchema(f"{full} is defined twice")
        self.defined[full], self.namespaces[full] = schema, namespace
        own_namespace = full.rpartition(".")[0]
        written: dict[str, object] = {"type": kind, "name": self._relative_name(full, own_namespace)}
        if own_namespace != outer_namespace and not self._full:
            written["namespace"] = own_namespace
        if isinstance(schema.get("doc"), str):
            written["doc"] = schema["doc"]
        for attribute in () if kind == "enum" and self._full else _NAMED[kind]:
            if attribute == "fields":
                fields = schema.get("fields")
                if not isinstance(fields, list):
                    raise InvalidSchema(f"{full}: 'fields' must be a list")
                written["fields"] = [self._field(field, own_namespace, full) for field in fields]
            elif attribute in schema:
                written[attribute] = schema[attribute]
        if kind == "enum" and not self._lenient:
            _check_symbols(schema, full)
        if kind == "enum" and self._full:
            written["symbols"] = [f"S{at}" for at in range(len(_list(schema, "symbols")))]
        written |= self._custom_attributes(schema, {*_NAMED[kind]})
        aliases = [_qualified(alias, own_namespace) for alias in _aliases(schema, full)]
        if aliases:
            written["aliases"] = [
                self._relative_name(alias, own_namespace) for alias in dict.fromkeys(aliases)
            ]
        return written

    def _relative_name(self, full: str, namespace: str) -> str:
        own_namespace, _, name = full.rpartition(".")
        return name if own_namespace == namespace and not self._full else full

    def _name(self, branch: object, namespace: str) -> str | None:
        """Return the full name of a union branch, or None if its type is unnamed."""
        kind = branch.get("type") if isinstance(branch, Mapping) else branch
        if isinstance(branch, Mapping) and isinstance(kind, str) and kind in _NAMED:
            return self._full_name(branch, namespace)
        if not isinstance(kind, str) or kind in PRIMITIVES or kind in ("array", "map"):
            return None
        return self._resolve_name(kind, namespace)

    def _field(self, field: object, namespace: str, record: str) -> dict[str, object]:
        if not isinstance(field, Mapping) or "type" not in field:
            raise InvalidSchema(f"{record}: a field needs 'name' and 'type'")
        name = field.get("name")
        if not isinstance(name, str) or not (self._lenient or _is_name(name)):
            raise InvalidSchema(f"{record}: {json.dumps(name)[:100]} cannot be the name of a field")
        written = {"name": name, "type": self.schema(field["type"], namespace)}
        if isinstance(field.get("doc"), str):
            written["doc"] = field["doc"]
        if "default" in field and (not self._normalize or self._has_valid_default(field, namespace)):
            default = field["default"]
            if (
                self._normalize
                and field["type"] in ("float", "double")
                and isinstance(default, int | float | str)
            ):
                default = float(default)
            written["default"] = default
        order = field.get("order", "ascending")
        order = order.lower() if isinstance(order, str) else order
        if order != "ascending":
            written["order"] = order
        aliases = _aliases(field, f"{record}.{name}")
        if aliases:
            written["aliases"] = list(dict.fromkeys(aliases))
        known = {"name", "type", "doc", "default", "order", "aliases"}
        return written | self._sorted({key: value for key, value in field.items() if key not in known})

    def _custom_attributes(self, schema: Mapping[str, object], known: set[str]) -> dict[str, object]:
        """Return the custom attributes, except those in `known`."""
        return self._sorted(
            {name: value for name, value in schema.items() if name not in _RESERVED and name not in known}
        )

    def _sorted(self, attributes: dict[str, object]) -> dict[str, object]:
        return dict(sorted(attributes.items())) if self._normalize else attributes

    def _resolve_name(self, name: str, namespace: str) -> str:
        full = name if "." in name or not namespace else f"{namespace}.{name}"
        for candidate in (full, name):
            if candidate in self.defined or (
                self._inlined is not None and candidate in self._inlined.defined
            ):
                return candidate
        raise InvalidSchema(f"{full} is not defined here, and no reference defines it")

    def _full_name(self, schema: Mapping[str, object], namespace: str) -> str:
        name, own_namespace = schema.get("name"), schema.get("namespace", namespace)
        if not isinstance(name, str) or not isinstance(own_namespace, str | None):
            raise InvalidSchema(f"a schema of type {schema.get('type')} needs a name")
        full = name if "." in name or not own_namespace else f"{own_namespace}.{name}"
        if not self._lenient and not _is_name(full.rpartition(".")[2]):
            raise InvalidSchema(f"{full[:200]!r} cannot be a name")
        return full.lstrip(".")

    def _has_valid_default(self, field: Mapping[str, Any], namespace: str) -> bool:
        known = self._default_is_valid.get(id(field))
        if known is None:
            self._default_is_valid[id(field)] = False  # a default that depends on itself is invalid
            known = "default" in field and self._is_valid_default(field["default"], field["type"], namespace)
            self._default_is_valid[id(field)] = known
        return known

    def _is_valid_default(self, value: object, schema: object, namespace: str) -> bool:
        """Return whether `value` is a valid JSON default for the schema."""
        if isinstance(schema, list):
            return any(self._is_valid_default(value, branch, namespace) for branch in schema)
        kind = schema.get("type") if isinstance(schema, Mapping) else schema
        if isinstance(kind, Mapping | list):
            return self._is_valid_default(value, kind, namespace)
        if isinstance(kind, str) and kind not in _DEFAULT_CHECKS and kind not in ("array", "map", *_NAMED):
            full = self._resolve_name(kind, namespace)
            return self._is_valid_default(value, self.defined[full], full.rpartition(".")[0])
        if kind in _DEFAULT_CHECKS:
            return _DEFAULT_CHECKS[str(kind)](value)
        if not isinstance(schema, Mapping):
            return False
        if kind == "array":
            return isinstance(value, list) and all(
                self._is_valid_default(item, schema["items"], namespace) for item in value
            )
        if kind == "map":
            return isinstance(value, Mapping) and all(
                self._is_valid_default(item, schema["values"], namespace) for item in value.values()
            )
        if kind == "enum":
            return isinstance(value, str) and value in _list(schema, "symbols")
        if kind == "fixed":
            return isinstance(value, str)
        inner = self._full_name(schema, namespace).rpartition(".")[0]
        return isinstance(value, Mapping) and all(
            self._is_valid_default(value[field["name"]], field["type"], inner)
            if field["name"] in value
            else self._has_valid_default(field, inner)
            for field in _list(schema, "fields")
        )


def _list(schema: Mapping[str, object], name: str) -> list[Any]:
    items = schema.get(name)
    return items if isinstance(items, list) else []


def _is_name(name: str) -> bool:
    """Return whether Java's library accepts this as a field name, symbol or unqualified type name."""
    return (
        bool(name)
        and not name[0].isdecimal()
        and all(each.isalpha() or each.isdecimal() or each == "_" for each in name)
    )


def _qualified(name: str, namespace: str) -> str:
    return name.lstrip(".") if "." in name or not namespace else f"{namespace}.{name}"


def _aliases(schema: Mapping[str, object], owner: str) -> list[str]:
    aliases = schema.get("aliases") or []
    if not isinstance(aliases, list) or not all(isinstance(each, str) for each in aliases):
        raise InvalidSchema(f"{owner}: 'aliases' must be a list of names")
    return aliases


def _check_symbols(schema: Mapping[str, object], full: str) -> None:
    symbols = schema.get("symbols")
    if not isinstance(symbols, list):
        raise InvalidSchema(f"{full}: 'symbols' must be a list")
    for symbol in symbols:
        if not isinstance(symbol, str) or not _is_name(symbol):
            raise InvalidSchema(f"{full}: {json.dumps(symbol)[:100]} cannot be a symbol")
    if len(set(symbols)) < len(symbols):
        raise InvalidSchema(f"{full}: a symbol is listed twice")
    if "default" in schema and schema["default"] not in symbols:
        raise InvalidSchema(
            f"{full}: the default {json.dumps(schema['default'])[:100]} is not one of its symbols"
        )


def _is_integer(value: object, limit: int) -> bool:
    return isinstance(value, int) and not isinstance(value, bool) and -limit <= value < limit


def _is_number(value: object) -> bool:
    if isinstance(value, str):
        return value in ("NaN", "Infinity", "-Infinity")
    return isinstance(value, int | float) and not isinstance(value, bool) and not math.isnan(value)


_DEFAULT_CHECKS: Mapping[str, Callable[[object], bool]] = {
    "null": lambda value: value is None,
    "boolean": lambda value: isinstance(value, bool),
    "int": lambda value: _is_integer(value, _INT),
    "long": lambda value: _is_integer(value, _LONG),
    "float": _is_number,
    "double": _is_number,
    "bytes": lambda value: isinstance(value, str),
    "string": lambda value: isinstance(value, str),
}
