"""The durable position that `GroupStorage` reports when the disk is full."""

import asyncio
import threading
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from engine.raft import group_storage
from engine.raft.durable_records import StoredGroup, load
from engine.raft.entries import ORIGIN, Mark, Position
from engine.raft.group_storage import GroupStorage, StorageEvents
from engine.raft.integrity import Integrity
from engine.raft.membership import Configuration
from engine.raft.ready import HardState, Truncation
from engine.storage.errors import StorageFull
from engine.storage.key_value import KeyValueStore, KeyValueTable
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


class Metadata:
    """A new group's storage with its first write in flight, on a key-value store whose flushes the test completes."""

    def __init__(self):
        self.queue = SimpleNamespace(lock=threading.Lock(), puts=[], idle=False)
        self.key_value = KeyValueStore(KeyValueTable(), self.queue)
        self.log = SlowlyCutLog()
        self.store = GroupStorage(
            SimpleNamespace(key_value=self.key_value),
            self.log,
            StoredGroup(configuration=Configuration(voters=(1, 2, 3))),
            Mock(spec=StorageEvents),
            asyncio.get_running_loop(),
        )
        self.store.rewrite()

    def flush(self, error=None):
        puts, self.queue.puts = self.queue.puts, []
        self.key_value.flushed(puts, error)

    def vote(self, number):
        self.store.write_hard_state(
            HardState(term=number, vote=1, number=number, integrity=Integrity.COMPLETE)
        )

    def stored(self):
        return load(self.key_value.items(self.log.log_id))


@pytest.fixture(autouse=True)
def immediate_retries(monkeypatch):
    monkeypatch.setattr(group_storage, "RETRY_S", 0)


async def test_a_vote_is_not_durable_without_the_record_that_a_restart_needs_to_find_it():
    metadata = Metadata()
    metadata.flush(StorageFull("no space"))
    metadata.vote(1)
    metadata.flush()
    assert (metadata.store.hard_state_durable, metadata.stored()) == (0, None)
    await until(lambda: metadata.queue.puts, "the retry")
    metadata.flush()
    assert (metadata.store.hard_state_durable, metadata.stored().term) == (1, 1)


async def test_a_mark_is_not_durable_while_an_earlier_one_is_missing():
    metadata = Metadata()
    marks = [Mark(1, 0, 0), Mark(2, 1, 0), Mark(3, 2, 0)]
    metadata.flush()
    metadata.store.write_marks(marks[:1])
    metadata.flush(StorageFull("no space"))
    metadata.store.write_marks(marks[1:2])
    metadata.flush()
    assert metadata.store.marks_durable == 0
    await until(lambda: metadata.queue.puts, "the retry")
    metadata.store.write_marks(marks[2:])
    metadata.flush()
    assert (metadata.store.marks_durable, metadata.stored().marks) == (3, marks)


async def test_a_truncation_restores_the_records_of_a_failed_write():
    metadata = Metadata()
    metadata.store.truncate(Truncation(Position(5, 0), 1))
    metadata.flush(StorageFull("no space"))
    metadata.vote(1)
    metadata.flush()
    assert metadata.store.hard_state_durable == 0
    metadata.log.resume.set()
    await until(lambda: metadata.queue.puts, "the truncation's write")
    metadata.vote(2)
    metadata.flush()
    await until(lambda: not metadata.store.busy, "the end of the truncation")
    assert (metadata.store.hard_state_durable, metadata.stored().term) == (2, 2)
