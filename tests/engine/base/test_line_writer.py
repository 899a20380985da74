"""LineWriter never blocks its caller: it drops lines when the pipe is full and reports the count later."""

import os
import re
import threading
import time
from contextlib import suppress

import pytest

from engine.base.line_writer import LineWriter


@pytest.fixture
def pipe():
    reader, writer = os.pipe()
    yield reader, writer
    for fd in (reader, writer):
        with suppress(OSError):
            os.close(fd)


def read_until(reader, marker):
    output = b""
    while marker not in output:
        output += os.read(reader, 1 << 16)
    return output


def test_lines_arrive_in_order(pipe):
    reader, fd = pipe
    writer = LineWriter(fd)
    for number in range(100):
        writer.write(f"line {number} \udcff")
    assert writer.flush(60)
    lines = read_until(reader, b"line 99 ").decode().split("\n")
    assert lines[:100] == [f"line {number} \\udcff" for number in range(100)]
    assert writer.dropped == 0
    assert writer.latest().decode().split("\n")[:100] == lines[:100]


def test_the_latest_lines_are_kept_within_bounds(pipe, monkeypatch):
    monkeypatch.setattr("engine.base.line_writer.RECENT_BYTES_MAX", 20)
    writer = LineWriter(pipe[1])
    for number in range(10):
        writer.write(f"line {number}")
    assert writer.latest() == b"line 8\nline 9\n"
    assert writer.flush(60)  # or the thread would write to the next file that gets this descriptor


def test_full_pipe_drops_and_counts_lines_without_blocking(pipe):
    reader, fd = pipe
    os.set_blocking(fd, False)
    with suppress(BlockingIOError):
        while True:
            os.write(fd, b"." * 4096)
    os.set_blocking(fd, True)
    writer = LineWriter(fd, queued_bytes_max=10_000)
    line = "x" * 99
    started = time.monotonic()
    for _ in range(5000):
        writer.write(line)
    assert time.monotonic() - started < 60
    assert not writer.flush(0.01)
    # Lines that fit in the pipe or the queue are delivered; the rest are counted as dropped.
    assert 0 < writer.dropped < 5000
    dropped = writer.dropped
    output = bytearray()
    notice = re.compile(rb"\((\d+) log lines were dropped here")

    def read():
        # The dropped count may be split across several notices.
        while b"the end" not in output or sum(map(int, notice.findall(output))) < dropped:
            output.extend(os.read(reader, 1 << 16))

    thread = threading.Thread(target=read, daemon=True)
    thread.start()
    assert writer.flush(60)
    writer.write("the end")
    assert writer.flush(60)
    thread.join(60)
    assert sum(map(int, notice.findall(output))) == dropped
    assert output.count(line.encode()) == 5000 - dropped


def test_closed_pipe_is_not_an_error(pipe):
    reader, fd = pipe
    os.close(reader)
    writer = LineWriter(fd)
    writer.write("to nobody")
    assert writer.flush(60)
    writer.write("nor this")
    assert writer.flush(60)


def test_a_non_blocking_descriptor_is_waited_for(pipe):
    reader, fd = pipe
    os.set_blocking(fd, False)
    writer = LineWriter(fd)
    for _ in range(3000):
        writer.write("y" * 99)
    thread = threading.Thread(target=read_until, args=(reader, b"the end"))
    thread.start()
    writer.write("the end")
    assert writer.flush(60)
    thread.join(60)
