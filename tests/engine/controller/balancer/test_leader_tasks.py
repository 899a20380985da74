"""Leader balancing returns leadership to the preferred replica, unless an operator chose another."""

import asyncio
import inspect
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock
from uuid import UUID

import pytest

from engine.controller.balancer import leader_tasks
from engine.controller.balancer.leader_tasks import LeaderTasks
from engine.controller.balancer.plans import MovePlan
from engine.controller.decisions.commands import CreateTopics, MoveReplicas, NewTopic
from engine.controller.decisions.decide import decide
from engine.controller.decisions.limits import Limits
from engine.controller.leaders import Leader
from engine.controller.tables.brokers import BrokerRegistered
from tests.engine.controller.helpers import execute


def test_muted_leadership_is_not_balanced_until_the_mute_expires(brokers, monkeypatch):
    state = brokers(2)
    topic = NewTopic(name="t", topic_id=UUID(int=7), assignments=((0, (0, 1)), (1, (0, 1))))
    for record in decide(state, CreateTopics(topics=(topic,)), Limits()).records:
        state.replay(record)
    first, second = (partition.log_id for partition in state.topics.by_name["t"].partitions)
    controller = SimpleNamespace(
        epoch=0, topics=state.topics.by_name, state=state, leader_of=lambda partition: Leader(1, 3, (0, 1))
    )
    moved = []

    async def transfer(log_id, leader, target):
        moved.append((log_id, leader, target))

    async def scenario():
        unused = dict.fromkeys(inspect.signature(LeaderTasks).parameters)
        gossip = SimpleNamespace(report_of=lambda _node: None)
        used = {"controller": controller, "gossip": gossip, "transfer": transfer, "properties": dict}
        tasks = LeaderTasks(**unused | used)
        tasks.mute_leader_balancer(first)
        await tasks._balance_leaders(frozenset((0, 1)))
        assert moved == [(second, 1, 0)]
        monkeypatch.setattr("engine.controller.balancer.leader_tasks.MUTED_S", -1.0)
        tasks.mute_leader_balancer(first)
        await tasks._balance_leaders(frozenset((0, 1)))
        assert moved[1:] == [(first, 1, 0), (second, 1, 0)]

    asyncio.run(scenario())


def test_balancers_plan_again_only_after_a_change(brokers, monkeypatch):
    state = brokers(2)
    topic = NewTopic(name="t", topic_id=UUID(int=7), assignments=((0, (0, 1)),))
    for record in decide(state, CreateTopics(topics=(topic,)), Limits()).records:
        state.replay(record)
    plans = []
    monkeypatch.setattr(leader_tasks, "plan_moves", lambda *_, **__: plans.append("moves") or MovePlan())
    monkeypatch.setattr(leader_tasks, "plan_leaders", lambda *_, **__: plans.append("leaders") or [])
    controller = SimpleNamespace(
        epoch=0,
        applied=0,
        brokers={},
        topics=state.topics.by_name,
        state=state,
        leader_of=lambda partition: Leader(0, 3, (0, 1)),
    )

    async def no_moves():
        return ()

    async def scenario():
        async def planned(*alive):
            plans.clear()
            await tasks._balance(frozenset(alive))
            await tasks._balance_leaders(frozenset(alive))
            return plans

        unused = dict.fromkeys(inspect.signature(LeaderTasks).parameters)
        gossip = SimpleNamespace(report_of=lambda _node: None)
        autobalancer = SimpleNamespace(excluded=tuple, unavailable=tuple, refilling=set, next_step=no_moves)
        used = {"controller": controller, "gossip": gossip, "autobalancer": autobalancer, "properties": dict}
        tasks = LeaderTasks(**unused | used)
        assert await planned(0, 1) == ["moves", "leaders"]
        assert await planned(0, 1) == []
        controller.epoch += 1
        assert await planned(0, 1) == ["leaders"]
        controller.applied += 1
        assert await planned(0, 1) == ["moves"]
        assert await planned(0) == ["moves", "leaders"]

    asyncio.run(scenario())


@pytest.mark.parametrize(("event", "leaders"), [("restart", {0}), ("join", {0, 1}), ("request", {0, 1})])
def test_preferred_leaders_change_only_in_a_rebalance(brokers, monkeypatch, event, leaders):
    monkeypatch.setattr(leader_tasks, "SETTLED_S", -1.0)
    state = brokers(2)
    topic = NewTopic(name="t", topic_id=UUID(int=7), assignments=((0, (0, 1)), (1, (0, 1))))
    execute(state, CreateTopics(topics=(topic,)))

    async def move_replicas(moves):
        return execute(state, MoveReplicas(moves=tuple(moves))).moves

    controller = SimpleNamespace(
        applied=0,
        leading=True,
        brokers=state.brokers.by_id,
        topics=state.topics.by_name,
        state=state,
        move_replicas=move_replicas,
    )

    async def scenario():
        unused = dict.fromkeys(inspect.signature(LeaderTasks).parameters)
        used = {
            "controller": controller,
            "autobalancer": SimpleNamespace(excluded=tuple, unavailable=tuple, refilling=set),
            "properties": dict,
        }
        tasks = LeaderTasks(**unused | used)
        tasks._leadership_changed(True)
        if event == "request":
            tasks.rebalance_requested = True
        else:
            tasks._on_records(
                [BrokerRegistered(broker=brokers(3).brokers.by_id[2 if event == "join" else 1])]
            )
        await tasks._balance(frozenset((0, 1)))

    asyncio.run(scenario())
    assert {partition.replicas[0] for partition in state.topics.by_name["t"].partitions} == leaders


@pytest.mark.parametrize("mode", ["off", "node_add"])
@pytest.mark.parametrize("event", ["restart", "join", "request"])
async def test_only_a_requested_rebalance_runs_once_the_mode_is_off(brokers, monkeypatch, event, mode):
    monkeypatch.setattr(leader_tasks, "SETTLED_S", -1.0)
    state, properties = brokers(2), {}
    topic = NewTopic(name="t", topic_id=UUID(int=7), assignments=tuple((index, (0,)) for index in range(6)))
    execute(state, CreateTopics(topics=(topic,)))
    controller = Mock(brokers=state.brokers.by_id, state=state, move_replicas=AsyncMock(return_value=[]))
    autobalancer = Mock(
        excluded=tuple, unavailable=tuple, refilling=set, next_step=AsyncMock(return_value=[])
    )
    tasks = LeaderTasks(controller, None, None, None, autobalancer, lambda: properties)
    tasks._leadership_changed(True)
    if event == "request":
        tasks.rebalance_requested = True
    else:
        tasks._on_records([BrokerRegistered(broker=brokers(3).brokers.by_id[2 if event == "join" else 1])])
    properties["partition_autobalancing_mode"] = mode
    await tasks._balance(frozenset((0, 1)))
    assert controller.move_replicas.called == (event == "request" or mode != "off")
