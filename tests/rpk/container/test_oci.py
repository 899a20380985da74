"""The OCI runtime against a fake `docker` that records its calls, and against Docker and Podman if installed."""

import os
import shutil
import stat
import subprocess
from dataclasses import replace
from pathlib import Path

import pytest

from rpk.container.brokers import FAILED, RUNNING, STOPPED
from rpk.container.cluster import Cluster, Node, Ports, load
from rpk.container.oci import IMAGE, OciRuntime
from rpk.out.errors import NotFound, OperationFailed
from tests.support.brokers.real_containers import check_life_cycle

PORTS = Ports(kafka=19092, admin=19644, proxy=18082, schema_registry=18081, rpc=13145)

FAKE_DOCKER = """#!/bin/sh
echo "$@" >> "$DOCKER_CALLS"
case "$1" in
  info) [ -e "$DOCKER_DIR/no-daemon" ] && { echo "Cannot connect to the daemon" >&2; exit 1; }; echo id;;
  image) [ -e "$DOCKER_DIR/no-image" ] && exit 1; true;;
  inspect) [ -e "$DOCKER_DIR/created" ] || exit 1; cat "$DOCKER_DIR/created";;
  run) [ -e "$DOCKER_DIR/port-taken" ] && { echo "port is already allocated" >&2; exit 125; }; echo running > "$DOCKER_DIR/created";;
  network) [ "$2" != inspect ] || [ -e "$DOCKER_DIR/network-$3" ] || exit 1;;
  pause) echo paused > "$DOCKER_DIR/created";;
  unpause) echo running > "$DOCKER_DIR/created";;
  top) grep -q running "$DOCKER_DIR/created";;
  stop|kill) echo exited > "$DOCKER_DIR/created";;
  rm) rm -f "$DOCKER_DIR/created";;
esac
"""


@pytest.fixture
def docker(tmp_path, monkeypatch):
    binary = tmp_path / "bin" / "docker"
    binary.parent.mkdir()
    binary.write_text(FAKE_DOCKER)
    binary.chmod(binary.stat().st_mode | stat.S_IXUSR)
    monkeypatch.setenv("PATH", f"{binary.parent}:{os.environ['PATH']}")
    monkeypatch.setenv("DOCKER_CALLS", str(tmp_path / "calls"))
    monkeypatch.setenv("DOCKER_DIR", str(tmp_path))
    return tmp_path


@pytest.fixture
def cluster(tmp_path):
    return Cluster(directory=str(tmp_path / "state"), runtime="docker", nodes=(Node(node_id=0, ports=PORTS),))


@pytest.mark.integration
def test_container_is_started_paused_stopped_and_removed(docker, cluster):
    broker_runtime = OciRuntime("docker")
    assert broker_runtime.state(cluster, cluster.nodes[0]).status == STOPPED
    cluster = broker_runtime.start(cluster, os.environ, lambda _: None)
    assert broker_runtime.state(cluster, cluster.nodes[0]).status == RUNNING
    calls = (docker / "calls").read_text()
    assert "--publish 127.0.0.1:19092:19092 --publish 127.0.0.1:19644:19644" in calls
    assert "network create --subnet 172.24.1.0/24 rpk-container" in calls
    assert "--name rpk-node-0 --network rpk-container --ip 172.24.1.2" in calls
    assert "--env RPK_INTERNAL_OPEN_START=development-container" in calls
    assert f"--user {os.getuid()}:{os.getgid()}" in calls, "the files are this user's"
    assert broker_runtime.pause(cluster, cluster.nodes[0])
    assert broker_runtime.state(cluster, cluster.nodes[0]).paused
    assert broker_runtime.resume(cluster, cluster.nodes[0])
    assert not broker_runtime.state(cluster, cluster.nodes[0]).paused
    cluster, ended = broker_runtime.stop(cluster)
    assert [by_itself for _, by_itself in ended] == [True]
    assert broker_runtime.state(cluster, cluster.nodes[0]).status == STOPPED
    broker_runtime.remove(cluster)
    assert not (docker / "created").exists()


@pytest.mark.integration
def test_new_cluster_avoids_the_network_and_containers_of_another(docker, cluster):
    (docker / "network-rpk-container").touch()
    runtime = OciRuntime("docker")
    cluster = runtime.start(replace(cluster, network=""), os.environ, lambda _: None)
    runtime.remove(runtime.stop(cluster)[0])
    calls = (docker / "calls").read_text()
    assert "--name rpk-container-2-node-0 --network rpk-container-2 " in calls
    assert calls.endswith("network rm rpk-container-2\n")
    assert "rpk-node-0" not in calls
    assert load(cluster.directory).network == "rpk-container-2"


@pytest.mark.integration
def test_exited_container_is_reported_as_failed(docker, cluster):
    broker_runtime = OciRuntime("docker")
    cluster = broker_runtime.start(cluster, os.environ, lambda _: None)
    log = Path(cluster.log_path(cluster.nodes[0]))
    log.write_text("ready\nERROR the disk is gone\n")
    assert broker_runtime.kill(cluster, cluster.nodes[0])
    state = broker_runtime.state(cluster, cluster.nodes[0])
    assert (state.status, state.reason) == (FAILED, "ERROR the disk is gone")


@pytest.mark.integration
def test_unreachable_daemon_gives_a_one_line_error(docker, cluster):
    (docker / "no-daemon").touch()
    with pytest.raises(OperationFailed) as raised:
        OciRuntime("docker").start(cluster, os.environ, lambda _: None)
    assert raised.value.message == "docker info failed"
    assert raised.value.cause == "Cannot connect to the daemon"


@pytest.mark.integration
def test_missing_image_error_suggests_the_build_command(docker, cluster):
    (docker / "no-image").touch()
    with pytest.raises(OperationFailed) as raised:
        OciRuntime("docker").start(cluster, os.environ, lambda _: None)
    assert "docker build --tag localhost/rpk:latest --file Containerfile ." in (raised.value.hint or "")


@pytest.mark.integration
def test_failed_start_includes_the_runtime_error(docker, cluster):
    (docker / "port-taken").touch()
    with pytest.raises(OperationFailed) as raised:
        OciRuntime("docker").start(cluster, os.environ, lambda _: None)
    assert raised.value.cause == "port is already allocated"


def test_missing_runtime_binary_is_reported(cluster, monkeypatch, tmp_path):
    monkeypatch.setenv("PATH", str(tmp_path))
    with pytest.raises(NotFound, match="podman is not installed"):
        OciRuntime("podman").start(cluster, os.environ, lambda _: None)


def _missing(binary):
    if shutil.which(binary) is None:
        return f"{binary} is not installed"
    if subprocess.run([binary, "info"], capture_output=True, timeout=60, check=False).returncode:
        return f"{binary} info failed"
    image = subprocess.run([binary, "image", "inspect", IMAGE], capture_output=True, timeout=60, check=False)
    return f"{binary} has no image {IMAGE}: build the Containerfile" if image.returncode else None


@pytest.mark.integration
@pytest.mark.timeout(300)
@pytest.mark.parametrize("binary", ["docker", "podman"])
def test_three_real_containers(tmp_path, binary):
    if reason := _missing(binary):
        pytest.skip(reason)
    check_life_cycle(tmp_path, binary)


@pytest.mark.integration
def test_a_warning_of_the_runtime_is_not_taken_for_the_state(docker, cluster):
    warning = 'echo "level=warning msg=no systemd user session" >&2\ncase '
    (docker / "bin/docker").write_text(FAKE_DOCKER.replace("case ", warning))
    runtime = OciRuntime("docker")
    cluster = runtime.start(cluster, os.environ, lambda _: None)
    assert runtime.state(cluster, cluster.nodes[0]).status == RUNNING
    assert len(runtime.stop(cluster)[1]) == 1


@pytest.mark.integration
def test_rootless_docker_keeps_the_user_that_it_maps_to_this_one(docker, cluster):
    options = 'echo "[name=seccomp,profile=builtin name=rootless]"'
    (docker / "bin/docker").write_text(FAKE_DOCKER.replace("echo id", options))
    OciRuntime("docker").start(cluster, os.environ, lambda _: None)
    assert "--user" not in (docker / "calls").read_text()
