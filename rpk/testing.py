"""A real broker for tests in any framework: `with KafkaBroker(topics=["orders:12"]) as broker: …`.

With pytest, use the `kafka_broker` fixture (`rpk.pytest_plugin`). The broker is a process on free loopback
ports with a temporary data directory. Both are removed when the program exits, even if it is killed.
"""

import os
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from types import TracebackType

from rpk.client.deadline import Deadline
from rpk.client.kafka.client import KafkaClient
from rpk.config.settings import Settings, Value
from rpk.container import seeds, starter
from rpk.container.addresses import HOST
from rpk.container.brokers import brokers
from rpk.container.cluster import Cluster
from rpk.out.errors import OperationFailed

__all__ = ["KafkaBroker"]

REQUEST_S = 30.0
"""How long the broker may take to create or delete topics; tests run on busy machines."""


class KafkaBroker:
    """A broker, or a small cluster, that lives from `start` to `stop`.

    topics: texts such as `orders` and `orders:12` (12 partitions). nodes: how many brokers. settings: texts such as
    `auto_create_topics_enabled=false`, as `rpk container start --set` takes them.
    """

    def __init__(self, topics: Sequence[str] = (), *, nodes: int = 1, settings: Sequence[str] = ()) -> None:
        self._topics = topics
        self._nodes = nodes
        self._settings = tuple(settings)
        self._cluster: Cluster | None = None
        self._lifeline = -1

    def start(self) -> KafkaBroker:
        """Start the broker, unless it is running, and create the topics.

        Raises `rpk.out.errors.RpkError` with the end of the broker's log.
        """
        if self._cluster is not None:
            return self
        for text in self._topics:
            seeds.topic(text)
        self._cluster, self._lifeline = starter.start(self._nodes, self._settings, os.environ)
        try:
            self.create_topics(*self._topics)
        except BaseException:
            self.stop()
            raise
        return self

    def stop(self) -> None:
        """Stop the broker and delete its data in the background. Does nothing if it is not running."""
        if self._cluster is not None:
            self._cluster = None
            os.close(self._lifeline)

    def __enter__(self) -> KafkaBroker:
        return self.start()

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self.stop()

    @property
    def bootstrap_servers(self) -> str:
        """The comma-separated `127.0.0.1:PORT` addresses of the brokers."""
        return brokers(self._running())

    @property
    def admin_url(self) -> str:
        """Base URL of the first broker's Admin API, which has /public_metrics too."""
        return f"http://{HOST}:{self._running().nodes[0].ports.admin}"

    def create_topics(self, *topics: str) -> None:
        """Create topics given as for the constructor; raises the error of the first that cannot be created."""
        specs = [seeds.topic(text) for text in topics]
        if specs:
            with self._client() as client:
                for created in client.topics.create(specs):
                    if created.error is not None:
                        raise created.error

    @contextmanager
    def cleaned(self) -> Iterator[None]:
        """On exit, delete the topics and groups created inside the block. Groups that still have members are kept."""
        topics, groups = self._contents()
        try:
            yield
        finally:
            topics_after, groups_after = self._contents()
            with self._client() as client:
                client.groups.delete(sorted(groups_after - groups))
                client.topics.delete(sorted(topics_after - topics))

    def _contents(self) -> tuple[set[str], set[str]]:
        """Names of the topics that are not internal, and of the groups."""
        with self._client() as client:
            topics = {topic.name for topic in client.metadata().topics if not topic.internal}
            listings, _ = client.groups.list()
            return topics, {listing.name for listing in listings}

    def _client(self) -> KafkaClient:
        address = Value(text=self.bootstrap_servers, source="rpk.testing")
        return KafkaClient(Settings({"brokers": address}), Deadline(REQUEST_S))

    def _running(self) -> Cluster:
        if self._cluster is None:
            raise OperationFailed(
                "the broker is not running", hint="use it in a with statement, or call start()"
            )
        return self._cluster
