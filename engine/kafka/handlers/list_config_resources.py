"""ListConfigResources 0-1: lists the resources that have configs (KIP-714, KIP-1142)."""

from collections.abc import Iterator, Mapping
from typing import TYPE_CHECKING

from engine.kafka import config_entries
from engine.kafka.context import RequestContext
from engine.kafka.dispatch import ColdApi
from engine.kafka.large_messages import Rows, expect_elements
from engine.wire.api_keys import ApiKey
from engine.wire.error_codes import ErrorCode

if TYPE_CHECKING:
    from engine.controller.runtime import Controller
    from engine.wire.request_types import ListConfigResourcesRequest

TYPES = (
    config_entries.TOPIC,
    config_entries.BROKER,
    config_entries.BROKER_LOGGER,
    config_entries.CLIENT_METRICS,
    config_entries.GROUP,
)


async def handle(request: ListConfigResourcesRequest, context: RequestContext) -> Mapping[str, object]:
    """List resources of the requested types, or of all types if none is given. Version 0 covers only client metrics."""
    resource_types_requested = frozenset(request.resource_types or TYPES)
    if context.api_version == 0:
        resource_types_requested = frozenset({config_entries.CLIENT_METRICS})
    if not resource_types_requested <= frozenset(TYPES):
        return {
            "throttle_time_ms": 0,
            "error_code": ErrorCode.UNSUPPORTED_VERSION,
            "config_resources": [],
        }
    if config_entries.TOPIC in resource_types_requested:
        await expect_elements(context, len(context.services.controller.topics))
    return {
        "throttle_time_ms": 0,
        "error_code": 0,
        "config_resources": Rows(_row, list(_resources(resource_types_requested, context))),
    }


def _row(resource: tuple[int, str]) -> Mapping[str, object]:
    kind, name = resource
    return {"resource_name": name, "resource_type": kind}


def _resources(
    resource_types_requested: frozenset[int], context: RequestContext
) -> Iterator[tuple[int, str]]:
    controller: Controller = context.services.controller
    if config_entries.TOPIC in resource_types_requested:
        yield from ((config_entries.TOPIC, name) for name in controller.topics)
    if config_entries.GROUP in resource_types_requested:
        yield from ((config_entries.GROUP, group_id) for group_id in controller.group_configs)
    for kind in (config_entries.BROKER, config_entries.BROKER_LOGGER):
        if kind in resource_types_requested:
            yield from ((kind, str(node_id)) for node_id in controller.brokers)


API = ColdApi(key=ApiKey.LIST_CONFIG_RESOURCES, versions=(0, 1), handle=handle, kips=(714, 1142))
