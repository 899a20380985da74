"""The brokers' active and ended conditions."""

import time
from collections.abc import Callable
from functools import partial

from msgspec import structs
from starlette.requests import Request

from engine.admin.auth import is_superuser
from engine.admin.routing import Routes
from engine.admin.services.conditions import ClusterConditions, may_see
from engine.config.cluster_config import ClusterConfig
from engine.http.audited import USER
from engine.rpc.messages import ActiveCondition

routes = Routes()


@routes.add("GET", "/v1/cluster/conditions")
async def list_conditions(request: Request, source: ClusterConditions, config: ClusterConfig) -> object:
    """List the problems that the brokers have now, with their causes and fixes."""
    by_node, unchecked_nodes = await source.collect()
    listed = [(node, condition) for node, conditions in by_node.items() for condition in conditions]
    total = len(listed)
    is_visible = _visibility(request, source, config)
    listed = [(node, condition) for node, condition in listed if is_visible(condition)]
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
async def list_ended_conditions(request: Request, source: ClusterConditions, config: ClusterConfig) -> object:
    """List the latest problems that have ended."""
    by_node = await source.collect_history()
    is_visible = _visibility(request, source, config)
    periods = [(node, each) for node, ended in by_node.items() for each in ended or ()]
    listed = [
        {
            "node_id": node,
            **structs.asdict(each.condition),
            "since_ms": each.since_ms,
            "until_ms": each.until_ms,
        }
        for node, each in periods
        if is_visible(each.condition)
    ]
    return {
        "conditions": listed,
        "hidden_count": len(periods) - len(listed),
        "unchecked_nodes": [node for node, ended in by_node.items() if ended is None],
    }


def _visibility(
    request: Request, source: ClusterConditions, config: ClusterConfig
) -> Callable[[ActiveCondition], bool]:
    if is_superuser(request.scope, config):
        return lambda _condition: True
    return partial(
        may_see, source.permissions(request.scope[USER], request.client.host if request.client else "")
    )
