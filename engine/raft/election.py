"""Leader election: pre-vote, votes, and the election restriction (thesis 3.4, 3.6.1, 9.6)."""

from engine.model.ids import NodeId
from engine.raft.integrity import Integrity
from engine.raft.messages import VoteRequest, VoteResponse
from engine.raft.quorum import elects, survivors_elect
from engine.raft.ready import Role
from engine.raft.replica import Replica


class Votes:
    """The votes, or pre-votes, of one election in which this replica is the candidate."""

    __slots__ = ("_elects", "_granted", "_led_last_term", "_refused", "_replica", "prevote")

    def __init__(self, replica: Replica, *, prevote: bool) -> None:
        self._replica = replica
        self.prevote = prevote
        self._granted: dict[NodeId, Integrity] = {}
        self._refused: set[NodeId] = set()
        self._elects = survivors_elect if replica.recovery.needs_all_votes else elects
        self._led_last_term = replica.led_term == (replica.term if prevote else replica.term - 1)

    def count(self, voter: NodeId, *, granted: bool, trust: Integrity = Integrity.COMPLETE) -> None:
        """Record a voter's response; later ones are ignored."""
        if voter in self._granted or voter in self._refused:
            return
        if not granted:
            self._refused.add(voter)
        elif trust is Integrity.UNVERIFIED and self._led_last_term:
            # The leader of the previous term has every committed entry, whatever the voter lost in its crash.
            self._granted[voter] = Integrity.COMPLETE
        else:
            self._granted[voter] = trust

    @property
    def won(self) -> bool:
        return self._elects(self._replica.configuration.voters, self._granted)

    @property
    def lost(self) -> bool:
        """Whether the outstanding votes can no longer elect this replica."""
        voters = self._replica.configuration.voters
        possible = {voter: Integrity.COMPLETE for voter in voters if voter not in self._refused}
        return not self._elects(voters, possible | self._granted)


def start_prevote(replica: Replica) -> Votes:
    """Become pre-candidate: ask whether a majority would vote for this replica. No term changes."""
    replica.role = Role.PRECANDIDATE
    replica.leader = None
    replica.is_quiet = False
    replica.new_timeout()
    replica.has_ready = True
    votes = Votes(replica, prevote=True)
    votes.count(replica.node, granted=True, trust=replica.integrity_for(replica.node))
    if not votes.won:
        _request_votes(replica, replica.term + 1, prevote=True, transfer=False)
    return votes


def start_election(replica: Replica, *, transfer: bool) -> Votes:
    """Become candidate in the next term. The candidate's own vote counts once it is durable."""
    replica.set_hard_state(replica.term + 1, replica.node)
    replica.role = Role.CANDIDATE
    replica.leader = None
    replica.is_quiet = False
    replica.new_timeout()
    _request_votes(replica, replica.term, prevote=False, transfer=transfer)
    return Votes(replica, prevote=False)


def _request_votes(replica: Replica, term: int, *, prevote: bool, transfer: bool) -> None:
    for voter in replica.configuration.voters:
        if voter != replica.node:
            replica.send(
                VoteRequest(
                    sender=replica.node,
                    to=voter,
                    term=term,
                    last_term=replica.log.last_term,
                    last=replica.log.end,
                    prevote=prevote,
                    transfer=transfer,
                )
            )


def is_up_to_date(replica: Replica, request: VoteRequest) -> bool:
    """Whether the candidate's log is at least as up-to-date as this one (thesis 3.6.1)."""
    return (request.last_term, request.last) >= (replica.log.last_term, replica.log.end)


def is_disruptive(replica: Replica, request: VoteRequest) -> bool:
    """Whether the request would depose a live leader (thesis 4.2.3), without a leadership transfer."""
    return not request.transfer and request.sender != replica.leader and replica.trusts_leader()


def removed_by(replica: Replica, candidate: NodeId) -> int:
    """The number of marks up to the committed change that removed `candidate`; 0: it is a member, as far as known."""
    if candidate in replica.configuration.members or replica.lost_log:
        return 0
    members, marks = replica.log.committed_members(replica.commit)
    return 0 if candidate in members.members or not members.members else marks


def reject_removed(replica: Replica, request: VoteRequest) -> bool:
    """Reject a candidate that was removed from the group (thesis 4.2.3), and return whether it was rejected.

    It may not have received its removal, and would campaign forever. A candidate with more marks may have
    been added again, so it gets an ordinary response (4.1) that also reports the removal.
    """
    marks = removed_by(replica, request.sender)
    if marks == 0 or request.last.marks > marks:
        return False
    _send_response(replica, request, replica.term, granted=False)
    return True


def note_removed(replica: Replica, marks: int) -> None:
    """A voter reports that this replica was removed, `marks` marks into the log. If this log is not newer, stop campaigning.

    It resumes when a leader contacts it. A replica without a committed change cannot be elected, so availability is unaffected.
    """
    if replica.log.committed_members(replica.log.end)[1] <= marks:
        replica.is_removed = True


def handle_prevote_request(replica: Replica, request: VoteRequest) -> None:
    """Respond to a pre-vote request without changing the term or vote.

    If two pre-candidates have equal logs, one yields to avoid a split vote.
    """
    if replica.integrity is not Integrity.COMPLETE:
        end = request.last_term, request.last
        replica.recovery.note_candidate(end, replica.clock.now, replica.config.election_ticks)
    is_precandidate = replica.role is Role.PRECANDIDATE
    granted = (
        request.term > replica.term
        and not is_disruptive(replica, request)
        and _accepts_log(replica, request)
        and not (is_precandidate and _wins_tie(replica, request))
    )
    if granted and is_precandidate:
        replica.become_follower(replica.term, None)
    term = replica.term
    if granted:
        # A restricted vote is encoded as a refusal, so the candidate expects its own term in it.
        is_complete = replica.integrity_for(request.sender) is Integrity.COMPLETE
        term = request.term if is_complete else request.term - 1
    _send_response(replica, request, term, granted=granted)


def _accepts_log(replica: Replica, request: VoteRequest) -> bool:
    """Return whether the candidate's log is acceptable. This log is compared only if it could be elected instead."""
    if replica.recovery.withholds_vote(request.sender, (request.last_term, request.last), replica.clock.now):
        return False
    if not replica.counts_for(replica.node):
        return not replica.recovery.is_undecided_copy
    return is_up_to_date(replica, request)


def _wins_tie(replica: Replica, request: VoteRequest) -> bool:
    """Whether this replica wins against a pre-candidate with an equal log: the higher node id does."""
    equal = (request.last_term, request.last) == (replica.log.last_term, replica.log.end)
    return equal and replica.node > request.sender


def handle_vote_request(replica: Replica, request: VoteRequest) -> None:
    """Vote at most once per term, for an up-to-date log. `request.term` is the current term.

    The vote of a replica whose log is incomplete is restricted; see `quorum.elects`.
    """
    free = replica.vote == request.sender or (replica.vote is None and replica.leader is None)
    granted = free and _accepts_log(replica, request)
    if granted:
        if replica.vote is None:
            replica.set_hard_state(replica.term, request.sender)
        replica.role = Role.FOLLOWER
        replica.new_timeout()
    _send_response(replica, request, replica.term, granted=granted)


def refuse(replica: Replica, request: VoteRequest) -> None:
    """Reject a request from an older term. The response carries the current term."""
    _send_response(replica, request, replica.term, granted=False)


def _send_response(replica: Replica, request: VoteRequest, term: int, *, granted: bool) -> None:
    trust = replica.integrity_for(request.sender)
    is_complete = trust is Integrity.COMPLETE
    replica.send(
        VoteResponse(
            sender=replica.node,
            to=request.sender,
            term=term,
            granted=granted and is_complete,
            restricted=trust if granted and not is_complete else None,
            prevote=request.prevote,
            removed_by=removed_by(replica, request.sender),
        )
    )
