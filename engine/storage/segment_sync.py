"""Helpers for syncing segments and handling failed syncs, shared by checkpoints, suspended logs and recovery."""

from collections.abc import Callable, Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

from engine.storage.error_policy import write_error
from engine.storage.errors import StorageError
from engine.storage.log import Log
from engine.storage.segment import Segment

PARALLEL_FROM = 256
"""The number of logs from which syncs run in parallel, in a third of the time but with 15 % more CPU."""
_THREADS = 16


class Unsynced(NamedTuple):
    """A segment to sync up to `size` bytes, with its path when the sync was planned."""

    segment: Segment
    path: str
    size: int


FailedSync = tuple[Log, OSError]
FailLog = Callable[[Log, StorageError], None]
"""The signature of `LogFaults.sync_failed`."""


def unsynced_segments(log: Log) -> list[Unsynced]:
    """Return the segments with flushed bytes that are not known to be synced, newest first."""
    return [
        Unsynced(segment, segment.path, size)
        for segment in reversed(log.segments[log.segment_number(log.recovery_base) :])
        if segment.on_disk and segment.synced_bytes < (size := log.written_bytes(segment))
    ]


def sync_files(log: Log, unsynced: Iterable[Unsynced], *, paced: bool = False) -> None:
    """Write the log's tail, and sync those of the segments that still exist. Raises `OSError`, such as `SyncFailed`."""
    log.tail.write()
    disk, files = log.context.disk, log.context.files
    for segment, path, size in unsynced:
        try:
            file = files.get(path)  # referenced during the sync, or an eviction would close it
        except FileNotFoundError:
            continue
        if paced:
            # A segment that recovery has scanned and not synced has -1.
            log.syncs.run(disk.write_back, file.fd, max(segment.synced_bytes, 0), size)
        log.syncs.run(disk.sync, file.fd)


def sync_each[T, R](sync: Callable[[T], R], logs: Sequence[T]) -> list[R]:
    """Return `sync(log)` for each log. With many logs the calls run in parallel, so that the file system can
    merge their commits.
    """
    if len(logs) < PARALLEL_FROM:
        return list(map(sync, logs))
    with ThreadPoolExecutor(_THREADS, "storage-sync") as pool:
        return list(pool.map(sync, logs))


def mark_synced(unsynced: Iterable[Unsynced]) -> None:
    """Update the segments' `synced_bytes` after a sync. Loop thread only."""
    for segment, _, size in unsynced:
        segment.synced_bytes = max(segment.synced_bytes, size)


def fail_logs(fail: FailLog, failed: Iterable[FailedSync]) -> set[Log]:
    """Suspend or stop the logs that could not be synced, and return them."""
    broken = set()
    for log, error in failed:
        fail(log, write_error(log.partition, error))
        broken.add(log)
    return broken
