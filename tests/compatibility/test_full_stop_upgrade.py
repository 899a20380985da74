"""Clusters of each earlier cluster version are upgraded after a full stop, and only then. Needs the git history."""

import os
import time
from contextlib import suppress

import psutil
import pytest

from engine.controller.members.membership import read_active_version
from engine.controller.tables.versions import SUPPORTED
from engine.storage.disk import HostDisk
from tests.chaos.history import Load, check_load
from tests.compatibility.cluster_versions import FORMATS
from tests.compatibility.program import check_out
from tests.compatibility.test_stored_cluster import remove_dsync_flag
from tests.support.brokers.broker import ROOT
from tests.support.brokers.cluster import ClusterProcesses, create_topic
from tests.support.waiting import WAIT_SECONDS_MAX, wait_until

pytestmark = [pytest.mark.soak, pytest.mark.timeout(600), pytest.mark.xdist_group("rolling-upgrade")]

PARTITIONS = 4
FIRST_WITH_SHARDS = 15


@pytest.fixture
def cluster(tmp_path, version, shards):
    """Three running hosts of the release that writes `version`."""
    old = check_out(FORMATS[version][0], tmp_path / "old")
    if version < 19 and not hasattr(os, "RWF_DSYNC"):
        remove_dsync_flag(old)
    processes = ClusterProcesses(tmp_path, shards=shards, environment={"PYTHONPATH": str(old)})
    try:
        processes.start()
        processes.wait_healthy(brokers=3 * shards)
        assert active_versions(processes) == [version] * 3
        create_topic(processes, "before", PARTITIONS, {})
        yield processes
    finally:
        kill(processes.brokers)


def layouts(versions):
    return [
        pytest.param(version, shards, id=f"v{version}-smp{shards}")
        for version in versions
        for shards in (1, 2)
        if shards == 1 or version >= FIRST_WITH_SHARDS
    ]


def active_versions(cluster):
    return [cluster.admin("/v1/features", at=at)["cluster_version"] for at in range(3)]


def write(cluster, topic):
    with Load(cluster.bootstrap, topic, PARTITIONS) as load:
        load.wait_for_progress(100)
    return load


def kill(hosts):
    shards = [
        shard
        for host in hosts
        if host.process is not None and host.process.poll() is None
        for shard in psutil.Process(host.pid).children()
    ]
    for shard in shards:
        with suppress(psutil.NoSuchProcess):
            shard.kill()
    for host in hosts:
        host.kill()
    wait_until(lambda: all(map(has_exited, shards)), "the shards have exited")


def has_exited(process):
    try:
        return process.status() == psutil.STATUS_ZOMBIE and process.num_threads() == 1
    except psutil.NoSuchProcess:
        return True


def kill_during_activation(cluster):
    """Kill all hosts as soon as one has applied the activation."""
    for host in cluster.brokers:
        host.spawn()
    deadline = time.monotonic() + WAIT_SECONDS_MAX
    while all(
        (read_active_version(HostDisk(), host.data_directory) or 0) < SUPPORTED.earliest
        for host in cluster.brokers
    ):
        assert time.monotonic() < deadline, "the version was not activated"
        time.sleep(0.002)
    kill(cluster.brokers)


def contents(directory):
    """Return the files of a data directory, without those that each start attempt writes."""
    return {
        path: path.read_bytes()
        for path in directory.rglob("*")
        if path.is_file() and path.name not in ("pid.lock", "startup_log")
    }


@pytest.mark.parametrize("interrupted", [False, True], ids=["whole", "killed"])
@pytest.mark.parametrize(("version", "shards"), layouts(FORMATS))
def test_a_stopped_cluster_is_activated_and_keeps_its_data(cluster, shards, interrupted):
    before = write(cluster, "before")
    for host in cluster.brokers:
        assert host.stop(60) == 0
        host.environment["PYTHONPATH"] = str(ROOT)
    if interrupted:
        kill_during_activation(cluster)
    cluster.start()
    assert min(active_versions(cluster)) >= SUPPORTED.earliest
    cluster.wait_healthy(brokers=3 * shards)
    check_load(cluster.bootstrap, before)
    wait_until(lambda: active_versions(cluster) == [SUPPORTED.latest] * 3, "the latest version is active")
    create_topic(cluster, "after", PARTITIONS, {})
    check_load(cluster.bootstrap, write(cluster, "after"))


@pytest.mark.parametrize(
    ("version", "shards"), layouts(each for each in FORMATS if each < SUPPORTED.earliest)
)
def test_a_rolling_upgrade_is_refused_and_the_earlier_release_resumes(cluster, version, shards):
    before = write(cluster, "before")
    host = cluster.brokers[0]
    assert host.stop(60) == 0
    stored, old = contents(host.data_directory), host.environment["PYTHONPATH"]
    host.environment["PYTHONPATH"] = str(ROOT)
    host.spawn()
    assert host.process.wait(WAIT_SECONDS_MAX) == 1
    assert "nothing was changed: stop all brokers and then start them with this release" in host.log()
    found = contents(host.data_directory)
    assert [path for path in {*stored, *found} if stored.get(path) != found.get(path)] == []
    host.environment["PYTHONPATH"] = old
    host.start()
    cluster.wait_healthy(brokers=3 * shards)
    assert active_versions(cluster) == [version] * 3
    check_load(cluster.bootstrap, before)
