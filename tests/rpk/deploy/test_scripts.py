"""The shell scripts that a deployment runs as root."""

import shutil
import subprocess
from pathlib import Path

import pytest

from rpk.deploy import scripts

pytestmark = pytest.mark.integration


@pytest.mark.skipif(not shutil.which("shellcheck"), reason="shellcheck is not installed")
def test_shellcheck_accepts_every_script():
    paths = sorted(Path(scripts.__file__).parent.glob("*.sh"))
    assert paths
    done = subprocess.run(["shellcheck", *paths], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout


def test_the_removal_stops_without_its_paths():
    done = subprocess.run(
        ["sh", "-c", scripts.script("remove_programs", program="")],
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode != 0
    assert "program: parameter" in done.stderr


def test_a_variable_stays_text(tmp_path):
    data = f"{tmp_path}/it's $(a) *"
    lines = subprocess.check_output(["sh", "-c", scripts.script("inspect_mounts", data=data)], text=True)
    assert lines.splitlines()[0] == f"real={data}"
