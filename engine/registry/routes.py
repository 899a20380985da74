"""The registry's endpoints. Responses match those of other registries field by field, because clients compare them."""

import json
from collections.abc import Awaitable, Callable, Iterable, Sequence
from typing import TypeAlias
from uuid import UUID

from starlette.requests import Request
from starlette.responses import Response
from starlette.routing import Route

from engine.registry import bodies, errors
from engine.registry.access import CONFIRM_CALLER, Caller, caller_of
from engine.registry.acl_routes import AclEndpoints, AclStore
from engine.registry.errors import RegistryError, subject_unknown
from engine.registry.guids import guid_of
from engine.registry.model import (
    ID_MAX,
    Mode,
    Schema,
    SchemaType,
    Version,
    context_of,
    is_context,
    metadata_properties,
    plain,
    qualified,
)
from engine.registry.registry import Registry, SchemaRequest, find
from engine.registry.table import Table
from engine.security.acls import Operation

ALL_CONTEXTS = ":*:"
PUBLIC = frozenset({"/", "/schemas/types", "/status/ready"})
"""Paths served without authentication."""

Endpoint: TypeAlias = Callable[[Request], Awaitable[object]]


class Text(str):
    """A response body that is sent without JSON encoding."""

    __slots__ = ()


class LargeList(list[object]):
    """A JSON array that can take many MiB, and so waits for the memory of earlier ones."""


class Endpoints:
    """The endpoint handlers. Each takes the request and returns a value to encode as JSON."""

    def __init__(
        self,
        registry: Registry,
        cluster_id: Callable[[], str],
        acls: AclStore,
        wrap: Callable[[Endpoint], Callable[[Request], Awaitable[object]]],
    ) -> None:
        """`wrap` wraps a handler as a starlette endpoint."""
        self._registry = registry
        self._cluster_id = cluster_id
        self._acls = AclEndpoints(acls)
        self._wrap = wrap

    def routes(self) -> Sequence[Route]:
        subject, version = "/subjects/{subject}", "/subjects/{subject}/versions/{version}"
        checked = "/compatibility/subjects/{subject}/versions"
        table: tuple[tuple[str, str, Endpoint], ...] = (
            ("GET", "/", self.root),
            ("GET", "/status/ready", self.ready),
            ("GET", "/v1/metadata/id", self.cluster),
            ("GET", "/schemas", self.schemas),
            ("GET", "/schemas/types", self.types),
            ("GET", "/schemas/ids/{id}", self.schema),
            ("GET", "/schemas/ids/{id}/schema", self.schema_text),
            ("GET", "/schemas/ids/{id}/versions", self.schema_versions),
            ("GET", "/schemas/ids/{id}/subjects", self.schema_subjects),
            ("GET", "/schemas/guids/{guid}", self.schema_by_guid),
            ("GET", "/schemas/guids/{guid}/ids", self.guid_ids),
            ("GET", "/contexts", self.contexts),
            ("DELETE", "/contexts/{context}", self.delete_context),
            ("GET", "/security/acls", self._acls.describe),
            ("POST", "/security/acls", self._acls.create),
            ("DELETE", "/security/acls", self._acls.delete),
            ("GET", "/subjects", self.subjects),
            ("POST", subject, self.lookup),
            ("DELETE", subject, self.delete_subject),
            ("GET", f"{subject}/versions", self.versions),
            ("POST", f"{subject}/versions", self.register),
            ("GET", f"{subject}/metadata", self.latest_with_metadata),
            ("GET", version, self.version),
            ("DELETE", version, self.delete_version),
            ("GET", f"{version}/schema", self.version_text),
            ("GET", f"{version}/referencedby", self.referenced_by),
            ("GET", f"{version}/referencedBy", self.referenced_by),
            ("POST", checked, self.compatibility),
            ("POST", f"{checked}/{{version}}", self.compatibility),
            ("GET", "/config", self.level),
            ("PUT", "/config", self.set_level),
            ("DELETE", "/config", self.delete_level),
            ("GET", "/config/{subject}", self.level),
            ("PUT", "/config/{subject}", self.set_level),
            ("DELETE", "/config/{subject}", self.delete_level),
            ("GET", "/mode", self.mode),
            ("PUT", "/mode", self.set_mode),
            ("DELETE", "/mode", self.delete_mode),
            ("GET", "/mode/{subject}", self.mode),
            ("PUT", "/mode/{subject}", self.set_mode),
            ("DELETE", "/mode/{subject}", self.delete_mode),
        )
        return [Route(path, self._wrap(endpoint), methods=[method]) for method, path, endpoint in table]

    # ---- schemas by id

    async def root(self, _request: Request) -> object:
        """Respond with an empty object, to show that the registry is running."""
        return {}

    async def ready(self, _request: Request) -> object:
        """Respond to a readiness probe."""
        return Text()

    async def cluster(self, _request: Request) -> object:
        """Identify the Kafka cluster that stores the schemas, in Confluent's format."""
        clusters = {"kafka-cluster": self._cluster_id(), "schema-registry-cluster": "schema-registry"}
        return {"scope": {"path": [], "clusters": clusters}, "id": ""}

    async def types(self, _request: Request) -> object:
        """List the supported schema types."""
        return [SchemaType.JSON, SchemaType.PROTOBUF, SchemaType.AVRO]

    async def schema(self, request: Request) -> object:
        """Return a schema by id."""
        schema = await self._by_id(request)
        return {"schema": await self._text(request, schema), **_optional_fields(schema)}

    async def schema_text(self, request: Request) -> object:
        """Return only the text of a schema, by id."""
        return Text(await self._text(request, await self._by_id(request)))

    async def _by_id(self, request: Request) -> Schema:
        number = _id(request)
        # An id's schema is immutable, so a cached one can be served without contacting the leader.
        table = self._registry.known
        if table.schema(_context(request, table), number) is None:
            table = await self._registry.table()
        context = _context(request, table)
        schema = table.schema(context, number)
        if schema is None:
            raise RegistryError(errors.SCHEMA_UNKNOWN, f"Schema {number} not found")
        _caller(request).check_schema_access(table, table.versions_with_id(context, number))
        return schema

    async def schema_by_guid(self, request: Request) -> object:
        """Return a schema by GUID, from any context."""
        schema = (await self._with_guid(request))[0].schema
        return {"schema": await self._text(request, schema), **_optional_fields(schema)}

    async def guid_ids(self, request: Request) -> object:
        """List a GUID's schema id in each context."""
        await self._registry.table()
        ids = sorted({(context_of(each.subject), each.id) for each in await self._with_guid(request)})
        return [{"context": context, "id": number} for context, number in bodies.page(request, ids)]

    async def _with_guid(self, request: Request) -> list[Version]:
        guid = _guid(request)
        table = self._registry.known
        if not table.with_guid(guid):
            table = await self._registry.table()
        matches = table.with_guid(guid)
        if not matches:
            raise RegistryError(errors.SCHEMA_UNKNOWN, f"Schema {guid} not found")
        _caller(request).check_schema_access(table, matches)
        return matches

    async def _text(self, request: Request, schema: Schema) -> str:
        form = request.query_params.get("format", "")
        if form == "resolved":
            _caller(request).check_references(self._registry.known, schema)
        return await self._registry.text(schema, form)

    async def schema_versions(self, request: Request) -> object:
        """List the subject versions that have a schema id."""
        matches = bodies.page(request, await self._versions_with_id(request))
        return [{"subject": each.subject, "version": each.version} for each in matches]

    async def schema_subjects(self, request: Request) -> object:
        """List the subjects that have a schema id."""
        return bodies.page(
            request, list(dict.fromkeys(each.subject for each in await self._versions_with_id(request)))
        )

    async def _versions_with_id(self, request: Request) -> list[Version]:
        table = await self._registry.table()
        number = _id(request)
        matches = table.versions_with_id(_context(request, table), number)
        if not matches:
            raise RegistryError(errors.SCHEMA_UNKNOWN, f"Schema {number} not found")
        return _filter_deleted(request, _caller(request).listable(table, matches))

    async def schemas(self, request: Request) -> object:
        """List all schemas, or the latest of each subject."""
        table = await self._registry.table()
        latest = bodies.flag(request, "latestOnly")
        selected = []
        for subject in self._visible(request, table, Operation.READ):
            versions = _filter_deleted(request, table.versions(subject))
            selected += versions[-1:] if latest else versions
        return LargeList(map(_version, bodies.page(request, selected)))

    # ---- subjects

    async def contexts(self, request: Request) -> object:
        """List the context names."""
        _caller(request).check_global_read(Operation.DESCRIBE)
        return bodies.page(request, (await self._registry.table()).contexts())

    async def delete_context(self, request: Request) -> object:
        """Delete a context that has no subjects."""
        _caller(request).check_admin(Operation.DELETE, None)
        name = str(request.path_params["context"]).strip(":").removeprefix(".")
        await self._registry.delete_context(f".{name}")
        return Response(status_code=204)

    async def subjects(self, request: Request) -> object:
        """List the subject names."""
        table = await self._registry.table()
        names = self._visible(request, table, Operation.DESCRIBE)
        if bodies.deleted_only(request):
            names = [name for name in names if not table.live(name)]
        elif not bodies.flag(request, "deleted"):
            names = [name for name in names if table.live(name)]
        return bodies.page(request, names)

    @staticmethod
    def _visible(request: Request, table: Table, operation: Operation) -> list[str]:
        prefix = request.query_params.get("subjectPrefix", ALL_CONTEXTS)
        caller, context = _caller(request), request.scope.get(bodies.CONTEXT)
        prefix = "" if prefix == ALL_CONTEXTS else plain(prefix)
        return [
            subject
            for subject in sorted(table.subjects)
            if subject.startswith(prefix)
            and (context is None or context_of(subject) == context)
            and caller.may_access_subject(table, subject, operation)
        ]

    async def register(self, request: Request) -> object:
        """Register a schema under a subject."""
        subject = await _confirming_denial(request, lambda: self._target(request, Operation.WRITE))
        sent = await bodies.parse_schema_body(request)
        await _confirming_denial(request, lambda: self._check_references(request, subject, sent))

        async def authorize_write() -> None:
            await request.scope[CONFIRM_CALLER](request.scope)
            _caller(request).check(Operation.WRITE, subject)
            await self._check_references(request, subject, sent)

        registered = await self._registry.register(subject, sent, authorize_write)
        return {"id": registered.id, "guid": guid_of(registered.schema)}

    async def _schema_request(self, request: Request, subject: str) -> SchemaRequest:
        """Parse the schema in the body, and require read access to its references, which it would otherwise expose."""
        sent = await bodies.parse_schema_body(request)
        await self._check_references(request, subject, sent)
        return sent

    async def _check_references(self, request: Request, subject: str, sent: SchemaRequest) -> None:
        if sent.schema.references:
            caller, table = _caller(request), await self._registry.table()
            for used in sent.schema.references:
                caller.check_access(table, qualified(context_of(subject), used.subject))

    async def lookup(self, request: Request) -> object:
        """Find the subject's version that has the given schema."""
        subject, _ = await self._subject(request)
        sent = await self._schema_request(request, subject)
        return _version(await self._registry.lookup(subject, sent, deleted=bodies.flag(request, "deleted")))

    async def delete_subject(self, request: Request) -> object:
        """Delete all versions of a subject."""
        subject = await self._target(request, Operation.DELETE)
        return await self._registry.delete_subject(subject, permanent=bodies.flag(request, "permanent"))

    async def versions(self, request: Request) -> object:
        """List a subject's version numbers."""
        subject, table = await self._subject(request, Operation.DESCRIBE)
        versions = _filter_deleted(request, table.versions(subject))
        if not versions and not table.live(subject):
            raise subject_unknown(subject)
        return [each.version for each in bodies.page(request, versions)]

    async def _subject(self, request: Request, operation: Operation = Operation.READ) -> tuple[str, Table]:
        """Resolve the subject in the path, following an alias, and authorize reading it."""
        named, table = bodies.subject_of(request), await self._registry.table()
        subject = table.unaliased(named)
        _caller(request).check_access(table, subject, operation)
        return subject, table

    async def _target(self, request: Request, operation: Operation) -> str:
        """Resolve the subject in the path, following an alias, and authorize changing it."""
        named = bodies.subject_of(request)
        subject = (await self._registry.table()).unaliased(named)
        _caller(request).check(operation, subject)
        return subject

    async def _requested_version(self, request: Request) -> Version:
        number = bodies.version_of(request)
        subject, table = await self._subject(request)
        return find(table, subject, number, deleted=bodies.flag(request, "deleted"))

    async def version(self, request: Request) -> object:
        """Return one version of a subject, or the latest."""
        version = await self._requested_version(request)
        return {**_version(version), "schema": await self._text(request, version.schema)}

    async def latest_with_metadata(self, request: Request) -> object:
        """Return the latest version whose metadata has the given properties."""
        subject, table = await self._subject(request)
        versions = table.versions(subject) if bodies.flag(request, "deleted") else table.live(subject)
        if not versions:
            raise subject_unknown(subject)
        query = request.query_params
        required = set(zip(query.getlist("key"), query.getlist("value"), strict=False))
        for each in reversed(versions):
            properties = metadata_properties(each.schema)
            if properties is not None and required <= {
                (key, str(value)) for key, value in properties.items()
            }:
                return {**_version(each), "schema": await self._text(request, each.schema)}
        raise RegistryError(errors.SCHEMA_UNKNOWN, "Schema not found")

    async def version_text(self, request: Request) -> object:
        """Return only the schema text of a version."""
        return Text(await self._text(request, (await self._requested_version(request)).schema))

    async def delete_version(self, request: Request) -> object:
        number = bodies.version_of(request)
        subject = await self._target(request, Operation.DELETE)
        return await self._registry.delete_version(
            subject, number, permanent=bodies.flag(request, "permanent")
        )

    async def referenced_by(self, request: Request) -> object:
        """List the ids of the schemas that reference a version."""
        number, named = bodies.version_of(request), bodies.subject_of(request)
        caller, table = _caller(request), await self._registry.table()
        subject = table.unaliased(named)
        if not caller.describes_registry():
            caller.check_access(table, subject, Operation.DESCRIBE)
        version = find(table, subject, number, deleted=bodies.flag(request, "deleted"))
        matches = _filter_deleted(request, table.referrers(version.subject, version.version))
        return bodies.page(request, sorted({each.id for each in matches}))

    async def compatibility(self, request: Request) -> object:
        """Check a schema's compatibility with one version, or with the subject."""
        number = bodies.version_of(request) if "version" in request.path_params else None
        subject, _ = await self._subject(request)
        compared = await self._registry.compare(subject, number, await self._schema_request(request, subject))
        response: dict[str, object] = {"is_compatible": compared.compatible}
        if bodies.flag(request, "verbose"):
            response["messages"] = list(compared.messages)
        return response

    # ---- settings

    async def level(self, request: Request) -> object:
        """Return a subject's config, or the global one."""
        subject, table = await self._authorize_setting_read(request)
        if subject is None or bodies.flag(request, "defaultToGlobal"):
            return {**table.effective_options(subject), "compatibilityLevel": table.level(subject)}
        if not table.has_config(subject):
            raise RegistryError(
                errors.NO_LEVEL, f"Subject '{subject}' does not have subject-level compatibility configured"
            )
        _, level, options = table.config(subject)
        return {**options, **({} if level is None else {"compatibilityLevel": level})}

    async def set_level(self, request: Request) -> object:
        """Update the config fields in the body, and keep the others."""
        subject = self._authorize_setting_change(request, by_topic=True)
        level, options = await bodies.parse_config_body(request)
        await self._registry.update_config(subject, level, options)
        return {
            name: value for name, value in {**options, "compatibility": level}.items() if value is not None
        }

    async def delete_level(self, request: Request) -> object:
        """Delete the subject's config so that it inherits the global one, or reset the global one to its default."""
        subject = self._authorize_setting_change(request, by_topic=True)
        _, level, options = await self._registry.delete_config(subject)
        return {**options, "compatibilityLevel": level or self._registry.known.level(subject)}

    async def mode(self, request: Request) -> object:
        """Return a subject's mode, or the global one."""
        subject, table = await self._authorize_setting_read(request)
        if subject is not None and subject not in table.modes and not bodies.flag(request, "defaultToGlobal"):
            raise RegistryError(
                errors.NO_MODE, f"Subject '{subject}' does not have subject-level mode configured"
            )
        return {"mode": table.mode(subject)}

    async def set_mode(self, request: Request) -> object:
        """Set a subject's mode, or the global one."""
        subject = self._authorize_setting_change(request, by_topic=False)
        mode = await bodies.parse_mode_body(request)
        await self._registry.set_mode(subject, mode, force=bodies.flag(request, "force"))
        return {"mode": mode}

    async def delete_mode(self, request: Request) -> object:
        """Delete the subject's mode so that it inherits the global one, or reset the global one to its default."""
        subject = self._authorize_setting_change(request, by_topic=False)
        return {"mode": await self._registry.set_mode(subject, None) or Mode.READWRITE}

    async def _authorize_setting_read(self, request: Request) -> tuple[str | None, Table]:
        """Authorize reading a setting; return its subject or context (None if global). Aliases are not followed."""
        subject = bodies.subject_of(request) if "subject" in request.path_params else None
        caller, table = _caller(request), await self._registry.table()
        if subject is None or is_context(subject):
            caller.check_global_read(Operation.DESCRIBE_CONFIGS)
        else:
            caller.check_access(table, subject, Operation.DESCRIBE_CONFIGS)
        return subject, table

    @staticmethod
    def _authorize_setting_change(request: Request, *, by_topic: bool) -> str | None:
        """Authorize changing a setting; return its subject or context. `by_topic`: WRITE on the topic is sufficient."""
        subject = bodies.subject_of(request) if "subject" in request.path_params else None
        caller = _caller(request)
        if subject is None or is_context(subject):
            caller.check_admin(Operation.ALTER_CONFIGS, None)
        elif by_topic:
            caller.check(Operation.ALTER_CONFIGS, subject)
        else:
            caller.check_admin(Operation.ALTER_CONFIGS, subject)
        return subject


async def _confirming_denial[T](request: Request, authorize: Callable[[], Awaitable[T]]) -> T:
    """Run `authorize`, and after a denial again with current permissions: they may have just been granted."""
    try:
        return await authorize()
    except RegistryError as error:
        if error.code != 403:
            raise
    await request.scope[CONFIRM_CALLER](request.scope)
    return await authorize()


def _caller(request: Request) -> Caller:
    return caller_of(request.scope)


def _id(request: Request) -> int:
    text = str(request.path_params["id"])
    if not (text.isascii() and text.isdecimal() and len(text) <= 10 and int(text) <= ID_MAX):
        raise RegistryError(404, f"'{text[:100]}' is not a schema id")
    return int(text)


def _guid(request: Request) -> str:
    text = str(request.path_params["guid"])
    try:
        return str(UUID(text))
    except ValueError:
        raise RegistryError(
            errors.SCHEMA_UNKNOWN, f"Schema {text[:100]} not found: it is not a GUID"
        ) from None


def _filter_deleted(request: Request, versions: Iterable[Version]) -> list[Version]:
    """Filter versions by the parameters `deleted` and `deletedOnly`; the latter takes precedence."""
    if bodies.deleted_only(request):
        return [each for each in versions if each.deleted]
    deleted = bodies.flag(request, "deleted")
    return [each for each in versions if deleted or not each.deleted]


def _context(request: Request, table: Table) -> str:
    """Return the context in which to look up an id, from the path or the `subject` parameter."""
    named, subject = request.scope.get(bodies.CONTEXT), plain(request.query_params.get("subject", ""))
    if named:
        subject = qualified(str(named), subject)
    target = table.unaliased(subject)
    return str(named) if named and target == subject else context_of(target)


def _version(version: Version) -> dict[str, object]:
    fields = {"subject": version.subject, "version": version.version, "id": version.id}
    return {**fields, **_optional_fields(version.schema), "schema": version.schema.text}


def _optional_fields(schema: Schema) -> dict[str, object]:
    """Return the GUID and the response fields that are omitted when they have their default."""
    fields: dict[str, object] = {"guid": guid_of(schema)}
    if schema.type is not SchemaType.AVRO:
        fields["schemaType"] = schema.type
    if schema.references:
        fields["references"] = [each._asdict() for each in schema.references]
    if schema.metadata is not None:
        fields["metadata"] = json.loads(schema.metadata)
    if schema.rule_set is not None:
        fields["ruleSet"] = json.loads(schema.rule_set)
    return fields
