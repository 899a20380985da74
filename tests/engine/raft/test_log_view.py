"""`LogView` compared with a plain list of entries."""

from itertools import pairwise

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from engine.base.errors import InvariantError
from engine.model.ids import NodeId
from engine.raft.entries import ORIGIN, Mark, Position, Run
from engine.raft.log_view import LogView
from engine.raft.membership import Configuration
from tests.support.properties import examples

ONE = Configuration(voters=(NodeId(1),))


@st.composite
def logs(draw):
    """(term, width) entries: width 0 is a mark; a term starts with its mark; some marks change the members."""
    entries, term = [], -1
    for _ in range(draw(st.integers(0, 12))):
        kind = draw(st.sampled_from(["term", "data", "data", "change"]))
        if kind == "term" or term < 0:
            term += draw(st.integers(1, 3))
            entries.append(("term", term, 0))
        else:
            entries.append((kind, term, draw(st.integers(1, 5)) if kind == "data" else 0))
    return entries


def build(entries):
    log = LogView(ONE)
    positions = [(ORIGIN, -1)]
    for number, (kind, term, width) in enumerate(entries):
        if kind == "data":
            log.append_run(Run(log.end_offset, log.end_offset + width, term, width))
        else:
            members = Configuration(voters=(NodeId(number + 2),)) if kind == "change" else None
            log.append_mark(Mark(term, log.end.marks, log.end_offset, members))
        positions.append((log.end, term))
    return log, positions


@given(logs())
def test_term_at_and_contains_match_the_model(entries):
    log, positions = build(entries)
    assert [position for position, _ in positions] == sorted({position for position, _ in positions})
    for position, term in positions:
        assert log.term_at(position) == term
        assert log.contains(position, term)
        assert not log.contains(position, term + 1)
    assert log.last_term == positions[-1][1]
    assert not log.contains(Position(log.end.offset + 1, log.end.marks), log.last_term)
    assert not log.contains(Position(log.end.offset, log.end.marks + 1), log.last_term)


@given(logs(), st.integers(-1, 40))
def test_end_of_term_matches_the_model(entries, term):
    log, positions = build(entries)
    last = [(entry_term, position) for position, entry_term in positions if entry_term <= term]
    assert log.end_of_term(term) == (last[-1] if last else (-1, ORIGIN))


@given(logs(), st.data())
def test_truncate_leaves_the_prefix(entries, data):
    log, positions = build(entries)
    keep = data.draw(st.integers(0, len(entries)))
    log.truncate(positions[keep][0])
    same, _ = build(entries[:keep])
    assert (log.marks, log.end, log.configuration) == (same.marks, same.end, same.configuration)
    assert log.generation == 1


@given(logs(), st.data())
def test_move_start_keeps_later_entries(entries, data):
    log, positions = build(entries)
    offset = data.draw(st.sampled_from(sorted({position.offset for position, _ in positions})))
    before = log.configuration
    log.move_start(offset)
    assert log.configuration == before
    for position, term in positions:
        if position.offset > offset:
            assert log.term_at(position) == term
            assert log.contains(position, term)
        elif position.offset < offset:
            assert not log.contains(position, term)


@given(logs(), st.data())
def test_durable_is_the_longest_prefix_of_both_parts(entries, data):
    log, positions = build(entries)
    offset = data.draw(st.sampled_from([position.offset for position, _ in positions]))
    marks = data.draw(st.integers(0, log.end.marks))
    log.note_durable(offset, marks)
    expected = max(p for p, _ in positions if p.offset <= offset and p.marks <= marks)
    assert log.durable == log.prefix(offset, marks) == expected


@given(logs(), st.data())
def test_derived_fields_follow_every_change(entries, data):
    log, _ = build(entries)
    offset = marks = 0
    damaged = None
    for change in data.draw(
        st.lists(st.sampled_from(["mark", "run", "sync", "truncate", "start", "damage"]))
    ):
        anywhere = log.prefix(
            data.draw(st.integers(log.start.offset, log.end_offset)),
            data.draw(st.integers(log.start.marks, log.end.marks)),
        )
        if change == "mark" or log.last_term < 0:
            log.append_mark(Mark(log.last_term + 1, log.end.marks, log.end_offset))
        elif change == "run":
            log.append_run(Run(log.end_offset, log.end_offset + 2, log.last_term, 2))
        elif change == "sync":
            before = log.durable
            offset, marks = max(offset, anywhere.offset), max(marks, anywhere.marks)
            assert log.note_durable(offset, marks) == (log.durable != before)
        elif change == "truncate":
            log.truncate(anywhere)
            offset, marks = min(offset, anywhere.offset), min(marks, anywhere.marks)
        elif change == "start" and anywhere < log.durable:
            log.move_start(anywhere.offset)
        elif change == "damage":
            damaged = data.draw(st.none() | st.just(anywhere.offset))
            log.set_damaged_from(damaged)
        assert log.end == Position(log.end_offset, log.start.marks + len(log.marks))
        assert log.last_term == (log.marks[-1].term if log.marks else log.start_term)
        assert log.durable == log.prefix(offset if damaged is None else min(offset, damaged), marks)


@given(logs(), st.data())
@settings(max_examples=examples(200))
def test_restore_yields_a_prefix_with_all_durable_entries(entries, data):
    """Data and marks are cut at different points. The restored log is a prefix that includes everything
    durable in both.
    """
    log, positions = build(entries)
    boundaries = [position for position, _ in positions]
    data_end = data.draw(st.sampled_from([boundary.offset for boundary in boundaries]))
    marks = data.draw(st.integers(0, log.end.marks))
    # Data never gets ahead of a change of members that is not durable.
    for mark in log.marks[marks:]:
        if mark.configuration is not None:
            data_end = min(data_end, mark.offset)
            break
    epochs = []
    for (before, _), (after, term) in pairwise(positions):
        if before.offset < after.offset <= data_end and (not epochs or epochs[-1][0] != term):
            epochs.append((term, before.offset))
    restored = LogView.restore(
        ONE, start=ORIGIN, start_term=-1, marks=log.marks[:marks], end_offset=data_end, epochs=epochs
    )
    assert restored.end in boundaries
    assert restored.end >= log.prefix(data_end, marks)
    assert restored.marks == log.marks[: restored.end.marks]


def test_a_mark_elsewhere_than_at_the_end_is_a_bug():
    log = LogView(ONE)
    with pytest.raises(InvariantError):
        log.append_mark(Mark(1, 0, 5))
    with pytest.raises(InvariantError):
        log.append_run(Run(0, 5, 1, 5))


def test_reset_is_durable_only_after_note_durable():
    log, _ = build([("term", 1, 0), ("data", 1, 5)])
    log.note_durable(5, 1)
    log.reset(Position(9, 4), 3, ONE)
    assert log.durable == ORIGIN
    log.note_durable(9, 4)
    assert log.durable == log.end == Position(9, 4)
