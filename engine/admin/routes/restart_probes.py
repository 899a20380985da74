"""Redpanda's probes for rolling restarts: what stopping this host would risk, and whether it has caught up."""

from functools import cache

from starlette.requests import Request

from engine.admin.errors import ApiError
from engine.admin.listings import Listings
from engine.admin.query import is_number
from engine.admin.restart_risks import RISKS, is_in_sync, restart_risks
from engine.admin.routes.brokers import local_shards
from engine.admin.routing import Routes
from engine.admin.services.operations import ClusterOperations
from engine.admin.services.state import CONTROLLER_PARTITION, ClusterView, PartitionView

LISTED_DEFAULT = 128

routes = Routes()


def _shards(state: ClusterView) -> set[int]:
    return {each.node_id for each in local_shards(state)}


@routes.add("GET", "/v1/broker/pre_restart_probe")
async def pre_restart_probe(
    request: Request, state: ClusterView, operations: ClusterOperations, listings: Listings
) -> object:
    """List the partitions that a restart of this host would affect, at most `limit` for each risk."""
    limit = request.query_params.get("limit", str(LISTED_DEFAULT))
    if not is_number(limit):
        raise ApiError(400, f"limit must be an integer, not '{limit[:50]}'")
    affected: dict[str, list[str]] = {risk: [] for risk in RISKS}
    shards = _shards(state)
    min_insync = cache(state.min_insync_replicas)

    def add(item: PartitionView) -> None:
        for risk in restart_risks(item, shards, lambda: min_insync(item.topic)):
            if len(affected[risk]) < int(limit):
                affected[risk].append(f"{item.namespace}/{item.topic}/{item.partition}")

    group = operations.controller_log.partition.group
    voters = tuple(group.configuration.voters) if group else (state.node_id,)
    down = tuple(node for node in voters if not state.gossip.alive(node))
    quorum = PartitionView(*CONTROLLER_PARTITION, state.controller_id, voters, 0, internal=True, lagging=down)
    add(quorum)
    await listings.visit(state.partitions(), add)
    return {"risks": affected}


@routes.add("GET", "/v1/broker/post_restart_probe")
async def post_restart_probe(state: ClusterView, listings: Listings) -> object:
    """Report the percentage of this host's replicas that are in sync, rounded down."""
    in_sync: list[bool] = []
    shards = _shards(state)

    def add(item: PartitionView) -> None:
        if not item.disabled:
            in_sync.extend(is_in_sync(item, node) for node in item.replicas if node in shards)

    await listings.visit(state.partitions(), add)
    percent = 100 * sum(in_sync) // len(in_sync) if in_sync else 100
    return {"load_reclaimed_pc": percent if state.ready() else 0}
