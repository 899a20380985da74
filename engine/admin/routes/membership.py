"""Decommissioning and maintenance mode."""

from uuid import UUID

from starlette.requests import Request

from engine.admin.errors import ApiError
from engine.admin.routes.brokers import broker_id, find_broker, local_shards, maintenance_status
from engine.admin.routes.partition_moves import cancellations_json, move_json
from engine.admin.routing import Routes
from engine.admin.services.operations import ClusterOperations, DecommissionView, MoveView
from engine.admin.services.state import ClusterView
from engine.controller.members.gossip import DrainReport

routes = Routes()


def _move_json(move: MoveView, node_id: int) -> dict[str, object]:
    target = next((node for node in move.current if node not in move.previous), node_id)
    return {**move_json(move), "moving_to": {"node_id": target, "core": 0}}


@routes.add("GET", "/v1/brokers/{node_id}/decommission")
async def decommission_status(request: Request, operations: ClusterOperations) -> object:
    """Report the progress of a broker's decommission."""
    node_id = broker_id(request)
    return _status_json(operations.decommission(node_id), node_id)


def _status_json(status: DecommissionView, node_id: int = -1) -> dict[str, object]:
    return {
        "finished": status.finished,
        "replicas_left": status.replicas_left,
        "allocation_failures": status.failures,
        "disabled_partitions": status.disabled,
        "partitions": [_move_json(move, node_id) for move in status.moves],
    }


@routes.add("PUT", "/v1/brokers/{node_id}/decommission", dry_run=True)
async def decommission(request: Request, operations: ClusterOperations) -> None:
    """Move all replicas off a broker and remove it from the cluster."""
    await operations.set_decommission(broker_id(request), enabled=True)


@routes.add("PUT", "/v1/brokers/{node_id}/recommission", dry_run=True)
async def recommission(request: Request, operations: ClusterOperations) -> None:
    """Cancel a broker's decommission."""
    await operations.set_decommission(broker_id(request), enabled=False)


def _host_id(request: Request) -> UUID:
    raw = request.path_params["host_id"]
    try:
        return UUID(raw)
    except ValueError:
        raise ApiError(400, f"host id must be a UUID, not '{raw[:50]}'") from None


@routes.add("GET", "/v1/hosts/{host_id}/decommission")
async def host_decommission_status(request: Request, operations: ClusterOperations) -> object:
    """Report the progress of a host's decommission; 404 once the host is removed."""
    return _status_json(operations.host_decommission(_host_id(request)))


@routes.add("PUT", "/v1/hosts/{host_id}/decommission", dry_run=True)
async def decommission_host(request: Request, operations: ClusterOperations) -> None:
    """Decommission all shards of a host, or none."""
    await operations.set_host_decommission(_host_id(request), enabled=True)


@routes.add("PUT", "/v1/hosts/{host_id}/recommission", dry_run=True)
async def recommission_host(request: Request, operations: ClusterOperations) -> None:
    """Cancel the decommission of a host's remaining shards."""
    await operations.set_host_decommission(_host_id(request), enabled=False)


@routes.add("DELETE", "/v1/brokers/{node_id}/maintenance", dry_run=True)
@routes.add("PUT", "/v1/brokers/{node_id}/maintenance", dry_run=True)
async def set_maintenance(request: Request, operations: ClusterOperations) -> None:
    """Enable (PUT) or disable (DELETE) maintenance mode on a broker's host."""
    await operations.set_maintenance(broker_id(request), enabled=request.method == "PUT")


@routes.add("POST", "/v1/brokers/{node_id}/cancel_partition_moves")
async def cancel_moves(request: Request, state: ClusterView, operations: ClusterOperations) -> object:
    """Cancel the partition moves that involve a broker."""
    node_id = find_broker(state, broker_id(request)).node_id
    moves = [move for move in operations.moves() if node_id in (*move.previous, *move.current)]
    return cancellations_json(await operations.cancel_moves(moves))


@routes.add("GET", "/v1/maintenance")
async def own_maintenance(state: ClusterView) -> object:
    """Report this host's maintenance status."""
    shards = local_shards(state)
    live = [each.drain for each in shards if each.alive]
    total = DrainReport(
        draining=any(each.drain.draining for each in shards),
        finished=all(each.drain.draining for each in shards) and all(each.finished for each in live),
        errors=any(each.errors for each in live),
        partitions=sum(each.partitions for each in live),
        eligible=sum(each.eligible for each in live),
        transferring=sum(each.transferring for each in live),
        failed=sum(each.failed for each in live),
    )
    return maintenance_status(total)


@routes.add("DELETE", "/v1/maintenance")
@routes.add("PUT", "/v1/maintenance")
async def set_own_maintenance(request: Request, state: ClusterView, operations: ClusterOperations) -> None:
    """Enable (PUT) or disable (DELETE) maintenance mode on this host."""
    await operations.set_maintenance(state.node_id, enabled=request.method == "PUT")
