"""`rpk doctor --since` lists outages, changes and deletions once, and explains a loss by an earlier limit."""

import json
from contextlib import nullcontext
from unittest.mock import MagicMock

import msgspec
import pytest

from engine.rpc.messages import ConditionPeriod
from rpk.client.hosts import Host, Hosts
from rpk.client.records.probe import PREFIX
from rpk.cluster.health.finding import Finding, Loss
from rpk.doctor.history import explain_losses, merge, read_history
from tests.support.brokers.broker import BrokerProcess
from tests.support.brokers.cluster import ClusterProcesses
from tests.support.waiting import wait_until


def row(node, kind, since_s, until_s, subject="", **event):
    event = {
        "offset": -1,
        "changes": [],
        "nodes": [],
        "host": "a",
        "partition_count": 0,
        "topics": [],
    } | event
    texts = dict.fromkeys(("area", "severity", "summary", "fix"), "")
    times = {"since_ms": since_s * 1000, "until_ms": until_s * 1000}
    return (
        {"node_id": node, "kind": kind, "subject": subject, "cause": f"of {node}", "event": event}
        | texts
        | times
    )


def change(time_s, name, old, new, subject="orders"):
    changes = [{"name": name, "old": old, "new": new}]
    return row(0, "changed", time_s, time_s, subject, offset=time_s, changes=changes)


def test_a_change_is_listed_once_although_a_broker_applied_it_late():
    rows = [row(0, "topic_deleted", 10, 10, offset=7), row(1, "topic_deleted", 90, 90, offset=7)]
    rows.append(row(0, "topic_deleted", 10, 10, offset=9))
    assert [(each["until_ms"], each["node_ids"]) for each in merge(rows, Hosts())] == [
        (10_000, [0, 1]),
        (10_000, [0]),
    ]


def test_the_probe_topic_of_a_local_start_is_not_listed():
    rows = [row(0, "topic_deleted", 10, 10, name, offset=7) for name in (f"{PREFIX}1.2", "orders")]
    assert [each["subject"] for each in merge(rows, Hosts())] == ["orders"]


def test_hidden_entries_are_not_counted_once_for_each_broker(monkeypatch):
    client = MagicMock()
    client.cluster.condition_history.return_value = {
        "conditions": [],
        "unchecked_nodes": [],
        "hidden_count": 3,
    }
    monkeypatch.setattr("rpk.client.admin.connect", lambda _: nullcontext(client))
    _, (gap,) = read_history(None, 60)
    assert gap.evidence.startswith("some entries")


def test_the_shards_of_a_host_are_one_entry_for_each_outage():
    rows = [
        row(0, "broker_down", 10, 41, "id", nodes=[2, 3]),
        row(2, "broker_down", 39, 39, "id", nodes=[2]),
        row(3, "broker_down", 42, 42, "id", nodes=[3]),
        row(0, "broker_down", 100, 110, "id", nodes=[2, 3]),
    ]
    assert [(each["summary"], each["cause"]) for each in merge(rows, Hosts([Host("id", "a", (2, 3))]))] == [
        ("host a was down", "of 2"),
        ("host a could not be reached", "no response to broker 0"),
    ]


@pytest.mark.parametrize(
    ("rows", "named"),
    [
        (
            [change(1, "retention.ms", "5000", "10"), change(2, "retention.ms", "10", "5000")],
            "retention.ms (10)",
        ),
        ([change(1, "retention.bytes", "99", "-1")], "retention.bytes (99)"),
        ([change(1, "log_retention_ms", "10", "5000", "")], "log_retention_ms (10)"),
        ([change(1, "log_retention_ms", "10", "7000", "")], None),
        ([change(1, "retention.ms", "-1", "5000")], None),
        ([change(1, "retention.ms", "10", "5000", "other")], None),
        ([change(1, "retention.ms", "10", "5000"), row(0, "topic_deleted", 2, 2, "orders", offset=2)], None),
    ],
)
def test_a_loss_is_explained_only_by_a_lower_limit_of_its_topic(rows, named):
    finding = Finding("groups", "warning", "lost", loss=Loss("billing", "orders", 5000, None))
    (explained,) = explain_losses([finding], merge(rows, Hosts()))
    assert named in explained.finding if named else explained == finding


def test_an_entry_of_the_last_release_has_no_event():
    texts = dict.fromkeys(("kind", "area", "severity", "resource", "subject", "summary", "cause", "fix"), "")
    condition = texts | {"age_s": 1, "idle_s": 0, "count": 1, "explains": []}
    assert (
        msgspec.convert({"condition": condition, "since_ms": 1, "until_ms": 2}, ConditionPeriod).event is None
    )


@pytest.mark.integration
def test_changes_and_a_loss_are_explained_after_a_restart(invoke, home, monkeypatch, tmp_path):
    def rpk(line, **options):
        at = ("-X", f"brokers={broker.bootstrap}", "-X", f"admin.hosts={broker.admin_url[7:]}")
        done = invoke(*line.split(), *at, **options)
        assert done.status == 0, done.stderr
        return done.stdout

    with BrokerProcess(tmp_path / "broker") as broker:
        for line in ("create orders", "delete orders", "create orders -c retention.ms=3600000"):
            rpk(f"topic {line}")
        rpk("topic produce orders", stdin="a\nb\nc\n")
        rpk("topic consume orders -g billing -n 1")
        rpk("topic trim-prefix orders --offset 3 --no-confirm")
        rpk("topic alter-config orders --delete retention.ms")
        rpk("cluster config set cloud_storage_secret_key sesame")
        assert broker.stop() == 0
        broker.start()
        wait_until(lambda: "an earlier retention.ms (3600000)" in rpk("doctor --since 1h"))
        report = json.loads(rpk("doctor --since 1h --format json"))
        entries = [each for each in report["history"] if each["area"] in {"topics", "settings", "broker"}]
        assert [each["kind"] for each in entries] == [
            "topic_deleted",
            "topic_recreated",
            "topic_config_changed",
            "cluster_config_changed",
            "broker_down",
        ]
        assert entries[-1]["cause"] == "it was shut down"
        assert {"name": "retention.ms", "old": "3600000", "new": "604800000"} in entries[2]["changes"]
        assert "cloud_storage_secret_key: null -> [secret]" in rpk("doctor --since 1h")
        assert not any(b"sesame" in each.read_bytes() for each in tmp_path.rglob("condition_history"))


@pytest.mark.soak
def test_an_outage_of_two_brokers_is_listed(invoke, home, tmp_path):
    cluster = ClusterProcesses(tmp_path / "cluster")
    try:
        cluster.start()
        at = ("-X", f"brokers={cluster.bootstrap}", "-X", f"admin.hosts={cluster.brokers[0].admin_url[7:]}")
        assert invoke("topic", "create", "orders", "-p", "20", "-r", "3", *at).status == 0
        assert invoke("topic", "alter-config", "orders", "--set", "retention.ms=1000", *at).status == 0
        for broker in cluster.brokers[1:]:
            broker.kill()
        wait_until(
            lambda: any(b"had no leader" in each.read_bytes() for each in tmp_path.rglob("condition_history"))
        )
        for broker in cluster.brokers[1:]:
            broker.start()

        def summaries():
            history = json.loads(invoke("doctor", "--since", "1h", "--format", "json", *at).stdout)["history"]
            return [each["summary"] for each in history]

        wait_until(lambda: "had no leader, in orders" in str(summaries()))
        found = summaries()
        for text in ("broker 1 on host", "broker 2 on host", "had no leader", "configs of topic orders"):
            assert sum(text in each for each in found) == 1, found
    finally:
        cluster.stop()
