"""What happened to one partition: its assignment, records and trims, and the faults that may excuse a loss."""

from collections.abc import Collection, Mapping
from typing import TYPE_CHECKING

from engine.controller.tables.topics import PartitionMetadata
from engine.partition.partition import Partition
from tests.simulation.cluster.cleanup import Cleanup
from tests.simulation.cluster.model import Entry, Model
from tests.simulation.cluster.producers import Producers
from tests.simulation.cluster.shard import Shard

if TYPE_CHECKING:
    from tests.simulation.cluster.world import World

TOPIC = "t"


class History:
    """The history of one log id. A recreated partition has a new one."""

    def __init__(self, world: World, metadata: PartitionMetadata) -> None:
        self._world = world
        self.index, self.log_id = metadata.index, metadata.log_id
        self.metadata = metadata
        self.first_replica_count = len(metadata.replicas)
        self.founders = frozenset(metadata.replicas)
        """The replicas that every assignment since the creation has had."""
        self.replica_sets: set[tuple[int, ...]] = set()
        """The replicas, and during a move every source and target since it began."""
        self.model = Model()
        self.producers = Producers(world, self)
        self.trims: list[tuple[int, int]] = []
        """The offset and term of each acknowledged trim."""
        self.requested_trim = 0
        self.cleanup = Cleanup(world.clock.wall_ms)
        self.highest_start = 0
        """The highest log start offset that any replica has had."""
        self.highest_leader_start = 0
        """The highest log start offset that a replica has had while it was the elected leader."""
        self.was_compacted = self.was_caching = False
        self.lost_logs: set[int] = set()
        """Nodes that lost files of this log and are not refilled yet."""
        self.lost_caches: set[int] = set()
        """Nodes that lost write-cached records and have not caught up yet."""
        self.lost_while_running: dict[int, object] = {}
        """Nodes whose open log lost its files, with that log."""
        self.failed_snapshots: set[int] = set()
        """Nodes that could not write a producer snapshot since their last start."""
        self.sequences_lost_below = 0
        """Such a node crashed after it had deleted the batches below this offset, so it forgot their sequences."""
        self.lost_page_cache = False
        self.is_lossy = False
        """Whether any record may be lost: the only replica lost files, or an operator gave up a majority."""
        self.dropped_on: dict[int, list[Entry]] = {}
        """Dropped entries that a stopped voter must turn out to have lost."""
        self.backed_up: dict[int, dict[int, list[Entry]]] = {}
        """The model's logs at the time of each node's backup."""
        self.has_ended = False

    def __str__(self) -> str:
        return f"{TOPIC}/{self.index} (log {self.log_id})"

    def update(self, metadata: PartitionMetadata, configs: Mapping[str, str]) -> None:
        if metadata != self.metadata or not self.replica_sets:
            self._world.trace(f"{self} has replicas {metadata.replicas}, previous {metadata.previous}")
        if not metadata.previous:
            self._world.counts["moved"] += bool(self.metadata.previous)
            self.replica_sets.clear()
        self.metadata = metadata
        self.founders &= set(metadata.holders)
        self.replica_sets |= {metadata.replicas, metadata.previous, metadata.forced} - {()}
        self.is_lossy |= any((node,) in self.replica_sets for node in self.lost_while_running)
        self.cleanup.configure(configs)
        policy = configs.get("cleanup.policy", "delete")
        self.was_compacted |= "compact" in policy
        self.was_caching |= configs.get("write.caching") == "true"

    def end(self) -> None:
        """Stop writing to the partition and checking it."""
        self.has_ended = True
        for task in self.producers.tasks:
            task.cancel()

    # Replicas.

    def replica(self, shard: Shard) -> Partition | None:
        """Return the shard's replica if clients can reach it."""
        partition = None if shard.cluster is None else shard.cluster.partitions.replica(TOPIC, self.index)
        if partition is None or partition.log.log_id != self.log_id or partition.failed:
            return None
        return partition if partition.leads or partition.group is not None else None

    def leaders(self) -> list[Shard]:
        """Return the shards that accept produce requests; a deposed leader may be among them."""
        return [
            each for each in self._world.shards if (found := self.replica(each)) is not None and found.leads
        ]

    def holders(self) -> list[Shard]:
        """Return the assigned shards that are not permanently lost."""
        return [
            each for each in self._world.shards if each.node in self.metadata.holders and not each.is_gone
        ]

    def describe(self) -> str:
        states = [f"{self} on {self.metadata.replicas}, previous {self.metadata.previous}"]
        for shard in self.holders():
            partition = self.replica(shard)
            if partition is None or partition.group is None:
                states.append(f"{shard}: {'closed' if partition is None else 'unreplicated'}")
                continue
            group = partition.group
            states.append(
                f"{shard}: leader {group.leader} in term {group.term}, offsets {partition.log_start_offset}-"
                f"{partition.high_watermark}-{partition.end_offset}, voters {group.configuration.voters}"
                + (", needs refill" if group.core.needs_refill else "")
            )
        return "; ".join(states)

    # The limits of docs/reference/recovery-limits.md.

    def lose_log(self, node: int) -> None:
        self.lost_logs.add(node)
        self.is_lossy |= (node,) in self.replica_sets

    def has_lost_entries(self) -> bool:
        """Return whether acknowledged entries were lost within these limits."""
        model = self.model
        # A restored backup can lead in a term before that of the loss, which `dropped` does not cover yet.
        logs = [model.logs[self.replica(shard).leader_epoch] for shard in self.leaders()]
        return bool(model.dropped) or (
            self.is_lossy and any(set(model.acknowledged) - set(log) for log in logs)
        )

    def impaired(self) -> set[int]:
        """Return the nodes that cannot contribute all that they acknowledged."""
        nodes = self.lost_logs | self.lost_caches | self._world.gone()
        return {node for replicas in self.replica_sets for node in replicas if node in nodes}

    def tolerates(self, nodes: Collection[int] = ()) -> bool:
        """Return whether every majority would still have an intact replica if `nodes` lost theirs too."""
        return 2 * len({*self.impaired(), *nodes}) <= min(map(len, self.replica_sets))
