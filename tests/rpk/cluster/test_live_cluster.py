"""Output and effects of the operator commands on a shared cluster of three real brokers."""

import json
import threading
import time
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from itertools import pairwise
from pathlib import Path

import pytest
import yaml
from confluent_kafka import Consumer, Producer, TopicPartition

from tests.support.brokers.local_cluster import LocalCluster
from tests.support.waiting import WAIT_SECONDS_MAX

pytestmark = [
    pytest.mark.integration,
    pytest.mark.xdist_group("live-cluster"),
    pytest.mark.timeout(240),
    pytest.mark.usefixtures("forked_commands"),
]


@pytest.fixture
def own_cluster(tmp_path_factory):
    """An unstarted cluster for a test whose effects outlast it, such as a requested rebalance or a full disk."""
    local = LocalCluster(tmp_path_factory.mktemp("user"))
    yield local
    local.purge()


def create_offsets_topic(cluster):
    """Look up a group's coordinator, which creates `__consumer_offsets`, and wait for its three replicas."""
    cluster.rpk("group", "describe", "any", expected=None)
    cluster.wait(
        lambda: {len(replicas(row)) for row in partitions(cluster, "__consumer_offsets")} == {3},
        "the offsets topic does not have three replicas",
    )


@pytest.fixture
def topic(cluster, request):
    """A per-test topic with three partitions and replication factor 2."""
    name = request.node.name.replace("[", "-").replace("]", "")
    cluster.rpk("topic", "create", name, "-p", "3", "-r", "2")
    settled(cluster, name)
    yield name
    cluster.rpk("topic", "delete", name)


@pytest.fixture
def without_balancer(cluster):
    """Disable the balancer: a partition that it is moving rejects other moves, and it may undo a move."""
    cluster.rpk("cluster", "config", "set", "partition_autobalancing_mode", "off")
    cluster.wait(lambda: cluster.json("cluster", "partitions", "move-status") == [], "a move does not end")
    yield
    cluster.rpk("cluster", "config", "set", "partition_autobalancing_mode", "node_add")


def partitions(cluster, topic):
    return cluster.json("cluster", "partitions", "list", topic)


def replicas(row):
    return [replica["node_id"] for replica in row["replicas"]]


def settled(cluster, topic):
    return cluster.wait(lambda: all_led(cluster, topic), "not every partition has a leader")


def all_led(cluster, topic):
    rows = partitions(cluster, topic)
    return rows if all(row["leader_id"] is not None for row in rows) else None


# ---- properties


def test_set_get_status_and_reset(cluster):
    changed = cluster.json("cluster", "config", "set", "log_retention_ms", "86400000")
    assert changed["changes"] == [{"property": "log_retention_ms", "prior": 604_800_000, "new": 86_400_000}]
    assert changed["needs_restart"] == []
    assert cluster.rpk("cluster", "config", "get", "log_retention_ms").stdout == "86400000\n"
    version = changed["config_version"]
    cluster.wait(
        lambda: (
            [row["config_version"] for row in cluster.json("cluster", "config", "status")] == [version] * 3
        ),
        "not every broker has the change",
    )
    text = cluster.rpk("cluster", "config", "set", "log_retention_ms", "").stdout
    assert "log_retention_ms  86400000  604800000" in text, "the default it goes back to is shown"
    assert f"New configuration version is {version + 1}." in text


def test_config_set_warns_about_overrides_and_shows_the_cluster_wide_value(cluster):
    name, set_ = "kafka_connections_max", ("cluster", "config", "set")
    cluster.rpk(*set_, "broker_overrides", ",".join(f"{node}:{name}=9000" for node in range(3)))
    try:
        result = cluster.rpk(*set_, name, "8000")
        assert "8000" in result.stdout
        assert f"broker_overrides sets {name} to 9000 on broker 0" in result.stderr
    finally:
        cluster.rpk(*set_, "broker_overrides=", f"{name}=")


def test_config_edit_keeps_list_items_that_were_added_meanwhile(cluster, tmp_path):
    old, mine, theirs = (f"{node}:kafka_connections_max=900{node}" for node in range(3))
    set_overrides = ("cluster", "config", "set", "broker_overrides")
    cluster.rpk(*set_overrides, old)
    editor = tmp_path / "editor"
    editor.write_text(
        f'#!/bin/sh\nrpk {" ".join(set_overrides)} {old},{theirs} && sed -i s/{old}/{mine}/ "$1"\n'
    )
    editor.chmod(0o755)
    try:
        cluster.rpk("cluster", "config", "edit", "--all", EDITOR=str(editor), VISUAL="")
        assert sorted(cluster.json("cluster", "config", "get", "broker_overrides")["value"]) == [mine, theirs]
    finally:
        cluster.rpk(*set_overrides, "")


def test_config_set_rejects_invalid_values_and_unknown_properties(cluster):
    version = cluster.json("cluster", "config", "status")[0]["config_version"]
    refused = cluster.rpk(
        "cluster", "config", "set", "log_segment_size=abc", "log_retention_ms=5", expected=1
    )
    assert "cause: log_segment_size: expected type integer, for example" in refused.stderr
    unknown = cluster.rpk("cluster", "config", "set", "log_retention_mz", "5", expected=5)
    assert "did you mean log_retention_ms?" in unknown.stderr
    assert cluster.rpk("cluster", "config", "get", "nope", expected=5).stdout == ""
    assert cluster.json("cluster", "config", "status")[0]["config_version"] == version


def test_export_edit_import(cluster, tmp_path):
    file = tmp_path / "cluster.yaml"
    cluster.rpk("cluster", "config", "export", "-f", str(file))
    exported = yaml.safe_load(file.read_text())
    assert exported["log_retention_ms"] == 604_800_000
    assert "cluster_id" not in exported
    assert yaml.safe_load(cluster.rpk("cluster", "config", "export").stdout) == exported
    assert "No changes" in cluster.rpk("cluster", "config", "import", "-f", str(file)).stdout

    file.write_text(yaml.safe_dump({**exported, "log_retention_ms": 3_600_000, "superusers": ["admin"]}))
    changed = cluster.json("cluster", "config", "import", "-f", str(file))
    assert {row["property"]: row["new"] for row in changed["changes"]} == {
        "log_retention_ms": 3_600_000,
        "superusers": ["admin"],
    }
    assert cluster.rpk("cluster", "config", "get", "superusers").stdout == "- admin\n"
    assert "No changes" in cluster.rpk("cluster", "config", "import", "-f", str(file)).stdout

    editor = tmp_path / "editor"
    editor.write_text('#!/bin/sh\nsed -i "s/^log_retention_ms:.*/log_retention_ms: 7200000/" "$1"\n')
    editor.chmod(0o755)
    edited = cluster.rpk("cluster", "config", "edit", EDITOR=str(editor), VISUAL="").stdout
    assert "log_retention_ms  3600000  7200000" in edited
    assert "No changes" in cluster.rpk("cluster", "config", "edit", EDITOR="true", VISUAL="").stdout

    del exported["log_retention_ms"], exported["superusers"]
    file.write_text(yaml.safe_dump(exported))
    cluster.rpk("cluster", "config", "import", "-f", str(file))
    assert cluster.rpk("cluster", "config", "get", "log_retention_ms").stdout == "604800000\n"
    assert cluster.rpk("cluster", "config", "get", "superusers").stdout == "[]\n"


def test_config_list_filters_by_name(cluster):
    rows = {row["name"]: row for row in cluster.json("cluster", "config", "list", "--filter", "retention_ms")}
    assert rows["log_retention_ms"]["type"] == "integer"
    assert all("retention_ms" in name for name in rows)


def test_lint_and_force_reset_need_no_cluster(own_cluster, tmp_path):
    cluster = own_cluster.start(1)
    node = Path(cluster.brokers()[0]["data_directory"]).parent / "redpanda.yaml"
    document = yaml.safe_load(node.read_text())
    document["redpanda"] |= {"log_retention_ms": 5, "data_directory": str(tmp_path)}
    file = tmp_path / "redpanda.yaml"
    file.write_text(yaml.safe_dump(document))
    for expected in (["log_retention_ms"], []):
        run = cluster.rpk("cluster", "config", "lint", "--config", str(file), "--format", "json")
        assert yaml.safe_load(run.stdout)["removed"] == expected
    assert "log_retention_ms" in (tmp_path / "redpanda.yaml.bak").read_text()

    cluster.rpk("cluster", "config", "set", "storage_min_free_bytes", str(10**15))
    try:
        cluster.rpk("topic", "create", "made-on-full-disks")
        cluster.rpk("topic", "delete", "made-on-full-disks")
        output = cluster.json("cluster", "config", "force-reset", "storage_min_free_bytes", "nope")
        assert output["removed"] == ["storage_min_free_bytes"]
    finally:
        cluster.rpk("cluster", "config", "set", "storage_min_free_bytes", str(10 << 20))

    reset = ("cluster", "config", "force-reset", "log_retention_ms", "nope", "--config", str(file))
    assert "does not exist" in cluster.rpk(*reset, expected=5).stderr
    (tmp_path / "config_cache.yaml").write_text('{"_version": 3, "log_retention_ms": 5, "superusers": []}')
    for expected in (["log_retention_ms"], []):
        assert cluster.json(*reset)["removed"] == expected
    kept = yaml.safe_load((tmp_path / "config_cache.yaml").read_text())
    assert kept == {"_version": 3, "superusers": []}


# ---- partitions


def test_partitions_move(cluster, without_balancer, topic):
    rows = settled(cluster, topic)
    node = next(node for node in range(3) if node not in replicas(rows[0]))
    target = [replicas(rows[0])[1], node]
    assignment = f"0:{target[0]},{target[1]}"
    wrong = cluster.rpk("cluster", "partitions", "move", topic, "-p", assignment, "-p", "1:9,1", expected=1)
    assert "broker 9" in wrong.stdout
    cluster.rpk("cluster", "partitions", "move", topic, "-p", "2:1", "-p", "1:2,0,1", "--wait")
    cluster.wait(
        lambda: [replicas(row) for row in partitions(cluster, topic)] == [target, [2, 0, 1], [1]],
        "they have not moved",
    )
    cluster.wait(lambda: cluster.json("cluster", "partitions", "move-status") == [], "the move does not end")
    assert (
        "no ongoing partition movements"
        in cluster.rpk("cluster", "partitions", "move-cancel", "--no-confirm").stderr
    )
    refused = cluster.rpk("cluster", "partitions", "move-cancel", "--no-input", expected=2)
    assert "--no-confirm" in refused.stderr


def test_replication_factor_is_raised_and_lowered_under_load(cluster, without_balancer, topic):
    alter = ("topic", "alter-config", topic, "--set")
    cluster.rpk(*alter, "replication.factor=1")
    cluster.wait(lambda: cluster.json("cluster", "partitions", "move-status") == [], "it does not end")
    cluster.wait_until_healthy("the remaining replicas do not lead")
    health = cluster.rpk("cluster", "health")
    assert f"alter-config {topic} --set replication.factor=3" in health.stderr
    assert topic in health.stdout

    stop = threading.Event()
    with ThreadPoolExecutor() as pool:
        sent = pool.submit(produce_until, stop, cluster.addresses(0, 1, 2), topic)
        try:
            for factor in (3, 2):
                cluster.rpk(*alter, f"replication.factor={factor}")
                cluster.wait(lambda: cluster.json("cluster", "partitions", "move-status") == [], "no end")
                assert {len(replicas(row)) for row in partitions(cluster, topic)} == {factor}
        finally:
            stop.set()
        count = sent.result(60)
    read = cluster.rpk("topic", "consume", topic, "-o", ":end", "-f", "%v\n").stdout.split()
    assert sorted(map(int, read)) == list(range(count))

    refused = cluster.rpk(*alter, "replication.factor=4", expected=1)
    assert "replication factor 4 needs 4 brokers; the cluster has 3" in refused.stdout + refused.stderr
    assert "replication.factor" in cluster.rpk(*alter, "replication.factor=0", expected=1).stdout


def produce_until(stop, bootstrap, topic):
    """Produce consecutive numbers until `stop` is set, assert that all were acknowledged, and return the count."""
    producer = Producer({"log_level": 0, "bootstrap.servers": bootstrap, "linger.ms": 1})
    failed = []
    count = 0
    while not stop.is_set():
        producer.produce(
            topic, str(count).encode(), partition=count % 3, on_delivery=lambda e, _: e and failed.append(e)
        )
        count += 1
        producer.poll(0.0005)
    assert producer.flush(30) == 0
    assert not failed
    return count


def test_a_trim_to_a_future_time_deletes_nothing(cluster, topic):
    cluster.rpk("topic", "produce", topic, "-p", "0", stdin="x\n" * 3)
    for when, hint in (("@24h", "@-24h"), ("@2999-01-01T00:00:00+01:00", "-o end")):
        refused = cluster.rpk("topic", "trim-prefix", topic, "-o", when, "--no-confirm", expected=2)
        assert "in the future" in refused.stderr
        assert hint in refused.stderr
    assert cluster.rpk("topic", "consume", topic, "-o", ":end", "-f", "value").stdout == "x\n" * 3


def test_topic_configs_take_durations_and_sizes(cluster, topic):
    (changed,) = cluster.json(
        "topic", "alter-config", topic, "-s", "retention.ms=2d", "-s", "segment.bytes=1GiB"
    )
    assert [each["new"] for each in changed["changes"]] == ["172800000", "1073741824"]


def test_lag_is_the_same_in_the_table_and_in_the_metrics(cluster, topic):
    """Lag excludes deleted records and does not depend on which broker leads a partition."""
    for partition, lines in enumerate((5, 3, 2)):
        cluster.rpk("topic", "produce", topic, "-p", str(partition), stdin="x\n" * lines)
    consumer = Consumer(
        {"log_level": 0, "bootstrap.servers": cluster.addresses(0, 1, 2), "group.id": f"{topic}-g"}
    )
    consumer.commit(offsets=[TopicPartition(topic, 0, 1), TopicPartition(topic, 1, 3)], asynchronous=False)
    consumer.close()
    cluster.rpk("topic", "trim-prefix", topic, "-p", "0", "-o", "2", "--no-confirm")

    (described,) = cluster.json("group", "describe", f"{topic}-g")
    assert {row["partition"]: row["lag"] for row in described["partitions"]} == {0: 3, 1: 0, 2: 2}
    assert described["total_lag"] == 5
    lags = {}
    for node in range(3):
        with urllib.request.urlopen(f"http://{cluster.admin(node)}/public_metrics", timeout=20) as response:
            lags |= dict(
                line.rsplit(" ", 1) for line in response.read().decode().splitlines() if "-g" in line
            )
    prefix, labels = "redpanda_kafka_consumer_group_lag", f'{{redpanda_group="{topic}-g"}}'
    assert lags[f"{prefix}_sum{labels}"] == "5.0"
    assert lags[f"{prefix}_max{labels}"] == "3.0"


def test_transfer_leadership_moves_the_leader_to_a_replica(cluster, topic):
    (first, *_) = settled(cluster, topic)
    other = next(node for node in replicas(first) if node != first["leader_id"])
    output = cluster.rpk("cluster", "partitions", "transfer-leadership", topic, "-p", f"0:{other}").stdout
    assert f"to broker {other}" in output
    cluster.wait(lambda: partitions(cluster, topic)[0]["leader_id"] == other, "it does not lead")
    non_replica = next(node for node in range(3) if node not in replicas(first))
    transfer = ("cluster", "partitions", "transfer-leadership", topic, "-p")
    assert "has no replica" in cluster.rpk(*transfer, f"0:{non_replica}", expected=1).stderr
    assert cluster.rpk(*transfer, "0:9", expected=5).stdout == ""
    assert cluster.rpk(*transfer, "9:0", expected=5).stdout == ""


def test_disabled_partitions_are_unavailable_and_keep_their_data(cluster, topic):
    settled(cluster, topic)
    cluster.rpk("topic", "produce", topic, "-p", "1", stdin="a\nb\nc\n")
    disable = ("cluster", "partitions", "disable", topic, "-p", "1,2")
    # Retry: disabling fails while the balancer moves a partition of the new topic.
    cluster.wait(lambda: cluster.rpk(*disable, expected=None).returncode == 0, "they cannot be disabled")
    shown = {row["partition_id"]: (row["disabled"], row["leader_id"]) for row in partitions(cluster, topic)}
    assert shown[1] == shown[2] == (True, None)
    assert shown[0][0] is False
    only = cluster.json("cluster", "partitions", "list", topic, "--disabled-only")
    assert [row["partition_id"] for row in only] == [1, 2]
    cluster.wait_until_healthy("disabled partitions make the cluster unhealthy")
    described = cluster.rpk("topic", "describe", topic, "-p", expected=None)
    assert "REPLICA_NOT_AVAILABLE" in described.stdout
    failed = cluster.rpk(
        "topic", "produce", topic, "-p", "1", "--delivery-timeout", "1s", stdin="x", expected=None
    )
    assert failed.returncode != 0
    refused = cluster.rpk("cluster", "partitions", "move", topic, "-p", "1:0,1", expected=1)
    assert "enable it first" in refused.stdout
    cluster.rpk("cluster", "partitions", "enable", topic, "--all")
    settled(cluster, topic)
    consume = ("topic", "consume", topic, "-p", "1", "-o", ":end", "-f", "%o %v\n")
    # The new leader is known a moment before it serves.
    cluster.wait(
        lambda: cluster.rpk(*consume, expected=None).stdout == "0 a\n1 b\n2 c\n",
        "its data does not come back",
    )
    cluster.rpk("topic", "produce", topic, "-p", "1", stdin="d")


def test_disable_rejects_internal_topics_and_invalid_arguments(cluster):
    create_offsets_topic(cluster)
    disable = ("cluster", "partitions", "disable")
    assert "is an internal topic" in cluster.rpk(*disable, "__consumer_offsets", "--all", expected=1).stdout
    assert "Could not find topic" in cluster.rpk(*disable, "nope", "--all", expected=5).stdout
    for words, output in (
        ((), "no partitions specified"),
        (("--all",), "--all requires a topic"),
        (("t", "--all", "-p", "1"), "cannot be combined"),
        (("t", "-p", "x"), "is not a partition"),
        (("-p", "1"), "missing topic"),
    ):
        assert output in cluster.rpk(*disable, *words, expected=2).stderr


def test_triggered_balancer_returns_to_ready(own_cluster):
    cluster = own_cluster.start(3)
    assert "Successfully triggered" in cluster.rpk("cluster", "partitions", "balance").stdout
    cluster.wait(
        lambda: cluster.json("cluster", "partitions", "balancer-status")["status"] == "ready",
        "it never rests",
    )


def test_unsafe_recover_does_nothing_for_live_brokers(cluster):
    """Live brokers that still have their logs are never treated as lost, however many are named."""
    for nodes in ("2", "0,1"):
        run = cluster.rpk("cluster", "partitions", "unsafe-recover", "--from-nodes", nodes, "--no-confirm")
        assert "nothing to recover" in run.stderr
    run = cluster.rpk("cluster", "partitions", "unsafe-recover", "--from-nodes", "9", "--dry", expected=5)
    assert "no broker 9" in run.stderr


# ---- brokers


def test_decommission_is_rejected_when_too_few_brokers_would_remain(cluster):
    create_offsets_topic(cluster)
    brokers = ("redpanda", "admin", "brokers")
    assert [row["id"] for row in cluster.json(*brokers, "list")] == [0, 1, 2]
    refused = cluster.rpk(*brokers, "decommission", "2", expected=1).stderr
    assert "has 3 replicas, and 2 broker(s) would be left" in refused
    assert refused in cluster.rpk(*brokers, "decommission", "2", "--dry-run", expected=1).stderr
    assert cluster.json(*brokers, "list")[2]["membership"] == "active"
    refused = cluster.rpk(*brokers, "decommission-status", "2", expected=1)
    assert "is not decommissioning" in refused.stderr
    for verb in ("decommission", "recommission", "decommission-status"):
        assert cluster.rpk(*brokers, verb, "9", expected=5).stdout == ""


def test_admin_partitions_list_shows_a_brokers_partitions(cluster):
    create_offsets_topic(cluster)
    rows = cluster.json("redpanda", "admin", "partitions", "list", "1")
    assert any(row["topic"] == "__consumer_offsets" for row in rows)


def test_health_wait_and_watch_honour_the_timeout(cluster):
    health = ("cluster", "health")
    assert (
        "Healthy:                          true" in cluster.rpk(*health, "-e", "--expect-brokers", "3").stdout
    )
    begin = time.monotonic()
    late = cluster.rpk(*health, "-e", "--expect-brokers", "4", "--timeout", "1s", expected=10)
    assert "3 of 4 brokers are up" in late.stderr
    assert time.monotonic() - begin < WAIT_SECONDS_MAX
    watched = cluster.rpk(*health, "--watch", "--timeout", "3s", "--format", "json", expected=None)
    # Conditions that earlier tests caused may end during the watch.
    overviews = map(json.loads, watched.stdout.splitlines())
    states = [
        {(row["kind"], row["subject"], *row["nodes"]) for row in each["conditions"]} for each in overviews
    ]
    assert states
    assert all(before != after for before, after in pairwise(states)), "an unchanged state is printed once"


def test_controller_operations_work_through_a_follower(own_cluster):
    cluster = own_cluster.start(3)
    create_offsets_topic(cluster)
    cluster.wait_until_healthy("the cluster does not become healthy")
    follower = (cluster.json("cluster", "health")["controller_id"] + 1) % 3
    only = ("-X", f"admin.hosts={cluster.admin(follower)}")
    cluster.rpk(*only, "cluster", "config", "set", "log_retention_ms", "1000000")
    value = cluster.rpk(*only, "cluster", "config", "get", "log_retention_ms").stdout
    assert value == "1000000\n", "who was asked has it when it answers"
    cluster.rpk(*only, "cluster", "config", "set", "log_retention_ms", "")
    other = str((follower + 1) % 3)
    cluster.rpk(*only, "cluster", "maintenance", "enable", other, "--wait", "--timeout", "1m")
    cluster.rpk(*only, "cluster", "maintenance", "disable", other)
    again = cluster.rpk(*only, "cluster", "maintenance", "disable", other)
    assert "nothing was changed" in again.stdout
    refused = cluster.rpk(*only, "redpanda", "admin", "brokers", "decommission", other, expected=1)
    assert "would be left" in refused.stderr
    cluster.rpk(*only, "redpanda", "admin", "brokers", "recommission", other)
    cluster.rpk(*only, "cluster", "partitions", "balance")
    cluster.rpk("cluster", "health", "-e", "--timeout", "1m")


def test_a_dry_run_is_checked_by_the_cluster_and_changes_nothing(cluster):
    before = cluster.rpk("cluster", "config", "get", "log_segment_size").stdout
    done = cluster.rpk("cluster", "config", "set", "log_segment_size", "2097152", "--dry-run")
    assert "2097152" in done.stdout
    assert "dry run: nothing was changed" in done.stderr
    assert cluster.rpk("cluster", "config", "get", "log_segment_size").stdout == before
    cluster.rpk("cluster", "config", "set", "log_segment_size=-5", "--dry-run", expected=1)
    cluster.rpk("cluster", "maintenance", "enable", "1", "--wait", "--dry-run")
    assert not any(row["draining"] for row in cluster.json("cluster", "maintenance", "status"))
    for words in (("maintenance", "enable", "77"), ("brokers", "recommission", "77")):
        cluster.rpk("cluster", *words, "--dry-run", expected=5)
    cluster.rpk("cluster", "partitions", "balance", "--dry-run")
    cluster.rpk("cluster", "partitions", "move-cancel", "--dry-run")
    cluster.rpk("cluster", "partitions", "disable", "nosuch", "--all", "--dry-run", expected=5)


# ---- log levels


def test_log_level_is_set_per_broker_with_an_expiry(cluster):
    assert cluster.json("cluster", "loggers", "set", "kafka", "--node-id", "1", "--dry-run")[0]["ok"]
    levels = {row["node_id"]: row["level"] for row in loggers(cluster, "kafka")}
    assert levels[1] == levels[0]
    (row,) = cluster.json("cluster", "loggers", "set", "kafka", "--node-id", "1", "-l", "trace", "-e", "60")
    assert row["level"] == "trace"
    assert 50 < row["seconds_left"] <= 60
    assert {row["node_id"]: row["level"] for row in loggers(cluster, "kafka")} == {**levels, 1: "trace"}
    cluster.rpk("cluster", "loggers", "set", "kafka", "--level", levels[0], "--expiry-seconds", "0")
    assert {row["level"] for row in loggers(cluster, "kafka")} == {levels[0]}
    refused = cluster.rpk("cluster", "loggers", "set", "kafka,nosuch", "--node-id", "0", expected=1)
    assert "unknown logger 'nosuch'" in refused.stdout
    (row,) = [line.split() for line in refused.stdout.splitlines() if " nosuch " in line]
    assert row[2:4] == ["-", "-"], "no level and no time for what was refused"
    output = cluster.rpk("cluster", "loggers", "set", "kafka", "debug", expected=2).stderr
    assert "use --level debug" in output
    assert "1 of 2 loggers failed" in refused.stderr
    assert (
        "broker 9 does not exist"
        in cluster.rpk("cluster", "loggers", "list", "--node-id", "9", expected=5).stderr
    )


def loggers(cluster, name):
    return [row for row in cluster.json("cluster", "loggers", "list") if row["name"] == name]
