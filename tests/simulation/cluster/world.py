"""A simulated cluster: its hosts, its committed metadata, and the history of each partition."""

import asyncio
import logging
import random
import sys
from collections import Counter
from collections.abc import Callable, Coroutine, Mapping, Sequence
from dataclasses import dataclass, field

from engine.controller.runtime import Controller
from engine.controller.tables.brokers import Broker
from engine.controller.tables.records import Record
from engine.controller.tables.snapshot import SnapshotPart
from engine.storage.config import StorageConfig
from engine.storage.errors import StorageFailed
from tests.simulation.cluster.admin import Admin
from tests.simulation.cluster.checks import Checks
from tests.simulation.cluster.faults import Faults
from tests.simulation.cluster.fencing import FenceChecks
from tests.simulation.cluster.history import TOPIC, History
from tests.simulation.cluster.loop import CURRENT, Process, ProcessLoop
from tests.simulation.cluster.model import Violation
from tests.simulation.cluster.network import Hub
from tests.simulation.cluster.shard import Shard
from tests.support.virtual_time import VirtualClock

DEADLINE_S = 40.0
"""Virtual time for each wait: dozens of election timeouts."""
SMALL_FILES = StorageConfig(
    wal_first_file_bytes=8192,
    wal_file_bytes=16384,
    index_interval_bytes=256,
    busy_cached_bytes=100,
    held_bytes_min=25,
    compaction_in_process=False,
    wal_space_timeout_ms=0,  # that wait is in real time, and no other thread could end it
)
SMALL_SEGMENTS = {"log_segment_size_min": 1, "log_segment_ms_min": 1}
REMOVED_RUNS_S = 1.0
"""How long a decommissioned broker keeps running."""


@dataclass(frozen=True, kw_only=True)
class Settings:
    """The shape of a cluster. Size limits can be lowered so that a few records reach them; timing is as shipped."""

    shards: Sequence[int] = (1, 1, 1)
    """The shard count of each host. Host N's first shard is node N; the other shards follow, host by host."""
    properties: Mapping[str, object] = field(default_factory=dict)
    storage: StorageConfig = SMALL_FILES
    raft_limits: Mapping[str, int] = field(default_factory=dict)
    driver_limits: Mapping[str, int] = field(default_factory=dict)
    io_delay_max_s: float = 0.002
    network_delay_max_s: float = 0.002


class _Clock(VirtualClock):
    jump_ms = 0


class _BrokerLog(logging.Handler):
    """Traces the brokers' logs, and fails the run on an unexpected exception that a broker only logs."""

    def __init__(self, world: World) -> None:
        super().__init__()
        self._world = world

    def emit(self, record: logging.LogRecord) -> None:
        process = CURRENT.get(None)
        if process is not None and process.alive:
            self._world.trace(f"  {process.name}: {record.getMessage()}")
            # `Shard` decides whether a disk error justifies an exit.
            if record.exc_info and not isinstance(record.exc_info[1], OSError | StorageFailed):
                self._world.loop.fail(record.exc_info[1])


class World:
    """Everything in one run. The seed decides all delays and all choices of the brokers."""

    def __init__(self, seed: int, settings: Settings, *, traced: bool = False) -> None:
        sys.audit("tests.simulator", "the cluster simulator")  # see tests/support/tiers.py
        self.settings = settings
        self.random = random.Random(seed)
        self.loop = ProcessLoop(seed)
        self.loop.io_delay_max_s = settings.io_delay_max_s
        self.clock = _Clock(self.loop)
        self.hub = Hub(self.loop, seed, settings.network_delay_max_s)
        self.counts: Counter[str] = Counter()
        places = [(host, index) for host, count in enumerate(settings.shards) for index in range(count)]
        places.sort(key=lambda place: place[1] > 0)
        self.shards = [Shard(self, node, *place) for node, place in enumerate(places)]
        self.brokers: dict[int, Broker] = {}
        self.histories: dict[int, History] = {}
        """The topic's current partitions by log id, in the order of their creation."""
        self.on_partition: Callable[[History], None] = lambda _history: None
        self.checks = Checks(self)
        self.fences = FenceChecks(self)
        self.faults = Faults(self)
        self.admin = Admin(self)
        self._process = Process("world")
        self.metadata_offset = 0
        self._traced = traced

    def run(self, main: Callable[[], Coroutine]) -> None:
        """Form the cluster and run `main`. Raises `Violation`, or whatever the engine raised."""
        logger = logging.getLogger("engine")
        level, before = logger.level, (logger.handlers, logger.propagate)
        logger.handlers, logger.propagate = [_BrokerLog(self)], False
        logger.setLevel(logging.INFO if self._traced else logging.ERROR)
        try:
            self.loop.simulate(self._form_and_run(main))
        finally:
            logger.handlers, logger.propagate = before
            logger.setLevel(level)

    async def _form_and_run(self, main: Callable[[], Coroutine]) -> None:
        for shards in (self.shards[: len(self.settings.shards)], self.shards):
            for shard in shards:
                shard.start()
            await self.until(lambda shards=shards: self.ready() == shards, "no cluster")
        assert await self.admin.set_properties({**SMALL_SEGMENTS, **self.settings.properties})
        self.spawn(self.fences.run())
        await main()

    def records_applied(self, controller: Controller, records: Sequence[Record]) -> None:
        """Follow the committed metadata, through whichever broker applies it first."""
        offset = controller.applied + len(records)
        if offset <= self.metadata_offset:
            return
        self.metadata_offset = offset
        self.counts["controller snapshots"] += any(isinstance(record, SnapshotPart) for record in records)
        self.brokers = dict(controller.brokers)
        for node in sorted(set(controller.state.brokers.removed) - self.gone()):
            self.counts["brokers removed"] += 1
            self.shards[node].is_gone = True
            self.after(REMOVED_RUNS_S, self.shards[node].kill)
        topic = controller.topics.get(TOPIC)
        partitions = {} if topic is None else {each.log_id: each for each in topic.partitions}
        for log_id in sorted(self.histories.keys() - partitions.keys()):
            self.histories.pop(log_id).end()
        for log_id, metadata in partitions.items():
            if log_id not in self.histories:
                self.histories[log_id] = History(self, metadata)
                self.on_partition(self.histories[log_id])
            self.histories[log_id].update(metadata, topic.configs)
            self.faults.assigned(self.histories[log_id])

    def ready(self) -> list[Shard]:
        return [shard for shard in self.shards if shard.cluster is not None and not shard.is_gone]

    def gone(self) -> set[int]:
        return {shard.node for shard in self.shards if shard.is_gone}

    def on_host(self, host: int) -> list[Shard]:
        return [shard for shard in self.shards if shard.host == host]

    def spawn(self, coroutine: Coroutine) -> asyncio.Task:
        """Start a task that belongs to no broker."""
        return self._process.run(self.loop.create_task, coroutine)

    def after(self, seconds: float, action: Callable[[], object]) -> None:
        self._process.run(self.loop.call_later, seconds, action)

    async def until(
        self,
        condition: Callable[[], object],
        failure: str,
        history: History | None = None,
        *,
        poll_s: float = 0.05,
    ) -> None:
        """Wait for `condition`, or raise a `Violation` that describes `history`, by default all partitions."""
        deadline = self.loop.time() + DEADLINE_S
        while not condition():
            if self.loop.time() > deadline:
                states = " | ".join(
                    each.describe() for each in ([history] if history else self.histories.values())
                )
                raise Violation(f"{failure}: {states}; gone {sorted(self.gone())}")
            await asyncio.sleep(poll_s)

    def trace(self, event: str) -> None:
        if self._traced:
            print(f"{self.loop.time():7.3f} {event}")
