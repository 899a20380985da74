"""Creates, starts and stops a shard's HTTP Proxy."""

from collections.abc import Callable
from functools import partial
from math import inf

from engine.audit.http import HTTP_PROXY, HttpAudit
from engine.audit.log import AuditLog
from engine.client.client import Client
from engine.http.server import HttpServer
from engine.http.traffic import counted
from engine.kafka.forwarding import Forwarder
from engine.metrics.http import HttpMetrics
from engine.metrics.sources import HttpSample
from engine.node.cluster import Cluster
from engine.node.http_auth import HttpAuth
from engine.node.http_forwarding import PROXY, HttpForwarder
from engine.node.http_listeners import PROXY_CONNECTIONS_MAX
from engine.node.kafka_server import KafkaServer
from engine.node.local_parts import LocalParts
from engine.node.stop_stack import StopStack

STOP_SECONDS_MAX = 2.0


def serve_proxy(
    server: HttpServer | None,
    local: LocalParts,
    cluster: Cluster,
    client: Client,
    kafka: KafkaServer,
    forwarder: Forwarder,
    audit: AuditLog,
    stops: StopStack,
) -> Callable[[], HttpSample | None]:
    """Start the proxy, if configured, and return its metrics source."""
    settings = local.config.pandaproxy
    if server is None or settings is None:
        return lambda: None
    # Imported here to save memory on brokers without a proxy.
    from engine.proxy.app import Service, proxy_app
    from engine.proxy.budget import Budget, budget_bytes
    from engine.proxy.client_requests import ProxyCluster
    from engine.proxy.consumers import Consumers
    from engine.proxy.sessions import Sessions
    from engine.proxy.streams import Streams

    proxy_cluster = ProxyCluster(kafka.services, forwarder, client, audit, settings.client.client_identifier)
    metrics, budget = HttpMetrics(), Budget(budget_bytes(local.memory.limit_bytes))
    consumers = Consumers(proxy_cluster, settings)
    streams = Streams(proxy_cluster, budget, lambda: (kafka.logins.rules.session_ms or inf) / 1000)
    logins = HttpAuth(local, cluster.controller, kafka, settings.api, server.addresses)
    sessions = Sessions(kafka.logins, logins.login_required, local.clock)
    end_plain = local.tls.end_plain["kafka"]
    local.tls.end_plain["kafka"] = lambda: end_plain() + server.end_plain()
    http_audit, freshness = HttpAudit(audit, HTTP_PROXY), cluster.controller.freshness
    policies = logins.policies(settings.client.scram_username if settings.client.scram_password else None)
    http_forwarder = HttpForwarder(PROXY, freshness, cluster.network, local.tls.rpc.listener, policies)
    service = Service(
        proxy_cluster,
        settings,
        logins,
        sessions,
        consumers,
        streams,
        budget,
        metrics,
        http_audit,
        freshness,
        http_forwarder.forward,
    )
    build = counted(proxy_app(service), kafka.server.turns.traffic, "http_proxy")
    server.serve_lazily(http_forwarder.serving(build))
    stops.push("HTTP Proxy", partial(server.stop, STOP_SECONDS_MAX))
    stops.push("HTTP consumers", consumers.close)
    stops.push("HTTP streams", streams.close)

    def sample() -> HttpSample:
        return HttpSample(
            metrics.latency,
            metrics.errors,
            metrics.requests / PROXY_CONNECTIONS_MAX,
            budget.held_bytes / budget.bytes_max,
        )

    return sample
