"""ShareFetch and ShareAcknowledge on a partition leader, with a real log and a fake group coordinator."""

import asyncio
from itertools import count
from types import SimpleNamespace
from uuid import UUID

import pytest

from engine.base.clock import SystemClock
from engine.base.conditions import TABLE
from engine.coordinator.groups.share.state import NO_OFFSET, ShareState
from engine.coordinator.share.delivery import Acknowledgement, AcknowledgementBatch
from engine.coordinator.share.leader import ShareLeader
from engine.coordinator.share.messages import ShareFetch, ShareRequest, TopicIdPartition
from engine.model.topic_config import TopicConfig
from engine.partition.delayed_fetch import FetchPurgatory
from engine.partition.timer_wheel import TimerWheel
from engine.wire.error_codes import ErrorCode
from engine.wire.records import build_batch
from tests.engine.partition.conftest import TOPIC_ID, LocalBroker, committed
from tests.engine.partition.transactional_producer import COMPACTED, Producer
from tests.support.waiting import WAIT_SECONDS_MAX

PARTITION = TopicIdPartition(TOPIC_ID, 0)
ACCEPT, RELEASE, REJECT = Acknowledgement.ACCEPT, Acknowledgement.RELEASE, Acknowledgement.REJECT


class Store:
    """A fake of the group coordinator's share-partition store."""

    def __init__(self):
        self.states, self.error = {}, ErrorCode.NONE

    async def open(self, key, leader_epoch):
        stored = self.states.get(key, ShareState(1, leader_epoch, NO_OFFSET))
        self.states[key] = stored._replace(leader_epoch=leader_epoch)
        return self.states[key]

    async def store(self, key, state):
        if self.error is ErrorCode.NONE:
            self.states[key] = state
        return self.error


class Member:
    """A share consumer with a session."""

    def __init__(self, world, name):
        self.world, self.name, self.epoch, self.on_lost = world, name, 0, {}
        self.is_authorized = True

    def _common(self, acknowledged):
        epoch, self.epoch = self.epoch, self.epoch + 1
        return {
            "group_id": "g",
            "member_id": self.name,
            "epoch": epoch,
            "acknowledged": {
                PARTITION: [AcknowledgementBatch(first, last, [kind]) for first, last, kind in acknowledged]
            }
            if acknowledged
            else {},
            "on_lost": self.on_lost,
            "may_read": lambda _topic: self.is_authorized,
        }

    async def fetch(
        self,
        *acknowledged,
        wait_ms=0,
        records=500,
        topic_partitions=(PARTITION,),
        bytes_max=1 << 20,
        **options,
    ):
        """Send a ShareFetch, and return the response and the acquired (first, last, deliveries) ranges."""
        request = ShareFetch(
            **self._common(acknowledged),
            topic_partitions=topic_partitions,
            forgotten=(),
            wait_ms=wait_ms,
            bytes_max=bytes_max,
            records_max=records,
            **options,
        )
        response = await self.world.leader.fetch(request)
        assert response.error is ErrorCode.NONE, response
        result = response.topic_partitions.get(PARTITION)
        return response, [] if result is None else [tuple(entry) for entry in result.acquired]

    async def fetch_until_acquired(self, *acknowledged, **options):
        """Fetch until records are acquired, and return their ranges."""
        while True:
            _, acquired_ranges = await self.fetch(*acknowledged, wait_ms=1_000, **options)
            acknowledged = ()
            if acquired_ranges:
                return acquired_ranges

    async def acknowledge(self, *acknowledged):
        response = await self.world.leader.acknowledge(ShareRequest(**self._common(acknowledged)))
        return response.error or response.topic_partitions[PARTITION].error

    def disconnect(self):
        """Close the member's connection."""
        for lost in tuple(self.on_lost.values()):
            lost()


class World:
    def __init__(self, room, configs):
        loop = asyncio.get_running_loop()
        self.room, self.store, self.configs = (
            room,
            Store(),
            {"share.auto.offset.reset": "earliest", **configs},
        )
        self.leader = ShareLeader(
            partitions=room.manager,
            purgatory=FetchPurgatory(loop, TimerWheel(loop)),
            store=self.store,
            dead_letters=self,
            clock=SystemClock(),
            configs_of=lambda _group_id: self.configs,
        )
        self.names = count(1)
        self.dead_letters_written = []

    async def write(self, letters, topic_partition, group_id, queue, *, copy_records):
        """Record dead letters, in place of `DeadLetters.write`."""
        assert self.state.start <= letters[0].first, "a record was done before it was in the queue"
        self.dead_letters_written += [(*letter, queue, copy_records) for letter in letters]

    def member(self):
        return Member(self, f"m{next(self.names)}")

    @property
    def state(self):
        return next(iter(self.store.states.values()))


@pytest.fixture
def with_world(tmp_path):
    def run(scenario, **configs):
        async def main():
            async with LocalBroker(tmp_path) as room:
                world = World(room, {name.replace("_", "."): value for name, value in configs.items()})
                await asyncio.wait_for(scenario(world), WAIT_SECONDS_MAX)
                await world.leader.close()

        asyncio.run(main())

    return run


def count_reads(world):
    """Return a counter of the leader's read attempts from now on."""
    reads, original_read = count(), world.leader._read

    def counting_read(*arguments):
        next(reads)
        return original_read(*arguments)

    world.leader._read = counting_read
    return reads


async def partition_with_batches(world, *sizes, config=None):
    """Create the partition, with one batch of each size."""
    partition = await world.room.partition(config)
    for size in sizes:
        partition.append(build_batch([(b"k%d" % at, b"v") for at in range(size)]))
    await committed(partition, partition.end_offset)
    return partition


def test_records_are_acquired_exclusively_and_redelivered_after_a_disconnect(with_world):
    async def scenario(world):
        await partition_with_batches(world, 10, 10)
        first, second = world.member(), world.member()
        assert await first.fetch_until_acquired(records=10) == [(0, 9, 1)]
        assert await second.fetch_until_acquired(records=10) == [(10, 19, 1)]
        assert await first.acknowledge((0, 4, ACCEPT)) is ErrorCode.NONE
        first.disconnect()
        assert await second.fetch_until_acquired((10, 19, ACCEPT)) == [(5, 9, 2)]
        assert await second.acknowledge((5, 9, ACCEPT)) is ErrorCode.NONE
        assert (world.state.start, world.state.runs) == (20, ())

    with_world(scenario)


def test_progress_is_stored_only_for_synced_records(with_world):
    async def scenario(world):
        partition = await partition_with_batches(
            world, 1, config=TopicConfig(write_caching=True, flush_ms=3_600_000)
        )
        while not partition.log.has_cached_records:
            await committed(partition, partition.append(build_batch([(b"k", b"v")])).next_offset)
        member = world.member()
        await member.fetch_until_acquired()
        assert await member.acknowledge((0, 1, ACCEPT)) is ErrorCode.NONE
        assert not partition.log.has_cached_records

    with_world(scenario)


@pytest.mark.parametrize("bytes_max", [1, 300, 5_000])
def test_small_fetch_sizes_skip_no_records(with_world, bytes_max):
    """Offsets skipped between two reads would be mistaken for compacted records."""

    async def scenario(world):
        await partition_with_batches(world, *[3] * 200)
        member, acquired_ranges, all_ranges = world.member(), [], []
        while sum(last - first + 1 for first, last, _ in all_ranges) < 600:
            acquired_ranges = await member.fetch_until_acquired(
                *((first, last, ACCEPT) for first, last, _ in acquired_ranges), bytes_max=bytes_max
            )
            all_ranges += acquired_ranges
        assert [first for first, _, _ in all_ranges] == [0, *(last + 1 for _, last, _ in all_ranges[:-1])]

    with_world(scenario)


def test_records_are_delivered_from_tiered_storage(with_world):
    async def scenario(world):
        partition = await partition_with_batches(
            world, *[1] * 30, config=TopicConfig(segment_bytes=200, remote_read=True)
        )
        log = partition.log
        batches = [(header.base_offset, bytes(data)) for header, data in log.batches(0, 30)]
        log.set_archive(0, 18)
        log.drop_before(18)
        local_start = log.local_start_offset
        assert 10 < local_start <= 18

        class Archive:
            async def list_offset(self, *_arguments):
                return SimpleNamespace(offset=0)

            async def read(self, _partition, offset, _bytes_max, _isolation):
                upto = min(offset + 5, local_start)
                data = b"".join(data for at, data in batches if offset <= at < upto)
                archived = SimpleNamespace(bytes=len(data), read=lambda: data, next_offset=upto)
                return SimpleNamespace(batches=archived, aborted=())

        world.room.manager.archived = Archive()
        member, acquired_ranges, offsets = world.member(), [], []
        while len(offsets) < 30:
            acquired_ranges = await member.fetch_until_acquired(
                *((first, last, ACCEPT) for first, last, _ in acquired_ranges)
            )
            offsets += [offset for first, last, _ in acquired_ranges for offset in range(first, last + 1)]
        assert offsets == list(range(30))

    with_world(scenario)


def test_new_session_releases_the_records_of_the_old_one(with_world):
    async def scenario(world):
        await partition_with_batches(world, 10)
        member = world.member()
        assert await member.fetch_until_acquired() == [(0, 9, 1)]
        again = Member(world, member.name)
        assert await again.fetch_until_acquired() == [(0, 9, 2)], "its first session has ended"
        member.disconnect()
        assert await again.acknowledge((0, 9, ACCEPT)) is ErrorCode.NONE
        assert world.state.start == 10

    with_world(scenario)


def test_acknowledging_foreign_records_or_with_a_wrong_epoch_is_rejected(with_world):
    async def scenario(world):
        await partition_with_batches(world, 10, 10)
        first, second = world.member(), world.member()
        await first.fetch_until_acquired(records=10)
        await second.fetch_until_acquired(records=10)
        assert await second.acknowledge((0, 9, ACCEPT)) is ErrorCode.INVALID_RECORD_STATE
        assert await second.acknowledge((0, 1 << 62, ACCEPT)) is ErrorCode.INVALID_REQUEST
        second.epoch += 1
        assert await second.acknowledge((10, 19, ACCEPT)) is ErrorCode.INVALID_SHARE_SESSION_EPOCH
        assert (world.state.start, world.state.runs) == (0, ())

    with_world(scenario)


def test_partition_outside_the_session_can_be_acknowledged(with_world):
    """The member has removed the partition from its session, but still holds records of it."""

    async def scenario(world):
        await partition_with_batches(world, 10, 10)
        member, other = world.member(), world.member()
        await member.fetch_until_acquired(records=10)
        session = world.leader._sessions.get("g", member.name)
        session.topic_partitions.clear()
        response, acquired_ranges = await member.fetch((0, 9, ACCEPT), topic_partitions=())
        assert (response.topic_partitions[PARTITION].acknowledge_error, acquired_ranges) == (
            ErrorCode.NONE,
            [],
        )
        assert await other.fetch_until_acquired() == [(10, 19, 1)]

    with_world(scenario)


def test_new_leader_epoch_redelivers_acquired_records(with_world):
    async def scenario(world):
        partition = await partition_with_batches(world, 10)
        member = world.member()
        await member.fetch_until_acquired()
        await member.acknowledge((0, 4, RELEASE), (5, 6, ACCEPT))
        assert await member.fetch_until_acquired() == [(0, 4, 2)]
        partition.leader_epoch += 1
        again = world.member()
        assert await again.fetch_until_acquired() == [(0, 4, 2), (7, 9, 1)], (
            "tries count as far as they were stored"
        )
        assert await member.acknowledge((0, 4, ACCEPT)) is ErrorCode.INVALID_RECORD_STATE

    with_world(scenario)


@pytest.mark.integration
def test_compacted_log_tail_does_not_cause_a_busy_loop(with_world):
    """Compaction removed an aborted transaction and its marker, so the log ends with empty batches."""

    async def scenario(world):
        partition = await world.room.partition(COMPACTED)
        partition.append(build_batch([(b"k", b"v")]))
        producer = Producer(1)
        producer.send(partition, [(b"k", b"v")])
        producer.end(partition, commit=False)
        await committed(partition, 3)
        for _ in range(3):
            partition.log.roll()
            world.room.clock.advance(1)
            await world.room.storage.housekeep()
        assert [header.record_count for header, _ in partition.log.batches(1, 3)] == [0, 0]
        member = world.member()
        (acquired_ranges,) = await member.fetch_until_acquired()
        reads = count_reads(world)
        await member.fetch((*acquired_ranges[:2], ACCEPT), wait_ms=50)
        assert next(reads) < 5
        assert world.state.start == 3

    with_world(scenario)


def test_one_record_wakes_one_member(with_world):
    async def scenario(world):
        partition = await partition_with_batches(world, 1)
        members = [world.member() for _ in range(50)]
        await members[0].fetch_until_acquired()
        waiting = [asyncio.create_task(member.fetch(wait_ms=60_000)) for member in members]
        await asyncio.sleep(0.1)
        reads = count_reads(world)
        for _ in range(3):
            partition.append(build_batch([(b"k", b"v")]))
            _, waiting = await asyncio.wait(waiting, return_when=asyncio.FIRST_COMPLETED)
        assert next(reads) <= 6
        for member in members:
            member.disconnect()
        await asyncio.gather(*waiting)

    with_world(scenario)


def test_rejected_and_exhausted_records_go_to_the_dead_letter_queue(with_world):
    async def scenario(world):
        await partition_with_batches(world, 4)
        member = world.member()
        await member.fetch_until_acquired()
        assert await member.acknowledge((0, 0, ACCEPT), (1, 1, REJECT), (2, 3, RELEASE)) is ErrorCode.NONE
        assert world.dead_letters_written == [(1, 1, 1, True, "dlq.g", False)]
        assert await member.fetch_until_acquired(records=1) == [(2, 3, 2)]
        assert await member.acknowledge((2, 3, RELEASE)) is ErrorCode.NONE
        assert world.dead_letters_written[1:] == [(2, 3, 2, False, "dlq.g", False)]
        assert world.state.start == 4

    with_world(scenario, share_delivery_count_limit="2", errors_deadletterqueue_topic_name="dlq.g")


def test_topic_deletion_drops_the_share_partition(with_world):
    async def scenario(world):
        await partition_with_batches(world, 10)
        member = world.member()
        await member.fetch_until_acquired()
        await world.room.manager.delete("t", 0, 1)
        assert await member.acknowledge((0, 9, ACCEPT)) is ErrorCode.UNKNOWN_TOPIC_ID
        assert not world.leader._share_partitions

    with_world(scenario)


def test_error_in_one_partition_does_not_end_the_wait_for_the_others(with_world):
    async def scenario(world):
        await partition_with_batches(world, 2)
        unknown = TopicIdPartition(UUID(int=404), 0)
        # The first read finds only the error, because the share-partition's state is still loading.
        response, acquired = await world.member().fetch(wait_ms=30_000, topic_partitions=(unknown, PARTITION))
        assert acquired == [(0, 1, 1)]
        assert response.topic_partitions[unknown].error is ErrorCode.UNKNOWN_TOPIC_ID

    with_world(scenario)


@pytest.mark.parametrize(("is_authorized", "bytes_max"), [(False, 1 << 20), (True, 0)])
def test_fetch_does_not_spin_on_records_that_it_cannot_acquire(with_world, is_authorized, bytes_max):
    async def scenario(world):
        await partition_with_batches(world, 1, 1)
        member = world.member()
        await member.fetch_until_acquired(records=1)
        member.is_authorized = is_authorized
        reads = count_reads(world)
        _, acquired = await member.fetch(wait_ms=100, bytes_max=bytes_max)
        assert acquired == []
        assert next(reads) < 10

    with_world(scenario)


@pytest.mark.parametrize(("start", "conditions"), [(20, []), (30, ["share_records_skipped"])])
def test_only_a_trim_of_undelivered_records_is_reported(with_world, start, conditions):
    async def scenario(world):
        partition, member = await partition_with_batches(world, 10, 10, 10, 10), world.member()
        await partition.trim_prefix(10)  # before the group's start
        assert await member.fetch_until_acquired(records=10) == [(10, 19, 1)]
        assert await member.acknowledge((10, 19, ACCEPT)) is ErrorCode.NONE
        await partition.trim_prefix(start)
        assert await member.fetch_until_acquired(records=10) == [(start, start + 9, 1)]
        assert [each.kind.name for each in TABLE.active()] == conditions

    with_world(scenario)
