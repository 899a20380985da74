"""A mixed-version cluster, in which one broker advertises an older cluster version."""

import pytest

from engine.controller.tables.versions import SUPPORTED
from tests.chaos.history import Load, check_load
from tests.support.brokers.cluster import ClusterProcesses, create_topic
from tests.support.waiting import wait_until

pytestmark = pytest.mark.integration

PREVIOUS = SUPPORTED.earliest
OLD = (f"--cluster-versions={PREVIOUS}",)


def versions(cluster, at=0):
    features = cluster.admin("/v1/features", at=at)
    return features["cluster_version"], features["node_latest_version"]


def test_the_next_version_is_active_once_the_last_broker_is_upgraded(tmp_path):
    cluster = ClusterProcesses(tmp_path)
    try:
        last = cluster.brokers[2]
        last.arguments = OLD
        cluster.start()
        cluster.wait_healthy(brokers=3)
        assert versions(cluster) == (PREVIOUS, SUPPORTED.latest)
        assert versions(cluster, 2) == (PREVIOUS, PREVIOUS)

        # A downgrade is safe until all brokers are upgraded.
        first = cluster.brokers[0]
        first.stop()
        first.arguments = OLD
        first.start()
        assert versions(cluster) == (PREVIOUS, PREVIOUS)

        for broker in (first, last):
            broker.stop()
            broker.arguments = ()
            broker.start()
        for at in range(3):
            wait_until(lambda at=at: versions(cluster, at) == (SUPPORTED.latest, SUPPORTED.latest))
        features = cluster.admin("/v1/features")
        assert features["original_cluster_version"] == PREVIOUS

        last.stop()
        last.arguments = OLD
        last.spawn()
        assert last.process.wait(60) == 1
        (line,) = [each for each in last.log_tail(100).splitlines() if each.startswith("redpanda: ")]
        assert f"this broker's release is too old: it supports cluster version {PREVIOUS} only" in line
        assert f"the cluster is at {SUPPORTED.latest}" in line
    finally:
        cluster.stop()


@pytest.mark.timeout(240)
def test_hosts_with_two_shards_are_upgraded_under_load(tmp_path):
    cluster = ClusterProcesses(tmp_path, shards=2)
    for host in cluster.brokers:
        host.arguments += OLD
    try:
        cluster.start()
        create_topic(cluster, "load", 6, {})
        with Load(cluster.bootstrap, "load", 6) as load:
            for at, host in enumerate(cluster.brokers):
                load.wait_for_progress(100)
                assert versions(cluster, at) == (PREVIOUS, PREVIOUS)
                assert host.stop() == 0
                host.arguments = host.arguments[:-1]
                host.start()
                cluster.wait_healthy(at=at, brokers=6)
            wait_until(lambda: versions(cluster) == (SUPPORTED.latest, SUPPORTED.latest))
            load.wait_for_progress(100)
        check_load(cluster.bootstrap, load)
    finally:
        cluster.stop()
