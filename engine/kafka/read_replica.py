"""The preferred read replica of a consumer: an in-sync one in its own rack (KIP-392)."""

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from engine.kafka.context import Services
    from engine.partition.partition import Partition

LEADER = -1
"""No preferred read replica: read from the leader."""


def preferred(services: Services, partition: Partition, rack_id: str, offset: int, listener: str) -> int:
    """Return the node id of the follower in `rack_id` that should serve `offset`, or `LEADER`.

    The follower must have all records below `offset`, be in sync, not be fenced, draining or in maintenance, and be
    reachable on `listener`. If several qualify, the topic's partitions are spread among them.
    """
    group = partition.group
    if group is None or rack_id == services.rack:
        return LEADER
    if not partition.log_start_offset <= offset <= partition.high_watermark:
        return LEADER
    controller = services.controller
    candidates = []
    for node in group.followers.in_sync():
        broker = controller.brokers.get(node)
        if (
            node != group.node
            and broker is not None
            and broker.rack == rack_id
            and not broker.maintenance
            and not broker.draining
            and broker.endpoint(listener) is not None
            and controller.alive(node)
            and not controller.freshness.is_peer_fenced(node)
            and group.followers.durable_offset_of(node) >= offset
        ):
            candidates.append(node)
    if not candidates:
        return LEADER
    return sorted(candidates)[partition.topic_partition.partition % len(candidates)]
