"""Transaction request handlers at every API version, with the real codec and a real coordinator on an in-memory log."""

import asyncio
from itertools import count
from types import SimpleNamespace
from uuid import UUID

import pytest

from engine.base.clock import SystemClock
from engine.coordinator.groups.config import GroupConfig
from engine.coordinator.groups.coordinator import GroupCoordinator
from engine.coordinator.groups.messages import OffsetToCommit, TransactionalCommitRequest
from engine.coordinator.known_topics import ControllerTopics
from engine.coordinator.transactions.config import TransactionConfig
from engine.coordinator.transactions.coordinator import TransactionCoordinator
from engine.coordinator.transactions.messages import MarkerOutcome
from engine.kafka.handlers import (
    add_offsets_to_txn,
    add_partitions_to_txn,
    describe_producers,
    describe_transactions,
    end_txn,
    find_coordinator,
    init_producer_id,
    list_transactions,
    write_txn_markers,
)
from engine.model.ids import TopicPartition
from engine.partition.producer_state import ProducerEntry
from engine.rpc.messages import MarkerResult
from engine.wire.error_codes import ErrorCode
from tests.engine.kafka.handlers.direct_calls import call_handler, versions
from tests.support.fakes.internal_topic import FakeTopic
from tests.support.waiting import WAIT_SECONDS_MAX, until

TOPIC_T = SimpleNamespace(name="t", topic_id=UUID(int=1), partitions=(0, 1))


class TransactionHarness:
    """Transaction coordinator whose marker writes wait for `gate`, plus a fake controller with topic t (2
    partitions).
    """

    def __init__(self) -> None:
        self.producer_ids = count(1000)
        self.gate = asyncio.Event()
        self.gate.set()
        self.markers = []
        self.disabled_reason = None
        self.offsets_topic = FakeTopic()
        self.coordinator = TransactionCoordinator(
            topic=FakeTopic(),
            config=TransactionConfig(),
            clock=SystemClock(),
            next_producer_id=self.next_producer_id,
            write_markers=self.write_markers,
            refusal=lambda: self.disabled_reason,
        )
        self.controller = SimpleNamespace(
            topics={"t": TOPIC_T}, topic_by_id={TOPIC_T.topic_id: TOPIC_T}, epoch=0
        )
        self.groups = GroupCoordinator(
            topic=self.offsets_topic,
            config=GroupConfig(),
            clock=SystemClock(),
            topics=ControllerTopics(self.controller),
        )

    async def next_producer_id(self):
        return next(self.producer_ids)

    async def write_markers(self, request, coordinator_epoch):
        await self.gate.wait()
        self.markers.append((request.committed, request.partitions))
        return dict.fromkeys(request.partitions, MarkerOutcome.DONE)

    async def request(self, module, version, **body):
        services = SimpleNamespace(
            transaction_coordinator=self.coordinator,
            coordinator=self.groups,
            controller=self.controller,
            clock=SystemClock(),
        )
        return await call_handler(module, version, services, body)

    async def init(self, version=5, **fields):
        fields = {"transactional_id": "tx", "transaction_timeout_ms": 60_000, **fields}
        response = await self.request(init_producer_id, version, **fields)
        return response.error_code, response.producer_id, response.producer_epoch

    async def add(self, version=3, epoch=0, topics=(("t", (0, 1)),)):
        response = await self.request(
            add_partitions_to_txn,
            version,
            v3_and_below_transactional_id="tx",
            v3_and_below_producer_id=1000,
            v3_and_below_producer_epoch=epoch,
            v3_and_below_topics=[{"name": name, "partitions": indexes} for name, indexes in topics],
        )
        return [
            item.partition_error_code
            for topic in response.results_by_topic_v3_and_below
            for item in topic.results_by_partition
        ]

    async def end(self, version=4, epoch=0, *, committed=True):
        response = await self.request(
            end_txn,
            version,
            transactional_id="tx",
            producer_id=1000,
            producer_epoch=epoch,
            committed=committed,
        )
        return response.error_code


def run(scenario):
    async def bounded():
        world = TransactionHarness()
        world.coordinator.start()
        world.groups.start()
        async with asyncio.timeout(20):
            await scenario(world)
            await world.coordinator.close()
            await world.groups.close()

    asyncio.run(bounded())


@pytest.mark.parametrize("version", versions(end_txn))
def test_end_txn_commits_and_writes_markers_once(version):
    async def scenario(world):
        assert await world.end(version) == ErrorCode.INVALID_PRODUCER_ID_MAPPING
        assert await world.init(version) == (0, 1000, 0)
        assert await world.add(min(version, 3)) == [0, 0]
        world.gate.clear()
        assert await world.end(version) == 0
        assert await world.end(version) == ErrorCode.CONCURRENT_TRANSACTIONS
        other = ErrorCode.INVALID_TXN_STATE if version < 5 else ErrorCode.CONCURRENT_TRANSACTIONS
        assert await world.end(version, committed=False) == other
        world.gate.set()
        async with asyncio.timeout(WAIT_SECONDS_MAX):
            while (error := await world.end(version)) == ErrorCode.CONCURRENT_TRANSACTIONS:  # noqa: ASYNC110 - as a client retries
                await asyncio.sleep(0)
        assert error == 0
        assert world.markers == [(True, (TopicPartition("t", 0), TopicPartition("t", 1)))]

    run(scenario)


def test_add_partitions_waits_for_the_previous_transactions_markers():
    async def scenario(world):
        await world.init()
        assert await world.add() == [0, 0]
        world.gate.clear()
        assert await world.end(3) == 0
        world.coordinator.configure(TransactionConfig(hold_ms=1))
        assert await world.add() == [ErrorCode.CONCURRENT_TRANSACTIONS] * 2
        world.coordinator.configure(TransactionConfig(hold_ms=600_000))
        asyncio.get_running_loop().call_soon(world.gate.set)
        async with asyncio.timeout(30):
            assert await world.add() == [0, 0]
        assert len(world.markers) == 1

    run(scenario)


def test_fenced_producer_gets_invalid_producer_epoch_on_old_versions():
    async def scenario(world):
        await world.init()
        assert await world.init() == (0, 1000, 1)
        fenced, old = ErrorCode.PRODUCER_FENCED, ErrorCode.INVALID_PRODUCER_EPOCH
        for version in versions(end_txn):
            assert await world.end(version) == (fenced if version >= 2 else old)
        for version in versions(add_partitions_to_txn):
            assert await world.add(version) == [fenced if version >= 2 else old] * 2
        for version in (3, 4, 5):
            response = await world.init(version, producer_id=1000, producer_epoch=7)
            assert response == (fenced if version >= 4 else old, -1, -1)

    run(scenario)


def test_add_partitions_is_all_or_nothing():
    async def scenario(world):
        await world.init()
        unknown, other = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, ErrorCode.OPERATION_NOT_ATTEMPTED
        assert await world.add(topics=[("t", (0, 2))]) == [other, unknown]
        assert await world.add(topics=[("t", (0,)), ("u", (0,))]) == [other, unknown]
        forbidden = ErrorCode.TOPIC_AUTHORIZATION_FAILED
        assert await world.add(topics=[("__consumer_offsets", (0,)), ("t", (0,))]) == [forbidden, other]
        assert await world.end() == ErrorCode.INVALID_TXN_STATE

    run(scenario)


@pytest.mark.parametrize("version", versions(add_offsets_to_txn))
def test_add_offsets_adds_the_groups_offsets_partition(version):
    async def scenario(world):
        fields = {"transactional_id": "tx", "producer_id": 1000, "producer_epoch": 0, "group_id": "g"}
        response = await world.request(add_offsets_to_txn, version, **fields)
        assert response.error_code == ErrorCode.INVALID_PRODUCER_ID_MAPPING
        await world.init()
        assert (await world.request(add_offsets_to_txn, version, **fields)).error_code == 0
        assert await world.end() == 0
        await until(lambda: world.markers)
        offsets_partition = await world.groups.locate("g")
        assert world.markers == [(True, (TopicPartition("__consumer_offsets", offsets_partition),))]

    run(scenario)


def test_describe_producers_shows_open_transactional_offset_commits():
    """`rpk cluster txn hanging` relies on this to find a transaction that blocks a group and that the
    transaction coordinator has lost.
    """

    async def scenario(world):
        async def verify(_place):
            return ErrorCode.NONE

        entry = OffsetToCommit(partition=TopicPartition("t", 0), offset=5)
        request = TransactionalCommitRequest(
            group_id="g", offsets=(entry,), producer_id=1000, producer_epoch=3
        )
        assert (await world.groups.commit_in_transaction(request, verify)).error is ErrorCode.NONE
        offsets_partition = await world.groups.locate("g")
        leader_partition = SimpleNamespace(producers={}, log_start_offset=7)
        context = SimpleNamespace(
            services=SimpleNamespace(
                coordinator=world.groups, partitions=SimpleNamespace(get=lambda *_place: leader_partition)
            )
        )

        async def producers():
            requested = SimpleNamespace(name="__consumer_offsets", partition_indexes=[offsets_partition])
            response = await describe_producers.handle(SimpleNamespace(topics=[requested]), context)
            return response["topics"][0]["partitions"][0]["active_producers"]

        (producer,) = await producers()
        assert (producer["producer_id"], producer["producer_epoch"]) == (1000, 3)
        assert producer["current_txn_start_offset"] == 7
        await world.groups.end_transaction(offsets_partition, 1000, epoch_end=4, is_commit=False)
        assert await producers() == []

    run(scenario)


@pytest.mark.parametrize(("knows_producers", "code"), [(True, 0), (False, ErrorCode.NOT_LEADER_OR_FOLLOWER)])
def test_followers_describe_the_producers_they_know(knows_producers, code):
    log = SimpleNamespace(take_snapshot=bytes if knows_producers else None)
    follower = SimpleNamespace(
        producers={7: ProducerEntry(3)}, log=log, transaction_start=lambda _producer: -1
    )
    partitions = SimpleNamespace(
        get=lambda *_place: None,
        replica=lambda *_place: follower,
        missing_error=lambda *_place: ErrorCode.NOT_LEADER_OR_FOLLOWER,
    )
    context = SimpleNamespace(services=SimpleNamespace(partitions=partitions))
    request = SimpleNamespace(topics=[SimpleNamespace(name="t", partition_indexes=[0])])
    response = asyncio.run(describe_producers.handle(request, context))
    (partition,) = response["topics"][0]["partitions"]
    assert partition["error_code"] == code
    assert [item["producer_id"] for item in partition["active_producers"]] == [7] * knows_producers


def test_describe_and_list_transactions():
    async def scenario(world):
        await world.init()
        await world.init(transactional_id="idle")
        await world.add()
        response = await world.request(describe_transactions, 0, transactional_ids=["tx", "gone", "", "tx"])
        ongoing, unknown, unnamed = response.transaction_states
        assert (unknown.error_code, unnamed.error_code) == (ErrorCode.TRANSACTIONAL_ID_NOT_FOUND, 42)
        assert (ongoing.transaction_state, ongoing.producer_id, ongoing.producer_epoch) == (
            "Ongoing",
            1000,
            0,
        )
        assert [(topic.topic, topic.partitions) for topic in ongoing.topics] == [("t", (0, 1))]
        assert ongoing.transaction_timeout_ms == 60_000

        async def listed(version=1, **filters):
            response = await world.request(list_transactions, version, **filters)
            return sorted(
                item.transactional_id for item in response.transaction_states
            ), response.unknown_state_filters

        assert await listed(0) == (["idle", "tx"], ())
        assert await listed(state_filters=["Ongoing", "Dead", "Asleep"]) == (["tx"], ("Asleep",))
        assert await listed(producer_id_filters=[1001]) == (["idle"], ())
        assert await listed(duration_filter=3_600_000) == ([], ())
        assert await listed(2, transactional_id_pattern="") == (["idle", "tx"], ())
        assert await listed(2, transactional_id_pattern="t.|dl") == (["tx"], ())
        assert await listed(2, transactional_id_pattern="t.", state_filters=["Empty"]) == ([], ())
        response = await world.request(list_transactions, 2, transactional_id_pattern="(")
        assert response.error_code == ErrorCode.INVALID_REGULAR_EXPRESSION

    run(scenario)


@pytest.mark.parametrize("version", versions(find_coordinator)[1:])
def test_disabled_transactions_return_an_error(version):
    async def scenario(world):
        world.disabled_reason = "transactions are disabled"
        keys = {"coordinator_keys": ["tx"]} if version >= 4 else {"key": "tx"}
        response = await world.request(find_coordinator, version, key_type=1, **keys)
        item = response.coordinators[0] if version >= 4 else response
        assert (item.error_code, item.error_message) == (35 if version >= 4 else 53, world.disabled_reason)
        assert await world.init() == (ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED, -1, -1)

    run(scenario)


@pytest.mark.parametrize(
    ("stored_epoch", "requested_epoch", "written_epoch"), [(None, 9, -1), (3, 9, 3), (3, 3, 3), (3, 2, 2)]
)
def test_admin_abort_marker_does_not_fence_the_coordinator(stored_epoch, requested_epoch, written_epoch):
    entry = None
    if stored_epoch is not None:
        entry = ProducerEntry(0)
        entry.coordinator_epoch = stored_epoch
    partition = SimpleNamespace(log=SimpleNamespace(log_id=1), producers={1000: entry})
    markers = []

    async def write(requested_markers):
        markers.extend(requested_markers)
        return [MarkerResult(ErrorCode.NONE)] * len(requested_markers)

    services = SimpleNamespace(
        partitions=SimpleNamespace(get=lambda _topic, _index: partition),
        markers=SimpleNamespace(write=write),
    )
    abort = SimpleNamespace(
        producer_id=1000,
        producer_epoch=0,
        transaction_result=False,
        coordinator_epoch=requested_epoch,
        topics=[SimpleNamespace(name="t", partition_indexes=[0])],
    )
    context = SimpleNamespace(services=services, api_version=1)
    asyncio.run(write_txn_markers.handle(SimpleNamespace(markers=[abort]), context))
    assert [marker.coordinator_epoch for marker in markers] == [written_epoch]
    abort.producer_id = -1
    response = asyncio.run(write_txn_markers.handle(SimpleNamespace(markers=[abort]), context))
    assert len(markers) == 1, "no producer has that id"
    (topic,) = response["markers"][0]["topics"]
    assert topic["partitions"] == [{"partition_index": 0, "error_code": ErrorCode.INVALID_REQUEST}]
