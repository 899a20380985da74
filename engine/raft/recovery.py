"""One replica's unsafe recovery state and its transitions (ADR 12, 16, 54). Pure.

`integrity` records what a log may have lost; this module lets the group continue despite that loss. `salvage` decides
when that is allowed. The state is kept in memory only, so the request is repeated after a restart.
"""

from collections.abc import Iterable
from enum import Enum

from engine.model.ids import NodeId
from engine.raft.entries import Position
from engine.raft.integrity import Integrity

CAMPAIGN_DELAY_ELECTIONS = 10
"""Election timeouts for which an empty replica does not campaign after its data loss was accepted; others wait half."""
CANDIDATE_ELECTIONS = 5
"""Minimum election timeouts for which a candidate is remembered; it campaigns again after at most two."""
NO_NODES: frozenset[NodeId] = frozenset()


class Stage(Enum):
    """Where a replica's members come from, and which votes elect it."""

    ORDINARY = "ordinary"
    """The members are those of the log, and a majority elects."""
    FORCED = "forced"
    """The members are not in the log yet. A lost broker may be among them, so a majority elects."""
    FORCED_SURVIVOR = "forced survivor"
    """The members are the survivors, and not in the log yet. An election needs all their votes."""
    SURVIVOR = "survivor"
    """The members are those of the log, and a majority elects. Other survivors may still be electing."""


class Step(Enum):
    """A cause of a change of `Stage`."""

    ONLY_SURVIVORS_VOTE = "only survivors vote"
    """The operator's request leaves no lost broker among the voters."""
    LOST_VOTER_REMAINS = "lost voter remains"
    MEMBERS_FORCED = "members forced"
    MEMBERS_FROM_LOG = "members from log"
    """The log got a configuration mark, or was truncated or reset."""


TRANSITIONS = {
    (Stage.ORDINARY, Step.ONLY_SURVIVORS_VOTE): Stage.SURVIVOR,
    (Stage.ORDINARY, Step.MEMBERS_FORCED): Stage.FORCED,
    (Stage.FORCED, Step.ONLY_SURVIVORS_VOTE): Stage.FORCED_SURVIVOR,
    (Stage.FORCED, Step.MEMBERS_FROM_LOG): Stage.ORDINARY,
    (Stage.FORCED_SURVIVOR, Step.LOST_VOTER_REMAINS): Stage.FORCED,
    (Stage.FORCED_SURVIVOR, Step.MEMBERS_FROM_LOG): Stage.SURVIVOR,
    (Stage.SURVIVOR, Step.LOST_VOTER_REMAINS): Stage.ORDINARY,
    (Stage.SURVIVOR, Step.MEMBERS_FORCED): Stage.FORCED_SURVIVOR,
}


class Recovery:
    """The stage of one replica, and its waiver: the nodes that may rely on it although its log is not complete.

    | event | waiver afterwards |
    |---|---|
    | `waive`, `accept_loss` | the named nodes |
    | `follow` | that leader, if it was among them |
    | `integrity_changed` | none |
    """

    __slots__ = ("_longest_candidate", "campaigns_from", "is_undecided_copy", "stage", "waived_for")

    def __init__(self) -> None:
        self.stage = Stage.ORDINARY
        """Changed only by `transition`."""
        self.waived_for = NO_NODES
        self.campaigns_from = 0
        """Before this tick the replica votes but does not campaign."""
        self.is_undecided_copy = False
        """Whether the log is a copy that may turn out to be the longest, so that it must not vote for another."""
        self._longest_candidate: tuple[tuple[int, Position], int] | None = None
        """The last term and end of the longest log that campaigned lately, and the tick at which it is forgotten."""

    # --- the stage ---

    def transition(self, step: Step) -> None:
        """Apply `step`; one without a transition changes nothing."""
        self.stage = TRANSITIONS.get((self.stage, step), self.stage)

    @property
    def is_forced(self) -> bool:
        """Whether the members are not in the log, so that this replica must write them if it is elected."""
        return self.stage in (Stage.FORCED, Stage.FORCED_SURVIVOR)

    @property
    def is_survivor(self) -> bool:
        """Whether the latest unsafe recovery left no lost broker among the voters."""
        return self.stage in (Stage.SURVIVOR, Stage.FORCED_SURVIVOR)

    @property
    def needs_all_votes(self) -> bool:
        """Whether `quorum.survivors_elect` decides this replica's elections, instead of `quorum.elects`."""
        return self.stage is Stage.FORCED_SURVIVOR

    # --- the waiver ---

    def waive(self, nodes: Iterable[NodeId]) -> None:
        self.waived_for = frozenset(nodes)

    def accept_loss(self, voters: Iterable[NodeId], now: int, election_ticks: int, *, is_empty: bool) -> None:
        """Waive for all voters, and delay campaigning, so that a complete log is elected first and an empty one last."""
        elections = CAMPAIGN_DELAY_ELECTIONS if is_empty else CAMPAIGN_DELAY_ELECTIONS // 2
        self.campaigns_from = now + elections * election_ticks
        self.waive(voters)

    def follow(self, leader: NodeId) -> None:
        self.waived_for &= {leader}

    def integrity_changed(self) -> None:
        self.waived_for = NO_NODES

    def integrity_for(self, candidate: NodeId, integrity: Integrity) -> Integrity:
        """Return how far `candidate` can rely on the vote of this replica, whose log has `integrity`."""
        if candidate not in self.waived_for:
            return integrity
        return Integrity.UNVERIFIED if self.is_survivor else Integrity.COMPLETE

    # --- the waived vote, which would otherwise go to the first candidate to request it ---

    def note_candidate(self, end: tuple[int, Position], now: int, election_ticks: int) -> None:
        """Remember the last term and end of a pre-candidate's log, if no longer one campaigned lately."""
        if self._is_longest(end, now):
            self._longest_candidate = end, now + CANDIDATE_ELECTIONS * election_ticks

    def withholds_vote(self, candidate: NodeId, end: tuple[int, Position], now: int) -> bool:
        """Return whether `candidate` would get a waived vote although a longer log campaigned lately."""
        return candidate in self.waived_for and not self._is_longest(end, now)

    def _is_longest(self, end: tuple[int, Position], now: int) -> bool:
        if self._longest_candidate is None:
            return True
        longest, forgotten_at = self._longest_candidate
        return now >= forgotten_at or end >= longest
