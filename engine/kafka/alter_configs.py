"""Shared logic of AlterConfigs and IncrementalAlterConfigs: forwards topic, group and broker changes to the
controller.
"""

from collections import Counter
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING

from engine.controller.decisions.commands import AlterGroupConfigs, TopicConfigChanges
from engine.controller.errors import CommandRefused, ControllerError
from engine.kafka.broker_defaults import alter_brokers
from engine.kafka.config_entries import BROKER, GROUP, TOPIC
from engine.wire.error_codes import ErrorCode

if TYPE_CHECKING:
    from engine.kafka.context import Services


async def alter(
    services: Services, resources: Sequence[tuple[int, TopicConfigChanges]], *, validate_only: bool
) -> list[Mapping[str, object]]:
    """Apply each (resource type, changes) pair and return the responses in order. Duplicates get INVALID_REQUEST."""
    controller = services.controller
    topics = [changes for kind, changes in resources if kind == TOPIC]
    results: dict[str, tuple[ErrorCode, str | None]] = {}
    if topics:
        try:
            for outcome in await controller.alter_topic_configs(topics, validate_only=validate_only):
                results[outcome.name or ""] = outcome.error, outcome.message
        except ControllerError as error:
            results = {changes.name: (error.code, str(error)) for changes in topics}
    occurrences = Counter((kind, changes.name) for kind, changes in resources)
    responses: list[Mapping[str, object]] = []
    for kind, changes in resources:
        if kind == TOPIC:
            code, message = results[changes.name]
        elif occurrences[kind, changes.name] > 1:
            code, message = ErrorCode.INVALID_REQUEST, "the request names a resource twice"
        elif kind == BROKER:
            code, message = await alter_brokers(services, changes, validate_only=validate_only)
        elif kind == GROUP:
            code, message = await _alter_group(services, changes, validate_only=validate_only)
        else:
            code = ErrorCode.INVALID_REQUEST
            message = f"configs of resource type {kind} cannot be altered"
        responses.append(
            {
                "error_code": code,
                "error_message": message,
                "resource_type": kind,
                "resource_name": changes.name,
            }
        )
    return responses


async def _alter_group(
    services: Services, changes: TopicConfigChanges, *, validate_only: bool
) -> tuple[ErrorCode, str | None]:
    try:
        command = AlterGroupConfigs(groups=(changes,), validate_only=validate_only)
        (outcome,) = (await services.controller.execute(command)).topics
    except CommandRefused as refused:
        return ErrorCode.UNSUPPORTED_VERSION, str(refused)
    except ControllerError as error:
        return error.code, str(error)
    return outcome.error, outcome.message
