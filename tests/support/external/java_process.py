"""A Java program that runs beside a test, with its output in a log file."""

import subprocess
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from tests.support.external.apache_kafka import QUICK_JAVA

WAIT_SECONDS_MAX = 300.0
"""Kafka Connect and Flink take minutes to start or recover on a busy machine."""


class JavaProcess:
    """A Java process started by `running`."""

    def __init__(self, process: subprocess.Popen[bytes], log_path: Path) -> None:
        self.process = process
        self._log_path = log_path

    def log(self) -> str:
        """Return the process's stdout and stderr so far."""
        return self._log_path.read_text(errors="replace")

    def wait_until(self, condition: Callable[[], object], description: str) -> None:
        """Raise AssertionError, with the end of the log, if the program exits or the deadline passes first."""
        deadline = time.monotonic() + WAIT_SECONDS_MAX
        while not condition():
            assert self.process.poll() is None, f"exited before {description}:\n{self.log()[-6000:]}"
            assert time.monotonic() < deadline, f"timed out before {description}:\n{self.log()[-6000:]}"
            time.sleep(0.5)


def java(class_path: str, main: str, *arguments: object) -> list[str]:
    """Return a Java command line with a small heap."""
    return [*QUICK_JAVA, "-Xmx512m", "-cp", class_path, main, *map(str, arguments)]


@contextmanager
def running(command: Sequence[str], log_path: Path) -> Iterator[JavaProcess]:
    """Run the command in the log's directory, and SIGKILL it on exit."""
    with log_path.open("wb") as log:
        process = subprocess.Popen(
            command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, cwd=log_path.parent
        )
    try:
        yield JavaProcess(process, log_path)
    finally:
        process.kill()
        process.wait(60)
