"""The durable position that `GroupStorage` reports when the disk is full."""

import asyncio
from types import SimpleNamespace
from unittest.mock import Mock

from engine.raft.durable_records import StoredGroup
from engine.raft.entries import ORIGIN, Mark, Position
from engine.raft.group_storage import GroupStorage, StorageEvents
from engine.raft.membership import Configuration
from engine.raft.ready import Truncation
from engine.storage.errors import StorageFull
from engine.storage.log_lifecycle import State
from tests.support.waiting import until


class FullLog:
    """A log that holds an unsynced batch and rejects further appends."""

    log_id = 1
    partition = "t/0"
    durable_offset = 5
    end_offset = 10
    on_durable = on_failure = None
    state = State.OPEN

    def append(self, batch, header, is_replicated):
        raise StorageFull("no space")


def test_a_refused_append_makes_nothing_durable():
    losses = []
    events = Mock(spec=StorageEvents)
    events.unsynced_data_lost = lambda offset, marks: losses.append((offset, marks))
    stored = StoredGroup(
        term=1,
        vote=None,
        start=ORIGIN,
        start_term=-1,
        configuration=Configuration(voters=(1, 2, 3)),
        marks=[],
    )
    loop = asyncio.new_event_loop()
    try:
        store = GroupStorage(SimpleNamespace(), FullLog(), stored, events, loop)
        store.write_batches([(SimpleNamespace(), b"")])
    finally:
        loop.close()
    assert losses == [(5, 0)], "what waits for the disk must not be acknowledged as durable"


class SlowlyCutLog(FullLog):
    """A full log whose truncation blocks until the test releases it."""

    def __init__(self):
        self.resume = asyncio.Event()

    async def truncate(self, offset):
        await self.resume.wait()
        self.durable_offset = self.end_offset = offset


async def test_failure_during_truncation_reports_the_truncated_end():
    """Otherwise a follower would acknowledge batches that it dropped, leaving a gap in its log."""

    losses, written = [], []
    events = Mock(spec=StorageEvents)
    events.unsynced_data_lost = lambda offset, marks: losses.append((offset, marks))
    key_value = SimpleNamespace(
        replace=lambda _, records, done: (written.append(records), done(None)),
        put=lambda _, records, done: written.append(records),
    )
    log = SlowlyCutLog()
    log.durable_offset = 10
    stored = StoredGroup(
        configuration=Configuration(voters=(1, 2, 3)), marks=[Mark(1, 0, 0), Mark(2, 1, 5), Mark(3, 2, 7)]
    )
    loop = asyncio.get_running_loop()
    store = GroupStorage(SimpleNamespace(key_value=key_value), log, stored, events, loop)
    store.truncate(Truncation(Position(5, 1), 1))
    store.write_marks([Mark(4, 1, 5)])
    store.write_batches([(SimpleNamespace(), b"")])
    await asyncio.sleep(0)
    log.on_failure(log, StorageFull("no space"))
    assert losses == [(5, 1)]
    log.resume.set()
    await until(lambda: not store.busy, "the cut")
    assert stored.marks == [Mark(1, 0, 0)]
