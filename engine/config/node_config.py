"""`NodeConfig`: a broker's typed and validated settings from redpanda.yaml."""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from pathlib import Path

from engine.config.address import (
    ADDRESS_KEYS,
    AUTHENTICATION_METHODS,
    UNSPECIFIED,
    Address,
    Listener,
    TlsConfig,
    read_address,
    read_listener,
    read_seed,
    read_tls,
)
from engine.config.errors import ConfigError
from engine.config.overrides import apply_sets
from engine.config.properties.unsupported import UNSUPPORTED
from engine.config.proxy_config import INERT as PROXY_INERT
from engine.config.proxy_config import PROXY_PORT, ProxyConfig, read_client
from engine.config.registry_config import AUTHENTICATION_METHODS as REGISTRY_METHODS
from engine.config.registry_config import REGISTRY_PORT, RegistryConfig, read_replication_factor
from engine.config.section import Section, Warnings
from engine.config.yaml_file import boolean_of, read_yaml_mapping
from engine.config.yaml_values import Plain

KAFKA_PORT = 9092
ADMIN_PORT = 9644
RPC_PORT = 33145
NODE_ID_MAX = 2**31 - 1

INERT_KEYS = {
    "admin_api_doc_dir": "the Admin API does not serve API documentation",
    "coproc_supervisor_server": "the service no longer exists",
    "dashboard_dir": "the service no longer exists",
    "enable_central_config": "cluster properties are always stored centrally",
    "memory_allocation_warning_threshold": "only total memory is limited",
    "node_id_overrides": "a broker's node ID cannot be changed",
    "openssl_config_file": "the system's OpenSSL configuration is used",
    "openssl_module_directory": "the system's OpenSSL configuration is used",
    "storage_failure_injection_config_path": "faults are injected with rpk container or the Admin API",
    "storage_failure_injection_enabled": "faults are injected with rpk container or the Admin API",
    "upgrade_override_checks": "cluster versions are always checked",
}
"""Keys of the redpanda section that are accepted without effect, with the reason."""

_SERVICES = (
    "schema_registry_client",
    "audit_log_client",
)


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeConfig:
    """One node's settings. Listeners are never empty; every list has at least its default entry."""

    file: str
    data_directory: Path
    cloud_storage_cache_directory: Path | None = None
    """Cache for object storage reads, with a subdirectory per broker. None places it in the data directory."""
    node_id: int | None = None
    rack: str | None = None
    seed_servers: tuple[Address, ...] = ()
    empty_seed_starts_cluster: bool = True
    rpc_server: Address
    rpc_server_tls: TlsConfig | None = None
    join_secret_file: Path | None = None
    """File with the shared secret that a broker must prove it knows in order to join."""
    advertised_rpc_api: Address
    kafka_api: tuple[Listener, ...]
    advertised_kafka_api: tuple[Listener, ...]
    """One entry per listener, in the order of `kafka_api` and with the same names."""
    kafka_api_tls: tuple[TlsConfig, ...] = ()
    admin: tuple[Listener, ...]
    admin_api_tls: tuple[TlsConfig, ...] = ()
    schema_registry: RegistryConfig | None = None
    """None: this broker has no Schema Registry."""
    pandaproxy: ProxyConfig | None = None
    """None: this broker has no HTTP Proxy."""
    developer_mode: bool = False
    production_mode: bool = False
    """The file states ``developer_mode: false``, as `rpk redpanda mode production` writes it."""
    recovery_mode_enabled: bool = False
    emergency_disable_data_transforms: bool = False
    """Run no data transforms on this broker."""
    crash_loop_limit: int | None = 5
    upgrade_override_checks: bool = False
    memory_allocation_warning_threshold: int = 131_073
    """Like `upgrade_override_checks`, one of `INERT_KEYS`: it is only reported by the Admin API."""
    verbose_logging_timeout_sec_max: int | None = None
    fips_mode: str = "disabled"
    services: Mapping[str, Mapping[str, Plain] | None] = field(default_factory=dict)
    """Sections other than redpanda and rpk; an empty mapping turns a service on with its defaults."""
    rpk: Mapping[str, Plain] = field(default_factory=dict)
    legacy_cluster_properties: Mapping[str, Plain] = field(default_factory=dict)
    """Unknown keys of the redpanda section: imported into the cluster's properties on first start."""
    warnings: tuple[str, ...] = ()
    """Warnings to log, for example about unknown keys."""

    @property
    def bootstrap_file(self) -> Path:
        """The path of `.bootstrap.yaml`, next to the node file."""
        return Path(self.file).parent / ".bootstrap.yaml"

    @property
    def kafka_methods(self) -> list[str | None]:
        """The `authentication_method` of each Kafka listener."""
        return [listener.authentication_method for listener in self.kafka_api]

    def as_flat(self) -> dict[str, object]:
        """Return the redpanda section as the flat object of the Admin API's node_config response."""
        return {
            "data_directory": str(self.data_directory),
            "cloud_storage_cache_directory": None
            if self.cloud_storage_cache_directory is None
            else str(self.cloud_storage_cache_directory),
            "node_id": self.node_id,
            "rack": self.rack,
            "seed_servers": [
                {"host": {"address": seed.host, "port": seed.port}} for seed in self.seed_servers
            ],
            "empty_seed_starts_cluster": self.empty_seed_starts_cluster,
            "rpc_server": _flat(self.rpc_server),
            "rpc_server_tls": None if self.rpc_server_tls is None else _flat_tls(self.rpc_server_tls),
            "join_secret_file": None if self.join_secret_file is None else str(self.join_secret_file),
            "advertised_rpc_api": _flat(self.advertised_rpc_api),
            "kafka_api": [_flat_listener(listener) for listener in self.kafka_api],
            "advertised_kafka_api": [_flat_listener(listener) for listener in self.advertised_kafka_api],
            "kafka_api_tls": [_flat_tls(tls) for tls in self.kafka_api_tls],
            "admin": [_flat_listener(listener) for listener in self.admin],
            "admin_api_tls": [_flat_tls(tls) for tls in self.admin_api_tls],
            "developer_mode": self.developer_mode,
            "recovery_mode_enabled": self.recovery_mode_enabled,
            "emergency_disable_data_transforms": self.emergency_disable_data_transforms,
            "crash_loop_limit": self.crash_loop_limit,
            "upgrade_override_checks": self.upgrade_override_checks,
            "memory_allocation_warning_threshold": self.memory_allocation_warning_threshold,
            "fips_mode": self.fips_mode,
        }


def _flat(address: Address) -> dict[str, object]:
    return {"address": address.host, "port": address.port}


def _flat_listener(listener: Listener) -> dict[str, object]:
    flat: dict[str, object] = {"name": listener.name, **_flat(listener.address)}
    if listener.authentication_method is not None:
        flat["authentication_method"] = listener.authentication_method
    return flat


def _flat_tls(tls: TlsConfig) -> dict[str, object]:
    return {
        "name": tls.name,
        "enabled": tls.enabled,
        "cert_file": tls.cert_file,
        "key_file": tls.key_file,
        "truststore_file": tls.truststore_file,
        "require_client_auth": tls.require_client_auth,
    }


def _listeners(
    section: Section, key: str, port: int, methods: Sequence[str] = AUTHENTICATION_METHODS
) -> tuple[Listener, ...]:
    items = section.sections(key)
    if not items:
        return (Listener(name="", address=Address(host="127.0.0.1", port=port)),)
    listeners = tuple(read_listener(item, default_port=port, methods=methods) for item in items)
    _reject_duplicates(section, key, [listener.name for listener in listeners], "name")
    used = [str(listener.address) for listener in listeners if listener.address.port]
    _reject_duplicates(section, key, used, "address and port")
    return listeners


def _reject_duplicates(section: Section, key: str, items: Sequence[str], label: str) -> None:
    seen: set[str] = set()
    for item in items:
        if item in seen:
            raise section.invalid(
                key, f"has {item or 'an unnamed entry'!r} twice", f"give each entry a unique {label}"
            )
        seen.add(item)


def _advertised(
    section: Section,
    listeners: tuple[Listener, ...],
    key: str = "advertised_kafka_api",
    port: int = KAFKA_PORT,
    *,
    of: str = "kafka_api",
) -> tuple[Listener, ...]:
    """Return the advertised address of each of `listeners`, in order. `of` is the key that defines the listeners."""
    configured = [read_listener(item, default_port=port) for item in section.sections(key) or ()]
    _reject_duplicates(section, key, [entry.name for entry in configured], "name")
    by_name = {entry.name: entry for entry in configured}
    names = {listener.name for listener in listeners}
    for name in by_name:
        if name not in names:
            raise section.conflict(
                key,
                f"refers to listener {name!r}, which is not defined in {of}",
                f"use a listener name from {of}",
            )
    advertised = tuple(_without_trailing_dot(by_name.get(listener.name, listener)) for listener in listeners)
    for entry in advertised:
        if entry.address.host in UNSPECIFIED:
            raise section.conflict(
                key,
                f"clients cannot connect to {entry.address.host}",
                f"set {key} to a host name or IP that clients can reach",
            )
    return advertised


def _without_trailing_dot(listener: Listener) -> Listener:
    """Remove the host's trailing dot. Kubernetes adds one, and Java clients cannot use such names with TLS."""
    address = listener.address
    return replace(listener, address=replace(address, host=address.host.removesuffix(".")))


def _tls(section: Section, key: str, listeners: tuple[Listener, ...]) -> tuple[TlsConfig, ...]:
    configs = tuple(read_tls(item) for item in section.sections(key) or ())
    _reject_duplicates(section, key, [tls.name for tls in configs], "name")
    names = {listener.name for listener in listeners}
    for tls in configs:
        if tls.name not in names:
            raise section.conflict(
                key, f"refers to undefined listener {tls.name!r}", "use the name of an existing listener"
            )
        if tls.enabled and not (tls.cert_file and tls.key_file):
            raise section.conflict(key, "is enabled without a certificate", "set cert_file and key_file")
    return configs


def _registry(values: Mapping[str, Plain], root: Section, warnings: Warnings) -> RegistryConfig | None:
    """Read the `schema_registry` section. An empty or null section enables the registry with its defaults."""
    if "schema_registry" not in values:
        return None
    section = root.section("schema_registry") or Section({}, "schema_registry", warnings)
    api = _listeners(section, "schema_registry_api", REGISTRY_PORT, REGISTRY_METHODS)
    if section.raw("api_doc_dir") is not None:
        warnings.add(
            f"{warnings.file}: {section.key('api_doc_dir')} is accepted without effect: the Schema Registry does not serve API documentation"
        )
    config = RegistryConfig(
        api=api,
        api_tls=_tls(section, "schema_registry_api_tls", api),
        replication_factor=read_replication_factor(section),
        mode_mutability=section.boolean("mode_mutability", default=True),
    )
    section.finish()
    return config


def _proxy(values: Mapping[str, Plain], root: Section, warnings: Warnings) -> ProxyConfig | None:
    """Read the `pandaproxy` section. An empty or null section enables the proxy with its defaults."""
    client = read_client(root.section("pandaproxy_client"), warnings)
    if "pandaproxy" not in values:
        return None
    section = root.section("pandaproxy") or Section({}, "pandaproxy", warnings)
    api = _listeners(section, "pandaproxy_api", PROXY_PORT, REGISTRY_METHODS)
    key = "advertised_pandaproxy_api"
    configured = {item.text("name", "") for item in section.sections(key) or ()}
    named = tuple(entry for entry in api if entry.name in configured)
    section.warn_inert(PROXY_INERT)
    config = ProxyConfig(
        api=api,
        api_tls=_tls(section, "pandaproxy_api_tls", api),
        advertised=_advertised(section, named, key, PROXY_PORT, of="pandaproxy_api"),
        consumer_instance_timeout_ms=section.integer(
            "consumer_instance_timeout_ms", 300_000, minimum=1_000, maximum=86_400_000
        )
        or 0,
        client=client,
    )
    section.finish()
    return config


def _address(section: Section, key: str, default: Address) -> Address:
    inner = section.section(key)
    if inner is None:
        return default
    inner.reject_unknown((*ADDRESS_KEYS, "name"))
    return read_address(inner, default_port=default.port)


def _advertised_rpc(
    section: Section, rpc_server: Address, seeds: Sequence[Address], kafka: Sequence[Listener]
) -> Address:
    """Return the RPC address to advertise to other brokers.

    A broker without seeds that listens on all interfaces defaults to its advertised Kafka host; the address
    is unused until another broker joins. With seeds it must be explicit, because a wrong guess would prevent
    cluster formation.
    """
    key = "advertised_rpc_api"
    configured = section.section(key) is not None
    address = _address(section, key, rpc_server)
    if address.host in UNSPECIFIED and not configured and not seeds:
        return Address(host=kafka[0].address.host, port=address.port)
    if address.host in UNSPECIFIED:
        raise (section.invalid if configured else section.conflict)(
            key,
            f"other brokers cannot connect to {address.host}",
            "set advertised_rpc_api to a host name or IP of this host that other brokers can reach",
        )
    return address


def _seeds(section: Section) -> tuple[Address, ...]:
    seeds = tuple(read_seed(item) for item in section.sections("seed_servers") or ())
    _reject_duplicates(section, "seed_servers", [str(seed) for seed in seeds], "address")
    return seeds


def _with_inert_values(config: NodeConfig, section: Section) -> NodeConfig:
    """Add the keys that are only reported. An invalid value keeps the default: it must not prevent a start."""
    with suppress(ConfigError):
        override = section.boolean("upgrade_override_checks", default=False)
        config = replace(config, upgrade_override_checks=override)
    with suppress(ConfigError):
        if threshold := section.integer(
            "memory_allocation_warning_threshold", None, minimum=1, maximum=2**40
        ):
            config = replace(config, memory_allocation_warning_threshold=threshold)
    return config


def node_config(
    values: Mapping[str, Plain], *, file: str, cluster_names: frozenset[str] = frozenset()
) -> NodeConfig:
    """Validate the node file's mapping and convert it to a `NodeConfig`.

    Keys of the redpanda section that are in `cluster_names` (the cluster properties) are collected in
    `legacy_cluster_properties`; other unknown keys produce warnings, or an error in a listener or TLS entry.
    Raises `ConfigError`.
    """
    warnings = Warnings(file=file)
    root = Section(values, "", warnings)
    section = root.section("redpanda") or Section({}, "redpanda", warnings)
    directory = section.text("data_directory", None)
    if not directory:
        raise section.invalid("data_directory", "is missing", "set it to the directory for the broker's data")
    kafka_api = _listeners(section, "kafka_api", KAFKA_PORT)
    admin = _listeners(section, "admin", ADMIN_PORT)
    rpc_server = _address(section, "rpc_server", Address(host="127.0.0.1", port=RPC_PORT))
    seeds = _seeds(section)
    advertised_kafka_api = _advertised(section, kafka_api)
    rpc_tls = section.section("rpc_server_tls")
    join_secret = section.text("join_secret_file", None)
    cache_directory = section.text("cloud_storage_cache_directory", None)
    for key, reason in INERT_KEYS.items():
        if section.raw(key) not in (None, False, [], "") and boolean_of(section.raw(key)) is not False:
            warnings.add(f"{file}: {section.key(key)} is accepted without effect: {reason}")
    services: dict[str, Mapping[str, Plain] | None] = {}
    for name in _SERVICES:
        if name in values:
            inner = root.section(name)
            services[name] = inner.unread() if inner is not None else None
    registry = _registry(values, root, warnings)
    proxy = _proxy(values, root, warnings)
    rpk = root.section("rpk")
    config = NodeConfig(
        file=file,
        data_directory=Path(directory).absolute(),
        cloud_storage_cache_directory=Path(cache_directory).absolute() if cache_directory else None,
        node_id=section.integer("node_id", None, minimum=0, maximum=NODE_ID_MAX),
        rack=section.text("rack", None),
        seed_servers=seeds,
        empty_seed_starts_cluster=section.boolean("empty_seed_starts_cluster", default=True),
        rpc_server=rpc_server,
        rpc_server_tls=read_tls(rpc_tls) if rpc_tls is not None else None,
        join_secret_file=Path(join_secret).absolute() if join_secret else None,
        advertised_rpc_api=_advertised_rpc(section, rpc_server, seeds, advertised_kafka_api),
        kafka_api=kafka_api,
        advertised_kafka_api=advertised_kafka_api,
        kafka_api_tls=_tls(section, "kafka_api_tls", kafka_api),
        admin=admin,
        admin_api_tls=_tls(section, "admin_api_tls", admin),
        schema_registry=registry,
        pandaproxy=proxy,
        developer_mode=section.boolean("developer_mode", default=False),
        production_mode=not section.boolean("developer_mode", default=True),
        recovery_mode_enabled=section.boolean("recovery_mode_enabled", default=False),
        emergency_disable_data_transforms=section.boolean("emergency_disable_data_transforms", default=False),
        crash_loop_limit=section.integer(  # null disables the limit
            "crash_loop_limit", None if "crash_loop_limit" in section else 5, minimum=0, maximum=1_000_000
        ),
        verbose_logging_timeout_sec_max=section.integer(
            "verbose_logging_timeout_sec_max", None, minimum=1, maximum=2**31
        ),
        fips_mode=section.word("fips_mode", "disabled", ("disabled", "permissive", "enabled")) or "disabled",
        services=services,
        rpk=rpk.unread() if rpk is not None else {},
        legacy_cluster_properties={
            name: value
            for name, value in section.unread().items()
            if name in cluster_names or name in UNSUPPORTED
        },
        warnings=(),
    )
    section.ignore(*config.legacy_cluster_properties)
    section.finish(sorted(cluster_names))
    root.finish()
    return replace(_with_inert_values(config, section), warnings=tuple(warnings.lines))


def load_node_config(
    path: Path, *, sets: Sequence[str] = (), cluster_names: frozenset[str] = frozenset()
) -> NodeConfig:
    """Read redpanda.yaml at `path`, apply ``section.key=value`` settings, and check all of it.

    Raises `ConfigError` with file, key, problem and fix.
    """
    values = apply_sets(read_yaml_mapping(path), sets)
    return node_config(values, file=str(path.absolute()), cluster_names=cluster_names)
