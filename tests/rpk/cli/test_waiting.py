"""The "waiting for" status line appears only on a terminal, tested in subprocesses."""

import contextlib
import json
import os
import pty
import select
import subprocess
import sys
import time

import pytest

from tests.support.fakes.kafka import FakeBroker
from tests.support.terminal import visible
from tests.support.waiting import WAIT_SECONDS_MAX

pytestmark = pytest.mark.integration

CLEAR = b"\r\x1b[1A\x1b[2K"


@pytest.fixture
def start(tmp_path):
    """Return a function that starts rpk against a broker, with stdout piped."""
    processes = []

    def run(broker, *argv, stderr):
        process = subprocess.Popen(
            [sys.executable, "-m", "rpk.cli.main", *argv, "-X", f"brokers={broker.address}"],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=stderr,
            env={"HOME": str(tmp_path), "PATH": os.environ["PATH"], "TERM": "xterm"},
            cwd=tmp_path,
        )
        processes.append(process)
        return process

    yield run
    for process in processes:
        if process.poll() is None:
            process.kill()
            process.wait(WAIT_SECONDS_MAX)
        process.stdout.close()
        if process.stderr is not None:
            process.stderr.close()


@pytest.fixture
def terminal():
    """A pseudo-terminal as (the test's end, the command's end)."""
    controller, device = pty.openpty()
    yield controller, device
    for descriptor in (controller, device):
        with contextlib.suppress(OSError):
            os.close(descriptor)


def read_until(descriptor, text):
    """Read until `text` appears, and return all bytes read."""
    seen = b""
    deadline = time.monotonic() + WAIT_SECONDS_MAX
    while text not in seen:
        ready, _, _ = select.select([descriptor], [], [], max(0.0, deadline - time.monotonic()))
        assert ready, seen
        seen += os.read(descriptor, 4096)
    return seen


def read_rest(descriptor):
    """Return the bytes available without blocking."""
    seen = b""
    while select.select([descriptor], [], [], 0)[0]:
        seen += os.read(descriptor, 4096)
    return seen


@pytest.mark.parametrize(
    "argv", [["topic", "list"], ["cluster", "info"], ["topic", "consume", "t", "-o", ":end"]]
)
def test_terminal_shows_status_line_until_the_broker_responds(start, terminal, argv):
    controller, device = terminal
    with FakeBroker(topics=("t",)).hold() as broker:
        process = start(broker, *argv, stderr=device)
        seen = read_until(controller, f"waiting for {broker.address}".encode())
        broker.resume()
        if argv[1] == "consume":  # the fake broker does not support Fetch, so consume waits again
            read_until(controller, CLEAR)
            return
        stdout, _ = process.communicate(timeout=WAIT_SECONDS_MAX)
    seen += read_rest(controller)
    assert process.returncode == 0, seen
    assert visible(seen.decode()) == ""
    assert b"t" in stdout
    assert b"\x1b" not in stdout


def test_nothing_is_shown_in_pipes(start):
    with FakeBroker(topics=("t",)).hold() as broker:
        process = start(broker, "topic", "list", "--format", "json", stderr=subprocess.PIPE)
        deadline = time.monotonic() + WAIT_SECONDS_MAX
        while not broker.requests:
            assert time.monotonic() < deadline
            time.sleep(0.01)
        # Wait longer than the status line's delay: its absence cannot be polled for.
        with pytest.raises(subprocess.TimeoutExpired):
            process.wait(0.5)
        broker.resume()
        stdout, stderr = process.communicate(timeout=WAIT_SECONDS_MAX)
    assert stderr == b""
    assert json.loads(stdout)[0]["name"] == "t"


def test_verbose_mode_suppresses_the_status_line(start, terminal):
    controller, device = terminal
    with FakeBroker(topics=("t",)).hold() as broker:
        process = start(broker, "topic", "list", "-v", stderr=device)
        seen = read_until(controller, b"ApiVersions v3")
        broker.resume()
        process.communicate(timeout=WAIT_SECONDS_MAX)
    assert b"waiting for" not in seen + read_rest(controller)
