"""Serves ShareFetch and ShareAcknowledge for the partitions that this broker leads.

Each share-partition has a `Delivery` state machine. This module connects it to the log, the group
coordinator's store, share sessions and lock timers. Use it only from the event loop's thread.
"""

import asyncio
import logging
from collections.abc import Callable, Container, Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from engine.base.clock import Clock, expiry_ms
from engine.base.conditions import Kind
from engine.base.tasks import settle
from engine.client.errors import ClientError
from engine.coordinator.errors import CoordinatorError
from engine.coordinator.groups.share.records import StateKey
from engine.coordinator.groups.share.state import NO_OFFSET, ShareState
from engine.coordinator.share.dead_letters import DeadLetters
from engine.coordinator.share.delivery import (
    Acknowledgement,
    AcknowledgementBatch,
    AcquiredRange,
    Delivery,
    DeliveryLimits,
    LogBatchRange,
)
from engine.coordinator.share.messages import (
    ShareFetch,
    SharePartitionResponse,
    ShareRequest,
    ShareResponse,
    TopicIdPartition,
)
from engine.coordinator.share.sessions import CLOSING_EPOCH, OPENING_EPOCH, ShareSession, ShareSessions
from engine.coordinator.share.store import ShareStateStore
from engine.model.group_config import BY_DURATION, duration_ms, group_number, group_value
from engine.partition.delayed_fetch import DelayedFetch, FetchPurgatory
from engine.partition.errors import PartitionError
from engine.partition.manager import PartitionManager, archived_upto
from engine.partition.partition import READ_COMMITTED, Partition
from engine.partition.record_reads import load_records
from engine.partition.timestamps import EARLIEST, LATEST
from engine.storage.errors import StorageSuspended
from engine.wire.aborted import AbortedTransactions
from engine.wire.batch_header import parse_header
from engine.wire.error_codes import ErrorCode

_log = logging.getLogger(__name__)

STORE_SECONDS_MAX = 10.0
"""The time for which storing acknowledgements is retried before the members get an error."""
RETRY_SECONDS = 0.1
LOAD_BACKOFF_SECONDS_MAX = 2.0
"""The maximum backoff between attempts to load a share-partition's state. A group that no member has joined
may never exist.
"""
WAIT_MS_MAX = 300_000
RESPONSE_BYTES_MAX = 4 << 20
"""The maximum size of the records in one response, unless the first batch is larger. They are copied into memory."""
LOCK_SECONDS_MIN = 0.001
NOT_DURABLE_BACKOFF_SECONDS = 0.005
"""The delay before rereading records that other replicas have committed, but this one has not written yet."""
LOGGED_RANGES_MAX = 100
"""The maximum number of offset ranges in one log message."""
PARTITIONS_PER_ITERATION = 100
"""The number of partitions read before yielding to the event loop."""

_FENCED = {
    ErrorCode.FENCED_LEADER_EPOCH: ErrorCode.NOT_LEADER_OR_FOLLOWER,
    ErrorCode.FENCED_STATE_EPOCH: ErrorCode.INVALID_RECORD_STATE,
    ErrorCode.GROUP_ID_NOT_FOUND: ErrorCode.INVALID_RECORD_STATE,
}
"""The store's errors that discard a share-partition's state, mapped to the errors for pending acknowledgements."""

RECORDS_SKIPPED = Kind(
    name="share_records_skipped",
    area="groups",
    summary="records of {subject} were deleted before a share group received them",
    fix="raise the topic's retention, or add consumers",
    logger=_log,
    resource="topic",
    expires_s=600.0,
)


class _SharePartition:
    """The state of a share-partition whose partition this broker leads."""

    __slots__ = (
        "delivery",
        "is_dropped",
        "is_reading",
        "is_woken",
        "key",
        "leader_epoch",
        "partition",
        "state_epoch",
        "task",
        "timer",
        "waiting",
    )

    def __init__(self, key: StateKey, partition: Partition) -> None:
        self.key = key
        self.partition = partition
        self.leader_epoch = int(partition.leader_epoch)
        self.state_epoch = 0
        self.delivery: Delivery | None = None
        """None until the stored state is loaded."""
        self.task: asyncio.Task[None] | None = None
        """The task that loads the state or, later, stores changes."""
        self.timer: asyncio.TimerHandle | None = None
        self.waiting: list[asyncio.Future[ErrorCode]] = []
        """Acknowledgements that the next write stores."""
        self.is_reading = False
        """Whether a read is in flight. A concurrent read would return the same records and acquire none of them."""
        self.is_woken = False
        """Whether a waiting fetch was woken to read this partition. The others keep waiting until it has done so."""
        self.is_dropped = False


class _ReadResult(NamedTuple):
    """The result of reading the log: whole batches, and the aborted transactions among them."""

    data: bytes
    end_offset: int
    """The offset at which the read ended, or its start offset if nothing could be read."""
    aborted: AbortedTransactions


class _DelayedShareFetch(DelayedFetch):
    """A ShareFetch that waits for records in the fetch purgatory."""

    __slots__ = ("_has_more", "done")

    def __init__(self, has_more: Callable[[Partition], bool], done: asyncio.Future[None]) -> None:
        super().__init__()
        self._has_more = has_more
        self.done = done

    def enough(self, partition: Partition) -> bool:
        return self._has_more(partition)

    def finish(self) -> None:
        settle(self.done, None)


class ShareLeader:
    """The handler of a broker's ShareFetch and ShareAcknowledge requests. Close it before the group coordinator."""

    def __init__(
        self,
        *,
        partitions: PartitionManager,
        purgatory: FetchPurgatory,
        store: ShareStateStore,
        dead_letters: DeadLetters,
        clock: Clock,
        configs_of: Callable[[str], Mapping[str, str]],
    ) -> None:
        """`configs_of` returns a group's config overrides, including the defaults that the cluster sets."""
        self._partitions = partitions
        self._purgatory = purgatory
        self._store = store
        self._dead_letters = dead_letters
        self._clock = clock
        self._configs_of = configs_of
        self._sessions = ShareSessions()
        self._share_partitions: dict[str, dict[TopicIdPartition, _SharePartition]] = {}
        partitions.on_leadership.append(self._leadership_changed)

    async def close(self) -> None:
        """Wait up to a second for pending state writes, then drop all share-partitions."""
        tasks = [
            share_partition.task
            for group in self._share_partitions.values()
            for share_partition in group.values()
            if share_partition.task is not None
        ]
        for group in tuple(self._share_partitions.values()):
            for share_partition in tuple(group.values()):
                if share_partition.delivery is None:
                    self._drop(share_partition)
        if tasks:
            await asyncio.wait(tasks, timeout=1)
        for group in tuple(self._share_partitions.values()):
            for share_partition in tuple(group.values()):
                self._drop(share_partition)

    # --- requests ------------------------------------------------------------------------------------------------

    async def acknowledge(self, request: ShareRequest) -> ShareResponse:
        """Process a ShareAcknowledge, and respond once the acknowledgements are stored."""
        if request.epoch == OPENING_EPOCH:
            return ShareResponse(error=ErrorCode.INVALID_SHARE_SESSION_EPOCH)
        session = self._sessions.next(request.group_id, request.member_id, request.epoch)
        if isinstance(session, ErrorCode):
            return ShareResponse(error=session)
        self._bind_to_connection(session, request)
        codes = await _await_acknowledgements(self._acknowledge_all(session, request))
        if request.epoch == CLOSING_EPOCH:
            self._close_session(session)
        topic_partitions = {
            partition_id: SharePartitionResponse(error=code) for partition_id, code in codes.items()
        }
        return ShareResponse(lock_ms=self._lock_ms(request.group_id), topic_partitions=topic_partitions)

    async def fetch(self, request: ShareFetch) -> ShareResponse:
        """Process a ShareFetch: apply its acknowledgements, then wait for records."""
        session = self._session(request)
        if isinstance(session, ErrorCode):
            if session is ErrorCode.SHARE_SESSION_LIMIT_REACHED:
                await asyncio.sleep(
                    min(request.wait_ms, 1_000) / 1000
                )  # keeps the client from retrying in a busy loop
            return ShareResponse(error=session)
        self._bind_to_connection(session, request)
        if not self._sessions.read(session, request.topic_partitions, request.forgotten):
            self._close_session(session)
            return ShareResponse(error=ErrorCode.SHARE_SESSION_LIMIT_REACHED)
        acknowledgements = self._acknowledge_all(session, request)
        responses: dict[TopicIdPartition, SharePartitionResponse] = {}
        if request.epoch != CLOSING_EPOCH and not request.is_renewing:
            responses = await self._acquire_or_wait(
                session, request
            )  # while the acknowledgements are being stored
        for partition_id, code in (await _await_acknowledgements(acknowledgements)).items():
            responses.setdefault(partition_id, SharePartitionResponse()).acknowledge_error = code
        if request.epoch == CLOSING_EPOCH:
            self._close_session(session)
        return ShareResponse(lock_ms=self._lock_ms(request.group_id), topic_partitions=responses)

    def _session(self, request: ShareFetch) -> ShareSession | ErrorCode:
        if request.epoch != OPENING_EPOCH:
            return self._sessions.next(request.group_id, request.member_id, request.epoch)
        if request.acknowledged:
            return ErrorCode.INVALID_REQUEST
        before = self._sessions.get(request.group_id, request.member_id)
        if before is not None:
            self._close_session(before)
        return (
            self._sessions.open(request.group_id, request.member_id) or ErrorCode.SHARE_SESSION_LIMIT_REACHED
        )

    def _bind_to_connection(self, session: ShareSession, request: ShareRequest) -> None:
        """Bind the session to the request's connection, so that it ends when that closes."""
        connection = session.connection = request.on_lost

        def lost() -> None:
            if session.connection is connection:
                session.connection = {}  # the connection is iterating over its callbacks, so they must not be modified
                self._close_session(session)

        request.on_lost[session.group_id, session.member_id] = lost

    def _close_session(self, session: ShareSession) -> None:
        """Close a session, and release the records that its member has acquired."""
        if not session.is_open:
            return
        self._sessions.close(session)
        session.connection.pop((session.group_id, session.member_id), None)
        for share_partition in tuple(self._share_partitions.get(session.group_id, {}).values()):
            if share_partition.delivery is not None:
                share_partition.delivery.release(session.member_id)
                self._on_delivery_changed(share_partition)

    def _lock_ms(self, group_id: str) -> int:
        return group_number(self._configs_of(group_id), "share.record.lock.duration.ms")

    # --- acknowledgement -----------------------------------------------------------------------------------------

    def _acknowledge_all(
        self, session: ShareSession, request: ShareRequest
    ) -> dict[TopicIdPartition, asyncio.Future[ErrorCode]]:
        """Apply the request's acknowledgements. Return one future per partition, which resolves once they are
        stored.
        """
        if not request.acknowledged:
            return {}
        may_renew = request.is_renewing and bool(
            group_value(self._configs_of(request.group_id), "share.renew.acknowledge.enable")
        )
        return {
            partition_id: self._acknowledge_partition(
                session, request, partition_id, batches, may_renew=may_renew
            )
            for partition_id, batches in request.acknowledged.items()
        }

    def _acknowledge_partition(
        self,
        session: ShareSession,
        request: ShareRequest,
        partition_id: TopicIdPartition,
        batches: Sequence[AcknowledgementBatch],
        *,
        may_renew: bool,
    ) -> asyncio.Future[ErrorCode]:
        done: asyncio.Future[ErrorCode] = asyncio.get_running_loop().create_future()
        share_partition = self._find(request, partition_id)
        if isinstance(share_partition, ErrorCode):
            done.set_result(share_partition)
            return done
        delivery = share_partition.delivery
        if delivery is None:  # the state is still loading, so no member holds records from this leader
            done.set_result(ErrorCode.INVALID_RECORD_STATE)
            return done
        if (
            request.is_renewing
            and not may_renew
            and any(Acknowledgement.RENEW in batch.types for batch in batches)
        ):
            done.set_result(ErrorCode.INVALID_RECORD_STATE)  # the group's config forbids it
            return done
        code = delivery.acknowledge(session.member_id, batches, self._clock.monotonic(), may_renew=may_renew)
        if code is not ErrorCode.NONE or not delivery.has_unstored_changes:
            done.set_result(code)
        else:
            share_partition.waiting.append(done)
        self._on_delivery_changed(share_partition)
        return done

    # --- acquisition ---------------------------------------------------------------------------------------------

    async def _acquire_or_wait(
        self, session: ShareSession, request: ShareFetch
    ) -> dict[TopicIdPartition, SharePartitionResponse]:
        """Acquire records from the session's partitions, waiting up to the request's `wait_ms` if there are none.

        A partition's error does not end the wait, or the client would fetch in a busy loop while the error
        lasts. The exception is a leader change, after which the client fetches from another broker.
        """
        deadline = self._clock.monotonic() + min(request.wait_ms, WAIT_MS_MAX) / 1000
        woken: list[_SharePartition] = []
        try:
            while True:
                responses = await self._read(session, request)
                self._wake_next(woken)
                wait_ms = int((deadline - self._clock.monotonic()) * 1000)
                is_complete = request.bytes_max <= 0 or any(
                    response.acquired or response.error is ErrorCode.NOT_LEADER_OR_FOLLOWER
                    for response in responses.values()
                )
                if is_complete or wait_ms <= 0 or not session.is_open:
                    return responses
                if not await self._wait(session, request, wait_ms, woken, failed=responses):
                    return responses
        finally:
            self._wake_next(woken)

    async def _read(
        self, session: ShareSession, request: ShareFetch
    ) -> dict[TopicIdPartition, SharePartitionResponse]:
        responses: dict[TopicIdPartition, SharePartitionResponse] = {}
        bytes_left, records_left = min(request.bytes_max, RESPONSE_BYTES_MAX), request.records_max
        for at, partition_id in enumerate(tuple(session.topic_partitions), 1):
            if at % PARTITIONS_PER_ITERATION == 0:
                await asyncio.sleep(0)
            if bytes_left <= 0 or records_left <= 0 or not session.is_open:
                break
            share_partition = self._find(request, partition_id)
            if isinstance(share_partition, ErrorCode):
                responses[partition_id] = SharePartitionResponse(error=share_partition)
                continue
            response = await self._acquire(
                share_partition, session, bytes_left, records_left, is_strict=request.is_strict
            )
            if response is not None:
                responses[partition_id] = response
                bytes_left -= len(response.records)
                records_left -= sum(
                    acquired_range.last - acquired_range.first + 1 for acquired_range in response.acquired
                )
                session.move_to_end(partition_id)
        return responses

    async def _acquire(
        self,
        share_partition: _SharePartition,
        session: ShareSession,
        bytes_max: int,
        records_max: int,
        *,
        is_strict: bool,
    ) -> SharePartitionResponse | None:
        """Read and acquire records of one partition for the member, or return None if none are available."""
        while self._has_more(share_partition) and share_partition.delivery is not None:
            delivery, partition = share_partition.delivery, share_partition.partition
            offset, isolation = delivery.next_offset(), self._isolation(share_partition.key.group_id)
            if offset is None:
                break
            share_partition.is_reading = True
            try:
                read = await self._read_at(partition, offset, bytes_max, isolation)
                if read.end_offset <= offset:
                    await asyncio.sleep(NOT_DURABLE_BACKOFF_SECONDS)
            except PartitionError as error:
                return SharePartitionResponse(error=error.code)
            finally:
                share_partition.is_reading = False
            if read.end_offset <= offset or share_partition.is_dropped or not session.is_open:
                self._on_delivery_changed(share_partition)  # wake the fetches that waited for this read
                break
            consumed: list[tuple[LogBatchRange, slice]] = []
            acquired = delivery.acquire(
                session.member_id,
                offset,
                _batches(read.data, read.aborted, consumed),
                records_max,
                self._clock.monotonic(),
                read_upto=read.end_offset,
                is_strict=is_strict,
            )
            self._on_delivery_changed(share_partition)
            if acquired:
                records = _acquired_bytes(read.data, consumed, acquired)
                partition.counters.fetched_bytes += len(records)
                partition.counters.fetched_records += sum(
                    acquired_range.last - acquired_range.first + 1 for acquired_range in acquired
                )
                return SharePartitionResponse(records=records, acquired=acquired)
        return None

    async def _read_at(
        self, partition: Partition, offset: int, bytes_max: int, isolation: int
    ) -> _ReadResult:
        """Read batches from `offset`, from tiered storage or the local log. Disk reads run in a thread."""
        local_start = archived_upto(partition)
        if offset < local_start:
            archived = await self._partitions.read_archived(partition, offset, bytes_max, isolation)
            if archived is not None and archived.batches.bytes:
                data = await asyncio.to_thread(archived.batches.read)
                aborted = archived.aborted if isolation == READ_COMMITTED else ()
                return _ReadResult(data, archived.batches.next_offset, AbortedTransactions(aborted))
            if archived is not None:
                offset = local_start
        read = await load_records(self, partition, offset, bytes_max, isolation)
        if read is None:
            return _ReadResult(b"", offset, AbortedTransactions(()))
        transactions = (
            partition.aborted_transactions(offset, read.next_offset) if isolation == READ_COMMITTED else ()
        )
        return _ReadResult(
            await asyncio.to_thread(read.read), read.next_offset, AbortedTransactions(transactions)
        )

    def _has_more(self, share_partition: _SharePartition) -> bool:
        """Return whether a member could acquire records now."""
        delivery, partition = share_partition.delivery, share_partition.partition
        if delivery is None or share_partition.is_reading or share_partition.is_dropped:
            return False
        delivery.limits = self._limits(share_partition.key.group_id)
        if delivery.end < partition.log_start_offset:
            topic, index = partition.topic_partition
            skipped = f"offsets {delivery.end} to {partition.log_start_offset - 1} of partition {index}"
            RECORDS_SKIPPED.report(topic, f"a share group skipped {skipped}")
        delivery.advance_log_start(partition.log_start_offset)
        offset = delivery.next_offset()
        return offset is not None and offset < partition.readable_upto(
            self._isolation(share_partition.key.group_id)
        )

    async def _wait(
        self,
        session: ShareSession,
        request: ShareFetch,
        wait_ms: int,
        woken: list[_SharePartition],
        *,
        failed: Container[TopicIdPartition],
    ) -> bool:
        """Wait until records may be available, and append the share-partitions that have some to `woken`.

        The `failed` partitions do not wake the fetch. Returns False if it cannot be parked.
        """
        share_partition = self._share_partitions.get(session.group_id, {})
        by_partition = {
            share_partition[partition_id].partition: share_partition[partition_id]
            for partition_id in session.topic_partitions
            if partition_id in share_partition and partition_id not in failed
        }

        def has_more(partition: Partition) -> bool:
            ready = by_partition[partition]
            if ready.is_dropped or not partition.leads or partition.failed:
                return True
            if ready.is_woken or not self._has_more(ready):
                return False
            ready.is_woken = True
            woken.append(ready)
            return True

        done: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        waiting = _DelayedShareFetch(has_more, done)
        if not self._purgatory.park(waiting, tuple(by_partition), wait_ms):
            return False
        request.on_lost[waiting] = waiting.wake
        try:
            # Records that arrived between the last check and parking would not wake this fetch.
            if any(map(has_more, by_partition)):
                waiting.wake()
            await done
        finally:
            self._purgatory.cancel(waiting)
            request.on_lost.pop(waiting, None)
        return True

    def _isolation(self, group_id: str) -> int:
        level = group_value(self._configs_of(group_id), "share.isolation.level")
        return READ_COMMITTED if level == "read_committed" else 0

    def _limits(self, group_id: str) -> DeliveryLimits:
        configs = self._configs_of(group_id)
        return DeliveryLimits(
            deliveries_max=group_number(configs, "share.delivery.count.limit"),
            locks_max=group_number(configs, "share.partition.max.record.locks"),
            lock_seconds=group_number(configs, "share.record.lock.duration.ms") / 1000,
        )

    # --- partitions ----------------------------------------------------------------------------------------------

    def _find(self, request: ShareRequest, partition_id: TopicIdPartition) -> _SharePartition | ErrorCode:
        """Return the share-partition or an error code. The first request for it starts loading its state."""
        name = self._partitions.topic_name(partition_id.topic_id)
        if name is not None and not request.may_read(name):
            return ErrorCode.TOPIC_AUTHORIZATION_FAILED
        partition = None if name is None else self._partitions.get(name, partition_id.partition)
        if name is None or partition is None or partition.topic_id != partition_id.topic_id:
            existing = self._share_partitions.get(request.group_id, {}).get(partition_id)
            if existing is not None:  # the topic was deleted
                self._drop(existing)
            return (
                ErrorCode.UNKNOWN_TOPIC_ID
                if name is None
                else self._partitions.missing_error(name, partition_id.partition)
            )
        group = self._share_partitions.setdefault(request.group_id, {})
        share_partition = group.get(partition_id)
        if share_partition is not None and (
            share_partition.partition is not partition
            or share_partition.leader_epoch != partition.leader_epoch
        ):
            self._drop(share_partition)
            share_partition = None
        if share_partition is None:
            key = StateKey(request.group_id, *partition_id)
            share_partition = self._share_partitions.setdefault(request.group_id, {})[partition_id] = (
                _SharePartition(key, partition)
            )
            share_partition.task = asyncio.get_running_loop().create_task(self._open(share_partition))
        return share_partition

    async def _open(self, share_partition: _SharePartition) -> None:
        """Load the share-partition's state from the group coordinator, retrying while the group has sessions here."""
        pause = RETRY_SECONDS
        try:
            while not share_partition.is_dropped and self._sessions.has_group(share_partition.key.group_id):
                try:
                    state = await self._store.open(share_partition.key, share_partition.leader_epoch)
                    if state.start == NO_OFFSET:
                        state = state._replace(start=await self._first_offset(share_partition))
                        code = await self._store_durably(share_partition, state)
                        if code is not ErrorCode.NONE:
                            raise CoordinatorError(code)
                except (CoordinatorError, PartitionError) as error:
                    _log.debug("share group %s: %s", share_partition.key.group_id, error)
                    await asyncio.sleep(pause)
                    pause = min(2 * pause, LOAD_BACKOFF_SECONDS_MAX)
                    continue
                share_partition.state_epoch = state.epoch
                share_partition.delivery = Delivery(
                    state.start, state.runs, self._limits(share_partition.key.group_id)
                )
                return
        finally:
            share_partition.task = None
            if share_partition.delivery is None:
                self._drop(share_partition)
            else:
                self._on_delivery_changed(share_partition)

    async def _first_offset(self, share_partition: _SharePartition) -> int:
        """Return the start offset of a new share-partition, according to share.auto.offset.reset."""
        reset = str(group_value(self._configs_of(share_partition.key.group_id), "share.auto.offset.reset"))
        timestamp = EARLIEST if reset == "earliest" else LATEST
        if reset.startswith(BY_DURATION):
            timestamp = max(expiry_ms(self._clock) - (duration_ms(reset.removeprefix(BY_DURATION)) or 0), 0)
        worker = self._partitions.worker
        listed = await self._partitions.list_offset(
            share_partition.partition,
            timestamp,
            run=lambda lookup: worker.run(share_partition.key.group_id, lambda _: lookup()),
        )
        return listed.offset if listed.offset >= 0 else share_partition.partition.high_watermark

    def _leadership_changed(self, partition: Partition) -> None:
        for group in tuple(self._share_partitions.values()):
            share_partition = group.get(
                TopicIdPartition(partition.topic_id, partition.topic_partition.partition)
            )
            if share_partition is not None and not (
                partition.leads and share_partition.leader_epoch == partition.leader_epoch
            ):
                self._drop(share_partition)

    def _drop(self, share_partition: _SharePartition) -> None:
        """Discard the in-memory state of a share-partition. The next request reloads the stored state."""
        if share_partition.is_dropped:
            return
        share_partition.is_dropped = True
        group = self._share_partitions[share_partition.key.group_id]
        partition_id = TopicIdPartition(share_partition.key.topic_id, share_partition.key.partition)
        if group.get(partition_id) is share_partition:
            del group[partition_id]
            if not group:
                del self._share_partitions[share_partition.key.group_id]
        if share_partition.timer is not None:
            share_partition.timer.cancel()
        _settle_all(share_partition.waiting, ErrorCode.NOT_LEADER_OR_FOLLOWER)
        share_partition.waiting = []
        share_partition.partition.waiters.check_fetches(share_partition.partition)

    # --- storing and time ----------------------------------------------------------------------------------------

    def _on_delivery_changed(self, share_partition: _SharePartition) -> None:
        """React to a change of delivery state: store it, wake a waiting fetch, and reset the lock timer."""
        delivery = share_partition.delivery
        if delivery is None or share_partition.is_dropped:
            return
        loop = asyncio.get_running_loop()
        if share_partition.task is None:
            if delivery.has_unstored_changes:
                share_partition.task = loop.create_task(self._write(share_partition))
            elif not self._sessions.has_group(share_partition.key.group_id):
                self._drop(
                    share_partition
                )  # the next session reloads the state, which an operator may have reset
                return
        deadline = delivery.next_deadline()
        if share_partition.timer is not None:
            share_partition.timer.cancel()
            share_partition.timer = None
        if deadline is not None:
            seconds = max(deadline - self._clock.monotonic(), LOCK_SECONDS_MIN)
            share_partition.timer = loop.call_later(seconds, self._lock_expired, share_partition)
        self._wake(share_partition)

    def _wake(self, share_partition: _SharePartition) -> None:
        """Wake one waiting fetch if records are available."""
        waiters = share_partition.partition.waiters
        if waiters.fetches and not share_partition.is_woken and self._has_more(share_partition):
            waiters.check_fetches(share_partition.partition)

    def _wake_next(self, woken: list[_SharePartition]) -> None:
        """Let the next waiting fetch acquire whatever a woken one has left."""
        while woken:
            share_partition = woken.pop()
            share_partition.is_woken = False
            self._wake(share_partition)

    def _lock_expired(self, share_partition: _SharePartition) -> None:
        share_partition.timer = None
        if share_partition.delivery is not None:
            share_partition.delivery.expire(self._clock.monotonic())
            self._on_delivery_changed(share_partition)

    async def _write(self, share_partition: _SharePartition) -> None:
        """Store all changes, one write at a time, each including the changes made during the previous one."""
        delivery = share_partition.delivery
        code = ErrorCode.NONE
        try:
            while delivery is not None and delivery.has_unstored_changes and not share_partition.is_dropped:
                if delivery.new_dead_letters:
                    await self._write_dead_letters(share_partition, delivery)
                    continue
                waiting, share_partition.waiting = share_partition.waiting, []
                start, runs = delivery.begin_write()
                code = await self._store_with_retries(
                    share_partition,
                    ShareState(share_partition.state_epoch, share_partition.leader_epoch, start, runs),
                )
                delivery.end_write(self._clock.monotonic(), is_stored=code is ErrorCode.NONE)
                _settle_all(waiting, _FENCED.get(code, code))
                if code in _FENCED:
                    self._drop(share_partition)
                else:
                    self._wake(share_partition)
        finally:
            share_partition.task = None
            self._on_delivery_changed(share_partition)

    async def _write_dead_letters(self, share_partition: _SharePartition, delivery: Delivery) -> None:
        """Write dead letters to the group's queue, if it has one. This precedes storing them as done, so that
        a crash cannot lose them.
        """
        letters, delivery.new_dead_letters = delivery.new_dead_letters, []
        configs = self._configs_of(share_partition.key.group_id)
        queue = str(group_value(configs, "errors.deadletterqueue.topic.name"))
        copy_records = bool(group_value(configs, "errors.deadletterqueue.copy.record.enable"))
        if not queue:
            return
        partition_id, group_id = share_partition.partition.topic_partition, share_partition.key.group_id
        try:
            await self._dead_letters.write(letters, partition_id, group_id, queue, copy_records=copy_records)
        except ClientError as error:
            offsets = ", ".join(f"{letter.first}-{letter.last}" for letter in letters[:LOGGED_RANGES_MAX])
            ellipsis = ", …" if len(letters) > LOGGED_RANGES_MAX else ""
            text = "share group %s: offsets %s%s of %s-%d are archived, and may be missing from %s: %s"
            _log.warning(text, group_id, offsets, ellipsis, *partition_id, queue, error)

    async def _store_with_retries(self, share_partition: _SharePartition, state: ShareState) -> ErrorCode:
        deadline = self._clock.monotonic() + STORE_SECONDS_MAX
        while True:
            code = await self._store_durably(share_partition, state)
            if code is ErrorCode.NONE or code in _FENCED or share_partition.is_dropped:
                return code
            if self._clock.monotonic() > deadline:
                _log.warning(
                    "share group %s: cannot store the delivery state: %s",
                    share_partition.key.group_id,
                    code.name,
                )
                return code
            await asyncio.sleep(RETRY_SECONDS)

    async def _store_durably(self, share_partition: _SharePartition, state: ShareState) -> ErrorCode:
        partition = share_partition.partition
        try:
            await partition.log.make_durable(partition.high_watermark)
        except StorageSuspended:
            return ErrorCode.KAFKA_STORAGE_ERROR
        return await self._store.store(share_partition.key, state)


async def _await_acknowledgements(
    acknowledgements: Mapping[TopicIdPartition, asyncio.Future[ErrorCode]],
) -> dict[TopicIdPartition, ErrorCode]:
    return {partition_id: await done for partition_id, done in acknowledgements.items()}


def _settle_all(waiting: Iterable[asyncio.Future[ErrorCode]], code: ErrorCode) -> None:
    for done in waiting:
        settle(done, code)


def _batches(
    data: bytes, aborted: AbortedTransactions, consumed: list[tuple[LogBatchRange, slice]]
) -> Iterator[LogBatchRange]:
    """Yield the batches in `data`, appending each with its byte range to `consumed`."""
    at = 0
    while at < len(data):
        header = parse_header(data, at)
        is_data = not header.is_control and not aborted.includes(header)
        batch = LogBatchRange(header.base_offset, header.last_offset, is_data)
        consumed.append((batch, slice(at, at + header.total_bytes)))
        at += header.total_bytes
        yield batch


def _acquired_bytes(
    data: bytes, batches: Iterable[tuple[LogBatchRange, slice]], acquired: Sequence[AcquiredRange]
) -> bytes:
    """Return the bytes of the batches that contain acquired records. Both inputs are in log order."""
    needed: list[bytes] = []
    at = 0
    for batch, byte_range in batches:
        while at < len(acquired) and acquired[at].last < batch.first:
            at += 1
        if at == len(acquired):
            break
        if acquired[at].first <= batch.last:
            needed.append(data[byte_range])
    return b"".join(needed)
