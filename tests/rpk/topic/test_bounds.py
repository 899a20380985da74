"""Tests of resolving --offset ranges against a partition's offsets."""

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


@pytest.mark.parametrize(("limit", "end", "warnings"), [(40, 100, 0), (39, 60, 1)])
def test_a_time_range_is_searched_to_the_end_or_gets_a_warning(monkeypatch, limit, end, warnings):
    monkeypatch.setattr("rpk.topic.bounds.LATE_OFFSETS_MAX", limit)
    offsets, warned = parse_offset_range("@1000000000050:1000000000060", 0), []
    bounds = BoundsResolver([("t", 0)], offsets_at).resolve_all(offsets, warned.append)
    assert (bounds["t", 0].offsets, len(warned)) == (range(50, end), warnings)
