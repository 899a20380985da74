"""The polling loop, on a clock that only sleeping advances."""

from types import SimpleNamespace

import pytest

from rpk.system import polling


@pytest.fixture
def clock(monkeypatch):
    clock = SimpleNamespace(now_s=0)
    clock.monotonic = lambda: clock.now_s
    clock.sleep = lambda seconds: setattr(clock, "now_s", clock.now_s + seconds)
    monkeypatch.setattr(polling, "time", clock)
    return clock


@pytest.mark.parametrize(("limit_s", "times_s"), [(0, [0]), (5, [0, 2, 4, 5])])
def test_the_first_attempt_is_immediate_and_the_last_is_at_the_limit(clock, limit_s, times_s):
    assert [clock.now_s for _ in polling.Polling(limit_s, 2)] == times_s


def test_progress_extends_the_limit_until_the_wait_is_over(clock):
    loop = polling.Polling(3, 2, lambda: clock.now_s >= 10)
    for _ in loop:
        loop.restart()
    assert clock.now_s == 10


def test_wait_until_returns_whether_the_condition_held_in_time(clock):
    assert polling.wait_until(lambda: clock.now_s >= 4, 4, 1)
    assert not polling.wait_until(lambda: clock.now_s >= 9, 4, 1)
