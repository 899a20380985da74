"""Schema lookups for the broker's schema id validation of produced records."""

from collections.abc import Mapping, Sequence
from uuid import UUID

from engine.base.bounded import BoundedDict
from engine.registry.checker import Checker
from engine.registry.errors import RegistryError
from engine.registry.model import Schema, SchemaType, context_of, qualified
from engine.registry.sources import source
from engine.registry.store import Store

NAMES_MAX = 10_000
"""Size of the record name cache."""


class RegisteredSchemas:
    """Implements `KnownSchemas`. Loop thread only, except for `is_protobuf`."""

    def __init__(self, store: Store, checker: Checker, records_checker: Checker) -> None:
        """`records_checker` is a separate process, so that record validation does not delay schema requests."""
        self._store = store
        self._checker = checker
        self._records_checker = records_checker
        self._names: dict[tuple[Schema, Sequence[int]], str | None] = BoundedDict(NAMES_MAX)
        """Keyed by schema instead of id, because an id's text may be corrected (`engine.registry.reordered`)."""

    def has(self, context: str, subject: str, schema_id: int | UUID) -> bool:
        """Return whether a live version of the subject has this id or GUID."""
        table = self._store.known
        matches = (
            table.with_guid(str(schema_id))
            if isinstance(schema_id, UUID)
            else table.versions_with_id(context, schema_id)
        )
        subject = table.unaliased(qualified(context, subject))
        return any(each.subject == subject and not each.deleted for each in matches)

    def is_protobuf(self, context: str, schema_id: int | UUID) -> bool | None:
        """Return whether the schema is Protobuf; None if it is unknown."""
        try:
            schema = self._schema(context, schema_id)
        except KeyError:  # the loop thread is deleting it
            return None
        return None if schema is None else schema.type is SchemaType.PROTOBUF

    async def refresh(self) -> None:
        """Catch up with `_schemas`."""
        await self._store.table()

    async def validate_payloads(
        self, context: str, schema_id: int | UUID, payloads: Sequence[bytes]
    ) -> Mapping[int, str]:
        """Validate payloads against the schema, and return the reason for each invalid one by index."""
        table = self._store.known
        schema = self._schema(context, schema_id)
        if schema is None:  # deleted concurrently
            return dict.fromkeys(range(len(payloads)), "the schema was deleted")
        try:
            return await self._records_checker.invalid_payloads(schema.type, source(table, schema), payloads)
        except RegistryError as error:
            return dict.fromkeys(range(len(payloads)), f"it cannot be checked: {error.message}")

    async def record_name(self, context: str, schema_id: int | UUID, indexes: Sequence[int]) -> str | None:
        """Return the schema's record name, or that of the Protobuf message with these message indexes."""
        table = self._store.known
        schema = self._schema(context, schema_id)
        if schema is None:
            return None
        if (schema, indexes) in self._names:
            return self._names[schema, indexes]
        try:
            if schema.type is SchemaType.PROTOBUF:
                name = await self._checker.message_name(source(table, schema), indexes)
            else:
                parsed = await self._checker.parse(schema.type, source(table, schema))
                name = parsed.names[0] if parsed.names else None
        except RegistryError:  # an invalid schema that another registry accepted
            name = None
        self._names[schema, indexes] = name
        return name

    def _schema(self, context: str, schema_id: int | UUID) -> Schema | None:
        table = self._store.known
        if isinstance(schema_id, int):
            return table.schema(context, schema_id)
        versions = table.with_guid(str(schema_id))
        return next((each.schema for each in versions if context_of(each.subject) == context), None)
