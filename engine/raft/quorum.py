"""Majority arithmetic."""

from collections.abc import Collection, Iterable, Mapping, Sequence

from engine.model.ids import NodeId
from engine.raft.entries import Position
from engine.raft.integrity import Integrity


def majority(voters: int) -> int:
    """Return the size of a majority of `voters` (≥ 1)."""
    return voters // 2 + 1


def reached[Known: (int, Position)](values: Iterable[Known]) -> Known:
    """Return the largest value that a majority has reached. `values` has one per voter, and is not empty."""
    ordered = sorted(values, reverse=True)
    return ordered[len(ordered) // 2]


def was_never_committed(voters: Sequence[NodeId], lacking: Collection[NodeId]) -> bool:
    """Return whether an entry cannot have been committed, because the voters outside `lacking` are not a
    majority.

    If `lacking` follow a leader that cannot send the entry, it will not be committed later either, since they
    accept no older leader.
    """
    return not is_quorum(voters, set(voters) - set(lacking))


def is_quorum(voters: Sequence[NodeId], members: Collection[NodeId]) -> bool:
    return sum(voter in members for voter in voters) >= majority(len(voters))


def elects(voters: Sequence[NodeId], support: Mapping[NodeId, Integrity]) -> bool:
    """Return whether the voters in `support` elect a candidate (ADR 54).

    A majority of complete logs has every committed entry. Unverified logs can take their place only if all voters take part:
    the candidate then has the longest log that is left.
    """
    trust = [support[voter] for voter in voters if voter in support]
    reliable = trust.count(Integrity.COMPLETE)
    if len(trust) == len(voters):
        reliable += trust.count(Integrity.UNVERIFIED)
    return reliable >= majority(len(voters))


def survivors_elect(voters: Sequence[NodeId], support: Mapping[NodeId, Integrity]) -> bool:
    """Return whether the voters in `support` elect a candidate after a forced reconfiguration (ADR 12).

    A majority of the survivors need not overlap one that committed an entry, so every vote is needed. A survivor that lost
    its log grants its vote without comparing the logs, which counts only once it has accepted the loss.
    """
    return bool(voters) and all(
        support.get(voter) in (Integrity.COMPLETE, Integrity.UNVERIFIED) for voter in voters
    )
