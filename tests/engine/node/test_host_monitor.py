"""The host monitor reports file descriptors, memory and CPU time that run short."""

import os
import resource
import subprocess
import sys

import pytest

from engine.base.conditions import TABLE
from engine.config.host_limits import cpu_throttling
from engine.node.host_monitor import LoopUse, check_loop, check_memory, check_open_files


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


def test_memory_is_reported_only_near_the_limit(clock):
    for used_mib, expected in ((80, []), (95, ["memory_near_limit"])):
        for _ in range(15):
            clock[0] += 2
            check_memory(used_mib << 20, 100 << 20)
        assert kinds() == expected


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
