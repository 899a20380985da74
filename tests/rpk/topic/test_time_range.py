"""After the look-ahead of a time range, a small remainder of the logs is searched, and never fails the read."""

import math
from dataclasses import dataclass, field
from types import SimpleNamespace

import pytest

from rpk.out.errors import TransientError
from rpk.topic.time_range import TimeRange

MIB = 1 << 20
INSIDE, PAST = 5, 20


@dataclass
class Search:
    selected: list = field(default_factory=list)
    warnings: list = field(default_factory=list)
    advice: list = field(default_factory=list)
    extra_records: int = 0


def log(sizes, step=1):
    """Return records of these sizes that are past the range, followed by one within it."""
    return [
        SimpleNamespace(
            offset=lambda at=at: at * step,
            timestamp=lambda at=at: (1, PAST if at < len(sizes) else INSIDE),
            key=bytes,
            value=lambda size=size: range(size),
        )
        for at, size in enumerate([*sizes, 1])
    ]


def search(*logs, error=None, end_s=math.inf):
    result = Search()
    later = {key: range(records[-1].offset() + 1) for key, records in enumerate(logs)}
    times = TimeRange(range(10), later, full_scan=False)

    def read(ranges, _stalled_s):
        if error:
            raise error
        return ([(key, each)] for key in ranges for each in logs[key] if each.offset() in ranges[key])

    result.selected += [key for key in later for record in logs[key] if times.selects(key, record)]
    for fetched in times.read_remainder(read, result.warnings.append, result.advice.append, end_s):
        result.extra_records += len(fetched)
        result.selected += [key for key, record in fetched if times.selects(key, record)]
    return result


@pytest.mark.parametrize(
    "logs",
    [[log([MIB] * 3)], [log([MIB] * 38)], [log([MIB] * 30, step=1000)], [log([MIB] * 30), log([10] * 500)]],
    ids=["within the look-ahead", "near the limit", "compacted", "unequal partitions"],
)
def test_a_late_record_in_a_small_remainder_is_selected_once(logs):
    result = search(*logs)
    assert (sorted(result.selected), result.warnings, result.advice) == (list(range(len(logs))), [], [])


@pytest.mark.parametrize(
    ("logs", "extra_records"),
    [([log([MIB] * 45)], 0), ([log([MIB] * 15)] * 3, 0), ([log([MIB] * 9 + [40 * MIB] * 20)], 2)],
    ids=["one partition", "partitions share the limit", "larger than estimated"],
)
def test_a_large_remainder_is_skipped_with_advice(logs, extra_records):
    result = search(*logs)
    assert (result.selected, result.warnings, result.extra_records) == ([], [], extra_records)
    (advice,) = result.advice
    assert "--full-scan" in advice


@pytest.mark.parametrize(
    ("failure", "cause"), [({"error": TransientError("no leader")}, "no leader"), ({"end_s": 0}, "--timeout")]
)
def test_a_failure_in_the_remainder_is_one_warning(failure, cause):
    (warning,) = search(log([MIB] * 20), **failure).warnings
    assert cause in warning


@pytest.mark.parametrize(("count", "selected"), [(35, [0]), (45, [])])
def test_the_number_of_records_also_limits_the_remainder(monkeypatch, count, selected):
    monkeypatch.setattr("rpk.topic.time_range.LOOK_AHEAD_RECORDS", 10)
    monkeypatch.setattr("rpk.topic.time_range.REMAINDER_RECORDS", 30)
    assert search(log([1] * count)).selected == selected
