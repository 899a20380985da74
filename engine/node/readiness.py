"""Reports that the broker is ready: on stderr, to systemd, and on a descriptor that the parent waits on."""

import asyncio
import os
import socket
import time
from collections.abc import Sequence
from contextlib import suppress

from engine.base import platform
from engine.base.line_writer import STDERR

_TICKS = os.sysconf("SC_CLK_TCK")


def process_age_s() -> float:
    """Return the seconds since this process started, or its CPU time if /proc is unavailable."""
    try:
        with open("/proc/self/stat", "rb") as file:
            # The parenthesized command name may contain spaces, so field 22 is counted from after it.
            started = int(file.read().rpartition(b")")[2].split()[19]) / _TICKS
        return time.clock_gettime(platform.BOOT_CLOCK) - started
    except OSError, ValueError, IndexError:
        return time.process_time()


def ready_line(node_ids: Sequence[int], kafka: Sequence[str], admin: Sequence[str], seconds: float) -> str:
    """Format the line that supervisors wait for. Its format is stable; several shards give comma-separated lists."""
    return (
        f"redpanda ready: node {','.join(map(str, node_ids))} kafka {','.join(kafka)} admin {','.join(admin)} "
        f"in {seconds * 1000:.0f} ms pid {os.getpid()}"
    )


def write_ready_line(line: str, ready_fd: int | None) -> None:
    """Write `line` to the readiness descriptor, if any, and close it."""
    if ready_fd is not None:
        with suppress(OSError):
            os.write(ready_fd, line.encode() + b"\n")
        with suppress(OSError):
            os.close(ready_fd)


STARTED = ("Started Kafka API server", "Successfully started Redpanda!")
"""Log lines that test libraries of several languages wait for when they start a container."""


def announce(line: str, ready_fd: int | None) -> None:
    """Report readiness on stderr, on the descriptor and to systemd."""
    STDERR.write("\n".join((line, *STARTED)))
    write_ready_line(line, ready_fd)
    notify(f"READY=1\nSTATUS={line}\nMAINPID={os.getpid()}")


def notify(state: str) -> None:
    """Send `state` to systemd's socket, if there is one (sd_notify(3))."""
    path = os.environ.get("NOTIFY_SOCKET", "")
    if not path or path[0] not in "/@":
        return
    address = "\0" + path[1:] if path[0] == "@" else path
    with suppress(OSError), socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM | socket.SOCK_CLOEXEC) as opened:
        opened.settimeout(1)
        opened.sendto(state.encode(), address)


def start_watchdog() -> None:
    """Start sending systemd watchdog pings from the event loop, three per watchdog interval.

    Applies only if the unit sets WatchdogSec (sd_watchdog_enabled(3)).
    """
    text = os.environ.get("WATCHDOG_USEC", "")
    if not text.isdecimal() or os.environ.get("WATCHDOG_PID", str(os.getpid())) != str(os.getpid()):
        return
    pause_s = int(text) / 1e6 / 3
    loop = asyncio.get_running_loop()

    def ping() -> None:
        notify("WATCHDOG=1")
        loop.call_later(pause_s, ping)

    ping()
