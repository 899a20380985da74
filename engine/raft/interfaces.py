"""What each of the driver's services may use of a `Group` and of the `GroupManager`."""

import asyncio
from collections.abc import Callable, Mapping
from typing import Protocol

from engine.model.ids import NodeId
from engine.raft.batches import Buffer
from engine.raft.config import TickClock
from engine.raft.core import RaftCore
from engine.raft.entries import Position, Run
from engine.raft.fitness import Fitness
from engine.raft.group_storage import GroupStorage
from engine.raft.heartbeat import NodeLiveness
from engine.raft.membership import Configuration
from engine.raft.outbox import Outbox
from engine.raft.ports import Assignment, DriverConfig
from engine.raft.recent import RecentBatches
from engine.storage.errors import StorageError
from engine.storage.log import Log
from engine.storage.storage import Storage


class GroupState(Protocol):
    """The state of an open replica."""

    group_id: int
    log: Log
    core: RaftCore
    leads: bool
    error: StorageError | None

    @property
    def node(self) -> NodeId: ...
    @property
    def term(self) -> int: ...
    @property
    def leader(self) -> NodeId | None: ...
    @property
    def configuration(self) -> Configuration: ...


class WakingGroup(GroupState, Protocol):
    """A group whose timers and liveness events can be deferred."""

    def tick(self) -> None: ...
    def peer_down(self, node: NodeId) -> None: ...
    def peer_up(self, node: NodeId) -> None: ...
    def note_changed(self) -> None: ...


class RecoveringGroup(GroupState, Protocol):
    """A group that takes events about its integrity."""

    store: GroupStorage

    def process_ready(self) -> None: ...
    def failed(self, error: StorageError) -> None: ...


class CompactedGroup(RecoveringGroup, Protocol):
    """A group that tracks which tombstones its leader has removed."""

    filled_term: int | None
    leader_purged_offset: tuple[int, int] | None

    def note_dropped(self, leader: NodeId, cause: str) -> None: ...


class TrimmedGroup(GroupState, Protocol):
    """A group whose first records can be deleted."""

    def propose_trim(self, offset: int) -> Position: ...


class _VerifyingGroup(GroupState, Protocol):
    def term_at(self, offset: int) -> int: ...
    def find_mismatch(self, data: memoryview, offset: int, end: int) -> tuple[int, int, int] | None: ...


class ReadingGroup(_VerifyingGroup, Protocol):
    """A leader for whose followers the log is read."""

    recent: RecentBatches

    def read_done(self, peer: NodeId, offset: int, run: Run | None, data: list[Buffer]) -> None: ...
    def damaged(self, offset: int, reason: str) -> None: ...
    def note_stall(self, follower: NodeId, cause: str) -> None: ...


class RepairedGroup(_VerifyingGroup, Protocol):
    """A group with damaged batches, or with copies of them."""

    store: GroupStorage
    unrecoverable: bool

    def truncate_damaged_end(self, offset: int) -> None: ...
    def mark_unrecoverable(self) -> None: ...


class ShardState(Protocol):
    """A shard's time, settings and knowledge of other nodes."""

    node: NodeId
    clock: TickClock
    config: DriverConfig
    nodes: NodeLiveness
    fitness: Fitness

    def deadline_tick(self, group: WakingGroup) -> int | None: ...


class RecoveringShard(Protocol):
    """The parts of a shard with which its replicas are replaced and admitted."""

    loop: asyncio.AbstractEventLoop
    storage: Storage
    outbox: Outbox
    assignment: Callable[[Log], Assignment | None]

    @property
    def groups(self) -> Mapping[int, RecoveringGroup]: ...
    def new_incarnation(self) -> None: ...
