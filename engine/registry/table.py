"""The registry's in-memory state, built from the records of `_schemas`: subjects, versions, ids and settings.

Only `replay` changes that state, so brokers that have read the same records have the same table.
"""

import logging
from collections.abc import Iterator
from dataclasses import dataclass, field

from engine.registry.fingerprint import fingerprint
from engine.registry.guids import guid_of
from engine.registry.model import (
    ALIAS,
    LEVEL_DEFAULT,
    Level,
    Mode,
    Options,
    Schema,
    SchemaType,
    Version,
    context_of,
    plain,
    qualified,
)
from engine.registry.records import (
    ConfigRecord,
    Deleted,
    Entry,
    HighestIds,
    InvalidRecord,
    ModeRecord,
    SubjectDeleted,
    decode,
    level_key,
    mode_key,
    schema_key,
    subject_deleted_key,
    unreadable_version,
)
from engine.wire.records import Record

logger = logging.getLogger(__name__)

CHANGE_ID_HEADER = "registry.change"
"""The record header that identifies the write operation that produced a record. It marks this registry's
records, whose schemas are in canonical form.
"""
ORDERED_HEADER = "registry.ordered"
"""The record header that marks a Protobuf schema whose nested messages are stored in the order that its
producer declared them. Earlier releases could change that order, on which message indexes depend; see
`engine.registry.reordered`.
"""


@dataclass(slots=True)
class _Context:
    """The schemas of one context, which has its own id space."""

    schemas: dict[int, Schema] = field(default_factory=dict)
    ids: dict[Schema, int] = field(default_factory=dict)
    versions_by_id: dict[int, set[tuple[str, int]]] = field(default_factory=dict)
    """Id → the (subject, version) pairs that have it."""
    highest: int = 0
    foreign: dict[int, dict[int, None]] = field(default_factory=dict)
    """Fingerprint → ids of schemas written by another registry, possibly in different formatting."""
    canonical_forms: dict[int, Schema] = field(default_factory=dict)
    """Id → the canonical form of a schema written by another registry."""
    reordered: set[int] = field(default_factory=set)
    """Ids of Protobuf schemas stored without `ORDERED_HEADER`, whose nested messages may be out of order."""


class Table:
    """The subjects, schemas, configs and modes of all contexts."""

    def __init__(self) -> None:
        self.subjects: dict[str, dict[int, Version]] = {}
        """Subject → version number → version, including soft-deleted ones."""
        self.levels: dict[str | None, Level] = {}
        """The key None holds the global level."""
        self.options: dict[str | None, Options] = {}
        self.modes: dict[str | None, Mode] = {}
        self._contexts: dict[str, _Context] = {}
        self._keys: dict[tuple[type[Entry], str | None, int], dict[bytes, None]] = {}
        """Other registries' record keys for the same entity; deleting the entity needs a tombstone for each."""
        self._referrers: dict[tuple[str, int], set[tuple[str, int]]] = {}
        self._guids: dict[str, set[tuple[str, int]]] = {}
        """GUID → subjects and versions that have it, in all contexts."""
        self._unreadable: dict[str, int] = {}
        """Subject → its highest version with an invalid record, which a new version must not overwrite."""
        self._sequence = -1

    # ---- changes

    def replay(self, record: Record) -> None:
        """Apply the next record of the topic, skipping invalid ones."""
        try:
            read = decode(record.key, record.value)
        except InvalidRecord as fault:
            logger.warning("_schemas: the record at offset %d is skipped: %s", record.offset, fault)
            self._reserve(record)
            return
        if read is None:
            return
        if read.sequence is not None and record.value:
            # The first of two concurrent writers wins. Offsets cannot decide this, because copying a topic
            # changes them.
            if read.sequence <= self._sequence:
                return
            self._sequence = read.sequence
        headers = {name for name, _ in record.headers}
        if isinstance(read.entry, Version) and read.entry.schema.type is SchemaType.PROTOBUF:
            context = self._context(context_of(read.entry.subject))
            if ORDERED_HEADER in headers or CHANGE_ID_HEADER not in headers:
                context.reordered.discard(read.entry.id)
            elif read.entry.id not in context.schemas:
                context.reordered.add(read.entry.id)
        self.apply(read.entry, record.key or b"")
        if isinstance(read.entry, Version) and CHANGE_ID_HEADER not in headers:
            context = self._context(context_of(read.entry.subject))
            context.foreign.setdefault(fingerprint(read.entry.schema), {})[read.entry.id] = None

    def _reserve(self, record: Record) -> None:
        """Keep the id and the version number of an invalid record from being assigned again."""
        if lost := unreadable_version(record.key, record.value):
            context = self._context(context_of(lost.subject))
            context.highest = context.highest + 1 if lost.id is None else max(context.highest, lost.id)
            self._unreadable[lost.subject] = max(self._unreadable.get(lost.subject, 0), lost.version)

    def apply(self, entry: Entry, key: bytes = b"") -> None:
        """Apply a decoded entry; `key` is its record's key."""
        match entry:
            case Version():
                self._put(entry)
                self._remember_foreign_key(key, schema_key(entry.subject, entry.version), Version, *entry[:2])
            case Deleted(subject, version):
                self._remove(subject, version)
            case SubjectDeleted(subject, last):
                for each in list(self.subjects.get(subject, {}).values()):
                    if last is None or each.version <= last:
                        self.subjects[subject][each.version] = each._replace(deleted=True)
                self._remember_foreign_key(key, subject_deleted_key(subject), SubjectDeleted, subject)
            case ConfigRecord(subject, level, options):
                _set(self.levels, subject, level)
                _set(self.options, subject, options or None)
                self._remember_foreign_key(
                    key, level_key(subject), ConfigRecord, subject, is_deleted=level is None and not options
                )
            case ModeRecord(subject, mode):
                _set(self.modes, subject, mode)
                self._remember_foreign_key(
                    key, mode_key(subject), ModeRecord, subject, is_deleted=mode is None
                )
            case HighestIds(ids):
                for context, number in ids.items():
                    state = self._context(context)
                    state.highest = max(state.highest, number)

    def _remember_foreign_key(
        self,
        key: bytes,
        own: bytes,
        kind: type[Entry],
        subject: str | None,
        version: int = 0,
        *,
        is_deleted: bool = False,
    ) -> None:
        """Remember a record's key if it differs from the key that this registry would write."""
        if key and key != own:
            keys = self._keys.setdefault((kind, subject, version), {})
            keys.pop(key, None) if is_deleted else keys.setdefault(key)

    def _context(self, name: str) -> _Context:
        return self._contexts.setdefault(name, _Context())

    def _put(self, version: Version) -> None:
        version_key = (version.subject, version.version)
        known = self.subjects.get(version.subject, {}).get(version.version)
        if known is not None:
            self._unindex(known)
        self.subjects.setdefault(version.subject, {})[version.version] = version
        context = self._context(context_of(version.subject))
        former = context.schemas.get(version.id)
        if former is None or former == version.schema or not version.deleted:
            # Other registries' topics may use an id twice. The live schema gets the id, and the former one no
            # longer maps to it.
            if former is not None and former != version.schema and context.ids.get(former) == version.id:
                del context.ids[former]
            context.schemas[version.id] = version.schema
            context.ids.setdefault(version.schema, version.id)
        context.versions_by_id.setdefault(version.id, set()).add(version_key)
        context.highest = max(context.highest, version.id)
        self._guids.setdefault(guid_of(version.schema), set()).add(version_key)
        for used in version.schema.references:
            self._referrers.setdefault((used.subject, used.version), set()).add(version_key)

    def _remove(self, subject: str, number: int) -> None:
        versions = self.subjects.get(subject, {})
        known = versions.pop(number, None)
        if known is None:
            return
        self._unindex(known)
        self._keys.pop((Version, subject, number), None)
        if not versions:
            del self.subjects[subject]
            self._keys.pop((SubjectDeleted, subject, 0), None)

    def _unindex(self, version: Version) -> None:
        version_key = (version.subject, version.version)
        context = self._context(context_of(version.subject))
        guid = guid_of(version.schema)
        self._guids[guid].discard(version_key)
        if not self._guids[guid]:
            del self._guids[guid]
        version_keys = context.versions_by_id[version.id]
        version_keys.discard(version_key)
        if not version_keys:
            del context.versions_by_id[version.id]
            schema = context.schemas.pop(version.id)
            if context.foreign:
                context.foreign.get(fingerprint(schema), {}).pop(version.id, None)
            for known in (schema, context.canonical_forms.pop(version.id, schema)):
                if context.ids.get(known) == version.id:
                    del context.ids[known]
        for used in version.schema.references:
            self._referrers.get((used.subject, used.version), set()).discard(version_key)

    # ---- queries

    def live(self, subject: str) -> list[Version]:
        """Return the subject's versions that are not deleted, in ascending order."""
        return [version for version in self.versions(subject) if not version.deleted]

    def versions(self, subject: str) -> list[Version]:
        """Return all the subject's versions, in ascending order."""
        by_number = self.subjects.get(subject, {})
        return [by_number[number] for number in sorted(by_number)]

    def schema(self, context: str, number: int) -> Schema | None:
        state = self._contexts.get(context)
        return None if state is None else state.schemas.get(number)

    def id_of(self, context: str, schema: Schema) -> int | None:
        state = self._contexts.get(context)
        return None if state is None else state.ids.get(schema)

    def is_reordered(self, context: str, number: int) -> bool:
        """Return whether the Protobuf schema with id `number` may have its nested messages out of order: an
        earlier release stored it, and it has not been registered again since.
        """
        state = self._contexts.get(context)
        return state is not None and number in state.reordered and number in state.schemas

    def foreign(self, context: str, schema: Schema) -> list[int]:
        """Return the ids of other registries' schemas that may equal this one and are not canonicalized yet."""
        state = self._contexts.get(context)
        return [] if state is None or not state.foreign else list(state.foreign.get(fingerprint(schema), ()))

    def add_canonical_form(self, context: str, number: int, schema: Schema) -> None:
        """Record the canonical form of another registry's schema, so that `id_of` finds it."""
        state = self._context(context)
        if number in state.schemas:
            state.foreign.get(fingerprint(state.schemas[number]), {}).pop(number, None)
            state.canonical_forms[number] = schema
            state.ids.setdefault(schema, number)

    def next_id(self, context: str) -> int:
        """Return an id that has never been used in the context."""
        state = self._contexts.get(context)
        return 1 if state is None else state.highest + 1

    def next_version(self, subject: str) -> int:
        """Return the number of the subject's next version."""
        return max([self._unreadable.get(subject, 0), *self.subjects.get(subject, ())]) + 1

    def versions_with_id(self, context: str, number: int) -> list[Version]:
        """Return the versions that have this id, including soft-deleted ones."""
        state = self._contexts.get(context)
        version_keys = () if state is None else state.versions_by_id.get(number, ())
        return [self.subjects[subject][version] for subject, version in sorted(version_keys)]

    def with_guid(self, guid: str) -> list[Version]:
        """Return the versions whose schema has this GUID, including soft-deleted ones."""
        return [self.subjects[subject][version] for subject, version in sorted(self._guids.get(guid, ()))]

    def referrers(self, subject: str, version: int) -> list[Version]:
        """Return the versions that reference this one, including soft-deleted ones."""
        version_keys = sorted(self._referrers.get((subject, version), ()))
        return [self.subjects[name][number] for name, number in version_keys]

    def contexts(self) -> list[str]:
        """Return the default context and those that have schemas."""
        return sorted({".", *(name for name, state in self._contexts.items() if state.schemas)})

    def schema_sizes(self) -> list[int]:
        """Return the text length of each schema."""
        return [len(each.text) for state in self._contexts.values() for each in state.schemas.values()]

    def highest_ids(self) -> HighestIds:
        return HighestIds({name: state.highest for name, state in self._contexts.items() if state.highest})

    def foreign_keys(self, kind: type[Entry], subject: str | None, version: int = 0) -> list[bytes]:
        """Return other registries' keys for an entity. Unless they are deleted too, it reappears after compaction."""
        return list(self._keys.get((kind, subject, version), ()))

    def level(self, subject: str | None) -> Level:
        """Return the effective compatibility level: the subject's, else its context's, else the global one."""
        return next((self.levels[name] for name in _scopes(subject) if name in self.levels), LEVEL_DEFAULT)

    def config(self, subject: str | None) -> ConfigRecord:
        """Return the subject's own level and options."""
        return ConfigRecord(subject, self.levels.get(subject), self.options.get(subject, {}))

    def has_config(self, subject: str | None) -> bool:
        """Return whether the subject has its own level or options."""
        return subject in self.levels or subject in self.options

    def effective_options(self, subject: str | None) -> Options:
        """Return the effective options. All except the alias are inherited like the level."""
        options: dict[str, object] = {}
        for name in reversed(list(_scopes(subject))):
            options.pop(ALIAS, None)
            options |= self.options.get(name, {})
        return options

    def unaliased(self, subject: str) -> str:
        """Resolve a subject's alias. As in Confluent's registry, an alias of an alias is not followed."""
        alias = self.options.get(subject, {}).get(ALIAS)
        return plain(qualified(context_of(subject), str(alias))) if alias else subject

    def mode(self, subject: str | None) -> Mode:
        """Return the effective mode: the subject's, else its context's, else the global one."""
        return next((self.modes[name] for name in _scopes(subject) if name in self.modes), Mode.READWRITE)


def _scopes(subject: str | None) -> Iterator[str | None]:
    if subject is not None:
        yield subject
        yield f":{context_of(subject)}:"
    yield None


def _set(settings: dict, subject: str | None, value: object) -> None:  # type: ignore[type-arg]  # levels or modes
    if value is None:
        settings.pop(subject, None)
    else:
        settings[subject] = value
