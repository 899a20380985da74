"""Shortening of logs: trimming the start, truncating the end, and restarting at an offset.

A checkpoint makes each change durable before any file is removed, so a crash in between can leave extra data
but never a hole. Loop thread only; file operations run on the flusher or the background thread.
"""

import asyncio
import errno
from contextlib import suppress

from engine.base.errors import invariant
from engine.storage import layout, log_end
from engine.storage.checkpointer import Checkpointer
from engine.storage.context import StorageContext
from engine.storage.errors import OffsetOutOfRange, StorageError, StorageFailed, StorageFull
from engine.storage.log import Log
from engine.storage.snapshots import drop_above


class Truncator:
    """Trims and truncates the logs of one storage."""

    def __init__(self, context: StorageContext, checkpointer: Checkpointer, failed: dict[Log, None]) -> None:
        """A log whose truncation fails is added to `failed`."""
        self._failed = failed
        self._context = context
        self._checkpointer = checkpointer

    # --- from the front

    async def trim_prefix(self, log: Log, offset: int) -> None:
        """Implement `Log.trim_prefix`: checkpoint the new start offset, then remove the files below it."""
        if offset > log.local_start_offset and log.on_start_moved is not None:
            with suppress(OSError, StorageError):  # the callback locates this batch, and reports a failure
                await log.load(log, offset, 1, log.durable_offset)
        if offset > log.end_offset:
            raise OffsetOutOfRange(offset, log.start_offset, log.end_offset)
        if offset <= min(log.start_offset, log.saved_start_offset):
            return
        if log.durable_offset < offset:
            await self._context.flusher.run(lambda: None)
            await asyncio.sleep(0)
            if log.durable_offset < offset:
                raise OffsetOutOfRange(offset, log.start_offset, log.durable_offset)
        if offset > log.start_offset:
            log.delete_before(offset)
        if offset == log.end_offset and log.active.size:
            log.roll()
        await self._checkpointer.run()
        await self.drop_trimmed(log)

    async def drop_trimmed(self, log: Log) -> None:
        """Remove the segments that are entirely below both the saved start offset and the recovery point."""
        async with self._context.files_lock:
            if not log.deleted:
                await self._drop_trimmed(log)

    async def _drop_trimmed(self, log: Log) -> None:
        limit = min(log.saved_start_offset, log.recovery_base)
        dropped = []
        while len(log.segments) > 1 and log.bases[1] <= limit and log.segments[0] is not log.durable_segment:
            dropped.append(log.segments.pop(0))
            log.bases.pop(0)
        if not dropped:
            return
        log.segments_version += 1
        log.context.changed(log)
        log.unread.difference_update(dropped)
        for segment in dropped:
            self._context.files.forget(segment.path)
            self._context.indexes.forget(segment)

        def remove() -> None:
            for segment in dropped:
                self._context.disk.unlink(segment.path)
                self._context.disk.unlink(segment.index_path)

        await self._context.background.run(remove)

    # --- from the back

    async def truncate(self, log: Log, offset: int) -> None:
        """Implement `Log.truncate`.

        First sync everything, because the frames of the remaining records are about to be invalidated too.
        Then write a checkpoint that invalidates them and moves the recovery point back. Finally truncate the
        files. A crash in between leaves more of the old tail, never a hole.
        """
        if log.failed is not None:
            raise type(log.failed)(*log.failed.args)
        if offset >= log.end_offset:
            return
        if offset < log.local_start_offset:
            raise OffsetOutOfRange(offset, log.local_start_offset, log.end_offset)
        if log.suspended is not None:
            raise type(log.suspended)(*log.suspended.args)
        log.suspended = StorageFailed(f"{log.partition} is being truncated")
        try:
            await self._context.flusher.run(lambda: None)
            await asyncio.sleep(0)
            async with self._context.files_lock:
                await self._checkpoint_before(log)
                if log.failed is not None:
                    raise type(log.failed)(*log.failed.args)
                await self._context.files.readers.when_cached(log, lambda: log_end.cut(log, offset))
                log.floor_lsn = self._context.flushed_lsn
                await self._checkpointer.run()
                await self.truncate_files(log)
            end_offset = log.end_offset
            await self._context.background.run(
                lambda: drop_above(self._context.disk, log.directory, end_offset)
            )
        finally:
            log.suspended = None
            log.context.changed(log)

    async def restart_at(self, log: Log, offset: int) -> None:
        """Implement `Log.restart_at`: checkpoint the new start offset, then remove the old files and snapshots."""
        invariant(log.local_start_offset == log.end_offset, f"{log.partition} is not empty")
        if log.failed is not None:
            raise type(log.failed)(*log.failed.args)
        log.suspended = StorageFailed(f"{log.partition} is being reset")
        try:
            await self._context.flusher.run(lambda: None)
            await asyncio.sleep(0)
            async with self._context.files_lock:
                await self._checkpoint_before(log)
                log_end.begin_at(log, offset)
                log.floor_lsn = self._context.flushed_lsn
                await self._checkpointer.run()
                await self.truncate_files(log)
            await self._context.background.run(lambda: drop_above(self._context.disk, log.directory, -1))
        finally:
            log.suspended = None
            log.context.changed(log)

    async def _checkpoint_before(self, log: Log) -> None:
        """Checkpoint before changing anything, so that a full disk raises `StorageFull` with the log intact."""
        try:
            await self._checkpointer.run()
        except OSError as error:
            if error.errno not in {errno.ENOSPC, errno.EDQUOT}:
                raise
            raise StorageFull(f"{log.partition} cannot be truncated now: {error}") from error

    async def truncate_files(self, log: Log) -> None:
        """Truncate the log's files to match its in-memory state. An error fails the log."""
        keep = set(log.bases)  # not paths: compaction may be renaming a `.swap` file
        active = log.active

        def cut() -> None:
            for name, _, _ in self._context.disk.list_directory(log.directory):
                path = f"{log.directory}/{name}"
                base = layout.parse_numbered(name, "log")
                if base is not None and base not in keep:
                    self._context.files.forget(path)
                    self._context.disk.unlink(path)
                    self._context.disk.unlink(f"{log.directory}/{layout.numbered(base, 'index')}")
            if active.on_disk:
                self._context.disk.unlink(active.index_path)
                file = self._context.files.get(active.path)  # the reference keeps an evicted file open
                self._context.disk.truncate(file.fd, active.size)
                self._context.disk.sync(file.fd)
            else:
                # Its first write may have failed half-way.
                self._context.files.forget(active.path)
                self._context.disk.unlink(active.path)
            self._context.disk.sync_directory(log.directory)
            self._context.flusher.unblock(log)

        try:
            await self._context.flusher.run(cut)
        except OSError as error:
            log.failed = StorageFailed(f"{log.partition}: {error}")
            log.pinned_lsn = self._checkpointer.wal_floor
            self._failed[log] = None
            raise log.failed from error
