"""Unmounts topics to object storage and mounts them (`rpk cluster storage unmount`, `mount`).

The controller leader advances each operation step by step, and a new leader repeats an unfinished step. The
controller write that records the cut-over also deletes or creates the topic, so the topic is complete either
in the cluster or in the bucket at all times.

A topic being unmounted rejects writes. It is complete in the bucket once every replica has confirmed that its
log is closed, and everything up to the longest log's end is uploaded. No replica can then become leader and
accept another record. All replicas must therefore be up. Loaded when object storage is enabled.
"""

import asyncio
import logging
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING
from uuid import uuid4

from engine.base.dry_run import is_dry_run
from engine.base.errors import ChangeRefused, OperatingError
from engine.base.tasks import TaskSet
from engine.controller.decisions.commands import UNSET, AdvanceMount, NewTopic, StartMount
from engine.controller.errors import CommandRefused, ControllerError
from engine.controller.tables.mounts import (
    CANCELING,
    CANCELLED,
    CUT_OVER,
    ENDED,
    EXECUTING,
    FINISHED,
    MountChanged,
    MountedTopic,
)
from engine.controller.tables.topics import ArchiveOrigin, TopicMetadata
from engine.lakehouse.mode import has_table
from engine.model.topic_properties import TOPIC_PROPERTIES
from engine.objectstore.errors import StoreError, TieredError
from engine.objectstore.names import RemoteTopic
from engine.rpc.errors import RpcError
from engine.rpc.messages import ClosedLog
from engine.rpc.methods import Method
from engine.storage.removal import TABLE_OVERRUN, Removal
from engine.tiered.find_topic import newest_manifests
from engine.tiered.manifest import TopicManifest
from engine.tiered.owners import Owner, read_ownership, return_ownership, take_over
from engine.tiered.recovery.mount_markers import (
    claim,
    mark_mountable,
    marked,
    mountable,
    record_mount,
    release,
    remove_markers,
)
from engine.tiered.recovery.readable_configs import readable_configs
from engine.tiered.recovery.remote_topics import archived_topic
from engine.tiered.status import MountView
from engine.tiered.upload.service import topic_manifest
from engine.tiered.upload.trims import is_trim_uploaded

if TYPE_CHECKING:
    from engine.objectstore.store import ObjectStore
    from engine.tiered.broker import BrokerServices

logger = logging.getLogger(__name__)

POLL_S = 0.5
TIMEOUT_S = 20.0
RPC_TIMEOUT_MS = 5_000
APPEND_DRAIN_S = 2.0
"""Time after closing a log within which any in-flight append has either arrived or been lost."""


class MountService:
    """Accepts mount requests and advances them on the controller leader."""

    def __init__(self, broker: BrokerServices, open_store: Callable[[], ObjectStore]) -> None:
        """`open_store` raises `ChangeRefused` if the bucket is unavailable."""
        self._controller = broker.controller
        self._partitions = broker.partitions
        self._network = broker.network
        self._storage = broker.storage
        self._limits = broker.storage.removal
        self._open_store = open_store
        self._closed_s: dict[int, float] = {}
        """When each log was first seen closed to writes, by log ID."""
        self._overruns: dict[int, tuple[TopicMetadata, str]] = {}
        """The records that a topic's table will lack if its unmount completes, by log ID."""
        self._wait_reasons: dict[int, str] = {}
        """The last logged reason why each mount is waiting."""
        self._tasks = TaskSet()

    def start(self) -> None:
        Method.CLOSED_LOGS.serve(self._network, self._handle_request)
        self._tasks.spawn(self._run(), name="mounting")

    async def close(self) -> None:
        """Stop; unfinished mounts resume at the next start."""
        await self._tasks.stop()

    # ---- called by the Admin API

    async def unmount(self, names: Sequence[str]) -> int:
        """Start unmounting topics. Raises `ChangeRefused`."""
        self._open_store()
        topics = []
        for name in names:
            topic = self._controller.topics.get(name)
            if topic is None:
                raise ChangeRefused(404, f"the topic {name} does not exist")
            remote = topic.remote(self._controller.cluster_uuid)
            origin = ArchiveOrigin.of(remote)
            topics.append(MountedTopic(name=name, topic_id=topic.topic_id, origin=origin))
        return await self._begin(topics, leaves=True)

    async def mount(self, names: Sequence[tuple[str, str]]) -> int:
        """Start mounting topics. Raises `ChangeRefused`."""
        available = await self._list_topics(marked)
        topics = []
        for source, name in names:
            matches = [
                candidate for candidate in available if source in (candidate.name, _location(candidate))
            ]
            if not matches:
                # rpk matches "object storage has no topic" to choose its hint.
                raise ChangeRefused(404, f"object storage has no topic {source} that was unmounted")
            if len(matches) > 1:
                locations = ", ".join(map(_location, matches))
                raise ChangeRefused(
                    400, f"object storage has several topics named {source}; specify one of {locations}"
                )
            remote = matches[0]
            origin = ArchiveOrigin.of(remote)
            topics.append(MountedTopic(name=name or remote.name, topic_id=uuid4(), origin=origin))
        return await self._begin(topics, leaves=False)

    async def _list_topics(
        self, listing: Callable[[ObjectStore], Awaitable[list[RemoteTopic]]]
    ) -> Sequence[RemoteTopic]:
        store = self._open_store()
        try:
            return await listing(store)
        except StoreError as error:
            raise ChangeRefused(503, str(error)) from error

    async def _begin(self, topics: Sequence[MountedTopic], *, leaves: bool) -> int:
        try:
            return (await self._controller.execute(StartMount(topics=tuple(topics), leaves=leaves))).first_id
        except CommandRefused as error:
            raise ChangeRefused(404 if error.unknown else 400, str(error)) from error
        except ControllerError as error:
            raise ChangeRefused(503, str(error)) from error

    async def mountable(self) -> Sequence[tuple[str, str]]:
        """Return the unmounted topics in the bucket. Raises `ChangeRefused`."""
        return [(candidate.name, _location(candidate)) for candidate in await self._list_topics(mountable)]

    def mounts(self) -> Sequence[MountView]:
        return [
            MountView(
                mount_id=operation.mount_id,
                leaves=operation.leaves,
                state=operation.state,
                topics=tuple((topic.origin.name, topic.name) for topic in operation.topics),
                reason=operation.error
                or ("" if operation.state in ENDED else self._wait_reasons.get(operation.mount_id, "")),
            )
            for operation in self._controller.state.mounts.by_id.values()
        ]

    async def cancel(self, mount_id: int) -> None:
        """Cancel a mount or unmount. Raises `ChangeRefused`."""
        operation = self._controller.state.mounts.by_id.get(mount_id)
        if operation is None:
            # rpk matches "there is no mount " to choose its hint.
            raise ChangeRefused(404, f"there is no mount {mount_id}")
        try:
            await self._advance(operation, CANCELLED if operation.leaves else CANCELING)
        except CommandRefused as error:
            raise ChangeRefused(400, f"the operation can no longer be cancelled: {error}") from error
        except ControllerError as error:
            raise ChangeRefused(503, str(error)) from error

    async def reclaim_topics(self, names: Sequence[str]) -> None:
        """Reclaim topics that another cluster has taken over. Raises `ChangeRefused`."""
        store, cluster = self._open_store(), self._controller.cluster_uuid
        for name in names:
            topic = self._controller.topics.get(name)
            if topic is None:
                raise ChangeRefused(404, f"the topic {name} does not exist")
            remote = topic.remote(cluster)
            try:
                if (await read_ownership(store, remote)).owner_other_than(topic.topic_id) is None:
                    raise ChangeRefused(400, f"no other cluster has taken over the topic {name}")
                if is_dry_run():
                    continue
                owner = Owner(cluster, topic.topic_id, name)
                # This cluster may hold an earlier takeover, which must be returned first.
                await return_ownership(store, remote, owner)
                await take_over(store, remote, owner)
            except TieredError as error:
                raise ChangeRefused(503, str(error)) from error

    # ---- this broker's logs

    async def _handle_request(self, _sender: int, log_ids: Sequence[int]) -> list[ClosedLog]:
        """Return the offset ranges of the requested logs that are on this broker, closed to writes and removable."""
        now_s, requested = asyncio.get_running_loop().time(), set(log_ids)
        closed = {
            partition.log.log_id: partition
            for partition in self._partitions
            if partition.log.log_id in requested
            and not partition.config.takes_records
            and not partition.failed
        }
        kept = {log_id: since_s for log_id, since_s in self._closed_s.items() if log_id not in requested}
        self._closed_s = {**kept, **{log_id: self._closed_s.get(log_id, now_s) for log_id in closed}}
        logs = [
            partition.log
            for log_id, partition in closed.items()
            if now_s >= self._closed_s[log_id] + APPEND_DRAIN_S
            and self._limits.removable_below(partition.log, Removal.UNMOUNT) == partition.log.durable_offset
        ]
        for log in logs:
            cause = self._limits.overrun(log, Removal.UNMOUNT, log.durable_offset)
            if cause and (topic := self._controller.topics.get(log.partition.topic)) is not None:
                self._overruns[log.log_id] = topic, cause
            else:
                self._overruns.pop(log.log_id, None)
        return [ClosedLog(log.log_id, log.start_offset, log.end_offset) for log in logs]

    def _report_overruns(self) -> None:
        """Report each overrun once its log is gone: deleting a log ends the conditions of its topic."""
        for log_id, (topic, cause) in list(self._overruns.items()):
            if not self._controller.state.mounts.was_unmounted(topic.topic_id):  # cancelled
                del self._overruns[log_id]
            elif log_id not in self._storage.logs:
                del self._overruns[log_id]
                TABLE_OVERRUN.report(topic.name, cause)

    # ---- steps on the controller leader

    async def _run(self) -> None:
        while True:
            await asyncio.sleep(POLL_S)
            self._report_overruns()
            in_progress = list(self._controller.state.mounts.in_progress())
            if not in_progress:
                self._closed_s.clear()
            self._wait_reasons = {
                mount_id: waiting_for
                for mount_id, waiting_for in self._wait_reasons.items()
                if any(operation.mount_id == mount_id for operation in in_progress)
            }
            if not self._controller.leading:
                self._wait_reasons.clear()
                continue
            for mount in in_progress:
                try:
                    step = self._advance_unmount if mount.leaves else self._advance_mount
                    reason = await step(self._open_store(), mount)
                except (ChangeRefused, OperatingError, OSError) as error:
                    reason = str(error)
                if reason and self._wait_reasons.get(mount.mount_id) != reason:
                    logger.info("mount %d is waiting: %s", mount.mount_id, reason)
                self._wait_reasons[mount.mount_id] = reason

    async def _advance(
        self,
        mount: MountChanged,
        state: str,
        *,
        ends: Sequence[tuple[TopicMetadata, int, int]] = (),
        created: Sequence[NewTopic] = (),
        error: str = "",
    ) -> None:
        command = AdvanceMount(
            mount_id=mount.mount_id,
            before=mount.state,
            state=state,
            ends=tuple((topic.topic_id, index, end) for topic, index, end in ends),
            created=tuple(created),
            error=error,
        )
        await self._controller.execute(command)
        if not is_dry_run():
            logger.info("mount %d is %s%s", mount.mount_id, state, f": {error}" if error else "")

    async def _advance_unmount(self, store: ObjectStore, mount: MountChanged) -> str:
        """Advance an unmount by one step; return what it is waiting for."""
        if mount.state == CUT_OVER:
            for mounted in mount.topics:
                await mark_mountable(store, mounted.origin.remote, mounted.topic_id)
            await self._advance(mount, FINISHED)
            return ""
        topics = [
            topic
            for mounted in mount.topics
            if (topic := self._controller.topics.get(mounted.name)) is not None
            and topic.topic_id == mounted.topic_id
        ]
        ends: list[tuple[TopicMetadata, int, int]] = []
        closed = await self._query_closed_logs(topics)
        for topic in topics:
            for metadata in topic.partitions:
                name = f"{topic.name}/{metadata.index}"
                logs = [closed.get((node, metadata.log_id)) for node in metadata.holders]
                confirmed = [closed_log for closed_log in logs if closed_log is not None]
                if len(confirmed) < len(logs):
                    unconfirmed = [
                        str(node)
                        for node, closed_log in zip(metadata.holders, logs, strict=True)
                        if closed_log is None
                    ]
                    table = (
                        "is not yet complete in its Iceberg table, or " if has_table(topic.configs) else ""
                    )
                    return (
                        f"{name} {table}has not stopped accepting writes on broker {', '.join(unconfirmed)}"
                    )
                start, end = (
                    min(closed_log.start for closed_log in confirmed),
                    max(closed_log.end for closed_log in confirmed),
                )
                uploaded_end = 0 if metadata.archive is None else metadata.archive.end_offset
                if uploaded_end < end and (metadata.archive is not None or start < end):
                    return f"{name} is being uploaded: {end - uploaded_end} offsets remain"
                ends.append((topic, metadata.index, uploaded_end))
        for topic in topics:
            remote = topic.remote(self._controller.cluster_uuid)
            for metadata in topic.partitions:
                if not await is_trim_uploaded(store, remote.partition(metadata.index), metadata.archive):
                    return f"{topic.name}/{metadata.index} is being uploaded: its manifest still lists deleted records"
            await store.put(remote.manifest_key, topic_manifest(remote, topic).encode(), timeout_s=TIMEOUT_S)
        await self._advance(mount, CUT_OVER, ends=ends)
        return ""

    async def _query_closed_logs(
        self, topics: Sequence[TopicMetadata]
    ) -> Mapping[tuple[int, int], ClosedLog]:
        """Query all replicas and return the closed logs by (node ID, log ID)."""
        logs_by_node: dict[int, list[int]] = {}
        for topic in topics:
            for metadata in topic.partitions:
                for node in metadata.holders:
                    logs_by_node.setdefault(node, []).append(metadata.log_id)

        async def query(node: int, log_ids: list[int]) -> Sequence[ClosedLog]:
            if node == self._controller.node_id:
                return await self._handle_request(node, log_ids)
            try:
                return await Method.CLOSED_LOGS.call(self._network, node, log_ids, timeout_ms=RPC_TIMEOUT_MS)
            except RpcError:
                return ()

        responses = await asyncio.gather(*(query(node, log_ids) for node, log_ids in logs_by_node.items()))
        return {
            (node, closed_log.group): closed_log
            for node, response in zip(logs_by_node, responses, strict=True)
            for closed_log in response
        }

    async def _advance_mount(self, store: ObjectStore, mount: MountChanged) -> str:
        """Advance a mount by one step; return what it is waiting for."""
        if mount.state == CUT_OVER:
            for mounted in mount.topics:
                await remove_markers(store, mounted.origin.remote)
            await self._advance(mount, FINISHED)
            return ""
        if mount.state == EXECUTING:
            error = ""
            created = []
            for mounted in mount.topics:
                refusal = await claim(store, mounted.origin.remote, self._controller.cluster_uuid)
                error = error or (f"{mounted.origin.name}: {refusal}" if refusal else "")
                if not error:
                    created.append(await self._new_topic(store, mounted))
            if not error:
                try:
                    await self._advance(mount, CUT_OVER, created=created)
                    return ""
                except CommandRefused as refused:
                    error = str(refused)
            await self._advance(mount, CANCELING, error=error)
            return error
        for mounted in mount.topics:
            await return_ownership(store, mounted.origin.remote, self._owner(mounted))
            await release(store, mounted.origin.remote)
        await self._advance(mount, CANCELLED, error=mount.error)
        return ""

    def _owner(self, topic: MountedTopic) -> Owner:
        return Owner(self._controller.cluster_uuid, topic.topic_id, topic.name)

    async def _new_topic(self, store: ObjectStore, topic: MountedTopic) -> NewTopic:
        """Take over a topic's objects and describe it with its former configs, partitions and, if possible,
        replication factor.
        """
        remote = topic.origin.remote
        data = await store.get(remote.manifest_key, timeout_s=TIMEOUT_S)
        manifest = TopicManifest.decode(data, remote.manifest_key)
        await record_mount(store, remote, topic.topic_id)
        # A broker that was partitioned from the old cluster before the unmount may still be uploading.
        epochs = await take_over(store, remote, self._owner(topic))
        manifests = await newest_manifests(store, remote, manifest.partitions)
        archived = archived_topic(remote, manifests, epochs=epochs)
        kept = {
            name: value
            for name, value in manifest.configs.items()
            if name in TOPIC_PROPERTIES and TOPIC_PROPERTIES[name].effect != "create_only"
        }
        configs = tuple(readable_configs(self._controller.state, kept).items())
        hosts = len({broker.host_uuid for broker in self._controller.brokers.values()})
        new = NewTopic(name=topic.name, topic_id=topic.topic_id, configs=configs, archived=archived)
        factor = manifest.replication_factor if manifest.replication_factor <= hosts else UNSET
        return replace(new, partitions=manifest.partitions, replication_factor=factor)


def _location(topic: RemoteTopic) -> str:
    return f"{topic.name}/{topic.label}/{topic.revision.hex}"
