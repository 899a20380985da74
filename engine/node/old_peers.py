"""Refuses a rolling upgrade from a cluster version that this release cannot run at.

Data of such a version is upgraded after a full stop (ADR 10). The check precedes the opening of the data directory,
so that the earlier release can resume.
"""

import asyncio

from engine.base.startup import StartFailed
from engine.config.node_config import NodeConfig
from engine.controller.members.formation import DESCRIBE_TIMEOUT_MS
from engine.controller.members.identity import ensure_uuid
from engine.controller.members.membership import HostPort, Membership
from engine.controller.tables.versions import SUPPORTED
from engine.node.join_secret import read_join_secret
from engine.node.validation import stored_membership
from engine.rpc.errors import HelloRefused, MalformedMessage, Refusal, RpcError
from engine.rpc.hello import Identity
from engine.rpc.methods import Method
from engine.rpc.network import RpcNetwork
from engine.storage.disk import Disk
from engine.tls.listeners import BrokerTls


async def refuse_old_peers(config: NodeConfig, disk: Disk, tls: BrokerTls) -> None:
    """Raise `StartFailed` if a broker of this cluster is running at an unsupported cluster version."""
    known = stored_membership(config.data_directory)
    if known is None or not known.peers or (known.active_version or 0) >= SUPPORTED.earliest:
        return
    identity = Identity(host_uuid=ensure_uuid(disk, config.data_directory))
    network = RpcNetwork(asyncio.get_running_loop(), identity=identity)
    network.tls = tls.rpc
    network.secrets.join = read_join_secret(config)
    try:
        results = await asyncio.gather(*(_is_old(network, peer, known) for peer in known.peers.values()))
    finally:
        await network.close()
    if old := [str(node) for node, is_old in zip(known.peers, results, strict=True) if is_old]:
        raise StartFailed(
            f"a rolling upgrade needs cluster version {SUPPORTED.earliest}, and running brokers are at an earlier "
            f"one (node id {', '.join(old)}); nothing was changed: stop all brokers and then start them with this release, or start the "
            "earlier release again and upgrade one release at a time (docs/upgrading.md)"
        )


async def _is_old(network: RpcNetwork, peer: HostPort, known: Membership) -> bool:
    """Query the peer itself, because the registered version ranges are stale after a full stop."""
    try:
        description = await Method.DESCRIBE_BROKER.call_address(
            network, *peer, None, timeout_ms=DESCRIBE_TIMEOUT_MS
        )
    except HelloRefused as error:
        return error.code == Refusal.VERSION
    except MalformedMessage:
        return True  # it omits a field that every supported release sends
    except RpcError:
        return False
    if description.cluster != known.cluster_uuid:
        return False
    earliest, latest = description.versions or (0, 0)
    # The previous release can also run at earlier versions, so the stored version decides for it.
    return (latest if known.active_version is None else earliest) < SUPPORTED.earliest
