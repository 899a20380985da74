"""Imports a topic's logs from saved data directories, which are only read.

Each source's write-ahead log is replayed into a copy in the target's `trash/`, which every start empties.
The imported logs belong to no topic until the caller rebuilds the metadata, which is the commit point.
"""

import fcntl
import os
import shutil
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, replace
from pathlib import Path

from engine.base.paths import is_directory
from engine.base.startup import StartFailed
from engine.controller.errors import ControllerError
from engine.controller.tables.state_copy import read_copy
from engine.node.offline import open_storage, shard_directories
from engine.storage import layout
from engine.storage.checkpoint import LogState, read_checkpoint, write_checkpoint
from engine.storage.disk import Disk
from engine.storage.errors import StorageError
from engine.storage.own_name import write_name
from engine.storage.recovery.scan import LogFiles, scan_directories
from engine.storage.set_aside import REASON_FILE


@dataclass(frozen=True, slots=True)
class Source:
    """A saved shard directory, and its logs of the topic."""

    directory: Path
    logs: list[LogFiles]


@dataclass(frozen=True, slots=True, kw_only=True)
class _Replica:
    directory: Path
    state: LogState
    recency: tuple[int, int, int]
    """The log id, which is higher for a recreated topic, and then Raft's order: last epoch and end offset."""
    lacks_wal: bool


def find_sources(disk: Disk, directories: Sequence[str], topic: str, target: Path) -> list[Source]:
    """Return the shards with logs of the topic. Raises `StartFailed` if there is none."""
    sources = []
    for directory in dict.fromkeys(Path(each).resolve() for each in directories):
        if not is_directory(directory):
            raise StartFailed(f"there is no directory {directory}")
        if directory == target.resolve():
            raise StartFailed(f"{directory} is this broker's own data directory: name a saved one")
        for shard in shard_directories(directory):
            if logs := [log for log in scan_directories(disk, str(shard))[0] if log.partition.topic == topic]:
                sources.append(Source(shard, logs))
    if not sources:
        raise StartFailed(
            f"there is no kafka/{topic} in {', '.join(directories)}: name a saved data directory, or its set_aside/N"
        )
    return sources


def was_set_aside(log: LogFiles) -> bool:
    """Return whether the log was set aside. That synced it, so it needs no write-ahead log."""
    return os.path.exists(f"{log.directory}/{REASON_FILE}")


def missing_partitions(disk: Disk, sources: Sequence[Source], topic: str) -> list[str]:
    """Return the partitions without a log. Only saved metadata reveals those after the last log."""
    found = {log.partition.partition for source in sources for log in source.logs}
    count = max(found) + 1
    for source in sources:
        with suppress(StorageError, ControllerError):
            state = read_copy(disk, source.directory)
            if state is not None and topic in state.topics.by_name:
                count = max(count, len(state.topics.by_name[topic].partitions))
    return [f"{topic}/{index}" for index in range(count) if index not in found]


async def import_logs(disk: Disk, sources: Sequence[Source], target: Path, first_log_id: int) -> bool:
    """Add the newest replica of each partition to a closed storage. Return whether one lacks its write-ahead log."""
    staging = target / layout.TRASH_DIRECTORY / "import"
    try:
        replicas = []
        for number, source in enumerate(sources):
            replicas += await _replay_copy(disk, source, staging / str(number))
        replicas.sort(key=lambda each: (each.recency, not each.lacks_wal))
        newest = list({each.state.partition: each for each in replicas}.values())
        _install(disk, newest, target, first_log_id)
    finally:
        disk.remove_tree(str(staging))
    return any(each.lacks_wal for each in newest)


async def _replay_copy(disk: Disk, source: Source, copy: Path) -> list[_Replica]:
    with _stopped(source.directory):
        files = [
            source.directory / name for name in (layout.CHECKPOINT, layout.CHECKPOINT_COPY, layout.CLEAN)
        ]
        for path in (f"{source.directory}/{layout.WAL_DIRECTORY}", *(log.directory for log in source.logs)):
            (copy / Path(path).relative_to(source.directory)).mkdir(parents=True)
            files += [Path(path, name) for name, _, _ in disk.list_directory(path) if name != REASON_FILE]
        for file in filter(Path.is_file, files):
            _copy_durably(disk, file, copy / file.relative_to(source.directory))
    synced = {log.log_id for log in source.logs if was_set_aside(log)}
    async with open_storage(disk, copy) as storage:
        logs = [log for log in storage.logs.values() if log.partition.topic == source.logs[0].partition.topic]
    checkpoint = read_checkpoint(disk, str(copy))
    assert checkpoint is not None
    return [
        _Replica(
            directory=Path(log.directory),
            state=checkpoint.logs[log.log_id],
            recency=(log.log_id, log.epochs.latest, log.end_offset),
            lacks_wal=storage.lost.lacks_wal(log.log_id) and log.log_id not in synced,
        )
        for log in logs
    ]


@contextmanager
def _stopped(directory: Path) -> Iterator[None]:
    """Keep a broker from using the directory, without writing to it. Raises `StartFailed` if one does."""
    with ExitStack() as files:
        try:
            with suppress(FileNotFoundError):
                lock = files.enter_context((directory / layout.LOCK).open("rb"))
                fcntl.flock(lock, fcntl.LOCK_SH | fcntl.LOCK_NB)
        except BlockingIOError as error:
            raise StartFailed(f"{directory} is in use by a running broker: stop it first") from error
        yield


def _copy_durably(disk: Disk, source: Path, target: Path) -> None:
    shutil.copyfile(source, target)
    handle = disk.open(str(target))
    try:
        disk.sync(handle)
    finally:
        disk.close(handle)


def _install(disk: Disk, replicas: Sequence[_Replica], target: Path, first_log_id: int) -> None:
    """Move the logs in under new ids. Without their checkpoint entries, a gap from compaction would end them."""
    checkpoint = read_checkpoint(disk, str(target))
    assert checkpoint is not None
    for log_id, replica in enumerate(replicas, first_log_id):
        name = layout.log_directory(replica.state.partition, log_id)
        path = target / name
        disk.make_directory(str(path.parent))
        # After a crash, the old name would move the directory back to the old id.
        disk.unlink(str(replica.directory / layout.PARTITION_FILE))
        disk.sync_directory(str(replica.directory))
        disk.rename(str(replica.directory), str(path))
        write_name(disk, str(target), name)
        for parent in (path.parent, path.parent.parent, target):
            disk.sync_directory(str(parent))
        checkpoint.logs[log_id] = replace(replica.state, log_id=log_id, floor_lsn=0, pinned_lsn=-1, facts={})
    write_checkpoint(
        disk,
        str(target),
        checkpoint.number + 1,
        checkpoint.wal_floor,
        [state.encode() for state in checkpoint.logs.values()],
        [(log_id, checkpoint.key_values.row(log_id)) for log_id in checkpoint.key_values.logs],
        lost_logs=checkpoint.lost_logs,
        others=checkpoint.others,
    )
