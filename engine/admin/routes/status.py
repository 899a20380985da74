"""Readiness and configuration of this broker."""

from starlette.requests import Request

from engine.admin.errors import ApiError
from engine.admin.query import flag
from engine.admin.routing import Routes
from engine.admin.services.state import ClusterView
from engine.controller.freshness import Freshness

routes = Routes()


@routes.add("GET", "/v1/status/ready")
async def readiness(request: Request, state: ClusterView, freshness: Freshness) -> object:
    """Report whether this broker is ready. With `strict=true`, a broker that is not responds with 503."""
    if flag(request, "strict", default=False) and not state.ready():
        raise ApiError(503, "the broker is still starting")
    # A fenced broker stays ready: clients must still reach the partitions that only it can lead.
    fenced = {"fenced": freshness.describe_lag()} if freshness.is_fenced else {}
    return {"status": "ready" if state.ready() else "booting", **fenced}


@routes.add("GET", "/v1/node_config")
async def node_config(state: ClusterView) -> object:
    """Return this broker's node configuration."""
    return {**state.node_config.as_flat(), "node_id": state.node_id}
