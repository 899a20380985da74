"""Time limits exclude the time that a process spends waiting for a CPU."""

import os
import subprocess
import sys
import time

import pytest

from engine.transforms.running_time import RunningTime

LOOP = "print(flush=True)\nwhile True: pass"


@pytest.mark.integration
def test_clock_excludes_time_spent_waiting_for_a_cpu():
    single_cpu = {min(os.sched_getaffinity(0))}
    loops = [
        subprocess.Popen(
            [sys.executable, "-c", LOOP],
            stdout=subprocess.PIPE,
            preexec_fn=lambda: os.sched_setaffinity(0, single_cpu),
        )
        for _ in range(4)
    ]
    try:
        for each in loops:
            each.stdout.readline()
        times = [RunningTime(loop.pid) for loop in loops]
        began, before = time.monotonic(), [(each.clock(), each.ran_s()) for each in times]
        while sum(each.ran_s() - ran for each, (_, ran) in zip(times, before, strict=True)) < 0.2:
            time.sleep(0.01)
        passed = [each.clock() - clock for each, (clock, _) in zip(times, before, strict=True)]
        ran = [each.ran_s() - start for each, (_, start) in zip(times, before, strict=True)]
        # The four processes share one CPU, so their clocks add up to about the elapsed time.
        assert sum(passed) < 2 * (time.monotonic() - began) + 0.5
        assert sum(ran) < time.monotonic() - began + 0.5
    finally:
        for each in loops:
            each.kill()
            each.wait()
            each.stdout.close()
    last = times[0].ran_s()
    assert last > 0
    assert times[0].ran_s() == last
    for each in times:
        each.close()


def test_falls_back_to_monotonic_time_without_schedstat():
    missing_process = RunningTime("none")
    began = missing_process.clock()
    assert began <= time.monotonic()
    assert missing_process.ran_s() == 0
    missing_process.close()
