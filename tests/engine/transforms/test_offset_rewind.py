"""Committed offsets return to the point at which the input lost its end."""

from types import SimpleNamespace
from unittest.mock import AsyncMock
from uuid import UUID

import pytest

from engine.storage.epochs import EpochCache
from engine.transforms.offsets import CommittedOffsets, OffsetKey

KEY = OffsetKey(UUID(int=1), 0, 0)
TRANSFORM = SimpleNamespace(name="copy", transform_id=KEY.transform_id, output_topics=("out",))
EPOCHS = [(1, 0), (2, 100), (3, 150)]


class OffsetsTopic:
    def __init__(self):
        self.records = []

    async def append(self, _topic, _partition, records):
        self.records += records

    async def read(self, _topic, _partition, offset, **_options):
        end = len(self.records)
        return SimpleNamespace(records=self.records[offset:], next_offset=end, high_watermark=end)

    async def loaded(self):
        """Return the offsets as a broker finds them after its start."""
        offsets = CommittedOffsets(self, AsyncMock(), lambda: 1)
        await offsets.load()
        return offsets

    async def commit(self, offset, partition):
        offsets = await self.loaded()
        offsets.note(KEY, offset, partition)
        await offsets.commit()

    async def check(self, partition):
        offsets = await self.loaded()
        await offsets.rewind_after_loss(TRANSFORM, partition)
        await offsets.commit()
        assert offsets.get(KEY) == (await self.loaded()).get(KEY)
        return offsets.get(KEY)


def source(epochs, end, *, start=0, leads=True):
    log = SimpleNamespace(
        epochs=EpochCache(epochs), start_offset=start, end_offset=end, make_durable=AsyncMock()
    )
    return SimpleNamespace(leads=leads, failed=False, log=log, topic_partition=SimpleNamespace(partition=0))


@pytest.mark.parametrize(
    ("partition", "expected"),
    [
        pytest.param(source([*EPOCHS, (4, 200)], 300), 200, id="election"),
        pytest.param(source([(3, 180)], 300, start=180), 200, id="retention"),
        pytest.param(source([(4, 250)], 300, start=250), 200, id="deleted input"),
        pytest.param(source([(4, 250)], 300), 200, id="archived input"),
        pytest.param(source(EPOCHS, 160, leads=False), 200, id="follower"),
        pytest.param(source(EPOCHS, 160), 160, id="shorter log"),
        pytest.param(source([*EPOCHS, (4, 160)], 300), 160, id="reused offsets"),
        pytest.param(source([(1, 0), (4, 110)], 300), 100, id="uncommitted tail of the survivor"),
    ],
)
async def test_an_offset_returns_only_to_where_the_logs_differ(partition, expected):
    topic = OffsetsTopic()
    await topic.commit(200, source(EPOCHS, 200))
    assert await topic.check(partition) == expected


async def test_the_leader_adds_epochs_to_an_offset_that_another_broker_committed():
    topic = OffsetsTopic()
    await topic.commit(200, None)
    assert await topic.check(source(EPOCHS, 200)) == 200
    assert await topic.check(source([*EPOCHS, (4, 160)], 300)) == 160
