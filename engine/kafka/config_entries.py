"""Config entries as reported by DescribeConfigs and CreateTopics: value, source, type and documentation."""

import logging
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING

from engine.config.broker_overrides import BROKER_OVERRIDES
from engine.config.cluster_config import overrides_of
from engine.kafka.broker_defaults import BROKER_CONFIGS, IGNORED_CONFIGS, BrokerConfig
from engine.model.group_config import GROUP_PROPERTIES
from engine.model.state_topic_policy import with_safe_policy
from engine.model.topic_config import (
    TOPIC_PROPERTIES,
    TopicProperty,
    effective_value,
    format_topic_config,
)
from engine.model.topic_properties import ON_WRITE_TRANSFORM, WITHOUT_EFFECT

if TYPE_CHECKING:
    from engine.controller.runtime import Controller
    from engine.controller.tables.topics import TopicMetadata
    from engine.kafka.context import Services

TOPIC, BROKER, BROKER_LOGGER, CLIENT_METRICS, GROUP = 2, 4, 8, 16, 32
"""Kafka's ConfigResource types."""

SOURCE_TOPIC, SOURCE_BROKER, SOURCE_CLUSTER, SOURCE_STATIC, SOURCE_DEFAULT, SOURCE_LOGGER = 1, 2, 3, 4, 5, 6
SOURCE_GROUP = 8
"""Kafka's ConfigSource: topic, dynamic broker, dynamic cluster default, static broker, default, broker logger, group."""

TYPES = {"boolean": 1, "string": 2, "int": 3, "short": 4, "long": 5, "double": 6, "list": 7}


@dataclass(frozen=True, slots=True, kw_only=True)
class ConfigEntry:
    """One config of one resource."""

    name: str
    value: str | None
    source: int
    type: int
    documentation: str = ""
    read_only: bool = False
    synonyms: tuple[tuple[str, str, int], ...] = ()
    """(name, value, source) for every level that sets the config, in order of precedence."""


class TopicEntries:
    """The topic configs of one response. Topics share their equal entries, which are most of them."""

    def __init__(self, controller: Controller, cluster: Mapping[str, object]) -> None:
        """`cluster` holds the effective, typed cluster properties."""
        self._controller = controller
        self._cluster = cluster
        self._entries: dict[tuple[str, str | None], ConfigEntry] = {}

    def of(self, topic: TopicMetadata) -> list[ConfigEntry]:
        """Return a topic's configs in the order of `TOPIC_PROPERTIES`.

        Unset configs are included, because clients look a config up before they set it. Values are never null, and
        the cluster accepts them all, so that a client can create a topic from them.
        """
        configs = {
            **with_safe_policy(topic.name, topic.configs),
            "replication.factor": str(topic.replication_factor),
        }
        entries = []
        for name, entry in TOPIC_PROPERTIES.items():
            override = configs.get(name)
            if override is None and entry.default is None:
                continue
            if (name, override) not in self._entries:
                self._entries[name, override] = self._build(entry, override)
            entries.append(self._entries[name, override])
        return entries

    def _build(self, entry: TopicProperty, override: str | None) -> ConfigEntry:
        if entry.name == "replication.factor":
            return ConfigEntry(
                name=entry.name,
                value=override,
                source=SOURCE_DEFAULT,
                type=TYPES[entry.type],
                documentation=entry.documentation,
                synonyms=((entry.name, str(override), SOURCE_DEFAULT),),
            )
        synonyms = tuple(_synonyms(entry, override, self._controller, self._cluster))
        return ConfigEntry(
            name=entry.name,
            value=synonyms[0][1],
            source=SOURCE_TOPIC if override is not None else SOURCE_DEFAULT,
            type=TYPES[entry.type],
            documentation=entry.documentation,
            read_only=entry.effect == "create_only",
            synonyms=synonyms,
        )


def on_write_entries(topic: str, controller: Controller) -> Iterator[ConfigEntry]:
    """Yield the entry that identifies a topic's on-write transform, if it has one."""
    if (transform := controller.state.transforms.on_write(topic)) is not None:
        yield _static_entry(
            ON_WRITE_TRANSFORM,
            f"{transform.admission}:{transform.name}",
            "The deployment and name of the topic's on-write transform.",
        )


def group_entries(
    overrides: Mapping[str, str], controller: Controller, cluster: Mapping[str, object]
) -> Iterator[ConfigEntry]:
    """Yield a group's configs, given its overrides and the effective cluster properties."""
    for name, entry in GROUP_PROPERTIES.items():
        levels: list[tuple[str, str, int]] = []
        if name in overrides:
            levels.append((name, overrides[name], SOURCE_GROUP))
        cluster_property = entry.cluster_default
        if cluster_property is None:
            levels.append((name, format_topic_config(entry.default), SOURCE_DEFAULT))
        else:
            source = SOURCE_CLUSTER if cluster_property in controller.cluster_config else SOURCE_DEFAULT
            levels.append((cluster_property, format_topic_config(cluster[cluster_property]), source))
        yield ConfigEntry(
            name=name,
            value=levels[0][1],
            source=levels[0][2],
            type=TYPES[entry.type],
            documentation=entry.documentation,
            synonyms=tuple(levels),
        )


def _synonyms(
    entry: TopicProperty, override: str | None, controller: Controller, cluster: Mapping[str, object]
) -> Iterator[tuple[str, str, int]]:
    if override is not None:
        yield entry.name, override, SOURCE_TOPIC
    if entry.default is None:
        return
    effective = format_topic_config(effective_value(entry.name, {}, cluster))
    if entry.cluster_default is None:
        yield entry.name, effective, SOURCE_DEFAULT
        return
    is_set = entry.cluster_default in controller.cluster_config
    yield entry.cluster_default, effective, SOURCE_CLUSTER if is_set else SOURCE_DEFAULT


def broker_entries(services: Services) -> Iterator[ConfigEntry]:
    """Yield this broker's configs under their Kafka names. Read-only cluster properties are changed through
    the Admin API.
    """
    controller: Controller = services.controller
    node = services.node_config
    yield _static_entry(
        "listeners",
        ",".join(_listener(item.name, item.address.host, item.address.port) for item in node.kafka_api),
        "The broker's listener addresses.",
    )
    yield _static_entry(
        "advertised.listeners",
        ",".join(_listener(name, item.host, item.port) for name, item in services.advertised.items()),
        "The addresses advertised to clients.",
    )
    overrides = overrides_of(controller.cluster_config.get(BROKER_OVERRIDES), services.node_id)
    for name, config in BROKER_CONFIGS.items():
        yield _cluster_entry(services, controller, name, config, is_overridden=config.property in overrides)
    for name, ignored in IGNORED_CONFIGS.items():
        yield ConfigEntry(
            name=name,
            value=ignored.value,
            source=SOURCE_DEFAULT,
            type=TYPES[ignored.type],
            documentation=f"An Apache Kafka broker config.{WITHOUT_EFFECT}{ignored.reason}.",
            synonyms=((name, ignored.value, SOURCE_DEFAULT),),
        )
    yield _static_entry("log.dirs", str(node.data_directory), "The data directory.")
    for name in ("broker.id", "node.id"):
        yield _static_entry(name, str(services.node_id), "The broker's id.", "int")
    if services.rack is not None:
        yield _static_entry("broker.rack", services.rack, "The broker's rack.")


def _listener(name: str, host: str, port: int) -> str:
    return f"{name or 'plain'}://{host}:{port}"


def _static_entry(name: str, value: str, documentation: str, kind: str = "string") -> ConfigEntry:
    return ConfigEntry(
        name=name,
        value=value,
        source=SOURCE_STATIC,
        type=TYPES[kind],
        documentation=documentation,
        read_only=True,
        synonyms=((name, value, SOURCE_STATIC),),
    )


def _cluster_entry(
    services: Services, controller: Controller, name: str, config: BrokerConfig, *, is_overridden: bool
) -> ConfigEntry:
    """Return the entry for a cluster property. `is_overridden` is true if this broker overrides it."""
    cluster_name = config.property
    typed = services.cluster_config.get(cluster_name)
    value = config.unset if typed is None else format_topic_config(typed)
    source = SOURCE_CLUSTER if cluster_name in controller.cluster_config else SOURCE_DEFAULT
    source = SOURCE_BROKER if is_overridden else source
    return ConfigEntry(
        name=name,
        value=value,
        source=source,
        type=TYPES[config.type],
        documentation=f"The cluster property {cluster_name}.",
        read_only=not config.dynamic,
        synonyms=((cluster_name, value, source),),
    )


def logger_entries() -> Iterator[ConfigEntry]:
    """Yield the engine's log level as the only logger, `root`."""
    level = logging.getLevelName(logging.getLogger("engine").getEffectiveLevel())
    yield ConfigEntry(
        name="root",
        value={"WARNING": "WARN", "CRITICAL": "FATAL"}.get(level, level),
        source=SOURCE_LOGGER,
        type=TYPES["string"],
        documentation="The engine's log level.",
        read_only=True,
    )
