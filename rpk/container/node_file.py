"""Generates a local broker's redpanda.yaml and its bootstrap cluster properties."""

import os
from collections.abc import Callable, Iterable
from typing import Any

from rpk.config import yaml_file
from rpk.config.keys import suggestion
from rpk.container import secure
from rpk.container.addresses import HOST
from rpk.container.cluster import Cluster, Node
from rpk.out.errors import UsageError
from rpk.system import files

AUTO_CREATION = "auto_create_topics_enabled"
# Defaults for local development. Durability is the same as in production.
LOCAL_PROPERTIES: dict[str, object] = {
    AUTO_CREATION: True,
    "group_initial_rebalance_delay": 0,
    "group_min_session_timeout_ms": 1000,  # lets tests detect a dead consumer quickly
    "group_topic_partitions": 3,
    "storage_min_free_bytes": 10 << 20,
    "fetch_reads_debounce_timeout": 10,
    "log_segment_size_min": 1,
}


def write(
    cluster: Cluster, node: Node, *, listen: str = HOST, rpc_host: Callable[[Node], str] = lambda _: HOST
) -> str:
    """Write redpanda.yaml and .bootstrap.yaml, and return the path of the former. Raises UsageError for an
    invalid setting.

    listen: the bind address. rpc_host: returns the address at which peers reach a broker. Clients always use
    loopback.
    """
    directory = cluster.node_directory(node)
    os.makedirs(directory, mode=0o700, exist_ok=True)
    seeds = cluster.nodes if len(cluster.nodes) > 1 else ()
    document: dict[str, Any] = {
        "redpanda": {
            "data_directory": os.path.join(directory, "data"),
            "node_id": node.node_id,
            "developer_mode": True,
            "kafka_api": [_listener(node.ports.kafka, listen)],
            "advertised_kafka_api": [_listener(node.ports.kafka)],
            "admin": [_listener(node.ports.admin, listen)],
            "rpc_server": _listener(node.ports.rpc, listen),
            "advertised_rpc_api": _listener(node.ports.rpc, rpc_host(node)),
            "seed_servers": [{"host": _listener(each.ports.rpc, rpc_host(each))} for each in seeds],
        },
        "schema_registry": {"schema_registry_api": [_listener(node.ports.schema_registry, listen)]},
        "pandaproxy": {"pandaproxy_api": [_listener(node.ports.proxy, listen)]},
    }
    if cluster.password:
        document["redpanda"] |= secure.node_tls(cluster, node)
        document["schema_registry"]["schema_registry_api_tls"] = document["redpanda"]["kafka_api_tls"]
        document["pandaproxy"]["pandaproxy_api_tls"] = document["redpanda"]["kafka_api_tls"]
    properties, node_texts = split(cluster.settings)
    if cluster.password:
        properties = {**secure.PROPERTIES, **properties}
    if cluster.defers_auto_creation:
        properties[AUTO_CREATION] = False
    document = _applied(document, node_texts)
    import yaml

    files.write_text(
        os.path.join(directory, ".bootstrap.yaml"), yaml.safe_dump({**LOCAL_PROPERTIES, **properties})
    )
    path = os.path.join(directory, "redpanda.yaml")
    files.write_text(path, yaml.safe_dump(document, sort_keys=False))
    return path


def check(texts: Iterable[str]) -> None:
    """Raise UsageError if a `--set` has an unknown key or an invalid value."""
    _, node_texts = split(texts)
    _applied({"redpanda": {}}, node_texts)


def split(texts: Iterable[str]) -> tuple[dict[str, object], list[str]]:
    """Split `--set KEY=VALUE` arguments into typed cluster properties and redpanda.yaml overrides.

    A cluster property may have the prefix `redpanda.`; any other key is a dotted path into redpanda.yaml.
    """
    from engine.config.cluster_config import PROPERTY_NAMES, coerce_property
    from engine.config.errors import InvalidProperty

    properties: dict[str, object] = {}
    node_texts: list[str] = []
    for text in texts:
        key, equals, raw = text.partition("=")
        if not equals or not key:
            raise UsageError(
                f"--set {text}: expected KEY=VALUE", hint="for example --set auto_create_topics_enabled=false"
            )
        name = key.strip().removeprefix("redpanda.")
        if name in PROPERTY_NAMES:
            try:
                properties[name] = coerce_property(name, _value(name, raw))
            except InvalidProperty as error:
                from rpk.system.extras import broker_install_commands

                raise UsageError(
                    f"--set {text}", cause=error.message, commands=broker_install_commands()
                ) from error
        elif "." in key:
            node_texts.append(text)
        else:
            near = suggestion(name, sorted(PROPERTY_NAMES))
            raise UsageError(
                f"--set {text}: unknown cluster property {key!r}",
                hint=f"did you mean {near}?" if near else "for a redpanda.yaml key, use redpanda.KEY",
            )
    return properties, node_texts


def _value(name: str, raw: str) -> object:
    from engine.config.cluster_config import CLUSTER_PROPERTIES, canonical
    from rpk.config.config_values import property_value

    value = yaml_file.parse(raw, f"--set {name}", hint="put the value in quotes")
    return property_value(CLUSTER_PROPERTIES[canonical(name)].schema(), name, value)


def _applied(document: dict[str, Any], texts: list[str]) -> dict[str, Any]:
    from engine.config.errors import ConfigError
    from engine.config.overrides import apply_sets

    try:
        return apply_sets(document, texts)
    except ConfigError as error:
        raise UsageError(str(error)) from error


def _listener(port: int, address: str = HOST) -> dict[str, object]:
    return {"address": address, "port": port}
