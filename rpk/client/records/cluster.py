"""The requests of a read other than fetches and commits, over one client at a time.

A short read of a healthy cluster needs only the librdkafka client of `TopicLookup`, which saves loading kafka-python.
At the first failure or other request, a `KafkaClient` replaces it: that one names causes, and tolerates lost brokers.
"""

import threading
from contextlib import contextmanager
from typing import TYPE_CHECKING

from rpk.client.deadline import Deadline
from rpk.client.kafka.errors import UNKNOWN_TOPIC_OR_PARTITION
from rpk.client.kafka.model import LATEST, READ_REPLICA_EPOCH
from rpk.client.records.leader_epochs import Position
from rpk.client.records.topic_lookup import TopicLookup
from rpk.out.errors import RpkError, result_or_raise

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Iterator, Sequence

    from rpk.client.kafka.client import KafkaClient
    from rpk.client.kafka.model import Topic, TopicPartition
    from rpk.config.run import Run

REQUEST_S = 5.0
MISSING = "missing"
"""The placeholder ID of a topic that the broker reports as unknown."""


class Cluster:
    """Threads may share it. Close it afterwards."""

    def __init__(self, run: Run, client: KafkaClient | None = None) -> None:
        """client: the one to use from the start."""
        self.topic_ids: dict[str, str] = {}
        """The ID that each topic had when the read began to cover it; empty if the brokers have no IDs."""
        self.read_replicas: set[str] = set()
        """The topics whose listed end offsets showed them to be read replicas."""
        self.round_trip_s = float("inf")
        """An upper bound for the round-trip time to the brokers."""
        self._run = run
        self._lookup: TopicLookup | None = None
        self._client = client
        self._lock = threading.RLock()
        self._is_closed = False

    def named_topics(self, names: Sequence[str]) -> list[Topic]:
        """Return the topics to read, and note their IDs. Raises RpkError."""
        lookup, names = TopicLookup(self._run), list(dict.fromkeys(names))
        usable = lookup.usable(names)
        self.round_trip_s = lookup.round_trip_s
        if usable.keys() >= set(names) and (ids := lookup.topic_ids(names)) is not None:
            self._lookup = lookup
            return self.covering([usable[name]._replace(topic_id=ids[name]) for name in names])
        self._client = lookup.admin_client()
        return self.covering(self._client.named_topics(names))

    def covering(self, topics: Iterable[Topic]) -> list[Topic]:
        """Note the IDs of topics that the read covers from now on, and return the topics."""
        topics = list(topics)
        self.topic_ids = {topic.name: topic.topic_id for topic in topics} | self.topic_ids
        return topics

    def current_ids(self) -> dict[str, str]:
        """Return the IDs that the covered topics have now, or MISSING. Topics that one attempt leaves open are omitted."""
        names, lookup = sorted(self.topic_ids), self._lookup
        if lookup is not None and (ids := lookup.topic_ids(names)) is not None:
            return ids
        try:
            with self.client() as client:
                return ids_of(client.metadata(names).topics) if names else {}
        except RpkError as error:
            self._run.debug(f"the topics cannot be identified: {error}")
            return {}

    def offsets(
        self,
        keys: Collection[TopicPartition],
        timestamp_ms: int,
        *,
        read_committed: bool = False,
        retries: bool = False,
    ) -> dict[TopicPartition, Position | RpkError]:
        """Return each partition's first offset at or after a timestamp (-1 if there is none), EARLIEST or LATEST.

        An end offset has the current leader epoch, unless its topic is a read replica, whose records have other epochs.
        """
        if not keys:
            return {}
        lookup = self._lookup
        listed: dict[TopicPartition, Position | RpkError] = {}
        if lookup is not None:
            listed |= lookup.offsets(keys, timestamp_ms, read_committed=read_committed) or {}
        if not listed:
            try:
                with self.client(retries=retries) as client:
                    found = client.offsets.list(
                        dict.fromkeys(keys, timestamp_ms), read_committed=read_committed
                    )
            except RpkError as error:
                return dict.fromkeys(keys, error)
            for key, each in found.items():
                listed[key] = each if isinstance(each, RpkError) else Position(each.offset, each.leader_epoch)
        for key, end in listed.items():
            if timestamp_ms == LATEST and isinstance(end, Position) and end.epoch >= READ_REPLICA_EPOCH:
                self.read_replicas = self.read_replicas | {key[0]}
                listed[key] = Position(end.offset)
        return listed

    def all_offsets(
        self, keys: Collection[TopicPartition], timestamp_ms: int, *, read_committed: bool = False
    ) -> dict[TopicPartition, Position]:
        """Like `offsets`, but wait for missing leaders. Raises RpkError."""
        listed = self.offsets(keys, timestamp_ms, read_committed=read_committed, retries=True)
        return {key: result_or_raise(each) for key, each in listed.items()}

    @contextmanager
    def client(self, *, retries: bool = False) -> Iterator[KafkaClient]:
        """Lend the `KafkaClient` for one short attempt or, with `retries`, for the command's timeout."""
        from rpk.client.kafka.client import connect

        with self._lock:
            self._lookup = None
            client = self._client = self._client or connect(self._run)
            client.deadline = Deadline(0, self._run.settings.retry_timeout_s if retries else 0.0)
            client.renew(self._run.timeout_s() if retries else REQUEST_S)
            try:
                yield client
            finally:
                if self._is_closed:
                    client.close()

    def reconnect(self) -> None:
        """Use another broker for the next request, because an isolated one serves stale metadata."""
        with self.client() as client:
            client.close()
            client.rotate_bootstrap()

    def close(self) -> None:
        """Close the connections. Those of a request in flight close when it ends."""
        self._lookup, self._is_closed = None, True
        if self._client is not None and self._lock.acquire(blocking=False):
            self._client.close()
            self._lock.release()


def ids_of(topics: Iterable[Topic]) -> dict[str, str]:
    """Return the ID of each topic, or MISSING. A topic with another error is omitted."""
    return {
        topic.name: MISSING if topic.error else topic.topic_id
        for topic in topics
        if topic.error is None or topic.error.code == UNKNOWN_TOPIC_OR_PARTITION
    }
