"""A broker's identity, and the command that registers it with the controller."""

from dataclasses import dataclass, field
from uuid import UUID, uuid4

from engine.controller.decisions.commands import RegisterBroker
from engine.controller.members.formation import rpc_endpoint
from engine.controller.members.membership import HostPort, Membership
from engine.controller.tables.brokers import Endpoint, ShardPlace
from engine.controller.tables.versions import BASELINE, VersionRange
from engine.node.local_parts import LocalParts
from engine.security.founding import chosen_uuid


@dataclass(frozen=True, slots=True, kw_only=True)
class BrokerIdentity:
    """The attributes of a broker that do not depend on its cluster."""

    host_uuid: UUID
    """The UUID of the data directory."""
    host: str
    """The host name."""
    place: ShardPlace | None
    """The broker's position among its host's shards; None for the only shard."""
    versions: VersionRange
    """The cluster versions that this release supports."""
    protocol_version: int
    """The highest supported inter-broker protocol version."""
    process: str = field(default_factory=lambda: uuid4().hex[:8])


def rpc_address(local: LocalParts) -> HostPort:
    """Return this broker's advertised RPC address."""
    address = local.config.advertised_rpc_api
    return address.host, address.port


def registration(local: LocalParts, identity: BrokerIdentity, known: Membership | None) -> RegisterBroker:
    """Build the command that registers this broker, without an age. `known` is its cluster membership, if any."""
    config = local.config
    return RegisterBroker(
        host_uuid=identity.host_uuid,
        # Use the data directory's id once it is known; otherwise the controller would assign new ids to
        # bootstrap brokers that have already agreed on theirs.
        node_id=config.node_id if known is None else known.node_id,
        host=identity.host,
        rack=config.rack,
        endpoints=tuple(
            Endpoint(name=entry.name, host=entry.address.host, port=entry.address.port)
            for entry in config.advertised_kafka_api
        ),
        cluster_uuid=chosen_uuid() or uuid4(),
        rpc=rpc_endpoint(rpc_address(local)),
        place=identity.place,
        versions=identity.versions,
        founding_version=BASELINE if known is None else known.founding_version,
        founders=() if known is None or len(known.founders) < 2 else known.founders,
        process=identity.process,
    )
