"""Makes DeleteRecords permanent on partitions that use tiered storage.

A replica's log cannot tell a trim from local retention, so the controller records the trimmed start offset, whether the records were
uploaded or not. Leaders and the manifest in the bucket follow that record. Loaded even while object storage is off.
"""

from collections.abc import Awaitable, Callable
from typing import TYPE_CHECKING

from engine.controller.errors import ControllerTimeout
from engine.controller.tables.topics import READ_REPLICA, Archive
from engine.model.ids import TopicId

if TYPE_CHECKING:
    from engine.controller.runtime import Controller
    from engine.objectstore.names import RemotePartition
    from engine.objectstore.store import ObjectStore
    from engine.partition.partition import Partition

MANIFEST_TIMEOUT_S = 20.0


class Trims:
    """Records trims in the controller and waits for the manifest to follow."""

    def __init__(self, controller: Controller) -> None:
        self._controller = controller
        self.upload: Callable[[int, int], Awaitable[None]] | None = None
        """Waits briefly for the manifest of that log id to start at that offset; None while object storage is off."""

    async def record(self, partition: Partition, offset: int) -> None:
        """Record that the leader `partition` has deleted the records below `offset`. Raises `ControllerError`."""
        log, index = partition.log, partition.topic_partition.partition
        topic = self._controller.topic_by_id.get(TopicId(partition.topic_id))
        if topic is None or READ_REPLICA in topic.configs or offset <= 0:
            return
        metadata, is_local = topic.partitions[index], offset >= log.local_start_offset
        if metadata.unverified_archive is not None:
            if not is_local:  # a record without a manifest would give up the archive's later records
                raise ControllerTimeout(
                    "the partition's archive has not been read since its unsafe recovery: "
                    "repeat the trim when the bucket is available"
                )
        elif metadata.archive is None and not (log.config.remote_write and is_local):
            return  # without a recorded manifest, a trim below the local start has deleted nothing
        await self._controller.raise_archive_start(partition.topic_id, index, log.log_id, offset)
        if self.upload is not None:
            await self.upload(log.log_id, offset)


async def is_trim_uploaded(store: ObjectStore, partition: RemotePartition, archive: Archive | None) -> bool:
    """Return whether the recorded manifest starts at the recorded start offset. Raises `TieredError`."""
    from engine.objectstore.names import ManifestName
    from engine.tiered.manifest import PartitionManifest

    if archive is None or not archive.start_offset:
        return True
    name = ManifestName.parse(archive.manifest)
    if name is None:
        return False
    data = await store.get(partition.manifest_key(name), timeout_s=MANIFEST_TIMEOUT_S)
    return PartitionManifest.decode(data, name).start_offset >= archive.start_offset
