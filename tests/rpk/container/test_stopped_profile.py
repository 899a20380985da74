"""The profile of a stopped local cluster, after another cluster has taken its port."""

import json
import os
from dataclasses import replace
from pathlib import Path

import pytest

from rpk.client.stopped_cluster import check_profile
from rpk.config.address_sources import KAFKA
from rpk.config.resolve import resolve
from rpk.config.run import Options
from rpk.config.settings import Sasl
from rpk.console import clusters as console
from rpk.container import cluster as clusters
from rpk.container import local_profile
from rpk.container.cluster import Cluster, Node, Ports
from rpk.out.errors import ConfigError
from rpk.system.process import identify
from tests.support.brokers.local_cluster import LocalCluster
from tests.support.fakes.kafka import FakeBroker
from tests.support.ports import free_ports

NAMED = ("--profile", "rpk-container")
STOPPED = "the local cluster of profile rpk-container is stopped"


def create(kafka):
    admin, proxy, registry, rpc = free_ports(4)
    ports = Ports(kafka=kafka, admin=admin, proxy=proxy, schema_registry=registry, rpc=rpc)
    cluster = Cluster(directory=clusters.home(os.environ), nodes=(Node(node_id=0, ports=ports),), profile="")
    return local_profile.select(cluster, os.environ, {})[0]


@pytest.fixture
def stopped(home):
    with FakeBroker() as other:
        yield create(int(other.address.rpartition(":")[2]))


def test_deletion_through_a_named_profile_is_refused(invoke, stopped, monkeypatch):
    assert f"error: {STOPPED}" in invoke("topic", "delete", "orders", *NAMED).stderr
    monkeypatch.setenv("RPK_PROFILE", "rpk-container")
    assert f"error: {STOPPED}" in invoke("group", "delete", "billing").stderr


@pytest.mark.parametrize(
    "line",
    ["topic delete orders", "topic create orders", "topic list", "topic produce t", "profile validate"],
)
def test_the_selected_profile_is_refused_too(invoke, stopped, line):
    result = invoke(*line.split())
    assert (result.status, result.stderr.count(f"error: {STOPPED}")) == (2, 1)


def test_a_console_login_keeps_the_guard(stopped):
    offered = console.Cluster("local", resolve(Options(), os.environ), ())
    with pytest.raises(ConfigError, match=STOPPED):
        check_profile(offered.settings_for(Sasl("ann", "secret")), KAFKA)


def test_profile_of_an_earlier_release_is_checked(invoke, stopped):
    file = local_profile.load(os.environ)
    del file.profiles[0]["container_cluster"]
    file.save()
    assert f"error: {STOPPED}" in invoke("topic", "delete", "orders", *NAMED).stderr


def test_reused_pid_does_not_count_as_running(invoke, stopped):
    stopped.with_node(replace(stopped.nodes[0], pid=os.getpid(), started=-1, wanted=True)).save()
    result = invoke("topic", "list", *NAMED)
    assert (result.status, result.stderr.count(f"error: {STOPPED}")) == (2, 1)


@pytest.mark.integration
def test_cluster_with_invisible_processes_is_recognized_by_its_id(invoke):
    assert invoke("container", "start", "--any-port", "--topic", "orders").status == 0
    cluster = clusters.load(clusters.home(os.environ))
    try:
        hidden = cluster.with_node(replace(cluster.nodes[0], started=-1, pid_namespace=1))
        replace(hidden, cluster_id="another").save()
        assert f"error: {STOPPED}" in invoke("topic", "delete", "orders", *NAMED).stderr
        assert "failed" in invoke("container", "status").stdout
        hidden.save()
        for line in ("topic delete orders", "cluster brokers list", "registry subject list"):
            result = invoke(*line.split(), *NAMED)
            assert (result.status, STOPPED in result.stderr) == (0, False)
        assert "running" in invoke("container", "status").stdout
        assert "fatal" not in invoke("doctor", *NAMED).stdout.lower()
    finally:
        cluster.save()
        invoke("container", "purge")


@pytest.mark.integration
def test_running_copy_with_the_same_id_is_another_cluster(invoke):
    assert invoke("container", "start", "--any-port", "--topic", "orders").status == 0
    copy = clusters.load(clusters.home(os.environ))
    killed = replace(copy.nodes[0], started=-1)
    stopped_elsewhere = replace(killed, wanted=False, pid_namespace=1)
    try:
        for node in (killed, stopped_elsewhere, replace(stopped_elsewhere, pid_namespace=None)):
            copy.with_node(node).save()
            assert f"error: {STOPPED}" in invoke("topic", "delete", "orders", *NAMED).stderr
            assert "running" not in invoke("container", "status").stdout
    finally:
        copy.save()
        invoke("container", "purge")


@pytest.mark.parametrize("runtime", ["process", "docker"])
def test_running_cluster_is_not_probed(invoke, stopped, monkeypatch, runtime):
    own, probes = identify(os.getpid()), []
    node = replace(stopped.nodes[0], pid=own.pid, started=own.start_ticks, wanted=True)
    replace(stopped, runtime=runtime, nodes=(node,)).save()
    monkeypatch.setattr("rpk.system.ports.is_listening", lambda *address: probes.append(address))
    assert (invoke("topic", "list", *NAMED).status, probes) == (0, [])


@pytest.mark.parametrize("text", ["", "[]", '{"runtime": "process", "nodes": [{}]}'])
def test_corrupt_state_file_does_not_break_the_profile(invoke, stopped, text):
    Path(stopped.directory, "cluster.json").write_text(text)
    result = invoke("topic", "list", *NAMED)
    assert (result.status, "warning" in result.stderr) == (0, False)


@pytest.mark.parametrize("flags", [(), NAMED])
def test_doctor_reports_the_stopped_cluster(invoke, stopped, flags):
    result = invoke("doctor", "--format", "json", "--timeout", "1s", *flags)
    findings = json.loads(result.stdout)["findings"]
    assert [each["severity"] for each in findings if each["finding"] == STOPPED] == ["fatal"]


def test_no_other_cluster_is_claimed_if_nothing_listens(invoke):
    create(*free_ports(1))
    assert "nothing is listening" in invoke("topic", "delete", "orders", *NAMED).stderr
    assert "the local cluster is stopped" in invoke("doctor").stdout


@pytest.mark.integration
@pytest.mark.usefixtures("forked_commands")
def test_only_an_explicit_address_reaches_the_other_cluster(invoke, tmp_path_factory):
    other = LocalCluster(tmp_path_factory.mktemp("other"))
    try:
        address = other.start(1).addresses(0)
        other.rpk("topic", "create", "named", "selected", "explicit")
        create(int(address.rpartition(":")[2]))
        assert invoke("topic", "delete", "named", *NAMED).status != 0
        assert invoke("topic", "delete", "selected").stderr.count(f"error: {STOPPED}") == 1
        assert invoke("topic", "delete", "explicit", *NAMED, "-X", f"brokers={address}").stderr == ""
        seek = invoke("group", "seek", "g", "--to", "end", "--topics", "named", "--allow-new-topics", *NAMED)
        assert (seek.status, seek.stderr.count(f"error: {STOPPED}")) == (2, 1)
        assert [row["name"] for row in other.json("topic", "list")] == ["named", "selected"]
    finally:
        other.purge()


def test_pruning_through_a_named_profile_is_refused(invoke, stopped, tmp_path):
    file = tmp_path / "cluster.yaml"
    file.write_text("prune: {topics: ['*']}\n...\n")
    assert f"error: {STOPPED}" in invoke("cluster", "apply", "-f", str(file), "--prune", *NAMED).stderr
