"""A Kafka client without retries, for diagnosing a cluster as it is."""

from typing import TYPE_CHECKING

from rpk.client.deadline import Deadline
from rpk.client.kafka.client import KafkaClient
from rpk.client.kafka.silent_brokers import BrokerSilent
from rpk.out.errors import RpkError

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

    from rpk.client.kafka.connection import Connection
    from rpk.client.kafka.model import Broker, Metadata


class SingleAttemptClient(KafkaClient):
    """Sends each request once, with its own timeout, and routes it by fixed metadata.

    A broker that times out is not contacted again, so it costs one timeout in total. Requests to it, and to a
    broker without a connection, fail with BrokerSilent.
    """

    def __init__(
        self, base: KafkaClient, metadata: Metadata, connections: Mapping[int, Connection], timeout_s: float
    ) -> None:
        """base: supplies the settings. metadata: of all topics. connections: by node id."""
        super().__init__(base.settings, Deadline(timeout_s), debug=base.debug, waiting=base.waiting)
        self._metadata = metadata
        self._nodes = dict(connections)

    @property
    def reachable(self) -> list[int]:
        """The brokers that are still contacted."""
        return [node for node, each in self._nodes.items() if not each.has_timed_out]

    def metadata(self, topics: Sequence[str] | None = None, *, allow_auto_create: bool = False) -> Metadata:
        """Return the fixed metadata, without the topics that it does not have."""
        if topics is None:
            return self._metadata
        names = set(topics)
        return self._metadata._replace(topics=tuple(t for t in self._metadata.topics if t.name in names))

    def brokers(self) -> dict[int, Broker]:
        return {each.node_id: each for each in self._metadata.brokers}

    def bootstrap(self) -> Connection:
        """Return a connection to a reachable broker, preferably the controller."""
        controller = self._metadata.controller_id
        return self.node(min(self.reachable, key=lambda node: node != controller, default=controller))

    def node(self, node_id: int, *, timeout_s: float | None = None) -> Connection:
        """Return a broker's connection with a new deadline."""
        connection = self._nodes.get(node_id)
        if connection is None or connection.has_timed_out:
            raise BrokerSilent(f"broker {node_id} does not respond", name="BROKER_NOT_AVAILABLE")
        connection.deadline = Deadline(self.deadline.seconds)
        try:
            return connection.open(give_up_after_s=self.deadline.seconds) if connection.closed else connection
        except RpkError:
            del self._nodes[node_id]
            raise

    def retry[T](self, attempt: Callable[[], T], action: str) -> T:
        """Call `attempt` once."""
        return attempt()
