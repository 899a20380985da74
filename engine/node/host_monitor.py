"""Reports conditions of the broker's process: file descriptors, memory and CPU time that run short."""

import asyncio
import logging
import os
import resource
import time
from collections.abc import Callable
from typing import NamedTuple

from engine.base import platform
from engine.base.conditions import RECENT_S, Kind
from engine.base.os_conditions import OPEN_FILE_LIMIT, report_os_error
from engine.base.tasks import BackgroundTask
from engine.config.host_limits import cpu_quota, cpu_throttling
from engine.metrics.process import resident_bytes

logger = logging.getLogger(__name__)

INTERVAL_S = 0.25
SAMPLES_PER_CHECK = 8
NEARLY_FULL = 0.9
PAUSE_S = 3.0
"""After a pause of this length, the other brokers consider this one down."""
SLOW_DELAY_S = 0.1
"""The mean event loop delay at which a broker is short of CPU time."""
THROTTLED_DELAY_S = 0.02
THROTTLED_SHARE = 0.8
"""A CPU quota is reported if it ran out in this share of its periods, and the delay is `THROTTLED_DELAY_S`."""
BUSY_SHARE = 0.7
"""An event loop that used this share of a core is slowed by its own work."""

FEW_FILE_DESCRIPTORS = Kind(
    name="open_files_near_limit",
    area="limits",
    summary="a broker is close to its open-file limit",
    fix=OPEN_FILE_LIMIT.fix,
    logger=logger,
    expires_s=10.0,
)
MEMORY_LOW = Kind(
    name="memory_near_limit",
    area="memory",
    summary="a broker is close to its memory limit",
    fix="raise rpk redpanda start --memory and the container's or unit's limit, "
    "or reduce its partitions and connections (rpk cluster connections list)",
    logger=logger,
    after_s=20.0,
    expires_s=10.0,
    log_level=logging.INFO,
)
PAUSED = Kind(
    name="broker_paused",
    area="cpu",
    summary="a broker's process was paused, and served nothing meanwhile",
    fix="check its host for swapping (vmstat 1), a suspended process or virtual machine, and a disk that blocks",
    logger=logger,
    expires_s=RECENT_S / 2,
    log_level=logging.INFO,
)


def _short_of_cpu(name: str, summary: str, fix: str) -> Kind:
    return Kind(
        name=name,
        area="cpu",
        summary=summary,
        fix=fix,
        logger=logger,
        after_s=15.0,
        expires_s=8.0,
        explains=(PAUSED.name,),
        log_level=logging.INFO,
    )


CPU_THROTTLED = _short_of_cpu(
    "cpu_throttled",
    "a broker is slowed by its CPU quota",
    "raise or remove the CPU limit of its container or unit (CPUQuota in systemd)",
)
CPU_STARVED = _short_of_cpu(
    "cpu_starved",
    "a broker is slow because it gets too little CPU time",
    "run top on its host: move other programs off its cores, and check for swapping and steal time",
)
OVERLOADED = _short_of_cpu(
    "broker_overloaded",
    "a broker is overloaded: it uses its whole CPU core",
    "let producers send larger batches (linger.ms), add brokers, or start more shards: rpk redpanda start --smp N",
)


class LoopUse(NamedTuple):
    """Measurements of the event loop between two checks."""

    delays_s: list[float]
    """How late each timer fired."""
    cpu_share: float
    """The share of a core that the loop's thread used."""
    throttled_share: float
    """The share of CPU quota periods in which the quota ran out."""
    quota: float | None
    """The CPU quota in cores."""


def check_loop(use: LoopUse) -> None:
    """Report a pause or a lasting delay of the event loop, by its cause."""
    delays = sorted(use.delays_s)
    if delays[-1] >= PAUSE_S:
        if use.cpu_share < BUSY_SHARE:
            PAUSED.report("", f"its event loop did not run for {delays[-1]:.0f} s")
        delays.pop()  # one pause is no lasting delay
    delay_s = sum(delays) / len(delays)
    cause = (
        f"its event loop runs {delay_s * 1000:.0f} ms late on average, and uses {use.cpu_share:.0%} of a core"
    )
    if use.quota is not None and use.throttled_share >= THROTTLED_SHARE and delay_s >= THROTTLED_DELAY_S:
        CPU_THROTTLED.report(
            "",
            f"its cgroup's quota of {use.quota:g} CPUs ran out in {use.throttled_share:.0%} of periods; {cause}",
        )
    elif delay_s >= SLOW_DELAY_S:
        (OVERLOADED if use.cpu_share >= BUSY_SHARE else CPU_STARVED).report("", cause)


def check_open_files(connections: str) -> None:
    """Report that file descriptors are used up, or nearly so. `connections` describes the Kafka connections.

    This needs polling: without a free descriptor, uvloop drops new connections and reports no error.
    """
    try:
        os.close(os.open(os.devnull, os.O_RDONLY))
        count = platform.open_file_count()
    except OSError as error:
        FEW_FILE_DESCRIPTORS.clear()
        report_os_error(error, f"with {connections}, opening a file or connection")
        return
    limit = resource.getrlimit(resource.RLIMIT_NOFILE)[0]
    if 0 < limit * NEARLY_FULL <= count:
        FEW_FILE_DESCRIPTORS.report("", f"it uses {count} of {limit} file descriptors, with {connections}")
    else:
        FEW_FILE_DESCRIPTORS.clear()


def check_memory(used_bytes: int, limit_bytes: int) -> None:
    """Report that the process uses nearly all of its memory limit."""
    if used_bytes >= limit_bytes * NEARLY_FULL:
        MEMORY_LOW.report("", f"it uses {used_bytes >> 20} of {limit_bytes >> 20} MiB")


class HostMonitor(BackgroundTask):
    """The task that runs these checks every two seconds."""

    def __init__(self, memory_limit_bytes: int, describe_connections: Callable[[], str]) -> None:
        super().__init__(self._monitor, "host monitor")
        self._memory_limit_bytes = memory_limit_bytes
        self._describe_connections = describe_connections
        self._throttling = (0, 0)

    async def _monitor(self) -> None:
        while True:
            started_s, cpu_s, delays_s = time.monotonic(), time.thread_time(), []
            for _ in range(SAMPLES_PER_CHECK):
                due_s = time.monotonic() + INTERVAL_S
                await asyncio.sleep(INTERVAL_S)
                delays_s.append(max(time.monotonic() - due_s, 0.0))
            cpu_share = (time.thread_time() - cpu_s) / (time.monotonic() - started_s)
            if sum(delays_s) >= THROTTLED_DELAY_S * SAMPLES_PER_CHECK:
                check_loop(LoopUse(delays_s, cpu_share, self._throttled_share(), cpu_quota()))
            check_open_files(self._describe_connections())
            check_memory(resident_bytes(), self._memory_limit_bytes)

    def _throttled_share(self) -> float:
        """Return the share of quota periods since the last call in which the quota ran out."""
        before, self._throttling = self._throttling, cpu_throttling()
        periods, throttled = self._throttling[0] - before[0], self._throttling[1] - before[1]
        return throttled / periods if periods > 0 else 0.0
