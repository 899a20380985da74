"""Checks a principal's permission on a topic without using it (KIP-430)."""

from __future__ import annotations

from typing import TYPE_CHECKING, Literal

from rpk.client.kafka.errors import broker_error

if TYPE_CHECKING:
    from rpk.client.kafka.client import KafkaClient

_TOPIC_AUTHORIZATION_FAILED = 29
_OPERATIONS = {"read": 3, "write": 4, "delete": 6}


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
    authorized = response.topics[0].authorized_operations
    if authorized is not None and _OPERATIONS[operation] not in authorized:
        required_acls = client.required_acls(topic=(operation, topic))
        raise broker_error(_TOPIC_AUTHORIZATION_FAILED, action, required_acls=required_acls)
