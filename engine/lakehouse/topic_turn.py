"""The write cycle of a topic's Iceberg table: reads newly committed records and sends them to the worker process."""

import asyncio
import logging
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from typing import Any

from engine.base.conditions import Kind
from engine.client.client import Client
from engine.client.errors import ReadRefused
from engine.client.next_record import CommittedRange
from engine.controller.tables.topics import READ_REPLICA, TopicMetadata
from engine.lakehouse.errors import TableError
from engine.lakehouse.mode import LATEST, MODE, Mode
from engine.lakehouse.settings import DEAD_LETTER_SUFFIX
from engine.lakehouse.worker_process import Session, WorkerProcess
from engine.model.topic_config import schema_context
from engine.registry.errors import RegistryError
from engine.registry.model import Schema, plain, qualified
from engine.registry.sources import source
from engine.registry.store import Store
from engine.registry.table import Table

logger = logging.getLogger(__name__)

TABLE_GAP = Kind(
    name="iceberg_records_deleted",
    area="iceberg",
    summary="records of {subject} were deleted before they were written to its table",
    fix="the table lacks these records; in future, trim the topic only up to what the table has, and repair a stalled table promptly",
    logger=logger,
    resource="topic",
    expires_s=600.0,
)
TABLE_AHEAD = Kind(
    name="iceberg_table_ahead",
    area="iceberg",
    summary="the table of {subject} has records that the topic has lost, so it omits new records with their offsets",
    fix="copy the records at these offsets into the table yourself once the topic has them, or recreate the table",
    logger=logger,
    resource="topic",
    critical=True,
    expires_s=600.0,
)

INVALID_ACTION = "redpanda.iceberg.invalid.record.action"
"""Name suffix of the dead-letter table, which holds invalid records."""
SPEC = "redpanda.iceberg.partition.spec"
READ_BYTES = 4 << 20
REQUEST_TIMEOUT_MS = 10_000
STALL_S = 60.0
"""A write cycle that waits this long for one step is reported as stalled."""
QUEUED_STALL_S = 300.0
"""The stall threshold while queued behind other tables, which takes longer on a broker with many."""
HISTORY_MAX = 200
"""Maximum number of schema versions sent to the worker to infer the branches of union columns."""
_STEP_DESCRIPTIONS = {
    "open": "the catalog to load the table",
    "commit": "the bucket and the catalog to accept a commit",
}


class TableState:
    """The progress and error state of one topic's table on this broker."""

    def __init__(self) -> None:
        self.table: Mapping[int, int] | None = None
        """The offsets stored in the table, by partition, or None if they must be loaded."""
        self.next_offsets: dict[int, int] = {}
        """The next offset to read, by partition. It is ahead of `table` when only transaction markers follow."""
        self.skipped_from: dict[int, int] = {}
        """Where each partition's unreadable records begin, until a later record is read.

        The table stays at that offset, since switching remote reads on can bring them back.
        """
        self.waiting_bytes = 0
        """Size of the uncommitted rows in the worker."""
        self.end_offsets: dict[int, int] = {}
        """The last known end offset of each partition."""
        self.rows = 0
        self.invalid_count = 0
        """Number of invalid records since this broker began writing the table."""
        self.invalid_reason = ""
        """Why the latest invalid record was rejected."""
        self.invalid_at_s = 0.0
        """When the latest invalid record was found."""
        self.commits = 0
        self.next_s = 0.0
        self.fault = ""
        """Why the last write cycle failed."""
        self.logged_problem = ""
        """The last `problem` that was logged."""
        self.is_commit_confirmed = False
        """Whether the table was read again after the latest commit. With a Hadoop catalog, another engine can overwrite a commit."""
        self.step = ""
        """The step that the current write cycle is waiting for; empty between cycles."""
        self.step_s = 0.0
        """When that wait started."""
        self.stall_s = STALL_S
        self.unreadable: dict[int, float] = {}
        """The partitions that have unwritten records but cannot be read, each with the time of its first failure."""

    def begin_step(self, step: str, *, is_queued: bool = False) -> None:
        """Record that the write cycle has advanced to `step`, which restarts the stall timer."""
        self.step, self.step_s = step, asyncio.get_running_loop().time()
        self.stall_s = QUEUED_STALL_S if is_queued else STALL_S

    def problem(self) -> str:
        """Return why the table is making no progress, or an empty string if it is healthy."""
        now_s = asyncio.get_running_loop().time()
        if self.fault:
            return self.fault
        if self.step and now_s > self.step_s + self.stall_s:
            return f"no progress for more than {self.stall_s:g} s: waiting for {self.step}"
        if stuck := [
            str(index) for index, since_s in sorted(self.unreadable.items()) if now_s > since_s + STALL_S
        ]:
            return f"records are waiting in partitions that cannot be read: {', '.join(stuck)}"
        return ""


class WriteCycle:
    """One write cycle for one topic's table. Loop thread only."""

    def __init__(
        self,
        topic: TopicMetadata,
        state: TableState,
        *,
        client: Client,
        schemas: Store,
        rows_bytes_max: Callable[[], int],
        is_deleted: Callable[[], bool],
    ) -> None:
        """`rows_bytes_max` returns the size of uncommitted rows at which the cycle must commit."""
        self._topic = topic
        self._context = schema_context(topic.configs)
        self._state = state
        self._client = client
        self._schemas = schemas
        self._rows_bytes_max = rows_bytes_max
        self._is_deleted = is_deleted
        self._needs_history = False
        self._subjects_sent: set[str] = set()

    async def is_needed(self) -> bool:
        """Return whether there are new records or the table must be reloaded. Raises `OperatingError`."""
        state, ranges = self._state, await self._ranges()
        return (
            state.table is None
            or not state.is_commit_confirmed
            or any(state.next_offsets.get(index, 0) < each.end_offset for index, each in ranges.items())
        )

    async def run(self, worker: WorkerProcess) -> None:
        """Write and commit the new records of all partitions. Raises `OperatingError`."""
        state, ranges = self._state, await self._ranges()
        mode = Mode.parse(self._topic.configs[MODE])
        subject = plain(qualified(self._context, mode.subject or f"{self._topic.name}-value"))
        open_request = await self._open_request(subject if mode.kind == LATEST else None)
        if self._is_deleted():
            return  # opening would recreate the table
        async with worker.session(
            lambda request: state.begin_step(_STEP_DESCRIPTIONS.get(request, "the table writer process"))
        ) as session:
            opened = await session.send_request("open", **open_request)
            offsets = {int(index): offset for index, offset in opened["offsets"].items()}
            if offsets != state.table:
                state.table, state.next_offsets = offsets, dict(offsets)
                state.skipped_from.clear()
                if any(offsets.get(index, 0) > each.end_offset for index, each in ranges.items()):
                    ranges = await self._ranges()  # the previous writer may have committed since
            state.waiting_bytes, state.is_commit_confirmed = 0, True
            self._needs_history = "needs_history" in opened
            await self._send_history([subject], session)
            for index, each in ranges.items():
                self._skip_to(index, each.start_offset)
            for index, each in ranges.items():
                await self._add(index, each, session)
            if state.waiting_bytes:
                await self._commit(session)

    async def _registry_table(self) -> Table:
        self._state.begin_step("the Schema Registry")
        return await self._schemas.table()

    async def _open_request(self, subject: str | None) -> dict[str, object]:
        """Build the worker's `open` request. If `subject` is set, its latest schema applies to all values."""
        topic, schema = self._topic, None
        if subject is not None:
            registered = await self._registry_table()
            versions = registered.live(registered.unaliased(subject))
            if not versions:
                raise TableError(f"the Schema Registry has no subject {subject}")
            schema = _text(registered, versions[-1].schema)
        return {
            "topic": topic.name,
            "topic_id": str(topic.topic_id),
            "origin": str(topic.topic_id if topic.origin is None else topic.origin.topic_id),
            # A restored compacted topic keeps its first offset, and continues at the end of what was restored.
            "first_offsets": {
                each.index: max(each.first_offset, each.returned_end) for each in topic.partitions
            },
            "archived_ends": {
                each.index: each.archive.end_offset for each in topic.partitions if each.archive is not None
            },
            "is_read_replica": READ_REPLICA in topic.configs,
            "mode": topic.configs[MODE],
            "schema": schema,
            "spec": topic.configs.get(SPEC),
            "misfits": dead_letter_table(topic),
        }

    async def _send_history(self, subjects: Iterable[str], session: Session) -> None:
        """Send the Avro schema versions of `subjects` to the worker, if it needs them."""
        if not self._needs_history:
            return
        registered = await self._registry_table()
        for subject in sorted(set(subjects) - self._subjects_sent):
            self._subjects_sent.add(subject)
            texts = []
            for version in registered.versions(registered.unaliased(subject))[-HISTORY_MAX:]:
                if version.schema.type.value == "AVRO":
                    with suppress(RegistryError):  # a referenced schema was deleted
                        texts.append(_text(registered, version.schema))
            await session.send_request("history", schemas=texts)

    async def _ranges(self) -> dict[int, CommittedRange]:
        """Return the committed offset range of each partition, omitting leaderless ones until the next cycle."""
        state, ranges = self._state, {}
        for partition in self._topic.partitions:
            index = partition.index
            state.begin_step(f"the leader of partition {index}")
            try:
                ranges[index] = await self._client.committed(
                    self._topic.name, index, timeout_ms=REQUEST_TIMEOUT_MS
                )
            except ReadRefused as error:
                logger.debug("cannot read %s-%d for its table: %s", self._topic.name, index, error)
                if state.end_offsets.get(index, 0) > state.next_offsets.get(index, 0):
                    state.unreadable.setdefault(index, asyncio.get_running_loop().time())
            else:
                state.end_offsets[index] = ranges[index].end_offset
                state.unreadable.pop(index, None)
                self._report_if_ahead(index, ranges[index].end_offset)
                if index in state.skipped_from and ranges[index].start_offset < state.next_offsets[index]:
                    state.next_offsets[index] = state.skipped_from.pop(index)
        return ranges

    def _report_if_ahead(self, index: int, end_offset: int) -> None:
        topic, written = self._topic, (self._state.table or {}).get(index, 0)
        if written > end_offset and READ_REPLICA not in topic.configs:  # a read replica's view may lag
            TABLE_AHEAD.report(topic.name, f"offsets {end_offset} to {written - 1} of {topic.name}-{index}")

    def _skip_to(self, index: int, start_offset: int) -> None:
        """Pass the records that can no longer be read, so that nothing waits for them."""
        topic, state = self._topic.name, self._state
        offset = state.next_offsets.get(index, 0)
        if offset < start_offset:
            state.next_offsets[index] = start_offset
            state.skipped_from.setdefault(index, offset)
            if state.table:  # a new table begins with the retained records
                TABLE_GAP.report(topic, f"offsets {offset} to {start_offset - 1} of {topic}-{index}")

    async def _add(self, index: int, committed_range: CommittedRange, session: Session) -> None:
        """Send one partition's new records to the worker."""
        topic, state = self._topic.name, self._state
        offset = state.next_offsets.get(index, 0)
        while offset < committed_range.end_offset:
            state.begin_step(f"the records of partition {index}")
            fetched = await self._client.read_batches(topic, index, offset, max_bytes=READ_BYTES)
            if self._is_deleted():
                break  # the records were read by name, and may be those of a new topic
            if fetched.next_offset <= offset:
                break  # a transaction is open
            if fetched.data:
                added = await self._add_batches(index, offset, fetched.data, session)
                state.waiting_bytes = added["bytes"]
            offset = state.next_offsets[index] = fetched.next_offset
            state.skipped_from.pop(index, None)
            if state.waiting_bytes >= self._rows_bytes_max():
                await self._commit(session)

    async def _add_batches(self, index: int, offset: int, batches: bytes, session: Session) -> dict[str, Any]:
        """Send batches to the worker, along with any schemas that it requests, and return its response."""
        added = await session.send_request("add", batches, partition=index, start=offset)
        if "unknown" in added:
            registered = await self._registry_table()
            for schema_key in added["unknown"]:
                if isinstance(schema_key, str):
                    versions = registered.with_guid(schema_key)
                    schema = versions[0].schema if versions else None
                else:
                    versions = registered.versions_with_id(self._context, schema_key)
                    schema = registered.schema(self._context, schema_key)
                text = None
                if schema is not None:
                    with suppress(
                        RegistryError
                    ):  # a referenced schema was deleted, so these records are invalid
                        text = _text(registered, schema)
                await session.send_request("schema", number=schema_key, schema=text)
                await self._send_history((each.subject for each in versions), session)
            added = await session.send_request("add", batches, partition=index, start=offset)
        return added

    async def _commit(self, session: Session) -> None:
        state = self._state
        if not state.table:
            state.skipped_from.clear()  # the first commit fixes where the table begins
        offsets = state.next_offsets | state.skipped_from
        committed = await session.send_request("commit", offsets=offsets)
        if committed["misfits"]:
            state.invalid_count += committed["misfits"]
            state.invalid_reason = committed["reason"]
            state.invalid_at_s = asyncio.get_running_loop().time()
            logger.warning(
                "%d records of topic %s do not fit its table; the latest: %s",
                *(committed["misfits"], self._topic.name, state.invalid_reason),
            )
        state.rows += committed["rows"]
        state.commits += 1
        state.table = offsets
        state.waiting_bytes, state.is_commit_confirmed = 0, False


def dead_letter_table(topic: TopicMetadata) -> str | None:
    """Return the name of the topic's dead-letter table, or None if invalid records are dropped."""
    return None if topic.configs.get(INVALID_ACTION) == "drop" else topic.name + DEAD_LETTER_SUFFIX


def _text(registered: Table, schema: Schema) -> tuple[str, str, tuple[tuple[str, str], ...]]:
    """Return a schema in the form of the worker's `SchemaText`."""
    resolved = source(registered, schema)
    return schema.type.value, resolved.text, resolved.references
