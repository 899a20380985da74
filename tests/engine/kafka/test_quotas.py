"""Client quota enforcement: meter sharing, meter expiry, and throttling as clients see it."""

import asyncio
import time

import pytest

from engine.base.clock import ManualClock
from engine.kafka import quotas as quotas_module
from engine.kafka.limits import KafkaLimits
from engine.kafka.quotas import ClientQuotas
from engine.kafka.throttle import make_throttle
from engine.model.client_quotas import QuotaIndex
from engine.net.turns import LoopTime
from engine.wire.api_keys import ApiKey
from tests.engine.kafka.data_path import fetch, fetched, produce, records, values
from tests.support.active_conditions import active_conditions
from tests.support.waiting import TIMER_SLACK_S, until

PRODUCE, FETCH, REQUEST, MUTATIONS = (
    "producer_byte_rate",
    "consumer_byte_rate",
    "request_percentage",
    "controller_mutation_rate",
)


def quotas(*limits):
    """Return the quotas, index and clock for the given (entity, quota key, value) tuples."""
    index, clock = QuotaIndex(), ManualClock()
    for entity, limit, value in limits:
        index.set(tuple(sorted(entity.items())), limit, value)
    return ClientQuotas(lambda: index, clock.monotonic), index, clock


def test_meter_allows_a_burst_and_recovers_as_windows_expire():
    client_quotas, _, clock = quotas(({"user": "alice"}, PRODUCE, 100))
    meter = client_quotas.of("alice", "a").produce
    assert meter.charge(1000, clock.monotonic()) == 0, "a burst of ten seconds of quota is allowed"
    assert meter.charge(300, clock.monotonic()) == 3
    clock.advance(3)
    assert meter.allowance(clock.monotonic()) == (3, 0), "missing windows count as full windows"
    clock.advance(7.5)
    assert meter.allowance(clock.monotonic())[0] == pytest.approx(2.5)
    clock.advance(0.5)
    assert meter.allowance(clock.monotonic()) == (0, 1000)


def test_clients_share_a_meter_according_to_the_matching_entity():
    client_quotas, _, _ = quotas(
        ({"user": "alice"}, PRODUCE, 1),
        ({"user": None, "client-id": None}, PRODUCE, 2),
        ({"client-id-prefix": "app-"}, FETCH, 3),
        ({"client-id": None}, FETCH, 4),
    )
    assert client_quotas.of("alice", "a").produce is client_quotas.of("alice", "b").produce
    assert client_quotas.of("bob", "a").produce is not client_quotas.of("bob", "b").produce
    assert client_quotas.of("bob", "a").produce is not client_quotas.of("carol", "a").produce
    assert client_quotas.of("bob", "app-1").fetch is client_quotas.of("carol", "app-2").fetch
    assert client_quotas.of("bob", "x").fetch is client_quotas.of("carol", "x").fetch
    assert client_quotas.of("bob", None).fetch is client_quotas.of("carol", "").fetch
    assert client_quotas.of("bob", "x").mutations is None
    assert client_quotas.of("bob", "x" * 300).fetch is client_quotas.of("bob", "x" * 32_000).fetch
    assert max(len(client_id or "") for _, client_id in client_quotas._clients) == 255


def test_changed_quota_applies_immediately_and_keeps_usage():
    client_quotas, index, clock = quotas(({"user": "alice"}, PRODUCE, 100), ({"user": "alice"}, MUTATIONS, 1))
    client_quotas.of("alice", "a").produce.charge(2000, 0.0)
    client_quotas.of("alice", "a").mutations.charge(13, 0.0)
    index.set((("user", "alice"),), PRODUCE, 50)
    client_quotas.changed()
    assert client_quotas.of("alice", "a").produce.allowance(clock.monotonic()) == (30, 0)
    assert client_quotas.of("alice", "a").mutations.excess_s(clock.monotonic()) == 2
    index.remove((("user", "alice"),), PRODUCE)
    client_quotas.changed()
    assert client_quotas.of("alice", "a").produce is None


def test_idle_meters_are_removed():
    client_quotas, _, clock = quotas(({"client-id": None}, PRODUCE, 100), ({"client-id": None}, MUTATIONS, 1))
    for number in range(50):
        meters = client_quotas.of("u", f"c{number}")
        meters.produce.charge(1, clock.monotonic())
        meters.mutations.charge(1, clock.monotonic())
    assert len(client_quotas) == 100
    clock.advance(quotas_module.SWEEP_S)
    client_quotas.of("u", "new")
    assert len(client_quotas) == 2


def test_meter_and_client_counts_are_bounded(monkeypatch):
    monkeypatch.setattr(quotas_module, "METERS_MAX", 20)
    monkeypatch.setattr(quotas_module, "CLIENTS_MAX", 15)
    client_quotas, _, clock = quotas(({"client-id": None}, PRODUCE, 100))
    for number in range(100):
        clock.advance(0.001)
        client_quotas.of("u", f"c{number}").produce.charge(2000, clock.monotonic())
        assert len(client_quotas) <= 20
        assert len(client_quotas._clients) <= 15
        if number:
            assert client_quotas.of("u", f"c{number - 1}").produce.allowance(clock.monotonic())[0] > 0


def test_request_quota_throttles_for_at_most_one_second():
    client_quotas, _, clock = quotas(({"user": "alice"}, REQUEST, 50))
    meter = client_quotas.of("alice", "a").request
    assert meter.charge(5 * 10**9, clock.monotonic()) == 0
    assert meter.charge(10**8, clock.monotonic()) == pytest.approx(0.2)
    assert meter.charge(5 * 10**9, clock.monotonic()) == 1


def test_delays_are_counted_by_rule_and_type():
    client_quotas, _, clock = quotas(({"user": None}, FETCH, 100))
    for user in "ab":
        client_quotas.of(user, "x").fetch.charge(1200, clock.monotonic())
    ((rule, kind, delays),) = client_quotas.delays()
    assert (rule, kind, delays.count, delays.sum_us) == ("kafka_user_default", "fetch_quota", 2, 4_000_000)


def test_loop_time_excludes_time_spent_suspended():
    clock = ManualClock()

    async def wait(seconds):
        clock.advance(seconds)  # time that the loop spends on another task

    async def work():
        clock.advance(1)
        other = asyncio.get_running_loop().create_task(wait(100))
        await asyncio.sleep(0)
        await other
        clock.advance(2)
        return "done"

    async def fail():
        await asyncio.sleep(0)
        raise ValueError("no")

    async def main():
        measured = LoopTime(work(), clock.monotonic)
        assert await measured == "done"
        assert measured.seconds == 3
        with pytest.raises(ValueError, match="no"):
            await LoopTime(fail(), clock.monotonic)
        task = asyncio.ensure_future(waiting())
        await asyncio.sleep(0)
        task.cancel()
        with pytest.raises(asyncio.CancelledError):
            await task

    async def waiting():
        return await LoopTime(asyncio.sleep(60), clock.monotonic)

    asyncio.run(main())


# Tests over a socket.


def limit(engine, *limits, frozen_clock=True, **more):
    """Apply quotas to `engine`. By default the quota clock is frozen, so usage never expires."""
    client_quotas, index, clock = quotas(*limits)
    clock.advance(1)
    if frozen_clock:
        engine.services.clock = clock
    client_quotas._clock = engine.services.clock.monotonic
    engine.services.limits = KafkaLimits(**more)
    engine.services.throttle = make_throttle(None, client_quotas)
    return client_quotas, index


def test_producer_over_quota_is_throttled_and_muted(with_engine):
    async def scenario(engine, connect):
        await engine.topic("t")
        client, other = await connect(), await connect()
        limit(engine, ({"client-id": "test"}, PRODUCE, 10_000), throttle_ms_max=600)
        response = await client.request(ApiKey.PRODUCE, 9, produce([(0, records(bytes(90_000)))]))
        assert response.throttle_time_ms == 0
        started = time.monotonic()
        response = await client.request(ApiKey.PRODUCE, 9, produce([(0, records(bytes(90_000)))]))
        assert response.responses[0].partition_responses[0].error_code == 0
        assert response.throttle_time_ms == 600, "the delay is capped at the maximum"
        assert "--name client-id=test --add producer_byte_rate=" in active_conditions()["quota_exceeded"].fix
        await client.request(ApiKey.LIST_OFFSETS, 7, {"replica_id": -1, "isolation_level": 0, "topics": []})
        assert time.monotonic() - started >= 0.6 - TIMER_SLACK_S
        # The meter is shared by all connections with this client ID. Only data requests are throttled.
        response = await other.request(ApiKey.PRODUCE, 9, produce([(0, records(b"x"))]))
        assert response.throttle_time_ms == 600
        engine.services.throttle = None
        third = await connect()
        response = await third.request(ApiKey.PRODUCE, 9, produce([(0, records(bytes(90_000)))]))
        assert response.throttle_time_ms == 0

    with_engine(scenario)


def test_fetch_returns_the_remaining_quota_then_an_empty_response(with_engine):
    async def scenario(engine, connect):
        await engine.topic("t")
        client = await connect()
        for _ in range(4):
            await client.request(ApiKey.PRODUCE, 9, produce([(0, records(bytes(900)))]))
        limit(engine, ({"user": "ANONYMOUS"}, FETCH, 200), throttle_ms_max=300)
        # The burst allowance is 2000 bytes: two batches.
        first = await client.request(
            ApiKey.FETCH, 12, fetch([(0, 0, {})], min_bytes=3000, max_wait_ms=60_000)
        )
        assert len(values(first.responses[0].partitions[0])) == 2
        assert first.throttle_time_ms == 0
        # Less than one batch of quota remains. The consumer still gets a batch and is then throttled.
        second = await client.request(ApiKey.FETCH, 12, fetch([(0, 2, {})]))
        assert len(values(second.responses[0].partitions[0])) == 1
        assert second.throttle_time_ms == 300
        started = time.monotonic()
        third = await client.request(ApiKey.FETCH, 12, fetch([(0, 3, {})], session=(0, 0)))
        assert time.monotonic() - started >= 0.25
        assert (third.responses, third.session_id, third.throttle_time_ms) == ((), 0, 300)
        assert len(engine.services.fetch_sessions) == 0
        engine.services.throttle = None
        last = await client.request(ApiKey.FETCH, 12, fetch([(0, 3, {})], session=(0, 0)))
        assert fetched(last)
        assert last.session_id

    with_engine(scenario)


def test_fetch_session_survives_a_throttled_empty_response(with_engine):
    async def scenario(engine, connect):
        await engine.topic("t")
        client = await connect()
        await client.request(ApiKey.PRODUCE, 9, produce([(0, records(bytes(900)))]))
        first = await client.request(ApiKey.FETCH, 12, fetch([(0, 0, {})], session=(0, 0)))
        client_quotas, _ = limit(engine, ({"user": None}, FETCH, 10), throttle_ms_max=50)
        client_quotas.of("ANONYMOUS", "test").fetch.charge(1000, engine.services.clock.monotonic())
        session = first.session_id
        empty = await client.request(ApiKey.FETCH, 12, fetch([(0, 1, {})], session=(session, 1)))
        assert (empty.error_code, empty.session_id, empty.throttle_time_ms) == (0, session, 50)
        engine.services.throttle = None
        await client.request(ApiKey.PRODUCE, 9, produce([(0, records(b"new"))]))
        last = await client.request(ApiKey.FETCH, 12, fetch([], session=(session, 2)))
        assert values(last.responses[0].partitions[0]) == [b"new"]

    with_engine(scenario)


def test_delayed_fetch_is_throttled_when_others_use_its_quota(with_engine):
    async def scenario(engine, connect):
        await engine.topic("t")
        client, producer = await connect(), await connect()
        client_quotas, _ = limit(engine, ({"user": None}, FETCH, 10), throttle_ms_max=50)
        client.send(ApiKey.FETCH, 12, fetch([(0, 0, {})], max_wait_ms=60_000))
        await until(lambda: len(engine.services.purgatory))
        client_quotas.of("ANONYMOUS", "test").fetch.charge(1000, engine.services.clock.monotonic())
        await producer.request(ApiKey.PRODUCE, 9, produce([(0, records(b"x"))]))
        _, response = await client.receive()
        assert (response.responses, response.throttle_time_ms) == ((), 50)

    with_engine(scenario)


def test_client_over_the_request_quota_is_throttled(with_engine):
    async def scenario(engine, connect):
        await engine.topic("t")
        client = await connect()
        client_quotas, _ = limit(
            engine, ({"user": None}, REQUEST, 0.0001), frozen_clock=False, throttle_ms_max=50
        )
        list_offsets = {"replica_id": -1, "isolation_level": 0, "topics": []}
        for key, version, body in (
            (ApiKey.LIST_OFFSETS, 7, list_offsets),
            (ApiKey.PRODUCE, 9, produce([(0, records(b"x"))])),
            (ApiKey.FETCH, 12, fetch([(0, 0, {})])),
        ):
            client_quotas.of("ANONYMOUS", "test").request.delay_s_max = 0.05
            response = await client.request(key, version, body)
            assert response.throttle_time_ms == 50, key

    with_engine(scenario)


def test_connection_over_the_creation_rate_is_delayed(with_engine):
    async def scenario(engine, connect):
        await engine.topic("t")
        client_quotas, _ = limit(engine, ({"ip": None}, "connection_creation_rate", 1), throttle_ms_max=400)
        for _ in range(10):
            assert client_quotas.connected("127.0.0.1") == 0
        started = time.monotonic()
        client = await connect()
        response = await client.request(ApiKey.PRODUCE, 9, produce([(0, records(b"x"))]))
        assert response.throttle_time_ms == 0, "its requests are not delayed any more"
        assert time.monotonic() - started >= 0.4 - TIMER_SLACK_S
        assert client_quotas.connected("10.0.0.1") == 0

    with_engine(scenario)
