"""A simulation of one tiered partition: its log, a faulty bucket, the controller and its leaders."""

import asyncio
import random
from functools import partial
from uuid import UUID

from engine.model.ids import TopicPartition
from engine.model.topic_config import TopicConfig
from engine.objectstore.errors import ObjectMissing, StoreError
from engine.objectstore.names import ManifestName, RemoteTopic, SpilloverName
from engine.objectstore.store import ObjectInfo
from engine.storage.storage import Storage
from engine.tiered.manifest import PartitionManifest, TopicManifest, decode_segments
from engine.tiered.upload.archiver import Archiver
from engine.tiered.upload.merge import local_sizes
from engine.tiered.upload.plan import merge_start, next_merge
from engine.tiered.upload.state import ArchiverSettings, LeaderPartition, ManifestRecorder, RecordedManifest
from engine.wire.batch_header import parse_header, stamp
from engine.wire.records import build_batch, iter_records
from engine.wire.restored_batches import restored_batches
from tests.support.storage_config import small_wal_config
from tests.support.waiting import until

TOPIC = RemoteTopic(UUID(int=1), "t", UUID(int=2))
PARTITION = TOPIC.partition(0)
SEGMENT_BYTES = 400
SETTINGS = ArchiverSettings(
    segment_interval_s=30,
    manifest_interval_s=5,
    segment_timeout_s=60,
    manifest_timeout_s=60,
    housekeeping_s=20,
    merges=True,
    reuploads_compacted=True,
    size_target=1500,
    size_min=700,
    scrub_enabled=True,
)


async def open_storage(path, clock):
    """Open one broker's storage."""
    config = small_wal_config(compaction_in_process=False)
    return await Storage.open(path, config=config, clock=clock, loop=asyncio.get_running_loop())


class FaultyStore:
    """An in-memory bucket in which a failed write may still have been applied."""

    def __init__(self, rng, clock):
        self.objects = {}
        self.clock = clock
        self.written_ms = {}
        self.merged = 0
        self.rng = rng
        self.faults = 0.0

    async def _maybe_fail(self):
        await asyncio.sleep(0)
        if self.rng() < self.faults:
            raise StoreError("no answer")

    async def put(self, key, data, *, timeout_s):
        if self.rng() < 0.5:
            await self._maybe_fail()
        assert self.objects.get(key, data) == data, f"{key} is overwritten with other bytes"
        self.objects[key] = bytes(data)
        self.written_ms[key] = self.clock.wall_ms()
        await self._maybe_fail()

    async def create(self, key, data, *, timeout_s):
        await self._maybe_fail()
        is_new = key not in self.objects
        if is_new:
            self.objects[key] = bytes(data)
            self.written_ms[key] = self.clock.wall_ms()
        await self._maybe_fail()
        return is_new

    async def put_parts(self, key, parts, *, timeout_s):
        data = b"".join([part async for part in parts])
        await self.put(key, data, timeout_s=timeout_s)
        self.merged += len(data) > SEGMENT_BYTES

    async def get(self, key, *, timeout_s, start=0, end=None):
        await self._maybe_fail()
        if key not in self.objects:
            raise ObjectMissing(key)
        return self.objects[key][start:end]

    async def size(self, key, *, timeout_s):
        return len(await self.get(key, timeout_s=timeout_s))

    async def modified_ms(self, key, *, timeout_s):
        await self.get(key, timeout_s=timeout_s)
        return self.written_ms[key]

    async def delete(self, keys, *, timeout_s):
        for key in keys:
            await self._maybe_fail()
            self.objects.pop(key, None)

    async def list(self, folder, *, timeout_s):
        await self._maybe_fail()
        yield [
            ObjectInfo(key, len(data), self.written_ms[key])
            for key, data in self.objects.items()
            if key.startswith(folder)
        ]


class Simulation:
    """A simulation of the log, the bucket, the controller's record, and all current and stale leaders."""

    def __init__(
        self, storage, clock, seed, *, compacted=False, store=None, topic_id=TOPIC.revision, first_term=1
    ):
        self.random = random.Random(seed)
        self.clock = clock
        self.storage = storage
        self.settings = SETTINGS
        self.compacted = compacted
        self.config = TopicConfig(
            segment_bytes=SEGMENT_BYTES,
            retention_ms=None,
            remote_write=True,
            remote_read=True,
            cleanup_policy=frozenset({"compact" if compacted else "delete"}),
            min_cleanable_dirty_ratio=0.2,
            delete_retention_ms=0,
        )
        self.log = storage.create_log(1, TopicPartition("t", 0), self.config)
        self.store = store or FaultyStore(self.random.random, clock)
        self.topic_id = topic_id
        self.successor = None
        """The cluster that has taken the topic over."""
        self.known = None
        self.trimmed = 0
        self.written = {}
        self.leaders = []
        self.first_term = first_term
        self.seen = {}
        """Each leader's possibly stale view of the controller's record."""
        self.elect()

    @property
    def term(self):
        """The latest leader's term."""
        return self.first_term + len(self.leaders) - 1

    def elect(self):
        """Elect a new leader without notifying the earlier ones."""
        term = self.term + 1
        self.seen[term] = self.known
        self.leaders.append(
            Archiver(
                store=lambda: self.store,
                led=lambda: [self.led(term)],
                recorder=ManifestRecorder(lambda _log_id: self.seen[term], partial(self.record, term)),
                settings=lambda: self.settings,
                clock=self.clock,
            )
        )

    def led(self, term):
        topic = TopicManifest(topic=TOPIC, partitions=1, replication_factor=1, configs={})
        return LeaderPartition(
            partition=PARTITION,
            log=self.log,
            limits=self.storage.removal,
            term=term,
            stable_offset=self.log.durable_offset,
            aborted=lambda start, end: [(7, start, end - 1)] if start % 2 else [],
            topic=topic,
            topic_id=self.topic_id,
        )

    async def record(self, term, change):
        """Record a manifest as the controller would. The command or its response may be lost or delayed."""
        if self.random.random() < self.store.faults:
            if self.random.random() < 0.5:
                asyncio.get_running_loop().call_soon(self.decide, change)
            raise StoreError("the controller did not answer")
        await asyncio.sleep(0)
        self.decide(change)
        if self.random.random() >= self.store.faults:
            self.seen[term] = self.known
        elif self.random.random() < 0.5:
            self.seen[term] = None  # it is no longer the leader

    def decide(self, change):
        counts = "" if self.known is None else self.known.manifest
        if counts == change.replaces:
            start = 0 if self.known is None else self.known.start_offset
            self.known = change.known._replace(start_offset=max(start, change.known.start_offset))
            self.log.set_archive(self.known.start_offset, self.known.end_offset)

    async def write(self, count):
        for _ in range(count):
            offset = self.log.end_offset
            value = b"%d" % offset + bytes(self.random.randrange(60))
            key = None
            if self.compacted:
                key = b"%d" % self.random.randrange(12)
                value = None if self.random.random() < 0.3 else value
            batch = build_batch([(key, value)], base_offset=offset, timestamp_ms=self.clock.wall_ms())
            stamp(batch, 0, offset, self.term)
            self.log.append(batch, parse_header(batch))
            self.written[offset] = bytes(batch)
        await until(lambda: self.log.durable_offset == self.log.end_offset, "the log is synced")

    async def trim(self, offset, *, concurrent_jobs=0):
        """Simulate DeleteRecords: trim the leader's log, run its archiver, then update the controller."""
        await self.log.trim_prefix(offset)
        for _ in range(concurrent_jobs):
            await self.work(self.leaders[-1])
        if offset > self.trimmed:
            known = self.known or RecordedManifest("", 0, 0)
            self.decide(_Deleted(known.manifest, known._replace(start_offset=offset)))
            self.trimmed = offset

    def manifest(self):
        """Return the recorded manifest."""
        name = ManifestName.parse(self.known.manifest)
        return PartitionManifest.decode(self.store.objects[PARTITION.manifest_key(name)], name)

    async def work(self, archiver):
        archiver.schedule(self.store)
        tasks = [state.task for state in archiver._archives.values() if state.task is not None]
        if tasks:
            await asyncio.wait(tasks)

    async def write_and_work(self, count, turns):
        """Run `turns` rounds with a single, up-to-date leader."""
        await self.write(count)
        for _ in range(turns):
            self.clock.advance(70)
            self.seen[1] = self.known
            await self.work(self.leaders[0])

    def check_newest(self):
        """Assert that recovery from the bucket alone finds a manifest whose objects all exist."""
        owner = self.successor or self
        counts = None if owner.known is None else ManifestName.parse(owner.known.manifest)
        names = [ManifestName.parse(key.rpartition("/")[2]) for key in self.store.objects]
        for name in names:
            if name is not None and (counts is None or name.number > counts.number):
                manifest = PartitionManifest.decode(self.store.objects[PARTITION.manifest_key(name)], name)
                for segment in manifest.segments:
                    assert PARTITION.segment_key(segment.name) in self.store.objects, (name, segment.name)

    def check(self, *, has_leftovers=True):
        """Assert that every readable record is unchanged on disk or in the bucket."""
        self.check_newest()
        log, batches = self.log, {}
        assert log.start_offset >= self.trimmed
        if self.known is not None and self.known.manifest:
            manifest = self.manifest()
            assert manifest.end_offset == self.known.end_offset
            segments = [*manifest.segments]
            for entry in manifest.spillovers:
                segments += decode_segments(
                    self.store.objects[PARTITION.spillover_key(entry.name)], entry.name
                )
            if not has_leftovers:
                needed = {str(spillover.name) for spillover in (*segments, *manifest.spillovers)} | set(
                    manifest.replaced
                )
                listed_end = manifest.segments[0].base_offset if manifest.segments else manifest.end_offset
                for key in self.store.objects:
                    spillover = SpilloverName.parse(key.rpartition("/")[2])
                    if spillover is not None and spillover.last_offset >= listed_end:
                        continue  # a later manifest may reference it
                    unrecorded = ManifestName.parse(key.rpartition("/")[2])
                    if unrecorded and unrecorded.number > ManifestName.parse(self.known.manifest).number:
                        continue  # the controller may still record it
                    stem = key.rpartition("/")[2].removesuffix(".index").removesuffix(".tx")
                    assert stem in {*needed, self.known.manifest, "topic_manifest.json"}, key
            for segment in segments:
                if segment.next_offset <= manifest.start_offset:
                    continue
                data = self.store.objects[PARTITION.segment_key(segment.name)]
                assert PARTITION.index_key(segment.name) in self.store.objects
                assert (PARTITION.aborted_key(segment.name) in self.store.objects) == bool(
                    segment.aborted_bytes
                )
                while data:
                    header = parse_header(data)
                    batches[header.base_offset] = data[: header.total_bytes]
                    data = data[header.total_bytes :]
        if self.compacted:
            self.check_latest(batches, 0 if self.known is None else self.known.end_offset)
            batches = {}
        for header, batch in log.batches(log.local_start_offset, log.end_offset):
            batches[header.base_offset] = bytes(batch)
        if self.compacted:
            self.check_latest(batches, log.end_offset)
            return
        for offset in range(log.start_offset, log.end_offset):
            assert batches[offset] == self.written[offset], offset

    def check_latest(self, batches, end):
        """Assert that the data has every key's latest value and no deleted key, even if another cluster recovers it."""
        copies = b"".join(restored_batches(b"".join(batches[offset] for offset in sorted(batches)), 0, end))
        assert latest([copies]) == latest(self.written[offset] for offset in range(end))

    async def check_merged(self):
        """Assert that no adjacent segments remain that could be merged."""
        if self.known is not None:
            manifest = self.manifest()
            actual = next_merge(
                manifest.segments,
                await local_sizes(self.log, manifest.segments),
                reuploads_compacted=True,
                start=merge_start(manifest, self.log.local_start_offset, self.term),
                size_min=SETTINGS.size_min,
                size_max=SETTINGS.size_target,
            )
            assert actual is None


def latest(batches):
    """Return the latest value of each key."""
    actual = {}
    for data in batches:
        at = 0
        while at < len(data):
            header = parse_header(data, at)
            for record in iter_records(memoryview(data)[at : at + header.total_bytes]):
                actual[record.key] = record.value
            at += header.total_bytes
    return {key: value for key, value in actual.items() if value is not None}


async def retry_until_success(operation):
    """Retry an operation until the store lets it succeed, and return its result."""
    while True:
        try:
            return await operation()
        except StoreError:
            await asyncio.sleep(0)


class _Deleted:
    """The change made by DeleteRecords: the same manifest with a higher start offset."""

    def __init__(self, replaces, known):
        self.replaces, self.known = replaces, known
