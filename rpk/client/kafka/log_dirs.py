"""Sizes of partitions on the disks of brokers (KIP-113)."""

from typing import TYPE_CHECKING, NamedTuple

from rpk.client.kafka.errors import broker_error
from rpk.client.kafka.leaders import call_brokers
from rpk.out.errors import RpkError

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from rpk.client.kafka.client import KafkaClient
    from rpk.client.kafka.protocol import Message


class ReplicaSize(NamedTuple):
    """One replica in one directory; sizes in bytes."""

    topic: str
    partition: int
    size_bytes: int
    offset_lag: int


class LogDir(NamedTuple):
    """A broker's log directory. Total and usable bytes are -1 if the broker does not report them."""

    broker: int
    directory: str
    replicas: tuple[ReplicaSize, ...]
    total_bytes: int
    usable_bytes: int
    error: RpkError | None = None


class LogDirs:
    """The log directory requests of a `KafkaClient`."""

    def __init__(self, client: KafkaClient) -> None:
        self._client = client

    def describe(
        self, *, brokers: Sequence[int] | None = None, topics: Mapping[str, Sequence[int]] | None = None
    ) -> list[LogDir]:
        """Describe the log directories of `brokers`, with the replicas of `topics`. Both default to all.

        A broker that fails is returned as one LogDir with an error.
        """
        requested = None
        if topics is not None:
            requested = [
                {"topic": topic, "partitions": list(partitions)} for topic, partitions in topics.items()
            ]

        def describe_on(broker: int) -> list[LogDir]:
            response = self._client.node(broker).call("DescribeLogDirs", 4, topics=requested)
            if code := response.error_code:
                required_acls = self._client.required_acls(cluster=("describe", ""))
                raise broker_error(
                    code, f"cannot describe log dirs of broker {broker}", required_acls=required_acls
                )
            return [_directory(broker, item) for item in response.results]

        directories: list[LogDir] = []
        for broker, result in call_brokers(self._client, describe_on, "describing log dirs", brokers).items():
            directories += [_failed(broker, "", result)] if isinstance(result, RpkError) else result
        return directories


def _failed(broker: int, directory: str, error: RpkError) -> LogDir:
    return LogDir(
        broker=broker, directory=directory, replicas=(), total_bytes=-1, usable_bytes=-1, error=error
    )


def _directory(broker: int, item: Message) -> LogDir:
    directory = item.log_dir
    if code := item.error_code:
        return _failed(broker, directory, broker_error(code, f"log dir {directory} of broker {broker}"))
    replicas = tuple(
        ReplicaSize(
            topic=topic.name,
            partition=partition.partition_index,
            size_bytes=partition.partition_size,
            offset_lag=partition.offset_lag,
        )
        for topic in item.topics
        for partition in topic.partitions
    )
    return LogDir(
        broker=broker,
        directory=directory,
        replicas=replicas,
        total_bytes=item.total_bytes,
        usable_bytes=item.usable_bytes,
    )
