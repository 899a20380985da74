"""`container start` after brokers have lost their data directories."""

import shutil

import pytest

from tests.support.brokers.local_cluster import LocalCluster

pytestmark = [pytest.mark.integration, pytest.mark.timeout(300), pytest.mark.usefixtures("forked_commands")]


@pytest.fixture
def local(tmp_path):
    local = LocalCluster(tmp_path)
    yield local
    local.rpk("container", "purge")


def lose_data(local, *nodes):
    local.rpk("container", "kill", *nodes)
    for node in nodes:
        shutil.rmtree(local.state / f"node-{node}" / "data")


@pytest.mark.parametrize("flags", [(), ("--secure",)])
def test_each_broker_in_turn_is_refilled_without_a_loss(local, flags):
    local.rpk("container", "start", "-n", "3", "--any-port", "--topic", "orders", *flags)
    local.rpk("topic", "produce", "orders", stdin="a\nb\n")
    for node in "012":
        lose_data(local, node)
        started = local.rpk("container", "start")
        assert f"refilling broker {node}" in started.stderr
        assert "existing data" not in started.stderr
        local.rpk("cluster", "health", "--exit-when-healthy", "--expect-brokers", "3", "--timeout", "1m")
    assert local.rpk("topic", "consume", "orders", "-o", ":end", "-f", "%v").stdout == "ab"

    lose_data(local, "0", "1")
    refused = local.rpk("container", "start", expected=1)
    assert "most brokers have lost their data" in refused.stderr
    assert not (local.state / "node-0" / "data").exists()


def test_a_cluster_without_any_data_starts_empty(local):
    local.rpk("container", "start", "--any-port", "--topic", "orders")
    lose_data(local, "0")
    assert "lost all its data" in local.rpk("container", "start").stderr
    assert local.json("topic", "list") == []
