"""Application of the controller log: every broker replays committed records, then updates its local
partitions.

Responses to commands wait for both steps, so a client sees the result of its request. Until the broker knows
its node id, only the state is updated; `activate` then reconciles the local partitions with it.
"""

import asyncio
import logging
from collections.abc import Callable, Mapping, Sequence
from itertools import groupby
from uuid import UUID

from engine.base.errors import OperatingError
from engine.base.os_conditions import report_cause
from engine.base.pace import paced
from engine.base.tasks import BackgroundTask, end_tasks
from engine.controller.effects import Effects
from engine.controller.errors import ControllerUnavailable
from engine.controller.record_log import RecordLog
from engine.controller.tables import acls, roles, users
from engine.controller.tables.cluster_config import ClusterConfigChanged
from engine.controller.tables.records import Json, Record
from engine.controller.tables.snapshot import SnapshotPart
from engine.controller.tables.state import CODEC, ClusterState
from engine.controller.tables.topics import TopicDeleted, TopicMetadata
from engine.model.ids import TopicId
from engine.storage.error_policy import Operation, log_error
from engine.storage.errors import CorruptFile, StorageSuspended, UnreadableFile

logger = logging.getLogger(__name__)

READ_RECORDS_MAX, READ_BYTES_MAX = 5_000, 1 << 20
"""Limits of one log read. They are large because starting within a batch costs as much as reading the whole batch."""
BATCH_RECORDS_MAX = 100
"""Records applied per event loop iteration."""
EFFECTS_PER_ITERATION = 5
"""Records applied to local partitions per event loop iteration; each may create a directory."""
BATCH_BYTES_MAX = 64 * 1024
"""Larger batches are decoded in a thread: a topic with tens of thousands of partitions is one record."""
REPAIR_S_MAX = 60.0
"""The broker stops if a corrupt log is not repaired within this time."""
REPAIR_POLL_S = 0.2
OPEN_RETRY_S = 1.0

ACCESS_RECORDS = (
    SnapshotPart,
    ClusterConfigChanged,
    *(kind.type for table in (acls, roles, users) for kind in table.KINDS),
)

_Entry = tuple[int, bytes | None, bytes | None]
"""Offset, key and value of a record."""


def _decoded(entries: Sequence[_Entry]) -> list[Record]:
    return [CODEC.decode(key, value) for _, key, value in entries]


class Applier:
    """The task that applies committed controller records to the state and to local partitions. Event loop
    thread only.
    """

    def __init__(self, *, log: RecordLog, state: ClusterState, changed: Callable[[], None]) -> None:
        """`changed` is called after each change of the state, and again once this broker's partitions follow it."""
        self._log = log
        self._state = state
        self._changed = changed
        self._effects: Effects | None = None
        self.lock = asyncio.Lock()
        """Held while records are applied. Acquire it to keep the state from changing."""
        self._wakeup = asyncio.Event()
        self._waiting: list[tuple[int, asyncio.Future[None]]] = []
        self._task: asyncio.Task[None] | None = None
        self._open_retries = BackgroundTask(self._retry_opens, "replica open retries")
        self._snapshot_start: int | None = None
        self._skipped_to_snapshot = False
        """Whether records were skipped, and the snapshot that replaces them is not applied yet."""
        self._announced_config_version = 0
        self.applied = log.start
        """Offset of the next record to apply."""
        self.replayed = log.start
        """Offset of the next record to replay into the state. It is ahead of `applied` while partitions are opened."""
        self.access_offset = 0
        """The offset after the last replayed record that may change who is allowed to do what."""
        self.records_in_log = 0
        """Records applied since the last snapshot, and those of the snapshot."""
        self.failures: dict[UUID | None, str] = {}
        """Errors while changing this broker's partitions, by topic id; the writer clears them before each command."""
        self.before_record: list[Callable[[Record, int], None]] = []
        """Callbacks run with each record and its offset, while the state is still the one before it."""
        self.on_records: list[Callable[[Sequence[Record]], None]] = []
        """Callbacks run after records are replayed, before partitions are opened or deleted."""
        self.on_topics_deleted: list[Callable[[Sequence[TopicMetadata]], None]] = []
        self.on_cluster_config: list[Callable[[Mapping[str, Json], int], None]] = []
        self.on_failure: Callable[[Exception], None] | None = None

    @property
    def replicas_changed(self) -> int:
        """Counts the local replicas that were opened, closed or deleted."""
        return 0 if self._effects is None else self._effects.replicas_changed

    @property
    def is_deleting(self) -> bool:
        """Whether a batch of replicas is being deleted, and is not overdue."""
        return self._effects is not None and asyncio.get_running_loop().time() < self._effects.deletion_due

    # ---- starting and stopping

    def start(self) -> None:
        """Start following the log."""
        self._task = asyncio.get_running_loop().create_task(self._follow(), name="controller applier")

    async def close(self) -> None:
        """Stop following the log, and cancel pending waits."""
        task, self._task = self._task, None
        await end_tasks(task)
        await self._open_retries.stop()
        for _, future in self._waiting:
            future.cancel()
        self._waiting = []

    async def activate(self, effects: Effects) -> None:
        """Reconcile the local partitions with the state, and apply every later record to them too."""
        async with self.lock:
            await effects.reconcile()
            self._effects = effects
            self._partitions_changed()

    def wake(self) -> None:
        """Check for newly committed records."""
        self._wakeup.set()

    async def wait(self, offset: int) -> None:
        """Wait until every record below `offset` is applied. The caller sets the deadline."""
        if self._has_applied(offset):
            return
        future: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        # Waits that timed out would otherwise accumulate while nothing is applied.
        self._waiting = [entry for entry in self._waiting if not entry[1].done()]
        self._waiting.append((offset, future))
        self._wakeup.set()
        await future

    def _has_applied(self, offset: int) -> bool:
        return self.applied >= offset and not self._skipped_to_snapshot

    async def catch_up(self) -> None:
        """Apply all committed records. Raises `UnknownRecord` or an error of the log."""
        async with self.lock:
            while self.applied < self._log.committed:
                await self._apply_next_batch()
                await asyncio.sleep(0)

    # ---- following

    async def _follow(self) -> None:
        try:
            while True:
                await self._wakeup.wait()
                self._wakeup.clear()
                await self._catch_up_after_repair()
        except asyncio.CancelledError:
            raise
        except Exception as error:
            logger.critical("cannot apply the controller log", exc_info=error)
            for _, future in self._waiting:
                if not future.done():
                    future.set_exception(ControllerUnavailable("cannot apply the controller log"))
            self._waiting = []
            if self.on_failure is not None:
                self.on_failure(error)

    async def _catch_up_after_repair(self) -> None:
        """Catch up once a shortage has passed. If the log is corrupt, wait up to `REPAIR_S_MAX` for its repair."""
        deadline = asyncio.get_running_loop().time() + REPAIR_S_MAX
        while True:
            try:
                await self.catch_up()
            except StorageSuspended as error:
                report_cause(error, "reading the controller log")
                await asyncio.sleep(REPAIR_POLL_S)
            except CorruptFile as error:
                if asyncio.get_running_loop().time() > deadline:
                    raise
                logger.warning("waiting for other brokers to repair the controller log: %s", error)
                await asyncio.sleep(REPAIR_POLL_S)
            else:
                return

    async def _apply_next_batch(self) -> None:
        if self.applied < self._log.start:
            # The log was trimmed beyond what was applied here: it continues with a snapshot.
            self.applied = self._log.start
            self._skipped_to_snapshot = True
        try:
            read = self._read_next_batch()
        except UnreadableFile:
            raise
        except OSError as error:
            raise log_error("the controller log", Operation.RESUME, error) from error
        if not read:
            self._advance_to(self._log.committed)  # only control batches
            return
        for first in range(0, len(read), BATCH_RECORDS_MAX):
            if first:
                await asyncio.sleep(0)
            batch = read[first : first + BATCH_RECORDS_MAX]
            if sum(len(value or b"") for _, _, value in batch) > BATCH_BYTES_MAX:
                records = await asyncio.to_thread(_decoded, batch)
            else:
                records = _decoded(batch)
            await self._apply(records, [offset for offset, _, _ in batch])
            self._advance_to(batch[-1][0] + 1)

    def _read_next_batch(self) -> list[_Entry]:
        entries = []
        size = 0
        for offset, key, value, _ in self._log.read(self.applied):
            entries.append((offset, key, value))
            size += len(value or b"")
            if len(entries) >= READ_RECORDS_MAX or size >= READ_BYTES_MAX:
                break
        return entries

    def _advance_to(self, offset: int) -> None:
        self.applied = offset
        if not self._skipped_to_snapshot:
            self.replayed = offset
        remaining = []
        for awaited, future in self._waiting:
            if not self._has_applied(awaited):
                remaining.append((awaited, future))
            elif not future.done():
                future.set_result(None)
        self._waiting = remaining

    async def _apply(self, records: Sequence[Record], offsets: Sequence[int]) -> None:
        deleted_topics: dict[UUID, TopicMetadata] = {}
        snapshot_start: int | None = None
        for record, offset in zip(records, offsets, strict=True):
            if isinstance(record, TopicDeleted):
                deleted_topics[record.topic_id] = self._state.topics.by_id[TopicId(record.topic_id)]
            for observer in self.before_record:
                observer(record, offset)
            if self._effects is not None:
                self._effects.announce(record)
            self._state.replay(record)
            self.records_in_log += 1
            self.access_offset = offset + 1 if isinstance(record, ACCESS_RECORDS) else self.access_offset
            if isinstance(record, SnapshotPart):
                snapshot_start = self._track_snapshot_part(record, offset) or snapshot_start
        if snapshot_start is not None or not self._skipped_to_snapshot:
            self.replayed = offsets[-1] + 1
        self._changed()
        is_started = self._task is not None
        if is_started and any(isinstance(record, (ClusterConfigChanged, SnapshotPart)) for record in records):
            self.announce_config()
        for listener in self.on_records:
            listener(records)
        if deleted_topics:
            for deleted in self.on_topics_deleted:
                deleted(list(deleted_topics.values()))
        effects = self._effects
        if effects is not None:
            if snapshot_start is not None and self._skipped_to_snapshot:
                await effects.reconcile()
            await self._update_partitions(effects, records, deleted_topics)
            self._partitions_changed()
        if snapshot_start is not None:
            self._skipped_to_snapshot = False
            if snapshot_start > self._log.start:
                await self._trim(snapshot_start)

    async def _update_partitions(
        self, effects: Effects, records: Sequence[Record], deleted_topics: Mapping[UUID, TopicMetadata]
    ) -> None:
        """Apply the records to the local partitions, given the metadata of the topics that they deleted."""
        for are_deletions, chunk in groupby(records, lambda record: isinstance(record, TopicDeleted)):
            if are_deletions:
                topics = [
                    deleted_topics[record.topic_id] for record in chunk if isinstance(record, TopicDeleted)
                ]
                self.failures.update(await effects.delete(topics))
                continue
            async for record in paced(chunk, EFFECTS_PER_ITERATION):
                failure = await effects.apply(record)
                if failure is not None:
                    self.failures[getattr(record, "topic_id", None)] = failure

    def _partitions_changed(self) -> None:
        self._changed()
        if self._effects is not None and self._effects.pending_opens:
            self._open_retries.start()

    async def _retry_opens(self) -> None:
        while (effects := self._effects) is not None and effects.pending_opens:
            await asyncio.sleep(OPEN_RETRY_S)
            async with self.lock:
                await effects.retry_opens()
                self._changed()

    def _track_snapshot_part(self, part: SnapshotPart, offset: int) -> int | None:
        """Track a snapshot part. Once the snapshot is complete, return its first offset."""
        if part.index == 0:
            self._snapshot_start = offset
        if part.index + 1 < part.count or self._snapshot_start is None:
            return None
        begin, self._snapshot_start = self._snapshot_start, None
        self.records_in_log = part.count
        return begin

    async def _trim(self, offset: int) -> None:
        try:
            await self._log.trim_prefix(offset)
        except OperatingError as error:
            logger.warning("cannot delete the controller log's records below its snapshot: %s", error)

    def announce_config(self) -> None:
        """Call `on_cluster_config` with the cluster property overrides, if they changed."""
        config = self._state.config
        if config.version == self._announced_config_version:
            return
        self._announced_config_version = config.version
        for changed in self.on_cluster_config:
            changed(config.values, config.version)
