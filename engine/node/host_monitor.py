"""Reports conditions of the broker's process: file descriptors, memory and CPU time that run short."""

import asyncio
import logging
import os
import resource
from collections.abc import Callable, Mapping
from typing import NamedTuple

from engine.base import platform
from engine.base.conditions import RECENT_S, Kind
from engine.base.os_conditions import OPEN_FILE_LIMIT, report_os_error
from engine.base.tasks import BackgroundTask
from engine.config.host_limits import cpu_quota, cpu_throttling
from engine.metrics.process import resident_bytes
from engine.node.thread_times import ThreadTimes, thread_times

logger = logging.getLogger(__name__)

INTERVAL_S = 0.25
SAMPLES_PER_CHECK = 8
QUOTA_PERIOD_MAX_S = 1.0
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
_QUOTA_FIX = "raise or remove the CPU limit of its container or unit (CPUQuota in systemd)"
_CPU_FIX = "run top on its host: move other programs off its cores, and check for swapping and steal time"
_LOAD_FIX = "let producers send larger batches (linger.ms), add brokers, or start more shards: rpk redpanda start --smp N"


def _stall(name: str, area: str, summary: str, fix: str) -> Kind:
    return Kind(
        name=name,
        area=area,
        summary=f"{summary}, and served nothing meanwhile",
        fix=fix,
        logger=logger,
        expires_s=RECENT_S / 2,
        log_level=logging.INFO,
    )


PAUSED = _stall(
    "broker_paused",
    "cpu",
    "a broker's process was paused",
    "check its host for swapping (vmstat 1), a suspended process or virtual machine, and a disk that blocks",
)
STALLED_BY_CPU = _stall("stalled_by_cpu", "cpu", "a broker waited for CPU time", _CPU_FIX)
STALLED_BY_DISK = _stall(
    "stalled_by_disk",
    "disk",
    "a broker waited for a disk",
    "check its host for swapping (vmstat 1) and for a slow or overloaded disk (iostat -x 1)",
)
STALLED_BY_WORK = _stall(
    "stalled_by_work",
    "cpu",
    "a broker was busy with a burst of work",
    "look for clients that send many or large requests at once (rpk cluster connections list), or add brokers",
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
        explains=(PAUSED.name, STALLED_BY_CPU.name, STALLED_BY_WORK.name),
        log_level=logging.INFO,
    )


CPU_THROTTLED = _short_of_cpu(
    "cpu_throttled",
    "a broker is slowed by its CPU quota",
    _QUOTA_FIX,
)
CPU_STARVED = _short_of_cpu(
    "cpu_starved",
    "a broker is slow because it gets too little CPU time",
    _CPU_FIX,
)
OVERLOADED = _short_of_cpu(
    "broker_overloaded",
    "a broker is overloaded: it uses its whole CPU core",
    _LOAD_FIX,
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
    stall: ThreadTimes | None = None
    """The thread's times over the longest delay."""
    costliest: str = ""
    """The API and client that took the most time during the longest delay."""

    def with_costliest(self, cause: str) -> str:
        return f"{cause}; in its longest delay, {self.costliest}" if self.costliest else cause

    @property
    def exhausted_quota(self) -> str | None:
        """A description of the CPU quota, if it keeps running out."""
        if self.quota is None or self.throttled_share < THROTTLED_SHARE:
            return None
        return f"its cgroup's quota of {self.quota:g} CPUs ran out in {self.throttled_share:.0%} of periods"


def _report_stall(use: LoopUse, stall_s: float) -> Kind:
    """Report a stall by what took most of its time, and return that kind."""
    times = use.stall or ThreadTimes(stall_s, stall_s * use.cpu_share)
    spent = {
        STALLED_BY_WORK: times.working_s,
        STALLED_BY_CPU: times.runnable_s or 0.0,
        STALLED_BY_DISK: times.disk_s,
    }
    rest_s = max(times.elapsed_s - sum(spent.values()), 0.0)
    if use.exhausted_quota:  # a throttled thread is not always counted as runnable
        spent[STALLED_BY_CPU] += rest_s
    else:
        spent[PAUSED] = rest_s
    kind = max(spent, key=spent.__getitem__)
    cause = (
        f"its event loop did not run for {stall_s:.0f} s: it worked for {times.working_s:.1f} s, and waited "
        f"{spent[STALLED_BY_CPU]:.1f} s for a CPU and {times.disk_s:.1f} s for a disk"
    )
    if kind is STALLED_BY_CPU and use.exhausted_quota:
        kind.report("", f"{use.exhausted_quota}; {cause}", fix=_QUOTA_FIX)
    else:
        kind.report("", use.with_costliest(cause) if kind is STALLED_BY_WORK else cause)
    return kind


def check_loop(use: LoopUse) -> None:
    """Report a stall or a lasting delay of the event loop, by its cause."""
    delays = sorted(use.delays_s)
    if delays[-1] >= PAUSE_S and _report_stall(use, delays[-1]) in (PAUSED, STALLED_BY_DISK):
        return
    delay_s = sum(delays) / len(delays)
    cause = (
        f"its event loop runs {delay_s * 1000:.0f} ms late on average, and uses {use.cpu_share:.0%} of a core"
    )
    if use.exhausted_quota and delay_s >= THROTTLED_DELAY_S:
        CPU_THROTTLED.report("", f"{use.exhausted_quota}; {cause}")
    elif delay_s >= SLOW_DELAY_S and use.cpu_share >= BUSY_SHARE:
        OVERLOADED.report("", use.with_costliest(cause))
    elif delay_s >= SLOW_DELAY_S:
        CPU_STARVED.report("", cause)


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


def check_memory(used_bytes: int, limit_bytes: int, users: Callable[[], Mapping[str, int]] = dict) -> None:
    """Report that the process uses nearly all of its memory limit. `users` returns the bytes of each measured use."""
    if used_bytes < limit_bytes * NEARLY_FULL:
        return
    cause = f"it uses {used_bytes >> 20} of {limit_bytes >> 20} MiB"
    sizes = users()
    largest = max(sizes, key=sizes.__getitem__, default=None)
    if largest is not None and sizes[largest] >> 20:
        cause += f"; the largest measured use is {sizes[largest] >> 20} MiB for {largest}"
    MEMORY_LOW.report("", cause)


class HostMonitor(BackgroundTask):
    """The task that runs these checks every two seconds."""

    def __init__(
        self,
        memory_limit_bytes: int,
        describe_connections: Callable[[], str],
        take_costliest: Callable[[], str] = str,
        memory_users: Callable[[], Mapping[str, int]] = dict,
    ) -> None:
        super().__init__(self._monitor, "host monitor")
        self._memory_limit_bytes = memory_limit_bytes
        self._describe_connections = describe_connections
        self._take_costliest = take_costliest
        self._memory_users = memory_users
        self._throttling = (0, 0)

    async def _monitor(self) -> None:
        self._throttling = cpu_throttling()
        last = thread_times()
        while True:
            first, samples = last, []
            # Bounded by time, or the conditions of a slow loop would expire between two checks.
            while last.elapsed_s - first.elapsed_s < INTERVAL_S * SAMPLES_PER_CHECK:
                await asyncio.sleep(INTERVAL_S)
                before, last = last, thread_times()
                samples.append((last.since(before), self._take_costliest()))
            self._check_loop(samples, last.since(first))
            check_open_files(self._describe_connections())
            check_memory(resident_bytes(), self._memory_limit_bytes, self._memory_users)

    def _check_loop(self, samples: list[tuple[ThreadTimes, str]], total: ThreadTimes) -> None:
        delays_s = [max(each.elapsed_s - INTERVAL_S, 0.0) for each, _ in samples]
        if sum(delays_s) >= THROTTLED_DELAY_S * len(samples):
            longest = max(samples, key=lambda each: each[0].elapsed_s)
            throttled_share = self._throttled_share(total.elapsed_s)
            check_loop(
                LoopUse(delays_s, total.working_s / total.elapsed_s, throttled_share, cpu_quota(), *longest)
            )
        elif any(self._throttling):  # without a quota, the counters stay at zero
            self._throttling = cpu_throttling()

    def _throttled_share(self, elapsed_s: float) -> float:
        """Return the share of quota periods since the last check in which the quota ran out."""
        before, self._throttling = self._throttling, cpu_throttling()
        periods, throttled = self._throttling[0] - before[0], self._throttling[1] - before[1]
        return throttled / max(periods, elapsed_s / QUOTA_PERIOD_MAX_S)  # a paused cgroup counts no periods
