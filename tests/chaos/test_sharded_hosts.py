"""Tests that three hosts with two shards each lose no records when shards and hosts are killed under load."""

import json
import subprocess
import sys

import psutil
import pytest

from tests.chaos.history import Load, check_load
from tests.support.brokers.cluster import ClusterProcesses, create_topic
from tests.support.waiting import wait_until

PARTITIONS = 6

pytestmark = [pytest.mark.chaos, pytest.mark.xdist_group("chaos"), pytest.mark.timeout(240)]


@pytest.fixture
def cluster(tmp_path):
    processes = ClusterProcesses(tmp_path, shards=2)
    try:
        yield processes.start()
    finally:
        processes.stop()


def kill_shard(host, index):
    """Kill a shard, and wait until the supervisor has restarted it."""
    (shard,) = [each for each in psutil.Process(host.pid).children() if f"--shard={index}" in each.cmdline()]
    shard.kill()
    wait_until(lambda: host.log().count(f"shard {index} is ready") == 2)


def check_scrape_targets(cluster):
    admin = [f"{host.address}:{host.admin_port}" for host in cluster.brokers]
    flags = ["-X", f"brokers={cluster.bootstrap}", "-X", f"admin.hosts={','.join(admin)}", "--ignore-profile"]
    command = [sys.executable, "-m", "rpk", "generate", "prometheus-config", "--format", "json", *flags]
    (job,) = json.loads(subprocess.check_output(command, timeout=60))
    assert job["static_configs"] == [{"targets": admin}]


def test_a_topic_created_during_a_host_outage_survives_later_failures(cluster):
    cluster.brokers[2].kill()
    wait_until(lambda: len(cluster.admin("/v1/cluster/health_overview")["nodes_down"]) == 2)
    check_scrape_targets(cluster)
    create_topic(cluster, "load", PARTITIONS, {})
    with Load(cluster.bootstrap, "load", PARTITIONS) as load:
        load.wait_for_progress(200)
        cluster.brokers[2].start()
        for at, index in ((0, 0), (1, 1)):
            cluster.wait_healthy(at=2, brokers=6)
            kill_shard(cluster.brokers[at], index)
            load.wait_for_progress(200)
        cluster.wait_healthy(at=2, brokers=6)
        cluster.brokers[0].kill()
        load.wait_for_progress(200)
    check_load(cluster.bootstrap, load)
    for host in cluster.brokers:
        assert "Traceback" not in host.log_path.read_text(errors="replace")
