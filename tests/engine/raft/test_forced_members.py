"""Forced reconfiguration: the surviving members elect a leader and log the new configuration."""

import contextlib

import pytest

from engine.model.ids import NodeId
from engine.raft.entries import Position, Run
from engine.raft.errors import ChangeRefused
from engine.raft.integrity import Integrity
from engine.raft.log_view import LogView
from engine.raft.membership import Configuration
from engine.raft.quorum import survivors_elect
from engine.raft.ready import Role
from engine.raft.recovery import Recovery, Stage, Step
from tests.engine.raft.group import Group


def members(*voters):
    return Configuration(voters=tuple(map(NodeId, voters)))


def forget_leaders(group, *numbers):
    """Advance the given nodes past their election timeout."""
    for number in numbers:
        group.nodes[number].clock.now += 30
        group[number].tick()
        group.drain(number)
    group.deliver()


def force(group, number, *voters):
    group[number].force_configuration(members(*voters))
    group.drain(number)
    group.deliver()


def settle(group, leader, others, ticks=60):
    """Tick the nodes, deliver their messages and complete the leader's log reads."""
    for _ in range(ticks):
        group.tick(leader)
        for number in others:
            group.tick(number)
        group.deliver()
        for ready in group.nodes[leader].readies:
            for read in ready.reads:
                marks = [mark.term for mark in group[leader].log.marks if mark.offset <= read.offset]
                run = Run(read.offset, read.upto, marks[-1], read.upto - read.offset)
                group[leader].read_done(read.peer, read.offset, run)
        group.nodes[leader].readies.clear()
        group.drain(leader)
        group.deliver()


def test_sole_survivor_leads_in_a_new_term_and_keeps_its_log():
    group = Group()
    group.elect(1)
    group.propose(1, 5)
    group.deliver()
    group.isolate(3)
    group.propose(1, 2)  # committed by 1 and 2; 3 has not seen it
    group.deliver()
    term = group[1].term
    forget_leaders(group, 3)
    force(group, 3, 3)
    core = group[3]
    assert core.role is Role.LEADER
    assert core.term > term
    assert core.configuration == members(3)
    assert core.end_offset == 5
    assert core.commit == core.log.end
    opened, changed = core.log.marks[-2:]
    assert (opened.term, opened.configuration) == (core.term, None)
    assert (changed.term, changed.configuration) == (core.term, members(3))
    group.propose(3, 1)
    assert core.commit == Position(6, core.log.end.marks)


def test_forced_configuration_is_restored_from_the_log():
    group = Group()
    group.elect(1)
    group.isolate(2)
    forget_leaders(group, 2)
    force(group, 2, 2)
    log = group[2].log
    restored = LogView.restore(
        members(1, 2, 3),
        start=log.start,
        start_term=log.start_term,
        marks=log.marks,
        end_offset=log.end_offset,
    )
    assert restored.configuration == members(2)


@pytest.mark.parametrize("first", [4, 5])
def test_survivor_with_the_longest_log_is_elected(first):
    group = Group((1, 2, 3, 4, 5))
    group.elect(1)
    group.propose(1, 5)
    group.deliver()
    group.isolate(5)  # 5 lacks what follows
    group.propose(1, 3)
    group.deliver()
    group.heal()
    group.blocked = {(a, b) for a in (1, 2, 3) for b in (4, 5)} | {(a, b) for a in (4, 5) for b in (1, 2, 3)}
    forget_leaders(group, 4, 5)
    second = 9 - first
    force(group, first, 4, 5)
    with contextlib.suppress(ChangeRefused):  # it may already follow the first node
        force(group, second, 4, 5)
    for _ in range(100):
        if group[4].role is Role.LEADER:
            break
        for number in (4, 5):
            group.tick(number)
        group.deliver()
    assert group[4].role is Role.LEADER
    settle(group, 4, (5,))
    assert group[5].leader == 4
    assert group[5].log.end == group[4].log.end
    assert group[5].end_offset == 8
    for number in (4, 5):
        assert group[number].configuration == members(4, 5)
        assert not group[number].recovery.is_forced
        assert group[number].commit == group[4].log.end


def test_membership_changes_work_after_a_forced_reconfiguration():
    group = Group(others=(4,))
    group.elect(1)
    group.isolate(2)
    forget_leaders(group, 2)
    force(group, 2, 2)
    group.blocked = {(a, b) for a in (1, 3) for b in (2, 4)} | {(a, b) for a in (2, 4) for b in (1, 3)}
    group[2].propose_configuration(members(2).adding_learner(NodeId(4)))
    group.drain(2)
    group.deliver()
    group[2].propose_configuration(members(2, 4))
    group.drain(2)
    group.deliver()
    assert group[4].configuration == members(2, 4)
    assert group[2].commit == group[2].log.end == group[4].log.end


def test_removed_voter_follows_when_added_again():
    group = Group()
    group.elect(1)
    group.propose(1, 2)
    forget_leaders(group, 3)
    group.wire.clear()  # nobody else has it
    group.isolate(3)
    forget_leaders(group, 3)
    force(group, 3, 3)
    group.propose(3, 7)
    group.heal()
    # They learn of the change only when re-added; their uncommitted entries are then truncated.
    group[3].propose_configuration(members(3).adding_learner(NodeId(1)))
    group.drain(3)
    settle(group, 3, (1,))
    assert group[1].leader == 3
    assert group[1].log.end == group[3].log.end


@pytest.mark.parametrize("is_reset", [False, True])
def test_truncation_or_reset_discards_an_unlogged_forced_configuration(is_reset):
    core = Group()[1]
    core.force_configuration(members(1, 2))
    assert (core.configuration, core.recovery.stage) == (members(1, 2), Stage.FORCED_SURVIVOR)
    if is_reset:
        core.reset_log(Position(5, 1), 0, members(1, 2, 3))
    else:
        core.truncate(core.log.end)
    assert (core.configuration, core.recovery.stage) == (members(1, 2, 3), Stage.SURVIVOR)


@pytest.mark.parametrize("stage", Stage)
@pytest.mark.parametrize("step", Step)
def test_each_step_decides_one_property_and_keeps_the_other(stage, step):
    recovery = Recovery()
    recovery.stage = stage
    is_forced = {Step.MEMBERS_FORCED: True, Step.MEMBERS_FROM_LOG: False}.get(step, recovery.is_forced)
    is_survivor = {Step.ONLY_SURVIVORS_VOTE: True, Step.LOST_VOTER_REMAINS: False}.get(
        step, recovery.is_survivor
    )
    recovery.transition(step)
    assert (recovery.is_forced, recovery.is_survivor) == (is_forced, is_survivor)
    assert recovery.needs_all_votes == (is_forced and is_survivor)


@pytest.mark.parametrize(
    ("third", "is_elected"),
    [
        (Integrity.COMPLETE, True),
        (Integrity.UNVERIFIED, True),
        (Integrity.LEARNING, False),
        (Integrity.UNTRUSTED, False),
        (None, False),
    ],
)
def test_survivors_elect_only_with_every_vote_that_compared_the_logs(third, is_elected):
    support = dict.fromkeys((1, 2), Integrity.COMPLETE) | ({3: third} if third else {})
    assert survivors_elect((1, 2, 3), support) == is_elected


def test_forcing_is_rejected_with_a_live_leader_or_without_self():
    group = Group()
    group.elect(1)
    group.tick(1, 2)
    group.deliver()
    with pytest.raises(ChangeRefused, match="is an active leader"):
        group[2].force_configuration(members(2))
    with pytest.raises(ChangeRefused, match="is an active leader"):
        group[1].force_configuration(members(1))
    with pytest.raises(ChangeRefused, match="not among the remaining members"):
        group[2].force_configuration(members(1, 3))
    group[2].force_configuration(members(1, 2, 3))
    assert not group[2].has_ready, "they are the members already: nothing happens"
