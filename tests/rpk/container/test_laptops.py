"""Local clusters on a simulated macOS, and after upgrades, decommissions and changes of the profile."""

import json
import os
import pty
import re
import resource
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.integration

ROOT = Path(__file__).resolve().parents[3]


@pytest.fixture
def laptop(tmp_path):
    """Runs rpk in a new process, with a shell's limit of open files."""

    def run(*words, status=0, **options):
        line = ["sh", "-c", 'ulimit -Sn 256; exec "$@"', "-", sys.executable, "-m", "rpk", *words]
        options = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT} | options
        done = subprocess.run(
            line, env=run.environment, cwd=tmp_path, text=True, check=False, timeout=120, **options
        )
        assert done.returncode == status, done.stdout
        return done.stdout

    run.environment = {"HOME": str(tmp_path), "PATH": os.environ["PATH"], "PYTHONPATH": str(ROOT)}
    run.file = tmp_path / ".local/state/rpk/container/cluster.json"
    yield run
    run("container", "purge")


def test_a_cluster_works_without_the_calls_that_macos_lacks(laptop, tmp_path):
    syncs, value = tmp_path / "syncs", os.urandom(300_000).hex()
    laptop.environment |= {
        "PYTHONPATH": f"{ROOT}/tests/support/fakes/macos:{ROOT}",
        "FULL_SYNC_LOG": str(syncs),
    }
    assert "has not been run on a Mac" in laptop("container", "start", "--any-port", "--topic", "t")
    syncs.write_text("")
    laptop("topic", "produce", "t", input="small\n")
    assert ".wal\n" in syncs.read_text()
    laptop("topic", "produce", "t", "--transactional-id", "x", input=value)
    assert laptop("topic", "consume", "t", "-g", "g", "-n", "2", "-f", "%v") == f"small{value}"
    (tmp_path / "s.avsc").write_text('"string"')
    laptop("registry", "schema", "create", "s", "--schema", "s.avsc")
    assert "only in case" in laptop("topic", "create", "T", status=1)
    assert "rpk redpanda tune run needs Linux" in laptop("redpanda", "tune", "all", "--dry-run", status=1)
    assert "the self-test needs Linux" in laptop("cluster", "self-test", "start", "--yes", status=1)
    laptop("transform", "init", "--language", "javascript", "--name", "x", ".")
    laptop("topic", "create", "s")
    for command in ("test", "build", "deploy -i t -o s"):
        refusal = laptop("transform", *command.split(), status=1)
        assert "the sandbox of data transforms needs Linux" in refusal
        assert "does not load" not in refusal
    (tmp_path / "redpanda.yaml").write_text(f"redpanda: {{data_directory: {tmp_path}}}")
    laptop("doctor")
    ports = json.loads(laptop.file.read_text())["nodes"][0]["ports"]
    addresses = (f"-Xbrokers=127.0.0.1:{ports['kafka']}", f"-Xadmin.hosts=127.0.0.1:{ports['admin']}")
    assert not re.search("XFS|redpanda tune|swap", laptop("doctor", "--config", "redpanda.yaml", *addresses))


def test_start_and_purge_say_what_they_do(laptop):
    laptop("profile", "create", "production")
    started = laptop("container", "start", "--any-port", "--image", "x", "--console-port", "1")
    assert started.count("has no effect") == 2
    cluster = json.loads(laptop.file.read_text())
    (node,) = cluster["nodes"]
    assert resource.prlimit(node["pid"], resource.RLIMIT_NOFILE)[0] > 256
    del node["release"]
    laptop.file.write_text(json.dumps(cluster))
    assert "rpk container stop && rpk container start" in laptop("container", "start")
    controller, terminal = pty.openpty()
    with open(controller, "r+b", buffering=0) as screen, open(terminal, "wb") as stream:
        streams = dict.fromkeys(("stdin", "stdout", "stderr"), stream)
        laptop("topic", "delete", "absent", status=5, **streams)
        assert b"(profile rpk-container)" in screen.read(4096)
        screen.write(b"n\n")
        laptop("container", "purge", "--profile", "production", status=1, **streams)
    assert "rpk profile use production" in laptop("container", "purge")


@pytest.mark.soak
@pytest.mark.parametrize("is_killed", [False, True])
def test_start_leaves_out_a_decommissioned_broker(laptop, is_killed):
    laptop("container", "start", "--any-port", "-n", "4")
    if is_killed:
        laptop("container", "kill", "3")
    laptop("cluster", "brokers", "decommission", "3", "--force", "--wait")
    assert "broker 3 was decommissioned" in laptop("container", "start")
    laptop("container", "stop")
    laptop("container", "start")
