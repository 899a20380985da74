"""Kafka requests that the HTTP Proxy sends on behalf of its clients, to the broker that must handle them.

They pass through the same authorization and audit logging as requests from a Kafka connection.
"""

from collections.abc import Sequence
from typing import Any
from uuid import UUID

from engine.audit.kafka import record_topic
from engine.audit.log import QUEUE_FULL_MESSAGE, AuditLog
from engine.client.client import Client
from engine.client.errors import AppendRefused
from engine.coordinator.errors import CoordinatorError
from engine.kafka import auto_create
from engine.kafka.context import Services
from engine.kafka.forwarding import Forwarder
from engine.kafka.permissions import AUTHORIZATION_ERRORS, Permissions
from engine.model.topic_config import TopicConfig
from engine.model.topic_name import CONSUMER_OFFSETS, INTERNAL_TOPICS, OWN_TOPICS
from engine.proxy import ports
from engine.proxy.errors import PARTITION_UNKNOWN, UNAVAILABLE, ProxyError
from engine.proxy.ports import KafkaRequest, PartitionView, TopicView
from engine.proxy.quotas import ProxyQuotas
from engine.rpc.errors import RpcError
from engine.rpc.messages import ClientRequest
from engine.security.acls import Operation, Resource
from engine.security.session import session_of
from engine.wire import cold
from engine.wire.api_keys import ApiKey
from engine.wire.records import NewRecord

_AUDITED_AS = {
    Operation.WRITE: ApiKey.PRODUCE,
    Operation.READ: ApiKey.FETCH,
    Operation.DESCRIBE: ApiKey.METADATA,
}
"""The Kafka API under which each topic operation appears in the audit log."""
ROUND_TRIP_MS = 2_000
"""Added to the timeout of a request that goes to another broker."""


class ProxyCluster:
    """The proxy's `Cluster` port, implemented on the Kafka API's services."""

    def __init__(
        self,
        services: Services,
        forwarder: Forwarder,
        client: Client,
        audit: AuditLog,
        client_id: str,
    ) -> None:
        """`client_id` identifies the proxy in consumer groups and logs."""
        self._services = services
        self._forwarder = forwarder
        self._audit = audit
        self._cached_permissions: tuple[ports.Client | None, Permissions] = (
            None,
            Permissions(services.authorizer),
        )
        """The last client checked: one request may check thousands of topics."""
        self._client_id = client_id
        self._append, self.read = client.append, client.read
        self.quotas = ProxyQuotas(services, client_id)

    def brokers(self) -> Sequence[int]:
        """Return the ids of the live brokers."""
        controller = self._services.controller
        return [node_id for node_id in sorted(controller.brokers) if controller.alive(node_id)]

    async def topics(self, client: ports.Client) -> Sequence[str]:
        """Return the topics that the client may describe, and audit the listing."""
        await self._audit_topic(client, ApiKey.METADATA, None, "")
        return [
            topic
            for topic in sorted(self.topic_names())
            if self.may(client, Operation.DESCRIBE, Resource.TOPIC, topic)
        ]

    def topic_names(self) -> frozenset[str]:
        """Return all topics except Kafka's internal ones."""
        return frozenset(self._services.controller.topics.keys() - INTERNAL_TOPICS)

    async def _audit_topic(self, client: ports.Client, key: ApiKey, topic: str | None, error: str) -> None:
        context = self._client_id, session_of(client.user, client.host)
        if not await record_topic(self._audit, self._services, context, key, topic, error):
            raise ProxyError(503, QUEUE_FULL_MESSAGE)

    def topic_id(self, topic: str) -> UUID | None:
        """Return the ID of the topic that has this name now; None if there is none."""
        metadata = self._services.controller.topics.get(topic)
        return None if metadata is None else metadata.topic_id

    def partition_count(self, topic: str) -> int:
        """Return the topic's partition count; 0 if it does not exist."""
        metadata = self._services.controller.topics.get(topic)
        return 0 if metadata is None else len(metadata.partitions)

    def topic(self, name: str) -> TopicView | None:
        """Return the topic's configs and partitions; None if it does not exist."""
        controller = self._services.controller
        metadata = controller.topics.get(name)
        if metadata is None:
            return None
        return TopicView(
            metadata.configs,
            [
                PartitionView(controller.leader_of(partition).node_id, partition.replicas, partition.isr)
                for partition in metadata.partitions
            ],
        )

    def may(self, client: ports.Client, operation: Operation, resource: Resource, name: str) -> bool:
        """Return whether the ACLs allow the operation."""
        return self._permissions(client).may(operation, resource, name)

    def _permissions(self, client: ports.Client) -> Permissions:
        if self._cached_permissions[0] != client:
            self._cached_permissions = (
                client,
                Permissions(self._services.authorizer, session_of(client.user, client.host)),
            )
        return self._cached_permissions[1]

    async def open_topic(self, client: ports.Client, operation: Operation, topic: str) -> None:
        """Authorize and audit access to a topic, auto-creating it for a write if enabled. Raises `ProxyError`."""
        allowed = self.may(client, operation, Resource.TOPIC, topic)
        await self._audit_topic(
            client,
            _AUDITED_AS[operation],
            topic,
            "" if allowed else AUTHORIZATION_ERRORS[Resource.TOPIC].name,
        )
        if not allowed:
            raise ports.not_allowed(client, operation, topic)
        services = self._services
        if topic not in services.controller.topics and services.controller.freshness.is_fenced:
            raise ProxyError(
                UNAVAILABLE, f"this broker is fenced, and may lack the topic {topic}: use another broker"
            )
        if (
            operation is Operation.WRITE
            and topic not in services.controller.topics
            and auto_create.is_enabled(services)
            and self.may(client, Operation.DESCRIBE, Resource.TOPIC, topic)
        ):
            await auto_create.create_missing(
                services, self._permissions(client), [topic], session_of(client.user, client.host)
            )
        if operation is Operation.WRITE:
            await self._require_all_partitions(client, topic)

    async def _require_all_partitions(self, client: ports.Client, topic: str) -> None:
        """Raise `ProxyError` if the controller leader knows more partitions, because keys would be misplaced."""
        controller = self._services.controller
        leader = controller.freshness.leader_report()
        if leader is None or leader.offset <= controller.replayed:
            return
        body = {"topics": [{"name": topic}], "allow_auto_topic_creation": False}
        try:
            response = await self._send_to(leader.node_id, client, KafkaRequest(ApiKey.METADATA, 4, body), 0)
        except ProxyError:
            return  # losing the controller must not stop writes
        if (count := len(response.topics[0].partitions)) > self.partition_count(topic):
            async with controller.freshness.authorizing():  # waits until caught up or fenced
                if count > self.partition_count(topic):
                    raise ProxyError(
                        UNAVAILABLE, f"this broker lacks the new partitions of {topic}: use another broker"
                    )

    def batch_bytes_max(self, topic: str) -> int:
        """Return the topic's `max.message.bytes`."""
        metadata = self._services.controller.topics.get(topic)
        return (
            TopicConfig() if metadata is None else self._services.controller.topic_config(metadata)
        ).max_message_bytes

    def write_rejection(self, topic: str) -> str | None:
        """Return why clients cannot produce to the topic, or None if they can."""
        if topic in OWN_TOPICS or topic in self._services.limits.noproduce_topics:
            return "it is reserved for the brokers"
        return None

    async def append(
        self, topic: str, partition: int, records: Sequence[NewRecord], *, timeout_ms: int
    ) -> int:
        """Validate schema ids, append the records and return the first offset."""
        services = self._services
        metadata = services.controller.topics.get(topic)
        if metadata is not None and services.produce_hook is not None:
            refusal = await services.produce_hook.refusal(
                topic, services.controller.topic_config(metadata), records, services.partitions.worker
            )
            if refusal is not None:
                raise AppendRefused(refusal.code, refusal.message)
        return await self._append(topic, partition, records, timeout_ms=timeout_ms)

    def require_current_access(self) -> None:
        """Raise `ProxyError` if this broker is fenced with outdated permissions."""
        freshness = self._services.controller.freshness
        if freshness.is_fenced and freshness.has_outdated_access:
            raise ProxyError(
                UNAVAILABLE, "this broker is fenced, because its metadata is outdated: use another broker"
            )

    async def send_to_coordinator(
        self, client: ports.Client, group: str, request: KafkaRequest, *, timeout_ms: int
    ) -> Any:  # noqa: ANN401  # a decoded response
        """Send a request to the group's coordinator. Raises `ProxyError`."""
        services = self._services
        try:
            index = await services.coordinator.locate(group)
        except CoordinatorError as error:
            raise ProxyError(UNAVAILABLE, f"the group {group} has no coordinator yet: {error}") from error
        return await self._send(client, CONSUMER_OFFSETS, index, request, timeout_ms)

    async def send_to_leader(
        self, client: ports.Client, topic: str, partition: int, request: KafkaRequest, *, timeout_ms: int
    ) -> Any:  # noqa: ANN401  # a decoded response
        """Send a request to the partition's leader. Raises `ProxyError`."""
        return await self._send(client, topic, partition, request, timeout_ms)

    async def _send(
        self, client: ports.Client, topic: str, partition: int, request: KafkaRequest, timeout_ms: int
    ) -> Any:  # noqa: ANN401
        controller = self._services.controller
        metadata = controller.topics.get(topic)
        if metadata is None or not 0 <= partition < len(metadata.partitions):
            raise ProxyError(PARTITION_UNKNOWN, f"there is no partition {topic}-{partition}")
        leader = controller.leader_of(metadata.partitions[partition]).node_id
        if leader < 0:
            raise ProxyError(UNAVAILABLE, f"{topic}-{partition} has no leader now")
        return await self._send_to(leader, client, request, timeout_ms)

    async def _send_to(
        self, leader: int, client: ports.Client, request: KafkaRequest, timeout_ms: int
    ) -> Any:  # noqa: ANN401
        key, version, body = request
        encoded = cold.encode_request(key, version, body)
        sent = ClientRequest(client.user, client.host, self._client_id, key, version, encoded)
        if leader != self._services.node_id:
            timeout_ms += ROUND_TRIP_MS
        try:
            response = await self._forwarder.send(leader, sent, timeout_ms)
        except TimeoutError:
            raise ProxyError(UNAVAILABLE, f"the request to broker {leader} timed out") from None
        except RpcError as error:
            raise ProxyError(UNAVAILABLE, f"broker {leader} is unreachable: {error}") from error
        return cold.decode_response(key, version, response)
