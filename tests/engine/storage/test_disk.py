"""Durable writes of `HostDisk`, including on Python builds for an older C library."""

import os

import pytest

from engine.storage import disk as module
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


def test_paced_write_back_raises_the_error_that_a_later_sync_would_miss(tmp_path):
    disk = module.HostDisk()
    handle = disk.open(str(tmp_path / "segment"), create=True)
    disk.write(handle, [bytes(2 << 20)], 0)
    disk.write_back(handle, 0, 2 << 20)
    disk.close(handle)
    with pytest.raises(OSError, match="Bad file descriptor"):
        disk.write_back(-1, 0, 2 << 20)
