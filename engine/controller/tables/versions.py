"""Cluster versions, which gate what may be written so that two releases can run in one cluster.

The cluster version increases by one with each change that older releases cannot read. Every release supports
a range of versions, and writes nothing newer than the active one. The controller leader activates the next
version once every broker supports it (`next_version`), and brokers that do not are rejected from then on.
Until then an upgrade can be rolled back.

| version | introduces | feature |
|---|---|---|
| 14 | the baseline of every release; the number is that of the Admin API level (24.3) | |
| 15 | registration of each broker's host and shard | host_shards |
| 15 | disabled partitions and unsafe recovery | disabled_partitions, unsafe_recovery |
| 16 | SASL users and ACLs | users, acls |
| 17 | roles and client quotas | roles, quotas |
| 18 | data transforms | transforms |
| 19 | consumer groups with server-side assignment (KIP-848) | consumer_groups |
| 19 | transactions | transactions |
| 20 | per-group configs | group_configs |
| 20 | schema id validation | schema_validation |
| 20 | a new producer epoch for each transaction (KIP-890) | transaction_epochs |
| 20 | protocol migration of non-empty groups | group_migration |
| 20 | share groups | share_groups |
| 20 | streams groups (KIP-1071) | streams_groups |
| 20 | tiered storage | object_storage |
| 20 | Iceberg tables | iceberg |
| 21 | the topic config redpanda.storage.mode | storage_modes |
| 21 | compacted topics in object storage | compacted_archives |
| 21 | mounting and unmounting of topics | mounting |
| 22 | restore plans stored by the controller | restore_plans |
| 22 | ACLs for the Schema Registry and its subjects | registry_acls |
| 22 | the subject configs normalize, alias and compatibilityGroup | registry_configs |
| 22 | every topic config of Apache Kafka 4.4, and placement.racks | kafka_topic_configs |
| 23 | transforms that run before a write | on_write_transforms |
| 23 | trims as entries of the Raft log | trim_marks |
| 23 | liveness and gossip through one hub per host | host_hubs |
| 24 | static members of streams groups | static_streams_members |
| 24 | an on-write transform whose topic does not exist yet | on_write_before_topic |
| 24 | changes to single items of list properties, merged by the controller | list_edits |
| 24 | the cluster property default_min_insync_replicas | min_insync_default |
| 24 | ACL hosts in CIDR notation | cidr_acls |
| 24 | calls relayed around a broken link | relayed_calls |
| 25 | brokers that report being unfit to lead, hand over their leaderships, and forward topic lookups | leader_fitness |
| 26 | topic IDs in mount markers, which earlier releases ignore; brokers that delete only with current metadata; fencing | |
| 27 | pending drops of Iceberg tables; the predecessors of mounted topics | table_drops |
| 27 | the partitions that a transform's start position applies to | transform_starts |
| 27 | account IDs, which tell a recreated user from its predecessor | account_ids |
| 27 | forwarded Schema Registry and HTTP Proxy requests, which earlier releases reject; `access_offset` in gossip | |
| 27 | further causes of being unfit to lead, which earlier releases also avoid | |
| 27 | creators and restore points in Iceberg tables, and `without_wal` in checkpoints, which earlier releases ignore | |
| 28 | `room_bytes` in gossip, and `first_added` in topic snapshots, which earlier releases ignore | |
| 29 | `epoch_floors` in checkpoints, which earlier releases preserve and ignore | |
| 30 | `origin` and `copy` in checkpoints, `end` in metadata comparisons, `keeps_archives` in forced replicas, `mode_defaults.json` and the property admin_api_anonymous_metrics, which earlier releases ignore; `LOG_ORIGINS`, which they reject | |
| 30 | brokers that apply the topic configs redpanda.schema.registry.context and message.timestamp.difference.max.ms | |
"""

from collections.abc import Iterable
from dataclasses import dataclass


@dataclass(frozen=True, slots=True, kw_only=True)
class VersionRange:
    """The cluster versions that a release supports, both ends included."""

    earliest: int
    latest: int

    def __str__(self) -> str:
        if self.earliest == self.latest:
            return f"cluster version {self.latest} only"
        return f"cluster versions {self.earliest} to {self.latest}"


BASELINE = 14
"""The version of clusters that never recorded one."""
BASELINE_ONLY = VersionRange(earliest=BASELINE, latest=BASELINE)
"""A release without cluster versions."""
SUPPORTED = VersionRange(earliest=BASELINE, latest=30)
"""The versions that this release supports."""

HOST_SHARDS = "host_shards"
DISABLED_PARTITIONS = "disabled_partitions"
UNSAFE_RECOVERY = "unsafe_recovery"
USERS = "users"
ACLS = "acls"
ROLES = "roles"
QUOTAS = "quotas"
TRANSFORMS = "transforms"
CONSUMER_GROUPS = "consumer_groups"
TRANSACTIONS = "transactions"
GROUP_CONFIGS = "group_configs"
TRANSACTION_EPOCHS = "transaction_epochs"
GROUP_MIGRATION = "group_migration"
SCHEMA_VALIDATION = "schema_validation"
SHARE_GROUPS = "share_groups"
STREAMS_GROUPS = "streams_groups"
OBJECT_STORAGE = "object_storage"
ICEBERG = "iceberg"
STORAGE_MODES = "storage_modes"
COMPACTED_ARCHIVES = "compacted_archives"
MOUNTING = "mounting"
RESTORE_PLANS = "restore_plans"
REGISTRY_ACLS = "registry_acls"
REGISTRY_CONFIGS = "registry_configs"
KAFKA_TOPIC_CONFIGS = "kafka_topic_configs"
TRIM_MARKS = "trim_marks"
HOST_HUBS = "host_hubs"
ON_WRITE = "on_write_transforms"
LIST_EDITS = "list_edits"
MIN_INSYNC_DEFAULT = "min_insync_default"
CIDR_ACLS = "cidr_acls"
RELAYED_CALLS = "relayed_calls"
STATIC_STREAMS_MEMBERS = "static_streams_members"
ON_WRITE_BEFORE_TOPIC = "on_write_before_topic"
LEADER_FITNESS = "leader_fitness"
TABLE_DROPS = "table_drops"
TRANSFORM_STARTS = "transform_starts"
ACCOUNT_IDS = "account_ids"
FEATURES = {
    HOST_SHARDS: 15,
    DISABLED_PARTITIONS: 15,
    UNSAFE_RECOVERY: 15,
    USERS: 16,
    ACLS: 16,
    ROLES: 17,
    QUOTAS: 17,
    TRANSFORMS: 18,
    CONSUMER_GROUPS: 19,
    TRANSACTIONS: 19,
    GROUP_CONFIGS: 20,
    TRANSACTION_EPOCHS: 20,
    GROUP_MIGRATION: 20,
    SCHEMA_VALIDATION: 20,
    SHARE_GROUPS: 20,
    STREAMS_GROUPS: 20,
    OBJECT_STORAGE: 20,
    ICEBERG: 20,
    STORAGE_MODES: 21,
    COMPACTED_ARCHIVES: 21,
    MOUNTING: 21,
    RESTORE_PLANS: 22,
    REGISTRY_ACLS: 22,
    REGISTRY_CONFIGS: 22,
    KAFKA_TOPIC_CONFIGS: 22,
    TRIM_MARKS: 23,
    HOST_HUBS: 23,
    ON_WRITE: 23,
    LIST_EDITS: 24,
    MIN_INSYNC_DEFAULT: 24,
    CIDR_ACLS: 24,
    RELAYED_CALLS: 24,
    STATIC_STREAMS_MEMBERS: 24,
    ON_WRITE_BEFORE_TOPIC: 24,
    LEADER_FITNESS: 25,
    TABLE_DROPS: 27,
    TRANSFORM_STARTS: 27,
    ACCOUNT_IDS: 27,
}
"""Feature → the version that introduced it."""


def next_version(active: int, members: Iterable[VersionRange | None]) -> int | None:
    """Return the version to activate next, or None if a member does not support it or has not reported its range."""
    candidate = active + 1
    if all(member is not None and member.earliest <= candidate <= member.latest for member in members):
        return candidate
    return None


def common_version(bootstrap_ranges: Iterable[VersionRange]) -> int | None:
    """Return the highest version that all bootstrap brokers support, or None."""
    ranges = list(bootstrap_ranges)
    version = min(supported.latest for supported in ranges)
    return version if all(supported.earliest <= version for supported in ranges) else None


def join_error(active: int, versions: VersionRange) -> str | None:
    """Return why a broker that supports `versions` cannot join a cluster at version `active`, or None."""
    if versions.latest < active:
        return (
            f"this broker's release is too old: it supports {versions}, and the cluster is at {active}; "
            "start the release that the other brokers run"
        )
    if versions.earliest > active:
        return (
            f"this broker's release is too new: it supports {versions}, and the cluster is at {active}; "
            "upgrade the cluster's brokers to a release in between first"
        )
    return None
