"""DescribeAcls 1-3: the ACLs that a filter matches, by resource (KIP-140, KIP-290)."""

from collections.abc import Mapping
from typing import TYPE_CHECKING

from engine.kafka.acl_messages import acl_filter, entry, resource
from engine.kafka.dispatch import ColdApi
from engine.kafka.large_messages import ResponsePacer, Rows
from engine.wire.api_keys import ApiKey

if TYPE_CHECKING:
    from engine.kafka.context import RequestContext
    from engine.security.acls import Acl
    from engine.wire.request_types import DescribeAclsRequest


async def handle(request: DescribeAclsRequest, context: RequestContext) -> Mapping[str, object]:
    """Return the matching ACLs from this broker's copy of the metadata."""
    request_filter = acl_filter(request)
    entries: dict[tuple[int, str, int], list[Acl]] = {}
    resources: dict[tuple[int, str, int], Mapping[str, object]] = {}
    matching = list(context.services.controller.acls.matching(request_filter))
    async for acl in ResponsePacer(context).each(matching):
        key = (acl.resource_type, acl.resource_name, acl.pattern)
        resources.setdefault(key, resource(acl))
        entries.setdefault(key, []).append(acl)
    return {
        "throttle_time_ms": 0,
        "error_code": 0,
        "error_message": None,
        "resources": [{**resources[key], "acls": Rows(entry, acls)} for key, acls in entries.items()],
    }


API = ColdApi(key=ApiKey.DESCRIBE_ACLS, versions=(1, 3), handle=handle, kips=(140, 290))
