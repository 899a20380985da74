"""A node of the Raft simulation: the real `RaftCore` with a model of its driver, on a simulated disk and network."""

from collections.abc import Callable, Sequence
from functools import partial
from typing import TYPE_CHECKING, NamedTuple

from engine.model.ids import NodeId
from engine.raft import quorum
from engine.raft.config import TickClock
from engine.raft.core import RaftCore
from engine.raft.entries import Position, Run
from engine.raft.errors import RaftRefusal
from engine.raft.integrity import Integrity, Replacement
from engine.raft.log_view import LogView
from engine.raft.messages import AppendRequest, VoteRequest, VoteResponse
from engine.raft.ready import MissingEntries, Ready, Role
from tests.simulation import disk as disks
from tests.simulation.checkers import Chain, require
from tests.simulation.clocks import HostClock
from tests.simulation.disk import (
    Batch,
    DataWrite,
    Disk,
    HardStateWrite,
    Image,
    MarkWrite,
    StartWrite,
    TruncateWrite,
)

if TYPE_CHECKING:
    from tests.simulation.world import World


REFILL_TICKS = 5
"""The interval between refill requests to the leader."""


class Envelope(NamedTuple):
    """A Raft message and its record batches."""

    message: object
    batches: tuple[Batch, ...] = ()
    incarnation: int = 0
    """The sender's incarnation, which grows with every restart."""


class Proposal(NamedTuple):
    batch: Batch
    term: int


class Host:
    def __init__(self, world: World, node: NodeId, disk: Disk) -> None:
        self.world = world
        self.node = node
        self.disk = disk
        self.clock = TickClock()
        self.core: RaftCore | None = None
        self.incarnation = 0
        self.waiting: list[Proposal] = []
        self.reads: dict[object, int] = {}
        self.heard: dict[NodeId, tuple[int, int]] = {}
        self.down: set[NodeId] = set()
        self.chain = Chain(disk.durable.start, 0)
        self.verified: Position = disk.durable.start
        self.received: tuple[Batch, ...] = ()
        self.stepped: object = None
        self.reported_generation = 0
        self.repairable: list[Batch] = []
        self.backup: Image | None = None
        """An earlier copy of the disk."""
        self.wall = HostClock(lambda: world.now_ms)
        self.written_ms: dict[int, int] = {}
        """The write time of each batch according to this host's clock, by base offset."""

    @property
    def leads_ahead_of_disk(self) -> bool:
        """Whether this is a leader that has committed records which its own disk lacks."""
        core = self.core
        return (
            core is not None
            and core.role is Role.LEADER
            and core.commit.offset > self.disk.durable.end_offset
        )

    # --- start and crash ---

    def start(self) -> None:
        self.wall.start()
        image = self.disk.volatile
        epochs: list[tuple[int, int]] = []
        for batch in image.batches:
            if not epochs or epochs[-1][0] != batch.term:
                epochs.append((batch.term, batch.base_offset))
        log = LogView.restore(
            image.configuration,
            start=image.start,
            start_term=image.start_term,
            marks=image.marks,
            end_offset=image.end_offset,
            epochs=epochs,
        )
        for stored_image in (self.disk.durable, self.disk.volatile):
            TruncateWrite(log.end, 0).apply(stored_image)
        self.incarnation += 1
        self.disk.generation = self.disk.hard_state_number = self.reported_generation = 0
        self.clock = TickClock()
        self.core = RaftCore(
            self.node,
            config=self.world.config,
            clock=self.clock,
            random_below=self.world.random_below,
            log=log,
            term=image.term,
            vote=image.vote,
            integrity=image.integrity,
        )
        self.core.wants_commits = self.node in self.world.waiting
        self.world.terms.check_term(self.node, self.core.term)
        self.heard = {}
        self.down = set()
        self._rebuild_chain()
        self.drain()
        self.repair_damage(self.incarnation)

    def crash(self) -> None:
        self.core = None
        self.waiting.clear()
        self.reads.clear()
        self.disk.crash(self.world.random)

    def _rebuild_chain(self) -> None:
        core = self.core
        log = core.log
        self.chain = Chain(log.start, self.disk.volatile.start_hash)
        self.verified = log.start
        marks = list(log.marks)
        batches = [
            batch._replace(is_damaged=False, is_misplaced=False) for batch in self.disk.volatile.batches
        ]
        while marks or batches:
            if marks and (not batches or marks[0].offset <= batches[0].base_offset):
                mark = marks.pop(0)
                self._extend_chain(mark.after, mark.term, mark)
            else:
                batch = batches.pop(0)
                position = Position(batch.next_offset, self.chain.end.marks)
                require(batch.term == log.term_at(position), f"node {self.node} restarts with {batch}")
                self._extend_chain(position, batch.term, batch)
        require(self.chain.end == log.end, f"node {self.node}: log ends at {log.end}, disk {self.chain.end}")

    def _extend_chain(self, position: Position, term: int, entry: object) -> None:
        self.world.logs.has(self.node, term, position, self.chain.append(position, entry))

    # --- inputs ---

    def tick(self) -> None:
        self.clock.now += 1
        self._check_peer_liveness()
        deadline = self.core.next_deadline_tick
        if deadline is not None and deadline <= self.clock.now:
            self.core.tick()
        self.drain()

        voters = self.disk.durable.configuration.voters
        if len(voters) == 2 and self.node in voters and not (self.world.change or self.world.early_change):
            self.core.waive(set(voters) - {self.node})
        if self.core.wants_refill and self.clock.now % REFILL_TICKS == 0:
            self.world.call(self, self.core.leader, self._handle_refill_request)

    # --- refilling a lost log: a model of `engine.raft.refill` ---

    def _replace_log(self, core: RaftCore) -> None:
        if core is self.core:
            self.crash()
            self.disk.lose_log(
                Image(self.disk.durable.configuration, core.term, core.vote), Integrity.LEARNING
            )
            self.start()

    @staticmethod
    def _handle_refill_request(leader: Host, requester: Host) -> Callable[[], None] | None:
        """Handle a refill request on the leader; return the callback to run on the requester, or None if refused."""
        try:
            position = leader.core.refill(requester.node, requester.incarnation)
        except RaftRefusal:
            return None
        term = leader.core.term
        leader.drain()
        return lambda: requester.core.refilled_at(term, position)

    @staticmethod
    def _handle_has_entry(
        term: int, missing: MissingEntries, follower: Host, leader: Host
    ) -> Callable[[], None] | None:
        if follower.core.has_entries(term, missing.position, missing.term):
            return lambda: leader.core.confirm_entries(missing.node)
        return None

    def _check_peer_liveness(self) -> None:
        now = self.clock.now
        for peer, (last_contact_tick, _) in list(self.heard.items()):
            if now - last_contact_tick > self.world.config.election_ticks:
                del self.heard[peer]
                self.down.add(peer)
                self.core.peer_down(peer)

    def note_contact(self, peer: NodeId, incarnation: int) -> None:
        last_incarnation = self.heard.get(peer)
        self.heard[peer] = (self.clock.now, incarnation)
        if last_incarnation is not None and last_incarnation[1] != incarnation:
            self.core.peer_down(peer)
            self.drain()
            self.core.peer_up(peer)
        elif peer in self.down:
            self.down.discard(peer)
            self.core.peer_up(peer)
        self.drain()

    def is_current(self, envelope: Envelope) -> bool:
        """Return whether the message is from the sender's latest known incarnation, as `NodeLiveness` checks."""
        sender = envelope.message.sender
        last_incarnation = self.heard.get(sender)
        if last_incarnation is not None and envelope.incarnation < last_incarnation[1]:
            return False
        self.note_contact(sender, envelope.incarnation)
        return self.core is not None

    def receive(self, envelope: Envelope) -> None:
        if any(batch.is_damaged for batch in envelope.batches):
            return  # checksum mismatch
        self.received = envelope.batches
        self.stepped = envelope.message
        self.core.step(envelope.message)
        require(
            self.core.replacement is not Replacement.DIVERGED,
            f"node {self.node}: {envelope.message} conflicts with committed entries",
        )
        self.drain()
        self.received = ()
        self.stepped = None

    def propose(self, payload: str, width: int) -> None:
        core = self.core
        if core.refusal(len(payload)) is not None:
            return
        if self.world.clock_jump:
            self.wall.check_record()
        base = core.end_offset
        batch = Batch(
            base, base + width, core.term, payload, true_created_ms=self.world.now_ms, has_time=width % 2 == 0
        )
        self._write(batch)
        core.propose(base, base + width, len(payload))
        self._extend_chain(Position(base + width, self.chain.end.marks), core.term, batch)
        self.waiting.append(Proposal(batch, core.term))
        if self.world.random.random() < 0.7:
            self.drain()

    def _write(self, batch: Batch) -> None:
        self.written_ms[batch.base_offset] = self.wall.stamp()
        self.disk.write(DataWrite(batch))

    def read(self, token: object) -> None:
        try:
            self.core.read_index(token)
        except RaftRefusal:
            return
        self.reads[token] = self.world.acknowledged.high
        self.drain()

    def synced(self) -> None:
        """Complete the sync in flight and report the durable state to the core."""
        disk = self.disk
        before = disk.durable.end_offset, disk.durable.mark_count
        disk.end_sync()
        core = self.core
        if disk.hard_state_number:
            core.advance(hard_state=disk.hard_state_number)
        if disk.generation == core.generation:
            after = disk.durable.end_offset, disk.durable.mark_count
            if after != before or disk.generation != self.reported_generation:
                self.reported_generation = disk.generation
                core.advance(generation=disk.generation, offset=after[0], marks=after[1])
        self.drain()

    def lose_tail(self) -> None:
        core = self.core
        if core.generation != self.disk.generation or not self.disk.lose_tail():
            return
        image = self.disk.durable
        core.unsynced_data_lost(image.end_offset, image.mark_count)
        self.disk.generation = self.reported_generation = core.generation
        self._truncate(core.log.end)
        TruncateWrite(core.log.end, core.generation).apply(self.disk.volatile)
        self.verified = min(self.verified, core.commit)
        self.drain()

    def move_start(self, *, by_age: bool = False) -> None:
        """Apply retention: delete a prefix of the committed, durable batches."""
        core, batches = self.core, self.disk.volatile.batches
        limit = min(core.commit.offset, core.log.durable.offset)
        boundaries = [
            batch.next_offset for batch in batches if core.log.start.offset < batch.next_offset <= limit
        ]
        if by_age:
            written_ms = [self.written_ms[batch.base_offset] for batch in batches]
            count = self.wall.expired(batches, written_ms, limit)
            boundaries = boundaries[max(count - 1, 0) : count]
        if not boundaries or core.generation != self.disk.generation:
            return
        core.start_moved(self.world.random.choice(boundaries))
        log = core.log
        self.disk.write(
            StartWrite(
                log.start, log.start_term, self.chain.prefixes[log.start], log.start_configuration, None
            )
        )
        self.drain()

    # --- the driver ---

    def drain(self) -> None:
        while self.core is not None and self.core.has_ready:
            self._apply_ready(self.core.ready())
        if self.core is not None:
            self.world.schedule_sync(self)

    def _apply_ready(self, ready: Ready) -> None:
        core, disk, world = self.core, self.disk, self.world
        if ready.hard_state is not None:
            state = ready.hard_state
            if state.integrity is Integrity.COMPLETE is not disk.volatile.integrity:
                world.count("refilled")
                world.committed.refilled(self.node, min(core.commit, core.log.durable))
            disk.write(HardStateWrite(state.number, state.term, state.vote, state.integrity))
        if ready.reset is not None:
            start, term, configuration, generation = ready.reset
            require(start > self.verified, f"node {self.node} resets to {start}, committed {self.verified}")
            prefix = world.logs.prefix(term, start)
            disk.write(StartWrite(start, term, prefix, configuration, generation))
            self.chain = Chain(start, prefix)
            self.verified = start
            self.waiting.clear()
        if ready.replacement is not None:
            world.later(1, self._replace_log, core)
        for missing in ready.missing_entries:
            world.call(self, missing.node, partial(self._handle_has_entry, core.term, missing))
        if ready.truncation is not None:
            disk.write(TruncateWrite(ready.truncation.end, ready.truncation.generation))
            self._truncate(ready.truncation.end)
        if ready.truncation is not None or ready.reset is not None:
            self._report_damage()
        for mark in ready.marks:
            disk.write(MarkWrite(mark))
            self._extend_chain(mark.after, mark.term, mark)
        if ready.run is not None:
            self._append(ready.run)
        for message in ready.messages:
            # A pre-vote names a future term, and a message may precede a term change of the same step.
            world.terms.note_sent(self.node, min(message.term, core.term))
            if isinstance(message, VoteResponse) and message.granted:
                self._granted(message)
            if isinstance(message, AppendRequest) and message.run is not None:
                batches = self._payload(message.run)
                if batches is not None:
                    world.send(message, batches)
            else:
                world.send(message)
        for heartbeat in ready.heartbeats:
            world.send(heartbeat)
        for request in ready.reads:
            world.later(
                world.random.randint(0, 2 if world.is_healing else 30),
                self._serve_read,
                self.incarnation,
                request,
            )
        if ready.leadership is not None and ready.leadership.role is Role.LEADER:
            world.elections.leads(self.node, ready.leadership.term)
            world.committed.agrees(self.node, self.chain)
            world.on_elected(self)
        if ready.hard_state or ready.marks or ready.reset or ready.truncation:
            world.on_metadata_write(self)
        if ready.commit is not None:
            self._commit(ready.commit)
        for token, offset in ready.read_indexes:
            before = self.reads.pop(token)
            if offset is not None:
                world.acknowledged.read(self.node, offset, before)
                world.count("reads")

    def _granted(self, response: VoteResponse) -> None:
        if not response.prevote:
            self.world.elections.votes(self.node, response.term, response.to)
        request, log = self.stepped, self.core.log
        is_trusted = not self.core.lost_log
        if is_trusted and isinstance(request, VoteRequest) and request.sender == response.to:
            require(
                (request.last_term, request.last) >= (log.last_term, log.end),
                f"node {self.node} votes for node {response.to}, which has less",
            )

    def _append(self, run: Run) -> None:
        batches = [batch for batch in self.received if batch.base_offset >= run.base_offset]
        offset = run.base_offset
        for batch in batches:
            require(batch.base_offset == offset, f"{batch} does not follow offset {offset}")
            offset = batch.next_offset
            self._write(batch)
            self._extend_chain(Position(batch.next_offset, self.chain.end.marks), batch.term, batch)
        require(offset == run.next_offset, f"the batches end at {offset}, the run at {run.next_offset}")

    def _payload(self, run: Run) -> tuple[Batch, ...] | None:
        batches = tuple(
            batch
            for batch in self.disk.volatile.batches
            if run.base_offset <= batch.base_offset < run.next_offset
        )
        whole = (
            batches
            and batches[0].base_offset == run.base_offset
            and batches[-1].next_offset == run.next_offset
        )
        if not whole:
            return None
        return None if self._is_damaged(batches) else tuple(map(disks.as_read, batches))

    def _is_damaged(self, batches: Sequence[Batch]) -> bool:
        """Return whether any batch is corrupt. If so, a leader schedules a leadership transfer."""
        offsets = [batch.base_offset for batch in batches if not disks.looks_whole(batch)]
        if not offsets:
            return False
        self.world.count("damage")
        if self.core is not None and self.core.leading is not None:
            best_successor = self.core.leading.best_successor(offsets[0])
            if best_successor is not None:
                self.world.later(0, self._transfer_leadership, self.incarnation, best_successor)
        return True

    def _transfer_leadership(self, incarnation: int, best_successor: NodeId) -> None:
        if self.core is None or incarnation != self.incarnation:
            return
        try:
            self.core.transfer_leadership(best_successor)
        except RaftRefusal:
            return
        self.drain()

    def _serve_read(self, incarnation: int, request: object) -> None:
        """Serve a log read for a lagging follower with whole batches. The read sometimes returns nothing."""
        if self.core is None or incarnation != self.incarnation:
            return
        batches, size = [], 0
        for batch in self.disk.volatile.batches:
            if batch.base_offset < request.offset or batch.next_offset > request.upto:
                continue
            if batches and size + len(batch.payload) > request.bytes_max:
                break
            batches.append(batch)
            size += len(batch.payload)
        run = None
        if self._is_damaged(batches):
            batches = []
        if batches and batches[0].base_offset == request.offset and self.world.random.random() < 0.9:
            run = Run(request.offset, batches[-1].next_offset, batches[0].term, size)
        self.core.read_done(request.peer, request.offset, run)
        self.drain()

    # --- repairing corruption: a model of `engine.raft.repair` ---

    def repair_damage(self, incarnation: int) -> None:
        """Repair corrupt batches from peers, and report to the core any remaining corruption above the commit
        offset.
        """
        if self.core is None or incarnation != self.incarnation:
            return
        damaged = [batch for batch in self.disk.volatile.batches if not disks.looks_whole(batch)]
        lost = [batch for batch in damaged if not self._repair_batch(batch)]
        left = [batch for batch in self.disk.volatile.batches if not disks.looks_whole(batch)]
        self.repairable = [batch for batch in left if batch not in lost]
        self._report_damage()
        self.drain()
        if left:
            self.world.later(self.world.random.randint(10, 60), self.repair_damage, incarnation)

    def _report_damage(self) -> None:
        """Report the first known corrupt batch that is uncommitted and still in the log."""
        commit, batches = self.core.commit.offset, self.disk.volatile.batches
        holes = [batch for batch in self.repairable if batch.next_offset > commit and batch in batches]
        self.core.set_damaged_from(max(holes[0].base_offset, commit) if holes else None)

    def _repair_batch(self, damaged: Batch) -> bool:
        """Try to repair a batch from a peer. Return False if it is permanently lost because no other member has it."""
        core, world = self.core, self.world
        position, term = core.log.position_at(damaged.next_offset)
        lacking, silent = set(), False
        for peer in world.hosts.values():
            if peer is self or peer.node not in core.configuration.members:
                continue
            if peer.core is None or world.is_cut(self.node, peer.node):
                silent = True
                continue
            if peer.core.log.start.offset > damaged.base_offset:
                continue  # committed and already deleted on that peer
            if peer.core.log.contains(position, term):
                # Until the peer's truncation is durable, an older batch may be at this offset. Its term tells
                # them apart.
                key = (damaged.base_offset, damaged.term)
                copies = [
                    candidate
                    for candidate in peer.disk.durable.batches
                    if (candidate.base_offset, candidate.term) == key
                ]
                if copies and not copies[0].is_damaged:
                    require(
                        copies[0] == damaged._replace(is_damaged=False, is_misplaced=False),
                        f"node {self.node} is mended with {copies[0]}, it had {damaged}",
                    )
                    self.disk.repair(copies[0])
                    world.count("mended")
                    return True
                silent |= not copies
            elif (peer.core.leader, peer.core.term) == (self.node, core.term):
                lacking.add(peer.node)
            else:
                silent = True
        if core.leading is not None and quorum.was_never_committed(core.configuration.voters, lacking):
            if not self.disk.queue:
                self._truncate_damaged_end(damaged.base_offset)
            return True
        return silent

    def _truncate_damaged_end(self, offset: int) -> None:
        core, disk = self.core, self.disk
        if offset < core.commit.offset or core.generation != disk.generation:
            return
        self.world.count("forgotten")
        core.unsynced_data_lost(offset, disk.durable.mark_count)
        disk.generation = self.reported_generation = core.generation
        self._truncate(core.log.end)
        for image in (disk.durable, disk.volatile):
            TruncateWrite(core.log.end, core.generation).apply(image)
        self.verified = min(self.verified, core.commit)

    def _truncate(self, end: Position) -> None:
        self.chain.cut(end)
        self.waiting = [proposal for proposal in self.waiting if proposal.batch.next_offset <= end.offset]

    def _commit(self, commit: Position) -> None:
        world = self.world
        if commit < self.verified:
            require(commit >= self.core.log.durable, f"node {self.node}: commit went back to {commit}")
        world.committed.commits(self.node, self.chain, commit, self.verified)
        self.verified = commit
        core = self.core
        waiting = []
        for proposal in self.waiting:
            if proposal.term != core.term:
                continue
            if proposal.batch.next_offset <= commit.offset:
                batch = proposal.batch
                world.acknowledged.acknowledge(batch.base_offset, batch.next_offset, batch.payload)
                world.check_durable(self, batch)
                world.count("acknowledged")
            else:
                waiting.append(proposal)
        self.waiting = waiting
