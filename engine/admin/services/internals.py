"""The local broker's logs and replication state, for the debug endpoints."""

import asyncio
from typing import TYPE_CHECKING, NamedTuple

from engine.partition.errors import PartitionError
from engine.partition.read_replica_log import ReadReplicaLog

if TYPE_CHECKING:
    from collections.abc import Callable

    from engine.controller.local_partitions import ControllerLog
    from engine.controller.members.gossip import Gossip
    from engine.controller.runtime import Controller
    from engine.partition.manager import PartitionManager
    from engine.raft.driver import GroupManager
    from engine.tiered.upload.archiver import LastUploads


MODES = {
    (False, False): "disabled",
    (True, False): "write_only",
    (False, True): "read_only",
    (True, True): "full",
}
"""The tiered storage mode name, keyed by (remote write, remote read)."""
BUCKET_TIMEOUT_S = 3.0


class ControllerLogView(NamedTuple):
    """Offsets of this broker's controller log, or -1. The field names are those of the JSON."""

    start_offset: int
    last_applied_offset: int
    committed_index: int
    dirty_offset: int


class RecoveryView(NamedTuple):
    """Followers that lag behind partitions led here. The field names are those of the JSON."""

    partitions_to_recover: int
    partitions_active: int
    offsets_pending: int


class LocalLogView(NamedTuple):
    """One partition's log on this broker."""

    size_bytes: int
    segments: int
    start_offset: int
    end_offset: int
    """The next offset to be written."""


class ArchiveView(NamedTuple):
    """A partition's data in tiered storage."""

    mode: str
    """disabled, write_only, read_only, full, cloud or read_replica."""
    size_bytes: int | None = 0
    """None if the bucket cannot be read."""
    segments: int = 0
    start_offset: int = 0
    end_offset: int = 0
    """The offset after the last uploaded record."""
    since_segment_ms: int | None = None
    """Time since this broker's last segment upload; None if there was none or it is not the leader."""
    since_manifest_ms: int | None = None
    """Time since this broker's last manifest upload; None if there was none or it is not the leader."""
    is_behind: bool = False
    """Whether segments have been uploaded that no manifest lists yet."""
    remote_only_bytes: int = 0
    """The part of `size_bytes` that precedes the local log."""


class Internals:
    """Reads the state of local replicas."""

    def __init__(
        self,
        controller: Controller,
        log: ControllerLog,
        partitions: PartitionManager,
        groups: GroupManager,
        gossip: Gossip,
        last_uploads: Callable[[int], LastUploads | None],
    ) -> None:
        """`log` is the controller log; `last_uploads` returns the upload times for a log id."""
        self._controller = controller
        self._log = log
        self._partitions = partitions
        self._groups = groups
        self._gossip = gossip
        self._last_uploads = last_uploads

    def controller_log(self) -> ControllerLogView:
        """Return the controller log's offsets. Records are applied as they are committed."""
        partition = self._log.partition
        committed = partition.high_watermark - 1
        return ControllerLogView(partition.log_start_offset, committed, committed, partition.end_offset - 1)

    def recovery(self) -> RecoveryView:
        """Count the partitions led here that have lagging followers."""
        lagging_partitions = offsets = 0
        for partition in self._partitions:
            group = partition.group
            if group is None or not group.leads:
                continue
            lacking = [
                max(partition.high_watermark - group.followers.durable_offset_of(node), 0)
                for node in group.configuration.members
                if node != group.node
            ]
            lagging_partitions += any(lacking)
            offsets += sum(lacking)
        return RecoveryView(lagging_partitions, min(len(self._groups.recovery), lagging_partitions), offsets)

    def isolated(self) -> bool:
        """Return whether the cluster has other brokers and none is reachable."""
        controller = self._controller
        others = [node for node in controller.brokers if node != controller.node_id]
        return bool(others) and not any(self._gossip.alive(node) for node in others)

    def local_log(self, topic: str, partition: int) -> LocalLogView | None:
        """Describe a replica's log, or return None if this broker has no replica."""
        replica = self._partitions.replica(topic, partition)
        if replica is None:
            return None
        log = replica.log
        return LocalLogView(log.size_bytes, len(log.segments), log.local_start_offset, log.end_offset)

    async def archive(self, topic: str, partition: int) -> ArchiveView:
        """Describe a local replica's data in tiered storage."""
        replica, reads = self._partitions.replica(topic, partition), self._partitions.archived
        if replica is None or reads is None:
            return ArchiveView("disabled")
        log: object = replica.log
        config = replica.config
        if isinstance(log, ReadReplicaLog):
            mode = "read_replica"
        else:
            mode = "cloud" if config.in_cloud else MODES[config.remote_write, config.remote_read]
        archive = ArchiveView(mode)
        uploads = self._last_uploads(replica.log.log_id)
        if uploads is not None:
            since_segment, since_manifest = (
                None if seconds is None else int(seconds * 1000)
                for seconds in (uploads.segment_s, uploads.manifest_s)
            )
            archive = archive._replace(
                since_segment_ms=since_segment, since_manifest_ms=since_manifest, is_behind=uploads.is_behind
            )
        try:
            async with asyncio.timeout(BUCKET_TIMEOUT_S):
                extent = await reads.extent(replica)
        except PartitionError, TimeoutError:  # `problems` of object storage says why
            return archive._replace(size_bytes=None)
        if extent is None:
            return archive
        return archive._replace(
            size_bytes=extent.size_bytes,
            segments=extent.segments,
            start_offset=extent.start_offset,
            end_offset=extent.end_offset,
            remote_only_bytes=extent.remote_only_bytes,
        )
