"""The Prometheus alerting rules. `docs/alerts.md` has a runbook section for each."""

import json
from typing import NamedTuple

JOB = "$job"
"""Placeholder in PromQL expressions for the job selector of the brokers' metrics."""


class Alert(NamedTuple):
    """A Prometheus alerting rule."""

    name: str
    """The alert's name, which is also the title of its runbook section."""
    expression: str
    """The PromQL condition that fires the alert."""
    for_duration: str
    """The rule's `for` duration, such as `5m`."""
    severity: str
    """`critical` needs immediate action; `warning` can wait until the next day."""
    summary: str
    """A one-line message, which may use Prometheus templates for labels and the value."""


def with_job(expression: str, name: str) -> str:
    """Replace the job placeholder in an expression with a selector for the Prometheus job `name`."""
    return expression.replace(JOB, f"job={json.dumps(name, ensure_ascii=False)}")


def prefer_current(aggregation: str, series: str) -> str:
    """Aggregate the series of the brokers with a current view of the cluster, or all series if they have none.

    A broker cannot tell its own isolation from the loss of all others; only a query over all brokers can.
    """
    outdated = f"redpanda_cluster_view_current{{{JOB}}} == 0"
    return f"({aggregation} ({series} unless on (instance) {outdated}) or {aggregation} ({series}))"


def _quantile(metric: str, more: str = "") -> str:
    """Return the p99 of each host's slowest shard, which a percentile over all shards would hide."""
    rate = f"rate({metric}_bucket{{{JOB}{more}}}[5m])"
    return f"max without (shard) (histogram_quantile(0.99, sum by (job, instance, shard, le) ({rate})))"


def _days_left(metric: str) -> str:
    return f"(min without (shard) ({metric}{{{JOB}}}) - time()) / 86400"


_BROKER = "Broker {{ $labels.instance }}"
_CERTIFICATE = "redpanda_tls_certificate_expires_at_timestamp_seconds"
_LAG = f"redpanda_kafka_consumer_group_lag_sum{{{JOB}}}"

ALERTS = (
    Alert("BrokerDown", f"up{{{JOB}}} == 0", "1m", "critical", f"{_BROKER} is not responding."),
    Alert(
        "ShardDown",
        f"redpanda_shard_up{{{JOB}}} == 0",
        "1m",
        "critical",
        "Shard {{ $labels.shard }} of {{ $labels.instance }} is not responding.",
    ),
    *(
        Alert(
            name,
            f'sum by (job, redpanda_kind) (redpanda_active_conditions{{{JOB},redpanda_severity="{severity}"}}) > 0',
            duration,
            severity,
            "The brokers report {{ $labels.redpanda_kind }}; rpk doctor shows the cause and the fix.",
        )
        for name, severity, duration in (
            ("CriticalCondition", "critical", "1m"),
            ("LastingCondition", "warning", "10m"),
        )
    ),
    Alert(
        "BrokerRestarts",
        f"max without (shard) (resets(redpanda_application_uptime_seconds_total{{{JOB}}}[30m])) > 2",
        "0m",
        "warning",
        f"{_BROKER} restarted {{{{ $value }}}} times in 30 minutes.",
    ),
    Alert(
        "NoController",
        # Only the controller leader exports the totals.
        f"count by (job) (redpanda_cluster_view_current{{{JOB}}}) unless count by (job) (redpanda_cluster_brokers{{{JOB}}})",
        "1m",
        "critical",
        "No broker leads the controller: most brokers are down or cannot reach each other.",
    ),
    Alert(
        "PartitionsWithoutLeader",
        f"max by (job) (redpanda_cluster_unavailable_partitions{{{JOB}}}) > 0",
        "1m",
        "critical",
        "{{ $value }} partitions have no leader: they cannot be written or read.",
    ),
    Alert(
        "ReplicasBehind",
        # Zeros are dropped first, because a fenced leader may be the only broker that knows.
        prefer_current(
            "sum by (job, redpanda_topic)", f"redpanda_kafka_under_replicated_replicas{{{JOB}}} > 0"
        ),
        "10m",
        "warning",
        "{{ $value }} replicas of topic {{ $labels.redpanda_topic }} are lagging or offline.",
    ),
    Alert(
        "TransactionHangs",
        f"sum by (job) (redpanda_kafka_hanging_transactions{{{JOB}}}) > 0",
        "5m",
        "warning",
        "{{ $value }} open transactions block read_committed consumers: run rpk cluster txn abort --hanging.",
    ),
    Alert(
        "DiskFull",
        f"redpanda_storage_disk_free_space_alert{{{JOB}}} == 2",
        "0m",
        "critical",
        f"{_BROKER} rejects produce requests: its disk is full.",
    ),
    Alert(
        "DiskLow",
        f"redpanda_storage_disk_free_space_alert{{{JOB}}} == 1",
        "5m",
        "warning",
        f"{_BROKER} is low on disk space.",
    ),
    Alert(
        "DiskFullTomorrow",
        f"predict_linear(redpanda_storage_disk_free_bytes{{{JOB}}}[6h], 86400) < 0",
        "1h",
        "warning",
        f"{_BROKER} will run out of disk space within a day at the current rate.",
    ),
    Alert(
        "CertificateEnds",
        f"{_days_left(_CERTIFICATE)} < 14",
        "1h",
        "warning",
        f"A certificate of {_BROKER.lower()} expires in {{{{ $value | humanize }}}} days.",
    ),
    Alert(
        "CertificateEndsNow",
        f"{_days_left(_CERTIFICATE)} < 2",
        "0m",
        "critical",
        f"A certificate of {_BROKER.lower()} expires in {{{{ $value | humanize }}}} days: clients will fail to connect.",
    ),
    Alert(
        "GroupFallsBehind",
        f"{_LAG} > 1000 and deriv({_LAG}[15m]) > 0",
        "15m",
        "warning",
        "Group {{ $labels.redpanda_group }} is {{ $value }} records behind, and its lag is growing.",
    ),
    Alert(
        "SlowDisk",
        f"{_quantile('redpanda_storage_flush_seconds')} > 0.5",
        "10m",
        "warning",
        f"{_BROKER} takes {{{{ $value | humanizeDuration }}}} to sync records to its disk.",
    ),
    Alert(
        "BrokerStalls",
        f"{_quantile('redpanda_loop_delay_seconds')} > 0.25",
        "10m",
        "warning",
        f"{_BROKER} has an event loop delay of {{{{ $value | humanizeDuration }}}}: it needs more CPU.",
    ),
    Alert(
        "SlowProduce",
        _quantile("redpanda_kafka_request_latency_seconds", more=',redpanda_request="produce"') + " > 1",
        "10m",
        "warning",
        f"Producers wait {{{{ $value | humanizeDuration }}}} for {_BROKER.lower()}.",
    ),
    Alert(
        "MemoryLow",
        f"redpanda_memory_free_memory{{{JOB}}} / "
        f"(redpanda_memory_free_memory{{{JOB}}} + redpanda_memory_allocated_memory{{{JOB}}}) < 0.1",
        "10m",
        "warning",
        f"{_BROKER} has {{{{ $value | humanizePercentage }}}} of its memory left.",
    ),
    Alert(
        "TransformFails",
        f"sum by (job, function_name) (increase(redpanda_transform_failures{{{JOB}}}[10m])) > 0",
        "5m",
        "warning",
        "Transform {{ $labels.function_name }} is failing.",
    ),
)
