"""Schedules the writes to Iceberg tables. The leader of a topic's partition 0 writes all its partitions (ADR
42).

At each commit interval, a write cycle (`topic_turn`) sends the topic's new records to a worker process with
pyarrow and pyiceberg. The table itself stores the offsets that it contains. There is no other state, so it is
harmless if two brokers both believe that they are the leader.
"""

import asyncio
import logging
from collections.abc import AsyncIterator, Callable, Coroutine, Iterator, Mapping, Sequence
from contextlib import asynccontextmanager
from functools import partial
from typing import Any, NamedTuple
from uuid import UUID

from engine.base.errors import OperatingError
from engine.base.tasks import TaskSet
from engine.client.client import Client
from engine.controller.runtime import Controller
from engine.controller.tables.topics import TopicMetadata
from engine.lakehouse.mode import has_table
from engine.lakehouse.settings import TableSettings
from engine.lakehouse.table_drops import TableDropper
from engine.lakehouse.topic_turn import TableState, WriteCycle, dead_letter_table
from engine.lakehouse.worker_process import Session, WorkerProcess
from engine.metrics.sources import TableSample
from engine.partition.manager import PartitionManager
from engine.registry.store import Store
from engine.rpc.messages import TableInvalidRecords
from engine.rpc.network import RpcNetwork

logger = logging.getLogger(__name__)

TARGET_LAG = "redpanda.iceberg.target.lag.ms"
POLL_S = 1.0
"""Maximum interval between checks for topics that are due."""
UNMOUNT_RETRY_S = 10.0
"""Maximum interval between attempts to write a failing table for which an unmount waits."""
CYCLES_MAX = 4
"""Maximum number of tables written concurrently."""
RETRIES_MAX = 2
"""Separate concurrency limit for drops and for tables whose last write failed, so they delay no healthy table."""
ROWS_BYTES_MAX = 128 << 20
"""Limit on uncommitted rows in a host's workers, divided among shards and cycles. Each commits early at its share."""
SHARD_ROWS_BYTES_MIN = 16 << 20
"""A smaller share would produce many small data files."""
IDLE_S = 300.0
"""The worker process exits after being idle for this long."""
DROP_STEP = "the table of a deleted topic with this name to be dropped"
INVALID_REPORT_S = 24 * 3600.0
"""How long invalid records are reported to operators."""


class TablesConfig(NamedTuple):
    """The table configuration from the cluster properties."""

    tables: TableSettings
    interval_s: float
    """Interval between commits to a table."""


class TopicTables:
    """The scheduler for all tables that this broker writes. `close` it before the client. Loop thread only."""

    def __init__(
        self,
        *,
        controller: Controller,
        partitions: PartitionManager,
        network: RpcNetwork,
        client: Client,
        schemas: Store,
        tables_config: Callable[[], TablesConfig | None],
        shard_count: int,
    ) -> None:
        """`tables_config` is polled for the current configuration, and returns None while tables are disabled."""
        self._controller = controller
        self._partitions = partitions
        self._client = client
        self._schemas = schemas
        self._tables_config = tables_config
        self._rows_bytes_max = max(ROWS_BYTES_MAX // shard_count, SHARD_ROWS_BYTES_MIN)
        self._topics: dict[object, TableState] = {}
        self._dropper = TableDropper(controller, network)
        self._worker: WorkerProcess | None = None
        self._used_s = 0.0
        self._cycles: dict[str, asyncio.Task[None]] = {}
        """The running or queued task of each table, by table name."""
        self._busy: set[UUID] = set()
        """The IDs of the topics of those tasks."""
        self._slots = asyncio.Semaphore(CYCLES_MAX)
        self._retry_slots = asyncio.Semaphore(RETRIES_MAX)
        self._writing = 0
        """Number of write cycles that hold a slot."""
        self._dropping = 0
        """Number of drops that hold a slot."""
        self._tasks = TaskSet()

    def start(self) -> None:
        self._tasks.spawn(self._run(), name="tables")

    async def close(self) -> None:
        """Cancel running writes and stop the worker process."""
        await self._tasks.stop()
        await self._stop_worker()

    async def _stop_worker(self) -> None:
        cycles = list(self._cycles.values())
        for cycle in cycles:
            cycle.cancel()
        if cycles:
            await asyncio.wait(cycles)
        worker, self._worker = self._worker, None
        if worker is not None:
            await worker.close()

    def offsets(self, topic_id: UUID) -> Mapping[int, int] | None:
        """Return the table's offset for each partition, or None if this broker does not write it or has not
        loaded it.

        A deleted topic has empty offsets while this broker still works on its table, which delays the drop.
        """
        if topic_id not in self._controller.topic_by_id:
            return {} if topic_id in self._busy else None
        state = self._topics.get(topic_id)
        if state is None or state.table is None:
            return None
        # Count trailing transaction markers and aborted records as written: they never reach the table.
        return state.table if state.waiting_bytes else dict(state.next_offsets)

    def samples(self) -> Iterator[TableSample]:
        """Yield metrics for the topics that this broker writes."""
        for topic in self._controller.topics.values():
            state = self._topics.get(topic.topic_id)
            if state is not None:
                served = self._partitions.served(topic.name)
                end_offsets = state.end_offsets | {
                    index: each.high_watermark for index, each in served.items()
                }
                lag = sum(
                    max(end - state.next_offsets.get(index, 0), 0) for index, end in end_offsets.items()
                )
                yield TableSample(topic.name, state.rows, state.invalid_count, state.commits, lag)

    def faults(self) -> Iterator[tuple[str, str]]:
        """Yield (topic, reason) for each table whose writes are failing or stalled."""
        for topic in self._controller.topics.values():
            state = self._topics.get(topic.topic_id)
            if state is not None and (problem := state.problem()):
                yield topic.name, problem

    def invalid_records(self) -> Iterator[TableInvalidRecords]:
        """Yield the topics in which this broker recently found invalid records."""
        now_s = asyncio.get_running_loop().time()
        for topic in self._controller.topics.values():
            state = self._topics.get(topic.topic_id)
            if state is not None and state.invalid_count and now_s < state.invalid_at_s + INVALID_REPORT_S:
                table = dead_letter_table(topic) or ""
                if self._worker is not None:
                    table = self._worker.settings.table_name(table)
                yield TableInvalidRecords(topic.name, state.invalid_count, table, state.invalid_reason)

    async def _run(self) -> None:
        while True:
            tables_config = self._tables_config()
            if self._worker is not None and self._is_worker_obsolete(self._worker, tables_config):
                await self._stop_worker()
            led = [] if tables_config is None else list(self._topics_led_here())
            self._topics = {each.topic_id: self._topics.get(each.topic_id) or TableState() for each in led}
            drops = self._dropper.due()
            if tables_config is not None:
                open_session = partial(self._drop_session, tables_config.tables)
                for drop in drops:
                    if drop.name not in self._cycles:  # the topic's last cycle would recreate the table
                        self._start(drop.name, drop.topic_id, partial(self._dropper.drop, drop, open_session))
                self._start_writes(led, tables_config)
            await asyncio.sleep(POLL_S if tables_config is None else min(POLL_S, tables_config.interval_s))

    def _start_writes(self, topics: Sequence[TopicMetadata], config: TablesConfig) -> None:
        now_s, awaiting_drop = asyncio.get_running_loop().time(), self._dropper.pending_names()
        for topic in topics:
            state = self._topics[topic.topic_id]
            next_s = now_s + self._interval_s(topic, state, config)
            state.next_s = min(state.next_s, next_s)  # the interval may have been lowered
            if topic.name in awaiting_drop:
                if state.step != DROP_STEP:
                    state.begin_step(DROP_STEP)
            elif topic.name not in self._cycles and now_s >= state.next_s:
                state.next_s = next_s
                self._start(topic.name, topic.topic_id, partial(self._write, topic, state, config.tables))
            self._log_problem(topic.name, state)

    def _interval_s(self, topic: TopicMetadata, state: TableState, config: TablesConfig) -> float:
        """Return the time between the starts of the topic's write cycles."""
        lag_ms = topic.configs.get(TARGET_LAG)
        interval_s = config.interval_s if lag_ms is None else int(lag_ms) / 2000
        if self._controller.state.mounts.is_leaving(topic.topic_id):  # no more records will fill the commit
            return min(interval_s, UNMOUNT_RETRY_S) if state.fault else 0.0
        return interval_s

    def _topics_led_here(self) -> Iterator[TopicMetadata]:
        """Yield the topics with tables whose partition 0 this broker leads."""
        for topic in self._controller.topics.values():
            if has_table(topic.configs) and 0 in self._partitions.served(topic.name):
                yield topic

    def _is_worker_obsolete(self, worker: WorkerProcess, tables_config: TablesConfig | None) -> bool:
        if tables_config is None or worker.settings != tables_config.tables:
            return True
        # Keep the worker after an error: it may hold a commit whose outcome is unknown.
        is_needed = self._writing or self._dropping or any(state.fault for state in self._topics.values())
        return not is_needed and asyncio.get_running_loop().time() > self._used_s + IDLE_S

    def _worker_for(self, tables: TableSettings) -> WorkerProcess:
        if self._worker is None:
            self._worker = WorkerProcess(tables)
        self._used_s = asyncio.get_running_loop().time()
        return self._worker

    def _start(self, name: str, topic_id: UUID, work: Callable[[], Coroutine[Any, Any, None]]) -> None:
        def finished(_cycle: asyncio.Task[None]) -> None:
            del self._cycles[name]
            self._busy.remove(topic_id)

        cycle = self._cycles[name] = asyncio.get_running_loop().create_task(work(), name=f"table {name}")
        self._busy.add(topic_id)
        cycle.add_done_callback(finished)

    @asynccontextmanager
    async def _drop_session(self, tables: TableSettings) -> AsyncIterator[Session]:
        async with self._retry_slots:
            self._dropping += 1
            try:
                async with self._worker_for(tables).session() as session:
                    yield session
            finally:
                self._dropping -= 1

    async def _write(self, topic: TopicMetadata, state: TableState, tables: TableSettings) -> None:
        cycle = WriteCycle(
            topic,
            state,
            client=self._client,
            schemas=self._schemas,
            rows_bytes_max=lambda: self._rows_bytes_max // self._writing,
            is_deleted=lambda: topic.topic_id not in self._controller.topic_by_id,
        )
        try:
            if await cycle.is_needed():
                state.begin_step("other tables to finish their commits", is_queued=True)
                async with self._retry_slots if state.fault else self._slots:
                    self._writing += 1
                    try:
                        await cycle.run(self._worker_for(tables))
                    finally:
                        self._writing -= 1
        except asyncio.CancelledError:
            state.table = None
            raise
        except OperatingError as error:
            state.table, state.fault = None, str(error)
        except Exception as error:  # a bug must fail only this topic's write cycle
            fault = (
                f"internal error ({type(error).__name__}); see the log of the broker that leads partition 0"
            )
            if fault != state.fault:
                logger.exception("cannot write topic %s to its table", topic.name)
            state.table, state.fault = None, fault
        else:
            state.fault = ""
        finally:
            state.begin_step("")
        self._log_problem(topic.name, state)

    def _log_problem(self, topic: str, state: TableState) -> None:
        problem = state.problem()
        if problem != state.logged_problem:
            state.logged_problem = problem
            if problem:
                logger.warning("cannot write topic %s to its table: %s", topic, problem)
            else:
                logger.info("resumed writing topic %s to its table", topic)
