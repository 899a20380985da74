"""Initial properties of a new cluster, from legacy keys of the node file, `.bootstrap.yaml` and ``--mode``."""

from collections.abc import Mapping
from pathlib import Path
from types import MappingProxyType

from engine.base.paths import exists
from engine.config.cluster_config import CLUSTER_PROPERTIES, canonical, check_change
from engine.config.errors import ConfigError
from engine.config.node_config import NodeConfig
from engine.config.properties.unsupported import unsupported_errors
from engine.config.property import PropertyValue
from engine.config.yaml_file import boolean_of, integer_of, read_yaml_mapping

DEV_CONTAINER: Mapping[str, PropertyValue] = MappingProxyType(
    {
        "auto_create_topics_enabled": True,
        "group_topic_partitions": 3,
        "storage_min_free_bytes": 10 * 2**20,
        "fetch_reads_debounce_timeout": 10,
        "group_initial_rebalance_delay": 0,
        "log_segment_size_min": 1,
        "write_caching_default": "true",
    }
)
"""The properties that ``--mode dev-container`` sets."""
_SCRAM_NAMES = ("SCRAM-SHA-256", "SCRAM-SHA-512")


def first_start_properties(node: NodeConfig) -> dict[str, PropertyValue]:
    """Return the overrides of a new cluster; `.bootstrap.yaml` takes precedence over legacy keys. Raises
    `ConfigError`.
    """
    properties = _checked(node.legacy_cluster_properties, node.file, "redpanda.")
    try:
        has_file = exists(node.bootstrap_file)
    except OSError:
        has_file = True  # reading it reports the cause
    if has_file:
        properties |= read_bootstrap(node.bootstrap_file)
    return properties


def read_bootstrap(path: Path) -> dict[str, PropertyValue]:
    """Read typed properties from a flat ``property: value`` file. Raises `ConfigError`."""
    return _checked(read_yaml_mapping(path), str(path), "")


def _checked(raw: Mapping[str, object], file: str, prefix: str) -> dict[str, PropertyValue]:
    values, _, errors = check_change({name: _typed(name, value) for name, value in raw.items()}, ())
    for name, message in (errors | unsupported_errors(values, {})).items():
        raise ConfigError(file, prefix + name, message, "correct or remove it")
    return values


def _typed(name: str, value: object) -> object:
    """Convert a YAML value to its property's type, or return it unchanged for validation to reject."""
    entry = CLUSTER_PROPERTIES.get(canonical(name))
    if entry is None:
        return value
    converted: object = None
    if entry.kind == "boolean" or "true" in entry.enum_values:
        converted = boolean_of(value)
    elif entry.kind in ("integer", "number"):
        converted = integer_of(value)
    elif entry.name == "sasl_mechanisms" and isinstance(value, str | list):
        # Compose files use the client-side names; the broker's SCRAM covers both hashes.
        names = [str(item) for item in (value if isinstance(value, list) else [value])]
        converted = list(dict.fromkeys("SCRAM" if item in _SCRAM_NAMES else item for item in names))
    elif entry.kind == "array" and isinstance(value, list):
        converted = [entry.text(item) if isinstance(item, int | float) else item for item in value]
    return value if converted is None else converted
