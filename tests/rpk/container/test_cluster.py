"""The state file, lock and log tail of a local cluster."""

import json
from dataclasses import replace

import pytest

from rpk.container import cluster as clusters
from rpk.container import runtimes
from rpk.container.cluster import Cluster, Node, Ports
from rpk.out.errors import OperationFailed, TransientError

PORTS = Ports(kafka=9092, admin=9644, proxy=8082, schema_registry=8081, rpc=33145)


def test_saved_cluster_round_trips(tmp_path):
    saved = Cluster(
        directory=str(tmp_path),
        nodes=(Node(node_id=0, ports=PORTS, pid=7, started=8, wanted=True),),
        settings=("a=b",),
    )
    saved.save()
    assert clusters.load(str(tmp_path)) == saved


def test_load_returns_none_without_a_state_file(tmp_path):
    assert clusters.load(str(tmp_path)) is None


@pytest.mark.parametrize("text", ["", "{", "[]", "null", '{"version": 1}', '{"version": 1, "nodes": [{}]}'])
def test_corrupt_state_file_error_names_the_file_and_suggests_purge(tmp_path, text):
    (tmp_path / "cluster.json").write_text(text)
    with pytest.raises(OperationFailed) as raised:
        clusters.load(str(tmp_path))
    assert str(tmp_path / "cluster.json") in raised.value.message
    assert "purge" in (raised.value.hint or "")


def test_keys_of_a_newer_rpk_are_kept(tmp_path):
    saved = Cluster(directory=str(tmp_path), nodes=(Node(node_id=0, ports=PORTS),))
    saved.save()
    path = tmp_path / "cluster.json"
    document = json.loads(path.read_text())
    document["later"] = {"a": 1}
    document["nodes"][0]["later"] = 2
    document["nodes"][0]["ports"]["later"] = 3
    path.write_text(json.dumps(document))
    loaded = clusters.load(str(tmp_path))
    loaded.with_node(replace(loaded.nodes[0], pid=5)).save()
    document["nodes"][0]["pid"] = 5
    assert json.loads(path.read_text()) == document


def test_state_file_of_a_newer_version_is_rejected(tmp_path):
    (tmp_path / "cluster.json").write_text('{"version": 99}')
    with pytest.raises(OperationFailed, match="newer version of rpk; nothing was changed") as raised:
        clusters.load(str(tmp_path))
    assert "purge" not in raised.value.hint


def test_two_starts_do_not_race(tmp_path):
    home = str(tmp_path / "container")
    with (
        clusters.locked(home),
        pytest.raises(TransientError, match="another rpk"),
        clusters.locked(home),
    ):
        pass


def test_the_log_tail_is_bounded(tmp_path):
    cluster = Cluster(directory=str(tmp_path), nodes=(Node(node_id=0, ports=PORTS),))
    (tmp_path / "node-0").mkdir()
    (tmp_path / "node-0" / "broker.log").write_text("".join(f"line {n}\n" for n in range(100_000)))
    assert cluster.log_tail(cluster.nodes[0]) == [f"line {n}" for n in range(99_980, 100_000)]


def test_process_runtime_on_freebsd_suggests_docker(monkeypatch):
    monkeypatch.setattr("sys.platform", "freebsd14")
    with pytest.raises(OperationFailed, match="does not run on freebsd14") as refused:
        runtimes.runtime("process")
    assert "--runtime docker" in refused.value.hint
