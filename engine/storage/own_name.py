"""Detection of log directories that were moved to another log's path.

A batch does not name its partition, so a misplaced directory would serve another partition's records. The
file `partition` in each log directory holds its expected path relative to the data directory. It is not
synced: if it is missing or torn, the directory is trusted and the file rewritten.
"""

from collections.abc import Iterator
from contextlib import suppress
from typing import NamedTuple

from engine.model.ids import TopicPartition
from engine.storage import layout
from engine.storage.disk import Disk
from engine.storage.set_aside import REASON_FILE, encode_reason, free_path

FILE = layout.PARTITION_FILE
_BYTES_MAX = 1024


class _Misplaced(NamedTuple):
    path: str
    """The directory's actual path, relative to the data directory."""
    expected_path: str
    """The directory's expected path."""
    partition: TopicPartition
    log_id: int


def write_name(disk: Disk, directory: str, path: str) -> None:
    """Write the `partition` file of the log directory `path` (relative to the data directory), ignoring disk errors."""
    with suppress(OSError):
        handle = disk.open(f"{directory}/{path}/{FILE}", create=True)
        try:
            disk.truncate(handle, 0)
            disk.write(handle, [f"{path}\n".encode()], 0)
        finally:
            disk.close(handle)


def restore_misplaced(disk: Disk, directory: str, now_ms: int) -> list[str]:
    """Move each misplaced log to its own path, or to `set_aside/` if that is taken. Return a message for
    each.

    Call it before anything else reads the logs. Raises `OSError`.
    """
    moved = []
    for misplaced in list(_find_misplaced(disk, directory)):
        reason = f"it occupied the path {misplaced.path}"
        disk_path = f"{directory}/{misplaced.path}"
        handle = disk.open(f"{disk_path}/{REASON_FILE}", create=True)
        try:
            disk.write(handle, [encode_reason(reason, now_ms)], 0)
            disk.sync(handle)
        finally:
            disk.close(handle)
        aside = free_path(disk, directory, misplaced.partition, misplaced.log_id)
        _move(disk, disk_path, f"{directory}/{aside}")
        moved.append((misplaced, aside))
    for misplaced, _ in moved:
        if misplaced.path.lower() == misplaced.expected_path.lower():
            _remove_old_spelling(disk, f"{directory}/{misplaced.path.rpartition('/')[0]}")
    messages = []
    for misplaced, aside in moved:
        parent, _, name = misplaced.expected_path.rpartition("/")
        parent_path = f"{directory}/{parent}"
        if name in {each for each, _, _ in disk.list_directory(parent_path)}:
            to = f"{aside}, because {misplaced.expected_path} exists"
        else:
            disk.make_directory(parent_path)
            _move(disk, f"{directory}/{aside}", f"{parent_path}/{name}")
            disk.unlink(f"{parent_path}/{name}/{REASON_FILE}")
            to = misplaced.expected_path
        messages.append(f"{misplaced.path} held the files of {misplaced.partition}; they were moved to {to}")
    return messages


def _remove_old_spelling(disk: Disk, path: str) -> None:
    """Remove a deleted topic's directory if it is unused. Where case is ignored, it captures the logs of a namesake."""
    with suppress(OSError):
        disk.unlink(f"{path}/.DS_Store")  # left by the Finder of macOS
    with suppress(OSError):
        disk.remove_empty_directory(path)


def _find_misplaced(disk: Disk, directory: str) -> Iterator[_Misplaced]:
    for namespace, topic in layout.topic_directories(disk, directory):
        for name, _, _ in disk.list_directory(f"{directory}/{namespace}/{topic}"):
            if layout.parse_log_directory(namespace, topic, name) is None:
                continue
            path = f"{namespace}/{topic}/{name}"
            expected_path = _read_name(disk, f"{directory}/{path}/{FILE}")
            if expected_path is None:
                write_name(disk, directory, path)
            elif expected_path[0] != path:
                yield _Misplaced(path, *expected_path)


def _read_name(disk: Disk, path: str) -> tuple[str, TopicPartition, int] | None:
    """Return the path, partition and log id in a `partition` file, or None if it is missing or invalid."""
    try:
        handle = disk.open(path)
    except FileNotFoundError:
        return None
    try:
        data = disk.read(handle, _BYTES_MAX, 0)
    finally:
        disk.close(handle)
    text = bytes(data).decode("ascii", "replace")
    parts = text.removesuffix("\n").split("/")
    if not text.endswith("\n") or len(parts) != 3:
        return None
    parsed = layout.parse_log_directory(*parts)
    try:
        if parsed is None or layout.log_directory(*parsed) != text[:-1]:
            return None
    except ValueError:
        return None
    return text[:-1], *parsed


def _move(disk: Disk, old: str, new: str) -> None:
    disk.rename(old, new)
    disk.sync_directory(new.rpartition("/")[0])
    disk.sync_directory(old.rpartition("/")[0])
