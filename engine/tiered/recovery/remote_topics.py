"""Prepares read replicas and recovered topics from the bucket, before the controller creates them."""

import logging
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from uuid import uuid4

from engine.controller.decisions.commands import ArchivedTopic, NewTopic, TopicOutcome
from engine.controller.decisions.create_topics import RECOVERY
from engine.controller.decisions.topic_configs import ICEBERG_MODE
from engine.controller.errors import ControllerError
from engine.controller.runtime import Controller
from engine.controller.tables.topics import READ_REPLICA, Archive, ArchiveOrigin
from engine.model.ids import NO_TOPIC_ID
from engine.model.topic_config import SCHEMA_CHECKS, STORAGE_MODE, TOPIC_PROPERTIES
from engine.objectstore.errors import BucketUnusable, ObjectMissing, TieredError
from engine.objectstore.names import RemoteTopic
from engine.objectstore.store import ObjectStore
from engine.tiered.find_topic import TIMEOUT_S, NewestManifest, find_topic, newest_manifests
from engine.tiered.owners import Owner, return_ownership, take_over
from engine.tiered.recovery.readable_configs import readable_configs
from engine.wire.error_codes import ErrorCode

READ_REPLICA_CONFLICTS = (
    RECOVERY,
    "redpanda.remote.read",
    "redpanda.remote.write",
    "remote.storage.enable",
    STORAGE_MODE,
)

logger = logging.getLogger(__name__)


class RemoteTopics:
    """The CreateTopics hook for read replicas and topic recovery; implements `engine.kafka.hooks.RemoteTopicsHook`."""

    def __init__(self, controller: Controller, bucket: Callable[[str], ObjectStore]) -> None:
        self._controller = controller
        self._bucket = bucket

    async def prepare(self, topic: NewTopic, *, validate_only: bool) -> NewTopic | TopicOutcome:
        """Complete `topic` with the partitions and configs in the bucket, or return the error.

        For a recovery, this takes ownership of the objects. If the creation is then rejected, call
        `release_rejected`.
        """
        requested = dict(topic.configs)
        bucket = requested.get(READ_REPLICA)
        controller = self._controller
        if bucket is not None and any(
            str(requested.get(name, "false")).lower() not in {"false", "unset"}
            for name in READ_REPLICA_CONFLICTS
        ):
            return _refused(
                topic,
                ErrorCode.INVALID_CONFIG,
                f"cannot be combined with {', '.join(READ_REPLICA_CONFLICTS)}",
            )
        try:
            store = self._bucket(bucket or "")
            own_cluster, purged = (
                (None, ()) if bucket else (controller.cluster_uuid, controller.state.purges.by_id)
            )
            manifest = await find_topic(store, topic.name, own_cluster, purged)
            remote, count = manifest.topic, manifest.partitions
            kept = tuple(
                (name, value)
                for name, value in manifest.configs.items()
                if name not in requested
                and name in TOPIC_PROPERTIES
                and TOPIC_PROPERTIES[name].effect != "create_only"
                and (bucket is None or name not in _not_inherited(controller.state.config.values, bucket))
            )
            if bucket is None:
                explicit = {name: value for name, value in requested.items() if value is not None}
                readable = readable_configs(controller.state, {**dict(kept), **explicit})
                for name, value in explicit.items():
                    if readable.get(name) != value:
                        reason = f"with {name}={value} the topic could not serve its recovered records: omit that config"
                        return _refused(topic, ErrorCode.INVALID_CONFIG, reason)
                kept = tuple((name, value) for name, value in readable.items() if name not in requested)
            new = replace(
                topic, configs=topic.configs + kept, archived=archived_topic(remote, (None,) * count)
            )
            if validate_only:
                return new
            if bucket is not None:
                manifests = await newest_manifests(store, remote, count)
                return replace(new, archived=archived_topic(remote, manifests))
            (outcome,) = await controller.create_topics([new], validate_only=True)
            if not outcome.ok:
                return outcome  # validated first, so that the current owner keeps the topic
            new = replace(new, topic_id=uuid4())
            owner = Owner(controller.cluster_uuid, new.topic_id, new.name)
            return replace(new, archived=await take_archive(store, remote, count, owner))
        except (ObjectMissing, BucketUnusable) as error:
            return _refused(topic, ErrorCode.INVALID_CONFIG, str(error))
        except TieredError as error:
            return _refused(topic, ErrorCode.REQUEST_TIMED_OUT, str(error))
        except ControllerError as error:
            return _refused(topic, error.code, str(error))

    async def release_rejected(self, topics: Sequence[NewTopic], outcomes: Sequence[TopicOutcome]) -> None:
        """Return the objects of rejected topics to their previous owners."""
        refused = {outcome.name for outcome in outcomes if not outcome.ok}
        for topic in topics:
            if topic.topic_id == NO_TOPIC_ID or topic.archived is None or topic.name not in refused:
                continue
            owner = Owner(self._controller.cluster_uuid, topic.topic_id, topic.name)
            await return_archive(self._bucket(""), topic.archived.origin.remote, owner)


def _not_inherited(properties: Mapping[str, object], bucket: str) -> set[str]:
    """Return the configs that a read replica of `bucket` does not take from its source."""
    validation = (name for switches in SCHEMA_CHECKS.values() for name, _ in switches)
    has_own_tables = (
        properties.get("iceberg_enabled") is True and properties.get("cloud_storage_bucket") != bucket
    )
    return {*READ_REPLICA_CONFLICTS, *validation, *(() if has_own_tables else (ICEBERG_MODE,))}


async def take_archive(
    store: ObjectStore, remote: RemoteTopic, partitions: int, owner: Owner
) -> ArchivedTopic:
    """Take over a topic's objects and return the offsets and epochs at which it continues.

    The previous owner stops writing and deleting objects. On `TieredError`, ownership is returned and the
    error propagates.
    """
    try:
        epochs = await take_over(store, remote, owner)
        await store.size(remote.manifest_key, timeout_s=TIMEOUT_S)  # it may have been deleted meanwhile
        manifests = await newest_manifests(store, remote, partitions)
    except TieredError:
        await return_archive(store, remote, owner)
        raise
    return archived_topic(remote, manifests, epochs=epochs)


async def return_archive(store: ObjectStore, remote: RemoteTopic, owner: Owner) -> None:
    """Undo `take_archive` for a rejected topic; a failure is logged."""
    try:
        await return_ownership(store, remote, owner)
    except TieredError as error:
        logger.warning(
            "%s was not created, and its objects could not be returned to their previous owner, whose uploads stay paused; create the topic here, then delete it to return them: %s",
            owner.name,
            error,
        )


def archived_topic(
    remote: RemoteTopic, partitions: Sequence[NewestManifest], *, epochs: int = 0
) -> ArchivedTopic:
    """Describe a topic that continues at the end of these manifests, one per partition.

    `epochs` is the amount by which its leader epochs must exceed those in the manifests.
    """
    return ArchivedTopic(
        origin=ArchiveOrigin.of(remote),
        archives=tuple(
            None
            if newest is None
            else Archive(
                manifest=str(newest[0]), start_offset=newest[1].start_offset, end_offset=newest[1].end_offset
            )
            for newest in partitions
        ),
        # A leader that uploaded nothing but a manifest counts too.
        epochs=tuple(
            epochs
            + (
                -1
                if newest is None
                else max(newest[0].term, newest[1].epochs[-1][0] if newest[1].epochs else -1)
            )
            for newest in partitions
        ),
    )


def _refused(topic: NewTopic, code: ErrorCode, reason: str) -> TopicOutcome:
    name = READ_REPLICA if any(name == READ_REPLICA for name, _ in topic.configs) else RECOVERY
    return TopicOutcome(name=topic.name, error=code, message=f"{name}: {reason}")
