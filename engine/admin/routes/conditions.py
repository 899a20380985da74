"""The brokers' active and ended conditions."""

import time

from msgspec import structs, to_builtins
from starlette.requests import Request

from engine.admin.access import AdminAccess
from engine.admin.routing import Routes
from engine.admin.services.conditions import ClusterConditions, may_see, visible_event
from engine.http.audited import USER
from engine.kafka.permissions import Permissions

routes = Routes()


@routes.add("GET", "/v1/cluster/conditions")
async def list_conditions(request: Request, source: ClusterConditions, access: AdminAccess) -> object:
    """List the problems that the brokers have now, with their causes and fixes."""
    by_node, unchecked_nodes = await source.collect()
    listed = [(node, condition) for node, conditions in by_node.items() for condition in conditions]
    total = len(listed)
    permissions = _permissions(request, source, access)
    listed = [(node, condition) for node, condition in listed if may_see(permissions, condition)]
    now = time.time()
    return {
        "conditions": [
            {"node_id": node, **structs.asdict(condition), "since_ms": int((now - condition.age_s) * 1000)}
            for node, condition in listed
        ],
        "hidden_count": total - len(listed),
        "unchecked_nodes": unchecked_nodes,
    }


@routes.add("GET", "/v1/cluster/conditions/history")
async def list_ended_conditions(request: Request, source: ClusterConditions, access: AdminAccess) -> object:
    """List the latest problems and outages that have ended, config changes and topic deletions."""
    by_node = await source.collect_history()
    permissions = _permissions(request, source, access)
    periods = [(node, each) for node, ended in by_node.items() for each in ended or ()]
    listed = [
        {
            "node_id": node,
            **structs.asdict(each.condition),
            "since_ms": each.since_ms,
            "until_ms": each.until_ms,
            "event": to_builtins(visible_event(permissions, each)),
        }
        for node, each in periods
        if may_see(permissions, each.condition)
    ]
    return {
        "conditions": listed,
        "hidden_count": len(periods) - len(listed),
        "unchecked_nodes": [node for node, ended in by_node.items() if ended is None],
    }


def _permissions(request: Request, source: ClusterConditions, access: AdminAccess) -> Permissions | None:
    """Return the caller's permissions; None for a superuser."""
    if access.is_superuser(request.scope):
        return None
    return source.permissions(request.scope[USER], request.client.host if request.client else "")
