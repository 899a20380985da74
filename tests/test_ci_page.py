"""The steps of the workflow in docs/ci.md run as written, except for installation."""

import json
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest
import yaml

pytestmark = pytest.mark.integration

ROOT = Path(__file__).resolve().parents[1]


def blocks(page, kind):
    return re.findall(rf"```{kind}\n(.*?)```", (ROOT / page).read_text(), re.S)


@pytest.mark.timeout(240)
@pytest.mark.parametrize("job", ["pytest", "cluster"])
def test_every_step_of_the_workflow_runs(job, tmp_path):
    (workflow,) = blocks("docs/ci.md", "yaml")
    (test,) = (text for text in blocks("docs/ci.md", "python") if "kafka_broker" in text)
    (tmp_path / "test_orders.py").write_text(test)
    (tmp_path / "Makefile").write_text(
        'check:\n\trpk topic describe orders -X brokers="$$KAFKA_BROKERS" | grep -w 12\n'
    )
    environment = {
        key: value
        for key, value in os.environ.items()
        if not key.startswith(("RPK_", "REDPANDA_", "XDG_", "PYTEST_"))
    }
    environment |= {"HOME": str(tmp_path), "PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}"}

    def run(line, **more):
        return subprocess.run(
            ["bash", "-e", "-c", line],
            cwd=tmp_path,
            env={**environment, **more},
            capture_output=True,
            text=True,
            timeout=120,
            check=False,
        )

    try:
        for step in yaml.safe_load(workflow)["jobs"][job]["steps"]:
            line = step.get("run", "pip")
            if line.startswith("pip"):
                continue
            where = step.get("env", {})
            if line.startswith("rpk container start"):
                line += " --any-port"  # other tests have brokers, too
            if "KAFKA_BROKERS" in where:
                first = run("rpk container status --format json").stdout
                where = {"KAFKA_BROKERS": json.loads(first)[0]["kafka_address"]}
            done = run(line, **where)
            assert done.returncode == 0, f"$ {line}\n{done.stdout}{done.stderr}"
    finally:
        run("rpk container purge")
