"""`rpk cluster health` and `rpk doctor` on three real brokers, one fault at a time."""

import json
import re
import shlex
import shutil
import subprocess
import sys
from pathlib import Path
from typing import NamedTuple

import pytest

from tests.support.brokers.local_cluster import RPK

pytestmark = [
    pytest.mark.soak,
    pytest.mark.xdist_group("health-situations"),
    pytest.mark.timeout(600),
    pytest.mark.usefixtures("forked_commands"),
]


class Reports(NamedTuple):
    health: dict
    health_error: str
    findings: list
    doctor_status: int

    def unusable(self, reason):
        groups = [each for each in self.health["unusable_partitions"] if each["reason"] == reason]
        return groups[0]["partitions"] if groups else []

    @property
    def doctor(self):
        return json.dumps(self.findings)


def get_reports(cluster, *words):
    health = cluster.rpk("cluster", "health", "--format", "json", *words, expected=None)
    doctor = cluster.rpk("doctor", "--format", "json", *words, expected=None)
    overview = json.loads(health.stdout)
    assert health.returncode == (0 if overview["is_healthy"] else 10)
    return Reports(overview, health.stderr, json.loads(doctor.stdout)["findings"], doctor.returncode)


def wait_for_reports(cluster, condition, *words):
    """Wait until the health overview meets `condition`, and return both commands' reports."""
    seen = []

    def is_met():
        health = cluster.rpk("cluster", "health", "--format", "json", *words, expected=None)
        seen[:] = [json.loads(health.stdout)]
        return condition(seen[0])

    cluster.wait(is_met, seen)
    return get_reports(cluster, *words)


def reasons(health):
    return {each["reason"] for each in health["unusable_partitions"]}


def directory(cluster, node, topic):
    return cluster.state / f"node-{node}/data/kafka/{topic}"


def cluster_findings(reports):
    """Return the doctor's findings, except those that depend on the machine."""
    ignored = ("nearly full", "served nothing meanwhile")
    return [each for each in reports.findings if not any(text in each["finding"] for text in ignored)]


def create_orders(cluster):
    cluster.rpk("topic", "create", "orders", "-p", "3", "-r", "3")
    cluster.rpk("topic", "produce", "orders", stdin="first")
    cluster.wait_until_healthy("the topic has no leaders")


@pytest.fixture
def without_history(cluster):
    """Replace the shared cluster: its brokers report the faults of earlier tests for over a minute."""
    cluster.purge()
    create_orders(cluster.start(3))


@pytest.fixture(autouse=True)
def _repaired(cluster):
    create_orders(cluster)
    yield
    cluster.rpk("container", "heal")
    cluster.rpk("container", "start")
    cluster.rpk("topic", "delete", "-r", "[a-z].*", "-y")
    cluster.wait_until_healthy("the cluster does not recover")


def test_a_busy_cluster_on_a_busy_host_is_healthy(cluster, without_history):
    pipeline = f"yes {'x' * 200} | head -c 1000000000 | {shlex.quote(RPK)} topic produce orders -o ''"
    busy = [subprocess.Popen([sys.executable, "-c", "while True: pass"]) for _ in range(2)]
    producer = subprocess.Popen(["sh", "-c", pipeline], env=cluster.environment, start_new_session=True)
    try:
        for _ in range(8):
            reports = get_reports(cluster)
            assert (reports.health["unhealthy_reasons"], reports.health["unusable_partitions"]) == ([], [])
            assert cluster_findings(reports) == []
    finally:
        subprocess.run(["kill", "--", f"-{producer.pid}"], check=False)
        for each in busy:
            each.kill()
        for each in (producer, *busy):
            each.wait()


@pytest.mark.parametrize("fault", ["kill", "pause"])
def test_killed_or_paused_broker_is_reported_down(cluster, fault):
    cluster.rpk("container", fault, "0")
    reports = wait_for_reports(cluster, lambda health: health["nodes_down"] == [0] and not reasons(health))
    assert (reports.health["isolated_nodes"], reports.health["partial_view"]) == ([], None)
    assert "restart broker 0 (" in reports.health_error
    (finding,) = [each for each in reports.findings if each["severity"] == "fatal"]
    expected = ("down", "start") if fault == "kill" else ("paused", "resume 0")
    assert (finding["finding"], finding["fix"]) == (
        f"broker 0 is {expected[0]}",
        f"rpk container {expected[1]}",
    )
    assert "cannot be used" not in reports.doctor


def test_majority_down_reports_lost_majority(cluster):
    cluster.rpk("topic", "consume", "orders", "-g", "readers", "-n", "1")
    cluster.rpk("container", "kill", "1", "2")
    reports = wait_for_reports(cluster, lambda health: health["nodes_down"] == [1, 2])
    assert reports.health["partial_view"] is None
    assert "restart brokers 1, 2 (" in reports.health_error
    for name in ("kafka/orders/0", "kafka/orders/2", "kafka/__consumer_offsets/0"):
        assert name in reports.unusable("lost_majority")
    assert "cannot be used: no majority" in str(reports.findings[0]["effects"])


def test_isolated_broker_is_reported_with_a_partial_view(cluster):
    only = ("-X", f"admin.hosts={cluster.admin(0)}", "-X", f"brokers={cluster.addresses(0)}")
    cluster.rpk("container", "partition", "0")
    partial = wait_for_reports(cluster, lambda health: health["nodes_down"] == [1, 2], *only)
    assert "this view is partial" in partial.health_error
    assert "in a partial view: broker 0 reaches only 1 of 3" in partial.doctor
    reports = wait_for_reports(
        cluster, lambda health: health["isolated_nodes"] == [0] and not reasons(health)
    )
    assert reports.health["nodes_down"] == [0]
    assert "an injected network partition isolates a broker: rpk container heal" in reports.health_error
    assert "broker 0 is running but isolated" in reports.doctor
    assert "no leader" not in cluster.rpk("doctor", "--topic", "orders", expected=10).stdout


def test_full_network_partition_suggests_checking_the_network(cluster):
    cluster.rpk("container", "partition", "0")
    cluster.rpk("container", "partition", "1")
    reports = wait_for_reports(cluster, lambda health: len(health["isolated_nodes"]) == 2)
    assert "kafka/orders/1" in reports.unusable("lost_majority")
    assert "check the network" in reports.health_error
    assert "start broker" not in reports.doctor


def test_broken_link_is_reported_in_both_directions(cluster):
    cluster.rpk("container", "partition", "0", "--from", "1")
    reports = wait_for_reports(cluster, lambda health: len(health["broken_links"]) == 2)
    assert reports.health["nodes_down"] == []
    assert "rpk container heal" in reports.health_error
    assert "broker 1 cannot reach broker 0" in reports.doctor


def test_broker_unreachable_by_clients_fails_only_the_doctor(cluster):
    cluster.rpk("container", "partition", "1", "--from", "none", "--clients")
    reports = get_reports(cluster)
    assert (reports.health["is_healthy"], reports.doctor_status) == (True, 10)
    assert cluster.addresses(1) in reports.doctor


def test_sole_replica_down_reports_lost_majority(cluster):
    cluster.rpk("topic", "create", "single", "-p", "3", "-r", "1")
    (original,) = directory(cluster, 2, "single").iterdir()
    name = f"kafka/single/{original.name.partition('_')[0]}"
    cluster.rpk("container", "kill", "2")
    reports = wait_for_reports(cluster, lambda health: reasons(health) == {"lost_majority"})
    assert reports.unusable("lost_majority") == [name]
    assert f"no majority of replicas is available ({name})" in reports.doctor


def test_isr_below_minimum_is_reported(cluster):
    cluster.rpk("topic", "create", "strict", "-r", "3", "-c", "min.insync.replicas=3")
    cluster.rpk("container", "kill", "2")
    reports = wait_for_reports(cluster, lambda health: reasons(health) == {"min_insync_replicas"})
    assert reports.unusable("min_insync_replicas") == ["kafka/strict/0"]
    assert "min.insync.replicas (kafka/strict/0)" in reports.doctor


def test_disabled_partition_is_reported_but_healthy(cluster):
    cluster.rpk("cluster", "partitions", "disable", "orders", "-p", "1")
    reports = wait_for_reports(cluster, lambda health: reasons(health) == {"disabled"})
    assert (reports.health["is_healthy"], reports.doctor_status) == (True, 0)
    assert 'disabled", "evidence": "kafka/orders/1"' in reports.doctor


def test_slow_and_stalled_disks_are_reported(cluster, without_history):
    cluster.rpk("container", "slow-disk", "2")
    reports = get_reports(cluster)
    assert [each["node_id"] for each in reports.health["slow_disks"]] == [2]
    assert "the disk of broker 2 is slow" in reports.doctor
    cluster.rpk("container", "slow-disk", "2", "--delay", "8s")
    assert "stalled_disks" in get_reports(cluster).health["unhealthy_reasons"]
    cluster.rpk("container", "heal")
    reports = wait_for_reports(
        cluster,
        lambda health: (
            not health["slow_disks"] and all(each["area"] != "disk" for each in health["conditions"])
        ),
    )
    assert cluster_findings(reports) == []


def test_full_disks_are_reported(cluster):
    cluster.rpk("cluster", "config", "set", "storage_min_free_bytes", str(1 << 50))
    try:
        reports = wait_for_reports(cluster, lambda health: len(health["high_disk_usage_nodes"]) == 3)
    finally:
        cluster.rpk("cluster", "config", "set", "storage_min_free_bytes", str(64 << 20))
    assert reports.unusable("disk_full") == [f"kafka/orders/{at}" for at in range(3)]
    assert "kafka/orders/2" in reports.doctor


def test_lost_directory_of_sole_replica_reports_storage_failed(cluster):
    cluster.rpk("topic", "create", "single", "-r", "1")
    cluster.rpk("topic", "produce", "single", stdin="kept")
    (original,) = [path for node in range(3) if (path := directory(cluster, node, "single")).exists()]
    moved = original.rename(cluster.state / "moved")
    reports = wait_for_reports(cluster, lambda health: reasons(health) == {"storage_failed"})
    assert reports.unusable("storage_failed") == ["kafka/single/0"]
    assert "restore the files" in reports.health_error
    assert f"its directory {original}" in reports.doctor
    assert cluster.rpk(
        "topic", "produce", "single", "--delivery-timeout", "3s", stdin="no", expected=None
    ).returncode
    cluster.rpk("container", "stop")
    moved.rename(original)
    cluster.rpk("container", "start")
    cluster.wait_until_healthy("the files are not accepted back")
    assert cluster.rpk("topic", "consume", "single", "-o", ":end", "-f", "%v\n").stdout == "kept\n"


def test_lost_directories_of_a_majority_make_the_partition_unusable(cluster):
    cluster.rpk("topic", "create", "most", "-r", "3")
    cluster.rpk("topic", "produce", "most", stdin="kept")
    cluster.wait(lambda: len(list(cluster.state.glob("node-*/data/kafka/most/*/*.log"))) == 3, "replicated")
    # Brokers detect the loss up to a second apart. With broker 0's help, the first replica could be refilled
    # before the second one fails, and the partition would never lose its majority.
    cluster.rpk("container", "pause", "0")
    for node in (1, 2):
        shutil.rmtree(directory(cluster, node, "most"))
    logs = [cluster.state / f"node-{node}/broker.log" for node in (1, 2)]
    cluster.wait(
        lambda: all(re.search(r"most/0: its .* is missing", log.read_text()) for log in logs),
        "the loss is not detected",
    )
    cluster.rpk("container", "resume", "0")
    reports = wait_for_reports(
        cluster,
        lambda health: (
            not health["nodes_down"]
            and reasons(health) in ({"storage_failed"}, {"lost_majority"})
            and health["leaderless_partitions"] == ["kafka/most/0"]
        ),
    )
    assert [each["partitions"] for each in reports.health["unusable_partitions"]] == [["kafka/most/0"]]
    assert (reports.doctor_status, "kafka/most/0" in reports.doctor) == (10, True)


@pytest.mark.parametrize("replicas", [1, 3])
def test_removed_sealed_segment_is_repaired_or_reported(cluster, replicas):
    cluster.rpk("topic", "create", "sealed", "-r", str(replicas), "-c", "segment.bytes=1048576")
    for _ in range(4):
        cluster.rpk("topic", "produce", "sealed", "-o", "", "-z", "none", stdin="x" * 700_000)
    first: Path = min(cluster.state.glob("node-*/data/kafka/sealed/*/*.log"))
    size = first.stat().st_size
    first.unlink()
    if replicas == 1:
        reports = wait_for_reports(cluster, lambda health: reasons(health) == {"damaged"})
        assert "on the leader (kafka/sealed/0)" in reports.doctor
    else:
        cluster.wait(lambda: first.exists() and first.stat().st_size == size, "the segment is not repaired")


@pytest.mark.parametrize("removed", ["redpanda", "."], ids=["controller log", "data directory"])
def test_broker_stops_when_its_controller_log_or_data_is_removed(cluster, removed):
    original = (cluster.state / "node-1/data" / removed).resolve()
    moved = original.rename(cluster.state / "moved")
    cluster.wait(lambda: cluster.brokers()[1]["status"] != "running", "the broker runs on")
    reports = wait_for_reports(cluster, lambda health: health["nodes_down"] == [1] and not reasons(health))
    assert "broker 1 is down" in reports.doctor
    assert "is missing; put the files back" in (cluster.state / "node-1/broker.log").read_text()
    moved.rename(original)
