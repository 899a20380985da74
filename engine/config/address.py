"""Addresses, listeners and TLS settings of the node file."""

from collections.abc import Sequence
from dataclasses import dataclass, fields

from engine.config.section import Section

UNSPECIFIED = frozenset({"0.0.0.0", "::", "[::]", ""})  # only for comparisons
AUTHENTICATION_METHODS = ("none", "sasl", "mtls_identity")
ADDRESS_KEYS = ("address", "port")
_LISTENER_KEYS = (*ADDRESS_KEYS, "name", "authentication_method")
TLS_VERSIONS = ("v1.0", "v1.1", "v1.2", "v1.3")
_PEM_ONLY, _DEFAULT_CIPHERS = "use cert_file and key_file", "the cipher suites are fixed"
INERT_TLS = {
    "p12_file": _PEM_ONLY,
    "p12_password": _PEM_ONLY,
    "tls_v1_2_cipher_suites": _DEFAULT_CIPHERS,
    "tls_v1_3_cipher_suites": _DEFAULT_CIPHERS,
    "enable_renegotiation": "it cannot be set for a listener",
    "principal_mapping_rules": "the cluster property kafka_mtls_principal_mapping_rules applies",
}
"""Redpanda's keys of a TLS entry that are accepted without effect, with the reason."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Address:
    """Host name or IP, and TCP port (0 lets the system choose, for listeners only)."""

    host: str
    port: int

    def __str__(self) -> str:
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"


@dataclass(frozen=True, slots=True, kw_only=True)
class Listener:
    """A named address. `name` ties together a listener, its advertised address and its TLS settings."""

    name: str
    address: Address
    authentication_method: str | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class TlsConfig:
    """TLS settings of the listener called `name`."""

    name: str
    enabled: bool
    cert_file: str | None
    key_file: str | None
    truststore_file: str | None
    crl_file: str | None
    require_client_auth: bool
    min_tls_version: str | None = None
    """Applies if it is higher than the cluster property `tls_min_version`."""


def read_address(section: Section, *, default_port: int | None, port_min: int = 0) -> Address:
    """Read an address from a mapping with the keys `address` and `port`."""
    host = section.text("address", None)
    if host is None or not host.strip():
        error = section.conflict if host is None else section.invalid  # a later edit may add it
        raise error("address", "is missing", "specify a host name or IP address")
    port = section.integer("port", default_port, minimum=port_min, maximum=65_535)
    if port is None:
        raise section.invalid("port", "is missing", f"specify a port from {port_min} to 65535")
    return Address(host=host.strip(), port=port)


def read_listener(
    section: Section, *, default_port: int, methods: Sequence[str] = AUTHENTICATION_METHODS
) -> Listener:
    """Read a listener, whose `authentication_method` must be one of `methods`."""
    section.reject_unknown(_LISTENER_KEYS)
    method = section.word("authentication_method", None, methods)
    return Listener(
        name=section.text("name", "") or "",
        address=read_address(section, default_port=default_port),
        authentication_method=method,
    )


def read_tls(section: Section) -> TlsConfig:
    section.reject_unknown((*(each.name for each in fields(TlsConfig)), *INERT_TLS))
    enabled = section.boolean("enabled", default=False)
    if enabled and section.raw("principal_mapping_rules") not in (None, "", [], "DEFAULT", ["DEFAULT"]):
        raise section.invalid(
            "principal_mapping_rules",
            "is not supported for a listener",
            "move the rules to the cluster property kafka_mtls_principal_mapping_rules, "
            "and set the listener's authentication_method to mtls_identity",
        )
    section.warn_inert(INERT_TLS)
    return TlsConfig(
        name=section.text("name", "") or "",
        enabled=enabled,
        cert_file=section.text("cert_file", None),
        key_file=section.text("key_file", None),
        truststore_file=section.text("truststore_file", None),
        crl_file=section.text("crl_file", None),
        require_client_auth=section.boolean("require_client_auth", default=False),
        min_tls_version=section.word("min_tls_version", None, TLS_VERSIONS) if enabled else None,
    )


def read_seed(section: Section) -> Address:
    """Read a seed server: ``{host: {address, port}}`` or the short form ``{address, port}``."""
    inner = section.section("host")
    if inner is not None:
        address = read_address(inner, default_port=33_145, port_min=1)
        inner.finish()
        section.ignore("node_id")
    else:
        address = read_address(section, default_port=33_145, port_min=1)
    section.finish()
    return address
