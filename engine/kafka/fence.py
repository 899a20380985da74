"""Decides where each Kafka request is served while this broker's metadata is outdated (ADR 69).

Requests without a `Scope` go to a leader or a coordinator, or describe this broker. A fenced broker hands its
leaderships over, and they then fail with the usual retriable errors.
"""

from collections.abc import Mapping
from enum import Enum, auto
from typing import TYPE_CHECKING, Any

from engine.kafka import authorization, config_entries
from engine.kafka.dispatch import CloseConnection, ColdApi
from engine.wire.api_keys import ApiKey

if TYPE_CHECKING:
    from engine.kafka.call import Call
    from engine.kafka.context import RequestContext
    from engine.wire.cold import Message

CLOSE_REASON = "this broker's metadata is outdated: use another broker"


class Scope(Enum):
    """The effect of a request on the cluster."""

    LOOKUP = auto()
    """Reads metadata that every broker has."""
    CHANGE = auto()
    """Changes that metadata."""
    DELETION = auto()
    """Deletes or overwrites the data of a leader or coordinator."""


_KEYS = {
    Scope.LOOKUP: (
        ApiKey.METADATA, ApiKey.FIND_COORDINATOR, ApiKey.DESCRIBE_CLUSTER, ApiKey.DESCRIBE_TOPIC_PARTITIONS,
        ApiKey.DESCRIBE_CONFIGS, ApiKey.LIST_CONFIG_RESOURCES, ApiKey.DESCRIBE_ACLS, ApiKey.DESCRIBE_CLIENT_QUOTAS,
        ApiKey.DESCRIBE_USER_SCRAM_CREDENTIALS, ApiKey.LIST_PARTITION_REASSIGNMENTS, ApiKey.DESCRIBE_QUORUM,
    ),
    Scope.CHANGE: (
        ApiKey.CREATE_TOPICS, ApiKey.DELETE_TOPICS, ApiKey.CREATE_PARTITIONS, ApiKey.ALTER_CONFIGS,
        ApiKey.INCREMENTAL_ALTER_CONFIGS, ApiKey.CREATE_ACLS, ApiKey.DELETE_ACLS, ApiKey.ALTER_CLIENT_QUOTAS,
        ApiKey.ALTER_USER_SCRAM_CREDENTIALS, ApiKey.ALTER_PARTITION_REASSIGNMENTS, ApiKey.ELECT_LEADERS,
        ApiKey.UPDATE_FEATURES,
    ),
    Scope.DELETION: (
        ApiKey.DELETE_RECORDS, ApiKey.DELETE_GROUPS, ApiKey.OFFSET_DELETE, ApiKey.ALTER_SHARE_GROUP_OFFSETS,
        ApiKey.DELETE_SHARE_GROUP_OFFSETS, ApiKey.WRITE_TXN_MARKERS,
    ),
}  # fmt: skip
SCOPES = {int(key): scope for scope, keys in _KEYS.items() for key in keys}


async def serve(
    api: ColdApi, call: Call, request: Message, context: RequestContext
) -> Mapping[str, Any] | None:
    """Serve a request that has a scope. Return its response, or None if the controller leader's has been sent."""
    services, scope = context.services, SCOPES[api.key]
    freshness = services.controller.freshness
    if scope is Scope.LOOKUP:
        if freshness.is_lagging and not _names_a_broker(api, request) and await forward(call):
            return None
        return await (services.serve_cold or authorization.serve)(api, request, context)
    async with freshness.authorizing() as is_current:
        # A deletion sends no controller command, which would wait for this broker to catch up.
        if freshness.is_fenced or (scope is Scope.DELETION and freshness.is_lagging and not is_current):
            if scope is Scope.CHANGE and not _names_a_broker(api, request) and await forward(call):
                return None
            raise CloseConnection(CLOSE_REASON)
        require_session(call)
        return await (services.serve_cold or authorization.serve)(api, request, context)


async def forward(call: Call) -> bool:
    """Have the controller leader respond. If it does not, return False, or raise `CloseConnection` if fenced."""
    if await call.services.forward_to_leader(call):
        return True
    if call.services.controller.freshness.is_fenced:
        raise CloseConnection(CLOSE_REASON)
    return False


def require_session(call: Call) -> None:
    """Raise `CloseConnection` if catching up has invalidated the client's login."""
    logins, login = call.services.logins, call.connection.login
    if logins is not None and (reason := logins.revocation(call.session.listener, login)):
        raise CloseConnection(reason)


def _names_a_broker(api: ColdApi, request: Message) -> bool:
    """Return whether a config request is about one broker, which only that broker can serve."""
    return api.key in (
        ApiKey.DESCRIBE_CONFIGS,
        ApiKey.ALTER_CONFIGS,
        ApiKey.INCREMENTAL_ALTER_CONFIGS,
    ) and any(
        each.resource_type in (config_entries.BROKER, config_entries.BROKER_LOGGER) and each.resource_name
        for each in request.resources
    )
