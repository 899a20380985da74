"""Decides whether the user chose to serve other hosts without a login."""

import os
from contextlib import suppress
from ipaddress import ip_address

from engine.config.open_start import COMPATIBLE, DEVELOPMENT_CONTAINER
from rpk.config.node_check import load, mappings
from rpk.config.node_file import NodeFile
from rpk.config.run import Run
from rpk.config.yaml_file import read_mapping
from rpk.out.errors import ConfigError, UsageError
from rpk.redpanda.default_addresses import KAFKA, in_container


def open_start_reason(run: Run, file: NodeFile, mode: str | None = None) -> str | None:
    """Return the value of `open_start.VARIABLE` for a start with this ``--mode``, or None for a closed start."""
    is_development = mode == "dev-container" or file.flag("redpanda.developer_mode")
    if is_development and in_container(run.environment):
        return DEVELOPMENT_CONTAINER
    return COMPATIBLE if run.out.compatible else None


def is_loopback(host: str) -> bool:
    """Return whether only this host can reach the address, without resolving names."""
    with suppress(ValueError):
        return ip_address(host).is_loopback
    return host == "localhost"


def serves_other_hosts(file: NodeFile) -> bool:
    """Return whether the file has a Kafka listener on an address other than loopback."""
    addresses = (each.get("address") for each in mappings(file.get(KAFKA)))
    return any(address and not is_loopback(str(address)) for address in addresses)


def require_login_or_choice(run: Run, file: NodeFile, address: str) -> None:
    """Raise UsageError if the file would open a broker to other hosts, and nothing states that choice.

    A join token closes only a broker that joins, so the file then forbids creating a cluster without seeds.
    """
    from rpk.redpanda.service_unit import JOIN_TOKEN_VARIABLE  # `start` loads this module, and not the tuners

    if not serves_other_hosts(file) or open_start_reason(run, file) or not (cause := _why_open(file)):
        return
    # A host that is its own seed would create a cluster with its other seeds, whatever that key is.
    if run.environment.get(JOIN_TOKEN_VARIABLE) and not _is_own_seed(file):
        file.set("redpanda.empty_seed_starts_cluster", value=False)
        return
    first_properties = os.path.join(os.path.dirname(os.path.abspath(file.path)), ".bootstrap.yaml")
    raise UsageError(
        f"anyone who can reach {address} could read and change all data, because the broker requires no login",
        cause=cause,
        hint="use rpk cluster bootstrap, which sets up TLS and authentication; or write 'enable_sasl: true' to "
        f"{first_properties} before the first start; or, to join a secured cluster, set {JOIN_TOKEN_VARIABLE}; "
        "or run rpk security enable if the broker already runs. To accept an open broker, add --open",
    )


def _is_own_seed(file: NodeFile) -> bool:
    node = load(file)
    return node.advertised_rpc_api in node.seed_servers


def _why_open(file: NodeFile) -> str | None:
    """Return why the Kafka or Admin API requires no login, with the stored properties or at a first start."""
    from engine.config import errors
    from engine.config.first_start import first_start_properties
    from engine.security.login_policy import LoginPolicy

    node = load(file)
    cache = str(node.data_directory / "config_cache.yaml")
    has_started = os.access(cache, os.R_OK)
    try:
        properties = read_mapping(cache) if has_started else first_start_properties(node)
    except errors.ConfigError as error:
        raise ConfigError(str(error)) from error
    policy = LoginPolicy(properties or {}, node.kafka_methods)
    if not all(method == "mtls_identity" or policy.kafka_listener(method) for method in node.kafka_methods):
        cause = "a Kafka listener has authentication_method: none, or enable_sasl is not true"
    elif not policy.admin:
        cause = "admin_api_require_auth is false"
    else:
        return None
    if has_started:
        return (
            f"{cause}; the broker has run before, so it ignores .bootstrap.yaml: use rpk cluster config set"
        )
    return cause
