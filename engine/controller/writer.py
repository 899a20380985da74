"""Execution of commands on the controller leader: one task takes them from a bounded queue, one at a time.

For each command it waits until all earlier records are applied, calls `decide`, appends the records, waits
for the applier, and responds. A command is therefore decided on the result of all earlier ones, and no client
sees a state that could be lost.

If an append's outcome is unknown for any reason other than lost leadership, the writer stops permanently
rather than continue from a state that the log may contradict.
"""

import asyncio
import logging
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from typing import Any

from engine.base.conditions import Kind
from engine.base.errors import OperatingError
from engine.base.tasks import end_tasks
from engine.controller.applier import Applier
from engine.controller.decisions.commands import Command, CreateTopics, DeleteTopics
from engine.controller.decisions.decide import decide
from engine.controller.decisions.decision import Decision
from engine.controller.decisions.limits import Limits
from engine.controller.decisions.weight import WEIGHT_MAX, weight
from engine.controller.errors import (
    ControllerBusy,
    ControllerError,
    ControllerLogRefused,
    ControllerLogSuspended,
    ControllerTimeout,
    ControllerUnavailable,
    LeadershipLost,
    NotController,
)
from engine.controller.record_log import RecordLog
from engine.controller.tables.records import Record
from engine.controller.tables.snapshot import parts_of
from engine.controller.tables.state import CODEC, ClusterState
from engine.controller.tables.topics import TopicCreated, TopicDeleted
from engine.partition.record_log import AppendRefused
from engine.wire.error_codes import ErrorCode

logger = logging.getLogger(__name__)

LOG_FAILED = Kind(
    name="controller_log_failed",
    area="disk",
    summary="a broker cannot write the cluster's metadata",
    fix="remove the cause of the failed write, then restart the broker",
    logger=logger,
    critical=True,
    log_level=logging.CRITICAL,
)

QUEUE_COMMANDS_MAX = 1_000
"""Queued commands; further ones are refused with `ControllerBusy`."""
APPLIED_SECONDS_MAX = 30.0
"""How long a new leader waits until the records of earlier leaders are committed and applied."""
APPEND_BYTES_MAX = 512 * 1024
"""Records of one command go to the log in batches of about this size; every prefix of them is a valid state."""
SNAPSHOT_AFTER_RECORDS = 5_000
"""A snapshot is written once the log has this many records and four times as many as the snapshot."""
CLOSE_SECONDS_MAX = 10.0
TEMPORARY_ERRORS = frozenset({ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.NOT_ENOUGH_REPLICAS})
"""Transient append errors: a leadership transfer or membership change is in progress, or too much is in flight."""

READ_INDEX = CreateTopics(topics=(), validate_only=True)
"""Requests the last committed offset. It is an empty command, which changes nothing."""

Encoded = tuple[bytes | None, bytes | None]
"""Key and value of a record of the log."""


def _decide_and_encode(
    state: ClusterState, command: Command, limits: Limits
) -> tuple[Decision, list[Encoded]]:
    decision = decide(state, command, limits)
    return decision, [CODEC.encode(record) for record in decision.records]


def _snapshot(records: Sequence[Record]) -> list[Encoded]:
    return [CODEC.encode(part) for part in parts_of(records, CODEC)]


@dataclass(slots=True)
class _Job:
    command: Command
    response: asyncio.Future[Decision]


def _ignore_result(response: asyncio.Future[Decision]) -> None:
    """Retrieve the exception, so that asyncio does not report it."""
    if not response.cancelled():
        response.exception()


class Writer:
    """The controller's single writer. Close it before the applier. Event loop thread only."""

    def __init__(
        self, *, log: RecordLog, state: ClusterState, applier: Applier, limits: Callable[[], Limits]
    ) -> None:
        """`limits` returns the topic defaults and bounds, and is called for each command."""
        self._log = log
        self._state = state
        self._applier = applier
        self._limits = limits
        self._queue: asyncio.Queue[_Job] = asyncio.Queue(QUEUE_COMMANDS_MAX)
        self._worker: asyncio.Task[None] | None = None
        self.broken: str | None = None
        """Why the writer has stopped permanently; None while it runs."""
        self.on_failure: Callable[[Exception], None] | None = None
        """Called when an internal error stops the writer; the shard should stop too."""
        self.may_bootstrap_cluster = True
        """Whether this broker may create a cluster. False if it belongs to one whose metadata it has lost."""

    # ---- starting and stopping

    def start(self) -> None:
        self._worker = asyncio.get_running_loop().create_task(self._work(), name="controller")

    async def close(self) -> None:
        """Refuse queued and new commands; the one being executed is finished first."""
        self._refuse_all("the broker is shutting down")
        worker, self._worker = self._worker, None
        if worker is None:
            return
        loop = asyncio.get_running_loop()
        last = _Job(command=CreateTopics(topics=()), response=loop.create_future())
        last.response.add_done_callback(_ignore_result)
        self._queue.put_nowait(last)
        waiting: set[asyncio.Future[Any]] = {last.response, worker}
        await asyncio.wait(waiting, timeout=CLOSE_SECONDS_MAX, return_when=asyncio.FIRST_COMPLETED)
        await end_tasks(worker)

    def failed(self, error: Exception) -> None:
        """Stop permanently, because this broker's state may be wrong."""
        logger.critical("the controller writer failed", exc_info=error)
        self._refuse_all("the controller writer failed")
        if self.on_failure is not None:
            self.on_failure(error)

    def _refuse_all(self, reason: str) -> None:
        self.broken = reason
        while not self._queue.empty():
            self._refuse(self._queue.get_nowait())

    def _refuse(self, job: _Job) -> None:
        if not job.response.done():
            job.response.set_exception(ControllerUnavailable(self.broken or "the controller is stopped"))

    # ---- submitting

    async def submit(self, command: Command, timeout_ms: int) -> Decision:
        """Execute the command if this broker is the controller leader. Raises `ControllerError`, `NotController` if it is not."""
        if command == READ_INDEX:
            return await self._read_index(timeout_ms)
        if self.broken is not None:
            raise ControllerUnavailable(self.broken)
        if not self._log.leading:
            raise NotController("this broker is not the controller leader")
        job = _Job(command=command, response=asyncio.get_running_loop().create_future())
        try:
            self._queue.put_nowait(job)
        except asyncio.QueueFull:
            raise ControllerBusy(f"the controller's command queue is full ({QUEUE_COMMANDS_MAX})") from None
        seconds = timeout_ms / 1000
        try:
            return await asyncio.wait_for(job.response, seconds)
        except TimeoutError:
            raise ControllerTimeout(f"the controller did not answer within {seconds:g} s") from None

    async def _read_index(self, timeout_ms: int) -> Decision:
        """Respond to `READ_INDEX` outside the queue, so that it works while the log cannot be written."""
        self._require_metadata()
        try:
            async with asyncio.timeout(timeout_ms / 1000):
                committed = await self._log.read_index() if self._log.leading else None
        except TimeoutError:
            raise ControllerTimeout(
                f"no majority confirmed the controller leader within {timeout_ms / 1000:g} s"
            ) from None
        if committed is None:
            raise NotController("this broker is not the controller leader")
        return Decision(records=[], topics=[], offset=committed - 1)

    # ---- executing

    async def _work(self) -> None:
        while True:
            job = await self._queue.get()
            if job.response.done():
                continue  # its deadline passed while it waited
            try:
                decision = await self._execute(job.command)
                if not job.response.done():
                    job.response.set_result(decision)
                await self._maybe_snapshot()
            except ControllerError as error:
                if not job.response.done():
                    job.response.set_exception(error)
            except asyncio.CancelledError:
                self._refuse(job)
                raise
            except Exception as error:  # noqa: BLE001 - a broken invariant: stop deciding, tell the shard
                self.failed(error)
                self._refuse(job)
                return

    async def _decide(self, command: Command) -> tuple[Decision, list[Encoded]]:
        """Return the decision and its encoded records. Heavy commands are decided in a thread."""
        limits = self._limits()
        if weight(self._state, command, limits) <= WEIGHT_MAX:
            return _decide_and_encode(self._state, command, limits)
        while True:
            end = self._log.end
            async with self._applier.lock:
                decided = await asyncio.to_thread(_decide_and_encode, self._state, command, limits)
            if self._log.end == end:
                return decided
            await self._wait_until_ready()  # another leader may have written meanwhile

    async def _wait_until_ready(self) -> None:
        """Wait until this broker can decide. Raises `NotController`."""
        if not self._log.leading:
            raise NotController("this broker is not the controller leader")
        await self._wait_until_applied()

    def _require_metadata(self) -> None:
        if self._state.features.cluster_uuid is None and not self.may_bootstrap_cluster:
            raise NotController(
                "the cluster's metadata is missing on this broker: it does not create a new cluster in its place"
            )

    async def _execute(self, command: Command) -> Decision:
        await self._wait_until_ready()
        self._require_metadata()
        decision, encoded = await self._decide(command)
        if encoded:
            self._applier.failures.clear()
            await self._write(encoded)
        failures = dict(self._applier.failures) if decision.records else {}
        decision = replace(decision, offset=self._applier.applied - 1)
        if not failures or len(self._state.brokers.by_id) > 1:
            return decision  # another broker may serve the partition
        undo = [
            TopicDeleted(topic_id=record.topic_id)
            for record in decision.records
            if isinstance(record, TopicCreated) and record.topic_id in failures
        ]
        if undo:
            await self._write([CODEC.encode(record) for record in undo])
        outcomes = [
            outcome
            if outcome.topic_id not in failures or isinstance(command, DeleteTopics)
            else replace(
                outcome, error=ErrorCode.KAFKA_STORAGE_ERROR, message=failures[outcome.topic_id], topic=None
            )
            for outcome in decision.topics
        ]
        return replace(decision, topics=outcomes)

    async def _wait_until_applied(self) -> None:
        """Wait until the records of earlier leaders are committed and applied: only then is the state complete."""
        end = self._log.end
        if self._applier.applied >= end:
            return
        try:
            async with asyncio.timeout(APPLIED_SECONDS_MAX):
                await self._applier.wait(end)
        except TimeoutError:
            raise NotController("the controller log has records that are not committed yet") from None

    async def _write(self, records: Sequence[Encoded]) -> None:
        """Append in batches, and wait until this broker has applied them."""
        batch: list[Encoded] = []
        used, is_partial = 0, False
        for index, record in enumerate(records):
            batch.append(record)
            used += len(record[1] or b"")
            if used < APPEND_BYTES_MAX and index + 1 < len(records):
                continue
            try:
                last = await self._append(batch)
            except ControllerError as error:
                if error.may_still_apply or not is_partial:
                    raise
                raise LeadershipLost(f"{error}; a part of the change was applied") from error
            await self._applier.wait(last + 1)
            batch, used, is_partial = [], 0, True

    async def _append(self, batch: list[Encoded]) -> int:
        try:
            return await self._log.append(batch)
        except AppendRefused as error:
            if not self._log.leading or error.code in TEMPORARY_ERRORS:
                raise NotController(f"the controller log is not accepting writes: {error}") from error
            raise ControllerLogRefused(f"cannot write the controller log: {error}") from error
        except ControllerLogSuspended:
            raise  # the log itself refuses appends while they could contradict the lost one
        except OperatingError as error:
            if not self._log.leading:
                raise LeadershipLost("controller leadership changed; the outcome is unknown") from error
            # The records may or may not be in the log: further decisions could contradict them after a restart.
            self.broken = f"the controller log failed: {error}"
            LOG_FAILED.report("", f"{self.broken}; no metadata changes until the broker is restarted")
            raise ControllerUnavailable(self.broken) from error

    async def _maybe_snapshot(self) -> None:
        record_count = self._applier.records_in_log
        if record_count < SNAPSHOT_AFTER_RECORDS:
            return
        records = list(self._state.snapshot())
        if record_count < 4 * len(records):
            return
        try:
            for part in await asyncio.to_thread(_snapshot, records):
                last = await self._append([part])
            await self._applier.wait(last + 1)
        except OperatingError as error:
            logger.warning("cannot write a snapshot to the controller log: %s", error)
