"""Write-cached chunks that were written only to their segments, and stay in memory until they are durable (ADR 70).

A failed sync may drop their pages. The log is then rewritten from these copies, which are first added to the
write-ahead log if it has room.
"""

import threading
from collections.abc import Collection, Iterable
from contextlib import suppress
from functools import partial
from typing import NamedTuple

from engine.base.errors import invariant
from engine.storage.chunk import Chunk, FlushedLog
from engine.storage.disk import Disk
from engine.storage.open_files import OpenFiles
from engine.storage.wal_frame import Entry

LOGS_MAX = 8
"""The maximum number of logs with held chunks. Each needs a sync of its own, and that many run at once."""


class Held(NamedTuple):
    """A chunk's frame, the offset after its records, and the path of its segment."""

    entry: Entry
    end_offset: int
    path: str


class HeldChunks:
    """The held chunks of one shard. Those of a log are in one segment, whose first chunk was durable. Any thread."""

    def __init__(self, disk: Disk, files: OpenFiles) -> None:
        self._disk = disk
        self._files = files
        self._lock = threading.Lock()
        self.by_log: dict[FlushedLog, tuple[Held, ...]] = {}
        """Only logs that have held chunks."""
        self.size = 0

    def add(self, chunk: Chunk) -> None:
        """Keep a copy of a written chunk. Its buffers may be parts of much larger requests."""
        log_id, base, position, offset, payload = chunk.entry()
        held = Held((log_id, base, position, offset, bytes(payload)), chunk.end_offset, chunk.segment.path)
        with self._lock:
            before = self.by_log.get(chunk.log, ())
            invariant(not before or before[-1].path == held.path, "a log holds chunks of one segment")
            invariant(before or len(self.by_log) < LOGS_MAX, "too many logs hold chunks")
            self.by_log[chunk.log] = (*before, held)
            self.size += chunk.size

    def of(self, log: FlushedLog, upto: int | None = None) -> list[Held]:
        """Return the log's chunks, or those that end at or below an offset."""
        return [each for each in self.by_log.get(log, ()) if upto is None or each.end_offset <= upto]

    def end_before(self, log: FlushedLog, end_offset: int) -> int:
        """Return `end_offset`, lowered to the log's first held chunk, which a power cut may lose."""
        return min((end_offset, *(each.entry[3] for each in self.of(log))))

    def release(self, log: FlushedLog, chunks: Iterable[Held]) -> None:
        """Drop chunks that are durable or discarded. They are matched by identity, since offsets are used again."""
        released = set(map(id, chunks))
        with self._lock:
            before = self.by_log.get(log, ())
            self.size -= sum(len(each.entry[4]) for each in before if id(each) in released)
            if kept := tuple(each for each in before if id(each) not in released):
                self.by_log[log] = kept
            else:
                self.by_log.pop(log, None)

    def release_all(self, log: FlushedLog, upto: int | None = None) -> None:
        """Drop the log's chunks, or those that end at or below an offset."""
        if chunks := self.of(log, upto):
            self.release(log, chunks)

    def sync[AnyLog: FlushedLog](self, logs: Collection[AnyLog]) -> list[tuple[AnyLog, OSError]]:
        """Sync and release the chunks of these logs, and return the failures. Not on the loop."""
        holding = [log for log in logs if log in self.by_log]
        errors = self._disk.begin_syncs([partial(self._sync, log) for log in holding])() if holding else []
        return [(log, error) for log, error in zip(holding, errors, strict=True) if error is not None]

    def _sync(self, log: FlushedLog) -> None:
        if chunks := self.of(log):
            with suppress(FileNotFoundError):  # as in `sync_files`
                file = self._files.get(chunks[0].path)  # the reference keeps it open
                log.syncs.run(self._disk.sync, file.fd)
            self.release(log, chunks)
