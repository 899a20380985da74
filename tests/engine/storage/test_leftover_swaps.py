"""The `.swap` files that a crash, or a failed round of a release up to 67345f6a, leaves for the next start."""

import pytest

from engine.storage import layout
from engine.wire.records import build_batch
from tests.engine.storage.helpers import PARTITION, wait_durable
from tests.engine.storage.housekeeping_helpers import compacting, open_test_storage, put, records_of

CONFIG = compacting(segment_bytes=10_000)
KEYS = b"aabcdefg"


def batches(*offsets):
    return b"".join(build_batch([(KEYS[at : at + 1], b"value")], base_offset=at) for at in offsets)


class Directory:
    """A stopped storage whose log has four segments of two records, or one segment if it is merged."""

    def __init__(self, root):
        self.root, self.log = root, root / layout.log_directory(PARTITION, 1)

    async def create(self, *, is_merged):
        storage = await open_test_storage(self.root)
        log = storage.create_log(1, PARTITION, CONFIG)
        for offset in range(len(KEYS)):
            put(log, batches(offset))
            if offset % 2:
                log.roll()
        await wait_durable(log)
        if is_merged:
            assert (await storage.housekeep()).compacted
        await storage.close()

    def segment(self, base):
        return self.log / layout.numbered(base, "log")

    def leave(self, base, end, *offsets, kind="swap"):
        (self.log / layout.ranged(base, end, kind)).write_bytes(batches(*offsets))

    def lose_checkpoint(self):
        for path in self.root.glob("checkpoint*"):
            path.unlink()

    async def start(self):
        """Return the offsets of the records, or the damaged ranges. A second start must agree."""
        results = []
        for _ in range(2):
            storage = await open_test_storage(self.root, topic_config=CONFIG)
            log = storage.logs[1]
            log.check_invariants()
            results.append([each[:2] for each in log.damage] or [each.offset for each in records_of(log)])
            self.set_aside, self.warnings = storage.set_aside.logs, storage.report.warnings
            await storage.close()
            assert not list(self.log.glob("*.swap*"))
        assert results[0] == results[1]
        return results[0]


@pytest.fixture
def directory(tmp_path):
    return Directory(tmp_path)


@pytest.mark.parametrize("has_checkpoint", [True, False])
@pytest.mark.parametrize(
    "stale", [(0, 4, 1, 2, 3), (2, 6, 2, 3, 4, 5), (0, 7, *range(7))], ids=["front", "middle", "same size"]
)
async def test_a_stale_swap_does_not_replace_newer_records(directory, stale, has_checkpoint):
    await directory.create(is_merged=True)
    directory.leave(*stale)
    if not has_checkpoint:
        directory.lose_checkpoint()
    assert await directory.start() == [*range(1, 8)]
    assert not directory.set_aside


async def test_an_uncommitted_swap_is_discarded(directory):
    await directory.create(is_merged=False)
    directory.leave(0, 4, 1, 2, 3)
    assert await directory.start() == [*range(8)]
    assert not directory.set_aside


@pytest.mark.parametrize("has_checkpoint", [True, False])
@pytest.mark.parametrize("removed", [(2,), (4,), (2, 4)])
async def test_a_valid_swap_restores_the_segments_that_were_removed_for_it(
    directory, removed, has_checkpoint
):
    await directory.create(is_merged=False)
    directory.leave(0, 6, *range(1, 6))
    directory.leave(0, 4, 1, 2, 3)  # of an earlier, failed round
    (directory.log / layout.numbered(6, "compacted")).touch()
    for base in removed:
        directory.segment(base).unlink()
    if not has_checkpoint:
        directory.lose_checkpoint()
    assert await directory.start() == [*range(1, 8)]
    assert not directory.set_aside


async def test_the_swaps_before_a_needed_one_are_applied_too(directory):
    await directory.create(is_merged=False)
    directory.leave(0, 2, 1)
    directory.leave(2, 6, 2, 3, 4)
    directory.segment(4).unlink()
    assert await directory.start() == [1, 2, 3, 4, 6, 7]


async def test_a_swap_that_matches_nothing_is_set_aside(directory):
    await directory.create(is_merged=True)
    directory.leave(0, 4, 1, 2, 3)
    directory.segment(0).unlink()
    assert await directory.start() == [(0, 8)]
    (aside,) = directory.set_aside
    assert (directory.root / aside.path / layout.ranged(0, 4, "swap")).read_bytes() == batches(1, 2, 3)


async def test_a_marker_explains_a_swap_that_no_checkpoint_lists(directory):
    await directory.create(is_merged=False)
    directory.segment(0).write_bytes(batches(1))
    directory.segment(2).unlink()
    directory.leave(0, 4, kind="swapped")
    assert await directory.start() == [1, 4, 5, 6, 7]


@pytest.mark.parametrize("value_bytes", [5, 5_000], ids=["smaller file", "larger file"])
async def test_synced_offsets_that_a_stale_swap_replaced_are_damage(directory, value_bytes):
    await directory.create(is_merged=True)
    directory.segment(0).write_bytes(build_batch([(b"c", bytes(value_bytes))], base_offset=3))
    directory.leave(0, 4, kind="swapped")
    assert await directory.start() == [(4, 8)]


async def test_a_merged_segment_that_was_not_removed_does_not_return(directory):
    await directory.create(is_merged=True)
    directory.segment(2).write_bytes(batches(2, 3))
    assert await directory.start() == [*range(1, 8)]
    assert not directory.segment(2).exists()


async def test_offsets_that_an_earlier_start_lost_are_named(directory):
    await directory.create(is_merged=False)
    storage = await open_test_storage(directory.root)
    log = storage.logs[1]
    log.replace_segments(log.segments[1:3], log.segments[1])
    await storage.close()
    directory.segment(4).unlink()
    assert await directory.start() == [0, 1, 2, 3, 6, 7]
    assert ["no segment has offsets 4 to 5" in each for each in directory.warnings] == [True]
