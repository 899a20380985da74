"""Which clients a broker disconnects while it is cut off from the cluster."""

import asyncio
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock
from uuid import UUID

import pytest

from engine.controller.leaders import Leader, Leaders
from engine.controller.standing import Standing
from engine.controller.tables.brokers import Broker, Endpoint, ShardPlace
from engine.controller.tables.topics import PartitionMetadata
from engine.kafka.dispatch import load_handlers
from engine.kafka.handlers import find_coordinator
from engine.model.topic_name import CONSUMER_OFFSETS, TRANSACTION_STATE
from engine.wire.api_keys import ApiKey
from tests.engine.kafka.data_path import fetch
from tests.support.fakes.freshness import FakeFreshness

NO_PEERS = {"alive": {1}, "is_isolated": False}
NO_INBOUND_RPC = {"alive": {0, 1, 2}, "is_isolated": True}
NO_CONTROLLER_LINK = {"alive": {1, 2}, "is_isolated": True, "orders_leader": 1}
STALE_CONTROLLER = {"alive": {0, 1, 2}, "is_isolated": False}
"""No inbound RPC on a shard that still follows a former controller leader on its own host."""
HEALTHY = {"alive": {0, 1, 2}, "is_isolated": False, "orders_leader": 1}
DRAINED = {"alive": {0, 1, 2}, "is_isolated": False, "orders_leader": 0, "coordinator_id": 0}
FETCH = (ApiKey.FETCH, 11, fetch([(0, 0, {})], topic="scratch"))


def metadata(*names):
    topics = [{"name": name} for name in names] or None
    return ApiKey.METADATA, 9, {"topics": topics, "allow_auto_topic_creation": False}


def coordinator(key_type, version=3):
    keys = {"key": "id"} if version < 4 else {"coordinator_keys": ["id"]}
    return ApiKey.FIND_COORDINATOR, version, {"key_type": key_type, **keys}


def cluster(*, alive, is_isolated, orders_leader=-1, coordinator_id=-1):
    """Return the controller attributes of broker 1 of three, which leads a partition of the unreplicated `scratch`."""
    everywhere = (0, 1, 2)
    placement = {
        "scratch": [((1,), 1), ((2,), 2)],
        "orders": [(everywhere, orders_leader), (everywhere, 2)],
        CONSUMER_OFFSETS: [(everywhere, 2)],
        TRANSACTION_STATE: [(everywhere, coordinator_id)],
    }
    leaders, topics = Leaders(lambda: None), {}
    for name, placed in placement.items():
        topics[name] = SimpleNamespace(
            name=name, topic_id=UUID(int=len(topics) + 1), internal=False, partitions=[]
        )
        for index, (replicas, leader) in enumerate(placed):
            log_id = len(leaders)
            leaders.learn(log_id, Leader(leader, 1, replicas))
            topics[name].partitions.append(
                PartitionMetadata(
                    index=index, log_id=log_id, leader=replicas[0], replicas=replicas, isr=replicas
                )
            )
    endpoints = (Endpoint(name="internal", host="h", port=1),)
    return {
        "node_id": 1,
        "epoch": 0,
        "cluster_id": "c",
        "controller_id": -1,
        "brokers": {
            node: Broker(
                node_id=node,
                host_uuid=UUID(int=node),
                place=ShardPlace(index=node % 2, host_id=UUID(int=node // 2)),
                host="h",
                rack=None,
                endpoints=endpoints,
            )
            for node in everywhere
        },
        "topics": topics,
        "leaders": leaders,
        "leader_of": lambda partition: leaders.get(partition.log_id),
        "alive": alive.__contains__,
        "is_running": alive.__contains__,
        "reaches_majority": lambda nodes: 2 * len(alive.intersection(nodes)) > len(nodes),
        "standing": Standing.MINORITY
        if len(alive) < 2
        else Standing.ISOLATED
        if is_isolated
        else Standing.CURRENT,
        "freshness": FakeFreshness(),
    }


@pytest.fixture
def responses():
    return []


@pytest.fixture
def repeat(with_engine, monkeypatch, responses):
    """Return a function that repeats requests on one connection, and returns whether it stayed open."""
    monkeypatch.setattr(find_coordinator, "LEADER_WAIT_S_MAX", 0)

    def run(state, *requests):
        async def scenario(engine, connect):
            await engine.topic("scratch")
            services = engine.services
            services.dispatch = load_handlers()
            services.controller = Mock(state=services.controller.state, **cluster(**state))
            services.coordinator = services.transaction_coordinator = SimpleNamespace(
                locate=AsyncMock(return_value=0), refusal=lambda: None
            )
            client = await connect()
            for request in requests * 12:
                try:
                    responses.append(await client.request(*request))
                except asyncio.IncompleteReadError:
                    break

        with_engine(scenario)
        assert len(responses) >= 3, "the first requests are always served"
        return len(responses) == len(requests) * 12

    return run


@pytest.mark.parametrize("state", [NO_PEERS, NO_INBOUND_RPC, STALE_CONTROLLER])
@pytest.mark.parametrize(
    "lookup",
    [metadata("orders"), metadata("scratch", "orders"), coordinator(0), coordinator(1), coordinator(1, 4)],
)
def test_client_that_needs_another_broker_is_disconnected(repeat, state, lookup):
    assert not repeat(state, lookup)


@pytest.mark.parametrize("state", [NO_PEERS, NO_INBOUND_RPC, STALE_CONTROLLER])
def test_client_of_an_unreplicated_partition_stays(repeat, state):
    assert repeat(state, metadata("scratch"), metadata(), FETCH, coordinator(0))


@pytest.mark.parametrize("state", [HEALTHY, DRAINED, NO_CONTROLLER_LINK])
def test_broker_that_learns_of_new_leaders_disconnects_no_client(repeat, state):
    assert repeat(state, metadata("orders"), coordinator(0), coordinator(1))


def test_other_shard_of_the_host_is_hidden_before_the_disconnect(repeat, responses):
    assert not repeat(STALE_CONTROLLER, metadata("orders"))
    listed = [[broker.node_id for broker in response.brokers] for response in responses]
    assert (listed[0], listed[-1]) == ([0, 1, 2], [1, 2])
