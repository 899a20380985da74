"""Unit tests of the chaos history checker: it detects each kind of violation and accepts a clean history."""

import pytest

from tests.chaos.ledger import AckGap, Ledger, SparseArray, decode_value, encode_value, identity, split
from tests.chaos.verdict import GROUP_VIEW, find_violations

RECORDS = [(0, 0), (1, 0), (0, 1), (1, 1), (0, 2)]
"""(producer, sequence) by offset of partition 0."""


def history(records=RECORDS):
    """Return the ledger, final log and committed offsets of a run without violations."""
    ledger = Ledger(1)
    for offset, (producer, sequence) in enumerate(records):
        ledger.sent[producer, 0] += 1
        ledger.ack(producer, 0, sequence, offset)
        for name in ("reader", GROUP_VIEW):
            ledger.record_consumed(name, 0, offset, encode_value(producer, 0, sequence))
    ledger.commit(0, len(records))
    return ledger, log(records), {0: len(records)}


def log(records):
    return {0: SparseArray([identity(*record) for record in records])}


def test_clean_history_has_no_violations():
    assert find_violations(*history()) == {}


def test_unacknowledged_record_may_be_present_or_absent():
    ledger, _, committed = history()
    ledger.sent[0, 0] += 1
    assert find_violations(ledger, log(RECORDS), committed) == {}
    assert find_violations(ledger, log([*RECORDS, (0, 3)]), committed) == {}


@pytest.mark.parametrize(
    ("final", "kinds"),
    [
        (RECORDS[:-1], {"lost", "seen and gone", "commit beyond the log"}),
        ([], {"lost", "seen and gone", "commit beyond the log"}),
        ([*RECORDS, (0, 2)], {"duplicated"}),
        ([*RECORDS, (0, 7)], {"phantom"}),
        ([*RECORDS, (5, 0)], {"phantom"}),
        ([(1, 0), (0, 0), *RECORDS[2:]], {"offset moved", "seen and gone"}),
        ([(0, 1), (1, 0), (0, 0), *RECORDS[3:]], {"offset moved", "seen and gone", "reordered"}),
    ],
)
def test_final_log_that_contradicts_the_history_is_reported(final, kinds):
    ledger, _, committed = history()
    assert set(find_violations(ledger, log(final), committed)) == kinds


def test_record_acked_without_an_offset_must_be_in_the_log():
    ledger, final, committed = history()
    ledger.sent[0, 0] += 2
    ledger.ack(0, 0, 3, None)
    assert set(find_violations(ledger, final, committed)) == {"lost"}
    ledger, _, committed = history()
    ledger.sent[0, 0] += 1
    ledger.ack(0, 0, 3, None)
    assert find_violations(ledger, log([*RECORDS, (0, 3)]), committed) == {}


def test_gap_in_the_log_is_reported():
    ledger, _, committed = history()
    numbers = [identity(*record) for record in RECORDS]
    final = {0: SparseArray([*numbers, -1, identity(0, 3)])}
    ledger.sent[0, 0] += 1
    assert set(find_violations(ledger, final, committed)) == {"gap"}


def test_record_acked_twice_is_reported():
    ledger, final, committed = history()
    ledger.ack(0, 0, 0, 9)
    assert set(find_violations(ledger, final, committed)) == {"acked twice"}


def test_two_records_consumed_at_one_offset_are_reported():
    ledger, final, committed = history()
    ledger.record_consumed("reader", 0, 0, encode_value(0, 0, 1))
    assert set(find_violations(ledger, final, committed)) == {"offset moved"}


@pytest.mark.parametrize(
    "value", [None, b"", b"someone else's", encode_value(0, 1, 0), encode_value(0, 0, 5) + b"x"]
)
def test_consumed_record_that_was_never_sent_is_a_phantom(value):
    ledger, final, committed = history()
    ledger.record_consumed("reader", 0, 0, value)
    assert set(find_violations(ledger, final, committed)) == {"phantom"}


def test_consumed_record_missing_from_the_final_log_is_reported():
    ledger, final, committed = history()
    ledger.sent[0, 0] += 1
    ledger.record_consumed("reader", 0, len(RECORDS), encode_value(0, 0, 3))
    assert set(find_violations(ledger, final, committed)) == {"seen and gone"}


def test_regressed_final_commit_is_reported():
    ledger, final, _ = history()
    assert set(find_violations(ledger, final, {0: 4})) == {"commit went back"}
    ledger, final, _ = history()
    assert set(find_violations(ledger, final, {})) == {"commit went back"}


def test_commit_that_regressed_during_the_run_is_reported():
    ledger, final, committed = history()
    ledger.check_committed("a member", ledger.floor(), {0: 2})
    assert set(find_violations(ledger, final, committed)) == {"commit went back"}


def test_commit_may_regress_only_to_the_offset_of_a_delayed_commit():
    ledger, final, committed = history()
    ledger.delayed_commits.add((0, 2))
    ledger.check_committed("a member", ledger.floor(), {0: 2})
    assert not find_violations(ledger, final, committed)
    ledger.check_committed("a member", ledger.floor(), {0: 3})
    assert set(find_violations(ledger, final, committed)) == {"commit went back"}


def test_record_skipped_by_the_group_is_reported():
    ledger, final, committed = history()
    ledger.views[GROUP_VIEW][0] = SparseArray([identity(*RECORDS[0])])
    assert set(find_violations(ledger, final, committed)) == {"skipped by the group"}


def test_stamps_and_identities_round_trip():
    for record in ((0, 0, 0), (3, 11, 2**40), (65535, 5, 300)):
        assert decode_value(encode_value(*record)) == record
    assert split(identity(7, 2**43)) == (7, 2**43)


def test_ledger_records_long_gaps_between_acks(monkeypatch):
    times = iter([10.0, 10.1, 12.1])
    monkeypatch.setattr("tests.chaos.ledger.time.monotonic", lambda: next(times))
    ledger = Ledger(1)
    ledger.ack(0, 0, 0, 0)
    ledger.ack(0, 0, 1, 1)
    assert ledger.ack_gaps == [AckGap(0, 10.1, 12.1)]
