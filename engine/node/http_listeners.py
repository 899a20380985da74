"""The listeners of the Admin API, Schema Registry and HTTP Proxy: bound first, and served once the shard is ready."""

import socket
from collections.abc import Callable, Iterable, Sequence
from functools import partial

from engine.config.address import Listener
from engine.config.cluster_config import ClusterConfig
from engine.config.node_config import NodeConfig
from engine.http.hosts import SETTING as ALLOWED_HOSTS
from engine.http.hosts import KnownHosts
from engine.http.server import HttpListener, HttpServer
from engine.net.acceptor import ListenerTls
from engine.net.descriptors import Priority
from engine.tls.listeners import BrokerTls

PROXY_CONNECTIONS_MAX = 4_096
"""High, because consumers keep their connections open between requests."""
REGISTRY_CONNECTIONS_MAX = 4_096
"""High, because serializers keep their connections open, and a service may start hundreds at once."""


def bind_admin(config: NodeConfig, cluster_config: ClusterConfig, tls: BrokerTls) -> HttpServer:
    """Bind the Admin API's ports. Raises `OSError` naming the address, `ConfigError` for invalid certificates."""
    server = HttpServer("Admin API", _known_hosts(config, cluster_config), priority=Priority.ADMIN)
    return _bind_listeners(server, config.admin, partial(tls.listener, "admin", config.admin_api_tls))


def bind_registry(config: NodeConfig, cluster_config: ClusterConfig, tls: BrokerTls) -> HttpServer | None:
    """Bind the Schema Registry's ports, or return None if it is disabled. They follow the Kafka API's TLS mode."""
    registry = config.schema_registry
    if registry is None:
        return None
    server = HttpServer("Schema Registry", _known_hosts(config, cluster_config), REGISTRY_CONNECTIONS_MAX)
    return _bind_listeners(
        server, registry.api, partial(tls.listener, "schema_registry", registry.api_tls, mode_of="kafka")
    )


def bind_proxy(config: NodeConfig, cluster_config: ClusterConfig, tls: BrokerTls) -> HttpServer | None:
    """Bind the HTTP Proxy's ports, or return None if it is disabled. They follow the Kafka API's TLS mode."""
    proxy = config.pandaproxy
    if proxy is None:
        return None
    server = HttpServer("HTTP Proxy", _known_hosts(config, cluster_config), PROXY_CONNECTIONS_MAX)
    return _bind_listeners(
        server, proxy.api, partial(tls.listener, "pandaproxy", proxy.api_tls, mode_of="kafka")
    )


def _bind_listeners(
    server: HttpServer, listeners: Iterable[Listener], tls_of: Callable[[str], ListenerTls]
) -> HttpServer:
    server.bind(
        [
            HttpListener(
                name=entry.name, host=entry.address.host, port=entry.address.port, tls=tls_of(entry.name)
            )
            for entry in listeners
        ]
    )
    return server


def _known_hosts(config: NodeConfig, cluster_config: ClusterConfig) -> KnownHosts:
    """Return the accepted Host names: the machine's, the listeners' and those in `http_allowed_hosts`."""
    advertised = () if config.pandaproxy is None else config.pandaproxy.advertised
    listeners = (*config.admin, *config.kafka_api, *config.advertised_kafka_api, *advertised)
    addresses = (*(entry.address for entry in listeners), config.rpc_server, config.advertised_rpc_api)

    def allowed() -> Sequence[str]:
        names = cluster_config.get(ALLOWED_HOSTS)
        return [str(name) for name in names] if isinstance(names, list | tuple) else []

    return KnownHosts((socket.gethostname(), *(address.host for address in addresses)), allowed)
