"""Reads the batches that a log's placeholders reference, through the object cache.

Called on the event loop; the cache's threads read, verify and concatenate the bytes.
"""

from collections.abc import Callable
from typing import NamedTuple

from engine.objectstore.cache import Download, ObjectCache, Piece
from engine.partition.remote import SegmentBatches
from engine.storage.errors import CorruptFile
from engine.storage.read_plan import LogRead
from engine.tiered.cloud_topics.placeholder import Reference, batches_in, reference, restored
from engine.wire.batch_header import BatchHeader


class _SelectedBatch(NamedTuple):
    header: BatchHeader
    ref: Reference | None
    inline_bytes: bytes
    """The batch's bytes, if the log holds the batch itself."""


class SharedReader:
    """Resolves placeholders to batches in shared objects."""

    def __init__(self, cache: ObjectCache, download: Download, folder: Callable[[], str]) -> None:
        """`folder` returns the key prefix of the shared objects."""
        self.cache = cache
        self._download = download
        self._folder = folder

    async def read(self, read: LogRead, offset: int, bytes_max: int) -> SegmentBatches:
        """Return the batches of `read` from the one that holds `offset`: as many as fit, at least one.

        Raises `StoreError`, `CorruptFile`, `OSError`.
        """
        selected = await self.cache.run(lambda: _select_batches(read, offset, bytes_max))
        is_retry = False
        while True:
            pieces: dict[bytes, Piece] = {}
            for _, ref, _ in selected:
                if ref is not None and ref.object_id not in pieces:
                    key = self._folder() + ref.object_id.hex()
                    pieces[ref.object_id] = await self.cache.get(key, 0, ref.object_bytes, self._download)
            try:
                return await self.cache.run(lambda pieces=pieces: _joined(selected, pieces))  # type: ignore[misc]  # mypy knows no defaults of lambdas
            except CorruptFile:
                if is_retry:
                    raise
                is_retry = True
                for piece in pieces.values():
                    await self.cache.drop(piece)


def _select_batches(read: LogRead, offset: int, bytes_max: int) -> list[_SelectedBatch]:
    selected: list[_SelectedBatch] = []
    size = 0
    for header, batch in batches_in(read.checked()):
        if header.next_offset <= offset:
            continue
        ref = reference(batch, header)
        size += header.total_bytes if ref is None else ref.size
        if selected and size > bytes_max:
            break
        selected.append(_SelectedBatch(header, ref, bytes(batch) if ref is None else b""))
    return selected


def _joined(selected: list[_SelectedBatch], pieces: dict[bytes, Piece]) -> SegmentBatches:
    joined = bytearray()
    ends: list[int] = []
    for header, ref, inline_bytes in selected:
        if ref is None:
            joined += inline_bytes
        else:
            stored = pieces[ref.object_id].read(ref.size, ref.position)
            joined += restored(bytearray(stored), ref, header)
        ends.append(len(joined))
    offsets = [batch_info.header.next_offset for batch_info in selected]
    has_empty = any(ref is None and not header.record_count for header, ref, _ in selected)
    return SegmentBatches(
        (memoryview(joined),), len(joined), offsets[-1] if offsets else 0, ends, offsets, has_empty
    )
