"""The topics for one side of one cell, and the configs of the internal topics that the sides share."""

import os
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from confluent_kafka.admin import AdminClient, ClusterMetadata, NewTopic

from benchmarks.clients import fresh_topic
from benchmarks.comparison.clusters import Cluster
from engine.wire.api_keys import ApiKey
from tests.support.clients.raw_kafka import RawKafka
from tests.support.waiting import wait_until

TIMEOUT_SECONDS = 60
TOPIC_RESOURCE, TOPIC_SOURCE, SET, DELETE = 2, 1, 0, 1
"""Protocol constants of DescribeConfigs and IncrementalAlterConfigs."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Topic:
    """A topic whose leaders all serve requests."""

    name: str
    cluster: Cluster
    leader_ports: Sequence[int]
    """The leader's port, indexed by partition."""


@contextmanager
def temporary_topics(
    cluster: Cluster, count: int, partitions: int, replicas: int, config: Mapping[str, str]
) -> Iterator[list[Topic]]:
    """Create topics, and delete them afterwards."""
    topics = create_topics(cluster, count, partitions, replicas, config)
    try:
        yield topics
    finally:
        admin = AdminClient({"bootstrap.servers": cluster.bootstrap, "log_level": 0})
        for future in admin.delete_topics([topic.name for topic in topics]).values():
            future.result(TIMEOUT_SECONDS)


def create_topics(
    cluster: Cluster, count: int, partitions: int, replicas: int, config: Mapping[str, str]
) -> list[Topic]:
    """Create topics, and wait until their leaders serve requests."""
    names = [fresh_topic() for _ in range(count)]
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap, "log_level": 0})
    wait_until(lambda: len(admin.list_topics(timeout=TIMEOUT_SECONDS).brokers) >= replicas, "all brokers")
    new = [NewTopic(name, partitions, replicas, config=dict(config)) for name in names]
    for future in admin.create_topics(new).values():
        future.result(TIMEOUT_SECONDS)
    ports: dict[str, list[int]] = {}

    def is_served() -> bool:
        metadata = admin.list_topics(timeout=TIMEOUT_SECONDS)
        ports.update({name: _leader_ports(metadata, name) for name in names})
        return all(
            len(leaders) == partitions and all(_serves(port, name, leaders) for port in set(leaders))
            for name, leaders in ports.items()
        )

    wait_until(is_served, f"the leaders of {names[0]}")
    return [Topic(name=name, cluster=cluster, leader_ports=ports[name]) for name in names]


def evict(topic: Topic) -> None:
    """Drop a topic's synced segments from the page cache, so that a reader needs the disk."""
    segments = [
        f"{parent}/{name}"
        for directory in topic.cluster.directories
        for parent, _, names in os.walk(directory)
        for name in names
        if topic.name in parent and name.endswith(".log")
    ]
    if not segments:
        raise RuntimeError(f"found no segments of {topic.name} to evict")
    for path in segments:
        with Path(path).open("rb") as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def connect(port: int) -> RawKafka:
    """Return a connection to one of the benchmark's brokers."""
    return RawKafka(f"127.0.0.1:{port}", seconds=TIMEOUT_SECONDS)


def set_overrides(cluster: Cluster, topic: str, overrides: Mapping[str, str | None]) -> bool:
    """Set configs of an existing topic, or delete those that are None, and wait until every broker has them.
    Return whether any had to be changed.
    """
    addresses = cluster.bootstrap.split(",")

    def is_applied() -> bool:
        return all(_has_overrides(address, topic, overrides) for address in addresses)

    if is_applied():
        return False
    configs = [
        {"name": name, "config_operation": DELETE if value is None else SET, "value": value}
        for name, value in overrides.items()
    ]
    resource = {"resource_type": TOPIC_RESOURCE, "resource_name": topic, "configs": configs}
    with RawKafka(addresses[0]) as connection:
        (result,) = connection.ask(ApiKey.INCREMENTAL_ALTER_CONFIGS, 1, {"resources": [resource]}).responses
    if result.error_code:
        raise RuntimeError(f"cannot alter {topic}: error {result.error_code}, {result.error_message}")
    wait_until(is_applied, f"the configs of {topic} on every broker")
    return True


def _has_overrides(address: str, topic: str, overrides: Mapping[str, str | None]) -> bool:
    resource = {"resource_type": TOPIC_RESOURCE, "resource_name": topic, "configuration_keys": [*overrides]}
    with RawKafka(address) as connection:
        (result,) = connection.ask(ApiKey.DESCRIBE_CONFIGS, 4, {"resources": [resource]}).results
    actual = {each.name: each.value for each in result.configs if each.config_source == TOPIC_SOURCE}
    return not result.error_code and all(actual.get(name) == value for name, value in overrides.items())


def _leader_ports(metadata: ClusterMetadata, topic: str) -> list[int]:
    """Return the leader's port for each partition that has a leader."""
    partitions = metadata.topics[topic].partitions if topic in metadata.topics else {}
    leaders = [partitions[index].leader for index in sorted(partitions)]
    return [metadata.brokers[leader].port for leader in leaders if leader in metadata.brokers]


def _serves(port: int, topic: str, leader_ports: Sequence[int]) -> bool:
    """Return whether a broker serves the partitions it leads. Metadata can name a leader before it has opened
    the log.
    """
    led = [{"partition_index": at, "timestamp": -1} for at, each in enumerate(leader_ports) if each == port]
    request = {"replica_id": -1, "topics": [{"name": topic, "partitions": led}]}
    with connect(port) as connection:
        response = connection.ask(ApiKey.LIST_OFFSETS, 2, request)
    return not any(partition.error_code for partition in response.topics[0].partitions)
