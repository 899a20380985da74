"""Starting, stopping and reading `rpk cluster self-test` on three brokers."""

import fcntl
import os
from types import SimpleNamespace

import pytest

from engine.admin.services import disk_test
from rpk.client.admin_api import diagnostics

pytestmark = pytest.mark.timeout(240)
SHORT_DURATIONS = ("--disk-duration-ms", "100", "--network-duration-ms", "200", "--no-confirm")


def results(cluster):
    """Wait until all brokers are idle, and return their results by node ID."""

    def done():
        reports = cluster.json("cluster", "self-test", "status")
        return reports if all(each["status"] == "idle" for each in reports) else None

    return {each["node_id"]: each["results"] for each in cluster.wait(done, "the self-test ends")}


@pytest.mark.integration
def test_every_broker_measures_its_disk_and_network_links(cluster):
    started = cluster.json("cluster", "self-test", "start", *SHORT_DURATIONS)
    reports = results(cluster)
    assert sorted(reports) == [0, 1, 2]
    for node, rows in reports.items():
        assert {row["test_id"] for row in rows} == {started["test_id"]}
        assert not [row for row in rows if row.get("error")]
        measured = [row for row in rows if row["test_type"] != "cloud"]
        assert all(row["rps"] > 0 and row["p50"] <= row["max_latency"] for row in measured)
        assert len([row for row in rows if row["test_type"] == "disk"]) == 10
        links = {row["info"] for row in rows if row["test_type"] == "network"}
        assert links == {f"to broker {other}" for other in reports if other != node}
        assert "tiered storage is disabled" in rows[-1]["warning"]
    output = cluster.rpk("cluster", "self-test", "status").stdout
    assert "NODE ID: 0 | STATUS: IDLE" in output
    assert "LATENCY P99" in output


@pytest.mark.integration
def test_self_test_runs_on_selected_brokers_exclusively_and_stops(cluster):
    long = ("--disk-duration-ms", "60000", "--only-disk-test", "--no-confirm")
    cluster.rpk("cluster", "self-test", "start", *long, "--participant-node-ids", "1")
    assert "Node 1 is running, current test: disk." in cluster.rpk("cluster", "self-test", "status").stdout
    refused = cluster.rpk("cluster", "self-test", "start", *long, expected=1)
    assert "broker 1 is running" in refused.stderr
    cluster.rpk("cluster", "self-test", "stop")
    assert results(cluster)[1] == []
    refused = cluster.rpk("cluster", "self-test", "start", *long, "--participant-node-ids", "7", expected=1)
    assert "unknown brokers: [7]" in refused.stderr


@pytest.mark.integration
def test_start_requires_confirmation(cluster):
    refused = cluster.rpk("cluster", "self-test", "start", expected=2)
    assert "--no-confirm" in refused.stderr


@pytest.mark.parametrize("dsync", [True, False])
def test_disk_writes_are_synchronous_as_asked_without_flags_for_a_write(monkeypatch, tmp_path, dsync):
    modes = set()

    def write(handle, buffers, position):  # as in a Python that was built without pwritev2
        modes.add(bool(fcntl.fcntl(handle, fcntl.F_GETFL) & os.O_DSYNC))
        return os.pwrite(handle, buffers[0], position)

    monkeypatch.delattr(os, "RWF_DSYNC", raising=False)
    monkeypatch.setattr(os, "pwritev", write)
    rows = disk_test.measure(str(tmp_path), disk_test.DiskTest(duration_ms=1, dsync=dsync))
    assert [(row["info"], row["requests"] > 0) for row in rows] == [("write run", True), ("read run", True)]
    assert modes == {dsync}
    assert list(tmp_path.iterdir()) == []


def test_slow_disks_get_a_true_rate_and_a_warning(invoke, home, monkeypatch, tmp_path):
    def report(node, write_ms):
        now = SimpleNamespace(ns=0)
        clock = SimpleNamespace(
            time=lambda: 0, monotonic=lambda: now.ns / 1e9, perf_counter_ns=lambda: now.ns
        )
        with monkeypatch.context() as patch:
            patch.setattr(disk_test, "time", clock)
            patch.setattr(disk_test.os, "pwritev", lambda *_: setattr(now, "ns", now.ns + write_ms * 10**6))
            rows = disk_test.measure(str(tmp_path), disk_test.DiskTest(duration_ms=100, skip_read=True))
        return {
            "node_id": node,
            "status": "idle",
            "results": [rows[0] | {"name": "4KB", "test_type": "disk"}],
        }

    reports = [report(0, 5), report(1, 200), report(2, 1500)]
    monkeypatch.setattr(diagnostics.Diagnostics, "self_test_status", lambda _: reports)
    done = invoke("cluster", "self-test", "status", "-X", "admin.hosts=127.0.0.1:1")
    assert "0.667 req/sec" in done.stdout
    assert "the median write takes 1500 ms" in done.stdout
    assert [line.split(" is slow")[0] for line in done.stderr.splitlines()] == [
        "warning: the disk of broker 2",
        "warning: the disk of broker 1",
    ]
