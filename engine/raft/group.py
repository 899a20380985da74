"""One replica of one group: connects the core with its storage, its owner and the network.

Events go into the core; each Ready that the core returns is processed field by field.
"""

import asyncio
import logging
from bisect import bisect_right
from collections.abc import Callable, Iterable
from operator import attrgetter
from typing import TYPE_CHECKING

# The module, not its names: its .pxd binds the same calls to C when compiled.
import engine.raft.batches as batch_lists
from engine.base.errors import OperatingError
from engine.base.os_conditions import report_cause
from engine.model.ids import NodeId
from engine.raft import salvage
from engine.raft.batches import Batches, find_mismatch, starting_at
from engine.raft.codec import Trim
from engine.raft.core import RaftCore
from engine.raft.durable_records import StoredGroup
from engine.raft.entries import Position, Run
from engine.raft.errors import NotLeader, RaftRefusal
from engine.raft.followers import Followers
from engine.raft.group_storage import GroupStorage
from engine.raft.log_start import first_batch_offset, read_from
from engine.raft.membership import Configuration
from engine.raft.messages import (
    AppendRequest,
    Message,
    ResetRequest,
    TimeoutNow,
)
from engine.raft.ports import CONTROLLER_GROUP
from engine.raft.ready import Ready, Role
from engine.raft.recent import RecentBatches
from engine.storage.errors import CorruptFile, OffsetOutOfRange, StorageError
from engine.storage.log_lifecycle import State
from engine.storage.readers import NotCached
from engine.wire.batch_header import BatchHeader

if TYPE_CHECKING:
    from engine.raft.driver import GroupManager
    from engine.raft.ports import GroupOwner
    from engine.storage.log import Log

logger = logging.getLogger("engine.raft")

FORCED_TERM_GAP = 100
"""Terms that a forced survivor skips. The lost replicas may have led in them, and readers detect the loss only by a new epoch."""

Buffer = bytes | bytearray | memoryview

READ_RETRY_S = 0.5
TRANSFER_RETRY_ELECTIONS = 4
"""Election timeouts between two attempts to transfer leadership away from a damaged log."""


class Group:
    """One replica of a Raft group, created by `GroupManager.open`. Implements `StorageEvents`. Loop thread only."""

    __slots__ = (
        "_closed",
        "_lost",
        "_manager",
        "_next_transfer_tick",
        "_outbox",
        "_payload",
        "_read_retry",
        "_reported_durable",
        "_reported_leader",
        "_reported_term",
        "_settled",
        "_space",
        "_state",
        "_trim_to",
        "_trimming",
        "core",
        "error",
        "filled_term",
        "followers",
        "given_up",
        "group_id",
        "high_watermark",
        "is_scheduled",
        "leader_purged_offset",
        "leads",
        "log",
        "on_follower_progress",
        "owner",
        "recent",
        "scheduled_tick",
        "staged",
        "store",
        "unrecoverable",
    )

    def __init__(
        self,
        manager: "GroupManager",
        log: "Log",
        core: RaftCore,
        stored: StoredGroup,
        recent: RecentBatches,
        owner: "GroupOwner",
    ) -> None:
        self.group_id = log.log_id
        self.log = log
        self.core = core
        self.owner = owner
        self.recent = recent
        self.store = GroupStorage(manager.storage, log, stored, self, manager.loop, core.integrity)
        self.high_watermark = log.local_start_offset
        """The offset below which records are committed, and on this replica's disk or in its write queue (ADR 62)."""
        self._settled = log.local_start_offset
        """The offset below which records are both committed and durable on this replica."""
        self.leads = False
        """Whether this replica leads and its high watermark covers everything that earlier leaders committed."""
        self.error: StorageError | None = None
        """Set when the log failed: this replica is offline."""
        self.scheduled_tick = -1
        """The next tick at which the manager checks this group; set by the manager."""
        self.is_scheduled = False
        """Whether `process_events` will run at the end of this loop iteration; set by the manager."""
        self.on_follower_progress: Callable[[], None] | None = None
        """Called when a follower's progress or state changed; set only while something waits for it."""
        self.unrecoverable = False
        """Whether this replica has corrupt batches of which no other member has an intact copy."""
        self.given_up: frozenset[NodeId] = frozenset()
        """Nodes removed by a forced reconfiguration: their messages are ignored."""
        self.filled_term: int | None = None
        """The term whose leader sent all the data in this log, if it was empty during that term."""
        self.leader_purged_offset: tuple[int, int] | None = None
        """The term and the purged offset (see `tombstone_guard`) that a leader last reported."""
        self.followers = Followers(core, manager)
        self.staged: dict[NodeId, tuple[Run, list[Buffer]]] = {}
        """Batches read from disk for a follower that is far behind, until they are sent."""
        self._manager = manager
        self._outbox = manager.outbox
        self._space = manager.storage.space
        self._payload: Batches | None = None
        self._state = b""
        self._next_transfer_tick = 0
        self._reported_durable = log.durable_offset
        self._reported_leader: NodeId | None = None
        self._reported_term = -1
        self._lost: tuple[int, int] | None = None
        self._trim_to = 0
        self._read_retry: asyncio.TimerHandle | None = None
        """Set after a read failed that moving the core's start, or starting to lead, depends on."""
        self._trimming: asyncio.Task[None] | None = None
        self._closed = False
        log.on_start_moved = self._start_moved
        log.on_damage = self._damage_changed
        log.copies = self
        log.delete_limit = self.high_watermark

    def __repr__(self) -> str:
        return f"Group({self.group_id}, {self.core.role.value}, term {self.core.term}, {self.log})"

    # State and requests.

    @property
    def term(self) -> int:
        """The current term: Kafka's leader epoch."""
        return self.core.term

    @property
    def leader(self) -> NodeId | None:
        return self.core.leader

    @property
    def configuration(self) -> Configuration:
        return self.core.configuration

    @property
    def node(self) -> NodeId:
        return self.core.node

    def term_at(self, offset: int) -> int:
        """The term of the data at `offset`, which is in the log."""
        log = self.core.log
        count = bisect_right(log.marks, offset, key=attrgetter("offset"))
        return log.marks[count - 1].term if count else log.start_term

    def refusal(self, size: int) -> RaftRefusal | None:
        """The reason why `size` bytes cannot be appended now, or None."""
        if not self.leads or self.store.busy or self.error is not None or self._lost is not None:
            leader = self.core.leader
            return NotLeader(None if leader == self.core.node else leader)
        return self.core.refusal(size)

    def append(self, batch: Buffer, header: BatchHeader) -> None:
        """Append a batch stamped with `log.end_offset` and `term`, after checking `refusal`.

        Raises `StorageError`; then nothing was appended.
        """
        self.log.append(batch, header)
        core = self.core
        base_offset = header.base_offset
        next_offset = base_offset + header.last_offset_delta + 1
        core.propose(base_offset, next_offset, len(batch))
        if core.has_ready:
            self.recent.add(base_offset, next_offset, batch, self.log.durable_offset)
        if not self.is_scheduled:
            self._manager.schedule(self)

    def change_members(self, configuration: Configuration) -> None:
        """Change the members: add or remove one voter, any learners. Raises `RaftRefusal`."""
        self._require_leader()
        self.core.propose_configuration(configuration)
        self.process_ready()

    def propose_trim(self, offset: int) -> Position:
        """Append a trim mark; see `trims`. Raises `RaftRefusal`."""
        if not self.leads or self._lost is not None:
            raise NotLeader(None)
        end = self.core.propose_trim(offset)
        self.process_ready()
        self._manager.schedule(self)
        return end

    def force_members(self, voters: Iterable[NodeId]) -> None:
        """Continue with these voters only; see `RaftCore.force_configuration`. Raises `ChangeRefused`.

        Does nothing if they already are the members.
        """
        forced = Configuration(voters=tuple(sorted(set(voters))))
        if self.error is not None or self._closed or forced == self.core.configuration:
            return
        before = self.core.configuration
        self.core.force_configuration(forced, FORCED_TERM_GAP)
        self.given_up |= set(before.members) - set(forced.voters)
        logger.warning(
            "%s: UNSAFE RECOVERY: removed replicas %s by request of an operator; %s continue at offset %d, later records on the removed replicas are lost",
            self.log.partition,
            [node for node in before.members if node not in forced.voters],
            list(forced.voters),
            self.log.end_offset,
        )
        self.process_ready()
        self._manager.schedule(self)

    def transfer_leadership(self, target: NodeId) -> None:
        """Start a leadership transfer to `target`; produce is refused meanwhile. Raises `RaftRefusal`."""
        self._require_leader()
        self.core.transfer_leadership(target)
        self.process_ready()

    def read_index(self, done: Callable[[int | None], None]) -> None:
        """Call `done` with the current commit offset, once leadership is confirmed; None: it was lost."""
        self.core.read_index(done)
        self.process_ready()
        self._manager.schedule(self)  # its heartbeats are sent at the end of the loop iteration

    def campaign(self) -> None:
        if self.error is None and not self._closed:
            self.core.campaign()
            self.process_ready()
            self._manager.schedule(self)

    def campaign_after(self, term: int) -> None:
        """Seek re-election in a later term if this replica leads in `term` or an earlier one."""
        if (
            self.error is None
            and not self._closed
            and self.core.role is Role.LEADER
            and self.core.term <= term
        ):
            self.core.abandon_term(term)
            self.process_ready()
            self.campaign()

    def call_later(self, seconds: float, callback: Callable[[int], None], argument: int) -> None:
        """Schedule a callback on the event loop, even if the group is closed meanwhile."""
        self._manager.loop.call_later(seconds, callback, argument)

    def _require_leader(self) -> None:
        if self.core.role is not Role.LEADER:
            raise NotLeader(self.core.leader)

    # Events, called by the manager.

    def step(self, message: Message | Trim, payload: memoryview, sender: NodeId, log_start: int = 0) -> None:
        """Process a message from a peer. Drop it if it is invalid or from a member that was removed by force.

        `log_start` is the log start offset that the leader sent with the message.
        """
        if self.given_up and sender in self.given_up:
            return
        if self.error is not None or self._closed:
            if message.term > self.core.term:
                self._manager.stepping_down.pop(self, None)
            return
        if self._lost is not None:
            self._truncate_lost(*self._lost)
        if type(message) is Trim:
            log_start = message.offset
        else:
            self._step_core(message, payload, sender)
        if log_start > self.log.start_offset:
            self._handle_trim(message.term, log_start, sender)

    def _step_core(self, message: Message, payload: memoryview, sender: NodeId) -> None:
        if isinstance(message, AppendRequest):
            if not self._accepts_run(message, payload, sender):
                self._payload = None
                return
        elif type(message) is ResetRequest:
            self._state = bytes(payload)
        if self._payload is None:  # data is acknowledged by `process_events`
            self.core.wants_commits = not self.leads and self.owner.group_wants_commits()
        self.core.step(message)
        self.process_ready()
        self._payload = None
        self._state = b""
        if self.on_follower_progress is not None:
            self.on_follower_progress()

    def _accepts_run(self, request: AppendRequest, payload: memoryview, sender: NodeId) -> bool:
        """Parse the request's batches into `_payload`. Return False to drop the request, which the leader then repeats."""
        core, run = self.core, request.run
        if run is None:
            return True
        if (
            self.log.state is State.SUSPENDED
        ):  # the batches would wait in memory for as long as the disk fails
            self.note_dropped(sender, "the log cannot be written")
            return False
        space = self._space
        if space.congested or (
            space.refusing
            and space.refusal(
                self.log.partition.topic, is_required=self.followers.majority_needs_this_node(sender)
            )
        ):
            self._manager.refused_runs += 1
            self.note_dropped(sender, "the disk is overloaded" if space.congested else "the disk is full")
            return False
        self._payload = batch_lists.split_run(payload, run)
        if self._payload is None:
            self.note_dropped(sender, "its batches do not match its header")
            return False
        if core.log.start.offset == core.log.end_offset:
            self.filled_term = request.term
        if batch_lists.has_removed_records(self._payload, run) and request.term >= core.term:
            return request.term == core.term and self._manager.copies.accepts_compacted(
                self, sender, run, request.end.marks
            )
        return True

    def note_dropped(self, leader: NodeId, cause: str) -> None:
        """Count and log an append request that this follower dropped."""
        self._manager.stalls.dropped(self, leader, cause)

    def note_changed(self) -> None:
        """Record that the in-sync replicas may have changed."""
        self._manager.note_changed(self)

    def note_stall(self, follower: NodeId, cause: str) -> None:
        """Record why this leader could not send data to a follower."""
        self._manager.stalls.note(self, follower, cause)

    def tick(self) -> None:
        if self.error is None:
            self.core.tick()
            self.process_ready()

    def process_events(self) -> None:
        """Report durability to the core and send new proposals. Runs once per loop iteration that had events."""
        self.is_scheduled = False
        if self.error is not None or self._closed:
            return
        if self._lost is not None:
            self._truncate_lost(*self._lost)
        store = self.store
        self.core.wants_commits = not self.leads and self.owner.group_wants_commits()
        offset, marks = (-1, -1) if store.busy else (self.log.durable_offset, store.marks_durable)
        self.core.advance(store.generation, offset, marks, store.hard_state_durable)
        self.process_ready()
        self._report_progress()
        if self.on_follower_progress is not None:
            self.on_follower_progress()

    def peer_down(self, node: NodeId) -> None:
        if self.error is None:
            self.core.peer_down(node)
            self.process_ready()
            if self.on_follower_progress is not None:
                self.on_follower_progress()

    def peer_up(self, node: NodeId) -> None:
        """Notify the core that `node` is up again, and resend the log start offset."""
        if self.error is None:
            self.core.peer_up(node)
            self._send_trim()
            self.process_ready()

    def read_done(self, peer: NodeId, offset: int, run: Run | None, data: list[Buffer]) -> None:
        """Pass batches that were read for a lagging follower to the core. `run` is None if they are not available."""
        if self.error is not None or self._closed:
            return
        if self._read_retry is not None:
            run = None  # the core may not know the log's start, and deleted records would look compacted
        if run is not None:
            self.staged[peer] = (run, data)
        self.core.read_done(peer, offset, run)
        self.process_ready()

    async def all_have_log_below(self, offset: int) -> bool:
        """Return whether every other member has the log below `offset`, so that tombstones there may be removed."""
        return await self._manager.copies.all_have_log_below(self, offset)

    async def close(self) -> None:
        """Leave the group; the log stays."""
        self._closed = True
        # `log.copies` stays: without it, compaction would purge tombstones as if there were no other replicas.
        self.log.on_start_moved = self.log.on_damage = None
        self.recent.clear()
        if self.leads:
            self._stop_leading()
        await self.store.close()
        if self._trimming is not None:
            await asyncio.wait({self._trimming})

    # Ready.

    def process_ready(self) -> None:
        core = self.core
        while core.has_ready and self.error is None:
            self._apply_ready(core.ready())
        if core.needs_earlier_tick(self.scheduled_tick):
            self._manager.watch(self)

    def _apply_ready(self, ready: Ready) -> None:
        store = self.store
        if ready.hard_state is not None or ready.replacement is not None or ready.missing_entries:
            self._apply_state_changes(ready)
        if ready.reset is not None:
            self.recent.clear()
            store.reset(ready.reset, self._state)
        if ready.truncation is not None:
            self.recent.truncate(ready.truncation.end.offset)
            store.truncate(ready.truncation)
        if ready.marks:
            store.write_marks(ready.marks)
        if ready.run is not None:
            store.write_batches(self._batches_from(ready.run.base_offset))
        for message in ready.messages:
            self._send(message)
        for heartbeat in ready.heartbeats:
            self._outbox.add(heartbeat.to, self.group_id, heartbeat)
            if heartbeat.quiet and self.log.start_offset > 0:
                # A trim has no response, but this heartbeat is repeated until it gets one.
                self._outbox.add(heartbeat.to, self.group_id, Trim(heartbeat.term, self.log.start_offset))
        for request in ready.reads:
            self._manager.recovery.request(self, request)
        if ready.configuration is not None:
            self._manager.members_changed(self)
        if ready.commit is not None and self.log.damage:
            self.update_damaged_from()
        if ready.leadership is not None or ready.commit is not None:
            self._report_progress()
        for read in ready.read_indexes:
            if callable(read.token):
                read.token(read.offset)

    def _apply_state_changes(self, ready: Ready) -> None:
        if ready.hard_state is not None:
            if ready.hard_state.integrity is not self.store.integrity:
                self._manager.refill.integrity_changed(self)
            self.store.write_hard_state(ready.hard_state)
        if ready.replacement is not None:
            self._manager.replacements.request(self, ready.replacement)
        for missing in ready.missing_entries:
            self._manager.refill.check_lost(self, missing)

    def _batches_from(self, offset: int) -> Batches:
        """The batches of the request being processed that this log does not have yet."""
        batches = self._payload or []
        if batches:
            first = batches[0][0]
            if first.base_offset < offset:
                return starting_at(batches, offset)
        return batches

    def _send(self, message: Message) -> None:
        if isinstance(message, AppendRequest):
            self._send_append(message)
        elif type(message) is ResetRequest:
            try:
                state = self.owner.group_state(message.start.offset)
            except (StorageError, OSError) as error:
                self._read_failed(error)
                return  # the core repeats the request after the next heartbeat
            self._outbox.add(message.to, self.group_id, message, [state] if state else [])
        else:
            self._outbox.add(message.to, self.group_id, message)

    def _send_append(self, request: AppendRequest) -> None:
        run = request.run
        batches = [] if run is None else self._find_batches(request.to, run)
        if batches is not None:
            self._outbox.add(request.to, self.group_id, request, batches, self.log.start_offset)
        elif run is not None:
            self.core.run_unavailable(request.to, run)

    def _find_batches(self, peer: NodeId, run: Run) -> list[Buffer] | None:
        """Return the batches of a run: staged for this follower, from memory, or from the log.

        Return None if the page cache lacks exactly that run. `Recovery` then reads it, and tells compaction from corruption.
        """
        staged = self.staged.get(peer) if self.staged else None
        if staged is not None and staged[0] == run:
            del self.staged[peer]
            return staged[1]
        batches = self.recent.gather(run.base_offset, run.next_offset)
        if batches is not None:
            size = 0
            for batch in batches:
                size += len(batch)
            return batches if size == run.bytes else None
        try:
            read = read_from(self.log, run.base_offset, run.bytes, run.next_offset)
            read.copy_cached()
            data = memoryview(read.checked() if read.bytes == run.bytes else b"")
        except (NotCached, CorruptFile, OffsetOutOfRange, OSError):
            return None
        if batch_lists.split_run(data, run) is None or self.find_mismatch(
            data, run.base_offset, run.next_offset
        ):
            return None
        return [data]

    # Lost logs.

    def mark_log_lost(self) -> None:
        """Stop trusting the log, which may lack entries or votes."""
        if self.error is None and not self._closed:
            self.core.lose_log()
            self.process_ready()
            if self.core.recovery.needs_all_votes:
                self.accept_loss()  # the operator has named this replica a survivor, and the election waits for it

    def accept_loss(self) -> None:
        """Accept the loss of entries at an operator's request, so that this replica votes and counts towards
        majorities again.
        """
        if self.error is None and not self._closed:
            salvage.accept_loss(self, self._manager.assignment(self.log))
            self._manager.schedule(self)

    # Damage.

    def find_mismatch(self, data: memoryview, offset: int, end: int) -> tuple[int, int, int] | None:
        """Return the first batch in `data`, read from [offset, end), whose offset or term is corrupt; see `batches`."""
        return find_mismatch(data, offset, self.term_at, end=end)

    def _damage_changed(self, log: "Log") -> None:
        """The damaged ranges of the log changed: start a repair, and transfer leadership to an intact replica."""
        self.unrecoverable = False
        self.update_damaged_from()
        if log.damage:
            self._manager.repair.add(self)
            self._transfer_to_intact(log.damage[0].start)
        self._manager.schedule(self)

    def mark_unrecoverable(self) -> None:
        """Stop waiting for the repair of batches that no member has intact."""
        self.unrecoverable = True
        self.update_damaged_from()
        self._manager.schedule(self)

    def update_damaged_from(self) -> None:
        """Report the first damaged uncommitted offset to the core.

        Committed offsets do not matter for commit, and damage that no replica can repair is ignored.
        """
        commit = self.core.commit.offset
        holes = [damage for damage in self.log.damage if damage.end > commit]
        self.core.set_damaged_from(max(holes[0].start, commit) if holes and not self.unrecoverable else None)

    def damaged(self, offset: int, reason: str) -> None:
        """Data that a follower needs from `offset` on is damaged: transfer leadership to an intact replica.

        The damaged data is kept: it may be the last copy. Without an intact replica this one continues to lead.
        """
        manager = self._manager
        manager.damaged_reads += 1
        for follower in self.core.configuration.members:
            if follower != self.node and self.followers.durable_offset_of(follower) <= offset:
                self.note_stall(follower, f"the leader's log is corrupt at offset {offset}")
        if manager.clock.now < self._next_transfer_tick:
            return
        best_successor = self._transfer_to_intact(offset)
        self.log.check_soon(offset)
        logger.error(
            "%s: cannot replicate from offset %d, the data on disk is damaged: %s; %s",
            self.log.partition,
            offset,
            reason,
            "no other replica has a copy"
            if best_successor is None
            else f"node {best_successor} will take over as leader",
        )

    def truncate_damaged_end(self, offset: int) -> None:
        """Truncate the damaged end of the log from `offset` on, which was never committed."""
        if offset < self.core.commit.offset:
            return  # committed meanwhile: the followers received it from memory
        logger.warning(
            "%s: truncating from offset %d: damaged on disk and never committed",
            self.log.partition,
            offset,
        )
        self.unsynced_data_lost(offset, self.store.marks_durable)

    def _transfer_to_intact(self, offset: int) -> NodeId | None:
        """Transfer leadership to a replica that has the data at `offset`; None: there is none, or an attempt was recent."""
        manager, leading = self._manager, self.core.leading
        if leading is None or manager.clock.now < self._next_transfer_tick:
            return None
        self._next_transfer_tick = (
            manager.clock.now + TRANSFER_RETRY_ELECTIONS * manager.config.raft.election_ticks
        )
        best_successor = leading.best_successor(offset)
        if best_successor is not None:
            try:
                self.core.transfer_leadership(best_successor)
            except RaftRefusal as refusal:
                logger.warning("%s: cannot transfer leadership: %s", self.log.partition, refusal)
            manager.schedule(self)
        return best_successor

    def _report_progress(self) -> None:
        """Report a higher durable offset or high watermark and leadership changes to the owner."""
        core = self.core
        durable = core.log.durable.offset
        if durable > self._reported_durable:
            self._reported_durable = durable
            self.owner.group_durable(durable)
        committed = min(core.commit.offset, durable)
        if committed > self._settled:
            self._settled = self.log.delete_limit = committed
            if self._trim_to:
                self._maybe_start_trim()
        if core.commit.offset > max(committed, self.high_watermark) and self._may_run_ahead():
            committed = core.commit.offset
        if committed > self.high_watermark:
            self.high_watermark = committed
            self.owner.group_committed(committed)
        leading = core.leading
        if leading is None:
            if self.leads:
                self._stop_leading()
        elif not self.leads:
            if core.commit >= leading.term_start:
                self._start_leading(leading.term_start.offset)
        else:
            self.recent.forget_below(min(leading.replicated_offset(), durable))
        if core.term != self._reported_term or core.leader != self._reported_leader:
            self._reported_leader, self._reported_term = core.leader, core.term
            self.owner.group_leader_changed(core.leader, core.term)
            self._manager.leader_changed(self)

    def _may_run_ahead(self) -> bool:
        """Return whether the high watermark may pass the durable offset, and reserve the memory for that."""
        return (
            (self.leads or self.core.wants_commits)
            and self.group_id != CONTROLLER_GROUP
            # Otherwise the log differs from the core's view of it.
            and not self.store.busy
            and self._lost is None
            and self.error is None
            and self.log.reserve_ahead()
        )

    def _stop_leading(self) -> None:
        self.leads = False
        self.recent.clear()
        self.staged.clear()
        self.owner.group_stepped_down()

    def _start_leading(self, before: int) -> None:
        if (
            self._settled >= before
            and not self.store.busy
            and self._lost is None
            and self._read_retry is None
        ):
            self.leads = True
            self._apply_committed_trim(self._settled)
            self._send_trim()
            try:
                self.owner.group_became_leader(self.core.term)
            except (StorageError, OSError) as error:
                self.leads = False
                self._read_failed(error)
                self._transfer_to_intact(before - 1)
                return
            if self.log.damage and not self.unrecoverable:
                self._transfer_to_intact(self.log.damage[0].start)

    def _read_failed(self, error: Exception) -> None:
        if not report_cause(error, f"reading {self.log.partition}"):
            logger.warning("%s: cannot read the log, trying again: %s", self.log.partition, error)
        if self._read_retry is None:
            self._read_retry = self._manager.loop.call_later(READ_RETRY_S, self._retry_reads)

    def _retry_reads(self) -> None:
        self._read_retry = None
        if not self._closed:
            self._start_moved(self.log)
            self._manager.schedule(self)

    # Storage events.

    def durability_advanced(self, _log: "Log | None" = None) -> None:
        if not self.is_scheduled:
            self._manager.schedule(self)

    def batch_appended(self, header: BatchHeader, batch: Buffer) -> None:
        self.owner.group_appended(header, batch)

    def log_truncated(self, end_offset: int) -> None:
        self._reported_durable = min(self._reported_durable, end_offset)
        self.owner.group_truncated(end_offset)

    def log_data_lost(self, end_offset: int) -> None:
        self._reported_durable = min(self._reported_durable, end_offset)
        self.owner.group_data_lost(end_offset)

    async def truncation_written(self) -> None:
        await self.owner.group_refresh()

    def log_reset(self, start_offset: int, state: bytes) -> None:
        self._reported_durable = start_offset
        self.owner.group_reset(start_offset, state)

    def unsynced_data_lost(self, offset: int, marks: int) -> None:
        """Note that unsynced data was lost. This may be called while a Ready is processed, so the core is
        informed later.
        """
        if self._lost is not None:
            offset, marks = min(offset, self._lost[0]), min(marks, self._lost[1])
        self._lost = (offset, marks)
        if self.high_watermark > self._settled:
            # At once, or a consumer's committed offset would be out of range.
            self.high_watermark = self._settled
            self.owner.group_rewound(self._settled)
            if self.leads:
                self._stop_leading()
        self._manager.schedule(self)

    def _truncate_lost(self, offset: int, marks: int) -> None:
        """Remove the lost entries from the core, and truncate the log to the core's log end."""
        self._lost = None
        core = self.core
        self.recent.truncate(offset)
        marks_before = core.log.end.marks
        core.unsynced_data_lost(offset, marks)
        if core.log.end.marks < marks_before:
            self.owner.group_marks_lost()
        self.store.truncate_to(core.log.end, core.log.generation)
        self.process_ready()
        self._report_progress()

    def failed(self, error: StorageError) -> None:
        """Take this replica offline after its log failed, and give up leadership."""
        if self.error is None:
            self.error = error
            self.recent.clear()
            if self.leads:
                self._stop_leading()
            if self.core.role is Role.LEADER:
                self._manager.stepping_down[self] = 0
            self.owner.group_failed(error)

    def step_down(self, attempt: int) -> None:
        """The log failed on the leader: ask another voter to start an election.

        This node is still alive, so in a quiet group no follower would notice that the leader is offline.
        """
        core = self.core
        others = [voter for voter in core.configuration.voters if voter != core.node]
        if others:
            to = others[attempt % len(others)]
            self._outbox.add(to, self.group_id, TimeoutNow(sender=core.node, to=to, term=core.term))

    # Log start offset.

    def _start_moved(self, log: "Log") -> None:
        core = self.core
        if self.error is None and log.start_offset <= core.commit.offset:
            try:
                core.start_moved(first_batch_offset(log))
            except (StorageError, OSError) as error:
                self._read_failed(error)
            self.store.start_moved(core.log)
            if core.leading is not None:
                core.leading.wake()  # the trim may be lost, and is sent again before the group goes quiet
            self._send_trim()
            self.process_ready()

    def _send_trim(self) -> None:
        """Send the log start offset to the followers, which then remove older records from their disks.

        That offset depends on the leader's config and metadata, so it deletes no archived records (ADR 71).
        """
        if self.core.leading is not None and self.log.start_offset > 0:
            for node in self.core.configuration.members:
                if node != self.core.node:
                    self._outbox.add(node, self.group_id, Trim(self.core.term, self.log.start_offset))

    def _handle_trim(self, term: int, offset: int, sender: NodeId) -> None:
        if term == self.core.term and sender == self.core.leader and self.error is None:
            self._trim_to = max(self._trim_to, offset)
            if not self.store.busy:
                self._apply_committed_trim(self.log.local_start_offset)
            self._maybe_start_trim()

    def _apply_committed_trim(self, limit: int) -> None:
        trimmed = min(self.core.log.trimmed_offset(self.core.commit), limit)
        if trimmed > self.log.bounds.deleted_below:
            self.log.delete_before(trimmed)

    def _trim_limit(self) -> int:
        """Return the offset below which this follower may remove its records now."""
        if self.group_id == CONTROLLER_GROUP and self._settled < self._trim_to:
            # This log is replayed from its start, and only the leader's start offset has a snapshot.
            return self.log.local_start_offset
        return min(self._trim_to, self._settled)

    def _maybe_start_trim(self) -> None:
        busy = self._trimming is not None or self.store.busy or self.leads or self._closed
        if not busy and self._trim_limit() > self.log.local_start_offset:
            self._trimming = self._manager.loop.create_task(self._trim_prefix())

    async def _trim_prefix(self) -> None:
        try:
            offset = self._trim_limit()
            if self.core.log.trimmed_offset(self.core.commit) >= offset:
                await self.log.trim_prefix(offset)
            else:
                await self.log.drop_prefix(offset)
        except (OperatingError, OSError) as error:
            logger.warning("%s: cannot delete old segments now: %s", self.log.partition, error)
            return
        finally:
            self._trimming = None
        self._maybe_start_trim()  # the high watermark may have risen meanwhile
