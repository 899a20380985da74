"""DeleteTopics 1-6, with error messages from version 5 (KIP-599) and topic ids from version 6 (KIP-516)."""

from collections.abc import Mapping
from typing import TYPE_CHECKING
from uuid import UUID

from engine.controller.decisions.commands import TopicOutcome
from engine.controller.errors import ControllerError
from engine.kafka.context import RequestContext
from engine.kafka.dispatch import ColdApi
from engine.kafka.mutation_quota import EXCEEDED, MutationQuota
from engine.model.ids import TopicId
from engine.wire.api_keys import ApiKey
from engine.wire.error_codes import ErrorCode

if TYPE_CHECKING:
    from engine.controller.runtime import Controller
    from engine.wire.request_types import DeleteTopicsRequest


async def handle(request: DeleteTopicsRequest, context: RequestContext) -> Mapping[str, object]:
    """Delete the topics and return one result per topic."""
    controller: Controller = context.services.controller
    targets: list[str | UUID] = []
    malformed: list[TopicOutcome] = []
    if context.api_version >= 6:
        for topic in request.topics:
            given = [each for each in (topic.name, topic.topic_id) if each is not None]
            if len(given) != 1:
                malformed.append(
                    TopicOutcome(
                        name=topic.name,
                        topic_id=topic.topic_id,
                        error=ErrorCode.INVALID_REQUEST,
                        message="specify either a topic name or a topic id, not both",
                    )
                )
            else:
                targets += given
    else:
        targets.extend(request.topic_names)
    quota = MutationQuota(context, rejects_from_version=5)
    refused: list[TopicOutcome] = []
    if quota.applies:
        targets = list(dict.fromkeys(targets))
        admitted = [target for target in targets if quota.admits(target, _partitions(target, controller))]
        refused = [
            _failed(target, ErrorCode.THROTTLING_QUOTA_EXCEEDED, EXCEEDED)
            for target in targets
            if target not in admitted
        ]
        targets = admitted
    try:
        outcomes = await controller.delete_topics(targets, timeout_ms=request.timeout_ms) if targets else []
    except ControllerError as error:
        outcomes = [_failed(target, error.code, str(error)) for target in dict.fromkeys(targets)]
    for outcome in outcomes:
        if not outcome.ok:
            quota.refund(outcome.name)
            quota.refund(outcome.topic_id)
    return {
        "throttle_time_ms": quota.throttle_ms,
        "responses": [
            {
                "name": outcome.name,
                "topic_id": outcome.topic_id,
                "error_code": _code(outcome.error, context.api_version),
                "error_message": outcome.message,
            }
            for outcome in malformed + outcomes + refused
        ],
    }


def _partitions(target: str | UUID, controller: Controller) -> int:
    """Return the number of partitions to delete."""
    topic = (
        controller.topics.get(target)
        if isinstance(target, str)
        else controller.topic_by_id.get(TopicId(target))
    )
    return 0 if topic is None else len(topic.partitions)


def _failed(target: str | UUID, code: ErrorCode, message: str) -> TopicOutcome:
    return TopicOutcome(
        name=target if isinstance(target, str) else None,
        topic_id=target if isinstance(target, UUID) else None,
        error=code,
        message=message,
    )


def _code(code: ErrorCode, version: int) -> ErrorCode:
    """Replace TOPIC_DELETION_DISABLED for versions before 3, which introduced it (KIP-322)."""
    if version < 3 and code == ErrorCode.TOPIC_DELETION_DISABLED:
        return ErrorCode.INVALID_REQUEST
    return code


API = ColdApi(
    key=ApiKey.DELETE_TOPICS,
    versions=(1, 6),
    handle=handle,
    kips=(322, 516, 599),
    deviations=("topics in kafka_nodelete_topics and internal topics return POLICY_VIOLATION",),
)
