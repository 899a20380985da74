"""Produce, Fetch and related requests over a real socket, against the data path without a controller."""

import asyncio
import logging
import os
import random
import struct
import time
from dataclasses import replace
from types import SimpleNamespace
from uuid import UUID

import pytest

from engine.kafka.dispatch import ColdApi, DispatchTable
from engine.kafka.limits import KafkaLimits
from engine.kafka.permissions import AuthorizationRules
from engine.model.topic_config import TopicConfig
from engine.security.acls import Acl, AclIndex
from engine.security.session import ANONYMOUS, Principal, Session
from engine.wire import cold
from engine.wire.api_keys import ApiKey
from engine.wire.error_codes import ErrorCode
from engine.wire.header import request_header
from engine.wire.records import build_batch
from tests.engine.kafka.data_path import fetch, fetched, produce, produced, records, values
from tests.support.active_conditions import active_conditions
from tests.support.waiting import WAIT_SECONDS_MAX, until


@pytest.mark.parametrize("version", range(3, 14))
def test_every_version_of_produce(with_engine, version):
    async def scenario(engine, connect):
        topic_id = await engine.topic("t", 2)
        client = await connect()
        body = produce([(0, records(b"a", b"b")), (1, records(b"c")), (7, records(b"d"))], topic_id=topic_id)
        response = await client.request(ApiKey.PRODUCE, version, body)
        assert produced(response) == [(0, 0, 0), (1, 0, 0), (7, 3, -1)]
        assert produced(
            await client.request(ApiKey.PRODUCE, version, produce([(0, records(b"e"))], topic_id=topic_id))
        ) == [(0, 0, 2)]

    with_engine(scenario)


@pytest.mark.parametrize("version", range(4, 19))
def test_every_version_of_fetch(with_engine, version):
    async def scenario(engine, connect):
        topic_id = await engine.topic("t", 2)
        client = await connect()
        await client.request(ApiKey.PRODUCE, 9, produce([(0, records(b"a", b"b")), (1, records(b"c"))]))
        body = fetch([(0, 0, {}), (1, 0, {}), (5, 0, {})], topic_id=topic_id)
        result = fetched(await client.request(ApiKey.FETCH, version, body))
        assert values(result[0]) == [b"a", b"b"]
        assert values(result[1]) == [b"c"]
        assert (result[0].high_watermark, result[0].last_stable_offset, result[0].error_code) == (2, 2, 0)
        assert result[5].error_code == ErrorCode.UNKNOWN_TOPIC_OR_PARTITION

    with_engine(scenario)


def test_large_batches_round_trip(with_engine):
    async def scenario(engine, connect):
        await engine.topic("t", 1, TopicConfig(max_message_bytes=10_000_000))
        client = await connect()
        contents = [os.urandom(size) for size in (900_000, 10, 3_000_000)]
        for content in contents:
            client.send(ApiKey.PRODUCE, 9, produce([(0, records(content))]))
        for _ in contents:
            await client.receive()
        result = fetched(
            await client.request(
                ApiKey.FETCH, 12, fetch([(0, 0, {"partition_max_bytes": 1 << 26})], max_bytes=1 << 26)
            )
        )
        assert values(result[0]) == contents
        # KIP-74: the first batch is returned whole even though it exceeds the limit.
        result = fetched(
            await client.request(ApiKey.FETCH, 12, fetch([(0, 0, {"partition_max_bytes": 1})], max_bytes=1))
        )
        assert values(result[0]) == contents[:1]

    with_engine(scenario)


def test_only_the_first_batch_of_a_fetch_may_exceed_max_bytes(with_engine):
    async def scenario(engine, connect):
        await engine.topic("t", 3)
        client = await connect()
        await client.request(
            ApiKey.PRODUCE, 9, produce([(index, records(b"v" * 1000)) for index in range(3)])
        )
        body = fetch([(index, 0, {"partition_max_bytes": 1}) for index in range(3)])
        result = fetched(await client.request(ApiKey.FETCH, 12, body))
        assert [len(values(result[index])) for index in range(3)] == [1, 0, 0]
        assert result[2].high_watermark == 1
        body = fetch([(index, 0, {}) for index in range(3)], max_bytes=2200)
        result = fetched(await client.request(ApiKey.FETCH, 12, body))
        assert [len(values(result[index])) for index in range(3)] == [1, 1, 0]

    with_engine(scenario)


def follow(engine, partition, *, committed):
    """Make the local replica a follower of broker 2, with high watermark `committed`."""
    partition.leads = False
    partition.group = SimpleNamespace(leader=2, node=1, core=SimpleNamespace(lost_log=False))
    partition.high_watermark = committed
    del engine.services.partitions._topics["t"]
    engine.services.limits = KafkaLimits(follower_fetching=True)


def test_fetch_from_a_follower(with_engine):
    """KIP-392: a follower serves offsets below its high watermark immediately. For higher offsets it waits,
    then returns an error that sends the consumer back to the leader.
    """

    async def scenario(engine, connect):
        await engine.topic("t")
        client = await connect()
        for value in (b"a", b"b", b"c"):
            await client.request(ApiKey.PRODUCE, 9, produce([(0, records(value))]))
        partition = engine.services.partitions.get("t", 0)
        follow(engine, partition, committed=1)

        async def fetch_from(offset, *, rack="here", wait_ms=0, epoch=-1):
            body = fetch([(0, offset, {"current_leader_epoch": epoch})], rack_id=rack, max_wait_ms=wait_ms)
            result = fetched(await client.request(ApiKey.FETCH, 12, body))[0]
            return result.error_code, values(result)

        assert not partition.group_wants_commits()
        assert await fetch_from(0) == (0, [b"a"]), "a follower serves only records below its high watermark"
        assert partition.group_wants_commits(), "commit notices continue between a consumer's fetches"
        assert await fetch_from(0, rack="") == (ErrorCode.NOT_LEADER_OR_FOLLOWER, [])
        partition.group.core.lost_log = True
        assert await fetch_from(0) == (ErrorCode.NOT_LEADER_OR_FOLLOWER, []), (
            "a refilling replica serves no fetch"
        )
        partition.group.core.lost_log = False
        assert await fetch_from(1, wait_ms=30) == (0, []), "a fetch at the high watermark is empty"
        assert await fetch_from(2, wait_ms=30) == (ErrorCode.OFFSET_NOT_AVAILABLE, [])
        assert await fetch_from(3, wait_ms=30) == (ErrorCode.OFFSET_NOT_AVAILABLE, [])
        assert await fetch_from(4, epoch=0) == (ErrorCode.OFFSET_OUT_OF_RANGE, [])
        assert await fetch_from(4) == (ErrorCode.NOT_LEADER_OR_FOLLOWER, []), (
            "it may have led, ahead of its disk"
        )
        assert await fetch_from(0, epoch=7) == (ErrorCode.UNKNOWN_LEADER_EPOCH, [])
        waiting = asyncio.ensure_future(fetch_from(2, wait_ms=50_000))
        await until(lambda: partition.waiters.fetches)
        partition.group_committed(2)
        await asyncio.sleep(0)
        assert not waiting.done()
        partition.group_committed(3)
        assert await waiting == (0, [b"c"])
        waiting = asyncio.ensure_future(fetch_from(3, wait_ms=50_000))
        await until(lambda: partition.waiters.fetches)
        partition.group.leader = None
        partition.group_leader_changed(None, 1)
        assert await waiting == (ErrorCode.NOT_LEADER_OR_FOLLOWER, [])
        assert partition.counters.fetched_bytes == 0
        assert partition.counters.fetched_from_follower_bytes > 0
        partition.leads = True  # restore the original state for shutdown
        partition.group = None

    with_engine(scenario)


def test_fetch_errors(with_engine):
    async def scenario(engine, connect):
        topic_id = await engine.topic("t")
        client = await connect()
        for offset, epoch, code in ((1, -1, 1), (-1, -1, 1), (0, 3, 75), (0, 0, 0)):
            body = fetch([(0, offset, {"current_leader_epoch": epoch})])
            assert fetched(await client.request(ApiKey.FETCH, 12, body))[0].error_code == code
        body = fetch([(0, 0, {})], topic_id=UUID(int=99))
        assert (
            fetched(await client.request(ApiKey.FETCH, 13, body))[0].error_code == ErrorCode.UNKNOWN_TOPIC_ID
        )
        response = await client.request(ApiKey.FETCH, 12, fetch([], session=(123, 4)))
        assert (response.error_code, response.session_id) == (ErrorCode.FETCH_SESSION_ID_NOT_FOUND, 0)
        response = await client.request(ApiKey.FETCH, 12, fetch([(0, 0, {})], replica_id=2))
        assert response.error_code == ErrorCode.CLUSTER_AUTHORIZATION_FAILED
        assert topic_id
        assert list(active_conditions()) == ["fetch_beyond_log_end"]

    with_engine(scenario)


def test_incremental_fetch_waits_for_data_and_returns_only_changes(with_engine):
    async def scenario(engine, connect):
        await engine.topic("t", 2)
        consumer, producer = await connect(), await connect()
        first = await consumer.request(ApiKey.FETCH, 12, fetch([(0, 0, {}), (1, 0, {})], session=(0, 0)))
        assert first.session_id != 0
        assert len(fetched(first)) == 2
        consumer.send(ApiKey.FETCH, 12, fetch([], session=(first.session_id, 1), max_wait_ms=20_000))
        await until(lambda: len(engine.services.purgatory) == 1)
        await producer.request(ApiKey.PRODUCE, 9, produce([(1, records(b"x"))]))
        _, response = await asyncio.wait_for(consumer.receive(), WAIT_SECONDS_MAX)
        assert list(fetched(response)) == [1]
        assert values(fetched(response)[1]) == [b"x"]
        started = time.monotonic()
        body = fetch([(1, 1, {})], session=(first.session_id, 2), max_wait_ms=60)
        response = await consumer.request(ApiKey.FETCH, 12, body)
        assert fetched(response) == {}
        assert time.monotonic() - started >= 0.05

    with_engine(scenario)


def test_fetch_latency_excludes_the_wait_for_new_records(with_engine, monkeypatch):
    async def scenario(engine, connect):
        await engine.topic("t")
        consumer, producer = await connect(), await connect()
        now = 100.0
        monkeypatch.setattr(type(engine.services.clock), "monotonic", staticmethod(lambda: now))
        consumer.send(ApiKey.FETCH, 12, fetch([(0, 0, {})], max_wait_ms=60_000))
        await until(lambda: len(engine.services.purgatory) == 1)
        now += 3
        await producer.request(ApiKey.PRODUCE, 9, produce([(0, records(b"x"))]))
        await consumer.receive()
        metrics = engine.services.metrics
        assert metrics.latency(ApiKey.FETCH).sum_us == 3_000_000
        assert (metrics.fetch_latency.count, metrics.fetch_latency.sum_us) == (1, 0)

    with_engine(scenario)


def test_fetch_waits_for_min_bytes_and_is_dropped_on_disconnect(with_engine):
    async def scenario(engine, connect):
        await engine.topic("t")
        consumer, disconnecting, producer = await connect(), await connect(), await connect()
        consumer.send(ApiKey.FETCH, 12, fetch([(0, 0, {})], min_bytes=1000, max_wait_ms=20_000))
        disconnecting.send(ApiKey.FETCH, 12, fetch([(0, 0, {})], min_bytes=1 << 20, max_wait_ms=20_000))
        await producer.request(ApiKey.PRODUCE, 9, produce([(0, records(b"x" * 100))]))
        await until(lambda: len(engine.services.purgatory) == 2)
        disconnecting.writer.close()
        await producer.request(ApiKey.PRODUCE, 9, produce([(0, records(b"y" * 1000))]))
        _, response = await asyncio.wait_for(consumer.receive(), WAIT_SECONDS_MAX)
        assert len(values(fetched(response)[0])) == 2
        await until(lambda: len(engine.services.purgatory) == 0)

    with_engine(scenario)


def test_delayed_fetch_blocks_later_requests_on_its_connection(with_engine):
    async def scenario(engine, connect):
        await engine.topic("t")
        client = await connect()
        client.send(ApiKey.FETCH, 11, fetch([(0, 0, {})], max_wait_ms=60_000))
        await until(lambda: len(engine.services.purgatory) == 1)
        client.send(ApiKey.PRODUCE, 9, produce([(0, records(b"behind"))]))
        other = await connect()
        assert produced(await other.request(ApiKey.PRODUCE, 9, produce([(0, records(b"first"))]))) == [
            (0, 0, 0)
        ]
        _, response = await client.receive()
        assert values(fetched(response)[0]) == [b"first"]
        _, response = await client.receive()
        assert produced(response) == [(0, 0, 1)]
        client.send(ApiKey.FETCH, 11, fetch([(0, 2, {})], max_wait_ms=60_000))
        client.send(ApiKey.PRODUCE, 9, produce([(0, records(b"abandoned", b"too"))]))
        client.send(ApiKey.PRODUCE, 9, produce([(0, records(b"needs no response"))], acks=0))
        await until(lambda: len(engine.services.purgatory) == 1)
        client.writer.close()
        await until(lambda: engine.services.partitions.get("t", 0).end_offset == 3)
        assert len(engine.services.purgatory) == 0

    with_engine(scenario)


def test_produce_requests_are_pipelined_but_other_requests_wait(with_engine):
    async def scenario(engine, connect):
        await engine.topic("t")
        client = await connect()
        partition = engine.services.partitions.get("t", 0)
        listing = {"partition_index": 0, "current_leader_epoch": -1, "timestamp": -1}
        latest = {"replica_id": -1, "isolation_level": 0, "topics": [{"name": "t", "partitions": [listing]}]}
        durable, partition.log.on_durable = (
            partition.log.on_durable,
            None,
        )  # no produce is acknowledged until the callback is restored
        for number in range(3):
            client.send(ApiKey.PRODUCE, 9, produce([(0, records(b"%d" % number))]))
        client.send(ApiKey.LIST_OFFSETS, 7, latest)
        client.send(ApiKey.PRODUCE, 9, produce([(0, records(b"3"))]))
        await until(lambda: partition.log.durable_offset == 3)
        await asyncio.sleep(0.02)
        assert partition.log.end_offset == 3
        partition.log.on_durable = durable
        durable(partition.log)
        replies = [(await client.receive())[1] for _ in range(5)]
        assert [produced(replies[at])[0][2] for at in (0, 1, 2, 4)] == [0, 1, 2, 3]
        assert replies[3].topics[0].partitions[0].offset == 3

    with_engine(scenario)


def test_pipelined_idempotent_batches_are_ordered_and_deduplicated(with_engine):
    async def scenario(engine, connect):
        await engine.topic("t")
        client = await connect()
        batches = [
            records(b"%d" % number, producer_id=5, producer_epoch=0, base_sequence=number)
            for number in range(20)
        ]
        for data in batches:
            client.send(ApiKey.PRODUCE, 9, produce([(0, data)]))
        client.send(ApiKey.PRODUCE, 9, produce([(0, batches[17])]))
        client.send(ApiKey.PRODUCE, 9, produce([(0, batches[3])]))
        replies = [await client.receive() for _ in range(22)]
        assert [number for number, _ in replies] == list(range(1, 23))
        assert [produced(response) for _, response in replies] == [
            *([(0, 0, number)] for number in range(20)),
            [(0, 0, 17)],
            [(0, ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER, -1)],
        ]

    with_engine(scenario)


def test_batch_cannot_overtake_one_rejected_before_leadership(with_engine):
    async def scenario(engine, connect):
        await engine.topic("t")
        client = await connect()
        partition = engine.services.partitions.get("t", 0)
        partition.become_replicated()

        async def send(number):
            data = records(b"x", producer_id=5, producer_epoch=0, base_sequence=number)
            client.send(ApiKey.PRODUCE, 9, produce([(0, data)]))
            ((_, code, offset),) = produced((await client.receive())[1])
            return code or offset

        refused = ErrorCode.NOT_LEADER_OR_FOLLOWER
        assert await send(0) == refused
        partition.leads = True
        partition.on_leadership(partition)
        assert [await send(number) for number in (1, 0, 1)] == [refused, 0, 1]

    with_engine(scenario)


def test_produce_with_acks_0_1_and_invalid(with_engine):
    async def scenario(engine, connect):
        await engine.topic("t")
        client = await connect()
        client.send(ApiKey.PRODUCE, 9, produce([(0, records(b"silent"))], acks=0))
        response = await client.request(ApiKey.PRODUCE, 9, produce([(0, records(b"told"))], acks=1))
        assert produced(response) == [(0, 0, 1)]
        response = await client.request(ApiKey.PRODUCE, 9, produce([(0, records(b"what"))], acks=7))
        assert produced(response) == [(0, ErrorCode.INVALID_REQUIRED_ACKS, -1)]
        client.send(ApiKey.PRODUCE, 9, produce([(4, records(b"nowhere"))], acks=0))
        assert await client.closed()

    with_engine(scenario)


def test_produce_times_out_when_the_write_is_not_durable(with_engine):
    async def scenario(engine, connect):
        await engine.topic("t")
        partition = engine.services.partitions.get("t", 0)
        partition.log.on_durable = None
        client = await connect()
        response = await client.request(ApiKey.PRODUCE, 9, produce([(0, records(b"v"))], timeout_ms=30))
        assert produced(response) == [(0, ErrorCode.REQUEST_TIMED_OUT, -1)]
        partition._durable(partition.log)

    with_engine(scenario)


def test_produce_v8_reports_per_record_errors(with_engine):
    async def scenario(engine, connect):
        await engine.topic("t", 1, TopicConfig(cleanup_policy=frozenset({"compact"})))
        client = await connect()
        data = bytes(build_batch([(b"k", b"v"), (None, b"v")], timestamp_ms=int(time.time() * 1000)))
        response = await client.request(ApiKey.PRODUCE, 8, produce([(0, data)]))
        item = response.responses[0].partition_responses[0]
        assert item.error_code == ErrorCode.INVALID_RECORD
        assert [error.batch_index for error in item.record_errors] == [1]
        assert item.error_message
        assert active_conditions()["keyless_records"].subject == "t"

    with_engine(scenario)


@pytest.mark.parametrize(
    ("size", "ahead_ms", "kind", "detail"),
    [
        (2_000, 0, "records_too_large", "max.message.bytes is 1000"),
        (1, 10**8, "invalid_timestamps", "ms ahead"),
    ],
)
def test_rejected_batch_raises_a_condition(with_engine, size, ahead_ms, kind, detail):
    async def scenario(engine, connect):
        await engine.topic("t", 1, TopicConfig(max_message_bytes=1_000))
        client = await connect()
        data = bytes(build_batch([(b"k", bytes(size))], timestamp_ms=int(time.time() * 1000) + ahead_ms))
        await client.request(ApiKey.PRODUCE, 9, produce([(0, data)]))
        cause = active_conditions()[kind].cause
        assert cause.startswith("partition 0, client 'test' at 127.0.0.1: ")
        assert detail in cause

    with_engine(scenario)


def test_produce_to_an_internal_topic_is_rejected(with_engine):
    async def scenario(engine, connect):
        await engine.topic("__consumer_offsets")
        client = await connect()
        response = await client.request(
            ApiKey.PRODUCE, 9, produce([(0, records(b"v"))], topic="__consumer_offsets")
        )
        assert produced(response) == [(0, ErrorCode.INVALID_TOPIC_EXCEPTION, -1)]

    with_engine(scenario)


def test_list_offsets_delete_records_and_offset_for_leader_epoch(with_engine):
    async def scenario(engine, connect):
        await engine.topic("t")
        client = await connect()
        for _ in range(3):
            await client.request(ApiKey.PRODUCE, 9, produce([(0, records(b"v"))]))

        async def listed(version, timestamp):
            partition = {"partition_index": 0, "current_leader_epoch": -1, "timestamp": timestamp}
            body = {
                "replica_id": -1,
                "isolation_level": 0,
                "topics": [{"name": "t", "partitions": [partition]}],
                "timeout_ms": 1000,
            }
            item = (await client.request(ApiKey.LIST_OFFSETS, version, body)).topics[0].partitions[0]
            return item.error_code, item.offset

        for version in range(1, 12):
            assert await listed(version, -1) == (0, 3)
            assert await listed(version, -2) == (0, 0)
        assert await listed(6, -3) == (ErrorCode.UNSUPPORTED_VERSION, -1)
        assert (await listed(7, -3))[0] == 0
        assert await listed(11, -6) == (0, -1)

        trim = {
            "topics": [{"name": "t", "partitions": [{"partition_index": 0, "offset": 2}]}],
            "timeout_ms": 1,
        }
        item = (await client.request(ApiKey.DELETE_RECORDS, 2, trim)).topics[0].partitions[0]
        assert (item.error_code, item.low_watermark) == (0, 2)
        assert await listed(1, -2) == (0, 2)

        for version in (2, 3, 4):
            body = {
                "replica_id": -1,
                "topics": [
                    {
                        "topic": "t",
                        "partitions": [
                            {"partition": 0, "current_leader_epoch": 0, "leader_epoch": 0},
                            {"partition": 9, "current_leader_epoch": 0, "leader_epoch": 0},
                        ],
                    }
                ],
            }
            good, bad = (
                (await client.request(ApiKey.OFFSET_FOR_LEADER_EPOCH, version, body)).topics[0].partitions
            )
            assert (good.error_code, good.leader_epoch, good.end_offset) == (0, 0, 3)
            assert bad.error_code == ErrorCode.UNKNOWN_TOPIC_OR_PARTITION

    with_engine(scenario)


def test_api_versions(with_engine):
    async def scenario(engine, connect):
        client = await connect()
        for version in range(5):
            response = await client.request(
                ApiKey.API_VERSIONS,
                version,
                {"client_software_name": "a-b.c", "client_software_version": "1.2"},
            )
            ranges = [(item.api_key, item.min_version, item.max_version) for item in response.api_keys]
            assert ranges == engine.services.dispatch.advertised()
            assert ranges[0] == (0, 0, 13)
        features = {item.name: (item.min_version, item.max_version) for item in response.supported_features}
        assert features == {
            "group.version": (0, 1),
            "metadata.version": (29, 29),
            "share.version": (0, 1),
            "streams.version": (0, 1),
            "transaction.version": (0, 2),
        }
        for active in (29, 30):
            engine.services.controller.state.features.version = active
            response = await client.request(
                ApiKey.API_VERSIONS, 4, {"client_software_name": "a", "client_software_version": "1"}
            )
            levels = {item.name: item.max_version_level for item in response.finalized_features}
            assert levels == {name: highest for name, (_, highest) in features.items()}
            assert response.finalized_features_epoch == active
        response = await client.request(
            ApiKey.API_VERSIONS, 3, {"client_software_name": "-", "client_software_version": ""}
        )
        assert response.error_code == ErrorCode.INVALID_REQUEST

    with_engine(scenario)


def test_session_records_client_address_and_software(with_engine):
    async def scenario(engine, connect):
        client = await connect()
        (connection,) = engine.server.connections
        host, port = client.writer.get_extra_info("sockname")
        initial_session = Session(host=host, port=port, listener="internal", tls=False)
        assert connection.session == initial_session
        assert initial_session.principal is ANONYMOUS
        await client.request(
            ApiKey.API_VERSIONS, 3, {"client_software_name": "x" * 1000, "client_software_version": "1.2"}
        )
        assert connection.session == replace(
            initial_session, client_id="test", software_name="x" * 255, software_version="1.2"
        )

    with_engine(scenario)


def test_session_has_the_client_id_without_api_versions(with_engine):
    async def scenario(engine, connect):
        client = await connect()
        await client.request(ApiKey.METADATA, 1, {"topics": []})
        (connection,) = engine.server.connections
        assert connection.session.client_id == "test"

    with_engine(scenario)


def test_a_replaced_dispatch_table_applies_to_open_connections(with_engine):
    def table(producer_id):
        async def init_producer_id(_request, _context):
            return {"error_code": 0, "producer_id": producer_id, "producer_epoch": 0}

        return DispatchTable([ColdApi(key=ApiKey.INIT_PRODUCER_ID, versions=(0, 0), handle=init_producer_id)])

    async def scenario(engine, connect):
        client = await connect()
        request = {"transactional_id": None, "transaction_timeout_ms": 1}
        for producer_id in (1, 2):
            engine.services.dispatch = table(producer_id)
            assert (await client.request(ApiKey.INIT_PRODUCER_ID, 0, request)).producer_id == producer_id

    with_engine(scenario)


def test_requests_after_authentication_use_the_new_principal(with_engine):
    principals = []

    async def log_in(_request, context):
        context.replace_session(replace(context.session, principal=Principal("User", "alice")))
        return {"error_code": 0, "mechanisms": []}

    async def init_producer_id(_request, context):
        principals.append(str(context.session.principal))
        return {"error_code": 0, "producer_id": 1, "producer_epoch": 0}

    async def scenario(engine, connect):
        engine.services.dispatch = DispatchTable(
            [
                ColdApi(key=ApiKey.SASL_HANDSHAKE, versions=(1, 1), handle=log_in),
                ColdApi(key=ApiKey.INIT_PRODUCER_ID, versions=(0, 0), handle=init_producer_id),
            ]
        )
        client = await connect()
        producer = {"transactional_id": None, "transaction_timeout_ms": 1}
        client.send(ApiKey.INIT_PRODUCER_ID, 0, producer)
        client.send(ApiKey.SASL_HANDSHAKE, 1, {"mechanism": "PLAIN"})
        client.send(ApiKey.INIT_PRODUCER_ID, 0, producer)
        for _ in range(3):
            await client.receive()
        assert principals == ["User:ANONYMOUS", "User:alice"]

    with_engine(scenario)


def test_unsupported_api_versions_request_gets_a_v0_response(with_engine):
    async def scenario(engine, connect):
        client = await connect()
        frame = struct.pack(">hhih", ApiKey.API_VERSIONS, 77, 900, -1) + b"\0whatever"
        client.writer.write(struct.pack(">i", len(frame)) + frame)
        client.sent[900] = (ApiKey.API_VERSIONS, 0)
        _, response = await client.receive()
        assert response.error_code == ErrorCode.UNSUPPORTED_VERSION
        assert (ApiKey.API_VERSIONS, 0, 5) in [
            (item.api_key, item.min_version, item.max_version) for item in response.api_keys
        ]
        assert (await client.request(ApiKey.API_VERSIONS, 0, {})).error_code == 0

    with_engine(scenario)


@pytest.mark.parametrize(
    "frame",
    [
        struct.pack(">hhih", 0, 2, 1, -1),  # Produce 2: advertised, not served
        struct.pack(">hhih", 999, 0, 1, -1),
        struct.pack(">hhih", -1, 0, 1, -1),
        struct.pack(">hhih", 1, 12, 1, 500),  # client id beyond the frame
        struct.pack(">hhih", 1, 12, 1, -1) + b"\0" + b"\xff" * 40,
        struct.pack(">hhih", 0, 9, 1, -1) + b"\0\0\xff\xff\0\0\0\0\xff\xff\xff\xff\x7f",
        struct.pack(">hhih", 2, 1, 1, -1) + b"\0\0\0\0\x7f\xff\xff\xff",
        b"\0" * 8,
    ],
)
def test_malformed_request_closes_only_its_connection(with_engine, frame, caplog):
    caplog.set_level(logging.ERROR, "engine.kafka")

    async def scenario(engine, connect):
        await engine.topic("t")
        client, other = await connect(), await connect()
        client.writer.write(struct.pack(">i", len(frame)) + frame)
        assert await client.closed()
        assert engine.shared.budget.used_bytes == 0
        assert produced(await other.request(ApiKey.PRODUCE, 9, produce([(0, records(b"v"))]))) == [(0, 0, 0)]

    with_engine(scenario)
    assert not caplog.records


def test_trailing_request_bytes_are_ignored(with_engine):
    async def scenario(engine, connect):
        client = await connect()
        body = cold.encode_request(ApiKey.METADATA, 12, {"topics": None})
        frame = request_header(ApiKey.METADATA, 12, 1, "x") + body + b"\0\0\0"
        client.writer.write(struct.pack(">i", len(frame)) + frame)
        client.sent[1] = (ApiKey.METADATA, 12)
        _, response = await client.receive()
        assert response.controller_id == 1

    with_engine(scenario)


def _mutated(frame, rng):
    kind = rng.randrange(4)
    if kind == 0:
        return frame[: rng.randrange(8, len(frame))]
    changed = bytearray(frame)
    for _ in range(rng.randrange(1, 6)):
        at = rng.randrange(len(changed))
        changed[at] = rng.choice((0, 1, 0x7F, 0x80, 0xFF, rng.randrange(256)))
    if kind == 1:
        at = rng.randrange(8, len(changed))
        changed[at:at] = os.urandom(rng.randrange(1, 9))
    return bytes(changed)


@pytest.mark.parametrize("seed", range(4))
def test_mutated_requests_never_break_the_broker(with_engine, seed, caplog):
    caplog.set_level(logging.ERROR)
    rng = random.Random(seed)

    async def scenario(engine, connect):
        topic_id = await engine.topic("t", 2)
        frames = []
        for version in (3, 8, 9, 13):
            body = produce([(0, records(b"a", b"b")), (1, records(b"c"))], topic_id=topic_id)
            frames.append((ApiKey.PRODUCE, version, body))
        for version in (4, 11, 12, 18):
            frames.append(
                (ApiKey.FETCH, version, fetch([(0, 0, {}), (1, 0, {})], topic_id=topic_id, session=(0, 0)))
            )
        frames.append((ApiKey.API_VERSIONS, 3, {"client_software_name": "a", "client_software_version": "b"}))
        listing = {"partition_index": 0, "current_leader_epoch": -1, "timestamp": -1}
        frames.append(
            (
                ApiKey.LIST_OFFSETS,
                7,
                {"replica_id": -1, "isolation_level": 0, "topics": [{"name": "t", "partitions": [listing]}]},
            )
        )
        client = await connect()
        for number in range(250):
            key, version, body = rng.choice(frames)
            good = request_header(key, version, 1, "test") + cold.encode_request(key, version, body)
            frame = _mutated(good, rng)
            try:
                client.writer.write(struct.pack(">i", len(frame)) + frame)
                await client.writer.drain()
            except ConnectionError:
                pass
            if client.writer.is_closing() or client.reader.at_eof() or number % 10 == 9:
                client.writer.close()
                client = await connect()
        client.writer.close()
        survivor = await connect()
        response = await survivor.request(ApiKey.PRODUCE, 9, produce([(0, records(b"still here"))]))
        assert produced(response)[0][:2] == (0, 0)
        survivor.writer.close()
        await until(lambda: not engine.server.connections)
        assert engine.shared.budget.used_bytes == 0
        assert len(engine.services.purgatory) == 0
        assert engine.services.metrics.connections_open == 0

    with_engine(scenario)
    assert [record.getMessage() for record in caplog.records] == []


@pytest.mark.parametrize(
    ("key", "version", "expected_text"),
    [
        (0, 2, "PRODUCE version 2 is not supported, only 3 to "),
        (52, 0, "VOTE is not supported"),
        (9999, 0, "API key 9999 is not supported"),
    ],
)
def test_unsupported_request_is_logged_with_the_client_id(with_engine, caplog, key, version, expected_text):
    async def scenario(engine, connect):
        client = await connect()
        frame = struct.pack(">hhih", key, version, 1, 6) + b"legacy\0"
        client.writer.write(struct.pack(">i", len(frame)) + frame)
        assert await client.closed()

    with_engine(scenario)
    (line,) = [record.getMessage() for record in caplog.records if "is not supported" in record.getMessage()]
    assert expected_text in line
    assert line.endswith("(client id 'legacy')")
    assert "client 'legacy' at 127.0.0.1" in active_conditions()["unsupported_api_version"].cause


def allow_acl(operation, name):
    return Acl(
        resource_type=2,
        resource_name=name,
        pattern=3,
        principal="User:ANONYMOUS",
        host="*",
        operation=operation,
        permission=3,
    )


def test_produce_and_fetch_require_topic_acls(with_engine):
    """ACLs apply to topics given by name or ID, and changes take effect on open connections."""

    async def scenario(engine, connect):
        ids = {name: await engine.topic(name, 1) for name in ("mine", "other")}
        read, write = 3, 4
        index = AclIndex()
        authorizer = engine.services.authorizer
        authorizer.acls = lambda: index
        client = await connect()

        async def codes(name):
            result = []
            for version in (9, 13):
                batch = produce([(0, records(b"a"))], topic=name, topic_id=ids.get(name))
                result += [
                    code for _, code, _ in produced(await client.request(ApiKey.PRODUCE, version, batch))
                ]
            for version in (11, 17):
                body = fetch([(0, 0, {})], topic=name, topic_id=ids.get(name))
                result.append(fetched(await client.request(ApiKey.FETCH, version, body))[0].error_code)
            return result

        assert await codes("mine") == [0, 0, 0, 0]
        authorizer.apply(AuthorizationRules(enforced=True))
        assert await codes("mine") == [29, 29, 29, 29]
        assert not active_conditions()
        await client.request(ApiKey.PRODUCE, 9, produce([(0, records(b"a"))], topic="mine"))
        fix = active_conditions()["acl_denied"].fix
        assert fix.endswith("acl create --allow-principal User:ANONYMOUS --operation write --topic mine")
        index.add(allow_acl(write, "mine"))
        authorizer.acls_changed()
        assert not active_conditions()
        assert await codes("mine") == [0, 0, 29, 29]
        index.add(allow_acl(read, "mine"))
        authorizer.acls_changed()
        assert await codes("mine") == [0, 0, 0, 0]
        assert await codes("other") == [29, 29, 29, 29]
        index.remove(allow_acl(write, "mine"))
        authorizer.acls_changed()
        assert await codes("mine") == [29, 29, 0, 0]
        unknown = produce([(0, records(b"a"))], topic="nowhere")
        assert produced(await client.request(ApiKey.PRODUCE, 9, unknown)) == [(0, 29, -1)]

    with_engine(scenario)
