"""`rpk container logs`."""

import os
import time
from collections.abc import Generator, Iterator
from contextlib import suppress
from typing import Annotated

from typer import Option

from engine.base.log_file import continues_previous, previous_path
from rpk.config.run import current
from rpk.container import cluster as clusters
from rpk.container import selection
from rpk.container.cluster import DEFAULT_NAME, Cluster, Node

EXAMPLES = (
    ("rpk container logs", "the last lines of every broker"),
    ("rpk container logs 1 -f", "follow the log of broker 1 until Ctrl-C"),
    ("rpk container logs --tail -1 > brokers.log", "save the complete logs"),
)
OUTPUT = {"broker": "integer", "line": "string"}
COMPLETIONS = selection.COMPLETIONS
TAIL = 100
POLL_S = 0.2
READ_BYTES = 1 << 16


def command(
    brokers: selection.BrokerIds = None,
    follow: Annotated[bool, Option("--follow", "-f", help="Follow the logs.")] = False,
    tail: Annotated[
        int, Option("--tail", "-n", min=-1, help="Number of lines to show per broker; -1 for all.")
    ] = TAIL,
    name: selection.Name = DEFAULT_NAME,
) -> None:
    """Print the logs of the local cluster's brokers.

    With several brokers, each line is prefixed with the broker ID. Logs of stopped brokers are included.
    """
    run = current()
    cluster = clusters.load(clusters.home(run.environment, name))
    if cluster is None:
        raise selection.missing_cluster_error(run, name)
    nodes = selection.select_brokers(cluster, brokers or ["all"])
    logs = [_Log(cluster, node, tail) for node in nodes]
    while True:
        for log in logs:
            for line in log.lines(unfinished=not follow):
                text = line if len(logs) == 1 else f"{log.node_id} | {line}"
                run.out.line({"broker": log.node_id, "line": line}, text)
        if not follow:
            return
        run.out.flush()
        time.sleep(POLL_S)


class _Log:
    """An incremental reader of one broker's log file, and of the copy that its last rotation made."""

    def __init__(self, cluster: Cluster, node: Node, tail: int) -> None:
        self.node_id = node.node_id
        self._path = cluster.log_path(node)
        self._previous = previous_path(self._path)
        self._rotated_ns = _modified_ns(self._previous)
        self._at, missing = _start(self._path, tail)
        needs_copy = missing and continues_previous(self._path)
        self._previous_at = _start(self._previous, missing)[0] if needs_copy else None
        """The position of the unread lines in the copy, if it has any."""
        self._rest = b""

    def lines(self, *, unfinished: bool) -> Iterator[str]:
        """Yield the lines written since the last call; with `unfinished`, also an unterminated last line.

        A truncated log is read again from the start.
        """
        with suppress(FileNotFoundError):
            if os.path.getsize(self._path) < self._at:
                if (rotated_ns := _modified_ns(self._previous)) != self._rotated_ns:
                    self._rotated_ns, self._previous_at = rotated_ns, self._at
                else:
                    self._rest = b""
                self._at = 0
        if self._previous_at is not None:
            yield from self._read(self._previous, self._previous_at)
            self._previous_at = None
        self._at = yield from self._read(self._path, self._at)
        if unfinished and self._rest:
            yield self._rest.decode(errors="replace")

    def _read(self, path: str, at: int) -> Generator[str, None, int]:
        """Yield a file's complete lines from byte offset `at`, and return the offset of its end."""
        with suppress(FileNotFoundError), open(path, "rb") as file:
            file.seek(at)
            while data := file.read(READ_BYTES):
                at += len(data)
                *whole, self._rest = (self._rest + data).split(b"\n")
                for line in whole:
                    yield line.decode(errors="replace")
        return at


def _modified_ns(path: str) -> int | None:
    try:
        return os.stat(path).st_mtime_ns
    except FileNotFoundError:
        return None


def _start(path: str, lines: int) -> tuple[int, int]:
    """Return the byte offset of the last `lines` lines, and how many of them the file lacks. Negative means all."""
    if lines < 0 or not os.path.exists(path):
        return 0, lines
    with open(path, "rb") as file:
        end = at = file.seek(0, os.SEEK_END)
        if not lines or not end:
            return end, lines
        file.seek(end - 1)
        missing = lines + (file.read(1) == b"\n")
        while at:
            size = min(at, READ_BYTES)
            at -= size
            file.seek(at)
            data = file.read(size)
            newlines = data.count(b"\n")
            if newlines >= missing:
                for _ in range(missing):
                    size = data.rindex(b"\n", 0, size)
                return at + size + 1, 0
            missing -= newlines
    return 0, missing - 1  # no newline precedes the first line
