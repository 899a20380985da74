"""One broker: the product's `Cluster` on a simulated disk and network, started and stopped as `engine.node.shard` does."""

import asyncio
import random
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import replace
from functools import partial
from pathlib import Path
from types import SimpleNamespace
from typing import TYPE_CHECKING
from uuid import UUID

from engine.admin.services.operations import ClusterOperations
from engine.base.errors import OperatingError
from engine.base.startup import StartFailed
from engine.config.cluster_config import ClusterConfig
from engine.config.node_config import Address, NodeConfig
from engine.controller.errors import ControllerError
from engine.controller.local_partitions import LocalPartitions
from engine.controller.tables.brokers import ShardPlace
from engine.controller.tables.versions import SUPPORTED
from engine.node.cluster import Cluster
from engine.node.local_parts import LocalParts
from engine.node.memory import plan_memory
from engine.node.registration import BrokerIdentity
from engine.raft.driver import GroupManager
from engine.rpc.hello import VERSION_MAX, Identity
from engine.storage.flush import FlushResult
from engine.storage.storage import Storage
from tests.engine.storage.conftest import SimulatedDisk
from tests.simulation.cluster.device import Device
from tests.simulation.cluster.discovery import address, discover
from tests.simulation.cluster.disk import HostDisk
from tests.simulation.cluster.disk_errors import DiskErrors
from tests.simulation.cluster.loop import CURRENT, Process
from tests.simulation.cluster.model import Violation
from tests.simulation.cluster.network import Endpoint
from tests.simulation.cluster.votes import Votes
from tests.support.virtual_time import LoopFlusher

if TYPE_CHECKING:
    from tests.simulation.cluster.world import World

DATA = "/simulated"
"""Absent from the real file system, whose free space would otherwise reach the balancer."""
PRODUCER_EXPIRY_MS = 86_400_000
HOUSEKEEPING_S = 0.7
RESTART_S = 0.5
"""The delay after which a service manager restarts a broker that exited."""


class _Flusher(LoopFlusher):
    """Flushes when the device allows it, and reports durations in virtual time."""

    def __init__(self, device: Device, *arguments, **options) -> None:
        super().__init__(*arguments, **options)
        self._device = device
        self._woken_at = self._took_s = 0.0

    def hand_over(self, work) -> None:
        self._woken_at = self._loop.time()
        super().hand_over(partial(self._submit, partial(self._complete, work)))

    def _submit(self, work) -> None:
        device = self._device
        if device.sync_delay_s:
            self._loop.call_later(device.sync_delay_s, device.run, work)
        else:
            device.run(work)

    def _complete(self, work) -> None:
        self._took_s = self._loop.time() - self._woken_at
        work()

    def _deliver(self, flushed: FlushResult) -> None:
        flushed.took_s = self._took_s
        super()._deliver(flushed)


class _ObservedPartitions(LocalPartitions):
    """Reports the opening of an unreplicated partition, which leads without an election."""

    def __init__(self, world: World, manager, *arguments) -> None:
        super().__init__(manager, *arguments)
        self._world = world
        self._led = manager.leader_of_log

    async def open_partition(self, replica, *arguments) -> None:
        before = self._led(replica.log_id)
        await super().open_partition(replica, *arguments)
        partition = self._led(replica.log_id)
        if partition is not None and partition is not before and partition.group is None:
            self._world.checks.opened_alone(partition)


class _OtherGroup:
    """A stand-in for another partition's group in a wake-up slot."""

    def __init__(self) -> None:
        self.core = SimpleNamespace(is_quiet=False)


class Shard:
    """A node id and a data directory, which outlive the processes that run on them."""

    def __init__(self, world: World, node: int, host: int, index: int) -> None:
        self.world = world
        self.node = node
        self.host = host
        self.disk = HostDisk(SimulatedDisk(world.random.getrandbits(32)))
        self.errors = DiskErrors(self)
        self._votes = Votes(self)
        self.device = Device(world.loop)
        self.process = Process(str(self))
        self.process.alive = False
        self.cluster: Cluster | None = None
        """Set, like `storage` and `operations`, while the broker serves clients."""
        self.storage: Storage | None = None
        self.operations: ClusterOperations | None = None
        self.is_gone = False
        """Whether it is permanently lost or decommissioned, and never starts again."""
        self.expects_refusal = False
        """Whether a failed start ends the process and is kept in `refusal`, instead of failing the run."""
        self.refusal: Exception | None = None
        has_siblings = world.settings.shards[host] > 1
        self._place = ShardPlace(index=index, host_id=UUID(int=host + 1)) if has_siblings else None
        self._stopping = asyncio.Event()

    def __str__(self) -> str:
        return f"node {self.node}"

    def leads_ahead_of_disk(self) -> bool:
        """Return whether it leads a partition with committed records that its own disk lacks."""
        replicas = (history.replica(self) for history in self.world.histories.values())
        return any(
            each.leads and each.group.core.commit.offset > each.log.durable_offset
            for each in replicas
            if each is not None and each.group is not None
        )

    def reports_failure(self) -> bool:
        """Return whether its health report names a failed or damaged log, or a failed disk."""
        if self.cluster is None:
            return False
        report = self.process.run(self.cluster._health_report)
        return bool(report.failed or report.damaged)

    def start(self) -> None:
        if not self.process.alive and not self.is_gone:
            self.world.trace(f"{self} starts")
            self.process = Process(str(self))
            self.errors = DiskErrors(self)
            self.process.run_job = self.device.run
            self._stopping = asyncio.Event()
            self.process.run(self.world.loop.create_task, self._run())

    async def stop(self) -> None:
        """Shut down cleanly. A broker that is still starting is killed."""
        process = self.process
        self._stopping.set()
        if self.cluster is None:
            self.kill()
        await self.world.until(lambda: not process.alive, f"no shutdown: {self}")

    def kill(self, *, power_cut: bool = False, lose_all: bool = True) -> None:
        """End the process at once. A power cut also loses the page cache, or a random part of it."""
        self.world.trace(f"{self} {'loses power' if power_cut else 'ends'}")
        self.world.counts["crashed while ahead of its disk"] += self.leads_ahead_of_disk()
        if self.cluster is not None:
            self._votes.record(self.cluster.groups)
        self.world.hub.disconnect(self.node, resets=not power_cut)
        self.process.alive = False
        self.cluster = self.storage = self.operations = None
        self.disk = self.disk.after_power_cut(lose_all=lose_all) if power_cut else self.disk.after_kill()

    async def _run(self) -> None:
        world = self.world
        try:
            local = await self._open_data_directory()
            cluster = await self._open_cluster(local)
            CURRENT.get().after_step = partial(world.checks.after_step, self, local.storage)
            await cluster.start()
        except (ControllerError, StartFailed, OperatingError, OSError) as error:
            if self.expects_refusal and isinstance(error, ControllerError | StartFailed):
                self.refusal = error
                self.kill()
            elif not self.is_gone:
                self._failed(error, is_starting=True)
            return
        if not CURRENT.get().alive:
            return
        cluster.mark_serving()
        world.trace(f"{self} is ready")
        self.cluster, self.storage, self.operations = cluster, local.storage, _operations(local, cluster)
        world.checks.started(self)
        tasks = [world.loop.create_task(self._housekeep(cluster, local.storage))]
        if cluster.groups.config.wakeups_max == 1:
            tasks.append(world.loop.create_task(self._occupy_wakeup_slot(cluster.groups)))
        await self._stopping.wait()
        await cluster.resign()
        self.cluster = self.storage = self.operations = None
        for task in tasks:
            task.cancel()
        await cluster.close_controller()
        await cluster.close_groups()
        world.hub.disconnect(self.node, resets=True)
        await self.device.until_resumed()
        self.disk.steps_left = None  # a clean shutdown writes from real threads
        self.errors.heal()
        await local.storage.close()
        self.kill()

    async def _open_data_directory(self) -> LocalParts:
        world = self.world
        host, port = address(self.node)
        rpc = Address(host=host, port=port)
        config = NodeConfig(
            file="redpanda.yaml",
            data_directory=Path(DATA),
            node_id=self.node,
            rpc_server=rpc,
            advertised_rpc_api=rpc,
            kafka_api=(),
            advertised_kafka_api=(),
            admin=(),
        )
        storage = await Storage.open(
            config.data_directory,
            config=world.settings.storage,
            clock=world.clock,
            loop=world.loop,
            disk=self.errors,
            flusher=partial(_Flusher, self.device),
        )
        self.world.checks.recovered(self, storage)
        if CURRENT.get().alive:
            self._votes.check(storage)
        return LocalParts(
            config=config,
            cluster_config=ClusterConfig(),
            tls=SimpleNamespace(expiry_warnings=list),
            memory=plan_memory(1 << 30),
            clock=world.clock,
            disk=self.errors,
            storage=storage,
        )

    async def _open_cluster(self, local: LocalParts) -> Cluster:
        world, settings = self.world, self.world.settings
        identity = BrokerIdentity(
            host_uuid=UUID(int=self.node + 1),
            host=f"host-{self.host}",
            place=self._place,
            versions=SUPPORTED,
            protocol_version=VERSION_MAX,
            process=world.random.randbytes(4).hex(),
        )
        network = Endpoint(world.hub, Identity(node_id=self.node, host_uuid=identity.host_uuid), self.process)
        world.hub.listen(network)
        discovered = await discover(local, identity, network, tuple(range(len(settings.shards))))
        randomness = random.Random(world.random.getrandbits(32))
        cluster = Cluster(local, identity, discovered, partial(_ObservedPartitions, world), randomness)
        controller, groups = cluster.controller, cluster.groups
        raft = replace(groups.config.raft, **settings.raft_limits)
        groups.config = replace(groups.config, raft=raft, **settings.driver_limits)

        def configure(overrides: Mapping[str, object], version: int) -> None:
            local.cluster_config.replace(overrides, version)
            cluster.configure()

        groups.on_leader_changed.append(world.checks.leader_changed)
        cluster.partitions.on_leadership.append(world.checks.leadership_changed)
        controller.on_records.append(partial(world.records_applied, controller))
        await cluster.open()
        controller.on_cluster_config.append(configure)
        controller.writer.on_failure = self._failed
        return cluster

    def _failed(self, error: Exception, *, is_starting: bool = False) -> None:
        """Exit if a disk error justifies it, and otherwise fail the run."""
        if CURRENT.get().alive and is_starting and self.errors.has_failed:
            self.world.trace(f"{self} exits: {error!r}")
            self.world.counts["exits after disk errors"] += 1
            self.kill()
            self.world.after(RESTART_S, self.start)
            return
        violation = Violation(f"broker failed: {self}: {error!r}")
        violation.__cause__ = error
        self.world.loop.fail(violation)

    async def _occupy_wakeup_slot(self, groups: GroupManager) -> None:
        """Hold the only wake-up slot most of the time. The simulation's few groups would rarely have to wait for it."""
        world, wakeups = self.world, groups._wakeups
        while True:
            other = _OtherGroup()
            wakeups._take_slot(other)
            await asyncio.sleep(world.random.uniform(0.2, 1.0))
            world.counts["delayed wake-ups"] += bool(wakeups._in_use or wakeups._urgent or wakeups._others)
            other.core.is_quiet = True
            await asyncio.sleep(world.random.uniform(0.1, 0.4))

    async def _housekeep(self, cluster: Cluster, storage: Storage) -> None:
        world = self.world
        while True:
            await asyncio.sleep(HOUSEKEEPING_S * world.random.uniform(0.5, 1.5))
            with suppress(OperatingError, OSError):  # the files may have been removed
                cluster.partitions.expire_producers(PRODUCER_EXPIRY_MS)
                report = await storage.housekeep(authority=cluster.deletion_authority)
                world.counts["compacted"] += report.compacted
                world.counts["segments removed"] += report.segments_removed


def _operations(local: LocalParts, cluster: Cluster) -> ClusterOperations:
    return ClusterOperations(
        controller=cluster.controller,
        controller_log=cluster.log,
        cluster_config=local.cluster_config,
        gossip=cluster.gossip,
        partitions=cluster.partitions,
        autobalancer=cluster.autobalancer,
        leader_tasks=cluster.leader_tasks,
        peer_requests=cluster.peer_requests,
        balancer_requests=cluster.balancer_requests,
        unsafe_recovery=cluster.unsafe_recovery,
    )
