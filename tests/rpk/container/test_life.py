"""The lifecycle of a local cluster through `rpk container`: start, failure, restart and purge."""

import json
import os
import signal
import socket
import subprocess
import time
from pathlib import Path

import pytest

from engine.base.log_file import BYTES_MAX
from rpk.system.process import identify
from tests.support.brokers.local_cluster import RPK, LocalCluster
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.integration, pytest.mark.timeout(120), pytest.mark.usefixtures("forked_commands")]


@pytest.fixture
def home(tmp_path):
    """An environment with an isolated home directory. The local cluster is purged on teardown."""
    environment = {
        key: value for key, value in os.environ.items() if not key.startswith(("RPK_", "REDPANDA_", "XDG_"))
    }
    environment["HOME"] = str(tmp_path)
    yield environment
    rpk(environment, "container", "purge")


def rpk(environment, *words, expected=0):
    run = subprocess.run(
        [LocalCluster.program, *words],
        env=environment,
        capture_output=True,
        text=True,
        timeout=60,
        check=False,
    )
    if expected is not None:
        assert run.returncode == expected, (words, run.stdout, run.stderr)
    return run


def brokers(environment):
    return json.loads(rpk(environment, "container", "status", "--format", "json").stdout)


def test_start_status_stop_start_purge(home):
    assert "--nodes" in rpk(home, "container", "start", "-n", "0", expected=2).stderr
    started = rpk(home, "container", "start", "--any-port")
    assert "a test record was produced and consumed" in started.stdout
    assert rpk(home, "profile", "current").stdout.strip() == "rpk-container"
    (broker,) = brokers(home)
    assert broker["status"] == "running"

    rpk(home, "topic", "create", "orders", "-p", "3")
    produced = subprocess.run(
        [RPK, "topic", "produce", "orders", "-o", ""],
        input="a\nb\n",
        env=home,
        text=True,
        timeout=60,
        check=True,
    )
    assert produced.returncode == 0

    rpk(home, "topic", "create", "_rpk.probe.1.2")  # as an interrupted start would leave behind
    rpk(home, "container", "stop")
    assert brokers(home)[0]["status"] == "stopped"
    rpk(home, "container", "stop")  # again: nothing to do, no error
    rpk(home, "container", "start")
    consumed = rpk(home, "topic", "consume", "orders", "-o", ":end", "-f", "%v\n")
    assert sorted(consumed.stdout.split()) == ["a", "b"]
    names = [row["name"] for row in json.loads(rpk(home, "topic", "list", "--format", "json").stdout)]
    assert names == ["orders"], "the probe leaves nothing behind"

    pid = brokers(home)[0]["pid"]
    rpk(home, "container", "purge")
    assert identify(pid) is None
    assert brokers(home) == []
    assert rpk(home, "profile", "current").stdout.strip() == ""
    rpk(home, "container", "purge")


def test_dead_broker_is_reported_and_restarted(home):
    rpk(home, "container", "start", "--any-port")
    os.kill(brokers(home)[0]["pid"], signal.SIGKILL)
    wait_until(lambda: brokers(home)[0]["status"] != "running")
    assert brokers(home)[0]["status"] == "failed"
    assert brokers(home)[0]["reason"]
    rpk(home, "container", "start")
    assert brokers(home)[0]["status"] == "running"


def test_a_start_bounds_the_log_of_an_earlier_release(home, tmp_path):
    log = tmp_path / ".local/state/rpk/container/node-0/broker.log"
    log.parent.mkdir(parents=True)
    with log.open("wb") as file:
        file.seek(3 * BYTES_MAX)
        file.write(b"\nof an earlier start\n")
    rpk(home, "container", "start", "--any-port")
    assert sum(each.stat().st_size for each in log.parent.glob("broker.log*")) < 2 * BYTES_MAX
    earlier, *lines = rpk(home, "container", "logs", "--tail", "-1").stdout.splitlines()
    assert earlier == "of an earlier start"
    assert lines


def test_failed_start_prints_the_broker_error_and_can_be_retried(home, tmp_path):
    data = tmp_path / ".local/state/rpk/container/node-0/data"
    data.parent.mkdir(parents=True)
    data.write_text("a file where a folder should be")
    (data.parent / "broker.log").write_text("of an earlier start\n")
    failed = rpk(home, "container", "start", "--any-port", expected=1)
    assert (
        f"error: broker 0 exited during startup\ncause: cannot use the data directory {data}" in failed.stderr
    )
    assert failed.stderr.count(str(data)) == 1
    assert "earlier" not in failed.stderr
    assert "hint:" in failed.stderr
    assert "Traceback" not in failed.stderr
    data.unlink()
    rpk(home, "container", "start", "--any-port")


def test_run_exports_brokers_and_returns_the_command_status(home):
    script = 'rpk topic create t >/dev/null && echo "$RPK_BROKERS" && exit 7'
    environment = {**home, "PATH": f"{Path(RPK).parent}:{home['PATH']}"}
    run = rpk(environment, "container", "run", "--", "sh", "-c", script, expected=7)
    assert run.stdout.startswith("127.0.0.1:")
    assert brokers(home) == [], "run leaves the other cluster alone"


def test_run_tears_down_even_when_it_is_killed(home, tmp_path):
    pids = tmp_path / "brokers"
    environment = {**home, "TMPDIR": str(tmp_path)}
    command = [
        RPK,
        "container",
        "run",
        "--",
        "sh",
        "-c",
        f"cat {tmp_path}/rpk-container-*/cluster.json > {pids}; exec sleep 60",
    ]
    run = subprocess.Popen(command, env=environment, start_new_session=True)
    try:
        deadline = time.monotonic() + 30
        while not (pids.exists() and pids.read_text().endswith("}\n")):
            assert time.monotonic() < deadline
            time.sleep(0.05)
        pid = json.loads(pids.read_text())["nodes"][0]["pid"]
        assert identify(pid) is not None
        run.kill()
        run.wait(10)
        deadline = time.monotonic() + 15
        while identify(pid) is not None or list(tmp_path.glob("rpk-container-*")):
            assert time.monotonic() < deadline, "the broker or its data outlived rpk"
            time.sleep(0.05)
    finally:
        os.killpg(run.pid, signal.SIGKILL)  # rpk does not kill the child command


def test_start_honours_the_timeout(home):
    refused = rpk(home, "container", "start", "--any-port", "--timeout", "10ms", expected=1)
    assert "error: broker 0 was not ready after 0.01 s" in refused.stderr
    assert "hint: use --timeout 5m to wait longer; the full log is" in refused.stderr
    assert brokers(home)[0]["status"] == "stopped"


def test_second_start_reports_options_that_it_cannot_change(home):
    rpk(home, "container", "start", "--any-port", "--set", "log_retention_ms=1000")
    again = rpk(home, "container", "start", "--kafka-ports", "19092")
    assert "the local cluster is already running" in again.stderr
    assert "warning: running brokers keep their ports; to change them, run rpk container stop" in again.stderr
    assert "\nA test record was produced and consumed." in again.stdout
    for other in (("--set", "log_retention_ms=2000"), ("--runtime", "docker")):
        refused = rpk(home, "container", "start", *other, expected=1)
        assert "error: the local cluster already exists with" in refused.stderr
        assert "rpk container purge" in refused.stderr
    refused = rpk(home, "container", "start", "-n", "3", expected=1)
    assert "error: the local cluster already exists with -n 1" in refused.stderr


def test_busy_port_is_replaced_unless_strict_ports_is_set(home):
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = str(taken.getsockname()[1])
        busy = ("--kafka-ports", port, "--admin-ports", "any")
        refused = rpk(home, "container", "start", *busy, "--strict-ports", expected=1)
        assert f"error: port {port} for kafka is in use" in refused.stderr
        started = rpk(home, "container", "start", *busy)
        assert f"port {port} is in use; broker 0 uses" in started.stderr
        assert brokers(home)[0]["kafka_address"] != f"127.0.0.1:{port}"


def test_a_settings_file_that_is_broken_does_not_hide_the_cluster(home, tmp_path):
    settings = tmp_path / ".config/rpk/rpk.yaml"
    settings.parent.mkdir(parents=True)
    settings.write_text("profiles: [")
    started = rpk(home, "container", "start", "--any-port", expected=2)
    assert "error: the cluster is running, but its profile could not be selected" in started.stderr
    assert "hint: connect with rpk --ignore-profile -X brokers=127.0.0.1:" in started.stderr
    assert brokers(home)[0]["status"] == "running"
    purged = rpk(home, "container", "purge")
    assert "warning: profile rpk-container was not removed" in purged.stderr
    settings.unlink()


def test_unwritable_state_directory_is_an_error(home, tmp_path):
    (tmp_path / "file").write_text("")
    environment = {**home, "XDG_STATE_HOME": str(tmp_path / "file")}
    refused = rpk(environment, "container", "start", "--any-port", expected=1)
    assert refused.stderr.startswith("error: cannot store a local cluster in ")
    assert "XDG_STATE_HOME" in refused.stderr


def test_an_interrupted_start_leaves_nothing_running(home, tmp_path):
    for delay_seconds in (0.0, 0.1, 0.3):
        start = subprocess.Popen(
            [RPK, "container", "start", "--any-port"],
            env=home,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.PIPE,
            text=True,
        )
        deadline = time.monotonic() + 20
        while not (tmp_path / ".local/state/rpk/container").exists():
            assert time.monotonic() < deadline
            time.sleep(0.005)
        time.sleep(delay_seconds)
        start.send_signal(signal.SIGINT)
        _, stderr = start.communicate(timeout=30)
        assert start.returncode in (0, 130), stderr
        assert "Traceback" not in stderr
        if start.returncode == 130:
            assert all(broker["status"] == "stopped" for broker in brokers(home))
        rpk(home, "container", "purge")


def test_three_broker_cluster_recovers_a_killed_broker(home):
    started = rpk(home, "container", "start", "-n", "3", "--any-port")
    assert "a test record was produced and consumed" in started.stdout
    assert [broker["status"] for broker in brokers(home)] == ["running"] * 3
    rpk(home, "topic", "create", "orders", "-p", "3", "-r", "3")
    rpk(home, "container", "kill", "1")
    assert [broker["status"] for broker in brokers(home)] == ["running", "failed", "running"]
    subprocess.run(
        [RPK, "topic", "produce", "orders", "-o", ""],
        input="a\nb\nc\n",
        env=home,
        text=True,
        timeout=60,
        check=True,
    )
    rpk(home, "container", "pause", "9", expected=5)
    rpk(home, "container", "start", "-n", "2", expected=1)
    rpk(home, "container", "start")
    rpk(home, "cluster", "health", "--exit-when-healthy", "--expect-brokers", "3", "--timeout", "30s")
    consumed = rpk(home, "topic", "consume", "orders", "-o", ":end", "-f", "%v\n")
    assert sorted(consumed.stdout.split()) == ["a", "b", "c"]
