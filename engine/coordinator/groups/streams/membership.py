"""The rules by which members join, stay in and leave a streams group. They change a draft, without timers or
I/O.

Source: KIP-1071. Tasks are reconciled like the partitions of consumer groups (`modern/reconciliation.py`).
"""

from collections.abc import Callable, Mapping
from dataclasses import replace
from uuid import UUID

from engine.base.clock import Clock
from engine.coordinator.groups.modern import static_members
from engine.coordinator.groups.modern.assignment_batches import AssignmentBatches, heartbeat_interval_ms
from engine.coordinator.groups.modern.errors import HeartbeatRejected
from engine.coordinator.groups.modern.member import (
    JOINING_EPOCH,
    LEAVING_EPOCH,
    STATIC_LEAVING_EPOCH,
    CurrentAssignment,
    MemberState,
)
from engine.coordinator.groups.modern.reconciliation import check_epoch, reconcile
from engine.coordinator.groups.modern.records import (
    CurrentKey,
    GroupEpoch,
    GroupEpochKey,
    MemberKey,
    TargetEpochKey,
)
from engine.coordinator.groups.modern.topics import KnownTopic, Topics, existing_topics, metadata_hash_of
from engine.coordinator.groups.streams.assignor import Candidate, assign
from engine.coordinator.groups.streams.group import StreamsDraft, StreamsGroup
from engine.coordinator.groups.streams.initial_delay import InitialDelays
from engine.coordinator.groups.streams.member import StreamsMember
from engine.coordinator.groups.streams.messages import StreamsHeartbeat, StreamsHeartbeatResponse
from engine.coordinator.groups.streams.records import TopologyKey
from engine.coordinator.groups.streams.tasks import Task, Tasks
from engine.coordinator.groups.streams.topology import Status, TopologyPlan, plan
from engine.wire.error_codes import ErrorCode

NOT_READY_INTERVAL_MS = 500
"""The heartbeat interval while the group's topics are not ready, or its first assignment is delayed."""

_NEW = StreamsMember()
_DELAYED = TopologyPlan(
    not_ready_status=(
        Status.ASSIGNMENT_DELAYED,
        "waiting for more members (streams.initial.rebalance.delay.ms)",
    )
)


def check(request: StreamsHeartbeat) -> None:
    """Raise `HeartbeatRejected` if the request is invalid for any group."""
    problem = static_members.identity_error(request.member_epoch, request.instance_id, request.rack_id)
    if not request.group_id or not request.member_id:
        problem = "the group id or the member id is empty"
    elif request.member_epoch == JOINING_EPOCH:
        if request.topology is None or not request.process_id:
            problem = "a joining member must set a topology and a process id"
        elif request.rebalance_timeout_ms < 0:
            problem = "a joining member must set a rebalance timeout"
        elif request.owned is None or request.owned:
            problem = "a joining member must send empty task lists"
    if problem is not None:
        raise HeartbeatRejected(ErrorCode.INVALID_REQUEST, problem)


class StreamsMembership:
    """The membership rules for the streams groups of one shard."""

    def __init__(
        self,
        topics: Topics,
        standbys: Callable[[str], int],
        interval_ms: Callable[[str], int],
        initial_delay_ms: Callable[[str, bool], int],
        clock: Clock,
    ) -> None:
        """`standbys`, `interval_ms` and `initial_delay_ms` return the configs of a group, given its id."""
        self._topics = topics
        self._batches = AssignmentBatches(clock)
        self.delays = InitialDelays(clock, initial_delay_ms)
        self._standbys = standbys
        self._interval_ms = interval_ms
        self.assignments = 0
        """The number of target assignments computed since the start, for metrics."""
        self._reports: dict[str, dict[str, Tasks]] = {}
        """The last reported owned tasks, by group and member. They are not stored: a new coordinator requests
        them again.
        """
        self._offsets: dict[str, dict[str, Mapping[Task, int]]] = {}
        """The last reported task offsets, by group and member. They are only hints, and are not stored."""

    # --- heartbeats ----------------------------------------------------------------------------------------------

    def apply_heartbeat(self, draft: StreamsDraft, request: StreamsHeartbeat) -> None:
        """Apply a heartbeat to the draft. Its response is built separately, after all heartbeats of the round
        are applied.

        Raises `HeartbeatRejected`, leaving the draft unchanged.
        """
        group, member_id = draft.group, request.member_id
        stored_id = static_members.find_member(group, member_id, request.member_epoch, request.instance_id)
        if request.member_epoch == STATIC_LEAVING_EPOCH:
            static_members.leave_temporarily(draft, member_id)
            return
        if request.member_epoch == LEAVING_EPOCH:
            self.remove(draft, member_id)
            return
        if request.member_epoch > JOINING_EPOCH:
            check_epoch(group.current_assignment(member_id), request.member_epoch, request.owned)
        elif stored_id is not None and (stored_id != member_id or group.has_left_temporarily(member_id)):
            self._forget_member(group.group_id, stored_id)
            static_members.rejoin(draft, stored_id, member_id)
        topology, is_known = draft.group.topology, member_id in draft.group.members
        if not draft.group.members:
            self.delays.start(group.group_id, has_state=bool(request.offsets))
        elif not is_known:
            self.delays.extend(group.group_id, request.rebalance_timeout_ms)
        if request.offsets is not None:
            self._offsets.setdefault(group.group_id, {})[member_id] = request.offsets
        is_changed = _update_member(draft, request)
        if is_changed and (is_known or draft.group.topology is not topology):
            self._batches.end(group.group_id)  # the targets may not fit the tasks or processes any more
        self.bump_epoch_if_changed(draft, is_changed=is_changed)

    def reconcile_member(self, draft: StreamsDraft, request: StreamsHeartbeat) -> StreamsHeartbeatResponse:
        """Reconcile the member with its target assignment, and return its heartbeat response.

        The target assignment is computed at most once per round.
        """
        member_id = request.member_id
        if request.member_epoch < JOINING_EPOCH:
            return StreamsHeartbeatResponse(member_id=member_id, member_epoch=request.member_epoch)
        if member_id not in draft.group.members or draft.group.has_left_temporarily(member_id):
            return StreamsHeartbeatResponse(
                error=ErrorCode.UNKNOWN_MEMBER_ID,
                message="the member left the group after sending this request",
            )
        topology_plan = self.plan(draft.group)
        if topology_plan.not_ready_status is None and request.group_id in self.delays:
            topology_plan = _DELAYED
        if draft.group.target_epoch < draft.group.epoch and not self._batches.can_defer(draft.group):
            self._assign(draft, topology_plan)
        group = draft.group
        before = group.current_assignment(member_id)
        reports = self._reports.setdefault(group.group_id, {})
        if request.owned is not None:
            reports[member_id] = request.owned
        owned = reports.get(member_id)
        if owned is None and before.state is MemberState.UNREVOKED_PARTITIONS:
            # The member reported its tasks to the previous coordinator. This error makes it send a full heartbeat.
            return StreamsHeartbeatResponse(
                error=ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
                message="the coordinator does not know the member's tasks yet",
            )
        after = reconcile(
            before,
            target=group.target(member_id),
            target_epoch=group.target_epoch,
            owned=owned,
            has_no_pending_assignment=request.member_epoch == JOINING_EPOCH,
            is_held_by_other=lambda task: group.is_held(task, member_id),
        )
        if after is not before:
            draft.put(CurrentKey(group.group_id, member_id), after)
        sends_assignment = (
            request.member_epoch in (JOINING_EPOCH, before.previous_epoch)
            or after.assigned != before.assigned
            # A member reports its tasks after a lost response. Even a report that matches the assignment does
            # not show that the member knows it: the member may still be about to start a revoked task.
            or request.owned is not None
        )
        interval_ms = heartbeat_interval_ms(group, group.target(member_id), self._interval_ms(group.group_id))
        return StreamsHeartbeatResponse(
            member_id=member_id,
            member_epoch=after.epoch,
            interval_ms=interval_ms
            if topology_plan.not_ready_status is None
            else min(interval_ms, NOT_READY_INTERVAL_MS),
            statuses=_statuses(group, member_id, topology_plan),
            assignment=after.assigned if sends_assignment else None,
        )

    # --- the group -----------------------------------------------------------------------------------------------

    def plan(self, group: StreamsGroup) -> TopologyPlan:
        """Return the tasks and missing topics of the group's topology, given the current topic metadata."""

        def partitions_of(name: str) -> int | None:
            topic = self._topics.find(name)
            return None if topic is None else topic.partitions

        return TopologyPlan() if group.topology is None else plan(group.topology, partitions_of)

    def remove(self, draft: StreamsDraft, member_id: str) -> None:
        """Remove a member, which frees its tasks at once."""
        group_id = draft.group.group_id
        self._forget_member(group_id, member_id)
        draft.delete_member(member_id)
        self.bump_epoch_if_changed(draft, is_changed=True)
        if not draft.group.members:
            draft.put(TargetEpochKey(group_id), draft.group.epoch)

    def bump_epoch_if_changed(self, draft: StreamsDraft, *, is_changed: bool) -> None:
        """Bump the group epoch if the members (`is_changed`), the topics or the number of standby replicas changed."""
        group = draft.group
        names = group.topology.topics() if group.topology is not None else frozenset()
        # Hash the number of standby replicas as a pseudo-topic, so that changing it triggers a new assignment.
        entries = [KnownTopic("", UUID(int=0), self._standbys(group.group_id))]
        self.delays.end_if_due(group.group_id)
        if group.group_id in self.delays:
            # The end of the delay must trigger an assignment too, even on another coordinator.
            entries.append(KnownTopic("(delayed)", UUID(int=1), 0))
        topics_hash = metadata_hash_of([*existing_topics(self._topics, names), *entries])
        if topics_hash != group.topics_hash:
            self._batches.end(group.group_id)
        if is_changed or topics_hash != group.topics_hash:
            draft.put(
                GroupEpochKey(group.group_id), GroupEpoch(epoch=group.epoch + 1, topics_hash=topics_hash)
            )

    def forget(self, group_id: str) -> None:
        """Drop the in-memory state of a deleted group."""
        self._reports.pop(group_id, None)
        self._offsets.pop(group_id, None)
        self.delays.end(group_id)
        self._batches.end(group_id)

    def _forget_member(self, group_id: str, member_id: str) -> None:
        self._reports.get(group_id, {}).pop(member_id, None)
        self._offsets.get(group_id, {}).pop(member_id, None)

    def _assign(self, draft: StreamsDraft, topology_plan: TopologyPlan) -> None:
        group = draft.group
        offsets = self._offsets.get(group.group_id, {})
        members = {
            member_id: Candidate(
                process_id=member.process_id,
                target=group.target(member_id),
                offsets=offsets.get(member_id, {}),
            )
            for member_id, member in group.members.items()
        }
        topology = group.topology
        stateful = (
            {subtopology.subtopology_id for subtopology in topology.subtopologies if subtopology.changelogs}
            if topology
            else ()
        )
        standbys = self._standbys(group.group_id)
        draft.put_targets(assign(members, topology_plan.tasks, stateful=stateful, standbys=standbys))
        self._batches.assigned(group)
        self.assignments += 1


def _update_member(draft: StreamsDraft, request: StreamsHeartbeat) -> bool:
    """Update the member's metadata and the topology from a heartbeat. Return whether a new target assignment
    may be needed.
    """
    group, member_id = draft.group, request.member_id
    before = group.members.get(member_id)
    after = replace(before or _NEW, client_id=request.client_id, client_host=request.client_host)
    if request.instance_id is not None:
        after = replace(after, instance_id=request.instance_id)
    if request.rebalance_timeout_ms >= 0:
        after = replace(after, rebalance_timeout_ms=request.rebalance_timeout_ms)
    if request.process_id:
        after = replace(
            after, process_id=request.process_id, endpoint=request.endpoint, rack_id=request.rack_id
        )
    if request.tags is not None:
        after = replace(after, tags=request.tags)
    is_changed = False
    if request.topology is not None:
        after = replace(after, topology_epoch=request.topology.epoch)
        stored = group.topology
        if stored is None or (stored != request.topology and stored.epoch <= request.topology.epoch):
            draft.put(TopologyKey(group.group_id), request.topology)
            is_changed = True
    if after != before:
        draft.put(MemberKey(group.group_id, member_id), after)
    has_moved = before is not None and before.process_id != after.process_id
    if has_moved and request.member_epoch == JOINING_EPOCH:
        # Other threads of the new process may hold the reserved tasks, so the member must acquire them again.
        draft.put(CurrentKey(group.group_id, member_id), CurrentAssignment())
    return is_changed or before is None or has_moved


def _statuses(
    group: StreamsGroup, member_id: str, topology_plan: TopologyPlan
) -> tuple[tuple[Status, str], ...]:
    topology = group.topology
    stale: tuple[tuple[Status, str], ...] = ()
    if topology is not None and group.members[member_id].topology_epoch < topology.epoch:
        stale = ((Status.STALE_TOPOLOGY, "other members have a newer topology"),)
    return stale if topology_plan.not_ready_status is None else (*stale, topology_plan.not_ready_status)
