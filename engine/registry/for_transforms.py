"""The Schema Registry as a data transform uses it, under the principal `User:transform-NAME`."""

import asyncio
from collections.abc import Callable, Collection
from typing import NamedTuple

import msgspec

from engine.base.errors import OperatingError
from engine.model.topic_config import SCHEMA_CONTEXT
from engine.registry.access import Caller, ClientAcls, RegistryAuthRules
from engine.registry.bodies import check_subject
from engine.registry.checker import Checker
from engine.registry.errors import SCHEMA_UNKNOWN, RegistryError
from engine.registry.model import Schema, SchemaReference, SchemaType, context_of, plain, qualified
from engine.registry.registry import LATEST, Registry, SchemaRequest, find
from engine.registry.sources import source
from engine.security.acls import Operation, RegistryResource, Resource

TIMEOUT_S = 20.0
REQUEST_BYTES_MAX = 4 << 20
_HOST = "127.0.0.1"


class _Request(msgspec.Struct, forbid_unknown_fields=True):
    """A lookup by id, GUID or subject, or the registration of `text`."""

    id: int = 0
    guid: str = ""
    subject: str = ""
    version: int = LATEST
    type: SchemaType = SchemaType.AVRO
    text: str | None = None
    references: tuple[SchemaReference, ...] = ()
    for_codec: bool = False


class _WithOwnTopics(NamedTuple):
    """A transform's ACLs, plus its implicit access to its own topics."""

    acls: ClientAcls
    input_topic: str
    output_topics: Collection[str]

    @property
    def strict(self) -> bool:
        return self.acls.strict

    def allows(self, operation: Operation, resource: Resource | RegistryResource, name: str) -> bool | None:
        is_own = name in self.output_topics or (name == self.input_topic and operation is Operation.DESCRIBE)
        return (resource is Resource.TOPIC and is_own) or self.acls.allows(operation, resource, name)


class TransformRegistry:
    """Serves the registry requests of a shard's transform workers."""

    def __init__(
        self,
        registry: Registry,
        checker: Checker,
        auth: RegistryAuthRules,
        topic_context: Callable[[str], str],
    ) -> None:
        """`topic_context` returns the Schema Registry context of a topic."""
        self._topic_context = topic_context
        self._registry = registry
        self._checker = checker
        self._auth = auth

    async def handle(
        self, name: str, input_topic: str, output_topics: Collection[str], request: bytes
    ) -> bytes:
        """Return the response, which may be an error for the code. Raises `OperatingError` during an outage."""
        user = f"transform-{name}"
        caller = Caller(
            self._auth,
            user,
            _HOST,
            _WithOwnTopics(self._auth.acls_of(user, _HOST), input_topic, output_topics),
        )
        try:
            if len(request) > REQUEST_BYTES_MAX:
                raise RegistryError(413, f"the schema exceeds {REQUEST_BYTES_MAX} bytes")
            async with asyncio.timeout(TIMEOUT_S):
                fields = msgspec.json.decode(request, type=_Request)
                response = await self._respond(caller, fields, (input_topic, *output_topics))
        except TimeoutError:
            raise OperatingError(f"the Schema Registry did not respond within {TIMEOUT_S:g} s") from None
        except msgspec.DecodeError as error:
            response = {"error": f"invalid Schema Registry request: {error}"}
        except RegistryError as error:
            if (
                error.status >= 500 or error.status == 403
            ):  # the record is not at fault, so it must not be skipped
                raise OperatingError(f"the Schema Registry cannot be used: {error.message}") from error
            response = {"error": error.message}
        return msgspec.json.encode(response)

    def _context(self, topics: Collection[str]) -> str:
        """Return the context that the topics share. Raises `OperatingError`: a request does not name its topic."""
        contexts = {topic: self._topic_context(topic) for topic in topics}
        first, *others = set(contexts.values())
        if others:
            listed = ", ".join(f"{topic} has {context}" for topic, context in contexts.items())
            raise OperatingError(
                f"the Schema Registry context is ambiguous, because {listed}: "
                f"set the same {SCHEMA_CONTEXT} on the transform's topics"
            )
        return first

    async def _respond(self, caller: Caller, request: _Request, topics: Collection[str]) -> dict[str, object]:
        table = await self._registry.table()
        subject = request.subject
        if subject and not subject.startswith(":."):
            subject = qualified(self._context(topics), subject)
        subject = table.unaliased(plain(subject))
        if request.text is not None:
            check_subject(subject)
            caller.check(Operation.WRITE, subject)
            for each in request.references:
                caller.check_access(table, qualified(context_of(subject), each.subject))
            new = SchemaRequest(Schema(request.type, request.text, request.references))
            await self._registry.register(subject, new)
            version = await self._registry.lookup(subject, new)
        elif subject:
            caller.check_access(table, subject)
            version = find(table, subject, request.version)
        else:
            versions = list(
                table.with_guid(request.guid)
                if request.guid
                else table.versions_with_id(self._context(topics), request.id)
            )
            if not versions:
                raise RegistryError(SCHEMA_UNKNOWN, f"schema {request.guid or request.id} does not exist")
            caller.check_schema_access(table, versions)
            version = versions[0]
        schema = version.schema
        response: dict[str, object] = {
            "id": version.id,
            "version": version.version,
            "type": schema.type,
            "text": schema.text,
            "references": schema.references,
        }
        if request.for_codec:
            caller.check_references(table, schema)
            whole = source(table, schema)
            # The sandbox cannot run protoc.
            response["imports"] = (
                await self._checker.descriptors(whole)
                if schema.type is SchemaType.PROTOBUF
                else whole.references
            )
        return response
