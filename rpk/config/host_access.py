"""The CA and credentials with which root on a broker's host reaches its own cluster."""

import os
from collections.abc import Mapping

from rpk.config.yaml_file import read_mapping

LOGIN_FILE = "host_login"
"""`USER:PASSWORD:MECHANISM`, next to redpanda.yaml. Bootstrap writes it, readable only by root."""
AGENT_UNIT = "rpk-agent.service"
AGENT_VARIABLES, AGENT_CA = "/etc/redpanda/agent-host.env", "/etc/redpanda/agent-ca.pem"
"""The agent's copies of the login and the CA."""
SOURCE = "the broker on this host"
_TLS_PREFIXES = ("tls.", "admin.tls.", "registry.tls.")
ADDRESSES = ("brokers", "admin.hosts", "registry.hosts")
_LOGIN = ("user", "pass", "sasl.mechanism")


def host_values(path: str, node: Mapping[str, str], others: Mapping[str, str]) -> dict[str, str]:
    """Return the settings that the broker of the redpanda.yaml at `path` needs, as far as this user can read them.

    `node` are the settings from that file, and `others` those from all other sources. Nothing is returned if they
    name other addresses or configure TLS, so the password only goes to brokers with a certificate from the cluster's CA.
    """
    given = {**node, **others}
    if (
        not node
        or any(name in others for name in ADDRESSES)
        or any(name.startswith(_TLS_PREFIXES) for name in given)
    ):
        return {}
    content = read_mapping(path) or {}
    section, rpk = content.get("redpanda"), content.get("rpk") or {}
    if (rpk.get("kafka_api") or {}).get("brokers") or (rpk.get("admin_api") or {}).get("addresses"):
        return {}
    directory = section.get("data_directory") if isinstance(section, dict) else None
    ca_file = os.path.join(str(directory), "tls", "ca.pem")
    if not directory or not os.access(ca_file, os.R_OK):
        return {}
    values = {
        f"{prefix}{key}": value
        for prefix in _TLS_PREFIXES
        for key, value in (("enabled", "true"), ("ca", ca_file))
    }
    if not any(name in given for name in _LOGIN):
        values |= _login(os.path.join(os.path.dirname(path), LOGIN_FILE))
    return values


def _login(path: str) -> dict[str, str]:
    try:
        with open(path, encoding="utf-8") as file:
            return dict(zip(_LOGIN, file.read().strip().split(":"), strict=True))
    except OSError, ValueError:  # not root, or not a bootstrapped host: connect without credentials
        return {}
