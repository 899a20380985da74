"""Backs up the cluster's metadata to its bucket, for whole-cluster restore."""

import asyncio
import logging
import zlib
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import TYPE_CHECKING
from uuid import UUID

from msgspec.structs import replace

from engine.config.cluster_config import CLUSTER_PROPERTIES
from engine.config.url_credentials import mask_setting
from engine.controller.decisions.commands import ConfigChange, ConfigOperation, TopicConfigChanges
from engine.controller.decisions.topic_configs import REMOTE
from engine.controller.errors import ControllerError
from engine.controller.tables.cluster_config import ClusterConfigChanged
from engine.controller.tables.state import CODEC, ClusterState
from engine.controller.tables.topics import PartitionsArchived, TopicDeleted
from engine.controller.tables.users import LoginSecretSet
from engine.coordinator.groups.share.group import ShareGroupState
from engine.coordinator.partition_runtime import Phase
from engine.model.topic_config import STORAGE_MODE
from engine.model.topic_name import RESTORED_TOPICS
from engine.objectstore.errors import TieredError
from engine.tiered.conditions import BACKUP_FAILED
from engine.tiered.recovery.metadata_backup import (
    FOLDER,
    BackupName,
    GroupOffset,
    OffsetsBackup,
    OffsetsName,
    ShareOffset,
    encode_manifest,
    encode_offsets_backup,
    encode_state,
    obsolete_keys,
)

if TYPE_CHECKING:
    from engine.base.clock import Clock
    from engine.config.cluster_config import ClusterConfig
    from engine.controller.runtime import Controller
    from engine.controller.tables.records import Record
    from engine.coordinator.groups.coordinator import GroupCoordinator
    from engine.objectstore.store import ObjectStore

POLL_S = 1.0
TIMEOUT_S = 60.0
CHANGE_INTERVAL_S = 10.0
"""Changed metadata and offsets are uploaded this often."""
BACKUPS_KEPT = 2
"""Number of earlier backups to keep."""

logger = logging.getLogger(__name__)


def backed_up_records(state: ClusterState) -> Iterator[Record]:
    """Yield the controller records to back up, omitting keys, tokens, URLs with credentials and this bucket's settings."""
    yield from state.features.snapshot()
    for record in (*state.config.snapshot(), *state.users.snapshot()):
        if isinstance(record, LoginSecretSet):
            continue
        if isinstance(record, ClusterConfigChanged):
            record = replace(
                record,
                upserts={
                    name: value for name, value in record.upserts.items() if not _is_secret(name, value)
                },
            )
        yield record
    for table in (state.acls, state.roles, state.quotas, state.topics, state.transforms):
        yield from table.snapshot()
    yield from state.group_configs.snapshot()
    yield from state.purges.snapshot()  # deleted topics whose objects are still there


def _is_secret(name: str, value: object) -> bool:
    known = CLUSTER_PROPERTIES.get(name)
    return (
        known is None or known.is_secret or name.startswith("cloud_storage_") or mask_setting(value) != value
    )


def _encoded(records: Iterable[Record]) -> bytes:
    encoded = map(CODEC.encode, records)
    return encode_state((key.decode(), value[0], value[1:].decode()) for key, value in encoded)


class BackupUploader:
    """Uploads backups: the controller leader uploads the metadata, and each group coordinator its groups' offsets."""

    def __init__(
        self,
        config: ClusterConfig,
        clock: Clock,
        controller: Controller,
        coordinator: GroupCoordinator,
        store: Callable[[], ObjectStore | None],
    ) -> None:
        self._config = config
        self._clock = clock
        self._controller = controller
        self._coordinator = coordinator
        self._store = store
        self._checksums: dict[str, int] = {}
        """Checksums of the last backups written to `_bucket`, by kind."""
        self._bucket: ObjectStore | None = None
        self._has_offsets: bool | None = None
        """Whether the bucket has group offsets from this broker, or None if not yet checked."""
        self._is_stale = True
        """Whether the metadata has changed since the last backup."""
        self._start_offsets: dict[tuple[UUID, int], tuple[int, bool]] = {}
        """(remote start offset, whether a manifest exists), by topic ID and partition."""

    async def run(self) -> None:
        """Upload backups until cancelled."""
        self._controller.on_records.append(self._on_records)
        loop = asyncio.get_running_loop()
        tried_s = refreshed_s = float("-inf")
        while True:
            interval_s = self._config.integer("cloud_storage_cluster_metadata_upload_interval_ms") / 1000
            await asyncio.sleep(min(POLL_S, max(interval_s, POLL_S / 10)))
            store, now_s = self._store(), loop.time()
            if store is not self._bucket:
                self._checksums, self._bucket, self._is_stale, tried_s = {}, store, True, float("-inf")
                self._has_offsets = None
            if not self._controller.leading:
                # Another leader writes newer backups, so our last checksum no longer describes the bucket.
                self._checksums.pop("state", None)
                self._is_stale = True
            is_enabled = self._config.boolean("enable_cluster_metadata_upload_loop")
            if store is None or not is_enabled or now_s < tried_s + min(interval_s, CHANGE_INTERVAL_S):
                continue
            tried_s = now_s
            if now_s >= refreshed_s + interval_s:
                refreshed_s, self._is_stale = now_s, True
            try:
                await self._enable_internal_topic_uploads()
                await (self.write(store) if self._is_stale else self._write_offsets(store))
            except (TieredError, ControllerError) as error:
                self._is_stale, tried_s = True, loop.time()
                if isinstance(error, TieredError):
                    BACKUP_FAILED.report("", str(error))
                else:  # an election causes this briefly
                    logger.warning("cannot back up the cluster metadata to object storage: %s", error)
            else:
                BACKUP_FAILED.clear()

    def _on_records(self, records: Sequence[Record]) -> None:
        """Mark the backup stale. Routine uploads do not count, as a restore reads the manifests; trims and
        first uploads do.
        """
        for record in records:
            if isinstance(record, PartitionsArchived):
                for index, archive in record.partitions:
                    position, start = (record.topic_id, index), (archive.start_offset, bool(archive.manifest))
                    self._is_stale |= self._start_offsets.get(position) != start
                    self._start_offsets[position] = start
            else:
                self._is_stale = True
        if any(isinstance(record, TopicDeleted) for record in records):
            known = self._controller.topic_by_id
            self._start_offsets = {
                position: start for position, start in self._start_offsets.items() if position[0] in known
            }

    async def _enable_internal_topic_uploads(self) -> None:
        """Enable tiered storage for the schema and transform topics, unless an operator has configured it for them."""
        controller = self._controller
        if not controller.leading:
            return
        change = ConfigChange(name="redpanda.remote.write", operation=ConfigOperation.SET, value="true")
        changes = [
            TopicConfigChanges(name=name, changes=(change,))
            for name in sorted(RESTORED_TOPICS)
            if (topic := controller.topics.get(name)) is not None
            and not any(config in topic.configs for config in (*REMOTE, STORAGE_MODE))
        ]
        for outcome in await controller.alter_topic_configs(changes) if changes else ():
            if not outcome.ok:
                logger.warning(
                    "cannot enable tiered storage for the topic %s: %s", outcome.name, outcome.message
                )

    async def write(self, store: ObjectStore) -> None:
        """Upload the backups that have changed. Raises `TieredError`."""
        if self._controller.leading:
            await self._write_state(store)
        await self._write_offsets(store)

    async def _write_state(self, store: ObjectStore) -> None:
        cluster = self._controller.cluster_uuid
        keys = await self._list(store, f"{FOLDER}{cluster}/")
        existing = sorted(name for key in keys if (name := BackupName.parse(key)) is not None)
        # Taken as late as possible: a restore compares the age of this object with that of topic manifests.
        self._is_stale, applied = False, self._controller.applied
        data = await asyncio.to_thread(_encoded, list(backed_up_records(self._controller.state)))
        if not self._has_changed("state", data):
            return
        backup_name = BackupName(self._next_number(backup.number for backup in existing), str(cluster))
        self._checksums.pop("state", None)  # a failed request may still have been applied
        await store.put(backup_name.state_key, data, timeout_s=TIMEOUT_S)
        await store.put(backup_name.manifest_key, encode_manifest(backup_name, applied), timeout_s=TIMEOUT_S)
        self._checksums["state"] = zlib.crc32(data)
        await store.delete(obsolete_keys(keys, BACKUPS_KEPT), timeout_s=TIMEOUT_S)

    async def _write_offsets(self, store: ObjectStore) -> None:
        offsets = OffsetsName(str(self._controller.cluster_uuid), self._controller.node_id, 0)
        folder = offsets.key.rpartition("/")[0] + "/"
        if self._has_offsets is None:
            self._has_offsets = bool(await self._list(store, folder))
        if not self._has_offsets and not self._coordinator.list().groups:
            return
        positions = await self._collect_offsets()
        if not positions.coordinated:
            return  # just after a start, for example; an empty backup would supersede the real one
        data = await asyncio.to_thread(encode_offsets_backup, positions)
        if not self._has_changed("offsets", data):
            return
        keys = await self._list(store, folder)
        earlier = sorted(parsed for key in keys if (parsed := OffsetsName.parse(key)) is not None)
        offsets = offsets._replace(number=self._next_number(backup.number for backup in earlier))
        self._checksums.pop("offsets", None)
        self._has_offsets = True
        await store.put(offsets.key, data, timeout_s=TIMEOUT_S)
        self._checksums["offsets"] = zlib.crc32(data)
        await store.delete([backup.key for backup in earlier[:-BACKUPS_KEPT]], timeout_s=TIMEOUT_S)

    def _has_changed(self, kind: str, data: bytes) -> bool:
        return self._checksums.get(kind) != zlib.crc32(data)

    def _next_number(self, earlier: Iterable[int]) -> int:
        """Return a backup number above all earlier ones, even if the clock has gone back."""
        return max(self._clock.wall_ms(), *(number + 1 for number in earlier), 0)

    @staticmethod
    async def _list(store: ObjectStore, folder: str) -> list[str]:
        return [info.key async for page in store.list(folder, timeout_s=TIMEOUT_S) for info in page]

    async def _collect_offsets(self) -> OffsetsBackup:
        """Collect the offsets of the groups coordinated here, yielding to the event loop between partitions."""
        offsets: list[GroupOffset] = []
        shares: list[ShareOffset] = []
        topic_ids: dict[str, str] = {}
        coordinated: dict[str, list[str]] = {}
        for index, runtime in sorted(self._coordinator.runtime.partitions.items()):
            await asyncio.sleep(0)
            if runtime.phase is not Phase.SERVING:
                continue
            views = [view for view in runtime.shard.views() if view.offsets]
            coordinated[str(index)] = [view.group_id for view in views]
            for view in views:
                for (name, partition), committed in view.offsets.items():
                    topic = self._controller.topics.get(name)
                    if topic is None or topic_ids.setdefault(name, topic.topic_id.hex) != topic.topic_id.hex:
                        continue
                    position = view.group_id, name, partition, committed.offset
                    if isinstance(view.state, ShareGroupState):
                        shares.append(ShareOffset(*position))
                    else:
                        offsets.append(
                            GroupOffset(
                                *position,
                                committed.leader_epoch,
                                committed.metadata,
                                committed.commit_timestamp_ms,
                            )
                        )
        return OffsetsBackup(offsets=offsets, shares=shares, topic_ids=topic_ids, coordinated=coordinated)
