"""The coordinators of one kind on one broker: finds the partition of a key, and runs a shard for every partition led here.

A kind (groups, transactions, …) consists of an internal topic and a `StateMachine` class. A shard exists while this broker leads its
partition: it is loaded from the log when leadership is gained and dropped when it is lost.
"""

import asyncio
from collections.abc import Callable, Iterator

from engine.base.clock import Clock
from engine.base.errors import OperatingError
from engine.base.tasks import end_tasks, enter_task
from engine.coordinator.conditions import CANNOT_CREATE_TOPIC, CANNOT_LOAD
from engine.coordinator.errors import CoordinatorError
from engine.coordinator.latest_records import NeedsHistory
from engine.coordinator.partition_runtime import EffectHandler, PartitionRuntime, Phase
from engine.coordinator.placement import partition_for
from engine.coordinator.ports import InternalTopic, RecordLog
from engine.coordinator.shard import StateMachine
from engine.wire.error_codes import ErrorCode

LOAD_RETRY_SECONDS = 1.0
APPEND_BYTES_MAX = 512 << 10
"""The maximum size of one append, unless a single record is larger."""
_SERVING = Phase.SERVING
"""Cached, because every request compares it, and an enum lookup is slow."""


class CoordinatorRuntime[ShardT: StateMachine]:
    """The shards of one coordinator on one broker.

    Call `start` before the first request, and `close` before the log is closed. Use it only from the event
    loop's thread.
    """

    def __init__(
        self,
        *,
        name: str,
        topic: InternalTopic,
        new_shard: Callable[[], ShardT],
        clock: Clock,
        append_bytes_max: int = APPEND_BYTES_MAX,
        after_load: Callable[[ShardT], None] | None = None,
        on_effect: EffectHandler[ShardT] | None = None,
        needs_history: NeedsHistory = lambda _key: True,
    ) -> None:
        """Create the runtime. `name` is used in log messages.

        `after_load` runs as a step after a shard is loaded. `on_effect` performs the shards' `Ready.effects`.
        `needs_history` selects the keys whose superseded records are replayed too; see `LatestRecords`.
        """
        self.partitions: dict[int, PartitionRuntime[ShardT]] = {}
        """The partitions led here, including loading ones."""
        self.on_failure: Callable[[Exception], None] = lambda _failure: None
        """Called when a shard stopped on a broken invariant: the broker should stop too."""
        self._name = name
        self._topic = topic
        self._new_shard = new_shard
        self._clock = clock
        self._append_bytes_max = append_bytes_max
        self._after_load = after_load
        self._on_effect = on_effect
        self._needs_history = needs_history
        self._partition_count: int | None = None
        self._loading: set[asyncio.Task[None]] = set()
        self._creating = asyncio.Lock()
        self._closed = False

    # --- lifecycle -----------------------------------------------------------------------------------------------

    def start(self) -> None:
        """Load every partition led here, in the background, and track leadership changes."""
        self._topic.on_leadership(self._leadership_changed)
        self._open_partitions()

    async def loaded(self) -> None:
        """Wait until all partitions are loaded."""
        while self._loading:
            await asyncio.wait(set(self._loading))

    async def close(self) -> None:
        """Fail pending requests with NOT_COORDINATOR, and complete pending writes."""
        self._closed = True
        await end_tasks(*self._loading)
        await asyncio.gather(*(runtime.close() for runtime in self.partitions.values()))

    def _leadership_changed(self, partition: int) -> None:
        log, runtime = self._topic.open(partition), self.partitions.get(partition)
        if runtime is not None and (log is None or log.leader_epoch != runtime.log.leader_epoch):
            del self.partitions[partition]
            runtime.stop(reason="the broker no longer leads the partition")
        if log is not None and partition < (self._partition_count or self._topic.partition_count() or 0):
            self._open(partition)

    def _open_partitions(self) -> None:
        # Keys are hashed by the initial partition count: with another count they would not find their records. Kafka does
        # not allow adding partitions to these topics either.
        if self._partition_count is None:
            self._partition_count = self._topic.partition_count()
        for partition in range(self._partition_count or 0):
            self._open(partition)

    def _open(self, partition: int) -> PartitionRuntime[ShardT] | None:
        runtime = self.partitions.get(partition)
        if runtime is not None or self._closed:
            return runtime
        log = self._topic.open(partition)
        if log is None:
            return None
        runtime = self._new_runtime(partition, log)
        task = asyncio.get_running_loop().create_task(self._load(partition, runtime))
        self._loading.add(task)
        task.add_done_callback(self._loading.discard)
        return runtime

    def _new_runtime(self, partition: int, log: RecordLog) -> PartitionRuntime[ShardT]:
        runtime = self.partitions[partition] = PartitionRuntime(
            name=f"{self._name} {partition}",
            log=log,
            shard=self._new_shard(),
            clock=self._clock,
            append_bytes_max=self._append_bytes_max,
            on_failure=self._failed,
            on_effect=self._on_effect,
        )
        return runtime

    async def _load(self, partition: int, runtime: PartitionRuntime[ShardT]) -> None:
        undecodable: set[bytes | None] = set()
        while True:
            try:
                skipped = await runtime.load(lambda key: key in undecodable or self._needs_history(key))
                if not skipped:
                    break
                undecodable.update(skipped)
            except (OperatingError, OSError) as failure:
                CANNOT_LOAD.report(f"{self._name} {partition}", f"{self._topic.name}-{partition}: {failure}")
                await asyncio.sleep(LOAD_RETRY_SECONDS)
            if self.partitions.get(partition) is not runtime:
                return  # the leadership was lost meanwhile
            runtime = self._new_runtime(partition, runtime.log)
        if self._after_load is not None:
            runtime.step(self._after_load, runtime.shard)

    def _failed(self, failure: Exception) -> None:
        self.on_failure(failure)

    # --- finding a key's partition -------------------------------------------------------------------------------

    def find(self, key: str) -> PartitionRuntime[ShardT] | None:
        """Return the runtime that serves a key, or None if the topic does not exist yet. Raises `CoordinatorError`."""
        if self._closed:
            raise CoordinatorError(ErrorCode.NOT_COORDINATOR)
        if self._partition_count is None:
            self._open_partitions()
            if self._partition_count is None:
                return None
        partition = partition_for(key, self._partition_count)
        runtime = self.partitions.get(partition) or self._open(partition)
        if runtime is None:
            raise CoordinatorError(ErrorCode.NOT_COORDINATOR)
        if runtime.phase is not _SERVING:
            raise runtime.unavailable()
        return runtime

    async def find_or_create(self, key: str) -> PartitionRuntime[ShardT]:
        """Return the runtime that serves a key, creating the topic if necessary. Raises `CoordinatorError`."""
        if self._partition_count is None:
            await self._ensure_topic()
        runtime = self.find(key)
        if runtime is None:
            raise CoordinatorError(
                ErrorCode.COORDINATOR_NOT_AVAILABLE, f"topic {self._topic.name} does not exist"
            )
        return runtime

    async def locate(self, key: str) -> int:
        """Return the partition of a key, whichever broker leads it.

        Raises `CoordinatorError` if the topic does not exist and cannot be created.
        """
        if self._closed:
            raise CoordinatorError(ErrorCode.COORDINATOR_NOT_AVAILABLE)
        await self._ensure_topic()
        count = self._partition_count or self._topic.partition_count()
        if not count:
            raise CoordinatorError(
                ErrorCode.COORDINATOR_NOT_AVAILABLE, f"topic {self._topic.name} does not exist"
            )
        return partition_for(key, count)

    async def _ensure_topic(self) -> None:
        if self._topic.partition_count() is not None:
            return
        await enter_task()  # the handler may have started inline
        async with self._creating:
            try:
                await self._topic.create()
            except OperatingError as failure:
                CANNOT_CREATE_TOPIC.report(self._topic.name, str(failure))
                raise CoordinatorError(ErrorCode.COORDINATOR_NOT_AVAILABLE, str(failure)) from failure
        CANNOT_CREATE_TOPIC.clear(self._topic.name)
        self._open_partitions()
        await self.loaded()

    # --- all shards ----------------------------------------------------------------------------------------------

    @property
    def is_loading(self) -> bool:
        """Whether a partition led here is still loading."""
        return any(runtime.phase is Phase.LOADING for runtime in self.partitions.values())

    def serving(self) -> Iterator[ShardT]:
        """Yield the shards that serve requests. Do not await while iterating."""
        for runtime in self.partitions.values():
            if runtime.phase is Phase.SERVING:
                yield runtime.shard

    def step_all(self, step: Callable[[ShardT], None]) -> None:
        """Run a step of every shard that serves requests."""
        for runtime in tuple(self.partitions.values()):
            if runtime.phase is Phase.SERVING:
                runtime.step(step, runtime.shard)
