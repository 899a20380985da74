"""Offsets that librdkafka lists are used only if they are real."""

from types import SimpleNamespace

import pytest
from confluent_kafka import OFFSET_INVALID

from rpk.client.kafka.model import LATEST
from rpk.client.records.leader_epochs import Position
from rpk.client.records.topic_lookup import TopicLookup
from rpk.config.run import Run

KEY = ("t", 0)


@pytest.mark.parametrize(
    ("timestamp_ms", "offset", "expected"),
    [(LATEST, 7, {KEY: Position(7)}), (5, -1, {KEY: Position(-1)}), (LATEST, OFFSET_INVALID, None), (5, OFFSET_INVALID, None)],
)  # fmt: skip
def test_a_result_without_an_offset_is_a_failure(home, timestamp_ms, offset, expected):
    future = SimpleNamespace(result=lambda: SimpleNamespace(offset=offset, leader_epoch=None))
    lookup = TopicLookup(Run())
    lookup._library = SimpleNamespace(list_offsets=lambda requested, **_: dict.fromkeys(requested, future))
    assert lookup.offsets([KEY], timestamp_ms, read_committed=False) == expected
