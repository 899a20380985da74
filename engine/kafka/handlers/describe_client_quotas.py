"""DescribeClientQuotas 0-1: the quotas of the entities that a filter matches (KIP-546)."""

from collections.abc import Mapping
from typing import TYPE_CHECKING

from engine.kafka.dispatch import ColdApi
from engine.kafka.large_messages import ResponsePacer
from engine.model.client_quotas import ADDRESS, CLIENT_ID, PREFIX, USER, Entity
from engine.wire.api_keys import ApiKey
from engine.wire.error_codes import ErrorCode

if TYPE_CHECKING:
    from engine.kafka.context import RequestContext
    from engine.wire.request_types import DescribeClientQuotasRequest

EXACT, DEFAULT, ANY = range(3)
"""Match types: an exact name, the default entity, or any name including the default."""
_KNOWN = frozenset({USER, CLIENT_ID, PREFIX, ADDRESS})


async def handle(request: DescribeClientQuotasRequest, context: RequestContext) -> Mapping[str, object]:
    """Return the matching quotas from this broker's copy of the metadata.

    A filter without components matches all entities. `strict` excludes entities that have additional entity
    types.
    """
    error = _error(request)
    if error is not None:
        code, message = error
        return {"throttle_time_ms": 0, "error_code": code, "error_message": message, "entries": None}
    quotas = context.services.controller.quotas.limits
    matching = [(entity, limits) for entity, limits in quotas.items() if _matches(request, entity)]
    return {
        "throttle_time_ms": 0,
        "error_code": 0,
        "error_message": None,
        "entries": [
            {
                "entity": [{"entity_type": kind, "entity_name": name} for kind, name in entity],
                "values": [{"key": limit, "value": value} for limit, value in limits.items()],
            }
            async for entity, limits in ResponsePacer(context).each(matching)
        ],
    }


def _matches(request: DescribeClientQuotasRequest, entity: Entity) -> bool:
    if request.strict and len(entity) != len(request.components):
        return False
    names = dict(entity)
    return all(
        component.entity_type in names
        and (component.match_type == ANY or names[component.entity_type] == component.match)
        for component in request.components
    )


def _error(request: DescribeClientQuotasRequest) -> tuple[ErrorCode, str] | None:
    """Return the error for an invalid filter, or None."""
    kinds = [component.entity_type for component in request.components]
    unknown = next((kind for kind in kinds if kind not in _KNOWN), None)
    if unknown:
        return ErrorCode.UNSUPPORTED_VERSION, f"unsupported quota entity type {unknown[:100]!r}"
    reason = None
    if unknown == "":
        reason = "the filter has an empty entity type"
    elif len(set(kinds)) < len(kinds):
        reason = "the filter names an entity type twice"
    elif ADDRESS in kinds and len(kinds) > 1:
        reason = "an IP quota filter cannot be combined with a user or client id"
    for component in request.components:
        if component.match_type not in {EXACT, DEFAULT, ANY}:
            reason = f"unknown match type {component.match_type}"
        elif (component.match is None) == (component.match_type == EXACT):
            reason = "match type 0 requires a name, and other match types do not allow one"
    return None if reason is None else (ErrorCode.INVALID_REQUEST, reason)


API = ColdApi(
    key=ApiKey.DESCRIBE_CLIENT_QUOTAS,
    versions=(0, 1),
    handle=handle,
    kips=(546,),
    deviations=("also supports the entity type client-id-prefix, as Redpanda does",),
)
