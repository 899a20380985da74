"""Admin API routes for partitions, their replicas and their leaders."""

from typing import TYPE_CHECKING

from rpk.client.admin_api.area import Area, path

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from rpk.client.admin import Json
    from rpk.client.admin_api.responses import (
        Move,
        PartitionKey,
        Replica,
    )


class Partitions(Area):
    """Placement, reassignment, leadership and recovery."""

    def all(self, *, disabled_only: bool = False, address: str | None = None) -> list[dict[str, Json]]:
        """List every partition, including those of internal topics."""
        query = {"disabled": "true"} if disabled_only else {}
        return self._get("cluster/partitions", address=address, with_internal="true", **query) or []

    def of_topic(self, namespace: str, topic: str, *, disabled_only: bool = False) -> list[dict[str, Json]]:
        """List the partitions of a topic."""
        query = {"disabled": "true"} if disabled_only else {}
        return self._get("cluster/partitions", namespace, topic, **query) or []

    def describe(self, partition_key: PartitionKey) -> Json:
        """Return a broker's view of one partition."""
        return self._get("partitions", *partition_key)

    def replicas(self, partition_key: PartitionKey) -> list[Replica]:
        """List a partition's replicas. During a move, these are the target replicas."""
        return [
            {"node_id": each["node_id"], "core": each["core"]}
            for each in self.describe(partition_key)["replicas"]
        ]

    def set_disabled(self, namespace: str, topic: str, partition: int | None, *, disabled: bool) -> None:
        """Disable or enable one partition, or all of a topic."""
        self._client.post(path("cluster/partitions", namespace, topic, partition), {"disabled": disabled})

    def move(self, partition_key: PartitionKey, nodes: Iterable[int]) -> None:
        """Start to move a partition's replicas to these brokers."""
        self._client.post(
            path("partitions", *partition_key, "replicas"), [{"node_id": node, "core": 0} for node in nodes]
        )

    def moves(self, address: str | None = None) -> list[Move]:
        """List the moves in progress."""
        return self._get("partitions/reconfigurations", address=address) or []

    def cancel_moves(self, node_id: int | None) -> list[Json]:
        """Cancel the moves to and from one broker, or all moves. Return the result for each partition."""
        if node_id is None:
            return self._client.post(path("cluster/cancel_reconfigurations")) or []
        return self._client.post(path("brokers", node_id, "cancel_partition_moves")) or []

    def transfer_leadership(self, partition_key: PartitionKey, target: int | None) -> None:
        """Transfer leadership to a replica; without `target` the cluster chooses one."""
        query = {} if target is None else {"target": target}
        self._client.post(path("partitions", *partition_key, "transfer_leadership"), None, **query)

    def rebalance(self) -> None:
        """Trigger the partition balancer."""
        self._client.post(path("partitions/rebalance"))

    def balancer_status(self) -> Json:
        return self._get("cluster/partition_balancer/status")

    def majority_lost(self, dead_nodes: Iterable[int]) -> list[Json]:
        """List the partitions that have no majority without these brokers."""
        return self._get("partitions/majority_lost", dead_nodes=",".join(map(str, dead_nodes))) or []

    def force_recover(self, dead_nodes: Sequence[int], partitions: Sequence[Json]) -> None:
        """Recover partitions, as `majority_lost` returned them, from their surviving replicas."""
        body = {"dead_nodes": dead_nodes, "partitions_to_force_recover": partitions}
        self._client.post(path("partitions/force_recover_from_nodes"), body)
