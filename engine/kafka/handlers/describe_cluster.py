"""DescribeCluster 0-2: brokers by the client's listener (KIP-700), endpoint types (KIP-919), fencing (KIP-1073)."""

from collections.abc import Collection, Mapping
from typing import TYPE_CHECKING

from engine.controller.tables.brokers import Broker, count_hosts
from engine.kafka.cluster_view import brokers_of, controller_of, live_brokers
from engine.kafka.context import RequestContext
from engine.kafka.dispatch import ColdApi
from engine.kafka.permissions import CLUSTER_OPERATIONS, OPERATIONS_NOT_REQUESTED
from engine.security.acls import Operation, Resource
from engine.wire.api_keys import ApiKey
from engine.wire.error_codes import ErrorCode

if TYPE_CHECKING:
    from engine.wire.request_types import DescribeClusterRequest

BROKERS, CONTROLLERS = 1, 2


async def handle(request: DescribeClusterRequest, context: RequestContext) -> Mapping[str, object]:
    """Return the live brokers, and fenced ones if requested. As in Kafka, a request for controller endpoints
    is rejected.
    """
    controller = context.services.controller
    code, message = ErrorCode.NONE, None
    if request.endpoint_type == CONTROLLERS:
        code = ErrorCode.MISMATCHED_ENDPOINT_TYPE
        message = "controller endpoints cannot be described through a broker listener"
    elif request.endpoint_type != BROKERS:
        code, message = (
            ErrorCode.UNSUPPORTED_ENDPOINT_TYPE,
            f"unsupported endpoint type {request.endpoint_type}",
        )
    include_operations = request.include_cluster_authorized_operations and not code
    live = live_brokers(context.services, context.session.listener)
    brokers = (
        brokers_of(context.services, context.session.listener) if request.include_fenced_brokers else live
    )
    host_racks = _host_racks(controller.brokers.values())
    return {
        "throttle_time_ms": 0,
        "error_code": code,
        "error_message": message,
        "endpoint_type": request.endpoint_type,
        "cluster_id": controller.cluster_id,
        "controller_id": -1 if code else controller_of(context.services),
        "brokers": []
        if code
        else [
            {
                "broker_id": broker.node_id,
                "host": broker.host,
                "port": broker.port,
                "rack": host_racks.get(broker.node_id, broker.rack),
                "is_fenced": broker not in live,
            }
            for broker in brokers
        ],
        "cluster_authorized_operations": _operations(context)
        if include_operations
        else OPERATIONS_NOT_REQUESTED,
    }


def _host_racks(brokers: Collection[Broker]) -> dict[int, str]:
    """Return each broker's host as its rack, if some brokers share a host and none has a rack.

    Kafka's reassignment tool knows only racks, and would otherwise put two replicas on one host. Metadata does
    not report these racks, so they do not affect producers and consumers.
    """
    if count_hosts(brokers) == len(brokers) or any(broker.rack is not None for broker in brokers):
        return {}
    lowest_id = {
        broker.host_key: broker.node_id for broker in sorted(brokers, key=lambda each: -each.node_id)
    }
    return {broker.node_id: f"host-{lowest_id[broker.host_key]}" for broker in brokers}


def _operations(context: RequestContext) -> int:
    """Return the client's authorized cluster operations, or 0 if it may not describe the cluster."""
    if not context.permissions.may(Operation.DESCRIBE, Resource.CLUSTER):
        return 0
    return context.permissions.operations(CLUSTER_OPERATIONS, Resource.CLUSTER)


API = ColdApi(
    key=ApiKey.DESCRIBE_CLUSTER,
    versions=(0, 2),
    handle=handle,
    kips=(700, 919, 1073),
    deviations=("if hosts have several shards and no rack is configured, each host is reported as a rack",),
)
