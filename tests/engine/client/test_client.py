"""The engine's internal producer and reader, on three replicas over an in-memory network with faults."""

import asyncio

import pytest

from engine.base.clock import SystemClock
from engine.client import producer as producer_module
from engine.client.client import Client
from engine.client.directory import PartitionLocation
from engine.client.errors import AppendRefused, OutcomeUnknown, ReadRefused, UnknownPartition
from engine.model.topic_config import TopicConfig
from engine.rpc.errors import PeerUnreachable
from engine.rpc.methods import Method
from engine.wire.error_codes import ErrorCode
from engine.wire.records import NewRecord
from tests.support.brokers.replicas import run_with_cluster
from tests.support.waiting import until


class NodeClient:
    """Client on one node. It is its own `Directory`, and reports the leader known to the local replica."""

    producer_ids = 100

    def __init__(self, node):
        self.node = node
        self.client = Client(self, node.manager, node.network, SystemClock())

    def find(self, topic, partition):
        if (topic, partition) != ("t", 0):
            raise UnknownPartition(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, f"{topic}-{partition}")
        leader = self.node.partition.group.leader
        return PartitionLocation(1, -1 if leader is None else leader)

    async def next_producer_id(self):
        NodeClient.producer_ids += 1
        return NodeClient.producer_ids

    async def append(self, *values, **options):
        return await self.client.append("t", 0, [NewRecord(None, value) for value in values], **options)

    async def read(self, offset=0, **options):
        result = await self.client.read("t", 0, offset, **options)
        return [(record.offset, record.value) for record in result.records], result.next_offset


@pytest.fixture
def with_clients(tmp_path):
    """Run a scenario with the cluster and one client per node, the leader's client first."""

    def run(scenario):
        async def started(cluster):
            clients = [NodeClient(node) for node in await cluster.start()]
            await until(lambda: all(client.find("t", 0).leader > 0 for client in clients))
            await scenario(cluster, *clients)

        run_with_cluster(tmp_path, started)

    return run


def test_write_cached_records_are_synced_before_they_are_read(with_clients):
    async def scenario(_cluster, leader, follower, _other):
        partition = leader.node.partition
        partition.configure(TopicConfig(write_caching=True, flush_ms=3_600_000))
        while not partition.log.has_cached_records:
            await leader.append(b"cached")
        await follower.read()
        assert not partition.log.has_cached_records

    with_clients(scenario)


def test_append_and_read_work_from_leader_and_followers(with_clients):
    async def scenario(_cluster, leader, *others):
        for at, client in enumerate((leader, *others)):
            assert await client.append(b"%d" % at, b"again") == 2 * at
        expected = [(0, b"0"), (1, b"again"), (2, b"1"), (3, b"again"), (4, b"2"), (5, b"again")]
        for client in (leader, *others):
            assert await client.read() == (expected, 6)
            assert await client.read(3) == (expected[3:], 6)
            assert await client.read(3, max_bytes=1) == (expected[3:4], 4)
            assert await client.read(6) == ([], 6)
            with pytest.raises(ReadRefused) as rejection:
                await client.read(7)
            assert rejection.value.code is ErrorCode.OFFSET_OUT_OF_RANGE
            with pytest.raises(UnknownPartition):
                await client.client.read("u", 0, 0)
            with pytest.raises(UnknownPartition):
                await client.client.append("u", 0, [NewRecord(None, b"v")])

    with_clients(scenario)


def test_appends_to_one_partition_keep_their_order(with_clients):
    async def scenario(_cluster, _leader, other, _third):
        offsets = await asyncio.gather(*(other.append(b"%d" % number) for number in range(20)))
        assert offsets == list(range(20))
        assert await other.append(*(b"%d" % number for number in range(20, 500))) == 20
        assert (await other.read())[0] == [(number, b"%d" % number) for number in range(500)]

    with_clients(scenario)


def test_a_read_at_the_end_waits_for_the_next_record(with_clients):
    async def scenario(_cluster, leader, other, _third):
        for client in (leader, other):
            end = (await client.read())[1]
            waiting = asyncio.ensure_future(client.read(end, wait_ms=60_000))
            await until(lambda: leader.node.partition.waiters.fetches)
            await leader.append(b"news")
            assert await waiting == ([(end, b"news")], end + 1)
            assert await client.read(end + 1, wait_ms=1) == ([], end + 1)
        assert not leader.node.partition.waiters.fetches

    with_clients(scenario)


def test_append_retried_after_a_lost_response_is_written_once(with_clients):
    async def scenario(_cluster, _leader, other, _third):
        call, lost = other.node.network.call, []

        async def drop_first_response(node_id, method, payload, **options):
            response = await call(node_id, method, payload, **options)
            if method == Method.APPEND_RECORDS.number and not lost:
                lost.append(response)
                raise PeerUnreachable("the connection broke")
            return response

        other.node.network.call = drop_first_response
        assert await other.append(b"once") == 0
        assert await other.append(b"next") == 1
        assert lost
        assert (await other.read())[0] == [(0, b"once"), (1, b"next")]

    with_clients(scenario)


def test_appends_continue_after_failover_without_duplicates(with_clients):
    async def scenario(cluster, leader, other, third):
        await other.append(b"before")
        cluster.cut_off(leader.node)
        numbers = [b"%d" % number for number in range(10)]
        await asyncio.gather(*(other.append(number) for number in numbers))
        stored, end = await third.read()
        assert [value for _, value in stored] == [b"before", *numbers]
        cluster.hub.heal()
        await until(lambda: leader.node.partition.high_watermark == end)
        assert (await leader.append(b"after")) == end

    with_clients(scenario)


def test_append_without_quorum_has_unknown_outcome_and_next_one_succeeds(with_clients):
    async def scenario(cluster, leader, other, _third):
        await leader.append(b"before")
        cluster.cut_off(leader.node)
        with pytest.raises(OutcomeUnknown, match="t-0 may or may not be written"):
            await leader.append(b"doubtful", timeout_ms=300)
        cluster.hub.heal()
        await leader.append(b"after")
        values = [value for _, value in (await other.read())[0]]
        assert [value for value in values if value != b"doubtful"] == [b"before", b"after"]
        assert values.count(b"doubtful") <= 1

    with_clients(scenario)


def test_append_that_reaches_no_leader_is_not_written(with_clients):
    async def scenario(cluster, leader, other, _third):
        cluster.hub.cut({1}, {2}, {3})
        with pytest.raises(AppendRefused, match=r"cannot be reached|has no leader"):
            await other.append(b"never", timeout_ms=200)
        with pytest.raises(ReadRefused, match=r"cannot be reached|has no leader"):
            await other.read(timeout_ms=200)
        cluster.hub.heal()
        assert await other.append(b"first") == 0
        assert await leader.read() == ([(0, b"first")], 1)

    with_clients(scenario)


def test_rejected_append_does_not_affect_other_appends(with_clients, monkeypatch):
    async def scenario(cluster, leader, other, _third):
        for client in (leader, other):
            client.node.partition.configure(TopicConfig(max_message_bytes=1_000))
            with pytest.raises(AppendRefused) as rejection:
                await client.append(bytes(2_000))
            assert rejection.value.code is ErrorCode.MESSAGE_TOO_LARGE
            await client.append(b"small")
        monkeypatch.setattr(producer_module, "WAITING_BYTES_MAX", 30)
        first = asyncio.ensure_future(leader.append(bytes(20)))
        await asyncio.sleep(0)
        with pytest.raises(AppendRefused, match="too many records"):
            await leader.append(b"one too many")
        await first
        assert len((await other.read())[0]) == 3

    with_clients(scenario)


def test_compressed_topics_are_written_and_read(with_clients):
    async def scenario(cluster, leader, other, _third):
        for node in cluster.nodes:
            node.partition.configure(TopicConfig(compression_type="gzip"))
        for client in (leader, other):
            await client.append(bytes(50_000))
        assert leader.node.partition.log.size_bytes < 10_000
        assert [len(value) for _, value in (await other.read())[0]] == [50_000, 50_000]

    with_clients(scenario)


def test_append_at_succeeds_only_at_the_log_end_offset(with_clients):
    async def scenario(cluster, leader, other, third):
        def write(client, offset, value):
            records = [NewRecord(None, value)]
            return client.client.append_at("t", 0, offset, records, timeout_ms=2_000)

        results = await asyncio.gather(*(write(client, 0, b"first") for client in (leader, other, third)))
        assert sorted(results) == [False, False, True]
        assert not await write(other, 0, b"late")
        assert not await write(leader, 2, b"early")
        assert await write(third, 1, b"second")
        for client in (leader, other, third):
            assert tuple(await client.client.committed("t", 0, timeout_ms=2_000)) == (0, 2)
        assert await other.read() == ([(0, b"first"), (1, b"second")], 2)
        cluster.hub.cut({1}, {2}, {3})
        with pytest.raises(ReadRefused):  # an isolated leader cannot confirm the committed offset
            await leader.client.committed("t", 0, timeout_ms=200)

    with_clients(scenario)
