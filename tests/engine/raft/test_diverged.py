"""A follower whose committed entries conflict with those of a leader that an unsafe recovery elected."""

import pytest

from engine.raft.entries import Mark, Position, Run
from engine.raft.integrity import Integrity, Replacement
from engine.raft.messages import AppendRequest
from tests.engine.raft.group import Group


@pytest.mark.parametrize("conflict", ["prev", "mark", "run"])
def test_a_conflict_below_the_commit_keeps_the_log_to_be_set_aside(conflict):
    group = Group()
    group.elect(1)
    group.propose(1, 2)
    group.deliver()
    follower = group[2]
    prev, term = follower.log.end, follower.term
    committed = group[1].propose_trim(1)
    group.drain(1)
    group.deliver()
    group.tick(1, 2)
    group.deliver()
    assert follower.commit == committed == Position(prev.offset, prev.marks + 1)

    follower.step(
        AppendRequest(
            sender=3,
            to=2,
            term=term + 1,
            prev_term=term + 1 if conflict == "prev" else term,
            prev=prev,
            marks=(Mark(ordinal=prev.marks, offset=prev.offset, term=term + 1),)
            if conflict == "mark"
            else (),
            run=Run(prev.offset, prev.offset + 3, term, 100) if conflict == "run" else None,
            commit=prev,
        )
    )
    assert (follower.integrity, follower.replacement) == (Integrity.UNTRUSTED, Replacement.DIVERGED)
    assert follower.log.end == committed
