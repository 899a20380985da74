"""Diagnosis of the causes of consumer lag from measurements of a group."""

import time
from dataclasses import replace

import pytest

from rpk.client.kafka.groups import Member
from rpk.client.kafka.open_transactions import OpenTransaction
from rpk.client.kafka.transactions import PartitionProducer, Transaction
from rpk.group.diagnosis import FATAL, WARNING, causes, healthy_summary
from rpk.group.history import RESTARTING, Bounds, GroupHistory, GroupSample, Recorded, Throttling
from rpk.group.recorded import recorded_by_group

BLOCKER = OpenTransaction(
    ("t", 0), PartitionProducer(0, 7, 0, 0, int(time.time() * 1000), 0, 0), Transaction("payments", 0)
)
THROTTLING = Throttling(40.0, ["client-id app is limited to 100 bytes per second"])
RESTARTS = Recorded(RESTARTING, "", "10 members left", "")

NO_MEMBERS = {"states": ("Empty",) * 7, "members": ("",) * 7}


def measurement(before, after, *, states=("Stable",) * 7, members=None, **fields):
    """Return a history. `before` and `after` hold (committed offset, end offset) for each partition, and `members`
    the one-letter member ids of each sample.
    """

    def sample(state, ids, pairs):
        committed = {("t", at): offset for at, (offset, _) in enumerate(pairs) if offset is not None}
        return GroupSample(state, [Member(each, None, each, "h", (), ()) for each in ids], committed)

    first, last = ({("t", at): Bounds(0, end, end) for at, (_, end) in enumerate(p)} for p in (before, after))
    samples = [
        sample(state, ids, after if at else before)
        for at, (state, ids) in enumerate(zip(states, members or ["ab"] * len(states), strict=True))
    ]
    ends = {key: each.end for key, each in first.items()}
    return GroupHistory("g", samples, set(first), first, last, 10.0, overdue=ends, late=ends, **fields)


@pytest.mark.parametrize(
    ("measured", "expected", "expected_text"),
    [
        (measurement([(5, 5)], [(5, 5)]), [], ""),
        (measurement([(0, 900)], [(500, 1000)]), [], "it catches up"),
        (
            measurement([(5, 9)], [(5, 9)], **NO_MEMBERS),
            [("no_members", FATAL)],
            "4 records pending in 1 partition",
        ),
        (
            measurement([(0, 9)], [(0, 9)], states=("Stable", "PreparingRebalance", "PreparingRebalance")),
            [("rebalancing", FATAL)],
            "PreparingRebalance in 2 of 3 samples",
        ),
        (measurement([(0, 900)], [(500, 1000)], **NO_MEMBERS), [], "a consumer that never joins catches up"),
        (measurement([(None, 900)], [(500, 900)], **NO_MEMBERS), [], "its first commit"),
        (
            measurement([(0, 100)], [(50, 600)], **NO_MEMBERS),
            [("too_slow", FATAL)],
            "50 records written and 5",
        ),
        (
            measurement([(0, 100), (None, 900)], [(50, 100), (None, 900)], **NO_MEMBERS),
            [("unread_partitions", WARNING)],
            "900 records pending in t/1",
        ),
        (measurement([(None, 900)], [(800, 1000)]), [], "a first commit counts from the start of the log"),
        (
            measurement([(0, 900), (5, 5)], [(899, 900), (5, 6)], **NO_MEMBERS),
            [],
            "a record that has just come",
        ),
        (
            measurement([(0, 100), (5, 100), (5, 100)], [(50, 100), (5, 100), (5, 100)]),
            [("unread_partitions", WARNING)],
            "190 records pending in t/1, t/2",
        ),
        (measurement([(9, 20)], [(0, 20)], **NO_MEMBERS), [("no_members", FATAL)], "20 records pending"),
        (
            measurement([(0, 9)], [(5, 9)], states=("Stable", "Empty"), members=("a", "")),
            [("no_members", FATAL)],
            "4 records pending",
        ),
        (
            measurement([(0, 9)], [(0, 9)], blockers={("t", 0): BLOCKER}, **NO_MEMBERS),
            [("no_members", FATAL), ("open_transaction", FATAL)],
            "no offset advanced in 10 s",
        ),
        (
            measurement(
                [(0, 9), (4, 90)], [(9, 9), (4, 99)], states=("Empty",) * 4, members=("", "a", "b", "")
            ),
            [("rebalancing", FATAL)],
            "joined 2 times; no offset advanced in 10 s; 95 records pending in t/1",
        ),
        (
            replace(measurement(*[[(5, 5), (None, 7)]] * 2), counted={("t", 0)}, unowned={("t", 1)}),
            [("unread_partitions", WARNING)],
            "7 records pending in t/1",
        ),
        (
            measurement([(0, 9)], [(0, 9)], members=("abcd", "abc", "ab", "a", "a", "a", "a")),
            [("rebalancing", FATAL)],
            "3 rebalances",
        ),
        (measurement([(0, 900)], [(500, 900)], members=("ab", "a", *["ac"] * 5)), [], "one restart"),
        (
            measurement([(0, 9)], [(0, 9)], blockers={("t", 0): BLOCKER}),
            [("open_transaction", FATAL)],
            "s and blocks 9 records",
        ),
        (
            measurement([(0, 9), (9, 9)], [(0, 9), (9, 9)]),
            [("no_commits", FATAL), ("hot_partition", WARNING)],
            "t/0",
        ),
        (
            measurement([(0, 100), (0, 100)], [(50, 600), (50, 600)]),
            [("too_slow", FATAL)],
            "100 records written and 10 committed per second; 1100 records pending",
        ),
        (
            measurement([(0, 100)], [(90, 100)], throttling=THROTTLING),
            [("throttled", WARNING)],
            "client-id app is limited to 100 bytes per second; consumers were throttled for 40 s",
        ),
        (
            measurement([(0, 100)], [(0, 100)], throttling=THROTTLING),
            [("throttled", FATAL)],
            "commit 0 records",
        ),
    ],
)
def test_lag_causes_and_evidence_follow_from_the_measurement(measured, expected, expected_text):
    diagnosed = causes(measured)
    assert [(cause.cause, cause.severity) for cause in diagnosed] == expected
    assert not diagnosed or expected_text in diagnosed[0].evidence


@pytest.mark.parametrize(
    ("commits", "changes", "is_named"), [(1000, 6, True), (20, 6, False), (1000, 1, False)]
)
def test_slow_group_is_told_if_it_commits_after_every_record(commits, changes, is_named):
    log = "__consumer_offsets", 3
    group = measurement([(0, 5000)], [(1000, 9000)], commit_logs={log})
    group.before[log], group.after[log] = Bounds(0, 0, 0), Bounds(0, commits, commits)
    for at in range(1, changes):
        group.samples[at].committed["t", 0] = at
    (cause,) = causes(group)
    assert (cause.cause, "commit once per poll" in cause.fix) == ("too_slow", is_named)


@pytest.mark.parametrize(
    ("entries", "per_ms", "is_named"),
    [(1800, 90, False), (1800, None, False), (900, 1, True), (81_000, 90, True)],
)
def test_commit_of_many_partitions_counts_once(entries, per_ms, is_named):
    log = "__consumer_offsets", 3
    group = measurement([(0, 50)] * 90, [(10, 90)] * 90, commit_logs={log})
    group.before[log], group.after[log] = Bounds(0, 0, 0), Bounds(0, entries, entries)
    group.entries_per_ms = {log: per_ms} if per_ms else {}
    for at in range(1, 6):
        group.samples[at].committed["t", 0] = at
    (cause,) = causes(group)
    assert ("after every record" in cause.finding, "about 900 commits" in cause.evidence) == (is_named,) * 2


def test_advice_to_sample_longer_is_a_whole_command():
    """The console shows it too, and has no --for."""
    (cause,) = causes(measurement([(5, 9)], [(5, 9)], **NO_MEMBERS))
    assert "rpk group why g --for " in cause.fix


@pytest.mark.parametrize(
    ("committed", "bounds", "expected"),
    [
        (10, Bounds(100, 100, 100), "deleted before the group consumed them (90 offsets in t/0)"),
        (10, Bounds(100, 130, 130), "also skip 30 offsets that can still be read"),
        (40, Bounds(0, 5, 5), "beyond the end of t/0"),
        (None, Bounds(0, 0, 0), "no committed offsets"),
    ],
)
def test_no_lag_is_qualified_if_the_group_has_not_read_the_records(committed, bounds, expected):
    group = measurement([(committed, 0)], [(committed, 0)], **NO_MEMBERS)
    group.before = group.after = {("t", 0): bounds}
    assert expected in healthy_summary(group)


def test_no_lag_is_not_qualified_for_a_group_that_has_read_everything():
    assert healthy_summary(measurement([(5, 5)], [(5, 5)])) == "There is no lag."


@pytest.mark.parametrize(
    ("instance", "has_left", "finding", "fix"),
    [
        (None, False, "not committing", "a member that has crashed keeps its partitions"),
        ("pod-b", False, "not committing", "a member that has stopped keeps its partitions"),
        ("pod-b", True, "have left the group", "same group.instance.id"),
    ],
)
def test_member_that_does_not_commit_may_be_gone(instance, has_left, finding, fix):
    group = measurement([(0, 50), (0, 50)], [(50, 100), (0, 50)])
    members = [
        Member("a", None, "app", "h", (), (("t", 0),)),
        Member("b", instance, "app", "h", (), (("t", 1),), has_left),
    ]
    group.samples = [each._replace(members=members) for each in group.samples]
    (cause,) = causes(group)
    assert (finding in cause.finding, fix in cause.fix) == (True, True)
    assert ("app at h (instance pod-b)" in cause.evidence) == bool(instance)


def test_restarts_are_a_cause_even_if_no_partition_is_known():
    (cause,) = causes(measurement([], [], recorded=[RESTARTS], **NO_MEMBERS))
    assert (cause.cause, cause.severity, cause.evidence) == ("rebalancing", FATAL, "10 members left")


@pytest.mark.parametrize(
    ("samples", "summary"),
    [
        (NO_MEMBERS, "There is no lag. The group has no committed offsets."),
        (
            {"states": ("PreparingRebalance",) * 4 + ("Stable",) * 3},
            "The lag is unknown: the group has only just started.",
        ),
    ],
)
def test_summary_of_a_group_without_commits_and_assignments(samples, summary):
    group = measurement([], [], **samples)
    assert causes(group) == []
    assert healthy_summary(group) == summary


def test_partition_of_a_stopped_member_is_not_hot_while_the_others_are_caught_up():
    group = measurement(*[[(18, 18), (14, 24)]] * 2)
    members = [Member(name, None, "app", "h", (), (("t", at),)) for at, name in enumerate("ab")]
    group.samples = [each._replace(members=members) for each in group.samples]
    assert [each.cause for each in causes(group)] == ["no_commits"]


@pytest.mark.parametrize("committed", [None, 3])
def test_hint_to_skip_a_record_allows_a_topic_without_commits(committed):
    (cause,) = causes(measurement(*[[(committed, 9)]] * 2, recorded=[RESTARTS]))
    assert cause.fix.endswith("--allow-new-topics") == (committed is None)


def test_idle_group_after_an_offset_reset_reports_the_skipped_records():
    bounds = {("t", 0): Bounds(20, 30, 30)}
    (cause,) = causes(replace(measurement(*[[(5, 30)]] * 2), before=bounds, after=bounds))
    assert "also skip 10 offsets" in cause.evidence
    assert "rpk group seek g --to start --topics t:0" in cause.fix


def test_a_refusal_that_explains_no_cause_is_named_without_replacing_the_fix():
    outsider = Recorded("commit_by_non_member", "commits are rejected", "by an outsider", "use another group")
    (cause,) = causes(measurement([(0, 9)], [(0, 9)], recorded=[outsider]))
    assert cause.evidence.endswith("; also, commits are rejected (by an outsider)")
    assert cause.fix.startswith("offsets do not show why")


def test_the_usual_fix_follows_that_of_a_refusal():
    refusal = Recorded("session_timeout_rejected", "cannot join", "500 ms", "change the timeout")
    (cause,) = causes(measurement([(0, 9)], [(0, 9)], recorded=[refusal], **NO_MEMBERS))
    assert cause.fix.startswith("change the timeout")
    assert "start the group's consumers" in cause.fix


def test_the_cause_of_a_refusal_comes_before_the_refusal():
    def listed(kind, *explains):
        texts = {"area": "groups", "severity": "warning", "summary": kind, "cause": "", "fix": f"fix {kind}"}
        numbers = {
            "node_id": 0,
            "since_ms": 0,
            "age_s": 1,
            "idle_s": len(explains),
            "count": 1,
            "subject_node": -1,
        }
        return {"kind": kind, "resource": "group", "subject": "g", "explains": explains, **texts, **numbers}

    effect = "commit_by_removed_member"
    recorded = recorded_by_group([listed(effect), listed("group_poll_timeouts", effect)])
    (cause,) = causes(measurement([(0, 9)], [(0, 9)], recorded=recorded["g"]))
    assert cause.fix.startswith("fix group_poll_timeouts;")


@pytest.mark.parametrize(
    ("committed", "seen"), [(None, "has never committed an offset for"), (0, "is stuck at offset 0 of")]
)
def test_a_partition_without_a_commit_has_no_offset_to_be_stuck_at(committed, seen):
    group = measurement([(0, 9), (committed, 9)], [(9, 9), (committed, 9)])
    owner = Member("a", None, "a", "h", ("t",), (("t", 0), ("t", 1)))
    group.samples = [each._replace(members=[owner]) for each in group.samples]
    assert [each.finding for each in causes(group)] == [
        f"The group {seen} t/1, while it commits other partitions"
    ]


@pytest.mark.parametrize(
    ("before", "after", "seconds"),
    [
        ([(0, 9000)], [(500, 9100)], 215),
        ([(0, 900), (0, 900)], [(800, 900), (100, 900)], 80),  # the slower consumer decides
        ([(0, 900), (95, 100)], [(100, 900), (190, 200)], 80),  # new records are no backlog
        ([(0, 900), (0, 900)], [(800, 900), (0, 900)], None),
        ([(0, 900)], [(100, 1100)], None),
        ([(5, 5)], [(5, 5)], 0),
    ],
)
def test_the_time_to_catch_up(before, after, seconds):
    assert measurement(before, after).catch_up_s == seconds


def test_the_summary_has_the_time_to_catch_up():
    assert healthy_summary(measurement([(0, 9000)], [(500, 9100)])) == (
        "The group is catching up: 10 records written and 50 committed per second. "
        "At the sampled rates, it catches up in about 3 min."
    )
