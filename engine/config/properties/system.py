"""Properties of the cluster as a whole: identity, Raft, placement, security, metrics."""

import re
from importlib.util import find_spec

from engine.config.address import TLS_VERSIONS
from engine.config.broker_overrides import BROKER_OVERRIDES, overrides_error
from engine.config.certificate_rules import CertificateRule
from engine.config.extras import how_to_install
from engine.config.kerberos_names import KerberosRule
from engine.config.principal_mapping import PrincipalMapping
from engine.config.properties.make import (
    GIBIBYTE,
    KIBIBYTE,
    MEBIBYTE,
    integer_property,
    list_property,
    nullable_flag,
    off,
    on,
    string_property,
    without_effect,
)
from engine.config.property import PropertyValue

CLUSTER = (
    list_property(
        BROKER_OVERRIDES,
        [],
        "Per-broker overrides, as NODE:PROPERTY=VALUE, of the connection limits, the throughput limits and raft_learner_recovery_rate.",
        refuse=overrides_error,
    ),
    string_property("cluster_id", None, "The unique ID of the cluster, set once by the controller."),
    on(
        "features_auto_enable",
        "Whether to enable new features automatically once every broker supports them.",
        visibility="tunable",
    ),
    *without_effect(
        "the broker sends no telemetry",
        off(
            "enable_metrics_reporter",
            "Whether to send usage statistics to the vendor.",
            visibility="deprecated",
        ),
    ),
    *without_effect(
        "usage is reported only through metrics", off("enable_usage", "Whether to track usage statistics.")
    ),
    string_property(
        "default_redpanda_storage_mode",
        "unset",
        "The default redpanda.storage.mode of new topics. The value cloud does not apply to compacted"
        " topics.",
        allowed=("unset", "local", "tiered", "cloud"),
    ),
    off(
        "enable_rack_awareness",
        "Whether consumers that set client.rack can fetch from a follower in their rack. Replicas are"
        " spread across racks regardless of this property.",
    ),
    on("enable_leader_balancer", "Whether to balance partition leadership across brokers automatically."),
    string_property(
        "partition_autobalancing_mode",
        "node_add",
        "When replicas are moved automatically: never (off), when a broker is added (node_add), or also"
        " when a broker is unavailable or its disk usage is too high (continuous).",
        allowed=("off", "node_add", "continuous"),
    ),
    integer_property(
        "partition_autobalancing_max_disk_usage_percent",
        80,
        "The disk usage above which continuous balancing moves replicas off a broker.",
        minimum=5,
        maximum=100,
        units="percent",
    ),
    integer_property(
        "partition_autobalancing_node_availability_timeout_sec",
        900,
        "The time after which continuous balancing moves replicas off an unavailable broker.",
        minimum=1,
        maximum=31_536_000,
        units="seconds",
    ),
    integer_property(
        "partition_autobalancing_concurrent_moves",
        50,
        "The maximum number of partitions that continuous balancing moves in one step.",
        minimum=1,
        maximum=1_000,
        visibility="tunable",
    ),
    integer_property(
        "election_timeout_ms",
        1500,
        "The Raft election timeout. A follower that receives nothing from its leader starts an election"
        " after between half and all of this time.",
        minimum=50,
        maximum=600_000,
        units="milliseconds",
        visibility="tunable",
    ),
    integer_property(
        "raft_heartbeat_interval_ms",
        150,
        "The interval between Raft heartbeats. Must be at most a quarter of election_timeout_ms.",
        minimum=10,
        maximum=150_000,
        units="milliseconds",
        visibility="tunable",
    ),
    integer_property(
        "raft_learner_recovery_rate",
        100 * MEBIBYTE,
        "The maximum rate at which each host sends data to new, damaged or far-lagging replicas."
        " Limits the impact of recovery on other traffic.",
        minimum=1,
        units="bytes per second",
        visibility="tunable",
    ),
)


def _validate_mechanisms(value: PropertyValue) -> str | None:
    """Reject an empty list, and GSSAPI without its package: clients could not authenticate."""
    chosen = value if isinstance(value, list) else []
    if "GSSAPI" in chosen and find_spec("gssapi") is None:
        return f"GSSAPI needs the package gssapi on every broker: {how_to_install('kerberos')}"
    return None if chosen else "at least one SASL mechanism is required"


def _validate_address(value: PropertyValue) -> str | None:
    return (
        None
        if not value or re.fullmatch(r"https?://[^\s/]\S*", str(value))
        else "must be a URL that starts with https://"
    )


def _validate_kerberos_rules(value: PropertyValue) -> str | None:
    try:
        rules = [KerberosRule.parse(text) for text in (value if isinstance(value, list) else ())]
    except ValueError as error:
        return str(error)
    return None if rules else "at least one rule is required, such as DEFAULT"


def _validate_oidc_mapping(value: PropertyValue) -> str | None:
    try:
        PrincipalMapping.parse(str(value))
    except ValueError as error:
        return str(error)
    return None


def _validate_certificate_rules(value: PropertyValue) -> str | None:
    try:
        for rule in value if isinstance(value, list) else ():
            CertificateRule.parse(str(rule))
    except ValueError as error:
        return str(error)
    return None if value else "at least one rule is required; DEFAULT uses the whole subject name"


SECURITY = (
    off(
        "enable_sasl",
        "Whether to require SASL authentication on Kafka listeners that do not set authentication_method.",
    ),
    nullable_flag(
        "kafka_enable_authorization",
        "Whether to enforce ACLs for Kafka clients. If null, ACLs are enforced when enable_sasl is true"
        " and superusers is not empty.",
    ),
    list_property(
        "sasl_mechanisms",
        ["SCRAM"],
        "The enabled SASL mechanisms. SCRAM enables SCRAM-SHA-256 and SCRAM-SHA-512. PLAIN sends the"
        " password itself. OAUTHBEARER uses oidc_discovery_url, and GSSAPI (Kerberos) uses"
        " sasl_kerberos_keytab.",
        allowed=("SCRAM", "GSSAPI", "OAUTHBEARER", "PLAIN"),
        refuse=_validate_mechanisms,
    ),
    list_property(
        "superusers",
        [],
        "Users that bypass ACLs. If the Admin API requires authentication, only they can change the"
        " cluster through it; if the list is empty, every authenticated user can.",
        one_or_many=True,
    ),
    nullable_flag(
        "admin_api_require_auth",
        "Whether the Admin API requires authentication (see http_authentication). If null, it does once"
        " Kafka clients must authenticate. The readiness probe is exempt.",
    ),
    off(
        "admin_api_anonymous_metrics",
        "Whether the Admin API serves metrics, the health overview and the partition balancer's status"
        " without authentication. They name topics and groups.",
    ),
    list_property(
        "http_allowed_hosts",
        [],
        "Additional host names that HTTP listeners accept in the Host and Origin headers, such as those"
        " of proxies and DNS aliases. *.example.com matches all subdomains, and * matches any host.",
        one_or_many=True,
    ),
    list_property(
        "http_authentication",
        ["BASIC"],
        "The authentication methods of the Admin API: BASIC for a user name and password, OIDC for a"
        " bearer token (see oidc_discovery_url). Must include BASIC.",
        allowed=("BASIC", "OIDC"),
        refuse=lambda value: (
            None
            if isinstance(value, list) and "BASIC" in value
            else "must include BASIC, so that users can authenticate while the OIDC provider is unavailable"
        ),
    ),
    list_property(
        "kafka_mtls_principal_mapping_rules",
        ["DEFAULT"],
        "Rules that map the subject of a client certificate, such as CN=app,OU=apps,O=Example, to a"
        " principal on listeners with authentication_method mtls_identity. Each is"
        " RULE:pattern/replacement/[LU], or DEFAULT for the whole subject. The first rule that matches"
        " the whole subject applies.",
        refuse=_validate_certificate_rules,
    ),
    string_property(
        "tls_min_version",
        "v1.2",
        "The minimum TLS version that listeners accept.",
        allowed=TLS_VERSIONS,
        restart=True,
    ),
    string_property(
        "sasl_kerberos_principal",
        "redpanda",
        "The primary (service name) of the brokers' Kerberos principals, as in redpanda/HOST@REALM.",
    ),
    string_property(
        "sasl_kerberos_keytab",
        "/var/lib/redpanda/redpanda.keytab",
        "The path, on every broker, of the keytab for the broker's Kerberos principal.",
    ),
    string_property(
        "sasl_kerberos_config",
        "/etc/krb5.conf",
        "The path, on every broker, of the Kerberos configuration file.",
        restart=True,
    ),
    list_property(
        "sasl_kerberos_principal_mapping",
        ["DEFAULT"],
        "Rules that map Kerberos principals to user names, in Kafka's syntax:"
        " RULE:[1:$1](.*)s/from/to/g/L. The first matching rule applies. DEFAULT maps a principal in the"
        " brokers' realm to its first component.",
        refuse=_validate_kerberos_rules,
    ),
    string_property(
        "oidc_discovery_url",
        "",
        "The URL of the OpenID Connect provider's discovery document, ending in"
        " /.well-known/openid-configuration. Used to validate OAUTHBEARER and OIDC tokens.",
        refuse=_validate_address,
    ),
    string_property("oidc_token_audience", "redpanda", "The audience (aud claim) that a token must have."),
    string_property(
        "oidc_principal_mapping",
        "$.sub",
        "The token claim that holds the user name, with an optional rewrite rule. For example,"
        " $.email/([^@]+)@.*/$1/L selects the local part of the email claim in lower case.",
        refuse=_validate_oidc_mapping,
    ),
    integer_property(
        "oidc_clock_skew_tolerance",
        30,
        "The clock skew allowed between the provider and the brokers when a token's timestamps are"
        " validated.",
        minimum=0,
        maximum=3600,
        units="seconds",
    ),
    integer_property(
        "oidc_keys_refresh_interval",
        3600,
        "The interval at which the provider's signing keys are refreshed. A token with an unknown key"
        " triggers an immediate refresh.",
        minimum=1,
        maximum=31_536_000,
        units="seconds",
    ),
    off("audit_enabled", "Whether to write the audit log to the topic _redpanda.audit_log."),
    list_property(
        "audit_enabled_event_types",
        ["management", "authenticate", "admin"],
        "The event types to audit: changes through the Kafka API (management), authentication attempts"
        " (authenticate), Admin API requests (admin), Schema Registry requests (schema_registry), and"
        " the Kafka requests of the types produce, consume, describe and heartbeat.",
        allowed=(
            "management",
            "authenticate",
            "admin",
            "schema_registry",
            "produce",
            "consume",
            "describe",
            "heartbeat",
        ),
    ),
    list_property("audit_excluded_principals", [], "Principals to exclude from the audit log."),
    list_property("audit_excluded_topics", [], "Topics to exclude from the audit log."),
    string_property(
        "audit_failure_policy",
        "reject",
        "Whether to reject or permit requests that cannot be audited because the audit buffer is full.",
        allowed=("reject", "permit"),
    ),
    integer_property(
        "audit_queue_drain_interval_ms",
        500,
        "The interval at which queued audit events are written. Identical events in one interval are"
        " recorded once, with a count.",
        minimum=1,
        maximum=60_000,
        units="milliseconds",
    ),
    integer_property(
        "audit_queue_max_buffer_size_per_shard",
        MEBIBYTE,
        "The maximum size of the queue of audit events waiting to be encoded.",
        minimum=16 * KIBIBYTE,
        maximum=GIBIBYTE,
        units="bytes",
    ),
    integer_property(
        "audit_client_max_buffer_size",
        16 * MEBIBYTE,
        "The maximum size of the buffer of audit records waiting to be written.",
        minimum=16 * KIBIBYTE,
        maximum=GIBIBYTE,
        units="bytes",
    ),
    integer_property(
        "audit_log_num_partitions",
        12,
        "The number of partitions of the audit log topic. Applies when the topic is created.",
        minimum=1,
        maximum=1_000,
    ),
)

METRICS = (
    off("disable_metrics", "Whether to disable the /metrics endpoint.", restart=True),
    off("disable_public_metrics", "Whether to disable the /public_metrics endpoint.", restart=True),
    off(
        "aggregate_metrics",
        "Whether to reduce the number of series in /public_metrics: partition counters and"
        " under-replicated replicas are summed by topic, and the gauges of partition offsets and subject"
        " versions are omitted.",
    ),
    list_property(
        "enable_consumer_group_metrics",
        ["group", "partition", "consumer_lag"],
        "The consumer group metrics to export: group (member and topic counts), partition (committed"
        " offsets, one series per group and partition) and consumer_lag (maximum and total lag, two"
        " series per group).",
        allowed=("group", "partition", "consumer_lag"),
    ),
    off(
        "schema_registry_enable_authorization",
        "Whether the Schema Registry enforces subject and registry ACLs, even if Kafka ACLs are not"
        " enforced.",
    ),
    off(
        "schema_registry_normalize_on_startup",
        "Whether the Schema Registry normalizes every new schema, as if each request had normalize=true.",
    ),
)

PROPERTIES = CLUSTER + SECURITY + METRICS
