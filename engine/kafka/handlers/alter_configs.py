"""AlterConfigs 0-2: replaces all config overrides of a resource (KIP-133)."""

from collections.abc import Mapping
from typing import TYPE_CHECKING

from engine.controller.decisions.commands import ConfigChange, ConfigOperation, TopicConfigChanges
from engine.kafka.alter_configs import alter
from engine.kafka.context import RequestContext
from engine.kafka.dispatch import ColdApi
from engine.wire.api_keys import ApiKey

if TYPE_CHECKING:
    from engine.wire.request_types import AlterConfigsRequest


async def handle(request: AlterConfigsRequest, context: RequestContext) -> Mapping[str, object]:
    """Return one response per resource, in request order. A null or omitted config is unset."""
    resources = [
        (
            resource.resource_type,
            TopicConfigChanges(
                name=resource.resource_name,
                changes=tuple(
                    ConfigChange(
                        name=item.name,
                        operation=ConfigOperation.DELETE if item.value is None else ConfigOperation.SET,
                        value=item.value,
                    )
                    for item in resource.configs
                ),
                replace=True,
            ),
        )
        for resource in request.resources
    ]
    responses = await alter(context.services, resources, validate_only=request.validate_only)
    return {"throttle_time_ms": 0, "responses": responses}


API = ColdApi(
    key=ApiKey.ALTER_CONFIGS,
    versions=(0, 2),
    handle=handle,
    kips=(133,),
    deviations=(
        "only replication throttles and connection limits are per broker; other configs return INVALID_CONFIG",
    ),
)
