"""Decisions for DeleteTopics, by name or id, with the checks that protect a topic from deletion."""

from collections import Counter
from uuid import UUID

from engine.controller.decisions.commands import DeleteTopics, FinishTableDrop, TopicOutcome
from engine.controller.decisions.decision import Decision
from engine.controller.decisions.limits import Limits
from engine.controller.decisions.topic_configs import ICEBERG_MODE, UPLOADING, object_storage_config
from engine.controller.tables.outside_work import PurgeBegun, TableDropBegun
from engine.controller.tables.records import Record
from engine.controller.tables.state import ClusterState
from engine.controller.tables.topics import READ_REPLICA, TopicDeleted, TopicMetadata
from engine.model.ids import TopicId
from engine.model.topic_config import effective_value
from engine.wire.error_codes import ErrorCode


def decide_delete_topics(
    state: ClusterState, command: DeleteTopics, limits: Limits
) -> tuple[list[TopicOutcome], list[Record]]:
    """Return one outcome per distinct target, in order, and the records to write.

    A topic that is named twice, even once by name and once by id, is rejected with INVALID_REQUEST.
    """
    outcomes: list[TopicOutcome] = []
    records: list[Record] = []
    topics = [_find(state, target) for target in command.targets]
    target_counts = Counter(topic.topic_id for topic in topics if topic is not None)
    mentioned = Counter(command.targets)
    handled: set[str | UUID] = set()
    for target, topic in zip(command.targets, topics, strict=True):
        if target in handled:
            continue
        handled.add(target)
        name = topic.name if topic is not None else target if isinstance(target, str) else None
        topic_id = topic.topic_id if topic is not None else target if isinstance(target, UUID) else None
        twice = mentioned[target] > 1 or (topic is not None and target_counts[topic.topic_id] > 1)
        refusal = deletion_refusal(state, target, topic, limits, twice=twice)
        if refusal is not None:
            outcomes.append(TopicOutcome(name=name, topic_id=topic_id, error=refusal[0], message=refusal[1]))
        elif topic is not None:
            outcomes.append(TopicOutcome(name=name, topic_id=topic_id))
            records.append(TopicDeleted(topic_id=topic.topic_id))
            if _needs_purge(state, topic):
                records.append(
                    PurgeBegun(
                        topic_id=topic.topic_id,
                        name=topic.name,
                        partitions=len(topic.partitions),
                        origin=topic.origin,
                    )
                )
            if drops_table(state, topic):
                records.append(TableDropBegun(topic_id=topic.topic_id, name=topic.name, origin=topic.origin))
    return outcomes, records


def drops_table(state: ClusterState, topic: TopicMetadata) -> bool:
    """Return whether the topic's removal from the cluster drops its Iceberg table."""
    return (
        state.config.values.get("iceberg_enabled") is True
        and topic.configs.get(ICEBERG_MODE, "disabled") != "disabled"
        and bool(effective_value("redpanda.iceberg.delete", topic.configs, state.config.values))
        and not state.mounts.was_unmounted(topic.topic_id)
    )


def decide_table_dropped(state: ClusterState, command: FinishTableDrop) -> Decision:
    """Record that a deleted topic's tables have been dropped. Idempotent."""
    return Decision(records=state.table_drops.finish(command.topic_id))


def _needs_purge(state: ClusterState, topic: TopicMetadata) -> bool:
    """Return whether deleting the topic must start a purge of its data in object storage.

    The purge of a topic that was created from a bucket keeps the objects, and returns them to the original
    topic.
    """
    if topic.origin is not None:
        return READ_REPLICA not in topic.configs
    uploaded = any(partition.archive is not None for partition in topic.partitions)
    uploads = object_storage_config(topic.configs, UPLOADING) is not None
    return (uploaded or uploads) and topic.configs.get("redpanda.remote.delete", "true").lower() == "true"


def _find(state: ClusterState, target: str | UUID) -> TopicMetadata | None:
    if isinstance(target, UUID):
        return state.topics.by_id.get(TopicId(target))
    return state.topics.by_name.get(target)


def deletion_refusal(
    state: ClusterState, target: str | UUID, topic: TopicMetadata | None, limits: Limits, *, twice: bool
) -> tuple[ErrorCode, str] | None:
    """Return why the topic cannot be deleted, or None. `twice` means that the request names it more than once."""
    if twice:
        return ErrorCode.INVALID_REQUEST, f"the request names topic {str(target)[:300]!r} twice"
    if not limits.delete_topic_enable:
        return ErrorCode.TOPIC_DELETION_DISABLED, "topic deletion is disabled (delete_topic_enable)"
    if topic is None:
        if isinstance(target, UUID):
            return ErrorCode.UNKNOWN_TOPIC_ID, f"no topic has the id {target}"
        return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, f"there is no topic {target[:300]!r}"
    if topic.name in limits.nodelete_topics:
        return (
            ErrorCode.POLICY_VIOLATION,
            f"topic {topic.name} may not be deleted (it is listed in kafka_nodelete_topics)",
        )
    if topic.internal:
        return ErrorCode.POLICY_VIOLATION, f"{topic.name} is an internal topic and may not be deleted"
    if state.restore.is_restoring(topic.name):
        return (
            ErrorCode.POLICY_VIOLATION,
            f"topic {topic.name} is being restored: wait for the restore to end",
        )
    user = state.transforms.using(topic.name)
    if user is not None:
        return (
            ErrorCode.POLICY_VIOLATION,
            f"topic {topic.name} is in use: delete the data transform {user.name} first (rpk transform delete)",
        )
    return None
