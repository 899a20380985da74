"""Checks of `rpk doctor --topic`: existence, permissions and leaders."""

from typing import TYPE_CHECKING

from rpk.client.kafka.errors import (
    UNKNOWN_TOPIC_OR_PARTITION,
    broker_error,
    granting_command,
    unknown_topic,
)
from rpk.cluster.health.finding import FATAL, WARNING, Finding, finding_of
from rpk.out.errors import RpkError

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from rpk.client.kafka.client import KafkaClient
    from rpk.client.kafka.protocol import Message

METADATA_VERSION = 12
OPERATIONS = {"read": 3, "write": 4}
"""Operation codes in a topic's authorized operations (KIP-430)."""
PARTITIONS_NAMED_MAX = 10


def topic_findings(client: KafkaClient, names: Sequence[str]) -> Iterator[Finding]:
    """Report problems that prevent the current user from using these topics."""
    if not names:
        return
    try:
        connection = client.bootstrap()
        response = connection.call(
            "Metadata",
            METADATA_VERSION,
            lowest=4,
            topics=[{"name": name} for name in names],
            allow_auto_topic_creation=False,
            include_topic_authorized_operations=connection.supports("Metadata", 8),
        )
    except RpkError as error:
        yield finding_of(error, "topic")
        return
    for topic in response.topics:
        if topic.error_code == UNKNOWN_TOPIC_OR_PARTITION:
            known = [each.name for each in client.metadata().topics]
            unknown = unknown_topic(topic.name, known)
            fix = f"rpk topic create {topic.name}; {unknown.hint}"
            yield Finding("topic", FATAL, unknown.message, fix=fix)
        elif topic.error_code:
            permissions = client.required_acls(topic=("describe", topic.name))
            yield finding_of(
                broker_error(topic.error_code, f"cannot use topic {topic.name}", required_acls=permissions),
                "topic",
            )
        else:
            yield from _permissions(client, topic.name, topic.authorized_operations)
            yield from _leaderless(topic)


def _permissions(client: KafkaClient, name: str, allowed: set[int] | None) -> Iterator[Finding]:
    """Report missing read and write permissions. Lacking only one may be intended, so it is a warning."""
    missing = [each for each, code in OPERATIONS.items() if allowed is not None and code not in allowed]
    severity = FATAL if len(missing) == len(OPERATIONS) else WARNING
    for operation in missing:
        yield Finding(
            "permissions",
            severity,
            f"{client.principal} may not {operation} topic {name}",
            "missing from the topic's authorized operations",
            granting_command(client.principal, operation, "topic", name),
        )


def _leaderless(topic: Message) -> Iterator[Finding]:
    """Report partitions that have no leader."""
    without = [str(each.partition_index) for each in topic.partitions if each.leader_id < 0]
    if without:
        yield Finding(
            "topic",
            FATAL,
            f"{len(without)} of {len(topic.partitions)} partitions of {topic.name} have no leader",
            f"partition {', '.join(without[:PARTITIONS_NAMED_MAX])}",
            "rpk cluster health shows the cause",
            kinds=("leaderless_partitions", topic.name),
        )
