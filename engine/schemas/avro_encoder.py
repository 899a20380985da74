"""Encodes JSON values as Avro binary, including the selection of union branches.

A value may name its branch: ``{"string": "x"}``. A plain value takes the first branch that represents it
exactly, or else a decimal, or else the first that accepts it. Text never takes a branch of bytes in a union that
has strings. A value that matches two records, enums or fixed types equally well is rejected.
"""

from decimal import Decimal
from typing import Any, NamedTuple

from avro.schema import Schema

from engine.schemas.avro_binary import RECORDS, UNIONS, varint
from engine.schemas.avro_decimals import decimal_type, survives_as_float
from engine.schemas.avro_scalars import Encoded, SchemaMismatch, encode_scalar, encode_string
from engine.schemas.avro_times import is_temporal, parse_temporal

REASONS_CHARS_MAX = 1_000
_OBJECTS = frozenset({*RECORDS, "map"})
_STRINGS = frozenset({"string", "bytes", "fixed", "enum", "float", "double"})
_NUMBERS = frozenset({"int", "long", "float", "double", "bytes", "fixed"})
_KINDS: dict[type, frozenset[str]] = {
    type(None): frozenset({"null"}),
    bool: frozenset({"boolean"}),
    list: frozenset({"array"}),
    dict: _OBJECTS,
    str: _STRINGS,
}
"""Python type of a JSON value → the Avro types that may hold it; other types are numbers."""


class Ambiguous(SchemaMismatch):
    """The value matches several branches. An enclosing union does not try its other branches after this error."""


class _Branch(NamedTuple):
    number: int
    encoded: Encoded
    named: bool = False
    """Whether the value was wrapped in the branch's name."""


class Encoder:
    """Encodes one record. With `is_default`, it encodes a default value, which takes the first matching branch."""

    def __init__(self, *, is_default: bool = False, iso_times: bool = False) -> None:
        """With `iso_times`, dates, times and timestamps may also be ISO 8601 text."""
        self._iso_times = iso_times
        self._is_default = is_default
        self._branch_cache: dict[tuple[int, int], tuple[object, _Branch | SchemaMismatch]] = {}
        """Memoized branch choices by (id of union, id of value), without which nested unions take exponential
        time. The value is stored too, so that its id is not reused.
        """

    def encode(self, schema: Schema, value: Any, path: str) -> Encoded:  # noqa: ANN401 - any JSON
        """Encode `value`; `path` locates it in error messages. Raises `SchemaMismatch`."""
        kind = schema.type
        if kind in UNIONS:
            branch = self._branch(schema, value, path)
            return Encoded(varint(branch.number) + branch.encoded.data, branch.encoded.exact)
        if kind in RECORDS:
            return self._record(schema, value, path)
        if kind == "array" and isinstance(value, list):
            items = [self.encode(schema.items, item, f"{path}[{at}]") for at, item in enumerate(value)]
            return _block(len(value), items)
        if kind == "map" and isinstance(value, dict):
            parts = []
            for key, item in value.items():
                parts += [
                    Encoded(encode_string(key, path)),
                    self.encode(schema.values, item, f"{path}.{key}"),
                ]
            return _block(len(value), parts)
        if kind == "enum":
            if value not in schema.symbols:
                raise SchemaMismatch.of(path, value, f"is not a symbol of {schema.fullname}")
            return Encoded(varint(schema.symbols.index(value)))
        if self._is_iso_time(schema, value):
            number = parse_temporal(schema, value, path)
            return Encoded(encode_scalar(schema, number, path, is_default=False).data, exact=False)
        return encode_scalar(schema, value, path, is_default=self._is_default)

    def unambiguous(self, union: Schema, number: int, value: object, path: str) -> object:
        """Return JSON for `value` that encodes to branch `number`, unwrapped if possible. Raises `SchemaMismatch`."""
        branches = union.schemas
        if value is None or (
            len(branches) == 2 and branches[1 - number].type == "null" and not isinstance(value, dict)
        ):
            return value
        may_be_name = isinstance(value, dict) and len(value) == 1 and _named(union, *value) is not None
        if not may_be_name and len(_candidates(union, value)) == 1:
            return value
        try:
            plain = self._branch(union, value, path)
            if plain.number == number and not plain.named:
                return value
        except SchemaMismatch:
            pass
        wrapped = {_name(branches[number]): value}
        try:
            named = self._branch(union, wrapped, path)
        except (
            SchemaMismatch
        ):  # such as a decimal beyond its precision, which can be displayed but not encoded
            return wrapped
        if named.number != number or not named.named:
            raise SchemaMismatch.at(
                path,
                f"this {_name(branches[number])} cannot be distinguished from the union's other branches in JSON",
            )
        return wrapped

    def _is_iso_time(self, schema: Schema, value: object) -> bool:
        return self._iso_times and isinstance(value, str) and is_temporal(schema)

    def _record(self, schema: Schema, value: object, path: str) -> Encoded:
        if not isinstance(value, dict):
            raise SchemaMismatch.of(path, value, f"is not a record {schema.fullname}")
        unknown = value.keys() - schema.fields_dict.keys()
        if unknown:
            raise SchemaMismatch.at(path, f"{schema.fullname} has no field {min(unknown)!r}")
        parts = []
        for field in schema.fields:
            inner = f"{path}.{field.name}" if path else field.name
            if field.name in value:
                parts.append(self.encode(field.type, value[field.name], inner))
            elif field.has_default:
                try:
                    default = Encoder(is_default=True).encode(field.type, field.default, inner)
                except SchemaMismatch as mismatch:
                    reason = (
                        f"the field {field.name!r} is missing, and its default cannot be used ({mismatch})"
                    )
                    raise SchemaMismatch.at(path, reason[:REASONS_CHARS_MAX]) from None
                parts.append(Encoded(default.data, exact=False))
            else:
                raise SchemaMismatch.at(path, f"the field {field.name!r} is missing")
        return _joined(parts)

    def _branch(self, union: Schema, value: object, path: str) -> _Branch:
        if not isinstance(value, dict | list):
            return self._plain(union, value, path)
        key = (id(union), id(value))
        if key not in self._branch_cache:
            try:
                self._branch_cache[key] = (value, self._named_or_plain(union, value, path))
            except SchemaMismatch as mismatch:
                self._branch_cache[key] = (value, mismatch)
        outcome = self._branch_cache[key][1]
        if isinstance(outcome, SchemaMismatch):
            raise outcome
        return outcome

    def _named_or_plain(self, union: Schema, value: Any, path: str) -> _Branch:  # noqa: ANN401 - any JSON
        is_wrapper = isinstance(value, dict) and len(value) == 1 and not self._is_default
        number = _named(union, *value) if is_wrapper else None
        if number is None:
            return self._plain(union, value, path)
        branch, (inner,) = union.schemas[number], value.values()

        def named() -> _Branch:
            return _Branch(number, self.encode(branch, inner, path), named=True)

        def plain() -> _Branch:
            return self._plain(union, value, path)

        # The name may also be a record's only field or a map's only key. For "map", that reading takes precedence.
        first, second = (plain, named) if branch.type == "map" else (named, plain)
        try:
            return first()
        except Ambiguous:
            raise
        except SchemaMismatch as mismatch:
            try:
                return second()
            except Ambiguous:
                raise
            except SchemaMismatch:
                raise mismatch from None

    def _plain(self, union: Schema, value: object, path: str) -> _Branch:
        branches = union.schemas
        accepting, reasons = [], []
        candidates = _candidates(union, value)
        if self._iso_times:
            candidates += [at for at, branch in enumerate(branches) if self._is_iso_time(branch, value)]
        for number in candidates or range(len(branches)):
            try:
                accepting.append(_Branch(number, self.encode(branches[number], value, path)))
            except Ambiguous:
                raise
            except SchemaMismatch as mismatch:
                reasons.append(str(mismatch))
        if not accepting:
            raise SchemaMismatch(
                "; ".join(dict.fromkeys(reasons))[:REASONS_CHARS_MAX] or "the union has no branches"
            )
        if len(accepting) == 1 or self._is_default:
            return accepting[0]
        best = _best(branches, accepting, value)
        kind = branches[best[0].number].type
        names = [_name(branches[each.number]) for each in best if branches[each.number].type == kind]
        if len(names) > 1:
            raise Ambiguous.of(
                path, value, f'fits {" and ".join(names)}; name its type, as in {{"{names[0]}": …}}'
            )
        return best[0]


def _best(branches: list[Schema], accepting: list[_Branch], value: object) -> list[_Branch]:
    """Return those of the accepting branches that hold the value best."""
    if any(branches[each.number].type == "string" for each in accepting):
        accepting = [each for each in accepting if branches[each.number].type not in ("bytes", "fixed")]
    exact = [each for each in accepting if each.encoded.exact]
    decimals = [each for each in accepting if decimal_type(branches[each.number])]
    if decimals and isinstance(value, Decimal) and not survives_as_float(value):
        return decimals
    return exact or decimals or accepting


def _name(branch: Schema) -> str:
    return str(getattr(branch, "fullname", branch.type))


def _named(union: Schema, name: str) -> int | None:
    """Return the index of the only branch with this name, or else of this type."""
    branches = union.schemas
    matches = [at for at, branch in enumerate(branches) if _name(branch) == name]
    matches = matches or [at for at, branch in enumerate(branches) if branch.type == name]
    return matches[0] if len(matches) == 1 and name != "null" else None


def _candidates(union: Schema, value: object) -> list[int]:
    kinds = _KINDS.get(type(value), _NUMBERS)
    return [at for at, branch in enumerate(union.schemas) if branch.type in kinds]


def _joined(parts: list[Encoded]) -> Encoded:
    return Encoded(b"".join([each.data for each in parts]), all(each.exact for each in parts))


def _block(count: int, parts: list[Encoded]) -> Encoded:
    return _joined([Encoded(varint(count)), *parts, Encoded(b"\0")]) if count else Encoded(b"\0")
