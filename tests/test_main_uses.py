"""The README's transcript, with the real `rpk` and three real brokers."""

import os
import re
import subprocess
from pathlib import Path

from tests.support.brokers.local_cluster import RPK, LocalCluster

README = Path(__file__).resolve().parents[1] / "README.md"


def test_the_readme_transcript_gives_the_output_shown(tmp_path):
    environment = {**LocalCluster(tmp_path).environment, "PATH": f"{Path(RPK).parent}:{os.environ['PATH']}"}
    (transcript,) = re.findall(r"```console\n(.*?)```", README.read_text(), re.S)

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
        for step in transcript.split("$ ")[1:]:
            command, *shown = step.splitlines()
            done = run(command)
            assert done.returncode == (10 if command == "rpk doctor" else 0), done.stdout + done.stderr
            printed = [line.split() for line in (done.stdout + done.stderr).splitlines()]
            assert [line for line in shown if line.split() not in printed] == [], done.stdout
    finally:
        run("rpk container purge --name demo")
