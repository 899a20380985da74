"""Background verification of segment checksums, which also corrects timestamps that earlier releases left out.

At startup a segment is trusted if its size matches, because reading everything would take hours. It is
verified when a read or compaction finds an error, and by a periodic scrub of a few segments at a time.
"""

import logging
from collections import deque
from collections.abc import Mapping
from functools import partial
from math import inf
from typing import NamedTuple

from engine.storage.checked_file import replace_file
from engine.storage.checkpointer import Checkpointer
from engine.storage.context import StorageContext
from engine.storage.damage import (
    Damage,
    MaskedFile,
    Unreadable,
    describe,
    is_unreadable,
    merged,
    scan_for_damage,
)
from engine.storage.disk import Disk
from engine.storage.log import Log
from engine.storage.log_lifecycle import State
from engine.storage.open_files import OpenFile
from engine.storage.scan import WINDOW_BYTES
from engine.storage.segment import Segment
from engine.storage.segment_index import NO_TIMESTAMP, SegmentIndex

logger = logging.getLogger(__name__)

SCRUB_BYTES = 64 << 20
"""Bytes verified per round; at least one segment is."""


SCRUB_INTERVAL_S = 24 * 3600.0
"""The interval at which all segments are verified again, to detect corruption of data at rest."""
UNREADABLE_WAIT_S = 60.0
"""The time after which a log's unreadable records count as unrecoverable."""


class _ScanResult(NamedTuple):
    damage: tuple[Damage, ...]
    entries: SegmentIndex
    newest: tuple[int, int] = (NO_TIMESTAMP, -1)
    """The largest timestamp, and the base offset of the first batch with it."""


class Scrubber:
    """The checksum verifier of one storage. Loop thread only; segments are read on another thread."""

    def __init__(self, context: StorageContext, logs: Mapping[int, Log], checkpointer: Checkpointer) -> None:
        self._context = context
        self._logs = logs
        self._checkpointer = checkpointer
        self._waiting: deque[tuple[Log, Segment]] = deque()
        self._unverified: dict[Log, None] = {}
        """Logs that may have `unread` segments."""
        self._damaged: dict[Log, None] = {}
        """Logs that have had damage since the start."""
        self._unreadable_since: dict[Log, float] = {}
        self._checked_for_errors: set[Segment] = set()
        self._working = False
        self._next_scrub_at = context.clock.monotonic() + SCRUB_INTERVAL_S

    def recovered(self, log: Log) -> None:
        """Note a log that was found at startup, whose segments are trusted by their size until they are verified."""
        self._verify_later(log)
        if log.damage:
            self._damaged[log] = None

    def forget(self, log: Log) -> None:
        """Drop a removed log."""
        self._unverified.pop(log, None)
        self._damaged.pop(log, None)
        self._unreadable_since.pop(log, None)

    def damaged(self) -> list[Log]:
        """Return the logs with damage that is not repaired yet."""
        return [log for log in self._damaged if log.damage]

    def expects_recovery(self, log: Log) -> bool:
        """Return whether the log has had read errors for less than `UNREADABLE_WAIT_S`."""
        return (
            is_unreadable(log.damage)
            and self._context.clock.monotonic() < self._unreadable_since.get(log, -inf) + UNREADABLE_WAIT_S
        )

    def _verify_later(self, log: Log) -> None:
        for segment in log.segments:
            if segment.size:
                log.unread.add(segment)
                segment.unverified = range(segment.base_offset, segment.next_offset)
        if log.unread:
            self._unverified[log] = None

    def check_soon(self, log: Log, segment: Segment) -> None:
        if (log, segment) not in self._waiting and not self._context.closed:
            self._waiting.append((log, segment))
            if not self._working:
                self._working = True
                self._context.background.spawn(self._work)

    def check_file(self, path: str) -> None:
        """Verify the segment at `path` after a read error, at most once in a round of `scrub`."""
        directory = path.rpartition("/")[0]
        for log in self._logs.values():
            if log.directory == directory:
                for segment in log.segments:
                    if segment.path == path and segment not in self._checked_for_errors:
                        self._checked_for_errors.add(segment)
                        self.check_soon(log, segment)

    async def retry_unreadable(self, log: Log) -> None:
        """Serve the ranges again that the disk can read by now."""
        for segment, part in [(each, part) for each in log.segments for part in each.damage]:
            if isinstance(part, Unreadable) and await self._context.files.readers.run(
                self, partial(_is_readable, self._context.disk, segment.path, part)
            ):
                logger.warning("%s: offsets %d to %d can be read again", log.partition, part.start, part.end)
                await self.check(log, segment, cleared=part)

    async def scrub(self) -> None:
        """Verify some of the segments that were not verified since the start."""
        if self._context.clock.monotonic() >= self._next_scrub_at:
            self._next_scrub_at = self._context.clock.monotonic() + SCRUB_INTERVAL_S
            for log in self._logs.values():
                self._verify_later(log)
        self._checked_for_errors.clear()
        for log in self.damaged():
            await self.retry_unreadable(log)
        left = SCRUB_BYTES
        for log in tuple(self._unverified):
            for segment in tuple(log.unread):
                if left <= 0 or self._context.closed:
                    return
                left -= segment.size
                await self.check(log, segment)
            if not log.unread:
                self._unverified.pop(log, None)

    async def _work(self) -> None:
        try:
            while self._waiting and not self._context.closed:
                await self.check(*self._waiting[0])
                self._waiting.popleft()
        finally:
            self._working = False
            self._waiting.clear()

    async def check(self, log: Log, segment: Segment, *, cleared: Damage | None = None) -> None:
        """Verify the checksums of the segment's durable batches, and record any corruption.

        Known damage stays on record, except for `cleared`.
        """
        generation, size = log.generation, log.written_bytes(segment)
        if log.state.has_ended or segment not in log.segments:
            log.unread.discard(segment)
            return
        next_offset = segment.next_offset if size == segment.size else log.durable_offset
        interval_bytes = self._context.config.index_interval_bytes
        files, path = self._context.files, segment.path
        result = await files.readers.run(
            self, lambda: _scan_segment(log, segment, size, next_offset, interval_bytes)
        )
        if log.state is State.DELETED or log.generation != generation or segment not in log.segments:
            return
        # A file that was renamed meanwhile may have seemed missing, and dropped pages are about to be rewritten.
        if segment.path != path or log.needs_rewrite:
            return
        log.unread.discard(segment)
        known = [part for part in segment.damage if part is not cleared]
        self._note(
            log, segment, merged(known, result.damage), result.entries if size == segment.size else None
        )
        if not segment.timestamps_verified:
            await self._correct_timestamps(log, segment, size, result)

    async def _correct_timestamps(self, log: Log, segment: Segment, size: int, result: _ScanResult) -> None:
        """Correct the timestamps from the checkpoint and the index file by a scan of the first `size` bytes."""
        context, scanned, generation = self._context, result.entries, log.generation

        def correct_file() -> None:
            saved = context.indexes.read(segment)
            if saved is not None and saved[0].understates_timestamps(scanned):
                index = scanned if saved[1] == size else scanned.coarse(saved[1])
                replace_file(context.disk, segment.index_path, index.encode(min(size, saved[1])))

        async with context.files_lock:
            if log.state is State.DELETED or log.generation != generation or segment not in log.segments:
                return
            try:
                await context.background.run(correct_file)
            except OSError:
                return  # the next scan tries again
        if log.generation != generation:
            return
        if segment.index is not None:
            scanned.extend_from(segment.index, size, result.newest[0])
            segment.set_index(scanned)
            context.indexes.keep(segment)
        before = segment.max_timestamp
        segment.note_scanned(*result.newest)
        log.segments_version += segment.max_timestamp != before
        log.context.changed(log)

    def note(self, log: Log, damage: Damage) -> None:
        """Record damage that checksums cannot reveal, such as batches other than those that the replica wrote."""
        segment = log.segment_of(damage.start)
        self._note(log, segment, merged(segment.damage, (damage,)), None)

    def _note(
        self, log: Log, segment: Segment, damage: tuple[Damage, ...], index: SegmentIndex | None
    ) -> None:
        if damage == segment.damage:
            return
        for part in damage:
            if part not in segment.damage:
                logger.error("%s: %s", log.partition, describe(segment.path, part))
        if is_unreadable(damage) and not is_unreadable(log.damage):
            self._unreadable_since[log] = self._context.clock.monotonic()
        segment.damage = damage
        if index is None or segment is log.active:
            index = segment.index
        if index is not None:
            segment.set_index(index)
            self._context.indexes.keep(segment)
        segment.index_saved = False
        log.forget_cursors()
        log.segments_version += 1
        self._damaged[log] = None
        log.context.changed(log)
        log.damage_changed()
        self._checkpointer.request()


def _is_readable(disk: Disk, path: str, part: Damage) -> bool:
    try:
        file = OpenFile(disk, path)  # not the shared one, whose errors start another scan
        for position in range(part.position, part.stop, WINDOW_BYTES):
            file.read(min(WINDOW_BYTES, part.stop - position), position)
    except OSError:
        return False
    return True


def _scan_segment(
    log: Log, segment: Segment, size: int, next_offset: int, interval_bytes: int
) -> _ScanResult:
    """Scan a segment file, and return its corrupt ranges and an index of its intact batches."""
    index, largest, largest_offset = SegmentIndex(interval_bytes), NO_TIMESTAMP, -1
    damage: list[Damage] = []
    try:
        file = MaskedFile(log.readable(segment, wait=True))
    except FileNotFoundError:
        return _ScanResult((Damage(segment.base_offset, next_offset, 0, size),) if size else (), index)
    for item in scan_for_damage(file, size, base_offset=segment.base_offset, next_offset=next_offset):
        if isinstance(item, Damage):
            damage.append(file.classify(item))
            if (
                not item.position
            ):  # no search starts before the first entry, and the range may become readable
                index.add(item.start, 0, largest)
            index.insert(item.end, item.stop, largest)
        else:
            position, header = item
            index.add(header.base_offset, position, largest)
            if header.max_timestamp > largest:
                largest, largest_offset = header.max_timestamp, header.base_offset
    return _ScanResult(tuple(damage), index, (largest, largest_offset))
