import pytest

from rpk.group.lag_trends import Progress, Trend, classify

CASES = {
    "under load": ([("a", False, 900, 700), ("a", False, 900, 1000)], {}),
    "catching up": ([("a", True, 10, 500), ("a", True, 10, 0)], {}),
    "one member stopped": ([("a", True, 10, 0), ("b", False, 10, 10)], {Trend.STOPPED: [0]}),
    "one partition paused": ([("a", True, 10, 0), ("a", False, 10, 10)], {Trend.STUCK: [0]}),
    "slow, one partition at a time": ([("a", True, 90, 20), ("a", True, 90, 0)], {Trend.SLOW: [0, 1]}),
    "one slow member": ([("a", True, 90, 20), ("b", False, 90, 90)], {Trend.SLOW: [0]}),
    "hot key": ([("a", True, 900, 200), ("b", False, 90, 90)], {Trend.SKEWED: [0]}),
    "only partition": ([("a", True, 900, 200)], {Trend.SLOW: [0]}),
}


@pytest.mark.parametrize(("partitions", "expected"), CASES.values(), ids=CASES)
def test_each_partition_gets_its_trend(partitions, expected):
    trends = classify({("t", index): Progress(*each) for index, each in enumerate(partitions)})
    assert {trend: sorted(index for _, index in keys) for trend, keys in trends.items() if keys} == expected
