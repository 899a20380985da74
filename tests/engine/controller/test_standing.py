"""When a broker that lacks controller records is behind, is fenced, and returns."""

import pytest

from engine.controller.standing import PENDING_MAX, TICK_MS, Lag, LeaderReport, Standing

LEADER = LeaderReport(node_id=0, offset=10)


def after(lag, seconds, replayed=9, leader=LEADER, *, is_busy=False, is_hung=False):
    for _ in range(int(seconds * 1000) // TICK_MS):
        lag.tick(replayed, leader, is_busy=is_busy, is_hung=is_hung)
    return lag.standing


def test_a_missing_record_fences_until_it_is_replayed():
    lag = Lag()
    assert [after(lag, each) for each in (0.25, 2.5, 0.25)] == ["current", "behind", "fenced"]
    assert (after(lag, 0.25, replayed=10), lag.is_pending) == (Standing.CURRENT, False)


@pytest.mark.parametrize(("ticks_late", "expected"), [(1, "current"), (8, "behind"), (16, "fenced")])
def test_steady_progress_is_judged_by_its_delay(ticks_late, expected):
    lag = Lag()
    for offset in range(2 * PENDING_MAX):
        after(lag, 0.25, offset - ticks_late, LeaderReport(0, offset))
    assert lag.standing == expected


def test_a_fence_outlasts_an_election_but_not_the_controller():
    lag = Lag()
    after(lag, 3)
    assert [after(lag, 2, leader=None) for _ in range(2)] == ["fenced", "current"]
    assert after(lag, 0.25) == "fenced"


def test_opening_replicas_does_not_count():
    assert after(Lag(), 60, is_busy=True) == "behind"


def test_a_hung_disk_shortens_the_grace_period_unless_the_leaders_is_slow_too():
    assert after(Lag(), 0.5, is_hung=True) == "fenced"
    assert after(Lag(), 10, leader=LEADER._replace(sync_ms=1600), is_hung=True) == "behind"
