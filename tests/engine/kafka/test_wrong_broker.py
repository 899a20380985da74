"""Which NOT_LEADER_OR_FOLLOWER responses show that a client's address leads to the wrong broker."""

from types import SimpleNamespace

import pytest

from engine.base.clock import ManualClock
from engine.controller.standing import Standing
from engine.kafka import leader_hints
from engine.kafka.conditions import records, wrong_broker
from engine.kafka.conditions.wrong_broker import STREAKS_MAX, WRONG_BROKER, not_leader, other_broker_expected
from engine.security.session import Session
from engine.wire.error_codes import ErrorCode
from tests.support.active_conditions import active_conditions


@pytest.fixture
def refuse(monkeypatch):
    """Return a function that refuses a request after a pause, and returns the condition, if any."""
    controller = SimpleNamespace()
    services = SimpleNamespace(clock=ManualClock(), controller=controller, node_id=0)
    session = Session(host="10.0.0.7", port=4000, listener="", tls=False)
    connections = {}
    monkeypatch.setattr(leader_hints, "leader_of", lambda *_: controller.leader)
    monkeypatch.setattr(leader_hints, "endpoints", lambda *_: [(1, "b", 9092, None)])

    def run(pause_s=1.0, leader=(1, 5), standing=Standing.CURRENT, connection=0, index=0):
        services.clock.advance(pause_s)
        controller.leader, controller.standing = leader, standing
        new = SimpleNamespace(services=services, session=session, wrong_broker=None)
        not_leader(connections.setdefault(connection, new), "checkout", "orders", index)
        return active_conditions().get(WRONG_BROKER.name)

    return run


@pytest.mark.parametrize("partitions", [1, 5000])
def test_lasting_refusals_name_the_client_and_the_leaders_address(refuse, partitions):
    for _ in range(21):
        assert not active_conditions()
        refuse()
        for index in range(1, partitions):
            refuse(0, index=index)
    assert active_conditions()[WRONG_BROKER.name].cause == (
        "client 'checkout' at 10.0.0.7 has got NOT_LEADER_OR_FOLLOWER from broker 0 for 20 s, "
        "although broker 1 at b:9092 has led orders/0 throughout"
    )


def test_another_partition_takes_over_from_one_that_is_no_longer_requested(refuse):
    refuse(index=1)
    assert [bool(refuse()) for _ in range(60)][-1]


@pytest.mark.parametrize(
    "step",
    [
        lambda at: {"leader": (-1, -1)},
        lambda at: {"leader": (1, at // 15)},
        lambda at: {"leader": (1, 5) if at % 15 else (-1, -1)},
        lambda at: {"standing": Standing.ISOLATED},
        lambda at: {"connection": at // 3},
        lambda at: {"pause_s": 31},
        lambda at: {"pause_s": 0.01},
        lambda at: {"pause_s": 25, "leader": (1, at // 4)},
    ],
    ids=[
        "no leader",
        "repeated elections",
        "a leader that keeps failing",
        "this broker is isolated",
        "many idle clients behind one address",
        "a rare probe",
        "a burst",
        "a few requests under each leader",
    ],
)
def test_ordinary_refusals_raise_no_condition(refuse, step):
    assert not any(refuse(**step(at)) for at in range(300))


@pytest.mark.parametrize(
    ("pause_s", "hosts", "is_reported"), [(1, 1, True), (31, 1, False), (0.001, 1, False), (1, 3000, False)]
)
def test_connections_that_expect_another_broker_are_reported_if_they_recur(
    monkeypatch, pause_s, hosts, is_reported
):
    monkeypatch.setattr(leader_hints, "endpoints", lambda *_: [])
    services = SimpleNamespace(clock=ManualClock(), node_id=0, misdirected={})
    for at in range(3000):
        services.clock.advance(pause_s)
        session = Session(host=f"host-{at % hosts}", port=at, listener="", tls=False)
        other_broker_expected(SimpleNamespace(services=services, session=session), "checkout", 1)
    assert (WRONG_BROKER.name in active_conditions()) == is_reported
    assert len(services.misdirected) <= STREAKS_MAX


@pytest.mark.parametrize("is_meant_for_leader", [True, False])
def test_only_a_request_that_is_meant_for_the_leader_is_counted(monkeypatch, is_meant_for_leader):
    counted = []
    monkeypatch.setattr(wrong_broker, "not_leader", lambda *arguments: counted.append(arguments))
    call = SimpleNamespace(connection=None, client_id="monitor")
    records.partition_missing(
        call, "orders", 0, ErrorCode.NOT_LEADER_OR_FOLLOWER, is_meant_for_leader=is_meant_for_leader
    )
    assert bool(counted) == is_meant_for_leader
