"""Votes of a replica that is added to an existing group."""

import struct

import pytest

from engine.controller.balancer.reconfiguration import step
from engine.raft.durable_records import StoredGroup, load
from engine.raft.entries import Mark, Position
from engine.raft.integrity import Integrity
from engine.raft.membership import Configuration
from engine.raft.messages import VoteRequest, VoteResponse
from engine.raft.ports import Assignment
from tests.support.fakes.raft_frames import rewrite


def grants_prevote(group, candidate, last_term, last):
    sent = []
    outbox = group._manager.outbox
    rewrite(outbox, group.node, lambda _group_id, message: sent.append(message) or message)
    request = VoteRequest(
        sender=candidate, to=group.node, term=9, last_term=last_term, last=last, prevote=True, transfer=False
    )
    group.step(request, memoryview(b""), candidate)
    outbox.flush()
    return [message for message in sent if isinstance(message, VoteResponse)][-1].granted


async def lead_with_learner(world, waiting):
    """Start node 1 as the leader of an empty partition, with node 2 as a learner that has not opened its replica."""
    first, second = await world.start(1, 2)
    leader = await first.open(voters=(1,))
    await world.leader()
    leader.change_members(leader.configuration.adding_learner(2))
    await waiting(lambda: leader.core.commit == leader.core.log.end)
    return first, second, leader


def test_an_empty_replica_does_not_vote_even_if_it_is_later_opened_as_a_founder(in_memory):
    async def scenario(world):
        (node,) = await world.start(4)
        for voters in ((), (4,)):
            group = await node.open(voters=voters)
            assert not grants_prevote(group, 1, 0, Position(22, 3))
            assert not group.core.may_campaign
            await node.stop()
            await node.start()

    in_memory(scenario)


def test_a_learner_of_an_empty_partition_is_not_promoted_before_it_responds(in_memory, waiting):
    async def scenario(world):
        _, second, leader = await lead_with_learner(world, waiting)
        assert not step(leader, (1, 2))
        assert leader.configuration.voters == (1,)
        await second.open(voters=())
        await waiting(lambda: step(leader, (1, 2)), "the move")
        assert leader.core.commit == leader.core.log.end

    in_memory(scenario)


def test_a_move_completes_if_both_replicas_crash_right_after_the_promotion(with_world, waiting):
    async def scenario(world):
        first, second, leader = await lead_with_learner(world, waiting)
        await second.open(voters=())
        await waiting(lambda: leader.followers.has_marks(2) and 2 in leader.followers.holding(0))
        await second.kill()
        leader.change_members(leader.configuration.adding_voter(2))
        await first.stop()
        await second.start()
        await second.open(voters=())
        await first.start()
        leader = await first.open(voters=(1,))
        assert leader.configuration.voters == (1, 2)
        await waiting(lambda: leader.leads and step(leader, (1, 2)), "the move")

    with_world(scenario)


def test_a_forced_recovery_lets_an_empty_replica_lead_in_a_new_term(in_memory, waiting):
    async def scenario(world):
        (node,) = await world.start(2)
        node.manager.assignment = lambda _log: Assignment((2,), (2,), survivors=(2,), term=6)
        group = await node.open(voters=())
        await waiting(lambda: group.leads)
        assert group.term > 6  # an election can time out on a busy machine
        assert group.configuration.voters == (2,)

    in_memory(scenario)


@pytest.mark.parametrize(("marks", "expected"), [(2, Integrity.LEARNING), (3, Integrity.COMPLETE)])
def test_a_replica_added_by_cluster_version_22_learns_until_it_has_its_first_leaders_marks(marks, expected):
    stored = StoredGroup(
        configuration=Configuration(voters=(2,)), marks=[Mark(4, at, 0) for at in range(marks)]
    )
    assert load(stored.records() | {5: struct.pack(">qi", 4, 3)}).integrity(0) is expected


def test_a_replica_that_knows_no_members_responds_to_the_heartbeats_of_any_node(in_memory, waiting):
    """A quiet leader that considers it down sends nothing else."""

    async def scenario(world):
        first, second = await world.start(1, 2)
        await first.open(group_id=2, voters=(1, 2))
        await waiting(lambda: not first.manager.nodes.alive(2))
        await second.open(voters=())
        await waiting(lambda: first.manager.nodes.alive(2), "its heartbeat")

    in_memory(scenario)


def test_a_move_ends_only_once_its_last_change_is_committed(in_memory, waiting):
    async def scenario(world):
        _, _, leader = await lead_with_learner(world, waiting)
        assert [step(leader, (1,)), step(leader, (1,))] == [False, False]
        await waiting(lambda: step(leader, (1,)), "the commit")

    in_memory(scenario)
