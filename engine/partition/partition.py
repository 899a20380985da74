"""One partition replica: appends, producer state, watermarks and reads over a storage `Log`. Loop thread
only.

An unreplicated partition always leads, and its high watermark is the log's durable offset. A replica in a
Raft group leads when elected, appends through the group, and uses the group's commit offset as its high
watermark. A follower rejects appends and serves committed records to consumers that fetch from followers
(KIP-392).
"""

import logging
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING
from uuid import UUID

# Modules, not names: their .pxd files bind the same names to C when compiled.
import engine.partition.append_checks as append_checks
import engine.partition.producer_replay as producer_replay
import engine.partition.producer_state as producer_state
import engine.partition.sequence_gaps as sequence_gaps
import engine.partition.verification as txn_verification
import engine.partition.waiters as partition_waiters
import engine.wire.batch_header as batch_header
from engine.base.clock import Clock, expiry_ms, stamp_ms
from engine.base.errors import InvariantError
from engine.metrics.kafka import PartitionCounters
from engine.model.ids import LeaderEpoch, NodeId, TopicPartition
from engine.model.topic_config import TopicConfig
from engine.partition.commit_queue import CommitCallback
from engine.partition.errors import PartitionError
from engine.partition.imports import append_run
from engine.partition.min_insync import SMALLEST_MAJORITY, MinInsyncWaiters
from engine.partition.recovery import decode_producer_state
from engine.partition.timestamps import MAX_TIMESTAMP, ListedOffset, find_offset
from engine.partition.transactions import AbortedTransaction, Transactions
from engine.raft.errors import RaftRefusal, TooMuchInFlight
from engine.storage.errors import DamagedRecords, OffsetOutOfRange, StorageError
from engine.storage.lookup import recover_timestamps
from engine.wire.batch_header import stamp_append_time
from engine.wire.error_codes import ErrorCode
from engine.wire.errors import RecordError
from engine.wire.records import ABORT, COMMIT, build_control_batch
from engine.wire.restored_batches import restored_batches

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from engine.partition.verification import Verification
    from engine.raft.group import Group
    from engine.storage.log import Log
    from engine.storage.lookup import BatchSearch, Found
    from engine.storage.read_plan import LogRead
    from engine.wire.batch_header import Buffer
    from engine.wire.records import Decompressor

_log = logging.getLogger(__name__)

OUTCOME_UNKNOWN_S = 2.0
"""How long produce requests wait to learn whether their batch was committed, after this replica stops leading."""
ACKS_ALL = -1
READ_UNCOMMITTED = 0
READ_COMMITTED = 1
SNAPSHOT_LOG_BYTES_MIN = 8 * 1024
"""A smaller log gets no snapshot at shutdown: replaying it is as fast as reading one."""

# C numbers when compiled.
_ACKS_ALL, _READ_COMMITTED, _TRANSACTIONAL = ACKS_ALL, READ_COMMITTED, batch_header.TRANSACTIONAL


class Appended:
    """The position of a produced batch in the log, whether appended now or by an earlier attempt."""

    __slots__ = ("append_time_ms", "base_offset", "next_offset")

    def __init__(self, base_offset: int, next_offset: int, append_time_ms: int) -> None:
        self.base_offset = base_offset
        self.next_offset = next_offset
        """The batch is committed once the high watermark reaches this offset."""
        self.append_time_ms = append_time_ms
        """The log append time, or -1 if the topic keeps the producer's timestamps."""

    def __eq__(self, other: object) -> bool:
        if not isinstance(other, Appended):
            return NotImplemented
        return (self.base_offset, self.next_offset, self.append_time_ms) == (
            other.base_offset,
            other.next_offset,
            other.append_time_ms,
        )

    def __hash__(self) -> int:
        return hash((self.base_offset, self.next_offset))


class Partition:
    """A partition replica over one `Log`. If replicated, it is its Raft group's `engine.raft.ports.GroupOwner`."""

    __slots__ = (
        "_clock",
        "_gaps",
        "_is_stale",
        "_led_epoch",
        "_rules",
        "_steady_ms",
        "config",
        "counters",
        "failed",
        "group",
        "high_watermark",
        "leader_epoch",
        "leads",
        "log",
        "on_leadership",
        "producers",
        "topic_id",
        "topic_partition",
        "verifications",
        "waiters",
    )

    def __init__(
        self,
        topic_partition: TopicPartition,
        topic_id: UUID,
        log: "Log",
        config: TopicConfig,
        *,
        leader_epoch: LeaderEpoch,
        clock: Clock,
        producers: producer_state.ProducerStates | None = None,
        replicated: bool = False,
    ) -> None:
        """A `replicated` partition is a follower until the group passed to `join` elects it."""
        self.topic_partition = topic_partition
        self.topic_id = topic_id
        self.log = log
        self.config = config
        self.leader_epoch = leader_epoch
        self.producers = producer_state.ProducerStates() if producers is None else producers
        self.group: Group | None = None
        """The Raft group, or None if the partition is unreplicated."""
        self.leads = not replicated
        """Whether this replica serves clients as the leader."""
        self.on_leadership: Callable[[Partition], None] | None = None
        """Called when `leads` changed."""
        self.high_watermark = log.local_start_offset if replicated else log.durable_offset
        """Offsets below this are committed and readable."""
        self.verifications: dict[int, Verification] = {}
        """Pending transaction verifications by producer id."""
        self.waiters = partition_waiters.Waiters()
        """Requests, fetches and listeners that wait for the partition to progress."""
        self.failed = False
        """True after a disk failure or `close`; appends are then rejected."""
        self.counters = PartitionCounters()
        self._clock = clock
        self._steady_ms = clock.steady_ms  # bound once, not for each batch
        self._led_epoch = leader_epoch
        self._is_stale = False
        """Whether the producer state must be rebuilt before this replica leads or takes a snapshot."""
        self._gaps: sequence_gaps.SequenceGaps | None = None
        """Created by the first rejected batch."""
        self.configure(config)
        if not replicated:
            log.on_durable = self._durable
            log.on_failure = self._log_failed
        if self.producers.transactions is not None:
            self.producers.transactions.committed(self.high_watermark)
        log.transactions = self
        if replicated and log.damage:  # producers after the damage are unknown until it is repaired
            self._is_stale = True
            self.producers.transactions = self.producers.transactions or Transactions()
            self.producers.transactions.unreadable(log.damage[0].start)
        self._update_snapshot_source()

    # Watermarks.

    @property
    def log_start_offset(self) -> int:
        return self.log.start_offset

    @property
    def end_offset(self) -> int:
        return self.log.end_offset

    @property
    def last_stable_offset(self) -> int:
        """The high watermark, or the start of the first transaction below it whose marker is not committed."""
        transactions = self.producers.transactions
        if transactions is None:
            return self.high_watermark
        return max(transactions.stable_offset(self.high_watermark), self.log.start_offset)

    def readable_upto(self, isolation: int) -> int:
        """Return the offset up to which a consumer with this isolation level may read."""
        if isolation == _READ_COMMITTED and self.producers.transactions is not None:
            return self.last_stable_offset
        return self.high_watermark

    def when_committed(self, offset: int, callback: CommitCallback) -> None:
        """Call `callback` with NONE once all offsets below `offset` are committed (possibly at once), or with
        an error.
        """
        if offset <= self.high_watermark:
            callback(ErrorCode.NONE)
        elif self.failed:
            callback(ErrorCode.KAFKA_STORAGE_ERROR)
        elif not self.leads:
            callback(ErrorCode.NOT_LEADER_OR_FOLLOWER)
        else:
            self.waiters.committed.add(offset, callback)

    def when_committed_while_leading(self, offset: int, callback: CommitCallback) -> None:
        """Call `callback` once `offset` is committed, or with NOT_LEADER_OR_FOLLOWER as soon as this replica
        loses leadership.

        The records may still be committed after that error. This suits the broker's own state machines, which
        reload the committed state after a leader change.
        """
        if offset > self.high_watermark and not self.failed and self.leads:
            self.waiters.committed_while_leading.add(offset, callback)
        else:
            self.when_committed(offset, callback)

    def when_durable(self, offset: int, callback: CommitCallback) -> None:
        """Call `callback` once all offsets below `offset` are durable on this replica, committed or not (acks=1)."""
        if self.group is None:
            self.when_committed(offset, callback)
        elif offset <= self.log.durable_offset:
            callback(ErrorCode.NONE)
        elif self.failed:
            callback(ErrorCode.KAFKA_STORAGE_ERROR)
        elif not self.leads:
            callback(ErrorCode.NOT_LEADER_OR_FOLLOWER)
        else:
            self.waiters.durable.add(offset, callback)

    def when_acknowledged(self, offset: int, acks: int, callback: CommitCallback) -> None:
        """Call `callback` once `offset` satisfies `acks`. acks=0 also waits for the local disk, but gets no
        response.
        """
        if acks != _ACKS_ALL:
            self.when_durable(offset, callback)
        elif self.waiters.min_insync is not None:
            self.waiters.min_insync.add(offset, callback)
        else:
            self.when_committed(offset, callback)

    def _durable(self, log: "Log") -> None:
        committed = log.durable_offset
        if committed <= self.high_watermark:
            return
        self.high_watermark = committed
        if self.producers.transactions is not None:
            self.producers.transactions.committed(committed)
        self.waiters.on_high_watermark(self, committed)

    @property
    def follows(self) -> bool:
        """Whether this replica is a follower that may serve committed records (KIP-392).

        A follower that knows no leader may miss commits indefinitely, so it rejects fetches and consumers
        return to the leader. The same applies while its log is being refilled.
        """
        group = self.group
        return (
            not self.leads
            and group is not None
            and not self.failed
            and group.leader is not None
            and group.leader != group.node
            and not group.core.lost_log
            and not producer_replay.has_unknown_transactions(self.producers)
        )

    # Appends.

    def needs_worker(self, records: memoryview | bytearray | append_checks.CheckedBatch | None) -> bool:
        """Return whether the batch must be decompressed or compressed. If so, pass it to `append` as a
        `CheckedBatch`.
        """
        return append_checks.needs_worker(records, self._rules)

    def check_now(
        self, records: memoryview | bytearray, produce_version: int, decompressor: "Decompressor"
    ) -> append_checks.CheckedBatch | None:
        """Validate a compressed batch on the calling thread. Return None if it needs recompression, which
        only the worker does.
        """
        if append_checks.recompresses(records, self._rules):
            return None
        checked = append_checks.CheckedBatch(records)
        checked.check(
            self._rules, produce_version, self._clock.wall_ms(), self._clock.steady_ms, decompressor
        )
        return checked

    def deferred_check(
        self, records: memoryview | bytearray | None, produce_version: int, config: TopicConfig | None = None
    ) -> "tuple[append_checks.CheckedBatch, Callable[[Decompressor], None]]":
        """Return a `CheckedBatch` and a function, safe on any thread, that must validate it before it is appended.

        The limits are those of `config`, by default the topic's.
        """
        checked = append_checks.CheckedBatch(records)
        rules = self._rules if config is None else append_checks.BatchRules(config)
        return checked, partial(
            checked.check, rules, produce_version, self._clock.wall_ms(), self._clock.steady_ms
        )

    def append(
        self,
        records: memoryview | bytearray | append_checks.CheckedBatch | None,
        produce_version: int = 13,
        acks: int = ACKS_ALL,
        now_ms: int = -1,
    ) -> Appended:
        """Validate a produced batch if necessary, assign its offsets and append it. `when_acknowledged`
        awaits the commit.

        `records` is modified in place and referenced until it is flushed. An idempotent producer's retry is
        not appended again; its original position is returned. Raises `RecordError`, also if too few replicas
        are in sync for `acks`. A caller with many batches reads the wall clock once, and passes it as `now_ms`.
        """
        try:
            return self._append(
                records, produce_version, acks, self._clock.wall_ms() if now_ms < 0 else now_ms
            )
        except RecordError as refusal:
            self.note_rejection(records, refusal)
            raise

    def _append(
        self,
        records: memoryview | bytearray | append_checks.CheckedBatch | None,
        produce_version: int,
        acks: int,
        now_ms: int,
    ) -> Appended:
        if not self.leads:
            raise RecordError(ErrorCode.NOT_LEADER_OR_FOLLOWER, "this broker does not lead the partition")
        if self.failed:
            raise RecordError(ErrorCode.KAFKA_STORAGE_ERROR, "the log is offline after a disk failure")
        if self._rules.is_restricted:
            if self.config.is_importing and self.config.takes_records:
                first, end = append_run(records, self.log.end_offset, self.append_internal)
                return Appended(first, end, -1)
            append_checks.check_admission(records, self.config)
        if acks == _ACKS_ALL and self.waiters.min_insync is not None:
            self.waiters.min_insync.check()
        rules = self._rules
        if isinstance(records, append_checks.CheckedBatch):
            header, batch = records.outcome()
        else:
            header, batch = append_checks.check_with_both_clocks(
                records, rules, produce_version, now_ms, self._steady_ms
            )
        has_producer = header.producer_id >= 0
        if has_producer:
            if self.producers.transactions is not None:
                self._require_producer_epochs()
            known = self._check_sequence(header)
            if known is not None:
                return Appended(known.base_offset, known.next_offset, known.timestamp)
            if header.attributes & _TRANSACTIONAL or self.producers.transactions is not None:
                txn_verification.check_batch(self.verifications, self.producers, header, produce_version)
        append_time_ms = -1
        if not rules.create_time:
            append_time_ms = now_ms
            stamp_append_time(batch, 0, append_time_ms)
            header = batch_header.parse_header(batch)
        base_offset = self.log.end_offset
        batch_header.stamp(batch, 0, base_offset, self.leader_epoch)
        header.base_offset = base_offset
        header.leader_epoch = self.leader_epoch
        self._append_to_log(batch, header, acks)
        if has_producer:
            self.producers.record(header, append_time_ms, now_ms + self._clock.behind_ms)
            if header.attributes & _TRANSACTIONAL:
                self.producers.record_transactional(header, batch)
        counters = self.counters
        counters.produced_bytes += header.batch_length + 12
        counters.produced_records += header.record_count
        appended = Appended.__new__(Appended)  # when compiled, this avoids boxing the arguments
        appended.base_offset = base_offset
        appended.next_offset = base_offset + header.last_offset_delta + 1
        appended.append_time_ms = append_time_ms
        return appended

    def _check_sequence(self, header: batch_header.BatchHeader) -> producer_state.RememberedBatch | None:
        """Run `ProducerStates.check`, but give a batch after a sequence gap a retriable error at first.

        Batches that follow a rejected batch get its error. In a replicated partition, every gap gets time to
        close (`sequence_gaps`).
        """
        try:
            known = self.producers.check(header)
        except RecordError as refusal:
            if refusal.code is ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER:
                missing = self.producers.missing_before(header)
                if self.group is not None and missing >= 0:
                    self._sequence_gaps().gap(header, missing, self._clock.monotonic())
                elif self._gaps:
                    self._gaps.check(header, self._clock.monotonic())
            raise
        if self._gaps:
            if known is None and self.producers.get(header.producer_id) is None:
                self._gaps.check(header, self._clock.monotonic())
            self._gaps.forget(header)
        return known

    def _sequence_gaps(self) -> sequence_gaps.SequenceGaps:
        if self._gaps is None:
            self._gaps = sequence_gaps.SequenceGaps()
        return self._gaps

    def note_rejection(
        self, records: memoryview | bytearray | append_checks.CheckedBatch | None, refusal: RecordError
    ) -> None:
        """Count a rejected batch and, if the error is retriable, remember the gap in the producer's sequence."""
        self.counters.refused_batches += 1
        if refusal.code in sequence_gaps.RETRIABLE:
            if isinstance(records, append_checks.CheckedBatch):
                records = records.records
            if records is not None:
                self._sequence_gaps().note(records, refusal.code, self._clock.monotonic())

    def verification(
        self, records: memoryview | bytearray | append_checks.CheckedBatch | None
    ) -> "tuple[int, Verification] | None":
        """Return the producer id and the verification that this batch must wait for.

        Return None if it needs none, or if `append` will reject it anyway. A verification with an empty
        `waiting` list has not been sent to the coordinator yet.
        """
        if isinstance(records, append_checks.CheckedBatch):
            records = records.records
        if records is None or len(records) < batch_header.HEADER_BYTES or not self.leads:
            return None
        return txn_verification.required_for(
            self.verifications, self.producers, batch_header.parse_header(records)
        )

    def has_open_transaction(self, producer_id: int, producer_epoch: int) -> bool:
        """Whether a transaction that the producer began in this epoch has records here and no marker yet."""
        return txn_verification.has_open_transaction(self.producers, producer_id, producer_epoch)

    def transaction_start(self, producer_id: int) -> int:
        """Return the first offset of the producer's open transaction, or -1 if it has none."""
        transactions = self.producers.transactions
        return -1 if transactions is None else transactions.first_offset(producer_id)

    def hanging_transactions(self, older_than_ms: int) -> int:
        """Count the open transactions without a write for `older_than_ms`. Beyond the maximum timeout, they
        are hanging.
        """
        transactions = self.producers.transactions
        if transactions is None or not self.leads:
            return 0
        before_ms = expiry_ms(self._clock) - older_than_ms
        entries = (self.producers.get(producer_id) for producer_id in transactions.producers)
        return sum(entry is not None and entry.last_timestamp_ms < before_ms for entry in entries)

    def append_marker(
        self,
        producer_id: int,
        producer_epoch: int,
        *,
        committed: bool,
        coordinator_epoch: int,
        transaction_version: int = 1,
    ) -> int:
        """Append a marker that ends the producer's transaction, or fences it if it has none. Return the
        offset after the marker.

        The transaction has ended once that offset is committed (`when_committed`). Repeating a marker is
        harmless. Raises `RecordError`: INVALID_PRODUCER_EPOCH and TRANSACTION_COORDINATOR_FENCED are final,
        all others retriable.
        """
        self._require_producer_epochs()
        entry = self.producers.get(producer_id)
        is_open = self.transaction_start(producer_id) >= 0
        if self.leads and entry is not None:
            if coordinator_epoch < entry.coordinator_epoch:
                raise RecordError(
                    ErrorCode.TRANSACTION_COORDINATOR_FENCED,
                    f"the marker has coordinator epoch {coordinator_epoch}, the current one is {entry.coordinator_epoch}",
                )
            # With the second version of the protocol each transaction has an epoch of its own, which the marker raises: one
            # with the current epoch is a repeated one, and must not end the next transaction.
            if producer_epoch < entry.epoch or (
                transaction_version >= 2 and producer_epoch == entry.epoch and is_open
            ):
                raise RecordError(
                    ErrorCode.INVALID_PRODUCER_EPOCH,
                    f"the marker has epoch {producer_epoch}, producer {producer_id} is at {entry.epoch}",
                )
        batch = build_control_batch(
            COMMIT if committed else ABORT,
            producer_id=producer_id,
            producer_epoch=producer_epoch,
            coordinator_epoch=coordinator_epoch,
            timestamp_ms=self._clock.wall_ms(),
        )
        end_offset = self.append_internal(batch)
        header = batch_header.parse_header(batch)
        self.producers.record(header, -1, stamp_ms(self._clock))
        self.producers.record_marker(header, coordinator_epoch, aborted=not committed)
        verification = self.verifications.get(producer_id)
        if verification is not None and (transaction_version < 2 or verification.epoch < producer_epoch):
            # The pending verification belongs to the transaction that has just ended.
            del self.verifications[producer_id]
        return end_offset

    def append_internal(self, batch: bytearray) -> int:
        """Append a batch built by the broker and return the offset after it. Raises `RecordError`."""
        if not self.leads:
            raise RecordError(ErrorCode.NOT_LEADER_OR_FOLLOWER, "this broker does not lead the partition")
        if self.failed:
            raise RecordError(ErrorCode.KAFKA_STORAGE_ERROR, "the log is offline after a disk failure")
        batch_header.stamp(batch, 0, self.log.end_offset, self.leader_epoch)
        header = batch_header.parse_header(batch)
        self._append_to_log(batch, header, _ACKS_ALL)
        return header.next_offset

    def _append_to_log(
        self, batch: bytearray | memoryview, header: batch_header.BatchHeader, acks: int
    ) -> None:
        group = self.group
        if group is not None:
            refusal = group.refusal(len(batch))
            if refusal is not None:
                raise RecordError(_refusal_code(refusal), str(refusal))
            # Every trim and every new leader would wait behind records that cannot commit.
            if self.waiters.min_insync is not None and not header.is_control:
                if acks == _ACKS_ALL:
                    self.waiters.min_insync.check_space()
                else:
                    self.waiters.min_insync.reserve_space(len(batch))
        try:
            if group is None:
                self.log.append(batch, header)
            else:
                group.append(batch, header)
        except StorageError as error:
            raise RecordError(ErrorCode.KAFKA_STORAGE_ERROR, str(error)) from error

    # Reads.

    def check_leader_epoch(self, epoch: int) -> ErrorCode | None:
        """Return the error for a client's leader epoch (KIP-320), or None if it is current or -1."""
        if epoch < 0 or epoch == self.leader_epoch:
            return None
        if epoch < self.leader_epoch:
            return ErrorCode.FENCED_LEADER_EPOCH
        return ErrorCode.UNKNOWN_LEADER_EPOCH

    def read(self, offset: int, max_bytes: int, isolation: int) -> "LogRead | None":
        """Read committed batches from `offset`, or return None if there are none.

        The first batch is returned regardless of its size (KIP-74). Corrupt records are never served: reading
        them gives the retriable KAFKA_STORAGE_ERROR while another replica may have an intact copy, and
        otherwise CORRUPT_MESSAGE for exactly the lost offsets. Raises `PartitionError` with one of these
        codes or OFFSET_OUT_OF_RANGE, and `NotCached` instead of waiting for the disk; see `record_reads`.
        """
        log = self.log
        upto = self.readable_upto(isolation)
        if log.start_offset <= offset < upto:
            if self.producers.omits_unreadable:
                producer_replay.require_aborted_known(log, self.producers)
            try:
                read = log.read_cached(offset, max_bytes, upto)
                # Batches since the last checkpoint were checked when written.
                if offset < log.recovery_offset or offset < log.empty_batches_end:
                    read.check_headers()
                if log.unread:
                    log.verify(read, offset)
                if log.needs_rewrite:  # pages that the failed sync dropped may have been evicted
                    read.copy_cached()
                    read.checked()
                return read if upto <= log.durable_offset else log.with_unsynced(read, max_bytes, upto)
            except OffsetOutOfRange as error:
                raise PartitionError(ErrorCode.OFFSET_OUT_OF_RANGE, str(error)) from error
            except DamagedRecords as error:
                code = ErrorCode.CORRUPT_MESSAGE if self.unrecoverable else ErrorCode.KAFKA_STORAGE_ERROR
                raise PartitionError(code, str(error)) from error
            except (StorageError, OSError) as error:
                log.check_soon(offset)
                raise PartitionError(ErrorCode.KAFKA_STORAGE_ERROR, str(error)) from error
        if log.start_offset <= offset <= log.end_offset:
            return None
        raise PartitionError(
            ErrorCode.OFFSET_OUT_OF_RANGE,
            f"offset {offset} is outside {log.start_offset} to {log.end_offset}",
        )

    @property
    def unrecoverable(self) -> bool:
        """Whether this replica has damaged records that neither another replica nor its own disk is expected to return."""
        log = self.log
        # After a failed sync, the write-ahead log still has them.
        if log.needs_rewrite or (log.damage and log.context.scrubber.expects_recovery(log)):
            return False
        return self.group is None or self.group.unrecoverable

    async def list_offset(
        self,
        timestamp: int,
        isolation: int = READ_UNCOMMITTED,
        *,
        run: "Callable[[BatchSearch], Awaitable[Found]] | None" = None,
    ) -> ListedOffset:
        """Return the offset for a timestamp in ms, or for a special negative value (see `timestamps`).

        `run` executes searches that decompress, off the event loop. Raises `PartitionError`.
        """
        if timestamp >= 0 or timestamp == MAX_TIMESTAMP:
            await recover_timestamps(self.log)
        return await find_offset(self, timestamp, isolation, run)

    def epoch_end_offset(self, epoch: int) -> tuple[int, int]:
        """Return the largest leader epoch ≤ `epoch` and its end offset, or (-1, -1) if there is none
        (KIP-101, KIP-320).
        """
        if epoch == self.leader_epoch:
            return epoch, self.log.end_offset
        if epoch < 0 or epoch > self.leader_epoch:
            return -1, -1
        latest = self.log.epochs.latest
        if epoch > latest >= 0:  # nothing was written since: the latest epoch extends to the end
            return latest, self.log.end_offset
        return self.log.epoch_end_offset(epoch)

    def check_trim(self, before_offset: int) -> int:
        """Validate a request to delete the records below `before_offset` (-1: the high watermark), and return that
        offset. Raises `PartitionError` OFFSET_OUT_OF_RANGE or POLICY_VIOLATION.
        """
        if before_offset == -1:
            before_offset = self.high_watermark
        if before_offset < 0 or before_offset > self.high_watermark:
            raise PartitionError(
                ErrorCode.OFFSET_OUT_OF_RANGE,
                f"offset {before_offset} is outside 0 to the high watermark {self.high_watermark}",
            )
        if not self.config.deletes:
            raise PartitionError(
                ErrorCode.POLICY_VIOLATION, "records can be deleted only if cleanup.policy includes delete"
            )
        return before_offset

    async def delete_records(self, before_offset: int) -> int:
        """Durably delete this replica's records below an offset, and return its log start. Raises `PartitionError`."""
        await self.trim_prefix(self.check_trim(before_offset))
        return self.log.start_offset

    async def trim_prefix(self, offset: int) -> None:
        """Delete records below `offset` (at most the high watermark) regardless of the cleanup policy. Raises
        `PartitionError`.
        """
        try:
            await self.log.trim_prefix(offset)
        except (StorageError, OSError) as error:
            raise PartitionError(ErrorCode.KAFKA_STORAGE_ERROR, str(error)) from error
        self.waiters.check_fetches(self)

    def apply_recorded_trim(self) -> None:
        """Advance the leader's log start offset to the one recorded by the controller, in case it missed a
        DeleteRecords request.
        """
        log = self.log
        start = log.archive_start
        if start <= log.local_start_offset:
            return
        if log.end_offset < start:
            # A forced recovery has lost the log's end. New records must not get offsets that count as deleted.
            with suppress(RecordError):  # tried again by the next call
                for batch in restored_batches(b"", log.end_offset, start):
                    self.append_internal(batch)
        elif start <= min(self.high_watermark, log.durable_offset):
            log.delete_before(start)
            self.waiters.check_fetches(self)

    # Lifecycle.

    def configure(self, config: TopicConfig) -> None:
        self.config = config
        self._rules = append_checks.BatchRules(config)
        self.log.set_config(config)
        if self.group is not None:
            self.group.store.note_write_caching()
        if config.min_insync_replicas > SMALLEST_MAJORITY and self.waiters.min_insync is None:
            self.waiters.min_insync = MinInsyncWaiters(self)
        if self.waiters.min_insync is not None:
            self.waiters.min_insync.check_waiting()

    def aborted_transactions(self, start: int, end: int) -> list[AbortedTransaction]:
        """Return the aborted transactions that a consumer of [start, end) must skip, ordered by first offset."""
        transactions = self.producers.transactions
        if transactions is None:
            return []
        # Compaction has removed aborted records below `cleaned_offset`, and perhaps their markers: without its marker the
        # producer's later records would look aborted too.
        return transactions.aborted.between(max(start, self.log.cleaned_offset), end)

    def all_aborted(self, start: int, end: int) -> list[AbortedTransaction]:
        """Return the aborted transactions in [start, end), including those below `cleaned_offset`."""
        transactions = self.producers.transactions
        return [] if transactions is None else transactions.aborted.between(start, end)

    def live_producers(self) -> list[int] | None:
        """Return the ids of the producers that have not expired, or None while the state is incomplete."""
        return None if self._is_stale or self.producers.omits_unreadable else self.producers.ids()

    def expire_producers(self, older_than_ms: int) -> int:
        """Expire the producers that have been idle for `older_than_ms`, and return their number."""
        if producer_replay.has_regained_records(self.log, self.producers) or (
            producer_replay.has_unknown_transactions(self.producers)
            and (not self.log.damage or self.unrecoverable)
        ):
            with suppress(StorageError, OSError):  # the next round tries again
                self.reload_producers()
        if self.producers.transactions is not None:
            # Deleted records of the first segment reappear if the checkpoint is lost.
            self.producers.transactions.aborted.forget_below(self.log.bases[0])
        return self.producers.expire(expiry_ms(self._clock) - older_than_ms)

    def close(self, code: ErrorCode = ErrorCode.NOT_LEADER_OR_FOLLOWER) -> None:
        """Stop serving: waiting requests get the error `code`. Close the Raft group first."""
        self.failed = True
        self.log.on_durable = None
        self.log.on_failure = None
        self.log.transactions = None
        self._update_snapshot_source()
        self.waiters.fail(code)

    def close_for_shutdown(self) -> None:
        """Like `close`, but leave the producer state for the storage to save, so that the next start replays nothing."""
        log, source = self.log, self.log.take_snapshot
        is_current = not (self.failed or self._is_stale or log.damage)
        self.close()
        if is_current and log.size_bytes >= SNAPSHOT_LOG_BYTES_MIN:
            log.take_snapshot = source

    def check_invariants(self) -> None:
        """Raise `InvariantError` unless the state is consistent, as it must be between two callbacks of the loop."""
        if self.failed:
            return
        log, group = self.log, self.group
        # A follower's reset empties the log and moves its start before the high watermark follows.
        if self.high_watermark > log.end_offset and (group is None or not group.store.busy):
            broken = "high watermark ≤ log end"
        elif self.leads and not log.start_offset <= self.last_stable_offset <= self.high_watermark:
            broken = "on a leader, log start ≤ last stable offset ≤ high watermark"
        elif self.leads and group is None and self.high_watermark != log.durable_offset:
            broken = "an only replica has committed exactly its durable records"
        elif (
            self.leads and group is not None and (group.leader, group.term) != (group.node, self.leader_epoch)
        ):
            broken = "a leader leads its Raft group, and its epoch is the term"
        elif self.leads and self._is_stale:
            broken = "a leader's producer state is current"
        elif self.verifications and not self.leads:
            broken = "only a leader verifies transactions"
        elif log.take_snapshot not in (
            None,
            self._rebuild_and_snapshot if self._is_stale else self.producers.to_bytes,
        ):
            broken = "snapshots are taken of the current producer state"
        else:
            return
        raise InvariantError(f"{log!r} with high watermark {self.high_watermark} violates: {broken}")

    def _log_failed(self, log: "Log", error: StorageError) -> None:
        """Roll back the producer state and fail waiting requests after a full or failing disk lost appends."""
        self.failed = self.failed or log.state.has_stopped
        self.producers.truncate(log.end_offset)
        if self.producers.transactions is None:
            self._update_snapshot_source()
        else:
            log.before_resume = self._reload_after_failure
        self.waiters.committed.fail(ErrorCode.KAFKA_STORAGE_ERROR)
        self.waiters.committed_while_leading.fail(ErrorCode.KAFKA_STORAGE_ERROR)
        self.waiters.check_fetches(self)

    def _require_producer_epochs(self) -> None:
        """Raise a retriable error until `_reload_after_failure` has run, because a wrong epoch causes a final one."""
        if self.log.error is not None:
            raise RecordError(ErrorCode.KAFKA_STORAGE_ERROR, str(self.log.refusal()))

    def _reload_after_failure(self) -> None:
        """Reload the producer state from the log, because lost markers may have raised producer epochs."""
        if not self.failed:
            self.reload_producers()

    # As a replica of a group (`engine.raft.ports.GroupOwner`).

    def join(self, group: "Group") -> None:
        """Attach the Raft group, which from now on decides leadership."""
        self.group = group
        self.high_watermark = max(self.high_watermark, group.high_watermark)
        if self.producers.transactions is not None:
            self.producers.transactions.committed(self.high_watermark)

    def log_changed(self) -> None:
        """Resynchronize after opening the group truncated or extended the log. Raises `StorageError` or `OSError`."""
        self.high_watermark = min(self.high_watermark, self.log.end_offset)
        if producer_replay.has_unknown_transactions(self.producers):
            self._invalidate_producer_state(self.log.end_offset)
        else:
            self.reload_producers()

    def become_replicated(self) -> None:
        """Stop serving until elected, because the partition is gaining replicas. Writes in flight complete."""
        self.group_stepped_down()

    def group_committed(self, high_watermark: int) -> None:
        if high_watermark <= self.high_watermark:
            return
        self.high_watermark = high_watermark
        if self.producers.transactions is not None:
            self.producers.transactions.committed(high_watermark)
        self.waiters.on_high_watermark(self, high_watermark)

    def group_rewound(self, high_watermark: int) -> None:
        self.high_watermark = min(self.high_watermark, high_watermark)

    def group_durable(self, offset: int) -> None:
        if self.waiters.durable.waiting:
            self.waiters.durable.advance(offset)

    def group_appended(self, header: batch_header.BatchHeader, batch: "Buffer") -> None:
        """Update the producer state for a batch that this replica appended as a follower."""
        if self.waiters.committed.waiting and header.leader_epoch > self._led_epoch:
            self.waiters.committed.fail_beyond(header.base_offset, ErrorCode.NOT_LEADER_OR_FOLLOWER)
        if header.producer_id >= 0 and not self._is_stale:
            append_time_ms = header.max_timestamp if header.log_append_time else -1
            self.producers.record(header, append_time_ms, self._clock.wall_ms() + self._clock.behind_ms)
        if header.attributes & _TRANSACTIONAL:  # tracked even while the producer state is stale
            self.producers.record_transactional(header, batch)

    def group_truncated(self, end_offset: int) -> None:
        """Fail the requests that wait for truncated batches, and mark the producer state as stale.

        The producers' windows no longer hold the earlier batches. `group_refresh` rebuilds them. If it cannot, they
        are rebuilt before this replica leads or takes a snapshot.
        """
        self.waiters.committed.fail_beyond(end_offset, ErrorCode.NOT_LEADER_OR_FOLLOWER)
        self._invalidate_producer_state(end_offset)

    def group_data_lost(self, end_offset: int) -> None:
        """Mark the producer state as stale after storage lost unsynced appends.

        Followers may still have these batches, so requests keep waiting until the batches are committed, a
        later leader overwrites them, or they time out.
        """
        self._invalidate_producer_state(end_offset)

    def group_marks_lost(self) -> None:
        """Fail the requests for which a commit no longer proves enough copies: a lost mark may have removed a voter."""
        if self.config.min_insync_replicas > SMALLEST_MAJORITY:
            self.waiters.committed.fail(ErrorCode.REQUEST_TIMED_OUT)

    async def group_refresh(self) -> None:
        """Rebuild stale producer state after a truncation, without blocking the event loop."""
        if self._is_stale and not self.log.damage:
            with suppress(StorageError, OSError):  # the state stays stale, and its next use reports the error
                producers = await producer_replay.reload(self.log, self.producers, self._clock)
                if producers is not None and not self.log.damage:
                    self._set_producer_state(producers)

    def _invalidate_producer_state(self, end_offset: int) -> None:
        self.waiters.durable.fail_beyond(end_offset, ErrorCode.NOT_LEADER_OR_FOLLOWER)
        if self.producers.transactions is not None:
            self.producers.transactions.truncate(end_offset)
        if len(self.producers):
            self._is_stale = True
        self._update_snapshot_source()

    def _update_snapshot_source(self) -> None:
        """Decide what the log saves as a snapshot. Call after replacing or invalidating the producer state."""
        is_closed = self.log.transactions is not self
        source: Callable[[], bytes] | None
        # A snapshot would make the omission of unreadable records permanent.
        is_partial = self.producers.omits_unreadable or (
            self._is_stale and producer_replay.has_unknown_transactions(self.producers)
        )
        if is_closed or is_partial:
            source = None
        elif self._is_stale:
            source = self._rebuild_and_snapshot
        else:
            source = self.producers.to_bytes
        self.log.take_snapshot = source

    def _rebuild_and_snapshot(self) -> bytes:
        """Rebuild the stale producer state for a snapshot, before retention deletes the batches that it comes from.

        If the log cannot be read, return an invalid snapshot, which makes the next rebuild scan the whole log.
        """
        if self.log.damage:
            return b""
        try:
            self.reload_producers()
        except (StorageError, OSError) as error:
            _log.warning("%s-%d: cannot load the producer state: %s", *self.topic_partition, error)
            return b""
        return self.producers.to_bytes()

    def reload_producers(self) -> None:
        """Rebuild the producer state from the newest snapshot and the log. Raises `StorageError` or `OSError`."""
        self._set_producer_state(producer_replay.rebuild(self.log, self.producers, self._clock))

    def group_reset(self, start_offset: int, state: bytes) -> None:
        """Adopt the leader's producer state as of `start_offset`, where the emptied log continues."""
        self._set_producer_state(decode_producer_state(state, self.log))
        self.waiters.log_reset(start_offset)

    def group_state(self, offset: int) -> bytes:
        """Return the serialized producer state before `offset`. May be called before a new leader serves clients.

        Raises `StorageError` or `OSError` if stale state cannot be rebuilt.
        """
        producers = self.producers
        if self._is_stale:
            producers = producer_replay.rebuild(self.log, self.producers, self._clock)
        return producers.before(offset)

    def group_wants_commits(self) -> bool:
        """Return whether a consumer (KIP-392), a state machine or a produce request awaits commits on this replica.

        A consumer that has read here still counts, because it has no waiting fetch between two requests.
        """
        return bool(
            self.waiters.fetches
            or self.waiters.on_commit
            or self.waiters.committed.waiting
            or self.waiters.durable.waiting
            or self.counters.fetched_from_follower_bytes
        )

    def group_became_leader(self, term: int) -> None:
        if self._is_stale:
            self.reload_producers()
        self.leader_epoch = self._led_epoch = LeaderEpoch(term)
        # Requests that still wait since this replica led earlier: the elected log ends before their batches, and other
        # batches will get those offsets.
        self.waiters.committed.fail_beyond(self.log.end_offset, ErrorCode.NOT_LEADER_OR_FOLLOWER)
        self.leads = True
        self.apply_recorded_trim()
        if self.on_leadership is not None:
            self.on_leadership(self)

    def _set_producer_state(self, producers: producer_state.ProducerStates) -> None:
        self.producers = producers
        if producers.transactions is not None:
            producers.transactions.committed(self.high_watermark)
        self._is_stale = False
        self._update_snapshot_source()

    def group_stepped_down(self) -> None:
        """Stop serving clients, but keep produce requests waiting until their batches are committed or
        truncated.

        The next leader probably has the batches, and clients take NOT_LEADER to mean "not written". An
        isolated replica never learns the outcome, and clients send nothing to the next leader until they get
        a response, so the requests fail with REQUEST_TIMED_OUT after `OUTCOME_UNKNOWN_S`.
        """
        self.leads = False
        self.verifications.clear()
        if (self.waiters.committed.waiting or self.waiters.durable.waiting) and self.group is not None:
            self.group.call_later(OUTCOME_UNKNOWN_S, self._time_out_pending_appends, self._led_epoch)
        self.waiters.committed_while_leading.fail(ErrorCode.NOT_LEADER_OR_FOLLOWER)
        if self.waiters.min_insync is not None:
            self.waiters.min_insync.check_waiting()
        self.waiters.wake_fetches()
        if self.on_leadership is not None:
            self.on_leadership(self)

    def _time_out_pending_appends(self, led_epoch: int) -> None:
        if not self.leads and self._led_epoch == led_epoch:
            self.waiters.committed.fail(ErrorCode.REQUEST_TIMED_OUT)
            # This disk may hang. What a majority has committed satisfies acks=1, and a retry would duplicate it.
            self.waiters.durable.advance(self.high_watermark)
            self.waiters.durable.fail(ErrorCode.REQUEST_TIMED_OUT)

    def group_leader_changed(self, leader: NodeId | None, term: int) -> None:
        """Update the leader epoch and wake follower fetches, which may now be redirected or fenced."""
        self.leader_epoch = LeaderEpoch(max(term, self.leader_epoch))
        if not self.leads:
            self.waiters.wake_fetches()

    def group_failed(self, error: StorageError) -> None:
        self.failed = True
        self.waiters.fail(ErrorCode.KAFKA_STORAGE_ERROR)


def _refusal_code(refusal: RaftRefusal) -> ErrorCode:
    """Map a Raft refusal to a retriable Kafka error code."""
    if isinstance(refusal, TooMuchInFlight):
        return ErrorCode.NOT_ENOUGH_REPLICAS
    return ErrorCode.NOT_LEADER_OR_FOLLOWER
