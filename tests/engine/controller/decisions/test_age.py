"""Detection of a stale copy of a data directory, by its age counter, when its broker registers."""

from dataclasses import replace
from uuid import UUID

import pytest

from engine.controller.decisions.commands import RegisterBroker
from engine.controller.decisions.membership import decide_register
from engine.controller.tables.brokers import BrokerRegistered
from engine.controller.tables.state import ClusterState

FIRST = RegisterBroker(
    host_uuid=UUID(int=1),
    node_id=None,
    host="a",
    rack=None,
    endpoints=(),
    cluster_uuid=UUID(int=9),
    age=1,
    process="x",
)


def register(state, command):
    decision = decide_register(state, command)
    assert decision.refusal is None
    for record in decision.records:
        state.replay(record)
    return decision


@pytest.fixture
def state():
    state = ClusterState()
    register(state, FIRST)
    register(state, replace(FIRST, host_uuid=UUID(int=2), process="other"))
    return state


def test_each_start_records_a_higher_age(state):
    assert register(state, replace(FIRST, age=2, process="y")).age == 2
    assert register(state, replace(FIRST, age=3, process="z")).age == 3


@pytest.mark.parametrize("age", [1, 2, 3])
def test_stale_copy_is_assigned_a_new_highest_age(state, age):
    register(state, replace(FIRST, age=3, process="y"))
    copy = replace(FIRST, age=age, process="copy")
    assert register(state, copy).age == 4
    again = register(state, copy)  # a retry after a lost response
    assert (again.age, again.records) == (4, [])


def test_retried_registration_is_not_treated_as_a_stale_copy(state):
    command = replace(FIRST, age=2, process="y")
    assert register(state, command).age == 2
    again = register(state, command)
    assert (again.age, again.records) == (2, [])


def test_release_without_ages_keeps_the_recorded_age(state):
    register(state, replace(FIRST, age=7, process="y"))
    assert register(state, replace(FIRST, age=0, process="")).age == 7


def test_single_broker_restart_writes_no_records():
    state = ClusterState()
    register(state, FIRST)
    assert register(state, replace(FIRST, age=2, process="y")).records == []


def test_age_round_trips_through_the_registration_record(state):
    broker = next(iter(state.brokers.by_id.values()))
    record = BrokerRegistered(broker=broker)
    assert BrokerRegistered.from_json(record.to_json()) == record


def test_a_single_broker_records_its_first_age():
    state = ClusterState()
    register(state, replace(FIRST, age=0))
    assert register(state, FIRST).age == 1
