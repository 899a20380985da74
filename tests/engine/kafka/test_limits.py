"""Cluster properties that limit clients: noproduce topics, fetch response size and broker throughput."""

import asyncio
import time

import pytest
import uvloop

from engine.base.clock import ManualClock
from engine.kafka.limits import KafkaLimits
from engine.kafka.throttle import NodeThrottle, make_throttle, node_throttle
from engine.net.limits import NetLimits
from engine.wire.api_keys import ApiKey
from engine.wire.error_codes import ErrorCode
from engine.wire.records import build_batch
from tests.engine.kafka import data_path
from tests.support.brokers.bare_engine import BareEngine
from tests.support.waiting import TIMER_SLACK_S, WAIT_SECONDS_MAX


class Client(data_path.Client):
    """Kafka connection with shortcuts to produce and fetch on one partition."""

    async def produce(self, size, topic="t"):
        batch = bytes(build_batch([(b"k", bytes(size))], timestamp_ms=int(time.time() * 1000)))
        partitions = [{"index": 0, "records": batch}]
        response = await self.request(
            ApiKey.PRODUCE,
            9,
            {
                "transactional_id": None,
                "acks": -1,
                "timeout_ms": 30_000,
                "topic_data": [{"name": topic, "partition_data": partitions}],
            },
        )
        return response, response.responses[0].partition_responses[0]

    async def fetch(self, offset=0):
        partition = {
            "partition": 0,
            "current_leader_epoch": -1,
            "fetch_offset": offset,
            "last_fetched_epoch": -1,
            "log_start_offset": -1,
            "partition_max_bytes": 1 << 30,
        }
        response = await self.request(
            ApiKey.FETCH,
            12,
            {
                "max_wait_ms": 0,
                "min_bytes": 1,
                "max_bytes": 1 << 30,
                "isolation_level": 0,
                "session_id": 0,
                "session_epoch": -1,
                "topics": [{"topic": "t", "partitions": [partition]}],
                "forgotten_topics_data": [],
                "rack_id": "",
            },
        )
        return response, response.responses[0].partitions[0]


@pytest.fixture
def with_limits(tmp_path):
    def run(limits, scenario):
        async def main():
            engine = await BareEngine(tmp_path / "data", NetLimits()).start()
            engine.services.limits = limits
            engine.services.clock = ManualClock(int(time.time() * 1000))  # only a test refills the buckets
            node = node_throttle(limits, engine.services.clock.monotonic())
            engine.services.throttle = make_throttle(node)
            reader, writer = await asyncio.open_connection("127.0.0.1", engine.port)
            try:
                await engine.topic("t")
                await asyncio.wait_for(scenario(engine, Client(reader, writer)), WAIT_SECONDS_MAX)
            finally:
                writer.close()
                await engine.stop()

        uvloop.run(main())

    return run


def test_noproduce_topic_rejects_produce_but_allows_fetch(with_limits):
    async def scenario(engine, client):
        await engine.topic("u")
        _, refused = await client.produce(10)
        assert refused.error_code == ErrorCode.TOPIC_AUTHORIZATION_FAILED
        assert refused.base_offset == -1
        _, accepted = await client.produce(10, "u")
        assert accepted.error_code == 0
        _, fetched_partition = await client.fetch()
        assert (fetched_partition.error_code, fetched_partition.high_watermark) == (0, 0)

    with_limits(KafkaLimits(noproduce_topics=frozenset({"t"})), scenario)


def test_fetch_max_bytes_limits_the_response_size(with_limits):
    async def scenario(engine, client):
        for _ in range(5):
            await client.produce(1000)
        _, fetched_partition = await client.fetch()
        assert 2000 < len(fetched_partition.records) <= 3500
        engine.services.limits = KafkaLimits()
        _, fetched_partition = await client.fetch()
        assert len(fetched_partition.records) > 5000

    with_limits(KafkaLimits(fetch_bytes_max=3500), scenario)


def test_producer_over_the_rate_is_throttled_and_muted(with_limits):
    async def scenario(engine, client):
        response, _ = await client.produce(10)
        assert response.throttle_time_ms == 0
        started = time.monotonic()
        response, partition = await client.produce(250_000)
        assert partition.error_code == 0
        assert 500 < response.throttle_time_ms <= 1600
        # The response is immediate; the next request is read after the throttle time.
        response, _ = await client.produce(10)
        assert time.monotonic() - started >= 0.5
        # Removing the limit ends throttling.
        engine.services.throttle = None
        response, _ = await client.produce(250_000)
        assert response.throttle_time_ms == 0

    with_limits(KafkaLimits(bytes_in_per_second=100_000), scenario)


def test_consumer_over_the_rate_is_throttled_and_muted(with_limits):
    async def scenario(engine, client):
        await client.produce(150_000)
        started = time.monotonic()
        response, partition = await client.fetch()
        assert len(partition.records) > 150_000
        assert 500 < response.throttle_time_ms <= 600
        delay_s = response.throttle_time_ms / 1000
        engine.services.clock.advance(delay_s)
        response, _ = await client.fetch(1)
        assert response.throttle_time_ms == 0
        assert time.monotonic() - started >= delay_s - TIMER_SLACK_S

    with_limits(KafkaLimits(bytes_out_per_second=100_000), scenario)


def test_metadata_requests_are_not_throttled(with_limits):
    async def scenario(engine, client):
        await client.produce(190_000)
        reader, writer = await asyncio.open_connection("127.0.0.1", engine.port)
        other = Client(reader, writer)
        for _ in range(3):
            response = await other.request(ApiKey.METADATA, 9, {"topics": []})
            assert (response.cluster_id, response.throttle_time_ms) == ("bare", 0)
        writer.close()

    with_limits(KafkaLimits(bytes_in_per_second=1_000, throttle_ms_max=1000), scenario)


def test_token_bucket_refills_and_caps_debt_at_the_maximum_delay():
    throttle = NodeThrottle(KafkaLimits(bytes_in_per_second=1000, throttle_ms_max=5000), 0.0)
    assert throttle.received(1000, 0.0) == 0
    assert throttle.received(500, 0.0) == 0.5
    assert throttle.received(0, 0.25) == 0.25
    assert throttle.received(0, 100.0) == 0
    assert throttle.received(1000, 100.0) == 0
    assert throttle.received(10**9, 100.0) == 5
    assert throttle.received(0, 104.0) == 1
    assert throttle.sent(10**9, 100.0) == 0
    assert node_throttle(KafkaLimits(), 0.0) is None
    assert make_throttle(None) is None
