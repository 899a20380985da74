"""Protobuf compatibility: whether one schema can read data written with another.

On the wire a field is only its number and wire type, so names, order, options and enums may change. A change
is incompatible if old data would be misread, or if generated code would lose a message or a oneof member.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from google.protobuf import descriptor_pb2 as pb

from engine.schemas.source import Incompatibility

_FIELD = pb.FieldDescriptorProto
_INTERCHANGEABLE = (
    {
        _FIELD.TYPE_INT32,
        _FIELD.TYPE_INT64,
        _FIELD.TYPE_UINT32,
        _FIELD.TYPE_UINT64,
        _FIELD.TYPE_BOOL,
        _FIELD.TYPE_ENUM,
    },
    {_FIELD.TYPE_SINT32, _FIELD.TYPE_SINT64},
    {_FIELD.TYPE_STRING, _FIELD.TYPE_BYTES},
    {_FIELD.TYPE_FIXED32, _FIELD.TYPE_SFIXED32},
    {_FIELD.TYPE_FIXED64, _FIELD.TYPE_SFIXED64},
)
_GROUP = {kind: at for at, kinds in enumerate(_INTERCHANGEABLE) for kind in kinds}
"""Field type → index of its interchangeable group; a type in no group is compatible only with itself."""
_TEXT = _GROUP[_FIELD.TYPE_STRING]


class _Member(NamedTuple):
    """A field of a message."""

    field: pb.FieldDescriptorProto
    oneof: str | None
    label: int | None
    """None if the schema has no explicit label."""


class _Message(NamedTuple):
    full_name: str
    fields: Mapping[int, _Member]
    is_entry: bool
    """Whether the message is a map entry."""


class MessageTree:
    """The messages of a compiled schema by their full names."""

    def __init__(self, compiled: Sequence[pb.FileDescriptorProto]) -> None:
        """`compiled` lists the imports, followed by the schema itself."""
        main = compiled[-1]
        self.package = main.package
        self.messages: dict[str, _Message] = {}
        self._packages: dict[str, str] = {}
        """Full name of a message → its package, both with the leading dot."""
        for file in compiled:
            scope = f".{file.package}" if file.package else ""
            for message in file.message_type:
                self._add(message, scope, scope, is_proto3=file.syntax == "proto3")
        prefix = f".{main.package}" if main.package else ""
        self.own = [name for message in main.message_type for name in _names(message, prefix)]
        """The messages that the schema itself defines."""

    def in_package(self, full_name: str) -> str:
        return full_name.removeprefix(self._packages.get(full_name, ""))

    def _add(self, message: pb.DescriptorProto, scope: str, package: str, *, is_proto3: bool) -> None:
        full_name = f"{scope}.{message.name}"
        fields = {}
        for field in message.field:
            oneof = None
            if field.HasField("oneof_index") and not field.proto3_optional:
                oneof = message.oneof_decl[field.oneof_index].name
            implied = is_proto3 and field.label == _FIELD.LABEL_OPTIONAL and not field.proto3_optional
            fields[field.number] = _Member(field, oneof, None if implied or oneof else field.label)
        self.messages[full_name] = _Message(full_name, fields, message.options.map_entry)
        self._packages[full_name] = package
        for nested in message.nested_type:
            self._add(nested, full_name, package, is_proto3=is_proto3)


def _names(message: pb.DescriptorProto, scope: str) -> Iterator[str]:
    """Yield the full names of a message and its nested messages, except map entries."""
    if not message.options.map_entry:
        full_name = f"{scope}.{message.name}"
        yield full_name
        for nested in message.nested_type:
            yield from _names(nested, full_name)


def compare(reader: MessageTree, writer: MessageTree) -> list[Incompatibility]:
    """Return the reasons why `reader` cannot read data written with `writer`."""
    if reader.package != writer.package:
        text = f"the package changed from {writer.package or 'none'} to {reader.package or 'none'}"
        return [Incompatibility("PACKAGE_CHANGED", "/", text)]
    return list(_Comparison(reader, writer).find_incompatibilities())


class _Comparison:
    def __init__(self, reader: MessageTree, writer: MessageTree) -> None:
        self._reader = reader
        self._writer = writer
        self._seen: set[tuple[str, str]] = set()
        self._pending: list[tuple[str, str]] = []
        """The (reader, writer) message names still to compare. Imported messages are compared only if they are used."""

    def find_incompatibilities(self) -> Iterator[Incompatibility]:
        for name in self._writer.own:
            if name in self._reader.messages:
                self._pending.append((name, name))
            else:
                yield Incompatibility("MESSAGE_REMOVED", _path(name), f"the message {name[1:]} was removed")
        while self._pending:
            pair = self._pending.pop()
            if pair not in self._seen:
                self._seen.add(pair)
                yield from self._messages(self._reader.messages[pair[0]], self._writer.messages[pair[1]])

    def _messages(self, reader: _Message, writer: _Message) -> Iterator[Incompatibility]:
        path = _path(writer.full_name)
        for number, old in writer.fields.items():
            where = f"{path}/{number}"
            new = reader.fields.get(number)
            if new is None:
                if old.label == _FIELD.LABEL_REQUIRED:
                    yield Incompatibility(
                        "REQUIRED_FIELD_REMOVED", where, f"the required field {old.field.name} was removed"
                    )
            else:
                yield from self._fields(new, old, where, old.field.name)
        for number, new in reader.fields.items():
            if number not in writer.fields and new.label == _FIELD.LABEL_REQUIRED:
                text = f"the required field {new.field.name} is new"
                yield Incompatibility("REQUIRED_FIELD_ADDED", f"{path}/{number}", text)
        yield from _oneofs(reader, writer, path)

    def _fields(self, new: _Member, old: _Member, where: str, name: str) -> Iterator[Incompatibility]:
        new_map, old_map = self._entry(self._reader, new), self._entry(self._writer, old)
        if (new_map is None) is not (old_map is None):
            yield Incompatibility(
                "FIELD_KIND_CHANGED", where, f"the field {name} is a map in one of the schemas only"
            )
        elif new_map is not None and old_map is not None:
            for number in (1, 2):
                part = old_map.fields[number]
                yield from self._fields(new_map.fields[number], part, where, f"{name}.{part.field.name}")
        elif _is_message(new) is not _is_message(old):
            yield Incompatibility(
                "FIELD_KIND_CHANGED", where, f"the field {name} is a message in one of the schemas only"
            )
        elif _is_message(old):
            after, before = new.field.type_name, old.field.type_name
            # Imported messages may move to another package.
            renamed = self._reader.in_package(after) != self._writer.in_package(before)
            if renamed or new.field.type != old.field.type:
                text = f"the field {name} was a {old.field.type_name[1:]} and is a {new.field.type_name[1:]}"
                yield Incompatibility("FIELD_NAMED_TYPE_CHANGED", where, text)
            elif after in self._reader.messages and before in self._writer.messages:
                self._pending.append((after, before))
        elif new.field.type != old.field.type and _GROUP.get(new.field.type, -1) != _GROUP.get(
            old.field.type, -2
        ):
            text = f"the field {name} was of type {_type(old)} and is of type {_type(new)}"
            yield Incompatibility("FIELD_SCALAR_KIND_CHANGED", where, text)
        elif (
            new.label != old.label
            and new.label is not None
            and old.label is not None
            and _GROUP.get(old.field.type) != _TEXT
        ):
            yield Incompatibility(
                "FIELD_NUMERIC_LABEL_CHANGED", where, f"the label of the numeric field {name} changed"
            )

    @staticmethod
    def _entry(tree: MessageTree, member: _Member) -> _Message | None:
        """Return a map field's entry message; None for other fields."""
        message = tree.messages.get(member.field.type_name) if member.field.type_name else None
        return message if message is not None and message.is_entry else None


def _oneofs(reader: _Message, writer: _Message, path: str) -> Iterator[Incompatibility]:
    """Check oneofs: they may gain new fields, but not lose members or absorb fields that could be set together."""
    known = {member.oneof for member in writer.fields.values() if member.oneof}
    kept = {member.oneof for member in reader.fields.values() if member.oneof}
    for number, old in writer.fields.items():
        if old.oneof in kept and old.oneof is not None:
            new = reader.fields.get(number)
            if new is None or new.oneof != old.oneof:
                text = f"the oneof {old.oneof} lost its member {old.field.name}"
                yield Incompatibility("ONEOF_FIELD_REMOVED", f"{path}/{old.oneof}/{number}", text)
    moved: dict[str, list[str]] = {}
    for number, new in reader.fields.items():
        old_member = writer.fields.get(number)
        if new.oneof and old_member is not None and old_member.oneof is None:
            moved.setdefault(new.oneof, []).append(new.field.name)
    for oneof, names in moved.items():
        if len(names) > 1 or oneof in known:
            kind = "FIELDS_MOVED_TO_EXISTING_ONEOF" if oneof in known else "MULTIPLE_FIELDS_MOVED_TO_ONEOF"
            text = f"{', '.join(names)} moved into the oneof {oneof}: only one member of it can be set"
            yield Incompatibility(kind, f"{path}/{oneof}", text)


def _is_message(member: _Member) -> bool:
    return member.field.type in {_FIELD.TYPE_MESSAGE, _FIELD.TYPE_GROUP}


def _type(member: _Member) -> str:
    return str(_FIELD.Type.Name(member.field.type)).removeprefix("TYPE_").lower()


def _path(full_name: str) -> str:
    return "#/" + full_name[1:].replace(".", "/")
