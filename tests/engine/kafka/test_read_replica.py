"""Selection of the preferred read replica for a consumer's rack (KIP-392)."""

from types import SimpleNamespace
from uuid import UUID

import pytest

from engine.controller.tables.brokers import Broker, Endpoint
from engine.kafka.read_replica import LEADER, preferred
from engine.model.ids import NodeId, TopicPartition
from tests.support.fakes.freshness import FakeFreshness

ENDPOINT = (Endpoint(name="out", host="h", port=9),)


class Group:
    """Fake Raft group led by node 0. `durable` maps each follower to its durable offset."""

    node = NodeId(0)

    def __init__(self, durable, lagging=()):
        self.durable = durable
        self.lagging = lagging
        self.followers = self

    def in_sync(self):
        return (0, *(node for node in self.durable if node not in self.lagging))

    def durable_offset_of(self, node):
        return self.durable.get(node, 0)


def broker(node_id, rack, **changes):
    fields = {"host": f"h{node_id}", "endpoints": ENDPOINT, **changes}
    return Broker(node_id=NodeId(node_id), host_uuid=UUID(int=node_id + 1), rack=rack, **fields)


def selector(durable=None, *, lagging=(), dead=(), fenced=(), index=0, changes=None, no_followers=False):
    racks = {0: "a", 1: "b", 2: "b", 3: "c"}
    changes = changes or {}
    services = SimpleNamespace(
        rack="a",
        controller=SimpleNamespace(
            freshness=FakeFreshness(),
            brokers={node: broker(node, rack, **changes.get(node, {})) for node, rack in racks.items()},
            alive=lambda node: node not in dead,
        ),
    )
    services.controller.freshness.fenced_peers = fenced
    partition = SimpleNamespace(
        group=None if no_followers else Group({1: 50, 2: 50, 3: 50} if durable is None else durable, lagging),
        log_start_offset=10,
        high_watermark=50,
        topic_partition=TopicPartition("t", index),
    )
    return lambda rack, offset=50: preferred(services, partition, rack, offset, "out")


def test_follower_in_the_consumers_rack_is_preferred():
    choose = selector()
    assert choose("c") == 3
    assert choose("b") == 1
    assert selector(index=1)("b") == 2, "followers of one rack share the partitions"


@pytest.mark.parametrize("rack", ["a", "elsewhere"])
def test_leader_is_used_for_its_own_rack_and_for_unknown_racks(rack):
    assert selector()(rack) == LEADER


def test_leader_is_used_when_there_are_no_followers():
    assert selector(no_followers=True)("b") == LEADER


def test_a_fenced_follower_is_not_preferred():
    assert selector(fenced=[3])("c") == LEADER


def test_follower_must_have_the_fetch_offset():
    choose = selector({1: 49, 2: 50, 3: 30})
    assert choose("b") == 2
    assert choose("c") == LEADER
    assert choose("c", 30) == 3


@pytest.mark.parametrize("offset", [9, 51])
def test_leader_handles_out_of_range_offsets(offset):
    assert selector()("c", offset) == LEADER


@pytest.mark.parametrize(
    "selector_options",
    [
        {"lagging": (3,)},
        {"dead": (3,)},
        {"changes": {3: {"maintenance": True}}},
        {"changes": {3: {"draining": True}}},
        {"changes": {3: {"endpoints": ()}}},
    ],
    ids=["lagging", "dead", "maintenance", "leaving", "no address"],
)
def test_unavailable_follower_is_not_selected(selector_options):
    assert selector(**selector_options)("c") == LEADER
