"""The host monitor reports file descriptors, memory and CPU time that run short."""

import asyncio
import os
import resource
import subprocess
import sys

import pytest

from engine.base.conditions import TABLE
from engine.config.host_limits import cpu_throttling
from engine.node import host_monitor
from engine.node.host_monitor import LoopUse, check_loop, check_memory, check_open_files
from engine.node.thread_times import ThreadTimes, thread_times
from tests.support.virtual_time import run_virtually


@pytest.fixture
def clock(monkeypatch):
    now = [0.0]
    monkeypatch.setattr(TABLE, "_monotonic", lambda: now[0])
    return now


def kinds():
    return [each.kind.name for each in TABLE.active()]


@pytest.mark.parametrize(
    ("use", "expected"),
    [
        (LoopUse([0.03] * 8, 1.0, 0.0, None), []),
        (LoopUse([0.001] * 8, 0.5, 1.0, 0.5), []),
        (LoopUse([0.03] * 8, 0.1, 1.0, 0.1), ["cpu_throttled"]),
        (LoopUse([0.2] * 8, 0.1, 0.0, 2.0), ["cpu_starved"]),
        (LoopUse([0.2] * 8, 0.95, 0.0, None), ["broker_overloaded"]),
        (LoopUse([0.0, 9.0, 0.0], 0.01, 0.0, None), ["broker_paused"]),
    ],
)
def test_event_loop_delay_is_reported_by_its_cause_until_it_ends(clock, use, expected):
    for _ in range(10):
        clock[0] += 2
        check_loop(use)
    assert kinds() == expected
    clock[0] += 61
    assert kinds() == []


@pytest.mark.parametrize(
    ("stall", "throttled_share", "kind", "fix"),
    [
        (ThreadTimes(4, 3.5, 0.4, 4.0, 9), 0.0, "stalled_by_work", "clients"),
        (ThreadTimes(4, 0.1, 3.7), 0.0, "stalled_by_cpu", "other programs"),
        (ThreadTimes(4, 0.1, 0.2), 1.0, "stalled_by_cpu", "CPU limit"),
        (ThreadTimes(4, 0.1, 0.0, 3.6, 9), 0.0, "stalled_by_disk", "iostat"),
        (ThreadTimes(4, 0.1, 0.0, 3.6, 0), 0.0, "broker_paused", "suspended"),
        (ThreadTimes(4), 0.0, "broker_paused", "suspended"),
    ],
)
def test_a_stall_is_attributed_by_its_own_times(stall, throttled_share, kind, fix):
    check_loop(LoopUse([0.0] * 7 + [3.75], 0.6, throttled_share, 0.5, stall))
    (condition,) = TABLE.active()
    assert condition.kind.name == kind
    assert fix in condition.fix


def test_starvation_is_reported_when_every_timer_is_seconds_late(clock, monkeypatch):
    def starved_times():
        clock[0] += 2.5
        return ThreadTimes(clock[0], clock[0] * 0.02, clock[0] * 0.9)

    async def main(_loop):
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(host_monitor.HostMonitor(1 << 50, str)._monitor(), 5)

    monkeypatch.setattr(host_monitor, "thread_times", starved_times)
    monkeypatch.setattr(host_monitor, "cpu_quota", lambda: None)
    run_virtually(main)
    assert kinds() == ["cpu_starved"]


def test_a_counter_that_was_unreadable_has_no_growth(tmp_path):
    before = thread_times(tmp_path)
    for name, text in (
        ("thread-self/schedstat", "7 2000000000 3"),
        ("pressure/io", "some avg10=0.00 avg60=0.00 avg300=0.00 total=5000000"),
    ):
        (tmp_path / name).parent.mkdir()
        (tmp_path / name).write_text(text)
    after = thread_times(tmp_path)
    assert (after.runnable_s, after.host_io_s) == pytest.approx((2, 5))
    assert after.since(before).runnable_s is None


def test_memory_is_reported_only_near_the_limit(clock):
    for used_mib, expected in ((80, []), (95, ["memory_near_limit"])):
        for _ in range(15):
            clock[0] += 2
            check_memory(used_mib << 20, 100 << 20)
        assert kinds() == expected


def test_memory_pressure_names_its_largest_user(monkeypatch):
    causes = []
    monkeypatch.setattr(
        type(host_monitor.MEMORY_LOW), "report", lambda _kind, _subject, cause: causes.append(cause)
    )
    check_memory(95 << 20, 100 << 20, lambda: {"producers": 5 << 20, "responses": 60 << 20})
    assert causes == ["it uses 95 of 100 MiB; the largest measured use is 60 MiB for responses"]


@pytest.mark.integration
def test_open_files_are_reported_near_and_at_the_limit():
    # In this process, a thread or finalizer of another test could close a descriptor at any time.
    script = "import runpy, sys; runpy.run_path(sys.argv[1])['exhaust_file_descriptors']()"
    child = subprocess.run(
        [sys.executable, "-c", script, __file__], capture_output=True, text=True, timeout=60, check=False
    )
    assert child.returncode == 0, child.stderr


def exhaust_file_descriptors():
    limits = resource.getrlimit(resource.RLIMIT_NOFILE)
    check_open_files("7 Kafka connections")
    assert kinds() == []
    held = []
    try:
        resource.setrlimit(resource.RLIMIT_NOFILE, (len(os.listdir("/proc/self/fd")) + 100, limits[1]))
        with pytest.raises(OSError, match="Too many open files"):
            while True:
                held.append(os.open(os.devnull, os.O_RDONLY))
        check_open_files("7 Kafka connections")
        at_limit = kinds()
        TABLE.reset()
        os.close(held.pop())
        check_open_files("7 Kafka connections")
        near_limit = TABLE.active()
    finally:
        resource.setrlimit(resource.RLIMIT_NOFILE, limits)
        for descriptor in held:
            os.close(descriptor)
    assert at_limit == ["open_file_limit"]
    assert [each.kind.name for each in near_limit] == ["open_files_near_limit"]
    assert "7 Kafka connections" in near_limit[0].cause
    check_open_files("7 Kafka connections")
    assert kinds() == []


def test_throttling_of_an_ancestor_cgroup_is_read(tmp_path):
    files = {
        "proc/self/cgroup": "0::/pod/broker\n",
        "proc/self/mountinfo": "30 20 0:26 / /sys/fs/cgroup rw - cgroup2 cgroup2 rw\n",
        "sys/fs/cgroup/pod/cpu.stat": "usage_usec 5\nnr_periods 100\nnr_throttled 90\n",
        "sys/fs/cgroup/pod/broker/cpu.stat": "usage_usec 5\nnr_periods 0\nnr_throttled 0\n",
    }
    assert cpu_throttling(tmp_path) == (0, 0)
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    assert cpu_throttling(tmp_path) == (100, 90)


def test_a_stall_by_work_names_the_costliest_requests():
    check_loop(LoopUse([4.0], 1.0, 0.0, None, ThreadTimes(4, 3.9), "FETCH requests took 3800 ms"))
    assert "FETCH requests took 3800 ms" in TABLE.active()[0].cause
