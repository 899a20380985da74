"""Helpers that open storage, append to its logs and read them back."""

import asyncio
from pathlib import PurePosixPath

from engine.base.clock import ManualClock, SystemClock
from engine.model.ids import TopicPartition
from engine.storage.storage import Storage
from engine.wire.batch_header import parse_header
from engine.wire.records import build_batch, iter_records
from tests.support.storage_config import small_wal_config
from tests.support.waiting import until

PARTITION = TopicPartition("orders", 3)


async def open_storage(path, clock=None, *, disk=None, topic_config=None, **settings):
    """Open storage with these `StorageConfig` settings. Recovered logs get `topic_config`, if it is given."""
    return await _open(path, small_wal_config(**settings), clock or SystemClock(), disk, topic_config)


async def open_simulated(disk, config, clock=None, topic_config=None):
    """Open storage in /data of a `SimulatedDisk`, by default with a manual clock."""
    return await _open(PurePosixPath("/data"), config, clock or ManualClock(), disk, topic_config)


async def _open(path, config, clock, disk, topic_config):
    options = {} if topic_config is None else {"topic_config": lambda _: topic_config}
    loop = asyncio.get_running_loop()
    return await Storage.open(path, config=config, clock=clock, loop=loop, disk=disk, **options)


def append(log, *values, epoch=0, timestamp=1000, gap=0):
    """Append one batch with `values` and return its bytes."""
    batch = build_batch(
        [(b"key", value) for value in values],
        base_offset=log.end_offset + gap,
        leader_epoch=epoch,
        timestamp_ms=timestamp,
    )
    log.append(batch, parse_header(batch))
    return bytes(batch)


async def append_durably(log, *values):
    """Append one batch per value and wait until all are durable."""
    for value in values:
        batch = build_batch([(None, value)], base_offset=log.end_offset)
        log.append(batch, parse_header(batch))
    await wait_durable(log)


async def wait_durable(*logs):
    await until(lambda: all(log.durable_offset == log.end_offset for log in logs), "durable")


def read_values(log):
    batches = log.batches(log.start_offset, log.end_offset)
    return [record.value for _, batch in batches for record in iter_records(batch)]
