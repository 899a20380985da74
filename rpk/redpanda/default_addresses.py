"""Default listen and advertised addresses of a broker.

On a host the default is loopback. In a container, published ports and other containers connect to the
container's own address, so the broker listens on all interfaces and relies on the container network for
isolation.
"""

import os
import re
from collections.abc import Mapping

from rpk.config.node_check import (
    KAFKA_PORT,
    LOOPBACK_ADDRESS,
    WILDCARD_ADDRESSES,
    default_advertised,
    entries,
)
from rpk.config.node_file import NodeFile
from rpk.config.run import Run

ADMIN_PORT, REGISTRY_PORT, PROXY_PORT, RPC_PORT = 9644, 8081, 8082, 33145
KAFKA, ADMIN, RPC = "redpanda.kafka_api", "redpanda.admin", "redpanda.rpc_server"
REGISTRY, PROXY = "schema_registry.schema_registry_api", "pandaproxy.pandaproxy_api"
PORTS = {KAFKA: KAFKA_PORT, ADMIN: ADMIN_PORT, RPC: RPC_PORT, REGISTRY: REGISTRY_PORT, PROXY: PROXY_PORT}
CONTAINER_MARKER_FILES = ("/.dockerenv", "/run/.containerenv")
VARIABLES = ("container", "KUBERNETES_SERVICE_HOST")


def in_container(environment: Mapping[str, str]) -> bool:
    """Return whether this process runs in a Docker, Podman or Kubernetes container."""
    return any(name in environment for name in VARIABLES) or any(
        os.path.exists(mark) for mark in CONTAINER_MARKER_FILES
    )


def set_key(file: NodeFile, key: str, value: object, *, is_container: bool) -> None:
    """Set a key. A field of a listener that the file does not have yet is set on the default listener.

    Scripts written for Redpanda's packaged file, which spells those listeners out, rely on that.
    """
    match = re.fullmatch(r"(\w+\.\w+)(\[\d+\])?(\.\w+)?", key)
    if match is not None and match[1] in PORTS:
        listeners, index, field = match.groups()
        current = file.get(listeners)
        if field and not current and (index == "[0]" or not index):
            # Other brokers need an advertised address before the RPC port is of any use to them.
            address = WILDCARD_ADDRESSES[0] if is_container and listeners != RPC else LOOPBACK_ADDRESS
            current = {"address": address, "port": PORTS[listeners]}
            file.set(listeners, current)
        if index and isinstance(current, dict) and listeners != RPC:
            file.set(listeners, [current])
    file.set(key, value)


def add_listeners(run: Run, file: NodeFile, *, has_own_listeners: bool) -> None:
    """Give each API that has no listener one: on all interfaces in a container, and on loopback on a host.

    has_own_listeners: the file had Kafka listeners before the flags were applied. Such a file disables the
    Schema Registry and the HTTP Proxy by omitting their sections.
    """
    is_container = in_container(run.environment)
    address = WILDCARD_ADDRESSES[0] if is_container else LOOPBACK_ADDRESS
    for key in (KAFKA, ADMIN):
        if not file.get(key):
            file.set(key, [{"address": address, "port": PORTS[key]}])
    advertised = file.get("redpanda.advertised_rpc_api.address")
    if is_container and not file.get(RPC) and advertised not in (None, LOOPBACK_ADDRESS, "localhost"):
        file.set(RPC, {"address": WILDCARD_ADDRESSES[0], "port": RPC_PORT})
    kafka = [each for each in entries(file.get(KAFKA)) if isinstance(each, dict)]
    # On a host, a broker with an unusual Kafka port is one of several, which would compete for the usual ports.
    is_alone = is_container or any(each.get("port") == KAFKA_PORT for each in kafka)
    # A default listener must not be an anonymous way around Kafka listeners that all authenticate.
    is_closed = all(each.get("authentication_method") not in (None, "none") for each in kafka)
    login = {"authentication_method": "http_basic"} if is_closed and not has_own_listeners else {}
    for key, title, flag in (
        (REGISTRY, "Schema Registry", "--schema-registry-addr"),
        (PROXY, "HTTP Proxy", "--pandaproxy-addr"),
    ):
        has_section = file.get(key.partition(".")[0]) is not None
        if file.get(key) or not (has_section or (is_alone and not has_own_listeners)):
            continue
        if has_section or _is_free(file, PORTS[key]):
            file.set(key, [{"address": address, "port": PORTS[key], **login}])
        else:
            run.out.warning(
                f"the {title} is disabled because port {PORTS[key]} is in use; choose another with {flag}"
            )


def _is_free(file: NodeFile, port: int) -> bool:
    """Return whether the port is unused by the file's other listeners and by other processes, such as a second broker."""
    from rpk.system.ports import check_free

    listeners = (each for key in PORTS for each in entries(file.get(key)))
    if any(isinstance(each, dict) and each.get("port") == port for each in listeners):
        return False
    try:
        check_free(WILDCARD_ADDRESSES[0], port)
    except OSError:
        return False
    return True


def advertise(run: Run, file: NodeFile) -> None:
    """Advertise loopback, with a warning, for each wildcard Kafka listener that has no advertised address."""
    advertised = entries(file.get("redpanda.advertised_kafka_api"))
    added = default_advertised(file.get(KAFKA), advertised)
    if added:
        file.set("redpanda.advertised_kafka_api", [*advertised, *added])
        addresses = ", ".join(f"{LOOPBACK_ADDRESS}:{each['port']}" for each in added)
        run.out.warning(
            f"the advertised address {addresses} is reachable only from this host; set another with --advertise-kafka-addr"
        )
