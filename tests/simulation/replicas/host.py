"""One broker: the real storage, Raft driver and partition manager, and the parts of the node that drive them."""

import asyncio
import random
from contextlib import suppress
from pathlib import PurePosixPath
from types import SimpleNamespace
from typing import TYPE_CHECKING, NamedTuple
from uuid import UUID

from engine.base.errors import OperatingError
from engine.controller.balancer import reconfiguration
from engine.controller.effects import LocalReplica
from engine.controller.local_partitions import LocalPartitions
from engine.model.topic_config import TopicConfig
from engine.partition.manager import PartitionManager
from engine.partition.partition import Partition
from engine.raft import ports
from engine.raft.driver import GroupManager
from engine.raft.group import Group
from engine.storage.storage import Storage
from tests.engine.storage.conftest import SimulatedDisk
from tests.simulation.replicas.disk import HostDisk
from tests.simulation.replicas.loop import Process
from tests.support.virtual_time import LoopFlusher

if TYPE_CHECKING:
    from tests.simulation.replicas.world import World

TOPIC, TOPIC_ID, LOG_ID = "t", UUID(int=7), 1
DATA = "/data"
LOG_DIRECTORY = f"{DATA}/kafka/{TOPIC}/0_{LOG_ID}"
RECONCILE_S = 0.2
PRODUCER_EXPIRY_MS = 86_400_000


class Assignment(NamedTuple):
    """The controller's record of the partition."""

    config: TopicConfig
    replicas: tuple[int, ...]
    previous: tuple[int, ...] = ()
    """The replicas before the move in progress; empty without one."""

    @property
    def holders(self) -> set[int]:
        return {*self.replicas, *self.previous}

    def voters(self, node: int) -> tuple[int, ...] | None:
        """Return the initial voters that the controller passes to the node's replica."""
        if not self.previous:
            return None if self.replicas == (node,) else self.replicas
        return self.previous if node in self.previous else ()


class _Flusher(LoopFlusher):
    def _end_turn(self) -> None:
        self._thread_only_until = 0.0  # derived from real time, which must not affect a run
        super()._end_turn()


class _OtherGroup:
    """A stand-in for another partition's group in a wake-up slot."""

    def __init__(self) -> None:
        self.core = SimpleNamespace(is_quiet=False)


class Host:
    """A machine whose disk outlives the broker processes on it."""

    def __init__(self, world: "World", node: int) -> None:
        self.world = world
        self.node = node
        self.disk = HostDisk(SimulatedDisk(world.random.getrandbits(32)))
        self.registered_age = 0
        """The age of the data directory in the controller's table of brokers."""
        self.process = Process(str(self))
        self.process.alive = False
        self.storage: Storage | None = None
        self.groups: GroupManager | None = None
        self.partitions: PartitionManager | None = None
        self.applied = 0
        """The number of assignments that this process has applied."""
        self._stopping = False

    def __str__(self) -> str:
        return f"node {self.node}"

    @property
    def partition(self) -> Partition | None:
        partition = None if self.partitions is None else self.partitions.replica(TOPIC, 0)
        is_open = partition is not None and (partition.leads or partition.group is not None)
        return partition if is_open and not partition.failed else None

    @property
    def group(self) -> Group | None:
        return None if self.partition is None else self.partition.group

    def start(self) -> None:
        if not self.process.alive:
            self.world.trace(f"{self} starts")
            self.process = Process(str(self))
            self._stopping = False
            self.process.run(self.world.loop.create_task, self._run())

    def stop(self) -> None:
        """Begin a clean shutdown."""
        self._stopping = True

    def kill(self, *, power_cut: bool = False) -> None:
        """End the process at once. A power cut also loses some or all of the page cache."""
        world = self.world
        world.trace(f"{self} {'loses power' if power_cut else 'ends'}")
        world.hub.disconnect(self.node, resets=not power_cut)
        self.process.alive = False
        self.storage = self.groups = self.partitions = None
        self.applied = 0
        if power_cut:
            self.disk = self.disk.after_power_cut(lose_all=world.random.random() < 0.6)
        else:
            self.disk = self.disk.after_kill()

    async def increment_age(self) -> None:
        """Raise the age of the data directory, as a broker does every hour."""
        if (storage := self.storage) is not None and self.applied and not self._stopping:
            await storage.set_age(storage.age + 1)
            self.registered_age = storage.age

    async def _run(self) -> None:
        world = self.world
        storage = self.storage = await Storage.open(
            PurePosixPath(DATA),
            config=world.storage_config,
            clock=world.clock,
            loop=world.loop,
            disk=self.disk,
            flusher=_Flusher,
        )
        await self._register(storage)
        network = world.hub.connect(self.node, self.process)
        groups = self.groups = GroupManager(
            node=self.node,
            storage=storage,
            network=network,
            loop=world.loop,
            config=world.driver_config,
            randomness=random.Random(world.random.getrandbits(32)),
        )
        network.on_down.append(groups.node_disconnected)
        groups.on_leader_changed.append(world.checks.leader_changed)
        groups.assignment = self._assignment
        groups.start()
        partitions = self.partitions = PartitionManager(storage, world.clock, groups)
        partitions.on_leadership.append(world.checks.leadership_changed)
        await self._apply(len(world.assignments))
        world.checks.restarted(self)
        tasks = [world.loop.create_task(self._housekeep(storage))]
        if world.is_crowded:
            tasks.append(world.loop.create_task(self._occupy_wakeup_slot(groups)))
        await self._reconcile()
        for task in tasks:
            task.cancel()
        self.disk.steps_left = None  # a clean shutdown writes from real threads
        await groups.close()
        partitions.close()
        await storage.close()
        self.kill()

    def _assignment(self, _log):
        assignment = self.world.assignments[self.applied - 1]
        return ports.Assignment(assignment.replicas, assignment.previous) if self.applied else None

    async def _register(self, storage: Storage) -> None:
        """Detect an older copy of the data directory, as `Cluster._older_copy` does."""
        is_older = storage.age <= self.registered_age
        self.registered_age = max(self.registered_age + 1, storage.age)
        if is_older:
            held = [LOG_ID] if self.node in self.world.assignment.holders else []
            storage.lost.mark_suspect({*storage.logs, *held})
            await storage.set_age(self.registered_age)

    async def _apply(self, count: int) -> None:
        """Open, reconfigure or delete the replica according to assignment number `count`."""
        assignment = self.world.assignments[count - 1]
        if self.node in assignment.holders:
            replica = LocalReplica(
                topic=TOPIC,
                topic_id=TOPIC_ID,
                index=0,
                log_id=LOG_ID,
                leader_epoch=0,
                voters=assignment.voters(self.node),
                preferred=assignment.replicas[0],
            )
            was_open = self.partition is not None
            await LocalPartitions(self.partitions, self.storage).open_partition(replica, assignment.config)
            if not was_open and self.partition is not None and self.group is None:
                self.world.checks.opened_alone(self.partition)
        else:
            await self.partitions.delete(TOPIC, 0, LOG_ID)
        self.applied = count

    async def _reconcile(self) -> None:
        """Follow the controller, take the steps of a move, and replace missing files, until the broker stops."""
        world = self.world
        committed = None
        while not self._stopping:
            await asyncio.sleep(RECONCILE_S)
            if self.node in world.isolated:
                continue
            while self.applied < len(world.assignments):
                await self._apply(self.applied + 1)
            assignment, group = world.assignment, self.group
            if assignment.previous and group is not None and group.leads:
                if reconfiguration.step(group, assignment.replicas, committed=committed):
                    world.counts["moved"] += 1
                    world.assign(assignment._replace(previous=()))
                committed = group.high_watermark
            else:
                committed = None
            if self.storage.watch.missing and any(host is not self for host in world.leaders()):
                await self.partitions.replace_logs(list(self.storage.watch.missing))

    async def _occupy_wakeup_slot(self, groups: GroupManager) -> None:
        """Hold the only wake-up slot most of the time. The simulation's single group would never have to wait for it."""
        world, wakeups = self.world, groups._wakeups
        while True:
            other = _OtherGroup()
            wakeups._take_slot(other)
            await asyncio.sleep(world.random.uniform(0.2, 1.0))
            world.counts["delayed wake-ups"] += bool(wakeups._in_use or wakeups._urgent or wakeups._others)
            other.core.is_quiet = True
            await asyncio.sleep(world.random.uniform(0.1, 0.4))

    async def _housekeep(self, storage: Storage) -> None:
        world = self.world
        while True:
            await asyncio.sleep(world.housekeeping_s * world.random.uniform(0.5, 1.5))
            with suppress(OperatingError, OSError):  # the files may have been removed
                self.partitions.expire_producers(PRODUCER_EXPIRY_MS)
                report = await storage.housekeep()
                world.counts["compacted"] += report.compacted
                world.counts["segments removed"] += report.segments_removed
