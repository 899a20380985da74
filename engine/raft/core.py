"""The Raft state machine of one replica. README.md describes how to drive it.

Input: `step`, `tick`, `propose…`, `advance` and the other events. Output: `ready`. Pure: no clock, files, sockets or
callbacks.
"""

from collections.abc import Iterable

# The module, not its names: its .pxd binds the same calls to C when compiled.
import engine.raft.following as following
from engine.base.errors import InvariantError, invariant
from engine.model.ids import NodeId
from engine.raft import election
from engine.raft.config import RaftConfig, RandomBelow, TickClock
from engine.raft.entries import Position, Run
from engine.raft.errors import ChangeRefused, NotLeader, RaftRefusal
from engine.raft.integrity import Event, Integrity, Replacement
from engine.raft.leading import LeaderState
from engine.raft.log_view import LogView
from engine.raft.membership import Configuration
from engine.raft.messages import (
    AppendRequest,
    AppendResponse,
    CommitNotice,
    Heartbeat,
    HeartbeatResponse,
    Message,
    ResetRequest,
    TimeoutNow,
    VoteRequest,
    VoteResponse,
)
from engine.raft.ready import Leadership, Ready, Role
from engine.raft.recovery import Step
from engine.raft.replica import Replica

# Looking a member up on its enum class is slow.
_FOLLOWER = Role.FOLLOWER
_CANDIDATE = Role.CANDIDATE
_LEADER = Role.LEADER
_COMPLETE = Integrity.COMPLETE
_UNTRUSTED = Integrity.UNTRUSTED


class RaftCore(Replica):
    """One replica of one group."""

    __slots__ = (
        "_refilled_at",
        "_reported_commit",
        "_reported_leadership",
        "_silent_leader",
        "_votes",
        "leading",
    )

    def __init__(
        self,
        node: NodeId,
        *,
        config: RaftConfig,
        clock: TickClock,
        random_below: RandomBelow,
        log: LogView,
        term: int = -1,
        vote: NodeId | None = None,
        commit: Position | None = None,
        integrity: Integrity = Integrity.COMPLETE,
    ) -> None:
        """Start from the state on disk. `commit`, if known, is a lower bound of the committed position."""
        super().__init__(
            node,
            config=config,
            clock=clock,
            random_below=random_below,
            log=log,
            term=term,
            vote=vote,
            commit=commit,
            integrity=integrity,
        )
        self.leading: LeaderState | None = None
        """The leader's state; None on other replicas."""
        self._silent_leader: tuple[int, NodeId] | None = None
        """The term and node of the leader that timed out while this replica could not campaign."""
        self._votes: election.Votes | None = None
        self._refilled_at: tuple[int, Position] | None = None
        self._reported_commit = self.commit
        self._reported_leadership = self.role, self.term, self.leader

    # --- state ---

    @property
    def end_offset(self) -> int:
        """The log end offset: where the next proposal starts."""
        return self.log.end_offset

    @property
    def generation(self) -> int:
        """The number of truncations and resets of the log so far; see `advance`."""
        return self.log.generation

    @property
    def next_deadline_tick(self) -> int | None:
        """The next tick at which `tick` must be called; None: no timer is running."""
        return self._next_deadline_tick()

    def _next_deadline_tick(self) -> int | None:
        return self.election_deadline if self.leading is None else self.leading.next_deadline_tick()

    def needs_earlier_tick(self, scheduled_tick: int) -> bool:
        """Return whether a timer expires before `scheduled_tick`, which is negative if no tick is scheduled."""
        deadline = self._next_deadline_tick()
        if deadline is None:
            return False
        tick = deadline  # a C number when compiled
        return not 0 <= scheduled_tick <= tick

    def refusal(self, size: int) -> RaftRefusal | None:
        """The reason why `size` bytes cannot be proposed now, or None."""
        if self.leading is None:
            return NotLeader(self.leader)
        return self.leading.refusal(size)

    # --- events ---

    def configure(self, config: RaftConfig) -> None:
        """Apply `config` and restart all timers."""
        self.config = config
        if self.leading is not None:
            self.leading.restart_timers()
        else:
            waits = self.election_deadline is not None
            self.new_timeout()
            if not waits:
                self.election_deadline = None

    def tick(self) -> None:
        now = self.clock.now
        if self.leading is not None:
            self.leading.tick(now)
            self._drop_stale_role_state()
        elif self.election_deadline is not None and now >= self.election_deadline:
            self.campaign()

    def campaign(self) -> None:
        """Start an election, as after an election timeout. Leaders and non-voters start none."""
        if self.role is _LEADER:
            return
        if not self.may_campaign:
            self._wake_silent_leader()
            self.leader = None
            self.is_quiet = False
            self.new_timeout()
            self.has_ready = True
            return
        self._votes = election.start_prevote(self)
        self._count_votes()

    def _wake_silent_leader(self) -> None:
        """Contact this term's leader, as a voter's pre-vote would. It may be quiet and unaware of the outage."""
        if self.leader is not None:
            self._silent_leader = (self.term, self.leader)
        if self._silent_leader is not None and self._silent_leader[0] == self.term:
            following.wake_leader(self, self._silent_leader[1])

    def abandon_term(self, term: int) -> None:
        """Step down and adopt `term`, which has had another leader."""
        self._enter_term(term)

    def step(self, message: Message) -> None:
        """Process a message from a peer. Stale, duplicate and invalid messages are ignored."""
        if message.to != self.node or message.sender == self.node:
            return
        term = message.term
        if type(message) is VoteRequest:  # an `isinstance` that fails is several times slower
            self._step_vote_request(message)
        elif term < self.term:
            self._step_stale(message)
        elif type(message) is VoteResponse:
            if term > self.term and not (message.prevote and message.granted):
                self._enter_term(term)
            self._step_vote_response(message)
        else:
            if term > self.term:
                self._enter_term(term)
            self._step_current(message)
        self._drop_stale_role_state()

    def propose(self, base_offset: int, next_offset: int, size: int) -> None:
        """Replicate [base_offset, next_offset), `size` bytes, already appended to storage with the current term.

        The caller has checked `refusal`.
        """
        if self.leading is None:
            raise InvariantError("proposal on a replica that is not the leader")
        self.leading.propose(base_offset, next_offset, size)

    def propose_configuration(self, new: Configuration) -> None:
        """Change the members: add or remove one voter, any learners. Raises a `RaftRefusal`."""
        self._require_leader().propose_configuration(new)
        self._drop_stale_role_state()

    def propose_trim(self, offset: int) -> Position:
        """Propose to delete the committed records below `offset`; return the position to commit. Raises a `RaftRefusal`."""
        return self._require_leader().propose_trim(offset)

    def force_configuration(self, new: Configuration, skipped_terms: int = 0) -> None:
        """Continue with the voters of `new` only: the other members are permanently lost. Raises `ChangeRefused`.

        Unsafe: entries that only the removed members had are lost, even committed ones. All remaining voters must take part in the
        election, so the most complete log wins, and the winner writes the new configuration after its term mark. Until then
        it is kept in memory only: repeat the call after a crash.
        """
        if self.node not in new.voters:
            raise ChangeRefused(f"node {self.node} is not among the remaining members")
        if self.configuration == new and not self.is_removed:
            return
        if self.trusts_leader():
            raise ChangeRefused(
                f"node {self.leader} is an active leader: forced reconfiguration is not needed"
            )
        self.recovery.transition(Step.ONLY_SURVIVORS_VOTE)
        self.force_members(new)
        self.become_follower(self.term + skipped_terms, None)
        self._drop_stale_role_state()
        self.campaign()

    # --- integrity ---

    def has_entries(self, term: int, position: Position, position_term: int) -> bool:
        """Whether this replica still has a position that it acknowledged to the leader of `term`. If not, its log is lost."""
        if term != self.term or self.leading is not None or self.integrity is _UNTRUSTED:
            return False
        if position <= self.commit or self.log.contains(position, position_term):
            return True
        if self.needs_refill:
            return True  # the loss is expected and already restricts its votes, so the leader may resend the entries
        self.lose_log()
        return False

    def confirm_entries(self, node: NodeId) -> None:
        """Follower `node` confirmed that it still has the entries it acknowledged."""
        if self.leading is not None:
            self.leading.confirm_entries(node)

    def lose_log(self) -> None:
        """Stop trusting the log, because acknowledged entries are missing on disk. Has no effect on a leader."""
        if self.leading is None and self.integrity is not _UNTRUSTED:
            self.transition(Event.LOSS_DETECTED)
            self._refilled_at = self.led_term = None
            self.drop_vote_requests()
            self.become_follower(self.term, self.leader)
            self._drop_stale_role_state()

    def refill(self, node: NodeId, start: int) -> Position:
        """Return the position up to which follower `node` must catch up after losing its log. Leader only.

        `start` identifies the follower's process; the follower passes the result to `refilled_at`. Raises a
        `RaftRefusal`.
        """
        position = self._require_leader().refill(node, start)
        self._drop_stale_role_state()
        return position

    def refilled_at(self, term: int, position: Position) -> None:
        """Record the leader's result of `refill`. Once `position` is committed, an untrusted log is redundant, and
        any other is complete if it is durable up to there.
        """
        if self.needs_refill:
            self._refilled_at = term, position
            self._drop_stale_role_state()

    def waive(self, nodes: Iterable[NodeId]) -> None:
        """Let `nodes` rely on this replica, whatever it has forgotten; `salvage` decides when that is allowed.

        The waiver is kept in memory. It narrows to the first leader, and ends when the replica is complete.
        """
        if self.needs_refill:
            self.recovery.waive(nodes)

    def accept_loss(self, members: Configuration, term: int) -> None:
        """Continue with the entries that `members` have left, in a term after `term`: the missing ones are lost.

        This replica does not campaign for some time, so that a complete log is elected first, and an empty one last.
        """
        if not self.needs_refill or self.recovery.waived_for == set(members.voters):
            return  # a repeated request must not postpone the election
        self.recovery.accept_loss(
            members.voters, self.clock.now, self.config.election_ticks, is_empty=self.log.end_offset == 0
        )
        if self.lost_log and not self.trusts_leader():
            # Its own configuration and term may be missing, or from the group's past.
            self.force_members(members)
            self._enter_term(max(term, self.term))

    @property
    def needs_refill(self) -> bool:
        """Whether this replica is not complete."""
        return self.integrity is not _COMPLETE

    @property
    def wants_refill(self) -> bool:
        """Whether this replica must request its catch-up position from the leader (`refill`)."""
        return self.needs_refill and self._refilled_at is None and self.leader is not None

    def _check_refilled(self, term: int, position: Position) -> None:
        if term != self.term:
            self._refilled_at = None  # ask the new leader
        elif self.integrity is not _UNTRUSTED and min(self.commit, self.log.durable) >= position:
            self._refilled_at = None
            self.transition(Event.CAUGHT_UP)
            following.send_append_response(self, None)

    def _step_untrusted(self, message: Message) -> None:
        """Follow the leader without taking its entries, until the log can be replaced."""
        if not isinstance(message, AppendRequest | Heartbeat | ResetRequest | CommitNotice):
            return
        self._on_leader_message(message.sender)
        if isinstance(message, Heartbeat):
            following.acknowledge_nothing(self, message)
        if message.sender in self.recovery.waived_for:
            self.replacement, self.has_ready = Replacement.WAIVED, True
        elif self._refilled_at is not None and message.commit >= self._refilled_at[1]:
            # A majority has committed without this replica since its loss. A leader alone may be deposed already.
            self.replacement, self.has_ready = Replacement.REDUNDANT, True

    def transfer_leadership(self, target: NodeId) -> None:
        """Transfer leadership to `target`; proposals are refused until it leads or an election timeout passed. Raises a `RaftRefusal`."""
        self._require_leader().transfer(target)

    def read_index(self, token: object) -> None:
        """Request a read index (thesis 6.4); a later Ready has a `ReadIndex` with `token`. Raises a `RaftRefusal`."""
        self._require_leader().read_index(token)

    def advance(self, generation: int = 0, offset: int = -1, marks: int = -1, hard_state: int = 0) -> None:
        """Report what is durable: data below `offset`, the first `marks` marks, hard state number `hard_state`."""
        if hard_state > self.hard_state_durable:
            self.note_hard_state_durable(hard_state)
            if self.role is _CANDIDATE and self._votes is not None:
                self._count_votes()
        if generation == self.log.generation and self.log.note_durable(offset, marks):
            self._durable_changed()
        self._drop_stale_role_state()

    def read_done(self, peer: NodeId, offset: int, run: Run | None) -> None:
        """Complete a `ReadRequest` with whole batches starting at `offset`, or with None if they are not
        available now.
        """
        if self.leading is not None:
            self.leading.read_done(peer, offset, run)

    def run_unavailable(self, peer: NodeId, run: Run) -> None:
        """The driver could not send `run` as described, for example because compaction has rewritten its batches."""
        if self.leading is not None:
            self.leading.run_unavailable(peer, run)

    def unsynced_data_lost(self, offset: int, marks: int) -> None:
        """Storage lost all unsynced data: only data below `offset` and the first `marks` marks remain, and are durable.

        A leader steps down: its followers may have the lost entries, and the next leader decides whether they are committed.
        A candidate steps down: it requested votes for a log that it no longer has.
        Only here can `commit` decrease, never below what was durable.
        """
        end = self.log.prefix(offset, marks)
        self.run = None
        if end < self.log.end:
            self.commit = min(self.commit, end)
            self.led_term = None
            self.truncate(end)
            self.log.note_durable(end.offset, end.marks)
            self.drop_vote_requests()
            if self.role is not _FOLLOWER:
                self.become_follower(self.term, None)
        self._drop_stale_role_state()

    def set_damaged_from(self, offset: int | None) -> None:
        """Durable data from `offset` on is damaged and not known to be committed; None: nothing is damaged.

        It stays in the log and counts in elections, but not towards a majority for commit.
        """
        if self.log.set_damaged_from(offset):
            self._durable_changed()
        self._drop_stale_role_state()

    def start_moved(self, offset: int) -> None:
        """The log start moved to `offset`, which is committed."""
        invariant(offset <= self.commit.offset, f"start {offset} beyond the commit {self.commit}")
        self.log.move_start(offset)
        self.advance_commit(self.log.start)
        self.matched = max(self.matched, self.log.start)

    def peer_down(self, node: NodeId) -> None:
        """Node `node` is down or restarted. If it is the leader, start a short election timeout."""
        if self.leading is not None:
            self.leading.peer_down(node)
        elif node == self.leader:
            self.is_quiet = False
            self.last_contact_tick = None
            self.election_deadline = self.clock.now + self.random_below(
                self.config.leader_down_election_ticks
            )
            self.has_ready = True

    def peer_up(self, node: NodeId) -> None:
        if self.leading is not None:
            self.leading.peer_up(node)

    # --- output ---

    def ready(self) -> Ready:
        """The pending work for the driver; each item is returned once."""
        leading = self.leading
        if leading is not None:
            leading.fill()
        ready = Ready()
        ready.run, self.run = self.run, None
        if self.messages:
            ready.messages = tuple(self.messages)
            self.messages.clear()
        if self.commit is not self._reported_commit:
            ready.commit = self._reported_commit = self.commit
        self._take_infrequent_outputs(ready)
        self.has_ready = False
        return ready

    # --- internal ---

    def _take_infrequent_outputs(self, ready: Ready) -> None:
        """Move the infrequent outputs, which ordinary replication does not produce, to `ready`."""
        ready.reset, ready.truncation = self.reset, self.truncation
        self.reset = self.truncation = None
        if self.hard_state_changed:
            ready.hard_state = self.hard_state
        if self.configuration_changed:
            ready.configuration = self.configuration
        if self.replacement is not None:
            ready.replacement, self.replacement = self.replacement, None
        self.hard_state_changed = self.configuration_changed = False
        if self.marks:
            ready.marks = tuple(self.marks)
            self.marks.clear()
        if self.heartbeats:
            ready.heartbeats = tuple(self.heartbeats)
            self.heartbeats.clear()
        if self.read_indexes:
            ready.read_indexes = tuple(self.read_indexes)
            self.read_indexes.clear()
        role, term, leader = self._reported_leadership
        if role is not self.role or term != self.term or leader != self.leader:
            self._reported_leadership = self.role, self.term, self.leader
            ready.leadership = Leadership(self.role, self.term, self.leader)
        leading = self.leading
        if leading is not None and leading.read_requests:
            ready.reads = tuple(leading.read_requests)
            leading.read_requests.clear()
        if leading is not None and leading.missing_entries:
            ready.missing_entries = tuple(dict.fromkeys(leading.missing_entries))
            leading.missing_entries.clear()

    def _require_leader(self) -> LeaderState:
        if self.leading is None:
            raise NotLeader(self.leader)
        return self.leading

    def _enter_term(self, term: int) -> None:
        self.become_follower(term, None)
        self._drop_stale_role_state()

    def _drop_stale_role_state(self) -> None:
        """After a step-down, fail pending reads and drop the leader state."""
        if self.leading is not None and self.role is not _LEADER:
            self.read_indexes += self.leading.reads.fail_pending()
            self.leading = None
            self.has_ready = True
        if self._votes is not None and self.role in (_FOLLOWER, _LEADER):
            self._votes = None
        if self._refilled_at is not None:
            self._check_refilled(*self._refilled_at)

    def _durable_changed(self) -> None:
        if self.leading is not None:
            self.leading.count()
        elif self.role is _FOLLOWER:
            following.send_append_response(self, None)

    def _step_vote_request(self, request: VoteRequest) -> None:
        if election.reject_removed(self, request):
            return
        self.wake()
        if request.prevote:
            election.handle_prevote_request(self, request)
        elif request.term < self.term:
            election.refuse(self, request)
        elif request.term == self.term:
            election.handle_vote_request(self, request)
        elif not election.is_disruptive(self, request):
            self._enter_term(request.term)
            election.handle_vote_request(self, request)

    def _step_vote_response(self, response: VoteResponse) -> None:
        votes = self._votes
        if votes is None or votes.prevote != response.prevote:
            return
        if response.removed_by:
            election.note_removed(self, response.removed_by)
        expected = self.term + 1 if response.prevote and response.granted else self.term
        if response.term == expected and self.role in (Role.PRECANDIDATE, _CANDIDATE):
            if response.restricted is None:
                votes.count(response.sender, granted=response.granted)
            else:
                votes.count(response.sender, granted=True, trust=response.restricted)
            self._count_votes()

    def _count_votes(self) -> None:
        """Check the outcome of the election. A candidate's own vote counts once it is durable."""
        votes = self._votes
        if votes is None:
            return
        if self.role is _CANDIDATE and self.hard_state_durable == self.hard_state_number:
            votes.count(self.node, granted=True, trust=self.integrity_for(self.node))
        if votes.lost:
            self.become_follower(self.term, None)
        elif votes.won and votes.prevote:
            self._votes = election.start_election(self, transfer=False)
        elif votes.won:
            self._become_leader()

    def _become_leader(self) -> None:
        self.role = _LEADER
        self.leader = self.node
        self.led_term = self.term
        self.transition(Event.ELECTED)
        self.election_deadline = None
        self.is_quiet = False
        self.leading = LeaderState(self)
        self._votes = None

    def _step_stale(self, message: Message) -> None:
        """Tell the leader of an older term that there is a newer one."""
        if isinstance(message, AppendRequest | Heartbeat | ResetRequest | CommitNotice):
            self.send(
                AppendResponse(
                    sender=self.node,
                    to=message.sender,
                    term=self.term,
                    matched=self.matched,
                    durable=min(self.matched, self.log.durable),
                )
            )

    def _step_current(self, message: Message) -> None:
        if self.integrity is _UNTRUSTED:
            self._step_untrusted(message)
        elif isinstance(message, AppendRequest):
            self._on_leader_message(message.sender)
            following.receive(self, message)
            if self.replacement is not None:
                self.lose_log()
        elif isinstance(message, AppendResponse):
            if self.leading is not None:
                self.leading.receive_append_response(message)
        elif isinstance(message, Heartbeat):
            self._on_leader_message(message.sender)
            following.receive_heartbeat(self, message)
        elif isinstance(message, HeartbeatResponse):
            if self.leading is not None:
                self.leading.receive_heartbeat_response(message)
        elif isinstance(message, CommitNotice):
            self._on_leader_message(message.sender)
            self.advance_commit(min(message.commit, self.matched))
        elif isinstance(message, ResetRequest):
            self._on_leader_message(message.sender)
            following.receive_reset(self, message)
        elif (
            isinstance(message, TimeoutNow)
            and self.may_campaign
            and self.role is _FOLLOWER
            and self.has_caught_up
            and not self.needs_refill
        ):
            # An unverified replica might be unable to win, and would leave the group without a leader. One that has
            # not caught up might lack synced entries, which only the current leader can detect.
            self._votes = election.start_election(self, transfer=True)

    def _on_leader_message(self, leader: NodeId) -> None:
        if self.role is _LEADER:
            raise InvariantError(f"nodes {self.node} and {leader} both lead term {self.term}")
        if self.role is not _FOLLOWER or self.leader != leader:
            invariant(self.leader in (None, leader), f"two leaders in term {self.term}")
            self.become_follower(self.term, leader)
        if self.integrity is not _COMPLETE:
            self.recovery.follow(leader)
            if self.lost_log and self.vote is None:
                # A vote in this term may be lost too. Voting for the elected leader is safe, and prevents a second.
                self.set_hard_state(self.term, leader)
        self.note_leader_contact()

    def wake(self) -> None:
        """End the quiet state, so that a missing leader is noticed."""
        if self.leading is not None:
            self.leading.wake()
        elif self.is_quiet:
            # The leader may not know that the group is active again: wake it, and run the election timer.
            self.note_leader_contact()
            following.send_append_response(self, None)
            self.has_ready = True
