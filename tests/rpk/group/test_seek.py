"""Parsing of the time argument of `rpk group seek --to`."""

import time

import pytest

from rpk.client.kafka.model import EARLIEST, LATEST
from rpk.group.seek import timestamp_of
from rpk.out.errors import UsageError


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("start", EARLIEST), ("end", LATEST), ("1700000000", 1_700_000_000_000), ("1700000000000000000", 1_700_000_000_000),
        ("@1700000000", 1_700_000_000_000), ("@2026-01-31", 1_769_817_600_000), ("@2026-01-31T00:00:01Z", 1_769_817_601_000),
    ],
)  # fmt: skip
def test_valid_times_are_parsed(text, expected):
    assert timestamp_of(text) == expected


def test_only_an_absolute_time_has_a_margin_for_clock_skew():
    now_s = int(time.time())
    assert timestamp_of(str(now_s + 60)) == (now_s + 60) * 1000
    for text, hint in (("@30s", "--to @-30s"), (str(now_s + 3600), "--to end"), ("2999-01-01", "--to end")):
        with pytest.raises(UsageError, match="in the future") as raised:
            timestamp_of(text)
        assert hint in raised.value.hint


def test_durations_count_from_now():
    hour_ago_ms = time.time() * 1000 - 3_600_000
    assert hour_ago_ms - 1 <= timestamp_of("@-1h") <= time.time() * 1000 - 3_600_000 + 1


@pytest.mark.parametrize(
    ("text", "expected_text"),
    [
        ("earliest", "use start instead of earliest"), ("latest", "use end instead of latest"), ("@", "not a valid time"),
        ("@-1h:end", "not a valid time"), ("@2026-02-31", "not a valid date"), ("17", "expected start, end or a time"),
    ],
)  # fmt: skip
def test_invalid_time_is_a_usage_error(text, expected_text):
    with pytest.raises(UsageError, match=expected_text):
        timestamp_of(text)
