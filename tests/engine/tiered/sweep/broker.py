"""A cluster of one broker with all of tiered storage, on a simulated disk and virtual time."""

import asyncio
import random
from collections.abc import Awaitable, Mapping
from dataclasses import replace
from functools import partial
from pathlib import Path
from types import SimpleNamespace
from uuid import uuid4

import pytest

from engine.base.clock import Clock
from engine.client.client import Client
from engine.client.directory import ControllerDirectory
from engine.config.cluster_config import ClusterConfig
from engine.config.node_config import Address, NodeConfig
from engine.controller.local_partitions import LocalPartitions
from engine.controller.tables.versions import SUPPORTED
from engine.coordinator.groups.coordinator import GroupCoordinator
from engine.coordinator.internal_topic import ReplicatedTopic
from engine.coordinator.known_topics import ControllerTopics
from engine.model.topic_name import CONSUMER_OFFSETS
from engine.node.cluster import Cluster
from engine.node.local_parts import LocalParts
from engine.node.memory import plan_memory
from engine.node.registration import BrokerIdentity
from engine.node.settings import group_config
from engine.objectstore.cache import CacheLimits
from engine.partition.batch_worker import BatchWorker, DecompressionBuffer
from engine.rpc.hello import VERSION_MAX, Identity
from engine.storage.open_files import OpenFile
from engine.storage.storage import Storage
from engine.tiered.broker import BrokerServices
from engine.tiered.read import service as read_service
from engine.tiered.service import ObjectStorage
from engine.tiered.upload import cloud_segment, segment, transfer
from engine.tiered.upload.process import UploadProcess
from tests.engine.storage.conftest import SimulatedDisk
from tests.simulation.cluster.device import Device
from tests.simulation.cluster.discovery import address, discover
from tests.simulation.cluster.disk import HostDisk
from tests.simulation.cluster.loop import CURRENT, Process, ProcessLoop
from tests.simulation.cluster.network import Endpoint, Hub
from tests.simulation.cluster.shard import DATA, _Flusher
from tests.simulation.cluster.world import SMALL_FILES


def replace_host(patch: pytest.MonkeyPatch) -> None:
    """Run the work of other processes and threads on the loop, and on the simulated disk."""

    async def upload(_process, store, partition, log_range, timeout_s):
        work = cloud_segment.upload_shared if log_range.shared_folder else segment.upload
        return await work(store, partition, log_range, timeout_s)

    async def run(_worker, _owner, work):
        return work(DecompressionBuffer())

    def open_files(log_range):
        return [OpenFile(CURRENT.get().disk, part.path) for part in log_range.parts]

    patch.setattr(UploadProcess, "upload", upload)
    patch.setattr(BatchWorker, "run", run)
    patch.setattr(segment, "open_files", open_files)
    patch.setattr(cloud_segment, "open_files", open_files)
    patch.setattr(transfer, "os", SimpleNamespace(fstat=lambda _fd: SimpleNamespace(st_ino=0)))
    limits = CacheLimits(bytes_max=1 << 30, files_max=1000, free_bytes_min=0)
    patch.setattr(read_service, "_cache_limits", lambda *_arguments: limits)


class Broker:
    """A data directory, and the components of the process that runs on it."""

    def __init__(self, loop: ProcessLoop, clock: Clock, properties: Mapping[str, object]) -> None:
        self._loop, self._clock, self._properties = loop, clock, properties
        self._disk = HostDisk(SimulatedDisk())
        self._host_uuid = uuid4()

    async def start(self) -> None:
        self.process = Process("broker")
        self.process.disk = self._disk
        await self.run(self._start())

    def cut_power(self) -> None:
        self.process.alive = False
        self._disk = self._disk.after_power_cut(lose_all=True)

    async def run[T](self, work: Awaitable[T]) -> T:
        """Await `work` in the broker's process, so that the tasks that it starts end with the broker."""
        return await self.process.run(self._loop.create_task, work)

    async def _start(self) -> None:
        local = await self._open_data_directory()
        cluster = await self._start_cluster(local)
        self.controller, self.partitions = controller, partitions = cluster.controller, cluster.partitions
        self.client = Client(ControllerDirectory(controller), partitions, cluster.network, local.clock)

        async def known_topics():
            return controller.topics.keys()

        self.coordinator = GroupCoordinator(
            topic=ReplicatedTopic(CONSUMER_OFFSETS, controller, partitions, local.clock),
            config=group_config(local.cluster_config),
            clock=local.clock,
            known_topics=known_topics,
            topics=ControllerTopics(controller),
        )
        self.coordinator.start()
        services = BrokerServices(
            node_config=local.config,
            cluster_config=local.cluster_config,
            clock=local.clock,
            disk=local.disk,
            storage=local.storage,
            controller=controller,
            partitions=partitions,
            network=cluster.network,
            shard_count=1,
        )
        self.hooks = SimpleNamespace(cloud_upload=None, set_cloud_upload=lambda _hook: None)
        self.tiered = ObjectStorage(services, self.coordinator, self.hooks, self.client, cluster.trims, None)
        self.tiered.start()
        self._loop.create_task(_housekeep(cluster, local.storage))

    async def _open_data_directory(self) -> LocalParts:
        host, port = address(0)
        rpc = Address(host=host, port=port)
        config = NodeConfig(
            file="redpanda.yaml",
            data_directory=Path(DATA),
            node_id=0,
            rpc_server=rpc,
            advertised_rpc_api=rpc,
            kafka_api=(),
            advertised_kafka_api=(),
            admin=(),
        )
        storage = await Storage.open(
            config.data_directory,
            config=replace(SMALL_FILES, wal_first_file_bytes=1 << 16, wal_file_bytes=1 << 16),
            clock=self._clock,
            loop=self._loop,
            disk=self._disk,
            flusher=partial(_Flusher, Device(self._loop)),
        )
        cluster_config = ClusterConfig()
        cluster_config.replace(self._properties, 0)
        return LocalParts(
            config=config,
            cluster_config=cluster_config,
            tls=SimpleNamespace(expiry_warnings=list),
            memory=plan_memory(1 << 30),
            clock=self._clock,
            disk=self._disk,
            storage=storage,
        )

    async def _start_cluster(self, local: LocalParts) -> Cluster:
        identity = BrokerIdentity(
            host_uuid=self._host_uuid,
            host="host",
            place=None,
            versions=SUPPORTED,
            protocol_version=VERSION_MAX,
        )
        network = Endpoint(
            Hub(self._loop, 0, 0), Identity(node_id=0, host_uuid=self._host_uuid), self.process
        )
        discovered = await discover(local, identity, network, (0,))
        cluster = Cluster(local, identity, discovered, LocalPartitions, random.Random(0))
        await cluster.open()
        await cluster.start()
        cluster.mark_serving()
        if not cluster.controller.cluster_config_version:
            await cluster.controller.set_cluster_config(self._properties)
        cluster.configure()
        return cluster


async def _housekeep(cluster: Cluster, storage: Storage) -> None:
    while True:
        await asyncio.sleep(1)
        await storage.housekeep(authority=cluster.deletion_authority)
