"""The object cache: shared downloads, eviction, restarts, corruption, a full disk and a failing store."""

import asyncio
import errno
import os
from pathlib import Path

import pytest

from engine.base.conditions import TABLE
from engine.base.tasks import end_tasks
from engine.objectstore import cache as cache_module
from engine.objectstore.cache import CacheLimits, ObjectCache, Piece
from engine.objectstore.errors import StoreError
from engine.storage.disk import HostDisk
from tests.support.waiting import until

LARGE_LIMITS = CacheLimits(bytes_max=1 << 30, files_max=1000, free_bytes_min=0)


class Store:
    """A fake store whose content is derived from the key and position."""

    def __init__(self) -> None:
        self.downloads: list[tuple[str, int]] = []
        self.gate = asyncio.Event()
        self.gate.set()
        self.short = False

    def content(self, key: str, start: int, length: int) -> bytes:
        return bytes((len(key) + at) % 251 for at in range(start, start + length))

    async def download(self, key: str, start: int, length: int):
        self.downloads.append((key, start))
        await self.gate.wait()
        data = self.content(key, start, length - self.short)
        for at in range(0, len(data), 700):
            yield data[at : at + 700]


class SmallDisk(HostDisk):
    """A disk that is full after a given number of bytes."""

    def __init__(self, bytes_left: int) -> None:
        super().__init__()
        self.bytes_left = bytes_left

    def write(self, handle, buffers, position) -> None:
        self.bytes_left -= sum(map(len, buffers))
        if self.bytes_left < 0:
            raise OSError(errno.ENOSPC, "no space")
        super().write(handle, buffers, position)


def open_cache(
    directory: Path, store: Store, limits: CacheLimits = LARGE_LIMITS, disk=None, wall_s=lambda: 1e9
) -> ObjectCache:
    return ObjectCache(str(directory / "cache"), disk or HostDisk(), lambda: limits, wall_s)


def files(directory: Path) -> list[str]:
    return sorted(
        str(path.relative_to(directory / "cache"))
        for path in (directory / "cache").rglob("*")
        if path.is_file()
    )


def read_piece(piece: Piece) -> bytes:
    return piece.read(piece.length, 0)


async def test_concurrent_gets_share_one_download_that_survives_cancellation(tmp_path: Path) -> None:
    store = Store()
    store.gate.clear()
    cache = open_cache(tmp_path, store)
    waiting = [asyncio.ensure_future(cache.get("a/b", 1000, 5000, store.download)) for _ in range(20)]
    await asyncio.wait(waiting, timeout=0.05)
    for task in waiting[:-1]:
        task.cancel()
    store.gate.set()
    assert read_piece(await waiting[-1]) == store.content("a/b", 1000, 5000)
    assert store.downloads == [("a/b", 1000)]

    store.gate.clear()
    cancelled = asyncio.ensure_future(cache.get("a/b", 6000, 10, store.download))
    await asyncio.wait([cancelled], timeout=0.05)
    cancelled.cancel()
    store.gate.set()
    assert read_piece(await cache.get("a/b", 6000, 10, store.download)) == store.content("a/b", 6000, 10)
    assert len(store.downloads) == 2
    await cache.close()


async def test_a_download_that_fails_after_a_cancelled_get_is_not_logged(tmp_path: Path, caplog) -> None:
    store = Store()
    store.gate.clear()
    store.short = True
    cache = open_cache(tmp_path, store)
    cancelled, waiting = (asyncio.ensure_future(cache.get("a/b", 0, 10, store.download)) for _ in range(2))
    await until(lambda: store.downloads)
    await end_tasks(cancelled)
    store.gate.set()
    with pytest.raises(StoreError):
        await waiting
    await cache.close()
    assert not [record for record in caplog.records if record.exc_info]


async def test_least_recently_used_pieces_are_evicted_at_the_limits(tmp_path: Path) -> None:
    store = Store()
    cache = open_cache(tmp_path, store, CacheLimits(bytes_max=3000, files_max=1000, free_bytes_min=0))
    for at in range(3):
        await cache.get("old", at * 1000, 1000, store.download)
    held = await cache.get("old", 0, 1000, store.download)
    await cache.get("new", 0, 1000, store.download)
    assert files(tmp_path) == ["new_chunks/0", "old_chunks/0", "old_chunks/2000"]
    assert cache.stored_bytes == 3000
    await cache.get("newer", 0, 3000, store.download)
    assert files(tmp_path) == ["newer_chunks/0"]
    assert read_piece(held) == store.content("old", 0, 1000), "a referenced piece stays readable"
    assert read_piece(await cache.get("huge", 0, 5000, store.download)) == store.content("huge", 0, 5000)
    assert files(tmp_path) == ["newer_chunks/0"], "nothing is evicted for a piece larger than the cache"
    await cache.close()

    few = open_cache(tmp_path, store, CacheLimits(bytes_max=1 << 20, files_max=2, free_bytes_min=0))
    for at in range(4):
        await few.get("many", at, 1, store.download)
    assert files(tmp_path) == ["many_chunks/2", "many_chunks/3"]
    await few.close()


async def test_cached_files_are_reused_after_a_restart(tmp_path: Path) -> None:
    store = Store()
    now = 1e9
    cache = open_cache(tmp_path, store, wall_s=lambda: now)
    for name in ("x", "y", "z"):
        await cache.get(name, 0, 1000, store.download)
    now += 100
    await cache.get("x", 0, 1000, store.download)
    await cache.close()
    for age, name in enumerate(("y", "z")):
        os.utime(tmp_path / f"cache/{name}_chunks/0", (age, age))
    (tmp_path / "cache/torn_chunks").mkdir()
    (tmp_path / "cache/torn_chunks/0.part").write_bytes(b"half")

    again = open_cache(tmp_path, store, CacheLimits(bytes_max=3000, files_max=1000, free_bytes_min=0))
    assert read_piece(await again.get("x", 0, 1000, store.download)) == store.content("x", 0, 1000)
    assert len(store.downloads) == 3
    await again.get("w", 0, 1000, store.download)
    assert files(tmp_path) == ["w_chunks/0", "x_chunks/0", "z_chunks/0"]
    await again.close()


async def test_missing_truncated_and_corrupt_files_are_downloaded_again(tmp_path: Path) -> None:
    store = Store()
    cache = open_cache(tmp_path, store)
    await cache.get("lost", 0, 1000, store.download)
    await cache.get("short", 0, 1000, store.download)
    await cache.close()
    (tmp_path / "cache/lost_chunks/0").unlink()
    os.truncate(tmp_path / "cache/short_chunks/0", 10)

    again = open_cache(tmp_path, store)
    for name in ("lost", "short"):
        assert read_piece(await again.get(name, 0, 1000, store.download)) == store.content(name, 0, 1000)
    assert len(store.downloads) == 4
    (tmp_path / "cache/lost_chunks/0").unlink()
    await again.drop(await again.get("lost", 0, 1000, store.download))
    assert read_piece(await again.get("lost", 0, 1000, store.download)) == store.content("lost", 0, 1000)
    assert len(store.downloads) == 5
    await again.close()


@pytest.mark.parametrize(
    "limits", [LARGE_LIMITS, CacheLimits(bytes_max=1 << 30, files_max=9, free_bytes_min=1 << 60)]
)
async def test_full_disk_falls_back_to_memory(tmp_path: Path, limits: CacheLimits) -> None:
    store = Store()
    cache = open_cache(tmp_path, store, limits, SmallDisk(2500))
    for name in ("a", "b", "c", "d"):
        assert read_piece(await cache.get(name, 0, 2000, store.download)) == store.content(name, 0, 2000)
    assert bytes((await cache.get("d", 0, 2000, store.download)).part(5, 10)) == store.content("d", 5, 10)
    assert not [name for name in files(tmp_path) if name.endswith(".part")]
    has_write_failed = limits is LARGE_LIMITS
    assert ["no space" in each.cause for each in TABLE.active()] == [True] * has_write_failed
    assert cache.stored_bytes == sum((tmp_path / "cache" / name).stat().st_size for name in files(tmp_path))
    await cache.close()


async def test_download_failure_reaches_all_waiters_and_is_not_cached(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    store = Store()
    cache = open_cache(tmp_path, store)
    store.short = True
    outcomes = await asyncio.gather(
        *(cache.get("a", 0, 1000, store.download) for _ in range(3)), return_exceptions=True
    )
    assert all(isinstance(outcome, StoreError) for outcome in outcomes)
    assert files(tmp_path) == []
    store.short = False
    monkeypatch.setattr(cache_module, "STALLED_S", 0.05)
    store.gate.clear()
    with pytest.raises(StoreError, match="download stalled"):
        await cache.get("a", 0, 1000, store.download)
    store.gate.set()
    assert read_piece(await cache.get("a", 0, 1000, store.download)) == store.content("a", 0, 1000)
    await cache.close()
