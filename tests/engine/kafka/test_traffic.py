"""Kafka requests are counted for their connection and in the traffic table."""

import asyncio

import pytest

from engine.admin.services.clients import KafkaClients
from engine.kafka.traffic import ConnectionTraffic
from engine.net.traffic import TrafficTable
from engine.security.session import session_of
from engine.wire.api_keys import ApiKey
from tests.engine.kafka.data_path import fetch, produce, records


def connection_of(table):
    connection = ConnectionTraffic(table)
    connection.identify(session_of("a", "10.0.0.1"))
    return connection


@pytest.mark.parametrize(
    ("offsets", "refetch_bytes", "rewinds"),
    [
        ([0, 10, 20], 0, 0),
        ([0, 10, 0, 10, 0], 0, 0),
        ([50, 20, 30, 40, 50], 0, 0),
        ([0, 5, 10], 100, 2),
        ([0, 10, 5, 15], 150, 1),
    ],
)
def test_refetches_exclude_replays_and_other_connections(offsets, refetch_bytes, rewinds):
    table = TrafficTable(lambda: 0.0)
    for connection in (connection_of(table), connection_of(table)):
        for offset in offsets:
            connection.count_request(ApiKey.FETCH, "app", 50, 0.0)
            connection.count_read(1, 0, offset, offset + 10, 100)
    ((_, usage),) = table.recent(0.0)
    assert (usage.connection_count, usage.refetch_bytes, usage.rewind_count) == (
        2,
        2 * refetch_bytes,
        2 * rewinds,
    )


def test_a_connection_follows_its_period_client_id_and_user():
    now = 0.0
    table = TrafficTable(lambda: now)
    connection = connection_of(table)
    connection.count_request(ApiKey.FETCH, "app", 1, now)
    now = 100.0
    connection.count_request(ApiKey.FETCH, "app", 2, now)
    connection.count_request(ApiKey.FETCH, None, 3, now)
    connection.identify(session_of("b", "10.0.0.1"))
    connection.count_request(ApiKey.FETCH, None, 4, now)
    sizes = {key[2:]: usage.request_bytes for key, usage in table.recent(now)}
    assert sizes == {("User:a", "app"): 2, ("User:a", ""): 3, ("User:b", ""): 4}


def test_requests_are_counted_once_and_outlive_their_connections(with_engine):
    async def scenario(engine, connect):
        clients = KafkaClients(engine.server, engine.services)
        await engine.topic("t", 1)
        producer, consumer, batch = await connect(), await connect(), records(b"a", b"b")
        await producer.request(ApiKey.PRODUCE, 9, produce([(0, batch)]))
        read_twice = fetch([(0, 0, {})], min_bytes=10_000, max_wait_ms=1)
        await consumer.request(ApiKey.FETCH, 12, read_twice)
        await consumer.request(ApiKey.FETCH, 12, fetch([(0, 2, {})]))
        ((*_, recent),) = await clients.connected()
        assert (recent["request_count"], recent["produce_batch_count"], recent["fetch_bytes"]) == (
            3,
            1,
            len(batch),
        )
        for connection in tuple(engine.server.connections):
            connection.abort()
        while engine.server.connections:  # noqa: ASYNC110  # they close within a few iterations
            await asyncio.sleep(0)
        assert [each[3] for each in await clients.connected()] == [recent]
        rows = {row["api"]: row for row in clients.traffic()["rows"]}
        assert rows["PRODUCE"]["record_count"] == rows["FETCH"]["record_count"] == 2
        assert rows["FETCH"]["empty_fetch_count"] == 1
        assert rows["FETCH"]["response_bytes"] > len(batch)

    with_engine(scenario)
