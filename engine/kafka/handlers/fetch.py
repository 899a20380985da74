"""Fetch: sends committed batches unchanged from disk, by sendfile; waits in the purgatory until there is enough data.

Versions 4-18. KIP-74 (the first batch whole), KIP-227 (sessions), KIP-320 (leader epochs), KIP-392 (a consumer that
names its rack is sent to a replica there, and served by a follower), KIP-516 (topic ids, 13), KIP-595 (diverging epoch).

Records that only the disk or object storage has are read while the request waits, and never on the loop. Records in the page
cache do not wait for them.

A fetch that has enough records to respond reads its other partitions in steps, one per turn of its connection.

Empty batches are never sent. If only they remain, the consumer gets a marker that advances it (`engine.wire.empty_batches`).

A follower serves records below its high watermark. A request beyond that waits as for new data; after `max_wait_ms` the response
is OFFSET_NOT_AVAILABLE, which sends the client back to the leader.

Hot: compiled if there is a C compiler (`fetch.pxd`). librdkafka uses no sessions and names every partition in every request, so a
partition without new records must cost no call into interpreted code.
"""

from typing import TYPE_CHECKING
from uuid import UUID

# Import modules, not names: when compiled, their .pxd files bind the same names to C.
import engine.partition.delayed_fetch as delayed_fetch
import engine.partition.partition as partition_module
import engine.wire.fetch as wire_fetch
from engine.kafka import leader_hints, read_replica
from engine.kafka.conditions import records as record_conditions
from engine.kafka.dispatch import CloseConnection, HotApi
from engine.kafka.fetch_session import FINAL_EPOCH, NO_SESSION
from engine.partition.errors import PartitionError
from engine.partition.manager import archived_upto
from engine.partition.partition import READ_COMMITTED
from engine.partition.read_replica_log import ReadReplicaLog
from engine.partition.record_reads import UNCACHED_BYTES_MAX, read_without_empty
from engine.security.acls import Operation, Resource
from engine.storage.readers import NotCached
from engine.wire.api_keys import ApiKey
from engine.wire.empty_batches import gap_marker
from engine.wire.error_codes import ErrorCode

if TYPE_CHECKING:
    import asyncio
    from collections.abc import Sequence

    from engine.kafka.call import Call
    from engine.kafka.fetch_session import FetchContext, FetchSession, SessionPartition
    from engine.wire.primitives import NodeEndpoint

VERSIONS = (4, 18)
WAIT_MS_MAX = 300_000
DISK_WAIT_MS = 2_000
DISK_WAITS_MAX = 3
"""How long and how often an empty fetch waits for the disk. `max_wait_ms` bounds only the wait for new records."""
LEADER_HINTS_FROM = 16
"""First version whose response can contain the addresses of new leaders."""
COPIED_BYTES_MAX = 32 * 1024
"""Reads that are already in memory are copied into the response up to this size. The rest stays on disk until it is sent, so
that a slow client holds little memory."""

# C numbers when compiled.
_STEP_BYTES_MIN = 64 * 1024
_COPIED_BYTES_MAX, _UNCACHED_BYTES_MAX = COPIED_BYTES_MAX, UNCACHED_BYTES_MAX

_READ = Operation.READ
_TOPIC = Resource.TOPIC


class _Fetch(delayed_fetch.DelayedFetch):
    """One fetch request. It is read once on arrival and, if it then waits, again at the end."""

    __slots__ = (
        "_archived",
        "_available_bytes",
        "_bytes_max",
        "_caught_up",
        "_charged_bytes",
        "_context",
        "_disk_waits",
        "_follower_fetching",
        "_idle_s",
        "_is_timed_out",
        "_isolation",
        "_loading",
        "_loads",
        "_min_bytes",
        "_must_respond_now",
        "_next_partition",
        "_next_topic",
        "_parked_at_s",
        "_partitions",
        "_read_bytes",
        "_read_committed",
        "_reads",
        "_request",
        "_requested",
        "_served",
        "_session",
        "_session_partitions",
        "_session_responses",
        "_topic_error",
        "_topic_name",
        "_topics",
        "_turns",
        "_waiting_for",
        "call",
    )

    _partitions: list[partition_module.Partition]
    """The partitions that the last read found."""
    _requested: list[wire_fetch.FetchPartition]
    """The request entry for each of `_partitions`."""
    _read_bytes: int
    """The size of the records of the last read."""
    _reads: list[tuple[partition_module.Partition, int, int, int]]
    """The first offset, next offset and size of those records, for each partition that has any."""
    _must_respond_now: bool
    """Whether the last read found something to report without waiting: an error, a diverging epoch, another replica."""
    _topics: dict[str | UUID, list[wire_fetch.FetchedPartition]]
    """The partition responses of the last read, for a sessionless fetch."""
    _session_responses: "list[tuple[SessionPartition, wire_fetch.FetchedPartition]]"
    """The partition responses of the last read, for a fetch in a session."""
    _session_partitions: "list[SessionPartition]"
    """The partitions that were active when the last read began."""
    _caught_up: "list[tuple[SessionPartition, partition_module.Partition]]"
    """Caught-up partitions, which the session need not read again until they change."""
    _waiting_for: dict[partition_module.Partition, wire_fetch.FetchPartition]
    """The partitions that the request waits for."""
    _topic_error: int
    """The error code for all partitions of the current topic, or 0."""

    def __init__(
        self, call: "Call", request: wire_fetch.FetchRequest, context: "FetchContext | None"
    ) -> None:
        """`context` is None for a request that does not involve a fetch session."""
        delayed_fetch.DelayedFetch.__init__(self)
        limits = call.services.limits
        self.call = call
        self._context = context
        self._request = request
        self._session = None if context is None else context.session
        self._isolation = request.isolation_level
        self._read_committed = request.isolation_level == READ_COMMITTED
        self._min_bytes = request.min_bytes
        self._bytes_max = min(request.max_bytes, limits.fetch_bytes_max)
        self._is_timed_out = False
        self._follower_fetching = (
            bool(request.rack_id)
            and limits.follower_fetching
            and not call.services.controller.freshness.is_fenced
        )
        """Whether followers may serve the request."""
        self._available_bytes: dict[partition_module.Partition, int] = {}
        """The readable bytes of each partition; tracked only if `min_bytes` is above 1."""
        self._archived: list[partition_module.Partition] | None = None
        """Partitions being read from object storage, or None if there are none."""
        self._loads = call.services.partitions.loads
        self._loading: dict[partition_module.Partition, asyncio.Future[None]] | None = None
        """Partitions being read from the disk, or None if there are none."""
        self._disk_waits = 0
        self._parked_at_s = 0.0
        self._idle_s = 0.0
        """The time spent waiting for new records, rather than for the disk or object storage."""
        self._charged_bytes = 0
        self._turns = call.connection.turns
        self._next_topic = self._next_partition = 0
        """Where the current read continues: in the request, or in `_session_partitions`."""

    def start(self) -> None:
        """Respond immediately if there is enough data or an error; otherwise wait in the purgatory."""
        services = self.call.services
        if services.throttle is not None and self._is_throttled():
            return
        if not self._read():
            return
        session = self._session
        if self._needs_disk():
            self._park(max(self._request.max_wait_ms, DISK_WAIT_MS))
        elif (
            self._read_bytes >= self._min_bytes
            or self._request.max_wait_ms <= 0
            or self._must_respond_now
            or not (self._partitions or (session is not None and session.partitions))
            # Records from object storage can be taken only once, so a second read would miss them.
            or (self._archived is not None and self._read_bytes)
        ):
            self._send_response()
        else:
            self._park(self._request.max_wait_ms)

    def _needs_disk(self) -> bool:
        """Return whether the last read has nothing to send only because its records are still being loaded."""
        return self._loading is not None and not self._read_bytes and not self._must_respond_now

    def _park(self, wait_ms: int) -> None:
        services, session = self.call.services, self._session
        self._parked_at_s = services.clock.monotonic()
        self._waiting_for = {}
        for number in range(len(self._partitions)):
            self._waiting_for[self._partitions[number]] = self._requested[number]
        for partition in self._archived or ():
            self._waiting_for.pop(
                partition, None
            )  # local appends must not wake a request for archived records
        if self._loading is not None:
            self._disk_waits += 1
            for partition in self._loading:
                self._waiting_for.pop(partition, None)
            for load in set(self._loading.values()):
                load.add_done_callback(self._loaded)
        if services.purgatory.park(self, self._waiting_for, min(wait_ms, WAIT_MS_MAX)):
            self.call.connection.on_lost[self] = self._abandon
            if session is not None:
                session.waiting[self] = self._also_wait_for
        else:
            self._send_response()

    def _loaded(self, _load: "asyncio.Future[None]") -> None:
        self.wake()

    def _stop_waiting(self) -> None:
        if self._session is not None:
            self._session.waiting.pop(self, None)
        if self._loading is not None:
            for load in set(self._loading.values()):
                load.remove_done_callback(self._loaded)

    def _also_wait_for(self, partition: partition_module.Partition, entry: wire_fetch.FetchPartition) -> None:
        """Add a previously idle session partition, which has changed, to the waiting request."""
        self._waiting_for[partition] = entry
        self.call.services.purgatory.extend(self, partition)
        self.partition_changed(partition)

    def enough(self, partition: partition_module.Partition) -> bool:
        """Return whether a change in `partition` completes the delayed fetch: enough data, or a new state."""
        entry = self._waiting_for[partition]
        offset = entry.fetch_offset
        if partition.failed or offset < partition.log_start_offset:
            return True
        if not partition.leads and not (self._follower_fetching and partition.follows):
            return True
        if self._min_bytes <= 1:
            return offset < partition.readable_upto(self._isolation)
        try:
            read = partition.read(offset, max(entry.max_bytes, 1), self._isolation)
        except (PartitionError, NotCached):
            return True
        self._available_bytes[partition] = 0 if read is None else read.bytes
        return sum(self._available_bytes.values()) >= self._min_bytes

    def finish(self) -> None:
        """Respond with the data available now."""
        if self._loading is None and self._archived is None:
            self._idle_s += self.call.services.clock.monotonic() - self._parked_at_s
        connection = self.call.connection
        connection.on_lost.pop(self, None)
        self._stop_waiting()
        connection.run_in_turn(self._resume)

    def _resume(self) -> None:
        throttle, connection = self.call.services.throttle, self.call.connection
        if throttle is None:
            self._read_again()
            return
        connection.begin_work(throttle, self.call, self.call.services.clock.monotonic())
        if not self._is_throttled():
            self._read_again()
        connection.end_work()

    def _continue(self) -> None:
        throttle, connection = self.call.services.throttle, self.call.connection
        if throttle is not None:
            connection.begin_work(throttle, self.call, self.call.services.clock.monotonic())
            if connection.meters.fetch is not None:  # other consumers may have used the quota meanwhile
                delay_s, remaining = connection.meters.fetch.allowance(self.call.services.clock.monotonic())
                self._bytes_max = min(self._bytes_max, self._read_bytes + (0 if delay_s > 0 else remaining))
        if self._read_step():
            self._caught_up = []  # they, or the session, may have changed between the steps
            self._send_response()
        connection.end_work()

    def _read_again(self) -> None:
        if not self._read():
            return
        if self._needs_disk() and not self._is_timed_out and self._disk_waits < DISK_WAITS_MAX:
            self.woken = False
            self._park(DISK_WAIT_MS)
        else:
            self._send_response()

    def _is_throttled(self) -> bool:
        """Send an empty, throttled response and return True if the client's fetch quota is exhausted
        (KIP-219).

        Otherwise limit the response size to the remaining quota.
        """
        call, connection = self.call, self.call.connection
        meter = connection.meters.fetch
        if meter is None:
            return False
        delay_s, remaining_quota = meter.allowance(call.services.clock.monotonic())
        if delay_s <= 0:
            self._bytes_max = min(self._bytes_max, remaining_quota)
            if self._bytes_max < self._min_bytes:
                self._min_bytes = 1  # the quota does not allow `min_bytes`
            return False
        connection.mute_for(delay_s)
        connection.charge_work()
        context = self._context
        session_id = NO_SESSION if context is None else call.services.fetch_sessions.throttled(context)
        _respond(
            call,
            wire_fetch.FetchResponse([], session_id=session_id, throttle_ms=connection.throttle_ms),
            self._idle_s,
        )
        return True

    def timed_out(self) -> None:
        self._is_timed_out = True
        delayed_fetch.DelayedFetch.timed_out(self)

    def _abandon(self) -> None:
        self.call.services.purgatory.cancel(self)
        self._stop_waiting()

    def _read(self) -> bool:
        """Read all requested partitions, or the active ones of a session. Return False if later steps will respond."""
        self._next_topic = self._next_partition = 0
        self._partitions = []
        self._requested = []
        self._read_bytes = 0
        self._reads = []
        self._must_respond_now = False
        self._loading = None
        if self._session is None:
            self._topics = {}
        else:
            self._begin_session_read(self._session)
        return self._read_step()

    def _read_step(self) -> bool:
        """Continue the read, and return whether it is complete."""
        is_complete = self._read_topics() if self._session is None else self._read_session()
        if not is_complete:
            self._charge_quota()
            self.call.connection.continue_in_next_turn(self._continue)
        return is_complete

    def _charge_quota(self) -> None:
        throttle, connection = self.call.services.throttle, self.call.connection
        if throttle is not None:
            size, self._charged_bytes = self._read_bytes - self._charged_bytes, self._read_bytes
            connection.mute_for(
                throttle.fetched(size, connection.meters, self.call.services.clock.monotonic())
            )

    def _ends_step(self, result: wire_fetch.FetchedPartition) -> bool:
        """Return whether to pause after `result`. A fetch that may yet wait does not, or it could miss new records."""
        return (
            result.records_bytes > 0
            and self._read_bytes >= max(self._min_bytes, _STEP_BYTES_MIN)
            and self._turns.is_slice_over()
        )

    def _read_topics(self) -> bool:
        topics = self._request.topics
        while self._next_topic < len(topics):
            name, topic_id, requested = topics[self._next_topic]
            if requested:
                topic = (name or "") if topic_id is None else topic_id
                self._select_topic(topic)
                responses = self._topics.setdefault(topic, [])
                for number in range(self._next_partition, len(requested)):
                    result = self._partition_response(requested[number])
                    responses.append(result)
                    if self._ends_step(result):
                        self._next_partition = number + 1
                        return False
            self._next_topic += 1
            self._next_partition = 0
        return True

    def _begin_session_read(self, session: "FetchSession") -> None:
        services = self.call.services
        session.track_dependencies(
            (
                self.call.connection.permissions,
                services.authorizer.generation,
                services.partitions.generation,
                self._follower_fetching,
            )
        )
        self._session_responses = []
        self._caught_up = []
        self._session_partitions = session.active()

    def _read_session(self) -> bool:
        topic = None
        for number in range(self._next_partition, len(self._session_partitions)):
            cached = self._session_partitions[number]
            if cached.topic is not topic:
                topic = cached.topic
                self._select_topic(topic)
            entry = cached.requested
            result = self._partition_response(entry)
            self._session_responses.append((cached, result))
            if (
                entry.fetch_offset == result.high_watermark
                and not result.error_code
                and self._may_become_idle(self._partitions[-1], entry, result)
            ):
                self._caught_up.append((cached, self._partitions[-1]))
            elif self._ends_step(result):
                self._next_partition = number + 1
                return False
        return True

    def _may_become_idle(
        self,
        partition: partition_module.Partition,
        entry: wire_fetch.FetchPartition,
        result: wire_fetch.FetchedPartition,
    ) -> bool:
        """Return whether the response to a consumer at the high watermark stays valid until the partition wakes its
        fetches or `FetchSession.track_dependencies` sees a change.
        """
        return (
            result.high_watermark == result.last_stable_offset
            and entry.last_fetched_epoch < 0
            and partition.leads
            and not partition.failed
            # A preferred replica depends on other brokers, and a read replica's offsets on another cluster's bucket.
            and not (self._follower_fetching and partition.group is not None)
            and not isinstance(partition.log, ReadReplicaLog)
        )

    def _select_topic(self, topic: str | UUID) -> None:
        """Resolve and authorize the topic of the next calls of `_partition_response`."""
        manager = self.call.services.partitions
        name = topic if isinstance(topic, str) else manager.topic_name(topic)
        if name is None:
            self._topic_error = ErrorCode.UNKNOWN_TOPIC_ID
        elif self.call.connection.permissions.may(_READ, _TOPIC, name):
            self._topic_error = 0
            self._topic_name = name
            self._served = manager.served(name)
        elif self.call.connection.permissions.is_outdated:
            self._topic_error = ErrorCode.NOT_LEADER_OR_FOLLOWER
        else:
            self._topic_error = ErrorCode.TOPIC_AUTHORIZATION_FAILED
            self.call.connection.permissions.require(_READ, _TOPIC, name)  # reports the denial

    def _partition_response(self, entry: wire_fetch.FetchPartition) -> wire_fetch.FetchedPartition:
        """Return the response for one partition of the current topic."""
        if self._topic_error:
            self._must_respond_now = True
            return wire_fetch.FetchedPartition(entry.partition, self._topic_error)
        partition = self._served.get(entry.partition)
        if partition is None:
            manager = self.call.services.partitions
            if self._follower_fetching:
                partition = manager.replica(self._topic_name, entry.partition)
            if partition is None or not partition.follows:
                self._must_respond_now = True
                error = manager.missing_error(self._topic_name, entry.partition)
                record_conditions.partition_missing(
                    self.call,
                    self._topic_name,
                    entry.partition,
                    error,
                    is_meant_for_leader=entry.current_leader_epoch >= 0,
                )
                return wire_fetch.FetchedPartition(entry.partition, error)
        self._partitions.append(partition)
        self._requested.append(entry)
        result = self._read_one(partition, entry, self._bytes_max - self._read_bytes)
        if result.records_bytes:
            self._read_bytes += result.records_bytes
            if self._min_bytes > 1:
                self._available_bytes[partition] = result.records_bytes
        elif result.error_code or result.diverging_epoch is not None or result.preferred_read_replica >= 0:
            self._must_respond_now = True
        return result

    def _read_one(
        self, partition: partition_module.Partition, entry: wire_fetch.FetchPartition, remaining: int
    ) -> wire_fetch.FetchedPartition:
        if entry.current_leader_epoch >= 0 and entry.current_leader_epoch != partition.leader_epoch:
            fenced = partition.check_leader_epoch(entry.current_leader_epoch)
            if fenced is not None:
                return wire_fetch.FetchedPartition(entry.partition, fenced)
        log = partition.log
        offset = entry.fetch_offset
        stable = partition.high_watermark
        if partition.producers.transactions is not None:
            stable = partition.last_stable_offset
        result = wire_fetch.fetched_offsets(
            entry.partition, partition.high_watermark, stable, log.start_offset
        )
        if self._read_committed:
            result.aborted = ()
        if entry.last_fetched_epoch >= 0:
            epoch, end_offset = partition.epoch_end_offset(entry.last_fetched_epoch)
            if epoch < 0:
                record_conditions.offset_out_of_range(self.call, partition, offset)
                return _failed(partition, entry, ErrorCode.OFFSET_OUT_OF_RANGE)
            if epoch < entry.last_fetched_epoch or end_offset < offset:
                result.diverging_epoch = (epoch, end_offset)
                return result
        if self._follower_fetching and self._redirect_to_replica(partition, entry, result):
            return result
        readable = stable if self._read_committed else partition.high_watermark
        if offset >= readable and log.start_offset <= offset <= log.end_offset:
            return result
        limit = min(entry.max_bytes, remaining)
        if limit <= 0 and self._read_bytes:
            return result
        if offset < log.recovery_offset and limit > _UNCACHED_BYTES_MAX and self._turns.is_crowded():
            limit, self._min_bytes = UNCACHED_BYTES_MAX, 1  # one partition's headers are checked in one step
        return self._read_records(partition, entry, result, limit, offset)

    def _read_records(
        self,
        partition: partition_module.Partition,
        entry: wire_fetch.FetchPartition,
        result: wire_fetch.FetchedPartition,
        limit: int,
        offset: int,
    ) -> wire_fetch.FetchedPartition:
        """Add the records from `offset` on to `result`. There are none between the fetch offset and `offset`."""
        try:
            read = partition.read(offset, max(limit, 1), self._isolation)
            if read is not None and read.has_empty:
                read = read_without_empty(partition, offset, limit, self._isolation)
        except NotCached:
            return self._read_uncached(partition, entry, result, limit, offset)
        except PartitionError as error:
            if (
                error.code is ErrorCode.OFFSET_OUT_OF_RANGE
                and partition.log_start_offset <= offset < archived_upto(partition)
            ):
                return self._read_archived(partition, entry, result, limit, offset)
            if error.code is ErrorCode.OFFSET_OUT_OF_RANGE:
                record_conditions.offset_out_of_range(self.call, partition, offset)
            return _failed(partition, entry, error.code)
        if read is None or not read.bytes:
            return self._skip_gap(
                partition, entry, result, limit, offset if read is None else read.next_offset
            )
        size = read.bytes
        # Only the first batch of the response may exceed the limits.
        if not self._read_bytes or size <= limit:
            next_offset = read.next_offset
            if read.data is not None and self._read_bytes + size <= _COPIED_BYTES_MAX:
                result.records = read.data
            else:
                result.records = read.slices
            result.records_bytes = size
            if self._read_committed and partition.producers.transactions is not None:
                result.aborted = [
                    (transaction.producer_id, transaction.first_offset)
                    for transaction in partition.aborted_transactions(offset, next_offset)
                ]
            self._count_fetched(partition, size)
            partition.counters.fetched_records += next_offset - offset
            self._reads.append((partition, offset, next_offset, size))
            if self._loads.loaded and next_offset < partition.log.recovery_offset:
                self._loads.read_ahead(
                    self.call.connection, partition, offset, next_offset, max(limit, 1), self._isolation
                )
        return result

    def _read_uncached(
        self,
        partition: partition_module.Partition,
        entry: wire_fetch.FetchPartition,
        result: wire_fetch.FetchedPartition,
        limit: int,
        offset: int,
    ) -> wire_fetch.FetchedPartition:
        """Return the cached start of a large read, or an empty response while the records are loaded."""
        if limit > UNCACHED_BYTES_MAX:
            self._min_bytes = 1  # the log may have the minimum, although the shorter read does not
            return self._read_records(partition, entry, result, UNCACHED_BYTES_MAX, offset)
        error = self._loads.take_error(partition, offset)
        if error is not None:
            return _failed(partition, entry, error)
        if self._loading is None:
            self._loading = {}
        self._loading[partition] = self._loads.start(
            self.call.connection, partition, offset, max(limit, 1), self._isolation
        )
        return result

    def _count_fetched(self, partition: partition_module.Partition, size: int) -> None:
        if partition.leads:
            partition.counters.fetched_bytes += size
        else:
            partition.counters.fetched_from_follower_bytes += size

    def _skip_gap(
        self,
        partition: partition_module.Partition,
        entry: wire_fetch.FetchPartition,
        result: wire_fetch.FetchedPartition,
        limit: int,
        end: int,
    ) -> wire_fetch.FetchedPartition:
        """Add a marker to `result` that advances the consumer to `end`, before which there are no records."""
        end = min(end, partition.readable_upto(self._isolation))
        if end > entry.fetch_offset:
            marker = gap_marker(entry.fetch_offset, end, partition.log.epochs.epoch_at(end - 1))
            if not self._read_bytes or len(marker) <= limit:
                result.records = marker
                result.records_bytes = len(marker)
                self._count_fetched(partition, len(marker))
        return result

    def _read_archived(
        self,
        partition: partition_module.Partition,
        entry: wire_fetch.FetchPartition,
        result: wire_fetch.FetchedPartition,
        limit: int,
        offset: int,
    ) -> wire_fetch.FetchedPartition:
        """Return the records read from object storage, or an empty response while that read is in progress."""
        reads = self.call.services.partitions.archived
        if self._archived is None:
            self._archived = []
        self._archived.append(partition)
        try:
            if reads is None:
                raise PartitionError(ErrorCode.KAFKA_STORAGE_ERROR, "object storage is disabled")
            archived_read = reads.take(partition, offset, max(limit, 1), self, self._isolation)
        except PartitionError as error:
            return _failed(partition, entry, error.code)
        if archived_read is None:
            return result
        if not archived_read.batches.bytes:
            if archived_read.is_recent:
                return self._skip_gap(partition, entry, result, limit, archived_read.batches.next_offset)
            return self._read_records(partition, entry, result, limit, partition.log.local_start_offset)
        batches = archived_read.batches.within(max(limit, 1))
        if batches.bytes > limit and self._read_bytes:
            return result
        result.records = batches.parts
        result.records_bytes = batches.bytes
        if self._read_committed:
            result.aborted = [
                (transaction[0], transaction[1])
                for transaction in archived_read.aborted
                if transaction[1] < batches.next_offset
            ]
        partition.counters.fetched_bytes += batches.bytes
        partition.counters.fetched_records += batches.next_offset - offset
        self._reads.append((partition, offset, batches.next_offset, batches.bytes))
        return result

    def _redirect_to_replica(
        self,
        partition: partition_module.Partition,
        entry: wire_fetch.FetchPartition,
        result: wire_fetch.FetchedPartition,
    ) -> bool:
        """Whether the consumer must read from another replica: one in its rack, or the leader if this one is behind."""
        offset = entry.fetch_offset
        if partition.leads:
            call = self.call
            rack_id = self._request.rack_id
            result.preferred_read_replica = read_replica.preferred(
                call.services, partition, rack_id, offset, call.session.listener
            )
            return result.preferred_read_replica >= 0
        if self._is_timed_out and partition.high_watermark < offset <= partition.end_offset:
            result.error_code = ErrorCode.OFFSET_NOT_AVAILABLE
        elif offset > partition.end_offset and entry.current_leader_epoch < 0:
            # The consumer may take this replica for the leader, and would reset its position (ADR 62).
            result.error_code = ErrorCode.NOT_LEADER_OR_FOLLOWER
        else:
            return False
        result.high_watermark = result.last_stable_offset = result.log_start_offset = -1
        return True

    def _count_traffic(self) -> None:
        call = self.call
        # The request may have waited beyond the period in which it arrived.
        call.usage = call.traffic.select(call.api_key, call.client_id, call.services.clock.monotonic())
        call.connection.usage = call.usage
        if not self._read_bytes:
            call.usage.empty_fetch_count += 1
        for partition, offset, next_offset, size in self._reads:
            # Identified by `id`, so that the connection does not keep a deleted partition in memory.
            call.traffic.count_read(id(partition), partition.log.start_offset, offset, next_offset, size)

    def _send_response(self) -> None:
        self._count_traffic()
        call, session = self.call, self._session
        if session is None:
            responses, session_id = self._topics, NO_SESSION
        else:
            assert self._context is not None
            session_id = session.session_id
            responses = session.responses(self._session_responses, incremental=self._context.incremental)
            session.watch(self._caught_up)
        topics: list[wire_fetch.FetchedTopic] = [
            (topic, None, partitions) if isinstance(topic, str) else (None, topic, partitions)
            for topic, partitions in responses.items()
        ]
        throttle = call.services.throttle
        throttle_ms = 0
        if throttle is not None:
            connection = call.connection
            self._charge_quota()
            connection.charge_work()
            throttle_ms = connection.throttle_ms
        nodes = (
            self._add_leader_hints(responses)
            if self._must_respond_now and call.api_version >= LEADER_HINTS_FROM
            else ()
        )
        _respond(call, wire_fetch.FetchResponse(topics, 0, session_id, throttle_ms, nodes), self._idle_s)

    def _add_leader_hints(
        self, responses: dict[str | UUID, list[wire_fetch.FetchedPartition]]
    ) -> "Sequence[NodeEndpoint]":
        """Add the current leaders of partitions led by other brokers (KIP-951)."""
        leader_ids: set[int] = set()
        services = self.call.services
        for topic, partitions in responses.items():
            name = topic if isinstance(topic, str) else services.partitions.topic_name(topic)
            for result in partitions:
                if name is not None and result.error_code in leader_hints.HINTED_ERRORS:
                    result.leader_id, result.leader_epoch = leader_hints.leader_of(
                        services, name, result.partition
                    )
                    leader_ids.add(result.leader_id)
        return leader_hints.endpoints(services, self.call.session.listener, leader_ids) if leader_ids else ()


def _failed(
    partition: partition_module.Partition, entry: wire_fetch.FetchPartition, code: ErrorCode
) -> wire_fetch.FetchedPartition:
    return wire_fetch.FetchedPartition(entry.partition, code, log_start_offset=partition.log_start_offset)


def _respond(call: "Call", response: wire_fetch.FetchResponse, idle_s: float = 0.0) -> None:
    chunks, size = wire_fetch.encode_fetch_response(call.api_version, response)
    metrics = call.services.metrics
    metrics.fetch_latency.observe(call.services.clock.monotonic() - call.arrived_s - idle_s)
    if len(chunks) == 1:
        call.respond_body(chunks[0])  # type: ignore[arg-type]  # the codec's own chunks are bytes
    else:
        call.respond_chunks(chunks, size)  # type: ignore[arg-type]  # the codec passes the records through as objects


def handle(call: "Call") -> None:
    """Respond immediately, or delay the fetch until there is enough data."""
    call.connection.stale_coordinator_lookups = 0  # a consumer can read without its coordinator
    request = wire_fetch.decode_fetch(call.api_version, call.frame, call.body_at)
    if request.replica_id >= 0:
        if call.api_version < 7:
            raise CloseConnection(
                f"replica id {request.replica_id}: fetching as a follower is not supported", is_misuse=True
            )
        _respond(call, wire_fetch.FetchResponse(error_code=ErrorCode.CLUSTER_AUTHORIZATION_FAILED))
        return
    if request.session_epoch == FINAL_EPOCH and request.session_id == NO_SESSION:
        _Fetch(call, request, None).start()
        return
    context = call.services.fetch_sessions.open(request, version=call.api_version)
    if context.error_code:
        _respond(call, wire_fetch.FetchResponse(error_code=context.error_code))
        return
    _Fetch(call, context.request, context).start()


API = HotApi(
    key=ApiKey.FETCH,
    versions=VERSIONS,
    handle=handle,
    kips=(74, 227, 320, 392, 516, 595, 951),
    deviations=(
        "replica fetches return CLUSTER_AUTHORIZATION_FAILED: replication does not use this API",
        "follower fetching requires client.rack and enable_rack_awareness",
        "a session keyed by topic ids returns UNKNOWN_TOPIC_ID for a recreated topic, never INCONSISTENT_TOPIC_ID",
        "the fields that only replicas set, such as cluster_id, replica_epoch and log_start_offset, are ignored",
    ),
)
