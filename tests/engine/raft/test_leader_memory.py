"""Quorums, the tail of runs and the progress of a follower, against naive models."""

from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from engine.model.ids import NodeId
from engine.raft.config import RaftConfig
from engine.raft.entries import ORIGIN, Position, Run
from engine.raft.leading import SMALL_RUN_BYTES
from engine.raft.messages import AppendRequest, VoteRequest
from engine.raft.progress import Progress, ProgressState
from engine.raft.quorum import is_quorum, majority, reached
from engine.raft.tail import Tail
from tests.engine.raft.group import CONFIG, Group


@given(st.lists(st.integers(0, 9), min_size=1, max_size=9))
def test_reached_is_the_largest_value_a_majority_has(values):
    expected = max(
        value for value in values if sum(other >= value for other in values) >= majority(len(values))
    )
    assert reached(values) == expected


@given(st.sets(st.integers(1, 9), min_size=1), st.sets(st.integers(1, 9)), st.sets(st.integers(1, 9)))
def test_two_quorums_share_a_voter(voters, first_set, others):
    if is_quorum(tuple(voters), first_set) and is_quorum(tuple(voters), others):
        assert voters & first_set & others


@given(st.lists(st.integers(1, 5), max_size=30), st.integers(1, 8), st.integers(0, 200), st.integers(1, 20))
def test_tail_gathers_contiguous_runs_within_the_byte_limit(widths, runs_max, offset, bytes_max):
    tail, runs, end = Tail(runs_max), [], 0
    for width in widths:
        runs.append(Run(end, end + width, 1, width))
        tail.append(runs[-1])
        end += width
    kept = runs[-runs_max:]
    gathered = tail.gather(offset, end, bytes_max)
    if offset not in [run.base_offset for run in kept]:
        assert gathered is None
        return
    assert gathered.base_offset == offset
    inside = [run for run in kept if offset <= run.base_offset and run.next_offset <= gathered.next_offset]
    assert gathered.bytes == sum(run.bytes for run in inside)
    assert gathered.bytes <= max(bytes_max, inside[0].bytes)
    tail.forget_below(gathered.next_offset)
    assert tail.gather(offset, end, bytes_max) is None


def test_a_gap_in_the_tail_is_not_bridged():
    tail = Tail(10)
    tail.append(Run(0, 5, 1, 5))
    tail.append(Run(9, 12, 1, 3))
    assert tail.gather(0, 99, 99) == Run(0, 5, 1, 5)


def test_acknowledgements_free_the_window_and_durable_never_goes_back():
    progress = Progress(NodeId(2), Position(0, 1), 0)
    progress.to_replicate(Position(0, 1))
    progress.sent(Position(5, 1), 50)
    progress.sent(Position(9, 1), 40)
    progress.acknowledge(Position(9, 1), Position(5, 1))
    assert progress.inflight_bytes == 40
    progress.acknowledge(Position(9, 1), Position(3, 1))
    assert progress.durable == Position(5, 1)
    progress.to_probe(Position(0, 1))
    assert (progress.state, progress.next) == (ProgressState.PROBE, Position(5, 1))


def pipelined(config, proposals):
    group = Group(config=config)
    group.elect(1)
    group.wire.clear()
    for width in proposals:
        group.propose(1, width)
    return group, [
        message for message in group.wire if isinstance(message, AppendRequest) and message.to == 2
    ]


def test_the_window_bounds_messages():
    config = RaftConfig(election_ticks=10, heartbeat_ticks=2, inflight_messages_max=3)
    group, sent = pipelined(config, [SMALL_RUN_BYTES] * 10)
    assert [message.run.next_offset / SMALL_RUN_BYTES for message in sent] == [1, 2, 3]
    group.deliver()
    assert group[2].log.end == Position(10 * SMALL_RUN_BYTES, 1)


def test_small_writes_wait_while_two_requests_are_in_flight():
    group, sent = pipelined(RaftConfig(election_ticks=10, heartbeat_ticks=2), [1] * 10)
    assert [message.run.next_offset for message in sent] == [1, 2]
    group.deliver()
    assert group[2].log.end == Position(10, 1)


def test_the_window_bounds_bytes():
    config = RaftConfig(election_ticks=10, heartbeat_ticks=2, inflight_bytes_max=10)
    group, sent = pipelined(config, [6] * 10)
    assert [message.run.next_offset for message in sent] == [6, 12]
    group.deliver()
    assert group[3].log.end == Position(60, 1)


def test_pending_proposals_are_sent_in_one_request():
    group = Group()
    core = group.elect(1)
    group.wire.clear()
    for _ in range(50):
        core.propose(core.end_offset, core.end_offset + 2, 10)
    group.drain(1)
    assert [message.run for message in group.wire] == [Run(0, 100, 0, 500)] * 2


def test_uncommitted_bytes_are_bounded():
    config = RaftConfig(election_ticks=10, heartbeat_ticks=2, uncommitted_bytes_max=100)
    group = Group(config=config)
    core = group.elect(1)
    core.propose(0, 1, 90)
    assert core.refusal(11) is not None
    assert core.refusal(10) is None
    group.drain(1)
    group.deliver()
    assert core.refusal(100) is None


def test_a_quiet_group_has_no_deadline_and_wakes_when_its_leader_is_gone():
    group = Group()
    group.elect(1)
    for _ in range(CONFIG.quiet_ticks):
        group.tick(1, 2)
        group.deliver()
    assert [group[n].next_deadline_tick for n in (1, 2, 3)] == [None] * 3
    group[2].peer_down(NodeId(1))
    group[3].peer_down(NodeId(1))
    group.isolate(1)
    for _ in range(20):
        group.tick(2)
        group.tick(3)
        group.deliver()
    assert sum(group[n].leading is not None for n in (2, 3)) == 1


@pytest.mark.parametrize("untrusted", [False, True])
def test_a_learner_finds_its_quiet_leader_after_an_outage_that_only_it_noticed(untrusted):
    group = Group(voters=(1, 2, 3), learners=(4,))
    group.elect(1)
    for _ in range(CONFIG.quiet_ticks):
        group.tick(1, 2)
        group.deliver()
    group.isolate(4)
    if untrusted:
        group[4].lose_log()
    group[4].peer_down(NodeId(1))
    group.tick(4, 4 * CONFIG.election_ticks)
    group.deliver()
    assert group[1].is_quiet
    assert group[4].leader is None
    group.heal()
    for _ in range(3 * CONFIG.election_ticks):
        group.tick(4)
        group.tick(1)
        group.deliver()
    assert group[4].leader == 1


def test_prevote_to_a_quiescent_follower_wakes_the_leader():
    group = Group()
    group.elect(1)
    for _ in range(CONFIG.quiet_ticks):
        group.tick(1, 2)
        group.deliver()
    prevote_request = VoteRequest(
        sender=NodeId(9), to=NodeId(2), term=5, last_term=0, last=ORIGIN, prevote=True, transfer=False
    )
    group[2].step(prevote_request)
    group.drain(2)
    group.deliver()
    assert not group[1].is_quiet
    for _ in range(30):
        for number in (1, 2, 3):
            group.tick(number)
        group.deliver()
    assert group[1].leading is not None
    assert group[2].leader == 1


def test_a_leader_goes_quiet_without_a_follower_that_is_down_and_wakes_when_it_is_back():
    group = Group()
    group.elect(1)
    group.isolate(3)
    group[1].peer_down(NodeId(3))
    for _ in range(CONFIG.quiet_ticks):
        group.tick(1, 2)
        group.deliver()
    assert group[1].is_quiet
    assert group[2].is_quiet
    group.heal()
    group[1].peer_up(NodeId(3))
    assert not group[1].is_quiet


def test_many_elections_without_data_do_not_make_one_huge_request():
    terms = [(term, 0) for term in range(7)]
    config = replace(CONFIG, marks_max=2)
    group = Group(logs={1: terms, 2: terms}, terms=dict.fromkeys((1, 2, 3), 7), config=config)
    leader = group.elect(1)
    group.tick(1, 10)
    group.deliver()
    assert group[3].log.end == leader.log.end
    assert leader.log.end.marks == 8
    requests = [message for message in group.delivered if isinstance(message, AppendRequest)]
    assert max(len(request.marks) for request in requests) == 2
