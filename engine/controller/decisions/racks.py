"""The topic config `placement.racks`: which brokers may hold a topic's replicas."""

from collections.abc import Mapping

from engine.controller.tables.brokers import Broker, count_hosts
from engine.controller.tables.state import ClusterState
from engine.controller.tables.topics import TopicMetadata

PLACEMENT_RACKS = "placement.racks"


def allowed_racks(configs: Mapping[str, str]) -> frozenset[str]:
    """Return the racks to which the topic is restricted; empty means any broker, with or without a rack."""
    return frozenset(filter(None, map(str.strip, configs.get(PLACEMENT_RACKS, "").split(","))))


def misplaced_nodes(state: ClusterState, configs: Mapping[str, str]) -> set[int]:
    """Return the brokers that may not hold replicas of a topic with these configs."""
    racks = allowed_racks(configs)
    return (
        {broker.node_id for broker in state.brokers.by_id.values() if broker.rack not in racks}
        if racks
        else set()
    )


def move_warning(state: ClusterState, topic: TopicMetadata, configs: Mapping[str, str]) -> str | None:
    """Return a warning if the topic still has replicas outside the racks of its new `configs`."""
    outside = misplaced_nodes(state, configs)
    count = sum(
        not outside.isdisjoint((*partition.replicas, *partition.previous)) for partition in topic.partitions
    )
    if not count:
        return None
    return (
        f"{count} partition(s) still have replicas outside {PLACEMENT_RACKS} and move in the background: "
        "see rpk cluster partitions move-status"
    )


def empty_racks_warning(state: ClusterState, configs: Mapping[str, str]) -> str | None:
    """Return a warning if `configs` name racks without brokers, which is usually a typo."""
    empty = allowed_racks(configs) - {broker.rack for broker in state.brokers.by_id.values()}
    if not empty:
        return None
    return f"{PLACEMENT_RACKS} names racks that have no broker: {', '.join(sorted(empty))[:200]}"


def decommission_refusal(state: ClusterState, broker: Broker) -> str | None:
    """Return an error if removing the broker would leave too few hosts in a topic's racks."""
    if shortage := _shortage(state, broker, None):
        return f"broker {broker.node_id} cannot leave: {shortage}; add a broker there first, or allow another rack"
    return None


def rack_change_refusal(state: ClusterState, broker: Broker, rack: str | None) -> str | None:
    """Return an error if moving the broker to `rack` would violate a topic's `placement.racks`."""
    if rack == broker.rack:
        return None
    for topic, _ in state.topics.held_by(broker.node_id):
        racks = allowed_racks(topic.configs)
        if broker.rack in racks and rack not in racks:
            return (
                f"broker {broker.node_id} cannot leave rack {broker.rack}: it holds replicas of topic {topic.name}, "
                f"which has {describe(racks)}; start it with redpanda.rack set to {broker.rack}, then move the "
                "replicas or allow the new rack"
            )
    if not broker.draining and (shortage := _shortage(state, broker, rack)):
        return (
            f"broker {broker.node_id} cannot leave rack {broker.rack}: {shortage}; start it with redpanda.rack set "
            f"to {broker.rack}, then add a broker there or allow the new rack"
        )
    return None


def _shortage(state: ClusterState, broker: Broker, new_rack: str | None) -> str | None:
    """Describe a topic whose racks need the broker, even if the topic is still moving there and has no
    replica on it yet.
    """
    staying = [other for other in state.brokers.by_id.values() if not other.draining and other != broker]
    for topic in state.topics.by_name.values():
        racks = allowed_racks(topic.configs)
        if broker.rack not in racks or new_rack in racks:
            continue
        replicas = max(len(partition.replicas) for partition in topic.partitions)
        host_count = count_hosts(other for other in staying if other.rack in racks)
        if replicas > host_count:
            return f"topic {topic.name} has {replicas} replica(s), and {host_count} host(s) would be left in {describe(racks)}"
    return None


def describe(racks: frozenset[str]) -> str:
    """Format the config for error messages."""
    return f"{PLACEMENT_RACKS}={','.join(sorted(racks))[:200]}"
