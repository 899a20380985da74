"""Concurrent requests to the reachable brokers, shared by the client-side checks.

Nothing is retried, and a broker that times out is not contacted again, so it costs one timeout in total.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, TypeVar

from rpk.client.deadline import Deadline
from rpk.client.fan_out import fan_out
from rpk.client.kafka.configs import TOPIC
from rpk.client.kafka.errors import broker_error
from rpk.client.kafka.model import by_topic
from rpk.cluster.health.finding import NOT_CHECKED, Finding
from rpk.out.errors import RpkError

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence

    from rpk.client.kafka.connection import Connection
    from rpk.client.kafka.model import Metadata, Partition, TopicPartition

K = TypeVar("K")
V = TypeVar("V")
Configs = dict[str, str | None]

REQUEST_TIMEOUT_S = 3.0
PARTITIONS_MAX = 5000
"""The most partitions whose offsets one check requests."""
TOPICS_MAX = 1000
"""The most topics whose configs are requested."""
NAMED_MAX = 3
FINDINGS_MAX = 5
"""The most findings of one kind that are shown individually."""


class Survey:
    """The cluster's metadata, and a connection to each broker whose listener passed its check."""

    def __init__(
        self,
        metadata: Metadata,
        connections: Mapping[int, Connection],
        broker_configs: Mapping[int, Configs],
        timeout_s: float = REQUEST_TIMEOUT_S,
    ) -> None:
        """broker_configs: omits the brokers whose configs could not be read."""
        self.metadata = metadata
        self.connections = dict(connections)
        self.broker_configs = broker_configs
        self.partitions: dict[TopicPartition, Partition] = {
            (topic.name, each.index): each for topic in metadata.topics for each in topic.partitions
        }
        self.omissions: list[Finding] = []
        """A NOT_CHECKED entry for everything that the checks had to leave out."""
        self._timeout_s = timeout_s

    @property
    def is_apache_kafka(self) -> bool:
        """Whether the brokers' configs identify them as Apache Kafka."""
        return any(
            "process.roles" in each or "zookeeper.connect" in each for each in self.broker_configs.values()
        )

    def omit(self, area: str, subject: str, reason: str | RpkError) -> None:
        """Record that `subject` was not checked. Only the first reason is kept."""
        if not any(each.finding == subject for each in self.omissions):
            self.omissions.append(not_checked(area, subject, reason))

    def limit(self, area: str, noun: str, items: Sequence[K], count_max: int) -> Sequence[K]:
        """Return the first `count_max` items, and record the rest as not checked."""
        if len(items) > count_max:
            subject = f"{len(items) - count_max} of {len(items)} {noun}"
            self.omit(area, subject, f"doctor examines at most {count_max}")
        return items[:count_max]

    def call(
        self,
        area: str,
        subject: str,
        send: Callable[[int, Connection], V],
        nodes: Iterable[int] | None = None,
    ) -> dict[int, V]:
        """Call `send` for each of `nodes` (default: all) that is reachable; a failure omits `subject`."""

        def attempt(node: int) -> V:
            connection = self.connections[node]
            connection.deadline = Deadline(self._timeout_s)
            return send(node, connection.open() if connection.closed else connection)

        reachable = [
            node for node in (self.connections if nodes is None else nodes) if node in self.connections
        ]
        results = {}
        for node, result in fan_out(reachable, attempt).items():
            if not isinstance(result, RpkError):
                results[node] = result
                continue
            self.omit(area, subject, result)
            if result.name in ("TIMED_OUT", "DIAL_TIMED_OUT", "NO_ANSWER", "CONNECTION_REFUSED"):
                self.connections.pop(node).close()
        return results

    def call_any(self, area: str, subject: str, send: Callable[[int, Connection], V]) -> V | None:
        """Call `send` for one broker, preferably the controller; return None if it fails."""
        nodes = sorted(self.connections, key=lambda node: node != self.metadata.controller_id)[:1]
        if not nodes:
            self.omit(area, subject, "no broker responds")
        return next(iter(self.call(area, subject, send, nodes).values()), None)

    def by_leader(self, keys: Iterable[TopicPartition]) -> dict[int, list[TopicPartition]]:
        """Group partitions by leader, omitting unknown ones."""
        grouped: dict[int, list[TopicPartition]] = {}
        for key in keys:
            if key in self.partitions:
                grouped.setdefault(self.partitions[key].leader, []).append(key)
        return grouped

    def offsets(
        self, area: str, keys: Iterable[TopicPartition], timestamp: int, *, read_committed: bool = False
    ) -> dict[TopicPartition, int]:
        """List offsets as `Offsets.list` does, omitting partitions that fail or have no reachable leader."""
        grouped = self.by_leader(keys)

        def send(node: int, connection: Connection) -> dict[TopicPartition, int]:
            topics = [
                {
                    "name": name,
                    "partitions": [
                        {"partition_index": index, "current_leader_epoch": -1, "timestamp": timestamp}
                        for index in indexes
                    ],
                }
                for name, indexes in by_topic(grouped[node]).items()
            ]
            response = connection.call(
                "ListOffsets", 9, lowest=2, replica_id=-1, isolation_level=int(read_committed), topics=topics
            )
            return {
                (topic.name, each.partition_index): each.offset
                for topic in response.topics
                for each in topic.partitions
                if not each.error_code
            }

        return merged(self.call(area, f"partition offsets for {area}", send, grouped))

    def topic_configs(self, keys: Sequence[str]) -> dict[str, Configs]:
        """Return the values of `keys` for each topic that the user may describe."""
        names = self.limit(
            "topic", "topics' configs", [each.name for each in self.metadata.topics], TOPICS_MAX
        )

        def send(_: int, connection: Connection) -> dict[str, Configs | RpkError]:
            return describe_configs(connection, TOPIC, names, keys)

        results = (self.call_any("topic", "topic configs", send) if names else None) or {}
        if failed := {name: each for name, each in results.items() if isinstance(each, RpkError)}:
            self.omit("topic", f"the configs of {counted(len(failed), 'topic')}", next(iter(failed.values())))
        return {name: each for name, each in results.items() if not isinstance(each, RpkError)}


def describe_configs(
    connection: Connection, kind: int, names: Sequence[str], keys: Sequence[str]
) -> dict[str, Configs | RpkError]:
    """Request configs from this very broker, whichever broker `names` refer to."""
    resources = [
        {"resource_type": kind, "resource_name": name, "configuration_keys": list(keys)} for name in names
    ]
    return {
        each.resource_name: broker_error(each.error_code, "cannot describe configs", each.error_message)
        if each.error_code
        else {config.name: config.value for config in each.configs}
        for each in connection.call("DescribeConfigs", 4, resources=resources).results
    }


def integer(configs: Configs | None, name: str) -> int | None:
    """Return a config's value if it is a non-negative integer."""
    text = (configs or {}).get(name) or ""
    return int(text) if text.isdecimal() else None


def merged(by_broker: Mapping[int, Mapping[K, V]]) -> dict[K, V]:
    """Combine the brokers' results."""
    return {key: value for results in by_broker.values() for key, value in results.items()}


def not_checked(area: str, subject: str, reason: str | RpkError) -> Finding:
    """Return the entry for a check that could not run."""
    return Finding(area, NOT_CHECKED, subject, reason if isinstance(reason, str) else error_text(reason))


def error_text(error: RpkError) -> str:
    """Return an error's message with its cause."""
    return f"{error.message} ({error.cause})" if error.cause else error.message


def capped(findings: Sequence[Finding], noun: str) -> Iterator[Finding]:
    """Yield the first FINDINGS_MAX findings, and one that counts the rest."""
    yield from findings[:FINDINGS_MAX]
    if rest := findings[FINDINGS_MAX:]:
        summary = f"{len(rest)} more {noun}"
        yield Finding(
            rest[0].area, rest[0].severity, summary, f"the next one: {rest[0].finding}", rest[0].fix
        )


def counted(count: int, noun: str) -> str:
    """Format a count, as in `1 topic` and `2 topics`."""
    return f"{count} {noun}{'' if count == 1 else 's'}"


def named(names: Iterable[object]) -> str:
    """Join the first few names, and count the rest."""
    texts = list(map(str, names))
    rest = len(texts) - NAMED_MAX
    return ", ".join(texts[:NAMED_MAX]) + (f" and {rest} more" if rest > 0 else "")


def named_partitions(keys: Iterable[TopicPartition]) -> str:
    """Name the first few partitions as `topic/index`."""
    return named(f"{topic}/{index}" for topic, index in sorted(keys))


def named_brokers(nodes: Iterable[int]) -> str:
    """Format broker ids, as in `broker 1` and `brokers 1, 2`."""
    ids = sorted(nodes)
    return f"broker{'' if len(ids) == 1 else 's'} {', '.join(map(str, ids))}"
