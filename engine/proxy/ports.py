"""The interfaces through which the proxy accesses the broker and the cluster."""

from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import Any, NamedTuple, Protocol
from uuid import UUID

from engine.client.reader import Records
from engine.proxy.errors import NOT_ALLOWED, ProxyError
from engine.proxy.sessions import Login
from engine.security.acls import Operation, Resource
from engine.wire.api_keys import ApiKey
from engine.wire.records import NewRecord


class Client(NamedTuple):
    """The identity of a request's sender."""

    user: str | None
    """None if unauthenticated."""
    host: str
    login: Login = Login()
    """The authentication's validity, which long-running operations must check again."""

    @property
    def name(self) -> str:
        """The client's name in error messages."""
        return "an unauthenticated client" if self.user is None else f"User:{self.user}"

    @property
    def fairness_key(self) -> str:
        """The key for fair sharing of memory, streams and consumers: the user, or else the client address."""
        return self.host if self.user is None else f"User:{self.user}"


class PartitionView(NamedTuple):
    """The leader and replicas of a partition."""

    leader: int
    replicas: Sequence[int]
    in_sync: Sequence[int]


class TopicView(NamedTuple):
    """The configs and partitions of a topic."""

    configs: Mapping[str, str]
    partitions: Sequence[PartitionView]


class KafkaRequest(NamedTuple):
    """A Kafka request before encoding."""

    api_key: ApiKey
    version: int
    body: Mapping[str, object]


class Quotas(Protocol):
    """Client quotas. Exceeding one delays responses instead of causing an error. Delays are in seconds."""

    def charge_write(self, client: Client, size: int) -> float:
        """Charge produced bytes and return the throttle time."""
        ...

    def read_allowance(self, client: Client) -> tuple[float, int]:
        """Return the fetch throttle time and, if that is 0, the bytes that the client may fetch."""
        ...

    def charge_read(self, client: Client, size: int) -> None:
        """Charge fetched bytes."""
        ...

    async def timed[T](self, client: Client, work: Callable[[], Awaitable[T]]) -> T:
        """Run `work` after any delay imposed by the request quota, and return its result."""
        ...


class Cluster(Protocol):
    """Access to topics and records, and Kafka requests sent under a client's principal."""

    @property
    def quotas(self) -> Quotas:
        """The quotas of the proxy's clients."""
        ...

    def brokers(self) -> Sequence[int]:
        """Return the ids of the live brokers."""
        ...

    async def topics(self, client: Client) -> Sequence[str]:
        """Return the non-internal topics that the client may describe, and audit the listing. Raises `ProxyError`."""
        ...

    def topic_names(self) -> frozenset[str]:
        """Return all non-internal topics, without authorization."""
        ...

    def topic_id(self, topic: str) -> UUID | None:
        """Return the ID of the topic that has this name now; None if there is none."""
        ...

    def partition_count(self, topic: str) -> int:
        """Return the topic's partition count; 0 if it does not exist."""
        ...

    def topic(self, name: str) -> TopicView | None:
        """Return the topic's configs and partitions; None if it does not exist."""
        ...

    def may(self, client: Client, operation: Operation, resource: Resource, name: str) -> bool:
        """Return whether the ACLs allow the operation."""
        ...

    async def open_topic(self, client: Client, operation: Operation, topic: str) -> None:
        """Authorize and audit access to a topic. Raises `ProxyError` if it is denied.

        A write creates a missing topic if auto-creation is enabled.
        """
        ...

    def require_current_access(self) -> None:
        """Raise `ProxyError` if this broker is fenced with outdated permissions, to end streams and polls."""
        ...

    def batch_bytes_max(self, topic: str) -> int:
        """Return the topic's maximum batch size."""
        ...

    def write_rejection(self, topic: str) -> str | None:
        """Return why the proxy rejects all writes to this topic, or None if only ACLs apply."""
        ...

    async def append(
        self, topic: str, partition: int, records: Sequence[NewRecord], *, timeout_ms: int
    ) -> int:
        """Validate schema ids, append the records as `Producer.append` does, and return the first offset."""
        ...

    async def read(
        self, topic: str, partition: int, offset: int, *, max_bytes: int, wait_ms: int, timeout_ms: int
    ) -> Records:
        """Read records from `offset`, waiting up to `wait_ms` for new ones."""
        ...

    async def send_to_coordinator(
        self, client: Client, group: str, request: KafkaRequest, *, timeout_ms: int
    ) -> Any:  # noqa: ANN401  # a decoded response
        """Send a request to the group's coordinator and return the response. Raises `ProxyError`."""
        ...

    async def send_to_leader(
        self, client: Client, topic: str, partition: int, request: KafkaRequest, *, timeout_ms: int
    ) -> Any:  # noqa: ANN401  # a decoded response
        """Send a request to the partition's leader and return the response. Raises `ProxyError`."""
        ...


def not_allowed(client: Client, operation: Operation, topic: str) -> ProxyError:
    """Return the error for a denied topic operation."""
    return ProxyError(
        NOT_ALLOWED, f"{client.name} may not {operation.name.lower()} the topic {topic} (from {client.host})"
    )
