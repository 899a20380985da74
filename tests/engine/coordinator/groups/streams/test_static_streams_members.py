"""Static members of streams groups: reserved tasks, fencing, session expiry and failover."""

from dataclasses import replace

import pytest

from engine.coordinator.groups.streams.messages import StreamsHeartbeat
from engine.coordinator.groups.streams.topology import Status
from engine.wire.error_codes import ErrorCode
from tests.engine.coordinator.groups.simulation import GROUP, StreamsWorld, StreamThread


def send(world, request):
    """Send a heartbeat, commit its writes and return its response."""
    sender = StreamThread(request.member_id, "")
    responses = []
    sender.receive = lambda _request, response: responses.append(response)
    world.send(sender, request, world.shard.streams.heartbeat, may_lose_responses=False)
    while world.writes:
        world.write()
    (response,) = responses
    return response


def leave(world, member, epoch=-2, **fields):
    world.members.remove(member)
    request = StreamsHeartbeat(
        group_id=GROUP,
        member_id=member.member_id,
        member_epoch=epoch,
        instance_id=member.instance_id,
        **fields,
    )
    response = send(world, request)
    assert (response.error, response.member_epoch) == (ErrorCode.NONE, epoch)


def instances(world):
    return {
        entry.member.instance_id: entry.member_id for entry in world.shard.streams.describe(GROUP).members
    }


@pytest.fixture
def world():
    """A stable group of two static members in different processes."""
    world = StreamsWorld(0)
    world.members = [StreamThread("first", "p", "pod-0"), StreamThread("second", "q", "pod-1")]
    world.converge()
    assert all(member.owned for member in world.members)
    return world


@pytest.mark.parametrize("fails_over", [False, True])
@pytest.mark.parametrize("member_id", ["first", "restarted"])
def test_rejoining_member_gets_its_tasks_without_a_rebalance(world, member_id, fails_over):
    first, second = world.members
    leave(world, first)
    if fails_over:
        world.restart()
    response = send(world, second.request())
    assert (response.member_epoch, response.assignment) == (second.epoch, None)

    response = send(world, StreamThread(member_id, "p", "pod-0").request())

    assert (response.member_epoch, response.assignment) == (first.epoch, first.owned)
    assert world.shard.streams.describe(GROUP).epoch == first.epoch
    assert instances(world) == {"pod-0": member_id, "pod-1": "second"}


def test_member_that_rejoins_from_a_new_process_keeps_its_tasks(world):
    first, _ = world.members
    leave(world, first)
    assert send(world, StreamThread("restarted", "r", "pod-0").request()).assignment == first.owned


def test_rejoining_member_waits_for_tasks_that_its_new_process_holds(world, monkeypatch):
    monkeypatch.setattr(type(world.shard._state), "streams_standbys", lambda _state, _group_id: 1)
    world.restart()
    world.converge()
    first, second = world.members
    held = {task[1:] for task in second.owned}
    assert held & {task[1:] for task in first.owned}
    leave(world, first)

    response = send(world, StreamThread("restarted", second.process_id, "pod-0").request())

    assert held.isdisjoint(task[1:] for task in response.assignment)


def test_instance_id_in_use_is_not_released(world):
    world.restart()
    response = send(world, StreamThread("twin", "r", "pod-0").request())
    assert response.error is ErrorCode.UNRELEASED_INSTANCE_ID
    assert instances(world) == {"pod-0": "first", "pod-1": "second"}


def test_replaced_member_is_fenced(world):
    first, _ = world.members
    leave(world, first)
    assert send(world, first.request()).error is ErrorCode.FENCED_MEMBER_EPOCH
    send(world, StreamThread("restarted", "p", "pod-0").request())
    for epoch in (first.epoch, -1, -2):
        assert send(world, replace(first.request(), member_epoch=epoch)).error is ErrorCode.FENCED_INSTANCE_ID
    assert instances(world) == {"pod-0": "restarted", "pod-1": "second"}


@pytest.mark.parametrize("fails_over", [False, True])
def test_reserved_tasks_are_reassigned_after_the_session_timeout(world, fails_over):
    first, second = world.members
    all_tasks = first.owned | second.owned
    leave(world, first)
    if fails_over:
        world.restart()
    world.converge()
    assert second.owned == all_tasks
    assert instances(world) == {"pod-1": "second"}


def test_leaving_for_good_frees_the_tasks_at_once(world):
    first, second = world.members
    leave(world, first, -1)
    assert send(world, second.request()).assignment == first.owned | second.owned


@pytest.mark.parametrize("epoch", [-1, -2])
def test_shutdown_request_of_a_leaving_member_reaches_the_others(world, epoch):
    first, second = world.members
    leave(world, first, epoch, wants_shutdown=True)
    assert Status.SHUTDOWN_APPLICATION in dict(send(world, second.request()).statuses)


def test_heartbeat_queued_before_a_leave_does_not_revive_the_member(world):
    first, _ = world.members
    world.members.append(StreamThread("third", "r"))
    world.heartbeat(world.members[-1])  # its write delays the next two requests into one round
    world.heartbeat(first)
    leave(world, first)
    assert world.shard.streams.describe(GROUP).members[0].current.epoch == -2
