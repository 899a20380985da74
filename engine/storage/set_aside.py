"""Quarantine for logs that no partition claims: they are moved to `set_aside/`, reported, and deleted later
or on request.

A log is set aside if there is no proof that a user deleted it: the cluster's metadata was lost, was rolled
back, or does not list the log. Its files are unchanged, so an operator can restore them.
"""

import json
import logging
from collections.abc import Awaitable, Callable
from typing import TYPE_CHECKING, NamedTuple

from engine.base.clock import stamp_ms
from engine.model.ids import TopicPartition
from engine.storage import layout
from engine.storage.checked_file import read_whole, replace_file, seal, unseal
from engine.storage.context import StorageContext
from engine.storage.disk import Disk
from engine.storage.errors import StorageError, StorageFailed
from engine.storage.log_lifecycle import Event
from engine.storage.sync_guard import SyncGuard

if TYPE_CHECKING:
    from engine.storage.log import Log

logger = logging.getLogger(__name__)

REASON_FILE = "set_aside"
"""The file in each set-aside directory that records the reason and the time."""
_MAGIC = b"RPSA"
_VERSION = 1
NAMES_MAX = 1_000
"""The limit on numbered directories tried for logs with the same name."""


class SetAsideLog(NamedTuple):
    """One log that was set aside."""

    partition: TopicPartition
    log_id: int
    path: str
    """Its directory, relative to the data directory."""
    why: str
    since_ms: int
    """The wall-clock time when it was set aside, or 0 if the `REASON_FILE` file is missing or damaged."""
    size_bytes: int

    @property
    def name(self) -> str:
        """The partition and path, for operator messages."""
        return f"{self.partition.topic}/{self.partition.partition} in {self.path}"


class SetAside:
    """The set-aside logs of one data directory. Loop thread only, except `load`."""

    def __init__(self, context: StorageContext, move_log: Callable[[Log, str], Awaitable[None]]) -> None:
        self._context = context
        self._move_log = move_log
        self.logs: list[SetAsideLog] = []

    def load(self) -> None:
        """Scan `set_aside/` for logs. Raises `OSError`."""
        self.logs = find_set_aside(self._context.disk, self._context.directory)

    async def take(self, log: Log, why: str) -> SetAsideLog:
        """Move the log to `set_aside/`, durable on return; the storage no longer has it. Raises `OSError`."""
        context = self._context
        log.transition(Event.REMOVE, StorageFailed(f"{log.partition} is set aside"))
        await context.flusher.run(lambda: None)
        about = {
            "why": why,
            "since_ms": stamp_ms(context.clock),
            "start": log.start_offset,
            "end": log.end_offset,
        }
        segments = [segment.path for segment in log.segments if segment.on_disk]
        disk = context.disk

        def make_safe() -> str:
            # Nothing rewrites a stopped log, so an earlier failed sync must not keep it here.
            syncs = SyncGuard() if log.state.has_stopped else log.syncs
            log.tail.write()
            for path in segments:
                file = context.files.get(path)
                syncs.run(disk.sync, file.fd)
            replace_file(
                disk, f"{log.directory}/{REASON_FILE}", seal(_MAGIC, _VERSION, json.dumps(about).encode())
            )
            return free_path(disk, context.directory, log.partition, log.log_id)

        path = await context.background.run(make_safe)
        size_bytes = log.size_bytes
        await self._move_log(log, f"{context.directory}/{path}")
        taken = SetAsideLog(log.partition, log.log_id, path, why, int(str(about["since_ms"])), size_bytes)
        self.logs.append(taken)
        logger.warning(
            "%s (log %d, offsets %d to %d, %d bytes) was moved to %s: %s",
            log.partition,
            log.log_id,
            log.start_offset,
            log.end_offset,
            size_bytes,
            f"{context.directory}/{path}",
            why,
        )
        return taken

    async def move_remaining_files(self, log: Log, why: str) -> None:
        """Move whatever is in the directory of a log whose files were removed or replaced. Raises `OSError`."""
        disk, directory = self._context.disk, self._context.directory
        about = encode_reason(why, stamp_ms(self._context.clock))

        def move() -> SetAsideLog | None:
            if all(name == layout.PARTITION_FILE for name, _, _ in disk.list_directory(log.directory)):
                return None
            replace_file(disk, f"{log.directory}/{REASON_FILE}", about)
            path = free_path(disk, directory, log.partition, log.log_id)
            disk.rename(log.directory, f"{directory}/{path}")
            for moved in (log.directory, f"{directory}/{path}"):
                disk.sync_directory(moved.rpartition("/")[0])
            return _read_entry(disk, directory, path, log.partition, log.log_id)

        taken = await self._context.background.run(move)
        if taken is not None:
            self.logs.append(taken)
            logger.warning(
                "%s: its remaining files were moved to %s/%s", log.partition, directory, taken.path
            )

    async def expire(self, now_ms: int, confirm: Callable[[], Awaitable[bool]] | None = None) -> int:
        """Delete the logs older than `set_aside_retention_ms` and return their number. Logs removed manually
        are forgotten. `confirm` returns whether the setting is current.
        """
        if self.logs:
            await self._context.background.run(self.load)
        keep_ms = self._context.config.set_aside_retention_ms
        if keep_ms is None:
            return 0
        old = [log for log in self.logs if log.since_ms and now_ms - log.since_ms > keep_ms]
        if old and confirm is not None:
            is_current = await confirm() and keep_ms == self._context.config.set_aside_retention_ms
            old = [log for log in old if is_current and log in self.logs]
        return await self.delete(old, f"it was set aside more than {keep_ms // 3_600_000} hours ago")

    async def delete(self, logs: list[SetAsideLog], why: str) -> int:
        """Delete `logs` and return their number. Raises `OSError`."""
        context = self._context
        for log in logs:
            logger.warning("deleting %s: %s", log.name, why)
            path = f"{context.directory}/{log.path}"
            await context.background.run(lambda path=path: _remove(context.disk, path))  # type: ignore[misc]  # bound now
            self.logs.remove(log)
        return len(logs)


def find_set_aside(disk: Disk, directory: str) -> list[SetAsideLog]:
    """Every log below `set_aside/` of a data directory. Raises `OSError`."""
    logs = []
    root = layout.SET_ASIDE_DIRECTORY
    for number, _, _ in disk.list_directory(f"{directory}/{root}"):
        for namespace, _, _ in disk.list_directory(f"{directory}/{root}/{number}"):
            for topic, _, _ in disk.list_directory(f"{directory}/{root}/{number}/{namespace}"):
                parent = f"{root}/{number}/{namespace}/{topic}"
                for name, _, _ in disk.list_directory(f"{directory}/{parent}"):
                    parsed = layout.parse_log_directory(namespace, topic, name)
                    if parsed is not None:
                        logs.append(_read_entry(disk, directory, f"{parent}/{name}", *parsed))
    return logs


def encode_reason(why: str, since_ms: int) -> bytes:
    """Encode the `REASON_FILE` file for a log whose offsets are unknown."""
    return seal(_MAGIC, _VERSION, json.dumps({"why": why, "since_ms": since_ms}).encode())


def _read_entry(disk: Disk, directory: str, path: str, partition: TopicPartition, log_id: int) -> SetAsideLog:
    why, since_ms = "unknown: the file with the reason is missing or damaged", 0
    file = f"{directory}/{path}/{REASON_FILE}"
    try:
        data = read_whole(disk, file)
        if data is not None:
            body = json.loads(bytes(unseal(_MAGIC, _VERSION, data, file)))
            why, since_ms = str(body["why"]), int(body["since_ms"])
    except (StorageError, ValueError, KeyError, TypeError) as error:
        logger.warning("%s: %s", file, error)
    size_bytes = sum(size for _, _, size in disk.list_directory(f"{directory}/{path}"))
    return SetAsideLog(partition, log_id, path, why, since_ms, size_bytes)


def free_path(disk: Disk, directory: str, partition: TopicPartition, log_id: int) -> str:
    """Return an unused path for the log below `set_aside/<number>/`, and durably create its parent directories."""
    inner = layout.log_directory(partition, log_id)
    parent, _, name = inner.rpartition("/")
    for number in range(1, NAMES_MAX):
        root = f"{layout.SET_ASIDE_DIRECTORY}/{number}"
        existing = {each for each, _, _ in disk.list_directory(f"{directory}/{root}/{parent}")}
        if name not in existing:
            target = f"{directory}/{root}/{parent}"
            disk.make_directory(target)
            while target != directory:  # each new directory's entry is durable before anything moves there
                target = target.rpartition("/")[0]
                disk.sync_directory(target)
            return f"{root}/{inner}"
    raise OSError(f"{directory}/{layout.SET_ASIDE_DIRECTORY} holds {NAMES_MAX - 1} logs named {inner}")


def _remove(disk: Disk, path: str) -> None:
    disk.remove_tree(path)
    for _ in range(3):  # the topic's, the namespace's and the number's directory, if that was the last one
        path = path.rpartition("/")[0]
        disk.remove_empty_directory(path)
