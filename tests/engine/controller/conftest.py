"""Shared fakes of the controller tests: an in-memory log and partition backend."""

from collections.abc import Iterator, Sequence
from uuid import UUID

import pytest

from engine.controller.backend import LocalReplica
from engine.controller.tables.brokers import Broker, BrokerRegistered, Endpoint
from engine.controller.tables.state import ClusterState
from engine.controller.tables.versions import SUPPORTED
from engine.model.ids import NodeId, TopicPartition
from tests.engine.controller.helpers import single_broker_cluster


class MemoryLog:
    """A RecordLog in a list; `faults` are raised by the next appends, in order."""

    leading = True
    leader = 0

    def __init__(self) -> None:
        self.on_change = None
        self.start = 0
        self.records: list[tuple[bytes | None, bytes | None]] = []
        self.faults: list[Exception | None] = []
        self.appends = 0

    async def append(self, records: Sequence[tuple[bytes | None, bytes | None]]) -> int:
        self.appends += 1
        fault = self.faults.pop(0) if self.faults else None
        if fault is not None:
            raise fault
        self.records.extend(records)
        if self.on_change is not None:
            self.on_change()
        return self.start + len(self.records) - 1

    @property
    def committed(self) -> int:
        return self.start + len(self.records)

    @property
    def end(self) -> int:
        return self.committed

    async def read_index(self) -> int | None:
        return self.committed if self.leading else None

    def read(self, offset: int) -> Iterator[tuple[int, bytes | None, bytes | None, int]]:
        for index, (key, value) in enumerate(self.records[offset - self.start :], offset):
            yield index, key, value, 0

    async def trim_prefix(self, offset: int) -> None:
        del self.records[: offset - self.start]
        self.start = offset


class MemoryBackend:
    """A PartitionBackend that records its calls. Topics in `broken` cannot be opened."""

    def __init__(self) -> None:
        self.open: dict[int, LocalReplica] = {}
        self.kept: dict[int, TopicPartition] = {}
        self.set_aside_logs: dict[int, str] = {}
        self.configs: dict[str, object] = {}
        self.broken: set[str] = set()
        self.announce = lambda _replica: None

    async def open_partition(self, replica, config) -> None:
        if replica.topic in self.broken:
            raise OSError(5, "no such luck")
        self.open[replica.log_id] = replica
        self.kept[replica.log_id] = TopicPartition(replica.topic, replica.index)
        self.configs[replica.topic] = config
        self.announce(replica)

    async def delete_partitions(self, replicas) -> None:
        for replica in replicas:
            self.open.pop(replica.log_id, None)
            self.kept.pop(replica.log_id, None)

    def configure_topic(self, topic, config) -> None:
        self.configs[topic] = config

    def logs(self):
        return dict(self.kept)

    async def delete_log(self, log_id) -> None:
        self.kept.pop(log_id, None)

    async def set_aside(self, log_id, why) -> None:
        if self.kept.pop(log_id, None) is not None:
            self.set_aside_logs[log_id] = why


def with_brokers(count: int = 1) -> ClusterState:
    """Return a state with `count` brokers and nothing else."""
    state = ClusterState()
    for node in range(count):
        state.replay(
            BrokerRegistered(
                broker=Broker(
                    node_id=NodeId(node),
                    host_uuid=UUID(int=node + 1),
                    host=f"host-{node}",
                    rack=None,
                    endpoints=(Endpoint(name="kafka", host="localhost", port=9092 + node),),
                )
            )
        )
    return state


@pytest.fixture
def memory_log() -> MemoryLog:
    return MemoryLog()


@pytest.fixture
def backend() -> MemoryBackend:
    return MemoryBackend()


@pytest.fixture
def brokers():
    return with_brokers


@pytest.fixture
def state():
    return single_broker_cluster(SUPPORTED.latest)
