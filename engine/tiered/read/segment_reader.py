"""Reads the batches of one remote segment through the object cache.

A segment is read in fixed-size chunks. A batch is located by a saved cursor, by the segment's index, or by
scanning from the start. Every returned batch has a verified checksum; a corrupt chunk is downloaded once
more.

Called on the event loop; the cache's threads scan the batches.
"""

from collections.abc import Awaitable, Callable, Iterator
from typing import NamedTuple

from engine.base.bounded import BoundedDict
from engine.objectstore.cache import Download, ObjectCache, Piece
from engine.objectstore.errors import ObjectMissing
from engine.partition.remote import SegmentBatches
from engine.storage.errors import CorruptFile
from engine.storage.lookup import TimestampOffset, may_match, newest_from, search_batch
from engine.storage.read_plan import FileSlice
from engine.storage.scan import plausible, scan_batches
from engine.storage.segment_index import SegmentIndex
from engine.wire.batch_header import HEADER_BYTES, BatchHeader, crc_matches, parse_header
from engine.wire.records import newest_timestamp

INDEXES_MAX = 16
"""Number of cached segment indexes, each at most a few hundred KiB."""
CURSORS_MAX = 1000
_INTERVAL_BYTES = 4096


class SegmentObject(NamedTuple):
    """The keys and extent of a remote segment."""

    key: str
    index_key: str
    base_offset: int
    next_offset: int
    """The offset after the segment's last record."""
    size_bytes: int


class _Chunks:
    """Consecutive chunks of a segment, addressed by position within the segment."""

    def __init__(self, chunk_bytes: int, first: int, pieces: list[Piece]) -> None:
        self._chunk_bytes = chunk_bytes
        self._first = first
        self.pieces = pieces
        self.end = first * chunk_bytes + sum(piece.length for piece in pieces)

    def read(self, length: int, position: int) -> bytes:
        """Read up to `length` bytes at `position`, stopping at the end of the last chunk."""
        result = []
        while length > 0 and position < self.end:
            number, at = divmod(position, self._chunk_bytes)
            data = self.pieces[number - self._first].read(length, at)
            if not data:
                break
            result.append(data)
            position += len(data)
            length -= len(data)
        return result[0] if len(result) == 1 else b"".join(result)

    def parts(self, start: int, end: int) -> list[FileSlice | memoryview]:
        """Return the byte range [start, end) as response parts."""
        result = []
        while start < end:
            number, at = divmod(start, self._chunk_bytes)
            length = min(end - start, self._chunk_bytes - at)
            result.append(self.pieces[number - self._first].part(at, length))
            start += length
        return result


class _ScanResult(NamedTuple):
    """The outcome of scanning some chunks: a result, or the position to continue from."""

    position: int
    result: object = None


class SegmentReader:
    """Reads and verifies the batches of remote segments."""

    def __init__(
        self,
        cache: ObjectCache,
        get: Callable[[str], Awaitable[bytes]],
        download: Download,
        chunk_bytes: int,
    ) -> None:
        """`get` downloads a whole small object and `download` a range of a large one. Both raise `StoreError`."""
        self.cache = cache
        self._download = download
        self._get = get
        self._chunk_bytes = chunk_bytes
        self._indexes: dict[str, SegmentIndex | None] = BoundedDict(INDEXES_MAX)
        self._cursors: dict[tuple[str, int], int] = BoundedDict(CURSORS_MAX)
        """Known batch positions, by (segment key, offset)."""

    async def read(self, segment: SegmentObject, offset: int, bytes_max: int) -> SegmentBatches | None:
        """Return whole batches starting with the one that contains `offset`, or None if the segment has no
        more.

        The first batch may exceed `bytes_max`. Raises `StoreError` or `CorruptFile`.
        """

        def scan(chunks: _Chunks, position: int) -> _ScanResult:
            ends: list[int] = []
            offsets: list[int] = []
            start, has_empty = position, False
            for at, header, batch in _batches(chunks, segment, position):
                position = at + header.total_bytes
                if header.next_offset <= offset:
                    start = position
                    continue
                if ends and position - start > bytes_max:
                    break
                _check(segment, at, header, batch)
                ends.append(position - start)
                offsets.append(header.next_offset)
                has_empty = has_empty or not header.record_count
            if not ends:
                return _ScanResult(position)
            end = start + ends[-1]
            return _ScanResult(
                end, SegmentBatches(chunks.parts(start, end), ends[-1], offsets[-1], ends, offsets, has_empty)
            )

        cursor = self._cursors.pop((segment.key, offset), None)
        position = await self._position(segment, offset) if cursor is None else cursor
        end, result = await self._search(segment, position, scan)
        if not isinstance(result, SegmentBatches):
            return None
        self._save_cursor(segment, result.next_offset, end)
        self._read_ahead(segment, end)
        return result

    async def first_record_at_timestamp(
        self, segment: SegmentObject, timestamp: int, start_offset: int
    ) -> TimestampOffset | None:
        """Return the first record from `start_offset` on that is not older than `timestamp` ms. Raises as `read`."""

        def scan(chunks: _Chunks, position: int) -> _ScanResult:
            for at, header, batch in _batches(chunks, segment, position):
                position = at + header.total_bytes
                if not may_match(header, timestamp, start_offset):
                    continue
                _check(segment, at, header, batch)
                result = search_batch(header, batch, timestamp, start_offset)
                if result is not None:
                    return _ScanResult(position, result)
            return _ScanResult(position)

        _, result = await self._search(segment, await self._time_position(segment, timestamp), scan)
        return result if isinstance(result, TimestampOffset) else None

    async def max_timestamp(self, segment: SegmentObject, start_offset: int = 0) -> int:
        """Return the largest timestamp of the segment's records from `start_offset` on, or -1. Raises as `read`."""
        newest = -1

        def scan(chunks: _Chunks, position: int) -> _ScanResult:
            nonlocal newest
            for at, header, batch in _batches(chunks, segment, position):
                position = at + header.total_bytes
                _check(segment, at, header, batch)
                if header.base_offset >= start_offset and header.record_count:
                    newest = max(newest, newest_timestamp(batch, header))
                elif header.next_offset > start_offset and (
                    match := newest_from(header, batch, start_offset)
                ):
                    newest = max(newest, match.timestamp)
            return _ScanResult(position)

        await self._search(segment, 0, scan)
        return newest

    async def _time_position(self, segment: SegmentObject, timestamp: int) -> int:
        """Return the position from which to scan for the first record at or after `timestamp`."""
        index = await self._index(segment)
        if index is None or not len(index.positions):
            return 0
        return index.positions[index.entry_before_unknown_times(timestamp)]

    def prefetch_start(self, segment: SegmentObject) -> None:
        self._read_ahead(segment, 0)

    async def _search(
        self, segment: SegmentObject, position: int, scan: Callable[[_Chunks, int], _ScanResult]
    ) -> _ScanResult:
        """Scan the segment from `position` with the callback, chunk by chunk, until it returns a result."""
        is_retry = False
        while position < segment.size_bytes:
            first = last = position // self._chunk_bytes
            pieces = [await self._chunk(segment, first)]
            while True:
                chunks = _Chunks(self._chunk_bytes, first, pieces)
                try:
                    scanned = await self.cache.run(lambda chunks=chunks, at=position: scan(chunks, at))  # type: ignore[misc]  # mypy knows no defaults of lambdas
                except CorruptFile:
                    if is_retry:
                        raise
                    is_retry = True
                    for piece in pieces:
                        await self.cache.drop(piece)
                    break
                if scanned.result is not None:
                    return scanned
                if chunks.end >= segment.size_bytes:
                    return _ScanResult(segment.size_bytes)
                if scanned.position // self._chunk_bytes > last:
                    position = scanned.position
                    break
                # A batch continues in the next chunk.
                position = scanned.position
                pieces = pieces[position // self._chunk_bytes - first :]
                first = position // self._chunk_bytes
                last += 1
                pieces.append(await self._chunk(segment, last))
        return _ScanResult(segment.size_bytes)

    async def _chunk(self, segment: SegmentObject, number: int) -> Piece:
        start = number * self._chunk_bytes
        length = min(self._chunk_bytes, segment.size_bytes - start)
        return await self.cache.get(segment.key, start, length, self._download)

    def _read_ahead(self, segment: SegmentObject, position: int) -> None:
        """Prefetch the next chunk once half of this one has been read."""
        start = (position + self._chunk_bytes // 2) // self._chunk_bytes * self._chunk_bytes
        if start < segment.size_bytes and (start > position or not position):
            length = min(self._chunk_bytes, segment.size_bytes - start)
            self.cache.prefetch(segment.key, start, length, self._download)

    async def _position(self, segment: SegmentObject, offset: int) -> int:
        """Return the position from which to scan for the batch that contains `offset`."""
        if offset <= segment.base_offset:
            return 0
        index = await self._index(segment)
        if index is None or not len(index.positions):
            return 0
        return index.positions[index.entry_for_offset(offset)]

    async def _index(self, segment: SegmentObject) -> SegmentIndex | None:
        """Return the segment's index, or None if it is missing or corrupt."""
        if segment.key in self._indexes:
            cached = self._indexes[segment.key] = self._indexes.pop(segment.key)
            return cached
        try:
            data = await self._get(segment.index_key)
            index = SegmentIndex.decode(data, segment.size_bytes, _INTERVAL_BYTES, segment.index_key)
        except ObjectMissing, CorruptFile:
            index = None
        self._indexes[segment.key] = index
        return index

    def _save_cursor(self, segment: SegmentObject, offset: int, position: int) -> None:
        self._cursors[segment.key, offset] = position


def _batches(
    chunks: _Chunks, segment: SegmentObject, position: int
) -> Iterator[tuple[int, BatchHeader, memoryview]]:
    """Yield (position, header, bytes) of each complete batch in `chunks`. Raises `CorruptFile` on invalid data."""
    offset_min = 0  # after a trim, earlier releases named an object by an offset inside its first batch
    for at, header, batch in scan_batches(chunks, position, chunks.end):
        is_inside = segment.base_offset <= header.last_offset < segment.next_offset
        if not is_inside or not offset_min <= header.base_offset <= header.last_offset:
            raise CorruptFile(f"{segment.key}: the batch at byte {at} has impossible offsets")
        yield at, header, batch
        offset_min, position = header.next_offset, at + header.total_bytes
    if chunks.end - position < HEADER_BYTES:
        if position != chunks.end == segment.size_bytes:
            raise CorruptFile(f"{segment.key}: no batch at byte {position}")
        return
    header = parse_header(chunks.read(HEADER_BYTES, position))
    if not plausible(header, offset_min) or position + header.total_bytes > segment.size_bytes:
        raise CorruptFile(f"{segment.key}: no batch at byte {position}")


def _check(segment: SegmentObject, at: int, header: BatchHeader, batch: memoryview) -> None:
    if not crc_matches(batch, 0, header):
        raise CorruptFile(f"{segment.key}: the batch at byte {at} does not match its checksum")
