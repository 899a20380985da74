"""Detects a shard whose event loop has stopped.

A serving shard writes a heartbeat to its readiness pipe, and closes the pipe when it starts to drain. Silence alone
does not prove a hang, because the machine may be overloaded. So only the time that the shard could have used counts.
"""

import asyncio
import os
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

HEARTBEAT_S = 2.0
CHECK_S = 5.0
HUNG_S = 60.0
_DELAYED_STATES = frozenset({b"R", b"D", b"t"})
"""Runnable, waiting for the disk, or held by a debugger; see proc_pid_stat(5)."""


class Activity(NamedTuple):
    """The scheduler's view of a process."""

    is_asleep: bool
    """Whether all threads sleep or are stopped. The loop may be waiting for a lock that a delayed thread holds."""
    user_s: float
    """CPU time in user mode. Time in the kernel also grows when the machine is short of memory."""


async def send_heartbeats(descriptor: int, ready_line: str) -> None:
    """Write `ready_line`, then heartbeats until cancelled, and close the descriptor."""
    with suppress(OSError), os.fdopen(descriptor, "wb", buffering=0) as pipe:
        os.set_inheritable(descriptor, False)  # noqa: FBT003 - positional only
        pipe.write(ready_line.encode() + b"\n")
        os.set_blocking(descriptor, False)  # a stopped supervisor must not block the shard
        while True:
            await asyncio.sleep(HEARTBEAT_S)
            pipe.write(b"\n")


def activity(pid: int) -> Activity | None:
    """Sample a process; return None if it or one of its threads has just exited."""

    def fields(directory: Path) -> list[bytes]:
        return (directory / "stat").read_bytes().rpartition(b")")[2].split()

    process = Path(f"/proc/{pid}")
    try:
        states = {fields(thread)[0] for thread in (process / "task").iterdir()}
        return Activity(not states & _DELAYED_STATES, int(fields(process)[11]) / os.sysconf("SC_CLK_TCK"))
    except OSError, IndexError:
        return None


async def wait_for_hang(heartbeats: asyncio.StreamReader, sample: Callable[[], Activity | None]) -> bool:
    """Return True once the shard has slept or computed for `HUNG_S` without a heartbeat; False if the pipe closes."""
    silent_s = 0.0
    previous: Activity | None = None
    while silent_s < HUNG_S:
        try:
            async with asyncio.timeout(CHECK_S):
                if not await heartbeats.read(4096):
                    return False
            silent_s, previous = 0.0, None
        except TimeoutError:
            current = sample()
            if current is not None and previous is not None:
                # A late check counts as one interval: whatever delayed the supervisor may have delayed the shard.
                silent_s += CHECK_S if current.is_asleep else min(current.user_s - previous.user_s, CHECK_S)
            previous = current
    return True
