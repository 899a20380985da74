"""Automatic creation of topics on first use (`auto_create_topics_enabled`)."""

import logging
from collections.abc import Collection, Mapping
from contextlib import nullcontext
from typing import TYPE_CHECKING

from engine.controller.decisions.commands import NewTopic
from engine.controller.errors import ControllerError
from engine.kafka.conditions.topics import creation_rejected
from engine.model.topic_name import OWN_TOPICS
from engine.security.acls import Operation, Resource
from engine.wire.error_codes import ErrorCode

if TYPE_CHECKING:
    from engine.kafka.context import Services
    from engine.kafka.permissions import Permissions
    from engine.security.session import Session

logger = logging.getLogger(__name__)

TIMEOUT_MS = 5_000


def is_enabled(services: Services) -> bool:
    return services.cluster_config.get("auto_create_topics_enabled") is True


async def create_missing(
    services: Services, permissions: Permissions, names: Collection[str], session: Session | None = None
) -> Mapping[str, ErrorCode]:
    """Create the topics that the client may create, except internal ones; returns the errors by name."""
    controller, user = services.controller, permissions.principal.removeprefix("User:")
    account = controller.users.accounts.get(user)
    async with controller.freshness.authorizing():
        was_deleted = account is not None and controller.users.accounts.get(user) is not account
        if was_deleted or controller.freshness.is_fenced or permissions.is_outdated:
            return dict.fromkeys(names, ErrorCode.LEADER_NOT_AVAILABLE)
        return await _create_permitted(services, permissions, names, session)


async def _create_permitted(
    services: Services, permissions: Permissions, names: Collection[str], session: Session | None
) -> Mapping[str, ErrorCode]:
    allowed = [
        name
        for name in names
        if permissions.may(Operation.CREATE, Resource.CLUSTER)
        or permissions.require(Operation.CREATE, Resource.TOPIC, name)
    ]
    refused = dict.fromkeys(names, ErrorCode.TOPIC_AUTHORIZATION_FAILED)
    for name in allowed:
        del refused[name]
    with services.audit_auto_creation(session) if session else nullcontext():
        return {**refused, **await _create(services, allowed)} if allowed else refused


async def _create(services: Services, names: list[str]) -> Mapping[str, ErrorCode]:
    """Create the topics, except internal ones; returns the errors by name."""
    controller = services.controller
    refused: dict[str, ErrorCode] = {}
    try:
        outcomes = await controller.create_topics(
            [NewTopic(name=name) for name in names if name not in OWN_TOPICS],
            timeout_ms=TIMEOUT_MS,
        )
    except ControllerError as error:
        logger.warning("cannot auto-create %d topic(s): %s", len(names), error)
        return dict.fromkeys(names, ErrorCode.LEADER_NOT_AVAILABLE)
    for outcome in outcomes:
        exists = outcome.ok or outcome.error is ErrorCode.TOPIC_ALREADY_EXISTS
        if exists and outcome.name not in controller.topics:
            refused[outcome.name or ""] = ErrorCode.LEADER_NOT_AVAILABLE  # not replicated to this broker yet
        elif not outcome.ok:
            logger.info("cannot auto-create topic %s: %s", outcome.name, outcome.message)
            refused[outcome.name or ""] = outcome.error
            creation_rejected(
                services, outcome.name or "", outcome.error, f"automatic creation failed: {outcome.message}"
            )
    return refused
