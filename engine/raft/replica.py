"""State shared by all roles, and the content of the next Ready."""

from engine.base.errors import InvariantError, invariant
from engine.model.ids import NodeId
from engine.raft.config import RaftConfig, RandomBelow, TickClock
from engine.raft.entries import Mark, Position, Run
from engine.raft.integrity import Event, Integrity, Replacement
from engine.raft.log_view import LogView
from engine.raft.membership import Configuration
from engine.raft.messages import Heartbeat, Message, VoteRequest
from engine.raft.ready import HardState, ReadIndex, Reset, Role, Truncation
from engine.raft.recovery import Recovery, Step

HELD_MAX = 256
"""Messages held until the hard state is durable; beyond that the oldest are dropped."""

# Looking a member up on its enum class is slow.
_COMPLETE = Integrity.COMPLETE


class Replica:
    """One replica of one group: state and outgoing messages. The rules are in `election`, `following` and `leading`."""

    __slots__ = (
        "_held",
        "_timeout",
        "clock",
        "commit",
        "config",
        "configuration_changed",
        "election_deadline",
        "hard_state_changed",
        "hard_state_durable",
        "hard_state_number",
        "has_caught_up",
        "has_ready",
        "heartbeats",
        "integrity",
        "is_quiet",
        "is_removed",
        "last_contact_tick",
        "leader",
        "led_term",
        "log",
        "marks",
        "matched",
        "messages",
        "node",
        "random_below",
        "read_indexes",
        "recovery",
        "replacement",
        "reset",
        "role",
        "run",
        "term",
        "truncation",
        "vote",
        "wants_commits",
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
        self.node = node
        self.config = config
        self.clock = clock
        self.random_below = random_below
        self.log = log
        self.term = max(term, log.last_term)
        self.vote = vote if self.term == term else None
        self.role = Role.FOLLOWER
        self.leader: NodeId | None = None
        self.commit = log.start if commit is None else log.prefix(*max(commit, log.start))
        """The committed position. Decreases only in `RaftCore.unsynced_data_lost`."""
        self.matched = self.commit
        """Follower: the log is known to match the leader's up to here."""
        self.has_caught_up = False
        """Whether this log matched the leader's up to the committed position in its latest append or heartbeat."""
        self.last_contact_tick: int | None = None
        """Tick of the last message from this term's leader, or None."""
        self.is_quiet = False
        """The group is idle and no timer runs: the driver reports when the leader's node is down."""
        self.is_removed = False
        """A voter reported that this replica was removed from the group. It does not campaign until a leader contacts it."""
        self.integrity = integrity
        """Changed only by `transition`."""
        self.recovery = Recovery()
        self.led_term: int | None = None
        """The latest term that this replica led, if its log has lost nothing since."""
        self.wants_commits = False
        """Follower: request commit notices from the leader. Set by the driver."""
        self.election_deadline: int | None = None
        self._timeout = 0
        self.hard_state_durable = 0
        self.hard_state_number = int(self.term != term)
        # For the next Ready:
        self.hard_state_changed = self.has_ready = self.term != term
        self.configuration_changed = False
        self.replacement: Replacement | None = None
        self.reset: Reset | None = None
        self.truncation: Truncation | None = None
        self.marks: list[Mark] = []
        self.run: Run | None = None
        self.messages: list[Message] = []
        self.heartbeats: list[Heartbeat] = []
        self.read_indexes: list[ReadIndex] = []
        self._held: list[Message] = []
        self.new_timeout()
        if log.configuration.voters == (node,):
            self.election_deadline = clock.now

    # --- role ---

    @property
    def configuration(self) -> Configuration:
        return self.log.configuration

    @property
    def is_voter(self) -> bool:
        return self.node in self.log.configuration.voters

    @property
    def lost_log(self) -> bool:
        """Whether this replica may lack votes and synced entries of its node."""
        return self.integrity in (Integrity.LEARNING, Integrity.UNTRUSTED)

    def integrity_for(self, candidate: NodeId) -> Integrity:
        """Return how far `candidate` can rely on this replica's vote."""
        return self.recovery.integrity_for(candidate, self.integrity)

    def counts_for(self, node: NodeId) -> bool:
        """Return whether this replica counts towards the majorities of `node` as the leader."""
        return self.integrity is _COMPLETE or not self.lost_log or node in self.recovery.waived_for

    def transition(self, event: Event) -> None:
        """Apply `event` to the integrity. Messages are held until a change is durable."""
        integrity = self.integrity.after(event)
        if integrity is not self.integrity:
            self.integrity = integrity
            self.recovery.integrity_changed()
            self.set_hard_state(self.term, self.vote)

    @property
    def may_campaign(self) -> bool:
        """Whether this replica may campaign: a voter, or a removed voter until its removal is committed.

        If only the removed voter has the change in its log, no other replica can be elected (thesis 4.2.2).
        """
        if self.is_removed or not self.counts_for(self.node) or self.clock.now < self.recovery.campaigns_from:
            return False
        return self.is_voter or self.node in self.log.configuration_before(self.commit).voters

    def become_follower(self, term: int, leader: NodeId | None) -> None:
        """Follow `leader` (None: unknown) in `term`, which is not older than the current one."""
        if term > self.term:
            self.set_hard_state(term, None)
        self.role = Role.FOLLOWER
        self.leader = leader
        self.last_contact_tick = None
        self.is_quiet = False
        self.new_timeout()
        self.has_ready = True

    def set_hard_state(self, term: int, vote: NodeId | None) -> None:
        """Change term or vote. Messages are held until this is durable."""
        invariant(term >= self.term, f"term goes back from {self.term} to {term}")
        if term > self.term:
            # Not the commit position: after a data loss, the new leader's log may conflict with it.
            self.matched = self.log.start
            self._held.clear()
        else:
            invariant(self.vote is None or self.vote == vote, f"a second vote in term {term}")
        self.term = term
        self.vote = vote
        self.hard_state_number += 1
        self.hard_state_changed = True
        self.has_ready = True

    @property
    def hard_state(self) -> HardState:
        return HardState(self.term, self.vote, self.hard_state_number, self.integrity)

    # --- time ---

    def new_timeout(self) -> None:
        election_ticks = self.config.election_ticks
        self._timeout = election_ticks + self.random_below(election_ticks)
        self.election_deadline = self.clock.now + self._timeout

    def note_leader_contact(self) -> None:
        """Message from the leader: restart the election timeout."""
        now = self.clock.now
        self.last_contact_tick = now
        self.is_quiet = self.is_removed = False
        self.election_deadline = now + self._timeout

    def trusts_leader(self) -> bool:
        """Whether a leader was heard within the minimum election timeout (thesis 4.2.3)."""
        if self.role is Role.LEADER:
            return True
        if self.leader is None:
            return False
        if self.is_quiet:
            return True
        return (
            self.last_contact_tick is not None
            and self.clock.now - self.last_contact_tick < self.config.election_ticks
        )

    # --- output ---

    def send(self, message: Message) -> None:
        """Send `message` once term and vote are durable."""
        if self.hard_state_durable == self.hard_state_number:
            self.messages.append(message)
            self.has_ready = True
            return
        self._held.append(message)
        if len(self._held) > HELD_MAX:
            del self._held[0]

    def drop_vote_requests(self) -> None:
        """Drop pending vote requests: they describe a log that no longer exists."""
        self._held = [message for message in self._held if not isinstance(message, VoteRequest)]
        self.messages = [message for message in self.messages if not isinstance(message, VoteRequest)]

    def note_hard_state_durable(self, number: int) -> None:
        """Hard state `number` is durable: release the messages that waited for it."""
        if number > self.hard_state_number:
            raise InvariantError("a hard state that was never written is durable")
        self.hard_state_durable = max(self.hard_state_durable, number)
        if self.hard_state_durable == self.hard_state_number and self._held:
            self.messages += self._held
            self._held.clear()
            self.has_ready = True

    def advance_commit(self, commit: Position) -> None:
        """Raise the committed position to `commit`; lower values are ignored."""
        if commit > self.commit:
            if commit > self.log.end:
                raise InvariantError(f"commit {commit} beyond the log's end {self.log.end}")
            self.commit = commit
            self.has_ready = True

    def append_mark(self, mark: Mark) -> None:
        """Append `mark` to the log and to the next Ready."""
        self.log.append_mark(mark)
        self.marks.append(mark)
        if mark.configuration is not None:
            self.configuration_changed = True
            self.recovery.transition(Step.MEMBERS_FROM_LOG)
        self.has_ready = True

    def force_members(self, members: Configuration) -> None:
        """Apply `members` in memory, until the log defines the members again."""
        self.log.configuration = members
        self.recovery.transition(Step.MEMBERS_FORCED)
        self.configuration_changed = True
        self.is_removed = False

    def truncate(self, end: Position) -> None:
        """Remove the uncommitted entries after `end`."""
        invariant(end >= self.commit, f"truncation at {end} below the commit {self.commit}")
        before = self.log.configuration
        self.log.truncate(end)
        self.recovery.transition(Step.MEMBERS_FROM_LOG)
        self.matched = min(self.matched, end)
        self.marks = [mark for mark in self.marks if mark.ordinal < end.marks]
        self.configuration_changed |= self.log.configuration != before
        self.has_ready = True

    def reset_log(self, start: Position, start_term: int, members: Configuration) -> None:
        """Remove all entries, and restart the log at `start`."""
        self.configuration_changed |= members != self.log.configuration
        self.log.reset(start, start_term, members)
        self.recovery.transition(Step.MEMBERS_FROM_LOG)
        self.marks.clear()
        self.truncation = None
        self.reset = Reset(start, start_term, members, self.log.generation)
        self.has_ready = True
