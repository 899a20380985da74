"""Restores topics: takes their objects over, creates them under their planned ids, and checks that they are served."""

from collections.abc import Callable, Sequence
from dataclasses import replace
from itertools import zip_longest

from engine.client.client import Client
from engine.client.errors import ReadRefused, UnknownPartition
from engine.controller.decisions.commands import UNSET, ArchivedTopic, NewTopic
from engine.controller.runtime import Controller
from engine.controller.tables.restore import FAILED, RESTORED, TOPIC, RestoreItem
from engine.controller.tables.topics import READ_REPLICA, Archive, PartitionMetadata, TopicMetadata
from engine.model.topic_name import RESTORED_TOPICS
from engine.objectstore.errors import ManifestError, ObjectMissing
from engine.objectstore.store import ObjectStore
from engine.tiered.find_topic import newest_manifests
from engine.tiered.owners import Owner, take_over
from engine.tiered.recovery.readable_configs import REMOTE_READ, readable_configs
from engine.tiered.recovery.remote_topics import archived_topic, return_archive
from engine.tiered.recovery.restore.bucket_topics import map_concurrently
from engine.tiered.recovery.restore.specs import TopicSpec
from engine.wire.error_codes import ErrorCode

TIMEOUT_MS = 60_000
REQUEST_TIMEOUT_MS = 2_000


def restored_topic(controller: Controller, name: str) -> TopicMetadata | None:
    """Return the topic that the plan created under `name`, or None."""
    item, topic = controller.state.restore.items.get((TOPIC, name)), controller.topics.get(name)
    return topic if item is not None and topic is not None and topic.topic_id == item.topic_id else None


def restored_range(topic: TopicMetadata, partition: PartitionMetadata) -> tuple[int, int]:
    """Return a partition's start offset and its end offset at the restore. Later offsets belong to new records."""
    archive = partition.archive
    if READ_REPLICA in topic.configs:
        return (0, 0) if archive is None else (archive.start_offset, archive.end_offset)
    end = max(partition.first_offset, partition.returned_end)
    return 0 if archive is None else min(archive.start_offset, end), end


class TopicSteps:
    """The restore steps for topics."""

    def __init__(self, controller: Controller, client: Client, open_store: Callable[[], ObjectStore]) -> None:
        self._controller = controller
        self._client = client
        self._open_store = open_store

    async def create(self, items: Sequence[RestoreItem]) -> list[RestoreItem]:
        """Create the topics and return the items that failed. Raises `OperatingError` if it should be retried."""
        failed: list[RestoreItem] = []
        waiting: list[tuple[RestoreItem, NewTopic]] = []
        for item, new in zip(items, await map_concurrently(self._take_over, items), strict=True):
            if isinstance(new, str):
                failed.append(item.ended(FAILED, new))
            else:
                waiting.append((item, new))
        for internal in (True, False):
            batch = [pair for pair in waiting if (pair[0].name in RESTORED_TOPICS) == internal]
            failed += await self._create_with_fallback(batch, internal=internal)
        await self.return_ownership(
            [item for item in items if item.key in {failure.key for failure in failed}]
        )
        return failed

    async def return_ownership(self, items: Sequence[RestoreItem]) -> None:
        """Return ownership of the objects of the topics that were not created."""
        for item in items:
            spec = TopicSpec.decode(item.spec)
            is_taken = spec.origin is not None and READ_REPLICA not in spec.configs
            if spec.origin and is_taken and restored_topic(self._controller, item.name) is None:
                await return_archive(self._open_store(), spec.origin.remote, self._owner(item))

    def _owner(self, item: RestoreItem) -> Owner:
        return Owner(self._controller.cluster_uuid, item.topic_id, item.name)

    async def _take_over(self, item: RestoreItem) -> NewTopic | str:
        """Take ownership of a topic's objects. Return the topic to create, or why it cannot be restored."""
        spec = TopicSpec.decode(item.spec)
        new = NewTopic(
            name=item.name,
            topic_id=item.topic_id,
            partitions=spec.partitions,
            replication_factor=spec.replication_factor,
            configs=tuple(spec.configs.items()),
        )
        if spec.origin is None:
            return new
        if READ_REPLICA in spec.configs:
            epochs = (-1,) * spec.partitions
            archived = ArchivedTopic(origin=spec.origin, archives=tuple(spec.archives), epochs=epochs)
            return replace(new, archived=archived)
        store, remote = self._open_store(), spec.origin.remote
        try:
            epoch = await take_over(store, remote, self._owner(item))
            manifests = await newest_manifests(store, remote, spec.partitions)
        except (ManifestError, ObjectMissing) as error:
            return str(error)
        archived = archived_topic(remote, manifests, epochs=epoch)
        archives = tuple(_trimmed(*pair) for pair in zip_longest(archived.archives, spec.archives))
        configs = tuple(readable_configs(self._controller.state, spec.configs).items())
        return replace(new, configs=configs, archived=replace(archived, archives=archives))

    async def _create_with_fallback(
        self, waiting: Sequence[tuple[RestoreItem, NewTopic]], *, internal: bool
    ) -> list[RestoreItem]:
        """Create topics with their former replication factor, else the default, else 1. Return the rejected items."""
        failed = []
        for factor in (None, UNSET, 1):
            if not waiting:
                break
            requests = [
                new if factor is None else replace(new, replication_factor=factor) for _, new in waiting
            ]
            outcomes = await self._controller.create_topics(
                requests, internal=internal, timeout_ms=TIMEOUT_MS
            )
            retries = []
            for (item, new), outcome in zip(waiting, outcomes, strict=True):
                if outcome.error is ErrorCode.INVALID_REPLICATION_FACTOR and factor != 1:
                    retries.append((item, new))
                elif not outcome.ok:
                    failed.append(item.ended(FAILED, outcome.message or outcome.error.meaning))
            waiting = retries
        return failed

    async def available_results(self, items: Sequence[RestoreItem]) -> list[RestoreItem]:
        """Return the results of the topics whose leaders all serve the whole restored log, and of those that
        lack records.
        """
        return [item for item in await map_concurrently(self._result_if_available, items) if item is not None]

    async def _result_if_available(self, item: RestoreItem) -> RestoreItem | None:
        topic = restored_topic(self._controller, item.name)
        if topic is None:
            return None
        spec = TopicSpec.decode(item.spec)
        if spec.failure:
            return item.ended(FAILED, spec.failure)
        # A read replica has no log, and depends on another cluster's bucket.
        for partition in () if READ_REPLICA in topic.configs else topic.partitions:
            try:
                committed = await self._client.committed(
                    topic.name, partition.index, timeout_ms=REQUEST_TIMEOUT_MS
                )
            except ReadRefused, UnknownPartition:
                return None
            if committed.end_offset < restored_range(topic, partition)[1]:
                return None
        before, now = spec.replication_factor, topic.replication_factor
        detail = item.detail
        if now != before:
            detail += f"; replication factor {now}, was {before}"
        if spec.origin is not None and topic.configs.get(REMOTE_READ) == "true" != spec.configs.get(
            REMOTE_READ
        ):
            detail += f"; {REMOTE_READ} was enabled to serve them"
        return item.ended(RESTORED, detail)


def _trimmed(uploaded: Archive | None, backed_up: Archive | None) -> Archive | None:
    """Apply the backup's start offset, so that records deleted after the last manifest stay deleted."""
    if uploaded is None or backed_up is None:
        return uploaded
    return replace(
        uploaded, start_offset=min(max(uploaded.start_offset, backed_up.start_offset), uploaded.end_offset)
    )
