"""The public interface of a broker's group coordinator.

It routes each request to the shard of the group's partition. Errors are returned in the responses, not
raised. `__consumer_offsets` is created when the first group needs it. Use it only from the event loop's
thread.
"""

import asyncio
import logging
from collections.abc import Awaitable, Callable, Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from typing import NamedTuple
from uuid import UUID, uuid4

from engine.base.clock import Clock
from engine.base.errors import OperatingError
from engine.base.tasks import TaskSet
from engine.coordinator.errors import CoordinatorError
from engine.coordinator.expiry import ConfirmedExpiry
from engine.coordinator.groups.config import GroupConfig
from engine.coordinator.groups.consumer.messages import (
    ConsumerGroupDescription,
    ConsumerHeartbeat,
    ConsumerHeartbeatResponse,
    ResolvedRegexes,
)
from engine.coordinator.groups.messages import (
    NO_GENERATION,
    FetchedOffsets,
    GroupDescription,
    GroupListing,
    GroupView,
    HeartbeatRequest,
    JoinRequest,
    JoinResponse,
    LeaveRequest,
    LeaveResponse,
    LeftMember,
    OffsetCommitRequest,
    PartitionErrors,
    SyncRequest,
    SyncResponse,
    TransactionalCommitRequest,
)
from engine.coordinator.groups.modern.member import JOINING_EPOCH
from engine.coordinator.groups.modern.topics import Topics
from engine.coordinator.groups.shard import GroupShard, needs_history
from engine.coordinator.groups.share.messages import (
    ShareGroupDescription,
    ShareHeartbeat,
    ShareOffsets,
    ShareStateResponse,
)
from engine.coordinator.groups.share.records import StateKey
from engine.coordinator.groups.share.state import ShareState
from engine.coordinator.groups.streams.messages import (
    StreamsGroupDescription,
    StreamsHeartbeat,
    StreamsHeartbeatResponse,
)
from engine.coordinator.groups.streams.topology import InternalTopicSpec
from engine.coordinator.listing import shard_by_shard
from engine.coordinator.ports import InternalTopic
from engine.coordinator.runtime import CoordinatorRuntime
from engine.coordinator.topic_patterns import match_topics
from engine.model.ids import TopicPartition
from engine.model.topic_name import CONSUMER_OFFSETS
from engine.wire.error_codes import ErrorCode

_log = logging.getLogger(__name__)


LIST_TOPICS_BACKOFF_SECONDS = 5.0
"""The delay between attempts to list the cluster's topics."""
CreateTopics = Callable[[Sequence[InternalTopicSpec]], Awaitable[str]]
"""Creates topics, and returns an error message, or "" on success."""
_NONE = ErrorCode.NONE
"""Cached, because an enum lookup is slow."""


@dataclass(frozen=True, slots=True, kw_only=True)
class GroupListings:
    """The groups that this broker coordinates. `error` is set if some partitions are still loading."""

    error: ErrorCode
    groups: tuple[GroupListing, ...]


class OffsetsInTransaction(NamedTuple):
    """A summary of a producer's offsets in an open transaction."""

    producer_epoch: int
    last_timestamp_ms: int


class GroupCoordinator:
    """The coordinator of groups and their offsets. Call `start` before use, and `close` before closing the
    underlying log.
    """

    def __init__(
        self,
        *,
        topic: InternalTopic,
        config: GroupConfig,
        clock: Clock,
        new_uuid: Callable[[], UUID] = uuid4,
        known_topics: Callable[[], Awaitable[Collection[str]]] | None = None,
        topics: Topics | None = None,
        configs_of: Callable[[str], Mapping[str, str]] = lambda _group_id: {},
        create_topics: CreateTopics | None = None,
        confirm_metadata: Callable[[], Awaitable[bool]] | None = None,
    ) -> None:
        """Create the coordinator.

        `known_topics` lists all topic names, and may raise `OperatingError`; offsets of other topics are
        deleted after loading. `topics` is the metadata for server-side assignment. `configs_of` returns a
        group's config overrides. `create_topics` creates the internal topics of streams groups.
        `confirm_metadata` returns whether the config and the topics are current, before anything expires.
        """
        self._topics = topics
        self._create_topics = create_topics
        self._tasks = TaskSet()
        self._known_topics = known_topics
        self._unchecked_shards: list[GroupShard] = []
        """Loaded shards that have not yet been checked for offsets of deleted topics."""
        self._config = config
        self.runtime = CoordinatorRuntime(
            name="group coordinator",
            topic=topic,
            new_shard=lambda: self._expiry.guard(
                GroupShard(
                    self._config,
                    clock,
                    new_uuid,
                    topics,
                    self._start_regex_resolution,
                    configs_of,
                    self._start_topic_creation,
                )
            ),
            clock=clock,
            append_bytes_max=config.append_bytes_max,
            after_load=None if known_topics is None else self._schedule_topic_check,
            needs_history=needs_history,
        )
        self._expiry: ConfirmedExpiry[GroupShard] = ConfirmedExpiry(confirm_metadata, self.runtime.step_all)
        self.start = self.runtime.start
        self.loaded = self.runtime.loaded
        self.locate = self.runtime.locate
        self._find = self.runtime.find
        self._find_or_create = self.runtime.find_or_create

    async def close(self) -> None:
        """Fail pending requests with NOT_COORDINATOR, and complete pending writes."""
        await self._tasks.stop()
        await self.runtime.close()
        await self._expiry.stop()

    def configure(self, config: GroupConfig) -> None:
        """Apply a new configuration."""
        self._config = config
        for runtime in self.runtime.partitions.values():
            runtime.shard.configure(config)

    async def find(self, group_id: str) -> ErrorCode:
        """Return NONE if this broker coordinates the group, else the FindCoordinator error code."""
        try:
            await self._find_or_create(group_id)
        except CoordinatorError as error:
            # A loading coordinator is still the right one; later requests get COORDINATOR_LOAD_IN_PROGRESS.
            if error.code is not ErrorCode.COORDINATOR_LOAD_IN_PROGRESS:
                return ErrorCode.COORDINATOR_NOT_AVAILABLE
        return ErrorCode.NONE

    async def _request[ResponseT](
        self,
        group_id: str,
        kind: type[ResponseT],
        step: Callable[[GroupShard, int], None],
        error_response: Callable[[ErrorCode], ResponseT],
        *,
        creates: bool = False,
        missing: ErrorCode = ErrorCode.GROUP_ID_NOT_FOUND,
        on_queued: Callable[[], None] | None = None,
    ) -> ResponseT:
        """Run `step` on the group's shard, and return its response, or the `error_response` for a failure.

        If the offsets topic does not exist, `creates` creates it; otherwise the error is `missing`.
        """
        try:
            runtime = await self._find_or_create(group_id) if creates else self._find(group_id)
            if runtime is None:
                return error_response(missing)
            return await runtime.request(kind, _run_step, on_queued, partial(step, runtime.shard))
        except CoordinatorError as error:
            return error_response(error.code)

    async def _request_code(
        self, group_id: str, step: Callable[[GroupShard, int], None], *, creates: bool = False
    ) -> ErrorCode:
        """Run a request whose response is only an error code."""
        return await self._request(group_id, ErrorCode, step, lambda code: code, creates=creates)

    # --- members -------------------------------------------------------------------------------------------------

    async def join(self, request: JoinRequest, on_queued: Callable[[], None] | None = None) -> JoinResponse:
        """Process a JoinGroup, and respond when the generation starts. `on_queued` is called once the shard
        has the request.
        """
        if not request.group_id:
            return JoinResponse(error=ErrorCode.INVALID_GROUP_ID, member_id=request.member_id)
        return await self._request(
            request.group_id,
            JoinResponse,
            lambda shard, token: shard.join(token, request),
            lambda code: JoinResponse(error=code, member_id=request.member_id),
            creates=True,
            on_queued=on_queued,
        )

    async def sync(self, request: SyncRequest, on_queued: Callable[[], None] | None = None) -> SyncResponse:
        """Process a SyncGroup, and respond once the leader's assignment is stored. `on_queued` is called once
        the shard has the request.
        """
        return await self._request(
            request.group_id,
            SyncResponse,
            lambda shard, token: shard.sync(token, request),
            lambda code: SyncResponse(error=code),
            missing=_unknown_member(request.group_id),
            on_queued=on_queued,
        )

    async def heartbeat(self, request: HeartbeatRequest) -> ErrorCode:
        """Process a Heartbeat. While the groups are loading it returns NONE, so that no member rejoins."""
        try:
            runtime = self._find(request.group_id)
            if runtime is None:
                return _unknown_member(request.group_id)
            if runtime.shard.renew_session(request):
                return _NONE
            return await runtime.request(ErrorCode, runtime.shard.heartbeat, request)
        except CoordinatorError as error:
            return ErrorCode.NONE if error.code is ErrorCode.COORDINATOR_LOAD_IN_PROGRESS else error.code

    async def leave(self, request: LeaveRequest) -> LeaveResponse:
        """Process a LeaveGroup."""
        try:
            runtime = self._find(request.group_id)
            if runtime is None:
                return _all_members_unknown(request)
            return await runtime.request(LeaveResponse, runtime.shard.leave, request)
        except CoordinatorError as error:
            return LeaveResponse(error=error.code)

    # --- consumer groups -----------------------------------------------------------------------------------------

    async def consumer_heartbeat(self, request: ConsumerHeartbeat) -> ConsumerHeartbeatResponse:
        """Process a ConsumerGroupHeartbeat, and respond once its changes are stored."""
        try:
            runtime = self._find(request.group_id)
            if runtime is None:
                if not _is_joining(request):
                    return ConsumerHeartbeatResponse(error=ErrorCode.GROUP_ID_NOT_FOUND)
                runtime = await self._find_or_create(request.group_id)
            consumer = runtime.shard.consumer
            return consumer.renew_session(request) or await runtime.request(
                ConsumerHeartbeatResponse, consumer.heartbeat, request
            )
        except CoordinatorError as error:
            return ConsumerHeartbeatResponse(error=error.code)

    def describe_consumer_group(self, group_id: str) -> ConsumerGroupDescription:
        """Describe a consumer group. Groups of other types get GROUP_ID_NOT_FOUND."""
        try:
            runtime = self._find(group_id)
        except CoordinatorError as error:
            return ConsumerGroupDescription(group_id=group_id, error=error.code)
        if runtime is None:
            return ConsumerGroupDescription(
                group_id=group_id, error=ErrorCode.GROUP_ID_NOT_FOUND, message=f"Group {group_id} not found."
            )
        return runtime.shard.consumer.describe(group_id)

    # --- share groups --------------------------------------------------------------------------------------------

    async def share_heartbeat(self, request: ShareHeartbeat) -> ConsumerHeartbeatResponse:
        """Process a ShareGroupHeartbeat, and respond once its changes are stored."""
        return await self._request(
            request.group_id,
            ConsumerHeartbeatResponse,
            lambda shard, token: shard.share.heartbeat(token, request),
            lambda code: ConsumerHeartbeatResponse(error=code),
            creates=_is_joining(request),
        )

    def describe_share_group(self, group_id: str) -> ShareGroupDescription:
        """Describe a share group. Groups of other types get GROUP_ID_NOT_FOUND."""
        try:
            runtime = self._find(group_id)
        except CoordinatorError as error:
            return ShareGroupDescription(group_id=group_id, error=error.code)
        if runtime is None:
            return ShareGroupDescription(
                group_id=group_id,
                error=ErrorCode.GROUP_ID_NOT_FOUND,
                message=f"Share group {group_id} not found.",
            )
        return runtime.shard.share.describe(group_id)

    async def open_share_state(self, key: StateKey, leader_epoch: int) -> ShareStateResponse:
        """Return a share-partition's state to a partition leader that starts delivering its records."""
        return await self._request(
            key.group_id,
            ShareStateResponse,
            lambda shard, token: shard.share.open(token, key, leader_epoch),
            lambda code: ShareStateResponse(error=code),
        )

    async def store_share_state(self, key: StateKey, state: ShareState, number: int) -> ErrorCode:
        """Store the share-partition state that a partition leader reports."""
        return await self._request_code(
            key.group_id, lambda shard, token: shard.share.store(token, key, state, number)
        )

    async def set_share_offsets(self, group_id: str, starts: Mapping[tuple[UUID, int], int]) -> ErrorCode:
        """Set the group's start offsets, by topic id and partition (AlterShareGroupOffsets)."""
        return await self._request_code(
            group_id, lambda shard, token: shard.share.set_offsets(token, group_id, starts), creates=True
        )

    async def delete_share_offsets(self, group_id: str, topic_ids: Collection[UUID]) -> ErrorCode:
        """Delete the group's state for these topics (DeleteShareGroupOffsets)."""
        return await self._request_code(
            group_id, lambda shard, token: shard.share.delete_offsets(token, group_id, topic_ids)
        )

    def share_offsets(self, group_id: str) -> ShareOffsets:
        """Return the group's share-partition states (DescribeShareGroupOffsets)."""
        try:
            runtime = self._find(group_id)
        except CoordinatorError as error:
            return ShareOffsets(error=error.code, states={})
        if runtime is None:
            return ShareOffsets(error=ErrorCode.GROUP_ID_NOT_FOUND, states={})
        return runtime.shard.share.offsets(group_id)

    # --- streams groups ------------------------------------------------------------------------------------------

    async def streams_heartbeat(self, request: StreamsHeartbeat) -> StreamsHeartbeatResponse:
        """Process a StreamsGroupHeartbeat, and respond once its changes are stored."""
        return await self._request(
            request.group_id,
            StreamsHeartbeatResponse,
            lambda shard, token: shard.streams.heartbeat(token, request),
            lambda code: StreamsHeartbeatResponse(error=code),
            creates=_is_joining(request),
            missing=ErrorCode.UNKNOWN_MEMBER_ID,
        )

    def describe_streams_group(self, group_id: str) -> StreamsGroupDescription:
        """Describe a streams group. Groups of other types get GROUP_ID_NOT_FOUND."""
        try:
            runtime = self._find(group_id)
        except CoordinatorError as error:
            return StreamsGroupDescription(group_id=group_id, error=error.code)
        if runtime is None:
            message = f"Group {group_id} not found."
            return StreamsGroupDescription(
                group_id=group_id, error=ErrorCode.GROUP_ID_NOT_FOUND, message=message
            )
        return runtime.shard.streams.describe(group_id)

    def _start_topic_creation(self, group_id: str, topics: tuple[InternalTopicSpec, ...]) -> None:
        if self._create_topics is not None:
            self._tasks.spawn(self._report_topic_creation(group_id, self._create_topics(topics)))

    async def _report_topic_creation(self, group_id: str, creation: Awaitable[str]) -> None:
        failure = await creation
        with suppress(CoordinatorError):
            runtime = self._find(group_id)
            if runtime is not None:
                runtime.step(runtime.shard.streams.topic_creation_failed, group_id, failure)

    def _start_regex_resolution(self, group_id: str, regexes: frozenset[str]) -> None:
        self._tasks.spawn(self._resolve_regexes(group_id, regexes))

    async def _resolve_regexes(self, group_id: str, regexes: frozenset[str]) -> None:
        """Resolve a group's regex subscriptions in a thread, and pass the result to its shard."""
        names = tuple(self._topics.names()) if self._topics is not None else ()
        matches = await asyncio.to_thread(match_topics, regexes, names)
        with suppress(CoordinatorError):
            runtime = self._find(group_id)
            if runtime is not None:
                resolved = ResolvedRegexes(group_id=group_id, matches=matches)
                runtime.step(runtime.shard.consumer.regexes_resolved, resolved)

    # --- offsets -------------------------------------------------------------------------------------------------

    async def commit_offsets(
        self, request: OffsetCommitRequest, on_queued: Callable[[], None] | None = None
    ) -> PartitionErrors:
        """Process an OffsetCommit, and respond once the offsets are stored. The caller has checked that the
        partitions exist.

        `on_queued` is called once the commit is queued: any later commit is stored after it.
        """
        try:
            runtime = self._find(request.group_id) or await self._find_or_create(request.group_id)
            return await runtime.request(PartitionErrors, _run_step, on_queued, runtime.shard.commit, request)
        except CoordinatorError as error:
            return PartitionErrors(error=error.code)

    async def commit_in_transaction(
        self,
        request: TransactionalCommitRequest,
        verify: Callable[[TopicPartition], Awaitable[ErrorCode]],
        on_queued: Callable[[], None] | None = None,
    ) -> PartitionErrors:
        """Process a TxnOffsetCommit, and respond once the offsets are stored as part of the transaction.

        `verify` checks with the transaction coordinator that this partition of `__consumer_offsets` is in the
        transaction.
        """
        try:
            runtime = await self._find_or_create(request.group_id)
            offsets_partition = TopicPartition(CONSUMER_OFFSETS, await self.locate(request.group_id))
            guard = runtime.shard.guard(request.producer_id, request.producer_epoch)
            try:
                error = await verify(offsets_partition)
                if error is not ErrorCode.NONE:
                    return PartitionErrors(error=error)
                step = runtime.shard.commit_in_transaction
                return await runtime.request(PartitionErrors, _run_step, on_queued, step, request, guard)
            finally:
                runtime.shard.release(request.producer_id, guard)
        except CoordinatorError as error:
            return PartitionErrors(error=error.code)

    async def end_transaction(
        self, partition: int, producer_id: int, *, epoch_end: int, is_commit: bool
    ) -> ErrorCode:
        """Apply a transaction marker to a partition of `__consumer_offsets`, and return once the result is
        stored.

        This commits or discards the producer's transactional offsets of all epochs before `epoch_end`.
        """
        runtime = self.runtime.partitions.get(partition)
        if runtime is None:
            return ErrorCode.NOT_COORDINATOR
        try:
            return await runtime.request(
                ErrorCode,
                runtime.shard.end_transaction,
                producer_id,
                epoch_end=epoch_end,
                is_commit=is_commit,
            )
        except CoordinatorError as error:
            return error.code

    def open_transactions(self, partition: int) -> dict[int, OffsetsInTransaction]:
        """Return the open transactions with offsets on this partition of `__consumer_offsets`, by producer id."""
        runtime = self.runtime.partitions.get(partition)
        if runtime is None:
            return {}
        return {
            producer_id: OffsetsInTransaction(
                producer_epoch=max(entry.producer_epoch for entry in staged),
                last_timestamp_ms=max(entry.offset.commit_timestamp_ms for entry in staged),
            )
            for producer_id, staged in runtime.shard.table.staged.producers()
        }

    def fetch_offsets(
        self,
        group_id: str,
        partitions: Collection[TopicPartition] | None = None,
        *,
        member_id: str | None = None,
        member_epoch: int = NO_GENERATION,
    ) -> FetchedOffsets:
        """Return the committed offsets of `partitions`, or all if None (OffsetFetch). An unknown group has
        none.

        If the request names a member of a consumer group, its epoch is validated.
        """
        try:
            runtime = self._find(group_id)
        except CoordinatorError as error:
            return FetchedOffsets(error=error.code)
        if runtime is None:
            return FetchedOffsets()
        if member_id is not None or member_epoch >= 0:
            return runtime.shard.fetch_as_member(group_id, partitions, member_id or "", member_epoch)
        return runtime.shard.fetch(group_id, partitions)

    async def delete_offsets(self, group_id: str, partitions: Collection[TopicPartition]) -> PartitionErrors:
        """Process an OffsetDelete, and respond once the tombstones are stored."""
        return await self._request(
            group_id,
            PartitionErrors,
            lambda shard, token: shard.delete_offsets(token, group_id, partitions),
            lambda code: PartitionErrors(error=code),
        )

    # --- groups --------------------------------------------------------------------------------------------------

    def describe(self, group_id: str) -> GroupDescription:
        """Describe a classic group. An unknown group is Dead with GROUP_ID_NOT_FOUND."""
        try:
            runtime = self._find(group_id)
        except CoordinatorError as error:
            return GroupDescription(group_id=group_id, error=error.code)
        if runtime is None:
            return GroupDescription(group_id=group_id, error=ErrorCode.GROUP_ID_NOT_FOUND)
        return runtime.shard.describe(group_id)

    def list(self) -> GroupListings:
        """List the groups that this broker coordinates."""
        error = ErrorCode.COORDINATOR_LOAD_IN_PROGRESS if self.runtime.is_loading else ErrorCode.NONE
        groups = tuple(group for shard in self.runtime.serving() for group in shard.list())
        return GroupListings(error=error, groups=groups)

    async def delete_groups(self, group_ids: Sequence[str]) -> tuple[ErrorCode, ...]:
        """Delete groups, and return one error code per group, in order, once the tombstones are stored."""
        return tuple(await asyncio.gather(*(self._delete_group(group_id) for group_id in group_ids)))

    async def _delete_group(self, group_id: str) -> ErrorCode:
        return await self._request_code(group_id, lambda shard, token: shard.delete_group(token, group_id))

    # --- topics, metrics -----------------------------------------------------------------------------------------

    def _schedule_topic_check(self, shard: GroupShard) -> None:
        self._unchecked_shards.append(shard)
        if len(self._unchecked_shards) == 1:
            self._tasks.spawn(self._check_for_deleted_topics())

    async def _check_for_deleted_topics(self) -> None:
        """Delete the offsets of topics that were deleted while other brokers coordinated the groups.

        The topic list is requested first, so that a topic that this broker has not learned of yet is not
        mistaken for a deleted one.
        """
        while self._unchecked_shards and self._known_topics is not None:
            shard_count = len(self._unchecked_shards)
            try:
                names = tuple(await self._known_topics())
            except OperatingError as error:
                _log.info("cannot remove the offsets of deleted topics yet: %s", error)
                await asyncio.sleep(LIST_TOPICS_BACKOFF_SECONDS)
                continue
            shards, self._unchecked_shards = (
                self._unchecked_shards[:shard_count],
                self._unchecked_shards[shard_count:],
            )
            for runtime in tuple(self.runtime.partitions.values()):
                if runtime.shard in shards:
                    runtime.step(runtime.shard.remove_stale_offsets, names)

    def topics_deleted(self, names: Collection[str], topic_ids: Collection[UUID] | None = None) -> None:
        """Delete the offsets of topics whose deletion the controller has committed.

        Partitions that are still loading check against `known_topics` when they finish.
        """
        self.runtime.step_all(lambda shard: shard.topics_deleted(names, topic_ids))

    def group_views(self) -> Iterator[GroupView]:
        """Iterate over snapshots of all groups, for metrics. Their `offsets` may change at the caller's next await."""
        return shard_by_shard(self.runtime.serving(), GroupShard.views)

    @property
    def rebalances(self) -> int:
        """The number of rebalances since the start, for metrics."""
        return sum(runtime.shard.rebalances for runtime in self.runtime.partitions.values())


def _run_step(
    token: int, on_queued: Callable[[], None] | None, step: Callable[..., None], *request: object
) -> None:
    """Run a request's step, and then `on_queued`."""
    step(token, *request)
    if on_queued is not None:
        on_queued()


def _is_joining(request: ConsumerHeartbeat | ShareHeartbeat | StreamsHeartbeat) -> bool:
    return request.member_epoch == JOINING_EPOCH and bool(request.group_id)


def _unknown_member(group_id: str) -> ErrorCode:
    return ErrorCode.UNKNOWN_MEMBER_ID if group_id else ErrorCode.INVALID_GROUP_ID


def _all_members_unknown(request: LeaveRequest) -> LeaveResponse:
    if not request.group_id:
        return LeaveResponse(error=ErrorCode.INVALID_GROUP_ID)
    unknown = ErrorCode.UNKNOWN_MEMBER_ID
    return LeaveResponse(
        members=tuple(
            LeftMember(member_id=member.member_id, group_instance_id=member.group_instance_id, error=unknown)
            for member in request.members
        )
    )
