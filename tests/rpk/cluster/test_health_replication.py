"""Stalled followers and unverified replicas on three real brokers: what rpk reports, and that its advice works."""

import json
import re
import urllib.request

import pytest
import yaml

from tests.support.brokers.cluster import ClusterProcesses
from tests.support.brokers.local_cluster import LocalCluster
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.soak, pytest.mark.timeout(300)]


@pytest.fixture
def brokers(tmp_path):
    cluster = ClusterProcesses(tmp_path, cluster={"enable_leader_balancer": False})
    try:
        yield cluster.start()
    finally:
        cluster.stop()


@pytest.fixture
def user(brokers, tmp_path):
    user = LocalCluster(tmp_path / "home")
    user.environment["RPK_BROKERS"] = brokers.bootstrap
    user.environment["RPK_ADMIN_HOSTS"] = ",".join(
        f"{broker.address}:{broker.admin_port}" for broker in brokers.brokers
    )
    return user


def overview(brokers, at=0):
    return brokers.admin("/v1/cluster/health_overview", at=at)


def create(brokers, user, caching, leader):
    """Create the topic `t` with one record on every replica."""
    user.rpk("topic", "create", "t", "-r", "3", "-c", f"write.caching={caching}")
    brokers.wait_healthy()
    path = "/v1/partitions/kafka/t/0"
    if brokers.admin(path)["leader_id"] != leader:
        brokers.admin(f"{path}/transfer_leadership?target={leader}", method="POST")
    wait_until(lambda: brokers.admin(path)["leader_id"] == leader)
    user.rpk("topic", "produce", "t", stdin="first\n")
    brokers.wait_healthy()


def metric(broker, name):
    with urllib.request.urlopen(f"{broker.admin_url}/public_metrics", timeout=10) as response:
        return float(re.search(rf"^{name} (\S+)$", response.read().decode(), re.MULTILINE)[1])


def restart(broker, *, recovery_mode):
    broker.stop()
    document = yaml.safe_load(broker.config_path.read_text())
    document["redpanda"]["recovery_mode_enabled"] = recovery_mode
    broker.config_path.write_text(yaml.safe_dump(document))
    broker.start()


def test_a_stalled_follower_is_logged_counted_and_named(brokers, user):
    create(brokers, user, "false", leader=0)
    leader, _, follower = brokers.brokers
    restart(follower, recovery_mode=True)  # the broker is up, but does not open the replica
    user.rpk("topic", "produce", "t", stdin="second\n")
    wait_until(lambda: overview(brokers, at=1)["stalled_count"] == 1, "gossip carries the stall")
    (stalled,) = overview(brokers, at=1)["stalled_replicas"]
    assert re.match(
        r"kafka/t/0 on node 2 at offset \d+: its broker is up, but the replica does not respond", stalled
    )

    health = user.rpk("cluster", "health", expected=10)
    assert "Stalled replicas (1):" in health.stdout
    assert stalled in health.stdout
    assert "followers make no progress" in health.stderr
    assert "hint: recovery mode is enabled on broker 2" in health.stderr
    findings = json.loads(user.rpk("doctor", "--format", "json", expected=10).stdout)["findings"]
    (finding,) = [each for each in findings if each["severity"] == "fatal"]
    assert finding["finding"] == "recovery mode is enabled on broker 2"
    assert "1 follower is stalled" in finding["effects"]
    assert "t/0: the replica on node 2 is stalled" in leader.log_path.read_text()
    assert metric(leader, "redpanda_raft_stalled_followers") == 1

    restart(follower, recovery_mode=False)
    brokers.wait_healthy()
    assert metric(leader, "redpanda_raft_stalled_followers") == 0
    assert metric(leader, "redpanda_raft_follower_stalls_total") >= 1


@pytest.mark.parametrize("crashed", [(0, 1), (1,)])
def test_unverified_replicas_continue_without_a_lost_broker(brokers, user, crashed):
    create(brokers, user, "true", leader=2)
    for node in (*crashed, 2):
        brokers.brokers[node].kill()
    for node in crashed:
        brokers.brokers[node].spawn()
    for node in crashed:
        brokers.brokers[node].wait_ready(60)
    expected = [{"reason": "unverified", "count": 1, "partitions": ["kafka/t/0"]}]
    wait_until(lambda: all(overview(brokers, at)["unusable_partitions"] == expected for at in (0, 1)))
    unverified = [f"kafka/t/0 on node {node}" for node in crashed]
    wait_until(lambda: overview(brokers)["unverified_replicas"] == unverified, "the report of each broker")
    assert overview(brokers)["refilling_replicas"] == []

    advice = user.rpk("cluster", "health", expected=10).stderr
    assert "restart broker 2" in advice
    command = re.search(r"rpk (cluster partitions unsafe-recover --from-nodes \S+)", advice)[1].split()
    (row,) = user.json(*command, "--dry-run")
    assert (row["topic"], row["dead_nodes"], sorted(row["survivors"])) == ("t", [2], [0, 1])
    assert overview(brokers)["leaderless_partitions"] == ["kafka/t/0"]
    user.rpk(*command, "--no-confirm")
    wait_until(lambda: not any(overview(brokers, at)["unusable_partitions"] for at in (0, 1)))
    user.rpk("topic", "produce", "t", stdin="second\n")
    assert user.rpk("topic", "consume", "t", "-o", ":end", "-f", "%v ").stdout == "first second "

    brokers.brokers[2].start()
    brokers.wait_healthy()
