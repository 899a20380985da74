"""A bounded LRU disk cache of object ranges.

A piece (a chunk of a segment, or a whole small object) is one file, named after the object and the piece's
first byte. It is written as `.part` and renamed, so a file with its final name is complete. Readers verify
the batch checksums and call `drop` on corruption. Missing files are downloaded again. If the disk is full,
the piece is kept in memory instead.

Called on the event loop; file I/O runs on the cache's own threads. Concurrent requests share one download,
which continues if they are cancelled, so that a retry finds it complete.
"""

import asyncio
import contextlib
import logging
import os
import resource
from collections.abc import AsyncIterator, Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

from engine.base.bounded import BoundedDict
from engine.base.conditions import RECENT_S, Kind
from engine.base.tasks import shielded
from engine.objectstore.errors import StoreError
from engine.storage.disk import Buffer, Disk
from engine.storage.open_files import OpenFile
from engine.storage.read_plan import FileSlice
from engine.storage.readers import Readers

THREADS_MAX = 4
DOWNLOADS_MAX = 4
"""Maximum number of concurrent downloads. Each holds one stream buffer in memory."""
STALLED_S = 30.0
"""A download fails after receiving nothing for this long."""
OPEN_FILES_MAX = 64
OPEN_FILES_DIVISOR = 64
"""The cache keeps at most one in this many of the process's descriptors, which connections leave free."""
MEMORY_PIECES_MAX = 2
"""Number of pieces kept in memory when the disk is full."""
ATTEMPTS_MAX = 5
TOUCH_INTERVAL_S = 60.0
"""Minimum interval between updates of a file's mtime, which preserves the LRU order across restarts."""
PART = ".part"


Download = Callable[[str, int, int], AsyncIterator[Buffer]]
"""Streams an object range, given (key, first byte, length), in chunks of any size. Raises `StoreError`."""
Stream = Callable[[], AsyncIterator[Buffer]]

_logger = logging.getLogger("engine.tiered")

CACHE_UNWRITABLE = Kind(
    name="tiered_cache_unwritable",
    area="tiered storage",
    summary="tiered records cannot be cached on disk, so reads download them repeatedly",
    fix="correct the error in the cause, or set cloud_storage_cache_directory in redpanda.yaml to a writable "
    "directory with free space and restart the broker",
    logger=_logger,
    expires_s=RECENT_S,
)


@dataclass(frozen=True, slots=True, kw_only=True)
class CacheLimits:
    """The limits on the cache's size."""

    bytes_max: int
    files_max: int
    free_bytes_min: int
    """Disk space to keep free for the logs."""


class Piece:
    """A cached object range: in memory, or in a file that stays readable while this object is referenced."""

    __slots__ = ("_file", "_memory", "length", "path")

    def __init__(self, path: str, length: int, file: OpenFile | None, memory: bytes = b"") -> None:
        self.path = path
        self.length = length
        self._file = file
        self._memory = memory

    def read(self, length: int, position: int) -> bytes:
        """Read up to `length` bytes from `position`. Blocks on disk I/O; callable from any thread."""
        if self._file is None:
            return self._memory[position : position + length]
        return self._file.read(length, position)

    def part(self, position: int, length: int) -> FileSlice | memoryview:
        """Return a range as a response part, without copying it."""
        if self._file is None:
            return memoryview(self._memory)[position : position + length]
        return FileSlice(self._file, position, length)


class _CacheFile:
    """A complete file of the cache."""

    __slots__ = ("length", "touched_s")

    def __init__(self, length: int, touched_s: float) -> None:
        self.length = length
        self.touched_s = touched_s


class ObjectCache:
    """Downloads object ranges and keeps them as files."""

    def __init__(
        self,
        directory: str,
        disk: Disk,
        limits: Callable[[], CacheLimits],
        wall_s: Callable[[], float],
    ) -> None:
        """Create the cache. The directory is not touched before the first `get`. `limits` runs on a thread."""
        self._directory = directory
        self._disk = disk
        self._limits = limits
        self._wall_s = wall_s
        self._threads = ThreadPoolExecutor(THREADS_MAX, "tiered-cache")
        self._readers = Readers()
        self._slots = asyncio.Semaphore(DOWNLOADS_MAX)
        self._opening: asyncio.Task[None] | None = None
        self._stored: dict[str, _CacheFile] = {}
        """The cached files by path, least recently used first."""
        share = resource.getrlimit(resource.RLIMIT_NOFILE)[0] // OPEN_FILES_DIVISOR
        self._open: dict[str, Piece] = BoundedDict(min(max(share, DOWNLOADS_MAX), OPEN_FILES_MAX))
        self._in_memory: dict[str, Piece] = BoundedDict(MEMORY_PIECES_MAX)
        self._downloads: dict[str, asyncio.Task[Piece]] = {}
        self._reserved_bytes = 0
        """Bytes reserved for downloads in progress."""
        self.stored_bytes = 0
        self.hits = 0
        self.misses = 0

    @property
    def files(self) -> int:
        return len(self._stored)

    async def run[T](self, work: Callable[[], T]) -> T:
        """Run `work`, such as reading a piece, on one of the cache's threads."""
        return await asyncio.get_running_loop().run_in_executor(self._threads, work)

    async def get(self, key: str, start: int, length: int, download: Download) -> Piece:
        """Return `length` bytes of the object `key` from `start`. Raises `StoreError`.

        A key identifies the same bytes in every bucket, so `download` may use any bucket.
        """
        path = f"{self._directory}/{key}_chunks/{start}"
        cached = self._open.get(path) or self._in_memory.get(path)
        if cached is not None and cached.length == length:
            self._mark_used(path)
            self.hits += 1
            return cached
        if self._opening is None:
            self._opening = asyncio.ensure_future(self._find_files())
        await shielded(self._opening)
        stored = self._stored.get(path)
        if stored is not None:
            if stored.length == length:
                with contextlib.suppress(OSError):
                    piece = Piece(
                        path,
                        length,
                        await self.run(lambda: OpenFile(self._disk, path, readers=self._readers)),
                    )
                    self.hits += 1
                    return self._keep_open(piece)
            await self._remove([path])
        return await shielded(self._start_download(key, path, start, length, download))

    def prefetch(self, key: str, start: int, length: int, download: Download) -> None:
        """Download a range in the background, if nothing else is being downloaded."""
        path = f"{self._directory}/{key}_chunks/{start}"
        if self._opening is not None and not self._downloads and path not in self._stored:
            self._start_download(key, path, start, length, download)

    async def drop(self, piece: Piece) -> None:
        """Discard a corrupt piece, so that the next `get` downloads it again."""
        self._in_memory.pop(piece.path, None)
        await self._remove([piece.path])

    async def shrink(self) -> None:
        """Evict pieces until the cache is within its limits and the logs have space."""
        if self._stored:
            await self._evict(0)

    async def close(self) -> None:
        tasks = [*self._downloads.values()]
        if self._opening is not None:
            tasks.append(self._opening)  # type: ignore[arg-type]  # only waited for
        for task in tasks:
            task.cancel()
        if tasks:
            await asyncio.wait(tasks)
        self._open.clear()
        self._threads.shutdown(wait=False)

    # Downloads.

    def _start_download(
        self, key: str, path: str, start: int, length: int, download: Download
    ) -> asyncio.Task[Piece]:
        task = self._downloads.get(path)
        if task is None:
            self.misses += 1
            task = self._downloads[path] = asyncio.ensure_future(
                self._get(key, path, length, lambda: _checked_download(download, key, start, length))
            )
            task.add_done_callback(lambda done: self._on_download_done(path, done))
        return task

    def _on_download_done(self, path: str, task: asyncio.Task[Piece]) -> None:
        del self._downloads[path]
        if not task.cancelled():
            task.exception()  # mark it as retrieved; remaining waiters still receive it

    async def _get(self, key: str, path: str, length: int, stream: Stream) -> Piece:
        async with self._slots:
            self._reserved_bytes += length
            try:
                if await self._evict(length):
                    try:
                        return await self._to_disk(path, length, stream())
                    except OSError as error:
                        CACHE_UNWRITABLE.report(
                            "", f"writing to {self._directory} failed: {error.strerror or error}"
                        )
                data = b"".join([bytes(part) async for part in stream()])
            finally:
                self._reserved_bytes -= length
        piece = Piece(path, length, None, data)
        self._in_memory[path] = piece
        return piece

    async def _to_disk(self, path: str, length: int, parts: AsyncIterator[Buffer]) -> Piece:
        """Write a download to its file. On any error, including `OSError`, the partial file is removed."""
        part = path + PART

        def create() -> OpenFile:
            for _ in range(
                ATTEMPTS_MAX
            ):  # evicting another object's last piece may remove a shared parent directory
                self._disk.make_directory(os.path.dirname(path))
                self._disk.unlink(part)
                with contextlib.suppress(FileNotFoundError):
                    return OpenFile(self._disk, part, create=True, readers=self._readers)
            raise FileNotFoundError(part)

        try:
            file = await self.run(create)
            position = 0
            async for data in parts:
                await self.run(lambda data=data, at=position: self._disk.write(file.fd, [data], at))  # type: ignore[misc]  # mypy knows no defaults of lambdas
                position += len(data)
            await self.run(lambda: self._disk.rename(part, path))
        except BaseException:
            with contextlib.suppress(OSError, RuntimeError):  # the threads may have ended
                await self.run(lambda: self._disk.unlink(part))
            raise
        self._stored[path] = _CacheFile(length, self._wall_s())
        self.stored_bytes += length
        return self._keep_open(Piece(path, length, file))

    # Files.

    async def _find_files(self) -> None:
        """Index the files of earlier runs and delete partial ones."""

        def walk() -> list[tuple[float, str, int]]:
            files = []
            for directory, _, names in os.walk(self._directory):
                for name in names:
                    path = f"{directory}/{name}"
                    if name.endswith(PART):
                        self._disk.unlink(path)
                        continue
                    with contextlib.suppress(FileNotFoundError):
                        status = os.stat(path)
                        files.append((status.st_mtime, path, status.st_size))
            return sorted(files)

        try:
            for used_s, path, size in await self.run(walk):
                self._stored[path] = _CacheFile(size, used_s)
                self.stored_bytes += size
        except OSError as error:
            _logger.warning("the cache in %s cannot be read: %s", self._directory, error)

    def _keep_open(self, piece: Piece) -> Piece:
        self._open[piece.path] = piece
        self._mark_used(piece.path)
        return piece

    def _mark_used(self, path: str) -> None:
        stored = self._stored.pop(path, None)
        if stored is None:
            return
        self._stored[path] = stored
        if path in self._open:
            self._open[path] = self._open.pop(path)
        now_s = self._wall_s()
        if now_s - stored.touched_s >= TOUCH_INTERVAL_S:
            stored.touched_s = now_s
            self._threads.submit(_touch, path, now_s)

    async def _evict(self, length: int) -> bool:
        """Evict the least recently used pieces until all downloads in progress fit, and return whether they
        do.

        `length` is the size of the new piece. Nothing is evicted for a piece larger than the whole cache.
        """
        limits = await self.run(self._limits)
        if length > limits.bytes_max:
            return False
        try:
            free = await self.run(self._free_bytes)
        except OSError:
            return False
        missing = max(
            self.stored_bytes + self._reserved_bytes - limits.bytes_max,
            limits.free_bytes_min + self._reserved_bytes - free,
        )
        surplus = len(self._stored) + len(self._downloads) - limits.files_max
        evicted: list[str] = []
        for path, stored in self._stored.items():
            if missing <= 0 and surplus <= 0:
                break
            missing -= stored.length
            surplus -= 1
            evicted.append(path)
        await self._remove(evicted)
        return missing <= 0

    def _free_bytes(self) -> int:
        self._disk.make_directory(self._directory)
        return self._disk.free_bytes(self._directory)

    async def _remove(self, paths: list[str]) -> None:
        for path in paths:
            self._open.pop(path, None)
            stored = self._stored.pop(path, None)
            if stored is not None:
                self.stored_bytes -= stored.length

        def remove() -> None:
            for path in paths:
                self._disk.unlink(path)
                directory = os.path.dirname(path)
                while directory != self._directory:
                    try:
                        os.rmdir(directory)
                    except OSError:  # the directory is not empty
                        break
                    directory = os.path.dirname(directory)

        if paths:
            with contextlib.suppress(OSError):
                await self.run(remove)


def _touch(path: str, now_s: float) -> None:
    with contextlib.suppress(OSError):
        os.utime(path, (now_s, now_s))


async def _checked_download(download: Download, key: str, start: int, length: int) -> AsyncIterator[Buffer]:
    """Stream a download, raising `StoreError` if it stalls or has the wrong length."""
    missing = length
    parts = download(key, start, length).__aiter__()
    while True:
        try:
            async with asyncio.timeout(STALLED_S):
                part = await anext(parts)
        except StopAsyncIteration:
            break
        except TimeoutError as error:
            raise StoreError(f"{key}: the download stalled for {STALLED_S:.0f} s") from error
        missing -= len(part)
        if missing < 0:
            break
        yield part
    if missing:
        raise StoreError(f"{key}: requested {length} bytes at position {start}, received {length - missing}")
