"""Routes that report the security of this broker's listeners and list the clients that use them."""

import time

from engine.admin.callers import Callers
from engine.admin.routing import Routes
from engine.admin.services.clients import KafkaClients
from engine.admin.services.security_report import SecurityReport
from engine.admin.services.state import ClusterView

LISTED_MAX = 1_000
"""Maximum number of Kafka client groups in a response; those without TLS or authentication come first, then the busiest."""

routes = Routes()


@routes.add("GET", "/v1/security/report")
async def security_report(report: SecurityReport) -> object:
    """Report TLS, authentication and authorization for each listener of this broker."""
    return report.build()


@routes.add("GET", "/v1/security/clients")
async def list_clients(state: ClusterView, clients: KafkaClients, callers: Callers) -> object:
    """List this broker's Kafka and Admin API clients of the last hour, and the traffic of the last minute."""
    kinds = sorted(
        await clients.connected(),
        key=lambda each: (each[0].tls and bool(each[0].mechanism), -each[3]["request_count"]),
    )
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
            for client, connections, seconds, recent in kinds[:LISTED_MAX]
        ],
        "kafka_left_out": max(len(kinds) - LISTED_MAX, 0),
        "admin": callers.listed(),
        "traffic": clients.traffic(),
    }
