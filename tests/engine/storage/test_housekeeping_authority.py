"""Housekeeping deletes only what its `DeletionAuthority` allows."""

from dataclasses import replace

import pytest

from engine.base.clock import ManualClock
from engine.model.ids import TopicPartition
from engine.model.topic_config import TopicConfig
from engine.storage.housekeeping import DeletionAuthority
from engine.wire.records import build_batch
from tests.engine.storage.helpers import wait_durable
from tests.engine.storage.housekeeping_helpers import START_MS, compacting, open_test_storage, put, records_of

CONFIG = TopicConfig(segment_bytes=100, retention_ms=25_000)


class Authority(DeletionAuthority):
    def __init__(self, *, leads=True, is_current=True, is_full=False, meanwhile=lambda: None):
        self.leads = lambda _log: leads
        self.has_full_replica = lambda _log: is_full
        self._is_current, self._meanwhile = is_current, meanwhile

    async def confirm(self):
        self._meanwhile()
        return self._is_current


async def half_expired(path, config=CONFIG):
    """Return a storage, its clock, and a log of four records of which `CONFIG` expires two."""
    clock = ManualClock(START_MS)
    storage = await open_test_storage(path, clock, set_aside_retention_ms=1_000)
    log = storage.create_log(1, TopicPartition("orders", 0), config)
    for offset in range(4):
        put(log, build_batch([(b"k", b"v")], base_offset=offset, timestamp_ms=clock.wall_ms()))
        clock.advance(10)
    await wait_durable(log)
    return storage, clock, log


async def test_records_that_expire_during_the_confirmation_are_kept(tmp_path):
    storage, clock, log = await half_expired(tmp_path)
    await storage.housekeep(authority=Authority(meanwhile=lambda: clock.advance(3600)))
    assert log.start_offset == 2
    await storage.close()


async def test_round_without_deletions_needs_no_confirmation(tmp_path):
    storage, _, log = await half_expired(tmp_path, TopicConfig())
    await storage.housekeep(authority=Authority(meanwhile=lambda: pytest.fail("asked for a confirmation")))
    assert log.start_offset == 0
    await storage.close()


@pytest.mark.parametrize(
    ("remote_read", "is_current", "local_start"), [(True, True, 2), (True, False, 0), (False, True, 0)]
)
async def test_follower_deletes_only_copies_of_readable_records(
    tmp_path, remote_read, is_current, local_start
):
    storage, _, log = await half_expired(
        tmp_path, replace(CONFIG, remote_write=True, remote_read=remote_read)
    )
    log.set_archive(0, 4)
    await storage.housekeep(authority=Authority(leads=False, is_current=is_current))
    assert (log.start_offset, log.local_start_offset) == (0, local_start)
    await storage.close()


async def test_full_follower_ends_the_wait_for_a_table(tmp_path):
    storage, _, log = await half_expired(tmp_path, replace(CONFIG, has_table=True))
    for is_full, start in ((False, 0), (True, 2)):
        await storage.housekeep(authority=Authority(is_full=is_full))
        assert log.start_offset == start
    await storage.close()


async def test_set_aside_log_expires_only_after_a_confirmation(tmp_path):
    storage, clock, log = await half_expired(tmp_path)
    await storage.set_aside.take(log, "it is unknown")
    clock.advance(10)
    for is_current, count in ((False, 1), (True, 0)):
        await storage.housekeep(authority=Authority(is_current=is_current))
        assert len(storage.set_aside.logs) == count
    await storage.close()


@pytest.mark.parametrize(
    ("is_current", "lag_ms", "kept"), [(True, 0, 2), (False, 0, 4), (True, 3_600_000, 4)]
)
async def test_compaction_is_confirmed_again_before_it_takes_effect(tmp_path, is_current, lag_ms, kept):
    async def confirm():
        response, latest_ms = next(responses, (is_current, lag_ms))
        log.set_config(replace(log.config, min_compaction_lag_ms=latest_ms))
        return response

    storage, _, log = await half_expired(tmp_path, compacting(segment_bytes=100))
    responses, authority = iter([(True, 0)]), DeletionAuthority()
    authority.confirm = confirm
    await storage.housekeep(authority=authority)
    assert len(records_of(log)) == kept
    await storage.close()
