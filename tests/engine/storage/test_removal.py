"""Every kind of removal waits for a topic's table and transforms, and reports it when it stops waiting."""

from dataclasses import replace

import pytest

from engine.base.conditions import TABLE
from engine.storage.removal import TABLE_WAIT_S_MAX, Removal
from tests.engine.storage.housekeeping_helpers import compacting, records_of
from tests.engine.storage.test_housekeeping_authority import CONFIG, Authority, half_expired

RETAINED = replace(CONFIG, has_table=True)
COMPACTED = compacting(segment_bytes=100, segment_ms=None, has_table=True)


@pytest.mark.parametrize("config", [RETAINED, COMPACTED], ids=["retention", "compaction"])
@pytest.mark.parametrize("release", ["written", "full disk", "stalled"])
async def test_records_stay_for_the_table_and_an_escape_is_reported(tmp_path, config, release):
    storage, clock, log = await half_expired(tmp_path, config)
    storage.removal.set_table_offsets({1: 0})
    await storage.housekeep()
    assert len(records_of(log)) == 4
    storage.removal.set_table_offsets({1: 4 if release == "written" else 0})
    clock.advance(TABLE_WAIT_S_MAX + 1 if release == "stalled" else 1)
    await storage.housekeep(authority=Authority(is_full=release == "full disk"))
    assert len(records_of(log)) < 4
    reported = [each.kind.name for each in TABLE.active()]
    assert reported == ([] if release == "written" else ["iceberg_wait_abandoned"])
    await storage.close()


@pytest.mark.parametrize("removal", Removal)
async def test_only_a_week_behind_at_one_offset_is_a_stall(tmp_path, removal):
    storage, clock, log = await half_expired(tmp_path, RETAINED)
    for offset in (1, 2):
        storage.removal.set_table_offsets({1: offset})
        clock.advance(2 * TABLE_WAIT_S_MAX)
        assert storage.removal.removable_below(log, removal) == offset
    clock.advance(TABLE_WAIT_S_MAX + 1)
    assert storage.removal.removable_below(log, removal) == 4
    await storage.close()


@pytest.mark.parametrize("remote_read", [True, False])
async def test_uploaded_records_wait_until_the_table_writes_or_skips_them(tmp_path, remote_read):
    storage, _, log = await half_expired(
        tmp_path, replace(RETAINED, remote_write=True, remote_read=remote_read)
    )
    log.set_archive(0, 4)
    await log.drop_prefix(4)
    storage.removal.set_table_offsets({1: 1})
    assert storage.removal.removable_below(log, Removal.UNMOUNT) == 1
    assert storage.removal.removable_below(log, Removal.REMOTE_RETENTION) == 1
    await storage.close()


@pytest.mark.parametrize("config", [RETAINED, COMPACTED], ids=["retention", "compaction"])
@pytest.mark.parametrize("release", ["processed", "deleted", "full disk"])
async def test_records_stay_for_a_transform_without_a_time_limit(tmp_path, config, release):
    storage, clock, log = await half_expired(tmp_path, replace(config, has_table=False))
    storage.removal.transform_offset = lambda _log: 0
    for _ in range(3):
        await storage.housekeep()
        clock.advance(TABLE_WAIT_S_MAX)
    assert len(records_of(log)) == 4
    waiting = [each.kind.name for each in TABLE.active()]
    assert waiting == (["retention_awaits_transform"] if config is RETAINED else [])
    storage.removal.transform_offset = lambda _log: {"processed": 4, "deleted": None, "full disk": 0}[release]
    await storage.housekeep(authority=Authority(is_full=release == "full disk"))
    assert len(records_of(log)) < 4
    reported = [each.kind.name for each in TABLE.active()]
    assert reported == (["transform_wait_abandoned"] if release == "full disk" else [])
    await storage.close()


async def test_retention_without_remote_reads_does_not_leave_the_archived_copies_readable(tmp_path):
    storage, _, log = await half_expired(tmp_path, replace(CONFIG, remote_write=True))
    log.set_archive(0, 4)
    await storage.housekeep()
    assert log.start_offset == log.local_start_offset == 2
    await storage.close()
