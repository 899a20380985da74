"""The node's own files in the data directory."""

import errno
import os

import pytest

from engine.base.clock import ManualClock
from engine.base.conditions import TABLE
from engine.base.exit_codes import ExitCode
from engine.base.startup import StartFailed, system_failure
from engine.controller.members.identity import host_uuid
from engine.node import file_owners
from engine.node.config_cache import read_cache, write_cache
from engine.node.crash_loop import NAME, RESET_AFTER_MS, CrashLoop
from engine.node.pid_file import PidFile
from engine.storage.disk import HostDisk

DISK = HostDisk()


@pytest.fixture
def config_file(tmp_path):
    path = tmp_path / "redpanda.yaml"
    path.write_text("redpanda: {}")
    return path


def test_unclean_starts_are_counted_up_to_the_limit(tmp_path, config_file):
    tracker = CrashLoop(DISK, tmp_path, ManualClock())
    assert [tracker.begin(3, config_file) for _ in range(3)] == [0, 1, 2]
    with pytest.raises(StartFailed) as caught:
        tracker.begin(3, config_file)
    assert caught.value.exit_code is ExitCode.CRASH_LOOP
    assert tracker.begin(None, config_file) == 3
    tracker.stopped_cleanly()
    assert tracker.begin(3, config_file) == 0


def test_crash_count_resets_after_an_hour_or_a_config_change(tmp_path, config_file):
    clock = ManualClock()
    tracker = CrashLoop(DISK, tmp_path, clock)
    tracker.begin(1, config_file)
    clock.advance(RESET_AFTER_MS / 1000)
    assert tracker.begin(1, config_file) == 0
    config_file.write_text("redpanda: {node_id: 1}")
    assert tracker.begin(1, config_file) == 0


@pytest.mark.parametrize("damage", [b"", b"\0" * 100, b"STRT"])
def test_corrupt_crash_counter_does_not_prevent_startup(tmp_path, config_file, damage):
    (tmp_path / NAME).write_bytes(damage)
    assert CrashLoop(DISK, tmp_path, ManualClock()).begin(1, config_file) == 0


@pytest.mark.parametrize("damaged", ["node_uuid", "node_uuid.copy"])
@pytest.mark.parametrize("damage", [None, b"", b"NUID and no more"])
def test_identity_is_stored_in_two_copies(tmp_path, damaged, damage):
    first = host_uuid(DISK, tmp_path)
    path = tmp_path / damaged
    if damage is None:
        path.unlink()
    else:
        path.write_bytes(damage)
    assert host_uuid(DISK, tmp_path) == first
    assert (tmp_path / "node_uuid").read_bytes() == (tmp_path / "node_uuid.copy").read_bytes()


def test_identity_is_not_regenerated_when_both_copies_are_corrupt(tmp_path):
    host_uuid(DISK, tmp_path)
    for path in tmp_path.glob("node_uuid*"):
        data = bytearray(path.read_bytes())
        data[-1] ^= 1
        path.write_bytes(data)
    with pytest.raises(StartFailed, match="node_uuid"):
        host_uuid(DISK, tmp_path)


def test_only_one_broker_can_lock_a_data_directory(tmp_path):
    first = PidFile(tmp_path)
    with pytest.raises(StartFailed, match=f"pid {os.getpid()}"):
        PidFile(tmp_path)
    first.release()
    PidFile(tmp_path).release()


def test_error_names_a_data_directory_that_cannot_be_created(tmp_path):
    (tmp_path / "file").write_text("")
    with pytest.raises(StartFailed, match="file/data"):
        PidFile(tmp_path / "file" / "data")


def test_config_cache_is_written_and_read_back(tmp_path):
    assert read_cache(tmp_path) is None
    write_cache(DISK, tmp_path, {"a": 1, "b": ["x"], "c": None, "d": 'q"\n'}, 7)
    assert read_cache(tmp_path) == {"a": 1, "b": ["x"], "c": None, "d": 'q"\n'}
    (tmp_path / "config_cache.yaml").write_text("[")
    assert read_cache(tmp_path) is None


def test_second_unclean_stop_is_reported_as_a_crash_loop(tmp_path):
    tracker = CrashLoop(DISK, tmp_path, ManualClock())
    for expected in ([], [], ["crash_loop"]):
        tracker.begin(5, tmp_path / "redpanda.yaml")
        assert [each.kind.name for each in TABLE.active()] == expected


def denied(directory, name):
    """Return the message for a start that was denied access to a file of the directory."""
    with pytest.raises(StartFailed) as failure, file_owners.explained(directory):
        try:
            raise PermissionError(errno.EACCES, "Permission denied", str(directory / name))
        except OSError as error:
            raise system_failure(error) from error
    return str(failure.value)


@pytest.mark.root
def test_another_users_file_is_reported_with_the_command_that_returns_it(tmp_path, monkeypatch):
    data = tmp_path / "my data"
    (data / "wal").mkdir(parents=True)
    (tmp_path / "link").symlink_to(data)
    monkeypatch.setattr(os, "geteuid", lambda: 54321)
    monkeypatch.setattr(os, "getegid", lambda: 54322)
    assert denied(tmp_path / "link", "wal/new").endswith(f"run as root: chown -R 54321:54322 '{data}'")
    assert "chown -R" not in denied(data, "pid.lock")
    os.chown(data, 54000, -1)
    assert "start it as 54000" in denied(data, "wal/new")


def test_only_a_listener_gets_the_hint_about_ports(tmp_path):
    (tmp_path / "checkpoint").touch()
    assert denied(tmp_path, "checkpoint").endswith("(chown, chmod)")
    assert "port above 1023" in str(system_failure(PermissionError(errno.EACCES, "cannot open 0.0.0.0:80")))
