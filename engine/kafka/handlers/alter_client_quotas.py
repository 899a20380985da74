"""AlterClientQuotas 0-1: sets and removes quotas of users and client ids (KIP-546)."""

from collections.abc import Mapping
from typing import TYPE_CHECKING

from engine.controller.decisions.commands import AlterQuotas, QuotaChange, QuotaOutcome
from engine.controller.errors import ControllerError
from engine.kafka.dispatch import ColdApi
from engine.wire.api_keys import ApiKey

if TYPE_CHECKING:
    from engine.kafka.context import RequestContext
    from engine.wire.request_types import AlterClientQuotasRequest


async def handle(request: AlterClientQuotasRequest, context: RequestContext) -> Mapping[str, object]:
    """Apply the changes and, once they are in effect, return one result per entity in request order."""
    changes = [
        QuotaChange(
            entity=tuple(
                sorted(
                    ((part.entity_type, part.entity_name) for part in entry.entity), key=lambda part: part[0]
                )
            ),
            limits=tuple((op.key, None if op.remove else op.value) for op in entry.ops),
        )
        for entry in request.entries
    ]
    try:
        command = AlterQuotas(changes=tuple(changes), validate_only=request.validate_only)
        outcomes = (await context.services.controller.execute(command)).quotas
    except ControllerError as error:
        outcomes = [QuotaOutcome(error=error.code, message=str(error)) for _ in changes]
    return {
        "throttle_time_ms": 0,
        "entries": [
            {"error_code": outcome.error, "error_message": outcome.message, "entity": entry.entity}
            for entry, outcome in zip(request.entries, outcomes, strict=True)
        ],
    }


API = ColdApi(
    key=ApiKey.ALTER_CLIENT_QUOTAS,
    versions=(0, 1),
    handle=handle,
    kips=(546,),
    deviations=(
        "also supports the entity type client-id-prefix, as Redpanda does",
        "non-positive limits, and host names in place of IP addresses, return INVALID_REQUEST",
        "duplicate entities are applied in order; Apache Kafka rejects the second change",
    ),
)
