"""The size limit of a local broker's log file."""

import pytest

from engine.base import log_file
from engine.base.line_writer import LineWriter

LINES = [f"line {number:094}" for number in range(25)]
NOTICE = "(the log was rotated here, to broker.log.earlier)"


@pytest.fixture
def log(tmp_path, monkeypatch):
    monkeypatch.setattr(log_file, "BYTES_MAX", 1000)
    return tmp_path / "broker.log"


def write_lines(path, rotated_path):
    with path.open("ab") as file:
        writer = LineWriter(file.fileno())
        writer.rotated_path = rotated_path and str(rotated_path)
        for line in LINES:
            writer.write(line)
            assert writer.flush(60)


def test_two_files_keep_the_latest_lines(log):
    write_lines(log, log)
    assert log.with_suffix(".log.earlier").read_text().splitlines() == [NOTICE, *LINES[10:20]]
    assert log.read_text().splitlines() == [NOTICE, *LINES[20:]]


def test_the_users_own_copy_is_kept(log):
    log.with_suffix(".log.1").write_text("mine")
    write_lines(log, log)
    assert log.with_suffix(".log.1").read_text() == "mine"


def test_the_limit_holds_if_no_copy_can_be_made(log):
    log.with_suffix(".log.earlier").mkdir()
    write_lines(log, log)
    assert log.read_text().splitlines() == LINES[20:]


@pytest.mark.parametrize("is_named", [False, True])
def test_another_redirection_is_left_alone(log, is_named):
    log.touch()
    other = log.with_name("other.log")
    write_lines(other, log if is_named else None)
    assert other.read_text().splitlines() == LINES
