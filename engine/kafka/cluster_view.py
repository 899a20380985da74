"""The cluster as one client sees it: broker addresses for the client's listener, partitions with their leaders."""

from collections.abc import Iterable
from typing import TYPE_CHECKING, NamedTuple

from engine.controller.leaders import NO_LEADER
from engine.controller.standing import Standing
from engine.wire.error_codes import ErrorCode

if TYPE_CHECKING:
    from engine.controller.runtime import Controller
    from engine.controller.tables.topics import PartitionMetadata, TopicMetadata
    from engine.kafka.context import Services


class BrokerAddress(NamedTuple):
    """A broker and its advertised address on the client's listener."""

    node_id: int
    host: str
    port: int
    rack: str | None


def brokers_of(services: Services, listener: str) -> list[BrokerAddress]:
    """Return all brokers that have the listener, ordered by node id. This broker is listed with its current address.

    Listeners that this broker advertises at the same address stand in for each other on brokers that have only one.
    """
    controller: Controller = services.controller
    own = services.advertised.get(listener)
    aliases = [
        name
        for name, each in services.advertised.items()
        if own and (each.host, each.port) == (own.host, own.port)
    ]
    addresses = []
    for node_id, broker in sorted(controller.brokers.items()):
        endpoint = (own if node_id == services.node_id else None) or next(
            filter(None, map(broker.endpoint, (listener, *aliases))), None
        )
        if endpoint is not None:
            addresses.append(BrokerAddress(node_id, endpoint.host, endpoint.port, broker.rack))
    return addresses


def live_brokers(services: Services, listener: str) -> list[BrokerAddress]:
    """Return the live brokers that have the listener. Kafka also omits fenced brokers, since clients connect
    to any listed one.

    A broker that cannot reach a majority or the controller leader is probably isolated itself, so it lists
    all brokers.
    """
    all_brokers = brokers_of(services, listener)
    if services.controller.standing is Standing.ISOLATED:
        return all_brokers
    live = [broker for broker in all_brokers if services.controller.is_running(broker.node_id)]
    return live if 2 * len(live) > len(all_brokers) else all_brokers


def controller_of(services: Services) -> int:
    """Return the controller id for clients: the controller leader if it is alive, otherwise this broker.

    Every broker forwards controller requests, and waits if there is no leader.
    """
    leader = services.controller.controller_id
    return leader if leader >= 0 and services.controller.is_running(leader) else services.node_id


def alive_nodes(controller: Controller) -> frozenset[int]:
    """Return the brokers that may be reported as leaders and in-sync replicas.

    An isolated broker includes all brokers, and so reports the last known leaders: clients may still reach them.
    """
    if controller.standing is Standing.ISOLATED:
        return frozenset(controller.brokers)
    return frozenset(filter(controller.is_running, controller.brokers))


def partition_entries(
    controller: Controller,
    topic: TopicMetadata,
    reachable: frozenset[int],
    partitions: Iterable[PartitionMetadata] | None = None,
    alive: frozenset[int] | None = None,
) -> list[dict[str, object]]:
    """Partitions of `topic` (all, or those given) with the fields that Metadata and DescribeTopicPartitions share.

    Errors: LEADER_NOT_AVAILABLE with leader -1 while the leader does not serve the partition yet, LISTENER_NOT_FOUND if the
    leader has no address on the client's listener (`reachable`: node ids that have one), REPLICA_NOT_AVAILABLE if the partition is
    disabled. `alive` defaults to `alive_nodes`.

    For a new partition without a known leader the preferred leader is returned, which is elected first. A client that connects
    too early gets NOT_LEADER_OR_FOLLOWER and retries, which not every client does after LEADER_NOT_AVAILABLE.
    That broker ends the assumption if it still does not lead after `announcer.EXPECTED_LEADER_S`.
    """
    entries: list[dict[str, object]] = []
    if alive is None:
        alive = alive_nodes(controller)
    for partition in topic.partitions if partitions is None else partitions:
        leadership = controller.leader_of(partition)
        code, leader, epoch = ErrorCode.NONE, leadership.node_id, max(leadership.term, partition.leader_epoch)
        if leader < 0 and controller.leaders.get(partition.log_id) is NO_LEADER and not partition.disabled:
            leader, epoch = _expected_leader(controller, partition), -1
        if leader not in alive:
            code, leader = ErrorCode.LEADER_NOT_AVAILABLE, -1
        elif leader not in reachable:
            code, leader = ErrorCode.LISTENER_NOT_FOUND, -1
        if partition.disabled:
            code = ErrorCode.REPLICA_NOT_AVAILABLE
        replicas = partition.holders
        entries.append(
            {
                "error_code": code,
                "partition_index": partition.index,
                "leader_id": leader,
                "leader_epoch": epoch,
                "replica_nodes": replicas,
                "isr_nodes": [node for node in replicas if node in alive and node in leadership.in_sync],
                "offline_replicas": [node for node in replicas if node not in alive],
            }
        )
    return entries


def _expected_leader(controller: Controller, partition: PartitionMetadata) -> int:
    """Return the preferred leader, or -1 if that is this broker, which knows that it does not lead yet."""
    return -1 if partition.leader == controller.node_id else partition.leader
