"""The README's transcripts, with the real `rpk`, three real brokers and a fake host tree."""

import os
import re
import subprocess
from pathlib import Path

from tests.support.brokers.local_cluster import RPK, LocalCluster
from tests.support.fakes.machines import MACHINES

README = Path(__file__).resolve().parents[1] / "README.md"
CLUSTER, TUNING = re.findall(r"```console\n(.*?)```", README.read_text(), re.S)


def assert_printed(shown, output):
    """Assert that every line shown is in the output, ignoring column widths."""
    printed = [line.split() for line in output.splitlines()]
    assert [line for line in shown if line.split() not in printed] == [], output


def test_the_readme_transcript_gives_the_output_shown(tmp_path):
    environment = {**LocalCluster(tmp_path).environment, "PATH": f"{Path(RPK).parent}:{os.environ['PATH']}"}

    def run(line):
        line = line.replace("container start", "container start --any-port")
        return subprocess.run(
            ["bash", "-o", "pipefail", "-c", line],
            env=environment,
            capture_output=True,
            text=True,
            timeout=90,
        )

    try:
        for step in CLUSTER.split("$ ")[1:]:
            command, *shown = step.splitlines()
            done = run(command)
            assert done.returncode == (10 if command == "rpk doctor" else 0), done.stdout + done.stderr
            assert_printed(shown, done.stdout + done.stderr)
    finally:
        run("rpk container purge --name demo")


def test_the_readme_tuning_commands_print_the_plan_shown(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    user = LocalCluster(tmp_path)
    root = tmp_path / "host"
    root.mkdir()
    MACHINES["gcp_virtio"](root)

    for step in TUNING.split("$ rpk ")[1:]:
        command, *shown = step.splitlines()
        argv = command.split()
        done = user.rpk(*argv, *(["--root", str(root)] if "tune" in argv else []))
        assert_printed(shown, done.stdout)
