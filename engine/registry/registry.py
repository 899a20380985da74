"""The registry's operations, independent of HTTP.

Each change is computed from a `Table` and written by the `Store`, which recomputes it after a conflicting
write.
"""

from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import NamedTuple

from engine.base.nesting import NestedTooDeeply, check_depth
from engine.registry import conditions, errors, reordered
from engine.registry.checker import CURRENT_CLIENT, Checker, IncompatibleSchema
from engine.registry.errors import RegistryError, subject_unknown, version_unknown
from engine.registry.model import (
    CONTRACT_OPTIONS,
    DEFAULT_CONTEXT,
    GROUP,
    ID_MAX,
    NORMALIZE,
    Level,
    Mode,
    Options,
    Schema,
    SchemaType,
    Version,
    context_of,
    metadata_properties,
    with_metadata,
)
from engine.registry.records import (
    ConfigRecord,
    Deleted,
    Entry,
    ModeRecord,
    SubjectDeleted,
    subject_deleted_key,
)
from engine.registry.sources import resolved, source
from engine.registry.store import Decision, Store
from engine.registry.table import Table
from engine.schemas.source import Source

LATEST = -1


class SchemaRequest(NamedTuple):
    """A schema as a client sends it."""

    schema: Schema
    id: int | None = None
    version: int | None = None
    normalize: bool = False


class Registration(NamedTuple):
    id: int
    schema: Schema
    """The schema as stored."""


@dataclass(frozen=True, slots=True, kw_only=True)
class CompatibilityResult:
    compatible: bool
    messages: Sequence[str] = ()


class Registry:
    """Registers, looks up, compares and deletes schemas, and manages configs and modes. Loop thread only."""

    def __init__(
        self,
        store: Store,
        checker: Checker,
        *,
        modes_change: bool = True,
        always_normalize: Callable[[], bool] = lambda: False,
    ) -> None:
        """`modes_change` is the setting `mode_mutability`."""
        self._store = store
        self._checker = checker
        self._mode_mutability = modes_change
        self._always_normalize = always_normalize
        self.table = store.table

    @property
    def known(self) -> Table:
        """The table without catching up, which is sufficient for immutable data."""
        return self._store.known

    # ---- schemas

    async def register(
        self, subject: str, request: SchemaRequest, before_write: Callable[[], Awaitable[None]] | None = None
    ) -> Registration:
        """Register the schema as a new version of the subject, unless it already is one. Raises `RegistryError`."""
        if self._always_normalize():
            request = request._replace(normalize=True)

        async def decide(table: Table) -> Decision[Registration]:
            mode = table.mode(subject)
            if (request.id is not None or request.version is not None) and mode is not Mode.IMPORT:
                _check_writable(table, subject)
                raise RegistryError(errors.NOT_PERMITTED, f"Subject {subject} is not in import mode")
            live, context = table.live(subject), context_of(subject)
            try:
                schema, fields_first = await self._canonical(
                    table, subject, _with_subject_config(table, subject, request)
                )
                stored = reordered.find_version(table, schema, fields_first, live)
                if (
                    stored is not None
                    and request.id in (None, stored.id)
                    and request.version in (None, stored.version)
                ):
                    if mode is Mode.READONLY:
                        return Decision(Registration(stored.id, stored.schema))
                    corrected = reordered.corrected(table, context, stored.id, schema.text)
                    return Decision(Registration(stored.id, corrected[0].schema), corrected)
                known = (
                    None
                    if request.id is not None
                    else await self._find_equivalent(table, subject, schema, live)
                )
            except RegistryError as error:
                known = await self._find_foreign_invalid(request.schema, live, error)
            if known is not None:  # re-registering an existing schema is allowed in every mode
                return Decision(Registration(known.id, known.schema))
            _check_writable(table, subject)
            _check_nesting(schema)
            if mode is Mode.IMPORT:
                return _imported(table, subject, schema, fields_first, request)
            _check_no_contract(table, subject)
            if live:
                schema = with_metadata(schema, live[-1].schema)
            number = await self._id_of(table, context, schema)
            level = table.level(subject)
            group = _same_group(table, subject, schema, live)
            compared = await self._check_compatibility(
                table, schema, level, group if level.transitive else group[-1:]
            )
            if not compared.compatible:
                conditions.report_incompatible(subject, level, CURRENT_CLIENT.get())
                raise RegistryError(
                    errors.INCOMPATIBLE,
                    f'Schema being registered is incompatible with an earlier schema for subject "{subject}", details:'
                    f" [{', '.join(compared.messages)}]",
                )
            stored_id = reordered.find_id(table, context, schema, fields_first)
            corrected = (
                [] if stored_id is None else reordered.corrected(table, context, stored_id, schema.text)
            )
            number = stored_id or number or table.next_id(context)
            if number > ID_MAX:
                raise RegistryError(errors.NOT_PERMITTED, "schema ids are exhausted")
            version = table.next_version(subject)
            for kind in (conditions.INCOMPATIBLE_SCHEMA, conditions.INVALID_SCHEMA, conditions.WRONG_MODE):
                conditions.clear_subject(kind, subject)
            return Decision(
                Registration(number, schema), (*corrected, Version(subject, version, number, schema))
            )

        return await self._store.change(decide, before_write)

    async def lookup(self, subject: str, request: SchemaRequest, *, deleted: bool = False) -> Version:
        """Return the subject's version that has this schema. Raises `RegistryError`."""
        table = await self._store.table()
        versions = table.versions(subject) if deleted else table.live(subject)
        if not versions:
            raise subject_unknown(subject)
        configured = _with_subject_config(table, subject, request)
        known = await self._find_equal_version(table, subject, configured, versions)
        if known is None and configured != request:  # registered before the subject had `normalize`
            known = await self._find_equal_version(table, subject, request, versions)
        if known is None:
            raise RegistryError(errors.SCHEMA_UNKNOWN, "Schema not found")
        return known

    async def _find_equal_version(
        self, table: Table, subject: str, request: SchemaRequest, versions: Sequence[Version]
    ) -> Version | None:
        latest_first = list(reversed(versions))
        try:
            schema, fields_first = await self._canonical(table, subject, request)
        except RegistryError as error:
            try:
                return await self._find_foreign_invalid(request.schema, versions, error)
            except RegistryError:
                if error.code != errors.INVALID_SCHEMA or request.schema.references:
                    raise
            # Some clients omit the references in a lookup.
            for references in dict.fromkeys(
                each.schema.references for each in latest_first if each.schema.references
            ):
                schema = request.schema._replace(references=references)
                parsed = await self._checker.parse(
                    schema.type, source(table, schema), normalize=request.normalize
                )
                schema = schema._replace(text=parsed.text)
                known = next((each for each in latest_first if each.schema == schema), None)
                known = known or reordered.find_version(table, schema, parsed.fields_first, versions)
                if known is not None:
                    return known
            raise
        match = await self._find_equivalent(table, subject, schema, versions)
        match = match or reordered.find_version(table, schema, fields_first, versions)
        if match is not None or request.normalize:
            return match
        # The schema may have been registered in normalized form.
        return await self._find_equal_version(table, subject, request._replace(normalize=True), versions)

    async def _find_foreign_invalid(
        self, request: Schema, versions: Sequence[Version], refusal: RegistryError
    ) -> Version:
        """Find an invalid schema among the versions that another registry accepted. Raises `refusal` if it is
        absent.
        """
        same_type = [each for each in reversed(versions) if each.schema.type is request.type]
        if refusal.code != errors.INVALID_SCHEMA or not same_type:
            raise refusal
        texts = {request.text}
        if request.type is SchemaType.AVRO and not request.references:
            with suppress(RegistryError):
                texts.add(await self._checker.lenient_canonical_text(Source(request.text)))
        match = next((each for each in same_type if each.schema.text in texts), None)
        if match is None:
            raise refusal
        return match

    async def _find_equivalent(
        self, table: Table, subject: str, schema: Schema, versions: Sequence[Version]
    ) -> Version | None:
        """Return the latest version equal to `schema`, ignoring formatting and whether Avro references are inlined."""
        number = await self._id_of(table, context_of(subject), schema)
        for each in reversed(versions):
            if each.id == number or each.schema == with_metadata(schema, each.schema):
                return each
        if schema.type is SchemaType.AVRO and not schema.references:
            for each in reversed(versions):
                if each.schema.references and each.schema.type is SchemaType.AVRO:
                    inlined = await self._checker.inline_references(source(table, each.schema))
                    if each.schema._replace(text=inlined, references=()) == with_metadata(
                        schema, each.schema
                    ):
                        return each
        return None

    async def compare(self, subject: str, version: int | None, request: SchemaRequest) -> CompatibilityResult:
        """Check compatibility with one version, or as for registration if `version` is None. Raises `RegistryError`."""
        table = await self._store.table()
        level, live = table.level(subject), table.live(subject)
        if version is None:
            earlier: Sequence[Version] = live
        elif version == LATEST:  # any schema is compatible with an empty subject
            earlier = live[-1:]
        else:
            earlier = [find(table, subject, version)]
        schema, _ = await self._canonical(table, subject, _with_subject_config(table, subject, request))
        if not any(each.schema.text == schema.text for each in live):
            _check_nesting(schema)
        earlier = _same_group(
            table, subject, with_metadata(schema, live[-1].schema) if live else schema, earlier
        )
        return await self._check_compatibility(
            table, schema, level, earlier if level.transitive else earlier[-1:]
        )

    async def text(self, schema: Schema, form: str) -> str:
        """Render the schema as the request parameter `format` specifies. Raises `RegistryError`."""
        if form in ("", "default"):
            return schema.text
        schema_source = source(self._store.known, schema)
        match schema.type, form:
            case SchemaType.PROTOBUF, "serialized":
                return await self._checker.descriptor(schema_source)
            case SchemaType.PROTOBUF, "ignore_extensions":
                return await self._checker.without_extensions(schema_source)
            case SchemaType.AVRO, "resolved":
                return await self._checker.inline_references(schema_source)
            case _, "serialized":  # clients request this before they know the type
                return schema.text
        raise RegistryError(
            errors.INVALID_BODY,
            f"the format {form[:100]!r} is not supported: use resolved for Avro, serialized and ignore_extensions for Protobuf",
        )

    async def _canonical(
        self, table: Table, subject: str, request: SchemaRequest
    ) -> tuple[Schema, str | None]:
        """Return the schema in its stored form, and its `Parsed.fields_first`."""
        schema = request.schema._replace(references=resolved(table, subject, request.schema.references))
        parsed = await self._checker.parse(schema.type, source(table, schema), normalize=request.normalize)
        return schema._replace(text=parsed.text), parsed.fields_first

    async def _id_of(self, table: Table, context: str, schema: Schema) -> int | None:
        """Return the id of an equal schema, even if another registry formatted it differently."""
        schema_id = table.id_of(context, schema)
        for number in table.foreign(context, schema) if schema_id is None else ():
            known = table.schema(context, number)
            if known is None:
                continue
            try:
                parsed = await self._checker.parse(known.type, source(table, known))
            except RegistryError:  # invalid here, so it cannot match a parsed schema
                table.add_canonical_form(context, number, known)
            else:
                table.add_canonical_form(context, number, known._replace(text=parsed.text))
        return table.id_of(context, schema) if schema_id is None else schema_id

    async def _check_compatibility(
        self, table: Table, schema: Schema, level: Level, earlier: Sequence[Version]
    ) -> CompatibilityResult:
        if level is Level.NONE or not earlier:
            return CompatibilityResult(compatible=True)
        latest_first = list(reversed(earlier))
        other = next((each for each in latest_first if each.schema.type is not schema.type), None)
        if other is not None:
            kind = f"the earlier schema is of type {other.schema.type}, the new one of type {schema.type}"
            return _incompatible(IncompatibleSchema(latest_first.index(other), [kind]), latest_first, level)
        difference = await self._checker.first_incompatible(
            schema.type,
            source(table, schema),
            [source(table, each.schema) for each in latest_first],
            backward=level.backward,
            forward=level.forward,
        )
        return (
            CompatibilityResult(compatible=True)
            if difference is None
            else _incompatible(difference, latest_first, level)
        )

    # ---- deleting

    async def delete_version(self, subject: str, version: int, *, permanent: bool) -> int:
        """Delete one version; returns its number. Raises `RegistryError`."""

        async def decide(table: Table) -> Decision[int]:
            _check_writable(table, subject)
            if subject not in table.subjects:
                raise subject_unknown(subject)
            target = find(table, subject, version, deleted=version != LATEST)
            number = target.version
            _check_unused(table, target)
            if permanent:
                if not target.deleted:
                    raise RegistryError(
                        errors.VERSION_NOT_DELETED,
                        f"Subject '{subject}' Version {number} was not deleted first before being permanently deleted",
                    )
                return _permanent_deletion(table, subject, [target], number)
            if target.deleted:
                raise RegistryError(
                    errors.VERSION_DELETED,
                    f"Subject '{subject}' Version {number} was soft deleted.Set permanent=true to delete permanently",
                )
            is_last = len(table.live(subject)) == 1
            decision = _decision(table, number, [target._replace(deleted=True)], subject if is_last else None)
            return decision._replace(ordered=not table.is_reordered(context_of(subject), target.id))

        return await self._store.change(decide)

    async def delete_subject(self, subject: str, *, permanent: bool) -> list[int]:
        """Delete all versions; returns their numbers. Raises `RegistryError`."""

        async def decide(table: Table) -> Decision[list[int]]:
            _check_writable(table, subject)
            versions, live = table.versions(subject), table.live(subject)
            if not versions:
                raise subject_unknown(subject)
            for each in versions if permanent else live:
                _check_unused(table, each)
            if permanent:
                if live:
                    raise RegistryError(
                        errors.SUBJECT_NOT_DELETED,
                        f"Subject '{subject}' was not deleted first before being permanently deleted",
                    )
                return _permanent_deletion(table, subject, versions, [each.version for each in versions])
            if not live:
                raise RegistryError(
                    errors.SUBJECT_DELETED,
                    f"Subject '{subject}' was soft deleted.Set permanent=true to delete permanently",
                )
            return _decision(
                table, [each.version for each in live], [SubjectDeleted(subject, live[-1].version)], subject
            )

        return await self._store.change(decide)

    async def delete_context(self, context: str) -> None:
        """Delete the configs and modes of a context without subjects. Its ids are never reused. Raises
        `RegistryError`.
        """
        if context == DEFAULT_CONTEXT:
            raise RegistryError(errors.NOT_PERMITTED, "The default context cannot be deleted")

        async def decide(table: Table) -> Decision[None]:
            subject_names = [name for name in table.subjects if context_of(name) == context]
            if subject_names:
                raise RegistryError(
                    errors.CONTEXT_NOT_EMPTY,
                    f"The context '{context}' is not empty: permanently delete its subjects first, such as {min(subject_names)}",
                )
            settings = [
                kind(name, None)
                for kind, names in (
                    (ConfigRecord, {**table.levels, **table.options}),
                    (ModeRecord, table.modes),
                )
                for name in names
                if name is not None and context_of(name) == context
            ]
            if not settings and context not in table.highest_ids().ids:
                raise RegistryError(errors.SUBJECT_UNKNOWN, f"Context '{context}' not found.")
            _check_writable(table, f":{context}:")
            keys = [key for each in settings for key in table.foreign_keys(type(each), each.subject)]
            return Decision(None, settings, keys)

        await self._store.change(decide)

    # ---- settings

    async def update_config(self, subject: str | None, level: Level | None, options: Options) -> None:
        """Set the level unless it is None, and the given options; None removes an option. Raises `RegistryError`."""

        async def decide(table: Table) -> Decision[None]:
            _check_writable(table, subject)
            before = table.config(subject)
            merged = {
                name: value for name, value in {**before.options, **options}.items() if value is not None
            }
            after = ConfigRecord(subject, level or before.level, merged)
            return Decision(
                None, () if after == before else (after,), table.foreign_keys(ConfigRecord, subject)
            )

        await self._store.change(decide)
        conditions.clear_subject(conditions.INCOMPATIBLE_SCHEMA, subject)

    async def delete_config(self, subject: str | None) -> ConfigRecord:
        """Remove the level and all options, and return them. Raises `RegistryError`."""

        async def decide(table: Table) -> Decision[ConfigRecord]:
            _check_writable(table, subject)
            if not table.has_config(subject) and subject is not None:
                raise subject_unknown(subject)
            entries = (ConfigRecord(subject, None),) if table.has_config(subject) else ()
            return Decision(table.config(subject), entries, table.foreign_keys(ConfigRecord, subject))

        return await self._store.change(decide)

    async def set_mode(self, subject: str | None, mode: Mode | None, *, force: bool = False) -> Mode | None:
        """Set the mode, or remove it if None; return the previous mode. Raises `RegistryError`."""
        if not self._mode_mutability:
            raise RegistryError(
                errors.NOT_PERMITTED, "Mode changes are not allowed: mode_mutability is false"
            )

        async def decide(table: Table) -> Decision[Mode | None]:
            before = table.modes.get(subject)
            if mode is None and before is None and subject is not None:
                raise subject_unknown(subject)
            if mode is Mode.IMPORT and before is not Mode.IMPORT and not force:
                subject_names = table.subjects if subject is None else {subject} & table.subjects.keys()
                if any(table.live(name) for name in subject_names):
                    raise RegistryError(
                        errors.NOT_PERMITTED,
                        "Cannot import since found existing subjects; set force=true to override",
                    )
            entries = () if mode is before else (ModeRecord(subject, mode),)
            return Decision(before, entries, table.foreign_keys(ModeRecord, subject) if entries else ())

        previous = await self._store.change(decide)
        conditions.clear_subject(conditions.WRONG_MODE, subject)
        return previous


def find(table: Table, subject: str, version: int, *, deleted: bool = False) -> Version:
    """Return a version of a subject; `version` may be `LATEST`. Raises `RegistryError`."""
    versions = table.versions(subject) if deleted else table.live(subject)
    if not versions:
        raise subject_unknown(subject)
    match = (
        versions[-1]
        if version == LATEST
        else next((each for each in versions if each.version == version), None)
    )
    if match is None:
        raise version_unknown(version)
    return match


def _with_subject_config(table: Table, subject: str, request: SchemaRequest) -> SchemaRequest:
    """Apply the subject's `normalize` config to the request."""
    return request._replace(normalize=True) if table.effective_options(subject).get(NORMALIZE) else request


def _same_group(table: Table, subject: str, schema: Schema, versions: Sequence[Version]) -> Sequence[Version]:
    """Filter the versions to those whose `compatibilityGroup` metadata property equals the schema's, even if absent."""
    name = table.effective_options(subject).get(GROUP)
    if not name:
        return versions

    def group(of: Schema) -> object:
        return (metadata_properties(of) or {}).get(str(name))

    own_group = group(schema)
    return [each for each in versions if group(each.schema) == own_group]


def _check_writable(table: Table, subject: str | None) -> Mode:
    mode = table.mode(subject)
    if mode is Mode.READONLY:
        conditions.report_mode(table, subject, mode, CURRENT_CLIENT.get())
        raise RegistryError(
            errors.NOT_PERMITTED, f"Subject {'null' if subject is None else subject} is in read-only mode"
        )
    return mode


def _check_nesting(schema: Schema) -> None:
    """Reject a new schema beyond the depth limit. One that is already stored stays usable."""
    if schema.type is not SchemaType.PROTOBUF:
        try:
            check_depth(schema.text)
        except NestedTooDeeply as error:
            raise RegistryError(errors.INVALID_SCHEMA, f"Invalid schema: {error}") from None


def _check_no_contract(table: Table, subject: str) -> None:
    """Reject a new schema that would lack the rules of its config, such as one to encrypt a field."""
    options = table.effective_options(subject)
    if name := next((each for each in CONTRACT_OPTIONS if each in options), None):
        raise RegistryError(
            errors.NOT_PERMITTED,
            f"The config of subject {subject}, its context or the registry has {name}, which is not supported: "
            "send the rules and metadata with each schema, then delete that config and set its other fields again",
        )


def _check_unused(table: Table, version: Version) -> None:
    if any(not user.deleted for user in table.referrers(version.subject, version.version)):
        raise RegistryError(
            errors.REFERENCED,
            "One or more references exist to the schema"
            f" {{magic=1,keytype=SCHEMA,subject={version.subject},version={version.version}}}",
        )


def _imported(
    table: Table, subject: str, schema: Schema, fields_first: str | None, request: SchemaRequest
) -> Decision[Registration]:
    """Decide the import of a schema with the id and version that it has in another registry."""
    context, number = context_of(subject), request.id
    if number is None:  # the next free id may belong to a schema that is not imported yet
        conditions.report_mode(table, subject, Mode.IMPORT, CURRENT_CLIENT.get())
        raise RegistryError(
            errors.NOT_PERMITTED, f"Subject {subject} is not in read-write mode: schemas need their ids"
        )
    taken = table.schema(context, number)
    is_reordered = reordered.find_id(table, context, schema, fields_first) == number
    if taken is not None and taken != schema and not is_reordered:
        raise RegistryError(errors.ID_TAKEN, f"Overwrite new schema with id {number} is not permitted.")
    versions = table.versions(subject)
    version = request.version or next(
        (each.version for each in versions if each.id == number), table.next_version(subject)
    )
    imported = Version(subject, version, number, schema)
    corrected = reordered.corrected(table, context, number, schema.text) if is_reordered else []
    return Decision(
        Registration(number, schema), corrected if imported in versions else [*corrected, imported]
    )


def _permanent_deletion[Result](
    table: Table, subject: str, versions: Sequence[Version], result: Result
) -> Decision[Result]:
    """Decide the permanent deletion of versions; deleting the last one removes all records of the subject."""
    entries: list[Entry] = [table.highest_ids(), *(Deleted(subject, each.version) for each in versions)]
    tombstone_keys = [key for each in versions for key in table.foreign_keys(Version, subject, each.version)]
    if len(versions) < len(table.versions(subject)):
        return Decision(result, entries, tombstone_keys)
    tombstone_keys += [subject_deleted_key(subject), *table.foreign_keys(SubjectDeleted, subject)]
    return _decision(table, result, entries, subject, tombstone_keys)


def _decision[Result](
    table: Table,
    result: Result,
    entries: Sequence[Entry],
    emptied_subject: str | None,
    tombstone_keys: Sequence[bytes] = (),
) -> Decision[Result]:
    """Build a decision. `emptied_subject` is a subject whose last version is deleted, and whose settings are deleted with it."""
    settings = [
        (kind, kind(emptied_subject, None))
        for kind, is_set in (
            (ConfigRecord, table.has_config(emptied_subject)),
            (ModeRecord, emptied_subject in table.modes),
        )
        if emptied_subject is not None and is_set
    ]
    keys = [key for kind, _ in settings for key in table.foreign_keys(kind, emptied_subject)]
    return Decision(result, [*entries, *(entry for _, entry in settings)], [*tombstone_keys, *keys])


def _incompatible(
    incompatible: IncompatibleSchema, latest_first: Sequence[Version], level: Level
) -> CompatibilityResult:
    earlier = latest_first[incompatible.position]
    messages = [
        *incompatible.reasons,
        f"{{oldSchemaVersion: {earlier.version}}}",
        f"{{compatibility: '{level}'}}",
    ]
    return CompatibilityResult(compatible=False, messages=messages)
