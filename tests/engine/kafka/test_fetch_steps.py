"""A large fetch is read in steps, between which other clients are served."""

import asyncio
from itertools import count

import pytest

from engine.kafka.throttle import make_throttle
from engine.wire.api_keys import ApiKey
from tests.engine.kafka.data_path import fetch, fetched, produce, records, values
from tests.engine.kafka.test_quotas import FETCH, quotas


@pytest.mark.parametrize("session_epoch", [-1, 0])
def test_a_fetch_in_steps_returns_every_partition_and_misses_no_later_record(with_engine, session_epoch):
    async def scenario(engine, connect):
        await engine.topic("t", 6)
        client, expected = await connect(), {index: [bytes([index]) * 70_000] for index in range(1, 6)}
        await client.request(
            ApiKey.PRODUCE, 9, produce([(at, records(*each)) for at, each in expected.items()])
        )
        idle, first, *_, last = (engine.services.partitions.get("t", index) for index in range(6))
        engine.server.turns.now = count().__next__  # every time slice is over at once
        body = fetch([(index, 0, {}) for index in range(6)], session_epoch=session_epoch)
        request = asyncio.ensure_future(client.request(ApiKey.FETCH, 12, body))
        while not first.counters.fetched_bytes:  # noqa: ASYNC110  # checks every iteration
            await asyncio.sleep(0)
        assert not last.counters.fetched_bytes
        response = await request
        assert {index: values(each) for index, each in fetched(response).items()} == {0: [], **expected}
        assert not idle.waiters.fetches, "it may have got records between the steps, so it is read again"
        assert engine.server.turns.traffic.take_costliest().startswith("FETCH requests took")

    with_engine(scenario)


def test_interleaved_fetches_share_one_quota(with_engine):
    async def scenario(engine, connect):
        await engine.topic("t", 10)
        clients = [await connect() for _ in range(3)]
        await clients[0].request(
            ApiKey.PRODUCE, 9, produce([(at, records(bytes(70_000))) for at in range(10)])
        )
        client_quotas, _, engine.services.clock = quotas(({"client-id": None}, FETCH, 75_000))
        engine.services.throttle = make_throttle(None, client_quotas)
        engine.server.turns.now = count().__next__
        body = fetch([(index, 0, {}) for index in range(10)])
        responses = await asyncio.gather(*(client.request(ApiKey.FETCH, 12, body) for client in clients))
        assert sum(len(values(each)) for response in responses for each in fetched(response).values()) == 10

    with_engine(scenario)
