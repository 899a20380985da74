"""The deletion of a transform's offsets while a commit is in progress."""

import asyncio
from types import SimpleNamespace
from unittest.mock import AsyncMock
from uuid import UUID

import pytest

from engine.storage.epochs import EpochCache
from engine.storage.errors import StorageSuspended
from engine.transforms.offsets import CommittedOffsets, OffsetKey


@pytest.mark.parametrize("commits_first", [True, False])
async def test_no_commit_follows_the_tombstone(commits_first):
    values = []

    async def append(_topic, _partition, records):
        for _ in range(1 if records[0].value is None else 3):
            await asyncio.sleep(0)
        values.extend(record.value for record in records)

    offsets = CommittedOffsets(SimpleNamespace(append=append), lambda _topic: asyncio.sleep(0), lambda: 1)
    offsets.note(OffsetKey(UUID(int=1), 0, 0), 5, None)
    steps = [offsets.commit(), offsets.forget(())]
    await asyncio.gather(*(steps if commits_first else reversed(steps)))
    assert values[-1] is None


async def test_an_offset_is_committed_only_once_its_input_is_durable():
    append, sync = AsyncMock(), AsyncMock(side_effect=[StorageSuspended("EIO"), None])
    offsets = CommittedOffsets(SimpleNamespace(append=append), AsyncMock(), lambda: 1)
    source = SimpleNamespace(
        leads=True, failed=False, log=SimpleNamespace(make_durable=sync, epochs=EpochCache())
    )
    offsets.note(OffsetKey(UUID(int=1), 0, 0), 5, source)
    with pytest.raises(StorageSuspended):
        await offsets.commit()
    append.assert_not_called()
    await offsets.commit()
    append.assert_called_once()
    sync.assert_called_with(5)


async def test_a_deleted_input_does_not_block_commits():
    append, sync = AsyncMock(), AsyncMock(side_effect=StorageSuspended("deleted"))
    offsets = CommittedOffsets(SimpleNamespace(append=append), AsyncMock(), lambda: 1)
    source = SimpleNamespace(
        leads=True, failed=True, log=SimpleNamespace(make_durable=sync, epochs=EpochCache())
    )
    offsets.note(OffsetKey(UUID(int=1), 0, 0), 5, source)
    await offsets.commit()
    append.assert_called_once()
