"""Which replicas are missing, and which of those will not return. All planners decide by this.

A partition with a missing replica is degraded, and none of its intact replicas is moved. A missing replica is replaced
only if its broker is lost or being decommissioned, so a broker that restarts keeps its replicas.
"""

from collections.abc import Collection, Set

from engine.controller.tables.brokers import Brokers
from engine.controller.tables.topics import PartitionMetadata

Refilling = Set[tuple[int, int]]
"""The (node id, log id) of replicas on live brokers that lost their log and have not caught up yet."""


def missing_replicas(partition: PartitionMetadata, alive: Collection[int], refilling: Refilling) -> list[int]:
    """Return the brokers whose replica of the partition is down or being refilled."""
    return [node for node in partition.replicas if node not in alive or (node, partition.log_id) in refilling]


def replaced_brokers(brokers: Brokers, alive: Collection[int]) -> set[int]:
    """Return the dead shards of hosts that have joined again as new brokers, as after a disk replacement.

    The successor has the same machine name and RPC address. An address alone can pass to another host during a restart.
    """
    live = {(each.host, each.rpc): each.node_id for each in brokers.of(alive)}
    down = [each for each in brokers.by_id.values() if each.node_id not in alive]
    hosts = {
        each.host_key for each in down if each.rpc and live.get((each.host, each.rpc), -1) > each.node_id
    }
    return {each.node_id for each in down if each.host_key in hosts}
