"""Predicts, from the broker that is still running, what its cluster would make of the next start.

A start learns these outcomes only by waiting for the other brokers, or not at all.
"""

import ipaddress
import json
import os
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from uuid import UUID, uuid4

from engine.base.startup import StartFailed
from engine.config.address import Address
from engine.config.node_config import NodeConfig
from engine.controller.decisions.commands import RegisterBroker
from engine.controller.decisions.membership import decide_register
from engine.controller.errors import UnknownRecord
from engine.controller.local_partitions import CONTROLLER_PARTITION
from engine.controller.members.identity import stored_uuid
from engine.controller.tables.state import ClusterState
from engine.controller.tables.state_copy import read_copy
from engine.net.acceptor import TlsMode
from engine.node.arguments import Arguments
from engine.node.listener_sockets import Endpoint, resolve
from engine.node.validation import stored_membership
from engine.partition.manager import CONTROLLER_LOG_ID
from engine.storage import layout
from engine.storage.disk import HostDisk
from engine.storage.errors import StorageError
from engine.tls.enrollment import TOKEN_VARIABLE
from engine.tls.store import TlsStore


@dataclass(frozen=True, slots=True, kw_only=True)
class RunningBroker:
    """The observations of `rpk.redpanda.running_service` about the broker that the start would replace."""

    directory: Path | None = None
    """The running broker's data directory; None if no broker is known to run."""
    own: Sequence[Endpoint] = ()
    """The running broker's listening sockets."""
    foreign: Sequence[Endpoint] = ()
    """The listening sockets of other processes."""
    has_join_token: bool = False
    is_confined: bool = False
    """Whether the checking process has the limits of the broker's unit."""

    @classmethod
    def parse(cls, text: str) -> RunningBroker:
        """Read the JSON object of the observations. An empty text means that there are none."""
        facts = json.loads(text or "{}")
        return cls(
            directory=Path(facts["directory"]) if facts.get("directory") else None,
            own=[Endpoint(*each) for each in facts.get("own", ())],
            foreign=[Endpoint(*each) for each in facts.get("foreign", ())],
            has_join_token=facts.get("has_join_token", TOKEN_VARIABLE in os.environ),
            is_confined=facts.get("is_confined", False),
        )


def is_empty(directory: Path) -> bool:
    """Return whether a broker would start in this directory without a past."""
    log = directory / layout.log_directory(CONTROLLER_PARTITION, CONTROLLER_LOG_ID)
    return stored_membership(directory) is None and not os.path.exists(log)


def check_empty_directory(config: NodeConfig, arguments: Arguments, running: RunningBroker) -> None:
    """Raise `StartFailed` unless the running broker's successor could join a cluster from an empty data directory."""
    if running.directory is None or running.has_join_token or arguments.join_token_file:
        return
    problem = f"{config.file}: redpanda.data_directory is {config.data_directory}, which has no broker's data"
    fix = f"the running broker uses {running.directory}: restore the setting, or stop it and move its files"
    if all(_is_own(config, seed) for seed in config.seed_servers):
        raise StartFailed(f"{problem}, so the broker would start a new, empty cluster; {fix}")
    previous = stored_membership(running.directory)
    if previous is None or {(each.host, each.port) for each in config.seed_servers}.isdisjoint(
        previous.peers.values()
    ):
        return  # the seeds may be another cluster's
    has_certificate = config.rpc_server_tls is not None and config.rpc_server_tls.enabled
    if (
        not has_certificate
        and TlsStore(HostDisk(), running.directory).read().modes["rpc"] is TlsMode.TLS_ONLY
    ):
        raise StartFailed(f"{problem}, so the broker would need a join token; {fix}")
    if refusal := _registration_refusal(
        _metadata(running.directory), config, arguments, config.node_id, None
    ):
        raise StartFailed(f"{problem}, and {refusal}; {fix}")


def check_registration(config: NodeConfig, arguments: Arguments) -> None:
    """Raise `StartFailed` if the controller would refuse the shard, judging by the shard's copy of the metadata."""
    known, state = stored_membership(config.data_directory), _metadata(config.data_directory)
    uuid = stored_uuid(HostDisk(), config.data_directory)
    if known is None or state is None or (arguments.smp > 1 and known.node_id in state.brokers.removed):
        return
    if refusal := _registration_refusal(state, config, arguments, known.node_id, uuid):
        raise StartFailed(refusal)


def check_reachable(config: NodeConfig, running: RunningBroker) -> str | None:
    """Raise `StartFailed` if nothing would accept the other brokers' connections. Return a warning if that is likely.

    A port mapping may lead from the advertised address to `rpc_server`, so a difference alone proves nothing.
    """
    advertised, listener = config.advertised_rpc_api, config.rpc_server
    targets, listening = resolve(advertised), resolve(listener)
    if (
        not running.own
        or not targets
        or not listening
        or _accepts(advertised, [*listening, *running.foreign])
    ):
        return None
    problem = (
        f"{config.file}: the other brokers connect to {advertised} (redpanda.advertised_rpc_api), "
        f"but the broker would listen on {listener} (redpanda.rpc_server)"
    )
    is_direct_now = _accepts(advertised, running.own)
    if not any(map(_is_local, targets)):
        ports = {each.port for each in running.own}
        is_new = listener.port != advertised.port and (advertised.port in ports or _has_moved(config))
        return f"{problem}, which works only if the one is forwarded to the other" if is_new else None
    if is_direct_now or _has_moved(config):
        raise StartFailed(f"{problem}; make the two agree")
    return None


def _accepts(address: Address, sockets: Sequence[Endpoint]) -> bool:
    try:
        ipaddress.ip_address(address.host)
    except ValueError:  # other hosts may resolve the name differently
        return any(each.port == address.port for each in sockets)
    return any(each.overlaps(Endpoint(address.host, address.port)) for each in sockets)


def _has_moved(config: NodeConfig) -> bool:
    """Return whether the advertised RPC address differs from the one that the broker has registered."""
    state, uuid = _metadata(config.data_directory), stored_uuid(HostDisk(), config.data_directory)
    broker = state.brokers.by_uuid(uuid) if state is not None and uuid is not None else None
    if broker is None or broker.rpc is None:
        return False
    return Address(host=broker.rpc.host, port=broker.rpc.port) != config.advertised_rpc_api


def _is_local(endpoint: Endpoint) -> bool:
    return Endpoint(endpoint.ip, 0).bind_error() is None


def _is_own(config: NodeConfig, seed: Address) -> bool:
    if seed == config.advertised_rpc_api:
        return True
    listening = resolve(config.rpc_server) or ()
    return any(_is_local(each) and any(map(each.overlaps, listening)) for each in resolve(seed) or ())


def _metadata(directory: Path) -> ClusterState | None:
    with suppress(StorageError, UnknownRecord, OSError):
        return read_copy(HostDisk(), directory)
    return None


def _registration_refusal(
    state: ClusterState | None,
    config: NodeConfig,
    arguments: Arguments,
    node_id: int | None,
    uuid: UUID | None,
) -> str | None:
    command = RegisterBroker(
        host_uuid=uuid or uuid4(),
        node_id=node_id,
        host="",
        rack=config.rack,
        endpoints=(),
        cluster_uuid=uuid4(),
        versions=arguments.versions,
    )
    return None if state is None else decide_register(state, command).refusal
