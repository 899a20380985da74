"""The balance and stickiness of every server-side assignor over seeded joins, leaves and restarts."""

from uuid import UUID

import pytest

from engine.coordinator.groups.modern.assignors import Candidate
from engine.coordinator.groups.share.assignor import simple
from tests.support.assignor_quality import KINDS, assign, measure

LIMITS = {
    "uniform": {"skew": 1, "topic_skew": 1, "moves": 6},
    "mixed": {"skew": 1, "topic_skew": 3, "moves": 6},
    "range": {"topic_skew": 1, "moves": 13, "split_pairs": 0},
    "share": {"skew": 1, "topic_skew": 1, "moves": 6},
    "streams": {"skew": 1, "topic_skew": 1, "moves": 6, "restart_moves": 0},
}
"""Limits of the means. Balancing the totals alone takes between five and six moves."""


@pytest.mark.parametrize("kind", KINDS)
def test_figures_stay_within_their_limits(kind):
    figures = measure(kind, assign, range(10))
    assert {name: figures[name] for name, limit in LIMITS[kind].items() if figures[name] > limit} == {}


def test_new_share_member_displaces_nobody_from_a_shared_partition():
    topics, targets = {UUID(int=1): 3}, {}
    for name in "lkjihgfedcba":
        before = targets
        members = {
            member_id: Candidate(topics=frozenset(topics), target=before.get(member_id, frozenset()))
            for member_id in (*before, name)
        }
        targets = simple(members, topics)
        assert all(targets[member_id] <= before[member_id] for member_id in before)
