"""StreamsGroupDescribe 0-1: the topology and members of streams groups, with current and target assignments
(KIP-1071).

Version 1 can request the graph of processors (KIP-1331). Apache Kafka stores it only through a plugin, and like
a Kafka without one, this broker reports that none is stored.
"""

from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING

from engine.coordinator.groups.streams.records import task_lists, topology_body
from engine.kafka import group_descriptions
from engine.kafka.context import RequestContext
from engine.kafka.dispatch import ColdApi
from engine.wire.api_keys import ApiKey

if TYPE_CHECKING:
    from engine.coordinator.groups.streams.messages import StreamsGroupDescription, StreamsMemberDescription
    from engine.coordinator.groups.streams.topology import Topology
    from engine.wire.request_types import StreamsGroupDescribeRequest

ASSIGNOR = "sticky"
DESCRIPTION_NOT_REQUESTED, DESCRIPTION_NOT_STORED = 0, 1


def _member(description: StreamsMemberDescription) -> dict[str, object]:
    member = description.member
    endpoint = member.endpoint
    return {
        "member_id": description.member_id,
        "member_epoch": description.current.epoch,
        "instance_id": member.instance_id,
        "rack_id": member.rack_id,
        "client_id": member.client_id,
        "client_host": member.client_host,
        "topology_epoch": member.topology_epoch,
        "process_id": member.process_id,
        "user_endpoint": None if endpoint is None else {"host": endpoint[0], "port": endpoint[1]},
        "client_tags": [{"key": key, "value": value} for key, value in member.tags],
        "assignment": task_lists(description.current.assigned),
        "target_assignment": task_lists(description.target),
    }


def _topology(topology: Topology | None) -> dict[str, object] | None:
    if topology is None:
        return None
    parts = [
        {name: value for name, value in part.items() if name != "copartition_groups"}
        for part in topology_body(topology)
    ]
    return {"epoch": topology.epoch, "subtopologies": parts}


def _topics(group: StreamsGroupDescription) -> Iterable[str]:
    return group.topology.topics() if group.topology is not None else ()


async def handle(request: StreamsGroupDescribeRequest, context: RequestContext) -> Mapping[str, object]:
    def details(group: StreamsGroupDescription) -> dict[str, object]:
        return {
            "assignment_epoch": group.target_epoch,
            "topology": _topology(group.topology),
            "members": [_member(member) for member in group.members],
            "topology_description_status": DESCRIPTION_NOT_STORED
            if request.include_topology_description
            else DESCRIPTION_NOT_REQUESTED,
            "assignor_name": ASSIGNOR,
        }

    describe = context.services.coordinator.describe_streams_group
    return await group_descriptions.describe_groups(request, context, describe, _topics, details)


API = ColdApi(key=ApiKey.STREAMS_GROUP_DESCRIBE, versions=(0, 1), handle=handle, kips=(1071,))
