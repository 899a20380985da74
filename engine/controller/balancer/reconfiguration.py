"""Raft membership changes, from a group's current members to the target members, one safe step at a time.

A new replica joins as a learner, so that the group never waits for an empty log. It is promoted to voter once
it has the entries that were committed at the last pass. A leader that is to be removed transfers its
leadership first. Call `step` until it returns True.

A group with an odd number of voters waits until it can grow by two: an even number needs one more vote for a
majority and tolerates no more failures. No voter is removed unless a majority of the remaining ones is up to
date.
"""

from collections.abc import Collection

from engine.model.ids import NodeId
from engine.raft.errors import RaftRefusal
from engine.raft.fitness import Fitness
from engine.raft.group import Group
from engine.raft.membership import Configuration


def next_configuration(
    current: Configuration, voters: Collection[int], learners: Collection[int], caught_up: Collection[int]
) -> Configuration | None:
    """Return the configuration after the next step, or None if no step is possible now or none is needed.

    `caught_up` lists the members that may become voters. Additions precede removals, so that the group is
    never smaller than its initial or final size.
    """
    added = [NodeId(node) for node in (*voters, *learners) if node not in current.members]
    if added:
        return Configuration(voters=current.voters, learners=tuple(sorted({*current.learners, *added})))
    joining = [node for node in current.learners if node in voters]
    ready = [node for node in joining if node in caught_up]
    if ready and (len(current.voters) % 2 == 0 or len(ready) > 1 or ready == joining):
        return current.adding_voter(ready[0])
    target = {*voters, *learners}
    if not set(voters) <= set(current.voters):
        return None  # new voters must catch up before others are removed
    leaving = sorted(
        (node for node in current.voters if node not in voters), key=lambda node: node in caught_up
    )
    if leaving:
        node = leaving[0]
        staying = [node_id for node_id in current.voters if node_id != node]
        if 2 * sum(member in caught_up for member in staying) <= len(staying):
            return None  # the remaining voters could not commit at once
        return current.adding_learner(node) if node in learners else current.removing(node)
    removed = [node for node in current.learners if node not in target]
    if removed:
        return Configuration(
            voters=current.voters, learners=tuple(node for node in current.learners if node in target)
        )
    return None


def reached(current: Configuration, voters: Collection[int], learners: Collection[int]) -> bool:
    """Return whether the group has exactly these voters and learners."""
    return set(current.voters) == set(voters) and set(current.learners) == set(learners)


def step(
    group: Group,
    voters: Collection[int],
    learners: Collection[int] = (),
    *,
    committed: int | None = None,
    fitness: Fitness | None = None,
) -> bool:
    """Take the next step towards the target members, if this replica leads and can. Return True once the
    group has them.

    A member counts as up to date if it has reached `committed`, a recent high watermark. None uses the
    current one, which a follower never reaches under continuous writes.
    """
    current = group.configuration
    if reached(current, voters, learners):
        # Removed replicas then delete their logs, so the group must never return to the earlier members.
        return group.core.log.committed_members(group.core.commit)[0] == current
    caught_up = group.followers.holding(group.high_watermark if committed is None else committed)
    # In an empty partition, a learner has offset 0 before it has received anything.
    caught_up = tuple(node for node in caught_up if node in current.voters or group.followers.has_marks(node))
    next_config = next_configuration(current, voters, learners, caught_up)
    if next_config is None:
        return False
    try:
        if group.node not in next_config.voters:
            successors = [node for node in caught_up if node in next_config.voters]
            staying = [node for node in successors if node in voters]
            if fittest := (fitness or Fitness()).fittest(staying or successors):
                group.transfer_leadership(fittest[0])
            return False
        if len(next_config.members) < len(current.members) and group.log.damage and not group.unrecoverable:
            return False  # a removed replica deletes its log, which may be the last intact copy of our corrupt range
        group.change_members(next_config)
    except RaftRefusal:
        return False  # an earlier change is not committed yet, or a leadership transfer is in progress
    return False
