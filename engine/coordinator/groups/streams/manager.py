"""The streams groups (KIP-1071) of one shard: turns requests and timers into responses and records, without I/O."""

import logging
from collections.abc import Callable, Mapping
from functools import partial

from engine.coordinator.groups.classic.membership import is_storable
from engine.coordinator.groups.classic.states import GroupState
from engine.coordinator.groups.messages import JoinRequest, JoinResponse
from engine.coordinator.groups.modern.errors import HeartbeatRejected
from engine.coordinator.groups.modern.manager import ModernGroups
from engine.coordinator.groups.modern.member import JOINING_EPOCH
from engine.coordinator.groups.modern.member_timers import MemberTimers
from engine.coordinator.groups.modern.rounds import Rounds, Step
from engine.coordinator.groups.modern.topics import Topics
from engine.coordinator.groups.purposes import Round
from engine.coordinator.groups.records import group_key
from engine.coordinator.groups.shard_state import ShardState
from engine.coordinator.groups.streams.group import StreamsDraft, StreamsGroup, StreamsGroupState
from engine.coordinator.groups.streams.membership import StreamsMembership, check
from engine.coordinator.groups.streams.messages import (
    Endpoint,
    StreamsGroupDescription,
    StreamsHeartbeat,
    StreamsHeartbeatResponse,
    StreamsMemberDescription,
)
from engine.coordinator.groups.streams.tasks import Role
from engine.coordinator.groups.streams.topology import InternalTopicSpec, Status
from engine.coordinator.groups.timer_key import TimerKey, TimerKind
from engine.model.group_config import group_integer
from engine.model.ids import TopicPartition
from engine.wire.error_codes import ErrorCode

_log = logging.getLogger("engine.coordinator.groups.streams_groups")

TOPIC_CREATION_BACKOFF_S = 5.0
"""The minimum interval between attempts to create a group's missing internal topics."""

StartTopicCreation = Callable[[str, tuple[InternalTopicSpec, ...]], None]
"""Starts creating (group id, topics) in the background. Errors go to `StreamsGroups.topic_creation_failed`."""


class StreamsGroups(ModernGroups[StreamsGroup, StreamsDraft]):
    """The manager of a shard's streams groups."""

    def __init__(self, state: ShardState, topics: Topics, start_topic_creation: StartTopicCreation) -> None:
        self._state = state
        self._start_topic_creation = start_topic_creation
        self._groups = state.streams_groups.groups
        self._membership = StreamsMembership(
            topics,
            state.streams_standbys,
            state.streams_heartbeat_interval_ms,
            lambda group_id, has_state: self._initial_delay_ms(group_id, has_state=has_state),
            state.clock,
        )
        self._timers = MemberTimers(
            state,
            self._groups,
            session=TimerKind.STREAMS_SESSION,
            revocation=TimerKind.STREAMS_REVOCATION,
            session_timeout_ms=lambda group_id, _member_id: state.streams_session_timeout_ms(group_id),
        )
        self._rounds = Rounds(state, self._new_draft, self._after_write)
        self._creation_attempts: dict[str, tuple[float, str]] = {}
        """For each group, the time and error message of the last attempt to create its topics."""
        self._shutdowns: set[str] = set()
        """The groups in which a member has requested an application shutdown."""
        self._endpoints_epochs: dict[str, int] = {}

    def _initial_delay_ms(self, group_id: str, *, has_state: bool) -> int:
        delay_ms = group_integer(self._state.configs_of(group_id), "streams.initial.rebalance.delay.ms")
        if delay_ms is not None:
            return delay_ms
        return self._state.config.initial_rebalance_delay_ms if has_state else 0

    def _new_draft(self, group_id: str) -> StreamsDraft:
        return StreamsDraft(self._groups.get(group_id) or StreamsGroup(group_id))

    @property
    def assignments(self) -> int:
        """The number of target assignments computed since the start, for metrics."""
        return self._membership.assignments

    # --- heartbeats ----------------------------------------------------------------------------------------------

    def heartbeat(self, token: int, request: StreamsHeartbeat) -> None:
        """Process a StreamsGroupHeartbeat, and respond once the records that the response depends on are committed."""
        response: StreamsHeartbeatResponse | None = None

        def on_error(code: ErrorCode, message: str | None = None) -> None:
            self._state.reply(token, StreamsHeartbeatResponse(error=code, message=message))

        def decide(draft: StreamsDraft) -> Callable[[], None]:
            nonlocal response
            try:
                is_replacing = self._check_creatable(draft)
                self._membership.apply_heartbeat(draft, request)
            except HeartbeatRejected as rejection:
                response = StreamsHeartbeatResponse(error=rejection.code, message=str(rejection))
            else:
                if is_replacing:
                    draft.records.append((group_key(request.group_id), None))
            return stored

        def conclude(draft: StreamsDraft) -> None:
            nonlocal response
            if response is None:
                response = self._membership.reconcile_member(draft, request)

        def stored() -> None:
            if response is not None:
                self._state.reply(token, self._with_transient_state(request, response))

        try:
            check(request)
            if not all(
                map(
                    is_storable,
                    (request.group_id, request.member_id, request.instance_id, request.process_id),
                )
            ):
                raise HeartbeatRejected(ErrorCode.INVALID_REQUEST, "an id is too long")
        except HeartbeatRejected as rejection:
            on_error(rejection.code, str(rejection))
            return
        self._submit_heartbeat(request.group_id, request.member_id, Step(decide, on_error, conclude))

    def _check_creatable(self, draft: StreamsDraft) -> bool:
        """Return whether a new streams group replaces an empty classic group. Raises `HeartbeatRejected` if it
        cannot be created.
        """
        group_id = draft.group.group_id
        if draft.group.epoch:
            return False
        classic = self._state.groups.get(group_id)
        if classic is not None and classic.state is GroupState.DEAD:
            raise HeartbeatRejected(ErrorCode.COORDINATOR_NOT_AVAILABLE, "the group is being deleted")
        is_other_type = group_id in self._state.consumer_groups.groups or self._state.is_share_group(group_id)
        if is_other_type or (classic is not None and classic.members):
            raise HeartbeatRejected(
                ErrorCode.GROUP_ID_NOT_FOUND,
                f"group {group_id!r} is not a streams group: stop its members, or delete it",
            )
        if classic is None and len(self._state.groups) + len(self._groups) >= self._state.config.groups_max:
            raise HeartbeatRejected(
                ErrorCode.COORDINATOR_NOT_AVAILABLE, "the maximum number of groups is reached"
            )
        return classic is not None

    def _with_transient_state(
        self, request: StreamsHeartbeat, response: StreamsHeartbeatResponse
    ) -> StreamsHeartbeatResponse:
        """Add the unstored parts to a response: the shutdown and topic creation statuses, and the endpoints."""
        group_id = request.group_id
        group = self._groups.get(group_id)
        if group is None or response.error is not ErrorCode.NONE:
            return response
        if request.wants_shutdown and group.members:
            self._shutdowns.add(group_id)
        if request.member_epoch < JOINING_EPOCH or request.member_id not in group.members:
            return response
        statuses = tuple(
            (status, self._create_missing_topics(group, request) or detail)
            if status is Status.MISSING_INTERNAL_TOPICS
            else (status, detail)
            for status, detail in response.statuses
        )
        if group_id in self._shutdowns:
            statuses += ((Status.SHUTDOWN_APPLICATION, "a member requested an application shutdown"),)
        epoch = self._endpoints_epochs.get(group_id, 0)
        return StreamsHeartbeatResponse(
            member_id=response.member_id,
            member_epoch=response.member_epoch,
            interval_ms=response.interval_ms,
            statuses=statuses,
            assignment=response.assignment,
            endpoints_epoch=epoch,
            endpoints=None if request.endpoints_epoch == epoch else _endpoints(group),
        )

    def _create_missing_topics(self, group: StreamsGroup, request: StreamsHeartbeat) -> str:
        """Start creating the group's missing internal topics. Return the last error message, or ""."""
        missing = self._membership.plan(group).missing
        unauthorized = [topic.name for topic in missing if not request.may_create(topic.name)]
        if unauthorized:
            return f"the application is not authorized to CREATE {', '.join(unauthorized)}"
        attempted_at, failure = self._creation_attempts.get(group.group_id, (float("-inf"), ""))
        now = self._state.clock.monotonic()
        if missing and now - attempted_at >= TOPIC_CREATION_BACKOFF_S:
            self._creation_attempts[group.group_id] = now, failure
            self._start_topic_creation(group.group_id, missing)
        return failure

    def topic_creation_failed(self, group_id: str, failure: str) -> None:
        """Record the result of creating the group's topics: an error message, or ""."""
        if group_id in self._groups:
            self._creation_attempts[group_id] = self._state.clock.monotonic(), failure

    # --- time ----------------------------------------------------------------------------------------------------

    def _after_write(self, finished_round: Round) -> None:
        group_id = finished_round.group_id
        for member_id in finished_round.reassigned_members:
            self._timers.update_timers(group_id, member_id)
        if finished_round.reassigned_members:
            self._endpoints_epochs[group_id] = self._endpoints_epochs.get(group_id, 0) + 1
        group = self._groups.get(group_id)
        if group is not None:
            self._state.reduce_to_offsets(group_id)
        if group is None or not group.members:
            self._shutdowns.discard(group_id)
        if group is None:
            self._membership.forget(group_id)
            self._creation_attempts.pop(group_id, None)
            self._endpoints_epochs.pop(group_id, None)

    def _remove_expired_member(self, draft: StreamsDraft, key: TimerKey) -> None:
        _log.info("group %s: member %s timed out and is removed", key.group_id, key.member_id)
        if key.kind is not self._timers.revocation_kind:
            timeout_ms = self._state.streams_session_timeout_ms(key.group_id)
            self._state.monitor.session_timed_out(
                key.group_id, draft.group.members[key.member_id], timeout_ms
            )
        self._membership.remove(draft, key.member_id)

    # --- other protocols, deletion -------------------------------------------------------------------------------

    def join(self, token: int, request: JoinRequest, classic: Callable[[int, JoinRequest], None]) -> None:
        """Process a classic JoinGroup: remove the streams group if it is empty, and pass the request to `classic`."""

        def on_error(code: ErrorCode) -> None:
            self._state.reply(token, JoinResponse(error=code, member_id=request.member_id))

        def decide(draft: StreamsDraft) -> Callable[[], None]:
            if draft.group.members:
                return partial(on_error, ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
            draft.clear()
            return partial(classic, token, request)

        self._rounds.submit(request.group_id, Step(decide, on_error))

    def expire(self) -> None:
        """Delete empty groups without offsets. The offsets of empty groups expire like those of classic groups."""
        for group_id, group in tuple(self._groups.items()):
            if not group.members and not self._state.table.offsets(group_id):
                self._delete_if_empty(group_id)

    # --- reading -------------------------------------------------------------------------------------------------

    def state_of(self, group: StreamsGroup) -> StreamsGroupState:
        """Return the group's state, which is NOT_READY while topics are missing or incorrectly partitioned."""
        if group.members and self._membership.plan(group).not_ready_status is not None:
            return StreamsGroupState.NOT_READY
        if group.members and group.group_id in self._membership.delays:
            return StreamsGroupState.ASSIGNING
        return group.state

    def describe(self, group_id: str) -> StreamsGroupDescription:
        """Return the StreamsGroupDescribe result for one group."""
        group = self._groups.get(group_id)
        if group is None:
            message = f"Group {group_id} is not a streams group."
            return StreamsGroupDescription(
                group_id=group_id, error=ErrorCode.GROUP_ID_NOT_FOUND, message=message
            )
        return StreamsGroupDescription(
            group_id=group_id,
            state=self.state_of(group),
            epoch=group.epoch,
            target_epoch=group.target_epoch,
            topology=group.topology,
            members=tuple(
                StreamsMemberDescription(
                    member_id=member_id,
                    member=member,
                    current=group.current_assignment(member_id),
                    target=group.target(member_id),
                )
                for member_id, member in group.members.items()
            ),
        )


def _endpoints(
    group: StreamsGroup,
) -> Mapping[Endpoint, tuple[frozenset[TopicPartition], frozenset[TopicPartition]]]:
    """Return the active and standby partitions of each member endpoint, for interactive queries."""
    topics_by_subtopology = (
        {
            subtopology.subtopology_id: tuple(subtopology.input_topics())
            for subtopology in group.topology.subtopologies
        }
        if group.topology is not None
        else {}
    )
    endpoints: dict[Endpoint, tuple[frozenset[TopicPartition], frozenset[TopicPartition]]] = {}
    for member_id, member in group.members.items():
        if member.endpoint is None:
            continue
        active, standby = endpoints.get(member.endpoint, (frozenset(), frozenset()))
        for task in group.current_assignment(member_id).assigned:
            partitions = {
                TopicPartition(topic, task.partition)
                for topic in topics_by_subtopology.get(task.subtopology, ())
            }
            if task.role is Role.ACTIVE:
                active |= partitions
            elif task.role is Role.STANDBY:
                standby |= partitions
        endpoints[member.endpoint] = active, standby
    return endpoints
