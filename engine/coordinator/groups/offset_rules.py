"""Committed offsets and the deletion of groups: OffsetCommit, OffsetFetch, OffsetDelete, DeleteGroups, retention."""

from collections.abc import Collection
from functools import partial

from engine.coordinator.groups import conditions
from engine.coordinator.groups.classic.group import Group
from engine.coordinator.groups.classic.membership import is_storable, validate_member
from engine.coordinator.groups.classic.states import GroupState
from engine.coordinator.groups.consumer.group import ConsumerGroup
from engine.coordinator.groups.consumer.membership import check_member, refers_to_deleted_topic
from engine.coordinator.groups.messages import (
    CommittedOffset,
    FetchedOffsets,
    OffsetCommitRequest,
    PartitionErrors,
    TransactionalCommitRequest,
)
from engine.coordinator.groups.modern.records import NEVER
from engine.coordinator.groups.modern.topics import Topics
from engine.coordinator.groups.purposes import GroupDeletion, OffsetCleanup, OffsetsChange
from engine.coordinator.groups.records import group_key, offset_key, offset_records, staged_key
from engine.coordinator.groups.shard_state import ShardState
from engine.coordinator.groups.stale_offsets import StaleOffsets
from engine.coordinator.groups.streams.group import StreamsGroup
from engine.coordinator.groups.timer_key import TimerKey, TimerKind
from engine.coordinator.shard import Record
from engine.model.ids import TopicPartition
from engine.wire.error_codes import ErrorCode

_LIVE = frozenset({GroupState.PREPARING_REBALANCE, GroupState.COMPLETING_REBALANCE, GroupState.STABLE})
_NONE = ErrorCode.NONE
_EMPTY, _COMPLETING_REBALANCE, _DEAD = GroupState.EMPTY, GroupState.COMPLETING_REBALANCE, GroupState.DEAD
"""Cached, because every commit needs them, and an enum lookup is slow."""


class OffsetRules:
    """The rules for the offsets of one shard's groups. The table changes only when the resulting records are
    committed.
    """

    def __init__(self, state: ShardState, topics: Topics, stale: StaleOffsets) -> None:
        self._stale = stale
        self._state = state
        self._topics = topics

    # --- OffsetCommit --------------------------------------------------------------------------------------------

    def commit(self, token: int, request: OffsetCommitRequest) -> None:
        """Process an OffsetCommit, and respond once its records are committed."""
        accepted, result = self.check(request)
        state, group_id = self._state, request.group_id
        if not accepted:
            state.reply(token, result)
            return
        records = offset_records(group_id, accepted)
        change = OffsetsChange(token=token, group_id=group_id, partitions=tuple(accepted), response=result)
        state.write(change, records, partial(state.table.put_offsets, group_id, accepted))

    def check(
        self, request: OffsetCommitRequest
    ) -> tuple[dict[TopicPartition, CommittedOffset], PartitionErrors]:
        """Validate a commit. Return the offsets to store, and the response to send once they are stored."""
        state = self._state
        group = state.groups.get(request.group_id)
        error = self._commit_error(group, request)
        if error:
            if error is ErrorCode.UNKNOWN_MEMBER_ID:
                state.monitor.commit_rejected(request.group_id, request.member_id, request.generation)
            elif error is ErrorCode.FENCED_INSTANCE_ID:
                conditions.instance_fenced(request.group_id, request.group_instance_id)
            return {}, PartitionErrors(error=error)
        if not self._stale.is_caught_up and self._stale.has_unverified_topic_id(
            request.group_id, [entry.partition for entry in request.offsets]
        ):
            # Either the client's position or this broker's topic ID may be that of a deleted topic.
            return {}, PartitionErrors(error=ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
        if group is not None and request.member_id in group.members:
            state.reset_session(group, group.members[request.member_id])
        return self._check_offsets(group, request)

    def _check_offsets(
        self, group: Group | None, request: OffsetCommitRequest
    ) -> tuple[dict[TopicPartition, CommittedOffset], PartitionErrors]:
        """Validate each offset of a commit whose sender may commit."""
        state = self._state
        now_ms = state.now_ms()
        # A member's position in a deleted topic counts as committed just before the deletion, which removed it.
        assignment = None
        deleted_topics: Collection[str] = ()
        if request.generation >= 0:
            consumers = state.consumer_groups.groups.get(request.group_id)
            if consumers is not None and request.member_id in consumers.members:
                assignment = consumers.current_assignment(request.member_id)
            elif consumers is None and group is not None:
                deleted_topics = group.deleted_topics
        errors: dict[TopicPartition, ErrorCode] = {}
        accepted: dict[TopicPartition, CommittedOffset] = {}
        name, topic_id = None, None
        for entry in request.offsets:
            partition, metadata = entry.partition, entry.metadata
            if metadata and not self._is_metadata_allowed(metadata):
                errors[partition] = ErrorCode.OFFSET_METADATA_TOO_LARGE
                conditions.METADATA_TOO_LARGE.report(
                    request.group_id,
                    f"{len(metadata)} characters; the limit is {state.config.offset_metadata_bytes_max}",
                )
                continue
            errors[partition] = _NONE
            if partition.topic != name:
                name = partition.topic
                topic = self._topics.find(name)
                topic_id = None if topic is None else topic.topic_id
            if entry.topic_id is not topic_id and entry.topic_id not in (None, topic_id):
                continue  # the topic was deleted while the request waited, and its offsets with it
            if name in deleted_topics or (
                assignment is not None
                and topic_id is not None
                and refers_to_deleted_topic(assignment, topic_id, partition.partition, self._topics)
            ):
                continue
            accepted[partition] = CommittedOffset(
                offset=entry.offset,
                leader_epoch=entry.leader_epoch,
                metadata=metadata,
                commit_timestamp_ms=now_ms,
                topic_id=topic_id,
            )
        return accepted, PartitionErrors(partitions=errors)

    def _commit_error(self, group: Group | None, request: OffsetCommitRequest) -> ErrorCode:
        if not is_storable(request.group_id):
            return ErrorCode.INVALID_GROUP_ID
        if self._state.is_write_queue_full:
            return ErrorCode.COORDINATOR_NOT_AVAILABLE
        if self._state.is_share_group(request.group_id):
            return ErrorCode.GROUP_ID_NOT_FOUND
        streams_group = self._state.streams_groups.groups.get(request.group_id)
        if streams_group is not None and (group is None or group.state is not _DEAD):
            return _commit_error_in_streams_group(streams_group, request)
        consumer_group = self._state.consumer_groups.groups.get(request.group_id)
        if consumer_group is not None and (group is None or group.state is not _DEAD):
            return self._commit_error_in_consumer_group(consumer_group, request)
        if group is None:
            if request.generation >= 0:
                is_not_found = request.supports_new_error_codes
                return ErrorCode.GROUP_ID_NOT_FOUND if is_not_found else ErrorCode.ILLEGAL_GENERATION
            # A commit without group membership: an admin client, or a consumer with manual assignment.
            is_full = len(self._state.groups) >= self._state.config.groups_max
            return ErrorCode.COORDINATOR_NOT_AVAILABLE if is_full else _NONE
        if group.state is _DEAD:
            return ErrorCode.COORDINATOR_NOT_AVAILABLE
        return _commit_error_in_classic_group(group, request)

    def _commit_error_in_consumer_group(
        self, group: ConsumerGroup, request: OffsetCommitRequest
    ) -> ErrorCode:
        member = group.members.get(request.member_id)
        is_transactional = isinstance(request, TransactionalCommitRequest)
        is_classic_member = member is not None and member.classic is not None
        if request.generation < 0 and not is_classic_member:
            # An admin client may commit while the group is empty, and TxnOffsetCommit need not name the member.
            is_unnamed = is_transactional and not request.member_id
            if is_unnamed or not group.members:
                return ErrorCode.NONE
        if not (is_classic_member or is_transactional or request.supports_new_error_codes):
            # Before OffsetCommit version 9, clients do not know the error codes of consumer groups.
            return ErrorCode.UNSUPPORTED_VERSION
        partitions = [entry.partition for entry in request.offsets]
        error = check_member(group, request.member_id, request.generation, partitions, self._topics)
        if error is ErrorCode.STALE_MEMBER_EPOCH and (
            is_classic_member or _predates_stale_member_epoch(request)
        ):
            return ErrorCode.ILLEGAL_GENERATION  # these clients do not know STALE_MEMBER_EPOCH
        return error

    def _is_metadata_allowed(self, metadata: str) -> bool:
        return len(metadata) <= self._state.config.offset_metadata_bytes_max and is_storable(metadata)

    def change_done(self, change: OffsetsChange, error: ErrorCode) -> None:
        """Respond to an offset commit or deletion whose write was committed or failed with `error`."""
        response = PartitionErrors(error=error) if error else change.response
        self._state.reply(change.token, response)

    # --- OffsetFetch ---------------------------------------------------------------------------------------------

    def fetch_as_member(
        self, group_id: str, partitions: Collection[TopicPartition] | None, member_id: str, member_epoch: int
    ) -> FetchedOffsets:
        """Fetch offsets for a member. In a consumer group, validate its epoch first."""
        group = self._state.consumer_groups.groups.get(group_id)
        if group is not None:
            error = check_member(group, member_id, member_epoch, partitions or (), self._topics)
            if error is not ErrorCode.NONE:
                return FetchedOffsets(error=error)
        return self.fetch(group_id, partitions)

    def fetch(self, group_id: str, partitions: Collection[TopicPartition] | None) -> FetchedOffsets:
        """Return the committed offsets of `partitions`, or all if None. An unknown group has no offsets,
        which is not an error.
        """
        if not self._stale.is_caught_up and self._stale.has_unverified_topic_id(group_id, partitions):
            return FetchedOffsets(error=ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
        unstable = self._state.staged_partitions(group_id)
        return FetchedOffsets(offsets=self._stale.current(group_id, partitions), unstable=unstable)

    # --- OffsetDelete --------------------------------------------------------------------------------------------

    def delete_offsets(self, token: int, group_id: str, partitions: Collection[TopicPartition]) -> None:
        """Process an OffsetDelete (KIP-496). Offsets of subscribed topics are not deleted."""
        group = self._state.groups.get(group_id)
        if group is None or group.state is GroupState.DEAD:
            self._state.reply(token, PartitionErrors(error=ErrorCode.GROUP_ID_NOT_FOUND))
            return
        if group.state in _LIVE and not group.uses_consumer_protocol:
            self._state.reply(token, PartitionErrors(error=ErrorCode.NON_EMPTY_GROUP))
            return
        if self._state.is_write_queue_full:
            self._state.reply(token, PartitionErrors(error=ErrorCode.COORDINATOR_NOT_AVAILABLE))
            return
        present = self._known_offsets(group_id)
        errors: dict[TopicPartition, ErrorCode] = {}
        records: list[Record] = []
        for partition in partitions:
            if group.is_subscribed_to(partition.topic):
                errors[partition] = ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC
                continue
            errors[partition] = ErrorCode.NONE
            if partition in present:
                records += self._tombstones(group_id, [partition])
        response = PartitionErrors(partitions=errors)
        if not records:
            self._state.reply(token, response)
            return
        deleted = tuple(partition for partition, error in errors.items() if not error)
        self._state.write(
            OffsetsChange(token=token, group_id=group_id, partitions=deleted, response=response), records
        )

    def _known_offsets(self, group_id: str) -> frozenset[TopicPartition]:
        """Return the partitions with a committed, in-flight or transactional offset. A deletion must cover them all."""
        state = self._state
        return state.staged_partitions(group_id).union(
            state.table.offsets(group_id), state.offsets_in_flight(group_id)
        )

    def _tombstones(self, group_id: str, partitions: Collection[TopicPartition]) -> list[Record]:
        """Return tombstones for the offsets of these partitions, including those in open transactions."""
        staged = sorted(key for key in self._state.staged_keys(group_id) if key.partition in partitions)
        return [
            *((offset_key(group_id, partition), None) for partition in sorted(partitions)),
            *((staged_key(key), None) for key in staged),
        ]

    # --- DeleteGroups --------------------------------------------------------------------------------------------

    def delete_group(self, token: int, group_id: str) -> None:
        """Process DeleteGroups for one group, which must be empty."""
        group = self._state.groups.get(group_id)
        if group is None or group.state is GroupState.DEAD:
            self._state.reply(token, ErrorCode.GROUP_ID_NOT_FOUND)
        elif group.state is not GroupState.EMPTY:
            self._state.reply(token, ErrorCode.NON_EMPTY_GROUP)
        elif self._state.is_write_queue_full:
            self._state.reply(token, ErrorCode.COORDINATOR_NOT_AVAILABLE)
        else:
            self._write_tombstones(group, token)

    def _write_tombstones(self, group: Group, token: int | None) -> None:
        """Write the group's tombstones; it is Dead until they are committed, so that no member can join."""
        for member_id in tuple(group.pending_members):
            self._state.timers.cancel(TimerKey(TimerKind.SESSION, group.group_id, member_id))
            group.remove(member_id)
        group.transition(GroupState.DEAD, self._state.now_ms())
        partitions = tuple(self._known_offsets(group.group_id))
        records = self._tombstones(group.group_id, partitions)
        records.append((group_key(group.group_id), None))
        self._state.write(GroupDeletion(token=token, group_id=group.group_id, partitions=partitions), records)

    def deletion_done(self, deletion: GroupDeletion, error: ErrorCode) -> None:
        """Respond to a group deletion whose write was committed or failed with `error`. On failure the group
        is Empty again.
        """
        group = self._state.groups.get(deletion.group_id)
        if group is not None and group.state is GroupState.DEAD:
            if error is ErrorCode.NONE:
                del self._state.groups[deletion.group_id]
            else:
                since_ms = group.state_timestamp_ms
                group.transition(GroupState.EMPTY, since_ms)
        self._state.reply(deletion.token, error)

    # --- retention -----------------------------------------------------------------------------------------------

    def _drop_offsets(self, group_id: str, partitions: Collection[TopicPartition]) -> None:
        if partitions:
            cleanup = OffsetCleanup(group_id=group_id, partitions=tuple(partitions))
            self._state.write(cleanup, self._tombstones(group_id, partitions))

    def expire(self, now_ms: int | None = None) -> None:
        """Delete expired offsets, and empty groups without offsets."""
        now_ms = self._state.expiry_ms() if now_ms is None else now_ms
        retention_ms = self._state.config.offset_retention_ms
        for group in tuple(self._state.groups.values()):
            if group.state is GroupState.DEAD or self._state.is_write_queue_full:
                continue
            if group.group_id in self._state.consumer_groups.groups:
                continue
            streams_group = self._state.streams_groups.groups.get(group.group_id)
            if streams_group is not None and streams_group.members:
                continue
            if retention_ms is None and group.group_id in self._state.table.groups:
                continue
            emptied_ms = NEVER if streams_group is None else streams_group.emptied_ms
            expired = [] if retention_ms is None else self._expired(group, emptied_ms, retention_ms, now_ms)
            is_empty = group.state is GroupState.EMPTY and not group.pending_members
            if is_empty and expired and retention_ms is not None:
                self._state.monitor.offsets_expired(group.group_id, len(expired), retention_ms)
            if is_empty and len(expired) == len(self._known_offsets(group.group_id)):
                self._write_tombstones(group, None)
            else:
                self._drop_offsets(group.group_id, expired)

    def _expired(self, group: Group, emptied_ms: int, retention_ms: int, now_ms: int) -> list[TopicPartition]:
        """Return the partitions whose offsets have expired. `emptied_ms` is when a streams group's last member left."""
        is_simple = group.protocol_type is None
        is_empty = group.state is GroupState.EMPTY
        has_resolved_topics = group.state is GroupState.STABLE and group.subscribed_topics is not None
        if not (is_simple or is_empty or has_resolved_topics):
            return []
        in_flight = self._state.offsets_in_flight(group.group_id) | self._state.staged_partitions(
            group.group_id
        )
        expired = []
        for partition, offset in self._state.table.offsets(group.group_id).items():
            if partition in in_flight or (has_resolved_topics and group.is_subscribed_to(partition.topic)):
                continue
            since_ms = max(offset.commit_timestamp_ms, emptied_ms)
            if is_empty and not is_simple and group.state_timestamp_ms >= 0:
                # Retention counts from when the last member left, however old the commit is.
                since_ms = group.state_timestamp_ms
            due_ms = since_ms + retention_ms
            if offset.expire_timestamp_ms >= 0:
                due_ms = offset.expire_timestamp_ms
            if now_ms >= due_ms:
                expired.append(partition)
        return expired


def _commit_error_in_streams_group(group: StreamsGroup, request: OffsetCommitRequest) -> ErrorCode:
    is_transactional = isinstance(request, TransactionalCommitRequest)
    if request.generation < 0 and (not group.members or (is_transactional and not request.member_id)):
        return ErrorCode.NONE
    if request.member_id not in group.members:
        return ErrorCode.UNKNOWN_MEMBER_ID
    partitions = [entry.partition for entry in request.offsets]
    is_present = request.generation == group.current_assignment(request.member_id).epoch
    if is_present or group.may_commit(request.member_id, request.generation, partitions):
        return ErrorCode.NONE
    return (
        ErrorCode.ILLEGAL_GENERATION
        if _predates_stale_member_epoch(request)
        else ErrorCode.STALE_MEMBER_EPOCH
    )


def _predates_stale_member_epoch(request: OffsetCommitRequest) -> bool:
    """Return whether this is a TxnOffsetCommit before version 6, which introduced STALE_MEMBER_EPOCH."""
    return isinstance(request, TransactionalCommitRequest) and not request.supports_new_error_codes


def _commit_error_in_classic_group(group: Group, request: OffsetCommitRequest) -> ErrorCode:
    if request.generation < 0 and group.state is _EMPTY:
        return _NONE
    if request.generation >= 0 or request.member_id or request.group_instance_id is not None:
        error = validate_member(group, request.member_id, request.group_instance_id)
        if error is not _NONE:
            return error
        if request.generation != group.generation:
            return ErrorCode.ILLEGAL_GENERATION
    elif group.state is not _EMPTY and not isinstance(request, TransactionalCommitRequest):
        return ErrorCode.UNKNOWN_MEMBER_ID  # earlier versions of TxnOffsetCommit do not name the member
    if isinstance(request, TransactionalCommitRequest):
        return _NONE
    if group.state is _COMPLETING_REBALANCE:
        # The generation is current, so the member knows of the rebalance and must complete it first.
        return ErrorCode.REBALANCE_IN_PROGRESS
    return _NONE
