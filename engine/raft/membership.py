"""The members of a group, and the rules for changing them (thesis 4.1, 4.2).

One voter is added or removed at a time, so that every majority of the old voters overlaps with every majority of the new ones.
Learners receive the log but do not vote; a change may add and remove any number of them.
"""

from dataclasses import dataclass

from engine.base.errors import invariant
from engine.model.ids import NodeId
from engine.raft.errors import ChangeRefused


@dataclass(frozen=True, slots=True, kw_only=True)
class Configuration:
    """The members of a group. Both tuples are sorted, without repeats and without a common member."""

    voters: tuple[NodeId, ...]
    learners: tuple[NodeId, ...] = ()

    def __post_init__(self) -> None:
        invariant(list(self.voters) == sorted(set(self.voters)), "voters must be sorted and unique")
        invariant(list(self.learners) == sorted(set(self.learners)), "learners must be sorted and unique")
        invariant(not set(self.voters) & set(self.learners), "a voter cannot also be a learner")

    @property
    def members(self) -> tuple[NodeId, ...]:
        """Voters, then learners."""
        return self.voters + self.learners

    def adding_voter(self, node: NodeId) -> Configuration:
        """Return a configuration with `node` as a voter, promoting it if it is a learner."""
        return Configuration(
            voters=tuple(sorted({*self.voters, node})),
            learners=tuple(member for member in self.learners if member != node),
        )

    def adding_learner(self, node: NodeId) -> Configuration:
        """Return a configuration with `node` as a learner, demoting it if it is a voter."""
        return Configuration(
            voters=tuple(member for member in self.voters if member != node),
            learners=tuple(sorted({*self.learners, node})),
        )

    def removing(self, node: NodeId) -> Configuration:
        return Configuration(
            voters=tuple(member for member in self.voters if member != node),
            learners=tuple(member for member in self.learners if member != node),
        )


def check_change(old: Configuration, new: Configuration) -> None:
    """Raise `ChangeRefused` unless majorities of `old` and `new` always overlap."""
    if not new.voters:
        raise ChangeRefused("a group needs at least one voter")
    if new == old:
        raise ChangeRefused("the group already has these members")
    changed = set(old.voters) ^ set(new.voters)
    if len(changed) > 1:
        raise ChangeRefused(f"only one voter can be changed at a time, not {sorted(changed)}")
