"""A fetch session skips caught-up partitions but still reports every change to them."""

import asyncio
from types import SimpleNamespace
from uuid import UUID

import pytest

from engine.kafka.limits import KafkaLimits
from engine.kafka.permissions import AuthorizationRules
from engine.model.topic_config import TopicConfig
from engine.wire.api_keys import ApiKey
from engine.wire.error_codes import ErrorCode
from tests.engine.kafka.data_path import fetch, fetched, produce, records, values
from tests.support.waiting import until

PARTITIONS = 4
LONG_MS = 200_000


class Consumer:
    """Fetch session that has caught up with every partition of topic `t`, each holding one record."""

    @classmethod
    async def start(cls, engine, connect, **fields):
        self = cls()
        self.engine, self.fields = engine, fields
        self.topic_id = await engine.topic("t", PARTITIONS)
        self.client, self.producer = await connect(), await connect()
        await self.write(*range(PARTITIONS))
        self.session_id, self.epoch = 0, 0
        first = await self.request([(index, 1, {"current_leader_epoch": 0}) for index in range(PARTITIONS)])
        assert len(first) == PARTITIONS
        self.session = engine.services.fetch_sessions._sessions[self.session_id]
        assert self.active() == []
        return self

    async def write(self, *indexes):
        await self.producer.request(ApiKey.PRODUCE, 9, produce([(index, records(b"v")) for index in indexes]))

    async def request(self, requested=(), **fields):
        session = (self.session_id, self.epoch)
        self.epoch += 1
        body = fetch(requested, topic_id=self.topic_id, session=session, **self.fields | fields)
        response = await self.client.request(ApiKey.FETCH, 15, body)
        assert response.error_code == 0
        self.session_id = response.session_id
        return fetched(response)

    async def wait(self, **fields):
        waiting = asyncio.ensure_future(self.request(max_wait_ms=LONG_MS, **fields))
        await until(lambda: len(self.engine.services.purgatory))
        return waiting

    def active(self):
        return [entry.requested.partition for entry in self.session.active()]

    def partition(self, index):
        return self.engine.services.partitions.get("t", index)

    def watched(self):
        return [index for index in range(PARTITIONS) if self.partition(index).waiters.fetches]


def errors(responses):
    return {index: item.error_code for index, item in responses.items()}


def test_only_partitions_with_new_records_are_read(with_engine):
    async def scenario(engine, connect):
        consumer = await Consumer.start(engine, connect)
        assert await consumer.request() == {}
        await consumer.write(2)
        assert consumer.active() == [2]
        assert consumer.watched() == [0, 1, 3], "an abandoned session costs later commits nothing"
        for _ in range(2):  # repeated until the consumer advances its fetch offset
            assert {index: values(item) for index, item in (await consumer.request()).items()} == {2: [b"v"]}
        assert await consumer.request([(2, 2, {})]) == {}
        assert consumer.active() == []
        assert values((await consumer.request([(1, 0, {})]))[1]) == [b"v"], "a seek"

    with_engine(scenario)


def test_a_session_hashes_its_topic_id_per_request_and_not_per_partition(with_engine, monkeypatch):
    hashed = []

    async def scenario(engine, connect):
        consumer = await Consumer.start(engine, connect)
        monkeypatch.setattr(UUID, "__hash__", lambda self: hashed.append(self) or hash(self.int))
        counts = []
        for indexes in ([0], range(1, PARTITIONS)):
            await consumer.write(*indexes)
            hashed.clear()
            assert list(await consumer.request()) == list(indexes)
            assert await consumer.request([(index, 2, {}) for index in indexes]) == {}
            counts.append(hashed.count(consumer.topic_id))
        assert counts[0] == counts[1] > 0

    with_engine(scenario)


def test_a_waiting_request_counts_the_bytes_of_idle_partitions(with_engine):
    async def scenario(engine, connect):
        consumer = await Consumer.start(engine, connect)
        waiting = await consumer.wait(min_bytes=3 * len(records(b"v")))
        await consumer.write(1)
        await consumer.write(3)
        assert len(engine.services.purgatory) == 1
        await consumer.write(1)
        assert {index: len(values(item)) for index, item in (await waiting).items()} == {1: 2, 3: 1}
        assert consumer.watched() == [0, 2]
        assert not consumer.session.waiting

    with_engine(scenario)


def test_partitions_are_served_round_robin_regardless_of_write_order(with_engine):
    async def scenario(engine, connect):
        consumer = await Consumer.start(engine, connect, max_bytes=1)
        for index in (3, 0, 2):
            await consumer.write(index)
        served = [
            index for _ in range(4) for index, item in (await consumer.request()).items() if item.records
        ]
        assert served == [0, 2, 3, 0]

    with_engine(scenario)


def test_changes_without_records_are_reported(with_engine):
    async def scenario(engine, connect):
        consumer = await Consumer.start(engine, connect)
        consumer.partition(0).log.drop_before(1)  # as retention does
        assert {index: item.log_start_offset for index, item in (await consumer.request()).items()} == {0: 1}

        authorizer = engine.services.authorizer
        authorizer.apply(AuthorizationRules(enforced=True))
        refused = dict.fromkeys(range(PARTITIONS), ErrorCode.TOPIC_AUTHORIZATION_FAILED)
        assert errors(await consumer.request(max_wait_ms=LONG_MS)) == refused
        authorizer.apply(AuthorizationRules())
        assert errors(await consumer.request()) == dict.fromkeys(range(PARTITIONS), 0)
        assert consumer.active() == []

        log_id = consumer.partition(1).log.log_id
        await engine.services.partitions.open(
            "t", 1, topic_id=consumer.topic_id, log_id=log_id, leader_epoch=1, config=TopicConfig()
        )
        assert errors(await consumer.request(max_wait_ms=LONG_MS)) == {1: ErrorCode.FENCED_LEADER_EPOCH}

    with_engine(scenario)


def test_acl_revoked_during_a_delayed_fetch_withholds_records(with_engine):
    async def scenario(engine, connect):
        consumer = await Consumer.start(engine, connect)
        waiting = await consumer.wait()
        engine.services.authorizer.apply(AuthorizationRules(enforced=True))
        consumer.partition(0).append(bytearray(records(b"secret")))
        assert set(errors(await waiting).values()) == {ErrorCode.TOPIC_AUTHORIZATION_FAILED}

    with_engine(scenario)


@pytest.mark.parametrize("deleted", [False, True])
def test_a_partition_that_is_no_longer_served_ends_the_wait(with_engine, deleted):
    async def scenario(engine, connect):
        consumer = await Consumer.start(engine, connect)
        waiting = await consumer.wait()
        partition = consumer.partition(2)
        if deleted:
            await engine.services.partitions.delete("t", 2, partition.log.log_id)
        else:
            partition.group_stepped_down()
        code = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION if deleted else ErrorCode.NOT_LEADER_OR_FOLLOWER
        assert errors(await waiting) == {2: code}
        assert not partition.waiters.fetches

    with_engine(scenario)


def test_a_replicated_partition_stays_active_for_a_consumer_with_a_rack(with_engine):
    async def scenario(engine, connect):
        consumer = await Consumer.start(engine, connect, rack_id="here")
        partition = consumer.partition(1)
        partition.group = SimpleNamespace(followers=SimpleNamespace(in_sync=tuple))
        engine.services.limits = KafkaLimits(follower_fetching=True)
        assert await consumer.request() == {}
        assert consumer.active() == [1]
        partition.group = None

    with_engine(scenario)


def test_forgotten_partitions_and_closed_sessions_are_not_watched(with_engine):
    async def scenario(engine, connect):
        consumer = await Consumer.start(engine, connect)
        await consumer.request(forgotten_topics_data=[{"topic_id": consumer.topic_id, "partitions": [1]}])
        assert (consumer.watched(), consumer.active()) == ([0, 2, 3], [])
        waiting = await consumer.wait()
        await consumer.producer.request(ApiKey.FETCH, 15, fetch([], session=(consumer.session_id, -1)))
        await consumer.write(3)
        assert values((await waiting)[3]) == [b"v"], "the request outlives its session"
        assert consumer.watched() == []

    with_engine(scenario)
