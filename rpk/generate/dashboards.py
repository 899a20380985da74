"""Definitions of the Grafana dashboards, and their conversion to Grafana's JSON model."""

from collections.abc import Sequence
from typing import NamedTuple

from rpk.generate.alerts import JOB, prefer_current

INSTANCES = f'{JOB},instance=~"$instance"'
"""The brokers that are selected at the top of a dashboard."""
TOPIC = f'{INSTANCES},redpanda_topic=~"$topic"'
GROUP = f'{INSTANCES},redpanda_group=~"$group"'
WIDTH, HEIGHT, GRID_WIDTH = 8, 8, 24
"""Panel width, panel height and dashboard width, in Grafana grid units."""


class Panel(NamedTuple):
    """A time series panel. `unit` is a Grafana unit ID."""

    title: str
    unit: str
    lines: tuple[tuple[str, str], ...]
    """(PromQL, legend) of each line."""


class Dashboard(NamedTuple):
    """A Grafana dashboard."""

    title: str
    description: str
    variables: tuple[tuple[str, str], ...]
    """The dashboard's drop-down variables, as (name, query that lists the values)."""
    panels: tuple[Panel, ...]


def _p99(metric: str, selected: str = INSTANCES, by: str = "instance") -> str:
    return (
        f"histogram_quantile(0.99, sum by ({by}, le) (rate({metric}_bucket{{{selected}}}[$__rate_interval])))"
    )


def _rate(metric: str, selected: str, by: str) -> str:
    return f"sum by ({by}) (rate({metric}{{{selected}}}[$__rate_interval]))"


_INSTANCE = ("instance", f"label_values(redpanda_application_build{{{JOB}}}, instance)")
_TOPIC = ("topic", f"label_values(redpanda_kafka_partitions{{{JOB}}}, redpanda_topic)")
_GROUP = ("group", f"label_values(redpanda_kafka_consumer_group_lag_sum{{{JOB}}}, redpanda_group)")
_INSTANCE_LEGEND = "{{instance}}"
_REQUEST = "redpanda_kafka_request_latency_seconds"
_BYTES = "redpanda_kafka_request_bytes_total"
_PRODUCED = f'{TOPIC},redpanda_request="produce"'
_CONSUMED = f'{TOPIC},redpanda_request="consume"'

_LAG = Panel(
    "Consumer group lag",
    "short",
    ((f"sum by (redpanda_group) (redpanda_kafka_consumer_group_lag_sum{{{JOB}}})", "{{redpanda_group}}"),),
)

DASHBOARDS = {
    "operations": Dashboard(
        "Redpanda: operations",
        "Cluster health, latency and resource usage.",
        (_INSTANCE,),
        (
            Panel(
                "Brokers up",
                "short",
                (
                    (f"sum(up{{{JOB}}})", "up"),
                    (f"count(up{{{JOB}}})", "all"),
                    (f"sum(1 - redpanda_shard_up{{{JOB}}})", "shards down"),
                ),
            ),
            Panel(
                "Active conditions",
                "short",
                ((f"sum by (redpanda_kind) (redpanda_active_conditions{{{JOB}}})", "{{redpanda_kind}}"),),
            ),
            Panel(
                "Leaderless partitions",
                "short",
                (
                    (f"max(redpanda_cluster_unavailable_partitions{{{JOB}}})", "partitions"),
                    (f"absent(redpanda_cluster_brokers{{{JOB}}})", "no controller, so unknown"),
                ),
            ),
            Panel(
                "Under-replicated replicas",
                "short",
                ((prefer_current("sum", f"redpanda_kafka_under_replicated_replicas{{{JOB}}}"), "replicas"),),
            ),
            Panel(
                "Bytes produced",
                "Bps",
                ((_rate(_BYTES, f'{INSTANCES},redpanda_request="produce"', "instance"), _INSTANCE_LEGEND),),
            ),
            Panel(
                "Bytes consumed",
                "Bps",
                ((_rate(_BYTES, f'{INSTANCES},redpanda_request="consume"', "instance"), _INSTANCE_LEGEND),),
            ),
            _LAG,
            Panel(
                "Produce latency, p99",
                "s",
                ((_p99(_REQUEST, f'{INSTANCES},redpanda_request="produce"'), _INSTANCE_LEGEND),),
            ),
            Panel(
                "Fetch latency, p99",
                "s",
                ((_p99(_REQUEST, f'{INSTANCES},redpanda_request="consume"'), _INSTANCE_LEGEND),),
            ),
            Panel(
                "Connections",
                "short",
                (
                    (
                        f'sum by (instance) (redpanda_rpc_active_connections{{{INSTANCES},redpanda_server="kafka"}})',
                        _INSTANCE_LEGEND,
                    ),
                ),
            ),
            Panel(
                "Disk sync latency, p99",
                "s",
                ((_p99("redpanda_storage_flush_seconds"), _INSTANCE_LEGEND),),
            ),
            Panel(
                "Wait for disk sync, p99",
                "s",
                ((_p99("redpanda_storage_flush_wait_seconds"), _INSTANCE_LEGEND),),
            ),
            Panel(
                "Event loop delay, p99",
                "s",
                ((_p99("redpanda_loop_delay_seconds"), _INSTANCE_LEGEND),),
            ),
            Panel(
                "Disk free",
                "percentunit",
                (
                    (
                        f"redpanda_storage_disk_free_bytes{{{INSTANCES}}} / redpanda_storage_disk_total_bytes{{{INSTANCES}}}",
                        _INSTANCE_LEGEND,
                    ),
                ),
            ),
            Panel(
                "CPU cores used",
                "short",
                ((_rate("redpanda_cpu_busy_seconds_total", INSTANCES, "instance"), _INSTANCE_LEGEND),),
            ),
            Panel(
                "Memory",
                "bytes",
                ((f"sum by (instance) (redpanda_memory_allocated_memory{{{INSTANCES}}})", _INSTANCE_LEGEND),),
            ),
            Panel(
                "Days until certificates expire",
                "short",
                (
                    (
                        "min without (shard) "
                        f"(redpanda_tls_certificate_expires_at_timestamp_seconds{{{INSTANCES}}} - time()) / 86400",
                        "{{instance}} {{area}}",
                    ),
                ),
            ),
        ),
    ),
    "consumer-metrics": Dashboard(
        "Redpanda: consumer groups",
        "Lag by consumer group.",
        (_INSTANCE, _GROUP),
        (
            Panel(
                "Total lag",
                "short",
                ((f"redpanda_kafka_consumer_group_lag_sum{{{GROUP}}}", "{{redpanda_group}}"),),
            ),
            Panel(
                "Maximum partition lag",
                "short",
                ((f"redpanda_kafka_consumer_group_lag_max{{{GROUP}}}", "{{redpanda_group}}"),),
            ),
            Panel(
                "Members",
                "short",
                ((f"redpanda_kafka_consumer_group_consumers{{{GROUP}}}", "{{redpanda_group}}"),),
            ),
        ),
    ),
    "consumer-offsets": Dashboard(
        "Redpanda: offsets of consumer groups",
        "Consumption rate by consumer group.",
        (_INSTANCE, _GROUP),
        (
            Panel(
                "Records consumed per second",
                "short",
                (
                    (
                        "sum by (redpanda_group, redpanda_topic) "
                        f"(deriv(redpanda_kafka_consumer_group_committed_offset{{{GROUP}}}[5m]))",
                        "{{redpanda_group}} {{redpanda_topic}}",
                    ),
                ),
            ),
            Panel(
                "Committed offsets",
                "short",
                (
                    (
                        f"redpanda_kafka_consumer_group_committed_offset{{{GROUP}}}",
                        "{{redpanda_group}} {{redpanda_topic}}/{{redpanda_partition}}",
                    ),
                ),
            ),
        ),
    ),
    "topic-metrics": Dashboard(
        "Redpanda: topics",
        "Throughput by topic.",
        (_INSTANCE, _TOPIC),
        (
            Panel(
                "Bytes produced", "Bps", ((_rate(_BYTES, _PRODUCED, "redpanda_topic"), "{{redpanda_topic}}"),)
            ),
            Panel(
                "Bytes consumed", "Bps", ((_rate(_BYTES, _CONSUMED, "redpanda_topic"), "{{redpanda_topic}}"),)
            ),
            Panel(
                "Records produced per second",
                "short",
                (
                    (
                        _rate("redpanda_kafka_records_produced_total", TOPIC, "redpanda_topic"),
                        "{{redpanda_topic}}",
                    ),
                ),
            ),
            Panel(
                "Under-replicated replicas",
                "short",
                (
                    (
                        prefer_current(
                            "sum by (redpanda_topic)", f"redpanda_kafka_under_replicated_replicas{{{TOPIC}}}"
                        ),
                        "{{redpanda_topic}}",
                    ),
                ),
            ),
        ),
    ),
}


def grafana(name: str, dashboard: Dashboard) -> dict[str, object]:
    """Convert a dashboard to Grafana's JSON model, with a selectable data source. `name` becomes part of its uid."""
    source = {"type": "prometheus", "uid": "${datasource}"}
    variables: list[dict[str, object]] = [
        {"name": "datasource", "label": "Prometheus", "type": "datasource", "query": "prometheus"}
    ]
    for variable, query in dashboard.variables:
        variables.append(
            {
                "name": variable,
                "type": "query",
                "datasource": source,
                "query": {"query": query, "refId": variable},
                "definition": query,
                "refresh": 2,
                "includeAll": True,
                "allValue": ".*",
                "multi": True,
                "current": {"text": ["All"], "value": ["$__all"]},
            }
        )
    return {
        "uid": f"redpanda-{name}",
        "title": dashboard.title,
        "description": dashboard.description,
        "tags": ["redpanda"],
        "schemaVersion": 38,
        "editable": True,
        "refresh": "30s",
        "time": {"from": "now-1h", "to": "now"},
        "templating": {"list": variables},
        "panels": _panels(dashboard.panels, source),
    }


def _panels(panels: Sequence[Panel], source: dict[str, str]) -> list[dict[str, object]]:
    columns = GRID_WIDTH // WIDTH
    return [
        {
            "id": at + 1,
            "type": "timeseries",
            "title": panel.title,
            "datasource": source,
            "gridPos": {"x": at % columns * WIDTH, "y": at // columns * HEIGHT, "w": WIDTH, "h": HEIGHT},
            "fieldConfig": {"defaults": {"unit": panel.unit, "min": 0}, "overrides": []},
            "options": {"tooltip": {"mode": "multi", "sort": "desc"}},
            "targets": [
                {"refId": chr(ord("A") + index), "datasource": source, "expr": query, "legendFormat": legend}
                for index, (query, legend) in enumerate(panel.lines)
            ],
        }
        for at, panel in enumerate(panels)
    ]
