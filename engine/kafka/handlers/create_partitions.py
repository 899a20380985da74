"""CreatePartitions 0-3: adds partitions to topics (KIP-195)."""

from collections.abc import Mapping
from typing import TYPE_CHECKING

from engine.controller.decisions.commands import NewPartitions, TopicOutcome
from engine.controller.errors import ControllerError
from engine.kafka.context import RequestContext
from engine.kafka.dispatch import ColdApi
from engine.kafka.mutation_quota import EXCEEDED, MutationQuota
from engine.wire.api_keys import ApiKey
from engine.wire.error_codes import ErrorCode

if TYPE_CHECKING:
    from engine.controller.runtime import Controller
    from engine.wire.request_types import CreatePartitionsRequest


async def handle(request: CreatePartitionsRequest, context: RequestContext) -> Mapping[str, object]:
    """Add the partitions and return one result per topic name."""
    controller: Controller = context.services.controller
    topics = [
        NewPartitions(
            name=topic.name,
            count=topic.count,
            assignments=None
            if topic.assignments is None
            else tuple(tuple(item.broker_ids) for item in topic.assignments),
        )
        for topic in request.topics
    ]
    quota = MutationQuota(context, rejects_from_version=3)
    refused: list[TopicOutcome] = []
    if quota.applies and not request.validate_only:
        admitted = [
            topic for topic in topics if quota.admits(topic.name, _added_partitions(topic, controller))
        ]
        names = dict.fromkeys(topic.name for topic in topics if topic not in admitted)
        refused = [
            TopicOutcome(name=name, error=ErrorCode.THROTTLING_QUOTA_EXCEEDED, message=EXCEEDED)
            for name in names
        ]
        topics = [topic for topic in admitted if topic.name not in names]
    try:
        outcomes = await controller.create_partitions(
            topics, validate_only=request.validate_only, timeout_ms=request.timeout_ms
        )
    except ControllerError as error:
        names = dict.fromkeys(topic.name for topic in topics)
        outcomes = [TopicOutcome(name=name, error=error.code, message=str(error)) for name in names]
    for outcome in outcomes:
        if not outcome.ok:
            quota.refund(outcome.name)
    return {
        "throttle_time_ms": quota.throttle_ms,
        "results": [
            {"name": outcome.name, "error_code": outcome.error, "error_message": outcome.message}
            for outcome in outcomes + refused
        ],
    }


def _added_partitions(topic: NewPartitions, controller: Controller) -> int:
    """Return the number of partitions to create."""
    metadata = controller.topics.get(topic.name)
    return 0 if metadata is None else topic.count - len(metadata.partitions)


API = ColdApi(
    key=ApiKey.CREATE_PARTITIONS,
    versions=(0, 3),
    handle=handle,
    kips=(195, 599),
    deviations=(
        "internal topics return POLICY_VIOLATION, because their partition count determines coordinators",
    ),
)
