"""Tests of atomic file replacement: modes, symlinks, special files and failed writes."""

import errno
import os
import stat

import pytest

from rpk.out.errors import OperationFailed
from rpk.system import files


def mode(path):
    return stat.S_IMODE(path.stat().st_mode)


def test_a_new_file_is_private_and_its_directory_is_made(tmp_path):
    path = tmp_path / "a" / "b.yaml"
    assert files.write_text(str(path), "x")
    assert mode(path) == 0o600
    assert os.listdir(path.parent) == ["b.yaml"]


def test_an_existing_file_keeps_its_mode_and_a_link_stays_a_link(tmp_path):
    path, link = tmp_path / "real", tmp_path / "link"
    path.write_text("old")
    path.chmod(0o644)
    link.symlink_to(path)
    assert files.update_text(str(link), "new")
    assert path.read_text() == "new"
    assert link.is_symlink()
    assert mode(path) == 0o644


@pytest.mark.parametrize(("before", "after"), [(0o644, 0o600), (0o666, 0o600), (0o640, 0o640)])
@pytest.mark.parametrize("text", ["old", "new"])
def test_a_private_write_closes_an_existing_file(tmp_path, before, after, text):
    path = tmp_path / "key"
    path.write_text("old")
    path.chmod(before)
    files.write_text(str(path), text)
    assert (path.read_text(), mode(path)) == (text, after)


def test_nothing_is_written_when_nothing_changes(tmp_path):
    path = tmp_path / "f"
    path.write_text("same")
    before = path.stat()
    assert not files.write_text(str(path), "same")
    assert (path.stat().st_ino, path.stat().st_mtime_ns) == (before.st_ino, before.st_mtime_ns)


@pytest.mark.parametrize("code", [errno.EBUSY, errno.EXDEV])
def test_a_bind_mount_is_written_in_place(tmp_path, monkeypatch, code):
    path = tmp_path / "f"
    path.write_text("a longer old text")
    inode = path.stat().st_ino

    def busy(*_):
        raise OSError(code, "busy")

    monkeypatch.setattr(os, "rename", busy)
    assert files.write_text(str(path), "new")
    assert path.read_text() == "new"
    assert path.stat().st_ino == inode
    assert os.listdir(tmp_path) == ["f"]


def test_failed_write_keeps_old_file_and_removes_temp_file(tmp_path, monkeypatch):
    path = tmp_path / "f"
    path.write_text("old")

    def full(*_):
        raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setattr(os, "fsync", full)
    with pytest.raises(OperationFailed) as caught:
        files.write_text(str(path), "new")
    assert caught.value.cause == "No space left on device"
    assert path.read_text() == "old"
    assert os.listdir(tmp_path) == ["f"]


def test_non_utf8_bytes_round_trip(tmp_path):
    path = tmp_path / "f"
    path.write_bytes(b"a\xff")
    assert files.write_text(str(path), files.read_text(str(path)) + "b")
    assert path.read_bytes() == b"a\xffb"
    assert files.read_text(str(tmp_path / "none")) is None


@pytest.mark.skipif(os.geteuid() != 0, reason="another user is asked, which needs root")
def test_permission_error_names_the_directory_owner(tmp_path, monkeypatch):
    monkeypatch.setattr(os, "geteuid", lambda: 1000)
    monkeypatch.setattr(os, "makedirs", lambda *_, **__: (_ for _ in ()).throw(PermissionError(13, "no")))
    for call in (files.make_directory, lambda path: files.write_text(path, "")):
        with pytest.raises(OperationFailed) as caught:
            call(str(tmp_path / "a/b"))
        assert caught.value.hint == f"{tmp_path} is owned by root; run the command with sudo"


def test_an_interrupted_write_leaves_nothing_that_blocks_the_next(tmp_path, monkeypatch):
    def interrupt(_descriptor):
        raise KeyboardInterrupt

    path = tmp_path / "state.json"
    with monkeypatch.context() as patch, pytest.raises(KeyboardInterrupt):
        patch.setattr(os, "fsync", interrupt)
        files.write_text(str(path), "one")
    assert list(tmp_path.iterdir()) == []

    (tmp_path / f"state.json.{os.getpid()}.tmp").write_text("of a killed process")
    assert files.write_text(str(path), "two")
    assert path.read_text() == "two"


def test_pipes_and_open_descriptors_are_written_to_and_not_replaced(tmp_path):
    pipe, log = tmp_path / "pipe", tmp_path / "log"
    os.mkfifo(pipe)
    with open(os.open(pipe, os.O_RDONLY | os.O_NONBLOCK), "rb") as reader:
        assert files.write_text(str(pipe), "through the pipe")
        assert reader.read() == b"through the pipe"
    assert pipe.is_fifo()
    log.write_text("earlier, ")
    with log.open("a") as redirected:
        files.write_text(f"/dev/fd/{redirected.fileno()}", "exported, ")
        redirected.write("later")
    assert log.read_text() == "earlier, exported, later"
