"""Parsing of topic config values, and `TopicConfig`, the effective config that storage and partitions use."""

from collections.abc import Mapping
from dataclasses import dataclass, replace

from engine.model.config_value import LONG_MAX, ConfigValue, InvalidConfig, shown
from engine.model.topic_name import OWN_TOPICS, STATE_TOPICS
from engine.model.topic_properties import (
    BATCH_BYTES_DEFAULT,
    IMPORT_SOURCE,
    RECORD_BYTES_MAX,
    TOPIC_PROPERTIES,
    TopicProperty,
)

__all__ = [
    "TOPIC_PROPERTIES",
    "InvalidConfig",
    "TopicConfig",
    "TopicProperty",
    "effective_value",
    "format_topic_config",
    "parse_topic_config",
    "unknown_config",
]


def parse_topic_config(name: str, raw: str) -> ConfigValue:
    """Parse the value of the topic config `name`.

    A disabled tristate stays -1, and lists become tuples. Raises `InvalidConfig` for an unknown name or an
    invalid value.
    """
    entry = TOPIC_PROPERTIES.get(name)
    if entry is None:
        raise unknown_config(name)
    return entry.validate(name, raw)


def unknown_config(name: str) -> InvalidConfig:
    """Return the error for an unknown topic config, which suggests the closest known name."""
    from difflib import get_close_matches  # rarely needed

    near = get_close_matches(name[:256], TOPIC_PROPERTIES, n=1)
    hint = f"; did you mean {near[0]}?" if near else ""
    return InvalidConfig(name, f"unknown topic config {shown(name)}{hint}")


def format_topic_config(value: object) -> str:
    """Format a typed value as in DescribeConfigs: true/false, comma-separated lists, and -1 for null."""
    if value is None:
        return "-1"
    if isinstance(value, bool):
        return "true" if value else "false"
    if isinstance(value, (list, tuple)):
        return ",".join(str(item) for item in value)
    if isinstance(value, frozenset):
        return ",".join(sorted(str(item) for item in value))
    return str(value)


def _cluster_value(entry: TopicProperty, cluster: Mapping[str, object]) -> object:
    """Return the cluster's default converted to the topic config's form, or the built-in default if it has none."""
    if entry.cluster_default is None or entry.cluster_default not in cluster:
        return entry.default
    value = cluster[entry.cluster_default]
    if entry.name == "write.caching":
        return value in (True, "true")
    if entry.name == "delete.retention.ms" and value is None:
        return entry.default
    if value is None:
        return -1 if entry.type == "long" else entry.default
    if isinstance(value, str) and entry.is_list:
        return entry.validate(entry.name, value)
    return value


def effective_value(name: str, overrides: Mapping[str, str], cluster: Mapping[str, object]) -> object:
    """Return the typed value of `name`: the topic's override, else the cluster's default, else the built-in
    one.

    `cluster` maps cluster property names to typed values. Raises `InvalidConfig`.
    """
    entry = TOPIC_PROPERTIES.get(name)
    raw = overrides.get(name)
    if raw is not None or entry is None:
        return parse_topic_config(name, raw or "")
    return _cluster_value(entry, cluster)


def _integer(value: object) -> int:
    return value if isinstance(value, int) else 0


def _clamped(value: int, cluster: Mapping[str, object], minimum: str, maximum: str) -> int:
    low, high = cluster.get(minimum), cluster.get(maximum)
    if isinstance(high, int):
        value = min(value, high)
    return max(value, low) if isinstance(low, int) else value


def _smaller(one: int | None, other: int | None) -> int | None:
    """Return the smaller of two limits, where None means unlimited."""
    if one is None or other is None:
        return other if one is None else one
    return min(one, other)


SCHEMA_CHECKS: Mapping[str, tuple[tuple[str, str], ...]] = {
    "key": (
        ("redpanda.key.schema.id.validation", "redpanda.key.subject.name.strategy"),
        ("confluent.key.schema.validation", "confluent.key.subject.name.strategy"),
    ),
    "value": (
        ("redpanda.value.schema.id.validation", "redpanda.value.subject.name.strategy"),
        ("confluent.value.schema.validation", "confluent.value.subject.name.strategy"),
    ),
}
""""key" or "value" → (config that enables schema id validation, config of the subject name strategy) pairs."""
STORAGE_MODE = "redpanda.storage.mode"
"""Where a topic's records are stored. Unless "unset", it overrides the remote read and write configs."""
SCHEMA_MODES = {"none": 0, "redpanda": 1, "compat": 2}
"""Value of enable_schema_id_validation → how many of the leading `SCHEMA_CHECKS` pairs apply."""
SCHEMA_CONTEXT = "redpanda.schema.registry.context"


def schema_context(overrides: Mapping[str, str]) -> str:
    """Return the Schema Registry context of a topic's schema IDs and subjects: `.shop`, or `.` by default.

    As with `--schema-context`, the name may lack its dot or have the colons of a subject's prefix.
    """
    return "." + overrides.get(SCHEMA_CONTEXT, "").strip().strip(":").removeprefix(".")


@dataclass(frozen=True, slots=True, kw_only=True)
class TopicConfig:
    """Effective, typed configs of one topic. None means "no limit". Durations are ms, sizes bytes."""

    cleanup_policy: frozenset[str] = frozenset({"delete"})
    compression_type: str = "producer"
    retention_ms: int | None = 604_800_000
    retention_bytes: int | None = None
    segment_bytes: int = 134_217_728
    segment_ms: int | None = 1_209_600_000
    max_message_bytes: int = BATCH_BYTES_DEFAULT
    max_decompressed_message_bytes: int = RECORD_BYTES_MAX
    message_timestamp_type: str = "CreateTime"
    message_timestamp_before_max_ms: int = LONG_MAX
    message_timestamp_after_max_ms: int = 3_600_000
    delete_retention_ms: int | None = 86_400_000
    min_compaction_lag_ms: int = 0
    max_compaction_lag_ms: int = LONG_MAX
    min_cleanable_dirty_ratio: float = 0.5
    write_caching: bool = False
    flush_ms: int = 100
    flush_bytes: int = 262_144
    min_insync_replicas: int = 1
    key_subjects: str | None = None
    """The subject name strategy for validating the schema ids of keys; None if they are not validated."""
    value_subjects: str | None = None
    """The subject name strategy for validating the schema ids of values; None if they are not validated."""
    validates_records: bool = False
    """Whether records are also validated against the schemas that their ids name."""
    schema_context: str = "."
    """The Schema Registry context in which those ids are looked up."""
    remote_write: bool = False
    """Whether segments are uploaded to object storage."""
    remote_read: bool = False
    """Whether consumers can read records from object storage that are no longer on local disk."""
    in_cloud: bool = False
    """Whether this is a cloud topic: records are uploaded before they are acknowledged, and the log holds
    placeholders.
    """
    local_target_ms: int | None = 86_400_000
    """With remote read and write, the age at which uploaded records are deleted from local disk."""
    local_target_bytes: int | None = None
    """With remote read and write, the size above which uploaded records are deleted from local disk."""
    has_table: bool = False
    """Whether the records are also written to an Iceberg table. Retention keeps them until they are."""
    takes_records: bool = True
    """False while the topic is being unmounted and rejects produce requests."""
    admission: str = ""
    """If set, a partition accepts only a `CheckedBatch` with this mark: that of its on-write transform, or `IMPORT_SOURCE`."""

    def importing(self) -> TopicConfig:
        """Return these configs for a topic that is being imported, which keeps all records for the verification."""
        return replace(
            self,
            admission=IMPORT_SOURCE,
            cleanup_policy=TopicConfig().cleanup_policy,
            retention_ms=None,
            retention_bytes=None,
        )

    @property
    def is_importing(self) -> bool:
        return self.admission == IMPORT_SOURCE

    def closed(self) -> TopicConfig:
        """Return these configs for a topic that is being unmounted, whose partitions reject clients' records."""
        return replace(self, takes_records=False)

    @property
    def compacted(self) -> bool:
        """Whether the log keeps the latest record of each key."""
        return "compact" in self.cleanup_policy

    @property
    def deletes(self) -> bool:
        """Whether retention removes old segments."""
        return "delete" in self.cleanup_policy

    @property
    def local_retention(self) -> tuple[int | None, int | None]:
        """The local (ms, bytes) retention of uploaded records. A compacted topic keeps all, because
        compaction needs them.
        """
        if self.in_cloud:
            return self.retention_ms, 0
        if self.compacted or not (self.remote_read and self.remote_write):
            return self.retention_ms, self.retention_bytes
        return (
            _smaller(self.retention_ms, self.local_target_ms),
            _smaller(self.retention_bytes, self.local_target_bytes),
        )

    def bounded_for(self, topic: str) -> TopicConfig:
        """Return these configs within the bounds that apply if only the broker writes to `topic`."""
        if topic not in OWN_TOPICS:
            return self
        # Limits meant for producers would make the broker drop audit events and transform offsets.
        default = TopicConfig()
        return replace(
            self,
            segment_bytes=min(self.segment_bytes, STATE_TOPICS[topic].segment_bytes_max or LONG_MAX),
            max_message_bytes=max(self.max_message_bytes, default.max_message_bytes),
            max_decompressed_message_bytes=RECORD_BYTES_MAX,
            message_timestamp_before_max_ms=LONG_MAX,
            message_timestamp_after_max_ms=max(
                self.message_timestamp_after_max_ms, default.message_timestamp_after_max_ms
            ),
        )

    @classmethod
    def resolve(cls, overrides: Mapping[str, str], cluster: Mapping[str, object]) -> TopicConfig:
        """Compute the effective config of a topic from its `overrides` (name → text).

        `cluster` maps cluster property names to typed values; missing ones take their defaults. Raises
        `InvalidConfig` if an override is invalid.
        """

        def value(name: str) -> object:
            return effective_value(name, overrides, cluster)

        def number(name: str) -> int:
            return _integer(value(name))

        def limit(name: str) -> int | None:
            configured = value(name)
            return configured if isinstance(configured, int) and configured >= 0 else None

        def local_target(name: str, kafka_name: str) -> int | None:
            return limit(name if name in overrides or value(kafka_name) == -2 else kafka_name)

        def subjects(side: str) -> str | None:
            mode = str(cluster.get("enable_schema_id_validation"))
            for switch, strategy in SCHEMA_CHECKS[side][: SCHEMA_MODES.get(mode, 0)]:
                if value(switch) is True:
                    return str(value(strategy)).rpartition(".")[2]
            return None

        segment_ms = limit("segment.ms")
        if segment_ms is not None:
            segment_ms = _clamped(segment_ms, cluster, "log_segment_ms_min", "log_segment_ms_max")
        policy = value("cleanup.policy")
        segment_bytes = number("segment.bytes")
        compacted_bytes = cluster.get("compacted_log_segment_size")
        if "segment.bytes" not in overrides and isinstance(policy, (tuple, list)) and "compact" in policy:
            segment_bytes = compacted_bytes if isinstance(compacted_bytes, int) else segment_bytes
        difference_ms = number("message.timestamp.difference.max.ms")
        ratio = value("min.cleanable.dirty.ratio")
        compression = str(value("compression.type"))
        has_bucket = cluster.get("cloud_storage_enabled") is True
        mode = value(STORAGE_MODE)
        is_tiered = mode == "tiered" or (mode == "unset" and value("remote.storage.enable") is True)

        def remote(name: str) -> bool:
            # A cloud topic's records stay in object storage even while cloud_storage_enabled is off.
            return mode == "cloud" or (
                has_bucket and (is_tiered or (mode == "unset" and value(name) is True))
            )

        # Kafka's flush.messages is a durability promise, which the cluster's default must not weaken.
        must_sync = "write.caching" not in overrides and value("flush.messages") != LONG_MAX
        is_copy_disabled = mode != "cloud" and value("remote.log.copy.disable") is True
        return cls(
            cleanup_policy=frozenset(policy) if isinstance(policy, (tuple, list)) else frozenset({"delete"}),
            compression_type="none" if compression == "uncompressed" else compression,
            retention_ms=limit("retention.ms"),
            retention_bytes=limit("retention.bytes"),
            segment_bytes=_clamped(segment_bytes, cluster, "log_segment_size_min", "log_segment_size_max"),
            segment_ms=segment_ms,
            max_message_bytes=number("max.message.bytes"),
            max_decompressed_message_bytes=number("max.decompressed.message.bytes"),
            message_timestamp_type=str(value("message.timestamp.type")),
            message_timestamp_before_max_ms=min(number("message.timestamp.before.max.ms"), difference_ms),
            message_timestamp_after_max_ms=min(number("message.timestamp.after.max.ms"), difference_ms),
            delete_retention_ms=limit("delete.retention.ms"),
            min_compaction_lag_ms=number("min.compaction.lag.ms"),
            max_compaction_lag_ms=number("max.compaction.lag.ms"),
            min_cleanable_dirty_ratio=float(ratio) if isinstance(ratio, (int, float)) else 0.5,
            write_caching=cluster.get("write_caching_default") != "disabled"
            and value("write.caching") is True
            and not must_sync,
            flush_ms=number("flush.ms"),
            flush_bytes=number("flush.bytes"),
            min_insync_replicas=number("min.insync.replicas"),
            key_subjects=subjects("key"),
            value_subjects=subjects("value"),
            validates_records=value("schema.validation.depth") == "record",
            schema_context=schema_context(overrides),
            remote_write=remote("redpanda.remote.write") and not is_copy_disabled,
            remote_read=remote("redpanda.remote.read"),
            in_cloud=mode == "cloud",
            has_table=cluster.get("iceberg_enabled") is True and value("redpanda.iceberg.mode") != "disabled",
            local_target_ms=local_target("retention.local.target.ms", "local.retention.ms"),
            local_target_bytes=local_target("retention.local.target.bytes", "local.retention.bytes"),
        )
