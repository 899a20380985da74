"""CreateAcls 1-3: creates ACLs independently of each other (KIP-140), including prefixed ones (KIP-290)."""

from collections.abc import Mapping
from typing import TYPE_CHECKING

from engine.controller.errors import ControllerError
from engine.kafka.acl_messages import stored_host
from engine.kafka.dispatch import ColdApi
from engine.security.acls import Acl, denies_kafka_access
from engine.security.login_policy import UNENFORCED_DENY, LoginPolicy
from engine.wire.api_keys import ApiKey
from engine.wire.error_codes import ErrorCode

if TYPE_CHECKING:
    from engine.kafka.context import RequestContext
    from engine.wire.request_types import CreateAclsRequest


async def handle(request: CreateAclsRequest, context: RequestContext) -> Mapping[str, object]:
    """Create the ACLs and, once they are in effect, return one result per ACL in request order."""
    acls = [
        Acl(
            resource_type=item.resource_type,
            resource_name=item.resource_name,
            pattern=item.resource_pattern_type,
            principal=item.principal,
            host=stored_host(item.host),
            operation=item.operation,
            permission=item.permission_type,
        )
        for item in request.creations
    ]
    services = context.services
    ignores_acls = LoginPolicy(services.cluster_config, services.node_config.kafka_methods).ignores_acls
    results: list[Mapping[str, object]]
    if ignores_acls and any(map(denies_kafka_access, acls)):
        # The whole request: its other ACLs may allow what only the denial was to limit.
        results = [{"error_code": ErrorCode.INVALID_REQUEST, "error_message": UNENFORCED_DENY} for _ in acls]
        return {"throttle_time_ms": 0, "results": results}
    try:
        outcomes = await services.controller.create_acls(acls)
        results = [{"error_code": item.error, "error_message": item.message} for item in outcomes]
    except ControllerError as error:
        results = [{"error_code": error.code, "error_message": str(error)} for _ in acls]
    return {"throttle_time_ms": 0, "results": results}


API = ColdApi(
    key=ApiKey.CREATE_ACLS,
    versions=(1, 3),
    handle=handle,
    kips=(140, 290),
    deviations=(
        "hosts that are neither IP addresses nor CIDR ranges, and unsupported principal types, return INVALID_REQUEST",
        "a request with a DENY returns INVALID_REQUEST if clients log in, ACLs are not enforced, and kafka_enable_authorization is null",
    ),
)
