"""Tests that `rpk cluster bootstrap` resumes after being killed at each stage."""

import json
import os
import signal
import time

import pytest

from tests.support.machines.servers import Administrator

SERVERS = 3
STAGES = (
    "reach the servers", "copy rpk", "write redpanda.yaml", "tune", "check", "start the brokers", "require TLS and logins",
)  # fmt: skip
"""The stages after whose progress line the command is killed."""
pytestmark = [pytest.mark.soak, pytest.mark.timeout(900)]


def test_bootstrap_resumes_after_a_kill_at_every_stage(lan, program, tmp_path):
    admin = Administrator(lan, program, tmp_path)
    for number, stage in enumerate(STAGES):
        process = admin.start("cluster", "bootstrap", "--hosts", admin.hosts, "--shards", "1", *admin.ssh)
        stderr = ""
        for line in process.stderr:
            stderr += line
            if line.startswith(f"{stage}: "):
                break
        else:
            # An earlier run already completed this stage.
            process.communicate(timeout=60)
            assert process.returncode == 0, stderr
            continue
        time.sleep(0.15 * (number + 1))
        os.killpg(process.pid, signal.SIGKILL)
        process.communicate()
    done = json.loads(admin.bootstrap("--format", "json").stdout)
    assert done["ok"] is True
    health = json.loads(admin.rpk("cluster", "health", "--format", "json").stdout)
    assert (health["is_healthy"], len(health["all_nodes"])) == (True, 3)
    assert admin.rpk("topic", "list", "--no-headers").stdout == ""
