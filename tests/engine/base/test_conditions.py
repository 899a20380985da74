"""The table of active conditions: lifetimes, bounds, log lines and repeated warnings."""

import logging
from dataclasses import replace
from random import Random

import pytest

from engine.base import conditions
from engine.base.conditions import LOG_AGAIN_S, OTHERS, SUBJECTS_MAX, TEXT_CHARS_MAX, ConditionTable, Kind
from engine.base.repeated_warnings import RepeatedWarnings

LASTING = Kind(
    name="lasting",
    area="disk",
    summary="topic {subject} is stuck",
    fix="rpk topic describe {subject}",
    resource="topic",
    logger=logging.getLogger("engine.test"),
)
REJECTED = replace(LASTING, name="rejected", expires_s=100.0)


class Clock:
    now = 0.0


@pytest.fixture
def clock(monkeypatch):
    clock = Clock()
    monkeypatch.setattr(conditions, "TABLE", ConditionTable(lambda: clock.now))
    return clock


def subjects():
    return [condition.subject for condition in conditions.TABLE.active()]


def test_a_condition_keeps_its_start_and_its_latest_cause_until_it_is_cleared(clock):
    LASTING.report("orders", "first")
    clock.now = 5
    LASTING.report("orders", "second")
    clock.now = 1_000
    (condition,) = conditions.TABLE.active()
    assert condition[1:] == (
        "orders",
        "topic orders is stuck",
        "second",
        "rpk topic describe orders",
        1_000,
        995,
        2,
        "",
    )
    LASTING.clear("other")
    assert subjects() == ["orders"]
    LASTING.clear("orders")
    assert subjects() == []


def test_an_expired_condition_starts_again_at_its_next_report(clock):
    REJECTED.report("orders", "too large")
    clock.now = 101
    REJECTED.report("orders", "too large")
    assert [(each.age_s, each.occurrences) for each in conditions.TABLE.active()] == [(0, 1)]
    clock.now = 202
    assert subjects() == []


def test_a_delayed_kind_needs_to_last_or_to_recur(clock):
    replace(LASTING, after_s=10).report("lasting", "")
    recurring = replace(REJECTED, after_s=10)
    recurring.report("once", "")
    recurring.report("twice", "")
    assert subjects() == []
    clock.now = 10
    recurring.report("twice", "")
    assert subjects() == ["lasting", "twice"]


def test_the_table_is_bounded_for_any_sequence_of_reports(clock):
    random = Random(1)
    for _ in range(5_000):
        clock.now += random.random()
        kind, subject = (
            random.choice((LASTING, REJECTED)),
            str(random.randrange(500)) * random.choice((1, 900)),
        )
        if random.random() < 0.9:
            kind.report(subject, "x" * 10_000)
        else:
            kind.clear(subject)
        assert max(conditions.TABLE.counts().values(), default=0) <= SUBJECTS_MAX + 1
    assert OTHERS in subjects()
    assert {max(len(each.subject), len(each.cause)) for each in conditions.TABLE.active()} == {TEXT_CHARS_MAX}


def test_deleting_a_resource_ends_only_its_conditions(clock):
    LASTING.report("orders", "")
    replace(REJECTED, resource="group").report("orders", "")
    conditions.TABLE.forget("topic", "orders")
    assert [each.kind.name for each in conditions.TABLE.active()] == ["rejected"]


def test_a_condition_is_logged_once_a_minute_and_when_it_ends(clock, caplog):
    caplog.set_level(logging.INFO, "engine.test")
    for clock.now in (0, 1, LOG_AGAIN_S):
        LASTING.report("100%s {subject}", "no space")
    LASTING.clear()
    line = "topic 100%s {subject} is stuck: no space; rpk topic describe 100%s {subject} [lasting]"
    assert caplog.messages == [line, line, "resolved: topic 100%s {subject} is stuck [lasting]"]


def test_a_warning_without_a_kind_becomes_a_condition_only_while_it_repeats(clock):
    logger, handler = LASTING.logger, RepeatedWarnings()
    logger.addHandler(handler)
    try:
        logger.warning("only once")
        for clock.now in (0, 60):
            logger.warning("cannot reach %s", "the catalog")
            LASTING.report("orders", "has its own kind")
    finally:
        logger.removeHandler(handler)
    LASTING.clear()
    assert [each.cause for each in conditions.TABLE.active()] == ["cannot reach the catalog"]
    clock.now = 200
    assert subjects() == []


def test_a_report_during_a_listing_neither_blocks_nor_fails_it(clock):
    class Reporting(str):
        """Stands in for a finalizer that logs a warning while the table is locked."""

        def replace(self, old, new):
            REJECTED.report("from a finalizer", "")
            LASTING.report("from a finalizer", "")
            return str(self)

    replace(LASTING, summary=Reporting(), after_s=1).report("orders", "")
    clock.now = 1
    assert subjects() == ["orders"]
    assert subjects().count("from a finalizer") == 2
