"""JSON Schema compatibility: whether one schema accepts every value that another accepts.

Containment is checked keyword by keyword, with the exceptions that other registries make: a new required
property with a default is compatible, formats are annotations, and patterns are compared as text.
"""

import json
import re
from collections.abc import Callable, Iterator, Mapping
from fractions import Fraction

from engine.schemas.json_documents import Documents
from engine.schemas.json_shapes import (
    ALL_OF,
    ANY,
    ANY_OF,
    ARRAY,
    COMBINED,
    ENUM,
    IF,
    NOT,
    NOTHING,
    NUMBER,
    OBJECT,
    STRING,
    Shape,
    Shapes,
)
from engine.schemas.json_validators import matches
from engine.schemas.source import Incompatibility

Incompatibilities = Iterator[Incompatibility]


def compare(reader: Documents, writer: Documents) -> list[Incompatibility]:
    """Return the reasons why `reader` rejects values that `writer` accepts."""
    new, old = Shapes(reader), Shapes(writer)
    return _Comparison(new, old).compare_shapes(new.root(), old.root(), "#")


_COUNTS = frozenset({"minLength", "minItems", "minProperties"})
"""Keywords for which a lower bound of 0 is no constraint."""


class _Comparison:
    """Compares shapes of the new schema with shapes of the old one, each pair once."""

    def __init__(self, new: Shapes, old: Shapes) -> None:
        self._new = new
        self._old = old
        self._results: dict[tuple[Shape, Shape], list[Incompatibility]] = {}

    def compare_shapes(self, new: Shape, old: Shape, path: str) -> list[Incompatibility]:
        """Return the incompatibilities of two shapes. In a recursive schema, a pair in progress counts as
        compatible.
        """
        known = self._results.get((new, old))
        if known is None:
            self._results[new, old] = []
            known = self._results[new, old] = list(self._compare_uncached(new, old, path))
        return known

    def _schemas(self, new: object, old: object, path: str) -> list[Incompatibility]:
        return self.compare_shapes(self._new.of(new), self._old.of(old), path)

    def _compare_uncached(self, new: Shape, old: Shape, path: str) -> Incompatibilities:
        if new.kind == ANY or old.kind == NOTHING:
            return
        if new.kind in COMBINED and old.kind in COMBINED:
            yield from self._combined(new, old, path)
            return
        if (
            new.kind in COMBINED
            and new.kind != ALL_OF
            and any(not self.compare_shapes(part, old, path) for part in new.parts)
        ):
            return
        if old.kind == ALL_OF and any(not self.compare_shapes(new, part, path) for part in old.parts):
            return
        if new.kind == ALL_OF:
            for part in new.parts:
                yield from self.compare_shapes(part, old, path)
            return
        if new.kind != old.kind:
            yield Incompatibility("TYPE_CHANGED", path, f"the type changed from {_name(old)} to {_name(new)}")
            return
        check = self._CHECKS.get(new.kind)
        if check is not None:
            yield from check(self, new, old, path)

    # ---- combinations

    def _combined(self, new: Shape, old: Shape, path: str) -> Incompatibilities:
        if new.kind not in (old.kind, ANY_OF):
            yield Incompatibility("COMBINED_TYPE_CHANGED", path, f"{old.kind} became {new.kind}")
            return
        grown = len(new.parts) - len(old.parts)
        if new.kind == ALL_OF and grown > 0:
            yield Incompatibility("PRODUCT_TYPE_EXTENDED", path, f"allOf has {grown} more constraints")
        elif new.kind != ALL_OF and old.kind != ALL_OF and grown < 0:
            yield Incompatibility("SUM_TYPE_NARROWED", path, f"{new.kind} has {-grown} fewer choices")
        elif _max_matching(
            [[not self.compare_shapes(part, other, path) for part in new.parts] for other in old.parts]
        ) < min(len(new.parts), len(old.parts)):
            yield Incompatibility(
                "COMBINED_TYPE_SUBSCHEMAS_CHANGED",
                path,
                f"a part of {new.kind} matches none of the previous ones",
            )

    def _not(self, new: Shape, old: Shape, path: str) -> Incompatibilities:
        # Reversed: whatever is excluded now must have been excluded before.
        if _Comparison(self._old, self._new).compare_shapes(old.parts[0], new.parts[0], path):
            yield Incompatibility("NOT_TYPE_EXTENDED", path, "'not' excludes more")

    def _if(self, new: Shape, old: Shape, path: str) -> Incompatibilities:
        for keyword in ("if", "then", "else"):
            if _text(new.schema.get(keyword)) != _text(old.schema.get(keyword)):
                yield Incompatibility(
                    "COMBINED_TYPE_SUBSCHEMAS_CHANGED", f"{path}/{keyword}", f"{keyword!r} changed"
                )

    def _enum(self, new: Shape, old: Shape, path: str) -> Incompatibilities:
        after, before = _values(new), _values(old)
        removed = before - after
        if removed:
            kind = "ENUM_ARRAY_NARROWED" if after <= before else "ENUM_ARRAY_CHANGED"
            yield Incompatibility(
                kind, f"{path}/enum", f"no longer allowed: {', '.join(sorted(removed))[:300]}"
            )

    # ---- plain types

    def _string(self, new: Shape, old: Shape, path: str) -> Incompatibilities:
        yield from _bounds(new, old, path, ("maxLength",), ("minLength",))
        after, before = new.schema.get("pattern"), old.schema.get("pattern")
        if after is not None and after != before:
            kind = "PATTERN_ADDED" if before is None else "PATTERN_CHANGED"
            yield Incompatibility(kind, f"{path}/pattern", f"strings must match {after}")

    def _number(self, new: Shape, old: Shape, path: str) -> Incompatibilities:
        if new.integer and not old.integer:
            yield Incompatibility("TYPE_NARROWED", path, "numbers must be integers")
        yield from _bounds(
            new, old, path, ("maximum", "exclusiveMaximum"), ("minimum", "exclusiveMinimum"), _plain_limits
        )
        after, before = _exact(new.schema.get("multipleOf")), _exact(old.schema.get("multipleOf"))
        if after is None:
            return
        if before is None and old.integer:
            before = Fraction(1)
        if before is None:
            yield Incompatibility(
                "MULTIPLE_OF_ADDED", f"{path}/multipleOf", f"numbers must be multiples of {after}"
            )
        elif before % after:
            kind = "MULTIPLE_OF_CHANGED" if after % before else "MULTIPLE_OF_EXPANDED"
            yield Incompatibility(kind, f"{path}/multipleOf", f"{before} became {after}")

    # ---- objects

    def _object(self, new: Shape, old: Shape, path: str) -> Incompatibilities:
        yield from _bounds(new, old, path, ("maxProperties",), ("minProperties",))
        after, before = _mapping(new, "properties"), _mapping(old, "properties")
        for name, schema in before.items():
            where = f"{path}/properties/{name}"
            if name in after:
                yield from self._schemas(after[name], schema, where)
            else:
                yield from self._removed(self._old.of(schema), _undeclared_rule(new, name), where, "PROPERTY")
        for name, schema in after.items():
            if name not in before:
                yield from self._added(
                    self._new.of(schema),
                    _undeclared_rule(old, name),
                    f"{path}/properties/{name}",
                    "PROPERTY",
                )
        yield from self._required(new, old, path)
        yield from self._compare_remaining(
            _additional(new), _additional(old), f"{path}/additionalProperties", "PROPERTIES"
        )
        for pattern, schema in _mapping(new, "patternProperties").items():
            known = _mapping(old, "patternProperties").get(pattern, _additional(old))
            yield from self._schemas(schema, known, f"{path}/patternProperties/{pattern}")
        if "propertyNames" in new.schema:
            yield from self._schemas(
                new.schema["propertyNames"], old.schema.get("propertyNames"), f"{path}/propertyNames"
            )
        yield from self._dependencies(new, old, path)

    def _required(self, new: Shape, old: Shape, path: str) -> Incompatibilities:
        after, before = _mapping(new, "properties"), _mapping(old, "properties")
        for name in sorted(_names(new.schema.get("required")) - _names(old.schema.get("required"))):
            schema = after.get(name)
            if isinstance(schema, Mapping) and "default" in schema:
                continue
            is_new = name in after and name not in before and _additional(old) is not True
            kind = "REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL" if is_new else "REQUIRED_ATTRIBUTE_ADDED"
            yield Incompatibility(
                kind, f"{path}/required/{name}", f"the property {name} is required, and has no default"
            )

    def _dependencies(self, new: Shape, old: Shape, path: str) -> Incompatibilities:
        after, before = _dependencies(new), _dependencies(old)
        for name, needed in after.items():
            where, known = f"{path}/dependencies/{name}", before.get(name)
            if isinstance(needed, list):
                if not isinstance(known, list):
                    yield Incompatibility(
                        "DEPENDENCY_ARRAY_ADDED", where, f"{name} requires other properties"
                    )
                elif _names(needed) - _names(known):
                    kind = "EXTENDED" if _names(needed) > _names(known) else "CHANGED"
                    yield Incompatibility(
                        f"DEPENDENCY_ARRAY_{kind}", where, f"{name} requires other properties"
                    )
            elif known is None or isinstance(known, list):
                if self._new.of(needed).kind != ANY:
                    yield Incompatibility(
                        "DEPENDENCY_SCHEMA_ADDED", where, f"{name} adds constraints to the object"
                    )
            else:
                yield from self._schemas(needed, known, where)

    # ---- arrays

    def _array(self, new: Shape, old: Shape, path: str) -> Incompatibilities:
        yield from _bounds(new, old, path, ("maxItems",), ("minItems",))
        if new.schema.get("uniqueItems") is True and old.schema.get("uniqueItems") is not True:
            yield Incompatibility("UNIQUE_ITEMS_ADDED", f"{path}/uniqueItems", "items must be unique")
        (after, after_rest), (before, before_rest) = _items(new), _items(old)
        for at in range(max(len(after), len(before))):
            where = f"{path}/items/{at}"
            if at >= len(after):
                yield from self._removed(self._old.of(before[at]), after_rest, where, "ITEM")
            elif at >= len(before):
                yield from self._added(self._new.of(after[at]), before_rest, where, "ITEM")
            else:
                yield from self._schemas(after[at], before[at], where)
        yield from self._compare_remaining(after_rest, before_rest, f"{path}/items", "ITEMS")
        if "contains" in new.schema:
            yield from self._schemas(new.schema["contains"], old.schema.get("contains"), f"{path}/contains")

    # ---- shared by objects and arrays: declared members, and a rule for additional ones

    def _removed(self, old: Shape, others: object, where: str, member_kind: str) -> Incompatibilities:
        """Check a removed property or item against `others`, the new schema's rule for undeclared ones."""
        if others is False and old.kind != NOTHING:
            yield Incompatibility(
                f"{member_kind}_REMOVED_FROM_CLOSED_CONTENT_MODEL",
                where,
                "it may be in old data, and is no longer allowed",
            )
        elif self.compare_shapes(self._new.of(others), old, where):
            kind = f"{member_kind}_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL"
            yield Incompatibility(
                kind, where, "it does not match the schema for additional properties or items"
            )

    def _added(self, new: Shape, others: object, where: str, member_kind: str) -> Incompatibilities:
        """Check an added property or item against `others`, the old schema's rule for undeclared ones."""
        if others is False or new.kind == ANY:
            return
        if others is True:
            kind = f"{member_kind}_ADDED_TO_OPEN_CONTENT_MODEL"
            yield Incompatibility(kind, where, "old data may hold anything there")
        elif self.compare_shapes(new, self._old.of(others), where):
            kind = f"{member_kind}_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL"
            yield Incompatibility(kind, where, "old data may hold something else there")

    def _compare_remaining(self, new: object, old: object, where: str, member_kind: str) -> Incompatibilities:
        if new is False and old is not False:
            yield Incompatibility(
                f"ADDITIONAL_{member_kind}_REMOVED",
                where,
                "additional properties or items are no longer allowed",
            )
        elif new is not True and old is True and self._new.of(new).kind != ANY:
            yield Incompatibility(
                f"ADDITIONAL_{member_kind}_NARROWED",
                where,
                "additional properties or items were unconstrained",
            )
        elif old is not False:
            yield from self._schemas(new, old, where)

    _CHECKS: Mapping[str, Callable[[_Comparison, Shape, Shape, str], Incompatibilities]] = {
        OBJECT: _object,
        ARRAY: _array,
        STRING: _string,
        NUMBER: _number,
        ENUM: _enum,
        NOT: _not,
        IF: _if,
    }


def _bounds(
    new: Shape,
    old: Shape,
    path: str,
    upper: tuple[str, ...],
    lower: tuple[str, ...],
    read: Callable[[Shape], Mapping[str, object]] = lambda shape: shape.schema,
) -> Incompatibilities:
    after, before = read(new), read(old)
    for keyword in (*upper, *lower):
        limit, known = after.get(keyword), before.get(keyword)
        if isinstance(limit, bool) or not isinstance(limit, int | float):
            continue
        if limit == 0 and keyword in _COUNTS:
            continue
        name = re.sub("([A-Z])", r"_\1", keyword).upper()
        if not isinstance(known, int | float):
            yield Incompatibility(f"{name}_ADDED", f"{path}/{keyword}", f"{keyword} {limit} is new")
        elif keyword in upper and limit < known:
            yield Incompatibility(
                f"{name}_DECREASED", f"{path}/{keyword}", f"{keyword} was {known} and is {limit}"
            )
        elif keyword in lower and limit > known:
            yield Incompatibility(
                f"{name}_INCREASED", f"{path}/{keyword}", f"{keyword} was {known} and is {limit}"
            )


def _exact(number: object) -> Fraction | None:
    """Convert a JSON number to a fraction by its decimal text, so that 0.1 is exactly one tenth."""
    return Fraction(str(number)) if isinstance(number, int | float) and not isinstance(number, bool) else None


def _plain_limits(shape: Shape) -> Mapping[str, object]:
    """Return the keywords, with draft 4's ``exclusiveMaximum: true`` form converted to that of later drafts."""
    keywords = dict(shape.schema)
    for limit, exclusive in (("maximum", "exclusiveMaximum"), ("minimum", "exclusiveMinimum")):
        if keywords.get(exclusive) is True:
            keywords[exclusive] = keywords.pop(limit, None)
    return keywords


def _additional(shape: Shape) -> object:
    """Return the rule for additional properties: False, True or a schema."""
    rule = shape.schema.get("additionalProperties", shape.schema.get("unevaluatedProperties", True))
    return True if rule == {} else rule


def _undeclared_rule(shape: Shape, name: str) -> object:
    """Return the rule for an undeclared property, which may match `patternProperties`."""
    for pattern, schema in _mapping(shape, "patternProperties").items():
        if matches(pattern, name):
            return schema
    return _additional(shape)


def _items(shape: Shape) -> tuple[list[object], object]:
    """Return the schemas of the positional items, and the rule for the remaining ones."""
    schema = shape.schema
    items = schema.get("items", True)
    if isinstance(items, list):
        first, rest = items, schema.get("additionalItems", True)
    else:
        prefix = schema.get("prefixItems")
        first, rest = prefix if isinstance(prefix, list) else [], items
    return first, True if rest == {} else rest


def _dependencies(shape: Shape) -> Mapping[str, object]:
    return {
        name: needed
        for keyword in ("dependencies", "dependentRequired", "dependentSchemas")
        for name, needed in _mapping(shape, keyword).items()
    }


def _mapping(shape: Shape, keyword: str) -> Mapping[str, object]:
    value = shape.schema.get(keyword)
    return value if isinstance(value, Mapping) else {}


def _names(value: object) -> set[str]:
    return {str(name) for name in value} if isinstance(value, list) else set()


def _values(shape: Shape) -> set[str]:
    values = shape.schema["enum"]
    return {_text(value) for value in values} if isinstance(values, list) else set()


def _text(value: object) -> str:
    return json.dumps(value, sort_keys=True, ensure_ascii=False)


def _name(shape: Shape) -> str:
    return "integer" if shape.integer else shape.kind


def _max_matching(is_compatible: list[list[bool]]) -> int:
    """Return the size of a maximum bipartite matching of rows and columns (augmenting paths)."""
    row_of: dict[int, int] = {}

    def augment(row: int, tried: set[int]) -> bool:
        for column, fit in enumerate(is_compatible[row]):
            if fit and column not in tried:
                tried.add(column)
                if column not in row_of or augment(row_of[column], tried):
                    row_of[column] = row
                    return True
        return False

    return sum(augment(row, set()) for row in range(len(is_compatible)))
