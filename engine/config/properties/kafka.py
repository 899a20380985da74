"""Properties of the Kafka API: topics, requests, groups, transactions, quotas."""

from engine.config.properties.make import (
    INT_MAX,
    KIBIBYTE,
    MEBIBYTE,
    integer_property,
    list_property,
    off,
    on,
    string_property,
    without_effect,
)
from engine.config.property import PropertyValue
from engine.model.topic_properties import BATCH_BYTES_DEFAULT


def _require_odd(value: PropertyValue) -> str | None:
    return "must be odd" if isinstance(value, int) and value % 2 == 0 else None


TOPICS = (
    off(
        "auto_create_topics_enabled",
        "Whether to create a topic automatically when a client requests metadata for one that does not"
        " exist.",
    ),
    integer_property(
        "default_topic_partitions",
        1,
        "The default number of partitions of a new topic.",
        minimum=1,
        maximum=100_000,
    ),
    integer_property(
        "default_topic_replications",
        1,
        "The default replication factor of a new topic. Must be odd. Unless it is set, it is 3 once the"
        " cluster has three hosts.",
        minimum=1,
        maximum=32_767,
        aliases=("default_topic_replication",),
        refuse=_require_odd,
    ),
    integer_property(
        "minimum_topic_replications",
        1,
        "The minimum replication factor of a topic.",
        minimum=1,
        maximum=32_767,
    ),
    integer_property(
        "internal_topic_replication_factor",
        3,
        "The replication factor of internal topics, limited by the number of brokers.",
        minimum=1,
        maximum=32_767,
        restart=True,
    ),
    list_property(
        "kafka_nodelete_topics",
        ["_redpanda.audit_log", "__consumer_offsets", "_schemas"],
        "Topics that clients cannot delete.",
    ),
    list_property("kafka_noproduce_topics", [], "Topics that clients cannot produce to."),
    on("delete_topic_enable", "Whether topics can be deleted."),
    integer_property(
        "topic_partitions_per_shard",
        10_000,
        "The maximum number of partition replicas on each broker. Each shard (--smp) counts as a broker.",
        minimum=1,
        maximum=1_000_000,
    ),
)

REQUESTS = (
    integer_property(
        "default_min_insync_replicas",
        1,
        "The default for the topic config min.insync.replicas. A topic with fewer replicas requires all of them.",
        minimum=1,
        maximum=INT_MAX,
    ),
    integer_property(
        "kafka_batch_max_bytes",
        BATCH_BYTES_DEFAULT,
        "The maximum size of a record batch, after compression. The default for the topic config"
        " max.message.bytes.",
        minimum=1,
        maximum=INT_MAX,
        units="bytes",
    ),
    integer_property(
        "kafka_request_max_bytes",
        100 * MEBIBYTE,
        "The maximum size of a Kafka request, also limited by the broker's memory for requests. A"
        " larger request closes its connection.",
        minimum=KIBIBYTE,
        maximum=INT_MAX,
        units="bytes",
    ),
    integer_property(
        "fetch_max_bytes",
        55 * MEBIBYTE,
        "The maximum number of bytes to return for a fetch request.",
        minimum=1,
        maximum=INT_MAX,
        units="bytes",
    ),
    *without_effect(
        "waiting fetches are woken by new data and do not poll",
        integer_property(
            "fetch_reads_debounce_timeout",
            1,
            "The time between polls for new data while a fetch request waits.",
            maximum=60_000,
            units="milliseconds",
            visibility="tunable",
        ),
    ),
    on(
        "enable_idempotence",
        "Whether to allow idempotent producers. Transactions require them.",
        restart=True,
    ),
    on(
        "enable_transactions",
        "Whether to allow transactions. Disabling them ends the transactions in progress.",
    ),
    integer_property(
        "kafka_connections_max",
        None,
        "The maximum number of Kafka client connections to each broker. If null, there is no limit.",
    ),
    integer_property(
        "kafka_connections_max_per_ip",
        None,
        "The maximum number of Kafka client connections to each broker from one IP address. If null,"
        " there is no limit.",
    ),
    integer_property(
        "kafka_throughput_limit_node_in_bps",
        None,
        "The maximum rate of Kafka traffic into each broker. Clients are throttled above it. If null,"
        " there is no limit.",
        units="bytes per second",
    ),
    integer_property(
        "kafka_throughput_limit_node_out_bps",
        None,
        "The maximum rate of Kafka traffic out of each broker. Clients are throttled above it. If null,"
        " there is no limit.",
        units="bytes per second",
    ),
    integer_property(
        "max_kafka_throttle_delay_ms",
        30_000,
        "The maximum delay imposed on a throttled client.",
        maximum=3_600_000,
        units="milliseconds",
    ),
    integer_property(
        "kafka_sasl_max_reauth_ms",
        None,
        "The maximum lifetime of a SASL session, after which the client must reauthenticate. If null,"
        " this property sets no limit.",
        minimum=1000,
        maximum=INT_MAX,
        units="milliseconds",
    ),
    *without_effect(
        "requests are limited by memory, not by queue depth",
        off("kafka_qdc_enable", "Whether to enable queue depth control.", visibility="tunable"),
    ),
)

GROUPS = (
    integer_property(
        "group_initial_rebalance_delay",
        3000,
        "The time that the coordinator waits for more members to join an empty group before the first"
        " rebalance.",
        maximum=3_600_000,
        units="milliseconds",
    ),
    integer_property(
        "group_min_session_timeout_ms",
        6000,
        "The minimum session timeout that a group member can request.",
        minimum=1,
        maximum=INT_MAX,
        units="milliseconds",
    ),
    integer_property(
        "group_max_session_timeout_ms",
        1_800_000,
        "The maximum session timeout that a group member can request.",
        minimum=1,
        maximum=INT_MAX,
        units="milliseconds",
    ),
    integer_property(
        "group_new_member_join_timeout",
        30_000,
        "The maximum time that a new member's first JoinGroup request waits for a rebalance before the"
        " member is removed.",
        minimum=1,
        maximum=INT_MAX,
        units="milliseconds",
    ),
    integer_property(
        "group_share_session_timeout_ms",
        45_000,
        "The default session timeout of share groups.",
        minimum=1000,
        maximum=86_400_000,
        units="milliseconds",
    ),
    integer_property(
        "group_share_heartbeat_interval_ms",
        5000,
        "The default heartbeat interval of share groups, capped at a third of the session timeout.",
        minimum=100,
        maximum=86_400_000,
        units="milliseconds",
    ),
    integer_property(
        "group_share_record_lock_duration_ms",
        30_000,
        "The default time for which a share group member holds a record before it can be delivered again.",
        minimum=1000,
        maximum=3_600_000,
        units="milliseconds",
    ),
    integer_property(
        "group_share_delivery_count_limit",
        5,
        "The default maximum number of attempts to deliver a record to a share group.",
        minimum=2,
        maximum=10,
    ),
    integer_property(
        "group_share_partition_max_record_locks",
        2000,
        "The default maximum number of records per partition that a share group has in flight.",
        minimum=100,
        maximum=10_000,
    ),
    integer_property(
        "group_consumer_session_timeout_ms",
        45_000,
        "The session timeout for groups that use the consumer protocol (group.protocol=consumer).",
        minimum=1000,
        maximum=INT_MAX,
        units="milliseconds",
    ),
    integer_property(
        "group_consumer_heartbeat_interval_ms",
        5000,
        "The heartbeat interval for groups that use the consumer protocol, capped at a third of the"
        " session timeout.",
        minimum=100,
        maximum=INT_MAX,
        units="milliseconds",
    ),
    integer_property(
        "group_consumer_max_size",
        10_000,
        "The maximum number of members in a group that uses the consumer protocol.",
        minimum=1,
        maximum=INT_MAX,
    ),
    string_property(
        "group_consumer_assignor",
        "uniform",
        "The server-side assignor for groups that use the consumer protocol, unless their members"
        " request another.",
        allowed=("uniform", "range"),
    ),
    string_property(
        "group_consumer_migration_policy",
        "bidirectional",
        "Whether a non-empty group can convert from the classic protocol to the consumer protocol"
        " (upgrade), back (downgrade), in both directions or in neither.",
        allowed=("bidirectional", "upgrade", "downgrade", "disabled"),
    ),
    integer_property(
        "group_consumer_regex_refresh_interval_ms",
        600_000,
        "The interval at which the regular expression subscriptions of consumer protocol groups are"
        " matched against all topics. New topics are matched within seconds.",
        minimum=10_000,
        maximum=INT_MAX,
        units="milliseconds",
        visibility="tunable",
    ),
    integer_property(
        "group_offset_retention_sec",
        604_800,
        "The time for which the committed offsets of an empty group are retained. If null, they never"
        " expire.",
        nullable=True,
        units="seconds",
    ),
    integer_property(
        "group_offset_retention_check_ms",
        600_000,
        "The interval between checks for expired offsets.",
        minimum=1,
        units="milliseconds",
        visibility="tunable",
    ),
    integer_property(
        "group_topic_partitions",
        16,
        "The number of partitions of __consumer_offsets. Applies when the topic is created.",
        minimum=1,
        maximum=1000,
    ),
    integer_property(
        "transactional_id_expiration_ms",
        604_800_000,
        "The time after which an unused transactional ID expires.",
        minimum=1,
        units="milliseconds",
    ),
    integer_property(
        "max_concurrent_producer_ids",
        500_000,
        "The maximum number of producer states on a broker, one per idempotent producer and partition replica. Each takes up to"
        " 400 bytes, and together at most a quarter of the broker's memory. Beyond the limit, the least recently used states"
        " without an open transaction are evicted.",
        minimum=1,
        maximum=2**64 - 1,  # Redpanda's default, which exported configurations contain
    ),
    integer_property(
        "transaction_max_timeout_ms",
        900_000,
        "The maximum transaction timeout that a producer can request.",
        minimum=1,
        maximum=INT_MAX,
        units="milliseconds",
    ),
    integer_property(
        "transaction_coordinator_partitions",
        50,
        "The number of partitions of the transaction state topic. Applies when the topic is created.",
        minimum=1,
        maximum=1000,
    ),
)

LEADERS = (
    string_property(
        "default_leaders_preference",
        "none",
        "The preferred racks for partition leaders: none, or racks:RACK[,RACK...]. The default for the"
        " topic config redpanda.leaders.preference.",
    ),
    string_property(
        "enable_schema_id_validation",
        "none",
        "Which topic configs enable schema ID validation: redpanda honors"
        " redpanda.key.schema.id.validation and redpanda.value.schema.id.validation, compat also honors"
        " their confluent.* equivalents, and none disables validation for all topics.",
        allowed=("none", "redpanda", "compat"),
    ),
)

PROPERTIES = TOPICS + REQUESTS + GROUPS + LEADERS
