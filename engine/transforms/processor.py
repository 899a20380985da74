"""Runs a transform over one input partition, on the partition's leader.

    committed batches → worker process → one append per output topic → offsets, committed later

After a leader change or a crash, the next processor resumes from the committed offsets. Every record is
therefore transformed at least once, and outputs keep the input partition's order. The output of one read is
written while the next read is transformed.
"""

import asyncio
import logging
import shlex
from bisect import bisect_left, bisect_right
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import NamedTuple

from engine.base.errors import OperatingError
from engine.client.client import Client
from engine.client.errors import AppendRefused
from engine.controller.tables.transforms import DEAD_LETTER, FROM_END, FROM_START, STOP, Transform
from engine.partition.batch_worker import BatchWorker
from engine.partition.delayed_fetch import DelayedFetch
from engine.partition.manager import PartitionManager, archived_upto
from engine.partition.partition import READ_COMMITTED, Partition
from engine.partition.record_reads import load_records
from engine.rpc.messages import TransformStatus
from engine.transforms.budget import Budget
from engine.transforms.code import Problem, TransformError, record_location
from engine.transforms.conditions import INPUT_DELETED, RECORDS_FAILING
from engine.transforms.log_topic import ERROR, INFO, WARN, TransformLogs
from engine.transforms.masking import Masker
from engine.transforms.offsets import CommittedOffsets, OffsetKey
from engine.transforms.runner import OFFSET_MAX, Failure, Output, Result
from engine.transforms.shared_runner import SharedRunner
from engine.transforms.status import Counters, State
from engine.transforms.suspects import RejectedRecordSearch
from engine.wire.aborted import AbortedTransactions
from engine.wire.batch_header import iter_headers
from engine.wire.compression import GZIP, LZ4, NONE, SNAPPY, ZSTD
from engine.wire.error_codes import ErrorCode
from engine.wire.records import NewRecord, Record, RecordHeaders, iter_records

logger = logging.getLogger(__name__)

READ_BYTES = 512 * 1024
"""Stored bytes per read, at least one batch. After a failure only one batch is read, since it may fail again."""
CODECS = {"none": NONE, "gzip": GZIP, "snappy": SNAPPY, "lz4": LZ4, "zstd": ZSTD}
RECORD_ERRORS = frozenset(
    {
        ErrorCode.INVALID_RECORD,  # such as a null key in a compacted topic
        ErrorCode.MESSAGE_TOO_LARGE,
        ErrorCode.RECORD_LIST_TOO_LARGE,
    }
)
RETRY_S, RETRY_S_MAX = 1.0, 60.0
"""Initial and maximum retry backoff; it doubles with each consecutive failure."""
GAP_CHECK_S = 1.0
"""Interval at which a processor that has stopped at deleted input checks its committed offsets."""
DEAD_LETTER_BYTES = 512 * 1024
"""Record bytes per append to the dead-letter topic."""
RETRY_CPU_SHARE = 0.01
"""Fraction of one CPU core that the retries of all of a transform's stopped partitions may use together."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ProcessorContext:
    """The dependencies shared by all processors of a broker."""

    client: Client
    offsets: CommittedOffsets
    logs: TransformLogs
    partitions: PartitionManager
    worker: BatchWorker
    read_budget: Budget
    write_budget: Budget
    partition_count: Callable[[str], int]
    """Returns a topic's partition count, or 0 if the topic does not exist."""
    is_disabled: Callable[[str, int], bool]
    """Returns whether an operator has disabled the given topic partition."""


class _DeadLetter(NamedTuple):
    """A record for the dead-letter topic."""

    offset: int
    record: NewRecord
    """The unchanged input record."""
    error_headers: RecordHeaders
    """Headers that describe the failure, appended to the record's own."""


class _Stopped(OperatingError):
    """A record or the code itself failed, and the transform must stop at that offset."""

    def __init__(self, failure: Failure, ran_s: float) -> None:
        super().__init__(failure.message)
        self.failure = failure
        self.ran_s = ran_s


class _OutputRejected(OperatingError):
    """An output topic rejected the output of at least one input record below `upto`."""

    def __init__(self, message: str, upto: int) -> None:
        super().__init__(message)
        self.upto = upto


class _LeadershipLost(Exception):
    """The partition has another leader; the new leader continues the transform."""


class _RecordWaiter(DelayedFetch):
    """A waiter that fires when the partition has committed records beyond an offset, or changes state."""

    __slots__ = ("_offset", "event")

    def __init__(self, offset: int) -> None:
        super().__init__()
        self._offset = offset
        self.event = asyncio.Event()

    def enough(self, partition: Partition) -> bool:
        return partition.readable_upto(READ_COMMITTED) > self._offset

    def wake(self) -> None:
        self.event.set()


class Processor:
    """The read, transform and write loop of one input partition. Loop thread only."""

    def __init__(
        self,
        transform: Transform,
        partition: Partition,
        runner: SharedRunner,
        context: ProcessorContext,
        counters: Counters,
    ) -> None:
        self.partition = partition
        self.leader_epoch = int(partition.leader_epoch)
        """The leader epoch in which this processor was created."""
        self._transform = transform
        self._index = partition.topic_partition.partition
        self._runner = runner
        self._context = context
        self._counters = counters
        self._written_upto = [-1] * len(transform.output_topics)
        """For each output topic, the offset below which all input has been written to it."""
        self._failure: Failure | None = None
        self._errored = False
        self._retry_s = RETRY_S
        self._search = RejectedRecordSearch()
        self._masker = Masker(value for _, value in transform.environment)
        on_error = transform.on_error
        action = f"goes to {transform.dead_letter}" if on_error == DEAD_LETTER else "is skipped"
        self._skip_policy = None if on_error == STOP else (str(partition.topic_partition), action)
        self._skipped_upto = -1
        """Failed records below this offset have already been counted and dead-lettered."""
        self._logged: tuple[int, Failure | None] = (-1, None)
        """The input offset below which the code's output is logged, and the last failure whose output is logged."""
        self._died_at = -1
        """The offset at which the worker process last died, if that record is being retried."""
        self._task: asyncio.Task[None] | None = None

    # ---- public interface

    def start(self) -> None:
        """Start processing from the committed offsets."""
        self._task = asyncio.get_running_loop().create_task(
            self._run_with_retries(),
            name=f"transform {self._transform.name} {self.partition.topic_partition}",
        )

    async def stop(self) -> None:
        """Cancel processing and wait for it to end."""
        if self._task is not None:
            self._task.cancel()
            await asyncio.wait([self._task])

    @property
    def positions(self) -> list[int | None]:
        """For each output topic, the first input offset that has not reached it; None while that is unknown."""
        return [offset if offset >= 0 else None for offset in self._written_upto]

    def status(self) -> TransformStatus:
        """Return the state, lag and last error of this partition."""
        done, failure = min(self._written_upto), self._failure
        state = State.RUNNING if done >= 0 else State.UNKNOWN  # the start offset is not known yet
        return TransformStatus(
            transform=self._transform.name,
            partition=self._index,
            state=State.ERRORED if self._errored else state,
            lag=max(self.partition.high_watermark - done, 0) if done >= 0 else 0,
            error="" if failure is None else failure.message,
            offset=-1 if failure is None or failure.offset is None else failure.offset,
            line=0 if failure is None else failure.line or 0,
        )

    # ---- main loop

    async def _run_with_retries(self) -> None:
        while True:
            ran_s = 0.0
            try:
                await self._work()
            except _LeadershipLost:
                return
            except _OutputRejected as on_rejected:
                self._search.on_rejected(min(self._written_upto), on_rejected.upto)
                continue
            except _Stopped as stopped:
                ran_s = stopped.ran_s
                self._report_failure(stopped.failure)
            except TransformError as error:
                ran_s = error.ran_s
                message = self._masker.text(str(error))
                failure = Failure(problem=error.problem, message=message, offset=None, line=error.line)
                if self._is_new(failure):
                    for line in error.printed:
                        self._context.logs.note(self._transform.name, INFO, self._masker.text(line))
                self._report_failure(failure)
            except (OperatingError, OSError) as error:
                self._report_failure(None, str(error))
            except Exception as error:
                logger.exception("transform %s: internal error", self._transform.name)
                self._report_failure(None, f"internal error, see the broker's log: {type(error).__name__}")
            await self._back_off(ran_s)

    async def _back_off(self, ran_s: float) -> None:
        """Back off before a retry, for longer the more CPU time the last attempt used."""
        counters = self._counters
        counters.stopped += 1
        try:
            await asyncio.sleep(max(self._retry_s, counters.stopped * ran_s / RETRY_CPU_SHARE))
        finally:
            counters.stopped -= 1
        self._retry_s = min(2 * self._retry_s, RETRY_S_MAX)

    def _is_new(self, failure: Failure) -> bool:
        return not self._errored or failure != self._failure

    def _report_failure(self, failure: Failure | None, message: str = "") -> None:
        """Record and log an error: `failure` from the user's code, or else `message` from the broker.

        The text of `failure` may quote a record, so it stays out of the broker's log.
        """
        logged = message if failure is None else f"{failure.problem} (details: rpk transform logs)"
        failure = failure or Failure(problem=Problem.ERROR, message=message, offset=None, line=None)
        is_new = self._is_new(failure)
        self._failure, self._errored = failure, True
        self._counters.failures += 1
        if is_new:
            name, where = self._transform.name, self._location(failure)
            logger.warning("transform %s stopped at %s and will retry: %s", name, where, logged)
            self._context.logs.note(
                name, ERROR, f"{where}: {failure.message}; it stops there and tries again"
            )

    async def _run(self, batches: bytes, start: int, end: int = OFFSET_MAX) -> Result:
        return self._masker.result(await self._runner.run(batches, start, end, leave_out=self._skip_policy))

    async def _forward_logs(self, result: Result) -> None:
        """Log the code's output once; a retry of the same records would print the same lines."""
        upto, failure = self._logged
        if result.next_offset > upto or result.failure not in (None, failure):
            self._logged = max(result.next_offset, upto), result.failure
            await self._context.logs.log_lines_of(self._transform.name, result.logs)

    def _location(self, failure: Failure) -> str:
        return record_location(str(self.partition.topic_partition), failure.offset, failure.line)

    async def _work(self) -> None:
        position = await self._load_start_offset()
        writing: asyncio.Future[None] | None = None
        try:
            while True:
                await self._wait_for_records(position)
                await self._context.read_budget.wait_for_capacity()
                batches, end = await self._read(position)
                self._context.read_budget.take(len(batches))
                try:
                    while position < end:
                        await self._context.write_budget.wait_for_capacity()
                        if (upto := self._search.attempt_end(position)) is not None:
                            position = await self._run_upto(upto, batches, position)
                            continue
                        result = await self._run(batches, position)
                        await self._forward_logs(result)
                        if writing is not None:
                            await writing
                        progressed = result.next_offset > position
                        # No progress means that only control batches or offset gaps remain in this read.
                        position = result.next_offset if progressed or result.failure else end
                        writing = asyncio.ensure_future(self._write_result(result, batches, position))
                        if result.failure is not None:
                            await writing
                            if not self._should_retry(result, position):
                                position = await self._apply_error_policy(
                                    result.failure, batches, position, result
                                )
                finally:
                    self._context.read_budget.release(len(batches))
                self._counters.read_bytes += len(batches)
                if writing is not None and position >= self.partition.readable_upto(READ_COMMITTED):
                    await writing
        finally:
            if writing is not None:
                writing.cancel()
                with suppress(asyncio.CancelledError, OperatingError, OSError):
                    await writing

    async def _run_upto(self, end: int, batches: bytes, position: int) -> int:
        """Transform and write only the records below `end`, to find the one that an output topic rejects."""
        result = await self._run(batches, position, end)
        await self._forward_logs(result)
        # A compacted batch is complete after its last record, which may be well before its end offset.
        reached, failure = min(result.next_offset, end), result.failure
        if failure is None and reached <= position:
            # The range has no records. Skip to the next batch: compaction may have removed millions of offsets.
            later = (header for _, header in iter_headers(batches) if header.next_offset > end)
            reached = max(next((header.base_offset for header in later), 0), end)
        if reached > position:
            try:
                await self._write_result(result, batches, reached)
            except _OutputRejected as on_rejected:
                if not self._search.on_rejected(position, reached):
                    return position
                reached, failure = (
                    position,
                    Failure(problem=Problem.OUTPUT, message=str(on_rejected), offset=position),
                )
            else:
                self._search.on_accepted(position)
        if failure is None or (failure is result.failure and self._should_retry(result, reached)):
            return reached
        return await self._apply_error_policy(failure, batches, reached, result)

    # ---- start offset

    def _offset_key(self, output: int) -> OffsetKey:
        return OffsetKey(self._transform.transform_id, self._index, output)

    async def _load_start_offset(self) -> int:
        """Load each output's committed offset and return the first offset to read."""
        offsets = self._context.offsets
        await offsets.load()
        await offsets.rewind_after_loss(self._transform, self.partition)
        committed = [offsets.get(self._offset_key(output)) for output in range(len(self._written_upto))]
        known = [offset for offset in committed if offset is not None]
        if len(known) < len(committed):
            start = min(known) if known else await self._first_offset()
            for output, offset in enumerate(committed):
                if offset is None:
                    offsets.note(self._offset_key(output), start, self.partition)
            # Commit now: the next leader would resolve a start relative to the end differently.
            await offsets.commit()
            committed = [start if offset is None else offset for offset in committed]
        self._written_upto = [offset for offset in committed if offset is not None]
        await self._wait_at_deleted_input()
        return max(min(*self._written_upto, self.partition.high_watermark), self.partition.log_start_offset)

    async def _first_offset(self) -> int:
        """Return the start offset for a transform without committed offsets."""
        partition = self.partition
        position, value = self._transform.start_of(self._index)
        first, end = partition.log_start_offset, partition.readable_upto(READ_COMMITTED)
        if position == FROM_START:
            return min(first + value, end)
        if position == FROM_END:
            return max(end - value, first)
        worker = self._context.worker
        listed = await self._context.partitions.list_offset(
            partition,
            value,
            READ_COMMITTED,
            run=lambda look: worker.run(self, lambda _: look()),
        )
        return end if listed.offset < 0 else listed.offset

    async def _wait_at_deleted_input(self) -> None:
        """Stay stopped while unprocessed records are deleted, until later offsets are committed on a user's request."""
        topic, name = self.partition.topic_partition.topic, self._transform.name
        fix = f"rpk transform resume {shlex.quote(name)} continues without them"
        has_stopped = False
        while (offset := min(self._written_upto)) < (first := self.partition.log_start_offset):
            text = f"offsets {offset} to {first - 1} were deleted before they were transformed"
            failure = Failure(problem=Problem.ERROR, message=f"{text}; {fix}", offset=offset)
            if self._is_new(failure):
                self._counters.failures += 1
                self._context.logs.note(name, ERROR, f"{self._location(failure)}: {failure.message}")
            self._failure, self._errored, has_stopped = failure, True, True
            INPUT_DELETED.report(topic, f"transform {name}, partition {self._index}: {text}", fix=fix)
            await asyncio.sleep(GAP_CHECK_S)
            self._written_upto = [
                max(written, self._context.offsets.get(self._offset_key(output)) or 0)
                for output, written in enumerate(self._written_upto)
            ]
        if has_stopped:
            self._failure, self._errored = None, False
            INPUT_DELETED.clear(topic)

    # ---- reading

    async def _wait_for_records(self, position: int) -> None:
        """Wait, without polling, until committed data exists at `position`."""
        partition = self.partition
        while partition.readable_upto(READ_COMMITTED) <= position:
            self._errored = False  # no failing record remains
            arrival = _RecordWaiter(position)
            partition.waiters.fetches[arrival] = None
            try:
                await arrival.event.wait()
            finally:
                partition.waiters.fetches.pop(arrival, None)
            if not partition.leads or partition.failed:
                raise _LeadershipLost

    async def _read(self, position: int) -> tuple[bytes, int]:
        """Return whole batches, starting with the one that contains `position`, and the offset after them."""
        bytes_max = 1 if self._errored else READ_BYTES
        if position < archived_upto(self.partition):
            archived = await self._context.partitions.read_archived(self.partition, position, bytes_max)
            if archived is not None:
                data = await self._context.worker.run(self, lambda _: archived.committed())
                return data, archived.batches.next_offset
        fetched = await load_records(
            self._transform.name, self.partition, position, bytes_max, READ_COMMITTED
        )
        if fetched is None:
            return b"", position
        aborted = AbortedTransactions(self.partition.aborted_transactions(position, fetched.next_offset))
        data = await self._context.worker.run(self, lambda _: aborted.filter_out(fetched.checked()))
        return data, fetched.next_offset

    # ---- writing

    async def _write_result(self, result: Result, batches: bytes, upto: int) -> None:
        """Write the results of the input below `upto`. Dead letters go first, as writing the outputs advances
        the offsets.
        """
        if result.left_out:
            await self._skip_failed(result.left_out, batches)
        await self._write(result.outputs, upto)

    async def _write(self, outputs: Sequence[Output], upto: int) -> None:
        """Append the outputs of the input below `upto` in order, and record the progress. Raises `OperatingError`."""
        size, before = sum(len(output.records) for output in outputs), min(self._written_upto)
        self._context.write_budget.take(size)
        try:
            outcomes = await asyncio.gather(
                *(
                    self._write_topic(index, [batch for batch in outputs if batch.topic == index], upto)
                    for index in range(len(self._written_upto))
                ),
                return_exceptions=True,
            )
        finally:
            self._context.write_budget.release(size)
        for end in outcomes:
            if isinstance(end, BaseException):
                raise end
        self._counters.write_bytes += size
        if min(self._written_upto) > before:
            self._errored, self._retry_s = False, RETRY_S

    async def _write_topic(self, index: int, outputs: Sequence[Output], upto: int) -> None:
        if self._written_upto[index] >= upto:
            return  # already written before another output failed, or by the previous leader
        topic = self._transform.output_topics[index]
        try:
            for output in outputs:
                await self._context.client.append_packed(
                    topic,
                    self._target(topic),
                    output.records,
                    record_count=output.record_count,
                    codec=CODECS[self._transform.compression],
                )
        except AppendRefused as error:
            if error.code in RECORD_ERRORS:
                raise _OutputRejected(str(error), upto) from error
            raise
        self._written_upto[index] = upto
        self._context.offsets.note(self._offset_key(index), upto, self.partition)

    def _target(self, topic: str) -> int:
        """Return the output partition: the input partition modulo the partition count, skipping disabled ones."""
        count = self._context.partition_count(topic)
        if not count:
            raise OperatingError(f"topic {topic} does not exist any more")
        for step in range(count):
            partition = (self._index + step) % count
            if not self._context.is_disabled(topic, partition):
                return partition
        raise OperatingError(f"all partitions of topic {topic} are disabled")

    # ---- failed records

    def _should_retry(self, result: Result, position: int) -> bool:
        """Return whether to retry the record immediately in a new process, because it may not be the cause.

        A process can be killed or stalled from outside, or run out of memory because of earlier records. That
        is unlikely to happen twice at the same record.
        """
        may_be_external = result.failure is not None and result.failure.problem in (
            Problem.EXIT,
            Problem.MEMORY,
        )
        waits_there = self._errored and self._skip_policy is None  # it will be retried anyway
        retry = (may_be_external or result.stalled) and self._died_at != position and not waits_there
        self._died_at = position if retry else -1
        return retry

    async def _apply_error_policy(
        self, failure: Failure, batches: bytes, position: int, result: Result
    ) -> int:
        """Apply the error policy to a failed record: raise `_Stopped`, or return the offset to continue from."""
        offset, logs, name = failure.offset, self._context.logs, self._transform.name
        if self._is_new(failure):
            await logs.log_lines_of(name, result.last_lines)
        if offset is None or self._skip_policy is None:
            self._counters.execution_errors += 1
            raise _Stopped(failure, result.ran_s)
        try:
            await self._skip_failed([failure], batches)
        except _OutputRejected as on_rejected:
            retry = Failure(problem=Problem.OUTPUT, message=str(on_rejected), offset=offset)
            raise _Stopped(retry, result.ran_s) from on_rejected
        logs.note(
            name, WARN, f"{self._location(failure)}: {failure.message}; the record {self._skip_policy[1]}"
        )
        await self._write((), offset + 1)
        return max(offset + 1, position)

    async def _skip_failed(self, failures: Sequence[Failure], batches: bytes) -> None:
        """Count failed records and write them to the dead-letter topic, if there is one.

        Records that were already handled are ignored. Raises `_OutputRejected` if the dead-letter topic rejects a
        record.
        """
        new = {
            each.offset: each
            for each in failures
            if each.offset is not None and each.offset >= self._skipped_upto
        }
        if self._transform.on_error == DEAD_LETTER and new:
            groups = await self._context.worker.run(self, lambda _: self._build_dead_letters(new, batches))
            while groups:
                await self._send_dead_letters(groups)
        for offset, failure in new.items():
            self._failure, self._skipped_upto = failure, offset + 1
        self._counters.execution_errors += len(new)
        if new:
            name, action = (
                self._transform.name,
                "dead-lettered" if self._transform.on_error == DEAD_LETTER else "skipped",
            )
            RECORDS_FAILING.report(
                self.partition.topic_partition.topic,
                f"transform {name} {action} the record at offset {max(new)} of partition {self._index}",
                fix=f"rpk transform logs {shlex.quote(name)} shows the errors; correct the code or the producer",
            )

    async def _send_dead_letters(self, groups: list[list[_DeadLetter]]) -> None:
        """Append the last group to the dead-letter topic, or split it in half if it is rejected."""
        letters, topic = groups.pop(), self._transform.dead_letter
        try:
            records = [
                each.record._replace(headers=(*each.record.headers, *each.error_headers)) for each in letters
            ]
            await self._context.client.append(topic, self._target(topic), records)
        except AppendRefused as error:
            if error.code not in RECORD_ERRORS:
                raise
            if len(letters) > 1:
                middle = len(letters) // 2
                groups += letters[middle:], letters[:middle]
                return
            letter = letters[0]
            if not letter.error_headers:
                text = f"{topic} rejected the dead-letter record: {error}"
                raise _OutputRejected(text, letter.offset + 1) from error
            groups.append(
                [letter._replace(error_headers=())]
            )  # the record may fit without the added headers; the log has the error
        else:
            self._skipped_upto = letters[-1].offset + 1

    def _build_dead_letters(self, failures: Mapping[int, Failure], batches: bytes) -> list[list[_DeadLetter]]:
        """Build the dead letters, grouped per append in reverse order. Runs on the batch worker's thread."""
        groups: list[list[_DeadLetter]] = []
        size = DEAD_LETTER_BYTES
        offsets = sorted(failures)
        for at, header in iter_headers(batches):
            first = bisect_left(offsets, header.base_offset)
            if header.is_control or first == bisect_right(offsets, header.last_offset):
                continue
            for record in iter_records(batches, at):
                failure = failures.get(record.offset)
                if failure is None:
                    continue
                letter = self._dead_letter(record, failure)
                if size >= DEAD_LETTER_BYTES:
                    groups.append([])
                    size = 0
                groups[-1].append(letter)
                size += len(record.key or b"") + len(record.value or b"") + len(failure.message)
        return groups[::-1]

    def _dead_letter(self, record: Record, failure: Failure) -> _DeadLetter:
        topic, partition = self.partition.topic_partition
        error_headers = (
            ("transform.name", self._transform.name.encode()),
            ("transform.error", failure.message.encode("utf-8", "replace")),
            ("transform.topic", topic.encode()),
            ("transform.partition", b"%d" % partition),
            ("transform.offset", b"%d" % record.offset),
        )
        original = NewRecord(record.key, record.value, record.headers, record.timestamp)
        return _DeadLetter(record.offset, original, error_headers)
