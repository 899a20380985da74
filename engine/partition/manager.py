"""The partition replicas of one shard (broker process), which are opened and closed as the controller assigns them."""

import asyncio
import logging
from collections.abc import Awaitable, Callable, Iterable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, NamedTuple
from uuid import UUID

from engine.base.clock import Clock
from engine.base.conditions import TABLE
from engine.base.errors import OperatingError, invariant
from engine.base.os_conditions import report_cause
from engine.base.pace import paced
from engine.model.ids import LeaderEpoch, NodeId, TopicPartition
from engine.model.topic_config import TopicConfig
from engine.partition.append_checks import Batch, CheckedBatch
from engine.partition.batch_worker import BatchWorker
from engine.partition.cloud_partition import CloudPartition
from engine.partition.errors import PartitionError
from engine.partition.fetch_loads import FetchLoads
from engine.partition.follower_room import FollowerRoom
from engine.partition.min_insync import MinInsyncWaiters
from engine.partition.partition import READ_COMMITTED, READ_UNCOMMITTED, Partition
from engine.partition.produce_pause import ProducePause
from engine.partition.producer_upkeep import ProducerUpkeep
from engine.partition.read_replica_log import ReadReplicaLog
from engine.partition.recovery import load_only_copy, load_producers
from engine.partition.timestamps import ListedOffset, require_local_search
from engine.raft.errors import RaftRefusal
from engine.raft.trims import replicate_trim
from engine.storage import layout
from engine.storage.reserve import PROTECTED_FROM_CLIENTS, protected_share
from engine.wire.error_codes import ErrorCode

if TYPE_CHECKING:
    from engine.partition.remote import ArchivedRead, BatchUploader, RemoteReader
    from engine.raft.driver import GroupManager
    from engine.storage.log import Log
    from engine.storage.lookup import BatchSearch, Found
    from engine.storage.storage import Storage

CONTROLLER_LOG_ID = layout.CONTROLLER_LOG_ID
CLOSES_PER_ITERATION = 50
"""Replicas closed per event loop iteration."""
REPLACE_DELAY_S = 0.1
"""The delay that batches the replacement of untrusted logs, since each replacement makes all leaders probe
this broker.
"""
REPLACE_RETRY_S = 1.0
REOPENS_PER_ITERATION = 5
"""Replicas reopened per event loop iteration; each creates a directory."""
_NO_PARTITIONS: dict[int, Partition] = {}

_logger = logging.getLogger("engine.partition")


def archived_upto(partition: Partition) -> int:
    """Return the offset below which records are read from object storage instead of the local log."""
    log = partition.log
    return log.end_offset if log.config.in_cloud else log.local_start_offset


Admit = Callable[[Partition, Batch, int, object], Awaitable[CheckedBatch]]
"""Prepares a batch for a topic with an admission, given the Produce version and the owner of its worker jobs."""


class ClusterTopics(NamedTuple):
    """Queries of the cluster's metadata, which also covers partitions without a replica on this shard."""

    is_known: Callable[[str, int], bool]
    is_disabled: Callable[[str, int], bool]
    name_of: Callable[[UUID], str | None]


class PartitionManager:
    """The owner of a shard's partitions. Loop thread only; opening and deleting are idempotent."""

    def __init__(
        self, storage: Storage, clock: Clock, cluster: ClusterTopics, groups: GroupManager | None = None
    ) -> None:
        """`groups` is required for partitions with more than one replica."""
        self._storage = storage
        self.removal = storage.removal
        self._clock = clock
        self.cluster = cluster
        self._groups = groups
        self._room: FollowerRoom | None = None
        for log in storage.logs.values():
            if log.log_id != CONTROLLER_LOG_ID:
                _pause_cleanup(log)  # a recovered log has the default retention, not its topic's
        self._topics: dict[str, dict[int, Partition]] = {}  # the partitions that this shard leads
        self._replicas: dict[str, dict[int, Partition]] = {}
        self._names: dict[UUID, str] = {}
        self._replacing: dict[int, asyncio.Event] = {}  # by log id; set when `replace_logs` is done with it
        self._replace_lock = asyncio.Lock()
        self._replace_task: asyncio.Task[None] | None = None
        if groups is not None:
            groups.replacements.on_request.append(lambda _group: self._replace_untrusted_soon())
        self._changes = 0
        self.producers = ProducerUpkeep(storage, clock, self.replica)
        self.worker = BatchWorker()
        self.loads = FetchLoads()
        """The thread that decompresses and compresses batches."""
        self.pause = ProducePause()
        self.on_leadership: list[Callable[[Partition], None]] = []
        """Called when a replica begins or ceases to lead (`Partition.leads`)."""
        self.incomplete: set[Partition] = set()
        """Partitions that are led here, but not served until restored from object storage (ADR 40)."""
        self._returned_ends: dict[int, int] = {}
        """The end of the recovered records of each partition that was compacted at its recovery, by log ID."""
        self._unverified: dict[int, tuple[int, int]] = {}
        """The range of each archive that an unsafe recovery has left to be compared with its log, by log ID."""
        self.archived: RemoteReader | None = None
        """The reader for records that are only in the bucket, or None without object storage."""
        self.admit: Admit | None = None
        self.admitted_topics: frozenset[object] = frozenset()
        """The names and ids of the local topics that have an admission. It may include deleted ones."""
        self.on_admissions: Callable[[], None] = lambda: None
        self.uploads: BatchUploader | None = None
        """The uploader for cloud topics, or None without object storage."""
        self.cloud_opened: Callable[[], None] | None = None
        """Called when a partition of a cloud topic has been opened."""
        self.raise_archive_start: Callable[[Partition, int], Awaitable[None]] | None = None
        """Records in the controller that a partition's data in object storage starts at or after an offset."""

    @property
    def generation(self) -> int:
        """A counter of changes that do not notify waiting fetches: served replicas, their epochs and start offsets."""
        return self._changes + self._storage.start_moves

    def get(self, topic: str, index: int) -> Partition | None:
        """The partition, if this shard leads it."""
        return self._topics.get(topic, _NO_PARTITIONS).get(index)

    def leader_of_log(self, log_id: int) -> Partition | None:
        """The partition on this log, if this shard leads it."""
        log = self._storage.logs.get(log_id)
        if log is None:
            replicas = (
                replica for replica, log in self.read_replicas() if log.log_id == log_id and replica.leads
            )
            return next(replicas, None)
        partition = self.get(*log.partition)
        return partition if partition is not None and partition.log is log else None

    def read_replicas(self) -> Iterator[tuple[Partition, ReadReplicaLog]]:
        """The partitions that are served from another cluster's bucket."""
        for partition in self:
            if isinstance(partition.log, ReadReplicaLog):
                yield partition, partition.log

    def served(self, topic: str) -> dict[int, Partition]:
        """The topic's partitions that this shard leads, by index; not to be changed."""
        return self._topics.get(topic, _NO_PARTITIONS)

    def led(self) -> list[Partition]:
        """Return the partitions that this shard leads, whether or not it serves them yet."""
        return [*(each for served in self._topics.values() for each in served.values()), *self.incomplete]

    def replica(self, topic: str, index: int) -> Partition | None:
        """The partition, if this shard has a replica of it."""
        return self._replicas.get(topic, _NO_PARTITIONS).get(index)

    def missing_error(self, topic: str, index: int) -> ErrorCode:
        """Return the error code for a request to a partition that `get` did not find."""
        if self.cluster.is_disabled(topic, index):
            return ErrorCode.REPLICA_NOT_AVAILABLE
        if self.replica(topic, index) is not None or self.cluster.is_known(topic, index):
            return ErrorCode.NOT_LEADER_OR_FOLLOWER
        return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION

    def topic_name(self, topic_id: UUID) -> str | None:
        """Return the name of the topic with this id, even if this shard has none of its partitions."""
        return self._names.get(topic_id) or self.cluster.name_of(topic_id)

    def topic_id(self, topic: str) -> UUID | None:
        """The id of a topic of which this shard has a partition."""
        for partition in self._replicas.get(topic, _NO_PARTITIONS).values():
            return partition.topic_id
        return None

    def of_topic(self, topic: str) -> list[Partition]:
        """Return the topic's replicas on this shard, ordered by index."""
        replicas = self._replicas.get(topic, _NO_PARTITIONS)
        return [replicas[index] for index in sorted(replicas)]

    def __iter__(self) -> Iterator[Partition]:
        for partitions in self._replicas.values():
            yield from partitions.values()

    def __len__(self) -> int:
        return sum(len(partitions) for partitions in self._replicas.values())

    async def open(
        self,
        topic: str,
        index: int,
        *,
        topic_id: UUID,
        log_id: int,
        leader_epoch: int,
        config: TopicConfig,
        voters: Sequence[int] | None = None,
        first_offset: int = 0,
        returned_end: int = 0,
        archived: tuple[int, int] = (0, 0),
        is_verified: bool = True,
        bucket: str = "",
        is_only_replica: bool = False,
    ) -> Partition:
        """Open a partition replica, creating an empty log that starts at `first_offset` if there is none.

        If `voters` is None, the partition is unreplicated and served at once. Otherwise it joins a Raft group
        with these initial voters (empty for a replica added later) and is served while it leads. Passing
        `voters` for an open unreplicated partition makes it the group's first replica. `GroupManager.open`
        explains `is_only_replica`.

        `archived` is the offset range [start, end) in object storage; a leader first downloads what it lacks below
        `returned_end`. `set_archive` explains `is_verified`. With `bucket`, the partition is a read replica, which
        leads once its manifest has been read (`ReadReplicas`).

        Raises `engine.storage.errors.StorageError`, `engine.raft.codec.CodecError` or `OSError`.
        """
        await self._wait_until_replaced(log_id)
        partition = self.replica(topic, index)
        if partition is not None and partition.log.log_id == log_id:
            if leader_epoch > partition.leader_epoch:
                partition.leader_epoch = LeaderEpoch(leader_epoch)
                self._changes += 1
            self._configure([partition], config)
            self.set_archive(partition.log, archived, is_verified=is_verified)
            if voters is not None and partition.group is None:
                partition.become_replicated()
                await self._join_group(partition, voters)
            return partition
        name = TopicPartition(topic, index)
        if bucket:
            return self._open_read_replica(name, topic_id, log_id, LeaderEpoch(leader_epoch), config, bucket)
        log = await self._get_or_create_log(name, log_id, config, first_offset)
        if voters is None:
            usable = archived if is_verified else _undisputed(log, archived, returned_end)
            await self._prepare_unreplicated(log, config, usable, returned_end)
        # A sole voter without Raft metadata was unreplicated until now, and its terms continue its epochs.
        if voters is None or (len(voters) == 1 and not self._storage.key_value.items(log_id)):
            leader_epoch = self._resume_epoch(log, leader_epoch, config)
        if returned_end:
            self._returned_ends[log_id] = returned_end
        self.set_archive(log, archived, is_verified=is_verified)
        return await self._open_with_log(
            log, topic_id, leader_epoch, config, voters, is_only_replica=is_only_replica
        )

    def set_archive(self, log: Log, archived: tuple[int, int], *, is_verified: bool) -> None:
        """Give a log the range of its archive, which is not verified from an unsafe recovery until its next manifest."""
        if is_verified:
            self._unverified.pop(log.log_id, None)
        else:
            self._unverified[log.log_id] = archived
            archived = _undisputed(log, archived, self._returned_ends.get(log.log_id, 0))
        log.set_archive(*archived)

    def _resume_epoch(self, log: Log, assigned: int, config: TopicConfig) -> int:
        """Return the leader epoch of an unreplicated log: a new one if it may have lost its end."""
        epoch = self._storage.epoch_floors.resume(
            log.log_id, assigned=assigned, latest=log.epochs.latest, write_caching=config.write_caching
        )
        if epoch > assigned:
            # Even before its first record, the epoch tells clients where the earlier ones end.
            log.epochs.note(epoch, log.end_offset)
        return epoch

    def _is_unreplicated(self, partition: Partition) -> bool:
        """Return whether the partition has a log of its own on this disk, and no Raft group."""
        return partition.group is None and partition.log.log_id in self._storage.logs

    def lead_after(self, terms: Mapping[int, int]) -> None:
        """Move each leader to an epoch above the one that other brokers remember for its log id."""
        for partition in [each for served in self._topics.values() for each in served.values()]:
            if (term := terms.get(partition.log.log_id)) is None:
                continue
            if partition.group is not None:
                partition.group.campaign_after(term)
            elif partition.leader_epoch <= term:
                partition.leader_epoch = LeaderEpoch(term + 1)
                if self._is_unreplicated(partition):
                    self._storage.epoch_floors.advance(partition.log.log_id, term + 1)
                    self._storage.checkpointer.request_next()
                self._leadership_changed(partition)

    async def _open_with_log(
        self,
        log: Log,
        topic_id: UUID,
        leader_epoch: int,
        config: TopicConfig,
        voters: Sequence[int] | None,
        *,
        is_only_replica: bool = False,
    ) -> Partition:
        topic, index = name = log.partition
        kind = CloudPartition if config.in_cloud else Partition
        partition = kind(
            name,
            topic_id,
            log,
            config,
            leader_epoch=LeaderEpoch(leader_epoch),
            clock=self._clock,
            producers=await (load_only_copy if voters is None else load_producers)(log, self._clock),
            replicated=voters is not None,
        )
        partition.on_leadership = self._leadership_changed
        self._replicas.setdefault(topic, {})[index] = partition
        self._names[topic_id] = topic
        self._changes += 1
        self._track_admission(partition)
        if config.in_cloud and self.cloud_opened is not None:
            self.cloud_opened()
        if voters is None:
            log.delete_limit = log.copies = None  # otherwise the group sets them
            self._leadership_changed(partition)
        else:
            try:
                await self._join_group(partition, voters, is_only_replica=is_only_replica)
            except BaseException:
                self._unregister(partition)
                partition.close()
                _pause_cleanup(log)
                raise
        self._storage.changes.add(log)
        if len(partition.producers) and (log.snapshot.offset if log.snapshot else 0) < log.bases[-1]:
            log.save_snapshot()  # a crash lost the latest snapshot, and retention may delete the batches needed to rebuild it
        return partition

    async def _get_or_create_log(
        self, name: TopicPartition, log_id: int, config: TopicConfig, first_offset: int
    ) -> Log:
        log = self._storage.logs.get(log_id)
        if log is not None and log.partition != name:
            # The cluster's metadata was rolled back, and the log id has been reused.
            await self.set_aside(log_id, f"the cluster has reassigned its log id to {name}")
            log = None
        if log is None:
            if await self._storage.release_log_id(log_id) and self._groups is not None:
                # The partition moved away and back, and its leader may still rely on what the old log acknowledged.
                self._groups.new_incarnation()
            await self._storage.make_log_directory(log_id, name)
            log = self._storage.create_log(log_id, name, config, has_directory=True)
        if log.end_offset < first_offset:
            await log.restart_at(first_offset)
        return log

    async def _prepare_unreplicated(
        self, log: Log, config: TopicConfig, archived: tuple[int, int], returned_end: int
    ) -> None:
        """Prepare an unreplicated log for use, accepting the loss of records that no other replica can restore."""
        await self._storage.lost.continue_unreplicated(log)
        # A topic without remote reads keeps its records on disk, so it finishes a recovery's download.
        must_download = config.compacted or (log.end_offset < returned_end and not config.remote_read)
        archive_start, archive_end = archived[0], max(archived)
        if log.end_offset < archive_end and not (must_download and archive_start < archive_end):
            _logger.error(
                "%s: the log ends at offset %d, before the end of its records in object storage; continuing at offset %d",
                log.partition,
                log.end_offset,
                archive_end,
            )
            self._storage.epoch_floors.doubt(log.log_id, latest=log.epochs.latest, has_lost=True)
            await self._storage.checkpointer.run()
            await log.truncate(log.local_start_offset)
            await log.restart_at(archive_end)

    def _open_read_replica(
        self,
        name: TopicPartition,
        topic_id: UUID,
        log_id: int,
        leader_epoch: LeaderEpoch,
        config: TopicConfig,
        bucket: str,
    ) -> Partition:
        log = ReadReplicaLog(self._storage.log_context, log_id, name, config, bucket)
        partition = Partition(name, topic_id, log, config, leader_epoch=leader_epoch, clock=self._clock)
        partition.leads = False
        partition.on_leadership = self._leadership_changed
        self._replicas.setdefault(name.topic, {})[name.partition] = partition
        self._names[topic_id] = name.topic
        if self.archived is not None:
            self.archived.replica_opened.set()
        self._leadership_changed(partition)
        return partition

    async def _join_group(
        self, partition: Partition, voters: Sequence[int], *, is_only_replica: bool = False
    ) -> None:
        groups = self._groups
        invariant(groups is not None, "replicated partitions need the shard's groups")
        assert groups is not None
        members = tuple(NodeId(node) for node in voters)
        # The group's first leader must get the epoch that the controller assigned to the partition.
        first = (
            partition.leader_epoch - 1 if partition.log.local_start_offset == partition.log.end_offset else -1
        )
        log = partition.log
        if len(members) == 1 and log.local_start_offset < log.end_offset:
            first = partition.leader_epoch  # it was served alone, perhaps without a record
        before = log.generation, log.end_offset
        group = await groups.open(log, partition, voters=members, term=first, is_only_replica=is_only_replica)
        if (log.generation, log.end_offset) != before:
            try:
                partition.log_changed()
            except OperatingError, OSError:
                await groups.close_group(log.log_id)  # so that the open can be repeated
                raise
        partition.join(group)

    def _leadership_changed(self, partition: Partition) -> None:
        self._changes += 1
        self._note_producers_changed(partition)  # a new leader may have reloaded them
        topic, index = partition.topic_partition
        self.incomplete.discard(partition)
        if partition.leads and (archived := self._unverified.get(partition.log.log_id)):
            self.set_archive(partition.log, archived, is_verified=False)  # a new replica's start has moved
        if partition.leads and _lacks_records(partition, self._returned_ends.get(partition.log.log_id, 0)):
            self.incomplete.add(partition)
            return
        if partition.leads:
            self._topics.setdefault(topic, {})[index] = partition
            if self._groups is not None and self._groups.fitness.full_nodes:
                self._enforce_replica_space(partition)
        else:
            self._stop_serving(topic, index)
        for listener in self.on_leadership:
            listener(partition)

    def _note_producers_changed(self, partition: Partition) -> None:
        log = self._storage.logs.get(partition.log.log_id)
        if log is not None:
            self._storage.changes.add(log)

    def complete(self, partition: Partition) -> None:
        """Start serving a partition of `incomplete` that has been restored, if this shard still leads it."""
        if partition in self.incomplete:
            self._leadership_changed(partition)

    def enforce_replica_space(self, room: FollowerRoom) -> None:
        """Apply the current `Fitness.full_nodes`. Idempotent.

        Produce requests that too few replicas can store then fail at once instead of timing out. Those with
        acks=0 or 1 may use `room` first.
        """
        self._room = room
        if self._groups is not None and self._groups.fitness.full_nodes:
            for partitions in tuple(self._topics.values()):
                for partition in tuple(partitions.values()):
                    self._enforce_replica_space(partition)

    def _enforce_replica_space(self, partition: Partition) -> None:
        """Make a partition that is led here reject batches for which too few replicas have disk space."""
        if protected_share(partition.topic_partition.topic) == PROTECTED_FROM_CLIENTS:
            waiters = partition.waiters
            waiters.min_insync = waiters.min_insync or MinInsyncWaiters(partition)
            waiters.min_insync.room = self._room
            waiters.min_insync.fail_if_disks_full()

    def _stop_serving(self, topic: str, index: int) -> None:
        served = self._topics.get(topic)
        if served is not None:
            served.pop(index, None)
            if not served:
                del self._topics[topic]

    def _unregister(self, partition: Partition) -> None:
        self._changes += 1
        topic, index = partition.topic_partition
        self.incomplete.discard(partition)
        self._returned_ends.pop(partition.log.log_id, None)
        self._unverified.pop(partition.log.log_id, None)
        self._stop_serving(topic, index)
        self._note_producers_changed(partition)
        replicas = self._replicas[topic]
        del replicas[index]
        if not replicas:
            del self._replicas[topic]
            self._names.pop(partition.topic_id, None)

    async def replace_logs(self, logs: Sequence[Log]) -> None:
        """Reopen replicas whose files are missing (`FileWatch.missing`) on empty logs, which their leaders refill.

        Logs without an open Raft group are left alone. Raises `StorageError`, `CodecError` or `OSError`.
        """
        await self._replace({log: self._storage.watch.missing[log] for log in logs})

    def _replace_untrusted_soon(self) -> None:
        if self._replace_task is None or self._replace_task.done():
            self._replace_task = asyncio.get_running_loop().create_task(self._replace_untrusted())

    async def _replace_untrusted(self) -> None:
        """Replace the logs in `Replacements.requested` with empty ones, except the controller's log, which is
        not a partition.
        """
        assert self._groups is not None
        pending: dict[Log, str | None] = {}
        while True:
            await asyncio.sleep(REPLACE_RETRY_S if pending else REPLACE_DELAY_S)
            untrusted = self._groups.replacements.requested.items()
            pending |= {
                group.log: reason
                for group, reason in untrusted
                if self._replica_of_log(group.log) is not None
            }
            if not pending:
                return
            try:
                await self._replace(pending)
            except (OperatingError, OSError) as error:
                if not report_cause(error, "replacing untrusted logs"):
                    _logger.warning("cannot replace untrusted logs, trying again: %s", error)
            else:
                pending = {}

    def _replica_of_log(self, log: Log) -> Partition | None:
        """Return the replica of a Raft group that uses `log`, if any."""
        partition = self.replica(*log.partition)
        return partition if partition is not None and partition.log is log and partition.group else None

    async def _replace(self, reasons: Mapping[Log, str | None]) -> None:
        """Reopen replicas on empty logs; `reasons` is as for `Storage.discard_logs`."""
        async with self._replace_lock:
            replicas = [
                (replica, replica.group)
                for log in reasons
                if (replica := self._replica_of_log(log)) and replica.group
            ]
            if not replicas or self._groups is None:
                return
            done = asyncio.Event()
            self._replacing = {partition.log.log_id: done for partition, _ in replicas}
            try:
                # The closed partitions stay listed until the new ones exist, and so receive config changes meanwhile.
                async for old, _ in paced(replicas, CLOSES_PER_ITERATION):
                    await self._groups.close_group(old.log.log_id)
                    self._stop_serving(*old.topic_partition)
                    old.close()
                await self._groups.replacements.discard({group: reasons[old.log] for old, group in replicas})
                async for old, group in paced(replicas, REOPENS_PER_ITERATION):
                    await self._storage.make_log_directory(old.log.log_id, old.topic_partition)
                    log = self._storage.create_log(
                        old.log.log_id, old.topic_partition, old.config, has_directory=True
                    )
                    self._storage.watch.missing.pop(old.log, None)
                    log.set_archive(old.log.archive_start, old.log.archived_offset)
                    new = await self._open_with_log(log, old.topic_id, old.leader_epoch, old.config, ())
                    if new.group is not None:
                        new.group.given_up = group.given_up
            finally:
                self._replacing = {}
                done.set()

    async def _wait_until_replaced(self, log_id: int) -> None:
        while log_id in self._replacing:
            await self._replacing[log_id].wait()

    async def suspend(self, topic: str, index: int, log_id: int) -> None:
        """Stop serving the partition, if it is open, and close its Raft group. `open` resumes it.

        The log is kept, and retention and compaction are paused for it.
        """
        await self._wait_until_replaced(log_id)
        partition = self.replica(topic, index)
        if partition is not None and partition.log.log_id == log_id:
            self._unregister(partition)
            self._names[partition.topic_id] = topic
            if self._groups is not None:
                await self._groups.close_group(log_id)
            partition.close(ErrorCode.REPLICA_NOT_AVAILABLE)
            # Wait for pending writes, because `open` reads the log from disk.
            await self._storage.flusher.run(lambda: None)
        log = self._storage.logs.get(log_id)
        if log is not None:
            _pause_cleanup(log)

    async def delete(self, topic: str, index: int, log_id: int) -> None:
        """Stop serving the partition and delete its log, if it exists."""
        await self.delete_all([(topic, index, log_id)])

    async def delete_all(self, replicas: Sequence[tuple[str, int, int]]) -> None:
        """Stop serving several replicas, given as (topic, index, log id), and delete their logs together."""
        async for topic, index, log_id in paced(replicas, CLOSES_PER_ITERATION):
            await self._wait_until_replaced(log_id)
            partition = self.replica(topic, index)
            if partition is not None and partition.log.log_id == log_id:
                self._unregister(partition)
                if self._groups is not None:
                    await self._groups.close_group(log_id)
                partition.close(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
            elif topic not in self._replicas:
                # The partition was suspended, which kept its topic id registered.
                self._names = {topic_id: name for topic_id, name in self._names.items() if name != topic}
            if topic not in self._replicas:
                TABLE.forget("topic", topic)
        logs = self._storage.logs
        await self._storage.delete_logs([logs[log_id] for _, _, log_id in replicas if log_id in logs])

    async def delete_log(self, log_id: int) -> None:
        """Delete a log, if it exists, whether or not it is served."""
        await self._wait_until_replaced(log_id)
        log = self._storage.logs.get(log_id)
        if log is not None:
            await self._close_replica_of(log)
            await self._storage.delete_log(log)

    async def _close_replica_of(self, log: Log) -> None:
        partition = self.replica(*log.partition)
        if partition is not None and partition.log is log:
            self._unregister(partition)
            if self._groups is not None:
                await self._groups.close_group(log.log_id)
            partition.close()

    async def set_aside(self, log_id: int, why: str) -> None:
        """Stop serving the partition on this log, if any, and move the log to `set_aside/`. An empty log is deleted."""
        await self._wait_until_replaced(log_id)
        log = self._storage.logs.get(log_id)
        if log is None:
            for replica in [
                read_replica for read_replica, log in self.read_replicas() if log.log_id == log_id
            ]:
                self._unregister(replica)
                replica.close()
            return
        await self._close_replica_of(log)
        if log.size_bytes or log.start_offset or log.damage:
            await self._storage.set_aside.take(log, why)
        else:
            await self._storage.delete_log(log)

    def logs(self) -> dict[int, TopicPartition]:
        """The logs on disk by their ids, without the controller's own."""
        return {
            log_id: log.partition for log_id, log in self._storage.logs.items() if log_id != CONTROLLER_LOG_ID
        }

    def _track_admission(self, partition: Partition) -> None:
        keys, before = {partition.topic_partition.topic, partition.topic_id}, self.admitted_topics
        if not keys <= before if partition.config.admission else keys & before:
            self.admitted_topics = before | keys if partition.config.admission else before - keys
            self.on_admissions()

    def configure(self, topic: str, config: TopicConfig) -> None:
        self._configure(self._replicas.get(topic, _NO_PARTITIONS).values(), config)

    def _configure(self, partitions: Iterable[Partition], config: TopicConfig) -> None:
        is_switched = False
        for partition in partitions:
            if partition.config.write_caching != config.write_caching and self._is_unreplicated(partition):
                self._storage.epoch_floors.expose(partition.log.log_id)
                is_switched = True
            partition.configure(config)
            self._track_admission(partition)
        if is_switched:
            self._storage.checkpointer.request_next()

    # Partitions whose older records are in object storage.

    async def delete_records(self, partition: Partition, before_offset: int) -> int:
        """Delete the records below an offset, on all replicas and in object storage. Raises `PartitionError`."""
        offset = partition.check_trim(before_offset)
        if partition.group is not None:
            try:
                await replicate_trim(partition.group, offset, self.pause.paused())
            except RaftRefusal as refusal:
                raise PartitionError(ErrorCode.NOT_LEADER_OR_FOLLOWER, str(refusal)) from refusal
            except TimeoutError:
                raise PartitionError(
                    ErrorCode.REQUEST_TIMED_OUT, "too few replicas confirmed the trim"
                ) from None
        start = await partition.delete_records(offset)
        if self.raise_archive_start is not None:
            try:
                await self.raise_archive_start(partition, offset)
            except OperatingError as error:
                raise PartitionError(ErrorCode.REQUEST_TIMED_OUT, str(error)) from error
        return max(start, offset)

    async def read_archived(
        self, partition: Partition, offset: int, bytes_max: int, isolation: int = READ_COMMITTED
    ) -> ArchivedRead | None:
        """Read the records at `offset` from object storage, or return None if the local log serves it. Raises
        `PartitionError`.
        """
        log = partition.log
        if not log.start_offset <= offset < archived_upto(partition):
            return None
        if log.config.in_cloud and offset >= partition.readable_upto(isolation):
            return None
        if self.archived is None:
            raise PartitionError(ErrorCode.KAFKA_STORAGE_ERROR, "object storage is disabled")
        return await self.archived.read(partition, offset, bytes_max, isolation)

    async def list_offset(
        self,
        partition: Partition,
        timestamp: int,
        isolation: int = READ_UNCOMMITTED,
        *,
        run: Callable[[BatchSearch], Awaitable[Found]] | None = None,
    ) -> ListedOffset:
        """Look up the offset for a timestamp in the local log and in object storage."""
        if self.archived is None:
            require_local_search(partition, timestamp)
            return await partition.list_offset(timestamp, isolation, run=run)
        return await self.archived.list_offset(partition, timestamp, isolation, run)

    async def epoch_end_offset(self, partition: Partition, epoch: int) -> tuple[int, int]:
        """Look up a leader epoch's end offset in the local log and in object storage. Raises `PartitionError`."""
        if self.archived is None:
            return partition.epoch_end_offset(epoch)
        return await self.archived.epoch_end_offset(partition, epoch)

    def expire_producers(self, older_than_ms: int) -> int:
        """Forget idempotent producers idle for `older_than_ms`; returns how many. Called periodically."""
        return self.producers.expire(older_than_ms)

    def close(self) -> None:
        """Stop serving all partitions; their logs stay. Close the Raft groups first."""
        self.worker.stop()
        if self._replace_task is not None:
            self._replace_task.cancel()
        self.loads.close()
        for partition in tuple(self):
            partition.close_for_shutdown()
        self._topics.clear()
        self._replicas.clear()
        self._names.clear()


def _pause_cleanup(log: Log) -> None:
    """Stop retention and compaction of the log until a partition has opened on it."""
    log.delete_limit = log.local_start_offset


def _undisputed(log: Log, archived: tuple[int, int], returned_end: int) -> tuple[int, int]:
    """Return the part of an archive from which the log cannot differ: what precedes it, and what it downloads."""
    start, end = archived[0], min(archived[1], max(log.local_start_offset, returned_end))
    return (start, end) if start < end else (0, 0)


def _lacks_records(partition: Partition, returned_end: int) -> bool:
    """Return whether a log must download records from object storage: it is compacted, or was at its recovery."""
    log = partition.log
    must_download = partition.config.compacted or log.end_offset < returned_end
    return must_download and log.has_archive and log.end_offset < log.archived_offset
