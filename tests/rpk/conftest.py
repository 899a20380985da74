"""Fixtures that run rpk in-process with an isolated home directory."""

import gc
import io
import os
import signal
import socket
import sys
import time
from dataclasses import dataclass

import pytest

from rpk.cli.main import main
from tests.support.brokers.forked_rpk import forked_rpk_program
from tests.support.brokers.local_cluster import LocalCluster


@dataclass
class Result:
    """The exit status and output of a command."""

    status: int
    stdout: str
    stderr: str


@pytest.fixture
def on_hangup():
    """A function that sets the SIGHUP handler for one test. Under nohup the signal starts out ignored."""
    before = signal.getsignal(signal.SIGHUP)
    yield lambda handler: signal.signal(signal.SIGHUP, handler)
    signal.signal(signal.SIGHUP, before)


@pytest.fixture
def home(tmp_path, monkeypatch):
    """An empty home directory that contains the working directory."""
    for name in list(os.environ):
        if name.startswith(("RPK_", "REDPANDA_", "XDG_")) or name in (
            "NO_COLOR",
            "FORCE_COLOR",
            "PAGER",
            "EDITOR",
            "VISUAL",
        ):
            monkeypatch.delenv(name)
    directory = tmp_path / "home"
    (directory / "work").mkdir(parents=True)
    monkeypatch.setenv("HOME", str(directory))
    monkeypatch.setenv("COLUMNS", "100")
    monkeypatch.chdir(directory / "work")
    return directory


@pytest.fixture
def invoke(home, monkeypatch):
    """Return a function that runs rpk in-process, with non-terminal streams, and returns a `Result`."""

    def run(*arguments: str, stdin: str | bytes = "") -> Result:
        data = stdin.encode() if isinstance(stdin, str) else stdin
        stdout, stderr = io.BytesIO(), io.BytesIO()
        thresholds = gc.get_threshold()
        with monkeypatch.context() as patch:
            patch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(data), encoding="utf-8"))
            patch.setattr(sys, "stdout", io.TextIOWrapper(stdout, encoding="utf-8", write_through=True))
            patch.setattr(sys, "stderr", io.TextIOWrapper(stderr, encoding="utf-8", write_through=True))
            try:
                status = main([str(argument) for argument in arguments])
            finally:
                gc.enable()
                gc.unfreeze()
                gc.set_threshold(*thresholds)
            sys.stdout.flush()
            sys.stderr.flush()
            return Result(
                status,
                stdout.getvalue().decode("utf-8", "surrogateescape"),
                stderr.getvalue().decode("utf-8", "surrogateescape"),
            )

    return run


@pytest.fixture(scope="module")
def forked_commands():
    """Make `LocalCluster` run a module's commands through the fork server, which saves the imports."""
    with forked_rpk_program() as program, pytest.MonkeyPatch.context() as patch:
        patch.setattr(LocalCluster, "program", str(program))
        yield


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    """A local three-broker cluster, shared by a module's tests and managed through rpk."""
    local = LocalCluster(tmp_path_factory.mktemp("user"))
    try:
        yield local.start(3)
    finally:
        local.purge()


@pytest.fixture
def black_hole(monkeypatch):
    """Make every connection attempt time out; the list collects the timeouts that the attempts were given."""
    timeouts = []

    def connect(_address, timeout=None, **_keywords):
        timeouts.append(timeout)
        time.sleep(timeout)
        raise TimeoutError("timed out")

    monkeypatch.setattr(socket, "create_connection", connect)
    return timeouts
