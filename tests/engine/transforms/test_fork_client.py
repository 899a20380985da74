"""The fork server serves several transforms, adjusts their priority, and is replaced when it dies."""

import asyncio
import os
import signal
import subprocess
import time
from pathlib import Path

import pytest

from engine.transforms.fork_client import ForkClient
from engine.transforms.runner import Limits, Runner
from engine.transforms.worker.fork_server import NICENESS
from tests.engine.transforms.runner_helpers import IDENTITY, batches, wait_for_exit
from tests.support.brokers.transforming import FIRST_OFFSET, code, written

pytestmark = pytest.mark.integration


def parent_of(process_id: int) -> int:
    return int(Path(f"/proc/{process_id}/stat").read_text().rpartition(")")[2].split()[1])


async def test_workers_share_one_fork_server_and_restart_after_it_dies():
    fork_client = ForkClient()
    runners = [await Runner.start(code(IDENTITY[name], name), Limits(), fork_client) for name in IDENTITY]
    (parent,) = {parent_of(runner.process_id) for runner in runners}
    workers = [runner.process_id for runner in runners]
    os.kill(parent, signal.SIGKILL)
    for worker in workers:
        await asyncio.to_thread(wait_for_exit, worker)
    for runner in runners:
        first = await runner.run(batches(b"a"), FIRST_OFFSET)
        assert "signal 9" in first.failure.message
        assert written(await runner.run(batches(b"a"), FIRST_OFFSET)) == [(0, None, b"a")]
        await runner.stop()
    await fork_client.close()


def may_raise_priority() -> bool:
    """Return whether `nice` can undo an increase of the nice value, which needs CAP_SYS_NICE or RLIMIT_NICE."""
    command = ["nice", "-n", str(NICENESS + 1), "nice", "-n", "-1", "true"]
    return not subprocess.run(command, capture_output=True, check=True).stderr


async def test_worker_priority_is_lowered_and_restored():
    def niceness(process_id: int) -> int:
        return os.getpriority(os.PRIO_PROCESS, process_id)

    def until(process_id: int, expected: int) -> None:
        deadline = time.monotonic() + 60
        while niceness(process_id) != expected:
            assert time.monotonic() < deadline
            time.sleep(0.01)

    runner = await Runner.start(code(IDENTITY["t.js"]), Limits())
    worker, process = runner.process_id, runner._worker._process
    # The fork server finds out whether it can raise its priority by lowering it one step.
    usual = min(niceness(0) + NICENESS + (0 if process.can_rise else 1), 19)
    await asyncio.to_thread(until, worker, usual)  # newly loaded code starts at the lowest priority
    process.set_priority(is_low=True)
    await asyncio.to_thread(until, worker, 19)
    assert (await runner.run(batches(b"a"), FIRST_OFFSET)).failure is None
    assert process.can_rise == may_raise_priority()
    if process.can_rise:
        await asyncio.to_thread(until, worker, usual)
    await runner.stop()
