"""The recorded manifest stays complete despite stale leaders, store failures and lost responses.

One log represents all replicas, since committed records are identical on each.
"""

import asyncio
from dataclasses import replace
from uuid import UUID

import pytest

from engine.base.clock import ManualClock
from engine.base.conditions import TABLE
from engine.model.ids import TopicPartition
from engine.model.topic_config import TopicConfig
from engine.objectstore.names import MANIFEST_NUMBERS_PER_OWNER
from engine.tiered.find_topic import newest_manifest
from engine.tiered.owners import EPOCHS_PER_OWNER, Owner, return_ownership, take_over
from engine.tiered.upload.archiver import Archiver
from engine.tiered.upload.state import ManifestRecorder, RecordedManifest
from engine.wire.batch_header import parse_header, stamp
from engine.wire.records import build_batch
from tests.engine.tiered.simulation import (
    PARTITION,
    SEGMENT_BYTES,
    SETTINGS,
    TOPIC,
    FaultyStore,
    Simulation,
    _Deleted,
    open_storage,
    retry_until_success,
)
from tests.support.properties import examples
from tests.support.waiting import until


async def scenario(path, seed, steps=60, *, compacted=False):
    clock = ManualClock()
    storage = await open_storage(path, clock)
    simulation = Simulation(storage, clock, seed, compacted=compacted)
    draw = simulation.random
    simulation.store.faults = draw.choice([0.0, 0.05, 0.3])
    for _ in range(steps):
        action = draw.randrange(8)
        if action <= 1:
            await simulation.write(draw.randrange(1, 12))
        elif action == 2 and draw.random() < 0.4:
            simulation.elect()
        elif compacted and action in {3, 4}:
            await storage.housekeep()
        elif action == 3:
            keep = draw.choice([None, 300, 1500])
            simulation.log.set_config(
                TopicConfig(
                    segment_bytes=SEGMENT_BYTES,
                    retention_ms=None,
                    retention_bytes=None if keep is None else 4 * keep,
                    remote_write=True,
                    remote_read=True,
                    local_target_bytes=keep,
                )
            )
            await storage.housekeep()
        elif action == 4 and draw.random() < 0.3:
            offset = draw.randrange(simulation.log.start_offset, simulation.log.end_offset + 1)
            await simulation.trim(offset, concurrent_jobs=draw.randrange(3))
        else:
            clock.advance(draw.choice([1, 10, 70]))
            simulation.seen.update(
                {term: simulation.known for term in simulation.seen if draw.random() < 0.5}
            )
            await asyncio.gather(
                *(simulation.work(leader) for leader in simulation.leaders[-draw.randrange(1, 3) :])
            )
        simulation.check()
    # The faults end: the last leader brings the bucket up to date.
    simulation.store.faults = 0.0
    for _ in range(8):
        clock.advance(70)
        simulation.seen[simulation.term] = simulation.known
        await simulation.work(simulation.leaders[-1])
        simulation.check()
    assert simulation.log.end_offset == (0 if simulation.known is None else simulation.known.end_offset)
    assert simulation.known is None or simulation.manifest().start_offset == simulation.known.start_offset
    simulation.check(has_leftovers=False)
    await simulation.check_merged()
    await storage.close()
    return simulation


async def recover_elsewhere(simulation, storage, topic_id):
    """Simulate another cluster recovering the topic, as `engine.tiered.recovery.remote_topics` does."""
    owner = Owner(UUID(int=9), topic_id, "t")
    epochs = await retry_until_success(lambda: take_over(simulation.store, TOPIC, owner))
    actual = await retry_until_success(lambda: newest_manifest(simulation.store, PARTITION))
    term = epochs if actual is None else max(actual[0].term, *dict(actual[1].epochs), 0) + epochs
    other = Simulation(
        storage,
        simulation.clock,
        simulation.random.random(),
        compacted=simulation.compacted,
        store=simulation.store,
        topic_id=topic_id,
        first_term=term + 1,
    )
    if actual is not None:
        name, manifest = actual
        other.written = {offset: simulation.written[offset] for offset in range(manifest.end_offset)}
        if manifest.end_offset:
            await other.log.restart_at(manifest.end_offset)
        other.log.set_archive(manifest.start_offset, manifest.end_offset)
        other.known = RecordedManifest(str(name), manifest.start_offset, manifest.end_offset)
        other.seen = {term + 1: other.known}
    return other


async def two_clusters(path, seed):
    """Keep the first cluster running after a takeover, and finally return the topic to it."""
    clock = ManualClock()
    storages = [await open_storage(path / name, clock) for name in ("old", "new")]
    old = Simulation(storages[0], clock, seed)
    draw, store = old.random, old.store
    store.faults = draw.choice([0.0, 0.05, 0.3])
    simulations = [old]
    taken_at = draw.randrange(40)

    async def step(simulation, storage):
        action = draw.randrange(8)
        if action <= 1:
            await simulation.write(draw.randrange(1, 12))
        elif action == 2 and draw.random() < 0.4:
            simulation.elect()
        elif action == 3:
            keep = draw.choice([None, 300, 1500])
            simulation.log.set_config(replace(simulation.config, local_target_bytes=keep))
            await storage.housekeep()
        else:
            clock.advance(draw.choice([1, 10, 70]))
            simulation.seen.update(
                {term: simulation.known for term in simulation.seen if draw.random() < 0.5}
            )
            await asyncio.gather(
                *(simulation.work(leader) for leader in simulation.leaders[-draw.randrange(1, 3) :])
            )

    async def take_meanwhile():
        for _ in range(draw.randrange(60)):
            await asyncio.sleep(0)
        return await recover_elsewhere(old, storages[1], UUID(int=7))

    async def try_to_take():
        """Simulate a recovery that is ultimately rejected."""
        other = Owner(UUID(int=8), UUID(int=8), "t")
        await retry_until_success(lambda: take_over(store, TOPIC, other))
        await retry_until_success(lambda: return_ownership(store, TOPIC, other))

    for number in range(60):
        if number == taken_at // 2:
            await asyncio.gather(try_to_take(), old.work(old.leaders[-1]))
        if number == taken_at:
            await old.write(10)
            clock.advance(70)
            new, *_ = await asyncio.gather(take_meanwhile(), *map(old.work, old.leaders[-2:]))
            simulations.append(new)
            old.successor = new
            began = new.log.end_offset
        at = draw.randrange(len(simulations))
        await step(simulations[at], storages[at])
        for simulation in simulations:
            simulation.check()
        if old.successor and old.known:
            assert old.known.end_offset <= began, (
                "the old cluster relies on objects that the new one does not know"
            )

    async def finish(simulation):
        for _ in range(8):
            clock.advance(70)
            simulation.seen[simulation.term] = simulation.known
            await simulation.work(simulation.leaders[-1])
            for each in simulations:
                each.check()

    store.faults = 0.0
    await old.write(5)
    before = old.known
    await finish(old)
    assert old.known == before, "the old cluster keeps uploading"
    assert set(old.leaders[-1].current_errors()) == set(old.leaders[-1].taken_over()) == {1}
    await new.write(5)
    await finish(new)
    assert new.known.end_offset == new.log.end_offset
    name, manifest = await newest_manifest(store, PARTITION)
    assert str(name) == new.known.manifest
    assert manifest.end_offset == new.log.end_offset

    await return_ownership(store, TOPIC, Owner(UUID(int=9), new.topic_id, "t"))
    await new.write(5)
    await finish(new)
    assert new.known.end_offset < new.log.end_offset
    simulations.remove(new)
    old.successor = None
    await finish(old)
    assert old.known.end_offset == old.log.end_offset
    assert str((await newest_manifest(store, PARTITION))[0]) == old.known.manifest
    for storage in storages:
        await storage.close()


def test_topic_stays_complete_in_both_clusters_after_a_takeover(tmp_path, monkeypatch):
    monkeypatch.setattr("engine.tiered.upload.archiver.FIRST_SCRUB_S", 5.0)
    monkeypatch.setattr("engine.tiered.upload.archiver.SCRUB_EVERY_S", 60.0)
    monkeypatch.setattr("engine.tiered.upload.scrub.ORPHAN_AGE_MS", 200_000)
    for seed in range(max(examples(5), 1)):
        asyncio.run(two_clusters(tmp_path / str(seed), seed))


async def test_scrub_reports_objects_that_disappeared_from_the_bucket(tmp_path, monkeypatch):
    monkeypatch.setattr("engine.tiered.upload.archiver.FIRST_SCRUB_S", 0.0)
    monkeypatch.setattr("engine.tiered.upload.archiver.SCRUB_EVERY_S", 0.0)
    clock = ManualClock()
    storage = await open_storage(tmp_path, clock)
    simulation = Simulation(storage, clock, 1)
    await simulation.write_and_work(30, 4)
    assert not TABLE.active()
    _, manifest = await newest_manifest(simulation.store, PARTITION)
    for segment in manifest.segments:
        del simulation.store.objects[PARTITION.segment_key(segment.name)]
    await simulation.write_and_work(1, 2)
    assert [each.kind.name for each in TABLE.active()] == ["tiered_objects_missing"]
    await storage.close()


async def test_compacted_topic_is_uploaded_again_after_its_ownership_is_returned(tmp_path):
    """The other cluster may have replaced any of its objects."""

    clock = ManualClock()
    storage = await open_storage(tmp_path, clock)
    simulation = Simulation(storage, clock, 1, compacted=True)

    await simulation.write_and_work(30, 4)
    other = Owner(UUID(int=9), UUID(int=7), "t")
    number = (
        await take_over(simulation.store, TOPIC, other) // EPOCHS_PER_OWNER * MANIFEST_NUMBERS_PER_OWNER + 1
    )
    _, manifest = await newest_manifest(simulation.store, PARTITION)
    name, data = manifest.encode(term=1001, number=number)
    await simulation.store.put(PARTITION.manifest_key(name), data, timeout_s=60)
    for segment in manifest.segments:
        del simulation.store.objects[PARTITION.segment_key(segment.name)]
    await return_ownership(simulation.store, TOPIC, other)
    await simulation.write_and_work(30, 4)
    simulation.check()
    assert simulation.known.end_offset == 60
    await storage.close()


@pytest.mark.parametrize("spilled", [0, 1, 2, 3])
@pytest.mark.parametrize("local_start", [1, 20, 30])
async def test_returned_compacted_topic_keeps_the_records_that_left_its_disk(tmp_path, spilled, local_start):
    clock = ManualClock()
    storage = await open_storage(tmp_path, clock)
    simulation = Simulation(storage, clock, 1)
    await simulation.write_and_work(60, 6)
    await simulation.log.drop_prefix(local_start)
    simulation.log.set_config(replace(simulation.config, cleanup_policy=frozenset({"compact"})))

    store, other, manifest = simulation.store, Owner(UUID(int=9), UUID(int=7), "t"), simulation.manifest()
    number = await take_over(store, TOPIC, other) // EPOCHS_PER_OWNER * MANIFEST_NUMBERS_PER_OWNER + 1
    if spilled:
        manifest, name, data = manifest.spill(spilled)
        await store.put(PARTITION.spillover_key(name), data, timeout_s=60)
    name, data = manifest.encode(term=1001, number=number)
    await store.put(PARTITION.manifest_key(name), data, timeout_s=60)
    await return_ownership(store, TOPIC, other)
    await simulation.write_and_work(10, 8)
    simulation.check()
    assert (simulation.log.start_offset, simulation.known.end_offset) == (0, 70)
    await storage.close()


@pytest.mark.parametrize("when", ["before", "after"])
async def test_manifest_is_not_recorded_if_a_takeover_occurs_during_its_upload(tmp_path, when):
    clock = ManualClock()
    storages = [await open_storage(tmp_path / name, clock) for name in "ab"]
    old = Simulation(storages[0], clock, 1)
    put, taken = old.store.put, []

    async def interrupted(key, data, *, timeout_s):
        is_chosen = "/manifest.json." in key and old.log.end_offset == 40 and not taken
        if is_chosen and when == "before":
            taken.append(await recover_elsewhere(old, storages[1], UUID(int=7)))
        await put(key, data, timeout_s=timeout_s)
        if is_chosen and when == "after":
            taken.append(await recover_elsewhere(old, storages[1], UUID(int=7)))

    old.store.put = interrupted
    for _ in range(2):
        await old.write(20)
        before = old.known
        for _ in range(3):
            clock.advance(70)
            await old.work(old.leaders[0])
            old.seen[1] = old.known
    assert old.known == before, "retention may remove what the other cluster does not have"
    assert old.leaders[0].taken_over()
    assert (taken[0].log.end_offset == before.end_offset) == (when == "before")
    old.successor = taken[0]
    for simulation in (old, taken[0]):
        simulation.check()
    for storage in storages:
        await storage.close()


@pytest.mark.parametrize("part", range(3))
def test_no_record_is_lost_under_random_faults(tmp_path, part, monkeypatch):
    """The last part has a compacted log."""
    monkeypatch.setattr("engine.tiered.upload.commit.SEGMENTS_MAX", 6)
    monkeypatch.setattr("engine.tiered.upload.archiver.FIRST_SCRUB_S", 5.0)
    monkeypatch.setattr("engine.tiered.upload.archiver.SCRUB_EVERY_S", 60.0)
    monkeypatch.setattr("engine.tiered.upload.scrub.ORPHAN_AGE_MS", 200_000)
    monkeypatch.setattr("engine.tiered.upload.commit.MERGE_COMMIT_TIMEOUT_S", 100.0)
    merged = 0
    for seed in range(part * 1000, part * 1000 + max(examples(3), 1)):
        simulation = asyncio.run(scenario(tmp_path / str(seed), seed, compacted=part == 2))
        merged += simulation.store.merged
    assert merged


@pytest.mark.parametrize("offset", [7, 30, 40])
@pytest.mark.parametrize(
    "when", ["before the first upload", "during the first job", "during an upload", "after an upload"]
)
async def test_trim_is_written_to_the_manifest_without_waiting_for_the_interval(tmp_path, when, offset):
    """The bucket holds the first 20 of 40 records."""

    clock = ManualClock()
    storage = await open_storage(tmp_path, clock)
    simulation = Simulation(storage, clock, 1)
    simulation.settings = replace(SETTINGS, manifest_interval_s=10_000, housekeeping_s=10_000)
    if "first" in when:
        await simulation.write(20)
    else:
        await simulation.write_and_work(20, 2)
    await simulation.write(20)
    put = simulation.store.put

    async def trim_and_put(key, data, *, timeout_s):
        await simulation.trim(offset)
        simulation.seen[1] = simulation.known
        await put(key, data, timeout_s=timeout_s)

    if when == "during an upload":
        simulation.store.put = trim_and_put
    else:
        await simulation.trim(offset, concurrent_jobs=int(when == "during the first job"))
    await simulation.write_and_work(0, 1)
    assert simulation.manifest().start_offset == simulation.log.start_offset == offset
    simulation.settings = SETTINGS
    await simulation.write_and_work(5, 4)
    simulation.check()
    assert (simulation.manifest().start_offset, simulation.manifest().end_offset) == (offset, 45)
    assert simulation.leaders[0].errors == 0
    await storage.close()


@pytest.mark.parametrize(("topic", "uploaded"), [("_schemas", 1), ("t", 0)])
async def test_schemas_do_not_wait_for_the_upload_interval(tmp_path, topic, uploaded):
    clock = ManualClock()
    storage = await open_storage(tmp_path, clock)
    simulation = Simulation(storage, clock, 1)
    simulation.log = storage.create_log(2, TopicPartition(topic, 0), simulation.config)
    simulation.settings = replace(SETTINGS, segment_interval_s=None)
    await simulation.write_and_work(1, 2)
    assert (0 if simulation.known is None else simulation.known.end_offset) == uploaded
    await storage.close()


async def test_uploaded_records_that_diverge_from_the_log_are_not_used(tmp_path):
    """After an unsafe recovery, the log continues without its latest records, some of which are in the bucket."""

    clock = ManualClock()
    storage = await open_storage(tmp_path, clock)
    simulation = Simulation(storage, clock, 1)
    simulation.settings = replace(SETTINGS, merges=False)
    await simulation.write(30)
    clock.advance(70)
    for _ in range(3):
        clock.advance(70)
        await simulation.work(simulation.leaders[0])
    assert simulation.known.end_offset == 30
    before = set(simulation.store.objects)

    simulation.known = None  # the controller discards the record that it can no longer trust
    simulation.log.set_archive(0, 0)
    await simulation.log.truncate(17)
    simulation.elect()
    await simulation.write(20)
    for _ in range(3):
        clock.advance(70)
        simulation.seen[2] = simulation.known
        await simulation.work(simulation.leaders[1])
        simulation.check()
    assert simulation.known.start_offset == 0
    assert simulation.known.end_offset == 37
    assert [each.kind.name for each in TABLE.active()] == ["archive_ahead"]
    assert before <= set(simulation.store.objects), "older manifests are kept while the commit is unconfirmed"
    await storage.close()


async def test_archive_that_ends_in_the_history_of_the_log_has_not_diverged(tmp_path):
    """A log that lost uploaded records while compacted appended them again, in a later epoch."""

    clock = ManualClock()
    storage = await open_storage(tmp_path, clock)
    simulation = Simulation(storage, clock, 1)
    simulation.settings = replace(SETTINGS, merges=False)
    await simulation.write_and_work(30, 3)
    await simulation.log.truncate(17)
    simulation.first_term += 1
    await simulation.write(13 + 20)
    simulation.first_term -= 1
    await simulation.write_and_work(0, 3)
    before = simulation.manifest()
    assert (before.end_offset, before.epochs) == (50, ((1, 0), (2, 30)))

    simulation.elect()
    await simulation.write(5)
    for _ in range(3):
        clock.advance(70)
        simulation.seen[2] = simulation.known
        await simulation.work(simulation.leaders[1])
    assert simulation.manifest().segments[: len(before.segments)] == before.segments
    assert simulation.known.end_offset == 55
    assert not TABLE.active()
    await storage.close()


@pytest.mark.parametrize("leads", [True, False])
async def test_manifest_is_kept_while_its_commit_is_unconfirmed(tmp_path, leads):
    """The change was forwarded by another broker, or the leadership moved while it was being recorded."""

    clock = ManualClock()
    storage = await open_storage(tmp_path, clock)
    simulation = Simulation(storage, clock, 1)
    for _ in range(2):
        await simulation.write(20)
        clock.advance(70)
        await simulation.work(simulation.leaders[0])
        clock.advance(70)
        await simulation.work(simulation.leaders[0])
    before = simulation.known

    async def record(_term, change):
        simulation.decide(change)
        simulation.seen[1] = before if leads else None

    simulation.record = record
    simulation.leaders.clear()
    simulation.elect()
    await simulation.write(20)
    for _ in range(2):
        clock.advance(70)
        await simulation.work(simulation.leaders[0])
    assert simulation.known != before
    simulation.check()
    await storage.close()


async def test_archive_reset_uploads_the_local_log_again(tmp_path):
    """After an operator resets the archive, a leftover manifest is ignored."""

    clock = ManualClock()
    storage = await open_storage(tmp_path, clock)
    simulation = Simulation(storage, clock, 1)

    await simulation.write_and_work(20, 3)
    left = {key: data for key, data in simulation.store.objects.items() if "manifest.json" in key}
    await simulation.write_and_work(20, 3)
    simulation.log.set_config(replace(simulation.config, local_target_bytes=600))
    await storage.housekeep()
    assert simulation.log.local_start_offset > 0
    simulation.store.objects = left
    await simulation.write_and_work(20, 3)
    assert simulation.known.end_offset == 40
    simulation.decide(_Deleted(simulation.known.manifest, RecordedManifest("", 0, 0)))
    start = simulation.log.start_offset
    assert start == simulation.log.local_start_offset
    await simulation.write_and_work(20, 3)
    simulation.check()
    assert (simulation.known.start_offset, simulation.known.end_offset) == (start, 80)
    await storage.close()


@pytest.mark.parametrize("cause", ["changed", "emptied"])
async def test_no_manifest_is_written_to_a_bucket_that_lacks_the_recorded_one(tmp_path, cause):
    """Either cloud_storage_bucket was changed and changed back, or a directory bucket was temporarily unmounted."""

    clock = ManualClock()
    storage = await open_storage(tmp_path, clock)
    simulation = Simulation(storage, clock, 1)

    await simulation.write_and_work(20, 3)
    first, before = simulation.store, simulation.known
    if cause == "changed":
        simulation.store = FaultyStore(simulation.random.random, clock)
    else:
        saved_objects, first.objects = first.objects, {}
    await simulation.write_and_work(20, 3)
    assert simulation.known == before
    assert not any("manifest.json" in key for key in simulation.store.objects if "/meta/kafka/t/0_" in key)
    simulation.store = first
    if cause == "emptied":
        first.objects = saved_objects
    await simulation.write_and_work(20, 3)
    simulation.check()
    assert simulation.known.end_offset == 60
    await storage.close()


async def test_deleted_key_does_not_reappear_when_replicas_compacted_differently(tmp_path):
    """Before uploads began, one replica had compacted away a deleted key and its tombstone, while the leader
    had both.
    """

    clock = ManualClock()
    storages = [await open_storage(tmp_path / name, clock) for name in "ab"]
    simulations = [Simulation(storage, clock, 1, compacted=True) for storage in storages]
    for simulation in simulations:
        simulation.log.set_config(replace(simulation.config, remote_write=False, remote_read=False))
        for offset in range(60):
            key, value = b"%d" % (offset if offset < 18 else 18 + offset % 4), b"x" * 80
            if offset in {0, 20}:
                key, value = b"gone", None if offset else b""
            batch = build_batch([(key, value)], base_offset=offset, timestamp_ms=clock.wall_ms())
            stamp(batch, 0, offset, 1)
            simulation.log.append(batch, parse_header(batch))
            simulation.written[offset] = bytes(batch)
        await until(lambda log=simulation.log: log.durable_offset == log.end_offset, "the log is synced")
    for _ in range(3):
        clock.advance(70)
        await storages[1].housekeep()
    ahead = b"".join(bytes(batch) for _, batch in simulations[1].log.batches(0, 60))
    assert b"gone" not in ahead
    simulation, simulation.settings = simulations[0], replace(SETTINGS, size_min=SEGMENT_BYTES)
    for log in (simulations[0].log, simulations[1].log):
        log.set_config(simulation.config)
    for term in (1, 2, 3):
        for _ in range(4):
            clock.advance(70)
            simulation.seen[term] = simulation.known
            await simulation.work(simulation.leaders[-1])
            simulation.check()
        simulation.log = simulations[term % 2].log
        simulation.log.set_archive(simulation.known.start_offset, simulation.known.end_offset)
        simulation.elect()
    for storage in storages:
        await storage.close()


def test_urgent_upload_does_not_wait_for_background_uploads(tmp_path):
    started = []

    async def upload(_store, partition, operation, _timeout_s):
        started.append((partition.number, operation.is_urgent))
        await asyncio.sleep(3600)

    async def run():
        clock = ManualClock()
        storage = await open_storage(tmp_path, clock)
        simulation = Simulation(storage, clock, 1)
        logs = [
            storage.create_log(10 + index, TopicPartition("t", index), simulation.config)
            for index in range(6)
        ]
        for simulation.log in logs:
            await simulation.write(12)
        archiver = Archiver(
            store=lambda: simulation.store,
            led=lambda: [
                replace(simulation.led(1), partition=TOPIC.partition(index), log=log, topic=None)
                for index, log in enumerate(logs)
            ],
            recorder=ManifestRecorder(lambda _log_id: None, None),
            settings=lambda: SETTINGS,
            clock=clock,
            upload=upload,
        )
        archiver.schedule(simulation.store)
        await until(lambda: len(started) >= 3, "uploads begin")
        logs[5].set_config(simulation.config.closed())

        def is_begun():
            archiver.schedule(simulation.store)
            return (5, True) in started

        await until(is_begun, "the topic being unmounted is uploaded")
        assert [is_urgent for _, is_urgent in started] == [False, False, False, True]
        await archiver.close()
        await storage.close()

    asyncio.run(run())


async def test_write_cached_records_are_synced_before_they_are_uploaded(tmp_path):
    clock = ManualClock()
    storage = await open_storage(tmp_path, clock)
    simulation = Simulation(storage, clock, 1)
    simulation.log.set_config(replace(simulation.config, write_caching=True, flush_ms=3_600_000))
    while not simulation.log.has_cached_records:
        await simulation.write(1)
    await simulation.write_and_work(0, 4)
    assert simulation.known.end_offset == simulation.log.end_offset
    assert not simulation.log.has_cached_records
    await storage.close()
