"""Read-only queries about the replication state of a group's followers. Only the leader knows their progress."""

from typing import TYPE_CHECKING

from engine.model.ids import NodeId
from engine.raft.core import RaftCore
from engine.raft.progress import NEVER, Progress
from engine.raft.quorum import is_quorum

if TYPE_CHECKING:
    from engine.raft.interfaces import ShardState


class Followers:
    """The followers of one group."""

    __slots__ = ("_core", "_manager")

    def __init__(self, core: RaftCore, manager: ShardState) -> None:
        self._core = core
        self._manager = manager

    def _progress(self, node: NodeId) -> Progress | None:
        leading = self._core.leading
        return None if leading is None else leading.progress.get(node)

    def in_sync(self) -> tuple[NodeId, ...]:
        """The in-sync replicas (Kafka's ISR), including the leader; only this node if it does not lead."""
        core, manager = self._core, self._manager
        if core.leading is None:
            return (core.node,)
        lag_ticks = manager.config.in_sync_lag_ms // manager.config.tick_ms
        return tuple(
            node for node in core.leading.in_sync(lag_ticks) if node == core.node or manager.nodes.alive(node)
        )

    def with_full_disks(self) -> tuple[NodeId, ...]:
        """The voters whose disks are full: they refuse clients' records."""
        full = self._manager.fitness.full_nodes
        return tuple(node for node in self._core.configuration.voters if node in full) if full else ()

    def takes_records(self, node: NodeId) -> bool:
        """Whether the member is up, and its disk works and has room for clients' records."""
        manager = self._manager
        return node == self._core.node or (manager.fitness.stores_records(node) and manager.nodes.alive(node))

    def counts(self, node: NodeId) -> bool:
        """Return whether the follower is up, and its copy counts towards a majority."""
        progress = self._progress(node)
        return progress is not None and progress.counts and not progress.is_down

    def majority_needs_this_node(self, leader: NodeId) -> bool:
        """Return whether the records that `leader` has accepted cannot commit without this follower."""
        voters, own = self._core.configuration.voters, self._core.node
        others = {node for node in voters if node == leader or (node != own and self.takes_records(node))}
        return own in voters and not is_quorum(voters, others)

    def holding(self, offset: int) -> tuple[NodeId, ...]:
        """The live members that count towards a majority and are durable up to `offset`; always includes this node."""
        core = self._core
        others = () if core.leading is None else core.leading.progress.items()
        return (
            core.node,
            *(
                node
                for node, progress in others
                if progress.durable.offset >= offset and progress.counts and not progress.is_down
            ),
        )

    def has_marks(self, node: NodeId) -> bool:
        """Return whether the follower has acknowledged at least one mark as durable."""
        progress = self._progress(node)
        return progress is not None and progress.durable.marks > 0

    def offset_on_replicas(self, count: int) -> int:
        """The offset up to which the log is durable on at least `count` voters; 0 if this node does not lead."""
        leading = self._core.leading
        return 0 if leading is None else leading.offset_on_replicas(count)

    def durable_offset_of(self, node: NodeId) -> int:
        """The follower's durable log end offset; 0 if unknown."""
        progress = self._progress(node)
        return 0 if progress is None else progress.durable.offset

    def matched_offset_of(self, node: NodeId) -> int:
        """Return the follower's log end offset as of its last response, or -1 if unknown."""
        progress = self._progress(node)
        return -1 if progress is None else progress.matched.offset

    def ages_ms(self, node: NodeId) -> tuple[int | None, int | None]:
        """Milliseconds since the follower's last response, and since it was last caught up; None if unknown."""
        progress, manager = self._progress(node), self._manager
        if progress is None:
            return None, None
        # A quiet follower sends nothing: use the heartbeats of its node.
        last_contact_tick = (
            manager.nodes.last_contact_tick(node, manager.clock.now)
            if progress.is_quiet
            else progress.last_contact_tick
        )
        caught_up_at = last_contact_tick if progress.durable >= self._core.log.end else progress.caught_up_at
        now, tick_ms = manager.clock.now, manager.config.tick_ms
        return (now - last_contact_tick) * tick_ms, None if caught_up_at == NEVER else (
            now - caught_up_at
        ) * tick_ms
