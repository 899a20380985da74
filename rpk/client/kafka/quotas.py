"""Describe and change client quotas (KIP-546)."""

from typing import TYPE_CHECKING, NamedTuple

from rpk.client.kafka.errors import broker_error

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from rpk.client.kafka.client import KafkaClient
    from rpk.client.kafka.connection import Connection
    from rpk.out.errors import RpkError

    Entity = tuple[tuple[str, str | None], ...]
    """Sorted (type, name) pairs. A name of None means the default entity."""

EXACT, DEFAULT, ANY = range(3)
"""Match types of a filter component: an exact name, the default entity, or any entity."""


class FilterComponent(NamedTuple):
    """A component of a quota filter; `match_type` is its match type."""

    kind: str
    match_type: int
    name: str | None = None


class Quotas:
    """The client quota requests of a `KafkaClient`."""

    def __init__(self, client: KafkaClient) -> None:
        self._client = client

    def describe(
        self, parts: Sequence[FilterComponent] = (), *, strict: bool = False
    ) -> dict[Entity, dict[str, float]]:
        """Return the quotas of the entities that match all `parts`, sorted by entity.

        strict: exclude entities that have types other than those in `parts`.
        """
        components = [
            {"entity_type": component.kind, "match_type": component.match_type, "match": component.name}
            for component in parts
        ]

        def attempt() -> dict[Entity, dict[str, float]]:
            response = self._client.controller().call(
                "DescribeClientQuotas", 1, components=components, strict=strict
            )
            if response.error_code:
                required_acls = self._client.required_acls(cluster=("describe_configs", ""))
                raise broker_error(
                    response.error_code,
                    "cannot describe quotas",
                    response.error_message,
                    required_acls=required_acls,
                )
            quotas: dict[Entity, dict[str, float]] = {
                tuple(
                    sorted(((part.entity_type, part.entity_name) for part in entry.entity), key=_by_type)
                ): {
                    value.key: value.value for value in sorted(entry.values, key=lambda value: str(value.key))
                }
                for entry in response.entries or ()
            }
            return dict(
                sorted(quotas.items(), key=lambda item: [(kind, name or "") for kind, name in item[0]])
            )

        return self._client.retry(attempt, "describing quotas")

    def alter(
        self, changes: Mapping[Entity, Mapping[str, float | None]], *, validate_only: bool = False
    ) -> dict[Entity, RpkError | None]:
        """Set quotas, removing those whose value is None. Return each entity's error."""
        entries = [
            {
                "entity": [{"entity_type": kind, "entity_name": name} for kind, name in entity],
                "ops": [
                    {"key": key, "value": 0.0 if value is None else value, "remove": value is None}
                    for key, value in limits.items()
                ],
            }
            for entity, limits in changes.items()
        ]

        def attempt(controller: Connection) -> dict[Entity, RpkError | None]:
            response = controller.call(
                "AlterClientQuotas",
                1,
                entries=entries,
                validate_only=validate_only,
            )
            required_acls = self._client.required_acls(cluster=("alter_configs", ""))
            errors: dict[Entity, RpkError | None] = dict.fromkeys(changes)
            for entry in response.entries:
                entity = tuple(
                    sorted(((part.entity_type, part.entity_name) for part in entry.entity), key=_by_type)
                )
                if entry.error_code:
                    errors[entity] = broker_error(
                        entry.error_code,
                        "cannot change the quota",
                        entry.error_message,
                        required_acls=required_acls,
                    )
            return errors

        return self._client.change(
            attempt, "changing quotas", "rpk cluster quotas describe", is_dry_run=validate_only
        )


def _by_type(part: tuple[str, str | None]) -> str:
    return part[0]
