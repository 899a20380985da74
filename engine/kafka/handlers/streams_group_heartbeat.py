"""StreamsGroupHeartbeat 0-1: threads of Kafka Streams applications join, stay in and leave groups whose tasks the broker assigns (KIP-1071)."""

from collections.abc import Collection, Mapping
from typing import TYPE_CHECKING

from engine.coordinator.groups.errors import GroupRecordError
from engine.coordinator.groups.streams.messages import StreamsHeartbeat
from engine.coordinator.groups.streams.records import task_lists, tasks_of, topology_of
from engine.coordinator.groups.streams.tasks import Role, Task
from engine.kafka.context import RequestContext
from engine.kafka.dispatch import ColdApi
from engine.security.acls import Operation, Resource
from engine.wire.api_keys import ApiKey
from engine.wire.error_codes import ErrorCode

if TYPE_CHECKING:
    from engine.model.ids import TopicPartition
    from engine.wire.request_types import StreamsGroupHeartbeatRequest

RECOVERY_LAG = 10_000
"""The lag in records up to which clients consider a task's state caught up."""
OFFSETS_INTERVAL_MS = 60_000
_NO_ASSIGNMENT = dict.fromkeys(("active_tasks", "standby_tasks", "warmup_tasks"))


async def handle(request: StreamsGroupHeartbeatRequest, context: RequestContext) -> Mapping[str, object]:
    """Process the heartbeat, and respond once the resulting state is stored."""
    topology = request.topology
    if topology is not None and any(part.source_topic_regex for part in topology.subtopologies):
        message = "sources that are regular expressions are not supported"
        return {"error_code": ErrorCode.STREAMS_INVALID_TOPOLOGY, "error_message": message}
    try:
        parsed_topology = None if topology is None else topology_of(topology)
    except GroupRecordError as bad:
        return {"error_code": ErrorCode.STREAMS_INVALID_TOPOLOGY, "error_message": str(bad)}
    permissions = context.permissions

    def may_create(topic: str) -> bool:
        return permissions.may(Operation.CREATE, Resource.CLUSTER, "kafka-cluster") or permissions.may(
            Operation.CREATE, Resource.TOPIC, topic
        )

    endpoint = request.user_endpoint
    response = await context.services.coordinator.streams_heartbeat(
        StreamsHeartbeat(
            group_id=request.group_id,
            member_id=request.member_id,
            member_epoch=request.member_epoch,
            instance_id=request.instance_id,
            client_id=context.client_id or "",
            client_host=f"/{context.session.host}",
            rack_id=request.rack_id,
            rebalance_timeout_ms=request.rebalance_timeout_ms,
            topology=parsed_topology,
            process_id=request.process_id,
            endpoint=None if endpoint is None else (endpoint.host, endpoint.port),
            tags=None
            if request.client_tags is None
            else tuple((tag.key, tag.value) for tag in request.client_tags),
            owned=None if request.active_tasks is None else tasks_of(request),
            offsets=None
            if request.task_offsets is None
            else {
                Task(Role.ACTIVE, task.subtopology_id, task.partition): task.offset
                for task in request.task_offsets
            },
            endpoints_epoch=request.endpoint_information_epoch,
            wants_shutdown=request.shutdown_application,
            may_create=may_create,
        )
    )
    common_fields = {
        "error_code": response.error,
        "error_message": response.message,
        "member_id": response.member_id,
        "member_epoch": response.member_epoch,
        "acceptable_recovery_lag_legacy": RECOVERY_LAG,
    }
    if response.error is not ErrorCode.NONE or response.member_epoch < 0:
        return {**common_fields, "status": (), **_NO_ASSIGNMENT, "partitions_by_user_endpoint": None}
    return {
        **common_fields,
        "heartbeat_interval_ms": response.interval_ms,
        "acceptable_recovery_lag": RECOVERY_LAG,
        "task_offset_interval_ms": OFFSETS_INTERVAL_MS,
        "status": [{"status_code": status, "status_detail": detail} for status, detail in response.statuses],
        **(_NO_ASSIGNMENT if response.assignment is None else task_lists(response.assignment)),
        "endpoint_information_epoch": response.endpoints_epoch,
        "partitions_by_user_endpoint": None
        if response.endpoints is None
        else [
            {
                "user_endpoint": {"host": host, "port": port},
                "active_partitions": _by_topic(active),
                "standby_partitions": _by_topic(standby),
            }
            for (host, port), (active, standby) in response.endpoints.items()
        ],
    }


def _by_topic(partitions: Collection[TopicPartition]) -> list[dict[str, object]]:
    grouped: dict[str, list[int]] = {}
    for topic, number in sorted(partitions):
        grouped.setdefault(topic, []).append(number)
    return [{"topic": topic, "partitions": numbers} for topic, numbers in grouped.items()]


API = ColdApi(
    key=ApiKey.STREAMS_GROUP_HEARTBEAT,
    versions=(0, 1),
    handle=handle,
    kips=(1071,),
    deviations=("there are no warm-up tasks, so task_end_offsets is ignored",),
)
