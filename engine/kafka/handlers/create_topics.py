"""CreateTopics 2-7, with defaults (KIP-464), configs in the response (KIP-525) and topic ids (KIP-516)."""

from collections.abc import Mapping
from typing import TYPE_CHECKING

from engine.controller.decisions.commands import NewTopic, TopicOutcome
from engine.controller.decisions.create_topics import RECOVERY
from engine.controller.errors import ControllerError
from engine.controller.tables.topics import READ_REPLICA
from engine.kafka.conditions.rejection import describe_client
from engine.kafka.conditions.topics import creation_rejected, topic_exists
from engine.kafka.config_entries import ConfigEntry, TopicEntries
from engine.kafka.context import RequestContext
from engine.kafka.dispatch import ColdApi
from engine.kafka.hooks import RemoteTopicsHook
from engine.kafka.large_messages import ResponsePacer, Rows
from engine.kafka.mutation_quota import EXCEEDED, MutationQuota
from engine.wire.api_keys import ApiKey
from engine.wire.error_codes import ErrorCode

if TYPE_CHECKING:
    from engine.controller.runtime import Controller
    from engine.wire.request_types import CreateTopicsRequest

RESULTS_PER_ITERATION = 20
"""Number of topic results, including their configs, built per event loop iteration."""


async def handle(request: CreateTopicsRequest, context: RequestContext) -> Mapping[str, object]:
    """Create the topics and return one result per topic name."""
    controller: Controller = context.services.controller
    topics = [
        NewTopic(
            name=topic.name,
            partitions=topic.num_partitions,
            replication_factor=topic.replication_factor,
            assignments=tuple((item.partition_index, tuple(item.broker_ids)) for item in topic.assignments),
            configs=tuple((item.name, item.value) for item in topic.configs),
        )
        for topic in request.topics
    ]
    quota = MutationQuota(context, rejects_from_version=6)
    throttled: list[TopicOutcome] = []
    if quota.applies and not request.validate_only:
        admitted = [topic for topic in topics if quota.admits(topic.name, _partitions(topic, context))]
        names = dict.fromkeys(topic.name for topic in topics if topic not in admitted)
        throttled = [
            TopicOutcome(name=name, error=ErrorCode.THROTTLING_QUOTA_EXCEEDED, message=EXCEEDED)
            for name in names
        ]
        topics = [topic for topic in admitted if topic.name not in names]
    failed_to_prepare: list[TopicOutcome] = []
    remote = context.services.remote_topics
    if any(map(_needs_archive, topics)):
        prepared = [
            await _prepare(topic, remote, validate_only=request.validate_only)
            if _needs_archive(topic)
            else topic
            for topic in topics
        ]
        failed_to_prepare = [topic for topic in prepared if isinstance(topic, TopicOutcome)]
        topics = [topic for topic in prepared if isinstance(topic, NewTopic)]
    try:
        outcomes = await controller.create_topics(
            topics, validate_only=request.validate_only, timeout_ms=request.timeout_ms
        )
        if remote is not None:
            await remote.release_rejected(topics, outcomes)
    except ControllerError as error:
        names = dict.fromkeys(topic.name for topic in topics)
        outcomes = [TopicOutcome(name=name, error=error.code, message=str(error)) for name in names]
    outcomes = [*outcomes, *failed_to_prepare]
    for outcome in outcomes:
        if not outcome.ok:
            quota.refund(outcome.name)
            if not request.validate_only:
                cause = f"{describe_client(context.session, context.client_id)}: {outcome.message}"
                creation_rejected(context.services, outcome.name or "", outcome.error, cause)
        elif not request.validate_only:
            topic_exists(outcome.name or "")
    entries = TopicEntries(context.services.controller, context.services.cluster_config.values)
    results = [
        _result(outcome, context, entries, validate_only=request.validate_only)
        async for outcome in ResponsePacer(context, RESULTS_PER_ITERATION).each(outcomes + throttled)
    ]
    return {"throttle_time_ms": quota.throttle_ms, "topics": results}


async def _prepare(
    topic: NewTopic, remote: RemoteTopicsHook | None, *, validate_only: bool
) -> NewTopic | TopicOutcome:
    if remote is not None:
        return await remote.prepare(topic, validate_only=validate_only)
    config = READ_REPLICA if READ_REPLICA in dict(topic.configs) else RECOVERY
    message = f"{config}: object storage is disabled (cloud_storage_enabled)"
    return TopicOutcome(name=topic.name, error=ErrorCode.INVALID_CONFIG, message=message)


def _needs_archive(topic: NewTopic) -> bool:
    """Return whether the topic is a read replica or is to be recovered from object storage."""
    return any(
        name == READ_REPLICA or (name == RECOVERY and str(value).lower() == "true")
        for name, value in topic.configs
    )


def _partitions(topic: NewTopic, context: RequestContext) -> int:
    """Return the number of partitions to create."""
    if topic.assignments:
        return len(topic.assignments)
    default = context.services.cluster_config.integer("default_topic_partitions")
    return topic.partitions if topic.partitions > 0 else default


def _result(
    outcome: TopicOutcome, context: RequestContext, entries: TopicEntries, *, validate_only: bool
) -> Mapping[str, object]:
    result: dict[str, object] = {
        "name": outcome.name,
        "topic_id": None,
        "error_code": outcome.error,
        "error_message": outcome.message,
        "topic_config_error_code": 0,
        "num_partitions": -1,
        "replication_factor": -1,
        "configs": [],
    }
    if outcome.topic is not None:
        result["topic_id"] = None if validate_only else outcome.topic.topic_id
        result["num_partitions"] = len(outcome.topic.partitions)
        result["replication_factor"] = outcome.topic.replication_factor
        if context.api_version >= 5:
            result["configs"] = Rows(_config, entries.of(outcome.topic))
    return result


def _config(entry: ConfigEntry) -> Mapping[str, object]:
    return {
        "name": entry.name,
        "value": entry.value,
        "read_only": entry.read_only,
        "config_source": entry.source,
        "is_sensitive": False,
    }


API = ColdApi(
    key=ApiKey.CREATE_TOPICS,
    versions=(2, 7),
    handle=handle,
    kips=(464, 516, 525, 599),
    deviations=(
        "names that differ only in '.' and '_' can coexist",
        "internal topics return INVALID_TOPIC_EXCEPTION, because the broker creates them",
        "a timeout below one second is raised to one second",
    ),
)
