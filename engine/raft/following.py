"""The follower: log replication (thesis 3.5) and heartbeats.

`Replica.matched` is the position up to which the log is known to match the leader's; only that much is acknowledged and
committed.
"""

from dataclasses import replace

# The module, not its names: its .pxd binds the same calls to C when compiled.
import engine.raft.entries as entries
from engine.base.errors import InvariantError, invariant
from engine.model.ids import NodeId
from engine.raft.entries import ORIGIN, Position, Run
from engine.raft.integrity import Integrity, Replacement
from engine.raft.messages import (
    AppendRequest,
    AppendResponse,
    Heartbeat,
    HeartbeatResponse,
    Rejection,
    ResetRequest,
)
from engine.raft.ready import Truncation
from engine.raft.replica import Replica

# Looking a member up on its enum class is slow.
_UNTRUSTED = Integrity.UNTRUSTED


def is_well_formed(request: AppendRequest) -> bool:
    """Whether the entries are valid: consecutive, with terms that never decrease or exceed the leader's."""
    position, term = request.prev, request.prev_term
    for mark in request.marks:
        if mark.before != position or mark.term < term:
            return False
        position, term = mark.after, mark.term
    run = request.run
    if run is not None and (run.base_offset != position.offset or run.next_offset <= run.base_offset):
        return False
    return term <= request.term and (run is None or run.term == term)


def receive(replica: Replica, request: AppendRequest) -> None:
    """Append the leader's entries, or reject the request if the logs do not match at `prev`."""
    if replica.run is not None:
        raise InvariantError("a Ready with data was not taken before the next step")
    if not is_well_formed(request):
        return
    log = replica.log
    if not log.contains(request.prev, request.prev_term) and request.prev >= log.start:
        if request.prev <= replica.commit:
            replica.replacement = Replacement.DIVERGED
            return
        hint_term, hint = log.end_of_term(request.prev_term)
        send_append_response(replica, Rejection(request.prev, hint_term, hint))
        return
    position = request.prev
    for mark in request.marks:
        if mark.after > log.start and not log.contains(mark.after, mark.term):
            if not truncate_conflict(replica, position):
                return
            replica.append_mark(mark)
        position = mark.after
    run = request.run
    if run is not None:
        if not _receive_run(replica, position, run):
            return
        position = entries.new_position(run.next_offset, position.marks)
    replica.matched = max(replica.matched, position)
    _learn_commit(replica, request.commit)
    if replica.run is None:
        # Data is acknowledged when it is durable, everything else at once: a probe costs one round trip.
        send_append_response(replica, None)


def _learn_commit(replica: Replica, commit: Position) -> None:
    """Adopt the leader's committed position, as far as this log is known to match."""
    replica.has_caught_up = replica.matched >= commit
    replica.advance_commit(commit if replica.has_caught_up else replica.matched)


def _receive_run(replica: Replica, position: Position, run: Run) -> bool:
    """Append what the log lacks of `run`. Return False if the log has diverged."""
    log = replica.log
    if position != log.end:
        end = Position(run.next_offset, position.marks)
        if end <= replica.commit or log.contains(end, run.term):
            return True
        position = max(position, log.start)
        if position < log.end:
            shared = position.offset
            if log.term_at(position) == run.term:
                shared = min(log.data_limit(position.marks), run.next_offset)
            position = Position(shared, position.marks)
            if not truncate_conflict(replica, position):
                return False
        run = replace(run, base_offset=position.offset)
    replica.run = run
    log.append_run(run)
    replica.has_ready = True
    return True


def truncate_conflict(replica: Replica, position: Position) -> bool:
    """Truncate the entries after `position`, which conflict with the leader's.

    If any is committed, keep them and return False: the log has diverged, and must be set aside.
    """
    if position < replica.commit:
        replica.replacement = Replacement.DIVERGED
        return False
    if position < replica.log.end:
        invariant(position >= replica.matched, f"truncation at {position} below matched {replica.matched}")
        replica.truncate(position)
        if replica.truncation is not None:
            position = min(position, replica.truncation.end)
        replica.truncation = Truncation(position, replica.log.generation)
    return True


def receive_reset(replica: Replica, request: ResetRequest) -> None:
    """Restart the log at the leader's log start, unless this log reaches it."""
    invariant(replica.run is None, "a Ready with data was not taken before the next step")
    log = replica.log
    if request.start > replica.commit:
        if not log.contains(request.start, request.start_term):
            replica.reset_log(request.start, request.start_term, request.configuration)
        replica.matched = max(replica.matched, request.start)
        replica.advance_commit(request.start)
    _learn_commit(replica, request.commit)
    send_append_response(replica, None)


def receive_heartbeat(replica: Replica, heartbeat: Heartbeat) -> None:
    """Update the commit; stop the election timer if the group is idle and this replica is in sync."""
    _learn_commit(replica, heartbeat.commit)
    log = replica.log
    quiet = (
        heartbeat.quiet
        and heartbeat.commit == replica.commit == replica.matched == log.end == log.durable
        and replica.hard_state_durable == replica.hard_state_number
        and not replica.lost_log
    )
    if quiet:
        replica.is_quiet = True
        replica.election_deadline = None
    replica.send(
        HeartbeatResponse(
            sender=replica.node,
            to=heartbeat.sender,
            term=replica.term,
            matched=replica.matched,
            durable=min(replica.matched, log.durable),
            round=heartbeat.round,
            quiet=quiet,
            lost_log=not replica.counts_for(heartbeat.sender),
        )
    )


def acknowledge_nothing(replica: Replica, heartbeat: Heartbeat) -> None:
    """Respond to a heartbeat for an untrusted log."""
    replica.send(
        HeartbeatResponse(
            sender=replica.node,
            to=heartbeat.sender,
            term=replica.term,
            matched=ORIGIN,
            durable=ORIGIN,
            round=0,
            quiet=False,
            lost_log=True,
        )
    )


def send_append_response(replica: Replica, rejection: Rejection | None) -> None:
    """Send the leader an AppendResponse with the matched and durable positions."""
    if replica.leader is not None and replica.integrity is not _UNTRUSTED:
        replica.send(
            AppendResponse(
                sender=replica.node,
                to=replica.leader,
                term=replica.term,
                matched=replica.matched,
                durable=min(replica.matched, replica.log.durable),
                rejection=rejection,
                wants_commits=replica.wants_commits,
                lost_log=not replica.counts_for(replica.leader),
            )
        )


def wake_leader(replica: Replica, leader: NodeId) -> None:
    """End the quiet state of `leader` with an AppendResponse that acknowledges nothing."""
    replica.send(
        AppendResponse(
            sender=replica.node,
            to=leader,
            term=replica.term,
            matched=ORIGIN,
            durable=ORIGIN,
            rejection=None,
            wants_commits=replica.wants_commits,
            lost_log=replica.integrity is _UNTRUSTED or not replica.counts_for(leader),
        )
    )
