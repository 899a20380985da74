"""ElectLeaders 0-2: transfers leadership to the preferred replicas (KIP-183, KIP-460)."""

import asyncio
from collections.abc import Mapping
from typing import TYPE_CHECKING

from engine.kafka.context import RequestContext
from engine.kafka.dispatch import ColdApi
from engine.wire.api_keys import ApiKey
from engine.wire.error_codes import ErrorCode

if TYPE_CHECKING:
    from engine.controller.tables.topics import PartitionMetadata
    from engine.kafka.context import Services
    from engine.wire.request_types import ElectLeadersRequest

PREFERRED = 0
TIMEOUT_MS_MAX = 60_000
POLL_S = 0.02

Result = tuple[ErrorCode, str | None]


async def handle(request: ElectLeadersRequest, context: RequestContext) -> Mapping[str, object]:
    """Return one result per partition once the preferred replicas lead or the timeout expires."""
    services = context.services
    requested = _requested_partitions(request, services)
    timeout_s = min(max(request.timeout_ms, 1_000), TIMEOUT_MS_MAX) / 1000
    is_preferred = context.api_version < 1 or request.election_type == PREFERRED
    results = await asyncio.gather(
        *(
            _elect(services, topic, index, timeout_s, preferred=is_preferred)
            for topic, indexes in requested.items()
            for index in indexes
        )
    )
    topic_partitions = [(topic, index) for topic, indexes in requested.items() for index in indexes]
    by_partition = dict(zip(topic_partitions, results, strict=True))
    all_partitions = request.topic_partitions is None
    return {
        "throttle_time_ms": 0,
        "error_code": 0,
        "replica_election_results": [
            {
                "topic": topic,
                "partition_result": [
                    {
                        "partition_id": index,
                        "error_code": by_partition[topic, index][0],
                        "error_message": by_partition[topic, index][1],
                    }
                    for index in indexes
                    # As in Kafka, a request for all partitions omits those that needed no election.
                    if not (all_partitions and by_partition[topic, index][0] is ErrorCode.ELECTION_NOT_NEEDED)
                ],
            }
            for topic, indexes in requested.items()
        ],
    }


def _requested_partitions(request: ElectLeadersRequest, services: Services) -> dict[str, list[int]]:
    if request.topic_partitions is None:
        return {
            name: list(range(len(topic.partitions))) for name, topic in services.controller.topics.items()
        }
    requested: dict[str, list[int]] = {}
    for topic in request.topic_partitions:
        indexes = requested.setdefault(topic.topic, [])
        indexes.extend(index for index in dict.fromkeys(topic.partitions) if index not in indexes)
    return requested


async def _elect(services: Services, topic: str, index: int, timeout_s: float, *, preferred: bool) -> Result:
    metadata = services.controller.topics.get(topic)
    if metadata is None or not 0 <= index < len(metadata.partitions):
        return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, f"partition {topic[:300]}/{index} does not exist"
    partition = metadata.partitions[index]
    leader = services.controller.leader_of(partition)
    target = partition.replicas[0]
    if leader.node_id == target or (leader.node_id >= 0 and not preferred):
        return ErrorCode.ELECTION_NOT_NEEDED, "the partition already has the requested leader"
    if leader.node_id < 0:
        if preferred:
            return (
                ErrorCode.PREFERRED_LEADER_NOT_AVAILABLE,
                "a majority of the partition's replicas is unavailable",
            )
        return ErrorCode.ELIGIBLE_LEADERS_NOT_AVAILABLE, "no replica can be elected without losing records"
    if not services.controller.alive(target) or services.transfer_leadership is None:
        return ErrorCode.PREFERRED_LEADER_NOT_AVAILABLE, f"broker {target} is unavailable"
    reason = await services.transfer_leadership(partition.log_id, leader.node_id, target)
    if reason is not None:
        return ErrorCode.PREFERRED_LEADER_NOT_AVAILABLE, reason
    return await _wait_for_leader(services, partition, target, timeout_s)


async def _wait_for_leader(
    services: Services, partition: PartitionMetadata, target: int, timeout_s: float
) -> Result:
    deadline = services.loop.time() + timeout_s
    while services.loop.time() < deadline:
        if services.controller.leader_of(partition).node_id == target:
            return ErrorCode.NONE, None
        await asyncio.sleep(POLL_S)
    return ErrorCode.REQUEST_TIMED_OUT, f"broker {target} has not become the leader yet"


API = ColdApi(
    key=ApiKey.ELECT_LEADERS,
    versions=(0, 2),
    handle=handle,
    kips=(183, 460),
    deviations=("unclean elections are never held and return ELIGIBLE_LEADERS_NOT_AVAILABLE",),
)
