"""A cloud topic's log forgets aborted transactions with their placeholders, even while those are being read."""

import asyncio
from unittest.mock import AsyncMock, Mock

import pytest

from engine.partition.remote import ArchivedRead
from engine.tiered.read.remote_reads import ArchivedReads
from tests.support.virtual_time import run_virtually

ABORTED = ((7, 0, 5),)
END, DOWNLOAD_S = 6, 2


def cloud_partition(loop, removed_at_s):
    """Return a reader, and a partition whose placeholders leave the log at this time."""
    batches = Mock(bytes=100, has_empty=False, next_offset=END)
    log = Mock(local_start_offset=0, load=AsyncMock())
    partition = Mock(log=log, readable_upto=lambda _isolation: END)
    partition.aborted_transactions = lambda *_: () if log.local_start_offset else ABORTED
    loop.call_later(removed_at_s, setattr, log, "local_start_offset", END)
    location = AsyncMock()
    location.bucket.records.read.return_value = ArchivedRead(batches=batches, aborted=ABORTED)
    shared = Mock(read=lambda *_: asyncio.sleep(DOWNLOAD_S, batches))
    return ArchivedReads(lambda _partition: location, shared), partition


def test_a_reader_in_the_broker_gets_the_aborted_transactions():
    async def scenario(loop):
        reads, partition = cloud_partition(loop, DOWNLOAD_S - 1)
        assert (await reads.read(partition, 0, 1000)).aborted == ABORTED

    run_virtually(scenario)


@pytest.mark.parametrize("removed_at_s", [DOWNLOAD_S - 1, DOWNLOAD_S + 1], ids=["downloading", "unclaimed"])
def test_a_fetch_gets_the_aborted_transactions(removed_at_s):
    async def scenario(loop):
        reads, partition = cloud_partition(loop, removed_at_s)
        result = None
        for _ in range(3):
            result = result or reads.take(partition, 0, 1000, Mock())
            await asyncio.sleep(DOWNLOAD_S + 2)
        assert result.aborted == ABORTED

    run_virtually(scenario)
