"""`make deploy` from a fresh clone to three hosts, through each interruption, to the compiled broker."""

import os
import signal
import subprocess

import pytest

from tests.servers.helpers import producing
from tests.support.machines.traits import Desk
from tests.support.machines.workstation import Workstation

SERVERS = 3
pytestmark = [pytest.mark.soak, pytest.mark.timeout(2400)]


def finish(process, status):
    output = process.communicate()[0]
    assert process.returncode == status, output
    return output


def interrupt(process, marker):
    """Press Ctrl-C once a line starts with `marker`, and return the output."""
    output = ""
    for line in process.stdout:
        output += line
        if line.startswith(marker):
            os.killpg(process.pid, signal.SIGINT)
            return output + process.communicate()[0]
    pytest.fail(output)


def test_interrupted_deployment_serves_and_is_finished_without_loss(lan, tmp_path):
    desk = Workstation(lan, tmp_path, Desk.STRICT_UMASK)

    def is_interpreted():
        return "runs interpreted" in desk.rpk("doctor", check=False).stdout

    def processes():
        return [lan.ssh(each, "systemctl show --property MainPID redpanda") for each in lan.servers]

    assert "nothing was changed" in finish(desk.deploy("HOSTS="), 2)
    assert not (desk.clone / ".venv").exists()
    lan.ssh(lan.servers[2], "mv /usr/bin/tar /usr/bin/hidden")
    assert "lacks tar" in finish(desk.deploy(), 2)
    assert not (desk.clone / "dist").exists()
    lan.ssh(lan.servers[2], "mv /usr/bin/hidden /usr/bin/tar")

    output = interrupt(desk.deploy(), "Compiling the broker")
    assert "The cluster is ready" in output
    assert "The same make deploy finishes the job" in output
    for server in lan.servers:
        lan.ssh(server, "rpk redpanda tune status")
    first = processes()
    assert "the compiler failed" in finish(desk.deploy("CC=false"), 2)
    assert is_interpreted()
    assert processes() == first

    with producing(lan, desk):
        interrupt(desk.deploy(), "upgrade ")
        assert "every broker is compiled" in finish(desk.deploy(), 0)
    assert not is_interpreted()

    last = processes()
    assert "nothing was changed" in finish(desk.deploy(), 0)
    (desk.clone / "dist" / "rpk").unlink()
    assert "nothing was changed" in finish(desk.deploy(), 0)
    identity = ("-c", "user.name=a", "-c", "user.email=a@localhost")
    subprocess.run(["git", *identity, "commit", "--allow-empty", "-m", "next"], cwd=desk.clone, check=True)
    assert "make dist && .venv/bin/rpk cluster upgrade --to dist/rpk" in finish(desk.deploy(), 2)
    assert processes() == last
