"""Kafka broker configs that map to cluster properties, for DescribeConfigs and dynamic updates (KIP-226).

Values are cluster-wide, except for a few that can be overridden per broker (`broker_overrides`). Kafka's
tools set those on individual brokers, notably the throttles for a partition reassignment.
"""

from collections import Counter
from collections.abc import Mapping
from types import MappingProxyType
from typing import TYPE_CHECKING, NamedTuple

from engine.config.broker_overrides import BROKER_OVERRIDES, PER_BROKER, Override
from engine.config.cluster_config import check_change, coerce_property
from engine.config.errors import InvalidProperty
from engine.config.list_edits import ListEdit
from engine.controller.decisions.commands import ConfigOperation, TopicConfigChanges
from engine.controller.errors import ControllerError
from engine.controller.tables.records import as_json
from engine.model.config_value import INT_MAX, LONG_MAX
from engine.model.topic_config import format_topic_config
from engine.model.topic_properties import DAY_MS
from engine.wire.error_codes import ErrorCode

if TYPE_CHECKING:
    from engine.config.property import PropertyValue
    from engine.kafka.context import Services


class BrokerConfig(NamedTuple):
    """The cluster property for a Kafka broker config, and its type as reported by DescribeConfigs."""

    property: str
    type: str
    dynamic: bool = True
    """Whether Kafka allows dynamic updates. Other configs are changed through the Admin API."""
    unset: str = "-1"
    """The value reported when the property is null."""


class IgnoredConfig(NamedTuple):
    """A Kafka broker config without effect. DescribeConfigs always reports `value`."""

    type: str
    value: str
    reason: str


BROKER_CONFIGS: Mapping[str, BrokerConfig] = MappingProxyType(
    {
        "log.segment.bytes": BrokerConfig("log_segment_size", "int"),
        "log.retention.bytes": BrokerConfig("retention_bytes", "long"),
        "log.retention.ms": BrokerConfig("log_retention_ms", "long"),
        "log.roll.ms": BrokerConfig("log_segment_ms", "long"),
        "log.cleanup.policy": BrokerConfig("log_cleanup_policy", "list"),
        "log.message.timestamp.type": BrokerConfig("log_message_timestamp_type", "string"),
        "log.message.timestamp.before.max.ms": BrokerConfig("log_message_timestamp_before_max_ms", "long"),
        "log.message.timestamp.after.max.ms": BrokerConfig("log_message_timestamp_after_max_ms", "long"),
        "log.cleaner.delete.retention.ms": BrokerConfig("tombstone_retention_ms", "long", unset=str(DAY_MS)),
        "min.insync.replicas": BrokerConfig("default_min_insync_replicas", "int"),
        "message.max.bytes": BrokerConfig("kafka_batch_max_bytes", "int"),
        "compression.type": BrokerConfig("log_compression_type", "string"),
        "max.connections": BrokerConfig("kafka_connections_max", "int", unset=str(INT_MAX)),
        "max.connections.per.ip": BrokerConfig("kafka_connections_max_per_ip", "int", unset=str(INT_MAX)),
        "leader.replication.throttled.rate": BrokerConfig("raft_learner_recovery_rate", "long"),
        "num.partitions": BrokerConfig("default_topic_partitions", "int", dynamic=False),
        "default.replication.factor": BrokerConfig("default_topic_replications", "int", dynamic=False),
        "auto.create.topics.enable": BrokerConfig("auto_create_topics_enabled", "boolean", dynamic=False),
        "delete.topic.enable": BrokerConfig("delete_topic_enable", "boolean", dynamic=False),
        "connections.max.reauth.ms": BrokerConfig(
            "kafka_sasl_max_reauth_ms", "long", dynamic=False, unset="0"
        ),
        "socket.request.max.bytes": BrokerConfig("kafka_request_max_bytes", "int", dynamic=False),
        "fetch.max.bytes": BrokerConfig("fetch_max_bytes", "int", dynamic=False),
        "group.initial.rebalance.delay.ms": BrokerConfig(
            "group_initial_rebalance_delay", "int", dynamic=False
        ),
        "group.min.session.timeout.ms": BrokerConfig("group_min_session_timeout_ms", "int", dynamic=False),
        "group.max.session.timeout.ms": BrokerConfig("group_max_session_timeout_ms", "int", dynamic=False),
        "group.consumer.session.timeout.ms": BrokerConfig(
            "group_consumer_session_timeout_ms", "int", dynamic=False
        ),
        "group.consumer.heartbeat.interval.ms": BrokerConfig(
            "group_consumer_heartbeat_interval_ms", "int", dynamic=False
        ),
        "group.consumer.max.size": BrokerConfig("group_consumer_max_size", "int", dynamic=False),
        "group.consumer.assignors": BrokerConfig("group_consumer_assignor", "list", dynamic=False),
        "group.consumer.migration.policy": BrokerConfig(
            "group_consumer_migration_policy", "string", dynamic=False
        ),
        "group.consumer.regex.refresh.interval.ms": BrokerConfig(
            "group_consumer_regex_refresh_interval_ms", "int", dynamic=False
        ),
        "group.share.session.timeout.ms": BrokerConfig(
            "group_share_session_timeout_ms", "int", dynamic=False
        ),
        "group.share.heartbeat.interval.ms": BrokerConfig(
            "group_share_heartbeat_interval_ms", "int", dynamic=False
        ),
        "group.share.record.lock.duration.ms": BrokerConfig(
            "group_share_record_lock_duration_ms", "int", dynamic=False
        ),
        "group.share.delivery.count.limit": BrokerConfig(
            "group_share_delivery_count_limit", "int", dynamic=False
        ),
        "group.share.partition.max.record.locks": BrokerConfig(
            "group_share_partition_max_record_locks", "int", dynamic=False
        ),
        "offsets.retention.check.interval.ms": BrokerConfig(
            "group_offset_retention_check_ms", "long", dynamic=False
        ),
        "offsets.topic.num.partitions": BrokerConfig("group_topic_partitions", "int", dynamic=False),
        "transaction.max.timeout.ms": BrokerConfig("transaction_max_timeout_ms", "int", dynamic=False),
        "transactional.id.expiration.ms": BrokerConfig(
            "transactional_id_expiration_ms", "int", dynamic=False
        ),
        "transaction.state.log.num.partitions": BrokerConfig(
            "transaction_coordinator_partitions", "int", dynamic=False
        ),
        "offsets.topic.replication.factor": BrokerConfig(
            "internal_topic_replication_factor", "short", dynamic=False
        ),
    }
)
"""Broker configs by their Kafka name."""

_LEADER_THROTTLES_REASON = (
    "partition moves are throttled by the sending broker's leader.replication.throttled.rate"
)
_NO_TICKET_RENEWAL_REASON = "brokers only validate Kerberos tickets and hold none to renew"
_THREAD_POOL = IgnoredConfig("int", "1", "a broker has no such thread pool; it scales by shards")
IGNORED_CONFIGS: Mapping[str, IgnoredConfig] = MappingProxyType(
    {
        # Kafka's tools set these two during a reassignment and clear them afterwards.
        "follower.replication.throttled.rate": IgnoredConfig("long", str(LONG_MAX), _LEADER_THROTTLES_REASON),
        "replica.alter.log.dirs.io.max.bytes.per.second": IgnoredConfig(
            "long", str(LONG_MAX), _LEADER_THROTTLES_REASON
        ),
        "sasl.kerberos.kinit.cmd": IgnoredConfig("string", "/usr/bin/kinit", _NO_TICKET_RENEWAL_REASON),
        "sasl.kerberos.min.time.before.relogin": IgnoredConfig("long", "60000", _NO_TICKET_RENEWAL_REASON),
        "sasl.kerberos.ticket.renew.jitter": IgnoredConfig("double", "0.05", _NO_TICKET_RENEWAL_REASON),
        "sasl.kerberos.ticket.renew.window.factor": IgnoredConfig("double", "0.8", _NO_TICKET_RENEWAL_REASON),
        "unclean.leader.election.enable": IgnoredConfig(
            "boolean", "false", "Raft elects only replicas that have every committed record"
        ),
        "background.threads": _THREAD_POOL,
        "log.cleaner.threads": _THREAD_POOL,
        "num.io.threads": _THREAD_POOL,
        "num.network.threads": _THREAD_POOL,
        "num.recovery.threads.per.data.dir": _THREAD_POOL,
        "num.replica.fetchers": _THREAD_POOL,
    }
)
"""Dynamic Kafka broker configs that are accepted, but neither stored nor applied."""


class BrokerConfigRefused(Exception):
    """An invalid change of broker configs. `code` and the message are returned to the client."""

    def __init__(self, code: ErrorCode, message: str) -> None:
        super().__init__(message)
        self.code = code


async def alter_brokers(
    services: Services, update: TopicConfigChanges, *, validate_only: bool
) -> tuple[ErrorCode, str | None]:
    """Atomically set and unset configs of one broker, or of all brokers if the resource name is empty."""
    reasons = dict.fromkeys(
        IGNORED_CONFIGS[change.name].reason for change in update.changes if change.name in IGNORED_CONFIGS
    )
    message = f"accepted without effect: {'; '.join(reasons)}" if reasons else None
    try:
        to_set, removed = _parse_changes(update)
        upserts: dict[str, PropertyValue] = {}
        removes: list[str] = []
        edits: list[ListEdit] = []
        if update.name:
            edits = _broker_override_edits(services, update.name, to_set, removed)
        else:
            upserts, removes = _cluster_wide_changes(to_set, removed)
    except BrokerConfigRefused as refusal:
        return refusal.code, str(refusal)
    if (upserts or removes or edits) and not validate_only:
        try:
            await services.controller.set_cluster_config(as_json(upserts), removes, edits=edits)
        except ControllerError as error:
            return error.code, str(error)
    return ErrorCode.NONE, message


def _parse_changes(update: TopicConfigChanges) -> tuple[dict[str, str | None], set[str]]:
    """Validate the changes and return (values to set, names to unset), by Kafka name. Raises `BrokerConfigRefused`."""
    changes = [change for change in update.changes if change.name not in IGNORED_CONFIGS]
    for name, count in Counter(change.name for change in changes).items():
        if name not in BROKER_CONFIGS or not BROKER_CONFIGS[name].dynamic:
            supported = ", ".join(name for name, config in BROKER_CONFIGS.items() if config.dynamic)
            raise BrokerConfigRefused(
                ErrorCode.INVALID_CONFIG,
                f"{name[:100]!r} cannot be changed by this API, only {supported}: use the Admin API for other cluster properties",
            )
        if count > 1:
            raise BrokerConfigRefused(ErrorCode.INVALID_REQUEST, f"{name!r} is specified more than once")
    if any(change.operation not in {ConfigOperation.SET, ConfigOperation.DELETE} for change in changes):
        raise BrokerConfigRefused(ErrorCode.INVALID_CONFIG, "APPEND and SUBTRACT apply only to topic lists")
    to_set = {change.name: change.value for change in changes if change.operation == ConfigOperation.SET}
    dynamic = {name for name, config in BROKER_CONFIGS.items() if config.dynamic}
    return to_set, (dynamic if update.replace else {change.name for change in changes}) - to_set.keys()


def _cluster_wide_changes(
    to_set: Mapping[str, str | None], removed: set[str]
) -> tuple[dict[str, PropertyValue], list[str]]:
    values, removes, errors = check_change(
        {BROKER_CONFIGS[name].property: value for name, value in to_set.items()},
        sorted(BROKER_CONFIGS[name].property for name in removed),
    )
    if errors:
        kafka_names = {config.property: name for name, config in BROKER_CONFIGS.items()}
        reasons = "; ".join(f"{kafka_names[name]}: {message}" for name, message in errors.items())
        raise BrokerConfigRefused(ErrorCode.INVALID_CONFIG, reasons)
    return values, removes


def _broker_override_edits(
    services: Services, broker: str, to_set: Mapping[str, str | None], removed: set[str]
) -> list[ListEdit]:
    """Return the edit of `broker_overrides` for one broker, if one is needed. A cluster-wide config may only be set
    to its current value.
    """
    if broker not in map(str, services.controller.brokers):
        raise BrokerConfigRefused(ErrorCode.INVALID_REQUEST, f"broker {broker[:100]!r} does not exist")
    add = []
    for name, text in to_set.items():
        property_name = BROKER_CONFIGS[name].property
        try:
            value = coerce_property(property_name, text)
        except InvalidProperty as error:
            raise BrokerConfigRefused(ErrorCode.INVALID_CONFIG, f"{name}: {error.message}") from error
        if property_name in PER_BROKER:
            add.append(str(Override(int(broker), property_name, format_topic_config(value))))
        elif value != services.cluster_config.get(property_name):
            raise BrokerConfigRefused(
                ErrorCode.INVALID_CONFIG,
                f"{name} is cluster-wide: set it with kafka-configs --entity-default, or set {property_name} through the Admin API",
            )
    remove = sorted(
        f"{broker}:{name}" for name in PER_BROKER & {BROKER_CONFIGS[name].property for name in removed}
    )
    return [ListEdit(name=BROKER_OVERRIDES, add=tuple(add), remove=tuple(remove))] if add or remove else []
