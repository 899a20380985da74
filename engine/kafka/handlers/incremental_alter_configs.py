"""IncrementalAlterConfigs 0-1: set, delete, append, subtract (KIP-339)."""

from collections.abc import Mapping
from typing import TYPE_CHECKING

from engine.controller.decisions.commands import ConfigChange, TopicConfigChanges
from engine.kafka.alter_configs import alter
from engine.kafka.context import RequestContext
from engine.kafka.dispatch import ColdApi
from engine.wire.api_keys import ApiKey

if TYPE_CHECKING:
    from engine.wire.request_types import IncrementalAlterConfigsRequest


async def handle(request: IncrementalAlterConfigsRequest, context: RequestContext) -> Mapping[str, object]:
    """Return one response per resource, in request order."""
    resources = [
        (
            resource.resource_type,
            TopicConfigChanges(
                name=resource.resource_name,
                changes=tuple(
                    ConfigChange(name=item.name, operation=item.config_operation, value=item.value)
                    for item in resource.configs
                ),
            ),
        )
        for resource in request.resources
    ]
    responses = await alter(context.services, resources, validate_only=request.validate_only)
    return {"throttle_time_ms": 0, "responses": responses}


API = ColdApi(
    key=ApiKey.INCREMENTAL_ALTER_CONFIGS,
    versions=(0, 1),
    handle=handle,
    kips=(339,),
    deviations=(
        "only replication throttles and connection limits are per broker; other configs return INVALID_CONFIG",
    ),
)
