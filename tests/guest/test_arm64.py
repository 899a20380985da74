"""The broker and the CLI on Debian's arm64 Python under qemu-user, with the locked arm64 wheels."""

import os
import shlex
import shutil
import subprocess
import sys
import tomllib
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
pytestmark = [pytest.mark.soak, pytest.mark.timeout(1200)]


def arm_python(directory):
    """Return a script that runs the interpreter, also for its subprocesses: binfmt_misc would change the host."""
    system, script = directory / "system", directory / "python"
    subprocess.run(
        ["mmdebstrap", "--variant=extract", "--skip=check/qemu", "--arch=arm64", "--include=python3.14,libstdc++6", "forky", system],
        check=True,
    )  # fmt: skip
    dependencies = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["dependencies"]
    subprocess.run(
        [
            sys.executable, "-m", "pip", "install", "--quiet", "--only-binary=:all:", "--python-version=3.14",
            *(f"--platform=manylinux{floor}_aarch64" for floor in ("2014", "_2_17", "_2_28")),
            "--constraint", ROOT / "requirements.lock", "--target", directory / "packages", *dependencies,
        ],
        check=True,
    )  # fmt: skip
    script.write_text(
        f"#!/bin/sh\nexport PYTHONHOME={system}/usr PYTHONPATH={shlex.quote(str(ROOT))}:{directory}/packages\n"
        f'exec qemu-aarch64 -L {system} -0 {script} {system}/usr/bin/python3.14 "$@"\n'
    )
    script.chmod(0o755)
    return script


def test_records_survive_a_kill_on_arm64(tmp_path):
    if absent := [tool for tool in ("mmdebstrap", "qemu-aarch64") if not shutil.which(tool)]:
        pytest.skip(f"{', '.join(absent)} is not installed")
    python, environment = arm_python(tmp_path), {"HOME": str(tmp_path), "PATH": os.environ["PATH"]}

    def rpk(*words, stdin=""):
        return subprocess.check_output(
            [python, "-m", "rpk", *words, "--timeout", "3m"], input=stdin, env=environment, text=True
        )

    assert subprocess.check_output([python, "-c", "import os; print(os.uname().machine)"]) == b"aarch64\n"
    records = "".join(f"{number}\n" for number in range(10_000))
    try:
        rpk("container", "start", "--any-port", "--topic", "t")
        rpk("topic", "produce", "t", "-z", "zstd", "-o", "", stdin=records)
        rpk("container", "kill", "0")
        rpk("container", "start")
        assert rpk("topic", "consume", "t", "-o", ":end", "-f", "value") == records
    finally:
        rpk("container", "purge")
