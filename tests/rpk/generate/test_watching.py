"""The Prometheus and Grafana files from `rpk generate` are valid and match the metrics that brokers export."""

import json
import re
import subprocess
import urllib.request
from pathlib import Path

import pytest
import yaml

from rpk.generate.alerts import ALERTS
from rpk.generate.dashboards import DASHBOARDS
from tests.support.brokers.local_cluster import LocalCluster
from tests.support.prometheus import find_promtool

ROOT = Path(__file__).resolve().parents[3]
DAY = 86_400


@pytest.fixture(scope="module")
def promtool():
    return find_promtool()


def case(alert, series, summary, *, at="2h", **labels):
    """Return a test case in which `series` fire `alert` at time `at`. `labels` are its labels other than the job."""
    return pytest.param(alert, series, summary, at, labels, id=alert)


def buckets(metric, labels, slow):
    """Return the series of a histogram in which every observation takes just under `slow` seconds."""
    return {
        f'{metric}_bucket{{{labels},le="{slow / 2:g}"}}': "0x200",
        f'{metric}_bucket{{{labels},le="{slow:g}"}}': "0+60x200",
        f'{metric}_bucket{{{labels},le="+Inf"}}': "0+60x200",
    }


A = 'job="redpanda",instance="a"'
ISOLATED = 'job="redpanda",instance="isolated"'
CASES = [
    case("BrokerDown", {f"up{{{A}}}": "0x200"}, "Broker a is not responding.", instance="a"),
    case(
        "ShardDown",
        {f'redpanda_shard_up{{{A},shard="0"}}': "1x200", f'redpanda_shard_up{{{A},shard="1"}}': "0x200"},
        "Shard 1 of a is not responding.",
        instance="a",
        shard="1",
    ),
    *(
        case(
            name,
            {f'redpanda_active_conditions{{{A},redpanda_kind="k",redpanda_severity="{severity}"}}': "1x200"},
            "The brokers report k; rpk doctor shows the cause and the fix.",
            redpanda_kind="k",
        )
        for name, severity in (("CriticalCondition", "critical"), ("LastingCondition", "warning"))
    ),
    case(
        "BrokerRestarts",
        {f"redpanda_application_uptime_seconds_total{{{A}}}": "1 2 3 1 2 3 1 2 3 1 2 3 4 5"},
        "Broker a restarted 3 times in 30 minutes.",
        at="12m",
        instance="a",
    ),
    case(
        "NoController",
        {f"redpanda_cluster_view_current{{{A}}}": "0x200"},
        "No broker leads the controller: most brokers are down or cannot reach each other.",
    ),
    case(
        "PartitionsWithoutLeader",
        {f"redpanda_cluster_unavailable_partitions{{{A}}}": "2x200"},
        "2 partitions have no leader: they cannot be written or read.",
    ),
    case(
        "ReplicasBehind",
        {
            f'redpanda_kafka_under_replicated_replicas{{{A},redpanda_topic="t",redpanda_partition="{p}"}}': "1x200"
            for p in range(2)
        }
        | {f"redpanda_cluster_view_current{{{A}}}": "0x200"},  # no broker has a better view
        "2 replicas of topic t are lagging or offline.",
        redpanda_topic="t",
    ),
    case(
        "TransactionHangs",
        {f"redpanda_kafka_hanging_transactions{{{A}}}": "2x200"},
        "2 open transactions block read_committed consumers: run rpk cluster txn abort --hanging.",
    ),
    case(
        "DiskFull",
        {f"redpanda_storage_disk_free_space_alert{{{A}}}": "2x200"},
        "Broker a rejects produce requests: its disk is full.",
        instance="a",
    ),
    case(
        "DiskLow",
        {f"redpanda_storage_disk_free_space_alert{{{A}}}": "1x200"},
        "Broker a is low on disk space.",
        instance="a",
    ),
    case(
        "DiskFullTomorrow",
        {f"redpanda_storage_disk_free_bytes{{{A}}}": "1000000-1000x200"},
        "Broker a will run out of disk space within a day at the current rate.",
        instance="a",
    ),
    case(
        "CertificateEnds",
        {
            f'redpanda_tls_certificate_expires_at_timestamp_seconds{{{A},area="kafka"}}': f"{10 * DAY + 7200}x200"
        },
        "A certificate of broker a expires in 10 days.",
        instance="a",
        area="kafka",
    ),
    case(
        "CertificateEndsNow",
        {f'redpanda_tls_certificate_expires_at_timestamp_seconds{{{A},area="kafka"}}': f"{DAY + 7200}x200"},
        "A certificate of broker a expires in 1 days: clients will fail to connect.",
        instance="a",
        area="kafka",
    ),
    case(
        "GroupFallsBehind",
        {f'redpanda_kafka_consumer_group_lag_sum{{{A},redpanda_group="g"}}': "0+100x200"},
        "Group g is 12000 records behind, and its lag is growing.",
        instance="a",
        redpanda_group="g",
    ),
    case(
        "SlowDisk",
        buckets("redpanda_storage_flush_seconds", A, 1.0),
        "Broker a takes 995ms to sync records to its disk.",
        instance="a",
    ),
    case(
        "BrokerStalls",
        buckets("redpanda_loop_delay_seconds", f'{A},shard="0"', 1.0)
        | buckets("redpanda_loop_delay_seconds", f'{A},shard="1"', 0.01),
        "Broker a has an event loop delay of 995ms: it needs more CPU.",
        instance="a",
    ),
    case(
        "SlowProduce",
        buckets("redpanda_kafka_request_latency_seconds", f'{A},redpanda_request="produce"', 2.0),
        "Producers wait 1.99s for broker a.",
        instance="a",
    ),
    case(
        "MemoryLow",
        {
            f'redpanda_memory_free_memory{{{A},shard="0"}}': "5x200",
            f'redpanda_memory_allocated_memory{{{A},shard="0"}}': "95x200",
        },
        "Broker a has 5% of its memory left.",
        instance="a",
        shard="0",
    ),
    case(
        "TransformFails",
        {f'redpanda_transform_failures{{{A},function_name="mask"}}': "0+1x200"},
        "Transform mask is failing.",
        function_name="mask",
    ),
]


def test_every_alert_has_a_case_and_a_section():
    names = [alert.name for alert in ALERTS]
    assert [param.id for param in CASES] == names
    assert re.findall(r"^## (\w+)$", (ROOT / "docs/alerts.md").read_text(), re.M) == names


@pytest.mark.integration
def test_prometheus_accepts_the_rules(promtool, invoke, tmp_path):
    (tmp_path / "rules.yaml").write_text(invoke("generate", "alert-rules").stdout)
    job = invoke("generate", "prometheus-config", "--node-addrs", "a,b:1", "--internal-metrics").stdout
    config = {"rule_files": ["rules.yaml"], "scrape_configs": yaml.safe_load(job)}
    (tmp_path / "prometheus.yml").write_text(yaml.safe_dump(config))
    done = subprocess.run(
        [promtool, "check", "config", "prometheus.yml"],
        cwd=tmp_path,
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stdout + done.stderr
    assert f"{len(ALERTS)} rules found" in done.stdout


@pytest.mark.integration
@pytest.mark.parametrize(("name", "series", "summary", "at", "labels"), CASES)
def test_alert_fires_for_its_series(promtool, invoke, tmp_path, name, series, summary, at, labels):
    (alert,) = (alert for alert in ALERTS if alert.name == name)
    (tmp_path / "rules.yaml").write_text(invoke("generate", "alert-rules").stdout)
    expected = {
        "exp_labels": {"job": "redpanda", **labels, "severity": alert.severity},
        "exp_annotations": {"summary": summary, "runbook_url": f"docs/alerts.md#{name.lower()}"},
    }
    other_job = {each.replace('job="redpanda"', 'job="other"'): values for each, values in series.items()}
    checks = [
        {"eval_time": at, "alertname": name, "exp_alerts": [expected]},
        {"eval_time": "0m", "alertname": name, "exp_alerts": [] if alert.for_duration != "0m" else None},
    ]
    document = {
        "rule_files": ["rules.yaml"],
        "tests": [
            {
                "interval": "1m",
                "input_series": [
                    {"series": each, "values": values} for each, values in {**series, **other_job}.items()
                ],
                "alert_rule_test": [check for check in checks if check["exp_alerts"] is not None],
            }
        ],
    }
    (tmp_path / "test.yaml").write_text(yaml.safe_dump(document))
    done = subprocess.run(
        [promtool, "test", "rules", "test.yaml"], cwd=tmp_path, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.integration
@pytest.mark.timeout(180)
def test_brokers_export_the_used_metrics_and_reflect_a_lost_broker(tmp_path):
    cluster = LocalCluster(tmp_path)
    try:
        cluster.start(3)
        cluster.rpk("topic", "create", "t", "-p", "6", "-r", "3")
        cluster.rpk("topic", "produce", "t", stdin="a\n")
        cluster.rpk("topic", "consume", "t", "-g", "readers", "-n", "1")
        jobs = cluster.json("generate", "prometheus-config")
        targets = jobs[0]["static_configs"][0]["targets"]
        assert sorted(targets) == sorted(row["admin_address"] for row in cluster.brokers())
        first = cluster.brokers()[0]
        flags = ("-X", f"brokers={first['kafka_address']}", "-X", f"admin.hosts={first['admin_address']}")
        refused = cluster.rpk("generate", "prometheus-config", *flags, expected=1)
        assert "3 brokers have only 1 target" in refused.stderr
        text = ""
        for target in targets:
            with urllib.request.urlopen(f"http://{target}/public_metrics", timeout=30) as response:
                text += response.read().decode()
        exported = set(re.findall(r"^# TYPE (\w+)", text, re.M))
        queries = json.dumps([alert.expression for alert in ALERTS])
        queries += json.dumps([[each.lines for each in board.panels] for board in DASHBOARDS.values()])
        used = {re.sub(r"_bucket$", "", name) for name in re.findall(r"redpanda_\w+(?=\{)", queries)}
        assert len(used) > 20
        assert used <= exported
        cluster.wait(lambda: under_replicated_count(cluster, 0, 1, 2) == 0, "replicas are filled")
        cluster.rpk("container", "kill", "2")
        cluster.wait(lambda: under_replicated_count(cluster, 0, 1) >= 6, "six partitions miss a replica")
        leadership_changes = 'redpanda_raft_leadership_changes{redpanda_namespace="kafka",redpanda_topic="t"}'
        cluster.wait(
            lambda: cluster.metric(0, leadership_changes) + cluster.metric(1, leadership_changes) >= 6,
            "each has elected a survivor",
        )
        assert cluster.metric(0, "redpanda_node_status_rpcs_sent") > 0
        received = cluster.metric(0, "redpanda_node_status_rpcs_received")
        served = cluster.metric(0, 'redpanda_rpc_request_latency_seconds_count{redpanda_server="internal"}')
        assert served >= received > 0
        cluster.wait(lambda: cluster.metric(0, "redpanda_cluster_view_current") == 1, "a majority remains")
        cluster.wait(lambda: broker_totals(cluster, 0, 1) == [3], "only the controller leader has the totals")
        cluster.rpk("container", "kill", "1")
        cluster.wait(lambda: cluster.metric(0, "redpanda_cluster_view_current") == 0, "the majority is lost")
        assert broker_totals(cluster, 0) == []
        cluster.wait(lambda: under_replicated_count(cluster, 0) == 12, "six partitions miss two replicas")
    finally:
        cluster.purge()


def broker_totals(cluster, *node_ids):
    values = []
    for node in node_ids:
        with urllib.request.urlopen(f"http://{cluster.admin(node)}/public_metrics", timeout=10) as response:
            values += re.findall(r"^redpanda_cluster_brokers\S* (\d+)", response.read().decode(), re.M)
    return list(map(int, values))


def under_replicated_count(cluster, *node_ids):
    """Return the under-replicated replicas of topic t, summed over the given brokers."""
    total = 0.0
    for node_id in node_ids:
        with urllib.request.urlopen(
            f"http://{cluster.admin(node_id)}/public_metrics", timeout=30
        ) as response:
            for line in response.read().decode().splitlines():
                if line.startswith("redpanda_kafka_under_replicated_replicas{") and 'topic="t"' in line:
                    total += float(line.rpartition(" ")[2])
    return total


def test_a_dashboard_is_found_by_name_and_made_for_the_job(invoke):
    for name, board in DASHBOARDS.items():
        generated = json.loads(
            invoke("generate", "grafana-dashboard", "--dashboard", name, "--job-name", "x").stdout
        )
        assert len(generated["panels"]) == len(board.panels)
        assert "$job" not in json.dumps(generated)
        assert all('job=\\"x\\"' in json.dumps(panel["targets"]) for panel in generated["panels"])
    refused = invoke("generate", "grafana-dashboard", "--dashboard", "no-such")
    assert refused.status == 2
    assert "use one of operations" in refused.stderr


@pytest.mark.parametrize(
    ("words", "expected_error"),
    [
        (("--tls-cert", "a.pem"), "a certificate needs its key"),
        (("--labels", "env"), "not KEY:VALUE"),
        (("--labels", "a-b:c"), "not KEY:VALUE"),
        (("--node-addrs", "a:99999"), "is not a valid address"),
    ],
)
def test_invalid_prometheus_options_are_rejected(invoke, words, expected_error):
    result = invoke("generate", "prometheus-config", "--node-addrs", "a", *words)
    assert result.status == 2
    assert expected_error in result.stderr
