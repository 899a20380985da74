"""Decisions for RegisterBroker, SetMaintenance, SetDecommission and RemoveBroker."""

from typing import TypedDict

from engine.controller.decisions.commands import RegisterBroker, RemoveBroker, SetDecommission, SetMaintenance
from engine.controller.decisions.decision import Decision
from engine.controller.decisions.racks import decommission_refusal, rack_change_refusal
from engine.controller.tables.brokers import (
    Broker,
    BrokerRegistered,
    BrokerRemoved,
    BrokerStateSet,
    NodeIdsUsed,
    count_hosts,
)
from engine.controller.tables.features import ClusterFounded, ClusterVersionSet
from engine.controller.tables.records import Record
from engine.controller.tables.state import ClusterState
from engine.controller.tables.versions import join_error, resumed_version
from engine.model.ids import NodeId
from engine.model.topic_name import follows_internal_factor


def decide_register(state: ClusterState, command: RegisterBroker) -> Decision:
    """Create the cluster if there is none, assign the broker's node id and record its addresses."""
    known = state.brokers.by_uuid(command.host_uuid)
    version = _version(state, command)
    error = join_error(version, command.versions)
    if error is not None:
        return _refused(error)
    node_id = command.node_id
    if known is not None:
        if node_id is not None and node_id != known.node_id:
            return _refused(
                f"node_id is configured as {node_id}, but this data directory belongs to node "
                f"{known.node_id}: set node_id to {known.node_id}, or start with an empty data directory"
            )
        if refusal := rack_change_refusal(state, known, command.rack):
            return _refused(refusal)
        node_id = known.node_id
    elif node_id is None:
        node_id = state.brokers.next_node_id
    elif NodeId(node_id) in state.brokers.by_id:
        return _refused(f"node_id {node_id} belongs to another broker of this cluster")
    elif node_id in state.brokers.removed:
        return _refused(decommissioned(node_id))
    broker = Broker(
        node_id=NodeId(node_id),
        host_uuid=command.host_uuid,
        host=command.host,
        rack=command.rack,
        endpoints=command.endpoints,
        rpc=command.rpc,
        place=command.place,
        versions=command.versions,
        draining=known is not None and known.draining,
        maintenance=known is not None and known.maintenance,
        **_age(state, known, command),
    )
    records: list[Record] = []
    cluster_uuid = state.features.cluster_uuid
    if cluster_uuid is None:
        cluster_uuid = command.cluster_uuid
        records.append(ClusterFounded(cluster_uuid=cluster_uuid))
        if command.founders:
            records.append(NodeIdsUsed(next_node_id=max(command.founders) + 1))
    if version != state.features.version:
        is_new_cluster = state.features.cluster_uuid is None
        original = version if is_new_cluster else state.features.original_version
        records.append(ClusterVersionSet(version=version, original=original))
    if known != broker:
        records.append(BrokerRegistered(broker=broker))
    return Decision(records=records, node_id=node_id, cluster_uuid=cluster_uuid, age=broker.age)


class _Age(TypedDict):
    age: int
    process: str


def _age(state: ClusterState, known: Broker | None, command: RegisterBroker) -> _Age:
    """Return the data directory's new age, which exceeds every earlier one unless this start is already
    recorded.

    A single-broker cluster has no second record to compare with, so it writes nothing on restart.
    """
    if known is None or command.age > known.age:
        if known is not None and known.age and len(state.brokers.by_id) == 1:
            return _Age(age=known.age, process=known.process)
        return _Age(age=command.age, process=command.process)
    if not command.age or command.process == known.process:
        return _Age(age=known.age, process=known.process)
    return _Age(age=known.age + 1, process=command.process)


def decommissioned(node_id: int) -> str:
    """Return the error message for a broker that starts with the node id of a removed broker."""
    return (
        f"broker {node_id} was decommissioned: its replicas were moved to other brokers and its node id is not reused. To "
        "let this host join as a new broker, start with an empty data_directory and without node_id, or with an unused one"
    )


def _version(state: ClusterState, command: RegisterBroker) -> int:
    """Return the cluster version after this broker joins. A sole broker activates the latest version that it
    supports.
    """
    active = resumed_version(state.features.version, command.versions)
    if state.features.cluster_uuid is None:
        return max(active, command.founding_version)
    alone = all(broker.host_uuid == command.host_uuid for broker in state.brokers.by_id.values())
    if not alone or state.config.values.get("features_auto_enable") is False:
        return active
    return max(active, min(command.versions.latest, command.founding_version))


def decide_maintenance(state: ClusterState, command: SetMaintenance) -> Decision:
    """Set maintenance mode, which is limited to one host at a time and rejected in a single-broker cluster."""
    broker = state.brokers.by_id.get(NodeId(command.node_id))
    if broker is None:
        return _unknown(command.node_id)
    if command.enabled and len(state.brokers.by_id) == 1:
        return _refused("Maintenance mode may not be used on a single node cluster")
    others = [
        other.node_id
        for other in state.brokers.by_id.values()
        if other.maintenance and other.host_key != broker.host_key
    ]
    if command.enabled and others:
        return _refused(
            f"broker {others[0]} is in maintenance mode: one broker at a time, with the other shards of its host; "
            f"run rpk cluster maintenance disable {others[0]} first"
        )
    if broker.maintenance == command.enabled:
        return Decision(records=[])
    return Decision(
        records=[
            BrokerStateSet(node_id=broker.node_id, draining=broker.draining, maintenance=command.enabled)
        ]
    )


def decide_decommission(state: ClusterState, command: SetDecommission) -> Decision:
    """Start or cancel a decommission. Idempotent.

    Rejects the last remaining broker, and a broker without which a topic would have more replicas than hosts.
    """
    broker = state.brokers.by_id.get(NodeId(command.node_id))
    if broker is None:
        return _unknown(command.node_id)
    staying = [broker for broker in state.brokers.by_id.values() if not broker.draining]
    if command.enabled and staying == [broker]:
        return _refused(f"broker {broker.node_id} is the last one that is not being decommissioned")
    if broker.draining == command.enabled:
        return Decision(records=[])
    if command.enabled and (
        refusal := _host_shortage(state, broker, staying) or decommission_refusal(state, broker)
    ):
        return _refused(refusal)
    records: list[Record] = [
        BrokerStateSet(node_id=broker.node_id, draining=command.enabled, maintenance=broker.maintenance)
    ]
    return Decision(records=records)


def _host_shortage(state: ClusterState, broker: Broker, staying: list[Broker]) -> str | None:
    hosts = count_hosts(other for other in staying if other is not broker)
    # A host's last shard may be empty, and still be the only destination for the replicas of the other shards.
    is_last_shard = hosts < count_hosts(staying)
    unit = "host" if state.brokers.sharded else "broker"
    for topic in state.topics.by_name.values():
        for partition in topic.partitions:
            if len(partition.replicas) > hosts and (is_last_shard or broker.node_id in partition.holders):
                lower = f"rpk topic alter-config {topic.name} --set replication.factor={hosts}"
                if follows_internal_factor(topic.name):
                    lower = f"rpk cluster config set internal_topic_replication_factor {hosts}, then {lower}"
                return (
                    f"broker {broker.node_id} cannot leave: topic {topic.name} has {len(partition.replicas)} replicas, "
                    f"and {hosts} {unit}(s) would be left; add a {unit} first, or give the topic fewer replicas: {lower}"
                )
    return None


def decide_remove_broker(state: ClusterState, command: RemoveBroker) -> Decision:
    """Remove a broker, provided that it is being decommissioned and has no replicas left."""
    broker = state.brokers.by_id.get(NodeId(command.node_id))
    if broker is None:
        return _unknown(command.node_id)
    if not broker.draining:
        return _refused(f"broker {broker.node_id} is not being decommissioned")
    if state.topics.held_by(broker.node_id):
        return _refused(f"broker {broker.node_id} still holds replicas")
    return Decision(records=[BrokerRemoved(node_id=broker.node_id)])


def _refused(reason: str) -> Decision:
    return Decision(records=[], refusal=reason)


def _unknown(node_id: int) -> Decision:
    return Decision(records=[], refusal=f"broker with id {node_id} not found", unknown=True)
