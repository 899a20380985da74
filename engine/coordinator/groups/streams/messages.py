"""Requests and responses of streams groups (KIP-1071), independent of protocol versions."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass

from engine.coordinator.groups.modern.member import CurrentAssignment
from engine.coordinator.groups.streams.group import StreamsGroupState
from engine.coordinator.groups.streams.member import StreamsMember
from engine.coordinator.groups.streams.tasks import Task, Tasks
from engine.coordinator.groups.streams.topology import Status, Topology
from engine.model.ids import TopicPartition
from engine.wire.error_codes import ErrorCode

Endpoint = tuple[str, int]


@dataclass(frozen=True, slots=True, kw_only=True)
class StreamsHeartbeat:
    """A StreamsGroupHeartbeat request. A field that is None is unchanged since the last heartbeat."""

    group_id: str
    member_id: str
    member_epoch: int
    instance_id: str | None = None
    client_id: str = ""
    client_host: str = ""
    rack_id: str | None = None
    rebalance_timeout_ms: int = -1
    topology: Topology | None = None
    process_id: str | None = None
    endpoint: Endpoint | None = None
    tags: tuple[tuple[str, str], ...] | None = None
    owned: Tasks | None = None
    """All tasks that the member owns."""
    offsets: Mapping[Task, int] | None = None
    """The changelog offset of each task whose state the member has. The keys have the active role."""
    endpoints_epoch: int = -1
    """The epoch of the endpoint information that the member has."""
    wants_shutdown: bool = False
    """Whether the member requests a shutdown of the whole application."""
    may_create: Callable[[str], bool] = lambda _topic: True
    """Returns whether the member is authorized to create a topic."""


@dataclass(frozen=True, slots=True, kw_only=True)
class StreamsHeartbeatResponse:
    """A StreamsGroupHeartbeat response."""

    error: ErrorCode = ErrorCode.NONE
    message: str | None = None
    member_id: str = ""
    member_epoch: int = 0
    interval_ms: int = 0
    statuses: tuple[tuple[Status, str], ...] = ()
    assignment: Tasks | None = None
    """The member's new assignment, or None if it is unchanged."""
    endpoints_epoch: int = 0
    endpoints: Mapping[Endpoint, tuple[frozenset[TopicPartition], frozenset[TopicPartition]]] | None = None
    """The active and standby partitions of each endpoint, or None if the member's information is current."""


@dataclass(frozen=True, slots=True, kw_only=True)
class StreamsMemberDescription:
    """One member of a described group."""

    member_id: str
    member: StreamsMember
    current: CurrentAssignment[Task]
    target: Tasks


@dataclass(frozen=True, slots=True, kw_only=True)
class StreamsGroupDescription:
    """A group as StreamsGroupDescribe shows it."""

    group_id: str
    error: ErrorCode = ErrorCode.NONE
    message: str | None = None
    state: StreamsGroupState | None = None
    epoch: int = 0
    target_epoch: int = 0
    topology: Topology | None = None
    members: tuple[StreamsMemberDescription, ...] = ()
