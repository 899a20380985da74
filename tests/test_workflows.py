"""The GitHub workflows are valid and only call make targets, and the release files that need no registry are built."""

import re
import subprocess
from pathlib import Path

import pytest
import yaml

from tests.support.cache import conda_environment
from tests.support.kubernetes import control_plane
from tools import release, soak

ROOT = Path(__file__).resolve().parents[1]
WORKFLOWS = sorted((ROOT / ".github" / "workflows").glob("*.yml"))
JOBS = {path.stem: yaml.safe_load(path.read_text())["jobs"] for path in WORKFLOWS}


def test_every_command_is_a_make_target():
    targets = re.findall(r"^([\w-]+):", (ROOT / "Makefile").read_text(), re.M)
    steps = [step for jobs in JOBS.values() for job in jobs.values() for step in job.get("steps", ())]
    commands = {
        step["run"].removeprefix('sudo --preserve-env env "PATH=$PATH" ') for step in steps if "run" in step
    }
    assert commands
    assert commands <= {f"make {target}" for target in targets}


def test_every_soak_part_that_a_runner_can_pass_is_scheduled():
    scheduled = JOBS["soak"]["soak"]["strategy"]["matrix"]["part"]
    assert [part for part in soak.PARTS if part not in scheduled] == ["real-host"]


@pytest.mark.parametrize("tier", ["test", "integration"])
def test_the_gate_runs_on_every_python_version_of_the_readme(tier):
    first, last = map(
        int, re.search(r"Python 3\.(\d+) to 3\.(\d+)", (ROOT / "README.md").read_text()).groups()
    )
    versions = [f"3.{minor}" for minor in range(first, last + 1)]
    assert JOBS["test"][tier]["strategy"]["matrix"]["python"] == versions
    assert JOBS["test"][tier]["steps"][-1]["run"].endswith(f"make {tier}")
    assert f"make {tier}\n" in (ROOT / ".ci" / "run").read_text()


@pytest.mark.interop
@pytest.mark.timeout(660)
def test_actionlint_accepts_the_workflows():
    actionlint = conda_environment("actionlint", "actionlint") / "actionlint"
    if not actionlint.exists():
        pytest.skip("micromamba could not install actionlint")
    done = subprocess.run([actionlint, *WORKFLOWS], cwd=ROOT, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.interop
@pytest.mark.timeout(660)
def test_packaged_chart_has_the_release_version_and_a_valid_checksum(tmp_path):
    if reason := control_plane.missing():
        pytest.skip(reason)
    helm = control_plane.program("helm")
    chart = release.package_chart(helm, "0.2.7.1", tmp_path)
    assert yaml.safe_load(subprocess.check_output([helm, "show", "chart", chart]))["appVersion"] == "0.2.7.1"
    release.write_checksums([chart], tmp_path / "SHA256SUMS")
    assert (
        subprocess.check_output(["sha256sum", "--check", "SHA256SUMS"], cwd=tmp_path, text=True)
        == f"{chart.name}: OK\n"
    )
