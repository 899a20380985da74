"""The preflight error for a port that a cluster of `rpk container start` holds."""

import shutil
import subprocess

import pytest

from rpk.container import cluster as clusters
from rpk.deploy import preflight, scripts, servers
from rpk.deploy.options import Options
from rpk.deploy.plan import Plan
from rpk.out.errors import OperationFailed
from rpk.system.remote import Local
from tests.rpk.deploy.hosts import RELEASE, server
from tests.support.brokers.local_cluster import LocalCluster

pytestmark = [
    pytest.mark.integration,
    pytest.mark.skipif(not shutil.which("ss"), reason="ss is not installed"),
]


@pytest.mark.parametrize("name", ["default", "trial"])
def test_the_error_names_the_command_that_stops_the_cluster(tmp_path, name):
    local = LocalCluster(tmp_path / "a home")
    try:
        local.rpk("container", "start", "--any-port", "--name", name)
        cluster = clusters.load(clusters.home(local.environment, name))
        lines = subprocess.check_output(
            ["sh", "-c", scripts.script("inspect_listeners")], text=True
        ).splitlines()
    finally:
        local.rpk("container", "purge", "--name", name)
    port = cluster.nodes[0].ports.kafka
    listeners = (servers._listener(line.removeprefix("listener=")) for line in lines)
    host = server(
        remote=Local("127.0.0.1"),
        config={"redpanda": {"kafka_api": [{"port": port}]}},
        listeners=[each for each in listeners if each.port == port],
    )
    with pytest.raises(
        OperationFailed, match=f"port {port} of localhost is in use by a local cluster"
    ) as failure:
        preflight.check(Plan(members=[], creating=[host], joining=[], warnings=[]), RELEASE, Options())
    assert failure.value.hint.endswith(f"run rpk container stop --name {cluster.name}")
