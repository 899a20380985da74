"""Long scans of a log on the event loop, which await the disk and yield between steps."""

import asyncio
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import suppress
from itertools import chain, islice

from engine.storage.log import Log
from engine.storage.readers import NotCached
from engine.wire.batch_header import BatchHeader

STEP_BYTES = 1 << 20
BATCH_COST_BYTES = 2048
"""The work of one loop iteration, and the fixed cost of a batch, in bytes read."""

Batch = tuple[BatchHeader, memoryview]


async def replay(
    log: Log, offset: int, batches_from: Callable[[int], Iterator[Batch]]
) -> AsyncIterator[Batch]:
    """Yield the items of `batches_from(offset)`, which is `Log.batches` or `Log.stored_batches` without `wait`."""

    def resume() -> Iterator[Batch]:
        batches = batches_from(offset)
        return chain(list(islice(batches, 1)), batches)

    cost = 0
    while True:
        batches = await log.context.files.readers.when_cached(log, resume)
        version = log.segments_version
        with suppress(NotCached):
            for header, batch in batches:
                yield header, batch
                offset = header.next_offset
                cost += len(batch) + BATCH_COST_BYTES
                if cost >= STEP_BYTES:
                    cost = 0
                    await asyncio.sleep(0)
                if log.segments_version != version:
                    break
            else:
                return
