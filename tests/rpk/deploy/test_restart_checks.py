"""The restart probes before a rolling restart: on real hosts with two shards, and with scripted responses."""

import pytest

from rpk.client import admin
from rpk.config.run import Run
from rpk.deploy import restart_checks, rolling
from rpk.out.errors import TransientError, Unhealthy
from tests.support.brokers.cluster import ClusterProcesses
from tests.support.fakes.admin import FakeAdmin
from tests.support.ports import free_ports

HOSTS = ("a", "b", "c")


@pytest.mark.integration
@pytest.mark.timeout(300)
def test_a_healthy_cluster_names_the_topics_that_a_restart_interrupts(invoke, tmp_path, monkeypatch, capsys):
    with ClusterProcesses(tmp_path, shards=2) as cluster:
        cluster.wait_healthy(brokers=6, seconds=120)
        removed = f"127.0.0.1:{free_ports(1)[0]}"
        addresses = [f"{each.address}:{each.admin_port}" for each in cluster.brokers]
        monkeypatch.setenv("RPK_ADMIN_HOSTS", ",".join([removed, *addresses]))
        monkeypatch.setenv("RPK_BROKERS", cluster.bootstrap)
        for line in ("safe -r 3", "one -r 1", "two -r 2", "strict -r 3 -c min.insync.replicas=3"):
            assert invoke("topic", "create", "-p", "6", *line.split()).status == 0
        assert rolling.prepare(Run(), 120) == 6
    assert [line.partition(";")[0] for line in capsys.readouterr().err.splitlines()] == [
        "warning: while a host restarts, partitions with only one replica are unavailable: one",
        "warning: while a host restarts, partitions that lose their majority are unavailable: two",
        "warning: while a host restarts, partitions reject writes with acks=all: strict",
    ]


@pytest.fixture
def probes_of_b(home, monkeypatch):
    """The successive probe results of host b; the last one repeats. The other hosts are in sync."""
    results = []

    def respond(path, _body, address):
        if path == "/v1/brokers":
            return [{"node_id": node, "internal_rpc_address": host} for node, host in enumerate(HOSTS)]
        if path == "/v1/node_config":
            return {"node_id": HOSTS.index(address[0])}
        result = 100 if address[0] != "b" else results.pop(0) if len(results) > 1 else results[0]
        if isinstance(result, Exception):
            raise result
        return {"load_reclaimed_pc": result, "risks": {}}

    monkeypatch.setattr(admin, "connect", lambda _: FakeAdmin(respond, [f"{host}:9644" for host in HOSTS]))
    monkeypatch.setattr(restart_checks, "POLL_S", 0)
    monkeypatch.setattr(rolling, "fetch_overview", lambda *_: {"is_healthy": True, "all_nodes": [0, 1, 2]})
    return results


def test_a_restart_waits_for_a_host_although_the_cluster_reports_health(probes_of_b):
    probes_of_b += [0, TransientError("b is starting"), 99, 100]
    rolling.prepare(Run())
    assert probes_of_b == [100]


def test_a_host_that_stays_out_of_sync_is_named(probes_of_b):
    probes_of_b.append(99)
    with pytest.raises(Unhealthy) as raised:
        restart_checks.wait_in_sync(Run(), 0)
    assert raised.value.cause == "only 99% of the replicas of b are in sync"


def test_a_host_that_cannot_report_its_risks_is_named(probes_of_b, capsys):
    probes_of_b.append(TransientError("b is starting"))
    restart_checks.warn_about_risks(Run())
    assert capsys.readouterr().err == (
        "warning: cannot check which partitions the restart of b interrupts: b is starting\n"
    )
