"""Hosted members: classic-protocol members of a KIP-848 consumer group, during online migration.

Such a member gets its JoinGroup response at once: its generation is its member epoch, there is no leader, and
SyncGroup returns its current assignment. When the assignment must change, its heartbeats get
REBALANCE_IN_PROGRESS and it rejoins. A JoinGroup lists the partitions that the member still owns, which
acknowledges the revocation of all others.

Requests are processed in rounds (see `Rounds`): batches of changes that are applied to a `draft`, the uncommitted
state of the group, and written atomically. A `token` identifies the request to which a response belongs.
"""

from collections.abc import Callable
from dataclasses import replace
from functools import partial
from typing import TypeAlias

from engine.coordinator.groups.classic.consumer_protocol import (
    CONSUMER_PROTOCOL_TYPE,
    ConsumerSubscription,
    parse_subscription,
)
from engine.coordinator.groups.config import MigrationPolicy
from engine.coordinator.groups.consumer.group import ConsumerGroup, Draft
from engine.coordinator.groups.consumer.membership import Membership
from engine.coordinator.groups.consumer.messages import ConsumerHeartbeat, ConsumerHeartbeatResponse
from engine.coordinator.groups.consumer.migration import common_protocols, encode_assignment
from engine.coordinator.groups.messages import (
    HeartbeatRequest,
    JoinRequest,
    JoinResponse,
    LeaveRequest,
    LeaveResponse,
    LeavingMember,
    LeftMember,
    SyncRequest,
    SyncResponse,
)
from engine.coordinator.groups.modern.errors import HeartbeatRejected
from engine.coordinator.groups.modern.member import JOINING_EPOCH, ClassicMember, MemberState
from engine.coordinator.groups.modern.member_timers import MemberTimers
from engine.coordinator.groups.modern.rounds import Rounds, Step
from engine.coordinator.groups.modern.topics import Topics, to_id_partitions
from engine.coordinator.groups.shard_state import ShardState
from engine.wire.error_codes import ErrorCode

OnCommitted: TypeAlias = Callable[[], None]


class ClassicMemberHandler:
    """The handler of classic-protocol requests to consumer groups. If the consumer group has no members, each
    method passes the request to its `classic` argument, the handler for classic groups.
    """

    def __init__(
        self,
        state: ShardState,
        topics: Topics,
        membership: Membership,
        rounds: Rounds[Draft],
        timers: MemberTimers,
    ) -> None:
        self._state = state
        self._topics = topics
        self._membership = membership
        self._rounds = rounds
        self._timers = timers

    # --- JoinGroup -----------------------------------------------------------------------------------------------

    def join(self, token: int, request: JoinRequest, classic: Callable[[int, JoinRequest], None]) -> None:
        """Process a JoinGroup, or pass it to `classic` if the group is empty or is downgraded by this join."""
        member_id = request.member_id
        heartbeat: ConsumerHeartbeat | None = None
        reconciled = ConsumerHeartbeatResponse()

        def on_error(code: ErrorCode) -> None:
            self._state.reply(token, JoinResponse(error=code, member_id=request.member_id))

        def decide(draft: Draft) -> OnCommitted:
            nonlocal member_id, heartbeat
            if not draft.group.members:
                draft.clear()
                draft.is_downgraded = True
                return partial(classic, token, request)
            subscription = self._subscription(draft.group, request)
            if subscription is None:
                return partial(on_error, ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
            error = _member_error(draft.group, request.member_id, request.group_instance_id)
            if request.member_id and error is not ErrorCode.NONE:
                # A dynamic member may bring an id that it was issued before the group was upgraded.
                is_new = request.group_instance_id is None and request.member_id not in draft.group.members
                if not is_new:
                    return partial(on_error, error)
            if not request.member_id:
                member_id = f"{request.group_instance_id or request.client_id}-{self._state.new_uuid()}"
                if request.group_instance_id is None and request.requires_member_id:
                    response = JoinResponse(error=ErrorCode.MEMBER_ID_REQUIRED, member_id=member_id)
                    return partial(self._state.reply, token, response)
            joining = self._heartbeat(draft.group, member_id, request, subscription)
            try:
                self._membership.apply_heartbeat(draft, joining)
            except HeartbeatRejected as rejection:
                return partial(on_error, rejection.code)
            heartbeat = joining
            return joined

        def conclude(draft: Draft) -> None:
            nonlocal reconciled
            if heartbeat is not None:
                reconciled = self._membership.reconcile_member(draft, heartbeat)

        def joined() -> None:
            if reconciled.error is not ErrorCode.NONE:
                on_error(reconciled.error)
            elif request.group_id not in self._state.consumer_groups.groups:
                classic(token, replace(request, member_id=member_id))
            else:
                self._timers.update_timers(request.group_id, member_id)
                response = JoinResponse(
                    member_id=member_id,
                    generation=reconciled.member_epoch,
                    protocol_type=CONSUMER_PROTOCOL_TYPE,
                    protocol_name=request.protocols[0].name,
                )
                self._state.reply(token, response)

        self._rounds.submit(request.group_id, Step(decide, on_error, conclude))

    def _subscription(self, group: ConsumerGroup, request: JoinRequest) -> ConsumerSubscription | None:
        """Decode the member's subscription, or return None if the member is incompatible with the group."""
        is_consumer = request.protocol_type == CONSUMER_PROTOCOL_TYPE and bool(request.protocols)
        if self._state.config.consumer_migration is MigrationPolicy.DISABLED or not is_consumer:
            return None
        shared = common_protocols(group, excluding=request.member_id)
        if shared and not any(protocol.name in shared for protocol in request.protocols):
            return None
        return parse_subscription(request.protocols[0].metadata)

    def _heartbeat(
        self, group: ConsumerGroup, member_id: str, request: JoinRequest, subscription: ConsumerSubscription
    ) -> ConsumerHeartbeat:
        return ConsumerHeartbeat(
            group_id=request.group_id,
            member_id=member_id,
            member_epoch=group.current_assignment(member_id).epoch
            if member_id in group.members
            else JOINING_EPOCH,
            instance_id=request.group_instance_id,
            rack_id=subscription.rack_id or None,
            rebalance_timeout_ms=max(request.rebalance_timeout_ms, 0),
            topics=subscription.topics,
            regex="",
            owned=to_id_partitions(subscription.owned, self._topics),
            client_id=request.client_id,
            client_host=request.client_host,
            classic=ClassicMember(session_timeout_ms=request.session_timeout_ms, protocols=request.protocols),
        )

    # --- SyncGroup and Heartbeat ---------------------------------------------------------------------------------

    def sync(self, token: int, request: SyncRequest, classic: Callable[[int, SyncRequest], None]) -> None:
        """Respond to a SyncGroup with the member's current assignment."""

        def respond(error: ErrorCode, assignment: bytes = b"") -> None:
            response = SyncResponse(error=error)
            if error is ErrorCode.NONE:
                response = SyncResponse(
                    protocol_type=CONSUMER_PROTOCOL_TYPE,
                    protocol_name=request.protocol_name,
                    assignment=assignment,
                )
            self._state.reply(token, response)

        def decide(draft: Draft) -> OnCommitted:
            group = draft.group
            if not group.members:
                return partial(classic, token, request)
            error = _generation_error(group, request)
            if error is ErrorCode.NONE and not _has_protocol(group, request):
                error = ErrorCode.INCONSISTENT_GROUP_PROTOCOL
            if error is not ErrorCode.NONE:
                return partial(respond, error)
            current = group.current_assignment(request.member_id)
            if current.epoch < group.epoch and current.state is not MemberState.UNREVOKED_PARTITIONS:
                return partial(self._request_rejoin, request, respond)
            self._timers.restart_session(request.group_id, request.member_id)
            return partial(respond, ErrorCode.NONE, encode_assignment(group, request.member_id, self._topics))

        self._rounds.submit(request.group_id, Step(decide, respond))

    def heartbeat(
        self, token: int, request: HeartbeatRequest, classic: Callable[[int, HeartbeatRequest], None]
    ) -> None:
        """Respond to a Heartbeat, with REBALANCE_IN_PROGRESS if the member must rejoin."""

        def respond(error: ErrorCode) -> None:
            self._state.reply(token, error)

        def decide(draft: Draft) -> OnCommitted:
            if not draft.group.members:
                return partial(classic, token, request)
            error = _generation_error(draft.group, request)
            if error is not ErrorCode.NONE:
                return partial(respond, error)
            self._timers.restart_session(request.group_id, request.member_id)
            self._membership.bump_epoch_if_changed(draft, is_changed=False)
            if _must_rejoin(draft.group, request.member_id):
                return partial(self._request_rejoin, request, respond)
            return partial(respond, ErrorCode.NONE)

        self._rounds.submit(request.group_id, Step(decide, respond))

    def _request_rejoin(
        self, request: SyncRequest | HeartbeatRequest, respond: Callable[[ErrorCode], None]
    ) -> None:
        """Make the member rejoin within its rebalance timeout."""
        group = self._state.consumer_groups.groups.get(request.group_id)
        if group is not None and request.member_id in group.members:
            self._timers.start_rejoin_timer(request.group_id, request.member_id)
        respond(ErrorCode.REBALANCE_IN_PROGRESS)

    # --- LeaveGroup ----------------------------------------------------------------------------------------------

    def leave(self, token: int, request: LeaveRequest, classic: Callable[[int, LeaveRequest], None]) -> None:
        """Process a LeaveGroup. An admin client may remove a member of either protocol, by member or instance id."""

        def on_error(code: ErrorCode) -> None:
            self._state.reply(token, LeaveResponse(error=code))

        def decide(draft: Draft) -> OnCommitted:
            if not draft.group.members:
                return partial(classic, token, request)
            left = tuple(
                LeftMember(
                    member_id=leaving.member_id,
                    group_instance_id=leaving.group_instance_id,
                    error=self._leave_member(draft, leaving),
                )
                for leaving in request.members
            )
            return partial(self._state.reply, token, LeaveResponse(members=left))

        self._rounds.submit(request.group_id, Step(decide, on_error))

    def _leave_member(self, draft: Draft, leaving: LeavingMember) -> ErrorCode:
        group, member_id = draft.group, leaving.member_id
        if leaving.group_instance_id is not None and not member_id:
            member_id = group.static_members.get(leaving.group_instance_id, "")
        error = _identity_error(group, member_id, leaving.group_instance_id)
        if error is ErrorCode.NONE:
            self._membership.remove(draft, member_id)
        return error


def _identity_error(group: ConsumerGroup, member_id: str, instance_id: str | None) -> ErrorCode:
    """Return NONE if the ids identify a member of either protocol, else the error code."""
    if instance_id is not None:
        current = group.static_members.get(instance_id)
        if current is not None and current != member_id:
            return ErrorCode.FENCED_INSTANCE_ID
    return ErrorCode.NONE if member_id in group.members else ErrorCode.UNKNOWN_MEMBER_ID


def _member_error(group: ConsumerGroup, member_id: str, instance_id: str | None) -> ErrorCode:
    """Return NONE if the ids identify a classic-protocol member, else the error code."""
    error = _identity_error(group, member_id, instance_id)
    if error is ErrorCode.NONE and group.members[member_id].classic is None:
        return ErrorCode.UNKNOWN_MEMBER_ID
    return error


def _generation_error(group: ConsumerGroup, request: SyncRequest | HeartbeatRequest) -> ErrorCode:
    error = _member_error(group, request.member_id, request.group_instance_id)
    if error is ErrorCode.NONE and request.generation != group.current_assignment(request.member_id).epoch:
        return ErrorCode.ILLEGAL_GENERATION
    return error


def _has_protocol(group: ConsumerGroup, request: SyncRequest) -> bool:
    classic = group.members[request.member_id].classic
    names = {protocol.name for protocol in classic.protocols} if classic is not None else set()
    return request.protocol_type in (None, CONSUMER_PROTOCOL_TYPE) and request.protocol_name in (None, *names)


def _must_rejoin(group: ConsumerGroup, member_id: str) -> bool:
    current = group.current_assignment(member_id)
    if current.epoch < group.epoch or current.state is MemberState.UNREVOKED_PARTITIONS:
        return True
    if current.state is MemberState.STABLE:
        return False
    awaited = group.target(member_id) - current.assigned
    return not any(group.is_held_by_other(partition, member_id) for partition in awaited)
