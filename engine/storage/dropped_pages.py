"""Rewriting of the pages that a failed sync dropped (ADR 65). Background thread only.

The records come from the write-ahead log, or from memory if they are held. All others were synced before they
were acknowledged.
"""

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from engine.storage.disk import FREE_STEP_BYTES, Disk, eviction_windows
from engine.storage.errors import CorruptFile
from engine.storage.held_chunks import Held
from engine.storage.open_files import OpenFile, OpenFiles
from engine.storage.recovery.scan import WalFiles
from engine.storage.scan import checked_batches
from engine.storage.segment import Segment


class Extent(NamedTuple):
    """The bytes [start, stop) of a segment."""

    segment: Segment
    start: int
    stop: int


class Rewrite(NamedTuple):
    """The part of a log between its recovery point and its durable end."""

    extents: Mapping[int, Extent]
    """By the segment's base offset."""
    lsns: range
    """The part of the write-ahead log that has its frames."""
    held: Sequence[Held] = ()


def rewrite_logs(
    disk: Disk, files: OpenFiles, wal_directory: str, rewrites: Mapping[int, Rewrite]
) -> dict[int, OSError | CorruptFile]:
    """Durably rewrite logs, and return the errors by log id. Raises `OSError` if the write-ahead log is unreadable."""
    errors = _write_frames(disk, files, WalFiles(disk, wal_directory), rewrites)
    for log_id in rewrites.keys() - errors.keys():
        try:
            for (_, _, position, _, payload), _, path in rewrites[log_id].held:
                file = files.get(path)
                disk.write(file.fd, [payload], position)
            for extent in rewrites[log_id].extents.values():
                _rewrite_extent(disk, files.get(extent.segment.path), extent)
        except (OSError, CorruptFile) as error:
            errors[log_id] = error.with_traceback(None)
    return errors


def _write_frames(
    disk: Disk, files: OpenFiles, wal: WalFiles, rewrites: Mapping[int, Rewrite]
) -> dict[int, OSError | CorruptFile]:
    errors: dict[int, OSError | CorruptFile] = {}
    for frame in (frame for header, path in wal.headers for frame in wal.frames(header, path)):
        rewrite = rewrites.get(frame.log_id)
        if rewrite is None or frame.lsn not in rewrite.lsns or frame.log_id in errors:
            continue
        extent = rewrite.extents.get(frame.segment_base)
        if extent is not None and extent.start <= frame.position < extent.stop:
            try:
                file = files.get(extent.segment.path)
                disk.write(file.fd, [frame.payload], frame.position)
            except OSError as error:
                # The traceback would keep `frame`, and so a whole file, in a reference cycle.
                errors[frame.log_id] = error.with_traceback(None)
    return errors


def _rewrite_extent(disk: Disk, file: OpenFile, extent: Extent) -> None:
    """Write the extent's cached bytes to the disk, and verify what the disk returns."""
    segment, start, stop = extent
    for window, position, length in eviction_windows(start, stop):
        disk.write(file.fd, [disk.read(file.fd, length, position)], position)
        disk.sync(file.fd)
        disk.evict(file.fd, window, FREE_STEP_BYTES)
    for _batch in checked_batches(
        file, start, stop, name=file.path, offset_min=segment.base_offset, offset_end=segment.next_offset
    ):
        pass
