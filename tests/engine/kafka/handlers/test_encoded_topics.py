"""Metadata responses that share encoded topics: permissions, listeners and invalidation."""

import random
from dataclasses import replace
from uuid import UUID

import pytest

from engine.controller.leaders import Leader
from engine.controller.tables.brokers import Broker, Endpoint
from engine.kafka import encoded_topics, metadata_builder
from engine.kafka.cluster_view import brokers_of, partition_entries
from engine.kafka.encoded_topics import EncodedTopics, View
from engine.kafka.permissions import UNRESTRICTED
from engine.model.ids import NodeId
from engine.wire import cold
from engine.wire.api_keys import ApiKey
from engine.wire.error_codes import ErrorCode
from engine.wire.metadata import MetadataEncoder
from tests.support.seeds import seeds

NAMES = "abcd"
OPERATIONS = 0b1000


class OnlyTopics:
    """The permissions of a client that may describe only the given topics."""

    limited = True

    def __init__(self, names):
        self.client = self._names = names

    def may(self, _operation, _resource, name):
        return name in self._names

    require = may
    is_outdated = False

    def operations(self, _supported, _resource, _name):
        return OPERATIONS


async def metadata(broker, names, version=12, listener="inside", **fields):
    topics = None if names is None else [{"name": name} for name in names]
    response = await broker.request(
        ApiKey.METADATA, version, listener, topics=topics, allow_auto_topic_creation=False, **fields
    )
    return response.topics


def expected_topics(broker, names, version, listener):
    """Return the topics as the generic codec encodes them from the current state."""
    controller = broker.controller
    reachable = frozenset(each.node_id for each in brokers_of(broker.services, listener))
    entries = []
    for name in controller.topics if names is None else names:
        topic = controller.topics.get(name)
        if broker.permissions.limited and name not in broker.permissions.client:
            if names is not None:
                entries.append({"name": name, "error_code": ErrorCode.TOPIC_AUTHORIZATION_FAILED})
        elif topic is None:
            entries.append({"name": name, "error_code": ErrorCode.UNKNOWN_TOPIC_OR_PARTITION})
        else:
            partitions = partition_entries(controller, topic, reachable)
            entries.append({"name": name, "topic_id": topic.topic_id, "partitions": partitions})
    body = cold.encode_response(ApiKey.METADATA, version, {"topics": entries})
    return cold.decode_response(ApiKey.METADATA, version, body).topics


async def change_cluster(broker, rng, down):
    """Create, grow or delete a topic, change a leader or its in-sync replicas, or stop or start a broker."""
    controller, name = broker.controller, rng.choice(NAMES)
    topic = controller.topics.get(name)
    choice = rng.random()
    if 0 in down and (topic is None or choice < 0.2):
        down.remove(0)  # changing a topic needs the broker
        controller.touch()
    elif topic is None:
        # Broker 1 is only a registration: CreateTopics would wait until its timeout for a leader there.
        assignments = [{"partition_index": index, "broker_ids": [0]} for index in range(rng.randint(1, 5))]
        await broker.create(name, num_partitions=-1, replication_factor=-1, assignments=assignments)
    elif choice < 0.1:
        await broker.request(ApiKey.DELETE_TOPICS, 4, topic_names=[name], timeout_ms=5000)
    elif choice < 0.2:
        grown = {"name": name, "count": len(topic.partitions) + 1, "assignments": [{"broker_ids": [0]}]}
        await broker.request(ApiKey.CREATE_PARTITIONS, 3, topics=[grown], timeout_ms=5000)
    elif choice < 0.4:
        down ^= {rng.randrange(2)}
        controller.touch()
    else:
        log_id = rng.choice(topic.partitions).log_id
        known = controller.leaders.get(log_id)
        leader = Leader(rng.choice([-1, 0, 1]), known.term + rng.randrange(2), rng.choice([(), (0,)]))
        controller.leaders.learn(log_id, leader)


@pytest.mark.parametrize("seed", seeds(2, soak=20))
def test_responses_match_the_current_state_after_every_change(world, monkeypatch, seed):
    monkeypatch.setattr(encoded_topics, "PARTITIONS_PER_PAGE", 2)
    monkeypatch.setattr(metadata_builder, "WORK_PER_STEP", 4)
    rng = random.Random(seed)

    async def scenario(broker):
        down = set()
        broker.controller.alive = lambda node_id: node_id not in down
        broker.controller.brokers[1] = Broker(
            node_id=NodeId(1),
            host_uuid=UUID(int=1),
            host="other",
            rack=None,
            endpoints=(Endpoint(name="inside", host="10.0.0.2", port=1),),
        )
        for _ in range(40):
            await change_cluster(broker, rng, down)
            for _ in range(8):
                broker.permissions = rng.choice([UNRESTRICTED, OnlyTopics("ab"), OnlyTopics("bc")])
                names = rng.choice([None, rng.sample(NAMES, 2)])
                request = names, rng.choice([4, 12]), rng.choice(["inside", "out"])
                assert await metadata(broker, *request) == expected_topics(broker, *request)

    world(scenario)


def test_topic_is_encoded_once_for_different_requests_and_principals(world, monkeypatch):
    pages = []
    encode = MetadataEncoder.partitions
    monkeypatch.setattr(
        MetadataEncoder, "partitions", lambda self, entries: pages.append(entries) or encode(self, entries)
    )

    async def scenario(broker):
        await broker.create("a")
        (plain,) = await metadata(broker, None)
        broker.permissions = OnlyTopics("a")
        (limited,) = await metadata(broker, ["a"], include_topic_authorized_operations=True)
        assert plain.partitions == limited.partitions
        assert plain.topic_authorized_operations != limited.topic_authorized_operations == OPERATIONS
        assert len(pages) == 1

    world(scenario)


def test_denied_request_by_id_reveals_nothing_of_an_encoded_topic(world):
    async def scenario(broker):
        await broker.create("a")
        (visible,) = await metadata(broker, None)
        broker.permissions = OnlyTopics("b")
        request = [{"topic_id": visible.topic_id, "name": None}]
        (denied,) = (await broker.request(ApiKey.METADATA, 12, topics=request)).topics
        assert denied.error_code == ErrorCode.TOPIC_AUTHORIZATION_FAILED
        assert (denied.name, denied.topic_id, denied.partitions) == (None, visible.topic_id, ())

    world(scenario)


def test_interleaved_builds_keep_their_own_version_of_a_changed_topic(world, monkeypatch):
    monkeypatch.setattr(encoded_topics, "PARTITIONS_PER_PAGE", 1)

    async def scenario(broker):
        await broker.create("a", num_partitions=3)
        new = broker.controller.topics["a"]
        old = replace(new, partitions=new.partitions[:2])
        view = View.of(broker.services, 12, "inside")
        shared = EncodedTopics(broker.controller, view)
        entries = [shared.get(topic) for topic in (old, old, new)]
        builds = [shared.complete(entry) for entry in entries]
        while any([next(build, 0) for build in builds]):  # noqa: C419  # every build takes a step
            pass
        for entry, topic in zip(entries, (old, old, new), strict=True):
            alone = EncodedTopics(broker.controller, view)
            assert sum(alone.complete(alone.get(topic))) == len(topic.partitions)
            assert entry.parts == alone.get(topic).parts

    world(scenario)
