"""Routes that report the security of this broker's listeners and list the clients that use them."""

import time

from engine.admin.callers import Callers
from engine.admin.routing import Routes
from engine.admin.services.clients import ClientView, KafkaClients
from engine.admin.services.security_report import SecurityReport
from engine.admin.services.state import ClusterView

LISTED_MAX = 1_000
"""Maximum number of Kafka client groups in a response; unsecured ones have priority, then connected, then busy ones."""

routes = Routes()


@routes.add("GET", "/v1/security/report")
async def security_report(report: SecurityReport) -> object:
    """Report TLS, authentication and authorization for each listener of this broker."""
    return report.build()


@routes.add("GET", "/v1/security/clients")
async def list_clients(state: ClusterView, clients: KafkaClients, callers: Callers) -> object:
    """List this broker's Kafka and Admin API clients of the last hour, and the traffic of the last minute."""
    kinds = sorted(await clients.connected(), key=lambda each: _is_secured(each[0]))
    # Traffic decides only which groups fit, so that their order is the same from call to call.
    ranked = sorted(kinds, key=lambda each: (_is_secured(each[0]), not each[1], -each[3]["request_count"]))
    listed = {each[0] for each in ranked[:LISTED_MAX]}
    return {
        "node_id": state.node_id,
        "time": time.time(),
        "kafka": [
            {
                **client._asdict(),
                "connections": connections,
                "seconds_ago": seconds,
                "recent_request_statistics": recent,
            }
            for client, connections, seconds, recent in kinds
            if client in listed
        ],
        "kafka_left_out": max(len(kinds) - LISTED_MAX, 0),
        "admin": callers.listed(),
        "traffic": clients.traffic(),
    }


def _is_secured(client: ClientView) -> bool:
    return client.tls and bool(client.mechanism)
