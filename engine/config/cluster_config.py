"""Validation of cluster properties, and `ClusterConfig`, a shard's view of their effective values.

The controller stores the overrides and passes them to `replace`; other components read `values`. Unknown
properties are stored and returned unchanged, so that export and import between clusters lose nothing.
"""

import re
from collections.abc import Iterable, Mapping
from contextlib import suppress
from types import MappingProxyType

from engine.config.broker_overrides import BROKER_OVERRIDES, PER_BROKER, parse_override
from engine.config.errors import InvalidProperty
from engine.config.properties import kafka, logs, object_storage, services, system, tuning_hints
from engine.config.property import ClusterProperty, PropertyValue
from engine.config.raft_timing import ELECTION_TIMEOUT, HEARTBEAT_INTERVAL, RaftTiming
from engine.config.storage_providers import AZURE, service_provider
from engine.config.url_credentials import mask_setting, with_stored_credentials

CLUSTER_PROPERTIES: Mapping[str, ClusterProperty] = MappingProxyType(
    {
        entry.name: entry
        for entry in sorted(
            kafka.PROPERTIES
            + logs.PROPERTIES
            + system.PROPERTIES
            + services.PROPERTIES
            + object_storage.PROPERTIES
            + tuning_hints.PROPERTIES,
            key=lambda row: row.name,
        )
    }
)
"""Every property the engine knows, by name, in alphabetical order."""

_ALIASES = {alias: entry.name for entry in CLUSTER_PROPERTIES.values() for alias in entry.aliases}
PROPERTY_NAMES = frozenset(CLUSTER_PROPERTIES) | frozenset(_ALIASES)
"""Names and aliases."""

DEFAULT_REPLICATIONS = "default_topic_replications"
SAFE_REPLICATIONS = 3
"""The default of that property once the cluster has as many hosts."""
UNKNOWN_STORED_MAX = 256
"""Maximum number of unknown properties that a cluster stores."""
SECRET_SHOWN = "[secret]"  # displayed in place of a secret value
_LEGAL_NAME = re.compile(r"[a-z][a-z0-9_]{0,127}", re.ASCII)


def canonical(name: str) -> str:
    """Resolve an alias to the property's name; return other names unchanged."""
    return _ALIASES.get(name, name)


def _coerce_unknown(name: str, raw: object) -> PropertyValue:
    """Validate the value of an unknown property, which may be any scalar or list of strings."""
    if not _LEGAL_NAME.fullmatch(name):
        raise InvalidProperty(name[:128], "Unknown property")
    if raw is None or isinstance(raw, (bool, int, float)):
        return raw
    if isinstance(raw, str) and len(raw) <= 4096:
        return raw
    if (
        isinstance(raw, list)
        and len(raw) <= 100
        and all(isinstance(item, str) and len(item) <= 1000 for item in raw)
    ):
        return list(raw)
    raise InvalidProperty(name, "Unknown property")


def coerce_property(name: str, raw: object) -> PropertyValue:
    """Convert `raw` to the type of the property or alias `name`. Raises `InvalidProperty`."""
    entry = CLUSTER_PROPERTIES.get(canonical(name))
    return _coerce_unknown(name, raw) if entry is None else entry.coerce(raw)


def bucket_name(values: Mapping[str, object]) -> str | None:
    """Return the configured bucket (on Azure, the container), or None."""
    provider = service_provider(values.get("cloud_storage_azure_storage_account"))
    name = str(values.get(provider.bucket_property) or "")
    return (name if bucket_directory(name) else name.rstrip("/")) or None


def bucket_directory(bucket: str) -> str | None:
    """Return the path if the bucket is a directory, or None if it is in an object store."""
    if bucket.startswith("/"):
        return bucket
    return bucket.removeprefix("file://") if bucket.startswith("file:///") else None


BUCKET_PROPERTIES = (
    "cloud_storage_enabled",
    "cloud_storage_bucket",
    "cloud_storage_access_key",
    "cloud_storage_secret_key",
    "cloud_storage_credentials_source",
    "cloud_storage_azure_storage_account",
    "cloud_storage_azure_container",
)
"""Properties that may be required to access the bucket."""


def _bucket_config_error(values: Mapping[str, object]) -> str | None:
    """Return a message naming the properties still needed to use the bucket, or None."""
    bucket = bucket_name(values)
    provider = service_provider(values.get("cloud_storage_azure_storage_account"))
    if bucket is None:
        return f"object storage needs a {provider.bucket_term}: set {provider.bucket_property} too"
    source = values.get("cloud_storage_credentials_source") or "config_file"
    has_keys = values.get("cloud_storage_access_key") and values.get("cloud_storage_secret_key")
    if bucket_directory(bucket) is not None or provider is AZURE or source != "config_file" or has_keys:
        return None
    return (
        f"the bucket {bucket} needs keys: set cloud_storage_access_key and cloud_storage_secret_key first, "
        "or cloud_storage_credentials_source"
    )


def _as_list(value: PropertyValue) -> list[str]:
    return value if isinstance(value, list) else []


def _unmasked(name: str, raw: object, current: Mapping[str, PropertyValue]) -> object:
    """Restore the credentials of a URL that a client read masked and sent back. Raises `InvalidProperty`."""
    try:
        return with_stored_credentials(raw, current.get(canonical(name)))
    except ValueError as error:
        raise InvalidProperty(name, str(error)) from None


def check_change(
    upsert: Mapping[str, object], remove: Iterable[str], current: Mapping[str, PropertyValue] | None = None
) -> tuple[dict[str, PropertyValue], list[str], dict[str, str]]:
    """Validate a change and return (typed values by canonical name, canonical names to remove, errors by
    given name).

    `current` holds the existing overrides, for checks that involve several properties.
    """
    values: dict[str, PropertyValue] = {}
    errors: dict[str, str] = {}
    for name, raw in upsert.items():
        try:
            values[canonical(name)] = coerce_property(name, _unmasked(name, raw, current or {}))
        except InvalidProperty as error:
            errors[name] = error.message
    for item in _as_list(values.get(BROKER_OVERRIDES)):
        parsed = parse_override(item)
        if parsed is not None:
            try:
                coerce_property(parsed.name, parsed.text)
            except InvalidProperty as error:
                errors[BROKER_OVERRIDES] = f"{parsed.name}: {error.message}"
    removed = [canonical(name) for name in remove]
    stored_unknown = {
        name for name in current or () if name not in CLUSTER_PROPERTIES and name not in removed
    }
    new_unknown = [name for name in values if name not in CLUSTER_PROPERTIES and name not in stored_unknown]
    for name in new_unknown[max(UNKNOWN_STORED_MAX - len(stored_unknown), 0) :]:
        errors[name] = (
            f"Unknown property; the limit of {UNKNOWN_STORED_MAX} stored unknown properties is reached"
        )
    after = {name: value for name, value in (current or {}).items() if name not in removed} | values
    bucket_error = _bucket_config_error(after) if after.get("cloud_storage_enabled") is True else None
    if bucket_error is not None:
        errors.update({name: bucket_error for name in BUCKET_PROPERTIES if name in upsert or name in removed})
    if after.get("iceberg_enabled") is True and after.get("cloud_storage_enabled") is not True:
        changed = [
            name for name in ("iceberg_enabled", "cloud_storage_enabled") if name in upsert or name in removed
        ]
        errors.update(
            dict.fromkeys(changed, "Iceberg tables need object storage: set cloud_storage_enabled=true too")
        )
    is_rest_catalog = after.get("iceberg_catalog_type") == "rest"
    if (
        after.get("iceberg_enabled") is True
        and is_rest_catalog
        and not after.get("iceberg_rest_catalog_endpoint")
    ):
        names = ("iceberg_enabled", "iceberg_catalog_type", "iceberg_rest_catalog_endpoint")
        changed = [name for name in names if name in upsert or name in removed]
        errors.update(dict.fromkeys(changed, "a REST catalog needs iceberg_rest_catalog_endpoint"))
    changed = [name for name in (ELECTION_TIMEOUT, HEARTBEAT_INTERVAL) if name in values or name in removed]
    if changed:
        refusal = RaftTiming.of(after).refusal()
        if refusal is not None:
            errors.update(dict.fromkeys(changed, refusal))
    return values, removed, errors


def without_effect(values: Mapping[str, PropertyValue]) -> dict[str, str]:
    """Return the reason, by name, for each of `values` that has no effect. Default values are not reported."""
    reasons = {}
    for name, value in values.items():
        entry = CLUSTER_PROPERTIES.get(name)
        if entry is None:
            reasons[name] = "unknown to this version; stored for other versions"
        elif entry.inert is not None and value != entry.default:
            reasons[name] = entry.inert
    return reasons


def schema() -> dict[str, object]:
    """Return the body of GET /v1/cluster_config/schema."""
    return {"properties": {name: entry.schema() for name, entry in CLUSTER_PROPERTIES.items()}}


def overrides_of(listed: object, node_id: int) -> dict[str, PropertyValue]:
    """Return a broker's typed values from the `broker_overrides` list, skipping invalid items."""
    values: dict[str, PropertyValue] = {}
    for item in listed if isinstance(listed, list) else []:
        parsed = parse_override(str(item))
        if parsed is not None and parsed.node_id == node_id and parsed.name in PER_BROKER:
            with suppress(InvalidProperty):
                values[parsed.name] = coerce_property(parsed.name, parsed.text)
    return values


class ClusterConfig:
    """A shard's live view of the cluster properties. `replace` updates it in place."""

    def __init__(self, overrides: Mapping[str, object] | None = None, version: int = 0) -> None:
        self.node_id: int | None = None
        """The broker whose `broker_overrides` apply. Set once it is known; takes effect at the next `replace`."""
        self._hosts = 1
        self._values: dict[str, PropertyValue] = {}
        self.values: Mapping[str, PropertyValue] = MappingProxyType(self._values)
        """Property name → effective typed value, live."""
        self.overrides: dict[str, PropertyValue] = {}
        """The explicitly set properties, typed, by canonical name."""
        self.invalid: list[str] = []
        self.unknown: list[str] = []
        self.version = 0
        self._startup_values: dict[str, PropertyValue] = {}
        self.replace(overrides or {}, version)
        self.mark_started()

    def mark_started(self) -> None:
        """Record the current values as the startup values, with which `needs_restart` compares."""
        self._startup_values = dict(self._values)

    def replace(self, overrides: Mapping[str, object], version: int) -> None:
        """Replace the stored overrides with those of `version`. An invalid value falls back to the default."""
        self.overrides, self.invalid, self.unknown = {}, [], []
        for name, raw in overrides.items():
            known = canonical(name)
            try:
                self.overrides[known] = coerce_property(known, raw)
            except InvalidProperty:
                self.invalid.append(name)
        if RaftTiming.of(self.overrides).refusal() is not None:  # concurrent changes, each valid alone
            self.invalid += [
                name for name in (ELECTION_TIMEOUT, HEARTBEAT_INTERVAL) if self.overrides.pop(name, None)
            ]
        self._values.clear()
        for name, entry in CLUSTER_PROPERTIES.items():
            self._values[name] = self.overrides.get(name, entry.default)
        for name, value in self.overrides.items():
            self._values.setdefault(name, value)
        if self.node_id is not None:
            self._values.update(overrides_of(self.overrides.get(BROKER_OVERRIDES), self.node_id))
        self.set_hosts(self._hosts)
        self.version = version

    def set_hosts(self, hosts: int) -> None:
        """Set the number of the cluster's hosts, on which the default replication factor depends."""
        self._hosts = hosts
        default = SAFE_REPLICATIONS if hosts >= SAFE_REPLICATIONS else 1
        self._values[DEFAULT_REPLICATIONS] = self.overrides.get(DEFAULT_REPLICATIONS, default)

    @property
    def needs_restart(self) -> bool:
        """Whether a property that is read only at startup has changed since then."""
        return bool(self.pending_restart)

    @property
    def pending_restart(self) -> list[str]:
        """The properties that are read only at startup and have changed since then."""
        return [
            name
            for name, entry in CLUSTER_PROPERTIES.items()
            if entry.needs_restart and self._values[name] != self._startup_values.get(name)
        ]

    def get(self, name: str) -> PropertyValue:
        """Return the effective value of a property or alias. Raises `InvalidProperty` if it is unknown."""
        known = canonical(name)
        if known not in self._values:
            raise InvalidProperty(name, "Unknown property")
        return self._values[known]

    def cluster_wide(self, name: str) -> PropertyValue:
        """Return a value like `get`, but without this broker's `broker_overrides`."""
        known = canonical(name)
        if known in PER_BROKER:
            return self.overrides.get(known, CLUSTER_PROPERTIES[known].default)
        return self.get(name)

    def integer(self, name: str) -> int:
        """Return the effective value of a non-null integer property."""
        value = self.get(name)
        if isinstance(value, bool) or not isinstance(value, int):
            raise InvalidProperty(name, "is not an integer")
        return value

    def boolean(self, name: str) -> bool:
        """Return the effective value of a boolean property; null counts as false."""
        return self.get(name) is True

    def shown(self, *, include_defaults: bool) -> dict[str, PropertyValue]:
        """Return the cluster-wide values by name for display, with secrets masked."""
        source = self._values if include_defaults else self.overrides
        return {name: masked_value(name, self.cluster_wide(name)) for name in sorted(source)}


def masked_value(name: str, value: PropertyValue) -> PropertyValue:
    """Return `SECRET_SHOWN` if the property is secret and set, otherwise `value` without URL credentials."""
    entry = CLUSTER_PROPERTIES.get(name)
    return (
        SECRET_SHOWN if entry is not None and entry.is_secret and value is not None else mask_setting(value)
    )
