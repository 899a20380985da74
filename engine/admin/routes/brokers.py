"""The brokers of the cluster."""

from dataclasses import asdict

from starlette.requests import Request

from engine.admin.errors import ApiError
from engine.admin.query import number
from engine.admin.routing import Routes
from engine.admin.services.state import BrokerView, ClusterView
from engine.base.version import VERSION
from engine.controller.members.gossip import DrainReport

API_LEVEL = "v24.3.1"
"""The supported Admin API level; tools compare it as a semantic version."""

routes = Routes()


def maintenance_status(drain: DrainReport) -> dict[str, object]:
    """Format a broker's MaintenanceStatus."""
    return asdict(drain) if drain.draining else {"draining": False}


def broker_id(request: Request) -> int:
    """Return the broker id in the path."""
    return number(request, "node_id", "broker id")


def find_broker(state: ClusterView, node_id: int) -> BrokerView:
    """Look up a broker. Raises `ApiError` 404."""
    for broker in state.brokers():
        if broker.node_id == node_id:
            return broker
    raise ApiError(404, f"broker with id {node_id} not found")


def local_shards(state: ClusterView) -> list[BrokerView]:
    """List the brokers of this host."""
    brokers = state.brokers()
    host_of = {each.node_id: each.shard.host_id if each.shard else each.node_id for each in brokers}
    return [each for each in brokers if host_of[each.node_id] == host_of.get(state.node_id)]


def broker_json(state: ClusterView, broker: BrokerView) -> dict[str, object]:
    fields: dict[str, object] = {
        "node_id": broker.node_id,
        "num_cores": broker.cores,
        "internal_rpc_address": broker.rpc_host,
        "internal_rpc_port": broker.rpc_port,
        "membership_status": "draining" if broker.leaving else "active",
        "recovery_mode_enabled": broker.recovery_mode,
        "in_fips_mode": "disabled",
        "maintenance_status": maintenance_status(broker.drain),
    }
    if public := [host for host in broker.kafka_hosts if host != broker.rpc_host]:
        fields["public_address"] = public[0]
    if broker.rack is not None:
        fields["rack"] = broker.rack
    if (shard := broker.shard) is not None:
        fields["shard"] = {"host": shard.host, "host_id": str(shard.host_id), "index": shard.number}
    disk = state.disk() if broker.node_id == state.node_id else broker.disk
    if disk is not None:
        fields["disk_space"] = [{"path": disk.path, "free": disk.free_bytes, "total": disk.total_bytes}]
    return fields


@routes.add("GET", "/v1/brokers")
async def list_brokers(state: ClusterView) -> object:
    """List the brokers with their liveness and version."""
    await state.refresh_disk_usage()
    return [
        {
            **broker_json(state, broker),
            "is_alive": broker.alive,
            "version": f"{API_LEVEL} - {broker.version or VERSION}",
        }
        for broker in state.brokers()
    ]


@routes.add("GET", "/v1/brokers/{node_id}")
async def describe_broker(request: Request, state: ClusterView) -> object:
    """Describe a broker."""
    await state.refresh_disk_usage()
    return broker_json(state, find_broker(state, broker_id(request)))


@routes.add("GET", "/v1/broker_uuids")
async def list_uuids(state: ClusterView) -> object:
    """List the UUID of each broker."""
    return [{"node_id": broker.node_id, "uuid": str(broker.uuid)} for broker in state.brokers()]
