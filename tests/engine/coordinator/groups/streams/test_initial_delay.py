"""The first assignment of an empty streams group: its delay, and the state that members report."""

import pytest

from engine.coordinator.groups.streams.group import StreamsGroupState
from engine.coordinator.groups.streams.tasks import Role, Task
from tests.engine.coordinator.groups.simulation import GROUP, StreamsWorld, StreamThread

STATE = {Task(Role.ACTIVE, "0", 0): 1}


def has_tasks_after(world, seconds, *joining, offsets=STATE):
    world.pass_time(seconds)
    world.members += [StreamThread(name, name) for name in joining]
    for member in world.members:
        member.offsets = member.offsets or offsets
        world.heartbeat(member)
        world.write()
        assert member.epoch > 0
    return any(member.assigned for member in world.members)


@pytest.mark.parametrize("offsets", [None, {}])
def test_member_without_local_state_does_not_wait_by_default(offsets):
    assert has_tasks_after(StreamsWorld(0, initial_delay_ms=3_000), 0, "a", offsets=offsets)


def test_delay_does_not_outlast_the_members():
    world = StreamsWorld(0, initial_delay_ms=3_000)
    assert not has_tasks_after(world, 0, "a")
    world.leave(world.members[0], gracefully=True)
    world.write()
    world.members = []
    assert has_tasks_after(world, 0, "b", offsets=None)


def test_new_member_extends_the_delay_of_an_empty_group_only():
    world = StreamsWorld(0, initial_delay_ms=3_000)
    assert not has_tasks_after(world, 0, "a")
    assert not has_tasks_after(world, 2, "b")
    assert not has_tasks_after(world, 2)
    assert world.shard.streams.describe(GROUP).state is StreamsGroupState.ASSIGNING
    assert has_tasks_after(world, 1)
    assert has_tasks_after(world, 0, "c")
    assert all(member.target for member in world.shard.streams.describe(GROUP).members)


def test_delay_is_not_extended_beyond_the_rebalance_timeout():
    world = StreamsWorld(0, initial_delay_ms=40_000)
    assert not has_tasks_after(world, 0, "a")
    assert not has_tasks_after(world, 30, "b")
    assert has_tasks_after(world, 10)


def test_new_coordinator_ends_the_delay():
    world = StreamsWorld(0, initial_delay_ms=3_000)
    assert not has_tasks_after(world, 0, "a")
    world.restart()
    assert has_tasks_after(world, 0)


@pytest.mark.parametrize(("cluster_ms", "group_ms"), [(3_000, 0), (0, 3_000)])
@pytest.mark.parametrize("offsets", [None, STATE])
def test_group_config_overrides_the_cluster_property(cluster_ms, group_ms, offsets):
    world = StreamsWorld(0, initial_delay_ms=cluster_ms)
    world.shard._state.configs_of = lambda _group_id: {"streams.initial.rebalance.delay.ms": str(group_ms)}
    assert has_tasks_after(world, 0, "a", offsets=offsets) == (group_ms == 0)


def test_restarted_instances_get_the_tasks_whose_state_they_report():
    world = StreamsWorld(0, initial_delay_ms=3_000)
    assert not has_tasks_after(world, 0, "a", "b", "c")
    assert has_tasks_after(world, 3)
    on_disk = [member.assigned for member in reversed(world.members)]
    for member in tuple(world.members):
        world.leave(member, gracefully=True)
        world.write()
    world.members = [StreamThread(name, name) for name in "def"]
    for member, tasks in zip(world.members, on_disk, strict=True):
        member.offsets = dict.fromkeys(tasks, 100)
    assert not has_tasks_after(world, 0)
    assert has_tasks_after(world, 3)
    assert [member.assigned for member in world.members] == on_disk
