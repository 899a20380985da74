"""Allocation of free loopback TCP ports for tests.

The range lies below those of `rpk container start --any-port` and of the kernel's ephemeral ports, since
either could take a port while its broker starts or restarts. Each parallel worker has its own slice and never
returns a port twice. Tests that hard-code ports use ones below `FIRST`.

A port is unbound until its broker starts, and during a restart. Each process therefore also locks its latest ports
against concurrent test runs.
"""

import fcntl
import os
import random
import socket
from collections import deque

FIRST, LAST = 10_000, 19_999
LOCKED_MAX = 500
_allocated: set[int] = set()
_locked: deque[int] = deque()
_locks = os.open(f"/tmp/rpk-test-ports-{os.getuid()}.lock", os.O_CREAT | os.O_WRONLY | os.O_NOFOLLOW, 0o600)
"""An empty file, whose byte at the offset of a port is locked. The path ignores TMPDIR, which runs may not share."""


def free_ports(count: int) -> list[int]:
    """Return `count` distinct ports that were free when checked."""
    worker = int("0" + os.environ.get("PYTEST_XDIST_WORKER", "").removeprefix("gw"))
    slices = int(os.environ.get("PYTEST_XDIST_WORKER_COUNT", "1"))
    size = (LAST - FIRST + 1) // slices
    first = FIRST + worker % slices * size
    candidates = list(range(first, first + size))
    # Avoid the seeded global generator: concurrent test runs with the same seed would pick the same ports.
    random.Random().shuffle(candidates)
    ports: list[int] = []
    for port in candidates:
        if len(ports) == count:
            break
        if port not in _allocated and _is_free(port) and _lock(port):
            _allocated.add(port)
            ports.append(port)
    if len(ports) < count:
        raise RuntimeError("no free ports are left")
    return ports


def free_port() -> int:
    """Return a port that was free when checked."""
    return free_ports(1)[0]


def _lock(port: int) -> bool:
    try:
        fcntl.lockf(_locks, fcntl.LOCK_EX | fcntl.LOCK_NB, 1, port)
    except BlockingIOError, PermissionError:
        return False
    _locked.append(port)
    if len(_locked) > LOCKED_MAX:
        fcntl.lockf(_locks, fcntl.LOCK_UN, 1, _locked.popleft())
    return True


def _is_free(port: int) -> bool:
    with socket.socket() as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind(("127.0.0.1", port))
        except OSError:
            return False
    return True
