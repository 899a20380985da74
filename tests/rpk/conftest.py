"""Fixtures that run rpk in-process with an isolated home directory."""

import os
import signal
import socket
import time

import pytest

from tests.support.brokers.forked_rpk import forked_rpk_program
from tests.support.brokers.local_cluster import LocalCluster
from tests.support.in_process import run_rpk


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
def invoke(home):
    """Return a function that runs rpk in-process, with non-terminal streams, and returns a `Result`."""
    return run_rpk


@pytest.fixture(scope="module")
def forked_commands():
    """Make `LocalCluster` start a module's rpk processes through the fork server, which saves the imports."""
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
