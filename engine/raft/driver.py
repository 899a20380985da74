"""Manages all Raft groups of one shard: opens and closes them, runs their timers, sends and receives their messages.

There is one tick every `tick_ms`; it processes only groups with a due timer, so quiet groups cost nothing. Events of one
loop iteration (proposals, completed disk writes) are processed together at its end, and the resulting messages are sent in
one frame to each peer.
"""

import asyncio
import logging
import random
from collections.abc import Callable, Collection, Iterable, Iterator
from dataclasses import replace
from typing import TYPE_CHECKING

from engine.base.errors import invariant
from engine.model.ids import NodeId
from engine.raft.codec import CodecError, decode
from engine.raft.config import TickClock
from engine.raft.copies import PurgeGuard
from engine.raft.core import RaftCore
from engine.raft.durable_records import StoredGroup, load
from engine.raft.entries import Mark, Position
from engine.raft.group import Group
from engine.raft.heartbeat import NodeLiveness
from engine.raft.instability import InstabilityDetector
from engine.raft.joining import JoinTracker, joined_at_start
from engine.raft.log_end import end_before_old_data
from engine.raft.log_start import first_batch_offset
from engine.raft.log_view import LogView
from engine.raft.membership import Configuration
from engine.raft.outbox import Outbox
from engine.raft.ports import CONTROLLER_GROUP, DriverConfig, GroupOwner
from engine.raft.recent import RecentBatches, RecentBudget
from engine.raft.recovery import Recovery
from engine.raft.refill import Refill
from engine.raft.repair import Repair
from engine.raft.stalls import StallDetector
from engine.raft.wakeups import Wakeups
from engine.rpc.methods import Method
from engine.rpc.network import Network
from engine.storage.errors import StorageFailed

if TYPE_CHECKING:
    from engine.storage.log import Log
    from engine.storage.storage import Storage

logger = logging.getLogger("engine.raft")


class GroupManager:
    """The Raft groups of one shard. Loop thread only. Call `start` first, and `close` before closing the storage."""

    def __init__(
        self,
        *,
        node: NodeId,
        storage: "Storage",
        network: Network,
        loop: asyncio.AbstractEventLoop,
        config: DriverConfig | None = None,
        randomness: random.Random | None = None,
    ) -> None:
        self.node = node
        self.storage = storage
        self.loop = loop
        self.config = config or DriverConfig()
        self.clock = TickClock()
        self.groups: dict[int, Group] = {}
        """The open groups by id, which equals the log id."""
        self.on_leader_changed: list[Callable[[Group], None]] = []
        """Called when the known leader or term of a group changed."""
        self.settled_replicas: Callable[[Group], Collection[int] | None] = lambda _group: None
        """Returns the controller's current replicas of a group; None during a move, or if they are not known."""
        self.untrusted: dict[Group, str | None] = {}
        """Groups whose logs must be replaced by empty ones, each with the reason to set the log aside, or None to delete it."""
        self.on_untrusted: Callable[[], None] | None = None
        """Called when `untrusted` gains a group; `PartitionManager` sets it."""
        self.full_nodes: frozenset[NodeId] = frozenset()
        """Other nodes that refuse clients' records because their disks are full; `PartitionManager` sets it."""
        self.stepping_down: dict[Group, int] = {}
        """Groups led here whose log failed, with the number of attempts to transfer leadership."""
        self.refused_runs = 0
        """AppendRequests dropped because the disk was overloaded or full, since the start."""
        self.damaged_reads = 0
        """Reads for followers that found damaged data, since the start."""
        self._random = randomness or random.Random()
        self.outbox = Outbox(network, self._random.getrandbits(63), self.config.frame_bytes_max)
        self.recovery = Recovery(
            storage,
            loop,
            bytes_per_second=self.config.recovery_bytes_per_second,
            reads_max=self.config.recovery_reads_max,
        )
        self.repair = Repair(self, network)
        self.refill = Refill(self, network)
        self.copies = PurgeGuard(self, network)
        self.stalls = StallDetector(self)
        self._instability = InstabilityDetector(self)
        self.joining = JoinTracker()
        self._wakeups = Wakeups(self)
        raft = self.config.raft
        self.nodes = NodeLiveness(raft.election_ticks, self._node_down, self._node_up)
        self._budget = RecentBudget(self.config.recent_bytes_max)
        self._dirty: dict[Group, None] = {}
        self._turn_scheduled = False
        self._due: dict[int, list[Group]] = {}
        self._changed: dict[Group, None] = {}
        """The next result of `take_changed`."""
        self._by_node: dict[NodeId, dict[Group, None]] = {}
        self._members: dict[Group, tuple[NodeId, ...]] = {}
        self._non_voters: set[Group] = set()
        self._heartbeat_once: set[NodeId] = set()
        """Nodes that sent a frame and share no known group with this one: they get one heartbeat."""
        self._timer: asyncio.TimerHandle | None = None
        self._next_tick = 0.0
        self._closed = False
        network.on_message(Method.RAFT.number, self._received)

    # Start and stop.

    def start(self) -> None:
        """Start ticking by the loop's clock. The simulator calls `tick` itself instead."""
        self._next_tick = self.loop.time()
        self._schedule_tick()

    async def close(self) -> None:
        """Close all groups; their logs stay."""
        self._closed = True
        if self._timer is not None:
            self._timer.cancel()
        await self.recovery.close()
        await self.repair.close()
        await self.refill.close()
        await self.copies.close()
        for group in tuple(self.groups.values()):
            await self.close_group(group.group_id)
        self.outbox.flush()

    async def open(
        self,
        log: "Log",
        owner: GroupOwner,
        *,
        voters: tuple[NodeId, ...],
        learners: tuple[NodeId, ...] = (),
        term: int = -1,
        is_only_replica: bool = False,
    ) -> Group:
        """Open the Raft group of `log`.

        `voters` and `learners` are the group's initial members: identical on all initial replicas, and empty
        on a replica added later. `term` is the term before the first leader's. Metadata on disk overrides all
        three. A previously unreplicated log becomes the group's first replica.

        `is_only_replica` means that the controller assigns the partition to this node alone and is not moving
        it, which overrides older members on disk. Raises `StorageError`, `CodecError` or `OSError`.
        """
        invariant(log.log_id not in self.groups, f"group {log.log_id} is open already")
        stored = load(self.storage.key_value.items(log.log_id))
        is_new = stored is None
        if stored is None:
            stored = initial_state(
                log, Configuration(voters=tuple(sorted(voters)), learners=tuple(sorted(learners)))
            )
            stored.term = max(stored.term, term)
        is_lost = log.log_id in self.storage.lost
        members = {*stored.last_configuration.members, *(stored.members_when_lost if is_lost else ())}
        ever_members = {*stored.configuration.members, *_members(stored.marks), *members}
        # The marks of an older copy may predate a move, so the controller's replica list must agree with them.
        is_alone = is_only_replica or members == {self.node} == set(voters)
        if log.log_id == CONTROLLER_GROUP:  # its `voters` are the first ones
            is_alone = ever_members == {self.node}
        stored.members_when_lost = ()
        if is_alone:
            await self.storage.lost.continue_unreplicated(log)
            stored = _rebuild_lost_marks(stored, log, self.node) if is_lost else stored
        elif is_lost:
            stored.members_when_lost = tuple(sorted(ever_members if members == {self.node} else members))
            if log.end_offset == 0 < stored.start.offset:
                # The owner's snapshot is lost too, and only a reset by the leader brings that state.
                stored.forget_log()
        if log.end_offset <= stored.start.offset > 0:
            await self._finish_reset(log, stored.start.offset, owner)
        view = await _build_view(stored, log)
        is_rebuilt = is_new or self.storage.report.checkpoint_lost
        stored.needs_copy = is_lost and not is_alone and _needs_copy(stored, log, is_rebuilt=is_rebuilt)
        if is_alone and view.configuration.members != (self.node,):
            # The marks of its last move were dropped with the lost data.
            stored.set_members(Configuration(voters=(self.node,)))
            view = _restore_view(stored, log, view.end_offset)
        lacks_purged_offset = stored.purged_offset < 0
        if lacks_purged_offset:  # an earlier release may have purged whatever it compacted
            stored.purged_offset = log.cleaned_offset if log.cleaned_offset > log.local_start_offset else 0
        is_unverified = stored.verified_at not in (None, self.storage.crashes)
        stops_caching = stored.verified_at is not None and not (
            is_unverified or log.config.write_caching or log.cached_paths
        )
        if stops_caching:
            stored.verified_at = None
        marks_lost = any(mark.ordinal >= view.end.marks for mark in stored.marks)
        first = view.start.marks
        stored.marks = [mark for mark in stored.marks if mark.ordinal < first] + view.marks
        core = RaftCore(
            self.node,
            config=self.config.raft,
            clock=self.clock,
            random_below=self._random.randrange,
            log=view,
            term=stored.term,
            vote=stored.vote,
            lost_log=log.log_id in self.storage.lost,
        )
        core.is_unverified = is_unverified
        core.joined_at = None if is_alone or is_lost else joined_at_start(stored, view)
        recent = RecentBatches(self._budget, self.config.recent_group_bytes_max)
        group = Group(self, log, core, stored, recent, owner)
        self.groups[log.log_id] = group
        group.store.start_moved(view)
        if is_new or marks_lost or is_lost or stops_caching or lacks_purged_offset:
            group.store.rewrite()
        group.store.note_write_caching()
        self.members_changed(group)
        self.watch(group)
        self.schedule(group)
        if core.lost_log:
            logger.error(
                "%s: the log of this replica is lost, up to offset %d; it votes again once the other replicas have restored it",
                log.partition,
                self.storage.lost.ends[log.log_id],
            )
        if core.needs_refill:
            is_replaceable = log.log_id != CONTROLLER_GROUP and self.on_untrusted is not None
            self.refill.add(group, replace=stored.needs_copy and is_replaceable)
        if log.damage:
            group.update_damaged_from()
            self.repair.add(group)
        if view.configuration.voters == (self.node,):
            self.loop.call_soon(group.campaign)  # the only voter: no need to wait for an election timeout
        return group

    async def _finish_reset(self, log: "Log", start_offset: int, owner: GroupOwner) -> None:
        """Complete a reset of an empty log that a crash may have interrupted."""
        interrupted = log.end_offset < start_offset
        if interrupted:
            await log.truncate(log.local_start_offset)
            await log.restart_at(start_offset)
        state = await self.storage.install_snapshot(log) if log.snapshot is None else b""
        if interrupted or state:
            owner.group_reset(start_offset, state)

    async def close_group(self, group_id: int) -> None:
        """Close the group; its log stays. Does nothing if it is not open."""
        group = self.groups.pop(group_id, None)
        if group is None:
            return
        for node in self._members.pop(group, ()):
            self._forget_member(group, node)
        self._dirty.pop(group, None)
        self._changed.pop(group, None)
        self._wakeups.forget(group)
        self.stepping_down.pop(group, None)
        self.untrusted.pop(group, None)
        self._non_voters.discard(group)
        self.joining.forget(group)
        self._instability.forget(group_id)
        await group.close()

    def replace_log(self, group: Group, reason: str, *, keep: bool) -> None:
        """Have a follower's log replaced by an empty one, which its leader refills. `keep` sets the old one aside."""
        if group.group_id == CONTROLLER_GROUP:
            hint = "restart this broker with an empty data directory, and decommission its node id"
            group.failed(StorageFailed(f"the controller log cannot follow its leader: {reason}; {hint}"))
        elif group not in self.untrusted:
            logger.error(
                "%s: this replica must copy the log from its leader again: %s", group.log.partition, reason
            )
            self.untrusted[group] = reason if keep else None
            if self.on_untrusted is not None:
                self.on_untrusted()

    def new_incarnation(self) -> None:
        """Appear restarted to the other nodes, so that leaders verify what replicas here have acknowledged.

        Call it before opening a group whose log was lost while this process ran: a leader writes one refill mark for each
        incarnation, and the leader of a quiet group would not notice the loss.
        """
        self.outbox.flush()
        self.outbox.incarnation = self._random.getrandbits(63)
        for group in tuple(self.groups.values()):
            if group.core.leading is not None:
                # Followers start an election soon after their leader restarts, unless they hear from it.
                group.core.leading.wake()
                group.tick()
        self.outbox.flush()

    # Ticks.

    def configure(self, config: DriverConfig) -> None:
        """Apply the timing of `config` (see `timing`); its other settings are read at the start only."""
        self.config = replace(self.config, tick_ms=config.tick_ms, raft=config.raft)
        self.nodes.silence_ticks = config.raft.election_ticks
        for group in tuple(self.groups.values()):
            group.core.configure(config.raft)
            self.watch(group)

    def tick(self) -> None:
        """Advance the clock by one tick and run due timers."""
        now = self.clock.now = self.clock.now + 1
        for group in self._due.pop(now, ()):
            if group.scheduled_tick != now or self.groups.get(group.group_id) is not group:
                continue
            group.scheduled_tick = -1
            self._run_timer(group, now)
        self._wakeups.tick(now)
        if now % self.config.raft.heartbeat_ticks == 0:
            for node in self._by_node:
                if node not in self.outbox.sent_nodes:
                    self.outbox.send_heartbeat(node)
            for node in self._heartbeat_once:
                self.outbox.send_heartbeat(node)
            self._heartbeat_once.clear()
            self.outbox.sent_nodes.clear()
            self.nodes.check(now)
            self.stalls.tick(now)
            for group, attempt in tuple(self.stepping_down.items()):
                self.stepping_down[group] = attempt + 1
                group.step_down(attempt)
        self.outbox.flush()

    def _run_timer(self, group: Group, now: int) -> None:
        if self._wakeups.deferred:
            self._wakeups.notify(group)
        core = group.core
        self.note_changed(group)
        deadline = core.next_deadline_tick
        if deadline is None or deadline > now:
            self.watch(group)
        elif core.leading is None:
            self._wakeups.election_timed_out(group)
        else:
            self._wakeups.heartbeat_due(group)
            group.tick()

    def with_timers(self) -> Iterator[Group]:
        """Yield the groups that have a timer scheduled, which includes every active leader that has followers."""
        for tick, groups in self._due.items():
            for group in dict.fromkeys(groups):
                if group.scheduled_tick == tick and self.groups.get(group.group_id) is group:
                    yield group

    def note_changed(self, group: Group) -> None:
        """Include the group in the next `take_changed` if it is led here."""
        if group.leads:
            self._changed[group] = None

    def take_changed(self) -> Iterable[Group]:
        """Return the groups led here whose in-sync replicas may have changed since the last call."""
        changed, self._changed = self._changed, {}
        return changed

    def watch(self, group: Group) -> None:
        """Schedule the group's next timer; call this when it may have become earlier."""
        deadline = group.core.next_deadline_tick
        if deadline is None:
            return
        deadline = max(deadline, self.clock.now + 1)
        if group.scheduled_tick < 0 or deadline < group.scheduled_tick:
            group.scheduled_tick = deadline
            self._due.setdefault(deadline, []).append(group)

    def _schedule_tick(self) -> None:
        now = self.loop.time()
        # After a pause, missed ticks are skipped: pending messages must be read before elections start.
        self._next_tick = max(self._next_tick + self.config.tick_ms / 1000, now)
        self._timer = self.loop.call_at(self._next_tick, self._tick_due)

    def _tick_due(self) -> None:
        self._schedule_tick()
        self.tick()

    # Loop iterations.

    def schedule(self, group: Group) -> None:
        """Run `group.process_events` at the end of this loop iteration."""
        self._dirty[group] = None
        group.is_scheduled = True
        if not self._turn_scheduled:
            self._turn_scheduled = True
            self.loop.call_soon(self._turn)

    def _turn(self) -> None:
        self._turn_scheduled = False
        dirty, self._dirty = self._dirty, {}
        for group in dirty:
            group.process_events()
        self.outbox.flush()

    # Messages.

    def _received(self, sender: int, data: memoryview) -> None:
        node = NodeId(sender)
        try:
            incarnation, messages = decode(data, node, self.node)
            if not self.nodes.record_frame(node, incarnation, self.clock.now):
                return
            if node not in self._by_node and self._may_lead_a_group(node):
                self._heartbeat_once.add(node)
            deferred = self._wakeups.deferred
            for group_id, message, payload in messages:
                group = self.groups.get(group_id)
                if group is not None:
                    if group in deferred:
                        self._wakeups.notify(group)
                    group.step(message, payload, node)
        except CodecError as error:
            logger.warning("malformed Raft frame from node %d: %s", sender, error)
        if self.outbox and not self._turn_scheduled:
            self._turn_scheduled = True
            self.loop.call_soon(self._turn)

    def _may_lead_a_group(self, node: NodeId) -> bool:
        """Return whether `node`, which no replica here knows as a member, may be the leader of one of them.

        A new or lagging replica does not know the current members. A leader that considers this node down sends
        only heartbeats until it gets a response, so without one the replica would never catch up.
        """
        return any(
            group.leader in (None, node) or not group.configuration.members for group in self.groups.values()
        )

    # Nodes.

    def node_disconnected(self, node: int) -> None:
        """The connection to the node was lost: consider it down at once."""
        self.nodes.lost(NodeId(node))

    def node_connected(self, node: int) -> None:
        """Connected to the node: send a heartbeat at once."""
        if NodeId(node) in self._by_node:
            self.outbox.send_heartbeat(NodeId(node))
            self.outbox.flush()

    def _node_down(self, node: NodeId) -> None:
        logger.info("no Raft traffic from node %d: considering it down", node)
        groups = tuple(self._by_node.get(node, ()))
        for group in groups:
            self.note_changed(group)
        self._wakeups.node_changed(node, groups)

    def _node_up(self, node: NodeId) -> None:
        logger.info("node %d is up again", node)
        self._instability.node_returned(node, self.nodes.incarnation(node))
        self._wakeups.node_changed(node, tuple(self._by_node.get(node, ())))

    def members_changed(self, group: Group) -> None:
        """Update node tracking after a change of the group's members."""
        self.note_changed(group)
        if not group.core.is_voter:
            self._non_voters.add(group)
        elif group in self._non_voters:
            self._non_voters.remove(group)
            self._check_promotion(group)
        before = self._members.get(group, ())
        members = self._members[group] = tuple(
            node for node in group.configuration.members if node != self.node
        )
        for node in set(before) - set(members):
            self._forget_member(group, node)
        for node in members:
            self._by_node.setdefault(node, {})[group] = None
            self.nodes.add(node, self.clock.now)

    def _check_promotion(self, group: Group) -> None:
        """Restrict the votes of a new replica that became a voter through marks that were committed before it received them.

        They may be from this node's earlier membership, whose votes and log are deleted. Such replicas could otherwise
        elect a second leader among the members of that time.
        """
        core = group.core
        is_committed = all(mark.configuration is None or mark.after <= core.commit for mark in core.log.marks)
        if is_committed and core.leading is None and core.log.forced is None and not core.needs_refill:
            core.is_unverified = True
            group.store.mark_unverified()
            self.refill.add(group)

    def _forget_member(self, group: Group, node: NodeId) -> None:
        groups = self._by_node.get(node)
        if groups is not None:
            groups.pop(group, None)
            if not groups:
                del self._by_node[node]
                self.nodes.remove(node)

    def leader_changed(self, group: Group) -> None:
        """Notify the listeners that the group's leader or term changed."""
        if group.core.leading is not None:
            # A new leader assumes that every follower is up, and would wait for a dead one before it becomes quiet.
            for node in self._members.get(group, ()):
                if not self.nodes.alive(node):
                    group.core.peer_down(node)
        self._instability.leader_changed(group)
        for listener in self.on_leader_changed:
            listener(group)


async def _build_view(stored: StoredGroup, log: "Log") -> LogView:
    """Build the core's view of the log, after truncating any tail that does not belong to the group."""
    view = _restore_view(stored, log, log.end_offset)
    reason = "no Raft term is recorded for them"
    end_offset = end_before_old_data(log, view.marks, view.end_offset)
    if end_offset < view.end_offset:
        view = _restore_view(stored, log, end_offset)
        reason = "they had been truncated before, and a lost file brought them back"
    if view.end_offset < log.end_offset:
        logger.warning(
            "%s: truncating offsets %d-%d: %s", log.partition, view.end_offset, log.end_offset, reason
        )
        await log.truncate(view.end_offset)
    if log.local_start_offset > view.start.offset:
        view.move_start(first_batch_offset(log))
    return view


def _rebuild_lost_marks(stored: StoredGroup, log: "Log", node: NodeId) -> StoredGroup:
    """Return the metadata of a group's only replica, rebuilt from its records if term marks were lost.

    The records after a missing mark would otherwise be truncated, and no other replica can restore them.
    """
    if _restore_view(stored, log, log.end_offset).end_offset >= log.end_offset:
        return stored
    rebuilt = initial_state(log, Configuration(voters=(node,)))
    rebuilt.term = max(rebuilt.term, stored.term)
    return rebuilt


def _needs_copy(stored: StoredGroup, log: "Log", *, is_rebuilt: bool) -> bool:
    """Return whether a lost log lacks state that only an empty log receives from its leader.

    That is the owner's snapshot of the deleted records, and the number of marks before the log start, which
    metadata that was rebuilt from the records does not have. Without a checkpoint, recovery can also lose the
    start of a log, or bring back segments of the log that it replaced.
    """
    if log.snapshot is None:
        log.reload_snapshot()  # the log may have been truncated below the newest one
    lacks_snapshot = (log.snapshot.offset if log.snapshot else 0) < log.bases[0]
    return lacks_snapshot or (log.local_start_offset > 0 and (stored.needs_copy or is_rebuilt))


def _restore_view(stored: StoredGroup, log: "Log", end_offset: int) -> LogView:
    return LogView.restore(
        stored.configuration,
        start=stored.start,
        start_term=stored.start_term,
        marks=stored.marks,
        end_offset=end_offset,
        epochs=log.epochs.entries(),
    )


def _members(marks: Iterable[Mark]) -> set[NodeId]:
    return {node for mark in marks if mark.configuration is not None for node in mark.configuration.members}


def initial_state(log: "Log", configuration: Configuration) -> StoredGroup:
    """The metadata of a new group for this log, which is empty or was not replicated before.

    Each epoch of the data gets a term mark.
    """
    start_offset = first_batch_offset(log)
    stored = StoredGroup(configuration=configuration, start=Position(start_offset, 0))
    if log.cleaned_offset > log.local_start_offset:
        stored.purged_offset = log.cleaned_offset
    for epoch, first_offset in log.epochs.entries():
        offset = first_offset if first_offset > log.local_start_offset else start_offset
        stored.marks.append(Mark(epoch, len(stored.marks), offset))
        stored.term = epoch
    return stored
