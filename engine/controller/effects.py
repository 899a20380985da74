"""Applies committed records to this broker's partitions: opens, deletes and configures replicas."""

import asyncio
import logging
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import islice
from uuid import UUID

from engine.base.errors import OperatingError
from engine.base.os_conditions import report_cause
from engine.base.pace import paced
from engine.controller.backend import LocalReplica, PartitionBackend
from engine.controller.tables.cluster_config import ClusterConfigChanged
from engine.controller.tables.mounts import MountChanged
from engine.controller.tables.records import Record
from engine.controller.tables.state import ClusterState
from engine.controller.tables.topics import (
    READ_REPLICA,
    PartitionMetadata,
    PartitionsAdded,
    PartitionsArchived,
    PartitionsDisabled,
    ReplicasForced,
    ReplicasSet,
    TopicConfigsSet,
    TopicCreated,
    TopicMetadata,
)
from engine.controller.tables.transforms import TransformRemoved, TransformSet
from engine.model.ids import TopicId
from engine.model.state_topic_policy import with_safe_policy
from engine.model.topic_config import TopicConfig
from engine.model.topic_properties import IMPORT_SOURCE
from engine.storage.errors import StorageSuspended

logger = logging.getLogger(__name__)

OPEN_BATCH_SIZE = 5
"""Replicas opened per event loop iteration. Each creates a directory, which can take milliseconds on a busy disk."""
DELETE_BATCH_SIZE = 500
"""Replicas whose logs are deleted together, sharing their fsyncs."""
DELETE_REPLICA_S = 0.02
"""A batch reports no progress until it ends, so it counts as progress for this long per replica."""


def local_replicas(
    topic: TopicMetadata, partitions: Iterable[PartitionMetadata], node_id: int
) -> Iterator[LocalReplica]:
    """Yield the replicas that `node_id` holds of `partitions`."""
    return (
        LocalReplica(
            topic=topic.name,
            topic_id=topic.topic_id,
            index=partition.index,
            log_id=partition.log_id,
            leader_epoch=partition.leader_epoch,
            voters=_voters(partition, node_id),
            sole_source=_sole_source(partition, node_id),
            preferred=partition.replicas[0],
            first_offset=partition.first_offset,
            returned_end=partition.returned_end,
            archived=_archived(partition),
            is_verified=partition.unverified_archive is None,
            bucket=topic.configs.get(READ_REPLICA, ""),
        )
        for partition in partitions
        if node_id in partition.holders
    )


def _archived(partition: PartitionMetadata) -> tuple[int, int]:
    archive = partition.archive or partition.unverified_archive
    if archive is not None:
        return archive.start_offset, archive.end_offset
    # For a new partition, the manifest follows in the next record.
    return (partition.first_offset, partition.returned_end) if partition.returned_end else (0, 0)


def _voters(partition: PartitionMetadata, node_id: int) -> tuple[int, ...] | None:
    """Return the initial voters for a replica that has nothing on disk yet; see `LocalReplica.voters`."""
    if partition.holders == (node_id,) and not partition.previous:
        return None
    voters = partition.initial_voters or ()
    return voters if node_id in voters else ()


def _sole_source(partition: PartitionMetadata, node_id: int) -> tuple[int, ...]:
    alone = (node_id,)
    return (
        alone
        if partition.initial_voters is None and alone in (partition.replicas, partition.previous)
        else ()
    )


class Effects:
    """Applies committed records on this broker. Called by the applier only, one call at a time."""

    def __init__(
        self,
        *,
        state: ClusterState,
        backend: PartitionBackend,
        node_id: int,
        properties: Callable[[], Mapping[str, object]],
    ) -> None:
        self._state = state
        self._backend = backend
        self._node_id = node_id
        self._properties = properties
        self.unready: set[int] = set()
        """Log ids of partitions with a replica on this broker that are not open (yet)."""
        self.replicas_changed = 0
        self.deletion_due = 0.0
        """The event loop time by which the current batch of deletions should end; 0 if there is none."""
        self.pending_opens: dict[int, LocalReplica] = {}
        """The replicas that a disk error kept from opening, by log id."""

    def topic_config(self, topic: TopicMetadata) -> TopicConfig:
        """Return the topic's current effective config."""
        configs = with_safe_policy(topic.name, topic.configs)
        config = TopicConfig.resolve(configs, self._properties()).bounded_for(topic.name)
        if IMPORT_SOURCE in configs:
            config = config.importing()
        elif (transform := self._state.transforms.on_write(topic.name)) is not None:
            config = replace(config, admission=transform.admission)
        return config.closed() if self._state.mounts.is_leaving(topic.topic_id) else config

    def announce(self, record: Record) -> None:
        """Mark the partitions that `record` adds as not yet open. Must run in the same event loop step as the
        replay.
        """
        match record:
            case TopicCreated() | PartitionsAdded():
                self.unready.update(
                    item.log_id for item in record.partitions if self._node_id in item.holders
                )

    async def apply(self, record: Record) -> str | None:
        """Apply `record` to the local partitions and return an error message, or None. Topic deletions use `delete`."""
        match record:
            case TopicCreated() | PartitionsAdded():
                topic = self._state.topics.by_id.get(TopicId(record.topic_id))
                return await self._open(topic, record.partitions) if topic is not None else None
            case ReplicasSet():
                return await self._reassign(self._state.topics.by_id.get(TopicId(record.topic_id)), record)
            case ReplicasForced():
                return await self._force(self._state.topics.by_id.get(TopicId(record.topic_id)), record)
            case PartitionsDisabled():
                return await self._disable(self._state.topics.by_id.get(TopicId(record.topic_id)), record)
            case PartitionsArchived() if topic := self._state.topics.by_id.get(TopicId(record.topic_id)):
                changed = [topic.partitions[index] for index, _ in record.partitions]
                for replica in local_replicas(topic, changed, self._node_id):
                    self._backend.archived(replica)
            case TopicConfigsSet() if topic := self._state.topics.by_id.get(TopicId(record.topic_id)):
                self._backend.configure_topic(topic.name, self.topic_config(topic))
            case MountChanged(leaves=True):
                for entry in record.topics:
                    if topic := self._state.topics.by_id.get(TopicId(entry.topic_id)):
                        self._backend.configure_topic(topic.name, self.topic_config(topic))
            case ClusterConfigChanged() | TransformSet() | TransformRemoved():
                for topic in self._state.topics.by_name.values():
                    self._backend.configure_topic(topic.name, self.topic_config(topic))
        return None

    async def _open(self, topic: TopicMetadata, partitions: Sequence[PartitionMetadata]) -> str | None:
        """Open the local replicas up to the first failure, and leave the rest to `retry_opens`."""
        config = self.topic_config(topic)
        failure = None
        async for replica in paced(local_replicas(topic, partitions, self._node_id), OPEN_BATCH_SIZE):
            if failure is None:
                failure = await self._open_one(replica, config)
            else:
                self.pending_opens[replica.log_id] = replica
        return failure

    async def _open_one(self, replica: LocalReplica, config: TopicConfig) -> str | None:
        is_retry = self.pending_opens.pop(replica.log_id, None) is not None
        try:
            await self._backend.open_partition(replica, config)
        except (OperatingError, OSError) as error:
            self.unready.add(replica.log_id)
            report_cause(error, "opening a partition")
            if may_pass := isinstance(error, OSError | StorageSuspended):
                self.pending_opens[replica.log_id] = replica
            if not (is_retry and may_pass):
                logger.error("cannot open %s/%d: %s", replica.topic, replica.index, error)
            return f"partition {replica.index} could not be opened: {error}"
        self.unready.discard(replica.log_id)
        self.replicas_changed += 1
        return None

    async def retry_opens(self) -> None:
        """Open the pending replicas that are still assigned here. A failure ends the round, and is last in the next."""
        async for pending in paced(list(self.pending_opens.values()), OPEN_BATCH_SIZE):
            if (topic := self._state.topics.by_id.get(TopicId(pending.topic_id))) is not None:
                partition = topic.partitions[pending.index]
                is_wanted = partition.log_id == pending.log_id and not partition.disabled
                if is_wanted and await self._open(topic, [partition]) is not None:
                    return
            self.pending_opens.pop(pending.log_id, None)
            self.unready.discard(pending.log_id)

    async def _reassign(self, topic: TopicMetadata | None, record: ReplicasSet) -> str | None:
        """Open replicas that were assigned to this broker, delete those that were moved away."""
        if topic is None:
            return None  # the topic was deleted since
        changed_partitions = [
            topic.partitions[index] for index, _, _ in record.partitions if index < len(topic.partitions)
        ]
        return await self._sync_replicas(topic, changed_partitions)

    async def _force(self, topic: TopicMetadata | None, record: ReplicasForced) -> str | None:
        """Open, delete or set aside replicas after an unsafe recovery. `ReplicaReconciler` forces the group's
        membership.
        """
        if topic is None:
            return None  # the topic was deleted since
        failure = None
        for recovery in record.partitions:
            if recovery.log_id != recovery.given_up_log_id:
                failure = await self._set_aside(recovery.given_up_log_id) or failure
        changed_partitions = [topic.partitions[recovery.index] for recovery in record.partitions]
        return await self._sync_replicas(topic, changed_partitions) or failure

    async def _sync_replicas(
        self, topic: TopicMetadata, changed_partitions: Sequence[PartitionMetadata]
    ) -> str | None:
        failure = await self._open(topic, changed_partitions)
        for partition in changed_partitions:
            if self._node_id not in partition.holders:
                if self._node_id in partition.given_up:
                    self.unready.discard(partition.log_id)
                    failure = await self._set_aside(partition.log_id) or failure
                else:
                    failure = await self._delete_one(topic, partition) or failure
        return failure

    async def _set_aside(self, log_id: int) -> str | None:
        """Set aside the log of a replica that was dropped by an unsafe recovery: it may hold the only copy of
        some records.
        """
        try:
            await self._backend.set_aside(log_id, "the partition was recovered without this replica")
        except (OperatingError, OSError) as error:
            logger.error("cannot set log %d aside: %s", log_id, error)
            return f"log {log_id} could not be set aside: {error}"
        self.replicas_changed += 1
        return None

    async def _disable(self, topic: TopicMetadata | None, record: PartitionsDisabled) -> str | None:
        """Close disabled partitions, open those that are enabled again."""
        if topic is None:
            return None  # the topic was deleted since
        changed_partitions = [topic.partitions[index] for index in record.partitions]
        if not record.disabled:
            return await self._open(
                topic, [partition for partition in changed_partitions if not partition.disabled]
            )
        for replica in local_replicas(
            topic, [partition for partition in changed_partitions if partition.disabled], self._node_id
        ):
            self.unready.discard(replica.log_id)
            await self._backend.suspend_partition(replica)
            self.replicas_changed += 1
        return None

    async def _delete_one(self, topic: TopicMetadata, partition: PartitionMetadata) -> str | None:
        replica = LocalReplica(
            topic=topic.name,
            topic_id=topic.topic_id,
            index=partition.index,
            log_id=partition.log_id,
            leader_epoch=partition.leader_epoch,
        )
        return await self._delete([replica])

    async def delete(self, topics: Sequence[TopicMetadata]) -> dict[UUID | None, str]:
        """Delete the local replicas of deleted topics, and return error messages by topic id."""
        failures: dict[UUID | None, str] = {}
        replicas = (
            replica for topic in topics for replica in local_replicas(topic, topic.partitions, self._node_id)
        )
        while chunk := list(islice(replicas, DELETE_BATCH_SIZE)):
            failure = await self._delete(chunk)
            if failure is not None:
                failures |= dict.fromkeys((replica.topic_id for replica in chunk), failure)
        return failures

    async def _delete(self, replicas: Sequence[LocalReplica]) -> str | None:
        self.unready.difference_update(replica.log_id for replica in replicas)
        self.deletion_due = asyncio.get_running_loop().time() + len(replicas) * DELETE_REPLICA_S
        try:
            await self._backend.delete_partitions(replicas)
        except (OperatingError, OSError) as error:
            names = [f"{replica.topic}/{replica.index}" for replica in replicas]
            logger.error("cannot delete all logs of %s: %s", ", ".join(names), error)
            return f"not all logs could be deleted: {error}"
        finally:
            self.deletion_due = 0.0
        self.replicas_changed += len(replicas)
        return None

    async def reconcile(self) -> None:
        """Open every partition that this broker has a replica of, and remove logs that belong to none.

        Runs at start, and after a snapshot has replaced records that this broker missed. A partition that does not
        open is logged and left unready; the others are served.
        """
        # Removal comes first, because a recreated topic's partitions take the names of the old ones.
        await self._remove_unused_logs()
        for topic in list(self._state.topics.by_name.values()):
            config = self.topic_config(topic)
            async for replica in paced(
                local_replicas(topic, topic.partitions, self._node_id), OPEN_BATCH_SIZE
            ):
                if topic.partitions[replica.index].disabled:
                    await self._backend.suspend_partition(replica)
                else:
                    await self._open_one(replica, config)

    async def _remove_unused_logs(self) -> None:
        """Delete logs whose partition was deleted or moved away according to the controller's records; set others aside."""
        partitions = {
            (partition.log_id, topic.name, partition.index): partition
            for topic in self._state.topics.by_name.values()
            for partition in topic.partitions
        }
        for log_id, name in sorted(self._backend.logs().items()):
            # Metadata that was rolled back may have given the log id to another partition.
            partition = partitions.get((log_id, *name))
            if partition is not None and self._node_id in partition.holders:
                continue
            moved = partition is not None and self._node_id not in partition.given_up
            try:
                if moved or self._state.topics.was_deleted(name.topic, log_id):
                    logger.info(
                        "deleting log %d of %s: %s",
                        log_id,
                        name,
                        "its replica was moved to another broker" if moved else "the topic was deleted",
                    )
                    await self._backend.delete_log(log_id)
                elif partition is not None:
                    await self._backend.set_aside(log_id, "the partition was recovered without this replica")
                else:
                    await self._backend.set_aside(
                        log_id, "the cluster's metadata has no such partition, nor a record of its deletion"
                    )
            except (OperatingError, OSError) as error:
                logger.error("cannot remove unused log %d of %s: %s", log_id, name, error)
            else:
                self.replicas_changed += 1
