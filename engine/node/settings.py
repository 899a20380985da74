"""Converts cluster properties to each component's settings, at startup and after each change."""

import resource

from engine.audit.log import AuditRules
from engine.config.cluster_config import ClusterConfig
from engine.config.node_config import NodeConfig
from engine.coordinator.groups.config import GroupConfig, MigrationPolicy
from engine.coordinator.transactions.config import TransactionConfig
from engine.kafka.limits import KafkaLimits
from engine.kafka.login import LoginRules
from engine.kafka.permissions import AuthorizationRules
from engine.net.limits import NetLimits
from engine.node.memory import MemoryPlan
from engine.security.acls import are_enforced
from engine.security.kerberos import KerberosSettings
from engine.security.login_policy import LoginPolicy
from engine.security.superusers import SUPERUSERS, superuser_names
from engine.security.tokens import TokenRules
from engine.storage.config import StorageConfig
from engine.transforms.settings import TransformSettings

TRANSFORM_BUFFERS = 8
"""Transform buffers may use at most the broker's memory divided by this."""
TRANSFORM_MEMORY_BYTES_MAX = 2**40
TRANSFORM_RECORD_MS_MAX = 86_400_000
"""Caps for the transform limits: the worker's rlimits and timers overflow far below the properties' maximum."""

OPEN_SEGMENTS = (512, 4_096)
"""The bounds of the number of segment files that stay open."""


def _limit(config: ClusterConfig, name: str) -> int | None:
    value = config.get(name)
    return value if isinstance(value, int) else None


def _texts(config: ClusterConfig, name: str) -> list[str]:
    value = config.get(name)
    return value if isinstance(value, list) else []


def group_config(config: ClusterConfig) -> GroupConfig:
    """Return the group coordinator's settings."""
    retention_sec = _limit(config, "group_offset_retention_sec")
    session_ms = config.integer("group_consumer_session_timeout_ms")
    return GroupConfig(
        initial_rebalance_delay_ms=config.integer("group_initial_rebalance_delay"),
        min_session_timeout_ms=config.integer("group_min_session_timeout_ms"),
        max_session_timeout_ms=config.integer("group_max_session_timeout_ms"),
        new_member_join_timeout_ms=config.integer("group_new_member_join_timeout"),
        consumer_session_timeout_ms=session_ms,
        consumer_heartbeat_interval_ms=min(
            config.integer("group_consumer_heartbeat_interval_ms"), session_ms // 3
        ),
        consumer_members_max=config.integer("group_consumer_max_size"),
        consumer_assignor=str(config.get("group_consumer_assignor")),
        consumer_migration=MigrationPolicy(str(config.get("group_consumer_migration_policy"))),
        consumer_regex_refresh_ms=config.integer("group_consumer_regex_refresh_interval_ms"),
        offset_retention_ms=None if retention_sec is None else retention_sec * 1000,
        offset_expiry_interval_ms=config.integer("group_offset_retention_check_ms"),
    )


def transaction_config(config: ClusterConfig) -> TransactionConfig:
    return TransactionConfig(
        timeout_max_ms=config.integer("transaction_max_timeout_ms"),
        id_expiration_ms=config.integer("transactional_id_expiration_ms"),
    )


def net_limits(config: ClusterConfig, memory: MemoryPlan) -> NetLimits:
    return NetLimits(
        request_bytes_max=min(config.integer("kafka_request_max_bytes"), memory.network_bytes),
        memory_bytes_max=memory.network_bytes,
        connections_max=_limit(config, "kafka_connections_max"),
        connections_per_ip_max=_limit(config, "kafka_connections_max_per_ip"),
    )


def kafka_limits(config: ClusterConfig) -> KafkaLimits:
    topics = config.get("kafka_noproduce_topics")
    return KafkaLimits(
        noproduce_topics=frozenset(map(str, topics)) if isinstance(topics, (list, tuple)) else frozenset(),
        follower_fetching=config.boolean("enable_rack_awareness"),
        fetch_bytes_max=config.integer("fetch_max_bytes"),
        bytes_in_per_second=_limit(config, "kafka_throughput_limit_node_in_bps"),
        bytes_out_per_second=_limit(config, "kafka_throughput_limit_node_out_bps"),
        throttle_ms_max=config.integer("max_kafka_throttle_delay_ms"),
    )


_MECHANISMS = {
    "SCRAM": ("SCRAM-SHA-256", "SCRAM-SHA-512"),
    "PLAIN": ("PLAIN",),
    "OAUTHBEARER": ("OAUTHBEARER",),
    "GSSAPI": ("GSSAPI",),
}


def login_rules(node: NodeConfig, config: ClusterConfig) -> LoginRules:
    """Return the Kafka authentication settings. A listener's own method overrides `enable_sasl`."""
    policy = LoginPolicy(config, node.kafka_methods)
    mechanisms, rules = config.get("sasl_mechanisms"), config.get("kafka_mtls_principal_mapping_rules")
    return LoginRules(
        listeners=frozenset(
            listener.name
            for listener in node.kafka_api
            if policy.kafka_listener(listener.authentication_method)
        ),
        optional=frozenset(
            listener.name
            for listener in node.kafka_api
            if listener.authentication_method is None and not policy.kafka_listener(None)
        ),
        mechanisms=tuple(
            name
            for kind in (mechanisms if isinstance(mechanisms, list) else [])
            for name in _MECHANISMS.get(str(kind), ())
        ),
        certificates=frozenset(
            listener.name for listener in node.kafka_api if listener.authentication_method == "mtls_identity"
        ),
        certificate_rules=tuple(map(str, rules if isinstance(rules, list) else ())),
        kerberos=_kerberos(config) if "GSSAPI" in _texts(config, "sasl_mechanisms") else None,
        session_ms=_limit(config, "kafka_sasl_max_reauth_ms"),
    )


def _kerberos(config: ClusterConfig) -> KerberosSettings:
    return KerberosSettings(
        service=str(config.get("sasl_kerberos_principal")),
        keytab=str(config.get("sasl_kerberos_keytab")),
        config=str(config.get("sasl_kerberos_config")),
        rules=tuple(_texts(config, "sasl_kerberos_principal_mapping")),
    )


def token_rules(config: ClusterConfig) -> TokenRules | None:
    """Return the OIDC settings, or None if bearer tokens are not accepted."""
    address = str(config.get("oidc_discovery_url"))
    if not address or not (
        "OAUTHBEARER" in _texts(config, "sasl_mechanisms") or "OIDC" in _texts(config, "http_authentication")
    ):
        return None
    return TokenRules(
        discovery_url=address,
        audience=str(config.get("oidc_token_audience")),
        mapping=str(config.get("oidc_principal_mapping")),
        skew_s=config.integer("oidc_clock_skew_tolerance"),
        refresh_s=config.integer("oidc_keys_refresh_interval"),
    )


def authorization_rules(config: ClusterConfig) -> AuthorizationRules:
    """Return whether ACLs are enforced, and which superusers bypass them."""
    superusers = superuser_names(config.get(SUPERUSERS))
    switch = config.get("kafka_enable_authorization")
    enforced = are_enforced(
        switch=switch if isinstance(switch, bool) else None,
        sasl=config.boolean("enable_sasl"),
        superusers=superusers,
    )
    return AuthorizationRules(enforced=enforced, superusers=superusers)


def audit_rules(config: ClusterConfig) -> AuditRules:
    def names(name: str) -> frozenset[str]:
        value = config.get(name)
        return frozenset(map(str, value)) if isinstance(value, list | tuple) else frozenset()

    return AuditRules(
        enabled=config.boolean("audit_enabled"),
        event_types=names("audit_enabled_event_types"),
        excluded_principals=frozenset(
            name if ":" in name else f"User:{name}" for name in names("audit_excluded_principals")
        ),
        excluded_topics=names("audit_excluded_topics"),
        rejects=config.get("audit_failure_policy") == "reject",
        interval_s=config.integer("audit_queue_drain_interval_ms") / 1000,
        queue_bytes_max=config.integer("audit_queue_max_buffer_size_per_shard"),
        client_bytes_max=config.integer("audit_client_max_buffer_size"),
    )


def transform_settings(node: NodeConfig, config: ClusterConfig, memory: MemoryPlan) -> TransformSettings:
    """Return the data transform settings. The workers have their own memory; their buffers use the broker's."""
    reserved = config.integer("data_transforms_per_core_memory_reservation")
    buffers = min(reserved, memory.limit_bytes // TRANSFORM_BUFFERS)
    return TransformSettings(
        enabled=config.boolean("data_transforms_enabled") and not node.emergency_disable_data_transforms,
        commit_interval_s=config.integer("data_transforms_commit_interval_ms") / 1000,
        record_ms=min(config.integer("data_transforms_runtime_limit_ms"), TRANSFORM_RECORD_MS_MAX),
        memory_bytes=min(
            config.integer("data_transforms_per_function_memory_limit"), TRANSFORM_MEMORY_BYTES_MAX
        ),
        code_bytes_max=config.integer("data_transforms_binary_max_size"),
        read_bytes_max=buffers * config.integer("data_transforms_read_buffer_memory_percentage") // 100,
        write_bytes_max=buffers * config.integer("data_transforms_write_buffer_memory_percentage") // 100,
        log_buffer_bytes=config.integer("data_transforms_logging_buffer_capacity_bytes"),
        log_flush_s=config.integer("data_transforms_logging_flush_interval_ms") / 1000,
        log_line_bytes=config.integer("data_transforms_logging_line_max_bytes"),
    )


def open_segments_max(open_file_limit: int) -> int:
    """Return how many segment files stay open: a quarter of the process's limit, within `OPEN_SEGMENTS`."""
    return min(max(open_file_limit // 4, OPEN_SEGMENTS[0]), OPEN_SEGMENTS[1])


def storage_config(config: ClusterConfig, memory: MemoryPlan) -> StorageConfig:
    open_file_limit = resource.getrlimit(resource.RLIMIT_NOFILE)[0]
    # An acknowledged record that exceeded the file size limit would fail every recovery.
    can_grow = resource.getrlimit(resource.RLIMIT_FSIZE)[0] == resource.RLIM_INFINITY
    return StorageConfig(
        tail_bytes_max=memory.tail_bytes if can_grow else 0,
        held_bytes_max=memory.held_bytes,
        min_free_bytes=config.integer("storage_min_free_bytes"),
        pending_bytes_max=memory.pending_bytes,
        index_bytes_max=memory.index_bytes,
        compaction_map_bytes_max=memory.compaction_bytes,
        open_files_max=open_segments_max(open_file_limit),
        descriptors_max=open_file_limit // 2,
        set_aside_retention_ms=_limit(config, "log_set_aside_retention_ms"),
    )
