"""Runs rpk in the test's own process, which saves the start of an interpreter and the imports."""

import gc
import io
import os
import subprocess
import sys
import threading
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

import pytest

from rpk.cli.main import main
from tests.support.waiting import WAIT_SECONDS_MAX


@dataclass
class Result:
    """The exit status and output of a command."""

    status: int
    stdout: str
    stderr: str


def run_rpk(*arguments: object, stdin: str | bytes = "") -> Result:
    """Run a command with non-terminal streams. Not thread-safe: it replaces the standard streams."""
    data = stdin.encode() if isinstance(stdin, str) else stdin
    stdout, stderr = io.BytesIO(), io.BytesIO()
    thresholds = gc.get_threshold()
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(data), encoding="utf-8"))
        patch.setattr(sys, "stdout", io.TextIOWrapper(stdout, encoding="utf-8", write_through=True))
        patch.setattr(sys, "stderr", io.TextIOWrapper(stderr, encoding="utf-8", write_through=True))
        patch.setattr(gc, "freeze", lambda: None)  # it would keep the garbage of earlier tests forever
        try:
            status = main([str(argument) for argument in arguments])
        finally:
            gc.enable()
            gc.set_threshold(*thresholds)
        sys.stdout.flush()
        sys.stderr.flush()
        return Result(
            status,
            stdout.getvalue().decode("utf-8", "surrogateescape"),
            stderr.getvalue().decode("utf-8", "surrogateescape"),
        )


def run_rpk_in_environment(
    argv: Sequence[str], environment: Mapping[str, str], stdin: str = ""
) -> subprocess.CompletedProcess[str]:
    """Run a command with exactly these environment variables, and wait for the threads that it abandons."""
    earlier_threads = set(threading.enumerate())
    with pytest.MonkeyPatch.context() as patch:
        for name in os.environ.keys() - environment.keys():
            patch.delenv(name)
        for name, value in environment.items() - os.environ.items():
            patch.setenv(name, value)
        result = run_rpk(*argv, stdin=stdin)
        for thread in set(threading.enumerate()) - earlier_threads:
            # Joining fails for a native library's thread, and for one that is still starting.
            if type(thread) is threading.Thread and thread.is_alive():
                thread.join(WAIT_SECONDS_MAX)
    return subprocess.CompletedProcess(argv, result.status, result.stdout, result.stderr)
