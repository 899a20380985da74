"""The ports on which an existing local cluster restarts."""

import json
import socket

import pytest

from rpk.container import addresses
from rpk.container import cluster as clusters
from rpk.container.cluster import Cluster, Node, Ports
from rpk.out.errors import OperationFailed
from tests.support.brokers.local_cluster import LocalCluster
from tests.support.ports import free_port


def node(node_id, kafka, /, **requested):
    others = {kind: port + 1000 * node_id for kind, port in addresses.DEFAULT_PORTS.items()}
    return Node(node_id=node_id, ports=Ports(**others | {"kafka": kafka}), requested_ports=requested)


@pytest.fixture
def busy(monkeypatch):
    ports = set()
    monkeypatch.setattr(addresses, "_is_free", lambda port, used: port not in ports | used)
    return ports


@pytest.mark.parametrize(
    ("before", "in_use", "flag", "strict", "after"),
    [
        (node(0, 9092), {9092}, [], False, node(0, 9093, kafka=9092)),
        (node(0, 9093, kafka=9092), {9093}, [], False, node(0, 9094, kafka=9092)),
        (node(0, 9093, kafka=9092), set(), [], False, node(0, 9093, kafka=9092)),
        (node(0, 9093, kafka=9092), set(), [], True, node(0, 9092)),
        (node(0, 9093, kafka=9092), set(), [5000], True, node(0, 5000)),
        (node(0, 9093, kafka=9092), set(), None, True, node(0, 9093)),
        (node(0, 9099), {9092}, [9092], False, node(0, 9099, kafka=9092)),
        (node(2, 9099), set(), [5000], False, node(2, 7000)),
    ],
)
def test_restart_prefers_the_flags_then_the_previous_port(busy, before, in_use, flag, strict, after):
    busy.update(in_use)
    assert addresses.replan([before], {"kafka": flag}, strict=strict)[0] == [after]


@pytest.mark.parametrize("before", [node(0, 9092), node(0, 9093, kafka=9092)])
def test_strict_restart_fails_on_a_busy_port(busy, before):
    busy.add(9092)
    with pytest.raises(OperationFailed, match="port 9092 for kafka is in use"):
        addresses.replan([before], {}, strict=True)


def test_brokers_can_swap_ports(busy):
    planned = addresses.replan([node(0, 5000), node(1, 6000)], {"kafka": [6000, 5000]}, strict=True)
    assert planned == ([node(0, 6000), node(1, 5000)], [])


def test_cluster_that_an_earlier_release_moved_keeps_its_port(busy, tmp_path):
    Cluster(directory=str(tmp_path), nodes=(node(0, 9093),)).save()
    state = json.loads((tmp_path / "cluster.json").read_text())
    del state["nodes"][0]["requested_ports"]
    (tmp_path / "cluster.json").write_text(json.dumps(state))
    assert addresses.replan(clusters.load(str(tmp_path)).nodes, {}, strict=True) == ([node(0, 9093)], [])


@pytest.mark.integration
@pytest.mark.usefixtures("forked_commands")
def test_cluster_returns_to_the_requested_port_with_its_data_and_profile(tmp_path):
    local, port = LocalCluster(tmp_path), free_port()
    others = [f"--{kind}-ports=any" for kind in ("admin", "rpc", "proxy", "schema-registry")]
    try:
        local.rpk("container", "start", "--any-port", "--topic", "orders:1")
        local.rpk("container", "stop")
        with socket.create_server(("127.0.0.1", port)):
            local.rpk("container", "start", f"--kafka-ports={port}")
            local.rpk("container", "stop")
            assert f"port {port}" in local.rpk("container", "start", "--strict-ports", expected=1).stderr
        assert f"to return to {port}" in local.rpk("container", "start", "--dry-run").stderr
        local.rpk("container", "start", "--strict-ports", "--no-profile", *others)
        assert local.addresses(0) == f"127.0.0.1:{port}"
        assert "orders" in local.rpk("topic", "list").stdout
    finally:
        local.purge()
