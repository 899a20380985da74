"""Every topic config the engine knows, in the order DescribeConfigs reports them. Pure data.

`cluster_default` names the cluster property that supplies the default; `default` stands when the cluster says
nothing. Every property is in force, or says in `inert` why it changes nothing: then it is accepted so that tools that set
it do not fail, and whoever sets it is told.
"""

from dataclasses import dataclass
from typing import Literal, TypeAlias

from engine.model.config_value import (
    INT_MAX,
    LONG_MAX,
    ConfigValue,
    Validator,
    boolean,
    decimal,
    integer,
    matching,
    one_of,
    some_of,
    text,
)

PropertyType: TypeAlias = Literal["boolean", "string", "int", "short", "long", "double", "list"]
Effect: TypeAlias = Literal["honoured", "stored", "create_only", "ignored"]

MEBIBYTE = 2**20
DAY_MS = 86_400_000
RECORD_BYTES_MAX = INT_MAX - 8
"""The default and the maximum of max.decompressed.message.bytes in Apache Kafka."""
WITHOUT_EFFECT = " Accepted, without effect: "
"""Precedes the reason in the documentation of an inert config. `rpk topic describe` looks for it."""


@dataclass(frozen=True, slots=True, kw_only=True)
class TopicProperty:
    """One topic config."""

    name: str
    """As Kafka and Redpanda spell it."""
    type: PropertyType
    """What DescribeConfigs reports as its type."""
    default: ConfigValue | None
    """Used when neither the topic nor the cluster sets it; -1 is "off" of the tristate ones; None: not shown."""
    cluster_default: str | None
    """The cluster property that supplies the default."""
    validate: Validator
    documentation: str
    effect: Effect = "honoured"
    """honoured: the engine acts on it; create_only: when the topic is made; stored, ignored: it changes nothing, and is shown
    always or only where it is set."""
    inert: str | None = None
    """Why its value changes nothing; None: it is in force."""

    @property
    def is_list(self) -> bool:
        """Whether IncrementalAlterConfigs may append to it and subtract from it."""
        return self.type == "list"


def _property(
    name: str,
    kind: PropertyType,
    validate: Validator,
    documentation: str,
    *,
    default: ConfigValue | None = None,
    cluster_default: str | None = None,
    effect: Effect = "honoured",
    inert: str | None = None,
) -> TopicProperty:
    return TopicProperty(
        name=name,
        type=kind,
        default=default,
        cluster_default=cluster_default,
        validate=validate,
        documentation=documentation if inert is None else f"{documentation}{WITHOUT_EFFECT}{inert}.",
        effect=effect,
        inert=inert,
    )


_ANY_LONG = integer(-1, LONG_MAX)
_DURATION_MS = integer(0, LONG_MAX)
_LEADERS_PREFERENCE = matching(
    r"none|racks:\s*[A-Za-z0-9._-]+(\s*,\s*[A-Za-z0-9._-]+)*", "none or racks:RACK[,RACK…]"
)
_PARTITION_FIELD = (
    r"((identity|year|month|day|hour)\([\w.]+\)|(bucket|truncate)\([1-9]\d{0,8}\s*,\s*[\w.]+\)|[\w.]+)"
)
_PARTITION_SPEC = matching(
    rf"\(\s*({_PARTITION_FIELD}(\s*,\s*{_PARTITION_FIELD})*)?\s*\)",
    "a list such as (hour(redpanda.timestamp), bucket(16, COLUMN), COLUMN)",
)
_THROTTLED = matching(
    r"|\*|\d{1,10}:\d{1,10}(\s*,\s*\d{1,10}:\d{1,10})*", "empty, * or a list of PARTITION:BROKER"
)
_SUBJECT_STRATEGY = one_of(
    "TopicNameStrategy",
    "RecordNameStrategy",
    "TopicRecordNameStrategy",
    "io.confluent.kafka.serializers.subject.TopicNameStrategy",
    "io.confluent.kafka.serializers.subject.RecordNameStrategy",
    "io.confluent.kafka.serializers.subject.TopicRecordNameStrategy",
)


def _schema_validation(prefix: str) -> list[TopicProperty]:
    properties = []
    for side in ("key", "value"):
        properties.append(
            _property(
                f"{prefix}.{side}.schema.{'id.' if prefix == 'redpanda' else ''}validation",
                "boolean",
                boolean,
                f"Whether to reject records whose {side} lacks the ID of a schema registered under its subject.",
            )
        )
        properties.append(
            _property(
                f"{prefix}.{side}.subject.name.strategy",
                "string",
                _SUBJECT_STRATEGY,
                f"The subject name strategy for validating record {side}s. If unset, TopicNameStrategy is used.",
            )
        )
    return properties


_TABLE: list[TopicProperty] = [
    _property(
        "compression.type",
        "string",
        one_of("producer", "none", "uncompressed", "gzip", "snappy", "lz4", "zstd"),
        "The compression codec of the topic's record batches. The value producer retains the producer's"
        " codec.",
        default="producer",
        cluster_default="log_compression_type",
    ),
    _property(
        "cleanup.policy",
        "list",
        some_of("delete", "compact"),
        "The retention policy for log segments: delete removes segments past the retention limits, and"
        " compact retains the latest record for each key. Both can be set.",
        default=("delete",),
        cluster_default="log_cleanup_policy",
    ),
    _property(
        "segment.bytes",
        "long",
        integer(1, INT_MAX),
        "The size at which a log segment is rolled, clamped by log_segment_size_min and"
        " log_segment_size_max.",
        default=128 * MEBIBYTE,
        cluster_default="log_segment_size",
    ),
    _property(
        "retention.ms",
        "long",
        _ANY_LONG,
        "The time for which records are retained before they can be deleted. If -1, there is no time limit.",
        default=7 * DAY_MS,
        cluster_default="log_retention_ms",
    ),
    _property(
        "retention.bytes",
        "long",
        integer(-LONG_MAX - 1, LONG_MAX),
        "The size of a partition above which its oldest segments can be deleted. If -1, there is no"
        " size limit.",
        default=-1,
        cluster_default="retention_bytes",
    ),
    _property(
        "message.timestamp.type",
        "string",
        one_of("CreateTime", "LogAppendTime"),
        "Whether record timestamps are set by the producer (CreateTime) or the broker (LogAppendTime).",
        default="CreateTime",
        cluster_default="log_message_timestamp_type",
    ),
    _property(
        "max.message.bytes",
        "int",
        integer(0, INT_MAX),
        "The maximum size of a record batch, after compression.",
        default=MEBIBYTE,
        cluster_default="kafka_batch_max_bytes",
    ),
    _property(
        "write.caching",
        "boolean",
        boolean,
        "Whether to acknowledge writes once they are in the page cache, before fsync.",
        default=False,
        cluster_default="write_caching_default",
    ),
    _property(
        "flush.bytes",
        "long",
        integer(1, LONG_MAX),
        "The maximum number of unflushed bytes in a partition. Applies only with write.caching.",
        default=256 * 1024,
        cluster_default="raft_replica_max_pending_flush_bytes",
    ),
    _property(
        "flush.ms",
        "long",
        _DURATION_MS,
        "The maximum time before a write is flushed. Applies only with write.caching; otherwise every"
        " write is flushed before it is acknowledged.",
        default=100,
        cluster_default="raft_replica_max_flush_delay_ms",
    ),
    _property(
        "redpanda.remote.read",
        "boolean",
        boolean,
        "Whether consumers can read the topic's segments from tiered storage.",
        default=False,
    ),
    _property(
        "redpanda.remote.write",
        "boolean",
        boolean,
        "Whether to upload the topic's segments to tiered storage.",
        default=False,
    ),
    _property(
        "retention.local.target.bytes",
        "long",
        _ANY_LONG,
        "The size that each partition of a tiered topic retains on local disk. If -1, there is no size"
        " limit.",
        default=-1,
        cluster_default="retention_local_target_bytes_default",
    ),
    _property(
        "retention.local.target.ms",
        "long",
        _ANY_LONG,
        "The time for which a tiered topic retains records on local disk. If -1, there is no time limit.",
        default=DAY_MS,
        cluster_default="retention_local_target_ms_default",
    ),
    _property(
        "redpanda.remote.delete",
        "boolean",
        boolean,
        "Whether deleting the topic also deletes its objects from the bucket.",
        default=True,
    ),
    _property(
        "segment.ms",
        "long",
        _ANY_LONG,
        "The age at which a log segment is rolled, clamped by log_segment_ms_min and"
        " log_segment_ms_max. If -1, segments are not rolled by age.",
        default=14 * DAY_MS,
        cluster_default="log_segment_ms",
    ),
    _property(
        "redpanda.iceberg.mode",
        "string",
        matching(
            r"disabled|key_value|value_schema_id_prefix"
            r"|value_schema_latest(:(subject|protobuf_name)=[^\s,=]{1,249}(,(subject|protobuf_name)=[^\s,=]{1,249})?)?",
            "one of disabled, key_value, value_schema_id_prefix, value_schema_latest[:subject=S,protobuf_name=N]",
        ),
        "How the topic is written to an Iceberg table: key_value stores the raw values, and the"
        " value_schema modes decode them into columns.",
        default="disabled",
    ),
    _property(
        "delete.retention.ms",
        "long",
        _ANY_LONG,
        "The time for which tombstones are retained after their segment is compacted. If -1, they are"
        " never removed.",
        default=DAY_MS,
        cluster_default="tombstone_retention_ms",
    ),
    *_schema_validation("redpanda"),
    *_schema_validation("confluent"),
    _property(
        "schema.validation.depth",
        "string",
        one_of("id", "record"),
        "What schema ID validation checks: only the schema ID (id), or also that the record conforms to"
        " its schema (record).",
    ),
    _property(
        "initial.retention.local.target.bytes",
        "long",
        _ANY_LONG,
        "The amount of local data that a new replica of a tiered topic copies. If -1, it copies all of it.",
        default=-1,
        cluster_default="initial_retention_local_target_bytes_default",
        effect="stored",
        inert="a new replica always copies the whole local log",
    ),
    _property(
        "initial.retention.local.target.ms",
        "long",
        _ANY_LONG,
        "The maximum age of the local records that a new replica of a tiered topic copies. If -1, it"
        " copies all of them.",
        default=-1,
        cluster_default="initial_retention_local_target_ms_default",
        effect="stored",
        inert="a new replica always copies the whole local log",
    ),
    _property(
        "redpanda.leaders.preference",
        "string",
        _LEADERS_PREFERENCE,
        "The preferred racks for the topic's partition leaders.",
        default="none",
        cluster_default="default_leaders_preference",
    ),
    _property(
        "placement.racks",
        "list",
        matching(r"|[^\s,][^,\n]*(,\s*[^\s,][^,\n]*)*", "empty or a list of racks"),
        "The only racks that can hold the topic's replicas. If unset or empty, any broker can hold them."
        " It does not apply to object storage.",
    ),
    _property(
        "redpanda.iceberg.delete",
        "boolean",
        boolean,
        "Whether deleting the topic drops its Iceberg table.",
        default=True,
        cluster_default="iceberg_delete",
    ),
    _property(
        "redpanda.iceberg.invalid.record.action",
        "string",
        one_of("drop", "dlq_table"),
        "Whether records that cannot be written to the Iceberg table are dropped or written to the"
        " dead-letter table TOPIC~dlq. If unset, dlq_table is used.",
    ),
    _property(
        "redpanda.iceberg.partition.spec",
        "string",
        _PARTITION_SPEC,
        "The partition spec of the Iceberg table. If unset, (hour(redpanda.timestamp)) is used.",
    ),
    _property(
        "redpanda.iceberg.target.lag.ms",
        "long",
        integer(10_000, LONG_MAX),
        "The target time by which the Iceberg table lags behind the topic. If unset,"
        " iceberg_catalog_commit_interval_ms is used.",
    ),
    _property(
        "redpanda.remote.allowgaps",
        "boolean",
        boolean,
        "Whether to allow gaps in tiered storage while uploads are paused.",
        effect="stored",
        inert="uploads never leave gaps",
    ),
    _property(
        "redpanda.storage.mode",
        "string",
        one_of("unset", "local", "tiered", "cloud"),
        "Where the topic's records are stored: on the brokers' disks (local), also in object storage"
        " (tiered), or only in object storage (cloud, which must be set at creation). These values"
        " override redpanda.remote.write and redpanda.remote.read; unset defers to them.",
        default="unset",
    ),
    _property(
        "redpanda.schema.registry.context",
        "string",
        text,
        "The Schema Registry context of the topic's subjects.",
        effect="stored",
        inert="schema IDs are always looked up in the default context",
    ),
    _property(
        "min.compaction.lag.ms",
        "long",
        _DURATION_MS,
        "The minimum time for which a record remains uncompacted.",
        default=0,
    ),
    _property(
        "max.compaction.lag.ms",
        "long",
        integer(1, LONG_MAX),
        "The maximum time for which a record remains ineligible for compaction.",
        default=LONG_MAX,
    ),
    _property(
        "min.cleanable.dirty.ratio",
        "double",
        decimal(0.0, 1.0),
        "The fraction of a log that must be uncompacted before compaction starts.",
        default=0.5,
    ),
    _property(
        "message.timestamp.before.max.ms",
        "long",
        _DURATION_MS,
        "The maximum time by which a record's timestamp can precede the broker's clock.",
        default=LONG_MAX,
        cluster_default="log_message_timestamp_before_max_ms",
    ),
    _property(
        "message.timestamp.after.max.ms",
        "long",
        _DURATION_MS,
        "The maximum time by which a record's timestamp can be ahead of the broker's clock.",
        default=3_600_000,
        cluster_default="log_message_timestamp_after_max_ms",
    ),
    _property(
        "min.insync.replicas",
        "int",
        integer(1, INT_MAX),
        "The minimum number of replicas that must have a write with acks=all before it is acknowledged."
        " A majority is always required. Such writes are rejected while fewer replicas are in sync.",
        default=1,
    ),
    _property(
        "replication.factor",
        "short",
        integer(1, 32_767),
        "The number of replicas of each partition.",
    ),
    _property(
        "redpanda.remote.recovery",
        "boolean",
        boolean,
        "Whether to restore the topic from tiered storage when it is created.",
        effect="create_only",
    ),
    _property(
        "redpanda.remote.readreplica",
        "string",
        matching(r"[A-Za-z0-9._-]{1,255}|(file://)?/[^\s?]{1,1000}", "a bucket name"),
        "Creates the topic as a read replica of the topic with the same name in this bucket.",
        effect="create_only",
    ),
    _property(
        "compaction.strategy",
        "string",
        one_of("offset"),
        "How compaction chooses among records with the same key.",
        effect="create_only",
        inert="compaction always retains the record with the highest offset",
    ),
]

_FIXED_LEVEL = "the broker recompresses at a fixed level"
_NO_UPLOAD_LAG = "segments are uploaded without delay"

_ACCEPTED: tuple[tuple[str, PropertyType, Validator, str], ...] = (
    (
        "unclean.leader.election.enable",
        "boolean",
        boolean,
        "Raft elects only replicas that have every committed record; after losing a majority, use rpk cluster partitions unsafe-recover",
    ),
    ("message.downconversion.enable", "boolean", boolean, "records are never down-converted"),
    ("segment.index.bytes", "int", integer(4, INT_MAX), "indexes grow with their segments"),
    ("segment.jitter.ms", "long", _DURATION_MS, "segments are rolled without jitter"),
    (
        "message.timestamp.difference.max.ms",
        "long",
        _DURATION_MS,
        "replaced by message.timestamp.before.max.ms and message.timestamp.after.max.ms",
    ),
    ("message.format.version", "string", text, "only message format v2 is stored"),
    (
        "leader.replication.throttled.replicas",
        "list",
        _THROTTLED,
        "the sending broker's leader.replication.throttled.rate throttles all partitions",
    ),
    (
        "follower.replication.throttled.replicas",
        "list",
        _THROTTLED,
        "the sending broker's leader.replication.throttled.rate throttles all partitions",
    ),
    ("index.interval.bytes", "int", integer(0, INT_MAX), "the index interval is fixed"),
    ("file.delete.delay.ms", "long", _DURATION_MS, "files are deleted as soon as they have no readers"),
    ("preallocate", "boolean", boolean, "the write-ahead log is preallocated"),
    (
        "compression.gzip.level",
        "int",
        matching(r"-1|[1-9]", "-1 or an integer from 1 to 9"),
        _FIXED_LEVEL,
    ),
    ("compression.lz4.level", "int", integer(1, 17), _FIXED_LEVEL),
    ("compression.zstd.level", "int", integer(-131_072, 22), _FIXED_LEVEL),
    ("internal.segment.bytes", "int", integer(-INT_MAX - 1, INT_MAX), "segment.bytes sets the segment size"),
    ("remote.copy.lag.ms", "long", _ANY_LONG, _NO_UPLOAD_LAG),
    ("remote.copy.lag.bytes", "long", _ANY_LONG, _NO_UPLOAD_LAG),
    (
        "remote.log.delete.on.disable",
        "boolean",
        boolean,
        "disabling tiered storage deletes nothing from the bucket",
    ),
)

_IMPLEMENTED: tuple[tuple[str, PropertyType, Validator, str], ...] = (
    (
        "remote.storage.enable",
        "boolean",
        boolean,
        "Whether to enable tiered storage for the topic. Sets both redpanda.remote.write and"
        " redpanda.remote.read.",
    ),
    (
        "remote.log.copy.disable",
        "boolean",
        boolean,
        "Whether to stop uploading segments to tiered storage. Uploaded segments stay readable, and"
        " local retention no longer applies.",
    ),
    (
        "local.retention.ms",
        "long",
        integer(-2, LONG_MAX),
        "Kafka's name for retention.local.target.ms, which takes precedence. The value -2 is the same"
        " as unset.",
    ),
    (
        "local.retention.bytes",
        "long",
        integer(-2, LONG_MAX),
        "Kafka's name for retention.local.target.bytes, which takes precedence. The value -2 is the"
        " same as unset.",
    ),
    (
        "flush.messages",
        "long",
        integer(1, LONG_MAX),
        "Any limit disables write caching, so that every write is flushed before it is acknowledged,"
        " unless the topic itself sets write.caching.",
    ),
    (
        "max.decompressed.message.bytes",
        "int",
        integer(1, RECORD_BYTES_MAX),
        "The maximum decompressed size of a record in a compressed batch. Checked on produce, not"
        " during compaction or timestamp lookups.",
    ),
    (
        "errors.deadletterqueue.group.enable",
        "boolean",
        boolean,
        "Whether share groups can use the topic as a dead-letter queue. If unset, they can, whereas"
        " Kafka requires true.",
    ),
)

_KAFKA = [
    *(
        _property(name, kind, validate, "An Apache Kafka topic config.", effect="ignored", inert=why)
        for name, kind, validate, why in _ACCEPTED
    ),
    *(_property(name, kind, validate, documentation) for name, kind, validate, documentation in _IMPLEMENTED),
]

TOPIC_PROPERTIES: dict[str, TopicProperty] = {entry.name: entry for entry in _TABLE + _KAFKA}
"""Name → property, in the order DescribeConfigs reports them."""

SINCE_VERSION_22 = frozenset(
    {
        "compression.gzip.level",
        "compression.lz4.level",
        "compression.zstd.level",
        "errors.deadletterqueue.group.enable",
        "internal.segment.bytes",
        "max.decompressed.message.bytes",
        "placement.racks",
        "remote.copy.lag.bytes",
        "remote.copy.lag.ms",
        "remote.log.copy.disable",
        "remote.log.delete.on.disable",
    }
)
"""Configs that releases before cluster version 22 do not know."""

__all__ = [
    "RECORD_BYTES_MAX",
    "SINCE_VERSION_22",
    "TOPIC_PROPERTIES",
    "WITHOUT_EFFECT",
    "Effect",
    "PropertyType",
    "TopicProperty",
]
