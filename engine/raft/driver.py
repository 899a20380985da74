"""Manages all Raft groups of one shard: opens and closes them, runs their timers, sends and receives their messages.

There is one tick every `tick_ms`; it processes only groups with a due timer, so quiet groups cost nothing. Events of one
loop iteration (proposals, completed disk writes) are processed together at its end, and the resulting messages are sent in
one frame to each peer.
"""

import asyncio
import logging
import random
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING

from engine.base.errors import invariant
from engine.model.ids import NodeId
from engine.raft.catch_up import Recovery
from engine.raft.codec import CodecError, decode
from engine.raft.config import TickClock
from engine.raft.copied_logs import CopiedLogs
from engine.raft.core import RaftCore
from engine.raft.dispatch import Dispatcher
from engine.raft.fitness import Fitness
from engine.raft.group import Group
from engine.raft.heartbeat import NodeLiveness
from engine.raft.hubs import Hubs
from engine.raft.instability import InstabilityDetector
from engine.raft.membership import Configuration
from engine.raft.messages import Message
from engine.raft.opening import known_commit, needs_rewrite, restore, stored_integrity
from engine.raft.outbox import Outbox
from engine.raft.ports import CONTROLLER_GROUP, Assignment, DriverConfig, GroupOwner
from engine.raft.recent import RecentBatches, RecentBudget
from engine.raft.refill import Refill
from engine.raft.repair import Repair
from engine.raft.replacement import Replacements
from engine.raft.stalls import StallDetector
from engine.raft.tombstone_guard import PurgeGuard
from engine.raft.wakeups import Wakeups
from engine.rpc.methods import Method
from engine.rpc.network import Network

if TYPE_CHECKING:
    from engine.raft.interfaces import WakingGroup
    from engine.storage.log import Log
    from engine.storage.storage import Storage

logger = logging.getLogger("engine.raft")

DOWN_PROBE_HEARTBEATS = 20
"""Heartbeat intervals between probes of a node that is down, and whose return the hubs would report."""


class GroupManager:
    """The Raft groups of one shard. Loop thread only. Call `start` first, and `close` before closing the storage."""

    def __init__(
        self,
        *,
        node: NodeId,
        storage: Storage,
        network: Network,
        loop: asyncio.AbstractEventLoop,
        assignment: Callable[[Log], Assignment | None],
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
        self.assignment = assignment
        """Returns the controller's current record of a log's replicas, or None if it is not known."""
        self.admits_controller_message: Callable[[Message], bool] | None = None
        """Filters the messages of the controller's group while a starting broker checks its metadata."""
        self.fitness = Fitness(node=node)
        """The brokers' reported fitness, which `FitnessMonitor` updates."""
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
        self.repair = Repair(self.groups, storage, self.recovery, network, loop)
        self.replacements = Replacements(self)
        self.refill = Refill(self, network)
        self._copied_logs = CopiedLogs(self, network)
        self.on_leader_changed.append(self._copied_logs.leader_changed)
        self.copies = PurgeGuard(self.groups, self.replacements, network, loop)
        self.stalls = StallDetector(self, self.recovery)
        self._instability = InstabilityDetector(self)
        self._wakeups = Wakeups(self)
        raft = self.config.raft
        self.nodes = NodeLiveness(raft.election_ticks, self._node_down, self._node_up)
        self.hubs = Hubs(self, network)
        self._network = network
        self._budget = RecentBudget(self.config.recent_bytes_max)
        self._dispatcher = Dispatcher(loop, self.groups, self.outbox, self._wakeups)
        self.schedule = self._dispatcher.schedule
        """Runs a group's `process_events` at the end of this loop iteration."""
        self._due: dict[int, list[Group]] = {}
        self._changed: dict[Group, None] = {}
        """The next result of `take_changed`."""
        self._by_node: dict[NodeId, dict[Group, None]] = {}
        self._members: dict[Group, tuple[NodeId, ...]] = {}
        self._heartbeat_once: set[NodeId] = set()
        """Nodes that sent a frame and share no known group with this one: they get one heartbeat."""
        self._timer: asyncio.TimerHandle | None = None
        self._next_tick = 0.0
        self._closed = False
        network.on_message(Method.RAFT.number, self._received)
        Method.PROBE.serve(network, lambda sender, _message: self._send_heartbeat(NodeId(sender)))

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
        await self._copied_logs.close()
        await self.copies.close()
        for group in tuple(self.groups.values()):
            await self.close_group(group.group_id)
        self.outbox.flush()

    async def open(
        self,
        log: Log,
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
        initial_members = Configuration(voters=tuple(sorted(voters)), learners=tuple(sorted(learners)))
        stored, view = await restore(
            self.storage,
            log,
            owner,
            initial_members=initial_members,
            term=term,
            only_replica=self.node if is_only_replica else None,
        )
        core = RaftCore(
            self.node,
            config=self.config.raft,
            clock=self.clock,
            random_below=self._random.randrange,
            log=view,
            term=stored.term,
            vote=stored.vote,
            commit=known_commit(log, view),
            integrity=stored_integrity(self.storage, log, stored),
        )
        core.waive(self.replacements.take_waiver(log.log_id))
        recent = RecentBatches(self._budget, self.config.recent_group_bytes_max)
        group = Group(self, log, core, stored, recent, owner)
        self.groups[log.log_id] = group
        if needs_rewrite(self.storage, log, stored):
            group.store.rewrite()
        group.store.start_moved(view)
        group.store.note_write_caching()
        group.store.report_earlier_failure()
        self.members_changed(group)
        self.watch(group)
        self.schedule(group)
        if core.needs_refill:
            self.refill.integrity_changed(group)
            self._copied_logs.opened(group)
        if log.damage:
            group.update_damaged_from()
            self.repair.add(group)
        if view.configuration.voters == (self.node,):
            self.loop.call_soon(group.campaign)  # the only voter: no need to wait for an election timeout
        return group

    async def close_group(self, group_id: int) -> None:
        """Close the group; its log stays. Does nothing if it is not open."""
        group = self.groups.pop(group_id, None)
        if group is None:
            return
        for node in self._members.pop(group, ()):
            self._forget_member(group, node)
        self._changed.pop(group, None)
        self._wakeups.forget(group)
        self.stepping_down.pop(group, None)
        self.replacements.requested.pop(group, None)
        self._instability.forget(group_id)
        await group.close()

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
            self._send_heartbeats(now)
            self.nodes.check(now)
            self.stalls.tick(now, self.with_timers())
            for group, attempt in tuple(self.stepping_down.items()):
                self.stepping_down[group] = attempt + 1
                group.step_down(attempt)
        self.outbox.flush()

    def _send_heartbeats(self, now: int) -> None:
        nodes, outbox, interval = self.nodes, self.outbox, self.config.raft.heartbeat_ticks
        self.hubs.heartbeat(outbox.incarnation)
        if uses_hubs := self.hubs.links is not None:
            controller = self.groups.get(CONTROLLER_GROUP)
            nodes.rely_on_hubs(
                now, controller.configuration.voters if controller and controller.core.is_voter else ()
            )
        for node, state in nodes.direct.items():
            if (
                uses_hubs
                and not (state.alive or node in nodes.vouched)
                and now % (DOWN_PROBE_HEARTBEATS * interval)
            ):
                continue
            if node not in outbox.sent_nodes:
                outbox.send_heartbeat(node)
            if uses_hubs and now - state.last_contact_tick >= min(nodes.suspect_ticks, 2 * interval + 1):
                Method.PROBE.send(
                    self._network, node, None
                )  # it sends no heartbeats if a hub vouches for this node
        for node in self._heartbeat_once:
            outbox.send_heartbeat(node)
        self._heartbeat_once.clear()
        outbox.sent_nodes.clear()

    def _run_timer(self, group: Group, now: int) -> None:
        if self._wakeups.deferred:
            self._wakeups.notify(group)
        core = group.core
        self.note_changed(group)
        deadline = self.deadline_tick(group)
        if deadline is None or deadline > now:
            self.watch(group)
        elif core.leading is None:
            self._wakeups.election_timed_out(group)
        else:
            self._wakeups.heartbeat_due(group)
            group.tick()

    def deadline_tick(self, group: WakingGroup) -> int | None:
        """Return the tick of the group's next timer. An election is due later if a fitter voter could win it."""
        core = group.core
        deadline = core.next_deadline_tick
        if deadline is not None and self.fitness.fitter_nodes and core.leading is None:
            for node in core.configuration.voters:
                if node in self.fitness.fitter_nodes and self.nodes.alive(node):
                    return deadline + self.config.raft.election_ticks
        return deadline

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
        deadline = self.deadline_tick(group)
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

    # Messages.

    def _received(self, sender: int, data: memoryview) -> None:
        node = NodeId(sender)
        try:
            incarnation, messages = decode(data, node, self.node)
        except CodecError as error:
            logger.warning("malformed Raft frame from node %d: %s", sender, error)
            return
        if not self.nodes.record_frame(node, incarnation, self.clock.now):
            return
        if node not in self._by_node and self._may_lead_a_group(node):
            self._heartbeat_once.add(node)
        self._dispatcher.deliver(node, messages, self.admits_controller_message)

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
        self.hubs.disconnected(node)

    def node_connected(self, node: int) -> None:
        """Connected to the node: send a heartbeat at once."""
        if NodeId(node) in self._by_node:
            self._send_heartbeat(NodeId(node))

    def _send_heartbeat(self, node: NodeId) -> None:
        self.outbox.send_heartbeat(node)
        self.outbox.flush()

    def set_hosts(self, hosts: Sequence[tuple[int, ...]]) -> None:
        """Set the shards of all hosts; see `Hubs.set_hosts`."""
        self.hubs.set_hosts(hosts)
        if CONTROLLER_GROUP in self.groups:
            self.members_changed(self.groups[CONTROLLER_GROUP])

    def leader_resigned(self, group_id: int, term: int) -> None:
        """Wake a quiet follower whose leader has stepped down: its hub vouches for it even if its links are broken."""
        group = self.groups.get(group_id)
        if (
            self.hubs.links is not None
            and group is not None
            and group.term == term
            and group.core.leading is None
        ):
            group.core.wake()
            self.schedule(group)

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
        before = self._members.get(group, ())
        # Every shard is a member of the controller's group, but only its leader needs to watch the learners.
        skips_learners = group.group_id == CONTROLLER_GROUP and self.hubs.links and group.core.leading is None
        watched = group.configuration.voters if skips_learners else group.configuration.members
        members = self._members[group] = tuple(node for node in watched if node != self.node)
        for node in set(before) - set(members):
            self._forget_member(group, node)
        for node in members:
            self._by_node.setdefault(node, {})[group] = None
            self.nodes.add(node, self.clock.now)
        self._report_down_followers(group)

    def _report_down_followers(self, group: Group) -> None:
        """Correct a leader, which assumes that each new follower is up and would keep waiting for it."""
        if group.core.leading is not None:
            for node in self._members.get(group, ()):
                if not self.nodes.alive(node):
                    group.core.peer_down(node)

    def _forget_member(self, group: Group, node: NodeId) -> None:
        groups = self._by_node.get(node)
        if groups is not None:
            groups.pop(group, None)
            if not groups:
                del self._by_node[node]
                self.nodes.remove(node)

    def leader_changed(self, group: Group) -> None:
        """Notify the listeners that the group's leader or term changed."""
        if group.group_id == CONTROLLER_GROUP:
            self.members_changed(group)
        else:
            self._report_down_followers(group)
        self._instability.leader_changed(group)
        for listener in self.on_leader_changed:
            listener(group)
