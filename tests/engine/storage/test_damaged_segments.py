"""A log with corrupt or missing segments keeps its offsets, serves intact batches and records the corrupt ranges."""

import asyncio
import logging
import os
from functools import partial

import pytest

from engine.base.clock import ManualClock
from engine.model.ids import TopicPartition
from engine.model.topic_config import TopicConfig
from engine.storage.errors import CorruptFile, DamagedRecords
from engine.storage.scrubber import SCRUB_INTERVAL_S
from engine.storage.segment_rewrite import SegmentRewrite
from engine.wire.batch_header import crc_matches, parse_header
from engine.wire.records import build_batch
from tests.engine.storage.helpers import (
    append_durably,
    open_storage,
)
from tests.support.data.files import flip
from tests.support.waiting import until

COUNT = 40
CONFIG = TopicConfig(segment_bytes=1000)


open_test_storage = partial(open_storage, topic_config=CONFIG, compaction_in_process=False)


def batch(offset):
    return build_batch([(None, b"%d" % offset * 30)], base_offset=offset, leader_epoch=1)


async def append(log, count=1):
    for _ in range(count):
        data = batch(log.end_offset)
        log.append(data, parse_header(data))
    await until(lambda: log.durable_offset == log.end_offset, "durable")


async def filled(path):
    storage = await open_test_storage(path)
    log = storage.create_log(1, TopicPartition("t", 0), CONFIG)
    await append(log, COUNT)
    await storage.checkpointer.run()
    bases = [segment.base_offset for segment in log.segments]
    await storage.close()
    assert len(bases) > 4
    return sorted(path.glob("kafka/t/*/*.log")), [*bases, COUNT]


def readable_offsets(log):
    """Return every readable offset, checking the contents of its batch."""
    offsets = []
    for offset in range(log.start_offset, log.end_offset):
        try:
            read = log.read(offset, 1, COUNT)
        except DamagedRecords:
            continue
        assert read.checked() == batch(offset)
        offsets.append(offset)
    return offsets


def half(path):
    return path.stat().st_size // 2


DAMAGE = {
    "the first file is gone": lambda files: files[0].unlink(),
    "one in the middle is gone": lambda files: files[2].unlink(),
    "the last is gone": lambda files: files[-1].unlink(),
    "all are gone": lambda files: [path.unlink() for path in files],
    "one is cut": lambda files: files[1].write_bytes(files[1].read_bytes()[: half(files[1])]),
    "the last is cut": lambda files: files[-1].write_bytes(files[-1].read_bytes()[: half(files[-1])]),
    "one is longer": lambda files: files[1].write_bytes(b"garbage" * 9 + files[1].read_bytes()),
    "the last is empty": lambda files: files[-1].write_bytes(b""),
}


@pytest.mark.parametrize("clean", [True, False], ids=["clean", "killed"])
@pytest.mark.parametrize("kind", DAMAGE)
async def test_intact_batches_stay_readable_at_their_offsets(tmp_path, kind, clean):
    files, bases = await filled(tmp_path)
    contents = [path.read_bytes() for path in files]
    DAMAGE[kind](files)
    expected = []
    for number, path in enumerate(files):
        data = path.read_bytes() if path.exists() else b""
        expected += [
            offset
            for offset in range(bases[number], bases[number + 1])
            if bytes(batch(offset)) in contents[number] and bytes(batch(offset)) in data
        ]
    for _ in range(2):  # the corruption is still recorded after a second restart
        if not clean:
            (tmp_path / "clean").unlink()
        storage = await open_test_storage(tmp_path)
        log = storage.logs[1]
        assert (log.start_offset, log.end_offset) == (0, COUNT)
        assert readable_offsets(log) == expected
        if len(expected) < COUNT:
            assert log.damage
            assert any("kafka/t/0_1/" in warning for warning in storage.report.warnings)
            with pytest.raises(CorruptFile):
                list(log.batches(0, COUNT))
        await storage.close()
    storage = await open_test_storage(tmp_path)
    log = storage.logs[1]
    await append(log, 3)
    assert log.read(COUNT, 1, COUNT + 1).checked() == batch(COUNT)
    await storage.close()


@pytest.mark.parametrize("at", [70, 9, 16], ids=["record", "length", "magic"])
def test_flipped_bit_affects_only_its_batch(tmp_path, at, caplog):
    async def scenario():
        files, bases = await filled(tmp_path)
        second = parse_header(files[1].read_bytes()).total_bytes
        flip(files[1], second + at)
        storage = await open_test_storage(tmp_path)
        log = storage.logs[1]
        await storage.scrubber.scrub()
        lost = bases[1] + 1
        assert readable_offsets(log) == [offset for offset in range(COUNT) if offset != lost]
        assert log.read(0, 1 << 20, COUNT).next_offset == lost
        await storage.close()
        storage = await open_test_storage(tmp_path)
        assert [(damaged.start, damaged.end) for damaged in storage.logs[1].damage] == [(lost, lost + 1)]
        await storage.close()

    asyncio.run(scenario())
    messages = [
        record.message for record in caplog.records if "is damaged on disk from byte" in record.message
    ]
    assert len(messages) == 2, "once a start"


async def test_first_read_after_startup_detects_corruption(tmp_path):
    files, bases = await filled(tmp_path)
    flip(files[1], 70)
    storage = await open_test_storage(tmp_path)
    log = storage.logs[1]
    read = log.read(bases[1], 1 << 20, COUNT)
    with pytest.raises(CorruptFile):
        log.verify(read, bases[1])
    await until(lambda: log.damage, "the look")
    assert [(damaged.start, damaged.end) for damaged in log.damage] == [(bases[1], bases[1] + 1)]
    await storage.close()


async def test_scrubber_finds_new_corruption_after_its_interval(tmp_path):
    files, bases = await filled(tmp_path)
    clock = ManualClock()
    storage = await open_test_storage(tmp_path, clock)
    log = storage.logs[1]
    await storage.scrubber.scrub()
    flip(files[1], 70)
    await storage.scrubber.scrub()
    assert not log.damage
    clock.advance(SCRUB_INTERVAL_S)
    await storage.scrubber.scrub()
    assert [(damaged.start, damaged.end) for damaged in log.damage] == [(bases[1], bases[1] + 1)]
    await storage.close()


async def test_corrupt_tail_can_be_truncated_at_any_offset(tmp_path):
    files, bases = await filled(tmp_path)
    files[-1].unlink()
    storage = await open_test_storage(tmp_path)
    log = storage.logs[1]
    inside = bases[-2] + 1
    await log.truncate(inside)
    assert (log.end_offset, log.durable_offset) == (inside, inside)
    assert [(damaged.start, damaged.end) for damaged in log.damage] == [(bases[-2], inside)]
    await append(log)
    assert log.read(inside, 1, inside + 1).checked() == batch(inside)
    await log.truncate(bases[-2])
    assert not log.damage
    await append(log)
    assert readable_offsets(log) == list(range(bases[-2] + 1))
    await storage.close()


@pytest.mark.parametrize("number", [0, 2, -1])
async def test_repaired_segment_survives_a_crash(tmp_path, number):
    files, bases = await filled(tmp_path)
    content = files[number].read_bytes()
    cut = len(batch(bases[number])) if number != -1 else 0
    files[number].write_bytes(content[:cut])
    storage = await open_test_storage(tmp_path)
    log = storage.logs[1]
    (segment,) = [candidate for candidate in log.segments if candidate.damage]
    rewrite = await SegmentRewrite.begin(storage, log, segment)
    await rewrite.copy(0, segment.damage[0].position)
    await rewrite.add(content[cut:])
    await rewrite.copy(segment.damage[0].stop, segment.size)
    assert await rewrite.finish()
    assert not log.damage
    assert readable_offsets(log) == list(range(COUNT))
    await append(log)
    await storage.close()
    (tmp_path / "clean").unlink()
    storage = await open_test_storage(tmp_path)
    assert not storage.logs[1].damage
    assert len(list(storage.logs[1].batches(0, COUNT + 1))) == COUNT + 1
    assert files[number].read_bytes() == content
    await storage.close()


@pytest.fixture(autouse=True)
def quiet(caplog):
    caplog.set_level(logging.WARNING)


@pytest.mark.parametrize("at", [0, 4, 7, 8, 11, 16, 23, 26])
@pytest.mark.parametrize("number", [0, 5, 9])
async def test_header_corrupted_in_an_open_log_is_detected(tmp_path, at, number):
    """Corrupt the offset, length, magic byte or record count of the first, a middle and the last batch."""

    storage = await open_storage(tmp_path)
    log = storage.create_log(1, TopicPartition("t", 0), TopicConfig())
    sizes = []
    for offset in range(10):
        batch = build_batch([(b"k", b"v" * 100)], base_offset=offset)
        sizes.append(len(batch))
        log.append(batch, parse_header(batch))
    await until(lambda: log.durable_offset == 10, "durable")
    (path,) = tmp_path.glob("kafka/t/*/*.log")
    flip(path, sum(sizes[:number]) + at)
    for offset in range(10):
        for max_bytes in (1, 300, 1 << 20):
            try:
                read = log.read(offset, max_bytes, 10)
                read.check_headers()
            except CorruptFile:
                continue
            data = read.read()
            first = parse_header(data)
            assert first.base_offset == offset
            assert crc_matches(data, 0, first) or at >= 16
    log.check_soon(number)
    await until(lambda: log.damage, "damage")
    assert [(damage.start, damage.end) for damage in log.damage] == [(number, number + 1)]
    await storage.close()


async def test_a_segment_cut_short_after_a_clean_stop_is_damaged_and_syncs_normally(tmp_path):
    config = TopicConfig()
    storage = await open_storage(tmp_path, topic_config=config)
    log = storage.create_log(1, TopicPartition("t", 0), config)
    await append_durably(log, *[bytes(400_000)] * 3)
    await append(log)
    await storage.close()
    (file,) = tmp_path.glob("kafka/t/*/*.log")
    os.truncate(file, file.stat().st_size - 10)
    storage = await open_storage(tmp_path, topic_config=config)
    log = storage.logs[1]
    assert log.damage
    await append(log)
    await storage.checkpointer.run()
    assert (log.error, log.recovery_offset) == (None, log.end_offset)
    await storage.close()
