"""AlterPartitionReassignments 0-1: starts or cancels partition reassignments (KIP-455, KIP-860)."""

from collections.abc import Mapping
from typing import TYPE_CHECKING

from engine.controller.decisions.commands import ReplicaMove
from engine.controller.errors import ControllerError
from engine.kafka.context import RequestContext
from engine.kafka.dispatch import ColdApi
from engine.wire.api_keys import ApiKey
from engine.wire.error_codes import ErrorCode

if TYPE_CHECKING:
    from engine.controller.runtime import Controller
    from engine.wire.request_types import AlterPartitionReassignmentsRequest


async def handle(
    request: AlterPartitionReassignmentsRequest, context: RequestContext
) -> Mapping[str, object]:
    """Return one result per partition once the reassignments have started."""
    controller: Controller = context.services.controller
    keep_replication_factor = context.api_version >= 1 and not request.allow_replication_factor_change
    reassignments: list[ReplicaMove] = []
    refused: dict[tuple[str, int], tuple[ErrorCode, str]] = {}
    for topic in request.topics:
        for requested in topic.partitions:
            replicas = None if requested.replicas is None else tuple(requested.replicas)
            if (
                keep_replication_factor
                and replicas is not None
                and _replication_factor(controller, topic.name, requested.partition_index)
                not in (None, len(replicas))
            ):
                refused[topic.name, requested.partition_index] = (
                    ErrorCode.INVALID_REPLICATION_FACTOR,
                    "this request does not allow changing the replication factor",
                )
                continue
            reassignments.append(
                ReplicaMove(topic=topic.name, partition=requested.partition_index, replicas=replicas)
            )
    top_level_error: tuple[ErrorCode, str | None] = (ErrorCode.NONE, None)
    try:
        outcomes = await controller.move_replicas(reassignments, timeout_ms=request.timeout_ms)
    except ControllerError as error:
        top_level_error, outcomes = (error.code, str(error)), []
    # The Java client expects a result for each partition, even with a top-level error.
    results = {(move.topic, move.partition): top_level_error for move in reassignments}
    results |= {(outcome.topic, outcome.partition): (outcome.error, outcome.message) for outcome in outcomes}
    results |= refused
    return {
        "throttle_time_ms": 0,
        "error_code": top_level_error[0],
        "error_message": top_level_error[1],
        "responses": [
            {
                "name": topic.name,
                "partitions": [
                    {
                        "partition_index": requested.partition_index,
                        "error_code": results[topic.name, requested.partition_index][0],
                        "error_message": results[topic.name, requested.partition_index][1],
                    }
                    for requested in topic.partitions
                ],
            }
            for topic in request.topics
        ],
    }


def _replication_factor(controller: Controller, topic: str, index: int) -> int | None:
    metadata = controller.topics.get(topic)
    if metadata is None or not 0 <= index < len(metadata.partitions):
        return None  # the controller reports the unknown partition
    return len(metadata.partitions[index].replicas)


API = ColdApi(key=ApiKey.ALTER_PARTITION_REASSIGNMENTS, versions=(0, 1), handle=handle, kips=(455, 860))
