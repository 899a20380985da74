"""Certificates, the admin user and connection settings for a local cluster that requires TLS and
authentication.

`rpk container start --secure` creates such a cluster. One that `rpk security enable` secured later is reached
with the profile that command wrote.
"""

import os
from dataclasses import replace
from typing import TYPE_CHECKING

from rpk.config import rpk_yaml
from rpk.container import local_profile
from rpk.container.addresses import HOST
from rpk.out.errors import RpkError
from rpk.system import files

if TYPE_CHECKING:
    from collections.abc import Mapping
    from typing import Any

    from rpk.config.run import Run
    from rpk.config.settings import Settings
    from rpk.container.cluster import Cluster, Node

USER = "admin"
PROPERTIES = {"enable_sasl": True, "admin_api_require_auth": True, "superusers": [USER]}
"""Bootstrap cluster properties of a secure cluster."""
NAMES = ("localhost", "127.0.0.1", "::1")


def ca_file(cluster: Cluster) -> str:
    """Return the path of the CA certificate that clients must trust."""
    return os.path.join(cluster.directory, "ca.pem")


def node_tls(cluster: Cluster, node: Node) -> dict[str, Any]:
    """Issue a new certificate for a broker, and return the TLS keys for its redpanda.yaml."""
    from rpk.client import authority
    from rpk.client.authority import CertifiedKey

    key_file = os.path.join(cluster.directory, "ca-key.pem")
    certificate, key = files.read_text(ca_file(cluster)), files.read_text(key_file)
    if certificate is None or key is None:
        ca = authority.new_authority("rpk container")
        files.write_text(key_file, ca.key)
        files.write_text(ca_file(cluster), ca.certificate)
    else:
        ca = CertifiedKey(certificate, key)
    issued = authority.new_node(ca, f"broker {node.node_id}", NAMES)
    path = os.path.join(cluster.node_directory(node), "node.pem")
    files.write_text(path, issued.key + issued.certificate)
    listener = {"enabled": True, "cert_file": path, "key_file": path}
    between = {**listener, "truststore_file": ca_file(cluster), "require_client_auth": True}
    return {"kafka_api_tls": [listener], "admin_api_tls": [listener], "rpc_server_tls": between}


def first_user(cluster: Cluster) -> dict[str, str]:
    """Return the environment variable that creates the admin user at the cluster's first start."""
    return {"RP_BOOTSTRAP_USER": f"{USER}:{cluster.password}"} if cluster.password else {}


def profile(cluster: Cluster) -> dict[str, dict[str, Any]]:
    """Return the TLS and SASL settings for each section of the cluster's profile."""
    if not cluster.password:
        return {"kafka_api": {}, "admin_api": {}, "schema_registry": {}}
    tls = {"tls": {"ca_file": ca_file(cluster)}}
    sasl = {"user": USER, "password": cluster.password, "mechanism": cluster.mechanism}
    return {"kafka_api": {**tls, "sasl": sasl}, "admin_api": tls, "schema_registry": tls}


def with_profile_credentials(cluster: Cluster, environment: Mapping[str, str]) -> Cluster:
    """Return the cluster with the credentials from its profile, since the password may have changed after creation."""
    if not cluster.password:
        return cluster
    try:
        file = local_profile.load(environment)
        own = (each for each in local_profile.owned(cluster, file) if each["name"] == cluster.profile)
        current = rpk_yaml.settings_of(next(own, {}), file.path)
    except RpkError:  # reported when the profile is written
        return cluster
    if current.get("user") != USER or not current.get("pass"):
        return cluster
    return replace(
        cluster, password=current["pass"], mechanism=current.get("sasl.mechanism") or cluster.mechanism
    )


def _settings_or_defaults(run: Run) -> Settings:
    """Return the run's settings, or the defaults if they are invalid, so that the local cluster stays manageable."""
    from rpk.config.settings import Settings

    try:
        return run.settings
    except RpkError as error:
        run.debug(error.message)
        return Settings({})


def has_profile(run: Run, cluster: Cluster) -> bool:
    """Return whether the current settings point at this cluster with credentials, as after `rpk security enable`."""
    current = _settings_or_defaults(run)
    if cluster.password or not current.text("user") or current.is_default("admin.hosts"):
        return False
    return set(current.admin_addresses) == {f"{HOST}:{node.ports.admin}" for node in cluster.nodes}


def _secured_settings(run: Run, cluster: Cluster) -> Settings | None:
    """Return the settings that `rpk security enable` wrote for the cluster, whichever profile is selected."""
    from rpk.config.resolve import resolve_profile
    from rpk.config.run import Options

    if has_profile(run, cluster):
        return run.settings
    try:
        name = local_profile.secured(cluster, local_profile.load(run.environment))
        return resolve_profile(name, Options(), run.environment) if name else None
    except RpkError as error:
        run.debug(error.message)
        return None


def settings(run: Run, cluster: Cluster) -> Settings:
    """Return the run's settings with this cluster's addresses, TLS and credentials instead of the selected profile's."""
    from rpk.config.settings import Settings, Value

    ports = [node.ports for node in cluster.nodes]
    own = {
        "brokers": ",".join(f"{HOST}:{each.kafka}" for each in ports),
        "admin.hosts": ",".join(f"{HOST}:{each.admin}" for each in ports),
        "registry.hosts": ",".join(f"{HOST}:{each.schema_registry}" for each in ports),
    }
    secured = _secured_settings(run, cluster)
    base = secured or _settings_or_defaults(run)
    dropped = () if secured else ("user", "pass", "sasl.", "tls.", "admin.tls.", "registry.")
    values = {name: value for name, value in base.values.items() if not name.startswith(dropped)}
    if cluster.password and not secured:
        own |= {"user": USER, "pass": cluster.password, "sasl.mechanism": cluster.mechanism}
        for prefix in ("tls.", "admin.tls.", "registry.tls."):
            own |= {f"{prefix}enabled": "true", f"{prefix}ca": ca_file(cluster)}
    values |= {name: Value(text=text, source="rpk container") for name, text in own.items()}
    return Settings(values, profile=base.profile, path=base.path)
