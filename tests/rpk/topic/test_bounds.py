"""Tests of resolving --offset ranges against a partition's offsets."""

from types import SimpleNamespace

import pytest

from rpk.client.kafka.model import EARLIEST, LATEST
from rpk.topic.bounds import BoundsResolver
from rpk.topic.offsets import parse_offset_range

TOPIC = ("t", 0)
LOG = range(10, 100)  # offsets; the record at offset n has timestamp 1_000_000_000_000 + n


def offsets_at(partitions, timestamp_ms):
    if timestamp_ms == EARLIEST:
        offset = LOG.start
    elif timestamp_ms == LATEST:
        offset = LOG.stop
    else:
        number = max(timestamp_ms - 1_000_000_000_000, LOG.start)
        offset = number if number < LOG.stop else -1
    return dict.fromkeys(partitions, offset)


@pytest.mark.parametrize(
    ("text", "start", "floor", "end"),
    [
        ("start", 10, 10, None), ("end", 100, 100, None), (":end", 10, 10, 100), ("+5", 15, 15, None), ("+500", 100, 100, None),
        ("-5", 95, 95, None), ("-500", 10, 10, None), ("50", 50, 50, None), ("3", 10, 3, None), ("300", 100, 300, None),
        ("20:30", 20, 20, 30), ("@1000000000050", 50, 50, None), ("@1000000000050:1000000000060", 50, 50, 60),
        ("@1000000000500:", 100, 100, None), ("@:1000000000500", 10, 10, 100), ("-5:end", 95, 95, 100),
        (":500", 10, 10, 100), ("0:500", 10, 0, 100), ("95:500", 95, 95, 100),
    ],
)  # fmt: skip
def test_bounds(text, start, floor, end):
    bounds = BoundsResolver([TOPIC], offsets_at).resolve(parse_offset_range(text, 0))[TOPIC]
    assert (bounds.start, bounds.floor, bounds.end) == (start, floor, end)
    assert not bounds.empty


@pytest.mark.parametrize(
    "text", [":5", "100:end", "200:300", "@1000000000500:end", "@1000000000500:1000000000600"]
)
def test_empty_ranges(text):
    bounds = BoundsResolver([TOPIC], offsets_at).resolve(parse_offset_range(text, 0))[TOPIC]
    assert bounds.empty or bounds.floor >= LOG.stop


def test_each_timestamp_is_looked_up_once():
    lookups = []

    def counting(partitions, timestamp_ms):
        lookups.append(timestamp_ms)
        return offsets_at(partitions, timestamp_ms)

    BoundsResolver([("t", 0), ("t", 1)], counting).resolve(parse_offset_range("@1000000000050:end", 0))
    assert sorted(lookups) == [LATEST - 1, LATEST, 1_000_000_000_050]


@pytest.mark.parametrize(
    ("times", "size", "selected", "read"),
    [
        pytest.param([50, *range(60, 99)], 0, [50], 7, id="limited by records"),
        pytest.param([50, *range(60, 99)], 3 << 20, [50], 4, id="limited by bytes"),
        pytest.param([50, 61, 59, 63, 62, *range(64, 99)], 0, [50, 59], 9, id="jitter"),
        pytest.param([50, 90, 20, *range(60, 90), 55], 0, [50, 55], 34, id="restored"),
        pytest.param(
            [50, 20, *range(60, 80), 55, *range(80, 99)], 0, [50, 55], 34, id="late within the range"
        ),
    ],
)
def test_the_look_ahead_extends_only_as_far_as_the_disorder_seen(monkeypatch, times, size, selected, read):
    monkeypatch.setattr("rpk.topic.time_range.LOOK_AHEAD_RECORDS", 5)
    offsets = parse_offset_range("@1000000000050:1000000000060", 0)
    _, time_range = BoundsResolver([TOPIC], offsets_at).resolve_all(offsets)
    seen = []
    for each in times:
        record = SimpleNamespace(
            offset=lambda: 50 + len(seen),
            key=bytes,
            value=lambda: bytes(size),
            timestamp=lambda at=each: (1, 10**12 + at),
        )
        seen.append((each, time_range.selects(TOPIC, record)))
        if time_range.passed:
            break
    assert ([each for each, is_selected in seen if is_selected], len(seen)) == (selected, read)
