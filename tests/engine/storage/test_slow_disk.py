"""`SlowableDisk` delays syncs and durable writes, but not buffered writes."""

import time

from engine.storage.slow_disk import RECHECK_S, SlowableDisk


def test_syncs_are_delayed_and_buffered_writes_are_not(tmp_path, monkeypatch):
    slept = []
    monkeypatch.setattr(time, "sleep", slept.append)
    disk = SlowableDisk()
    handle = disk.open(str(tmp_path / "file"), create=True)
    try:
        disk.write_durable(handle, [b"at once"], 0)
        assert slept == []
        disk.sync_delay_s = 0.2
        disk.write(handle, [b"cached!"], 0)
        assert slept == []
        disk.write_durable(handle, [b"durable"], 0)
        disk.sync(handle)
        disk.sync_directory(str(tmp_path))
        assert slept == [0.2] * 3
        assert disk.read(handle, 7, 0) == b"durable"
    finally:
        disk.close(handle)


def test_a_waiting_sync_ends_with_the_fault(tmp_path, monkeypatch):
    disk, slept = SlowableDisk(), []
    disk.sync_delay_s = 60.0

    def heal(seconds):
        slept.append(seconds)
        disk.sync_delay_s = 0.0

    monkeypatch.setattr(time, "sleep", heal)
    disk.sync_directory(str(tmp_path))
    assert slept == [RECHECK_S]
