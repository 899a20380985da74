"""Collects the active conditions of all brokers (`engine.base.conditions`)."""

import logging
import re
from collections.abc import Awaitable, Callable
from functools import partial
from typing import TYPE_CHECKING, NamedTuple

from msgspec.structs import replace

from engine.admin.services.fan_out import fan_out
from engine.base import conditions
from engine.config.broker_overrides import BROKER_OVERRIDES, describe_shadowing
from engine.kafka.permissions import Authorizer, Permissions
from engine.rpc.errors import RpcError
from engine.rpc.messages import ActiveCondition, ConditionPeriod, Event
from engine.rpc.methods import Method
from engine.rpc.stubs import Call
from engine.security.acls import Operation, Resource
from engine.security.session import session_of

if TYPE_CHECKING:
    from engine.controller.runtime import Controller
    from engine.rpc.network import RpcNetwork

RESPONSE_TIMEOUT_MS = 1_500
LISTED_MAX = 200
"""Conditions that one broker reports; critical ones come first."""
POLLED_EXPIRY_S = 30.0
"""A kind that expires sooner than this is a state that a periodic check reports again and again."""
_SETS_PROPERTY = re.compile(r"rpk cluster config set (\w+)")
_RESOURCES = {"topic": Resource.TOPIC, "group": Resource.GROUP, "transactional_id": Resource.TRANSACTIONAL_ID}

logger = logging.getLogger(__name__)


class Collected(NamedTuple):
    """The conditions of the brokers that responded."""

    by_node: dict[int, list[ActiveCondition]]
    unchecked_nodes: list[int]
    """Brokers that are down, did not respond, or run a release without the table."""


class ClusterConditions:
    """Serves this broker's conditions to its peers, and queries theirs."""

    def __init__(
        self,
        controller: Controller,
        network: RpcNetwork,
        authorizer: Authorizer,
        ended: Callable[[], list[ConditionPeriod]] = list,
    ) -> None:
        self._ended = ended
        self._controller = controller
        self._network = network
        self._authorizer = authorizer

    def serve(self) -> None:
        """Start serving requests from other brokers."""
        Method.LIST_CONDITIONS.serve(self._network, lambda _sender, _nothing: self._local())
        Method.ENDED_CONDITIONS.serve(self._network, lambda _sender, _nothing: self._local_history())

    async def collect_history(self) -> dict[int, list[ConditionPeriod] | None]:
        """Return the ended conditions of each broker; None for one that did not list them."""
        nodes = sorted({*self._controller.brokers, self._controller.node_id})
        query = partial(self._query, Method.ENDED_CONDITIONS, self._local_history)
        return dict(zip(nodes, await fan_out(nodes, query), strict=True))

    async def collect(self) -> Collected:
        """Query all live brokers concurrently."""
        nodes = sorted({*self._controller.brokers, self._controller.node_id})
        query = partial(self._query, Method.LIST_CONDITIONS, self._local)
        responses = dict(zip(nodes, await fan_out(nodes, query), strict=True))
        return Collected(
            {node: listed for node, listed in responses.items() if listed is not None},
            [node for node, listed in responses.items() if listed is None],
        )

    def permissions(self, user: str, host: str) -> Permissions:
        """Return the permissions of an authenticated caller."""
        return Permissions(self._authorizer, session_of(user, host))

    async def _local(self) -> list[ActiveCondition]:
        overrides = self._controller.cluster_config.get(BROKER_OVERRIDES)
        return [describe(each, overrides) for each in conditions.TABLE.active()[:LISTED_MAX]]

    async def _local_history(self) -> list[ConditionPeriod]:
        return self._ended()

    async def _query[T](
        self, method: Call[None, T], local: Callable[[], Awaitable[T]], node: int
    ) -> T | None:
        if node == self._controller.node_id:
            return await local()
        if not self._controller.is_running(node):
            return None
        try:
            return await method.call(self._network, node, None, timeout_ms=RESPONSE_TIMEOUT_MS)
        except RpcError as error:
            logger.debug("broker %d did not list its conditions: %s", node, error)
            return None


def describe(condition: conditions.Condition, overrides: object) -> ActiveCondition:
    """Convert a condition for listing. `overrides` is the value of `broker_overrides`."""
    kind = condition.kind
    is_state = kind.expires_s is None or kind.expires_s < POLLED_EXPIRY_S
    return ActiveCondition(
        kind=kind.name,
        area=kind.area,
        severity=conditions.severity(kind),
        resource=kind.resource,
        subject=condition.subject,
        summary=condition.summary,
        cause=condition.cause,
        fix=_fix_with_overrides(condition, overrides),
        age_s=int(condition.age_s),
        idle_s=0 if kind.expires_s is None else int(condition.idle_s),  # it holds until it is cleared
        count=1 if is_state else condition.occurrences,
        explains=list(kind.explains),
        subject_node=int(condition.subject) if kind.is_about_broker and condition.subject.isdecimal() else -1,
        group=condition.group,
    )


def _fix_with_overrides(condition: conditions.Condition, overrides: object) -> str:
    """Return the fix, with the overrides that shadow a property it sets.

    Those of all brokers are named, because rpk shows one fix for the equal conditions of several brokers.
    """
    fix = condition.fix
    for name in dict.fromkeys(_SETS_PROPERTY.findall(fix)):
        if shadowing := describe_shadowing(overrides, name):
            is_cause = name in condition.summary
            fix = f"{shadowing}; if the problem persists, {fix}" if is_cause else f"{fix}; {shadowing}"
    return fix


def may_see(permissions: Permissions | None, condition: ActiveCondition) -> bool:
    """Return whether the ACLs allow a caller to describe the condition's resource.

    `permissions` is None for a superuser.
    """
    if permissions is None:
        return True
    resource = _RESOURCES.get(condition.resource)
    if resource is None or condition.subject == conditions.OTHERS:
        return permissions.may(Operation.DESCRIBE, Resource.CLUSTER)
    return permissions.may(Operation.DESCRIBE, resource, condition.subject)


def visible_event(permissions: Permissions | None, period: ConditionPeriod) -> Event | None:
    """Return an entry's event without the topics and config values that the caller could not read elsewhere."""
    event, row = period.event, period.condition
    if event is None or permissions is None:
        return event
    shows_values = row.resource == "topic" and permissions.may(
        Operation.DESCRIBE_CONFIGS, Resource.TOPIC, row.subject
    )
    return replace(
        event,
        topics=[name for name in event.topics if permissions.may(Operation.DESCRIBE, Resource.TOPIC, name)],
        changes=event.changes if shows_values else [],
    )
