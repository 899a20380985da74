"""Describes each reason why one Avro schema cannot read the data of another.

The `avro` package decides. Its result has separate sets of messages and paths, which cannot be paired, so this
module follows the incompatible parts of the schemas to each cause.
"""

from collections.abc import Iterator
from typing import Any

from avro.compatibility import (
    ReaderWriterCompatibilityChecker,
    SchemaCompatibilityType,
    check_reader_enum_contains_writer_enum,
    lookup_writer_field,
    schema_name_equals,
)
from avro.schema import NamedSchema, Schema

from engine.schemas.source import Incompatibility

_Node = Any
"""A schema of any type; the package has no annotations."""
_INNER = {"array": "items", "map": "values"}


def incompatibilities(reader: Schema, writer: Schema) -> list[Incompatibility]:
    """Return the reasons why `reader` cannot read data written with `writer`; empty if it can."""
    walk = _Walk()
    if walk.can_read(reader, writer):
        return []
    # An empty list would accept the schema.
    unexplained = Incompatibility("TYPE_MISMATCH", "/", "one schema cannot read the data of the other")
    return list(walk.causes(reader, writer, "", "")) or [unexplained]


class _Walk:
    def __init__(self) -> None:
        self._checker = ReaderWriterCompatibilityChecker()
        self._records: set[tuple[int, int]] = set()

    def can_read(self, reader: _Node, writer: _Node) -> bool:
        result = self._checker.get_compatibility(reader, writer)
        return result.compatibility is not SchemaCompatibilityType.incompatible

    def causes(self, reader: _Node, writer: _Node, path: str, field: str) -> Iterator[Incompatibility]:
        """`path` is a JSON pointer into the reader, and `field` the dotted name of the enclosing field."""
        if self.can_read(reader, writer):
            return
        subject = f"the field {field}" if field else "the value"
        if writer.type == "union":
            for branch in writer.schemas:
                yield from self.causes(reader, branch, path, field)
        elif reader.type == "union":
            names = [_name(each) for each in reader.schemas]
            if _name(writer) in names:
                at = names.index(_name(writer))
                yield from self.causes(reader.schemas[at], writer, f"{path}/{at}", field)
            else:
                text = (
                    f"{subject} is written as {_name(writer)}, but can be read only as {' or '.join(names)}"
                )
                yield Incompatibility("MISSING_UNION_BRANCH", path or "/", text)
        elif reader.type != writer.type:
            text = f"{subject} is written as {_name(writer)}, which cannot be read as {_name(reader)}"
            yield Incompatibility("TYPE_MISMATCH", path or "/", text)
        elif inner := _INNER.get(reader.type):
            yield from self.causes(
                getattr(reader, inner), getattr(writer, inner), f"{path}/{inner}", field and f"{field}[]"
            )
        elif reader.type != "record":
            yield from _named(reader, writer, path, subject)
        elif (id(reader), id(writer)) not in self._records:
            self._records.add((id(reader), id(writer)))
            yield from _named(reader, writer, path, subject)
            yield from self._fields(reader, writer, path, field and f"{field}.")

    def _fields(self, reader: _Node, writer: _Node, path: str, prefix: str) -> Iterator[Incompatibility]:
        for at, field in enumerate(reader.fields):
            where, name = f"{path}/fields/{at}", prefix + field.name
            if (written := lookup_writer_field(writer, field)) is not None:
                yield from self.causes(field.type, written.type, f"{where}/type", name)
            elif not field.has_default:
                text = f"the field {name} has no default value, and data of the other schema lacks it"
                yield Incompatibility("READER_FIELD_MISSING_DEFAULT_VALUE", where, text)


def _named(reader: _Node, writer: _Node, path: str, subject: str) -> Iterator[Incompatibility]:
    """Compare the names, sizes and symbols of two named schemas of one type."""
    if not schema_name_equals(reader, writer):
        text = f"{subject} is written as {writer.fullname}, but read as {reader.fullname}, which lacks that alias"
        yield Incompatibility("NAME_MISMATCH", f"{path}/name", text)
    if reader.type == "fixed" and reader.size != writer.size:
        text = f"{subject} is written with {writer.size} bytes, but read with {reader.size}"
        yield Incompatibility("FIXED_SIZE_MISMATCH", f"{path}/size", text)
    if reader.type == "enum" and check_reader_enum_contains_writer_enum(reader, writer, []).incompatibilities:
        missing = ", ".join(sorted(set(writer.symbols) - set(reader.symbols)))
        text = f"{subject} can be written as {missing}, but is read with an enum that has neither that nor a default"
        yield Incompatibility("MISSING_ENUM_SYMBOLS", f"{path}/symbols", text)


def _name(schema: _Node) -> str:
    return str(schema.fullname if isinstance(schema, NamedSchema) else schema.type)
