"""Runs the deployed transforms on this broker.

There is one processor per input partition that the broker leads, and one worker process per transform. The
manager is idle until the controller's metadata or a leadership changes.
"""

import asyncio
import logging
from collections import Counter
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator, Sequence
from contextlib import suppress
from typing import NamedTuple

from engine.base.clock import Clock
from engine.base.errors import OperatingError
from engine.client.client import Client
from engine.client.next_record import CommittedRange
from engine.controller.runtime import Controller
from engine.controller.tables.records import Record
from engine.controller.tables.snapshot import SnapshotPart
from engine.controller.tables.topics import TopicMetadata
from engine.controller.tables.transforms import Transform, TransformRemoved, TransformSet
from engine.metrics.sources import TransformSample
from engine.model.topic_name import TRANSFORM_OFFSETS
from engine.partition.manager import PartitionManager
from engine.partition.partition import Partition
from engine.rpc.messages import TransformStatus
from engine.transforms.budget import Budget
from engine.transforms.code import Code, Language, Limits
from engine.transforms.code_store import CodeStore
from engine.transforms.fork_client import ForkClient
from engine.transforms.input_holds import InputHolds
from engine.transforms.log_topic import TransformLogs
from engine.transforms.offsets import CommittedOffsets, OffsetKey
from engine.transforms.on_write import OnWrite, result_bytes_max
from engine.transforms.processor import CODECS, Processor, ProcessorContext
from engine.transforms.runner import Runner
from engine.transforms.settings import TransformSettings
from engine.transforms.shared_runner import Running, SharedRunner
from engine.transforms.status import Counters, DeletedInput, State
from engine.transforms.worker_process import RegistryCall, no_registry
from engine.wire.batch_header import HEADER_BYTES

logger = logging.getLogger(__name__)

OPEN_RETRY_S = 0.2
"""Delay before checking again for a partition that is still being opened."""
CREATE_TIMEOUT_MS = 10_000
OFFSET_CLEANUP_DELAY_S = 60.0
"""Delay before deleting a deleted transform's offsets, because other brokers may still commit some."""
OFFSET_CLEANUP_TIMEOUT_MS = 10_000
LOAD_TIMEOUT_MS = 1_000
CONCURRENT_REQUESTS = 100
"""Number of partitions whose end offsets are requested concurrently."""
MEBIBYTE = 1 << 20
BATCH_OVERHEAD_BYTES = 1024
"""A generous estimate of a batch's size beyond its records."""

StartRunner = Callable[[Code, Limits], Awaitable[Running]]


class _OutputConstraints(NamedTuple):
    """The constraints that a transform's output topics place on its records."""

    batch_bytes: int
    """Size of the largest batch that every output topic accepts."""
    compacted: tuple[str, ...]
    """The compacted topics, which reject records without a key."""


class _Deployed:
    """A transform running on this broker, with its runner and processors."""

    def __init__(self, transform: Transform, runner: SharedRunner, constraints: _OutputConstraints) -> None:
        self.transform = transform
        self.constraints = constraints
        """The constraints of the output topics when the transform started."""
        self.runner = runner
        self.processors: dict[int, Processor] = {}

    async def close(self) -> None:
        """Stop the processors, then the worker process."""
        await _stop(list(self.processors.values()))
        self.processors.clear()
        await self.runner.close()


class TransformManager:
    """Reconciles the running processors with the deployed transforms. `close` it before the client. Loop
    thread only.
    """

    def __init__(
        self,
        *,
        controller: Controller,
        partitions: PartitionManager,
        client: Client,
        clock: Clock,
        settings: Callable[[], TransformSettings],
        start_runner: StartRunner | None = None,
    ) -> None:
        """`settings` is called on each use, so changes apply without a restart."""
        self._controller = controller
        self._partitions = partitions
        self.settings = settings
        self._fork_client = ForkClient()
        self._start_runner = start_runner or self._start_worker
        self.registry: Callable[[Code], RegistryCall] = lambda _code: no_registry
        self.on_write = OnWrite(self._start, partitions.worker)
        self.code = CodeStore(client, self._ensure_topic, partitions.worker)
        self.offsets = CommittedOffsets(client, self._ensure_topic, lambda: settings().commit_interval_s)
        self.logs = TransformLogs(client, self._ensure_topic, clock, int(controller.node_id), settings)
        self._holds = InputHolds(controller, partitions, self.offsets)
        partitions.removal.transform_offset = self._holds.needed_from
        self._context = ProcessorContext(
            client=client,
            offsets=self.offsets,
            logs=self.logs,
            partitions=partitions,
            worker=partitions.worker,
            read_budget=Budget(lambda: settings().read_bytes_max),
            write_budget=Budget(lambda: settings().write_bytes_max),
            partition_count=self._partition_count,
            is_disabled=self._is_disabled,
        )
        self._deployed: dict[str, _Deployed] = {}
        self._counters: dict[str, Counters] = {}
        self._changed = asyncio.Event()
        self._cleanup_timer: asyncio.TimerHandle | None = None
        self._cleanup_task: asyncio.Task[None] | None = None
        self._holds_task: asyncio.Task[None] | None = None
        self._task: asyncio.Task[None] | None = None

    async def _start_worker(self, code: Code, limits: Limits) -> Running:
        return await Runner.start(code, limits, self._fork_client, self.registry(code))

    async def _ensure_topic(self, topic: str) -> int:
        return len(
            (await self._controller.ensure_internal_topic(topic, timeout_ms=CREATE_TIMEOUT_MS)).partitions
        )

    def _topic(self, name: str) -> TopicMetadata | None:
        return self._controller.topics.get(name)

    def _partition_count(self, topic: str) -> int:
        metadata = self._topic(topic)
        return 0 if metadata is None else len(metadata.partitions)

    def _is_disabled(self, topic: str, partition: int) -> bool:
        metadata = self._topic(topic)
        return metadata is not None and metadata.partitions[partition].disabled

    # ---- starting and stopping

    def start(self) -> None:
        """Start the deployed transforms and watch for changes."""
        self._controller.on_records.append(self._on_records)
        self._partitions.on_leadership.append(self._on_leadership)
        self.offsets.start()
        self.logs.start()
        loop = asyncio.get_running_loop()
        self._task = loop.create_task(self._reconcile_loop(), name="transforms")
        self._holds_task = loop.create_task(self._holds.follow_commits(), name="input of transforms")
        self.schedule_reconcile()

    async def close(self) -> None:
        """Stop all transforms and commit their offsets."""
        self._controller.on_records.remove(self._on_records)
        self._partitions.on_leadership.remove(self._on_leadership)
        if self._cleanup_timer is not None:
            self._cleanup_timer.cancel()
        for task in (self._task, self._cleanup_task, self._holds_task):
            if task is not None:
                task.cancel()
                await asyncio.wait([task])
        await asyncio.gather(*(each.close() for each in self._deployed.values()))
        self._deployed.clear()
        await self.on_write.close()
        await self._fork_client.close()
        await asyncio.gather(self.offsets.close(), self.logs.close())

    def schedule_reconcile(self) -> None:
        """Schedule a reconciliation. On-write transforms change at once, like their topics' admissions."""
        transforms = self._controller.transforms.values()
        self.on_write.attach(
            (each for each in transforms if each.on_write and self.settings().enabled), self._counters
        )
        self._changed.set()

    def _on_records(self, records: Sequence[Record]) -> None:
        if self._controller.transforms or any(
            isinstance(record, TransformSet | TransformRemoved | SnapshotPart) for record in records
        ):
            self.schedule_reconcile()
        if any(isinstance(record, TransformRemoved) for record in records):
            self._schedule_cleanup()

    def _on_leadership(self, partition: Partition) -> None:
        if partition.topic_partition.topic == TRANSFORM_OFFSETS and partition.leads:
            self._schedule_cleanup()  # the previous leader may not have finished the cleanup
        self._holds.on_leadership(partition)
        if self._controller.transforms:
            self.schedule_reconcile()

    # ---- offsets of deleted transforms

    def _schedule_cleanup(self) -> None:
        if self._cleanup_timer is None:
            self._cleanup_timer = asyncio.get_running_loop().call_later(
                OFFSET_CLEANUP_DELAY_S, self._start_cleanup
            )

    def _start_cleanup(self) -> None:
        self._cleanup_timer = None
        if self._partitions.served(TRANSFORM_OFFSETS):  # one broker is enough
            self._cleanup_task = asyncio.get_running_loop().create_task(
                self._run_cleanup(), name="offsets of deleted transforms"
            )

    async def _run_cleanup(self) -> None:
        try:
            count = await self.delete_unused_offsets()
        except OperatingError as error:
            logger.info(
                "cannot remove the offsets of deleted transforms; retrying at the next deletion: %s", error
            )
        else:
            logger.debug("%d offsets of deleted transforms are deleted", count)

    async def delete_unused_offsets(self) -> int:
        """Delete the committed offsets of deleted transforms and return their count. Raises `OperatingError`."""
        await self.offsets.load()
        # An empty change acts as a barrier: afterwards this broker knows every transform that has committed
        # an offset.
        await self._controller.set_cluster_config({}, timeout_ms=OFFSET_CLEANUP_TIMEOUT_MS)
        return await self.offsets.forget({each.transform_id for each in self._controller.transforms.values()})

    # ---- reconciliation

    async def _reconcile_loop(self) -> None:
        while True:
            await self._changed.wait()
            self._changed.clear()
            await self._reconcile()

    async def _reconcile(self) -> None:
        desired = {
            each.name: each
            for each in self._controller.transforms.values()
            if self.settings().enabled and not each.paused and not each.on_write
        }
        outdated = [
            each
            for name, each in self._deployed.items()
            if desired.get(name) != each.transform
            or self._output_constraints(each.transform) != each.constraints
        ]
        await asyncio.gather(*(each.close() for each in outdated))
        for each in outdated:
            del self._deployed[each.transform.name]
        for name in self._counters.keys() - self._controller.transforms.keys():
            del self._counters[name]
        for transform in desired.values():
            await self._run(transform)

    async def _run(self, transform: Transform) -> None:
        """Start and stop processors so that exactly the input partitions led by this broker have one."""
        deployed = self._deployed.get(transform.name)
        if deployed is None:
            runner = SharedRunner(lambda: self._start(transform))
            deployed = self._deployed[transform.name] = _Deployed(
                transform, runner, self._output_constraints(transform)
            )
        processors = deployed.processors
        led = self._partitions.served(transform.input_topic)
        old = {
            index: each
            for index, each in processors.items()
            if led.get(index) is not each.partition or each.leader_epoch != each.partition.leader_epoch
        }
        for index in old:
            del processors[index]
        await _stop(list(old.values()))
        counters = self._counters.setdefault(transform.name, Counters())
        for index, partition in list(self._partitions.served(transform.input_topic).items()):
            if index not in processors:
                processor = Processor(transform, partition, deployed.runner, self._context, counters)
                processors[index] = processor
                processor.start()
        if self._is_opening(transform, processors):
            asyncio.get_running_loop().call_later(OPEN_RETRY_S, self.schedule_reconcile)

    def _is_opening(self, transform: Transform, processors: dict[int, Processor]) -> bool:
        """Return whether a single-replica input partition is still opening here; no election will announce it."""
        topic, node = self._topic(transform.input_topic), self._controller.node_id
        return topic is not None and any(
            partition.index not in processors and partition.holders == (node,) and not partition.disabled
            for partition in topic.partitions
        )

    async def _start(self, transform: Transform) -> Running:
        return await self.start_code(transform, await self.code.read(transform.code))

    def _output_constraints(self, transform: Transform) -> _OutputConstraints:
        configs = {
            topic.name: self._controller.topic_config(topic)
            for topic in map(self._topic, transform.output_topics)
            if topic is not None
        }
        batch_bytes = min((config.max_message_bytes for config in configs.values()), default=MEBIBYTE)
        return _OutputConstraints(
            result_bytes_max(batch_bytes) if transform.on_write else batch_bytes,
            tuple(name for name, config in configs.items() if config.compacted),
        )

    async def start_code(self, transform: Transform, source: bytes) -> Running:
        """Start a worker process for `source`. Raises `TransformError` if the code does not load."""
        settings, constraints = self.settings(), self._output_constraints(transform)
        code = Code(
            language=Language(transform.language),
            source=source,
            name=transform.name,
            input_topic=transform.input_topic,
            output_topics=transform.output_topics,
            environment=dict(transform.environment),
            codec=CODECS[transform.compression],
            compacted_topics=constraints.compacted,
            allowed_hosts=transform.allowed_hosts,
        )
        # Limit one record's output to one batch, so that oversized output fails with the record's offset
        # instead of in the append. The limit still admits a record that barely fit in the input topic; the
        # output topic rejects it if necessary.
        output_bytes = max(constraints.batch_bytes - HEADER_BYTES, 1)
        limits = Limits(
            record_ms=settings.record_ms,
            memory_bytes=settings.memory_bytes,
            output_bytes=output_bytes,
            batch_bytes=max(constraints.batch_bytes - BATCH_OVERHEAD_BYTES, 1),
            log_line_bytes=settings.log_line_bytes,
        )
        return await self._start_runner(code, limits)

    async def mark_start(self, transform: Transform, records_back: int) -> None:
        """Commit start offsets `records_back` records before the current end of each input partition.

        Timestamps are unreliable for this, because producers can set them in the past or the future. They
        remain the fallback for partitions whose leader does not respond. Raises `OperatingError`.
        """
        async for index, range_ in self._input_ranges(transform):
            if isinstance(range_, OperatingError):
                logger.info("transform %s: %s/%d: %s", transform.name, transform.input_topic, index, range_)
            else:
                self._advance(transform, index, max(range_.end_offset - records_back, range_.start_offset))
        await self.offsets.commit()

    async def deleted_input(self, transform: Transform, *, skip: bool) -> DeletedInput:
        """Find the input that was deleted unread. With `skip`, commit offsets after it. Raises `OperatingError`."""
        await self.offsets.load()
        found = DeletedInput([], [])
        async for index, range_ in self._input_ranges(transform):
            partition = f"{transform.input_topic}/{index}"
            known = [offset for offset in self._committed(transform, index) if offset is not None]
            if isinstance(range_, OperatingError):
                found.unchecked.append(f"{partition} was not checked for deleted records: {range_}")
            elif known and min(known) < range_.start_offset:
                if skip:
                    self._advance(transform, index, range_.start_offset)
                found.gaps.append(f"offsets {min(known)} to {range_.start_offset - 1} of {partition}")
        await self.offsets.commit()
        return found

    def _advance(self, transform: Transform, index: int, offset: int) -> None:
        source = self._partitions.get(transform.input_topic, index)
        for output in range(len(transform.output_topics)):
            self.offsets.note(OffsetKey(transform.transform_id, index, output), offset, source)

    async def _input_ranges(
        self, transform: Transform
    ) -> AsyncIterator[tuple[int, CommittedRange | OperatingError]]:
        """Yield each input partition's index with its offsets, or with its leader's error."""
        topic, client = transform.input_topic, self._context.client
        count = self._partition_count(topic)
        for first in range(0, count, CONCURRENT_REQUESTS):
            indexes = range(first, min(first + CONCURRENT_REQUESTS, count))
            ranges = await asyncio.gather(
                *(client.committed(topic, index, timeout_ms=LOAD_TIMEOUT_MS) for index in indexes),
                return_exceptions=True,
            )
            for index, range_ in zip(indexes, ranges, strict=True):
                if isinstance(range_, BaseException) and not isinstance(range_, OperatingError):
                    raise range_
                yield index, range_

    # ---- status and metrics

    async def statuses(self) -> list[TransformStatus]:
        """Return the transform statuses for the input partitions that this broker leads."""
        if any(transform.paused for transform in self._controller.transforms.values()):
            # Load the offsets that previous leaders committed; if that fails, the lag is stale.
            with suppress(OperatingError):
                await self.offsets.load(timeout_ms=LOAD_TIMEOUT_MS)
        return list(self._statuses())

    def _statuses(self) -> Iterator[TransformStatus]:
        for transform in self._controller.transforms.values():
            deployed = self._deployed.get(transform.name)
            for index, partition in sorted(self._partitions.served(transform.input_topic).items()):
                processor = None if deployed is None else deployed.processors.get(index)
                if processor is not None:
                    yield processor.status()
                    continue
                done = self._committed(transform, index)
                known = [offset for offset in done if offset is not None]
                lag = max(partition.high_watermark - min(known), 0) if known else 0
                is_running = transform.on_write and self.settings().enabled
                yield TransformStatus(
                    transform.name, index, State.RUNNING if is_running else State.INACTIVE, lag
                )

    def _committed(self, transform: Transform, index: int) -> list[int | None]:
        outputs = range(len(transform.output_topics))
        return [self.offsets.get(OffsetKey(transform.transform_id, index, output)) for output in outputs]

    def _output_lags(self, name: str) -> dict[str, int]:
        transform, deployed = self._controller.transforms.get(name), self._deployed.get(name)
        if transform is None:
            return {}
        lags = dict.fromkeys(transform.output_topics, 0)
        for index, partition in self._partitions.served(transform.input_topic).items():
            processor = None if deployed is None else deployed.processors.get(index)
            positions = self._committed(transform, index) if processor is None else processor.positions
            # Not strict: just after a redeployment the processor may still have the earlier outputs.
            for topic, position in zip(transform.output_topics, positions, strict=False):
                if position is not None:
                    lags[topic] += max(partition.high_watermark - position, 0)
        return lags

    def samples(self) -> Iterator[TransformSample]:
        """Yield metrics for each transform that has or had partitions on this broker."""
        by_transform: dict[str, list[TransformStatus]] = {name: [] for name in self._counters}
        for status in self._statuses():
            by_transform.setdefault(status.transform, []).append(status)
        for name, statuses in by_transform.items():
            counters = self._counters.get(name) or Counters()
            states = Counter(status.state for status in statuses)
            yield TransformSample(
                name=name,
                execution_errors=counters.execution_errors,
                failures=counters.failures,
                read_bytes=counters.read_bytes,
                write_bytes=counters.write_bytes,
                lag=sum(status.lag for status in statuses),
                output_lags=self._output_lags(name),
                states={
                    str(state): states[state] for state in (State.RUNNING, State.INACTIVE, State.ERRORED)
                },
            )


async def _stop(processors: Sequence[Processor]) -> None:
    await asyncio.gather(*(processor.stop() for processor in processors))
