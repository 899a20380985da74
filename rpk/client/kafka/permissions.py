"""Checks a principal's permission on a topic, a group or the cluster without using it (KIP-430)."""

from typing import TYPE_CHECKING, Literal

from rpk.client.kafka.acls import OPERATIONS
from rpk.client.kafka.errors import broker_error

if TYPE_CHECKING:
    from collections.abc import Container

    from rpk.client.kafka.client import KafkaClient

_AUTHORIZATION_FAILED = {"topic": 29, "group": 30, "cluster": 31}


def require_permission(
    client: KafkaClient, topic: str, operation: Literal["read", "write", "delete"], action: str
) -> None:
    """Raise AuthError with the message `action` if the broker reports that the operation is not authorized."""
    if not client.bootstrap().supports("Metadata", 8):
        return
    response = client.bootstrap().call(
        "Metadata",
        9,
        lowest=8,
        topics=[{"name": topic}],
        allow_auto_topic_creation=False,
        include_topic_authorized_operations=True,
    )
    _require(client, response.topics[0].authorized_operations, "topic", topic, operation, action)


def require_group_permission(
    client: KafkaClient, group: str, operation: Literal["read", "delete"], action: str
) -> None:
    """As `require_permission`, for a group."""
    coordinator = client.node(client.groups.coordinator(group))
    if coordinator.supports("DescribeGroups", 3):
        # Version 6 returns an error, and no operations, for a group of another type.
        response = coordinator.call(
            "DescribeGroups", 5, lowest=3, groups=[group], include_authorized_operations=True
        )
        _require(client, response.groups[0].authorized_operations, "group", group, operation, action)


def require_cluster_permission(client: KafkaClient, operation: Literal["alter"], action: str) -> None:
    """As `require_permission`, for the cluster."""
    if client.bootstrap().supports("Metadata", 8):
        response = client.bootstrap().call(
            "Metadata",
            9,
            lowest=8,
            topics=[],
            allow_auto_topic_creation=False,
            include_cluster_authorized_operations=True,
        )
        _require(client, response.authorized_operations, "cluster", "", operation, action)


def _require(
    client: KafkaClient, authorized: Container[int] | None, kind: str, name: str, operation: str, action: str
) -> None:
    if authorized is not None and OPERATIONS[operation] not in authorized:
        required_acls = client.required_acls(**{kind: (operation, name)})
        raise broker_error(_AUTHORIZATION_FAILED[kind], action, required_acls=required_acls)
