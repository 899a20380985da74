"""FindCoordinator 0-6: the coordinator of a group or transactional id. Version 4 batches keys (KIP-699).

If transactions are unavailable, the error is chosen so that the client fails fast and shows the message. From
version 4 it is UNSUPPORTED_VERSION, which all those clients treat as fatal. Earlier versions get an
authorization error, because librdkafka retries any other error until its timeout. Other old clients treat
both as fatal.
"""

import asyncio
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

from engine.controller.standing import Standing
from engine.coordinator.errors import CoordinatorError
from engine.kafka import stranded_clients
from engine.kafka.cluster_view import BrokerAddress, brokers_of
from engine.kafka.conditions.features import TRANSACTIONS_UNAVAILABLE
from engine.kafka.conditions.rejection import describe_client
from engine.kafka.context import RequestContext
from engine.kafka.dispatch import CloseConnection, ColdApi
from engine.model.topic_name import CONSUMER_OFFSETS, TRANSACTION_STATE
from engine.wire.api_keys import ApiKey
from engine.wire.error_codes import ErrorCode

if TYPE_CHECKING:
    from engine.controller.tables.topics import PartitionMetadata
    from engine.coordinator.groups.coordinator import GroupCoordinator
    from engine.coordinator.transactions.coordinator import TransactionCoordinator
    from engine.wire.request_types import FindCoordinatorRequest

KEY_GROUP = 0
KEY_TRANSACTION = 1
BATCH_FROM = 4
LEADER_POLL_S = 0.02
LEADER_WAIT_S_MAX = 1.0
"""Maximum wait for a leader election. librdkafka tries three times within 0.3 s, and then lets its request time out."""


async def _find(key: str, key_type: int, context: RequestContext, deadline: float) -> dict[str, object]:
    broker: BrokerAddress | None = None
    message: str | None = None
    services = context.services
    if key_type == KEY_GROUP:
        error, broker = await _coordinator(key, services.coordinator, CONSUMER_OFFSETS, context, deadline)
    elif key_type == KEY_TRANSACTION:
        message = services.transaction_coordinator.refusal()
        if message is not None:
            TRANSACTIONS_UNAVAILABLE.report(
                "", f"{describe_client(context.session, context.client_id)}: {message}"
            )
        if message is None:
            error, broker = await _coordinator(
                key, services.transaction_coordinator, TRANSACTION_STATE, context, deadline
            )
        elif context.api_version >= BATCH_FROM:
            error = ErrorCode.UNSUPPORTED_VERSION
        else:
            error = ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED
    else:
        error = ErrorCode.INVALID_REQUEST
    if error is not ErrorCode.NONE or broker is None:
        return {
            "key": key,
            "error_code": error,
            "error_message": message or error.meaning,
            "node_id": -1,
            "host": "",
            "port": -1,
        }
    return {
        "key": key,
        "error_code": ErrorCode.NONE,
        "error_message": None,
        "node_id": broker.node_id,
        "host": broker.host,
        "port": broker.port,
    }


async def _coordinator(
    key: str,
    coordinator: GroupCoordinator | TransactionCoordinator,
    topic_name: str,
    context: RequestContext,
    deadline: float,
) -> tuple[ErrorCode, BrokerAddress | None]:
    """Return the leader of the key's partition in the coordinator's topic.

    Waits for an election in progress until `deadline` (event loop time).
    """
    services = context.services
    try:
        index = await coordinator.locate(key)
    except CoordinatorError:
        return ErrorCode.COORDINATOR_NOT_AVAILABLE, None
    topic = services.controller.topics.get(topic_name)
    if topic is None or index >= len(topic.partitions):
        return ErrorCode.COORDINATOR_NOT_AVAILABLE, None
    while True:
        error, broker = await _current_leader(key, coordinator, topic.partitions[index], context)
        if (
            error is not ErrorCode.COORDINATOR_NOT_AVAILABLE
            or services.controller.standing is Standing.ISOLATED
        ):
            return error, broker
        if asyncio.get_running_loop().time() > deadline:
            return error, broker
        await asyncio.sleep(LEADER_POLL_S)


async def _current_leader(
    key: str,
    coordinator: GroupCoordinator | TransactionCoordinator,
    partition: PartitionMetadata,
    context: RequestContext,
) -> tuple[ErrorCode, BrokerAddress | None]:
    """Return the partition's current leader, or an error if it is unavailable."""
    services = context.services
    leader = services.controller.leader_of(partition).node_id
    if leader == services.node_id:
        error = await coordinator.find(key)
        if error is not ErrorCode.NONE:
            return error, None
    for broker in brokers_of(services, context.session.listener):
        if broker.node_id == leader and (
            services.controller.is_running(leader) or services.controller.standing is Standing.ISOLATED
        ):
            return ErrorCode.NONE, broker
    return ErrorCode.COORDINATOR_NOT_AVAILABLE, None


def _close_if_stranded(context: RequestContext, results: list[dict[str, object]]) -> None:
    """Raise `CloseConnection` if the client keeps asking a cut-off broker for coordinators on other brokers."""
    connection, services = context.connection, context.services
    if connection is None:
        return
    if not stranded_clients.misses_leaders(services.controller):
        connection.stale_coordinator_lookups = 0
    elif any(result["node_id"] != services.node_id for result in results):
        connection.stale_coordinator_lookups += 1
        if connection.stale_coordinator_lookups > stranded_clients.COORDINATOR_LOOKUPS_MAX:
            raise CloseConnection(stranded_clients.CLOSE_REASON)


async def handle(request: FindCoordinatorRequest, context: RequestContext) -> Mapping[str, object]:
    """Return the coordinator of each distinct key, in request order."""
    body: dict[str, Any] = {"throttle_time_ms": 0}
    deadline = asyncio.get_running_loop().time() + LEADER_WAIT_S_MAX
    if context.api_version < BATCH_FROM:
        result = await _find(request.key, request.key_type, context, deadline)
        _close_if_stranded(context, [result])
        del result["key"]
        return body | result
    keys = dict.fromkeys(request.coordinator_keys)
    body["coordinators"] = [await _find(key, request.key_type, context, deadline) for key in keys]
    _close_if_stranded(context, body["coordinators"])
    return body


API = ColdApi(
    key=ApiKey.FIND_COORDINATOR,
    versions=(0, 6),
    handle=handle,
    kips=(219, 482, 699),
    deviations=(
        "the coordinator's topic is created before the response; Apache Kafka first returns COORDINATOR_NOT_AVAILABLE",
        "there is no share coordinator: that key type returns INVALID_REQUEST",
    ),
)
