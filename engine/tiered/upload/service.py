"""Connects the archiver to the configured bucket, the partitions and the controller.

Loaded when object storage is on (`engine.tiered.service`).
"""

import asyncio
import time
from collections.abc import Iterator
from math import inf
from typing import TYPE_CHECKING

from engine.base.errors import ChangeRefused
from engine.base.tasks import shielded
from engine.controller.decisions.commands import ArchiveChange, ArchivePartitions
from engine.controller.tables.topics import Archive, PartitionMetadata, TopicMetadata
from engine.objectstore.errors import StoreError
from engine.objectstore.names import RemoteTopic
from engine.objectstore.settings import optional_integer, store_settings
from engine.objectstore.store import ObjectStore, StoreSettings
from engine.rpc.messages import WaitingUpload
from engine.storage.failure_streak import FailureStreak
from engine.tiered.cloud_topics.objects import shared_folder
from engine.tiered.conditions import BUCKET_UNAVAILABLE
from engine.tiered.manifest import TopicManifest
from engine.tiered.status import NO_STORAGE
from engine.tiered.upload.archiver import Archiver
from engine.tiered.upload.deleted_topics import TopicPurger
from engine.tiered.upload.process import UploadProcess
from engine.tiered.upload.state import (
    ArchiverSettings,
    LeaderPartition,
    ManifestChange,
    ManifestRecorder,
    RecordedManifest,
)

if TYPE_CHECKING:
    from engine.config.cluster_config import ClusterConfig
    from engine.partition.partition import Partition
    from engine.tiered.broker import BrokerServices

BATCH_DELAY_S = 0.2
"""Delay for batching the manifest changes of several partitions into one controller command."""
REOPEN_S_MIN = 1.0


def archiver_settings(config: ClusterConfig) -> ArchiverSettings:
    interval_s = optional_integer(config, "cloud_storage_segment_max_upload_interval_sec")
    return ArchiverSettings(
        segment_interval_s=interval_s,
        manifest_interval_s=config.integer("cloud_storage_manifest_max_upload_interval_sec"),
        shared_interval_s=config.integer("cloud_topics_reconciliation_max_interval") / 1000,
        segment_timeout_s=config.integer("cloud_storage_segment_upload_timeout_ms") / 1000,
        manifest_timeout_s=config.integer("cloud_storage_manifest_upload_timeout_ms") / 1000,
        merges=config.boolean("cloud_storage_enable_segment_merging"),
        reuploads_compacted=config.boolean("cloud_storage_enable_compacted_topic_reupload"),
        size_target=optional_integer(config, "cloud_storage_segment_size_target"),
        size_min=optional_integer(config, "cloud_storage_segment_size_min"),
        scrub_enabled=config.boolean("cloud_storage_enable_scrubbing"),
        housekeeping_s=config.integer("cloud_storage_housekeeping_interval_ms") / 1000,
    )


class Bucket:
    """The object store that the cluster properties currently name."""

    def __init__(self, config: ClusterConfig) -> None:
        self._config = config
        self._settings: StoreSettings | None = None
        self._store: ObjectStore | None = None
        self._fault = ""
        self._failures = FailureStreak()
        self._retry_s = -inf

    def store(self) -> ObjectStore | None:
        """Return the store, or None if object storage is disabled or cannot be opened yet."""
        settings = store_settings(self._config)
        if settings != self._settings:
            self._settings, self._store, self._retry_s = settings, None, -inf
            BUCKET_UNAVAILABLE.clear()
        if self._store is None and settings is not None and (now_s := time.monotonic()) >= self._retry_s:
            try:
                self._store = ObjectStore(settings)
            except StoreError as error:
                self._fault = str(error)
                self._failures.add(now_s)
                self._retry_s = now_s + max(self._failures.backoff_s, REOPEN_S_MIN)
                BUCKET_UNAVAILABLE.report("", self._fault)
            else:
                BUCKET_UNAVAILABLE.clear()
        return self._store

    def open(self) -> ObjectStore:
        """Return the store. Raises `ChangeRefused` with what is missing."""
        store = self.store()
        if store is None:
            raise ChangeRefused(
                400,
                NO_STORAGE
                if self._settings is None
                else f"object storage cannot be used: {self._fault}; run rpk doctor for a suggested fix",
            )
        return store


class UploadService:
    """Runs the archiver and the purger on one shard."""

    def __init__(self, broker: BrokerServices, bucket: Bucket) -> None:
        self._controller = broker.controller
        self._partitions = broker.partitions
        self._changes: list[ArchiveChange] = []
        self._recording: asyncio.Task[None] | None = None
        self._process = UploadProcess(self.waiting_bytes)
        self._clock = broker.clock
        self._storage = broker.storage
        config = broker.cluster_config
        self.archiver = Archiver(
            store=bucket.store,
            led=self._leader_partitions,
            recorder=ManifestRecorder(
                self._recorded_manifest, self._record, broker.controller.freshness.confirm
            ),
            settings=lambda: archiver_settings(config),
            clock=broker.clock,
            upload=self._process.upload,
        )
        self._purger = TopicPurger(broker.controller, config, bucket.store)

    def start(self) -> None:
        self.archiver.start()
        self._purger.start()

    async def close(self) -> None:
        await self._purger.close()
        await self.archiver.close()
        await self._process.close()

    def waiting_bytes(self) -> int:
        """Return the upload backlog of the partitions led here, in whole segments."""
        return sum(upload.bytes for upload in self.waiting())

    def waiting(self) -> Iterator[WaitingUpload]:
        """Yield the partitions led here that have an upload backlog, with the age of their oldest sealed segment."""
        errors, now_ms = self.archiver.current_errors(), self._clock.wall_ms()
        for partition in self._partitions:
            log = partition.log
            if not partition.leads or not log.config.remote_write or log.config.in_cloud:
                continue
            backlog = [
                segment
                for segment in log.segments
                if segment.next_offset > log.archived_offset and segment.size
            ]
            if backlog:
                # A segment is complete when the next one begins.
                seconds = max(now_ms - backlog[1].created_ms, 0) // 1000 if len(backlog) > 1 else 0
                size, error = sum(segment.size for segment in backlog), errors.get(log.log_id, "")
                yield WaitingUpload(*partition.topic_partition, size, seconds, error)

    def taken_over(self) -> dict[tuple[str, int], str]:
        """Return the takeover error of each partition led here that another cluster owns."""
        errors = {}
        for log_id, cluster in self.archiver.taken_over().items():
            partition = self._partitions.leader_of_log(log_id)
            if partition is not None:
                topic, index = partition.topic_partition
                errors[topic, index] = cluster
        return errors

    def _metadata_of(self, partition: Partition) -> tuple[TopicMetadata, PartitionMetadata] | None:
        name, index = partition.topic_partition
        topic = self._controller.topics.get(name)
        if topic is None or index >= len(topic.partitions):
            return None
        partition_metadata = topic.partitions[index]
        return (topic, partition_metadata) if partition_metadata.log_id == partition.log.log_id else None

    def _leader_partitions(self) -> Iterator[LeaderPartition]:
        for partition in self._partitions:
            log = partition.log
            # Include a log whose archive was trimmed entirely: its manifest must still be updated.
            is_tiered = log.config.remote_write or log.archived_offset > 0
            if not partition.leads or partition.failed or not is_tiered:
                continue
            if partition in self._partitions.incomplete:
                continue
            partition.apply_recorded_trim()  # the record may have come after the election
            metadata = self._metadata_of(partition)
            if metadata is None:
                continue
            topic, partition_metadata = metadata
            remote = topic.remote(self._controller.cluster_uuid)
            yield LeaderPartition(
                partition=remote.partition(partition_metadata.index),
                log=log,
                term=partition.leader_epoch,
                stable_offset=min(partition.last_stable_offset, log.durable_offset),
                aborted=partition.aborted_transactions,
                topic=topic_manifest(remote, topic) if partition_metadata.index == 0 else None,
                shared_folder=shared_folder(self._controller.cluster_uuid) if log.config.in_cloud else "",
                limits=self._storage.removal,
                inherited_end=partition_metadata.returned_end,
                topic_id=topic.topic_id,
            )

    def _recorded_manifest(self, log_id: int) -> RecordedManifest | None:
        partition = self._partitions.leader_of_log(log_id)
        metadata = None if partition is None else self._metadata_of(partition)
        archive = None if metadata is None else metadata[1].archive
        return (
            None
            if archive is None
            else RecordedManifest(archive.manifest, archive.start_offset, archive.end_offset)
        )

    async def _record(self, change: ManifestChange) -> None:
        # Look up the partition by log ID, since a mounted topic's name may differ from that in its object keys.
        partition = self._partitions.leader_of_log(change.log_id)
        metadata = None if partition is None else self._metadata_of(partition)
        if metadata is None:
            raise StoreError("this broker no longer leads the partition, or its topic was deleted")
        topic, partition_metadata = metadata
        self._changes.append(
            ArchiveChange(
                topic_id=topic.topic_id,
                partition=partition_metadata.index,
                log_id=change.log_id,
                replaces=change.replaces,
                archive=Archive(
                    manifest=change.known.manifest,
                    start_offset=change.known.start_offset,
                    end_offset=change.known.end_offset,
                ),
            )
        )
        if self._recording is None:
            self._recording = asyncio.ensure_future(self._record_all())
            # Retrieve the exception in case all waiters were cancelled.
            self._recording.add_done_callback(lambda done: done.cancelled() or done.exception())
        await shielded(self._recording)

    async def _record_all(self) -> None:
        await asyncio.sleep(BATCH_DELAY_S)
        changes, self._changes, self._recording = self._changes, [], None
        await self._controller.execute(ArchivePartitions(changes=tuple(changes)))


def topic_manifest(remote: RemoteTopic, topic: TopicMetadata) -> TopicManifest:
    """Build the topic manifest from the controller's metadata."""
    return TopicManifest(
        topic=remote,
        partitions=len(topic.partitions),
        replication_factor=topic.replication_factor,
        configs=topic.configs,
    )
