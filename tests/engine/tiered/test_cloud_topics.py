"""Cloud topic placeholders resolve to their batches until segments replace them, despite failovers and store
failures.
"""

import asyncio
import random
from contextlib import suppress
from dataclasses import replace

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from engine.base.clock import ManualClock
from engine.model.topic_config import TopicConfig
from engine.objectstore.errors import StoreError
from engine.objectstore.names import ManifestName
from engine.storage.errors import CorruptFile
from engine.tiered.cloud_topics.cleaning import GarbageCollector
from engine.tiered.cloud_topics.objects import NO_OBJECT, id_of, object_id
from engine.tiered.cloud_topics.placeholder import placeholder, reference, restored
from engine.tiered.cloud_topics.uploader import Uploader, UploadSettings
from engine.tiered.manifest import PartitionManifest
from engine.tiered.upload.cloud_segment import upload_shared
from engine.wire.batch_header import crc_matches, parse_header, stamp, stamp_append_time
from engine.wire.errors import DecodeError
from engine.wire.records import build_batch, check_body, first_record_at_timestamp
from tests.engine.tiered.simulation import PARTITION, FaultyStore, Simulation, open_storage
from tests.support.properties import examples
from tests.support.seeds import seeds
from tests.support.waiting import until

FOLDER = "L/shared/"
HEADER_FIELDS = (
    "last_offset_delta",
    "base_timestamp",
    "max_timestamp",
    "producer_id",
    "producer_epoch",
    "base_sequence",
    "record_count",
    "is_transactional",
)


@given(
    values=st.lists(st.binary(max_size=50), min_size=1, max_size=5),
    codec=st.integers(0, 4),
    producer=st.tuples(st.integers(0, 2**62), st.integers(0, 9), st.integers(0, 2**31 - 1)),
    transactional=st.booleans(),
    offset=st.integers(0, 2**40),
    position=st.integers(0, 2**32 - 1),
    append_time=st.none() | st.integers(0, 2**40),
)
@settings(max_examples=examples(100))
def test_placeholder_keeps_the_batch_header_and_restores_the_batch(
    values, codec, producer, transactional, offset, position, append_time
):
    producer_id, epoch, sequence = producer
    batch = build_batch(
        [(b"k", value) for value in values],
        codec=codec,
        timestamp_ms=1000,
        producer_id=producer_id,
        producer_epoch=epoch,
        base_sequence=sequence,
        attributes=0x10 if transactional else 0,
    )
    stub = placeholder(batch, b"i" * 16, 77, position)
    ordinary = bytearray(batch)
    for variant in (stub, ordinary):
        if append_time is not None:
            stamp_append_time(variant, 0, append_time)
        stamp(variant, 0, offset, 5)
    header = parse_header(stub)
    assert crc_matches(stub, 0, header)
    assert header.total_bytes == len(stub)
    expected = parse_header(ordinary)
    assert [getattr(header, name) for name in HEADER_FIELDS] == [
        getattr(expected, name) for name in HEADER_FIELDS
    ]
    actual = reference(stub, header)
    assert actual[:4] == (b"i" * 16, 77, position, len(batch))
    assert restored(bytearray(batch), actual, header) == ordinary
    assert reference(ordinary, expected) is None
    # A client cannot produce a placeholder, and parsing one yields no records.
    with pytest.raises(DecodeError):
        first_record_at_timestamp(stub, 0, 0)
    with pytest.raises(Exception, match="record"):
        check_body(stub, 61, header.record_count, 0, None)
    with pytest.raises(CorruptFile):
        restored(bytearray(batch[:-1]) + b"\0\1", actual, header)


class CloudSimulation(Simulation):
    """The archiver simulation, with a log that holds only placeholders."""

    def __init__(self, storage, clock, seed):
        super().__init__(storage, clock, seed)
        self.log.set_config(
            TopicConfig(
                segment_bytes=400, retention_ms=None, remote_write=True, remote_read=True, in_cloud=True
            )
        )
        self.cleaning = GarbageCollector(
            folder=lambda: FOLDER, oldest=self.oldest, age_s=lambda: 100, clock=clock
        )

    def elect(self):
        super().elect()
        self.leaders[-1].context.upload = upload_shared

    def led(self, term):
        return replace(super().led(term), shared_folder=FOLDER)

    async def write(self, count):
        """Upload batches of this and other partitions in one shared object."""
        batches = []
        for _ in range(count):
            value = bytes(self.random.randrange(200))
            batches.append(build_batch([(None, value)] * 2, timestamp_ms=self.clock.wall_ms()))
        data = b"other" + b"".join(batches)
        identity = object_id(self.clock.wall_ms(), self.random.randbytes(8))
        key = FOLDER + identity.hex()
        self.store.objects[key], self.store.written_ms[key] = data, self.clock.wall_ms()
        if self.random.random() < 0.2:
            return  # the broker was killed before it appended them
        position = 5
        for batch in batches:
            stub = placeholder(batch, identity, len(data), position)
            position += len(batch)
            offset = self.log.end_offset
            for variant in (stub, batch):
                stamp(variant, 0, offset, len(self.leaders))
            self.log.append(stub, parse_header(stub))
            self.written[offset] = bytes(batch)
        await until(lambda: self.log.durable_offset == self.log.end_offset, "the log is synced")

    async def oldest(self):
        """Return the oldest needed object as the leader would, or sometimes simulate no response."""
        if self.random.random() < self.store.faults:
            return None
        if self.log.active.size:
            self.log.roll()
        return min((actual.object_id for _, actual in self.placeholders()), default=NO_OBJECT)

    def placeholders(self):
        log = self.log
        for header, batch in log.batches(log.local_start_offset, log.end_offset):
            yield header, reference(batch, header)

    async def clean(self):
        if self.cleaning.is_due:
            with suppress(StoreError):
                await self.cleaning.clean(self.store)

    def check(self):
        """Assert that every readable record is in a segment or at its placeholder's location."""
        batches = {}
        if self.known is not None:
            name = ManifestName.parse(self.known.manifest)
            manifest = PartitionManifest.decode(self.store.objects[PARTITION.manifest_key(name)], name)
            for segment in manifest.segments:
                data = self.store.objects[PARTITION.segment_key(segment.name)]
                assert len(data) == segment.size_bytes
                while data:
                    header = parse_header(data)
                    batches[header.base_offset] = data[: header.total_bytes]
                    data = data[header.total_bytes :]
        for header, actual in self.placeholders():
            data = self.store.objects[FOLDER + actual.object_id.hex()]
            batch = bytearray(data[actual.position : actual.position + actual.size])
            batches[header.base_offset] = bytes(restored(batch, actual, header))
        for offset in range(self.log.start_offset, self.log.end_offset, 2):
            assert batches[offset] == self.written[offset], offset


async def scenario(path, seed):
    clock = ManualClock()
    storage = await open_storage(path, clock)
    simulation = CloudSimulation(storage, clock, seed)
    draw = simulation.random
    simulation.store.faults = draw.choice([0.0, 0.05, 0.3])
    for _ in range(40):
        action = draw.randrange(8)
        if action <= 2:
            await simulation.write(draw.randrange(1, 6))
        elif action == 3 and draw.random() < 0.4:
            simulation.elect()
        elif action == 4:
            await storage.housekeep()
        elif action == 5:
            await simulation.clean()
        else:
            clock.advance(draw.choice([1, 10, 70]))
            simulation.seen.update(
                {term: simulation.known for term in simulation.seen if draw.random() < 0.5}
            )
            await asyncio.gather(
                *(simulation.work(leader) for leader in simulation.leaders[-draw.randrange(1, 3) :])
            )
        simulation.check()
    simulation.store.faults = 0.0
    for _ in range(8):
        clock.advance(110)
        simulation.seen[len(simulation.leaders)] = simulation.known
        await simulation.work(simulation.leaders[-1])
        await storage.housekeep()
        await simulation.clean()
        simulation.check()
    assert simulation.log.end_offset == (0 if simulation.known is None else simulation.known.end_offset)
    assert not [key for key in simulation.store.objects if key.startswith(FOLDER)], (
        "unreferenced shared objects are deleted"
    )
    await storage.close()


@pytest.mark.parametrize("seed", seeds(6, 200))
def test_shared_objects_are_kept_while_referenced(tmp_path, seed):
    asyncio.run(scenario(tmp_path, seed))


def test_backlog_of_several_segments_does_not_wait_for_the_next_interval(tmp_path, monkeypatch):
    monkeypatch.setattr("engine.tiered.upload.cloud_segment.SEGMENT_BYTES", 1000)
    clock, urgent = ManualClock(), []

    async def slowly(store, partition, what, timeout_s):
        urgent.append(what.is_urgent)
        clock.advance(25)
        return await upload_shared(store, partition, what, timeout_s)

    async def run():
        storage = await open_storage(tmp_path, clock)
        simulation = CloudSimulation(storage, clock, 1)
        simulation.log.set_config(replace(simulation.log.config, segment_bytes=1 << 20))
        (archiver,) = simulation.leaders
        archiver.context.upload = slowly
        await simulation.work(archiver)
        await simulation.write(40)
        clock.advance(60)
        for _ in range(20):
            await simulation.work(archiver)
        assert archiver._archives[1].manifest.end_offset == simulation.log.end_offset
        assert urgent[:6] == [False] * 4 + [True] * 2
        await storage.close()

    asyncio.run(run())


def test_batches_are_uploaded_together_with_bounded_memory(monkeypatch):
    monkeypatch.setattr("engine.tiered.cloud_topics.uploader.HELD_BYTES_MAX", 1000)
    rng = random.Random(1)

    async def run():
        clock = ManualClock()
        store = FaultyStore(rng.random, clock)
        settings = UploadSettings(
            interval_s=0.01, size_threshold=10_000, partition_threshold=3, append_timeout_s=60
        )
        uploader = Uploader(
            store=lambda: store, folder=lambda: FOLDER, settings=lambda: settings, clock=clock
        )
        assert uploader.oldest == NO_OBJECT
        batches = [build_batch([(None, b"%d" % number * 50)]) for number in range(3)]
        tasks = [
            asyncio.ensure_future(uploader.upload(log_id, batch, 30))
            for log_id, batch in zip((2, 1, 2), batches, strict=True)
        ]
        await asyncio.sleep(0)
        with pytest.raises(StoreError, match="too many records"):
            await uploader.upload(3, bytes(900), 30)
        actual = [reference(stub, parse_header(stub)) for stub, _ in await asyncio.gather(*tasks)]
        (key,) = store.objects
        assert {ref.object_id for ref in actual} == {id_of(key)} == {uploader.oldest}
        assert store.objects[key] == bytes(batches[1] + batches[0] + batches[2])
        assert (uploader.held_bytes, len(store.objects)) == (0, 1)
        settings = replace(settings, append_timeout_s=2)
        clock.advance(10)
        assert uploader.oldest == id_of(key), "a settings change does not shorten the append deadline"
        settings = replace(settings, append_timeout_s=60)

        store.faults = 1.0
        with pytest.raises(StoreError, match="upload to object storage timed out"):
            await uploader.upload(1, batches[0], 0.1)
        await until(lambda: not uploader.held_bytes, "the upload is abandoned")
        clock.advance(61)
        assert uploader.oldest == NO_OBJECT
        waiting = asyncio.ensure_future(uploader.upload(1, batches[0], 30))
        await asyncio.sleep(0)
        await uploader.close()
        with pytest.raises(StoreError, match="cancelled"):
            await waiting

    asyncio.run(run())
