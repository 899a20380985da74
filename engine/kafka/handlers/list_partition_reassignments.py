"""ListPartitionReassignments 0: partition moves in progress (KIP-455)."""

from collections.abc import Mapping
from typing import TYPE_CHECKING

from engine.kafka.context import RequestContext
from engine.kafka.dispatch import ColdApi
from engine.kafka.large_messages import ResponsePacer
from engine.wire.api_keys import ApiKey

if TYPE_CHECKING:
    from engine.controller.runtime import Controller
    from engine.wire.request_types import ListPartitionReassignmentsRequest


async def handle(request: ListPartitionReassignmentsRequest, context: RequestContext) -> Mapping[str, object]:
    """List the reassignments of the requested partitions, or of all if the topic list is null."""
    controller: Controller = context.services.controller
    requested: dict[str, set[int]] | None = None
    if request.topics is not None:
        requested = {}
        for topic in request.topics:
            requested.setdefault(topic.name, set()).update(topic.partition_indexes)
    topics: list[Mapping[str, object]] = []
    pacer = ResponsePacer(context)
    for metadata in list(controller.topics.values()):
        name = metadata.name
        if requested is not None and name not in requested:
            continue
        reassignments = [
            {
                "partition_index": partition.index,
                "replicas": partition.holders,
                "adding_replicas": [node for node in partition.replicas if node not in partition.previous],
                "removing_replicas": [node for node in partition.previous if node not in partition.replicas],
            }
            for partition in metadata.partitions
            if partition.previous and (requested is None or partition.index in requested[name])
        ]
        if reassignments:
            topics.append({"name": name, "partitions": reassignments})
            await pacer.spend(len(reassignments))
    return {"throttle_time_ms": 0, "error_code": 0, "error_message": None, "topics": topics}


API = ColdApi(
    key=ApiKey.LIST_PARTITION_REASSIGNMENTS,
    versions=(0, 0),
    handle=handle,
    kips=(455,),
    deviations=("timeout_ms is ignored: the broker responds from its own metadata",),
)
