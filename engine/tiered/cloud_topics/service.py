"""Runs cloud topics on one shard: uploads, and garbage collection of shared objects (ADR 44).

Loaded when object storage is on.
"""

import asyncio
import logging
from typing import TYPE_CHECKING

from engine.base.errors import OperatingError
from engine.base.tasks import TaskSet
from engine.model.topic_config import STORAGE_MODE
from engine.partition.cloud_partition import CloudPartition
from engine.partition.leadership import is_confirmed_leader
from engine.rpc.errors import RpcError
from engine.rpc.methods import Method
from engine.tiered.cloud_topics.cleaning import GarbageCollector
from engine.tiered.cloud_topics.objects import NO_OBJECT, shared_folder
from engine.tiered.cloud_topics.placeholder import references_in
from engine.tiered.cloud_topics.produce import CloudProduce
from engine.tiered.cloud_topics.uploader import Uploader, UploadSettings

if TYPE_CHECKING:
    from engine.config.cluster_config import ClusterConfig
    from engine.kafka.context import Services
    from engine.partition.partition import Partition
    from engine.storage.read_plan import LogRead
    from engine.tiered.broker import BrokerServices
    from engine.tiered.upload.service import Bucket

logger = logging.getLogger(__name__)

POLL_S = 1.0
RETRY_S = 30.0
APPEND_S_MAX = 60.0
RPC_TIMEOUT_MS = 30_000
READ_BYTES = 1 << 20
FSYNC_POLLS = 50
FSYNC_POLL_S = 0.1


def _age_s(config: ClusterConfig) -> float:
    return config.integer("cloud_topics_short_term_gc_minimum_object_age") / 1000


def upload_settings(config: ClusterConfig) -> UploadSettings:
    return UploadSettings(
        interval_s=config.integer("cloud_topics_produce_upload_interval") / 1000,
        size_threshold=config.integer("cloud_topics_produce_batching_size_threshold"),
        partition_threshold=config.integer("cloud_topics_produce_cardinality_threshold"),
        append_timeout_s=min(_age_s(config) / 2, APPEND_S_MAX),
    )


class CloudTopics:
    """Connects the uploader and the garbage collector to the broker."""

    def __init__(self, broker: BrokerServices, services: Services, bucket: Bucket) -> None:
        config = broker.cluster_config
        self._controller = broker.controller
        self._partitions = broker.partitions
        self._network = broker.network
        self._services = services
        self._bucket = bucket
        self.uploader = Uploader(
            store=bucket.store,
            folder=self._folder,
            settings=lambda: upload_settings(config),
            clock=broker.clock,
        )
        self.cleaning = GarbageCollector(
            folder=self._folder, oldest=self._oldest, age_s=lambda: _age_s(config), clock=broker.clock
        )
        self._tasks = TaskSet()

    def start(self) -> None:
        """Install the hooks and start garbage collection."""
        Method.OLDEST_SHARED_OBJECT.serve(self._network, self._handle_request)
        self._partitions.uploads = self.uploader
        self._partitions.cloud_opened = self._intercept_produce
        if any(partition.config.in_cloud for partition in self._partitions):
            self._intercept_produce()
        self._tasks.spawn(self._collect_garbage(), name="shared-objects")

    async def close(self) -> None:
        """Cancel garbage collection and pending uploads."""
        await self._tasks.stop()
        await self.uploader.close()

    def _folder(self) -> str:
        return shared_folder(self._controller.cluster_uuid)

    def _intercept_produce(self) -> None:
        """Route produce requests through `CloudProduce` from now on."""
        if self._services.cloud_upload is None:
            self._services.set_cloud_upload(CloudProduce(self.uploader))

    # Garbage collection.

    async def _collect_garbage(self) -> None:
        is_clean = False
        while True:
            await asyncio.sleep(POLL_S)
            store = self._bucket.store()
            if store is None or not self._controller.leading:
                self.cleaning.forget()
                is_clean = False
                continue
            if (is_clean and not self._logs_by_leader()) or not self.cleaning.is_due:
                continue
            try:
                is_clean = not await self.cleaning.clean(store)
            except OperatingError as error:
                level = logging.WARNING if self._logs_by_leader() else logging.DEBUG
                logger.log(
                    level, "cannot delete unused cloud topic objects: %s; retrying in %.0f s", error, RETRY_S
                )
                await asyncio.sleep(RETRY_S)

    def _logs_by_leader(self) -> dict[int, list[int]]:
        """Return the log ids of all cloud topic partitions, by leader."""
        by_leader: dict[int, list[int]] = {}
        for topic in self._controller.topics.values():
            if topic.configs.get(STORAGE_MODE) == "cloud":
                for metadata in topic.partitions:
                    by_leader.setdefault(self._controller.leader_of(metadata).node_id, []).append(
                        metadata.log_id
                    )
        return by_leader

    async def _oldest(self) -> bytes | None:
        """Return the oldest object that any partition needs, or None unless every leader responds."""
        if not await self._controller.freshness.confirm():
            return None  # a deposed controller leader may not know every cloud topic
        responses = await asyncio.gather(
            *(self._request_from(node, log_ids) for node, log_ids in self._logs_by_leader().items())
        )
        object_ids = [bytes.fromhex(response) for response in responses if response]
        return min(object_ids, default=NO_OBJECT) if len(object_ids) == len(responses) else None

    async def _request_from(self, node_id: int, log_ids: list[int]) -> str:
        if node_id == self._controller.node_id:
            return await self._handle_request(node_id, log_ids)
        try:
            return await Method.OLDEST_SHARED_OBJECT.call(
                self._network, node_id, log_ids, timeout_ms=RPC_TIMEOUT_MS
            )
        except RpcError as error:
            logger.info("broker %d did not report which cloud topic objects it needs: %s", node_id, error)
            return ""

    async def _handle_request(self, _sender: int, log_ids: list[int]) -> str:
        """Return the hex id of the oldest object that these partitions need; empty if unknown."""
        oldest = self.uploader.oldest
        try:
            async with asyncio.timeout(RPC_TIMEOUT_MS / 2000):
                for log_id in log_ids:
                    partition = self._partitions.leader_of_log(log_id)
                    needed = None if partition is None else await self._oldest_of(partition)
                    if needed is None:
                        return ""
                    oldest = min(oldest, needed)
        except TimeoutError, OperatingError, OSError:
            return ""
        return oldest.hex()

    async def _oldest_of(self, partition: Partition) -> bytes | None:
        if not await is_confirmed_leader(partition):
            return None
        log, oldest = partition.log, NO_OBJECT
        end, offset = log.end_offset, log.local_start_offset
        if isinstance(partition, CloudPartition):
            partition.roll()  # otherwise an idle partition would keep its oldest placeholders indefinitely
        for _ in range(FSYNC_POLLS):
            if log.durable_offset >= end:
                break
            await asyncio.sleep(FSYNC_POLL_S)
        else:
            return None
        while offset < end:
            read = await log.load(self, offset, READ_BYTES, end)
            if not read.bytes:
                break
            oldest = min(oldest, await asyncio.to_thread(_oldest_in, read))
            offset = read.next_offset
        return oldest


def _oldest_in(read: LogRead) -> bytes:
    return min((ref.object_id for ref in references_in(read)), default=NO_OBJECT)
