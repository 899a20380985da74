"""What excuses a reader, and what does not."""

from collections import Counter

import pytest

from tests.chaos.readers.verdict import Outcome

WARNING = "warning: records were deleted or skipped, and the commit failed, so some may be printed again\n"


def lines(offsets):
    return [f"v t 0 {offset}" for offset in offsets]


@pytest.mark.parametrize(
    ("is_group", "delivered", "trimmed", "end", "fault"),
    [
        (False, "0123", "", (0, ""), None),
        (False, "013", "", (0, WARNING), "skipped"),
        (False, "013", "", (1, WARNING), "skipped"),
        (False, "01", "", (143, WARNING), "skipped"),
        (False, "01", "", (3, ""), None),
        (True, "01", "", (3, WARNING), "skipped"),
        (False, "23", "01", (0, ""), None),
        (False, "023", "01", (0, WARNING), "deleted unread"),
        (False, "023", "01", (1, WARNING), None),
        (False, "01123", "", (0, WARNING), "repeated"),
        (True, "01123", "", (0, ""), "repeated"),
        (True, "01123", "", (0, WARNING), None),
    ],
)
def test_the_verdict(is_group, delivered, trimmed, end, fault):
    acknowledged = set(lines("0123"))
    faults = Outcome(
        is_group=is_group,
        is_cut_short=False,
        acknowledged=acknowledged,
        trimmed=set(lines(trimmed)),
        overdue=acknowledged - set(lines(delivered)),
        delivered=Counter(lines(delivered)),
        ends=[end],
    ).faults()
    assert [each.startswith(fault) for each in faults] == [True] if fault else not faults, faults
