"""The context of a request handler: the broker's components (`Services`) and the client (`RequestContext`).

`engine.node` creates one `Services` for each shard (broker process).
"""

from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, NamedTuple

import msgspec

from engine.base.tasks import TaskPool
from engine.kafka.hooks import ProduceHook, RemoteTopicsHook, chain_hooks
from engine.kafka.limits import KafkaLimits
from engine.kafka.permissions import UNRESTRICTED, Authorizer, Permissions
from engine.kafka.response_queue import LargeResponseQueue
from engine.model.ids import NodeId

if TYPE_CHECKING:
    import asyncio

    from engine.base.clock import Clock
    from engine.config.cluster_config import ClusterConfig
    from engine.config.node_config import NodeConfig
    from engine.controller.runtime import Controller
    from engine.coordinator.groups.coordinator import GroupCoordinator
    from engine.coordinator.markers import MarkerWriter
    from engine.coordinator.share.leader import ShareLeader
    from engine.coordinator.transaction_ports import TransactionVerifier
    from engine.coordinator.transactions.coordinator import TransactionCoordinator
    from engine.kafka.call import Call
    from engine.kafka.conditions.wrong_broker import Streak
    from engine.kafka.connection import KafkaConnection
    from engine.kafka.dispatch import ColdApi, DispatchTable
    from engine.kafka.fetch_session import FetchSessionCache
    from engine.kafka.login import Login, Logins
    from engine.kafka.throttle import Throttle
    from engine.metrics.kafka import KafkaMetrics
    from engine.partition.delayed_fetch import FetchPurgatory
    from engine.partition.manager import PartitionManager
    from engine.partition.timer_wheel import TimerWheel
    from engine.rpc.messages import Quorum
    from engine.security.session import Session


def _ignore_next(_api_key: int) -> None:
    """Default for requests without a connection."""


async def _never_forward(_call: Call) -> bool:
    return False


def _ignore_connection(_connection: KafkaConnection) -> None:
    """Default when no component tracks closed connections."""


class AdvertisedAddress(NamedTuple):
    """The advertised address of one listener."""

    host: str
    port: int


@dataclass(slots=True, kw_only=True)
class Services:
    """The broker's components and identity, for handlers. Loop thread only."""

    loop: asyncio.AbstractEventLoop
    clock: Clock
    node_id: NodeId
    rack: str | None = None
    advertised: Mapping[str, AdvertisedAddress] = field(default_factory=dict)
    """Listener name → this broker's address for clients of that listener."""
    dispatch: DispatchTable
    partitions: PartitionManager
    timers: TimerWheel
    purgatory: FetchPurgatory
    fetch_sessions: FetchSessionCache
    controller: Controller
    coordinator: GroupCoordinator
    transactions: TransactionVerifier | None = None
    """Verifies that a partition belongs to a transaction. None if transactions are disabled."""
    transaction_coordinator: TransactionCoordinator
    markers: MarkerWriter
    share_groups: ShareLeader | None = None
    """Delivers records of the partitions led by this broker to share group members."""
    cluster_config: ClusterConfig
    node_config: NodeConfig
    metrics: KafkaMetrics
    transfer_leadership: Callable[[int, int, int | None], Awaitable[str | None]] | None = None
    """Transfers leadership, given (log id, leader, target). Returns the reason for a failure, or None."""
    quorum: Callable[[], Awaitable[Quorum | None]] | None = None
    """The state of the controller's Raft group, from its leader."""
    fetch_log_ranges: Callable[[int, Sequence[int]], Awaitable[Mapping[int, tuple[int, int]]]] | None = None
    """Given (broker, log ids), returns the log start offset and high watermark of each partition that the
    broker leads.
    """
    forward_to_leader: Callable[[Call], Awaitable[bool]] = _never_forward
    """Has the controller leader respond to a request, and returns whether it did."""
    limits: KafkaLimits = field(default_factory=KafkaLimits)
    """Limits from the cluster properties; replaced as a whole."""
    throttle: Throttle | None = None
    """Set while there is a throughput limit or a client quota."""
    produce_hook: ProduceHook | None = None
    """The chain of `record_checks` and then `cloud_upload`, which their setters maintain. None if neither is active."""
    record_checks: ProduceHook | None = None
    """Admission and then schema id validation, while either is enabled."""
    cloud_upload: ProduceHook | None = None
    """Uploads the batches of cloud topics, once one exists."""
    remote_topics: RemoteTopicsHook | None = None
    """Set once tiered storage is enabled."""
    logins: Logins | None = None
    """The SASL state of the shard, or None if no listener requires authentication."""
    authorizer: Authorizer = field(default_factory=Authorizer)
    """The authorizer used by the `Permissions` of every connection."""
    audit_auto_creation: Callable[[Session], AbstractContextManager[object]] = nullcontext
    serve_cold: Callable[[ColdApi, Any, RequestContext], Awaitable[Mapping[str, Any]]] | None = None
    """Replaces `authorization.serve` while the audit log records requests."""
    connection_lost: Callable[[KafkaConnection], None] = _ignore_connection
    """Called when a client connection has closed."""
    tasks: set[asyncio.Task[None]] = field(default_factory=set)
    """The tasks of request handlers, which are cancelled at the end of a graceful shutdown."""
    misdirected: dict[tuple[str, int], Streak] = field(default_factory=dict)
    """The recent connections that were meant for another broker, by the client's host and that broker."""
    large_responses: LargeResponseQueue = field(default_factory=LargeResponseQueue)
    task_pool: TaskPool = field(init=False)
    """Runs the coroutine handlers, in tasks that belong to `tasks`."""

    def __post_init__(self) -> None:
        self.task_pool = TaskPool(self.loop, self.tasks)

    def set_record_checks(self, hook: ProduceHook | None) -> None:
        """Replace the first stage of `produce_hook`."""
        self.record_checks = hook
        self.produce_hook = chain_hooks(self.record_checks, self.cloud_upload)

    def set_cloud_upload(self, hook: ProduceHook | None) -> None:
        """Replace the last stage of `produce_hook`."""
        self.cloud_upload = hook
        self.produce_hook = chain_hooks(self.record_checks, self.cloud_upload)


class RequestContext(msgspec.Struct, frozen=True, kw_only=True):
    """The context of one request that is served by a coroutine handler (`ColdApi`)."""

    services: Services
    api_key: int
    api_version: int
    client_id: str | None
    session: Session
    """The client's principal, address and listener when the request started."""
    permissions: Permissions = UNRESTRICTED
    allow_next: Callable[[int], None] = _ignore_next
    """Let the connection's next request start early if it has the given API key (see `Exchange.allow_next`)."""
    connection: KafkaConnection | None = None
    """The client's connection, for handlers that keep per-connection state."""
    login: Login | None = None
    """The connection's SASL login, if its listener requires or accepts one."""

    @property
    def advertised(self) -> AdvertisedAddress:
        """The broker's advertised address on the client's listener."""
        return self.services.advertised[self.session.listener]

    def replace_session(self, session: Session) -> None:
        """Set the session for later requests of the connection, for example after a login."""
        if self.connection is not None:
            self.connection.replace_session(session)
