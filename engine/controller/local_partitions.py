"""The controller's adapters to `engine.partition`: its own log, and the partitions it opens and deletes."""

import asyncio
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING

from engine.base.clock import Clock
from engine.controller.backend import LocalReplica
from engine.controller.errors import ControllerLogSuspended
from engine.model.ids import NO_NODE, NO_TOPIC_ID, LeaderEpoch, NodeId, TopicPartition
from engine.model.topic_config import TopicConfig
from engine.partition.leadership import read_index
from engine.partition.manager import CONTROLLER_LOG_ID, PartitionManager
from engine.partition.partition import Partition
from engine.partition.record_log import AppendFailed, AppendRefused, RecordLog
from engine.wire.records import iter_records

if TYPE_CHECKING:
    from engine.controller.balancer.replica_reconciler import ReplicaReconciler
    from engine.raft.driver import GroupManager
    from engine.storage.storage import Storage

CONTROLLER_PARTITION = TopicPartition("redpanda/controller", 0)
"""Not a legal topic name, so no client can create it."""

CONTROLLER_CONFIG = TopicConfig(
    cleanup_policy=frozenset(),
    retention_ms=None,
    retention_bytes=None,
    segment_ms=None,
    max_message_bytes=2**31 - 1,
)
"""No retention: the log is trimmed by snapshots only."""


class ControllerLog:
    """The controller's `RecordLog`, backed by its partition: unreplicated at first, Raft group 0 once other
    brokers join.
    """

    def __init__(self, partition: Partition, clock: Clock, loop: asyncio.AbstractEventLoop) -> None:
        self._clock = clock
        self._loop = loop
        self.on_change: Callable[[], None] | None = None
        self._use(partition)

    def reopen(self, storage: Storage) -> None:
        """Continue on an empty log, after the old one was discarded. Raises `StorageError` or OSError."""
        self._use(_open_partition(storage, self._clock, replicated=True, leader_epoch=0))

    def _use(self, partition: Partition) -> None:
        self.partition = partition
        self._records = RecordLog(partition, self._clock, self._loop)
        partition.waiters.listen(self._changed)
        partition.on_leadership = self._changed

    def _changed(self, _source: object = None) -> None:
        if self.on_change is not None:
            self.on_change()

    def leader_changed(self) -> None:
        """Notify the controller that the group's leader changed."""
        self._changed()

    @property
    def start(self) -> int:
        return self.partition.log_start_offset

    @property
    def committed(self) -> int:
        return self.start if self.partition.failed else self.partition.high_watermark

    @property
    def end(self) -> int:
        return self.partition.end_offset

    @property
    def leading(self) -> bool:
        return self.partition.leads

    @property
    def leader(self) -> int:
        group = self.partition.group
        if group is None or group.leader is None:
            return NO_NODE
        return group.leader

    async def append(self, records: Sequence[tuple[bytes | None, bytes | None]]) -> int:
        try:
            return await self._records.append(records)
        except AppendFailed as error:
            partition = self.partition
            if isinstance(error, AppendRefused) or partition.failed or partition.group or not partition.leads:
                raise
            raise ControllerLogSuspended(
                f"cannot write the controller log: {partition.log.error or error}; the outcome is unknown, try again"
            ) from error

    async def read_index(self) -> int | None:
        if self.partition.failed and self.leading and self.partition.group is None:
            return self.committed  # a single broker has applied every change that it acknowledged
        return await read_index(self.partition)

    def read(self, offset: int) -> Iterator[tuple[int, bytes | None, bytes | None, int]]:
        partition = self.partition
        for header, batch in partition.log.batches(offset, partition.high_watermark):
            if header.is_control:
                continue
            for record in iter_records(batch):
                if record.offset >= offset:
                    yield record.offset, record.key, record.value, record.timestamp

    async def trim_prefix(self, offset: int) -> None:
        await self.partition.trim_prefix(offset)


def open_controller_log(
    storage: Storage,
    clock: Clock,
    loop: asyncio.AbstractEventLoop,
    *,
    replicated: bool = False,
    leader_epoch: int = 0,
) -> ControllerLog:
    """Open the controller log on this shard's storage, creating it if necessary. Raises `StorageError` or
    OSError.

    If `replicated`, the log is not served until it joins group 0 (`join_group`). `leader_epoch` applies to
    earlier appends.
    """
    return ControllerLog(
        _open_partition(storage, clock, replicated=replicated, leader_epoch=leader_epoch), clock, loop
    )


async def create_controller_log(storage: Storage) -> None:
    """Create the log if it is missing, so that opening it does not block. Raises OSError."""
    if CONTROLLER_LOG_ID not in storage.logs:
        await storage.make_log_directory(CONTROLLER_LOG_ID, CONTROLLER_PARTITION)
        storage.create_log(CONTROLLER_LOG_ID, CONTROLLER_PARTITION, CONTROLLER_CONFIG, has_directory=True)


def _open_partition(storage: Storage, clock: Clock, *, replicated: bool, leader_epoch: int) -> Partition:
    log = storage.logs.get(CONTROLLER_LOG_ID)
    if log is None:
        log = storage.create_log(CONTROLLER_LOG_ID, CONTROLLER_PARTITION, CONTROLLER_CONFIG)
    else:
        log.set_config(CONTROLLER_CONFIG)
    return Partition(
        CONTROLLER_PARTITION,
        NO_TOPIC_ID,
        log,
        CONTROLLER_CONFIG,
        leader_epoch=LeaderEpoch(leader_epoch),
        clock=clock,
        replicated=replicated,
    )


def was_in_group(storage: Storage, log_id: int) -> bool:
    """Return whether a log on disk is, or was, a replica of a Raft group."""
    return bool(storage.key_value.items(log_id))


async def join_group(
    log: ControllerLog,
    groups: GroupManager,
    *,
    voters: Sequence[int],
    learners: Sequence[int] = (),
    is_only_replica: bool = False,
) -> None:
    """Make the controller's partition a replica of group 0. A stored membership takes precedence over the
    given one.

    Raises `StorageError`, `CodecError` or OSError.
    """
    partition = log.partition
    if partition.leads:
        partition.become_replicated()
    group = await groups.open(
        partition.log,
        partition,
        voters=tuple(NodeId(node) for node in voters),
        learners=tuple(NodeId(node) for node in learners),
        is_only_replica=is_only_replica,
    )
    partition.join(group)


class LocalPartitions:
    """The `PartitionBackend` over this shard's `PartitionManager`."""

    def __init__(self, manager: PartitionManager, storage: Storage | None = None) -> None:
        """`storage` is needed where partitions may have other replicas."""
        self._manager = manager
        self._storage = storage
        self.reconciler: ReplicaReconciler | None = None
        """Notified of opened and deleted replicas."""

    async def open_partition(self, replica: LocalReplica, config: TopicConfig) -> None:
        voters = replica.voters
        is_new = False
        if self._storage is not None:
            log = self._storage.logs.get(replica.log_id)
            is_new = log is None
            if was_in_group(self._storage, replica.log_id):
                # A group's stored state outlives a lost log directory, and would not match a log written outside
                # the group.
                voters = (replica.preferred,) if voters is None else voters
            elif replica.sole_source and log is not None and log.end_offset > replica.first_offset:
                voters = replica.sole_source
        partition = await self._manager.open(
            replica.topic,
            replica.index,
            topic_id=replica.topic_id,
            log_id=replica.log_id,
            leader_epoch=replica.leader_epoch,
            config=config,
            voters=voters,
            first_offset=replica.first_offset,
            returned_end=replica.returned_end,
            archived=replica.archived,
            is_verified=replica.is_verified,
            bucket=replica.bucket,
            is_only_replica=replica.voters is None,
        )
        if self.reconciler is not None:
            self.reconciler.opened(partition, preferred=replica.preferred, is_new=is_new)

    async def suspend_partition(self, replica: LocalReplica) -> None:
        await self._manager.suspend(replica.topic, replica.index, replica.log_id)
        if self.reconciler is not None:
            self.reconciler.closed(replica.log_id)

    async def delete_partitions(self, replicas: Sequence[LocalReplica]) -> None:
        await self._manager.delete_all(
            [(replica.topic, replica.index, replica.log_id) for replica in replicas]
        )
        if self.reconciler is not None:
            for replica in replicas:
                self.reconciler.closed(replica.log_id)

    def archived(self, replica: LocalReplica) -> None:
        partition = self._manager.replica(replica.topic, replica.index)
        if partition is not None and partition.log.log_id == replica.log_id:
            self._manager.set_archive(partition.log, replica.archived, is_verified=replica.is_verified)

    def configure_topic(self, topic: str, config: TopicConfig) -> None:
        self._manager.configure(topic, config)

    def logs(self) -> Mapping[int, TopicPartition]:
        return self._manager.logs()

    async def delete_log(self, log_id: int) -> None:
        await self._manager.delete_log(log_id)
        if self.reconciler is not None:
            self.reconciler.closed(log_id)

    async def set_aside(self, log_id: int, why: str) -> None:
        await self._manager.set_aside(log_id, why)
        if self.reconciler is not None:
            self.reconciler.closed(log_id)
