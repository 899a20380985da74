"""Decomposes a JSON Schema into shapes: a tree of single-kind constraints that can be compared pairwise.

A list of types becomes an anyOf, and keywords of several kinds in one schema become an allOf.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field

from engine.schemas.json_documents import Documents
from engine.schemas.source import InvalidSchema

ANY, NOTHING, ENUM, NOT, IF = "any", "nothing", "enum", "not", "if"
OBJECT, ARRAY, STRING, NUMBER = "object", "array", "string", "number"
ALL_OF, ANY_OF, ONE_OF = "allOf", "anyOf", "oneOf"
COMBINED = frozenset({ALL_OF, ANY_OF, ONE_OF})

_KEYWORDS = {
    OBJECT: {
        "properties", "required", "additionalProperties", "patternProperties", "minProperties", "maxProperties", "dependencies",
        "dependentRequired", "dependentSchemas", "propertyNames", "unevaluatedProperties",
    },
    ARRAY: {"items", "prefixItems", "additionalItems", "minItems", "maxItems", "uniqueItems", "contains", "unevaluatedItems"},
    STRING: {"minLength", "maxLength", "pattern"},
    NUMBER: {"minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum", "multipleOf"},
}  # fmt: skip


@dataclass(slots=True, eq=False)
class Shape:
    """A constraint of one kind, or a combination of shapes."""

    kind: str
    """One of this module's kind constants, or a type without keywords: boolean, null."""
    schema: Mapping[str, object] = field(default_factory=dict)
    parts: tuple[Shape, ...] = ()
    integer: bool = False


class Shapes:
    """Builds and caches the shapes of a schema and its references."""

    def __init__(self, documents: Documents) -> None:
        self._documents = documents
        self._cache: dict[int, Shape] = {}
        self._in_progress: set[int] = set()
        """id() of the schemas being decomposed, to detect cycles."""

    def root(self) -> Shape:
        return self.of(self._documents.root)

    def of(self, schema: object) -> Shape:
        """Return the shape of a schema in the documents. Raises `InvalidSchema` if it only refers to itself."""
        if schema is True or schema is None:
            return _ANY
        if not isinstance(schema, Mapping):
            return _NOTHING
        known = self._cache.get(id(schema))
        if known is not None:
            return known
        if id(schema) in self._in_progress:
            raise InvalidSchema("a schema is only a reference to itself")
        self._in_progress.add(id(schema))
        try:
            shape = self._cache[id(schema)] = self._build(schema)
        finally:
            self._in_progress.discard(id(schema))
        return shape

    def _build(self, schema: Mapping[str, object]) -> Shape:
        parts = []
        if "$ref" in schema:
            parts.append(self.of(self._documents.target(schema)))
        kinds = schema.get("type")
        if isinstance(kinds, list):
            choices = tuple(_typed(str(kind), schema) for kind in kinds)
            parts.append(choices[0] if len(choices) == 1 else Shape(ANY_OF, parts=choices))
        elif isinstance(kinds, str):
            parts.append(_typed(kinds, schema))
        else:
            parts += [Shape(kind, schema) for kind, known in _KEYWORDS.items() if known & schema.keys()]
        if "enum" in schema:
            parts.append(Shape(ENUM, schema))
        if "const" in schema:
            parts.append(Shape(ENUM, {"enum": [schema["const"]]}))
        for criterion in (ALL_OF, ANY_OF, ONE_OF):
            branches = schema.get(criterion)
            if isinstance(branches, list):
                inner = tuple(self.of(each) for each in branches)
                parts.append(inner[0] if len(inner) == 1 else Shape(criterion, parts=inner))
        if "not" in schema:
            parts.append(Shape(NOT, parts=(self.of(schema["not"]),)))
        if "if" in schema:
            parts.append(Shape(IF, schema))
        parts = [part for part in parts if part.kind != ANY]
        if not parts:
            return _ANY
        return parts[0] if len(parts) == 1 else Shape(ALL_OF, parts=tuple(parts))


def _typed(kind: str, schema: Mapping[str, object]) -> Shape:
    return Shape(NUMBER, schema, integer=True) if kind == "integer" else Shape(kind, schema)


_ANY, _NOTHING = Shape(ANY), Shape(NOTHING)
