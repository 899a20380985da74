"""The rules by which members join, stay in and leave a consumer group. They change a `Draft`, without timers
or I/O.

Sources: KIP-848, and KIP-345 for static members.
"""

from collections import Counter
from collections.abc import Callable, Collection
from functools import cache
from uuid import UUID

from msgspec import Struct
from msgspec.structs import replace

from engine.base.clock import Clock, SystemClock
from engine.coordinator.groups.config import GroupConfig
from engine.coordinator.groups.consumer.group import ConsumerGroup, Draft
from engine.coordinator.groups.consumer.messages import ConsumerHeartbeat, ConsumerHeartbeatResponse
from engine.coordinator.groups.consumer.records import RegexKey
from engine.coordinator.groups.modern import static_members
from engine.coordinator.groups.modern.assignment_batches import AssignmentBatches, heartbeat_interval_ms
from engine.coordinator.groups.modern.assignors import ASSIGNORS, Candidate
from engine.coordinator.groups.modern.errors import HeartbeatRejected
from engine.coordinator.groups.modern.member import (
    JOINING_EPOCH,
    LEAVING_EPOCH,
    STATIC_LEAVING_EPOCH,
    CurrentAssignment,
    MemberState,
    Subscription,
)
from engine.coordinator.groups.modern.partitions import IdPartition, Partitions
from engine.coordinator.groups.modern.reconciliation import check_epoch, reconcile
from engine.coordinator.groups.modern.records import (
    CurrentKey,
    GroupEpoch,
    GroupEpochKey,
    MemberKey,
    TargetEpochKey,
)
from engine.coordinator.groups.modern.topics import (
    Topics,
    existing_topics,
    metadata_hash_of,
    to_id_partitions,
)
from engine.model.ids import TopicPartition
from engine.wire.error_codes import ErrorCode

_NEW = Subscription()
_STABLE = MemberState.STABLE
"""Cached, because every heartbeat needs it, and an enum lookup is slow."""
FULL_HEARTBEATS_MAX = 5
"""The number of consecutive full heartbeats after which a client is assumed to always send them.

Other clients send a full heartbeat only after a lost response.
"""


class _OwnershipReport(Struct, frozen=True):
    """A member's last report of its owned partitions."""

    owned: Partitions
    full_heartbeats: int
    """The number of full heartbeats so far, or -1 once the member has sent an incremental one."""


def check(request: ConsumerHeartbeat) -> None:
    """Raise `HeartbeatRejected` if the request is invalid for any group."""
    problem = _validation_error(request)
    if problem is not None:
        raise HeartbeatRejected(ErrorCode.INVALID_REQUEST, problem)
    if request.assignor is not None and request.assignor not in ASSIGNORS:
        raise HeartbeatRejected(
            ErrorCode.UNSUPPORTED_ASSIGNOR,
            f"unsupported assignor {request.assignor!r}; supported: {' and '.join(ASSIGNORS)}",
        )


def _validation_error(request: ConsumerHeartbeat) -> str | None:
    if not request.group_id:
        return "the group id is empty"
    if not request.member_id:
        return "the member id is empty"
    if problem := static_members.identity_error(request.member_epoch, request.instance_id, request.rack_id):
        return problem
    if request.member_epoch != JOINING_EPOCH:
        return None
    if request.rebalance_timeout_ms == -1:
        return "a joining member must set a rebalance timeout"
    if request.topics is None and request.regex is None:
        return "a joining member must set a subscription"
    if request.owned is None or request.owned:
        return "a joining member must send an empty list of owned partitions"
    return None


class Membership:
    """The membership rules for the consumer groups of one shard."""

    def __init__(
        self,
        config: Callable[[], GroupConfig],
        topics: Topics,
        interval_ms: Callable[[str], int],
        clock: Clock | None = None,
    ) -> None:
        """`interval_ms` returns the heartbeat interval for a group id."""
        self._config = config
        self._interval_ms = interval_ms
        self._topics = topics
        self._batches = AssignmentBatches(clock or SystemClock())
        self.assignments = 0
        """The number of target assignments computed since the start, for metrics."""
        self._checked_versions: dict[str, tuple[int, int]] = {}
        """The topic metadata version and group epoch at which each group's topics were last checked."""
        self._reports: dict[str, dict[str, _OwnershipReport]] = {}
        """The last ownership reports, by group and member. They are not stored: a new coordinator requests
        them again.
        """

    # --- heartbeats ----------------------------------------------------------------------------------------------

    def changes_nothing(self, group: ConsumerGroup, request: ConsumerHeartbeat) -> bool:
        """Return whether a heartbeat is known to be valid, to change no state and to get no assignment: a
        reconciled member sends only its identity and epoch, and the topics are unchanged.
        """
        member_id = request.member_id
        member, current = group.members.get(member_id), group.current.get(member_id)
        reports = self._reports.get(group.group_id)
        if member is None or current is None or reports is None:
            return False
        report = reports.get(member_id)
        return (
            JOINING_EPOCH < request.member_epoch == current.epoch == group.target_epoch == group.epoch
            and current.state is _STABLE
            and request.rebalance_timeout_ms == -1
            and (request.owned is None and request.topics is None and request.regex is None)
            and (request.assignor is None and request.rack_id is None)
            and (request.classic is None and member.classic is None)
            and (request.instance_id is None or group.static_members.get(request.instance_id) == member_id)
            and request.client_id == member.client_id
            and request.client_host == member.client_host
            and (report is None or report.full_heartbeats < 0)
            and self._checked_versions.get(group.group_id) == (self._topics.version, group.epoch)
        )

    def apply_heartbeat(self, draft: Draft, request: ConsumerHeartbeat) -> None:
        """Apply a heartbeat to the draft. Its response is built separately, after all heartbeats of the round
        are applied.

        Raises `HeartbeatRejected`, leaving the draft unchanged.
        """
        member_id = _find_member(draft.group, request)
        if request.member_epoch in (LEAVING_EPOCH, STATIC_LEAVING_EPOCH):
            if request.member_epoch == STATIC_LEAVING_EPOCH:
                static_members.leave_temporarily(draft, request.member_id)
            else:
                self.remove(draft, request.member_id)
            return
        if member_id is None and len(draft.group.members) >= self._config().consumer_members_max:
            raise HeartbeatRejected(
                ErrorCode.GROUP_MAX_SIZE_REACHED,
                f"the group has {len(draft.group.members)} members, which is the maximum",
            )
        if member_id is not None and (
            member_id != request.member_id or draft.group.has_left_temporarily(member_id)
        ):
            self._reports.get(request.group_id, {}).pop(member_id, None)
            static_members.rejoin(draft, member_id, request.member_id)
        member = draft.group.members.get(request.member_id)
        changes_vote = member is not None and _requested_assignor(member, request) != member.assignor
        assignor_before = self.assignor(draft.group) if changes_vote else None  # counting visits every member
        is_changed = _subscribe(draft, request) or (
            changes_vote and self.assignor(draft.group) != assignor_before
        )
        if is_changed and member_id is not None:
            # The member's target may contain topics that it no longer subscribes to, or be another assignor's.
            self._batches.end(request.group_id)
        self.bump_epoch_if_changed(draft, is_changed=is_changed)

    def reconcile_member(self, draft: Draft, request: ConsumerHeartbeat) -> ConsumerHeartbeatResponse:
        """Reconcile the member with its target assignment, and return its heartbeat response.

        The target assignment is computed at most once per round.
        """
        member_id = request.member_id
        if request.member_epoch in (LEAVING_EPOCH, STATIC_LEAVING_EPOCH):
            return ConsumerHeartbeatResponse(member_id=member_id, member_epoch=request.member_epoch)
        if member_id not in draft.group.members or draft.group.has_left_temporarily(member_id):
            return ConsumerHeartbeatResponse(
                error=ErrorCode.UNKNOWN_MEMBER_ID,
                message="the member left the group after sending this request",
            )
        group = draft.group
        if group.target_epoch < group.epoch and (
            request.classic is not None or not self._batches.can_defer(group)
        ):
            self._assign(draft)
        group = draft.group
        before = group.current_assignment(member_id)
        owned = self._owned(request, before)
        is_unknown = owned is None and request.owned is None
        if is_unknown and before.state is MemberState.UNREVOKED_PARTITIONS:
            # The member reported its partitions to the previous coordinator. This error makes it send a full
            # heartbeat.
            return ConsumerHeartbeatResponse(
                error=ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
                message="the coordinator does not know the member's owned partitions yet",
            )
        after = reconcile(
            before,
            target=group.target(member_id),
            target_epoch=group.target_epoch,
            owned=owned,
            has_no_pending_assignment=request.member_epoch == JOINING_EPOCH or request.classic is not None,
            is_held_by_other=lambda partition: group.is_held_by_other(partition, member_id),
        )
        if after is not before:
            draft.put(CurrentKey(group.group_id, member_id), after)
        sends_assignment = (
            request.is_full
            or request.member_epoch == JOINING_EPOCH
            or request.member_epoch != before.epoch  # the last response was lost
            or after.assigned != before.assigned
            or (before.state is MemberState.UNREVOKED_PARTITIONS and after is not before)
        )
        return ConsumerHeartbeatResponse(
            member_id=member_id,
            member_epoch=after.epoch,
            interval_ms=heartbeat_interval_ms(
                group, group.target(member_id), self._interval_ms(group.group_id)
            ),
            assignment=after.assigned if sends_assignment else None,
        )

    def _owned(
        self, request: ConsumerHeartbeat, current: CurrentAssignment[IdPartition]
    ) -> Partitions | None:
        """Return the partitions that the member may own after its last response, or None if that is unknown."""
        reports = self._reports.setdefault(request.group_id, {})
        before = reports.get(request.member_id)
        full = 0 if before is None else before.full_heartbeats
        if request.owned is None:
            if before is not None:
                reports[request.member_id] = _OwnershipReport(before.owned, -1)
            return None if before is None else before.owned
        if request.member_epoch == JOINING_EPOCH or request.classic is not None:
            reports[request.member_id] = _OwnershipReport(request.owned, 0)
            return request.owned
        reports[request.member_id] = _OwnershipReport(
            request.owned, full + 1 if request.is_full and full >= 0 else -1
        )
        if not request.is_full or full >= FULL_HEARTBEATS_MAX:
            return request.owned
        if before is None:
            return None
        # After a lost response, the member may be about to take assigned partitions that it has never
        # reported. Only those that it reported earlier and omits now count as revoked. franz-go sends a full
        # heartbeat every time while it owns no partitions.
        return request.owned | ((current.assigned | current.revoking) - before.owned)

    # --- the group -----------------------------------------------------------------------------------------------

    def remove(self, draft: Draft, member_id: str) -> None:
        """Remove a member, which frees its partitions at once."""
        group_id = draft.group.group_id
        self._reports.get(group_id, {}).pop(member_id, None)
        draft.delete_member(member_id)
        _drop_unused_regexes(draft)
        self.bump_epoch_if_changed(draft, is_changed=True)
        if not draft.group.members:
            # No heartbeat will advance the target epoch, and the empty group would appear to be assigning.
            draft.put(TargetEpochKey(group_id), draft.group.epoch)

    def bump_epoch_if_changed(self, draft: Draft, *, is_changed: bool) -> None:
        """Bump the group epoch if members, subscriptions or the assignor (`is_changed`), or the subscribed topics'
        metadata changed.
        """
        group = draft.group
        if not is_changed and self._checked_versions.get(group.group_id) == (
            self._topics.version,
            group.epoch,
        ):
            return
        topics_hash = metadata_hash_of(existing_topics(self._topics, group.topics()))
        if topics_hash != group.topics_hash:
            self._batches.end(group.group_id)
        if is_changed or topics_hash != group.topics_hash:
            epoch = GroupEpoch(epoch=group.epoch + 1, topics_hash=topics_hash)
            draft.put(GroupEpochKey(group.group_id), epoch)
        self._checked_versions[group.group_id] = self._topics.version, draft.group.epoch

    def forget(self, group_id: str) -> None:
        """Drop the in-memory state of a deleted group."""
        self._checked_versions.pop(group_id, None)
        self._reports.pop(group_id, None)
        self._batches.end(group_id)

    def _assign(self, draft: Draft) -> None:
        group = draft.group
        topics = {topic.name: topic for topic in existing_topics(self._topics, group.topics())}

        @cache  # most members have the same subscription
        def topic_ids(names: frozenset[str]) -> frozenset[UUID]:
            return frozenset(topics[name].topic_id for name in names if name in topics)

        members = {
            member_id: Candidate(
                instance_id=subscription.instance_id,
                topics=topic_ids(group.topics_of(member_id)),
                target=group.target(member_id),
            )
            for member_id, subscription in group.members.items()
        }
        assign = ASSIGNORS[self.assignor(group)]
        draft.put_targets(assign(members, {topic.topic_id: topic.partitions for topic in topics.values()}))
        self._batches.assigned(group)
        self.assignments += 1

    def assignor(self, group: ConsumerGroup) -> str:
        """Return the assignor that most members request, or the broker's default."""
        votes = Counter(member.assignor for member in group.members.values() if member.assignor in ASSIGNORS)
        # Ties are broken by name, because the order of members changes without a new group epoch.
        return max(sorted(votes), key=votes.__getitem__, default=self._config().consumer_assignor)


# --- members -----------------------------------------------------------------------------------------------------


def _find_member(group: ConsumerGroup, request: ConsumerHeartbeat) -> str | None:
    """Return the member's stored id, or None for a new member. A rejoining static member's may differ from
    the request's.
    """
    if not group.epoch and request.member_epoch != JOINING_EPOCH:
        raise HeartbeatRejected(ErrorCode.GROUP_ID_NOT_FOUND, f"group {group.group_id!r} does not exist")
    holder_id = group.static_members.get(request.instance_id or "")
    # The classic protocol has no temporary leave, so there the last member to join takes over the instance id.
    is_classic = request.classic is not None or (
        holder_id is not None and group.members[holder_id].classic is not None
    )
    member_id = static_members.find_member(
        group, request.member_id, request.member_epoch, request.instance_id, may_take_over=is_classic
    )
    if request.member_epoch > JOINING_EPOCH:
        check_epoch(group.current_assignment(request.member_id), request.member_epoch, request.owned)
    return member_id


def _requested_assignor(member: Subscription, request: ConsumerHeartbeat) -> str | None:
    """Return the member's assignor after a heartbeat, in which None means unchanged unless the member is joining."""
    return request.assignor if request.member_epoch == JOINING_EPOCH else request.assignor or member.assignor


def _subscribe(draft: Draft, request: ConsumerHeartbeat) -> bool:
    """Update the member's subscription from a heartbeat. Return whether a new target assignment may be needed."""
    group, member_id = draft.group, request.member_id
    before = group.members.get(member_id)
    after = replace(
        before or _NEW,
        client_id=request.client_id,
        client_host=request.client_host,
        classic=request.classic,
        assignor=_requested_assignor(before or _NEW, request),
    )
    if request.instance_id is not None:
        after = replace(after, instance_id=request.instance_id)
    if request.rack_id is not None:
        after = replace(after, rack_id=request.rack_id)
    if request.rebalance_timeout_ms != -1:
        after = replace(after, rebalance_timeout_ms=request.rebalance_timeout_ms)
    if request.topics is not None:
        after = replace(after, topics=request.topics)
    if request.regex is not None:
        after = replace(after, regex=request.regex or None)
    if after == before:
        return False
    draft.put(MemberKey(group.group_id, member_id), after)
    if before is None:
        return True
    if before.regex != after.regex:
        _drop_unused_regexes(draft)
    return before.topics != after.topics or before.regex != after.regex


def _drop_unused_regexes(draft: Draft) -> None:
    """Delete the resolved topics of regexes that no member subscribes to any more."""
    group = draft.group
    if group.matches:
        used = group.regexes()
        for regex in [regex for regex in group.matches if regex not in used]:
            draft.put(RegexKey(group.group_id, regex), None)


# --- offsets -----------------------------------------------------------------------------------------------------


def check_member(
    group: ConsumerGroup,
    member_id: str,
    member_epoch: int,
    partitions: Collection[TopicPartition],
    topics: Topics,
) -> ErrorCode:
    """Return NONE if a member at this epoch may commit or fetch the offsets of these partitions, else the
    error code.

    An earlier epoch is accepted if the member has owned the partitions since then (KIP-1251), because the
    response with its new epoch may be in flight.
    """
    if member_id not in group.members:
        return ErrorCode.UNKNOWN_MEMBER_ID
    epoch = group.current_assignment(member_id).epoch
    if member_epoch == epoch:
        return ErrorCode.NONE
    if JOINING_EPOCH < member_epoch < epoch and partitions:
        id_partitions = to_id_partitions(partitions, topics)
        if len(id_partitions) == len(set(partitions)) and group.has_owned_since(
            member_id, id_partitions, member_epoch
        ):
            return ErrorCode.NONE
    return ErrorCode.STALE_MEMBER_EPOCH


def refers_to_deleted_topic(
    current: CurrentAssignment[IdPartition], topic_id: UUID, number: int, topics: Topics
) -> bool:
    """Return whether a member's offset commit refers to a deleted topic that was recreated with the same
    name.

    That is the case if the member owns the partition of the deleted topic, but not that of the new one.
    Clients commit by name when they revoke a partition, and resuming from that offset would skip the first
    records of the new topic.
    """
    recreated = topic_id, number  # equal to the `IdPartition`, and quicker to build
    if recreated in current.assigned or recreated in current.revoking:
        return False
    return any(
        owned_partition.partition == number and not topics.is_known(owned_partition.topic_id)
        for held in (current.assigned, current.revoking)
        for owned_partition in held
    )
