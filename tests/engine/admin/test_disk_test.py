"""The disk self-test reports a figure however slow the disk is."""

import itertools
from array import array
from types import SimpleNamespace

from engine.admin.services import disk_test


def test_a_rate_below_one_request_a_second_is_not_zero():
    assert disk_test.summary(array("L", [1_500_000]), 1.5, 4096)["rps"] == 1


def test_a_thread_that_starts_after_the_deadline_makes_one_request(monkeypatch):
    late = SimpleNamespace(monotonic=itertools.count().__next__, perf_counter_ns=lambda: 0)
    monkeypatch.setattr(disk_test, "time", late)
    times = array("L")
    disk_test.run(lambda data, at: None, disk_test.DiskTest(duration_ms=100), 1, times)
    assert len(times) == 1
