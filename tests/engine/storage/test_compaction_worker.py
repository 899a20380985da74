"""The compaction process does not outlive its broker."""

import os
import signal
import socket
import subprocess
import sys
import time

import pytest

pytestmark = pytest.mark.integration

PARENT = """
import asyncio
from engine.base.worker import Worker

async def main():
    worker = Worker("engine.storage.compaction_worker")
    await worker.start()
    print(worker.process_id, flush=True)
    await asyncio.sleep(60)

asyncio.run(main())
"""


def is_alive(pid: int) -> bool:
    try:
        with open(f"/proc/{pid}/stat") as file:
            return file.read().rpartition(")")[2].split()[0] != "Z"
    except FileNotFoundError:
        return False


@pytest.mark.skipif(sys.platform != "linux", reason="the kernel ends it, on Linux only")
def test_worker_exits_when_its_parent_is_killed():
    parent = subprocess.Popen([sys.executable, "-c", PARENT], stdout=subprocess.PIPE, text=True)
    assert parent.stdout is not None
    with parent, parent.stdout:
        worker = int(parent.stdout.readline())
        assert os.getpriority(os.PRIO_PROCESS, worker) >= 10
        os.kill(worker, signal.SIGSTOP)  # like a busy worker, it cannot notice the closed socket
        parent.kill()
    deadline = time.monotonic() + 10
    while is_alive(worker):
        assert time.monotonic() < deadline
        time.sleep(0.01)


def run_worker(parent):
    """Run a worker on a connection without requests. Return its exit status, its stderr and whether it signaled readiness."""
    broker, worker = socket.socketpair()
    with broker:
        broker.shutdown(socket.SHUT_WR)
        with worker:
            run = subprocess.run(
                [sys.executable, "-m", "engine.storage.compaction_worker", str(parent), str(worker.fileno())],
                pass_fds=[worker.fileno()],
                capture_output=True,
                timeout=60,
                check=False,
            )
        return run.returncode, run.stderr, bool(broker.recv(1))


def test_worker_does_not_start_without_its_parent():
    assert run_worker(os.getpid()) == (0, b"", True)
    assert run_worker(os.getpid() + 1) == (1, b"", False)
