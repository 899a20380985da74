"""`HostDisk`: durable writes, including on Python builds for an older C library, and freeing files in steps."""

import errno
import os
from pathlib import Path

import pytest

from engine.storage import disk as module
from engine.storage import page_cache
from engine.storage.disk import HostDisk


@pytest.mark.parametrize("is_old", [False, True])
def test_durable_write_reaches_the_right_file_and_position(tmp_path, monkeypatch, is_old):
    if is_old:
        monkeypatch.setattr(module, "_DSYNC", None)
    disk = HostDisk()
    before = set(os.listdir("/proc/self/fd"))
    for name in ("a", "b"):  # the second file gets the descriptors of the first
        handle = disk.open(str(tmp_path / name), create=True)
        disk.write(handle, [b"." * 8], 0)
        disk.write_durable(handle, [name.encode(), b"x"], 2)
        disk.write_durable(handle, [b"y"], 6)
        assert disk.read(handle, 8, 0) == f"..{name}x..y.".encode()
        disk.close(handle)
    assert set(os.listdir("/proc/self/fd")) == before


def test_closing_a_file_unmaps_it(tmp_path, monkeypatch):
    """A leftover mapping would keep a deleted file's space, and describe the next file with that descriptor."""
    monkeypatch.setattr(page_cache, "_reports_missing_pages", lambda _handle: True)  # also map in a sandbox
    disk, path, mappings = HostDisk(), str(tmp_path / "segment"), Path("/proc/self/maps")
    handle = disk.open(path, create=True)
    disk.write(handle, [b"record"], 0)
    disk.is_cached(handle, 6, 0)
    assert path in mappings.read_text()
    disk.close(handle)
    assert path not in mappings.read_text()


def test_paced_write_back_raises_the_error_that_a_later_sync_would_miss(tmp_path):
    disk = module.HostDisk()
    handle = disk.open(str(tmp_path / "segment"), create=True)
    disk.write(handle, [bytes(2 << 20)], 0)
    disk.write_back(handle, 0, 2 << 20)
    disk.close(handle)
    with pytest.raises(OSError, match="Bad file descriptor"):
        disk.write_back(-1, 0, 2 << 20)


STEP = module.FREE_STEP_BYTES


@pytest.fixture
def large(tmp_path):
    """A sparse file of three and a half steps, which ends in b"end"."""
    path = tmp_path / "log/segment"
    path.parent.mkdir()
    with path.open("wb") as file:
        file.seek(STEP * 7 // 2)
        file.write(b"end")
    return path


@pytest.fixture
def truncations(monkeypatch):
    sizes, truncate = [], os.ftruncate
    monkeypatch.setattr(os, "ftruncate", lambda handle, size: (sizes.append(size), truncate(handle, size)))
    return sizes


@pytest.mark.parametrize("with_directory", [False, True])
def test_a_large_file_is_freed_in_aligned_steps(large, truncations, with_directory):
    before = set(os.listdir("/proc/self/fd"))
    if with_directory:
        HostDisk().remove_tree(str(large.parent))
    else:
        HostDisk().unlink(str(large))
    assert truncations == [3 * STEP, 2 * STEP, STEP]
    assert not large.exists()
    assert set(os.listdir("/proc/self/fd")) == before


def test_a_deleted_file_stays_whole_until_its_last_reader_closes_it(large, truncations):
    disk = HostDisk()
    reader = disk.open(str(large))
    disk.unlink(str(large))
    assert disk.read(reader, 3, STEP * 7 // 2) == b"end"
    disk.close(reader)
    assert truncations == [3 * STEP, 2 * STEP, STEP]


@pytest.mark.parametrize("link", [os.link, os.symlink])
def test_deleting_a_link_keeps_the_file_whole(large, tmp_path, link):
    (tmp_path / "other").mkdir()
    link(large, tmp_path / "other/segment")
    (tmp_path / "other/directory").symlink_to(large.parent)
    with pytest.raises(OSError, match=r"symbolic link|other/directory"):
        HostDisk().remove_tree(str(tmp_path / "other/directory"))
    HostDisk().remove_tree(str(tmp_path / "other"))
    assert not (tmp_path / "other").exists()
    assert large.stat().st_size == STEP * 7 // 2 + 3


def test_a_file_that_cannot_be_shrunk_is_still_deleted(large, monkeypatch):
    def fail(handle, size):
        raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setattr(os, "ftruncate", fail)
    HostDisk().unlink(str(large))
    assert not large.exists()


@pytest.mark.parametrize("method", ["open", "open_cached"])
def test_a_read_leaves_the_access_time_unchanged(tmp_path, method):
    disk, path = HostDisk(), tmp_path / "segment"
    path.write_bytes(b"record")
    os.utime(path, (1, 2))
    handle = getattr(disk, method)(str(path)) or disk.open(str(path))
    assert disk.read(handle, 6, 0) == b"record"
    disk.close(handle)
    assert path.stat().st_atime == 1
