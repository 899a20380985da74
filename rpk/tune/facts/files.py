"""Snapshots of the files that tuners create or replace."""

from dataclasses import dataclass
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from rpk.system.host import HostReader


@dataclass(frozen=True, slots=True, kw_only=True)
class FileText:
    """A file's text and permission bits. Bytes that are not UTF-8 are kept as surrogates."""

    text: str
    mode: int


@dataclass(frozen=True, slots=True, kw_only=True)
class LargeFile:
    """Facts about the ballast file. `size_bytes` is None if it does not exist.

    data_beyond: it has data after the desired size, which truncation would lose. missing: parent directories
    that do not exist, outermost first.
    """

    path: str
    size_bytes: int | None
    data_beyond: bool
    missing: tuple[str, ...]
    free_bytes: int


def snapshot(host: HostReader, path: str) -> FileText | None:
    """Return the file's text and mode, or None if it is missing or unreadable."""
    data = host.read_bytes(path)
    status = host.status(path)
    if data is None or status is None:
        return None
    return FileText(text=data.decode("utf-8", "surrogateescape"), mode=status.mode)


def probe_large_file(host: HostReader, path: str, desired_bytes: int) -> LargeFile:
    """Inspect the ballast file and the free space of its file system."""
    status = host.status(path)
    parent = path.rpartition("/")[0] or "/"
    missing: list[str] = []
    while parent != "/" and not host.exists(parent):
        missing.insert(0, parent)
        parent = parent.rpartition("/")[0] or "/"
    space = host.space(parent)
    return LargeFile(
        path=path,
        size_bytes=status.size_bytes if status is not None and not status.directory else None,
        data_beyond=status is not None
        and status.size_bytes > desired_bytes
        and host.has_data(path, desired_bytes),
        missing=tuple(missing),
        free_bytes=space.free_bytes if space is not None else 0,
    )
