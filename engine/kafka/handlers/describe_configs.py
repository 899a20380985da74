"""DescribeConfigs 1-4 for topics, groups, this broker and its log level: sources, synonyms (KIP-226), types (KIP-569)."""

from collections.abc import Iterable, Mapping
from functools import partial
from typing import TYPE_CHECKING

from engine.kafka import config_entries
from engine.kafka.config_entries import ConfigEntry, TopicEntries
from engine.kafka.context import RequestContext, Services
from engine.kafka.dispatch import ColdApi
from engine.kafka.large_messages import ResponsePacer, Rows
from engine.model.topic_name import topic_name_error
from engine.model.topic_properties import ON_WRITE_TRANSFORM
from engine.wire.api_keys import ApiKey
from engine.wire.error_codes import ErrorCode

if TYPE_CHECKING:
    from engine.wire.request_types import DescribeConfigsRequest

RESOURCES_PER_ITERATION = 20
"""Number of resources described per event loop iteration; each has dozens of configs."""


class ConfigsUnavailable(Exception):
    """A resource's configs cannot be described. `code` and the message are returned to the client."""

    def __init__(self, code: ErrorCode, message: str) -> None:
        super().__init__(message)
        self.code = code


async def handle(request: DescribeConfigsRequest, context: RequestContext) -> Mapping[str, object]:
    """Return one result per resource, in request order."""
    results: list[Mapping[str, object]] = []
    topics = TopicEntries(context.services.controller, context.services.cluster_config.values)
    row = partial(_config, synonyms=request.include_synonyms, documentation=request.include_documentation)
    async for resource in ResponsePacer(context, RESOURCES_PER_ITERATION).each(request.resources):
        code, message, entries = ErrorCode.NONE, None, list[ConfigEntry]()
        try:
            entries = list(_entries(resource.resource_type, resource.resource_name, context.services, topics))
        except ConfigsUnavailable as refused:
            code, message = refused.code, str(refused)
        requested_keys = frozenset(resource.configuration_keys or ())
        # Only on request, because tools create topics from the full list.
        if ON_WRITE_TRANSFORM in requested_keys and resource.resource_type == config_entries.TOPIC:
            entries += config_entries.on_write_entries(resource.resource_name, context.services.controller)
        if requested_keys:
            entries = [entry for entry in entries if entry.name in requested_keys]
        results.append(
            {
                "error_code": code,
                "error_message": message,
                "resource_type": resource.resource_type,
                "resource_name": resource.resource_name,
                "configs": Rows(row, entries),
            }
        )
    return {"throttle_time_ms": 0, "results": results}


def _entries(kind: int, name: str, services: Services, topics: TopicEntries) -> Iterable[ConfigEntry]:
    if kind == config_entries.TOPIC:
        topic = services.controller.topics.get(name)
        if topic is None:
            if (message := topic_name_error(name)) is not None:
                raise ConfigsUnavailable(ErrorCode.INVALID_TOPIC_EXCEPTION, message[:300])
            raise ConfigsUnavailable(
                ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, f"topic {name[:300]!r} does not exist"
            )
        return topics.of(topic)
    if kind in {config_entries.BROKER, config_entries.BROKER_LOGGER}:
        if name != str(services.node_id) and (name or kind == config_entries.BROKER_LOGGER):
            raise ConfigsUnavailable(
                ErrorCode.INVALID_REQUEST,
                f"this is broker {services.node_id}, not {name[:100]!r}: send the request to that broker",
            )
        if kind == config_entries.BROKER_LOGGER:
            return config_entries.logger_entries()
        return config_entries.broker_entries(services)
    if kind == config_entries.GROUP and name:
        configs = services.controller.group_configs.get(name, {})
        return config_entries.group_entries(configs, services.controller, services.cluster_config.values)
    if kind == config_entries.CLIENT_METRICS and name:
        return ()  # client metrics have no configs
    raise ConfigsUnavailable(ErrorCode.INVALID_REQUEST, f"configs of resource type {kind} are not supported")


def _config(entry: ConfigEntry, *, synonyms: bool, documentation: bool) -> Mapping[str, object]:
    return {
        "name": entry.name,
        "value": entry.value,
        "read_only": entry.read_only,
        "config_source": entry.source,
        "is_sensitive": False,
        "synonyms": entry.synonyms if synonyms else (),
        "config_type": entry.type,
        "documentation": entry.documentation if documentation else None,
    }


API = ColdApi(
    key=ApiKey.DESCRIBE_CONFIGS,
    versions=(1, 4),
    handle=handle,
    kips=(133, 226, 569),
    deviations=(
        "a topic config's source is DYNAMIC_TOPIC_CONFIG or DEFAULT_CONFIG, even if a cluster property sets the default",
        "a request for the topic config on.write.transform gets the topic's on-write transform, which is otherwise not listed",
        "client metrics have no configs",
        "a broker lists only configs that map to a cluster property or to redpanda.yaml",
    ),
)
