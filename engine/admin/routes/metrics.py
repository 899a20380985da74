"""The Prometheus endpoints."""

from starlette.requests import Request
from starlette.responses import Response

from engine.admin.errors import ApiError
from engine.admin.routing import Routes
from engine.admin.services.metric_families import sample_families
from engine.config.cluster_config import ClusterConfig
from engine.http.large_bodies import LargeBodies
from engine.metrics.exposition import CONTENT_TYPE, render
from engine.metrics.host import Prefix
from engine.metrics.scrapes import Scrapes
from engine.metrics.sources import MetricsSources

routes = Routes()


async def _scrape(
    request: Request, sources: MetricsSources, scrapes: Scrapes, bodies: LargeBodies, prefix: Prefix
) -> Response:
    host = sources.host
    # All releases of rpk query each shard and add up the results.
    is_rpk = request.headers.get("user-agent", "").startswith("rpk/")
    scope = request.query_params.get("scope", "host" if host and host.is_first and not is_rpk else "shard")
    if scope not in {"host", "shard"}:
        raise ApiError(400, f"Parameter scope must be host or shard, not '{scope[:50]}'")

    async def scrape() -> bytes:
        await bodies.wait_for_room()
        if host is not None and scope == "host":
            return await host.scrape(prefix)
        return await render(await sample_families(sources, prefix), prefix=prefix)

    return bodies.response(await scrapes.shared[prefix, scope].run(scrape), media_type=CONTENT_TYPE)


@routes.add("GET", "/public_metrics")
async def public_metrics(
    request: Request, config: ClusterConfig, sources: MetricsSources, scrapes: Scrapes, bodies: LargeBodies
) -> Response:
    """Return the public metrics in Prometheus text format."""
    if config.boolean("disable_public_metrics"):
        raise ApiError(404, "Not found")
    return await _scrape(request, sources, scrapes, bodies, "redpanda")


@routes.add("GET", "/metrics")
async def internal_metrics(
    request: Request, config: ClusterConfig, sources: MetricsSources, scrapes: Scrapes, bodies: LargeBodies
) -> Response:
    """Return the internal metrics in Prometheus text format."""
    if config.boolean("disable_metrics"):
        raise ApiError(404, "Not found")
    return await _scrape(request, sources, scrapes, bodies, "vectorized")
