"""An archive that returns from another owner, or diverges from the log, loses only the records that are gone."""

from contextlib import asynccontextmanager
from dataclasses import replace
from uuid import UUID

import pytest

from engine.base.clock import ManualClock
from engine.base.conditions import TABLE
from engine.objectstore.errors import StoreError
from engine.objectstore.names import MANIFEST_NUMBERS_PER_OWNER, SegmentName
from engine.tiered.manifest import PartitionManifest, Segment, decode_segments
from engine.tiered.owners import EPOCHS_PER_OWNER, Owner, return_ownership, take_over
from engine.tiered.upload import commit, divergence
from engine.wire.batch_header import iter_headers, parse_header, stamp
from engine.wire.records import build_batch
from tests.engine.tiered.simulation import PARTITION, SETTINGS, TOPIC, Simulation, open_storage

OTHER = Owner(UUID(int=9), UUID(int=7), "t")
EMPTY = PartitionManifest.empty(PARTITION, 0)


@pytest.fixture(params=[512, 4], ids=["listed", "spilled"])
def tiered(request, tmp_path, monkeypatch):
    """Return a context with a partition: the bucket has the offsets 0 to 59, the disk those from 30 on."""
    monkeypatch.setattr(commit, "SEGMENTS_MAX", request.param)

    @asynccontextmanager
    async def context():
        clock = ManualClock()
        storage = await open_storage(tmp_path, clock)
        simulation = Simulation(storage, clock, 1)
        simulation.settings = replace(SETTINGS, merges=False)
        await simulation.write_and_work(60, 6)
        await simulation.log.drop_prefix(30)
        try:
            yield simulation
        finally:
            await storage.close()

    return context()


def segments(simulation):
    manifest, objects = simulation.manifest(), simulation.store.objects
    spilled = [
        decode_segments(objects[PARTITION.spillover_key(each.name)], each.name)
        for each in manifest.spillovers
    ]
    return [segment for group in (*spilled, manifest.segments) for segment in group]


def archived(simulation):
    """Return the offsets that the recorded manifest serves."""
    offsets = []
    for segment in segments(simulation):
        data = simulation.store.objects[PARTITION.segment_key(segment.name)]
        offsets += [header.base_offset for _, header in iter_headers(data)]
    return [offset for offset in offsets if offset >= simulation.log.start_offset]


def compact(simulation):
    simulation.log.set_config(replace(simulation.config, cleanup_policy=frozenset({"compact"})))


async def lend(simulation, interim, deleted=()):
    """Let another cluster own the topic, write the manifest `interim` and delete segments."""
    store = simulation.store
    number = await take_over(store, TOPIC, OTHER) // EPOCHS_PER_OWNER * MANIFEST_NUMBERS_PER_OWNER + 1
    name, data = interim.encode(term=1001, number=number)
    await store.put(PARTITION.manifest_key(name), data, timeout_s=60)
    await store.delete([PARTITION.segment_key(each.name) for each in deleted], timeout_s=60)
    await return_ownership(store, TOPIC, OTHER)


async def merged(simulation, parts):
    data = b"".join(simulation.store.objects[PARTITION.segment_key(each.name)] for each in parts)
    name = SegmentName(parts[0].base_offset, parts[-1].name.last_offset, len(data), 1, 1001)
    await simulation.store.put(PARTITION.segment_key(name), data, timeout_s=60)
    return Segment(name, parts[0].base_timestamp, parts[-1].max_timestamp)


def conditions():
    return {each.kind.name: each.cause for each in TABLE.active()}


@pytest.mark.parametrize("is_mixed", [True, False], ids=["mixed", "empty"])
@pytest.mark.parametrize("lost", [(), (0,), (3,), (1, 2, 5)], ids=str)
async def test_a_lost_object_costs_only_its_own_records(tiered, is_mixed, lost):
    async with tiered as simulation:
        compact(simulation)
        deleted = [segments(simulation)[at] for at in lost]
        mixed = Segment(SegmentName(0, 64, 1000, 1001, 1001), 0, 0)
        await simulation.store.put(PARTITION.segment_key(mixed.name), bytes(1000), timeout_s=60)
        await lend(simulation, EMPTY.add(mixed, ()) if is_mixed else EMPTY, deleted)
        await simulation.write_and_work(10, 8)
        gone = {offset for each in deleted for offset in range(each.base_offset, each.next_offset)}
        assert archived(simulation) == [offset for offset in range(70) if offset not in gone]
        assert ("archive_not_returned" in conditions()) == bool(lost)
        if lost:
            assert conditions()["archive_not_returned"].endswith(f"to {max(gone)}")


@pytest.mark.parametrize("is_compacted", [True, False])
async def test_segments_of_both_owners_are_combined(tiered, is_compacted):
    """The topic was compacted in the other cluster, which replaced some objects and lists no later ones."""
    async with tiered as simulation:
        if is_compacted:
            compact(simulation)
        own = segments(simulation)
        await lend(simulation, EMPTY.add(await merged(simulation, own[:3]), ()), [*own[:3], own[-2]])
        await simulation.write_and_work(10, 8)
        assert archived(simulation) == list(range(70))
        assert not conditions()


async def test_uploads_resume_after_the_other_owner_deleted_spillover_manifests(tiered):
    async with tiered as simulation:
        manifest = simulation.manifest()
        expired = [each for each in manifest.spillovers if each.next_offset <= 30]
        await lend(simulation, manifest.start_at(30))
        await simulation.store.delete([PARTITION.spillover_key(each.name) for each in expired], timeout_s=60)
        await simulation.write_and_work(10, 8)
        assert (simulation.known.start_offset, simulation.known.end_offset) == (30, 70)


async def test_no_manifest_of_a_returned_log_lacks_uploaded_records(tiered):
    """The log's active segment is not due for an upload, but a recovery found its records before."""
    async with tiered as simulation:
        compact(simulation)
        simulation.settings = replace(simulation.settings, segment_interval_s=None)
        assert simulation.log.active.base_offset < simulation.known.end_offset == 60
        await lend(simulation, EMPTY)
        before = simulation.known
        simulation.elect()
        for _ in range(3):
            simulation.clock.advance(70)
            await simulation.work(simulation.leaders[1])
            assert simulation.known.end_offset == 60
        assert simulation.known != before


@pytest.mark.parametrize("part_bytes", [70, 1 << 20])
async def test_divergence_keeps_the_records_that_only_the_bucket_has(tiered, part_bytes, monkeypatch):
    """The log was downloaded again in a later epoch, and starts inside an object, at a forced recovery."""
    async with tiered as simulation:
        monkeypatch.setattr(divergence, "PART_BYTES", part_bytes)
        log = simulation.log
        start = next(each.base_offset for each in segments(simulation) if each.base_offset > 30) + 1
        assert start not in [each.base_offset for each in segments(simulation)]
        simulation.known = None
        log.set_archive(0, 0)
        await log.truncate(log.local_start_offset)
        await log.restart_at(start)
        simulation.elect()
        await simulation.write(60 - start)
        for _ in range(3):
            simulation.clock.advance(70)
            simulation.seen[2] = simulation.known
            await simulation.work(simulation.leaders[1])
        assert archived(simulation) == list(range(60))
        simulation.check()


async def test_local_retention_does_not_overtake_the_second_upload(tiered):
    """The recorded archive lets records leave the disk, although the new manifest has yet to list them."""
    async with tiered as simulation:
        await simulation.log.truncate(30)
        simulation.elect()
        await simulation.write(30)
        simulation.log.set_archive(0, 60)
        context = simulation.leaders[1].context
        upload = context.upload

        async def upload_during_retention(*arguments):
            segment = await upload(*arguments)
            await simulation.log.drop_prefix(50)
            return segment

        context.upload = upload_during_retention
        for _ in range(3):
            simulation.clock.advance(70)
            simulation.seen[2] = simulation.known
            await simulation.work(simulation.leaders[1])
        assert simulation.manifest().epochs[-1][0] == 2
        assert archived(simulation) == list(range(60))


async def force(simulation, end):
    """Continue at `end` in a new epoch, as after a forced recovery: the controller has no manifest."""
    simulation.known = None
    simulation.log.set_archive(0, 0)
    await simulation.log.truncate(end)
    simulation.elect()


async def work(simulation):
    for _ in range(3):
        simulation.clock.advance(70)
        simulation.seen[simulation.term] = simulation.known
        await simulation.work(simulation.leaders[-1])
    assert not simulation.leaders[-1].current_errors()


async def test_divergence_in_a_partly_expired_spillover(tiered):
    async with tiered as simulation:
        await simulation.write_and_work(200, 6)
        manifest = simulation.manifest()
        first = replace(manifest, segments=tuple(segments(simulation)), spillovers=())
        first, spillover, data = first.spill(len(first.segments) - 1)
        await simulation.store.put(PARTITION.spillover_key(spillover), data, timeout_s=60)
        name, data = first.start_at(20).encode(term=1, number=100)
        await simulation.store.put(PARTITION.manifest_key(name), data, timeout_s=60)
        await force(simulation, 31)
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(commit, "SEGMENTS_MAX", 512)
            await work(simulation)
        assert archived(simulation) == list(range(20, 31))


async def test_open_transaction_does_not_hide_the_archive_after_a_forced_recovery(tiered):
    """The transaction's marker was lost with the log's end, so uploads stop before it until an operator aborts it."""
    async with tiered as simulation:
        await force(simulation, segments(simulation)[-2].next_offset - 1)
        led, stable = simulation.led, simulation.log.end_offset - 1
        simulation.led = lambda term: replace(led(term), stable_offset=stable)
        await work(simulation)
        assert simulation.log.start_offset == 0
        assert archived(simulation) == list(range(stable))


async def test_divergence_of_a_log_that_starts_inside_a_batch(tiered):
    """The forced recovery came before the manifest of a trim."""
    async with tiered as simulation:
        log = simulation.log
        await simulation.write(2)
        batch = build_batch([(None, b"")] * 3, base_offset=62, timestamp_ms=simulation.clock.wall_ms())
        stamp(batch, 0, 62, 1)
        log.append(batch, parse_header(batch))
        await simulation.write_and_work(1, 3)
        assert segments(simulation)[-1].base_offset < 62
        await log.trim_prefix(63)
        await force(simulation, 65)
        await simulation.write(2)
        await work(simulation)
        assert simulation.known.end_offset == 67
        assert 62 in [each.base_offset for each in segments(simulation)]


async def test_truncated_object_does_not_stall_a_diverged_archive(tiered):
    async with tiered as simulation:
        store, last = simulation.store, segments(simulation)[-2]
        await force(simulation, simulation.log.local_start_offset)
        await simulation.log.restart_at(last.base_offset + 1)
        await simulation.write(1)
        store.objects[PARTITION.segment_key(last.name)] = b""
        get = store.get

        async def get_as_a_bucket_does(key, *, timeout_s, start=0, end=None):
            data = await get(key, timeout_s=timeout_s, start=start, end=end)
            if end is not None and not data:
                raise StoreError("the range is not satisfiable")
            return data

        store.get = get_as_a_bucket_does
        await work(simulation)
        assert archived(simulation) == [*range(last.base_offset), last.base_offset + 1]


async def test_topic_that_is_not_compacted_prefers_its_own_segments(tiered):
    """The other cluster compacted the topic, and had deleted only one of the objects that it replaced."""
    async with tiered as simulation:
        own, interim = segments(simulation), EMPTY
        for segment in own[:2]:
            name = segment.name._replace(size_bytes=0, archiver_term=1001)
            await simulation.store.put(PARTITION.segment_key(name), b"", timeout_s=60)
            interim = interim.add(Segment(name, 1, 1), ())
        await lend(simulation, interim, own[:1])
        await simulation.write_and_work(10, 8)
        assert archived(simulation) == list(range(own[1].base_offset, 70))


async def test_returned_archive_of_an_empty_log_is_recorded(tiered):
    """The log has nothing to upload in place of the last object, which is lost."""
    async with tiered as simulation:
        await simulation.log.drop_prefix(60)
        assert simulation.log.local_start_offset == 60
        own = segments(simulation)
        await lend(simulation, EMPTY.add(await merged(simulation, own[:3]), ()), [*own[:3], own[-1]])
        simulation.elect()
        await work(simulation)
        assert archived(simulation) == list(range(own[-1].base_offset))
