"""The leader: proposals, log replication, commit (thesis 3.5, 3.6.2), leadership transfer (3.10).

One `LeaderState` for each term led. To step down it makes the replica a follower, and the core drops it.
"""

from collections import deque

# The module, not its names: its .pxd binds the same calls to C when compiled.
import engine.raft.entries as entries
from engine.base.errors import InvariantError, invariant
from engine.model.ids import NodeId
from engine.raft.entries import ORIGIN, Mark, Position, Run
from engine.raft.errors import ChangeRefused, RaftRefusal, TooMuchInFlight, TransferInProgress
from engine.raft.membership import Configuration, check_change
from engine.raft.messages import (
    AppendRequest,
    AppendResponse,
    CommitNotice,
    Heartbeat,
    HeartbeatResponse,
    Rejection,
    ResetRequest,
    TimeoutNow,
)
from engine.raft.progress import NEVER, Progress, ProgressState
from engine.raft.quorum import is_quorum, majority, reached
from engine.raft.reads import Reads
from engine.raft.ready import MissingEntries, ReadRequest
from engine.raft.replica import Replica
from engine.raft.tail import Tail

SMALL_RUN_BYTES, SMALL_RUNS_MAX = 16 * 1024, 2
"""A follower syncs one request while the next waits, so a third small one would cost CPU and gain no time."""

# Looking a member up on its enum class is slow.
_PROBE = ProgressState.PROBE
_REPLICATE = ProgressState.REPLICATE
_RESET = ProgressState.RESET


class LeaderState:
    """The state of the leader of one term."""

    __slots__ = (
        "_heartbeat_deadline",
        "_is_voter",
        "_majority",
        "_quorum_deadline",
        "_quorum_since",
        "_tail",
        "_transfer_deadline",
        "_uncommitted",
        "_uncommitted_bytes",
        "_voters",
        "active_at",
        "is_heartbeat_due",
        "missing_entries",
        "progress",
        "read_requests",
        "reads",
        "replica",
        "term_start",
        "transfer_target",
    )

    def __init__(self, replica: Replica) -> None:
        self.replica = replica
        config, now = replica.config, replica.clock.now
        log = replica.log
        self.progress: dict[NodeId, Progress] = {}
        """The replication state of every other member."""
        self._voters: list[Progress] = []
        """The followers that vote. `_update_followers` derives it, `_is_voter` and `_majority` from the members."""
        self._is_voter = True
        self._majority = 1
        self._tail = Tail(config.tail_runs_max)
        self._uncommitted: deque[Run] = deque()
        self._uncommitted_bytes = 0
        self.reads = Reads()
        self.read_requests: list[ReadRequest] = []
        self.missing_entries: list[MissingEntries] = []
        """Followers that seem to have lost acknowledged entries, to be reported in the next Ready."""
        self.is_heartbeat_due = False
        self.transfer_target: NodeId | None = None
        self._transfer_deadline = 0
        self._heartbeat_deadline = now + config.heartbeat_ticks
        self._quorum_since = now
        self._quorum_deadline = now + config.election_ticks
        self.active_at = now
        """Tick of the last activity."""
        before = log.end
        mark = Mark(replica.term, before.marks, before.offset)
        replica.append_mark(mark)
        if replica.recovery.is_forced:
            # Elected after a forced reconfiguration: write the new members to the log.
            replica.append_mark(Mark(replica.term, mark.ordinal + 1, mark.offset, log.configuration))
        self.term_start = mark.after
        """The position after this term's mark: nothing is committed in this term before it."""
        self._update_followers(before, new_are_empty=False)

    # --- proposals ---

    def refusal(self, size: int) -> RaftRefusal | None:
        """The reason why `size` more bytes cannot be proposed now, or None."""
        if self.transfer_target is not None:
            return TransferInProgress(self.transfer_target)
        if self.replica.log.has_unsynced_change():
            return TooMuchInFlight("a membership change or trim is not durable yet")
        limit = self.replica.config.uncommitted_bytes_max
        if self._uncommitted_bytes and self._uncommitted_bytes + size > limit:
            return TooMuchInFlight(f"{self._uncommitted_bytes} bytes are uncommitted; the limit is {limit}")
        return None

    def propose(self, base_offset: int, next_offset: int, size: int) -> None:
        """Replicate data that the caller has appended to storage."""
        replica = self.replica
        if replica.marks:
            raise InvariantError("marks were not taken before data was proposed")
        run = entries.new_run(base_offset, next_offset, replica.term, size)
        replica.log.append_run(run)
        self._uncommitted.append(run)
        self._uncommitted_bytes += size
        if replica.is_quiet:
            self.wake()
        self.active_at = replica.clock.now
        if self.progress:
            self._tail.append(run)
            replica.has_ready = True

    def propose_configuration(self, new: Configuration) -> None:
        """Change the members; applies at once. Raises `ChangeRefused`, `TransferInProgress`."""
        replica = self.replica
        refused = self.refusal(0)
        if refused is not None:
            raise refused
        if replica.commit < self.term_start:
            raise ChangeRefused("the leader has not committed an entry in its term yet")
        if self._change_in_flight():
            raise ChangeRefused("another membership change is in progress")
        check_change(replica.configuration, new)
        before = replica.log.end
        replica.append_mark(Mark(replica.term, before.marks, before.offset, new))
        self._update_followers(before, new_are_empty=True)
        self.wake()
        self.count()

    def propose_trim(self, offset: int) -> Position:
        """Append a mark that deletes the committed records below `offset`, and return its end."""
        if self.transfer_target is not None:
            raise TransferInProgress(self.transfer_target)
        replica = self.replica
        end = replica.log.end
        offset = max(offset, replica.log.trimmed_offset(end))
        replica.append_mark(Mark(replica.term, end.marks, end.offset, trim_offset=offset))
        self.wake()
        return replica.log.end

    def refill(self, node: NodeId, start: int) -> Position:
        """The position up to which follower `node`, which is new or lost its log, must catch up before it counts.

        It is the end of a configuration mark, written after the loss and committed without `node`.
        Everything that `node` may have acknowledged is before the mark, and no candidate without the mark can win with a vote
        that `node` gave earlier. `start` identifies the follower's process. Raises a `RaftRefusal`.
        """
        replica = self.replica
        progress = self.progress.get(node)
        if progress is None:
            raise ChangeRefused(f"node {node} is not a member")
        progress.lost_log = True
        log = replica.log
        if progress.refill is None or progress.refill[0] != start:
            progress.refill = start, log.end.marks
        # One mark serves all followers that were waiting for it.
        for mark in log.marks[max(progress.refill[1] - log.start.marks, 0) :]:
            if mark.configuration is not None:
                return mark.after
        if self.transfer_target == node:
            # It ignores a transfer until it is complete, and repeated transfers would refuse its mark forever.
            self.transfer_target = None
        refused = self.refusal(0)
        if refused is not None:
            raise refused
        if replica.commit < self.term_start or self._change_in_flight():
            raise ChangeRefused("a membership change is in progress")
        mark = Mark(replica.term, log.end.marks, log.end_offset, replica.configuration)
        replica.append_mark(mark)
        self.wake()
        self.count()
        return mark.after

    def _change_in_flight(self) -> bool:
        log = self.replica.log
        pending = log.marks[max(self.replica.commit.marks - log.start.marks, 0) :]
        return any(mark.configuration is not None for mark in pending)

    def _update_followers(self, next_position: Position, *, new_are_empty: bool) -> None:
        """Track the current members. `new_are_empty`: new members have empty logs; else all logs are unknown."""
        members = self.replica.configuration.members
        now = self.replica.clock.now
        previous, self.progress = self.progress, {}
        for node in members:
            if node == self.replica.node:
                continue
            progress = self.progress[node] = previous.get(node) or Progress(node, next_position, now)
            if new_are_empty and node not in previous:
                progress.caught_up_at = NEVER
        voters = self.replica.configuration.voters
        self._voters = [self.progress[node] for node in voters if node != self.replica.node]
        self._is_voter = self.replica.is_voter
        self._majority = majority(len(voters))
        if self.transfer_target not in voters:
            self.transfer_target = None

    # --- responses ---

    def receive_append_response(self, response: AppendResponse) -> None:
        """A follower acknowledged entries, rejected a request, or became active."""
        progress = self._record_response(response.sender, response.lost_log)
        if progress is None:
            return
        replica = self.replica
        progress.wants_commits = response.wants_commits
        if replica.is_quiet:
            self.wake()
        if response.rejection is None:
            self._acknowledged(progress, response.matched, response.durable)
        else:
            progress.acknowledge(response.matched, response.durable)
            self._rejected(progress, response.rejection)
            self.count()
        if self._may_need_request(progress) or (
            progress.wants_commits and progress.sent_commit < replica.commit
        ):
            replica.has_ready = True

    def _record_response(self, sender: NodeId, lost_log: bool) -> Progress | None:  # noqa: FBT001  # C functions have no keyword-only arguments
        progress = self.progress.get(sender)
        if progress is not None:
            progress.last_contact_tick = self.replica.clock.now
            progress.lost_log = lost_log
            if lost_log:
                progress.missing_entries = None  # the follower knows already
            elif progress.missing_entries is not None:
                self._report_missing_entries(progress, progress.missing_entries)
            if progress.is_down:
                self.peer_up(sender)
        return progress

    def _acknowledged(self, progress: Progress, matched: Position, durable: Position) -> None:
        replica = self.replica
        progress.acknowledge(matched, durable)
        progress.note_caught_up(replica.log.end, progress.last_contact_tick)
        if progress.state is not _REPLICATE and matched >= progress.next:
            progress.to_replicate(matched)
        if progress.durable > replica.commit:
            self.count()
        if self.transfer_target is not None:
            self._transfer_if_caught_up()

    def _rejected(self, progress: Progress, rejection: Rejection) -> None:
        log = self.replica.log
        if progress.state is _RESET:
            return
        if progress.state is _PROBE and rejection.prev != progress.next:
            return
        if rejection.prev <= progress.durable:
            if not progress.is_unproven or progress.state is not _PROBE:
                return  # a stale response
            progress.forget_progress()
            if not progress.lost_log:
                progress.missing_entries = rejection.prev
                self._report_missing_entries(progress, rejection.prev)
        term, end = log.end_of_term(rejection.hint_term)
        # A follower that restored its marks from its data has fewer: the hint may be no position of this log.
        next_position = log.prefix(*min(end, rejection.hint)) if term == rejection.hint_term else end
        if term > rejection.hint_term:
            self._reset(progress)
        else:
            progress.to_probe(next_position if next_position < rejection.prev else progress.durable)

    def _report_missing_entries(self, progress: Progress, position: Position) -> None:
        log = self.replica.log
        if position >= log.start:
            self.missing_entries.append(MissingEntries(progress.node, position, log.term_at(position)))
            self.replica.has_ready = True
        else:
            progress.missing_entries = None  # already deleted here: it cannot be checked

    def confirm_entries(self, node: NodeId) -> None:
        """A follower confirmed that it has the entries it acknowledged: a stale response suggested otherwise."""
        progress = self.progress.get(node)
        if progress is not None:
            progress.missing_entries = None
            self.replica.has_ready = True

    def receive_heartbeat_response(self, response: HeartbeatResponse) -> None:
        """Update the follower's progress, confirm read rounds, and check whether the group is idle."""
        progress = self._record_response(response.sender, response.lost_log)
        if progress is None:
            return
        self.replica.has_ready = True
        progress.is_waiting = False
        if progress.counts:
            progress.round = max(progress.round, response.round)
        end = self.replica.log.end
        progress.is_quiet = response.quiet and response.durable == end
        self._acknowledged(progress, response.matched, response.durable)
        if progress.state is _REPLICATE and response.matched < progress.next:
            self._probe_log(progress)
        self._confirm_reads()
        if progress.is_quiet:
            self._go_quiet_if_followers_are()

    def read_done(self, peer: NodeId, offset: int, run: Run | None) -> None:
        """The driver read `run` for a `ReadRequest`; None: not available now."""
        progress = self.progress.get(peer)
        if progress is None or progress.read_offset != offset:
            return
        progress.read_offset = None
        if run is None:
            progress.is_waiting = True  # until the next heartbeat response
        else:
            invariant(run.base_offset == offset, f"a read at {offset} found {run}")
            progress.loaded = run
        self.replica.has_ready = True

    def run_unavailable(self, peer: NodeId, run: Run) -> None:
        """Handle a run that could not be sent, so that its batches are read from the log instead of sized
        from `Tail`.
        """
        self._tail.forget_below(run.next_offset)
        progress = self.progress.get(peer)
        if progress is not None and progress.state is _REPLICATE:
            progress.to_probe(progress.durable)
            self.replica.has_ready = True

    # --- sending ---

    def fill(self) -> None:
        """Create append requests as far as the in-flight windows allow, and due heartbeats."""
        for progress in self.progress.values():
            while self._may_need_request(progress) and self._send_next(progress):
                pass
        if self.is_heartbeat_due or self.reads.is_round_due:
            self._send_heartbeats()
        for progress in self.progress.values():
            if progress.wants_commits and progress.sent_commit < self.replica.commit:
                self._send_commit(progress)

    def _may_need_request(self, progress: Progress) -> bool:
        """Whether the follower is being probed or reset, or was not sent the whole log."""
        end = self.replica.log.end
        return (
            progress.state is not _REPLICATE
            or progress.next.offset != end.offset
            or progress.next.marks != end.marks
        )

    def _send_next(self, progress: Progress) -> bool:
        """Create the follower's next request, and return whether another may follow."""
        log = self.replica.log
        next_position = progress.next
        if progress.is_waiting or progress.is_down or progress.missing_entries is not None:
            return False
        # A follower that restored its marks from its data may be past the start, but lack marks that precede it.
        if next_position.offset < log.start.offset or next_position.marks < log.start.marks:
            self._reset(progress)
        if progress.state is _RESET:
            self._send_reset(progress)
            return False
        marks = log.marks_from(next_position, self.replica.config.marks_max)
        if progress.state is _PROBE:
            self._send_append(progress, marks, None)
            progress.is_waiting = True
            return False
        config = self.replica.config
        if (
            len(progress.inflight) >= config.inflight_messages_max
            or progress.inflight_bytes >= config.inflight_bytes_max
        ):
            return False
        run = self._next_run(progress, next_position, next_position.marks + len(marks))
        if run is None and not marks:
            return False
        self._send_append(progress, marks, run)
        offset = next_position.offset if run is None else run.next_offset
        end = entries.new_position(offset, next_position.marks + len(marks))
        progress.sent(end, 0 if run is None else run.bytes)
        return True

    def _next_run(self, progress: Progress, next_position: Position, marks: int) -> Run | None:
        """Return the next run to send from `next_position`, after the first `marks` marks, or None if none is
        available now.

        Data waits until a configuration mark before it is durable on the follower: after a restart the epochs
        of the data show that a term mark is missing, but not that a configuration mark is.
        """
        log = self.replica.log
        offset, limit = next_position.offset, log.data_limit(marks)
        if limit <= offset or log.has_change(progress.durable.marks, marks):
            return None
        loaded, progress.loaded = progress.loaded, None
        if loaded is not None and loaded.base_offset == offset and loaded.next_offset <= limit:
            return loaded
        bytes_max = self.replica.config.append_bytes_max
        run = self._tail.gather(offset, limit, bytes_max)
        if (
            run is not None
            and len(progress.inflight) >= SMALL_RUNS_MAX
            and run.bytes < SMALL_RUN_BYTES
            and run.next_offset == log.end_offset
        ):
            return None  # it grows until the next acknowledgement
        if run is None and progress.read_offset != offset:
            progress.read_offset = offset
            self.read_requests.append(ReadRequest(progress.node, offset, limit, bytes_max))
        return run

    def _probe_log(self, progress: Progress) -> None:
        """Send an empty request to a follower that has less than was sent. If requests were lost, its
        rejection starts probing.
        """
        if progress.next >= self.replica.log.start:
            self._send_append(progress, (), None)

    def _send_append(self, progress: Progress, marks: tuple[Mark, ...], run: Run | None) -> None:
        replica = self.replica
        progress.sent_commit = replica.commit
        progress.sent_at = replica.clock.now
        replica.send(
            AppendRequest(
                sender=replica.node,
                to=progress.node,
                term=replica.term,
                prev_term=replica.log.term_at(progress.next),
                prev=progress.next,
                marks=marks,
                run=run,
                commit=replica.commit,
            )
        )

    def _send_commit(self, progress: Progress) -> None:
        replica = self.replica
        if progress.is_down or progress.state is not _REPLICATE:
            return
        progress.sent_commit = replica.commit
        replica.send(
            CommitNotice(sender=replica.node, to=progress.node, term=replica.term, commit=replica.commit)
        )

    def _reset(self, progress: Progress) -> None:
        progress.to_reset(self.replica.log.start)
        progress.is_waiting = False
        self.replica.has_ready = True

    def _send_reset(self, progress: Progress) -> None:
        replica = self.replica
        log = replica.log
        progress.to_reset(log.start)
        replica.send(
            ResetRequest(
                sender=replica.node,
                to=progress.node,
                term=replica.term,
                start=log.start,
                start_term=log.start_term,
                configuration=log.start_configuration,
                commit=replica.commit,
            )
        )

    def _send_heartbeats(self) -> None:
        replica = self.replica
        quiet = self._may_go_quiet()
        for node, progress in self.progress.items():
            if not self.is_heartbeat_due and node not in replica.configuration.voters:
                continue  # a read needs only voters, and the controller has a learner on every other shard
            progress.is_quiet &= quiet
            progress.sent_commit = replica.commit
            replica.heartbeats.append(
                Heartbeat(
                    sender=replica.node,
                    to=node,
                    term=replica.term,
                    commit=replica.commit,
                    round=self.reads.round,
                    quiet=quiet,
                )
            )
        if self.is_heartbeat_due:
            self._heartbeat_deadline = replica.clock.now + replica.config.heartbeat_ticks
        self.is_heartbeat_due = self.reads.is_round_due = False

    # --- commit ---

    def count(self) -> None:
        """Commit what is durable on a majority, once that includes this term's mark (thesis 3.6.2)."""
        replica = self.replica
        committed = self._durable_on_majority()
        if committed is None or committed < self.term_start:
            return
        is_first = replica.commit < self.term_start
        replica.advance_commit(committed)
        self.active_at = replica.clock.now
        while self._uncommitted:
            run = self._uncommitted[0]
            if run.next_offset > committed.offset:
                break
            self._uncommitted_bytes -= run.bytes
            self._uncommitted.popleft()
        if is_first:
            self.reads.first_commit(committed)
            self._confirm_reads()
        self._tail.forget_below(self.replicated_offset())
        if not self._is_voter and not self._change_in_flight():
            self._step_down_after_removal()

    def _durable_on_majority(self) -> Position | None:
        """The highest position that is durable on a majority of the voters, or None if that is committed already."""
        commit, own = self.replica.commit, self.replica.log.durable
        ahead = [own] if self._is_voter and own > commit else []
        for progress in self._voters:
            if progress.durable > commit and progress.counts:
                ahead.append(progress.durable)
        if len(ahead) < self._majority:
            return None
        ahead.sort()
        return ahead[-self._majority]

    def in_sync(self, lag_ticks: int) -> tuple[NodeId, ...]:
        """Return this node and the members that are caught up, or were at most `lag_ticks` ago."""
        replica = self.replica
        end, oldest = replica.log.end, replica.clock.now - lag_ticks
        others = (
            node
            for node, progress in self.progress.items()
            if not progress.is_down
            and progress.counts
            and (progress.durable >= end or progress.caught_up_at >= oldest)
        )
        return (replica.node, *others)

    def offset_on_replicas(self, count: int) -> int:
        """The offset up to which the log is durable on at least `count` voters; 0 if there are fewer voters."""
        replica = self.replica
        own = replica.log.durable.offset
        offsets = sorted(
            (
                own if voter == replica.node else self.progress[voter].counted.offset
                for voter in replica.configuration.voters
            ),
            reverse=True,
        )
        return offsets[count - 1] if 0 < count <= len(offsets) else 0

    def _confirm_reads(self) -> None:
        if not self.reads:
            return
        replica = self.replica
        newest = self.reads.round
        confirmed = self.reads.confirm(
            reached(
                newest if voter == replica.node else self.progress[voter].round
                for voter in replica.configuration.voters
            )
        )
        if confirmed:
            replica.read_indexes += confirmed
            replica.has_ready = True

    def replicated_offset(self) -> int:
        """The offset below which every replicating follower has the data durably; the log end if there is none."""
        lowest = self.replica.log.end_offset
        for progress in self.progress.values():
            if progress.state is _REPLICATE and progress.durable.offset < lowest:
                lowest = progress.durable.offset
        return lowest

    def _step_down_after_removal(self) -> None:
        """The removal of this replica is committed (thesis 4.2.2): step down in favour of the most complete voter."""
        replica = self.replica
        best = max(
            replica.configuration.voters,
            key=lambda voter: (self.progress[voter].counts, self.progress[voter].matched),
        )
        self._send_timeout_now(best)
        replica.become_follower(replica.term, None)

    # --- reads, transfer ---

    def read_index(self, token: object) -> None:
        """Queue a read at the current commit, and start a heartbeat round to confirm leadership."""
        commit = self.replica.commit
        self.reads.add(token, commit if commit >= self.term_start else None)
        self.wake()
        self._confirm_reads()
        self.replica.has_ready = True

    def transfer(self, target: NodeId) -> None:
        """Transfer leadership to `target` once it is caught up. Raises `ChangeRefused`, `TransferInProgress`."""
        replica = self.replica
        if self.transfer_target is not None and self.transfer_target != target:
            raise TransferInProgress(self.transfer_target)
        if target == replica.node:
            return
        if target not in replica.configuration.voters:
            raise ChangeRefused(f"node {target} is not a voter")
        if self.progress[target].is_down:
            raise ChangeRefused(f"node {target} is down")
        if not self.progress[target].counts:
            raise ChangeRefused(f"node {target} lost its log, which is being restored")
        if self.transfer_target is None:
            self.transfer_target = target
            self._transfer_deadline = replica.clock.now + replica.config.election_ticks
            self.wake()
            self._transfer_if_caught_up()

    def best_successor(self, offset: int) -> NodeId | None:
        """The most complete voter that has every committed entry and the data at `offset`; None if there is none."""
        replica = self.replica
        eligible = [
            progress
            for node, progress in self.progress.items()
            if node in replica.configuration.voters
            and not progress.is_down
            and progress.counted >= replica.commit
            and progress.durable.offset > offset
        ]
        return max(eligible, key=lambda progress: progress.durable).node if eligible else None

    def _transfer_if_caught_up(self) -> None:
        target = self.transfer_target
        if target is not None and self.progress[target].matched == self.replica.log.end:
            self._send_timeout_now(target)

    def _send_timeout_now(self, target: NodeId) -> None:
        replica = self.replica
        replica.send(TimeoutNow(sender=replica.node, to=target, term=replica.term))

    # --- time ---

    def restart_timers(self) -> None:
        """Restart all timers; heartbeats are due at once."""
        config, now = self.replica.config, self.replica.clock.now
        self._heartbeat_deadline = now
        for progress in self.progress.values():
            progress.sent_at = NEVER  # an earlier append does not postpone this heartbeat
        self._quorum_since = now
        self._quorum_deadline = self._transfer_deadline = now + config.election_ticks

    def next_deadline_tick(self) -> int | None:
        """The next tick at which `tick` must be called; None: no timer is running."""
        if self.replica.is_quiet or not self.progress:
            return None
        deadline = min(self._heartbeat_deadline, self._quorum_deadline)
        return deadline if self.transfer_target is None else min(deadline, self._transfer_deadline)

    def tick(self, now: int) -> None:
        """Send due heartbeats, abort a transfer that timed out, check for a quorum of followers."""
        if self.replica.is_quiet or not self.progress:
            return
        if now >= self._heartbeat_deadline:
            self._heartbeat_deadline = self._last_exchange_tick() + self.replica.config.heartbeat_ticks
            if now >= self._heartbeat_deadline:
                self.is_heartbeat_due = True
                self.replica.has_ready = True
        if self.transfer_target is not None and now >= self._transfer_deadline:
            self.transfer_target = None
        if now >= self._quorum_deadline:
            self._check_quorum(now)

    def _last_exchange_tick(self) -> int:
        """The latest tick since which every follower was sent an append and has responded, which replaces a heartbeat."""
        tick = self.replica.clock.now
        for progress in self.progress.values():
            tick = min(tick, progress.sent_at, progress.last_contact_tick)
        return tick

    def _check_quorum(self, now: int) -> None:
        """Step down if a majority has not responded within an election timeout (thesis 6.2)."""
        replica = self.replica
        heard = {
            node
            for node, progress in self.progress.items()
            if progress.last_contact_tick >= self._quorum_since and progress.counts
        }
        if not is_quorum(replica.configuration.voters, heard | {replica.node}):
            replica.become_follower(replica.term, None)
        self._quorum_since = now
        self._quorum_deadline = now + replica.config.election_ticks

    # --- quiet ---

    def wake(self) -> None:
        """The group is active: restart its timers."""
        replica = self.replica
        now = replica.clock.now
        self.active_at = now
        for progress in self.progress.values():
            if progress.is_quiet:
                progress.is_quiet = False
                progress.caught_up_at = now
        if replica.is_quiet:
            replica.is_quiet = False
            self._heartbeat_deadline = now
            self._quorum_since = now
            self._quorum_deadline = now + replica.config.election_ticks
            replica.has_ready = True

    def _may_go_quiet(self) -> bool:
        """Whether the group is idle: every live follower is caught up and nothing is pending."""
        replica = self.replica
        return (
            replica.clock.now - self.active_at >= replica.config.quiet_ticks
            and replica.commit == replica.log.end == replica.log.durable
            and self.transfer_target is None
            and not self.reads
            and all(
                follower.is_down or follower.durable == replica.commit for follower in self.progress.values()
            )
        )

    def _go_quiet_if_followers_are(self) -> None:
        replica = self.replica
        quiet = {node for node, follower in self.progress.items() if follower.is_quiet}
        if (
            self._may_go_quiet()
            and all(follower.is_down or follower.is_quiet for follower in self.progress.values())
            and is_quorum(replica.configuration.voters, quiet | {replica.node})
        ):
            replica.is_quiet = True

    def peer_down(self, node: NodeId) -> None:
        """Send only heartbeats to `node` until it is up again."""
        progress = self.progress.get(node)
        if progress is not None:
            progress.is_down = True
            self.wake()

    def peer_up(self, node: NodeId) -> None:
        """Probe the log of `node` and resume replication."""
        progress = self.progress.get(node)
        if progress is not None and progress.is_down:
            progress.is_down = False
            progress.is_unproven = progress.durable > ORIGIN
            if progress.state is _REPLICATE:
                progress.to_probe(progress.durable)
            progress.is_waiting = False
            self.wake()
