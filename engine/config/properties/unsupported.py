"""Redpanda's properties that have no effect here, and whose values can promise to keep records or to limit access.

Such a value is rejected when it is set. Harmless ones are stored like those of any unknown property, so that
exported configurations can be imported. A value that an earlier release stored stays, and has no effect.
"""

from collections.abc import Callable, Mapping
from typing import NamedTuple

from engine.config.properties import kafka
from engine.config.yaml_file import boolean_of
from engine.model.config_value import whole_number

_INTERNAL_FACTOR = "internal_topic_replication_factor"
_UNLIMITED_MS = 9_223_372_036_854
"""Redpanda's longest duration."""


class Unsupported(NamedTuple):
    is_unsafe: Callable[[object, Mapping[str, object]], bool]
    """Whether a value that is not null is unsafe, given all the cluster's overrides."""
    fix: str


def _is_on(value: object, _cluster: Mapping[str, object]) -> bool:
    return boolean_of(value) is True


def _number(value: object) -> int:
    return whole_number(str(value)) or 0


def _items(value: object) -> list[str]:
    return [str(each).strip() for each in (value if isinstance(value, list) else [value])]


def _exceeds_internal_factor(value: object, cluster: Mapping[str, object]) -> bool:
    factor = cluster.get(
        _INTERNAL_FACTOR, next(row.default for row in kafka.TOPICS if row.name == _INTERNAL_FACTOR)
    )
    return _number(value) > _number(factor)


UNSUPPORTED: Mapping[str, Unsupported] = {
    "audit_log_replication_factor": Unsupported(_exceeds_internal_factor, f"raise {_INTERNAL_FACTOR}"),
    "cloud_storage_attempt_cluster_restore_on_bootstrap": Unsupported(
        _is_on, "start the cluster without it, then run rpk cluster storage restore start"
    ),
    "cloud_storage_credentials_host": Unsupported(
        lambda value, _: value not in ("", "null"),
        "set cloud_storage_access_key and cloud_storage_secret_key",
    ),
    "iceberg_default_catalog_namespace": Unsupported(
        lambda value, _: _items(value) != ["redpanda"],
        "tables are in the namespace redpanda, so give each cluster its own catalog or warehouse",
    ),
    "iceberg_disable_automatic_snapshot_expiry": Unsupported(
        _is_on, "set the property gc.enabled=false on each table"
    ),
    "kafka_connections_max_overrides": Unsupported(
        lambda value, _: any(each.endswith(":0") for each in _items(value)),
        "block an address with a DENY ACL or a firewall",
    ),
    "kafka_enable_partition_reassignment": Unsupported(
        lambda value, _: boolean_of(value) is False, "limit who may alter the cluster with ACLs"
    ),
    "log_disable_housekeeping_for_tests": Unsupported(_is_on, "set retention.ms=-1 on each topic"),
    "max_compaction_lag_ms": Unsupported(
        lambda value, _: (_number(value) or _UNLIMITED_MS) < _UNLIMITED_MS,
        "set max.compaction.lag.ms on each topic",
    ),
    "min_compaction_lag_ms": Unsupported(
        lambda value, _: bool(_number(value)), "set min.compaction.lag.ms on each topic"
    ),
    "storage_strict_data_init": Unsupported(
        _is_on, "make the broker's service depend on the data directory's mount"
    ),
}


def unsupported_errors(values: Mapping[str, object], current: Mapping[str, object]) -> dict[str, str]:
    """Return an error, by name, for each of the new `values` that is unsafe. `current` holds the overrides."""
    after = {**current, **values}
    return {
        name: f"this value is not supported: {UNSUPPORTED[name].fix}"
        for name, value in values.items()
        if name in UNSUPPORTED
        and value not in (None, current.get(name))
        and UNSUPPORTED[name].is_unsafe(value, after)
    }
