"""Replaces `find_cluster`: node ids and addresses are fixed, and there is no cluster secret."""

import asyncio
from contextlib import suppress
from types import SimpleNamespace

from engine.base.errors import OperatingError
from engine.controller.command_codec import encode_command
from engine.controller.members.formation import BACKOFF_S, JOIN_TIMEOUT_MS
from engine.controller.members.membership import HostPort, Membership, MembershipFile
from engine.controller.remote import decode_response
from engine.node.find_cluster import DiscoveredCluster, RemovedBrokers
from engine.node.local_parts import LocalParts
from engine.node.lost_metadata import check_lost_metadata, prepare_metadata_refill
from engine.node.registration import BrokerIdentity, registration
from engine.rpc.messages import CommandRequest
from engine.rpc.methods import Method
from tests.simulation.cluster.network import Endpoint


def address(node: int) -> HostPort:
    return f"node-{node}.invalid", 33145


async def _nothing(*_arguments: object) -> dict:
    return {}


async def discover(
    local: LocalParts, identity: BrokerIdentity, network: Endpoint, founders: tuple[int, ...]
) -> DiscoveredCluster:
    """Resume the stored membership, bootstrap as one of the `founders`, or join them."""
    directory, node = local.config.data_directory, network.node
    file = MembershipFile(local.disk, directory)
    known = file.load()
    if known is None:
        if node not in founders:
            await _join(local, identity, network, founders[0])
        known = Membership(
            node_id=node,
            founders=founders if node in founders else (),
            peers={other: address(other) for other in founders if other != node},
            founding_version=identity.versions.latest,
        )
        file.save(known)
    metadata_lost = check_lost_metadata(local.storage, directory, known, local.config.file)
    if metadata_lost:
        known = prepare_metadata_refill(local.storage, known)
    formation = SimpleNamespace(
        known=known,
        save=file.save,
        secret=SimpleNamespace(roll_out=_nothing),
        addresses=_nothing,
        metadata_of_others=_nothing,
        reject_other_cluster=_nothing,
    )
    return DiscoveredCluster(
        network=network,
        formation=formation,
        membership=known,
        removed=RemovedBrokers(asyncio.get_running_loop()),
        metadata_lost=metadata_lost,
    )


async def _join(local: LocalParts, identity: BrokerIdentity, network: Endpoint, seed: int) -> None:
    network.set_peer(seed, *address(seed))
    request = CommandRequest(JOIN_TIMEOUT_MS, encode_command(registration(local, identity, None)))
    while True:
        with suppress(OperatingError):
            response = await Method.REGISTER_BROKER.call(network, seed, request, timeout_ms=JOIN_TIMEOUT_MS)
            assert decode_response(response).refusal is None
            return
        await asyncio.sleep(BACKOFF_S)
