"""DeleteAcls 1-3: deletes the ACLs that match the filters (KIP-140, KIP-290)."""

from collections.abc import Mapping
from typing import TYPE_CHECKING

from engine.controller.errors import ControllerError
from engine.kafka.acl_messages import acl_filter, entry, resource
from engine.kafka.dispatch import ColdApi
from engine.wire.api_keys import ApiKey

if TYPE_CHECKING:
    from engine.kafka.context import RequestContext
    from engine.wire.request_types import DeleteAclsRequest


async def handle(request: DeleteAclsRequest, context: RequestContext) -> Mapping[str, object]:
    """Return the deleted ACLs of each filter, in request order, once the deletion is in effect."""
    filters = [acl_filter(item) for item in request.filters]
    results: list[Mapping[str, object]]
    try:
        outcomes = await context.services.controller.delete_acls(filters)
        results = [
            {
                "error_code": item.error,
                "error_message": item.message,
                "matching_acls": [{"error_code": 0, **resource(acl), **entry(acl)} for acl in item.acls],
            }
            for item in outcomes
        ]
    except ControllerError as error:
        results = [
            {"error_code": error.code, "error_message": str(error), "matching_acls": []} for _ in filters
        ]
    return {"throttle_time_ms": 0, "filter_results": results}


API = ColdApi(key=ApiKey.DELETE_ACLS, versions=(1, 3), handle=handle, kips=(140, 290))
