"""Cluster versions: which records may be written, so that two releases of the engine can run in one cluster.

A cluster version is a number that grows by one with each change that older releases could not read. Every release
supports a range of them. One is active in the cluster: no release writes anything newer. The controller leader
activates the next one once every broker supports it (`next_version`); from then on a broker that does not is refused.
Until then an upgrade can be rolled back.

| version | since it | feature |
|---|---|---|
| 14 | supported by every release; the number is that of the Admin API level (24.3) | |
| 15 | brokers register which shard of which host they are | host_shards |
| 15 | partitions can be disabled, and recovered without lost brokers (unsafe recovery) | disabled_partitions, unsafe_recovery |
| 16 | users log in with SASL, and ACLs say what they may do | users, acls |
| 17 | users can have roles; clients can have quotas | roles, quotas |
| 18 | the brokers run data transforms | transforms |
| 19 | the brokers assign the partitions of groups that ask for it | consumer_groups |
| 19 | producers can have transactions | transactions |
| 20 | single groups can have configs | group_configs |
| 20 | topics can have the schema ids of their records checked | schema_validation |
| 20 | each transaction has an epoch of its own (KIP-890) | transaction_epochs |
| 20 | groups with members can change their protocol | group_migration |
| 20 | members of a group can share partitions | share_groups |
| 20 | the brokers assign the tasks of Kafka Streams (KIP-1071) | streams_groups |
| 20 | partitions can have old records in object storage | object_storage |
| 20 | topics can be written to Iceberg tables | iceberg |
| 21 | topics can say with one config where their records live | storage_modes |
| 21 | compacted topics can have a copy in object storage | compacted_archives |
| 21 | topics can leave for object storage, and come back from there | mounting |
| 22 | the controller stores the plan of a restore from object storage | restore_plans |
| 22 | ACLs can be about the Schema Registry and its subjects | registry_acls |
| 22 | subjects can have the configs normalize, alias and compatibilityGroup | registry_configs |
| 22 | topics can have every config of Apache Kafka 4.4, and placement.racks | kafka_topic_configs |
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
SUPPORTED = VersionRange(earliest=BASELINE, latest=22)
"""This release's."""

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
}
"""Feature → the version that introduced it."""


def next_version(active: int, members: Iterable[VersionRange | None]) -> int | None:
    """The version to activate next; None if some member does not support it or has not reported its range (None)."""
    wanted = active + 1
    if all(member is not None and member.earliest <= wanted <= member.latest for member in members):
        return wanted
    return None


def common_version(founders: Iterable[VersionRange]) -> int | None:
    """The highest version that all founding brokers support; None if there is none."""
    ranges = list(founders)
    found = min(each.latest for each in ranges)
    return found if all(each.earliest <= found for each in ranges) else None


def join_fault(active: int, versions: VersionRange) -> str | None:
    """Why a broker that supports `versions` may not join a cluster at `active`; None if it may."""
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
