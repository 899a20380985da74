"""Partition moves, leadership transfers and the balancer."""

from collections.abc import Iterable

from msgspec import Struct
from starlette.requests import Request

from engine.admin.body import read_as, schema_error
from engine.admin.errors import ApiError
from engine.admin.listings import Listings
from engine.admin.query import is_number
from engine.admin.routes.partitions import find_partition, replicas_json
from engine.admin.routing import Routes
from engine.admin.services.operations import ClusterOperations, MoveResult, MoveView
from engine.admin.services.state import KAFKA_NAMESPACE, ClusterView

REPLICAS_MAX = 100
SAMPLE_MAX = 10
PARTITION = "/v1/partitions/{namespace}/{topic}/{partition}"

routes = Routes()


class Replica(Struct):
    """The broker of one replica."""

    node_id: int


def cancellations_json(results: Iterable[MoveResult]) -> list[dict[str, object]]:
    """Format the results of cancelling moves."""
    return [
        {
            "ns": result.namespace,
            "topic": result.topic,
            "partition": result.partition,
            "result": result.error or "success",
        }
        for result in results
    ]


def move_json(move: MoveView) -> dict[str, object]:
    """Format the progress of a move."""
    return {
        "ns": move.namespace,
        "topic": move.topic,
        "partition": move.partition,
        "partition_size": move.size_bytes,
        "bytes_moved": move.moved_bytes,
        "bytes_left_to_move": max(move.size_bytes - move.moved_bytes, 0),
        "reconfiguration_policy": "full_local_retention",
    }


@routes.add("POST", f"{PARTITION}/transfer_leadership", dry_run=True)
async def transfer_leadership(request: Request, state: ClusterView, operations: ClusterOperations) -> None:
    """Transfer a partition's leadership to the broker `target`, or to the best follower."""
    item = find_partition(state, request)
    target = request.query_params.get("target")
    if target is not None and not is_number(target):
        raise ApiError(400, f"target must be a broker id, not '{target[:50]}'")
    await operations.transfer(item, None if target is None else int(target))


@routes.add("POST", f"{PARTITION}/replicas", dry_run=True)
async def move_replicas(request: Request, state: ClusterView, operations: ClusterOperations) -> None:
    """Move a partition's replicas to the given brokers."""
    item = find_partition(state, request)
    if item.namespace != KAFKA_NAMESPACE:
        raise ApiError(400, "the controller's replicas follow cluster membership and cannot be moved")
    replicas = await read_as(request, list[Replica])
    if not 0 < len(replicas) <= REPLICAS_MAX:
        raise schema_error(f"expected 1 to {REPLICAS_MAX} replicas")
    await operations.move(item.topic, item.partition, [replica.node_id for replica in replicas])


@routes.add("POST", f"{PARTITION}/cancel_reconfiguration")
async def cancel_move(request: Request, state: ClusterView, operations: ClusterOperations) -> object:
    """Cancel a partition's move."""
    item = find_partition(state, request)
    moves = [
        each for each in operations.moves() if (each.topic, each.partition) == (item.topic, item.partition)
    ]
    if not moves:
        raise ApiError(400, f"{item.namespace}/{item.topic}/{item.partition} is not moving")
    return cancellations_json(await operations.cancel_moves(moves))


@routes.add("POST", "/v1/cluster/cancel_reconfigurations")
async def cancel_all_moves(operations: ClusterOperations) -> object:
    """Cancel all partition moves."""
    return cancellations_json(await operations.cancel_moves(operations.moves()))


@routes.add("GET", "/v1/partitions/reconfigurations")
async def list_moves(operations: ClusterOperations, listings: Listings) -> object:
    """List the partition moves in progress."""

    def moves() -> Iterable[MoveView]:
        yield from operations.moves()  # read only once the listing has its turn

    def row(move: MoveView) -> object:
        return {
            **move_json(move),
            "previous_replicas": replicas_json(move.previous),
            "current_replicas": replicas_json(move.current),
            "reconciliation_statuses": [],
        }

    return await listings.array(moves(), row)


@routes.add("POST", "/v1/partitions/rebalance")
async def rebalance(operations: ClusterOperations) -> None:
    """Start spreading replicas evenly across the brokers."""
    await operations.rebalance()


@routes.add("GET", "/v1/cluster/partition_balancer/status")
async def balancer_status(operations: ClusterOperations) -> object:
    """Report the status of the partition balancer."""
    balancer = operations.balancer()
    return {
        "status": balancer.status,
        "violations": {
            "unavailable_nodes": balancer.unavailable_nodes,
            "over_disk_limit_nodes": balancer.over_disk_limit_nodes,
        },
        "seconds_since_last_tick": balancer.seconds_since_last_tick,
        "current_reassignments_count": balancer.reassignments,
        "partitions_pending_force_recovery_count": len(balancer.pending_recovery),
        "partitions_pending_force_recovery_sample": balancer.pending_recovery[:SAMPLE_MAX],
        "blockers": [each._asdict() for each in balancer.blockers[:SAMPLE_MAX]],
    }
