"""Planted Raft bugs. Each breaks one rule of the core, or of the disk or clock under it, and the simulation
must detect it.
"""

from collections.abc import Callable, Mapping
from contextlib import AbstractContextManager
from dataclasses import dataclass, field
from unittest.mock import patch

from engine.base.clock import SteadyClock
from engine.raft import election, following, quorum
from engine.raft.core import RaftCore
from engine.raft.entries import ORIGIN, Mark
from engine.raft.errors import ChangeRefused
from engine.raft.integrity import Integrity
from engine.raft.leading import LeaderState
from engine.raft.log_view import LogView
from engine.raft.membership import check_change
from engine.raft.messages import CommitNotice, VoteResponse
from engine.raft.progress import Progress
from engine.raft.quorum import reached
from engine.raft.ready import Reset
from engine.raft.replica import Replica
from tests.simulation import clocks, disk
from tests.simulation.disk import HardStateWrite


@dataclass(frozen=True)
class Mutation:
    name: str
    rule: str
    """The rule that the bug breaks."""
    plant: Callable[[], AbstractContextManager[object]]
    seeds_max: int = 300
    """The number of seeds within which the bug must be detected."""
    first_seed: int = 0
    """The first seed to try."""
    fault_settings: Mapping[str, object] = field(default_factory=dict)
    """Overrides of the fault settings of `World`."""
    without: Mapping[str, object] = field(default_factory=dict)
    """Further overrides that disable one fault, without which the bug must go undetected."""


def _vote_twice() -> AbstractContextManager[object]:
    def respond(replica, request):
        replica.send(
            VoteResponse(
                sender=replica.node,
                to=request.sender,
                term=replica.term,
                granted=election.is_up_to_date(replica, request),
                prevote=False,
            )
        )

    return patch.object(election, "handle_vote_request", respond)


def _forget_vote() -> AbstractContextManager[object]:
    def apply(self, image):
        image.term, image.vote = self.term, None

    return patch.object(HardStateWrite, "apply", apply)


def _forget_term() -> AbstractContextManager[object]:
    return patch.object(HardStateWrite, "apply", lambda self, image: None)


def _send_before_durable() -> AbstractContextManager[object]:
    def send(self, message):
        self.messages.append(message)
        self.has_ready = True

    return patch.object(Replica, "send", send)


def _vote_for_any_log() -> AbstractContextManager[object]:
    return patch.object(election, "is_up_to_date", lambda *_: True)


def _prevote_for_any_log() -> AbstractContextManager[object]:
    def respond(replica, request):
        with patch.object(election, "is_up_to_date", lambda *_: True):
            real(replica, request)

    real = election.handle_prevote_request
    return patch.object(election, "handle_prevote_request", respond)


def _compare_logs_by_end_only() -> AbstractContextManager[object]:
    return patch.object(election, "is_up_to_date", lambda replica, request: request.last >= replica.log.end)


def _commit_old_terms() -> AbstractContextManager[object]:
    def init(self, replica):
        real(self, replica)
        self.term_start = ORIGIN

    real = LeaderState.__init__
    return patch.object(LeaderState, "__init__", init)


def _acknowledge_before_durable() -> AbstractContextManager[object]:
    return patch.object(LogView, "durable", property(lambda self: self.end, lambda self, value: None))


def _commit_by(count) -> AbstractContextManager[object]:
    """Make leaders commit the position that `count` returns, which they compute after every response."""

    def durable_on_majority(self):
        position = count(self)
        return position if position > self.replica.commit else None

    def acknowledged(self, *arguments):
        real(self, *arguments)
        self.count()

    real = LeaderState._acknowledged
    return patch.multiple(LeaderState, _durable_on_majority=durable_on_majority, _acknowledged=acknowledged)


def _leader_counts_unsynced() -> AbstractContextManager[object]:
    def count(self):
        own = self.replica.log.end
        return reached(
            own if voter == self.replica.node else self.progress[voter].durable
            for voter in self.replica.configuration.voters
        )

    return _commit_by(count)


def _marks_need_not_be_durable() -> AbstractContextManager[object]:
    return patch.object(
        LogView, "_durable_prefix", lambda self: self.prefix(self._durable_offset, self.end.marks)
    )


def _commit_without_majority() -> AbstractContextManager[object]:
    def count(self):
        return max([self.replica.log.durable, *(follower.durable for follower in self.progress.values())])

    return _commit_by(count)


def _count_learners() -> AbstractContextManager[object]:
    def count(self):
        return reached([self.replica.log.durable, *(follower.durable for follower in self.progress.values())])

    return _commit_by(count)


def _count_unsynced_entries() -> AbstractContextManager[object]:
    def count(self):
        return reached(
            self.replica.log.durable if voter == self.replica.node else self.progress[voter].matched
            for voter in self.replica.configuration.voters
        )

    return _commit_by(count)


def _follower_commits_unmatched_entries() -> AbstractContextManager[object]:
    def receive(replica, heartbeat):
        replica.advance_commit(min(heartbeat.commit, replica.log.end))
        real(replica, heartbeat)

    real = following.receive_heartbeat
    return patch.object(following, "receive_heartbeat", receive)


def _follower_commits_beyond_its_log() -> AbstractContextManager[object]:
    def advance(self, commit):
        if commit > self.commit:
            self.commit = commit
            self.has_ready = True

    def receive(replica, heartbeat):
        with patch.object(Replica, "advance_commit", advance):
            replica.advance_commit(heartbeat.commit)
        real(replica, heartbeat)

    real = following.receive_heartbeat
    return patch.object(following, "receive_heartbeat", receive)


def _skip_consistency_check() -> AbstractContextManager[object]:
    def receive(replica, request):
        with patch.object(LogView, "contains", lambda self, position, term: position <= self.end):
            real(replica, request)

    real = following.receive
    return patch.object(following, "receive", receive)


def _keep_conflicting_tail() -> AbstractContextManager[object]:
    def truncate_conflict(replica, position):
        truncated = real(replica, position)
        replica.truncation = None
        return truncated

    real = following.truncate_conflict
    return patch.object(following, "truncate_conflict", truncate_conflict)


def _truncate_on_every_append() -> AbstractContextManager[object]:
    def receive(replica, request):
        if replica.log.contains(request.prev, request.prev_term) and request.prev > replica.commit:
            replica.matched = min(replica.matched, request.prev)
            following.truncate_conflict(replica, request.prev)
        real(replica, request)

    real = following.receive
    return patch.object(following, "receive", receive)


def _reset_unconditionally() -> AbstractContextManager[object]:
    def receive(replica, request):
        log = replica.log
        if request.start > log.start:
            log.reset(request.start, request.start_term, request.configuration)
            replica.marks.clear()
            replica.truncation = None
            replica.commit = replica.matched = request.start
            replica.reset = Reset(request.start, request.start_term, request.configuration, log.generation)
            replica.configuration_changed = replica.has_ready = True
        following.send_append_response(replica, None)

    return patch.object(following, "receive_reset", receive)


def _read_without_heartbeat_round() -> AbstractContextManager[object]:
    def confirm(self):
        self.replica.read_indexes += self.reads.confirm(self.reads.round)
        self.replica.has_ready = True

    return patch.object(LeaderState, "_confirm_reads", confirm)


def _read_on_stale_responses() -> AbstractContextManager[object]:
    def add(self, token, commit):
        if commit is None:
            self._before_first_commit.append(token)
        else:
            self.round = max(self.round, 1)
            self.is_round_due = True
            self._waiting.append((self.round, token, commit))

    from engine.raft.reads import Reads

    return patch.object(Reads, "add", add)


def _read_before_first_commit() -> AbstractContextManager[object]:
    def read_index(self, token):
        self.reads.add(token, self.replica.commit)
        self.wake()
        self._confirm_reads()
        self.replica.has_ready = True

    return patch.object(LeaderState, "read_index", read_index)


def _two_changes_in_flight() -> AbstractContextManager[object]:
    return patch.object(LeaderState, "_change_in_flight", lambda self: False)


def _change_before_first_commit() -> AbstractContextManager[object]:
    def propose(self, new):
        """Propose a change without waiting for the term's first commit or for changes from earlier terms."""
        replica = self.replica
        if refused := self.refusal(0):
            raise refused
        pending = replica.log.marks[max(replica.commit.marks - replica.log.start.marks, 0) :]
        if any(mark.configuration is not None and mark.term == replica.term for mark in pending):
            raise ChangeRefused("another change is not committed yet")
        check_change(replica.configuration, new)
        before = replica.log.end
        replica.append_mark(Mark(replica.term, before.marks, before.offset, new))
        self._update_followers(before, new_are_empty=True)
        self.wake()
        self.count()

    return patch.object(LeaderState, "propose_configuration", propose)


def _restore_data_without_marks() -> AbstractContextManager[object]:
    def restore(cls, configuration, **stored):
        return real(configuration, **{**stored, "epochs": ()})

    real = LogView.restore
    return patch.object(LogView, "restore", classmethod(restore))


def _accept_stale_completions() -> AbstractContextManager[object]:
    def truncate(self, end):
        durable = self._durable_offset
        real(self, end)
        self._durable_offset = durable

    def durable(self):
        return self.prefix(min(self._durable_offset, self.end_offset), self._durable_marks)

    real = LogView.truncate
    return patch.multiple(LogView, truncate=truncate, durable=property(durable, lambda self, value: None))


def _candidate_without_own_majority() -> AbstractContextManager[object]:
    def won(self):
        return bool(self._granted)

    return patch.object(election.Votes, "won", property(won))


def _count_votes_of_any_term() -> AbstractContextManager[object]:
    def step(self, response):
        if self._votes is not None and response.granted:
            self._votes.count(response.sender, granted=True)
            self._count_votes()

    return patch.object(RaftCore, "_step_vote_response", step)


def _probe_position_as_match() -> AbstractContextManager[object]:
    def respond(replica, rejection):
        real(replica, None)

    real = following.send_append_response
    return patch.object(following, "send_append_response", respond)


def _keep_leading_with_corrupt_log() -> AbstractContextManager[object]:
    return patch.object(LeaderState, "best_successor", lambda self, offset: None)


def _notice_commits_unmatched_entries() -> AbstractContextManager[object]:
    def step(self, message):
        if isinstance(message, CommitNotice) and message.term == self.term and self.leading is None:
            self.advance_commit(min(message.commit, self.log.end))
        else:
            real(self, message)

    real = RaftCore._step_current
    return patch.object(RaftCore, "_step_current", step)


def _campaign_with_lost_tail() -> AbstractContextManager[object]:
    def unsynced_data_lost(self, offset, marks):
        """Drop the unsynced data but, unlike the real method, let a candidate continue its election."""
        end = self.log.prefix(offset, marks)
        self.run = None
        if end < self.log.end:
            self.commit = min(self.commit, end)
            self.truncate(end)
            self.log.note_durable(end.offset, end.marks)
            if self.leading is not None:
                self.become_follower(self.term, None)
        self._drop_stale_role_state()

    return patch.object(RaftCore, "unsynced_data_lost", unsynced_data_lost)


def _truncate_possibly_committed_entries() -> AbstractContextManager[object]:
    return patch.object(quorum, "was_never_committed", lambda voters, lacking: bool(lacking))


def _ignore_lost_log() -> AbstractContextManager[object]:
    def init(self, *arguments, integrity, **named):
        real(self, *arguments, **named)

    real = Replica.__init__
    return patch.object(Replica, "__init__", init)


def _vote_without_a_log() -> AbstractContextManager[object]:
    def with_a_log(real):
        def respond(replica, request):
            with patch.object(replica, "integrity", new=Integrity.COMPLETE):
                real(replica, request)

        return respond

    return patch.multiple(
        election,
        handle_vote_request=with_a_log(election.handle_vote_request),
        handle_prevote_request=with_a_log(election.handle_prevote_request),
    )


def _refill_to_commit_position() -> AbstractContextManager[object]:
    """Use the current commit position as the refill target instead of appending a new mark."""

    def refill(self, node, start):
        self.progress[node].lost_log = True
        return self.replica.commit

    return patch.object(LeaderState, "refill", refill)


def _end_refill_early() -> AbstractContextManager[object]:
    def refilled_at(self, term, position):
        real(self, term, ORIGIN)

    real = RaftCore.refilled_at
    return patch.object(RaftCore, "refilled_at", refilled_at)


def _trust_old_acknowledgements() -> AbstractContextManager[object]:
    return patch.object(Progress, "is_unproven", property(lambda self: False, lambda self, value: None))


def _accept_misdirected_writes() -> AbstractContextManager[object]:
    return patch.object(disk, "looks_whole", lambda batch: not batch.is_damaged or batch.is_misplaced)


def _lead_without_quorum() -> AbstractContextManager[object]:
    return patch.object(LeaderState, "_check_quorum", lambda self, now: None)


def _vote_despite_live_leader() -> AbstractContextManager[object]:
    return patch.object(election, "is_disruptive", lambda *_: False)


def _bad_links(kind: str) -> dict[str, object]:
    return {"bad_links": kind, "voter_count": 3, "lose": 0.0, "flip": 0.0}


def _ignore_clock_steps() -> AbstractContextManager[object]:
    return patch.object(SteadyClock, "steady_ms", SteadyClock.wall_ms)


def _delete_by_the_wall_clock() -> AbstractContextManager[object]:
    return patch.object(clocks, "expiry_ms", lambda clock: clock.wall_ms())


EARLY_CHANGES = {
    "node_count": 4,
    "voter_count": 4,
    "early_change": 1.0,
    "cut": 0.02,
    "transfer": 0.05,
    "load": 0.02,
    "drop": 0.0,
    "crash": 0.0,
    "crash_soon": 0.0,
    "change": 0.0,
    "lost_tail": 0.0,
}
"""Four voters, a membership change right after each election, and network partitions. The bug in the erratum
to thesis 4.1 needs two leaders with unlucky timing.
"""

LATE_VOTES = {"crash_soon": 0.3, "drop": 0.1, "slow": 0.2, "cut": 0.0}
"""Voters crash right after voting, while another candidate's request is delayed. A second vote request in one
term is otherwise rare.
"""

LOST_LOGS = {
    "lose": 0.02,
    "flip": 0.0,
    "sync_loss": 0.0,  # together with a lost log, it would affect a majority
    "change": 0.0,
    "early_change": 0.0,
    "node_count": 3,
    "voter_count": 3,
    "load": 0.1,
}
"""Three replicas, one at a time, lose their log or disk, or are restored from an old backup."""

LYING_DISKS = {
    **LOST_LOGS,
    "lose": 0.0,
    "sync_loss": 0.05,
    "crash": 0.0,
    "crash_soon": 0.0,
    "drop": 0.0,
    "cut": 0.0,
}
"""A follower occasionally restarts without data that its disk reported as synced."""

MISDIRECTED = {"flip": 0.1, "lose": 0.0, "sync_loss": 0.0, "change": 0.0, "early_change": 0.0}
"""Frequent corruption on one disk, half of it from misdirected writes."""

FULL_DISKS = {"full_soon": 0.3, "stall": 0.3, "load": 0.4, "flip": 0.0, "crash": 0.005}
"""Slow syncs and full disks, so that pending writes are lost while a candidate is persisting its term."""

_INTACT_DISKS_AND_LINKS = {"lose": 0.0, "flip": 0.0, "sync_loss": 0.0, "bad_links": ""}

LEARNERS = {
    **_INTACT_DISKS_AND_LINKS,
    "node_count": 5,
    "voter_count": 2,
    "change": 0.1,
    "cut": 0.03,
    "load": 0.4,
}
"""More spare nodes than voters, so that learners can outnumber the voters."""

FREQUENT_CHANGES = {
    **_INTACT_DISKS_AND_LINKS,
    "node_count": 5,
    "voter_count": 3,
    "change": 0.5,
    "cut": 0.05,
    "drop": 0.0,
}
"""Membership changes that overlap each other and network partitions."""

LATE_RESETS = {
    **_INTACT_DISKS_AND_LINKS,
    "voter_count": 3,
    "retention": 0.2,
    "repeat": 0.3,
    "slow": 0.2,
    "cut": 0.03,
    "load": 0.4,
}
"""Frequent retention, with reset requests that are duplicated and delayed."""

DEPOSED_LEADERS = {
    **_INTACT_DISKS_AND_LINKS,
    "node_count": 3,
    "voter_count": 3,
    "change": 0.0,
    "transfer": 0.1,
    "early_change": 1.0,
    "cut": 0.05,
    "load": 0.4,
    "drop": 0.0,
    "slow": 0.0,
    "stall": 0.0,
}
"""A leader is isolated right after a transfer, and its successor commits before it steps down."""

SPLIT_VOTES = {
    **_INTACT_DISKS_AND_LINKS,
    "node_count": 5,
    "voter_count": 5,
    "has_equal_timeouts": True,
    "crash": 0.05,
    "repeat": 0.5,
    "change": 0.0,
    "early_change": 0.0,
    "load": 0.02,
    "drop": 0.0,
    "slow": 0.0,
    "stall": 0.0,
}
"""Several nodes campaign at once, and duplicates of their pre-votes arrive during the election."""

MUTATIONS = [
    Mutation("vote_twice", "one vote per term (3.4)", _vote_twice),
    Mutation(
        "forget_vote_on_restart",
        "the vote is durable (3.8)",
        _forget_vote,
        first_seed=400,
        fault_settings=LATE_VOTES,
    ),
    Mutation("forget_term_on_restart", "the term is durable (3.8)", _forget_term),
    Mutation(
        "send_before_durable", "term and vote are durable before any message is sent", _send_before_durable
    ),
    Mutation("vote_for_any_log", "election restriction (3.6.1)", _vote_for_any_log),
    Mutation("prevote_for_any_log", "a pre-vote needs an up-to-date log (9.6)", _prevote_for_any_log),
    Mutation("compare_logs_by_end_only", "the last term decides first (3.6.1)", _compare_logs_by_end_only),
    Mutation("elected_by_one", "a majority elects (3.4)", _candidate_without_own_majority),
    Mutation(
        "votes_of_any_term",
        "votes count for their term (3.4)",
        _count_votes_of_any_term,
        fault_settings=SPLIT_VOTES,
    ),
    Mutation("commit_old_terms", "only this term's entries are counted (3.6.2)", _commit_old_terms),
    Mutation(
        "acknowledge_before_durable", "acknowledged entries are durable (3.8)", _acknowledge_before_durable
    ),
    Mutation(
        "leader_counts_unsynced",
        "the leader counts only its durable entries (10.2.1)",
        _leader_counts_unsynced,
    ),
    Mutation("marks_need_not_be_durable", "a mark is an entry (ADR 6)", _marks_need_not_be_durable),
    Mutation("commit_without_majority", "a majority commits (3.5)", _commit_without_majority),
    Mutation("count_learners", "learners are not counted (4.2.1)", _count_learners, fault_settings=LEARNERS),
    Mutation("count_unsynced_entries", "only durable entries count", _count_unsynced_entries),
    Mutation(
        "follower_commits_unmatched_entries",
        "commit ≤ what matched (3.5)",
        _follower_commits_unmatched_entries,
    ),
    Mutation("follower_commits_beyond_its_log", "commit ≤ own log", _follower_commits_beyond_its_log),
    Mutation("skip_consistency_check", "the consistency check (3.5)", _skip_consistency_check),
    Mutation("lost_truncation", "conflicting entries are deleted (3.5)", _keep_conflicting_tail),
    Mutation(
        "truncate_on_every_append", "only conflicting entries are deleted (3.5)", _truncate_on_every_append
    ),
    Mutation(
        "reset_unconditionally",
        "a reset never drops committed entries (5.1)",
        _reset_unconditionally,
        fault_settings=LATE_RESETS,
    ),
    Mutation(
        "stale_read",
        "a read needs a round of heartbeats (6.4)",
        _read_without_heartbeat_round,
        fault_settings=DEPOSED_LEADERS,
    ),
    Mutation(
        "read_on_stale_responses",
        "a round that began before the read proves nothing (6.4)",
        _read_on_stale_responses,
        fault_settings=DEPOSED_LEADERS,
    ),
    Mutation("read_before_first_commit", "a new leader commits first (6.4)", _read_before_first_commit),
    Mutation(
        "two_changes_in_flight",
        "one change at a time (4.1)",
        _two_changes_in_flight,
        fault_settings=FREQUENT_CHANGES,
    ),
    Mutation(
        "change_before_first_commit",
        "a new leader commits first (4.1, erratum)",
        _change_before_first_commit,
        fault_settings=EARLY_CHANGES,
    ),
    Mutation(
        "marks_and_data_apart",
        "data without its mark is not the log (ADR 6)",
        _restore_data_without_marks,
        fault_settings={"crash_soon": 0.3, "crash": 0.02},
    ),
    Mutation(
        "old_completions", "a sync completion applies only to its generation", _accept_stale_completions
    ),
    Mutation(
        "keep_leading_with_corrupt_log",
        "a leader that cannot serve a follower transfers leadership",
        _keep_leading_with_corrupt_log,
        fault_settings=MISDIRECTED,
    ),
    Mutation(
        "commit_notice_beyond_what_matches",
        "commit ≤ what matched (3.5)",
        _notice_commits_unmatched_entries,
        fault_settings={**DEPOSED_LEADERS, "commit_notice_share": 1.0},
    ),
    Mutation(
        "campaign_with_lost_tail",
        "votes apply only to the log in the request (3.6.1)",
        _campaign_with_lost_tail,
        fault_settings=FULL_DISKS,
    ),
    Mutation(
        "truncate_possibly_committed_entries",
        "a corrupt tail is truncated only if a majority never had it (ADR 13)",
        _truncate_possibly_committed_entries,
        fault_settings={**MISDIRECTED, "flip": 0.3, "corrupts_uncommitted": True, "load": 0.4},
    ),
    Mutation(
        "ignore_lost_log",
        "a replica that lost its log is refilled first (ADR 16)",
        _ignore_lost_log,
        fault_settings=LOST_LOGS,
    ),
    Mutation(
        "vote_without_a_log",
        "a replica that lost its log does not vote (ADR 16)",
        _vote_without_a_log,
        fault_settings=LOST_LOGS,
    ),
    Mutation(
        "refill_to_commit_position",
        "a replica is refilled up to a mark that was written for it (ADR 16)",
        _refill_to_commit_position,
        fault_settings=LOST_LOGS,
    ),
    Mutation(
        "end_refill_early",
        "a replica counts only once it has been refilled (ADR 16)",
        _end_refill_early,
        fault_settings=LOST_LOGS,
    ),
    Mutation(
        "trust_old_acknowledgements",
        "a follower that lost its log is sent all of it again (ADR 16)",
        _trust_old_acknowledgements,
        fault_settings=LOST_LOGS,
    ),
    Mutation(
        "trust_false_syncs",
        "a follower whose disk lied about a sync is sent all of it again (ADR 16)",
        _trust_old_acknowledgements,
        seeds_max=6,
        fault_settings=LYING_DISKS,
        without={"sync_loss": 0.0},
    ),
    Mutation(
        "accept_misdirected_writes",
        "a misdirected write is corrupt despite its valid checksum (ADR 13)",
        _accept_misdirected_writes,
        seeds_max=10,
        fault_settings=MISDIRECTED,
        without={"flip": 0.0},
    ),
    Mutation("rejection_lost", "a log mismatch is rejected (3.5)", _probe_position_as_match),
    Mutation(
        "ignore_clock_steps",
        "wall clock steps are detected (ADR 17)",
        _ignore_clock_steps,
        seeds_max=10,
        fault_settings={"clock_jump": 0.02},
        without={"clock_jump": 0.0},
    ),
    Mutation(
        "delete_by_the_wall_clock",
        "time-based retention uses the earlier clock (ADR 17)",
        _delete_by_the_wall_clock,
        seeds_max=10,
        fault_settings={"clock_jump": 0.02},
        without={"clock_jump": 0.0},
    ),
    Mutation(
        "lead_without_quorum",
        "a leader without quorum contact steps down (6.2)",
        _lead_without_quorum,
        seeds_max=10,
        fault_settings=_bad_links("deaf"),
        without={"bad_links": ""},
    ),
    Mutation(
        "vote_despite_live_leader",
        "a voter with a live leader denies votes (4.2.3)",
        _vote_despite_live_leader,
        seeds_max=10,
        fault_settings=_bad_links("flapping"),
        without={"bad_links": ""},
    ),
]
