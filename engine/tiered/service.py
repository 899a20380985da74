"""Starts tiered storage once the cluster enables it. Its modules are imported only then."""

from typing import TYPE_CHECKING

from engine.base.errors import ChangeRefused
from engine.base.tasks import TaskSet
from engine.metrics.sources import ObjectStorageSample
from engine.tiered.recovery.restore_report import RestoreReport
from engine.tiered.status import NO_STORAGE

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Collection, Iterator, Mapping, Sequence

    from engine.client.client import Client
    from engine.coordinator.groups.coordinator import GroupCoordinator
    from engine.kafka.context import Services
    from engine.lakehouse.startup import Tables
    from engine.tiered.broker import BrokerServices
    from engine.tiered.cloud_topics.service import CloudTopics
    from engine.tiered.health import StorageHealth
    from engine.tiered.read.service import ReadService
    from engine.tiered.recovery.archive_reset import LostArchives
    from engine.tiered.recovery.cluster_restore import ClusterRestore
    from engine.tiered.recovery.mounts import MountService
    from engine.tiered.status import LostArchive
    from engine.tiered.upload.archiver import LastUploads
    from engine.tiered.upload.service import UploadService
    from engine.tiered.upload.trims import Trims

ENABLED = "cloud_storage_enabled"


class ObjectStorage:
    """The entry point of tiered storage on one shard."""

    def __init__(
        self,
        broker: BrokerServices,
        coordinator: GroupCoordinator,
        services: Services,
        client: Client,
        trims: Trims,
        tables: Tables,
    ) -> None:
        self._broker = broker
        self._trims = trims
        self._tables = tables
        self._coordinator = coordinator
        self._services = services
        self._client = client
        self._restore: ClusterRestore | None = None
        self._health: StorageHealth | None = None
        self.mounting: MountService | None = None
        self._subsystems: tuple[UploadService, ReadService, CloudTopics] | None = None
        self._lost_archives: LostArchives | None = None
        self._closers: list[Callable[[], Awaitable[None]]] = []

    def start(self) -> None:
        """Start now, or as soon as `cloud_storage_enabled` is set."""
        self._broker.controller.on_cluster_config.append(
            lambda _overrides, _version: self._start_if_enabled()
        )
        self._start_if_enabled()

    def _start_if_enabled(self) -> None:
        if self._closers or not self._broker.cluster_config.boolean(ENABLED):
            return
        from engine.tiered.cloud_topics.service import CloudTopics
        from engine.tiered.health import StorageHealth
        from engine.tiered.read.read_replicas import ReadReplicas
        from engine.tiered.read.rehydration import Rehydrator
        from engine.tiered.read.service import ReadService
        from engine.tiered.recovery.archive_reset import LostArchives
        from engine.tiered.recovery.backup_uploader import BackupUploader
        from engine.tiered.recovery.cluster_restore import ClusterRestore
        from engine.tiered.recovery.mounts import MountService
        from engine.tiered.recovery.remote_topics import RemoteTopics
        from engine.tiered.upload.service import Bucket, UploadService

        broker, coordinator = self._broker, self._coordinator
        bucket = Bucket(broker.cluster_config)
        archiving = UploadService(broker, bucket)
        self._trims.upload = archiving.archiver.wait_for_trim
        archiving.start()
        reading = ReadService(broker, bucket.store)
        reading.start()
        self._services.remote_topics = RemoteTopics(broker.controller, reading.bucket)
        rehydrator = Rehydrator(
            broker.controller, broker.partitions, reading.reads, lambda: reading.bucket("")
        )
        rehydrator.start()
        cloud_topics = CloudTopics(broker, self._services, bucket)
        cloud_topics.start()
        backups = BackupUploader(
            broker.cluster_config, broker.clock, broker.controller, coordinator, bucket.store
        )
        backup_tasks = TaskSet()
        backup_tasks.spawn(backups.run())
        self._restore = ClusterRestore(broker.controller, coordinator, self._client, bucket.open)
        self._health = StorageHealth(broker, archiving, reading.reads, bucket, self._tables)
        self._health.serve()
        self.mounting = MountService(broker, bucket.open)
        self.mounting.start()
        replicas = ReadReplicas(broker.controller, broker.cluster_config, reading.bucket)
        replicas.start()
        self._subsystems = (archiving, reading, cloud_topics)
        self._lost_archives = LostArchives(broker, self._health, bucket.open)
        self._closers = [
            self.mounting.close,
            self._health.close,
            self._restore.close,
            backup_tasks.stop,
            rehydrator.close,
            cloud_topics.close,
            archiving.close,
            replicas.close,
            reading.close,
        ]

    async def close(self) -> None:
        self._services.remote_topics = None
        for close in self._closers:
            await close()

    def sample(self) -> ObjectStorageSample | None:
        """Return the metrics, or None while tiered storage is disabled."""
        if self._subsystems is None:
            return None
        (archiving, reading, cloud_topics), cache = self._subsystems, self._subsystems[1].cache
        archiver, reads = archiving.archiver, reading.reads
        return ObjectStorageSample(
            upload_errors=archiver.errors,
            uploaded_segments=archiver.context.uploaded_segments,
            uploaded_bytes=archiver.context.uploaded_bytes,
            deleted_objects=archiver.context.deleted_objects + cloud_topics.cleaning.deleted_objects,
            waiting_bytes=archiving.waiting_bytes() + cloud_topics.uploader.held_bytes,
            read_errors=reads.failures,
            read_bytes=reads.read_bytes,
            cache_hits=cache.hits,
            cache_misses=cache.misses,
            cache_bytes=cache.stored_bytes,
        )

    def last_uploads(self, log_id: int) -> LastUploads | None:
        """Return the age of a log's last uploads, or None if this broker does not upload it."""
        return None if self._subsystems is None else self._subsystems[0].archiver.last_uploads(log_id)

    async def problems(self) -> Sequence[Mapping[str, object]]:
        """Return the current problems between the brokers and the bucket."""
        if self._health is not None and self._broker.cluster_config.boolean(ENABLED):
            return await self._health.problems()
        unreadable = list(self._only_in_bucket())
        problem = {"kind": "off", "nodes": [], "partitions": unreadable, "waiting_bytes": 0, "reason": ""}
        return [problem] if unreadable else ()

    def _only_in_bucket(self) -> Iterator[str]:
        """Yield the local partitions whose oldest records are unreadable while tiered storage is disabled."""
        for partition in self._broker.partitions:
            if partition.log.start_offset < partition.log.local_start_offset:
                topic, index = partition.topic_partition
                yield f"{topic}/{index}"

    async def lost_archives(self) -> Sequence[LostArchive]:
        """Return the partitions whose manifest is missing. Raises `ChangeRefused`."""
        if self._lost_archives is None:
            raise ChangeRefused(400, NO_STORAGE)
        return await self._lost_archives.list_lost()

    async def reset_archives(self, names: Collection[str]) -> None:
        """Reset the archives of these TOPIC/PARTITION names. Raises `ChangeRefused`."""
        if self._lost_archives is None:
            raise ChangeRefused(400, NO_STORAGE)
        await self._lost_archives.reset_archives(names)

    async def start_restore(self, cluster: str | None = None, operator: str | None = None) -> RestoreReport:
        """Restore another cluster's backup into this one. Raises `ChangeRefused`."""
        if self._restore is None:
            raise ChangeRefused(400, NO_STORAGE)
        return await self._restore.start(cluster, operator)

    async def restore_report(self) -> RestoreReport:
        """Return the state of the latest restore. Raises `ChangeRefused`."""
        return RestoreReport() if self._restore is None else await self._restore.report()
