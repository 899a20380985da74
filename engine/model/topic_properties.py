"""The definitions of all topic configs, in the order in which DescribeConfigs reports them.

`cluster_default` names the cluster property that supplies the default; `default` applies if the cluster does
not set it. A config either takes effect or gives the reason why not in `inert`. Inert configs are accepted,
with a warning, so that tools that set them do not fail.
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
    list_of,
    matching,
    one_of,
    text,
)

PropertyType: TypeAlias = Literal["boolean", "string", "int", "short", "long", "double", "list"]
Effect: TypeAlias = Literal["honoured", "create_only", "ignored"]

MEBIBYTE = 2**20
DAY_MS = 86_400_000
BATCH_BYTES_DEFAULT = MEBIBYTE + 12
"""Apache Kafka's max.message.bytes: 1 MiB, plus a batch's offset and length fields."""
RECORD_BYTES_MAX = INT_MAX - 8
"""The default and the maximum of max.decompressed.message.bytes in Apache Kafka."""
ON_WRITE_TRANSFORM = "on.write.transform"
"""Not a config: a DescribeConfigs request that names it gets `DEPLOYMENT:NAME` of the topic's on-write transform."""
IMPORT_SOURCE = "import.source"
WITHOUT_EFFECT = " Accepted, without effect: "
"""Precedes the reason in the documentation of an inert config. `rpk topic describe` looks for it."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Rules:
    """The rules for a config in operations that do not name it."""

    on_replace: Literal["reset", "keep", "protection", "tiering"] = "reset"
    """In an AlterConfigs request that omits it.

    "reset": it returns to its default, as in Apache Kafka.
    "keep": it stays, even if the request gives it a null value.
    "protection": it stays if it is false, which keeps data from being deleted with the topic.
    "tiering": it stays, unless it would override one of the request's tiered storage switches.
    """
    on_copy: Literal["if_set", "pin", "never"] = "if_set"
    """Whether the new topic of `rpk topic copy` inherits it.

    "if_set": if the source topic sets it.
    "pin": in another cluster, even if it is the source's default, since the default there may retain less.
    "never": it describes the source topic's place in its cluster, so a migration does not compare it either.
    """
    on_migration: Literal["report", "own_default", "follow", "lifetime"] = "report"
    """If the source cluster's default differs from the imported topic's value.

    "report": the difference is reported.
    "own_default": likewise, except between built-in defaults: ours differs from Apache Kafka's on purpose, and
    loses no record and rejects no client.
    "follow": the topic gets the source's value, which decides what records it accepts and keeps.
    "lifetime": likewise, and a lower value deletes records; a negative one is unlimited.
    """


_ORDINARY = Rules()


@dataclass(frozen=True, slots=True, kw_only=True)
class TopicProperty:
    """The definition of a topic config."""

    name: str
    """The name in Kafka and Redpanda."""
    type: PropertyType
    """The type that DescribeConfigs reports."""
    default: ConfigValue | None
    """Used when neither the topic nor the cluster sets a value. -1 disables a tristate config.

    Every config that can be added to an existing topic needs one: DescribeConfigs omits an unset config without it.
    """
    cluster_default: str | None
    """The cluster property that supplies the default."""
    validate: Validator
    documentation: str
    rules: Rules
    """Has no default, so that they are decided for every new config."""
    ignored_before: int | None = None
    """The cluster version from which brokers apply the config, if earlier releases accept it without effect."""
    effect: Effect = "honoured"
    """How the config is used.

    "honoured" takes effect, and "create_only" does so at topic creation. "ignored" has no effect.
    """
    inert: str | None = None
    """Why the config has no effect; None if it has one."""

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
    rules: Rules,
    ignored_before: int | None = None,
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
        rules=rules,
        ignored_before=ignored_before,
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
PARTITION_SPEC_PATTERN = rf"\(\s*({_PARTITION_FIELD}(\s*,\s*{_PARTITION_FIELD})*)?\s*\)"
_PARTITION_SPEC = matching(
    PARTITION_SPEC_PATTERN,
    "a list such as (hour(redpanda.timestamp), bucket(16, COLUMN), COLUMN)",
)
_THROTTLED_REPLICAS = matching(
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
                rules=_ORDINARY,
                default=False,
            )
        )
        properties.append(
            _property(
                f"{prefix}.{side}.subject.name.strategy",
                "string",
                _SUBJECT_STRATEGY,
                f"The subject name strategy for validating record {side}s.",
                rules=_ORDINARY,
                default="TopicNameStrategy",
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
        rules=_ORDINARY,
        default="producer",
        cluster_default="log_compression_type",
    ),
    _property(
        "cleanup.policy",
        "list",
        list_of("delete", "compact"),
        "The retention policy for log segments: delete removes segments past the retention limits, and"
        " compact retains the latest record for each key. Both can be set.",
        rules=Rules(on_copy="pin"),
        default=("delete",),
        cluster_default="log_cleanup_policy",
    ),
    _property(
        "segment.bytes",
        "long",
        integer(1, INT_MAX),
        "The size at which a log segment is rolled, clamped by log_segment_size_min and"
        " log_segment_size_max.",
        rules=Rules(on_migration="own_default"),
        default=128 * MEBIBYTE,
        cluster_default="log_segment_size",
    ),
    _property(
        "retention.ms",
        "long",
        _ANY_LONG,
        "The time for which records are retained before they can be deleted. If -1, there is no time limit.",
        rules=Rules(on_copy="pin", on_migration="lifetime"),
        default=7 * DAY_MS,
        cluster_default="log_retention_ms",
    ),
    _property(
        "retention.bytes",
        "long",
        integer(-LONG_MAX - 1, LONG_MAX),
        "The size of a partition above which its oldest segments can be deleted. If -1, there is no"
        " size limit.",
        rules=Rules(on_copy="pin", on_migration="lifetime"),
        default=-1,
        cluster_default="retention_bytes",
    ),
    _property(
        "message.timestamp.type",
        "string",
        one_of("CreateTime", "LogAppendTime"),
        "Whether record timestamps are set by the producer (CreateTime) or the broker (LogAppendTime).",
        rules=Rules(on_copy="pin"),
        default="CreateTime",
        cluster_default="log_message_timestamp_type",
    ),
    _property(
        "max.message.bytes",
        "int",
        integer(0, INT_MAX),
        "The maximum size of a record batch, after compression.",
        rules=Rules(on_copy="pin"),
        default=BATCH_BYTES_DEFAULT,
        cluster_default="kafka_batch_max_bytes",
    ),
    _property(
        "write.caching",
        "boolean",
        boolean,
        "Whether to acknowledge writes once they are in the page cache, before fsync.",
        rules=_ORDINARY,
        default=False,
        cluster_default="write_caching_default",
    ),
    _property(
        "flush.bytes",
        "long",
        integer(1, LONG_MAX),
        "The maximum number of unflushed bytes in a partition. Applies only with write.caching.",
        rules=_ORDINARY,
        default=256 * 1024,
        cluster_default="raft_replica_max_pending_flush_bytes",
    ),
    _property(
        "flush.ms",
        "long",
        _DURATION_MS,
        "The maximum time before a write is flushed. Applies only with write.caching; otherwise every"
        " write is flushed before it is acknowledged.",
        rules=Rules(on_migration="own_default"),
        default=100,
        cluster_default="raft_replica_max_flush_delay_ms",
    ),
    _property(
        "redpanda.remote.read",
        "boolean",
        boolean,
        "Whether uploaded records may leave the brokers' disks, to be read from tiered storage. Switching it"
        " off hides no records.",
        rules=Rules(on_replace="tiering"),
        default=False,
    ),
    _property(
        "redpanda.remote.write",
        "boolean",
        boolean,
        "Whether to upload the topic's segments to tiered storage.",
        rules=Rules(on_replace="tiering"),
        default=False,
    ),
    _property(
        "retention.local.target.bytes",
        "long",
        _ANY_LONG,
        "The size that each partition of a tiered topic retains on local disk. If -1, there is no size"
        " limit.",
        rules=_ORDINARY,
        default=-1,
        cluster_default="retention_local_target_bytes_default",
    ),
    _property(
        "retention.local.target.ms",
        "long",
        _ANY_LONG,
        "The time for which a tiered topic retains records on local disk. If -1, there is no time limit.",
        rules=_ORDINARY,
        default=DAY_MS,
        cluster_default="retention_local_target_ms_default",
    ),
    _property(
        "redpanda.remote.delete",
        "boolean",
        boolean,
        "Whether deleting the topic also deletes its objects from the bucket.",
        rules=Rules(on_replace="protection"),
        default=True,
    ),
    _property(
        "segment.ms",
        "long",
        _ANY_LONG,
        "The age at which a log segment is rolled, clamped by log_segment_ms_min and"
        " log_segment_ms_max. If -1, segments are not rolled by age.",
        rules=Rules(on_migration="own_default"),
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
        rules=_ORDINARY,
        default="disabled",
    ),
    _property(
        "delete.retention.ms",
        "long",
        _ANY_LONG,
        "The time for which tombstones are retained after their segment is compacted. If -1, they are"
        " never removed.",
        rules=Rules(on_migration="lifetime"),
        default=DAY_MS,
        cluster_default="tombstone_retention_ms",
    ),
    *_schema_validation("redpanda"),
    *_schema_validation("confluent"),
    _property(
        IMPORT_SOURCE,
        "string",
        matching(r"[ -~]{1,300}", "the ids of the source cluster and topic"),
        "Set at creation by rpk topic copy --keep-offsets. Until rpk topic cutover removes it, the topic accepts only that copy, and has no retention or compaction.",
        rules=Rules(on_replace="keep", on_copy="never"),
    ),
    _property(
        "schema.validation.depth",
        "string",
        one_of("id", "record"),
        "What schema ID validation checks: only the schema ID (id), or also that the record conforms to"
        " its schema (record).",
        rules=_ORDINARY,
        default="id",
    ),
    _property(
        "initial.retention.local.target.bytes",
        "long",
        _ANY_LONG,
        "The amount of local data that a new replica of a tiered topic copies. If -1, it copies all of it.",
        rules=_ORDINARY,
        default=-1,
        cluster_default="initial_retention_local_target_bytes_default",
        effect="ignored",
        inert="a new replica always copies the whole local log",
    ),
    _property(
        "initial.retention.local.target.ms",
        "long",
        _ANY_LONG,
        "The maximum age of the local records that a new replica of a tiered topic copies. If -1, it"
        " copies all of them.",
        rules=_ORDINARY,
        default=-1,
        cluster_default="initial_retention_local_target_ms_default",
        effect="ignored",
        inert="a new replica always copies the whole local log",
    ),
    _property(
        "redpanda.leaders.preference",
        "string",
        _LEADERS_PREFERENCE,
        "The preferred racks for the topic's partition leaders.",
        rules=_ORDINARY,
        default="none",
        cluster_default="default_leaders_preference",
    ),
    _property(
        "placement.racks",
        "list",
        matching(r"|[^\s,][^,\n]*(,\s*[^\s,][^,\n]*)*", "empty or a list of racks"),
        "The only racks that can hold the topic's replicas. If empty, any broker can hold them."
        " It does not apply to object storage.",
        rules=_ORDINARY,
        default="",
    ),
    _property(
        "redpanda.iceberg.delete",
        "boolean",
        boolean,
        "Whether deleting the topic drops its Iceberg table.",
        rules=Rules(on_replace="protection"),
        default=True,
        cluster_default="iceberg_delete",
    ),
    _property(
        "redpanda.iceberg.invalid.record.action",
        "string",
        one_of("drop", "dlq_table"),
        "Whether records that cannot be written to the Iceberg table are dropped or written to the"
        " dead-letter table TOPIC~dlq.",
        rules=_ORDINARY,
        default="dlq_table",
    ),
    _property(
        "redpanda.iceberg.partition.spec",
        "string",
        _PARTITION_SPEC,
        "The partition spec of the Iceberg table.",
        rules=_ORDINARY,
        default="(hour(redpanda.timestamp))",
        cluster_default="iceberg_default_partition_spec",
    ),
    _property(
        "redpanda.iceberg.target.lag.ms",
        "long",
        integer(10, LONG_MAX),
        "The target time by which the Iceberg table lags behind the topic.",
        rules=_ORDINARY,
        default=60_000,
        cluster_default="iceberg_catalog_commit_interval_ms",
    ),
    _property(
        "redpanda.remote.allowgaps",
        "boolean",
        boolean,
        "Whether to allow gaps in tiered storage while uploads are paused.",
        rules=_ORDINARY,
        default=False,
        effect="ignored",
        inert="uploads never leave gaps",
    ),
    _property(
        "redpanda.storage.mode",
        "string",
        one_of("unset", "local", "tiered", "cloud"),
        "Where the topic's records are stored: on the brokers' disks (local), also in object storage"
        " (tiered), or only in object storage (cloud, which must be set at creation). These values"
        " override redpanda.remote.write and redpanda.remote.read; unset defers to them.",
        rules=Rules(on_replace="tiering"),
        default="unset",
    ),
    _property(
        "redpanda.schema.registry.context",
        "string",
        text,
        "The Schema Registry context in which brokers look up the topic's schema IDs and subjects, for"
        " validation, Iceberg tables and transforms.",
        rules=_ORDINARY,
        ignored_before=30,
        default=".",
    ),
    _property(
        "min.compaction.lag.ms",
        "long",
        _DURATION_MS,
        "The minimum time for which a record remains uncompacted.",
        rules=Rules(on_migration="lifetime"),
        default=0,
    ),
    _property(
        "max.compaction.lag.ms",
        "long",
        integer(1, LONG_MAX),
        "The maximum time for which a record remains ineligible for compaction.",
        rules=Rules(on_migration="follow"),
        default=LONG_MAX,
    ),
    _property(
        "min.cleanable.dirty.ratio",
        "double",
        decimal(0.0, 1.0),
        "The fraction of a log that must be uncompacted before compaction starts.",
        rules=_ORDINARY,
        default=0.5,
    ),
    _property(
        "message.timestamp.before.max.ms",
        "long",
        _DURATION_MS,
        "The maximum time by which a record's timestamp can precede the broker's clock.",
        rules=Rules(on_migration="follow"),
        default=LONG_MAX,
        cluster_default="log_message_timestamp_before_max_ms",
    ),
    _property(
        "message.timestamp.after.max.ms",
        "long",
        _DURATION_MS,
        "The maximum time by which a record's timestamp can be ahead of the broker's clock.",
        rules=Rules(on_migration="follow"),
        default=3_600_000,
        cluster_default="log_message_timestamp_after_max_ms",
    ),
    _property(
        "message.timestamp.difference.max.ms",
        "long",
        _DURATION_MS,
        "The maximum difference between a record's timestamp and the broker's clock, in either direction."
        " message.timestamp.before.max.ms and message.timestamp.after.max.ms apply too.",
        rules=_ORDINARY,
        ignored_before=30,
        default=LONG_MAX,
    ),
    _property(
        "min.insync.replicas",
        "int",
        integer(1, INT_MAX),
        "The minimum number of replicas that must have a write with acks=all before it is acknowledged."
        " A majority is always required. Such writes are rejected while fewer replicas are in sync.",
        rules=_ORDINARY,
        default=1,
        cluster_default="default_min_insync_replicas",
    ),
    _property(
        "replication.factor",
        "short",
        integer(1, 32_767),
        "The number of replicas of each partition.",
        rules=Rules(on_replace="keep", on_copy="never"),
    ),
    _property(
        "redpanda.remote.recovery",
        "boolean",
        boolean,
        "Whether to restore the topic from tiered storage when it is created.",
        rules=Rules(on_replace="keep", on_copy="never"),
        effect="create_only",
    ),
    _property(
        "redpanda.remote.readreplica",
        "string",
        matching(
            r"[A-Za-z0-9._-]{1,255}|(file://)?/[^\s?]{1,1000}",
            "a bucket name without ?parameters: it is read with this cluster's region and endpoint",
        ),
        "Creates the topic as a read replica of the topic with the same name in this bucket.",
        rules=Rules(on_replace="keep", on_copy="never"),
        effect="create_only",
    ),
    _property(
        "compaction.strategy",
        "string",
        one_of("offset"),
        "How compaction chooses among records with the same key.",
        rules=Rules(on_replace="keep"),
        effect="create_only",
        inert="compaction always retains the record with the highest offset",
    ),
]

_KafkaRow: TypeAlias = tuple[str, Rules, PropertyType, Validator, ConfigValue | None, str]
"""Name, rules, type, validator, default, and the documentation or the reason why it has no effect."""

_FIXED_LEVEL_REASON = "the broker recompresses at a fixed level"
_NO_UPLOAD_LAG_REASON = "segments are uploaded without delay"

_KAFKA_INERT: tuple[_KafkaRow, ...] = (
    (
        "unclean.leader.election.enable",
        _ORDINARY,
        "boolean",
        boolean,
        False,
        "Raft elects only replicas that have every committed record; after losing a majority, use rpk cluster partitions unsafe-recover",
    ),
    (
        "message.downconversion.enable",
        _ORDINARY,
        "boolean",
        boolean,
        False,
        "records are never down-converted",
    ),
    (
        "segment.index.bytes",
        _ORDINARY,
        "int",
        integer(4, INT_MAX),
        10 * MEBIBYTE,
        "indexes grow with their segments",
    ),
    ("segment.jitter.ms", _ORDINARY, "long", _DURATION_MS, 0, "segments are rolled without jitter"),
    ("message.format.version", _ORDINARY, "string", text, "3.0-IV1", "only message format v2 is stored"),
    (
        "leader.replication.throttled.replicas",
        Rules(on_copy="never"),
        "list",
        _THROTTLED_REPLICAS,
        "",
        "the sending broker's leader.replication.throttled.rate throttles all partitions",
    ),
    (
        "follower.replication.throttled.replicas",
        Rules(on_copy="never"),
        "list",
        _THROTTLED_REPLICAS,
        "",
        "the sending broker's leader.replication.throttled.rate throttles all partitions",
    ),
    ("index.interval.bytes", _ORDINARY, "int", integer(0, INT_MAX), 4096, "the index interval is fixed"),
    (
        "file.delete.delay.ms",
        _ORDINARY,
        "long",
        _DURATION_MS,
        60_000,
        "files are deleted as soon as they have no readers",
    ),
    ("preallocate", _ORDINARY, "boolean", boolean, False, "the write-ahead log is preallocated"),
    (
        "compression.gzip.level",
        _ORDINARY,
        "int",
        matching(r"-1|[1-9]", "-1 or an integer from 1 to 9"),
        "-1",
        _FIXED_LEVEL_REASON,
    ),
    ("compression.lz4.level", _ORDINARY, "int", integer(1, 17), 9, _FIXED_LEVEL_REASON),
    ("compression.zstd.level", _ORDINARY, "int", integer(-131_072, 22), 3, _FIXED_LEVEL_REASON),
    (
        "internal.segment.bytes",
        _ORDINARY,
        "int",
        integer(-INT_MAX - 1, INT_MAX),
        None,
        "segment.bytes sets the segment size",
    ),
    ("remote.copy.lag.ms", _ORDINARY, "long", _ANY_LONG, 0, _NO_UPLOAD_LAG_REASON),
    ("remote.copy.lag.bytes", _ORDINARY, "long", _ANY_LONG, -1, _NO_UPLOAD_LAG_REASON),
    (
        "remote.log.delete.on.disable",
        _ORDINARY,
        "boolean",
        boolean,
        False,
        "disabling tiered storage deletes nothing from the bucket",
    ),
)

_KAFKA_IMPLEMENTED: tuple[_KafkaRow, ...] = (
    (
        "remote.storage.enable",
        Rules(on_replace="tiering"),
        "boolean",
        boolean,
        False,
        "Whether to enable tiered storage for the topic. Sets both redpanda.remote.write and"
        " redpanda.remote.read.",
    ),
    (
        "remote.log.copy.disable",
        _ORDINARY,
        "boolean",
        boolean,
        False,
        "Whether to stop uploading segments to tiered storage. Uploaded segments stay readable, and"
        " local retention no longer applies.",
    ),
    (
        "local.retention.ms",
        _ORDINARY,
        "long",
        integer(-2, LONG_MAX),
        -2,
        "Kafka's name for retention.local.target.ms, which takes precedence. The value -2 is the same"
        " as unset.",
    ),
    (
        "local.retention.bytes",
        _ORDINARY,
        "long",
        integer(-2, LONG_MAX),
        -2,
        "Kafka's name for retention.local.target.bytes, which takes precedence. The value -2 is the"
        " same as unset.",
    ),
    (
        "flush.messages",
        _ORDINARY,
        "long",
        integer(1, LONG_MAX),
        LONG_MAX,
        "Any limit disables write caching, so that every write is flushed before it is acknowledged,"
        " unless the topic itself sets write.caching.",
    ),
    (
        "max.decompressed.message.bytes",
        _ORDINARY,
        "int",
        integer(1, RECORD_BYTES_MAX),
        RECORD_BYTES_MAX,
        "The maximum decompressed size of a record in a compressed batch. Checked on produce, not"
        " during compaction or timestamp lookups.",
    ),
    (
        "errors.deadletterqueue.group.enable",
        Rules(on_migration="own_default"),
        "boolean",
        boolean,
        True,
        "Whether share groups can use the topic as a dead-letter queue. Apache Kafka's default is false.",
    ),
)

_KAFKA = [
    *(
        _property(
            name,
            kind,
            validate,
            "An Apache Kafka topic config.",
            rules=rules,
            default=default,
            effect="ignored",
            inert=why,
        )
        for name, rules, kind, validate, default, why in _KAFKA_INERT
    ),
    *(
        _property(name, kind, validate, documentation, rules=rules, default=default)
        for name, rules, kind, validate, default, documentation in _KAFKA_IMPLEMENTED
    ),
]

TOPIC_PROPERTIES: dict[str, TopicProperty] = {entry.name: entry for entry in _TABLE + _KAFKA}
"""Name → property, in the order DescribeConfigs reports them."""

LISTED_ONLY_IF_SET = frozenset(
    {
        # Aliases, whose defaults say nothing about the value that applies.
        *(entry.name for entry in _schema_validation("confluent")),
        "flush.messages",
        "local.retention.bytes",
        "local.retention.ms",
        "message.timestamp.difference.max.ms",
        "remote.storage.enable",
        # It concerns only registries with several contexts.
        "redpanda.schema.registry.context",
        # Configs without effect, unless a cluster property can set them.
        *(entry.name for entry in TOPIC_PROPERTIES.values() if entry.inert and not entry.cluster_default),
        *(entry.name for entry in TOPIC_PROPERTIES.values() if entry.default == ""),
    }
)
"""The configs that rpk's tables omit while a topic does not set them. DescribeConfigs reports them."""

__all__ = [
    "BATCH_BYTES_DEFAULT",
    "LISTED_ONLY_IF_SET",
    "RECORD_BYTES_MAX",
    "TOPIC_PROPERTIES",
    "WITHOUT_EFFECT",
    "Effect",
    "PropertyType",
    "Rules",
    "TopicProperty",
]
