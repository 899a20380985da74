"""Decides at startup whether a broker resumes its membership, joins through a seed server or bootstraps a cluster.

    has a cluster_members file      ─► resumes; addresses come from the file, later from the brokers table
    no other seeds                  ─► bootstraps alone, if `empty_seed_starts_cluster`
    other seeds, itself among them  ─► polls the others until all respond; joins if one is in a cluster,
                                       otherwise they bootstrap together
    other seeds, itself not a seed  ─► joins

The brokers that bootstrap a cluster need no election to agree on node ids: each knows the seed list and every
seed's configured id, so each computes the same ids. One that was killed before saving them gets them from the
others. They are the initial members of the controller group, whose first leader creates the cluster by
writing its uuid. A seed that starts late joins the existing cluster with the id computed for it.

A broker recognizes itself among the seeds by its address, or by receiving its own identity in a response,
because seeds may be host names or translated addresses.
"""

import asyncio
import ipaddress
import logging
import socket
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple
from uuid import UUID, uuid4

from msgspec import UNSET

from engine.controller.command_codec import encode_command
from engine.controller.decisions.commands import RegisterBroker
from engine.controller.decisions.decision import Decision
from engine.controller.errors import ControllerError, RegistrationRefused
from engine.controller.members.cluster_secret import ClusterSecret
from engine.controller.members.membership import HostPort, Membership, MembershipFile
from engine.controller.members.tls_probe import speaks_tls
from engine.controller.remote import decode_response
from engine.controller.tables.brokers import Endpoint
from engine.controller.tables.state_copy import read_copy
from engine.controller.tables.versions import (
    BASELINE_ONLY,
    SUPPORTED,
    VersionRange,
    common_version,
)
from engine.model.ids import NO_NODE
from engine.rpc.errors import HelloRefused, RemoteError, RpcError
from engine.rpc.messages import BrokerDescription, CommandRequest
from engine.rpc.methods import Method
from engine.storage.disk import Disk
from engine.storage.errors import StorageError

if TYPE_CHECKING:
    from engine.rpc.network import RpcNetwork

logger = logging.getLogger(__name__)

DESCRIBE_TIMEOUT_MS = 2_000
JOIN_TIMEOUT_MS = 10_000
BACKOFF_S = 0.1
BACKOFF_S_MAX = 1.0
STARTUP_DESCRIBE_TIMEOUT_MS = 1_000
LOG_EVERY_S = 60.0
"""The interval at which the reason for waiting is logged again."""
LOG_CHANGE_EVERY_S = 5.0
"""The minimum logging interval if the reason has changed."""


class MetadataStatus(NamedTuple):
    """The status of a broker's metadata, reported to brokers that are waiting for a controller quorum."""

    state: str = "whole"
    """Whether the metadata is intact, lost or unreplicated; see `engine.node.lost_metadata`."""
    leader: int = NO_NODE
    """The controller leader, if the broker knows one."""


@dataclass(frozen=True, slots=True, kw_only=True)
class _Seed:
    """A seed server's description of itself."""

    host_uuid: UUID
    node_id: int | None
    cluster_uuid: UUID | None
    seeds: frozenset[str]
    by_uuid: Mapping[UUID, int]
    id: int | None = None
    """The seed's configured or assigned node id; None until it has one."""
    versions: VersionRange = BASELINE_ONLY
    """The cluster versions that the seed's release supports."""
    share: str = ""
    """The seed's share of the cluster secret; empty once the cluster exists."""
    metadata: MetadataStatus | None = None
    """The status of the seed's metadata; None if its release is too old for a rolling upgrade."""


class Formation:
    """The discovery of this broker's cluster. Call `serve` to respond to other brokers, then `find` once."""

    def __init__(
        self,
        network: RpcNetwork,
        disk: Disk,
        directory: Path,
        *,
        host_uuid: UUID,
        node_id: int | None,
        own: HostPort,
        seeds: Sequence[HostPort],
        versions: VersionRange = SUPPORTED,
        first_shard: tuple[HostPort, UUID] | None = None,
    ) -> None:
        """`own` is this broker's advertised RPC address, and `node_id` its configured id.

        `first_shard` is the address and host uuid of this host's first shard. The host's other shards pass it
        so that they never join a different broker at that address.
        """
        self._network = network
        self._disk = disk
        self._directory = directory
        self._file = MembershipFile(disk, directory)
        self._host_uuid = host_uuid
        self._node_id = node_id
        self._own = own
        self._versions = versions
        self._first_shard = first_shard
        self._seeds = list(dict.fromkeys(seeds))
        self._own_seeds = {seed for seed in self._seeds if seed == own}
        """Seeds that are this broker."""
        self._address_queries = 0
        """The number of address queries so far, used to rotate through the peers."""
        self._process_id = uuid4().hex
        """Sent in every description, to distinguish this process from one with a copy of its data directory
        and host uuid.
        """
        self.is_registered: Callable[[UUID], bool] = lambda _uuid: False
        """Returns whether a host uuid is in the brokers table. Set once that table is available."""
        self.metadata: Callable[[], MetadataStatus] = MetadataStatus
        self.secret = ClusterSecret(network, disk, directory, host_uuid, self._is_member)
        self.known: Membership | None = None
        """The membership; None until `find` has determined it."""

    @property
    def _others(self) -> list[HostPort]:
        return [seed for seed in self._seeds if seed not in self._own_seeds]

    def serve(self) -> None:
        """Load the files and register the RPC handlers, before the broker listens. Raises `StorageError`, OSError."""
        self._file.repair()
        self.secret.load(is_new=not self._file.exists())
        self.secret.serve()
        Method.DESCRIBE_BROKER.serve(self._network, self._describe)

    def _is_member(self, uuid: UUID) -> bool:
        return self.is_registered(uuid) or (self.known is not None and uuid in self.known.by_uuid)

    def save(self, known: Membership) -> None:
        """Store the membership durably. Raises OSError."""
        self._file.save(known)
        self.known = known

    # ---- discovery

    async def find(self, command: RegisterBroker) -> Membership:
        """Determine this broker's cluster membership, waiting indefinitely for other seeds if necessary.

        `command` is this broker's registration. Raises `RegistrationRefused`, `StorageError`, OSError.
        """
        known = self._file.load()
        reject_other_node_id(known, self._node_id)
        if known is not None and known.founders == (known.node_id,):
            # It bootstrapped alone, so no other bootstrap broker limits the version.
            known = replace(known, founding_version=self._versions.latest)
        if known is None:
            if not self._others:
                node_id = self._node_id if self._node_id is not None else 0
                known = Membership(
                    node_id=node_id, founders=(node_id,), founding_version=self._versions.latest
                )
                self.secret.derive({})
            else:
                known = await self._bootstrap_or_join(command)
            self.save(known)
        self.known = known
        await self.reject_other_cluster()
        return known

    async def reject_other_cluster(self) -> None:
        """Raise `RegistrationRefused` if this broker bootstrapped a cluster alone and its seeds belong to
        another.

        Seeds that do not respond promptly do not delay startup: they may still join this broker.
        """
        known = self.known
        if known is None or known.peers:
            return
        queried = self._others
        results = await asyncio.gather(
            *(self._describe_seed(seed, STARTUP_DESCRIBE_TIMEOUT_MS) for seed in queried)
        )
        for seed, response in zip(queried, results, strict=True):
            if response is None or None in {response.cluster_uuid, known.cluster_uuid}:
                continue
            if response.cluster_uuid != known.cluster_uuid:
                raise RegistrationRefused(
                    f"this data directory belongs to cluster {known.cluster_uuid}, which this broker created alone, and "
                    f"the seed server {_address_text(seed)} to cluster {response.cluster_uuid}: to join that one, start with an "
                    "empty data_directory; to take the topics along, remove seed_servers, start, and copy them first "
                    "(rpk topic consume, rpk topic produce)"
                )

    async def metadata_of_others(self) -> dict[int, MetadataStatus]:
        """Return the metadata status of the other brokers that respond promptly, by node id."""
        known = self.known
        peers = known.peers if known is not None else {}
        results = await asyncio.gather(
            *(self._describe_seed(peer, STARTUP_DESCRIBE_TIMEOUT_MS) for peer in peers.values()),
            return_exceptions=True,
        )
        return {
            node_id: response.metadata
            for node_id, response in zip(peers, results, strict=True)
            if isinstance(response, _Seed) and response.id == node_id and response.metadata is not None
        }

    async def _bootstrap_or_join(self, command: RegisterBroker) -> Membership:
        wait = _Backoff()
        while True:
            queried = self._others
            results = await asyncio.gather(*(self._describe_seed(seed) for seed in queried))
            responses = {
                seed: response
                for seed, response in zip(queried, results, strict=True)
                if response is not None
            }
            for seed in responses:
                await self._reject_loopback(seed)
            missing = [_address_text(seed) for seed in self._others if seed not in responses]
            if any(response.cluster_uuid is not None for response in responses.values()):
                return await self._join(command)
            without = [
                _address_text(seed)
                for seed, response in responses.items()
                if self._decided_without_this_broker(response)
            ]
            if secured := await self._requiring_tls([seed for seed in self._others if seed not in responses]):
                await wait.pause(
                    f"cannot join the cluster of {', '.join(secured)}: it requires TLS, and this broker has no "
                    "certificate. It needs a join token: run rpk security join-token where the cluster was secured, "
                    "and restart this broker with --join-token-file. If the cluster uses your own certificates, "
                    "configure redpanda.rpc_server_tls instead",
                    logging.ERROR,
                )
            elif not self._own_seeds:
                unresponsive = f"; no answer from {', '.join(missing)}" if missing else ""
                await wait.pause(f"waiting for a seed server that belongs to a cluster{unresponsive}")
            elif missing:
                await wait.pause(
                    f"waiting for {', '.join(missing)} to create the cluster; a host that will never start must be "
                    "removed from seed_servers on all brokers"
                )
            elif without:
                await wait.pause(
                    f"waiting to join the cluster that {', '.join(without)} started to create without this broker, or with an "
                    "earlier data directory of it; if that cannot finish because too many of those directories are "
                    "lost, start all seed servers with empty ones"
                )
            else:
                known = self._bootstrap_membership(responses)
                if await self._share_secret(responses):
                    return known
                await wait.pause("waiting for the cluster secret from another seed server")

    async def _requiring_tls(self, unresponsive: Sequence[HostPort]) -> list[str]:
        """Return those of the `unresponsive` seeds that speak TLS, if this broker cannot."""
        if self._network.tls.connects_with_tls:
            return []
        results = await asyncio.gather(*map(speaks_tls, unresponsive))
        return [_address_text(seed) for seed, has_tls in zip(unresponsive, results, strict=True) if has_tls]

    async def _share_secret(self, responses: Mapping[HostPort, _Seed]) -> bool:
        """Derive the secret from the seeds' shares, or fetch it from a seed that has already done so. Return
        whether that succeeded.
        """
        decided = next((seed for seed, response in responses.items() if response.id is not None), None)
        if decided is not None:
            return await self._fetch_secret(decided)
        self.secret.derive({response.host_uuid: response.share for response in responses.values()})
        return True

    async def _fetch_secret(self, seed: HostPort) -> bool:
        try:
            await self.secret.fetch(*seed)
        except RpcError as error:
            logger.info("cannot get the cluster secret from %s: %s", _address_text(seed), error)
            return False
        return True

    async def _reject_loopback(self, seed: HostPort) -> None:
        """Raise `RegistrationRefused` if this broker advertises an address that the seed's host cannot connect to."""
        # Do not resolve our own name: it may map to loopback only on this host (Debian's /etc/hosts has 127.0.1.1).
        if is_loopback(self._own[0]) and not await _resolves_to_loopback(seed):
            raise RegistrationRefused(
                f"redpanda.advertised_rpc_api is {_address_text(self._own)}, which no other host can connect to, and "
                f"{_address_text(seed)} is on another host: set rpc_server and advertised_rpc_api to an address of this host that "
                "the others can reach"
            )

    def _decided_without_this_broker(self, response: _Seed) -> bool:
        """Return whether the seed has bootstrapped, or is bootstrapping, without this broker."""
        return response.id is not None and self._host_uuid not in response.by_uuid

    def _bootstrap_membership(self, responses: Mapping[HostPort, _Seed]) -> Membership:
        own_seed_list = frozenset(_address_text(seed) for seed in self._seeds)
        for seed, response in responses.items():
            if response.seeds != own_seed_list:
                raise RegistrationRefused(
                    f"seed_servers is {sorted(own_seed_list)} here and {sorted(response.seeds)} on {_address_text(seed)}: "
                    "configure the same list on all seed servers"
                )
        ranges = [self._versions, *(response.versions for response in responses.values())]
        version = common_version(ranges)
        if version is None:
            raise RegistrationRefused(
                f"the seed servers support no common cluster version: {', '.join(map(str, ranges))}; "
                "run the same release on all of them"
            )
        # Sort, so that every seed uses the same order. A broker that is listed twice counts once.
        at: dict[UUID, HostPort] = {}
        for seed in sorted(self._seeds):
            at.setdefault(self._host_uuid if seed in self._own_seeds else responses[seed].host_uuid, seed)
        configured = {response.host_uuid: response.node_id for response in responses.values()}
        configured[self._host_uuid] = self._node_id
        decided = next((response.by_uuid for response in responses.values() if response.id is not None), None)
        ids = decided if decided is not None else _computed_ids(list(at), configured)
        node_id = ids[self._host_uuid]
        if self._node_id not in {None, node_id}:
            raise RegistrationRefused(
                f"node_id is configured as {self._node_id}, but the other seed servers are creating the cluster with this "
                f"broker as node {node_id}: set node_id to {node_id}"
            )
        logger.info(
            "creating a cluster: %s", {_address_text(at[uuid]): ids[uuid] for uuid in at if uuid in ids}
        )
        return Membership(
            node_id=node_id,
            founders=tuple(sorted(ids.values())),
            peers={ids[uuid]: seed for uuid, seed in at.items() if uuid in ids and uuid != self._host_uuid},
            by_uuid=ids,
            founding_version=version,
        )

    def _stored_cluster_uuid(self) -> UUID | None:
        """Return the cluster uuid in the data directory's metadata copy, for a broker that lost its membership file."""
        try:
            stored = read_copy(self._disk, self._directory)
        except (StorageError, ControllerError) as error:
            logger.warning("%s", error)
            return None
        return None if stored is None else stored.features.cluster_uuid

    async def _join(self, command: RegisterBroker) -> Membership:
        wait = _Backoff()
        stored = self._stored_cluster_uuid()
        while True:
            for seed in self._others:
                response = await self._describe_seed(seed)
                if response is None or response.cluster_uuid is None:
                    continue
                if stored not in {None, response.cluster_uuid}:
                    raise RegistrationRefused(
                        f"this data directory belongs to cluster {stored}, though {self._file.path} is missing, and the seed server "
                        f"{_address_text(seed)} to cluster {response.cluster_uuid}: correct seed_servers, or start with an empty data_directory "
                        "to join that cluster"
                    )
                command = replace(command, node_id=self._requested_id(response))
                decision = await self._register(seed, command)
                if decision is None:
                    continue
                if decision.refusal is not None:
                    raise RegistrationRefused(decision.refusal)
                if not await self._fetch_secret(seed):
                    continue
                logger.info("joined cluster %s as node %d", decision.cluster_uuid, decision.node_id)
                # A late bootstrap broker is still an initial member of the controller group, so no membership
                # change will ever send it the member list.
                is_initial_member = self._host_uuid in response.by_uuid
                return Membership(
                    node_id=decision.node_id,
                    founders=tuple(sorted(response.by_uuid.values())) if is_initial_member else (),
                    cluster_uuid=decision.cluster_uuid,
                    peers={
                        node: at for node, at in self._known_addresses.items() if node != decision.node_id
                    },
                    by_uuid=response.by_uuid if is_initial_member else {},
                )
            await wait.pause("waiting for a seed server that knows a cluster and can take the registration")

    def _requested_id(self, response: _Seed) -> int | None:
        """Return the configured node id, or else the one computed at bootstrap. Raises `RegistrationRefused`
        if it is another seed's.
        """
        given = response.by_uuid.get(self._host_uuid)
        if self._node_id is None:
            return given
        if given is None and self._node_id in response.by_uuid.values():
            raise RegistrationRefused(
                f"node_id {self._node_id} belongs to a seed server of this cluster with another data directory: "
                "configure an unused node_id, or remove it to have one assigned"
            )
        return self._node_id

    async def _register(self, seed: HostPort, command: RegisterBroker) -> Decision | None:
        request = CommandRequest(JOIN_TIMEOUT_MS, encode_command(command))
        try:
            response = await Method.REGISTER_BROKER.call_address(
                self._network, *seed, request, timeout_ms=JOIN_TIMEOUT_MS + DESCRIBE_TIMEOUT_MS
            )
            return decode_response(response)
        except (RpcError, ControllerError) as error:
            logger.info("%s did not accept the registration: %s", _address_text(seed), error)
            return None

    _known_addresses: Mapping[int, HostPort] = {}
    """The broker addresses reported by the last seed queried."""

    async def addresses(self) -> Mapping[int, HostPort]:
        """Return the brokers' current RPC addresses by node id, from a peer's connections and from the seeds
        that respond.
        """
        known = self.known
        addresses = dict(await self._addresses_from_peer())
        for seed in self._others:
            try:
                response = await self._describe_seed(seed)
            except RegistrationRefused as error:
                logger.warning("%s", error)
                continue
            if response is None or response.id is None or known is None:
                continue
            if (
                None in {response.cluster_uuid, known.cluster_uuid}
                or response.cluster_uuid == known.cluster_uuid
            ):
                addresses[response.id] = seed
        return addresses

    async def _addresses_from_peer(self) -> Mapping[int, HostPort]:
        """Return the addresses that one reachable peer is connected to. The peer rotates, because several
        brokers may have moved.
        """
        up = sorted(node_id for node_id in self._network.peers() if self._network.is_up(node_id))
        if not up:
            return {}
        self._address_queries += 1
        neighbour = up[self._address_queries % len(up)]
        try:
            response = await Method.DESCRIBE_BROKER.call(
                self._network, neighbour, None, timeout_ms=DESCRIBE_TIMEOUT_MS
            )
            return {node: (host, port) for node, host, port in response.up}
        except RpcError as error:
            logger.debug("no addresses from broker %d: %r", neighbour, error)
            return {}

    # ---- DescribeBroker requests

    async def _describe_seed(self, seed: HostPort, timeout_ms: int = DESCRIBE_TIMEOUT_MS) -> _Seed | None:
        """Request the seed's description. Return None if it does not respond or turns out to be this broker."""
        try:
            response = await Method.DESCRIBE_BROKER.call_address(
                self._network, *seed, None, timeout_ms=timeout_ms
            )
            if self._is_this_broker(seed, response):
                self._own_seeds.add(seed)
                return None
            self._check_first_shard(seed, response.uuid)
            self._known_addresses = {node: (host, port) for node, host, port in response.peers}
            return _Seed(
                host_uuid=response.uuid,
                node_id=response.node,
                cluster_uuid=response.cluster,
                seeds=frozenset(response.seeds),
                by_uuid=response.ids,
                id=response.id,
                versions=_versions(response.versions),
                share=response.share,
                metadata=None if response.metadata is UNSET else MetadataStatus(*response.metadata),
            )
        except HelloRefused as error:
            raise RegistrationRefused(f"{_address_text(seed)} refuses this broker: {error}") from error
        except RemoteError as error:  # not fatal: it may know this broker's address once a name resolves
            logger.warning("%s refuses this broker: %s", _address_text(seed), error)
        except RpcError as error:
            logger.debug("%s does not answer: %s", _address_text(seed), error)
        return None

    def _is_this_broker(self, seed: HostPort, response: BrokerDescription) -> bool:
        """Return whether the description is this broker's own. Raises `RegistrationRefused` for a copy of its
        data directory.
        """
        if response.uuid != self._host_uuid:
            return False
        if response.process != self._process_id:
            raise RegistrationRefused(
                f"{_address_text(seed)} runs with a copy of this broker's data directory: start one of the two brokers with an empty one"
            )
        return True

    def _check_first_shard(self, seed: HostPort, host_uuid: UUID) -> None:
        """Raise `RegistrationRefused` if a different broker responds at the address of this host's first shard."""
        address, expected = self._first_shard or (None, None)
        if seed == address and host_uuid != expected:
            raise RegistrationRefused(
                f"another broker answers at {_address_text(seed)}, where the first shard of this host should: stop that broker, or change "
                "redpanda.rpc_server"
            )

    async def _describe(self, _sender: int, _request: None) -> BrokerDescription:
        known = self.known
        peers: dict[int, HostPort] = dict(known.peers) if known is not None else {}
        if known is not None:
            peers[known.node_id] = self._own
        cluster = None if known is None else known.cluster_uuid
        up = [(node, peer.host, peer.port) for node, peer in sorted(self._network.peers().items()) if peer.up]
        own = self.metadata()
        return BrokerDescription(
            uuid=self._host_uuid,
            process=self._process_id,
            node=self._node_id,
            id=None if known is None else known.node_id,
            cluster=cluster,
            up=up,
            seeds=sorted(_address_text(seed) for seed in self._seeds),
            ids={} if known is None else dict(known.by_uuid),
            peers=[(node, host, port) for node, (host, port) in sorted(peers.items())],
            versions=(self._versions.earliest, self._versions.latest),
            metadata=(own.state, own.leader),
            share="" if cluster is not None else self.secret.share(),
        )


class _Backoff:
    """An exponential backoff that periodically logs the reason for waiting."""

    def __init__(self) -> None:
        self._seconds = BACKOFF_S
        self._logged_reason = ""
        self._logged_at = -LOG_EVERY_S

    async def pause(self, reason: str, level: int = logging.INFO) -> None:
        now = asyncio.get_running_loop().time()
        if now - self._logged_at >= (LOG_EVERY_S if reason == self._logged_reason else LOG_CHANGE_EVERY_S):
            self._logged_reason, self._logged_at = reason, now
            logger.log(level, "%s", reason)
        await asyncio.sleep(self._seconds)
        self._seconds = min(self._seconds * 1.5, BACKOFF_S_MAX)


def reject_other_node_id(known: Membership | None, configured: int | None) -> None:
    """Raise `RegistrationRefused` if the configured node id is not the data directory's."""
    if known is not None and configured not in {None, known.node_id}:
        raise RegistrationRefused(
            f"node_id is configured as {configured}, but this data directory belongs to node {known.node_id}: set "
            f"node_id to {known.node_id}, or start with an empty data_directory"
        )


def is_loopback(host: str) -> bool:
    """Return whether `host` is a loopback address or "localhost", without resolving names."""
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return host == "localhost"


async def _resolves_to_loopback(address: HostPort) -> bool:
    """Return whether the name resolves only to loopback addresses; False if it cannot be resolved now."""
    try:
        entries = await asyncio.get_running_loop().getaddrinfo(*address, type=socket.SOCK_STREAM)
    except OSError:
        return False
    return all(is_loopback(str(entry[4][0])) for entry in entries)


def _computed_ids(founders: Sequence[UUID], configured: Mapping[UUID, int | None]) -> dict[UUID, int]:
    """Assign node ids by host uuid: the configured ones, and otherwise the lowest free ones in the order of
    `founders`.
    """
    given = [node_id for node_id in configured.values() if node_id is not None]
    if len(set(given)) != len(given):
        raise RegistrationRefused(f"two seed servers are configured with the same node_id: {sorted(given)}")
    free = (node_id for node_id in range(len(founders) + len(given)) if node_id not in given)
    ids = {}
    for uuid in founders:
        node_id = configured[uuid]
        ids[uuid] = next(free) if node_id is None else node_id
    return ids


def rpc_endpoint(address: HostPort) -> Endpoint:
    """Convert an RPC address to an endpoint of the brokers table."""
    return Endpoint(name="rpc", host=address[0], port=address[1])


def _versions(response: tuple[int, int] | None) -> VersionRange:
    """Return a seed's supported cluster versions. A release that predates versioning sends none."""
    return BASELINE_ONLY if response is None else VersionRange(earliest=response[0], latest=response[1])


def _address_text(seed: HostPort) -> str:
    return f"{seed[0]}:{seed[1]}"
