"""Tests of resolving --offset ranges against a partition's offsets."""

from types import SimpleNamespace

import pytest

from rpk.client.kafka.model import EARLIEST, LATEST
from rpk.client.records.leader_epochs import Position
from rpk.out.errors import OperationFailed
from rpk.topic.bounds import resolve_bounds
from rpk.topic.offsets import parse_offset_range
from rpk.topic.time_range import TimeRange

TOPIC = ("t", 0)
LOG = range(10, 100)  # offsets; the record at offset n has timestamp 1_000_000_000_000 + n


def offsets_at(partitions, timestamp_ms, **_):
    if timestamp_ms == EARLIEST:
        offset = LOG.start
    elif timestamp_ms == LATEST:
        offset = LOG.stop
    else:
        number = max(timestamp_ms - 1_000_000_000_000, LOG.start)
        offset = number if number < LOG.stop else -1
    return dict.fromkeys(partitions, Position(offset))


def resolve(text):
    cluster = SimpleNamespace(all_offsets=offsets_at)
    return resolve_bounds(
        cluster,
        [TOPIC],
        parse_offset_range(text, 0),
        last_records=lambda _earliest, _latest, count: {TOPIC: LOG[-count:][0]},
    )[TOPIC]


@pytest.mark.parametrize(
    ("text", "start", "floor", "end"),
    [
        ("start", 10, 10, None), ("end", 100, 100, None), (":end", 10, 10, 100), ("+5", 15, 15, None), ("+500", 100, 100, None),
        ("-5", 95, 95, None), ("-500", 10, 10, None), ("50", 50, 50, None), ("300", 100, 300, None),
        ("20:30", 20, 20, 30), ("@1000000000050", 50, 50, None), ("@1000000000050:1000000000060", 50, 50, 100),
        ("@1000000000500:", 100, 100, None), ("@:1000000000500", 10, 10, 100), ("-5:end", 95, 95, 100),
        (":500", 10, 10, 100), ("0:500", 10, 10, 100), ("95:500", 95, 95, 100),
    ],
)  # fmt: skip
def test_bounds(text, start, floor, end):
    bounds = resolve(text)
    assert (bounds.start, bounds.floor, bounds.end) == (start, floor, end)
    assert not bounds.empty


@pytest.mark.parametrize(
    "text", [":5", "100:end", "200:300", "@1000000000500:end", "@1000000000500:1000000000600"]
)
def test_empty_ranges(text):
    bounds = resolve(text)
    assert bounds.empty or bounds.floor >= LOG.stop


@pytest.mark.parametrize("text", ["3", "9:end", "1:5"])
def test_a_deleted_start_offset_is_refused(text):
    with pytest.raises(OperationFailed, match="deleted"):
        resolve(text)


@pytest.mark.parametrize(
    ("config", "time_ms", "is_append_time", "ends"),
    [("LogAppendTime", 10, True, True), ("LogAppendTime", 9, True, False), ("LogAppendTime", 10, False, False), ("CreateTime", 10, True, False), (None, 10, True, False)],
)  # fmt: skip
def test_only_timestamps_that_the_broker_sets_end_a_search(
    monkeypatch, config, time_ms, is_append_time, ends
):
    monkeypatch.setattr(TimeRange, "_timestamp_type", lambda *_: config)
    assert (
        TimeRange(range(10), None, full_scan=True).ends_at("t", time_ms, is_append_time=is_append_time)
        == ends
    )
