"""The brokers table: the cluster's brokers, their advertised addresses, hosts and racks.

A broker keeps its node id over restarts because its host uuid (a file in its data directory) identifies it. Node ids
are never reused, not even those of removed brokers.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import asdict, dataclass, field, replace
from uuid import UUID

from msgspec import Struct, convert

from engine.controller.tables.records import (
    Json,
    Record,
    RecordKind,
    integer,
    integers,
    items,
    string,
)
from engine.controller.tables.versions import BASELINE, BASELINE_ONLY, VersionRange
from engine.model.ids import NodeId

HostKey = UUID | NodeId


@dataclass(frozen=True, slots=True, kw_only=True)
class Endpoint:
    """An advertised address, for clients of the listener `name`."""

    name: str
    host: str
    port: int


@dataclass(frozen=True, slots=True, kw_only=True)
class ShardPlace:
    """The position of a broker among the shards of its host."""

    index: int
    """The zero-based shard number."""
    host_id: UUID
    """Identifies the host's data directory; the same for all its shards."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Broker:
    """One broker as it last registered."""

    node_id: NodeId
    host_uuid: UUID
    """Identifies the broker's data directory. It differs between the shards of a host."""
    host: str
    """The machine's name, which need not be unique. `host_key` identifies the host."""
    rack: str | None
    endpoints: tuple[Endpoint, ...]
    rpc: Endpoint | None = None
    """The advertised RPC address; None for a broker that has only ever run alone."""
    place: ShardPlace | None = None
    """The broker's position among the shards of its host; None for a host with a single shard."""
    versions: VersionRange = BASELINE_ONLY
    """Cluster versions that its release supports."""
    draining: bool = False
    """Being decommissioned: its replicas are moved away, then it is removed."""
    maintenance: bool = False
    """In maintenance mode: transfers its leaderships away and gets none."""
    age: int = 0
    """The age of the broker's data directory (`RegisterBroker.age`), used to detect a stale copy."""
    process: str = ""
    """The id of the broker process that registered, which is new at each start."""

    @property
    def host_key(self) -> HostKey:
        """Identifies the host, the unit of failure: the shards that were started together. Separately started brokers
        are different hosts, even on one machine.
        """
        return self.node_id if self.place is None else self.place.host_id

    def endpoint(self, listener: str) -> Endpoint | None:
        """Return the address advertised to clients of `listener`, or None."""
        return next((item for item in self.endpoints if item.name == listener), None)


def count_hosts(brokers: Iterable[Broker]) -> int:
    """Return the number of hosts that run these brokers."""
    return len({broker.host_key for broker in brokers})


@dataclass(frozen=True, slots=True, kw_only=True)
class BrokerRegistered:
    """A broker joined, or restarted with other addresses."""

    broker: Broker

    def to_json(self) -> dict[str, Json]:
        broker = self.broker
        place = broker.place
        more: dict[str, Json] = {} if place is None else {"shard": place.index, "host_id": place.host_id.hex}
        versions = broker.versions
        if versions != BASELINE_ONLY:
            # Releases without cluster versions ignore it and assume that all brokers are like them.
            more["versions"] = [versions.earliest, versions.latest]
        if broker.age:
            # Older releases drop this field; a stale copy then goes undetected until the broker registers again.
            more["age"] = [broker.age, broker.process]
        return {
            "node": broker.node_id,
            "uuid": broker.host_uuid.hex,
            "host": broker.host,
            "rack": broker.rack,
            "endpoints": [asdict(endpoint) for endpoint in broker.endpoints],
            "rpc": None if broker.rpc is None else asdict(broker.rpc),
            "draining": broker.draining,
            "maintenance": broker.maintenance,
            **more,
        }

    @classmethod
    def from_json(cls, body: dict[str, object]) -> BrokerRegistered:
        rack, rpc, shard = body["rack"], body.get("rpc"), body.get("shard")
        earliest, latest = integers(body.get("versions", [BASELINE, BASELINE]))
        age, process = items(body.get("age", [0, ""]))
        return cls(
            broker=Broker(
                node_id=NodeId(integer(body["node"])),
                host_uuid=UUID(hex=string(body["uuid"])),
                host=string(body["host"]),
                rack=None if rack is None else string(rack),
                endpoints=convert(body["endpoints"], tuple[Endpoint, ...]),
                rpc=None if rpc is None else convert(rpc, Endpoint),
                place=None
                if shard is None
                else ShardPlace(index=integer(shard), host_id=UUID(hex=string(body["host_id"]))),
                versions=VersionRange(earliest=earliest, latest=latest),
                draining=body.get("draining") is True,
                maintenance=body.get("maintenance") is True,
                age=integer(age),
                process=string(process),
            )
        )


class BrokerStateSet(Struct, frozen=True, kw_only=True, rename={"node_id": "node"}):
    """Maintenance mode or decommission began or ended."""

    node_id: int
    draining: bool
    maintenance: bool


class BrokerRemoved(Struct, frozen=True, kw_only=True, rename={"node_id": "node"}):
    """A decommissioned broker was removed; its id is not reused."""

    node_id: int


class NodeIdsUsed(Struct, frozen=True, kw_only=True, rename={"next_node_id": "next"}):
    """Node ids below `next_node_id` were assigned. Only snapshots need it."""

    next_node_id: int
    removed: tuple[int, ...] = ()
    """Ids of removed brokers."""


KINDS = (
    RecordKind(name="broker_registered", version=2, type=BrokerRegistered),
    RecordKind(name="broker_state", version=1, type=BrokerStateSet),
    RecordKind(name="broker_removed", version=1, type=BrokerRemoved),
    RecordKind(name="node_ids", version=2, type=NodeIdsUsed),
)


@dataclass(slots=True)
class Brokers:
    """The registered brokers. Modified only by `replay`."""

    by_id: dict[NodeId, Broker] = field(default_factory=dict)
    next_node_id: int = 0
    removed: set[int] = field(default_factory=set)
    """Ids of removed brokers."""

    def by_uuid(self, host_uuid: UUID) -> Broker | None:
        """Return the broker with this data directory uuid, or None."""
        return next((broker for broker in self.by_id.values() if broker.host_uuid == host_uuid), None)

    def of(self, nodes: Iterable[int]) -> list[Broker]:
        """Return the registered brokers among `nodes`, in their order."""
        return [broker for node in nodes if (broker := self.by_id.get(NodeId(node))) is not None]

    def colocated(self, replicas: Sequence[int]) -> list[int]:
        """Return the replicas that share a host with an earlier one in the list."""
        first: dict[HostKey, Broker] = {}
        return [
            each.node_id for each in self.of(replicas) if first.setdefault(each.host_key, each) is not each
        ]

    @property
    def sharded(self) -> bool:
        """Whether any host has several brokers."""
        return count_hosts(self.by_id.values()) < len(self.by_id)

    def replay(self, record: Record) -> bool:
        """Apply a record, or return False if it belongs to another table."""
        match record:
            case BrokerRegistered():
                self.by_id[record.broker.node_id] = record.broker
                self.next_node_id = max(self.next_node_id, record.broker.node_id + 1)
            case BrokerStateSet():
                node_id = NodeId(record.node_id)
                self.by_id[node_id] = replace(
                    self.by_id[node_id], draining=record.draining, maintenance=record.maintenance
                )
            case BrokerRemoved():
                del self.by_id[NodeId(record.node_id)]
                self.removed.add(record.node_id)
            case NodeIdsUsed():
                self.next_node_id = max(self.next_node_id, record.next_node_id)
                self.removed.update(record.removed)
            case _:
                return False
        return True

    def snapshot(self) -> Iterator[Record]:
        """Yield records that rebuild this table from scratch."""
        yield NodeIdsUsed(next_node_id=self.next_node_id, removed=tuple(sorted(self.removed)))
        for broker in self.by_id.values():
            yield BrokerRegistered(broker=broker)
