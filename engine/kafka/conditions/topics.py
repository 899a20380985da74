"""Conditions raised by requests for topics that do not exist or cannot be created."""

from typing import TYPE_CHECKING

from engine.base.conditions import RECENT_S
from engine.base.repeats import Repeats
from engine.controller.standing import Standing
from engine.kafka.conditions.rejection import rejection
from engine.model.topic_name import OWN_TOPICS, topic_name_error
from engine.wire.error_codes import ErrorCode

if TYPE_CHECKING:
    from engine.kafka.context import Services

UNKNOWN_TOPIC = rejection(
    name="unknown_topic",
    area="topics",
    resource="topic",
    summary="clients keep requesting topic {subject}, which does not exist",
    fix="correct the name in the client, or create the topic: rpk topic create {subject}",
    after_s=3.0,  # a new topic takes a moment to reach every broker
    expires_s=60.0,
)
UNKNOWN_PARTITION = rejection(
    name="unknown_partition",
    area="topics",
    resource="topic",
    summary="clients keep requesting a partition that topic {subject} does not have",
    fix="correct or restart the client, or add partitions: rpk topic add-partitions {subject} --num COUNT",
    after_s=10.0,
    expires_s=30.0,
)
CREATION_REJECTED = rejection(
    name="topic_creation_rejected",
    area="topics",
    resource="topic",
    summary="topic {subject} cannot be created",
    fix="change the partition count, replication factor or configs that the client requests (for automatic creation: "
    "default_topic_partitions and default_topic_replications), or the limit that the cause names",
    explains=(UNKNOWN_TOPIC.name,),
)

_LASTING_ERRORS = frozenset(
    {
        ErrorCode.INVALID_PARTITIONS,
        ErrorCode.INVALID_REPLICATION_FACTOR,
        ErrorCode.INVALID_CONFIG,
        ErrorCode.POLICY_VIOLATION,
    }
)
_requests = Repeats(4, 30.0, gap_s=0.2)
_creations = Repeats(3, RECENT_S, gap_s=0.2)  # the topics of one request count once


def topic_unknown(services: Services, name: str, client: str) -> None:
    """Count a request for a missing topic. Occasional ones are existence checks and are not reported."""
    if (
        name in OWN_TOPICS
        or services.controller.standing is Standing.ISOLATED
        or topic_name_error(name) is not None
    ):
        return
    if _requests.add(name, services.clock.monotonic()):
        is_automatic = services.cluster_config.get("auto_create_topics_enabled") is True
        reason = "it was not created automatically" if is_automatic else "auto_create_topics_enabled is false"
        UNKNOWN_TOPIC.report(name, f"{client} gets UNKNOWN_TOPIC_OR_PARTITION; {reason}")


def partition_unknown(services: Services, name: str, index: int, client: str) -> None:
    """Report a request for a missing partition. Missing topics are counted in Metadata requests."""
    topic = services.controller.topics.get(name)
    if topic is not None and not 0 <= index < len(topic.partitions):
        UNKNOWN_PARTITION.report(name, f"{client} requested partition {index} of {len(topic.partitions)}")


def topic_exists(name: str) -> None:
    """End the conditions of a topic that was missing."""
    UNKNOWN_TOPIC.clear(name)
    CREATION_REJECTED.clear(name)


def creation_rejected(services: Services, name: str, code: ErrorCode, cause: str) -> None:
    """Count a failed creation, and report it if creations keep failing with that error."""
    if code in _LASTING_ERRORS and _creations.add(code, services.clock.monotonic()):
        CREATION_REJECTED.report(name, cause)
