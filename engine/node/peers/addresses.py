"""Keeps the other brokers' addresses up to date, and stores them for the next start."""

import asyncio
import logging
from contextlib import suppress
from functools import partial
from uuid import UUID

from engine.controller.errors import RegistrationRefused
from engine.controller.members.formation import Formation
from engine.controller.members.gossip import Gossip
from engine.controller.members.membership import Membership
from engine.controller.runtime import Controller
from engine.controller.tables.versions import SUPPORTED
from engine.node.find_cluster import DiscoveredCluster
from engine.raft.driver import GroupManager
from engine.rpc.errors import HelloRefused, Refusal, RpcError
from engine.rpc.hello import Identity
from engine.rpc.network import RpcNetwork
from engine.storage.storage import Storage

logger = logging.getLogger(__name__)

REMOVED_PEER_S = 3.0
"""How long the connection to a removed broker is kept, so that it learns of its removal."""
DISCOVERY_INTERVAL_S = 1.0
"""Interval between requests to the seeds for the addresses of unreachable brokers."""
DISCOVERY_INTERVAL_S_MAX = 10.0
"""The interval grows to this during an outage, because each request costs every seed a handshake."""
OTHER_CLUSTER_CHECK_S = 60.0
"""How often a single broker checks whether its seeds belong to another cluster."""


def set_peer(network: RpcNetwork, node_id: int, host: str, port: int) -> None:
    """Set a peer's address in `network`, unless `node_id` is this broker's."""
    if node_id != network.identity.node_id:
        network.set_peer(node_id, host, port)


class PeerAddresses:
    """Synchronizes the RPC network's peers with the controller's broker table. Loop thread only."""

    def __init__(
        self,
        discovered: DiscoveredCluster,
        controller: Controller,
        gossip: Gossip,
        groups: GroupManager,
        storage: Storage,
        host_uuid: UUID,
    ) -> None:
        self._discovered = discovered
        self._network = discovered.network
        self._formation: Formation = discovered.formation
        self._controller = controller
        self._gossip = gossip
        self._groups = groups
        self._storage = storage
        self._host_uuid = host_uuid

    async def discover_peers(self) -> None:
        """Periodically query the seeds for brokers whose addresses changed while this one was down.

        A single broker with seeds also checks whether they have created another cluster meanwhile.
        """
        network, formation = self._network, self._formation
        checked_at = queried_at = asyncio.get_running_loop().time()
        pause_s = 0.0
        while True:
            await asyncio.sleep(DISCOVERY_INTERVAL_S)
            await self._request_secret()
            now = asyncio.get_running_loop().time()
            if not network.peers() and now - checked_at >= OTHER_CLUSTER_CHECK_S:
                checked_at = now
                try:
                    await formation.reject_other_cluster()
                except RegistrationRefused as error:
                    logger.error("%s", error)
            removed = self._controller.state.brokers.removed
            unreachable = [
                node
                for node, peer in network.peers().items()
                if peer.refused is not None and node not in removed
            ]
            if not unreachable:
                pause_s = 0.0
            elif now - queried_at >= pause_s:
                queried_at, pause_s = now, min(pause_s + DISCOVERY_INTERVAL_S / 2, DISCOVERY_INTERVAL_S_MAX)
                for node_id, (host, port) in (await formation.addresses()).items():
                    if node_id in unreachable:
                        set_peer(network, node_id, host, port)

    async def _request_secret(self) -> None:
        """Request the cluster secret from a peer, if this broker lost it and is therefore rejected."""
        if self._network.secrets.cluster:
            return
        for peer in self._network.peers().values():
            if isinstance(peer.refused, HelloRefused) and peer.refused.code == Refusal.SECRET:
                with suppress(RpcError):
                    await self._formation.secret.fetch(peer.host, peer.port)
                    return

    async def brokers_changed(self) -> None:
        """Update the peers after a broker was registered or removed."""
        controller, network = self._controller, self._network
        brokers = dict(controller.brokers)
        for node_id, broker in brokers.items():
            if broker.rpc is not None:
                set_peer(network, node_id, broker.rpc.host, broker.rpc.port)
        removed = set(controller.state.brokers.removed)
        self.save()
        if controller.node_id in removed:
            logger.warning("this broker was decommissioned: it has no replicas left and can be stopped")
        if removed & set(network.peers()):
            await asyncio.sleep(REMOVED_PEER_S)
            for removed_id in removed:
                network.remove_peer(removed_id)

    def contact(self, known: Membership) -> None:
        """Exchange liveness and gossip with the peers of `known`."""
        sharded = {node for host in known.hosts for node in host}
        self._groups.set_hosts([*known.hosts, *((node,) for node in known.peers if node not in sharded)])
        self._gossip.set_others(known.peers)

    def _hosts(self, stored: Membership) -> tuple[tuple[int, ...], ...]:
        state = self._controller.state
        if stored.hosts and not self._controller.started:
            return stored.hosts  # a replay passes through the cluster's past
        hosts: dict[object, list[int]] = {}
        for broker in sorted(
            state.brokers.by_id.values(), key=lambda each: each.place.index if each.place else 0
        ):
            hosts.setdefault(broker.host_key, []).append(broker.node_id)
        return tuple(tuple(host) for host in hosts.values() if len(host) > 1)

    def save(self) -> None:
        """Apply the current peers and hosts, and store them for the next start if they changed."""
        formation, controller = self._formation, self._controller
        stored = formation.known or self._discovered.membership
        state = controller.state
        uuid, version = state.features.cluster_uuid, state.features.version
        peers = {
            int(node_id): (broker.rpc.host, broker.rpc.port)
            for node_id, broker in controller.brokers.items()
            if broker.rpc is not None and node_id != controller.node_id
        }
        updated = Membership(
            node_id=int(controller.node_id),
            founders=stored.founders,
            cluster_uuid=uuid,
            peers={
                node_id: address
                for node_id, address in {**stored.peers, **peers}.items()
                if node_id not in state.brokers.removed
            },
            by_uuid=stored.by_uuid,
            founding_version=stored.founding_version,
            # A replay passes through versions at which the next start would take this for an old cluster.
            active_version=version if version >= SUPPORTED.earliest else stored.active_version,
            hosts=self._hosts(stored),
        )
        if controller.node_id in controller.brokers:
            self.contact(updated)
        if uuid is not None:
            self._network.identity = Identity(
                node_id=controller.node_id, cluster_uuid=uuid, host_uuid=self._host_uuid
            )
        if updated != stored:
            formation.known = updated
            save = partial(formation.save, updated)
            self._storage.spawn(lambda: self._storage.in_background(save))
