"""Recovery of a group that has no healthy majority (ADR 16). All other recovery replaces the log; see `replacement`.

| what is left | who decides | result |
|---|---|---|
| the partition's only replica | the controller's assignment | it continues in place |
| the other replica of a pair | the controller's assignment | that one is elected, and refills this one |
| anything else | the operator, with `unsafe-recover` | the longest log is elected |
"""

import logging
from collections.abc import Sequence
from contextlib import suppress
from typing import TYPE_CHECKING

from engine.model.ids import NodeId
from engine.raft.durable_records import LEARNING, StoredGroup
from engine.raft.entries import Mark
from engine.raft.errors import ChangeRefused
from engine.raft.log_start import initial_state
from engine.raft.membership import Configuration
from engine.raft.ports import Assignment
from engine.raft.recovery import Step
from engine.storage.errors import CorruptFile, OffsetOutOfRange

if TYPE_CHECKING:
    from engine.raft.interfaces import RecoveringGroup
    from engine.storage.log import Log
    from engine.storage.storage import Storage

logger = logging.getLogger("engine.raft")


def follow_assignment(group: RecoveringGroup, assignment: Assignment | None) -> None:
    """Waive a lost replica's promises where the controller's record allows that without a further request."""
    core = group.core
    if assignment is None or not core.lost_log:
        return
    settled = set() if assignment.previous else set(map(NodeId, assignment.replicas))
    if group.node in assignment.survivors or settled == {group.node}:
        if core.recovery.waived_for.isdisjoint(assignment.survivors or settled):
            accept_loss(group, assignment)
        elif core.recovery.is_survivor and core.leader is None:
            core.waive(map(NodeId, assignment.survivors or settled))  # the first leader may not win again
    elif len(settled) == 2 and group.node in settled and not core.recovery.waived_for:
        # Each of two replicas has every committed entry, and took part in every election.
        core.waive(settled - {group.node})


def accept_loss(group: RecoveringGroup, assignment: Assignment | None) -> None:
    """Let a replica vote, count and campaign with what it has, in an election among all assigned replicas."""
    core, members, term = group.core, group.configuration, group.term
    only_survivors = core.recovery.needs_all_votes  # the controller's own group has no assignment
    if assignment is not None:
        voters = assignment.survivors or {*assignment.replicas, *assignment.previous}
        members, term = Configuration(voters=tuple(sorted(map(NodeId, voters)))), assignment.term
        # The controller removes lost brokers from a moving partition. Elsewhere, a lost minority stays a member.
        only_survivors = bool(assignment.previous or not assignment.down)
    core.recovery.transition(Step.ONLY_SURVIVORS_VOTE if only_survivors else Step.LOST_VOTER_REMAINS)
    if core.needs_refill:
        logger.warning(
            "%s: accepting the data loss of this replica by request of an operator", group.log.partition
        )
        core.accept_loss(members, term)
    if only_survivors:
        # The longest log must be able to campaign, even as a learner or with outdated members.
        with suppress(ChangeRefused):  # it has a leader, or is not among the survivors
            core.force_configuration(members)
    group.process_ready()


async def continue_alone(storage: Storage, log: Log, stored: StoredGroup, node: NodeId) -> StoredGroup:
    """Return the metadata with which a partition's only replica continues, whatever it has lost."""
    if log.log_id in storage.lost:
        await storage.lost.continue_unreplicated(log)
        stored = await match_records(log, stored)
    alone = Configuration(voters=(node,))
    if stored.view(log.end_offset, log.epochs.entries()).configuration != alone:
        stored.set_members(alone)  # the marks of its last move were lost
    if stored.verified_at in LEARNING:
        stored.verified_at = None
    return stored


async def match_records(log: Log, stored: StoredGroup) -> StoredGroup:
    """Return metadata that covers all records of an untrusted log, so that it can be elected as the last copy."""
    view = stored.view(log.end_offset, log.epochs.entries())
    if view.end_offset < log.end_offset or log.end_offset < stored.start.offset:
        rebuilt = initial_state(log, stored.last_configuration)
        if stored.term >= rebuilt.term:
            rebuilt.term, rebuilt.vote = stored.term, stored.vote
        rebuilt.verified_at = stored.verified_at
        return rebuilt
    end_offset = max(_end_before_old_data(log, view.marks, log.end_offset), log.local_start_offset)
    if end_offset < log.end_offset:
        logger.warning(
            "%s: truncating offsets %d-%d: they had been truncated before, and a lost file brought them back",
            log.partition,
            end_offset,
            log.end_offset,
        )
        await log.truncate(end_offset)
    return stored


def _end_before_old_data(log: Log, marks: Sequence[Mark], end_offset: int) -> int:
    """Return the offset of the first batch whose term is older than the mark before it, or `end_offset` if
    there is none.

    A lost checkpoint brings truncated batches back in this way. All data between two marks has one term, so
    checking one batch is enough. Compaction may have left none.
    """
    for mark in reversed(marks):
        if mark.offset >= end_offset:
            continue
        if log.epochs.epoch_at(end_offset - 1) >= mark.term:
            break
        try:
            first = next((header for header, _ in log.batches(mark.offset, end_offset)), None)
        except CorruptFile, OffsetOutOfRange, OSError:
            break  # damage is repaired from other replicas
        if first is None or not 0 <= first.leader_epoch < mark.term:
            break
        end_offset = min(mark.offset, first.base_offset)
    return end_offset
