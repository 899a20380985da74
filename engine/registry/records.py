"""Encodes and decodes the records of the topic `_schemas`, in the format that other registries use.

Keys and values are JSON. A key identifies the entity, so that compaction keeps its latest record. A null
value is a tombstone, and so is an empty value, which is how Karapace writes deletions.

Redpanda's keys also have ``seq``, the offset that the writer expected: if two brokers write concurrently, the
second record is ignored. This registry does not need it, because the log rejects the second append
(`engine.client.next_record`).

Other registries ignore `NOOP` records. This one stores the highest ids in them, so that a deleted schema's id
is never reused.
"""

import json
import re
from collections.abc import Mapping
from types import MappingProxyType
from typing import NamedTuple, TypeAlias

from engine.base.nesting import NestedTooDeeply, flattened, parse_json
from engine.registry.model import (
    CONTRACT_OPTIONS,
    ID_MAX,
    OPTION_TYPES,
    VERSION_MAX,
    Level,
    Mode,
    Options,
    Schema,
    SchemaReference,
    SchemaType,
    Version,
    plain,
)
from engine.wire.records import NewRecord


class Deleted(NamedTuple):
    """The permanent deletion of a version."""

    subject: str
    version: int


class SubjectDeleted(NamedTuple):
    """The soft deletion of a subject's versions up to `version`, or of all if it is None."""

    subject: str
    version: int | None


class ConfigRecord(NamedTuple):
    """A subject's config, or the global one if `subject` is None. Without a level and options, it is deleted."""

    subject: str | None
    level: Level | None
    options: Options = MappingProxyType({})


class ModeRecord(NamedTuple):
    """A subject's mode, or the global one if `subject` is None. Without a mode, it is deleted."""

    subject: str | None
    mode: Mode | None


class HighestIds(NamedTuple):
    """The highest id ever assigned in each context."""

    ids: Mapping[str, int]


Entry: TypeAlias = Version | Deleted | SubjectDeleted | ConfigRecord | ModeRecord | HighestIds


class DecodedRecord(NamedTuple):
    entry: Entry
    sequence: int | None
    """Redpanda's ``seq``."""


class UnreadableVersion(NamedTuple):
    """A version whose record is invalid. Producers may have its id, which is None if it cannot be found."""

    subject: str
    version: int
    id: int | None


class InvalidRecord(ValueError):
    """The record is not a valid registry record. The message is logged, so it never quotes the content."""


def decode(key: bytes | None, value: bytes | None) -> DecodedRecord | None:
    """Decode a record; return None if it is irrelevant to this registry. Raises `InvalidRecord`."""
    try:
        key_fields = parse_json(key or b"")
        # Earlier releases stored metadata and rules of any depth.
        value_fields = json.loads(flattened(value)) if value else None
        kind = key_fields["keytype"]
        read = _READERS.get(kind)
        entry = None if read is None else read(key_fields, value_fields)
    except (ValueError, KeyError, TypeError, AttributeError) as error:
        raise InvalidRecord(_reason(error)) from None
    sequence = key_fields.get("seq")
    return None if entry is None else DecodedRecord(entry, sequence if isinstance(sequence, int) else None)


def unreadable_version(key: bytes | None, value: bytes | None) -> UnreadableVersion | None:
    """Return what identifies the version in a record that `decode` rejects; None if it is no version."""
    try:
        fields = parse_json(key or b"")
        if fields["keytype"] != "SCHEMA" or not value:
            return None
        subject, version = plain(_text(fields["subject"])), _number(fields["version"], VERSION_MAX)
    except ValueError, KeyError, TypeError:
        return None
    # Quotes within strings are escaped, and registries write the id before the metadata.
    found = re.search(rb'"id"\s*:\s*(\d{1,10})\b', value)
    return UnreadableVersion(subject, version, int(found[1]) if found and int(found[1]) <= ID_MAX else None)


def _reason(error: Exception) -> str:
    """Describe a decoding error without using its message, which may quote the record's content."""
    if isinstance(error, InvalidRecord):
        return str(error)
    if isinstance(error, KeyError):
        return f"it has no {error}"
    if isinstance(error, json.JSONDecodeError | UnicodeDecodeError | NestedTooDeeply):
        return "its key or value is not JSON"
    return "a field has an unknown value or the wrong type"


def _schema(key: Mapping[str, object], value: Mapping[str, object] | None) -> Entry:
    subject, version = plain(_text(key["subject"])), _number(key["version"], VERSION_MAX)
    if value is None:
        return Deleted(subject, version)
    references = value.get("references") or ()
    if not isinstance(references, list | tuple):
        raise InvalidRecord("references must be a list")
    return Version(
        subject,
        version,
        _number(value["id"], ID_MAX),
        Schema(
            SchemaType(str(value.get("schemaType") or "AVRO")),
            _text(value["schema"]),
            tuple(
                SchemaReference(
                    _text(each["name"]), plain(_text(each["subject"])), _number(each["version"], VERSION_MAX)
                )
                for each in references
            ),
            _json_or_none(value.get("metadata")),
            _json_or_none(value.get("ruleSet")),
        ),
        value.get("deleted") is True,
    )


def _subject_deleted(key: Mapping[str, object], value: Mapping[str, object] | None) -> Entry | None:
    if value is None:
        return None
    version = value.get("version")
    return SubjectDeleted(plain(_text(key["subject"])), version if isinstance(version, int) else None)


def _level(key: Mapping[str, object], value: Mapping[str, object] | None) -> Entry:
    level = None if value is None else value.get("compatibilityLevel")
    options = {
        name: each
        for name, each in (value or {}).items()
        if type(each) is OPTION_TYPES.get(name) or (name in CONTRACT_OPTIONS and each)
    }
    return ConfigRecord(_subject_or_none(key), None if level is None else Level(str(level)), options)


def _mode(key: Mapping[str, object], value: Mapping[str, object] | None) -> Entry:
    mode = None if value is None else value.get("mode")
    return ModeRecord(_subject_or_none(key), None if mode is None else Mode(_MODES.get(str(mode), str(mode))))


_MODES = {"READONLY_OVERRIDE": "READONLY"}
"""Modes of other registries, and their equivalents here."""


def _highest_ids(_key: Mapping[str, object], value: Mapping[str, object] | None) -> Entry | None:
    ids = None if value is None else value.get("highestIds")
    if not isinstance(ids, Mapping):
        return None
    return HighestIds({context: number for context, number in ids.items() if isinstance(number, int)})


_READERS = {
    "SCHEMA": _schema,
    "DELETE_SUBJECT": _subject_deleted,
    "CONFIG": _level,
    "MODE": _mode,
    "NOOP": _highest_ids,
}


def _text(value: object) -> str:
    if not isinstance(value, str):
        raise InvalidRecord("a subject, a name or the schema is not a string")
    return value


def _number(value: object, maximum: int) -> int:
    if not isinstance(value, int) or not 0 < value <= maximum:
        raise InvalidRecord(f"an id or a version is not a number from 1 to {maximum}")
    return value


def _subject_or_none(key: Mapping[str, object]) -> str | None:
    subject = key.get("subject")
    return None if subject is None else plain(_text(subject))


def _json_or_none(value: object) -> str | None:
    return None if value is None else _packed(value).decode()


def _packed(value: object) -> bytes:
    return json.dumps(value, separators=(",", ":"), ensure_ascii=False).encode()


# ---- writing


def encode(entry: Entry) -> NewRecord:
    match entry:
        case Version():
            return NewRecord(schema_key(entry.subject, entry.version), _packed(_schema_value(entry)))
        case Deleted(subject, version):
            return NewRecord(schema_key(subject, version), None)
        case SubjectDeleted(subject, version):
            key = {"keytype": "DELETE_SUBJECT", "subject": subject, "magic": 0}
            return NewRecord(_packed(key), _packed({"subject": subject, "version": version}))
        case ConfigRecord(subject, level, options):
            return _setting(level_key(subject), subject, {"compatibilityLevel": level, **options})
        case ModeRecord(subject, mode):
            return _setting(mode_key(subject), subject, {"mode": mode})
        case HighestIds(ids):
            return NewRecord(_packed({"keytype": "NOOP", "magic": 0}), _packed({"highestIds": dict(ids)}))


def schema_key(subject: str, version: int) -> bytes:
    return _packed({"keytype": "SCHEMA", "subject": subject, "version": version, "magic": 1})


def subject_deleted_key(subject: str) -> bytes:
    return _packed({"keytype": "DELETE_SUBJECT", "subject": subject, "magic": 0})


def level_key(subject: str | None) -> bytes:
    return _packed({"keytype": "CONFIG", "subject": subject, "magic": 0})


def mode_key(subject: str | None) -> bytes:
    return _packed({"keytype": "MODE", "subject": subject, "magic": 0})


def _setting(key: bytes, subject: str | None, fields: Mapping[str, object]) -> NewRecord:
    named = {} if subject is None else {"subject": subject}
    present = {name: value for name, value in fields.items() if value is not None}
    return NewRecord(key, _packed({**named, **present}) if present else None)


def _schema_value(version: Version) -> dict[str, object]:
    schema = version.schema
    value: dict[str, object] = {"subject": version.subject, "version": version.version, "id": version.id}
    if schema.type is not SchemaType.AVRO:
        value["schemaType"] = schema.type
    if schema.references:
        value["references"] = [each._asdict() for each in schema.references]
    for name, text in (("metadata", schema.metadata), ("ruleSet", schema.rule_set)):
        if text is not None:
            value[name] = json.loads(text)
    return {**value, "schema": schema.text, "deleted": version.deleted}
