"""The share groups (KIP-932) of one shard: turns requests and timers into responses and records, without I/O.

Membership changes in memory before it is committed. That is safe because members can share a partition, so no
assignment depends on another. A response is still sent only once its records are stored.

Partition leaders read and write the share-partition state (`open`, `store`). Each write carries the leader
epoch and the state epoch, which fence old leaders and outdated states.
"""

import logging
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial
from uuid import UUID

from engine.coordinator.groups.classic.membership import is_storable
from engine.coordinator.groups.consumer.messages import ConsumerHeartbeatResponse
from engine.coordinator.groups.messages import CommittedOffset, GroupView
from engine.coordinator.groups.modern.member import JOINING_EPOCH, LEAVING_EPOCH
from engine.coordinator.groups.modern.records import GroupEpochKey, MemberKey
from engine.coordinator.groups.modern.topics import Topics
from engine.coordinator.groups.purposes import ShareWrite
from engine.coordinator.groups.shard_state import ShardState
from engine.coordinator.groups.share.group import ShareGroup, ShareMember
from engine.coordinator.groups.share.messages import (
    ShareGroupDescription,
    ShareHeartbeat,
    ShareMemberDescription,
    ShareOffsets,
    ShareStateResponse,
)
from engine.coordinator.groups.share.records import (
    Key,
    ShareSubscription,
    StateKey,
    Value,
    encode_key,
    encode_value,
)
from engine.coordinator.groups.share.state import NO_OFFSET, ShareState
from engine.coordinator.groups.timer_key import TimerKey, TimerKind
from engine.model.ids import TopicPartition
from engine.wire.error_codes import ErrorCode

_log = logging.getLogger("engine.coordinator.groups.share_groups")

MEMBERS_MAX = 200
"""The maximum number of members per group, as in Apache Kafka."""
_EPOCH_BITS = 31
_NO_LEADER = -1
"""The leader epoch of a state that no leader has loaded and no operator has set."""


class ShareGroups:
    """The manager of a shard's share groups. It processes requests at once, without waiting for earlier writes."""

    def __init__(self, state: ShardState, topics: Topics, is_other_type: Callable[[str], bool]) -> None:
        """`is_other_type` returns whether an id belongs to a consumer or streams group, including one being created."""
        self._is_other = is_other_type
        self._state = state
        self._topics = topics
        self._groups: dict[str, ShareGroup] = {}
        self._writing: dict[StateKey, tuple[object, ShareState | None]] = {}
        """The latest state written for each share-partition that has a write in flight."""
        self._sequence_numbers: dict[StateKey, int] = {}
        """The sequence number of the last request from each share-partition's leader."""

    def __contains__(self, group_id: str) -> bool:
        return group_id in self._groups

    def __iter__(self) -> Iterator[ShareGroup]:
        """Iterate over the groups, which the caller must not modify."""
        return iter(self._groups.values())

    def loaded(self) -> None:
        """Finish loading: restore the groups, and give every member a full session timeout for its first heartbeat."""
        for group_id, stored in self._state.share_table.groups.items():
            group = self._groups[group_id] = ShareGroup(group_id, max(stored.epoch, 1))
            group.is_stored = bool(stored.epoch)
            for member_id, subscription in stored.members.items():
                member = group.members[member_id] = ShareMember(subscription)
                member.epoch, member.is_stored = group.epoch, True
                self._restart_session(group_id, member_id)
            group.assign(self._topics)

    # --- members -------------------------------------------------------------------------------------------------

    def heartbeat(self, token: int, request: ShareHeartbeat) -> None:
        """Process a ShareGroupHeartbeat, and respond once its records are committed."""
        code, message = self._apply_heartbeat(token, request)
        if code is not ErrorCode.NONE:
            self._state.reply(token, ConsumerHeartbeatResponse(error=code, message=message))

    def _apply_heartbeat(self, token: int, request: ShareHeartbeat) -> tuple[ErrorCode, str | None]:
        problem = self._validation_error(request)
        if problem is not None:
            return ErrorCode.INVALID_REQUEST, problem
        group = self._groups.get(request.group_id)
        if group is None:
            if request.member_epoch != JOINING_EPOCH:
                return ErrorCode.GROUP_ID_NOT_FOUND, f"share group {request.group_id!r} does not exist"
            code, message = self._creation_error(request.group_id)
            if code is not ErrorCode.NONE:
                return code, message
            group = ShareGroup(request.group_id)
        if group.is_being_deleted or self._state.is_write_queue_full:
            return ErrorCode.COORDINATOR_NOT_AVAILABLE, None
        member = group.members.get(request.member_id)
        if member is None and request.member_epoch != JOINING_EPOCH:
            return (
                ErrorCode.UNKNOWN_MEMBER_ID,
                f"{request.member_id!r} is not a member of group {group.group_id!r}",
            )
        if request.member_epoch == LEAVING_EPOCH:
            response = ConsumerHeartbeatResponse(member_id=request.member_id, member_epoch=LEAVING_EPOCH)
            self._remove(group, request.member_id, partial(self._respond, token, response))
            return ErrorCode.NONE, None
        if member is None:
            if len(group.members) >= MEMBERS_MAX:
                message = f"the group has {len(group.members)} members, which is the maximum"
                return ErrorCode.GROUP_MAX_SIZE_REACHED, message
            member = group.members[request.member_id] = ShareMember(ShareSubscription())
            self._groups[group.group_id] = group
        elif request.member_epoch != JOINING_EPOCH and not member.accepts(request.member_epoch):
            message = (
                f"the member's epoch is {member.epoch}, not {request.member_epoch}: the member must rejoin"
            )
            return ErrorCode.FENCED_MEMBER_EPOCH, message
        self._update_member(token, group, member, request)
        return ErrorCode.NONE, None

    def _validation_error(self, request: ShareHeartbeat) -> str | None:
        if not request.group_id or not request.member_id:
            return "the group id or the member id is empty"
        if request.rack_id == "":
            return "a rack id must not be empty"
        if request.member_epoch < LEAVING_EPOCH:
            return f"invalid member epoch {request.member_epoch}"
        if request.member_epoch == JOINING_EPOCH and not request.topics:
            return "a joining member must set a subscription"
        size = sum(map(len, request.topics or ()))
        if size > self._state.config.member_protocols_bytes_max or not all(
            map(is_storable, (request.group_id, request.member_id, request.rack_id))
        ):
            return "an id or the list of subscribed topics is too long"
        return None

    def _creation_error(self, group_id: str) -> tuple[ErrorCode, str | None]:
        """Return NONE if a share group with this id can be created, else an error code and message."""
        classic = self._state.groups.get(group_id)
        is_taken = classic is not None and not self._state.is_unused(classic)
        if is_taken or self._is_other(group_id):
            return ErrorCode.GROUP_ID_NOT_FOUND, f"group {group_id!r} is not a share group"
        if len(self._groups) + len(self._state.groups) >= self._state.config.groups_max:
            return ErrorCode.COORDINATOR_NOT_AVAILABLE, "the maximum number of groups is reached"
        return ErrorCode.NONE, None

    def _update_member(
        self, token: int, group: ShareGroup, member: ShareMember, request: ShareHeartbeat
    ) -> None:
        before = member.subscription
        after = replace(before, client_id=request.client_id, client_host=request.client_host)
        if request.rack_id is not None:
            after = replace(after, rack_id=request.rack_id)
        if request.topics is not None:
            after = replace(after, topics=request.topics)
        member.subscription = after
        is_new = member.previous_epoch == member.epoch == JOINING_EPOCH
        is_changed = group.bump_epoch_if_changed(
            self._topics, is_changed=is_new or after.topics != before.topics
        )
        if member.epoch != group.epoch:
            member.previous_epoch, member.epoch = member.epoch, group.epoch
        sends_assignment = (
            request.topics is not None
            or request.member_epoch != member.epoch  # the member has not received this epoch
            or member.sent_assignment != member.target
        )
        member.sent_assignment = member.target
        self._restart_session(group.group_id, request.member_id)
        response = ConsumerHeartbeatResponse(
            member_id=request.member_id,
            member_epoch=member.epoch,
            interval_ms=self._state.share_heartbeat_interval_ms(group.group_id),
            assignment=member.target if sends_assignment else None,
        )
        records: list[tuple[Key, Value | None]] = []
        if is_changed or not group.is_stored:
            records.append((GroupEpochKey(group.group_id), group.epoch))
        if after != before or not member.is_stored:
            records.append((MemberKey(group.group_id, request.member_id), after))
        if not records:
            self._state.reply(token, response)
            return

        def settled(*, is_stored: bool) -> None:
            member.is_stored = group.is_stored = is_stored

        self._write(group.group_id, records, partial(self._respond, token, response), settled)

    def _respond(self, token: int, response: ConsumerHeartbeatResponse, error: ErrorCode) -> None:
        self._state.reply(
            token, response if error is ErrorCode.NONE else ConsumerHeartbeatResponse(error=error)
        )

    def _remove(self, group: ShareGroup, member_id: str, on_result: Callable[[ErrorCode], None]) -> None:
        del group.members[member_id]
        self._state.timers.cancel(TimerKey(TimerKind.SHARE_SESSION, group.group_id, member_id))
        group.bump_epoch_if_changed(self._topics, is_changed=True)
        records: list[tuple[Key, Value | None]] = [
            (GroupEpochKey(group.group_id), group.epoch),
            (MemberKey(group.group_id, member_id), None),
        ]
        self._write(group.group_id, records, on_result)

    def _restart_session(self, group_id: str, member_id: str) -> None:
        key = TimerKey(TimerKind.SHARE_SESSION, group_id, member_id)
        self._state.set_timer(key, self._state.share_session_timeout_ms(group_id))

    def timeout(self, key: TimerKey) -> None:
        """Remove a member whose session expired."""
        group = self._groups.get(key.group_id)
        if group is not None and key.member_id in group.members:
            _log.info(
                "group %s: member %s missed its session timeout and is removed", key.group_id, key.member_id
            )
            timeout_ms = self._state.share_session_timeout_ms(key.group_id)
            subscription = group.members[key.member_id].subscription
            self._state.monitor.session_timed_out(key.group_id, subscription, timeout_ms)
            self._remove(group, key.member_id, lambda _error: None)

    # --- share-partition state -----------------------------------------------------------------------------------

    def _latest(self, key: StateKey) -> ShareState | None:
        """Return the share-partition's state, including writes in flight."""
        writing = self._writing.get(key)
        if writing is not None:
            return writing[1]
        group = self._state.share_table.groups.get(key.group_id)
        return None if group is None else group.states.get(key)

    def open(self, token: int, key: StateKey, leader_epoch: int) -> None:
        """Send a share-partition's state to its leader, and fence leaders of earlier epochs."""

        def response(error: ErrorCode, state: ShareState | None = None) -> None:
            self._state.reply(token, ShareStateResponse(error=error, state=state))

        group = self._groups.get(key.group_id)
        latest = self._latest(key)
        if latest is None or latest.leader_epoch <= leader_epoch:
            self._sequence_numbers.pop(key, None)  # this leader has its own sequence numbers
        if group is None or group.is_being_deleted:
            response(ErrorCode.GROUP_ID_NOT_FOUND)
        elif latest is not None and latest.leader_epoch > leader_epoch:
            response(ErrorCode.FENCED_LEADER_EPOCH)
        elif latest is not None and latest.leader_epoch == leader_epoch:
            response(ErrorCode.NONE, latest)
        elif self._state.is_write_queue_full:
            response(ErrorCode.COORDINATOR_NOT_AVAILABLE)
        else:
            states = {key: latest} if latest is not None else self._first_states([key])
            state = states[key] = states[key]._replace(leader_epoch=leader_epoch)
            self._write_states(
                key.group_id,
                states,
                lambda error: response(error, state if error is ErrorCode.NONE else None),
            )

    def _first_states(self, keys: Collection[StateKey]) -> dict[StateKey, ShareState]:
        """Return initial states for these share-partitions of one group, and those that must be stored with them.

        A group's first state in a topic is stored with one for the topic's last partition. Any partition beyond
        the last stored one was therefore added later, and starts at its beginning instead of at
        share.auto.offset.reset (ADR 71).
        """
        starts = dict.fromkeys(keys, NO_OFFSET)
        for key in {key.topic_id: key for key in sorted(keys)}.values():
            known = [
                each.partition
                for each in self._state_keys(key.group_id)
                if each.topic_id == key.topic_id and self._latest(each) is not None
            ]
            if known:
                # Before cluster version 27, a seek stored no state for the last partition.
                first_added = max(max(known) + 1, self._topics.count_initial_partitions(key.topic_id))
                added = range(first_added, key.partition + 1)
                starts |= {key._replace(partition=index): 0 for index in added}
                continue
            for topic in map(self._topics.find, self._topics.names()):
                if topic is not None and topic.topic_id == key.topic_id:
                    starts[key._replace(partition=topic.partitions - 1)] = NO_OFFSET
        return {key: ShareState(self._new_epoch(), _NO_LEADER, start) for key, start in starts.items()}

    def _new_epoch(self) -> int:
        return self._state.new_uuid().int & ((1 << _EPOCH_BITS) - 1)

    def store(self, token: int, key: StateKey, state: ShareState, number: int) -> None:
        """Store the share-partition state that a leader reports.

        The response is FENCED_LEADER_EPOCH if there is a newer leader, and FENCED_STATE_EPOCH if an operator
        has reset the offset. It is REQUEST_TIMED_OUT if a request with a higher `number` arrived first:
        storing the older state would redeliver records that members have accepted.
        """
        group = self._groups.get(key.group_id)
        latest = self._latest(key)
        if group is None or group.is_being_deleted:
            self._state.reply(token, ErrorCode.GROUP_ID_NOT_FOUND)
        elif latest is None or latest.epoch != state.epoch:
            self._state.reply(token, ErrorCode.FENCED_STATE_EPOCH)
        elif latest.leader_epoch > state.leader_epoch:
            self._state.reply(token, ErrorCode.FENCED_LEADER_EPOCH)
        elif number < self._sequence_numbers.get(key, 0):
            self._state.reply(token, ErrorCode.REQUEST_TIMED_OUT)
        elif self._state.is_write_queue_full:
            self._state.reply(token, ErrorCode.COORDINATOR_NOT_AVAILABLE)
        else:
            self._sequence_numbers[key] = number
            self._write_states(key.group_id, {key: state}, partial(self._state.reply, token))

    def set_offsets(self, token: int, group_id: str, starts: Mapping[tuple[UUID, int], int]) -> None:
        """Set the start offsets of an empty group atomically, creating the group if necessary
        (AlterShareGroupOffsets).
        """
        group = self._groups.get(group_id)
        error = ErrorCode.NONE
        if group is None:
            error, _ = self._creation_error(group_id)
            if not group_id or not is_storable(group_id):
                error = ErrorCode.INVALID_GROUP_ID
            group = ShareGroup(group_id, 1)
        if error is ErrorCode.NONE:
            error = self._alter_error(group)
        if error is not ErrorCode.NONE:
            self._state.reply(token, error)
            return
        self._groups[group_id] = group
        states = self._first_states([StateKey(group_id, *partition) for partition in starts])
        for (topic_id, partition), start in starts.items():
            key = StateKey(group_id, topic_id, partition)
            latest = self._latest(key)
            leader_epoch = 0 if latest is None else max(latest.leader_epoch, 0)
            states[key] = ShareState(self._new_epoch(), leader_epoch, start)
        self._write_states(group_id, states, partial(self._state.reply, token), is_new=not group.is_stored)
        group.is_stored = True

    def _alter_error(self, group: ShareGroup) -> ErrorCode:
        """Return NONE if an operator may alter or delete the group now, else the error code."""
        if group.members:
            return ErrorCode.NON_EMPTY_GROUP
        if group.is_being_deleted or self._state.is_write_queue_full:
            return ErrorCode.COORDINATOR_NOT_AVAILABLE
        return ErrorCode.NONE

    def delete_offsets(self, token: int, group_id: str, topic_ids: Collection[UUID]) -> None:
        """Delete an empty group's state for these topics (DeleteShareGroupOffsets)."""
        group = self._groups.get(group_id)
        error = ErrorCode.GROUP_ID_NOT_FOUND if group is None else self._alter_error(group)
        deleted = [key for key in self._state_keys(group_id) if key.topic_id in topic_ids]
        if error is not ErrorCode.NONE or not deleted:
            self._state.reply(token, error)
        else:
            self._write_states(group_id, dict.fromkeys(deleted), partial(self._state.reply, token))

    def _state_keys(self, group_id: str) -> list[StateKey]:
        """Return the keys of the group's share-partition states, stored or in flight."""
        group = self._state.share_table.groups.get(group_id)
        stored = () if group is None else tuple(group.states)
        writing = (key for key in self._writing if key.group_id == group_id)
        return list(dict.fromkeys((*stored, *writing)))

    def offsets(self, group_id: str) -> ShareOffsets:
        """Return the group's stored share-partition states (DescribeShareGroupOffsets)."""
        if group_id not in self._groups:
            return ShareOffsets(error=ErrorCode.GROUP_ID_NOT_FOUND, states={})
        stored = self._state.share_table.groups.get(group_id)
        states = () if stored is None else stored.states.items()
        return ShareOffsets(states={key: state for key, state in states if state.leader_epoch != _NO_LEADER})

    def delete(self, token: int, group_id: str) -> None:
        """Process DeleteGroups for one group, which must be empty."""
        group = self._groups[group_id]
        error = self._alter_error(group)
        if error is not ErrorCode.NONE:
            self._state.reply(token, error)
            return
        group.is_being_deleted = True
        stored = self._state.share_table.groups.get(group_id)
        members = () if stored is None else stored.members
        states = self._state_keys(group_id)
        for key in states:
            self._sequence_numbers.pop(key, None)
        keys: list[Key] = [*states, *(MemberKey(group_id, member_id) for member_id in members)]

        def settled(*, is_stored: bool) -> None:
            group.is_being_deleted = False
            if is_stored:
                del self._groups[group_id]

        records: list[tuple[Key, Value | None]] = [(key, None) for key in (*keys, GroupEpochKey(group_id))]
        self._write(group_id, records, partial(self._state.reply, token), settled)

    def expire(self) -> None:
        """Delete the share-partition states of topics that no longer exist."""
        for group_id in tuple(self._groups):
            deleted = [key for key in self._state_keys(group_id) if not self._topics.is_known(key.topic_id)]
            if deleted and not self._state.is_write_queue_full:
                self._write_states(group_id, dict.fromkeys(deleted), lambda _error: None)

    # --- the log -------------------------------------------------------------------------------------------------

    def _write(
        self,
        group_id: str,
        records: Sequence[tuple[Key, Value | None]],
        on_result: Callable[[ErrorCode], None],
        settled: Callable[..., None] = lambda **_outcome: None,
    ) -> None:
        encoded = [
            (encode_key(key), None if value is None else encode_value(value)) for key, value in records
        ]
        self._state.write(ShareWrite(group_id=group_id, on_result=on_result, settled=settled), encoded)

    def _write_states(
        self,
        group_id: str,
        states: Mapping[StateKey, ShareState | None],
        on_result: Callable[[ErrorCode], None],
        *,
        is_new: bool = False,
    ) -> None:
        """Write share-partition states; None deletes one. With `is_new`, also write the group's own record."""
        mark = object()
        for key, state in states.items():
            self._writing[key] = mark, state
            if state is None:
                self._sequence_numbers.pop(key, None)

        def settled(**_outcome: bool) -> None:
            for key in states:
                if self._writing.get(key, (None,))[0] is mark:
                    del self._writing[key]

        records: list[tuple[Key, Value | None]] = list(states.items())
        if is_new:
            records.append((GroupEpochKey(group_id), self._groups[group_id].epoch))
        self._write(group_id, records, on_result, settled)

    # --- reading -------------------------------------------------------------------------------------------------

    def views(self) -> Iterator[GroupView]:
        """Yield a snapshot of every group with its offsets, for metrics."""
        if not self._groups:
            return
        topics = filter(None, map(self._topics.find, self._topics.names()))
        names = {topic.topic_id: topic.name for topic in topics}
        now_ms = self._state.now_ms()
        for group_id, group in self._groups.items():
            states = {
                TopicPartition(names[key.topic_id], key.partition): state
                for key, state in self.offsets(group_id).states.items()
                if key.topic_id in names and state.start != NO_OFFSET
            }
            yield GroupView(
                group_id=group_id,
                state=group.state,
                members=len(group.members),
                topics=group.topics(),
                offsets={
                    topic_partition: CommittedOffset(offset=state.start, commit_timestamp_ms=now_ms)
                    for topic_partition, state in states.items()
                },
                done={topic_partition: state.done for topic_partition, state in states.items()},
            )

    def describe(self, group_id: str) -> ShareGroupDescription:
        """Return the ShareGroupDescribe result for one group."""
        group = self._groups.get(group_id)
        if group is None:
            return ShareGroupDescription(
                group_id=group_id,
                error=ErrorCode.GROUP_ID_NOT_FOUND,
                message=f"Share group {group_id} not found.",
            )
        return ShareGroupDescription(
            group_id=group_id,
            state=group.state,
            epoch=group.epoch,
            members=tuple(
                ShareMemberDescription(
                    member_id=member_id,
                    epoch=member.epoch,
                    subscription=member.subscription,
                    assigned=member.target,
                )
                for member_id, member in group.members.items()
            ),
            topics=group.topics(),
        )
