"""Describe and alter configurations of topics, groups and brokers; altering is always incremental (KIP-339)."""

from typing import TYPE_CHECKING, NamedTuple

from rpk.client.kafka.errors import broker_error
from rpk.client.kafka.leaders import call_brokers
from rpk.out.errors import RpkError, UsageError

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

    from rpk.client.kafka.client import KafkaClient
    from rpk.client.kafka.connection import Connection
    from rpk.client.kafka.protocol import Message


TOPIC = 2
BROKER = 4
GROUP = 32
SET, DELETE, APPEND, SUBTRACT = 0, 1, 2, 3

_CHECKS = {TOPIC: "rpk topic describe TOPIC -c", GROUP: "rpk group describe-config GROUP"}
_SOURCES = {
    1: "DYNAMIC_TOPIC_CONFIG",
    2: "DYNAMIC_BROKER_CONFIG",
    3: "DYNAMIC_DEFAULT_BROKER_CONFIG",
    4: "STATIC_BROKER_CONFIG",
    5: "DEFAULT_CONFIG",
    6: "DYNAMIC_BROKER_LOGGER_CONFIG",
    7: "DYNAMIC_CLIENT_METRICS_CONFIG",
    8: "DYNAMIC_GROUP_CONFIG",
}
_TYPES = {
    1: "boolean",
    2: "string",
    3: "int",
    4: "short",
    5: "long",
    6: "double",
    7: "list",
    8: "class",
    9: "password",
}


class Config(NamedTuple):
    """A config entry. `value` is None if it is sensitive or unset; `source` is Kafka's name for where it is set."""

    name: str
    value: str | None
    source: str
    type: str
    read_only: bool
    documentation: str | None = None
    synonyms: tuple[tuple[str, str | None, str], ...] = ()

    @property
    def is_default(self) -> bool:
        """Whether the value is inherited, rather than set on this resource."""
        return self.source in (
            "DEFAULT_CONFIG",
            "STATIC_BROKER_CONFIG",
            "DYNAMIC_DEFAULT_BROKER_CONFIG",
            "UNKNOWN",
        )


class Change(NamedTuple):
    """One operation on one key: SET, DELETE (back to the default), APPEND or SUBTRACT (lists)."""

    name: str
    operation: int
    value: str | None = None


class Configs:
    """The config requests of a `KafkaClient`. `kind` is TOPIC, GROUP or BROKER; a broker's name is its node id."""

    def __init__(self, client: KafkaClient) -> None:
        self._client = client

    def _connection(self, kind: int, name: str) -> Connection:
        return self._client.node(int(name)) if kind == BROKER and name else self._client.bootstrap()

    def describe(
        self,
        kind: int,
        names: Sequence[str],
        *,
        keys: Sequence[str] | None = None,
        documentation: bool = False,
        synonyms: bool = False,
    ) -> dict[str, list[Config] | RpkError]:
        """Return the configs of each resource, sorted by key."""

        def send(names: Sequence[str]) -> dict[str, list[Config] | RpkError]:
            connection = self._connection(kind, names[0])
            response = connection.call(
                "DescribeConfigs",
                4,
                resources=[
                    {
                        "resource_type": kind,
                        "resource_name": name,
                        "configuration_keys": list(keys) if keys else None,
                    }
                    for name in names
                ],
                include_synonyms=synonyms,
                # Older brokers return the same values without documentation.
                include_documentation=documentation and connection.supports("DescribeConfigs", 3),
            )
            return {
                item.resource_name: self._error(item, "describe", "describe_configs")
                or sorted(map(_config, item.configs), key=lambda config: config.name)
                for item in response.results
            }

        action = "describing configurations"
        if kind == BROKER and len(names) > 1 and all(names):
            ids = [int(name) for name in names]
            by_id = call_brokers(self._client, lambda node: send([str(node)])[str(node)], action, ids)
            return {str(node): result for node, result in by_id.items()}
        return self._each(kind, names, send, action)

    def alter(
        self, kind: int, changes: Mapping[str, Sequence[Change]], *, validate_only: bool = False
    ) -> dict[str, RpkError | None]:
        """Apply changes by resource name. Raises UsageError for one that would skip the checks of a cutover."""
        from engine.model.topic_properties import IMPORT_SOURCE

        for name, requested in changes.items():
            if kind == TOPIC and any(each[:2] == (IMPORT_SOURCE, DELETE) for each in requested):
                raise UsageError(
                    f"cannot delete {IMPORT_SOURCE} of topic {name}",
                    cause="the topic would become writable without its groups, transform and ACLs being checked",
                    hint=f"rpk topic cutover {name} --profile SOURCE --to-profile "
                    f"{self._client.settings.profile or 'NAME'}, with --force if the source is gone",
                )
        return self._alter(kind, changes, validate_only=validate_only)

    def end_imports(self, topics: Sequence[str]) -> dict[str, RpkError | None]:
        """Make imported topics writable."""
        from engine.model.topic_properties import IMPORT_SOURCE

        changes = {name: [Change(IMPORT_SOURCE, DELETE)] for name in topics}
        return self._alter(TOPIC, changes, validate_only=False)

    def _alter(
        self, kind: int, changes: Mapping[str, Sequence[Change]], *, validate_only: bool
    ) -> dict[str, RpkError | None]:
        from rpk.client import unknown_outcome

        action = "altering configurations"
        attempts = unknown_outcome.Change(
            action, _CHECKS.get(kind, "rpk cluster config get PROPERTY"), is_dry_run=validate_only
        )

        def send(names: Sequence[str]) -> dict[str, RpkError | None]:
            response = attempts.sent_on(self._connection(kind, names[0])).call(
                "IncrementalAlterConfigs",
                1,
                resources=[
                    {
                        "resource_type": kind,
                        "resource_name": name,
                        "configs": [
                            {
                                "name": change.name,
                                "config_operation": change.operation,
                                "value": change.value,
                            }
                            for change in changes[name]
                        ],
                    }
                    for name in names
                ],
                validate_only=validate_only,
            )
            return {
                item.resource_name: self._error(item, "alter", "alter_configs") for item in response.responses
            }

        with attempts.explained():
            results = self._each(kind, list(changes), send, action)
        attempts.explain(results.values())
        return results

    def _each[V](
        self,
        kind: int,
        names: Sequence[str],
        send: Callable[[list[str]], Mapping[str, V | RpkError]],
        action: str,
    ) -> dict[str, V | RpkError]:
        """Call `send` for the names: in one batch, or one by one for brokers, since each broker serves only
        its own config.
        """
        by_name: dict[str, V | RpkError] = {}
        for batch in [[name] for name in names] if kind == BROKER else [names]:
            by_name.update(self._client.retry_each(batch, send, action))
        return by_name

    def _error(self, item: Message, verb: str, operation: str) -> RpkError | None:
        name = item.resource_name
        if not item.error_code:
            if item.error_message:
                self._client.broker_warnings.append(f"{name}: {item.error_message}")
            return None
        needed = {"group" if item.resource_type == GROUP else "topic": (operation, name)}
        return broker_error(
            item.error_code,
            f"cannot {verb} the configuration of {name}",
            item.error_message,
            required_acls=self._client.required_acls(**needed, cluster=(operation, "")),
        )


def _config(item: Message) -> Config:
    return Config(
        name=item.name,
        value=item.value,
        source=_SOURCES.get(item.config_source, "UNKNOWN"),
        type=_TYPES.get(item.config_type, "unknown"),
        read_only=item.read_only,
        documentation=item.documentation,
        synonyms=tuple(
            (synonym.name, synonym.value, _SOURCES.get(synonym.source, "UNKNOWN"))
            for synonym in item.synonyms
        ),
    )
