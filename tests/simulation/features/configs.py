"""The storage modes, and the part that each topic config has in the model."""

from engine.model.topic_properties import TOPIC_PROPERTIES

TIERING = (
    {"redpanda.storage.mode": "tiered"},
    {"redpanda.remote.read": "true", "redpanda.remote.write": "true"},
    {"remote.storage.enable": "true"},
)
LOCAL_RETENTION = (
    "retention.local.target.bytes",
    "retention.local.target.ms",
    "local.retention.bytes",
    "local.retention.ms",
)
COMPACTION = {"cleanup.policy": "compact,delete", "min.cleanable.dirty.ratio": 0.01}
TIERED_MODES = ("tiered", "tiered_compacted", "newly_compacted")
"""A newly compacted topic is a tiered one that became compacted after records had left its disks."""
MODES = ("local", "compacted", "cloud", *TIERED_MODES)
VALIDATION = (
    {
        "redpanda.value.schema.id.validation": "true",
        "redpanda.value.subject.name.strategy": "TopicNameStrategy",
    },
    {
        "confluent.value.schema.validation": "true",
        "confluent.value.subject.name.strategy": "TopicNameStrategy",
    },
)
TUNING = {
    "compression.type": ("producer", "lz4", "zstd"),
    "delete.retention.ms": (1, 5000),
    "flush.bytes": (1, 100_000),
    "flush.messages": (1,),
    "flush.ms": (10, 1000),
    "max.compaction.lag.ms": (5000,),
    "message.timestamp.type": ("CreateTime", "LogAppendTime"),
    "min.compaction.lag.ms": (0, 2000),
    "min.insync.replicas": (1, 2),
    "redpanda.iceberg.partition.spec": ("()", "(day(redpanda.timestamp))"),
    "redpanda.iceberg.target.lag.ms": (20_000,),
    "segment.bytes": (2000, 8000, 1 << 20),
    "segment.ms": (5000, 60_000),
    "write.caching": ("true", "false"),
}
"""Configs that may take any of these values at any time, without changing what a reader gets."""
EXERCISED = {
    *(name for configs in (*TIERING, *VALIDATION, LOCAL_RETENTION, COMPACTION, TUNING) for name in configs),
    "redpanda.iceberg.delete",
    "redpanda.iceberg.mode",
    "redpanda.remote.delete",
    "redpanda.remote.readreplica",
    "redpanda.remote.recovery",
    "remote.log.copy.disable",
    "replication.factor",
    "retention.bytes",
    "retention.ms",
    "schema.validation.depth",
}
"""A long series of seeds fails unless it has sent each of these to a broker."""
IRRELEVANT = {
    "it only selects schemas, and the model has one context": ("redpanda.schema.registry.context",),
    "it only rejects a write before it is stored": (
        "max.message.bytes",
        "max.decompressed.message.bytes",
        "message.timestamp.before.max.ms",
        "message.timestamp.after.max.ms",
        "message.timestamp.difference.max.ms",
        "redpanda.key.schema.id.validation",
        "redpanda.key.subject.name.strategy",
        "confluent.key.schema.validation",
        "confluent.key.subject.name.strategy",
    ),
    "it only causes moves and leader changes, which are operations": (
        "placement.racks",
        "redpanda.leaders.preference",
    ),
    "it applies to records that a reader rejects, and the model's readers reject none": (
        "errors.deadletterqueue.group.enable",
        "redpanda.iceberg.invalid.record.action",
    ),
    "it reserves the topic for a migration, which excludes the model's producers": ("import.source",),
    "it has no effect": tuple(name for name, entry in TOPIC_PROPERTIES.items() if entry.inert),
}


def unclassified():
    """Return the topic configs that are neither exercised nor declared irrelevant."""
    return sorted(set(TOPIC_PROPERTIES).difference(EXERCISED, *IRRELEVANT.values()))


def tuning(random):
    return {name: random.choice(TUNING[name]) for name in random.sample(sorted(TUNING), 3)}


def initial_configs(random, mode, features):
    configs = tuning(random) | {"segment.bytes": 2000}
    if mode in TIERED_MODES:
        configs |= random.choice(TIERING) | {random.choice(LOCAL_RETENTION): 1000}
    else:
        configs["redpanda.storage.mode"] = "cloud" if mode == "cloud" else "local"
    if mode in ("compacted", "tiered_compacted"):
        configs |= COMPACTION
    if "table" in features:
        configs["redpanda.iceberg.mode"] = "key_value"
    if "validation" in features:
        configs |= random.choice(VALIDATION) | {"schema.validation.depth": "record"}
    return configs
