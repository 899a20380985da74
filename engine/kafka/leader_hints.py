"""The current leader in NOT_LEADER_OR_FOLLOWER responses, which saves clients a metadata request (KIP-951)."""

from collections.abc import Iterable
from typing import TYPE_CHECKING

from engine.kafka.cluster_view import brokers_of
from engine.wire.error_codes import ErrorCode

if TYPE_CHECKING:
    from engine.kafka.context import Services
    from engine.wire.primitives import NodeEndpoint

HINTED_ERRORS = frozenset({ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.FENCED_LEADER_EPOCH})


def leader_of(services: Services, topic: str, index: int) -> tuple[int, int]:
    """Return (node id, leader epoch) if another live broker leads the partition, otherwise (-1, -1)."""
    controller = services.controller
    metadata = controller.topics.get(topic)
    if metadata is None or not 0 <= index < len(metadata.partitions):
        return -1, -1
    leader = controller.leader_of(metadata.partitions[index])
    if leader.node_id in {-1, services.node_id} or not controller.is_running(leader.node_id):
        return -1, -1
    return leader.node_id, leader.term


def endpoints(services: Services, listener: str, node_ids: Iterable[int]) -> list[NodeEndpoint]:
    requested = set(node_ids)
    return [
        (broker.node_id, broker.host, broker.port, broker.rack)
        for broker in brokers_of(services, listener)
        if broker.node_id in requested
    ]
