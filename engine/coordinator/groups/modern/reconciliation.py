"""Reconciles a member with its target assignment, one heartbeat at a time, so that no partition or task has
two owners.
"""

from collections.abc import Callable

from engine.coordinator.groups.modern.errors import HeartbeatRejected
from engine.coordinator.groups.modern.member import CurrentAssignment, MemberState
from engine.wire.error_codes import ErrorCode


def check_epoch[Item](current: CurrentAssignment[Item], epoch: int, owned: frozenset[Item] | None) -> None:
    """Raise `HeartbeatRejected` (FENCED_MEMBER_EPOCH) if a heartbeat has the wrong epoch. `owned` is the
    member's reported ownership.
    """
    if epoch == current.epoch:
        return
    if epoch == current.previous_epoch and owned is not None and owned <= current.assigned:
        return  # the response with the new epoch was lost
    raise HeartbeatRejected(
        ErrorCode.FENCED_MEMBER_EPOCH,
        f"the member's epoch is {current.epoch}, not {epoch}: the member must rejoin",
    )


def reconcile[Item](
    current: CurrentAssignment[Item],
    *,
    target: frozenset[Item],
    target_epoch: int,
    owned: frozenset[Item] | None,
    has_no_pending_assignment: bool,
    is_held_by_other: Callable[[Item], bool],
) -> CurrentAssignment[Item]:
    """Return the member's assignment after this heartbeat, or `current` itself if it is unchanged.

    The member first revokes the items that are not in its target, at its old epoch. It then moves to the
    target epoch and gets those new items that no other member holds.

    `owned` is the member's ownership after it processed the previous response, or None if that is uncertain.
    `has_no_pending_assignment` means that the member is not about to take items from that response.
    """
    if current.state is MemberState.STABLE and current.epoch == target_epoch:
        return current
    if current.state is MemberState.UNREVOKED_PARTITIONS and (owned is None or owned & current.revoking):
        return current
    kept = current.assigned & target
    to_revoke = current.assigned - kept
    if to_revoke and not (has_no_pending_assignment and owned is not None and owned.isdisjoint(to_revoke)):
        return CurrentAssignment(
            epoch=current.epoch,
            previous_epoch=current.previous_epoch,
            state=MemberState.UNREVOKED_PARTITIONS,
            assigned=kept,
            revoking=to_revoke,
        )
    missing = target - kept
    free = frozenset(partition for partition in missing if not is_held_by_other(partition))
    reconciled = CurrentAssignment(
        epoch=target_epoch,
        # Keep the previous epoch until the epoch changes: several responses in a row may be lost.
        previous_epoch=current.previous_epoch if current.epoch == target_epoch else current.epoch,
        state=MemberState.UNRELEASED_PARTITIONS if len(free) < len(missing) else MemberState.STABLE,
        assigned=kept | free,
    )
    return current if reconciled == current else reconciled
