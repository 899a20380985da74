"""Tests of how the operator chooses the next step of a scaling operation or rolling restart."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from rpk.kubernetes.rollout import Member, ObservedState, PendingRemoval, Pod, next_step

PODS = [Pod(ordinal) for ordinal in range(4)]
MEMBERS = [Member(10 + ordinal, ordinal) for ordinal in range(4)]
LEAVING = PendingRemoval(3, (13,))
OUTDATED = [pod._replace(is_outdated=True) for pod in PODS]
CRASHING = Pod(3, is_outdated=True, is_running=False, is_ready=False)


@pytest.mark.parametrize(
    ("fields", "action", "number"),
    [
        ({}, "none", 0),
        ({"desired_replicas": 5, "members": None}, "scale", 5),
        ({"desired_replicas": 2}, "decommission", 3),
        ({"desired_replicas": 3, "members": None}, "none", 0),
        ({"desired_replicas": 3, "members": MEMBERS[:3]}, "none", 0),
        ({"desired_replicas": 3, "members": MEMBERS[:3], "pods": PODS[:3]}, "scale", 3),
        ({"desired_replicas": 3, "members": MEMBERS[:3], "leaving": LEAVING}, "remove", 3),
        ({"leaving": LEAVING}, "keep", 3),
        ({"leaving": LEAVING, "members": [*MEMBERS[:3], Member(13, 3, is_draining=True)]}, "decommission", 3),
        ({"desired_replicas": 3, "replicas": 3, "pods": PODS[:3]}, "scale", 4),
        (
            {"desired_replicas": 3, "replicas": 1, "pods": PODS[:1], "members": None, "leaving": LEAVING},
            "scale",
            4,
        ),
        ({"replicas": 1}, "scale", 4),
        ({"replicas": 2, "desired_replicas": 2}, "scale", 4),
        ({"pods": [*PODS, Pod(4, is_ready=False)]}, "discard", 4),
        ({"pods": [*PODS, Pod(4, is_ready=False)], "members": None}, "none", 0),
        ({"pods": [*PODS, Pod(4, is_ready=False)], "members": [*MEMBERS, Member(14, 4, False)]}, "scale", 5),
        ({"pods": OUTDATED}, "restart", 3),
        ({"pods": [*OUTDATED[:3], Pod(3, is_ready=False)]}, "none", 0),
        ({"pods": [*OUTDATED[:3], CRASHING], "members": [*MEMBERS[:3], Member(13, 3, False)]}, "replace", 3),
        ({"pods": [*OUTDATED[:3], CRASHING], "members": None}, "replace", 3),
    ],
)
def test_next_step_for_each_cluster_state(fields, action, number):
    step = next_step(
        ObservedState(**{"desired_replicas": 4, "replicas": 4, "pods": PODS, "members": MEMBERS, **fields})
    )
    assert (step.action, step.number) == (action, number)


@pytest.mark.parametrize(
    ("fields", "status"),
    [
        ({"members": [*MEMBERS, Member(7, 1, is_alive=False)]}, "broker 7 is down"),
        ({"pods": [*PODS[:3], Pod(3, is_ready=False, problem="no node")]}, "pod 3 to be ready: no node"),
        ({"pods": [Pod(0, is_ready=False, problem="no node")], "members": None}, "pod 0: no node"),
    ],
)
def test_the_status_names_the_cause(fields, status):
    view = ObservedState(**{"desired_replicas": 4, "replicas": 4, "pods": PODS, "members": MEMBERS, **fields})
    assert status in next_step(view).status


@given(st.integers(1, 5), st.lists(st.tuples(*[st.booleans()] * 5), min_size=4, max_size=4))
def test_a_live_broker_stops_only_while_all_others_are_up(desired_replicas, states):
    pods = [Pod(ordinal, *each[:4]) for ordinal, each in enumerate(states)]
    members = [Member(ordinal, ordinal, each[4]) for ordinal, each in enumerate(states)]
    step = next_step(ObservedState(desired_replicas=desired_replicas, replicas=4, pods=pods, members=members))
    assert step.action != "remove"
    assert step.action != "scale" or step.number > 4
    if step.action == "replace":
        assert not members[step.number].is_alive
    if step.action == "restart":
        assert all(member.is_alive for member in members)
        assert all(pod.is_ready and not pod.is_terminating for pod in pods)
