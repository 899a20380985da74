"""Static membership (KIP-345) in consumer and streams groups.

A member with an instance id can leave temporarily. Its assignment then stays reserved for one session timeout,
and goes to the next member that joins with that instance id, without a new group epoch.
"""

from typing import Any

from engine.coordinator.groups.modern.errors import HeartbeatRejected
from engine.coordinator.groups.modern.group import GroupDraft, ModernGroup
from engine.coordinator.groups.modern.member import JOINING_EPOCH, STATIC_LEAVING_EPOCH, CurrentAssignment
from engine.coordinator.groups.modern.records import CurrentKey, MemberKey, TargetKey
from engine.wire.error_codes import ErrorCode


def identity_error(member_epoch: int, instance_id: str | None, rack_id: str | None) -> str | None:
    """Return why these fields of a heartbeat are invalid, or None."""
    if instance_id == "" or rack_id == "":
        return "an instance id or rack id must not be empty"
    if member_epoch < STATIC_LEAVING_EPOCH:
        return f"invalid member epoch {member_epoch}"
    if member_epoch == STATIC_LEAVING_EPOCH and instance_id is None:
        return "only a static member can leave temporarily, and this member has no instance id"
    return None


def find_member(
    group: ModernGroup[Any, Any],
    member_id: str,
    member_epoch: int,
    instance_id: str | None,
    *,
    may_take_over: bool = False,
) -> str | None:
    """Return the stored id of a heartbeat's sender, or None for a new member. For a static member that rejoins,
    this is its previous id.

    `may_take_over` lets a joining member replace a static member that has not left. Raises `HeartbeatRejected`.
    """
    is_joining = member_epoch == JOINING_EPOCH
    stored_id = member_id if instance_id is None else group.static_members.get(instance_id)
    if stored_id not in group.members:
        if is_joining:
            return None
        raise HeartbeatRejected(
            ErrorCode.UNKNOWN_MEMBER_ID, f"{member_id!r} is not a member of group {group.group_id!r}"
        )
    if stored_id != member_id:
        if not is_joining:
            raise HeartbeatRejected(
                ErrorCode.FENCED_INSTANCE_ID, f"another member has taken over the instance id {instance_id!r}"
            )
        if not may_take_over and not group.has_left_temporarily(stored_id):
            raise HeartbeatRejected(
                ErrorCode.UNRELEASED_INSTANCE_ID, f"instance id {instance_id!r} is in use by another member"
            )
    return stored_id


def leave_temporarily(draft: GroupDraft[Any, Any, Any], member_id: str) -> None:
    """Reserve a static member's assignment, and free whatever it was revoking."""
    current = draft.group.current_assignment(member_id)
    paused = CurrentAssignment(
        epoch=STATIC_LEAVING_EPOCH, previous_epoch=STATIC_LEAVING_EPOCH, assigned=current.assigned
    )
    draft.put(CurrentKey(draft.group.group_id, member_id), paused)


def rejoin(draft: GroupDraft[Any, Any, Any], old_id: str, new_id: str) -> None:
    """Transfer a static member's reserved assignment to the member id with which it rejoined."""
    group = draft.group
    group_id, current = group.group_id, group.current_assignment(old_id)
    if old_id != new_id:
        member, target = group.members[old_id], group.target(old_id)
        draft.delete_member(old_id)
        draft.put(MemberKey(group_id, new_id), member)
        draft.put(TargetKey(group_id, new_id), target)
    draft.put(CurrentKey(group_id, new_id), CurrentAssignment(assigned=current.assigned))
