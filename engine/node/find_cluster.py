"""Cluster discovery at startup: opens the RPC listener and determines which cluster this broker belongs to."""

import asyncio
import logging
from collections.abc import Callable, Collection
from dataclasses import dataclass

from engine.base.errors import OperatingError
from engine.config.open_start import is_open_start
from engine.controller.decisions.membership import decommissioned
from engine.controller.errors import RegistrationRefused
from engine.controller.members.formation import Formation, MetadataStatus
from engine.controller.members.membership import Membership
from engine.node.join_policy import JoinPolicy
from engine.node.join_secret import read_join_secret
from engine.node.local_parts import LocalParts
from engine.node.lost_metadata import (
    UNREPLICATED,
    check_lost_metadata,
    check_single_recovery,
    local_metadata_state,
    prepare_metadata_refill,
)
from engine.node.registration import BrokerIdentity, registration, rpc_address
from engine.node.stop_stack import StopStack
from engine.node.validation import needs_rpc_listener
from engine.rpc.errors import HelloRefused, Refusal
from engine.rpc.hello import NO_UUID, Hello, Identity
from engine.rpc.network import RpcNetwork
from engine.security.login_policy import LoginPolicy
from engine.tls.enrollment import forget_joining, read_joining

logger = logging.getLogger(__name__)


class RemovedBrokers:
    """Rejects connections from decommissioned brokers, and detects that this broker was decommissioned."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self.expelled: asyncio.Future[OperatingError] = loop.create_future()
        """Resolved with the reason when the cluster no longer accepts this broker."""
        self.node_ids: Callable[[], Collection[int]] = tuple
        """Returns the removed brokers in the controller's tables; set once the controller exists."""
        self.has_started: Callable[[], bool] = lambda: False
        """Returns whether this broker's controller has started; set once the controller exists."""

    def admit(self, hello: Hello) -> HelloRefused | None:
        """Return a rejection if the connecting broker was decommissioned."""
        if hello.identity.node_id not in self.node_ids():
            return None
        return HelloRefused(
            Refusal.DECOMMISSIONED,
            f"broker {hello.identity.node_id} was decommissioned and left this cluster",
        )

    def refused(self, own_id: int, refused: HelloRefused) -> None:
        """Handle another broker's rejection of this one."""
        if refused.code != Refusal.DECOMMISSIONED or self.expelled.done():
            return
        if own_id in self.node_ids() and self.has_started():
            return  # it was running when it was decommissioned, and has logged that
        self.expelled.set_result(RegistrationRefused(decommissioned(own_id)))


@dataclass(frozen=True, slots=True, kw_only=True)
class DiscoveredCluster:
    """The result of cluster discovery: this broker's membership and the RPC network."""

    network: RpcNetwork
    formation: Formation
    membership: Membership
    removed: RemovedBrokers
    metadata_lost: bool
    """Whether the local controller log is lost and must be replicated from other brokers."""


async def find_cluster(local: LocalParts, identity: BrokerIdentity, stops: StopStack) -> DiscoveredCluster:
    """Create a cluster, join one, or resume the stored membership. Raises `OperatingError`, OSError."""
    loop = asyncio.get_running_loop()
    config, directory, own_address = local.config, local.config.data_directory, rpc_address(local)
    removed = RemovedBrokers(loop)
    network = RpcNetwork(
        loop,
        identity=Identity(host_uuid=identity.host_uuid),
        admit=removed.admit,
        version_max=identity.protocol_version,
    )
    network.tls = local.tls.rpc
    local.tls.reconnect_rpc = network.renew
    local.tls.end_plain["rpc"] = network.end_plain
    network.secrets.join = read_join_secret(config)
    network.on_refused.append(lambda _node_id, refused: removed.refused(network.identity.node_id, refused))
    joining = read_joining(local.disk, directory)
    seeds = [(seed.host, seed.port) for seed in config.seed_servers]
    shard = identity.place
    formation = Formation(
        network,
        local.disk,
        directory,
        host_uuid=identity.host_uuid,
        node_id=config.node_id,
        own=own_address,
        seeds=seeds if joining is None else joining.seeds,
        versions=identity.versions,
        # `shards/plan.py` puts the first shard before all other seeds.
        first_shard=(seeds[0], shard.host_id) if shard is not None and shard.index else None,
    )
    policy = LoginPolicy(local.cluster_config, config.kafka_methods)
    network.handlers.check_guest = JoinPolicy(
        lambda: (policy.kafka or policy.admin) and not is_open_start(),
        lambda: [
            own_address[0],
            config.rpc_server.host,
            *(host for host, _ in seeds),
            *(peer.host for peer in network.peers().values()),
        ],
    ).check
    formation.metadata = lambda: MetadataStatus(local_metadata_state(local.storage))
    formation.serve()
    stops.push("network", network.close)
    try:
        await network.start(config.rpc_server.host, config.rpc_server.port)
    except OSError as error:
        if needs_rpc_listener(config, is_sharded=shard is not None):
            raise
        logger.warning("%s; other brokers cannot join this one", error.strerror)
    known = await formation.find(registration(local, identity, None))
    if joining is not None:
        forget_joining(local.disk, directory)
    if known.peers and local_metadata_state(local.storage) == UNREPLICATED:
        check_single_recovery(known.node_id, await formation.metadata_of_others(), directory)
    metadata_lost = check_lost_metadata(local.storage, directory, known, config.file)
    if metadata_lost:
        known = formation.known = prepare_metadata_refill(local.storage, known)
    network.identity = Identity(
        node_id=known.node_id, cluster_uuid=known.cluster_uuid or NO_UUID, host_uuid=identity.host_uuid
    )
    return DiscoveredCluster(
        network=network,
        formation=formation,
        membership=known,
        removed=removed,
        metadata_lost=metadata_lost,
    )
