"""Repair of a damaged segment: a new file is built from its intact parts and from other replicas' batches.

Call `begin`, then `copy` and `add` in offset order, then `finish` to replace the old file.
"""

from functools import partial
from typing import TYPE_CHECKING

from engine.storage.log import Log
from engine.storage.log_lifecycle import State
from engine.storage.open_files import OpenFile
from engine.storage.segment import Segment
from engine.storage.swaps import Swap, replacement_of
from engine.wire.aborted import AbortedTransactions

if TYPE_CHECKING:
    from engine.storage.storage import Storage

_COPY_BYTES = 4 << 20


class SegmentRewrite:
    """The rewrite of one segment, which ends with `finish` or `drop`. Loop thread only; file I/O runs in the
    background.
    """

    def __init__(self, storage: Storage, log: Log, segment: Segment) -> None:
        self.log = log
        self.segment = segment
        self._context = storage.context
        self._swapper = storage.swapper
        self._generation = log.generation
        self._path = f"{segment.path}.new"
        self._size = 0
        self._file: OpenFile | None = None

    @classmethod
    async def begin(cls, storage: Storage, log: Log, segment: Segment) -> SegmentRewrite | None:
        """Start rewriting a segment, or return None if it can still be written to. Raises `OSError`.

        The recovery point must be past the segment, or a restart would replay write-ahead frames over the new
        file.
        """
        if segment is log.active:
            if log.state is not State.OPEN or log.end_offset == segment.base_offset:
                return None
            log.roll()
        if log.recovery_base <= segment.base_offset:
            await storage.checkpointer.run()
        if log.recovery_base <= segment.base_offset or log.state is State.DELETED:
            return None
        rewrite = cls(storage, log, segment)
        await storage.context.background.run(rewrite._create)
        return rewrite

    def _create(self) -> None:
        self._context.disk.unlink(self._path)
        self._file = OpenFile(self._context.disk, self._path, create=True)

    async def copy(self, position: int, stop: int) -> None:
        """Copy bytes [position, stop) of the old file. Raises `OSError`."""
        while position < stop:
            length = min(_COPY_BYTES, stop - position)
            await self.add(
                await self._context.files.readers.run(self, partial(self._read_old, length, position))
            )
            position += length

    def _read_old(self, length: int, position: int) -> bytes:
        return self._context.files.get(self.segment.path).read(length, position)

    async def add(self, data: bytes | memoryview) -> None:
        """Append whole batches from another replica. Raises `OSError`.

        That replica may be less compacted, so aborted records below `Log.cleaned_offset` are filtered out.
        """
        log, segment = self.log, self.segment
        if log.transactions is not None and segment.base_offset < log.cleaned_offset:
            end = min(segment.next_offset, log.cleaned_offset)
            data = AbortedTransactions(log.transactions.all_aborted(segment.base_offset, end)).filter_out(
                bytes(data)
            )
        file, position = self._file, self._size
        if file is None or not data:
            return
        self._size += len(data)
        await self._context.background.run(lambda: self._context.disk.write(file.fd, [data], position))

    async def drop(self) -> None:
        """Abandon the rewrite; the old file stays."""
        self._file = None
        await self._context.background.run(lambda: self._context.disk.unlink(self._path))

    async def finish(self) -> bool:
        """Replace the segment by the new file, durably; False if the log no longer has the segment. Raises `OSError`."""
        context, log, old = self._context, self.log, self.segment
        disk, file = context.disk, self._file
        if file is None:
            return False
        await context.background.run(lambda: disk.write_back(file.fd, 0, self._size))
        await context.background.run(lambda: disk.sync(file.fd))
        async with context.files_lock:
            if log.state is State.DELETED or log.generation != self._generation or old not in log.segments:
                await self.drop()
                return False
            new = replacement_of([old], self._path, self._size)
            new.max_timestamp, new.max_timestamp_offset = old.max_timestamp, old.max_timestamp_offset
            new.timestamps_verified = old.timestamps_verified
            await self._swapper.stage(log, [Swap([old], new, old.next_offset)])
            await self._swapper.finish(log)
        return True
