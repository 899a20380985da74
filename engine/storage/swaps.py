"""Replacement of sealed segments by a new file, for compaction and repair (ADR 65).

1. `stage` names the complete file `.swap`, and moves readers to it.
2. The next checkpoint lists the new segment. This is the only commit point: before it, no old segment is touched.
3. `finish` removes the old files and gives the new one its segment name. After an error it is retried, and the log's
   other segments stay as they are until then.

`recovery.swaps` decides what becomes of a `.swap` file after a crash.
"""

import asyncio
from collections.abc import Sequence
from functools import partial
from typing import NamedTuple

from engine.base.tasks import shielded
from engine.storage import layout
from engine.storage.checkpointer import Checkpointer
from engine.storage.compaction import mark_compacted, remove_outputs
from engine.storage.context import StorageContext
from engine.storage.log import Log
from engine.storage.segment import Segment


class Swap(NamedTuple):
    """Consecutive segments, which end at the base offset `end`, and their replacement in a synced file."""

    old: list[Segment]
    new: Segment
    end: int
    is_compacted: bool = False
    index_entries: Sequence[Sequence[int]] = ()


def replacement_of(old: Sequence[Segment], path: str, size: int) -> Segment:
    """Return the segment that replaces `old`, without its largest timestamp."""
    segment = Segment(old[0].directory, old[0].base_offset, None, old[0].created_ms)
    segment.path = path
    segment.size = segment.synced_bytes = size
    segment.next_offset = old[-1].next_offset
    segment.written_ms = max(part.written_ms for part in old)
    segment.on_disk = True
    return segment


class Swapper:
    """The swaps of one storage. Loop thread only; callers hold `files_lock`."""

    def __init__(self, context: StorageContext, checkpointer: Checkpointer) -> None:
        self._context = context
        self._checkpointer = checkpointer
        self.unfinished: dict[Log, Sequence[Swap]] = {}
        """The logs that may have `.swap` files, each with the swaps that its readers use."""
        self._needs_checkpoint = False

    async def stage(self, log: Log, swaps: Sequence[Swap]) -> None:
        """Apply all swaps in memory, or none if this raises `OSError` or `StorageError`. Then call `finish`."""
        context, disk = self._context, self._context.disk
        await self.finish(log)
        self.unfinished[log] = ()
        context.background.retry_later(self._finish_all)

        def rename() -> None:
            for swap in swaps:
                disk.unlink(swap.new.index_path)
                path = f"{log.directory}/{layout.ranged(swap.new.base_offset, swap.end, 'swap')}"
                disk.rename(swap.new.path, path)
                swap.new.path = path
            disk.sync_directory(log.directory)

        await context.background.run(rename)
        self.unfinished[log] = swaps
        self._needs_checkpoint = True
        for swap in swaps:
            log.unread.difference_update(swap.old)
            log.replace_segments(swap.old, swap.new)
            for part in swap.old:
                context.indexes.forget(part)

    async def finish(self, log: Log) -> None:
        """Commit and complete the log's staged swaps, if it has any. Raises `OSError` or `StorageError`."""
        context, swaps = self._context, self.unfinished.get(log)
        if swaps is None:
            return
        if swaps:
            if self._needs_checkpoint:
                await self._checkpointer.run()
                self._needs_checkpoint = False
            await context.background.run(partial(self._remove_old, log, swaps))
            for swap in swaps:
                await self._rename(swap.new, swap.old[0].path)
        else:
            await context.background.run(partial(remove_outputs, context.disk, log.directory, "swap"))
        await context.background.run(partial(context.disk.sync_directory, log.directory))
        del self.unfinished[log]

    async def _finish_all(self) -> None:
        async with self._context.files_lock:
            for log in list(self.unfinished):
                self.unfinished[log] = self.unfinished.pop(log)  # if it fails again, the others go first
                await self.finish(log)

    def _remove_old(self, log: Log, swaps: Sequence[Swap]) -> None:
        context, disk = self._context, self._context.disk
        if swaps[-1].is_compacted:
            mark_compacted(disk, log.directory, swaps[-1].end)
        for swap in swaps:
            for part in swap.old:
                context.files.forget(part.path)
                disk.unlink(part.index_path)
            for part in swap.old[1:]:
                disk.unlink(part.path)
            context.indexes.write_entries(swap.new, swap.index_entries)
        # Before the rename, because only the name of the swap marks the old files as obsolete.
        disk.sync_directory(log.directory)

    async def _rename(self, segment: Segment, final: str) -> None:
        """Rename a `.swap` file over the first old segment. Readers keep their open descriptors."""
        if segment.path == final:
            return
        context = self._context
        in_thread = context.background.run_metadata
        replaced = await in_thread(partial(context.files.keep_open, [final]))
        file = await in_thread(partial(context.files.get, segment.path))
        with context.files.renaming(file, final):
            rename = asyncio.ensure_future(in_thread(partial(context.disk.rename, segment.path, final)))
            try:
                await shielded(rename)
            finally:
                await asyncio.wait([rename])  # a cancellation does not stop the thread
                if rename.exception() is None:
                    segment.path = final
        if replaced:
            await context.background.run(replaced.clear)
