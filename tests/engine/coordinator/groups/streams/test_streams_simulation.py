"""A seeded simulation of a streams group with dynamic and static members, joins, leaves, crashes, lost messages, failed writes and
failovers.

No task is ever active on two members or held by two threads of one process, and once the faults stop, every
task is active.
"""

import pytest

from engine.coordinator.groups.shard_state import ShardState
from engine.coordinator.groups.streams.group import StreamsGroupState
from engine.coordinator.groups.streams.manager import StreamsGroups
from engine.coordinator.groups.streams.tasks import NO_TASKS, Role
from engine.wire.error_codes import ErrorCode
from tests.engine.coordinator.groups.simulation import GROUP, StreamsWorld, defer_all_assignments
from tests.support.seeds import seeds


@pytest.mark.parametrize("seed", seeds(12, 60))
def test_task_ownership_stays_exclusive_under_faults_and_converges(seed, monkeypatch):
    monkeypatch.setattr(ShardState, "streams_standbys", lambda _state, _group_id: seed % 2)
    monkeypatch.setattr(StreamsGroups, "_initial_delay_ms", lambda *_, **__: 0 if seed % 3 else 1_000)
    world = StreamsWorld(seed)
    world.run(300)
    (listed,) = world.shard.list()
    assert listed.state is StreamsGroupState.STABLE
    active = sorted(task[1:] for member in world.members for task in member.owned if task.role is Role.ACTIVE)
    counts = {"0": world.cluster.partitions["a"], "1": world.cluster.partitions["b"]}
    assert active == [(name, number) for name, count in counts.items() for number in range(count)]


def test_heartbeat_reports_missing_source_topics():
    world = StreamsWorld(0)
    world.cluster.partitions = {"a": 3}
    created = []
    world.shard.streams._start_topic_creation = lambda group_id, topics: created.append(topics)
    world.join()
    (member,) = world.members
    responses = []
    member.receive = lambda _request, response: responses.append(response)
    world.heartbeat(member)
    world.write()
    (response,) = responses
    assert (response.error, response.assignment, created) == (ErrorCode.NONE, NO_TASKS, [])
    assert response.statuses[0][1] == "missing source topics: b"
    assert world.shard.list()[0].state is StreamsGroupState.NOT_READY


def test_assignment_is_resent_after_lost_revocation():
    world = StreamsWorld(0)
    world.join()
    (first,) = world.members
    world.heartbeat(first)
    world.write()
    all_tasks = first.assigned
    world.join()
    second = world.members[1]
    world.heartbeat(second)
    world.write()

    world.heartbeat(first)
    world.waiting.clear()  # the response, which revokes some of the tasks, is lost
    world.write()
    assert (first.assigned, first.owned) == (all_tasks, NO_TASKS)
    # The member reports exactly the tasks that it may keep, so its report looks up to date.
    first.owned = world.shard.streams.describe(GROUP).members[0].current.assigned
    world.heartbeat(first)
    world.write()
    world.heartbeat(second)
    world.write()

    assert second.assigned
    assert first.assigned == all_tasks - second.assigned


@pytest.mark.parametrize("seed", seeds(1, 60))
def test_simulation_passes_with_deferred_assignments(seed, monkeypatch):
    defer_all_assignments(monkeypatch)
    test_task_ownership_stays_exclusive_under_faults_and_converges(seed, monkeypatch)
