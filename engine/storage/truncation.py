"""Shortening of logs: trimming the start, truncating the end, and restarting at an offset.

A checkpoint makes each change durable before any file is removed, so a crash in between can leave extra data
but never a hole. Loop thread only; file operations run on the background thread.
"""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from functools import partial

from engine.base.errors import invariant
from engine.storage import log_end
from engine.storage.checkpointer import Checkpointer
from engine.storage.context import StorageContext
from engine.storage.error_policy import Operation, log_error
from engine.storage.errors import OffsetOutOfRange, StorageError, StorageSuspended
from engine.storage.log import Log
from engine.storage.log_faults import LogFaults
from engine.storage.log_lifecycle import Event, State
from engine.storage.swaps import Swapper


class Truncator:
    """Trims and truncates the logs of one storage."""

    def __init__(
        self, context: StorageContext, checkpointer: Checkpointer, faults: LogFaults, swapper: Swapper
    ) -> None:
        self._context = context
        self._checkpointer = checkpointer
        self._faults = faults
        self._swapper = swapper

    # --- from the front

    async def trim_prefix(self, log: Log, offset: int) -> None:
        """Implement `Log.trim_prefix`: checkpoint the new start offset, then remove the files below it."""
        if offset > min(log.bounds.deleted_below, log.saved_start_offset):
            await self._prepare_start(log, offset)
            if offset > log.bounds.deleted_below:
                log.delete_before(offset)
            await self._save_start(log, offset)

    async def drop_prefix(self, log: Log, offset: int) -> None:
        """Implement `Log.drop_prefix`."""
        await self._prepare_start(log, offset)
        if offset > log.local_start_offset:
            log.drop_before(offset)
        await self._save_start(log, offset)

    async def _prepare_start(self, log: Log, offset: int) -> None:
        """Make the records below `offset` durable. Raises `OffsetOutOfRange`."""
        if offset > log.local_start_offset and log.on_start_moved is not None:
            with suppress(OSError, StorageError):  # the callback locates this batch, and reports a failure
                await log.load(log, offset, 1, log.durable_offset)
        if offset > log.end_offset:
            raise OffsetOutOfRange(offset, log.start_offset, log.end_offset)
        if log.durable_offset < offset:
            await self._context.flusher.run(lambda: None)
            await asyncio.sleep(0)
            if log.durable_offset < offset:
                raise OffsetOutOfRange(offset, log.start_offset, log.durable_offset)

    async def _save_start(self, log: Log, offset: int) -> None:
        if offset == log.end_offset and log.active.size and log.state is State.OPEN:
            log.roll()
        await self._checkpointer.run()
        await self.drop_trimmed(log)

    async def drop_trimmed(self, log: Log) -> None:
        """Remove the segments that are entirely below both the saved start offset and the recovery point."""
        async with self._context.files_lock:
            # Housekeeping returns to a log whose swap is still being retried.
            if log.state is not State.DELETED and log not in self._swapper.unfinished:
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
            # By a retry, another log may have the directory.
            for segment in () if log.state is State.DELETED else dropped:
                self._context.disk.unlink(segment.path)
                self._context.disk.unlink(segment.index_path)

        await self._context.background.attempt(partial(self._context.background.run, remove))

    # --- from the back

    async def truncate(self, log: Log, offset: int) -> None:
        """Implement `Log.truncate`.

        First sync everything, because the frames of the remaining records are about to be invalidated too.
        Then write a checkpoint that invalidates them and moves the recovery point back. Finally truncate the
        files. A crash in between leaves more of the old tail, never a hole.
        """
        if log.error is not None and log.state.has_stopped:
            raise type(log.error)(*log.error.args)
        if offset >= log.end_offset:
            return
        if offset < log.local_start_offset:
            raise OffsetOutOfRange(offset, log.local_start_offset, log.end_offset)
        if log.damage:  # a cut within a damaged range drops all of its bytes
            await log.context.scrubber.retry_unreadable(log)
        async with self._synced(log):
            await self._context.files.readers.when_cached(log, lambda: log_end.cut(log, offset))
            await self._faults.finish_truncation(log, log.end_offset)

    async def restart_at(self, log: Log, offset: int) -> None:
        """Implement `Log.restart_at`: checkpoint the new start offset, then remove the old files and snapshots."""
        invariant(log.local_start_offset == log.end_offset, f"{log.partition} is not empty")
        async with self._synced(log):
            log_end.begin_at(log, offset)
            await self._faults.finish_truncation(log, -1)

    @asynccontextmanager
    async def _synced(self, log: Log) -> AsyncIterator[None]:
        """Suspend and sync the log, and hold `files_lock`. Raises `StorageError` with the log unchanged."""
        if (refusal := log.error) is not None:
            raise type(refusal)(*refusal.args)
        own = StorageSuspended(f"{log.partition} is being truncated")
        log.transition(Event.TRUNCATE, own)
        try:
            await self._context.flusher.run(lambda: None)
            await asyncio.sleep(0)
            async with self._context.files_lock:
                try:
                    await self._swapper.finish(log)
                    await self._checkpointer.run()
                except OSError as error:
                    raise log_error(
                        f"{log.partition} cannot be truncated now", Operation.MAINTENANCE, error
                    ) from error
                if log.error is not own or log.recovery_offset != log.end_offset:
                    refusal = log.error or own
                    raise type(refusal)(*refusal.args)
                yield
        finally:
            if log.error is own and log not in self._faults.suspended:
                log.transition(Event.RESUME)
            log.context.changed(log)
