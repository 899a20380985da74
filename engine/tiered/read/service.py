"""Sets up remote reads on one shard, and syncs read replicas with their source manifests.

Loaded when object storage is on.
"""

import asyncio
import logging
import os
from collections.abc import AsyncIterator, Callable
from contextlib import suppress
from dataclasses import replace
from typing import TYPE_CHECKING

from engine.base.tasks import TaskSet
from engine.config.cluster_config import bucket_name
from engine.controller.decisions.commands import ArchiveChange, ArchivePartitions
from engine.controller.errors import ControllerError
from engine.controller.tables.topics import Archive
from engine.objectstore.cache import CacheLimits, ObjectCache
from engine.objectstore.errors import BucketUnusable, ObjectMissing, StoreError, TieredError
from engine.objectstore.names import ManifestName, RemoteTopic
from engine.objectstore.store import ObjectStore
from engine.partition.read_replica_log import ReadReplicaLog
from engine.storage.disk import Buffer
from engine.storage.reserve import without_reserve
from engine.tiered.cloud_topics.objects import shared_folder
from engine.tiered.cloud_topics.reader import SharedReader
from engine.tiered.conditions import READ_REPLICA_STALE
from engine.tiered.find_topic import find_topic, newest_manifest
from engine.tiered.read.manifest_cache import Manifests
from engine.tiered.read.reader import ArchiveReader
from engine.tiered.read.remote_reads import ArchivedReads, ArchiveLocation, BucketReader
from engine.tiered.read.segment_reader import SegmentReader
from engine.wire.error_codes import ErrorCode

if TYPE_CHECKING:
    from engine.config.cluster_config import ClusterConfig
    from engine.partition.partition import Partition
    from engine.tiered.broker import BrokerServices

CACHE_DIRECTORY = "cloud_storage_cache"
CHUNK_BYTES_MIN = 1 << 20
"""Minimum chunk size, so that most batches fit in one chunk."""
PART_BYTES = 4 << 20
"""A chunk is downloaded in parts of this size; each download overlaps the previous part's write."""
PART_TIMEOUT_S = 30.0
SHRINK_EVERY_S = 5.0
"""Interval at which the cache releases disk space that the logs need."""
POLL_S = 1.0
INITIAL_POLL_S = 3.0
"""Manifest poll interval of a read replica that cannot serve clients until it has read its first manifest."""
CONCURRENT_SYNCS = 16

logger = logging.getLogger(__name__)


class ReadService:
    """Owns the cache and the readers of each bucket."""

    def __init__(self, broker: BrokerServices, store: Callable[[], ObjectStore | None]) -> None:
        """`store` returns the cluster's own bucket as currently configured, or None if object storage is disabled."""
        self._controller = broker.controller
        self._partitions = broker.partitions
        self._store = store
        self._other_buckets: dict[str, ObjectStore] = {}
        config = self._config = broker.cluster_config
        directory = broker.node_config.data_directory / CACHE_DIRECTORY
        if broker.node_config.cloud_storage_cache_directory is not None:
            # Brokers on one host may be configured with the same directory.
            directory = (
                broker.node_config.cloud_storage_cache_directory / f"broker-{broker.controller.node_id}"
            )
        self.cache = ObjectCache(
            str(directory),
            without_reserve(broker.disk),
            lambda: _cache_limits(config, str(broker.node_config.data_directory), broker.shard_count),
            lambda: broker.clock.wall_ms() / 1000,
        )
        self._readers: dict[str, BucketReader] = {}
        shared = SharedReader(
            self.cache,
            lambda key, start, length: _download(self.bucket(""), key, start, length),
            lambda: shared_folder(broker.controller.cluster_uuid),
        )
        self.reads = ArchivedReads(self._locate_archive, shared, lambda: str(bucket_name(config.values)))
        self._polled_s: dict[Partition, float] = {}
        """When each read replica partition last polled for a manifest."""
        self._sync_errors: dict[Partition, str] = {}
        """The error of each read replica partition whose last poll failed."""
        self._tasks = TaskSet()

    def start(self) -> None:
        """Attach the reader to the partitions and start the background tasks."""
        self._partitions.archived = self.reads
        self._tasks.spawn(self._shrink_cache())
        self._tasks.spawn(self._sync_read_replicas())

    async def close(self) -> None:
        self._partitions.archived = None
        await self._tasks.stop()
        await self.reads.close()
        await self.cache.close()

    def bucket(self, bucket: str) -> ObjectStore:
        """Return the store of a bucket, accessed with this cluster's settings; an empty name means its own."""
        own = self._store()
        if own is None:
            raise StoreError("object storage is disabled")
        if not bucket or bucket == own.settings.bucket:
            return own
        settings = replace(own.settings, bucket=bucket)
        folder = settings.folder
        if folder is None and own.settings.folder is not None:
            raise BucketUnusable(
                f"{bucket} must be a directory, like this cluster's own bucket: specify the source cluster's directory, such as file:///mnt/source"
            )
        if folder is not None and (own.settings.folder is None or not os.path.isdir(folder)):
            # Any user who can create topics supplies this name, so it must not create or probe directories on
            # this host.
            raise ObjectMissing(f"the bucket {bucket} does not exist")
        store = self._other_buckets.get(bucket)
        if store is None or store.settings != settings:
            store = self._other_buckets[bucket] = ObjectStore(settings)
        return store

    def _reader(self, bucket: str) -> BucketReader:
        reader = self._readers.get(bucket)
        if reader is None:

            async def get(key: str) -> bytes:
                return await self.bucket(bucket).get(key, timeout_s=PART_TIMEOUT_S)

            def download(key: str, start: int, length: int) -> AsyncIterator[Buffer]:
                return _download(self.bucket(bucket), key, start, length)

            chunk_bytes = max(self._config.integer("cloud_storage_cache_chunk_size"), CHUNK_BYTES_MIN)
            segments = SegmentReader(self.cache, get, download, chunk_bytes)
            name = bucket or str(bucket_name(self._config.values))
            reader = self._readers[bucket] = BucketReader(name, Manifests(get), ArchiveReader(segments, get))
        return reader

    def _locate_archive(self, partition: Partition) -> ArchiveLocation | None:
        name, index = partition.topic_partition
        topic = self._controller.topics.get(name)
        cluster = self._controller.cluster_uuid
        if topic is None or cluster is None or index >= len(topic.partitions):
            return None
        remote = topic.remote(cluster).partition(index)
        log = partition.log
        if isinstance(log, ReadReplicaLog):
            return ArchiveLocation(self._reader(log.bucket), remote, log.manifest_name, log.end_offset)
        archive = topic.partitions[index].archive
        if archive is None or not archive.manifest:
            return None
        return ArchiveLocation(self._reader(""), remote, archive.manifest, archive.end_offset)

    async def _shrink_cache(self) -> None:
        while True:
            await asyncio.sleep(SHRINK_EVERY_S)
            with suppress(OSError):
                await self.cache.shrink()

    # Read replicas.

    async def _sync_read_replicas(self) -> None:
        """Keep each read replica partition at its source's newest manifest."""
        loop = asyncio.get_running_loop()
        slots = asyncio.Semaphore(CONCURRENT_SYNCS)

        async def follow(partition: Partition, log: ReadReplicaLog) -> None:
            async with slots:
                try:
                    await self._sync_partition(partition, log)
                except TieredError as error:
                    topic, index = partition.topic_partition
                    is_gone = isinstance(error, _SourceGone)
                    if is_gone or log.stale_code is None:  # a bucket's error does not bring the source back
                        log.stale_code = (
                            ErrorCode.INVALID_TOPIC_EXCEPTION if is_gone else ErrorCode.KAFKA_STORAGE_ERROR
                        )
                    fix = f"rpk topic delete {topic}; then create it again to follow a new source topic"
                    READ_REPLICA_STALE.report(
                        topic, f"partition {index}: {error}", fix=fix if is_gone else None
                    )
                    self._sync_errors[partition] = str(error)
                except ControllerError as error:
                    if self._sync_errors.get(partition) != str(error):
                        logger.warning(
                            "%s-%d cannot sync with its source bucket: %s", *partition.topic_partition, error
                        )
                    self._sync_errors[partition] = str(error)
                except Exception:
                    logger.exception("syncing the read replica %s-%d failed", *partition.topic_partition)
                else:
                    log.stale_code = None
                    topic = partition.topic_partition.topic
                    if self._sync_errors.pop(partition, None) is not None and not any(
                        each.topic_partition.topic == topic for each in self._sync_errors
                    ):
                        READ_REPLICA_STALE.clear(topic)

        while True:
            now, before = loop.time(), self._polled_s
            follow_s = self._config.integer("cloud_storage_readreplica_manifest_sync_timeout_ms") / 1000
            replicas = dict(self._partitions.read_replicas())
            due = [
                replica
                for replica in replicas
                if now - before.get(replica, float("-inf")) >= (follow_s if replica.leads else INITIAL_POLL_S)
            ]
            self._polled_s = {replica: now if replica in due else before[replica] for replica in replicas}
            await asyncio.gather(*(follow(replica, replicas[replica]) for replica in due))
            self._sync_errors = {
                replica: error_text
                for replica, error_text in self._sync_errors.items()
                if replica in replicas
            }
            with suppress(TimeoutError):
                await asyncio.wait_for(self.reads.replica_opened.wait(), POLL_S)
            self.reads.replica_opened.clear()

    async def _sync_partition(self, partition: Partition, log: ReadReplicaLog) -> None:
        topic = self._controller.topics.get(log.partition.topic)
        cluster = self._controller.cluster_uuid
        if topic is None or cluster is None:
            return
        index = log.partition.partition
        recorded = topic.partitions[index].archive
        before = None if recorded is None else ManifestName.parse(recorded.manifest)
        known = ManifestName.parse(log.manifest_name)
        newer = await newest_manifest(self.bucket(log.bucket), topic.remote(cluster).partition(index), known)
        if before is not None and known is None and (newer is None or newer[0].number < before.number):
            # Offsets must not decrease, or consumers would reset their positions.
            raise StoreError(
                f"the bucket {log.bucket} has no manifest of the partition, or only manifests older than the last one read"
            )
        if newer is not None:
            name, manifest = newer
            log.follow(str(name), manifest.start_offset, manifest.end_offset, manifest.epochs)
            if recorded is None:
                archive = Archive(
                    manifest=log.manifest_name, start_offset=log.start_offset, end_offset=log.end_offset
                )
                change = ArchiveChange(
                    topic_id=topic.topic_id, partition=index, log_id=log.log_id, replaces="", archive=archive
                )
                await self._controller.execute(ArchivePartitions(changes=(change,)))
        if not partition.leads and not partition.failed:
            partition.leads = True
            if partition.on_leadership is not None:
                partition.on_leadership(partition)
        if newer is None and index == 0:
            await _check_source(self.bucket(log.bucket), topic.remote(cluster))


class _SourceGone(StoreError):
    """A read replica's source topic was deleted or recreated."""


async def _check_source(store: ObjectStore, source: RemoteTopic) -> None:
    """Raise `_SourceGone` unless the bucket still has the source topic, and no successor from the same cluster."""
    try:
        latest = (await find_topic(store, source.name, source.label)).topic
    except ObjectMissing:
        latest = None
    if latest != source:
        change = "deleted and recreated" if latest and latest.label == source.label else "deleted"
        raise _SourceGone(
            f"its source topic was {change}; it receives no new records, and may serve deleted ones"
        )


async def _download(store: ObjectStore, key: str, start: int, length: int) -> AsyncIterator[Buffer]:
    """Stream a range of an object in parts, prefetching the next part."""
    end = start + length

    def begin(at: int) -> asyncio.Future[bytes]:
        return asyncio.ensure_future(
            store.get(key, start=at, end=min(at + PART_BYTES, end), timeout_s=PART_TIMEOUT_S)
        )

    pending = begin(start)
    try:
        for at in range(start + PART_BYTES, end, PART_BYTES):
            part = await pending
            pending = begin(at)
            yield part
        yield await pending
    finally:
        pending.cancel()


def _cache_limits(config: ClusterConfig, directory: str, shard_count: int) -> CacheLimits:
    """Return one shard's share of the host's cache."""
    disk = os.statvfs(directory)
    share = disk.f_blocks * disk.f_frsize * config.integer("cloud_storage_cache_size_percent") // 100
    size = config.integer("cloud_storage_cache_size")
    return CacheLimits(
        bytes_max=(min(size, share) if size else share) // shard_count,
        files_max=max(1, config.integer("cloud_storage_cache_max_objects") // shard_count),
        # The cache gives up its space well before the disk is full enough to reject producers.
        free_bytes_min=2 * config.integer("storage_min_free_bytes"),
    )
