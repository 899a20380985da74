"""The streams task assignor is balanced and sticky, and puts standby replicas in other processes."""

from collections import Counter

from hypothesis import given
from hypothesis import strategies as st

from engine.coordinator.groups.streams.assignor import Candidate, assign
from engine.coordinator.groups.streams.tasks import Role, Task

processes = st.lists(st.sampled_from("pqr"), min_size=1, max_size=6)
counts = st.dictionaries(st.sampled_from("012"), st.integers(0, 6), max_size=3)


def members_of(processes, targets=None):
    return {
        f"m{at}": Candidate(process_id=process, target=(targets or {}).get(f"m{at}", frozenset()))
        for at, process in enumerate(processes)
    }


@given(processes, processes, counts, st.integers(0, 2))
def test_each_task_is_active_once_with_standbys_in_other_processes(before, after, tasks, standbys):
    targets = assign(members_of(before), tasks, stateful=("0", "1"), standbys=standbys)
    members = members_of(after, targets)
    assignment = assign(members, tasks, stateful=("0", "1"), standbys=standbys)
    active = Counter(
        task[1:] for assigned in assignment.values() for task in assigned if task.role is Role.ACTIVE
    )
    assert active == Counter((name, number) for name, count in tasks.items() for number in range(count))
    sizes = [sum(task.role is Role.ACTIVE for task in assigned) for assigned in assignment.values()]
    assert max(sizes) - min(sizes) <= 1
    for process, threads in Counter(after).items():
        running = Counter(
            task.subtopology
            for member_id, assigned in assignment.items()
            for task in assigned
            if task.role is Role.ACTIVE and members[member_id].process_id == process
        )
        assert abs(running.total() - active.total() * threads / len(after)) < 1
        assert all(abs(running[name] - count * threads / len(after)) < 1 for name, count in tasks.items())
    holders = Counter(
        (members[member_id].process_id, *task[1:])
        for member_id, assigned in assignment.items()
        for task in assigned
        if task.subtopology != "2"
    )
    assert not holders or max(holders.values()) == 1
    expected_standbys = min(standbys, len(set(after)) - 1)
    stateful = sum(count for name, count in tasks.items() if name != "2")
    assert sum(holders.values()) == stateful * (1 + expected_standbys)
    assert assign(members_of(after, assignment), tasks, stateful=("0", "1"), standbys=standbys) == assignment


def test_new_processes_take_over_standby_replicas():
    two = assign(members_of("pq"), {"0": 12}, stateful=("0",), standbys=1)
    six = assign(members_of("pqrstu", two), {"0": 12}, stateful=("0",), standbys=1)
    assert [len(assigned) for assigned in six.values()] == [4] * 6


def test_task_goes_to_the_process_with_the_newest_state():
    first, second = (Task(Role.ACTIVE, "0", number) for number in range(2))
    members = {
        "a": Candidate(process_id="p", offsets={first: 5, second: 90}),
        "b": Candidate(process_id="q", offsets={first: 9, second: 50}),
    }
    assert assign(members, {"0": 2}, stateful=("0",)) == {"a": {second}, "b": {first}}


def test_task_of_a_departed_member_moves_to_its_standby():
    two = assign(members_of("pq"), {"0": 2}, stateful=("0",), standbys=1)
    (lost,) = (task for task in two["m0"] if task.role is Role.ACTIVE)
    three = {
        "m1": Candidate(process_id="q", target=two["m1"]),
        "m2": Candidate(process_id="r"),
    }
    assert lost._replace(role=Role.STANDBY) in two["m1"]
    assignment = assign(three, {"0": 3}, stateful=("0",), standbys=0)
    assert Task(Role.ACTIVE, "0", lost.partition) in assignment["m1"]
