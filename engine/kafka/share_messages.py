"""Shared request parsing and response building for ShareFetch and ShareAcknowledge."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import TYPE_CHECKING

from engine.coordinator.share.delivery import AcknowledgementBatch
from engine.coordinator.share.messages import TopicIdPartition
from engine.kafka import leader_hints
from engine.kafka.dispatch import CloseConnection
from engine.model.ids import NO_TOPIC_ID
from engine.security.acls import Operation, Resource
from engine.wire.error_codes import ErrorCode

if TYPE_CHECKING:
    from engine.coordinator.share.leader import ShareLeader
    from engine.coordinator.share.messages import SharePartitionResponse, ShareResponse
    from engine.kafka.connection import KafkaConnection
    from engine.kafka.context import RequestContext
    from engine.wire.request_types import ShareAcknowledgeRequest, ShareFetchRequest

Topic = Mapping[str, object]


def refusal(
    request: ShareFetchRequest | ShareAcknowledgeRequest, context: RequestContext
) -> dict[str, object] | None:
    """Return the error response if the request is unsupported or lacks required ids, or None."""
    if not context.services.share_groups:
        return {"error_code": ErrorCode.UNSUPPORTED_VERSION}
    if not request.group_id or not request.member_id:
        return {
            "error_code": ErrorCode.INVALID_REQUEST,
            "error_message": "the group id or member id is missing",
        }
    return None


def leader_of(context: RequestContext) -> tuple[ShareLeader, KafkaConnection]:
    """Return the share leader and the client's connection. Raises `CloseConnection` if the client has disconnected."""
    leader, connection = context.services.share_groups, context.connection
    if leader is None or connection is None or connection.closed:
        raise CloseConnection("the client disconnected")
    return leader, connection


def may_read(context: RequestContext) -> Callable[[str], bool]:
    """Return a function that checks the client's READ permission on a topic."""
    return lambda name: context.permissions.require(Operation.READ, Resource.TOPIC, name)


def parse_acknowledgements(
    topics: Iterable[ShareFetchRequest.Topics | ShareAcknowledgeRequest.Topics],
) -> dict[TopicIdPartition, Sequence[AcknowledgementBatch]]:
    """Return the request's acknowledgements by partition, omitting partitions that have none."""
    return {
        TopicIdPartition(topic.topic_id or NO_TOPIC_ID, partition.partition_index): [
            AcknowledgementBatch(batch.first_offset, batch.last_offset, batch.acknowledge_types)
            for batch in partition.acknowledgement_batches
        ]
        for topic in topics
        for partition in topic.partitions
        if partition.acknowledgement_batches
    }


def body(
    response: ShareResponse,
    context: RequestContext,
    partition: Callable[[SharePartitionResponse], dict[str, object]],
) -> dict[str, object]:
    """Build the response body. `partition` returns the API-specific fields of each partition."""
    services = context.services
    topics: dict[object, list[dict[str, object]]] = {}
    leaders: set[int] = set()
    for partition_id, result in response.topic_partitions.items():
        leader: dict[str, object] = {}
        if leader_hints.HINTED_ERRORS & {result.error, result.acknowledge_error}:
            name = services.partitions.topic_name(partition_id.topic_id)
            leader_id, leader_epoch = (
                leader_hints.leader_of(services, name, partition_id.partition)
                if name is not None
                else (-1, -1)
            )
            leader = {"current_leader": {"leader_id": leader_id, "leader_epoch": leader_epoch}}
            leaders.add(leader_id)
        topics.setdefault(partition_id.topic_id, []).append(
            {
                "partition_index": partition_id.partition,
                "error_code": result.error,
                **leader,
                **partition(result),
            }
        )
    nodes = leader_hints.endpoints(services, context.session.listener, leaders) if leaders else ()
    return {
        "throttle_time_ms": 0,
        "error_code": response.error,
        "acquisition_lock_timeout_ms": response.lock_ms,
        "responses": [
            {"topic_id": topic_id, "partitions": partitions} for topic_id, partitions in topics.items()
        ],
        "node_endpoints": [
            {"node_id": node_id, "host": host, "port": port, "rack": rack}
            for node_id, host, port, rack in nodes
        ],
    }
