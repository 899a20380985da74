"""A replica that lost its log neither votes nor counts until it has been refilled (ADR 16)."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from engine.model.ids import NodeId
from engine.raft.core import RaftCore
from engine.raft.entries import ORIGIN, Mark, Position, Run
from engine.raft.errors import ChangeRefused, NotLeader
from engine.raft.integrity import Integrity, Replacement
from engine.raft.log_view import LogView
from engine.raft.ready import Role
from tests.engine.raft.group import CONFIG, Group


def lose(group, number, *, term=-1, log=None, integrity=Integrity.LEARNING):
    """Restart the replica with an empty disk, or with `log`."""
    node = group.nodes[number]
    node.clock.now = 0
    node.generation = 0
    node.core = RaftCore(
        NodeId(number),
        config=CONFIG,
        clock=node.clock,
        random_below=lambda limit: 0,
        log=log or LogView(group.configuration),
        term=term,
        integrity=integrity,
    )
    for other in group.nodes.values():
        if other is not node:
            other.core.peer_down(NodeId(number))
            other.core.peer_up(NodeId(number))
    for each in group.nodes:
        group.drain(each)
    return node.core


def group_with_lagging_follower():
    """Return a group led by node 1, in which nodes 1 and 3 have the committed records and node 2 does not."""
    group = Group()
    group.elect(1)
    group.isolate(2)
    group.propose(1, 5)
    group.deliver()
    assert group[1].commit.offset == 5
    return group


def test_lost_replica_neither_votes_nor_campaigns():
    group = group_with_lagging_follower()
    lost = lose(group, 3)
    group.isolate(1)
    for _ in range(5):
        group.tick(2, 30)
        group.tick(3, 30)
        group.deliver()
    assert Role.LEADER not in {group[2].role, lost.role}
    assert lost.vote is None
    assert not lost.may_campaign


def test_lost_replica_does_not_count_towards_a_majority():
    group = group_with_lagging_follower()
    lost = lose(group, 3)
    commit = group[1].commit
    group.propose(1, 1)
    for _ in range(6):
        group.tick(1)
        group.deliver()
    assert lost.log.end == group[1].log.end  # it is sent everything
    assert group[1].commit == commit
    assert NodeId(3) not in group[1].leading.in_sync(1000)
    assert group[1].leading.offset_on_replicas(2) == 0
    with pytest.raises(ChangeRefused, match="lost its log"):
        group[1].transfer_leadership(NodeId(3))
    group.tick(1, 30)  # the lost replica does not count for check-quorum either
    assert group[1].role is not Role.LEADER


def test_lost_replica_is_restored_after_its_refill_mark():
    group = group_with_lagging_follower()
    lost = lose(group, 3)
    group.heal()
    for _ in range(10):
        group.tick(1, 2)
        group.deliver()
    assert lost.wants_refill
    end = group[1].log.end
    position = group[1].refill(NodeId(3), 77)
    assert position == Position(end.offset, end.marks + 1)
    assert group[1].refill(NodeId(3), 77) == position  # one mark for each of its starts
    lost.refilled_at(lost.term, position)
    assert lost.lost_log
    group.drain(1)
    group.deliver()
    for _ in range(5):
        group.tick(1, 2)
        group.deliver()
    assert not lost.lost_log
    stored = [ready.hard_state for ready in group.nodes[3].readies if ready.hard_state is not None]
    assert [state.integrity for state in stored[-2:]] == [Integrity.LEARNING, Integrity.COMPLETE]
    assert lost.vote == 1  # whatever it had voted in this term, it votes for nobody else
    assert group[1].leading.in_sync(1000) == (1, 2, 3)
    with pytest.raises(NotLeader):
        group[2].refill(NodeId(3), 77)


def test_refill_position_from_an_older_term_is_ignored():
    group = group_with_lagging_follower()
    lost = lose(group, 3)
    group.heal()
    group.tick(1, 2)
    group.deliver()
    lost.refilled_at(lost.term - 1, ORIGIN)
    assert lost.lost_log
    assert lost.wants_refill


def test_leader_detects_a_follower_that_silently_lost_entries():
    group = group_with_lagging_follower()
    lost = lose(group, 3, term=group[1].term, integrity=Integrity.COMPLETE)  # from a recent disk snapshot
    group.heal()
    for _ in range(5):
        group.tick(1, 2)
        group.deliver()
    node, position, term = next(
        missing for ready in group.nodes[1].readies for missing in ready.missing_entries
    )
    assert node == 3
    assert not group[1].leading.progress[node].counts
    assert group[2].has_entries(group[1].term, position, term), "whoever has it has lost nothing"
    assert not group[2].lost_log
    assert not lost.has_entries(group[1].term, position, term)
    assert lost.lost_log


def test_follower_counts_again_once_its_entries_are_confirmed():
    group = group_with_lagging_follower()
    progress = group[1].leading.progress[NodeId(3)]
    progress.missing_entries = ORIGIN
    assert not progress.counts
    group[1].confirm_entries(NodeId(3))
    assert progress.counts


def test_accept_loss_lets_the_replica_count_but_delays_campaigning():
    group = group_with_lagging_follower()
    lost = lose(group, 3)
    lost.accept_loss(group.configuration, 7)
    assert lost.counts_for(2)
    assert lost.term == 7
    assert not lost.may_campaign
    group.nodes[3].clock.now += 10 * CONFIG.election_ticks
    assert lost.may_campaign


def replacements(group, number):
    return {ready.replacement for ready in group.nodes[number].readies} - {None}


def test_untrusted_log_is_kept_until_a_majority_commits_without_it():
    group = group_with_lagging_follower()
    lost = lose(group, 3, log=group[3].log, integrity=Integrity.UNTRUSTED)
    end = lost.log.end
    settle(group, 1)
    lost.refilled_at(lost.term, group[1].refill(NodeId(3), 77))
    group.drain(1)
    settle(group, 2)
    assert (lost.leader, replacements(group, 3)) == (1, set())
    group.heal()
    settle(group, 5)
    assert replacements(group, 3) == {Replacement.REDUNDANT}
    assert (lost.log.end, lost.integrity) == (end, Integrity.UNTRUSTED)


def test_learner_does_not_count_before_its_admission_is_durable():
    group = group_with_lagging_follower()
    lost = lose(group, 3)
    group.heal()
    settle(group, 5)
    position = group[1].refill(NodeId(3), 77)
    group.drain(1)
    settle(group, 3)
    group.nodes[3].syncs = False
    lost.refilled_at(lost.term, position)
    settle(group, 2)
    assert not group[1].leading.progress[3].counts
    group.nodes[3].sync()
    settle(group, 1)
    assert group[1].leading.progress[3].counts


def test_waiver_narrows_to_the_first_leader():
    """Two partial copies must not elect each other while the replica that refills them restarts."""
    group = group_with_lagging_follower()
    lost = lose(group, 3)
    lost.accept_loss(group.configuration, -1)
    settle(group, 1)
    assert [lost.counts_for(node) for node in (1, 2, 3)] == [True, False, False]


def restored_from_data(group, number):
    """Return the replica's log as rebuilt after losing all marks, with one mark per term that has data."""
    log = group[number].log
    limits = [*(mark.offset for mark in log.marks[1:]), log.end_offset]
    first = {}
    for mark, limit in zip(log.marks, limits, strict=True):
        if limit > mark.offset:
            first.setdefault(mark.term, mark.offset)
    marks = [Mark(term, ordinal, offset) for ordinal, (term, offset) in enumerate(first.items())]
    return LogView(group.configuration, marks=marks, end_offset=log.end_offset)


def serve_reads(group, number):
    """Complete the leader's log reads for lagging followers, as the driver does."""
    node = group.nodes[number]
    for request in [read for ready in node.readies for read in ready.reads]:
        _, term = node.core.log.position_at(request.offset + 1)
        run = Run(request.offset, request.upto, term, request.upto - request.offset)
        node.core.read_done(request.peer, request.offset, run)
    node.readies.clear()
    group.drain(number)


def settle(group, rounds):
    for _ in range(rounds):
        group.tick(1, 2)
        serve_reads(group, 1)
        group.deliver()


@given(st.lists(st.sampled_from(["data", "mark", "term"]), max_size=12), st.integers(0, 12))
def test_marks_that_were_lost_are_restored(steps, missed):
    """Holds for any sequence of data and marks, and any suffix that the replica missed."""
    group = Group()
    group.elect(1)
    for at, step in enumerate(steps):
        offline = [3] if at >= missed else []
        group.isolate(*offline)
        if step == "data":
            group.propose(1, 2)
        elif step == "mark":
            group[1].refill(NodeId(2), at)  # written for another replica; it repeats the members
            group.drain(1)
        else:
            group.isolate(1, *offline)
            group.tick(1, 30)
            group.isolate(*offline)
            group.elect(1)
        group.deliver()
        settle(group, 3)
    lost = lose(group, 3, log=restored_from_data(group, 3))
    group.heal()
    group.propose(1, 1)
    settle(group, 30)
    assert lost.log.marks == group[1].log.marks
    assert lost.log.end == group[1].log.end == lost.matched
